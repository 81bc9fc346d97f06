"""System calls of the unmodified raftd that fail, wait or kill, by strace.

strace counts the calls of each thread and each kind separately. With paths it counts only the calls
that touch them. A signal arrives before the call is carried out.
"""
import itertools
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time

from harness import SLOWDOWN, Node, wait_until

# For the environment of a process that may end under strace. LeakSanitizer needs ptrace itself.
NO_LEAK_CHECK = {"ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":detect_leaks=0"}


def strace_works():
    if not shutil.which("strace"):
        return False
    done = subprocess.run(["strace", "-f", "-o", "/dev/null", "true"], check=False, capture_output=True)
    return done.returncode == 0


def has_ended(pid):
    """Have all of its threads ended? While one is left, its files are open and its data directory
    is locked."""
    try:
        return all(stat.read_text().rpartition(")")[2].split()[0] in "ZX"
                   for stat in pathlib.Path(f"/proc/{pid}/task").glob("*/stat"))
    except OSError:  # one ends just now
        return False


def kill_traced(node):
    """SIGKILL, and wait for the end. strace alone would wait for the end of its delay first."""
    pid = node.pid
    node.signal(signal.SIGKILL)
    node.process.kill()
    node.kill()
    wait_until(lambda: has_ended(pid), 10, f"n{node.id} has ended")


def strace_words(inject, output, kinds=None, paths=(), all_threads=True):
    """The options of strace for `inject`; None: only record the calls."""
    words = ["strace", "-y", "-qq", "-o", output]
    words += ["-f"] if all_threads else []
    words += [f"--trace={kinds}"] if kinds else []
    words += [f"--inject={inject}"] if inject else []
    return words + [f"--trace-path={path}" for path in paths]


class Injected:
    """Runs raftd under strace from its first call on. strace ends when raftd does."""

    def __init__(self, node, inject, output="/dev/null", kinds=None, paths=(), all_threads=True):
        self.node = node
        self.env = node.env
        node.env = node.env | NO_LEAK_CHECK
        self.node.wrapper = strace_words(inject, output, kinds, paths, all_threads)

    def __enter__(self):
        return self.node

    def __exit__(self, *_):
        self.node.wrapper = []
        self.node.env = self.env


def start_held(node, call, act, undo=lambda: None):
    """Start the node, and run act() before this system call of its start returns. If the delay was
    too short, kill the node, run undo(), and try again with a longer one. Returns where the log ended
    before the last start."""
    seconds = 1
    while True:
        with Injected(node, f"{call}:delay_exit={seconds * 1000000}"):
            began, mark = time.monotonic(), node.log_mark()
            node.start(wait=False)
            act()
        if time.monotonic() < began + seconds:
            return mark
        node.kill()
        undo()
        seconds *= 2


def thread_id(node: Node, name: str) -> int:
    names = pathlib.Path(f"/proc/{node.pid}/task").glob("*/comm")
    return next(int(comm.parent.name) for comm in names if comm.read_text().strip() == name)


class Attached:
    """Attaches strace to a raftd that runs or is stopped by SIGSTOP: to the thread of that name, or to all."""

    def __init__(self, node, inject, output="/dev/null", kinds=None, paths=(), thread=None):
        self.node = node
        self.words = strace_words(inject, output, kinds, paths, all_threads=not thread)
        self.tid = thread and thread_id(node, thread)
        self.strace = None

    def is_on(self):
        """True if strace has its threads, or if the fault has already happened."""
        if self.strace.poll() is not None or not self.node.is_running():
            return not self.node.is_running()
        mine = f"TracerPid:\t{self.strace.pid}\n"
        try:
            return all(mine in status.read_text()
                       for status in pathlib.Path(f"/proc/{self.node.pid}/task").glob(f"{self.tid or '*'}/status"))
        except FileNotFoundError:  # a thread has ended
            return False

    def __enter__(self):
        self.strace = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *self.words, "-p",
                                        str(self.tid or self.node.pid)], stdin=subprocess.DEVNULL)
        wait_until(self.is_on, 10, f"strace is attached to n{self.node.id}")
        return self.node

    def __exit__(self, *_):
        if self.strace.poll() is None:
            self.strace.terminate()  # strace detaches from raftd
        try:
            self.strace.wait(2 * SLOWDOWN)
        except subprocess.TimeoutExpired:  # one of its threads was killed at that moment, and strace waits for another
            self.strace.kill()
            self.strace.wait()


def hung(node: Node) -> Attached:
    """No sync of the node ends within this context."""
    return Attached(node, "fdatasync:delay_enter=600000000")


CALL = re.compile(r"^(\d*) *(\w+)\((.*)")


def calls_on(output, directory):
    """(thread, kind, line) of each call in strace's output that touches the directory."""
    for line in pathlib.Path(output).read_text(errors="replace").splitlines():
        match = CALL.match(line)
        if match and re.search(re.escape(str(directory)) + r"(?=[/>\"])", match.group(3)):
            yield match.groups()


def left_in_a_call(output: pathlib.Path) -> bool:
    """Did strace detach in the middle of a call? If it was injecting an error, the call fails with ENOSYS."""
    last = {}
    for line in output.read_text(errors="replace").splitlines():
        if match := re.match(r"(\d*) *(\w+\(|<\.\.\. )", line):
            last[match[1]] = line
    return any(line.endswith(("<unfinished ...>", "<detached ...>")) for line in last.values())


def kills_at_each(calls, output):
    """Yields the words before a command that kill it at one of these system calls, each time one call later. It goes
    on with the next kind when a run was not killed. strace counts for each process, so children are killed too."""
    for call in calls:
        for step in itertools.count(1):
            yield ["strace", "-f", "-o", output, "-e", f"trace={call}", "-e", f"inject={call}:signal=KILL:when={step}"]
            if not was_killed(output):
                break


def was_killed(output):
    return "killed by SIGKILL" in output.read_text()
