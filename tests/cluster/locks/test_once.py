"""raftctl once. The rule for periods has its tests in tests/unit/core/native."""
import calendar
import contextlib
import os
import subprocess

import once_rounds
import pytest
from admin_socket import relayed
from harness import SEED, wait_until
from lock_jobs import until_file
from offline import restored
from releases import use_build
from timers import DAY, MONDAY, Timer

pytestmark = pytest.mark.no_sanitizer("libfaketime has to be the first library of raftctl")


def timer(node, script="echo ran", *options, day=0):
    return Timer(node, MONDAY + day * DAY, "job", "--every", "24h", *options, "--", "sh", "-c", script)


def until_state(node, state):
    wait_until(lambda: node.ctl("once", "job").obj.get("state") == state, 30, f"the last run is {state}")


def descriptors(pid):
    for name in os.listdir(f"/proc/{pid}/fd"):
        with contextlib.suppress(FileNotFoundError):
            yield os.readlink(f"/proc/{pid}/fd/{name}")


def test_once_rounds(make_cluster):
    print(once_rounds.Rounds(make_cluster(3), seed=SEED).run(9).summary())


@pytest.mark.smoke
def test_the_others_do_not_wait_for_the_runner(single, tmp_path):
    node = single[1]
    assert node.ctl("once", "job").code == 7
    runner = timer(node, until_file(tmp_path / "end") + "; echo $RAFTD_LOCK; exit 3")
    until_state(node, "running")
    assert timer(node).result() == (0, "")
    assert timer(node, "echo ran", "--retry", "--wait-timeout", "0").result() == (0, "")
    assert node.ctl("once", "job", "--forget").error == "conflict"
    (tmp_path / "end").touch()
    assert runner.result() == (3, "job\n")
    history = node.run("history", "--lock", "job", text=True).stdout
    assert "released" in history and "died" not in history
    assert timer(node).result() == (0, "")
    for words in (["job"], []):
        row = node.run("once", *words, text=True).stdout.splitlines()[1]
        assert row.split()[:3] == ["job", "host1", "2026-01-05"] and row.endswith("failed (exit 3)")
    assert node.ok("list")["kvs"] == []
    node.ok("once", "job", "--forget")
    assert timer(node).result() == (0, "ran\n")
    status, output = timer(node, day=-400).result()
    assert status == 0 and "before the last run" in output


def test_a_monthly_job(single, tmp_path):
    def on(month, day, every="month", *options, script="echo ran"):
        return Timer(single[1], calendar.timegm((2027, month, day, 0, 0, 0)), "job", "--every", every, *options,
                     "--", "sh", "-c", script)

    assert [on(*day).result() for day in ((2, 1), (2, 28), (3, 1))] == [(0, "ran\n"), (0, ""), (0, "ran\n")]
    runner = on(4, 1, "1 month", script=until_file(tmp_path / "end") + "; exit 3")
    until_state(single[1], "running")
    waiter = on(4, 1, "monthly", "--retry")
    (tmp_path / "end").touch()
    assert (runner.result(), waiter.result()) == ((3, ""), (0, "ran\n"))


LONDON, HELSINKI = "GMT0BST,M3.5.0/1,M10.5.0", "EET-2EEST,M3.5.0/3,M10.5.0/4"


def runs_at(node, zone, every, *utc):
    status, output = Timer(node, calendar.timegm((2027, *utc, 0)), every, "--every", every, "--", "echo", "ran",
                           zone=zone).result()
    assert status == 0, output
    return output == "ran\n"


def test_summer_time_skips_no_run(single):
    for zone, every, times in ((LONDON, "month", [(3, 1, 0, 0), (3, 31, 23, 0), (4, 1, 0, 30)]),
                               (HELSINKI, "24h", [(3, 28, 0, 30), (3, 28, 23, 30), (3, 29, 0, 30)])):
        assert [runs_at(single[1], zone, every, *utc) for utc in times] == [True, True, False]


@pytest.mark.upgrade
def test_the_upgrade_skips_and_repeats_no_run(make_cluster, old):
    cluster = make_cluster(2)
    use_build([cluster[1]], old)
    previous, present = cluster.formed()
    assert runs_at(previous, LONDON, "month", 3, 1, 0, 0)
    assert not runs_at(present, LONDON, "month", 3, 31, 22, 0)
    assert runs_at(present, LONDON, "month", 3, 31, 23, 0)
    assert not runs_at(previous, LONDON, "month", 3, 31, 23, 5)
    assert runs_at(previous, LONDON, "month", 9, 30, 23, 0)
    assert not runs_at(present, LONDON, "month", 10, 31, 23, 0), "that run was October's, in summer time"
    assert runs_at(present, LONDON, "month", 11, 1, 0, 0)


def test_a_capital_m_is_no_period(single):
    at = calendar.timegm((2027, 3, 1, 0, 0, 0))
    status, output = Timer(single[1], at, "job", "--every", "1M", "--", "true").result()
    assert status == 125 and "write m or month" in output


def test_months_and_fixed_periods_do_not_mix(single):
    def on(month, day, every):
        return Timer(single[1], calendar.timegm((2027, month, day, 0, 0, 0)), "the job", "--every", every,
                     "--", "echo", "ran").result()

    def is_refused(status, output):
        return status == 125 and "raftctl once --forget 'the job'" in output and not output.endswith("ran\n")

    assert on(3, 1, "month") == (0, "ran\n")
    assert is_refused(*on(3, 31, "30d"))
    assert on(4, 15, "30d") == (0, "ran\n"), "the monthly host has missed its turn"
    assert is_refused(*on(5, 1, "month"))
    single[1].ok("once", "the job", "--forget")
    assert on(5, 1, "month") == (0, "ran\n")


def test_a_long_run_delays_the_next_period(single, tmp_path):
    node = single[1]
    runner = timer(node, until_file(tmp_path / "end"))
    until_state(node, "running")
    later = [timer(node, day=1) for _ in range(2)]
    assert timer(node, "echo ran", "--wait-timeout", "0", day=1).result()[0] == 124
    wait_until(lambda: not any("signalfd" in link for link in descriptors(later[0].pid)), 30, "no attempt leaks")
    (tmp_path / "end").touch()
    assert sorted(each.result() for each in (runner, *later)) == [(0, ""), (0, ""), (0, "ran\n")]


@pytest.mark.parametrize("fault", ["evict", "kill"])
def test_retry_repeats_a_run_that_was_ended(single, tmp_path, fault):
    node = single[1]
    runner = timer(node, f"touch {tmp_path}/runs; exec sleep 1d")
    wait_until((tmp_path / "runs").exists, 30, "the command has started")
    until_state(node, "running")
    if fault == "evict":
        node.ok("evict", "job", "--no-wait")
    else:
        runner.kill()
    assert runner.result()[0] == {"evict": 75, "kill": -9}[fault]
    until_state(node, {"evict": "failed", "kill": "died"}[fault])
    assert timer(node).result() == (0, "")
    assert timer(node, "echo ran", "--retry").result() == (0, "ran\n")
    assert timer(node, "echo ran", "--retry").result() == (0, "")


def test_a_command_that_cannot_start_leaves_the_period_to_others(single, tmp_path):
    node, script = single[1], tmp_path / "script"
    assert Timer(node, MONDAY, "job", "--every", "1d", script).result()[0] == 127
    assert {"state": "not_started", "host": "host1", "status": 127}.items() <= node.ok("once", "job").items()
    script.write_text("#!/no/such/interpreter\n")
    script.chmod(0o755)
    assert Timer(node, MONDAY, "job", "--every", "1d", script).result()[0] == 127
    until_state(node, "not_started")
    assert node.ok("once", "job")["failures"] == 2
    assert timer(node).result() == (0, "ran\n")
    node.stop()
    assert Timer(node, MONDAY, "job", "--every", "1d", tmp_path / "missing").result()[0] == 127


def test_a_lost_answer_neither_repeats_nor_skips_the_run(single, tmp_path):
    node, lost = single[1], []

    def cuts(data):
        is_first = not lost and b'"due","held":true' in data
        lost.extend([data] * is_first)
        return is_first

    with relayed(node.sock, cuts) as path:
        assert timer(node, "echo ran", "-s", path).result() == (0, "ran\n")
    assert lost and timer(node).result() == (0, "")


def test_a_backup_has_the_last_run(single, tmp_path):
    assert timer(single[1]).result() == (0, "ran\n")
    single[1].ok("backup", tmp_path / "backup")
    single[1].stop()
    node = restored(single, tmp_path / "backup")[0].start()
    assert [timer(node, day=day).result() for day in (0, 1)] == [(0, ""), (0, "ran\n")]


def test_a_full_quota_refuses_neither_an_end_nor_a_start(make_cluster, tmp_path):
    node = make_cluster(1, options={"storage.state_max_bytes": "64K"}).formed()[1]
    runner = timer(node, until_file(tmp_path / "end"))
    until_state(node, "running")
    for bit in reversed(range(16)):
        node.ctl("put", f"fill{bit}", "x" * max(0, (1 << bit) - 140))
    (tmp_path / "end").touch()
    assert runner.result() == (0, "")
    node.ctl("put", "rest", "x" * 300)
    assert timer(node, day=1).result() == (0, "ran\n")


def test_errors_never_look_like_success(brisk):
    def run(*words):
        return subprocess.run(node.command(*words, as_json=False), capture_output=True, text=True, check=False)

    node = brisk[1]
    for words in (["job", "--every", "1h", "--"], ["job", "--", "true"], ["job", "--every", "1ms", "true"],
                  ["--forget"], ["job", "--every", "1h", "--forget", "true"], ["", "--every", "1h", "true"]):
        assert run("once", *words).returncode == 125, words
    inside = run("lock", "job", *node.command("once", "job", "--every", "1h", "true", as_json=False))
    assert inside.returncode == 125 and "would wait for itself" in inside.stderr
    for each in brisk.others(node):
        each.kill()
    wait_until(lambda: node.ctl("get", "key", timeout="300ms").code != 7, 30, "the quorum is lost")
    for each in (node, brisk[2]):
        status, output = timer(each, "echo ran", "--timeout", "300ms").result()
        assert status == 125 and output.startswith("raftctl: once: ")
