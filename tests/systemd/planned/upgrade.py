"""A cluster of the previous release is upgraded by the steps of the changelog, and taken back."""
import re
import shutil
from collections.abc import Callable
from pathlib import Path

from harness import SLOWDOWN
from hosts import Host, Hosts, expect, on_each, wait_until
from planned import kinds, rounds, steps
from planned.campaigns import Case, on_all
from planned.cluster import Cluster
from planned.kinds import write
from planned.rounds import Result, Round, Trial
from planned.terminal import TURN_S, Act, type_line
from stories import ENABLED

Package = Callable[[], Path]

API_IS_OPEN = "listen = 127.0.0.1:2379\nopen = yes\n"
API_ALLOWS = "listen = 127.0.0.1:2379\nallow = nobody\n"
NODE_IS_OPEN = "[node]\nopen = yes\n"
NO_BARRIER = {"raftd-lock@store.service.d/barrier.conf": "[Service]\nEnvironment=RAFTCTL_BARRIER=none\n"}
CHECKED_APPLICATIONS = "patroni", "lavinmq"
SLACK_S = 2 * SLOWDOWN  # by which a move during the upgrade may take longer than an earlier one


def install(cluster: Cluster, package: Package) -> None:
    def on(host: Host) -> None:
        shutil.copy(file, host.root / "root/raftd.deb")
        host.install()

    file = package()
    on_each(cluster.members, on)


def change_release(cluster: Cluster, package: Package) -> Round:
    """The steps of docs/upgrading.md, which also lead back."""
    cluster.members[0].shell("raftctl health --tolerates 1; raftctl backup /var/backups/raftd.backup")
    install(cluster, package)
    on_each(cluster.members, lambda host: host.shell("raftd --check-config; raftctl health --tolerates 1"))
    return Round(on_all(steps.UPGRADE, cluster.members))


def clean_up(cluster: Cluster) -> Round:
    """Makes steps 5 and 6 of the changelog. A further rolling restart then relies on the package's own checks."""
    def on(host: Host) -> None:
        unit = host.root / "etc/systemd/system" / kinds.Exec.unit
        text = unit.read_text()
        for old, new in (" --grace 4s", ""), ("TimeoutStopSec=30s", "TimeoutStopSec=90s"):
            expect(old in text, f"{unit} lacks {old!r}")
            text = text.replace(old, new)
        unit.write_text(text)
        host.run("systemctl", "daemon-reload")
        host.run("rm", *(f"/etc/raftd/maintain.d/{name}" for name in CHECKED_APPLICATIONS))

    on_each(cluster.members, on)
    return Round(on_all(steps.UPGRADE, cluster.members))


def downgrade(cluster: Cluster, previous: Package) -> Round:
    """The previous release runs no check by default, so its manual is followed again before the restart."""
    restart = change_release(cluster, previous)
    for name in CHECKED_APPLICATIONS:
        for host in cluster.members:
            kinds.follow_page(host, name)
            expect((host.root / "etc/raftd/maintain.d" / name).exists(), f"{host} has no check for {name}")
    return restart


def with_all_applications(new: Package, previous: Package) -> list[Case]:
    return [Case("upgrade", "", lambda cluster: change_release(cluster, new)),
            Case("clean-up", "", clean_up),
            Case("way back", "", lambda cluster: downgrade(cluster, previous))]


# ---- A cluster that the new release refuses as it is ----

class DiskStore(kinds.Store):
    """Its mount unit names a block device, and it has no barrier. A helper of mount(8) stands in for the driver."""

    def install(self, host: Host) -> None:
        super().install(host)
        write(host, {"srv-store.mount": f"[Mount]\nWhat=/dev/shared\nWhere={self.MOUNT}\nType=shared\n",
                     "/usr/sbin/mount.shared": '#!/bin/sh\nexec mount --bind /shared/disk "$2"\n'})
        (host.root / "usr/sbin/mount.shared").chmod(0o755)


class LocalWriter:
    """On each host, the user nobody writes a key through the loopback port, and logs each answer."""
    unit = "writer.service"
    SCRIPT = """import socket, time, urllib.request
while True:
    try:
        url = f"http://127.0.0.1:2379/v1/keys/load/{socket.gethostname()}"
        print(urllib.request.urlopen(urllib.request.Request(url, b"1", method="PUT"), timeout=30).status, flush=True)
    except OSError as error:
        print(getattr(error, "code", "no answer"), flush=True)
    time.sleep(0.1)
"""

    def __init__(self, hosts: Hosts) -> None:
        self.hosts = hosts

    def install(self, host: Host) -> None:
        write(host, {"/usr/local/bin/writer.py": self.SCRIPT,
                     self.unit: "[Service]\nUser=nobody\nExecStart=python3 /usr/local/bin/writer.py\n"
                                f"StandardOutput=append:/shared/writer-{host}.log\n{ENABLED}"})

    def answers(self) -> dict[Host, list[str]]:
        return {host: (host.shared / f"writer-{host}.log").read_text().splitlines() for host in self.hosts}


def applications(hosts: Hosts) -> list[kinds.Kind]:
    return [DiskStore(hosts), kinds.Exec(hosts)]


def open_loopback_port(host: Host) -> None:
    host.edit(("#listen = 127.0.0.1:2379\n", "listen = 127.0.0.1:2379\n"))


def edit_all(cluster: Cluster, old: str, new: str) -> None:
    for host in cluster.members:
        host.edit((f"\n{old}", f"\n{new}"))


def write_units(cluster: Cluster, files: dict[str, str]) -> None:
    for host in cluster.members:
        write(host, files)
    on_each(cluster.members, lambda host: host.run("systemctl", "daemon-reload"))


def expect_refusal(cluster: Cluster, words: str) -> None:
    """This host holds neither the lock nor the leadership. --force does not override the refusal."""
    busy = [kind.place() for kind in cluster.kinds.values()]
    host = next(host for host in cluster.members if host not in busy)
    for line in steps.UPGRADE.lines[0], steps.UPGRADE.lines[0].replace(" -- ", " --force -- "):
        outcome = type_line(host, line, TURN_S)
        expect(outcome.status == 125 and words in outcome.output, f"no refusal with {words!r}: {outcome}")
    drains = [line for line in host.journal("raftd").splitlines() if re.search(r"\bdrain", line)]
    expect(not drains, f"{host} was drained: {drains}")


class Upgrade:
    """Each step continues with the cluster that the previous one has left."""

    def __init__(self, new: Package, previous: Package) -> None:
        self.new, self.previous = new, previous
        self.planned_s: dict[str, float] = {}

    def measure_moves(self, cluster: Cluster, result: Result) -> None:
        writer = LocalWriter(cluster.members)
        for host in cluster.members:
            writer.install(host)
            host.shell(f"systemctl daemon-reload; systemctl enable --now {writer.unit}")
        moves = [step for step in steps.STEPS if step.name in ("step-down", "step-down --lock")]
        host = cluster.members[0]
        rounds.disturb(cluster, Round([Act(step, host, host) for step in moves], in_turn=True), result)
        self.planned_s = {name: kind.record.gap_s for name, kind in cluster.kinds.items()}

    def skip_steps(self, cluster: Cluster, result: Result) -> None:
        """The unit `remote` has a command line whose quotes systemctl does not show."""
        command = "raftctl lock remote -- sh -c 'systemctl start dbus; exec sleep 1d'"
        write_units(cluster, {"remote.service": f"[Service]\nExecStart={command}\n"})
        on_each(cluster.members, lambda host: host.run("systemctl", "start", "remote"))
        places = {name: kind.place() for name, kind in cluster.kinds.items()}
        install(cluster, self.new)
        write_units(cluster, NO_BARRIER)
        edit_all(cluster, "listen = 127.0.0.1:2379\n", API_IS_OPEN)
        expect_refusal(cluster, "RAFTCTL_UNSUPERVISED")
        on_each(cluster.members, lambda host: host.run("systemctl", "stop", "remote"))
        write_units(cluster, dict.fromkeys(NO_BARRIER, "[Service]\n"))
        expect_refusal(cluster, "RAFTCTL_BARRIER")
        write_units(cluster, NO_BARRIER)
        edit_all(cluster, API_IS_OPEN, "listen = 127.0.0.1:2379\n")
        expect_refusal(cluster, "open = yes")
        rounds.judge_moves(cluster, Round([]), places, result)
        install(cluster, self.previous)

    def restart(self, cluster: Cluster, round_: Round, result: Result) -> None:
        def has_written() -> bool:
            return all(lines[-1] == "200" and len(lines) > ended[host] for host, lines in writer.answers().items())

        writer = LocalWriter(cluster.members)
        rounds.disturb(cluster, round_, result)
        ended = {host: len(lines) for host, lines in writer.answers().items()}
        wait_until(has_written, 30, "each local client writes")
        result.add(2, (f"the local client on {host} was refused" for host, lines in writer.answers().items()
                       if {"401", "403", "421"} & {*lines}))
        result.add(2, (f"{name} was down for {kind.record.gap_s:.1f} s, but a planned move has taken {usual_s:.1f} s"
                       for name, kind in cluster.kinds.items()
                       if kind.record.gap_s > (usual_s := self.planned_s[name]) + SLACK_S))

    def upgrade(self, cluster: Cluster, result: Result) -> None:
        edit_all(cluster, "listen = 127.0.0.1:2379\n", API_IS_OPEN)
        edit_all(cluster, "[cluster]\n", "[cluster]\nname = prod\n")
        write_units(cluster, NO_BARRIER)
        self.restart(cluster, change_release(cluster, self.new), result)

    def add_new_settings(self, cluster: Cluster, result: Result) -> None:
        def lists_open_port() -> bool:
            return any(x["code"] == "peer_port_open" for x in cluster.members[0].ctl("status")["problems"])

        wait_until(lists_open_port, 30, "the open port is a problem")
        edit_all(cluster, API_IS_OPEN, API_ALLOWS)
        edit_all(cluster, "[node]\n", NODE_IS_OPEN)
        self.restart(cluster, Round(on_all(steps.UPGRADE, cluster.members)), result)
        wait_until(lambda: not lists_open_port(), 30, "the problem has ended")

    def go_back(self, cluster: Cluster, result: Result) -> None:
        edit_all(cluster, API_ALLOWS, API_IS_OPEN)
        edit_all(cluster, NODE_IS_OPEN, "[node]\n")
        self.restart(cluster, change_release(cluster, self.previous), result)

    def observe(self, cluster: Cluster, result: Result) -> None:
        for title, step in (("planned moves", self.measure_moves), ("skipped steps", self.skip_steps),
                            ("the changelog's steps", self.upgrade), ("the new settings", self.add_new_settings),
                            ("the way back", self.go_back)):
            for kind in cluster.kinds.values():
                kind.record.begin()
            step(cluster, result)
            result.details.append(f"{title}: {', '.join(rounds.moves_of(cluster)) or 'no move'}")
            cluster.await_standbys()


def with_refusals(new: Package, previous: Package) -> list[Case]:
    return [Case("refusals", "", lambda _: Trial("", Upgrade(new, previous).observe))]
