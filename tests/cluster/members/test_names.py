"""The names of members that are down."""
import re

import peer
import pytest
from admin_socket import AdminSocket
from exec_jobs import Exec
from gateway import Client
from harness import wait_until
from problems import await_problem
from viewing import SERVICE, noted
from views import metrics

FILE = "log/names"
LONG = "2" + "x" * 63


def names(node):
    return {m["id"]: m["name"] for m in node.ok("members")["members"]}


def has_saved(node, name):
    return (node.data / FILE).exists() and name.encode() in (node.data / FILE).read_bytes()


@pytest.mark.smoke
def test_a_member_that_is_down_is_replaced_by_its_name(make_cluster):
    cluster = make_cluster(3, api=True)
    first, gone, third = cluster
    gone.options["node.name"] = LONG
    cluster.formed()
    wait_until(lambda: has_saved(first, LONG) and has_saved(third, LONG), 10, "the name is in the files")
    cluster.kill()
    all_names = {1: "n1", 2: LONG, 3: "n3"}
    assert names(first.start()) == all_names  # alone, without a quorum
    assert [m["name"] for m in Client(first.api).ok("cluster/member/list")["members"]] == list(all_names.values())
    with peer.connect(first) as s:
        peer.send(s, peer.hello(9))
        answer = s.recv(4096)
        assert b"n1" in answer and LONG.encode() not in answer

    (third.data / FILE).write_bytes(b"\x01" * 100)
    third.start()
    assert f"{FILE} is incomplete" in third.log_text()
    wait_until(lambda: names(third) == all_names, 10, "n3 has learned the name from n1")
    wait_until(lambda: LONG in third.run("status", text=True).stdout, 10, "status shows it")

    new = cluster.add_node()
    assert third.ok("replace-server", LONG, new.id, new.address, timeout="30s")["removed"] == 2
    wait_until(lambda: names(new) == {1: "n1", 3: "n3", 4: "n4"}, 10, "n4 knows the others")


def test_an_invitation_is_withdrawn_by_its_name(brisk):
    asked = brisk.others(brisk.leader())[0]
    with AdminSocket(asked.sock) as connection:
        connection.send(("invite", {"member_id": 9, "address": brisk.add_node(9, start=False).address, "text": LONG,
                                    "timeout_ms": 20000}))
        while "role" not in (answer := connection.reply())[2]:
            assert answer[0] == 0, answer
    assert names(asked)[9] == LONG
    members = brisk.running()
    wait_until(lambda: all(has_saved(node, LONG) for node in members), 10, "the name is in all files")
    brisk.settled()
    brisk.kill()
    for node in members:
        node.start()
    wait_until(lambda: all(names(node).get(9) == LONG for node in members), 15, "all members show it again")
    assert asked.ok("remove-server", LONG, timeout="30s")["id"] == 9


def test_members_with_one_name_can_be_told_apart(make_cluster):
    cluster = make_cluster(3)
    for node, name in zip(cluster, ("db", "web", "web")):
        node.options["node.name"] = name
    own, twin, gone = cluster.formed()
    wait_until(lambda: own.ctl("transfer", twin.id).code == 0, 30, "a namesake leads")
    noted(twin, "mail", SERVICE)
    gone.kill()
    problem = await_problem(own, "member_silent")
    assert problem["summary"].startswith("web (node 3) has not answered")
    assert "Start raftd on web (node 3)," in problem["advice"] and "raftctl remove-server 3." in problem["advice"]
    assert re.search(r"^leader +web \(node 2\) ", own.run("status", text=True).stdout, re.M)
    assert "web (node 2) leads in term" in own.run("history", "--all", text=True).stdout
    assert "on web (node 2) " in own.run("holder", "mail", text=True).stdout
    assert " web#2 " in own.run("locks", text=True).stdout
    assert 'raftd_problem{code="member_silent",subject="web (node 3)",severity="warning"}' in metrics(own)
    with Exec(twin, "sleep", "1d", lock="spool") as holder:
        holder.running()
        assert "paused on web (node 2)" in own.run("pause", "spool", text=True).stdout
