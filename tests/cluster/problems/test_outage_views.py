"""What raftctl prints during and after an outage, for both kinds of service."""
import contextlib
import re

import pytest
from exec_jobs import Exec
from harness import wait_until
from problems import await_problem
from views import all_say

KINDS = pytest.mark.parametrize("kind", ["application", "lock"])


def checked(node, kind, check, *options):
    """The service `billing` with a check."""
    return Exec(node, "sleep", "1d", lock="billing" if kind == "lock" else None,
                options=[*["--name", "billing"] * (kind == "application"), "--check", check,
                         "--check-interval", "100ms", *options])


def said(node, *words):
    done = node.run(*words, text=True)
    return done.stdout + done.stderr


@contextlib.contextmanager
def outage(node, kind, path, *options):
    """The service has run, and its check now fails, also for the next instance."""
    check = f"test -e {path} || {{ echo connection refused; exit 7; }}"
    path.touch()
    with checked(node, kind, check, *options) as first:
        first.running(seconds=20)
        wait_until(lambda: node.run("health", "--tolerates", 0).returncode == 0 and
                   "starting" not in said(node, "status") + said(node, "locks"), 20, "the service is up")
        path.unlink()
        await_problem(node, f"{kind}_down", "billing")
    with checked(node, kind, check, "--check-start", "1h", *options):
        await_problem(node, f"{kind}_down", "billing", "critical")
        yield


@pytest.mark.slow
@KINDS
def test_health_fails_at_once_during_an_outage(trio, kind, tmp_path):
    leader = trio.leader()
    with outage(leader, kind, tmp_path / "works"):
        for node in trio:
            await_problem(node, f"{kind}_down", "billing", "critical")
            done = node.run("health", timeout="1h", text=True)
            assert done.returncode == 1 and done.stdout.startswith("degraded: ") and "billing" in done.stdout, done
            assert node.run("health", "--tolerates", 1).returncode == 0
            assert node.get("/readyz").status == 200


@pytest.mark.slow
@KINDS
def test_the_views_have_the_cause_of_an_outage(trio, kind, tmp_path):
    leader = trio.leader()
    cause = re.compile(rf'its check fails on n{leader.id}: exit 7(,|\. Output:) "connection refused"')
    with outage(leader, kind, tmp_path / "works"):
        for words in (["status"], ["top"], ["history", "--all"], *[["locks"]] * (kind == "lock")):
            wait_until(lambda w=words: cause.search(said(trio.others(leader)[0], *w)), 20, f"{words[0]} has the cause")


@KINDS
def test_the_views_have_the_label_of_each_instance(trio, kind):
    leader = trio.leader()
    standby = trio.others(leader)[0]
    with checked(leader, kind, "true", "--label", "v2") as active:
        active.running(seconds=20)
        with checked(standby, kind, "true", "--label", "v1"):
            wait_until(lambda: f"abels: v2 on n{leader.id}, v1 on n{standby.id}\n" in
                       said(leader, "locks" if kind == "lock" else "status"), 20, "both labels are shown")


@pytest.mark.smoke
@KINDS
def test_health_waits_for_a_service_that_is_starting(trio, kind, tmp_path):
    leader = trio.leader()
    all_say([leader], 0, "healthy")
    with checked(leader, kind, f"test -e {tmp_path}/ready", "--check-start", "1h"):
        wait_until(lambda: "a service is still starting" in leader.run("health", timeout="200ms", text=True).stdout,
                   20, "health runs out of time")
        assert leader.run("health", "--tolerates", 1, timeout="1h").returncode == 0
        (tmp_path / "ready").touch()
        assert leader.run("health", timeout="1h").returncode == 0


def test_since_leaves_out_what_had_ended_before(single):
    node = single[1]
    node.ok("drain")
    wait_until(lambda: not node.ok("history", "--since", "1s")["changes"], 20, "the election is over a second ago")
    node.ok("undrain")
    assert "no change in the last 1s" in said(node, "history", "--since", "1s")
    for wrong, words in ("1M", "could mean minutes, or months"), ("yesterday", "as in 30m, 12h or 7d"):
        refused = node.run("history", "--since", wrong, text=True)
        assert refused.returncode == 2 and words in refused.stderr
    assert node.ok("history", "--since", "1h")["changes"] == node.ok("history")["changes"] != []
    assert re.search(r"drain,.*\n.*undrain,", said(node, "history", "--all", "--since", "1h"))
    wait_until(lambda: not node.ok("history", "--all", "--since", "1s")["orders"], 20, "both commands are older")
