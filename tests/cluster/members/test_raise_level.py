"""raftctl raise-level."""
import json

import pytest


def raise_level(node, *words):
    """Returns the exit status and the answer of the command."""
    done = node.run("raise-level", *words, "--json", text=True)
    return done.returncode, json.loads(done.stdout)


def raised(before, level):
    return 0, {"level": level, "previous_level": before, "changed": before != level}


def refusal(node, *words):
    status, answer = raise_level(node, *words)
    return status, answer["error"]["code"], answer["error"]["message"]


def levels(cluster):
    cluster.settled()
    return {node.status()["level"] for node in cluster.running()}


@pytest.mark.smoke
def test_it_raises_the_level_once_and_changes_no_key(trio):
    leader = trio.leader()
    follower = trio.others(leader)[0]
    leader.ok("put", "~", "mine")
    before = leader.ok("list")
    done = follower.run("raise-level", text=True)
    assert (done.returncode, done.stdout.splitlines()) == (0, [
        "raised the cluster from level 2 to level 3", "level 3 allows keys above 480 bytes"])
    assert levels(trio) == {3} and leader.ok("list") == before

    last = leader.status()["last_index"]
    assert raise_level(follower) == raise_level(leader, 3) == raised(3, 3)
    assert leader.run("raise-level", text=True).stdout == "the cluster is at level 3 already; nothing was changed\n"
    assert refusal(leader, 2) == (1, "invalid", "the cluster is at level 3, and a level cannot be lowered")
    for unknown in ("0", "4", "33", "x", ""):
        status, _, message = refusal(leader, unknown)
        assert (status, message) == (2, f"'{unknown}' is not a level that this raftctl knows: 1 to 3")
    assert leader.status()["last_index"] == last


def test_it_needs_only_a_majority(trio):
    follower, away = trio.others(trio.leader())
    away.stop()
    assert raise_level(follower) == raised(2, 3)
    away.start()
    assert levels(trio) == {3}
