"""Many clients of etcd's Go library, each with all endpoints, a session and a watch: tests/perf/grpc_crowd."""
import subprocess
from collections.abc import Sequence
from typing import NamedTuple, Self

import go
from harness import ROOT, WITH_PARENT

KEY = "crowd/key"
PER_PROCESS = 2500  # each client takes a descriptor for each endpoint


class Counts(NamedTuple):
    lost: int  # sessions
    saw: int  # clients whose watch has had an event


class GoCrowd:
    """As a context manager it begins when all clients have their session and their watch."""

    def __init__(self, endpoints: Sequence[str], clients: int, ttl_s: int = 15) -> None:
        self.command = [*WITH_PARENT, str(go.build(ROOT / "tests/perf/grpc_crowd")), f"-key={KEY}", f"-ttl={ttl_s}",
                        f"-endpoints={','.join(endpoints)}"]
        self.clients = clients
        self.processes: list[subprocess.Popen[str]] = []

    def __enter__(self) -> Self:
        for first in range(0, self.clients, PER_PROCESS):
            command = [*self.command, f"-clients={min(PER_PROCESS, self.clients - first)}"]
            self.processes.append(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                                   bufsize=1))
            self._read(self.processes[-1])
        return self

    def __exit__(self, *_: object) -> None:
        for process in self.processes:
            process.kill()
            process.communicate()

    @staticmethod
    def _read(process: subprocess.Popen[str]) -> Counts:
        assert process.stdout
        words = process.stdout.readline().split()
        assert words, "the Go clients have ended"
        return Counts(*map(int, words))

    def counts(self) -> Counts:
        for process in self.processes:
            print(file=process.stdin)
        return Counts(*map(sum, zip(*map(self._read, self.processes))))
