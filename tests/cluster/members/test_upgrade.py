"""Clusters in which the previous release and this version work together.

The previous release is built from the history of the repository. An upgrade restarts one node after the other under
load, and a downgrade does the same. No request may fail, and no write may be lost.
"""
import contextlib

import pytest
from certs import Certs
from exec_jobs import Exec, announce, claims_expire
from far_behind import bench, longest_log, write_until
from harness import BUILD, CALM, RAFTCTL, wait_until
from load import Load
from moved_nodes import addresses, move
from offline import check, data_of, recover, write
from release_files import VERSION
from releases import PREVIOUS, change_to, roll, use_build
from slow_links import Writers
from views import application

pytestmark = pytest.mark.upgrade


# ---- Upgrades and downgrades ----

def versions(node):
    return [member["version"] for member in node.status()["members"]]


def up_and_down(cluster, old):
    cluster.formed()
    cluster.load = Load(lambda: [n for n in cluster if n.is_running()], 6)
    with cluster.load as load:
        wait_until(lambda: load.count() > 50, 20, "writes are acknowledged")
        change_to(cluster[1], BUILD)
        wait_until(lambda: versions(cluster[1]) == [VERSION, PREVIOUS.name, PREVIOUS.name], 20, "n1 is upgraded")
        roll(cluster, BUILD)
        wait_until(lambda: all(versions(node) == [VERSION] * 3 for node in cluster), 20, "all nodes are upgraded")
        roll(cluster, old)
    states = cluster.settled()
    assert len({s["digest"]["value"] for s in states}) == 1
    written = load.check(cluster)
    print(f"{written} writes, 0 failed, longest time without an acknowledgement {load.longest_silence():.0f} ms")


@pytest.mark.slow
def test_a_rolling_upgrade_and_downgrade(make_cluster, old):
    cluster = make_cluster(3)
    use_build(cluster, old)
    up_and_down(cluster, old)


@pytest.mark.slow
def test_a_rolling_upgrade_and_downgrade_with_leases_and_a_lock(make_cluster, old):
    """The holder and the waiting client are processes of the old raftctl, and run during all restarts."""
    cluster = make_cluster(3)
    use_build(cluster, old)
    cluster.formed().linked()
    lease = cluster[1].ok("put", "leased", "v", "--ttl", "1h")["lease"]
    lock = {"lock": "m", "options": ("--ttl", "20s"), "program": old / RAFTCTL.relative_to(BUILD)}
    with Exec(cluster[1], "sleep", "1d", **lock) as holder:
        held = holder.running(seconds=30)
        with Exec(cluster[2], "sleep", "1d", **lock) as waiter:
            wait_until(lambda: len(cluster[3].ok("list", "m/")["kvs"]) == 2, 30, "the second client waits")
            for name, build in (("up", BUILD), ("down", old), ("again", BUILD)):
                with Load(cluster.running, 6, name=name) as cluster.load:
                    roll(cluster, build)
                if name == "up":
                    wait_until(lambda: [(each["member"], each["waiting_members"])
                                        for each in cluster[3].ok("locks")["locks"]] == [(1, [2])],
                               30, "each client has its member")
                cluster.load.check(cluster)
                assert holder.commands() == held and not waiter.commands()
                for node in cluster:
                    assert node.ok("holder", "m")["fence"] == held[0].fence
                    assert node.ok("renew-lease", lease)["ttl_ms"] == 3600000
                    assert [each["name"] for each in node.ok("locks")["locks"]] == ["m"]
            holder.process.terminate()
            assert waiter.running(seconds=30)[0].fence > held[0].fence
    assert cluster[3].ok("remove-lease", lease)["deleted"] == 1
    cluster.settled()


@pytest.mark.slow
def test_the_previous_release_reads_a_logged_renewal(make_cluster, old):
    """The new leader logs a renewal, which the previous release has to apply and to replay after a restart."""
    cluster = make_cluster(2)
    use_build(cluster, old)
    new, other = cluster.formed()
    change_to(new, BUILD)
    lease = new.ok("put", "k", "v", "--ttl", "1h")["lease"]
    for node in (other, new):
        if cluster.leader() is not node:
            new.ok("step-down")
    before = new.status()["last_index"]
    other.ok("renew-lease", lease)
    assert new.status()["last_index"] > before
    assert len({s["digest"]["value"] for s in cluster.settled()}) == 1
    for node in cluster:
        node.ok("backup", node.dir / "backup")
    new.stop()
    other.kill()
    use_build(cluster, old)
    assert new.ok("check", "--data-dir", new.data)["ok"]
    for node in cluster:
        node.start()
    assert other.ok("get", "k")["value"] == "v" and len({s["digest"]["value"] for s in cluster.settled()}) == 1


@pytest.mark.slow
def test_a_rolling_upgrade_within_tls(make_cluster, old, tmp_path):
    cluster = make_cluster(3)
    use_build(cluster, old)
    Certs(tmp_path / "certs").use(cluster)
    up_and_down(cluster, old)


@pytest.mark.slow
def test_an_upgrade_that_switches_tls_on(make_cluster, old, tmp_path):
    """Upgraded members still connect to old members without TLS."""
    cluster = make_cluster(3)
    use_build(cluster, old)
    cluster.formed()
    certs = Certs(tmp_path / "certs")
    leader = cluster.leader()
    for node in [*cluster.others(leader), leader]:
        certs.use([node])
        node.options["tls.optional"] = "yes"
        change_to(node, BUILD)
        cluster[1].ok("put", f"k{node.id}", "v")


# ---- New clusters ----

@pytest.mark.parametrize("old_founder", [1, 3])
def test_founders_of_two_versions(make_cluster, old, old_founder):
    """Node 1 writes the first entries."""
    cluster = make_cluster(3)
    cluster[old_founder].build = old
    cluster.formed()
    assert {node.status()["level"] for node in cluster} == {2}
    assert cluster[old_founder].ok("put", "k", "v")["revision"] == 2
    cluster.settled()


@pytest.mark.slow
def test_a_new_cluster_goes_back_to_the_previous_release(make_cluster, old):
    cluster = make_cluster(3)
    cluster.formed()
    with Load(cluster.running, 6) as cluster.load:
        roll(cluster, old)
    cluster.load.check(cluster)
    assert {s["level"] for s in cluster.settled()} == {2}


# ---- Members of both versions ----

@pytest.mark.smoke
@pytest.mark.parametrize("leads", ["the old one leads", "the new one leads"])
def test_all_that_members_do_together(make_cluster, old, leads):
    """One of three members has the other version. It is added, promoted, takes writes, leads, and
    is removed. A hand-over has to fit into one election timeout, also with slow syncs."""
    cluster = make_cluster(2, options={"raft.election_timeout": "2s"})
    use_build(cluster, old)
    cluster.formed()
    if leads == "the new one leads":
        for node in cluster:
            change_to(node, BUILD)
        cluster.leader()
    other = cluster.add_node(start=False)
    use_build([other], BUILD if leads == "the old one leads" else old)
    other.start()
    assert cluster[1].ok("add-server", 3, other.address, timeout="30s")["role"] == "voter"
    assert other.ok("put", "k", "v")["revision"] == cluster[2].ok("get", "k")["mod_revision"]
    assert other.ok("get", "k")["value"] == "v"
    assert cluster[2].ok("transfer", 3)["to"] == 3
    assert cluster[1].ok("put", "k", "w")["term"] == other.status()["term"]
    assert other.ok("demote", 2)["role"] == "learner"
    assert cluster[2].ok("promote", 2)["role"] == "voter"
    assert other.ok("step-down")["from"] == 3
    assert other.ok("get", "k")["value"] == "w"
    states = cluster.settled()
    assert len({s["digest"]["value"] for s in states}) == 1
    assert cluster[1].ok("remove-server", 3)["id"] == 3
    wait_until(lambda: other.status()["state"] == "removed", 10, "the node knows that it was removed")


@pytest.mark.slow
@pytest.mark.parametrize("leads", ["the old one leads", "the new one leads"])
def test_large_values(make_cluster, old, leads):
    """Through the leader and through followers."""
    cluster = make_cluster(3, options=CALM)
    use_build(cluster, old)
    cluster[1].build = BUILD
    cluster.formed()
    first = cluster[1 if leads == "the new one leads" else 2]
    if cluster.leader() is not first:
        cluster[3].ok("transfer", first.id)
    for node in cluster:
        with Writers(node, 4, 1000000) as writers:
            wait_until(lambda: len(writers.done) >= 8 or writers.failed, 30, "writes are acknowledged")
        assert not writers.failed
    states = cluster.settled()
    assert len({s["digest"]["value"] for s in states}) == 1
    assert cluster.leader() is first


@pytest.mark.parametrize("kind", ["exec", "sidecar"])
@pytest.mark.parametrize("leads", ["the old one leads", "the new one leads"])
def test_a_listed_application_fails_over_to_the_other_version(make_cluster, old, leads, kind):
    def start(node):
        if kind == "sidecar":
            return announce(stack, node, "billing").close
        return stack.enter_context(Exec(node, "sleep", "1d", options=("--name", "billing"),
                                        program=node.build / RAFTCTL.relative_to(BUILD))).process.kill

    cluster = make_cluster(3, options={**CALM, "raft.election_timeout": "2s", "cluster.applications": "billing"})
    first, second, _ = cluster
    use_build([first if leads == "the old one leads" else second], old)
    cluster.formed()
    first.ok("transfer", first.id)
    with contextlib.ExitStack() as stack:
        end = start(first)
        start(second)
        for node in cluster:
            application(node, "billing", state="runs", runs_on=first.id, waits_on=[second.id])
        end()
        for node in cluster:
            application(node, "billing", state="runs", runs_on=second.id)


@pytest.mark.parametrize("away", ["an old one was away", "a new one was away"])
def test_a_snapshot_for_the_other_version(make_cluster, old, away):
    cluster = make_cluster(3, options={"storage.log_keep_entries": "100"})
    use_build(cluster, old)
    if away == "an old one was away":
        cluster[1].build = cluster[2].build = BUILD
    else:
        cluster[3].build = BUILD
    cluster.formed()
    bench(cluster[1], "--clients", "8", "--size", "16384", "--duration", "100ms", "--keep")
    cluster[3].stop()
    stay = [cluster[1], cluster[2]]
    had = longest_log(stay)
    write_until(cluster[1], had + 1300)
    wait_until(lambda: min(n.status()["first_index"] for n in stay) > had + 1, 20, "the logs are trimmed")
    cluster[3].start()
    states = cluster.settled(seconds=30)
    assert len({s["digest"]["value"] for s in states}) == 1
    assert "installed a snapshot" in cluster[3].log_text()


def test_an_old_survivor_follows_a_recovered_node(make_cluster, old):
    cluster = make_cluster(3)
    use_build(cluster, old)
    done = write(cluster.formed()[1], 20, "a")
    cluster.settled()
    for node in (cluster[3], cluster[2], cluster[1]):
        node.kill()
    cluster[1].build = BUILD
    made = recover(cluster[1], 1, 2).obj
    cluster[1].build = old
    cluster[1].start()
    assert cluster[2].start().ok("put", "k", "v", timeout="30s")["revision"] == made["revision"] + 1
    assert data_of(cluster[2]) == {**done, "k": "v"}
    cluster.settled()


@pytest.mark.slow
def test_an_old_member_gets_no_unknown_messages(make_cluster, old):
    """A leader reports stopped applications to its successor. The link to a successor of the previous release stays
    up."""
    cluster = make_cluster(3, options=CALM)
    use_build(cluster, old)
    cluster[1].build = BUILD
    cluster.formed()
    if cluster.leader() is not cluster[1]:
        cluster[2].ok("transfer", 1)
    with Exec(cluster[1], "sleep", "1d") as job:
        job.running()
        claims_expire(5)  # else there is nothing to report
        mark = cluster[2].log_mark()
        mark_new = cluster[1].log_mark()
        assert cluster[3].ok("transfer", 2)["to"] == 2
        job.wait()
        wait_until(lambda: cluster[2].status()["is_leader"], 20, "the claims have expired")
        cluster[3].ok("put", "k", "v")
        assert "protocol" not in cluster[2].logged_since(mark), cluster[2].logged_since(mark)
        assert "link down" not in cluster[1].logged_since(mark_new), cluster[1].logged_since(mark_new)
        assert cluster[3].ok("transfer", 1)["to"] == 1
    cluster.settled()


@pytest.mark.slow
def test_a_member_moves_meanwhile(make_cluster, old):
    cluster = make_cluster(3)
    use_build([cluster[3]], old)
    cluster.formed()
    if cluster.leader() is cluster[3]:
        cluster[1].ok("transfer", 1)
    mover = cluster.others(cluster.leader(), cluster[3])[0]
    move(mover)
    assert cluster.leader().ok("set-address", mover.id, mover.address)["address"] == mover.address
    wait_until(lambda: addresses(cluster[3])[mover.id] == mover.address, 20, "the old node knows the new address")
    cluster.linked()
    assert cluster[1].ok("transfer", 3)["to"] == 3
    mover.ok("put", "k", "v")
    cluster.settled()


# ---- One host ----

def test_raftctl_of_the_other_version(make_cluster, old):
    """A package replaces raftctl at once, and raftd at its next restart."""
    cluster = make_cluster(2)
    use_build([cluster[1]], old)
    cluster.formed()
    for node, build in ((cluster[1], BUILD), (cluster[2], old)):
        program = build / RAFTCTL.relative_to(BUILD)

        def says(*words, node=node, program=program, **options):
            done = node.run(*words, program=program, text=True, **options)
            assert done.returncode == 0, (words, done)
            return done.stdout
        assert any(words in says("status") for words in ("healthy", "2 voters, tolerates no failure"))
        assert f'"id":{node.id}' in says("--json", "status")
        assert "voter" in says("members")
        says("put", "k", "v")
        assert says("get", "k") in ("v", "v\n")
        assert "k" in says("list")
        assert '"deleted":1' in says("batch", stdin=b"del k\n")
        says("backup", node.dir / f"b{node.id}")
        assert "reload" not in says("log-level", "debug")
        says("wait", "--for", "caught-up")


@pytest.mark.slow
def test_both_versions_use_a_data_directory(make_cluster, old):
    """The old version creates it, the new one uses it, then the old one again, with a flushed state
    and a trimmed log."""
    cluster = make_cluster(1, options={"storage.log_keep_entries": "100"})
    use_build(cluster, old)
    cluster.formed()
    node = cluster[1]
    digests = []
    for build in (old, BUILD, old, BUILD):
        if node.build != build:
            change_to(node, build)
        before = node.status()["last_index"]
        write_until(node, before + 400)
        wait_until(lambda: node.status()["first_index"] > before, 20, "the log is trimmed")
        digests.append(node.ok("put", "k", str(len(digests)))["revision"])
    assert digests == sorted(digests)
    assert node.ok("get", "k")["value"] == "3"
    node.stop()
    found = check(node)
    assert found["ok"] and found["format"] == 2
    assert f"raftctl {found['used_by']}" in node.run("--version", text=True).stdout
    assert "format    2, last used by raftd " in node.run("check", "--data-dir", node.data, text=True).stdout
    node.build = old
    assert node.ok("check", "--data-dir", node.data)["ok"]
