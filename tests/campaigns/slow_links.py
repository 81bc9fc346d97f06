#!/usr/bin/python3
"""slow_links.py - write large values over slow links, and compare the rate with that of a plain TCP stream.

usage: slow_links.py [--mbit LIST] [--size LIST] [--via leader,follower] [--writers N] [--seconds S]
                     [--buffer MS] [--congestion NAME] [--tls] [--first] [--uplinks]
       slow_links.py --away MB [--keep BYTES] [--mbit LIST] ...

Three nodes with a link of this many Mbit/s in each direction between each two (shaped.py; needs root). With
--uplinks each node has one link instead, which everything that it sends shares. For each rate and size, and
for the leader and a follower, this many writers write through one node, each with one write open at a time.
The table shows acknowledged bytes per second, their share of plain TCP, failed writes, the times of a write,
and how often the leader changed. Plain TCP is the rate from one node to both others at once over the same
links, by one stream each: the mean of the two. Exit status: 0 if no write failed, the leader stayed and the
share was 60 % or more in each row, else 1.
With --away one member is stopped until this many MB of values of 1 MB were written, and comes back while one
client continues to write. Reports how long the member needs to catch up, and whether it needed a snapshot.
--keep sets how much of the log the others keep (64M). The build under test is RAFTD_BUILD (default: build/).
"""
import argparse
import os
import sys
import threading
import time

import lib_path  # noqa: F401
from certs import Certs
from harness import ANSWER_TIMEOUT, Cluster, Node, wait_until
from load import percentiles
from shaped import Uplinks, Wires

SHARE = 0.6


class Writers:
    """Each writes values of one size again and again, to its own key, through one node."""

    def __init__(self, node, count, size, pause=0):
        self.node = node
        self.pause = pause
        self.value = "v" * size
        self.stopping = threading.Event()
        self.lock = threading.Lock()
        self.done = []    # (when it was acknowledged, seconds it took)
        self.failed = []
        self.threads = [threading.Thread(target=self.write, args=(i,)) for i in range(count)]

    def write(self, number):
        with self.node.batch(timeout=ANSWER_TIMEOUT) as batch:
            while not self.stopping.is_set():
                began = time.monotonic()
                answer = batch.ask(f"put large/{number} {self.value}", seconds=60)
                now = time.monotonic()
                with self.lock:
                    if "revision" in answer:
                        self.done.append((now, now - began))
                    else:
                        self.failed.append(answer)
                self.stopping.wait(self.pause)

    def __enter__(self):
        self.began = time.monotonic()
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        self.ended = time.monotonic()

    def rate(self):
        """Acknowledged bytes per second, including the last writes."""
        return len(self.done) * len(self.value) / (self.ended - self.began)


class Run:
    """One line of the table."""

    def __init__(self, mbit, size, via, plain):
        self.mbit, self.size, self.via, self.plain = mbit, size, via, plain

    def write(self, cluster, leader, count, seconds):
        node = leader if self.via == "leader" else cluster.others(leader)[0]
        before = leader.status()["term"]
        marks = {n: n.log_mark() for n in cluster}
        with Writers(node, count, self.size) as writers:
            time.sleep(seconds)
        self.rate = writers.rate()
        self.failed = writers.failed
        self.times = [took for _, took in writers.done]
        self.terms = max(n.status()["term"] for n in cluster) - before
        if self.terms:
            self.tell_why(cluster, marks)
        return self

    @staticmethod
    def tell_why(cluster, marks):
        for node in cluster:
            for line in node.logged_since(marks[node]).splitlines():
                print(f"n{node.id}: {line}", flush=True)

    def holds(self):
        return not self.failed and self.terms == 0 and self.rate >= SHARE * self.plain

    def __str__(self):
        times = percentiles([1000 * t for t in self.times]) if self.times else "none was acknowledged"
        return (f"{self.mbit:>4} Mbit/s  {self.size:>7} B  via {self.via:8}  {self.rate / 1e6:6.2f} MB/s of "
                f"{self.plain / 1e6:6.2f}  {100 * self.rate / self.plain:3.0f} %  {len(self.failed)} failed  "
                f"{self.terms} new terms  {times}")


def first_in_line(node):
    """The node's processes run before all others of the machine, so that only the network limits
    them."""
    def prepare():
        Node.prepare(node)
        os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(1))
    node.prepare = prepare


def make_cluster(args):
    cluster = Cluster(3, name="slow-links", options={"storage.log_keep_bytes": args.keep})
    for node in cluster if args.first else []:
        first_in_line(node)
    if args.tls:
        Certs(cluster.dir / "certs").use(cluster)
    return cluster


def make_wires(cluster, mbit, args):
    return (Uplinks if args.uplinks else Wires)(cluster, mbit, args.buffer, args.congestion)


def measure(mbit, sizes, vias, args):
    cluster = make_cluster(args)
    runs = []
    try:
        with make_wires(cluster, mbit, args) as wires:
            plain = wires.plain_streams(cluster[1], cluster.others(cluster[1]), 5)
            cluster.formed()
            for size in sizes:
                for via in vias:
                    leader = cluster.leader(seconds=120)
                    run = Run(mbit, size, via, plain).write(cluster, leader, args.writers, args.seconds)
                    print(run, flush=True)
                    runs.append(run)
            cluster.shut_down()
        cluster.check()
        cluster.remove()
    except BaseException:
        cluster.shut_down()
        cluster.print_logs(30)
        raise
    return runs


def come_back(cluster, mbytes, plain):
    """A member that was away catches up while clients write. Prints the result. True if it was
    good."""
    leader = cluster.leader()
    away = cluster.others(leader)[0]
    away.stop()
    with leader.batch(timeout="60s") as batch:
        for i in range(mbytes):
            assert "revision" in batch.ask(f"put away/{i} {'v' * 1000000}", seconds=80)
    before = leader.status()["term"]
    with Writers(leader, 1, 100000, pause=0.2) as writers:
        began = time.monotonic()
        away.start()
        goal = leader.status()["commit_index"]
        wait_until(lambda: away.status()["applied_index"] >= goal, 20 * mbytes * 1e6 / plain, "it has caught up")
        took = time.monotonic() - began
    terms = leader.status()["term"] - before
    cluster.settled(seconds=60)
    way = "a snapshot" if "installed a snapshot" in away.log_text() else "the log"
    print(f"{mbytes} MB missed: caught up from {way} after {took:.1f} s, plain TCP takes {mbytes * 1e6 / plain:.1f} s; "
          f"{len(writers.done)} writes meanwhile, {len(writers.failed)} failed, {terms} new terms", flush=True)
    return not writers.failed and terms == 0


def measure_away(mbit, args):
    cluster = make_cluster(args)
    try:
        with make_wires(cluster, mbit, args) as wires:
            plain = wires.plain_streams(cluster[1], cluster.others(cluster[1]), 5)
            good = come_back(cluster.formed(), args.away, plain)
            cluster.shut_down()
        cluster.check()
        cluster.remove()
    except BaseException:
        cluster.shut_down()
        cluster.print_logs(30)
        raise
    return good


def numbers(text):
    return [int(word) for word in text.split(",")]


def main():
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--mbit", type=numbers, default=[10, 20, 100])
    p.add_argument("--size", type=numbers, default=[300 * 1000, 1000 * 1000])
    p.add_argument("--via", type=lambda text: text.split(","), default=["leader", "follower"])
    p.add_argument("--writers", type=int, default=8)
    p.add_argument("--seconds", type=float, default=20)
    p.add_argument("--buffer", type=int, default=100, help="how long a full queue of a link takes to pass, ms")
    p.add_argument("--congestion", default="cubic")
    p.add_argument("--tls", action="store_true")
    p.add_argument("--first", action="store_true", help="raftd runs before all else: for a busy machine")
    p.add_argument("--uplinks", action="store_true", help="one link for each node, not for each two")
    p.add_argument("--away", type=int, help="MB that a member misses")
    p.add_argument("--keep", default="64M", help="storage.log_keep_bytes")
    args = p.parse_args()
    if args.away:
        return 0 if all([measure_away(mbit, args) for mbit in args.mbit]) else 1
    runs = [run for mbit in args.mbit for run in measure(mbit, args.size, args.via, args)]
    return 0 if all(run.holds() for run in runs) else 1


if __name__ == "__main__":
    sys.exit(main())
