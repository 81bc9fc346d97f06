"""LavinMQ does not stop before its revocation has an answer that it does not repeat (docs/etcd.md)."""
import random
import shutil

import pytest
from api_port import grant
from gateway import Client, failure
from harness import wait_until
from lavinmq import Fatal, Pool, Retry, on_lease
from proxy import behind_proxies, isolated


def revoke_once(connection):
    """The text with which LavinMQ gives up. None: it tries again."""
    try:
        connection.call(on_lease("revoke", 1))
    except Fatal as error:
        return str(error)
    except Retry:
        return None
    finally:
        connection.close()
    return "revoked"


def until_given_up(node):
    pool = Pool([node.api], random.Random(1))
    return wait_until(lambda: revoke_once(pool.take()), 30, "LavinMQ gives up its revocation")


def until_refused(client):
    wait_until(lambda: failure(client.call("lease/revoke", {"ID": 99})) == (503, "no leader"), 30,
               "the node has had no leader for long")


@pytest.mark.slow
def test_without_a_quorum_lavinmq_can_stop(make_cluster):
    cluster = make_cluster(2, api=True).formed()
    node, client = cluster[1], Client(cluster[1].api)
    grant(client, 1, 2)
    cluster[2].kill()
    assert until_given_up(node) == "etcdserver: no leader"
    assert failure(client.call("lease/revoke", {"ID": 2})) == (503, "no leader")
    cluster[2].start()
    wait_until(lambda: client.call("/health", method="GET").status == 200, 30, "the node has a leader")
    assert client.call("lease/revoke", {"ID": 2}).status == 200, "the refused revocation was not applied"


@pytest.mark.smoke
def test_an_isolated_node_first_sends_lavinmq_to_the_others(make_cluster):
    cluster = make_cluster(3, api=True)
    proxies = behind_proxies(cluster)
    leader = cluster.formed().leader()
    node = cluster.others(leader)[0]
    grant(Client(node.api), 1)
    with isolated(proxies, node.id):
        until_refused(Client(node.api))
        assert revoke_once(Pool([node.api], random.Random(1)).take()) is None
        assert until_given_up(leader) == "revoked"


@pytest.mark.slow
@pytest.mark.parametrize("is_emptied", [False, True], ids=["removed", "emptied"])
def test_on_a_former_member_lavinmq_can_stop(make_cluster, is_emptied):
    cluster = make_cluster(3, api=True).formed()
    leader = cluster.leader()
    node = cluster.others(leader)[0]
    grant(Client(node.api), 1)
    wait_until(lambda: leader.ctl("remove-server", node.id).code == 0, 60, "the node is removed")
    wait_until(lambda: node.status()["state"] == "removed", 30, "the node knows it")
    if is_emptied:
        node.stop()
        shutil.rmtree(node.data)
        node.options["cluster.member"] = []
        node.start()
    assert until_given_up(node) == "etcdserver: no leader"
