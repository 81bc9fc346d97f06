"""Networks that pass some packets of a link, and drop the others in silence."""
import contextlib
import shutil
import subprocess

import lan
import pytest
from gateway import Client, b64, named
from harness import AFTER_WRITES, CALM, wait_until


@pytest.fixture(name="placed")
def _placed(make_cluster, own_network):
    """Three nodes that have not started, each on a host of its own."""
    cluster = make_cluster(3, api=True, options={**CALM, "api.open": "yes"})
    lan.make_bridge()
    with contextlib.ExitStack() as stack:
        for node in cluster:
            node.host = stack.enter_context(lan.Host(node.id))
            node.network = node.host.holder.pid
            node.address, node.api = f"{node.host.address}:7400", f"{node.host.address}:2379"
        cluster.member_list[:] = [f"{node.id}@{node.address}" for node in cluster]
        yield cluster


@pytest.mark.smoke
def test_the_switch_has_a_smaller_mtu_than_the_hosts(placed):
    """Without gso_max_segs, the kernel would pass a buffer of several packets through the switch as a whole."""
    for node in placed:
        node.host.ip(f"link set {node.host.interface} mtu 9000 gso_max_segs 1")
        lan.ip(f"link set {node.host.port} mtu 1280")
    lan.ip("link set lan mtu 9000 gso_max_segs 1")
    for node in placed.formed():
        node.ok("put", "k", "v" * 3000, timeout="10s")
        Client(node.api).ok("kv/put", named("large", value=b64("v" * 100_000)))
        assert Client(node.api).ok("kv/range", named("large"))["kvs"][0]["value"] == b64("v" * 100_000)


def test_add_server_names_an_advertised_address_at_which_nothing_listens(make_cluster, own_network):
    cluster = make_cluster(1, founding=False, options=CALM)
    first = cluster.bootstrapped({"node.listen": "0.0.0.0:7400", "node.advertise": "[::1]:7400"})
    new = cluster.add_node()
    answer = first.ctl("add-server", new.id, new.address, timeout=AFTER_WRITES)
    assert answer.error == "timeout"
    assert "cannot connect back to n1 at [::1]:7400: check listen" in answer.message
    assert "[::1]:7400: check listen" in new.status()["reason"]


def use_names(cluster, addresses):
    """Each member is known as webN, which has these addresses."""
    names = cluster.dir / "hosts"
    names.write_text("".join(f"{address.format(n=n)} web{n}\n" for n in (1, 2, 3) for address in addresses))
    for node in cluster:
        node.address, node.options["node.listen"] = f"web{node.id}:7400", "[::]:7400"
        node.options["node.advertise"] = node.address
        node.wrapper = ["unshare", "--mount", "--fork", "--kill-child", "sh", "-c",
                        f'mount --bind {names} /etc/hosts && exec "$@"', "sh"]
    cluster.member_list[:] = [f"{node.id}@{node.address}" for node in cluster]


def test_each_host_has_the_second_address_of_each_name(placed):
    for node in placed:
        node.host.ip("address add 172.17.0.1/32 dev lo")
    use_names(placed, ["10.0.0.{n}", "172.17.0.1"])
    for node in placed.formed():
        node.stop()
        other = placed.others(node)[0]
        dialled = f"connection refused by 10.0.0.{node.id}:7400; 172.17.0.1:7400 is this node itself"
        wait_until(lambda o=other, d=dialled: d in o.run("status", text=True).stdout, 15, "status names both addresses")
        node.start()
        placed.linked()


def test_ipv6_is_dropped(placed):
    if not shutil.which("nft"):
        pytest.skip("nft is missing")
    use_names(placed, ["fd00::{n}", "fd00::1:{n}", "10.0.0.{n}"])
    for node in placed:
        node.host.add_ipv6()
        subprocess.run([*node.host.inside, "nft",
                        "table ip6 wall { chain input { type filter hook input priority 0; tcp dport 7400 drop; }; }"],
                       check=True)
    node = placed.others(placed.formed().leader())[0]
    mark = node.log_mark()
    node.stop()
    (node.data / "log/addresses").unlink()  # it would dial the working addresses first
    node.start().ok("put", "k", "v")
    # The line comes only if the first address was still being dialled.
    wait_until(lambda: node.logged_since(mark).count("silent=[fd00::") == 2, 30, "the log names both dead addresses")
