"""Containers with a Debian and its systemd, and what all tests do with them."""
import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time
import typing
from collections.abc import Callable, Iterator

import harness
from harness import SLOWDOWN, Found


def wait_until(predicate: Callable[[], Found | None], seconds: float, what: str) -> Found:
    """Each question starts a process in a container, so these tests poll less often than the others."""
    return harness.wait_until(predicate, seconds, what, poll_s=0.1)


def sh(*words: object, timeout: float = 300, cwd: pathlib.Path | None = None) -> str:
    done = subprocess.run([*map(str, words)], capture_output=True, text=True, check=False, timeout=timeout,
                          stdin=subprocess.DEVNULL, cwd=cwd)
    assert done.returncode == 0, f"{' '.join(map(str, words))}: {done.returncode} {done.stdout} {done.stderr}"
    return done.stdout


def own_cgroups() -> Iterator[pathlib.Path]:
    """The cgroups of this process, as directories. Not cpuset: systemd does not use it as a hierarchy of its own."""
    top = pathlib.Path("/sys/fs/cgroup")
    for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines():
        _, name, path = line.split(":", 2)
        name = name.removeprefix("name=")
        if not name and not (top / "cgroup.controllers").exists():
            name = "unified"
        folder = top / name / path.strip("/")
        if name != "cpuset" and folder.exists():
            yield folder


class Host:
    """One container, in the network namespace of the run. It has the name and the address that the README uses."""

    def __init__(self, number: int, directory: pathlib.Path, namespace: str, image: pathlib.Path) -> None:
        self.number = number
        self.name = f"web{number}"
        self.address = f"10.0.0.{number}"
        self.image = image  # its files at its first boot
        self.root = directory / self.name
        self.shared = directory / "shared"  # all hosts have it as /shared
        self.console = directory / f"{self.name}.console"
        self.namespace = namespace
        self.process: subprocess.Popen[bytes] | None = None
        self.init = ""  # its process id on this system
        self.cgroups: list[pathlib.Path] = []

    def __repr__(self) -> str:
        return self.name

    def boot(self) -> None:
        self.shared.mkdir(exist_ok=True)
        with self.console.open("a") as console:
            process = self.process = subprocess.Popen(
                [*self.in_cgroup(), "nsenter", f"--net=/run/netns/{self.namespace}", "systemd-nspawn", "--quiet",
                 "--register=no", *(["--keep-unit"] if self.cgroups else []), f"--directory={self.root}",
                 f"--machine=rd{os.getpid()}-{self.number}", f"--hostname={self.name}", "--boot",
                 f"--bind={self.shared}:/shared",
                 "--network-bridge=raftd-test", "--system-call-filter=bpf", "--console=pipe"],
                stdin=subprocess.DEVNULL, stdout=console, stderr=subprocess.STDOUT,
                env={**os.environ, "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY": "1"})  # as on a host, whatever this system has
        self.init = wait_until(lambda: self.find_init(process), 20, f"{self.name} has an init")
        self.run("ip", "address", "add", f"{self.address}/24", "dev", "host0")
        self.run("ip", "link", "set", "host0", "up")
        wait_until(lambda: self.run("systemctl", "is-system-running", check=False).strip() in ("running", "degraded"),
                   30, f"{self.name} has booted")

    def reboot(self) -> None:
        assert self.process
        self.run("systemctl", "--no-block", "poweroff", check=False)
        self.process.wait(60 * SLOWDOWN)
        self.end()
        self.boot()

    def in_cgroup(self) -> list[str]:
        """Without a systemd that gives each container its own scope, make a cgroup for it in each hierarchy, below that
        of this process. Otherwise the containers would stop each other's services."""
        if pathlib.Path("/run/systemd/system").exists():
            return []
        self.cgroups = [folder / f"{self.name}-{os.getpid()}" for folder in own_cgroups()]
        nice = os.nice(0)  # a cgroup has the weight of one process, whatever the nice values in it
        for folder in self.cgroups:
            folder.mkdir(exist_ok=True)
            for name, weight in (("cpu.shares", round(1024 / 1.25 ** nice)), ("cpu.weight.nice", nice)):
                if (folder / name).exists():
                    (folder / name).write_text(str(weight))
        enter = "".join(f'echo $$ >"{folder}/cgroup.procs" && ' for folder in self.cgroups)
        return ["sh", "-c", f'{enter}exec "$@"', "sh"]

    def find_init(self, process: subprocess.Popen[bytes]) -> str:
        assert process.poll() is None, f"systemd-nspawn has ended: see {self.console}"
        children = pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split()
        for pid in children:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # a helper that has ended
                if pathlib.Path(f"/proc/{pid}/comm").read_text() == "systemd\n":
                    return pid
        return ""

    def command(self, *words: object) -> list[str]:
        return ["nsenter", "-t", self.init, "-m", "-u", "-i", "-n", "-p", "--", "env", "-i", "LC_ALL=C.UTF-8",
                "DEBIAN_FRONTEND=noninteractive", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
                *map(str, words)]

    def run(self, *words: object, check: bool = True) -> str:
        done = subprocess.run(self.command(*words), capture_output=True, text=True, check=False, timeout=180,
                              stdin=subprocess.DEVNULL)
        assert done.returncode == 0 or not check, \
            f"{self.name}: {' '.join(map(str, words))}: {done.returncode} {done.stdout} {done.stderr}"
        return done.stdout

    def shell(self, commands: str) -> str:
        """Run commands as an operator types them. Each part of a pipe has to succeed. Returns all that they print."""
        return self.run("bash", "-e", "-o", "pipefail", "-c", f"exec 2>&1\n{commands}")

    def fails(self, commands: str) -> str:
        """The same for commands that have to fail."""
        return self.shell(f"! {{ {commands}; }}")

    def install(self) -> str:
        return self.run("dpkg", "-i", "/root/raftd.deb")

    def modes(self, *paths: str) -> list[str]:
        return self.run("stat", "-c", "%U:%G %a", *paths).splitlines()

    def ctl(self, *words: object, check: bool = True) -> typing.Any:
        out = self.run("raftctl", "--json", "--timeout", "30s", *words, check=check)
        return json.loads(out) if out else None

    def show(self, key: str, unit: str = "raftd") -> str:
        return self.run("systemctl", "show", "--value", "-p", key, unit).strip()

    def kill(self, name: str) -> None:
        self.run("sh", "-c", f"kill -{name} {self.show('MainPID')}")

    def id(self) -> int:
        written = re.findall(r"^id = (\d+)$", self.conf().read_text(), re.M)
        return int(written[0] if written else self.ctl("status")["node"]["id"])

    def conf(self) -> pathlib.Path:
        return self.root / "etc/raftd/raftd.conf"

    def edit(self, *changes: tuple[str, str]) -> None:
        """Replace (old, new) in the configuration. Each old text has to occur once."""
        text = self.conf().read_text()
        for old, new in changes:
            assert text.count(old) == 1, f"{old!r} in raftd.conf"
            text = text.replace(old, new)
        self.conf().write_text(text)

    def list_applications(self, *names: str) -> None:
        """Sets [cluster] applications in the configuration."""
        self.edit(("#applications = ", f"applications = {', '.join(names)}\n#"))

    def unit(self, name: str, text: str) -> None:
        file = self.root / "etc/systemd/system" / name
        file.parent.mkdir(exist_ok=True)
        file.write_text(text)
        self.run("systemctl", "daemon-reload")

    def journal(self, unit: str = "raftd") -> str:
        self.run("journalctl", "--sync")  # journald may not have read the last lines yet
        return self.run("journalctl", "-u", unit, "-o", "cat")

    def end(self) -> None:
        """As a power cut."""
        if self.init and self.process and self.process.poll() is None:
            os.kill(int(self.init), signal.SIGKILL)  # with all of its namespace
        self.init = ""
        if self.process:
            self.process.terminate()
            self.process.wait(20)
        for cgroup in self.cgroups:
            for folder, _, _ in os.walk(cgroup, topdown=False):
                with contextlib.suppress(OSError):  # what is still in use is left to the kernel
                    os.rmdir(folder)


Hosts = list[Host]


def on_each(hosts: Hosts, work: Callable[[Host], object]) -> None:
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(work, hosts))


def allow_ssh(hosts: Hosts) -> None:
    """Root on each host may log in as root on the others."""
    hosts[0].run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "/root/.ssh/id_ed25519")
    own = hosts[0].root / "root/.ssh"
    (own / "known_hosts").write_text("".join(
        f"{host.name} {(host.root / 'etc/ssh/ssh_host_ed25519_key.pub').read_text()}" for host in hosts))
    shutil.copy(own / "id_ed25519.pub", own / "authorized_keys")
    for host in hosts[1:]:
        shutil.copytree(own, host.root / "root/.ssh", dirs_exist_ok=True)


@contextlib.contextmanager
def bridge() -> Iterator[str]:
    """A bridge in a network namespace, so that it does not affect this system."""
    name = f"raftd-test-{os.getpid()}"
    sh("ip", "netns", "add", name)
    try:
        for words in (["add", "raftd-test", "type", "bridge"], ["set", "raftd-test", "up"], ["set", "lo", "up"]):
            sh("ip", "-n", name, "link", *words)
        yield name
    finally:
        sh("ip", "netns", "delete", name)


class Load:
    """Writes through these hosts while the `with` block runs. No write may fail."""

    def __init__(self, hosts: Hosts) -> None:
        self.hosts = hosts
        self.benches: list[tuple[Host, str, subprocess.Popen[str]]] = []

    def __enter__(self) -> "Load":
        bench = "echo $$; exec raftctl --json --timeout 30s bench --clients 4 --duration 10m --keep"
        for host in self.hosts:
            process = subprocess.Popen(host.command("sh", "-c", bench), stdin=subprocess.DEVNULL,
                                       stdout=subprocess.PIPE, text=True)
            assert process.stdout
            self.benches.append((host, process.stdout.readline().strip(), process))
        time.sleep(1)
        return self

    def __exit__(self, error: object, *_details: object) -> None:
        time.sleep(1)
        ended = [host.name for host, _, process in self.benches if process.poll() is not None]
        for host, pid, _ in self.benches:
            host.run("sh", "-c", f"kill -INT {pid}", check=False)
        answers = [json.loads(process.communicate(timeout=60)[0]) for _, _, process in self.benches]
        if not error:
            assert not ended, f"the load on {ended} ended early: {answers}"
            assert all(x["errors"] == 0 and x["ops"] > 0 for x in answers), answers
