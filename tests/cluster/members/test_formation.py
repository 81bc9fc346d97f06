"""Ways to form a cluster: member lists and bootstrap, and the answers of a node without either."""
import shutil

import pytest
from harness import CALM, wait_until
from key_watches import KeyWatch


@pytest.mark.smoke
def test_member_lists_form_one_cluster(make_cluster):
    cluster = make_cluster(3, options=CALM)
    states = cluster.formed().settled()
    assert len({s["cluster"]["id"] for s in states}) == 1
    assert len({s["node"]["store_id"] for s in states}) == 3
    assert [s["node"]["id"] for s in states] == [1, 2, 3]
    assert sum(s["is_leader"] for s in states) == 1
    assert sorted(s["state"] for s in states) == ["follower", "follower", "leader"]
    for state in states:
        assert state["schema"] == "raftd/1"
        assert state["role"] == "voter"
        assert state["cluster"]["name"] == "test"
        assert state["quorum"]["voters"] == 3 and state["quorum"]["need"] == 2
        assert [m["id"] for m in state["members"]] == [1, 2, 3]
        assert [m["address"] for m in state["members"]] == [n.address for n in cluster]
        assert [m["store_id"] for m in state["members"]] == [s["node"]["store_id"] for s in states]


@pytest.mark.slow
@pytest.mark.parametrize("victim", [1, 2, 3])
@pytest.mark.parametrize("first", ["lock", "put --ttl", "watch-key"])
def test_the_first_use_needs_only_a_majority(make_cluster, victim, first):
    """The victim is killed as soon as one node knows of a commit. Node 1 is the first leader."""
    cluster = make_cluster(3).start()
    wait_until(lambda: cluster[victim].status()["commit_index"], 30, "the cluster has formed")
    cluster[victim].kill()
    node, other = cluster.others(cluster[victim])
    if first == "lock":
        assert node.run("lock", "m", "--", "true", timeout="30s").returncode == 0
    elif first == "put --ttl":
        assert node.ok("put", "k", "v", "--ttl", "1h", timeout="30s")["revision"] == 2
    else:
        with KeyWatch(node, "k", "--after", 1) as watch:
            put = other.ok("put", "k", "v", timeout="30s")
            assert [event["revision"] for event in watch.events(1)] == [put["revision"]]


def test_a_new_cluster_shows_no_level(make_cluster):
    node = make_cluster(1, founding=False)[1].start()
    assert "level" not in node.run("status", text=True).stdout
    node.ok("bootstrap")
    assert "level" not in node.run("status", text=True).stdout
    assert node.status()["level"] == 2


def test_five_nodes_form(make_cluster):
    states = make_cluster(5).formed().settled()
    for state in states:
        assert (state["quorum"]["voters"], state["quorum"]["need"]) == (5, 3)


def test_put_through_each_is_read_through_each(trio):
    for writer in trio:
        trio_key = f"from{writer.id}"
        writer.ok("put", trio_key, f"value{writer.id}")
        for reader in trio:
            assert reader.ok("get", trio_key)["value"] == f"value{writer.id}"


def test_forming_waits_and_names_the_missing_node(make_cluster):
    cluster = make_cluster(3)
    cluster[1].start()
    cluster[2].start()
    for node in (cluster[1], cluster[2]):
        state = wait_until(lambda n=node: (s := n.status())["reason"] and "node 3" in s["reason"] and s,
                           10, "the missing node is named")
        assert state["state"] == "forming"
        assert cluster[3].address in state["reason"]
        assert "does not answer" in state["reason"]
        assert state["leader"] is None and state["last_index"] == 0
        text = node.run("status", text=True).stdout
        assert "node 3" in text
        assert node.ctl("put", "k", "v", timeout="1s").error == "unconfigured"
    cluster[3].start()
    cluster.settled()


def test_forming_refuses_another_member_list(make_cluster):
    cluster = make_cluster(2)
    other = cluster.member_list + [f"9@{cluster.address}:9"]
    cluster[2].options["cluster.member"] = other
    cluster.start()
    state = wait_until(lambda: (s := cluster[1].status())["reason"] and "another member list"
                       in s["reason"] and s, 10, "the other list is named")
    assert state["state"] == "forming" and "n2 at" in state["reason"]
    cluster[2].stop()
    del cluster[2].options["cluster.member"]
    cluster[2].start()
    cluster.settled()


def test_a_member_with_data_prevents_a_second_cluster(make_cluster):
    """n1 has the data of an older cluster. n2 and n3 are empty and list n1, so they form no
    cluster."""
    cluster = make_cluster(3)
    old, cluster.member_list = cluster.member_list, []
    cluster[1].start()
    cluster[1].ok("bootstrap")
    cluster[1].ok("put", "old", "data")
    cluster[1].stop()
    cluster.member_list = old
    cluster.start()
    reasons = [wait_until(lambda n=n: (s := n.status())["reason"] and "n1 at" in s["reason"] and
                          "has data already" in s["reason"] and s, 10, "n1's data is named")
               for n in (cluster[2], cluster[3])]
    assert {s["state"] for s in reasons} == {"forming"}
    state = wait_until(lambda: (s := cluster[1].status())["is_leader"] and s, 10, "n1 leads again")
    assert state["quorum"]["voters"] == 1
    assert cluster[1].ok("get", "old")["value"] == "data"


def test_a_later_member_prevents_a_second_cluster(brisk):
    """All founders lose their data. Node 4 is in no list, so they do not dial it."""
    founders, leader = list(brisk), brisk.leader()
    later = brisk.add_node()
    leader.ok("add-server", later.id, later.address)
    later.ok("wait", "--for", "voter")
    for node in founders:
        node.kill()
        shutil.rmtree(node.data)
    for node in founders[1:]:
        node.start()
        wait_until(lambda: "stop node 4" in node.status()["reason"], 10, "it knows of the cluster")
    later.kill()
    founders[0].start()
    wait_until(lambda: "is in a cluster already" in founders[0].status()["reason"], 10, "the first one waits")
    assert {node.status()["state"] for node in founders} == {"forming"}


def test_another_cluster_name_is_refused(make_cluster):
    cluster = make_cluster(2)
    cluster[2].options["cluster.name"] = "prod"
    cluster.start()
    wait_until(lambda: "cluster.name" in cluster[1].log_text() and "wrong_cluster" in
               cluster[1].log_text(), 10, "the refusal is logged")
    lines = [x for x in cluster[1].log_text().splitlines() if "cluster.name" in x]
    assert "test" in lines[0] and "prod" in lines[0] and len(lines) <= 4
    assert cluster[1].status()["state"] == "forming"


def test_wrong_id_at_an_address_is_refused(make_cluster):
    """The list has node 2 at this address, but node 3 answers there."""
    cluster = make_cluster(2)
    cluster[2].options["node.id"] = 3
    cluster[2].options["cluster.member"] = [cluster.member_list[0],
                                            cluster.member_list[1].replace("2@", "3@")]
    cluster.start()
    wait_until(lambda: "answers as node 3, not as node 2" in cluster[1].log_text(), 10,
               "the wrong id is named")
    assert "node 2" in cluster[1].status()["reason"]


def test_bootstrap_makes_one_voter(make_cluster):
    cluster = make_cluster(1, founding=False)
    node = cluster[1].start()
    state = node.status()
    assert state["state"] == "unconfigured" and state["cluster"]["id"] is None
    assert state["role"] is None and state["members"] == []
    made = node.ok("bootstrap")
    state = cluster.settled()[0]
    assert state["cluster"]["id"] == made["cluster_id"] and len(made["cluster_id"]) == 32
    assert state["is_leader"] and state["quorum"]["voters"] == 1
    assert node.ok("put", "k", "v")["revision"] == 2
    assert node.ok("bootstrap") == made, "a repetition gets the same answer"
    node.restart()
    cluster.settled()
    assert node.ok("get", "k")["value"] == "v"
    assert node.status()["cluster"]["id"] == made["cluster_id"]


def test_bootstrap_of_a_listed_node_is_refused(make_cluster):
    """The node waits for the others in its list. Otherwise there would be two clusters."""
    cluster = make_cluster(2)
    answer = cluster[1].start().ctl("bootstrap", timeout="2s")
    assert answer.code == 1 and answer.error in ("invalid", "already_member", "not_ready"), answer
    assert "member" in answer.message
    cluster[2].start()
    cluster.settled()
    assert cluster[1].ctl("bootstrap").error == "already_member"


@pytest.mark.parametrize("words, code, error", [
    (("put", "k", "v"), 1, "unconfigured"), (("get", "k"), 1, "unconfigured"),
    (("del", "k"), 1, "unconfigured"), (("list",), 1, "unconfigured"),
    (("leader",), 4, "no_leader"), (("bench", "--duration", "100ms"), 1, "unconfigured"),
    (("wait", "--for", "has-leader"), 5, "timeout"), (("wait", "--for", "voter"), 5, "timeout"),
    (("wait", "--for", "leader"), 5, "timeout"), (("wait", "--for", "caught-up"), 5, "timeout")])
def test_unconfigured_node_refuses(make_cluster, words, code, error):
    node = make_cluster(1, founding=False)[1].start()
    answer = node.ctl(*words, timeout="300ms")
    assert (answer.code, answer.error) == (code, error), answer
    done = node.run(*words, timeout="300ms", text=True)
    assert done.returncode == code and error in done.stderr and done.stdout == ""


def test_unconfigured_node_answers_what_it_can(make_cluster):
    node = make_cluster(1, founding=False)[1].start()
    assert node.ok("members")["members"] == []
    answer = node.ctl("is-leader")
    assert answer.code == 1 and answer.obj["is_leader"] is False
    assert node.ctl("get", "k", "--stale").code == 7
    with node.watch() as watch:
        line = watch.line(5)
        assert line["state"] == "unconfigured" and line["leader"] is None
        node.ok("bootstrap")
        watch.until(lambda x: x["is_leader"], 5, "the node leads")
