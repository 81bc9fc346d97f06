"""Changes of the membership at the same time, and of a machine that was installed again."""
import concurrent.futures

import pytest


@pytest.mark.smoke
def test_changes_wait_for_each_other(make_cluster):
    """Two operators, or a script that does not wait, add members at once."""
    cluster = make_cluster(1, founding=False)
    first = cluster.bootstrapped()
    new = [cluster.add_node() for _ in range(2)]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        answers = list(pool.map(lambda n: first.ctl("add-server", n.id, n.address, timeout="30s"), new))
    assert [a.code for a in answers] == [0, 0], answers
    cluster.agree_on({1: "voter", 2: "voter", 3: "voter"})


def test_a_removal_right_after_an_addition(make_cluster):
    """The new voter has answered only a few times. --force must not be needed."""
    cluster = make_cluster(1, founding=False)
    first = cluster.bootstrapped()
    for _ in range(3):
        node = cluster.add_node()
        first.ok("add-server", node.id, node.address, timeout="30s")
        first.ok("remove-server", node.id, timeout="30s")
        node.stop()


def test_a_machine_that_was_installed_again(brisk):
    """Its id is a member and its data is gone, so add-server must not report success."""
    leader = brisk.leader()
    gone = brisk.others(leader)[0]
    gone.stop()
    assert gone.run("reset", "--data-dir", gone.data, "--force", text=True).returncode == 0
    gone.start(wait=False)
    gone.wait_ready()
    for node in (leader, brisk.others(leader, gone)[0]):
        answer = node.ctl("add-server", gone.id, gone.address, timeout="20s")
        assert answer.code == 1 and f"raftctl remove-server {gone.id}" in answer.message, answer
    leader.ok("remove-server", gone.id)
    assert leader.ok("add-server", gone.id, gone.address, timeout="30s")["role"] == "voter"
    brisk.settled()


def test_members_by_name(trio):
    leader = trio.leader()
    other = trio.others(leader)[0]
    assert leader.ok("demote", f"n{other.id}")["role"] == "learner"
    assert leader.ok("promote", f"n{other.id}")["role"] == "voter"
    answer = leader.ctl("transfer", "n99")
    assert answer.code == 7 and "no member has the name 'n99'" in answer.message
