"""The time of requests for a lock that has many other keys under its name."""
import pathlib
import time
from typing import Any

from admin_socket import AdminSocket, Request
from harness import wait_until

NAME = "jobs"
TTL_MS = 3600_000
OPEN_MAX = 250  # requests on one connection


class Lock:
    """Holds the lock, through the admin socket at this path."""

    def __init__(self, path: pathlib.Path) -> None:
        self.client = AdminSocket(path)
        self.keys = 0
        wait_until(lambda: bool(self.ask(("status", {})).get("level") == 2), 15, "level 2")
        lease = int(self.ask(("add-lease", {"ttl_ms": TTL_MS}))["lease"], 16)
        self.fence = self.ask(("enter-lock", {"key": NAME, "lease": lease}))["revision"]

    def ask(self, *requests: Request) -> Any:
        """Returns the last answer."""
        self.client.send(*requests)
        replies = [self.client.reply() for _ in requests]
        for code, text, _ in replies:
            if code:
                raise SystemExit(f"bench: {requests[0][0]}: {text}")
        return replies[-1][2]

    def fill(self, keys: int) -> None:
        """Adds keys with a TTL, until there are so many."""
        for at in range(self.keys, keys, OPEN_MAX):
            self.ask(*(("put-leased", {"key": f"{NAME}/{i}", "value": "v", "ttl_ms": TTL_MS})
                       for i in range(at, min(at + OPEN_MAX, keys))))
        self.keys = keys

    def microseconds(self, what: str) -> int:
        put = {"key": "result", "value": "v", "lock": NAME, "fence": self.fence}
        requests: dict[str, Request] = {"fenced put": ("put-locked", put), "holder": ("holder", {"key": NAME})}
        began = time.monotonic()
        self.ask(requests[what])
        return int((time.monotonic() - began) * 1e6)


def measure(locks: list[Lock], what: str, seconds: int) -> list[list[int]]:
    """The samples of each lock. The locks take turns, so that other load on the machine hits all alike."""
    samples: list[list[int]] = [[] for _ in locks]
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for lock, own in zip(locks, samples):
            own.append(lock.microseconds(what))
    return samples
