"""`raftctl exec` in the tests: start it, and find its processes by a mark in their environment."""
import os
import pathlib
import re
import signal
import socket
import subprocess
import time
import uuid
from typing import NamedTuple

import harness
from harness import timeout_for, wait_until
from views import leader_of

STUBBORN = ("sh", "-c", "trap '' TERM; sleep 1d & sleep 1d")
MARK = "RAFTD_TEST_MARK"
# Only these are parsed, because tests scan all processes again and again. While bash imports one, a zero replaces "=".
VARIABLE = re.compile(rb"(RAFTD_(?:TEST_MARK|FENCE|NODE_ID))[=\0]([^\0]*)")
LOOK_S = 0.03  # one scan takes less, unless the machine is busy

LOST, WAITED, FAILED, NOT_RUNNABLE, NOT_FOUND = 75, 124, 125, 126, 127


def claims_expire(timeout_s=harness.ELECTION_TIMEOUT_S):
    """Wait until all earlier claims have expired. The answer to `status` is a claim, too, and is
    never released early. `timeout_s` is the election timeout of the cluster."""
    time.sleep(timeout_s)


def family(pid: int) -> list[int]:
    """This process and its descendants."""
    try:
        children = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    except OSError:
        return []
    return [pid, *(each for child in children for each in family(int(child)))]


def told_of(node):
    """What the leader knows of this member."""
    return next(m for m in leader_of(node.cluster).ok("members")["members"] if m["id"] == node.id)


def list_applications(cluster, names):
    """Sets [cluster] applications, and reloads each node that runs."""
    cluster.options = {**cluster.options, "cluster.applications": names}
    for node in cluster.running():
        node.write_conf()
        node.ok("reload")


def open_stream(stack, node, name=""):
    """Opens the stream of a sidecar, which need not be an application."""
    stream = stack.enter_context(socket.socket(socket.AF_UNIX))
    stream.connect(str(node.http_sock))
    stream.sendall(f"GET /v1/watch?application{name and '&name='}{name} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
    assert stream.recv(15) == b"HTTP/1.1 200 OK"
    return stream


def announce(stack, node, name):
    """Opens the stream of a sidecar whose name is listed, and waits until the leader knows of it."""
    def is_known():
        return any(row["name"] == name and node.id in (row["runs_on"], *row["waits_on"])
                   for row in leader_of(node.cluster).get("/v1/overview").obj["status"]["applications"])

    stream = open_stream(stack, node, name)
    wait_until(is_known, 10, f"the leader knows of {name} on n{node.id}")
    return stream


class Command(NamedTuple):
    """A process that a `raftctl exec` has started, or a descendant of one."""
    pid: int
    mark: str
    node: int
    fence: int
    group: int


class Scanner:
    """Finds the processes that have one of these marks, because other tests run on this machine,
    too. A process with a mark and without a fence is raftctl itself, or its guardian."""

    def __init__(self, marks):
        self.marks = marks
        self.strangers = set()

    @staticmethod
    def environment(pid: int) -> bytes:
        """Empty if the process has ended or is a kernel thread."""
        try:
            with open(f"/proc/{pid}/environ", "rb", buffering=0) as file:
                return file.read()
        except OSError:
            return b""

    def scan(self):
        """(commands, pids of raftctls and guardians)"""
        pids = {int(name) for name in os.listdir("/proc") if name.isdigit()}
        self.strangers &= pids
        commands, others = [], []
        for pid in pids - self.strangers:
            text = self.environment(pid)
            env = {name.decode(): value.decode(errors="replace") for name, value in VARIABLE.findall(text)}
            if env.get(MARK) not in self.marks:
                if text:  # perhaps a raftctl before its execve(); its commands have the mark from their fork on
                    self.strangers.add(pid)
            elif "RAFTD_FENCE" in env:
                commands += self.command(pid, env)
            else:
                others.append(pid)
        return commands, others

    @staticmethod
    def command(pid, env):
        """A list of one command, or an empty list if the process has ended."""
        try:
            return [Command(pid, env[MARK], int(env["RAFTD_NODE_ID"]), int(env["RAFTD_FENCE"]), os.getpgid(pid))]
        except ProcessLookupError:
            return []


def comm(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/comm").read_text().strip()
    except OSError:
        return ""


class Exec:
    """One `raftctl exec`, or `raftctl lock` if a lock is named."""
    count = 0
    marks = set()  # of all of them

    def __init__(self, node, *command, options=(), prefix=(), mark=None, env=None, lock=None,
                 program=harness.RAFTCTL, **popen):
        Exec.count += 1
        self.node = node
        self.mark = mark or uuid.uuid4().hex
        self.shares_mark = bool(mark)
        self.marks.add(self.mark)
        self.err_path = node.dir / f"exec{Exec.count}.err"
        self.out_path = node.dir / f"exec{Exec.count}.out"
        popen = {"stdin": subprocess.DEVNULL, "start_new_session": True, **popen}  # as a service: no terminal
        with open(self.err_path, "wb") as err, open(self.out_path, "wb") as out:
            self.process = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", *prefix, program, "-s", node.sock,
                 *(["exec"] if lock is None else ["lock", lock]), *options, "--", *command],
                env={**os.environ, **(env or {}), MARK: self.mark}, **{"stdout": out, "stderr": err, **popen})
        self.pid = self.process.pid

    # ---- What runs ----

    def commands(self):
        return Scanner({self.mark}).scan()[0]

    def has_program(self):
        """Has the guardian forked the program? A move may return from then on. commands() finds the program later,
        after its execve()."""
        return any(comm(pid) == "exec-guard" and family(pid)[1:] for pid in family(self.pid))

    def running(self, count=1, seconds=10):
        """Wait until this many processes of the command run, and return them."""
        def enough():
            if self.process.poll() is not None:
                raise AssertionError(f"raftctl exec ended with {self.process.returncode}: {self.err}")
            found = self.commands()
            return found if len(found) >= count else None
        return wait_until(enough, seconds, f"{count} processes of the command")

    def gone(self, seconds=10):
        """Wait until no process of the command is left. Returns the time in s, without the periods
        in which this test did not run either, because the load of the machine is not under test."""
        began = last = time.monotonic()
        stalled = 0
        while self.commands():
            now = time.monotonic()
            stalled += max(0, now - last - LOOK_S)
            last = now
            if now - began > timeout_for(seconds):
                raise AssertionError(f"of the command is left, after {now - began:.1f} s: {self.commands()}")
        stalled += max(0, time.monotonic() - last - LOOK_S)
        return time.monotonic() - began - stalled

    @property
    def guardian(self):
        path = pathlib.Path(f"/proc/{self.pid}/task/{self.pid}/children")
        return next(int(pid) for pid in path.read_text().split() if comm(pid) == "exec-guard")

    # ---- raftctl itself ----

    def signal(self, number):
        os.kill(self.pid, number)

    def wait(self, seconds=10):
        """Its exit status; negative: the signal that ended it."""
        status = self.process.wait(timeout_for(seconds))
        self.node.cluster.check_text("raftctl exec", self.err_path.read_bytes())
        return status

    @property
    def err(self):
        return self.err_path.read_text()

    @property
    def out(self):
        return self.out_path.read_text()

    def said(self, words, seconds=10):
        wait_until(lambda: words in self.err, seconds, f"raftctl exec says {words!r}")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            self.signal(signal.SIGCONT)
            self.process.kill()
            self.process.wait()
        commands, guardians = Scanner({self.mark}).scan()
        # A guardian that cannot reach raftd would try for a minute. A shared mark has those of others, too.
        for pid in [command.pid for command in commands] + ([] if self.shares_mark else guardians):
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                pass


def processes(job):
    """Of raftctl, its helpers, and all that they have started."""
    commands, helpers = Scanner({job.mark}).scan()
    return [command.pid for command in commands] + helpers


def on_sigterm(action, ready=":"):
    """A shell script that runs `ready`, waits for SIGTERM, and then runs `action`. It kills its `sleep` itself, because
    a child that the shell has just forked still has the trap's handler, and so loses the signal."""
    return f"trap 'kill -9 $! 2>&-; {action}' TERM; {ready}; sleep 1d & wait"


def run(node, *command, options=(), **rest):
    with Exec(node, *command, options=options, **rest) as job:
        status = job.wait()
        assert not job.commands()
        return status, job.out, job.err


def give_up(node, ms, *options, **rest):
    """Run with --wait-timeout, and with a longer one if raftd did not answer in time."""
    result = run(node, "true", options=[*options, "--wait-timeout", f"{ms}ms"], **rest)
    return give_up(node, 2 * ms, *options, **rest) if result[0] == FAILED and ms < 5000 else result
