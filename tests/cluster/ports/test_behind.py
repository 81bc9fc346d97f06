"""A follower that hears its leader, but cannot apply: it counts as cut off on every entrance."""
import contextlib
import os

import pytest
from api_port import is_cut
from api_v1 import NDJSON, contestants, ok, send, waiting
from delay import behind_delays
from gateway import Client, Stream, b64, failure, watching
from harness import CALM, Conversation, wait_until
from inject import Attached
from key_watches import KeyWatch
from needs import needs_strace
from offline import write
from problems import await_end, await_problem


def health(node):
    """The status of each health path."""
    return {Client(node.api).call("/health", method="GET").status, node.get("/readyz").status,
            node.get("/health/follower").status}


def last_error(stream):
    return next(line["error"] for line in iter(stream.next, None) if "error" in line)


def has_said(raftctl, words):
    os.set_blocking(raftctl.process.stderr.fileno(), False)
    wait_until(lambda: words in (raftctl.process.stderr.read() or b""), 30, f"raftctl says {words}")


@pytest.mark.smoke
@pytest.mark.slow
@needs_strace
@pytest.mark.problem("member_behind", "disk_stalled")
def test_a_follower_whose_disk_hangs(make_cluster):
    cluster = make_cluster(3, api=True, options={"raft.shutdown_transfer_timeout": "500ms"}).formed()
    leader = cluster.leader()
    sick = cluster.others(leader)[0]
    client = Client(leader.api)
    held = ok(client, "POST locks/a?ttl=1h")
    waiters = [waiting(sick, "ttl=1h"), waiting(leader, "ttl=1h")]
    lease = client.ok("lease/grant", {"TTL": 3600})["ID"]
    with contextlib.ExitStack() as stack:
        raftctls = [stack.enter_context(KeyWatch(sick, "last")),
                    stack.enter_context(Conversation(sick, ["holder", "a", "--watch"], "60s"))]
        streams = [Stream(send(Client(sick.api, NDJSON), f"GET {path}")) for path in ("changes?key=k", "locks/a?watch")]
        of_etcd = [watching(Client(sick.api), "k"), Client(sick.api).stream("election/observe", {"name": b64("a")})]
        assert all(stream.next() for stream in [*streams, of_etcd[1]]) and raftctls[1].line(30)
        wait_until(lambda: sick.status()["key_watches"] == 7 and health(sick) == {200}, 30, "all clients watch")
        with Attached(sick, "fdatasync:delay_enter=600000000"):
            write(leader, 100, "other")
            leader.ok("put", "last", "v")
            ok(client, f"DELETE leases/{held['lease']}")
            wait_until(lambda: health(sick) == {503}, 30, "each health path fails")
            verdict = sick.ctl("health", "--tolerates", 0)
            assert verdict.code == 1 and "cannot apply" in sick.status()["health"]["summary"]
            assert Client(sick.api).ok("maintenance/status")["errors"]
            for node, code in ((sick, "member_behind"), (leader, "disk_stalled")):
                assert "repair" in await_problem(node, code, f"n{sick.id}")["advice"].lower()

            assert waiters[1].receive().obj["fence"] == held["fence"] + 2
            with pytest.raises(ConnectionError):
                waiters[0].receive()
            assert all("cannot apply" in last_error(stream)["message"] for stream in streams)
            assert all(map(is_cut, of_etcd))
            for raftctl in raftctls:
                has_said(raftctl, b"fallen behind")
            assert "cannot apply" in sick.run("renew-lease", f"{int(lease):x}", "--timeout", "100ms", text=True).stderr
            assert failure(Client(sick.api).call("kv/range", {"key": b64("k")})) == (503, "request timed out")
            assert failure(Client(sick.api).call("lease/revoke", {"ID": lease})) == (503, "request timed out")
        assert raftctls[0].take(1) == [("put", "last")]
        wait_until(lambda: health(sick) == {200}, 30, "the node is healthy again")
        await_end(sick, "member_behind")
        await_end(leader, "disk_stalled")
        assert contestants(sick) == 1


def test_a_restarted_member_is_ready_only_when_it_has_caught_up(make_cluster):
    """Over a slow link, the member hears the leader some round trips before it has all entries."""
    cluster = make_cluster(3, options=CALM)
    delays = behind_delays(cluster, 0)
    leader = cluster.formed().leader()
    member = cluster.others(leader)[0]
    cluster.settled()
    member.kill()
    for number in range(8):
        leader.ok("put", f"k{number}", "-", stdin=bytes(500_000))
    goal = leader.status()["commit_index"]
    delays[member.id].delay_s = 0.2
    member.start()
    wait_until(lambda: member.get("/readyz").status == 200, 60, "the member is ready", poll_s=0.01)
    assert member.status()["applied_index"] >= goal
