"""A planned hand-over, as the application beside raftd sees it: when it stops, and where it starts."""
import contextlib
import signal

import pytest
from exec_jobs import LOST, Exec
from harness import CALM, wait_until
from views import leader_of


@pytest.fixture(name="trio")
def _trio(make_cluster):
    """A leader that stops has time to hand over, also on slow disks."""
    return make_cluster(3, options={**CALM, "raft.shutdown_transfer_timeout": "20s"}).formed()


@pytest.fixture(name="run_exec")
def _run_exec(make_cluster):
    """Starts an exec, and waits until all members know of it."""
    def start(node, options=("--name", "app")):
        job = stack.enter_context(Exec(node, "sleep", "1d", options=options))
        until_known(node, "exec", True)
        return job
    with contextlib.ExitStack() as stack:
        yield start


def until_known(node, field, value):
    wait_until(lambda: all(m.get(field, value) is value for other in node.cluster.running()
                           for m in other.ok("members")["members"] if m["id"] == node.id),
               30, f"all know that {field} is {value} on n{node.id}")


HAND_OVERS = {
    "step-down": lambda leader: leader.ok("step-down"),
    "demote": lambda leader: leader.ok("demote", leader.id, "--stop-services"),
    "remove-server": lambda leader: leader.ok("remove-server", leader.id, "--stop-services"),
    "stop": lambda leader: leader.stop(),
}


@pytest.mark.slow
@pytest.mark.parametrize("how", ["step-down", "stop"])
@pytest.mark.timed
def test_the_application_works_until_the_claims_end(make_cluster, run_exec, how):
    """The wait takes 12 s."""
    cluster = make_cluster(3, options={**CALM, "raft.election_timeout": "15s", "raft.shutdown_transfer_timeout": "60s"})
    leader = cluster.formed().leader(seconds=30)
    job = run_exec(leader)
    job.running()
    assert leader.get("/v1/leader").obj["is_leader"]
    if how == "stop":
        leader.signal(signal.SIGTERM)
    else:
        cluster.others(leader)[0].ok("step-down", "--no-wait", timeout="60s")
    wait_until(lambda: leader.get("/v1/leader").obj["state"] != "leader", 10, "the hand-over begins")
    assert leader.get("/health/leader").status == 200 and leader.ctl("is-leader").code == 1
    leader.ok("put", "k", "v")
    wait_until(lambda: leader.get("/v1/leader").obj["lease_remaining_ms"] < 6000, 20, "the claims get shorter", 0.2)
    assert job.commands() and leader.get("/v1/leader").obj["is_leader"]
    assert job.wait(30) == LOST
    assert cluster.leader(cluster.others(leader), seconds=10)
    if how == "stop":
        leader.wait_exit(30, expect=0)


@pytest.mark.parametrize("how", HAND_OVERS)
def test_the_leadership_goes_to_an_exec(trio, run_exec, how):
    leader = leader_of(trio)
    old, new = run_exec(leader), run_exec(trio.others(leader)[-1])
    old.running(seconds=30)
    term = leader.ok("leader")["term"]
    warnings = (HAND_OVERS[how](leader) or {}).get("warnings", [])
    assert all(warning.startswith("2 voters are left") for warning in warnings)
    assert new.running(seconds=30)[0].fence == term + 1


@pytest.mark.smoke
def test_the_leadership_avoids_a_drained_member(trio):
    leader = leader_of(trio)
    drained, other = trio.others(leader)
    drained.ok("drain")
    until_known(drained, "drained", True)
    done = leader.run("step-down", text=True)
    assert done.stdout.startswith(f"n{leader.id} handed over to n{other.id}, ")
    assert "drained" not in done.stderr
    assert leader_of(trio) is other and leader.get("/v1/leader").obj["leader"]["name"] == f"n{other.id}"
    assert leader.run("leader", text=True).stdout.split()[::5] == ["leader", f"n{other.id}"]
    assert f"; n{other.id} leads\n" in leader.run("history", text=True).stdout
    done = leader.run("transfer", drained.id, text=True)
    assert done.returncode == 0 and f"n{drained.id} is drained" in done.stderr


@pytest.mark.parametrize("how", HAND_OVERS)
def test_a_hand_over_warns_if_no_other_exec_waits(trio, run_exec, how):
    leader = leader_of(trio)
    run_exec(leader).running(seconds=30)
    answer = HAND_OVERS[how](leader)
    name = "the application" if how == "remove-server" else "app"  # the name has left with its only member
    assert f"no instance of {name} waits on n" in (" ".join(answer["warnings"]) if answer else leader.log_text())


def test_a_transfer_warns_once_and_before_it_acts(trio, run_exec):
    leader = leader_of(trio)
    target, dead = trio.others(leader)
    run_exec(leader).running(seconds=30)
    dead.kill()
    refused = leader.run("transfer", dead.id, "--stop-services", text=True)
    assert refused.returncode and refused.stderr.startswith("raftctl: transfer: no instance of app waits on n")
    done = leader.run("transfer", target.id, "--stop-services", text=True)
    assert done.returncode == 0 and done.stderr.count("no instance of app waits on n") == 1


def test_a_step_down_avoids_the_member_that_asks(trio):
    for _ in range(4):
        asker = trio.others(leader_of(trio))[0]
        trio.settled()
        assert asker.ok("step-down")["to"] != asker.id


def test_if_leader_moves_only_the_own_leadership(trio, run_exec):
    """At a shutdown, --unless-exec leaves a program the time of its unit, even if it is no application."""
    leader = leader_of(trio)
    follower = trio.others(leader)[0]
    job = run_exec(leader, options=())
    term = leader.ok("leader")["term"]
    assert follower.run("step-down", "--if-leader", text=True).stdout == "nothing has moved: this node does not lead\n"
    assert leader.ok("step-down", "--if-leader", "--unless-exec")["to"] is None
    assert leader.ctl("step-down", "--if-leader", "--lock", "m").code == 2
    assert leader.ok("leader")["term"] == term and job.running()
    assert leader.ok("step-down", "--if-leader")["term"] == term + 1


def test_a_leader_without_an_exec_hands_over(trio, run_exec):
    """Of two voters with the same log, the one with the lower id is elected."""
    leader = leader_of(trio)
    leader.ok("transfer", leader.id)
    job = run_exec(trio.others(leader)[-1])
    trio.settled()
    leader.kill()
    job.running(seconds=60)
