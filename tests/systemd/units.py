"""Debian's Redis and nginx under raftd-lock@.service, on three hosts. Each test can also run alone."""
import contextlib
import os
import re
import signal
import statistics
import time
from collections.abc import Callable, Iterator

from harness import SLOWDOWN
from hosts import Host, Hosts, expect, sh, wait_until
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
IGNORES_ITS_STOP = "[Service]\nKillSignal=SIGHUP\n"  # Redis ignores it, and its unit has no time limit


def status(host: Host, unit: str = LOCK) -> str:
    return host.show("StatusText", unit)


def await_status(host: Host, pattern: str, unit: str = LOCK) -> str:
    wait_until(lambda: re.search(pattern, status(host, unit)), 30, f"{host} has the status {pattern}")
    return status(host, unit)


def await_log(host: Host, text: str, before: str) -> None:
    wait_until(lambda: host.journal(LOCK).count(text) > before.count(text), 30, f"{host} logs '{text}'")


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
        expect(observer.await_write() == holder and has_address(holder), f"{holder} has the service")
        expect(all(map(is_empty, others(hosts, holder))), "the standbys have nothing of the service")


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


# ---- Daily use ----

def first_enabling(hosts: Hosts) -> str:
    """Redis runs on each host, as its package has left it."""
    for host in hosts:
        expect(host.modes("/etc/raftd/locks") == ["root:root 755"], "the package has made the directory")
        host.run("systemctl", "start", REDIS)
    with redis(hosts) as (holder, observer):
        for host in hosts:
            expect(f"{REDIS} runs without the lock, so it is stopped" in host.journal(LOCK), host.journal(LOCK))
        standby = others(hosts, holder)[0]
        expect('Status: "holding the lock' in holder.run("systemctl", "status", LOCK), "the holder says so")
        expect(f'Status: "waiting: {holder} holds db' in standby.run("systemctl", "status", LOCK), status(standby))
        expect("the lock is acquired with fence" in holder.journal(LOCK), "the first holder logs that")
        expect(hosts[0].ctl("locks")["locks"][0]["units"] == [MOUNT, REDIS], "raftctl locks has the units")
    return f"'{status(holder)}', '{status(standby)}'; {observer}"


def fence_of_redis(host: Host) -> int:
    """Redis overwrites its environment, so a command of its unit has written the variable down."""
    return int(host.run("cat", "/run/redis/fence"))


def step_downs(hosts: Hosts) -> str:
    """The service gets the fence of each claim."""
    writes_fence = "[Service]\nExecStartPre=+/bin/sh -c 'printenv RAFTD_FENCE >/run/redis/fence'\n"
    fences = []
    with redis(hosts) as (holder, observer), contextlib.ExitStack() as stack:
        for host in hosts:
            stack.enter_context(drop_in(host, REDIS, writes_fence))
        for _ in hosts:
            step_down(holder)
            old, holder = holder, await_holder(hosts)
            fences.append(fence_of_redis(holder))
            expect(holder != old and is_empty(old) and status(holder).endswith(f" {fences[-1]}"), status(holder))
        expect(fences == sorted(set(fences)), fences)
    return f"RAFTD_FENCE {fences}; {observer}"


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


def time_of_a_move(hosts: Hosts) -> str:
    """Both figures are the time without a write."""
    with redis(hosts) as (holder, observer):
        for _ in range(7):
            rest(holder)
            step_down(holder)
            holder = await_holder(hosts)
    alone = own_gaps_ms(hosts, holder)
    moved, own = (statistics.median_low(x) for x in (observer.gaps_ms, alone))
    return f"median {moved} ms, {moved - own} ms more than the units' own stop and start: " \
           f"{observer.gaps_ms} and {alone}"


def restart_on_the_holder(hosts: Hosts) -> str:
    """A restart of Redis, an upgrade of its package and a crash keep the lock."""
    with redis(hosts) as (holder, observer):
        before = status(holder)
        for command in (f"systemctl restart {REDIS}", UPGRADE, "pkill -KILL -x redis-server"):
            copies = len(observer.copies)
            holder.shell(command)
            wait_until(lambda: len(observer.copies) > copies, 30, f"a new Redis runs after {command}")
        time.sleep(2)  # for a wrong move to show
        expect(await_holder(hosts) == holder and status(holder) == before, status(holder))
    return str(observer)


def upgrade_of_raftd(hosts: Hosts) -> str:
    """Neither the package nor the restart of raftd disturbs the holder."""
    with redis(hosts) as (holder, observer):
        before = status(holder), holder.show("MainPID", LOCK)
        said = holder.install()
        expect("raftd-lock@NAME keep their locks" in said, said)
        holder.shell("systemctl restart raftd && raftctl wait --for caught-up")
        expect(await_holder(hosts) == holder and (status(holder), holder.show("MainPID", LOCK)) == before, before)
    expect(len(observer.copies) == 1, observer)
    return str(observer)


def starts_on_a_standby(hosts: Hosts) -> str:
    with redis(hosts) as (holder, observer):
        standby = others(hosts, holder)[0]
        before = standby.show("ExecMainStartTimestampMonotonic", REDIS)
        for command in (f"systemctl start {REDIS} {MOUNT}", f"systemctl revert {REDIS}; systemctl restart {REDIS}",
                        UPGRADE):
            standby.shell(command)
            expect(is_empty(standby), f"{command} has started Redis")
        expect(standby.show("ExecMainStartTimestampMonotonic", REDIS) in (before, "0"), "Redis has never run")
    return f"a start, a revert and an upgrade started nothing; {observer}"


def overridden_gate(hosts: Hosts) -> str:
    """raftctl looks once a second. A service that starts faster than that runs for a moment."""
    override = "[Unit]\nConditionPathExists=\n[Service]\nExecCondition=\nRestart=no\n" \
               f"ExecStartPre=+/bin/sleep {3 * SLOWDOWN}\n"
    with redis(hosts) as (holder, observer):
        standby = others(hosts, holder)[0]
        before = standby.journal(LOCK)
        with drop_in(standby, REDIS, override, "zzz"):
            standby.fails(f"systemctl start {REDIS}")
            await_log(standby, f"{REDIS} has started although this host does not hold the lock", before)
    return f"killed, with an error; {observer}"


# ---- Failures of the holder ----

def host_cut_off(hosts: Hosts) -> str:
    """The second time, only SIGKILL ends Redis."""
    with redis(hosts) as (holder, observer):
        for text in ("", IGNORES_ITS_STOP):
            with drop_in(holder, REDIS, text), cut_off(holder):
                observer.await_move(holder)
                wait_until(lambda: is_empty(holder), 10, "the host that is cut off has nothing of the service")
            holder = await_holder(hosts)
    return str(observer)


def raftctl_frozen(hosts: Hosts) -> str:
    with redis(hosts) as (holder, observer):
        pid = holder.show("MainPID", LOCK)
        holder.run("kill", "-STOP", pid)
        try:
            observer.await_move(holder)
        finally:
            holder.run("kill", "-CONT", pid)
    return str(observer)


def short_ttl(hosts: Hosts) -> str:
    """The template has the rights for the filter, and only raftd, raftctl and its guardians have a raised priority."""
    with redis(hosts, "ttl = 2s\n") as (holder, observer):
        nice = {tuple(line.split()) for line in holder.run("ps", "-eo", "comm=,ni=").splitlines()}
        expect({("raftd", "-15"), ("raftctl", "-15"), ("exec-guard", "-15"), ("exec-check", "0"),
                ("redis-server", "0")} <= nice, nice)
        expect("raftctl" in holder.shell("tc filter show dev host0 egress"), "the holder has the filter")
        with cut_off(holder):
            kill_unit(holder)
            observer.await_move(holder)
        wait_until(lambda: not holder.shell("tc filter show dev host0 egress"), 10, "the filter is removed")
        holder = await_holder(hosts)
        with cut_off(holder):
            observer.await_move(holder)
    return str(observer)


def new_slice(hosts: Hosts) -> str:
    """A restart moves Redis to another control group. The guardian has to know that."""
    with redis(hosts) as (holder, _), drop_in(holder, REDIS, ""):
        (holder.root / f"etc/systemd/system/{REDIS}.d/test.conf").write_text("[Service]\nSlice=db.slice\n")
        holder.shell(f"systemctl daemon-reload; systemctl restart {REDIS}")
        return raftctl_frozen(hosts)


def systemd_hung(hosts: Hosts) -> str:
    """The host is also cut off, because the lock has no other reason to move."""
    with redis(hosts) as (holder, observer), systemd_hangs(holder), cut_off(holder):
        observer.await_move(holder)
    return str(observer)


def raftctl_killed(hosts: Hosts) -> str:
    with redis(hosts, NO_EXPIRY) as (holder, observer):
        holder.run("kill", "-KILL", holder.show("MainPID", LOCK))
        observer.await_move(holder)
    return str(observer)


def unit_killed(hosts: Hosts) -> str:
    with redis(hosts, NO_EXPIRY) as (holder, observer):
        kill_unit(holder)
        observer.await_move(holder)
    return str(observer)


def unit_killed_unnoticed(hosts: Hosts) -> str:
    """Until systemd runs ExecStopPost=, the unit's group is empty and Redis runs. The lock has to stay."""
    with redis(hosts, NO_EXPIRY) as (holder, observer):
        with systemd_hangs(holder):
            kill_unit(holder)
            time.sleep(4 + 2 * SLOWDOWN)  # the linger time of the address, and a start of Redis
            expect(observer.await_write() == holder, "the lock has stayed")
        observer.await_move(holder)
    return str(observer)


def helpers_killed(hosts: Hosts) -> str:
    """The guardians, and then the unit manager."""
    with redis(hosts, NO_EXPIRY) as (holder, observer):
        for name in ("exec-guard", "exec-units"):
            holder.run("pkill", "-KILL", "-x", name)
            observer.await_move(holder)
            holder = await_holder(hosts)
    return str(observer)


def shutdown(hosts: Hosts) -> str:
    """The holder releases the lock. After the boot, its enabled Redis does not start."""
    with redis(hosts, NO_EXPIRY) as (holder, observer):
        holder.reboot()
        observer.await_move(holder)
    return str(observer)


def power_cut(hosts: Hosts) -> str:
    with redis(hosts) as (holder, observer):
        holder.end()
        observer.await_move(holder)
        holder.boot()
    return str(observer)


def failed_unit(hosts: Hosts) -> str:
    """The host says why it is out, and returns by itself."""
    with redis(hosts) as (holder, observer), drop_in(holder, REDIS, "[Service]\nRestart=no\n"):
        holder.run("pkill", "-KILL", "-x", "redis-server")
        said = await_status(holder, f"^waiting outside the queue: {REDIS} has failed")
        observer.await_move(holder)
        await_holder(hosts)
        hosts[0].ctl("transfer", holder.id(), "--lock", "db")
        expect(await_holder(hosts) == holder, "the unit starts there again")
    return f"'{said}'; {observer}"


def ignored_sigterm(hosts: Hosts) -> str:
    with redis(hosts, NO_EXPIRY + "grace = 2s\n") as (holder, observer), drop_in(holder, REDIS, IGNORES_ITS_STOP):
        began = time.monotonic()
        step_down(holder)
        took = time.monotonic() - began
        expect(took >= 2 and await_holder(hosts) != holder, f"Redis has had its grace: {took}")
    return f"killed after its grace, moved after {took:.1f} s; {observer}"


def busy_mount(hosts: Hosts) -> str:
    """The lock stays for longer than its TTL, until it is evicted."""
    with redis(hosts, "ttl = 5s\n") as (holder, observer):
        holder.run("systemd-run", "--unit=busy", "--service-type=exec", "--", "sh", "-c",
                   "cd /var/lib/redis && exec sleep infinity")
        step_down(holder, "--no-wait")
        said = await_status(holder, f"^stuck: {MOUNT}")
        wait_until(lambda: MOUNT in hosts[0].shell("raftctl locks"), 10, "raftctl locks names the unit")
        time.sleep(5)
        expect(len(observer.copies) == 1 and has_address(holder), "the lock has stayed")
        expect("--force" in hosts[0].fails("raftctl evict db"), "a stuck holder is evicted only by force")
        hosts[0].ctl("evict", "db", "--force")
        observer.await_move(holder)
        wait_until(lambda: not has_address(holder), 5, "the address is only on the new holder")
        holder.run("systemctl", "stop", "busy")
    return f"'{said}', then evicted; {observer}"


# ---- Mistakes ----

def refused_units(hosts: Hosts) -> str:
    """--dry-run names the line, and the status has the reason."""
    host, unit = hosts[0], "raftd-lock@odd"
    host.unit("job.service", "[Service]\nType=oneshot\nExecStart=/bin/true\n")
    for name, reason in (("job", "job.service ends with its command"),
                         ("missing", "the unit missing.service is not installed")):
        write_file(host, "odd", f"# one unit\nunit = {name}.service\n")
        said = host.fails("raftctl lock odd --config /etc/raftd/locks/odd.conf --dry-run")
        expect(f"odd.conf:2: {reason}" in said, said)
        host.run("systemctl", "start", unit)
        await_status(host, f"^waiting outside the queue: {reason}", unit)
        wait_until(lambda: reason in hosts[1].shell("raftctl locks"), 10, "raftctl locks has the reason")
        host.run("systemctl", "stop", unit)
    return "a job without its timer and a missing unit stay outside the queue, with their reasons"


def bad_file(hosts: Hosts) -> str:
    host, unit = hosts[0], "raftd-lock@odd"
    write_file(host, "odd", FILE.replace("check", "chek"))
    host.fails(f"systemctl start {unit}")
    wait_until(lambda: "/etc/raftd/locks/odd.conf:4: " in host.journal(unit), 10, "the journal names the line")
    host.run("systemctl", "stop", unit)
    with redis(hosts) as (holder, observer):
        said = holder.shell("raftctl lock db --config /etc/raftd/locks/db.conf --dry-run").strip()
        expect(said.endswith("is valid: 1 address, 2 units"), said)
    expect(len(observer.copies) == 1, "--dry-run does not disturb the holder")
    return f"the start fails, and names line 4; '{said}'"


def broken_nginx(hosts: Hosts) -> str:
    """nginx runs on each host, and only the address moves. The next in the line has no nginx, and is passed over."""
    address, unit = "10.0.0.102", "raftd-lock@web"
    for place, host in enumerate(hosts):
        (host.root / "var/www/html/index.html").write_text(host.name)
        write_file(host, "web", f"address = {address}/24\ncheck = curl -fsS -o /dev/null 127.0.0.1\n")
        host.run("systemctl", "start", "nginx", unit)
        expect(await_holder(hosts[:place + 1], "web") == hosts[0], "the first host holds the lock")
    hosts[1].run("systemctl", "stop", "nginx")
    said = await_status(hosts[1], "^waiting as the last resort: ", unit)
    began = time.monotonic()
    hosts[0].run("systemctl", "stop", unit)
    wait_until(lambda: hosts[1].run("curl", "-sm1", address, check=False) == hosts[2].name, 10, "web3 serves")
    took = time.monotonic() - began
    for host in hosts:
        host.run("systemctl", "stop", unit, "nginx")
    return f"'{said}'; web3 served after {1000 * took:.0f} ms"


def nginx_as_a_unit(hosts: Hosts) -> str:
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
        expect(serving() == [await_holder(hosts, "web")], f"only the holder serves after {command}")
    old = await_holder(hosts, "web")
    with cut_off(old):
        wait_until(lambda: others(serving(), old), 30, "another host serves")
        expect(not old.run("pidof", "nginx", check=False), "the host that is cut off has no nginx")
    for host in hosts:
        host.run("systemctl", "stop", unit)
    return "a reload and a restart kept the lock; four moves, with one nginx after each"


def other_kinds_of_units(hosts: Hosts) -> str:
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
    expect([host.show("ActiveState", name) for name in names] == ["active"] * 4, "all units run")
    host.run("systemctl", "stop", unit)
    host.run("systemctl", "start", *names)
    expect([host.show("ActiveState", name) for name in names] == ["inactive"] * 4, "no unit runs without the lock")
    return ", ".join(names)


def removal_of_a_holder(hosts: Hosts) -> str:
    """The package releases the lock before raftd stops."""
    with redis(hosts, NO_EXPIRY) as (holder, observer):
        said = holder.run("dpkg", "--remove", "raftd")
        expect(f"{GATES}/{REDIS}.d/zz-raftd-lock@db.conf" in said, said)
        observer.await_move(holder)
        holder.run("systemctl", "start", REDIS)
        expect(is_empty(holder), "the gate still works")
        holder.install()
        holder.run("systemctl", "start", "raftd", LOCK)
    free_the_units(hosts)
    return f"the lock moved, and the gates remained; {observer}"


TESTS: list[Callable[[Hosts], str]] = [
    first_enabling, step_downs, time_of_a_move, restart_on_the_holder, upgrade_of_raftd, starts_on_a_standby,
    overridden_gate, refused_units, bad_file, broken_nginx, nginx_as_a_unit, other_kinds_of_units, failed_unit,
    host_cut_off, raftctl_frozen, short_ttl, new_slice, systemd_hung, power_cut, busy_mount, ignored_sigterm,
    raftctl_killed, unit_killed, unit_killed_unnoticed, helpers_killed, shutdown, removal_of_a_holder]
