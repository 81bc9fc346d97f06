"""A read-only file system (FUSE) whose reads can be made to hang. As a program, this file is its server."""
import ctypes
import errno
import os
import pathlib
import signal
import stat
import struct
import subprocess
import sys

LOOKUP, FORGET, GETATTR, OPEN, READ, RELEASE, INIT, INTERRUPT, BATCH_FORGET = 1, 2, 3, 14, 15, 18, 26, 36, 42
REQUEST = struct.Struct("<IIQQ16x")  # size, operation, id, inode
ROOT, KEEP_CACHE, VALID_S = 1, 2, 86400
PROCESS_MADVISE, MADV_PAGEOUT = 440, 21

_libc = ctypes.CDLL(None, use_errno=True)


class HangingDisk:
    """Shows copies of `files` in the directory `at`. OSError: this user cannot mount it."""

    def __init__(self, at, files):
        self.at = at
        self.files = [at / file.name for file in files]
        at.mkdir()
        with open("/dev/fuse", "r+b", buffering=0) as device:
            options = f"fd={device.fileno()},rootmode=40000,user_id=0,group_id=0"
            if _libc.mount(b"raftd-test", bytes(at), b"fuse", ctypes.c_ulong(os.ST_RDONLY), options.encode()):
                raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
            self.server = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", sys.executable, __file__, *files],
                                           stdin=device)

    def drop_pages(self, *pids):
        """As a lack of memory does. Locked pages stay, and so do those that two processes have mapped."""
        for pid in pids:
            page_out(pid)
        for file in self.files:
            with open(file, "rb") as opened:
                os.posix_fadvise(opened.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def hang(self):
        self.server.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.server.pid, os.WSTOPPED)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.server.kill()
        self.server.wait()
        subprocess.run(["umount", "--lazy", "--no-canonicalize", self.at], check=True)


def page_out(pid, named=" /"):
    """Of the files whose lines in /proc/PID/maps have these words."""
    process = os.pidfd_open(pid)
    for line in pathlib.Path(f"/proc/{pid}/maps").read_text().splitlines():
        start, end = (int(each, 16) for each in line.split()[0].split("-"))
        if named in line:  # the call fails for a mapping that is locked
            _libc.syscall(PROCESS_MADVISE, process, struct.pack("PN", start, end - start), ctypes.c_size_t(1),
                          MADV_PAGEOUT, 0)
    os.close(process)


# ---- The server. The structures are those of linux/fuse.h ----

def attributes(inode, files):
    mode, size = (stat.S_IFDIR, 0) if inode == ROOT else (stat.S_IFREG, files[inode].stat().st_size)
    return struct.pack("<QQ44xII20x", inode, size, mode | 0o555, 1)


def answer(operation, inode, body, files):
    """Bytes, or an errno."""
    if operation == INIT:
        return struct.pack("<III52x", 7, 31, 0)  # without readahead
    if operation == LOOKUP:
        found = next((each for each, file in files.items() if file.name == body[:-1].decode()), None)
        return struct.pack("<4Q8x", found, 0, VALID_S, VALID_S) + attributes(found, files) if found else errno.ENOENT
    if operation == GETATTR:
        return struct.pack("<Q8x", VALID_S) + attributes(inode, files)
    if operation == OPEN:
        return struct.pack("<8xI4x", KEEP_CACHE)
    if operation == READ:
        offset, size = struct.unpack_from("<8xQI", body)
        with open(files[inode], "rb") as file:
            return os.pread(file.fileno(), size, offset)
    return b"" if operation == RELEASE else errno.ENOSYS


def serve(files):
    while True:
        request = os.read(0, 1 << 17)
        _, operation, number, inode = REQUEST.unpack_from(request)
        if operation not in (FORGET, BATCH_FORGET, INTERRUPT):
            result = answer(operation, inode, request[REQUEST.size:], files)
            error, body = (result, b"") if isinstance(result, int) else (0, result)
            os.write(0, struct.pack("<IiQ", 16 + len(body), -error, number) + body)


if __name__ == "__main__":
    serve(dict(enumerate(map(pathlib.Path, sys.argv[1:]), ROOT + 1)))
