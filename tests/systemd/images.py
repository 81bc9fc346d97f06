"""What hosts need before a test: a package, a minimal Debian, and containers that run it."""
import atexit
import contextlib
import fcntl
import functools
import hashlib
import os
import pathlib
import platform
import re
import shutil
import signal
import tempfile
import threading
from collections.abc import Iterator

import installed
from harness import ROOT
from hosts import Host, Hosts, bridge, on_each, sh
from release_files import ARCH, VERSION
from releases import PREVIOUS

IN_HOSTS = ["systemd-sysv", "dbus", "iproute2", "openssh-client", "openssh-server", "sudo", "procps", "curl",
            "redis-server", "nginx", "postgresql", "needrestart", "rpm", "keepalived", "python3"]
SERVICES = ("redis-server", "nginx", "postgresql", "keepalived")  # Debian enables them. Here the tests do that
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "raftd")
BUILD_S = 1800

# Releases of Debian: those that raftd is tested on, that of this system, and that of the hosts.
TESTED_RELEASES = re.findall(r"\[(\d+)\]=", (ROOT / "scripts/packages").read_text())
OWN_RELEASE = platform.freedesktop_os_release().get("VERSION_ID", "")
RELEASE = os.environ.get("RAFTD_TEST_DEBIAN") or (OWN_RELEASE if OWN_RELEASE in TESTED_RELEASES else TESTED_RELEASES[0])


@contextlib.contextmanager
def making(path: pathlib.Path) -> Iterator[None]:
    """Only one worker at a time runs a block for this path."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{path}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def own_copy(file: pathlib.Path) -> pathlib.Path:
    """The next build replaces the file, but the copy lasts as long as this process."""
    directory = tempfile.mkdtemp(prefix="raftd-package-")
    atexit.register(shutil.rmtree, directory)
    return pathlib.Path(shutil.copy(file, directory))


def build_deb(tree: pathlib.Path, release: str) -> pathlib.Path:
    """Builds the package as users of that release do."""
    is_own = release == OWN_RELEASE
    sh(*([] if is_own else ["scripts/in-debian", release]), "scripts/build-deb", "--again", cwd=tree, timeout=BUILD_S)
    return next((tree if is_own else tree / f"build-debian{release}/raftd").glob("build/deb/raftd_*.deb"))


@functools.cache
def package(release: str = RELEASE) -> pathlib.Path:
    """The package under test: that of RAFTD_TEST_PACKAGE, or else one from the present files."""
    if given := os.environ.get("RAFTD_TEST_PACKAGE"):
        return own_copy(pathlib.Path(given))
    with making(ROOT / "build/deb"):
        return own_copy(build_deb(ROOT, release))


def previous_package() -> pathlib.Path:
    """The previous release of raftd. It is built once, from the git history."""
    built = ROOT / f"build/upgrade/{PREVIOUS.commit}-debian{RELEASE}.deb"
    with making(built), tempfile.TemporaryDirectory(dir=built.parent) as tree:
        if not built.exists():
            sh("git", "-c", f"safe.directory={ROOT}", "archive", f"--output={tree}/source.tar", PREVIOUS.commit,
               cwd=ROOT)
            sh("tar", "-C", tree, "-xf", f"{tree}/source.tar")
            build_deb(pathlib.Path(tree), RELEASE).rename(built)
    return built


@functools.cache
def release_files() -> dict[str, pathlib.Path]:
    """The "archive" and the "rpm" under test: those in the directory RAFTD_TEST_RELEASE, or else new ones."""
    with making(ROOT / "build/release"):
        if not (given := os.environ.get("RAFTD_TEST_RELEASE")):
            sh(ROOT / "scripts/build-release", timeout=BUILD_S)
        return {kind: own_copy(next(pathlib.Path(given or ROOT / "build/release").glob(f"raftd-{VERSION}-{rest}")))
                for kind, rest in (("archive", f"linux-{ARCH}.tar.gz"), ("rpm", f"*.{platform.machine()}.rpm"))}


def minimal_debian(release: str, debs: list[pathlib.Path], more: list[str]) -> pathlib.Path:
    """A directory with a Debian that has all that these files depend on, and more packages. It is made once, for all
    clones."""
    depends = ", ".join(sh("dpkg-deb", "-f", deb, "Depends") for deb in debs)
    names = sorted({*re.findall(r"(?:^|, )([a-z0-9.+-]+)", depends), *more})
    image = CACHE / f"debian{release}-{hashlib.sha256(' '.join(names).encode()).hexdigest()[:12]}"
    with making(image), tempfile.TemporaryDirectory(dir=CACHE) as unfinished:
        if not image.exists():
            new = pathlib.Path(unfinished, "image")
            sh(ROOT / "scripts/make-debian", release, new, *names, timeout=BUILD_S)
            for name in {*SERVICES} & {*names}:
                (new / f"etc/systemd/system/multi-user.target.wants/{name}.service").unlink()
            new.rename(image)
    return image


def give_files(host: Host, hosts: Hosts, deb: pathlib.Path) -> None:
    """The host has the files of the image, but keeps its changes for itself. It knows the others, and has the package
    as /root/raftd.deb."""
    changes = pathlib.Path(tempfile.mkdtemp(prefix=f"{host}-changes-", dir=host.root.parent))
    for directory in (changes / "files", changes / "work", host.root):
        directory.mkdir(exist_ok=True)
    # dpkg and the tests rename directories of the image.
    sh("mount", "-t", "overlay", "overlay", host.root, "-o",
       f"lowerdir={host.image},upperdir={changes}/files,workdir={changes}/work,redirect_dir=on")
    (host.root / "etc/hostname").write_text(f"{host}\n")
    (host.root / "etc/hosts").write_text("127.0.0.1 localhost\n" + "".join(f"{x.address} {x}\n" for x in hosts))
    shutil.copy(deb, host.root / "root/raftd.deb")


def remove_files(host: Host) -> None:
    if host.root.is_mount():
        sh("umount", "--lazy", host.root)


def print_journals(hosts: Hosts) -> None:
    for host in (x for x in hosts if x.init):
        print(f"---- {host}")
        print(host.run("journalctl", "-u", "raftd*", "-n", "100", "-o", "short-precise", check=False))


@contextlib.contextmanager
def new_directory() -> Iterator[pathlib.Path]:
    """It is kept if the block fails, or with RAFTD_TEST_KEEP. /tmp may be in memory, where raftd warns of its data."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix="raftd-hosts-", dir="/var/tmp"))
    keeps = bool(os.environ.get("RAFTD_TEST_KEEP"))
    try:
        yield directory
    except Exception:
        keeps = True
        raise
    finally:
        if keeps:
            print(f"the files of the hosts are in {directory}")
        else:
            shutil.rmtree(directory, ignore_errors=True)


@contextlib.contextmanager
def booted(count: int, more: list[str] = IN_HOSTS, previous: bool = False) -> Iterator[Hosts]:
    """New hosts with these packages of Debian. Each has the package under test as a file, or that of the previous
    release. If the block fails, their journals are printed."""
    debs = [package(), previous_package()] if previous else [package()]
    image = minimal_debian(RELEASE, debs, more)
    assert installed.unshare_mounts(), "only root can boot hosts"
    if threading.current_thread() is threading.main_thread():
        signal.signal(signal.SIGTERM, signal.default_int_handler)  # the containers end, too
    with new_directory() as directory, bridge() as namespace, contextlib.ExitStack() as stack:
        hosts = [Host(number, directory, namespace, image) for number in range(1, count + 1)]
        for host in hosts:
            stack.callback(remove_files, host)
            stack.callback(host.end)
            give_files(host, hosts, debs[-1])
        try:
            on_each(hosts, Host.boot)
            yield hosts
        except Exception:
            print_journals(hosts)
            raise
