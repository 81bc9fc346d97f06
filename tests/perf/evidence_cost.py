"""What the checks of the data files cost: on an idle node, and for writes during the daily read."""
import contextlib
import pathlib
import statistics
import sys
import time
from collections.abc import Callable

import large_state
from api_cost import resident_mib
from cost import MIB
from harness import Cluster, Node, wait_until

IDLE_S = 20  # two probes of the disk
KEYS, VALUE_BYTES = 230_000, 1024  # 256 MiB, as the quota counts them
OPTIONS = {"storage.state_max_bytes": "1G", "raft.election_timeout": "1s", "raft.heartbeat_interval": "100ms"}
VARIANTS: dict[str, dict[str, str]] = {"without the read": {}, "during the read": {"RAFTD_TEST_SCRUB_MS": "1"}}


def disk_bytes(nodes: list[Node], field: str) -> float:
    """The mean of a field of /proc/PID/io."""
    return statistics.mean(int(pathlib.Path(f"/proc/{node.pid}/io").read_text().partition(f"\n{field}:")[2].split()[0])
                           for node in nodes)


def cluster_of(build: pathlib.Path, **options: object) -> Cluster:
    cluster = Cluster(3, name="evidence", api=bool(options), options={"storage.map_size": [], **options})
    for node in cluster:
        node.build = build
    return cluster


def report_idle(builds: dict[str, pathlib.Path]) -> None:
    with contextlib.ExitStack() as stack:
        clusters = {name: stack.enter_context(cluster_of(build)).formed() for name, build in builds.items()}
        time.sleep(4)  # for the first checkpoint and the memos
        before = {name: disk_bytes(cluster.nodes, "write_bytes") for name, cluster in clusters.items()}
        time.sleep(IDLE_S)
        print(f"{'an idle node':24}{'MiB':>8}{f'bytes written in {IDLE_S} s':>26}   goal: 8 MiB, and no more bytes")
        for name, cluster in clusters.items():
            print(f"{name:24.23}{resident_mib(cluster.nodes):>8.1f}"
                  f"{disk_bytes(cluster.nodes, 'write_bytes') - before[name]:>26.0f}", flush=True)


def restart(cluster: Cluster, env: dict[str, str]) -> Node:
    """Returns the leader."""
    for node in cluster:
        node.kill()
        node.env = env
    for node in cluster:
        node.start(wait=False)
    wait_until(lambda: all(node.answers() for node in cluster), 120, "the nodes have loaded their state")
    cluster.settled(seconds=60)
    leader: Node = cluster.leader()
    return leader


def report_writes(build: pathlib.Path, clients: list[str], rounds: int,
                  load: Callable[[Node, str], dict[str, int]]) -> None:
    results: dict[tuple[str, str], list[tuple[float, ...]]] = {}
    with cluster_of(build, **OPTIONS) as cluster:
        large_state.put(cluster.formed().leader().api, range(KEYS), VALUE_BYTES)
        for number in range(rounds):
            print(f"round {number + 1} of {rounds}", file=sys.stderr, flush=True)
            for name in sorted(VARIANTS, reverse=bool(number % 2)):  # no variant is always the last
                leader = restart(cluster, VARIANTS[name])
                for count in clients:
                    read, began = disk_bytes(cluster.nodes, "read_bytes"), time.monotonic()
                    measured = load(leader, count)
                    pace = (disk_bytes(cluster.nodes, "read_bytes") - read) / (time.monotonic() - began) / MIB
                    results.setdefault((count, name), []).append(
                        (measured["ops_per_s"], measured["p50_us"], measured["p99_us"], pace))
                assert not [each for each in leader.status()["problems"] if each["code"].startswith("files_")]
    print(f"{'clients':8}{'256 MiB of state':18}{'puts/s':>8}{'range':>16}{'p50 us':>8}{'p99 us':>8}"
          f"{'read MiB/s':>12}{'ratio':>7}   goal: 0.90")
    for count in clients:
        usual = statistics.median(each[0] for each in results[count, "without the read"])
        for name in VARIANTS:
            rates = [each[0] for each in results[count, name]]
            rate, p50, p99, pace = (float(statistics.median(column)) for column in zip(*results[count, name]))
            print(f"{count:8}{name:18}{rate:>8.0f}{min(rates):>8.0f}..{max(rates):<6.0f}{p50:>8.0f}{p99:>8.0f}"
                  f"{pace:>12.1f}{rate / usual:>7.2f}")
