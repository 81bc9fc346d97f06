"""The three sidecars of conf/examples as programs: their streams, their deadlines, and proxies."""
import contextlib
import http.server
import json
import select
import socket
import threading
import time

import pytest
from example_sidecars import EXAMPLES, Go, Python, Shell, load_sidecar
from harness import wait_until

EACH = pytest.mark.parametrize("kind", [Python, Shell, Go])
ANNOUNCEMENT = "/v1/watch?application&name=sidecar"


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
        wait_until(lambda: kind is Python or raftd.asked.count(ANNOUNCEMENT) > 2, 10, "it tries again")
        wait_until(lambda: "403" in sidecar.said, 10, "it reports the refusal")
        assert sidecar.said.count("does not follow") == 1


@EACH
def test_a_sidecar_takes_its_name_from_the_environment(kind, monkeypatch):
    monkeypatch.setenv("RAFTD_APPLICATION", "mail@1")
    with stand_in() as raftd, contextlib.closing(kind(raftd.url)):
        wait_until(lambda: "/v1/watch?application&name=mail%401" in raftd.asked, 10, "it announces its name")


@pytest.fixture(name="systemd")
def _systemd(monkeypatch):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind("")
        systemd.settimeout(20)
        monkeypatch.setenv("NOTIFY_SOCKET", "@" + systemd.getsockname()[1:].decode())
        yield systemd


def test_the_watchdog_of_the_unit_is_fed_also_while_raftd_hangs(systemd):
    assert "\nWatchdogSec=" in (EXAMPLES / "sidecar.service").read_text()
    with socket.create_server(("127.0.0.1", 0)) as mute:
        with contextlib.closing(Python(f"127.0.0.1:{mute.getsockname()[1]}")):
            assert [systemd.recv(99), systemd.recv(99)] == [b"WATCHDOG=1"] * 2


def test_a_callback_that_hangs_starves_the_watchdog(systemd):
    meeting = threading.Barrier(2, timeout=20)
    sidecar = load_sidecar()(on_gain=lambda _: (meeting.wait(), meeting.wait()))
    threading.Thread(target=sidecar._guard, daemon=True).start()
    sidecar._set_claim(7, time.clock_gettime(time.CLOCK_BOOTTIME) + 60)
    meeting.wait()
    sidecar.alive()
    assert not select.select([systemd], [], [], 0.2)[0]
    meeting.wait()
    assert systemd.recv(99) == b"WATCHDOG=1"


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
def test_the_leadership_follows_the_sidecar(make_cluster, kind, monkeypatch):
    monkeypatch.setenv("RAFTD_APPLICATION", "mail")
    cluster = make_cluster(3, options={"raft.election_timeout": "2s", "cluster.applications": "mail"}).formed()
    for node in cluster.others(cluster.leader()):
        with contextlib.closing(kind(f"http://{node.http}")) as sidecar:
            wait_until(sidecar.runs, 60, f"the only sidecar acts, on n{node.id}")
