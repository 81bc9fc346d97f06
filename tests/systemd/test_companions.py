"""All that belongs to a service runs only on the holder: the units around it, at a boot, and at a shutdown."""
import re

import installer
import stories
import units
from hosts import wait_until
from shared_database import add_row, db_recipe, postgresql_story
from stories import (ENABLED, LOCK, NAME, await_move, await_run, await_status, forget_a_shell, lines, runs, service,
                     status, story)

TMPFS = "[Mount]\nWhat=tmpfs\nWhere=/srv/data\nType=tmpfs\n"


def set_up(unit: str = "", stop: str = "") -> str:
    """A service like nfs-server, whose work stays in force without a process."""
    return f"""[Unit]\n{unit}\n[Service]\nType=oneshot\nRemainAfterExit=yes
ExecStart=/bin/sh -c 'mkdir /shared/%N.up || echo %N >>/shared/twice'
ExecStop=/bin/sh -c '{stop} rmdir /shared/%N.up'\n"""


def test_each_dependency(hosts):
    """`loose` is not loaded until it is started. `common` is also needed by the host."""
    app = "Wants=worker.service helper.service common.service\nUpholds=upheld.service\nPropagatesStopTo=told.service"
    files = {"app.service": service(app), "worker.service": service("PartOf=app.service"),
             "helper.service": service("Requires=deep.service"), "deep.service": service(), "upheld.service": service(),
             "told.service": service() + ENABLED, "client.service": service("Requires=app.service") + ENABLED,
             "bound.service": service("BindsTo=client.service\nAfter=client.service") + ENABLED,
             "loose.service": service("PartOf=app.service"),
             "common.service": "[Service]\nExecStart=/bin/sleep infinity\n" + ENABLED}
    guarded = [name for name in files if name != "common.service"]
    started = [name for name in guarded if name != "loose.service"]
    with story(hosts, "unit = app\nttl = 3s\n", files) as (first, second):
        second.run("systemctl", "start", *files)
        assert [x for x in files if runs(second, x)] == ["common.service"], "a standby starts no guarded unit"
        for said in (status(second), second.shell(stories.DRY_RUN)):
            assert set(re.findall(r"\w+\.service", said)) == {*guarded[1:]}, said
        first.run("systemctl", "start", "loose")
        await_run(first, *guarded)
        stories.step_down([first, second])
        await_run(second, *started)
        assert [x for x in files if runs(first, x)] == ["common.service"], "the old holder has no guarded unit"
        frozen = second.run("pidof", "exec-units").split() + [second.show("MainPID", LOCK)]
        second.run("kill", "-STOP", *frozen)
        await_move(second, first)
        await_run(first, *started)
        second.run("kill", "-CONT", *frozen)
        with units.drop_in(first, "other.service", "", "none"):
            first.shell("systemctl add-wants multi-user.target helper")
            wait_until(lambda: not (first.root / units.GATES[1:] / "deep.service.d").exists(), 30, "a gate is removed")


def test_handlers(hosts):
    """The message of OnFailure= gets out, and a handler that goes on is stopped."""
    files = {"app.service": service("OnFailure=mail.service fallback.service"), "fallback.service": service(),
             "mail.service": service(command="sh -c 'sleep 1; echo sent >/shared/mail'")}
    with story(hosts, "unit = app\n", files) as (holder, standby):
        holder.shell("systemctl kill -s KILL app")
        await_move(holder, standby)
        assert not runs(holder, "fallback") and lines(holder, "mail") == ["sent"], "only the short handler has ended"
        assert f"{holder} fallback" in lines(holder, "starts"), lines(holder, "starts")


def test_connections(hosts):
    """A socket with Accept=yes starts a service for each client."""
    files = {"my-app.socket": "[Socket]\nListenStream=7000\nAccept=yes\n",
             "my-app@.service": "[Service]\nExecStart=/shared/only %p\n"}
    with story(hosts, "unit = my-app.socket\n", files) as (first, second):
        for count, host in enumerate((first, second), 1):
            host.shell("echo >/dev/tcp/127.0.0.1/7000")
            wait_until(lambda: len(lines(host, "starts")) == count, 30, "a client starts a service")
            stories.step_down([first, second])
        assert not [*first.root.glob(f"{units.GATES[1:]}/my-app@*")], "a connection gets no gate"


def test_unguarded_units(hosts):
    files = {"app.service": service("Wants=workers.target stubborn.service"),
             "workers.target": "[Unit]\nWants=worker.service\n",
             "worker.service": "[Service]\nExecStart=/bin/sleep infinity\n",
             "stubborn.service": "[Unit]\nRefuseManualStop=yes\n[Service]\nExecStart=/bin/true\n"}
    with story(hosts, "unit = app\nunsupervised = yes\n", files) as (_, standby):
        for said in (standby.shell(stories.DRY_RUN), standby.journal(LOCK)):
            assert re.search("workers.target .* worker.service", said) and "stubborn" not in said, said
        standby.shell(f"sed -i /unsupervised/d /etc/raftd/locks/{NAME}.conf")
        said = standby.fails(stories.DRY_RUN)
        assert "systemd refuses to stop stubborn.service" in said, said


def test_boot_of_a_standby(hosts):
    """A container has no block device, so fstab names the unit that stands for the fsck."""
    fstab = "tmpfs /srv/data tmpfs x-systemd.requires=fsck-data.service"
    files = {"fsck-data.service": set_up("DefaultDependencies=no"),
             "app.service": service("RequiresMountsFor=/srv/data") + ENABLED}
    for host in hosts[:2]:
        host.shell(f"echo '{fstab}' >>/etc/fstab")
    with story(hosts, "unit = srv-data.mount\nunit = app\n", files) as (holder, standby):
        with installer.usr_local_from_fstab(standby):
            standby.reboot()
            units.await_holder([holder, standby], NAME)
        assert lines(holder, "starts") == [f"{holder} app"] and not lines(holder, "twice"), lines(holder, "twice")
        assert stories.step_down([holder, standby]) == standby and runs(standby, "fsck-data"), "the holder checks"
        for host in hosts[:2]:
            host.shell("sed -i '\\|/srv/data|d' /etc/fstab")


def test_order_at_a_shutdown(hosts):
    """systemd orders a mount before each usual service, so `disk` cannot be ordered before it."""
    def notes(name: str, seconds: float) -> str:
        return f"ExecStop=/bin/sh -c 'sleep {seconds}; echo {name} $$(findmnt -no TARGET /srv/data) >>/shared/stops'"

    files = {"db.service": service(more=notes("db", 0)), "app.service": service(more=notes("app", 1)),
             "disk.service": service(more=notes("disk", 0)), "srv-data.mount": TMPFS}
    for names, stops in (("db app", ["app", "db"]), ("disk srv-data.mount app", ["app /srv/data", "disk"])):
        with story(hosts, f"unit = {names}\nttl = 1h\n", files) as (holder, standby):
            holder.reboot()
            await_move(holder, standby)
            assert lines(holder, "stops") == stops, lines(holder, "stops")
            assert "ordering cycle" not in holder.run("journalctl", "-n", "1000"), "the units make no circle"


def test_service_without_a_process(hosts):
    """The lock moves only after ExecStop= has succeeded, also if raftctl is frozen."""
    files = {"tunnel.service": set_up(stop="! test -e /run/broken &&")}
    with story(hosts, "unit = tunnel\n", files) as (first, second):
        stories.step_down([first, second])
        pid = second.show("MainPID", LOCK)
        second.run("kill", "-STOP", pid)
        await_move(second, first)
        second.run("kill", "-CONT", pid)
        units.await_holder([first, second], NAME)
        first.shell(f"touch /run/broken; raftctl step-down --lock {NAME} --no-wait")
        await_status(first, "^stuck: tunnel.service has failed to stop")
        first.shell("rm /run/broken; rmdir /shared/tunnel.up; systemctl reset-failed tunnel")
        await_move(first, second)
    with story(hosts, "unit = app\n", {**files, "app.service": service("Wants=tunnel.service")}) as (first, second):
        await_run(first, "tunnel")
        first.shell(f"touch /run/broken; raftctl step-down --lock {NAME} --no-wait")
        await_status(first, "^stuck: tunnel.service has failed to stop")
        first.shell("rm /run/broken; rmdir /shared/tunnel.up; systemctl reset-failed tunnel")
        await_move(first, second)


def test_timer(hosts):
    """A job that fails moves no lock, and one that runs ends before the move."""
    files = {"job.timer": "[Timer]\nOnActiveSec=1\nOnUnitInactiveSec=1\nAccuracySec=1ms\n",
             "job.service": service(more="Type=oneshot", command="sh -c 'test -e /shared/long && sleep infinity'")}
    for file in ("unit = job.timer\n", "unit = job.timer\nunit = job.service\n"):
        with story(hosts, file, files) as (holder, standby):
            wait_until(lambda: holder.show("ActiveState", "job") == "failed", 30, "the job fails")
            (holder.shared / "long").touch()
            wait_until(lambda: holder.show("SubState", "job") == "start", 30, "the job runs")
            assert {*lines(holder, "starts")} == {f"{holder} job"}, lines(holder, "starts")
            assert stories.step_down([holder, standby]) == standby and not runs(holder, "job"), "the job has ended"
            wait_until(lambda: f"{standby} job" in lines(holder, "starts"), 30, "the job runs on the new holder")


def test_forgotten_shell(hosts):
    files = {"srv-data.mount": TMPFS}
    with story(hosts, "unit = srv-data.mount\n", files) as (holder, standby):
        pid = forget_a_shell(holder, "/srv/data")
        holder.ctl("step-down", "--lock", NAME, "--no-wait")
        await_status(holder, f'^stuck: srv-data.mount .* process {pid} "sleep"')
        holder.run("kill", "-KILL", pid)
        await_move(holder, standby)
    with story(hosts, "unit = srv-data.mount\nforce-unmount = yes\n", files) as (holder, standby):
        forget_a_shell(holder, "/srv/data")
        assert stories.step_down([holder, standby]) == standby and not runs(holder, "forgotten"), "it was killed"


def test_postgresql(hosts):
    server = f"postgresql@{hosts[0].run('ls', '/etc/postgresql').strip()}-main.service"
    for host in hosts[:2]:
        host.run("systemctl", "start", "postgresql")  # as its package does
    with postgresql_story(hosts) as (first, second):
        assert status(second).endswith(f"; also guards {server}"), status(second)
        second.run("systemctl", "start", "postgresql", server)
        add_row(hosts, first, 1)
        first.shell(db_recipe("db-write"))
        assert f"written on {first}" in second.shell(db_recipe("db-read")), "the next holder has the table"
        assert units.await_holder([first, second], NAME) == second, "the lock has moved"
        add_row(hosts, second, 2)
        second.run("pkill", "-KILL", "-ox", "postgres")
        await_move(second, first)
        add_row(hosts, first, 3)
        units.await_holder([first, second], NAME)
        with units.cut_off(first):
            await_move(first, second)
            add_row(hosts, second, 4)
            assert not first.run("findmnt", "/var/lib/postgresql", check=False), "the host that is cut off unmounts"
