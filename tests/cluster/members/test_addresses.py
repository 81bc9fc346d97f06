"""Members that come back at another address."""
import socket
import subprocess

import pytest
from harness import RAFTD, wait_until
from moved_nodes import addresses, move, new_addresses


@pytest.mark.smoke
@pytest.mark.parametrize("role", ["leader", "follower"])
def test_a_member_that_moves_is_found(brisk, role):
    leader = brisk.leader()
    mover = leader if role == "leader" else brisk.others(leader)[0]
    move(mover)
    want = {n.id: n.address for n in brisk}
    for node in brisk:
        wait_until(lambda n=node: addresses(n) == want, 15, f"n{node.id} knows where n{mover.id} is")
    mover.ok("put", "k", "v")
    brisk.settled()


def test_all_members_move_at_once(brisk):
    """No member reaches another one. The one with the newest data gets the new addresses by
    `recover`."""
    brisk.leader().ok("put", "k", "v")
    brisk.settled()
    for number in (3, 2, 1):  # so node 1 has all that the others have
        brisk[number].stop()
    where = new_addresses(brisk)
    done = brisk[1].run("recover", "--data-dir", brisk[1].data, "--members", where, "--force", text=True)
    assert done.returncode == 0, done
    assert done.stdout.endswith("\nStart raftd on them.\n")  # all members are listed
    for node in brisk:
        node.start()
    wait_until(lambda: brisk[3].ctl("put", "after", "v", timeout="1s").code == 0, 20, "writes work again")
    brisk.settled()
    assert {kv["key"] for kv in brisk[2].ok("list", "")["kvs"]} == {"k", "after"}


def test_a_single_node_that_moves(make_cluster):
    cluster = make_cluster(1).formed()
    node = cluster[1]
    move(node)
    wait_until(lambda: addresses(node) == {1: node.address}, 10, "it shows its new address")
    assert node.ok("leader")["leader"]["address"] == node.address
    cluster.grown(2)


def test_a_wrong_address_in_a_configuration_costs_nothing(trio):
    """The old address still works, so it stays in the membership."""
    mover = trio.others(trio.leader())[0]
    mover.stop()
    mover.options["cluster.member"] = []  # a list would show the mistake at once
    mover.options["node.advertise"] = f"{mover.address.rsplit(':', 1)[0]}:1"
    mover.start()
    trio.settled()
    trio.linked()
    assert addresses(trio.leader())[mover.id] == mover.address


def test_a_member_by_its_name(single):
    """The node advertises an IP address. The membership keeps the name, also if the command is
    repeated."""
    leader = single[1]
    new = single.add_node(start=False)
    port = single.new_ports(1)[0]
    new.options["node.listen"] = f"127.0.0.1:{port}"
    new.start()
    for _ in range(2):
        assert leader.ok("add-server", 2, f"localhost:{port}")["role"] == "voter"
    new.restart()
    single.linked()
    assert addresses(leader)[2] == f"localhost:{port}"
    assert leader.ok("set-address", 2, f"127.0.0.1:{port}")["address"] == f"127.0.0.1:{port}"
    single.linked()
    assert addresses(leader)[2] == f"127.0.0.1:{port}"


def test_localhost_is_all_its_addresses(make_cluster):
    """raftd listens on each address of localhost, for members and for HTTP."""
    cluster = make_cluster(1, founding=False)
    node = cluster[1]
    port, http_port = cluster.new_ports(2)
    hosts = cluster.dir / "hosts"
    hosts.write_text("127.0.0.1 localhost\n::1 localhost\n")
    node.wrapper = ["unshare", "--mount", "--fork", "--kill-child", "sh", "-c",
                    f'mount --bind {hosts} /etc/hosts && exec "$@"', "sh"]
    node.options |= {"node.listen": f"localhost:{port}", "http.listen": f"localhost:{http_port}"}
    node.start()
    for address in ("127.0.0.1", "::1"):
        for at in (port, http_port):
            socket.create_connection((address, at), timeout=5).close()
    assert set(node.status()["node"]["listen"].split(", ")) == {f"127.0.0.1:{port}", f"[::1]:{port}"}


def test_an_address_by_hand(brisk):
    leader = brisk.leader()
    gone = brisk.others(leader)[0]
    gone.stop()
    done = leader.ok("set-address", gone.id, "127.0.0.1:9")
    assert (done["id"], done["address"]) == (gone.id, "127.0.0.1:9")
    assert addresses(leader)[gone.id] == "127.0.0.1:9"
    assert leader.ctl("set-address", gone.id, leader.address).code != 0
    assert "has the address 127.0.0.1:9" in leader.run("set-address", gone.id, "127.0.0.1:9", text=True).stdout
    gone.start()
    wait_until(lambda: addresses(leader)[gone.id] == gone.address, 15, "its own address replaces the one set by hand")
    brisk.settled()


def test_a_name_that_is_bound_to_loopback(make_cluster):
    """On Debian the installer maps the host's name to 127.0.1.1, which no other host reaches."""
    node = with_debians_hosts(make_cluster(1, founding=False)[1])
    port = node.address.rsplit(":", 1)[1]
    node.options["node.listen"] = f"localhost:{port}"
    node.options["node.advertise"] = f"n1.example:{port}"
    node.options["cluster.member"] = [f"1@n1.example:{port}", f"2@n2.example:{port}"]
    node.start()
    assert node.status()["node"]["only_local"] and node.status()["node"]["listen"].endswith(f":{port}")
    assert "no other host reaches it" in node.run("status", text=True).stdout
    assert "no other host reaches this node" in node.log_text()


def check_config(node):
    node.write_conf()
    return subprocess.run([*node.wrapper, RAFTD, "-c", node.conf, "--check-config"], capture_output=True, text=True,
                          check=False, timeout=60)


def with_debians_hosts(node):
    hosts = node.dir / "hosts"
    hosts.write_text("127.0.0.1 localhost\n127.0.1.1 n1\n")
    node.wrapper = ["unshare", "--net", "--mount", "--fork", "--kill-child", "sh", "-c",
                    f'ip link set lo up && mount --bind {hosts} /etc/hosts && exec "$@"', "sh"]
    return node


@pytest.mark.parametrize("listen, other, warns", [
    ("127.0.1.1", "192.0.2.2", True), ("localhost", "192.0.2.2", True), ("[::1]", "192.0.2.2", True),
    ("n1", "n2", True), ("n1", None, True),
    ("localhost", None, False), ("127.0.1.1", "127.0.1.2", False), ("192.0.2.1", "192.0.2.2", False)])
def test_check_config_warns_of_loopback(make_cluster, listen, other, warns):
    node = with_debians_hosts(make_cluster(1)[1])
    node.options["node.listen"] = f"{listen}:7400"
    node.options["cluster.member"] = [f"1@{listen}:7400", f"2@{other}:7400"] if other else []
    done = check_config(node)
    assert done.returncode == 0 and done.stdout.endswith(": valid\n"), done
    assert ("no other host reaches this node" in done.stderr) == warns, done


def test_loopback_without_member_lines(make_cluster):
    """No member can reach this node to add it, so the warning cannot wait for a membership."""
    node = with_debians_hosts(make_cluster(1, founding=False)[1])
    node.options["node.listen"] = "n1:7400"
    node.start()
    assert "listens on 127.0.1.1:7400: no other host reaches it" in node.run("status", text=True).stdout
    assert "no other host reaches this node" in node.log_text()


def test_loopback_when_a_member_is_added(make_cluster):
    first, second = make_cluster(2, founding=False)
    first.wrapper = ["unshare", "--net", "--fork", "--kill-child", "sh", "-c",
                     'ip link set lo up && ip address add 192.0.2.2/32 dev lo && exec "$@"', "sh"]
    first.start().ok("bootstrap")
    second.network = first.pid
    second.options["node.listen"] = "192.0.2.2:7400"
    second.start()
    assert not first.status()["node"]["only_local"]
    first.ok("add-server", 2, "192.0.2.2:7400")
    assert first.status()["node"]["only_local"]
    first.ok("remove-server", 2)
    assert not first.status()["node"]["only_local"]
    assert first.log_text().count("no other host reaches this node") == 1


def test_a_founder_moves_with_its_old_member_lines(brisk):
    mover = brisk.others(brisk.leader())[0]
    mover.stop()
    mover.address = f"{brisk.address}:{brisk.new_ports(1)[0]}"
    assert check_config(mover).returncode == 0
    mover.start()
    wait_until(lambda: addresses(brisk.leader())[mover.id] == mover.address, 15, "the leader has the new address")
    mover.ok("reload")
    mover.ok("put", "k", "v")


def test_member_lines_count_while_the_log_is_empty(make_cluster):
    cluster = make_cluster(2)
    node = cluster[1].start()
    node.address = f"{cluster.address}:{cluster.new_ports(1)[0]}"
    assert "cluster.member lists this node as" in check_config(node).stderr
    assert "make them the same" in node.ctl("reload").message
    node.stop()
    mark = node.log_mark()
    node.start(wait=False).wait_exit(expect=78)
    assert "make them the same" in node.logged_since(mark)


def test_a_change_names_a_member_that_does_not_answer(trio):
    leader = trio.leader()
    gone, other = trio.others(leader)
    gone.stop()
    unused = f"{trio.address}:{trio.new_ports(1)[0]}"
    for command, address in (("add-server", gone.address), ("set-address", unused)):
        for asked in (leader, other):
            done = asked.run(command, gone.id, address, text=True)
            assert done.returncode == 0 and "reached" not in done.stdout, done
            assert f"n{gone.id} (node {gone.id}) does not answer at {address}: start raftd there" in done.stderr, done
        assert "does not answer" not in leader.run(command, other.id, other.address, text=True).stderr
