"""Clusters of two versions: an earlier raftd of tests/upgrade/versions and this one work together.

The releases are built from the history of the repository. An upgrade restarts one node after the other under
load, and a downgrade does the same. No request may fail, and no write may be lost.
"""
import contextlib
import subprocess

import pytest
from certs import Certs
from exec_jobs import Exec, claims_expire
from far_behind import bench, longest_log, write_until
from harness import BUILD, CALM, EXIT_DATA, RAFTCTL, wait_until
from journal_file import FORMAT, JOURNAL, contents, crash_after
from key_watches import KeyWatch
from load import Load
from moved_nodes import addresses, move
from needs import needs_strace
from new_hosts import found, grow, unchanged
from offline import check, data_of, recover, write
from releases import (LEVEL_1_FOUNDERS, PROTOCOL, PROTOCOLS, VERSIONS, change_to, each_version, first_version,
                      founding_level, later_versions, make_old, protocols, roll, second_version, third_version,
                      upgraded_node, with_each)
from slow_links import Writers

LEASE_PROTOCOL = 4  # the first peer protocol with leases


# ---- Upgrades and downgrades ----

def up_and_down(cluster, old):
    cluster.formed()
    cluster.load = Load(lambda: [n for n in cluster if n.is_running()], 6)
    with cluster.load as load:
        wait_until(lambda: load.count() > 50, 20, "writes are acknowledged")
        change_to(cluster[1], BUILD)
        assert protocols(cluster[1]) == {1: PROTOCOL, 2: PROTOCOLS[old.name], 3: PROTOCOLS[old.name]}
        roll(cluster, BUILD)
        wait_until(lambda: all(set(protocols(n).values()) == {PROTOCOL} for n in cluster), 20,
                   "all nodes speak the newest protocol")
        roll(cluster, old)
    states = cluster.settled()
    assert len({s["digest"]["value"] for s in states}) == 1
    written = load.check(cluster)
    print(f"{written} writes, 0 failed, longest time without an acknowledgement {load.longest_silence():.0f} ms")


@pytest.mark.slow
@each_version
def test_a_rolling_upgrade_and_downgrade(make_cluster, old):
    cluster = make_cluster(3)
    make_old(cluster, old)
    up_and_down(cluster, old)


@pytest.mark.slow
@later_versions
def test_a_rolling_upgrade_and_downgrade_with_leases_and_a_lock(make_cluster, old):
    """The holder and the waiting client are processes of the old raftctl, and run during all restarts."""
    # The mark of 0.2.0 lacks the member, and that of 0.4.0 does not say that the client can wait outside the queue.
    late_marks = 2 if old.name in (VERSIONS[1].commit, VERSIONS[3].commit) else 0
    cluster = make_cluster(3)
    make_old(cluster, old)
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
                    wait_until(lambda: cluster[3].status()["revision"] - cluster.load.revision_before >=
                               cluster.load.count() + late_marks, 30, "each new mark has taken one revision")
                cluster.load.check(cluster, other_revisions=late_marks if name == "up" else 0)
                assert holder.commands() == held and not waiter.commands()
                for node in cluster:
                    assert node.ok("holder", "m")["fence"] == held[0].fence
                    assert node.ok("renew-lease", lease)["ttl_ms"] == 3600000
                    assert [each["name"] for each in node.ok("locks")["locks"]] == ["m"]
            holder.process.terminate()
            assert waiter.running(seconds=30)[0].fence > held[0].fence
    assert cluster[3].ok("remove-lease", lease)["deleted"] == 1
    cluster.settled()


@pytest.mark.smoke
@second_version
def test_once_is_refused_while_a_member_would_list_its_record(make_cluster, old):
    cluster = make_cluster(3)
    make_old([cluster[3]], old)
    cluster.formed().linked()
    for node, why in ((cluster[1], "upgrade all members"), (cluster[3], "older than raftctl")):
        done = subprocess.run(node.command("once", "job", "--every", "1h", "echo", "ran", program=RAFTCTL),
                              capture_output=True, text=True, check=False)
        assert done.returncode == 125 and why in done.stdout
    change_to(cluster[3], BUILD)
    assert cluster[1].run("once", "job", "--every", "1h", "echo", "ran").stdout == b"ran\n"


@third_version
def test_jobs_beside_a_member_without_months(make_cluster, old):
    cluster = make_cluster(2)
    make_old([cluster[2]], old)
    new, other = cluster.formed()
    month = ("once", "job", "--every", "month", "--retry", "--")
    done = subprocess.run(other.command(*month, "echo", "ran", as_json=False, program=RAFTCTL), capture_output=True,
                          text=True, check=False)
    assert (done.returncode, done.stdout) == (125, "") and "does not know --every month: upgrade" in done.stderr
    assert new.run(*month, "false").returncode == 1
    shown = other.ok("once", "job")
    assert shown["state"] == "failed" and shown.items() < new.ok("once", "job").items()
    assert other.run("once", "job", "--every", "30d", "--retry", "echo", "ran").stdout == b"ran\n"
    shown = new.ok("once", "job")
    assert (shown["failures"], shown["last_success_ms"]) == (0, shown["began_ms"] + shown["took_ms"])
    done = new.run(*month, "echo", "ran", text=True)
    assert (done.returncode, done.stdout) == (0, "") and "give all the same --every" in done.stderr


@third_version
def test_a_monthly_run_ends_after_going_back(make_cluster, old, tmp_path):
    node = make_cluster(1).formed()[1]
    script = f"touch {tmp_path}/runs; until test -e {tmp_path}/end; do sleep 0.02; done"
    with subprocess.Popen(node.command("once", "job", "--every", "month", "--ttl", "1h", "sh", "-c", script)) as runner:
        try:
            wait_until((tmp_path / "runs").exists, 30, "the job runs")
            make_old([node], old)
            change_to(node, old)
        finally:
            (tmp_path / "end").touch()
    assert (runner.returncode, node.ok("once", "job")["state"]) == (0, "succeeded")


@pytest.mark.slow
@each_version
def test_an_old_version_skips_the_payload_of_a_no_op(make_cluster, old):
    """The new leader announces that it logs renewals, and logs one if the old version has leases."""
    cluster = make_cluster(2)
    make_old(cluster, old)
    new, other = cluster.formed()
    change_to(new, BUILD)
    has_leases = PROTOCOLS[old.name] >= LEASE_PROTOCOL
    lease = new.ok("put", "k", "v", *["--ttl", "1h"] * has_leases).get("lease")
    for node in (other, new):
        if cluster.leader() is not node:
            new.ok("step-down")
    if has_leases:
        before = new.status()["last_index"]
        other.ok("renew-lease", lease)
        assert new.status()["last_index"] > before
    assert len({s["digest"]["value"] for s in cluster.settled()}) == 1
    for node in cluster:
        node.ok("backup", node.dir / "backup")
    new.stop()
    other.kill()
    make_old(cluster, old)
    assert new.ok("check", "--data-dir", new.data)["ok"]
    for node in cluster:
        node.start()
    assert other.ok("get", "k")["value"] == "v" and len({s["digest"]["value"] for s in cluster.settled()}) == 1


@pytest.mark.slow
@first_version
def test_a_rolling_upgrade_with_quotes_and_comments(make_cluster, old):
    """The old version reads quotes and comments as a part of the value."""
    cluster = make_cluster(3)
    make_old(cluster, old)
    for node in cluster:
        node.options["cluster.name"] = '"test"'
        node.options["node.data_dir"] = f"{node.data}  # fast disk"
    up_and_down(cluster, old)
    assert not any(node.data.exists() for node in cluster)


@pytest.mark.slow
@each_version
def test_a_rolling_upgrade_within_tls(make_cluster, old, tmp_path):
    cluster = make_cluster(3)
    make_old(cluster, old)
    Certs(tmp_path / "certs").use(cluster)
    up_and_down(cluster, old)


@pytest.mark.slow
@each_version
def test_an_upgrade_that_switches_tls_on(make_cluster, old, tmp_path):
    """Upgraded members still connect to old members without TLS."""
    cluster = make_cluster(3)
    make_old(cluster, old)
    cluster.formed()
    certs = Certs(tmp_path / "certs")
    leader = cluster.leader()
    for node in [*cluster.others(leader), leader]:
        certs.use([node])
        node.options["tls.optional"] = "yes"
        change_to(node, BUILD)
        cluster[1].ok("put", f"k{node.id}", "v")


# ---- Level 2 ----

@each_version
@pytest.mark.parametrize("old_founder", [1, 3])
def test_founders_of_two_versions(make_cluster, old, old_founder):
    """Node 1 writes the first entries."""
    cluster = make_cluster(3)
    make_old(cluster, BUILD)
    cluster[old_founder].build = old
    cluster.formed()
    level = 2 if old_founder != 1 and PROTOCOLS[old.name] >= LEASE_PROTOCOL else founding_level(old)
    assert cluster[2].status()["level"] == level
    assert ("level 1" in cluster[2].run("status", text=True).stdout) == (level == 1)
    assert cluster[old_founder].ok("put", "k", "v")["revision"] == level
    cluster.settled()


@pytest.mark.slow
@later_versions
def test_a_new_cluster_goes_back_to_a_release_with_leases(make_cluster, old):
    cluster = make_cluster(3)
    make_old(cluster, BUILD)
    cluster.formed()
    with Load(cluster.running, 6) as cluster.load:
        roll(cluster, old)
    cluster.load.check(cluster)
    assert {s["level"] for s in cluster.settled()} == {2}


@first_version
def test_a_new_cluster_refuses_a_release_without_leases(make_cluster, old):
    cluster = make_cluster(1, founding=False)
    node = cluster.bootstrapped()
    newcomer = cluster.add_node(start=False)
    make_old([newcomer], old)
    newcomer.start()
    message = node.ctl("add-server", 2, newcomer.address).message
    assert "node 2 (raftd 0.1.0)" in message and "upgrade" in message, message
    assert cluster.roles(node) == {1: "voter"}


@first_version
def test_a_wrong_lease_keeps_level_1(make_cluster, old):
    node = upgraded_node(make_cluster, old)
    assert node.ok("leases") == {"leases": []}
    for words in (["renew-lease"], ["remove-lease"], ["put", "k", "v", "--lease"]):
        assert node.ctl(*words, "4d").error == "lease_not_found"
    assert node.status()["level"] == 1


@pytest.mark.slow
@with_each(LEVEL_1_FOUNDERS)
def test_up_and_down_and_then_to_level_2(make_cluster, old):
    cluster = make_cluster(3)
    make_old(cluster, old)
    up_and_down(cluster, old)
    first_load = cluster.load
    cluster.load = Load(cluster.running, 6, name="d")
    with contextlib.ExitStack() as stack:
        with cluster.load as load:
            roll(cluster, BUILD)
            assert {(s["level"], s["disk"]["format"]) for s in (n.status() for n in cluster)} == {(1, 1)}
            puts = [node.ok("put", f"w/{node.id}", "v", "--ttl", "1h") for node in cluster]
            watches = [stack.enter_context(KeyWatch(node, "--prefix", "", "--after", puts[0]["revision"]))
                       for node in cluster]
            for node, put in zip(cluster, puts[1:] + puts[:1]):
                load.goes_on()
                assert node.ok("renew-lease", put["lease"])["ttl_ms"] == 3600000
                assert node.ok("remove-lease", put["lease"])["deleted"] == 1
        revisions = range(puts[0]["revision"] + 1, cluster.settled()[0]["revision"] + 1)
        for watch in watches:
            assert [event["revision"] for event in watch.events(len(revisions))] == list(revisions)
    others = 1 + 3 + 3  # the level, the puts, the revocations
    written = load.check(cluster, others)
    first_load.check(cluster, others + written)
    print(f"to level 2: {written} writes, 0 failed, each member's watch saw all {len(revisions)} revisions")


@pytest.mark.slow
@first_version
def test_an_old_member_keeps_level_1_and_is_refused_at_level_2(make_cluster, old):
    cluster = make_cluster(3, options=CALM)
    make_old(cluster, BUILD)
    node = cluster[3]
    node.build = old
    cluster.formed()
    cluster.linked()
    for leader in (3, 1):
        cluster[1].ok("transfer", leader, timeout="30s")
        for asked in cluster.others(node):
            answer = asked.ctl("add-lease", "--ttl", "1h", timeout="4s")
            assert answer.error == "not_ready" and "node 3 is down or runs an earlier raftd" in answer.message
    assert b"upgrade and restart it" in node.run("put", "k", "v", "--ttl", "1h", program=RAFTCTL).stderr
    assert node.ctl("get", "k").error == "not_found", "the old raftd has ignored the TTL"
    change_to(node, BUILD)
    lease = node.ok("add-lease", "--ttl", "1h")["lease"]
    node.ok("backup", node.dir / "backup")
    node.stop()
    cluster[2].ok("put", "k", "v", "--lease", lease)  # now a member may be away

    node.build = old
    assert "has the format 2" in node.ctl("restore", node.dir / "backup", "--data-dir", node.dir / "new").message
    node.start(wait=False)
    node.wait_exit(expect=EXIT_DATA)
    assert "has a format that this raftd does not read" in node.log_tail() and "format=2" in node.log_tail()
    node.build = BUILD
    node.start()
    assert node.ok("get", "k", timeout="30s")["lease"] == lease

    newcomer = cluster.add_node(start=False)
    make_old([newcomer], old)
    newcomer.start()
    assert "speaks protocol 4 to 5" in cluster[1].ctl("add-server", 4, newcomer.address).message


# ---- Members of both versions ----

@each_version
@pytest.mark.parametrize("leads", ["the old one leads", "the new one leads"])
def test_all_that_members_do_together(make_cluster, old, leads):
    """One of three members has the other version. It is added, promoted, takes writes, leads, and
    is removed. A hand-over has to fit into one election timeout, also with slow syncs."""
    cluster = make_cluster(2, options={"raft.election_timeout": "2s"})
    make_old(cluster, old)
    cluster.formed()
    if leads == "the new one leads":
        for node in cluster:
            change_to(node, BUILD)
        cluster.leader()
    other = cluster.add_node(start=False)
    make_old([other], BUILD if leads == "the old one leads" else old)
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
@each_version
@pytest.mark.parametrize("leads", ["the old one leads", "the new one leads"])
def test_large_values(make_cluster, old, leads):
    """Through the leader and through followers. A long frame is sent in parts only to a peer that
    knows parts."""
    cluster = make_cluster(3, options=CALM)
    make_old(cluster, old)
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


@each_version
@pytest.mark.parametrize("away", ["an old one was away", "a new one was away"])
def test_a_snapshot_for_the_other_version(make_cluster, old, away):
    cluster = make_cluster(3, options={"storage.log_keep_entries": "100"})
    make_old(cluster, old)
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


@each_version
def test_an_old_survivor_follows_a_recovered_node(make_cluster, old):
    cluster = make_cluster(3)
    make_old(cluster, old)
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
@each_version
def test_an_old_member_gets_no_unknown_messages(make_cluster, old):
    """The old leader reports stopped holders only to a successor that knows this message. The link
    to an old successor stays up."""
    cluster = make_cluster(3, options=CALM)
    make_old(cluster, old)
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
@each_version
def test_a_member_moves_meanwhile(make_cluster, old):
    """The old version dials only the address in the membership, and cannot tell which node it
    reaches. So the address is set by hand."""
    cluster = make_cluster(3)
    make_old(cluster, BUILD)
    make_old([cluster[3]], old)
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

@each_version
def test_raftctl_of_the_other_version(make_cluster, old):
    """A package replaces raftctl at once, and raftd at its next restart."""
    cluster = make_cluster(2)
    make_old([cluster[1]], old)
    make_old([cluster[2]], BUILD)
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
@each_version
def test_both_versions_use_a_data_directory(make_cluster, old):
    """The old version creates it, the new one uses it, then the old one again, with a flushed state
    and a trimmed log."""
    cluster = make_cluster(1, options={"storage.log_keep_entries": "100"})
    make_old(cluster, old)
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
    assert found["ok"] and found["format"] == founding_level(old)
    assert f"raftctl {found['used_by']}" in node.run("--version", text=True).stdout
    assert (f"format    {founding_level(old)}, last used by raftd "
            in node.run("check", "--data-dir", node.data, text=True).stdout)
    node.build = old
    assert node.ok("check", "--data-dir", node.data)["ok"]


def assert_refused_after_a_crash(node, old):
    found, before = check(node), contents(node.data)
    assert found["format"] == FORMAT and found["journal_entries"] > 0
    node.build = old
    node.start(wait=False)
    node.wait_exit(expect=EXIT_DATA)
    said = [node.log_tail(3).replace("=", " ")]
    for command in (["check"], ["recover", "--members", node.id, "--force"], ["reset"], ["reset", "--force"]):
        answer = node.ctl(*command, "--data-dir", node.data)
        assert answer.code == 1, answer
        said.append(answer.obj.get("problem") or answer.message)
    print(*said, sep="\n")
    for words in ("a format that this raftd does not read", f"format {FORMAT}", f"used_by {found['used_by']}"):
        assert all(words in text for text in said)
    assert contents(node.data) == before
    node.build = BUILD


@pytest.mark.slow
@needs_strace
@first_version
def test_after_a_crash_the_way_back_is_a_clean_stop(make_cluster, old):
    """In the second round, the journal is older than what the old version has written."""
    cluster = make_cluster(1)
    make_old(cluster, old)
    node = cluster.formed()[1]
    assert not (node.data / JOURNAL).exists()
    done = {}
    for name in "ab":
        done |= write(node, 10, f"{name}/old")
        node.kill()
        node.build = BUILD
        with crash_after(node.start()):
            done |= write(node, 10, f"{name}/crash")
        assert_refused_after_a_crash(node, old)
        done |= write(node.start(), 10, f"{name}/stop")
        change_to(node, old)
        assert data_of(node) == done


@first_version
def test_a_data_directory_with_a_comment_in_its_name(make_cluster, old):
    """0.1.0 created it for `data_dir = /srv/raftd # fast disk`. The steps are those of
    docs/upgrading.md."""
    cluster = make_cluster(1)
    make_old(cluster, old)
    node = cluster[1]
    literal = node.dir / "data  # fast disk"
    node.options["node.data_dir"] = literal
    cluster.formed()
    node.ok("put", "k", "v")
    assert literal.is_dir() and not node.data.exists()
    change_to(node, BUILD)
    assert node.ok("get", "k")["value"] == "v"
    assert "stop raftd, rename it to" in node.log_text()
    node.stop()
    literal.rename(node.data)
    node.start()
    assert node.ok("get", "k")["value"] == "v" and not literal.exists()


@pytest.mark.slow
@second_version
def test_invite_replaces_nobody_beside_an_old_member(make_cluster, old):
    first = found(make_cluster(0))
    second, third = grow(first, "--learner"), grow(first, "--learner")
    change_to(second, old)
    third.kill()
    unchanged(first, "invite", third.name, third.address, "--replace", third.name, says="earlier version")
    assert len(first.status()["members"]) == 3
