"""Hides the files of a raftd that is installed on this machine, so that they cannot change the result of a test."""
import ctypes
import glob
import os
import subprocess

CLONE_NEWNS = 0x20000
PLACES = ("/etc/raftd", "/run/raftd", "/run/raftd-lock", "/var/lib/raftd", "/var/lib/raftd-maintain")
GATES = ("/etc/systemd/system.attached/*.d/zz-raftd-*", "/usr/local/lib/systemd/system/*.d/zz-raftd-*")


def directories() -> list[str]:
    patterns = [*GATES, *(f"{place}/*" for place in PLACES)]
    return sorted({os.path.dirname(path) for pattern in patterns for path in glob.glob(pattern)})


def unshare_mounts() -> bool:
    """From now on, only this thread and what it starts see its mounts, which end with them. It needs root.
    Returns false if that is refused."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
        return False
    subprocess.run(["mount", "--make-rslave", "/"], check=True)
    return True


def hide() -> None:
    """This thread, and what it starts from now on, finds these directories empty. Other processes notice nothing.
    It needs root. A user namespace would not help: / has a foreign owner there, so raftctl would refuse each file of
    a lock."""
    found = directories()
    if found and unshare_mounts():
        for directory in found:
            subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", directory], check=True)
