"""What a program with hosts needs before its tests: a package, a minimal Debian, and containers that run it."""
import contextlib
import hashlib
import os
import pathlib
import platform
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator

from harness import ROOT
from hosts import Host, Hosts, bridge, expect, say, sh
from releases import PREVIOUS

IN_HOSTS = ["systemd-sysv", "dbus", "iproute2", "openssh-client", "openssh-server", "sudo", "procps", "curl",
            "redis-server", "nginx", "postgresql", "needrestart", "rpm", "keepalived", "python3"]
SERVICES = ("redis-server", "nginx", "postgresql", "keepalived")  # Debian enables them. Here the tests do that


def own_release() -> str:
    return platform.freedesktop_os_release().get("VERSION_ID", "")


def releases() -> dict[str, str]:
    """The number of each release that raftd is tested on, by that number and by its name."""
    pairs = re.findall(r"\[(\d+)\]=(\w+)", (ROOT / "scripts/packages").read_text())
    return {word: number for number, name in pairs for word in (number, name)}


def default_release() -> str:
    return own_release() if own_release() in releases() else "12"


def build_package(release: str) -> pathlib.Path:
    """Build the package as users of that release do."""
    command: list[object] = [ROOT / "scripts/build-deb", "--again"]
    tree = ROOT
    if release != own_release():
        command = [ROOT / "scripts/in-debian", release, "scripts/build-deb", "--again"]
        tree = ROOT / f"build-debian{release}/raftd"
    say(f"building the package: about a minute at first, with the output in {tree}/build/deb/build.log")
    sh(*command, timeout=1200)
    return next((tree / "build/deb").glob("raftd_*.deb"))


def previous_package(release: str) -> pathlib.Path:
    """The previous release of raftd for this release of Debian. It is built once, from the git history."""
    commit = PREVIOUS.commit
    package = ROOT / f"build/upgrade/{commit}-debian{release}.deb"
    if not package.exists():
        package.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=package.parent) as tree:
            sh("git", "-c", f"safe.directory={ROOT}", "archive", f"--output={tree}/source.tar", commit, cwd=ROOT)
            sh("tar", "-C", tree, "-xf", f"{tree}/source.tar")
            sh(*([] if release == own_release() else ["scripts/in-debian", release]), "scripts/build-deb",
               cwd=pathlib.Path(tree), timeout=1200)
            next(pathlib.Path(tree).glob("build*/**/raftd_*.deb")).rename(package)
    return package


def minimal_debian(release: str, package: pathlib.Path, more: list[str], tar: pathlib.Path | None,
                   previous: pathlib.Path | None = None) -> pathlib.Path:
    """The files of a host, with all that the package and the previous release depend on, and with more packages."""
    depends = ", ".join(sh("dpkg-deb", "-f", each, "Depends") for each in dict.fromkeys([package, previous]) if each)
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "raftd")
    tar = tar or cache / f"debian{release}-{hashlib.sha256(f'{depends} {more}'.encode()).hexdigest()[:12]}.tar"
    if not tar.exists():
        say(f"making a minimal Debian {release} in {tar}: about a minute, once")
        tar.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=tar.parent) as unfinished:
            names = sorted({*re.findall(r"(?:^|, )([a-z0-9.+-]+)", depends), *more})
            sh(ROOT / "scripts/make-debian", release, f"{unfinished}/{tar.name}", *names, timeout=1200)
            os.rename(f"{unfinished}/{tar.name}", tar)
    return tar


def prepare(hosts: Hosts, tar: pathlib.Path, package: pathlib.Path, more: list[str]) -> None:
    """The files of the hosts. They know each other's names, and have the package."""
    names = "".join(f"{host.address} {host.name}\n" for host in hosts)
    for host in hosts:
        host.root.mkdir()
        sh("tar", "-C", host.root, "-xf", tar)
        for name in {*SERVICES} & {*more}:
            link = host.root / f"etc/systemd/system/multi-user.target.wants/{name}.service"
            expect(link.is_symlink(), f"{tar} has no {name}; delete it, and it is made anew")
            link.unlink()
        (host.root / "etc/hostname").write_text(f"{host.name}\n")
        (host.root / "etc/hosts").write_text("127.0.0.1 localhost\n" + names)
        shutil.copy(package, host.root / "root/raftd.deb")
        for pattern in ("raftd-*.tar.gz", "raftd-*.rpm"):
            for file in host.root.parent.glob(pattern):
                shutil.copy(file, host.root / "root")


@contextlib.contextmanager
def booted(count: int, directory: pathlib.Path, tar: pathlib.Path, package: pathlib.Path,
           more: list[str]) -> Iterator[Hosts]:
    with bridge() as namespace, contextlib.ExitStack() as stack:
        hosts = [Host(number, directory, namespace) for number in range(1, count + 1)]
        prepare(hosts, tar, package, more)
        for host in hosts:
            stack.callback(host.end)
            host.boot()
        yield hosts


def has_packages(packages: str) -> bool:
    """Of this list in scripts/packages. Installs those that are missing, or says why it cannot."""
    script = f'. "${{0%/*}}/common" && need_packages "${{{packages}[@]}}"'
    return subprocess.run(["bash", "-c", script, pathlib.Path(sys.argv[0]).resolve()], check=False).returncode == 0


def run_program(run: Callable[[pathlib.Path], int], keeps_directory: bool, packages: str = "packages_systemd") -> int:
    """Gives `run` a new directory. Returns the exit status."""
    name = pathlib.Path(sys.argv[0]).name
    if os.getuid() != 0:
        print(f"{name}: only root can boot the hosts", file=sys.stderr)
        return 77
    if not has_packages(packages):
        return 1
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # the containers end, too
    directory = pathlib.Path(tempfile.mkdtemp(prefix="raftd-systemd-"))
    try:
        return run(directory)
    except subprocess.CalledProcessError as error:
        print(f"{name}: {' '.join(error.cmd)}: {error.stdout}{error.stderr}", file=sys.stderr)
        return 1
    except AssertionError as error:
        print(f"{name}: {error}", file=sys.stderr)
        return 1
    finally:
        if keeps_directory:
            say(f"kept: {directory}")
        else:
            shutil.rmtree(directory, ignore_errors=True)
