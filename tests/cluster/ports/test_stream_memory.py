"""Many clients that are sent the same large values do not each get a copy in raftd's memory."""
import contextlib
import http.client
import json
import select
import socket

import pytest
from admin_socket import AdminSocket
from api_port import grant, request
from cost import MIB, Cost, descriptors
from gateway import Client, b64, named
from harness import SLOWDOWN, wait_until

pytestmark = pytest.mark.usefixtures("many_descriptors")

KEY = "m/1"  # with lease 1, it holds the lock m
VALUES = [bytes([byte]) * 1_000_000 for byte in (253, 254, 255)]
REQUESTS = {
    "changes": f"GET /v1/changes?key={KEY}&after=1 HTTP/1.1\r\nHost: localhost\r\n\r\n".encode(),
    "lock-is-held": b"POST /v1/locks/m HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n",
    "watch": request("watch", {"create_request": named(KEY, start_revision=2)}),
    "observe": request("election/observe", {"name": b64("m")}),
}


@pytest.fixture(name="node")
def node_with_values(api_node):
    with Client(api_node.api) as client:
        grant(client, 1)
        for value in VALUES:
            client.ok("kv/put", named(KEY, value=b64(value), lease=1))
    return api_node


def bounded(node):
    return Cost([node], memory=104 * MIB, space=192 * MIB)


def connect(node):
    """With small segments, as on a real network. On loopback, the kernel would take megabytes."""
    s = socket.socket()
    s.settimeout(60 * SLOWDOWN)
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
    s.connect((node.cluster.address, node.api_port))
    return s


def until_some_are_closed(node, cost):
    most = 0

    def has_fewer():
        nonlocal most
        cost.sample()
        now = descriptors(node)
        most = max(most, now)
        return now < most - 2
    wait_until(has_fewer, 30, "raftd closes connections that do not read")


@pytest.mark.parametrize("kind", REQUESTS)
def test_400_clients_that_do_not_read(node, kind):
    with bounded(node) as cost, contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(connect(node)) for _ in range(400)]
        for s in sockets:
            s.sendall(REQUESTS[kind])
        until_some_are_closed(node, cost)


def test_a_contestant_that_has_left_is_not_sent_the_holder(node):
    node.pause()
    with connect(node) as s:
        s.sendall(REQUESTS["lock-is-held"])
        s.shutdown(socket.SHUT_WR)
        node.resume()
        assert s.recv(12) == b""


def test_watchers_that_have_left_are_not_sent_the_values(node):
    """raftd may serve the first ones before it has read their end."""
    with contextlib.ExitStack() as stack:
        node.pause()
        sockets = [stack.enter_context(connect(node)) for _ in range(100)]
        for s in sockets:
            s.sendall(REQUESTS["changes"])
            s.shutdown(socket.SHUT_WR)
        node.resume()
        assert b"" in [s.recv(12) for s in sockets]


@pytest.mark.no_sanitizer("it measures memory, which a sanitizer keeps")
def test_a_large_answer_is_encoded_while_its_client_reads(node):
    with Client(node.api) as client, Cost([node], memory=4 * MIB) as cost, connect(node) as s:
        s.sendall(request("kv/txn", {"success": [{"request_range": named(KEY)}] * 20}))
        answer = http.client.HTTPResponse(s)
        answer.begin()
        cost.sample()
        client.ok("kv/deleterange", named(KEY))
        assert answer.length > 20 * MIB
        ranges = json.loads(answer.read())["responses"]
        assert [r["response_range"]["kvs"][0]["value"] for r in ranges] == [b64(VALUES[-1])] * 20


@pytest.mark.smoke
def test_a_large_message_is_one_chunk(node):
    with connect(node) as s, s.makefile("rb") as answer:
        s.sendall(REQUESTS["watch"])
        while answer.readline() != b"\r\n":
            pass
        results = []
        for _ in range(4):
            results.append(json.loads(answer.read(int(answer.readline(), 16)))["result"])
            assert answer.readline() == b"\r\n"
        assert [r["events"][0]["kv"]["value"] for r in results[1:]] == list(map(b64, VALUES))


def test_200_clients_of_the_socket_that_do_not_read(node):
    with bounded(node) as cost, contextlib.ExitStack() as stack:
        ends, clients = select.poll(), []
        for _ in range(200):
            clients.append(stack.enter_context(AdminSocket(node.sock)))
            clients[-1].send(("status", {}))
            clients[-1].reply()
        reader, *others = clients
        for client in others:
            client.send(("watch-key", {"key": KEY, "after": 1}))
            ends.register(client.socket, select.POLLHUP)
        wait_until(lambda: cost.sample() or ends.poll(0), 30, "raftd closes connections that do not read")
        for client in others:
            client.socket.shutdown(socket.SHUT_RDWR)
        reader.send(("watch-holder", {"key": "m"}))
        assert reader.reply()[2]["value_base64"] == b64(VALUES[-1])
