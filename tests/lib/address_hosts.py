"""Two hosts and a client for `raftctl lock --address`: network namespaces on one bridge, which share one raftd."""
import re
import subprocess

from exec_jobs import Exec
from harness import new_network, wait_until
from lan import Host, ip
from lock_jobs import LONG, holding, waiting

V4, V6 = "10.9.0.100", "fd09::100"
SLEEP = ("sleep", "1d")


class Lan:
    """This thread is the client. It gets the changes of the addresses of all hosts, in their order."""

    def __init__(self, stack, node):
        self.stack, self.node, self.marks = stack, node, 0
        stack.enter_context(new_network())
        ip("link add lan up type bridge")
        ip("address add 10.9.0.9/24 dev lan")
        ip("address add fd09::9/64 dev lan nodad")
        self.a, self.b = self.new_host(1), self.new_host(2)
        self.log = node.dir / "addresses"
        with self.log.open("w") as log:
            monitor = stack.enter_context(subprocess.Popen(["ip", "-o", "monitor", "address", "all-nsid"], stdout=log))
        stack.callback(monitor.kill)
        self.read_log()

    def new_host(self, number: int) -> Host:
        host = self.stack.enter_context(Host(number, network="10.9.0"))
        host.add_ipv6(network="fd09:")
        wait_until(lambda: "state UP" in host.ip("link") and "state UP" in ip(f"link show {host.port}"), 30, "a link")
        return host

    def read_log(self):
        self.marks += 1
        mark = f"192.0.2.{self.marks}/32"
        wait_until(lambda: ip(f"address replace {mark} dev lo") or mark in self.log.read_text(), 30, "ip monitor")
        return self.log.read_text()

    def stays(self, address):
        for host in (self.a, self.b):
            host.until_reported(address, lambda: self.owners(address)[1] is host)
        return self.owners(address)[0]

    def owners(self, address):
        """The hosts that have had the address, one for each time that it was added, and the one that has it now. No two
        had it at once."""
        stays, present = [], None
        for nsid, deleted in re.findall(rf"\[nsid (\d)](Deleted)?.* {re.escape(address)}/", self.read_log()):
            assert present in (None, nsid), f"two hosts have {address}"
            stays += [] if present else [(self.a, self.b)[int(nsid)]]
            present = None if deleted else nsid
        return stays, present and stays[-1]

    def until_neighbour_is(self, address, host):
        wait_until(lambda: host.mac in ip(f"neighbour show {address}"), 30, f"{address} is announced")

    def lock(self, host, address, *options, command=SLEEP, prefix=(), name="m"):
        return self.stack.enter_context(Exec(self.node, *command, options=("--address", address, *(options or LONG)),
                                             lock=name, prefix=[*prefix, *host.inside]))

    def in_lines(self):
        """The number of candidates in any line. One that is outside has a lease without a key."""
        return sum(bool(lease["keys"]) for lease in self.node.ok("leases")["leases"])

    def pair(self, address, *options, prefix=()):
        first = holding(self.lock(self.a, address, *options, prefix=prefix))
        return first, waiting(self.lock(self.b, address, *options))
