"""Changes of the membership that are repeated or run at the same time, and the words for a member."""
import concurrent.futures
import subprocess

import pytest
from admin_socket import relayed
from harness import CALM, free_address, wait_until
from inject import kills_at_each
from needs import needs_strace


@pytest.mark.smoke
def test_changes_wait_for_each_other(make_cluster):
    """Two operators, or a script that does not wait, add members at once."""
    cluster = make_cluster(1, founding=False)
    first = cluster.bootstrapped()
    new = [cluster.add_node() for _ in range(2)]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        answers = list(pool.map(lambda n: first.ctl("add-server", n.id, n.address, timeout="30s"), new))
    assert [a.code for a in answers] == [0, 0], answers
    cluster.agree_on({1: "voter", 2: "voter", 3: "voter"})


def test_a_removal_right_after_an_addition(make_cluster):
    """The new voter has answered only a few times. --force must not be needed."""
    cluster = make_cluster(1, founding=False)
    first = cluster.bootstrapped()
    for _ in range(3):
        node = cluster.add_node()
        first.ok("add-server", node.id, node.address, timeout="30s")
        first.ok("remove-server", node.id, timeout="30s")
        node.stop()


def test_a_machine_that_was_installed_again(brisk):
    """Its id is a member and its data is gone, so add-server must not report success."""
    leader = brisk.leader()
    gone = brisk.others(leader)[0]
    gone.stop()
    assert gone.run("reset", "--data-dir", gone.data, "--force", text=True).returncode == 0
    gone.start(wait=False)
    gone.wait_ready()
    for node in (leader, brisk.others(leader, gone)[0]):
        answer = node.ctl("add-server", gone.id, gone.address, timeout="20s")
        assert answer.code == 1 and f"raftctl remove-server {gone.id}" in answer.message, answer
    leader.ok("remove-server", gone.id)
    assert leader.ok("add-server", gone.id, gone.address, timeout="30s")["role"] == "voter"
    brisk.settled()


def test_members_by_name(trio):
    leader = trio.leader()
    other = trio.others(leader)[0]
    assert leader.ok("demote", f"n{other.id}")["role"] == "learner"
    assert leader.ok("promote", f"n{other.id}")["role"] == "voter"
    answer = leader.ctl("transfer", "n99")
    assert answer.code == 7 and "no member has the name 'n99'" in answer.message


def added(cluster, host=None, known_as=None, name=None):
    """A new voter, which listens on this host."""
    node = cluster.add_node(start=False)
    port = node.address.rpartition(":")[2]
    node.address = f"{host or free_address()}:{port}"
    node.options |= {"node.name": name or f"n{node.id}",
                     "node.advertise": f"{known_as or node.address.split(':')[0]}:{port}"}
    cluster[1].ok("add-server", node.start().options["node.advertise"], timeout="30s")
    return node


def test_members_by_address(trio):
    first, new = trio[1], added(trio)
    host = new.address.partition(":")[0]
    assert first.ok("demote", host)["role"] == "learner"
    assert first.ok("promote", new.address, timeout="30s")["role"] == "voter"
    assert first.ok("transfer", host, timeout="30s")["to"] == new.id
    assert first.ok("set-address", host, new.address)["id"] == new.id
    assert first.ok("remove-server", host, "--dry-run")["goes"]
    assert first.ok("maintain", "--release", host) == {"released": False}
    assert first.ok("remove-server", host, timeout="30s")["id"] == new.id
    assert first.ctl("remove-server", host).code == 7


@pytest.mark.parametrize(("known_as", "given"), [("localhost", "127.0.0.1"), ("127.0.0.1", "localhost")])
def test_an_address_is_resolved(trio, known_as, given):
    new = added(trio, host="127.0.0.1", known_as=known_as)
    assert trio[1].ok("remove-server", new.address.replace("127.0.0.1", given), timeout="30s")["id"] == new.id


def test_not_found_means_that_the_member_is_gone(brisk):
    first = brisk[1]
    twin = added(brisk, name="n2")
    for word in ("n2", brisk.address):
        answer = first.ctl("remove-server", word)
        assert answer.code == 1 and "give an id instead" in answer.message
    first.ok("remove-server", twin.id, timeout="30s")
    wait_until(lambda: twin.status()["state"] == "removed", 30, "it knows of its removal")
    added(brisk, name="later")
    assert twin.ctl("remove-server", "later").error == "removed"
    empty = brisk.add_node()
    assert empty.ctl("remove-server", "later").error == "unconfigured"
    first.stop()
    newest = brisk.add_node()
    brisk[2].ok("add-server", newest.address, "--learner", timeout="30s")
    for node in brisk.running():
        node.kill()
    assert first.start().ctl("remove-server", f"n{newest.id}", timeout="500ms").code not in (0, 7)


def test_a_removal_is_repeated_on_the_removed_host(trio):
    new = added(trio)
    new.ok("wait", "--for", "voter")
    new.ok("remove-server", f"n{new.id}", timeout="30s")
    assert {new.ctl("remove-server", word).code for word in (new.id, f"n{new.id}", new.address)} == {7}


@pytest.mark.parametrize("request_name", [b"status", b"locks", b"remove-server"])
def test_an_earlier_removal_ends_during_its_repeat_on_the_removed_host(trio, request_name):
    def remove_first(data):
        if request_name in data and not removals:
            removals.append(trio[1].ok("remove-server", new.id, timeout="30s"))
            wait_until(lambda: new.status()["state"] == "removed", 30, "it knows of its removal")
    new, removals = added(trio), []
    new.ok("wait", "--for", "voter")
    with relayed(new.sock, remove_first) as path:
        assert new.ctl("-s", path, "remove-server", f"n{new.id}", timeout="60s").code == 7
    assert removals


@pytest.mark.parametrize("name", ["n3", "n4"])
def test_a_replacement_is_finished_when_the_new_node_votes_already(make_cluster, name):
    """As after a timeout during the catch-up. The new host may have the name of the old one."""
    cluster = make_cluster(3, options=CALM).formed()
    cluster[1].ok("transfer", 1, timeout="30s")
    cluster[3].kill()
    new = added(cluster, name=name)
    assert cluster[1].ok("replace-server", "n3", new.address, "--dry-run")["goes"]
    assert cluster[1].ctl("replace-server", 3, cluster[2].address).error == "already_member"
    assert cluster[1].ok("replace-server", "n3", new.address, timeout="30s")["removed"] == 3
    assert cluster.roles(cluster[1]) == {1: "voter", 2: "voter", 4: "voter"}


@needs_strace
@pytest.mark.no_sanitizer("runs under strace")
@pytest.mark.parametrize("voters", [2, 3, 4])
def test_a_replacement_that_was_killed_is_finished(make_cluster, voters):
    """The old member is well, so only the stored intent tells the repeat from a wrong address."""
    cluster = make_cluster(voters, options=CALM).formed()
    first, new = cluster[1], cluster.add_node()
    first.ok("transfer", 1, timeout="30s")
    first.ok("raise-level", 2, timeout="30s")
    for prefix in kills_at_each(["sendto"], cluster.dir / "trace"):
        subprocess.run([*prefix, *first.command("replace-server", "n2", new.address)], capture_output=True, check=False)
        first.ok("list")
        if new.id in cluster.roles(first):
            break
    wait_until(lambda: cluster.roles(first)[new.id] == "voter", 30, "the new node votes")
    assert first.ctl("replace-server", 1, new.address).error == "already_member"
    assert first.ok("replace-server", "n2", new.address, "--dry-run")["goes"]
    assert first.ok("replace-server", "n2", new.address, timeout="30s")["removed"] == 2
    assert len(cluster.roles(first)) == voters and first.ok("list")["kvs"] == first.ok("leases")["leases"] == []


def test_a_wrong_address_costs_none_of_four_voters(trio):
    newest = added(trio)
    assert trio[1].ctl("replace-server", "n2", newest.address).error == "already_member"
    assert len(trio.roles(trio[1])) == 4 and trio[1].ok("list")["kvs"] == []


def test_a_finished_replacement_is_repeated_by_the_name_that_both_had(trio):
    old, new = added(trio, name="web"), trio.add_node(start=False)
    new.options["node.name"] = "web"
    new.start()
    for _ in range(2):
        assert trio[1].ok("replace-server", "web", new.address, timeout="30s")["removed"] == old.id
        wait_until(lambda: all(m["answers"] and m["name"] for m in trio[1].status()["members"]), 30, "all answer")
    assert trio[1].ctl("replace-server", "n2", trio[2].address).error == "invalid"


def test_a_slip_is_not_taken_for_a_member_that_is_gone(trio):
    first, new, number = trio[1], added(trio, name="web3"), added(trio, name="2")
    host, _, port = new.address.partition(":")
    for word in ("WEB3", "web3\r", " web3", "web3.invalid", f"web3:{port}", f"{new.id}@{new.address}"):
        answer = first.ctl("remove-server", word, "--dry-run")
        assert answer.code == 1 and (f"(node {new.id})" in answer.message or "cannot tell" in answer.message), word
    assert {first.ctl("remove-server", word).code for word in ("web", "web33", f"{host}:1")} == {7}
    assert f"with that name, give its id, {number.id}" in first.run("demote", 2, timeout="30s", text=True).stderr
    first.run("remove-server", "n2", timeout="30s")
    assert first.ctl("remove-server", 2).code == 1 and list(trio.roles(first)) == [1, 3, new.id, number.id]


def test_it_says_when_no_failure_is_tolerated_any_more(trio):
    new = added(trio)
    assert "warnings" not in trio[1].ok("remove-server", new.id, timeout="30s")
    words = "2 voters are left, and no failure is tolerated"
    assert words in trio[1].ok("remove-server", 3, "--dry-run")["warnings"][0]
    assert words in trio[1].run("demote", 3, timeout="30s", text=True).stderr
    assert "warnings" not in trio[1].ok("remove-server", 3, timeout="30s")
    assert "one voter is left" in trio[1].run("remove-server", 2, timeout="30s", text=True).stderr
