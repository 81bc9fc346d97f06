"""A client of gRPC that writes the frames of HTTP/2 itself, so that it can also misbehave."""
import collections
import socket
import struct
from typing import NamedTuple, Self

import hpack
from harness import SLOWDOWN

DATA, HEADERS, PRIORITY, RST_STREAM, SETTINGS, _, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = range(10)
END_STREAM, ACK, END_HEADERS = 1, 1, 4
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
WIDEST, FRAME_MAX = (1 << 31) - 1, 16384
Fields = dict[int, list[int | bytes]]


def _varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + _varint(number >> 7)


def field(number: int, value: int | bytes) -> bytes:
    """One field of a protobuf message."""
    if isinstance(value, int):
        return _varint(number << 3) + _varint(value)
    return _varint(number << 3 | 2) + _varint(len(value)) + value


def fields(message: bytes) -> Fields:
    """The values of a protobuf message, by the numbers of their fields."""
    found: Fields = collections.defaultdict(list)
    at = 0

    def number() -> int:
        nonlocal at
        value = shift = 0
        while True:
            value, shift, at = value | (message[at] & 127) << shift, shift + 7, at + 1
            if message[at - 1] < 128:
                return value
    while at < len(message):
        tag, value = number(), number()
        found[tag >> 3].append(message[at:at + value] if tag & 7 else value)
        at += value if tag & 7 else 0
    return found


def frame(kind: int, flags: int = 0, stream: int = 0, body: bytes = b"") -> bytes:
    return struct.pack(">IBI", len(body) << 8 | kind, flags, stream) + body


def begin(stream: int, method: str, **metadata: str) -> bytes:
    """The headers of a call. `method` is a path, or as in "KV/Put"."""
    path = method if method.startswith("/") else f"/etcdserverpb.{method}"
    lines = {":method": "POST", ":scheme": "http", ":path": path, ":authority": "x",
             "content-type": "application/grpc", **metadata}
    block = b"".join(b"\0" + _text(name) + _text(value) for name, value in lines.items())
    return frame(HEADERS, END_HEADERS, stream, block)


def _text(text: str) -> bytes:
    return (bytes([len(text)]) if len(text) < 127 else b"\x7f" + _varint(len(text) - 127)) + text.encode()


def prefixed(message: bytes) -> bytes:
    return struct.pack(">BI", 0, len(message)) + message


def data(stream: int, body: bytes, flags: int = 0) -> bytes:
    starts = range(0, len(body) or 1, FRAME_MAX)
    return b"".join(frame(DATA, flags if at == starts[-1] else 0, stream, body[at:at + FRAME_MAX]) for at in starts)


class Status(NamedTuple):
    code: int  # -1: the stream was reset
    text: str = ""


class Connection:
    """One connection. It does not look at the server's windows, so a stream must not be 1 MiB ahead."""

    def __init__(self, to: str | socket.socket, window: int = WIDEST, seconds: float = 30) -> None:
        if isinstance(to, str):
            host, port = to.rsplit(":", 1)
            to = socket.create_connection((host, int(port)))
            to.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket, self.reader, self.decoder = to, to.makefile("rb"), hpack.Decoder()
        self.socket.settimeout(seconds * SLOWDOWN)
        self.last = -1
        self.received: dict[int, bytearray] = collections.defaultdict(bytearray)
        self.ends: dict[int, Status] = {}
        self.send(PREFACE + frame(SETTINGS, body=struct.pack(">HI", 4, window)) +
                  frame(WINDOW_UPDATE, body=struct.pack(">I", WIDEST - 65535)))
        self.read_frame()  # the server's windows apply only when its SETTINGS are acknowledged

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.reader.close()
        self.socket.close()

    def send(self, frames: bytes) -> None:
        self.socket.sendall(frames)

    def new_stream(self) -> int:
        self.last += 2
        return self.last

    def read(self, size: int) -> bytes:
        if len(piece := self.reader.read(size)) < size:
            raise ConnectionError("the server has closed the connection")
        return piece

    def read_frame(self) -> int:
        """Returns its type."""
        first, flags, stream = struct.unpack(">IBI", self.read(9))
        kind, body = first & 255, self.read(first >> 8)
        if kind == DATA:
            self.received[stream] += body
        elif kind == HEADERS and "grpc-status" in (lines := dict(self.decoder.decode(body))):
            self.ends[stream] = Status(int(lines["grpc-status"]), lines.get("grpc-message", ""))
        elif kind == RST_STREAM:
            self.ends.setdefault(stream, Status(-1, str(int.from_bytes(body))))
        elif kind in (SETTINGS, PING) and not flags & ACK:
            self.send(frame(kind, ACK, 0, body if kind == PING else b""))
        return int(kind)

    def open(self, method: str, request: bytes, flags: int = 0, **metadata: str) -> int:
        stream = self.new_stream()
        self.send(begin(stream, method, **metadata) + data(stream, prefixed(request), flags))
        return stream

    def next(self, stream: int) -> bytes | Status:
        """The next message of this stream, or its end."""
        pending = self.received[stream]
        while len(pending) < (size := 5 + int.from_bytes(pending[1:5])):
            if stream in self.ends:
                return self.ends[stream]
            self.read_frame()
        message = bytes(pending[5:size])
        del pending[:size]
        return message

    def call(self, method: str, request: bytes = b"", **metadata: str) -> bytes | Status:
        return self.next(self.open(method, request, END_STREAM, **metadata))

    def ok(self, method: str, request: bytes = b"", **metadata: str) -> Fields:
        answer = self.call(method, request, **metadata)
        assert isinstance(answer, bytes), f"{method}: {answer}"
        return fields(answer)
