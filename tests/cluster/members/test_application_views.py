"""If an application does not run, the views say which one, and why."""
import contextlib
import shutil
import signal
import subprocess

import lan
import pytest
from exec_jobs import Exec, announce, list_applications
from harness import CALM, wait_until
from views import all_say, application, leader_of, metrics, verdict

QUICK = {**CALM, "raft.election_timeout": "2s", "raft.heartbeat_interval": "400ms"}


@pytest.fixture(name="trio")
def _trio(make_cluster):
    """The leader, and then the two followers."""
    cluster = make_cluster(3, options=QUICK).formed()
    leader = leader_of(cluster)
    return [leader, *cluster.others(leader)]


@pytest.fixture(name="stack")
def _stack(make_cluster):
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture(name="start")
def _start(stack):
    """Starts an exec, and waits until the leader knows of it."""
    def start(node, name):
        before = copies(node)
        job = stack.enter_context(Exec(node, "sleep", "1d", options=["--name", name]))
        wait_until(lambda: copies(node) > before or job.process.poll() is not None, 20, "the leader knows of it")
        assert job.process.poll() is None, job.err
        return job
    return start


def copies(node):
    return next(m["applications"] or 0 for m in leader_of(node.cluster).ok("members")["members"] if m["id"] == node.id)


def losses(row):
    return {loss["member"]: loss["cause"] for loss in row["losses"]}


def motives(node):
    return [(c["previous_name"], c["motive"], c["application"]) for c in node.ok("history")["changes"] if c["motive"]]


def crash(node, name):
    assert node.run("exec", "--name", name, "--", "false").returncode == 1


@pytest.mark.slow
def test_no_voter_has_both_applications(trio, stack):
    both, first, second = trio
    list_applications(both.cluster, "billing, mail")
    old = [announce(stack, both, "billing"), announce(stack, both, "mail")]
    announce(stack, first, "billing")
    announce(stack, second, "mail")
    for stream in old:
        stream.close()
    wait_until(lambda: leader_of(both.cluster) is not both, 20, "it hands over")
    leader = leader_of(both.cluster)
    all_say(trio, 1, "degraded")
    runs, down, standby = ("billing", "mail", second) if leader is first else ("mail", "billing", first)
    for node in trio:
        application(node, runs, state="runs", down=False, runs_on=leader.id)
        application(node, down, state="nowhere", down=True, needs_lock=True, runs_on=None, waits_on=[standby.id])
        code, line = verdict(node)
        outage = line.split("; ")[1]  # the warning that the other one has no standby follows
        assert code == 1 and down in outage and runs not in outage and "raftctl lock" in outage
        found = metrics(node)
        assert [found[f'raftd_application_faulty{{application="{name}"}}'] for name in (runs, down)] == [0, 1]
        assert found[f'raftd_application_active{{application="{runs}",id="{leader.id}",member="n{leader.id}"}}'] == 1
        for view in ("status", "top"):
            lines = node.run(view, text=True).stdout.splitlines()
            assert [line.split()[1] for line in lines if line.startswith("app ")] == ["billing", "mail"]
    wait_until(lambda: f"begun code=application_down subject={down} " in leader.log_text(), 30, "the log names it")


@pytest.mark.slow
@pytest.mark.parametrize("suspect", ["billing", "mail"])
def test_a_suspicion_that_keeps_the_leadership_has_its_remedy(trio, start, suspect):
    former, leader, _ = trio
    crash(former, suspect)
    start(leader, "billing").running(seconds=20)
    if suspect == "mail":  # otherwise a suspect copy would be better than none
        crash(leader, "mail")
    jobs = {name: start(former, name) for name in ("billing", "mail")}
    assert f"suspect after a loss of {suspect}" in application(leader, "mail", down=True)["summary"]
    jobs[suspect].signal(signal.SIGTERM)
    wait_until(lambda: copies(former) == 1, 20, "the leader knows of its end")
    start(former, suspect).running(seconds=30)


@pytest.mark.slow
def test_health_names_the_transfer_that_keeps_an_application_down(trio, start):
    old, named, _ = trio
    job = start(old, "web")
    job.running(seconds=20)
    old.ok("transfer", named.id, "--stop-services")
    job.wait()
    start(old, "web")
    for node in trio:
        wait_until(lambda: f"raftctl transfer holds the leadership on n{named.id}" in verdict(node)[1], 20, "why")
        assert "raftctl step-down ends that" in verdict(node)[1]


@pytest.mark.slow
def test_an_expected_name_that_no_member_knows_may_be_wrong(make_cluster):
    node = make_cluster(1, options={"cluster.applications": "bill, mial"}).formed()[1]
    crash(node, "bill")
    assert "[cluster] applications" in application(node, "mial", down=True)["summary"]
    assert "[cluster] applications" not in application(node, "bill", down=True)["summary"]


def test_a_hand_over_names_what_the_successor_lacks(trio, start):
    leader, other, _ = trio
    for node, name in (leader, "billing"), (leader, "mail"), (other, "billing"):
        start(node, name)
    warning, = leader.ok("step-down")["warnings"]
    assert "mail" in warning and "billing" not in warning


def test_only_the_application_that_fails_is_blamed(trio, stack):
    leader = trio[0]
    list_applications(leader.cluster, "billing, mail")
    announce(stack, leader, "billing")
    for _ in range(2):
        announce(stack, leader, "mail").close()
        wait_until(lambda: copies(leader) == 1, 20, "the leader knows of its end")
    for node in trio:
        assert losses(application(node, "mail", state="failing", down=True)) == {leader.id: "failed"}
        code, line = verdict(node)
        assert code == 1 and "mail" in line and "billing" not in line.split("; ")[1]
        application(node, "billing", state="runs", down=False, losses=[])


@pytest.mark.smoke
def test_each_history_names_the_application(trio, start):
    leader, other, learner = trio
    leader.ok("demote", learner.id, "--force")
    old, new = start(leader, "mail"), start(other, "mail")
    old.running()
    old.signal(signal.SIGKILL)
    new.running(seconds=20)
    expected = [(f"n{leader.id}", "failed", "mail")]
    wait_until(lambda: all(motives(node) == expected for node in trio), 20, "each history has it")
    assert motives(learner.restart()) == expected
    assert "mail" in other.run("history", text=True).stdout and "application=mail" in leader.log_text()


@pytest.mark.slow
def test_sidecars_that_have_ended_on_all_hosts(trio, stack):
    list_applications(trio[0].cluster, "mail")
    streams = {node: announce(stack, node, "mail") for node in trio}
    for node, stream in reversed(streams.items()):
        stream.close()
        wait_until(lambda: not copies(node), 20, "the leader knows of its end")
    for node in trio:
        assert "\napp " in node.run("status", text=True).stdout
        application(node, "mail", state="nowhere", down=True, runs_on=None, waits_on=[])
        assert metrics(node)["raftd_application_down"] == 1
        assert node.status()["health"]["status"] == "degraded"


def test_a_firewall_is_no_failure_of_the_application(make_cluster, own_network, stack, start):
    if not shutil.which("nft"):
        pytest.skip("nft is missing")
    cluster = make_cluster(3, options=QUICK)
    lan.make_bridge()
    for node in cluster:
        node.host = stack.enter_context(lan.Host(node.id))
        node.network, node.address = node.host.holder.pid, f"{node.host.address}:7400"
    cluster.member_list[:] = [f"{node.id}@{node.address}" for node in cluster]
    leader = leader_of(cluster.formed())
    others = cluster.others(leader)
    old, *new = (start(node, "mail") for node in [leader, *others])
    old.running()
    subprocess.run([*leader.host.inside, "nft",
                    "table ip wall { chain input { type filter hook input priority 0; tcp dport 7400 drop; }; }"],
                   check=True)
    wait_until(lambda: any(job.commands() for job in new), 30, "it runs on another host")
    for node in cluster:
        assert "application failed" not in node.run("history", text=True).stdout
        assert all(member["application_failed_ms"] is None for member in node.status()["members"])
    assert losses(application(leader, "mail")) == {leader.id: "lost_majority"}
    subprocess.run([*leader.host.inside, "nft", "delete table ip wall"], check=True)
    for node in cluster:
        wait_until(lambda: losses(application(node, "mail", state="runs")) == {leader.id: "lost_majority"},
                   30, "the cause")
        assert {motive for _, motive, _ in motives(node)} <= {"lost_majority"}


@pytest.mark.slow
@pytest.mark.upgrade
def test_the_previous_release_reads_the_history_and_judges(trio, start, old):
    first, other, _ = trio
    killed, new = start(first, "mail"), start(other, "mail")
    killed.signal(signal.SIGKILL)
    new.running(seconds=20)
    wait_until(lambda: motives(first), 20, "the history has it")
    first.stop()
    first.build = old
    assert any(change["reason"].endswith(" failed") for change in first.start().ok("history")["changes"])
    wait_until(lambda: other.ctl("transfer", first.id, "--stop-services").code == 0, 30, "the previous release leads")
    new.wait()
    wait_until(lambda: not copies(other), 20, "the leader knows of the end")
    start(other, "mail")
    application(other, "mail", state="nowhere", down=True, waits_on=[other.id])


# ---- health after failures ----

@pytest.mark.slow
def test_health_passes_a_good_version_after_failures(trio, start):
    for _ in range(2):
        crash(trio[0], "mail")
    start(trio[0], "mail")
    all_say([trio[1]], 0, "healthy", seconds=30)


def test_health_does_not_pass_a_version_that_may_still_fail(trio, start):
    leader, other, _ = trio
    for _ in range(2):
        crash(leader, "mail")
    start(leader, "mail").running(seconds=20)
    wait_until(lambda: other.ok("health", "--tolerates", "1").get("proving_ms"), 20, "the new instance has to last")
    answer = other.ctl("health", timeout="1h")
    assert (answer.code, answer.obj["status"]) == (1, "degraded")


# ---- A copy is starting until its check has passed ----

def checked(node, name, path):
    return Exec(node, "sleep", "1d", options=["--name", name, "--check", f"test -e {path}",
                                              "--check-start", "1h", "--check-interval", "100ms"])


def test_a_copy_is_starting_until_its_check_has_passed(trio, tmp_path):
    with checked(trio[0], "mail", tmp_path / "ready"):
        for node in trio:
            row = application(node, "mail", state="starting", starting=True, down=False, proving_ms=0)
            assert row["summary"].startswith("is starting on ")
        assert {node.status()["health"]["status"] for node in trio} == {"healthy"}
        (tmp_path / "ready").touch()
        for node in trio:
            application(node, "mail", state="runs", starting=False)


@pytest.mark.slow
@pytest.mark.parametrize("failures, state", [(1, "starting"), (2, "failing")])
def test_health_does_not_pass_a_copy_that_is_only_starting_after_failures(trio, failures, state, tmp_path):
    leader, other, _ = trio
    for _ in range(failures):
        crash(leader, "mail")
    with checked(leader, "mail", tmp_path / "ready"):
        wait_until(lambda: (application(other, "mail")["age_ms"] or 0) > 11000, 60, "it is older than the proof")
        application(other, "mail", state=state, starting=True)
        assert other.ctl("health", timeout="500ms").code == 1
        (tmp_path / "ready").touch()
        all_say(trio, 0, "healthy")


@pytest.mark.upgrade
def test_the_previous_release_tells_that_a_copy_is_starting(trio, tmp_path, old):
    leader, other, _ = trio
    other.stop()
    other.build = old
    other.start()
    with checked(leader, "mail", tmp_path / "never"):
        application(leader, "mail", state="starting")
        wait_until(lambda: other.status()["application"]["state"] == "runs", 20, "it understands the verdict")
        with checked(other, "mail", tmp_path / "never") as job:
            wait_until(lambda: other.ctl("transfer", other.id).code == 0, 30, "the previous release leads")
            job.running(seconds=20)
            application(leader, "mail", state="starting", runs_on=other.id, starting=True)
