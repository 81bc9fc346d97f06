"""The clients and witnesses of service_rounds.py. One thread runs them all, so they have one clock."""
import bisect
import collections
import contextlib
import functools
import itertools
import re
import selectors
import socket
import struct
import subprocess
import threading
import time
from collections.abc import Callable, Sequence
from typing import NamedTuple, Self

import lib_path  # noqa: F401
from harness import WITH_PARENT
from lan import AddressEvents

LOCK = "web"
WEB_PORT, HTTP_PORT, DNS_PORT = 8080, 7480, 53
PACE_S = 0.005  # between two requests of a client, whether or not the first one is answered
HEALTH_EVERY = 4  # paces
GIVE_UP_S = 1


class Copy(NamedTuple):
    """A process of the web server."""
    host: int
    pid: int


class Served(NamedTuple):
    at: float
    copy: Copy


class Client:
    """The answers that one client got from the web server."""

    def __init__(self) -> None:
        self.answers: list[Served] = []

    def note(self, _sent: float, body: bytes) -> None:
        self.answers.append(Served(time.monotonic(), Copy(*map(int, body.split()))))

    def latest(self, since: float) -> Copy | None:
        return self.answers[-1].copy if self.answers and self.answers[-1].at > since else None

    def longest_gap(self, since: float) -> float:
        """Between two answers, from the last one before `since`."""
        first = bisect.bisect(self.answers, since, key=lambda answer: answer.at) - 1
        return max(b.at - a.at for a, b in itertools.pairwise(self.answers[first:]))


class Succession:
    """Answers of holders, whose numbers grow. An answer was true at some moment between its request and its arrival. So
    two holders overlap if one still answers a request that was sent after its successor's answer had arrived."""

    def __init__(self) -> None:
        self.arrived: list[float] = []  # when each new highest number arrived
        self.numbers: list[int] = []

    def highest(self, number: int, sent: float) -> int:
        """Of this number, and those that had arrived before its request."""
        known = bisect.bisect_left(self.arrived, sent)
        return max([number, *self.numbers[:known][-1:]])

    def is_new(self, number: int, arrived: float) -> bool:
        if self.numbers and number <= self.numbers[-1]:
            return False
        self.arrived.append(arrived)
        self.numbers.append(number)
        return True


class Health:
    """The answers 200 to /health/lock/NAME."""

    def __init__(self) -> None:
        self.fences = Succession()
        self.members: dict[int, int] = {}  # by fence
        self.count = 0
        self.violations: list[str] = []

    def note(self, member: int, fence: int, sent: float, arrived: float) -> bool:
        """True for the first answer of a new holder."""
        self.count += 1
        highest = self.fences.highest(fence, sent)
        if highest > fence or self.members.setdefault(fence, member) != member:
            self.violations.append(f"two members with 200: n{member} with fence {fence}, and "
                                   f"n{self.members[highest]} with fence {highest}")
        return self.fences.is_new(fence, arrived)

    def latest(self) -> int | None:
        """The member of the newest holder."""
        return self.members[self.fences.numbers[-1]] if self.fences.numbers else None


class Floating:
    """The hosts that have one address."""

    def __init__(self) -> None:
        self.hosts: set[int] = set()
        self.doubled: list[list[int]] = []  # the hosts, each time that one more got the address
        self.added: list[int] = []  # the host, each time that one got it

    def note(self, host: int, has_it: bool) -> None:
        if not has_it:
            self.hosts.discard(host)
        elif host not in self.hosts:
            self.hosts.add(host)
            self.added.append(host)
            if len(self.hosts) > 1:
                self.doubled.append(sorted(self.hosts))

    def stay(self, host: int) -> int | None:
        """The number of the address's present stay on that host, counted over all hosts from 1."""
        return len(self.added) - self.added[::-1].index(host) if host in self.hosts else None


class Dig:
    """A new dig for each query would take longer than a fail-over. This one reads its queries from a pipe."""

    def __init__(self, server: str, found: Callable[[str], None]) -> None:
        self.query = f"@{server} -p {DNS_PORT} {LOCK}.lock.raftd A\n".encode()
        self.found = found
        self.is_busy = False
        self.rest = b""
        words = "stdbuf -oL dig -r +noall +answer +stats +tries=1 +time=1 -f -".split()
        self.process = subprocess.Popen([*WITH_PARENT, *words], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        bufsize=0)

    def ask(self) -> None:
        assert self.process.stdin
        if not self.is_busy:
            self.is_busy = True
            self.process.stdin.write(self.query)

    def read(self) -> None:
        assert self.process.stdout
        piece = self.process.stdout.read(4096)
        assert piece, f"dig ended with {self.process.wait()}"
        lines, _, self.rest = (self.rest + piece).rpartition(b"\n")
        for address in re.findall(rb"\sIN\s+A\s+(\S+)", lines):
            self.found(address.decode())
        if re.search(rb"MSG SIZE|no servers could be reached", lines):
            self.is_busy = False

    def close(self) -> None:
        self.process.kill()
        self.process.communicate()


class Clients(threading.Thread):
    """`targets` are the address and port of each client that has a fixed one. The client "dig" asks the members in
    turn, and sends a request to each address that it gets."""

    def __init__(self, members: Sequence[str], targets: dict[str, tuple[str, int]]) -> None:
        super().__init__(daemon=True)
        self.members, self.targets = members, targets
        self.clients = {name: Client() for name in (*targets, "dig")}
        self.health = Health()
        self.floating: dict[str, Floating] = collections.defaultdict(Floating)  # by address
        self.failure: Exception | None = None
        self.stopping = threading.Event()
        self.open: dict[socket.socket, float] = {}  # when each request was sent, oldest first
        self.selector = selectors.DefaultSelector()
        self.events = AddressEvents()
        self.events.setblocking(False)
        self.selector.register(self.events, selectors.EVENT_READ, self.note_address)
        self.digs = [Dig(member, lambda address: self.get((address, WEB_PORT), "/", self.clients["dig"].note))
                     for member in members]
        for dig in self.digs:
            assert dig.process.stdout
            self.selector.register(dig.process.stdout, selectors.EVENT_READ, dig.read)

    def get(self, target: tuple[str, int], path: str, done: Callable[[float, bytes], None]) -> None:
        """Calls `done` with the time of the request and the body, if the status is 200."""
        def send() -> None:
            try:
                connection.send(f"GET {path} HTTP/1.0\r\n\r\n".encode())
                self.selector.modify(connection, selectors.EVENT_READ, receive)
            except OSError:
                self.drop(connection)

        def receive() -> None:
            with contextlib.suppress(ConnectionError):
                if answer := re.fullmatch(rb"HTTP/1.. 200 .*?\r\n\r\n(.+)", connection.recv(4096), re.S):
                    done(self.open[connection], answer[1])
            self.drop(connection)

        family = socket.AF_INET6 if ":" in target[0] else socket.AF_INET
        connection = socket.socket(family, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # frees its port at once
        self.open[connection] = time.monotonic()
        connection.connect_ex(target)
        self.selector.register(connection, selectors.EVENT_WRITE, send)

    def drop(self, connection: socket.socket) -> None:
        del self.open[connection]
        self.selector.unregister(connection)
        connection.close()

    def ask_health(self) -> None:
        for member, address in enumerate(self.members, 1):
            self.get((address, HTTP_PORT), f"/health/lock/{LOCK}", functools.partial(self.note_health, member))

    def note_health(self, member: int, sent: float, body: bytes) -> None:
        if self.health.note(member, int(body.split()[-1]), sent, time.monotonic()):
            self.ask_health()  # an overlap is most likely now

    def note_address(self) -> None:
        with contextlib.suppress(BlockingIOError):
            while True:
                address, host, has_it = self.events.read()
                self.floating[address].note(host, has_it)

    def send_requests(self, pace: int) -> None:
        for name, target in self.targets.items():
            self.get(target, "/", self.clients[name].note)
        self.digs[pace % len(self.digs)].ask()
        if pace % HEALTH_EVERY == 0:
            self.ask_health()
        limit = time.monotonic() - GIVE_UP_S
        for connection in list(itertools.takewhile(lambda each: self.open[each] < limit, self.open)):
            self.drop(connection)

    def run(self) -> None:
        try:
            for pace in itertools.takewhile(lambda _: not self.stopping.is_set(), itertools.count()):
                due = time.monotonic() + PACE_S
                self.send_requests(pace)
                while True:
                    for key, _ in self.selector.select(due - time.monotonic() - 0.001):  # epoll rounds up
                        key.data()
                    if time.monotonic() > due - 0.001:
                        break
        except Exception as error:
            self.failure = error

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stopping.set()
        self.join()
        for each in (*self.open, *self.digs, self.events, self.selector):
            each.close()
