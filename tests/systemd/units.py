"""Debian's Redis under raftd-lock@.service, on three hosts, and the scenarios that several test files run."""
import contextlib
import os
import re
import signal
import time
from collections.abc import Iterator

from harness import SLOWDOWN
from hosts import Host, Hosts, sh, wait_until
from observer import Observer

LOCK = "raftd-lock@db"
REDIS = "redis-server.service"
MOUNT = "var-lib-redis.mount"
ADDRESS = "10.0.0.101"
FILE = f"address = {ADDRESS}/24\nunit = {MOUNT}\nunit = {REDIS}\ncheck = redis-cli -e ping\n"
MOUNT_UNIT = "[Mount]\nWhat=tmpfs\nWhere=/var/lib/redis\nType=tmpfs\nOptions=mode=1777\n"
GATES = "/etc/systemd/system.attached"
UPGRADE = "DPKG_ROOT= dpkg-reconfigure redis-server"  # runs the scripts of an upgrade, as dpkg does
HOLDING = r"holding the lock with fence \d+(; also guards .*)?"
NO_EXPIRY = "ttl = 1h\n"  # only a release moves the lock


def status(host: Host, unit: str = LOCK) -> str:
    return host.show("StatusText", unit)


def await_status(host: Host, pattern: str, unit: str = LOCK) -> str:
    wait_until(lambda: re.search(pattern, status(host, unit)), 30, f"{host} has the status {pattern}")
    return status(host, unit)


def await_holder(hosts: Hosts, name: str = "db") -> Host:
    """One of the hosts holds the lock, and the others are in the line."""
    def find() -> Host | None:
        texts = {host: status(host, f"raftd-lock@{name}") for host in hosts}
        holders = [host for host in hosts if re.fullmatch(HOLDING, texts[host])]
        waiting = sum(text.startswith("waiting: ") for text in texts.values())
        if len(holders) != 1 or waiting != len(hosts) - 1:
            return None
        line = holders[0].ctl("list", f"{name}/", check=False) or {}
        return holders[0] if len(line.get("kvs", [])) == len(hosts) else None

    holder = wait_until(find, 70, f"one of {hosts} holds {name}, and the others wait")
    assert holder
    return holder


def others(hosts: Hosts, host: Host) -> Hosts:
    return [x for x in hosts if x != host]


def write_file(host: Host, name: str, text: str) -> None:
    (host.root / f"etc/raftd/locks/{name}.conf").write_text(text)


def has_address(host: Host, address: str = ADDRESS) -> bool:
    return f" {address}/" in host.run("ip", "address")


def is_empty(host: Host) -> bool:
    """It has nothing of the service."""
    return not (host.run("pidof", "redis-server", check=False) or has_address(host) or
                host.run("findmnt", "/var/lib/redis", check=False))


def configure(hosts: Hosts, text: str) -> None:
    """If the file changes, no candidate with the old one is left when the first new one starts."""
    file = hosts[0].root / "etc/raftd/locks/db.conf"
    if file.exists() and file.read_text() == text:
        return
    for host in hosts:
        host.run("systemctl", "stop", LOCK)
    for host in hosts:
        write_file(host, "db", text)
        if host.show("UnitFileState", LOCK) != "enabled":
            host.run("systemctl", "enable", "--no-reload", REDIS, LOCK)
            host.unit(MOUNT, MOUNT_UNIT)
        host.run("systemctl", "start", LOCK)


@contextlib.contextmanager
def redis(hosts: Hosts, more_lines: str = "") -> Iterator[tuple[Host, Observer]]:
    """Gives the holder. Before and after the block, one host has all of the service, and the others wait."""
    configure(hosts, FILE + more_lines)
    holder = await_holder(hosts)
    with Observer(hosts) as observer:
        yield holder, observer
        holder = await_holder(hosts)
        assert observer.await_write() == holder and has_address(holder), f"{holder} has the service"
        assert all(map(is_empty, others(hosts, holder))), "the standbys have nothing of the service"


@contextlib.contextmanager
def drop_in(host: Host, unit: str, text: str, name: str = "test") -> Iterator[None]:
    host.unit(f"{unit}.d/{name}.conf", text)
    try:
        yield
    finally:
        host.shell(f"rm -f /etc/systemd/system/{unit}.d/{name}.conf; systemctl daemon-reload")


@contextlib.contextmanager
def cut_off(host: Host) -> Iterator[None]:
    """The host keeps its carrier, so it only notices the silence."""
    index = host.run("cat", "/sys/class/net/host0/iflink").strip()
    port = re.findall(rf"^{index}: ([^@]+)@", sh("ip", "-n", host.namespace, "link"), re.M)[0]
    sh("ip", "-n", host.namespace, "link", "set", port, "nomaster")
    try:
        yield
    finally:
        sh("ip", "-n", host.namespace, "link", "set", port, "master", "raftd-test")


@contextlib.contextmanager
def systemd_hangs(host: Host) -> Iterator[None]:
    os.kill(int(host.init), signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(int(host.init), signal.SIGCONT)


def kill_unit(host: Host) -> None:
    host.shell(f"echo 1 >'/sys/fs/cgroup/system.slice/{LOCK}.service/cgroup.kill'")


def free_the_units(hosts: Hosts) -> None:
    """The steps of a gate's comment."""
    for host in hosts:
        host.shell(f"systemctl disable --now {LOCK} {REDIS}; rm -r {GATES}/*.d /etc/raftd/locks/*\n"
                   f"systemctl daemon-reload; systemctl start {REDIS}; redis-cli -e ping; systemctl stop {REDIS}")


def step_down(host: Host, *words: str) -> None:
    host.ctl("step-down", "--lock", "db", *words)


def fence_of_redis(host: Host) -> int:
    """Redis overwrites its environment, so a command of its unit has written the variable down."""
    return int(host.run("cat", "/run/redis/fence"))


def step_downs(hosts: Hosts) -> None:
    """The service gets the fence of each claim."""
    writes_fence = "[Service]\nExecStartPre=+/bin/sh -c 'printenv RAFTD_FENCE >/run/redis/fence'\n"
    fences = []
    with redis(hosts) as (holder, _), contextlib.ExitStack() as stack:
        for host in hosts:
            stack.enter_context(drop_in(host, REDIS, writes_fence))
        for _ in hosts:
            step_down(holder)
            old, holder = holder, await_holder(hosts)
            fences.append(fence_of_redis(holder))
            assert holder != old and is_empty(old) and status(holder).endswith(f" {fences[-1]}"), status(holder)
        assert fences == sorted(set(fences)), fences


def rest(host: Host) -> None:
    """systemd limits the starts of a unit, and delays a mount that follows others within a second."""
    host.shell(f"systemctl reset-failed {REDIS} {MOUNT}; sleep 1.5")


def own_gaps_ms(hosts: Hosts, holder: Host) -> list[int]:
    """The times without a write if systemctl stops and starts both units, without a lock."""
    for host in [*others(hosts, holder), holder]:
        host.run("systemctl", "stop", LOCK)
    holder.shell(f"touch /run/raftd-lock/db/held; systemctl start {MOUNT}; systemctl start {REDIS}")
    with Observer([holder]) as alone:
        for _ in range(7):
            rest(holder)
            holder.shell(f"systemctl stop {REDIS}; systemctl stop {MOUNT}\n"
                         f"systemctl start {MOUNT}; systemctl start {REDIS}")
            alone.await_write()
    for host in [holder, *others(hosts, holder)]:
        host.run("systemctl", "start", LOCK)
    return alone.gaps_ms


def starts_on_a_standby(hosts: Hosts) -> None:
    with redis(hosts) as (holder, _):
        standby = others(hosts, holder)[0]
        before = standby.show("ExecMainStartTimestampMonotonic", REDIS)
        for command in (f"systemctl start {REDIS} {MOUNT}", f"systemctl revert {REDIS}; systemctl restart {REDIS}",
                        UPGRADE):
            standby.shell(command)
            assert is_empty(standby), f"{command} has started Redis"
        assert standby.show("ExecMainStartTimestampMonotonic", REDIS) in (before, "0"), "Redis has never run"


def raftctl_frozen(hosts: Hosts) -> None:
    with redis(hosts) as (holder, observer):
        pid = holder.show("MainPID", LOCK)
        holder.run("kill", "-STOP", pid)
        try:
            observer.await_move(holder)
        finally:
            holder.run("kill", "-CONT", pid)


def unit_killed(hosts: Hosts) -> None:
    with redis(hosts, NO_EXPIRY) as (holder, observer):
        kill_unit(holder)
        observer.await_move(holder)


def unit_killed_unnoticed(hosts: Hosts) -> None:
    """Until systemd runs ExecStopPost=, the unit's group is empty and Redis runs. The lock has to stay."""
    with redis(hosts, NO_EXPIRY) as (holder, observer):
        with systemd_hangs(holder):
            kill_unit(holder)
            time.sleep(4 + 2 * SLOWDOWN)  # the linger time of the address, and a start of Redis
            assert observer.await_write() == holder, "the lock has stayed"
        observer.await_move(holder)
