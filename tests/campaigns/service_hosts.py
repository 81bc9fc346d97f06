"""The hosts of service_rounds.py and calm_holder.py: their services, and their faults."""
import contextlib
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence

import lib_path  # noqa: F401
import shipped
from copies import Copies
from harness import ELECTION_TIMEOUT_S, RAFTD, Node, wait_until
from lan import Host
from service_clients import DNS_PORT, HTTP_PORT, LOCK, WEB_PORT, Copy
from unit import Unit

TTL_S = 6 * ELECTION_TIMEOUT_S
EXEC_STOP_S = 0.5  # as in conf/examples/lock-address.conf
ADDRESS, KEEPALIVED_ADDRESS = "10.0.0.100", "10.0.0.200"
FLOATING = {"address": ADDRESS, "IPv6": "fd00::100",  # by the name of the client
            "keepalived": KEEPALIVED_ADDRESS, "keepalived IPv6": "fd00::120"}
CHECK = f"{shutil.which('curl')} -fs --noproxy 127.0.0.1 -o /dev/null http://127.0.0.1:{WEB_PORT}/"
CHECK_OPTIONS = {"check": CHECK, "check-interval": "1s", "check-timeout": "1s", "check-failures": "2"}
WEB = f'exec {sys.executable} -IS {pathlib.Path(__file__).with_name("service_web.py")} "$0" "$began"'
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
FAST_ELECTIONS = {"raft.election_timeout": "200ms", "raft.heartbeat_interval": "40ms"}  # for a TTL of 1 s
LONG_TTL_S = 3  # below it, a filter silences the addresses
NICE = -15  # as in conf/raftd.service.in and conf/examples/lock-app.service


def web_server(host: Host, directory: pathlib.Path, first: str = ":") -> list[object]:
    return ["bash", "-c", f"began=$EPOCHREALTIME; {first}; {WEB}", host.number, directory]


class Machine:
    """A host and its services. The first unit has the address: it is raftctl's or keepalived's."""

    def __init__(self, host: Host, units: list[Unit], node: Node | None = None, copies: Copies | None = None) -> None:
        self.host, self.units, self.node, self.copies = host, units, node, copies
        self.refreshes_s = 0.0  # for at least this long after a cut, raftctl still refreshes its addresses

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


def raftctl_unit(host: Host, node: Node, *options: object, ttl_s: float = TTL_S,
                 prefix: Sequence[str] = ()) -> Unit:
    """It also puts the node on that host."""
    node.network = host.holder.pid
    node.address, node.http = f"{host.address}:7400", f"{host.address}:{HTTP_PORT}"
    node.options["dns.listen"] = f"{host.address}:{DNS_PORT}"
    words = node.command("lock", LOCK, "--ttl", f"{ttl_s:g}s", "--value", f"{host.address}:{WEB_PORT}",
                         *options, as_json=False)
    return Unit([*prefix, *host.inside, *words], node.dir / "unit.log", EXEC_STOP_S)


def urgent_machine(host: Host, node: Node, copies: Copies, ttl_s: int) -> Machine:
    """The web server under the lock, with both addresses. raftd and raftctl have the priority of the shipped units."""
    nice = ["nice", "-n", str(NICE - os.getpriority(os.PRIO_PROCESS, 0))]
    node.program = node.dir / "raftd"
    node.program.write_text(f'#!/bin/sh\nexec {shlex.join([*nice, str(RAFTD)])} "$@"\n')
    node.program.chmod(0o755)
    node.options.update(FAST_ELECTIONS if ttl_s == 1 else {})
    unit = raftctl_unit(host, node, "--address", f"{ADDRESS}/24", "--address", f"{FLOATING['IPv6']}/64",
                        "--", *web_server(host, copies.directory, copies.prologue),
                        ttl_s=ttl_s, prefix=[*nice, "chrt", "--reset-on-fork", "--other", "0"])
    machine = Machine(host, [unit], node, copies)
    machine.refreshes_s = 0.65 * ttl_s if ttl_s < LONG_TTL_S else 0
    return machine


def web_unit(host: Host, directory: pathlib.Path) -> Unit:
    return Unit([*host.inside, *web_server(host, directory)], directory / "web.log")


def write_keepalived_conf(host: Host, directory: pathlib.Path, preemption: str = "nopreempt", more: str = "") -> None:
    (directory / "keepalived.conf").write_text(KEEPALIVED_CONF.format(
        check=CHECK, host=host, address=KEEPALIVED_ADDRESS, priority=250 - 25 * host.number, preemption=preemption,
        more=more))


def keepalived_machine(host: Host, directory: pathlib.Path) -> Machine:
    """The web server runs on each host."""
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
    example = shipped.example("haproxy-lock.cfg").read_text()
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


@contextlib.contextmanager
def cut_off_and_killed(machine: Machine, copy: Copy) -> Iterator[None]:
    """Its kernel runs on. The processes end late, so that it keeps the addresses beyond the lease."""
    with cut_off(machine, copy):
        time.sleep(machine.refreshes_s)
        with all_killed(machine, copy):
            yield


@contextlib.contextmanager
def cut_off_and_frozen(machine: Machine, copy: Copy) -> Iterator[None]:
    with cut_off(machine, copy):
        time.sleep(machine.refreshes_s)
        with all_frozen(machine, copy):
            yield


Fault = Callable[[Machine, Copy], contextlib.AbstractContextManager[None]]


def without_filters(fault: Fault) -> Fault:
    """The fault has to leave no process that could attach the filters again."""
    @contextlib.contextmanager
    def unfiltered(machine: Machine, copy: Copy) -> Iterator[None]:
        with fault(machine, copy):
            for interface in machine.host.ports if machine.node else ():
                subprocess.run([*machine.host.inside, "tc", "filter", "del", "dev", interface, "egress"], check=True)
            yield
    return unfiltered
