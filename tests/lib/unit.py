"""A service as systemd runs it with Restart=always, KillMode=mixed and the default RestartSec."""
import pathlib
import signal
import subprocess
import threading
from collections.abc import Sequence
from typing import Self

from cgroups import Group
from harness import WITH_PARENT

RESTART_S = 0.1


class Unit:
    """When the main process has ended and `stop_s` have passed, as for an ExecStop that sleeps, the rest of the control
    group is killed. Each start has a new group."""

    def __init__(self, words: Sequence[object], log: pathlib.Path, stop_s: float = 0) -> None:
        self.words, self.log, self.stop_s = words, log, stop_s
        self.group: Group | None = None
        self.process: subprocess.Popen[bytes] | None = None
        self.lock = threading.Lock()  # for the two above
        self.stopping = threading.Event()
        self.thread: threading.Thread | None = None

    def start(self) -> None:
        self.stopping.clear()
        self.thread = threading.Thread(target=self.keep_running, daemon=True)
        self.thread.start()

    def keep_running(self) -> None:
        while process := self.launch():
            process.wait()
            self.stopping.wait(self.stop_s)
            with self.lock:
                assert self.group
                self.group.remove()
                self.group = self.process = None
            self.stopping.wait(RESTART_S)

    def launch(self) -> subprocess.Popen[bytes] | None:
        with self.lock, open(self.log, "ab") as log:
            if not self.stopping.is_set():
                self.group = Group()
                self.process = subprocess.Popen(self.group.command(*WITH_PARENT, *self.words), stdin=subprocess.DEVNULL,
                                                stdout=log, stderr=log, start_new_session=True)
            return self.process

    def signal(self, number: int) -> None:
        """Only to the main process."""
        with self.lock:
            if self.process:
                self.process.send_signal(number)

    def freeze(self, frozen: bool = True) -> None:
        with self.lock:
            if self.group:
                self.group.freeze(frozen)

    def kill(self) -> None:
        """All its processes. It starts again."""
        with self.lock:
            if self.group:
                self.group.kill()
        self.signal(signal.SIGKILL)  # it may not have entered the group yet

    def stop(self) -> None:
        """Kills all its processes. It does not start again."""
        self.stopping.set()
        self.kill()
        if self.thread:
            self.thread.join()

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()
