"""Hosts with the shipped configuration: a random id, and no `advertise`."""
import pytest
from certs import Certs
from gateway import Client
from harness import CALM, wait_until


@pytest.mark.smoke
@pytest.mark.parametrize("tls", [False, True])
def test_an_address_is_enough(make_cluster, tmp_path, tls):
    cluster = make_cluster(1, options=CALM)
    first, second, third = cluster[1], cluster.add_node(686055, start=False), cluster.add_node(4294967295, start=False)
    if tls:
        Certs(tmp_path / "certs", ids="1,686055,4294967295").use(cluster)
    cluster.start().leader([first])
    for node in (first, first, second):
        assert node.run("add-server", second.address, timeout="60s", text=True).stdout.startswith(
            "n686055 (node 686055) is a voter")
    assert first.run("replace-server", "n686055", third.address, timeout="60s", text=True).stdout.startswith(
        "n4294967295 (node 4294967295) replaces n686055 (node 686055)")
    assert first.ctl("add-server", second.address).error == "not_empty"
    second.stop()
    refused = first.ctl("add-server", second.address)
    assert refused.error == "unreachable" and f"connection refused by {second.address}" in refused.message
    assert first.run("remove-server", third.id, text=True).stdout.startswith("n4294967295 (node 4294967295) removed")


def test_a_wrong_address_costs_no_voter(make_cluster):
    cluster = make_cluster(3, options=CALM).formed()
    assert cluster[3].ctl("replace-server", 1, cluster[2].address).error == "already_member"
    assert "has the id of the old member" in cluster[3].ctl("replace-server", 1, cluster[1].address).message
    assert len(cluster[3].status()["members"]) == 3


def test_a_member_of_another_cluster_is_refused(node, make_cluster):
    stranger = make_cluster(2, options=CALM).formed()[2]
    assert node.ctl("add-server", stranger.address).error == "wrong_cluster"
    assert node.ctl("add-server", "4").code == 2


def test_a_member_without_advertise_uses_its_address_in_the_cluster(own_network, make_cluster):
    cluster = make_cluster(1, options=CALM, api=True).formed()
    bare = cluster.add_node(start=False)
    bare.options |= {"node.listen": [], "api.listen": "0.0.0.0:2379", "api.open": "yes"}
    bare.start()
    cluster[1].ok("add-server", 2, f"{cluster.address}:7400")
    cluster[1].ok("transfer", 2)
    assert cluster[1].ok("add-server", 3, cluster.add_node().address)["role"] == "voter"
    assert cluster[1].ok("add-server", cluster.address)["id"] == 2
    assert bare.status()["node"]["address"] == f"{cluster.address}:7400"
    with Client(cluster[1].api) as client:
        wait_until(lambda: client.ok("cluster/member/list")["members"][1].get("clientURLs") ==
                   [f"http://{cluster.address}:2379"], 30, "Patroni would find the port")


def test_a_new_node_without_tls_is_refused_with_advice(make_cluster, tmp_path):
    cluster = make_cluster(2, options=CALM)
    Certs(tmp_path).use(cluster)
    follower, new = cluster.others(cluster.formed().leader())[0], cluster.add_node()
    for words in ([new.address], [new.id, new.address]):
        assert "Give that host" in follower.ctl("add-server", *words, timeout="30s").message
