"""What `locks`, the metrics and systemd show of real candidates. test_lock_history.py has the rarer notes."""
import re
import subprocess

import pytest
from address_hosts import V4
from admin_socket import AdminSocket
from harness import CALM, WITH_PARENT, wait_until
from inject import hung
from lock_jobs import LONG, ONCE, holding, run, waiting
from needs import needs_cgroups, needs_namespaces, needs_strace
from service_manager import Manager
from viewing import STARTS, STOPPING, STUCK, as_contestant, contend, noted
from views import sample


def shows(node, state, *notes):
    def found():
        done = node.run("locks", text=True)
        print(done.stdout, done.stderr)
        return done.stdout.endswith(f"  {state}\n") and done.stderr.splitlines() == list(notes)
    wait_until(found, 30, f"the lock is {state}, with {notes}", poll_s=0.1)


def test_a_service_whose_standby_is_out_and_then_drained(make_cluster, start, tmp_path):
    one, two = make_cluster(2, options=CALM).formed()
    conf = tmp_path / "m.conf"
    conf.write_text(f"ttl = 1h\ncheck-interval = 100ms\ncheck-start = 1h\ncheck = test -e {tmp_path}/works\n")
    conf.chmod(0o644)
    holding(start(one, "--config", conf))
    shows(two, "NO STANDBY,starting")
    (tmp_path / "works").touch()
    start(two, "--config", conf, "--ready", f"test -e {tmp_path}/ready")
    shows(two, "NO STANDBY", "m: n2 is out: --ready fails: exit status 1")
    assert sample(two, "no_standby") == 1
    (tmp_path / "ready").touch()
    shows(two, "held")
    assert sample(two, "no_standby") == 0
    two.ok("drain")
    shows(two, "NO STANDBY", "m: n2 is drained")


@needs_strace
def test_a_standby_whose_disk_hangs_is_no_standby(brisk, start, tmp_path):
    one = brisk.leader()
    sick, other = brisk.others(one)
    conf = tmp_path / "m.conf"
    conf.write_text("ttl = 1h\n")
    conf.chmod(0o644)
    holding(start(one, "--config", conf))
    start(sick, "--config", conf)
    shows(other, "held")
    with hung(sick):
        one.ok("put", "k", "v")
        for node in (one, other):
            shows(node, "NO STANDBY", f"m: n{sick.id} is unavailable: its disk hangs")
            assert node.ok("locks")["locks"][0]["standbys"] == 0 and sample(node, "no_standby") == 1
        refusal = other.ctl("step-down", "--lock", "m")
        assert refusal.error == "no_target" and "whose disk hangs" in refusal.message
    shows(other, "held")
    other.ok("step-down", "--lock", "m")


@pytest.mark.smoke
def test_a_holder_is_starting_until_its_check_has_passed(single, start, tmp_path):
    node = single[1]
    check = f"test -e {tmp_path}/works || {{ touch {tmp_path}/failed; false; }}"
    holding(start(node, *LONG, "--check", check, "--check-interval", "100ms", "--check-start", "1h"))
    wait_until((tmp_path / "failed").exists, 30, "the check has failed")
    shows(node, "starting")
    assert "but the holder is starting" in node.get("/health/lock/m").text
    (tmp_path / "works").touch()
    shows(node, "held")


def test_a_holder_restarts_its_unit_and_then_stops_by_itself(make_cluster):
    def holds(flags, why="", runs=False):
        return as_contestant(one, "hold-lock", "m", lease, note_flags=flags, value=why, runs=runs, units="a.mount b")

    def health(node):
        answer = node.get("/health/lock/m")
        return f"{answer.status} {answer.text.strip()}"

    one, two = make_cluster(2, options=CALM).formed()
    lease = noted(one, "m", STARTS)
    fence = holds(STARTS, runs=True)["fence"]
    shows(two, "held")
    assert two.ok("locks")["locks"][0]["units"] == ["a.mount", "b"]

    holds(STARTS, "b has ended")
    shows(two, "starting", "m: n1 is starting: b has ended")
    assert health(one) == f"200 held through this node, but the holder is starting, fence {fence}"
    assert health(two) == "503 held through n1, and the holder is starting"
    assert one.run("is-leader", "--lock", "m", text=True).stdout == f"yes, but the holder is starting, fence {fence}\n"

    holds(STARTS | STOPPING, "b has failed")
    shows(two, "stopping", "m: n1 is stopping: b has failed")
    assert health(one) == "503 held through this node, but the holder is stopping"
    for words in ("holder", "m"), ("leader", "--lock", "m"):
        line = two.run(*words, text=True).stdout
        assert line.endswith(", stopping\n") and "starting" not in line
    assert "stopping" not in holds(STARTS | STOPPING | STUCK, "b is left")
    shows(two, "STUCK", "m: n1 is stuck: b is left")
    assert two.ok("leader", "--lock", "m")["state"] == "stuck"


def test_a_drain_waits_for_a_holder_that_stops_by_itself(make_cluster, start):
    one, two = make_cluster(2, options=CALM).formed()
    lease = noted(one, "m", STOPPING)
    waiting(start(two))
    with subprocess.Popen([*WITH_PARENT, *one.command("drain")], stdout=subprocess.PIPE, text=True) as drain:
        try:
            wait_until(lambda: one.status()["node"].get("drained"), 30, "the member is drained")
            assert drain.poll() is None
        finally:
            one.ok("remove-lease", "--force", lease)
        assert "moved to n2" in drain.communicate()[0] and drain.returncode == 0
    assert one.ok("history", "--lock", "m")["changes"][-1]["cause"] == "released"


def test_a_watcher_sees_that_the_holder_stops_by_itself(single):
    node = single[1]
    lease = noted(node, "m", 0)
    with AdminSocket(node.sock) as watcher:
        watcher.send(("watch-lock-state", {"key": "m"}))
        assert watcher.reply()[2]["state"] == "held"
        as_contestant(node, "hold-lock", "m", lease, note_flags=STOPPING)
        assert watcher.reply()[2]["state"] == "stopping"


def test_a_hidden_lock_is_not_plainly_held_while_it_starts(make_cluster):
    node = make_cluster(1, options={**CALM, "http.show_locks": "no"}).formed()[1]
    noted(node, "m", STARTS)
    assert node.get("/health/lock/m").text == "held through this node, but the holder is starting\n"


def test_a_contestant_names_the_member_of_the_holder(single):
    def holder(value):
        return re.search(r": ([^:]+) holds m with fence", run(node, "true", options=(*ONCE, "--value", value))[2])[1]

    node = single[1]
    lease = noted(node, "m", 0)
    assert (holder("10.0.0.1"), holder("blue")) == ("n1", "n1 (10.0.0.1)")
    node.ok("remove-lease", "--force", lease)
    contend(node, "m", "green")  # it has no member
    assert (holder("green"), holder("blue")) == ("another client", "green")


def test_a_flapping_lock_shows_that_its_holder_stops(single, start, tmp_path):
    node = single[1]
    for _ in range(5):
        node.run("lock", "m", "--", "false")
    wait_until(lambda: "record" in node.ok("locks")["free_locks"][0], 30, "raftd has noticed the outage")
    start(node, command=("sh", "-c", f"trap '' TERM; touch {tmp_path}/runs; sleep 1d"))
    wait_until((tmp_path / "runs").exists, 30, "the trap is set")
    wait_until(lambda: "record" not in node.ok("locks")["locks"][0], 30, "the outage is over")
    waiting(start(node))
    node.ok("step-down", "--lock", "m", "--no-wait")
    shows(node, "FLAPPING,stopping")


def test_a_pause_shows_although_the_lock_has_flapped(single, start):
    node = single[1]
    for _ in range(5):
        node.run("lock", "m", "--", "false")
    holding(start(node))
    shows(node, "FLAPPING")
    node.ok("pause", "m")
    wait_until(lambda: "  PAUSED" in node.run("locks", text=True).stdout, 30, "the lock is PAUSED")


@needs_namespaces
def test_a_holder_that_is_only_the_last_resort(lan):
    options = (*LONG, "--check-interval", "100ms", "--check-start", "1h", "--check")
    lan.lock(lan.a, V4, *options, "false", command=())
    shows(lan.node, "starting", "m: n1 is starting: the check fails: exit status 1")
    lan.lock(lan.b, V4, *options, "true", command=())
    shows(lan.node, "held", "m: n1 is unfit: the check fails: exit status 1")


@needs_namespaces
@needs_cgroups
def test_systemd_gets_the_state_of_each_host(hosts, tmp_path):
    def says(manager, text):
        manager.wait(lambda line: line.startswith(f"STATUS={text}"), f"the status is {text}", 30)

    a, b = hosts
    first, second = Manager(str(tmp_path / "first")), Manager(str(tmp_path / "second"))
    a.env["NOTIFY_SOCKET"], b.env["NOTIFY_SOCKET"] = first.socket.getsockname(), second.socket.getsockname()
    with first.socket, second.socket:
        a.lock("--ttl", "1h", "--value", "db1")
        says(first, "holding the lock with fence ")
        b.lock("--ready", f"test -e {tmp_path}/ready", "--check-interval", "100ms")
        says(second, "waiting outside the queue: --ready fails: exit status 1")
        (tmp_path / "ready").touch()
        says(second, f"waiting: n{a.node.id} (db1) holds m with fence ")
        (a.dir / "busy").touch()
        a.node.ok("step-down", "--lock", "m", "--no-wait")
        says(first, "stuck: data.mount is active")
        shows(a.node, "STUCK", "m: n1 is stuck: data.mount is active")
