"""Each scenario of lavinmq_rounds.py once on raftd. scripts/soak runs many rounds, and etcd beside them."""
import contextlib
import hashlib
import signal
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

import lavinmq
import shipped
from harness import RAFTCTL, SEED, Cluster, wait_until
from lavinmq_rounds import SCENARIOS, Brokers, describe, run_rounds
from maintenance import add_check, boot, maintain
from proxy import behind_proxies, isolated

OK = b"HTTP/1.1 200 OK\r\n"
CHUNKED = OK + b"Transfer-Encoding: chunked\r\n\r\n"
EMPTY = b"Content-Length: 2\r\n\r\n{}"


def violations(scenarios, user="", options=None):
    """The scenarios mostly wait for leases, so several run at the same time."""
    def run(scenario):
        outcome = run_rounds(Cluster(3, name="lavinmq", api=True, options=options), scenario, 1, seed=SEED, user=user)
        print(f"{scenario}: {describe([outcome])}")
        return [f"{scenario}: {text}" for text in outcome.violations]
    with ThreadPoolExecutor(4) as threads:
        return sum(threads.map(run, scenarios), [])


@pytest.mark.timed
def test_every_scenario():
    assert not violations(reversed(SCENARIOS))


def test_a_user_with_a_prefix_can_make_every_call(tmp_path):
    users = tmp_path / "users"
    users.write_text(f"broker sha256:{hashlib.sha256(b'secret').hexdigest()} lavinmq/\n")
    users.chmod(0o600)
    assert not violations(["stop", "kill", "pause", "roll"], "broker:secret", {"api.users": users})


@pytest.mark.parametrize("answers", [
    pytest.param(b"HTTP/1.0 200 OK\r\n" + EMPTY, id="HTTP 1.0"),
    pytest.param(OK + EMPTY.lower(), id="header in lower case"),
    pytest.param(OK + b"\r\n{}", id="no length"),
    pytest.param(CHUNKED + b"2\r\n{}\r\n2\r\n{}\r\n0\r\n\r\n", id="two values"),
    pytest.param(CHUNKED + b"2\r\n{}\r\n0\r\nName: value\r\n\r\n" + OK + EMPTY, id="answer after a trailer"),
])
def test_the_client_misreads_what_lavinmq_misreads(answers):
    client, server = socket.socketpair()
    with server, contextlib.closing(lavinmq.Connection("host:2379", client)) as connection:
        server.sendall(answers)
        server.shutdown(socket.SHUT_WR)
        with pytest.raises(lavinmq.Misread):
            for _ in range(answers.count(b"HTTP/")):
                connection.call(lavinmq.read_key("k"))


# ---- A member that cannot serve, and is left running ----

def remove(cluster, node):
    wait_until(lambda: cluster.others(node)[0].ctl("remove-server", node.id).code == 0, 60, "the node is removed")


@contextlib.contextmanager
def serving(cluster, **options):
    brokers = Brokers(cluster.formed(), "", seed=SEED, **options)
    try:
        assert brokers.recover() == 0
        yield brokers
    finally:
        for life in brokers.current:
            life.kill()
    assert not brokers.overlaps() and not brokers.stale_confirms() and not brokers.events("misreads")


@pytest.mark.parametrize("how", ["removed", "cut off"])
def test_a_leader_with_one_endpoint_ends_before_its_lease(make_cluster, how):
    cluster = make_cluster(3, api=True)
    proxies = behind_proxies(cluster)
    with serving(cluster, is_local=True) as brokers, contextlib.ExitStack() as stack:
        leader = brokers.leader()
        node = cluster.nodes[brokers.current.index(leader)]
        if how == "removed":
            remove(cluster, node)
        else:
            stack.enter_context(isolated(proxies, node.id))
        brokers.until(lambda: len(brokers.events("wins")) > 1, "another node wins")
        leader.read()
        assert [event.detail for event in leader.events["exits"]] == [lavinmq.LEASE_LOST]


@pytest.mark.parametrize("how", ["removed", "cut off"])
def test_nodes_with_all_endpoints_go_on(make_cluster, how):
    cluster = make_cluster(3, api=True)
    proxies = behind_proxies(cluster)
    with serving(cluster) as brokers, contextlib.ExitStack() as stack:
        node = cluster.others(cluster.leader())[0]
        if how == "removed":
            remove(cluster, node)
        else:
            stack.enter_context(isolated(proxies, node.id))
        brokers.run_for(1.5 * lavinmq.TTL_S)
        assert not brokers.events("exits") and brokers.recover() == 0


# ---- Planned work ----

def install_check(node, life):
    (node.dir / ".clustering_id").write_text(lavinmq.base36(int(life.arguments[0])))
    return add_check(node, f"PATH={RAFTCTL.parent}:$PATH RAFTCTL_SOCKET={node.sock} LAVINMQ_DATADIR={node.dir} "
                           f"LAVINMQ_CONFIGURATION_DIRECTORY={node.dir} RAFTD_TEST_PROC=/none "
                           f"{shipped.share('maintain.d/lavinmq')} $1")


def test_the_only_node_in_sync_does_not_go(make_cluster):
    def passes(life, when):
        return subprocess.run([checks[life], when], capture_output=True, check=False).returncode == 0

    cluster = make_cluster(3, api=True)
    with serving(cluster, is_local=True) as brokers:
        checks = {life: install_check(node, life) for node, life in zip(cluster, brokers.current)}
        leader = brokers.leader()
        node, followers = cluster.nodes[brokers.current.index(leader)], [x for x in checks if x is not leader]
        assert all(passes(life, when) for life in checks for when in ("before", "after"))
        (node.dir / ".clustering_id").write_text("")
        assert not passes(leader, "before"), "a node without an id may be the one that is in sync"
        (node.dir / ".clustering_id").write_text(lavinmq.base36(int(leader.arguments[0])))
        listed = node.ok("get", lavinmq.IN_SYNC)["value"]
        node.ok("put", lavinmq.IN_SYNC, listed.rpartition(",")[2])  # the followers have fallen behind
        maintain(node, "--reboot", "--dry-run").ends(1, "is the only one that runs and is in sync")
        assert all(passes(life, "before") and not passes(life, "after") for life in followers)

        for life in followers:
            life.halt(signal.SIGTERM)
            life.process.wait(60)
        brokers.until(lambda: leader.events["confirms"][-1].detail["followers"] == 0, "the leader is alone")
        node.ok("put", lavinmq.IN_SYNC, listed)  # as an idle leader leaves it
        assert not passes(leader, "before") and not passes(followers[0], "after")
        brokers.restart(followers[0])
        brokers.until(lambda: passes(leader, "before"), "a follower could lead")


def test_the_hosts_take_turns_to_reboot(make_cluster):
    cluster = make_cluster(3, api=True)
    with serving(cluster, is_local=True) as brokers:
        for node, life in zip(cluster, brokers.current):
            install_check(node, life)
        commands = {node: maintain(node, "--reboot") for node in cluster}
        while commands:
            (node,) = wait_until(lambda: [x for x in commands if commands[x].process.poll() == 0], 60, "a host's turn")
            del commands[node]
            life = brokers.current[cluster.nodes.index(node)]
            life.halt(signal.SIGTERM)
            life.process.wait(60)
            booted = boot(node).says("a candidate under 'lavinmq/leader/' is missing")
            brokers.restart(life)
            brokers.until(lambda: booted.process.poll() is not None, "the host is back")
            booted.ends(0, "this member is back")
        assert brokers.recover() == 0
