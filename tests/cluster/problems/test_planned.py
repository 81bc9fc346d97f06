"""Planned work raises no alarm: a new cluster, a new member, and a maintenance."""
import contextlib

import pytest
from exec_jobs import Exec
from harness import CALM, wait_until
from lock_jobs import holding, until_file, waiting
from maintenance import USUAL_PROOF, maintain
from problems import await_problem, codes, listed, past, watched
from restarted import Unit
from sites import stays_true
from views import all_agree, application, healthy, verdict


def uptime_ms(node):
    return node.status()["process"]["uptime_ms"]


@pytest.mark.smoke
def test_the_members_of_a_slowly_founded_cluster_are_not_silent(make_cluster):
    cluster = make_cluster(3)
    early = [node.start() for node in cluster.nodes[:2]]
    wait_until(lambda: uptime_ms(early[1]) > 5000, 20, "two founders have waited", poll_s=0.2)
    with watched(early) as seen:
        cluster[3].start()
        healthy(cluster)
    assert not [each for each in seen if each["code"] == "member_silent"]
    assert not [each for node in cluster for each in past(node)]


def test_a_member_that_joins_degrades_nothing(make_cluster):
    cluster = make_cluster(3).formed()
    members = list(cluster)
    healthy(cluster)
    newcomers = [cluster.add_node() for _ in range(2)]
    wait_until(lambda: uptime_ms(newcomers[1]) > 2000, 20, "the new nodes have waited", poll_s=0.2)
    with watched(members, poll_s=0) as seen, watched(newcomers, poll_s=0) as seen_there:
        for node in newcomers:
            members[0].ok("add-server", node.id, node.address, timeout="30s")
        all_agree(cluster, 0, "healthy: 5 voters, tolerates 2 failures")
    assert not seen and not [each for each in seen_there if each["code"] == "member_silent"]
    assert not [each for node in cluster for each in past(node) if each["code"] != "not_member"]


@pytest.mark.slow
def test_listed_services_that_a_new_cluster_still_lacks_are_not_critical(make_cluster):
    """The last member has joined, so only the leader can tell it that the cluster is new."""
    cluster = make_cluster(2, options={"cluster.applications": "billing", "cluster.locks": "db"}).formed().grown(3)
    with watched(cluster) as seen:
        wait_until(lambda: uptime_ms(cluster[3]) > 14000, 30, "the delay of an outage is over", poll_s=0.5)
    assert not [each for each in seen if each["severity"] == "critical"]
    for node in cluster:
        assert sorted(codes(node)) == ["application_down", "lock_down"] and not past(node)


@pytest.mark.slow
def test_a_maintenance_is_one_line_and_no_warning(make_cluster, start, tmp_path):
    """The host in maintenance has the only standbys, and its raftd is down for a part of the time."""
    cluster, done = make_cluster(3, options=CALM).formed(), tmp_path / "done"
    leader = cluster.leader()
    host, other = cluster.others(leader)
    with contextlib.ExitStack() as stack:
        stack.enter_context(contextlib.closing(Unit(leader, "billing"))).runs()
        stack.enter_context(contextlib.closing(Unit(host, "billing")))
        holding(start(leader, "--check", "true"))
        waiting(start(host, "--check", "true"))
        wait_until(lambda: leader.status()["applications"][0]["waits_on"], 30, "the standby waits")
        with watched([leader, other]) as seen:
            command = maintain(host, "--", "sh", "-c", f"echo works; until [ -e {done} ]; do sleep 0.1; done",
                               proof=USUAL_PROOF).says("works\n")
            stays_true(lambda: not seen, 12, "nothing is listed")
            assert verdict(other) == (0, f"healthy: 3 voters, tolerates 1 failure; n{host.id} is in maintenance")
            host.stop()
            wait_until(lambda: verdict(other) == (1, "degraded: 2 of 3 voters reachable, tolerates no failure; "
                                                     f"n{host.id} is in maintenance"), 20, "the verdict is true")
            stays_true(lambda: not seen, 2, "nothing is listed")
            host.start()
            done.touch()
            command.ends()
            healthy(cluster)
        assert not seen and not [each for node in cluster for each in past(node)]


@pytest.mark.slow
@pytest.mark.parametrize("stops_raftd", [False, True])
def test_a_failed_maintenance_is_a_warning(make_cluster, stops_raftd):
    cluster = make_cluster(3, options=CALM).formed()
    leader = cluster.leader()
    host = cluster.others(leader)[0]
    done = host.dir / "done"
    command = maintain(host, "--", "sh", "-c", f"echo works; {until_file(done)}; exit 3").says("works\n")
    if stops_raftd:
        host.stop()
    done.touch()
    command.ends(3)
    if stops_raftd:
        host.start()
        maintain(host, "--clean-up").ends()  # as systemd does at each start of raftd
    await_problem(leader, "member_drained", f"n{host.id}")
    assert leader.status()["maintenance"]["member"] == host.id
    maintain(host, "--", "true").ends()
    healthy(cluster)


@pytest.mark.slow
def test_a_maintenance_hides_no_older_warning_and_no_other_member(make_cluster):
    cluster = make_cluster(5).formed()
    leader = cluster.leader()
    host, dead, *_ = cluster.others(leader)
    host.ok("drain")
    await_problem(leader, "member_drained", f"n{host.id}")
    maintain(host).ends()
    dead.kill()
    await_problem(leader, "member_silent", f"n{dead.id}")
    assert listed(leader, "member_drained", f"n{host.id}")


@pytest.mark.slow
def test_an_application_says_that_it_waits_for_the_stop_of_another_one(make_cluster, tmp_path):
    cluster, crash = make_cluster(3, options=CALM).formed(), tmp_path / "crash"
    leader = cluster.leader()
    standby = cluster.others(leader)[0]
    with contextlib.ExitStack() as stack:
        for node in leader, standby:
            mail = stack.enter_context(Exec(node, "sh", "-c", "trap '' TERM; sleep 1d", options=["--name", "mail"]))
            stack.enter_context(Exec(node, "sh", "-c", f"{until_file(crash)}; exit 3", options=["--name", "billing"]))
            wait_until(lambda: [each["runs_on"] for each in leader.status()["applications"]] == [leader.id] * 2, 30,
                       "both run")
        wait_until(lambda: all(each["waits_on"] for each in leader.status()["applications"]), 30, "both wait")
        crash.touch()
        # The move begins when the standby's instance has been connected for 10 s, at about the time of the problem.
        wait_until(lambda: f"until mail has stopped on n{leader.id}" in await_problem(
            standby, "application_down", "billing", "critical")["summary"], 30, "the problem names the other one")
        assert not mail.commands()


@pytest.mark.slow
def test_an_application_that_keeps_failing_names_the_slow_program_on_each_member(make_cluster):
    def is_explained(node):
        return any(f"It waits on n{leader.id}" in each["summary"] and "raftctl lock" in each["advice"] and
                   f"until billing has stopped on n{leader.id}" in each["summary"]
                   for each in listed(node, "application_down", "mail"))

    def start(node, name, script="exec sleep 1d"):
        return stack.enter_context(Exec(node, "sh", "-c", script, options=["--name", name, "--grace", "1h"]))

    cluster = make_cluster(3, options=CALM).formed()
    leader = cluster.leader()
    standby = cluster.others(leader)[0]
    with contextlib.ExitStack() as stack:
        start(leader, "billing", "trap '' TERM; echo runs >&2; sleep 1d").said("runs\n")
        for _ in range(2):
            assert start(leader, "mail", "exit 3").wait() == 3
        for name in "billing", "mail":
            start(standby, name)
            application(leader, name, waits_on=[standby.id])
        leader.ok("step-down", "--no-wait", timeout="5m")
        application(leader, "billing", state="moving")
        start(leader, "mail")
        for node in cluster:
            wait_until(lambda: is_explained(node), 30, f"n{node.id} explains the outage", poll_s=0.2)
