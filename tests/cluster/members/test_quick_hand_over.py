"""A planned hand-over takes milliseconds, plus the time that applications of the old leader need to
stop. It does not wait for the end of their claims, but it does wait for all claims that were
reported otherwise."""
import contextlib
import threading
import time

import pytest
from admin_socket import AdminSocket
from exec_jobs import Exec, claims_expire
from harness import UnixHTTPConnection, timeout_for, wait_until
from timing import Stopwatch
from views import leader_of

T_S = 5
LEAST_S = 0.7 * T_S  # a claim lasts at least this long after it was reported: 0.8 T from the last heartbeat before that
OPTIONS = {"raft.election_timeout": f"{T_S}s", "raft.heartbeat_interval": "100ms"}


@pytest.fixture(name="slow")
def _slow(make_cluster):
    return make_cluster(3, options=OPTIONS).formed()


@pytest.fixture(name="lasting")
def _lasting(make_cluster):
    """A claim of this cluster lasts longer than a test waits. None has been reported, because nothing has asked for the
    status."""
    cluster = make_cluster(1, options={**OPTIONS, "raft.election_timeout": "300s"})  # three would wait for an election
    cluster[1].start(wait=False)
    leader = leader_of(cluster)
    for node in cluster.add_node(), cluster.add_node():
        with AdminSocket(leader.sock) as admin:  # raftctl add-server asks for the status
            admin.send(("add-server", {"member_id": node.id, "address": node.address, "timeout_ms": 600_000}))
            while "progress" in (answer := admin.reply()[2]):
                pass
        assert answer["role"] == "voter"
    wait_until(lambda: leader.get("/v1/overview").obj["lease_ms"], 20, "the leader may act")
    wait_until(lambda: all(m["connected"] for n in cluster for m in n.ask("members")["members"]), 20, "links are up")
    return cluster


def wait_for_successor(leader):
    others = leader.cluster.others(leader)
    wait_until(lambda: any(n.ctl("is-leader").code == 0 for n in others), 20, "another node claims")


@contextlib.contextmanager
def execs(leader):
    """raftctl exec on each node."""
    with contextlib.ExitStack() as stack:
        stack.enter_context(Exec(leader, "sleep", "1d")).running(seconds=20)
        for node in leader.cluster.others(leader):
            stack.enter_context(Exec(node, "sleep", "1d")).said("waiting until")
        yield


@pytest.mark.smoke
@pytest.mark.parametrize("how", ["step-down", "stop"])
def test_exec_hands_over_at_once(lasting, how):
    leader = leader_of(lasting)
    with execs(leader):
        leader.ok("step-down") if how == "step-down" else leader.stop()
        wait_for_successor(leader)


@pytest.mark.slow
@pytest.mark.timed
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
    with execs(leader) if watcher == "exec" else stream.sock:
        load.start()
        claims_expire(T_S)
        began = time.monotonic()
        leader.ok("step-down")
        wait_for_successor(leader)
        took = time.monotonic() - began
    load.join()
    stream.close()
    assert took < LEAST_S


def step_down_after_request(leader, path):
    """Returns true if the answer was a claim. The connection stays open until another node may act."""
    with contextlib.closing(UnixHTTPConnection(leader.http_sock, timeout_for(20))) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        text = (response.read1(4096) if path == "/v1/watch" else response.read()).decode()
        leader.ok("step-down")
        wait_for_successor(leader)
    return "may act" in text or '"is_leader":true' in text or "raftd_is_leader 1" in text


@pytest.mark.slow
@pytest.mark.parametrize("path", ["/health/leader", "/v1/leader", "/v1/status", "/metrics", "/v1/watch"])
def test_a_hand_over_waits_for_reported_claims(slow, path):
    leader = leader_of(slow)
    wait_until(lambda: leader.ctl("is-leader").code == 0, 20, "the leader may act")
    claims_expire(T_S)
    stopwatch = Stopwatch()
    assert step_down_after_request(leader, path) and stopwatch.has_passed(LEAST_S)


@pytest.mark.parametrize("path", ["/health/follower", "/replica", "/readyz?verbose", "/livez", "/v1/members"])
def test_other_answers_do_not_delay_a_hand_over(lasting, path):
    assert not step_down_after_request(leader_of(lasting), path)
