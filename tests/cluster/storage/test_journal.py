"""Commands and faults while the journal has entries that LMDB does not have. strace holds LMDB's commit back."""
import contextlib
import shutil
import signal

import pytest
from harness import EXIT_DATA, EXIT_DISK_FULL, EXIT_IO, process_state, wait_until
from journal_file import FORMAT, JOURNAL, LOG, NO_SPACE, contents, crash_after, hung, lmdb_has_all, wait_for_lmdb
from needs import needs_strace
from offline import SMALL_LOG, check, damage, data_of, recover, reset, write
from proxy import behind_proxies
from small_disk import disk_state, put_data_on
from views import leads

pytestmark = needs_strace

LARGE = "v" * 1_000_000
PATIENT = {"storage.stall_timeout": "60s"}


def crash(node, count=20, prefix="late"):
    """Kill the node after writes that only its journal has. Returns these writes."""
    with crash_after(node):
        done = write(node, count, prefix)
        node.cluster.settled([node], 30)
    assert check(node)["journal_entries"] >= count
    return done


def put(node, key, value):
    with node.batch() as batch:
        assert "revision" in batch.ask(f"put {key} {value}")
    return {key: value}


def with_learner(cluster):
    """Make node 1 the only voter of two members, so it leads whatever happens."""
    leader, learner = cluster.formed()
    wait_until(lambda: leader.ctl("demote", learner.id, "--force").code == 0, 30, "node 2 is a learner")
    cluster.settled()
    return leader, learner


# ---- Offline commands ----

@pytest.mark.smoke
def test_check_counts_the_journal_and_changes_nothing(single):
    node = single[1]
    done = write(node, 10, "early")
    wait_for_lmdb(node)
    last = node.status()["last_index"]
    with crash_after(node):
        done |= write(node, 20, "late")
    before = contents(node.data)
    found = check(node)
    assert (found["format"], found["journal_entries"], found["last_index"]) == (FORMAT, 20, last + 20)
    assert "journal   has the last 20 of the entries" in node.run("check", "--data-dir", node.data, text=True).stdout
    assert contents(node.data) == before
    assert data_of(node.start()) == done and "replayed the journal entries=20" in node.log_text()
    node.stop()
    found = check(node)
    assert (found["format"], found["journal_entries"]) == (2, 0)


@pytest.mark.slow
def test_recover_keeps_the_entries_and_the_term_of_the_journal(trio):
    node, other = trio.others(trio.leader())
    with crash_after(node):
        other.ok("transfer", other.id, timeout="30s")
        done = write(other, 20, "late")
        node.cluster.settled([node], 30)
        state = other.status()
    for lost in trio.others(node):
        lost.kill()
    assert check(node)["journal_entries"] > 20
    answer = recover(node, node.id).obj
    assert (answer["members"], answer["index"]) == ([node.id], state["last_index"] + 1)
    assert check(node)["journal_entries"] == 0
    leads(node.start())
    done |= crash(node, prefix="recovered")
    leads(node.start())
    assert data_of(node) == done


def test_reset_sees_the_journal_and_forgets_it(make_cluster):
    """By LMDB alone, this node was never a member and has nothing to lose."""
    node = make_cluster(1, founding=False)[1].start()
    with crash_after(node):
        node.ok("bootstrap")
        write(node, 20, "late")
    assert reset(node).error == "would_lose_quorum"
    assert reset(node, "--force").code == 0
    assert check(node)["last_index"] == 0 and not (node.data / JOURNAL).exists()
    node.start().ok("bootstrap")
    assert data_of(node) == {}


def test_backup_and_restore(single):
    node, file = single[1], single.dir / "backup"
    with crash_after(node, with_state=True):
        done = write(node, 20, "a")
        node.ok("backup", file)
        write(node, 20, "b")
    found, before = check(node), contents(node.data)
    assert found["last_index"] - found["journal_entries"] < found["applied_index"], "the state is ahead of LMDB's log"
    assert node.ctl("restore", file, "--data-dir", node.data).error == "not_empty"
    assert contents(node.data) == before
    assert len(data_of(node.start())) == 40
    node.kill()
    shutil.rmtree(node.data)
    node.ok("restore", file, "--data-dir", node.data)
    done |= crash(node.start())
    assert data_of(node.start()) == done


HARMS = {  # -> (what is done to the directory, with an older copy of it; the message)
    "damaged entry": (lambda data, _: damage(data / JOURNAL, b"late/19"), "the checksum of a block differs"),
    "no journal": (lambda data, _: (data / JOURNAL).unlink(), "it is missing"),
    "no data.mdb": (lambda data, _: (data / LOG).unlink(), "the log was lost"),
    "older journal": (lambda data, older: shutil.copy(older / JOURNAL, data / JOURNAL), "an older copy than data.mdb"),
    "older data.mdb": (lambda data, older: shutil.copy(older / LOG, data / LOG), "data.mdb is an older copy"),
}


@pytest.mark.parametrize("harm, words", HARMS.values(), ids=HARMS)
def test_a_harmed_log_is_refused_and_can_be_reset(single, harm, words):
    node = single[1]
    node.kill()
    older = shutil.copytree(node.data, node.dir / "older")
    write(node.start(), 1, "early")
    wait_for_lmdb(node)
    crash(node)
    harm(node.data, older)
    assert words in node.ctl("check", "--data-dir", node.data).obj["problem"]
    assert words in recover(node, 1).message
    node.start(wait=False).wait_exit(expect=EXIT_DATA)
    assert words in node.log_tail(3)
    assert reset(node, "--force").code == 0
    assert data_of(node.start()) == {}


# ---- No space ----

def test_a_replay_on_a_full_disk(small_disks, make_cluster):
    disk, cluster = small_disks(1)[0], make_cluster(1)
    node = put_data_on(cluster[1], disk)
    cluster.formed()
    assert (node.data / JOURNAL).stat().st_size == 1 << 20
    disk.fill()
    done = {}
    with crash_after(node):
        for i in range(8):
            done |= put(node, f"k{i}", LARGE[:100_000])
    assert check(node)["journal_entries"] >= 8
    assert data_of(node.start()) == done and NO_SPACE not in node.log_text()


def test_no_space_for_the_journal(small_disks, make_cluster):
    """As after an upgrade on a full disk. The node works without a journal until its next start."""
    disk, cluster = small_disks(1)[0], make_cluster(1)
    node = put_data_on(cluster[1], disk)
    cluster.formed()
    node.stop()
    (node.data / JOURNAL).unlink()
    disk.fill()
    node.start()
    assert node.log_text().count(NO_SPACE) == 1 and not (node.data / JOURNAL).exists()
    disk.empty()
    wait_until(lambda: disk_state(node) == "ok", 20, "it has space again")
    done = write(node, 20, "direct")
    node.kill()
    assert check(node)["format"] == 2
    done |= crash(node.start())
    assert data_of(node.start()) == done


def test_the_journal_counts_against_the_map(make_cluster):
    """A follower acknowledges only what its map can take, so the replay fits."""
    cluster = make_cluster(2)
    leader, node = with_learner(cluster)
    node.options["storage.map_size"] = "1M"
    node.restart()
    with crash_after(node):
        put(leader, "first", LARGE[:600_000])
        node.cluster.settled([node], 30)
        stored = leader.status()["last_index"]
        put(leader, "second", LARGE[:600_000])
        wait_until(lambda: disk_state(node) == "stalled", 30, "the second entry waits for LMDB")
    found = check(node)
    assert found["last_index"] == stored and found["journal_entries"] > 0
    node.start(wait=False).wait_exit(30, expect=EXIT_DISK_FULL)
    assert "replayed the journal" in node.log_text() and "raise storage.map_size" in node.log_tail()
    del node.options["storage.map_size"]
    node.start()
    cluster.settled()


def test_a_replay_that_does_not_fit_the_map_loses_nothing(single):
    node = single[1]
    with crash_after(node):
        done = put(node, "a", LARGE[:600_000]) | put(node, "b", LARGE[:600_000])
    node.options["storage.map_size"] = "1M"
    node.start(wait=False).wait_exit(expect=EXIT_DISK_FULL)
    assert "raise storage.map_size" in node.log_tail(3)
    del node.options["storage.map_size"]
    assert data_of(node.start()) == done


# ---- Disks that hang ----

def test_a_hung_journal_acknowledges_nothing(single):
    node = single[1]
    with crash_after(node), node.batch() as batch:
        done = write(node, 20, "late")
        with hung(node, JOURNAL):
            batch.send("put k v")
            wait_until(lambda: disk_state(node) == "stalled", 30, "the node sees that its disk hangs")
            assert node.ctl("get", "k", "--stale").error == "not_found"
        assert "revision" in batch.line(30)
    assert data_of(node.start()) == {**done, "k": "v"}


@pytest.mark.slow
def test_if_only_lmdb_hangs_the_journal_fills_and_the_leader_hands_over(trio):
    node = trio.leader()
    other = trio.others(node)[0]
    with crash_after(node):
        write(node, 20, "late")
        node.cluster.settled([node], 30)
        for _ in range(5):
            put(other, "k", LARGE)
        wait_until(lambda: disk_state(node) == "stalled", 30, "the node sees that its disk hangs")
        trio.leader(among=trio.others(node), seconds=30).ok("put", "k", "v")
    assert check(node)["journal_entries"] >= 20, "no page was used again"
    node.start()
    trio.settled(seconds=30)


def test_a_stop_while_lmdb_hangs_loses_nothing(single):
    node = single[1]
    with hung(node, LOG):
        done = write(node, 20, "late")
        node.signal(signal.SIGTERM)
        wait_until(lambda: not node.is_running() or process_state(node.process.pid) == "Z", 30, "it ends")
    node.wait_exit(expect=EXIT_IO)
    assert "the disk hangs" in node.log_tail(3) and check(node)["journal_entries"] >= 20
    assert data_of(node.start()) == done


# ---- Members that lag ----

@pytest.mark.parametrize("crashes", [False, True])
def test_a_snapshot_replaces_what_the_journal_has(request, make_cluster, crashes):
    """The leader's trim has not reached its LMDB either. A crash comes between the new state and the new log."""
    cluster = make_cluster(2, options={**SMALL_LOG, **PATIENT})
    proxies = behind_proxies(cluster)
    for proxy in proxies.values():
        request.addfinalizer(proxy.close)
    leader, node = with_learner(cluster)
    with hung(leader, LOG):
        with crash_after(node, with_state=True) if crashes else hung(node, LOG):
            done = write(leader, 20, "a")
            node.cluster.settled([node], 30)
            had = leader.status()["last_index"]
            proxies[1].is_cut = proxies[2].is_cut = True
            done |= write(leader, 100, "b")
            wait_until(lambda: leader.status()["first_index"] > had + 1, 30, "the log is trimmed")
            proxies[1].is_cut = proxies[2].is_cut = False
            wait_until(lambda: "installed a snapshot" in node.log_text(), 30, "the state is replaced")
        if crashes:
            assert check(node)["journal_entries"] >= 20
            node.start()
        node.cluster.settled([node], 30)
    done |= put(leader, "c", "v")  # when the node has stored this, its new log no longer waits for LMDB
    node.cluster.settled([node], 30)
    done |= crash(node)
    assert check(node)["base_index"] > had
    node.start()
    cluster.settled()
    assert data_of(node, "--stale") == done


def push_out_of_the_cache(leader, stack):
    """The core keeps the last 8 MiB of entries, which is more than a journal holds. But when a batch completes,
    the entries that wait behind it count, too."""
    for _ in range(2):
        put(leader, "k", LARGE)
    with hung(leader, JOURNAL):
        for index in range(leader.status()["last_index"], leader.status()["last_index"] + 7):
            stack.enter_context(leader.batch()).send(f"put k {LARGE}")
            wait_until(lambda i=index: leader.status()["last_index"] > i, 30, "the leader has the entry")
        committed = leader.status()["commit_index"]
    wait_until(lambda: leader.status()["commit_index"] > committed, 30, "the batch has completed")


def test_a_member_that_lags_is_served_from_lmdb_and_the_tails(make_cluster):
    cluster = make_cluster(2, options=PATIENT)
    leader, node = with_learner(cluster)
    node.stop()
    done = write(leader, 20, "a/lmdb")
    wait_for_lmdb(leader)
    with hung(leader, LOG), contextlib.ExitStack() as stack:
        done |= write(leader, 20, "a/writing")
        wait_until(lambda: (leader.dir / "raftd-log.strace").read_text(), 30, "the commit of a tail hangs")
        done |= write(leader, 20, "a/gathering")
        push_out_of_the_cache(leader, stack)
        node.start()
        wait_until(lambda: data_of(node, "a/", "--stale") == done, 30, "the member has the entries")
        assert not lmdb_has_all(leader)
    cluster.settled(seconds=30)
    assert "installed a snapshot" not in node.log_text()
