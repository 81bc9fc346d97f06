"""The recipe of docs/recipes.md for a cloud. The other recipes need systemd: see tests/systemd.

The script and the lock's file run in network namespaces, without systemd and nginx. A stand-in for `hcloud` calls a
mock provider, which routes the address."""
import http.server
import os
import re
import socketserver
import subprocess
import threading

from exec_jobs import Exec
from harness import CALM, RAFTCTL, ROOT, SLOWDOWN, enter_network, new_network, wait_until
from lan import BRIDGE_ADDRESS, ip
from maintenance import maintain
from provider import PORT, Provider
from recipe_page import PAGE, recipe
from sites import Site

ADDRESS = "192.0.2.10"
# It knows only the three calls of the page. A server's id is the number in its name.
HCLOUD = f"""api() {{ curl -fsS -H "Authorization: Bearer $HCLOUD_TOKEN" "$@" http://{BRIDGE_ADDRESS}:{PORT}; }}
case $* in
"server describe web"?" -o json") api >/dev/null; echo "{{\\"id\\": ${{3#web}}}}" ;;
"floating-ip describe web -o json") to=$(api); echo "{{\\"server\\": $to}}" | sed s/None/null/ ;;
"floating-ip assign web web"?) api -X PUT -d "${{4#web}}" ;;
*) exit 2 ;;
esac"""


def test_each_block_is_run_or_marked():
    marks = re.findall(r"^(.*)\n```\w", PAGE.read_text(), re.M)
    tests = "".join(path.read_text() for name in ("systemd", "apps", "vm")
                    for path in ROOT.glob(f"tests/{name}/*.py"))
    for mark in set(marks) - {"<!-- not run -->"}:
        name = re.fullmatch(r"<!-- example: (\S+) -->", mark)
        assert name, "put `<!-- example: NAME -->` above the block, and run it in a test"
        assert f'"{name[1]}"' in tests, f"no test runs {name[1]}"


class Server:
    """One host of the recipe. It has a directory in place of /etc/raftd, and stand-ins for some programs."""

    def __init__(self, site, number):
        self.site, self.host, self.name = site, site.hosts[number], f"web{number}"
        self.node, self.etc = site.cluster[number], site.cluster.dir / self.name
        (self.etc / "locks").mkdir(parents=True)
        for name, text in {"hcloud": HCLOUD, "hostname": f"echo {self.name}", "apt-get": "", "systemctl": ""}.items():
            (self.etc / name).write_text(f"#!/bin/sh -e\n{text}\n")
            (self.etc / name).chmod(0o755)
        self.env = {"PATH": f"{self.etc}:{RAFTCTL.parent}:{os.environ['PATH']}", "no_proxy": "*",
                    "RAFTCTL_SOCKET": str(self.node.sock)}

    def run(self, commands, is_inside=True):
        commands = commands.replace("/etc/raftd", str(self.etc)).replace("eth0", self.host.interface)
        return subprocess.run([*(self.host.inside if is_inside else []), "sh", "-ec", commands], env=self.env,
                              text=True, stdout=subprocess.PIPE, timeout=60 * SLOWDOWN, check=False, umask=0o022)

    def start_proxy(self):
        name = self.name.encode()

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.send_response(200 if self.path == "/proxy-health" else 404)
                self.end_headers()
                self.wfile.write(name)

            def log_message(self, *_):
                pass

        ip("link set lo up", self.host.inside)
        with new_network():  # to return from there
            enter_network(self.host.holder.pid)
            server = self.site.enter_context(socketserver.TCPServer(("", 80), Handler))
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        self.site.callback(server.shutdown)

    def start_lock(self):
        """As raftd-lock@web does."""
        return self.site.enter_context(Exec(self.node, options=("--config", self.etc / "locks/web.conf"), lock="web",
                                            prefix=self.host.inside, env=self.env))


def test_an_address_in_a_cloud(make_cluster):
    with Site(make_cluster(3, options=CALM).formed()) as site, Provider(ADDRESS, site.cluster.dir) as provider:
        servers = [Server(site, number) for number in site.hosts]
        for number, server in enumerate(servers, 1):
            server.start_proxy()
            assert server.run(recipe("cloud-script").replace("'TOKEN'", str(number))).stdout == "elsewhere\n"
            assert (server.etc / "hcloud-token").stat().st_mode & 0o077 == 0
            assert server.run(recipe("cloud-lock")).returncode == 0
            server.start_lock()
            wait_until(lambda: len(site.node.ok("list", "web/")["kvs"]) == number and provider.routed == 1, 30,
                       f"web1 has the address, and {number} hosts hold or wait")
        for holder in (2, 3, 1):
            wait_until(lambda: len(site.node.ok("list", "web/")["kvs"]) == 3, 30, "all hosts hold or wait")
            assert servers[0].run(recipe("cloud-try"), is_inside=False).stdout.endswith(f"\nweb{holder}")
            assert provider.routed == site.owners(ADDRESS)[1] == holder
        provider.is_down = True
        answer = servers[0].run("/etc/raftd/provider where")
        assert answer.returncode != 0 and not answer.stdout


def start_leader_ip(server, *more):
    """Follows the recipe on one host. `more` has further lines for the lock's file."""
    assert server.run(recipe("leader-ip")).returncode == 0
    path = server.etc / "locks/leader-ip.conf"
    path.write_text(path.read_text() + "".join(f"{line}\n" for line in more))
    return server.site.enter_context(Exec(server.node, options=("--config", path), lock="leader-ip",
                                          prefix=server.host.inside, env=server.env))


def until_on_leader(site, hosts=3):
    """Waits until the leader has the address and all hosts are in the queue. Returns the leader."""
    leader = site.cluster.leader()
    site.until_on(leader.id)
    wait_until(lambda: len(leader.ok("list", "leader-ip/")["kvs"]) == hosts
               and leader.ctl("is-leader", "--lock", "leader-ip").obj["state"] == "held", 30, "the lock is at rest")
    return leader


def test_a_virtual_ip_on_the_leader(make_cluster):
    with Site(make_cluster(3, options=CALM).formed()) as site:
        servers = [Server(site, number) for number in site.hosts]
        for server in servers:
            start_leader_ip(server)
        for _ in range(5):  # as many failures would make it FLAPPING
            before = until_on_leader(site)
            assert servers[0].run(recipe("leader-ip-try")).returncode == 0
            assert site.cluster.leader() is not before
        leader = until_on_leader(site)
        maintain(leader, "--wait-timeout", "20s", "--", "true").ends()
        successor = until_on_leader(site)
        assert successor is not leader
        changes = successor.ok("history", "--lock", "leader-ip")["changes"]
        elected = successor.ok("history")["changes"][-1]
        assert changes[-1]["at_ms"] >= elected["at_ms"], "the address has moved before the leadership"
        assert {change["cause"] for change in changes} <= {"acquired", "moved", "released"}, changes
        assert not successor.ok("locks")["locks"][0].get("flapping")
        wait_until(lambda: not successor.status()["problems"], 10, "there is no problem")
        for node in site.cluster:
            history = node.ok("history", "--all")
            assert not history["failures"] and not history["past_problems"], history
        successor.ok("pause", "leader-ip")
        successor.ok("step-down")
        successor.ok("resume", "leader-ip")  # the move to the new leader is no failure
        assert until_on_leader(site) is not successor


def test_a_virtual_ip_that_cannot_reach_the_leader_is_reported(make_cluster):
    with Site(make_cluster(3, options=CALM).formed()) as site:
        leader = site.cluster.leader()
        for node in site.cluster.others(leader):
            start_leader_ip(Server(site, node.id), "check-start = 0", "check-failures = 1")
        wait_until(lambda: any(lock.get("failing") and lock["waiting_members"] for lock in leader.ok("locks")["locks"]),
                   30, "the holder reports its check")
        wait_until(lambda: any("Start it on the leader" in each["advice"] for each in leader.status()["problems"]), 30,
                   "status lists the lock")
        start_leader_ip(Server(site, leader.id))
        until_on_leader(site)
        assert len(site.stays()) == 2, "the followers have not passed the address around"
