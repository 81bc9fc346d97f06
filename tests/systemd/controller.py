"""The role of conf/ansible, run by the real Ansible over ssh, and the reports of its applications."""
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
from collections.abc import Iterator

import images
from harness import SLOWDOWN
from hosts import Host, Hosts, sh, wait_until

CONTROLLER = "10.0.0.254"
ANSIBLE = os.environ.get("ANSIBLE_PLAYBOOK", "ansible-playbook")
DOCS = "usr/share/doc/raftd"
RUN_S = 900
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
            assert len(moves) == len({copy for _, copy in beats}) - 1, f"{name} had two active copies: {moves[-5:]}"
            pause = max((new[0] - old[0] for old, new in zip(beats, beats[1:]) if new[0] > since), default=0)
            words.append(f"{name}: {sum(new[0] > since for _, new in moves)} moves, longest pause {pause:.2f} s")
        return "; ".join(words)


class Controller:
    """A directory outside the checkout, with the example and the collection of the Debian package, which is installed
    by the command of the package's manual. The steps edit the inventory, which begins as that of the example. Ansible
    runs in the network namespace of the hosts."""

    def __init__(self, hosts: Hosts) -> None:
        self.hosts = hosts
        self.dir = hosts[0].root.parent / "controller"
        self.listed = hosts[:3]
        self.settings: dict[str, dict[str, object]] = {"raft": {"election_timeout": f"{500 * SLOWDOWN:.0f}ms"}}
        self.versions: dict[str, str] = {}
        self.vars: dict[str, object] = {}
        self.host_vars: dict[Host, dict[str, object]] = {}
        self.inventory = ""  # in place of all these
        self.beats = Beats(hosts[0].shared)
        self.runs = 0
        self.env = {"PATH": "/usr/bin:/bin", "LC_ALL": "C.UTF-8", "ANSIBLE_HOME": f"{self.dir}/home",
                    "ANSIBLE_COLLECTIONS_PATH": f"{self.dir}/home/collections", "ANSIBLE_HOST_KEY_CHECKING": "no",
                    "ANSIBLE_COLLECTIONS_SCAN_SYS_PATH": "no", "ANSIBLE_SSH_CONTROL_PATH_DIR": f"{self.dir}/ssh",
                    "ANSIBLE_SSH_ARGS": f"-F none -i {self.dir}/ssh/id_ed25519 -o UserKnownHostsFile=/dev/null "
                                        "-o ControlMaster=auto -o ControlPersist=60s"}
        self.installed = self.dir.parent / "package"
        sh("dpkg-deb", "-x", images.package(), self.installed)
        self.example = self.installed / DOCS / "examples/ansible"
        shutil.copytree(self.example, self.dir)
        shutil.copy(images.package(), self.dir / "raftd.deb")
        shutil.copytree(hosts[0].root / "root/.ssh", self.dir / "ssh")
        source = self.from_manual("sh", "ansible-galaxy collection install /").split()[3]
        self.galaxy("install", f"{self.installed}{source}")
        sh("ip", "-n", hosts[0].namespace, "address", "add", f"{CONTROLLER}/24", "dev", "raftd-test")

    def renew(self, host: Host) -> None:
        """The host, which is down, boots with a new system."""
        images.remove_files(host)
        images.give_files(host, self.hosts, images.package())
        shutil.copy(self.dir / "ssh/authorized_keys", host.root / "root/.ssh")
        host.boot()

    def from_manual(self, language: str, beginning: str) -> str:
        """Returns the first block of code in the package's ansible.md that begins with this text."""
        page = (self.installed / DOCS / "ansible.md").read_text()
        return str(re.findall(rf"^```{language}\n({re.escape(beginning)}.*?)^```", page, re.M | re.S)[0])

    def galaxy(self, *words: object) -> None:
        sh("env", "-i", *(f"{key}={value}" for key, value in self.env.items()),
           ANSIBLE.replace("ansible-playbook", "ansible-galaxy"), "collection", *words)

    def program(self, name: str, version: str) -> str:
        (self.dir / f"{name}-{version}").write_text(PROGRAM.replace("NAME", name).replace("VERSION", version))
        return f"{self.dir}/{name}-{version}"

    def write_inventory(self) -> None:
        """A variable that is None is left out."""
        import yaml  # type: ignore[import]  # it comes with Ansible
        group = yaml.safe_load((self.example / "inventory.yml").read_text())["raftd"]
        group["hosts"] = {host.name: self.host_vars.get(host, {}) | {"ansible_host": host.address}
                          for host in self.listed}
        group["vars"] |= {"raftd_checks": {"mail": 'test "$(printf %s x)" = x'}, "raftd_settings": self.settings,
                          "raftd_services": {"mail": {"Environment": "MODE=live"}},
                          "raftd_applications": {name: self.program(name, x) for name, x in self.versions.items()},
                          **self.vars}
        group["vars"] = {key: value for key, value in group["vars"].items() if value is not None}
        (self.dir / "inventory.yml").write_text(self.inventory or json.dumps({"raftd": group}, indent=1))

    @contextlib.contextmanager
    def running(self, *words: str) -> Iterator[subprocess.Popen[bytes]]:
        self.write_inventory()
        self.runs += 1
        with self.log().open("w") as log:
            process = subprocess.Popen(
                ["nsenter", f"--net=/run/netns/{self.hosts[0].namespace}", ANSIBLE, "-i", "inventory.yml",
                 "site.yml", "-vvv", "--diff", *words], cwd=self.dir, stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, start_new_session=True, env=self.env)
        try:
            yield process
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        assert not SECRETS.search(self.log().read_text()), f"{self.log()} has a secret"
        assert not re.search(r"PUT .*AnsiballZ_command", self.log().read_text()), \
            f"{self.log()}: the arguments of a command were in a temporary file"

    def log(self) -> pathlib.Path:
        return self.dir / f"run{self.runs}.log"

    def run(self, *words: str, failures: int = 0, says: str = "", seconds: float = RUN_S) -> int:
        """Returns the number of changes. `says` is a pattern for one of its messages."""
        with self.running(*words) as process:
            process.wait(seconds * SLOWDOWN)
        text = self.log().read_text()
        rows = re.findall(r"^\S+ +: ok=\d+ +changed=(\d+) +unreachable=(\d+) +failed=(\d+)", text, re.M)
        errors = "\n".join(re.findall(r"^(?:fatal|failed|ERROR).*(?:\n.*){,40}", text, re.M))
        assert sum(row[1:] != ("0", "0") for row in rows) == failures and bool(process.returncode) == bool(failures), \
            f"{self.log()}: {rows}, status {process.returncode}\n{errors}"
        assert not says or re.search(f'"msg": ".*{says}', text), f"{self.log()} does not say {says}\n{errors}"
        return sum(int(row[0]) for row in rows)

    def refuses(self, says: str) -> None:
        assert self.run(failures=1, says=says) == 0, f"{self.log()}: a change before the refusal"

    def apply(self) -> None:
        """A check foresees a change. After the run, neither a second run nor a check has one."""
        assert self.run("--check") > 0, f"{self.log()}: the check has foreseen no change"
        assert self.run() > 0, f"{self.log()}: nothing has changed"
        self.expect_rest()

    def expect_rest(self) -> None:
        before = self.processes()
        assert self.run() == 0, f"{self.log()}: the second run reports a change"
        assert self.run("--check") == 0, f"{self.log()}: the check reports a change"
        assert self.processes() == before, f"the second run has restarted one of {before}"
        self.await_members()
        for name, version in self.versions.items():
            self.beats.await_version(name, version)
        for host in self.listed:
            assert host.ctl("status")["tls"], f"{host} has no TLS"
            assert not SECRETS.search(host.run("journalctl", "--all", "-o", "verbose")), f"a secret in {host}'s log"
        assert (self.dir / "ca.key").stat().st_mode & 0o777 == 0o600, "only its owner can read ca.key"

    def await_members(self) -> None:
        for host in self.listed:
            wait_until(lambda: sorted((x["id"], x["role"], x["connected"]) for x in host.ctl("status")["members"])
                       == sorted((x.id(), self.role_of(x), True) for x in self.listed), 60, f"{host} sees the members")

    def role_of(self, host: Host) -> str:
        return "learner" if self.host_vars.get(host, {}).get("raftd_learner") else "voter"

    def processes(self, *units: str) -> list[str]:
        return [host.show("MainPID", unit) for host in self.listed for unit in units or ["raftd"]]

    def leader(self) -> Host:
        name = self.listed[0].ctl("leader")["leader"]["name"]
        return next(host for host in self.hosts if host.name == name)
