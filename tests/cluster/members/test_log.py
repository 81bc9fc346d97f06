"""A reader of raftd's log may stop reading. raftd keeps working."""
import fcntl
import os
import re
import socket
import time

import pytest
from harness import wait_until


class Reader:
    """The other end of a raftd's stderr. It reads only when asked to."""

    def __init__(self, kind):
        if kind == "pipe":
            self.fd, self.write_fd = os.pipe()
            fcntl.fcntl(self.write_fd, fcntl.F_SETPIPE_SZ, 4096)
        else:
            ends = socket.socketpair()
            ends[1].setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
            self.fd, self.write_fd = (x.detach() for x in ends)
        os.set_blocking(self.fd, False)

    def fill(self):
        """Write until no line fits. The writes do not block, and raftd's descriptor stays blocking:
        O_NONBLOCK belongs to an open file, so a pipe is opened again, and a socket gets a flag for
        each send."""
        line = b"another program beside it\n"
        try:
            if os.readlink(f"/proc/self/fd/{self.write_fd}").startswith("pipe:"):
                with open(f"/proc/self/fd/{self.write_fd}", "wb", buffering=0,
                          opener=lambda path, flags: os.open(path, flags | os.O_NONBLOCK)) as pipe:
                    while pipe.write(line):
                        pass
            else:
                with socket.socket(fileno=os.dup(self.write_fd)) as sender:
                    while sender.send(line, socket.MSG_DONTWAIT):
                        pass
        except BlockingIOError:
            pass

    def read(self):
        text = b""
        while True:
            try:
                text += os.read(self.fd, 65536)
            except BlockingIOError:
                return text.decode()

    def close(self):
        os.close(self.fd)
        os.close(self.write_fd)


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
    end = time.monotonic() + 2 * 2.1
    while time.monotonic() < end:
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
