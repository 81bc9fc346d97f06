"""A host that has lost its data founds no second cluster, and no command works on the data of a running raftd."""
import contextlib
import shutil
import socket
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import Node, new_network, wait_until
from inject import Injected
from lan import ip
from needs import needs_strace
from new_hosts import TIMING, found, grow, host, init_words, invite, run, unchanged, works
from timing import Stopwatch

CALLED = r"already_member: a member of a cluster calls this host from 127\..*invite NAME ADDRESS --replace"
RUNS = "the node's raftd, which keeps its data.*Stop it"


def health(node: Node) -> str:
    return node.run("health", text=True).stdout


def reinstall(node: Node) -> Node:
    """As the package leaves a host: it has another id, and neither data nor certificates."""
    node.kill()
    shutil.rmtree(node.data)
    shutil.rmtree(node.dir / "tls", ignore_errors=True)
    node.log_path.unlink()  # a new cluster uses the terms again
    node.write_conf = lambda: None
    node.conf.write_text(f"[node]\nid = 77\nname = web1\nlisten = {node.address}\nadvertise = {node.address}\n"
                         f"data_dir = {node.data}\n[admin]\nsocket = {node.sock}\ngroup =\n"
                         f"[http]\nlisten = {node.http}\n{TIMING}")
    node.dir.chmod(0o700)
    return node


@pytest.fixture(params=["tls", "plain"])
def members(request, make_cluster):
    """Without TLS, their election timeout is much longer than the time for which a command listens."""
    if request.param == "plain":
        return list(request.getfixturevalue("trio"))
    first = found(make_cluster(0))
    return [first, grow(first), grow(first)]


@pytest.mark.smoke
def test_a_host_that_members_call_founds_no_cluster(members):
    backup = members[1].dir / "backup"
    members[1].ok("backup", backup)
    node = reinstall(members[0])
    unchanged(node, *init_words(node), says=CALLED)
    unchanged(node, "restore", backup, says=CALLED)
    unchanged(node, "restore", backup, "--data-dir", node.dir / "other", "--address", node.address, says=CALLED)
    answer = node.start().ctl("bootstrap")
    assert answer.error == "already_member" and "--replace" in answer.message, answer
    assert node.status()["state"] == "unconfigured" and "calls this host" in health(node)


@needs_strace
def test_a_slow_start_is_no_time_of_listening(make_cluster):
    """`bootstrap` waits until the uptime is long enough for each member to have called."""
    node = make_cluster(0).add_node(start=False)
    stopwatch = Stopwatch()
    with Injected(node, "flock:delay_exit=1000000"):
        node.start()
    assert stopwatch.has_passed(node.status()["process"]["uptime_ms"] / 1000 + 1)


def test_both_sides_name_a_second_cluster_that_was_forced(members):
    node, old = reinstall(members[0]), members[1]
    if (old.dir / "tls").exists():
        works(node, *init_words(node), "--force")
        node.start()
    else:
        node.start().ok("bootstrap", "--force")
    for member in members:
        wait_until(lambda: "two clusters" in health(member), 20, f"n{member.id} reports the other cluster")
        assert member.run("health", "--tolerates", "0").returncode == 1
    node.stop()
    node.log_path.unlink()
    wait_until(lambda: "two clusters" not in health(old), 30, "the report ends")


def test_the_handshakes_of_a_stranger_prove_no_second_cluster(make_cluster):
    def report():
        address, port = node.address.split(":")
        with contextlib.suppress(OSError), socket.create_connection((address, int(port)), 5) as plain:
            with stranger.wrap_socket(plain) as link:
                link.recv(1)
        return "two clusters" in (said := health(node)) and said

    stranger = ssl.create_default_context()
    stranger.check_hostname = False
    stranger.set_alpn_protocols(["raftd/1"])
    node = make_cluster(1).formed()[1]
    assert "unproven" in wait_until(report, 20, "it reports the calls", 0.2)


def test_a_second_cluster_with_tls_hears_members_without(trio):
    node = reinstall(trio[1])
    works(node, *init_words(node), "--force")
    node.start()
    wait_until(lambda: "two clusters" in health(node), 20, "it reports the other cluster")
    node.stop()
    node.log_path.unlink()


def test_a_member_whose_dials_take_seconds_is_heard(make_cluster):
    """The member stands still for 2 s, as if it waited for a name server or at an address that drops packets."""
    with new_network():
        ip("address add 10.0.0.1/24 dev lo")
        cluster = make_cluster(1).formed()
        node = cluster.add_node(start=False)
        node.address = "10.0.0.1:7400"
        cluster[1].ok("add-server", node.start().address, "--learner", timeout="30s")
        cluster[1].pause()
        threading.Timer(2, cluster[1].resume).start()
        unchanged(reinstall(node), *init_words(node), says="calls this host")


def test_requests_wait_while_a_founder_listens(make_cluster):
    with new_network():
        ip("address add 10.0.0.1/24 dev lo")
        node = make_cluster(0).add_node(start=False)
        node.address = "10.0.0.1:7400"
        node.options["cluster.member"] = [f"1@{node.address}"]
        node.start()
        with ThreadPoolExecutor() as threads:
            asked = [threads.submit(node.ctl, *words, timeout="30s") for words in
                     (["put", "k", "v"], ["put", "leased", "v", "--ttl", "1m"], ["list"],
                      ["health", "--tolerates", "0"])]
        assert [answer.result().code for answer in asked] == [0] * 4, [answer.result() for answer in asked]


def test_join_says_how_a_replaced_node_returns(make_cluster):
    first = found(make_cluster(0))
    grow(first)
    node = grow(first)
    node.stop()
    line = invite(first, node, "--replace", node.name)
    unchanged(node, "join", line=line, says="may have replaced this node.*raftctl reset --force")


@pytest.mark.parametrize("words", [[], ["--learner"]], ids=["voter", "learner"])
def test_join_offers_no_reset_to_a_member_with_the_real_data(make_cluster, words):
    first = found(make_cluster(0))
    second = grow(first, *words)
    second.stop()  # so it does not call
    works(reinstall(first), *init_words(first))
    first.start().ok("wait", "--for", "leader")
    line = invite(first, second)
    for _ in ("stopped", "running"):
        done = run(second, "join", line=line)
        assert done.returncode == 1 and "--force" not in done.stderr and "two clusters" in done.stderr, done.stderr
        if not second.is_running():
            second.start()
    first.stop()
    first.log_path.unlink()


def test_a_member_line_founds_no_cluster_on_a_host_that_members_call(make_cluster):
    with new_network():
        ip("address add 10.0.0.1/24 dev lo")
        cluster = make_cluster(0)
        first = cluster.add_node(start=False)
        first.address = "10.0.0.1:7400"
        first.options["cluster.member"] = [f"1@{first.address}"]
        first.start().ok("wait", "--for", "leader")
        cluster.grown(3)
        first.kill()
        shutil.rmtree(first.data)
        first.start()
        wait_until(lambda: first.status()["process"]["uptime_ms"] > 6000, 20, "its wait is over")
        assert first.status()["state"] == "forming"
        first.stop()


def test_a_probe_is_no_member(make_cluster):
    node, ends, answered = host(make_cluster(0)), threading.Event(), set()
    address, _, port = node.address.rpartition(":")
    web = ssl.create_default_context()
    web.set_alpn_protocols(["h2", "http/1.1"])
    probes = {"scan": lambda _: None, "http": lambda s: s.sendall(b"GET / HTTP/1.0\r\n\r\n"),
              "tls": lambda s: web.wrap_socket(s, server_hostname="web1").close()}

    def probe():
        while not ends.wait(0.02):
            for name, speak in probes.items():
                with contextlib.suppress(OSError), socket.create_connection((address, int(port)), 1) as connection:
                    answered.add(name)
                    speak(connection)
    thread = threading.Thread(target=probe)
    thread.start()
    try:
        works(node, *init_words(node))
    finally:
        ends.set()
        thread.join()
    assert answered == {*probes}


def test_no_command_works_beside_a_raftd_whose_directory_was_moved(make_cluster):
    first = found(make_cluster(0))
    node, backup = grow(first, "--learner"), first.dir / "backup"
    first.ok("backup", backup)
    node.data.rename(node.dir.parent / "moved")
    shutil.copytree(node.dir.parent / "moved", node.dir.parent / "copy")
    node.log_path = node.log_path.rename(node.dir.parent / "moved.log")
    unchanged(node, "restore", backup, says=RUNS)
    assert not node.data.exists()
    (node.dir.parent / "copy").rename(node.data)
    for words in (["check"], ["reset", "--force"], ["recover", "--members", node.status()["node"]["id"], "--force"]):
        unchanged(node, *words, says=RUNS)
    works(node, "restore", backup, "--data-dir", node.dir / "elsewhere")
    shutil.rmtree(node.data)
    shutil.rmtree(node.tls)
    node.conf.write_text(node.conf.read_text().partition("[tls]")[0])
    unchanged(node, *init_words(node), "--force", says=RUNS)
    node.kill()


def test_reset_stops_a_raftd_that_was_removed(make_cluster):
    first = found(make_cluster(0))
    node = grow(first, "--learner")
    unchanged(node, "reset", "--force", says="Stop it")
    first.ok("remove-server", node.name)
    wait_until(lambda: node.status()["state"] == "removed", 20, "it knows of its removal")
    line = invite(first, node, "--learner")
    unchanged(node, "join", line=line, says="was removed.*data, run `raftctl reset --config")
    for _ in ("removed", "empty, as after a repeat"):
        works(node, "reset")
        node.wait_exit(expect=0)
        node.start()
    node.stop()
    works(node, "join", line=line)
    node.start().ok("wait", "--for", "caught-up")
