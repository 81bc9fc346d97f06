"""The reader of raftctl's stderr stops or ends. exec, lock, once and follow keep working."""
import os
import subprocess

import pytest
from exec_jobs import LOST, Exec
from harness import timeout_for, wait_until
from lock_jobs import LONG, finish, holding
from log_reader import Reader
from nobody import as_nobody


@pytest.fixture(name="full", params=["pipe", "socket"])
def _full(request):
    reader = Reader(request.param)
    reader.fill()
    yield reader
    reader.close()


def until_queued(node, count):
    wait_until(lambda: len(node.ok("list", "m/")["kvs"]) == count, 30, f"{count} hold or wait")


@pytest.mark.smoke
def test_a_standby_of_a_lock_starts_its_program(single, full):
    """The program's own stderr still blocks. The next line that fits says what is missing."""
    node = single[1]
    with Exec(node, "sleep", "1d", lock="m", options=LONG) as holder:
        holding(holder)
        with Exec(node, "sleep", "1d", lock="m", options=LONG, stderr=full.write_fd) as standby:
            until_queued(node, 2)
            node.ok("step-down", "--lock", "m")
            holding(standby)
            assert os.get_blocking(full.write_fd)
            full.read()
            node.ok("evict", "m")
            assert standby.wait() == LOST
    missing, last = full.read().splitlines()[-2:]
    assert missing.startswith("raftctl: lines are missing here, because stderr was full: ")
    assert last.startswith("raftctl: lock: ") and "is lost" in last


@pytest.mark.parametrize("options", [(), ("--json",)], ids=["text", "json"])
def test_exec_starts_its_program_and_exits_after_a_loss(make_cluster, full, options):
    """It has to exit, so that its service manager can start it again."""
    cluster = make_cluster(1, options={"raft.election_timeout": "5s"})
    with Exec(cluster[1], "sleep", "1d", options=options, stderr=full.write_fd, stdout=full.write_fd) as job:
        cluster.formed()
        job.running()
        cluster[1].kill()
        assert job.wait() == LOST


@pytest.mark.skipif(not as_nobody() or os.geteuid() != 0, reason="needs root")
def test_the_pipe_of_another_user(node):
    """raftctl cannot open it again. Its first line is the warning about the check."""
    reader = Reader("pipe")
    reader.fill()
    with Exec(node, "sh", "-c", "exit 3", options=("--check", "true || no-such-tool"), prefix=as_nobody(),
              stderr=reader.write_fd) as job:
        assert job.wait() == 3
    reader.close()


def test_the_last_message_waits_for_a_slow_reader(node, full):
    with Exec(node, "sleep", "1d", stderr=full.write_fd) as job:
        job.running()
        node.kill()
        job.gone()
        wait_until(lambda: "is lost" in full.read(), 10, "the message comes")
        assert job.wait() == LOST


def test_a_pipe_without_a_reader(single):
    node = single[1]
    read_end, write_end = os.pipe()
    os.close(read_end)
    with Exec(node, "sleep", "1d", lock="m", options=LONG) as holder:
        holding(holder)
        with Exec(node, "sleep", "1d", lock="m", options=LONG, stderr=write_end) as standby:
            os.close(write_end)
            until_queued(node, 2)
            finish(holder)
            holding(standby)


def test_once_ends_after_a_warning(single, full):
    """The warning is about the other --every."""
    def status(every):
        command = single[1].command("once", "job", "--every", every, as_json=False)
        return subprocess.run([*command, "--", "true"], stderr=full.write_fd, check=False,
                              timeout=timeout_for(10)).returncode

    assert (status("24h"), status("month")) == (0, 0)


def test_follow_tells_its_hook_that_raftd_is_gone(single, full, tmp_path):
    hook, state = tmp_path / "hook", tmp_path / "state"
    hook.write_text(f"#!/bin/sh\necho $RAFTD_IS_LEADER >{state}\n")
    hook.chmod(0o755)
    with subprocess.Popen(single[1].command("follow", "--hook", hook, as_json=False), stderr=full.write_fd) as follow:
        try:
            wait_until(lambda: state.exists() and state.read_text() == "1\n", 10, "the hook learns that it leads")
            single[1].kill()
            wait_until(lambda: state.read_text() == "0\n", 10, "the hook learns of the loss")
        finally:
            follow.kill()
