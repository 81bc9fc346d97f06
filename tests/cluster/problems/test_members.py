"""Problems of members and of the quorum that no other test raises, and clusters that must have none."""
import pytest
from certs import Certs
from delay import behind_delays
from harness import CALM, DEFAULT_TIMING, SLOWDOWN, wait_until
from inject import Attached
from needs import needs_strace
from offline import reset
from problems import await_end, await_problem, codes, listed, past, watched
from proxy import behind_proxies
from views import SHORT


def all_is_well(cluster):
    cluster.settled(seconds=40)
    wait_until(lambda: not any(codes(node) for node in cluster.running()), 40, "no member lists a problem")


# ---- No false alarm ----

@pytest.mark.slow
@pytest.mark.parametrize("voters", [1, 3, 5])
def test_a_sound_cluster_has_no_problem(make_cluster, tmp_path, voters):
    """It is watched for longer than each delay of the table, so no problem is only waiting."""
    cluster = make_cluster(voters, api=True, options=CALM)
    Certs(tmp_path / "certs", ids="1,2,3,4,5").use(cluster)
    all_is_well(cluster.formed())
    with watched(cluster) as seen:
        cluster[1].ok("put", "k", "v")
        cluster[voters].ok("backup", tmp_path / "backups", "--keep", 1)
        cluster[1].ok("reload")
        wait_until(lambda: all(node.status()["process"]["uptime_ms"] > 13_000 for node in cluster), 30,
                   "the delays are over", poll_s=0.5)
    assert not seen


@pytest.mark.smoke
@pytest.mark.parametrize("voters", [1, 3, 5])
def test_a_rolling_restart_shows_nothing_critical(make_cluster, voters):
    cluster = make_cluster(voters).formed()
    leader = cluster.leader()
    with watched(cluster) as seen:
        for node in [leader, *cluster.others(leader)]:
            node.stop()
            for other in cluster.running():
                await_problem(other, "member_silent", f"n{node.id}")
            node.start()
            all_is_well(cluster)
        wait_until(lambda: leader.status()["process"]["uptime_ms"] > 300, 10, "a single member was watched, too")
    assert not [problem for problem in seen if problem["severity"] == "critical"]
    assert voters == 1 or seen


# ---- Members ----

@pytest.mark.problem("not_member", "member_silent")
def test_a_member_is_lost_for_good_and_added_again(brisk):
    leader = brisk.leader()
    lost = brisk.others(leader)[0]
    name = f"n{lost.id}"
    lost.kill()
    assert f"raftctl remove-server {name}" in await_problem(leader, "member_silent", name)["advice"]
    leader.ok("remove-server", name)
    all_is_well(brisk)

    lost.start()
    advice = await_problem(lost, "not_member", name, "warning")["advice"]
    assert "stop raftd" in advice and "raftctl reset" in advice
    lost.stop()
    assert reset(lost, "--force").code == 0
    lost.options["cluster.member"] = []
    assert "add-server" in await_problem(lost.start(), "not_member")["advice"]
    leader.ok("add-server", lost.id, lost.address, timeout="30s")
    all_is_well(brisk)


@pytest.mark.slow
@pytest.mark.problem("member_drained")
def test_a_drain_that_was_forgotten(trio):
    drained, other = trio.others(trio.leader())
    drained.ok("drain")
    for node in trio:
        assert "raftctl undrain" in await_problem(node, "member_drained", f"n{drained.id}", "warning")["advice"]
    assert other.ctl("health").code == 0
    drained.ok("undrain")
    all_is_well(trio)


@pytest.mark.problem("member_lags")
def test_a_voter_that_needs_a_snapshot_over_a_slow_link(make_cluster):
    cluster = make_cluster(3, options=SHORT)
    proxies = behind_proxies(cluster)
    leader = cluster.formed().leader()
    slow, other = cluster.others(leader)
    slow.stop()
    while leader.status()["disk"]["state_bytes"] < 2 << 20:
        leader.ok("bench", "--size", "16K", "--duration", "100ms", "--keep")
    proxies[slow.id].mbit = 1
    slow.start()
    assert "its link" in await_problem(other, "member_lags", f"n{slow.id}", "warning")["advice"]
    proxies[slow.id].mbit = 1000
    all_is_well(cluster)


@pytest.mark.slow
@needs_strace
@pytest.mark.problem("disk_slow")
def test_a_slow_disk(make_cluster):
    cluster = make_cluster(3, options=DEFAULT_TIMING).formed()
    leader = cluster.leader()
    slow = cluster.others(leader)[0]
    with Attached(slow, "fdatasync:delay_enter=400000"):
        found = wait_until(lambda: leader.ok("put", "k", "v") and listed(leader, "disk_slow", f"n{slow.id}"), 30,
                           "the leader lists the disk", poll_s=0.2)
    assert "load off the disk" in found[0]["advice"]
    all_is_well(cluster)


# ---- The leader ----

@pytest.mark.slow
@pytest.mark.problem("no_leader")
def test_only_a_voter_with_an_old_log_reaches_a_majority(make_cluster):
    cluster = make_cluster(5)
    proxies = behind_proxies(cluster)
    leader = cluster.formed().leader()
    old, first, second, dead = cluster.others(leader)
    old.stop()
    leader.ok("put", "k", "v")
    cluster.settled()
    proxies[first.id].cut(second.id)
    proxies[second.id].cut(first.id)
    dead.kill()
    leader.kill()
    problem = await_problem(old.start(), "no_leader", severity="critical")
    assert "raftctl status on each voter" in problem["advice"]
    assert f"n{second.id}" in first.run("status", text=True).stdout
    proxies[first.id].cut_from = proxies[second.id].cut_from = None
    await_end(old, "no_leader")


@pytest.mark.slow
@pytest.mark.problem("no_report")
def test_a_report_that_comes_too_late(make_cluster):
    cluster = make_cluster(3, options={"raft.election_timeout": "3s", "raft.shutdown_transfer_timeout": "500ms"})
    delays = behind_delays(cluster, 0)
    leader = cluster.formed().leader()
    follower = cluster.others(leader)[0]
    for delay in delays.values():
        delay.delay_s = 0.3
    await_problem(follower, "no_report", f"n{follower.id}")
    assert not listed(leader, "no_report")
    for delay in delays.values():
        delay.delay_s = 0
    all_is_well(cluster)


@pytest.mark.slow
@pytest.mark.problem("no_claim")
def test_answers_that_come_too_late_for_a_claim(make_cluster):
    """The followers hear their leader, but no member may act."""
    cluster = make_cluster(3, options=DEFAULT_TIMING)
    delays = behind_delays(cluster, 0)
    cluster.formed()
    for delay in delays.values():
        delay.delay_s = 0.22  # an answer takes longer than a lease, but the voters keep their leader

    def critical():
        found = [listed(node, severity="critical") for node in cluster]
        return sorted(p["code"] for each in found for p in each) == ["no_claim", "no_claim", "no_leader"] and found

    for (problem,) in wait_until(critical, 60, "each member lists that the leader may not act", poll_s=0.2):
        assert "too long for a lease" in problem["summary"] and "raise election_timeout" in problem["advice"]
    cluster.options = cluster.options | {"raft.election_timeout": "2s", "raft.shutdown_transfer_timeout": "500ms"}
    for node in cluster:
        node.restart()
    cluster.leader(seconds=60)
    all_is_well(cluster)


# ---- The history, and the cause of a silence ----

@pytest.mark.slow
@pytest.mark.timed
def test_a_full_list_does_not_change_the_history(brisk):
    leader = brisk.leader()
    absent = brisk.others(leader)[0]
    for number in range(33):
        assert leader.run("once", f"job{number}", "--every", "24h", "--", "false").returncode == 1
    wait_until(lambda: leader.status()["problems_left_out"], 10, "the list is full")
    for count in 1, 2:
        absent.kill()
        wait_until(lambda: await_problem(leader, "member_silent")["age_ms"] >= 4000, 20, "it is away", poll_s=0.1)
        absent.start()
        wait_until(lambda: len([each for each in past(leader, "member_silent") if each["until_ms"]]) == count, 10,
                   "its absence has ended in the history", poll_s=0.2)
        wait_until(lambda: absent.status()["process"]["uptime_ms"] > 3000, 10, "it has stayed", poll_s=0.2)
    assert all(4000 <= each["length_ms"] < 4000 + 3000 * SLOWDOWN for each in past(leader, "member_silent"))
    assert len(past(leader, "job_failed")) == 33


def test_a_removed_node_does_not_judge_the_members(make_cluster):
    cluster = make_cluster(4).formed()
    leader = cluster.leader()
    removed = cluster.others(leader)[0]
    leader.ok("remove-server", removed.id)
    await_problem(removed, "not_member")
    wait_until(lambda: not any(each["connected"] for each in removed.status()["members"] if each["id"] != removed.id),
               20, "the members have closed their links")
    assert codes(removed) == ["not_member"]
    assert {each["answers"] for each in removed.status()["members"]} == {None}
    assert "NO, for" not in removed.run("status", text=True).stdout


def test_a_member_that_is_refused_has_that_cause(make_cluster):
    cluster = make_cluster(3, options={"cluster.name": "prod"}).formed()
    leader = cluster.leader()
    refused, other = cluster.others(leader)
    refused.stop()
    refused.options["cluster.name"] = "test"
    refused.start()
    for node in leader, other:
        problem, = wait_until(lambda: [each for each in listed(node, "member_silent", f"n{refused.id}")
                                       if "cluster.name of node" in each["summary"]], 20, "the cause is listed")
        assert "Start raftd" not in problem["advice"]
    refused.stop()
    wait_until(lambda: "Start raftd" in await_problem(leader, "member_silent")["advice"], 20, "it is only silent")


@pytest.mark.problem("uri_missing")
def test_only_some_voters_have_a_uri(make_cluster):
    cluster = make_cluster(2, options=CALM)
    cluster[1].options["node.uri"] = "amqp://n1"
    cluster.formed().leader().ok("add-server", cluster.add_node().address, "--learner")
    for node in cluster:
        problem = await_problem(node, "uri_missing", "n2", severity="warning")
        assert problem["summary"] == "n2 has no uri, although n1 has one" and "uri in [node]" in problem["advice"]
        assert not listed(node, "uri_missing", "n3") and node.ctl("health", "--tolerates", 0).code == 0
    cluster[2].options["node.uri"] = "amqp://n2"
    cluster[2].write_conf()
    cluster[2].ok("reload")
    await_end(cluster[1], "uri_missing")
