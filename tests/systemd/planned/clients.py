"""The clients of the applications, and the observers of the kernel. A client is a function that is called again and
again, in a thread of its own, in the network of the hosts."""
import collections
import contextlib
import itertools
import json
import pathlib
import socket
import time
from collections.abc import Callable
from typing import Any

import observer
from harness import SLOWDOWN
from hosts import Host, Hosts
from planned.record import Error, Record

Client = Callable[[], None]
Write = Callable[[int], str]  # of a row. Returns "HOST COPY", or nothing if no active copy is there

PATIENCE_S = 3 * SLOWDOWN
STANDBY_POLL_S = 0.3
ROWS = itertools.count(1)


class Writer:
    """Writes to one endpoint. It is an error if the endpoint has confirmed the previous row, and not this one."""

    def __init__(self, record: Record, write: Write) -> None:
        self.record, self.write = record, write
        self.host = ""

    def __call__(self) -> None:
        row, sent, why = next(ROWS), time.monotonic(), "it is not active"
        try:
            answer = self.write(row)
        except OSError as error:
            answer, why = "", str(error).strip()
        previous, self.host = self.host, answer.partition(" ")[0]
        if answer:
            self.record.rows.add(row)
            self.record.confirm(self.host, answer, sent)
            return
        if previous:
            self.record.errors.append(Error(previous, why))
        time.sleep(STANDBY_POLL_S)


def to_server(address: str, port: int) -> Write:
    def write(row: int) -> str:
        with socket.create_connection((address, port), PATIENCE_S) as connection:
            connection.sendall(b"%d\n" % row)
            return connection.recv(100).decode()
    return write


class ToPostgresql:
    def __init__(self, host: Host) -> None:
        self.host = host
        self.connection: Any = None

    def __call__(self, row: int) -> str:
        import psycopg2  # type: ignore[import]  # the program installs it after its start
        try:
            self.connection = self.connection or psycopg2.connect(
                host=self.host.address, user="postgres", sslmode="disable", connect_timeout=round(PATIENCE_S),
                tcp_user_timeout=round(1000 * PATIENCE_S), keepalives_idle=1, keepalives_interval=1)
            self.connection.autocommit = True
            with self.connection.cursor() as cursor:
                cursor.execute("select put(%s)", [row])
                started = cursor.fetchone()[0]
        except psycopg2.Error as error:
            self.connection = None
            raise OSError(str(error).partition("\n")[0]) from error
        return f"{self.host} {started}" if started else ""


def tail(file: pathlib.Path, take: Callable[[str], None]) -> Client:
    """Passes each new line on."""
    offset = 0

    def read() -> None:
        nonlocal offset
        with contextlib.suppress(FileNotFoundError), file.open() as lines:
            lines.seek(offset)
            for line in lines.read().split("\n")[:-1]:
                offset += len(line.encode()) + 1
                take(line)
    return read


def broker_events(record: Record, host: Host) -> Client:
    """The stand-in for LavinMQ is its own publisher. A copy is named by its victory, because a second cluster repeats
    the revisions."""
    victories = []

    def take(line: str) -> None:
        at, name, detail = json.loads(line)
        if name == "wins":
            victories.append(f"{host} {at}")
        elif name == "confirms":
            record.followers = detail["followers"]
            record.rows.add(detail["message"])
            record.confirm(host.name, victories[-1], detail["published"], at)
        elif name in ("exits", "gives up", "misreads"):
            record.errors.append(Error(host.name, f"{name}: {detail}"))
    return tail(host.shared / f"lavinmq-{host}.log", take)


def job_runs(record: Record, file: pathlib.Path) -> Client:
    """All runs count as one copy. A timer that is very late may count for the next period, so a period can have two."""
    unfinished: list[str] = []
    runs: collections.Counter[str] = collections.Counter()

    def take(line: str) -> None:
        event, host, period = line.split()
        if event == "begins":
            record.errors += [Error(x, "a run was stopped") for x in unfinished]
            runs[period] += 1
            record.violations += ["three runs in one period"] if runs[period] > 2 else []
        else:
            record.confirm(host, "job", time.monotonic())
        unfinished[:] = [host] if event == "begins" else []
    return tail(file, take)


def one_host_has(record: Record, hosts: Hosts, file: str, text: str) -> Client:
    """Only one host may have the text in this file of /proc. A second look tells a move from two copies."""
    def has(host: Host) -> bool:
        with contextlib.suppress(OSError):
            return text in pathlib.Path(f"/proc/{host.init or 'none'}/{file}").read_text()
        return False

    def look() -> None:
        found = [*filter(has, hosts)]
        if len(found) > 1 and all(map(has, found)):
            record.violations.append(f"{found} have {text.strip()} together")
    return look


def scraper(hosts: Hosts) -> Client:
    """An answer of /metrics contains a claim, so a hand-over has to wait for it."""
    def scrape() -> None:
        for host in hosts:
            with contextlib.suppress(OSError), observer.connect(host, 7480) as connection:
                connection.sendall(b"GET /metrics HTTP/1.1\r\nHost: 127.0.0.1:7480\r\nConnection: close\r\n\r\n")
                while connection.recv(65536):
                    pass
        time.sleep(1)
    return scrape


def api_user(hosts: Hosts) -> Client:
    """If raftd-api.socket is active, each of these connections starts raftd."""
    def ask() -> None:
        for host in hosts:
            with contextlib.suppress(OSError), socket.create_connection((host.address, 2379), 0.2) as connection:
                connection.sendall(b"GET /version HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
                connection.recv(65536)
    return ask
