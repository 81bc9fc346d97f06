#!/usr/bin/python3
"""lavinmq.py - one node that uses its coordinator, raftd or etcd, as LavinMQ 2.9.1 does.

usage: lavinmq.py ID HOST:PORT [USER:SECRET@]HOST:PORT,... SEED

The arguments are the node's id, the address for its followers, the coordinator's endpoints, and a random seed.
The node sends LavinMQ's bytes, accepts only what LavinMQ accepts, and exits or hangs where LavinMQ does. Do not make
it more tolerant. It has no queues: the leader replicates one number every TICK_S in place of a published message.
If LAVINMQ_DATADIR is set, it stores the numbers there, and writes those lines of LavinMQ's log that name its role.
Each line of the output is an event in JSON: [monotonic time, name, detail]. lavinmq_rounds.py reads them.
"""
import base64
import collections
import contextlib
import json
import os
import pathlib
import random
import re
import signal
import socket
import string
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple, NoReturn

TTL_S = 10
TICK_S = 0.1
RETRY_S = 0.1  # before the next endpoint
STALE_RETRY_S = 0.5  # before a write whose compare failed is repeated
RECONNECT_S = 1  # before a follower connects to its leader again
OWN_URI_S = 1  # from observing its own victory until the campaign must have been answered
WRITE_AFTER_REVOKE_S = (-0.0015, 0.015)  # the range of LavinMQ's clean stops
DATA_DIR = os.environ.get("LAVINMQ_DATADIR")
MESSAGES = "msgs.0000000001"

ELECTION, IN_SYNC, SECRET = "lavinmq/leader", "lavinmq/isr", "lavinmq/clustering_secret"

LEASE_EXISTS = "etcdserver: lease already exists"
LEASE_NOT_FOUND = "etcdserver: requested lease not found"
NOT_RETRIED = {LEASE_EXISTS, LEASE_NOT_FOUND, "etcdserver: no leader", "error reading from server: EOF"}
LEASE_LOST = "the lease was not renewed"
NOT_IN_SYNC = "elected, but not in sync"


class Retry(Exception):
    """LavinMQ closes the connection, and repeats the request on another one."""


class Misread(Retry):
    """LavinMQ does not understand the answer."""


class Fatal(Exception):
    """LavinMQ does not repeat the request."""


def report(name: str, detail: object = None) -> None:
    os.write(1, json.dumps([time.monotonic(), name, detail]).encode() + b"\n")


def log(line: str) -> None:
    if DATA_DIR:
        print(line, file=sys.stderr, flush=True)


def die(reason: str) -> NoReturn:
    report("exits", reason)
    os._exit(1)


def spawn(function: Callable[[], None]) -> threading.Thread:
    """An exception in this thread ends the process."""
    def run() -> None:
        try:
            function()
        except Exception as error:
            die(str(error) if isinstance(error, Fatal) else f"{function.__name__}: {error!r}")
    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    return thread


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def decode(text: str) -> str:
    return base64.b64decode(text, validate=True).decode()


def base36(value: int) -> str:
    return (base36(value // 36) if value >= 36 else "") + (string.digits + string.ascii_lowercase)[value % 36]


def split_address(address: str) -> tuple[str, int]:
    host, port = address.removeprefix("tcp://").split(":")
    return host, int(port)


# ---- Requests ----

class Request(NamedTuple):
    call: str
    body: str

    def to_bytes(self, endpoint: str) -> bytes:
        user, _, address = endpoint.rpartition("@")
        authorization = f"Authorization: Basic {encode(user)}\r\n" if user else ""
        return (f"POST /v3/{self.call} HTTP/1.1\r\nHost: {address}\r\nContent-Length: {len(self.body)}\r\n"
                f"{authorization}\r\n{self.body}").encode()


def compact(call: str, **fields: object) -> Request:
    return Request(call, json.dumps(fields, separators=(",", ":")))


def offer_secret(secret: str) -> Request:
    key = encode(SECRET)
    return compact("kv/txn", compare=[{"target": "CREATE", "key": key, "create_revision": "0"}],
                   success=[{"requestPut": {"key": key, "value": encode(secret)}}],
                   failure=[{"requestRange": {"key": key}}])


def write_in_sync(leader_key: str, lease: int, names: list[str]) -> Request:
    compare = {"target": "LEASE", "result": "EQUAL", "key": encode(leader_key), "lease": str(lease)}
    put = {"key": encode(IN_SYNC), "value": encode(",".join(names)), "prev_kv": True}
    return compact("kv/txn", compare=[compare], success=[{"requestPut": put}])


def read_key(key: str) -> Request:
    return compact("kv/range", key=encode(key))


def grant(lease: int) -> Request:
    return compact("lease/grant", TTL=str(TTL_S), ID=lease)


def on_lease(verb: str, lease: int) -> Request:
    return compact(f"lease/{verb}", ID=str(lease))


def campaign(uri: str, lease: int) -> Request:
    return Request("election/campaign", f'{{"name":"{encode(ELECTION)}", "value":"{encode(uri)}","lease":"{lease}"}}')


OBSERVE = compact("election/observe", name=encode(ELECTION))
WATCH_IN_SYNC = compact("watch", create_request={"key": encode(IN_SYNC)})


# ---- Answers ----

def dig(value: Any, *path: str | int) -> Any:
    """None if the value has nothing at this path."""
    try:
        for step in path:
            value = value[step]
    except (LookupError, TypeError):
        return None
    return value


def number(text: str) -> int:
    """Raises TypeError for a JSON number: LavinMQ needs a string."""
    return int(text, 10)


def parse(body: bytes) -> Any:
    """One JSON value. The text of an error decides what follows, not its code or its status."""
    try:
        value = json.loads(body)
    except ValueError:
        raise Misread(f"not one JSON value: {body[:100]!r}") from None
    for text in (dig(value, "error", "message"), value.get("error"), value.get("code", 0) > 0 and value.get("message")):
        if isinstance(text, str):
            raise Fatal(text) if text in NOT_RETRIED else Retry(text)
    return value


class Connection:
    """It has no time limit for answers, and knows neither trailers nor `Connection: close`."""

    def __init__(self, endpoint: str, connected: socket.socket) -> None:
        self.endpoint = endpoint
        self.socket = connected
        self.socket.settimeout(None)
        self.input = connected.makefile("rb")

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def send(self, request: Request) -> None:
        self.socket.sendall(request.to_bytes(self.endpoint))

    def line(self) -> bytes:
        line = self.input.readline()
        if not line:
            raise Retry("the connection is closed")
        return line.removesuffix(b"\n").removesuffix(b"\r")

    def exactly(self, size: int) -> bytes:
        data = self.input.read(size)
        if len(data) < size:
            raise Retry("the connection is closed")
        return data

    def chunks(self, streaming: bool) -> Iterator[bytes]:
        while True:
            chunk = self.exactly(int(self.line(), 16))
            if len(self.input.read(2)) < 2:
                raise (Fatal if streaming else Retry)("a chunk lacks its line end")
            if not chunk:
                return
            yield chunk

    def head(self) -> tuple[bytes, int | None]:
        """The status line, and the size of the body. None means chunks."""
        status = self.line()
        size: int | None = 0
        while header := self.line():
            if header == b"Transfer-Encoding: chunked":
                size = None
            elif length := re.fullmatch(rb"Content-Length: (\d+)", header):
                size = int(length[1])
        return status, size

    def body(self, size: int | None) -> Any:
        return parse(b"".join(self.chunks(streaming=False)) if size is None else self.exactly(size))

    def begin(self, request: Request) -> int | None:
        """Send the request and read the head of a successful answer."""
        self.send(request)
        status, size = self.head()
        if status != b"HTTP/1.1 200 OK":
            self.body(size)
            raise Misread(f"status line {status!r}")
        return size

    def call(self, request: Request) -> Any:
        return self.body(self.begin(request))

    def stream(self, request: Request, is_last: Callable[[Any], bool]) -> bool:
        """Pass each message to is_last(). False if the server ended the stream properly."""
        size = self.begin(request)
        if size is not None:
            return is_last(self.body(size))
        if any(is_last(parse(chunk)) for chunk in self.chunks(streaming=True)):
            self.close()
            return True
        return False


class Pool:
    """Idle connections take turns. If none is idle, a new one goes to a random endpoint."""

    def __init__(self, endpoints: list[str], chance: random.Random) -> None:
        self.endpoints = endpoints
        self.chance = chance
        self.idle: collections.deque[Connection] = collections.deque()

    def take(self) -> Connection:
        with contextlib.suppress(IndexError):
            return self.idle.popleft()
        for endpoint in self.chance.sample(self.endpoints, len(self.endpoints)):
            with contextlib.suppress(OSError):
                return Connection(endpoint, socket.create_connection(split_address(endpoint.rpartition("@")[2]), 1))
        die("no endpoint accepts a connection")

    def repeat(self, call: str, attempt: Callable[[Connection], Any]) -> Any:
        while True:
            connection = self.take()
            try:
                return attempt(connection)
            except (Retry, OSError) as error:
                report("misreads" if isinstance(error, Misread) else "retries", f"{call}: {error}")
                connection.close()
                time.sleep(RETRY_S)
            finally:
                if not connection.input.closed:
                    self.idle.append(connection)

    def call(self, request: Request) -> Any:
        return self.repeat(request.call, lambda connection: connection.call(request))

    def stream(self, request: Request, is_last: Callable[[Any], bool]) -> None:
        if not self.repeat(request.call, lambda connection: connection.stream(request, is_last)):
            report("gives up", request.call)


# ---- Replication ----

def stored_messages() -> bytes:
    with contextlib.suppress(FileNotFoundError):
        return pathlib.Path(DATA_DIR, MESSAGES).read_bytes() if DATA_DIR else b""
    return b""


def store(messages: bytes, mode: str = "ab") -> None:
    if DATA_DIR:
        with open(pathlib.Path(DATA_DIR, MESSAGES), mode) as file:
            file.write(messages)


class Replica:
    """A follower's link to the leader. The follower sends its name, and gets all messages in place of its own, up to
    an empty line. Then it acknowledges each further line."""

    def __init__(self, uri: str, name: str) -> None:
        self.uri = uri
        self.name = name
        self.closed = False
        self.link = socket.socket()
        self.thread = spawn(self.follow)

    def follow(self) -> None:
        while not self.closed:
            with contextlib.suppress(OSError), self.link:
                self.link.connect(split_address(self.uri))
                self.link.sendall(self.name.encode())
                with self.link.makefile("rb") as lines:
                    self.copy(lines)
            if not self.closed:
                time.sleep(RECONNECT_S)
                self.link = socket.socket()

    def copy(self, lines: Iterator[bytes]) -> None:
        earlier = []
        for line in lines:
            if line == b"\n":
                break
            earlier.append(line)
        else:
            return
        log("Waiting for list of files")
        store(b"".join(earlier), "wb")
        log("Fully synchronised")
        for line in lines:
            store(line)
            self.link.sendall(b".")

    def close(self) -> None:
        """Waits for the pause between two attempts. So LavinMQ needs a second even after a clean stop."""
        self.closed = True
        with contextlib.suppress(OSError):
            self.link.shutdown(socket.SHUT_RDWR)
        self.thread.join()


class Followers:
    """The leader's ends of these links."""

    def __init__(self, uri: str) -> None:
        self.listener = socket.create_server(split_address(uri))
        self.listener.setblocking(False)
        self.links: dict[str, socket.socket] = {}
        self.lock = threading.Lock()  # held while a message is replicated

    def close(self) -> None:
        """No further message is replicated."""
        self.lock.acquire()
        for link in (self.listener, *self.links.values()):
            link.close()

    def replicate(self, message: bytes) -> list[str]:
        """Store and send one message. Returns the followers that have it."""
        with contextlib.suppress(BlockingIOError, ConnectionError):
            link, _ = self.listener.accept()
            self.links[link.recv(16).decode()] = link
            link.sendall(stored_messages() + b"\n")
        store(message)
        self.links = {name: link for name, link in self.links.items() if self.acknowledges(link, message)}
        return list(self.links)

    @staticmethod
    def acknowledges(link: socket.socket, message: bytes) -> bool:
        try:
            link.sendall(message)
            return bool(link.recv(1))
        except ConnectionError:
            return False


# ---- The life of a node ----

class Node:
    def __init__(self, node_id: int, uri: str, pool: Pool) -> None:
        self.id = node_id  # of its lease, too
        self.name = base36(node_id)
        self.uri = uri
        self.pool = pool
        self.leader_key = ""
        self.replica: Replica | None = None
        self.followers: Followers | None = None
        self.elected = threading.Event()
        self.lease_lost = threading.Event()
        self.needs_lease = False  # LavinMQ notices a lost lease only while it waits to be in sync, or serves
        # LavinMQ misses a change of the in-sync list between its read and its watch. It relies on the time that
        # copying the leader's files takes. This event replaces that time.
        self.may_sync = threading.Event()

    def live(self) -> None:
        self.agree_on_secret()
        ttl = self.take_lease()
        spawn(lambda: self.renew(ttl))
        spawn(lambda: self.pool.stream(OBSERVE, self.on_leader))
        self.wait_in_sync()
        revision = self.win()
        if not self.is_in_sync():
            report("resigns")
            with contextlib.suppress(Fatal):
                self.pool.call(on_lease("revoke", self.id))
            raise Fatal(NOT_IN_SYNC)
        if self.replica:
            self.replica.close()
        self.serve(revision)

    def agree_on_secret(self) -> None:
        secret = base64.b64encode(self.pool.chance.randbytes(32)).decode()
        response = self.pool.call(offer_secret(secret))["responses"][0]
        if "response_put" not in response:
            decode(response["response_range"]["kvs"][0]["value"])

    def take_lease(self) -> int:
        """Returns the TTL."""
        try:
            granted = self.pool.call(grant(self.id))
        except Fatal as error:
            if str(error) != LEASE_EXISTS:
                raise
            time.sleep(number(self.pool.call(on_lease("timetolive", self.id))["TTL"]) + 2)
            granted = self.pool.call(grant(self.id))
        assert number(granted["ID"]) == self.id
        return number(granted["TTL"])

    def renew(self, ttl: int) -> None:
        """The first failure ends the renewals for good."""
        try:
            while True:
                report("has lease")
                time.sleep(ttl / 3)
                ttl = number(self.pool.call(on_lease("keepalive", self.id))["result"]["TTL"])
        except (Fatal, KeyError) as error:
            report("gives up", f"lease/keepalive: {error!r}")
        self.lease_lost.set()
        if self.needs_lease:
            raise Fatal(LEASE_LOST)

    def require_lease(self) -> None:
        self.needs_lease = True
        if self.lease_lost.is_set():
            raise Fatal(LEASE_LOST)

    def on_leader(self, message: Any) -> bool:
        if dig(message, "result", "kv") is None:
            raise Misread(f"no leader in {message}")
        uri = decode(message["result"]["kv"]["value"])
        if self.replica:
            if self.replica.uri == uri:
                return False
            self.replica.close()
        if uri == self.uri:
            if not self.elected.wait(OWN_URI_S):
                raise Fatal("observed its own address, but its campaign was not answered")
            return True
        decode(self.pool.call(read_key(SECRET))["kvs"][0]["value"])
        self.may_sync.wait()
        report("follows", uri)
        log(f"Leader: {uri}")
        self.replica = Replica(uri, self.name)
        return False

    def is_listed(self, value: str) -> bool:
        return self.name in decode(value).split(",")

    def is_in_sync(self) -> bool:
        value = dig(self.pool.call(read_key(IN_SYNC)), "kvs", 0, "value")
        return value is None or self.is_listed(value)

    def wait_in_sync(self) -> None:
        listed = threading.Event()

        def on_change(message: Any) -> bool:
            value = dig(message, "result", "events", 0, "kv", "value")
            if dig(message, "result", "created") is True:
                self.may_sync.set()
            elif value is None:
                raise Misread(f"no change in {message}")
            elif self.is_listed(value):
                listed.set()
            return listed.is_set()
        if not self.is_in_sync():
            self.require_lease()
            self.pool.stream(WATCH_IN_SYNC, on_change)
            listed.wait()  # for ever, if the watch ended properly
            self.needs_lease = False
        self.may_sync.set()

    def win(self) -> int:
        """Returns the revision of its key in the election."""
        report("campaigns")
        leader = self.pool.call(campaign(self.uri, self.id))["leader"]
        assert number(leader["lease"]) == self.id
        self.leader_key = decode(leader["key"])
        report("wins")
        self.elected.set()
        return number(leader["rev"])

    def in_sync_write(self, followers: list[str]) -> Request:
        return write_in_sync(self.leader_key, self.id, [*followers, self.name])

    def store_in_sync(self, followers: list[str]) -> None:
        while self.pool.call(self.in_sync_write(followers)).get("succeeded") is not True:
            report("is stale")
            time.sleep(STALE_RETRY_S)

    def serve(self, revision: int) -> None:
        """A message is confirmed when all nodes of the stored in-sync list have it."""
        stored: list[str] = []
        self.store_in_sync(stored)
        self.require_lease()
        self.followers = Followers(self.uri)
        log("Finished startup")
        while True:
            published, message = time.monotonic(), time.monotonic_ns()
            with self.followers.lock:
                reached = self.followers.replicate(b"%d\n" % message)
            if reached != stored:
                self.store_in_sync(reached)
                stored = reached
            report("confirms", {"published": published, "revision": revision, "followers": len(stored),
                                "message": message})
            time.sleep(TICK_S)

    def stop(self, write_after: float) -> NoReturn:
        """A leader revokes its lease and drops its followers on two connections. It waits only for the revocation."""
        self.needs_lease = False
        report("resigns", write_after)
        revoking, revocation = self.pool.take(), on_lease("revoke", self.id)
        sends = [(revoking, revocation)]
        if self.followers:
            self.followers.close()
            sends.insert(0 if write_after < 0 else 1, (self.pool.take(), self.in_sync_write([])))
        for pause, (connection, request) in zip((0, abs(write_after)), sends):
            time.sleep(pause)
            with contextlib.suppress(OSError):
                connection.send(request)
        with contextlib.suppress(Fatal):
            try:
                revoking.body(revoking.head()[1])
            except (Retry, OSError):
                self.pool.call(revocation)
        os._exit(0)


def main(node_id: str, address: str, endpoints: str, seed: str) -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    chance = random.Random(seed)
    write_after = chance.uniform(*WRITE_AFTER_REVOKE_S)
    node = Node(int(node_id), f"tcp://{address}", Pool(endpoints.split(","), chance))
    spawn(node.live)
    signal.sigwait([signal.SIGTERM])
    node.stop(write_after)


if __name__ == "__main__":
    if len(sys.argv) != 5:
        sys.exit(__doc__)
    main(*sys.argv[1:])
