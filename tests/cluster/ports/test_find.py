"""Clients find the holder of a lock: by health checks, by DNS, and by raftctl."""
import os
import re
import shutil
import subprocess

import pytest
from gateway import Client
from exec_jobs import on_sigterm
from harness import CALM, RAFTCTL, Conversation, new_network, wait_until
from lock_jobs import LONG, finish, holding, waiting
from needs import needs_program
from nobody import as_nobody
from releases import node_at_level_1
from views import metrics


def with_dns(cluster):
    """UDP has ports of its own, so each node uses the number of its [http] port."""
    for node in cluster:
        node.options["dns.listen"] = node.http
    return cluster.formed()


def dig(node, name, kind="A", server=None):
    """The status, and the data of the answer's records."""
    host, port = (server or node.http).split(":")
    words = ["dig", "-r", f"@{host}", "-p", port, "+noall", "+comments", "+answer", "+tries=1", "+time=20", name, kind]
    text = subprocess.run(words, check=True, capture_output=True, text=True).stdout
    return " ".join([*re.findall(r"status: (\w+)", text), *re.findall(r"^\S+\s+0\s+IN\s+\w+\s+(.*)", text, re.M)])


def health(node, name="m"):
    answer = node.get(f"/health/lock/{name}")
    return f"{answer.status} {answer.text.rstrip()}"


def test_all_members_name_the_holder_until_they_are_out_of_touch(make_cluster, start):
    cluster = with_dns(make_cluster(3, options=CALM))
    leader = cluster.leader()
    one, other = cluster.others(leader)
    assert (health(one), dig(one, "m.lock.raftd")) == ("503 the lock has no holder", "NXDOMAIN")
    first = holding(start(one, *LONG, "--value", "10.0.0.1:8025"))
    second = waiting(start(other))
    assert health(one) == f"200 held through this node, fence {first.fence}"
    assert health(other) == health(leader) == f"503 held through n{one.id}"
    for node in cluster:
        assert dig(node, "M.Lock.raftd") == "NOERROR 10.0.0.1"
        assert dig(node, "leader.raftd", "SRV") == f"NOERROR 0 1 {leader.address.split(':')[1]} leader.raftd."
    finish(first)
    assert health(one) == f"503 held through n{other.id}"
    assert dig(one, "m.lock.raftd") == f"NOERROR {cluster.address}"
    assert holding(second) and health(other).startswith("200")
    leader.pause()
    one.pause()
    assert health(other).startswith("503 this node is out of touch: ")
    assert dig(other, "m.lock.raftd") == "SERVFAIL"
    assert metrics(other)["raftd_dns_failures_total"] == 1
    leader.resume()
    one.resume()
    wait_until(lambda: health(other).startswith("200"), 30, "the node is in touch again")


def test_raftctl_follows_the_holder(make_cluster, start, tmp_path):
    cluster = make_cluster(2, options=CALM).formed()
    one, other = cluster
    hook, runs = tmp_path / "hook", tmp_path / "runs"
    hook.write_text("#!/bin/sh\necho $RAFTD_LOCK $RAFTD_STATE $RAFTD_IS_LEADER $RAFTD_VALUE $RAFTD_FENCE "
                    f"$RAFTD_MEMBER $RAFTD_MEMBER_NAME >> {runs}\n")
    hook.chmod(0o755)

    def hook_gets(line):
        wait_until(lambda: runs.exists() and runs.read_text().endswith(f"m {line}\n"), 30, line)

    def said(node, *words):
        done = node.run(*words, "--lock", "m", text=True)
        return done.returncode, done.stdout

    with (Conversation(one, ["follow", "--hook", hook, "--lock", "m"], None),
          Conversation(other, ["wait", "--for", "leader", "--lock", "m"], "1m") as wait):
        hook_gets("free 0")
        assert said(one, "leader") == (7, "") and said(one, "wait", "--for", "voter")[0] == 2
        first = holding(start(one, *LONG, "--value", "a"))
        second = waiting(start(other, *LONG, "--value", "b"))
        hook_gets(f"held 1 a {first.fence} 1 n1")
        assert said(one, "is-leader") == (0, f"yes, fence {first.fence}\n")
        assert said(other, "is-leader") == (1, "no, held through n1\n")
        assert said(other, "leader") == (0, f"a\tfence {first.fence}, through node 1 (n1)\n")
        assert said(other, "wait", "--for", "has-leader")[0] == 0 and wait.process.poll() is None
        finish(first)
        assert wait.end() == 0
        hook_gets(held := f"held 0 b {holding(second).fence} 2 n2")
        other.pause()
        hook_gets("out_of_touch 0")
        other.resume()
        hook_gets(held)
        one.stop()
        hook_gets("unreachable 0")


@pytest.mark.smoke
@needs_program("dig")
def test_a_holder_that_stops_fails_the_check_and_one_that_starts_passes_it(make_cluster, start):
    node = with_dns(make_cluster(1, options=CALM))[1]
    runs, stops, passes = (node.dir / name for name in ("runs", "stops", "passes"))
    script = on_sigterm(f"until test -e {stops}; do sleep 0.05; done; exit", f"touch {runs}")
    start(node, *LONG, "--value", "10.0.0.1", command=("sh", "-c", script))
    wait_until(runs.exists, 30, "the trap is set")
    waiting(start(node, *LONG, "--value", "10.0.0.2", "--check", f"test -e {passes}"))
    with Conversation(node, ["step-down", "--lock", "m"], "1m") as move:
        wait_until(lambda: health(node) == "503 held through this node, but the holder is stopping", 30, "stopping")
        assert dig(node, "m.lock.raftd") == "NOERROR 10.0.0.1"
        stops.touch()
        node.ok("wait", "--for", "has-leader", "--lock", "m", timeout="30s")
        assert node.ok("is-leader", "--lock", "m")["state"] == "starting"
        assert health(node).startswith("200") and dig(node, "m.lock.raftd") == "NOERROR 10.0.0.2"
        passes.touch()
        assert move.end(30) == 0


def test_a_holder_fails_the_check_while_its_program_stops_after_sigterm(single, start):
    """With this TTL, no regular renewal could report the stop in time."""
    node = single[1]
    runs, stops = node.dir / "runs", node.dir / "stops"
    script = on_sigterm(f"until test -e {stops}; do sleep 0.05; done; exit 0", f"touch {runs}")
    holder = start(node, *LONG, command=("sh", "-c", script))
    wait_until(runs.exists, 30, "the trap is set")
    assert health(node).startswith("200")
    holder.process.terminate()
    wait_until(lambda: health(node) == "503 held through this node, but the holder is stopping", 30, "stopping")
    assert holder.process.poll() is None
    stops.touch()
    assert holder.wait() == 0
    assert health(node) == "503 the lock has no holder"


def test_an_evicted_holder_is_not_found_and_hidden_locks_need_rights(make_cluster):
    if not (prefix := as_nobody()):
        pytest.skip("needs root or sudo without a password, to become another user")
    node = with_dns(make_cluster(1, api=True, options=CALM))[1]
    program = shutil.copy(RAFTCTL, node.dir)

    def without_rights(*words):
        return node.run(*words, "--lock", "Web/eu", prefix=prefix, program=program, text=True)

    with Client(node.api) as client:
        lease = client.ok("/v1/locks/Web/eu?ttl=1h", b"http://[::1]:81/secret")["lease"]
    assert dig(node, "web.eu.lock.raftd", "AAAA") == "NOERROR ::1"
    done = without_rights("--json", "is-leader")
    assert done.returncode == 0 and "secret" in done.stdout and lease not in done.stdout
    node.options["http.show_locks"] = "no"
    hook = node.dir / "hook"
    hook.write_text("#!/bin/sh\necho $RAFTD_STATE\n")
    hook.chmod(0o755)
    words = node.command("follow", "--hook", hook, "--lock", "m", program=program, as_json=False)
    with subprocess.Popen([*prefix, "timeout", "60", *words], stdout=subprocess.PIPE, text=True) as follow:
        assert follow.stdout.readline() == "free\n"
        node.restart()
        assert follow.stdout.read() == "unreachable\n" and follow.wait() == 8
    node.cluster.leader()
    assert health(node, "Web%2Feu") == "200 held through this node" and dig(node, "web.eu.lock.raftd") == "REFUSED"
    assert without_rights("is-leader").returncode == without_rights("follow", "--hook", "/bin/true").returncode == 8
    node.ok("evict", "Web/eu", "--no-wait")
    assert health(node, "Web/eu") == health(node, "none") == "503 not held through this node"
    del node.options["http.show_locks"]
    node.restart()
    node.cluster.leader()
    assert health(node, "Web/eu").endswith("is evicted") and dig(node, "web.eu.lock.raftd") == "NXDOMAIN"


def test_a_wildcard_answers_from_the_address_of_the_query(make_cluster):
    """dig drops an answer from another address."""
    if os.geteuid() != 0:
        pytest.skip("only root can make a network namespace")
    with new_network():
        node = make_cluster(1, options={**CALM, "dns.listen": ["0.0.0.0:53", "[::]:54"]}).formed()[1]
        for server in ("127.0.0.7:53", "127.0.0.8:54"):
            assert dig(node, "leader.raftd", server=server) == f"NOERROR {node.cluster.address}"


def test_a_check_raises_no_level(make_cluster):
    node = node_at_level_1(make_cluster)
    node.options = {"dns.listen": node.http}
    cluster = node.cluster.formed()
    before = cluster.leader().status()["last_index"]
    assert (health(node), dig(node, "m.lock.raftd")) == ("503 the lock has no holder", "NXDOMAIN")
    assert node.ctl("is-leader", "--lock", "m").code == 1 and node.status()["last_index"] == before
