"""Ordinary trouble. It begins before the steps of a round, and ends when their commands have ended."""
import contextlib
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

import companions
from harness import SLOWDOWN
from hosts import Hosts, expect, wait_until
from planned.cluster import Cluster
from planned.kinds import Store
from planned.steps import ASKED, MAINTAIN, OF_THE_LEADER, Step

LEASE_S = 15  # more than the default TTL

BROKEN_UPGRADE = Step("broken upgrade", (f"{MAINTAIN} -- sh -c 'touch /run/broken; systemctl restart {Store.unit}'",),
                      ASKED, stops=True)


class Trouble(NamedTuple):
    name: str
    during: Callable[[Cluster, Hosts], contextlib.AbstractContextManager[None]]  # it gets the hosts without a step
    restless: tuple[str, ...] = ()  # the trouble itself moves these applications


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
    companions.forget_a_shell(holder, Store.MOUNT)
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


@contextlib.contextmanager
def broken_upgrade(cluster: Cluster, _idle: Hosts) -> Iterator[None]:
    """It goes with the step of that name, on all members. The last good host has to keep the service."""
    try:
        yield
        good = [host.name for host in cluster.members if not host.run("ls", "/run/broken", check=False)]
        expect(good, "the broken upgrade has reached all hosts")
        ended, record = time.monotonic(), cluster.kinds["store"].record
        wait_until(lambda: record.sent > ended and record.host in good, 40, f"the store runs on one of {good}")
    finally:
        for host in cluster.members:
            host.run("rm", "-f", "/run/broken")


NONE = Trouble("", nothing)
BUSY_MOUNT = Trouble("a busy mount", busy_mount)
DEAD_VOTER = Trouble("a dead voter", dead_voter)
BROKEN = Trouble("a program that dies", broken_upgrade, restless=("store",))
BESIDE_STEPS = [Trouble("a slow start", slow_start), BUSY_MOUNT, DEAD_VOTER,
                Trouble("a maintenance by hand", maintenance_by_hand, restless=OF_THE_LEADER)]
