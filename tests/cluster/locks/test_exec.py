"""raftctl exec: a command runs only while this node leads, and never longer. test_like_flock.py has what
the command inherits, and terminals."""
import os
import re
import signal
import socket
import subprocess
import time

import pytest
from exec_jobs import (FAILED, LOST, NOT_FOUND, NOT_RUNNABLE, STUBBORN, WAITED, Exec, Scanner, comm, give_up,
                       on_sigterm, run, told_of)
from harness import CALM, SLOWDOWN, timeout_for, process_state, wait_until
from lock_jobs import until_file
from timing import Stopwatch, require_timed

T_S = 3  # raft.election_timeout: the load of the machine does not end a lease early
CLAIM_S = 0.8 * T_S  # a claim ends at most this long after its last renewal
# The time to end processes. Without a slowdown the sum is less than T_S, so they are gone before there is a new leader.
SLACK_S = 0.4 * SLOWDOWN
NO_HURRY = ("--grace", "1h")
NAMED = ("--name", "app")  # without a name, raftctl says that a failure does not move the leadership

GROUP = ("sh", "-c", "sleep 1d & sleep 1d")
SCATTERED = ("sh", "-c", "setsid sleep 1d & trap '' TERM; setsid sh -c '(sleep 1d &) ; sleep 1d' & sleep 1d")
EACH = pytest.mark.parametrize("command, count", [(GROUP, 3), (STUBBORN, 3), (SCATTERED, 5)],
                               ids=["group", "stubborn", "scattered"])


@pytest.fixture
def trio(make_cluster):
    """Three nodes whose claims last CLAIM_S, in each build."""
    return make_cluster(3, options={"raft.election_timeout": f"{T_S}s"}).formed()


@pytest.fixture
def single(make_cluster):
    """One node with a lease that is longer than any pause of a busy machine."""
    return make_cluster(1, options={"raft.election_timeout": "5s"}).formed()


@pytest.fixture
def lasting(make_cluster):
    """A node whose claims last four minutes. With NO_HURRY, no deadline ends a command while a test waits."""
    return make_cluster(1, options={"raft.election_timeout": "300s"}).formed()[1]


def gone_in(job, seconds):
    require_timed()
    took = job.gone()
    print(f"gone after {1000 * took:.0f} ms")
    assert took < seconds + SLACK_S, f"its processes lived for {took:.3f} s"


# ---- Results ----

@pytest.mark.parametrize("script, status", [("exit 0", 0), ("exit 3", 3), ("exit 75", 75), ("kill -9 $$", 137),
                                            ("kill -TERM $$", 143)])
def test_the_exit_status_is_that_of_the_command(single, script, status):
    assert run(single[1], "sh", "-c", script, options=NAMED if status else ()) == (status, "", "")


def test_commands_that_cannot_run(single):
    node = single[1]
    status, _, err = run(node, "no-such-program")
    assert status == NOT_FOUND and "no-such-program: No such file or directory" in err
    status, _, err = run(node, "/etc/passwd")
    assert status == NOT_RUNNABLE and "Permission denied" in err
    status, out, err = run(node, "/etc/passwd", options=["--json", *NAMED])
    assert status == NOT_RUNNABLE and '"permission_denied"' in out and not err
    assert run(node)[0] == FAILED
    assert run(node, "true", options=["--grace", "2"])[0] == FAILED
    with node.batch() as batch:
        assert batch.ask("exec true")["error"]["code"] == "invalid"


def test_a_command_that_is_installed_while_it_waits(trio, tmp_path):
    """A missing program is reported before this node leads. It can still be installed then."""
    follower = trio.others(trio.leader())[0]
    program = tmp_path / "program"
    with subprocess.Popen(follower.command("exec", program, as_json=False), stderr=subprocess.PIPE,
                          stdout=subprocess.PIPE, text=True) as process:
        assert any(f"{program} cannot be run now: No such file" in line for line in process.stderr)
        new = tmp_path / "new"
        new.write_text("echo it runs\n")
        new.chmod(0o755)
        new.rename(program)
        follower.ok("transfer", follower.id, timeout="30s")
        assert process.stdout.readline() == "it runs\n"
        assert process.wait(30 * SLOWDOWN) == 0


def test_the_environment(single):
    status = single[1].status()
    code, out, _ = run(single[1], "sh", "-c", "echo $RAFTD_FENCE $RAFTD_TERM $RAFTD_NODE_ID $RAFTD_CLUSTER_ID")
    assert code == 0
    assert out.split() == [str(status["fence"]), str(status["term"]), "1", status["cluster"]["id"]]


def test_the_command_gets_its_arguments_unchanged(single):
    words = ["--json", "a b", "", "--", "-q", "$HOME", "*"]
    status, out, _ = run(single[1], "printf", "<%s>\n", *words)
    assert status == 0 and out == "".join(f"<{w}>\n" for w in words)


def test_input_and_output_pass_through(single):
    with Exec(single[1], "cat", stdin=subprocess.PIPE, stdout=subprocess.PIPE) as job:
        out, _ = job.process.communicate(b"x" * (1 << 20), timeout=timeout_for(20))
        assert out == b"x" * (1 << 20) and job.wait() == 0


def test_a_reader_of_its_output_sees_the_end(single):
    """No process of raftctl holds the output open."""
    with Exec(single[1], "sh", "-c", "exec >&-; sleep 1d", stdout=subprocess.PIPE,
              stderr=subprocess.DEVNULL) as job:
        job.running()
        guardian = job.guardian
        wait_until(lambda: {os.readlink(f"/proc/{guardian}/fd/{fd}") for fd in "012"} == {"/dev/null"}, 5,
                   "the guardian has closed the command's descriptors")
        with open(f"/proc/{guardian}/cmdline", encoding="utf-8") as file:
            assert file.read().rstrip("\0") == "exec-guard"


# ---- Waiting ----

def start_on_all(leader):
    jobs = {}
    for node in leader.cluster:
        jobs[node.id] = Exec(node, *GROUP)
        wait_until(lambda: told_of(node)["exec"], 10, f"the leader knows of the exec on n{node.id}")
    return jobs


@pytest.mark.smoke
def test_only_the_leader_runs_it(trio):
    leader = trio.leader()
    jobs = start_on_all(leader)
    try:
        assert {c.node for c in jobs[leader.id].running(3)} == {leader.id}
        for node in trio.others(leader):
            jobs[node.id].said("waiting until this node leads: this node is follower")
            assert not jobs[node.id].commands()
    finally:
        for job in jobs.values():
            job.__exit__()


def test_waits_until_the_timeout(trio):
    follower = trio.others(trio.leader())[0]
    stopwatch = Stopwatch()
    status, out, err = give_up(follower, 300)
    assert status == WAITED and not out and stopwatch.has_passed(0.3)
    assert re.search(r"does not lead after \S+: this node is follower in term \d+, n\d leads", err)
    status, out, err = give_up(follower, 100, "--json", "-q")
    assert status == WAITED and '"code":"timeout"' in out and not err


def test_waits_for_raftd(make_cluster):
    cluster = make_cluster(1, options=CALM)
    node = cluster[1]
    status, _, err = run(node, "true", options=["--wait-timeout", "300ms"])
    assert status == FAILED and err.count("waiting for raftd") == 1 and "the socket does not exist" in err
    with Exec(node, "sh", "-c", "echo ran") as job:
        job.said("waiting for raftd")
        node.start()
        assert job.wait() == 0 and job.out == "ran\n"
        assert job.err.count("waiting for raftd") == 1
        assert re.search(r"this node leads with fence \d+: running sh", job.err)


@pytest.mark.slow
def test_a_waiting_exec_starts_after_a_handover_has_failed(trio, tmp_path):
    """The stream shows no change when a slow handover ends."""
    leader = trio.leader()
    target = trio.others(leader)[0]
    slow = on_sigterm(f"{until_file(tmp_path / 'saved')}; exit", ready="echo ready")
    with Exec(leader, "sh", "-c", slow, options=NO_HURRY) as billing, Exec(leader, "sleep", "1d") as mail:
        wait_until(lambda: billing.out and mail.commands(), 10, "both programs run")
        with subprocess.Popen(leader.command("transfer", target.id)) as transfer:
            assert mail.wait() == LOST
            wait_until(lambda: leader.status()["is_leader"], 10, "the stop is so slow that the leader claims again")
            with Exec(leader, "sleep", "1d") as restarted:
                restarted.said("waiting until")
                target.kill()
                wait_until(lambda: not told_of(target)["connected"], 10, "the leader has lost the target")
                (tmp_path / "saved").touch()
                assert transfer.wait(timeout_for(30)) != 0
                restarted.running()


@pytest.mark.slow
def test_waits_over_a_restart(trio):
    follower = trio.others(trio.leader())[0]
    with Exec(follower, *GROUP) as job:
        job.said("waiting until")
        follower.kill()
        job.said("waiting for raftd")
        follower.start()
        for node in trio.others(follower):
            node.kill()
            node.start()
        trio.settled(seconds=30)
        follower.ok("transfer", follower.id)
        job.running(3)


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT, signal.SIGHUP])
def test_a_signal_ends_the_wait(trio, number):
    follower = trio.others(trio.leader())[0]
    with Exec(follower, *GROUP) as job:
        job.said("waiting until")
        job.signal(number)
        assert job.wait() == -number


def test_errors_that_waiting_cannot_solve(single, tmp_path):
    node = single[1]

    class Elsewhere:
        cluster, dir = single, node.dir

        def __init__(self, sock):
            self.sock = sock

    status, _, err = run(Elsewhere("/tmp/" + "x" * 200), "true")
    assert status == FAILED and "the limit is 107" in err and "Usage" not in err
    if os.geteuid() == 0:
        closed = tmp_path / "closed"
        closed.mkdir(mode=0o700)
        with socket.socket(socket.AF_UNIX) as s:
            s.bind(str(closed / "s"))
            status, _, err = run(Elsewhere(closed / "s"), "true",
                                 prefix=["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"])
    assert status == FAILED and "permission_denied" in err


# ---- The end of leadership ----

def test_a_hand_over(trio):
    """The next command starts on the next leader. The first raftctl says why its command ended, and
    how fast."""
    leader = trio.leader()
    jobs = start_on_all(leader)
    try:
        before = jobs[leader.id].running(3)
        done = trio[1].ok("step-down")
        jobs[leader.id].gone()
        after = jobs[done["to"]].running(3)
        assert after[0].fence > before[0].fence
        assert jobs[leader.id].wait() == LOST
        assert re.search(rf"raftctl: exec: leadership with fence {before[0].fence} is moved on request: .*\. "
                         rf"sh was stopped within \d+ ?ms( \(the leader is node {done['to']}\))?\n$",
                         jobs[leader.id].err)
    finally:
        for job in jobs.values():
            job.__exit__()


def test_the_command_can_stop_cleanly(trio):
    """The command gets SIGTERM first. Its own exit status does not matter then."""
    leader = trio.leader()
    with Exec(leader, "sh", "-c", "trap 'echo bye; exit 0' TERM; echo ready; while :; do sleep 0.01; done") as job:
        wait_until(lambda: job.out == "ready\n", 10, "the trap is set")
        trio[1].ok("step-down")
        assert job.wait() == LOST and job.out == "ready\nbye\n"


@pytest.mark.timed
def test_the_grace_is_short_where_the_lease_allows_more(make_cluster):
    cluster = make_cluster(3, options={"raft.election_timeout": "10s"}).formed()
    leader = cluster.leader()
    with Exec(leader, *STUBBORN, options=["--grace", "100ms"]) as job:
        job.running(3)
        leader.ok("step-down")
        gone_in(job, 0.1)
        assert job.wait() == LOST and "sh was killed within" in job.err


@EACH
@pytest.mark.timed
def test_raftd_is_killed(trio, command, count):
    leader = trio.leader()
    with Exec(leader, *command) as job:
        job.running(count)
        leader.kill()
        gone_in(job, CLAIM_S)
        assert job.wait() == LOST and "closed the connection" in job.err


@EACH
@pytest.mark.timed
def test_raftd_is_silent(trio, command, count):
    leader = trio.leader()
    with Exec(leader, *command) as job:
        job.running(count)
        leader.pause()
        gone_in(job, CLAIM_S)
        assert job.wait() == LOST and "raftd has not answered for" in job.err


def test_raftd_is_stopped(trio):
    leader = trio.leader()
    with Exec(leader, *GROUP) as job:
        job.running(3)
        leader.stop()
        assert job.wait() == LOST


@pytest.mark.timed
def test_the_others_are_silent(trio):
    leader = trio.leader()
    with Exec(leader, *STUBBORN) as job:
        job.running(3)
        for node in trio.others(leader):
            node.pause()
        gone_in(job, CLAIM_S)
        assert job.wait() == LOST and "was not renewed in time" in job.err


# ---- raftctl and its guardian ----

@EACH
def test_raftctl_is_killed(lasting, command, count):
    with Exec(lasting, *command, options=NO_HURRY) as job:
        job.running(count)
        job.signal(signal.SIGKILL)
        job.gone()


@EACH
@pytest.mark.timed
def test_raftctl_is_stopped(trio, command, count):
    with Exec(trio.leader(), *command) as job:
        job.running(count)
        job.signal(signal.SIGSTOP)
        gone_in(job, CLAIM_S)
        job.signal(signal.SIGCONT)
        assert job.wait() == LOST


@EACH
def test_the_guardian_is_killed(lasting, command, count):
    with Exec(lasting, *command, options=NO_HURRY) as job:
        job.running(count)
        os.kill(job.guardian, signal.SIGKILL)
        job.gone()
        assert job.wait() == LOST and "guardian of sh was killed" in job.err


@EACH
@pytest.mark.timed
def test_the_guardian_is_stopped(trio, command, count):
    """raftctl ends the command then."""
    leader = trio.leader()
    with Exec(leader, *command) as job:
        job.running(count)
        os.kill(job.guardian, signal.SIGSTOP)
        leader.kill()
        gone_in(job, CLAIM_S)
        assert job.wait() == LOST and "sh was killed" in job.err


def test_a_stopped_guardian_notices_the_end_of_raftctl(lasting):
    with Exec(lasting, *SCATTERED, options=NO_HURRY) as job:
        job.running(5)
        os.kill(job.guardian, signal.SIGSTOP)
        job.signal(signal.SIGKILL)
        job.gone()


def test_earlier_children_keep_running(single):
    """A script may have background processes when it executes raftctl."""
    script = 'sleep 86399 & echo $!; exec "$@"'
    with Exec(single[1], *GROUP, prefix=["sh", "-c", script, "sh"]) as job:
        job.running(3)
        other = int(job.out)
        os.kill(job.guardian, signal.SIGKILL)
        assert job.wait() == LOST and not job.commands()
        assert comm(other) == "sleep"
        os.kill(other, signal.SIGKILL)


# ---- Signals ----

@pytest.mark.parametrize("name", ["HUP", "INT", "QUIT", "USR1", "USR2", "ALRM", "TERM", "CONT", "WINCH"])
def test_signals_are_passed_on(single, name):
    script = f"trap 'echo {name}; exit 6' {name}; echo ready; while :; do sleep 0.01; done"
    with Exec(single[1], "sh", "-c", script, options=NAMED) as job:
        wait_until(lambda: "ready" in job.out, 10, "the command is ready")
        job.signal(getattr(signal, f"SIG{name}"))
        assert job.wait() == 6 and job.out == f"ready\n{name}\n" and "raftctl" not in job.err


def test_the_whole_group_gets_signals(single):
    with Exec(single[1], *GROUP) as job:
        job.running(3)
        job.signal(signal.SIGTERM)
        assert job.wait() == 128 + signal.SIGTERM


def test_the_command_is_stopped_and_continues(single):
    with Exec(single[1], *GROUP) as job:
        pids = [c.pid for c in job.running(3)]
        wait_until(lambda: [comm(pid) for pid in pids].count("sleep") == 2, 10, "sh no longer waits in vfork()")
        job.signal(signal.SIGTSTP)
        wait_until(lambda: all(process_state(pid) == "T" for pid in pids), 5, "all are stopped")
        time.sleep(1)  # raftctl still runs
        assert job.process.poll() is None
        job.signal(signal.SIGCONT)
        wait_until(lambda: all(process_state(pid) == "S" for pid in pids), 5, "all continue")
        job.signal(signal.SIGTSTP)
        wait_until(lambda: all(process_state(pid) == "T" for pid in pids), 5, "all are stopped again")
        job.signal(signal.SIGTERM)
        assert job.wait() == 128 + signal.SIGTERM


def test_ignored_signals_stay_ignored(single):
    with Exec(single[1], "sh", "-c", "echo ready; sleep 1d", prefix=["nohup"]) as job:
        job.running(2)
        job.signal(signal.SIGHUP)
        job.signal(signal.SIGTERM)
        assert job.wait() == 128 + signal.SIGTERM


# ---- Processes that the command leaves ----

@pytest.mark.parametrize("script", [
    "sleep 1d & exit 4", "setsid sleep 1d & exit 4", "trap '' TERM; sleep 1d & exit 4",
    "(setsid sh -c 'trap \"\" TERM; sleep 1d & sleep 1d' &) ; exit 4"])
def test_leftovers_are_ended(single, script):
    status, _, err = run(single[1], "sh", "-c", script, options=["--grace", "100ms", *NAMED])
    assert status == 4 and not err


def test_leftovers_may_take_their_grace_while_it_leads(single):
    """Longer than a claim lasts. raftctl renews its claim until these processes have ended."""
    script = "(trap 'sleep 1; echo saved; exit' TERM; echo r; while :; do sleep 0.01; done) & read _; exit 4"
    with Exec(single[1], "sh", "-c", script, stdin=subprocess.PIPE, options=["--grace", "20s"]) as job:
        wait_until(lambda: job.out == "r\n", 10, "the command is ready")
        job.process.stdin.close()
        assert job.wait() == 4 and job.out == "r\nsaved\n"


def test_no_process_of_these_tests_is_left():
    wait_until(lambda: not any(Scanner(Exec.marks).scan()), 10, "the processes that were killed have ended")
