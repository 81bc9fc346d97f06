"""What a request to the [api] port costs on raftd and on etcd, with the same clients.

gRPC comes from etcd's Go client, and JSON over HTTP/1.1 from h2load. Each round has a new cluster of each program.
"""
import contextlib
import functools
import json
import os
import pathlib
import resource
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import delays
import go
import h2load

PROTOCOLS = ["grpc", "json"]
DEFERRED_S = 1.1  # both programs write their databases up to a second after a put

Figures = dict[str, float]


class Case(NamedTuple):
    protocol: str
    op: str
    clients: int

    def __str__(self) -> str:
        return f"{self.protocol} {self.op}, {self.clients} clients"


class Servers(NamedTuple):
    addresses: list[str]  # the first one gets the load
    processes: Sequence[Any]  # each has a pid


Start = Callable[[], contextlib.AbstractContextManager[Servers]]

# How many times better than etcd, for each protocol.
GOALS = {("put", 1, "ops_per_s"): 2.3, ("put", 64, "ops_per_s"): 4, ("put", 64, "servers_us"): 8,
         ("get", 64, "servers_us"): 12}


def missing() -> list[str]:
    """The Debian packages that are not installed."""
    found = {"golang-go": shutil.which("go"), "golang-etcd-server-dev": (go.DEBIAN / "src/go.etcd.io/etcd").is_dir()}
    return h2load.missing() + [package for package, is_there in found.items() if not is_there]


@functools.cache
def go_client() -> pathlib.Path:
    return go.build(pathlib.Path(__file__).with_name("grpc_load"))


def resident_mib(processes: Sequence[Any]) -> float:
    """Of the largest one."""
    return max(int(pathlib.Path(f"/proc/{each.pid}/status").read_text().split("VmRSS:")[1].split()[0]) / 1024
               for each in processes)


def cpu_seconds(process: Any) -> float:
    """Of all its threads. The id is that of clock_getcpuclockid(): /proc has only steps of 10 ms."""
    return time.clock_gettime(~process.pid << 3 | 2)


def children_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


class Bench(NamedTuple):
    work: pathlib.Path
    size: int  # of a value
    seconds: int  # of each load

    def load(self, address: str, case: Case) -> dict[str, int]:
        if case.protocol == "json":
            return h2load.load_json(self.work, address, case.op, case.clients, self.size, self.seconds)
        flags = {"address": address, "op": case.op, "key": h2load.KEY.decode(), "size": self.size,
                 "clients": case.clients, "connections": min(case.clients, h2load.CONNECTIONS_MAX),
                 "duration": f"{self.seconds}s"}
        return dict(json.loads(subprocess.check_output([go_client(), *(f"-{n}={v}" for n, v in flags.items())])))

    def measure(self, servers: Servers, case: Case) -> Figures:
        servers_s, client_s = -sum(map(cpu_seconds, servers.processes)), -children_seconds()
        measured = self.load(servers.addresses[0], case)
        time.sleep(DEFERRED_S if case.op == "put" else 0)
        servers_s, client_s = servers_s + sum(map(cpu_seconds, servers.processes)), client_s + children_seconds()
        return {**measured, "servers_us": servers_s * 1e6 / measured["ops"],
                "client_us": client_s * 1e6 / measured["ops"], "cores": (servers_s + client_s) / self.seconds}

    def round(self, name: str, servers: Servers, cases: list[Case], is_last: bool) -> dict[Case, Figures]:
        idle = resident_mib(servers.processes)
        if is_last:
            print_delays(name, servers)
        self.measure(servers, Case(cases[0].protocol, "put", 64))  # a new node first allocates its memory and files
        figures = {case: self.measure(servers, case) for case in cases}
        if is_last:
            print(f"memory of one {name}: {idle:.1f} MiB idle, {resident_mib(servers.processes):.1f} MiB at the end")
        return figures


def print_delays(name: str, servers: Servers) -> None:
    for what, measure in {"put to event": delays.watch, "win after a revocation": delays.after_revocation,
                          "win after a death, less TTL": delays.after_death}.items():
        times = h2load.percentiles([int(s * 1e6) for s in measure(servers.addresses[0], servers.addresses[-1])])
        print(f"{name + ' ' + what:44}" + "".join(f"{each:>10}" for each in times.values()))


def median(rounds: list[Figures], field: str) -> float:
    return statistics.median(each[field] for each in rounds)


def print_figures(results: dict[Case, dict[str, list[Figures]]]) -> None:
    print(f"\n{'':29}{'ops/s':>8}{'range':>16}{'p50 us':>8}{'p99 us':>8}{'servers us/op':>15}{'client us/op':>14}"
          f"{'busy cores':>12}{'errors':>8}")
    for case, programs in results.items():
        for name, rounds in programs.items():
            of, rates = functools.partial(median, rounds), [each["ops_per_s"] for each in rounds]
            print(f"{case!s:23}{name:6}{of('ops_per_s'):>8.0f}{f'{min(rates)}..{max(rates)}':>16}{of('p50_us'):>8.0f}"
                  f"{of('p99_us'):>8.0f}{of('servers_us'):>15.1f}{of('client_us'):>14.1f}{of('cores'):>12.1f}"
                  f"{sum(each['errors'] for each in rounds):>8}")


def beside_goal(case: Case, field: str, ratio: float) -> str:
    goal = GOALS.get((case.op, case.clients, field))
    return f"{ratio:5.1f}" + (f" (goal {goal}: {'met' if ratio >= goal else 'MISSED'})" if goal else "")


def print_ratios(results: dict[Case, dict[str, list[Figures]]]) -> None:
    """The ceiling is the ratio of the rates if raftd's client had all its cores to itself. h2load uses only one."""
    print(f"\n{'times better than etcd':23}{'  ops/s':26}{'  servers us/op':26}{'client share':>13}{'ceiling':>9}")
    for case, programs in results.items():
        ours, theirs = (functools.partial(median, programs[name]) for name in ("raftd", "etcd"))
        cores = 1 if case.protocol == "json" else min(case.clients, len(os.sched_getaffinity(0)))
        print(f"{case!s:23}{beside_goal(case, 'ops_per_s', ours('ops_per_s') / theirs('ops_per_s')):26}"
              f"{beside_goal(case, 'servers_us', theirs('servers_us') / ours('servers_us')):26}"
              f"{ours('client_us') / (ours('client_us') + ours('servers_us')):>13.0%}"
              f"{cores * 1e6 / ours('client_us') / theirs('ops_per_s'):>9.1f}")
    print("client share: of the processor time for an operation on raftd\n"
          "ceiling: the ratio of ops/s that the client could reach if raftd took no time")


def report(bench: Bench, programs: dict[str, Start], cases: list[Case], rounds: int) -> None:
    """The programs are "raftd" and "etcd"."""
    if any(case.protocol == "grpc" for case in cases):
        go_client()  # now, or the compiler's time would count as the client's
    results: dict[Case, dict[str, list[Figures]]] = {case: {name: [] for name in programs} for case in cases}
    for number in range(1, rounds + 1):
        for name in sorted(programs, reverse=number % 2 == 1):
            print(f"round {number} of {rounds}: {name}", file=sys.stderr, flush=True)
            with programs[name]() as servers:
                for case, figures in bench.round(name, servers, cases, number == rounds).items():
                    results[case][name].append(figures)
    print_figures(results)
    print_ratios(results)
