"""Hand-overs: planned stops without a failed request, and hand-overs that cannot happen."""
import re
import time

import pytest
from claims import Claims
from hand_overs import run_hand_overs
from harness import CALM, ELECTION_TIMEOUT_S, SLOWDOWN, wait_until
from inject import Attached, Injected, kill_traced
from load import Load
from needs import needs_strace
from proxy import behind_proxies
from timing import require_timed
from views import leader_of

SLACK_S = 3  # time to start processes


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["step-down", "transfer", "rolling"])
def test_no_request_fails(make_cluster, mode):
    run = run_hand_overs(make_cluster(3), mode, rounds=10, clients=16)
    print(run.summary())


def transfer_fails(leader, target, codes, timeout_s=ELECTION_TIMEOUT_S):
    """The leader gives up within an election timeout. Returns its answer."""
    require_timed()
    began = time.monotonic()
    answer = leader.ctl("transfer", target.id)
    took = time.monotonic() - began
    assert answer.error in codes, answer
    assert took < timeout_s + SLACK_S * SLOWDOWN, f"took {took:.2f} s: {answer}"
    wait_until(lambda: leader.ctl("put", "after", "1").code == 0, 5, "the cluster still takes writes")
    return answer


def test_no_reachable_successor(make_cluster):
    """The other voters have been stopped for so long that they do not count as reachable."""
    cluster = make_cluster(3, options={"raft.election_timeout": "10s", "raft.heartbeat_interval": "100ms"}).formed()
    leader = cluster.leader()
    others = cluster.others(leader)
    for node in others:
        node.pause()
    wait_until(lambda: all(m["contact_ms"] > 400 for m in leader.ok("members")["members"]
                           if m["id"] != leader.id), 5, "the others are silent")
    answer = leader.ctl("step-down")
    assert answer.error == "no_target" and "0 of 2 other voters" in answer.message, answer
    assert leader.status()["state"] == "leader", "the command has waited until the quorum was lost"
    for node in others:
        node.resume()
    wait_until(lambda: leader.ctl("put", "after", "1").code == 0, 5, "the cluster still takes writes")


def test_a_single_node_has_no_successor(single):
    node = single[1]
    answer = node.ctl("step-down")
    assert (answer.code, answer.error) == (1, "no_target")
    assert node.ok("transfer", 1)["to"] == 1, "it leads already"
    assert node.ctl("transfer", 2).code == 7


@needs_strace
def test_a_step_down_passes_over_a_disk_that_has_just_hung(brisk):
    """The cluster is idle, so no member knows of that disk. The lower id is tried first."""
    leader = brisk.leader()
    hung, well = brisk.others(leader)
    brisk.settled()
    with Attached(hung, "fdatasync:delay_enter=120000000"):
        assert leader.ok("step-down")["to"] == well.id
    hung.kill()
    hung.start()
    brisk.settled()


@pytest.mark.timed
def test_to_a_paused_target(brisk):
    leader = brisk.leader()
    target = brisk.others(leader)[0]
    term = leader.status()["term"]
    target.pause()
    answer = transfer_fails(leader, target, {"unreachable", "transfer_failed"})
    if answer.error == "transfer_failed":  # the target had got the order to lead, so this leadership is over
        assert leader.status()["term"] > term
    target.resume()
    brisk.settled()


@pytest.mark.slow
@needs_strace
@pytest.mark.no_sanitizer("writing 50,000 entries takes too long")
@pytest.mark.timed
def test_to_a_target_that_lags_by_50000_entries(make_cluster):
    """The target was away while the entries were written. It answers again, and its disk is slow. The leader keeps
    all of the log, because a snapshot would arrive too soon. A silent target counts as reachable for three heartbeats,
    which is longer than one commit of the target takes."""
    cluster = make_cluster(3, options={"storage.log_keep_entries": "1000000", "storage.log_keep_bytes": "1G",
                                       "raft.election_timeout": "5s", "raft.heartbeat_interval": "1600ms"}).formed()
    leader = cluster.leader()
    target = cluster.others(leader)[0]
    target.kill()
    goal = leader.status()["last_index"] + 60000
    while leader.status()["last_index"] < goal:
        leader.ok("bench", "--clients", "512", "--duration", "1s", "--size", "512")

    def heard():
        """`raftctl members` would also ask for the status, and the hand-over would first wait for the claim in it."""
        shown = next(m for m in leader.ask("members")["members"] if m["id"] == target.id)
        return shown if shown["connected"] and shown["contact_ms"] < 1500 else None
    with Injected(target, "fdatasync:delay_enter=3000000"):
        target.start(wait=False)
        shown = wait_until(heard, 20, "the target has answered again")
        assert shown["lag"] > 50000, shown
        transfer_fails(leader, target, {"not_caught_up"}, timeout_s=5)
        kill_traced(target)
    target.start()
    cluster.settled(seconds=30)


@pytest.mark.slow
def test_during_a_change_of_the_membership(make_cluster):
    cluster = make_cluster(3, options={"raft.election_timeout": "10s"}).formed()
    leader = cluster.leader()
    others = cluster.others(leader)
    others[1].pause()
    pending = leader.ctl("remove-server", others[0].id, "--force", timeout="300ms")  # so it needs no trial
    wait_until(lambda: leader.status()["membership"]["pending"], 5, "the change is in the log")
    others[0].pause()
    assert pending.error == "unknown_outcome", pending
    answer = leader.ctl("step-down")
    assert (answer.code, answer.error) == (1, "change_pending"), answer
    assert leader.status()["state"] == "leader", "the command has waited until the quorum was lost"
    second = leader.ctl("demote", others[1].id)
    assert (second.code, second.error) == (1, "change_pending"), second
    assert re.search(r"index \d+ is not committed", second.message)
    for node in others:
        node.resume()
    cluster.agree_on({leader.id: "voter", others[1].id: "voter"})
    assert leader.ctl("put", "after", "1").code == 0


def test_only_voters_take_over(make_cluster):
    cluster = make_cluster(3, options=CALM).formed()
    leader = cluster.leader()
    other = cluster.others(leader)[0]
    leader.ok("demote", other.id)
    answer = leader.ctl("transfer", other.id)
    assert (answer.code, answer.error) == (1, "no_target"), answer
    assert leader.ctl("transfer", 99).code == 7


@pytest.mark.smoke
def test_watch_shows_a_hand_over(trio):
    leader = trio.leader()
    follower = trio.others(leader)[0]
    fence = leader.status()["fence"]
    with follower.watch() as watch:
        watch.until(lambda line: line["leader"] and line["leader"]["id"] == leader.id, 5, "the leader")
        done = follower.ok("step-down")
        assert done["from"] == leader.id and done["term"] > fence
        line = watch.until(lambda line: line["leader"] and line["leader"]["id"] == done["to"], 5,
                           "the new leader")
        assert line["fence"] > fence


@pytest.mark.slow
def test_two_are_never_entitled_at_once(brisk):
    claims = Claims()

    def poll():
        """Ask each node. Returns the highest fence so far."""
        for node in brisk:
            claims.record(node.id, lambda: node.ctl("is-leader").obj)
        return max((claim.fence for claim in claims), default=0)
    for number in range(10):
        before = poll()
        brisk[1 + number % 3].ok("step-down")
        wait_until(lambda b=before: poll() > b, 15, "another node claims to lead")
        poll()
    claims.check()


@pytest.mark.slow
def test_sigterm_hands_over(make_cluster):
    """The stop ends with the hand-over. It does not wait for shutdown_transfer_timeout."""
    cluster = make_cluster(3, options={**CALM, "raft.shutdown_transfer_timeout": "600s"}).formed()
    leader = cluster.leader()
    with Load(lambda: cluster.others(leader), 4) as load:
        wait_until(lambda: load.count() > 20, 10, "writes are acknowledged")
        leader.stop()
        count = load.count()
        wait_until(lambda: load.count() > count + 20, 10, "writes continue")
    load.check(cluster.running())
    assert "hands over to n" in leader.log_text() and "raft: handed over" in leader.log_text()
    leader.start()


@pytest.mark.timed
def test_sigterm_without_a_reachable_successor(make_cluster):
    cluster = make_cluster(3, options={"raft.election_timeout": "2s",
                                       "raft.shutdown_transfer_timeout": "1s"}).formed()
    leader = cluster.leader()
    for node in cluster.others(leader):
        node.pause()
    began = time.monotonic()
    leader.stop()
    assert time.monotonic() - began < 1 + 2 * SLOWDOWN, "the stop ends at shutdown_transfer_timeout"


def test_a_successor_that_strands_a_member_gives_way(make_cluster):
    cluster = make_cluster(3)
    proxies = behind_proxies(cluster)
    try:
        hub = leader_of(cluster.formed())
        first, second = cluster.others(hub)
        for node, other in ((first, second), (second, first)):
            proxies[node.id].cut(other.id)
        for words in (["transfer", first.id], ["step-down"]):
            wait_until(lambda: sum(len(m["cannot_reach"]) for m in hub.ok("members")["members"]) == 2, 30,
                       "the link is missed")
            term = hub.status()["term"]
            done = hub.run(*words)
            assert done.returncode == 0, done
            chosen, stranded = (first, second) if f"to n{first.id},".encode() in done.stdout else (second, first)
            warning = f"while n{chosen.id} leads, n{stranded.id} has no leader"
            assert warning.encode() in done.stderr
            assert done.stderr.count(b": while n") == 1
            wait_until(lambda term=term: (s := hub.status())["state"] == "leader" and s["term"] > term, 30,
                       "the voter with all links leads again")
            for node in (first, second):
                wait_until(lambda node=node: node.ctl("put", "k", "v").code == 0, 30, "each member writes")
        assert "no link to a member: handing over" in first.log_text()
    finally:
        for proxy in proxies.values():
            proxy.close()
