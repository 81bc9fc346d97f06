"""The limits of the [api] port, and the costs that its clients can cause. test_bounds.py has the other ports, and
test_api_access.py has users and certificates."""
import concurrent.futures
import contextlib
import json
import os
import random
import resource
import select
import socket
import threading

import pytest
from api_port import contestant, dial, grant, request, stored, until_metric
from cost import MIB, Cost, cpu_share
from gateway import Client, b64, failure, named, watching
from harness import CALM, SEED, SLOWDOWN, wait_until
from peer import is_closed, send
from raw_sockets import cut, flip, has_ended, insert, read_all, status_of
from views import metrics

pytestmark = pytest.mark.usefixtures("many_descriptors")

TOO_LARGE, TOO_MANY = (400, "request is too large"), (429, "too many requests")
ALL = named("k", range_end=b64("l"))
LARGEST = b64(bytes(MIB))
PUT = b"POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\n"


def txn(kind, operations):
    return {"success": [{f"request_{kind}": operation} for operation in operations]}


def nested(levels):
    return txn("txn", [nested(levels - 1)]) if levels > 1 else {}


def fill(client, thousands):
    for i in range(thousands):
        client.ok("kv/txn", txn("txn", (txn("put", (named(f"k{i}/{j}/{k}") for k in range(100))) for j in range(10))))


@contextlib.contextmanager
def crowd(node, count, data):
    """Connections that have sent these bytes."""
    with contextlib.ExitStack() as stack:
        sockets = []
        for _ in range(count):
            sockets.append(stack.enter_context(dial(node)))
            send(sockets[-1], data)
        yield sockets


def until_counted(node, name):
    wait_until(lambda: metrics(node)[f"raftd_api_{name}_total"], 60, f"{name} is counted")


# ---- Limits ----

@pytest.mark.smoke
def test_sizes_of_requests(api_node):
    client = Client(api_node.api)
    for path, make, most in (
            ("kv/put", lambda n: named("k" * n), 4096),
            ("lock/lock", lambda n: {"name": b64("e" * n)}, 463),
            ("kv/put", lambda n: named("k", value=b64(bytes(n))), MIB),
            ("election/campaign", lambda n: {"value": b64(bytes(n))}, MIB),
            ("kv/txn", lambda n: txn("put", (named(f"k{i}", value=b64(bytes(MIB // 8))) for i in range(n))), 11),
            ("kv/txn", nested, 8),
            ("kv/txn", b"{}".ljust, 5 * MIB // 2)):
        client.ok(path, make(most))
        text = failure(client.call(path, make(most + 1)))[1]
        assert text.endswith(f"is too long: the limit is {most} bytes" if most in (4096, 463) else TOO_LARGE[1]), path
    assert failure(client.call("kv/put", bytes(4 * MIB))) == TOO_LARGE
    assert metrics(api_node)["raftd_api_refused_total"] == 8
    for body in (txn("txn", [{}] * 129), txn("txn", [txn("txn", [{}] * 40)] * 25)):
        assert failure(client.call("kv/txn", body)) == (400, "too many operations in txn request")


def test_small_chunks_are_read_and_broken_ones_answered(api_node):
    def chunks(body, size, form=b"%x"):
        parts = (body[at:at + size] for at in range(0, len(body) + size, size))
        return b"".join(form % len(part) + b"\r\n" + part + b"\r\n" for part in parts)

    def answer(first, rest):
        with crowd(api_node, 1, first + b" HTTP/1.1\r\nConnection: close\r\n" + rest) as (s,):
            return read_all(s)

    chunked, client = b"Transfer-Encoding: chunked\r\n\r\n", Client(api_node.api)
    for value, size, form in ((b"v" * 5000, 1, b"%x"), (b"a:\r\n" * 12500, 10, b"%08X "), (b"1\n" * 5000, 2, b"%x")):
        for first, body in ((b"PUT /v1/keys/k", value),
                            (b"POST /v3/kv/put", json.dumps(named("k", value=b64(value))).encode())):
            client.ok("kv/deleterange", named("k"))
            assert status_of(answer(first, chunked + chunks(body, size, form))) == 200, (first, size)
            assert stored(client, "k")["value"] == b64(value)
    for rest in (b"a:\r\n" * 300 + b"\r\n", b"a:\r\n" * 2000, chunked + b"\r\n" * 2000,
                 chunked + b"1\r\nv\r\n0\r\n" + b"a:\n" * 2000):
        for first in (b"PUT /v1/keys/broken", b"POST /v3/kv/put"):
            said = answer(first, rest)
            assert status_of(said) == 400 and b"128 lines" in said, (first, rest[:40])
    client.ok("/v1/locks/a?ttl=1h")
    assert b"after a request that waits" in answer(b"POST /v1/locks/a?wait=1h", b"\r\n" + bytes(20000))


def test_numbers_of_keys(api_node):
    client = Client(api_node.api)
    fill(client, 11)
    client.ok("kv/txn", txn("range", [{**ALL, "sort_target": "MOD", "limit": 1}] * 30))
    status, text = failure(client.call("kv/txn", txn("range", [ALL] * 10)))
    assert status == 400 and 'in pages with "limit"' in text
    assert failure(client.call("kv/txn", txn("delete_range", [ALL]))) == TOO_LARGE
    assert client.ok("kv/deleterange", ALL)["deleted"] == "11000"


def test_sizes_of_answers(api_node):
    client = Client(api_node.api)
    for i in range(8):
        client.ok("kv/put", named(f"k{i}", value=LARGEST))
    assert len(client.ok("kv/range", ALL)["kvs"]) == 8
    whole, parts = (watching(client, "k", range_end=b64("l"), prev_kv=True, fragment=f) for f in (False, True))
    assert len(client.ok("kv/deleterange", {**ALL, "prev_kv": True})["prev_kvs"]) == 8
    assert [parts.next()["result"].get("fragment") for _ in range(8)] == [True] * 7 + [None]
    assert len(whole.next()["result"]["events"]) == 8 and not stored(client, "k0")


def test_numbers_of_streams_and_watches(make_cluster):
    node = make_cluster(1, api=True, options={**CALM, "api.max_streams": 11}).formed()[1]
    client, create = Client(node.api), {"create_request": named("k")}
    with crowd(node, 11, request("watch", create)):
        until_metric(node, "streams", 11)
        calls = [client.stream(path, create) for path in ("watch", "election/observe")]
        assert [failure(call.client.receive()) for call in calls] == [TOO_MANY, (500, TOO_MANY[1])]
        assert client.ok("lock/lock", {"name": b64("e")})
        with crowd(node, 11, request("lock/lock", {"name": b64("e")})):
            until_metric(node, "streams", 22)
            assert failure(client.call("lock/lock", {"name": b64("other")})) == (500, TOO_MANY[1])
            assert not client.ok("kv/range", named("other/", range_end=b64("other0"))).get("kvs")
    until_metric(node, "streams", 0)
    with contextlib.ExitStack() as stack:
        for _ in range(10):
            stream = stack.enter_context(client.stream("watch", json.dumps(create).encode() * 1000))
            assert all(stream.next()["result"]["created"] for _ in range(1000))
        assert failure(client.call("watch", create)) == TOO_MANY


def test_memory_for_bodies(api_node):
    """Streams keep their requests, so no time limit makes room here."""
    client, large = Client(api_node.api), json.dumps({"create_request": named("w")}).encode().ljust(2 * MIB)
    with contextlib.ExitStack() as stack:
        for _ in range(31):
            assert stack.enter_context(client.stream("watch", large)).next()["result"]
        assert failure(client.call("kv/txn", large.ljust(5 * MIB // 2))) == TOO_MANY
        client.ok("kv/put", named("k"))
    until_metric(api_node, "connections", 1)
    client.ok("kv/txn", large)


def test_memory_for_answers(api_node):
    client = Client(api_node.api)
    client.ok("kv/put", named("k", value=LARGEST))
    with Cost([api_node], memory=128 * MIB, space=192 * MIB) as cost:
        with crowd(api_node, 30, request("kv/txn", txn("range", [named("k")] * 7))) as sockets:
            assert {s.recv(12)[-3:] for s in sockets} <= {b"200", b"429"}
            cost.sample()
            client.ok("kv/put", named("small"))
    until_metric(api_node, "connections", 1)
    assert stored(client, "k")["value"] == LARGEST


# ---- Clients that send nonsense, are slow, or are too many ----

def test_absurd_lengths(api_node):
    lengths = (-1, 1 << 31, 1 << 32, (1 << 63) - 1, 1 << 64)
    heads = [b"Content-Length: %d\r\n\r\n" % n for n in lengths] + [b"X: " + b"x" * 9000, b"a:b\r\n" * 1000]
    heads += [b"Transfer-Encoding: chunked\r\n\r\n%x\r\n" % n for n in lengths]
    with Cost([api_node]):
        for head in heads:
            with crowd(api_node, 1, PUT + head + json.dumps(named("k")).encode()) as (s,):
                with contextlib.suppress(OSError):
                    s.shutdown(socket.SHUT_WR)
                assert is_closed(s)
    assert not stored(Client(api_node.api), "k")


def test_changed_bytes_and_clients_that_leave(api_node):
    rng = random.Random(SEED)
    body = named("e/1", name=b64("e"), ID=1, TTL=99, create_request=named("e/1"), **txn("put", [named("e/1")]))
    paths = "kv/put kv/txn kv/deleterange watch lease/grant lease/revoke lease/keepalive lock/lock election/observe"
    with Cost([api_node]):
        held = [dial(api_node) for _ in range(20)]
        for _ in range(600):
            held.pop(rng.randrange(len(held))).close()
            data = b"".join(request(rng.choice(paths.split()), body) for _ in range(2))
            held.append(dial(api_node))
            send(held[-1], rng.choice((flip, cut, insert))(rng, data))
            with Client(api_node.api) as client:
                client.ok("maintenance/status")
        for s in held:
            s.close()
        until_metric(api_node, "streams", 0)


def test_json_bombs(api_node):
    bombs = (b"[" * MIB, b'{"a":' * 30000, b'{"success":[' + b"{}," * 500000 + b"{}]}", nested(100))
    with Cost([api_node], memory=8 * MIB), Client(api_node.api) as client:
        for bomb in bombs:
            assert client.call("kv/txn", bomb).status == 400
        assert client.call("watch", b"{}" * 1025).status == 400


@pytest.mark.slow
def test_slow_clients_are_closed_and_idle_ones_stay(api_node):
    idle = Client(api_node.api)
    idle.ok("kv/put", named("k", value=LARGEST))
    quiet = watching(idle, "quiet")
    with Cost([api_node], memory=8 * MIB) as cost, contextlib.ExitStack() as stack:
        unread = stack.enter_context(
            idle.stream("watch", json.dumps({"create_request": named("k", start_revision=2)}).encode() * 100))
        assert unread.head().status == 200
        (silent,), (dripping,) = (stack.enter_context(crowd(api_node, 1, data))
                                  for data in (b"", PUT + b"Content-Length: 999999\r\n\r\n"))

        def are_closed():
            send(dripping, b" ")
            cost.sample()
            return has_ended(silent) and select.select([dripping], [], [], 0)[0]
        wait_until(are_closed, 60, "the slow requests are closed")
        assert b"request timed out" in read_all(dripping)
        until_metric(api_node, "streams", 1)
    idle.ok("kv/put", named("quiet"))
    assert stored(idle, "quiet") == quiet.next()["result"]["events"][0]["kv"]


def test_connections_make_room_for_new_ones(make_cluster):
    node = make_cluster(1, api=True, options={**CALM, "api.max_streams": 1}).formed()[1]
    watch = watching(Client(node.api), "k")
    with Cost([node], memory=8 * MIB) as cost, crowd(node, 1100, b"GET /health HTTP/1.1\r\n\r\n"):
        until_counted(node, "refused")
        until_metric(node, "connections", 1025)
        cost.sample()
        Client(node.api).ok("kv/put", named("k"))
        assert watch.next()["result"]["events"]


def test_more_bytes_do_not_hide_that_a_client_has_left(api_node):
    client = Client(api_node.api)
    grant(client, 1, 2)
    assert contestant(client, 1).receive().status == 200
    for waiting in (contestant(client, 2), watching(client, "k").client):
        send(waiting.connection.sock, bytes(20000))
        waiting.close()
    until_metric(api_node, "streams", 0)
    assert not stored(client, "e/2")


def test_descriptors_run_out(api_node):
    client = Client(api_node.api)
    grant(client, 1)
    limits = resource.prlimit(api_node.pid, resource.RLIMIT_NOFILE)
    highest = max(map(int, os.listdir(f"/proc/{api_node.pid}/fd")))
    resource.prlimit(api_node.pid, resource.RLIMIT_NOFILE, (highest + 8, limits[1]))
    with crowd(api_node, 40, b""):
        wait_until(lambda: "cannot accept" in api_node.log_text(), 30, "no descriptor is left")
        assert cpu_share([api_node], 1) < 0.2 * SLOWDOWN, "raftd uses the processor without work"
        client.ok("kv/put", named("k"))
    assert stored(Client(api_node.api), "k")
    resource.prlimit(api_node.pid, resource.RLIMIT_NOFILE, limits)


def test_absurd_numbers(api_node):
    client = Client(api_node.api)
    for n in map(str, (-1 << 63, -1, 9 * 10 ** 9, (1 << 63) - 1, 1 << 63, 1 << 64)):
        calls = [("kv/range", named("k", **{field: n})) for field in ("limit", "revision", "max_mod_revision")]
        calls += [("lease/grant", {"TTL": n, "ID": n}), ("lease/grant", {"ID": n}), ("lock/lock", {"lease": n}),
                  ("kv/put", named("k", lease=n)), ("kv/compaction", {"revision": n}),
                  ("kv/txn", {"compare": [named("k", target="LEASE", lease=n)]}),
                  ("watch", {"create_request": named("k", start_revision=n, watch_id=n)})]
        calls += [(f"election/{call}", {"leader": named("k", rev=n, lease=n)}) for call in ("proclaim", "resign")]
        calls += [(f"lease/{call}", {"ID": n}) for call in ("keepalive", "timetolive", "leases", "revoke")]
        for path, body in calls:
            with client.stream(path, body) as stream:
                assert stream.head().status in (200, 400, 404, 412, 500), (path, body)
    client.ok("kv/put", named("k"))


# ---- A flood ----

def test_a_leader_keeps_leading_under_streams_and_a_flood(make_cluster):
    cluster = make_cluster(3, api=True, options=CALM).formed()
    leader = cluster.leader()
    term, client, stopping = leader.status()["term"], Client(leader.api, seconds=120), threading.Event()
    fill(client, 2)
    grant(client, 1)
    search = txn("range", [{**ALL, "sort_target": "MOD", "limit": 1}] * 45)  # examines 90,000 keys
    kinds = [("kv/put", named("p")), ("kv/range", named("p")), ("kv/range", ALL), ("kv/txn", search),
             ("kv/txn", {**search, "failure": [{"request_put": named("p")}]})]

    def flood(path, body):
        with Client(leader.api, seconds=120) as own:
            while not stopping.is_set():
                answer = own.call(path, body)
                assert answer.status == 200 or failure(answer) == (503, "request timed out")

    with crowd(leader, 1000, request("watch", {"create_request": named("w")})) as streams:
        until_metric(leader, "streams", 1000)
        with concurrent.futures.ThreadPoolExecutor(8 * len(kinds)) as pool, contextlib.ExitStack() as stack:
            stack.callback(stopping.set)
            floods = [pool.submit(flood, *kind) for kind in 8 * kinds]
            for _ in range(3):
                assert client.ok("lease/keepalive", {"ID": 1})["result"]["TTL"] == "3600"
                client.ok("kv/put", named("w"))
        for one in floods:
            one.result()
        for s in streams:
            with s.makefile("rb") as lines:
                assert any(b'"version":"3"' in line for line in lines)
    assert cluster.leader() is leader and leader.status()["term"] == term
