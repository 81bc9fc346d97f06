"""Ordinary trouble. It begins before the steps of a round, and ends when their commands have ended."""
import concurrent.futures
import contextlib
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

import observer
import reboots
import stories
import units
from harness import SLOWDOWN
from hosts import Host, Hosts, on_each, wait_until
from planned.cluster import Cluster, as_new_node
from planned.kinds import SERVERS, Store
from planned.steps import ASKED, MAINTAIN, OF_THE_LEADER, Step, companions_of
from planned.terminal import Act

LEASE_S = 15  # more than the default TTL
NO_INTERFACE = "02:00:00:00:00:00"  # has this address


class Trouble(NamedTuple):
    name: str
    during: Callable[[Cluster, Hosts], contextlib.AbstractContextManager[None]]  # it gets the hosts without a step
    restless: tuple[str, ...] = ()  # the trouble itself moves these applications
    is_in_the_way: bool = False     # so a command may fail
    acts: Callable[[Cluster, Hosts], list[Act]] = lambda _cluster, _idle: []  # what it does counts like these steps
    is_fault: bool = False          # so it may raise a critical problem


@contextlib.contextmanager
def nothing(_cluster: Cluster, _idle: Hosts) -> Iterator[None]:
    yield


@contextlib.contextmanager
def slow_start(cluster: Cluster, _idle: Hosts) -> Iterator[None]:
    (cluster.shared / "slow").touch()
    try:
        yield
    finally:
        (cluster.shared / "slow").unlink()


@contextlib.contextmanager
def busy_mount(cluster: Cluster, _idle: Hosts) -> Iterator[None]:
    """The shell outlasts the holder's lease, so that a wrong removal shows as a second mount."""
    holder = cluster.kinds["store"].place()
    stories.forget_a_shell(holder, Store.MOUNT)
    try:
        yield
        ended = time.monotonic()
        wait_until(lambda: "store" not in cluster.silent(ended) or time.monotonic() > ended + LEASE_S, 60,
                   "the store answers, or its lease has ended")
    finally:
        holder.run("systemctl", "kill", "--signal=KILL", "forgotten", check=False)


@contextlib.contextmanager
def dead_voter(cluster: Cluster, idle: Hosts) -> Iterator[None]:
    """A power cut. Patroni and LavinMQ may lose data or wait for the host if it is their leader, so it is not."""
    leaders = [kind.place() for name, kind in cluster.kinds.items() if name in ("patroni", "lavinmq")]
    victims = [host for host in idle if host not in leaders][:1]
    boots = dict(cluster.boots)
    cluster.off.update(victims)
    try:
        for host in victims:
            host.end()
        cluster.await_service()
        yield
    finally:
        cluster.off.clear()
        wait_until(lambda: all(cluster.boots[host] > boots[host] for host in victims), 60, f"{victims} boots")


@contextlib.contextmanager
def maintenance_by_hand(cluster: Cluster, idle: Hosts) -> Iterator[None]:
    """One member is in maintenance during the steps, and stops afterwards. The cluster has to keep its quorum."""
    host = idle[0]
    host.run(*MAINTAIN.split())
    cluster.await_service()
    yield
    other = next(member for member in cluster.roles() if member != host)
    host.kill("STOP")
    try:
        other.run("raftctl", "--timeout", f"{2.5 * SLOWDOWN:g}s", "put", "quorum", "yes")
    finally:
        host.kill("CONT")
        host.run("raftctl", "undrain", check=False)


def freeze_after_maintenance(_cluster: Cluster, idle: Hosts) -> list[Act]:
    """A step may have brought the leadership to that host."""
    return [Act(Step("freeze", (), OF_THE_LEADER), idle[0], idle[0])]


def await_answer(cluster: Cluster, name: str, hosts: Hosts) -> None:
    """One of these hosts confirms a new request."""
    since, record, names = time.monotonic(), cluster.kinds[name].record, [host.name for host in hosts]
    wait_until(lambda: record.sent > since and record.host in names, 40, f"{name} answers on one of {hosts}")


def dying(name: str, restless: tuple[str, ...] = ()) -> Trouble:
    """It goes with steps that break this program. A good host has to run it before the others are repaired."""
    @contextlib.contextmanager
    def during(cluster: Cluster, _idle: Hosts) -> Iterator[None]:
        try:
            yield
            good = [host for host in cluster.members if not host.run("ls", f"/run/broken-{name}", check=False)]
            assert good, f"{name} is broken on all hosts"
            await_answer(cluster, name, good)
        finally:
            on_each(cluster.members, lambda host: host.run("rm", "-f", f"/run/broken-{name}"))
    return Trouble("a program that dies", during, restless)


def frozen(name: str) -> Trouble:
    """It goes with SIGSTOP. Another host has to run the application while the process stands still."""
    @contextlib.contextmanager
    def during(cluster: Cluster, idle: Hosts) -> Iterator[None]:
        try:
            yield
            await_answer(cluster, name, idle)
        finally:
            for host in {*cluster.members} - {*idle}:
                host.run("systemctl", "kill", "--signal=CONT", SERVERS[name].unit, check=False)
    return Trouble("no SIGCONT", during)


@contextlib.contextmanager
def slow_stop(cluster: Cluster, idle: Hosts) -> Iterator[None]:
    """The program on the host of the step has a session, and needs time to close it. raftd does not stop a sidecar."""
    name = next(name for name in ("exec", "store") if cluster.kinds[name].place() not in idle)
    with observer.connect(cluster.kinds[name].place(), SERVERS[name].port) as session:
        session.settimeout(40 * SLOWDOWN)
        session.sendall(b"session\n")
        assert session.recv(100) == b"open\n", f"{name} opens no session"
        yield
        said = b""
        with contextlib.suppress(OSError):
            said = session.recv(100)
        assert said == b"closed\n", f"{name} has not ended by itself"


def voter_without(name: str) -> Trouble:
    @contextlib.contextmanager
    def during(cluster: Cluster, idle: Hosts) -> Iterator[None]:
        new = cluster.spares[0]
        new.shell(f"systemctl start {cluster.units(new).replace(SERVERS[name].unit, '')}")
        idle[0].ctl("add-server", *as_new_node(new).split())
        yield
    return Trouble(f"a voter without {name}", during)


@contextlib.contextmanager
def no_packets(one: Host, other: Host) -> Iterator[None]:
    with contextlib.ExitStack() as repair:
        for host, to in ((one, other), (other, one)):
            host.run("ip", "neighbour", "replace", to.address, "dev", "host0", "lladdr", NO_INTERFACE)
            repair.callback(host.run, "ip", "neighbour", "delete", to.address, "dev", "host0")
        one.fails(f"timeout 1 bash -c ': </dev/tcp/{other.address}/7400'")
        yield


@contextlib.contextmanager
def broken_link(cluster: Cluster, _idle: Hosts) -> Iterator[None]:
    """Between the two hosts that have the applications of the leader. Only the holder reaches all members."""
    holder = cluster.kinds["store"].place()
    holder.run("systemctl", "stop", *(SERVERS[name].unit for name in OF_THE_LEADER))
    with no_packets(*units.others(cluster.members, holder)):
        yield
        cluster.await_service()


def ends_of_the_link(cluster: Cluster, _idle: Hosts) -> list[Act]:
    """The leader stays with its applications, so the other end has no leader. LavinMQ's follower there gives up."""
    ends = units.others(cluster.members, cluster.kinds["store"].place())
    return [Act(Step("cut off", (), ("lavinmq",)), host, host) for host in ends]


@contextlib.contextmanager
def slow_unit(cluster: Cluster, idle: Hosts) -> Iterator[None]:
    """It has After=raftd.service, and delays the reboot until the other hosts answer for all that raftd can move."""
    def hold_shutdown() -> None:
        try:
            wait_until((cluster.shared / "stopping").exists, 60, "the slow unit stops")
            for name in ASKED:
                await_answer(cluster, name, idle)
        finally:
            (cluster.shared / "go").touch()

    for name in ("stopping", "go"):
        (cluster.shared / name).unlink(missing_ok=True)
    reboots.start_slow_unit(*{*cluster.members} - {*idle})
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        held = pool.submit(hold_shutdown)
        yield
        held.result()


def broken_everywhere(name: str) -> Trouble:
    """It goes with a broken upgrade on all members. The last good host has to refuse it."""
    return dying(name, restless=companions_of(name))._replace(is_in_the_way=True)


NONE = Trouble("", nothing)
SLOW_STOP = Trouble("a slow stop", slow_stop)
BROKEN_LINK = Trouble("a broken link", broken_link, acts=ends_of_the_link, is_fault=True)
SLOW_UNIT = Trouble("a slow unit", slow_unit)
SLOW_START = Trouble("a slow start", slow_start, is_in_the_way=True)
BUSY_MOUNT = Trouble("a busy mount", busy_mount, is_in_the_way=True, is_fault=True)
DEAD_VOTER = Trouble("a dead voter", dead_voter, is_in_the_way=True, is_fault=True)
BY_HAND = Trouble("a maintenance by hand", maintenance_by_hand, is_in_the_way=True, acts=freeze_after_maintenance)
BESIDE_STEPS = [SLOW_START, BUSY_MOUNT, DEAD_VOTER, BY_HAND]
