"""The leader changes the roles by itself. tests/unit/core/node/test_spares.c has the conditions."""
import re

import pytest
import spare_rounds
from harness import CALM, wait_until
from inject import hung
from lock_jobs import holding
from needs import needs_strace
from problems import await_end, await_problem

AFTER = "cluster.replace_voter_after"


@pytest.mark.slow
def test_each_killed_voter_returns_as_the_spare(make_cluster):
    cluster = make_cluster(3, options={**CALM, AFTER: "1s"})
    spare = spare_rounds.run_rounds(cluster, 2).spare
    for node in cluster:
        swaps = wait_until(lambda: [each for each in node.ok("history", "--all")["orders"]
                                    if each["command"] == "replace-voter"][1:], 30, "it has both swaps")
        assert len(swaps) == 1 and swaps[0]["arguments"].startswith(f"n{spare.id} with n")
    assert "by replace_voter_after on n" in spare.run("history", "--all", text=True).stdout


@pytest.mark.smoke
@pytest.mark.slow
def test_a_frozen_voter_is_replaced_and_told_how_to_return(make_cluster, start):
    cluster = make_cluster(3, options={**CALM, AFTER: "1s"}).formed()
    leader, spare = cluster.leader(), cluster.add_node()
    leader.ok("add-server", spare.address, "--learner", timeout="30s")
    voter = cluster.others(leader)[0]
    voter.pause()
    wait_until(lambda: cluster.roles(leader)[spare.id] == "voter", 60, "the spare votes")
    await_problem(leader, "member_silent", f"n{voter.id}")
    voter.options.update({"node.priority": 200, AFTER: ""})
    voter.write_conf()
    voter.resume()
    voter.ok("reload")
    assert "cluster.replace_voter_after" in await_problem(leader, "settings_differ")["summary"]
    way_back = f"raftctl promote n{voter.id} && raftctl demote n{spare.id}"
    wait_until(lambda: way_back in status_text(leader), 30, "the priority's line says so")
    holding(start(voter))  # a learner can hold a lock, so no swap takes a standby from one


def status_text(node):
    return " ".join(node.run("status", text=True).stdout.split())


@pytest.mark.slow
def test_the_cluster_keeps_three_voters(make_cluster):
    cluster = make_cluster(3, options={**CALM, AFTER: "1s"}).formed()
    leader, spare = cluster.leader(), cluster.add_node()
    voter, other = cluster.others(leader, spare)

    def await_voters(*nodes):
        wait_until(lambda: {each for each, role in cluster.roles(leader).items() if role == "voter"}
                   == {node.id for node in nodes}, 60, "these members vote")

    assert f"will make n{voter.id} a voter again" in " ".join(other.ok("demote", voter.id, timeout="30s")["warnings"])
    await_voters(leader, voter, other)
    leader.ok("add-server", spare.address, "--learner", timeout="30s")
    voter.stop()
    await_voters(leader, spare, other)
    voter.start()
    said = (rf"n{spare.id} took the vote of n{voter.id} \S+ ago\. "
            r"To swap back, run raftctl (\w+ \d+) && raftctl (\w+ \d+)")
    for command in wait_until(lambda: re.search(said, status_text(voter)), 30, "status has the swap").groups():
        assert "voter again" not in str(leader.ok(*command.split(), timeout="30s"))
    await_voters(leader, voter, other)
    assert "took the vote" not in status_text(leader)
    voter.kill()
    leader.ok("remove-server", voter.id, timeout="30s")
    await_voters(leader, spare, other)
    records = [(each["command"], each["arguments"]) for each in leader.ok("history", "--all")["orders"]
               if each["user"] == "replace_voter_after"]
    assert records[:2] == [("promote", f"n{voter.id}"), ("replace-voter", f"n{voter.id} with n{spare.id}")]


@needs_strace
@pytest.mark.slow
@pytest.mark.problem("promotion_pending")
def test_a_learner_that_cannot_take_its_vote_is_a_warning(make_cluster):
    """No test can stop a spare between the two entries of a swap, so two additions make the same membership."""
    cluster = make_cluster(2, options=CALM).formed()
    leader, chosen, other = cluster.leader(), cluster.add_node(), cluster.add_node()
    with hung(chosen):
        leader.ok("add-server", chosen.id, chosen.address, "--no-wait", timeout="30s")
        leader.ok("add-server", other.id, other.address, "--learner", timeout="30s")
        assert f"raftctl promote n{chosen.id}" in await_problem(leader, "promotion_pending", f"n{chosen.id}")["advice"]
        assert leader.ctl("promote", f"n{chosen.id}", timeout="30s").error in ("not_caught_up", "unreachable")
    await_end(leader, "promotion_pending")
    assert cluster.roles(leader)[chosen.id] == "voter"
