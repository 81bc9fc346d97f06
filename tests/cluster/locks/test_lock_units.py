"""raftctl lock --unit, with a stand-in for systemctl and real control groups. tests/systemd has the real systemd.

Each host is a mount namespace. The service takes a file lock that all hosts share, so an overlap is not missed."""
import os
import signal
import subprocess

import pytest
from exec_jobs import FAILED, Exec
from harness import RAFTCTL, wait_until
from needs import needs_cgroups, needs_namespaces
from unit_hosts import UNITS

pytestmark = [needs_namespaces, needs_cgroups]


def pair(hosts, *options):
    first = hosts[0].lock(*options)
    hosts[0].until_it_runs()
    second = hosts[1].lock(*options)
    second.said("waiting until the lock is acquired", 30)
    return first, second


@pytest.mark.smoke
def test_units_start_in_order_stop_in_reverse_and_raftctl_returns_to_the_line(hosts):
    a, b = hosts
    pair(hosts, "--ttl", "1h")
    assert f"RAFTD_FENCE={a.node.ok('holder', 'm')['fence']}\n" in (a.dir / "environment").read_text()
    a.node.ok("step-down", "--lock", "m")
    assert b.runs() and not a.runs() and not (a.dir / "run/raftd-lock/m/held").exists()
    assert a.orders() == ["daemon-reload", "start data.mount", "start db.service", "stop db.service", "stop data.mount"]
    (b.service / "cgroup.kill").write_text("1")
    a.until_it_runs()


def test_a_copy_without_the_lock_is_stopped_and_a_later_one_is_killed(hosts):
    a, b = hosts
    earlier = b.start_stray()
    _, second = pair(hosts, "--ttl", "1h")
    assert not b.runs() and earlier.wait(30) == -signal.SIGTERM
    (b.dir / "deaf").touch()
    assert b.start_stray().wait(30) == -signal.SIGKILL
    second.said("db.service has started although this host does not hold the lock")
    assert a.runs()


def test_the_guardian_kills_while_raftctl_is_frozen(hosts):
    first, _ = pair(hosts, "--ttl", "3s")
    first.signal(signal.SIGSTOP)
    hosts[1].until_it_runs()
    assert not hosts[0].runs()


def test_the_guardian_learns_of_a_new_slice_and_keeps_the_old_one(hosts):
    a = hosts[0]
    a.lock()
    a.until_it_runs()
    (a.dir / "deaf").touch()  # the list stays while the service runs
    (a.dir / "properties").write_text("Slice=db.slice\n")
    groups = a.dir / "run/raftd-lock/m/groups"
    wait_until(lambda: "/db.slice/db.service\n" in groups.read_text(), 30, "the new group is listed")
    assert "/system.slice/db.service\n" in groups.read_text()


def test_a_service_that_ignores_the_stop_is_killed_after_the_grace(hosts):
    pair(hosts, "--ttl", "1h", "--grace", "200ms")
    (hosts[0].dir / "deaf").touch()
    hosts[0].node.ok("step-down", "--lock", "m")
    assert hosts[1].runs() and not hosts[0].runs()


def test_after_a_kill_of_the_whole_unit_only_the_clean_up_releases(hosts):
    a, b = hosts
    pair(hosts, "--ttl", "1h")
    fence = a.node.ok("holder", "m")["fence"]
    a.own.kill()
    a.own.wait_for("populated 0")
    assert a.node.run("wait", "--lock", "none", "--timeout", "500ms").returncode  # time for a wrong release
    assert a.runs() and a.node.ok("holder", "m")["fence"] == fence
    a.clean_up()
    b.until_it_runs()
    assert not a.runs() and not (a.dir / "mounted").exists() and not os.listdir(a.dir / "run/raftd-lock/m")


def test_a_busy_mount_keeps_the_lock(hosts):
    a, b = hosts
    first, _ = pair(hosts, "--ttl", "1h")
    (a.dir / "busy").touch()
    a.node.ok("step-down", "--lock", "m", "--no-wait")
    first.said("stuck: data.mount is active", 30)
    assert not a.runs() and not b.runs()
    (a.dir / "busy").unlink()
    b.until_it_runs()


@pytest.mark.parametrize("unit, advice", [("db.socket", ""), ("web.socket", "Add unit = web.service"),
                                          ("db.timer", "raftctl once")])
def test_a_unit_must_not_start_one_that_outlasts_the_lock(hosts, unit, advice):
    file = hosts[0].dir / "m.conf"
    file.write_text(f"unit = db.service\nunit = {unit}\n")
    done = subprocess.run([*hosts[0].inside, RAFTCTL, "lock", "m", "--config", file, "--dry-run"],
                          env={**os.environ, **hosts[0].env}, capture_output=True, text=True, check=False)
    assert done.returncode == (FAILED if advice else 0) and advice in done.stderr
    assert not advice or "m.conf:2: " in done.stderr


def test_a_unit_may_have_an_escape_in_its_name(hosts):
    hosts[0].lock("--unit", r"srv-my\x2ddata.mount")
    hosts[0].until_it_runs()


def test_units_are_refused_outside_the_template(hosts):
    job = hosts[0].stack.enter_context(Exec(hosts[0].node, options=UNITS, lock="m"))
    assert job.wait() == FAILED and "enable --now raftd-lock@m" in job.err


def test_a_unit_that_has_left_the_file_gets_a_warning(hosts):
    host = hosts[0]
    host.lock()
    host.until_it_runs()
    file = host.dir / "m.conf"
    file.touch(0o644)
    for units, warns in (("unit = data.mount\nunit = db\n", False), ("unit = data.mount\n", True)):
        file.write_text(units)
        done = subprocess.run([*host.inside, RAFTCTL, "lock", "m", "--config", file, "--dry-run"], text=True,
                              env={**os.environ, **host.env}, capture_output=True, check=True)
        assert ("db.service.d/zz-raftd-lock.conf" in done.stderr) == warns, done.stderr
