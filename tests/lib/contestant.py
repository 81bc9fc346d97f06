"""A process that waits for a lock in a control group, and the moment at which it begins to work."""
import select
import subprocess
import time
from collections.abc import Sequence
from typing import Self

from cgroups import Group

WORK = ["sh", "-c", "echo && exec sleep infinity"]  # the command under a lock


class Contestant:
    """Runs `words` in the group. They print a line when they hold the lock. Leaving `with` empties the group."""

    def __init__(self, group: Group, words: Sequence[object]) -> None:
        self.group = group
        self.started = time.monotonic()
        self.process = subprocess.Popen(group.command(*words), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                        stderr=subprocess.DEVNULL)

    def works(self, seconds: float = 0) -> bool:
        """Waits for its line for so long."""
        assert self.process.stdout
        poll = select.poll()
        poll.register(self.process.stdout, select.POLLIN)
        events = poll.poll(1000 * seconds)
        assert not events or events[0][1] & select.POLLIN, f"{self.process.args!r} ended with {self.process.wait()}"
        return bool(events)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.group.kill()
        self.group.wait_for("populated 0")
        self.process.kill()  # it may not have entered the group yet
        self.process.communicate()
