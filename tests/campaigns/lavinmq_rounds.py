#!/usr/bin/python3
"""lavinmq_rounds.py - three nodes that behave like LavinMQ, on raftd and on etcd, through stops and failures.

usage: lavinmq_rounds.py [--stops N] [--rounds N] [--only SCENARIO]... [--on raftd|etcd] [--jobs N] [--seed S]

Each scenario has its own three nodes (lavinmq.py) and its own coordinator of three with default timings. The rounds
are spread evenly over the time between two keepalives. A node that exits is started again, as systemd would do it.
These findings fail the run on raftd, and are only counted on etcd:
  - a node wins while the previous winner still runs, or a leader confirms a message after its successor did
  - a node exits for a reason that the scenario does not allow, or misreads an answer
  - a node hangs: in the end it does not serve or follow, or no longer renews, observes or campaigns
  - a clean stop leaves no leader, although the revocation was sent before the in-sync write.
Reports the longest time without a confirmed message in each round. Without an interruption, that is 0.1 s.
LavinMQ rounds this time up to whole seconds, so the mean time from the event to the next victory is shown, too.
Exit status: 0 if all checks passed, 1 if one failed. The build under test is RAFTD_BUILD (default: build/).
"""
import argparse
import collections
import dataclasses
import itertools
import json
import math
import pathlib
import random
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

import lib_path  # noqa: F401
import etcd
import lavinmq
from campaign import say
from harness import WITH_PARENT, Cluster, free_address, free_ports, wait_until
from lavinmq import LEASE_EXISTS, LEASE_LOST, LEASE_NOT_FOUND, NOT_IN_SYNC, TTL_S

RESTART_S = 1  # after an exit
RETURN_S = 5  # after a kill, and after a clean stop that leaves no leader
HUNG_S = 60
SURVIVED_S = 6  # raftd holds a keepalive for longer, so a shorter loss of quorum ends no node
ROUNDS_PER_CLUSTER = 50
AFTER_QUORUM_LOSS = {LEASE_LOST, LEASE_NOT_FOUND, LEASE_EXISTS, NOT_IN_SYNC}
OVERTAKEN = "no leader until the node returned, revocation sent first"
WRITTEN_FIRST = "no leader until the node returned, write sent first"

Coordinator = Cluster | etcd.Cluster


class Event(NamedTuple):
    at: float
    name: str
    detail: Any = None


class Life:
    """One process of a node, and its events."""

    def __init__(self, arguments: list[str], log: pathlib.Path) -> None:
        self.arguments = arguments
        with open(log, "wb") as output:
            self.process = subprocess.Popen([*WITH_PARENT, sys.executable, lavinmq.__file__, *arguments],
                                            stdin=subprocess.DEVNULL, stdout=output)
        self.log = log
        self.offset = 0
        self.events: dict[str, list[Event]] = collections.defaultdict(list)

    def read(self) -> None:
        with open(self.log, "rb") as log:
            log.seek(self.offset)
            for line in log.read().split(b"\n")[:-1]:
                self.offset += len(line) + 1
                event = Event(*json.loads(line))
                self.events[event.name].append(event)

    def last(self, name: str) -> float:
        return self.events[name][-1].at if self.events[name] else -math.inf

    def halt(self, number: int) -> None:
        self.events["halted"].append(Event(time.monotonic(), "halted"))
        self.process.send_signal(number)

    def kill(self) -> None:
        self.halt(signal.SIGKILL)
        self.process.wait()
        self.read()

    def end(self) -> float:
        """When it stopped acting as the leader, or as a follower."""
        return min((event.at for name in ("resigns", "exits", "halted") for event in self.events[name]),
                   default=math.inf)

    def is_well(self, since: float) -> bool:
        return (self.end() == math.inf and self.last("has lease") > since and bool(self.events["campaigns"])
                and not self.events["gives up"])


class Brokers:
    """Three LavinMQ nodes. Their logs are in the coordinator's directory. With `is_local`, each has one endpoint."""

    def __init__(self, cluster: Coordinator, user: str, seed: int, is_local: bool = False) -> None:
        self.dir = cluster.dir
        self.chance = random.Random(seed)
        self.lives: list[Life] = []
        address = free_address()
        endpoints = [f"{user}@{node.api}".removeprefix("@") for node in cluster]
        self.current = [self.start([str(self.chance.randrange(1, 1 << 31)), f"{address}:{port}",
                                    local if is_local else ",".join(endpoints)])
                        for port, local in zip(free_ports(address, 3), endpoints)]

    def start(self, arguments: list[str]) -> Life:
        log = self.dir / f"lavinmq-{len(self.lives)}-{arguments[0]}.log"
        self.lives.append(Life([*arguments, str(self.chance.getrandbits(32))], log))
        return self.lives[-1]

    def restart(self, life: Life) -> None:
        life.kill()
        if life in self.current:
            self.current[self.current.index(life)] = self.start(life.arguments[:-1])

    def until(self, predicate: Callable[[], object], what: str) -> None:
        """Meanwhile, read the events and restart the nodes that exit."""
        def poll() -> object:
            for life in self.current:
                life.read()
                if life.events["exits"] and time.monotonic() > life.last("exits") + RESTART_S:
                    self.restart(life)
            return predicate()
        wait_until(poll, HUNG_S, what)

    def run_for(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        self.until(lambda: time.monotonic() >= end, "the time has passed")

    def events(self, name: str, since: float = 0) -> list[Event]:
        return sorted((event for life in self.lives for event in life.events[name] if event.at > since),
                      key=lambda event: event.at)

    def leader(self) -> Life:
        return max(self.current, key=lambda life: life.last("confirms"))

    def are_whole(self, since: float) -> bool:
        leader = self.leader()
        return (all(life.is_well(since) for life in self.current) and leader.last("confirms") > since
                and leader.events["confirms"][-1].detail["followers"] == 2)

    def recover(self) -> int:
        """Wait until one node serves and two follow. Restarts nodes that hang, and returns their number."""
        since = time.monotonic()
        try:
            self.until(lambda: self.are_whole(since), "all nodes recover")
            return 0
        except AssertionError:
            hung = [life for life in self.current if not life.is_well(since)] or list(self.current)
        for life in hung:
            self.restart(life)
        self.until(lambda: self.are_whole(since), "all nodes recover after a restart by hand")
        return len(hung)

    def longest_silence(self, since: float) -> float:
        moments = [since, *(event.at for event in self.events("confirms", since))]
        return max(later - earlier for earlier, later in itertools.pairwise(moments))

    def overlaps(self) -> int:
        """How often a node won before the previous winner had ended."""
        reigns = sorted((life.last("wins"), life.end()) for life in self.lives if life.events["wins"])
        return sum(won < ended for (_, ended), (won, _) in itertools.pairwise(reigns))

    def stale_confirms(self) -> int:
        messages = sorted((event.detail["published"], event.detail["revision"]) for event in self.events("confirms"))
        return sum(later < earlier for (_, earlier), (_, later) in itertools.pairwise(messages))


@dataclasses.dataclass
class Outcome:
    silences: list[float] = dataclasses.field(default_factory=list)  # of each round
    elections: list[float] = dataclasses.field(default_factory=list)  # from the event to the first victory
    remarks: list[str] = dataclasses.field(default_factory=list)
    violations: list[str] = dataclasses.field(default_factory=list)


class Rounds:
    """One scenario on one coordinator. A scenario returns the reasons for which a node may exit."""

    def __init__(self, cluster: Coordinator, user: str, seed: int) -> None:
        self.cluster = cluster
        self.chance = random.Random(seed)
        self.coordinator_leader = cluster.leader()  # found before a round, so that the search does not delay its event
        self.brokers = Brokers(cluster, user, seed)
        self.outcome = Outcome()

    def stop(self) -> set[str]:
        brokers, leader = self.brokers, self.brokers.leader()
        others = [life for life in brokers.current if life is not leader]
        leader.process.terminate()
        brokers.until(lambda: leader.process.poll() is not None, "the leader stops")
        brokers.until(lambda: brokers.leader() is not leader or all(life.events["exits"] for life in others),
                      "another node serves, or both have exited")
        if brokers.leader() is not leader:
            brokers.restart(leader)
            return set()
        brokers.run_for(RETURN_S)
        brokers.restart(leader)
        self.outcome.remarks.append(WRITTEN_FIRST if leader.events["resigns"][0].detail < 0 else OVERTAKEN)
        return {NOT_IN_SYNC}

    def kill(self, broker: bool, coordinator: bool) -> set[str]:
        nodes = [self.coordinator_leader] if coordinator else []
        lives = [self.brokers.leader()] if broker else []
        for victim in (*nodes, *lives):
            victim.kill()
        self.brokers.run_for(RETURN_S)
        for node in nodes:
            node.start()
        return self.bring_back(lives[0]) if lives else set()

    def term(self) -> object:
        return self.cluster.leader().status()["term" if isinstance(self.cluster, Cluster) else "raftTerm"]

    def bring_back(self, killed: Life) -> set[str]:
        """The node waits once for the end of its old lease. An election in that time extends the lease."""
        term = self.term()
        self.brokers.restart(killed)
        life = self.brokers.lives[-1]
        self.brokers.until(lambda: life.events["has lease"] or life.events["exits"], "the node gets its lease")
        return set() if self.term() == term else {LEASE_EXISTS}

    def pause(self) -> set[str]:
        leader = self.brokers.leader()
        leader.halt(signal.SIGSTOP)
        self.brokers.until(lambda: self.brokers.leader() is not leader, "another node serves")
        leader.process.send_signal(signal.SIGCONT)
        return {LEASE_LOST}

    def hand_over(self) -> set[str]:
        target = self.chance.choice(self.cluster.others(self.coordinator_leader))
        if isinstance(self.cluster, etcd.Cluster):
            self.cluster.move_leader(target)
        else:
            target.ok("transfer", target.id)
        return set()

    def roll(self) -> set[str]:
        for node in self.cluster:
            node.restart()
            self.cluster.leader()
            self.brokers.run_for(1)
        return set()

    def lose_quorum(self, seconds: float) -> set[str]:
        began = time.monotonic()
        victims = self.chance.sample(self.cluster.nodes, 2)
        for node in victims:
            node.kill()
        self.brokers.run_for(seconds)
        for node in victims:
            node.start(wait=False)
        for node in victims:
            node.wait_ready()
        self.cluster.leader()
        if time.monotonic() - began <= SURVIVED_S:
            return set()
        if seconds < SURVIVED_S:
            self.outcome.remarks.append(f"slow start, no leader seen within {SURVIVED_S} s")
        return AFTER_QUORUM_LOSS

    def settle(self, since: float, allowed: set[str]) -> None:
        self.outcome.violations += ["node hung"] * self.brokers.recover()
        for event in self.brokers.events("exits", since):
            findings = self.outcome.remarks if event.detail in allowed else self.outcome.violations
            findings.append(f"exit ({event.detail})")

    def one_round(self, scenario: "Scenario", phase: float) -> None:
        """The event happens at this share of the time between two keepalives of the leader."""
        since = time.monotonic()
        self.coordinator_leader = self.cluster.leader()
        period = TTL_S / 3
        self.brokers.run_for((self.brokers.leader().last("has lease") + phase * period - time.monotonic()) % period)
        began = time.monotonic()
        self.settle(since, scenario.happen(self))
        self.outcome.silences.append(self.brokers.longest_silence(began))
        self.outcome.elections += [event.at - began for event in self.brokers.events("wins", began)[:1]]

    def run(self, scenario: "Scenario", rounds: int) -> None:
        try:
            self.settle(0, set())
            for number in range(rounds):
                self.one_round(scenario, (number + 0.5) / rounds)
        finally:
            for life in self.brokers.current:
                life.kill()
            self.outcome.violations += ["two winners at once"] * self.brokers.overlaps()
            self.outcome.violations += ["a former leader confirmed"] * self.brokers.stale_confirms()
            self.outcome.violations += ["answer misread"] * len(self.brokers.events("misreads"))


class Scenario(NamedTuple):
    title: str
    happen: Callable[[Rounds], set[str]]


SCENARIOS = {
    "stop": Scenario("clean stop of LavinMQ's leader", Rounds.stop),
    "kill": Scenario("kill -9 of LavinMQ's leader", lambda run: run.kill(broker=True, coordinator=False)),
    "pause": Scenario("LavinMQ's leader paused", Rounds.pause),
    "kill-coordinator": Scenario("coordinator's leader killed", lambda run: run.kill(broker=False, coordinator=True)),
    "hand-over": Scenario("coordinator's leader hands over", Rounds.hand_over),
    "roll": Scenario("rolling restart of the coordinator", Rounds.roll),
    "kill-both": Scenario("both leaders killed together", lambda run: run.kill(broker=True, coordinator=True)),
    "quorum-4": Scenario("quorum lost for 4 s", lambda run: run.lose_quorum(4)),
    "quorum-10": Scenario("quorum lost for 10 s", lambda run: run.lose_quorum(10)),
    "quorum-25": Scenario("quorum lost for 25 s", lambda run: run.lose_quorum(25)),
}
COORDINATORS: dict[str, Callable[[], Coordinator]] = {
    "etcd": lambda: etcd.Cluster(3),
    "raftd": lambda: Cluster(3, name="lavinmq", api=True),
}


def run_rounds(cluster: Coordinator, scenario: str, rounds: int, seed: int, user: str = "") -> Outcome:
    """Form the cluster, run the rounds and end it. After a violation on raftd, its directory is kept."""
    outcome = Outcome()
    try:
        with cluster:
            run = Rounds(cluster.formed(), user, seed)
            outcome = run.outcome
            run.run(SCENARIOS[scenario], rounds)
            if isinstance(cluster, Cluster):
                assert not outcome.violations, "a check failed"
    except AssertionError as error:
        outcome.violations.append(f"{error}; see {cluster.dir}")
    return outcome


class Job(NamedTuple):
    scenario: str
    coordinator: str
    rounds: int
    seed: int

    def run(self) -> Outcome:
        outcome = run_rounds(COORDINATORS[self.coordinator](), self.scenario, self.rounds, self.seed)
        say(f"{self.scenario} on {self.coordinator}: {describe([outcome])}")
        return outcome


def plan(options: argparse.Namespace) -> Iterable[Job]:
    """Both coordinators get the same seeds, one beside the other. The longest scenarios begin first."""
    for scenario in reversed(options.only):
        rounds = options.stops if scenario == "stop" else options.rounds
        for first, coordinator in itertools.product(range(0, rounds, ROUNDS_PER_CLUSTER), options.on):
            yield Job(scenario, coordinator, min(ROUNDS_PER_CLUSTER, rounds - first), options.seed + first)


def describe(outcomes: list[Outcome]) -> str:
    silences = [seconds for outcome in outcomes for seconds in outcome.silences]
    elections = [seconds for outcome in outcomes for seconds in outcome.elections]
    findings = collections.Counter(text for outcome in outcomes for text in outcome.remarks + outcome.violations)
    times = f"{len(silences)} rounds"
    if silences:
        times += f", {min(silences):.1f}-{max(silences):.1f} s, mean {statistics.mean(silences):.2f} s"
    if elections:
        times += f", elected after {statistics.mean(elections):.2f} s"
    return "; ".join([times, *(f"{count} x {text}" for text, count in sorted(findings.items()))])


def print_table(options: argparse.Namespace, outcomes: dict[Job, Outcome]) -> None:
    say(f"\n| event (time without a confirmed message) | {' | '.join(options.on)} |")
    say("|---|" + "---|" * len(options.on))
    for scenario in options.only:
        cells = [describe([outcome for job, outcome in outcomes.items() if job[:2] == (scenario, coordinator)])
                 for coordinator in options.on]
        say(f"| {SCENARIOS[scenario].title} | {' | '.join(cells)} |")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--stops", type=int, default=200, help="clean stops (default: 200)")
    parser.add_argument("--rounds", type=int, default=10, help="of each other scenario (default: 10)")
    parser.add_argument("--only", action="append", choices=SCENARIOS, help="this scenario (repeatable)")
    parser.add_argument("--on", action="append", choices=COORDINATORS, help="only this coordinator")
    parser.add_argument("--jobs", type=int, default=12, help="clusters at the same time (default: 12)")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32), help="of all choices (default: random)")
    options = parser.parse_args()
    options.only = options.only or list(SCENARIOS)
    options.on = options.on or list(COORDINATORS)
    return options


def main() -> int:
    options = parse_options()
    say(f"lavinmq_rounds: {options.stops} clean stops, {options.rounds} rounds of the others, seed {options.seed}")
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # the threads would continue; the processes end with their parent
    jobs = list(plan(options))
    with ThreadPoolExecutor(options.jobs) as threads:
        outcomes = dict(zip(jobs, threads.map(Job.run, jobs)))
    print_table(options, outcomes)
    failed = sorted({job.scenario for job, outcome in outcomes.items()
                     if job.coordinator == "raftd" and (outcome.violations or OVERTAKEN in outcome.remarks)})
    say(f"lavinmq_rounds: FAILED: {', '.join(failed)}; repeat with --seed {options.seed}" if failed
        else "lavinmq_rounds: ok")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
