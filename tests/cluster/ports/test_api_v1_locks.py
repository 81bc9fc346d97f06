"""/v1/locks: waiting, leaving, and failures of raftd."""
import concurrent.futures

import pytest
from api_port import is_cut, until_metric
from api_v1 import NDJSON, ask, contestants, error, new_lease, ok, send, waiting
from gateway import Client, Stream
from harness import CALM, SLOWDOWN


@pytest.mark.smoke
def test_holder_and_fence(api_node):
    def observed():
        return next(event for event in iter(stream.next, None) if event != {"event": "hb"})

    client, stream = Client(api_node.api), Stream(send(Client(api_node.api, NDJSON), "GET locks/a?watch"))
    free = {"name": "a", "value": None, "lease": None, "fence": None}
    assert observed() == free
    ok(client, "PUT keys/a/config")
    lease = ok(client, "POST locks/a/b?ttl=1h")["lease"]
    won, holder = ok(client, "POST locks/a?ttl=1h", b"one"), api_node.ok("holder", "a")
    assert won == {**holder, "value": "one", "ttl_ms": 3600000, "remaining_ms": won["remaining_ms"]}
    assert ok(client, "GET locks/a") == observed() == holder
    for query in ("", "wait=0", "wait=50ms", f"lease={lease}", f"lease={lease}&wait=50ms"):
        refused = ask(client, f"POST locks/a?{query}")
        assert (error(refused), refused.obj["holder"]) == ((409, "conflict"), holder)
        assert (contestants(api_node), len(ok(client, "GET leases")["leases"])) == (3, 2)
    ok(client, f"POST locks/a?lease={won['lease']}", b"two")
    assert observed() == {**holder, "value": "two"}
    fenced = f"keys/k?lock=a&fence={won['fence']}"
    ok(client, f"PUT {fenced}")
    assert error(ask(client, f"PUT {fenced}&if_revision=0")) == (409, "conflict")
    assert [ok(client, f"DELETE locks/a?lease={x}")["deleted"] for x in (lease, won["lease"])] == [0, 1]
    assert observed() == free
    assert ok(client, f"POST locks/a?lease={won['lease']}")["fence"] > won["fence"]
    assert error(ask(client, f"DELETE {fenced}")) == (409, "stale_fence")


def test_clients_of_all_members_take_turns(api_trio):
    def count(node):
        client = Client(node.api)
        for _ in range(10):
            won = ok(client, "POST locks/a?ttl=1h&wait=1h")
            ok(client, "PUT keys/log", f"{ok(client, 'GET keys/log')['value']} {won['fence']}".encode())
            ok(client, f"DELETE leases/{won['lease']}")

    api_trio[1].ok("put", "log", "")
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        list(pool.map(count, api_trio.nodes * 2))
    fences = [*map(int, api_trio[1].ok("get", "log")["value"].split())]
    assert len(fences) == 60 and fences == sorted(set(fences))


def test_raftd_renews_only_the_lease_that_it_made(make_cluster):
    node = make_cluster(1, api=True).formed()[1]
    client = Client(node.api)
    held = ok(client, "POST locks/a?ttl=1h")
    patient = waiting(node, "ttl=2s")
    longer = ok(client, f"POST leases?ttl={int(3 * SLOWDOWN)}s")["lease"]
    assert error(ask(client, f"POST locks/a?wait=1h&lease={longer}")) == (404, "lease_not_found")
    ok(client, f"DELETE leases/{held['lease']}")
    assert patient.receive().obj["fence"] == held["fence"] + 1


def test_clients_that_leave(api_node):
    client = Client(api_node.api)
    held, lease = ok(client, "POST locks/a?ttl=1h"), new_lease(client)
    for query in ("ttl=1h", f"lease={lease}"):
        waiting(api_node, query).close()
        until_metric(api_node, "streams", 0)
        assert contestants(api_node) == 1
    waiter = waiting(api_node, f"lease={lease}")
    ok(client, f"DELETE locks/a?lease={lease}")
    assert error(waiter.receive()) == (404, "lease_not_found")
    assert {x["lease"] for x in ok(client, "GET leases")["leases"]} == {held["lease"], lease}


def test_a_stop_keeps_only_contestants_that_know_their_lease(make_cluster):
    """The stop has to write a revocation, so it gets the time for a slow disk."""
    node = make_cluster(1, api=True, options={**CALM, "raft.shutdown_transfer_timeout": "20s"}).formed()[1]
    held, lease = ok(Client(node.api), "POST locks/a?ttl=1h"), new_lease(Client(node.api))
    knows, does_not = waiting(node, f"lease={lease}"), waiting(node)
    node.restart()
    assert error(does_not.receive()) == (503, "not_ready") and is_cut(Stream(knows))
    assert contestants(node) == 2
    node.ok("remove-lease", "--force", held["lease"])
    assert ok(Client(node.api), f"POST locks/a?lease={lease}")["fence"] == held["fence"] + 1


@pytest.mark.slow
def test_without_a_quorum(make_cluster):
    cluster = make_cluster(2, api=True).formed()
    node = cluster.leader()
    client, other = Client(node.api), cluster.others(node)[0]
    held = ok(client, "POST locks/a?ttl=1h")
    waiter, changes = Stream(waiting(node)), Stream(send(Client(node.api), "GET changes?key=k"))
    assert changes.head().status == 200
    other.kill()
    assert ask(client, "POST locks/b?ttl=1h").status == 503  # usually, its entry is committed later
    assert is_cut(waiter)
    for request in ("GET keys", "PUT keys/k", "GET changes?key=k", "GET leases", "POST leases?ttl=1h", "GET locks/a",
                    "GET locks/a?watch", "POST locks/c?wait=1h", f"POST leases/{held['lease']}"):
        assert error(ask(client, request)) == (503, "no_leader"), request
    assert ok(client, "GET keys?stale")["kvs"]
    other.start()
    until_metric(node, "streams", 0)
    assert [kv["lease"] for kv in node.ok("list")["kvs"]] == [held["lease"]]
