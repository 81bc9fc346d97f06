#!/usr/bin/python3
"""once_rounds.py - timers on three hosts call `raftctl once`, while each part is killed.

usage: once_rounds.py [--periods N] [--seed S]

Each of the jobs below goes through N periods. libfaketime sets the clock of each raftctl to the time of its timer.
The clocks are up to 5 s apart, and each timer is up to 3 s early or late in addition. The timers of a round start
together, and some hosts have none. In each third round, while a job starts or runs, one of these is killed: a raftd,
the leader's raftd, all raftd, the raftctl of a host, or a host with all its processes. With --retry, the job fails on
one host in some rounds. Checks:
  - without --retry, the command starts exactly once in each period. The only exception is a runner that is killed
    between the record of its start and the first line of its command: `raftctl once NAME` has to name it
  - with --retry, a run succeeds in each period, and only a failure or a kill is followed by another run
  - runs of a job never overlap
  - a host that was not hit exits with the status of its run, or with 0 and without output.
Exit status: 0 if all checks passed, 1 if one failed. The build under test is RAFTD_BUILD (default: build/).
"""
import argparse
import collections
import contextlib
import os
import random
import signal
import sys
import time
from typing import NamedTuple, Self

import lib_path  # noqa: F401
from campaign import run_campaign, say
from exec_jobs import family
from harness import ELECTION_TIMEOUT_S, Cluster, Node
from timers import DAY, MONDAY, Timer
from writers import Violation

FAILED = 3
# $1 is the file of the period, $2 the host, and $3 the status. flock fails if another run has the file open.
COMMAND = ("sh", "-c", 'echo start $2 >>$1; exec 9>>$1; flock -n 9 || echo overlap $2 >>$1; sleep 0.02; '
           '[ $3 != 0 ] || echo done $2 >>$1; exit $3', "job")
EVENTS = ("raftd", "leader", "all raftd", "raftctl", "host")


class Job(NamedTuple):
    name: str
    every: int  # seconds
    fires: int  # after the beginning of a period
    retry: bool = False


JOBS = (Job("daily-00:00:00", DAY, 0), Job("daily-23:59:57", DAY, -3), Job("weekly-03:00:00", 7 * DAY, 3 * 3600),
        Job("each-minute", 60, 0), Job("hourly-retry", 3600, 0, retry=True))


class Period:
    """The timers of one job in one round."""

    def __init__(self, cluster: Cluster, job: Job, number: int, draw: random.Random) -> None:
        self.job, self.number, self.at = job, number, MONDAY + number * job.every + job.fires
        self.file = cluster[1].sock.parent / job.name
        self.file.write_text("")
        self.hosts = draw.sample(cluster.nodes, draw.choice((1, 2, 3, 3, 3, 3)))
        self.fails = self.hosts[0].id if job.retry and draw.random() < 0.3 else 0
        self.timers: dict[int, Timer] = {}
        self.killed: set[int] = set()  # hosts whose raftctl was killed

    def fire(self, node: Node, off: float) -> None:
        self.timers[node.id] = Timer(node, self.at + off, self.job.name, "--every", f"{self.job.every}s",
                                     f"--retry={self.job.retry}", "--ttl", f"{6 * ELECTION_TIMEOUT_S:g}s", "--",
                                     *COMMAND, self.file, node.id, FAILED * (node.id == self.fails))

    def hosts_that(self, word: str) -> list[int]:
        return [int(line.split()[1]) for line in self.file.read_text().splitlines() if line.startswith(word)]

    def has_died_on(self, hit: set[int]) -> bool:
        last = self.hosts[0].ok("once", self.job.name)
        return bool(last["member"] in hit and last["state"] != "succeeded"
                    and abs(last["began_ms"] / 1000 - self.at) < self.job.every / 2)

    def judge(self, disturbed: set[int]) -> str:
        """The raftd of `disturbed` were killed."""
        killed = self.killed
        results = {host: timer.result() for host, timer in self.timers.items()}
        started, done = self.hosts_that("start"), self.hosts_that("done")
        hit = killed | disturbed
        able = set(self.timers) - killed - {self.fails}

        def expect(condition: object, what: str) -> None:
            if not condition:
                raise Violation(f"{self.job.name}, period {self.number}: {what}. Started on {started}, done on {done}, "
                                f"killed {killed}, raftd killed on {disturbed}, results {results}")

        expect(not self.hosts_that("overlap"), "two runs overlap")
        for host in set(results) - killed:
            status = FAILED if host == self.fails and host in started else 0
            expect(results[host] == (status, "") or (disturbed and results[host][0] in (status, 75)),
                   f"wrong result on host {host}")
        if self.job.retry:
            expect(all(host in hit or host == self.fails or results[host][0] for host in started[:-1]), "it ran twice")
            expect(done or not able or any(status == 75 for status, _ in results.values()), "it was skipped")
        else:
            expect(len(started) <= 1, "it ran twice")
            expect(started or not able or self.has_died_on(killed), "it was skipped")
        if not started:
            return "runner killed before the command's first line" if able else "no host left"
        if len(started) > 1:
            return "repeated after a failure or kill"
        return "ran once, and its runner was killed" if started[0] in killed else "ran once"


class Rounds:
    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster, self.draw = cluster, random.Random(seed)
        self.events: collections.Counter[str] = collections.Counter()
        self.outcomes: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)

    def strike(self, event: str, node: Node, periods: list[Period]) -> set[int]:
        """Returns the nodes whose raftd was killed."""
        nodes = {"raftctl": [], "all raftd": self.cluster.nodes}.get(event, [node])
        time.sleep(self.draw.uniform(0, 0.06))
        for period in periods:
            timer = period.timers.get(node.id)
            if event in ("raftctl", "host") and timer and timer.poll() is None:
                period.killed.add(node.id)
                for pid in family(timer.pid) if event == "host" else [timer.pid]:
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(pid, signal.SIGKILL)
        for each in nodes:
            each.kill()
        for each in nodes:
            each.start()
        self.events[event] += 1
        return {each.id for each in nodes}

    def round(self, number: int) -> None:
        event = self.draw.choice(EVENTS) if number % 3 == 2 else None
        leader = self.cluster.leader() if event == "leader" else None
        clocks = dict(zip((1, 2, 3), self.draw.sample((-2.5, self.draw.uniform(-2.5, 2.5), 2.5), 3)))
        periods = [Period(self.cluster, job, number, self.draw) for job in JOBS]
        disturbed: set[int] = set()
        for period in self.draw.sample(periods, len(periods)):
            for node in period.hosts:
                period.fire(node, clocks[node.id] + self.draw.uniform(-3, 3))
            if event and period is periods[number // 3 % len(periods)]:  # its first host is the likely runner
                disturbed = self.strike(event, leader or period.hosts[0], periods)
        for period in periods:
            self.outcomes[period.job.name][period.judge(disturbed)] += 1
        if event:
            self.cluster.leader()

    def run(self, periods: int) -> Self:
        self.cluster.formed()
        for number in range(periods):
            self.round(number)
            if number % 100 == 99:
                say(f"{number + 1} periods")
        return self

    def summary(self) -> str:
        def listed(counts: collections.Counter[str]) -> str:
            return ", ".join(f"{what}: {count}" for what, count in counts.most_common())
        return "\n".join([f"killed: {listed(self.events)}",
                          *(f"{name}: {counts.total()} periods; {listed(counts)}"
                            for name, counts in self.outcomes.items())])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--periods", type=int, default=100)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32),
                        help="of what happens and when (default: random)")
    options = parser.parse_args()
    say(f"once_rounds: {options.periods} periods of {len(JOBS)} jobs, seed {options.seed}")
    cluster = Cluster(3, name="once-rounds")
    return run_campaign("once_rounds", cluster, lambda: Rounds(cluster, options.seed).run(options.periods),
                        f"--periods {options.periods} --seed {options.seed}")


if __name__ == "__main__":
    sys.exit(main())
