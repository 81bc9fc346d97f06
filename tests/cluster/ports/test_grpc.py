"""gRPC on the [api] port of real processes: users, and clients that flood it or do not read.

tests/unit/ports/api/test_grpc.c has the frames of each case, and tests/apps the real clients."""
import concurrent.futures
import contextlib
import os
import signal
import struct
import time

import pytest
from api_port import capable
from api_users import line
from cost import MIB, Cost, anonymous_bytes, shorten_quarantine
from gateway import b64
from grpc_client import (CONTINUATION, END_STREAM, GOAWAY, HEADERS, PING, PRIORITY, RST_STREAM, SETTINGS, Connection,
                         Status, begin, data, field, fields, frame, prefixed)
from harness import CALM, die_with_parent, wait_until
from timing import Stopwatch

PUT = field(1, b"app/k") + field(2, b"v")
WATCH = field(1, field(1, b"app/k"))
CANCEL = struct.pack(">I", 8)


@pytest.mark.smoke
def test_users(guarded, users):
    with Connection(guarded.api) as c:
        assert c.ok("/grpc.health.v1.Health/Check") == {1: [1]}
        assert c.call("KV/Put", PUT) == Status(3, "etcdserver: user name is empty")
        assert c.call("KV/Put", PUT, token="app:00") == Status(16, "etcdserver: invalid auth token")
        assert "wrong secret or token" in guarded.log_text()
        assert c.call("Auth/Authenticate", field(1, b"app") + field(2, b"wrong")).code == 3
        token = c.ok("Auth/Authenticate", field(1, b"app") + field(2, b"secret"))[2][0].decode()
        for metadata in ({"token": token}, {"authorization": token}, {"authorization": "Basic " + b64("app:secret")}):
            c.ok("KV/Put", PUT, **metadata)
        assert c.call("KV/Put", field(1, b"other"), token=token) == Status(7, "etcdserver: permission denied")

        watch = c.open("Watch/Watch", WATCH, token=token)
        assert fields(c.next(watch))[3] == [1]
        users.write_text(line("app", "app/", "new"))
        guarded.ok("reload")
        assert c.next(watch) == Status(14, "raftd: the line of this user in [api] users has changed")
        assert c.call("KV/Put", PUT, token=token).code == 16


def test_health_can_be_watched(api_brisk):
    health, unknown = "/grpc.health.v1.Health/", field(1, b"other")
    node = api_brisk[1]
    with Connection(node.api) as c:
        assert c.call(health + "Check", unknown) == Status(5, "unknown service")
        assert fields(c.next(c.open(health + "Watch", unknown, END_STREAM))) == {1: [3]}
        stream = c.open(health + "Watch", b"", END_STREAM)

        def until(status):
            while fields(c.next(stream)) != {1: [status]}:
                pass
        until(1)
        for other in api_brisk.others(node):
            other.kill()
        until(2)
        api_brisk[2].start()
        until(1)
        node.signal(signal.SIGTERM)
        wait_until(lambda: isinstance(c.next(stream), Status), 30, "the stream ends")
        assert c.next(stream).code == 14
    node.wait_exit(30, expect=0)


def test_a_stopping_node_refuses_connections(api_node):
    """nginx sends a call without waiting for SETTINGS. After a reset, it would not ask another member."""
    with Connection(api_node.api, window=0) as slow:
        slow.open("Maintenance/Status", b"", END_STREAM)
        slow.call("KV/Range")
        api_node.signal(signal.SIGTERM)
        while slow.read_frame() != GOAWAY:
            pass
        with pytest.raises(ConnectionRefusedError):
            Connection(api_node.api)
    api_node.wait_exit(expect=0)


# ---- Floods. Each function returns the frames for one new stream ----

FLOODS = {
    "resets": lambda s: begin(s, "KV/Put") + data(s, prefixed(PUT), END_STREAM) + frame(RST_STREAM, 0, s, CANCEL),
    "pings": lambda s: frame(PING, body=bytes(8)) * 8,
    "settings": lambda s: frame(SETTINGS, body=struct.pack(">HI", 4, s % 1000)) * 8,
    "priorities": lambda s: frame(PRIORITY, 0, s, bytes(5)),
    "continuations": lambda s: frame(HEADERS, 0, s, b"\x83") + frame(CONTINUATION, 0, s) * 20,
    "streams": lambda s: begin(s, "Lease/LeaseKeepAlive"),
    "watches": lambda s: begin(s, "Watch/Watch") + data(s, prefixed(WATCH) * 20),
    "unfinished": lambda s: begin(s, "KV/Put") + data(s, prefixed(bytes(MIB))[:100_000]),
    "reads": lambda s: begin(s, "KV/Range") + data(s, prefixed(field(1, b"large")), END_STREAM),
}


def flooder(address, chunks):
    """Sends a little at each step, and reads nothing. It connects again if raftd closes the connection."""
    while True:
        with contextlib.suppress(ConnectionError), Connection(address, window=0) as c:
            c.socket.setblocking(False)
            for chunk in map(memoryview, chunks):
                while chunk:
                    with contextlib.suppress(BlockingIOError):
                        chunk = chunk[c.socket.send(chunk):]
                    yield
            while True:
                yield


def flood(address, seconds):
    flooders = []
    for frames in FLOODS.values():
        streams = 200_000 // len(frames(1))
        chunks = [b"".join(frames(2 * (streams * i + j) + 1) for j in range(streams)) for i in range(20)]
        flooders += [flooder(address, chunks) for _ in range(10)]
    stopwatch = Stopwatch()
    while not stopwatch.has_passed(seconds):
        for one in flooders:
            next(one)
        time.sleep(0.001)
    for one in flooders:
        one.close()


def take_priority():
    """Gives a new raftd the priority that it has in its unit, because other tests would make each turn 20 times as
    long. The kernel may compare nice values only within a session, so raftd also gets a session with that priority."""
    die_with_parent()
    os.setsid()
    with contextlib.suppress(PermissionError, FileNotFoundError):
        os.setpriority(os.PRIO_PROCESS, 0, -15)
        with open("/proc/self/autogroup", "w") as session:
            session.write("-15")


@pytest.mark.slow
@pytest.mark.timed
def test_floods_cost_bounded_memory_and_no_election(make_cluster):
    cluster = make_cluster(3, api=True)
    shorten_quarantine(*cluster)
    for node in cluster:
        node.prepare = take_priority
    leader = capable(cluster).leader()
    term = leader.status()["term"]
    with Cost([leader], memory=224 * MIB, space=320 * MIB) as cost, Connection(leader.api) as modest:
        modest.ok("KV/Put", field(1, b"large") + field(2, bytes(500_000)))
        modest.ok("Lease/LeaseGrant", field(1, 60) + field(2, 7))
        renewals = modest.open("Lease/LeaseKeepAlive", field(1, 7))
        with concurrent.futures.ThreadPoolExecutor() as pool:
            flooding = pool.submit(flood, leader.api, 4)
            while not concurrent.futures.wait([flooding], 0.05).done:
                assert fields(modest.next(renewals))[3] == [60]
                modest.send(data(renewals, prefixed(field(1, 7))))
                modest.ok("KV/Put", field(1, b"calm"))
                cost.sample()
            flooding.result()
    assert cluster.leader() is leader and leader.status()["term"] == term
    wait_until(lambda: "\nraftd_api_streams 0\n" in leader.get("/metrics").text, 10, "all streams end")


@pytest.mark.slow
@pytest.mark.no_sanitizer("it measures memory, which a sanitizer keeps")
def test_a_million_cancelled_watches_leave_nothing(api_node):
    create_and_cancel = prefixed(field(1, field(1, b"k") + field(7, 1))) + prefixed(field(2, field(1, 1)))
    with Connection(api_node.api) as c:
        stream = c.new_stream()
        c.send(begin(stream, "Watch/Watch"))

        def churn(rounds):
            for _ in range(rounds):
                c.send(data(stream, create_and_cancel * 10_000))
                created, cancelled = c.next(stream), c.next(stream)
                assert fields(created)[3] == fields(cancelled)[4] == [1]
                rest = (prefixed(created) + prefixed(cancelled)) * 9_999
                while len(c.received[stream]) < len(rest) and stream not in c.ends:
                    c.read_frame()
                assert c.received.pop(stream) == rest
        churn(2)
        before = anonymous_bytes(api_node)
        churn(100)
        assert anonymous_bytes(api_node) - before < MIB


def test_refused_puts_do_not_end_the_connection(make_cluster):
    """A newer nghttp2 counts the frames that were on their way to a stream when it was refused."""
    node = make_cluster(1, api=True, options=CALM).formed()[1]
    with Connection(node.api) as c:
        for _ in range(60):
            stream = c.new_stream()
            c.send(begin(stream, "KV/Put") + data(stream, prefixed(bytes(3 * MIB))[:MIB]))
            assert c.next(stream) == Status(3, "etcdserver: request is too large")
        c.ok("KV/Put", PUT)
