"""Watches resume after a restart: the file log/history, and keys that need no history."""
import contextlib
import signal
import stat

import pytest
from api_v1 import blocks, events
from cost import MIB, anonymous_bytes
from gateway import Client, b64, watching
from harness import BUILD, CALM, wait_until
from inject import Injected, kill_traced
from key_watches import KeyWatch, has_watches
from needs import needs_strace
from small_disk import put_data_on

FILE = "log/history"


def first_event(node, after, *words):
    """Its revision, or the code of the error."""
    with KeyWatch(node, *words, "--after", after) as watch:
        line = watch.line(30)
        return line["error"]["code"] if "error" in line else line["revision"]


def put_all(node, keys, value=b"v"):
    return [node.ok("put", key, "-", stdin=value)["revision"] for key in keys]


def crash(node):
    node.ok("backup", node.dir / "backup")  # it waits for a checkpoint
    node.kill()
    node.start()


@pytest.mark.smoke
def test_a_rolling_restart_cancels_no_quiet_watch(api_brisk):
    """The clients of HTTP resume after their last event, as etcd's libraries do."""
    api_brisk.linked()
    before = api_brisk[1].ok("put", "q/a", "old")["revision"]
    api_brisk.settled()
    with contextlib.ExitStack() as stack:
        watches = [stack.enter_context(KeyWatch(node, "--prefix", "q/")) for node in api_brisk]
        for node in api_brisk:
            has_watches(node, 1)
        for node in api_brisk:
            other = api_brisk.others(node)[0]
            put_all(other, "xy")
            node.stop()
            put_all(other, "xy")
            node.start()
            api_brisk.linked()
        last = api_brisk[1].ok("put", "q/a", "new")["revision"]
        assert [next(watch.events(1))["revision"] for watch in watches] == [last] * 3
    for node in api_brisk:
        fields = {"range_end": b64("q0"), "start_revision": before + 1, "prev_kv": True}
        with watching(Client(node.api), "q/", **fields) as stream:
            event = stream.next()["result"]["events"][0]
            assert (event["kv"]["mod_revision"], event["prev_kv"]["mod_revision"]) == (str(last), str(before))
        assert events(blocks(node, "changes?prefix=q/", str(before)), 1)[0]["id"] == str(last)


def test_quiet_watches_resume_after_an_overflow_and_restarts(make_cluster):
    cluster = make_cluster(3, api=True, options={"storage.history_bytes": "4K"}).formed()
    cluster.linked()
    start = cluster[1].ok("put", "q/a", "old")["revision"] + 1
    put_all(cluster[1], ["lost/a", "lost/b", *"xxxxx"], bytes(1500))
    cluster.settled()
    for node in cluster:
        node.restart()
        cluster.linked()
    last = put_all(cluster[1], ["q/a", "absent"])
    for node in cluster:
        for key, end, revision in (("q/", "q0", last[0]), ("absent", "", last[1])):
            with watching(Client(node.api), key, range_end=b64(end), start_revision=start) as stream:
                assert stream.next()["result"]["events"][0]["kv"]["mod_revision"] == str(revision)
        with watching(Client(node.api), "lost/", range_end=b64("lost0"), start_revision=start) as stream:
            assert int(stream.next()["result"]["compact_revision"]) > start


def resumes(node, key, start, end=""):
    """The revision of the first event, or None if the watch is cancelled."""
    with watching(Client(node.api), key, range_end=b64(end), start_revision=start) as stream:
        result = stream.next()["result"]
        return None if result.get("canceled") else int(result["events"][0]["kv"]["mod_revision"])


def test_quiet_watches_outlast_the_crash_of_all_nodes(api_brisk):
    start = put_all(api_brisk[1], ["svc/a"])[0] + 1
    for number in range(2):
        put_all(api_brisk[1], ["lost/a", "other", "other"])
        for node in api_brisk:
            node.ok("backup", node.dir / f"backup{number}")  # it waits for a checkpoint
        api_brisk.kill()
        api_brisk.formed()
    last, = put_all(api_brisk[1], ["svc/b"])
    for node in api_brisk:
        assert resumes(node, "svc/", start, "svc0") == last and resumes(node, "lost/", start, "lost0") is None


@pytest.mark.parametrize("history", ["8M", "4K"])
def test_watches_outlast_a_snapshot(make_cluster, history):
    """A waiting Campaign watches the key of the holder, which proclaims a value."""
    options = {**CALM, "storage.log_keep_entries": 1, "storage.history_bytes": history}
    cluster = make_cluster(3, api=True, options=options)
    leader = cluster.formed().leader()
    node = cluster.others(leader)[0]
    start = put_all(leader, ["svc/a", "election/1"])[-1] + 1
    cluster.settled()
    node.stop()
    proclaimed, missed, *_ = put_all(leader, ["election/1", "lost/a", *"x" * 12], bytes(1500))
    wait_until(lambda: put_all(leader, "y") and leader.status()["first_index"] > proclaimed + 5, 60, "the log is cut")
    node.start()
    last, = put_all(node, ["svc/b"])
    cluster.settled()
    assert "installed a snapshot" in node.log_text()
    assert resumes(node, "svc/", start, "svc0") == last and resumes(node, "election/1", start) == proclaimed
    assert resumes(node, "lost/", start, "lost0") == (missed if history == "8M" else None)
    assert resumes(node, "svc/", start - 2, "svc0") == start - 2


def test_no_delete_lacks_a_previous_value_that_was_asked_for(api_node):
    """The value is too large for the checkpoint."""
    put_all(api_node, "k", bytes(200_000))
    deleted = api_node.ok("del", "k")["revision"]
    crash(api_node)
    with watching(Client(api_node.api), "k", start_revision=deleted, prev_kv=True) as stream:
        assert stream.next()["result"].get("compact_revision") == str(deleted + 1)
    assert resumes(api_node, "k", deleted) == deleted


def test_each_entrance_gets_the_last_revision_of_a_prefix_after_a_crash(api_node):
    _, last, *_ = put_all(api_node, ["x", "svc/me", "x", "x"])
    crash(api_node)
    assert first_event(api_node, last - 1, "--prefix", "svc/") == resumes(api_node, "svc/", last, "svc0") == last
    assert events(blocks(api_node, "changes?prefix=svc/", str(last - 1)), 1)[0]["id"] == str(last)


def test_a_watch_that_began_at_a_recovery_resumes(api_node):
    put_all(api_node, ["svc/a"])
    api_node.stop()
    api_node.ok("recover", "--members", api_node.id, "--force", "--data-dir", api_node.data)
    api_node.start()
    began = put_all(api_node, "xx")[0] - 1
    crash(api_node)
    last, = put_all(api_node, ["svc/b"])
    assert [resumes(api_node, "svc/", start, "svc0") for start in (began, began - 1)] == [last, None]


@pytest.mark.upgrade
def test_the_previous_release_shares_checkpoints_files_and_snapshots(make_cluster, old):
    options = {**CALM, "storage.log_keep_entries": 1, "storage.history_bytes": "4K"}
    cluster = make_cluster(3, api=True, options=options)
    leader = cluster.formed().leader()
    node = cluster.others(leader)[0]
    start = put_all(leader, ["svc/a", *"xxxxx"], bytes(1500))[0] + 1
    for end, build in (("kill", old), ("kill", BUILD), ("stop", old), ("stop", BUILD)):
        put_all(node, "xx")
        node.ok("backup", node.dir / f"{end}-{build.name}")  # it waits for a checkpoint
        getattr(node, end)()
        node.build = build
        node.start()
        last, = put_all(node, [f"{end}-{build.name}"])
        assert resumes(node, f"{end}-{build.name}", start) == last
    node.stop()
    missed = leader.status()["last_index"] + 1
    wait_until(lambda: put_all(leader, "y") and leader.status()["first_index"] > missed, 60, "the log is cut")
    node.build = old
    last, = put_all(node.start(), ["svc/b"])
    assert resumes(node, "svc/", start, "svc0") == last


@pytest.mark.slow
@pytest.mark.no_sanitizer("it measures memory, which a sanitizer keeps")
def test_the_sender_of_a_snapshot_returns_the_memory_of_the_history(make_cluster):
    """It makes two copies of 14 MiB. By default, glibc keeps such blocks once it has freed one."""
    cluster = make_cluster(3, options={**CALM, "storage.log_keep_entries": 1}).formed()
    leader = cluster.leader()
    node = cluster.others(leader)[0]
    put_all(leader, "k" * 40, bytes(500_000))
    before = anonymous_bytes(leader)
    for count in range(1, 4):
        node.stop()
        missed = leader.status()["last_index"] + 1
        wait_until(lambda: put_all(leader, "y") and leader.status()["first_index"] > missed, 60, "the log is cut")
        node.start()
        wait_until(lambda: node.log_text().count("installed a snapshot") >= count, 60, "it has a snapshot")
    wait_until(lambda: anonymous_bytes(leader) < before + 8 * MIB, 10, "the memory is returned")


def test_a_crash_and_a_stale_file(single):
    node, file = single[1], single[1].data / FILE
    quiet, first, _ = put_all(node, "kxx")
    node.stop()
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    stale = file.read_bytes()
    node.ok("check", "--data-dir", node.data)
    node.start()
    assert not file.exists() and first_event(node, quiet, "--prefix", "") == first
    put_all(node, "xx")
    node.ok("backup", node.dir / "backup")  # waits for a checkpoint
    node.kill()
    file.write_bytes(stale)
    node.start()
    assert "it is older than the state" in node.log_text()
    last, = put_all(node, "k")
    assert [first_event(node, quiet, *w) for w in (["k"], ["x"], ["--prefix", "k"])] == [last, "compacted", last]


def test_a_smaller_limit_keeps_the_newest_revisions(single):
    node = single[1]
    quiet, = put_all(node, "q")
    revisions = put_all(node, "k" * 6, bytes(1500))
    node.stop()
    node.options["storage.history_bytes"] = "4K"
    node.start()
    assert node.status()["history"]["oldest_revision"] == revisions[4]
    assert [first_event(node, r - 1, "k") for r in revisions[2:]] == ["compacted", *revisions[3:]]
    last, = put_all(node, "q")
    assert first_event(node, quiet, "--prefix", "q") == last


@pytest.mark.parametrize("small_disks", ["tmpfs"], indirect=True)
def test_a_stop_on_a_full_disk(small_disks, make_cluster):
    disk, = small_disks(1)
    node = put_data_on(make_cluster(1, options=CALM)[1], disk)
    node.cluster.formed()
    put_all(node, "kk")
    disk.fill()
    node.stop()
    assert "history of keys cannot be saved" in node.log_text() and not list(node.data.glob(FILE + "*"))


def with_slow_syncs(cluster, delay):
    path = cluster[1].data / f"{FILE}.new"
    return Injected(cluster[1], f"fsync:delay_enter={delay}", kinds="fsync", paths=[path])


@needs_strace
def test_a_slow_disk_gets_the_newest_revisions(make_cluster):
    cluster = make_cluster(1, options=CALM)
    with with_slow_syncs(cluster, "1001ms") as node:
        cluster.formed()
        revisions = put_all(node, "kkkkk", bytes(1000000))
        node.stop()
    assert "only the newest history is saved" in node.log_text()
    node.start()
    assert [first_event(node, r - 1, "k") for r in revisions[2:4]] == ["compacted", revisions[3]]


@needs_strace
def test_a_stop_does_not_wait_for_a_file_that_hangs(make_cluster):
    cluster = make_cluster(1, options=CALM)
    with with_slow_syncs(cluster, "600s") as node:
        cluster.formed()
        node.signal(signal.SIGTERM)
        wait_until(lambda: "stopped exit=0" in node.log_text(), 20, "raftd stops")
        kill_traced(node)
    node.start()
    assert "history of keys cannot be saved" in node.log_text() and not list(node.data.glob(FILE + "*"))
