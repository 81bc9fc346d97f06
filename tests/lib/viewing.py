"""What the tests of the overview, the history and the page share."""
import contextlib
import json
import socket
import threading
from collections.abc import Iterator
from typing import Any

from admin_socket import AdminSocket
from harness import Node

SERVICE, STARTS, DOUBTFUL, PROVEN, STUCK, STOPPING = 2, 4, 8, 16, 32, 512  # the flags of a note
TRIED, FAILING = 8192, 16384
FOLLOWS_LEADER = 131072
PAUSABLE, PAUSED = 1 | 1024, 2048


def changes(node: Node) -> list[dict[str, Any]]:
    return node.get("/v1/history").obj["changes"]


def contend(node: Node, name: str, value: str) -> str:
    """Enter the line of a lock. Returns the lease."""
    lease = node.ok("add-lease", "--ttl", "10m")["lease"]
    node.ok("put", "--lease", lease, f"{name}/{lease}", value)
    return lease


def as_contestant(node: Node, command: str, name: str, lease: str, **fields: object) -> Any:
    """Send one request of a candidate that yields. Returns the answer."""
    with AdminSocket(node.sock) as admin:
        admin.send((command, {"key": name, "lease": int(lease, 16), "yields": True, **fields}))
        code, message, answer = admin.reply()
    assert code == 0, message
    return answer


def noted(node: Node, name: str, flags: int, why: str = "", outside: bool = False, units: str = "") -> str:
    """Enter the line of a lock with a note, or stay outside. Returns the lease. The note follows in a moment."""
    lease = node.ok("add-lease", "--ttl", "10m")["lease"]
    for command in ["note-lock"] if outside else ["enter-lock", "hold-lock"]:
        as_contestant(node, command, name, lease, note_flags=flags, units=units,
                      public_why=why.partition(', "')[0],
                      value=f"10.0.0.{node.id}" if command == "enter-lock" else why)
    return lease


class Viewer(threading.Thread):
    """Reads the stream of a page."""

    def __init__(self, node: Node) -> None:
        super().__init__(daemon=True)
        self.sock = node.connect_http()
        self.sock.settimeout(None)
        self.sock.sendall(b"GET /v1/watch?overview HTTP/1.0\r\n\r\n")
        self.overviews: list[dict[str, Any]] = []
        self.start()

    def run(self) -> None:
        with contextlib.suppress(ConnectionError), self.sock.makefile("rb") as lines:
            for line in lines:
                if line.startswith(b'data: {"') and line.endswith(b"\n"):
                    self.overviews.append(json.loads(line[6:]))

    def close(self) -> None:
        with contextlib.suppress(OSError):
            self.sock.shutdown(socket.SHUT_RDWR)
        self.join()
        self.sock.close()


@contextlib.contextmanager
def viewers(node: Node, count: int) -> Iterator[list[Viewer]]:
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.closing(Viewer(node))) for _ in range(count)]
