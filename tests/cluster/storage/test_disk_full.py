"""Small file systems that get full while the cluster runs: real ones of 32 MiB, mounted by the
test."""

import pytest
from harness import CALM, wait_until
from inject import Attached
from needs import needs_strace
from problems import await_end, await_problem
from small_disk import disk_state, put_data_on
from timing import Stopwatch

VALUE = "v" * 100_000


def is_shown_as_low(node):
    """Does `status` show that the disk is low? Not during a hand-over, which a low disk can cause."""
    shown = node.run("status", text=True).stdout
    return "degraded: " in shown and ": disk low (" in shown and "\ndisk      low, " in shown


def put_until_refused(cluster, via, acked, most=300):
    """Put values through one node after the other until one is refused. Returns that answer, and
    adds the acknowledged keys to `acked`."""
    nodes = list(via)
    for i in range(most):
        key = f"k{len(acked)}"
        answer = nodes[i % len(nodes)].ctl("put", key, VALUE, timeout="20s")
        if answer.code:
            return answer
        acked.append(key)
    raise AssertionError(f"{most} puts of 100 kB fit on {len(cluster.nodes)} full disks")


def assert_keys(node, acked):
    found = [kv["key"] for kv in node.ok("list", "k")["kvs"]]
    assert sorted(found) == sorted(acked)


@pytest.mark.slow
def test_all_disks_full(small_disks, make_cluster):
    """Puts are refused with numbers, and everything else works. Free space lets puts work again."""
    disks = small_disks(3)
    cluster = make_cluster(3)
    for node, disk in zip(cluster, disks):
        put_data_on(node, disk)
    cluster.formed()
    acked = []
    for node in cluster:
        assert node.ok("put", f"k{len(acked)}", VALUE)
        acked.append(f"k{len(acked)}")
        disk = node.status()["disk"]
        assert disk["state"] == "ok" and disk["reserve_bytes"] >= 2 << 20 and disk["free_bytes"] > 0
    for disk in disks:
        disk.fill()
    refusal = put_until_refused(cluster, cluster, acked)
    assert refusal.error == "no_space", refusal
    assert "disk is low" in refusal.message and "in reserve" in refusal.message
    wait_until(lambda: all(disk_state(n) == "low" for n in cluster), 20, "all disks are low")
    for node in cluster:
        answer = node.ctl("put", "more", VALUE)
        assert answer.error == "no_space" and " bytes are free" in answer.message, answer
        wait_until(lambda n=node: is_shown_as_low(n), 20, "status says that the disk is low")
        assert "the disk is low" in node.log_text() and "free_bytes=" in node.log_text()
    # Deletes, reads, votes and hand-overs still work.
    for node in cluster:
        gone = acked.pop()
        assert node.ok("del", gone)["deleted"] == 1
        assert node.ok("get", acked[0])["value"] == VALUE
    for _ in range(3):
        moved = cluster.leader().ok("step-down")
        assert moved["to"] != moved["from"]
    cluster.settled()
    assert cluster.leader().ctl("put", "more", VALUE).error == "no_space"
    # A node can start, too.
    cluster.others(cluster.leader())[0].restart()
    cluster.settled()
    for disk in disks:
        disk.empty()
    wait_until(lambda: all(disk_state(n) == "ok" for n in cluster), 20, "all disks are ok again")
    for node in cluster:
        assert "the disk has space again" in node.log_text()
        assert node.ok("put", f"k{len(acked)}", VALUE)
        acked.append(f"k{len(acked)}")
    cluster.settled()
    for node in cluster:
        assert_keys(node, acked)
        assert not [x for x in node.exits if x.status], "no node ended because of it"


@needs_strace
@pytest.mark.slow
def test_deletes_still_work_if_the_leader_has_the_slowest_of_the_full_disks(small_disks, make_cluster):
    """The followers commit puts long before the leader's disk finds out that it is low."""
    disks = small_disks(3)
    cluster = make_cluster(3, options=CALM)
    for node, disk in zip(cluster, disks):
        put_data_on(node, disk)
    leader, acked = cluster.formed().leader(), []
    for disk in disks:
        disk.fill()
    with Attached(leader, "fdatasync:delay_enter=1000000"):
        assert put_until_refused(cluster, [leader], acked).error == "no_space"
    cluster.settled()
    assert leader.ok("del", acked[0])["deleted"] == 1


@pytest.mark.problem("disk_low")
def test_the_log_says_what_status_says_before_a_write_needs_the_space(small_disks, make_cluster):
    disk = small_disks(1)[0]
    cluster = make_cluster(1, options=CALM)
    node = put_data_on(cluster[1], disk)
    cluster.formed()
    disk.fill()
    wait_until(lambda: disk_state(node) == "low", 20, "status says low")
    assert "the disk is low: only raftd's reserve is left" in node.log_text() and "free_bytes=" in node.log_text()
    assert "Free space" in await_problem(node, "disk_low", "n1", "warning")["advice"]
    disk.empty()
    wait_until(lambda: disk_state(node) == "ok", 20, "status says ok")
    await_end(node, "disk_low")
    assert "the disk has space again" in node.log_text() and "puts are refused" not in node.log_text()


@pytest.mark.slow
def test_one_disk_full(small_disks, make_cluster):
    """A leader without space hands over. Afterwards its full disk does not affect the others."""
    disk = small_disks(1)[0]
    cluster = make_cluster(3)
    small = put_data_on(cluster[1], disk)
    cluster.formed()
    if cluster.leader() is not small:
        assert cluster.leader().ok("transfer", small.id)["to"] == small.id
    acked = []
    disk.fill()
    with cluster[2].batch() as batch:
        # More than its reserve. In the end its log waits, and the others continue.
        for _ in range(60):
            key = f"k{len(acked)}"
            assert "revision" in batch.ask(f"put {key} {VALUE}", seconds=20)
            acked.append(key)
    assert cluster.leader(among=cluster.others(small)) is not small
    assert small.ok("put", f"k{len(acked)}", VALUE, timeout="20s"), "it forwards puts while others have space"
    acked.append(f"k{len(acked)}")
    wait_until(lambda: disk_state(small) == "stalled", 20, "its log waits for space")
    assert "the disk is low: puts are refused" in small.log_text()
    assert "handed over" in small.log_text()
    assert small.is_running()
    # A restart without free space changes nothing.
    small.restart()
    assert small.is_running()
    assert cluster.others(small)[0].ok("put", f"k{len(acked)}", VALUE)
    acked.append(f"k{len(acked)}")
    disk.empty()
    wait_until(lambda: disk_state(small) == "ok", 30, "it has space again")
    cluster.settled(seconds=30)
    for node in cluster:
        assert_keys(node, acked)
        assert not [x for x in node.exits if x.status], "no node ended because of it"


@pytest.mark.smoke
@pytest.mark.slow
def test_the_leader_stays_if_all_disks_are_low(small_disks, make_cluster):
    """No other voter has more space, so a hand-over would not help."""
    disks = small_disks(3)
    cluster = make_cluster(3, options=CALM)
    for node, disk in zip(cluster, disks):
        put_data_on(node, disk)
    cluster.formed()
    for disk in disks:
        disk.fill()
    acked = []
    assert put_until_refused(cluster, [cluster[1]], acked).error == "no_space"
    wait_until(lambda: all(disk_state(n) == "low" for n in cluster), 20, "all disks are low")
    cluster.settled()
    term = cluster.leader().status()["term"]
    stopwatch = Stopwatch()
    while not stopwatch.has_passed(3):
        assert cluster[2].ctl("put", "more", VALUE).error == "no_space"
    assert cluster.leader().status()["term"] == term
