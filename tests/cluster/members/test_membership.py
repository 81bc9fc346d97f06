"""Changes of the membership: through any member, one at a time, and applied on all nodes or on
none."""
import re
import shutil
import signal
import threading

import pytest
from harness import AFTER_WRITES, CALM, ELECTION_TIMEOUT_S, wait_until
from inject import Attached, hung
from load import Load
from needs import needs_strace
from timing import Stopwatch


def value_on(node, key):
    return node.ok("get", key, "--stale")["value"]


@pytest.mark.smoke
def test_one_to_three_and_back(make_cluster):
    """The most common changes."""
    cluster = make_cluster(1, founding=False)
    first = cluster.bootstrapped()
    for node_id in (2, 3):
        node = cluster.add_node()
        added = first.ok("add-server", node_id, node.address)
        assert added.keys() >= {"id", "role", "index"}
        assert (added["id"], added["role"]) == (node_id, "voter")
    states = cluster.agree_on({1: "voter", 2: "voter", 3: "voter"})
    assert {s["role"] for s in states} == {"voter"}
    first.ok("put", "grown", "three")
    cluster.settled()
    assert [value_on(n, "grown") for n in cluster] == ["three"] * 3
    leader = cluster.leader()
    for node in cluster.others(leader):
        removed = leader.ok("remove-server", node.id)
        assert removed["id"] == node.id and removed["index"] > 0 and "role" not in removed
        assert leader.ctl("put", "shrunk", str(node.id)).code == 0
    assert cluster.roles(leader) == {leader.id: "voter"}
    last = leader.ctl("remove-server", leader.id)
    assert (last.code, last.error) == (1, "last_voter")
    assert leader.ctl("demote", leader.id).error == "last_voter"
    assert leader.ctl("put", "still", "writable").code == 0


def test_changes_through_any_member_and_repeated(make_cluster):
    """Any member accepts a change, and each change can be repeated."""
    cluster = make_cluster(3).formed()
    follower = cluster.others(cluster.leader())[0]
    node = cluster.add_node()
    added = follower.ok("add-server", 4, node.address, "--learner")
    assert added["role"] == "learner"
    assert follower.ok("add-server", 4, node.address, "--learner")["index"] == added["index"]
    cluster.agree_on({1: "voter", 2: "voter", 3: "voter", 4: "learner"})
    assert node.status()["role"] == "learner"
    assert node.ctl("add-server", 4, node.address).error == "already_member"
    assert node.status()["state"] == "learner"
    node.ok("wait", "--for", "caught-up")
    assert node.ok("promote", 4)["role"] == "voter", "a learner can ask for its own promotion"
    again = node.ok("promote", 4)
    assert again["role"] == "voter"
    assert node.ok("demote", 4)["role"] == node.ok("demote", 4)["role"] == "learner"
    removed = follower.ok("remove-server", 4)
    assert follower.ok("remove-server", 4)["index"] == removed["index"]
    cluster.agree_on({1: "voter", 2: "voter", 3: "voter"})
    assert follower.ctl("remove-server", 9).code == 7
    assert follower.ctl("promote", 9).code == 7


def test_add_without_waiting_promotes_later(make_cluster):
    cluster = make_cluster(3).formed()
    node = cluster.add_node()
    added = cluster[2].ok("add-server", 4, node.address, "--no-wait")
    assert added["role"] in ("learner", "voter")
    cluster.agree_on({1: "voter", 2: "voter", 3: "voter", 4: "voter"})


@needs_strace
def test_a_new_leader_promotes_a_server_added_before(make_cluster):
    """The entry has the flag for the promotion, so the next leader promotes."""
    cluster = make_cluster(3).formed()
    leader = cluster.leader()
    node = cluster.add_node()
    with hung(node):  # it cannot catch up under this leader
        added = leader.ok("add-server", 4, node.address, "--no-wait")
        leader.kill()
        assert cluster.roles(cluster.others(leader, node)[0]).get(4) != "voter"
    assert added["role"] == "learner"
    others = cluster.running()
    cluster.agree_on({1: "voter", 2: "voter", 3: "voter", 4: "voter"}, among=others, seconds=30)
    leader.start()


def refused(cluster, through, words, code, exit_code=1):
    """Check that the command is refused, and that nothing is logged for it."""
    before = [(s["last_index"], s["membership"]["index"]) for s in cluster.settled()]
    answer = through.ctl(*words)
    assert (answer.code, answer.error) == (exit_code, code), answer
    after = [(s["last_index"], s["membership"]["index"]) for s in cluster.settled()]
    assert before == after, f"{words}: refused with {code}, but something was logged"
    return answer.message


@pytest.mark.slow
def test_refused_before_anything_is_logged(make_cluster):
    """One wrong address must never freeze a cluster."""
    cluster = make_cluster(3, options=CALM).formed()
    foreign = make_cluster(1).formed()[1]
    through = cluster.others(cluster.leader())[0]
    spare = cluster.add_node(start=False)
    message = refused(cluster, through, ["add-server", 4, spare.address], "unreachable")
    assert spare.address in message
    refused(cluster, through, ["add-server", 9, foreign.address], "invalid")
    own = refused(cluster, through, ["add-server", 9, cluster[1].address], "invalid")
    assert "node 1" in own and "node 9" in own
    refused(cluster, through, ["add-server", 1, spare.address], "already_member")
    refused(cluster, through, ["replace-server", 8, 4, spare.address], "not_found", 7)
    refused(cluster, through, ["promote", "x"], "not_found", 7)  # no member has this name
    for words in (["add-server", 4, "non:sense"], ["add-server", 0, spare.address],
                  ["add-server", 4, "0.0.0.0:7400"]):
        assert through.ctl(*words).code == 2, words
    with Load(lambda: list(cluster)[:3], 4) as load:
        wait_until(lambda: load.count() > 20, 10, "writes are acknowledged")
        assert through.ctl("add-server", 4, spare.address).error == "unreachable"
        load.goes_on()
    load.check(list(cluster)[:3])


def test_a_node_of_another_cluster_is_refused(make_cluster):
    cluster = make_cluster(3, options=CALM).formed()
    foreign = make_cluster(4).formed()[4]  # it has the id 4 in its own cluster
    message = refused(cluster, cluster[1], ["add-server", 4, foreign.address], "wrong_cluster")
    assert re.search(r"node 4 is in cluster \w{8}\.\.\., node \d in", message), message


@pytest.mark.timed
def test_a_removed_node_is_quiet_and_says_so(make_cluster):
    """The cluster does not accept the data of a removed member."""
    cluster = make_cluster(4).formed()
    leader = cluster.leader()
    gone, down, stays = cluster.others(leader)
    leader.ok("remove-server", gone.id)
    state = wait_until(lambda: (s := gone.status())["state"] == "removed" and s, 5,
                       "the node knows that it was removed")
    assert "add-server" in state["reason"] and state["leader"] is None
    for words in (["put", "a", "b"], ["get", "a"], ["step-down"]):
        answer = gone.ctl(*words)
        assert (answer.code, answer.error) == (1, "removed"), answer
    term = leader.status()["term"]
    gone.kill()
    gone.start()
    wait_until(lambda: gone.status()["state"] == "removed", 5, "the node remembers that after a restart")
    down.kill()  # this node is removed while it is down
    forced = leader.ctl("remove-server", down.id)
    assert forced.code == 0, forced
    down.start()
    wait_until(lambda: down.status()["state"] == "removed", 5, "the node learns that it was removed")
    assert leader.status()["term"] == term, "the removed nodes forced no election"
    refused_again = leader.ctl("add-server", gone.id, gone.address)
    assert (refused_again.code, refused_again.error) == (1, "not_empty"), refused_again
    gone.stop()
    shutil.rmtree(gone.data)
    gone.options["cluster.member"] = []
    gone.start()
    assert leader.ok("add-server", gone.id, gone.address)["role"] == "voter"
    cluster.agree_on({leader.id: "voter", gone.id: "voter", stays.id: "voter"})


def test_a_new_disk_under_the_old_id(make_cluster):
    """The members refuse the node, and it says what to do. After it was removed and added
    again, its requests work, although their numbers start again."""
    cluster = make_cluster(3).formed()
    leader = cluster.leader()
    wiped = cluster.others(leader)[0]
    for _ in range(3):  # each process has a higher incarnation
        wiped.restart()
        wiped.ok("put", "old", "life")
    wiped.kill()
    shutil.rmtree(wiped.data)
    wiped.start()
    wait_until(lambda: f"remove-server {wiped.id}" in (wiped.status()["reason"] or ""), 10, "it says what to do")
    leader.ok("remove-server", wiped.id)
    wiped.restart()
    assert leader.ok("add-server", wiped.id, wiped.address)["role"] == "voter"
    first = wiped.ok("put", "new", "life")
    assert wiped.ok("put", "new", "again")["revision"] == first["revision"] + 1
    cluster.agree_on({1: "voter", 2: "voter", 3: "voter"})


def test_a_copied_directory_is_refused_by_name(make_cluster):
    cluster = make_cluster(3).formed()
    founders = list(cluster)
    original = cluster.others(cluster.leader())[0]
    original.stop()
    copy = cluster.add_node(start=False)
    shutil.copytree(original.data, copy.data)
    original.start()
    cluster.linked()  # until the members know of this start, the copy is a member that has moved
    copy.id = original.id
    copy.may_exit_with |= {0, 79}  # 79: a member remembers more than the copy has
    leader = cluster.leader()
    mark = leader.log_mark()
    copy.start()
    wait_until(lambda: "runs twice" in (copy.status()["reason"] or "") or
               "runs twice" in leader.logged_since(mark) or
               "runs twice" in copy.log_text(), 10, "the copy is named")
    for _ in range(2):  # the copy dials the members all the time
        original.restart()
        wait_until(lambda: original.ctl("put", "the", "original", timeout="1s").code == 0, 10, "the original is linked")
    members = cluster.leader(among=founders).status()["members"]
    assert {m["id"]: m["address"] for m in members} == {n.id: n.address for n in founders}
    copy.signal(signal.SIGTERM)
    copy.wait_exit()


def test_the_leader_can_be_removed_and_demoted(make_cluster):
    """The leader hands over first. The command works through the leader itself and through
    another node."""
    cluster = make_cluster(4).formed()
    leader = cluster.leader()
    removed = leader.ok("remove-server", leader.id)
    assert removed["id"] == leader.id
    left = cluster.others(leader)
    cluster.agree_on({n.id: "voter" for n in left}, among=left)
    wait_until(lambda: leader.status()["state"] == "removed", 5, "the node knows that it was removed")
    second = cluster.leader(among=left)
    other = next(n for n in left if n is not second)
    assert other.ok("demote", second.id)["role"] == "learner"
    left_roles = {n.id: "learner" if n is second else "voter" for n in left}
    cluster.agree_on(left_roles, among=left)
    assert cluster.leader(among=left) is not second
    assert second.ctl("put", "through", "a learner").code == 0


def test_replace(make_cluster):
    """Replace a dead node, and then the leader."""
    cluster = make_cluster(3).formed()
    dead = cluster.others(cluster.leader())[0]
    dead.kill()
    through = cluster.leader()
    fourth = cluster.add_node()
    done = through.ok("replace-server", dead.id, 4, fourth.address)
    assert (done["added"], done["removed"]) == (4, dead.id) and done["index"] > 0
    assert through.ok("replace-server", dead.id, 4, fourth.address)["removed"] == dead.id
    leader = cluster.leader()
    fifth = cluster.add_node()
    done = fourth.ok("replace-server", leader.id, 5, fifth.address)
    assert (done["added"], done["removed"]) == (5, leader.id)
    left = [n for n in cluster.running() if n is not leader]
    cluster.agree_on({n.id: "voter" for n in left}, among=left)


@pytest.mark.parametrize("force", [[], ["--force"]])
def test_a_new_leader_promotes(make_cluster, force):
    """The new leader has no answer from the learner yet, which has all entries. It must not refuse
    the promotion for that."""
    cluster = make_cluster(3, options={"raft.election_timeout": "5s"}).formed()
    leader = cluster.leader()
    learner = cluster.add_node()
    leader.ok("add-server", 4, learner.address, "--learner")
    learner.ok("wait", "--for", "caught-up")
    learner.pause()
    leader.ok("step-down")
    heard_again = threading.Timer(0.5, learner.resume)
    heard_again.start()
    promoted = leader.ctl("promote", 4, *force)
    heard_again.join()
    assert promoted.code == 0 and promoted.obj["role"] == "voter", promoted


def test_new_voters_with_a_shorter_election_timeout(make_cluster):
    """A single node has a claim of 4 s. It refuses a node with an election timeout of 0.5 s. If two voters get that
    timeout after they have joined, the claim has to stay valid."""
    cluster = make_cluster(1, founding=False)
    first = cluster.bootstrapped({"raft.election_timeout": "5s"})
    others = [cluster.add_node(), cluster.add_node()]
    refused = first.ctl("add-server", others[0].address, "--learner")
    assert refused.code == 1 and 'Write "election_timeout = 5s" in [raft]' in refused.message
    for node in others:
        node.options["raft.election_timeout"] = "5s"
        node.restart()
        first.ok("add-server", node.id, node.address, "--learner")
    asked = Stopwatch()
    claim_s = first.ok("is-leader")["lease_remaining_ms"] / 1000
    assert claim_s > 3
    for node in others:
        node.options["raft.election_timeout"] = f"{1000 * ELECTION_TIMEOUT_S:.0f}ms"
        node.restart()
        assert first.ok("promote", node.id)["role"] == "voter"
    first.pause()
    wait_until(lambda: any(n.ctl("is-leader").code == 0 for n in others), 20, "another node claims to lead")
    assert asked.has_passed(claim_s), "the claim of the first node was still valid"


def test_too_few_voters_would_be_left(make_cluster):
    """The command is refused with the numbers, and works with --force."""
    cluster = make_cluster(3, options={"raft.election_timeout": "2s"}).formed()
    leader = cluster.leader()
    alive, dead = cluster.others(leader)
    dead.kill()
    wait_until(lambda: leader.status()["quorum"]["reachable"] == 2, 10, "the leader notices the dead node")
    answer = leader.ctl("remove-server", alive.id)
    assert (answer.code, answer.error) == (6, "would_lose_quorum"), answer
    assert "1 of the 2 voters left would answer, 2 are needed" in answer.message
    assert leader.ok("remove-server", dead.id)["id"] == dead.id, "the dead node can be removed"
    dead.start()
    forced = leader.ok("remove-server", alive.id, "--force")
    assert forced["id"] == alive.id


@pytest.mark.slow
def test_a_change_that_is_not_committed_is_shown_as_pending(trio):
    """The leader loses its majority during a change, so the outcome of the change is open."""
    leader = trio.leader()
    others = trio.others(leader)
    before = leader.ok("members")["index"]
    others[1].pause()
    # Without --force, the change would wait for its trial, and never be in the log.
    assert leader.ctl("remove-server", others[0].id, "--force", timeout="1s").error == "unknown_outcome"
    others[0].pause()
    wait_until(lambda: leader.status()["state"] != "leader", 15, "the leader steps down")
    shown = leader.ok("members")
    assert (shown["index"], len(shown["members"]), shown["pending"]) == (before, 3, True)
    assert leader.status()["membership"] == {"index": before, "pending": True}
    again = leader.ctl("remove-server", others[0].id, timeout="500ms")
    assert again.code == 4 and "waits to be committed" in again.message, again
    for node in others:
        node.resume()
    trio.settled([leader, others[1]], seconds=30)  # the change is decided now, so the other node may be a member or not


@pytest.mark.slow
@needs_strace
def test_progress_is_shown(make_cluster):
    """The output shows the current step and how far the new server is. -q prints nothing."""
    # The leader keeps all of the log, because a snapshot would arrive too soon to be seen.
    cluster = make_cluster(1, founding=False, options={"storage.log_keep_entries": "1000000",
                                                       "storage.log_keep_bytes": "1G"})
    first = cluster.bootstrapped()
    node = cluster.add_node()
    first.ok("add-server", 2, node.address, "--learner")
    node.ok("wait", "--for", "caught-up")
    node.pause()
    wait_until(lambda: first.ok("members")["members"][1]["contact_ms"] > 1000 * ELECTION_TIMEOUT_S, 5,
               "the leader notices its silence")
    shown = first.run("promote", 2, text=True)  # it waits for one election timeout, and then refuses
    node.resume()
    assert shown.returncode == 1 and ("not_caught_up" in shown.stderr or "unreachable" in shown.stderr)
    first.ok("remove-server", 2)
    third = cluster.add_node()
    third.pause()
    shown = first.run("--timeout", AFTER_WRITES, "add-server", 3, third.address, text=True)
    third.resume()
    assert shown.returncode in (1, 5) and "dialling node 3" in shown.stderr, shown.stderr
    assert shown.stdout == ""
    first.ctl("remove-server", 3)
    for quiet in ([], ["-q"]):
        node = cluster.add_node()
        with Attached(node, "fdatasync:delay_enter=1500000:when=1", thread="raftd-journal"):  # it catches up slowly
            shown = first.run("--timeout", "60s", *quiet, "add-server", node.id, node.address, text=True)
        assert shown.returncode == 0 and f"node {node.id}" in shown.stdout, shown
        told = re.search(r"catching up +\d+%", shown.stderr)
        assert not shown.stderr if quiet else told, shown.stderr


def test_every_node_shows_every_member(make_cluster):
    cluster = make_cluster(3, options=CALM).formed()
    cluster.grown(4).linked()
    for node in cluster:
        for view in (node.status()["members"], node.ok("members")["members"]):
            assert [m["id"] for m in view] == [1, 2, 3, 4]
            for m in view:
                assert m["role"] == "voter" and m["version"] and m["name"] == f"n{m['id']}"
                assert m["match_index"] > 0 and m["lag"] is not None and m["contact_ms"] is not None


@pytest.mark.slow
def test_one_five_three_five_under_load(make_cluster):
    """No request fails. Clients write through all members while nodes join and leave."""
    cluster = make_cluster(1, founding=False)
    first = cluster.bootstrapped()
    members = [first]
    with Load(lambda: list(members), 6) as load:
        wait_until(lambda: load.count() > 20, 10, "writes are acknowledged")
        for _ in range(4):
            node = cluster.add_node()
            assert first.ok("add-server", node.id, node.address)["role"] == "voter"
            members.append(node)
        leader = cluster.leader(among=members)
        for node in [leader, next(n for n in members if n not in (leader, first))]:
            members.remove(node)
            assert members[0].ok("remove-server", node.id)["id"] == node.id
        for _ in range(2):
            node = cluster.add_node()
            assert members[0].ok("add-server", node.id, node.address)["role"] == "voter"
            members.append(node)
        count = load.count()
        wait_until(lambda: load.count() > count + 50, 10, "writes continue")
    cluster.agree_on({n.id: "voter" for n in members}, among=members, seconds=30)
    load.check(members, other_revisions=5)  # two drains begin and end, and the leader makes a trial


def test_an_advertised_address_that_is_not_in_use_is_logged(make_cluster):
    """The others dial the address in the membership, not a new one in the configuration."""
    node = make_cluster(1, founding=False).bootstrapped()
    node.stop()
    node.options["node.advertise"] = "raftd.invalid:7400"
    node.start()
    line = wait_until(lambda: next((x for x in node.log_text().splitlines() if "dial another address" in x), None),
                      10, "the node logs it")
    assert f"members_dial={node.address} " in line and "advertise=raftd.invalid:7400" in line and "do=" in line
