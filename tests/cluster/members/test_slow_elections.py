"""As long as messages and commits get through, a cluster finds a new leader, however slow they are."""
import re

import pytest
from harness import ELECTION_TIMEOUT_S, SLOWDOWN, wait_until
from inject import Attached, Injected
from needs import needs_namespaces, needs_strace
from shaped import Wires
from slow_elections import run_elections


def lose_leaders(make_cluster, **slow):
    """The delays are slow for raftd's default timing, so a sanitizer does not lengthen that."""
    cluster = make_cluster(3, options={"raft.election_timeout": "500ms", "raft.heartbeat_interval": "100ms"})
    done = run_elections(cluster, ["step-down", "kill"], rounds=1, **slow)
    assert set(done.took) == {"step-down", "kill"}
    log = "".join(node.log_text() for node in cluster)
    assert re.search(r"slowly: a commit takes \d+ ms, an answer \d+ ms: raise raft.election_timeout", log)


@pytest.mark.slow
@needs_strace
def test_disks_that_are_slow_everywhere(make_cluster):
    """Each sync takes 800 ms, so a vote takes longer than an election timeout."""
    lose_leaders(make_cluster, sync_ms=800)


@pytest.mark.smoke
@pytest.mark.slow
def test_links_that_are_slow_everywhere(make_cluster):
    lose_leaders(make_cluster, delay_ms=260)


@pytest.mark.slow
@needs_strace
@pytest.mark.timed
def test_a_hand_over_goes_to_the_fast_disk(make_cluster):
    """There are no writes, so both followers have all entries. The one with the lower id would need
    seconds to lead."""
    cluster = make_cluster(3, options={"raft.heartbeat_interval": "100ms"})
    with Injected(cluster[1], f"fdatasync:delay_enter={ELECTION_TIMEOUT_S * 800000:.0f}"):
        cluster.formed()
    if cluster.leader() is cluster[1]:
        cluster[1].ok("step-down")
    for _ in range(2):
        leader = cluster.leader()
        leader.ok("put", "k", "v")
        cluster.settled()
        leader.ok("step-down")
        assert cluster.leader().id == ({2, 3} - {leader.id}).pop()


@pytest.mark.slow
@needs_strace
@needs_namespaces
@pytest.mark.parametrize("size", [1, 1_000_000])
@pytest.mark.timed
def test_a_follower_with_a_hung_disk_does_not_keep_a_leader(make_cluster, size):
    """The leader reaches two of the other four, which makes a majority. One of these two cannot
    store entries, but answers heartbeats. The other three nodes work and are connected."""
    cluster = make_cluster(5, options={"storage.stall_timeout": "1s"})
    wires = Wires(cluster, mbit=1000)
    try:
        leader = cluster.formed().leader()
        hung, friend, *others = cluster.others(leader)
        with Attached(hung, "fdatasync:delay_enter=120000000"):
            for other in others:
                wires.inside(leader, "ip", "link", "set", f"to{other.id}", "down")
            with friend.batch(timeout="1s") as batch:
                batch.ask(f"put k {'v' * size}", seconds=30)
            for node in [friend, *others]:
                wait_until(lambda n=node: n.ctl("put", f"k{n.id}", "v", timeout="5s").code == 0, 30,
                           f"n{node.id} writes")
            assert cluster.leader(among=[friend, *others]) not in (leader, hung)
        waited_ms = int(re.search(r"nothing was committed for (\d+) ms", leader.log_text())[1])
        assert waited_ms < 4000 * SLOWDOWN, "1 MB on a slow link is no excuse for a disk that is known to hang"
        for other in others:
            wires.inside(leader, "ip", "link", "set", f"to{other.id}", "up")
        hung.kill()
        hung.start()
        cluster.settled()
    finally:
        wires.close()
