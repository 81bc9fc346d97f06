"""The archive of scripts/build-release, in roots that have only busybox."""
import os
import pathlib
import re
import shutil
import subprocess
import tarfile

import gate_files
import manual_paths
import pytest
import readme
from certs import BROKEN_OPENSSL
from harness import SLOWDOWN, WITH_PARENT, wait_until
from release_files import ARCHIVE, NAME, VERSION
from terminal import Terminal

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can change the root")


class Root:
    """With a network, mounts and processes of its own, which end with it."""

    def __init__(self, path):
        self.path = path
        for name in ("bin", "dev", "etc", "proc", "run", "tmp", "var/lib"):
            (path / name).mkdir(parents=True)
        shutil.copy(shutil.which("busybox"), path / "bin")
        subprocess.run(["chroot", path, "/bin/busybox", "--install", "-s", "/bin"], check=True)
        shutil.copy(ARCHIVE, path)
        # Debian's busybox cannot add a user.
        self.write("etc/passwd", "root:x:0:0::/:/bin/sh\nraftd:x:740:740::/:/bin/false\n")
        self.write("etc/group", "root:x:0:\nraftd:x:740:\n")
        self.write("etc/hosts", "127.0.0.1 localhost web1\n")
        inside = 'mount -t proc proc proc && mount --rbind /dev dev && ip link set lo up && echo && exec cat'
        self.keeper = subprocess.Popen([*WITH_PARENT, "unshare", "--mount", "--net", "--pid", "--kill-child",
                                        "sh", "-c", inside], cwd=path, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.keeper.stdout.readline()
        self.init = pathlib.Path(f"/proc/{self.keeper.pid}/task/{self.keeper.pid}/children").read_text().strip()
        self.shell(f"tar -xzf {ARCHIVE.name}")

    def write(self, name, text):
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        (self.path / name).write_text(text)

    def copy(self, file):
        (self.path / file[1:]).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(file, self.path / file[1:])

    def command(self, commands):
        return ["nsenter", "-t", self.init, "-m", "-n", "-p", "chroot", self.path, "/bin/env", "-i", "TERM=xterm",
                "PATH=/usr/local/sbin:/usr/local/bin:/bin", "sh", "-ec", commands]

    def run(self, commands):
        return subprocess.run(self.command(commands), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, check=False, timeout=120 * SLOWDOWN)

    def shell(self, commands):
        done = self.run(commands)
        assert done.returncode == 0, f"{commands}: {done.returncode}: {done.stdout}"
        return done.stdout

    def files(self):
        return {str(x.relative_to(self.path)) for x in (self.path / "usr").rglob("*") if x.is_file()}

    def start(self):
        self.shell("mkdir -p /run/raftd; chown raftd /run/raftd\n"
                   "setsid su -s /bin/sh raftd -c 'exec /usr/local/sbin/raftd' >>/tmp/log 2>&1 &")
        wait_until(lambda: self.run("raftctl is-leader").returncode == 0, 30, "raftd leads")

    def close(self):
        self.keeper.communicate()


@pytest.fixture
def root(tmp_path):
    made = Root(tmp_path / "root")
    yield made
    made.close()


def with_nss_of_systemd(root):
    module = str(next(pathlib.Path("/usr/lib").glob("*/libnss_systemd.so.2")))
    for file in [module, *re.findall(r"(/\S+) \(", subprocess.check_output(["ldd", module], text=True))]:
        root.copy(file)
    root.write("etc/nsswitch.conf", "".join(f"{name}: systemd files\n" for name in ("passwd", "group", "hosts")))


def with_broken_openssl(root):
    root.write("usr/lib/ssl/openssl.cnf", BROKEN_OPENSSL["a missing provider"])


@pytest.mark.parametrize("furnish", [lambda root: None, with_nss_of_systemd, with_broken_openssl],
                         ids=["empty", "nss-systemd", "openssl-cnf"])
def test_init_tls_a_lock_and_top(root, furnish):
    furnish(root)
    assert "raftctl init" in root.shell(f"{NAME}/install")
    root.shell("raftctl init --name prod --advertise web1")
    root.start()
    assert re.search(r"^tls +on", root.shell("raftctl status"), re.M)
    assert root.shell("raftctl -q lock web -- sh -c 'echo fence $RAFTD_FENCE'").startswith("fence ")
    with Terminal(*root.command("raftctl top")) as terminal:  # without terminfo: one snapshot
        terminal.shows("leader")
        assert terminal.process.wait(30 * SLOWDOWN) == 0
    root.copy(next(x for x in ("/lib/terminfo/x/xterm", "/usr/share/terminfo/x/xterm") if os.path.exists(x)))
    with Terminal(*root.command("raftctl top")) as terminal:
        terminal.shows(r"\x1b\[\?1049h(?s:.*)leader")
        terminal.type("q")
        assert terminal.process.wait(30 * SLOWDOWN) == 0


def test_it_installs_what_the_manual_names(root):
    """In 0.9.0, this example was a file, and not a link."""
    root.write("usr/local/share/doc/raftd/examples/patroni-first.py", "")
    root.shell(f"umask 077; {NAME}/install")
    assert manual_paths.faults(root.path / "usr/local") == []
    assert (root.path / "usr/local/share/doc/raftd/examples/patroni-first.py").is_symlink()


def test_the_locked_memory_of_the_guardian_fits_into_the_usual_limit(root):
    """The guardian has a timer only if it could not lock all that it needs."""
    root.shell(f"{NAME}/install; raftctl init --name prod --advertise web1")
    root.start()
    said = root.shell("raftctl -q lock web -- sh -c 'cat /proc/$PPID/status /proc/$PPID/timers'")
    assert 0 < int(re.findall(r"^VmLck:\s+(\d+) kB", said, re.M)[0]) <= 8192 and "ClockID" not in said


def test_a_node_that_was_prepared_before_the_installation_starts(root):
    root.shell("cp /etc/passwd /etc/group /tmp; sed -i /raftd/d /etc/passwd /etc/group\n"
               f"{NAME}/bin/raftctl init --name prod --advertise web1\n"
               f"cp /tmp/passwd /tmp/group /etc; ln -s /{NAME}/install /bin/installer")
    assert "belonged to root" in root.shell("installer")
    root.start()


def test_an_upgrade_and_a_removal_keep_configuration_and_data(root):
    root.shell(f"umask 077; {NAME}/install; raftctl init --name prod --advertise web1")
    root.start()
    conf, installed = root.shell("cat /etc/raftd/raftd.conf"), root.files()
    root.shell("raftctl put k v")
    root.shell("cd /usr/local; touch share/raftd/old bin/other; echo share/raftd/old >>share/raftd/files")
    assert "raftctl maintain -- COMMAND" in root.shell(f"{NAME}/install")
    assert root.files() == installed | {"usr/local/bin/other"} and root.shell("raftctl get k").strip() == "v"
    root.shell("kill $(pidof raftd); raftd-uninstall")
    assert root.files() == {"usr/local/bin/other"} and not (root.path / "etc/systemd").exists()
    wait_until(lambda: "stopped" in root.shell("cat /tmp/log"), 30, "raftd has stopped")
    root.shell(f"{NAME}/install")
    root.start()
    assert root.shell("raftctl get k").strip() == "v" and root.shell("cat /etc/raftd/raftd.conf") == conf


def with_systemctl(root):
    root.write("bin/systemctl", "#!/bin/sh\n")
    root.shell("chmod +x /bin/systemctl")


@pytest.mark.parametrize("local", ["/usr/local", "/var/usrlocal"])
def test_the_units_are_copied_to_where_systemd_reads_them_at_boot(root, local):
    root.shell(f"mkdir -p /usr {local}; [ -d /usr/local ] || ln -s ..{local} /usr/local")
    with_systemctl(root)
    assert "warning" not in root.shell(f"umask 077; DESTDIR=/tmp {NAME}/install")
    for unit in (root.path / NAME / "lib/systemd/system").iterdir():
        assert (root.path / gate_files.ATTACHED / unit.name).read_text() == unit.read_text()
    assert root.shell(f"find /{gate_files.ATTACHED} ! -perm 644 ! -perm 755") == ""


def test_an_upgrade_deletes_the_copy_of_a_unit_that_the_archive_no_longer_has(root):
    with_systemctl(root)
    root.shell(f"{NAME}/install; echo lib/systemd/system/raftd-old.service >>/usr/local/share/raftd/files")
    root.write(f"{gate_files.ATTACHED}/raftd-old.service", "")
    root.shell(f"{NAME}/install; test ! -e /{gate_files.ATTACHED}/raftd-old.service")


def test_a_read_only_directory_of_systemd_is_a_warning(root):
    with_systemctl(root)
    said = root.shell(f"mkdir /etc/systemd; mount -t tmpfs -o ro tmpfs /etc/systemd; {NAME}/install")
    assert f"warning: cannot write /{gate_files.ATTACHED}/raftd.service" in said


def test_a_removal_leaves_and_names_all_gates(root):
    with_systemctl(root)
    root.shell(f"{NAME}/install")
    for path in gate_files.ALL:
        gate_files.write(root.path, path)
    named = re.findall(r"^  (/.*)", root.shell("raftd-uninstall"), re.M)
    left = root.shell("find /usr /etc/systemd -type f").splitlines()
    assert sorted(named) == sorted(left) == sorted(f"/{path}" for path in gate_files.ALL)


def test_firewalld_gets_the_service_and_keeps_one_of_the_operator(root):
    copy, zone = "/etc/firewalld/services/raftd.xml", "/etc/firewalld/zones/public.xml"
    original = f"{NAME}/lib/firewalld/services/raftd.xml"
    root.shell(f"{NAME}/install; cmp {original} {copy}; echo '<!-- new -->' >>{original}")
    root.write(zone[1:], '<zone>\n  <service name="raftd"/>\n</zone>\n')
    assert zone in root.shell(f"{NAME}/install; cmp {original} {copy}; raftd-uninstall; test ! -e {copy}")
    root.shell(f"{NAME}/install; sed -i s/7400/7500/ {copy}")
    assert zone not in root.shell(f"{NAME}/install; raftd-uninstall; grep 7500 {copy}")


@pytest.mark.parametrize("cause, says", [
    (f"printf '\\177ELF' >{NAME}/sbin/raftd", "use the archive for that processor"),
    (f"truncate -s 100000 {NAME}/bin/raftctl", "bin/raftctl does not run"),
    ("mkdir -p /usr/local; mount -t tmpfs -o noexec tmpfs /usr/local", "without noexec"),
    ("mkdir /etc/raftd; mount -t tmpfs -o size=4k tmpfs /etc/raftd", "cannot write /etc/raftd/raftd.conf"),
    ("sed -i /raftd/d /etc/passwd", "cannot make the user"),
    ("mkdir -p /usr/local/share/doc; mount -t tmpfs -o size=8k tmpfs /usr/local/share/doc", "cannot copy"),
    ("mkdir -p /usr/sbin; ln -s /bin/sh /usr/sbin/raftd", "apt remove raftd"),
], ids=["processor", "damaged", "noexec", "full /etc", "no user", "full disk", "package"])
def test_an_installation_that_cannot_work_leaves_nothing(root, cause, says):
    done = root.run(f"{cause}; {NAME}/install")
    assert done.returncode == 1 and says in done.stdout, done
    assert root.shell("find /usr /etc/raftd -type f 2>/dev/null || true") == ""


def test_the_archive_has_licences_and_a_checksum():
    with tarfile.open(ARCHIVE) as archive:
        names = {name.removeprefix(NAME + "/") for name in archive.getnames()}
        versions = archive.extractfile(f"{NAME}/share/doc/raftd/libraries/versions").read().decode()
    sources = {line.partition("=")[0] for line in versions.splitlines()}
    assert {"glibc", "openssl", "lmdb", "libevent", "libmnl", "libinih", "ncurses", "nghttp2"} <= sources
    assert {f"share/doc/raftd/libraries/{source}.copyright" for source in sources} <= names
    assert {"lib/systemd/system/raftd.service", "lib/systemd/system/raftd-lock@.service", "share/man/man1/raftctl.1",
            "share/zsh/site-functions/_raftctl"} <= names
    subprocess.run(["sha256sum", "--check", "SHA256SUMS"], cwd=ARCHIVE.parent, check=True)
    assert f"raftd-{VERSION}-linux-amd64/install" in readme.line("tar -xzf", "docs/installing.md")
