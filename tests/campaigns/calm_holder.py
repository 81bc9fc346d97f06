#!/usr/bin/python3
"""calm_holder.py - a healthy holder with a TTL of 1 s has to outlast the faults of others.

usage: calm_holder.py [--minutes M] [--ttl S] [--seed S]

Three hosts are those of the silent rounds of service_rounds.py: a web server and two addresses under a lock, with the
priority of the shipped units. A client on each host writes without a pause. One fault follows the other:
  - raftd is restarted on each host in turn, also on the holder's
  - another host is cut off for up to 3 s, with or without raftd's leader. For that, leadership may be transferred.
Prints each stop of the holder, with the fault at that time and with what raftctl said, and the buckets of
raftd_lock_renewal_delay_seconds. A stop fails the campaign at its end. Two copies, or two hosts that answer for an
address, fail it at once.
Needs what service_rounds.py needs. Exit status: 0 if all checks passed, 1 if one failed, 77 if it cannot run here.
The build under test is RAFTD_BUILD (default: build/).
"""
import argparse
import collections
import contextlib
import random
import re
import sys
import time
from collections.abc import Callable, Iterator
from typing import Self, TypeVar

import lib_path  # noqa: F401
from campaign import run_campaign, say
from copies import Copies
from harness import Cluster, Node, new_network, wait_until
from lan import Host, make_bridge
from service_clients import LOCK, WEB_PORT
from service_hosts import ADDRESS, FLOATING, urgent_machine
from service_rounds import TTLS_S, why_unavailable
from service_witness import Witness
from writers import History, Writer

DELAYS = "raftd_lock_renewal_delay_seconds"
REST_S = (0.5, 1.5)  # after a fault
CUT_S = (0.1, 3)

Found = TypeVar("Found")


class Calm:
    """Leaving `with` ends all processes, and leaves the network."""

    def __init__(self, cluster: Cluster, seed: int, ttl_s: int) -> None:
        self.cluster, self.ttl_s = cluster, ttl_s
        self.nodes: dict[int, Node] = {node.id: node for node in cluster}
        self.random = random.Random(seed)
        self.copies = Copies(cluster.dir)
        self.history = History()
        self.writers: list[Writer] = []
        self.faults: collections.Counter[str] = collections.Counter()
        self.stops: list[tuple[str, str]] = []  # the fault, and the whole report
        self.buckets: collections.Counter[str] = collections.Counter()  # of all processes of raftd, by their bound

    def __enter__(self) -> Self:
        with contextlib.ExitStack() as stack:
            stack.enter_context(new_network())
            make_bridge()
            hosts = [stack.enter_context(Host(node.id)) for node in self.cluster]
            self.machines = {node: urgent_machine(host, node, self.copies, self.ttl_s)
                             for host, node in zip(hosts, self.cluster)}
            self.cluster.member_list[:] = [f"{node.id}@{node.address}" for node in self.cluster]
            self.witness = stack.enter_context(Witness(hosts, [ADDRESS, FLOATING["IPv6"]],
                                                       {"address": (ADDRESS, WEB_PORT)}))
            stack.callback(self.cluster.shut_down)
            self.cluster.formed()
            for machine in self.machines.values():
                stack.enter_context(machine.units[0])
            self.writers = [stack.enter_context(self.writing(node)) for node in self.cluster]
            self.holder = self.settle()
            self.began = time.monotonic()
            self.stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self.stack.close()

    @contextlib.contextmanager
    def writing(self, node: Node) -> Iterator[Writer]:
        writer = Writer(node.id, node, self.history)
        with writer.batch:
            writer.batch.ask("members")  # a batch ends if it finds no raftd at its start
            writer.start()
            try:
                yield writer
            finally:
                writer.stopping.set()
                writer.join()

    def until(self, predicate: Callable[[], Found | None], what: str) -> Found:
        def checked() -> Found | None:
            failures = filter(None, [self.witness.failure, *(writer.failure for writer in self.writers)])
            violations = [*self.copies.violations(), *self.witness.violations(), *self.witness.health.violations[:3],
                          *(f"a client failed: {failure!r}" for failure in failures)]
            assert not violations, "\n".join(violations)
            return predicate()
        return wait_until(checked, 30, what)

    def settle(self) -> Node:
        """Waits until the cluster can take the next fault. Returns the node of the holder."""
        self.until(lambda: all(len(node.ctl("list", f"{LOCK}/", timeout="1s").obj.get("kvs", [])) == 3
                               for node in self.cluster), "all hosts hold or wait")
        now, writes = time.monotonic(), self.history.count
        self.until(lambda: self.history.count > writes and self.witness.hears_all(now), "writes and addresses work")
        copy = self.until(lambda: self.witness.clients["address"].latest(now), "the client is served")
        return self.nodes[copy.host]

    @contextlib.contextmanager
    def fault(self, name: str) -> Iterator[None]:
        """Notes the stops from its beginning until the end of the rest after it."""
        logs = {node.id: machine.units[0].log for node, machine in self.machines.items()}
        marks = {number: log.stat().st_size for number, log in logs.items()}
        before, began = len(self.copies.starts()), time.time()
        yield
        self.settle()
        time.sleep(self.random.uniform(*REST_S))
        self.holder = self.settle()
        self.faults[name] += 1
        starts = self.copies.starts()[before - 1:]
        for stopped, successor in zip(starts, starts[1:]):
            said = logs[stopped.host].read_bytes()[marks[stopped.host]:].decode(errors="replace")
            self.stops.append((name, "\n    ".join([
                f"stop {len(self.stops) + 1}: {name}: n{stopped.host} was stopped. {successor} followed "
                f"{successor.at - began:.1f} s after the fault began", *said.splitlines()])))
            say(self.stops[-1][1])

    def place(self, node: Node) -> str:
        return (("the holder's host" if node is self.holder else "another host")
                + (" with raftd's leader" if self.cluster.leader() is node else ""))

    def add_buckets(self, node: Node) -> None:
        """Once for each process of raftd, before its end."""
        for bound, count in re.findall(rf'{DELAYS}_bucket{{le="(.*)"}} (\d+)', node.get("/metrics").text):
            self.buckets[bound] += int(count)

    def restart(self, node: Node) -> None:
        with self.fault(f"raftd is restarted on {self.place(node)}"):
            self.add_buckets(node)
            node.restart()

    def cut(self, node: Node) -> None:
        with self.fault(f"{self.place(node)} is cut off"):
            self.machines[node].host.cut()
            time.sleep(self.random.uniform(*CUT_S))
            self.machines[node].host.join()

    def transfer(self, node: Node) -> None:
        with self.fault(f"leadership is transferred to {self.place(node)}"):
            self.until(lambda: not node.ctl("transfer", node.id).code, f"n{node.id} leads")

    def one_cycle(self) -> None:
        for node in self.random.sample(self.cluster.nodes, 3):
            self.restart(node)
        if self.cluster.leader() is self.holder:
            self.transfer(self.random.choice(self.cluster.others(self.holder)))
        if (leader := self.cluster.leader()) is not self.holder:
            self.cut(leader)
        self.cut(self.random.choice(self.cluster.others(self.holder, self.cluster.leader())))

    def finish(self) -> None:
        for node, machine in self.machines.items():
            self.add_buckets(node)
            self.cluster.check_text(f"raftctl on n{node.id}", machine.units[0].log.read_bytes())
        self.minutes = (time.monotonic() - self.began) / 60

    def report(self) -> str:
        stops = collections.Counter(name for name, _ in self.stops)
        return "\n".join([
            "", "| fault | times | stops of the holder |", "|---|---|---|",
            *(f"| {name} | {count} | {stops[name]} |" for name, count in sorted(self.faults.items())), "",
            *(f'{DELAYS}_bucket{{le="{bound}"}} {count}' for bound, count in self.buckets.items()), "",
            f"{self.minutes:.1f} minutes with a TTL of {self.ttl_s} s: {self.faults.total()} faults, "
            f"{self.history.count:,} writes, {len(self.stops)} stops of the holder"])

    def summary(self) -> str:
        stops = "\n".join(text for _, text in self.stops)
        assert not stops, f"the healthy holder was stopped\n{stops}\n{self.report()}"
        return self.report()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--minutes", type=float, default=20, help="default: 20")
    parser.add_argument("--ttl", type=int, choices=TTLS_S, default=1, help="in seconds (default: 1)")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32),
                        help="of what happens and when (default: random)")
    options = parser.parse_args()
    if reason := why_unavailable():
        say(f"calm_holder: skipped: it {reason}")
        return 77
    repeat = f"--minutes {options.minutes:g} --ttl {options.ttl} --seed {options.seed}"
    say(f"calm_holder: {repeat}")
    cluster = Cluster(3, name="calm")

    def run() -> Calm:
        with Calm(cluster, options.seed, options.ttl) as calm:
            while time.monotonic() < calm.began + 60 * options.minutes:
                calm.one_cycle()
            calm.finish()
        return calm
    status: int = run_campaign("calm_holder", cluster, run, repeat)
    return status


if __name__ == "__main__":
    sys.exit(main())
