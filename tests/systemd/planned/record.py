"""What the clients of one application have seen. All times are of the monotonic clock, which the hosts share."""
import dataclasses
import itertools
import threading
import time
from typing import NamedTuple


@dataclasses.dataclass
class Copy:
    """It was active at least from its first answer until the last request that it answered was sent."""
    host: str
    first_answered: float
    last_sent: float


class Error(NamedTuple):
    host: str
    text: str


class Record:
    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.copies: dict[str, Copy] = {}
        self.rows: set[int] = set()     # confirmed, and not yet found to be lost
        self.violations: list[str] = []
        self.host = ""                  # of the last confirmation
        self.followers = 0              # that had the last confirmed message, if the application says so
        self.sent = self.answered = 0.0
        self.begin()

    def begin(self) -> None:
        """Moves, errors and the gap count from now on."""
        with self.lock:
            self.earlier = {*self.copies}
            self.errors: list[Error] = []
            self.gap_s = 0.0

    def confirm(self, host: str, name: str, sent: float, answered: float | None = None) -> None:
        answered = answered or time.monotonic()
        with self.lock:
            self.copies.setdefault(name, Copy(host, answered, sent)).last_sent = sent
            if sent > self.sent:
                self.gap_s = max(self.gap_s, answered - self.answered)
                self.host, self.sent, self.answered = host, sent, answered

    def moves(self) -> list[str]:
        """The host of each new copy. A restart on the same host counts, too."""
        with self.lock:
            return [copy.host for name, copy in self.copies.items() if name not in self.earlier]

    def take_violations(self) -> list[str]:
        """Each is returned once. A slow client cannot mistake a move for two copies: see Copy."""
        with self.lock:
            found, self.violations = self.violations, []
            found += [f"two copies have answered, on {one.host} and {other.host}"
                      for one, other in itertools.combinations(self.copies.values(), 2)
                      if one.first_answered < other.last_sent and other.first_answered < one.last_sent]
            self.copies = {name: copy for name, copy in self.copies.items() if copy.last_sent == self.sent}
        return sorted({*found})
