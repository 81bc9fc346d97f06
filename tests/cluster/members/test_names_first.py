"""People see the name of a member first, also after its removal. Scripts see what they always saw."""
import contextlib
import re

import pytest
from admin_socket import AdminSocket
from harness import wait_until
from service_manager import Manager
from terminal import Terminal

NAMES = ("web10", "web2", "db")


@pytest.fixture(name="manager")
def _manager(tmp_path):
    with contextlib.closing((made := Manager(str(tmp_path / "notify"))).socket):
        yield made


@pytest.fixture(name="hosts")
def _hosts(make_cluster, manager):
    """The order of the names is neither that of the ids, nor that of the alphabet. db leads, and has the manager."""
    cluster = make_cluster(3)
    for node, name in zip(cluster, NAMES):
        node.options["node.name"] = name
    cluster[3].env = {"NOTIFY_SOCKET": manager.socket.getsockname()}
    cluster.formed()
    wait_until(lambda: cluster[1].ctl("transfer", "db").code == 0, 30, "db leads")
    cluster.settled()
    return cluster


def said(node, *words):
    return node.run(*words, text=True).stdout


def rows(text):
    """The first three cells of the heads and of each member."""
    return re.findall(r"^[ *] +(\S+) +(ID|\d) +(\w+)", text, re.M)


@pytest.mark.parametrize("command", ["status", "top"])
def test_members_are_sorted_by_name(hosts, command):
    text = said(hosts[1], command)
    assert rows(text) == [("NAME", "ID", "ROLE"), ("db", "3", "leader"),
                          ("web2", "2", "voter"), ("web10", "1", "voter")]
    assert re.search(r"^node +web10 \(node 1\) ", text, re.M) and re.search(r"^leader +db ", text, re.M)


def test_scripts_keep_their_columns_and_their_order(hosts):
    node = hosts[1]
    assert [line.split()[:3] for line in said(node, "members").splitlines()] == [
        ["ID", "NAME", "ROLE"], ["1", "web10", "voter"], ["2", "web2", "voter"], ["3", "db", "voter"]]
    assert [member["id"] for member in node.status()["members"]] == [1, 2, 3]
    assert said(node, "leader").split()[:3] == ["leader", "3", hosts[3].address]
    assert re.fullmatch(r"\S+ \S+ +\d+ +3 +\S+ +\D.*; db leads", said(node, "history").splitlines()[-1])


def test_messages_and_the_log_have_names(hosts):
    node = hosts[1]
    node.ok("demote", "web2", timeout="30s")
    assert "web2 is a learner: only voters can lead" in node.ctl("transfer", "web2").message
    assert said(node, "promote", "web2").startswith("web2 (node 2) is a voter")
    assert "db leads" in node.get("/leader").text
    assert "leader=3 leader_name=db " in node.log_text()
    assert 'names="web10 (node 1), web2 (node 2), db (node 3)"' in node.log_text()


def test_systemd_gets_the_name_first(hosts, manager):
    manager.wait(lambda line: re.fullmatch(r"STATUS=db: leader, term \d+", line), "it leads")
    hosts[1].ok("transfer", "web2", timeout="30s")
    manager.wait(lambda line: re.fullmatch(r"STATUS=db: follower, term \d+, web2 leads", line),
                 "it follows")
    hosts[1].ok("remove-server", "db", timeout="30s")
    manager.wait(lambda line: line.startswith("STATUS=db: removed, "), "it is removed")
    assert re.search(r"^node +db \(node 3\) .* removed", said(hosts[3], "status"), re.M)


@pytest.mark.smoke
def test_a_removed_member_keeps_its_name_over_a_restart(hosts):
    node, gone = hosts[1], hosts[3]
    gone.run("lock", "mail", "true")
    node.ok("remove-server", "db", timeout="30s")
    hosts.settled(among=hosts.others(gone))
    gone.stop()
    node.restart()
    hosts.settled(among=hosts.others(gone))
    with Terminal(*node.command("history", as_json=False)) as terminal:
        terminal.shows(r"(?s)\d +db .* db handed over")
    assert re.search(r"\d +db ", said(node, "top"))
    assert re.search(r":\d\d +db .*\n.* on db\n", said(node, "history", "--lock", "mail"))
    history = node.ok("history", "--lock", "mail")
    assert history["former_names"] == {"3": "db"} and "3" not in history["member_names"]
    assert node.ctl("remove-server", "db").code == 7


def test_the_names_of_the_earliest_removals_make_room(single):
    node, rows_max = single[1], 62
    address, ids = single.add_node(start=False).address, range(100, 170)
    with AdminSocket(node.sock) as connection:
        for number in ids:
            connection.send(("invite", {"member_id": number, "address": address, "text": f"host{number}",
                                        "timeout_ms": 20000}))
            while "role" not in (answer := connection.reply())[2]:
                assert answer[0] == 0, answer
            node.ok("remove-server", number, timeout="30s")
    assert node.get("/v1/overview").obj["former_names"] == {str(number): f"host{number}" for number in ids[-rows_max:]}
