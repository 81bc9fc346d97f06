"""A reader of raftd's log may stop reading. raftd keeps working."""
import re

import pytest
from harness import wait_until
from log_reader import Reader
from timing import Stopwatch


@pytest.fixture(params=["pipe", "socket"])
def reader(request):
    made = Reader(request.param)
    yield made
    made.close()


def answers(node):
    return node.get("/livez").status == 200


@pytest.mark.smoke
@pytest.mark.slow
def test_a_log_reader_that_stops(make_cluster, reader):
    trio = make_cluster(3, options={"raft.election_timeout": "2s"}).formed()
    node = trio[1]
    node.stop()
    trio.leader(trio.others(node))
    node.stderr = reader.write_fd
    node.start()
    trio.settled()
    reader.read()
    node.ok("transfer", node.id)
    assert trio.leader() is node
    term = node.status()["term"]
    reader.fill()
    for level in ("debug", "notice") * 5:  # each change is a line, and debug has many lines
        node.ok("log-level", level)
    stopwatch = Stopwatch()
    while not stopwatch.has_passed(2 * 2.1):
        assert answers(node)
        node.ok("put", "k", "v")
    assert trio.leader() is node and node.status()["term"] == term, "the node stopped for a while"

    reader.read()
    text = ""

    def told():
        nonlocal text
        node.ok("log-level", "info")
        text += reader.read()
        return re.search(r" warning log: lines are missing here: .* dropped=(\d+)$", text, re.M)

    assert int(wait_until(told, 5, "the log says how many lines are missing").group(1)) >= 10
    assert "level" in text.splitlines()[-1], "the next line follows"

    reader.fill()
    node.stop()
    trio.leader(trio.others(node))
