"""Processes with a clock of their own, such as calls of `raftctl once`."""
import glob
import os
import subprocess
import time

from harness import SLOWDOWN, WITH_PARENT, Node

DAY = 86400
MONDAY = 20458 * DAY  # 5 January 2026, 00:00 UTC


def faked(time_spec: str) -> dict[str, str]:
    """The environment of a process whose clocks libfaketime sets. The command faketime would stay as its parent, and
    get its signals. It also fails if an earlier process with its id has left a semaphore in /dev/shm."""
    library = glob.glob("/usr/lib*/**/faketime/libfaketime.so.1") + glob.glob("/usr/lib*/faketime/libfaketime.so.1")
    return {**os.environ, "LD_PRELOAD": library[0], "FAKETIME": time_spec, "FAKETIME_DISABLE_SHM": "1"}


def clock_at(seconds: float) -> dict[str, str]:
    """The environment of a process whose wall clock shows this time now."""
    return {**faked(f"{seconds - time.time():+.3f}"), "FAKETIME_DONT_FAKE_MONOTONIC": "1"}


class Timer(subprocess.Popen[str]):
    """`raftctl once` with these words, at this time of its clock."""

    def __init__(self, node: Node, at: float, *words: object, zone: str = "UTC") -> None:
        command = node.command("once", "--value", f"host{node.id}", *words, as_json=False,
                               timeout=None if "--timeout" in words else f"{10 * SLOWDOWN:g}s")
        clock = {**clock_at(at), "TZ": zone}
        # Only raftctl loads the library, because a process that executes another program leaves that semaphore.
        super().__init__([*WITH_PARENT, "env", f"LD_PRELOAD={clock.pop('LD_PRELOAD')}", *command], env=clock,
                         stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                         start_new_session=True)

    def result(self) -> tuple[int, str]:
        output = self.communicate(timeout=120 * SLOWDOWN)[0]
        return self.returncode, output
