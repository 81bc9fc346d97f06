"""A learner replaces a dead voter by itself. tests/unit/core/node/test_spares.c has the conditions."""
import pytest
import spare_rounds
from harness import CALM, wait_until
from lock_jobs import holding
from problems import await_problem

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
    wait_until(lambda: f"raftctl promote n{voter.id}" in leader.run("status", text=True).stdout, 30, "status says so")
    holding(start(voter))  # a learner can hold a lock, so no swap takes a standby from one
