"""Is there one order of all reads and writes that explains each answer, and agrees with the clock?

No search is needed. Each change has a revision and each put a value of its own, so the order of the changes is known.
Each other operation gets the earliest revision at which its answer was true, but none below that of an operation which
had ended before it began. A later revision would only constrain the other operations more. So if this fails, there is
no order.

A write with an unknown outcome never ends. It counts only if a read or a watch has shown its change. In revisions that
no watch has covered, such a write may have been applied unseen, so no conclusion is drawn that it could refute.
"""
import bisect
import collections
import heapq
import math
from collections.abc import Iterator

from .history import ABSENT, CHANGED, CONFLICT, FOUND, UNKNOWN, Change, History, Op


class Violation(AssertionError):
    """A sentence, and the few records that prove it."""

    def __init__(self, sentence: str, *evidence: object) -> None:
        super().__init__("\n    ".join([sentence, *(str(each) for each in evidence if each is not None)]))


def reported(history: History) -> Iterator[tuple[Change, object]]:
    """Each change that a client was told of, with the record that has it."""
    for op in history.ops:
        if op.answer.outcome == CHANGED:
            yield Change(op.answer.revision or 0, op.key, op.value), op
        elif op.answer.outcome == FOUND:
            yield Change(op.answer.mod_revision, op.key, op.answer.value), op
    for watch in history.watches:
        for change in watch.changes:
            yield change, watch


class Versions:
    """The known changes, and what follows from them for a key at a revision."""

    def __init__(self, history: History) -> None:
        known: dict[int, tuple[Change, object]] = {}
        for change, source in reported(history):
            first = known.setdefault(change.revision, (change, source))
            if first[0] != change:
                raise Violation("one revision has two different changes", *first, change, source)
        self.changes = [known[revision][0] for revision in sorted(known)]
        self.by_key: dict[str, list[Change]] = collections.defaultdict(list)
        for change in self.changes:
            self.by_key[change.key].append(change)
        self.covered = sorted([(0, history.base), *((watch.after, watch.upto) for watch in history.watches)])

    def around(self, key: str, revision: int) -> tuple[Change, float]:
        """The last known change of the key up to this revision, and the revision of the next one."""
        changes = self.by_key[key]
        at = bisect.bisect_right(changes, revision, key=lambda change: change.revision)
        return changes[at - 1] if at else Change(0, key, None), changes[at].revision if at < len(changes) else math.inf

    def first_uncovered(self, revision: int) -> int:
        """After this revision."""
        for after, upto in self.covered:
            if after <= revision < upto:
                revision = upto
        return revision + 1

    def earliest(self, op: Op, revision: int) -> int:
        """The first revision from this one on whose state can explain what the operation did."""
        while True:
            version, following = self.around(op.key, revision)
            uncovered = self.first_uncovered(version.revision)
            if explains(version, op) or uncovered <= revision:
                return revision
            revision = int(min(following, uncovered))


def explains(version: Change, op: Op) -> bool:
    """Could the operation have happened on this version? Not for a read that found a value."""
    exists = version.value is not None
    if op.answer.outcome == ABSENT:
        return not exists
    if op.expected is not None:
        return (op.expected == (version.revision if exists else 0)) != (op.answer.outcome == CONFLICT)
    return exists or op.kind == "put"


def authors(ops: list[Op], changes: list[Change]) -> dict[Op, Change]:
    """The write that made each change. Deletes with unknown outcomes are alike, so the oldest one is taken."""
    puts = {(op.key, op.value): op for op in ops if op.kind == "put"}
    acknowledged: dict[int | None, Op] = {}
    unknown: dict[str, collections.deque[Op]] = collections.defaultdict(collections.deque)
    for op in ops:
        if op.answer.outcome == CHANGED and acknowledged.setdefault(op.answer.revision, op) is not op:
            raise Violation("two writes have one revision", acknowledged[op.answer.revision], op)
        if op.kind == "delete" and op.answer.outcome == UNKNOWN:
            unknown[op.key].append(op)
    made: dict[Op, Change] = {}
    for change in changes:
        author = acknowledged.get(change.revision) or puts.get((change.key, change.value))
        if not author and change.value is None and unknown[change.key]:
            author = unknown[change.key].popleft()
        if not author:
            raise Violation("no client has asked for this change", change)
        if author.answer.outcome not in (CHANGED, UNKNOWN):
            raise Violation("a write was applied although its answer denies it", author, change)
        if author in made:
            raise Violation("a write was applied twice", author, made[author], change)
        made[author] = change
    return made


def place_write(versions: Versions, op: Op, revision: int) -> int:
    if versions.earliest(op, revision - 1) != revision - 1:
        raise Violation("a write was applied although the key did not allow it", op,
                        versions.around(op.key, revision - 1)[0])
    return revision


def place_observer(versions: Versions, op: Op, floor: int, before: Op | None) -> int:
    """For an operation that changed nothing. `before` has ended before it began, and has the revision `floor`."""
    told = op.answer.revision
    if op.answer.outcome == FOUND:
        revision = max(floor, op.answer.mod_revision) if told is None else told
        is_true = versions.around(op.key, revision)[0].revision == op.answer.mod_revision
    else:
        revision = versions.earliest(op, floor if told is None else told)
        is_true = told in (None, revision)
    if not is_true and told is None:
        raise Violation("a read is stale", versions.around(op.key, revision)[0], before, op)
    if not is_true:
        raise Violation("an answer is not true at its own revision", versions.around(op.key, told or 0)[0], op)
    return revision


def linearizable(history: History) -> None:
    versions = Versions(history)
    ops = sorted(history.ops, key=lambda op: op.began)
    made = authors(ops, versions.changes)
    running: list[tuple[float, int, int]] = []  # the end, the revision and the number of each
    floor, before = 0, None
    for number, op in enumerate(ops):
        while running and running[0][0] < op.began:
            _, revision, ended = heapq.heappop(running)
            if revision > floor:
                floor, before = revision, ops[ended]
        if op in made:
            revision = place_write(versions, op, made[op].revision)
        elif op.answer.outcome in (FOUND, ABSENT, CONFLICT):
            revision = place_observer(versions, op, floor, before)
        else:
            continue
        if revision < floor + (op in made):
            raise Violation(f"an operation of revision {revision} began after one had ended whose answer is not true "
                            f"before revision {floor}", before, op)
        if op.answer.outcome != UNKNOWN:
            heapq.heappush(running, (op.ended, revision, number))
