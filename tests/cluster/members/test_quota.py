"""A full quota stops no fail-over, and each member reports it."""
import pytest
from admin_socket import ERRORS, ask_together
from exec_jobs import FAILED, LOST
from gateway import Client, b64
from harness import CALM
from lock_jobs import finish, holding, run, waiting
from problems import await_end, await_problem
from releases import use_build
from views import all_say

QUOTA, RESERVE = 64 << 10, 64 << 10
SMALL = {**CALM, "storage.state_max_bytes": "64K"}


def fill(node):
    for bit in reversed(range(16)):
        node.ctl("put", f"fill{bit}", "x" * max(0, (1 << bit) - 140))
    assert node.ctl("put", "one more", "").error == "no_space"


def used(node):
    return node.status()["disk"]["state_used_bytes"]


@pytest.mark.smoke
def test_a_service_starts_fails_over_and_moves(make_cluster, start):
    a, b, c = make_cluster(3, options=SMALL).formed().nodes
    fill(a)
    first = holding(start(a, "--ttl", "4s"))
    second, third = waiting(start(b)), waiting(start(c))
    finish(first)
    holding(second)
    assert a.ok("transfer", "n3", "--lock", "m", timeout="30s")["to"]["member"] == 3
    assert second.wait() == LOST and third.has_program()
    assert b.run("once", "job", "--every", "1h", "--", "true").returncode == 0
    assert c.ctl("put", "k", "v", "--ttl", "10s").error == "no_space"


@pytest.mark.parametrize("way", ["v1", "lock", "campaign", "library"])
def test_each_entrance_gets_a_lock(make_cluster, way):
    node = make_cluster(1, api=True, options=SMALL).formed()[1]
    fill(node)
    with Client(node.api) as client:
        lease = int(client.ok("lease/grant", {"TTL": 60})["ID"])
        put = {"key": b64(f"m/{lease:x}"), "lease": lease}
        assert client.call("kv/put", put).status != 200, "a service that registers is no candidate"
        client.ok(*{
            "v1": ("/v1/locks/m?ttl=1h", b"me"),
            "lock": ("lock/lock", {"name": b64("m"), "lease": lease}),
            "campaign": ("election/campaign", {"name": b64("m"), "lease": lease, "value": b64("me")}),
            "library": ("kv/txn", {"compare": [{"key": put["key"], "target": "CREATE", "create_revision": 0}],
                                   "success": [{"request_put": put}],
                                   "failure": [{"request_range": {"key": put["key"]}}]}),
        }[way])
    assert node.ok("holder", "m")["fence"]


def test_leases_stop_no_lock_and_locks_end_at_the_reserve(make_cluster):
    node = make_cluster(1, api=True, options=SMALL).formed()[1]
    replies = ask_together(node.sock, [("add-lease", {"ttl_ms": 600_000})] * 800)
    assert {ERRORS[code] for code, _, _ in replies if code} == {"no_space"}
    assert used(node) == QUOTA + RESERVE // 2
    assert "new keys and leases are refused" in node.status()["reason"]
    assert run(node, "true")[0] == 0
    with Client(node.api) as client:
        for size in (4096, 0):
            assert {client.call(f"/v1/locks/{size}-{n}?ttl=1h", bytes(size)).status for n in range(12)} == {200, 507}
    assert QUOTA + RESERVE - 1000 < used(node) <= QUOTA + RESERVE
    status, out, _ = run(node, "true", options=("--wait-timeout", "0", "--json", "--value", "v" * 1000))
    assert status == FAILED and "more than storage.state_max_bytes" in out


@pytest.mark.problem("quota_full", "settings_differ")
def test_each_member_reports_the_quota_of_the_leader(make_cluster):
    cluster = make_cluster(3, options=SMALL).formed()
    leader = cluster.leader()
    larger = cluster.others(leader)[0]
    larger.options["storage.state_max_bytes"] = "1M"
    larger.restart()
    differs = "healthy: 3 voters, tolerates 1 failure; storage.state_max_bytes has to be the same on all members"
    all_say(cluster, 0, differs, 30)
    fill(leader)
    all_say(cluster, 1, "degraded: 3 voters, tolerates 1 failure; the quota is full (6")
    for node in cluster:
        assert node.status()["reason"].endswith(
            " of 64.0 KiB), so new keys are refused: delete keys or leases, "
            "or raise storage.state_max_bytes on all nodes")
        assert 'raftd_health{status="degraded"} 1' in node.get("/metrics").text
        assert node.get("/readyz").status == 200
        assert "Delete keys" in await_problem(node, "quota_full", severity="critical")["advice"]
    leader.ok("del", "fill15")
    all_say(cluster, 0, differs, 30)
    await_end(larger, "quota_full")
    assert "the same value" in await_problem(leader, "settings_differ", severity="warning")["advice"]
    del larger.options["storage.state_max_bytes"]
    larger.restart()
    await_end(leader, "settings_differ")


@pytest.mark.upgrade
def test_the_previous_release_applies_the_same(make_cluster, old):
    cluster = make_cluster(3, options=SMALL)
    use_build([cluster[3]], old)
    a, _, c = cluster.formed().nodes
    a.ok("transfer", 1, timeout="30s")
    fill(a)
    assert run(c, "true")[0] == 0 and run(a, "true")[0] == 0
    cluster.settled()
