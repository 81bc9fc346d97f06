"""One connection to one node, with the same calls in each of the four protocols.

A call that fails raises one of FAILURES. That is a Refusal if raftd has answered with an error."""
import abc
import base64
import socket
from collections.abc import Iterator
from typing import Any

import gateway
import grpc_client
from admin_socket import ERRORS, AdminSocket
from gateway import b64, named
from grpc_client import field, fields
from harness import SLOWDOWN, Node

from .history import ABSENT, CHANGED, CONFLICT, FOUND, Answer, Change

TTL_S = 2  # the shortest that raftd grants
LEASE_GONE, COMPACTED = "lease_not_found", "compacted"
News = tuple[list[Change], int]  # of a watch, and a revision up to which it has everything, or 0


class Refusal(Exception):
    def __init__(self, code: str, is_certain: bool = False) -> None:
        super().__init__(code)
        self.code = code
        self.is_certain = is_certain  # the error promises that nothing was done


def end_of(prefix: str) -> str:
    return prefix[:-1] + chr(ord(prefix[-1]) + 1)


class Entrance(abc.ABC):
    name: str

    def __init__(self, node: Node, seconds: float) -> None:
        """No call waits for an answer for longer than `seconds`, times the slowdown."""
        self.node, self.seconds = node, seconds

    @abc.abstractmethod
    def close(self) -> None: ...

    @abc.abstractmethod
    def get(self, key: str) -> Answer: ...

    @abc.abstractmethod
    def put(self, key: str, value: str, expected: int | None) -> Answer: ...

    @abc.abstractmethod
    def delete(self, key: str) -> Answer: ...

    @abc.abstractmethod
    def watch(self, prefix: str, after: int) -> Iterator[News]:
        """The connection is of no further use."""

    @abc.abstractmethod
    def grant(self) -> int: ...

    @abc.abstractmethod
    def renew(self, lease: int) -> float:
        """For how many seconds from the request the lease lasts."""

    @abc.abstractmethod
    def revoke(self, lease: int) -> None: ...

    @abc.abstractmethod
    def acquire(self, lock: str, lease: int) -> tuple[int, float]:
        """The fence, or 0 while another client holds the lock; and the seconds as in renew(), or 0."""


# ---- raftd's own calls ----

def native_refusal(code: str) -> Refusal:
    return Refusal(code, is_certain=code not in ("timeout", "unknown_outcome"))


def native_change(event: gateway.Json) -> Change:
    return Change(event["revision"], event["key"], event.get("value"))


class Native(Entrance):
    @abc.abstractmethod
    def ask(self, command: str, **request: Any) -> Any:
        """The command and its fields have the names that they have on the socket."""

    def ask_unless(self, code: str, command: str, **request: Any) -> Any:
        """None for the error with this code."""
        try:
            return self.ask(command, **request)
        except Refusal as refusal:
            if refusal.code != code:
                raise
            return None

    def get(self, key: str) -> Answer:
        found = self.ask_unless("not_found", "get", key=key)
        return Answer(FOUND, None, found["value"], found["mod_revision"]) if found else Answer(ABSENT)

    def put(self, key: str, value: str, expected: int | None) -> Answer:
        done = self.ask_unless("conflict", "put", key=key, value=value,
                               **({} if expected is None else {"if_revision": expected}))
        return Answer(CHANGED, done["revision"]) if done else Answer(CONFLICT)

    def delete(self, key: str) -> Answer:
        done = self.ask("del", key=key)
        return Answer(CHANGED if done["deleted"] else ABSENT, done["revision"])

    def grant(self) -> int:
        return int(self.ask("add-lease", ttl_ms=1000 * TTL_S)["lease"], 16)

    def renew(self, lease: int) -> float:
        return float(self.ask("renew-lease", lease=lease)["ttl_ms"] / 1000)

    def revoke(self, lease: int) -> None:
        self.ask("remove-lease", lease=lease)


class Socket(Native):
    name = "socket"

    def __init__(self, node: Node, seconds: float) -> None:
        super().__init__(node, seconds)
        self.client = AdminSocket(node.sock, seconds)
        self.entered = 0  # this lease is in the line

    def close(self) -> None:
        self.client.__exit__()

    def result(self) -> Any:
        code, _, result = self.client.reply()
        if code:
            raise native_refusal(ERRORS.get(code, str(code)))
        return result

    def ask(self, command: str, **request: Any) -> Any:
        self.client.send((command, {"timeout_ms": int(750 * self.seconds * SLOWDOWN), **request}))
        while "progress" in (result := self.result()):
            pass
        return result

    def watch(self, prefix: str, after: int) -> Iterator[News]:
        self.client.send(("watch-key", {"key": prefix, "prefix": True, "after": after, "progress": True}))
        while True:
            news = self.result()
            yield list(map(native_change, news["events"])), news["revision"]

    def acquire(self, lock: str, lease: int) -> tuple[int, float]:
        if self.entered != lease:
            self.ask("enter-lock", key=lock, lease=lease)
            self.entered = lease
        holder = self.ask("hold-lock", key=lock, lease=lease)
        return holder["fence"] if holder["holds"] else 0, holder["lease_remaining_ms"] / 1000


class V1(Native):
    name = "/v1/"
    ROUTES = {"get": ("GET", "keys/{key}"), "put": ("PUT", "keys/{key}"), "del": ("DELETE", "keys/{key}"),
              "add-lease": ("POST", "leases?ttl={ttl_ms}ms"), "renew-lease": ("POST", "leases/{lease:x}"),
              "remove-lease": ("DELETE", "leases/{lease:x}"),
              "lock": ("POST", "locks/{key}?lease={lease:x}&wait={wait_ms}ms")}

    def __init__(self, node: Node, seconds: float) -> None:
        super().__init__(node, seconds)
        self.client = gateway.Client(node.api, {"Accept": "application/x-ndjson"}, seconds)
        self.client.connection.connect()

    def close(self) -> None:
        self.client.close()

    def ask(self, command: str, **request: Any) -> Any:
        verb, path = self.ROUTES[command]
        path += "?if_revision={if_revision}" if "if_revision" in request else ""
        answer = self.client.call(f"/v1/{path.format(**request)}", request.get("value", "").encode(), verb)
        if answer.status != 200:
            raise native_refusal(answer.obj["error"]["code"])
        return answer.obj

    def watch(self, prefix: str, after: int) -> Iterator[News]:
        self.client.send(f"/v1/changes?prefix={prefix}&after={after}", method="GET")
        for event in iter(gateway.Stream(self.client).next, None):
            if "error" in event:
                raise native_refusal(event["error"]["code"])
            yield [] if event["event"] == "hb" else [native_change(event)], event.get("revision", 0)

    def acquire(self, lock: str, lease: int) -> tuple[int, float]:
        won = self.ask_unless("conflict", "lock", key=lock, lease=lease, wait_ms=int(600 * self.seconds))
        return (won["fence"], won["remaining_ms"] / 1000) if won else (0, 0)


# ---- etcd's calls. None of their errors promises that nothing was done ----

def etcd_refusal(text: str) -> Refusal:
    return Refusal(LEASE_GONE if text.endswith("requested lease not found") else text)


def etcd_ttl(seconds: int) -> float:
    if seconds <= 0:
        raise Refusal(LEASE_GONE)
    return seconds


def decoded(text: str) -> str:
    return base64.b64decode(text).decode()


class Json(Entrance):
    name = "JSON"

    def __init__(self, node: Node, seconds: float) -> None:
        super().__init__(node, seconds)
        self.client = gateway.Client(node.api, seconds=seconds)
        self.client.connection.connect()

    def close(self) -> None:
        self.client.close()

    @staticmethod
    def result(message: gateway.Json) -> Any:
        if error := message.get("error"):
            raise etcd_refusal(error if isinstance(error, str) else error["message"])
        return message.get("result", message)

    def ask(self, path: str, request: gateway.Json) -> Any:
        return self.result(self.client.call(path, request).obj)

    def get(self, key: str) -> Answer:
        found = self.ask("kv/range", named(key))
        revision = int(found["header"]["revision"])
        for kv in found.get("kvs", []):
            return Answer(FOUND, revision, decoded(kv["value"]), int(kv["mod_revision"]))
        return Answer(ABSENT, revision)

    def put(self, key: str, value: str, expected: int | None) -> Answer:
        put = named(key, value=b64(value))
        if expected is None:
            return Answer(CHANGED, int(self.ask("kv/put", put)["header"]["revision"]))
        done = self.ask("kv/txn", {"compare": [named(key, target="MOD", mod_revision=expected)],
                                   "success": [{"request_put": put}]})
        return Answer(CHANGED if done.get("succeeded") else CONFLICT, int(done["header"]["revision"]))

    def delete(self, key: str) -> Answer:
        done = self.ask("kv/deleterange", named(key))
        return Answer(CHANGED if done.get("deleted") else ABSENT, int(done["header"]["revision"]))

    def watch(self, prefix: str, after: int) -> Iterator[News]:
        self.client.send("watch", {"create_request": named(prefix, range_end=b64(end_of(prefix)),
                                                           start_revision=after + 1)})
        for news in map(self.result, iter(gateway.Stream(self.client).next, None)):
            if news.get("canceled"):
                raise Refusal(COMPACTED if news.get("compact_revision") else "canceled")
            yield [Change(int(event["kv"]["mod_revision"]), decoded(event["kv"]["key"]),
                          None if event.get("type") == "DELETE" else decoded(event["kv"]["value"]))
                   for event in news.get("events", [])], 0

    def grant(self) -> int:
        return int(self.ask("lease/grant", {"TTL": TTL_S})["ID"])

    def renew(self, lease: int) -> float:
        return etcd_ttl(int(self.ask("lease/keepalive", {"ID": str(lease)}).get("TTL", 0)))

    def revoke(self, lease: int) -> None:
        self.ask("lease/revoke", {"ID": str(lease)})

    def acquire(self, lock: str, lease: int) -> tuple[int, float]:
        return int(self.ask("election/campaign", {"name": b64(lock), "lease": str(lease)})["leader"]["rev"]), 0


def part(message: Any, *numbers: int) -> Any:
    """The field with these numbers in nested messages; 0 if it is absent."""
    for number in numbers:
        message = (fields(message)[number] or [0])[0]
    return message


class Grpc(Entrance):
    """The numbers of the fields are those of proto/etcd.proto."""
    name = "gRPC"
    REVISION = (1, 3)  # in the header of each answer

    def __init__(self, node: Node, seconds: float) -> None:
        super().__init__(node, seconds)
        host, port = node.api.rsplit(":", 1)
        connected = socket.create_connection((host, int(port)), seconds)
        connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.client = grpc_client.Connection(connected, seconds=seconds)

    def close(self) -> None:
        self.client.__exit__()

    @staticmethod
    def result(message: bytes | grpc_client.Status) -> bytes:
        if isinstance(message, grpc_client.Status):
            raise etcd_refusal(message.text if message.code > 0 else "the stream has ended")
        return message

    def ask(self, method: str, request: bytes) -> bytes:
        return self.result(self.client.call(method, request))

    def get(self, key: str) -> Answer:
        found = self.ask("KV/Range", field(1, key.encode()))
        if kv := part(found, 2):
            return Answer(FOUND, part(found, *self.REVISION), part(kv, 5).decode(), part(kv, 3))
        return Answer(ABSENT, part(found, *self.REVISION))

    def put(self, key: str, value: str, expected: int | None) -> Answer:
        put = field(1, key.encode()) + field(2, value.encode())
        if expected is None:
            return Answer(CHANGED, part(self.ask("KV/Put", put), *self.REVISION))
        compare = field(2, 2) + field(3, key.encode()) + field(6, expected)
        done = self.ask("KV/Txn", field(1, compare) + field(2, field(2, put)))
        return Answer(CHANGED if part(done, 2) else CONFLICT, part(done, *self.REVISION))

    def delete(self, key: str) -> Answer:
        done = self.ask("KV/DeleteRange", field(1, key.encode()))
        return Answer(CHANGED if part(done, 2) else ABSENT, part(done, *self.REVISION))

    @staticmethod
    def change(event: Any) -> Change:
        kv: Any = fields(part(event, 2))
        return Change(kv[3][0], kv[1][0].decode(), None if part(event, 1) else kv[5][0].decode())

    def watch(self, prefix: str, after: int) -> Iterator[News]:
        create = field(1, prefix.encode()) + field(2, end_of(prefix).encode()) + field(3, after + 1)
        stream = self.client.open("Watch/Watch", field(1, create))
        while True:
            news = fields(self.result(self.client.next(stream)))
            if news[4]:
                raise Refusal(COMPACTED if news[5] else "canceled")
            yield list(map(self.change, news[11])), 0

    def grant(self) -> int:
        return int(part(self.ask("Lease/LeaseGrant", field(1, TTL_S)), 2))

    def renew(self, lease: int) -> float:
        return etcd_ttl(part(self.ask("Lease/LeaseKeepAlive", field(1, lease)), 3))

    def revoke(self, lease: int) -> None:
        self.ask("Lease/LeaseRevoke", field(1, lease))

    def acquire(self, lock: str, lease: int) -> tuple[int, float]:
        return part(self.ask("/v3electionpb.Election/Campaign", field(1, lock.encode()) + field(2, lease)), 2, 3), 0


ENTRANCES: tuple[type[Entrance], ...] = (Socket, V1, Json, Grpc)
FAILURES = (Refusal, *gateway.FAILURES)
