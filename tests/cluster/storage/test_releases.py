"""The data that each release has stored opens without a loss.

tests/upgrade/record makes the archives, so no test here builds or runs an earlier release.
"""
import json

import pytest
from harness import BUILD, CALM
from key_watches import KeyWatch
from load import Load
from lock_jobs import finish, holding, waiting
from offline import check, restored
from releases import RELEASES, leader_at_level_1, node_at_level_1, roll, unpack, use_stored_addresses

LONG_KEY = "long/" + "k" * 4000
HOUR_MS = 3600000


def assert_has_keys(node, expected):
    """The node's own state has exactly these keys. This version may list more fields than the release did."""
    found = node.ok("list", "--stale")["kvs"]
    assert len(found) == len(expected) > 100
    for now, before in zip(found, expected):
        assert before.items() <= now.items()


def renew_leases(node, keys):
    for kv in keys:
        if kv.get("lease"):
            assert node.ok("renew-lease", kv["lease"])["ttl_ms"] == HOUR_MS


def levels(cluster):
    return {state["level"] for state in cluster.settled()}


# ---- One node ----

@pytest.mark.smoke
@pytest.mark.parametrize("what", ["stopped", "crashed", "backup"])
@pytest.mark.parametrize("release", [release.name for release in RELEASES])
def test_it_opens_with_all_keys(make_cluster, release, what):
    cluster = make_cluster(0 if what == "backup" else 1)
    unpack(release, cluster.dir)
    expected = json.loads((cluster.dir / f"{what}.json").read_text())
    if what == "backup":
        node, _ = restored(cluster, cluster.dir / what)
    else:
        node = cluster[1]
        (cluster.dir / what).rename(node.data)
        assert (check(node).get("journal_entries", 0) > 0) == (what == "crashed" and release != "0.1.0")

    cluster.formed()
    assert_has_keys(node, expected["kvs"])
    renew_leases(node, expected["kvs"])
    assert node.ok("put", "new", "v")["revision"] > expected["revision"]
    assert node.restart().ok("get", "new")["value"] == "v"


def test_a_data_directory_with_a_comment_in_its_name(make_cluster):
    """0.1.0 created such a directory for `data_dir = /srv/raftd # fast disk`."""
    node = node_at_level_1(make_cluster)
    node.options["node.data_dir"] = literal = node.data.rename(node.dir / "data  # fast disk")
    assert node.start().ok("get", "early/1")["value"] == "changed"
    assert "stop raftd, rename it to" in node.log_text()
    node.stop()
    literal.rename(node.data)
    assert node.start().ok("get", "early/1")["value"] == "changed" and not literal.exists()


# ---- Level 1 ----

def test_a_wrong_lease_keeps_level_1(make_cluster):
    node = leader_at_level_1(make_cluster)
    assert node.ok("leases") == {"leases": []}
    for words in (["renew-lease"], ["remove-lease"], ["put", "k", "v", "--lease"]):
        assert node.ctl(*words, "4d").error == "lease_not_found"
    assert node.status()["level"] == 1 and "level 1" in node.run("status", text=True).stdout


@pytest.mark.parametrize(("words", "level"), [([1], 1), ([2], 2), ([], 3)])
def test_raise_level_begins_at_level_1_and_leaves_no_key_and_no_lease(make_cluster, words, level):
    node = leader_at_level_1(make_cluster)
    node.ok("put", "~", "mine")  # the key that the command's write names
    before = node.ok("list")["kvs"]
    assert node.ok("raise-level", *words) == {"level": level, "previous_level": 1, "changed": level != 1}
    assert levels(node.cluster) == {level}
    assert node.ok("list")["kvs"] == before and node.ok("leases")["leases"] == []


# ---- A cluster that is upgraded as a whole ----

@pytest.fixture
def stored_cluster(own_network, make_cluster):
    """Starts a recorded cluster, and returns it with its keys when node 3, which lagged, has caught up."""
    def start(release):
        cluster = make_cluster(3, options=CALM)
        use_stored_addresses(cluster)
        stored = cluster.dir / "stored"
        stored.mkdir()
        unpack(f"{release}-cluster", stored)
        for node in cluster:
            (stored / f"n{node.id}").rename(node.data)
        first, _, lagging = map(check, cluster)
        assert lagging["last_index"] + 100 < first["last_index"]
        return cluster.formed(), json.loads((stored / "keys.json").read_text())["kvs"]
    return start


def use_later_features(cluster, start, name):
    """Uses a lease, a watch, a lock and a long key, which need levels 2 and 3. Node 3 takes part in each."""
    one, two, three = cluster
    leased = one.ok("put", f"{name}/leased", "v", "--ttl", "1h")
    with KeyWatch(three, "--prefix", f"{name}/", "--after", leased["revision"]) as watch:
        assert three.ok("renew-lease", leased["lease"])["ttl_ms"] == HOUR_MS
        two.ok("put", f"{name}/{LONG_KEY}", "v")
        assert three.ok("remove-lease", leased["lease"])["deleted"] == 1
        assert watch.take(2) == [("put", f"{name}/{LONG_KEY}"), ("delete", f"{name}/leased")]
    holder, waiter = holding(start(three)), waiting(start(two))
    finish(holder)
    assert holding(waiter).fence > holder.fence
    finish(waiter)
    assert levels(cluster) == {3}


@pytest.mark.parametrize(("release", "level", "needs_snapshot"), [("0.1.0", 1, True), ("0.3.0", 2, False)])
def test_a_stopped_cluster_starts_with_this_version(stored_cluster, start, release, level, needs_snapshot):
    """settled() also compares the digests of all members."""
    cluster, keys = stored_cluster(release)
    assert levels(cluster) == {level}
    assert ("installed a snapshot" in cluster[3].log_text()) == needs_snapshot
    assert sum(bool(kv.get("lease")) for kv in keys) == (0 if level == 1 else 2)
    for node in cluster:
        assert_has_keys(node, keys)
        renew_leases(node, keys)

    use_later_features(cluster, start, "before")
    kept = cluster[1].ok("put", "kept", "v", "--ttl", "1h")
    keys = cluster[1].ok("list")["kvs"]
    cluster.settled()
    for node in cluster:
        node.stop()
    cluster.formed()
    for node in cluster:
        assert_has_keys(node, keys)
        assert node.ok("get", "kept")["lease"] == kept["lease"]
        renew_leases(node, keys)
    use_later_features(cluster, start, "after")


@pytest.mark.slow
def test_a_cluster_of_0_1_0_stays_at_level_1_until_a_lease_raises_it_under_load(stored_cluster):
    cluster, _ = stored_cluster("0.1.0")
    with Load(cluster.running, 6) as cluster.load:
        roll(cluster, BUILD)
        assert {(s["level"], s["disk"]["format"]) for s in (node.status() for node in cluster)} == {(1, 1)}
        puts = [node.ok("put", f"leased/{node.id}", "v", "--ttl", "1h") for node in cluster]
        for node, put in zip(cluster, puts[1:] + puts[:1]):
            cluster.load.goes_on()
            assert node.ok("remove-lease", put["lease"])["deleted"] == 1
    revisions = range(puts[0]["revision"] + 1, cluster.settled()[0]["revision"] + 1)
    for node in cluster:
        with KeyWatch(node, "--prefix", "", "--after", puts[0]["revision"]) as watch:
            assert [event["revision"] for event in watch.events(len(revisions))] == list(revisions)
    cluster.load.check(cluster, other_revisions=1 + 3 + 3)  # the level, the puts and the revocations
    assert levels(cluster) == {2}
