"""raftctl pause and resume, with units."""
import re

import pytest
import stories
import units
from hosts import Host, wait_until
from stories import LOCK, NAME, await_run, await_status, holder_of, lines, runs, service, status, story

ADDRESS = units.ADDRESS
APP = {"app.service": service()}


def pause(holder: Host, standby: Host) -> None:
    said = standby.shell(f"raftctl pause {NAME}")
    assert said.startswith(f"{NAME} is paused on {holder}: it does not move"), said


def await_paused(holder: Host, after_fence: int = 0) -> None:
    """While the holder is "still starting", its gates may be closed."""
    pattern = rf"holding the lock with fence (\d+)(, but .*)?; the lock is paused on {holder}\."

    def holds() -> bool:
        found = re.match(pattern, status(holder))
        return found is not None and int(found[1]) > after_fence
    wait_until(holds, 70, f"{holder} holds the paused lock")


def starts(host: Host) -> list[str]:
    return lines(host, "starts")


def test_repair_in_a_pause(hosts):
    """One failed check would end the claim, and so would the stop of the unit or of its part."""
    files = {"app.service": service("Wants=part.service"), "part.service": service("PartOf=app.service")}
    file = f"unit = app\naddress = {ADDRESS}\ncheck = systemctl is-active app\n" \
           "check-interval = 50ms\ncheck-failures = 1\n"
    with story(hosts, file, files) as (holder, standby):
        fence = holder_of(holder)["fence"]
        pause(holder, standby)
        holder.run("systemctl", "stop", "app")
        units.write_file(holder, NAME, file.replace("50ms", "40ms"))
        holder.run("systemctl", "reload", LOCK)
        await_status(standby, f"paused on {holder}")
        for host in (standby, holder):
            host.run("systemctl", "start", "app")
        assert runs(holder, "app") and not runs(standby, "app"), "a start by hand works only on the holder"
        holder.shell("systemctl kill -s KILL app part")
        wait_until(lambda: holder.show("ActiveState", "app") == "failed", 30, "the unit has failed")
        assert "is paused on" in holder.fails(f"raftctl step-down --lock {NAME}"), "the refusal names the pause"
        wait_until(lambda: "down" in holder_of(standby), 30, "the views show that the service is down")
        assert units.has_address(holder) and holder_of(standby)["fence"] == fence, status(holder)
        resumed = standby.shell(f"raftctl resume {NAME}")
        assert resumed == f"{NAME} runs on {holder}, fence {fence}; 1 standby\n" and runs(holder, "app"), resumed
        assert all(line.startswith(f"{holder} ") for line in starts(holder)), starts(holder)
        holder.run("systemctl", "stop", "app")
        stories.await_move(holder, standby)


def test_raftctl_ends_in_a_pause(hosts):
    """The standby is frozen at first, so it has not noticed the record when the holder leaves."""
    with story(hosts, "unit = app\n", APP) as (holder, standby):
        frozen = standby.show("MainPID", LOCK)
        standby.run("kill", "-STOP", frozen)
        pause(holder, standby)
        for ending in (f"systemctl restart {LOCK}", f"systemctl kill -s KILL {LOCK}", f"raftctl evict {NAME}"):
            fence, before = holder_of(holder)["fence"], starts(holder)
            holder.shell(ending)
            standby.run("kill", "-CONT", frozen)
            await_paused(holder, fence)
            assert not runs(holder, "app") and starts(holder) == before, f"{ending}: {starts(holder)}"
            holder.run("systemctl", "start", "app")
            wait_until(lambda: starts(holder) != before, 30, "the operator starts the unit")  # noqa: B023
        invocation = holder.show("InvocationID", "app")
        holder.ctl("resume", NAME)
        assert holder.show("InvocationID", "app") == invocation, "a unit that runs is left alone"


@pytest.mark.soak
def test_stop_with_the_whole_grace(hosts):
    """The stop takes longer than the TTL."""
    files = {"app.service": service(more="ExecStop=sh -c 'sleep 4; echo done >/shared/stopped'")}
    with story(hosts, "unit = app\nttl = 3s\ngrace = 1m\n", files) as (holder, standby):
        said = standby.shell(f"raftctl pause {NAME} --stop")
        assert lines(holder, "stopped") == ["done"] and not runs(holder, "app"), said
        for host in (holder, standby):
            await_status(host, "^waiting outside the queue: the lock is paused and stopped")
            host.run("systemctl", "start", "app")
        assert len(starts(holder)) == 1, starts(holder)
        await_run({holder.id(): holder, standby.id(): standby}[holder.ctl("resume", NAME)["member"]], "app")
        for host in (holder, standby):
            (host.root / "etc/systemd/system/app.service").write_text(service())
            host.run("systemctl", "daemon-reload")


@pytest.mark.soak
def test_host_fails_in_a_pause(hosts):
    """It is cut off, reboots, and loses its power."""
    with story(hosts, "unit = app\nttl = 3s\n", APP) as (holder, standby):
        pause(holder, standby)
        fence = holder_of(holder)["fence"]
        with units.cut_off(holder):
            wait_until(lambda: not runs(holder, "app"), 30, "the unit is killed")
            wait_until(lambda: stories.state_of(standby) == "free", 30, "the lock is free")
        await_paused(holder, fence)
        fence = holder_of(holder)["fence"]
        holder.reboot()
        await_paused(holder, fence)
        holder.end()
        try:
            wait_until(lambda: stories.state_of(standby) == "free", 30, "the lock is free")
            assert len(starts(standby)) == 1, starts(standby)
            said = standby.shell(f"raftctl resume {NAME}")
            assert f"runs on {standby}" in said and runs(standby, "app"), said
        finally:
            holder.boot()
