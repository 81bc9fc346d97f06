"""Debian's Redis and nginx under raftd-lock@.service: daily use, and mistakes."""
import statistics
import time

import units
from harness import SLOWDOWN
from hosts import Host, Hosts, wait_until
from units import (FILE, GATES, LOCK, MOUNT, MOUNT_UNIT, NO_EXPIRY, REDIS, UPGRADE, await_holder, await_status, cut_off,
                   drop_in, free_the_units, is_empty, others, own_gaps_ms, redis, rest, status, step_down, write_file)


def await_log(host: Host, text: str, before: str) -> None:
    wait_until(lambda: host.journal(LOCK).count(text) > before.count(text), 30, f"{host} logs '{text}'")


def test_first_enabling(hosts):
    """Redis runs on each host, as its package has left it."""
    for host in hosts:
        assert host.modes("/etc/raftd/locks") == ["root:root 755"], "the package has made the directory"
        host.run("systemctl", "start", REDIS)
    with redis(hosts) as (holder, _):
        for host in hosts:
            assert f"{REDIS} runs without the lock, so it is stopped" in host.journal(LOCK), host.journal(LOCK)
        standby = others(hosts, holder)[0]
        assert 'Status: "holding the lock' in holder.run("systemctl", "status", LOCK), "the holder says so"
        assert f'Status: "waiting: {holder} holds db' in standby.run("systemctl", "status", LOCK), status(standby)
        assert "the lock is acquired with fence" in holder.journal(LOCK), "the first holder logs that"
        assert hosts[0].ctl("locks")["locks"][0]["units"] == [MOUNT, REDIS], "raftctl locks has the units"


def test_step_downs(hosts):
    units.step_downs(hosts)


def test_time_of_a_move(hosts):
    """Both figures are the time without a write."""
    with redis(hosts) as (holder, observer):
        for _ in range(7):
            rest(holder)
            step_down(holder)
            holder = await_holder(hosts)
    alone = own_gaps_ms(hosts, holder)
    moved, own = (statistics.median_low(x) for x in (observer.gaps_ms, alone))
    print(f"median {moved} ms, {moved - own} ms more than the units' own stop and start: "
          f"{observer.gaps_ms} and {alone}")


def test_restart_on_the_holder(hosts):
    """A restart of Redis, an upgrade of its package and a crash keep the lock."""
    with redis(hosts) as (holder, observer):
        before = status(holder)
        for command in (f"systemctl restart {REDIS}", UPGRADE, "pkill -KILL -x redis-server"):
            copies = len(observer.copies)
            holder.shell(command)
            wait_until(lambda: len(observer.copies) > copies, 30, f"a new Redis runs after {command}")
        time.sleep(2)  # for a wrong move to show
        assert await_holder(hosts) == holder and status(holder) == before, status(holder)


def test_upgrade_of_raftd(hosts):
    """Neither the package nor the restart of raftd disturbs the holder."""
    with redis(hosts) as (holder, observer):
        before = status(holder), holder.show("MainPID", LOCK)
        said = holder.install()
        assert "raftd-lock@NAME keep their locks" in said, said
        holder.shell("systemctl restart raftd && raftctl wait --for caught-up")
        assert await_holder(hosts) == holder and (status(holder), holder.show("MainPID", LOCK)) == before, before
    assert len(observer.copies) == 1, observer


def test_starts_on_a_standby(hosts):
    units.starts_on_a_standby(hosts)


def test_overridden_gate(hosts):
    """raftctl looks once a second. A service that starts faster than that runs for a moment."""
    override = "[Unit]\nConditionPathExists=\n[Service]\nExecCondition=\nRestart=no\n" \
               f"ExecStartPre=+/bin/sleep {3 * SLOWDOWN}\n"
    with redis(hosts) as (holder, _):
        standby = others(hosts, holder)[0]
        before = standby.journal(LOCK)
        with drop_in(standby, REDIS, override, "zzz"):
            standby.fails(f"systemctl start {REDIS}")
            await_log(standby, f"{REDIS} has started although this host does not hold the lock", before)


def test_refused_units(hosts):
    """--dry-run names the line, and the status has the reason."""
    host, unit = hosts[0], "raftd-lock@odd"
    host.unit("job.service", "[Service]\nType=oneshot\nExecStart=/bin/true\n")
    for name, reason in (("job", "job.service ends with its command"),
                         ("missing", "the unit missing.service is not installed")):
        write_file(host, "odd", f"# one unit\nunit = {name}.service\n")
        said = host.fails("raftctl lock odd --config /etc/raftd/locks/odd.conf --dry-run")
        assert f"odd.conf:2: {reason}" in said, said
        host.run("systemctl", "start", unit)
        await_status(host, f"^waiting outside the queue: {reason}", unit)
        wait_until(lambda: reason in hosts[1].shell("raftctl locks"), 10, "raftctl locks has the reason")
        host.run("systemctl", "stop", unit)


def test_bad_file(hosts):
    host, unit = hosts[0], "raftd-lock@odd"
    write_file(host, "odd", FILE.replace("check", "chek"))
    host.fails(f"systemctl start {unit}")
    wait_until(lambda: "/etc/raftd/locks/odd.conf:4: " in host.journal(unit), 10, "the journal names the line")
    host.run("systemctl", "stop", unit)
    with redis(hosts) as (holder, observer):
        said = holder.shell("raftctl lock db --config /etc/raftd/locks/db.conf --dry-run").strip()
        assert said.endswith("is valid: 1 address, 2 units"), said
    assert len(observer.copies) == 1, "--dry-run does not disturb the holder"


def test_broken_nginx(hosts):
    """nginx runs on each host, and only the address moves. The next in the line has no nginx, and is passed over."""
    address, unit = "10.0.0.102", "raftd-lock@web"
    for place, host in enumerate(hosts):
        (host.root / "var/www/html/index.html").write_text(host.name)
        write_file(host, "web", f"address = {address}/24\ncheck = curl -fsS -o /dev/null 127.0.0.1\n")
        host.run("systemctl", "start", "nginx", unit)
        assert await_holder(hosts[:place + 1], "web") == hosts[0], "the first host holds the lock"
    hosts[1].run("systemctl", "stop", "nginx")
    await_status(hosts[1], "^waiting as the last resort: ", unit)
    hosts[0].run("systemctl", "stop", unit)
    wait_until(lambda: hosts[1].run("curl", "-sm1", address, check=False) == hosts[2].name, 10, "web3 serves")
    for host in hosts:
        host.run("systemctl", "stop", unit, "nginx")


def test_nginx_as_a_unit(hosts):
    """nginx forks, and its workers outlive a killed master. Each host is asked from inside."""
    unit = "raftd-lock@web"

    def serving() -> Hosts:
        return [host for host in hosts if host.run("curl", "-sm5", "127.0.0.1", check=False)]

    for host in hosts:
        write_file(host, "web", "address = 10.0.0.102/24\nunit = nginx\ncheck = curl -fsS -o /dev/null 127.0.0.1\n")
        host.run("systemctl", "start", unit)
    for command, moves in (("systemctl reload nginx; systemctl restart nginx; sleep 2", False),
                           ("raftctl step-down --lock web", True), ("kill -KILL $(cat /run/nginx.pid)", True),
                           (f"systemctl restart {unit}", True)):
        old = await_holder(hosts, "web")
        old.shell(command)
        wait_until(lambda: (await_holder(hosts, "web") != old) == moves, 30, f"the holder after {command}")
        assert serving() == [await_holder(hosts, "web")], f"only the holder serves after {command}"
    old = await_holder(hosts, "web")
    with cut_off(old):
        wait_until(lambda: others(serving(), old), 30, "another host serves")
        assert not old.run("pidof", "nginx", check=False), "the host that is cut off has no nginx"
    for host in hosts:
        host.run("systemctl", "stop", unit)


def test_other_kinds_of_units(hosts):
    """Names with escapes, an instance in a slice of its own, and a socket with its service."""
    host, unit = hosts[0], "raftd-lock@my-odd"
    names = [r"srv-my\x2ddata.mount", r"my-app@a\x2db.service", "my-job.socket", "my-job.service"]
    host.unit(names[0], MOUNT_UNIT.replace("/var/lib/redis", "/srv/my-data"))
    for name in ("my-app@.service", "my-job.service"):
        host.unit(name, "[Service]\nExecStart=/bin/sleep infinity\n")
    host.unit(names[2], "[Socket]\nListenStream=/run/my-job\n")
    write_file(host, "my-odd", "".join(f"unit = {name}\n" for name in names))
    host.run("systemctl", "start", unit)
    await_holder([host], "my-odd")
    assert [host.show("ActiveState", name) for name in names] == ["active"] * 4, "all units run"
    host.run("systemctl", "stop", unit)
    host.run("systemctl", "start", *names)
    assert [host.show("ActiveState", name) for name in names] == ["inactive"] * 4, "no unit runs without the lock"


def test_removal_of_a_holder(hosts):
    """The package releases the lock before raftd stops."""
    with redis(hosts, NO_EXPIRY) as (holder, observer):
        said = holder.run("dpkg", "--remove", "raftd")
        assert f"{GATES}/{REDIS}.d/zz-raftd-lock@db.conf" in said, said
        observer.await_move(holder)
        holder.run("systemctl", "start", REDIS)
        assert is_empty(holder), "the gate still works"
        holder.install()
        holder.run("systemctl", "start", "raftd", LOCK)
    free_the_units(hosts)
