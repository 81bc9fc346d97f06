"""The list and the history of problems have the cause of an outage, and keep a script's output from the public."""
import contextlib

import pytest
from harness import BUILD, wait_until
from problems import await_problem, past
from restarted import Unit

KINDS = {"exec": "application_down", "lock": "lock_down"}
OUTPUT = "refused for password=secret"


def an_outage(node, kind):
    """Lets the check of a service fail until that is critical, and then pass again. Returns the problem."""
    database, passed = node.dir / "database", node.dir / "passed"
    check = f"test -e {database} || {{ echo {OUTPUT}; exit 7; }}; touch {passed}"
    database.touch()
    with contextlib.closing(Unit(node, "billing", kind=kind, options=("--check", check, "--check-interval", "100ms"))):
        wait_until(passed.exists, 30, "the check has passed")
        database.unlink()
        await_problem(node, KINDS[kind], "billing", "critical")
        wait_until(lambda: past(node, KINDS[kind]), 10, "the history has the outage")
        problem = await_problem(node, KINDS[kind], "billing", "critical")
        assert OUTPUT not in node.get("/v1/status").text + node.get("/v1/overview").text
        database.touch()
        wait_until(lambda: past(node, KINDS[kind])[0]["until_ms"], 40, "the outage has ended")
    return problem


@pytest.mark.smoke
@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_the_history_has_the_cause_after_a_restart(node, kind):
    problem = an_outage(node, kind)
    outage, = past(node.restart(), KINDS[kind])
    for cause in problem.get("cause"), outage.get("cause"):
        assert cause and (cause["code"], cause["status"], cause["output"]) == ("check_exit", 7, OUTPUT)
    public = node.get("/v1/history")
    assert "check_exit" in public.text and OUTPUT not in public.text + node.log_text()


@pytest.mark.upgrade
def test_this_release_and_the_previous_one_open_the_same_history(node, old):
    an_outage(node, "exec")
    written, = past(node, "application_down")
    assert written["cause"]
    for build in old, BUILD:
        node.stop()
        node.build = build
        node.start().ok("undrain")  # an audit record, so that this release writes the file again
        read, = past(node, "application_down")
        assert all(read[key] == written[key] for key in ("since_ms", "length_ms", "summary"))
    assert "log/problems is incomplete" not in node.log_text()
