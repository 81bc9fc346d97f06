"""A snapshot is installed in parts. A kill or a full disk leaves the old state or the new one."""
import os

import large_state
import pytest
from harness import Node, wait_until
from inject import NO_LEAK_CHECK, Attached
from needs import needs_strace
from small_disk import put_data_on
from views import SHORT, installed

VALUE_BYTES = 50_000
OLD_KEYS, NEW_KEYS = 90, 200  # above the size of one part; two parts and a rest
LEFTOVERS = "deleted the rows of an incomplete snapshot"


def digest(node: Node) -> str:
    return node.status()["digest"]["value"]


def leave_learner_behind(make_cluster, disk=None):
    """Returns the leader, a stopped learner that needs a snapshot, and the digests of their states."""
    cluster = make_cluster(1, options=SHORT, api=True).formed()
    leader, learner = cluster[1], cluster.add_node(start=False)
    learner.env |= NO_LEAK_CHECK
    (put_data_on(learner, disk) if disk else learner).start()
    leader.ok("add-server", learner.id, learner.address, "--learner")
    large_state.put(leader.api, range(OLD_KEYS), VALUE_BYTES)
    old = cluster.settled(seconds=30)[1]
    learner.stop()
    large_state.put(leader.api, range(NEW_KEYS), VALUE_BYTES)
    large_state.put_often(leader.api, 1300)
    wait_until(lambda: leader.status()["first_index"] > old["last_index"] + 1, 20, "the log is trimmed")
    return leader, learner, old["digest"]["value"], digest(leader)


def kill_in_snapshot(leader, learner, call, number):
    """Starts the leader, and kills the learner at that system call of its state thread. Then stops the leader."""
    with Attached(learner, f"{call}:signal=KILL:when={number}", thread="raftd-state"):
        leader.start()
        wait_until(lambda: not learner.is_running(), 30, f"n{learner.id} is killed")
    learner.kill()
    leader.stop()


@pytest.mark.smoke
@pytest.mark.slow
@needs_strace
def test_a_kill_at_each_step(make_cluster):
    """The state thread calls fdatasync() within each transaction, and write() when it has finished a job."""
    leader, learner, old, new = leave_learner_behind(make_cluster)
    leader.stop()
    learner.start()
    for call, number in (("write", 1), ("fdatasync", 2), ("write", 2), ("fdatasync", 3)):
        kill_in_snapshot(leader, learner, call, number)
        mark = learner.log_mark()
        learner.start()
        assert digest(learner) == old, (call, number)
        assert LEFTOVERS in learner.logged_since(mark)
    kill_in_snapshot(leader, learner, "write", 3)
    learner.ok("check", "--data-dir", learner.data)
    mark = learner.log_mark()
    learner.start()
    assert digest(learner) == new
    assert LEFTOVERS not in learner.logged_since(mark) and not installed(learner)
    leader.start()
    leader.ok("put", "after", "x")
    assert learner.ok("get", "after")["value"] == "x"


@pytest.mark.slow
@pytest.mark.upgrade
@needs_strace
def test_the_previous_release_opens_each_state(make_cluster, old):
    """It starts beside staged rows, and with rows that were staged."""
    leader, learner, before, after = leave_learner_behind(make_cluster)
    leader.stop()
    current = learner.build
    for number, expected in ((2, before), (3, after)):
        kill_in_snapshot(leader, learner.start(), "write", number)
        learner.build = old
        assert digest(learner.start()) == expected
        learner.stop()
        learner.ok("check", "--data-dir", learner.data)
        learner.build = current


@pytest.mark.slow
@pytest.mark.parametrize("small_disks", ["tmpfs"], indirect=True)
def test_a_disk_that_gets_full(small_disks, make_cluster):
    disk, = small_disks(1)
    leader, learner, old, new = leave_learner_behind(make_cluster, disk)
    leader.restart()  # so its snapshot has all keys
    disk.fill()
    os.truncate(disk.filler, disk.filler.stat().st_size - (2 << 20))  # the reserve comes on top
    learner.start()
    wait_until(lambda: "the receiver cannot use the snapshot" in leader.log_text(), 30, "the snapshot is refused")
    assert digest(learner) == old
    assert len(learner.ok("get", large_state.key(0).decode(), "--stale")["value"]) == VALUE_BYTES
    disk.empty()
    wait_until(lambda: installed(learner), 60, "the snapshot is installed")
    wait_until(lambda: digest(learner) == new, 10, "the learner has the leader's state")
    learner.stop()
    mark = learner.log_mark()
    learner.start()
    assert digest(learner) == new and LEFTOVERS not in learner.logged_since(mark)
