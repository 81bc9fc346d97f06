"""A client of etcd's gRPC that takes and returns JSON, as gateway.py does. It is built on python3-grpcio.

The definitions of the messages come from the installed etcd, not from raftd. So a wrong field number shows.
"""
import contextlib
import functools
import json
import pathlib
import re
import shutil
import threading
import zlib
from collections.abc import Iterator
from typing import Any

import grpc
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from google.protobuf.message import DecodeError

from gateway import Json
from harness import SLOWDOWN, HTTPAnswer

FILES = ["kv.proto", "auth.proto", "rpc.proto", "v3lock.proto", "v3election.proto"]  # each uses only earlier ones
GZIP_HEAD = b"\x1f\x8b\x08\0\0\0\0\0\x02\xff"
SERVICES = {"kv": "etcdserverpb.KV", "watch": "etcdserverpb.Watch", "lease": "etcdserverpb.Lease",
            "lock": "v3lockpb.Lock", "election": "v3electionpb.Election"}
OTHER_NAMES = {"compaction": "compact", "leases": "leaseleases"}


@functools.cache
def definitions() -> Any:
    """A Go program contains each of its .proto files, compiled and compressed."""
    program, found = pathlib.Path(shutil.which("etcd") or "etcd").read_bytes(), {}
    for match in re.finditer(re.escape(GZIP_HEAD), program):
        with contextlib.suppress(zlib.error, DecodeError):  # other compressed data
            file = descriptor_pb2.FileDescriptorProto.FromString(
                zlib.decompressobj(wbits=31).decompress(memoryview(program)[match.start():][:1 << 20]))
            file.name = file.name.rpartition("/")[2]
            found[file.name] = file
    pool = descriptor_pool.DescriptorPool()
    for number, name in enumerate(FILES):
        found[name].dependency[:] = FILES[:number]  # the others only define options
        pool.Add(found[name])
    return pool


class Method:
    def __init__(self, path: str) -> None:
        """The path is one of the JSON protocol."""
        words = path.split("/")
        group, name = words[-2:] if words[-1] != "watch" else ["watch"] * 2
        service = definitions().FindServiceByName(SERVICES[group])
        method, = (each for each in service.methods if each.name.lower() in (OTHER_NAMES.get(name, name), group + name))
        factory = message_factory.MessageFactory(definitions())
        self.request, self.answer = map(factory.GetPrototype, (method.input_type, method.output_type))
        self.path = f"/{service.full_name}/{method.name}"

    def encode(self, body: Json | bytes) -> list[bytes]:
        """One message for each object of the body."""
        text, messages = body.decode() if isinstance(body, bytes) else json.dumps(body), []
        while text:
            fields, end = json.JSONDecoder().raw_decode(text)
            message = json_format.ParseDict(fields, self.request(), ignore_unknown_fields=True)
            messages.append(message.SerializeToString())
            text = text[end:]
        return messages

    def decode(self, data: bytes) -> Json:
        return dict(json_format.MessageToDict(self.answer.FromString(data), preserving_proto_field_name=True))


method_of = functools.cache(Method)


def described(error: Any) -> Json:
    return {"error": error.details(), "message": error.details(), "code": error.code().value[0]}


class Client:
    """One connection to HOST:PORT, for all calls and streams. Each of them may last `seconds`."""

    def __init__(self, address: str, seconds: float = 120) -> None:
        self.address, self.seconds = address, seconds * SLOWDOWN
        self.channel = grpc.insecure_channel(address, [("grpc.enable_http_proxy", 0)])

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.channel.close()

    def call(self, path: str, body: Json | bytes) -> HTTPAnswer:
        """The status is 200, or 500 for each error."""
        method = method_of(path)
        try:
            answer = self.channel.unary_unary(method.path)(*method.encode(body), timeout=self.seconds)
        except grpc.RpcError as error:
            return HTTPAnswer(500, {}, json.dumps(described(error)))
        return HTTPAnswer(200, {}, json.dumps(method.decode(answer)))

    def ok(self, path: str, body: Json | bytes) -> Any:
        answer = self.call(path, body)
        assert answer.status == 200, f"{path} on {self.address}: {answer.text}"
        return answer.obj

    def stream(self, path: str, body: Json | bytes) -> "Stream":
        return Stream(self, method_of(path), body)


class Stream:
    """As with the usual clients, a stream of watches is not half-closed after its requests. Others are."""

    def __init__(self, client: Client, method: Method, body: Json | bytes) -> None:
        self.method = method
        self.closed = threading.Event()
        self.call = client.channel.stream_stream(method.path)(self.requests(method.encode(body)), client.seconds)

    def __enter__(self) -> "Stream":
        return self

    def __exit__(self, *_: object) -> None:
        self.call.cancel()
        self.closed.set()

    def requests(self, messages: list[bytes]) -> Iterator[bytes]:
        yield from messages
        if self.method.path.endswith("/Watch"):
            self.closed.wait()

    def next(self) -> Any:
        """The next message, with "result" or "error"; None after a proper end."""
        try:
            return {"result": self.method.decode(next(self.call))}
        except StopIteration:
            return None
        except grpc.RpcError as error:
            return {"error": described(error)}
