"""Watches of keys: every change once and in order, or an error that says so."""
import contextlib
import signal

import pytest
from far_behind import write_until
from harness import CALM, wait_until
from key_watches import KeyWatch, ManyWatches, has_watches
from releases import leader_at_level_1

COMPACTED, TOO_LARGE = 1029, 1020


@pytest.mark.smoke
def test_a_key_and_a_prefix(trio):
    trio.linked()
    trio[1].ok("put", "a", "before")
    with KeyWatch(trio[2], "a") as key, KeyWatch(trio[3], "a/", "--prefix") as prefix:
        has_watches(trio[2], 1)
        has_watches(trio[3], 1)
        revision = trio[1].ok("put", "a", "-", stdin=b"\xff")["revision"]
        for words in ("put a/1 v", "put a0 v", "del a/1", "del a"):
            trio[1].ok(*words.split())
        assert list(key.events(2)) == [
            {"event": "put", "revision": revision, "key": "a", "value_base64": "/w==", "lease": None},
            {"event": "delete", "revision": revision + 4, "key": "a"}]
        assert prefix.take(2) == [("put", "a/1"), ("delete", "a/1")]
    has_watches(trio[2], 0)
    done = trio[1].run("watch-key", "--prefix", "", "--after", revision + 1, text=True,
                       prefix=["sh", "-c", '"$@" | head -n 2', "sh"])
    assert done.stdout == f"{revision + 2}\tput\ta0\tv\n{revision + 3}\tdelete\ta/1\n"


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_an_idle_watch_resumes_after_a_restart(trio, end):
    """After a crash, the history begins long after the last event that the client has seen."""
    trio.linked()
    node, other = trio.others(trio.leader())
    with KeyWatch(node, "k") as watch:
        has_watches(node, 1)
        for key in "kxyz":
            other.ok("put", key, "v")
        assert watch.take(1) == [("put", "k")]
        if end == "kill":
            node.ok("backup", node.dir / "backup")  # waits for a flush
        getattr(node, end)()
        other.ok("del", "k")
        other.ok("put", "k", "again")
        node.start()
        assert watch.take(2) == [("delete", "k"), ("put", "k")]


def fall_behind(node):
    return [node.ok("put", "k", "-", stdin=b"v" * 100000)["revision"] for _ in range(20)]


def test_a_stop_waits_for_a_client_that_reads(make_cluster):
    """The history does not survive the stop."""
    node = make_cluster(1, options={**CALM, "raft.shutdown_transfer_timeout": "60s"}).formed()[1]
    with ManyWatches(node.sock) as watch:
        watch.open(["k"])
        written = fall_behind(node)
        node.signal(signal.SIGTERM)
        wait_until(lambda: not node.sock.exists(), 20, "raftd begins to stop")
        assert [watch.reply()[2]["revision"] for _ in written] == written
        node.wait_exit(30, expect=0)


def test_a_stop_does_not_wait_for_a_client_that_does_not_read(make_cluster):
    node = make_cluster(1, options={"raft.shutdown_transfer_timeout": "10m"}).formed()[1]
    with ManyWatches(node.sock) as watch:
        watch.open(["k"])
        fall_behind(node)
        node.stop()


def restore_during_a_watch(node):
    node.ok("backup", node.dir / "backup")
    with KeyWatch(node, "k") as watch:
        has_watches(node, 1)
        node.stop()
        node.data.rename(node.dir / "before")
        node.ok("restore", node.dir / "backup", "--data-dir", node.data)
        node.start()
        assert watch.line(30)["error"]["code"] == "wrong_cluster"


def test_a_watch_does_not_resume_in_another_cluster(single):
    """It would miss changes."""
    restore_during_a_watch(single[1])


def test_a_watch_does_not_raise_the_level_of_a_restored_cluster(make_cluster):
    node = leader_at_level_1(make_cluster)
    restore_during_a_watch(node)
    assert node.status()["level"] == 1


def test_watches_leave_connections_for_other_commands(make_cluster):
    single = make_cluster(1, options={"admin.max_sidecars": "224"}).formed()
    wait_until(lambda: single[1].clients() == 0, 20, "earlier clients are gone")
    with contextlib.ExitStack() as stack:
        codes = [stack.enter_context(ManyWatches(single[1].sock)).open(["k"])[0][0] for _ in range(225)]
        assert codes == [0] * 224 + [TOO_LARGE]
        single[1].ok("put", "k", "v")


@pytest.mark.slow
def test_a_snapshot_cancels_only_a_watch_that_has_missed_too_much(make_cluster):
    cluster = make_cluster(3, options={"storage.log_keep_entries": "100", "storage.history_bytes": "4K"}).formed()
    cluster.linked()
    lease = cluster[1].ok("put", "k", "v", "--ttl", "1h")["lease"]
    with KeyWatch(cluster[3], "--prefix", "") as watch, KeyWatch(cluster[3], "--prefix", "k") as unchanged:
        has_watches(cluster[3], 2)
        cluster[3].stop()
        write_until(cluster[1], 1400)
        wait_until(lambda: min(n.status()["first_index"] for n in cluster.running()) > 100, 30, "the logs are trimmed")
        cluster[3].start()
        assert watch.line(60)["error"]["code"] == "compacted" and watch.end() == 1
        has_watches(cluster[3], 1)
        with KeyWatch(cluster[3], "--prefix", "k", "--after", cluster[3].ok("list", "k")["revision"]) as again:
            cluster[3].ok("remove-lease", lease)
            assert again.take(1) == unchanged.take(1) == [("delete", "k")]


@pytest.mark.parametrize("history", ["16M", "4K"])
def test_a_client_that_does_not_read(make_cluster, history):
    """It misses more than the 8 MiB that a connection buffers. An idle watch is not affected."""
    node = make_cluster(1, options={"storage.history_bytes": history}).formed()[1]
    with ManyWatches(node.sock) as slow, ManyWatches(node.sock) as idle:
        slow.open(["large"])
        idle.open(["small"])
        written = [node.ok("put", "large", "-", stdin=b"v" * 1000000)["revision"] for _ in range(12)]
        seen, code = [], 0
        while code == 0 and seen != written:
            code, text, reply = slow.reply()
            seen += [event["revision"] for event in reply.get("events", [])]
        assert seen == written[:len(seen)] and code == (COMPACTED if history == "4K" else 0)
        if code:
            assert reply == {"oldest_revision": written[-1]} and f"needs revision {seen[-1] + 1}," in text
            assert "\nraftd_key_watches_cancelled_total 1\n" in node.get("/metrics").text
        node.ok("put", "small", "v")
        assert idle.reply()[2]["events"][0]["key"] == "small"


def test_at_most_10000_watches(single):
    node = single[1]
    with ManyWatches(node.sock) as many:
        assert {code for code, _, _ in many.open([f"k{i}" for i in range(10000)])} == {0}
        ((code, text, _),) = many.open(["more"])
        assert code == TOO_LARGE and "10000 watches" in text
        node.ok("put", "k5000", "v")
        assert [event["key"] for event in many.reply()[2]["events"]] == ["k5000"]
    has_watches(node, 0)


def test_a_removed_node_ends_its_watches(trio):
    trio.linked()
    with KeyWatch(trio[3], "k") as watch:
        has_watches(trio[3], 1)
        trio[1].ok("remove-server", 3)
        assert watch.line(30)["error"]["code"] == "removed"
