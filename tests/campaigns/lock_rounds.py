#!/usr/bin/python3
"""lock_rounds.py - run two applications under two locks on three nodes, while each part fails.

usage: lock_rounds.py [--rounds N] [--seed S]

On each node, `raftctl lock` is started again for each application whenever it ends. The locks have the
shortest TTL, and one application ignores SIGTERM. One event happens in each round: a step-down; the raftd of
the leader or of a holder is restarted, killed, paused or isolated; all raftd are killed; a holder's raftctl or
application is ended, killed or paused; its guardian is killed. A short failure lasts up to 0.3 TTL, a long one
0.6 to 2 TTL. Checks:
  - processes of two starts of an application never live at the same time, even if they are paused. Each start
    locks the same file before it does anything else, and its children inherit that lock (see copies.py)
  - each start has a higher fence than the one before
  - after each round both applications run, their fences can write, and the fences before them are refused
  - a client writes with the two latest fences all the time: no write follows one with a higher fence
  - exit statuses are as documented in raftctl(1), and no process is left at the end.
Reports how long an application did not run. Exit status: 0 if all checks passed, 1 if one failed (the last
lines say which, and the seed). The build under test is RAFTD_BUILD (default: build/).
"""
import argparse
import collections
import contextlib
import functools
import os
import random
import signal
import sys
import threading
import time
import uuid
from collections.abc import Callable
from typing import NamedTuple

import lib_path  # noqa: F401
from campaign import run_campaign, say
from copies import Copies
from exec_jobs import LOST, Scanner
from exec_rounds import COMMAND, PROCESSES, Loop, Run, Witness
from harness import ELECTION_TIMEOUT_S, SLOWDOWN, Answer, Cluster, Node, wait_until
from proxy import behind_proxies, isolated
from writers import Violation, distribution

TTL_S = 4 * ELECTION_TIMEOUT_S
LENGTHS = {"short": (0.05, 0.3), "long": (0.6, 2)}  # in TTLs
WRITE_EVERY_S = 0.1
APPLICATIONS = {"mail": COMMAND, "mail/index": ("sh", "-c", "trap '' TERM; sleep 1d & sleep 1d")}


class Application:
    """One lock, its candidates, and the writes under it."""

    def __init__(self, cluster: Cluster, name: str, seed: int) -> None:
        mark = uuid.uuid4().hex
        self.cluster, self.name = cluster, name
        self.copies = Copies(cluster.dir / name.replace("/", "-"))
        self.witness = Witness({mark}, self.copies)
        self.loops = {node.id: Loop(node, mark, self.copies.command(node.id, *APPLICATIONS[name]),
                                    ["-q", "--ttl", f"{TTL_S:g}s"], name) for node in cluster}
        self.writer = threading.Thread(target=self.keep_writing, args=[random.Random(seed)], daemon=True)
        self.written: list[tuple[int, int]] = []  # revision, fence
        self.refused = 0
        self.reported = 1  # runs whose gap was reported

    def start(self) -> None:
        for thread in (self.witness, self.writer, *self.loops.values()):
            thread.start()

    def write(self, node: Node, fence: int) -> Answer:
        answer = node.ctl("put", f"{self.name}/data", fence, "--lock", self.name, "--fence", fence)
        if answer.code == 0:
            self.written.append((answer.obj["revision"], fence))
        self.refused += answer.error == "stale_fence"
        return answer

    def keep_writing(self, draw: random.Random) -> None:
        while not self.witness.stopping.wait(WRITE_EVERY_S * SLOWDOWN):
            if self.witness.runs:
                self.write(draw.choice(self.cluster.nodes), draw.choice(self.witness.runs[-2:]).fence)

    def check(self) -> None:
        self.witness.check()
        for loop in self.loops.values():
            if loop.failure:
                raise loop.failure
        written = sorted(self.written)
        for earlier, later in zip(written, written[1:]):
            if later[1] < earlier[1]:
                raise Violation(f"{self.name}: the write (revision, fence) {later} followed {earlier}")

    def working(self, node: Node) -> Run | None:
        """The latest run, if it lives and can write through this node."""
        self.check()
        runs = self.witness.runs[-2:]
        if not runs or self.write(node, runs[-1].fence).code or self.witness.current() != ({runs[-1].node}, PROCESSES):
            return None
        if runs[0].fence < runs[-1].fence and (answer := self.write(node, runs[0].fence)).error != "stale_fence":
            raise Violation(f"{self.name}: a write with the old fence {runs[0].fence} got {answer}")
        return runs[-1]

    def new_gaps(self) -> list[float]:
        first, self.reported = self.reported, self.witness.count()
        return [wait_until(functools.partial(self.witness.gap_before, number), 5, "the old run has ended")[0]
                for number in range(first, self.reported)]

    def end(self) -> None:
        for loop in self.loops.values():
            loop.kill()
        self.witness.stopping.set()
        self.witness.join()
        self.writer.join()
        wait_until(lambda: Scanner(self.witness.scanner.marks).scan() == ([], []), 10, "no process is left")


class Target(NamedTuple):
    """What an event may hit."""
    node: Node  # the leader, or the node of the run
    run: Run
    loop: Loop  # of the run
    seconds: float


# ---- Events of a holder. On a busy machine its run may have ended already ----

def signal_application(target: Target, number: int) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(target.run.group, number)


def signal_raftctl(target: Target, number: int) -> None:
    target.loop.job.process.send_signal(number)


def signal_guardian(target: Target, number: int) -> None:
    target.loop.signal_guardian(number)


Sender = Callable[[Target, int], None]


def end_by(send: Sender, number: int, statuses: list[int], target: Target) -> None:
    target.loop.expected += statuses
    send(target, number)
    wait_until(lambda: target.run.ended, 20, "the application has ended")


def pause(senders: list[Sender], target: Target) -> None:
    for send in senders:
        send(target, signal.SIGSTOP)
    time.sleep(target.seconds)
    for send in senders:
        send(target, signal.SIGCONT)


# ---- Events of raftd ----

def kill_nodes(nodes: list[Node], seconds: float) -> None:
    for node in nodes:
        node.kill()
    time.sleep(seconds)
    for node in nodes:
        node.start()


def pause_node(target: Target) -> None:
    target.node.pause()
    time.sleep(target.seconds)
    target.node.resume()


class Rounds:
    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster = cluster
        self.random = random.Random(seed)
        self.proxies = behind_proxies(cluster)
        self.applications = [Application(cluster, name, self.random.getrandbits(32)) for name in APPLICATIONS]
        self.rounds: collections.Counter[str] = collections.Counter()
        self.gaps: dict[str, list[float]] = collections.defaultdict(list)

    def isolate(self, target: Target) -> None:
        with isolated(self.proxies, target.node.id):
            time.sleep(target.seconds)

    def events(self) -> list[tuple[str, Callable[[Target], object], float]]:
        """Each event once, in random order: its name, its function, and how long it lasts."""
        partial, kill, hup = functools.partial, signal.SIGKILL, signal.SIGHUP
        sudden = {"step-down": lambda t: wait_until(lambda: t.node.ctl("step-down").code == 0, 30, "a step-down"),
                  "raftd restarted": lambda t: t.node.restart(),
                  "raftctl ended": partial(end_by, signal_raftctl, hup, [128 + hup, -hup]),
                  "raftctl killed": partial(end_by, signal_raftctl, kill, [-kill]),
                  "guardian killed": partial(end_by, signal_guardian, kill, [LOST]),
                  "application killed": partial(end_by, signal_application, kill, [128 + kill])}
        lasting = {"raftd killed": lambda t: kill_nodes([t.node], t.seconds),
                   "all raftd killed": lambda t: kill_nodes(self.cluster.nodes, t.seconds),
                   "raftd paused": pause_node,
                   "raftd isolated": self.isolate,
                   "raftctl paused": partial(pause, [signal_raftctl]),
                   "application paused": partial(pause, [signal_application]),
                   "raftctl and application paused": partial(pause, [signal_raftctl, signal_application])}
        events = [(name, event, 0.0) for name, event in sudden.items()]
        events += [(f"{name}, {length}", event, TTL_S * self.random.uniform(*limits))
                   for name, event in lasting.items() for length, limits in LENGTHS.items()]
        return self.random.sample(events, len(events))

    def all_working(self) -> list[tuple[Application, Run]]:
        node = self.random.choice(self.cluster.nodes)
        return [(a, wait_until(functools.partial(a.working, node), 30, f"{a.name} runs and can write"))
                for a in self.applications]

    def one_round(self, name: str, event: Callable[[Target], object], seconds: float) -> None:
        application, run = self.random.choice(self.all_working())
        node = self.random.choice([self.cluster.leader(), self.cluster[run.node]])
        event(Target(node, run, application.loops[run.node], seconds))
        self.all_working()
        # An application that has ignored SIGTERM ends within TTL/4, and counts for this round. The next event meets
        # any moment between two renewals.
        time.sleep(self.random.uniform(TTL_S / 4, TTL_S / 2))
        gaps = [(a.name, gap) for a, _ in self.all_working() for gap in a.new_gaps()]
        self.rounds[name] += 1
        self.gaps[name] += [gap for _, gap in gaps]
        say(f"round {self.rounds.total()}: {name}: "
            + (", ".join(f"no {lock} for {1000 * gap:.0f} ms" for lock, gap in gaps) or "no interruption"))

    def run(self, rounds: int) -> "Rounds":
        """Raises Violation (an AssertionError)."""
        with contextlib.ExitStack() as stack:
            for proxy in self.proxies.values():
                stack.callback(proxy.close)
            stack.callback(self.cluster.shut_down)
            self.cluster.formed()
            for application in self.applications:
                application.start()
                stack.callback(application.end)
            while left := rounds - self.rounds.total():
                for event in self.events()[:left]:
                    self.one_round(*event)
        for application in self.applications:
            application.check()
        return self

    def summary(self) -> str:
        lines = [f"{a.name}: {len(a.copies.starts())} starts with growing fences, never two at once; "
                 f"{len(a.written)} writes in the order of their fences, {a.refused} refused"
                 for a in self.applications]
        lines += [f"{name}: {self.rounds[name]} rounds, {len(gaps)} interruptions"
                  + (f": {distribution(gaps)}" if gaps else "") for name, gaps in sorted(self.gaps.items())]
        return "\n".join(lines)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32),
                        help="of what happens and when (default: random)")
    options = parser.parse_args()
    signal.signal(signal.SIGHUP, signal.SIG_DFL)  # under nohup, the applications would ignore it
    say(f"lock_rounds: {options.rounds} rounds, TTL {TTL_S:g} s, seed {options.seed}")
    cluster = Cluster(3, name="lock-rounds")
    return run_campaign("lock_rounds", cluster, lambda: Rounds(cluster, options.seed).run(options.rounds),
                        f"--rounds {options.rounds} --seed {options.seed}")


if __name__ == "__main__":
    sys.exit(main())
