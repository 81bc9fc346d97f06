"""The file lock by which the campaigns detect two copies (copies.py) has to fire, and only for an overlap."""
import contextlib
import os
import pathlib
import signal
import subprocess
import uuid
from collections.abc import Callable, Iterator

import lock_rounds
import pytest
from copies import Copies
from exec_jobs import MARK, Exec, Scanner
from harness import Cluster, wait_until


@contextlib.contextmanager
def copy(copies: Copies, host: int, fence: int, script: str = "echo; exec sleep 60") -> Iterator[int]:
    """Yields its process id when the script has printed a line. The end of the block waits for all its processes."""
    with subprocess.Popen(copies.command(host, "sh", "-c", script), env={**os.environ, "RAFTD_FENCE": str(fence)},
                          stdout=subprocess.PIPE, start_new_session=True) as process:
        assert process.stdout
        try:
            assert process.stdout.readline()
            yield process.pid
        finally:
            os.killpg(process.pid, signal.SIGKILL)
            process.stdout.read()


def run(copies: Copies, host: int, fence: int) -> list[str]:
    """Runs a copy that ends at once. Returns the kinds of all violations."""
    subprocess.run(copies.command(host, "true"), env={**os.environ, "RAFTD_FENCE": str(fence)}, check=True)
    return [text.partition(":")[0] for text in copies.violations()]


@pytest.mark.parametrize("patience_s, host, fence, grows", [
    (0, 2, 8, True), (0, 1, 7, False), (0, 2, 6, False), (1, 1, 7, True), (1, 2, 7, False), (1, 1, 6, False)])
def test_fences(tmp_path: pathlib.Path, patience_s: float, host: int, fence: int, grows: bool) -> None:
    copies = Copies(tmp_path, patience_s)
    assert run(copies, 1, 7) == []
    assert run(copies, host, fence) == ([] if grows else ["a fence did not grow"])


@pytest.mark.parametrize("patience_s", [0, 0.05])
@pytest.mark.parametrize("host", [1, 2])
def test_a_frozen_copy_counts(tmp_path: pathlib.Path, patience_s: float, host: int) -> None:
    copies = Copies(tmp_path, patience_s)
    with copy(copies, 1, 7) as pid:
        os.kill(pid, signal.SIGSTOP)
        assert run(copies, host, 8) == ["two copies"]
    assert f"n1 with fence 7 (process {pid}," in copies.violations()[0]


def test_a_child_that_outlives_its_copy_counts(tmp_path: pathlib.Path) -> None:
    copies = Copies(tmp_path)
    with copy(copies, 1, 7, "sleep 60 & echo") as pid:
        os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)
        assert run(copies, 2, 8) == ["two copies"]


@pytest.mark.parametrize("host, violations", [(1, []), (2, ["two copies"])])
def test_patience_is_only_for_the_same_host(tmp_path: pathlib.Path, host: int, violations: list[str]) -> None:
    copies = Copies(tmp_path, patience_s=60)
    with copy(copies, 1, 7, f"echo; until grep -q busy {copies.log}; do sleep 0.01; done"):
        assert run(copies, host, 8) == violations


@pytest.mark.smoke
def test_lock_rounds_finds_a_copy_under_another_lock(make_cluster: Callable[[int], Cluster]) -> None:
    cluster = make_cluster(1).formed()
    application = lock_rounds.Application(cluster, "mail", seed=1)
    application.start()
    try:
        wait_until(lambda: application.working(cluster[1]), 30, "the application runs")
        with Exec(cluster[1], *application.copies.command(1, "true"), lock="other") as job:
            assert job.wait() == 0
        with pytest.raises(AssertionError, match="two copies"):
            application.check()
    finally:
        application.end()


def test_the_scanner_finds_a_command_while_bash_imports_its_mark() -> None:
    """The test writes the zero that bash leaves there only for a moment."""
    mark = uuid.uuid4().hex
    with subprocess.Popen(["/bin/cat"], env={MARK: mark, "RAFTD_FENCE": "7", "RAFTD_NODE_ID": "1"},
                          stdin=subprocess.PIPE) as process:
        found = wait_until(lambda: Scanner({mark}).scan()[0], 10, "the command runs")
        environment_start = int(pathlib.Path(f"/proc/{process.pid}/stat").read_text().split()[49])
        with open(f"/proc/{process.pid}/mem", "wb", buffering=0) as memory:
            os.pwrite(memory.fileno(), b"\0", environment_start + len(MARK))
        assert pathlib.Path(f"/proc/{process.pid}/environ").read_text().startswith(f"{MARK}\0{mark}")
        assert Scanner({mark}).scan()[0] == found
