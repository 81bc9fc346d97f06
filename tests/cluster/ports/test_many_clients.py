"""Many clients on the [api] port: what the defaults serve, and which clients a full node still admits."""
import contextlib
import select
import socket

import pytest
from api_port import dial, grant
from gateway import Client, b64, failure, named
from grpc_client import END_STREAM, PREFACE, Connection, Status, begin, data, field, fields, prefixed
from harness import CALM, wait_until
from views import metrics

pytestmark = pytest.mark.usefixtures("many_descriptors")

NO_CONNECTION = Status(14, "raftd: too many connections are open: ask another member")


def watch_of(key, start=0):
    return field(1, field(1, key) + field(3, start))


def watch_on(connection, key, start=0):
    """The stream of a watch that was created, or else the refusal."""
    stream = connection.open("Watch/Watch", watch_of(key, start))
    answer = connection.next(stream)
    return answer if isinstance(answer, Status) else fields(answer)[6][0] if fields(answer)[4] else stream


def has_event(connection, stream):
    return bool(fields(connection.next(stream))[11])


def reached(node):
    """The limits that the status, the metrics and the log agree on."""
    limits = [limit["name"] for limit in node.status()["api_limits"] if limit["reached"]]
    for name in ("connections", "streams", "watches", "memory"):
        assert metrics(node)[f'raftd_api_limit_reached{{limit="{name}"}}'] == (name in limits)
        assert node.log_text().count(f"limit={name}") == (name in limits)
        assert (f"reached for {name}: raise" in node.run("status", text=True).stdout) == (name in limits)
    return limits


@pytest.fixture(name="stack")
def _stack():
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.mark.slow
def test_the_defaults_serve_thousands(api_node, stack):
    """Half of them are idle, as those are whose streams are on another member."""
    clients = [stack.enter_context(Connection(api_node.api)) for _ in range(3000)]
    watches = [(client, client.open("Watch/Watch", watch_of(b"k"))) for client in clients[::2]]
    assert all(fields(client.next(stream))[3] for client, stream in watches)
    clients[1].ok("KV/Put", field(1, b"k"))
    assert all(has_event(*each) for each in watches)
    assert metrics(api_node)["raftd_api_connections"] == len(clients) and reached(api_node) == []


@pytest.mark.slow
def test_a_burst_of_writes_waits_for_room(make_cluster, stack):
    """Nothing is committed while both followers are paused."""
    cluster = make_cluster(3, api=True, options={**CALM, "raft.election_timeout": "20s"}).formed()
    leader = cluster.leader()
    clients = [stack.enter_context(Connection(leader.api)) for _ in range(2)]
    streams = range(1, 5000, 2)
    for node in cluster.others(leader):
        node.pause()
    for client in clients:
        client.send(b"".join(begin(n, "KV/Put") + data(n, prefixed(field(1, b"k")), END_STREAM) for n in streams))
    wait_until(lambda: metrics(leader)["raftd_api_requests_total"] >= 5000, 30, "all have arrived")
    for node in cluster.others(leader):
        node.resume()
    assert not [answer for client in clients for answer in map(client.next, streams) if isinstance(answer, Status)]


def test_at_the_limit_of_descriptors(make_cluster, stack):
    """288 descriptors leave 196 connections, and 21 guests with gRPC."""
    cluster = make_cluster(1, api=True, options=CALM)
    cluster[1].wrapper = ["prlimit", "--nofile=288"]
    node = cluster[1].start()
    node.wrapped = False  # prlimit has become raftd
    cluster.settled()
    lease = int(node.ok("add-lease", "--ttl", "1h")["lease"], 16)
    admitted = [stack.enter_context(Connection(node.api)) for _ in range(196)]
    assert reached(node) == []
    guests = [stack.enter_context(Connection(node.api)) for _ in range(21)]
    assert watch_on(guests[-1], b"k") == NO_CONNECTION
    assert guests[-1].call("Lease/LeaseGrant", field(1, 60)) == NO_CONNECTION
    guests[-1].ok("KV/Put", field(1, b"k"))
    assert failure(Client(node.api).call("watch", {"create_request": named("k")})) == (429, "too many requests")
    assert reached(node) == ["connections"] and "raise LimitNOFILE" in node.log_text()

    holder = stack.enter_context(Connection(node.api))  # takes the place of the oldest idle guest
    assert fields(holder.next(holder.open("Lease/LeaseKeepAlive", field(1, lease))))[3] == [3600]
    assert isinstance(watch_on(holder, b"k"), int)
    with pytest.raises(ConnectionError):
        guests[0].next(1)
    assert Client(node.api).ok("lease/keepalive", {"ID": lease})["result"]["TTL"] == "3600"

    def is_refused():
        s = stack.enter_context(dial(node))
        s.sendall(PREFACE)
        return s.recv(100, socket.MSG_PEEK).startswith(b"HTTP/1.1 429")
    wait_until(is_refused, 30, "a further connection gets no handshake, so that its client pauses")
    assert all(client.ok("KV/Range", field(1, b"k")) for client in admitted)


def contest(node):
    """Lease 1 holds the lock `job`, and lease 2 has entered its line as etcd's libraries do."""
    client = Client(node.api)
    grant(client, 1, 2, 3)
    return [int(client.ok("kv/put", named(f"job/{n}", lease=n))["header"]["revision"]) for n in (1, 2)][-1]


@pytest.mark.parametrize("limit", ["streams", "watches"])
def test_waiting_for_a_lock_has_room_of_its_own(make_cluster, stack, limit):
    node = make_cluster(1, api=True, options={**CALM, "api.max_streams": 8}).formed()[1]
    revision = contest(node)
    for _ in range(8 if limit == "streams" else 4):
        client = stack.enter_context(Connection(node.api))
        stream = watch_on(client, b"other/1")
        more = 0 if limit == "streams" else 2499
        client.send(data(stream, prefixed(watch_of(b"other/1")) * more))
        assert all(fields(client.next(stream))[3] for _ in range(more))
    waiter = stack.enter_context(Connection(node.api))
    refusal = watch_on(waiter, b"other/1", revision)

    stream = watch_on(waiter, b"job/1", revision)
    third = stack.enter_context(Client(node.api))
    third.send("lock/lock", {"name": b64("job"), "lease": 3})
    node.ok("remove-lease", "--force", 1)
    assert has_event(waiter, stream) and not select.select([third.connection.sock], [], [], 0)[0]
    node.ok("remove-lease", "--force", 2)
    assert third.receive().obj["key"] == b64("job/3")
    assert refusal.code == 14 and f"too many {limit} are open" in refusal.text and reached(node) == [limit]


@pytest.mark.smoke
def test_one_connection_does_not_take_all(make_cluster, stack):
    node = make_cluster(1, api=True, options={**CALM, "api.max_streams": 8}).formed()[1]
    greedy, other = (stack.enter_context(Connection(node.api)) for _ in range(2))
    streams = [watch_on(greedy, b"k") for _ in range(8)]
    assert watch_on(greedy, b"k").code == 14
    greedy.send(data(streams[0], prefixed(watch_of(b"k")) * 9993))
    assert [bool(fields(greedy.next(streams[0]))[4]) for _ in range(9993)] == [False] * 9992 + [True]
    stream = watch_on(other, b"k")
    other.ok("KV/Put", field(1, b"k"))
    assert has_event(other, stream)
