#!/usr/bin/python3
"""patient.py NAME PORT [sidecar|etcd] - a service of test_truth(), with the troubles that it can have.

A client sends one line. An active copy answers with its host and with a word that names the copy. Without the last
argument, the copy is active while it runs. The file /shared/troubles/NAME-HOST has the trouble of this copy:

  killed        it is killed, once
  frozen once   it is frozen, once
  crashes       it exits soon after each start, and answers no client
  frozen        it is frozen soon after each start, and answers no client
  sick          it answers no client, as if its database were down
  stuck         a new copy does not listen
  slow          a new copy listens after 30 s
"""
import base64
import contextlib
import json
import os
import pathlib
import signal
import socket
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

import server  # type: ignore[import]  # the hosts have both files in one directory

SLOW_START_S = 30
SOON_S = 0.3
TTL_S = 10
ETCD_USER = b"queue:only-for-this-test"

NAME, PORT, KIND = sys.argv[1], int(sys.argv[2]), "".join(sys.argv[3:])
FILE = pathlib.Path(f"/shared/troubles/{NAME}-{socket.gethostname()}")


def trouble() -> str:
    with contextlib.suppress(FileNotFoundError):
        return FILE.read_text()
    return ""


def suffer(feed_watchdog: Callable[[], None]) -> None:
    signals = {"killed": signal.SIGKILL, "crashes": signal.SIGKILL, "frozen": signal.SIGSTOP,
               "frozen once": signal.SIGSTOP}
    while True:
        time.sleep(SOON_S)
        feed_watchdog()
        if (now := trouble()) in ("killed", "frozen once"):
            FILE.unlink()
        if now in signals:
            os.kill(os.getpid(), signals[now])


def ask_etcd(call: str, **fields: object) -> Any:
    import urllib.request  # it would slow down the start of each other kind
    request = urllib.request.Request(f"http://127.0.0.1:2379/v3/{call}", json.dumps(fields).encode(),
                                     {"Authorization": f"Basic {base64.b64encode(ETCD_USER).decode()}"})
    with urllib.request.urlopen(request) as answer:
        return json.loads(answer.readline())


class EtcdLock:
    """The program ends when it loses its lease, or cannot ask for the lock."""

    def __init__(self) -> None:
        self.valid_until = time.monotonic() + TTL_S
        self.lease = ask_etcd("lease/grant", TTL=TTL_S)["ID"]
        self.holds = False
        for work in (self.renew, self.acquire):
            threading.Thread(target=work, daemon=True).start()

    def acquire(self) -> None:
        try:
            ask_etcd("lock/lock", name=base64.b64encode(NAME.encode()).decode(), lease=self.lease)
        except OSError:
            os._exit(1)
        self.holds = True

    def renew(self) -> None:
        while (sent := time.monotonic()) < self.valid_until:
            with contextlib.suppress(OSError, KeyError):
                ttl = ask_etcd("lease/keepalive", ID=self.lease)["result"].get("TTL", 0)
                self.valid_until = sent + int(ttl)
            time.sleep(1)
        os._exit(1)

    def __call__(self, _line: bytes) -> object:
        return self.lease if self.holds and time.monotonic() < self.valid_until - 1 else None


def serve(work: server.Work) -> None:
    if trouble() == "slow":
        time.sleep(SLOW_START_S)
    while trouble() == "stuck":
        time.sleep(SOON_S)
    listener = socket.create_server(("", PORT))
    while True:
        with contextlib.suppress(OSError), listener.accept()[0] as client:
            client.settimeout(5)
            if (line := client.recv(100)) and trouble() not in ("crashes", "frozen", "sick") and (copy := work(line)):
                client.sendall(f"{socket.gethostname()} {copy}\n".encode())


def main() -> None:
    FILE.with_suffix(".pid").write_text(str(os.getpid()))
    claim = server.announce() if KIND == "sidecar" else None
    threading.Thread(target=suffer, args=(claim.alive if claim else lambda: None,), daemon=True).start()
    serve((lambda _: claim.fence()) if claim else EtcdLock() if KIND == "etcd" else server.run_alone(NAME))


if __name__ == "__main__":
    main()
