"""The time without an active application during `step-down`, while /metrics is scraped."""
import contextlib
import pathlib
import queue
import random
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable

import harness
from example_sidecars import EXAMPLES
from failover import leader_of, raftd_cluster, start_all

sys.path.append(str(harness.ROOT / "tests/campaigns"))
from haproxy_rounds import HAProxy, Service  # noqa: E402

SCRAPE_S = 0.1
PROBE_S = 0.005
PROGRAM = "trap 'echo lose; exit' TERM; echo gain; sleep 1d & wait"


class Application:
    """One copy on each node. A copy prints `gain` and `lose`."""

    def __init__(self, stack: contextlib.ExitStack, cluster: harness.Cluster) -> None:
        self.stack, self.cluster = stack, cluster
        self.events: dict[str, queue.Queue[float]] = {"gain": queue.Queue(), "lose": queue.Queue()}
        self.active: set[int] = set()
        self.copies = {node.id: self.start(node) for node in cluster}
        self.events["gain"].get(timeout=30)

    def command(self, node: harness.Node) -> list[str]:
        return ["env", f"RAFTD_HTTP={node.http}", sys.executable, str(EXAMPLES / "sidecar.py")]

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
        return node.command("exec", "--", "sh", "-c", PROGRAM, as_json=False)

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
        self.haproxy = stack.enter_context(HAProxy(cluster, ports))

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


CASES = {"sidecar.py": (Application, "30"), "exec": (UnderExec, "15"), "HAProxy": (BehindHAProxy, "-")}


def scrape(stack: contextlib.ExitStack, cluster: harness.Cluster) -> None:
    def run() -> None:
        while not stop.wait(SCRAPE_S):
            for node in cluster:
                node.get("/metrics")
    stop, thread = threading.Event(), threading.Thread(target=run)
    thread.start()
    stack.callback(thread.join)
    stack.callback(stop.set)


def prepare(stack: contextlib.ExitStack, build: pathlib.Path,
            kind: type[Application]) -> Callable[[], tuple[float, float, float]]:
    """Returns a round, which gives the gap, the pause of writes and the time of the command, in ms."""
    def one_round() -> tuple[float, float, float]:
        leader, began = leader_of(cluster)[0], time.monotonic()
        pause_ms = leader.ok("step-down")["gap_ms"]
        took = time.monotonic() - began
        return 1000 * application.gap_s(leader), pause_ms, 1000 * took
    cluster = stack.enter_context(raftd_cluster(build, 3))
    start_all([cluster])
    scrape(stack, cluster)
    application = kind(stack, cluster)
    return one_round


def report(builds: dict[str, pathlib.Path], rounds: int) -> None:
    """The builds take turns. The random rest spreads the rounds over the intervals of heartbeats and checks."""
    print(f"{'ms':12}{'build':14}{'gap':>8}{'worst':>8}{'goal':>6}{'writes wait':>13}{'command':>9}")
    for case, (kind, goal) in CASES.items():
        results: dict[str, list[tuple[float, float, float]]] = {name: [] for name in builds}
        with contextlib.ExitStack() as stack:
            plays = {name: prepare(stack, build, kind) for name, build in builds.items()}
            for number in range(rounds):
                if number % 10 == 0:
                    print(f"{case}: round {number + 1} of {rounds}", file=sys.stderr, flush=True)
                for name, play in plays.items():
                    time.sleep(random.uniform(0, 0.25) + (0.5 if len(plays) == 1 else 0))
                    results[name].append(play())
        for name, rows in results.items():
            gap, pause, took = map(statistics.median, zip(*rows))
            print(f"{case:12}{name:14.13}{gap:8.1f}{max(rows)[0]:8.0f}{goal:>6}{pause:13.0f}{took:9.0f}", flush=True)
