"""The sidecars of conf/examples against real nodes, while leadership moves."""
import http.server
import os
import signal
import threading

import pytest
from example_sidecars import Shell, load_sidecar
from harness import CALM, wait_until
from needs import needs_program
from timing import Stopwatch
from views import metrics


class Watched:
    """One Sidecar for each node, and a thread that checks whether two of them may act."""

    def __init__(self, cluster):
        kind = load_sidecar()
        self.told = []
        self.sidecars = {}
        for node in cluster:
            self.sidecars[node.id] = kind(node.http, lambda fence, i=node.id: self.told.append((i, fence)),
                                          lambda i=node.id: self.told.append((i, None)))
        self.overlaps = []
        self.looks = 0
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.look, daemon=True)

    def __enter__(self):
        for sidecar in self.sidecars.values():
            sidecar.start()
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.thread.join(20)

    def look(self):
        while not self.stopping.wait(0.001):
            first = {i: s.fence() for i, s in self.sidecars.items()}
            again = {i: s.fence() for i, s in self.sidecars.items()}
            acting = [i for i in first if first[i] is not None and first[i] == again[i]]
            self.looks += 1
            if len(acting) > 1:
                self.overlaps.append((first, again))

    def gains(self):
        return [(i, fence) for i, fence in self.told if fence is not None]

    def acting(self):
        return [i for i, s in self.sidecars.items() if s.fence() is not None]


def beside_leader(cluster, ids):
    """The leader, if only the sidecar beside it is in `ids`."""
    leader = cluster.leader()
    return leader if ids == [leader.id] else None


def test_one_sidecar_acts_at_a_time(brisk):
    with Watched(brisk) as watched:
        for how in ("step-down", "step-down", "kill", "step-down", "stop"):
            leader = wait_until(lambda: beside_leader(brisk, watched.acting()), 20,
                                "the sidecar beside the leader acts")
            if how == "step-down":
                leader.ok("step-down")
            elif how == "kill":
                leader.kill()
            else:
                leader.process.send_signal(signal.SIGSTOP)
            wait_until(lambda n=leader: watched.acting() not in ([], [n.id]), 10, "another sidecar acts")
            if how == "kill":
                leader.start()
            elif how == "stop":
                leader.process.send_signal(signal.SIGCONT)
        wait_until(lambda: len(watched.gains()) >= 6, 10, "the last one is told, too")
    assert not watched.overlaps, watched.overlaps[:3]
    assert watched.looks > 100
    fences = [fence for _, fence in watched.gains()]
    assert fences == sorted(fences)


@pytest.fixture(name="slow")
def _slow(make_cluster):
    """Claims last longer than the sidecar's curl may take."""
    return make_cluster(3, options={"raft.election_timeout": "3s"}).formed()


@pytest.fixture(name="shells")
def _shells(slow):
    shells = {node.id: Shell(f"http://{node.http}") for node in slow}
    yield shells
    for shell in shells.values():
        shell.close()
        assert not shell.runs() or "started" not in shell.said.splitlines()[-1]


@pytest.mark.slow
def test_the_shell_sidecar_runs_where_the_leader_is(slow, shells):
    for _ in range(3):
        leader = wait_until(lambda: beside_leader(slow, [i for i, s in shells.items() if s.runs()]), 30,
                            "the command runs beside the leader only")
        leader.ok("step-down")


def test_a_command_that_has_just_started_is_ended(make_cluster, tmp_path):
    """The command has no process group of its own yet."""
    node = make_cluster(1, options=CALM).formed()[1]
    (tmp_path / "setsid").write_text("#!/bin/sh\nexec sleep 86399\n")
    (tmp_path / "setsid").chmod(0o755)
    shell = Shell(f"http://{node.http}", path=f"{tmp_path}:{os.environ['PATH']}")
    wait_until(shell.runs, 20, "the command runs")
    shell.close()


@pytest.mark.smoke
@needs_program("curl")
def test_sidecars_say_once_why_raftd_does_not_answer(make_cluster, caplog):
    """First no process listens, then another program, then raftd."""
    cluster = make_cluster(1, options=CALM)
    node = cluster[1]
    address, port = node.http.rsplit(":", 1)
    sidecar = load_sidecar()(node.http)
    sidecar.start()
    shell = Shell(f"http://{node.http}")
    try:
        wait_until(lambda: "refused" in caplog.text, 5, "the Python sidecar says it")
        wait_until(lambda: "connect" in shell.said, 5, "the shell sidecar says it")
        with http.server.ThreadingHTTPServer((address, int(port)), Wrong) as server:
            stopwatch = Stopwatch()
            threading.Thread(target=server.serve_forever, daemon=True).start()
            wait_until(lambda: "raftd is elsewhere" in caplog.text, 5, "the Python sidecar shows the answer")
            wait_until(lambda: "raftd is elsewhere" in shell.said, 5, "the shell sidecar shows the answer")
            wait_until(lambda: sidecar._status == 404, 10, "the Python sidecar has asked for a stream, too")
            asked = Wrong.asked  # with their pauses, they ask 12 times a second
            assert asked < 100 or stopwatch.has_passed(asked / 20), "they do not ask without a pause"
            server.shutdown()
        cluster.formed()
        wait_until(lambda: sidecar.fence() and shell.runs(), 10, "both sidecars act")
    finally:
        shell.close()
    assert caplog.text.count("raftd is elsewhere") == shell.said.count("raftd is elsewhere") == 1


def test_the_shell_sidecar_pauses_if_its_poll_is_refused(make_cluster, tmp_path):
    node = make_cluster(3, options={"http.max_watchers": 0})[1].start()  # alone, so it does not lead
    (tmp_path / "sleep").write_text(f"#!/bin/sh\ntouch {tmp_path}/paused\n")
    (tmp_path / "sleep").chmod(0o755)
    shell = Shell(f"http://{node.http}", f"{tmp_path}:{os.environ['PATH']}")
    try:
        wait_until((tmp_path / "paused").exists, 30, "the sidecar pauses")
    finally:
        shell.close()
    assert metrics(node)["raftd_http_refused_total"] > 0


class Wrong(http.server.BaseHTTPRequestHandler):
    """Another program, which answers in JSON and has no /v1/leader."""
    asked = 0

    def do_GET(self):
        Wrong.asked += 1
        self.send_response(404)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(b'{"error":"raftd is elsewhere"}\n')

    def log_message(self, *_):
        pass
