#!/usr/bin/python3
"""service_rounds.py - a web server under a lock, and its clients, while it is moved and while each part fails.

usage: service_rounds.py [--rounds N] [--standby-rounds N] [--seed S] [--compare DIR]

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
Prints the table of docs/performance.md: the longest time between two answers in each round.
In the standby rounds (default: half as many), the web server runs on all hosts, as with keepalived. `raftctl lock
--config` holds an IPv4 and an IPv6 address. The next in line is healthy or broken, or a preferred host returns. They
print a second table, and also check that both addresses end on one host, and never reach a host known to be broken.
--compare DIR repeats the rounds of the first table with raftd and raftctl of that build directory, such as the one
that `tests/upgrade/build 0.3.0` prints. A last table has the medians of both builds. It does not change the status.
Needs root, cgroup2, HAProxy, dig, curl and keepalived. Exit status: 0 if all checks passed, 1 if one failed, 77 if
it cannot run here. The build under test is RAFTD_BUILD (default: build/).
"""
import argparse
import collections
import contextlib
import functools
import os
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
from harness import BUILD, ELECTION_TIMEOUT_S, RAFTCTL, RAFTD, ROOT, Cluster, Node, new_network, wait_until
from lan import BRIDGE_ADDRESS, Host, ip, make_bridge
from service_clients import DNS_PORT, HTTP_PORT, LOCK, PACE_S, WEB_PORT, Clients, Copy
from shaped import can_make_namespaces
from unit import Unit

TTL_S = 6 * ELECTION_TIMEOUT_S
EXEC_STOP_S = 0.5  # as in conf/examples/lock-address.conf
ADDRESS, KEEPALIVED_ADDRESS = "10.0.0.100", "10.0.0.200"
FLOATING = {"address": ADDRESS, "IPv6": "fd00::100",  # by the name of the client
            "keepalived": KEEPALIVED_ADDRESS, "keepalived IPv6": "fd00::120"}
PREFER_S = 30  # raftctl's wait, and keepalived's preempt_delay
OF_RAFTD = ("address", "dig", "HAProxy")  # clients
CHECK = f"{shutil.which('curl')} -fs --noproxy 127.0.0.1 -o /dev/null http://127.0.0.1:{WEB_PORT}/"
CHECK_OPTIONS = {"check": CHECK, "check-interval": "1s", "check-timeout": "1s", "check-failures": "2"}
WEB = f'exec {sys.executable} -IS {pathlib.Path(__file__).with_name("service_web.py")} "$0" "$began"'
KEEPALIVED_PATIENCE_S = 6  # if it has not moved its address by then, it will not
KEEPALIVED_CONF = """
global_defs {{
    script_user root
    vrrp_higher_prio_send_advert true
}}
vrrp_script web {{
    script "{check}"
    fall 2
}}
vrrp_instance web {{
    interface {host.interface}
    virtual_router_id 1
    priority {priority}
    {preemption}
    virtual_ipaddress {{
        {address}/24
    }}
    {more}
    track_script {{
        web
    }}
}}
"""

Found = TypeVar("Found")


def why_unavailable() -> str | None:
    if not can_make_namespaces():
        return "needs root, to make network namespaces"
    missing = [program for program in ("haproxy", "dig", "curl", "keepalived") if not shutil.which(program)]
    return f"needs {', '.join(missing)}" if missing else cgroups.why_unavailable()


def web_server(host: Host, directory: pathlib.Path, first: str = ":") -> list[object]:
    return ["bash", "-c", f"began=$EPOCHREALTIME; {first}; {WEB}", host.number, directory]


class Machine:
    """A host and its services. The first unit has the address: it is raftctl's or keepalived's."""

    def __init__(self, host: Host, units: list[Unit], node: Node | None = None, copies: Copies | None = None) -> None:
        self.host, self.units, self.node, self.copies = host, units, node, copies

    def stop(self) -> None:
        if self.node:
            self.node.kill()
        for unit in self.units:
            unit.stop()

    def start(self) -> None:
        if self.node:
            self.node.start()
        for unit in self.units:
            unit.start()

    def freeze(self, frozen: bool) -> None:
        if self.node:
            (self.node.pause if frozen else self.node.resume)()
        for unit in self.units:
            unit.freeze(frozen)


def raftctl_unit(host: Host, node: Node, *options: object) -> Unit:
    """It also puts the node on that host."""
    node.network = host.holder.pid
    node.address, node.http = f"{host.address}:7400", f"{host.address}:{HTTP_PORT}"
    node.options["dns.listen"] = f"{host.address}:{DNS_PORT}"
    words = node.command("lock", LOCK, "--ttl", f"{TTL_S:g}s", "--value", f"{host.address}:{WEB_PORT}",
                         *options, as_json=False)
    return Unit([*host.inside, *words], node.dir / "unit.log", EXEC_STOP_S)


def web_unit(host: Host, directory: pathlib.Path) -> Unit:
    return Unit([*host.inside, *web_server(host, directory)], directory / "web.log")


def write_keepalived_conf(host: Host, directory: pathlib.Path, preemption: str = "nopreempt", more: str = "") -> None:
    (directory / "keepalived.conf").write_text(KEEPALIVED_CONF.format(
        check=CHECK, host=host, address=KEEPALIVED_ADDRESS, priority=250 - 25 * host.number, preemption=preemption,
        more=more))


def keepalived_machine(host: Host, directory: pathlib.Path) -> Machine:
    """All timers have their defaults. The web server runs on each host."""
    directory.mkdir()
    conf = directory / "keepalived.conf"
    words = ["sh", "-c", 'rm -f "$0"/*.pid && exec "$@"', directory, "keepalived", "--vrrp", "--dont-fork",
             "--log-console", "--no-syslog", "--use-file", conf, "--pid", directory / "main.pid", "--vrrp_pid",
             directory / "vrrp.pid"]
    return Machine(host, [Unit([*host.inside, *words], directory / "keepalived.log"), web_unit(host, directory)])


def keepalived_state(machine: Machine) -> str:
    states: list[str] = re.findall(r"Starting Keepalived|Entering (\w+)", machine.units[0].log.read_text())
    return states[-1] if states else ""


def haproxy(directory: pathlib.Path) -> Unit:
    conf = directory / "haproxy.cfg"
    example = (ROOT / "conf/examples/haproxy-lock.cfg").read_text()
    conf.write_text(re.sub(r"(?m)^ *(log|option tcplog).*\n", "", example))
    return Unit(["haproxy", "-db", "-f", conf], directory / "haproxy.log")


# ---- Faults. Each lasts until the clients are served again ----

@contextlib.contextmanager
def program_killed(_: Machine, copy: Copy) -> Iterator[None]:
    os.kill(copy.pid, signal.SIGKILL)
    yield


@contextlib.contextmanager
def program_frozen(_: Machine, copy: Copy) -> Iterator[None]:
    process = os.pidfd_open(copy.pid)
    signal.pidfd_send_signal(process, signal.SIGSTOP)
    yield
    with contextlib.suppress(ProcessLookupError):
        signal.pidfd_send_signal(process, signal.SIGCONT)
    os.close(process)


@contextlib.contextmanager
def web_stopped(machine: Machine, _: Copy) -> Iterator[None]:
    machine.units[1].stop()
    yield
    machine.units[1].start()


@contextlib.contextmanager
def main_terminated(machine: Machine, _: Copy) -> Iterator[None]:
    machine.units[0].signal(signal.SIGTERM)
    yield


@contextlib.contextmanager
def main_killed(machine: Machine, _: Copy) -> Iterator[None]:
    machine.units[0].signal(signal.SIGKILL)
    yield


@contextlib.contextmanager
def main_frozen(machine: Machine, _: Copy) -> Iterator[None]:
    """keepalived's main process only watches the one that works, so both are frozen."""
    unit = machine.units[0]
    unit.signal(signal.SIGSTOP) if machine.node else unit.freeze()
    yield
    unit.signal(signal.SIGCONT) if machine.node else unit.freeze(False)


@contextlib.contextmanager
def unit_killed(machine: Machine, _: Copy) -> Iterator[None]:
    machine.units[0].kill()
    yield


@contextlib.contextmanager
def all_killed(machine: Machine, _: Copy) -> Iterator[None]:
    machine.stop()
    yield
    machine.start()


@contextlib.contextmanager
def power_lost(machine: Machine, _: Copy) -> Iterator[None]:
    machine.host.cut()
    machine.stop()
    machine.host.forget_addresses()
    yield
    machine.host.join()
    machine.start()


@contextlib.contextmanager
def all_frozen(machine: Machine, copy: Copy) -> Iterator[None]:
    machine.freeze(True)
    if machine.copies:
        machine.copies.excuse()
    yield
    machine.freeze(False)
    if machine.node:
        wait_until(lambda: not os.path.exists(f"/proc/{copy.pid}"), 10, "the copy on the thawed host has ended")


@contextlib.contextmanager
def cut_off(machine: Machine, _: Copy) -> Iterator[None]:
    machine.host.cut()
    yield
    machine.host.join()


Fault = Callable[[Machine, Copy], contextlib.AbstractContextManager[None]]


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

    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster = cluster
        self.random = random.Random(seed)
        self.copies = Copies(cluster.dir)
        self.machines: dict[int, Machine] = {}  # by the number of the host
        self.times: dict[str, dict[str, list[float]]] = collections.defaultdict(lambda: collections.defaultdict(list))
        self.rounds: collections.Counter[str] = collections.Counter()
        self.doubled: collections.Counter[str] = collections.Counter()  # rounds with keepalived's address on two hosts
        self.addresses = [FLOATING[client] for client in self.of_raftd if client in FLOATING]  # raftd's

    def raftd_machine(self, host: Host, node: Node) -> Machine:
        checks = [word for key, value in CHECK_OPTIONS.items() for word in (f"--{key}", value)]
        unit = raftctl_unit(host, node, "--address", f"{ADDRESS}/24", "--interface", host.interface, *checks,
                            "--", *web_server(host, self.copies.directory, self.copies.prologue))
        return Machine(host, [unit], node, self.copies)

    def prepare(self) -> None:
        """Before the units start."""
        for number in (4, 5, 6):
            write_keepalived_conf(self.machines[number].host, self.cluster.dir / f"k{number}")

    def __enter__(self) -> Self:
        directory = self.cluster.dir
        with contextlib.ExitStack() as stack:
            stack.enter_context(new_network())
            make_bridge()
            hosts = [stack.enter_context(Host(number)) for number in range(1, 7)]
            machines = [*(self.raftd_machine(host, node) for host, node in zip(hosts, self.cluster)),
                        *(keepalived_machine(host, directory / f"k{host.number}") for host in hosts[3:])]
            self.machines = dict(enumerate(machines, 1))
            self.cluster.member_list[:] = [f"{node.id}@{node.address}" for node in self.cluster]
            self.prepare()
            targets = {client: (address, WEB_PORT) for client, address in FLOATING.items()
                       if client in (*self.of_raftd, *self.of_keepalived)}
            self.watch = stack.enter_context(Clients([host.address for host in hosts[:3]],
                                                     {"HAProxy": (BRIDGE_ADDRESS, 80), **targets}))
            stack.callback(self.cluster.shut_down)
            self.cluster.formed()
            for unit in (haproxy(directory), *(unit for machine in machines for unit in machine.units)):
                stack.enter_context(unit)
            self.stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self.stack.close()

    def violations(self) -> list[str]:
        return [*self.copies.violations(),
                *(f"the address is on two hosts: {address} on {both}"
                  for address in self.addresses for both in self.watch.floating[address].doubled),
                *self.watch.health.violations[:3],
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


def run_rounds(kind: type[Rounds], cluster: Cluster, rounds: int, seed: int) -> Rounds:
    """Each event happens once before any happens again."""
    draw, events = random.Random(seed), list(kind.events)
    names = [name for _ in range(0, rounds, len(events)) for name in draw.sample(events, len(events))]
    with kind(cluster, seed) as run:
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
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32),
                        help="of what happens and when (default: random)")
    parser.add_argument("--compare", type=build_directory, metavar="DIR",
                        help="repeat the rounds with this build, and compare the times")
    options = parser.parse_args()
    if reason := why_unavailable():
        say(f"service_rounds: skipped: it {reason}")
        return 77
    standby_rounds = options.rounds // 2 if options.standby_rounds is None else options.standby_rounds
    repeat = f"--rounds {options.rounds} --standby-rounds {standby_rounds} --seed {options.seed}"
    repeat += f" --compare {options.compare}" if options.compare else ""
    runs: list[Rounds] = []

    def measure(kind: type[Rounds], cluster: Cluster, rounds: int) -> Rounds:
        runs.append(run_rounds(kind, cluster, rounds, options.seed))
        return runs[-1]
    parts = [(Rounds, BUILD, options.rounds), (Rounds, options.compare, options.rounds),
             (StandbyRounds, BUILD, standby_rounds)]
    for kind, build, rounds in filter(all, parts):
        say(f"service_rounds: {rounds} rounds, seed {options.seed}, build {build}")
        cluster = Cluster(3, name="service")
        for node in cluster:
            node.build = build
        run = functools.partial(measure, kind, cluster, rounds)
        if status := run_campaign("service_rounds", cluster, run, repeat):
            return status
    if options.compare and options.rounds:
        say(f"\nThe medians of {BUILD} against {options.compare}:\n\n{comparison(*runs[:2])}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
