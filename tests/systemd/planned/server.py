#!/usr/bin/python3
"""server.py store|exec|sidecar PORT - the application that runs in the hosts.

A client sends one line. An active copy answers with its host and with a word that names the copy. The store first
appends the line to a file in its mount. The line "session" is answered twice: at once, and at the end of a slow stop.
Each kind dies after a second if /run/broken-KIND exists, and starts slowly if /shared/slow exists.
"""
import contextlib
import fcntl
import os
import signal
import socket
import sys
import time
from collections.abc import Callable
from typing import Any

SLOW_START_S = 8
SLOW_STOP_S = 1.5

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

    def append(line: bytes) -> object:
        with open("/srv/store/rows", "ab") as rows:
            rows.write(line)
        return name(line)
    return append


def announce() -> Any:
    """Starts the example of a sidecar, and returns it."""
    sys.path.append("/usr/share/doc/raftd/examples")
    from sidecar import Sidecar
    claim = Sidecar(name=os.environ["RAFTD_APPLICATION"])
    claim.start()
    return claim


def sidecar() -> Work:
    claim = announce()
    return lambda _: claim.fence()


def die_if_broken(name: str) -> None:
    if os.path.exists(f"/run/broken-{name}") and not signal.getitimer(signal.ITIMER_REAL)[0]:
        signal.alarm(1)


def keep_session(client: socket.socket) -> None:
    """From now on a stop takes time. The client sees whether the program was given that time."""
    def stop(*_signal: object) -> None:
        time.sleep(SLOW_STOP_S)
        with contextlib.suppress(OSError):
            client.sendall(b"closed\n")
        sys.exit(0)
    signal.signal(signal.SIGTERM, stop)
    client.sendall(b"open\n")


def serve(name: str, work: Work, port: int) -> None:
    die_if_broken(name)
    if os.path.exists("/shared/slow"):
        time.sleep(SLOW_START_S)
    listener = socket.create_server(("", port))
    while True:
        with contextlib.suppress(OSError), listener.accept()[0] as client:
            die_if_broken(name)
            client.settimeout(5)
            if (line := client.recv(100)) == b"session\n":
                keep_session(client.dup())
            elif line and (copy := work(line)):
                client.sendall(f"{socket.gethostname()} {copy}".encode())


if __name__ == "__main__":
    kind = sys.argv[1]
    serve(kind, {"store": store, "exec": lambda: run_alone("exec"), "sidecar": sidecar}[kind](), int(sys.argv[2]))
