"""raftctl raise-level, in a cluster of this version and with earlier releases."""
import json

import pytest
from harness import BUILD, CALM, RAFTCTL
from releases import VERSIONS, change_to, first_version, make_old, second_version, third_version, with_each


def raise_level(node, *words):
    """The exit status and the answer of this version's raftctl, whichever raftd the node runs."""
    done = node.run("raise-level", *words, "--json", program=RAFTCTL, text=True)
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
        "raised the cluster from level 2 to level 3", "level 3 allows keys above 480 bytes",
        "this is permanent: a raftd before 0.4.0 can no longer join the cluster"])
    assert levels(trio) == {3} and leader.ok("list") == before

    last = leader.status()["last_index"]
    assert raise_level(follower) == raise_level(leader, 3) == raised(3, 3)
    assert leader.run("raise-level", text=True).stdout == "the cluster is at level 3 already; nothing was changed\n"
    assert refusal(leader, 2) == (1, "invalid", "the cluster is at level 3, and a level cannot be lowered")
    for unknown in ("0", "4", "33", "x", ""):
        status, _, message = refusal(leader, unknown)
        assert (status, message) == (2, f"'{unknown}' is not a level that this raftctl knows: 1 to 3")
    assert leader.status()["last_index"] == last


@pytest.mark.slow
def test_it_names_the_members_that_are_down(make_cluster):
    cluster = make_cluster(3, options=CALM).formed()
    leader = cluster.leader()
    follower, away = cluster.others(leader)
    away.stop()
    for node in (leader, follower):
        assert refusal(node) == (
            1, "not_ready", "level 3 needs all members to be up and to run 0.4.0 or later, but "
            f"n{away.id} (node {away.id}) does not answer. Start, upgrade or remove each such member")
    assert raise_level(follower, 2) == raised(2, 2) and levels(cluster) == {2}
    away.start()
    cluster.linked()
    assert raise_level(away) == raised(2, 3)


@with_each(VERSIONS[3:4])
def test_a_cluster_of_0_4_0(make_cluster, old):
    cluster = make_cluster(3, options=CALM)
    make_old(cluster, old)
    cluster.formed().linked()
    follower = cluster.others(cluster.leader())[0]
    assert raise_level(follower) == raised(2, 3) and levels(cluster) == {3}
    assert raise_level(follower) == raised(3, 3) and follower.ok("list")["kvs"] == []


@third_version
def test_an_old_member_prevents_level_3(make_cluster, old):
    cluster = make_cluster(3, options=CALM)
    make_old([cluster[3]], old)
    cluster.formed().linked()
    for leader in (3, 1):
        cluster[1].ok("transfer", leader, timeout="30s")
        status, code, message = refusal(cluster[2])
        assert (status, code) == (1, "not_ready") and "but n3 (node 3) runs a raftd before 0.4.0. Start," in message
    assert "the raftd on this host is older" in refusal(cluster[3])[2] and levels(cluster) == {2}
    change_to(cluster[3], BUILD)
    assert raise_level(cluster[3]) == raised(2, 3) and levels(cluster) == {3}


@first_version
def test_from_level_1_to_level_3(make_cluster, old):
    cluster = make_cluster(2, options=CALM)
    make_old(cluster, old)
    cluster.formed()
    assert "0.2.0 or later, but the raftd on this host is older" in refusal(cluster[1], 2)[2]
    change_to(cluster[1], BUILD)
    assert "but n2 (node 2) runs a raftd before 0.2.0" in refusal(cluster[1], 2)[2]
    change_to(cluster[2], BUILD)
    assert raise_level(cluster[1], 1) == raised(1, 1)
    assert raise_level(cluster[1]) == raised(1, 3) and levels(cluster) == {3}


@second_version
@pytest.mark.parametrize("is_upgraded", [False, True])
def test_level_2_leaves_no_key_and_no_lease(make_cluster, old, is_upgraded):
    cluster = make_cluster(1, options=CALM)
    make_old(cluster, old)
    node = cluster.formed()[1]
    node.ok("put", "~", "mine")  # the key that the command's write names
    if is_upgraded:
        change_to(node, BUILD)
    before = node.ok("list")["kvs"]
    assert raise_level(node, 2) == raised(1, 2) and levels(cluster) == {2}
    assert node.ok("list")["kvs"] == before and node.ok("leases")["leases"] == []
