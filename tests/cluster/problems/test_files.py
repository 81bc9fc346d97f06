"""The files of a running raftd are lost or damaged."""
import os
import pathlib
import re
import shutil
import subprocess

import large_state
import pytest
from harness import CALM, wait_until
from inject import Attached
from maintenance import maintain
from needs import needs_program, needs_strace
from offline import SMALL_LOG, data_of, write
from problems import await_end, await_problem, codes
from recovery_page import ADD, RESET, STOP, blocks, exchanged
from recovery_steps import run
from small_disk import put_data_on

AT_ONCE = {"RAFTD_TEST_SCRUB_MS": "200"}
SOUND = "they are intact"
DROPPED = "cannot be trusted, but the state on disk has it"
NEEDLE = b"a value that the disk will damage"
SAVE, = blocks("Lost or damaged files")
RESTORE = [STOP[0], *blocks("Restore from a backup")[:2]]

as_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can mount")


def delete(directory):
    """A running raftd may add a file while its directory is being deleted."""
    wait_until(lambda: shutil.rmtree(directory, ignore_errors=True) or not directory.exists(), 10, "it is deleted")


def scrubbing(cluster):
    for node in cluster:
        node.env |= AT_ONCE
        node.options["log.level"] = "info"
    return cluster.formed()


def await_scrubs(node, count=2):
    """The second one has begun after this call."""
    mark = node.log_mark()

    def findings():
        return [code for code in codes(node) if code.startswith("files_")]
    wait_until(lambda: node.logged_since(mark).count(SOUND) >= count or findings(), 120, "raftd reads its files")
    assert not findings(), node.status()["problems"]


def flip(file, needle=NEEDLE):
    """One bit in each copy, without a change of the size or the inode."""
    data = wait_until(lambda: needle in (found := file.read_bytes()) and found, 20, f"{file} has the value")
    with file.open("r+b", buffering=0) as opened:
        at = -1
        while (at := data.find(needle, at + 1)) >= 0:
            os.pwrite(opened.fileno(), bytes([data[at] ^ 1]), at)
        os.fsync(opened.fileno())


def put_needle(node):
    """A backup waits until the rows on disk have it."""
    node.ok("put", "needle", NEEDLE.decode())
    for each in node.cluster.running():
        each.ok("backup", each.dir / "earlier.backup")
    return {"needle": NEEDLE.decode()}


def refuses_writes(node):
    return node.ctl("put", "late", "1", timeout="1s").code != 0


def rebuild(node):
    cluster = node.cluster
    node.options["cluster.member"] = []
    helper = cluster.others(node)[0]
    steps = [RESET if node.data.exists() else RESET.replace("raftctl reset --force\n", ""), ADD]
    steps = [exchanged(each, 3, node.id) for each in steps]
    run(cluster, steps[0], f"# on web{helper.id}\n" + steps[1].partition("\n")[2])


def restore(cluster, source, is_confirmed=True):
    """Saves the data, and restores it on the first node. Returns that node."""
    save = exchanged(SAVE, 1, source.id)
    run(cluster, save if is_confirmed else save.replace("raftctl backup", "! raftctl backup"))
    for node in cluster:
        node.hurry()
        node.data.mkdir(exist_ok=True)
        node.options["cluster.member"] = []
    run(cluster, *(block.replace("web1, web2 and web3", ", ".join(f"web{n.id}" for n in cluster)) for block in RESTORE))
    assert not codes(cluster[1])
    return cluster[1]


# ---- Lost files ----

def replace_by_copy(data):
    subprocess.run(["cp", "-a", data, f"{data}.copy"], check=True)
    delete(data)
    os.rename(f"{data}.copy", data)


LOSSES = {"directory": shutil.rmtree, "journal": lambda data: (data / "log/journal").unlink(),
          "state": lambda data: (data / "state/data.mdb").unlink(), "copy": replace_by_copy,
          "truncated": lambda data: os.truncate(data / "state/data.mdb", 0)}


@pytest.mark.problem("files_lost")
@pytest.mark.parametrize("loss", LOSSES)
def test_the_only_member_loses_its_files(single, loss):
    node = single[1]
    done = write(node, 20, "a") | put_needle(node)
    LOSSES[loss](node.data)
    assert loss == "truncated" or refuses_writes(node)
    problem = await_problem(node, "files_lost", "n1", "critical")
    assert str(node.data) in problem["summary"] and "backup" in problem["advice"]
    assert refuses_writes(node) and node.ctl("health").code != 0 and node.get("/readyz").status == 503
    assert "disk_stalled" not in codes(node) and "  yes      lost  " in node.run("status", text=True).stdout
    assert data_of(restore(single, node)).items() >= done.items()


def swap_for_copy(path):
    """The copy is made first, so that the name leads nowhere for only a moment."""
    subprocess.run(["cp", "-a", path, f"{path}.copy"], check=True)
    os.rename(path, f"{path}.old")
    os.rename(f"{path}.copy", path)


@pytest.mark.problem("files_lost")
@pytest.mark.parametrize("name", ["", "log/journal", "log/data.mdb", "state/data.mdb"])
@pytest.mark.parametrize("size", [1, 1 << 20], ids=["journal", "direct"])
@pytest.mark.parametrize("small_disks", ["tmpfs"], indirect=True)
def test_no_write_is_acknowledged_after_a_swap(make_cluster, small_disks, name, size):
    """The journal of a small disk is small, so the large value goes directly to LMDB."""
    node = put_data_on(make_cluster(1, options=CALM)[1], *small_disks(1))
    done = write(node.cluster.formed()[1], 5, "a")
    with node.batch(timeout="1s") as batch:
        swap_for_copy(node.data.resolve() / name)
        assert "error" in batch.ask(f"put late {'v' * size}")
    await_problem(node, "files_lost", "n1")
    assert data_of(node) == done


@pytest.mark.problem("files_lost")
def test_the_first_write_after_a_swap_waits_for_the_original_files(single):
    node = single[1]
    done = write(node, 5, "a")
    with node.batch() as batch:
        swap_for_copy(node.data)
        batch.send("put late 1")
        await_problem(node, "files_lost", "n1")
        assert data_of(node, "--stale") == done
        delete(node.data)
        os.rename(f"{node.data}.old", node.data)
        await_end(node, "files_lost")
        done |= {"late": "1"} if "revision" in batch.line(60) else {}
    node.kill()
    assert data_of(node.start()).items() >= done.items()


@pytest.mark.smoke
@pytest.mark.problem("files_lost")
def test_a_leader_that_loses_its_files_hands_over_and_is_rebuilt(brisk):
    lost = brisk.leader()
    done = write(lost, 5, "a")
    delete(lost.data)
    others = brisk.others(lost)
    for node in brisk:
        await_problem(node, "files_lost", f"n{lost.id}", "critical")
    done |= write(brisk.leader(others), 5, "b")
    wait_until(lambda: not all(m["answers"] for m in others[0].status()["members"]), 10, "it cannot store the term")
    assert codes(others[0]) == ["files_lost"]
    others[0].pause()
    assert refuses_writes(others[1]), "the member with lost files is no part of a majority"
    others[0].resume()
    brisk.leader(others)
    rebuild(lost)
    for node in brisk:
        await_end(node, "files_lost")
    assert data_of(lost).items() >= done.items()


@pytest.mark.slow
@pytest.mark.parametrize("has_leader", [True, False], ids=["leader", "no-leader"])
def test_all_members_lose_their_files(brisk, has_leader):
    leader = brisk.leader()
    series = brisk.dir / "series"
    made = pathlib.Path(leader.ok("backup", series, "--keep", 1)["file"])
    older = made.rename(series / re.sub(r"-\d{4}", "-2020", made.name, count=1))
    done = write(leader, 20, "a")
    for node in [*brisk.others(leader), leader]:
        delete(node.data)
        await_problem(leader, "files_lost", f"n{node.id}")
    if not has_leader:
        for node in brisk.others(leader):
            node.kill()
        wait_until(lambda: not leader.status()["leader"], 10, "the leader has lost its majority")
    assert refuses_writes(leader)
    saved = leader.run("backup", series, "--keep", 1, text=True)
    assert saved.returncode == (0 if has_leader else 1), saved.stderr
    assert ("no leader has confirmed" in saved.stderr) != has_leader, saved.stderr
    assert older.exists() != has_leader and len({*series.iterdir()} - {older}) == 1
    assert data_of(restore(brisk, leader, is_confirmed=has_leader)) == done


@pytest.mark.problem("files_lost")
@pytest.mark.parametrize("how", ["renamed", pytest.param("mounted", marks=as_root)])
def test_files_that_come_back_end_the_problem(single, how):
    node = single[1]
    away = node.dir / "away"
    hide, show = {"renamed": (["mv", node.data, away], ["mv", away, node.data]),
                  "mounted": (["mount", "-t", "tmpfs", "none", node.data], ["umount", node.data])}[how]
    done = write(node, 5, "a")
    subprocess.run(hide, check=True)
    try:
        await_problem(node, "files_lost", "n1")
        assert refuses_writes(node)
    finally:
        subprocess.run(show, check=True)
    await_end(node, "files_lost")
    done |= write(node, 5, "b")
    node.kill()
    assert data_of(node.start()) == done


# ---- Damage ----

@pytest.mark.problem("files_damaged")
def test_a_leader_with_a_flipped_bit_hands_over_and_a_host_can_join(make_cluster):
    cluster = make_cluster(3, options=SMALL_LOG).formed()
    damaged = cluster.leader()
    done = put_needle(damaged) | write(damaged, 300, "a")
    wait_until(lambda: damaged.status()["first_index"] > 10, 20, "the log is trimmed")
    damaged.ok("backup", cluster.dir / "sound.backup")
    flip(damaged.data / "state/data.mdb")
    new = cluster.add_node()
    cluster.others(damaged)[0].ok("add-server", new.id, new.address, timeout="30s")
    assert data_of(new) == done and cluster.leader() is not damaged
    problem = await_problem(new, "files_damaged", f"n{damaged.id}", "critical")
    assert "state/data.mdb" in problem["summary"] and "rebuild" in problem["advice"].lower()
    spare = cluster.others(damaged, cluster.leader())[0]
    spare.pause()
    done |= write(damaged, 1, "b")  # it needs three of the four voters
    spare.resume()
    rebuild(damaged)
    await_end(new, "files_damaged")
    assert data_of(damaged) == done


@pytest.mark.problem("files_damaged")
def test_a_backup_that_meets_damage_is_repeated_from_memory(single):
    node = single[1]
    done = write(node, 5, "a") | put_needle(node)
    flip(node.data / "state/data.mdb")
    assert "run the command again" in node.ctl("backup", single.dir / "first.backup").message
    await_problem(node, "files_damaged", "n1")
    done |= write(node, 5, "b")
    assert data_of(restore(single, node)) == done


@pytest.mark.parametrize("small_disks", ["ext4"], indirect=True)
def test_the_daily_read_sees_the_disk_and_not_the_cache(small_disks, make_cluster):
    disk, = small_disks(1)
    node = put_data_on(make_cluster(1)[1], disk)
    scrubbing(node.cluster)
    put_needle(node)
    await_scrubs(node)
    flip(disk.at.parent / "image", b"kneedle")  # the key of its row
    await_problem(node, "files_damaged", "n1")
    assert b"kneedle" in (node.data / "state/data.mdb").read_bytes(), "the cache still has the right bytes"


@pytest.mark.problem("files_damaged")
def test_a_member_with_a_damaged_log_acknowledges_nothing(make_cluster):
    cluster = scrubbing(make_cluster(3))
    damaged = cluster.leader()
    done = put_needle(damaged)
    flip(damaged.data / "state/data.mdb")  # so the state cannot replace the entry
    flip(damaged.data / "log/data.mdb")
    others = cluster.others(damaged)
    wait_until(lambda: "log/data.mdb" in await_problem(others[0], "files_damaged", f"n{damaged.id}")["summary"], 20,
               "the problem names the log")
    leader = cluster.leader(others)
    spare, = cluster.others(damaged, leader)
    spare.pause()
    assert refuses_writes(leader)
    spare.resume()
    cluster.leader(others)
    rebuild(damaged)
    await_end(leader, "files_damaged")
    assert data_of(damaged).items() >= done.items()


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_a_damaged_entry_that_the_state_contains_stops_no_write(make_cluster, role):
    cluster = scrubbing(make_cluster(3, options=CALM))
    leader = cluster.leader()
    follower, down = cluster.others(leader)
    damaged = leader if role == "leader" else follower
    down.kill()
    done = put_needle(leader)
    flip(damaged.data / "log/data.mdb")
    wait_until(lambda: DROPPED in damaged.log_text() or "files_damaged" in codes(damaged), 20, "the scrub finds it")
    done |= write(leader, 5, "a")
    await_scrubs(damaged)
    assert damaged.status()["first_index"] > 1
    assert data_of(down.start()) == done
    damaged.stop()
    assert data_of(damaged.start()) == done and damaged.log_text().count(DROPPED) == 1


def assert_maintain_refuses(node, words):
    command = maintain(node, "--wait-timeout", "0", "--", "touch", node.dir / "ran").says(words)
    assert command.process.wait(60) != 0 and not (node.dir / "ran").exists()


@needs_strace
@pytest.mark.problem("files_damaged")
@pytest.mark.parametrize("name", ["log/journal", "log/data.mdb", "state/data.mdb"])
def test_a_read_error_is_damage_if_it_repeats(make_cluster, name):
    node = scrubbing(make_cluster(1, options=CALM))[1]
    put_needle(node)
    with Attached(node, "pread64:error=EIO:when=1..2", paths=[node.data / name]):  # each scrub has a new thread
        await_scrubs(node)
    with Attached(node, "pread64:error=EIO", paths=[node.data / name]):
        summary = await_problem(node, "files_damaged", "n1", "critical")["summary"]
    assert name in summary and "Input/output error" in summary


@pytest.mark.parametrize("small_disks", ["btrfs"], indirect=True)
def test_maintain_refuses_after_a_bit_has_flipped_below_btrfs(small_disks, make_cluster):
    disk, = small_disks(1)
    cluster = make_cluster(3, options=CALM)
    node = put_data_on(cluster[1], disk)
    scrubbing(cluster)
    put_needle(node)
    flip(disk.at.parent / "image", b"kneedle")
    assert "Input/output error" in await_problem(node, "files_damaged", "n1")["summary"]
    assert_maintain_refuses(node, "rebuild")


def test_maintain_does_not_count_on_the_restart_of_a_damaged_member(make_cluster):
    cluster = scrubbing(make_cluster(3, options=CALM))
    damaged, other = cluster.others(cluster.leader())
    put_needle(damaged)
    flip(damaged.data / "state/data.mdb")
    for node, words in ((damaged, "rebuild"), (other, "the quorum needs")):
        await_problem(node, "files_damaged", f"n{damaged.id}")
        assert_maintain_refuses(node, words)


# ---- No proof, and no alarm ----

@needs_strace
@pytest.mark.problem("files_unchecked")
@pytest.mark.parametrize("fault", ["error=EIO", pytest.param("delay_enter=600000000", marks=pytest.mark.slow)])
def test_a_look_that_fails_or_hangs_is_only_a_warning(single, fault):
    node = single[1]
    word = node.ctl("health").obj["status"]
    with Attached(node, f"%%stat:{fault}", thread="raftd-files"):
        wait_until(lambda: "files_unchecked" in codes(node), 40, "the look has no result")
        await_problem(node, "files_unchecked", "n1", "warning")
        node.ok("put", "k", "v")
        assert node.ctl("health").obj["status"] == word
    await_end(node, "files_unchecked")


@pytest.mark.slow
def test_writes_beside_the_daily_read_raise_no_alarm(make_cluster):
    cluster = scrubbing(make_cluster(1, api=True, options={**CALM, **SMALL_LOG}))
    node = cluster[1]
    large_state.put(node.api, range(2000), 1000)
    mark, rounds = node.log_mark(), iter(range(10_000))

    def churn():
        number = next(rounds)
        lease = node.ok("add-lease", "--ttl", "60s")
        node.ok("put", f"{'long' * 200}/{number % 5}", number, "--lease", lease["lease"])
        large_state.put(node.api, range(number % 7, 2000, 97), 200 + number * 997 % 5000)
        large_state.delete_each(node.api, range(number % 11, 2000, 101))
        return codes(node) or (number > 30 and node.logged_since(mark).count(SOUND) >= 4)
    wait_until(churn, 180, "raftd reads its files four times")
    assert not codes(node)


@pytest.mark.parametrize("small_disks", ["ext4", "tmpfs", "xfs", "btrfs", "ramfs"], indirect=True)
def test_each_file_system_shows_no_alarm_and_then_the_loss(small_disks, make_cluster):
    disk, = small_disks(1)
    node = make_cluster(1)[1]
    (disk.at / "data").mkdir()
    node.data.symlink_to(disk.at / "data")
    scrubbing(node.cluster)
    put_needle(node)
    await_scrubs(node)
    replace_by_copy(disk.at / "data")
    await_problem(node, "files_lost", "n1")


@as_root
@pytest.mark.parametrize("small_disks", ["tmpfs"], indirect=True)
def test_a_copy_up_of_overlayfs_is_no_loss(small_disks, make_cluster, tmp_path):
    """The two layers are on different file systems, so a file gets other numbers in the upper one."""
    disk, = small_disks(1)
    node = make_cluster(1)[1]
    lower, merged = tmp_path / "lower", tmp_path / "merged"
    for directory in (lower, merged, disk.at / "upper", disk.at / "work"):
        directory.mkdir()
    node.data = lower / "data"
    done = write(node.cluster.formed()[1], 5, "a")
    node.stop()
    (node.data / "log/journal").unlink()  # it is too large for the upper layer, and not needed after a stop
    subprocess.run(["mount", "-t", "overlay", "none", merged, "-o",
                    f"lowerdir={lower},upperdir={disk.at}/upper,workdir={disk.at}/work"], check=True)
    try:
        node.data = merged / "data"
        done |= write(scrubbing(node.cluster)[1], 5, "b")
        subprocess.run(["chmod", "-R", "u+w", node.data], check=True)
        await_scrubs(node, 10)
        assert data_of(node) == done
        delete(node.data)
        await_problem(node, "files_lost", "n1")
    finally:
        subprocess.run(["umount", "-l", merged], check=True)


@needs_program("fsfreeze")
@pytest.mark.parametrize("small_disks", ["ext4"], indirect=True)
def test_a_frozen_file_system_is_no_loss(small_disks, make_cluster):
    disk, = small_disks(1)
    node = put_data_on(make_cluster(1, options=CALM)[1], disk)
    scrubbing(node.cluster)
    put_needle(node)
    with disk.frozen():
        await_scrubs(node, 15)
    node.ok("put", "k", "v")
