"""A mock of the provider of conf/examples/attach.sh. It is in the namespace of the bridge of lan.py, where its route
decides which host gets the packets for the floating address."""
import contextlib
import http.server
import pathlib
import socket
import socketserver
import threading
import time
from collections.abc import Callable
from typing import Self

import shipped
from lan import BRIDGE_ADDRESS, ip

PORT = 8700
ETH_P_ARP, ARP_REQUEST, ARP_REPLY = 0x806, b"\0\1", b"\0\2"


class Provider(contextlib.ExitStack):
    """Hosts are their numbers."""

    def __init__(self, address: str, directory: pathlib.Path) -> None:
        super().__init__()
        self.address, self.directory = address, directory
        self.routed: int | None = None
        self.is_down = False
        self.bad_tokens: set[int] = set()
        self.read_only: set[int] = set()
        self.slow: set[int] = set()  # their moves are accepted, and wait in `accepted`
        self.accepted: list[int] = []
        self.hanging: set[int] = set()  # their calls wait until they have left this set, and are in `waiting`
        self.waiting: set[int] = set()
        self.calls: list[tuple[int, str, int]] = []  # the host, where or move, and the status
        self.lock = threading.RLock()

    def script(self, host: int) -> str:
        header = self.directory / f"header{host}"
        header.write_text(f"Authorization: Bearer {host}\n")
        return (f"no_proxy={BRIDGE_ADDRESS} CLOUD_API=http://{BRIDGE_ADDRESS}:{PORT} CLOUD_SERVER={host} "
                f"CLOUD_HEADER={header} {shipped.example('attach.sh')}")

    def count(self, host: int, word: str, status: int | None = None) -> int:
        return sum(call[:2] == (host, word) and status in (None, call[2]) for call in list(self.calls))

    def route(self, host: int) -> None:
        with self.lock:
            ip(f"route replace {self.address}/32 via 10.0.0.{host}")
            self.routed = host

    def answer(self, host: int, target: int | None) -> int:
        while host in self.hanging:
            self.waiting.add(host)
            time.sleep(0.02)
        with self.lock:
            is_refused = host in self.bad_tokens or (target and host in self.read_only)
            status = 503 if self.is_down else 403 if is_refused else 200
            if target and status == 200:
                self.accepted.append(target) if host in self.slow else self.route(target)
            self.calls.append((host, "move" if target else "where", status))
            return status

    def run(self, work: Callable[[], None]) -> None:
        """A thread stays in the namespace in which it was started."""
        threading.Thread(target=work, daemon=True).start()

    def answer_arp(self) -> None:
        """With the bridge's own MAC, whichever host has the address."""
        wire = self.enter_context(socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM))
        wire.bind(("lan", ETH_P_ARP))
        wire.settimeout(0.1)
        mac, address = wire.getsockname()[4], socket.inet_aton(self.address)

        def answer() -> None:
            while wire.fileno() >= 0:
                with contextlib.suppress(OSError):
                    arp = wire.recv(28)
                    if arp[6:8] == ARP_REQUEST and arp[24:28] == address:
                        wire.sendto(arp[:6] + ARP_REPLY + mac + address + arp[8:18],
                                    ("lan", ETH_P_ARP, 0, 0, arp[8:14]))
        self.run(answer)

    def __enter__(self) -> Self:
        provider = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                status = provider.answer(int(self.headers["Authorization"].split()[1]), int(body) if body else None)
                with contextlib.suppress(ConnectionError):  # the call was killed
                    self.send_response(status)
                    self.end_headers()
                    self.wfile.write(str(provider.routed).encode())

            do_PUT = do_GET

            def log_message(self, *_: object) -> None:
                pass

        ip(f"route replace {self.address}/32 via 10.0.0.253")  # no host has that address
        server = self.enter_context(socketserver.ThreadingTCPServer((BRIDGE_ADDRESS, PORT), Handler))
        server.daemon_threads = True
        self.run(lambda: server.serve_forever(0.05))
        self.callback(server.shutdown)
        self.callback(self.hanging.clear)
        return self
