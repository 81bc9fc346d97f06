"""Stops of the shipped units, and raftd-step-down.service at a shutdown, on a cluster of three hosts."""
import contextlib
import os
import pathlib
import signal
import time
from collections.abc import Iterator

import pytest
import stories
import units
from applications import install_leader_app, install_lock_app
from hosts import Host, Hosts, wait_until
from reboots import SLOW_STOP, start_slow_unit
from stories import ENABLED

EXAMPLES = "usr/share/doc/raftd/examples"
STEP_DOWN = "raftd-step-down.service"
GRACE_S = 4
SLOW_APP = f"""/bin/sh -c 'trap "{SLOW_STOP}; exit" TERM; touch /shared/runs; while :; do sleep 0.1; done'"""


def leadership(asked: Host) -> tuple[int, int]:
    """The id of the leader, and its term."""
    asked.ctl("wait", "--for", "has-leader")
    answer = asked.ctl("leader")
    return answer["leader"]["id"], answer["term"]


def by_role(hosts: Hosts) -> Hosts:
    """The leader comes first."""
    leader_id, _ = leadership(hosts[0])
    return sorted(hosts, key=lambda host: host.id() != leader_id)


def expect_no_failure(host: Host) -> None:
    failed = host.run("systemctl", "list-units", "--failed", "--plain", "--no-legend", "raftd*", "*-app.*", "sidecar.*")
    assert not failed, f"{host}: {failed}"


@contextlib.contextmanager
def slow_shutdown(host: Host, unit: str) -> Iterator[None]:
    """During the block, the shutdown of the host waits in SLOW_STOP of this unit. Then the host boots again."""
    assert host.process
    host.run("systemctl", "--no-block", "poweroff", check=False)
    wait_until((host.shared / "stopping").exists, 30, f"{unit} stops")
    yield
    (host.shared / "go").touch()
    host.process.wait(60)
    assert (host.shared / "stopped").exists(), f"{unit} has ended by itself"
    for name in ("stopping", "go", "stopped"):
        (host.shared / name).unlink()
    host.end()
    host.boot()
    host.ctl("wait", "--for", "caught-up")


def test_leader_shuts_down(hosts):
    """The leadership has moved while a unit with After=raftd.service still stops."""
    leader, other, _ = by_role(hosts)
    start_slow_unit(leader)
    with slow_shutdown(leader, "slow"):
        wait_until(lambda: leadership(other)[0] != leader.id(), 10, "another host leads")
    assert leader.show("ActiveState", STEP_DOWN) == "active", "the boot has started the unit"


def test_follower_shuts_down(hosts):
    leader, follower, _ = by_role(hosts)
    before = leadership(leader)
    start_slow_unit(follower)
    with slow_shutdown(follower, "slow"):
        pass
    assert leadership(leader) == before, "the leadership has stayed"


def test_exec_shuts_down(hosts):
    """The program of leader-app.service has its TimeoutStopSec, even if its --grace is shorter."""
    leader, other, _ = by_role(hosts)
    before = leadership(other)
    leader.shared.chmod(0o777)
    install_leader_app(leader, SLOW_APP, f"--grace {GRACE_S}s ")
    leader.run("systemctl", "enable", "--runtime", "--now", "leader-app")
    wait_until((leader.shared / "runs").exists, 30, "the program runs")
    with slow_shutdown(leader, "leader-app"):
        time.sleep(GRACE_S + 2)
        assert leadership(other) == before, "the leadership stays while the program stops"
    assert leadership(other)[0] != leader.id(), "another host leads"


def test_upgrade_moves_once(hosts):
    """The package moves nothing. The restart after it moves once, and starts the unit on a host that had none."""
    leader, follower, _ = by_role(hosts)
    leader_id, term = leadership(leader)
    follower.run("systemctl", "stop", STEP_DOWN)
    for host in (follower, leader):
        host.install()
        assert leadership(leader) == (leader_id, term), f"the upgrade of {host} moves nothing"
    for host, moves in ((follower, 0), (leader, 1)):
        host.run("systemctl", "try-restart", "raftd")
        host.ctl("wait", "--for", "caught-up")
        assert leadership(host)[1] == term + moves, f"the restart of {host} makes {moves} moves"
        wait_until(lambda: host.show("ActiveState", STEP_DOWN) == "active", 10, "the unit is active")
        expect_no_failure(host)


def test_removal_moves_once(hosts):
    """The removal of the package leaves no active unit behind."""
    leader, other, _ = by_role(hosts)
    _, term = leadership(other)
    leader.run("dpkg", "--remove", "raftd")
    assert leader.show("ActiveState", STEP_DOWN) == "inactive", "the unit has stopped"
    assert leadership(other)[1] == term + 1, "the leadership has moved once"
    leader.install()
    leader.run("systemctl", "start", "raftd")
    leader.ctl("wait", "--for", "caught-up")


ALONE = "[node]\nid = 1\ndata_dir = /run/alone/data\nlisten = 127.0.0.1:7401\n[http]\nlisten =\n" \
        "[admin]\nsocket = /run/alone/raftd.sock\n"


def test_nothing_to_hand_over(hosts):
    """Without raftd, and on a single node, the unit does not fail. It does not wait either, as it has an hour here."""
    def stop_the_unit(socket: str) -> None:
        file = host.show("FragmentPath", STEP_DOWN)
        command = host.run("sed", "-n", "/^ExecStop=/s/--timeout .*/--timeout 1h/p", file)
        host.unit(drop_in, f"[Service]\nEnvironment=RAFTCTL_SOCKET={socket}\nTimeoutStopSec=1h\nExecStop=\n{command}")
        host.run("systemctl", "start", STEP_DOWN)
        host.run("systemctl", "stop", STEP_DOWN)
        expect_no_failure(host)

    host, drop_in = by_role(hosts)[1], f"{STEP_DOWN}.d/test.conf"
    host.run("systemctl", "stop", "raftd")
    stop_the_unit("/run/raftd/raftd.sock")
    (host.root / "etc/alone.conf").write_text(ALONE)
    host.run("systemd-run", "--unit=alone", "--uid=raftd", "-pType=notify", "-pRuntimeDirectory=alone", "raftd", "-c",
             "/etc/alone.conf")
    host.shell("export RAFTCTL_SOCKET=/run/alone/raftd.sock; raftctl bootstrap; raftctl wait --for leader")
    stop_the_unit("/run/alone/raftd.sock")
    host.run("systemctl", "stop", "alone")
    host.unit(drop_in, "")
    host.run("systemctl", "start", "raftd")
    host.ctl("wait", "--for", "caught-up")


def test_raftd_stays_stopped(hosts):
    host, units = by_role(hosts)[1], ("raftd-follow", "raftd-wait-online")
    host.run("mkdir", "-p", "/etc/raftd/hooks.d")
    host.run("systemctl", "stop", "raftd", *units)
    host.run("systemctl", "start", "--no-block", *units)
    wait_until(lambda: all(host.show("MainPID", unit) != "0" for unit in units), 30, "both units run")
    assert host.show("ActiveState") == "inactive", "raftd is not started"
    host.run("systemctl", "start", "raftd", *units)
    host.run("systemctl", "stop", "raftd-follow")


def test_examples_stop(hosts):
    """A plain stop leaves no example failed. Only raftctl has the high priority."""
    host = by_role(hosts)[0]
    host.run("cp", "/bin/sleep", "/usr/local/bin/plain-app")
    install_leader_app(host, "/usr/local/bin/plain-app infinity")
    install_lock_app(host, "/usr/local/bin/plain-app", "infinity")
    for unit in ("lock-app", "leader-app"):
        host.run("systemctl", "start", unit)
        program = wait_until(lambda: host.run("pidof", "plain-app", check=False).strip(), 30, f"{unit} runs")
        nice = [host.run("ps", "-o", "nice=", "-p", pid).strip() for pid in (host.show("MainPID", unit), program)]
        host.run("systemctl", "stop", unit)
        expect_no_failure(host)
        assert nice == ["-15", "0"], f"the nice values of raftctl and of the program of {unit} are {nice}"
    assert host.show("CPUWeight", "leader-app") == host.show("CPUWeight"), "leader-app has the weight of raftd"
    host.run("cp", f"/{EXAMPLES}/sidecar.py", "/usr/local/bin")
    host.unit("sidecar.service", (host.root / EXAMPLES / "sidecar.service").read_text())
    host.run("systemctl", "start", "sidecar")
    wait_until(lambda: "gain" in host.journal("sidecar"), 30, "the sidecar acts")
    host.run("systemctl", "stop", "sidecar")
    expect_no_failure(host)


# By the signal to the container's systemd. The forced one stops no unit, and only kills all processes. It is what
# `systemctl soft-reboot --force` stands for, but the systemctl of Debian 13 stops the units even with that option.
SOFT_REBOOTS = {"forced": signal.SIGRTMIN + 17, "orderly": signal.SIGRTMIN + 7}
LATE_CLEAN_UP = "[Service]\nExecStopPost=\nExecStopPost=sleep 1\nExecStopPost=raftctl lock %i --clean-up\n"


def soft_reboot(host: Host, kind: str) -> None:
    """Once for each boot. After a forced one, systemd would wait 90 s for the D-Bus daemon that it has killed."""
    host.run("systemctl", "stop", "dbus.socket", "dbus.service")
    if kind == "forced":  # raftctl does not run in the few milliseconds from SIGTERM to SIGKILL, as on a busy host
        host.shell(f"""mkdir -p /sys/fs/cgroup/stalled; cd /sys/fs/cgroup/stalled
            echo {host.show("MainPID", stories.LOCK)} >cgroup.procs; echo 1 >cgroup.freeze""")
    os.kill(int(host.init), SOFT_REBOOTS[kind])
    wait_until(lambda: "--switched-root" in pathlib.Path(f"/proc/{host.init}/cmdline").read_text(), 30, f"{host} boots")
    wait_until(lambda: host.run("systemctl", "is-system-running", check=False).strip() in ("running", "degraded"),
               30, f"{host} has booted")


def test_soft_reboots(hosts):
    """systemd starts the unit again before the next raftctl could close its gate, as on a slow disk."""
    if not hosts[0].run("systemctl", "show", "--value", "-p", "SoftRebootsCount").strip():
        pytest.skip("it needs systemd 256, as in Debian 13")
    files = {"app.service": stories.service(more="Restart=always") + ENABLED,
             f"{stories.LOCK}.service.d/late.conf": LATE_CLEAN_UP,
             "shared.mount.d/stay.conf": "[Unit]\nDefaultDependencies=no\n"}
    with stories.story(hosts, "unit = app\nttl = 3s\n", files) as (holder, standby):
        for kind in SOFT_REBOOTS:
            starts = stories.lines(holder, "starts")
            soft_reboot(holder, kind)
            stories.await_run(standby, "app")
            assert units.await_holder([holder, standby], stories.NAME) == standby, "the lock has moved"
            new = stories.lines(holder, "starts")[len(starts):]
            assert new == [f"{standby} app"], f"after the {kind} soft reboot of {holder}, these started: {new}"
            holder, standby = standby, holder
