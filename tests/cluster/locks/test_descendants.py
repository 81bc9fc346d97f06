"""The processes that are left when the program of `once`, `lock` or `exec` exits."""
import signal

import pytest
from exec_jobs import FAILED, LOST, Exec, run
from harness import wait_until
from lock_jobs import LONG, holding, until_file, waiting
from problems import await_end, await_problem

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
def test_a_job_waits_for_its_descendants_and_then_stops_its_helpers(node, tmp_path, kind):
    script = f"setsid -f tail -f /dev/null; ({until_file(tmp_path / 'go')}; touch {tmp_path}/done) &"
    with Exec(node, "sh", "-c", script, **KINDS[kind]) as job:
        job.said(NOTE)
        assert "tail" not in job.err
        (tmp_path / "go").touch()
        assert job.wait() == 0 and (tmp_path / "done").exists() and not job.commands()
        assert "sh has exited, so its detached processes were stopped: tail" in job.err


def test_the_lock_stays_during_the_wait(node, start, tmp_path):
    first = start(node, command=("sh", "-c", f"({until_file(tmp_path / 'go')}) &"))
    first.said(NOTE)
    second = waiting(start(node))
    (tmp_path / "go").touch()
    assert first.wait() == 0
    holding(second)


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_a_signal_ends_the_wait_and_the_job_fails(node, start, number):
    job = start(node, command=("sh", "-c", "sleep 1d &"))
    job.said(NOTE + "sleep")
    job.signal(number)
    assert job.wait() == 128 + number and not job.commands()


def test_a_move_ends_the_wait(node, start):
    job = start(node, command=("sh", "-c", "sleep 1d &"))
    job.said(NOTE)
    waiting(start(node))
    node.ok("step-down", "--lock", "m")
    assert job.wait() == LOST and not job.commands()


def test_the_deadline_applies_to_the_wait(node):
    with Exec(node, "sh", "-c", "sleep 1d &") as job:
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


@pytest.mark.slow
@pytest.mark.problem("job_waits")
def test_a_long_wait_is_a_problem(trio, start, tmp_path):
    job = start(trio[2], command=("sh", "-c", f"({until_file(tmp_path / 'go')}) &"))
    assert f"(pid {job.pid})" in await_problem(trio[1], "job_waits", "n2", seconds=90)["summary"]
    (tmp_path / "go").touch()
    wait_until(lambda: job.process.poll() == 0, 10, "the job has ended")
    await_end(trio[1], "job_waits")
