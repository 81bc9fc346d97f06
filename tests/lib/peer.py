"""The peer protocol, for tests that speak it themselves (proto/PROTOCOL.md, proto/peer.proto)."""
import socket
import struct
import typing

from harness import SLOWDOWN, wait_until
from releases import PREVIOUS
from timing import Stopwatch

HELLO_S = 3  # a stranger has to send its hello within this time
PROTOCOL = 5
SUM = 15      # the last field of the Envelope: its tag, four bytes
HELLO, RAFT, FORWARD, REFUSAL, PROGRESS_ASK, PROGRESS, CHANGE = 1, 2, 3, 5, 6, 7, 8  # fields of the Envelope
CLUSTER, ID, STORE, INCARNATION, EMPTY, URI, CLUSTER_NAME, MEMBER_LIST, BINDINGS = 1, 2, 3, 4, 7, 9, 12, 13, 14


def _crc_table():
    rows = []
    for n in range(256):
        for _ in range(8):
            n = n >> 1 ^ (0x82f63b78 if n & 1 else 0)
        rows.append(n)
    return rows


_CRC = _crc_table()


def crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc = crc >> 8 ^ _CRC[(crc ^ byte) & 255]
    return crc ^ 0xffffffff


def connect(node, tls=None):
    """tls: an ssl.SSLContext to use (certs.py)."""
    host, port = node.address.split(":")
    s = socket.create_connection((host, int(port)), timeout=10 * SLOWDOWN)
    s.settimeout(10 * SLOWDOWN)
    return tls.wrap_socket(s) if tls else s


def is_closed(s):
    """Reads what raftd sends (its hello, a refusal) up to the end of the stream."""
    try:
        while s.recv(65536):
            pass
    except (ConnectionResetError, BrokenPipeError):
        pass
    return True


def send(s, data):
    try:
        s.sendall(data)
    except OSError:
        pass  # closed already


def closed_at_once(dial: typing.Callable[[], socket.socket], data: bytes) -> None:
    """raftd closes a new connection because of these bytes, not because it waited for more. A trial that took too long
    proves nothing, so it is repeated."""
    def trial() -> bool:
        stopwatch = Stopwatch()
        with dial() as s:
            send(s, data)
            return is_closed(s) and not stopwatch.has_passed(HELLO_S - HELLO_S / 2 / SLOWDOWN)
    wait_until(trial, 10, f"raftd closes the connection at once after {data[:20]!r}")


def varint(n: int) -> bytes:
    out = bytearray()
    while n > 127:
        out.append(n & 127 | 128)
        n >>= 7
    return bytes(out) + bytes([n])


def message(fields: list[tuple[int, int | bytes]]) -> bytes:
    """A protobuf message. The fields are pairs of a number and an int or bytes, as in the .proto."""
    out = b""
    for number, value in fields:
        if isinstance(value, int):
            out += varint(number << 3) + varint(value)
        else:
            out += varint(number << 3 | 2) + varint(len(value)) + value
    return out


def frame_head(length: int, header: int = 0, version: int = 1, flags: int = 0) -> bytes:
    """The first eight bytes of a frame."""
    return struct.pack("<IBBH", length, version, flags, header)


def raw_frame(envelope: bytes, payload: bytes = b"") -> bytes:
    """A frame without a checksum."""
    return frame_head(4 + len(envelope) + len(payload), len(envelope)) + envelope + payload


def summed_frame(envelope, payload=b""):
    envelope += bytes([SUM << 3 | 5])
    head = frame_head(8 + len(envelope) + len(payload), len(envelope) + 4)
    return head + envelope + struct.pack("<I", crc32c(head + envelope + payload)) + payload


def unsummed(data):
    """The same frame from a peer that knows no checksums, as its hello would say."""
    header = struct.unpack_from("<H", data, 6)[0]
    return raw_frame(data[8:8 + header - 5], data[8 + header:])


def frame(kind, fields, payload=b""):
    return summed_frame(message([(kind, message(fields))]), payload)


def hello(node_id, store=b"\xab" * 16, cluster=b"", incarnation=1, empty=True, bindings=(), session=0,
          address=b"127.0.0.1:1"):
    """bindings: each an id, a store, and optionally pairs of more fields."""
    fields = [(CLUSTER, cluster)] if cluster else []
    fields += [(ID, node_id), (STORE, store), (INCARNATION, incarnation), (5, 1), (6, PROTOCOL), (EMPTY, int(empty)),
               (8, b"stranger"), (10, address), (11, PREVIOUS.name.encode())]
    fields += [(17, session)] if session else []
    return frame(HELLO, fields + [(BINDINGS, message([(1, i), (2, s), *more])) for i, s, *more in bindings])


def parse(data: bytes) -> dict[int, list[typing.Any]]:
    """A protobuf message as a dict: number -> list of values."""
    fields, at = {}, 0

    def number() -> int:
        nonlocal at
        value, shift = 0, 0
        while True:
            byte = data[at]
            at += 1
            value |= (byte & 127) << shift
            shift += 7
            if byte < 128:
                return value
    while at < len(data):
        tag = number()
        if tag & 7 == 0:
            value = number()
        else:
            size = number() if tag & 7 == 2 else 4 if tag & 7 == 5 else 8
            value = data[at:at + size]
            at += size
        fields.setdefault(tag >> 3, []).append(value)
    return fields


def receive(s):
    """The next frame: the number of its message in the Envelope, and the fields. None: the stream
    has ended."""
    data = b""
    while len(data) < 4 or len(data) < struct.unpack_from("<I", data)[0] + 4:
        try:
            piece = s.recv(4 if len(data) < 4 else struct.unpack_from("<I", data)[0] + 4 - len(data))
        except ConnectionResetError:
            return None
        if not piece:
            return None
        data += piece
    header = struct.unpack_from("<H", data, 6)[0]
    at = 8 + header - 4  # where the checksum begins
    summed = data[:5] + b"\0" + data[6:at] + data[at + 4:]  # with flags of 0
    assert data[at:at + 4] == struct.pack("<I", crc32c(summed)), "the checksum is wrong"
    (kind, bodies), = (field for field in parse(data[8:8 + header]).items() if field[0] != SUM)
    return kind, parse(bodies[0])


def greeted(node, said, tls=None):
    """Send a hello. Returns the connection and the answer."""
    s = connect(node, tls)
    send(s, said)
    answer = receive(s)
    assert answer, "closed without an answer"
    return s, *answer


def store_of(node):
    return bytes.fromhex(node.status()["node"]["store_id"])


def cluster_id(node):
    return bytes.fromhex(node.status()["cluster"]["id"])
