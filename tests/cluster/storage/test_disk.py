"""Disks that fail. strace lets system calls of the unmodified raftd fail."""
import pytest
from harness import CALM, EXIT_DISK_FULL, EXIT_IO, wait_until
from inject import Attached, Injected, kill_traced
from journal_file import JOURNAL, LOG, at_syncs
from needs import needs_strace

pytestmark = needs_strace


def write_until_it_ends(node, via, key="k"):
    """Write through another node, or through this one, until this node has ended. Returns the
    number of writes."""
    written = 0

    def ended():
        nonlocal written
        answer = via.ctl("put", f"{key}{written}", "v", timeout="3s")
        assert via is node or answer.code == 0, answer
        written += 1
        return not node.is_running()
    wait_until(ended, 30, "its disk fails")
    return written


@pytest.mark.parametrize("file", [JOURNAL, LOG])
def test_sync_that_fails_ends_the_node_before_any_answer(trio, file):
    """After EIO from fdatasync the node exits with 81. It sends no reply that depended on that
    sync, and no other node loses data."""
    victim, other = trio.others(trio.leader())
    with at_syncs(victim, "error=EIO", file):
        written = write_until_it_ends(victim, other)
    victim.wait_exit(expect=EXIT_IO)
    errors = [x for x in victim.log_text().splitlines() if " error " in x]
    assert any("EIO" in x or "Input/output error" in x for x in errors), errors
    victim.start()
    trio.settled()
    assert len(victim.ok("list", "k")["kvs"]) == written


@pytest.mark.smoke
def test_sync_that_fails_on_the_only_node(single):
    """Acknowledged writes are there after the restart. The write with the error was not
    acknowledged."""
    node = single[1]
    acked = 5
    for i in range(acked):
        node.ok("put", f"k{i}", "v")
    with at_syncs(node, "error=EIO", JOURNAL):
        answer = node.ctl("put", f"k{acked}", "v", timeout="20s")
        assert answer.code in (3, 5) and answer.error in ("unknown_outcome", "unreachable"), answer
    node.wait_exit(20, expect=EXIT_IO)
    node.start()
    single.settled()
    assert acked <= len(node.ok("list", "k")["kvs"]) <= acked + 1


@pytest.mark.parametrize("call", ["pwrite64", "fdatasync"])
def test_file_system_that_is_full(single, call):
    """ENOSPC during the start, or after it."""
    node = single[1]
    node.stop()
    with Injected(node, f"{call}:error=ENOSPC:when=12+"):
        node.start(wait=False)
        node.wait_ready_or_ended()
        write_until_it_ends(node, node)
    node.wait_exit(20, expect=EXIT_DISK_FULL)
    node.start()
    single.settled()
    assert node.ok("put", "k", "w")


@pytest.mark.parametrize("error", ["EROFS", "EACCES", "ENOMEM"])
@pytest.mark.parametrize("file", [JOURNAL, LOG])
def test_disk_that_fails_under_a_node_that_serves(single, file, error):
    """The files were opened before. So the exit status is that of a bad disk (81), not of a bad
    configuration, whatever the error is."""
    node = single[1]
    with at_syncs(node, f"error={error}", file):
        write_until_it_ends(node, node)
    node.wait_exit(20, expect=EXIT_IO)
    assert "check the disk and the kernel log" in node.log_text()
    node.start()
    single.settled()


def fill(node):
    """Write until a write is refused. Returns that answer."""
    with node.batch() as batch:
        for i in range(400):
            answer = batch.ask(f"put k{i} {'v' * 10000}")
            if "error" in answer:
                return answer["error"]
    raise AssertionError("400 writes of 10 kB fit into a map of 1 MB")


@pytest.mark.slow
def test_log_that_fills_the_map(make_cluster):
    """Writes are refused before the map is full. The cluster keeps working, and a larger map helps."""
    cluster = make_cluster(3, options={"storage.map_size": "1M"})
    cluster.formed()
    leader = cluster.leader()
    error = fill(leader)
    assert error["code"] == "no_space"
    assert "of storage.map_size (1M)" in error["message"] and "raise it" in error["message"]
    big = "v" * 10000
    for node in cluster.others(leader):
        answer = node.ctl("put", "k", big)
        assert answer.code == 1 and answer.error == "no_space" and "storage.map_size" in answer.message
    assert leader.ok("get", "k0")["value"] == big
    cluster.settled()
    # Elections still work, with one entry each.
    for _ in range(3):
        cluster.leader().restart()
        cluster.settled()
    assert cluster.leader().ctl("put", "k", big).error == "no_space"
    for node in cluster:
        assert all(x.status == 0 for x in node.exits), "no node ended because of it"
        node.stop()
    cluster.options["storage.map_size"] = "16M"
    for node in cluster:
        node.start(wait=False)
    for node in cluster:
        node.wait_ready()
    cluster.settled()
    assert cluster[1].ok("put", "k", big)


@pytest.mark.slow
def test_follower_with_a_smaller_map_ends_and_says_why(make_cluster):
    """It cannot refuse entries that the leader accepts. So it exits with 80, and a larger map
    brings it back."""
    cluster = make_cluster(3, options={**CALM, "storage.map_size": "64M"})
    cluster.formed()
    leader = cluster.leader()
    victim = cluster.others(leader)[0]
    victim.stop()
    victim.options["storage.map_size"] = "1M"
    victim.start()
    with leader.batch() as batch:
        for i in range(150):
            assert "revision" in batch.ask(f"put k{i} {'v' * 10000}")
            if "the log fills" not in victim.log_text():  # one large batch would pass both limits
                victim.cluster.settled([victim], 30)
    victim.wait_exit(20, expect=EXIT_DISK_FULL)
    assert "raise storage.map_size" in victim.log_text()
    assert "the log fills storage.map_size" in victim.log_text(), "it logged a warning before"
    del victim.options["storage.map_size"]
    victim.start()
    cluster.settled()


def test_slow_disk_of_a_follower_slows_no_other_node(trio):
    leader = trio.leader()
    victim = trio.others(leader)[0]
    victim.stop()
    with Injected(victim, "fdatasync:delay_enter=300000") as node:
        node.start()
        with leader.batch() as batch:
            for i in range(100):
                assert "revision" in batch.ask(f"put k{i} v", seconds=5)
        assert trio.leader(among=trio.others(victim)) is leader
        committed = trio.settled(seconds=60)[0]["commit_index"]
        kill_traced(node)
    assert node.ok("check", "--data-dir", node.data)["last_index"] >= committed, "a settled node has stored all"


def test_leader_whose_disk_hangs_hands_over(make_cluster):
    """A sync takes 10 minutes. The leader tells a member with all entries to lead, so that no
    election timeout has to pass. The old leader still answers, knows the reason, and forwards
    requests."""
    cluster = make_cluster(3, options={"storage.stall_timeout": "1s"}).formed()
    victim = cluster.leader()
    others = cluster.others(victim)
    term = victim.status()["term"]
    written = 0
    with Attached(victim, "fdatasync:delay_enter=600000000"):
        with victim.batch(timeout="25s") as batch:
            # The others are a majority. Writes continue during the hang, during the hand-over, and
            # after it.
            while victim.status()["disk"]["state"] != "stalled":
                assert "revision" in batch.ask(f"put k{written} v", seconds=25)
                written += 1
                assert written < 3000, "its disk hangs"
            new = wait_until(lambda: next((n for n in others if n.status()["is_leader"]), None), 10,
                             "another node leads")
            assert "revision" in batch.ask("put after v", seconds=25)
        seen = victim.status()
        assert seen["disk"]["state"] == "stalled" and seen["reason"].startswith("disk: "), seen
        assert not seen["is_leader"] and seen["term"] > term
        assert "disk stalled" in victim.run("status", text=True).stdout
        log = victim.log_text()
        assert "disk: a log commit is overdue" in log
        assert len(new.ok("list", "k")["kvs"]) == written
    victim.kill()
    victim.start()
    cluster.settled()


def test_leader_whose_disk_hangs_gives_way(make_cluster):
    """Another node leads within stall_timeout and an election. The old leader still answers."""
    cluster = make_cluster(3, options={"storage.stall_timeout": "500ms"}).formed()
    victim = cluster.leader()
    others = cluster.others(victim)
    with Attached(victim, "fdatasync:delay_enter=8000000"), victim.batch(timeout="20s") as batch:
        for i in range(60):
            batch.send(f"put k{i} v")
        new = wait_until(lambda: next((n for n in others if n.status()["is_leader"]), None), 15,
                         "another node leads")
        assert victim.ctl("leader").code in (0, 4), "it answers"
        assert new.ok("put", "after", "v")
        for i in range(60):
            answer = batch.line(30)
            assert answer and ("revision" in answer or
                               answer["error"]["code"] in ("unknown_outcome", "no_leader"))
    victim.kill()
    victim.start()
    cluster.settled()
