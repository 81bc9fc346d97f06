"""Members that are known by name. Each test has a network of its own, with name servers that it scripts."""
import contextlib
import os
import pathlib
import shutil
import socket
import struct
import subprocess
import threading
from collections.abc import Iterator
from typing import Any, NamedTuple

import pytest
from harness import new_network, wait_until
from maintenance import maintain
from needs import needs_program
from releases import change_to

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can make namespaces")

A, AAAA = 1, 28
SERVFAIL, NXDOMAIN, REFUSED = 2, 3, 5
EXIT_NO_ADDRESS = 81
RIGHT, WRONG = "127.0.0.1", "127.0.0.99"
DEBIANS_HOSTS = "127.0.0.1\tlocalhost\n127.0.1.1\thost.lan\thost\n\n# IPv6\n::1     localhost ip6-localhost\n"


class Server(NamedTuple):
    """Knows the names under members.test, and those of `zones`."""
    address: str | None = None
    code: int = 0
    delay_s: float = 0
    drops: tuple[int, ...] = ()  # types of queries
    zones: tuple[tuple[str, "Server"], ...] = ()  # the end of a name, and how it is answered

    def answer(self, query: bytes, knows_all: bool = False) -> tuple[bytes, float] | None:
        """The reply and its delay."""
        question = query[12:query.index(0, 12) + 5]
        for zone, server in self.zones:
            labels = b"".join(bytes([len(label)]) + label for label in zone.encode().split(b"."))
            if question[:-5].lower().endswith(labels):
                return server.answer(query, knows_all=True)
        kind = int.from_bytes(question[-4:-2], "big")
        code = self.code or (0 if knows_all or b"\7members\4test\0" in question.lower() else NXDOMAIN)
        record = b""
        if self.address and not code and kind == (AAAA if ":" in self.address else A):
            data = socket.inet_pton(socket.AF_INET6 if kind == AAAA else socket.AF_INET, self.address)
            record = struct.pack("!HHHIH", 0xc00c, kind, 1, 0, len(data)) + data
        header = query[:2] + struct.pack("!5H", 0x8180 | code, 1, bool(record), 0, 0)
        return None if kind in self.drops else (header + question + record, self.delay_s)


SILENT = Server(drops=(A, AAAA))
CLOSED = None


@contextlib.contextmanager
def serving(server: Server, address: str) -> Iterator[None]:
    def run() -> None:
        while not ended.is_set():
            with contextlib.suppress(TimeoutError):
                query, client = udp.recvfrom(512)
                if answer := server.answer(query):
                    replies.append(threading.Timer(answer[1], udp.sendto, [answer[0], client]))
                    replies[-1].start()

    ended = threading.Event()
    replies: list[threading.Timer] = []
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.bind((address, 53))
        udp.settimeout(0.05)
        thread = threading.Thread(target=run)
        thread.start()
        try:
            yield
        finally:
            ended.set()
            thread.join()
            for reply in replies:
                reply.cancel()
                reply.join()


def use_files(cluster: Any, resolv_conf: str, hosts: str) -> None:
    """Gives the nodes their own files in /etc for the resolution of names."""
    files = {"resolv.conf": resolv_conf, "hosts": DEBIANS_HOSTS + hosts, "nsswitch.conf": "hosts: files dns\n"}
    for name, text in files.items():
        (cluster.dir / name).write_text(text)
    mounts = "".join(f"mount --bind {cluster.dir / name} /etc/{name} && " for name in files)
    for node in cluster:
        node.wrapper = ["unshare", "--mount", "--fork", "--kill-child", "sh", "-c", mounts + 'exec "$@"', "sh"]


@contextlib.contextmanager
def named(make_cluster: Any, servers: list[Server | None], domain: str = ".members.test", search: str = "",
          hosts: str = "", listen: str = RIGHT, more: str = "", timeout_s: int = 1) -> Iterator[Any]:
    """Three nodes, not started yet. `timeout_s` is how long glibc waits for a name server; 0: its default."""
    with new_network(), contextlib.ExitStack() as stack:
        cluster = make_cluster(3)
        addresses = [f"127.0.53.{number}" for number, _ in enumerate(servers, 1)]
        for server, address in zip(servers, addresses):
            if server:
                stack.enter_context(serving(server, address))
        lines = "".join(f"nameserver {address}\n" for address in addresses)
        lines += f"options timeout:{timeout_s}\n" if timeout_s else ""
        use_files(cluster, f"{lines}search {search or '.'}\n{more}", hosts)
        for node in cluster:
            node.options = {"node.listen": f"{listen}:740{node.id}",
                            "node.advertise": f"n{node.id}{domain}:740{node.id}"}
        cluster.member_list[:] = [f"{node.id}@{node.options['node.advertise']}" for node in cluster]
        yield cluster


def getent(cluster: Any) -> str:
    """The address that glibc finds for node 2, or nothing."""
    name = cluster[2].options["node.advertise"].split(":")[0]
    return subprocess.run([*cluster[1].wrapper, "getent", "ahosts", name], capture_output=True, text=True,
                          check=False).stdout.partition(" ")[0]


def behind(lan: Server, address: str = RIGHT) -> Server:
    """A server that answers the domain `lan` in another way than members.test."""
    return Server(address, zones=(("lan", lan),))


SLOW_RIGHT = Server(RIGHT, delay_s=0.05)
SHORT = {"domain": "", "search": "lan members.test"}
CASES: dict[str, tuple[list[Server | None], str, dict[str, Any]]] = {  # the servers, what glibc finds, other settings
    "the first is slower": ([SLOW_RIGHT, Server(WRONG)], RIGHT, {}),
    "the first is very slow": ([Server(RIGHT, delay_s=0.7), Server(WRONG)], RIGHT, {}),
    "the second denies": ([SLOW_RIGHT, Server(code=NXDOMAIN)], RIGHT, {}),
    "the second is silent": ([SLOW_RIGHT, SILENT], RIGHT, {}),
    "the first is silent": ([SILENT, Server(RIGHT)], RIGHT, {"timeout_s": 5}),
    "the first is closed": ([CLOSED, Server(RIGHT)], RIGHT, {}),
    "the first fails": ([Server(code=SERVFAIL), SLOW_RIGHT, Server(WRONG)], RIGHT, {}),
    "the first refuses": ([Server(code=REFUSED), SLOW_RIGHT, Server(WRONG)], RIGHT, {}),
    "the first denies at once": ([Server(code=NXDOMAIN), SLOW_RIGHT], "", {"search": "lan"}),
    "the first denies late": ([Server(code=NXDOMAIN, delay_s=0.05), Server(RIGHT)], "", {}),
    "the first has no address": ([Server(), SLOW_RIGHT], "", {}),
    "search domains": ([SLOW_RIGHT, Server(WRONG)], RIGHT, {"domain": "", "search": "lan members.test"}),
    "only AAAA": ([Server("::1", delay_s=0.05), Server(WRONG)], "::1", {"listen": "[::1]"}),
    "AAAA is dropped": ([Server(RIGHT, drops=(AAAA,))], RIGHT, {}),
    "A is dropped": ([Server("::1", drops=(A,))], "", {"listen": "[::1]"}),
    "hosts": ([Server(WRONG)], RIGHT, {"hosts": "".join(f"{RIGHT}\tn{i}.members.test\tn{i}\n" for i in (1, 2, 3))}),
    "the only one needs 4 s": ([Server(RIGHT, delay_s=4)], RIGHT, {"timeout_s": 5}),
    "a domain fails": ([behind(Server(code=SERVFAIL))], RIGHT, SHORT),
    "a domain fails late": ([behind(Server(code=SERVFAIL, delay_s=0.7))], RIGHT, SHORT),
    "a domain fails on two servers": ([behind(Server(code=SERVFAIL))] * 2, RIGHT, SHORT),
    "a domain has no address": ([behind(Server())], RIGHT, SHORT),
    "a domain is refused": ([behind(Server(code=REFUSED))], "", SHORT),
    "a domain is silent": ([behind(SILENT)], "", SHORT),
    "a domain is slow": ([behind(Server(RIGHT, delay_s=0.7), WRONG)], RIGHT, SHORT),
    "a failed domain is on the second": ([behind(Server(code=SERVFAIL), WRONG), behind(SLOW_RIGHT)], RIGHT, SHORT),
    "a denied domain is on the second": ([behind(Server(code=NXDOMAIN)), behind(Server(WRONG))], RIGHT, SHORT),
    "the whole name fails": ([Server(RIGHT, zones=(("members", Server(code=SERVFAIL)),))], RIGHT,
                             {"domain": ".members", "search": "test"}),
    "the whole name is first": ([behind(Server(WRONG))], RIGHT, {"search": "lan"}),
    "ndots": ([behind(Server(RIGHT), WRONG)], RIGHT, {"search": "lan", "more": "options ndots:3\n"}),
    "ndots and a silent domain": ([behind(SILENT)], RIGHT, {"search": "lan", "more": "options ndots:3\n"}),
    "a final dot": ([behind(Server(WRONG))], RIGHT,
                    {"domain": ".members.test.", "search": "lan", "more": "options ndots:5\n"}),
    "domain replaces search": ([behind(Server(WRONG))], RIGHT, SHORT | {"more": "domain members.test.\n"}),
}
CLOSE_TO_THE_TIMEOUT = {"the first is very slow", "the only one needs 4 s", "a domain fails late", "a domain is slow"}


@pytest.mark.slow
@pytest.mark.parametrize("case", [pytest.param(case, marks=[pytest.mark.timed] * (case in CLOSE_TO_THE_TIMEOUT))
                                  for case in CASES])
def test_members_find_each_other_if_glibc_does(make_cluster, case):
    servers, of_glibc, settings = CASES[case]
    with named(make_cluster, servers, **settings) as cluster:
        cluster.start()
        assert getent(cluster) == of_glibc
        if of_glibc:
            cluster.leader(seconds=30)
        else:
            wait_until(lambda: all("resolving n" in node.log_text() for node in cluster), 30, "the logs say why")


@needs_program("ip")
def test_a_server_is_added_while_the_first_name_server_is_silent(make_cluster):
    """By default, glibc waits 5 s for that server, which is longer than an attempt to dial waits."""
    with named(make_cluster, [SILENT, Server(RIGHT)], timeout_s=0) as cluster:
        new = cluster.add_node(start=False)
        new.wrapper = cluster[1].wrapper
        new.options |= {"node.listen": f"{RIGHT}:7404", "node.advertise": "n4.members.test:7404"}
        leader = cluster.start().leader(among=cluster.others(new), seconds=30)
        assert leader.ok("add-server", "n4.members.test:7404", timeout="60s")["role"] == "voter"
        for _ in range(4):  # a later lookup may run on the stack of an earlier one
            assert "refused" in leader.ctl("add-server", "n4.members.test:7405", timeout="60s").message


@pytest.mark.slow
@needs_program("ip")
def test_a_server_is_added_while_the_name_server_drops_aaaa_queries(make_cluster):
    """Each lookup takes a little longer than an attempt to dial waits for it."""
    with named(make_cluster, [Server(RIGHT, drops=(AAAA,))], timeout_s=0) as cluster:
        new = cluster.add_node(start=False)
        new.wrapper = cluster[1].wrapper
        new.options |= {"node.listen": f"{RIGHT}:7404", "node.advertise": "n4.members.test:7404"}
        leader = cluster.start().leader(among=cluster.others(new), seconds=30)
        assert leader.ok("add-server", "n4.members.test:7404", timeout="60s")["role"] == "voter"


@pytest.mark.smoke
@needs_program("ip")
def test_a_changed_resolv_conf_is_read_while_queries_wait(make_cluster):
    with named(make_cluster, [SILENT]) as cluster, serving(Server(RIGHT), "127.0.53.9"):
        cluster.start()
        wait_until(lambda: all("resolving n" in node.log_text() for node in cluster), 20, "no name server answers")
        (cluster.dir / "resolv.conf").write_text("nameserver 127.0.53.9\n")
        cluster.leader()


# ---- The last address ----

FIRST = "127.0.53.1"
OUTAGES = {"closed": CLOSED, "silent": SILENT, "SERVFAIL": Server(code=SERVFAIL), "NXDOMAIN": Server(code=NXDOMAIN)}


def outage(kind: str) -> contextlib.AbstractContextManager[None]:
    server = OUTAGES[kind]
    return serving(server, FIRST) if server else contextlib.nullcontext()


def form(cluster: Any) -> None:
    with serving(Server(RIGHT), FIRST):
        cluster.formed().linked()
    wait_until(lambda: all(remembers(node, other) for node in cluster for other in cluster.others(node)), 20,
               "the addresses are saved")


def remembers(node: Any, other: Any) -> bool:
    path = node.data / "log/addresses"
    return path.exists() and f"{other.options['node.advertise']} {RIGHT}".encode() in path.read_bytes()


def troubles(node: Any) -> dict[int, str | None]:
    return {member["id"]: member["trouble"] for member in node.status()["members"] if member["id"] != node.id}


def works(cluster: Any) -> None:
    cluster.linked(30)
    cluster.leader().ok("put", "k", "v")


@needs_program("ip")
@pytest.mark.parametrize("kind", ["closed", "silent"])
def test_the_switch_restarts_without_a_name_server(make_cluster, kind):
    with named(make_cluster, [CLOSED]) as cluster:
        form(cluster)
        with outage(kind):
            subprocess.run(["ip", "link", "set", "lo", "down"], check=True)
            wait_until(lambda: all(all(troubles(node).values()) for node in cluster), 60, "all links are lost")
            subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
            works(cluster)


@needs_program("ip")
@pytest.mark.parametrize("kind", OUTAGES)
def test_all_members_restart_without_a_name_server(make_cluster, kind):
    with named(make_cluster, [CLOSED]) as cluster:
        cluster[1].options["node.listen"] = cluster[1].options["node.advertise"]
        cluster[2].options["http.listen"] = "n2.members.test:7480"
        form(cluster)
        cluster.kill()
        with outage(kind):
            cluster.start()
            works(cluster)
        assert cluster[1].status()["node"]["listen"] == f"{RIGHT}:7401"
        socket.create_connection((RIGHT, 7480), timeout=5).close()
        assert all("so its last address is used" in node.log_text() for node in cluster)


@needs_program("ip")
def test_a_copied_cluster_does_not_dial_the_original(make_cluster):
    """The data of two members is copied to test hosts. Their /etc/hosts has other addresses for all members, and
    nothing listens at that of the third member."""
    with named(make_cluster, [CLOSED]) as cluster:
        form(cluster)
        copy = make_cluster(2)
        copy.member_list[:] = cluster.member_list
        use_files(copy, f"nameserver {FIRST}\n", "".join(f"{WRONG} n{node.id}.members.test\n" for node in cluster))
        for node in copy:
            cluster[node.id].stop()
            shutil.copytree(cluster[node.id].data, node.data)
            node.options = cluster[node.id].options | {"node.listen": f"{WRONG}:740{node.id}"}
        copy.start()
        wait_until(lambda: all(f"refused by {WRONG}:7403, " in (troubles(node)[3] or "") for node in copy), 20,
                   "the copies have dialed the third member several times, and only at its test host")
        copy.leader().ok("put", "k", "copy")
        assert not any(f"{RIGHT}:7403" in node.log_text() for node in copy)
        for node in copy:
            cluster[node.id].start()
        works(cluster)
        assert cluster[3].run("get", "k", text=True).stdout.strip() == "v"


def moved(name: str, delay_s: float = 0) -> contextlib.AbstractContextManager[None]:
    """A name server that has another address for one name. Nothing listens there."""
    return serving(Server(RIGHT, zones=((name, Server(WRONG, delay_s=delay_s)),)), FIRST)


def await_refusal(node: Any, peer: int) -> None:
    wait_until(lambda: f"refused by {WRONG}:740{peer}" in (troubles(node)[peer] or ""), 20,
               "the link to the last address is closed, and the new address is dialed")


@needs_program("ip")
def test_a_late_answer_closes_the_link_to_the_last_address(make_cluster):
    with named(make_cluster, [CLOSED], timeout_s=5) as cluster:
        form(cluster)
        with moved("n3.members.test", delay_s=3):
            cluster[1].restart()
            await_refusal(cluster[1], 3)
        assert "so its last address is used" in cluster[1].log_text()


@needs_program("ip")
def test_a_name_server_that_returns_closes_the_link_to_the_last_address(make_cluster):
    """The last address is then forgotten, so the next outage does not bring it back."""
    with named(make_cluster, [CLOSED]) as cluster:
        form(cluster)
        cluster[1].restart()
        works(cluster)
        with moved("n3.members.test"):
            await_refusal(cluster[1], 3)
        wait_until(lambda: not remembers(cluster[1], cluster[3]), 20, "the address is forgotten")
        cluster[1].restart()
        wait_until(lambda: "resolving n3" in (troubles(cluster[1])[3] or ""), 20, "the name does not resolve")
        with serving(Server(RIGHT), FIRST):
            works(cluster)


@needs_program("ip")
def test_a_node_does_not_listen_on_its_last_address_if_its_name_has_another(make_cluster):
    with named(make_cluster, [CLOSED]) as cluster:
        cluster[1].options["node.listen"] = cluster[1].options["node.advertise"]
        form(cluster)
        cluster[1].stop()
        with serving(Server("192.0.2.9"), FIRST):  # only bound, in a network that has nothing but loopback
            cluster[1].start(wait=False).wait_exit(expect=EXIT_NO_ADDRESS)
        assert "this machine does not have that address" in cluster[1].log_text()


def lookup_threads(node: Any) -> int:
    return sum(path.read_text() == "raftd-name\n" for path in pathlib.Path(f"/proc/{node.pid}/task").glob("*/comm"))


@needs_program("ip")
def test_a_stop_does_not_wait_for_a_name_server(make_cluster):
    with named(make_cluster, [SILENT], more="options attempts:5\n", timeout_s=30) as cluster:
        cluster[1].start()
        wait_until(lambda: lookup_threads(cluster[1]) == 2, 20, "each of the other names has a thread")
        cluster[1].stop()


@needs_program("ip")
@pytest.mark.parametrize("delay_s", [0, 0.7])
def test_a_member_moves_and_keeps_its_name(make_cluster, delay_s):
    """Its new address is then the last one."""
    with named(make_cluster, [CLOSED]) as cluster:
        form(cluster)
        cluster[3].stop()
        cluster[3].options["node.listen"] = "127.0.0.3:7403"
        with serving(Server(RIGHT, zones=(("n3.members.test", Server("127.0.0.3", delay_s=delay_s)),)), FIRST):
            cluster[3].start()
            works(cluster)
        cluster[1].restart()
        works(cluster)


@needs_program("ip")
def test_maintain_does_not_rely_on_the_last_address(make_cluster):
    with named(make_cluster, [CLOSED]) as cluster:
        form(cluster)
        with outage("SERVFAIL"):
            maintain(cluster[1], "--dry-run").ends(1, "knows only the last address of n")


@needs_program("ip")
def test_a_new_name_replaces_one_that_has_left_dns(make_cluster):
    with named(make_cluster, [CLOSED]) as cluster:
        form(cluster)
        with serving(Server(RIGHT, zones=(("n3.members.test", Server(code=NXDOMAIN)),)), FIRST):
            cluster[3].stop()
            cluster[3].options["node.advertise"] = "new.members.test:7403"
            cluster[3].start()
            wait_until(lambda: "new.members.test:7403" in [m["address"] for m in cluster[1].ok("members")["members"]],
                       30, "the membership has the new name")


@needs_program("ip")
def test_an_address_that_another_cluster_has_got_is_forgotten(make_cluster):
    """The name of a container ends with it, and the next container gets its address."""
    with named(make_cluster, [CLOSED]) as cluster:
        form(cluster)
        with serving(Server(RIGHT, zones=(("n3.members.test", Server(code=NXDOMAIN)),)), FIRST):
            cluster[3].stop()
            wait_until(lambda: "no such name; at its last address" in (troubles(cluster[1])[3] or ""), 20,
                       "the name is gone")
            other = make_cluster(1, founding=False)
            other[1].options |= {"node.listen": f"{RIGHT}:7403", "node.advertise": f"{RIGHT}:7403"}
            other[1].start().ok("bootstrap", "--force")
            wait_until(lambda: "last address" not in troubles(cluster[1])[3], 20, "the address is forgotten")
            assert not cluster[1].status()["two_clusters"]


@needs_program("ip")
@pytest.mark.parametrize("damage", [b"", b"\xff" * 100], ids=["empty", "corrupt"])
def test_health_names_the_name_server(make_cluster, damage):
    """The members have lost their last addresses."""
    with named(make_cluster, [CLOSED]) as cluster:
        form(cluster)
        for node in cluster:
            node.stop()
            (node.data / "log/addresses").write_bytes(damage)
        with outage("SERVFAIL"):
            cluster.start()
            wait_until(lambda: "repair the name server" in cluster[1].status()["health"]["summary"], 20, "the advice")
            said = cluster[1].run("health", text=True).stdout + cluster[1].ctl("put", "k", "v", timeout="1s").message
            assert said.count("repair the name server") == 2 and "recovery" not in said
            wait_until(lambda: 'do="Host names of voters' in cluster[1].log_text(), 30, "the log has the advice")
        with serving(Server(RIGHT), FIRST):
            works(cluster)


@needs_program("ip")
@pytest.mark.upgrade
def test_the_previous_release_opens_a_directory_with_last_addresses(make_cluster, old):
    with named(make_cluster, [Server(RIGHT)]) as cluster:
        cluster.formed().linked()
        change_to(cluster[1], old)
        assert (cluster[1].data / "log/addresses").exists()
        works(cluster)
