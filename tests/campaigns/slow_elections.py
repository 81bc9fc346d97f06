#!/usr/bin/python3
"""slow_elections.py - measure how long writes wait for a new leader if every disk or every link is slow.

usage: slow_elections.py [--sync-ms N] [--delay-ms N] [--how step-down|term|kill|freeze]... [--rounds N] [--nodes N]

Each flush of each disk takes N ms longer (a commit needs one), and each message takes N ms one way. The
leader steps down, or gets SIGTERM, SIGKILL or SIGSTOP. Only --how freeze sends SIGSTOP.
Then a client writes through another member until a write succeeds. Reports the time from the step-down
or signal to the success, which contains the commit of the write itself.
Exit status: 0 if there was always a new leader, 1 if not.
The build under test is RAFTD_BUILD (default: build/).
"""
import argparse
import signal
import sys
import time

import lib_path  # noqa: F401
from campaign import run_campaign, say
from delay import behind_delays
from harness import ELECTION_TIMEOUT_S, Cluster, wait_until
from inject import NO_LEAK_CHECK, kill_traced, strace_words
from load import percentiles

WAIT_S = 120  # an election that takes longer than this has failed


def slow_disks(cluster, sync_ms):
    for node in cluster:
        node.env |= NO_LEAK_CHECK
        node.wrapper = strace_words(f"fdatasync:delay_enter={sync_ms * 1000}", node.dir / "strace.out", "fdatasync")


class Elections:
    def __init__(self, cluster, how, tell, rest_s):
        self.cluster = cluster
        self.how = how
        self.tell = tell
        self.rest_s = rest_s
        self.took = {}  # how -> ms

    def leader(self):
        """Does not ask for a claim: a link as slow as an election timeout allows none."""
        def leads():
            states = {n: n.ctl("status") for n in self.cluster.running()}
            return next((n for n, seen in states.items() if seen.code == 0 and seen.obj["state"] == "leader"), None)
        return wait_until(leads, WAIT_S, "a leader")

    def write(self, through, number, after=0):
        """Returns the term in which the write was accepted, which is later than `after`."""
        def accepted():
            answer = through.ctl("put", f"k{number % 100}", str(number), timeout="30s")
            return answer.code == 0 and answer.obj["term"] > after and answer.obj["term"]
        return wait_until(accepted, WAIT_S, f"a write through n{through.id} is accepted after term {after}")

    def bring_back(self, node, how):
        if how == "freeze":
            node.resume()
        else:
            if node.process:
                node.wait_exit(WAIT_S)
            node.start(wait=False)
        wait_until(lambda: node.ctl("leader").code == 0, WAIT_S, f"n{node.id} follows")
        time.sleep(self.rest_s)

    def one_round(self, how, number):
        leader = self.leader()
        through = self.cluster.others(leader)[number % (len(self.cluster.nodes) - 1)]
        term = self.write(through, number)
        began = time.monotonic()
        if how == "step-down":
            leader.ctl("step-down", "--no-wait")
        elif how == "kill":
            kill_traced(leader)
        else:
            leader.signal(signal.SIGSTOP if how == "freeze" else signal.SIGTERM)
        self.write(through, number, term)
        took = round(1000 * (time.monotonic() - began))
        self.took.setdefault(how, []).append(took)
        self.tell(f"{how} {number + 1}: n{leader.id}, a write after {took} ms")
        if how != "step-down":
            self.bring_back(leader, how)

    def run(self, rounds):
        for how in self.how:
            for number in range(rounds):
                self.one_round(how, number)
        return self

    def summary(self):
        return "\n".join(f"{how}: {len(times)} new leaders, a write was accepted after: {percentiles(times)}"
                         for how, times in self.took.items())


def run_elections(cluster, how, rounds, sync_ms=0, delay_ms=0, tell=lambda text: None, rest_s=0):
    if delay_ms:
        behind_delays(cluster, delay_ms)
    if sync_ms:
        slow_disks(cluster, sync_ms)
    for node in cluster:
        node.start(wait=False)
    return Elections(cluster, how, tell, rest_s).run(rounds)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--sync-ms", type=int, default=0)
    parser.add_argument("--delay-ms", type=int, default=0)
    parser.add_argument("--how", choices=["step-down", "term", "kill", "freeze"], action="append")
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument("--nodes", type=int, default=3)
    options = parser.parse_args()
    cluster = Cluster(options.nodes, name="slow-elections")
    return run_campaign("slow_elections", cluster, lambda: run_elections(
        cluster, options.how or ["step-down", "term", "kill"], options.rounds, options.sync_ms, options.delay_ms, say,
        rest_s=ELECTION_TIMEOUT_S))  # a node that has just started gives no vote


if __name__ == "__main__":
    sys.exit(main())
