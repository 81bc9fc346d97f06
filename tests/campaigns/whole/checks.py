"""The checks of a history. Each raises a Violation at the first thing that it finds."""
import itertools
from collections.abc import Callable, Iterator

from .history import History, Tenure
from .linearizable import Violation, linearizable, reported


def successions(tenures: list[Tenure], rank: Callable[[Tenure], float]) -> Iterator[tuple[Tenure, Tenure]]:
    """Each tenure, after the earlier one with the highest rank if that has another owner. An answer that arrived
    too late to act on it is no tenure."""
    highest: dict[str, Tenure] = {}
    for tenure in sorted((each for each in tenures if each.began < each.ended), key=lambda each: each.began):
        earlier = highest.setdefault(tenure.what, tenure)
        if earlier.owner != tenure.owner:
            yield earlier, tenure
        highest[tenure.what] = max(earlier, tenure, key=rank)


def exclusive(tenures: list[Tenure], sentence: str) -> None:
    for earlier, later in successions(tenures, lambda each: each.ended):
        if later.began < earlier.ended:
            raise Violation(sentence, earlier, later)


def holders(history: History) -> None:
    exclusive(history.holds, "two clients were entitled to one lock")


def claims(history: History) -> None:
    exclusive(history.claims, "two nodes were entitled to act as leader")


def fences(history: History) -> None:
    for earlier, later in successions(history.holds + history.claims, lambda each: each.fence):
        if later.fence <= earlier.fence:
            raise Violation("a fence did not grow", earlier, later)


def watches(history: History) -> None:
    """A watch has to have exactly the changes that any client was told of."""
    known = sorted({change for change, _ in reported(history)}, key=lambda change: change.revision)
    for watch in history.watches:
        due = [change for change in known if watch.after < change.revision <= watch.upto]
        for number, (got, wanted) in enumerate(itertools.zip_longest(watch.changes, due)):
            if got != wanted:
                raise Violation(f"{watch} did not get each change once and in order",
                                f"it had {watch.changes[number - 1] if number else 'no change yet'}",
                                f"it got {got or f'nothing more up to revision {watch.upto}'}",
                                f"the next change is {wanted or 'none'}")


def states(history: History) -> None:
    for one, other in itertools.pairwise(sorted(history.digests)):
        if one[0] == other[0] and one[1] != other[1]:
            raise Violation(f"two nodes have different states at index {one[0]}",
                            *(f"n{node}: digest {digest}" for _, digest, node in (one, other)))


CHECKS = (linearizable, holders, claims, fences, watches, states)


def judge(history: History) -> dict[str, str]:
    """The name of each check that fails, with its evidence."""
    found = {}
    for check in CHECKS:
        try:
            check(history)
        except Violation as violation:
            found[check.__name__] = str(violation)
    return found
