"""Permissions on the admin socket, and its limits."""
import json
import os
import random
import shutil
import socket
import struct

import harness
import pytest
from admin_socket import frame
from cost import MEMORY_FACTOR, shorten_quarantine
from harness import SEED, SLOWDOWN, wait_until
from nobody import as_nobody
from peer import is_closed
from timing import Stopwatch

CONNECTIONS_MAX = 256
LINES_PER_S = 20  # of refused commands


@pytest.fixture
def other_user(single):
    """Runs raftctl as another user, from a copy that this user can reach."""
    prefix = as_nobody()
    if prefix is None:
        pytest.skip("needs root or sudo without a password, to become another user")
    program = single.dir / "raftctl"
    shutil.copy(harness.RAFTCTL, program)
    program.chmod(0o755)
    node = single[1]
    os.chmod(node.dir, 0o755)

    def ctl(*words, stdin=None, many=False):
        """(exit code, object); many: the objects of all lines."""
        done = node.run("--json", *words, stdin=stdin, prefix=prefix, program=program)
        lines = [json.loads(x) for x in done.stdout.splitlines()]
        return lines if many else harness.Answer(done.returncode, lines[0])

    return ctl


@pytest.mark.parametrize("words", [("status",), ("members",), ("leader",), ("is-leader",),
                                   ("wait", "--for", "has-leader"), ("wait", "--for", "caught-up")])
def test_every_user_may_ask_for_the_leader(other_user, words):
    assert other_user(*words).code == 0


@pytest.mark.parametrize("words", [("put", "k", "v"), ("get", "k"), ("get", "k", "--stale"), ("del", "k"),
                                   ("list",), ("bootstrap",), ("log-level", "debug"), ("raise-level",),
                                   ("bench", "--duration", "200ms")])
def test_data_and_changes_need_permission(single, other_user, words):
    single[1].ok("put", "k", "secret")
    before = single[1].status()["last_index"]
    answer = other_user(*words)
    assert answer.code == 8 and answer.error == "permission_denied"
    assert "group" in answer.message and "secret" not in str(answer)
    assert single[1].status()["last_index"] == before
    wait_until(lambda: "refused a command" in single[1].log_text(), 5, "the refusal is logged")
    line = next(x for x in single[1].log_text().splitlines() if "refused a command" in x)
    assert "uid=65534" in line and "pid=" in line


def test_the_group_may_be_a_number(single, other_user):
    single[1].options["admin.group"] = 65534
    single[1].restart()
    assert other_user("put", "k", "v").code == 0


@pytest.mark.smoke
def test_batch_of_another_user_continues_after_a_refusal(single, other_user):
    single[1].ok("put", "k", "v")
    done = other_user("batch", stdin=b"leader\n")
    assert done.code == 0 and done.obj["leader"]["id"] == 1
    assert other_user("batch", stdin=b"put k w\n").error == "permission_denied"


def test_refusals_do_not_flood_the_log(single, other_user):
    node = single[1]
    mark, stopwatch = node.log_mark(), Stopwatch()
    answers = other_user("batch", stdin=b"put k v\n" * 5000, many=True)
    assert len(answers) == 5000
    assert {a["error"]["code"] for a in answers} == {"permission_denied"}
    assert stopwatch.has_passed(node.logged_since(mark).count("refused a command") / LINES_PER_S - 2)


def test_a_socket_that_other_users_cannot_open(make_cluster):
    prefix = as_nobody()
    if prefix is None:
        pytest.skip("needs root or sudo without a password, to become another user")
    cluster = make_cluster(1, options={"admin.mode": "0600"}).formed()
    program = cluster.dir / "raftctl"
    shutil.copy(harness.RAFTCTL, program)
    program.chmod(0o755)
    done = cluster[1].run("--json", "status", prefix=prefix, program=program)
    error = json.loads(done.stdout)["error"]
    assert done.returncode == 8 and error["code"] == "permission_denied" and "mode" in error["message"]


# ---- Strangers on the socket ----

def connect(node):
    s = socket.socket(socket.AF_UNIX)
    s.settimeout(10 * SLOWDOWN)
    s.connect(str(node.sock))
    return s


@pytest.mark.parametrize("data", [
    struct.pack("<I", 0) + bytes(16), struct.pack("<I", 0xffffffff) + bytes(16), b"GET / HTTP/1.1\r\n\r\n",
    bytes(64), struct.pack("<IBBH", 8, 9, 0, 4) + bytes(4), struct.pack("<IBBH", 4, 1, 0, 60000),
    struct.pack("<IBBH", 12, 1, 0, 8) + b"\xff" * 8], ids=["length_0", "length_4g", "http", "zeros",
                                                           "version_9", "header_beyond", "no_protobuf"])
def test_garbage_closes_that_connection_only(single, data):
    node = single[1]
    with node.batch() as batch:
        batch.ask("put k v")
        with connect(node) as s:
            s.sendall(data)
            assert is_closed(s)
        assert batch.ask("get k")["value"] == "v"


def test_random_garbage(single):
    node, rng = single[1], random.Random(SEED)
    rss = node.status()["process"]["rss_bytes"]
    for _ in range(200):
        with connect(node) as s:
            try:
                s.sendall(rng.randbytes(5000))
                s.shutdown(socket.SHUT_WR)
            except OSError:
                continue
            is_closed(s)
    assert node.ok("put", "k", "v")
    assert node.status()["process"]["rss_bytes"] < rss + (64 << 20) * MEMORY_FACTOR


def test_client_that_leaves_in_the_middle(trio):
    node = trio.leader()
    for cut in (1, 3, 7, 8, 20):
        with connect(node) as s:
            s.sendall((struct.pack("<IBBH", 1000, 1, 0, 40) + bytes(1000))[:cut])
    for _ in range(20):
        with node.batch() as batch:
            batch.ask("put k v")
            batch.send("put k w")
            batch.process.kill()
    assert node.ok("get", "k")["value"] in ("v", "w")
    wait_until(lambda: node.status()["process"]["fds"] < 60, 5, "the descriptors are closed")


def connect_patiently(node):
    """Connect, also while the backlog is full of earlier connections."""
    made = []

    def try_it():
        try:
            made.append(connect(node))
        except BlockingIOError:
            return False
        return True

    wait_until(try_it, 10, "it accepts connections")
    return made[0]


def test_connections_are_bounded(make_cluster):
    """Beyond the sidecars, 256 connections are allowed. If all of them wait for an answer, one more gets an error,
    which says that its command was not carried out. When the others close, the socket works again."""
    cluster = make_cluster(3, options={"admin.max_sidecars": "1", **harness.CALM}).formed()
    node = cluster.leader()
    before = node.ok("put", "k", "v")["revision"]
    for other in cluster.others(node):
        other.pause()
    wait_until(lambda: node.clients() == 0, 20, "earlier clients are gone")
    busy = [connect_patiently(node) for _ in range(1 + CONNECTIONS_MAX)]
    for s in busy:
        s.sendall(frame(1, "put", {"key": "other", "value": "v", "timeout_ms": 600_000}) + frame(2, "is-leader", {}))
    assert all(s.recv(1) for s in busy)
    for words in (("put", "k", "w"), ("get", "k"), ("status",), ("bench", "--duration", "200ms")):
        answer = node.ctl(*words)
        assert answer.code == 1 and answer.error == "too_large", words
        assert "256 admin connections are open beyond those of sidecars, the limit: close some first" in answer.message
    answer = node.ctl("wait", "--for", "has-leader", timeout="1s")
    assert answer.code == 1 and "256 admin connections are open" in answer.message, "a wait is refused, too"
    done = node.run("put", "k", "-", stdin=b"x" * (1 << 20), text=True)
    assert done.returncode == 1 and "too_large: 256 admin connections" in done.stderr
    assert node.is_running() and node.log_text().count("limit=commands") == 1
    for s in busy:
        s.close()
    for other in cluster.others(node):
        other.resume()
    wait_until(lambda: node.ctl("get", "k").code == 0, 30, "commands work again")
    pair = node.ok("get", "k")
    assert pair["value"] == "v" and pair["mod_revision"] == before
    wait_until(lambda: node.status()["process"]["fds"] < 60, 5, "the descriptors are closed")


def test_client_that_shuts_down_its_sending_side_is_answered(single):
    """Writes are answered, too, although they wait for the disk."""
    node = single[1]
    with connect(node) as s:
        s.sendall(b"".join(frame(n, "put", {"key": f"k{n}", "value": "v"}) for n in range(1, 9)))
        s.shutdown(socket.SHUT_WR)
        answers = b""
        while more := s.recv(65536):
            answers += more
        assert answers.count(b'"revision":') == 8
    assert len(node.ok("list", "k")["kvs"]) == 8


def test_slow_reader_does_not_grow_the_daemon(single):
    """A client sends requests without end and reads a little at a time."""
    node = single[1]
    node.stop()
    shorten_quarantine(node)
    node.start()
    rss = node.status()["process"]["rss_bytes"]
    data = frame(1, "leader", {}) * 20000
    with connect(node) as s:
        s.setblocking(False)
        sent = taken = 0
        while taken < 16 << 20:
            try:
                sent += s.send(data[sent % len(data):])
            except BlockingIOError:
                pass
            try:
                taken += len(s.recv(16384))
            except BlockingIOError:
                pass
        assert node.status()["process"]["rss_bytes"] < rss + (4 << 20) * MEMORY_FACTOR
