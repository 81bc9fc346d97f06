"""Detects two copies of a program by a file lock, so no overlap is too short to be seen.

Each copy locks one file before it does anything else, and its children inherit the descriptor. The kernel keeps the
lock until the last of these processes has ended. So a frozen copy counts, and so does a child that has outlived its
parent, raftctl and the guardian. Only copies may lock the file: a probe would look like a copy to the next one."""
import pathlib
import threading
import time
from typing import NamedTuple

# For bash, with the host in $0 and the directory in $1. A signal that ends flock is not a conflict.
PROLOGUE = """
directory=$1
note() {{ echo "$1 $0 ${{RAFTD_FENCE-0}} $$ ${{EPOCHREALTIME/,/.}}" >>"$directory/copies.log"; }}
lock() {{
    flock --conflict-exit-code 9 --timeout "$1" 9
    case $? in 0) note locked ;; 9) false ;; *) exit ;; esac
}}
exec 9>>"$directory/running"
note started
lock 0 || {{ note busy; lock {patience_s:g} || note timeout; }}"""


class Start(NamedTuple):
    host: int
    fence: int
    pid: int
    at: float  # as time.time()

    def __str__(self) -> str:
        clock = f"{time.strftime('%T', time.gmtime(self.at))}.{int(self.at % 1 * 1000):03d}"
        return f"n{self.host} with fence {self.fence} (process {self.pid}, started at {clock} UTC)"


class Finding(NamedTuple):
    start: Start
    text: str


class Copies:
    """The starts of one program. `patience_s` is for `raftctl exec`, whose claim belongs to the host: the next copy
    on the same host may have the same fence, and the previous one has this long to end."""

    def __init__(self, directory: pathlib.Path, patience_s: float = 0) -> None:
        directory.mkdir(exist_ok=True)
        self.directory, self.patience_s = directory, patience_s
        self.prologue = PROLOGUE.format(patience_s=patience_s)
        self.log = directory / "copies.log"
        self.log.touch()
        self.offset = 0  # in the log
        self.reading = threading.Lock()
        self.started: list[Start] = []
        self.suspects: list[Start] = []  # the last copy that got the file lock, and all later ones
        self.by_pid: dict[int, Start] = {}
        self.found: list[Finding] = []

    def command(self, host: int, *words: str) -> list[str]:
        """A command line that locks the file and then becomes `words`, with the same process id."""
        return ["bash", "-c", f'{self.prologue}; exec "${{@:2}}"', str(host), str(self.directory), *words]

    def excuse(self) -> None:
        """The copy that runs now does not count any more, because the next one locks a new file."""
        (self.directory / "running").unlink()

    def take_start(self, start: Start) -> None:
        for last in self.started[-1:]:
            may_repeat = self.patience_s and start.host == last.host
            if start.fence < last.fence or start.fence == last.fence and not may_repeat:
                self.found.append(Finding(start, f"a fence did not grow: {start} followed {last}"))
        self.by_pid[start.pid] = start
        self.started.append(start)
        self.suspects.append(start)

    def take(self, event: str, start: Start) -> None:
        others = [each for each in self.suspects if each != start]
        is_tolerated = self.patience_s and {each.host for each in others} == {start.host}
        names = " or ".join(map(str, others[-3:])) or "another copy"
        if event == "locked":
            self.suspects = [start, *(each for each in others if each.at > start.at)]
        elif event == "busy" and not is_tolerated:
            self.found.append(Finding(start, f"two copies: {start} began while {names} ran"))
        elif event == "timeout" and is_tolerated:
            self.found.append(Finding(start, f"two copies: {names} ran for {self.patience_s:g} s beside {start}"))

    def read(self) -> None:
        with self.reading, open(self.log, "rb") as log:
            log.seek(self.offset)
            for line in log:
                if not line.endswith(b"\n"):
                    break
                self.offset += len(line)
                event, host, fence, pid, at = line.decode().split()
                if event == "started":
                    self.take_start(Start(int(host), int(fence), int(pid), float(at)))
                else:
                    self.take(event, self.by_pid[int(pid)])

    def starts(self) -> list[Start]:
        self.read()
        return list(self.started)

    def findings(self) -> list[Finding]:
        self.read()
        return list(self.found)

    def violations(self) -> list[str]:
        return [finding.text for finding in self.findings()]
