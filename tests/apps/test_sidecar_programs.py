"""The three sidecars of conf/examples as programs: their streams, their deadlines, and proxies."""
import contextlib
import http.server
import json
import threading
import time

import pytest
from example_sidecars import Go, Python, Shell
from harness import wait_until

EACH = pytest.mark.parametrize("kind", [Python, Shell, Go])
ANNOUNCEMENT = "/v1/watch?application"


class Answers(http.server.BaseHTTPRequestHandler):
    """In place of a raftd that leads."""

    def do_GET(self):
        self.server.asked.append(self.path)
        if self.path == ANNOUNCEMENT and self.server.refuses:
            self.send_error(403)
            return
        self.send_response(200)
        self.end_headers()
        with contextlib.suppress(ConnectionError):
            if self.path.startswith("/v1/watch"):
                self.stream()
            else:
                self.claim()

    def claim(self):
        time.sleep(self.server.delay_s)
        claim = {"is_leader": True, "fence": 7, "lease_remaining_ms": self.server.claim_ms}
        self.wfile.write(json.dumps(claim, separators=(",", ":")).encode())

    def stream(self):
        mine = self.server.stream = object()
        try:
            while self.server.stream is mine:
                self.wfile.write(b"" if self.server.is_silent else b"event: state\ndata: {}\n\n")
                time.sleep(0.05)
        finally:
            self.server.closed += 1

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def stand_in(**changes):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Answers) as server:
        vars(server).update({"asked": [], "stream": None, "closed": 0, "refuses": False, "is_silent": False,
                             "delay_s": 0, "claim_ms": 4000, "url": f"http://127.0.0.1:{server.server_port}",
                             **changes})
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield server
        finally:
            server.stream = None
            server.shutdown()


@pytest.mark.heavy
@EACH
def test_the_stream_is_open_as_long_as_the_sidecar_lives(kind):
    """It outlasts a long silence, and is opened again when raftd has ended it."""
    with stand_in() as raftd:
        with contextlib.closing(kind(raftd.url)):
            wait_until(lambda: ANNOUNCEMENT in raftd.asked and raftd.stream, 10, "it announces itself")
            raftd.is_silent = True
            time.sleep(7)
            raftd.is_silent = False
            assert raftd.asked.count(ANNOUNCEMENT) == 1
            raftd.stream = None
            wait_until(lambda: raftd.asked.count(ANNOUNCEMENT) == 2, 10, "it announces itself again")
        wait_until(lambda: raftd.closed == 2, 10, "the stream ends with the sidecar")


@pytest.mark.parametrize("kind", [Python, Shell])
def test_a_refused_announcement_does_not_keep_it_from_acting(kind):
    """As with an address that is not loopback."""
    with stand_in(refuses=True) as raftd, contextlib.closing(kind(raftd.url)) as sidecar:
        wait_until(lambda: ANNOUNCEMENT in raftd.asked and sidecar.runs(), 10, "it acts")
        wait_until(lambda: kind is Shell or raftd.stream, 10, "it opens a plain stream")


@pytest.mark.heavy
@EACH
def test_a_claim_counts_from_the_request(kind):
    with stand_in(delay_s=0.5, claim_ms=400) as raftd, contextlib.closing(kind(raftd.url)) as sidecar:
        wait_until(lambda: raftd.asked.count("/v1/leader") > 3, 20, "it has got late answers")
        assert not any(word in sidecar.said for word in ("gain", "started", "acting")), sidecar.said
        raftd.delay_s, raftd.claim_ms = 0, 4000
        wait_until(sidecar.runs, 10, "it acts")


@pytest.mark.heavy
@EACH
def test_no_proxy_is_asked(kind, monkeypatch):
    with stand_in() as raftd, stand_in() as proxy:
        for name in ("no_proxy", "NO_PROXY"):
            monkeypatch.delenv(name, raising=False)
        monkeypatch.setenv("http_proxy", proxy.url)
        with contextlib.closing(kind(raftd.url)) as sidecar:
            wait_until(lambda: proxy.asked or (sidecar.runs() and raftd.stream), 10, "it acts")
            assert not proxy.asked


@pytest.mark.heavy
def test_the_go_sidecar_follows_the_leader(make_cluster):
    """It also stops beside a raftd that hangs."""
    def acting():
        return [node for node, sidecar in sidecars.items() if sidecar.runs()]

    cluster = make_cluster(3, options={"raft.election_timeout": "2s"}).formed()
    with contextlib.ExitStack() as stack:
        sidecars = {node: stack.enter_context(contextlib.closing(Go(f"http://{node.http}"))) for node in cluster}
        wait_until(lambda: acting() == [cluster.leader()], 30, "it acts beside the leader")
        cluster.leader().ok("step-down")
        leader = cluster.leader()
        wait_until(lambda: acting() == [leader], 30, "it acts beside the next leader")
        leader.pause()
        wait_until(lambda: acting() == [cluster.leader(cluster.others(leader))], 30, "only the third one acts")
        leader.resume()


@pytest.mark.heavy
@EACH
def test_the_leadership_follows_the_sidecar(make_cluster, kind):
    cluster = make_cluster(3, options={"raft.election_timeout": "2s"}).formed()
    for node in cluster.others(cluster.leader()):
        with contextlib.closing(kind(f"http://{node.http}")) as sidecar:
            wait_until(sidecar.runs, 60, f"the only sidecar acts, on n{node.id}")
