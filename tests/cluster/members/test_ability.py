"""A voter that answers, but cannot write, is no reserve: in reports, changes of members and hand-overs."""
import contextlib
import re

import pytest
from gateway import Client
from harness import wait_until
from inject import hung
from needs import needs_strace

pytestmark = needs_strace


def summaries(cluster):
    return [node.status()["health"]["summary"] for node in cluster]


def checks(cluster):
    return {status for node in cluster
            for status in (Client(node.api).call("/health", method="GET").status, node.get("/readyz").status)}


def test_a_voter_whose_disk_hangs(make_cluster):
    cluster = make_cluster(3).formed()
    leader = cluster.leader()
    sick, other = cluster.others(leader)
    with hung(sick):
        leader.ok("put", "k", "v")
        wait_until(lambda: all("tolerates no failure" in line and "disk stalled" in line
                               for line in summaries(cluster)), 30, "each member says that there is no reserve")
        status = other.status()
        assert status["quorum"] == {"voters": 3, "need": 2, "reachable": 3, "able": 2, "failure_tolerance": 0}
        assert {m["id"] for m in status["members"] if m["ability"] == "stalled"} == {sick.id}
        assert other.ctl("health", "--tolerates", 1).code == 1
        for words in (("remove-server", other.id), ("demote", other.id), ("remove-server", leader.id)):
            answer = other.run(*words, "--json", text=True)
            assert "would_lose_quorum" in answer.stdout and f"n{sick.id} is stalled" in answer.stdout
        assert "its disk is stalled" in other.ctl("transfer", sick.id).message
        assert leader.ok("step-down")["to"] == other.id
        leader.ok("remove-server", sick.id)
        leader.ok("put", "k", "still")


@pytest.mark.smoke
def test_a_disk_that_hangs_in_an_idle_cluster_stops_no_writes(make_cluster):
    cluster = make_cluster(3).formed()
    leader = cluster.leader()
    sick, other = cluster.others(leader)
    with hung(sick):
        assert "would_lose_quorum" in leader.run("remove-server", other.id, "--json", text=True).stdout
        leader.ok("put", "k", "v")


@pytest.mark.slow
def test_health_finds_a_disk_that_hangs_in_an_idle_cluster(make_cluster):
    cluster = make_cluster(3).formed()
    leader = cluster.leader()
    with hung(cluster.others(leader)[0]):
        wait_until(lambda: leader.status()["health"]["tolerates"] == 0, 40, "the disk is found without a write")


def test_the_disks_of_a_majority_hang(make_cluster):
    cluster = make_cluster(3, api=True).formed()
    leader = cluster.leader()
    wait_until(lambda: checks(cluster) == {200}, 30, "all checks pass")
    with contextlib.ExitStack() as stack:
        for node in cluster.others(leader):
            stack.enter_context(hung(node))
        assert leader.ctl("put", "k", "v", timeout="500ms").code != 0
        wait_until(lambda: checks(cluster) == {503}, 30, "all checks fail")
        wait_until(lambda: all(line.startswith("NO QUORUM: 3 of 3 voters reachable, 1 can write, 2 needed; ")
                               for line in summaries(cluster)), 30, "each member says why")
        wait_until(lambda: re.search("begun code=no_quorum .*1 can write", leader.log_text()), 30, "the leader logs it")
        assert leader.ctl("step-down").code != 0 and leader.status()["state"] == "leader"
    wait_until(lambda: checks(cluster) == {200}, 30, "all checks pass again")
