"""/v1/changes: its two formats, and clients that resume."""
import concurrent.futures
import contextlib
import itertools
import json
import socket
import threading

import pytest
from api_port import until_metric
from api_v1 import NDJSON, ask, blocks, error, events, new_lease, ok, send
from gateway import FAILURES, Client, Stream, watching
from harness import CALM, Conversation
from service_manager import start_on


class Follower:
    """Collects the revisions of a key, and resumes as an EventSource does."""

    def __init__(self, node, key):
        self.path, self.revisions = f"changes?key={key}&after={node.ok('list')['revision']}", []
        self.last_id = ""
        self.connect(node)

    def connect(self, node):
        self.stream = blocks(node, self.path, self.last_id)
        self.read(1)

    def read(self, count=None):
        for block in itertools.islice(self.stream, count):
            self.last_id = block.get("id", self.last_id)
            if "data" in block:
                self.revisions.append(json.loads(block["data"])["revision"])


def test_formats(api_node):
    client, stream = Client(api_node.api), blocks(api_node, "changes?prefix=p/")
    first, lease = int(next(stream)["id"]), new_lease(client)
    for key in ("p/a", "q", "p/%ff"):
        ok(client, f"PUT keys/{key}?lease={lease}", b"two\n\nlines")
    ok(client, f"DELETE leases/{lease}")
    seen = events(stream, 4)
    assert [(x["event"], x.get("id")) for x in seen] == [
        ("put", str(first + 1)), ("put", str(first + 3)), ("delete", None), ("delete", str(first + 4))]
    lines = Stream(send(Client(api_node.api, NDJSON), f"GET changes?prefix=p/&after={first}"))
    with Conversation(api_node, ["watch-key", "--prefix", "p/", "--after", first], None) as raftctl:
        for block in seen:
            assert json.loads(block["data"]) == lines.next() == raftctl.line(30)
    assert lines.next() == {"event": "hb", "revision": first + 4}
    assert events(blocks(api_node, "changes?prefix=p/", seen[1]["id"]), 2) == seen[2:]
    assert next(blocks(api_node, "locks/a?watch"))["event"] == "holder"


def refusals(node, after):
    """Of a watch after this revision: by the parameter, by Last-Event-ID, and by raftctl."""
    answers = [ask(Client(node.api, seconds=10), f"GET changes?key=k&after={after}"),
               ask(Client(node.api, {"Last-Event-ID": str(after)}, seconds=10), "GET changes?key=k&after=1")]
    done = node.ctl("watch-key", "k", "--after", after)
    assert done.code == 1 and all("list the keys again" in x.obj["error"]["message"] for x in answers)
    return {*map(error, answers), (410, done.error)}


def test_a_revision_that_the_cluster_does_not_have(api_node):
    """`recover` and `restore` lose the last writes. Clients resume from before them, and from after them."""
    node, backup = api_node, api_node.dir / "backup"
    first = node.ok("put", "k", "kept")["revision"]
    node.ok("backup", backup)
    assert refusals(node, 5000) == {(410, "future_revision")}
    watching(Client(node.api), "k", start_revision=5000).close()
    for words in (["recover", "--members", node.id, "--force"], ["restore", backup]):
        last = node.ok("put", "k", "lost")["revision"]
        node.stop()
        if words[0] == "restore":
            node.data.rename(node.dir / "before")
        node.ok(*words, "--data-dir", node.data)
        node.start()
        node.cluster.leader()
        for after in (first, last, last + 20):
            assert refusals(node, after) == {(410, "compacted")}, (words, after)


def test_a_client_behind_the_history(make_cluster):
    node = make_cluster(1, api=True, options={**CALM, "storage.history_bytes": "1M"}).formed()[1]
    client, slow = Client(node.api), blocks(node, "changes?key=k")
    first = int(next(slow)["id"])
    for _ in range(30):
        ok(client, "PUT keys/k", bytes(256 << 10))
    *puts, last = events(slow, 30)
    assert [int(x["id"]) for x in puts] == list(range(first + 1, first + 1 + len(puts)))
    assert (last["event"], json.loads(last["data"])["error"]["code"]) == ("error", "compacted")
    gone = ask(client, f"GET changes?key=k&after={first}")
    assert error(gone) == (410, "compacted")
    oldest = gone.obj["oldest_revision"]
    assert next(blocks(node, f"changes?key=k&after={oldest - 1}"))["id"] == str(oldest)
    until_metric(node, "watches_cancelled_total", 2)


def test_streams_resume_under_load(api_brisk):
    def write():
        client = Client(api_brisk[3].api)
        while not done.wait(0.002):
            ask(client, "PUT keys/busy")

    node, done = api_brisk[1], threading.Event()
    first = node.ok("list")["revision"] + 1
    busy, idle = Follower(node, "busy"), Follower(node, "idle")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writers = [pool.submit(write) for _ in range(2)]
        try:
            for end, successor in ((node.restart, node), (node.restart, node), (node.kill, api_brisk[2])):
                busy.read(50)
                ended = pool.submit(end)
                for follower in (busy, idle):
                    with contextlib.suppress(*FAILURES):
                        follower.read()
                ended.result()
                for follower in (busy, idle):
                    follower.connect(successor)
            busy.read(50)
        finally:
            done.set()
    assert not any(writer.exception() for writer in writers)
    assert len(busy.revisions) > 100 and busy.revisions == list(range(first, first + len(busy.revisions)))
    last = api_brisk[2].ok("put", "idle", "v")["revision"]
    assert (idle.revisions, events(idle.stream, 1)[0]["id"]) == ([], str(last))


@pytest.mark.smoke
def test_a_restart_behind_an_inherited_socket(make_cluster):
    node = make_cluster(1, api=True, options=CALM)[1]
    with socket.create_server((node.cluster.address, node.api_port)) as listener:
        start_on(node, listener)
        held = ok(Client(node.api), "POST locks/a?ttl=1h")
        follower = Follower(node, "k")
        node.ok("put", "other", "v")
        node.stop()
        follower.read()
        renewal = send(Client(node.api), f"POST leases/{held['lease']}")
        put = send(Client(node.api), f"PUT keys/k?lock=a&fence={held['fence']}")
        start_on(node, listener)
        assert events(blocks(node, follower.path, follower.last_id), 1)[0]["id"] == str(put.receive().obj["revision"])
        assert renewal.receive().obj["keys"] == [f"a/{held['lease']}"]
