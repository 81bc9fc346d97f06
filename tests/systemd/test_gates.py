"""The gates: no unit starts while an earlier one is down, and none is freed too early. tests/vm has real disks."""
import stories
import units
from hosts import Host, wait_until
from stories import ENABLED, LOCK, NAME, await_run, holder_of, runs, service, story

WHERE = "/srv/my data"
MOUNT = "srv-my\\x20data.mount"
FILE = f"unit = disk.service\nunit = {MOUNT}\nunit = app.service\n"
FREE = f"raftctl lock {NAME} --free-units"
ONESHOT = "[Service]\nType=oneshot\nRemainAfterExit=yes\n"
FILES = {"disk.service": f"{ONESHOT}ExecStart=/bin/true\n",
         MOUNT: f"[Mount]\nWhat=tmpfs\nWhere={WHERE}\nType=tmpfs\nOptions=_netdev\n",
         "app.service": service(more=f"ExecStartPre=touch '{WHERE}/written'")}


def test_boot_of_a_holder(hosts):
    """The boot's own job for the service is due at the moment when the first unit is up."""
    files = {**FILES, "disk.service": f"{ONESHOT}ExecStart=sh -c 'touch /run/disk; sleep 1'\n",
             "late.service": f"{ONESHOT}ExecStart=sh -c 'until [ -e /run/disk ]; do sleep 0.05; done'\n" + ENABLED,
             "app.service": service(f"After=late.service\nRequiresMountsFor='{WHERE}'",
                                    f"ExecStartPre=touch '{WHERE}/written'") + ENABLED}
    with story(hosts, FILE, files) as (holder, standby):
        standby.run("systemctl", "stop", LOCK)
        holder.reboot()
        units.await_holder([holder], NAME)
        holder.run("test", "-e", f"{WHERE}/written")
        assert not (holder.root / WHERE[1:] / "written").exists(), "the service has written below its mount"


def test_starts_by_hand(hosts):
    with story(hosts, FILE, FILES) as (holder, standby):
        holder.shell(f"raftctl pause {NAME}; systemctl stop app '{MOUNT}' disk; systemctl start app '{MOUNT}'")
        assert not runs(holder, "app") and not runs(holder, MOUNT), "a unit has started without the first one"
        holder.shell("systemctl start disk; systemctl start app")
        assert not runs(holder, "app"), "the service has started without its mount"
        holder.shell(f"systemctl start '{MOUNT}'; systemctl start app")
        assert runs(holder, "app"), "the units do not start by hand in their order"
        holder.shell(f"raftctl resume {NAME}")
        assert not (holder.root / WHERE[1:] / "written").exists(), "the service has written below its mount"


def test_stops_by_hand(hosts):
    """The service has no file open, so the mount is not busy. It writes once more when it is stopped."""
    files = {**FILES, "app.service": service(more=f"ExecStopPost=touch '{WHERE}/last'")}
    with story(hosts, FILE, files) as (holder, standby):
        fence = holder_of(holder)["fence"]
        holder.ctl("pause", NAME)
        for unit in (MOUNT, "disk"):
            before = holder.show("InvocationID", "app")
            holder.run("systemctl", "restart", unit)
            wait_until(lambda: holder.show("InvocationID", "app") != before, 30, f"the service restarts with {unit}")
            await_run(holder, MOUNT, "app")
            holder.run("systemctl", "stop", unit)
            assert not runs(holder, "app") and not runs(holder, MOUNT), f"a unit runs above {unit}"
            holder.shell(f"systemctl start disk; systemctl start '{MOUNT}'; systemctl start app")
        assert not (holder.root / WHERE[1:] / "last").exists(), "the service has written below its mount"
        holder.run("umount", WHERE)
        wait_until(lambda: not runs(holder, "app"), 30, "the service stops after umount")
        holder.ctl("resume", NAME)
        assert holder_of(holder)["fence"] == fence, "the lock has moved"
        units.write_file(standby, NAME, FILE.replace("unit = app.service\n", ""))
        said = standby.shell(stories.DRY_RUN)
        assert "also run only on the holder" not in said, f"its old gate has made a unit a companion: {said}"


def test_busy_mount_after_a_stop(hosts):
    """systemd ends raftctl, and then its ExecStopPost=."""
    def is_shown() -> bool:
        return "LEFTOVER" in standby.shell("raftctl locks")

    leftover, limit = f"raftd-leftover@{NAME}", {f"{LOCK}.service.d/limit.conf": "[Service]\nTimeoutStopSec=3s\n"}
    with story(hosts, FILE + "ttl = 3s\n", {**FILES, **limit}) as (holder, standby):
        holder.shell(f"systemd-run --unit=forgotten sh -c 'cd \"{WHERE}\"; touch used; exec sleep 1d'")
        try:
            wait_until(lambda: holder.run("ls", WHERE).count("used"), 30, "the mount is busy")
            holder.run("systemctl", "--no-block", "stop", LOCK)
            stories.await_status(holder, "is used by")
            holder.shell(f"systemctl kill -s KILL {LOCK}; systemctl stop {LOCK}")
            stories.await_move(holder, standby)
            wait_until(lambda: "stuck: " in holder.journal(leftover) and is_shown(), 30, "LEFTOVER goes on")
            holder.run("systemctl", "start", LOCK)
            assert holder.show("ActiveState", leftover) == "inactive", "two units look after the mount"
            stories.await_status(holder, "is used by")
            holder.shell(f"systemctl reload {LOCK}; systemctl stop {LOCK}")
            await_run(holder, leftover, MOUNT)
            wait_until(is_shown, 30, "LEFTOVER is back")
        finally:
            holder.run("systemctl", "stop", "forgotten")
        wait_until(lambda: not (runs(holder, MOUNT) or runs(holder, leftover) or is_shown()), 30, "the mount is gone")


def test_own_stop_timeout(hosts):
    """The service needs more than the default grace, and more than the TimeoutStopSec of raftd-lock@."""
    files = {"app.service": service(more="TimeoutStopSec=5min\nExecStop=sh -c 'sleep 95; touch /run/saved'"),
             f"{LOCK}.service.d/limit.conf": "[Service]\nTimeoutStopSec=3s\n"}
    with story(hosts, "unit = app.service\n", files) as (holder, standby):
        standby.run("systemctl", "stop", LOCK)
        holder.run("systemctl", "--no-block", "stop", LOCK)
        wait_until(lambda: holder.show("ActiveState", LOCK) in ("inactive", "failed"), 150, "the lock's unit stops")
        holder.run("rm", "/run/saved")


def test_two_crashes(hosts):
    """The gate skips the restart of the second service, so raftctl has to start it."""
    files = {"db.service": service(more="Restart=always\nRestartSec=2"), "app.service": service(more="Restart=always")}
    with story(hosts, "unit = db app\n", files) as (holder, standby):
        fence, before = holder_of(holder)["fence"], len(stories.lines(holder, "starts"))
        holder.shell("systemctl kill -s KILL db; until [ $(systemctl show -P SubState db) != running ]; do :; done\n"
                     "systemctl kill -s KILL app")
        wait_until(lambda: len(stories.lines(holder, "starts")) == before + 2, 30, "both services start again")
        await_run(holder, "db", "app")
        assert units.await_holder([holder, standby], NAME) == holder and holder_of(holder)["fence"] == fence, \
            "the lock has moved"


def test_barrier_without_its_tool(hosts):
    host = hosts[0]
    file = f"unit = raftd-drbd@db\nunit = {MOUNT}\n"
    stories.prepare(host, file + "reset-after = 1m\n", FILES)
    try:
        said = host.fails(stories.DRY_RUN)
        assert "cannot be used in a container" in said, said
        units.write_file(host, NAME, file)
        mounts = host.journal(MOUNT).count("Mounted")
        host.run("systemctl", "start", LOCK)
        stories.await_status(host, "outside .*raftd-drbd@db.service")
        assert "Install drbd-utils" in host.journal("raftd-drbd@db"), host.journal("raftd-drbd@db")
        assert host.journal(MOUNT).count("Mounted") == mounts, "the disk was mounted"
    finally:
        stories.clean_up(host, FILES)


def test_freed_units(hosts):
    """The steps of the manual for one unit, and then for the lock. A step that is too early is refused."""
    def is_refused(host: Host) -> None:
        said = host.fails(f"{FREE} && systemctl start app db")
        assert "so their gates stay" in said, said

    files = {"db.service": service("Wants=part.service"), "part.service": service(), "app.service": service()}
    with story(hosts, "unit = db app\n", files) as (first, second):
        for host in (first, second):
            is_refused(first)
            units.write_file(host, NAME, "unit = db\n")
            host.run("systemctl", "restart", LOCK)
            stories.await_status(host, "^(waiting:|holding)")
        wait_until(lambda: first.run(*FREE.split(), check=False) == "app.service can start without the lock\n", 30,
                   "the unit is free")
        first.run("systemctl", "start", "app")
        await_run(first, "app", "db")
        first.shell(f"systemctl stop app; systemctl disable --now {LOCK}")
        stories.await_move(first, second)
        is_refused(first)
        second.ctl("pause", NAME, "--stop")
        is_refused(first)
        second.ctl("resume", NAME)
        second.shell(f"systemctl disable --now {LOCK}")
        first.shell(f"{FREE} && systemctl start db")
        await_run(first, "db", "part")
        second.run("systemctl", "start", "db", "app")
        assert not runs(second, "db") and not runs(second, "app"), "the other host keeps its gates"
