"""The playbook of conf/examples/ansible, run by the real Ansible over ssh. The applications give the verdict."""
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator

import members
from harness import ROOT, SLOWDOWN
from hosts import Host, Hosts, expect, sh, wait_until

CONTROLLER = "10.0.0.254"
ANSIBLE = os.environ.get("ANSIBLE_PLAYBOOK", "ansible-playbook")
RUN_S = 900 * SLOWDOWN
SECRETS = re.compile(r"raftd_invite_1|PRIVATE KEY|LS0tLS1CRUdJTi")  # the last one is "-----BEGIN" in base64
# All hosts have the same monotonic clock. The time is read before the report, so no pause makes two copies overlap.
PROGRAM = """#!/usr/bin/python3
import os, socket, time
out, me = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM), f"{socket.gethostname()}/{os.getpid()}"
while "VERSION" != "bad":
    out.sendto(f"NAME VERSION {me} {time.monotonic()}".encode(), "/shared/beats")
    time.sleep(0.01)
raise SystemExit(1)
"""


class Beats:
    """Each active copy of an application reports a hundred times a second."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.rows: list[tuple[str, str, str, float]] = []  # name, version, copy, time
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(str(directory / "beats"))
        (directory / "beats").chmod(0o666)
        threading.Thread(target=self.listen, daemon=True).start()

    def listen(self) -> None:
        while True:
            name, version, copy, at = self.socket.recv(200).decode().split()
            self.rows.append((name, version, copy, float(at)))

    def await_version(self, name: str, version: str) -> str:
        """Returns the host that runs it."""
        seen = len(self.rows)
        return wait_until(lambda: next((row[2].split("/")[0] for row in self.rows[seen:] if row[:2] == (name, version)),
                                       None), 30, f"{name} {version} runs")

    def judge(self, since: float) -> str:
        """No copy may report between two reports of another one."""
        words = []
        for name in sorted({row[0] for row in self.rows}):
            beats = sorted((at, copy) for of, _, copy, at in self.rows[:] if of == name)
            moves = [(old, new) for old, new in zip(beats, beats[1:]) if old[1] != new[1]]
            expect(len(moves) == len({copy for _, copy in beats}) - 1, f"{name} had two active copies: {moves[-5:]}")
            pause = max(new[0] - old[0] for old, new in zip(beats, beats[1:]) if new[0] > since)
            words.append(f"{name}: {sum(new[0] > since for _, new in moves)} moves, longest pause {pause:.2f} s")
        return "; ".join(words)


class Controller:
    """A copy of the example, whose inventory the steps edit. Ansible runs in the network namespace of the hosts."""

    def __init__(self, hosts: Hosts, package: pathlib.Path, renew: Callable[[Host], None]) -> None:
        self.hosts, self.package, self.renew = hosts, package, renew
        self.dir = hosts[0].root.parent / "controller"
        self.listed = hosts[:3]
        self.settings: dict[str, dict[str, object]] = {"raft": {"election_timeout": f"{500 * SLOWDOWN:.0f}ms"}}
        self.versions: dict[str, str] = {}
        self.beats = Beats(hosts[0].shared)
        self.runs = 0
        shutil.copytree(ROOT / "conf/examples/ansible", self.dir)
        shutil.copy(package, self.dir / "raftd.deb")
        shutil.copytree(hosts[0].root / "root/.ssh", self.dir / "ssh")
        sh("ip", "-n", hosts[0].namespace, "address", "add", f"{CONTROLLER}/24", "dev", "raftd-test")

    def write_inventory(self) -> None:
        text = (ROOT / "conf/examples/ansible/inventory.yml").read_text()
        for name, version in self.versions.items():
            (self.dir / f"{name}-{version}").write_text(PROGRAM.replace("NAME", name).replace("VERSION", version))
        programs = {name: f"{name}-{version}" for name, version in self.versions.items()}
        hosts = "".join(f"    {host}: {{ansible_host: {host.address}}}\n" for host in self.listed)
        for old, new in ((r"(    web\d: .*\n)+", hosts),
                         (r"raftd_checks: {}", """raftd_checks: {mail: 'test "$(printf %s x)" = x'}"""),
                         (r"raftd_services: {}", "raftd_services: {mail: {Environment: MODE=live}}"),
                         (r"raftd_settings: {}", f"raftd_settings: {json.dumps(self.settings)}"),
                         (r"raftd_applications: {}", f"raftd_applications: {json.dumps(programs)}")):
            text, count = re.subn(old, new, text)
            expect(count == 1, f"{old} in inventory.yml")
        (self.dir / "inventory.yml").write_text(text)

    @contextlib.contextmanager
    def running(self, *words: str) -> Iterator[subprocess.Popen[bytes]]:
        self.write_inventory()
        self.runs += 1
        ssh = f"-F none -i {self.dir}/ssh/id_ed25519 -o UserKnownHostsFile=/dev/null -o ControlMaster=auto " \
              "-o ControlPersist=10s"
        with self.log().open("w") as log:
            process = subprocess.Popen(
                ["nsenter", f"--net=/run/netns/{self.hosts[0].namespace}", ANSIBLE, "-i", "inventory.yml",
                 "site.yml", "-vvv", "--diff", *words], cwd=self.dir, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                start_new_session=True,
                env={"PATH": "/usr/bin:/bin", "LC_ALL": "C.UTF-8", "ANSIBLE_HOME": f"{self.dir}/home",
                     "ANSIBLE_HOST_KEY_CHECKING": "no", "ANSIBLE_SSH_ARGS": ssh,
                     "ANSIBLE_SSH_CONTROL_PATH_DIR": f"{self.dir}/ssh"})
        try:
            yield process
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        expect(not SECRETS.search(self.log().read_text()), f"{self.log()} has a secret")

    def log(self) -> pathlib.Path:
        return self.dir / f"run{self.runs}.log"

    def run(self, *words: str, failures: int = 0) -> int:
        """Returns the number of changes."""
        with self.running(*words) as process:
            process.wait(RUN_S)
        text = self.log().read_text()
        rows = re.findall(r"^web\d +: ok=\d+ +changed=(\d+) +unreachable=(\d+) +failed=(\d+)", text, re.M)
        errors = "\n".join(re.findall(r"^(?:fatal|failed|ERROR).*(?:\n.*){,40}", text, re.M))
        expect(sum(row[1:] != ("0", "0") for row in rows) == failures and bool(process.returncode) == bool(failures),
               f"{self.log()}: {rows}, status {process.returncode}\n{errors}")
        return sum(int(row[0]) for row in rows)

    def apply(self) -> None:
        """A check foresees a change. After the run, neither a second run nor a check has one."""
        expect(self.run("--check") > 0, f"{self.log()}: the check has foreseen no change")
        expect(self.run() > 0, f"{self.log()}: nothing has changed")
        self.expect_rest()

    def expect_rest(self) -> None:
        before = self.processes()
        expect(self.run() == 0, f"{self.log()}: the second run reports a change")
        expect(self.run("--check") == 0, f"{self.log()}: the check reports a change")
        expect(self.processes() == before, f"the second run has restarted one of {before}")
        members.await_voters(self.listed)
        for name, version in self.versions.items():
            self.beats.await_version(name, version)
        for host in self.listed:
            expect(host.ctl("status")["tls"], f"{host} has no TLS")
            expect(not SECRETS.search(host.run("journalctl", "--all", "-o", "verbose")), f"a secret in {host}'s log")
        expect((self.dir / "ca.key").stat().st_mode & 0o777 == 0o600, "only its owner can read ca.key")

    def processes(self) -> list[str]:
        return [host.show("MainPID") for host in self.listed]

    def leader(self) -> Host:
        name = self.listed[0].ctl("leader")["leader"]["name"]
        return next(host for host in self.hosts if host.name == name)


def form(c: Controller) -> None:
    c.apply()


def first_deploy(c: Controller) -> None:
    c.versions = {"billing": "1", "mail": "1"}
    c.apply()
    expect([c.listed[0].show("Environment", name) for name in c.versions] == ["", "MODE=live"], "raftd_services")


def setting(c: Controller) -> None:
    """One setting needs no restart. The run for the other one is killed in the first host's turn."""
    before = c.processes()
    c.settings["log"] = {"level": "warning"}
    expect(c.run() > 0 and c.processes() == before, "a reload restarts nothing")
    c.settings["http"] = {"listen": ["127.0.0.1:7480", "127.0.0.1:7481"]}
    with c.running():
        host = wait_until(lambda: next((x for x in c.listed if (x.root / "var/lib/raftd-maintain/process").exists()
                                        and x.show("MainPID") not in before), None), 300, "the first restart")
        for each in c.listed:
            each.run("pkill", "-KILL", "-f", "^raftctl maintain", check=False)
    wait_until(lambda: host.show("ActiveState") == "active", 30, f"raftd runs on {host}")
    c.apply()
    for host in c.listed:
        host.run("curl", "-fsS", "127.0.0.1:7481/v1/leader")


def deploy(c: Controller) -> None:
    c.versions["billing"] = "2"
    c.apply()


def bad_version(c: Controller) -> None:
    c.versions["billing"] = "bad"
    c.run(failures=1)
    c.beats.await_version("billing", "2")


def repeat(c: Controller) -> None:
    """The sound host gives up before the failures are forgotten, so it does not try the others again."""
    leader = c.leader()
    term = leader.ctl("leader")["term"]
    c.run(failures=1)
    expect(leader.ctl("leader")["term"] == term, "the leadership has moved")


def roll_back(c: Controller) -> None:
    c.versions["billing"] = "2"
    c.apply()


def worst_day(c: Controller) -> None:
    """The last sound host loses its power. The roll-back fails there, and in the test of the cluster."""
    bad_version(c)
    sound = c.leader()
    sound.end()
    c.versions["billing"] = "2"
    c.run(failures=2)
    c.beats.await_version("billing", "2")
    sound.boot()
    c.run()
    c.expect_rest()


def add(c: Controller) -> None:
    """On web4, an earlier join was interrupted, and its invitation was withdrawn."""
    c.listed = c.hosts[:4]
    c.hosts[3].install()
    c.hosts[0].shell("raftctl invite web4 10.0.0.4 | ssh web4 raftctl join && raftctl remove-server web4")
    (c.hosts[3].root / "etc/raftd/tls/UNFINISHED").write_text("command=join\n")
    expect(c.run("--limit", "web4") > 0, "web4 is added")
    c.expect_rest()


def remove(c: Controller) -> None:
    """The founder goes, while it leads."""
    if c.leader() is not c.hosts[0]:
        c.hosts[0].ctl("transfer", "web1")
    c.listed = c.hosts[1:4]
    c.apply()


def power_loss(c: Controller) -> None:
    """The run fails, and changes nothing: no member is removed while a host of the inventory is missing."""
    leader = c.leader()
    c.listed.sort(key=lambda host: host is not leader)
    leader.end()
    spare = c.listed.pop()
    expect(c.run(failures=1) == 0, f"{c.log()}: a change beside a dead host")
    c.listed.append(spare)


def rebuild(c: Controller) -> None:
    """The host that has lost its power is the first of the inventory."""
    c.renew(c.listed[0])
    c.apply()


def put_back(c: Controller) -> None:
    c.listed = c.hosts[:4]
    c.run()
    c.expect_rest()


def by_hand(c: Controller) -> None:
    """The hosts have the previous release, and form a cluster by the lines of the README."""
    for host in c.listed:
        host.install()
    members.form(c.listed)
    for host in c.listed:
        (host.root / "usr/local/bin/billing").write_text(PROGRAM.replace("NAME", "billing").replace("VERSION", "0"))
        host.shell("chmod +x /usr/local/bin/billing")
        unit = host.run("cat", "/usr/share/doc/raftd/examples/leader-app.service")
        host.unit("billing.service", unit.replace("User=app", "User=nobody").replace("bin/app", "local/bin/billing"))
        host.run("systemctl", "enable", "--now", "billing")
    c.beats.await_version("billing", "0")


def upgrade(c: Controller) -> None:
    c.versions = {"billing": "1"}
    c.apply()
    version = sh("dpkg-deb", "-f", c.package, "Version").strip()
    expect(all(version.startswith(host.ctl("status")["version"]) for host in c.listed), f"all hosts run {version}")


Step = Callable[[Controller], None]
# Each story has new hosts. Its steps build on each other.
STORIES: dict[str, list[Step]] = {
    "new": [form, first_deploy, setting, deploy, bad_version, repeat, roll_back, worst_day, add, remove, power_loss,
            rebuild, put_back],
    "upgrade": [by_hand, upgrade]}


def play(c: Controller, step: Step) -> str:
    began = time.monotonic()
    step(c)
    seen = len(c.beats.rows)
    wait_until(lambda: {row[0] for row in c.beats.rows[seen:]} >= {*c.versions}, 30, "each application runs")
    return f"  {step.__name__:14} {time.monotonic() - began:4.0f} s  {c.beats.judge(began)}"
