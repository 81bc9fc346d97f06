"""The processes that are left when the program of `once`, `lock` or `exec` exits."""
import os
import signal

import pytest
from exec_jobs import FAILED, LOST, Exec, run
from harness import wait_until
from lock_jobs import LONG, holding, until_file, waiting
from problems import await_end, await_problem
from timing import Stopwatch

NOTE = "has exited; waiting for its background processes: "
KINDS = {"lock": {"lock": "m", "options": LONG}, "exec": {}}


@pytest.mark.smoke
def test_once_lets_a_process_substitution_finish(node, tmp_path):
    archive = tmp_path / "archive"
    script = f"echo data | tee >(sleep 1; cat >{archive}) >/dev/null"
    done = node.run("once", "d", "--every", "24h", "--", "bash", "-c", script, text=True)
    assert done.returncode == 0 and archive.exists() and archive.read_text() == "data\n", done.stderr
    assert "bash " + NOTE in done.stderr


@pytest.mark.parametrize("kind", KINDS)
def test_a_job_waits_for_a_detached_last_step(node, tmp_path, kind):
    script = f"setsid -f sh -c '{until_file(tmp_path / 'go')}; touch {tmp_path}/done'; sleep 0.1"
    with Exec(node, "sh", "-c", script, **KINDS[kind]) as job:
        job.said(NOTE)
        (tmp_path / "go").touch()
        assert job.wait() == 0 and (tmp_path / "done").exists() and "stopped" not in job.err


@pytest.mark.slow
def test_once_stops_idle_helpers_and_lets_the_rest_finish(node, tmp_path):
    """The reader of the job's output waits for two helpers, of which one needs SIGKILL. It then starts a detached step.
    A second reader starts its step between that SIGTERM and SIGKILL."""
    def reader(name):
        return f">(cat >/dev/null; setsid -f sh -c 'sleep 2; touch {tmp_path}/{name}')"

    script = (f"setsid -f sleep 1d > {reader('early')}; "
              f"exec > {reader('late')}; trap '' TERM; setsid -f sleep 1d")
    watch = Stopwatch()
    done = node.run("once", "d", "--every", "24h", "--grace", "1s", "--", "bash", "-c", script, text=True)
    assert done.returncode == 0 and (tmp_path / "early").exists() and (tmp_path / "late").exists(), done.stderr
    assert done.stderr.count("idle for 10s, so the detached ones were stopped: sleep\n") == 1 and watch.has_passed(10)


@pytest.mark.parametrize("kind", KINDS)
def test_the_pid_of_a_job_disappears_when_it_exits(node, kind):
    with Exec(node, "sh", "-c", "tail --pid=$$ -s 0.05 -f /dev/null &", **KINDS[kind]) as job:
        assert job.wait() == 0 and "stopped" not in job.err


def test_the_group_of_a_job_that_has_exited_ends_with_the_guardian(node, start):
    job = start(node, command=("sh", "-c", "trap '' TERM; sleep 1d &"))
    job.said(NOTE + "sleep")
    job.signal(signal.SIGSTOP)
    os.kill(job.guardian, signal.SIGKILL)
    job.gone()


def test_the_lock_stays_during_the_wait(node, start, tmp_path):
    first = start(node, command=("sh", "-c", f"({until_file(tmp_path / 'go')}) &"))
    first.said(NOTE)
    second = waiting(start(node))
    (tmp_path / "go").touch()
    assert first.wait() == 0
    holding(second)


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_a_signal_ends_the_wait_and_the_job_fails(node, start, number):
    job = start(node, command=("sh", "-c", "sleep 1d & setsid -f sleep 1d"))
    job.said(NOTE + "sleep")
    job.signal(number)
    assert job.wait() == 128 + number and not job.commands()


def test_a_move_ends_the_wait(node, start):
    job = start(node, command=("sh", "-c", "sleep 1d & setsid -f sleep 1d"))
    job.said(NOTE)
    waiting(start(node))
    node.ok("step-down", "--lock", "m")
    assert job.wait() == LOST and not job.commands()


def test_the_deadline_applies_to_the_wait(node):
    with Exec(node, "sh", "-c", "sleep 1d & setsid -f sleep 1d") as job:
        job.said(NOTE)
        job.signal(signal.SIGSTOP)
        job.gone()


def test_a_job_that_fails_does_not_wait(node):
    status, _, err = run(node, "sh", "-c", "sleep 1d & exit 3", lock="m", options=LONG)
    assert status == 3 and NOTE not in err


@pytest.mark.parametrize("service", ["name", "check", "file"])
@pytest.mark.parametrize("daemon", ["sleep 1d &", "setsid -f sleep 1d"])
def test_a_service_has_to_stay_in_the_foreground(node, tmp_path, service, daemon):
    (tmp_path / "m.conf").write_text("ttl = 1h\n")
    (tmp_path / "m.conf").chmod(0o644)
    how = {"name": {"options": ("--name", "app")}, "check": {"lock": "m", "options": ("--check", "true")},
           "file": {"lock": "m", "options": ("--config", tmp_path / "m.conf")}}[service]
    status, _, err = run(node, "sh", "-c", daemon, **how)
    assert status == FAILED and "Run the program in the foreground" in err


@pytest.mark.timed
def test_the_processes_of_a_service_get_time_to_end(node, tmp_path):
    script = f"exec > >(sleep 0.3; tee {tmp_path}/log); echo data"
    status, _, err = run(node, "bash", "-c", script, options=("--name", "app"))
    assert status == 0 and (tmp_path / "log").read_text() == "data\n", err


@pytest.mark.slow
@pytest.mark.problem("job_waits")
def test_a_long_wait_is_a_problem(trio, start, tmp_path):
    job = start(trio[2], command=("sh", "-c", f"({until_file(tmp_path / 'go')}) &"))
    assert f"(pid {job.pid})" in await_problem(trio[1], "job_waits", "n2", seconds=90)["summary"]
    (tmp_path / "go").touch()
    wait_until(lambda: job.process.poll() == 0, 10, "the job has ended")
    await_end(trio[1], "job_waits")
