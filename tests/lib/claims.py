"""Records the claims of nodes to lead, by the clock of this machine, and checks that no two of them overlap."""
import time
from collections.abc import Callable
from typing import Any, NamedTuple


class Claim(NamedTuple):
    """Valid from the answer until the time of the request plus the rest of the lease. A delay only shortens it."""
    begin: float
    end: float
    node_id: int
    fence: int


class Claims(list[Claim]):
    def record(self, node_id: int, ask_is_leader: Callable[[], Any]) -> None:
        asked = time.monotonic()
        answer = ask_is_leader()
        answered, end = time.monotonic(), asked + (answer["lease_remaining_ms"] or 0) / 1000
        if answer["is_leader"] and answered < end:
            self.append(Claim(answered, end, node_id, answer["fence"]))

    def check(self) -> None:
        ends: dict[int, float] = {}  # of the claims of each node so far
        for claim in sorted(self):
            for other, end in ends.items():
                assert other == claim.node_id or claim.begin >= end, \
                    f"{claim} begins {1000 * (end - claim.begin):.0f} ms before the claim of node {other} ends"
            ends[claim.node_id] = max(claim.end, ends.get(claim.node_id, 0))
