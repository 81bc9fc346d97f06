"""The list of problems of each host, as a monitor polls it."""
import contextlib
import http.client
import json
import threading
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

import observer
from hosts import Host, Hosts
from planned.clients import Client

POLL_S = 0.2


class Problem(NamedTuple):
    code: str
    subject: str | None
    member: int | None
    is_critical: bool
    summary: str
    is_consequence: bool  # of a lost quorum


class Look(NamedTuple):
    """One answer of a host. Its times are of the monotonic clock."""
    host: Host
    id: int
    asked: float
    started: float  # its raftd
    problems: list[Problem]

    @property
    def consequences(self) -> set[str | None]:
        """The services for which `no_quorum` is still listed after the quorum has returned."""
        return {problem.subject for problem in self.problems if problem.is_consequence}

    @property
    def critical(self) -> list[Problem]:
        return [problem for problem in self.problems if problem.is_critical]


def look_at(host: Host) -> Look:
    asked, connection = time.monotonic(), http.client.HTTPConnection("127.0.0.1:7480")
    with observer.connect(host, 7480) as connection.sock:
        connection.request("GET", "/v1/status")
        status = json.load(connection.getresponse())
    return Look(host, status["node"]["id"], asked, asked - status["process"]["uptime_ms"] / 1000,
                [Problem(x["code"], x["subject"], x["member"], x["severity"] == "critical", x["summary"],
                         bool(x.get("consequence_of"))) for x in status["problems"]])


class Alarms:
    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.last: dict[Host, Look] = {}
        self.listeners: list[Callable[[Look], None]] = []

    def clients(self, hosts: Hosts) -> list[Client]:
        def of(host: Host) -> Client:
            def poll() -> None:
                with contextlib.suppress(OSError, http.client.HTTPException, KeyError):  # raftd is down, or stops
                    self.take(look_at(host))
                time.sleep(POLL_S)
            return poll
        return [*map(of, hosts)]

    def take(self, look: Look) -> None:
        with self.lock:
            self.last[look.host] = look
            for listen in self.listeners:
                listen(look)

    @contextlib.contextmanager
    def passed_to(self, listen: Callable[[Look], None]) -> Iterator[None]:
        with self.lock:
            self.listeners.append(listen)
        try:
            yield
        finally:
            with self.lock:
                self.listeners.remove(listen)

    def are_over(self, hosts: Hosts, since: float) -> bool:
        """Has each of these hosts given a later list, without a critical problem?"""
        return all((look := self.last.get(host)) and look.asked > since and not look.critical for host in hosts)
