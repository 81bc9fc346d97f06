"""The guardian ends the program although its pages were dropped and the disk hangs."""
import os
import pathlib
import re
import resource
import signal
import subprocess
import time

import pytest
from exec_jobs import LOST, STUBBORN, Exec
from hanging_disk import HangingDisk
from harness import RAFTCTL, SLOWDOWN, process_state, wait_until
from lock_jobs import LONG, holding, leases, until_file, waiting

KB, MB = 1 << 10, 1 << 20
TTL_S = 4 * SLOWDOWN
TTL = ("--ttl", f"{TTL_S:g}s")
ESCAPING = ("sh", "-c", "trap '' TERM; setsid sleep 1d & sleep 1d")
TOO_LARGE = pytest.mark.no_sanitizer("the sanitizer needs its own code and memory, which are not locked")


def limited(soft, hard):
    """The words before a command that run it with this RLIMIT_MEMLOCK, and without capabilities."""
    if 0 <= resource.getrlimit(resource.RLIMIT_MEMLOCK)[1] < hard:
        pytest.skip(f"RLIMIT_MEMLOCK is below {hard} bytes")
    powerless = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.geteuid() == 0 else []
    return ["prlimit", f"--memlock={soft}:{hard}", *powerless]


@pytest.fixture
def node(single):
    """With the usual election timeout, because a longer one raises the TTL."""
    return single[1]


@pytest.fixture
def disk(tmp_path):
    """Has raftctl, its libraries and the loader."""
    listed = subprocess.run(["ldd", RAFTCTL], check=False, capture_output=True, text=True).stdout
    try:
        made = HangingDisk(tmp_path / "disk", [RAFTCTL, *map(pathlib.Path, re.findall(r"(/\S+) \(0x", listed))])
    except OSError as error:
        pytest.skip(f"cannot mount a FUSE file system: {error}")
    with made:
        yield made


def lock_from(disk, node, command, prefix):
    loader = [word for file in disk.files if file.name.startswith("ld-") for word in (file, "--library-path", disk.at)]
    return Exec(node, *command, options=TTL, lock="m", prefix=[*prefix, *loader], program=disk.at / "raftctl")


def stop(job):
    job.signal(signal.SIGSTOP)
    wait_until(lambda: process_state(job.pid) == "T", 10, "raftctl has stopped")


@pytest.mark.parametrize("soft, hard, command", [
    pytest.param(8 * MB, 8 * MB, ESCAPING, id="8M", marks=TOO_LARGE),
    pytest.param(64 * KB, 8 * MB, ESCAPING, id="soft-64K", marks=TOO_LARGE),
    pytest.param(64 * KB, 64 * KB, STUBBORN, id="64K")])
def test_the_program_ends_before_the_next_one_starts_while_the_disk_hangs(node, start, disk, soft, hard, command):
    """raftctl is stopped, so the lease ends, and only the guardian or the kernel can end the program."""
    with lock_from(disk, node, command, limited(soft, hard)) as holder:
        holding(holder, 3)
        successor = waiting(start(node))
        stop(holder)
        disk.drop_pages(holder.pid, holder.guardian)
        disk.hang()
        holding(successor)
        assert not holder.commands()


@pytest.mark.smoke
@pytest.mark.parametrize("hard", [64 * KB, 8 * MB])
def test_the_program_inherits_the_limit_and_no_warning_is_printed(node, hard):
    with Exec(node, "sh", "-c", "ulimit -Sl; ulimit -Hl", options=LONG, lock="m", prefix=limited(64 * KB, hard)) as job:
        assert (job.wait(), job.out.split()) == (0, ["64", str(hard // KB)])
        assert "memory" not in job.err and "warning" not in job.err


def test_the_timer_spares_a_guardian_that_works(node, start, tmp_path):
    """Renewals delay the timer, and the end of the program cancels it."""
    holder = holding(start(node, *TTL, command=("sh", "-c", until_file(tmp_path / "end")),
                           prefix=limited(64 * KB, 64 * KB)))
    guardian = holder.guardian
    time.sleep(TTL_S)  # the first lease would have ended
    stop(holder)
    (tmp_path / "end").touch()
    wait_until(lambda: not leases(node), 30, "the lease has ended")
    assert process_state(guardian) != "Z"


def test_the_timer_ends_a_guardian_that_does_not_run(node, start):
    holder = holding(start(node, *TTL, command=STUBBORN, prefix=limited(64 * KB, 64 * KB)), 3)
    stop(holder)
    os.kill(holder.guardian, signal.SIGSTOP)
    holder.gone(30)
    holder.signal(signal.SIGCONT)
    assert holder.wait() == LOST
