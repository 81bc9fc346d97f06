"""What planned steps do to each kind of application. tests/apps has the same with Patroni and LavinMQ."""
import contextlib
import fcntl
import json
import signal
import subprocess
import sys
import threading

import pytest
from admin_socket import relayed
from exec_jobs import Exec
from gateway import Client, b64
from harness import AFTER_WRITES, RAFTCTL, wait_until
from lock_jobs import LONG, holding, until_file, waiting
from maintenance import (KEY, USUAL_PROOF, Command, add_check, boot, environment, holder, is_drained, is_untouched,
                         line, maintain, record)
from viewing import SERVICE, STOPPING, STUCK, as_contestant, noted

ALWAYS = ("sh", "-c", 'while :; do "$@"; done', "sh")  # as Restart=always
AT_ONCE = ("--wait-timeout", "0")
NAMED = ("--name", "app")


def queue_up(nodes, begin):
    for node in nodes:
        begin(node)
        wait_until(lambda: node.id in line(node), 30, f"n{node.id} is in the line")


def fences(node):
    node.ok("list")
    return {lock["name"]: lock["fence"] for lock in node.ok("locks")["locks"] if not lock.get("stopping")}


def members(node):
    return {member["id"] for member in node.status()["members"] if member["role"] == "voter"}


# ---- A bad upgrade ----

@pytest.mark.slow
def test_the_last_good_host_keeps_a_service_that_dies_after_its_start(trio, start, tmp_path):
    script = f"test -e {tmp_path}/broken-$0 || exec sleep 1d; sleep 1; exit 1"
    queue_up(trio, lambda node: start(node, command=("sh", "-c", script, str(node.id)), prefix=ALWAYS))
    commands = {node.id: maintain(node, "--", "touch", tmp_path / f"broken-{node.id}", proof=USUAL_PROOF)
                for node in trio}
    wait_until(lambda: all(each.process.poll() is not None for each in commands.values()), 180, "all have ended")
    (good,) = (node for node in trio if not (tmp_path / f"broken-{node.id}").exists())
    commands[good.id].ends(125, "no standby has kept m")
    wait_until(lambda: line(good)[:1] == [good.id], 60, "the good host has the lock")


@pytest.mark.slow
def test_a_second_attempt_does_not_trust_the_next_holder_either(trio, start):
    one = trio[1]
    queue_up(trio, lambda node: start(node, command=("sh", "-c", "exec sleep 1d" if node is one else "sleep 1; exit 1"),
                                      prefix=ALWAYS))
    first = maintain(one, "--", "true", proof=USUAL_PROOF).says("has to last for 5s on n")
    first.process.terminate()
    first.process.wait(60)
    wait_until(lambda: one.id in line(one), 30, "the good host is in the line again")
    assert "running" not in maintain(one, "--", "true", proof=USUAL_PROOF).ends(125, "no standby has kept m").text


@pytest.mark.slow
def test_the_last_good_host_keeps_the_leadership_for_its_exec(trio, tmp_path):
    good = trio.leader()
    script = f"test $RAFTD_NODE_ID = {good.id} && exec sleep 1d; sleep 0.5; exit 1"
    restarts = ("sh", "-c", 'while :; do "$@"; sleep 1; done', "sh")
    with contextlib.ExitStack() as execs:
        execs.enter_context(Exec(good, "sh", "-c", script, options=NAMED, prefix=restarts)).running()
        for node in trio.others(good):
            execs.enter_context(Exec(node, "sh", "-c", script, options=NAMED, prefix=restarts))
        wait_until(lambda: all(member["exec"] for member in good.status()["members"]), 30, "each exec is there")
        command = maintain(good, "--timeout", "1m", "--", "touch", tmp_path / "ran", proof=USUAL_PROOF)
        command.ends(125, "so this member leads again")
        assert trio.leader() is good and is_untouched(good)
        assert not (tmp_path / "ran").exists()


def test_a_next_holder_that_finishes_its_work_is_no_failure(trio, start):
    holding(start(trio[1]))
    waiting(start(trio[2], command=("sleep", "1")))
    maintain(trio[1], "--", "true", proof=USUAL_PROOF).ends(0, "this member is back")


@pytest.mark.parametrize("interval, first", [("1h", 2), ("100ms", 1)])
def test_a_host_whose_check_now_fails_is_not_back(trio, start, tmp_path, interval, first):
    """As in the recipe for a proxy: it runs on all hosts, and each host checks its own."""
    def begin(node):
        file = tmp_path / f"{node.id}.conf"
        file.write_text(f"ttl = 1h\ncheck-interval = {interval}\ncheck-timeout = 1m\nnotify = true\n"
                        f"check = test ! -e {tmp_path}/broken-{node.id}\n")
        start(node, "--config", file, command=())
    queue_up(trio, begin)
    wait_until(lambda: line(trio[first]) and not trio[first].ok("locks")["locks"][0].get("unready"), 30, "all pass")
    broken = maintain(trio[first], "--", "touch", tmp_path / f"broken-{first}").says("this member is not fit for m")
    maintain(trio[3], *AT_ONCE, "--", "true").ends(124, f"n{first} is in maintenance")
    Command(trio[first], "undrain").ends(0, "not fit for m")
    broken.ends(0, "another command has ended")


def test_it_says_to_start_a_raftd_that_is_down(trio, tmp_path):
    command = maintain(trio[1], "--", "sh", "-c", f"{until_file(tmp_path / 'go')}; exit 1").says("running sh")
    trio[1].stop()
    (tmp_path / "go").touch()
    command.ends(1, "First start raftd")
    assert "drain --force" not in maintain(trio[1], *AT_ONCE, "--", "true").ends(124).text


def test_a_hand_over_to_this_member_is_awaited(trio, tmp_path):
    leader = trio.leader()
    target = trio.others(leader)[0]
    with Exec(leader, "sh", "-c", f"trap '' TERM; touch {tmp_path}/runs; exec sleep 1d", options=("--grace", "1h")):
        wait_until((tmp_path / "runs").exists, 30, "the trap is set")
        leader.ok("transfer", target.id, "--no-wait", timeout="1m")
        maintain(target, "--timeout", "1m", "--", "true").ends(0, "this member no longer leads")


@pytest.mark.parametrize("command", ["demote", "remove-server"])
def test_a_refused_step_leaves_the_leadership_alone(make_cluster, command):
    """The voter has just died, so it still looks able."""
    cluster = make_cluster(3, options={"raft.election_timeout": "2s"}).formed()
    leader = cluster.leader()
    dead, term = cluster.others(leader)[0], leader.status()["term"]
    dead.pause()
    Command(leader, command, leader.id, "--timeout", "1m").ends(6, f"n{dead.id} does not answer")
    assert leader.status()["term"] == term
    dead.kill()


# ---- Other clients ----

def test_a_client_that_cannot_be_asked_needs_a_contestant_elsewhere(api_trio, start):
    one, two, _ = api_trio
    holding(start(one))
    waiting(start(two))
    with Client(one.api) as client:
        client.ok("/v1/locks/broker?ttl=1h")
    before = fences(one)
    maintain(one, *AT_ONCE).ends(124, "broker: no candidate on another member could take over")
    assert fences(one) == before
    maintain(one, "--force", "--", "true").ends(0, "continuing because of --force: broker: no candidate")
    noted(two, "broker", 0)
    for node in (one, two):
        maintain(node, "--force" if node is two else "-q", "--", "true").ends()


@pytest.mark.slow
def test_a_key_with_a_lease_has_to_return_and_last(trio):
    def says_while_renewing(lease, words):
        wait_until(lambda: one.ok("renew-lease", lease) and words in command.text, 60, words, 0.5)

    one, two, _ = trio
    two.ok("put", "app/old", "v", "--ttl", "100s")
    maintain(one, "--reboot").ends(0, "no check says whether its data is in sync")
    command = boot(one).says("a key with a lease under 'app/' is missing")
    new = two.ok("put", "app/new", "v", "--ttl", "15s")["lease"]
    says_while_renewing(new, "has a new lease, which has not lasted")
    assert holder(two) == 1
    says_while_renewing(new, "this member is back")


def test_an_exec_has_to_wait_there_again(trio):
    def has_exec():
        return next(member["exec"] for member in node.status()["members"] if member["id"] == node.id)

    node = trio.others(trio.leader())[0]
    with Exec(trio.leader(), "sleep", "1d", options=NAMED) as first:
        first.running()
        with Exec(node, "sleep", "1d", options=NAMED):
            wait_until(has_exec, 30, "the exec waits")
            maintain(node, "--reboot").ends()
        wait_until(lambda: not has_exec(), 30, "the exec has ended")
        command = boot(node).says("app ran here before")
        with Exec(node, "sleep", "1d", options=NAMED):
            command.ends(0, "this member is back")


def test_a_job_is_awaited_within_the_limit_and_before_a_lock_moves(trio, start, tmp_path):
    one, two, _ = trio
    holding(start(one))
    waiting(start(two))
    job = Command(one, "once", "job", "--every", "1000h", "--ttl", "1h", "--", "sh", "-c", until_file(tmp_path / "end"))
    wait_until(lambda: one.ctl("once", "job").obj.get("state") == "running", 30, "the job runs")
    before = fences(one)
    maintain(one, "--wait-timeout", "2s", "--", "true").ends(124, "job: its job still runs")
    assert fences(one) == before and is_untouched(one)
    command = maintain(one, "--force", "--", "true").says("waiting: job: its job still runs")
    (tmp_path / "end").touch()
    job.ends()
    command.ends()


# ---- The host ----

@pytest.mark.smoke
def test_standing_checks_run_before_and_after(trio, tmp_path):
    one = trio[1]
    check = add_check(one, f"cat {tmp_path}/$1")
    command = maintain(one, "--reboot").says(f"waiting: the check {check} fails: exit status 1")
    assert is_untouched(one)
    (tmp_path / "before").touch()
    command.ends()
    booted = boot(one).says("after: No such file")
    assert holder(one) == 1
    (tmp_path / "after").touch()
    booted.ends(0, "this member is back")
    check.chmod(0o644)
    maintain(one, *AT_ONCE).ends(124, "is not executable")
    maintain(one, "--force").ends(0, "continuing because of --force: the check")


def test_a_standing_check_that_cannot_be_found_fails(node, tmp_path):
    def obstacles():
        return maintain(node, "--force", "--dry-run").ends().text

    checks = add_check(node, "true").parent
    (checks / "replica").symlink_to(tmp_path / "moved")
    assert "replica is a link to nothing" in obstacles()
    checks.rename(tmp_path / "checks")
    checks.symlink_to(tmp_path / "moved")
    assert "is no directory that this user can read" in obstacles()


def test_the_limit_ends_a_check_that_hangs(trio):
    check = add_check(trio[1], "exec sleep 1d")
    maintain(trio[1], "--timeout", "1h", "--wait-timeout", "1s").ends(124)
    maintain(trio[1], "--timeout", "1h").says(f"waiting: the check {check} has not ended").kill()


def test_the_limit_ends_the_wait_for_a_quorum(trio):
    for node in trio.others(trio[1]):
        node.kill()
    wait_until(lambda: trio[1].ctl("list", timeout="300ms").code, 30, "there is no quorum")
    maintain(trio[1], "--timeout", "1h", "--wait-timeout", "1s").ends(124, "not in touch with the cluster")
    maintain(trio[1], "--timeout", "1h").says("waiting: this member is not in touch with the cluster").kill()


def test_a_check_is_not_blamed_for_a_signal(trio, tmp_path):
    add_check(trio[1], f"touch {tmp_path}/runs; exec sleep 1d")
    command = maintain(trio[1], "--timeout", "1h")
    wait_until((tmp_path / "runs").exists, 60, "the check runs")
    command.process.terminate()
    assert "fails" not in command.ends(-signal.SIGTERM, "interrupted").text


@pytest.mark.parametrize("begins", ["before", "during the command"])
def test_a_reboot_waits_for_the_package_manager(trio, tmp_path, begins):
    one = trio[1]
    environment(one)
    with open(f"{one.dir}/fakes/lock-frontend", "w") as lock:
        if begins == "before":
            fcntl.lockf(lock, fcntl.LOCK_EX)
            maintain(one, "--reboot", "--dry-run").ends(0)  # a parent does not count
    locks = f"import fcntl; f = open({lock.name!r}, 'w'); fcntl.lockf(f, fcntl.LOCK_EX); print(flush=True); input()"
    work = ("--reboot", "--", "sh", "-c", until_file(tmp_path / "go"))
    command = None if begins == "before" else maintain(one, *work).says("running sh")
    with subprocess.Popen([sys.executable, "-c", locks], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as dpkg:
        dpkg.stdout.readline()
        (tmp_path / "go").touch()
        command = (command or maintain(one, *work)).says(f"the package manager: python3, process {dpkg.pid}")
        assert not (one.dir / "fakes/calls").exists()
    command.ends(0, "after the boot")


def inhibit(node):
    """A line for sh."""
    return f"""echo 's "shutdown"' >{node.dir}/fakes/logind"""


def test_a_reboot_sees_an_inhibitor_that_comes_during_the_hand_over(trio, tmp_path):
    """With --force, no wait for the next copy follows, and the obstacle is a warning."""
    leader = trio.leader()
    script = f"stop() {{ {inhibit(leader)}; exit; }}; trap stop TERM; touch {tmp_path}/runs; {until_file('/none')}"
    with Exec(leader, "sh", "-c", script, options=("--grace", "30s")):
        wait_until((tmp_path / "runs").exists, 30, "the trap is set")
        maintain(leader, "--reboot", "--force").ends(0, "--force: a program blocks the shutdown")


def test_a_reboot_sees_an_inhibitor_that_comes_during_the_last_check(trio, tmp_path):
    node = next(node for node in trio.nodes if node is not trio.leader())
    add_check(node, f"mkdir {tmp_path}/first || {inhibit(node)}")
    maintain(node, "--reboot", *AT_ONCE).ends(124)
    assert not (node.dir / "fakes/calls").exists()


def test_a_reboot_sees_an_inhibitor_after_a_command_that_stops_raftd(trio, tmp_path):
    node = trio[1]
    command = maintain(node, "--reboot", "--", "sh", "-c", f"{until_file(tmp_path / 'go')}; {inhibit(node)}")
    command.says("running sh")
    node.kill()
    (tmp_path / "go").touch()
    command.says("a program blocks the shutdown")
    assert not (node.dir / "fakes/calls").exists()
    (node.dir / "fakes/logind").unlink()
    command.ends()


def test_a_client_that_ends_during_the_last_check_keeps_the_permit(trio):
    node = trio[1]
    lease = node.ok("add-lease", "--ttl", "1h")["lease"]
    node.ok("put", "app/one", "up", "--lease", lease)
    add_check(node, f'[ "$1" = before ] || {RAFTCTL} -s {node.sock} del app/one || :')
    command = maintain(node, "--", "true").says("'app/' is missing")
    assert holder(node) == node.id
    command.kill()


def test_drain_fails_if_the_member_is_undrained_while_it_waits(trio, start, tmp_path):
    one, two, _ = trio
    start(one, command=("sh", "-c", f"trap '' TERM; touch {tmp_path}/runs; {until_file(tmp_path / 'end')}"))
    wait_until((tmp_path / "runs").exists, 30, "the trap is set")
    waiting(start(two))
    command = Command(one, "drain", "--json").says("its holder is stopping")
    one.ok("undrain")
    (tmp_path / "end").touch()
    command.ends(1, '"conflict"')


def test_a_reboot_waits_for_an_inhibitor(trio):
    environment(trio[1])
    (trio[1].dir / "fakes/logind").write_text('s "shutdown:sleep"\n')
    maintain(trio[1], "--reboot", *AT_ONCE).ends(124, "a program blocks the shutdown")
    maintain(trio[1], "--", "true").ends()


@pytest.mark.slow
def test_a_reboot_waits_if_the_system_does_not_answer(trio):
    asked = dict(zip(trio, ("lslocks", "busctl", "systemctl")))
    for node, program in asked.items():
        environment(node)
        (node.dir / "fakes" / program).write_text("#!/bin/sh\nexec sleep 1d\n")
    for command, program in [(maintain(node, "--reboot", "--dry-run"), asked[node]) for node in trio]:
        command.ends(1, f"{program} has not said within 30.0s")


@pytest.mark.parametrize("mistake, words", [("[frob]\nx = 1", "frob"), ("[api]\nusers = /missing", "/missing")])
def test_maintain_waits_while_raftd_would_not_start(api_trio, tmp_path, mistake, words):
    one, good = api_trio[1], tmp_path / "good"
    good.write_text(one.conf.read_text())
    one.conf.write_text(f"{good.read_text()}\n{mistake}\n")
    assert words in maintain(one, "--reboot", *AT_ONCE).ends(124, "raftd would not start again").text
    maintain(one, *AT_ONCE, "--", "true").ends(124, words)
    assert is_untouched(one)
    maintain(one, "--force", "--", "cp", good, one.conf).ends(0, "--force: raftd would not start again")


@pytest.mark.parametrize("shown", ["WantedBy=\nTriggeredBy=", "WantedBy=\nTriggeredBy=raftd-api.socket",
                                   "WantedBy=multi-user.target\nUnitFileState=enabled-runtime"],
                         ids=["disabled", "socket-only-started", "until-the-boot"])
def test_a_reboot_waits_while_nothing_starts_raftd(trio, shown):
    one = trio[1]
    environment(one)
    (one.dir / "fakes/unit").write_text(f"RequiredBy=\n{shown}\nActiveState=active\n")
    maintain(one, "--reboot", *AT_ONCE).ends(124, "systemctl enable raftd")
    assert is_untouched(one) and not (one.dir / "fakes/calls").exists()
    maintain(one, "--", "true").ends()
    waiting = maintain(one, "--reboot").says("is not enabled")
    (one.dir / "fakes/unit").write_text("RequiredBy=\nWantedBy=multi-user.target\nActiveState=active\n")
    waiting.ends()
    assert "reboot" in (one.dir / "fakes/calls").read_text()


@pytest.mark.parametrize("wanted_by", ["", "multi-user.target"])
def test_a_forced_reboot_warns_if_nothing_starts_raftd(node, wanted_by):
    environment(node)
    (node.dir / "fakes/unit").write_text(f"RequiredBy=\nWantedBy={wanted_by}\nTriggeredBy=\nActiveState=active\n")
    assert ("is not enabled" in maintain(node, "--force", "--reboot").ends().text) == (not wanted_by)


def test_a_reboot_that_systemd_refuses_ends_the_maintenance(node):
    environment(node)
    (node.dir / "fakes/calls").mkdir()
    maintain(node, "--force", "--reboot").ends(2, "the maintenance has ended without a reboot")
    assert is_untouched(node)


def test_a_soft_reboot_ends_the_maintenance(node):
    environment(node)
    (node.dir / "fakes/soft-reboots").write_text("0\n")
    maintain(node, "--force", "--reboot").ends()
    (node.dir / "fakes/soft-reboots").write_text("1\n")
    maintain(node, "--clean-up").ends(0, "this member is back")


def test_an_unknown_count_of_soft_reboots_is_no_boot(node):
    maintain(node, "--force", "--reboot").ends()  # this systemctl has no answer
    (node.dir / "fakes/soft-reboots").write_text("1\n")
    maintain(node, "--clean-up").ends()
    assert holder(node) == 1


def test_the_record_ends_with_its_member(trio):
    one, two, _ = trio
    maintain(one).ends()
    one.stop()
    new = trio.add_node()
    two.ok("replace-server", one.id, new.id, new.address, timeout="60s")
    record(one).parent.rename(record(new).parent)
    boot(new).ends(0, "deleting the record")
    assert not record(new).exists()


# ---- The permit ----

def test_only_a_write_that_names_the_permit_deletes_it(api_node):
    everything = {"key": b64("\0"), "range_end": b64("\0"), "prev_kv": True}
    keys = ["\0a", "a", KEY + "\0", "z"]
    maintain(api_node, "--force").ends()
    with Client(api_node.api) as client:
        for in_txn in (False, True):
            for key in keys:
                client.ok("kv/put", {"key": b64(key)})
            done = client.ok("kv/deleterange", everything) if not in_txn else client.ok(
                "kv/txn", {"success": [{"request_delete_range": everything}]})["responses"][0]["response_delete_range"]
            assert [pair["key"] for pair in done["prev_kvs"]] == [*map(b64, keys)] and done["deleted"] == "4"
        assert api_node.ok("del", "--prefix", "raftd")["deleted"] == 0
        assert holder(api_node) == 1 and KEY not in api_node.run("export", text=True).stdout
        client.ok("kv/deleterange", {"key": b64(KEY)})
    assert holder(api_node) is None


def test_a_full_transaction_deletes_all_keys_except_in_a_maintenance(api_node):
    full = {"success": [{"request_delete_range": {"key": b64("a"), "range_end": b64("z")}},
                        *[{"request_range": {"key": b64("s")}}] * 127]}
    with Client(api_node.api) as client:
        client.ok("kv/put", {"key": b64("s")})
        answers = client.ok("kv/txn", full)["responses"]
        assert len(answers) == 128 and answers[0]["response_delete_range"]["deleted"] == "1"
        maintain(api_node, "--force").ends()
        assert "too many operations" in str(client.call("kv/txn", full))
    assert holder(api_node) == 1


@pytest.mark.parametrize("command", ["remove-server", "demote"])
def test_the_member_with_the_permit_counts_as_down(trio, start, command):
    one, two, three = trio
    holding(start(three))
    waiting(start(two))
    maintain(one).ends()
    before = fences(two)
    Command(two, command, "n3").ends(6, "n1 is in maintenance")
    Command(two, command, "n3", "--dry-run").ends(1, "would refuse: n1 is in maintenance")
    Command(two, "replace-server", "n3", "192.0.2.1", "--dry-run").ends(0, "would move: m")
    assert fences(two) == before and members(two) == {1, 2, 3}
    Command(two, command, "n1", "--timeout", "30s").ends()


# ---- Removals ----

def test_a_stuck_holder_keeps_its_member(trio, start):
    one, _, three = trio
    holding(start(three))
    waiting(start(one))
    noted(three, "db", STUCK, "data.mount is active")
    wait_until(lambda: "data.mount" in str(one.ok("locks")), 30, "it is stuck")
    before = fences(one)
    Command(one, "remove-server", "n3").ends(6,
                                             "data.mount is active. After the removal, a second instance would start")
    assert fences(one) == before and members(one) == {1, 2, 3}
    Command(one, "remove-server", "n3", "--force", "--timeout", "30s").ends(0, "continuing because of --force: db")


def test_units_that_have_not_stopped_keep_their_member(trio):
    one, _, three = trio
    noted(three, "db", STOPPING, units="data.mount")
    wait_until(lambda: "data.mount" in str(one.ok("locks")), 30, "the note is there")
    Command(one, "remove-server", "n3", "--timeout", AFTER_WRITES).ends(6, "db: its holder is stopping. After the")
    assert members(one) == {1, 2, 3}


@pytest.mark.parametrize("lost, words",
                         [("status", ""), ("list", "db has not moved"), ("add-lease", "db has not moved")])
def test_units_that_could_not_be_asked_to_stop_keep_their_member(trio, lost, words):
    """raftctl cannot read the members or the locks, or its trial fails. The leader would still accept the removal."""
    one, _, three = trio
    noted(three, "db", SERVICE, units="data.mount")
    wait_until(lambda: "data.mount" in str(one.ok("locks")), 30, "the note is there")
    with relayed(one.sock, lambda data: bytes([len(lost)]) + lost.encode() in data) as path:
        done = one.run("-s", path, "remove-server", "n3", "--stop-services", timeout=AFTER_WRITES, text=True)
    assert done.returncode and words in done.stdout + done.stderr and members(one) == {1, 2, 3}


def test_units_that_cannot_move_keep_their_member(trio):
    """This holder cannot be asked to step down, so it is neither stuck nor stopping."""
    one, _, three = trio
    lease = three.ok("add-lease", "--ttl", "10m")["lease"]
    for command in ("enter-lock", "hold-lock"):
        as_contestant(three, command, "db", lease, yields=False, note_flags=SERVICE, units="data.mount")
    wait_until(lambda: "data.mount" in str(one.ok("locks")), 30, "the note is there")
    refused = Command(one, "remove-server", "n3", "--stop-services", "--timeout", "30s")
    refused.ends(6, "remove-server: db: cannot move")
    assert "does not end its program. After the removal" in refused.text and members(one) == {1, 2, 3}


def test_a_replacement_stops_if_it_cannot_read_the_members_after_the_addition(trio, start):
    def cuts(data):
        if b"add-server" in data:
            added.set()
        return added.is_set() and b"\x06status" in data

    one, two, three = trio
    added, new = threading.Event(), trio.add_node()
    holding(start(three))
    for node in (one, two):
        waiting(start(node))
    with relayed(one.sock, cuts) as path:
        done = one.run("-s", path, "replace-server", "n3", new.id, new.address, timeout="30s", text=True)
    assert done.returncode and members(one) == {1, 2, 3, new.id} and line(one) == [3, 1, 2]


def test_the_new_host_of_a_replacement_counts_as_a_standby(trio, start):
    one, _, three = trio
    holding(start(three))
    new = trio.add_node()
    command = Command(one, "replace-server", "n3", new.id, new.address, "--timeout", "30s")
    wait_until(lambda: new.id in members(one), 60, "the new node votes")
    start(new)
    assert "the service stops" not in command.ends(0, f"m: moved to n{new.id}").text


# ---- What the commands print ----

def test_a_dry_run_changes_nothing(trio, start):
    one, two, _ = trio
    holding(start(one))
    holding(start(one, name="alone"))
    waiting(start(two))
    before = fences(one)
    for words, status, reaction in ((["maintain"], 1, "wait"), (["maintain", "--force"], 0, "warn"),
                                    (["drain"], 1, "refuse"), (["remove-server", "n1"], 1, "warn"),
                                    (["remove-server", "n1", "--stop-services"], 0, "warn")):
        answer = json.loads(Command(one, *words, "--dry-run", "--json").ends(status).text)
        assert answer["moves"] == ["m"] and answer["goes"] == (status == 0)
        assert ("lock", reaction) in [(each["name"], each["reaction"]) for each in answer["obstacles"]]
    Command(one, "demote", "n9", "--dry-run").ends(7, "no member has the name 'n9'")
    assert b"not possible in a batch" in one.run("batch", stdin=b"remove-server 3 --dry-run\n").stdout
    assert fences(one) == before and is_untouched(one) and members(one) == {1, 2, 3}


def test_a_dry_run_has_the_warnings_of_the_command(api_trio, start):
    one, two, _ = api_trio
    holding(start(one))
    waiting(start(two))
    with Client(one.api) as client:
        client.ok("/v1/locks/broker?ttl=1h")
    waiting(start(two, name="broker"))
    Command(one, "replace-server", "n2", "192.0.2.1", "--dry-run").ends(0, "would warn: m: loses its last standby")
    answer = json.loads(Command(one, "remove-server", "n2", "--dry-run", "--json").ends().text)
    assert "m: loses its last standby" in str(answer["warnings"])
    maintain(one, "--dry-run").ends(0, "would warn: broker: its client cannot be asked to move, so the work will end")


@pytest.mark.parametrize("is_paused", [False, True])
def test_force_says_that_the_service_stops(node, start, is_paused):
    holding(start(node))
    if is_paused:
        node.ok("pause", "m")
    Command(node, "drain", "--dry-run").ends(1, "so the holder keeps the lock")
    for words in (["drain", "--dry-run"], ["maintain", "--dry-run"], ["maintain"]):
        assert "keeps the lock" not in Command(node, *words, "--force").ends(0, "so the service stops").text


def test_a_dry_run_refuses_the_newcomers_that_the_command_refuses(trio):
    one, two, three = trio
    for newcomer in ([two.address], [three.address], [9, two.address], [2, "192.0.2.1"], [3, "192.0.2.1"]):
        words = ("replace-server", "n3", *newcomer)
        dry = one.ctl(*words, "--dry-run")
        assert dry.code and dry.error == one.ctl(*words, timeout="30s").error, newcomer


def test_a_dry_run_names_what_no_force_would_pass(node):
    Command(node, "remove-server", "n1", "--dry-run").ends(1, "not even --force would help")
    record(node).parent.mkdir()
    record(node).write_text("{")
    maintain(node, "--dry-run").ends(125, str(record(node)))


def test_a_drain_during_a_maintenance_says_when_it_ends(node):
    drain = (RAFTCTL, "-s", node.sock, "drain")
    maintain(node, "--force", "--", *drain).ends(0, "drained only until its maintenance ends")
    Command(node, "drain").ends(0, "drained until raftctl undrain")
    maintain(node, "--force", "--", *drain).ends(0, "drained until raftctl undrain")


def test_the_advice_fits_the_state(trio, start, tmp_path):
    one, two, _ = trio
    holding(start(two))
    waiting(start(one))
    add_check(one, f"test ! -e {tmp_path}/broken")
    maintain(one, "--", "sh", "-c", f"touch {tmp_path}/broken; exit 1").ends(1)
    maintain(one, *AT_ONCE, "--", "true").ends(124, "If the command repairs that, use --force")
    wait_until(lambda: "drained" in str(two.ok("locks")), 30, "the candidate says so")
    assert "was in maintenance" not in maintain(two, "--dry-run").ends(1, "n1 is in maintenance").text
    Command(two, "demote", "n1", "--dry-run").ends(0, "the member can be demoted now")
    two.ok("remove-server", "n1", timeout="30s")
    wait_until(lambda: one.status()["state"] == "removed", 30, "it knows of its removal")
    Command(one, "undrain", "--timeout", "1s").ends(0, "it was removed from the cluster")


def test_a_control_character_in_a_name_is_escaped(node, start):
    holding(start(node, *LONG, name="a\x9bb"))
    assert "\x9b" not in Command(node, "drain", "--force").ends(0, r"a\xc2\x9bb: has left").text and is_drained(node)
