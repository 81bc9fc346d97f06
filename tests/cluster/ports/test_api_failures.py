"""The [api] port during elections, without a leader, at level 1, and when raftd stops (docs/etcd.md)."""
import http.client
import random
import select
import shutil
import socket

import pytest
from api_port import contestant, grant, is_cut, stored, until_metric
from cost import cpu_share
from gateway import Client, Stream, b64, failure, named, watching
from harness import CALM, SLOWDOWN, wait_until
from lavinmq import Fatal, Pool, on_lease
from releases import node_at_level_1
from service_manager import start_on
from views import metrics

TIMED_OUT = (503, "request timed out")


def health(client):
    return client.call("/health", method="GET").status


def test_clients_notice_no_change_of_the_leader(make_cluster):
    cluster = make_cluster(3, api=True, options=CALM).formed()
    leader = cluster.leader()
    node, successor = cluster.others(leader)
    client = Client(node.api)
    grant(client, 1, 2)
    assert contestant(client, 1).receive().status == 200
    waiting, watch = contestant(client, 2), watching(client, "k")
    for version, change in enumerate((lambda: leader.ok("transfer", successor.id, timeout="30s"), successor.kill)):
        client.send("kv/put", named("k"))
        change()
        assert client.receive().status == 200
        client.ok("kv/put", named("k"))
        assert [int(watch.next()["result"]["events"][0]["kv"]["version"]) for _ in range(2)] == [
            2 * version + 1, 2 * version + 2]
    assert client.ok("kv/range", named("k", serializable=True))["kvs"][0]["version"] == "4"
    client.ok("lease/revoke", {"ID": 1})
    assert waiting.receive().status == 200


@pytest.mark.slow
def test_without_a_leader(make_cluster):
    cluster = make_cluster(2, api=True, options={"raft.election_timeout": "1500ms"}).formed()
    node = cluster[1]
    client, patient = Client(node.api, seconds=60), Client(node.api)
    grant(client, 1, 2)
    assert contestant(client, 1).receive().status == 200
    streams = [watching(client, "k"), Stream(contestant(client, 2))]
    client.ok("lease/grant", {"ID": 3, "TTL": 20})
    cluster[2].kill()
    wait_until(lambda: health(client) == 503, 30, "the node has no leader")
    streams += [watching(client, "k"), client.stream("election/observe", {"name": b64("e")})]
    patient.send("lease/keepalive", {"ID": 1})
    short = [client.stream(path, {"ID": 3}) for path in ("lease/keepalive", "lease/timetolive")]
    for path in ("lease/keepalive", "kv/put", "kv/range", "lease/grant"):
        assert failure(client.call(path, named("k", ID=9))) == TIMED_OUT, path
    assert cpu_share([node], 1) < 0.2 * SLOWDOWN, "raftd uses the processor without work"
    assert client.ok("kv/range", named("e/1", serializable=True))["count"] == "1"
    assert len(client.ok("cluster/member/list")["members"]) == 2
    assert "leader" not in client.ok("maintenance/status")
    assert [failure(stream.client.receive()) for stream in short] == [(503, "no leader")] * 2
    assert all(map(is_cut, streams))
    assert metrics(node)["raftd_api_unavailable_total"] == 6

    assert not select.select([patient.connection.sock], [], [], 0)[0]
    cluster[2].start()
    assert patient.receive().obj["result"]["TTL"] == "3600"
    assert stored(client, "e/2"), "a candidate that was cut keeps its place"

    cluster[2].kill()
    wait_until(lambda: health(client) == 503, 30, "the node has no leader")
    requests = metrics(node)["raftd_api_requests_total"]
    patient.send("lease/keepalive", {"ID": 1})
    until_metric(node, "requests_total", requests + 1)
    node.stop()
    assert b"no leader" not in patient.connection.sock.makefile("rb").read()


def test_a_cancelled_watch_ends_its_stream(api_node):
    client = Client(api_node.api)
    for _ in range(3):
        client.ok("kv/put", named("k"))
    client.ok("kv/compaction", {"revision": 4})
    watch = watching(client, "k", start_revision=2)
    last = watch.next()["result"]
    assert (last["canceled"], last["compact_revision"], watch.next()) == (True, "4", None)
    assert metrics(api_node)["raftd_api_watches_cancelled_total"] == 1


@pytest.mark.smoke
def test_a_stop_answers_requests_and_cuts_streams(make_cluster):
    cluster = make_cluster(2, api=True, options={**CALM, "raft.shutdown_transfer_timeout": "5m"}).formed()
    leader = cluster.leader()
    node = cluster.others(leader)[0]
    client = Client(node.api)
    grant(client, 1, 2)
    idle = contestant(client, 1)
    streams = [client.stream("election/observe", {"name": b64("e")}), watching(client, "other"),
               Stream(contestant(client, 2))]
    assert idle.receive().status == 200 and streams[0].next()["result"]
    requests = metrics(node)["raftd_api_requests_total"]
    leader.pause()
    client.send("kv/put", named("k"))
    until_metric(node, "requests_total", requests + 1)
    node.process.terminate()
    assert all(map(is_cut, streams))
    leader.resume()
    assert client.receive().status == 200
    node.wait_exit(30, expect=0)
    assert stored(Client(node.start().api), "e/2")
    cluster.kill()


def test_connections_wait_in_an_inherited_socket(make_cluster):
    node = make_cluster(1, api=True, options=CALM)[1]
    with socket.create_server((node.cluster.address, node.api_port)) as listener:
        for revision in "23":
            client = Client(node.api)
            client.send("kv/put", named("k"))
            start_on(node, listener)
            assert client.receive().obj["header"]["revision"] == revision
            node.stop()


def test_the_port_raises_a_cluster_from_level_1(make_cluster):
    node = node_at_level_1(make_cluster, api=True).start()
    client = Client(node.api)
    wait_until(lambda: health(client) == 200, 60, "level 2 begins without a call")
    assert node.status()["level"] == 2


def test_a_removed_node_sends_its_clients_away(api_trio):
    leader = api_trio.leader()
    node = api_trio.others(leader)[0]
    client = Client(node.api)
    grant(client, 1)
    leader.ok("remove-server", node.id)
    wait_until(lambda: node.status()["state"] == "removed", 30, "the node knows it")
    for path in ("kv/put", "kv/range", "lease/keepalive", "lease/grant", "watch", "election/campaign"):
        with pytest.raises(http.client.IncompleteRead) as cut:
            client.call(path, named("k", ID=1, serializable=True))
        assert b"this node was removed" in cut.value.partial, path
    assert client.ok("cluster/member/list")["members"] and client.call("/v1/keys/k", method="GET").status == 503

    node.stop()
    shutil.rmtree(node.data)
    node.options["cluster.member"] = []
    node.start()
    with pytest.raises(http.client.IncompleteRead):
        Client(node.api, {"User-Agent": "Patroni/3.0.2 Python/3.11.2 Linux"}).call("kv/range", named("k"))
    with pytest.raises(Fatal, match="no leader"):
        Pool([node.api], random.Random(1)).call(on_lease("keepalive", 1))
