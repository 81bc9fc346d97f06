"""The threads that make a history. Each one stays with a node until a call fails, or until it moves by chance."""
import abc
import contextlib
import itertools
import json
import math
import random
import re
import threading
import traceback
from collections.abc import Callable, Iterator
from typing import NamedTuple

from harness import Node, UnixHTTPConnection

from .entrances import COMPACTED, ENTRANCES, FAILURES, LEASE_GONE, Entrance, Refusal, Socket
from .history import CHANGED, FOUND, PADDING, REFUSED, UNKNOWN, Answer, History, Op, Tenure, Watch, now

KEYS = 5
PACE_S = 0.008   # the mean time between two requests of a client
MOVE_SHARE = 0.03
LARGE_SIZES = range(100_000, 500_000)
COMPACTIONS = 8  # in a row, after which a watch begins again
READS, WRITES, UNSURE, HOLDS, EVENTS = "reads", "writes", "unknown", "locks held", "events"
RESUMED, RESTARTED = "resumed", "compacted"
HEALTH = re.compile(r"leader, fence (\d+), may act for (\d+) ms")


class Setting(NamedTuple):
    """What all clients of a history share."""
    history: History
    nodes: Callable[[], list[Node]]  # that serve clients now
    seeds: random.Random  # each client draws its seed from it
    patience_s: float                              # for an answer
    value_size: int = 0
    pace_s: float = PACE_S
    large_share: float = 0


class Client(threading.Thread, abc.ABC):
    """Uses one of `kinds` for each connection. With a `slot`, it uses only the node with that place in the list."""
    numbers = itertools.count(1)

    def __init__(self, setting: Setting, *kinds: type[Entrance], slot: int | None = None) -> None:
        super().__init__(name=f"{type(self).__name__.lower()}{next(self.numbers)}", daemon=True)
        self.setting, self.history, self.kinds, self.slot = setting, setting.history, kinds, slot
        self.random = random.Random(setting.seeds.random())
        self.stopping = threading.Event()
        self.entrance: Entrance | None = None
        self.bug = ""

    @abc.abstractmethod
    def step(self) -> None: ...

    def run(self) -> None:
        try:
            while self.rest(self.setting.pace_s):
                with self.attempt():
                    self.step()
                if self.random.random() < MOVE_SHARE:
                    self.disconnect()
        except Exception:
            self.bug = f"{self.name}: {traceback.format_exc()}"
        self.disconnect()

    def rest(self, seconds: float = PACE_S) -> bool:
        """False if the client has to stop."""
        return not self.stopping.wait(self.random.uniform(0, 2 * seconds))

    def connected(self) -> Entrance:
        if not self.entrance:
            kind = self.random.choice(self.kinds)
            nodes = self.setting.nodes() if self.slot is None else self.setting.nodes()[self.slot:][:1]
            if not nodes:
                raise ConnectionError("no node serves this client")
            self.entrance = kind(self.random.choice(nodes), self.setting.patience_s)
        return self.entrance

    def disconnect(self) -> None:
        if self.entrance:
            self.entrance.close()
        self.entrance = None

    @contextlib.contextmanager
    def attempt(self) -> Iterator[None]:
        """A call that fails ends the block and the connection."""
        try:
            yield
        except FAILURES as failure:
            if isinstance(failure, Refusal):
                self.history.count("errors", failure.code)
            self.disconnect()


class Reader(Client):
    """A writer soon waits on a node that is cut off. A reader continues to ask it."""

    def any_key(self) -> str:
        return f"{self.history.prefix}{self.random.randrange(KEYS)}"

    def perform(self, kind: str, key: str, value: str | None = None, expected: int | None = None) -> Answer:
        entrance = self.connected()
        op = Op(f"{self.name} by {entrance.name} on n{entrance.node.id}", kind, key, value, expected, now())
        self.history.ops.append(op)
        try:
            op.answer = getattr(entrance, kind)(key, *([] if value is None else [value, expected]))
        except FAILURES as failure:
            is_certain = kind == "get" or isinstance(failure, Refusal) and failure.is_certain
            op.answer = Answer(REFUSED if is_certain else UNKNOWN, error=str(failure))
            self.history.count(entrance.name, UNSURE, not is_certain)
            raise
        finally:
            op.ended = now()
        self.history.count(entrance.name, READS if kind == "get" else WRITES)
        return op.answer

    def step(self) -> None:
        self.perform("get", self.any_key())


class Writer(Reader):
    values = itertools.count(1)

    def put(self, key: str, expected: int | None = None) -> Answer:
        is_large = self.random.random() < self.setting.large_share
        size = self.random.choice(LARGE_SIZES) if is_large else self.setting.value_size
        return self.perform("put", key, f"v{next(self.values)}".ljust(size, PADDING), expected)

    def step(self) -> None:
        key, choice = self.any_key(), self.random.random()
        if choice < 0.45:
            self.put(key)
        elif choice < 0.6:
            self.perform("delete", key)
        else:
            read = self.perform("get", key)
            if self.random.random() < 0.5:  # so that another write often comes between
                self.rest()
            self.put(key, read.mod_revision if read.outcome == FOUND else 0)

    def mark_end(self) -> int | None:
        """One attempt at a last change. Returns its revision."""
        with self.attempt():
            return self.put(f"{self.history.prefix}0").revision
        return None


class Watcher(Client):
    """Resumes its watch on any node, after each failure and about twice a second."""

    def __init__(self, setting: Setting, kind: type[Entrance]) -> None:
        super().__init__(setting, kind)
        self.begin(setting.history.base)

    def begin(self, after: int) -> None:
        self.watch = Watch(f"{self.name} by {self.kinds[0].name}", after, after)
        self.history.watches.append(self.watch)
        self.compactions = 0

    def follow(self, entrance: Entrance) -> None:
        leave = now() + self.random.random()
        for number, (changes, revision) in enumerate(entrance.watch(self.history.prefix, self.watch.upto)):
            self.watch.changes += changes
            self.watch.upto = max([self.watch.upto, revision, *(change.revision for change in changes)])
            self.compactions = 0 if changes else self.compactions
            self.history.count(entrance.name, EVENTS, len(changes))
            self.history.count(entrance.name, RESUMED, number == 0)
            if now() > leave or self.stopping.is_set():
                return

    def step(self) -> None:
        try:
            self.follow(self.connected())
        except Refusal as refusal:
            self.compactions += refusal.code == COMPACTED
            if self.compactions == COMPACTIONS:
                self.history.count(self.kinds[0].name, RESTARTED)
                self.begin(max([self.watch.upto, *(op.answer.revision or 0 for op in self.history.ops[-200:]
                                                   if op.answer.outcome == CHANGED)]))
            raise
        self.disconnect()


class Contestant(Client):
    """Acquires a lock and holds it for up to `hold_s`. Then it releases it, or with `dies` may just fall silent.

    Only its own release shortens a tenure. An error does not, because a lease must last as long as promised."""

    def __init__(self, setting: Setting, kind: type[Entrance], lock: str, hold_s: float, dies: bool) -> None:
        super().__init__(setting, kind)
        self.lock, self.hold_s, self.dies = lock, hold_s, dies
        self.lease = 0
        self.valid_until = 0.0

    @contextlib.contextmanager
    def about_lease(self) -> Iterator[None]:
        with self.attempt():
            try:
                yield
            except Refusal as refusal:
                self.lease = 0 if refusal.code == LEASE_GONE else self.lease
                raise

    def renew(self) -> None:
        entrance, sent = self.connected(), now()
        self.valid_until = max(self.valid_until, sent + entrance.renew(self.lease))

    def acquire(self) -> int:
        """The fence, or 0 if the lease has ended or the client has to stop."""
        while self.lease:
            with self.about_lease():
                self.renew()
                entrance, sent = self.connected(), now()
                fence, seconds = entrance.acquire(self.lock, self.lease)
                self.valid_until = max(self.valid_until, sent + seconds)
                if fence:
                    return fence
            if not self.rest(self.hold_s / 20 + PACE_S):
                break
        return 0

    def hold(self, fence: int) -> Tenure:
        tenure = Tenure(self.lock, f"{self.name} by {self.kinds[0].name} with lease {self.lease:x}", fence, now(), 0)
        end = now() + self.random.uniform(0, self.hold_s)
        while self.rest(self.hold_s / 20 + PACE_S / 2) and self.lease and now() < end:
            with self.about_lease():
                self.renew()
        tenure.ended = self.valid_until
        self.history.holds.append(tenure)
        self.history.count(self.kinds[0].name, HOLDS, tenure.began < tenure.ended)
        return tenure

    def step(self) -> None:
        self.lease, self.valid_until = self.connected().grant(), 0
        if fence := self.acquire():
            tenure = self.hold(fence)
            if not self.lease or self.dies and self.random.random() < 0.4:
                return
            tenure.ended = min(tenure.ended, now())
        while self.lease:
            with self.about_lease():
                self.connected().revoke(self.lease)
                self.lease = 0
            if not self.rest():
                break


class Claimant(Client):
    """Asks one node whether it may act as leader: on the socket, or by one of two paths of the [http] port."""

    def __init__(self, setting: Setting, slot: int) -> None:
        super().__init__(setting, Socket, slot=slot)
        self.last = Tenure("leader", "", 0, 0, -math.inf)
        self.http: UnixHTTPConnection | None = None

    def disconnect(self) -> None:
        super().disconnect()
        if self.http:
            self.http.close()
        self.http = None

    def claim(self, entrance: Socket) -> tuple[int, int]:
        """The fence, and the milliseconds; 0 if there is no claim."""
        if path := self.random.choice([None, None, "/v1/leader", "/health/leader"]):
            self.http = self.http or UnixHTTPConnection(entrance.node.http_sock, entrance.seconds)
            self.http.request("GET", path)
            text = self.http.getresponse().read().decode()
        if path == "/health/leader":
            return (int(found[1]), int(found[2])) if (found := HEALTH.match(text)) else (0, 0)
        told = json.loads(text) if path else entrance.ask("is-leader")
        return (told["fence"], told["lease_remaining_ms"]) if told.get("is_leader") else (0, 0)

    def step(self) -> None:
        entrance, sent = self.connected(), now()
        assert isinstance(entrance, Socket)
        fence, ms = self.claim(entrance)
        new = Tenure("leader", f"n{entrance.node.id}", fence, now(), sent + ms / 1000)
        if new.began >= new.ended:
            return
        self.history.count("claims", "valid")
        if (new.owner, new.fence) == (self.last.owner, self.last.fence) and new.began <= self.last.ended:
            self.last.ended = max(self.last.ended, new.ended)
        else:
            self.last = new
            self.history.claims.append(new)


def stop(clients: list[Client]) -> None:
    for client in clients:
        client.stopping.set()
    for client in clients:
        client.join()
    if bugs := [client.bug for client in clients if client.bug]:
        raise RuntimeError(bugs[0])


@contextlib.contextmanager
def running(clients: list[Client]) -> Iterator[None]:
    for client in clients:
        client.start()
    try:
        yield
    finally:
        stop(clients)


def workers(setting: Setting, slots: int) -> list[Client]:
    """All clients but the watchers. One lock moves all the time, and the other one lets leases expire."""
    clients: list[Client] = []
    for kind in ENTRANCES:
        clients += [Writer(setting, kind), Writer(setting, kind), Contestant(setting, kind, "brief", 0.03, False),
                    Contestant(setting, kind, "long", 2, True)]
    for slot in range(slots):
        clients += [Reader(setting, *ENTRANCES, slot=slot), Claimant(setting, slot)]
    return clients
