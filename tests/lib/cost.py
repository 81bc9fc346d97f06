"""The cost of something for a raftd: memory, processor time and descriptors, as the kernel reports
them."""
import contextlib
import os
import pathlib
import subprocess
import threading
import time
from typing import Any, Self

from harness import RAFTD, SLOWDOWN, wait_until

MIB = 1 << 20
HAS_SANITIZER = SLOWDOWN > 1 and b"san_init" in RAFTD.read_bytes()  # __asan_init or __tsan_init
MEMORY_FACTOR = SLOWDOWN if HAS_SANITIZER else 1
KEPT_BY_SANITIZER = 384 * MIB if HAS_SANITIZER else 0  # of what was freed


def shorten_quarantine(*nodes: Any) -> None:
    """Makes AddressSanitizer reuse freed memory, from the next start on. Otherwise it holds back up to 500 MiB of the
    heap, and 10 MiB of stack frames."""
    for node in nodes:
        node.env["ASAN_OPTIONS"] = (os.environ.get("ASAN_OPTIONS", "") +
                                    ":quarantine_size_mb=1:detect_stack_use_after_return=0")


def _field_bytes(status: str, name: str) -> int:
    return int(status.partition(f"{name}:")[2].split()[0]) * 1024


def _status_bytes(node: Any, name: str) -> int:
    return _field_bytes(pathlib.Path(f"/proc/{node.pid}/status").read_text(), name)


def anonymous_bytes(node):
    return _status_bytes(node, "RssAnon")


def resident_bytes(node: Any) -> int:
    return _status_bytes(node, "VmRSS")


def peak_bytes(node: Any) -> int:
    return _status_bytes(node, "VmHWM")


class Peaks:
    """The most memory that a process, or one of its children, has had during a `with` block, in bytes.

    The kernel records the peak of the resident memory, but not of its anonymous part, so that is read every 2 ms.
    `is_new` includes the time since the start of the process. Children are not added up, because they share pages."""

    def __init__(self, pid: int, is_new: bool = False) -> None:
        self.pid, self.anonymous, self.resident = pid, 0, 0
        self._ends = threading.Event()
        self._thread = threading.Thread(target=self._sample_until_end)
        if not is_new:
            pathlib.Path(f"/proc/{pid}/clear_refs").write_text("5")

    def _sample(self, pid: int) -> None:
        with contextlib.suppress(OSError, IndexError):  # the process has ended
            status = pathlib.Path(f"/proc/{pid}/status").read_text()
            self.anonymous = max(self.anonymous, _field_bytes(status, "RssAnon"))
            self.resident = max(self.resident, _field_bytes(status, "VmHWM"))
            for child in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
                self._sample(int(child))

    def _sample_until_end(self) -> None:
        while not self._ends.wait(0.002):
            self._sample(self.pid)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ends.set()
        self._thread.join()
        self._sample(self.pid)


def peaks_of_command(words: list[Any], env: dict[str, str] | None = None) -> Peaks:
    """Runs a command, which has to succeed."""
    with subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, env=env) as process:
        with Peaks(process.pid, is_new=True) as peaks:
            errors = process.communicate()[1]
    assert process.returncode == 0, (words, process.returncode, errors)
    return peaks


def cpu_seconds(node):
    fields = pathlib.Path(f"/proc/{node.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def descriptors(node):
    return len(os.listdir(f"/proc/{node.pid}/fd"))


def cpu_share(nodes, seconds):
    """The share of one core that the busiest of these nodes uses during this time."""
    before, began = [cpu_seconds(n) for n in nodes], time.monotonic()
    time.sleep(seconds)
    took = time.monotonic() - began
    return max(cpu_seconds(n) - b for n, b in zip(nodes, before)) / took


class Cost:
    """The cost for these nodes of a `with` block. At its end, each node may have grown by at most
    `memory` bytes of anonymous memory and `space` bytes of address space (also unused space
    counts), and has to have closed the additional descriptors. Prints the figures; pytest shows
    them with -s."""

    def __init__(self, nodes, memory=4 * MIB, space=32 * MIB):
        self.nodes = nodes
        self.memory = memory + KEPT_BY_SANITIZER
        self.space = 1 << 40 if HAS_SANITIZER else space  # sanitizers map a lot of memory
        self.most = self.most_space = 0
        self.before = []

    @staticmethod
    def look(node):
        return {"memory": anonymous_bytes(node), "space": _status_bytes(node, "VmSize"),
                "peak": _status_bytes(node, "VmPeak"), "cpu": cpu_seconds(node), "fds": descriptors(node)}

    def sample(self):
        """Measure now, when the cost may be highest."""
        for node, before in zip(self.nodes, self.before):
            now = self.look(node)
            self.most = max(self.most, now["memory"] - before["memory"])
            self.most_space = max(self.most_space, now["space"] - before["space"], now["peak"] - before["peak"])

    def __enter__(self):
        self.before = [self.look(n) for n in self.nodes]
        return self

    def __exit__(self, kind, *_):
        if kind:
            return
        self.sample()
        for node, before in zip(self.nodes, self.before):
            wait_until(lambda n=node, most=before["fds"] + 2: descriptors(n) <= most, 10,
                       f"n{node.id} gives descriptors back")
            now = self.look(node)
            print(f"\nn{node.id}: anonymous memory {(now['memory'] - before['memory']) // 1024:+d} KiB, "
                  f"CPU {now['cpu'] - before['cpu']:.2f} s, descriptors {before['fds']} -> {now['fds']}", end="")
        print(f"; of all at most: memory {self.most // 1024:+d} KiB, "
              f"address space {self.most_space // 1024:+d} KiB", end="")
        assert self.most_space <= self.space, f"{self.most_space} bytes of address space more"
        assert self.most <= self.memory, f"{self.most} bytes more"
