"""Without TLS, other hosts reach the members' port only if raftd.conf says so."""
import contextlib
import subprocess

import pytest
from harness import EXIT_CONFIG, RAFTD, wait_until
from lan import Host, make_bridge
from problems import await_end, await_problem, codes

PORT = 7400
OPEN = {"node.open": "yes"}


@pytest.fixture(name="place")
def _place(own_network, make_cluster):
    """Makes nodes as the package installs them, each on a host of its own. They are not started."""
    def place(first, count=1):
        cluster = make_cluster(first + count - 1, founding=False)
        cluster.accepts_risks = False
        for node in cluster.nodes[first - 1:]:
            host = hosts.enter_context(Host(node.id))
            node.network, node.address = host.holder.pid, f"{host.address}:{PORT}"
            node.options = {"node.listen": [], "cluster.name": "", "http.listen": ""}
        return cluster.nodes[first - 1:]

    make_bridge()
    with contextlib.ExitStack() as hosts:
        yield place


def check_config(node):
    node.write_conf()
    return subprocess.run([RAFTD, "-c", node.conf, "--check-config"], capture_output=True, text=True, check=False)


def founded(node, name):
    node.env["RAFTD_NODE_OPEN"] = "yes"
    node.options.update({"node.listen": node.address, "cluster.name": name})
    node.start().ok("bootstrap", "--force")
    return node


@pytest.mark.smoke
def test_a_new_installation_cannot_be_added_by_mistake(place):
    (test,), (rebuilt,) = place(1), place(2)
    founded(test, "test")
    assert check_config(rebuilt).stderr == ""
    rebuilt.start()
    for words in ([rebuilt.address], [rebuilt.id, rebuilt.address]):
        answer = test.ctl("add-server", *words)
        assert answer.error == "unreachable" and "open = yes" in answer.message and "name" in answer.message
    status = rebuilt.status()
    assert (status["state"], status["node"]["listen"]) == ("unconfigured", f"127.0.0.1:{PORT}")
    for text in (rebuilt.run("status", text=True).stdout, rebuilt.log_text()):
        assert "raftctl init" in text and "open = yes" in text

    rebuilt.options.update({**OPEN, "cluster.name": "prod"})
    rebuilt.restart()
    assert "'prod'" in test.ctl("add-server", rebuilt.address).message
    rebuilt.options["cluster.name"] = "test"
    rebuilt.restart()
    test.ok("add-server", rebuilt.address)
    wait_until(lambda: not codes(test) and not codes(rebuilt), 30, "no problem is listed")
    assert check_config(rebuilt).stderr == "" and "open = yes" not in test.log_text()


def test_a_node_with_a_name_joins_no_cluster_without_one(make_cluster):
    cluster = make_cluster(1, options={"cluster.name": ""}).formed()
    new = cluster.add_node(start=False)
    new.options["cluster.name"] = "prod"
    new.start()
    for words in ([new.address], [new.id, new.address]):
        answer = cluster[1].ctl("add-server", *words)
        assert answer.code != 0 and "joins only the cluster 'prod'" in answer.message
    assert new.status()["state"] == "unconfigured" and len(cluster[1].status()["members"]) == 1
    cluster[1].options["cluster.name"] = "prod"
    cluster[1].restart().ok("add-server", new.address)


def test_a_cluster_gets_its_name_member_by_member(make_cluster):
    cluster = make_cluster(3, options={"cluster.name": ""}).formed()
    for node in cluster:
        node.options["cluster.name"] = "prod"
        node.restart().ok("put", "k", node.id)
        cluster.settled()


@pytest.mark.parametrize("options", [{"node.advertise": "10.0.0.1:7400", "cluster.member": "1@10.0.0.1:7400"},
                                     {"node.listen": "0.0.0.0:7400"}, {"node.listen": "10.0.0.1:7400"}])
def test_a_node_without_data_is_refused(place, options):
    node, = place(1)
    node.options.update({**options, "cluster.name": "prod"})
    refused = check_config(node)
    assert refused.returncode == EXIT_CONFIG and "open = yes" in refused.stderr and "raftctl init" in refused.stderr
    node.start(wait=False).wait_exit(30, expect=EXIT_CONFIG)
    assert "open = yes" in node.log_text()
    assert check_config(node).returncode == EXIT_CONFIG  # the empty store is no data
    node.options.update({**OPEN, "cluster.name": ""})
    assert "cluster.name is not set" in check_config(node).stderr
    node.options["cluster.name"] = "prod"
    assert check_config(node).returncode == 0
    node.start()


def test_a_node_on_loopback_stays_there_when_it_has_data(place):
    node, = place(1)
    node.options["node.advertise"] = f"127.0.0.1:{PORT}"
    node.start().ok("bootstrap")
    node.restart().ok("put", "k", "v")
    assert node.status()["node"]["listen"] == f"127.0.0.1:{PORT}" and not codes(node)


@pytest.mark.problem("peer_port_open")
def test_a_member_with_data_runs_and_lists_a_problem(place):
    first, second = place(1, 2)
    founded(first, "prod")
    second.options.update({**OPEN, "cluster.name": "prod"})
    first.ok("add-server", second.start().address)
    del second.options["node.open"]
    checked = check_config(second)
    assert checked.returncode == 0 and "warning" in checked.stderr and "open = yes" in checked.stderr
    second.restart().ok("put", "k", "v")
    assert await_problem(first, "peer_port_open", "n2")["severity"] == "warning"
    wait_until(lambda: second.ctl("health", "--tolerates", 0).code == 0, 30, "the problem degrades nothing")
    second.options.update(OPEN)
    second.write_conf()
    assert second.ok("reload")["changed"] == ["node.open"]
    await_end(first, "peer_port_open")
