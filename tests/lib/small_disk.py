"""Small file systems for nodes to fill. The fixture `small_disks` makes them."""
import contextlib
import os
import pathlib
import shutil
import subprocess
from collections.abc import Iterator

import pytest

SIZE_MIB = 32


def in_image(mib, *mkfs):
    return [["truncate", "-s", f"{mib}M", "{image}"], [*mkfs, "{image}"], ["mount", "-o", "loop", "{image}", "{at}"]]


KINDS = {
    "ext4": in_image(SIZE_MIB, "mkfs.ext4", "-q", "-F", "-m", "0"),
    "tmpfs": [["mount", "-t", "tmpfs", "-o", f"size={SIZE_MIB}m", "none", "{at}"]],
    "xfs": in_image(300, "mkfs.xfs", "-q"),  # these two have a minimum size
    "btrfs": in_image(128, "mkfs.btrfs", "-q"),
    "ramfs": [["mount", "-t", "ramfs", "none", "{at}"]],  # has no limit: never fill it
}
USUAL_KINDS = ("ext4", "tmpfs")  # for a test that names none


class SmallDisk:
    """A file system of its own, and a file that fills it."""

    def __init__(self, path, kind):
        self.at = path / "disk"
        self.at.mkdir(parents=True)
        self.filler = self.at / "filler"
        for words in KINDS[kind]:
            command = [w.format(image=path / "image", at=self.at) for w in words]
            if not shutil.which(command[0]):
                pytest.skip(f"cannot mount here: {command[0]} is not installed")
            done = subprocess.run(command, check=False, capture_output=True, text=True)
            if done.returncode:
                pytest.skip(f"cannot mount here: {' '.join(command)}: {done.stderr.strip()}")

    def fill(self):
        """Take all free space, also when other files grow at the same time."""
        with open(self.filler, "ab") as file:
            for size in (1 << 20, 1 << 12, 1 << 12):
                try:
                    while True:
                        os.posix_fallocate(file.fileno(), file.tell(), size)
                        file.seek(0, os.SEEK_END)
                except OSError:
                    self.sync()

    def empty(self):
        self.filler.unlink()
        self.sync()

    def sync(self):
        """XFS and btrfs free some space only then."""
        subprocess.run(["sync", "-f", self.at], check=True)

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        """Each write waits meanwhile. A process cannot be killed while it waits."""
        assert os.path.ismount(self.at)  # otherwise the file system of the host would freeze
        try:
            subprocess.run(["fsfreeze", "--freeze", self.at], check=True)
            yield
        finally:
            subprocess.run(["fsfreeze", "--unfreeze", self.at], check=False)

    def free(self):
        fs = os.statvfs(self.at)
        return fs.f_bfree * fs.f_frsize

    def unmount(self):
        if os.path.ismount(self.at):
            subprocess.run(["umount", "-l", self.at], check=True)


def put_data_on(node, disk):
    """Keep the data of this node on this file system."""
    node.data = pathlib.Path(disk.at) / "data"
    return node


def disk_state(node):
    return node.status()["disk"]["state"]
