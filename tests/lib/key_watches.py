"""Clients that watch keys: `raftctl watch-key`, and many watches over one connection."""
import json
import pathlib
import socket
import struct
import typing

from harness import SLOWDOWN, Conversation
from peer import message, parse, raw_frame

Reply = tuple[int, str, typing.Any]


class KeyWatch(Conversation):
    """`raftctl watch-key`."""

    def __init__(self, node, *words):
        super().__init__(node, ["watch-key", *words], "60s")

    def take(self, count):
        """The next events, as (event, key)."""
        return [(e["event"], e["key"]) for e in self.events(count)]

    def events(self, count):
        for number in range(count):
            event = self.line(30)
            assert event and "event" in event, f"n{self.node.id}: event {number + 1} of {count} is {event}"
            yield event


class ManyWatches:
    """Speaks the admin protocol itself (proto/admin.proto)."""

    def __init__(self, path: pathlib.Path) -> None:
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(30 * SLOWDOWN)
        self.socket.connect(str(path))
        self.input = self.socket.makefile("rb")
        self.count = 0

    def open(self, keys: list[str]) -> list[Reply]:
        """Watch each key. Returns the first reply of each."""
        replies = []
        for at in range(0, len(keys), 200):
            for key in keys[at:at + 200]:
                self.count += 1
                self.socket.sendall(raw_frame(message([(1, self.count), (2, b"watch-key"), (4, key.encode())])))
            replies += [self.reply() for _ in keys[at:at + 200]]
        return replies

    def reply(self) -> Reply:
        """The error number, the message and the JSON of the next reply."""
        length, _, _, header = struct.unpack("<IBBH", self.input.read(8))
        data = self.input.read(length - 4)
        fields = parse(data[:header])
        return fields.get(2, [0])[0], fields.get(5, [b""])[0].decode(), json.loads(data[header:] or "null")

    def __enter__(self) -> "ManyWatches":
        return self

    def __exit__(self, *_: object) -> None:
        self.input.close()
        self.socket.close()
