"""A planned hand-over takes milliseconds, plus the time that applications of the old leader need to
stop. It does not wait for the end of their claims, but it does wait for all claims that were
reported otherwise. T is 5 s, so that the load of the machine cannot hide the difference."""
import subprocess
import threading
import time

import pytest
from exec_jobs import claims_expire
from harness import UnixHTTPConnection, wait_until
from views import leader_of

T_S = 5
LEAST_S = 0.7 * T_S  # a claim lasts at least this long after it was reported: 0.8 T from the last heartbeat before that
OPTIONS = {"raft.election_timeout": f"{T_S}s", "raft.heartbeat_interval": "100ms"}


@pytest.fixture(name="slow")
def _slow(make_cluster):
    cluster = make_cluster(3, options=OPTIONS)
    cluster.formed()
    return cluster


def until_claimed(cluster, before, begin):
    """Seconds until another node may act."""
    began = time.monotonic()
    begin()
    others = [n for n in cluster if n is not before]
    wait_until(lambda: any(n.is_running() and n.ctl("is-leader").code == 0 for n in others), 20, "another node claims")
    return time.monotonic() - began


class Execs:
    """raftctl exec on each node."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.all = [subprocess.Popen(["setpriv", "--pdeathsig", "KILL",
                                      *node.command("exec", "--", "sleep", "1d", as_json=False)],
                                     stderr=subprocess.DEVNULL) for node in cluster]

    def __enter__(self):
        wait_until(lambda: self.holders() == 1, 20, "one command runs")
        return self

    def holders(self):
        return sum("raftd_holders 1" in n.get("/metrics").text for n in self.cluster if n.is_running())

    def __exit__(self, *_):
        for process in self.all:
            process.terminate()
        for process in self.all:
            process.wait(20)


@pytest.mark.smoke
@pytest.mark.slow
@pytest.mark.parametrize("how", ["step-down", "stop"])
def test_exec_hands_over_at_once(slow, how):
    with Execs(slow):
        claims_expire(T_S)
        leader = leader_of(slow)
        took = until_claimed(slow, leader,
                             (lambda: leader.ok("step-down")) if how == "step-down" else leader.stop)
    print(f"{how}: {1000 * took:.0f} ms")
    assert took < LEAST_S


@pytest.mark.slow
@pytest.mark.parametrize("watcher", ["exec", "stream"])
def test_writes_and_watchers_do_not_delay_it(slow, watcher):
    """The leader does not report that it begins to hand over, as long as its claim is valid."""
    leader = leader_of(slow)
    stream = UnixHTTPConnection(leader.http_sock, 60)
    if watcher == "stream":
        stream.request("GET", "/v1/watch")
        assert stream.getresponse().status == 200
    load = threading.Thread(target=lambda: leader.run(
        "bench", "--clients", "64", "--size", "16384", "--duration", f"{2 * T_S}s"))
    with Execs(slow) if watcher == "exec" else stream.sock:
        load.start()
        claims_expire(T_S)
        took = until_claimed(slow, leader, lambda: leader.ok("step-down"))
    load.join()
    stream.close()
    print(f"{1000 * took:.0f} ms")
    assert took < LEAST_S


@pytest.mark.parametrize("path, counts", [
    ("/health/leader", True), ("/v1/leader", True), ("/v1/status", True), ("/metrics", True), ("/v1/watch", True),
    ("/health/follower", False), ("/replica", False), ("/readyz?verbose", False), ("/livez", False),
    ("/v1/members", False),
])
@pytest.mark.slow
def test_a_hand_over_waits_for_reported_claims(slow, path, counts):
    leader = leader_of(slow)
    wait_until(lambda: leader.ctl("is-leader").code == 0, 20, "the leader may act")
    claims_expire(T_S)
    connection = UnixHTTPConnection(leader.http_sock, 20)
    began = time.monotonic()
    connection.request("GET", path)
    response = connection.getresponse()
    text = (response.read1(4096) if path == "/v1/watch" else response.read()).decode()
    assert ("may act" in text or '"is_leader":true' in text or "raftd_is_leader 1" in text) == counts, text
    until_claimed(slow, leader, lambda: leader.ok("step-down"))
    took = time.monotonic() - began
    connection.close()
    print(f"{path}: {1000 * took:.0f} ms")
    assert (took > LEAST_S) == counts
