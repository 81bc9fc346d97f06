#!/usr/bin/python3
"""server.py store|exec|sidecar PORT - the application that runs in the hosts.

A client sends one line. An active copy answers with its host and with a word that names the copy. The store first
appends the line to a file in its mount. The store dies after a second if /run/broken exists, and starts slowly if
/shared/slow exists.
"""
import contextlib
import fcntl
import os
import signal
import socket
import sys
import time
from collections.abc import Callable

SLOW_START_S = 8

Work = Callable[[bytes], object]  # returns the name of the copy, or None if this host may not act


def run_alone(name: str) -> Work:
    """All hosts share one kernel, so its file lock shows a second copy."""
    try:
        fcntl.flock(os.open(f"/shared/{name}.lock", os.O_RDONLY | os.O_CREAT, 0o644), fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        with open("/shared/twice", "a") as twice:
            print(f"{name} on {socket.gethostname()}", file=twice)
    started = time.monotonic_ns()
    return lambda _: started


def store() -> Work:
    name = run_alone("store")
    if os.path.exists("/run/broken"):
        signal.alarm(1)
    if os.path.exists("/shared/slow"):
        time.sleep(SLOW_START_S)

    def append(line: bytes) -> object:
        with open("/srv/store/rows", "ab") as rows:
            rows.write(line)
        return name(line)
    return append


def sidecar() -> Work:
    sys.path.append("/usr/share/doc/raftd/examples")
    from sidecar import Sidecar
    claim = Sidecar()
    claim.start()
    return lambda _: claim.fence()


def serve(work: Work, port: int) -> None:
    listener = socket.create_server(("", port))
    while True:
        with contextlib.suppress(OSError), listener.accept()[0] as client:
            client.settimeout(5)
            if (line := client.recv(100)) and (copy := work(line)):
                client.sendall(f"{socket.gethostname()} {copy}".encode())


if __name__ == "__main__":
    serve({"store": store, "exec": lambda: run_alone("exec"), "sidecar": sidecar}[sys.argv[1]](), int(sys.argv[2]))
