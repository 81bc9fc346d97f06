"""raftctl check, recover and reset, offline."""
import json
import os
import re
import shutil
import subprocess

import pytest
import recovery_page
from harness import CALM, EXIT_CONFIG, EXIT_DATA, RAFTCTL, wait_until
from journal_file import JOURNAL, at_syncs
from key_watches import KeyWatch
from needs import needs_strace
from offline import (REBUILD_NODE, SMALL_LOG, assert_from_the_clock, blank, check, damage, data_of, numbers_now,
                     recover, reset, write)
from views import leads


def newest(nodes):
    found = {n: check(n) for n in nodes}
    return max(nodes, key=lambda n: (found[n]["last_term"], found[n]["last_index"])), found


def snapshot(directory):
    """All metadata of the files in a directory, except the times of reading."""
    return {p.relative_to(directory): (p.lstat().st_mtime_ns, p.lstat().st_size, p.lstat().st_mode)
            for p in directory.rglob("*")}


# ---- check ----

@pytest.mark.slow
@pytest.mark.parametrize("options", [{}, SMALL_LOG])
def test_check_knows_the_newest_and_changes_nothing(make_cluster, options):
    cluster = make_cluster(3, options=options).formed()
    leader = cluster.leader()
    write(leader, 300, "a")
    cluster.settled()
    behind, other = cluster.others(leader)
    behind.kill()
    write(leader, 200, "b")
    for node in (leader, other):
        node.stop()
    before = {n: snapshot(n.data) for n in cluster}
    best, found = newest([leader, other, behind])
    assert best is not behind and found[best]["last_index"] > found[behind]["last_index"]
    assert before == {n: snapshot(n.data) for n in cluster}
    for node in cluster:
        f = found[node]
        assert f["ok"] and f["role"] == "voter" and f["removed"] is False
        assert [(m["id"], m["role"], m["address"]) for m in f["members"]] == \
            [(n.id, "voter", n.address) for n in cluster]
        assert f["base_index"] + 1 == f["first_index"] <= f["last_index"]
        assert f["base_index"] <= f["applied_index"] <= f["last_index"]
    assert (found[best]["base_index"] > 0) == bool(options)
    text = best.run("check", "--data-dir", best.data, text=True).stdout
    assert text.startswith("sound\n") and f"state     as of entry {found[best]['applied_index']}" in text
    assert f"voter {best.address} (this node)" in text
    assert text.endswith("the higher last_term, then the higher last_index.\n")
    best.start()
    other = next(n for n in cluster.others(best) if n is not behind)
    other.start()
    cluster.settled([best, other])
    assert best.status()["applied_index"] >= found[best]["applied_index"]


def test_check_reads_the_state(make_cluster):
    cluster = make_cluster(1, options=SMALL_LOG).formed()
    node = cluster[1]
    node.ok("put", "k", "a-value-to-be-found")
    write(node, 500, "a")
    wait_until(lambda: node.status()["first_index"] > 10, 20, "the log was trimmed")
    node.stop()
    whole = node.dir / "whole"
    shutil.copytree(node.data, whole)
    damage(node.data / "state" / "data.mdb", b"a-value-to-be-found")
    answer = node.ctl("check", "--data-dir", node.data)
    assert answer.code == 1 and answer.obj["ok"] is False
    assert "the state's rows are damaged" in answer.obj["problem"]
    assert f"the log does not hold all entries: {REBUILD_NODE}" in answer.obj["problem"]
    refused = recover(node, 1)
    assert refused.code == 1 and "the state on disk is damaged" in refused.message
    assert check(node, whole)["ok"] is True
    # A state that belongs to another log.
    shutil.rmtree(node.data / "state")
    shutil.copytree(whole / "state", node.data / "state")
    assert check(node)["ok"] is True


@pytest.mark.smoke
def test_a_state_that_can_be_rebuilt_is_no_loss(single):
    node = single[1]
    done = write(node, 50, "a")
    node.ok("put", "k", "a-value-to-be-found")
    node.stop()
    damage(node.data / "state" / "data.mdb", b"a-value-to-be-found")
    answer = node.ctl("check", "--data-dir", node.data)
    assert answer.code == 1 and "raftd makes a new state" in answer.obj["problem"]
    assert recover(node, 1).code == 0
    node.start()
    leads(node)
    assert data_of(node) == {**done, "k": "a-value-to-be-found"}


# ---- recover ----

@pytest.mark.slow
@pytest.mark.parametrize("options", [{}, SMALL_LOG])
def test_one_survivor_of_three(make_cluster, options):
    cluster = make_cluster(3, options=options).formed()
    leader = cluster.leader()
    done = write(leader, 200, "a")
    states = cluster.settled()
    cluster.kill()
    survivor, lost, also = cluster.others(leader)[0], leader, cluster.others(leader)[1]
    before = check(survivor)
    would = recover(survivor, survivor.id, force=False)
    assert would.code == 6 and would.error == "would_lose_quorum"
    assert "must never start with their old data again" in would.message and lost.address in would.message
    assert check(survivor) == before, "without --force, recover only says what it would do"
    words = survivor.run("recover", "--data-dir", survivor.data, "--members", survivor.id, text=True)
    assert words.returncode == 6 and words.stdout == ""
    assert f"up to entry {before['last_index']} of term {before['last_term']}" in words.stderr
    assert f"the voters, and all members: {survivor.id} ({survivor.address})" in words.stderr
    since = numbers_now()
    answer = recover(survivor, survivor.id)
    assert_from_the_clock(answer.obj, since)
    assert (answer.obj["members"], answer.obj["index"]) == ([survivor.id], before["last_index"] + 1)
    after = check(survivor)
    assert after["last_index"] == before["last_index"] + 1 and after["last_term"] == answer.obj["term"]
    assert [m["id"] for m in after["members"]] == [survivor.id]
    survivor.start()
    status = leads(survivor)
    assert status["fence"] > answer.obj["term"] > states[0]["term"]
    assert data_of(survivor) == done and survivor.ok("put", "after", "1")["revision"] == answer.obj["revision"] + 1
    # A removed node that comes back learns that it was removed.
    lost.start()
    gone = wait_until(lambda: (s := lost.status())["state"] == "removed" and s, 15,
                      "the node knows that it was removed")
    assert gone["role"] is None and lost.ctl("bootstrap").error == "removed"
    assert leads(survivor)["term"] == status["term"]
    lost.stop()
    # The other nodes are added as new ones.
    assert reset(lost).code == 6, "its own log does not show the removal"
    assert reset(lost, "--force").code == 0
    shutil.rmtree(also.data)
    for node in (lost, also):
        node.options["cluster.member"] = []
        node.start()
        assert survivor.ok("add-server", node.id, node.address, timeout="30s")["role"] == "voter"
    cluster.agree_on({1: "voter", 2: "voter", 3: "voter"})
    for node in cluster:
        assert data_of(node) == {**done, "after": "1"}
    cluster.leader().stop()  # the new cluster can elect another leader
    cluster.settled(cluster.running())


@pytest.mark.slow
def test_two_survivors_of_five(make_cluster):
    cluster = make_cluster(5, options=SMALL_LOG).formed()
    leader = cluster.leader()
    done = write(leader, 100, "a")
    cluster.settled()
    one, two, *lost = cluster.others(leader)
    lost.append(leader)
    two.kill()  # it misses the writes below
    done |= write(leader, 100, "b")
    cluster.settled(cluster.others(two))
    cluster.kill()
    assert newest([one, two])[0] is one
    assert recover(one, one.id, two.id).obj["members"] == sorted([one.id, two.id])
    one.start()
    assert one.ctl("list", timeout="1s").code in (4, 5), "one of two voters is no majority"
    two.start()
    cluster.leader([one, two])
    for node in (one, two):
        assert data_of(node) == done
    for node in lost:
        assert reset(node, "--force").code == 0
        node.options["cluster.member"] = []
        node.start()
        assert two.ok("add-server", node.id, node.address, timeout="30s")["role"] == "voter"
    cluster.agree_on({n.id: "voter" for n in cluster})
    assert data_of(lost[0]) == done


def fence_of_a_lock(node):
    done = node.run("lock", "m", "--", "sh", "-c", "echo $RAFTD_FENCE", timeout="30s", text=True)
    assert done.returncode == 0, done
    return int(done.stdout)


@pytest.mark.parametrize("key, options",
                         [("/service/db/leader", ["--ttl", "1h"]), ("lavinmq/isr", []), ("raftd-drbd/r0", [])])
def test_restore_refuses_keys_that_name_a_leader(single, key, options):
    node, backup, target = single[1], single.dir / "backup", single.dir / "restored"
    lease = node.ok("add-lease", "--ttl", "1h")["lease"]
    node.ok("put", f"a-lock/{lease.lstrip('0')}", "v", "--lease", lease)
    node.ok("put", "plain", "v")
    node.ok("backup", backup)
    node.ok("restore", backup, "--data-dir", single.dir / "harmless")
    node.ok("put", key, "web1", *options)
    node.ok("backup", backup)
    refused = node.ctl("restore", backup, "--data-dir", target, "--force")
    assert refused.code == 6 and key in refused.message and not target.exists(), refused
    section = re.search(r'"(.*)" in man raftd-recovery.* --applications-stopped$', refused.message)[1]
    assert recovery_page.blocks(section)
    node.ok("restore", backup, "--data-dir", target, "--applications-stopped")


@pytest.mark.parametrize("command", ["restore", "recover"])
def test_the_keys_with_a_lease_that_come_back_are_named(single, command):
    node = single[1]

    def run(*options):
        if command == "restore":
            words = [node.dir / "backup", "--data-dir", node.dir / f"restored{len(options)}", "--applications-stopped"]
        else:
            words = ["--data-dir", node.data, "--members", node.id, "--force"]
        return node.run(*options, command, *words).stdout.decode()

    node.ok("put", "/plain", "v")
    lease = node.ok("put", "/service/test/leader", "web1", "--ttl", "1h")["lease"]
    for key in (f"/a-lock/{lease.lstrip('0')}", "/t\x1b[2J", "/u" + "x" * 400, *(f"/v{n}" for n in range(8))):
        node.ok("put", key, "v", "--lease", lease)
    node.ok("backup", node.dir / "backup")
    node.stop()
    names = ["/service/test/leader", "/t?[2J", "/u" + "x" * 98 + "...", *(f"/v{n}" for n in range(7))]
    if command == "recover":
        preview = node.run("recover", "--data-dir", node.data, "--members", node.id, text=True)
        assert preview.returncode == 6 and "removed: none\n12 keys with a lease come back" in preview.stderr
        rest = "and 2 more: after the start, raftctl leases lists them\nPatroni"
        assert "\n  ".join([*names, rest]) in preview.stderr
    answer = json.loads(run("--json"))
    assert (answer["leased_keys"], answer["leased_keys_count"]) == (names, 12), "the candidate is the last one"
    said = run()
    assert "\n  ".join(["an earlier leader:", *names, "and 2 more"]) in said and "\n12 keys with a lease come" in said
    assert recovery_page.blocks(re.search(r'Patroni.* follow "(.*)" in man raftd-recovery', said)[1])


def test_a_fence_that_only_lost_nodes_know_is_not_used_again(make_cluster):
    """Both survivors have the same log, and the second one gets the new revision by a snapshot."""
    cluster = make_cluster(5).formed()
    leader = cluster.leader()
    lease = leader.ok("put", "leased", "v", "--ttl", "1h")["lease"]
    leader.ok("put", "gone", "v")
    leader.ok("backup", leader.dir / "backup")
    known = leader.ok("del", "gone")["revision"]
    cluster.settled()
    one, two = cluster.others(leader)[:2]
    one.stop()
    two.stop()
    lost_fence = max(fence_of_a_lock(leader) for _ in range(3))
    cluster.kill()
    made = recover(one, one.id, two.id).obj
    states = cluster.settled([one.start(), two.start()])
    assert {s["revision"] for s in states} == {made["revision"]}
    with KeyWatch(two, "--prefix", "", "--after", known) as watch:
        assert watch.line(30)["error"]["code"] == "compacted"
    assert two.ok("renew-lease", lease)["ttl_ms"] == 3600000 and data_of(two) == {"leased": "v"}
    assert fence_of_a_lock(two) == made["revision"] + 1 > lost_fence


def test_a_survivor_with_newer_data_stops(brisk):
    """recover was run on the wrong node. The other one must not answer reads from its own data."""
    older, newer = brisk.others(brisk.leader())
    older.stop()
    write(newer, 20, "a")
    for node in (newer, *brisk.others(older, newer)):
        node.stop()
    assert recover(older, older.id, newer.id).code == 0
    newer.start()
    older.start()
    newer.wait_exit(30, expect=EXIT_DATA)
    assert "the data of one of them is wrong" in newer.log_tail()


def test_recover_with_given_numbers(single):
    node = single[1]
    write(node, 20, "a")
    put = node.ok("put", "k", "v")
    node.kill()  # so the state on disk lacks the last revisions
    before = check(node)
    words = ["recover", "--data-dir", node.data, "--members", 1, "--force"]
    for name in ("revision", "term"):
        for number, says in ((put[name], "is not above that of the data"), (1 << 53, "is above the limit")):
            answer = node.ctl(*words, f"--{name}", number)
            assert answer.code == 1 and f"the new {name}, {number}, {says}" in answer.message, answer
    assert check(node) == before
    node.ok(*words, "--revision", put["revision"] + 1, "--term", 70)
    status = leads(node.start())
    assert (status["revision"], status["term"]) == (put["revision"] + 1, 71)


def test_recover_refuses_invalid_members(brisk):
    node = brisk[1]
    node.ok("put", "k", "v")
    in_use = recover(node, 1)
    assert in_use.code == 1 and "another process uses the data directory" in in_use.message
    brisk[1].ok("remove-server", 3)
    wait_until(lambda: brisk[3].status()["state"] == "removed", 15, "node 3 knows that it was removed")
    brisk[3].stop()  # so the removal is on its disk
    brisk[1].kill()
    brisk[2].kill()
    before = check(node)
    refusals = [((1, 9), 7, "node 9 is not a member; the members are 1"), ((2,), 1, "has to list node 1, too"),
                ((1, 3), 7, "node 3 is not a member"), ((1, 1), 2, "node 1 is listed twice"),
                ((0,), 2, "'0' is not the id of a node"), (("",), 2, "the value is empty"),
                (("1,",), 2, "'' is not the id"), (tuple(range(1, 11)), 2, "at most 9 voters")]
    for ids, code, words in refusals:
        answer = recover(node, *ids)
        assert answer.code == code and words in answer.message, answer
    unforced = recover(node, 1, 2, force=False)
    assert unforced.code == 6 and "No node is removed" in unforced.message
    removed = recover(brisk[3], 3)
    assert removed.code == 1 and removed.error == "removed" and "was removed" in removed.message
    assert check(node) == before
    nothing = node.ctl("recover", "--data-dir", brisk.dir / "none", "--members", "1", "--force")
    assert nothing.code == 1 and "there is no raftd store here" in nothing.message
    assert not (brisk.dir / "none").exists()
    assert reset(brisk[3]).code == 0
    unconfigured = recover(brisk[3], 3)
    assert unconfigured.code == 1 and unconfigured.error == "unconfigured"


# ---- reset ----

def test_reset_needs_force_unless_removed(brisk):
    leader = brisk.leader()
    leader.ok("put", "k", "v")
    gone, kept = brisk.others(leader)
    in_use = reset(gone, "--force")
    assert in_use.code == 1 and "another process uses the data directory" in in_use.message
    gone.stop()
    before = snapshot(gone.data)
    answer = reset(gone)
    assert answer.code == 6 and answer.error == "would_lose_quorum"
    assert f"raftctl remove-server {gone.id}" in answer.message
    assert "if that is done, or is not possible, repeat the command with --force" in answer.message
    assert snapshot(gone.data) == before
    store = check(gone)["store_id"]
    gone.start()
    brisk.settled()  # a node without a link learns of its removal from a refusal, and does not store that
    leader.ok("remove-server", gone.id)
    wait_until(lambda: gone.status()["state"] == "removed", 15, "the node knows that it was removed")
    gone.stop()
    assert check(gone)["removed"] is True and check(gone)["role"] is None
    assert reset(gone).obj == {}
    fresh = check(gone)
    assert fresh["node_id"] == gone.id and fresh["store_id"] != store
    assert "promises  term 0, no vote in it\n" in gone.run("check", "--data-dir", gone.data, text=True).stdout
    assert fresh["term"] == 0 and fresh["last_index"] == 0 and fresh["cluster_id"] is None
    assert reset(gone).code == 0, "there is nothing to lose"
    gone.options["cluster.member"] = []
    gone.start()
    assert leader.ok("add-server", gone.id, gone.address, timeout="30s")["role"] == "voter"
    kept.stop()
    assert reset(kept, "--force").obj == {}
    nothing = leader.ctl("reset", "--data-dir", brisk.dir / "none", "--force")
    assert nothing.code == 1 and not (brisk.dir / "none").exists()
    nothing = leader.ctl("reset", "--data-dir", gone.dir, "--force")
    assert nothing.code == 1 and "there is no raftd store here" in nothing.message
    assert gone.conf.exists()


@needs_strace
def test_a_removed_node_with_a_slow_disk_stores_its_removal_before_it_stops(make_cluster):
    """Its status advises `reset`, which reads the disk. The removal waits behind the sync of the put."""
    cluster = make_cluster(3, options={**CALM, "raft.shutdown_transfer_timeout": "5s"}).formed()
    leader = cluster.leader()
    gone = cluster.others(leader)[0]
    with at_syncs(gone, "delay_enter=1000000", JOURNAL):
        leader.ok("put", "k", "v")
        leader.ok("remove-server", gone.id)
        wait_until(lambda: gone.status()["state"] == "removed", 15, "the node knows that it was removed")
        gone.stop()
    assert check(gone)["removed"] is True
    assert reset(gone).code == 0


def forgotten_by_force(node):
    answer = reset(node)
    assert answer.code == 6 and answer.error == "would_lose_quorum", answer
    assert "repeat the command with --force" in answer.message
    assert reset(node, "--force").code == 0
    assert check(node)["last_index"] == 0
    return answer


def test_damaged_data_can_still_be_reset(single):
    node = single[1]
    write(node, 20, "a")
    node.stop()
    damage(node.data / "log" / "data.mdb", b"a/7")
    mark = node.log_mark()
    node.start(wait=False)
    assert not node.wait_ready_or_ended() or "a log entry cannot be trusted" in node.logged_since(mark)
    if node.is_running():
        write(node, 20, "b")  # the start has dropped the earlier entries
        node.stop()
        damage(node.data / "log" / "data.mdb", b"b/8")
    else:
        node.wait_exit(expect=EXIT_DATA)
    forgotten_by_force(node)
    blank(node.data / "log" / "data.mdb")
    answer = forgotten_by_force(node)
    assert "the data is damaged" in answer.message, "not even its node id can be read"


# ---- Killed in the middle ----

CALLS = "mkdirat,symlinkat,unlinkat,fsync,fdatasync,pwrite64,pwritev,rename"


def killed_at(number, *words):
    """Run raftctl, and send SIGKILL at the call with this number that changes a file. True if it
    was killed."""
    done = subprocess.run(["strace", "-f", "-qq", "-o", "/dev/null", "-e",
                           f"inject={CALLS}:signal=KILL:when={number}", RAFTCTL, *map(str, words)],
                          check=False, capture_output=True, timeout=120,
                          env={**os.environ, "ASAN_OPTIONS": "detect_leaks=0"})
    return done.returncode != 0


def each_kill(words, prepare, judge):
    """Kill the command at its first call, its second, and so on, each time with a fresh copy, until
    it makes no further call."""
    for number in range(1, 200):
        prepare()
        if not killed_at(number, *words):
            assert number > 5, "the command changes files"
            return
        judge(number)
    raise AssertionError("the command makes too many calls")


def again(source, target):
    shutil.rmtree(target, ignore_errors=True)
    if source:
        shutil.copytree(source, target, symlinks=True)


def refuses_to_start(node):
    """True if raftd refuses to start because the directory is not finished. False if it starts."""
    mark = node.log_mark()
    node.start(wait=False)
    if node.wait_ready_or_ended():
        return False
    node.wait_exit(expect=EXIT_CONFIG)
    assert "was interrupted" in node.logged_since(mark)
    return True


@needs_strace
def test_a_reset_killed_anywhere_is_finished_by_the_next(single):
    node = single[1]
    write(node, 20, "a")
    node.stop()
    kept = node.dir / "kept"
    shutil.copytree(node.data, kept)
    stages = set()

    def judge(number):
        answer = node.ctl("check", "--data-dir", node.data)
        unfinished = (node.data / "UNFINISHED").is_symlink()
        stages.add(unfinished)
        if unfinished:
            assert answer.code == 1 and "unfinished reset" in answer.message, (number, answer)
            assert number % 5 or refuses_to_start(node)
        finished = reset(node) if unfinished else reset(node, "--force")
        assert finished.code == 0, (number, finished)
        fresh = check(node)
        assert fresh["node_id"] == 1 and fresh["last_index"] == 0 and fresh["term"] == 0
        assert sorted(os.listdir(node.data)) == ["LOCK", "log", "state"]

    each_kill(["reset", "--data-dir", node.data, "--force"], lambda: again(kept, node.data), judge)
    assert stages == {True, False}


@needs_strace
def test_a_restore_killed_anywhere_is_finished_by_the_next(single):
    node = single[1]
    done = write(node, 20, "a")
    file = single.dir / "backup"
    node.ok("backup", file)
    node.stop()
    words = ["restore", file, "--data-dir", node.data]

    def judge(number):
        answer = node.ctl("check", "--data-dir", node.data)
        assert answer.code == 1 or answer.obj["applied_index"] > 20, (number, answer)
        if (node.data / "UNFINISHED").is_symlink():
            assert "unfinished restore" in answer.message
            assert number % 5 or refuses_to_start(node)
        finished = node.ctl(*words)
        assert finished.code == 0 or (answer.code == 0 and finished.error == "not_empty"), (number, finished)
        assert check(node)["revision"] > 1_000_000_000
        assert not (node.data / "UNFINISHED").is_symlink()

    each_kill(words, lambda: again(None, node.data), judge)
    node.start()
    leads(node)
    assert data_of(node) == done


@pytest.mark.slow
@needs_strace
def test_a_recover_killed_anywhere_happened_or_did_not(brisk):
    node = brisk.others(brisk.leader())[0]
    brisk.settled()
    node.restart()  # the checkpoint of its stop raises the format
    done = write(node, 20, "a")
    brisk.settled()
    brisk.kill()
    before = check(node)
    kept = node.dir / "kept"
    shutil.copytree(node.data, kept)
    words = ["recover", "--data-dir", node.data, "--members", node.id, "--force", "--revision", 5000, "--term", 70]
    number = 0
    while True:
        number += 1
        again(kept, node.data)
        killed = killed_at(number, *words)
        found = check(node)
        if found["last_index"] == before["last_index"]:
            promised = {"term": 70, "vote": node.id, "journal_entries": 0, "format": 2}
            assert killed and found in (before, {**before, **promised})
        else:
            assert found["last_term"] == found["term"] == 70 and found["revision"] == 5000
            assert [m["id"] for m in found["members"]] == [node.id]
            assert leads(node.start())["revision"] == 5000 and data_of(node) == done
            node.stop()
        if not killed:
            break
        assert recover(node, node.id).code == 0
    assert number > 2
    node.start()
    leads(node)
    assert data_of(node) == done


# ---- The directory of the configuration ----

def test_restore_takes_the_node_from_its_configuration(single):
    single[1].ok("backup", single.dir / "b")
    node = single.add_node(7, start=False)
    node.write_conf()
    done = node.run("restore", single.dir / "b", "--config", node.conf, text=True)
    assert f"using {node.data}, the configured data directory of node 7" in done.stderr
    assert [(m["id"], m["address"]) for m in node.ok("check", "-c", node.conf)["members"]] == [(7, node.address)]
    assert node.ctl("check", "-c", node.conf, "--data-dir", single.dir / "none").code == 1, "--data-dir wins"
    assert "no configuration is needed" in node.ctl("reset", "-c", single.dir / "none").message
    node.options["node.data_dir"] = "data"
    node.write_conf()
    assert "is relative" in node.ctl("check", "-c", node.conf).message


def test_the_default_configuration_is_not_used_for_another_node(single):
    """/etc/raftd/raftd.conf is the node's, in a mount namespace of the command."""
    node, etc = single[1], single.dir / "etc"
    (etc / "raftd").mkdir(parents=True)
    shutil.copy(node.conf, etc / "raftd/raftd.conf")
    as_root = ["--map-root-user"] if os.geteuid() else []  # a chroot allows no user namespace
    private = ["unshare", *as_root, "--mount", "sh", "-c", 'mount --bind "$0" /etc && exec "$@"', etc]
    if subprocess.run([*private, "true"], capture_output=True, check=False).returncode:
        pytest.skip("needs a mount namespace")
    node.ok("backup", single.dir / "b")
    node.stop()
    before, other = snapshot(node.data), single.dir / "other.sock"

    def run(*words, socket=""):
        return subprocess.run([*private, RAFTCTL, *words], env={**os.environ, "RAFTCTL_SOCKET": str(socket)},
                              capture_output=True, text=True, check=False, timeout=60)

    for words in (["check"], ["reset", "--force"], ["recover", "--members", "1", "--force"],
                  ["restore", single.dir / "b"]):
        for done in (run(*words, socket=other), run(*words, "--socket", other)):
            assert done.returncode == 2 and f"names {other}, but the node of /etc/raftd/raftd.conf" in done.stderr, done
    assert snapshot(node.data) == before
    assert run("check", socket=node.sock).returncode == 0
    assert run("reset", "--force").stdout.startswith(f"{node.data}: empty")


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_root_restores_for_the_user_raftd(single):
    """That user exists in a mount namespace of the command."""
    node, passwd = single[1], single.dir / "passwd"
    passwd.write_text("raftd:x:4321:4321::/:/bin/false\n")
    private = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/passwd && exec "$@"', passwd]
    if subprocess.run([*private, "true"], capture_output=True, check=False).returncode:
        pytest.skip("needs a mount namespace")
    node.ok("backup", single.dir / "b")
    node.stop()
    assert "move it away" in node.ctl("restore", single.dir / "b", "-c", node.conf, prefix=private).message
    assert node.data.stat().st_uid == 0
    shutil.rmtree(node.data)
    for directory in (single.dir, node.dir):
        directory.chmod(0o755)
    node.ok("restore", single.dir / "b", "-c", node.conf, prefix=private)
    assert {path.stat().st_uid for path in (node.data, *node.data.rglob("*"))} == {4321}
