"""Failures of the host that runs Debian's Redis under raftd-lock@.service."""
import time

import pytest
import units
from hosts import wait_until
from units import (LOCK, MOUNT, NO_EXPIRY, REDIS, await_holder, await_status, cut_off, drop_in, has_address, is_empty,
                   kill_unit, redis, step_down, systemd_hangs)

IGNORES_ITS_STOP = "[Service]\nKillSignal=SIGHUP\n"  # Redis ignores it, and its unit has no time limit


def test_host_cut_off(hosts):
    """The second time, only SIGKILL ends Redis."""
    with redis(hosts) as (holder, observer):
        for text in ("", IGNORES_ITS_STOP):
            with drop_in(holder, REDIS, text), cut_off(holder):
                observer.await_move(holder)
                wait_until(lambda: is_empty(holder), 10, "the host that is cut off has nothing of the service")
            holder = await_holder(hosts)


@pytest.mark.parametrize("scenario", [units.raftctl_frozen, units.unit_killed, units.unit_killed_unnoticed])
def test_supervisor_fails(hosts, scenario):
    scenario(hosts)


@pytest.mark.timed
def test_short_ttl(hosts):
    """The template has the rights for the filter, and only raftd, raftctl and its guardians have a raised priority."""
    with redis(hosts, "ttl = 2s\n") as (holder, observer):
        nice = {tuple(line.split()) for line in holder.run("ps", "-eo", "comm=,ni=").splitlines()}
        assert {("raftd", "-15"), ("raftctl", "-15"), ("exec-guard", "-15"), ("exec-check", "0"),
                ("redis-server", "0")} <= nice, nice
        assert "raftctl" in holder.shell("tc filter show dev host0 egress"), "the holder has the filter"
        with cut_off(holder):
            kill_unit(holder)
            observer.await_move(holder)
        wait_until(lambda: not holder.shell("tc filter show dev host0 egress"), 10, "the filter is removed")
        holder = await_holder(hosts)
        with cut_off(holder):
            observer.await_move(holder)


def test_new_slice(hosts):
    """A restart moves Redis to another control group. The guardian has to know that."""
    with redis(hosts) as (holder, _), drop_in(holder, REDIS, ""):
        (holder.root / f"etc/systemd/system/{REDIS}.d/test.conf").write_text("[Service]\nSlice=db.slice\n")
        holder.shell(f"systemctl daemon-reload; systemctl restart {REDIS}")
        units.raftctl_frozen(hosts)


def test_systemd_hung(hosts):
    """The host is also cut off, because the lock has no other reason to move."""
    with redis(hosts) as (holder, observer), systemd_hangs(holder), cut_off(holder):
        observer.await_move(holder)


def test_raftctl_killed(hosts):
    with redis(hosts, NO_EXPIRY) as (holder, observer):
        holder.run("kill", "-KILL", holder.show("MainPID", LOCK))
        observer.await_move(holder)


def test_helpers_killed(hosts):
    """The guardians, and then the unit manager."""
    with redis(hosts, NO_EXPIRY) as (holder, observer):
        for name in ("exec-guard", "exec-units"):
            holder.run("pkill", "-KILL", "-x", name)
            observer.await_move(holder)
            holder = await_holder(hosts)


def test_shutdown(hosts):
    """The holder releases the lock. After the boot, its enabled Redis does not start."""
    with redis(hosts, NO_EXPIRY) as (holder, observer):
        holder.reboot()
        observer.await_move(holder)


def test_power_cut(hosts):
    with redis(hosts) as (holder, observer):
        holder.end()
        observer.await_move(holder)
        holder.boot()


def test_failed_unit(hosts):
    """The host says why it is out, and returns by itself."""
    with redis(hosts) as (holder, observer), drop_in(holder, REDIS, "[Service]\nRestart=no\n"):
        holder.run("pkill", "-KILL", "-x", "redis-server")
        await_status(holder, f"^waiting outside the queue: {REDIS} has failed")
        observer.await_move(holder)
        await_holder(hosts)
        hosts[0].ctl("transfer", holder.id(), "--lock", "db")
        assert await_holder(hosts) == holder, "the unit starts there again"


def test_ignored_sigterm(hosts):
    with redis(hosts, NO_EXPIRY + "grace = 2s\n") as (holder, _), drop_in(holder, REDIS, IGNORES_ITS_STOP):
        began = time.monotonic()
        step_down(holder)
        took = time.monotonic() - began
        assert took >= 2 and await_holder(hosts) != holder, f"Redis has had its grace: {took}"


@pytest.mark.timed
def test_busy_mount(hosts):
    """The lock stays for longer than its TTL, until it is evicted."""
    with redis(hosts, "ttl = 5s\n") as (holder, observer):
        holder.run("systemd-run", "--unit=busy", "--service-type=exec", "--", "sh", "-c",
                   "cd /var/lib/redis && exec sleep infinity")
        step_down(holder, "--no-wait")
        await_status(holder, f"^stuck: {MOUNT}")
        wait_until(lambda: MOUNT in hosts[0].shell("raftctl locks"), 10, "raftctl locks names the unit")
        time.sleep(5)
        assert len(observer.copies) == 1 and has_address(holder), "the lock has stayed"
        assert "--force" in hosts[0].fails("raftctl evict db"), "a stuck holder is evicted only by force"
        hosts[0].ctl("evict", "db", "--force")
        observer.await_move(holder)
        wait_until(lambda: not has_address(holder), 5, "the address is only on the new holder")
        holder.run("systemctl", "stop", "busy")
