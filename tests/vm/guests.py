"""Hosts with a kernel of their own, under qemu's emulation, in the network namespace of this process."""
import contextlib
import json
import lzma
import pathlib
import re
import shlex
import shutil
import socket
import subprocess
import threading
import time

from hosts import sh, wait_until

PACKAGES = ["linux-image-amd64", "tiny-initramfs", "busybox-static", "kmod", "systemd-sysv", "udev", "dbus", "iproute2",
            "procps", "e2fsprogs", "postgresql", "sg3-utils", "drbd-utils"]
MODULES = ("virtio_pci", "virtio_blk", "virtio_net", "virtio_scsi", "sd_mod", "crc32c_generic", "ext4")
UNUSED = ("usr/share/locale", "usr/share/man", "*/kernel/sound", "*/kernel/drivers/gpu", "*/kernel/drivers/media",
          "*/kernel/drivers/net/wireless", "*/kernel/drivers/net/ethernet", "*/kernel/drivers/input", "*/llvmjit*")
# Emulation is slow, so a guest runs little else than the test needs.
MASKED = ("getty.target", "timers.target", "systemd-logind.service", "e2scrub_reap.service", "ldconfig.service",
          "systemd-journal-catalog-update.service", "systemd-sysusers.service", "systemd-binfmt.service",
          "systemd-pstore.service", "systemd-update-utmp.service", "systemd-update-utmp-runlevel.service",
          "modprobe@.service", "sys-kernel-debug.mount", "sys-kernel-tracing.mount", "dev-hugepages.mount",
          "dev-mqueue.mount")
KEPT_RULES = ("50-udev-default", "60-persistent-storage", "65-drbd", "99-systemd")
FAST_RESYNC = "c-plan-ahead 0; resync-rate 50M; c-min-rate 0;"
COLDPLUG = "[Service]\nExecStart=\nExecStart=udevadm trigger --subsystem-match=block --action=add\n"
BOOT_S = 600
SHELL_PORT = 9
END = "-- exit status "

INIT = """#!/busybox sh
for module in /modules/*; do /busybox insmod "$module" 2>&-; done
/busybox mount -t devtmpfs none /dev
/busybox mount -t ext4 /dev/vda /new
exec /busybox switch_root /new /sbin/init
"""
# eth0 has the address of the manual. eth1 carries the commands of the test, and is never cut.
NETWORK = f"""[Unit]
DefaultDependencies=no
Before=sysinit.target
[Service]
ExecStartPre=sh -ec 'for n in 0 1; do ip address add 10.$$n.0.$NUMBER/24 dev eth$$n; ip link set eth$$n up; done'
ExecStart=busybox nc -ll -p {SHELL_PORT} -e /bin/bash
"""


# ---- The image ----

def make_initramfs(root: pathlib.Path, version: str, directory: pathlib.Path) -> None:
    tree = directory / "initramfs"
    for name in ("modules", "dev", "new"):
        (tree / name).mkdir(parents=True)
    listed = sh("chroot", root, "modprobe", "--set-version", version, "--show-depends", "--all", *MODULES)
    for number, path in enumerate(dict.fromkeys(re.findall(r"^insmod /(\S+)", listed, re.M))):
        shutil.copy(root / path, tree / f"modules/{number:02}.ko")
    shutil.copy(root / "bin/busybox", tree)
    (tree / "init").write_text(INIT)
    (tree / "init").chmod(0o755)
    sh("sh", "-c", "find . | cpio --quiet -o -H newc >../initrd", cwd=tree)


def configure(root: pathlib.Path, package: pathlib.Path) -> None:
    units = root / "etc/systemd/system"
    shutil.copy(package, root / "root/raftd.deb")
    sh("chroot", root, "dpkg", "-i", "/root/raftd.deb")
    (units / "test-network.service").write_text(NETWORK)
    (units / "sysinit.target.wants").mkdir(exist_ok=True)
    (units / "sysinit.target.wants/test-network.service").symlink_to("../test-network.service")
    (units / "multi-user.target.wants/postgresql.service").unlink()  # the tests enable it where they install it
    for name in MASKED:
        (units / name).symlink_to("/dev/null")
    (units / "systemd-udev-trigger.service.d").mkdir()
    (units / "systemd-udev-trigger.service.d/disks.conf").write_text(COLDPLUG)
    for path in (*root.glob("lib/udev/rules.d/*"), *root.glob("lib/systemd/system-generators/systemd-*")):
        if path.stem not in (*KEPT_RULES, "systemd-sysv-generator"):
            path.unlink()
    (root / "usr/bin/pg_isready").unlink()  # Debian's wrapper in Perl would take seconds for each check
    (root / "usr/bin/pg_isready").symlink_to("/" / next(root.glob("usr/lib/*/*/bin/pg_isready")).relative_to(root))
    sh("sed", "-i", f"/^\\s*disk {{/a {FAST_RESYNC}", root / "etc/drbd.d/global_common.conf")
    (root / "etc/hostname").unlink()
    (root / "etc/hosts").write_text("127.0.0.1 localhost\n" + "".join(f"10.0.0.{n} web{n}\n" for n in (1, 2, 3)))


def make_image(debian: pathlib.Path, package: pathlib.Path, directory: pathlib.Path) -> None:
    """Writes the files `kernel`, `initrd` and `root.img`. A guest would need long to unpack its kernel."""
    root = directory / "root"
    root.mkdir()
    sh("bash", "-o", "pipefail", "-c", 'tar -c "$@" . | tar -xC "$0"', root, *(f"--exclude={x}" for x in UNUSED),
       cwd=debian)
    configure(root, package)
    vmlinuz = next(root.glob("boot/vmlinuz-*"))
    packed = vmlinuz.read_bytes()
    (directory / "kernel").write_bytes(lzma.LZMADecompressor().decompress(packed[packed.index(b"\xfd7zXZ\0"):]))
    make_initramfs(root, vmlinuz.name.removeprefix("vmlinuz-"), directory)
    sh("mkfs.ext4", "-q", "-d", root, directory / "root.img", "2G")
    shutil.rmtree(root)


# ---- The network ----

def make_bridges() -> None:
    sh("ip", "link", "set", "lo", "up")
    for net in (0, 1):
        sh("ip", "link", "add", f"net{net}", "up", "type", "bridge")
        sh("ip", "address", "add", f"10.{net}.0.254/24", "dev", f"net{net}")
        for number in (1, 2, 3):
            sh("ip", "tuntap", "add", f"tap{net}{number}", "mode", "tap")
            sh("ip", "link", "set", f"tap{net}{number}", "up", "master", f"net{net}")


def tsc_khz() -> int:
    """A guest that measures its clock under load gets it wrong."""
    return round(1000 * float(re.findall(r"cpu MHz\s*: (\S+)", pathlib.Path("/proc/cpuinfo").read_text())[0]))


# ---- A guest ----

class Guest:
    """It starts again after each reset, until end()."""

    def __init__(self, number: int, directory: pathlib.Path, disk: list[str]) -> None:
        self.number, self.image, self.disk = number, directory, disk
        self.name, self.address, self.back_address = f"web{number}", f"10.0.0.{number}", f"10.1.0.{number}"
        self.root, self.monitor, self.console = (directory / f"{self.name}.{x}" for x in ("qcow2", "qmp", "console"))
        self.resets = 0
        self.has_ended = False
        sh("qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", directory / "root.img", self.root)
        self.start()
        self.firmware = threading.Thread(target=self.restart_after_resets, daemon=True)
        self.firmware.start()

    def __repr__(self) -> str:
        return self.name

    def command(self) -> list[object]:
        """Without `norandmaps`, qemu would translate each program again at each of its starts."""
        options = ("console=ttyS0 loglevel=4 panic=1 rw net.ifnames=0 mitigations=off cryptomgr.notests nosmp "
                   "norandmaps init_on_alloc=0 audit=0 lsm=capability "
                   f"tsc=reliable tsc_early_khz={tsc_khz()} no_timer_check nowatchdog systemd.show_status=no "
                   f"systemd.hostname={self.name} systemd.machine_id={self.number:032} "
                   f"systemd.setenv=NUMBER={self.number}")
        cards = [word for net in (0, 1) for word in (
            "-netdev", f"tap,id=n{net},ifname=tap{net}{self.number},script=no,downscript=no",
            "-device", f"virtio-net-pci,netdev=n{net},mac=02:00:00:00:0{net}:0{self.number},romfile=")]
        return ["qemu-system-x86_64", "-accel", "tcg", "-m", "512", "-nodefaults", "-display", "none", "-no-reboot",
                "-kernel", self.image / "kernel", "-initrd", self.image / "initrd", "-append", options,
                "-drive", f"file={self.root},if=virtio", "-device", "virtio-rng-pci", *cards, *self.disk,
                "-chardev", f"file,id=console,path={self.console},append=on", "-serial", "chardev:console",
                "-qmp", f"unix:{self.monitor},server=on,wait=off"]

    def start(self) -> None:
        """In a session of its own, because Linux would give all guests one share of the processors."""
        def connect() -> bool:
            assert self.process.poll() is None, f"qemu has ended: see {self.console}"
            return self.qmp.connect_ex(str(self.monitor)) == 0

        self.monitor.unlink(missing_ok=True)
        with self.console.open("a") as log:
            self.process = subprocess.Popen([*map(str, self.command())], stdin=subprocess.DEVNULL, stdout=log,
                                            stderr=log, start_new_session=True)
        self.qmp = socket.socket(socket.AF_UNIX)
        wait_until(connect, 60, f"qemu runs {self}")
        self.tell_qemu("qmp_capabilities")

    def tell_qemu(self, command: str) -> None:
        self.qmp.sendall(json.dumps({"execute": command}).encode() + b"\n")

    def restart_after_resets(self) -> None:
        """qemu itself would wait for a disk that hangs."""
        while True:
            with self.qmp, self.qmp.makefile() as events, contextlib.suppress(ConnectionError):
                any('"SHUTDOWN"' in line for line in events)
            self.process.kill()
            self.process.wait()
            if self.has_ended:
                return
            self.resets += 1
            self.start()

    def end(self) -> None:
        """As a power cut."""
        self.has_ended = True
        while self.firmware.is_alive():
            self.process.kill()
            self.firmware.join(1)

    def cut_power(self) -> None:
        """It boots again at once."""
        resets = self.resets
        self.process.kill()
        wait_until(lambda: self.resets > resets, 60, f"{self} has lost its power")

    def attempt(self, commands: str, seconds: float = BOOT_S) -> tuple[int, str]:
        """The exit status and all output. The status is -1 if the guest does not answer."""
        script = ("env --default-signal PATH=/usr/sbin:/usr/bin HOME=/root "
                  f"bash -e -o pipefail -c {shlex.quote(commands)} </dev/null 2>&1\n"
                  f"echo \"{END}$?\"; exit\n")
        output, until, resets = b"", time.monotonic() + seconds, self.resets
        with contextlib.suppress(OSError), socket.create_connection((self.back_address, SHELL_PORT), 5) as shell:
            shell.sendall(script.encode())
            while time.monotonic() < until and resets == self.resets:
                with contextlib.suppress(TimeoutError):
                    piece = shell.recv(1 << 16)
                    output += piece
                    if found := re.fullmatch(f"(.*){END}(\\d+)\n", output.decode(errors="replace"), re.S):
                        return int(found[2]), found[1]
                    if not piece:
                        break
        return -1, output.decode(errors="replace")

    def shell(self, commands: str) -> str:
        status, output = self.attempt(commands)
        assert status == 0, f"{self}: {commands}: exit status {status}: {output}"
        return output

    def await_boot(self) -> None:
        wait_until(lambda: re.match("running|degraded", self.attempt("systemctl is-system-running --wait", BOOT_S)[1]),
                   BOOT_S, f"{self} has booted")

    def set_link(self, is_up: bool) -> None:
        sh("ip", "link", "set", f"tap0{self.number}", *(("master", "net0") if is_up else ("nomaster",)))
