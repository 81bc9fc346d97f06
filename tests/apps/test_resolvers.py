"""Real resolvers in front of the [dns] port, configured as in docs/lock-discovery.md.

Each test has a network of its own with only loopback, so a resolver can reach nothing but raftd."""
import contextlib
import http.server
import os
import re
import subprocess
import threading
from collections.abc import Iterator
from typing import Any

import pytest
from gateway import Client
from harness import CALM, ROOT, WITH_PARENT, new_network, wait_until

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can make namespaces")

RAFTD, RESOLVER = 7453, 5300
FAILED_LOOKUPS = 20  # after 12, unbound with its default settings has not backed off yet
MEMBERS = ("10.0.0.1", "10.0.0.2", "10.0.0.3")
UNBOUND = f"""server:
    interface: 127.0.0.1@{RESOLVER}
    username: ""
    chroot: ""
    pidfile: ""
    use-syslog: no
    qname-minimisation-strict: yes
    harden-below-nxdomain: yes
    local-zone: . refuse
    local-zone: raftd transparent
stub-zone:
    name: .
    stub-addr: 10.0.0.1@{RAFTD}
"""
DNSMASQ = f"port={RESOLVER}\nlisten-address=127.0.0.1\nbind-interfaces\nno-resolv\nno-hosts\nstop-dns-rebind\n"
RESOLVERS = {  # the command, our settings, and the start of the documented ones
    "unbound": (["unbound", "-d", "-c"], UNBOUND, "server:"),
    "dnsmasq": (["dnsmasq", "--no-daemon", "-C"], DNSMASQ, "server=/raftd/"),
}
HAPROXY = """defaults
    mode http
    timeout connect 5s
    timeout client 30s
    timeout server 30s
frontend f
    bind 127.0.0.1:8000
    default_backend web
"""


def documented(start: str) -> str:
    text = (ROOT / "docs/lock-discovery.md").read_text()
    return start + text.split(f"```\n{start}")[1].split("```")[0]


@contextlib.contextmanager
def documented_network() -> Iterator[None]:
    """A network in which loopback has the addresses of the manual's three members."""
    with new_network():
        for address in MEMBERS:
            subprocess.run(["ip", "address", "add", address, "dev", "lo"], check=True)
        yield


@pytest.fixture(name="node")
def _node(make_cluster: Any) -> Iterator[Any]:
    """One member that answers at all addresses."""
    with documented_network():
        listen = [f"{address}:{RAFTD}" for address in ("127.0.0.1", *MEMBERS)]
        yield make_cluster(1, api=True, options={**CALM, "dns.listen": listen}).formed()[1]


@pytest.fixture(name="members")
def _members(make_cluster: Any) -> Iterator[Any]:
    with documented_network():
        cluster = make_cluster(3, api=True, options=CALM)
        for node, address in zip(cluster, MEMBERS):
            node.options["dns.listen"] = [f"{address}:{RAFTD}", *([f"127.0.0.1:{RAFTD}"] if node.id == 1 else [])]
        yield cluster.formed()


def hold(node: Any, name: str, value: str) -> str:
    with Client(node.api) as client:
        return str(client.ok(f"/v1/locks/{name}?ttl=1h", value.encode())["lease"])


@contextlib.contextmanager
def running(node: Any, command: list[str], config: str) -> Iterator[None]:
    (path := node.dir / "resolver.conf").write_text(config)
    with subprocess.Popen([*WITH_PARENT, *command, path]) as process:
        try:
            yield
        finally:
            process.kill()


def dig(port: int, name: str, kind: str = "A", seconds: int = 5) -> str:
    """The status, and the type and data of the answer's records."""
    words = ["dig", "-r", "@127.0.0.1", "-p", str(port), "+noall", "+comments", "+answer", "+tries=1",
             f"+timeout={seconds}", name, kind]
    text = subprocess.run(words, check=False, capture_output=True, text=True).stdout
    records = re.findall(r"^\S+\s+\d+\s+IN\s+(.*)", text, re.M)
    return " ".join(" ".join([*re.findall(r"status: (\w+)", text), *records]).split())


@contextlib.contextmanager
def resolving(node: Any, resolver: str) -> Iterator[int]:
    """Yields the port to ask."""
    if resolver == "none":
        yield RAFTD
        return
    command, settings, start = RESOLVERS[resolver]
    with running(node, command, settings + documented(start)):
        wait_until(lambda: dig(RESOLVER, "leader.raftd").startswith("NOERROR A"), 30, f"{resolver} answers")
        yield RESOLVER


@pytest.mark.parametrize("resolver", ["none", *RESOLVERS])
def test_names_above_a_record_exist(node, resolver):
    lease = hold(node, "db/eu", "10.0.0.1:5432")
    hold(node, "_udp/db/eu", "10.0.0.2")
    with resolving(node, resolver) as port:
        for name in ("lock", "eu.lock", "_tcp.db.eu.lock", "_tcp.leader"):
            assert dig(port, f"{name}.raftd") == "NOERROR", name
        for name in ("db.lock", "u.lock", "_tcp.eu.lock", "_pg._tcp.eu.lock", "x.db.eu.lock", r"a\.b.lock"):
            assert dig(port, f"{name}.raftd") == "NXDOMAIN", name
        assert dig(port, "raftd", "NS") == "NOERROR NS raftd."
        assert dig(port, "db.eu.lock.raftd") == "NOERROR A 10.0.0.1"
        assert dig(port, "_udp.db.eu.lock.raftd") == "NOERROR A 10.0.0.2"
        assert dig(port, "_pg._tcp.db.eu.lock.raftd", "SRV") == "NOERROR SRV 0 1 5432 db.eu.lock.raftd."
        assert dig(port, "_a._tcp.leader.raftd", "SRV").startswith("NOERROR SRV 0 1 ")
        node.ok("remove-lease", "--force", lease)
        wait_until(lambda: dig(port, "_tcp.db.eu.lock.raftd") == "NXDOMAIN", 30, "the services are gone")


@pytest.mark.parametrize("resolver", ["none", *RESOLVERS])
def test_an_alias_has_its_other_records_under_a_service(node, resolver):
    hold(node, "db", "10.0.0.1")
    hold(node, "alias", "db.lock.raftd:81")
    hold(node, "own", "own.lock.raftd:82")
    with resolving(node, resolver) as port:
        for kind in ("A", "TXT", "SRV", "MX"):
            assert dig(port, "alias.lock.raftd", kind).startswith("NOERROR CNAME db.lock.raftd."), kind
        assert dig(port, "_a._tcp.alias.lock.raftd") == "NOERROR"
        assert dig(port, "_a._tcp.alias.lock.raftd", "SRV") == "NOERROR SRV 0 1 81 db.lock.raftd."
        assert dig(port, "_a._tcp.alias.lock.raftd", "TXT") == 'NOERROR TXT "db.lock.raftd:81"'
        assert dig(port, "own.lock.raftd") == f"NOERROR A {node.cluster.address}"


@pytest.mark.parametrize("resolver", RESOLVERS)
def test_names_survive_the_loss_of_a_member(members, resolver):
    with resolving(members[1], resolver) as port:
        for node in members:
            node.stop()
            members.leader(members.others(node))
            for _ in range(3):
                assert dig(port, "leader.raftd", seconds=30).startswith("NOERROR A"), f"without n{node.id}"
            node.start()
            members.leader()


@pytest.mark.parametrize("resolver", RESOLVERS)
@pytest.mark.timed
def test_names_return_with_raftd(node, resolver):
    """Clients keep asking during the outage, which makes a resolver back off."""
    with resolving(node, resolver) as port:
        node.stop()
        for _ in range(FAILED_LOOKUPS):
            assert not dig(port, "leader.raftd", seconds=1).startswith("NOERROR")
        node.start()
        wait_until(lambda: dig(RAFTD, "leader.raftd").startswith("NOERROR A"), 30, "raftd answers")
        wait_until(lambda: dig(port, "leader.raftd", seconds=1).startswith("NOERROR A"), 4, f"{resolver} answers")


class Place(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write("{}:{}".format(*self.connection.getsockname()).encode())


def test_haproxy_follows_the_holder_by_srv(members):
    """The first member is down."""
    members[1].stop()
    node = members.leader(members.others(members[1]))

    def get():
        words = ["curl", "-q", "-s", "--noproxy", "*", "--max-time", "5", "http://127.0.0.1:8000/"]
        return subprocess.run(words, check=False, capture_output=True, text=True).stdout

    with running(node, ["haproxy", "-db", "-f"], HAPROXY + documented("resolvers r")):
        for host, port in (("127.0.0.2", 8001), ("127.0.0.3", 8002), ("127.0.0.4", 8002)):
            with http.server.HTTPServer((host, port), Place) as server:
                threading.Thread(target=server.serve_forever, args=[0.01]).start()
                try:
                    lease = hold(node, "web", place := f"{host}:{port}")
                    wait_until(lambda: get() == place, 30, f"HAProxy forwards to {place}", 0.1)
                    node.ok("remove-lease", "--force", lease)
                finally:
                    server.shutdown()
