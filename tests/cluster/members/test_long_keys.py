"""Keys of up to 4 KiB, and level 3, which they need."""
import urllib.parse

import pytest
from api_v1 import send
from gateway import Client, b64, named, watching
from grpc_client import Connection, Status, field
from harness import CALM
from key_watches import KeyWatch

KEYS = ["p/" + "k" * (size - 2) for size in (480, 481, 510, 511, 512, 4095, 4096)]
LONGEST = KEYS[-1]


def listed(node):
    return [kv["key"] for kv in node.ok("list", "p/")["kvs"]]


@pytest.mark.smoke
def test_each_entrance_has_them(api_node):
    client = Client(api_node.api)
    escaped = "".join(f"%{byte:02x}" for byte in LONGEST.encode())
    with watching(client, LONGEST) as stream, KeyWatch(api_node, "--prefix", KEYS[1], "--after", 1) as watch:
        assert api_node.ctl("get", LONGEST).error == "not_found" and api_node.status()["level"] == 2
        api_node.ok("put", LONGEST, "socket")
        assert stream.next()["result"]["events"][0]["kv"]["key"] == b64(LONGEST)
        assert next(watch.events(1))["key"] == LONGEST
    assert "level 3" in api_node.run("status", text=True).stdout
    assert send(client, f"GET keys/{escaped}").receive().obj["value"] == "socket"
    assert send(client, f"PUT keys/{escaped}", b"v1").receive().status == 200
    query = urllib.parse.urlencode({"prefix": KEYS[-2], "from": LONGEST})
    assert [kv["value"] for kv in send(client, f"GET keys?{query}").receive().obj["kvs"]] == ["v1"]
    with Connection(api_node.api) as c:
        assert c.ok("KV/DeleteRange", field(1, LONGEST.encode()))[2] == [1]
        assert c.call("KV/Put", field(1, bytes(4097))) == Status(
            3, "raftd: the key is too long: the limit is 4096 bytes")
    assert "4097 bytes, the limit is 4096" in api_node.ctl("put", LONGEST + "k", "v").message


def test_they_outlast_a_crash_a_snapshot_and_a_backup(make_cluster):
    cluster = make_cluster(1, options={**CALM, "storage.log_keep_entries": 1})
    node = cluster.formed()[1]
    for key in [*KEYS, LONGEST[:-1] + "x"]:
        node.ok("put", key, str(len(key)))
    node.ok("del", LONGEST[:-1] + "x")
    node.ok("backup", node.dir / "backup")  # it waits for a checkpoint
    node.kill()
    assert node.ok("check", "--data-dir", node.data)["format"] == 4
    node.start()
    assert listed(node) == KEYS

    newcomer = cluster.grown(2)[2]
    assert "installed a snapshot" in newcomer.log_text() and listed(newcomer.restart()) == KEYS

    restored = make_cluster(1, founding=False, options=CALM)[1]
    restored.write_conf()
    restored.ok("restore", node.dir / "backup", "--config", restored.conf)
    assert listed(restored.start()) == KEYS and restored.ok("get", LONGEST)["value"] == "4096"


def test_a_long_key_under_a_name_holds_it_for_etcds_calls(api_node):
    client, key = Client(api_node.api), "e/" + "k" * 4000 + "/1"
    client.ok("lease/grant", {"ID": 1, "TTL": 3600})
    client.ok("kv/put", named(key, lease=1))
    waiter = Client(api_node.api)
    waiter.send("lock/lock", {"name": b64("e")})
    assert client.ok("election/leader", {"name": b64("e")})["kv"]["key"] == b64(key)
    client.ok("lease/revoke", {"ID": 1})
    assert waiter.receive().status == 200 and [lock["name"] for lock in api_node.ok("locks")["locks"]] == ["e"]


def test_a_delete_may_have_long_bounds(api_node):
    client = Client(api_node.api)
    client.ok("kv/put", named(KEYS[0]))
    assert "deleted" not in client.ok("kv/deleterange", named(LONGEST))
    assert client.ok("kv/txn", {"compare": [named(LONGEST, target="VERSION", version=0)], "success": [
        {"request_delete_range": named("p/", range_end=b64(LONGEST))}]})["succeeded"]
    assert listed(api_node) == []


def test_the_first_one_is_accepted_while_a_member_is_down(trio, tmp_path):
    node = trio.leader()
    away = trio.others(node)[0]
    away.stop()
    file = tmp_path / "keys.txt"
    file.write_text(f"p/a\t1\n{LONGEST}\t2\np/z\t3\n")
    assert node.ok("import", file)["imported"] == 3
    away.start()
    trio.settled()
    assert listed(away) == ["p/a", LONGEST, "p/z"] and away.status()["level"] == 3
