"""A client that speaks the admin protocol itself (proto/admin.proto), and can send requests without waiting."""
import contextlib
import json
import pathlib
import re
import socket
import struct
import threading
from collections.abc import Callable, Iterator
from typing import Any, Self

from harness import ROOT, SLOWDOWN
from peer import message, parse, raw_frame

Reply = tuple[int, str, Any]  # the error number, the message and the JSON
Request = tuple[str, dict[str, Any]]  # a command, and its fields by name. "value" is the payload

REQUEST = (ROOT / "proto/admin.proto").read_text().partition("message Reply")[0]
FIELDS = {name: int(number) for name, number in re.findall(r"(\w+) = (\d+);", REQUEST)}
ERRORS = {int(number): name
          for number, name in re.findall(r"(\d{4}) \| (\w+)", (ROOT / "proto/PROTOCOL.md").read_text())}


def frame(number: int, command: str, fields: dict[str, Any]) -> bytes:
    named: dict[str, Any] = {"id": number, "command": command, "has_value": "value" in fields, **fields}
    data: dict[str, Any] = {name: each.encode() if isinstance(each, str) else each for name, each in named.items()}
    payload = data.pop("value", b"")
    return raw_frame(message([(FIELDS[name], each) for name, each in data.items()]), payload)


class AdminSocket:
    def __init__(self, path: pathlib.Path, seconds: float = 30) -> None:
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(seconds * SLOWDOWN)
        try:
            self.socket.connect(str(path))
        except OSError:
            self.socket.close()
            raise
        self.input = self.socket.makefile("rb")
        self.count = 0
        self.answered = 0  # the id in the last reply

    def send(self, *requests: Request) -> None:
        """With one write. Their ids count from 1."""
        self.socket.sendall(b"".join(frame(number, *each) for number, each in enumerate(requests, self.count + 1)))
        self.count += len(requests)

    def read(self, size: int) -> bytes:
        if len(data := self.input.read(size)) < size:
            raise ConnectionError("raftd has closed the connection")
        return data

    def reply(self) -> Reply:
        length, _, _, header = struct.unpack("<IBBH", self.read(8))
        data = self.read(length - 4)
        fields = parse(data[:header])
        self.answered = fields.get(1, [0])[0]
        return fields.get(2, [0])[0], fields.get(5, [b""])[0].decode(), json.loads(data[header:] or "null")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.input.close()
        self.socket.close()


def ask_together(path: pathlib.Path, requests: list[Request], connections: int = 40) -> list[Reply]:
    """For many writes in any order. They share their syncs, so they need no fast disk."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(AdminSocket(path)) for _ in range(connections)]
        for first, client in enumerate(clients):
            client.send(*requests[first::connections])
        replies = [clients[number % connections].reply() for number in range(len(requests))]
    return replies


@contextlib.contextmanager
def relayed(path: pathlib.Path, cuts: Callable[[bytes], object], cuts_orders: bool = False) -> Iterator[str]:
    """Yields another socket for the same raftd. It ends a connection in place of passing on data that `cuts` names.
    `cuts` does not see raftctl's report of an order, which also names the command. `cuts_orders` cuts those."""
    def is_cut(data: bytes) -> object:
        return cuts_orders if re.search(b"(begin|end)-order", data) else cuts(data)

    def relay(source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while (data := source.recv(65536)) and not is_cut(data):
                sink.sendall(data)
            sink.shutdown(socket.SHUT_RDWR)

    def accept() -> None:
        with contextlib.suppress(OSError), contextlib.ExitStack() as sockets:
            while True:
                client = sockets.enter_context(listener.accept()[0])
                server = sockets.enter_context(socket.socket(socket.AF_UNIX))
                server.connect(str(path))
                for ends in ((client, server), (server, client)):
                    threading.Thread(target=relay, args=ends, daemon=True).start()

    with socket.create_server(f"{path}2", family=socket.AF_UNIX) as listener:
        threading.Thread(target=accept, daemon=True).start()
        yield f"{path}2"
        listener.shutdown(socket.SHUT_RDWR)
