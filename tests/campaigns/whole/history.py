"""What the clients asked and were told. All times are seconds on one clock."""
import collections
import dataclasses
import math
import pathlib
import threading
import time
from typing import NamedTuple

CHANGED = "changed"    # the write was applied
FOUND = "found"        # a read returned a value
ABSENT = "absent"      # a read or a delete found no key
CONFLICT = "conflict"  # the key did not have the expected revision
REFUSED = "refused"    # the error says that nothing was done
UNKNOWN = "unknown"    # the write may be applied once, at any later time
PADDING = "."          # fills a value up to its size


def now() -> float:
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def brief(value: str | None) -> str:
    return "nothing" if value is None else value.rstrip(PADDING)


class Answer(NamedTuple):
    outcome: str
    revision: int | None = None  # of the whole store, if the answer has it
    value: str | None = None     # that a read found
    mod_revision: int = 0        # of that value
    error: str = ""

    def __str__(self) -> str:
        found = f" {brief(self.value)} of revision {self.mod_revision}" if self.outcome == FOUND else ""
        return (self.outcome + found + ("" if self.revision is None else f" at revision {self.revision}") +
                (f" ({self.error})" if self.error else ""))


@dataclasses.dataclass(eq=False, slots=True)
class Op:
    client: str
    kind: str  # get, put or delete
    key: str
    value: str | None = None     # of a put. No two puts have the same one
    expected: int | None = None  # makes a put a compare-and-set. 0: the key must not exist
    began: float = 0
    ended: float = math.inf
    answer: Answer = Answer(UNKNOWN)

    def __str__(self) -> str:
        value = "" if self.value is None else f" {brief(self.value)}"
        condition = "" if self.expected is None else f" if revision {self.expected}"
        return (f"{self.began:.4f} to {self.ended:.4f} {self.client}: {self.kind} {self.key}{value}{condition}: "
                f"{self.answer}")


class Change(NamedTuple):
    revision: int
    key: str
    value: str | None  # None: deleted

    def __str__(self) -> str:
        return f"revision {self.revision}: {self.key} = {brief(self.value)}"


@dataclasses.dataclass
class Watch:
    """One watch of all keys of the history, over any number of connections."""
    client: str
    after: int  # it asked for the changes after this revision
    upto: int   # it was told that it has all changes up to this one
    changes: list[Change] = dataclasses.field(default_factory=list)

    def __str__(self) -> str:
        return f"the watch of {self.client} after revision {self.after}"


@dataclasses.dataclass
class Tenure:
    """A time in which answers entitled a client to act, as the holder of a lock or as the leader."""
    what: str   # the name of the lock, or "leader"
    owner: str  # the lease, or the node
    fence: int
    began: float
    ended: float

    def __str__(self) -> str:
        return f"{self.began:.4f} to {self.ended:.4f} {self.owner}: {self.what} with fence {self.fence}"


@dataclasses.dataclass
class History:
    prefix: str = "keys/"
    base: int = 0  # a revision at which no key with the prefix existed yet
    ops: list[Op] = dataclasses.field(default_factory=list)
    watches: list[Watch] = dataclasses.field(default_factory=list)
    holds: list[Tenure] = dataclasses.field(default_factory=list)
    claims: list[Tenure] = dataclasses.field(default_factory=list)
    digests: set[tuple[int, str, int]] = dataclasses.field(default_factory=set)  # index, digest, node
    notes: list[str] = dataclasses.field(default_factory=list)  # on faults
    counts: collections.Counter[tuple[str, str]] = dataclasses.field(default_factory=collections.Counter)
    lock: threading.Lock = dataclasses.field(default_factory=threading.Lock)

    def count(self, group: str, what: str, number: int = 1) -> None:
        with self.lock:
            self.counts[group, what] += number

    def note(self, text: str) -> None:
        self.notes.append(f"{now():.4f} -- {text}, at {time.strftime('%T', time.gmtime())} UTC")

    def successor(self, prefix: str, base: int) -> "History":
        """An empty history, but for the last tenures: they may still be valid, and later fences have to be higher."""
        def last(tenures: list[Tenure]) -> list[Tenure]:
            return list({each.what: each for each in sorted(tenures, key=lambda each: each.ended)}.values())
        return History(prefix, base, holds=last(self.holds), claims=last(self.claims))

    def save(self, path: pathlib.Path) -> None:
        timed = sorted(map(str, [*self.ops, *self.holds, *self.claims, *self.notes]),
                       key=lambda line: float(line.split()[0]))
        watched = [f"{watch}: {change}" for watch in self.watches for change in watch.changes]
        path.write_text("".join(f"{line}\n" for line in timed + watched))
