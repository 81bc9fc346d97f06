"""The leadership goes where the applications can run, also with several of them, with jobs, and with bad versions.

The verdict comes from what the programs write, and not from raftd's views."""
import contextlib
import os
import signal
import subprocess

import pytest
from exec_jobs import Exec, announce, claims_expire, list_applications, open_stream, told_of
from harness import CALM, wait_until
from maintenance import Command
from needs import needs_root
from nobody import as_nobody
from problems import await_end, await_problem
from restarted import BROKEN, SOUND, Unit
from sites import stays_true
from small_disk import put_data_on
from views import application, healthy, leader_of


@pytest.fixture(name="stack")
def _stack(make_cluster):
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture(name="unit")
def _unit(stack):
    def start(node, name, script=SOUND, options=()):
        before = told_of(node)["applications"]
        made = Unit(node, name, script, options)
        stack.callback(made.stop)
        wait_until(lambda: node.id in made.starts() or told_of(node)["applications"] > before, 30, f"{name} is there")
        return made
    return start


def leader_first(cluster):
    leader = leader_of(cluster)
    return leader, *cluster.others(leader)


def unprivileged(stack, node, *options):
    """Starts an exec of the user nobody, and waits until the leader knows of it."""
    job = stack.enter_context(Exec(node, "sleep", "1d", options=options, prefix=as_nobody()))
    wait_until(lambda: told_of(node)["exec"], 30, f"an exec is on n{node.id}")
    return job


def verdicts(leader):
    return {m["verdict"]["name"] for m in leader.status()["members"] if m["verdict"]}


@pytest.mark.slow
def test_a_new_leader_that_lacks_one_of_two_hands_over(trio, unit):
    """After a silent leader, the voter with the lowest id stands first."""
    leader, first, second = leader_first(trio)
    for node in leader, first, second:
        unit(node, "mail")
    unit(leader, "billing").runs()
    billing = unit(second, "billing")
    wait_until(lambda: sum(m["applications"] or 0 for m in first.ok("members")["members"]) == 5, 30, "all are known")
    leader.pause()
    billing.runs(60)
    leader.kill()


@pytest.mark.smoke
def test_a_job_does_not_hide_a_stopped_service(trio, unit, stack, tmp_path):
    leader, _, other = leader_first(trio)
    old, new = unit(leader, "web").runs(), unit(other, "web")
    stack.enter_context(Exec(leader, "sh", "-c", f"until [ -e {tmp_path}/end ]; do sleep 0.05; done")).running()
    old.stop()
    (tmp_path / "end").touch()
    new.runs()


@needs_root
def test_a_forgotten_stream_does_not_hide_a_stopped_service(trio, stack):
    """Like a stream, the user of the service has no rights."""
    leader, _, other = leader_first(trio)
    list_applications(trio, "app")
    old = unprivileged(stack, leader, "--name", "app")
    old.running()
    new = unprivileged(stack, other, "--name", "app")
    open_stream(stack, leader)
    old.signal(signal.SIGTERM)
    new.running(seconds=30)


@pytest.mark.parametrize("stream_is_first", [False, True])
def test_a_stream_with_its_name_does_not_hide_a_stopped_service(trio, stack, unit, stream_is_first):
    leader, _, other = leader_first(trio)
    if stream_is_first:
        open_stream(stack, leader, "app")
    old = stack.enter_context(Exec(leader, "sleep", "1d", options=["--name", "app"]))
    old.running()
    new = unit(other, "app")
    open_stream(stack, leader, "app")
    old.signal(signal.SIGTERM)
    new.runs()
    new.stop()
    wait_until(lambda: other.status()["applications"][0]["state"] == "nowhere", 30, "the streams do not count")


def test_a_named_service_that_ends_with_0_moves(trio, unit):
    leader, _, other = leader_first(trio)
    leader.ok("transfer", leader.id)
    sound = unit(other, "web")
    unit(leader, "web", "exit 0")
    sound.runs()


@pytest.mark.slow
def test_sidecars_that_crash_at_work_leave_it_to_the_third_host(trio, stack):
    first = leader_of(trio)
    list_applications(trio, "app")
    streams = {node: announce(stack, node, "app") for node in leader_first(trio)}
    opened_ms = first.status()["process"]["uptime_ms"]
    wait_until(lambda: first.status()["process"]["uptime_ms"] > opened_ms + 12000, 30, "no stream is short", 1)
    leaders = [first]
    for _ in range(2):
        streams[leaders[-1]].close()
        wait_until(lambda: leader_of(trio) is not leaders[-1], 30, "the leadership moves")
        announce(stack, leaders[-1], "app")
        leaders.append(leader_of(trio))
    assert set(leaders) == set(trio)


@pytest.mark.slow
def test_a_bad_version_beside_a_sound_application_tries_each_voter_once(trio, unit):
    nodes = leader_first(trio)
    billing = [unit(node, "billing") for node in nodes][0].runs()
    mail = [unit(node, "mail", BROKEN) for node in nodes][0]
    wait_until(lambda: len(set(mail.starts())) == 3, 90, "each voter has tried mail")
    before = len(mail.starts())
    wait_until(lambda: len(mail.starts()) > before + 12, 90, "mail fails again and again")
    assert sorted(billing.starts()) == [1, 2, 3]


@pytest.mark.slow
def test_a_follower_that_is_rolled_back_leads_next(trio, unit):
    """It has failed last, so each other voter would be tried first."""
    def hosts():
        starts = units[1].starts()
        return [host for host, before in zip(starts, [0, *starts]) if host != before]

    units = {node.id: unit(node, "web", BROKEN) for node in leader_first(trio)}
    wait_until(lambda: len(hosts()) >= 8, 150, "the pause is long")
    before = hosts()
    repaired = trio[before[-2]]
    wait_until(lambda: told_of(repaired)["applications"] and units[repaired.id].job.process.poll() is None, 30,
               "its copy waits")
    units[repaired.id].stop()
    unit(repaired, "web").runs(90)
    assert hosts() == [*before, repaired.id]


def test_a_program_that_comes_during_a_hand_over_starts_once(trio, unit):
    """The claim of a balancer's check makes the hand-over wait."""
    leader, _, other = leader_first(trio)
    wait_until(lambda: leader.get("/health/leader").status == 200, 30, "the balancer has a claim")
    early = unit(other, "web")
    wait_until(lambda: leader.status()["state"] != "leader", 30, "the hand-over has begun")
    unit(leader, "web")
    assert early.runs().starts() == [other.id]


@pytest.mark.slow
def test_a_copy_that_restarts_during_the_slow_stop_of_another_one_stays_a_standby(make_cluster, stack, unit, tmp_path):
    cluster = make_cluster(2, options={**CALM, "raft.election_timeout": "2s"}).formed()
    leader, other = leader_first(cluster)
    slow = stack.enter_context(Exec(leader, "sh", "-c", "trap '' TERM; echo deaf >&2; read line", stdin=subprocess.PIPE,
                                    options=["--name", "slow", "--grace", "1h"]))
    slow.said("deaf")
    quick, heir = unit(leader, "quick").runs(), unit(other, "quick")
    first = quick.job
    command = Command(other, "step-down")
    wait_until(lambda: quick.job is not first and "waiting" in quick.job.err, 30, "the next copy is told to wait")
    claims_expire(3)
    slow.process.stdin.close()
    command.ends()
    heir.runs().stop()
    quick.runs()
    assert not any(loss["cause"] == "failed" for row in leader.status()["applications"] for loss in row["losses"])


@pytest.mark.slow
def test_the_first_stop_by_a_check_moves_a_service_beside_another_one(trio, unit, tmp_path):
    leader, other, _ = leader_first(trio)
    check = ["--check", f"test ! -e {tmp_path}/broken-$RAFTD_NODE_ID", "--check-interval", "200ms",
             "--check-start", "1h"]
    unit(leader, "mail").runs()
    unit(leader, "billing", options=check).runs()
    wait_until(lambda: leader.status()["applications"][0]["state"] == "runs", 30, "its check has passed")
    unit(other, "mail")
    standby = unit(other, "billing", options=check)
    (tmp_path / f"broken-{leader.id}").touch()
    standby.runs(60)


def test_a_drained_voter_that_wins_an_election_hands_over(trio, unit):
    leader, first, second = leader_first(trio)
    units = [unit(node, "web") for node in (leader, first, second)]
    units[0].runs()
    first.ok("drain")
    trio.settled()
    leader.kill()
    units[2].runs()


@pytest.mark.slow
@needs_root
def test_the_instances_of_a_listed_application_are_equal_whoever_runs_them(trio, unit, stack):
    """A move back to the privileged instance would be due when that has waited for 10 s."""
    def is_up_on(active):
        waiting = sorted(node.id for node in trio.others(active))
        for node in trio:
            wait_until(lambda: sorted(application(node, "billing").get("record", {}).get("standbys", [])) == waiting,
                       20, f"n{node.id} shows both standbys")
            application(node, "billing", state="runs", down=False, runs_on=active.id)
        healthy(trio)

    first, *others = leader_first(trio)
    list_applications(trio, "billing")
    privileged = unit(first, "billing").runs()
    jobs = {node: unprivileged(stack, node, "--name", "billing") for node in others}
    is_up_on(first)
    second = trio[first.ok("step-down")["to"]]
    jobs[second].running()
    is_up_on(second)
    stays_true(lambda: jobs[second].process.poll() is None, 13, "the unprivileged instance runs")
    assert verdicts(second) == {"no_better"} and privileged.starts() == [first.id]


@needs_root
@pytest.mark.parametrize("options", [(), ("--name", "game")], ids=["unnamed", "named"])
def test_without_a_list_an_unprivileged_exec_neither_moves_nor_holds_the_leadership(trio, stack, options):
    leader, follower, _ = leader_first(trio)
    job = unprivileged(stack, follower, *options)
    wait_until(lambda: verdicts(leader) == {"no_better"}, 20, "each voter has reported")
    stays_true(lambda: verdicts(leader) == {"no_better"}, 1, "the leader has no reason to move")
    leader.ok("transfer", follower.id)
    job.running()
    wait_until(lambda: verdicts(follower) == {"no_better"}, 20, "no voter lacks anything")
    assert not any(node.status()["applications"] for node in trio)
    assert "warnings" not in follower.ok("step-down")


@pytest.mark.problem("application_name_shared")
@needs_root
def test_another_user_with_its_name_does_not_hide_the_end_of_a_service(trio, stack):
    def start(node, uid):
        words = ["setpriv", f"--reuid={uid}", f"--regid={uid}", "--clear-groups"]
        return stack.enter_context(Exec(node, "sleep", "1d", options=["--name", "billing"], prefix=words))

    leader, standby, third = leader_first(trio)
    list_applications(trio, "billing")
    service = start(leader, 65533)
    program = service.running()[0]
    successor = start(standby, 65533)
    start(leader, 65534).running()
    wait_until(lambda: told_of(standby)["applications"], 30, "the standby waits")
    os.kill(program.pid, signal.SIGKILL)
    successor.running(seconds=30)
    intruder = start(standby, 65534)
    warning = await_problem(third, "application_name_shared", f"n{standby.id}", "warning")
    assert "billing belongs to uid 65533, so the instance of uid 65534 does not count" in warning["summary"]
    intruder.signal(signal.SIGTERM)
    await_end(third, "application_name_shared")


@pytest.mark.parametrize("small_disks", ["tmpfs"], indirect=True)
def test_status_and_the_leader_agree_that_a_low_disk_is_no_obstacle(small_disks, make_cluster, unit):
    """raftd still has its reserve on that disk, so the member can lead."""
    disk = small_disks(1)[0]
    cluster = make_cluster(2, options=CALM)
    leader, standby = cluster[1], put_data_on(cluster[2], disk)
    cluster.formed()
    leader.ok("transfer", leader.id)
    old, new = unit(leader, "billing").runs(), unit(standby, "billing")
    disk.fill()
    await_problem(leader, "disk_low", f"n{standby.id}")
    assert "disk" not in leader.status()["applications"][0]["summary"]
    old.stop()
    new.runs()
