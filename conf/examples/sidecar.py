#!/usr/bin/python3
"""sidecar.py - an application that acts only while its node leads. Standard library only.

    sidecar = Sidecar(name="billing", on_gain=start, on_lose=stop)
    sidecar.start()
    ...
    sidecar.alive()                 # in each round of the main loop, also on a standby
    fence = sidecar.fence()         # before each act: None means: do not
    if fence is not None:
        storage.write(data, fence)  # the storage refuses a fence below the highest it has seen

There are two connections to raftd. The stream /v1/watch only tells the sidecar *when to ask*. On the other
connection the sidecar asks for the claim. The claim is valid until the time when the request was *sent* plus
lease_remaining_ms. The clock is CLOCK_BOOTTIME, which is never set and runs while the machine sleeps. A third
thread watches the deadline, so on_lose is not late if raftd hangs or a request is lost.

With ?application, the stream also announces the sidecar, so raftd prefers this host as the leader. When the
stream closes, the leadership moves to a host that still has its sidecar. So the stream stays open for the life
of the process, even if raftd is silent. raftd accepts the announcement only from a loopback address.
List the sidecar's name in [cluster] applications of each raftd.conf. Otherwise it has no failover.
A sidecar that hangs would keep its stream, and so the leadership. So alive() feeds the watchdog of systemd.

on_gain(fence) and on_lose() are called alternately, never both at once, from a thread of the sidecar. They
should be short, because the deadline does not wait for them. on_lose is called MARGIN_S before the claim
expires, or earlier if raftd reports that this node no longer leads. If raftd cannot be reached, the logger
"sidecar" gets one warning for each reason. Run as a program, it takes the address from RAFTD_HTTP and
the name from RAFTD_APPLICATION (default: sidecar), and prints each gain and loss. sidecar.service runs it on
each host.

With [http] https the address is https://HOST:7480, and SSL_CERT_FILE has to name a copy of [tls] ca.
"""
import contextlib
import http.client
import json
import logging
import os
import socket
import ssl
import threading
import time
import urllib.parse

MARGIN_S = 0.02  # time for on_lose before the claim expires
ASK_TIMEOUT_S = 2
REOPEN_S = 0.25  # after the stream has ended
KEEPALIVE_S = 5  # between the probes of TCP, which end the stream if the host of raftd is gone

log = logging.getLogger("sidecar")


def now():
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def wait_while_connected(sock: socket.socket) -> None:
    """Removes the time limit of reads. They then fail only if the connection is lost."""
    sock.settimeout(None)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for option in (socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL):
        sock.setsockopt(socket.IPPROTO_TCP, option, KEEPALIVE_S)


def feed_watchdog() -> None:
    if path := os.environ.get("NOTIFY_SOCKET"):
        with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            systemd.sendto(b"WATCHDOG=1", socket.MSG_DONTWAIT, "\0" + path[1:] if path[0] == "@" else path)


class Sidecar:
    """`address` is raftd's [http] listen, with https:// before it if raftd uses HTTPS. `name` is that of
    the application: the same on each host, and listed in [cluster] applications."""

    def __init__(self, address="127.0.0.1:7480", on_gain=None, on_lose=None, name="sidecar"):
        self.address = address
        self.on_gain = on_gain or (lambda fence: None)
        self.on_lose = on_lose or (lambda: None)
        self._claim = (None, 0)  # fence and deadline; always replaced together
        self._told = None        # the fence of the last on_gain; None after on_lose
        self._changed = threading.Condition()
        self._news = threading.Event()  # the stream says: ask
        self._trouble = None     # why the last request failed
        self._stream = f"/v1/watch?application&name={urllib.parse.quote(name)}"
        self._status = 200       # of the last request for the stream
        self._is_alive = False   # alive() was called, and systemd does not know that yet

    def start(self):
        for work in (self._ask_always, self._listen_always, self._guard):
            threading.Thread(target=work, daemon=True).start()

    def fence(self):
        """The fence to act with. None: this node does not lead, or that is not known."""
        fence, until = self._claim
        return fence if now() < until else None

    def alive(self):
        """Feeds WatchdogSec= of the unit, unless on_gain or on_lose hangs or has raised an exception.
        If the application handles SIGTERM, it must not call this afterwards. systemd would start the watchdog
        again, and end the stop after WatchdogSec= instead of TimeoutStopSec=."""
        with self._changed:
            self._is_alive = True
            self._changed.notify()

    # ---- Asking ----

    def _connection(self, timeout):
        if self.address.startswith("https://"):
            return http.client.HTTPSConnection(self.address.removeprefix("https://"), timeout=timeout,
                                               context=ssl.create_default_context())
        return http.client.HTTPConnection(self.address, timeout=timeout)

    def _ask(self, connection):
        """Ask once. Returns for how many seconds this node may act as leader; None: it may not."""
        sent = now()  # before the request is sent
        connection.request("GET", "/v1/leader")
        answer = connection.getresponse()
        body = answer.read()
        if answer.status not in (200, 503):  # 503 has the same body: no leader is known
            raise ValueError(f"HTTP {answer.status}: {body[:200].decode(errors='replace').strip()}")
        told = json.loads(body)
        if not told["is_leader"]:
            self._set_claim(None, 0)
            return None
        until = sent + told["lease_remaining_ms"] / 1000 - MARGIN_S
        self._set_claim(told["fence"], until)
        return until - now()

    def _ask_always(self):
        connection = self._connection(ASK_TIMEOUT_S)
        while True:
            self._news.clear()
            try:
                left = self._ask(connection)
                wait = 30 if left is None else max(left / 3, 0.01)  # renew the claim long before it expires
                self._trouble = None
            except (OSError, http.client.HTTPException, ValueError, KeyError) as error:
                connection.close()  # the next request opens it again; the claim expires by itself
                wait = 0.1
                self._complain(str(error) or type(error).__name__)
            self._news.wait(wait)

    def _complain(self, trouble):
        if trouble != self._trouble:
            log.warning("cannot ask raftd at %s: %s", self.address, trouble)
        self._trouble = trouble

    # ---- The stream ----

    def _listen(self):
        connection = self._connection(ASK_TIMEOUT_S)
        try:
            connection.connect()
            wait_while_connected(connection.sock)
            connection.request("GET", self._stream, headers={"Accept": "text/event-stream"})
            answer = connection.getresponse()
            if answer.status not in (200, 404, self._status):  # 404: that is no raftd, as _complain() reports
                log.warning("raftd at %s refuses the announcement, so the leadership does not follow this sidecar: "
                            "HTTP %d: %s", self.address, answer.status,
                            answer.read(400).decode(errors="replace").strip())
            self._status = answer.status
            if answer.status in (400, 403):  # another attempt would not help
                self._stream = "/v1/watch"
            while answer.status == 200:
                line = answer.readline()
                if not line:
                    break
                if line.strip() == b"event: state":
                    self._news.set()
        finally:
            connection.close()
            self._news.set()  # without a stream, changes may be missed: ask

    def _listen_always(self):
        while True:
            try:
                self._listen()
            except (OSError, http.client.HTTPException):
                pass
            time.sleep(REOPEN_S)

    # ---- Calling the application ----

    def _set_claim(self, fence, until):
        with self._changed:
            self._claim = (fence, until)
            self._changed.notify()

    def _guard(self):
        """Calls on_gain and on_lose when the claim changes or expires."""
        while True:
            with self._changed:
                if self._is_alive:
                    self._is_alive = False
                    feed_watchdog()
                fence = self.fence()
                if fence == self._told:
                    self._changed.wait(self._claim[1] - now() if fence is not None else None)
                    continue
            if self._told is not None:  # lost, or there is a new claim with another fence
                self._told = None
                self.on_lose()
            else:
                self._told = fence
                self.on_gain(fence)


def main():
    sidecar = Sidecar(os.environ.get("RAFTD_HTTP", "127.0.0.1:7480"),
                      name=os.environ.get("RAFTD_APPLICATION") or "sidecar",
                      on_gain=lambda fence: print(f"gain {fence}", flush=True),
                      on_lose=lambda: print("lose", flush=True))
    sidecar.start()
    while True:
        sidecar.alive()
        time.sleep(1)


if __name__ == "__main__":
    main()
