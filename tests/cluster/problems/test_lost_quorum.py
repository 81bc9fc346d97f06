"""A lost quorum is one critical problem, and the services that it has stopped are its consequences."""
import contextlib
import re
import signal

import pytest
from exec_jobs import Exec
from harness import wait_until
from lock_jobs import holding
from problems import await_end, await_problem, codes, listed, past, watched
from restarted import Unit
from views import healthy

SLOW = {"raft.election_timeout": "2s", "raft.heartbeat_interval": "400ms", "raft.shutdown_transfer_timeout": "500ms"}


@contextlib.contextmanager
def lost_quorum(cluster, survivor, age_ms):
    """Kills the other members, and yields them when the problem has that age. Then it starts them again."""
    killed = cluster.others(survivor)
    for node in killed:
        node.kill()
    wait_until(lambda: await_problem(survivor, "no_quorum", severity="critical")["age_ms"] >= age_ms, 60,
               "the quorum has been lost for long", poll_s=0.5)
    yield killed
    for node in killed:
        node.start(wait=False)
    for node in killed:
        node.wait_ready()


@pytest.mark.smoke
@pytest.mark.slow
@pytest.mark.parametrize("options", [{}, SLOW], ids=["usual", "slow elections"])
def test_the_history_has_one_problem_and_does_not_blame_the_survivor(make_cluster, options):
    cluster = make_cluster(3, options=options).formed()
    survivor = cluster.leader()
    with lost_quorum(cluster, survivor, 5000) as killed:
        assert len(listed(survivor, severity="critical")) == 1
    for node in cluster:
        wait_until(lambda: node.status()["health"]["status"] == "healthy", 40, f"n{node.id} is healthy")
    wait_until(lambda: all(each["until_ms"] for each in past(survivor)), 10, "all problems have ended")
    assert [each["code"] for each in past(survivor, severity="critical")] == ["no_quorum"]
    assert not [each for node in killed for each in past(node, subject=f"n{survivor.id}")]


def test_the_views_name_the_loss_as_a_past_cause(make_cluster, start):
    """Any member may be elected afterwards, and the holder's release may or may not reach it."""
    cluster = make_cluster(3, options=SLOW).formed()
    survivor = cluster.leader()
    holder = holding(start(survivor, "--ttl", "8s"))
    with Exec(survivor, "sleep", "1d", options=["--name", "app"]) as program:
        program.running()
        with lost_quorum(cluster, survivor, 0):
            holder.gone(30)
        end, = wait_until(lambda: survivor.ok("history", "--lock", "m")["changes"][1:], 60, "the holder has left")
    assert end["cause"] == "expired"
    assert end["reason"] == f"the lease expired on n{survivor.id}; this node had no quorum at that time"
    wait_until(lambda: re.search(rf"Earlier interruption: \S+ ago on n{survivor.id}, which could not confirm its",
                                 str(survivor.status()["applications"])), 30, "the status has the interruption")


def test_a_frozen_leader_is_no_lost_quorum(make_cluster):
    cluster = make_cluster(3, options=SLOW).formed()
    leader = cluster.leader()
    other = cluster.others(leader)[0]
    with Exec(leader, "sleep", "1d", options=["--name", "app"]) as program:
        program.running()
        leader.pause()
        wait_until(lambda: any(node.status()["is_leader"] for node in cluster.others(leader)), 30, "another one leads")
        leader.resume()
        wait_until(lambda: "Earlier interruption" in str(other.status()["applications"]), 30, "the status has it")
    assert "quorum" not in other.status()["applications"][0]["summary"]
    assert "quorum" not in other.run("history", "--all", text=True).stdout


@pytest.mark.slow
@pytest.mark.problem("lock_unconfirmed")
def test_a_holder_that_died_with_all_members_has_one_outage_of_unknown_length(make_cluster):
    cluster = make_cluster(3, options=SLOW).formed()
    node = cluster.leader()
    with contextlib.closing(Unit(node, "db", kind="lock", options=("--check", "true", "--ttl", "12s"))) as unit:
        unit.runs()
        wait_until(lambda: node.ok("locks")["locks"][0].get("record", {}).get("state") == "up", 30, "it is up")
        cluster.kill()
        unit.job.signal(signal.SIGKILL)
        cluster.start()
        await_problem(node, "lock_unconfirmed", "db", "warning")
        assert node.status()["health"]["status"] == "degraded"
        wait_until(lambda: [each for each in past(node, subject="db") if each["until_ms"]], 60, "the outage has ended")
        healthy(cluster)
        assert len(unit.starts()) == 2
    outage, = past(node, "lock_down")
    assert outage["start_unseen"] and not outage["end_unseen"] and not past(node, "lock_unconfirmed")
    assert "db was down for at least " in node.run("history", "--all", text=True).stdout


@pytest.mark.slow
@pytest.mark.parametrize("kind, code", [("exec", "application_down"), ("lock", "lock_down")])
def test_a_service_that_the_loss_has_stopped_is_its_consequence(make_cluster, tmp_path, kind, code):
    cluster, ready = make_cluster(3, options=SLOW).formed(), tmp_path / "ready"
    survivor = cluster.leader()
    ready.touch()
    with contextlib.ExitStack() as stack:
        for node in (survivor, *cluster.others(survivor)):
            unit = stack.enter_context(contextlib.closing(Unit(
                node, "billing", kind=kind,
                options=("--check", f"test -e {ready} && touch {ready}.passed", "--check-interval", "100ms"))))
            wait_until((tmp_path / "ready.passed").exists, 30, "the check has passed")
        wait_until(lambda: unit.job and survivor.status()["process"]["uptime_ms"] > 4000, 30, "it is up")
        with watched([survivor]) as seen:
            with lost_quorum(cluster, survivor, 15000):
                ready.unlink()  # so that the next start is slow enough to be seen
            consequence = await_problem(survivor, code, "billing")
            assert (consequence["severity"], consequence.get("consequence_of")) == ("warning", "no_quorum")
            assert "billing" in listed(survivor, "no_quorum", severity="critical")[0]["summary"]
            wait_until(lambda: past(survivor, code), 10, "the history has the outage")
            ready.touch()
            await_end(survivor, code)
            wait_until(lambda: not any(map(codes, cluster)) and all(each["until_ms"] for each in past(survivor)), 40,
                       "all problems have ended")
    assert not [each["summary"] for each in seen if each["severity"] == "critical" and each["code"] != "no_quorum"]
    assert [each["code"] for each in past(survivor, severity="critical")] == ["no_quorum"]
    assert not [each for node in cluster for each in past(node, code, severity="critical")]
    outage, = past(survivor, code)
    assert outage["consequence_of"] == "no_quorum" and outage["length_ms"] >= 14000
    assert "stopped when the cluster had no leader" in outage["summary"]
