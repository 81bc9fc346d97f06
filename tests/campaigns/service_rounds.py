#!/usr/bin/python3
"""service_rounds.py - a web server under a lock, and its clients, while it is moved and while each part fails.

usage: service_rounds.py [--rounds N] [--standby-rounds N] [--silent-rounds N] [--ttl S]... [--without-filter]
                         [--seed S] [--compare DIR] [--fast] [--answering-switch] [--provider]

Three hosts are network namespaces on a bridge. Each runs raftd, and a web server under `raftctl lock --address
--check`, which is started again as by systemd. Three clients follow the holder: through HAProxy with
conf/examples/haproxy-lock.cfg, by dig, and by the floating address. Three more hosts run keepalived with the same web
server, check and client. Each round has one event, which hits both. Checks, only for raftd:
  - never two copies: each one locks the same file before it does anything else (see copies.py). A copy on a frozen
    host does not count, but has to end when its host runs again
  - each copy has a higher fence than the one before
  - never the address on two hosts, by the kernel's events
  - never two members that answer 200 at /health/lock/web
  - a planned move starts one command, on the chosen host, and returns only after that start
  - the holder continues if only raftd's leader fails
  - after each event all clients are served again.
Prints the figures of docs/performance.md: the longest time between two answers in each round.
In the standby rounds (default: half as many), the web server runs on all hosts, as with keepalived. `raftctl lock
--config` holds an IPv4 and an IPv6 address. The next in line is healthy or broken, or a preferred host returns. They
print a second table, and also check that both addresses end on one host, and never reach a host known to be broken.
In the silent rounds (default: a quarter as many, for each TTL), the holder's host falls silent, or its unit is killed.
The lock has both addresses, and a TTL of 1 s, 2 s or 3 s. keepalived has `advert_int 0.1`, or its default beside 3 s.
They print a third table. Below 3 s an address may stay on the silent host. But two hosts may never answer for it, on
any interface (see service_witness.py).
--without-filter runs only silent rounds below 3 s that leave no process, and deletes the filters of that host. Now
that check has to fail, at least once for each TTL.
--provider runs only the rounds of the first table, with `--attach` and a mock provider that routes the address.
--compare DIR repeats the rounds of the first table with raftd and raftctl of that build directory, such as the one
that `tests/upgrade/build` prints. A last table has the medians of both builds. It does not change the status.
--fast leaves in the first table only the planned moves and the killed processes, and runs no other table.
--answering-switch lets the bridge answer ARP and neighbour solicitations from its table, as in a data centre.
Needs root, cgroup2, HAProxy, dig, curl and keepalived. Exit status: 0 if all checks passed, 1 if one failed, 77 if
it cannot run here. The build under test is RAFTD_BUILD (default: build/).
"""
import argparse
import collections
import contextlib
import functools
import pathlib
import random
import re
import shutil
import signal
import statistics
import sys
import textwrap
import time
from collections.abc import Callable, Iterator, Sequence
from operator import itemgetter
from typing import NamedTuple, Self, TypeVar

import lib_path  # noqa: F401
import cgroups
from campaign import run_campaign, say
from copies import Copies
from harness import BUILD, RAFTCTL, RAFTD, Cluster, Node, new_network, wait_until
from lan import BRIDGE_ADDRESS, AnsweringSwitch, Host, ip, make_bridge
from provider import Provider
from service_clients import LOCK, PACE_S, WEB_PORT, Clients, Copy
from service_hosts import (ADDRESS, CHECK_OPTIONS, FLOATING, KEEPALIVED_ADDRESS, LONG_TTL_S, TTL_S, Fault, Machine,
                           all_frozen, all_killed, cut_off, cut_off_and_frozen, cut_off_and_killed, haproxy,
                           keepalived_machine, keepalived_state, main_frozen, main_killed, main_terminated, power_lost,
                           program_frozen, program_killed, raftctl_unit, unit_killed, urgent_machine, web_server,
                           web_stopped, web_unit, without_filters, write_keepalived_conf)
from service_witness import Witness
from shaped import can_make_namespaces

PREFER_S = 30  # raftctl's wait, and keepalived's preempt_delay
OF_RAFTD = ("address", "dig", "HAProxy")  # clients
KEEPALIVED_PATIENCE_S = 6  # if it has not moved its address by then, it will not

Found = TypeVar("Found")


def why_unavailable() -> str | None:
    if not can_make_namespaces():
        return "needs root, to make network namespaces"
    missing = [program for program in ("haproxy", "dig", "curl", "keepalived") if not shutil.which(program)]
    return f"needs {', '.join(missing)}" if missing else cgroups.why_unavailable()


class Event(NamedTuple):
    fault: Fault | None  # for the hosts that serve
    command: str | None = None  # of raftctl. It takes the place of the fault
    holder_leads: bool | None = None  # whether raftd's leader is on the holder's host. None: by chance
    standby: str = "healthy"  # the state of the next in line


EVENTS = {
    "`step-down --lock`; keepalived is restarted": Event(main_terminated, "step-down"),
    "`transfer --lock`": Event(None, "transfer"),
    "the program is killed": Event(program_killed),
    "raftctl or keepalived is killed": Event(main_killed),
    "its whole unit is killed": Event(unit_killed),
    "all processes of the host are killed": Event(all_killed),
    "the host loses power": Event(power_lost),
    "the program is frozen, and its check fails": Event(program_frozen),
    "raftctl or keepalived is frozen": Event(main_frozen),
    "all processes of the host are frozen": Event(all_frozen),
    "the host is cut off": Event(cut_off, holder_leads=False),
    "the host is cut off, and has raftd's leader": Event(cut_off, holder_leads=True),
    "another host with raftd's leader is cut off": Event(None, holder_leads=False),
}
FAST = list(EVENTS)[:4]  # planned moves and killed processes

BROKEN, JUST_BROKEN = "broken", "has just broken"
RESTART, RETURN = "raftctl or keepalived is restarted", "the preferred host takes the addresses back | healthy"
STANDBY_EVENTS = {  # a name is the first two cells of its row
    **{f"{name} | {standby}": Event(fault, standby=standby, holder_leads=False) for name, fault, standbys in (
        (RESTART, main_terminated, ("healthy", BROKEN, JUST_BROKEN)),
        ("the web server stops", web_stopped, ("healthy", BROKEN)),
        ("the host loses power", power_lost, ("healthy", BROKEN))) for standby in standbys},
    RETURN: Event(None),
}

SILENT_EVENTS = {
    "the host is cut off": Event(cut_off, holder_leads=False),
    "the host is cut off, and has raftd's leader": Event(cut_off, holder_leads=True),
    "its whole unit is killed": Event(unit_killed, holder_leads=False),
    "cut off, and all processes are killed": Event(cut_off_and_killed, holder_leads=False),
    "cut off, and all processes are frozen": Event(cut_off_and_frozen, holder_leads=False),
}
UNFILTERED_EVENTS = {name: event._replace(fault=without_filters(event.fault)) for name, event in SILENT_EVENTS.items()
                     if event.fault and name.startswith("cut off, and")}
TTLS_S = (1, 2, 3)


def duration(seconds: float) -> str:
    return f"{1000 * seconds:.0f} ms" if seconds < 0.9995 else f"{seconds:.1f} s"


def spread(times: Sequence[float]) -> str:
    return f"{duration(statistics.median(times))} ({duration(max(times))})" if times else ""


def table(columns: Sequence[str], rows: Sequence[str], totals: str) -> str:
    return "\n".join(["", f"| {' | '.join(columns)} |", "|---" * len(columns) + "|", *rows, "",
                      textwrap.fill(totals, 120), ""])


class Rounds:
    """Leaving `with` ends all processes, and leaves the network."""
    events = EVENTS
    of_raftd: Sequence[str] = OF_RAFTD  # clients
    of_keepalived: Sequence[str] = ("keepalived",)
    patience_s = 30
    switch_answers = False

    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster = cluster
        self.random = random.Random(seed)
        self.copies = Copies(cluster.dir)
        self.machines: dict[int, Machine] = {}  # by the number of the host
        self.times: dict[str, dict[str, list[float]]] = collections.defaultdict(lambda: collections.defaultdict(list))
        self.rounds: collections.Counter[str] = collections.Counter()
        self.doubled: collections.Counter[str] = collections.Counter()  # rounds with keepalived's address on two hosts
        self.addresses = [FLOATING[client] for client in self.of_raftd if client in FLOATING]  # raftd's

    def more_options(self, host: Host) -> list[str]:
        return []

    def raftd_machine(self, host: Host, node: Node) -> Machine:
        checks = [word for key, value in CHECK_OPTIONS.items() for word in (f"--{key}", value)]
        unit = raftctl_unit(host, node, "--address", f"{ADDRESS}/24", "--interface", host.interface, *checks,
                            *self.more_options(host), "--",
                            *web_server(host, self.copies.directory, self.copies.prologue))
        return Machine(host, [unit], node, self.copies)

    def prepare(self) -> None:
        """Before the units start."""
        for number in (4, 5, 6):
            write_keepalived_conf(self.machines[number].host, self.cluster.dir / f"k{number}")

    def clients(self, hosts: Sequence[Host], targets: dict[str, tuple[str, int]]) -> Clients:
        return Clients([host.address for host in hosts], targets)

    def __enter__(self) -> Self:
        directory = self.cluster.dir
        with contextlib.ExitStack() as stack:
            stack.enter_context(new_network())
            make_bridge()
            hosts = [stack.enter_context(Host(number)) for number in range(1, 7)]
            if self.switch_answers:
                stack.enter_context(AnsweringSwitch(hosts))
            machines = [*(self.raftd_machine(host, node) for host, node in zip(hosts, self.cluster)),
                        *(keepalived_machine(host, directory / f"k{host.number}") for host in hosts[3:])]
            self.machines = dict(enumerate(machines, 1))
            self.cluster.member_list[:] = [f"{node.id}@{node.address}" for node in self.cluster]
            self.prepare()
            targets = {client: (address, WEB_PORT) for client, address in FLOATING.items()
                       if client in (*self.of_raftd, *self.of_keepalived)}
            self.watch = stack.enter_context(self.clients(hosts[:3], {"HAProxy": (BRIDGE_ADDRESS, 80), **targets}))
            stack.callback(self.cluster.shut_down)
            self.cluster.formed()
            for unit in (haproxy(directory), *(unit for machine in machines for unit in machine.units)):
                stack.enter_context(unit)
            self.stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self.stack.close()

    def address_violations(self) -> list[str]:
        return [f"the address is on two hosts: {address} on {both}"
                for address in self.addresses for both in self.watch.floating[address].doubled]

    def violations(self) -> list[str]:
        return [*self.copies.violations(), *self.address_violations(), *self.watch.health.violations[:3],
                *([f"the clients failed: {self.watch.failure!r}"] if self.watch.failure else [])]

    def until(self, predicate: Callable[[], Found | None], what: str) -> Found:
        def checked() -> Found | None:
            assert not self.violations(), "\n".join(self.violations())
            return predicate()
        return wait_until(checked, self.patience_s, what)

    def serving(self, clients: Sequence[str], since: float) -> Copy | None:
        """The copy that gave all these clients their latest answers."""
        copies = {self.watch.clients[name].latest(since) for name in clients}
        return copies.pop() if len(copies) == 1 else None

    def starts(self) -> list[int]:
        return [start.host for start in self.copies.starts()]

    def start_times(self, host: int) -> list[float]:
        log = self.machines[host].units[0].log.read_text(errors="replace")
        return [float(seconds) for seconds in re.findall(r"listening after (\S+) s", log)]

    def settle(self) -> tuple[Copy, Copy]:
        """Waits until both systems serve, and can move again. Returns the copies of raftd and keepalived."""
        def is_ready(machine: Machine) -> bool:
            if machine.node:
                return len(machine.node.ctl("list", f"{LOCK}/", timeout="1s").obj.get("kvs", [])) == 3
            return keepalived_state(machine) in ("BACKUP", "MASTER")

        self.until(lambda: all(map(is_ready, self.machines.values())), "all hosts hold or wait")
        self.until(lambda: len(self.watch.floating[KEEPALIVED_ADDRESS].hosts) == 1, "keepalived has one master")
        now = time.monotonic()
        ours = self.until(lambda: self.serving(self.of_raftd, now), "one copy serves raftd's clients")
        self.until(lambda: all(self.watch.floating[address].hosts == {ours.host} for address in self.addresses)
                   and self.watch.health.latest() == ours.host, f"the witnesses see that n{ours.host} holds the lock")
        return ours, self.until(lambda: self.serving(self.of_keepalived, now), "keepalived's client is served")

    def place_leader(self, holder: Node, holder_leads: bool | None) -> Node:
        choices = {None: self.cluster.nodes, True: [holder], False: self.cluster.others(holder)}[holder_leads]
        leader = choices[int(self.random.random() * len(choices))]
        self.until(lambda: self.cluster.leader() is leader or leader.ctl("transfer", leader.id).code == 0,
                   f"n{leader.id} leads")
        return leader

    def move(self, command: str, holder: Node) -> None:
        asked, chosen = self.random.choice(self.cluster.nodes), self.random.choice(self.cluster.others(holder))
        before = len(self.starts())
        asked.ok(command, *([chosen.id] if command == "transfer" else []), "--lock", LOCK)
        wanted = [[node.id] for node in ([chosen] if command == "transfer" else self.cluster.others(holder))]
        started = self.starts()[before:]
        assert started in wanted, f"{command} from n{holder.id} started commands on {started}, not on one of {wanted}"

    def outlast(self, leader: Node, copy: Copy) -> None:
        with cut_off(self.machines[leader.id], copy):
            self.cluster.leader(among=self.cluster.others(leader))
            time.sleep(TTL_S)
        assert self.settle()[0] == copy, f"the holder was stopped because n{leader.id} was cut off"

    def strike(self, event: Event, leader: Node, ours: Copy, theirs: Copy) -> None:
        began = time.monotonic()
        with contextlib.ExitStack() as faults:
            if event.command:
                self.move(event.command, self.cluster[ours.host])
            elif event.fault:
                faults.enter_context(event.fault(self.machines[ours.host], ours))
            else:
                return self.outlast(leader, ours)
            if event.fault:
                faults.enter_context(event.fault(self.machines[theirs.host], theirs))
            self.until(lambda: self.serving(self.of_raftd, began) not in (None, ours), "another copy serves all")
            self.until(lambda: not event.fault or self.serving(self.of_keepalived, began) not in (None, theirs)
                       or time.monotonic() > began + KEEPALIVED_PATIENCE_S, "keepalived has moved")

    def keepalived_doubled(self) -> int:
        return len(self.watch.floating[KEEPALIVED_ADDRESS].doubled)

    def gaps(self, clients: Sequence[str], since: float) -> dict[str, float]:
        return {client: self.watch.clients[client].longest_gap(since) for client in clients}

    def one_round(self, name: str) -> str:
        event = self.events[name]
        leader = self.place_leader(self.cluster[self.settle()[0].host], event.holder_leads)
        time.sleep(self.random.uniform(0, 1))  # the event meets any moment between two renewals, checks or adverts
        ours, theirs = self.settle()
        began, doubled = time.monotonic(), self.keepalived_doubled()
        self.strike(event, leader, ours, theirs)
        successor, _ = self.settle()
        times = self.gaps([*self.of_raftd, *(self.of_keepalived if event.fault else [])], began)
        if successor != ours:
            times["start"] = self.start_times(successor.host)[-1]
        return self.record(name, times, doubled)

    def record(self, name: str, times: dict[str, float], doubled_before: int) -> str:
        for column, seconds in times.items():
            self.times[name][column].append(seconds)
        self.rounds[name] += 1
        self.doubled[name] += self.keepalived_doubled() > doubled_before
        return ", ".join(f"{column} {duration(seconds)}" for column, seconds in times.items())

    def run(self, names: Sequence[str], tell: Callable[[str], None] = say) -> Self:
        for number, name in enumerate(names, 1):
            try:
                tell(f"round {number}: {name}: {self.one_round(name)}")
            except AssertionError as error:
                raise AssertionError(f"round {number}: {name}: {error}") from error
        for node in self.cluster:
            self.cluster.check_text(f"raftctl on n{node.id}", self.machines[node.id].units[0].log.read_bytes())
        return self

    def row(self, name: str, columns: Sequence[str]) -> str:
        cells = [spread(self.times[name][column]) for column in columns]
        doubled = f"{self.doubled[name]} of {self.rounds[name]}" if cells[-1] else ""
        return f"| {' | '.join([name, *cells, doubled])} |"

    def beside_start(self, client: str) -> str:
        return spread([gap - start for name in FAST
                       for gap, start in zip(self.times[name][client], self.times[name]["start"])]) or "no time"

    def summary(self) -> str:
        totals = (f"In these {self.rounds.total()} rounds with a TTL of {TTL_S:g} s, the program started "
                  f"{len(self.starts())} times, and never ran twice. raftd's address was added "
                  f"{len(self.watch.floating[ADDRESS].added)} times, and was never on two hosts. Of "
                  f"{self.watch.health.count:,} answers with 200, none overlapped with one of another member. "
                  f"Each client sent a request every {duration(PACE_S)}. Without the program's start, the first four "
                  f"events took {self.beside_start('address')} by the address, {self.beside_start('dig')} by "
                  f"dig, and {self.beside_start('HAProxy')} through HAProxy.")
        columns = ["event", "the program's start", "floating address", "dig", "HAProxy", "keepalived",
                   "its address on two hosts"]
        rows = [self.row(name, ("start", *OF_RAFTD, "keepalived")) for name in EVENTS if self.rounds[name]]
        return table(columns, rows, totals)


class ProviderRounds(Rounds):
    """ARP does not move raftd's address. Its client gets there only by the provider's route."""

    def __init__(self, cluster: Cluster, seed: int) -> None:
        super().__init__(cluster, seed)
        self.provider = Provider(ADDRESS, cluster.dir)

    def more_options(self, host: Host) -> list[str]:
        return ["--attach", self.provider.script(host.number)]

    def prepare(self) -> None:
        super().prepare()
        self.provider.__enter__()

    def __exit__(self, *_: object) -> None:
        self.provider.close()
        super().__exit__()


class StandbyRounds(Rounds):
    """The web server runs on all hosts, and raftctl holds only the addresses. Hosts 1 and 4 can be preferred."""
    events = STANDBY_EVENTS
    of_raftd = (*OF_RAFTD, "IPv6")
    of_keepalived = ("keepalived", "keepalived IPv6")
    patience_s = 90  # the pause after failures grows to a minute
    prefers = False

    def raftd_machine(self, host: Host, node: Node) -> Machine:
        unit = raftctl_unit(host, node, "--config", self.cluster.dir / "web.conf")
        return Machine(host, [unit, web_unit(host, node.dir)], node)

    def prepare(self) -> None:
        ip("address add fd00::fe/64 dev lan nodad")
        for machine in self.machines.values():
            machine.host.add_ipv6()
        self.write_files()

    def write_files(self) -> None:
        keys = {"address": ", ".join(self.addresses), **CHECK_OPTIONS, **({"prefer": "n1"} if self.prefers else {})}
        path = self.cluster.dir / "web.conf"
        path.touch(0o644)
        path.write_text("".join(f"{key} = {value}\n" for key, value in keys.items()))
        for number in (4, 5, 6):
            write_keepalived_conf(self.machines[number].host, self.cluster.dir / f"k{number}",
                                  f"preempt_delay {PREFER_S}" if self.prefers and number == 4 else "nopreempt",
                                  f"virtual_ipaddress_excluded {{\n{FLOATING['keepalived IPv6']}/64\n}}")

    def line(self) -> list[int]:
        entries = sorted(self.cluster.leader().ok("list", f"{LOCK}/")["kvs"], key=itemgetter("create_revision"))
        return [int(re.split("[.:]", kv["value"])[3]) for kv in entries]

    def until_served_by(self, hosts: set[int], what: str) -> None:
        def is_served(clients: Sequence[str]) -> bool:
            copy = self.serving(clients, now)
            return copy is not None and copy.host in hosts

        now = time.monotonic()
        self.until(lambda: is_served(self.of_raftd) and is_served(self.of_keepalived), what)

    def restart_first_hosts(self, prefers: bool) -> None:
        self.settle()
        self.prefers = prefers
        self.write_files()
        for number in (1, 4):
            self.machines[number].units[0].signal(signal.SIGTERM)
        self.until_served_by({2, 3, 5, 6}, "other hosts serve")

    @contextlib.contextmanager
    def standbys(self, state: str, ours: Copy, theirs: Copy) -> Iterator[None]:
        """Stops the web server of each next in line, unless it is to be healthy."""
        next_ours, next_theirs = self.line()[1], min({4, 5, 6} - {theirs.host})
        added = [self.watch.floating[address].added for address in self.addresses]
        before = [hosts.count(next_ours) for hosts in added]
        with contextlib.ExitStack() as faults:
            for number in (next_ours, next_theirs) if state in (BROKEN, JUST_BROKEN) else ():
                faults.enter_context(web_stopped(self.machines[number], ours))
            if state == BROKEN:
                self.until(lambda: self.line()[2:] == [next_ours]
                           and keepalived_state(self.machines[next_theirs]) == "FAULT", "the checks have failed")
                time.sleep(self.random.uniform(0, 1))
            yield
        assert state != BROKEN or [hosts.count(next_ours) for hosts in added] == before, \
            f"the broken standby n{next_ours} got an address"

    def one_round(self, name: str) -> str:
        event = self.events[name]
        if name == RETURN or self.prefers:
            self.restart_first_hosts(name == RETURN)
        leader = self.place_leader(self.cluster[self.settle()[0].host], event.holder_leads)
        time.sleep(self.random.uniform(1, 2))  # each standby has been checked, and the event meets any moment
        ours, theirs = self.settle()
        with self.standbys(event.standby, ours, theirs):
            began, doubled = time.monotonic(), self.keepalived_doubled()
            if name == RETURN:
                self.until_served_by({1, 4}, "the preferred hosts serve")
            else:
                self.strike(event, leader, ours, theirs)
        self.settle()
        return self.record(name, self.gaps([*self.of_raftd, *self.of_keepalived], began), doubled)

    def run(self, names: Sequence[str], tell: Callable[[str], None] = say) -> Self:
        """The preferred host returns first, because each of its failures would double its wait."""
        return super().run(sorted(names, key=lambda name: name != RETURN), tell)

    def summary(self) -> str:
        broken = sum(count for name, count in self.rounds.items() if self.events[name].standby == BROKEN)
        totals = (f"In these {self.rounds.total()} rounds, neither of raftd's addresses was ever on two hosts. A "
                  f"standby was known to be broken in {broken} of them, and never got an address.")
        columns = ["event", "the next in line", "IPv4", "IPv6", "keepalived, IPv4", "keepalived, IPv6",
                   "its address on two hosts"]
        rows = [self.row(name, ("address", "IPv6", *self.of_keepalived)) for name in self.events if self.rounds[name]]
        return table(columns, rows, totals)


class SilentRounds(Rounds):
    """The lock has both addresses and a low TTL. A witness asks each of raftd's hosts for them."""
    events = SILENT_EVENTS
    of_raftd = ("address", "IPv6")

    def __init__(self, cluster: Cluster, seed: int, ttl_s: int) -> None:
        super().__init__(cluster, seed)
        self.ttl_s = ttl_s
        self.is_short = ttl_s < LONG_TTL_S

    def raftd_machine(self, host: Host, node: Node) -> Machine:
        return urgent_machine(host, node, self.copies, self.ttl_s)

    def prepare(self) -> None:
        for number in (4, 5, 6):
            write_keepalived_conf(self.machines[number].host, self.cluster.dir / f"k{number}",
                                  more="version 3\nadvert_int 0.1" if self.is_short else "")

    def clients(self, hosts: Sequence[Host], targets: dict[str, tuple[str, int]]) -> Clients:
        self.witness = Witness(hosts, self.addresses, targets)
        return self.witness

    def address_violations(self) -> list[str]:
        return [*self.witness.violations(), *([] if self.is_short else super().address_violations())]

    def settle(self) -> tuple[Copy, Copy]:
        now = time.monotonic()
        self.until(lambda: self.witness.hears_all(now), "the witness gets each kind of answer")
        return super().settle()

    def record(self, name: str, times: dict[str, float], doubled_before: int) -> str:
        return super().record(name, {**times, "both": max(times[client] for client in self.of_raftd)}, doubled_before)

    def summary(self) -> str:
        return "\n".join(f"median with a TTL of {self.ttl_s} s: {name}: {statistics.median(times['both']):.3f} s"
                         for name, times in self.times.items())


class UnfilteredRounds(SilentRounds):
    """Shows that the witness notices a missing filter."""
    events = UNFILTERED_EVENTS
    failed = 0  # rounds

    def address_violations(self) -> list[str]:
        return []

    def one_round(self, name: str) -> str:
        before = len(self.witness.overlaps)
        super().one_round(name)
        overlaps = self.witness.overlaps[before:]
        self.failed += bool(overlaps)
        if not overlaps:
            return "the kernel has removed the addresses in time"
        return (f"two hosts answered for {duration(overlaps[-1].at - overlaps[0].at)}: "
                + ", ".join(sorted({str(overlap.way) for overlap in overlaps})))

    def summary(self) -> str:
        assert self.failed, "without the filter, the witness never heard two hosts"
        return (f"Without the filter, the check failed in {self.failed} of {self.rounds.total()} rounds with a TTL of "
                f"{self.ttl_s} s, as it has to.")


def silent_table(runs: Sequence[SilentRounds]) -> str:
    beside = {"keepalived": [run for run in runs if not run.is_short],
              "keepalived, `advert_int 0.1`": [run for run in runs if run.is_short]}
    beside = {title: some for title, some in beside.items() if some}
    rows = [[name, *(spread(run.times[name]["both"]) for run in runs),
             *(spread([gap for run in some for gap in run.times[name]["keepalived"]]) for some in beside.values()),
             f"{sum(run.doubled[name] for run in runs)} of {sum(run.rounds[name] for run in runs)}"]
            for name in SILENT_EVENTS if runs[0].rounds[name]]
    stayed = sum(len(run.watch.floating[ADDRESS].doubled) for run in runs)
    totals = (f"In these {sum(run.rounds.total() for run in runs)} rounds, the program never ran twice. In {stayed} of "
              "them, the silent host still had the IPv4 address when the next one added it. Of "
              f"{sum(run.witness.count for run in runs):,} answers to the witness, none came from a host after its "
              "successor had answered.")
    return table(["event", *(f"`--ttl {run.ttl_s}s`" for run in runs), *beside, "its address on two hosts"],
                 [f"| {' | '.join(row)} |" for row in rows], totals)


def run_rounds(run: Rounds, rounds: int, seed: int) -> Rounds:
    """Each event happens once before any happens again."""
    draw, events = random.Random(seed), list(run.events)
    names = [name for _ in range(0, rounds, len(events)) for name in draw.sample(events, len(events))]
    with run:
        return run.run(names[:rounds])


def comparison(ours: Rounds, theirs: Rounds) -> str:
    def cell(name: str, client: str) -> str:
        new, old = (statistics.median(run.times[name][client]) for run in (ours, theirs))
        return f"{duration(new)} against {duration(old)} ({new / old - 1:+.0%})"
    rows = [[name, str(ours.rounds[name]), *(cell(name, client) for client in OF_RAFTD)]
            for name in EVENTS if ours.rounds[name]]
    table = [["event", "rounds", *OF_RAFTD], ["---"] * (2 + len(OF_RAFTD)), *rows]
    return "\n".join(f"| {' | '.join(row)} |" for row in table)


def build_directory(text: str) -> pathlib.Path:
    directory = pathlib.Path(text).resolve()
    for program in (directory / each.relative_to(BUILD) for each in (RAFTD, RAFTCTL)):
        if not program.exists():
            raise argparse.ArgumentTypeError(f"{program} does not exist. Name a build directory")
    return directory


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=100)
    parser.add_argument("--standby-rounds", type=int, metavar="N", help="default: half of --rounds")
    parser.add_argument("--silent-rounds", type=int, metavar="N", help="for each TTL (default: a quarter of --rounds)")
    parser.add_argument("--ttl", type=int, choices=TTLS_S, action="append", help="of the silent rounds (default: all)")
    parser.add_argument("--without-filter", action="store_true", help="show that two hosts answer without the filter")
    parser.add_argument("--provider", action="store_true", help="a mock provider routes the address")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32),
                        help="of what happens and when (default: random)")
    parser.add_argument("--compare", type=build_directory, metavar="DIR",
                        help="repeat the rounds with this build, and compare the times")
    parser.add_argument("--fast", action="store_true", help="only planned moves and killed processes")
    parser.add_argument("--answering-switch", action="store_true", help="the bridge answers ARP from its table")
    options = parser.parse_args()
    Rounds.switch_answers = options.answering_switch
    if options.fast:
        Rounds.events = {name: EVENTS[name] for name in FAST}
        options.standby_rounds = options.silent_rounds = 0
    if reason := why_unavailable():
        say(f"service_rounds: skipped: it {reason}")
        return 77
    standby_rounds = options.rounds // 2 if options.standby_rounds is None else options.standby_rounds
    silent_rounds = options.rounds // 4 if options.silent_rounds is None else options.silent_rounds
    repeat = " ".join([*sys.argv[1:], "--seed", str(options.seed)])
    parts: list[tuple[Callable[[Cluster, int], Rounds], pathlib.Path, int]]
    if options.without_filter:
        parts = [(functools.partial(UnfilteredRounds, ttl_s=ttl_s), BUILD, silent_rounds)
                 for ttl_s in options.ttl or TTLS_S[:2]]
    elif options.provider:
        parts = [(ProviderRounds, BUILD, options.rounds)]
    else:
        parts = [(Rounds, BUILD, options.rounds), (Rounds, options.compare, options.rounds),
                 (StandbyRounds, BUILD, standby_rounds),
                 *((functools.partial(SilentRounds, ttl_s=ttl_s), BUILD, silent_rounds)
                   for ttl_s in options.ttl or TTLS_S)]
    runs: list[Rounds] = []
    for kind, build, rounds in filter(all, parts):
        say(f"service_rounds: {rounds} rounds, seed {options.seed}, build {build}")
        cluster = Cluster(3, name="service")
        for node in cluster:
            node.build = build
        runs.append(kind(cluster, options.seed))
        run = functools.partial(run_rounds, runs[-1], rounds, options.seed)
        if status := run_campaign("service_rounds", cluster, run, repeat):
            return status
    if options.without_filter or options.provider:
        return 0
    if silent_rounds:
        say(silent_table([run for run in runs if isinstance(run, SilentRounds)]))
    if options.compare and options.rounds:
        say(f"\nThe medians of {BUILD} against {options.compare}:\n\n{comparison(*runs[:2])}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
