"""[admin] group in a directory that is large, late or slow. The programs see a file of the test as /etc/group."""
import os
import subprocess

import pytest
from harness import CALM, RAFTD, wait_until
from inject import Attached
from needs import needs_namespaces, needs_strace
from nobody import as_nobody

pytestmark = [needs_namespaces, pytest.mark.skipif(os.geteuid() != 0, reason="only root can change its user")]

NOGROUP = 65534
CROWD = ",".join(f"a-user-with-a-long-name-{i}" for i in range(800))


def seeing(groups):
    """The words before a program that make this file its /etc/group."""
    return ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/group && exec "$@"', groups]


@pytest.fixture
def groups(tmp_path):
    (tmp_path / "group").write_text("root:x:0:\n")
    return tmp_path / "group"


@pytest.fixture
def begin(make_cluster, groups):
    """Starts a node whose sockets are only for the group "operators"."""
    def start():
        node = make_cluster(1, options={**CALM, "admin.group": "operators", "admin.mode": "0660"})[1]
        node.options["api.listen"] = f"unix:{node.dir}/api.sock"
        node.wrapper = seeing(groups)
        node.start(wait=False).wrapped = False
        node.wait_ready()
        node.cluster.settled()
        return node
    return start


def may_put(node):
    return node.ctl("put", "k", "v", prefix=as_nobody()).code == 0


def groups_of_sockets(node):
    return {node.sock.stat().st_gid, (node.dir / "api.sock").stat().st_gid}


@pytest.mark.smoke
@pytest.mark.parametrize("text", [f"operators:x:{NOGROUP}:{CROWD}\n", f"staff:x:50:{CROWD}\noperators:x:{NOGROUP}:\n"],
                         ids=["itself", "an earlier line"])
def test_a_group_with_800_members(groups, begin, text):
    groups.write_text(text)
    node = begin()
    assert may_put(node)
    assert groups_of_sockets(node) == {NOGROUP}


def test_a_group_that_appears_later(groups, begin):
    node = begin()
    assert not may_put(node)
    groups.write_text(f"operators:x:{NOGROUP}:\n")
    wait_until(lambda: may_put(node), 20, "the group has its rights, without a reload")
    assert groups_of_sockets(node) == {NOGROUP}
    assert node.log_text().count("does not exist") == node.log_text().count("found the group") == 1


def test_a_reload_follows_a_new_number_and_keeps_a_group_that_is_gone(groups, begin):
    groups.write_text("operators:x:50:\n")
    node = begin()
    assert not may_put(node)
    groups.write_text(f"operators:x:{NOGROUP}:\n")
    node.ok("reload")
    wait_until(lambda: may_put(node), 20, "the new number counts, before raftd would look by itself")
    groups.write_text("")
    node.ok("reload")
    assert may_put(node) and groups_of_sockets(node) == {NOGROUP}


@needs_strace
def test_a_directory_that_hangs_delays_no_answer(groups, begin):
    node = begin()
    with Attached(node, "openat:delay_enter=600s", thread="raftd-group"):
        node.options["node.uri"] = "amqp://new"
        node.write_conf()
        assert node.ok("reload")["changed"] == ["node.uri"]
        groups.write_text(f"operators:x:{NOGROUP}:\n")
        assert node.ok("put", "k", "v") and not may_put(node)
    wait_until(lambda: may_put(node), 20, "the directory answers")


def test_a_directory_that_hangs_prevents_neither_the_start_nor_the_stop(groups, begin):
    groups.unlink()
    os.mkfifo(groups)  # its reader waits for a writer
    node = begin()
    assert "is not known yet" in node.log_text()
    node.stop()


def test_the_check_has_the_rights_of_an_owner_with_300_groups(make_cluster, groups):
    node = make_cluster(1)[1]
    users = node.dir / "users"
    users.touch(0o640)
    node.options |= {"api.listen": node.api, "api.users": users}
    node.write_conf()
    node.data.mkdir()
    os.chown(node.data, NOGROUP, NOGROUP)
    groups.write_text("".join(f"g{gid}:x:{gid}:nobody\n" for gid in range(2000, 2300)))
    for gid, status in ((2299, 0), (2300, 78)):
        os.chown(users, 0, gid)
        done = subprocess.run([*seeing(groups), RAFTD, "-c", node.conf, "--check-config"], capture_output=True,
                              check=False)
        assert done.returncode == status, done.stderr
