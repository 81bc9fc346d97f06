#!/usr/bin/python3
"""exec_rounds.py - run `raftctl exec` on every node, while leadership ends in every possible way.

usage: exec_rounds.py [--rounds N] [--nodes N] [--seed S]

On each node `raftctl exec --name app -- sh -c 'sleep 1d & sleep 1d'` is started again whenever it ends. One event
happens in each round: a planned hand-over, the leader is killed, stopped for 1 to 3 s or restarted,
raftctl is stopped for as long, raftctl is killed, or its guardian is killed. Each command locks the same file
before it does anything else, and its children inherit that lock (see copies.py). Checks:
  - commands of two nodes never run at the same time, whichever process was killed or stopped
  - fences grow from one command to the next. Only a command on the same node may have the same fence
  - after each round the command runs again, only on the leader
  - exit statuses are as documented in raftctl(1): 75
  - no command, guardian or raftctl is left at the end
  - on one node two commands overlap for at most 0.2 s. That can happen if raftctl was killed and its
    successor is faster than the guardian.
Reports how long no command ran, from the end of the old one's last process to the start of the new one's
first. Exit status: 0 if all checks passed, 1 if one failed (the last lines say which, and the seed).
The build under test is RAFTD_BUILD (default: build/).
"""
import argparse
import collections
import contextlib
import os
import random
import re
import select
import signal
import sys
import threading
import time
import uuid
from collections.abc import Sequence

import lib_path  # noqa: F401
from campaign import run_campaign, say
from copies import Copies
from exec_jobs import LOST, Exec, Scanner
from harness import SLOWDOWN, Cluster, Node, wait_until
from writers import Violation, distribution

SCAN_S = 0.004
SAME_NODE_S = 0.2 * SLOWDOWN  # the longest overlap of two commands on one node
COMMAND = ("sh", "-c", "sleep 1d & sleep 1d")
PROCESSES = 3  # of one command


class Life:
    """What is known of one process of a command."""

    def __init__(self, command, seen):
        self.command = command
        self.seen = seen  # first
        self.ended = None
        try:
            self.fd = os.pidfd_open(command.pid)
        except ProcessLookupError:
            self.fd = None
            self.ended = seen

    def lives(self):
        """Does it live now? If not, remember when that was noticed."""
        if self.ended is None and select.select([self.fd], [], [], 0)[0]:
            self.ended = time.monotonic()
            os.close(self.fd)
        return self.ended is None


class Run:
    """One command, from its first process to its last."""

    def __init__(self, command, seen):
        self.node, self.fence, self.group = command.node, command.fence, command.group
        self.began = seen
        self.ended = None


class Witness(threading.Thread):
    """Looks for the processes of all commands in /proc, to know where they run and when they end. It
    can miss a short life, so `copies` checks for overlaps and fences."""

    def __init__(self, marks: set[str], copies: Copies) -> None:
        super().__init__(daemon=True)
        self.copies = copies
        self.scanner = Scanner(marks)
        self.lives = {}  # pid -> Life
        self.lock = threading.Lock()
        self.stopping = threading.Event()
        self.runs = []  # in order
        self.failure = None

    def run(self):
        try:
            while not self.stopping.is_set():
                self.look()
                self.wait_for_an_end()
        except Exception as error:
            self.failure = error

    def wait_for_an_end(self):
        """Wait until the next scan is due or a process has ended."""
        fds = [life.fd for life in self.lives.values() if life.ended is None]
        select.select(fds, [], [], SCAN_S)

    def look(self):
        commands = self.scanner.scan()[0]
        now = time.monotonic()
        for c in commands:
            if c.pid not in self.lives:
                self.lives[c.pid] = Life(c, now)
        living = [life for life in self.lives.values() if life.lives()]
        with self.lock:
            self.note_runs(living)
        self.lives = {life.command.pid: life for life in living}

    def note_runs(self, living):
        known = {run.group: run for run in self.runs if run.ended is None}
        for life in living:
            c = life.command
            if c.group not in known:
                known[c.group] = Run(c, life.seen)
                self.runs.append(known[c.group])
        groups = {life.command.group for life in living}
        for run in known.values():
            if run.group not in groups:
                run.ended = max(life.ended for life in self.lives.values() if life.command.group == run.group)

    def check(self):
        if self.failure:
            raise self.failure
        if violations := self.copies.violations():
            raise Violation("\n".join(violations[:3]))

    def count(self):
        self.check()
        with self.lock:
            return len(self.runs)

    def current(self):
        """(nodes, number of processes) of the commands that live now."""
        self.check()
        living = [life.command for life in list(self.lives.values()) if life.ended is None]
        return {c.node for c in living}, len(living)

    def gap_before(self, number):
        """Time in s from the end of the previous run to the start of this one. None: its end was
        not seen yet."""
        self.check()
        with self.lock:
            ended = self.runs[number - 1].ended
            return None if ended is None else (self.runs[number].began - ended,)


class Loop(threading.Thread):
    """Starts raftctl exec or lock on one node again and again, as a service manager would."""

    def __init__(self, node: Node, mark: str, command: Sequence[str], options: Sequence[str] = ("-q",),
                 lock: str | None = None) -> None:
        super().__init__(daemon=True)
        self.new_job = lambda: Exec(node, *command, options=options, mark=mark, lock=lock)
        self.node = node
        self.stopping = threading.Event()
        self.job = None
        self.expected = []  # exit statuses that this test causes
        self.statuses = collections.Counter()
        self.failure = None

    def run(self):
        try:
            while not self.stopping.is_set():
                self.job = self.new_job()
                status = self.job.process.wait()
                if not self.stopping.is_set():
                    self.judge(status)
        except Exception as error:
            self.failure = error

    def judge(self, status):
        self.statuses[status] += 1
        if status in self.expected:
            self.expected.remove(status)
        elif status != LOST:
            raise Violation(f"raftctl on node {self.node.id} ended with {status}: {self.job.err}")

    def signal_guardian(self, number: int) -> None:
        """On a busy machine the command may have lost its claim, and the next one may not have begun."""
        with contextlib.suppress(OSError, StopIteration):
            os.kill(self.job.guardian, number)

    def stop(self):
        self.stopping.set()
        if self.job:
            self.job.process.send_signal(signal.SIGTERM)

    def kill(self) -> None:
        """Also ends a command that ignores SIGTERM. It repeats the signal, because a start may be under way."""
        def ended() -> bool:
            if self.job:
                self.job.process.kill()
            return not self.is_alive()
        self.stopping.set()
        wait_until(ended, 20, "raftctl has ended", poll_s=0.002)


class Rounds:
    def __init__(self, cluster, seed, say):
        self.cluster = cluster
        self.random = random.Random(seed)
        self.say = say
        marks = {node.id: uuid.uuid4().hex for node in cluster}
        self.copies = Copies(cluster.dir, SAME_NODE_S)
        self.witness = Witness(set(marks.values()), self.copies)
        self.loops = {node.id: Loop(node, marks[node.id], self.copies.command(node.id, *COMMAND),
                                    ("-q", "--name", "app")) for node in cluster}
        self.gaps = collections.defaultdict(list)  # what happened -> s
        self.what = {"step-down": self.step_down, "leader killed": self.kill_leader,
                     "leader stopped": self.stop_leader, "leader restarted": self.restart_leader,
                     "raftctl stopped": self.stop_raftctl,
                     "raftctl killed": self.kill_raftctl, "guardian killed": self.kill_guardian}

    # ---- Events ----

    def step_down(self, leader, _):
        done = self.random.choice(list(self.cluster)).ok("step-down")
        assert done["from"] == leader.id, done

    def kill_leader(self, leader, _):
        leader.kill()
        time.sleep(self.random.uniform(0, 1))
        leader.start()

    def stop_leader(self, leader, _):
        leader.pause()
        time.sleep(self.random.uniform(1, 3))
        leader.resume()

    def restart_leader(self, leader, _):
        leader.restart()

    def stop_raftctl(self, _, loop):
        job = loop.job
        job.process.send_signal(signal.SIGSTOP)  # on a busy machine it may have lost its claim, and ended
        time.sleep(self.random.uniform(1, 3))
        job.process.send_signal(signal.SIGCONT)

    def kill_raftctl(self, _, loop):
        loop.expected.append(-signal.SIGKILL)
        loop.job.process.kill()

    def kill_guardian(self, _, loop):
        loop.signal_guardian(signal.SIGKILL)

    # ---- The run ----

    def check(self):
        self.witness.check()
        for loop in self.loops.values():
            if loop.failure:
                raise loop.failure

    def runs_on_the_leader(self):
        """The leader, if the command runs there and nowhere else, and if it is not handing over. A command that has
        failed may run again while its node waits for the claims of others, and then moves."""
        self.check()
        leader = self.leader()
        if self.witness.current() != ({leader and leader.id}, PROCESSES):
            return None
        return leader if re.findall(r"role changed state=(\w+)", leader.log_text())[-1] == "leader" else None

    def leader(self):
        """Does not ask by `status`, because its answer is a claim that the next leader would wait
        for."""
        told = [node.ctl("leader") for node in self.cluster.running()]
        leaders = {answer.obj["leader"]["id"] for answer in told if answer.code == 0}
        return self.cluster[leaders.pop()] if len(leaders) == 1 else None

    def one_round(self, number):
        leader = wait_until(self.runs_on_the_leader, 20, "the command runs on the leader, and only there")
        time.sleep(self.random.uniform(0, 0.4))
        name = self.random.choice(list(self.what))
        before = self.witness.count()
        self.what[name](leader, self.loops[leader.id])
        wait_until(lambda: self.witness.count() > before or self.check(), 20, f"after {name} the command runs again")
        gap, = wait_until(lambda: self.witness.gap_before(before), 5, f"after {name} the old command is gone")
        if gap < -SAME_NODE_S:
            raise Violation(f"after {name} the old command lived on for {-gap:.3f} s beside the new one")
        self.gaps[name].append(gap)
        self.say(f"round {number}: node {leader.id}, {name}: no command for {1000 * gap:.0f} ms")

    def run(self, rounds):
        for thread in (self.witness, *self.loops.values()):
            thread.start()
        for number in range(1, rounds + 1):
            self.one_round(number)
        wait_until(self.runs_on_the_leader, 20, "the command runs on the leader, and only there")

    def end(self):
        """Stop everything."""
        for loop in self.loops.values():
            loop.stop()
        for loop in self.loops.values():
            loop.join(20 * SLOWDOWN)
        self.witness.stopping.set()
        self.witness.join()

    def check_end(self):
        self.check()

        scanner = Scanner(self.witness.scanner.marks)
        wait_until(lambda: scanner.scan() == ([], []), 5, "no command, no guardian and no raftctl is left")

    def summary(self):
        statuses = sum((loop.statuses for loop in self.loops.values()), collections.Counter())
        lines = [f"{sum(map(len, self.gaps.values()))} rounds, {len(self.copies.starts())} commands, never of two "
                 f"nodes at once; exit statuses {dict(sorted(statuses.items()))}"]
        lines += [f"no command ran, {name} ({len(gaps)}): {distribution(gaps)}"
                  for name, gaps in sorted(self.gaps.items())]
        return "\n".join(lines)


def run_rounds(cluster, rounds, seed, say):
    """Form the cluster and run the rounds. Returns the Rounds. Raises Violation (an
    AssertionError)."""
    cluster.formed()
    run = Rounds(cluster, seed, say)
    try:
        run.run(rounds)
    finally:
        run.end()
    run.check_end()
    return run


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--seed", type=int, default=None, help="of what happens and when (default: random)")
    options = parser.parse_args()
    seed = random.randrange(1 << 32) if options.seed is None else options.seed
    print(f"exec_rounds: {options.rounds} rounds, {options.nodes} nodes, seed {seed}", flush=True)
    cluster = Cluster(options.nodes, name="exec-rounds")
    return run_campaign("exec_rounds", cluster, lambda: run_rounds(cluster, options.rounds, seed, say),
                        f"--rounds {options.rounds} --nodes {options.nodes} --seed {seed}")


if __name__ == "__main__":
    sys.exit(main())
