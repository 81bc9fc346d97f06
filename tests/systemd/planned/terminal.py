"""An operator who types one step on one host."""
import contextlib
import os
import pathlib
import re
import signal
import subprocess
import tempfile
from typing import NamedTuple

import reboots
from harness import SLOWDOWN
from hosts import Host, wait_until
from planned.cluster import Cluster, as_new_node
from planned.steps import Step

TIMEOUT = f"--timeout {15 * SLOWDOWN:g}s"
TURN_S = 150 + 30 * SLOWDOWN  # of one member. `maintain` may wait for 2 minutes for keys that do not return


class Interruption(NamedTuple):
    after_s: float
    signal: signal.Signals


class Act(NamedTuple):
    step: Step
    host: Host
    other: Host
    interruption: Interruption | None = None

    def __str__(self) -> str:
        cut = self.interruption
        return f"{self.step.name} on {self.host}" + (f" ({cut.signal.name} after {cut.after_s:g} s)" if cut else "")


class Outcome(NamedTuple):
    """Of the last line that was typed."""
    line: str
    status: int | None  # None: it did not end
    output: str
    was_interrupted: bool = False

    def __str__(self) -> str:
        ending = "does not end" if self.status is None else f"exit {self.status}"
        return f"`{self.line}`: {ending}: {' | '.join(self.output.splitlines()[-3:])}"


def send(process: subprocess.Popen[bytes], number: int) -> None:
    """The command is the child of nsenter."""
    with contextlib.suppress(OSError):
        for pid in pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split():
            os.kill(int(pid), number)


def status_within(process: subprocess.Popen[bytes], seconds: float) -> int | None:
    with contextlib.suppress(subprocess.TimeoutExpired):
        return process.wait(seconds)
    return None


def type_line(host: Host, line: str, seconds: float, interruption: Interruption | None = None,
              shell: list[str] | None = None) -> Outcome:
    """A `shell` gets the line as it is. Otherwise the line is one command, and raftctl gets more time."""
    patient = re.sub("^raftctl", f"raftctl {TIMEOUT}", line)
    command = host.command("env", "--default-signal", *([*shell, line] if shell else ["sh", "-c", f"exec {patient}"]))
    with tempfile.TemporaryFile("w+") as output, \
            subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output) as process:
        was_interrupted = False
        if interruption and status_within(process, interruption.after_s) is None:
            send(process, interruption.signal)
            was_interrupted = True
        status = status_within(process, seconds)
        send(process, signal.SIGKILL)
        output.seek(0)
        return Outcome(line, status, output.read(), was_interrupted)


def await_return(cluster: Cluster, host: Host, boots: int) -> None:
    """The host has booted, its shutdown has not hung, and its maintenance has ended."""
    wait_until(lambda: cluster.boots[host] > boots, TURN_S / SLOWDOWN, f"{host} reboots")
    killed = host.run("journalctl", "-b", "-1", "-q", "-o", "cat", "-g", "timed out. Killing", "_PID=1", check=False)
    if killed:
        raise AssertionError(f"the shutdown of {host} has hung: {killed.splitlines()[0]}")
    try:
        wait_until(lambda: not (host.root / reboots.RECORD).exists(), TURN_S / SLOWDOWN, "the record is gone")
    except AssertionError as error:
        said = host.journal("raftd-maintain").splitlines()[-1:]
        raise AssertionError(f"the maintenance of {host} does not end after the boot: {said}") from error


def perform(cluster: Cluster, act: Act, turns: int) -> Outcome:
    """Stops at the first line that fails. `turns` members may go before this step ends."""
    boots = cluster.boots[act.host]
    for template in act.step.lines:
        line = template.format(host=act.host, other=act.other, new=as_new_node(cluster.hosts[-1]))
        outcome = type_line(act.host, line, turns * TURN_S, act.interruption if line.startswith("raftctl") else None)
        if act.step.reboots and outcome.status is not None and is_going_down(cluster, act.host, boots, outcome):
            await_return(cluster, act.host, boots)
            return outcome._replace(status=0)
        if outcome.status != 0:
            break
    return outcome


def is_going_down(cluster: Cluster, host: Host, boots: int, outcome: Outcome) -> bool:
    """The shutdown may end the command that has asked for it."""
    state = host.run("systemctl", "is-system-running", check=False).strip() if host.init else ""
    return outcome.status == 0 or state not in ("running", "degraded") or cluster.boots[host] > boots
