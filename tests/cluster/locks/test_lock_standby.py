"""Which host gets a lock: --check on standbys, --ready, --prefer, and the pause after a failure."""
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest
from exec_jobs import FAILED, LOST, on_sigterm, processes
from harness import CALM, SLOWDOWN, wait_until
from lock_jobs import until_file
from maintenance import Command
from sites import ADDRESS, LAST_RESORT, PORT, QUICK, V4, Site, checked, refusal, stays_true
from timing import Stopwatch


@pytest.fixture(name="members")
def _members(make_cluster):
    with Site(make_cluster(3, options=CALM).formed()) as site:
        yield site


# ---- --check ----

@pytest.mark.parametrize("event", ["step-down", "kill", pytest.param("ttl", marks=pytest.mark.timed)])
def test_a_broken_standby_is_passed(site, event):
    first = checked(site, 1, "--ttl", "3s" if event == "ttl" else "1h")
    checked(site, 2)
    checked(site, 3)
    assert site.line() == [1, 2, 3]
    site.set_broken(2)
    site.until_line(1, 3, 2)
    if event == "step-down":
        assert site.node.ok("step-down", "--lock", "m")["to"]["value"] == "host3"
    else:
        first.signal(signal.SIGKILL if event == "kill" else signal.SIGSTOP)
    site.until_on(3)
    assert site.stays() == [1, 3]


def test_a_move_refuses_an_unfit_host_and_says_why(members):
    def unready():
        return {host["member"]: host["state"] for host in members.node.ok("locks")["locks"][0].get("unready", [])}

    members.set_broken(2)
    members.set_broken(3)
    checked(members, 1)
    checked(members, 2).said(LAST_RESORT)
    members.start(3, *ADDRESS, "--ready", members.script(3))
    reason = 'The one on n3 is outside the queue: --ready fails: exit status 1, "no web server"'
    wait_until(lambda: reason in refusal(members, "transfer", "n3"), 30, "raftd knows the reason")
    wait_until(lambda: unready().get(2) == "unfit", 30, "raftd has stored the note, which it does after its answer")
    for words in (["step-down"], ["transfer", "n2"]):
        assert "on n2) fails its check, so the holder keeps the lock" in refusal(members, *words)
    members.set_broken(2, False)
    wait_until(lambda: members.node.ctl("step-down", "--lock", "m").code == 0, 30, "host 2 passes")
    assert reason in refusal(members, "step-down") and members.stays() == [1, 2]


@pytest.mark.smoke
def test_a_last_resort_holds_until_another_host_passes(site):
    site.set_broken(1)
    site.set_broken(2)
    first = checked(site, 1)
    checked(site, 2).said(LAST_RESORT)
    wait_until(lambda: "no web server" in site.node.ok("locks")["locks"][0]["unready"][0].get("why", ""), 30,
               "raftd has stored the reason, which it does after its answer")
    site.is_quiet(0.5)
    assert site.owners() == ([1], 1)
    site.set_broken(2, False)
    site.until_on(2)
    site.until_line(2, 1)
    assert "giving way to a host whose check passes" in first.err and site.stays() == [1, 2]


def test_a_chosen_host_whose_check_fails_during_the_move_never_starts(site):
    runs, go = site.cluster.dir / "runs", site.cluster.dir / "go"
    slow_stop = f"touch {site.cluster.dir}/broken2; {until_file(go)}; exit"
    program = on_sigterm(slow_stop, f"touch {runs}")
    site.start(1, *ADDRESS, "--grace", "30s", command=("sh", "-c", program))
    wait_until(runs.exists, 30, "the holder's program runs")
    chosen = checked(site, 2)
    checked(site, 3)
    site.until_line(1, 2, 3)
    with ThreadPoolExecutor() as pool:
        move = pool.submit(site.node.ctl, "step-down", "--lock", "m", timeout="60s")
        chosen.said("giving way to a host whose check passes", 30)
        go.touch()
        assert move.result().error == "transfer_failed" and "passed over: the lock is held on" in move.result().message
    site.until_on(3)
    assert site.stays() == [1, 3]


OF_A_HOLDER = {  # checks that can pass only on the holder, and a time in s in which nothing moves
    "asks the address": (f"bash -c '</dev/tcp/{V4}/{PORT}'", 0.2),
    "passes only on the holder": ("kill -0 $RAFTD_COMMAND_PID", 0.2),
    "passes once more after a move": ('if test -n "$RAFTD_FENCE"; then touch {host}; else rm {host}; fi', 0.2),
    "fails once after a move": ('test -z "$RAFTD_FENCE" || ! mkdir {host}-$RAFTD_FENCE', 1.1)}


@pytest.mark.parametrize("check", OF_A_HOLDER)
@pytest.mark.timed
def test_a_check_that_needs_a_holder(site, check):
    script, seconds = OF_A_HOLDER[check]

    def enter(number):
        return site.enter(number, *ADDRESS, *QUICK, "--check-timeout", f"{round(500 * SLOWDOWN)}ms",
                          "--check", script.format(host=site.cluster.dir / f"host{number}"))

    def step_down():
        answer = site.node.ctl("step-down", "--lock", "m")
        if check == "asks the address" and answer.error == "transfer_failed":  # the chosen host has given way
            assert any("giving way" in job.err and f"holding {V4}" not in job.err for job in jobs.values()), answer
            return wait_until(lambda: site.owners()[1], 30, "the third host has the address")
        assert answer.error in (None, "no_target"), answer  # a standby has asked the address during the last move
        return answer.code == 0

    for number in site.hosts:
        site.listen(number)
    jobs, holders = {number: enter(number) for number in site.hosts}, [1]
    for quiet_s in (seconds, 0.2):
        stays_true(lambda: site.owners() == (holders, holders[-1]), quiet_s, "only a step-down moves the address")
        wait_until(step_down, 10, "a step-down")
        assert jobs[holders[-1]].wait() == LOST
        jobs[holders[-1]] = enter(holders[-1])
        holders.append(site.owners()[1])
    stays_true(lambda: site.owners() == (holders, holders[-1]), 0.2, "the address stays")


# ---- A check that fails on all hosts ----

KEEPS = "No other host would do better, so this one keeps the lock"


def failing(site, number, *lines, check=None):
    """A service whose check fails soon. It is in the queue at the return."""
    site.set_broken(number)
    job = site.start(number, *site.file(number, f"address = {V4}/24", f"check = {check or site.script(number)}",
                                        "check-interval = 50ms", "check-start = 0", *lines))
    wait_until(lambda: "the lock is acquired" in job.err or number in site.line(), 30, f"host {number} has entered")
    return job


def until_it_rests(site, jobs, stays):
    """The address has made these stays, and makes no more."""
    def is_at_rest():
        assert len(site.owners()[0]) <= len(stays), "the address moves on"
        return site.owners() == (stays, stays[-1]) and KEEPS in jobs[stays[-1]].err and len(site.line()) == len(jobs)

    wait_until(is_at_rest, 30, f"host {stays[-1]} keeps the address")
    stays_true(is_at_rest, 0.6, "the address stays")


@pytest.mark.parametrize("count", [1, 2, 3])
def test_each_host_is_tried_once(site, count):
    """All hosts have worked before, and then fail together."""
    check = f"test ! -e {site.cluster.dir}/down || ! echo no database"
    jobs = {number: failing(site, number, check=check) for number in range(1, count + 1)}
    wait_until(lambda: site.node.ctl("is-leader", "--lock", "m").obj["state"] == "held", 30, "the check has passed")
    (site.cluster.dir / "down").touch()
    wait_until(lambda: len(site.owners()[0]) >= count, 30, "each host has had its turn")
    stays = site.owners()[0][:count]
    until_it_rests(site, jobs, stays)
    assert sorted(stays) == list(jobs)
    lock = site.node.ok("locks")["locks"][0]
    assert lock["starting"] and "no database" in lock["why"]
    (site.cluster.dir / "down").unlink()
    wait_until(lambda: site.node.ctl("is-leader", "--lock", "m").obj["state"] == "held", 30, "a holder is ready")


def test_a_later_host_is_tried_and_one_that_recovers_gets_the_address(site):
    jobs = {}
    for number in (1, 2, 3):
        jobs[number] = failing(site, number)
        until_it_rests(site, jobs, list(jobs))
    jobs[1].signal(signal.SIGTERM)
    jobs[1].wait()
    jobs[1] = failing(site, 1)
    until_it_rests(site, jobs, [1, 2, 3, 1])
    last = site.line()[-1]
    site.set_broken(last, False)
    site.until_on(last)
    assert site.stays() == [1, 2, 3, 1, last]


def rest_on_the_last_host(site):
    jobs = {}
    for number in (1, 2, 3):
        jobs[number] = failing(site, number)
        until_it_rests(site, jobs, list(jobs))


@pytest.mark.parametrize("words, code", [("step-down --lock m", 1), ("transfer n2 --lock m", 1), ("drain", 1),
                                         ("maintain", 125), ("remove-server n3 --stop-services", 0), ("resume m", 1)])
def test_no_command_waits_for_a_last_resort(members, words, code):
    rest_on_the_last_host(members)
    if words == "resume m":
        members.node.ok("pause", "m")
    done = Command(members.cluster[3], *words.split()).ends(code, "its check fails")
    assert "waits no longer" not in done.text


def test_a_move_waits_for_the_turn_of_a_tried_host(site):
    """The check of host 1 passes in its second turn, but only at the third run."""
    runs = site.cluster.dir / "runs"
    check = f'test -n "$RAFTD_FENCE" && test -e {runs} && echo >>{runs} && test $(wc -l <{runs}) -ge 3'
    jobs = {1: failing(site, 1, "check-failures = 8", check=check)}
    until_it_rests(site, jobs, [1])
    jobs[2] = failing(site, 2)
    until_it_rests(site, jobs, [1, 2])
    assert site.node.ok("locks")["locks"][0]["failing"]
    runs.touch()
    assert "failing" not in site.node.ok("step-down", "--lock", "m")["to"]


def test_a_check_that_fails_only_on_a_holder(site):
    jobs = {}
    for number in (1, 2):
        jobs[number] = failing(site, number, check='test -z "$RAFTD_FENCE"')
        until_it_rests(site, jobs, list(jobs))


def test_a_lock_with_only_notify_keeps_its_master(site):
    log = site.cluster.dir / "roles"
    for number in (1, 2):
        site.start(number, *site.file(number, "check = false", "check-interval = 50ms", "check-start = 0",
                                      f"notify = test $3 != MASTER || echo {number} >>{log}")).said(KEEPS, 30)
    wait_until(lambda: log.read_text().split() == ["1", "2"] and site.line() == [2, 1], 30, "host 2 is the master")
    stays_true(lambda: log.read_text().split() == ["1", "2"], 0.6, "it stays the master")


def test_the_same_script_as_ready_leaves_no_holder(site):
    job = site.enter(1, *site.file(1, f"address = {V4}/24", f"check = {site.script(1)}", f"ready = {site.script(1)}",
                                   "check-interval = 50ms", "check-start = 0"))
    for turn in (1, 2):
        site.until_on(1)
        site.set_broken(1)
        wait_until(lambda: job.err.count("outside the queue: --ready fails") == turn, 30, "the host is out")
        assert site.owners() == ([1] * turn, None)
        site.set_broken(1, False)


# ---- --ready ----

def test_ready_has_no_last_resort_and_spares_the_holder(site):
    site.set_broken(1)
    job = site.start(1, *ADDRESS, *QUICK, "--ready", site.script(1))
    job.said('waiting outside the queue: --ready fails: exit status 1, "no web server"')
    once = site.start(2, *ADDRESS, "--ready", "false", "--wait-timeout", "0")
    assert once.wait() == FAILED and "--ready fails: exit status 1" in once.err
    stays_true(lambda: not site.line() and not site.stays(), 0.3, "the line is empty")
    site.set_broken(1, False)
    site.until_on(1)
    site.enter(2, *QUICK, "--ready", site.script(2), command=("sleep", "1d"))
    site.set_broken(1)
    site.set_broken(2)
    site.until_line(1)
    stays_true(lambda: site.owners() == ([1], 1), 0.3, "the holder stays")


@pytest.mark.parametrize("words", [["step-down"], ["transfer", "n2"]])
def test_a_planned_move_runs_ready_again(members, words):
    """The standby has broken since its last run."""
    members.enter(1, *ADDRESS)
    members.enter(2, *ADDRESS, "--check-interval", "1h", "--ready", members.script(2))
    members.until_on(1)
    fence = members.node.ok("holder", "m")["fence"]
    members.set_broken(2)
    assert 'The one on n2 is outside the queue: --ready fails: exit status 1, "no web' in refusal(members, *words)
    assert members.node.ok("holder", "m")["fence"] == fence and members.stays() == [1]


def test_the_views_follow_the_reason_of_ready(site, tmp_path):
    """A text that differs in each run is reported less and less often."""
    runs, reason = tmp_path / "runs", tmp_path / "reason"
    runs.touch()
    reason.write_text("echo no disk")
    job = site.start(1, *ADDRESS, "--check-interval", "20ms", "--ready", f"echo >>{runs}; sh {reason}; false")
    wait_until(lambda: runs.stat().st_size > 3, 30, "the first results are reported")
    reason.write_text("echo old data")
    wait_until(lambda: '"old data"' in site.node.run("locks", text=True).stderr, 30, "locks has the new reason")
    reason.write_text("echo run $$")
    before = runs.stat().st_size
    wait_until(lambda: runs.stat().st_size > before + 40, 30, "the script has run often")
    assert job.err.count('"run ') < 8


def test_ready_learns_of_a_planned_move(site, tmp_path):
    log = tmp_path / "runs"
    site.enter(1, *ADDRESS)
    site.enter(2, *ADDRESS, "--check-interval", "1h", "--ready", f"echo ${{RAFTD_PLANNED_MOVE-none}} >>{log}")
    site.until_on(1)
    site.node.ok("step-down", "--lock", "m")
    site.until_on(2)
    assert log.read_text().split() == ["none", "1"]


def test_a_script_that_hangs_keeps_the_host_out_and_ends_with_raftctl(site):
    for number in (signal.SIGTERM, signal.SIGKILL):
        job = site.start(1, *ADDRESS, *QUICK, "--check-timeout", "100ms", "--ready", "setsid sleep 1d & sleep 1d")
        job.said("--ready fails: it did not end within 100ms")
        job.signal(number)
        assert job.wait() == -number and not site.stays()
        wait_until(lambda: not processes(job), 10, "nothing is left")


# ---- --config ----

def test_a_service_returns_to_the_line_and_pauses_after_failures(site):
    def service(number, *lines):
        return site.enter(number, *site.file(number, f"address = {V4}/24", *lines))

    log = site.cluster.dir / "starts"
    fails = f'! {{ cut -d" " -f1 /proc/uptime >> {log}; kill -KILL $PPID; }}'  # a check alone would keep the address
    first = service(1, f'check = test -z "$RAFTD_FENCE" || {site.script(1)} || {fails}',
                    "check-interval = 50ms", "check-start = 0", "check-failures = 1")
    second = service(2)
    for line in ((2, 1), (1, 2)):
        site.node.ok("step-down", "--lock", "m")
        site.until_line(*line)
    assert "outside the queue: the" not in first.err  # a step-down is no failure
    second.signal(signal.SIGTERM)
    second.wait()
    site.set_broken(1)
    wait_until(lambda: first.err.count("waiting outside the queue: the process exec-check") >= 3, 30, "the third pause")
    site.until_line()
    first.signal(signal.SIGTERM)
    assert first.wait() == -signal.SIGTERM and site.owners() == ([1, 2, 1, 1, 1], None)
    a, b, c = map(float, log.read_text().split())
    assert b - a >= 0.99 and c - b >= 1.99  # load can only add to these


# ---- --prefer ----

@pytest.mark.slow
def test_a_preferred_host_gets_the_lock_after_30_s(members):
    """The candidates of a second lock each prefer their own member, and must not take it from each other."""
    for number in (1, 2):
        members.start(number, "--prefer", f"n{number}", command=("sleep", "1d"), name="own")
    members.enter(1, *ADDRESS, "--prefer", "n3")
    members.enter(2, *ADDRESS, "--prefer", "n3")
    fence = members.node.ok("holder", "own")["fence"]
    stopwatch = Stopwatch()
    third = members.enter(3, *ADDRESS, "--prefer", "3")
    wait_until(lambda: "n3 is preferred: it takes over after 30 s" in members.node.run("locks", text=True).stderr, 20,
               "locks names the preferred host")
    members.until_on(3, seconds=60)
    assert not any("preferred" in row for row in members.node.ok("locks")["locks"])
    assert stopwatch.has_passed(30) and "this member is preferred, so it asks for the lock" in third.err
    assert "does not move" not in third.err
    stays_true(lambda: members.node.ok("holder", "own")["fence"] == fence, 0.3, "the other lock has not moved")
    assert members.stays() == [1, 3]


def test_an_unknown_preferred_member_is_only_a_warning(single):
    done = single[1].run("lock", "m", "--prefer", "n7", "--", "true", text=True)
    assert done.returncode == 0
    assert done.stderr.count("--prefer n7 has no effect now: no member has that name or id") == 1
