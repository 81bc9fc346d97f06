"""The memory and the disk space of a member, on raftd and on etcd: with data, after a snapshot and after a deletion."""
import argparse
import pathlib
import re
import sys
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

import large_state
from api_cost import resident_mib
from cost import MIB, peak_bytes
from grpc_client import Connection, field, fields
from harness import wait_until

REST_S = 8
ENTRIES_BEHIND = 7000  # etcd keeps 5,000 entries before its last snapshot
RAFTD_OPTIONS = {"storage.log_keep_entries": "100", "storage.state_max_bytes": "2G", "storage.map_size": [],
                 "log.level": "debug"}
ETCD_FLAGS = ["--snapshot-count=1000"]


class Data(NamedTuple):
    keys: int
    value_bytes: int

    def __str__(self) -> str:
        size = self.keys * (len(large_state.key(0)) + self.value_bytes)
        return f"{self.keys} keys with values of {self.value_bytes} bytes: {size / MIB:.0f} MiB"


USUAL = [Data(100_000, 1024)]


def keys_and_bytes(text: str) -> Data:
    """Parses an argument such as 100000x1024."""
    keys, value_bytes = map(int, text.split("x"))
    if keys < 1 or not 0 <= value_bytes <= large_state.TXN_BYTES:
        raise argparse.ArgumentTypeError(f"{text}: use at least one key, and at most {large_state.TXN_BYTES} bytes")
    return Data(keys, value_bytes)


def disk_mib(node: Any) -> float:
    files = (node.cluster.dir / f"n{node.id}").rglob("*")
    return float(sum(each.stat().st_blocks for each in files if each.is_file() and each.suffix != ".log") * 512 / MIB)


def trims_us(cluster: Any) -> list[int]:
    """How long each return of free memory has taken, according to raftd's logs."""
    return [int(us) for log in cluster.dir.rglob("*.log")
            for us in re.findall(r"gave free memory back took_us=(\d+)", log.read_text())]


def figures(node: Any) -> list[float]:
    """Resident memory now, the most since the last call, and disk space."""
    found = [resident_mib([node]), peak_bytes(node) / MIB, disk_mib(node)]
    pathlib.Path(f"/proc/{node.pid}/clear_refs").write_text("5")
    return found


def revision(node: Any) -> int:
    """That of the node's own data. 0: it does not answer yet."""
    try:
        with Connection(node.api) as c:
            answer = c.call("KV/Range", field(1, b"k") + field(7, 1))
    except OSError:
        return 0
    return int(fields(bytes(fields(answer)[1][0]))[3][0]) if isinstance(answer, bytes) else 0


def rest(cluster: Any) -> None:
    wait_until(lambda: len({revision(node) for node in cluster.running()}) == 1, 300, "all nodes have the data", 0.2)
    time.sleep(REST_S)


def compact(node: Any) -> None:
    with Connection(node.api, seconds=300) as c:
        c.ok("KV/Compact", field(1, revision(node)) + field(2, 1))


def steps(cluster: Any, data: Data) -> Iterator[tuple[str, Any]]:
    """Yields after each step its name, and the node to measure. `cluster` is one of harness.py or of etcd.py."""
    leader = cluster.formed().leader()
    late, other = cluster.others(leader)
    large_state.put(leader.api, range(data.keys), data.value_bytes)
    rest(cluster)
    yield "after the writes", other
    late.kill()
    large_state.put_often(leader.api, ENTRIES_BEHIND)
    time.sleep(REST_S)  # the logs are trimmed
    figures(leader)
    late.start(wait=False)
    rest(cluster)
    yield "after a snapshot", late
    yield "its sender", leader
    other.stop()
    other.start(wait=False)
    rest(cluster)
    yield "after a restart", other
    figures(leader)
    large_state.delete_each(leader.api, range(0, data.keys, 2))
    compact(leader)
    rest(cluster)
    yield "half deleted", leader
    large_state.delete_all(leader.api, data.keys)
    compact(leader)
    rest(cluster)
    yield "all deleted", leader


def report(programs: dict[str, Any], sizes: list[Data]) -> None:
    """Each program is a function that makes a cluster of three, which is not started yet."""
    for data in sizes:
        rows: dict[str, list[float]] = {}
        trims: list[int] = []
        for name, make in programs.items():
            print(f"{data} on {name}", file=sys.stderr, flush=True)
            with make() as cluster:
                for step, node in steps(cluster, data):
                    rows.setdefault(step, []).extend(figures(node))
                trims += trims_us(cluster)
        print(f"{data}\n{'MiB':18}" + "".join(f"{name:>14.13}{'peak':>7}{'disk':>7}" for name in programs))
        for step, row in rows.items():
            print(f"{step:18}" + "".join(f"{mib:>{7 if i % 3 else 14}.0f}" for i, mib in enumerate(row)), flush=True)
        print(f"raftd gave memory back {len(trims)} times, in at most {max(trims, default=0) / 1000:.0f} ms")
