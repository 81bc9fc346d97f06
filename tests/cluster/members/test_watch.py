"""Commands about the leader: leader, is-leader, members, wait, watch, status; and log-level and
bench."""
import threading
import time

import pytest
from harness import CALM, SLOWDOWN, Conversation, timeout_for, wait_until


def test_leader_is_the_same_everywhere(make_cluster):
    cluster = make_cluster(3, options={**CALM, "node.uri": "amqp://10.0.0.1:5672"}).formed()
    leader = cluster.leader()
    for node in cluster:
        answer = node.ok("leader")
        assert answer["leader"] == {"id": leader.id, "address": leader.address, "name": leader.status()["node"]["name"],
                                    "uri": "amqp://10.0.0.1:5672"}
        assert answer["term"] == answer["fence"] == leader.status()["term"]
        assert str(leader.id) in node.run("leader", text=True).stdout


def test_is_leader_says_yes_to_one(trio):
    leader = trio.leader()
    for node in trio:
        answer = node.ctl("is-leader")
        assert answer.code == (0 if node is leader else 1)
        assert answer.obj["is_leader"] is (node is leader)
        if node is leader:
            assert 0 < answer.obj["lease_remaining_ms"] <= 0.8 * 5000
            assert answer.obj["fence"] == leader.status()["term"]
        else:
            assert not answer.obj["lease_remaining_ms"]
        assert node.run("is-leader").returncode == answer.code


def test_members(trio):
    trio.linked()  # a follower learns the name of the other from its hello
    for node in trio:
        answer = node.ok("members")
        assert answer["pending"] is False and answer["index"] >= 1
        assert [(m["id"], m["role"], m["address"], m["name"]) for m in answer["members"]] == \
            [(n.id, "voter", n.address, f"n{n.id}") for n in trio]
        text = node.run("members", text=True).stdout
        assert all(n.address in text for n in trio)


def test_status_for_people(trio):
    text = wait_until(lambda: (t := trio[1].run("status", text=True).stdout) and " healthy: 3 voters" in t and t, 10,
                      "healthy, with numbers")
    assert all(n.address in text for n in trio)
    victim = trio.others(trio.leader())[0]
    victim.kill()
    node = trio.others(victim)[0]
    wait_until(lambda: "degraded: 2 of 3 voters reachable, tolerates no failure" in
               node.run("status", text=True).stdout, 10, "degraded, with numbers")


@pytest.mark.timed
def test_wait_that_holds_already(trio):
    leader = trio.leader()
    for node in trio:
        for what in ("has-leader", "voter", "caught-up"):
            assert node.ok("wait", "--for", what)["waited_ms"] < 5000 * SLOWDOWN
    assert leader.ok("wait", "--for", "leader")["waited_ms"] < 1000 * SLOWDOWN


@pytest.mark.timed
def test_wait_times_out(trio):
    follower = trio.others(trio.leader())[0]
    start = time.monotonic()
    answer = follower.ctl("wait", "--for", "leader", timeout="400ms")
    assert answer.code == 5 and answer.error == "timeout" and "follower" in answer.message
    assert 0.35 < time.monotonic() - start < 0.4 + 4 * SLOWDOWN
    assert follower.run("wait", "--for", "leader", timeout="100ms").returncode == 5


@pytest.mark.slow
def test_wait_for_leader_ends_when_this_node_leads(brisk):
    leader = brisk.leader()
    others = brisk.others(leader)
    answers = {}

    def wait_for(node):
        answers[node] = node.ctl("wait", "--for", "leader", timeout=f"{int(6000 * SLOWDOWN)}ms")

    threads = [threading.Thread(target=wait_for, args=(n,)) for n in others]
    for thread in threads:
        thread.start()
    leader.kill()
    second = brisk.leader()
    wait_until(lambda: second in answers, 5, "the wait on the new leader ends")
    assert answers[second].code == 0
    for thread in threads:
        thread.join()
    third = next(n for n in others if n is not second)
    assert answers[third].code == 5 and answers[third].error == "timeout"


def test_wait_ends_on_a_removed_node(trio):
    leader = trio.leader()
    node = trio.others(leader)[0]
    with (Conversation(node, ["wait", "--for", "leader"], "1h") as plain,
          Conversation(node, ["wait", "--for", "has-leader", "--lock", "m"], "1h") as for_lock):
        wait_until(lambda: node.clients() >= 2, 10, "both commands wait")
        leader.ok("remove-server", node.id)
        wait_until(lambda: plain.process.poll() == for_lock.process.poll() == 1, 15, "both commands end")
    for goal in (["voter"], ["leader"], ["has-leader"], ["caught-up"], ["leader", "--lock", "m"]):
        answer = node.ctl("wait", "--for", *goal, timeout="20s")
        assert (answer.code, answer.error) == (1, "removed") and "raftctl reset" in answer.message, goal


def test_wait_for_caught_up(trio):
    leader = trio.leader()
    follower = trio.others(leader)[0]
    follower.stop()
    with leader.batch() as batch:
        for i in range(500):
            batch.send(f"put k{i} v")
        for _ in range(500):
            batch.line(20)
    index = leader.status()["commit_index"]
    follower.start(wait=False)
    follower.wait_ready()
    assert follower.ok("wait", "--for", "caught-up", timeout="20s")["waited_ms"] >= 0
    assert follower.status()["applied_index"] >= index


def test_wait_begins_before_raftd(brisk):
    """As during the boot of a host, when the socket does not exist yet."""
    node = brisk[1]
    node.stop()
    assert not node.sock.exists()
    answers = []
    thread = threading.Thread(target=lambda: answers.append(node.ctl("wait", "--for", "has-leader",
                                                                     timeout=f"{int(20000 * SLOWDOWN)}ms")))
    thread.start()
    time.sleep(0.3)
    assert not answers, "raftctl still waits"
    node.start()
    thread.join(timeout_for(25))
    assert answers and answers[0].code == 0, answers


def test_wait_continues_when_raftd_restarts(brisk):
    node = brisk.others(brisk.leader())[0]
    answers = []
    thread = threading.Thread(target=lambda: answers.append(node.ctl("wait", "--for", "leader",
                                                                     timeout=f"{int(20000 * SLOWDOWN)}ms")))
    thread.start()
    wait_until(node.clients, 5, "raftctl is connected")
    node.stop()
    node.start()
    wait_until(node.clients, 5, "raftctl is connected again")
    node.ok("transfer", node.id)
    thread.join(timeout_for(25))
    assert answers and answers[0].code == 0, answers


def test_wait_without_raftd_says_so_at_the_end(trio):
    node = trio[1]
    node.stop()
    answer = node.ctl("wait", "--for", "leader", timeout="300ms")
    assert answer.code == 3 and answer.error == "unreachable" and "waited for leader for" in answer.message


@pytest.mark.smoke
def test_watch_shows_every_change(brisk):
    leader = brisk.leader()
    one, two = brisk.others(leader)
    with one.watch() as watch:
        first = watch.line(5)
        assert first.keys() >= {"state", "term", "leader", "fence", "lease_remaining_ms"}
        assert first["leader"]["id"] == leader.id and first["state"] == "follower"
        leader.kill()
        watch.until(lambda x: x["leader"] is None, 5, "no leader is known")
        changed = watch.until(lambda x: x["leader"] is not None, 10, "a new leader")
        assert changed["leader"]["id"] in (one.id, two.id)
        assert changed["term"] > first["term"] and changed["fence"] == changed["term"]
        if changed["leader"]["id"] == one.id and not changed["is_leader"]:
            watch.until(lambda x: x["is_leader"], 10, "the old leader's claims have expired")
        assert changed["leader"]["id"] == one.id or not changed["is_leader"]
        one.stop()
        last = watch.until(lambda x: "error" in x, 5, "the end of the stream")
        assert last["error"]["code"] in ("not_ready", "unreachable")
        assert watch.process.wait(5) in (1, 3)


def test_watch_shows_that_a_claim_expired(brisk):
    leader = brisk.leader()
    with leader.watch() as watch:
        assert watch.line(5)["is_leader"]
        for node in brisk.others(leader):
            node.pause()
        line = watch.until(lambda x: not x["is_leader"], 5, "the claim expires without any event")
        assert line["lease_remaining_ms"] == 0 and line["reason"]


def test_quiet_watch_is_quiet(trio):
    """Without a change there is no output, although the lease is renewed all the time."""
    with trio.leader().watch() as watch:
        assert watch.line(5)
        assert not watch.pending and not watch.selector.select(2)


def test_many_watchers(brisk):
    leader = brisk.leader()
    watches = [node.watch() for node in brisk for _ in range(20)]
    for watch in watches:
        assert watch.line(10)
    leader.kill()
    for watch in watches:
        if watch.node is not leader:
            watch.until(lambda x: x["leader"] and x["leader"]["id"] != leader.id, 10, "a new leader")
    for watch in watches:
        watch.__exit__()


def test_log_level(single):
    node = single[1]
    mark = node.log_mark()
    assert node.ok("log-level", "debug") == {}
    wait_until(lambda: "log level set" in node.logged_since(mark), 5, "the change is logged")
    assert node.ok("log-level", "error") == {}
    mark = node.log_mark()
    node.restart()
    assert "raftd: ready" in node.logged_since(mark), "the level of the file is back after a restart"


@pytest.mark.parametrize("op", ["put", "get"])
def test_bench(trio, op):
    for node in trio:
        answer = node.ok("bench", "--clients", "16", "--size", "64", "--duration", "500ms", "--op", op)
        assert answer["ops"] > 10 and answer["errors"] == 0
        assert 0 < answer["p50_us"] <= answer["p99_us"] <= answer["max_us"]
        assert answer["ops_per_s"] > 0
    assert not trio[1].ok("list", "bench/")["kvs"], "its keys are deleted"


def test_bench_keep_and_text(single):
    done = single[1].run("bench", "--duration", "200ms", "--keep", text=True)
    assert done.returncode == 0 and "p99" in done.stdout
    assert single[1].ok("list", "bench/")["kvs"]


def test_bench_loses_its_daemon(trio):
    node = trio[2]
    answers = []
    thread = threading.Thread(target=lambda: answers.append(node.ctl("bench", "--duration", "10m")))
    thread.start()
    wait_until(lambda: node.ok("list", "bench/")["kvs"], 10, "the writes have begun")
    node.kill()
    thread.join(timeout_for(15))
    assert answers and answers[0].code == 3 and answers[0].error == "unreachable"
