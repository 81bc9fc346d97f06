"""What the tests of the overview, the history and the page share."""
import contextlib
import json
import socket
import threading
from collections.abc import Iterator
from typing import Any

from harness import Node


def changes(node: Node) -> list[dict[str, Any]]:
    return node.get("/v1/history").obj["changes"]


def contend(node: Node, name: str, value: str) -> str:
    """Enter the line of a lock. Returns the lease."""
    lease = node.ok("add-lease", "--ttl", "10m")["lease"]
    node.ok("put", "--lease", lease, f"{name}/{lease}", value)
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
