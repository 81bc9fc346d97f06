"""The name of a member after its host is renamed. Each process gets a host name of its own, in a UTS namespace."""
import re

import pytest
from needs import needs_namespaces
from new_hosts import host, init_words, works

pytestmark = needs_namespaces


def named(name):
    return ["unshare", "--uts", "sh", "-c", 'echo "$0" > /proc/sys/kernel/hostname && exec "$@"', name]


def name_on(node, host_name):
    node.wrapper = named(host_name)
    node.start().wrapped = False  # the wrapper has become raftd
    name = node.status()["node"]["name"]
    assert "node.name" not in node.run("reload", text=True).stdout
    node.stop()
    return name


def founder(make_cluster):
    node = host(make_cluster(0))
    works(node, *init_words(node), prefix=named("web1"))
    return node


@pytest.mark.smoke
def test_init_writes_the_name(make_cluster):
    assert name_on(founder(make_cluster), "other") == "web1"


def test_a_founder_without_a_name_in_its_file_keeps_it(make_cluster):
    node = founder(make_cluster)
    text = re.sub(r"name = web1\n", "", node.conf.read_text())
    node.conf.write_text(text)
    assert [name_on(node, name) for name in ("web1", "other", "third")] == ["web1"] * 3
    assert "the member keeps its own" in node.log_text()
    node.conf.write_text(text + "[node]\nname = chosen\n")
    assert name_on(node, "other") == "chosen"
    node.conf.write_text(text)
    assert name_on(node, "other") == "other"
    (node.data / "log/name").write_bytes(b"x" * 69)
    assert name_on(node, "third") == "third"


def test_a_node_with_member_lines_follows_its_host_and_says_so(make_cluster):
    node = make_cluster(1)[1]
    node.options["node.name"] = ""
    assert [name_on(node, name) for name in ("debian", "web1")] == ["debian", "web1"]
    assert re.search("the member has a new name.*web1.*debian", node.log_text())
