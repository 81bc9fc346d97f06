"""One exec of a given name and user runs on a host at a time."""
import contextlib
import os
import shutil
import signal

import pytest
from exec_jobs import LOST, WAITED, Exec, give_up, told_of
from harness import RAFTCTL, wait_until
from nobody import as_nobody
from views import leader_of

WAITS = "waiting until its name is free: another exec --name app of this user runs on this host"


@pytest.fixture(name="named")
def _named(make_cluster):
    with contextlib.ExitStack() as stack:
        yield lambda node, name="app", **how: stack.enter_context(
            Exec(node, "sleep", "1d", options=("--name", name), **how))


def duplicate(job):
    wait_until(lambda: WAITS in job.err or job.commands(), 30, "the second exec waits or runs")
    assert not job.commands()
    return job


@pytest.mark.parametrize("end", [pytest.param(signal.SIGTERM, marks=pytest.mark.smoke), signal.SIGKILL, signal.SIGSTOP])
def test_the_second_exec_waits_for_the_first(node, named, end):
    first = named(node)
    first.running()
    second = duplicate(named(node))
    assert f"(pid {first.pid})" in second.err
    first.signal(end)
    second.running(seconds=30)
    assert not first.commands()


@pytest.mark.smoke
def test_a_duplicate_that_has_left_does_not_take_the_name(node, named):
    first = named(node)
    first.running()
    second, third = duplicate(named(node)), duplicate(named(node))
    second.signal(signal.SIGKILL)
    second.wait()
    first.signal(signal.SIGTERM)
    third.running()


def test_a_duplicate_is_no_standby_until_it_enters(trio, named):
    leader = leader_of(trio)
    first = named(leader)
    first.running()
    second, standby = duplicate(named(leader)), named(trio.others(leader)[0])
    wait_until(lambda: told_of(standby.node)["exec"], 30, "the leader knows of the standby")
    assert told_of(leader)["applications"] == 1
    leader.ok("step-down")
    standby.running()
    assert first.wait() == LOST and not second.commands()
    wait_until(lambda: told_of(leader)["exec"], 30, "the duplicate has become a standby")
    leader.ok("step-down")
    second.running()


def test_a_wait_timeout_ends_the_wait(node, named):
    named(node).running()
    status, _, err = give_up(node, 300, "--name", "app")
    assert status == WAITED and "its name is still in use" in err


def test_other_names_run(node, named):
    named(node).running()
    named(node, "other").running()


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to become another user")
def test_another_user_cannot_block_a_name(node, named):
    node.dir.chmod(0o755)
    named(node, prefix=as_nobody(), program=shutil.copy(RAFTCTL, node.cluster.dir)).running()
    named(node).running()
