"""A host loses the address of its member, as by DHCP."""
import contextlib
import subprocess

import pytest
from harness import wait_until
from lan import Host, make_bridge
from needs import needs_program
from problems import await_end, await_problem, codes

PORT = 7400


@pytest.fixture(name="placed")
def _placed(own_network, make_cluster):
    """Makes a cluster, not started yet, with a host for each node. All listen on each address."""
    def place(count):
        cluster = make_cluster(count)
        for node in cluster:
            node.host = hosts.enter_context(Host(node.id))
            node.network, node.address = node.host.holder.pid, f"{node.host.address}:{PORT}"
            node.options = {"node.listen": f"0.0.0.0:{PORT}", "node.advertise": node.address, "http.listen": ""}
        cluster.member_list[:] = [f"{node.id}@{node.address}" for node in cluster]
        return cluster

    make_bridge()
    with contextlib.ExitStack() as hosts:
        yield place


def change_address(node, address):
    node.host.ip(f"address flush dev {node.host.interface}; address add {address}/24 dev {node.host.interface}")


def says_no_recovery(node):
    await_problem(node, "no_quorum")
    problem = await_problem(node, "address_missing", f"n{node.id}")
    assert node.host.address in problem["summary"]
    health = node.run("health", text=True).stdout
    assert node.host.address in health
    for text in (health, node.run("status", text=True).stdout, node.ctl("put", "k", "v", timeout="300ms").message):
        assert "recover" not in text
    return problem


@pytest.mark.smoke
@pytest.mark.slow
@pytest.mark.problem("address_missing")
def test_a_member_gets_another_address(placed):
    cluster = placed(3).formed()
    node = cluster.others(cluster.leader())[0]
    change_address(node, "10.0.0.77")
    says_no_recovery(node)
    assert "recover" not in node.log_text()
    advice = says_no_recovery(node.restart())["advice"]
    assert "advertise" in advice and "restart" in advice
    node.options["node.advertise"] = f"10.0.0.77:{PORT}"
    node.restart()
    wait_until(lambda: not any(codes(each) for each in cluster), 30, "no problem is left")


@pytest.mark.slow
@pytest.mark.parametrize("options", [{}, {"node.listen": f"10.0.0.1:{PORT}", "node.advertise": f"192.0.2.1:{PORT}"}],
                         ids=["advertise", "listen"])
def test_the_address_returns(placed, options):
    """Also on a host that may bind any address, as for keepalived."""
    cluster = placed(1)
    node = cluster[1]
    subprocess.run([*node.host.inside, "sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_nonlocal_bind"], check=True)
    node.options |= options
    cluster.member_list[:] = [f"1@{node.options['node.advertise']}"]
    cluster.formed()
    change_address(node, "10.0.0.77")
    assert "10.0.0.1" in await_problem(node, "address_missing")["summary"]
    change_address(node, "10.0.0.1")
    await_end(node, "address_missing")


@needs_program("nft")
def test_behind_a_router(placed):
    """The node's data moves into a container of its host. A lost quorum there is not blamed on the address."""
    cluster = placed(2).formed()
    node, other = cluster
    node.stop()
    change_address(node, "10.0.0.77")
    other.host.ip("route add 10.0.0.1 via 10.0.0.77")
    subprocess.run([*node.host.inside, "nft", "table ip router { chain in { type nat hook prerouting priority -100; "
                    "ip daddr 10.0.0.1 dnat to 10.0.0.77; }; }"], check=True)
    memo = node.data / "log/addresses"
    assert b"10.0.0.1" in memo.read_bytes()
    node.start()
    cluster.settled()
    wait_until(lambda: b"advertise.invalid:1\n" in memo.read_bytes(), 30, "the node forgets that it had the address")
    assert "address_missing" not in node.log_text()
    other.stop()
    node.restart()
    wait_until(lambda: "raftd-recovery" in node.run("status", text=True).stdout, 30, "the usual advice")
    assert "address_missing" not in codes(node)
