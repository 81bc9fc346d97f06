"""The test of truth. In each round, all services that can have a trouble get it at once, on one, two or all hosts."""
import contextlib
import math
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

import units
from hosts import Host, Hosts, on_each, wait_until
from planned import services
from planned.campaigns import Case, bring
from planned.cluster import Cluster
from planned.judge import LIMIT_S, Cell, Judge
from planned.rounds import Result, Trial
from planned.services import CHECK_START_S, Service

SCOPES = {"one": 1, "two": 2, "all": 3}
OUTAGE_S = LIMIT_S + 3
SLOW_START_S = 30

Places = list[tuple[Cell, Hosts]]  # the first host of a service has its active copy


class Trouble(NamedTuple):
    name: str
    during: Callable[[Judge, Places], contextlib.AbstractContextManager[None]]
    needs_check: bool = False  # without one, raftd cannot see it
    seconds: float = OUTAGE_S
    scopes: tuple[str, ...] = (*SCOPES,)


def on_their_hosts(places: Places, command: str) -> None:
    """Runs `systemctl COMMAND` for the units of these services, on all of their hosts at once."""
    def run(host: Host) -> None:
        host.run("systemctl", command, *(cell.service.unit for cell, hosts in places if host in hosts))
    on_each([*{host for _, hosts in places for host in hosts}], run)


@contextlib.contextmanager
def afflicted(places: Places, trouble: Callable[[Service], str]) -> Iterator[None]:
    for cell, hosts in places:
        for host in reversed(hosts):
            cell.service.afflict(host, trouble(cell.service))
    try:
        yield
    finally:
        for cell, hosts in places:
            for host in hosts:
                cell.service.afflict(host, "")


def having(trouble: str) -> Callable[[Judge, Places], contextlib.AbstractContextManager[None]]:
    return lambda _judge, places: afflicted(places, lambda _: trouble)


@contextlib.contextmanager
def frozen(_judge: Judge, places: Places) -> Iterator[None]:
    """Without a check, raftd sees a frozen program only when its watchdog or its lease ends it. So only the present
    copies of such a service freeze."""
    with afflicted(places, lambda service: "frozen" if service.has_check else "frozen once"):
        yield
    for cell, hosts in places:
        for host in hosts:
            cell.service.signal(host, "CONT")


def after_a_kill(trouble: str) -> Callable[[Judge, Places], contextlib.AbstractContextManager[None]]:
    @contextlib.contextmanager
    def during(_judge: Judge, places: Places) -> Iterator[None]:
        with afflicted(places, lambda _: trouble):
            for cell, hosts in places:
                cell.service.signal(hosts[0], "KILL")
            yield
    return during


def after_a_move(trouble: str) -> Callable[[Judge, Places], contextlib.AbstractContextManager[None]]:
    """The next copy has its --check-start. So the commands do not wait for it."""
    @contextlib.contextmanager
    def during(_judge: Judge, places: Places) -> Iterator[None]:
        with afflicted(places, lambda _: trouble):
            for cell, hosts in places:
                lock = ("--lock", cell.service.name) if cell.service.queue else ()
                cell.excused_until = math.inf
                hosts[0].run("raftctl", "--timeout", "3s", "step-down", *lock, check=False)
                cell.excused_until = cell.service.record.answered + CHECK_START_S
            yield
    return during


@contextlib.contextmanager
def stopped(judge: Judge, places: Places) -> Iterator[None]:
    """A stop on all hosts is only a warning, unless the service is listed."""
    cells = [cell for cell, hosts in places if len(hosts) == len(judge.cluster.members) and not cell.service.is_listed]
    for cell in cells:
        cell.excused_until, cell.is_stopped = math.inf, True
    on_their_hosts(places, "stop")
    yield
    for cell in cells:
        cell.excused_until, cell.is_stopped = time.monotonic(), False
    on_their_hosts(places, "start")


@contextlib.contextmanager
def dead(judge: Judge, places: Places) -> Iterator[None]:
    """A power cut, first of the leader. It has the lock with a unit, too."""
    cluster, victims = judge.cluster, places[0][1]
    bring(cluster, "ledger", victims[0], lambda old: old.ctl("transfer", victims[0].name, "--lock", "ledger"))
    boots = dict(cluster.boots)
    for cell in judge.cells.values():
        cell.has_trouble = True
    judge.unled_at = time.monotonic()
    cluster.off.update(victims)
    try:
        on_each(victims, Host.end)
        yield
    finally:
        cluster.off.clear()
        wait_until(lambda: all(cluster.boots[host] > boots[host] for host in victims), 60, f"{victims} boot")


TROUBLES = [
    Trouble("killed", having("killed")),
    Trouble("keeps crashing", having("crashes")),
    Trouble("database down", having("sick"), needs_check=True),
    Trouble("frozen", frozen),
    Trouble("never starts", after_a_kill("stuck"), needs_check=True),
    Trouble("starts in 30 s", after_a_kill("slow"), needs_check=True),
    Trouble("units stopped", stopped),
    Trouble("host dies", dead),
    Trouble("moved, starts in 30 s", after_a_move("slow"), needs_check=True, scopes=("all",)),
    Trouble("moved, never starts", after_a_move("stuck"), needs_check=True, seconds=CHECK_START_S + OUTAGE_S,
            scopes=("all",)),
]


def choose_places(judge: Judge, trouble: Trouble, count: int) -> Places:
    def hosts_of(service: Service) -> Hosts:
        return [service.place(), *units.others(judge.cluster.members, service.place())][:count]
    return [(cell, hosts_of(cell.service)) for name, cell in judge.cells.items()
            if name not in services.BYSTANDERS and (cell.service.has_check or not trouble.needs_check)]


def observe(cluster: Cluster, trouble: Trouble, count: int, result: Result) -> None:
    """The trouble lasts for its time. The round ends when all services answer, and nothing critical is left."""
    judge = Judge(cluster)
    places = choose_places(judge, trouble, count)
    for cell, _ in places:
        cell.has_trouble = True
    with cluster.alarms.passed_to(judge), result.under(4):
        with trouble.during(judge, places):
            time.sleep(trouble.seconds)
        cluster.await_service(SLOW_START_S + 60)
        cluster.await_no_alarm()
    result.add(5, judge.violations())
    result.details = [str(cell) for cell in judge.cells.values()]
    # A host pauses for longer after each failure. A new raftctl begins with the shortest pause.
    on_their_hosts([(cell, hosts) for cell, hosts in places if isinstance(cell.service, services.Lock)], "restart")


def case(trouble: Trouble, scope: str) -> Case:
    trial = Trial(trouble.name, lambda cluster, result: observe(cluster, trouble, SCOPES[scope], result))
    return Case(trouble.name, scope, lambda _: trial)


CASES = [case(trouble, scope) for trouble in TROUBLES for scope in trouble.scopes]
