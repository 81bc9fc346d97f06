"""Nodes that die, hang and come back. No acknowledged write is lost, and only the leader claims to
lead."""
import signal
import subprocess
import time

import pytest
from claims import Claims
from harness import ELECTION_TIMEOUT_S, SLOWDOWN, wait_until
from offline import data_of, write
from timing import Stopwatch

T = ELECTION_TIMEOUT_S


@pytest.mark.smoke
def test_leader_killed_and_restarted(brisk):
    leader = brisk.leader()
    done = write(leader, 50, "a")
    leader.kill()
    others = brisk.others(leader)
    done["b"] = "after"
    others[0].ok("put", "b", "after")
    second = brisk.leader()
    assert second is not leader and second.status()["term"] > 1
    leader.start()
    brisk.settled()
    for node in brisk:
        found = {**data_of(node, "a"), **data_of(node, "b")}
        assert found == done


def test_follower_killed_and_restarted(trio):
    leader = trio.leader()
    follower = trio.others(leader)[0]
    term = leader.status()["term"]
    follower.kill()
    done = write(leader, 300, "a")
    member = next(m for m in wait_until(
        lambda: next((s for s in [leader.status()] if s["quorum"]["reachable"] == 2), None), 10,
        "the leader notices the missing follower")["members"] if m["id"] == follower.id)
    assert not member["connected"] and member["lag"] > 0
    assert "degraded" in leader.run("status", text=True).stdout
    follower.start()
    states = trio.settled()
    assert {s["term"] for s in states} == {term}, "a follower that returns must not cost a term"
    assert data_of(follower, "a") == done


@pytest.mark.slow
def test_whole_cluster_killed_keeps_its_data(brisk):
    done = write(brisk[2], 200, "k")
    before = brisk.settled()[0]
    for _ in range(3):
        brisk.kill()
        brisk.start()
        states = brisk.settled()
        assert states[0]["revision"] == before["revision"]
        assert states[0]["cluster"]["id"] == before["cluster"]["id"]
        assert data_of(brisk[1], "k") == done


def test_all_stopped_and_started_one_by_one(brisk):
    done = write(brisk[1], 20, "k")
    for node in brisk:
        node.stop()
    brisk[3].start()
    answer = brisk[3].ctl("get", "k/1", timeout="1s")
    assert answer.code == 4 and answer.error == "no_quorum"
    brisk[2].start()
    brisk.settled(among=[brisk[2], brisk[3]])
    assert data_of(brisk[3], "k") == done
    brisk[1].start()
    brisk.settled()


def test_sigterm_is_clean_for_each_role(brisk):
    for _ in range(2):
        leader = brisk.leader()
        for node in [brisk.others(leader)[0], leader]:
            node.stop()
            assert "stopped exit=0" in node.log_text()
            assert not node.sock.exists(), "the admin socket still exists"
            node.start()
            brisk.settled()


def test_sigint_is_clean(single):
    single[1].signal(signal.SIGINT)
    single[1].wait_exit(expect=0)


def test_sigterm_ends_while_nothing_can_be_committed(trio):
    leader = trio.leader()
    for node in trio.others(leader):
        node.kill()
    with leader.batch(timeout="1h") as batch:
        batch.send("put k v")
        wait_until(lambda: leader.status()["last_index"] > leader.status()["commit_index"], 5,
                   "the write waits for a quorum")
        leader.signal(signal.SIGTERM)
        leader.wait_exit(expect=0)
        answer = batch.line(10)
        assert answer["error"]["code"] in ("unknown_outcome", "no_quorum", "no_leader"), answer


@pytest.mark.timed
def test_no_quorum_is_answered_by_the_deadline(brisk):
    leader = brisk.leader()
    for node in brisk.others(leader):
        node.kill()
    start = time.monotonic()
    answer = leader.ctl("put", "k", "v", timeout="1s")
    took = time.monotonic() - start
    assert answer.code in (4, 5), answer
    assert answer.error in ("no_leader", "no_quorum", "timeout", "unknown_outcome")
    assert 0.9 < took < 1 + 4 * SLOWDOWN, f"answered after {took:.3f} s"
    # Without a leader, a new request is certainly not carried out, and the answer says so.
    wait_until(lambda: leader.status()["state"] != "leader", 10, "the leader steps down")
    for words in (("put", "k2", "v"), ("del", "k"), ("get", "k"), ("list",)):
        start = time.monotonic()
        answer = leader.ctl(*words, timeout="500ms")
        assert answer.code == 4 and answer.error == "no_quorum", (words, answer)
        assert "1 of 3 voters reachable, 2 needed" in answer.message
        assert time.monotonic() - start < 0.5 + 4 * SLOWDOWN
        assert leader.run(*words, timeout="500ms").returncode == 4
    answer = leader.ctl("leader")
    assert answer.code == 4 and answer.error == "no_leader" and answer.message
    answer = leader.ctl("bench", "--duration", "200ms", timeout="300ms")
    assert answer.code == 4 and answer.error in ("no_leader", "no_quorum")
    state = leader.status()
    assert state["leader"] is None and state["reason"], "status works without a leader and says why"
    assert [m["match_index"] for m in state["members"]].count(None) >= 2
    text = leader.run("status", text=True)
    assert text.returncode == 0 and "NO QUORUM" in text.stdout
    # The first answer was right: the outcome was open. The refused write was not carried out.
    for node in brisk.others(leader):
        node.start()
    brisk.settled()
    assert leader.ctl("get", "k2").code == 7


def test_followers_without_leader_answer_truthfully(brisk):
    leader = brisk.leader()
    one, two = brisk.others(leader)
    leader.pause()
    two.pause()
    answer = one.ctl("put", "k", "v", timeout="1s")
    assert answer.code in (4, 5) and answer.error in ("no_leader", "no_quorum", "unknown_outcome")
    answer = one.ctl("get", "k", timeout="1s")
    assert answer.code in (4, 5) and answer.error in ("no_leader", "no_quorum", "timeout")
    # The links to stopped processes stay up for long. They do not count, because they do not
    # answer.
    wait_until(lambda: one.status()["quorum"]["reachable"] == 1, 10, "stopped processes do not count")
    answer = one.ctl("put", "k", "v", timeout="1s")
    assert answer.code == 4 and answer.error == "no_quorum", answer
    leader.resume()
    two.resume()
    brisk.settled()


@pytest.mark.parametrize("words, error", [
    (("put", "k", "v"), "unknown_outcome"), (("del", "k"), "unknown_outcome"), (("get", "k"), "timeout"),
    (("list",), "timeout")])
def test_leader_that_hangs_for_a_moment(trio, words, error):
    """The deadline passes while the follower still follows the leader, so the forwarded request may
    be carried out."""
    leader = trio.leader()
    follower = trio.others(leader)[0]
    leader.ok("put", "k", "old")
    trio.settled()
    leader.pause()
    answer = follower.ctl(*words, timeout="300ms")
    leader.resume()
    assert (answer.code, answer.error) == (5, error), answer
    trio.settled()
    leader.pause()
    done = follower.run(*words, timeout="300ms", text=True)
    leader.resume()
    assert done.returncode == 5 and error in done.stderr and done.stdout == ""


@pytest.mark.slow
def test_paused_leader_never_claims_nor_reads_stale(brisk):
    """SIGSTOP for 10 s. Requests wait in the leader's sockets, and it answers them first."""
    leader = brisk.leader()
    others = brisk.others(leader)
    leader.ok("put", "k", "old")
    with leader.batch() as asking, leader.batch() as reading, leader.watch() as watching:
        assert asking.ask("is-leader")["is_leader"]
        assert reading.ask("get k")["value"] == "old"
        assert watching.line(10)["is_leader"]
        leader.pause()
        asking.send("is-leader")
        reading.send("get k")
        second = wait_until(lambda: next((n for n in others if n.status()["is_leader"]), None), 10,
                            "another leads")
        second.ok("put", "k", "new")
        fence = second.status()["fence"]
        time.sleep(10)
        leader.resume()
        first = asking.line(10)
        assert first["is_leader"] is False and not first["lease_remaining_ms"], \
            f"first answer after the pause: {first}"
        assert reading.line(20)["value"] == "new"
        # Of many answers none may say yes, unless the node was elected again.
        for _ in range(200):
            answer = asking.ask("is-leader")
            assert not answer["is_leader"] or answer["fence"] > fence, answer
        watching.until(lambda line: line["leader"] and line["fence"] >= fence, 10, "a new leader")
    brisk.settled()


@pytest.mark.slow
@pytest.mark.timed
def test_a_pause_does_not_count_as_a_disk_stall(single):
    """The process did not run for longer than stall_timeout, and its disk is good."""
    node = single[1]
    with subprocess.Popen(node.command("bench", "--clients", "16", "--size", "1000", "--duration", "60s"),
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as load:
        for _ in range(4):
            last = node.status()["last_index"]
            wait_until(lambda n=last: node.status()["last_index"] > n + 1000, 20, "its disk is busy")
            node.pause()
            time.sleep(3)  # longer than stall_timeout
            node.resume()
        load.kill()
    assert "the log disk hangs" not in node.log_text()
    assert node.status()["term"] == 2, "it is still the leader"


@pytest.mark.parametrize("pause_ms", [200, 450, 700, 1200])
def test_claims_never_overlap_over_short_pauses(brisk, pause_ms):
    clients = {n: n.batch() for n in brisk}
    claims = Claims()

    def ask_all(nodes):
        for node in nodes:
            claims.record(node.id, lambda: clients[node].ask("is-leader"))
        time.sleep(0.002)

    for _ in range(2):
        leader = brisk.leader()
        ask_all(brisk)
        leader.pause()
        paused = Stopwatch()
        while not paused.has_passed(pause_ms / 1000):
            ask_all(brisk.others(leader))
        leader.resume()
        resumed = Stopwatch()
        while not resumed.has_passed(2 * T):
            ask_all(brisk)
    wait_until(lambda: ask_all(brisk) or len(claims) > 10, 60, "there are enough claims to compare")
    for conversation in clients.values():
        conversation.end()
    claims.check()


@pytest.mark.slow
def test_paused_follower_costs_no_term(make_cluster):
    """It was stopped for longer than its election timeout."""
    trio = make_cluster(3, options={"raft.election_timeout": "2s"}).formed()
    leader = trio.leader()
    follower = trio.others(leader)[0]
    term = leader.status()["term"]
    for _ in range(2):
        follower.pause()
        time.sleep(2 * 2.1)
        follower.resume()
        states = trio.settled()
        assert {s["term"] for s in states} == {term}
        assert {s["leader"]["id"] for s in states} == {leader.id}


def test_a_write_survives_a_change_of_leader(brisk):
    """The client sends its write once. Its node forwards the write to the next leader."""
    leader = brisk.leader()
    one, two = brisk.others(leader)
    with one.batch() as batch:
        batch.ask("put warm up")
        leader.kill()
        for i in range(5):
            assert "revision" in batch.ask(f"put k{i} v")
    assert len(data_of(two, "k")) == 5
    versions = [kv["version"] for kv in two.ok("list", "k")["kvs"]]
    assert versions == [1] * 5, "each write was applied once"


def test_five_nodes_survive_two(make_cluster):
    cluster = make_cluster(5).formed()
    done = write(cluster[1], 20, "k")
    leader = cluster.leader()
    victims = [leader, cluster.others(leader)[0]]
    for node in victims:
        node.kill()
    rest = cluster.others(*victims)
    done["k-after"] = "x"
    rest[0].ok("put", "k-after", "x")
    assert data_of(rest[1], "k") == done
    for node in victims:
        node.start()
    cluster.settled()
    assert data_of(victims[0], "k") == done


def test_one_winner_per_revision(trio):
    """Many clients race a compare-and-set."""
    clients = [node.batch() for node in trio for _ in range(8)]
    revision = 0
    losers = set()
    for round_number in range(10):
        for i, client in enumerate(clients):
            client.send(f"put race {round_number}-{i} --if-revision {revision}")
        answers = [client.line(20) for client in clients]
        winners = [a for a in answers if "revision" in a]
        assert len(winners) == 1, winners
        assert all(a["error"]["code"] == "conflict" for a in answers if "error" in a)
        revision = winners[0]["revision"]
        losers |= {client for client, answer in zip(clients, answers) if "error" in answer}
    for client in clients:
        assert client.end() == (1 if client in losers else 0)
