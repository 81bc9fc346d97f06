"""The leadership follows the application, and a planned hand-over lets its program finish."""
import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import socket
import subprocess

import pytest
from exec_jobs import LOST, Exec, announce, claims_expire, list_applications, told_of
from harness import CALM, RAFTCTL, new_network, wait_until
from maintenance import Command
from needs import needs_namespaces
from nobody import as_nobody
from proxy import behind_proxies
from views import all_say, healthy, leader_of, metrics

# It ends when the test says so, and leaves a trace of each phase.
SLOW = 'sleep 1d & trap "touch $0/asked; until [ -e $0/end ]; do sleep 0.05; done; exit 0" TERM; touch $0/runs; wait'


@pytest.fixture(name="stack")
def _stack(make_cluster):
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture(name="run_exec")
def _run_exec(stack):
    """Starts an exec, and waits until the leader knows of it."""
    def start(node, *command, options=(), name=("--name", "app")):
        job = stack.enter_context(Exec(node, *(command or ("sleep", "1d")), options=[*name, *options]))
        wait_until(lambda: job.process.poll() is not None or told_of(node)["exec"], 30, f"an exec is on n{node.id}")
        return job
    return start


def reason(node):
    return node.ok("history")["changes"][-1]["reason"]


# ---- It follows ----

ENDS = {
    "stopped": ("stopped", lambda job: job.signal(signal.SIGTERM)),
    "interrupted": ("stopped", lambda job: job.signal(signal.SIGINT)),
    "killed": ("failed", lambda job: os.kill(job.commands()[0].pid, signal.SIGKILL)),
    "raftctl killed": ("failed", lambda job: job.signal(signal.SIGKILL)),
    "raftctl frozen": ("failed", lambda job: job.signal(signal.SIGSTOP)),
}


@pytest.mark.parametrize("how", ENDS)
def test_a_program_that_ends_runs_on_another_host(trio, run_exec, how):
    leader = leader_of(trio)
    old, new = run_exec(leader), run_exec(trio.others(leader)[-1])
    old.running()
    word, end = ENDS[how]
    end(old)
    new.running(seconds=20)
    assert not old.commands()
    for node in trio:
        wait_until(lambda: reason(node) == f"n{leader.id} handed over; its application app {word}",
                   10, "the reason")
    healthy(trio)


def test_a_standby_that_has_failed_is_named(trio, run_exec):
    broken = leader_of(trio)
    sound = trio.others(broken)[0]
    old, new = run_exec(broken), run_exec(sound)
    old.running()
    old.signal(signal.SIGKILL)
    new.running(seconds=20)
    run_exec(broken)
    assert f"It waits on n{broken.id}, where it failed " in sound.status()["application"]["summary"]
    assert f" ago on n{broken.id}. If it fails" in sound.ok("transfer", broken.id)["warnings"][0]


def test_a_failing_check_moves_it(trio, run_exec, tmp_path):
    leader = leader_of(trio)
    (tmp_path / "sound").touch()
    check = ["--check", f"test -e {tmp_path}/sound", "--check-interval", "100ms", "--check-start", "1s"]
    old, new = run_exec(leader, options=check), run_exec(trio.others(leader)[-1])
    old.running()
    (tmp_path / "sound").unlink()
    new.running(seconds=20)


@pytest.mark.slow
def test_a_program_that_cannot_start_is_passed_over(trio, run_exec):
    leader = leader_of(trio)
    broken, sound = trio.others(leader)
    old = run_exec(leader)
    old.running()
    missing, new = run_exec(broken, "/nowhere/app"), run_exec(sound)
    sound.ok("drain")
    wait_until(lambda: told_of(sound)["drained"], 10, "the leader knows that it is drained")
    old.signal(signal.SIGTERM)
    assert missing.wait() == 127
    all_say(trio, 1, "degraded: 3 voters, tolerates 1 failure; the application app is down: its program cannot be "
                     f"started on n{broken.id}: No such file or directory. It runs nowhere: it failed")
    said = leader.run("health", text=True).stdout
    assert f"It waits on n{sound.id}, which is drained" in said
    assert re.search(rf"raftctl undrain on n{sound.id}\b", said)
    sound.ok("undrain")
    new.running()


@pytest.mark.parametrize("options", [(), ("--name", "job", "--wait-timeout", "1h")])
def test_a_job_runs_once(trio, run_exec, tmp_path, options):
    leader = leader_of(trio)
    command = ("sh", "-c", f"echo ran >>{tmp_path}/log; until [ -e {tmp_path}/end ]; do sleep 0.05; done")
    first = run_exec(leader, *command, options=options, name=())
    first.running()
    for node in trio.others(leader):
        run_exec(node, *command, options=options, name=())
    (tmp_path / "end").touch()
    assert first.wait() == 0
    healthy(trio)
    assert leader.status()["application"]["state"] == "none"
    assert leader_of(trio) is leader and (tmp_path / "log").read_text() == "ran\n"


@pytest.mark.smoke
def test_it_follows_a_sidecar(trio, stack):
    leader = leader_of(trio)
    other = trio.others(leader)[-1]
    list_applications(trio, "app")
    own = announce(stack, leader, "app")
    announce(stack, other, "app")
    assert leader_of(trio) is leader
    own.close()
    wait_until(lambda: other.get("/v1/leader").obj["is_leader"], 20, "the other sidecar has a claim")


@needs_namespaces
@pytest.mark.parametrize("listen", ["0.0.0.0", "[::]"])
def test_only_a_local_sidecar_announces_itself(make_cluster, listen):
    def status_from(address):
        with socket.create_connection((address, 7480), timeout=10, source_address=(address, 0)) as stream:
            stream.sendall(b"GET /v1/watch?application HTTP/1.1\r\nHost: localhost\r\n\r\n")
            with http.client.HTTPResponse(stream) as answer:
                answer.begin()
                assert answer.status == 200 or json.load(answer)["error"]["code"] == "permission_denied"
                return answer.status

    with new_network():
        for address in ("192.0.2.1/32", "2001:db8::1/128"):
            subprocess.run(["ip", "address", "add", address, "dev", "lo", *["nodad"] * (":" in address)], check=True)
        make_cluster(1, options={"http.listen": f"{listen}:7480"}).formed()
        local, other = ("::1", "2001:db8::1") if ":" in listen else ("127.0.0.1", "192.0.2.1")
        assert (status_from(local), status_from(other)) == (200, 403)


def test_a_step_down_avoids_a_new_voter_without_the_sidecar(trio, stack):
    leader = leader_of(trio)
    list_applications(trio, "app")
    for node in [leader, *trio.others(leader)]:
        announce(stack, node, "app")
    new = trio.add_node()
    leader.ok("add-server", new.id, new.address)
    for _ in range(7):
        done = leader_of(trio).ok("step-down")
        assert done["to"] != new.id and "warnings" not in done
    assert "no instance of app waits on n4" in new.ok("transfer", new.id, "--stop-services")["warnings"][0]


@pytest.mark.slow
def test_a_broken_link_leaves_the_program_running(make_cluster, run_exec):
    """The leader gives way as soon as the third voter has the program, so it had a reason before."""
    cluster = make_cluster(3, options={**CALM, "raft.election_timeout": "2s"})
    proxies = behind_proxies(cluster)
    with contextlib.ExitStack() as stack:
        for proxy in proxies.values():
            stack.callback(proxy.close)
        leader = leader_of(cluster.formed())
        standby, third = cluster.others(leader)
        job = run_exec(leader)
        before = job.running()
        run_exec(standby)
        proxies[leader.id].cut(standby.id)
        proxies[standby.id].cut(leader.id)
        wait_until(lambda: silence(leader, standby) > 14000 or not job.commands(), 40, "the link is long down")
        assert job.commands() == before
        stack.enter_context(Exec(third, "sleep", "1d", options=["--name", "app"])).running(seconds=20)


def silence(leader, member):
    return next(m["silent_ms"] or 0 for m in leader.ok("members")["members"] if m["id"] == member.id)


# ---- The views ----

@pytest.mark.slow
def test_each_view_says_that_it_runs_nowhere(trio, run_exec):
    waiting = leader_of(trio)
    named = trio.others(waiting)[0]
    assert waiting.status()["application"] == {"state": "none", "summary": None}
    waiting.ok("transfer", named.id)
    job = run_exec(waiting)
    words = (f"runs nowhere: it is missing on the leader, n{named.id}. "
             f"It waits on n{waiting.id}")
    all_say(trio, 1, f"degraded: 3 voters, tolerates 1 failure; the application app {words}")
    for node in trio:
        assert node.run("status", text=True).stdout.count(words) == 1
        assert node.get("/v1/overview").obj["status"]["application"]["state"] == "nowhere"
        assert metrics(node)["raftd_application_down"] == 1
        assert metrics(node)["raftd_applications"] == (node is waiting)
    named.ok("step-down")
    job.running(seconds=30)
    healthy(trio)
    assert f"app       app runs on n{waiting.id}\n" in named.run("status", text=True).stdout
    assert metrics(named)["raftd_application_down"] == 0


def test_the_views_show_a_program_that_keeps_failing(node, run_exec):
    for _ in range(2):
        assert run_exec(node, "false").wait() == 1
    run_exec(node).running()
    said = node.run("health", text=True).stdout
    assert "the application app is down: its program ended on n1: exit 1. It keeps failing on n1" in said


# ---- The program finishes ----

@pytest.fixture(name="slow")
def _slow(make_cluster, run_exec, tmp_path):
    """Gives a cluster with an election timeout of 2 s, its leader, and there a program that stops slowly."""
    def start(size=3, grace="60s", limit="60s"):
        cluster = make_cluster(size, options={**CALM, "raft.election_timeout": "2s",
                                              "raft.shutdown_transfer_timeout": limit}).formed()
        leader = leader_of(cluster)
        job = run_exec(leader, "sh", "-c", SLOW, tmp_path, options=["--grace", grace])
        wait_until((tmp_path / "runs").exists, 20, "the program runs")
        return cluster, leader, job
    return start


def outlast_a_claim(leader, job, tmp_path):
    """The program stops for longer than a claim lasts, and the leader still serves."""
    wait_until((tmp_path / "asked").exists, 20, "the program gets SIGTERM")
    claims_expire(2)
    assert job.commands()
    leader.ok("put", "k", "v")


@pytest.mark.parametrize("how", ["step-down", "transfer", "demote", "remove-server", "maintain", "stop"])
def test_the_program_ends_by_itself_before_the_next_one_starts(slow, run_exec, tmp_path, how):
    cluster, leader, old = slow()
    heir = cluster.others(leader)[-1]
    new = run_exec(heir)
    words = {"step-down": [], "transfer": [heir.id], "maintain": ["--", "true"]}.get(how, [leader.id])
    if how == "stop":
        leader.signal(signal.SIGTERM)
    else:
        command = Command(leader if how == "maintain" else heir, how, *words)
    outlast_a_claim(leader, old, tmp_path)
    assert not new.commands()
    (tmp_path / "end").touch()
    assert old.wait() == LOST and "sh was stopped within" in old.err
    new.running()
    if how == "stop":
        leader.wait_exit(30, expect=0)
        return
    if how == "maintain":  # it waits for the return of the exec
        run_exec(leader)
    command.ends()


def test_sidecars_have_claims_during_a_slow_stop(slow, tmp_path):
    cluster, leader, job = slow()
    command = Command(cluster.others(leader)[0], "step-down")
    outlast_a_claim(leader, job, tmp_path)
    wait_until(lambda: leader.get("/v1/leader").obj["is_leader"], 10, "a sidecar gets a claim")
    assert job.commands()
    (tmp_path / "end").touch()
    command.ends()


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to become another user")
@pytest.mark.parametrize("has_application", [False, True])
def test_an_unprivileged_program_delays_no_application(make_cluster, stack, run_exec, has_application):
    cluster = make_cluster(3, options={**CALM, "raft.election_timeout": "2s"}).formed()
    leader = leader_of(cluster)
    heir = cluster.others(leader)[0]
    leader.dir.chmod(0o755)
    job = stack.enter_context(Exec(leader, "sh", "-c", "trap '' TERM; echo deaf >&2; read line", stdin=subprocess.PIPE,
                                   options=["--grace", "1h"], prefix=as_nobody(),
                                   program=shutil.copy(RAFTCTL, cluster.dir)))
    job.said("deaf")
    if has_application:
        run_exec(leader).running()
        new = run_exec(heir)
    command = Command(heir, "step-down")
    if has_application:
        new.running(seconds=15)
    else:
        command.says("waiting until the program")
        claims_expire(3)
    assert bool(job.commands()) != has_application
    job.process.stdin.close()
    assert job.wait() == LOST and ("[cluster] applications" in job.err) == has_application
    command.ends()


def test_a_program_that_is_stopping_keeps_its_time(slow, tmp_path):
    """Its unit has stopped it, and decides how long that may take."""
    cluster, leader, job = slow(grace="100ms")
    job.signal(signal.SIGTERM)
    wait_until((tmp_path / "asked").exists, 20, "the program gets SIGTERM")
    command = Command(cluster.others(leader)[0], "step-down")
    command.says("waiting until the program")
    outlast_a_claim(leader, job, tmp_path)
    claims_expire(2)
    (tmp_path / "end").touch()
    assert job.wait() == 0
    command.ends()


@pytest.mark.slow
@pytest.mark.parametrize("how", ["demote", "remove-server"])
def test_a_repeated_command_waits_for_the_program_too(slow, tmp_path, how):
    cluster, leader, job = slow()
    asker = cluster.others(leader)[0]
    Command(asker, how, leader.id, "--stop-services").says("waiting until the program").kill()
    command = Command(asker, how, leader.id, "--stop-services")
    claims_expire(11)
    (tmp_path / "end").touch()
    command.ends(0, "waiting until the program")
    assert job.wait() == LOST and "sh was stopped within" in job.err


def test_a_single_raftd_waits_for_the_program_too(slow, tmp_path):
    _, leader, job = slow(size=1)
    leader.signal(signal.SIGTERM)
    outlast_a_claim(leader, job, tmp_path)
    (tmp_path / "end").touch()
    assert job.wait() == LOST and "sh was stopped within" in job.err
    leader.wait_exit(30, expect=0)


@pytest.mark.slow
def test_a_step_down_waits_beyond_its_usual_timeout(slow, tmp_path):
    cluster, leader, job = slow()
    command = Command(cluster.others(leader)[0], "step-down")
    wait_until((tmp_path / "asked").exists, 20, "the program gets SIGTERM")
    claims_expire(11)
    (tmp_path / "end").touch()
    command.ends(0, "waiting until the program of raftctl exec has stopped")
    assert job.wait() == LOST and "sh was stopped within" in job.err


@pytest.mark.parametrize("setting", ["--timeout", "shutdown_transfer_timeout"])
def test_exec_names_the_setting_that_cuts_its_grace_short(slow, setting):
    _, leader, job = slow(limit="4s")
    if setting == "--timeout":
        leader.ok("step-down", timeout="4s")
    else:
        leader.stop()
    assert job.wait() == LOST
    assert "sh was killed within" in job.err and "before the end of its --grace" in job.err and setting in job.err


def test_the_grace_ends_a_program_that_does_not_stop(slow):
    _, leader, job = slow(grace="300ms")
    leader.ok("step-down")
    assert job.wait() == LOST and "sh was killed within" in job.err and "Raise" not in job.err


def test_a_refused_hand_over_stops_nothing(slow, tmp_path):
    cluster, leader, job = slow()
    dead = cluster.others(leader)[0]
    dead.kill()
    assert leader.ctl("transfer", dead.id).code
    assert job.commands() and not (tmp_path / "asked").exists()
