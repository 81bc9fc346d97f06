"""The memory and the disk space of a member and of the commands that copy its data, on raftd and on etcd."""
import argparse
import os
import re
import shutil
import sys
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

import etcd
import large_state
from cost import MIB, Peaks, peaks_of_command, resident_bytes
from gateway import Client
from grpc_client import Connection, field, fields
from harness import wait_until

REST_S = 8
KEY_COST = 128  # the bytes that the quota adds for each key
COLUMNS = ("anon", "RSS", "after", "disk")
ENTRIES_BEHIND = 7000  # etcd keeps 5,000 entries before its last snapshot
RAFTD_OPTIONS = {"storage.log_keep_entries": "100", "storage.state_max_bytes": "2G", "storage.map_size": [],
                 "log.level": "debug"}
ETCD_FLAGS = ["--snapshot-count=1000"]


class Data(NamedTuple):
    keys: int
    value_bytes: int

    def __str__(self) -> str:
        size = self.keys * (len(large_state.key(0)) + self.value_bytes + KEY_COST) / MIB
        return (f"{self.keys} keys with values of {self.value_bytes} bytes: {size:.0f} MiB of data, "
                f"so the goal is {1.5 * size + 50:.0f} MiB")


USUAL = [Data(100_000, 1024)]
Row = list[float | None]  # MiB for each of COLUMNS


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


def of_node(node: Any, peaks: Peaks) -> Row:
    return [peaks.anonymous / MIB, peaks.resident / MIB, resident_bytes(node) / MIB, disk_mib(node)]


def of_command(words: list[Any]) -> Row:
    peaks = peaks_of_command(words, {**os.environ, "ETCDCTL_API": "3"})
    return [peaks.anonymous / MIB, peaks.resident / MIB, None, None]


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


def add_member(cluster: Any, leader: Any) -> Any:
    """Starts a node with empty data. etcd has to know it as a member before that, and raftd adds it afterwards."""
    if not isinstance(cluster, etcd.Cluster):
        node = cluster.add_node(start=False)
        node.build = leader.build
        return node.start()
    node = cluster.add_node()
    with Client(leader.api) as client:
        client.ok("cluster/member/add", {"peerURLs": [node.peer_url]})
    return node.start(wait=False)


def snapshot_steps(cluster: Any, leader: Any, late: Any) -> Iterator[tuple[str, Row]]:
    late.kill()
    large_state.put_often(leader.api, ENTRIES_BEHIND)
    time.sleep(REST_S)  # the logs are trimmed
    with Peaks(leader.pid) as sender, Peaks(late.start(wait=False).pid, is_new=True) as receiver:
        rest(cluster)
    yield "catching up", of_node(late, receiver)
    yield "sending a snapshot", of_node(leader, sender)
    new = add_member(cluster, leader)
    with Peaks(new.pid, is_new=True) as peaks:
        if not isinstance(cluster, etcd.Cluster):
            leader.ok("add-server", new.id, new.address, timeout="300s")
        rest(cluster)
    yield "joining", of_node(new, peaks)


def copy_steps(cluster: Any, node: Any) -> Iterator[tuple[str, Row]]:
    file, restored, copy = (cluster.dir / name for name in ("backup", "restored", "copy"))
    is_etcd = isinstance(cluster, etcd.Cluster)
    with Peaks(node.pid) as peaks:
        command = of_command(["etcdctl", f"--endpoints={node.api}", "snapshot", "save", file] if is_etcd else
                             node.command("backup", file, timeout="300s"))
        rest(cluster)
    yield "backup: the server", of_node(node, peaks)
    yield "backup: the command", command
    yield "restore", of_command(
        ["etcdctl", "snapshot", "restore", file, f"--data-dir={restored}"] if is_etcd else
        node.command("restore", file, "--data-dir", restored, "--applications-stopped"))
    node.stop()
    if not is_etcd:  # etcd has no such command
        shutil.copytree(node.data, copy)
        yield "recover", of_command(node.command("recover", "--data-dir", copy, "--members", node.id, "--force"))
    with Peaks(node.start(wait=False).pid, is_new=True) as peaks:
        rest(cluster)
    yield "starting", of_node(node, peaks)


def steps(cluster: Any, data: Data) -> Iterator[tuple[str, Row]]:
    """Yields the name and the figures of each step. `cluster` is one of harness.py or of etcd.py."""
    leader = cluster.formed().leader()
    late, other = cluster.others(leader)
    with Peaks(other.pid) as peaks:
        large_state.put(leader.api, range(data.keys), data.value_bytes)
        rest(cluster)
    yield "writing", of_node(other, peaks)
    yield from snapshot_steps(cluster, leader, late)
    yield from copy_steps(cluster, other)
    with Peaks(leader.pid) as peaks:
        large_state.delete_each(leader.api, range(0, data.keys, 2))
        compact(leader)
        rest(cluster)
    yield "deleting half", of_node(leader, peaks)
    large_state.put(leader.api, range(0, data.keys, 2), data.value_bytes)
    rest(cluster)
    with Peaks(leader.pid) as peaks:
        large_state.delete_all(leader.api, data.keys)
        compact(leader)
        rest(cluster)
    yield "deleting all", of_node(leader, peaks)


def cells(row: Row | None) -> str:
    return "  " + "".join(f"{'-' if mib is None else round(mib):>7}" for mib in row or [None] * len(COLUMNS))


def report(programs: dict[str, Any], sizes: list[Data]) -> None:
    """Each program is a function that makes a cluster of three, which is not started yet."""
    for data in sizes:
        rows: dict[str, dict[str, Row]] = {}
        trims: list[int] = []
        for name, make in programs.items():
            print(f"{data}, on {name}", file=sys.stderr, flush=True)
            with make() as cluster:
                for step, row in steps(cluster, data):
                    rows.setdefault(step, {})[name] = row
                trims += trims_us(cluster)
        print(f"{data}\n{'':20}" + "".join(f"{name:>30.28}" for name in programs))
        print(f"{'MiB':20}" + ("  " + "".join(f"{column:>7}" for column in COLUMNS)) * len(programs))
        for step, figures in rows.items():
            print(f"{step:20}" + "".join(cells(figures.get(name)) for name in programs), flush=True)
        print(f"raftd gave memory back {len(trims)} times, in at most {max(trims, default=0) / 1000:.0f} ms")
