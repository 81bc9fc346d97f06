"""Writes, reads and deletes many keys through gRPC, on raftd or on etcd."""
import collections
from collections.abc import Iterable

from grpc_client import END_STREAM, Connection, field

TXN_BYTES, TXN_OPS = 60_000, 100  # a request has to fit into the window of a stream of etcd
OPEN_CALLS = 4  # together, they fit into the window of a connection to raftd
DELETED_AT_ONCE = 5000


def key(number: int) -> bytes:
    return b"large/%08d" % number


def span(first: int, end: int) -> bytes:
    """The request for a range or its deletion."""
    return field(1, key(first)) + field(2, key(end))


def _ask(address: str, method: str, requests: Iterable[bytes], at_once: int) -> None:
    with Connection(address, seconds=120) as c:
        streams: collections.deque[int] = collections.deque()

        def await_all_but(count: int) -> None:
            while len(streams) > count:
                answer = c.next(streams.popleft())
                assert isinstance(answer, bytes), f"{method}: {answer}"
        for request in requests:
            streams.append(c.open(method, request, END_STREAM))
            await_all_but(at_once - 1)
        await_all_but(0)


def _transactions(operations: Iterable[bytes]) -> Iterable[bytes]:
    parts: list[bytes] = []
    for operation in operations:
        parts.append(field(2, operation))
        if len(parts) == TXN_OPS or (len(parts) + 1) * len(operation) > TXN_BYTES:
            yield b"".join(parts)
            parts = []
    if parts:
        yield b"".join(parts)


def put(address: str, numbers: Iterable[int], value_bytes: int) -> None:
    value = field(2, b"v" * value_bytes)
    _ask(address, "KV/Txn", _transactions(field(2, field(1, key(n)) + value) for n in numbers), OPEN_CALLS)


def delete_each(address: str, numbers: Iterable[int]) -> None:
    _ask(address, "KV/Txn", _transactions(field(3, field(1, key(n))) for n in numbers), OPEN_CALLS)


def delete_all(address: str, keys: int) -> None:
    _ask(address, "KV/DeleteRange", (span(n, n + DELETED_AT_ONCE) for n in range(0, keys, DELETED_AT_ONCE)), 1)


def put_often(address: str, times: int) -> None:
    """Makes that many small entries in the log."""
    _ask(address, "KV/Put", [field(1, b"k")] * times, 256)


def read_all(address: str, keys: int, times: int) -> None:
    _ask(address, "KV/Range", [span(0, keys)] * times, times)
