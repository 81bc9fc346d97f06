"""Three hosts on one bridge that contest the lock m. Each is a network namespace, and this thread is their client."""
import contextlib
import socket
import subprocess
import time

import pytest
from exec_jobs import Exec
from harness import RAFTCTL, SLOWDOWN, enter_network, new_network, wait_until
from lan import AddressEvents, Host, make_bridge
from shaped import can_make_namespaces

V4, V6 = "10.0.0.100", "fd00::100"
ADDRESS = ("--address", f"{V4}/24")
PORT = 8080
LAST_RESORT = 'this host is only the last resort: the check fails: exit status 1, "no web server"'
QUICK = ("--check-interval", "50ms")


def stays_true(predicate, seconds, what):
    end = time.monotonic() + seconds * SLOWDOWN

    def is_over():
        assert predicate(), f"no longer true: {what}"
        return time.monotonic() > end
    wait_until(is_over, seconds + 10, what)


class Site(contextlib.ExitStack):
    """Host N uses member N, or the only member. Its script passes unless it is broken."""

    def __init__(self, cluster):
        super().__init__()
        self.cluster, self.node = cluster, cluster[1]
        self.changes = []

    def __enter__(self):
        if not can_make_namespaces():
            pytest.skip("this user cannot make network namespaces")
        self.enter_context(new_network())
        make_bridge()
        self.hosts = {number: self.enter_context(Host(number)) for number in (1, 2, 3)}
        self.events = self.enter_context(AddressEvents())
        self.events.setblocking(False)
        for host in self.hosts.values():
            host.add_ipv6()
        wait_until(lambda: subprocess.getoutput("ip -br link show type veth").count(" UP ") == 3, 30, "all links")
        return self

    # ---- Contestants ----

    def script(self, number):
        return f"test ! -e {self.cluster.dir}/broken{number} || ! echo no web server"

    def set_broken(self, number, is_broken=True):
        flag = self.cluster.dir / f"broken{number}"
        flag.touch() if is_broken else flag.unlink()

    def start(self, number, *options, command=(), name="m", program=RAFTCTL):
        node = self.cluster[min(number, len(self.cluster.nodes))]
        return self.enter_context(Exec(node, *command, options=("--value", f"host{number}", *options), lock=name,
                                       prefix=self.hosts[number].inside, program=program))

    def file(self, number, *lines):
        """The options for a file with these lines."""
        path = self.cluster.dir / f"host{number}.conf"
        path.write_text("".join(f"{line}\n" for line in lines))
        path.chmod(0o644)
        return "--config", path

    def enter(self, number, *options, **more):
        """Returns when it holds the address or waits in the line."""
        job = self.start(number, *options, **more)
        wait_until(lambda: f"holding {V4}" in job.err or "waiting until" in job.err or job.commands(), 30,
                   f"host {number} holds or waits")
        return job

    def listen(self, number):
        with new_network():  # to return from there
            enter_network(self.hosts[number].holder.pid)
            return self.enter_context(socket.create_server(("", PORT), backlog=4096))

    # ---- Witnesses ----

    def owners(self, address=V4):
        """The hosts that have had the address, one for each time that it was added, and the one that has it now. No two
        had it at once."""
        with contextlib.suppress(BlockingIOError):
            while True:
                self.changes.append(self.events.read())
        stays, present = [], None
        for _, number, has_it in (change for change in self.changes if change[0] == address):
            assert present in (None, number), f"the hosts {present} and {number} have {address}"
            stays += [] if present else [number]
            present = number if has_it else None
        return stays, present

    def stays(self, address=V4):
        for number, host in self.hosts.items():
            host.until_reported(address, lambda: self.owners(address)[1] == number)
        return self.owners(address)[0]

    def until_on(self, number, address=V4, seconds=30):
        wait_until(lambda: self.owners(address)[1] == number, seconds, f"host {number} has {address}")

    def line(self):
        """The numbers of the hosts, the holder's first."""
        entries = sorted(self.node.ok("list", "m/")["kvs"], key=lambda kv: kv["create_revision"])
        return [int(kv["value"].removeprefix("host")) for kv in entries]

    def until_line(self, *numbers):
        wait_until(lambda: self.line() == list(numbers), 30, f"the line is {numbers}")

    def is_quiet(self, seconds):
        """Nothing new is written for this time, so nothing moves. The put waits for writes that are under way."""
        revision = self.node.ok("put", "quiet", "")["revision"]
        stays_true(lambda: self.node.status()["revision"] == revision, seconds, "nothing is written")


def checked(site, number, *options):
    return site.enter(number, *ADDRESS, *QUICK, "--check", site.script(number), *options)


def refusal(site, *words):
    answer = site.node.ctl(*words, "--lock", "m")
    assert answer.error == "no_target", answer
    return answer.message
