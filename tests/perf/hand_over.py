"""The time without an active application during `step-down`, or after the leader's application has ended."""
import contextlib
import functools
import math
import os
import pathlib
import queue
import random
import signal
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

import harness
from exec_jobs import family
from failover import REST_S, leader_of, raftd_cluster, start_all

sys.path.append(str(harness.ROOT / "tests/campaigns"))
from haproxy_rounds import HAProxy, Service  # noqa: E402

EXAMPLES = harness.ROOT / "conf/examples"  # the build of the benchmarks is not installed
NAME = "app"  # of the application, which each cluster lists
SCRAPE_S = 0.1
PROBE_S = 0.005
PROGRAM = "trap 'echo lose; exit' TERM; echo gain; sleep 1d & wait"
NEVER_S = 2       # an application that has not moved by then counts as one that never does
NEVER_ROUNDS = 3  # a build gets no further rounds after so many without a move


class Times(NamedTuple):
    """Of one round, in ms. Only a step-down has the last two."""
    gap: float
    writes_wait: float = math.nan
    command: float = math.nan


Round = Callable[[], Times]


class Application:
    """One copy on each node. A copy prints `gain` and `lose`. The leader's starts first, so that the leadership
    stays there."""

    def __init__(self, stack: contextlib.ExitStack, cluster: harness.Cluster) -> None:
        self.stack, self.cluster = stack, cluster
        self.events: dict[str, queue.Queue[float]] = {"gain": queue.Queue(), "lose": queue.Queue()}
        self.active: set[int] = set()
        leader = leader_of(cluster)[0]
        self.copies = {leader.id: self.start(leader)}
        self.events["gain"].get(timeout=30)
        self.copies |= {node.id: self.start(node) for node in cluster.others(leader)}

    def command(self, node: harness.Node) -> list[str]:
        return ["env", f"RAFTD_HTTP={node.http}", f"RAFTD_APPLICATION={NAME}", sys.executable,
                str(EXAMPLES / "sidecar.py")]

    def start(self, node: harness.Node) -> subprocess.Popen[str]:
        def read() -> None:
            for line in copy.stdout or ():
                word = line.split()[0]
                (self.active.add if word == "gain" else self.active.discard)(node.id)
                self.events[word].put(time.monotonic())
        copy = subprocess.Popen([*harness.WITH_PARENT, *self.command(node)], stdin=subprocess.DEVNULL,
                                stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        self.stack.callback(copy.wait)
        self.stack.callback(copy.terminate)
        threading.Thread(target=read, daemon=True).start()
        return copy

    def gap_s(self, former: harness.Node) -> float:
        """Waits for the end of a hand-over."""
        return self.events["gain"].get(timeout=30) - self.events["lose"].get(timeout=30)


class UnderExec(Application):
    def command(self, node: harness.Node) -> list[str]:
        return node.command("exec", "--name", NAME, "--", "sh", "-c", PROGRAM, as_json=False)

    def gap_s(self, former: harness.Node) -> float:
        gap = super().gap_s(former)
        self.copies[former.id].wait(30)
        self.copies[former.id] = self.start(former)
        return gap


class BehindHAProxy(Application):
    """The gap lasts until each connection reaches the node whose sidecar is active."""

    def __init__(self, stack: contextlib.ExitStack, cluster: harness.Cluster) -> None:
        super().__init__(stack, cluster)
        ports = list(zip(cluster.nodes, cluster.new_ports(3)))
        self.services = [stack.enter_context(contextlib.closing(Service(node, cluster.address, port)))
                         for node, port in ports]
        for service in self.services:
            service.start()
        self.haproxy = stack.enter_context(HAProxy(cluster, ports, example=EXAMPLES / "haproxy.cfg"))

    def reaches_successor(self, former: harness.Node) -> bool:
        session, served = self.haproxy.connect()
        if session:
            session.close()
            self.services[served - 1].sessions.pop().close()
        return served != former.id and served in self.active

    def gap_s(self, former: harness.Node) -> float:
        lost = self.events["lose"].get(timeout=30)
        harness.wait_until(lambda: all(self.reaches_successor(former) for _ in self.cluster), 30,
                           "HAProxy uses only the new leader", PROBE_S)
        return time.monotonic() - lost


class Stopped(UnderExec):
    """The leader's `raftctl exec` gets SIGTERM."""

    def command(self, node: harness.Node) -> list[str]:
        program = 'echo $$ > "$0"; echo gain; exec sleep 1d'
        return node.command("exec", "--name", NAME, "--", "sh", "-c", program, node.dir / "program.pid", as_json=False)

    def victim(self, node: harness.Node) -> tuple[int, int]:
        """The process and its signal."""
        return self.copies[node.id].pid, signal.SIGTERM

    def end_s(self, leader: harness.Node) -> float:
        """Ends the leader's copy. Returns the time until another copy runs."""
        pid, number = self.victim(leader)
        began = time.monotonic()
        os.kill(pid, number)
        try:
            return self.events["gain"].get(timeout=NEVER_S) - began
        except queue.Empty:
            return math.inf


class Killed(Stopped):
    """The program under the leader's `raftctl exec` gets SIGKILL."""

    def victim(self, node: harness.Node) -> tuple[int, int]:
        return int((node.dir / "program.pid").read_text()), signal.SIGKILL


class Orphaned(Stopped):
    """The leader's raftd gets SIGKILL."""

    def victim(self, node: harness.Node) -> tuple[int, int]:
        assert node.process
        return node.process.pid, signal.SIGKILL

    def end_s(self, leader: harness.Node) -> float:
        took = super().end_s(leader)
        leader.kill()  # so the harness expects its status
        return took


@contextlib.contextmanager
def frozen(pids: list[int]) -> Iterator[None]:
    def send(number: int) -> None:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
    try:
        send(signal.SIGSTOP)
        yield
    finally:
        send(signal.SIGCONT)


class Silent(Stopped):
    """The leader's raftd, its `raftctl exec` and the program stand still."""

    def end_s(self, leader: harness.Node) -> float:
        with frozen([leader.pid, *family(self.copies[leader.id].pid)]):
            began = time.monotonic()
            return self.events["gain"].get(timeout=30) - began


def scrape(stack: contextlib.ExitStack, cluster: harness.Cluster) -> None:
    def run() -> None:
        while not stop.wait(SCRAPE_S):
            for node in cluster:
                node.get("/metrics")
    stop, thread = threading.Event(), threading.Thread(target=run)
    thread.start()
    stack.callback(thread.join)
    stack.callback(stop.set)


def new_cluster(stack: contextlib.ExitStack, build: pathlib.Path,
                options: dict[str, str] | None = None) -> harness.Cluster:
    options = {"cluster.applications": NAME, **(options or {})}
    cluster: harness.Cluster = stack.enter_context(raftd_cluster(build, 3, options))
    start_all([cluster])
    return cluster


def step_downs(kind: type[Application], stack: contextlib.ExitStack, build: pathlib.Path) -> Round:
    """Returns a round in which the leader steps down. All rounds use one cluster."""
    def one_round() -> Times:
        leader, began = leader_of(cluster)[0], time.monotonic()
        pause_ms = leader.ok("step-down")["gap_ms"]
        took = time.monotonic() - began
        return Times(1000 * application.gap_s(leader), pause_ms, 1000 * took)
    cluster = new_cluster(stack, build)
    scrape(stack, cluster)
    application = kind(stack, cluster)
    return one_round


def endings(kind: type[Stopped], _: contextlib.ExitStack, build: pathlib.Path) -> Round:
    """Returns a round in which the leader's copy ends. Each has a new cluster, because earlier failures delay a
    move. Nothing scrapes /metrics, because the successor would wait for the claim in that answer."""
    def one_round() -> Times:
        with contextlib.ExitStack() as stack:
            application = kind(stack, new_cluster(stack, build))
            time.sleep(random.uniform(*REST_S))
            took = application.end_s(leader_of(application.cluster)[0])
        return Times(1000 * took)
    return one_round


CASES: dict[str, tuple[Callable[[contextlib.ExitStack, pathlib.Path], Round], str]] = {
    "sidecar.py": (functools.partial(step_downs, Application), "30"),
    "exec": (functools.partial(step_downs, UnderExec), "15"),
    "HAProxy": (functools.partial(step_downs, BehindHAProxy), "-"),
    "stopped": (functools.partial(endings, Stopped), "50"),
    "killed": (functools.partial(endings, Killed), "50"),
    "raftd": (functools.partial(endings, Orphaned), "-"),
    "silent": (functools.partial(endings, Silent), "-"),
}


def never_moves(rows: list[Times]) -> bool:
    return len(rows) >= NEVER_ROUNDS and min(rows).gap == math.inf


def measure(case: str, builds: dict[str, pathlib.Path], rounds: int) -> dict[str, list[Times]]:
    """The builds take turns. The random rest spreads the rounds over the intervals of heartbeats and checks."""
    results: dict[str, list[Times]] = {name: [] for name in builds}
    with contextlib.ExitStack() as stack:
        plays = {name: CASES[case][0](stack, build) for name, build in builds.items()}
        for number in range(rounds):
            if number % 10 == 0:
                print(f"{case}: round {number + 1} of {rounds}", file=sys.stderr, flush=True)
            for name, play in plays.items():
                if not never_moves(results[name]):
                    time.sleep(random.uniform(0, 0.25) + (0.5 if len(plays) == 1 else 0))
                    results[name].append(play())
    return results


def figure(ms: float, digits: int = 0) -> str:
    return "never" if math.isinf(ms) else "-" if math.isnan(ms) else f"{ms:.{digits}f}"


def report(builds: dict[str, pathlib.Path], cases: list[str], rounds: int) -> None:
    print(f"{'ms':12}{'build':14}{'gap':>8}{'worst':>8}{'goal':>6}{'writes wait':>13}{'command':>9}")
    for case in cases:
        for name, rows in measure(case, builds, rounds).items():
            gap, pause, took = (statistics.median(column) for column in zip(*rows))
            print(f"{case:12}{name:14.13}{figure(gap, 1):>8}{figure(max(rows).gap):>8}{CASES[case][1]:>6}"
                  f"{figure(pause):>13}{figure(took):>9}", flush=True)
