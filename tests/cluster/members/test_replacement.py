"""A replacement keeps the role of the old member, and a learner can take the place of a voter."""
import signal
import subprocess

import pytest
from admin_socket import AdminSocket
from exec_jobs import Exec
from harness import CALM, wait_until
from lock_jobs import LONG, holding, waiting
from releases import use_build

VOTERS = {1: "voter", 2: "voter", 3: "voter"}
REPLACED = {1: "voter", 2: "voter", 4: "voter"}


@pytest.fixture(name="cluster")
def _cluster(make_cluster):
    """Node 1 leads three voters, and node 4 is a learner."""
    cluster = make_cluster(3, options=CALM).formed()
    cluster[1].ok("transfer", 1, timeout="30s")
    cluster[1].ok("add-server", cluster.add_node().address, "--learner", timeout="30s")
    cluster[4].ok("wait", "--for", "caught-up", timeout="30s")
    wait_until(lambda: all(m["answers"] and m["name"] for m in cluster[1].status()["members"]), 30, "all answer")
    return cluster


def kill(cluster, node):
    node.kill()
    wait_until(lambda: any(m["id"] == node.id and m["answers"] is False for m in cluster[1].status()["members"]), 30,
               "it is silent")


@pytest.mark.smoke
def test_a_learner_is_replaced_by_a_learner(cluster):
    first, fifth, sixth = cluster[1], cluster.add_node(), cluster.add_node()
    for _ in range(2):
        said = first.run("replace-server", 4, fifth.address, timeout="30s", text=True)
        assert "replaces" in said.stdout and "as a learner" in said.stdout, said
        assert cluster.roles(first) == {**VOTERS, 5: "learner"}
    with AdminSocket(first.sock) as admin:
        admin.send(("replace-server", {"replaces": 5, "member_id": 6, "address": sixth.address, "timeout_ms": 30000}))
        while "removed" not in (reply := admin.reply())[2]:
            assert reply[0] == 0, reply
    assert reply[2]["role"] == "learner"
    assert cluster.roles(first) == {**VOTERS, 6: "learner"}
    assert not any(m["auto_promote"] for m in first.status()["members"])


@pytest.mark.parametrize("spelling", ["name", "id", "address"])
def test_a_learner_replaces_a_dead_voter(cluster, spelling):
    word = {"name": "n4", "id": 4, "address": cluster[4].address}[spelling]
    kill(cluster, cluster[3])
    assert cluster[1].ok("replace-server", "n3", word, "--dry-run")["goes"]
    assert cluster.roles(cluster[1]) == {**VOTERS, 4: "learner"}
    for node in (cluster[4], cluster[1]):
        done = node.ok("replace-server", 3, word, timeout="30s")
        assert (done["added"], done["removed"], done["role"]) == (4, 3, "voter")
    cluster.agree_on(REPLACED, among=cluster.running())


def test_a_learner_gets_the_vote_and_the_lock_of_a_live_voter(cluster):
    first = cluster[1]
    with Exec(cluster[3], "sleep", "1d", options=LONG, lock="m") as holder:
        holding(holder)
        assert not first.ctl("replace-server", "n3", "n4", "--dry-run").obj["goes"]
        with Exec(cluster[4], "sleep", "1d", options=LONG, lock="m") as standby:
            waiting(standby)
            assert first.ok("replace-server", "n3", "n4", "--dry-run")["moves"] == ["m"]
            assert "m" in first.ok("replace-server", "n3", "n4", timeout="30s")["locks"]
            holding(standby)
    assert cluster.roles(first) == REPLACED


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM], ids=["SIGINT", "SIGTERM"])
def test_an_interrupted_replacement_says_so_and_can_be_repeated(cluster, start, number):
    """The command waits for a standby on the new voter, because the lock has none."""
    first = cluster[1]
    holding(start(cluster[3]))
    command = first.command("replace-server", "n3", "n4", timeout="1h", as_json=False)
    with subprocess.Popen(["env", "--default-signal=INT", *command], stderr=subprocess.PIPE, text=True) as replacement:
        try:
            wait_until(lambda: cluster.roles(first) == {**VOTERS, 4: "voter"}, 30, "four members vote")
            replacement.send_signal(number)
            said = replacement.communicate(timeout=60)[1]
        finally:
            replacement.kill()
    assert replacement.returncode == -number and "Repeat this command to finish the replacement" in said, said
    standby = waiting(start(cluster[4]))
    first.ok("replace-server", "n3", "n4", timeout="30s")
    holding(standby)
    assert cluster.roles(first) == REPLACED


def test_a_wrong_word_changes_nothing(cluster):
    first = cluster[1]
    first.ok("add-server", cluster.add_node().address, "--learner", timeout="30s")
    for options in ([], ["--dry-run"]):
        for old, new in ((3, "n2"), (3, 2), (3, cluster[2].address), (5, "n4"), (5, cluster[4].address)):
            assert first.ctl("replace-server", old, new, *options).error == "already_member", (old, new)
        assert first.ctl("replace-server", 3, 9, *options).code == 7
        assert first.ctl("replace-server", "n3", 3, *options).error == "invalid"
    said = first.ctl("replace-server", "n3", "n2").message
    assert said.startswith("n2 ") and "is a voter already, so nothing was changed. Name a learner" in said
    assert "finish" not in said  # that advice would remove a healthy member
    kill(cluster, cluster[4])
    for options in ([], ["--dry-run"]):
        assert first.ctl("replace-server", 3, "n4", *options, timeout="30s").error in ("unreachable", "not_caught_up")
    assert cluster.roles(first) == {**VOTERS, 4: "learner", 5: "learner"}


@pytest.mark.upgrade
def test_under_a_leader_of_the_previous_release(make_cluster, old):
    cluster = make_cluster(3, options=CALM)
    use_build([cluster[1]], old)
    asked = cluster.formed()[2]
    asked.ok("transfer", 1, timeout="30s")
    asked.ok("add-server", cluster.add_node().address, "--learner", timeout="30s")
    assert asked.ok("replace-server", 4, cluster.add_node().address, timeout="30s")["role"] == "learner"
    assert asked.ok("replace-server", 3, 5, timeout="30s")["role"] == "voter"
    assert cluster.roles(asked) == {1: "voter", 2: "voter", 5: "voter"}
    assert cluster.leader([cluster[1], asked]) is cluster[1]
