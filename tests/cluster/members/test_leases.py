"""Key leases, through raftctl."""
import re

import pytest
from harness import CALM, ELECTION_TIMEOUT_S, wait_until
from key_watches import KeyWatch
from timing import Stopwatch
from views import is_gone


def add_lease(node, ttl="1h"):
    return node.ok("add-lease", "--ttl", ttl)["lease"]


def batch(node, lines):
    assert node.run("batch", stdin="\n".join(lines).encode(), timeout="60s").returncode == 0


@pytest.mark.smoke
def test_the_life_of_a_lease_through_all_members(trio):
    a, b, c = trio
    assert a.ok("leases") == {"leases": []} and b.ctl("renew-lease", "4d").error == "lease_not_found"
    lease = a.run("add-lease", "--ttl", "1h", text=True).stdout.strip()
    assert b.run("put", "k", "v", "--lease", lease, text=True).stdout == f"revision 2, lease {lease}\n"
    assert b.ok("get", "k", "--stale")["lease"] == lease
    assert c.ok("put", "stays", "v", "--lease", f"0x{lease.upper()}")["ttl_ms"] == 3600000
    c.ok("put", "stays", "v")
    for node in trio:
        (shown,) = node.ok("leases")["leases"]
        assert shown["keys"] == ["k"] and 0 < shown["remaining_ms"] <= shown["ttl_ms"] == 3600000
        assert node.ok("renew-lease", lease)["remaining_ms"] == 3600000
    assert re.fullmatch(rf"LEASE +TTL +REMAINING +KEYS\n{lease} +1h\w* +\w+  k\n",
                        a.run("leases", lease, text=True).stdout)
    assert "keys      2, leases 1, watches 0\nhistory   from revision 1," in a.run("status", text=True).stdout
    assert "\nraftd_key_leases 1\n" in a.get("/metrics").text
    assert c.ok("remove-lease", lease) == {"lease": lease, "deleted": 1, "revision": 5}
    assert [kv["key"] for kv in a.ok("list")["kvs"]] == ["stays"]
    for words in (["renew-lease"], ["remove-lease"], ["leases"], ["put", "k", "v", "--lease"]):
        answer = b.ctl(*words, lease)
        assert answer[0] == 7 and f"there is no lease {lease}" in answer.message, answer


def test_a_key_expires_but_not_early(single):
    """An idle node without followers, which has no other reason to wake up."""
    with KeyWatch(single[1], "k", "--after", 0) as watch:
        stopwatch = Stopwatch()
        done = single[1].run("put", "k", "v", "--ttl", "1ms", text=True)
        assert "the TTL is" in done.stderr
        assert watch.take(2) == [("put", "k"), ("delete", "k")]
        assert stopwatch.has_passed(max(2, 4 * ELECTION_TIMEOUT_S))
    assert single[1].status()["key_leases"] == 0


@pytest.mark.slow
def test_a_renewed_lease_outlives_its_leaders(brisk):
    """It is renewed until an equal lease, which was granted later, has expired."""
    ttl = f"{16 * ELECTION_TIMEOUT_S:g}s"
    lease = brisk[1].ok("put", "renewed", "v", "--ttl", ttl)["lease"]
    brisk[1].ok("put", "abandoned", "v", "--ttl", ttl)
    brisk[1].ok("step-down")
    brisk[2].ok("renew-lease", lease)
    brisk.leader().kill()
    node = brisk.running()[0]
    wait_until(lambda: node.ok("renew-lease", lease) and is_gone(node, "abandoned"), 60, "the other lease expires")
    assert node.ok("get", "renewed")["lease"] == lease


@pytest.mark.slow
@pytest.mark.timed
def test_a_lease_ends_during_frequent_hand_overs(brisk):
    ttl = f"{8 * ELECTION_TIMEOUT_S:g}s"
    lease = brisk[1].ok("put", "renewed", "v", "--ttl", ttl)["lease"]
    brisk[1].ok("put", "abandoned", "v", "--ttl", ttl)

    def has_ended():
        brisk[1].ctl("step-down")
        return brisk[2].ok("renew-lease", lease) and is_gone(brisk[3], "abandoned")
    wait_until(has_ended, 30, "the lease that is not renewed expires")
    assert brisk[3].ok("get", "renewed")["lease"] == lease


@pytest.mark.slow
@pytest.mark.parametrize("size, all_crash", [(1, False), (3, False), (3, True)])
@pytest.mark.timed
def test_a_lease_ends_although_each_leader_crashes(make_cluster, size, all_crash):
    """Each leader lasts for a quarter of the TTL, by its own count of the renewed lease's time."""
    cluster = make_cluster(size).formed()
    ttl_ms = 8000 * ELECTION_TIMEOUT_S
    lease = cluster[1].ok("put", "renewed", "v", "--ttl", f"{ttl_ms:g}ms")["lease"]
    cluster[1].ok("put", "abandoned", "v", "--ttl", f"{ttl_ms:g}ms")
    for _ in range(10):
        leader = cluster.leader()
        leader.ok("renew-lease", lease)
        wait_until(lambda node=leader: node.ok("leases", lease)["leases"][0]["remaining_ms"] < 0.75 * ttl_ms, 30,
                   "a quarter of the TTL passes")
        if is_gone(leader, "abandoned"):
            break
        victims = list(cluster) if all_crash else [leader]
        for node in victims:
            node.kill()
        for node in victims:
            node.start()
    assert is_gone(cluster.leader(), "abandoned")
    assert cluster[1].ok("get", "renewed")["lease"] == lease


def test_many_leases_and_many_keys(make_cluster):
    """More than one reply lists, and more than one revision deletes."""
    node = make_cluster(1, options=CALM).formed()[1]
    lease = add_lease(node)
    batch(node, (f"put a{i} v --lease {lease}" for i in range(10001)))
    batch(node, (f"put b{i} v --ttl 1h" for i in range(2100)))
    leases = {each["lease"]: each for each in node.ok("leases")["leases"]}
    assert len(leases) == 2101 and len(leases[lease]["keys"]) == 1000 and leases[lease]["more_keys"]
    before = node.status()["revision"]
    with KeyWatch(node, "--prefix", "a", "--after", before) as watch:
        assert node.ok("remove-lease", lease)["deleted"] == 10001
        assert [e["revision"] - before for e in watch.events(10001)] == [1] * 10000 + [2]
    assert node.status()["keys"] == 2100


@pytest.mark.slow
def test_leases_count_in_the_quota(make_cluster):
    node = make_cluster(1, options={"storage.state_max_bytes": "4K"}).formed()[1]
    leases = [add_lease(node) for _ in range((4096 + (16 << 10)) // 128)]  # with a quarter of the reserve
    assert node.ctl("add-lease", "--ttl", "1h").error == "no_space"
    node.ok("remove-lease", leases[0])
    assert node.ctl("put", "k", "v", "--ttl", "1h").error == "no_space"
    add_lease(node)


def test_leases_survive_a_crash_and_a_restore(single):
    node = single[1]
    lease = node.ok("put", "k", "v", "--ttl", "1h")["lease"]
    node.kill()
    node.start()
    assert node.ok("renew-lease", lease)["keys"] == ["k"]
    node.ok("backup", node.dir / "backup")
    node.stop()
    node.data.rename(node.dir / "before")
    node.ok("restore", node.dir / "backup", "--data-dir", node.data, "--applications-stopped")
    assert node.ok("check", "--data-dir", node.data)["format"] == 2
    node.start()
    assert node.ok("remove-lease", lease)["deleted"] == 1


def test_mistakes_change_nothing(single):
    for words, says in {("add-lease",): "--ttl", ("add-lease", "--ttl", "30"): "with its unit",
                        ("add-lease", "--ttl", "9000000001s"): "to 2500000h",
                        ("renew-lease", "mine"): "not the id of a lease", ("remove-lease", "0"): "not the id",
                        ("leases", "f" * 17): "not the id", ("watch", "k"): "watch-key",
                        ("put", "k", "v", "--ttl", "5s", "--lease", "1"): "not both"}.items():
        answer = single[1].ctl(*words)
        assert answer[0] == 2 and says in answer.message, answer
    for words in (["remove-lease"], ["put", "k", "v", "--lease"]):
        assert single[1].ctl(*words, "4d").error == "lease_not_found"
    assert single[1].status()["revision"] == 1
