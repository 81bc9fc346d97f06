"""The overview and the history of leadership, over HTTP and on the admin socket."""
import json
import os
import subprocess
import sys

import pytest
from admin_socket import frame
from harness import CALM, wait_until
from inject import NO_LEAK_CHECK, Attached
from needs import needs_strace
from nobody import as_nobody
from viewing import changes, contend, viewers
from views import leader_of

FILE = "log/leaders"
ASK = """import socket, sys
s = socket.socket(socket.AF_UNIX)
s.connect(sys.argv[1])
s.sendall(sys.stdin.buffer.read())
s.shutdown(socket.SHUT_WR)
sys.stdout.buffer.write(s.makefile("rb").read())"""


def ask(node, command, prefix=()):
    reply = subprocess.run([*prefix, sys.executable, "-c", ASK, node.sock], input=frame(1, command, {}), cwd="/",
                           capture_output=True, check=True, timeout=60).stdout
    return json.loads(reply[reply.index(b'{"now_ms"'):])


def causes(node):
    return [change["cause"] for change in changes(node)]


def records(node, **fields):
    return wait_until(lambda: next((c for c in changes(node) if fields.items() <= c.items()), None), 30,
                      f"n{node.id} records {fields}")


def test_only_browsers_get_the_page(node):
    for accept in ("*/*", "text/plain", "text/html;q=0"):
        assert node.get("/", {"Accept": accept}).text.startswith("raftd is running")
    page = node.get("/", {"Accept": "text/html,*/*;q=0.8"})
    policy = page.headers["Content-Security-Policy"]
    assert page.text.startswith("<!doctype html>")
    assert policy.startswith("default-src 'none'") and "unsafe" not in policy


def test_hand_overs_with_100_pages(make_cluster):
    """Nothing here asks for `status`, because its answer is a claim."""
    cluster = make_cluster(3, options={**CALM, "raft.shutdown_transfer_timeout": "30s"}).start()
    first = leader_of(cluster)
    second, third = cluster.others(first)
    wait_until(lambda: all(m["connected"] for n in cluster for m in n.ok("members")["members"]), 20, "all links")
    with viewers(first, 100) as pages:
        wait_until(lambda: all(len(page.overviews) >= 3 for page in pages), 30, "each page is updated")
        assert all(causes(node) == ["started", "formation"] for node in cluster)
        for overview in (ask(first, "overview"), first.get("/v1/overview").obj, pages[0].overviews[-1]):
            assert overview["lease_ms"] > 0 == overview["status"]["lease_remaining_ms"]
            assert not overview["status"]["is_leader"]
        term = first.ok("transfer", second.id)["term"]
        assert "claim expires" not in second.log_text() and second.ctl("is-leader").code == 0
        wait_until(lambda: all(p.overviews[-1]["history"][-1]["term"] == term for p in pages), 30, "pages see it")
    for node in cluster:
        records(node, cause="hand_over", previous=first.id, leader=second.id, term=term)
    before = changes(second)
    assert ask(second, "history")["changes"] == before
    second.restart()
    records(third, cause="hand_over", previous=second.id)
    records(second, cause="same_leader", gap_ms=None)
    assert changes(second)[:3] == before
    assert [c["reason"] for c in changes(second)[3:6]] == [
        f"n{second.id} handed over before it stopped", "this node stopped", "this node started"]


@needs_strace
@pytest.mark.no_sanitizer("LeakSanitizer does not work under strace")
@pytest.mark.parametrize("command", ["leader", "members", "top"])
def test_the_wait_for_a_start_takes_no_claim(trio, command, tmp_path):
    """The leader may be elected during that wait, and each answer to `status` is a claim."""
    for node in trio:
        node.kill()
    node = trio[1].start()
    node.run(command, prefix=["strace", "-o", tmp_path / "sent", "-e", "trace=sendto,sendmsg", "-s", "40"])
    sent = (tmp_path / "sent").read_text()
    assert "overview" in sent and "status" not in sent


def test_failures(make_cluster):
    cluster = make_cluster(3, options={"raft.election_timeout": "1500ms"}).formed()
    first = cluster.leader()
    first.pause()
    second = cluster.leader()
    records(second, cause="leader_silent", previous=first.id, leader=None)
    assert records(second, cause="election", previous=first.id)["gap_ms"] >= 1500
    last = cluster.others(first, second)[0]
    second.kill()
    records(last, cause="leader_lost", previous=second.id)
    first.resume()
    records(first, cause="paused")
    leader = cluster.leader()
    cluster.others(leader, second)[0].kill()
    records(leader, cause="lease_expired", previous=leader.id)
    records(leader, cause="no_quorum")
    assert ask(leader, "overview")["lease_ms"] is None
    records(second.start(), reason="this node started; no stop was recorded")


def test_a_dead_leader_is_replaced_before_the_timeout(make_cluster):
    cluster = make_cluster(1, founding=False, options={"raft.election_timeout": "80s"})
    first = cluster.bootstrapped()
    others = cluster.grown(3).others(first)
    cluster.linked()
    first.kill()
    others[0].ok("put", "k", "v")
    assert others[1].ok("get", "k")["value"] == "v"
    leader = cluster[others[0].status()["leader"]["id"]]
    assert "the previous leader's claim expires" in leader.get("/v1/leader").obj["message"]
    reason = f"n{first.id} disconnected, and could not be dialled"
    assert reason in leader.log_text()
    for node in others:
        records(node, cause="leader_lost", reason=reason)
        assert records(node, cause="election", previous=first.id)["gap_ms"] < 80_000


@pytest.mark.parametrize("damage", [lambda path: path.write_bytes(b"\1\0" * 50000), os.mkfifo, os.mkdir],
                         ids=["bytes", "fifo", "directory"])
def test_a_damaged_history_begins_again(node, damage):
    node.stop()
    (node.data / FILE).unlink()
    damage(node.data / FILE)
    node.ok("check", "--data-dir", node.data)
    node.start().ok("put", "k", "v")
    assert causes(node) == ["started", "election"]


def test_the_history_of_another_cluster_is_not_shown(node):
    node.ok("backup", node.dir / "backup")
    node.stop()
    old = (node.data / FILE).read_bytes()
    node.ok("reset", "--data-dir", node.data, "--force")
    assert not (node.data / FILE).exists()
    node.data = node.dir / "restored"
    node.ok("restore", node.dir / "backup", "--data-dir", node.data)
    (node.data / FILE).write_bytes(old)
    node.start().ok("put", "k", "v")
    assert causes(node) == ["started", "election"]


@needs_strace
@pytest.mark.parametrize("fault", ["error=ENOSPC", "delay_enter=600s"])
def test_the_file_does_not_hold_up_a_stop(node, fault):
    node.env |= NO_LEAK_CHECK
    node.restart()
    with Attached(node, f"fallocate:{fault}", node.dir / "strace", thread="raftd-memo"):
        node.process.terminate()
        wait_until(lambda: "raftd: stopped" in node.log_text().partition("continues without it")[2], 20, "it stops")
    node.wait_exit(expect=0)
    assert causes(node.start())[:3] == ["started", "formation", "stopped"]


@pytest.mark.smoke
@pytest.mark.parametrize("has_users, setting, shown", [(False, [], True), (False, "no", False), (True, [], False),
                                                       (True, "yes", True)])
def test_which_clients_see_locks(make_cluster, has_users, setting, shown):
    cluster = make_cluster(1, api=True, options={**CALM, "http.show_locks": setting})
    node = cluster[1]
    if has_users:
        users = node.options["api.users"] = node.dir / "users"
        users.write_text(node.ok("new-user", "app")["line"] + "\n")
        users.chmod(0o600)
    cluster.formed()
    leases = [contend(node, "db", "holder"), contend(node, "db", "secret")]
    node.ok("put", "--lease", leases[0], "secret", "secret")
    lock = {"name": "db", "value": "holder", "fence": node.ok("get", f"db/{leases[0]}")["create_revision"],
            "ttl_ms": 600000, "waiting": 1}
    full = ask(node, "overview")
    lock["standbys"] = 1
    lock |= {field: full["locks"][0][field] for field in ("member", "since_ms", "waiting_members", "changes")}
    assert node.get("/v1/history?lock=db").status == (200 if shown else 403)
    assert ('lock="db"' in node.get("/metrics").text) == shown
    assert full["locks"] == [{**lock, "lease": leases[0]}]
    assert {row["lease"]: row["keys"] for row in full["leases"]} == {leases[0]: 2, leases[1]: 1}
    assert full["counts"] == {"writes": lock["fence"] + 2, "reads": 1}
    for overview in [node.get("/v1/overview").obj, *([ask(node, "overview", as_nobody())] if as_nobody() else [])]:
        assert (overview["locks"], overview["leases"], overview["leases_count"]) == ([lock] if shown else None, None, 2)
        assert not any(word in json.dumps(overview) for word in ("secret", *leases))
