"""What thousands of clients cost on raftd and on etcd, and what they lose when a follower is killed."""
import pathlib
import sys
import time
from collections.abc import Sequence
from typing import Any

from api_cost import cpu_seconds, resident_mib
from gateway import Client, named
from go_crowd import KEY, GoCrowd

TTL_S = 15
QUIET_S = 10  # each session is renewed twice
HEAD = (f"{'clients':>8} {'':6}{'lost before':>12}{'lost after':>12}{'saw a change':>14}{'new connections':>17}"
        f"{'MiB':>8}{'servers us/s/client':>21}")


def connections_made() -> int:
    """On this host, or in this network namespace."""
    names, values = (line.split() for line in pathlib.Path("/proc/net/snmp").read_text().splitlines()
                     if line.startswith("Tcp:"))
    return int(values[names.index("PassiveOpens")])


def row(name: str, cluster: Any, clients: int) -> str:
    """`cluster` is one of harness.py or of etcd.py. The memory is that of the largest node, after the kill."""
    leader = cluster.formed().leader()
    with GoCrowd([node.api for node in cluster], clients, TTL_S) as crowd:
        time.sleep(TTL_S / 3)
        connections, cpu_s = -connections_made(), -sum(map(cpu_seconds, cluster))
        time.sleep(QUIET_S)
        connections, cpu_s = connections + connections_made(), cpu_s + sum(map(cpu_seconds, cluster))
        before = crowd.counts()
        cluster.others(leader)[0].kill()
        time.sleep(TTL_S + 2)
        with Client(leader.api) as client:
            client.ok("kv/put", named(KEY))
        end = time.monotonic() + 30
        while (after := crowd.counts()).saw < clients and time.monotonic() < end:
            time.sleep(0.2)
        return (f"{clients:>8} {name:6}{before.lost:>12}{after.lost - before.lost:>12}{after.saw:>14}{connections:>17}"
                f"{resident_mib(cluster.running()):>8.0f}{cpu_s * 1e6 / QUIET_S / clients:>21.1f}")


def report(programs: dict[str, Any], numbers: Sequence[int]) -> None:
    """Each program is a function that makes a cluster of three, which is not started yet."""
    print(HEAD)
    for clients in numbers:
        for name, make in programs.items():
            print(f"{clients} clients on {name}", file=sys.stderr, flush=True)
            with make() as cluster:
                print(row(name, cluster, clients), flush=True)
