"""[node] priority: the leadership returns to the main site, and avoids a small third voter."""
import contextlib

import pytest
from exec_jobs import told_of
from harness import ELECTION_TIMEOUT_S, wait_until
from load import Load
from problems import await_problem
from proxy import behind_proxies
from restarted import Unit
from views import leader_of


def set_priority(node, number):
    node.options["node.priority"] = number
    node.write_conf()
    assert node.ok("reload")["changed"] == ["node.priority"]
    wait_until(lambda: told_of(node)["priority"] == number, 20, "the leader knows the priority")


def verdict_on(member, asked):
    return next(m["verdict"] or {} for m in asked.status()["members"] if m["id"] == member.id).get("name")


@pytest.mark.smoke
def test_status_shows_the_priorities_and_why_the_preferred_voter_does_not_lead(trio):
    leader = leader_of(trio)
    preferred, other = trio.others(leader)
    assert "priority" not in other.run("status", text=True).stdout
    leader.ok("transfer", leader.id)
    set_priority(preferred, 200)
    wait_until(lambda: verdict_on(preferred, other) == "transfer", 20, "a follower has the verdict")
    said = " ".join(other.run("status", text=True).stdout.split())
    assert f"n{preferred.id} 200" in said and "is preferred, but raftctl transfer holds the leadership" in said
    assert other.ok("step-down")["to"] == preferred.id
    wait_until(lambda: other.status()["leader"], 20, "the third member knows the leader")
    assert "the leadership will return" in preferred.run("step-down", text=True).stderr


@pytest.mark.slow
@pytest.mark.parametrize("third_wins", [False, True])
def test_the_main_site_dies_and_returns(make_cluster, third_wins):
    """If the other site lacks the last entries, only the third voter can win the election."""
    cluster = make_cluster(3, options={"raft.election_timeout": "2s"})
    main, other, third = cluster
    main.options["node.priority"], third.options["node.priority"] = 200, 0
    with contextlib.ExitStack() as stack:
        proxies = behind_proxies(cluster)
        for proxy in proxies.values():
            stack.callback(proxy.close)
        cluster.formed()
        main.ok("transfer", main.id)
        units = [stack.enter_context(contextlib.closing(Unit(node, "web"))) for node in cluster]
        units[0].runs()
        wait_until(lambda: all(told_of(node)["applications"] for node in cluster), 30, "the standbys wait")
        with Load(lambda: [third], 2) as load:
            if third_wins:
                proxies[other.id].cut(main.id)
            load.goes_on()
            main.kill()
            units[1].runs()
            load.goes_on()
            proxies[other.id].cut_from = None
            main.start()
            units[0].runs(90)
            load.goes_on()
        assert units[0].starts() == [main.id, other.id, main.id]
    wait_until(lambda: any((change["leader"], change["motive"]) == (main.id, "priority")
                           for change in main.ok("history")["changes"]), 20, "the history has the reason")
    assert not third_wins or "a voter has a higher priority" in third.log_text()


@pytest.mark.slow
def test_a_preferred_voter_that_keeps_freezing_does_not_get_the_leadership(brisk):
    def silent_ms():
        return next(m["silent_ms"] for m in leader.status()["members"] if m["id"] == preferred.id)

    leader = leader_of(brisk)
    preferred = brisk.others(leader)[0]
    for _ in range(3):
        preferred.pause()
        wait_until(lambda: silent_ms() > 5000 * ELECTION_TIMEOUT_S, 20, "the voter is missed")
        preferred.resume()
        wait_until(lambda: not silent_ms(), 20, "the voter is back")
    await_problem(leader, "voter_unsteady", f"n{preferred.id}")
    set_priority(preferred, 200)
    wait_until(lambda: verdict_on(preferred, leader) == "unsteady" or leader_of(brisk) is preferred, 60,
               "the leader has decided")
    assert leader_of(brisk) is not preferred
    assert "has dropped out three times" in " ".join(leader.run("status", text=True).stdout.split())
