"""The time from a SIGKILL until the work continues, on raftd and on etcd. docs/design/benchmarks.md has the method.

Most of a round is waiting, so rounds run side by side, each in a lane of its own. raftd's lanes take turns for all
but the waiting, because another lane's work would show in a few milliseconds. It does not in etcd's seconds.
"""
import concurrent.futures
import contextlib
import functools
import os
import pathlib
import random
import select
import shutil
import signal
import statistics
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import cgroups
import etcd
import harness
from certs import Certs
from contestant import WORK, Contestant
from gateway import FAILURES, Client, Json, b64, named
from harness import wait_until
from slow_rounds import SLOW_S, Round, Witness

GOAL_MS = 50
GOAL_TIMES = 30  # faster than etcd, after the death of a leader
TTL_S = 10  # the default of `raftctl lock` and of `etcdctl lock`
WRITERS = 8
PUT = named("raftd-bench/key", value=b64("x" * 128))
# For one election timeout after its start, a raftd gives no vote. The range is one interval of the heartbeats.
REST_S = (0.6, 0.7)
LANES = 6
ETCD_HOLDERS = 100  # side by side, because each round takes a TTL

Turn = contextlib.AbstractContextManager[Any]


class Measured(NamedTuple):
    samples: list[float]
    unexplained: int | None = None  # slow rounds that no sync explains; None: the syncs were not timed


def missing(with_etcd: bool) -> str | None:
    """What this machine lacks."""
    if with_etcd and not (shutil.which("etcd") and shutil.which("etcdctl")):
        return "etcd or etcdctl is missing: apt install etcd-server etcd-client, or use --no-etcd"
    return cgroups.why_unavailable()


def side_by_side(lanes: list[Callable[[], float]], rounds: int) -> list[float]:
    """Each lane runs one round at a time."""
    numbers = iter(range(rounds))

    def run(lane: Callable[[], float]) -> list[float]:
        try:
            return [lane() for _ in numbers]
        finally:
            list(numbers)  # after a failure, the other lanes begin no further round
    with concurrent.futures.ThreadPoolExecutor(len(lanes)) as pool:
        return [sample for samples in pool.map(run, lanes) for sample in samples]


def status(node: Any) -> Json:
    with contextlib.suppress(*FAILURES), Client(node.api) as client:
        return dict(client.call("maintenance/status").obj)
    return {}


def leader_of(cluster: Any) -> tuple[Any, int]:
    """The node that all nodes name as their leader, and its term. Does not wait for a claim."""
    def agreed() -> tuple[Any, int] | None:
        states = {node: status(node) for node in cluster}
        seen = {(state.get("leader"), state.get("raftTerm")) for state in states.values()}
        return next(((node, int(state["raftTerm"])) for node, state in states.items()
                     if "raftTerm" in state and seen == {(state["header"]["member_id"], state["raftTerm"])}), None)
    return wait_until(agreed, 60, f"the nodes in {cluster.dir} have one leader",
                      0.2 if isinstance(cluster, etcd.Cluster) else 0.01)


def raftd_cluster(build: pathlib.Path, count: int, options: dict[str, Any] | None = None) -> harness.Cluster:
    cluster = harness.Cluster(count, options=options, name="bench", api=True)
    for node in cluster:
        node.build = build
    return cluster


def start_all(clusters: list[Any]) -> None:
    for cluster in clusters:
        for node in cluster:
            node.start(wait=False)
    for cluster in clusters:
        for node in cluster:
            node.wait_ready()
        with Client(leader_of(cluster)[0].api) as client:
            wait_until(lambda: client.call("kv/put", PUT).status == 200, 60, f"a first write in {cluster.dir}")


# ---- The leader dies ----

class Puts(contextlib.ExitStack):
    """Open puts to one member, each on a connection of its own."""

    def __init__(self, address: str) -> None:
        super().__init__()
        self.address = address
        self.clients: dict[int, Client] = {}
        self.poll = select.poll()
        self.ended_at = float("inf")  # of the process of watch()

    def watch(self, pid: int) -> None:
        descriptor = os.pidfd_open(pid)
        self.callback(os.close, descriptor)
        self.poll.register(descriptor, select.POLLIN)

    def add(self) -> None:
        client = self.enter_context(Client(self.address))
        client.send("kv/put", PUT)
        self.clients[client.connection.sock.fileno()] = client
        self.poll.register(client.connection.sock, select.POLLIN)

    def accepted_after(self, term: int, seconds: float) -> bool:
        """Waits so long for a put that is accepted in a later term. Each other accepted put is sent again."""
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            for descriptor, _ in self.poll.poll(1000 * left):
                if descriptor not in self.clients:
                    self.ended_at = time.monotonic()
                    self.poll.unregister(descriptor)
                    continue
                answer = self.clients[descriptor].receive()
                if answer.status != 200:
                    self.poll.unregister(descriptor)
                elif int(answer.obj["header"]["raft_term"]) > term:
                    return True
                else:
                    self.clients[descriptor].send("kv/put", PUT)
        return False


def kill_leader(cluster: Any, writers: int, turn: Turn, witness: Witness | None) -> float:
    if witness:
        witness.begin()
    time.sleep(random.uniform(*REST_S))
    with turn:
        leader, term = leader_of(cluster)
        with Puts(random.choice(cluster.others(leader)).api) as puts:
            for _ in range(writers):
                puts.add()
            assert not puts.accepted_after(term, 0.03 if writers else 0), f"an election in {cluster.dir}"
            puts.watch(leader.pid)
            began = time.monotonic()
            leader.signal(signal.SIGKILL)
            puts.add()
            # etcd loses a put that it has forwarded to a dead leader, and reports that only after 7 s.
            while not puts.accepted_after(term, max(0.01, (time.monotonic() - began) / 20)):
                assert time.monotonic() < began + 30, f"no write within 30 s in {cluster.dir}"
                puts.add()
            took = time.monotonic() - began
        leader.kill()
        if witness:
            witness.judge(Round(began, took, min(took, puts.ended_at - began)))
        leader.start(wait=False)
        leader_of(cluster)
    return took


class Leader(NamedTuple):
    nodes: int = 3
    writers: int = 0
    tls: bool = False

    def measure(self, clusters: list[Any], turn: Turn, rounds: int, witnesses: dict[Any, Witness]) -> list[float]:
        start_all(clusters)
        samples = side_by_side([functools.partial(kill_leader, each, self.writers, turn, witnesses.get(each))
                                for each in clusters], rounds)
        for cluster in clusters:
            for node in cluster:
                node.kill()  # a restarted node has already ended with the thread of its lane
        return samples

    def on_raftd(self, build: pathlib.Path, rounds: int, lanes: int) -> Measured:
        with contextlib.ExitStack() as stack:
            clusters = [stack.enter_context(raftd_cluster(build, self.nodes)) for _ in range(lanes)]
            if self.tls:
                Certs(clusters[0].dir / "certs").use([node for cluster in clusters for node in cluster])
            witnesses = {each: stack.enter_context(Witness(each, build)) for each in clusters}
            samples = self.measure(clusters, threading.Lock(), rounds, witnesses)
        return Measured(samples, sum(each.unexplained for each in witnesses.values()))

    def on_etcd(self, rounds: int, lanes: int) -> list[float]:
        lanes = round(lanes * 3 / self.nodes)  # an idle etcd uses the processor, too
        with contextlib.ExitStack() as stack:
            clusters = [stack.enter_context(etcd.Cluster(self.nodes, peer_tls=self.tls)) for _ in range(lanes)]
            samples = self.measure(clusters, contextlib.nullcontext(), rounds, {})
        return samples


# ---- The holder dies ----

Words = Callable[[Any, str], list[Any]]  # the command of a contestant at this node, for the lock of this name


def raftctl_lock(node: Any, name: str) -> list[Any]:
    return list(node.command("lock", name, "--", *WORK, as_json=False))


def etcdctl_lock(node: Any, name: str) -> list[Any]:
    return ["etcdctl", f"--endpoints={node.api}", "lock", name, "--", *WORK]


def candidate(node: Any, name: str) -> list[Any]:
    return [sys.executable, "-S", pathlib.Path(__file__).with_name("candidate.py"), node.api, name, TTL_S]


@contextlib.contextmanager
def group_pairs(count: int) -> Iterator[list[tuple[cgroups.Group, cgroups.Group]]]:
    with contextlib.ExitStack() as stack:
        yield [(stack.enter_context(cgroups.Group()), stack.enter_context(cgroups.Group())) for _ in range(count)]


class Holder(NamedTuple):
    raftd_words: Words
    etcd_words: Words
    whole_group: bool = False
    bystander: bool = False  # another process stays in the holder's group, so that the group proves nothing

    def kill(self, cluster: Any, words: Words, groups: tuple[cgroups.Group, cgroups.Group], turn: Turn,
             spread_s: float) -> float:
        """The holder dies at a random moment within `spread_s`."""
        name = f"raftd-bench-{random.getrandbits(64):x}"
        first, second = random.sample(cluster.nodes, 2)
        line = named(name + "/", range_end=b64(name + "0"))
        time.sleep(random.uniform(0, spread_s))  # so that the lanes do not all start their processes at once
        with contextlib.ExitStack() as stack:
            with turn, Client(second.api) as client:
                if self.bystander:
                    stack.enter_context(Contestant(groups[0], WORK))
                holder = stack.enter_context(Contestant(groups[0], words(first, name)))
                assert holder.works(60), "the first candidate does not get the lock"
                successor = stack.enter_context(Contestant(groups[1], words(second, name)))
                wait_until(lambda: len(client.ok("kv/range", line)["kvs"]) == 2, 60, "the successor waits", 0.01)
            time.sleep(0.1 + random.uniform(0, spread_s))
            with turn:
                assert not successor.works(), "the successor runs beside the holder"
                kill = groups[0].kill if self.whole_group else holder.process.kill
                began = time.monotonic()
                kill()
                assert successor.works(6 * TTL_S), "the successor does not get the lock"
                took = time.monotonic() - began
                stack.close()
        return took

    def on_raftd(self, build: pathlib.Path, rounds: int, lanes: int) -> Measured:
        with group_pairs(min(lanes, 4)) as pairs:
            tied = {"api.lease_cgroup": [first.path for first, _ in pairs]} if self.raftd_words is candidate else {}
            with raftd_cluster(build, 3, tied) as cluster:
                start_all([cluster])
                turn = threading.Lock()
                return Measured(side_by_side([functools.partial(self.kill, cluster, self.raftd_words, pair, turn, 0.1)
                                              for pair in pairs], rounds))

    def on_etcd(self, rounds: int, _: int) -> list[float]:
        """The deaths spread over the interval of the renewals."""
        with group_pairs(min(ETCD_HOLDERS, rounds)) as pairs, etcd.Cluster(3) as cluster:
            start_all([cluster])
            return side_by_side([functools.partial(self.kill, cluster, self.etcd_words, pair, contextlib.nullcontext(),
                                                   TTL_S / 3) for pair in pairs], rounds)


CASES: dict[str, tuple[str, Leader | Holder]] = {
    "idle": ("leader, idle", Leader()),
    "writes": ("leader, under writes", Leader(writers=WRITERS)),
    "tls": ("leader, with TLS", Leader(tls=True)),
    "five": ("leader of five nodes", Leader(nodes=5)),
    "lock": ("raftctl lock", Holder(raftctl_lock, etcdctl_lock, bystander=True)),
    "group": ("its control group", Holder(raftctl_lock, etcdctl_lock, whole_group=True)),
    "client": ("etcd client", Holder(candidate, candidate)),
}


def figures(samples: list[float]) -> str:
    ordered = sorted(1000 * each for each in samples)
    return f"{statistics.median(ordered):>10.1f}{ordered[len(ordered) * 9 // 10]:>9.1f}{ordered[-1]:>9.1f}"


def report(build: pathlib.Path, names: list[str], rounds: int, lanes: int, with_etcd: bool) -> None:
    print(f"\n{f'SIGKILL, {rounds} rounds, ms':26}{'raftd p50':>10}{'p90':>9}{'max':>9}{'slow':>6}{'no sync':>9}" +
          (f"{'etcd p50':>10}{'p90':>9}{'max':>9}{'times':>7}" if with_etcd else "") + "  goal", flush=True)
    for title, case in map(CASES.__getitem__, names):
        ours, unexplained = case.on_raftd(build, rounds, min(lanes, rounds))
        slow = sum(each > SLOW_S for each in ours)
        row = f"{title:26}{figures(ours)}{slow:>6}{'-' if unexplained is None else unexplained:>9}"
        goal = f"{GOAL_MS} ms" + ("" if unexplained is None else ", no sync 0")
        met = 1000 * statistics.median(ours) <= GOAL_MS and not unexplained
        if with_etcd:
            theirs = case.on_etcd(rounds, min(lanes, rounds))
            times = statistics.median(theirs) / statistics.median(ours)
            row += f"{figures(theirs)}{times:>7.0f}"
            if isinstance(case, Leader):
                goal, met = f"{goal}, and {GOAL_TIMES} times", met and times >= GOAL_TIMES
        print(f"{row}  {goal}: {'met' if met else 'MISSED'}", flush=True)
