"""All hosts are powered off while two services need a long time to save, and then boot again."""
import itertools

import pytest
import stories
import units
from applications import install_leader_app
from hosts import Host, Hosts, on_each, wait_until

SAVE_S = 15
SERVICES = ("app", "unit")  # under exec, and under a lock
SAVES = f"""#!/bin/sh
trap 'trap "" TERM; [ ! -e /shared/slow ] || sleep {SAVE_S}; echo "saved $(hostname)" >>/shared/$1; exit' TERM
echo "runs $(hostname)" >>/shared/$1
while :; do sleep 0.1; done
"""
ROLES = ("leader", "holder", "other")
ORDER_IN_CI = ("other", "holder", "leader")


def install(hosts: Hosts) -> None:
    shared = hosts[0].shared
    if (shared / "saves").exists():
        return
    shared.chmod(0o777)
    (shared / "saves").write_text(SAVES)
    (shared / "saves").chmod(0o755)

    def on_host(host: Host) -> None:
        stories.prepare(host, "unit = saves\n", {"saves.service": "[Service]\nExecStart=/shared/saves unit\n"})
        install_leader_app(host, "/shared/saves app")
        host.run("systemctl", "enable", "--now", "leader-app", stories.LOCK)

    on_each(hosts, on_host)


def await_service(hosts: Hosts, name: str) -> Host:
    def find() -> Host | None:
        return next((host for host in hosts if stories.lines(host, name)[-1:] == [f"runs {host}"]), None)

    return wait_until(find, 60, f"{name} runs")


def assign_roles(hosts: Hosts) -> dict[str, Host]:
    """Each service gets a host of its own."""
    leader, holder = await_service(hosts, "app"), units.await_holder(hosts, stories.NAME)
    if holder == leader:
        holder = stories.step_down(hosts)
    wait_until(lambda: await_service(hosts, "unit") == holder, 30, f"the unit runs on {holder}")
    return dict(zip(ROLES, (leader, holder, *(host for host in hosts if host not in (leader, holder))), strict=True))


def power_off(host: Host) -> None:
    assert host.process
    host.run("systemctl", "--no-block", "poweroff", check=False)
    host.process.wait(4 * SAVE_S)  # less than the 90 s after which raftd gives up
    host.end()


@pytest.mark.parametrize("order", [
    pytest.param((), id="all at once"),
    *(pytest.param(order, id="-".join(order), marks=() if order == ORDER_IN_CI else pytest.mark.soak)
      for order in itertools.permutations(ROLES))])
def test_services_save_and_return(hosts, order):
    install(hosts)
    roles, slow = assign_roles(hosts), hosts[0].shared / "slow"
    earlier = {name: len(stories.lines(hosts[0], name)) - 1 for name in SERVICES}
    slow.touch()
    for role in order:
        power_off(roles[role])
    if not order:
        on_each(hosts, power_off)
    slow.unlink()
    for name in SERVICES:
        log = stories.lines(hosts[0], name)[earlier[name]:]
        assert log == [f"{event} {line.split()[1]}" for line in log[::2] for event in ("runs", "saved")], \
            f"each instance of {name} has saved before the next one started: {log}"
        assert len(log) <= (4 if order else 2), f"{name} has not started on a host that was about to lose it: {log}"
    on_each(hosts, Host.boot)
    for name in SERVICES:
        await_service(hosts, name)
