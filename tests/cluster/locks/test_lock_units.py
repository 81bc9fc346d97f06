"""raftctl lock --unit, with a stand-in for systemctl and real control groups. tests/systemd has the real systemd.

Each host is a mount namespace. The service takes a file lock that all hosts share, so an overlap is not missed."""
import concurrent.futures
import os
import re
import signal
import socket
import subprocess

import pytest
from exec_jobs import FAILED, Exec
from harness import wait_until
from needs import needs_cgroups, needs_namespaces
from problems import await_end, await_problem
from unit_hosts import UNITS
from views import sample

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
    assert a.orders()[:2] == ["daemon-reload"] * 2  # for the gates, and for their order
    assert a.orders()[2:] == ["start data.mount", "start db.service", "stop db.service", "stop data.mount"]
    (b.service / "cgroup.kill").write_text("1")
    a.until_it_runs()


def test_the_gate_closes_even_if_no_process_is_left_to_close_it(hosts):
    """As in a forced soft reboot, which keeps /run."""
    a = hosts[0]
    a.lock()
    a.until_it_runs()
    gates = [a.dir / "run/raftd-lock/m" / name for name in ("held", "claimed")]
    assert all(gate.exists() for gate in gates)
    (a.own.directory / "cgroup.freeze").write_text("1")
    a.own.wait_for("frozen 1")
    a.own.kill()
    a.own.wait_for("populated 0")
    assert not any(gate.exists() for gate in gates)


def test_the_views_show_that_a_paused_unit_is_down(hosts):
    a, b = hosts
    node = a.node
    pair(hosts, "--ttl", "1h")
    wait_until(lambda: "starting" not in node.ok("holder", "m"), 30, "the holder runs")
    node.ok("pause", "m")
    assert node.get("/health/lock/m").status == 200
    (a.service / "cgroup.kill").write_text("1")
    wait_until(lambda: "db.service has stopped" in node.ok("locks")["locks"][0].get("why", ""), 30, "the reason")
    shown, health = node.run("locks", text=True), node.get("/health/lock/m")
    assert shown.stdout.endswith(" PAUSED,down\n") and "m: the service is down: db.service has stopped" in shown.stderr
    assert health.status == 503 and "the lock is paused and its service is down" in health.text
    assert "PAUSED,down" in node.run("top", text=True).stdout and sample(node, "down") == 1
    assert node.run("holder", "m", text=True).stdout.endswith(", paused, down\n")
    state = node.ok("is-leader", "--lock", "m")
    assert state["down"] and state["state"] == "starting" and not b.runs()

    by_hand = a.start_stray()
    wait_until(lambda: node.ok("is-leader", "--lock", "m")["state"] == "held", 30, "the service runs again")
    assert node.get("/health/lock/m").status == 200 and sample(node, "down") == 0
    by_hand.kill()
    by_hand.wait()
    node.ok("resume", "m", timeout="100s")
    assert a.runs()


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
    first, _ = pair(hosts, "--ttl", "10s")  # the start of the units syncs several files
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


@pytest.mark.problem("lock_stuck")
def test_a_busy_mount_keeps_the_lock(hosts):
    a, b = hosts
    first, _ = pair(hosts, "--ttl", "1h")
    (a.dir / "busy").touch()
    a.node.ok("step-down", "--lock", "m", "--no-wait")
    first.said("stuck: data.mount is active", 30)
    assert not a.runs() and not b.runs()
    await_problem(b.node, "lock_stuck", "m", "critical")
    (a.dir / "busy").unlink()
    b.until_it_runs()
    await_end(b.node, "lock_stuck")


@pytest.mark.problem("lock_leftover")
@pytest.mark.parametrize("how", ["lost", "killed", "restarted"])
def test_a_host_without_the_lock_reports_its_busy_mount(hosts, how):
    """After a kill, ExecStopPost= reports it, and then the next raftctl."""
    a, b = hosts
    node = a.node
    first, _ = pair(hosts, "--ttl", "1h")
    lease = node.ok("holder", "m")["lease"]
    (a.dir / "busy").touch()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        try:
            if how != "lost":
                a.own.kill()
                first.wait()
                a.own.wait_for("populated 0")
                pool.submit(a.clean_up) if how == "killed" else a.lock("--ttl", "1h")
            else:
                (a.service / "cgroup.kill").write_text("1")
            wait_until(lambda: not a.runs(), 30, "the service has ended")
            node.ok("remove-lease", "--force", lease)
            b.until_it_runs()
            wait_until(lambda: "m: n1 is stuck without the lock: data.mount is active" in
                       node.run("locks", text=True).stderr, 30, "locks shows it")
            assert " LEFTOVER" in node.run("locks", text=True).stdout and sample(node, "leftover") == 1
            await_problem(node, "lock_leftover", "m", "critical")
        finally:
            (a.dir / "busy").unlink()
    wait_until(lambda: sample(node, "leftover") == 0, 30, "the note has ended")
    await_end(node, "lock_leftover")


def test_a_reload_keeps_the_record_of_a_mount_that_is_left(hosts):
    """Without it, nothing would look after the mount when this raftctl has ended."""
    a = hosts[0]
    a.write("unit = data.mount\nunit = db.service\n")
    first = a.serve()
    a.until_it_runs()
    (a.dir / "busy").touch()
    a.own.kill()
    first.wait()
    a.own.wait_for("populated 0")
    a.serve().said("data.mount is active", 30)
    a.write("unit = data.mount\nunit = db.service\ngrace = 1m\n")
    assert a.reload().returncode == 0
    assert "--unit=data.mount" in (a.dir / "run/raftd-lock/m/record").read_text()
    (a.dir / "busy").unlink()


def test_the_gate_stops_a_service_before_its_mount(hosts):
    a = hosts[0]
    a.lock()
    a.until_it_runs()
    mount, service = ((a.dir / f"etc/system.attached/{unit}.d/zz-raftd-lock@m.conf").read_text()
                      for unit in ("data.mount", "db.service"))
    assert "\nPartOf=data.mount\nStopPropagatedFrom=data.mount\n" in service and "PartOf" not in mount


@pytest.mark.parametrize("unit, companion", [("db.socket", ""), ("web.socket", "web.service"),
                                             ("job.timer", "job.service")])
def test_a_dry_run_lists_the_service_that_a_unit_triggers(hosts, unit, companion):
    done = hosts[0].dry_run(f"unit = db.service\nunit = {unit}\n")
    assert done.returncode == 0 and not os.listdir(hosts[0].dir / "etc") and not hosts[0].orders()
    assert done.stdout.splitlines()[1:] == [f"These units also run only on the holder: {companion}"][:len(companion)]


def test_a_dry_run_names_the_line_of_a_refused_unit(hosts):
    done = hosts[0].dry_run("unit = db.service\nunit = db.target\n")
    assert done.returncode == FAILED and "m.conf:2: db.target has no process" in done.stderr


@pytest.mark.parametrize("has_local_place", [False, True])
def test_a_dry_run_names_a_place_that_cannot_be_written(hosts, has_local_place):
    """In these hosts, /usr/local/lib is a mount of its own, unless that is undone."""
    script = "mount -o remount,bind,ro /etc/systemd && " + "umount /usr/local/lib && " * has_local_place + 'exec "$@"'
    done = hosts[0].dry_run("unit = db.service\n", ("sh", "-c", script, "sh"))
    assert done.returncode == (0 if has_local_place else FAILED)
    assert "/etc/systemd/system.attached/db.service.d" in done.stderr and "Read-only" in done.stderr


def test_a_unit_does_not_start_until_its_gate_can_be_written(hosts):
    a = hosts[0]
    a.inside = [*a.inside, "sh", "-c", 'mount -o remount,bind,ro /etc/systemd && exec "$@"', "sh"]
    job = a.lock()
    job.said("cannot write the gate", 30)
    words = "m.conf: Read-only file system. It has to survive a reboot: remount it writable until the gate exists"
    wait_until(lambda: words in str(a.node.ok("locks")), 10, "locks has the cause")
    assert not a.runs()
    subprocess.run(["nsenter", "--mount", "--target", str(a.process("exec-units")),
                    "mount", "-o", "remount,bind,rw", "/etc/systemd"], check=True)
    a.until_it_runs()


def test_a_gate_in_the_local_place_is_enough_if_that_has_become_read_only(hosts):
    """Here /usr is one mount with /usr/local/lib, as in an image."""
    a = hosts[0]
    a.lock("--ttl", "1h")
    a.until_it_runs()
    (a.dir / "lib/systemd").mkdir()
    (a.dir / "etc/system.attached").rename(a.dir / "lib/systemd/system")
    script = """umount /usr/local/lib && mkdir -p "$HOST/top/local" && cp -r "$HOST/lib" "$HOST/top/local" &&
        mount -t overlay -o "ro,lowerdir=$HOST/top:/usr" none /usr &&
        mount -o remount,bind,ro /etc/systemd && exec "$@" """
    done = a.dry_run("unit = data.mount\nunit = db.service\n", ("sh", "-c", script, "sh"))
    assert done.returncode == 0 and "the gates are in /usr/local/lib/systemd/system" in done.stderr, done.stderr


def test_a_dry_run_lists_the_gates_of_units_that_have_left_the_file(hosts):
    gates = [f"system.attached/{unit}.d/zz-raftd-lock@m.conf" for unit in ("db.service", "old.service")]
    for gate in gates:
        (hosts[0].dir / "etc" / gate).parent.mkdir(parents=True)
        (hosts[0].dir / "etc" / gate).touch()
    warnings = hosts[0].dry_run("unit = db.service\n").stderr
    assert f"This lock has: /etc/systemd/{gates[0]}, /etc/systemd/{gates[1]}\n" in warnings


def test_a_standby_whose_steward_hangs_leaves_the_line(hosts):
    _, second = pair(hosts, "--ttl", "1h")
    steward = hosts[1].process("exec-units")
    os.kill(steward, signal.SIGSTOP)
    second.said("waiting outside the queue: systemd does not answer", 30)
    os.kill(steward, signal.SIGCONT)


def test_a_unit_may_have_an_escape_in_its_name(hosts):
    hosts[0].lock("--unit", r"srv-my\x2ddata.mount")
    hosts[0].until_it_runs()


def test_units_are_refused_outside_the_template(hosts):
    job = hosts[0].stack.enter_context(Exec(hosts[0].node, options=UNITS, lock="m"))
    assert job.wait() == FAILED and "enable --now raftd-lock@m" in job.err


DISK = "unit = data.mount\nunit = db.service\nttl = 1h\n"


def test_a_block_device_without_a_barrier_is_refused(hosts):
    a = hosts[0]
    (a.dir / "properties").write_text("What=/dev/sda1\nRequiresMountsFor=/ /dev/sda1\n")
    done = a.dry_run(DISK)
    assert done.returncode == FAILED and "data.mount mounts a block device without a barrier" in done.stderr
    for done in (a.dry_run(DISK + "barrier = none\n"), a.dry_run(DISK, ("env", "RAFTCTL_BARRIER=none"))):
        assert done.returncode == 0 and "barrier" not in done.stderr.replace("barrier = none", ""), done.stderr
    a.write(DISK)
    a.serve().said("waiting outside the queue: data.mount mounts a block device without a barrier", 30)
    assert "start data.mount" not in a.orders()
    a.write(DISK + "barrier = none\n")
    assert a.reload().returncode == 0
    a.until_it_runs()


def test_a_barrier_counts_only_by_its_name(hosts):
    a, file = hosts[0], "unit = own.service\n" + DISK
    (a.dir / "properties.data.mount").write_text("What=/dev/sda1\n")
    (a.dir / "properties.own.service").write_text("Type=oneshot\nRemainAfterExit=yes\n")
    for done in (a.dry_run(file), a.dry_run(file + "barrier = other\n")):
        assert done.returncode == FAILED and "RAFTCTL_BARRIER=none" in done.stderr, done.stderr
    for done in (a.dry_run(file + "barrier = own.service\n"), a.dry_run(file, ("env", "RAFTCTL_BARRIER=own")),
                 a.dry_run("unit = raftd-reserve@sda.service\n" + DISK)):
        assert done.returncode == 0, done.stderr


def test_a_reload_without_the_override_changes_nothing(hosts):
    a = hosts[0]
    (a.dir / "properties").write_text("What=/dev/sda1\n")
    a.write(DISK + "barrier = none\n")
    job = a.serve()
    a.until_it_runs()
    a.write(DISK)
    done = a.reload()
    assert done.returncode == FAILED and "has changed nothing: data.mount mounts a block device" in done.stderr
    assert a.runs() and "stop db.service" not in a.orders()
    job.process.kill()
    a.clean_up()
    assert not a.runs() and "stop data.mount" in a.orders()


def test_a_reload_with_a_check_that_cannot_fail_changes_nothing(hosts):
    a = hosts[0]
    a.write(DISK)
    a.serve()
    a.until_it_runs()
    a.write(DISK + "check = false &\n")
    done = a.reload()
    assert done.returncode == FAILED and "has changed nothing" in done.stderr and "in the background" in done.stderr
    assert a.runs() and "stop db.service" not in a.orders()


def test_an_active_bind_mount_needs_no_barrier(hosts):
    """systemd then reports the device below the source."""
    (hosts[0].dir / "properties").write_text('What=/dev/sda1\nRequiresMountsFor=/ "/srv/my data"\n')
    assert hosts[0].dry_run(DISK).returncode == 0


def test_a_unit_that_runs_a_docker_container_is_refused(hosts):
    a = hosts[0]
    for program, is_refused in (("podman", False), ("docker", True)):
        (a.dir / "properties").write_text(
            f"Type=simple\nExecStart={{ path=/usr/bin/{program} ; argv[]={program} run db ; ignore_errors=no }}\n")
        done = a.dry_run("unit = db.service\n")
        assert (done.returncode == FAILED) == ("db.service runs a Docker container" in done.stderr) == is_refused
    assert a.dry_run("unit = db.service\nunsupervised = yes\n").returncode == 0
    assert a.dry_run("unit = db.service\n", ("env", "RAFTCTL_UNSUPERVISED=yes")).returncode == 0


def test_a_oneshot_that_starts_a_docker_container_is_refused(hosts):
    (hosts[0].dir / "properties").write_text(
        "Type=oneshot\nRemainAfterExit=yes\n"
        "ExecStart={ path=/usr/bin/docker ; argv[]=docker compose up -d ; ignore_errors=no }\n"
        "ExecStart={ path=/bin/true ; argv[]=true ; ignore_errors=no }\n")
    done = hosts[0].dry_run("unit = db.service\n")
    assert done.returncode == FAILED and "db.service runs a Docker container" in done.stderr
    assert hosts[0].dry_run("unit = db.service\nunsupervised = yes\n").returncode == 0


@pytest.mark.parametrize("timeout, line, grace_s", [
    ("5min 1.500000s", "", 301), ("infinity", "", 900), ("10s 5ms", "", 90), ("1h", "grace = 7s\n", 7)])
def test_a_planned_stop_gives_a_unit_its_own_timeout(hosts, timeout, line, grace_s):
    """raftctl asks systemd for the grace and 30 s."""
    a = hosts[0]
    (a.dir / "properties.db.service").write_text(f"TimeoutStopUSec={timeout}\n")
    a.write("unit = db.service\n" + line)
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind("")
        systemd.settimeout(60)
        job = a.serve({"NOTIFY_SOCKET": "@" + systemd.getsockname()[1:].decode()})
        a.until_it_runs()
        job.signal(signal.SIGTERM)
        while not (found := re.search(rb"EXTEND_TIMEOUT_USEC=(\d+)", systemd.recv(4096))):
            pass
    assert int(found[1]) == (grace_s + 30) * 10**6


def test_a_companion_whose_stop_has_failed_keeps_the_lock(hosts):
    a = hosts[0]
    tunnel = ("Type=oneshot\nRemainAfterExit=yes\nExecStop={ path=/bin/false }\n"
              "DropInPaths=/etc/systemd/system.attached/tunnel.service.d/zz-raftd-with@m.conf\n")
    (a.dir / "properties.db.service").write_text("Wants=tunnel.service\n")
    (a.dir / "properties.tunnel.service").write_text(tunnel)
    a.write("unit = db.service\n")
    job = a.serve()
    a.until_it_runs()
    fence = a.node.ok("holder", "m")["fence"]
    (a.dir / "properties.tunnel.service").write_text(
        tunnel + "ActiveState=failed\nInactiveExitTimestampMonotonic=1\nActiveEnterTimestampMonotonic=2\n")
    job.signal(signal.SIGTERM)
    job.said("stuck: tunnel.service has failed to stop", 30)
    assert a.node.ok("holder", "m")["fence"] == fence
    (a.dir / "properties.tunnel.service").write_text(tunnel)
    assert job.wait() == 0


@pytest.mark.parametrize("wanted, reason", [
    (["stubborn.service"], "systemd refuses to stop stubborn.service"),
    ([f"w{n}.service" for n in range(256)], "more than 256 units are related to db.service"),
    ([f"{'w' * 200}{n}.target" for n in range(100)], "db.service has too many dependencies")],
    ids=["no_stop", "units", "dependencies"])
def test_a_unit_that_cannot_be_guarded_is_refused(hosts, wanted, reason):
    a = hosts[0]
    (a.dir / "properties.db.service").write_text(f"Wants={' '.join(wanted)}\n")
    (a.dir / "properties.stubborn.service").write_text("CanStop=no\n")
    done = a.dry_run("unit = db.service\n", options=("--timeout", "60s"))
    assert done.returncode == FAILED and reason in done.stderr and "unsupervised = yes" in done.stderr, done.stderr
    done = a.dry_run("unit = db.service\nunsupervised = yes\n", options=("--timeout", "60s"))
    assert done.returncode == 0 and "warning" not in done.stderr, done.stderr


def test_a_unit_that_has_left_the_file_gets_a_warning(hosts):
    host = hosts[0]
    host.lock()
    host.until_it_runs()
    for units, warns in (("unit = data.mount\nunit = db\n", False), ("unit = data.mount\n", True)):
        done = host.dry_run(units)
        assert done.returncode == 0 and ("db.service.d/zz-raftd-lock@m.conf" in done.stderr) == warns, done.stderr
        assert ("may not work" in done.stdout) == warns
