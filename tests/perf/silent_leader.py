"""The time from a leader's SIGSTOP until its successor may act, in election timeouts, on raftd and on etcd."""
import contextlib
import pathlib
import random
import signal
import statistics
import sys
import time
from typing import Any

import etcd
from failover import REST_S, WRITERS, Puts, leader_of, raftd_cluster, start_all, status
from harness import wait_until

NODES = 3
TIMEOUT_MS = 500
HEARTBEAT_MS = 100
GOAL = (1.1, 1.25)  # of the median, and of nine rounds in ten
PROBE_S = 0.002
CASES = {"idle": 0, "under writes": WRITERS}


def succeeds(node: Any, term: int) -> bool:
    """Does this raftd claim to lead after `term`? etcd has no claims, so there the election counts."""
    if not isinstance(node, etcd.Node):
        return bool(node.get("/v1/leader").obj["is_leader"])
    state = status(node)
    return int(state.get("raftTerm", 0)) > term and state.get("leader") == state["header"]["member_id"]


def freeze_leader(cluster: Any, writers: int) -> float:
    """One round. Returns its time in election timeouts."""
    leader, term = leader_of(cluster)
    others = cluster.others(leader)
    time.sleep(random.uniform(0, HEARTBEAT_MS / 1000))
    with Puts(random.choice(others).api) as puts:
        for _ in range(writers):
            puts.add()
        assert not puts.accepted_after(term, 0.03 if writers else 0), f"an election in {cluster.dir}"
        began = time.monotonic()
        leader.signal(signal.SIGSTOP)
        time.sleep((TIMEOUT_MS - 2 * HEARTBEAT_MS) / 1000)  # no voter stands sooner
        wait_until(lambda: any(succeeds(node, term) for node in others), 30, f"a successor in {cluster.dir}", PROBE_S)
        took = time.monotonic() - began
    leader.signal(signal.SIGCONT)
    leader_of(cluster)
    return 1000 * took / TIMEOUT_MS


def measure(clusters: dict[str, Any], writers: int, rounds: int) -> dict[str, list[float]]:
    """The clusters take turns. Each rests between its rounds, until its former leader gives votes again."""
    samples: dict[str, list[float]] = {name: [] for name in clusters}
    rested_at = dict.fromkeys(clusters, time.monotonic() + REST_S[0])
    for number in range(rounds):
        if number % 10 == 0:
            print(f"{writers} writers: round {number + 1} of {rounds}", file=sys.stderr, flush=True)
        for name, cluster in clusters.items():
            time.sleep(max(0, rested_at[name] - time.monotonic()))
            samples[name].append(freeze_leader(cluster, writers))
            rested_at[name] = time.monotonic() + REST_S[0]
    return samples


def row(case: str, name: str, samples: list[float]) -> str:
    ordered = sorted(samples)
    median, p90 = statistics.median(ordered), ordered[len(ordered) * 9 // 10]
    verdict = f"  {GOAL[0]} and {GOAL[1]}: {'met' if median <= GOAL[0] and p90 <= GOAL[1] else 'MISSED'}"
    return f"{case:22}{name:14.13}{median:6.2f}{p90:6.2f}{ordered[-1]:6.2f}{'' if name == 'etcd' else verdict}"


def report(builds: dict[str, pathlib.Path], rounds: int, with_etcd: bool) -> None:
    timing = {"raft.election_timeout": f"{TIMEOUT_MS}ms", "raft.heartbeat_interval": f"{HEARTBEAT_MS}ms"}
    with contextlib.ExitStack() as stack:
        clusters: dict[str, Any] = {name: stack.enter_context(raftd_cluster(build, NODES, timing))
                                    for name, build in builds.items()}
        if with_etcd:
            flags = [f"--election-timeout={TIMEOUT_MS}", f"--heartbeat-interval={HEARTBEAT_MS}"]
            clusters["etcd"] = stack.enter_context(etcd.Cluster(NODES, flags))
        start_all([*clusters.values()])
        print(f"\n{f'SIGSTOP, T = {TIMEOUT_MS} ms':22}{'in T':14}{'p50':>6}{'p90':>6}{'max':>6}  goal", flush=True)
        for case, writers in CASES.items():
            for name, samples in measure(clusters, writers, rounds).items():
                print(row(case, name, samples), flush=True)
