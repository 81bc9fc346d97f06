"""`raftctl lock --check`. test_check_plan.c has the timing rules."""
import os
import signal

import pytest
from exec_jobs import FAILED, LOST, Exec, comm, on_sigterm, processes
from harness import wait_until
from lock_jobs import LONG, holding, leases, run, waiting

PATIENT = ("--check-interval", "20ms", "--check-timeout", "1h")
AT_ONCE = ("--check-start", "0", "--check-failures", "1")
HANGS = "setsid sleep 1d & sleep 1d & wait"  # three processes; one has left the group


def checker(job):
    return next(pid for pid in processes(job) if comm(pid) == "exec-check")


@pytest.mark.smoke
def test_a_failing_check_moves_the_lock(node, start, tmp_path):
    sick, log = tmp_path / "sick", tmp_path / "log"
    script = (f"test -e {sick} && fail=7; echo $RAFTD_LOCK $RAFTD_FENCE $RAFTD_COMMAND_PID >> {log}; cat; "
              r"echo first; printf ' last\033 # word\n\n' >&2; exit ${fail-0}")
    first = start(node, *LONG, *PATIENT, "--check", script)
    line = wait_until(lambda: log.exists() and log.read_text().splitlines(), 30, "a check has passed")[0]
    (program,) = wait_until(lambda: [each for each in first.commands() if comm(each.pid) == "sleep"], 10, "it runs")
    assert line == f"m {program.fence} {program.pid}"
    second = waiting(start(node))
    os.kill(program.pid, signal.SIGSTOP)
    sick.touch()
    assert first.wait() == LOST
    assert "(2 of 3)" in first.err and "first" not in first.err and not first.out
    assert 'the check failed 3 times in a row: exit status 7, "last? # word". sleep was stopped' in first.err
    wait_until(lambda: not processes(first), 10, "nothing is left")
    holding(second)


def test_a_check_that_hangs_is_killed_and_so_is_a_deaf_program(node, start):
    job = start(node, "--ttl", "1h", "--grace", "50ms", "--check-interval", "20ms", "--check-timeout", "100ms",
                "--check-start", "0", "--check", HANGS, prefix=("env", "--ignore-signal=TERM"))
    assert job.wait(30) == LOST and "it did not end within 100ms. sleep was killed" in job.err
    wait_until(lambda: not processes(job) and not leases(node), 10, "nothing is left")


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_a_check_does_not_outlive_raftctl(node, start, number):
    job = holding(start(node, *LONG, *PATIENT, "--check", HANGS), 4)
    job.signal(number)
    assert job.wait() == (-number if number == signal.SIGKILL else 128 + number)
    wait_until(lambda: not processes(job) and not leases(node), 10, "nothing is left")


def test_a_check_that_hangs_delays_no_renewal(make_cluster, start):
    node = make_cluster(1).formed()[1]
    job = holding(start(node, "--ttl", "4s", *PATIENT, "--check", HANGS), 4)
    seen = [0]

    def renewed():
        seen.append(node.ok("leases")["leases"][0]["remaining_ms"])
        return len(seen) > 2 and seen[-1] > seen[-2]
    wait_until(renewed, 30, "the lease is renewed")
    assert len(job.commands()) == 4


def test_a_program_that_ends_is_not_checked(node, start, tmp_path):
    go = tmp_path / "go"
    os.mkfifo(go)
    job = holding(start(node, *LONG, *PATIENT, *AT_ONCE, "--check", "exec sleep 1d",
                        command=("sh", "-c", on_sigterm(f"read x < {go}; exit 3"))), 3)
    pid = checker(job)
    job.signal(signal.SIGTERM)
    wait_until(lambda: pid not in processes(job), 10, "the checks have ended")
    go.write_text("\n")
    assert job.wait() == 3


def test_a_program_does_not_run_without_its_checker(node, start):
    job = holding(start(node, *LONG, *PATIENT, "--check", "exec sleep 1d"), 2)
    os.kill(checker(job), signal.SIGKILL)
    assert job.wait() == LOST and "exec-check" in job.err
    wait_until(lambda: not processes(job), 10, "nothing is left")


def test_mistakes(node, start):
    for option in ("--check-interval=1s", "--check-timeout=1s", "--check-failures=1", "--check-start=0"):
        status, _, err = run(node, "true", options=(option,))
        assert status == FAILED and f"{option.split('=')[0]} has no effect" in err and "Add --check" in err
    status, _, err = run(node, "sleep", "1d", options=(*PATIENT, *AT_ONCE, "--check", "no-such-check"))
    assert status == LOST and "could not be run, and never passed" in err and "no-such-check" in err
    job = start(node, *LONG, "--check-start", "1h", "--check", "no-such-check")
    job.said("the check cannot be run: exit status 127")
    assert job.process.poll() is None


def test_the_release_has_a_reason(node, start):
    def expect(cause):
        wait_until(lambda: not leases(node), 10, "the lock is released")
        assert node.ok("history", "--lock", "m")["changes"][-1]["cause"] == cause

    for script, cause in {"exit 0": "released", "kill -SEGV $$": "died", "exit 1": "died"}.items():
        run(node, "sh", "-c", f"ulimit -c 0; {script}")
        expect(cause)
    for number, cause in {signal.SIGTERM: "released", signal.SIGKILL: "died"}.items():
        holding(start(node)).signal(number)
        expect(cause)
    run(node, "sleep", "1d", options=(*PATIENT, *AT_ONCE, "--check", "false"))
    expect("check_failed")


def test_exec_has_checks_too(node):
    with Exec(node, "sleep", "1d", options=(*PATIENT, *AT_ONCE, "--check", "false")) as job:
        assert job.wait(30) == LOST and "the check failed, and never passed" in job.err
        assert "raftctl: exec: leadership with fence" in job.err
