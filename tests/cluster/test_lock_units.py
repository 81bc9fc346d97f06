"""raftctl lock --unit, with a stand-in for systemctl and real control groups. tests/systemd has the real systemd.

Each host is a mount namespace. The service takes a file lock that all hosts share, so an overlap is not missed."""
import contextlib
import os
import signal
import subprocess

import cgroups
import pytest
from exec_jobs import FAILED, Exec
from harness import RAFTCTL, wait_until
from shaped import can_make_namespaces

pytestmark = pytest.mark.skipif(not can_make_namespaces() or bool(cgroups.why_unavailable()),
                                reason="this user cannot make namespaces and control groups")

SYSTEMCTL = r"""#!/bin/sh
verb=$1
while [ $# -gt 0 ] && [ "$1" != -- ]; do shift; done
[ $# -gt 0 ] && shift
[ "$verb" = show ] || echo "$verb" "$@" >> "$HOST/log"
runs() {
    case $1 in
    *.mount) [ -e "$HOST/mounted" ] ;;
    *) grep -q 'populated 1' "$GROUP/cgroup.events" ;;
    esac
}
for unit; do
    gate=/usr/local/lib/systemd/system/$unit.d/zz-raftd-lock.conf
    case $verb/$unit in
    show/*)
        [ "$unit" = "$1" ] || echo
        printf 'Id=%s\nSlice=system.slice\nLoadState=loaded\nResult=success\nJob=\n' "$unit"
        case $unit in *.socket | *.timer) echo "Triggers=${unit%.*}.service" ;; esac
        [ ! -e "$HOST/properties" ] || cat "$HOST/properties"
        if runs "$unit"; then echo ActiveState=active; else echo ActiveState=inactive; fi
        if [ -e "$gate" ] && grep -q daemon-reload "$HOST/log"; then
            printf 'DropInPaths=%s\n' "$gate" | sed '/\\/{s/\\/&&/g; s/=\(.*\)/="\1"/}'
        fi
        ;;
    start/*.mount) touch "$HOST/mounted" ;;
    start/*)
        [ -e "$(sed -n 's/^ConditionPathExists=//p' "$gate")" ] || exit 0
        cp /run/raftd-lock/m/held "$HOST/environment"
        sh -c 'echo 0 > "$GROUP/cgroup.procs"; flock -nE 9 "$HOST/../one" sleep 1d
               [ $? != 9 ] || touch "$HOST/../two"' > /dev/null 2>&1 &
        until runs "$unit"; do sleep 0.01; done
        ;;
    stop/*.mount) [ ! -e "$HOST/busy" ] && rm -f "$HOST/mounted" ;;
    stop/*)
        [ -e "$HOST/deaf" ] || kill $(cat "$GROUP/cgroup.procs")
        while runs "$unit"; do sleep 0.01; done
        ;;
    esac
done
"""
ENTER = """mount --bind "$HOST/run" /run && mount --bind "$HOST/lib" /usr/local/lib &&
    mount --bind "$HOST/init" /proc/1/cgroup && mount --bind "$CGROUPS" /sys/fs/cgroup && exec "$@" """
UNITS = ("--unit", "data.mount", "--unit", "db.service")


class Host:
    def __init__(self, stack, node, directory):
        self.stack, self.node, self.dir = stack, node, directory
        self.root = stack.enter_context(cgroups.Group())
        self.own = stack.enter_context(cgroups.Group(self.root))
        self.service = self.root.directory / "system.slice/db.service"
        self.service.mkdir(parents=True)
        stack.callback(self.remove_service)
        for name in ("run/raftd-lock/m", "lib"):
            (directory / name).mkdir(parents=True)
        (directory / "log").touch()
        (directory / "init").write_text(f"0::/{self.root.path}/init.scope\n")
        (directory / "systemctl").write_text(SYSTEMCTL)
        (directory / "systemctl").chmod(0o755)
        self.env = {"HOST": str(directory), "CGROUPS": str(cgroups.MOUNT), "RUNTIME_DIRECTORY": "/run/raftd-lock/m",
                    "GROUP": f"/sys/fs/cgroup/{self.root.path}/system.slice/db.service",
                    "PATH": f"{directory}:{os.environ['PATH']}"}
        self.inside = self.own.command("unshare", "--mount", "sh", "-c", ENTER, "sh")

    def remove_service(self):
        self.root.kill()
        self.root.wait_for("populated 0")
        self.service.rmdir()
        self.service.parent.rmdir()

    def lock(self, *options):
        return self.stack.enter_context(Exec(self.node, options=(*UNITS, *options), lock="m", prefix=self.inside,
                                             env=self.env))

    def clean_up(self):
        subprocess.run([*self.inside, RAFTCTL, "lock", "m", "--clean-up"], env={**os.environ, **self.env}, check=True)

    def start_stray(self):
        stray = subprocess.Popen(["sh", "-c", 'echo 0 > "$0" && echo && exec sleep 1d', self.service / "cgroup.procs"],
                                 stdout=subprocess.PIPE)
        with stray.stdout:
            stray.stdout.readline()
        return stray

    def runs(self):
        return "populated 1" in (self.service / "cgroup.events").read_text()

    def until_it_runs(self):
        wait_until(self.runs, 30, f"the service runs on {self.dir.name}")

    def orders(self):
        return (self.dir / "log").read_text().splitlines()


@pytest.fixture(name="hosts")
def _hosts(make_cluster, tmp_path):
    node = make_cluster(1).formed()[1]
    with contextlib.ExitStack() as stack:
        yield Host(stack, node, tmp_path / "a"), Host(stack, node, tmp_path / "b")
    assert not (tmp_path / "two").exists(), "the service ran on two hosts"


def pair(hosts, *options):
    first = hosts[0].lock(*options)
    hosts[0].until_it_runs()
    second = hosts[1].lock(*options)
    second.said("waiting until the lock is acquired", 30)
    return first, second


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
    assert earlier.wait(0) == -signal.SIGTERM
    (b.dir / "deaf").touch()
    assert b.start_stray().wait(30) == -signal.SIGKILL
    assert "db.service has started although this host does not hold the lock" in second.err and a.runs()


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
