"""The other members in `status` and `members`: the leader's numbers on every node, also in an
outage."""
import os
import pty
import subprocess

import pytest
from harness import CALM, SLOWDOWN, wait_until

PROGRESS = ("match_index", "lag", "contact_ms")


def members_of(node):
    return {m["id"]: m for m in node.status()["members"]}


@pytest.mark.smoke
def test_every_node_shows_what_the_leader_knows(trio):
    for i in range(20):
        trio[1 + i % 3].ok("put", f"key{i}", "v")
    last = trio.settled()[0]["last_index"]
    for words in (["status"], ["members"]):
        for node in trio:
            shown = {m["id"]: m for m in node.ok(*words)["members"]}
            assert sorted(shown) == [1, 2, 3]
            for member in shown.values():
                assert member["match_index"] == last, f"{words} on n{node.id}: {member}"
                assert member["lag"] == 0
                assert member["contact_ms"] < 5000
    text = trio[2].run("status").stdout.decode()
    assert " -  " not in text, "no column is empty on any node"


def test_a_new_leader_does_not_know_the_lag_of_a_dead_member(brisk):
    dead = brisk.leader()
    dead.ok("put", "a", "1")
    brisk.settled()
    dead.kill()
    leader = brisk.leader(brisk.others(dead))
    for node in brisk.others(dead):
        shown = wait_until(lambda n=node: (m := members_of(n))[leader.id]["match_index"] and m, 5, "the leader reports")
        assert [shown[dead.id][field] for field in PROGRESS] == [None, None, None]
    metrics = leader.get("/metrics").text
    assert f'raftd_member_lag_entries{{id="{leader.id}"}}' in metrics
    assert f'raftd_member_lag_entries{{id="{dead.id}"}}' not in metrics


def test_a_follower_shows_the_lag_of_others(trio):
    leader = trio.leader()
    victim, other = trio.others(leader)
    victim.pause()
    for i in range(10):
        other.ok("put", f"key{i}", "v")
    last = leader.status()["last_index"]
    seen = wait_until(lambda: (shown := members_of(other))[victim.id]["lag"] and shown, 5,
                      "the follower shows the lag of the other")
    assert seen[victim.id]["match_index"] + seen[victim.id]["lag"] == last
    assert seen[leader.id]["match_index"] == last
    wait_until(lambda: ((shown := members_of(other))[victim.id]["contact_ms"] or 0) > 1000 >
               shown[leader.id]["contact_ms"], 5, "only the time without contact to the paused node grows")
    victim.resume()
    trio.settled()


def test_status_answers_while_the_leader_hangs(trio):
    """The answer comes before the node gives up its leader. It lacks only the leader's numbers."""
    leader = trio.leader()
    leader.pause()
    for node in trio.others(leader):
        state = node.status()
        assert (state["leader"] or {}).get("id") == leader.id, "status has waited for the election timeout"
        assert [m["id"] for m in state["members"]] == [1, 2, 3]
    leader.resume()
    trio.settled()


def test_an_outage_shows_the_members(brisk):
    """After a restart without a leader, an operator needs to see the members."""
    brisk[1].ok("put", "k", "v")
    before = brisk.settled()[0]
    brisk.kill()
    survivor = brisk[2]
    survivor.start()
    state = survivor.status()
    assert state["leader"] is None and state["commit_index"] <= before["commit_index"]
    assert state["membership"] == before["membership"] and not state["membership"]["pending"]
    shown = survivor.ok("members")
    assert shown["index"] == before["membership"]["index"] and not shown["pending"]
    for members in (state["members"], shown["members"]):
        assert [m["id"] for m in members] == [1, 2, 3]
        assert [m["address"] for m in members] == [n.address for n in brisk]
        assert all(m[key] is None for m in members for key in PROGRESS), "only a leader knows this"
    text = survivor.run("members").stdout.decode()
    assert all(n.address in text for n in brisk)
    assert all(n.address in survivor.run("status").stdout.decode() for n in brisk)
    brisk[1].start()
    brisk[3].start()
    brisk.settled()
    assert members_of(survivor)[1]["match_index"] is not None


def on_terminal(node, *words, status=0, **environment):
    """What raftctl prints on a terminal of 80 columns."""
    ours, its = pty.openpty()
    with open(ours, "rb", buffering=0) as screen:
        done = subprocess.run(node.command(*words, as_json=False), stdout=its, stderr=subprocess.PIPE, check=False,
                              env={**os.environ, "TERM": "xterm", **environment}, timeout=60 * SLOWDOWN)
        assert done.returncode == status, done.stderr
        os.write(its, b"\0")  # marks the end
        text = b""
        while not text.endswith(b"\0"):
            text += screen.read(65536)
        os.close(its)
    return text[:-1].decode().replace("\r\n", "\n")


def test_terminals(make_cluster):
    """Colours show the health of the cluster, and sentences are wrapped to the width of the screen."""
    cluster = make_cluster(1, options={"node.name": "a-node-with-a-rather-long-name.datacenter.example.org"}).formed()
    shown = on_terminal(cluster[1], "status", NO_COLOR="")
    assert "health    \x1b[33m" in shown and "\x1b[0m\n" in shown
    plain = on_terminal(cluster[1], "status", NO_COLOR="1")
    assert "\x1b" not in plain
    sentences = plain.partition("\n\n")[0].splitlines()
    assert max(map(len, sentences)) <= 80 and any(line.startswith(10 * " ") for line in sentences)
    assert "\n          " not in cluster[1].run("status").stdout.decode()


def test_health_on_a_terminal(make_cluster):
    cluster = make_cluster(3, options={**CALM, "node.name": "a-rather-long-name.example.org"}).formed()
    node = cluster.leader()
    cluster.others(node)[0].stop()
    wait_until(lambda: node.ctl("health").code == 1, 10, "the cluster is degraded")
    shown = on_terminal(node, "health", status=1, NO_COLOR="")
    assert shown.startswith("\x1b[33mdegraded") and shown.endswith("\x1b[0m\n")
    plain = on_terminal(node, "health", status=1, NO_COLOR="1")
    assert "\x1b" not in plain and max(map(len, plain.splitlines())) <= 80
    piped = node.run("health", text=True).stdout
    assert "\x1b" not in piped and len(piped) > 81 and piped.count("\n") == 1
