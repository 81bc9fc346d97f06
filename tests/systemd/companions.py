"""All that belongs to a service runs only on the holder: the units around it, at a boot, and at a shutdown."""
import contextlib
import re
from collections.abc import Callable, Iterator

import package_tests
import stories
import units
from hosts import Host, Hosts, expect, wait_until
from recipe_page import recipe
from stories import ENABLED, LOCK, NAME, await_move, await_run, await_status, lines, runs, service, status, story

TMPFS = "[Mount]\nWhat=tmpfs\nWhere=/srv/data\nType=tmpfs\n"


def set_up(unit: str = "", stop: str = "") -> str:
    """A service like nfs-server, whose work stays in force without a process."""
    return f"""[Unit]\n{unit}\n[Service]\nType=oneshot\nRemainAfterExit=yes
ExecStart=/bin/sh -c 'mkdir /shared/%N.up || echo %N >>/shared/twice'
ExecStop=/bin/sh -c '{stop} rmdir /shared/%N.up'\n"""


def each_dependency(hosts: Hosts) -> str:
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
        expect([x for x in files if runs(second, x)] == ["common.service"], "a standby starts no guarded unit")
        for said in (status(second), second.shell(stories.DRY_RUN)):
            expect(set(re.findall(r"\w+\.service", said)) == {*guarded[1:]}, said)
        first.run("systemctl", "start", "loose")
        await_run(first, *guarded)
        stories.step_down([first, second])
        await_run(second, *started)
        expect([x for x in files if runs(first, x)] == ["common.service"], "the old holder has no guarded unit")
        frozen = second.run("pidof", "exec-units").split() + [second.show("MainPID", LOCK)]
        second.run("kill", "-STOP", *frozen)
        await_move(second, first)
        await_run(first, *started)
        second.run("kill", "-CONT", *frozen)
        with units.drop_in(first, "other.service", "", "none"):
            first.shell("systemctl add-wants multi-user.target helper")
            wait_until(lambda: not (first.root / units.GATES[1:] / "deep.service.d").exists(), 30, "a gate is removed")
    return f"{len(guarded)} units ran once, through a move and a kill"


def handlers(hosts: Hosts) -> str:
    """The message of OnFailure= gets out, and a handler that goes on is stopped."""
    files = {"app.service": service("OnFailure=mail.service fallback.service"), "fallback.service": service(),
             "mail.service": service(command="sh -c 'sleep 1; echo sent >/shared/mail'")}
    with story(hosts, "unit = app\n", files) as (holder, standby):
        holder.shell("systemctl kill -s KILL app")
        await_move(holder, standby)
        expect(not runs(holder, "fallback") and lines(holder, "mail") == ["sent"], "only the short handler has ended")
        expect(f"{holder} fallback" in lines(holder, "starts"), lines(holder, "starts"))
    return "one has sent its message, and one was stopped"


def connections(hosts: Hosts) -> str:
    """A socket with Accept=yes starts a service for each client."""
    files = {"my-app.socket": "[Socket]\nListenStream=7000\nAccept=yes\n",
             "my-app@.service": "[Service]\nExecStart=/shared/only %p\n"}
    with story(hosts, "unit = my-app.socket\n", files) as (first, second):
        for count, host in enumerate((first, second), 1):
            host.shell("echo >/dev/tcp/127.0.0.1/7000")
            wait_until(lambda: len(lines(host, "starts")) == count, 30, "a client starts a service")
            stories.step_down([first, second])
        expect(not [*first.root.glob(f"{units.GATES[1:]}/my-app@*")], "a connection gets no gate")
    return "each ended before the move"


def unguarded_units(hosts: Hosts) -> str:
    files = {"app.service": service("Wants=workers.target stubborn.service"),
             "workers.target": "[Unit]\nWants=worker.service\n",
             "worker.service": "[Service]\nExecStart=/bin/sleep infinity\n",
             "stubborn.service": "[Unit]\nRefuseManualStop=yes\n[Service]\nExecStart=/bin/true\n"}
    with story(hosts, "unit = app\nunsupervised = yes\n", files) as (_, standby):
        for said in (standby.shell(stories.DRY_RUN), standby.journal(LOCK)):
            expect(re.search("workers.target .* worker.service", said) and "stubborn" not in said, said)
        standby.shell(f"sed -i /unsupervised/d /etc/raftd/locks/{NAME}.conf")
        said = standby.fails(stories.DRY_RUN)
        expect("systemd refuses to stop stubborn.service" in said, said)
    return "the worker of a target is named, and a unit that cannot be stopped is refused"


def boot_of_a_standby(hosts: Hosts) -> str:
    """A container has no block device, so fstab names the unit that stands for the fsck."""
    fstab = "tmpfs /srv/data tmpfs x-systemd.requires=fsck-data.service"
    files = {"fsck-data.service": set_up("DefaultDependencies=no"),
             "app.service": service("RequiresMountsFor=/srv/data") + ENABLED}
    for host in hosts[:2]:
        host.shell(f"echo '{fstab}' >>/etc/fstab")
    with story(hosts, "unit = srv-data.mount\nunit = app\n", files) as (holder, standby):
        with package_tests.usr_local_from_fstab(standby):
            standby.reboot()
            units.await_holder([holder, standby], NAME)
        expect(lines(holder, "starts") == [f"{holder} app"] and not lines(holder, "twice"), lines(holder, "twice"))
        expect(stories.step_down([holder, standby]) == standby and runs(standby, "fsck-data"), "the holder checks")
        for host in hosts[:2]:
            host.shell("sed -i '\\|/srv/data|d' /etc/fstab")
    return "with /usr/local from fstab, neither the service nor the check of the mount started"


def order_at_a_shutdown(hosts: Hosts) -> str:
    """systemd orders a mount before each usual service, so `disk` cannot be ordered before it."""
    def notes(name: str, seconds: float) -> str:
        return f"ExecStop=/bin/sh -c 'sleep {seconds}; echo {name} $$(findmnt -no TARGET /srv/data) >>/shared/stops'"

    files = {"db.service": service(more=notes("db", 0)), "app.service": service(more=notes("app", 1)),
             "disk.service": service(more=notes("disk", 0)), "srv-data.mount": TMPFS}
    for names, stops in (("db app", ["app", "db"]), ("disk srv-data.mount app", ["app /srv/data", "disk"])):
        with story(hosts, f"unit = {names}\nttl = 1h\n", files) as (holder, standby):
            holder.reboot()
            await_move(holder, standby)
            expect(lines(holder, "stops") == stops, lines(holder, "stops"))
            expect("ordering cycle" not in holder.run("journalctl", "-n", "1000"), "the units make no circle")
    return "two services, and a service before a mount"


def service_without_a_process(hosts: Hosts) -> str:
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
        said = await_status(first, "^stuck: tunnel.service has failed to stop")
        first.shell("rm /run/broken; rmdir /shared/tunnel.up; systemctl reset-failed tunnel")
        await_move(first, second)
    with story(hosts, "unit = app\n", {**files, "app.service": service("Wants=tunnel.service")}) as (first, second):
        await_run(first, "tunnel")
        first.shell(f"touch /run/broken; raftctl step-down --lock {NAME} --no-wait")
        await_status(first, "^stuck: tunnel.service has failed to stop")
        first.shell("rm /run/broken; rmdir /shared/tunnel.up; systemctl reset-failed tunnel")
        await_move(first, second)
    return f"'{said}', also as a companion"


def timer(hosts: Hosts) -> str:
    """A job that fails moves no lock, and one that runs ends before the move."""
    files = {"job.timer": "[Timer]\nOnActiveSec=1\nOnUnitInactiveSec=1\nAccuracySec=1ms\n",
             "job.service": service(more="Type=oneshot", command="sh -c 'test -e /shared/long && sleep infinity'")}
    for file in ("unit = job.timer\n", "unit = job.timer\nunit = job.service\n"):
        with story(hosts, file, files) as (holder, standby):
            wait_until(lambda: holder.show("ActiveState", "job") == "failed", 30, "the job fails")
            (holder.shared / "long").touch()
            wait_until(lambda: holder.show("SubState", "job") == "start", 30, "the job runs")
            expect({*lines(holder, "starts")} == {f"{holder} job"}, lines(holder, "starts"))
            expect(stories.step_down([holder, standby]) == standby and not runs(holder, "job"), "the job has ended")
            wait_until(lambda: f"{standby} job" in lines(holder, "starts"), 30, "the job runs on the new holder")
    return "the job has followed the lock"


def forget_a_shell(host: Host, where: str) -> str:
    host.run("systemd-run", "--unit=forgotten", "--collect", "--service-type=exec", "--", "sh", "-c",
             f"trap '' TERM; cd {where} && exec sleep infinity")
    wait_until(lambda: host.run("pgrep", "-xf", "sleep infinity", check=False), 30, "the shell is there")
    return host.show("MainPID", "forgotten")


def forgotten_shell(hosts: Hosts) -> str:
    files = {"srv-data.mount": TMPFS}
    with story(hosts, "unit = srv-data.mount\n", files) as (holder, standby):
        pid = forget_a_shell(holder, "/srv/data")
        holder.ctl("step-down", "--lock", NAME, "--no-wait")
        said = await_status(holder, f'^stuck: srv-data.mount .* process {pid} "sleep"')
        holder.run("kill", "-KILL", pid)
        await_move(holder, standby)
    with story(hosts, "unit = srv-data.mount\nforce-unmount = yes\n", files) as (holder, standby):
        forget_a_shell(holder, "/srv/data")
        expect(stories.step_down([holder, standby]) == standby and not runs(holder, "forgotten"), "it was killed")
    return f"'{said}'; force-unmount kills it"


def sql(host: Host, text: str) -> str:
    return host.run("setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "env", "-C", "/", "psql",
                    "-XAtqc", text, check=False).strip()


def db_recipe(name: str) -> str:
    """A container has no block device and cannot reset, so a directory that the hosts share is the disk. tests/vm runs
    the lines that are left out."""
    text = re.sub(r"(?m)^.*(mkfs|sg3-utils|raftd-reserve|reset-after|Type=ext4).*\n", "", recipe(name))
    text = re.sub(r"\bdb\b", NAME, text).replace("Options=_netdev", "Options=bind")
    return text.replace("mount /dev/", "mount --bind /dev/").replace("/dev/disk/by-id/DISK", "/shared/disk")


@contextlib.contextmanager
def postgresql_story(hosts: Hosts) -> Iterator[tuple[Host, Host]]:
    """Debian's own units, as docs/recipes.md sets them up. The file names only the wrapper."""
    pair = hosts[:2]
    pair[0].shell("rm -rf /shared/disk; mkdir /shared/disk")
    try:
        for host in pair:
            host.shell(db_recipe("db-install"))
        pair[0].shell(db_recipe("db-copy"))
        for count, host in enumerate(pair, 1):
            host.shell(db_recipe("db-lock").replace("\ngrace = ", "\nttl = 5s\ngrace = "))
            expect(units.await_holder(pair[:count], NAME) == pair[0], "the first host holds the lock")
        sql(pair[0], "create table t (n int)")
        yield pair[0], pair[1]
    finally:
        for host in reversed(pair):
            stories.clean_up(host, {"var-lib-postgresql.mount": ""})
            host.shell("cd /etc/postgresql/*/main; rm -f conf.d/listen.conf; sed -i '/ 10.0.0.0.24 /d' pg_hba.conf")


def add_row(hosts: Hosts, host: Host, rows: int) -> None:
    wait_until(lambda: sql(host, "insert into t values (1); select count(*) from t") == str(rows), 30,
               f"{host} has {rows} rows")
    expect([x for x in hosts if x.run("pidof", "postgres", check=False)] == [host], f"only {host} has a server")


def postgresql(hosts: Hosts) -> str:
    server = f"postgresql@{hosts[0].run('ls', '/etc/postgresql').strip()}-main.service"
    for host in hosts[:2]:
        host.run("systemctl", "start", "postgresql")  # as its package does
    with postgresql_story(hosts) as (first, second):
        expect(status(second).endswith(f"; also guards {server}"), status(second))
        second.run("systemctl", "start", "postgresql", server)
        add_row(hosts, first, 1)
        first.shell(db_recipe("db-write"))
        expect(f"written on {first}" in second.shell(db_recipe("db-read")), "the next holder has the table")
        expect(units.await_holder([first, second], NAME) == second, "the lock has moved")
        add_row(hosts, second, 2)
        second.run("pkill", "-KILL", "-ox", "postgres")
        await_move(second, first)
        add_row(hosts, first, 3)
        units.await_holder([first, second], NAME)
        with units.cut_off(first):
            await_move(first, second)
            add_row(hosts, second, 4)
            expect(not first.run("findmnt", "/var/lib/postgresql", check=False), "the host that is cut off unmounts")
    return "no row was lost in a move, a crash and a cut link"


TESTS: list[Callable[[Hosts], str]] = [
    each_dependency, handlers, connections, unguarded_units, boot_of_a_standby, order_at_a_shutdown,
    service_without_a_process, timer, forgotten_shell, postgresql]
