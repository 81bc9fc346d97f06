"""How `raftctl lock` steps down on request."""
import os
import subprocess
import time

import pytest
from exec_jobs import LOST, on_sigterm
from harness import CALM, SLOWDOWN, wait_until
from lock_jobs import LONG, holding, leases, waiting

SHORT = ("--ttl", "3s", "--grace", "1h")


def slow_to_stop(go):
    """It says `stopping` at SIGTERM, and ends when a line is written to the FIFO."""
    os.mkfifo(go)
    return "sh", "-c", on_sigterm(f"echo stopping >&2; read x < {go}; exit")


@pytest.mark.timed
def test_the_grace_may_be_longer_than_the_ttl(make_cluster, start, tmp_path):
    node = make_cluster(1).formed()[1]
    first = holding(start(node, *SHORT, command=slow_to_stop(tmp_path / "go")), 2)
    ttl_s = node.ok("leases")["leases"][0]["ttl_ms"] / 1000
    second = waiting(start(node))
    node.ok("step-down", "--lock", "m", "--no-wait")
    first.said("stopping")
    time.sleep(ttl_s * 1.1)
    assert first.commands() and not second.commands()
    (tmp_path / "go").write_text("\n")
    assert first.wait() == LOST and "is moved on request" in first.err and "sh was stopped" in first.err
    holding(second)


@pytest.mark.timed
def test_without_renewals_the_grace_ends_before_the_lease(make_cluster, start, tmp_path):
    node = make_cluster(1).formed()[1]
    first = holding(start(node, *SHORT, command=slow_to_stop(tmp_path / "go")), 2)
    waiting(start(node))
    node.ok("step-down", "--lock", "m", "--no-wait")
    first.said("stopping")
    node.kill()
    first.gone()
    node.start()
    assert first.wait() == LOST and "sh was killed" in first.err


@pytest.mark.smoke
def test_a_step_down_waits_for_the_first_check(node, start, tmp_path):
    first = holding(start(node))
    waiting(start(node, *LONG, "--check-interval", "20ms", "--check-start", "1h",
                  "--check", f"echo >> {tmp_path}/tried; test -e {tmp_path}/ready"))
    with subprocess.Popen(node.command("step-down", "--lock", "m"), stdout=subprocess.DEVNULL) as request:
        assert first.wait() == LOST
        tried = tmp_path / "tried"
        wait_until(lambda: tried.exists() and tried.stat().st_size > 3, 30, "some checks have failed")
        assert node.ok("holder", "m")["starting"] and request.poll() is None
        (tmp_path / "ready").touch()
        assert request.wait(30 * SLOWDOWN) == 0


def test_a_contestant_that_is_passed_enters_again(make_cluster, start):
    cluster = make_cluster(2, options=CALM).formed()
    first, passed, chosen = holding(start(cluster[1])), waiting(start(cluster[1])), waiting(start(cluster[2]))
    cluster[1].ok("transfer", "2", "--lock", "m")
    assert first.wait() == LOST and holding(chosen) and not passed.commands()
    wait_until(lambda: cluster[1].status()["keys"] == 2, 10, "it waits again")
    assert len(leases(cluster[1])) == 2, "with the lease that it had"


def test_a_contestant_with_a_new_lease_hears_requests(node, start):
    first = holding(start(node))
    before = leases(node)
    second = waiting(start(node))
    (lease,) = set(leases(node)) - set(before)
    node.ok("remove-lease", "--force", lease)
    wait_until(lambda: node.status()["keys"] == 2, 10, "it waits again")
    waiting(start(node))
    for old in first, second:
        node.ok("step-down", "--lock", "m")
        assert old.wait() == LOST
