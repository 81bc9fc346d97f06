"""step-down and transfer with --lock."""
import signal

import pytest
from exec_jobs import LOST
from gateway import Client, b64
from harness import AFTER_WRITES, CALM, wait_until
from lock_jobs import holding, waiting


@pytest.mark.smoke
def test_a_lock_moves_to_the_chosen_member_and_no_other_program_starts(make_cluster, start):
    a, b, c = make_cluster(3, options=CALM).formed().nodes
    log = a.dir / "starts"

    def contestant(node):
        return start(node, command=("sh", "-c", f"echo $RAFTD_NODE_ID >>{log}; exec sleep 1d"))

    first = holding(contestant(a))
    assert "no other candidate waits" in b.run("step-down", "--lock", "m", text=True).stderr
    second, third = waiting(contestant(b)), waiting(contestant(c))
    assert b.run("transfer", "n1", "--lock", "m", text=True).stdout == "m is held on n1 already\n"
    move = b.ok("transfer", "n3", "--lock", "m", timeout="30s")
    assert (move["from"]["fence"], move["to"]["member"]) == (first.fence, 3) and third.has_program()
    assert first.wait() == LOST and a.run("holder", "m", text=True).stdout.count("\ton n3 since 2") == 1
    wait_until(lambda: a.ok("locks")["locks"][0]["waiting"] == 1, 30, "the passed candidate waits again")
    assert a.ctl("step-down", "--lock", "m", "--fence", first.fence).error == "stale_fence"
    assert a.run("step-down", "--lock", "m", timeout="30s", text=True).stdout.startswith("m moved from n3 to n2 in ")
    assert third.wait() == LOST and holding(second).fence > move["to"]["fence"]
    wait_until(lambda: log.read_text().split() == ["1", "3", "2"], 10, "each program has started once")
    assert [key["key"] for key in c.ok("list", "")["kvs"]] == [f"m/{c.ok('holder', 'm')['lease']}"]


@pytest.mark.parametrize("leader", ["holder", "next", "third"])
def test_a_release_passes_a_contestant_that_has_lost_its_raftd(make_cluster, start, leader):
    cluster = make_cluster(3).formed()
    nodes = dict(zip(("holder", "next", "third"), cluster.nodes))
    cluster[1].ok("transfer", nodes[leader].id, timeout="30s")
    first, second = holding(start(nodes["holder"])), waiting(start(nodes["next"]))
    third = waiting(start(nodes["third"]))
    nodes["next"].kill()
    wait_until(lambda: not nodes["holder"].status()["members"][1]["connected"], 10, "raftd knows of the loss")
    first.signal(signal.SIGTERM)
    assert holding(third).fence > first.fence
    nodes["next"].start()
    wait_until(lambda: nodes["third"].ok("locks")["locks"][0]["waiting"] == 1, 30, "the passed candidate waits again")
    assert not second.commands()
    third.signal(signal.SIGTERM)
    assert holding(second).fence > third.fence


@pytest.mark.parametrize("has_rival", [False, True])
def test_a_lock_moves_to_a_member_that_has_just_returned(make_cluster, start, has_rival):
    """A follower's report on the other members is up to one election timeout old."""
    leader, node, returning = make_cluster(3, options=CALM).formed().nodes
    leader.ok("transfer", leader.id, timeout="30s")
    for _ in range(6):  # the new link may bring a report by chance
        holding(start(node))
        returning.kill()
        wait_until(lambda: not node.status()["members"][2]["answers"], 30, "the report has the loss")
        returning.start()
        standbys = [waiting(start(host)) for host in ((returning, leader) if has_rival else (returning,))]
        assert node.ok("step-down", "--lock", "m", timeout="30s")["to"]["member"] == returning.id
        for standby in reversed(standbys):
            standby.signal(signal.SIGTERM)
            standby.wait()


def test_a_move_says_what_it_waits_for_and_what_went_wrong(node, start):
    first = holding(start(node, command=("sh", "-c", f"trap '' TERM; touch {node.dir}/runs; exec sleep 1d")))
    waiting(start(node, command=("no-such-program",)))
    assert "cannot run its program" in node.run("step-down", "--lock", "m", text=True).stderr
    waiting(start(node, command=("true",)))
    wait_until((node.dir / "runs").exists, 10, "the trap is set")
    slow = node.run("step-down", "--lock", "m", timeout=AFTER_WRITES, text=True)
    assert slow.returncode == 5 and "until the program on n1 has stopped. The move continues" in slow.stderr
    assert node.run("step-down", "--lock", "m", "--no-wait", text=True).stdout == "m is moving from n1 to n1\n"
    assert node.ok("holder", "m")["stopping"]
    first.signal(signal.SIGKILL)
    wait_until(lambda: node.ctl("holder", "m").code == 7, 30, "both have left")
    term = node.status()["term"]
    assert node.ctl("step-down", "--fence", 1).code == node.ctl("step-down", "--lock", "").code == 2
    assert node.status()["term"] == term


def test_other_clients_have_a_member_and_cannot_be_asked(api_node, start):
    """The transaction is that of etcd's libraries."""
    with Client(api_node.api) as client:
        client.ok("lease/grant", {"ID": 10, "TTL": 3600})
        key = {"key": b64("m/a")}
        answer = client.ok("kv/txn", {"compare": [{**key, "target": "CREATE", "create_revision": 0}],
                                      "success": [{"request_put": {**key, "lease": 10}}, {"request_range": key}],
                                      "failure": [{"request_range": key}]})
        assert [list(each) for each in answer["responses"]] == [["response_put"], ["response_range"]]
        assert api_node.ok("holder", "m")["member"] == client.ok("/v1/locks/other?ttl=1h")["member"] == 1
        job = waiting(start(api_node))
        refused = api_node.run("step-down", "--lock", "m", text=True)
        assert refused.returncode == 1 and "cannot be asked" in refused.stderr and "raftctl evict" in refused.stderr
        assert api_node.ok("remove-lease", "--force", "a")["deleted"] == 1
        holding(job)
        client.ok("lease/grant", {"ID": 11, "TTL": 3600})
        client.ok("kv/put", {"key": b64("m/b"), "lease": 11})
        assert api_node.ok("step-down", "--lock", "m", timeout="30s")["to"]["lease"] == "b"
