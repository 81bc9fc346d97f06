"""A test either checks an order of events, or has the marker `timed`. This module is also a plugin of pytest.

A test without the marker has to pass on a busy machine. So each of its deadlines is at least LONG_WAIT_S, and it sets
no upper bound on a duration. A timed test, a campaign and a benchmark keep the deadlines that they state."""
import time
from typing import Any

import harness

# A timeout that must not end a wait has to be longer than this. The 90 s of a planned stop are.
LONG_WAIT_S = 60
DIRECTORIES = [harness.ROOT / "tests" / name for name in ("cluster", "apps", "release")]


def pytest_runtest_protocol(item: Any) -> None:
    waits_long = not item.get_closest_marker("timed") and any(map(item.path.resolve().is_relative_to, DIRECTORIES))
    harness.shortest_deadline_s = LONG_WAIT_S if waits_long else 0


def require_timed() -> None:
    """Fails a test without the marker. A helper that sets an upper bound on a duration calls this."""
    assert not harness.shortest_deadline_s, "an upper bound on a duration needs the marker timed"


class Stopwatch:
    """Checks a lower bound on the time since its creation, which a busy machine cannot violate."""

    def __init__(self) -> None:
        self.began = time.monotonic()

    def has_passed(self, seconds: float) -> bool:
        return time.monotonic() - self.began >= seconds
