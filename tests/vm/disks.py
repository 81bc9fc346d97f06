"""SCSI disks with persistent reservations. They are files, which tgtd offers to the guests by iSCSI on loopback."""
import contextlib
import os
import pathlib
import subprocess
from collections.abc import Iterator

from hosts import sh, wait_until

SIZE = 256 << 20
TARGET = "iqn.2000-01.test.raftd"


def file_of(directory: pathlib.Path, disk: int) -> pathlib.Path:
    return directory / f"disk{disk}.img"


def name_of(disk: int) -> str:
    """In /dev/disk/by-id of a guest."""
    return f"wwn-0x60000000000000000e000000000{disk}0001"


def in_sysfs(disk: int) -> str:
    """For the shell of a guest."""
    return f"/sys/class/block/$(basename $(readlink /dev/disk/by-id/{name_of(disk)}))"


def portal_of(guest: int) -> str:
    return f"127.0.1.{guest}"


def qemu_options(guest: int, disk: int) -> list[str]:
    return ["-device", "virtio-scsi-pci", "-device", "scsi-block,drive=data", "-blockdev",
            f"driver=iscsi,node-name=data,transport=tcp,portal={portal_of(guest)},target={TARGET}:disk{disk},lun=1,"
            f"initiator-name={TARGET}:web{guest},cache.direct=on"]


def add_disk(directory: pathlib.Path, disk: int) -> None:
    with file_of(directory, disk).open("w") as file:
        file.truncate(SIZE)
    for words in (("--mode", "target", "--op", "new", "--targetname", f"{TARGET}:disk{disk}"),
                  ("--mode", "logicalunit", "--op", "new", "--lun", 1, "--backing-store", file_of(directory, disk)),
                  ("--mode", "target", "--op", "bind", "--initiator-address", "ALL")):
        sh("tgtadm", "--lld", "iscsi", "--tid", disk, *words)


@contextlib.contextmanager
def offered(directory: pathlib.Path, disks: set[int]) -> Iterator[None]:
    os.environ["TGT_IPC_SOCKET"] = str(directory / "tgtd")
    with (directory / "tgtd.log").open("w") as log, \
            subprocess.Popen(["tgtd", "--foreground"], stdout=log, stderr=log, start_new_session=True) as target:
        try:
            wait_until(lambda: subprocess.getstatusoutput("tgtadm --mode system --op show")[0] == 0, 30, "tgtd answers")
            for disk in disks:
                add_disk(directory, disk)
            yield
        finally:
            target.kill()


@contextlib.contextmanager
def hanging(guest: int) -> Iterator[None]:
    """The requests of that guest get no answer. Those that wait arrive afterwards."""
    sh("nft", "add table ip hang; add chain ip hang in { type filter hook input priority 0; }; "
              f"add rule ip hang in ip daddr {portal_of(guest)} drop")
    try:
        yield
    finally:
        sh("nft", "delete table ip hang")


def check_file_system(file: pathlib.Path) -> None:
    """After a power cut, so the journal is applied first. That repairs nothing else."""
    subprocess.run(["e2fsck", "-y", "-E", "journal_only", file], capture_output=True, check=False)
    done = subprocess.run(["e2fsck", "-fn", file], capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"the file system in {file.name} is corrupt: {done.stdout[-2000:]}"
