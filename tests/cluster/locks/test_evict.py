"""raftctl evict, and the locks of data that is restored or recovered."""
import json

import pytest
from exec_jobs import LOST, on_sigterm
from gateway import Client, b64
from harness import AFTER_WRITES, CALM, wait_until
from lock_jobs import holding, waiting


@pytest.mark.smoke
def test_the_holder_has_its_grace_and_ends_before_the_next_one(node, start):
    stops_slowly = on_sigterm(f"sleep 0.5; touch {node.dir}/stopped; exit", f"touch {node.dir}/runs")
    first = holding(start(node, command=("sh", "-c", stops_slowly)))
    second = waiting(start(node, command=("sh", "-c", f"test -e {node.dir}/stopped && exec sleep 1d")))
    wait_until((node.dir / "runs").exists, 10, "the trap is set")
    assert node.ctl("evict", "m", "--fence", first.fence + 1).error == "stale_fence"
    answer = node.ok("evict", "m", timeout="30s")
    assert first.wait() == LOST and "evicted" in first.err and "lock: lease_not_found: " in first.err
    assert (answer["fence"], answer["next"]["fence"]) == (first.fence, holding(second).fence)
    done = node.run("evict", "m", timeout="30s", text=True)
    assert done.stdout == f"evicted {answer['next']['value']} (fence {second.fence}); the lock is free\n"
    assert second.wait() == LOST and node.ctl("evict", "m").code == 7


def test_a_holder_that_does_not_listen_keeps_the_lock_for_its_ttl(make_cluster):
    """Also when the quota is used up."""
    node = make_cluster(1, api=True, options={**CALM, "storage.state_max_bytes": "1M"}).formed()[1]
    with Client(node.api) as client:
        lease = client.ok("/v1/locks/m?ttl=1h", b"v")["lease"]
        for number, size in enumerate((1 << 20) >> shift for shift in range(1, 21)):
            client.call(f"/v1/keys/{number}", bytes(size), "PUT")
        assert node.ctl("put", "one more", "").error == "no_space"
        assert client.ok("/v1/evictions/m")["lease"] == lease
        refused = client.call(f"/v1/leases/{lease}")
        assert refused.status == 404 and "evicted" in refused.obj["error"]["message"]
        assert "TTL" not in client.ok("lease/keepalive", {"ID": int(lease, 16)})["result"]
    assert node.ctl("evict", "m", timeout=AFTER_WRITES).error == "timeout"
    assert "it may hold the lock for another 1h" in node.run("evict", "m", "--no-wait", text=True).stdout
    assert node.run("holder", "m", text=True).stdout.endswith(", evicted\n")


def test_no_range_of_etcd_reaches_the_key_of_an_eviction(api_node):
    everything = {"key": b64("\0"), "range_end": b64("\0")}
    with Client(api_node.api) as client:
        def put(*keys):
            for key in keys:
                client.ok("kv/put", {"key": b64(key), "value": b64("v")})

        def holds(span=everything, **compare):
            return client.ok("kv/txn", {"compare": [{**span, **compare}]}).get("succeeded", False)

        def deleted(answer):
            assert int(answer.get("deleted", 0)) == len(answer.get("prev_kvs", []))
            assert client.call(f"/v1/leases/{lease}").status == 404, "the eviction is undone"
            return [kv["key"] for kv in answer.get("prev_kvs", [])]

        lease = client.ok("/v1/locks/m?ttl=1h", b"v")["lease"]
        client.ok("/v1/evictions/m")
        assert holds({**everything, "range_end": b64("a")}, target="VERSION", version=0)
        for path, key in (("kv/range", "m"), ("kv/put", "\0a"), ("kv/deleterange", f"m/{lease}")):
            client.ok(path, {"key": b64(key), **({"value": b64("v")} if path == "kv/put" else {})})
            assert holds(target="VALUE", value=b64("v")) and not holds(target="VERSION", version=0)
        put("z")
        delete = {**everything, "prev_kv": True}
        assert deleted(client.ok("kv/deleterange", {**delete, "range_end": b64("\0raftd/z")})) == [b64("\0a")]
        put("\0a")
        first, second = client.ok("kv/txn", {"success": [{"request_delete_range": delete},
                                                         {"request_range": everything}]})["responses"]
        assert deleted(first["response_delete_range"]) == [b64("\0a"), b64("z")] and "response_range" in second
        assert not holds(target="VALUE", value=b64("v")) and holds(target="VERSION", version=0)
        for count in (1, 10001):
            put("\0a")
            assert api_node.run("batch", stdin="".join(f"put k{i} v\n" for i in range(count)).encode(),
                                timeout="60s").returncode == 0
            assert len(deleted(client.ok("kv/deleterange", delete))) == count + 1


REMOVALS = ["remove-lease {}", "del m/{}", "put m/{} v", "put m/{} v --ttl 1h"]


@pytest.mark.parametrize("removal", REMOVALS)
def test_a_command_that_would_remove_a_holder_is_refused(node, start, removal):
    first, second = holding(start(node)), waiting(start(node))
    line = removal.format(node.ok("holder", "m")["lease"])
    refused = node.ctl(*line.split())
    assert refused.code == 6 and refused.message.endswith("raftctl evict m") and "--force" in refused.message
    assert "raftctl evict" in json.loads(node.run("batch", stdin=line.encode()).stdout)["error"]["message"]
    assert node.ok("holder", "m")["fence"] == first.fence
    forced = node.run(*line.split(), "--force")
    assert (forced.returncode, first.wait()) == (0, LOST) and b"holder" not in forced.stderr
    assert holding(second).fence > first.fence


def test_a_member_that_lags_does_not_remove_a_holder(api_trio):
    """The follower is paused while the lock is taken, so it gets the command before it has applied that entry."""
    leader = api_trio.leader()
    follower = api_trio.others(leader)[0]
    for number, command in enumerate(("del", "remove-lease")):
        with Client(leader.api) as client, follower.batch() as batch:
            assert "revision" in batch.ask("list")
            follower.pause()
            lease = client.ok(f"/v1/locks/m{number}?ttl=1h")["lease"]
            batch.send(f"del m{number}/{lease}" if command == "del" else f"remove-lease {lease}")
            follower.resume()
            assert "raftctl evict" in batch.line(30)["error"]["message"]


def test_del_prefix_skips_the_keys_of_locks(node, start):
    first, second = holding(start(node)), waiting(start(node))
    node.ok("put", "m/config", "v")
    node.ok("put", "m/4d", "v", "--ttl", "1h")
    done = node.run("del", "--prefix", "m/", text=True)
    assert done.returncode == 0 and done.stdout.startswith("deleted 2,") and "skipped 2 keys" in done.stderr
    assert node.ok("del", "--prefix", "m/")["skipped"] == 2
    holder = node.ok("holder", "m")
    assert node.ok("import", stdin=f"m/{holder['lease']}\tv\n".encode())["skipped"] == 1
    assert node.ok("holder", "m")["fence"] == first.fence
    assert node.ok("del", "--prefix", "m/", "--force")["deleted"] == 2
    assert first.wait() == LOST
    # If the holder's key goes first, the waiter acquires the lock before its own key is deleted.
    wait_until(lambda: second.commands() or second.process.poll() == LOST, 30, "the waiter has had the lock")


def test_a_waiter_can_be_removed_and_a_holder_can_change_its_value(api_node):
    with Client(api_node.api) as client:
        lease = client.ok("/v1/locks/m?ttl=1h")["lease"]
    api_node.ok("put", f"m/{lease}", "new", "--lease", lease)
    for removal in REMOVALS:
        waiter = api_node.ok("add-lease", "--ttl", "1h")["lease"]
        api_node.ok("put", f"m/{waiter}", "v", "--lease", waiter)
        api_node.ok(*removal.format(waiter).split())
    assert api_node.ok("holder", "m")["value"] == "new" and api_node.ctl("remove-lease", lease).code == 6


@pytest.mark.parametrize("request_line", ["DELETE keys/m/{}?", "PUT keys/m/{}?", "DELETE leases/{}?",
                                          "DELETE locks/m?lease={}&"])
def test_http_does_not_remove_the_holder_of_raftctl(api_node, start, request_line):
    job = holding(start(api_node))
    method, path = request_line.format(api_node.ok("holder", "m")["lease"]).split()
    with Client(api_node.api) as client:
        refused = client.call(f"/v1/{path[:-1]}", method=method)
        assert refused.status == 409 and "force=yes" in refused.obj["error"]["message"]
        assert api_node.ok("holder", "m")["fence"] == job.fence
        assert client.call(f"/v1/{path}force=yes", method=method).obj["revision"] > job.fence
    assert job.wait() == LOST


def test_a_holder_over_http_releases_its_lock_and_etcd_removes_any_holder(api_node, start):
    with Client(api_node.api) as client:
        for path in ("leases/{}", "locks/m?lease={}"):
            lease = client.ok("/v1/locks/m?ttl=1h")["lease"]
            assert client.call(f"/v1/{path.format(lease)}", method="DELETE").obj["deleted"] == 1
        job = holding(start(api_node))
        client.ok("lease/revoke", {"ID": int(api_node.ok("holder", "m")["lease"], 16)})
    assert job.wait() == LOST


@pytest.mark.parametrize("command", ["restore", "recover"])
def test_outdated_data_makes_no_second_holder(api_node, command):
    """In the data that remains, A holds, B waits, and C has only a lease. Later B and C have won."""
    node, old = api_node, api_node.dir / "old"
    with Client(node.api) as client:
        a = client.ok("/v1/locks/m?ttl=1h")["lease"]
        b, c = (client.ok("/v1/leases?ttl=1h")["lease"] for _ in "bc")
        client.ok("kv/put", {"key": b64(f"m/{b}"), "lease": int(b, 16)})
    node.ok("backup", node.dir / "backup")
    node.stop()
    if command == "restore":
        node.data.rename(old)
        done = node.run("restore", node.dir / "backup", "--data-dir", node.data, text=True)
    else:
        done = node.run("recover", "--members", 1, "--force", "--data-dir", node.data, text=True)
    assert done.returncode == 0 and "can run for one more TTL" in done.stdout
    node.start().ok("wait", "--for", "leader", timeout="30s")
    with Client(node.api) as client:
        for path in (f"/v1/locks/m?lease={a}", f"/v1/locks/m?lease={b}", f"/v1/leases/{a}", f"/v1/leases/{b}"):
            assert client.call(path).status == 404, path
        for lease in (a, b):
            assert client.call("/v1/locks/m").status == 409, f"{lease} may still work"
            client.call(f"/v1/leases/{lease}", method="DELETE")
        new = client.ok("/v1/locks/m?ttl=1h")["lease"]
        assert client.ok(f"/v1/leases/{c}")["keys"] == []
        assert "TTL" not in client.ok("lease/keepalive", {"ID": int(c, 16)})["result"]
        assert client.ok("lease/keepalive", {"ID": int(new, 16)})["result"]["TTL"] == "3600"
    assert [kv["key"] for kv in node.ok("list")["kvs"]] == [f"m/{new}"]
