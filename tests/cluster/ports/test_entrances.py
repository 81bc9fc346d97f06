"""The admin socket and /v1/ give the same answers, errors and metrics, and the socket keeps the order of writes."""
import http.client
import json
import re
import urllib.parse

import pytest
from admin_socket import ERRORS, AdminSocket
from api_port import capable
from api_v1 import NDJSON, error, send
from gateway import Client, Stream, named
from harness import CALM, wait_until
from views import metrics

LEASE = object()  # stands for the id of the lease that was made last
MIB = bytes(1 << 20)

# The path of each command. `key` and `lease` are part of it, or else parameters.
ROUTES = {"get": "GET keys/{key}", "list": "GET keys", "put": "PUT keys/{key}", "put-leased": "PUT keys/{key}",
          "put-locked": "PUT keys/{key}", "del": "DELETE keys/{key}", "del-locked": "DELETE keys/{key}",
          "add-lease": "POST leases", "leases": "GET leases", "renew-lease": "POST leases/{lease}",
          "remove-lease": "DELETE leases/{lease}", "holder": "GET locks/{key}", "evict": "POST evictions/{key}"}


class ThroughSocket:
    timeout_ms = 20000  # as on the port with CALM. A busy disk may need seconds for a value of 1 MiB

    def __init__(self, node):
        self.socket = AdminSocket(node.sock)

    def ask(self, command, fields):
        self.socket.send((command, {"timeout_ms": self.timeout_ms, **fields}))
        number, message, answer = self.socket.reply()
        return {"error": {"code": ERRORS[number], "message": message}} if number else answer

    def close(self):
        self.socket.__exit__()


class Impatiently(ThroughSocket):
    timeout_ms = 3000


class ThroughPort:
    def __init__(self, node):
        self.client = Client(node.api)

    def ask(self, command, fields):
        route, fields = ROUTES[command], dict(fields)
        body = fields.pop("value", b"")
        if "lease" in fields:
            fields["lease"] = f"{fields['lease']:x}"
            route = "GET leases/{lease}" if command == "leases" else route
        if "ttl_ms" in fields:
            fields["ttl"] = f"{fields.pop('ttl_ms')}ms"
        if command == "list" and "key" in fields:
            fields["prefix"] = fields.pop("key")
        query = {name: "yes" if each is True else each for name, each in fields.items() if f"{{{name}}}" not in route}
        return send(self.client, f"{route.format(**fields)}?{urllib.parse.urlencode(query)}", body).receive().obj

    def close(self):
        self.client.close()


def counted(node):
    return {name: count for name, count in metrics(node).items() if name.startswith("raftd_requests_total")}


def play(node, entrance, requests):
    """The answers without random ids and times, and what each request adds to the metrics."""
    client, lease, seen = entrance(node), 0, []
    for command, fields in requests:
        before = counted(node)
        answer = client.ask(command, {name: lease if each is LEASE else each for name, each in fields.items()})
        lease = int(answer["lease"], 16) if "ttl_ms" in fields and "lease" in answer else lease
        text = re.sub(r'"remaining_ms": \d+', '"remaining_ms": 0', json.dumps(answer).replace(f"{lease or -1:x}", "ID"))
        added = {re.sub(r'.*"(\w+)".*"(\w+)".*', r"\1 \2", name): count - before[name]
                 for name, count in counted(node).items() if count != before[name]}
        seen.append((json.loads(text), added))
    client.close()
    return seen


def outcome(seen):
    answer, added = seen
    return answer.get("error", {}).get("code"), added


WRITE, READ = (None, {"write ok": 1}), (None, {"read ok": 1})


def failed(kind, code):
    return code, {f"{kind} error": 1} if kind else {}


REQUESTS = [
    ("put", {"key": "a/1", "value": b"one"}, WRITE),
    ("put", {"key": "a/2", "value": b"\xff\0", "if_revision": 0}, WRITE),
    ("put", {"key": "a/2", "value": b"", "if_revision": 0}, failed("write", "conflict")),
    ("put", {"key": "none", "value": b"", "if_revision": 9}, failed("write", "conflict")),
    ("put", {"key": "k", "value": b"", "fence": 99}, failed("write", "stale_fence")),
    ("put", {"key": "", "value": b""}, failed(None, "invalid")),
    ("put", {"key": "k" * 4097, "value": b""}, failed(None, "too_large")),
    ("put", {"key": "k", "value": MIB + b"x"}, failed(None, "too_large")),
    ("get", {"key": "a/2"}, READ),
    ("get", {"key": "a/1", "stale": True}, READ),
    ("get", {"key": "none"}, failed("read", "not_found")),
    ("list", {}, READ),
    ("list", {"key": "a/", "limit": 1, "keys_only": True}, READ),
    ("list", {"from": "a/2", "stale": True}, READ),
    ("del", {"key": "a/2", "if_revision": 1}, failed("write", "conflict")),
    ("del", {"key": "a/2"}, WRITE),
    ("del", {"key": "a/2"}, WRITE),

    ("leases", {}, READ),
    ("add-lease", {"ttl_ms": 3600000}, WRITE),
    ("put-leased", {"key": "leased", "value": b"v", "lease": LEASE}, WRITE),
    ("leases", {}, READ),
    ("leases", {"lease": LEASE}, READ),
    ("renew-lease", {"lease": LEASE}, READ),
    ("remove-lease", {"lease": LEASE}, WRITE),
    ("leases", {"lease": LEASE}, failed("read", "lease_not_found")),
    ("renew-lease", {"lease": LEASE}, failed("read", "lease_not_found")),
    ("remove-lease", {"lease": LEASE}, failed("write", "lease_not_found")),
    ("put-leased", {"key": "leased", "value": b"v", "lease": LEASE}, failed("write", "lease_not_found")),
    ("put-leased", {"key": "leased", "value": b"v", "ttl_ms": 3600000}, WRITE),

    ("evict", {"key": "free"}, failed("write", "not_found")),
    ("holder", {"key": "free"}, failed("read", "not_found")),
    ("holder", {"key": "n" * 464}, failed(None, "invalid")),
    ("put-locked", {"key": "k", "value": b"", "lock": "free", "fence": 1}, failed("write", "stale_fence")),
    ("put-locked", {"key": "k", "value": b"", "lock": "free"}, failed(None, "invalid")),
    ("del-locked", {"key": "k", "lock": "free", "fence": 1}, failed("write", "stale_fence")),

    ("put", {"key": "large/1", "value": MIB}, WRITE),
    ("put", {"key": "large/2", "value": MIB}, WRITE),
    ("list", {"key": "large/"}, failed("read", "too_large")),
    ("put", {"key": "large/3", "value": MIB}, failed("write", "no_space")),
]


@pytest.mark.smoke
def test_the_same_requests_get_the_same_answers_and_metrics(make_cluster):
    options = {**CALM, "storage.state_max_bytes": "3M"}
    requests = [(command, fields) for command, fields, _ in REQUESTS]
    on_socket, on_port = (play(make_cluster(1, api=True, options=options).formed()[1], entrance, requests)
                          for entrance in (ThroughSocket, ThroughPort))
    for seen in (on_socket, on_port):  # at its start, the port may raise the level once more
        first = seen[0][0]["index"]
        for answer in (answer for answer, _ in seen if "index" in answer):
            answer["index"] -= first
    for (command, fields, expected), socket, port in zip(REQUESTS, on_socket, on_port, strict=True):
        assert socket == port, (command, outcome(socket), outcome(port), list(fields))
        assert outcome(socket) == expected, (command, list(fields))


def test_a_held_lock_is_the_same(api_node):
    fence = send(Client(api_node.api), "POST locks/m?ttl=1h", b"me").receive().obj["fence"]
    locked = {"key": "k", "lock": "m", "fence": fence}
    requests = [("holder", {"key": "m"}), ("put-locked", {**locked, "value": b"", "if_revision": 9}),
                ("del-locked", {**locked, "fence": fence + 1})]
    seen = play(api_node, ThroughSocket, requests)
    assert seen == play(api_node, ThroughPort, requests)
    assert [*map(outcome, seen)] == [READ, failed("write", "conflict"), failed("write", "stale_fence")]


NEED_A_LEADER = [("put", {"key": "k", "value": b""}), ("get", {"key": "k"}), ("add-lease", {"ttl_ms": 9000}),
                 ("renew-lease", {"lease": 7})]


@pytest.mark.slow
def test_without_a_quorum_only_the_published_codes_differ(make_cluster):
    cluster = capable(make_cluster(3, api=True))
    node = cluster[1]
    for other in cluster.others(node):
        other.kill()
    wait_until(lambda: Client(node.api).call("/health", method="GET").status == 503, 30, "the node has no leader")
    early = [send(Client(node.api), request) for request in ("POST locks/m", "GET changes?key=k", "GET locks/m?watch")]
    assert [client.receive().status for client in early] == [503] * 3, "a status, not a closed connection"
    wait_until(lambda: "1 of 3" in node.ctl("get", "k", timeout="100ms").message, 30, "the node is alone")
    on_socket = play(node, Impatiently, NEED_A_LEADER)
    for (socket, socket_added), (port, port_added) in zip(on_socket, play(node, ThroughPort, NEED_A_LEADER)):
        assert (socket["error"]["code"], port["error"]["code"]) == ("no_quorum", "no_leader")
        assert (socket["error"]["message"], socket_added) == (port["error"]["message"], port_added)
        assert re.search("1 of 3 voters reachable, 2 needed: .*recovery", port["error"]["message"])


def test_a_removed_node_says_so_at_once(make_cluster):
    """With these options, a node without a leader would end its streams only after 50 s."""
    cluster = make_cluster(3, api=True, options=CALM).formed()
    leader = cluster.leader()
    node = cluster.others(leader)[0]
    streams = [Stream(send(Client(node.api, NDJSON), f"GET {path}")) for path in ("changes?key=k", "locks/k?watch")]
    send(Client(node.api), "POST locks/m?ttl=1h").receive()
    waiter = send(Client(node.api), "POST locks/m?ttl=1h&wait=1h")
    wait_until(lambda: len(node.ok("list", "m/")["kvs"]) == 2, 30, "the client is in the line")
    with AdminSocket(node.sock) as keys, AdminSocket(node.sock) as holder:
        keys.send(("watch-key", {"key": "k"}))
        holder.send(("watch-holder", {"key": "k"}))
        for stream, socket in zip(streams, (keys, holder)):
            assert stream.next() and socket.reply()[0] == 0
        leader.ok("remove-server", node.id, "--stop-services")
        for stream, socket in zip(streams, (keys, holder)):
            number, message, _ = next(reply for reply in iter(socket.reply, None) if reply[0])
            assert [*iter(stream.next, None)][-1] == {"error": {"code": "removed", "message": message}}
            assert ERRORS[number] == "removed"
    assert error(waiter.receive()) == (503, "removed")
    with pytest.raises(http.client.IncompleteRead):
        Client(node.api).call("watch", {"create_request": named("k")})
    assert Client(node.api).call("/health", method="GET").status == 503
    seen = play(node, ThroughSocket, NEED_A_LEADER)
    assert seen == play(node, ThroughPort, NEED_A_LEADER)
    assert {outcome(each)[0] for each in seen} == {"removed"}


def test_a_node_in_no_cluster_does_not_deny_keys_on_the_port(make_cluster):
    """The client has to try its next endpoint."""
    node = make_cluster(1, founding=False, api=True).start()[1]
    for path in ("keys/k?stale", "keys?stale", "keys/k"):
        answer = send(Client(node.api), f"GET {path}").receive()
        assert error(answer) == (503, "not_ready")
        assert answer.obj["error"]["message"] == node.ctl("get", "k").message


# ---- Order ----

def pipelined(node, requests):
    """The replies, in the order of the requests."""
    with AdminSocket(node.sock) as socket:
        socket.send(*requests)
        replies = {socket.answered: reply for reply in (socket.reply() for _ in requests)}
    return [replies[number] for number in sorted(replies)]


@pytest.mark.parametrize("on_leader", [True, False], ids=["leader", "follower"])
def test_pipelined_writes_keep_their_order(trio, on_leader):
    """More than a turn takes. On the port, revocations would go first."""
    leader = trio.leader()
    node = leader if on_leader else trio.others(leader)[0]
    leases = [int(reply[2]["lease"], 16) for reply in pipelined(node, [("add-lease", {"ttl_ms": 3600000})] * 150)]
    requests = [request for lease in leases for request in (
        ("put", {"key": "k", "value": b"plain"}), ("put-leased", {"key": "k", "value": b"", "lease": lease}),
        ("enter-lock", {"key": "m", "lease": lease}), ("remove-lease", {"lease": lease}),
        ("put", {"key": "k", "value": b"", "if_revision": 0}), ("del", {"key": "k"}))]
    replies = pipelined(node, requests)
    assert {number for number, _, _ in replies} == {0}
    first = replies[0][2]["revision"]
    assert [answer["revision"] for _, _, answer in replies] == list(range(first, first + len(requests)))


def test_a_write_that_needs_a_read_is_not_overtaken(trio):
    """The follower gets both writes before it has applied the entry of the holder."""
    leader = trio.leader()
    node = trio.others(leader)[0]
    lease = int(leader.ok("add-lease", "--ttl", "1h")["lease"], 16)
    with AdminSocket(node.sock) as socket:
        socket.send(("list", {}))
        assert socket.reply()[0] == 0
        node.pause()
        fence = pipelined(leader, [("enter-lock", {"key": "m", "lease": lease})])[0][2]["revision"]
        socket.send(("put-locked", {"key": "k", "value": b"first", "lock": "m", "fence": fence}),
                    ("put", {"key": "k", "value": b"last"}))
        node.resume()
        assert [socket.reply()[0] for _ in range(2)] == [0, 0]
    assert node.ok("get", "k")["value"] == "last"
