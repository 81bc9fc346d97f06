"""Control groups (cgroup2) that a test makes, fills and kills, as systemd does with a unit."""
import contextlib
import itertools
import os
import pathlib
import re
import time
from collections.abc import Iterator
from typing import Self

from harness import SLOWDOWN, wait_until

MOUNT = next((each for each in map(pathlib.Path, ("/sys/fs/cgroup", "/sys/fs/cgroup/unified"))
              if (each / "cgroup.procs").exists()), None)
NUMBERS = itertools.count()


def own_group() -> str:
    lines = pathlib.Path("/proc/self/cgroup").read_text().splitlines()
    return next(line[3:] for line in lines if line.startswith("0::")).strip("/")


def why_unavailable() -> str | None:
    """The reason for skipping a test that needs a Group, or None."""
    if not MOUNT:
        return "cgroup2 is not mounted"
    try:
        with Group() as group:
            return None if (group.directory / "cgroup.kill").exists() else "the kernel has no cgroup.kill"
    except OSError as error:
        return f"no control group can be made: {error}"


def entering(directory: pathlib.Path) -> list[str]:
    """The words before a command that run it in this group."""
    return ["sh", "-c", 'echo 0 > "$0" && exec "$@"', str(directory / "cgroup.procs")]


class Group:
    """A new group below `parent`, or below that of this process. Leaving `with` kills and removes it."""

    def __init__(self, parent: "Group | None" = None, name: str = "") -> None:
        assert MOUNT
        above = parent.path if parent else own_group()
        name = name or f"raftd-test-{os.getpid()}-{next(NUMBERS)}"
        self.path = f"{above}/{name}".lstrip("/")  # as lease_cgroup wants it
        self.directory = MOUNT / self.path
        self.make()

    def make(self) -> None:
        self.directory.mkdir()

    def command(self, *words: object) -> list[str]:
        """A command line that enters the group and then becomes `words`, with the same process id."""
        return [*entering(self.directory), *map(str, words)]

    def add(self, pid: int) -> None:
        (self.directory / "cgroup.procs").write_text(str(pid))

    def pids(self) -> list[int]:
        return [int(each) for each in (self.directory / "cgroup.procs").read_text().split()]

    def wait_for(self, event: str) -> None:
        deadline = time.monotonic() + 30 * SLOWDOWN
        while event not in (self.directory / "cgroup.events").read_text():
            assert time.monotonic() < deadline, f"{self.path} does not report {event}"
            time.sleep(0.002)

    def freeze(self, frozen: bool = True) -> None:
        (self.directory / "cgroup.freeze").write_text(str(int(frozen)))
        self.wait_for(f"frozen {int(frozen)}")

    def kill(self) -> None:
        """Sends SIGKILL to all its processes, and does not wait."""
        (self.directory / "cgroup.kill").write_text("1")

    def remove(self) -> None:
        """Kills its processes first. Groups below it must have been removed."""
        if self.directory.exists():
            if "populated 1" in (self.directory / "cgroup.events").read_text():
                self.kill()
                self.wait_for("populated 0")
            self.directory.rmdir()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.remove()


def cpu_quota(percent: int, weight: int) -> contextlib.AbstractContextManager[list[str]]:
    """A limited() group with this CPUQuota= and CPUWeight=, and a period of 10 ms."""
    return limited("cpu", {"cpu.max": f"{100 * percent} 10000", "cpu.weight": weight},
                   {"cpu.cfs_period_us": 10000, "cpu.cfs_quota_us": 100 * percent, "cpu.shares": 1024 * weight // 100})


def memory_limit(size: int) -> contextlib.AbstractContextManager[list[str]]:
    """A limited() group with this many bytes of memory, which include its cached files, and without swapping."""
    return limited("memory", {"memory.max": size, "memory.swap.max": 0},
                   {"memory.limit_in_bytes": size, "memory.swappiness": 0})


@contextlib.contextmanager
def limited(controller: str, version_2: dict[str, object], version_1: dict[str, object]) -> Iterator[list[str]]:
    """The words before a command that run it in a new group below that of this process, whose files have these values.
    OSError: none can be made. With cgroup2, only the root group has processes and passes the controller on."""
    old = re.search(rf":{controller}(?:,cpuacct)?:/(.*)", pathlib.Path("/proc/self/cgroup").read_text())
    above = f"{controller}/{old[1]}" if old else own_group()
    values = version_1 if old else version_2
    directory = pathlib.Path("/sys/fs/cgroup", above, f"raftd-test-{os.getpid()}-{next(NUMBERS)}")
    directory.mkdir()
    try:
        for name, value in values.items():
            (directory / name).write_text(str(value))
        yield entering(directory)
    finally:
        wait_until(lambda: not (directory / "cgroup.procs").read_text(), 30, "the group is empty")
        directory.rmdir()
