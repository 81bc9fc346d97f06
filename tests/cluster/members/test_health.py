"""One verdict on health: the same on every member, in status, log, `raftctl health` and metrics."""
import contextlib
import re
import subprocess

import pytest
from api_users import line as user_line
from harness import CALM, ELECTION_TIMEOUT_S, wait_until
from problems import await_end, await_problem
from views import all_agree, all_say, healthy, verdict

T = ELECTION_TIMEOUT_S


def told_by(node, leader):
    """The status of the node, if it has this leader's report."""
    state = node.status()
    return state if state["health"]["told_by"] == leader.id else None


def logged(node, text):
    return [line for line in node.log_text().splitlines() if text in line]


@pytest.mark.smoke
@pytest.mark.parametrize("role", ["follower", "leader"])
def test_every_node_reports_a_frozen_member(brisk, role):
    healthy(brisk)
    leader = brisk.leader()
    frozen = leader if role == "leader" else brisk.others(leader)[0]
    frozen.pause()
    others = brisk.others(frozen)
    lines = all_say(others, 1, "degraded: 2 of 3 voters reachable, tolerates no failure; ")
    assert all(f"n{frozen.id} has not answered for " in line for line in lines), lines
    now = brisk.leader(among=others)
    for node in others:
        # If the leader's report is late, `status` comes without it.
        state = wait_until(lambda n=node: told_by(n, now), 10, "the leader's report is in the status")
        assert (state["health"]["status"], state["health"]["tolerates"]) == ("degraded", 0)
        assert state["health"]["age_ms"] < 3000 * T, "a report is dropped after three election timeouts"
        assert state["quorum"]["reachable"] == 2
        row = next(m for m in state["members"] if m["id"] == frozen.id)
        assert row["answers"] is False and row["silent_ms"] >= 1000 * T
        for word, cells in (("status", "n{0} +{0}"), ("members", "{0}  n{0}")):
            line = rf"\b{cells.format(frozen.id)} .* NO, for \d"
            wait_until(lambda n=node, w=word, p=line: re.search(p, n.run(w, text=True).stdout), 10, f"{word} shows it")
    begun, ended = (f"a problem has {word} code=member_silent subject=n{frozen.id} " for word in ("begun", "ended"))
    wait_until(lambda: all(logged(n, begun) for n in others), 10, "each member logs it")
    frozen.resume()
    healthy(brisk)
    wait_until(lambda: all(logged(n, ended) for n in others), 10, "each member logs that it answers")
    assert all(len(logged(n, text)) == 1 for n in others for text in (begun, ended))
    assert not logged(frozen, "code=member_silent"), "its own pause is not the silence of another member"


@pytest.mark.problem("no_quorum")
def test_a_lost_quorum_is_one_line_and_names_the_manual(brisk):
    leader = brisk.leader()
    missing = brisk.others(leader)
    for node in missing:
        node.pause()
    line = all_say([leader], 1, "NO QUORUM: 1 of 3 voters reachable, 2 needed; ", 15)[0]
    assert all(f"n{n.id} has not answered for " in line for n in missing), line
    wait_until(lambda: "man raftd-recovery" in verdict(leader)[1], 5, "the verdict names the manual")
    assert leader.status()["health"]["status"] == "no_quorum"
    refused = leader.ctl("put", "k", "v", timeout="300ms")
    assert refused.error == "no_quorum" and refused.message.endswith("man raftd-recovery"), refused
    web = leader.get("/v1/leader")
    assert web.status == 503 and web.obj["reason"] == "no_quorum" and "man raftd-recovery" in web.obj["message"]
    lost = wait_until(lambda: logged(leader, "begun code=no_quorum"), 15, "the loss is logged")
    assert re.search(r" error +raftd: ", lost[0]) and "man raftd-recovery" in lost[0]
    assert all(logged(leader, f"begun code=member_silent subject=n{n.id} ") for n in missing)
    assert "Start the voters that are missing" in await_problem(leader, "no_quorum", severity="critical")["advice"]
    for node in missing:
        node.resume()
    await_end(leader, "no_quorum")
    healthy(brisk)
    back = wait_until(lambda: logged(leader, "ended code=no_quorum"), 10, "the end of the loss is logged")
    assert re.search(r" notice +raftd: .* lasted=\d", back[0])
    assert len(logged(leader, "code=no_quorum")) == 2


def test_a_removed_leader_has_handed_over(brisk):
    leader = brisk.leader()
    leader.ok("remove-server", leader.id)
    wait_until(lambda: logged(leader, "handed over"), 5, "the hand-over is logged")
    wait_until(lambda: leader.status()["state"] == "removed", 5, "it is removed")
    assert not logged(leader, "the handover failed")
    metrics = leader.get("/metrics").text
    assert "\nraftd_handovers_total 1\n" in metrics and "\nraftd_handovers_failed_total 0\n" in metrics
    all_agree(brisk.others(leader), 1, "2 voters, tolerates no failure")
    code, line = verdict(leader)
    assert code == 1 and line.startswith("removed from the cluster")
    assert not logged(leader, "code=no_quorum")


def test_one_voter_is_reported_as_fragile(single):
    node = single[1]
    all_agree([node], 1, "1 voter, tolerates no failure")
    assert node.run("health", "--tolerates", 0).returncode == 0
    assert node.run("health", "--tolerates", 1).returncode == 1
    answer = node.ctl("health")
    assert answer.code == 1 and answer.obj == {
        "status": "fragile", "summary": "1 voter, tolerates no failure", "tolerates": 0, "told_by": 1, "age_ms": 0,
        "headline": "1 voter, tolerates no failure", "differences": [], "problems": [], "problems_left_out": 0}


def test_a_raftd_that_does_not_answer_is_unhealthy(single):
    node = single[1]
    node.pause()
    done = node.run("health", timeout="300ms", text=True)
    assert done.returncode == 1 and done.stderr == "" and done.stdout.startswith("timeout: "), done
    node.resume()
    node.stop()
    answer = node.ctl("health")
    assert answer.code == 1 and answer.obj["status"] == "unreachable" and answer.obj["tolerates"] == 0
    assert str(node.sock) in answer.obj["summary"]
    assert node.run("health", "--nonsense").returncode == 2


def asked_before_the_others_answer(cluster, node, command):
    """Restarts the node while the others stand still, so that the command comes before any link."""
    node.stop()
    for other in cluster.others(node):
        other.pause()
    node.start()
    with subprocess.Popen(node.command(*command.split(), timeout="60s", as_json=False), stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True) as asking:
        with contextlib.suppress(subprocess.TimeoutExpired):
            asking.wait(0.3)
        for other in cluster.others(node):
            other.resume()
        return asking.communicate()[0]


GOOD = {"health": r"^healthy: 3 voters", "status": r"\nhealth +healthy: 3 voters", "top --json": r'"status":"healthy"',
        "members": r"( yes .*\n.*){3}", "leader": r"^leader \d"}


@pytest.mark.parametrize("command", GOOD)
def test_a_command_right_after_a_start_waits_for_the_links(trio, command):
    """Each wait has a limit, which a busy machine may miss. Without the wait, no round passes."""
    node = trio.others(trio.leader())[0]
    wait_until(lambda: re.search(GOOD[command], asked_before_the_others_answer(trio, node, command)), 10,
               "the first answer is good")


@pytest.mark.parametrize("fault", ["stop", "pause"])
def test_no_quorum_is_reported_after_a_start(brisk, fault):
    node = brisk[1]
    node.stop()
    for other in brisk.others(node):
        getattr(other, fault)()
    done = node.start().run("health", timeout="1h", text=True)
    assert done.returncode == 1 and done.stdout.startswith("NO QUORUM: 1 of 3") and "just started" not in done.stdout


def test_the_other_hosts_may_be_restarted_at_the_same_time(trio):
    def status_after_the_first_dials():
        return (status := trio[1].status())["process"]["uptime_ms"] > 300 and status

    for node in trio:
        node.kill()
    trio[1].start()
    status = wait_until(status_after_the_first_dials, 30, "its dials were refused")
    assert status["health"].get("starting") or status["process"]["uptime_ms"] >= 1500


def test_a_setting_that_differs_is_named(make_cluster, tmp_path):
    for name in ("old", "new"):
        (tmp_path / name).write_text(user_line("app", name))
        (tmp_path / name).chmod(0o600)
    cluster = make_cluster(3, api=True, options=CALM)
    for node in cluster:
        node.options |= {"storage.state_max_bytes": "1G", "api.users": tmp_path / "old"}
    follower = cluster.formed().others(cluster.leader())[0]
    new = cluster.add_node()
    quota = "storage.state_max_bytes has to be the same on all members, but is 1G on n1, n2 and n3, and 256M on n4"
    done = follower.run("add-server", new.address, "--no-wait", timeout="60s", text=True)
    assert done.returncode == 0 and quota in done.stderr, done
    all_agree(cluster, 0, f"healthy: 4 voters, tolerates 1 failure; {quota}")
    assert quota in new.run("status", text=True).stdout and new.status()["health"]["differences"] == [quota]

    new.options |= {"storage.state_max_bytes": "1G", "raft.election_timeout": "6s", "api.users": tmp_path / "new"}
    new.restart()
    wait_until(lambda: re.search(r"; raft.election_timeout .* is 5s on n1, n2 and n3, and 6s on n4; "
                                 r"api.users .* on n4$",
                                 verdict(follower)[1]), 30, "health names both settings")
    (tmp_path / "new").write_text((tmp_path / "old").read_text())
    new.ok("reload")
    wait_until(lambda: len(follower.status()["health"]["differences"]) == 1, 10, "the users are the same")
