"""The cluster proves its quorum: sites, unsteady voters, learners that could vote, and a second cluster."""
import re
import shutil

import pytest
from certs import Certs
from harness import BUILD, CALM, ELECTION_TIMEOUT_S, wait_until
from maintenance import USUAL_PROOF, is_untouched, maintain
from offline import recover, reset
from problems import await_end, await_problem, codes, listed


def health(node):
    return node.run("health", text=True).stdout


def warnings(node, *words):
    """What a command that succeeds says beside its result."""
    done = node.run(*words, timeout="30s", text=True)
    assert done.returncode == 0, done
    return done.stderr + done.stdout


# ---- After recover or restore ----

def five(make_cluster, tmp_path, has_tls=False, old=BUILD):
    """Nodes 1 to 3 are at one site, and run the release `old`. Nodes 4 and 5 are at the other."""
    cluster = make_cluster(5)
    if has_tls:
        Certs(tmp_path / "certs", ids="1,2,3,4,5").use(cluster)
    for node in cluster.nodes[:3]:
        node.build = old
    cluster.formed().settled()
    return cluster, cluster.nodes[:3], cluster.nodes[3:]


def recovered(cluster, left):
    cluster.kill()
    assert recover(left[0], *(node.id for node in left)).code == 0
    for node in left:
        node.start()
    cluster.settled(left)


def split(cluster, lost, left):
    """Each side gets a leader without the other one, and then they meet."""
    recovered(cluster, left)
    cluster.kill()
    for side in (lost, left):
        for node in side:
            node.start()
        cluster.leader(side)


def rebuild(nodes, member):
    for node in nodes:
        node.stop()
        assert reset(node, "--force").code == 0
    for node in nodes:
        node.options["cluster.member"] = []
        node.build = BUILD
        node.start()
        member.ok("add-server", node.id, node.address, timeout="30s")


def await_two_clusters(nodes):
    for node in nodes:
        wait_until(lambda: node.status()["two_clusters"], 20, f"n{node.id} says that there are two clusters")
        assert "two clusters" in health(node)
        await_problem(node, "two_clusters", severity="critical")


@pytest.mark.slow
@pytest.mark.problem("two_clusters")
@pytest.mark.parametrize("has_tls", [False, True])
def test_both_sides_of_a_recovery_say_two_clusters(make_cluster, tmp_path, has_tls):
    cluster, lost, left = five(make_cluster, tmp_path, has_tls)
    split(cluster, lost, left)
    await_two_clusters(cluster)
    wait_until(lambda: "n4 is in another cluster" in health(lost[0]), 10, "the old side names the other")
    wait_until(lambda: "n1 was removed" in health(left[1]), 10, "the recovered side names the other")
    for node in cluster:  # neither side stops
        node.ok("put", "k", node.id)
    rebuild(lost, left[0])
    for node in cluster:
        await_end(node, "two_clusters")
        assert "lost_members_run" not in codes(node)


@pytest.mark.slow
def test_the_old_side_can_be_kept(make_cluster, tmp_path):
    cluster, lost, left = five(make_cluster, tmp_path)
    split(cluster, lost, left)
    await_two_clusters(cluster)
    for node in left:
        node.stop()
        assert reset(node, "--force").code == 0
    for node in left:
        lost[0].ok("remove-server", node.id)
        node.options["cluster.member"] = []
        lost[0].ok("add-server", node.id, node.start().address, timeout="30s")
    for node in cluster:
        await_end(node, "two_clusters")


def test_a_recovery_beside_the_running_old_side_stops_no_member(make_cluster, tmp_path):
    """Node 5 follows the old leader again, before node 4 has told it of the recovery."""
    cluster, lost, left = five(make_cluster, tmp_path)
    for node in left:
        node.stop()
    assert recover(left[0], 4, 5).code == 0
    leader = cluster.leader(lost)
    left[1].start()
    cluster.leader([*lost, left[1]])
    left[0].start()
    await_two_clusters(cluster)
    wait_until(lambda: silent_ms(leader, left[0]) > 12000 * ELECTION_TIMEOUT_S, 20, "a hand-over would be due")
    assert cluster.leader(lost) is leader and all(node.is_running() for node in cluster)


@pytest.mark.upgrade
def test_the_recovered_side_finds_a_cluster_of_the_previous_release(make_cluster, tmp_path, old):
    cluster, lost, left = five(make_cluster, tmp_path, old=old)
    split(cluster, lost, left)
    await_two_clusters(left)


def return_without_leader(cluster, lost, left):
    recovered(cluster, left)
    for node in lost:
        node.start()
    for node in left:
        wait_until(lambda: [p for p in listed(node, "lost_members_run", severity="warning")
                            if p["summary"].endswith("n1, n2, n3")], 40, "all are named")
        assert "raftctl reset --force" in listed(node, "lost_members_run")[0]["advice"]
        assert node.status()["health"]["status"] == "fragile"
    assert {node.status()["state"] for node in lost} == {"removed"}
    rebuild(lost, left[0])
    for node in cluster:
        await_end(node, "lost_members_run")


@pytest.mark.slow
@pytest.mark.problem("lost_members_run")
@pytest.mark.parametrize("has_tls", [False, True])
def test_lost_members_without_a_leader_are_a_warning(make_cluster, tmp_path, has_tls):
    return_without_leader(*five(make_cluster, tmp_path, has_tls))


@pytest.mark.upgrade
def test_lost_members_of_the_previous_release_are_a_warning(make_cluster, tmp_path, old):
    return_without_leader(*five(make_cluster, tmp_path, old=old))


def test_both_sides_of_a_restore_say_two_clusters(brisk):
    restored, *others = brisk
    restored.ok("backup", restored.dir / "backup")
    restored.stop()
    shutil.rmtree(restored.data)
    restored.log_path.unlink()
    restored.ok("restore", restored.dir / "backup", "--config", restored.conf, "--force")
    brisk.leader(others)
    restored.start()
    await_two_clusters(brisk)


# ---- Sites ----

def at_sites(cluster, *sites):
    for node, site in zip(cluster, sites):
        node.options["node.site"] = site
    return cluster.formed()


def await_sites(node, *sites):
    wait_until(lambda: tuple(m["site"] for m in node.ok("members")["members"]) == sites, 20, f"n{node.id} has {sites}")


def newcomer_at(cluster, site):
    node = cluster.add_node(start=False)
    node.options["node.site"] = site
    return node.start()


@pytest.mark.slow
@pytest.mark.problem("site_holds_quorum")
def test_a_site_that_holds_the_quorum_is_named(make_cluster):
    cluster = at_sites(make_cluster(5, options=CALM), "east", "east", "east", "west", "west")
    for node in cluster:
        problem = await_problem(node, "site_holds_quorum", "east", "warning")
        assert problem["summary"] == "site east has 3 of the 5 voters, so its loss would end the quorum"
        assert codes(node).count("site_holds_quorum") == 1 and health(node).startswith("healthy")
    assert "raftctl replace-server" in problem["advice"]
    third = newcomer_at(cluster, "north")
    assert "site" not in warnings(cluster[4], "replace-server", "n3", third.address)
    for node in cluster.others(cluster[3]):
        await_end(node, "site_holds_quorum")


def test_the_case_of_a_site_is_ignored(make_cluster):
    cluster = at_sites(make_cluster(3, options=CALM), "East", "east", "eastern")
    node = cluster[1]
    await_sites(node, "East", "east", "eastern")
    said = warnings(node, "remove-server", "n1", "--dry-run")
    assert "site eastern has 1 of the 2" in said and "site east has" not in said, "east held the quorum before"
    assert "site East has 2 of the 3 voters" in await_problem(node, "site_holds_quorum", "East")["summary"]
    assert codes(node).count("site_holds_quorum") == 1


@pytest.mark.smoke
def test_sites_are_reloaded_and_outlast_their_members(brisk):
    assert "SITE" not in brisk[1].run("status", text=True).stdout
    for node, site in zip(brisk, ("east", "west")):
        node.options["node.site"] = site
        node.write_conf()
        node.ok("reload")
    for node in brisk:
        await_sites(node, "east", "west", None)
    text = brisk[3].run("status", text=True).stdout
    assert re.search(r"VERSION +SITE\n.* n1 .* east\n.* n2 .* west\n.* n3 .* -\n", text), text
    for node in brisk:
        node.stop()
    await_sites(brisk[3].start(), "east", "west", None)


def test_a_change_that_brings_such_a_site_about_warns(make_cluster):
    cluster = at_sites(make_cluster(3, options=CALM), "east", "west", "north")
    node, learner = cluster[1], newcomer_at(cluster, "east")
    east = "after this change, site east has 2 of the {} voters, so its loss would end the quorum"
    assert "site" not in warnings(node, "add-server", learner.address, "--learner")
    await_sites(node, "east", "west", "north", "east")
    assert "would warn: " + east.format(3) in warnings(node, "replace-server", "n2", learner.address, "--dry-run")
    assert "site" not in warnings(node, "replace-server", "n1", learner.address, "--dry-run")
    for command in ("remove-server", "demote"):
        assert "would warn: after this change, site east has 1 of the 2" in warnings(node, command, "n2", "--dry-run")
    assert east.format(4) in warnings(node, "promote", "n4")
    assert "site" not in warnings(node, "demote", "n4")
    assert east.format(4) in warnings(node, "add-server", newcomer_at(cluster, "east").address)
    assert "site" not in warnings(node, "remove-server", "n5")
    replaced = node.ok("replace-server", "n2", newcomer_at(cluster, "east").address, timeout="30s")
    assert [w for w in replaced["warnings"] if w.startswith(east.format(3))]


def test_only_a_learner_that_gets_a_vote_changes_the_sites(make_cluster):
    cluster = at_sites(make_cluster(3, options=CALM), "east", "west", "north")
    node = cluster[1]
    node.ok("transfer", 1, timeout="30s")
    node.ok("add-server", newcomer_at(cluster, "west").address, "--learner", timeout="30s")
    assert "site" not in warnings(node, "replace-server", 4, newcomer_at(cluster, "east").address)
    await_sites(node, "east", "west", "north", "east")
    cluster[3].kill()
    wait_until(lambda: silent_ms(node, cluster[3]), 20, "n3 is missed")
    for options in (["--dry-run"], []):
        assert "site east has 2 of the 3 voters" in warnings(node, "replace-server", 3, 5, *options)


# ---- A voter that drops out ----

def silent_ms(leader, node):
    return next(m["silent_ms"] for m in leader.status()["members"] if m["id"] == node.id)


def absent(cluster, node, leave, come_back):
    """The node is away for several election timeouts, and then back."""
    leave()
    leader = cluster.leader(cluster.others(node))
    wait_until(lambda: silent_ms(leader, node) > 5 * 1000 * ELECTION_TIMEOUT_S, 20, f"n{node.id} is missed")
    come_back()
    wait_until(lambda: silent_ms(cluster.leader(), node) == 0, 20, f"n{node.id} is back")


def unsteady_follower(cluster):
    node = cluster.others(cluster.leader())[0]
    absent(cluster, node, node.pause, node.resume)
    absent(cluster, node, node.kill, node.start)
    absent(cluster, node, node.pause, node.resume)
    return node


@pytest.mark.slow
def test_maintain_waits_for_an_unsteady_voter(brisk):
    unsteady = unsteady_follower(brisk)
    node, name = brisk.others(unsteady)[0], f"n{unsteady.id}"
    reason = f"the quorum would depend on {name}, which is unsteady"
    waiting = maintain(node, "--wait-timeout", "2s", "--", "true", proof=USUAL_PROOF)
    waiting.ends(124, f"waiting: {reason}").says("after 5m")
    assert is_untouched(node)
    maintain(node, "--dry-run").ends(1, f"would wait: {reason}")
    maintain(node, "--", "true", proof="30ms").ends(0, f"raftctl: maintain: {reason}").says(f"waiting: {reason}")
    assert "waiting: the quorum" not in maintain(unsteady, "--", "true").ends(0, "this member is unsteady").text
    assert f"would warn: {reason}" in warnings(unsteady, "remove-server", node.id, "--dry-run")
    assert reason in warnings(unsteady, "remove-server", node.id)


@pytest.mark.slow
@pytest.mark.problem("voter_unsteady")
def test_an_unsteady_voter_is_named_under_each_leader(brisk):
    unsteady = unsteady_follower(brisk)
    first = brisk.leader()
    second, = brisk.others(unsteady, first)
    await_problem(second, "voter_unsteady", f"n{unsteady.id}", "warning")
    first.ok("transfer", second.id)
    for _ in range(3):
        absent(brisk, first, first.stop, first.start)
    for node in brisk:
        problem = await_problem(node, "voter_unsteady", f"n{unsteady.id}")
        assert codes(node).count("voter_unsteady") == 1 and "raftctl replace-server" in problem["advice"]
    second.ok("replace-server", unsteady.id, brisk.add_node().address, timeout="30s")
    for node in brisk.others(unsteady):
        await_end(node, "voter_unsteady")


# ---- A learner that could vote ----

@pytest.mark.slow
@pytest.mark.problem("learner_can_vote")
def test_the_advice_replaces_a_dead_voter_by_a_learner(make_cluster):
    cluster = at_sites(make_cluster(3), "east", "west", "north")
    leader = cluster.leader()
    dead = cluster.others(leader)[0]
    for site in (leader.options["node.site"], dead.options["node.site"]):
        leader.ok("add-server", newcomer_at(cluster, site).address, "--learner", timeout="30s")
    cluster.settled()
    dead.kill()
    wait_until(lambda: "tolerates no failure" in health(leader), 20, "the voter is missed")
    assert "learner_can_vote" not in codes(leader), "it may only restart"
    advices = {await_problem(node, "learner_can_vote", f"n{dead.id}", seconds=60)["advice"]
               for node in cluster.running()}
    commands = re.findall(r"raftctl ([\w -]+)", advices.pop())
    assert commands == [f"replace-server n{dead.id} n5"] and not advices
    for command in commands:
        cluster[4].ok(*command.split())
    for node in cluster.running():
        await_end(node, "learner_can_vote")
        wait_until(lambda: health(node).startswith("healthy: 3 voters, tolerates 1 failure"), 20, "it is healthy")
