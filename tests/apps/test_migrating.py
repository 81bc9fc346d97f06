"""The commands of docs/migrating.md that move keys: from a real etcd and back, and from an export of Consul."""
import json
import os
import subprocess

import etcd
import pytest
import readme
from gateway import Client, b64, named
from harness import RAFTCTL, SLOWDOWN

TO_RAFTD, TO_ETCD, FROM_CONSUL = 'get --prefix "$prefix"', "echo copied", "consul kv export"
ODD = {b"app/empty": b"", b"app/binary\xff": b"\0\xff\n", "app/ü 'a'\t\\n": 'a\0"b"\\ %s\n', "app/large": "x" * 300_000}


def typed(words, node, etcd_api="", before=""):
    """Like an operator's shell, this one goes on after a command that fails."""
    script = "\n".join(readme.block(words, "docs/migrating.md"))
    script = script.replace("old.example:2379", etcd_api).replace("raftctl", f"{RAFTCTL} -s {node.sock}")
    return subprocess.run(["sh", "-c", before + script], cwd=node.dir, capture_output=True, text=True, check=False,
                          env={**os.environ, "ETCDCTL_API": "3", "no_proxy": "*"}, timeout=120 * SLOWDOWN)


def put(client, pairs, **fields):
    for key, value in pairs.items():
        client.ok("kv/put", named(key, value=b64(value), **fields))


def keys(client, prefix):
    found = client.ok("kv/range", named(prefix, range_end=b64(prefix[:-1] + "0"))).get("kvs", [])
    return {kv["key"]: kv.get("value", "") for kv in found}


def work(client, name):
    """The application deletes, changes and adds a key. Returns its keys."""
    assert client.ok("kv/deleterange", named(f"app/gone-{name}"))["deleted"] == "1"
    put(client, {"app/changed": name, f"app/new-{name}": name})
    return keys(client, "app/")


def hold_lock(client):
    put(client, {"app/lock": "a"}, lease=client.ok("lease/grant", {"TTL": 3600})["ID"])


@pytest.fixture(name="node")
def _node(make_cluster):
    return make_cluster(1, api=True).formed()[1]


@pytest.fixture(name="old")
def _old():
    with etcd.Cluster(1) as cluster:
        yield cluster[1].start()


def test_no_key_is_lost_and_none_returns(node, old):
    with Client(old.api) as in_etcd, Client(node.api) as in_raftd:
        put(in_etcd, {**ODD, "app/gone-1": "", "app/gone-2": "", "app/gone-3": "", "other/etcd": "stays"})
        put(in_raftd, {"other/raftd": "stays"})
        assert typed(TO_RAFTD, node, old.api).returncode == 0  # a trial
        for name, source, target, words in (("1", in_etcd, in_raftd, TO_RAFTD), ("2", in_raftd, in_etcd, TO_ETCD),
                                            ("3", in_etcd, in_raftd, TO_RAFTD)):
            expected = work(source, name)
            hold_lock(source)
            done = typed(words, node, old.api)
            assert done.returncode == 0, done
            assert keys(target, "app/") == expected, name
        assert keys(in_etcd, "other/") == {b64("other/etcd"): b64("stays")}
        assert keys(in_raftd, "other/") == {b64("other/raftd"): b64("stays")}


@pytest.mark.parametrize("is_stopped", [True, False], ids=["stopped", "empty"])
@pytest.mark.parametrize("words", [TO_RAFTD, TO_ETCD], ids=["to raftd", "to etcd"])
def test_without_the_source_nothing_is_deleted(node, old, words, is_stopped):
    source, target = (old, node) if words == TO_RAFTD else (node, old)
    with Client(target.api) as client:
        put(client, {"app/k": "v"})
        if is_stopped:
            source.stop()
        done = typed(words, node, old.api)
        assert done.returncode != 0 and "copied" not in done.stdout
        assert keys(client, "app/") == {b64("app/k"): b64("v")}


def test_an_export_of_consul_replaces_the_keys(node):
    pairs = {"app/folder/": b"", "app/ü": b"\0\xff"}
    (node.dir / "exported").write_text(json.dumps([{"key": k, "flags": 0, "value": b64(v)} for k, v in pairs.items()]))
    with Client(node.api) as client:
        put(client, {"app/gone": "from a trial"})
        done = typed(FROM_CONSUL, node, before="consul() { cat exported; }\n")
        assert done.returncode == 0, done
        assert keys(client, "app/") == {b64(key): b64(value) for key, value in pairs.items()}
