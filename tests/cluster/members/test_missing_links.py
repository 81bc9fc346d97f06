"""A firewall between two followers: each view names the pair, and `health` is no permission to stop the leader."""
import pytest
from exec_jobs import Exec
from harness import wait_until
from lock_jobs import holding
from problems import await_end, await_problem
from proxy import behind_proxies
from views import leader_of, metrics


@pytest.fixture
def walled(make_cluster):
    """Gives the leader, the two followers, and the proxies by id."""
    cluster = make_cluster(3)
    proxies = behind_proxies(cluster)
    leader = leader_of(cluster.formed())
    first, second = (node for node in cluster if node is not leader)
    wait_until(lambda: leader.run("health").returncode == 0, 30, "the cluster is healthy")
    yield leader, first, second, proxies
    for proxy in proxies.values():
        proxy.close()


@pytest.mark.smoke
@pytest.mark.problem("link_missing")
def test_each_view_names_the_pair(walled):
    leader, first, second, proxies = walled
    proxy = proxies[second.id]
    proxy.cut(first.id)
    for node in (leader, first, second):
        wait_until(lambda: b"cannot reach" in node.run("health").stdout, 30, "the link is missed")
        assert "firewall" in await_problem(node, "link_missing", f"n{first.id}", "warning")["advice"]
        status = node.ok("status")
        assert (status["health"]["status"], status["health"]["tolerates"]) == ("degraded", 0)
        assert status["quorum"]["failure_tolerance"] == 0
        assert {x["id"]: x["cannot_reach"] for x in status["members"]} == \
               {leader.id: [], first.id: [second.id], second.id: []}
        assert metrics(node)[f'raftd_member_link_missing{{id="{first.id}",to="{second.id}"}}'] == 1
    with Exec(leader, "sleep", "1d", lock="m"):
        fence = wait_until(lambda: leader.run("holder", "m").returncode == 0 and leader.ok("holder", "m"), 30,
                           "the lock is held")["fence"]
        refusal = first.run("remove-server", leader.id, "--stop-services", timeout="60s")
        assert leader.ok("holder", "m")["fence"] == fence
    assert refusal.returncode
    assert f"n{first.id} cannot reach n{second.id}" in str(refusal)
    proxy.cut_from = None
    await_end(second, "link_missing")
    wait_until(lambda: second.run("health").returncode == 0, 30, "the cluster is healthy again")


def test_a_removal_stops_no_service_just_after_a_link_has_gone_down(walled, start):
    leader, first, second, proxies = walled
    holder = holding(start(leader))
    proxies[second.id].cut(first.id)
    wait_until(lambda: not first.status()["members"][second.id - 1]["connected"], 30, "the link is down")
    assert first.run("remove-server", leader.id, timeout="60s").returncode
    assert leader.ok("holder", "m")["fence"] == holder.fence and holder.commands()


def test_health_waits_for_a_link_that_has_just_gone_down(walled):
    leader, first, second, proxies = walled
    proxies[second.id].cut(first.id)

    def is_noticed():
        health = leader.ok("status")["health"]
        return health.get("unsettled") or not health["tolerates"]

    wait_until(is_noticed, 30, "the leader knows that the link is down")
    assert leader.run("health", "--tolerates", "0").returncode == 0
    assert leader.run("health").returncode == 1


@pytest.mark.problem("member_cut_off")
def test_a_follower_that_cannot_reach_its_leader_is_not_ready(walled):
    leader, first, _, proxies = walled
    proxies[leader.id].cut(first.id)
    words = f"n{first.id} cannot reach n{leader.id}"
    wait_until(lambda: words in first.run("health", text=True).stdout, 30, "the link is missed")
    assert first.run("health", "--tolerates", "0").returncode == 1
    assert first.get("/readyz").status == 503
    assert "firewall" in await_problem(first, "member_cut_off", f"n{first.id}")["advice"]
    proxies[leader.id].cut_from = None
    await_end(first, "member_cut_off")
    wait_until(lambda: first.get("/readyz").status == 200, 30, "the node is ready again")
