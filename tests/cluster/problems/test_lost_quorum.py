"""A lost quorum is one critical problem, and the services that it has stopped are its consequences."""
import pytest
from harness import wait_until
from problems import await_problem, past

SLOW = {"raft.election_timeout": "2s", "raft.heartbeat_interval": "400ms", "raft.shutdown_transfer_timeout": "500ms"}


def lose_quorum(cluster, survivor, age_ms):
    """Kills the other members until the problem has that age. Returns them."""
    killed = cluster.others(survivor)
    for node in cluster.running():
        if node in killed:
            node.kill()
    wait_until(lambda: await_problem(survivor, "no_quorum", severity="critical")["age_ms"] >= age_ms, 60,
               "the quorum has been lost for long", poll_s=0.5)
    for node in killed:
        node.start(wait=False)
    for node in killed:
        node.wait_ready()
    return killed


@pytest.mark.smoke
@pytest.mark.slow
@pytest.mark.parametrize("options", [{}, SLOW], ids=["usual", "slow elections"])
def test_the_history_has_one_problem_and_does_not_blame_the_survivor(make_cluster, options):
    cluster = make_cluster(3, options=options).formed()
    survivor = cluster.leader()
    killed = lose_quorum(cluster, survivor, 5000)
    for node in cluster:
        wait_until(lambda: node.status()["health"]["status"] == "healthy", 40, f"n{node.id} is healthy")
    wait_until(lambda: all(each["until_ms"] for each in past(survivor)), 10, "all problems have ended")
    assert [each["code"] for each in past(survivor, severity="critical")] == ["no_quorum"]
    assert not [each for node in killed for each in past(node, subject=f"n{survivor.id}")]
