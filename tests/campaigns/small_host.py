#!/usr/bin/python3
"""small_host.py - a member with little memory joins a cluster whose quota is full, restarts, and catches up.

usage: small_host.py [--values BYTES]... [--state MIB] [--limit MIB]

For each size of values, one voter gets a state of that size. A learner joins from a control group with that
limit, and is restarted. It is then stopped while every key is written again, and catches up by a snapshot
while clients write. Checks: the kernel has not killed it, the peak of its resident memory in each step is at most
1.5 times the state plus 50 MiB, no write was lost, and the digests are equal. It also prints the longest time
that the learner took to answer `status`.
If no control group with a limit on memory can be made, it says so, and checks the rest.
Exit status: 0 if all checks passed, 1 if one failed. The build under test is RAFTD_BUILD (default: build/).
"""
import argparse
import contextlib
import sys
import time
from collections.abc import Callable, Iterator
from typing import Self

import lib_path  # noqa: F401
from campaign import run_campaign, say
from cgroups import memory_limit
from cost import MIB, Peaks
from harness import Cluster, Node, wait_until
from large_state import TXN_BYTES, key, put, put_often
from load import Load
from views import installed

KEY_COST = 128 + len(key(0))
LEFT_FOR_CLIENTS = 4 * MIB  # of the quota


class SmallHost:
    def __init__(self, cluster: Cluster, value_bytes: int, state_bytes: int, wrapper: list[str]) -> None:
        self.cluster, self.value_bytes, self.state_bytes, self.wrapper = cluster, value_bytes, state_bytes, wrapper
        self.keys = (state_bytes - LEFT_FOR_CLIENTS) // (value_bytes + KEY_COST)
        self.written = 0

    def write_all_keys(self, beyond: int) -> None:
        """Afterwards the leader's log begins after that index."""
        leader = self.cluster[1]
        if self.value_bytes < TXN_BYTES:
            put(leader.api, range(self.keys), self.value_bytes)
        else:
            for number in range(self.keys):
                leader.ok("put", key(number).decode(), "-", stdin=b"v" * self.value_bytes, timeout="60s")
        put_often(leader.api, 12000)
        wait_until(lambda: leader.status()["first_index"] > beyond + 1, 60, "the log is trimmed")

    @contextlib.contextmanager
    def measured(self, step: str, node: Node) -> Iterator[Callable[[], None]]:
        """Starts the node. The block gets a function that waits until the node has caught up."""
        began, longest = time.monotonic(), 0.0
        goal = self.cluster[1].status()["commit_index"]

        def has_caught_up() -> bool:
            nonlocal longest
            assert node.is_running(), f"{step}: n{node.id} has ended"
            asked = time.monotonic()
            applied = node.status()["applied_index"]
            longest = max(longest, time.monotonic() - asked)
            return applied >= goal
        node.start(wait=False).wrapped = False  # the wrapper becomes raftd
        with Peaks(node.pid, is_new=True) as peaks:
            wait_until(node.answers, 120, f"n{node.id} answers")
            yield lambda: wait_until(has_caught_up, 180, f"n{node.id} has caught up")
        allowed = 1.5 * self.state_bytes + 50 * MIB
        say(f"{self.keys} values of {self.value_bytes} bytes, {step}: {time.monotonic() - began:.1f} s, peak "
            f"{peaks.resident // MIB} MiB resident and {peaks.anonymous // MIB} MiB anonymous, longest status "
            f"{1000 * longest:.0f} ms")
        assert peaks.resident <= allowed, f"{step}: the peak is above {allowed / MIB:.0f} MiB"

    def run(self) -> Self:
        leader = self.cluster.formed()[1]
        self.write_all_keys(1)
        node = self.cluster.add_node(start=False)
        node.wrapper = self.wrapper
        with self.measured("join", node) as catch_up:
            leader.ok("add-server", node.id, node.address, "--learner", "--no-wait")
            catch_up()
        node.stop()
        with self.measured("restart", node) as catch_up:
            catch_up()
        node.stop()
        self.write_all_keys(leader.status()["last_index"])
        with Load(lambda: [leader], 1) as load, self.measured("snapshot under writes", node) as catch_up:
            catch_up()
        assert installed(node) == 2, f"n{node.id} has installed {installed(node)} snapshots"
        assert len({s["digest"]["value"] for s in self.cluster.settled(seconds=60)}) == 1
        self.written = load.check(self.cluster)
        return self

    def summary(self) -> str:
        return f"{self.written} writes meanwhile, 0 lost; equal digests"


def main() -> int:
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--values", type=int, action="append", help="default: 4, 1024 and 1000000")
    p.add_argument("--state", type=int, default=256, help="MiB, which is also the quota")
    p.add_argument("--limit", type=int, default=512, help="MiB")
    a = p.parse_args()
    status = 0
    for value_bytes in a.values or (4, 1024, 1000000):
        with contextlib.ExitStack() as stack:
            try:
                wrapper = stack.enter_context(memory_limit(a.limit * MIB))
            except OSError as error:
                say(f"running without a limit, because no control group can be made: {error}")
                wrapper = []
            cluster = Cluster(1, name="small-host", api=True, options={
                "storage.log_keep_entries": "1000", "storage.state_max_bytes": str(a.state * MIB)})
            status |= run_campaign("small_host", cluster, SmallHost(cluster, value_bytes, a.state * MIB, wrapper).run)
    return status


if __name__ == "__main__":
    sys.exit(main())
