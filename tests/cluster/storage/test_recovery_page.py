"""The commands of docs/recovery.md, on clusters that were formed by init and join, and by hand."""
import re
import shutil
import subprocess

import pytest
from harness import CALM, EXIT_DATA, RAFTCTL, wait_until
from new_hosts import found, grow
from offline import REBUILD_NODE, blank, data_of, write
from recovery_page import ADD, INVITE, RESET, STOP, TEXT, blocks, exchanged
from recovery_steps import run
from small_disk import disk_state, put_data_on


def invited(make_cluster, size):
    first = found(make_cluster(0))
    for _ in range(size - 1):
        grow(first)
    return first.cluster


def assert_whole(cluster, data):
    for node in cluster:
        node.ok("wait", "--for", "voter")
        assert data_of(node) == data
    wait_until(lambda: len(cluster[1].ok("members")["members"]) == len(cluster.nodes), 15, "no other member is left")


@pytest.mark.slow
def test_quorum_lost(make_cluster):
    cluster = invited(make_cluster, 5)
    done = write(cluster[1], 50, "a")
    cluster.settled()
    for number in (3, 4, 5):
        cluster[number].kill()
    run(cluster, *STOP, *blocks("Quorum lost for good"))
    for number in (3, 4, 5):
        run(cluster, exchanged(RESET, 3, number), exchanged(INVITE, 3, number))
    assert_whole(cluster, done)


@pytest.mark.slow
@pytest.mark.parametrize("is_invited", [True, False], ids=["invited", "by-hand"])
def test_backup_and_restore(make_cluster, is_invited):
    cluster = invited(make_cluster, 3) if is_invited else make_cluster(3).formed()
    done = write(cluster[1], 50, "a")
    run(cluster, *blocks("Making backups"))
    cluster[1].ok("put", "later", "lost")
    run(cluster, *STOP, *blocks("Restore from a backup")[:-1])  # the last one is for new hosts
    for number in (2, 3):
        run(cluster, exchanged(INVITE if is_invited else ADD.replace("raftctl remove-server 3\n", ""), 3, number))
    assert_whole(cluster, done)
    assert cluster[3].status()["revision"] > 1_000_000_000


def test_all_members_go_back_to_snapshots(brisk):
    """The last one still runs when the first is back, so it remembers the later state."""
    done = write(brisk[1], 5, "a")
    brisk.settled()
    brisk.kill()
    for node in brisk:
        shutil.copytree(node.data, node.dir / "snapshot")
    brisk.start()
    brisk.leader().ok("transfer", 3)
    write(brisk[3], 20, "later")
    brisk.settled()
    before = brisk[3].status()
    for node in brisk:
        node.kill()
        shutil.rmtree(node.data)
        shutil.copytree(node.dir / "snapshot", node.data)
        if node.id == 1:
            node.start(wait=False).wait_exit(15, expect=EXIT_DATA)
            assert re.search("older copy.*If all members have gone back.*raftd-recovery", node.log_tail())
    run(brisk, *STOP, *blocks("All members went back to snapshots"))
    assert_whole(brisk, done)
    assert all(brisk[2].status()[name] > before[name] for name in ("term", "revision")), "no fence is used twice"


@pytest.mark.smoke
def test_full_disk(small_disks, make_cluster):
    disk, = small_disks(1)
    cluster = make_cluster(3, options=CALM)
    full = put_data_on(cluster[3], disk)
    cluster.formed()
    disk.fill()
    wait_until(lambda: disk_state(full) == "low", 20, "raftd notices the full disk")
    space, status = run(cluster, *blocks("A full disk"))
    assert f" 100% {disk.at}\n" in space and "\ndisk      low, " in status
    done = write(cluster[1], 3, "a")  # a majority has space
    disk.empty()
    wait_until(lambda: "\ndisk      ok" in run(cluster, *blocks("A full disk"))[1], 20, "raftd notices the free space")
    assert_whole(cluster, done)
    assert not full.exits


@pytest.mark.slow
@pytest.mark.parametrize("is_invited", [True, False], ids=["invited", "by-hand"])
def test_damaged_disk(make_cluster, is_invited):
    cluster = invited(make_cluster, 3) if is_invited else make_cluster(3).formed()
    done = write(cluster[1], 50, "a")
    damaged = cluster[3]
    damaged.ok("wait", "--for", "caught-up")
    damaged.stop()
    blank(damaged.data / "log" / "data.mdb")
    mark = damaged.log_mark()
    damaged.start(wait=False)
    assert not damaged.wait_ready_or_ended()
    damaged.wait_exit(expect=EXIT_DATA)
    answer = damaged.ctl("check", "--data-dir", damaged.data)
    assert answer.code == 1
    for said in (damaged.logged_since(mark), answer.obj["problem"]):
        assert REBUILD_NODE in said, "raftd and check give the same advice as the page"
    run(cluster, RESET, INVITE if is_invited else ADD)
    assert_whole(cluster, done)


def test_the_page_names_what_exists():
    """Each raftctl command on the page exists."""
    known = subprocess.run([RAFTCTL, "help"], capture_output=True, text=True, check=True).stdout
    for name in set(re.findall(r"raftctl ([a-z][a-z-]+)", TEXT)):
        assert re.search(rf"^  {name}\b", known, re.M), name
