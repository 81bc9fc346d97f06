"""raftctl maintain. tests/unit/raftctl/maintain/rules has the decisions, and tests/systemd real reboots."""
import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys

import pytest
from exec_jobs import Scanner, on_sigterm
from harness import AFTER_WRITES, BUILD, CALM, RAFTCTL, wait_until
from lock_jobs import until_file
from nobody import as_nobody
from maintenance import (KEY, USUAL_PROOF, Command, add_check, boot, holder, is_drained, is_untouched, line, maintain,
                         record)
from offline import recover, restored
from proxy import behind_proxies
from releases import change_to, use_build
from restarted import Unit
from views import leader_of, metrics

RESTARTS = ("sh", "-c", 'while "$@"; [ $? = 75 ]; do :; done', "sh")  # after a move, as under systemd
NEEDED = "waiting: the quorum needs this member"


@pytest.fixture(name="serve")
def _serve(start, tmp_path):
    """Runs the service db on these nodes. The first one holds it. The file ready-ID is its --ready."""
    def serve(*nodes, script="exec sleep 1d"):
        copies = []
        for node in nodes:
            ready, file = tmp_path / f"ready-{node.id}", tmp_path / f"{node.id}.conf"
            ready.touch()
            file.write_text(f"ttl = 1h\ngrace = 1h\ncheck-interval = 100ms\nready = test -e {ready}\n")
            copies.append(start(node, "--config", file, name="db", command=("sh", "-c", script), prefix=RESTARTS))
            wait_until(lambda: node.id in line(node), 30, f"n{node.id} is in the line")
        return copies
    return serve


@pytest.mark.smoke
def test_all_members_at_once_take_turns(trio, serve, tmp_path):
    serve(*trio)
    log = tmp_path / "log"
    work = f"echo begin >>{log}; {until_file(tmp_path / 'go')}; echo end >>{log}"
    commands = {node.id: maintain(node, "--", "sh", "-c", work) for node in trio}
    wait_until(log.exists, 30, "the first one works")
    first = trio[holder(trio[1])]
    assert first.id not in line(first) and trio.leader() is not first
    for node in trio.others(first):
        commands[node.id].says(f"waiting: n{first.id} is in maintenance, for ")
    (tmp_path / "go").touch()
    for command in commands.values():
        command.ends(0, "this member is back after")
    assert log.read_text().split() == ["begin", "end"] * 3 and "db: moved to n" in commands[1].text
    assert all(map(is_untouched, trio)) and sorted(line(first)) == [1, 2, 3] and first.ctl("get", KEY).code == 7


def test_it_waits_for_the_end_of_a_pause(trio, serve):
    one, two, _ = trio
    serve(*trio)
    two.ok("pause", "db")
    waits = maintain(one, "--", "true").says("is paused on n1")
    assert is_untouched(one)
    maintain(two, "--", "true").ends(0, "this member is back after")
    two.run("resume", "db")
    waits.ends(0, "db: moved to n")


def test_a_reboot_waits_for_the_repair_of_a_stopped_service(trio, serve):
    one, two, _ = trio
    serve(one, two)
    two.ok("pause", "db", "--stop")
    maintain(one, "--reboot", "--dry-run").ends(1, "db is paused")
    maintain(two, "--reboot", "--dry-run").ends(0)
    maintain(one, "--", "true").ends(0, "this member is back after")  # that may be the repair
    waits = maintain(one, "--reboot").says("db is paused, so a reboot could interrupt its repair")
    assert is_untouched(one)
    two.run("resume", "db")
    waits.ends(0, "after the boot")


@pytest.mark.parametrize("words", [(), ("--stop",)])
def test_a_pause_that_begins_meanwhile_does_not_keep_the_permit(trio, serve, words):
    one, two, _ = trio
    serve(*trio)
    maintain(two, "--", *two.command("pause", "db", *words)).ends(0, "this member is back after")
    assert is_untouched(two) and one.ctl("get", KEY).code == 7


def test_work_by_hand_is_shown_everywhere_until_undrain(trio):
    one, two, _ = trio
    assert json.loads(maintain(one, "--json", "-q").ends().text) == {"maintenance": "open"}
    boot(one).ends()
    assert holder(two) == 1 and is_drained(one) and metrics(two)["raftd_maintenance_seconds"] > 0
    for view in ("status", "top"):
        assert "\npermit    n1 is in maintenance, for " in two.run(view, text=True).stdout
    assert two.run("health").returncode == 0
    maintain(two, "--force", "--wait-timeout", "0", "--", "true").ends(124, "nothing has changed: n1 is in maintenance")
    assert is_untouched(two)
    Command(two, "drain").ends(0, "n1 is in maintenance")
    Command(two, "undrain").ends(0, "n1 is in maintenance")
    assert holder(two) == 1
    Command(one, "undrain").ends(0, "the maintenance has ended")
    assert is_untouched(one) and holder(two) is None and metrics(two)["raftd_maintenance_seconds"] == 0


@pytest.mark.parametrize("words, status, said", [
    (["--check", "true"], 125, "--check needs a command"), (["--release", "n1", "--reboot"], 125, "no other option"),
    (["--clean-up", "--", "true"], 125, "no command"), (["--wait-timeout", "soon"], 125, "not a duration"),
    (["--", "/no/such"], 127, "cannot run /no/such"), (["--", "/"], 126, "cannot run /"),
    (["--force", "true", "--reboot"], 125, "unexpected argument 'true': put the options first, then --"),
    (["--release", "n9"], 125, "'n9' is no member"), (["--", "true"], 125, "fewer than three voters")])
def test_bad_input_changes_nothing(node, words, status, said):
    maintain(node, *words).ends(status, said)
    assert is_untouched(node)


@pytest.mark.parametrize("proof", ["0", "5001ms", "soon"])
def test_a_bad_time_for_the_proof_changes_nothing(node, proof):
    maintain(node, "--force", proof=proof).ends(125, f"RAFTCTL_MAINTAIN_PROOF is '{proof}': give a duration from 1ms")
    assert is_untouched(node)


def test_a_foreign_value_and_a_record_that_others_can_write_are_refused(node):
    node.ok("put", KEY, "mine")
    maintain(node, "--force").ends(125, "is no permit")
    node.ok("del", KEY)
    maintain(node, "--force", "--reboot").ends()
    record(node).chmod(0o666)
    boot(node).ends(125, "others can write it")
    record(node).chmod(0o600)
    record(node).write_text("{")
    maintain(node, "--force").ends(125, "is corrupt")
    Command(node, "undrain").ends()
    assert is_untouched(node)


def test_only_root_can_run_it(node):
    maintain(node, "--force").ends()
    user = [*as_nobody(), "env", f"RAFTCTL_MAINTAIN_DIR={record(node).parent}"]
    done = subprocess.run([*user, RAFTCTL, "-s", node.sock, "maintain"],
                          capture_output=True, text=True, check=False, timeout=60)
    assert done.returncode == 125 and "only root can run this command" in done.stderr
    assert "Allowed for root" not in node.run("help", "maintain", text=True).stdout


@pytest.mark.parametrize("words", [("--", "true"), ("--reboot",)])
def test_a_command_leaves_work_by_hand_open(node, words):
    maintain(node, "--force").ends()
    maintain(node, "--force", *words).ends(0, "begun by hand, so it stays open until raftctl undrain")
    boot(node).ends()
    assert holder(node) == node.id and is_drained(node)
    Command(node, "undrain").ends(0, "the maintenance has ended")
    maintain(node, "--force", "--", "true").ends(0, "this member is back")


def test_a_released_member_stays_drained(trio, serve):
    one, two, three = trio
    serve(*trio)
    maintain(one).ends()
    waiting = maintain(two, "--", "true").says("n1 is in maintenance")
    maintain(three, "--release", "n1").ends(0, "other members go only with --force").says("n1 still answers")
    waiting.says("waiting: n1 was in maintenance, and is still drained").kill()
    assert "undrain" not in waiting.text
    maintain(two, "--force", "--", "true").ends(0, "this member is back")


def test_force_says_that_a_paused_lock_stays_down(node, serve):
    serve(node)
    node.ok("pause", "db")
    maintain(node, "--force", "--", "true").ends(0, "db is paused on this member")


# ---- The quorum ----

def test_a_voter_that_has_just_died_stops_the_others(trio, tmp_path):
    """The leader still reports that it answers."""
    leader = trio.leader()
    dead, voter = trio.others(leader)
    dead.pause()
    command = maintain(voter, "--timeout", AFTER_WRITES, "--", "touch", tmp_path / "ran").says(NEEDED)
    assert not (tmp_path / "ran").exists()
    dead.resume()
    command.ends()


def test_of_five_voters_one_may_be_dead_and_another_may_fail_meanwhile(make_cluster):
    cluster = make_cluster(5, options=CALM).formed()
    leader = cluster.leader()
    dead, first, failing, last = cluster.others(leader)
    dead.kill()
    maintain(first, "--", "true").ends()
    dead.start()
    maintain(first).ends()
    first.stop()
    failing.kill()
    leader.ok("put", "k", "v")
    maintain(last, "--release", first.id).ends(0, "no longer has the permit")
    maintain(last).says(NEEDED).kill()


def test_three_voters_lose_the_quorum_if_another_fails_and_undrain_says_so(brisk):
    one, two, three = brisk
    maintain(one).ends()
    two.kill()
    three.kill()
    wait_until(lambda: one.ctl("list", timeout="300ms").code, 30, "there is no quorum")
    Command(one, "undrain", "--timeout", "1s").ends(0, "the permit stays")
    assert not is_drained(one)
    two.start()
    brisk.leader()
    Command(one, "undrain").ends(0, "the maintenance has ended")


def test_a_learner_always_passes_and_a_dead_one_blocks_nothing(make_cluster):
    cluster = make_cluster(4, options=CALM).formed()
    leader = cluster.leader()
    voter, other, learner = cluster.others(leader)
    leader.ok("demote", learner.id)
    learner.kill()
    maintain(voter, "--", "true").ends()
    learner.start()
    other.kill()
    maintain(learner, "--", "true").ends()


def test_a_member_whose_raftd_is_down_gets_no_permit(trio):
    trio[1].stop()
    maintain(trio[1], "--force", "--wait-timeout", "0").ends(124, "not in touch with the cluster")
    assert holder(trio[2]) is None and not record(trio[1]).exists()


def test_only_a_member_with_a_missing_link_can_go(make_cluster):
    cluster = make_cluster(3)
    proxies = behind_proxies(cluster)
    try:
        leader = leader_of(cluster.formed())
        walled, other = cluster.others(leader)
        wait_until(lambda: leader.run("health").returncode == 0, 30, "the cluster is healthy")
        proxies[other.id].cut(walled.id)
        wait_until(lambda: b"cannot reach" in leader.run("health").stdout, 30, "the link is missed")
        waiting = maintain(leader, "--", "true").says(NEEDED).says("cannot reach")
        maintain(walled).ends()
        proxies[other.id].cut_from = None
        Command(walled, "undrain").ends()
        waiting.ends()
    finally:
        for proxy in proxies.values():
            proxy.close()


# ---- Locks ----

def test_two_servers_and_a_voter_without_a_lock(trio, serve, tmp_path):
    one, two, three = trio
    serve(one)
    waiting = maintain(one, "--", "true").says("waiting: db: cannot move")
    maintain(one).ends(125, "another raftctl maintain runs").says("raftd-reboot")
    maintain(three, "--", "true").ends()
    assert line(one) == [1] and is_untouched(one)
    serve(two)
    waiting.ends(0, "db: moved to n2")
    for command in [maintain(node, "--", "true") for node in trio]:
        command.ends()
    assert sorted(line(one)) == [1, 2]


def test_stop_services_goes_without_a_standby_but_keeps_the_standing_checks(trio, serve):
    node = leader_of(trio)
    serve(node)
    with contextlib.closing(Unit(node, "billing")) as billing:
        billing.runs()
        check = add_check(node, "echo not in sync; exit 1")
        maintain(node, "--stop-services", "--wait-timeout", "0", "--", "true").ends(124, "not in sync")
        check.unlink()
        node.ok("pause", "db")
        maintain(node, "--stop-services", "--wait-timeout", "0", "--", "true").ends(124, "paused")
        node.ok("resume", "db")
        maintain(node, "--stop-services", "--dry-run").ends(0, "would warn: db: ")
        command = maintain(node, "--stop-services", "--", "true").ends(0, "this member is back")
        assert "so the service stops" in command.text and "billing would run nowhere" in command.text
        assert line(node) == [node.id] and is_untouched(node)


def test_a_single_voter_needs_no_force(node, serve):
    serve(node)
    with contextlib.closing(Unit(node, "billing")) as billing:
        billing.runs()
        maintain(node, "--few-voters", "--stop-services", "--", "true").ends(0, "this member is back")


def test_force_goes_without_a_standby(node, serve):
    serve(node)
    maintain(node, "--force", "--", "true").ends(0, "this member is back")
    assert line(node) == [node.id]


def test_broken_standbys_bring_the_lock_back(trio, serve, start):
    one = trio[1]
    serve(one)
    for node in trio.others(one):
        start(node, "--ttl", "1h", "--check", "true", "--check-start", "1h", name="db", command=("false",))
    wait_until(lambda: len(line(one)) == 3, 30, "all are in the line")
    failed = maintain(one, "--reboot", proof=USUAL_PROOF).ends(125, "no standby has kept db")
    wait_until(lambda: line(one) == [1], 30, "the lock is back")
    assert is_untouched(one) and "running" not in failed.text


def test_standbys_that_fail_slowly_and_in_turns_bring_the_lock_back(trio, serve, start, tmp_path):
    one = trio[1]
    serve(one)
    (tmp_path / "empty").touch()
    for node in trio.others(one):
        start(node, "--config", tmp_path / "empty", "--ttl", "1h", "--check", "false", "--check-start", "3s",
              "--check-interval", "100ms", name="db", command=("sleep", "1d"),
              prefix=("sh", "-c", 'while :; do "$@"; done', "sh"))
    wait_until(lambda: len(line(one)) == 3, 30, "all are in the line")
    failed = maintain(one, "--reboot", "--timeout", "1m", proof=USUAL_PROOF).ends(125, "no standby has kept db")
    assert not is_drained(one) and line(one)[0] == 1 and "may still be down" not in failed.text


def test_a_repeated_command_notices_a_lock_that_was_lost_meanwhile(trio, serve):
    one, two, _ = trio
    _, standby = serve(one, two)
    maintain(one).ends()
    os.killpg(standby.pid, signal.SIGTERM)
    wait_until(lambda: not line(one) and "drained" in str(one.ok("locks")), 30, "the lock is free")
    maintain(one, "--", "true").ends(125, "no standby has kept db")
    wait_until(lambda: line(one) == [1], 30, "the lock is back")


def test_the_permit_stays_until_the_check_and_ready_pass(trio, serve, tmp_path):
    one, two, _ = trio
    copies = serve(one, two)
    command = maintain(one, "--check", f"echo first; cat {tmp_path}/well", "--", "rm", tmp_path / "ready-1")
    command.says('waiting: --check fails: exit status 1, "cat: ')
    assert is_drained(one)
    (tmp_path / "well").touch()
    command.says("waiting: this member is not back in the queue of db: --ready fails")
    assert holder(two) == 1 and not is_drained(one)
    (tmp_path / "ready-1").touch()
    command.ends(0, "this member is back")
    removed = maintain(two, "--", "sh", "-c", f"kill -TERM -{copies[1].pid}; {until_file(tmp_path / 'gone')}")
    removed.says("running sh")
    wait_until(lambda: not any(Scanner({copies[1].mark}).scan()), 30, "the candidate has ended")
    (tmp_path / "gone").touch()
    removed.says("queue of db: no candidate runs here")
    Command(two, "undrain").ends(0, "not back in the queue of db: no candidate runs here")
    removed.ends(0, "another command has ended the maintenance")


def test_a_plain_drain_counts_and_stays(trio, serve):
    one, two, _ = trio
    serve(*trio)
    one.ok("drain")
    wait_until(lambda: "drained" in str(two.ok("locks")), 30, "the candidate says so")
    waiting = maintain(two, "--", "true").says("waiting: n1 is drained")
    maintain(one, "--", "true").ends(0, "It stays drained")
    one.ok("undrain")
    waiting.ends()


# ---- Kills, failures and boots ----

@pytest.mark.parametrize("step", ["its holder is stopping", "running sh", "--check fails"])
def test_a_killed_command_is_repeated(trio, serve, tmp_path, step):
    one, two, _ = trio
    go = tmp_path / "go"
    stop = until_file(go) if step == "its holder is stopping" else ":"
    serve(one, two, script=on_sigterm(f"{stop}; exit"))
    work = until_file(go) if step == "running sh" else ":"
    words = ("--check", f"test -e {go}", "--", "sh", "-c", work)
    maintain(one, *words).says(step).kill()
    waiting = maintain(two, "--", "true").says("waiting: n1 is in maintenance")
    go.touch()
    maintain(one, *words).ends(0, "this member is back")
    waiting.ends()
    assert is_untouched(one)


@pytest.mark.parametrize("is_killed", [False, True])
def test_nothing_ends_or_repeats_a_command_that_runs(node, tmp_path, is_killed):
    first = maintain(node, "--force", "--", "sh", "-c", f"echo works $$; {until_file(tmp_path / 'go')}")
    wait_until(lambda: "\nworks " in first.text, 30, "the command runs")
    runs = f"still runs here: sh, process {first.text.split()[-1]}. "
    try:
        if is_killed:
            first.process.kill()
            first.ends(-signal.SIGKILL)
            maintain(node, "--force", "--", "true").ends(125, runs)
        Command(node, "undrain").ends(1, runs)
        assert holder(node) == node.id and is_drained(node)
    finally:
        (tmp_path / "go").touch()
    wait_until(lambda: Command(node, "undrain").process.wait(60) == 0, 30, "the command has ended")
    assert holder(node) is None


@pytest.mark.parametrize("number, around",
                         [(signal.SIGHUP, "exec {}"), (signal.SIGINT, "exec {}"), (signal.SIGTERM, "{}; :")])
def test_a_signal_reaches_the_command_and_counts_as_its_failure(node, tmp_path, number, around):
    work, go = tmp_path / "work", tmp_path / "go"
    work.write_text(f"trap 'echo stops; {until_file(go)}; exit 0' HUP INT TERM; echo works; {until_file(go)}")
    command = maintain(node, "--force", "--reboot", "--", "sh", "-c", around.format(f"sh {work}")).says("works\n")
    try:
        command.process.send_signal(number)
        command.says("stops\n")
        Command(node, "undrain").ends(1, "still runs")
        assert command.process.poll() is None
    finally:
        go.touch()
    command.ends(-number, "so this member stays drained. No other member can go until")
    boot(node).ends()
    assert holder(node) == node.id and not (node.dir / "fakes/calls").exists()


def test_a_signal_during_the_check_says_what_stays(node, tmp_path):
    check = f"touch {tmp_path}/checks; sleep 100"
    command = maintain(node, "--force", "--timeout", "1h", "--check", check, "--", "true")
    wait_until((tmp_path / "checks").exists, 30, "the check runs")
    command.process.send_signal(signal.SIGINT)
    command.ends(-signal.SIGINT, "so it stays drained. No other member can go until")


def test_a_signal_during_the_moves_changes_nothing(trio, serve, tmp_path):
    serve(*trio, script=on_sigterm(f"{until_file(tmp_path / 'go')}; exit"))
    command = maintain(trio[1], "--reboot").says("its holder is stopping")
    command.process.terminate()
    command.ends(-signal.SIGTERM, "interrupted")
    assert is_untouched(trio[1])


def test_a_failed_command_keeps_the_permit_and_does_not_reboot(trio):
    one = trio[1]
    maintain(one, "--reboot", "--", "sh", "-c", "exit 3").ends(3, "stays drained")
    boot(one).ends()
    assert holder(one) == 1 and is_drained(one) and not (one.dir / "fakes/calls").exists()
    maintain(one, "--", "true").ends()
    assert is_untouched(one)


@pytest.mark.parametrize("how", ["--reboot", "echo stopping >system", "echo b true >logind", "power cut"])
def test_the_next_boot_ends_it(trio, serve, tmp_path, how):
    one, two, _ = trio
    serve(one, two)
    check = ("--check", f"test -e {tmp_path}/well")
    if how == "power cut":
        maintain(one, *check, "--", "sleep", "1d").says("running sleep").kill()
    else:
        words = [how] if how == "--reboot" else ["--", "sh", "-c", f"cd {one.dir}/fakes; {how}"]
        maintain(one, *check, *words).ends(0, "after the boot")
    assert (one.dir / "fakes/calls").exists() == (how == "--reboot")
    maintain(one, "--clean-up").ends()
    one.kill()
    waiting = maintain(two, "--", "true").says("waiting: n1 is in maintenance")
    booted = boot(one).says("not in touch")
    one.start()
    booted.says("--check fails")
    (tmp_path / "well").touch()
    booted.ends(0, "this member is back")
    waiting.ends()


def test_a_shutdown_is_seen_although_it_signals_the_question_about_it(node):
    """systemd also sends SIGTERM to the processes that appear while it stops a unit."""
    signalled = "#!/bin/sh\nkill -TERM 0\necho stopping\n"
    command = ("sh", "-c", 'printf %s "$0" >"$1"', signalled, node.dir / "fakes/systemctl")
    maintain(node, "--force", "--", *command).ends(0, "after the boot")
    assert holder(node) == node.id


def test_a_reboot_by_a_foreign_timer_is_not_seen(trio):
    """So the help has to say it."""
    maintain(trio[1], "--", "systemctl", "start", "later.timer").ends(0, "this member is back")
    assert "A reboot needs --reboot" in " ".join(trio[1].run("help", "maintain", text=True).stdout.split())


# ---- Void permits ----

def test_the_permit_of_a_removed_member_is_void(make_cluster):
    cluster = make_cluster(4, options=CALM).formed()
    gone, two, *_ = cluster
    maintain(gone).ends()
    maintain(two, "--release", "n3").ends(125, "n3 does not have the permit: n1 is")
    waiting = maintain(two, "--", "true").says("n1 is in maintenance")
    two.ok("remove-server", gone.id)
    waiting.ends()
    two.ok("put", KEY, f"member=3 store={'a' * 32} since_ms=1")
    assert holder(two) is None
    maintain(two, "--", "true").ends()


def test_restore_and_recover_delete_the_permit(node, tmp_path):
    maintain(node, "--force").ends()
    node.ok("backup", tmp_path / "backup")
    node.stop()
    assert recover(node, 1).code == 0
    assert node.start().ctl("get", KEY).code == 7
    node.stop()
    assert restored(node.cluster, tmp_path / "backup")[0].start().ctl("get", KEY).code == 7


# ---- The previous release ----

@pytest.mark.upgrade
def test_it_upgrades_a_cluster_of_the_previous_release(make_cluster, old, serve, tmp_path):
    cluster = make_cluster(3, options=CALM)
    use_build(cluster, old)
    serve(*cluster.formed())
    commands = {node: maintain(node, "--", "sh", "-c", until_file(tmp_path / f"new-{node.id}")) for node in cluster}
    while commands:
        working = wait_until(lambda: [node for node in commands if "running sh" in commands[node].text], 60, "a turn")
        assert len(working) == 1
        change_to(working[0], BUILD)
        (tmp_path / f"new-{working[0].id}").touch()
        commands.pop(working[0]).ends()
    assert all(map(is_untouched, cluster)) and sorted(line(cluster[1])) == [1, 2, 3]


def test_a_socket_that_ssh_forwards_is_refused(single, tmp_path):
    """The member would be drained, and the command would run on another machine."""
    ssh, forwarded = shutil.copy(os.path.realpath(sys.executable), tmp_path / "ssh"), tmp_path / "forwarded"
    listen = f"import socket; s = socket.socket(1); s.bind('{forwarded}'); s.listen(); print(flush=True); input()"
    with subprocess.Popen([ssh, "-c", listen], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as tunnel:
        tunnel.stdout.readline()
        for words in ["--dry-run"], ["--", "touch", tmp_path / "ran"]:
            Command(single[1], "-s", forwarded, "maintain", *words).ends(125, "is forwarded by ssh")
        tunnel.communicate(b"\n")
    assert not (tmp_path / "ran").exists()
