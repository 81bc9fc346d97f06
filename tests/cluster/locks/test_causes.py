"""Why a service has failed: `exec` and `lock` report it, and all members show it. Only privileged users see the output
of a script."""
import contextlib
import os
import signal

import pytest
from exec_jobs import FAILED, Exec
from harness import CALM, wait_until
from lock_jobs import holding, waiting
from maintenance import maintain
from needs import needs_cgroups, needs_namespaces
from nobody import as_nobody
from problems import await_problem, past
from releases import change_to
from restarted import Unit
from viewing import SERVICE, as_contestant
from views import leader_of

KINDS = pytest.mark.parametrize("kind", ["exec", "lock"])
CODES = {"exec": "application_down", "lock": "lock_down"}
OUTPUT = "Connection refused"
needs_nobody = pytest.mark.skipif(not as_nobody(), reason="needs a second user")


@pytest.fixture(name="stack")
def _stack(make_cluster):
    with contextlib.ExitStack() as stack:
        yield stack


def listing(make_cluster, kind):
    """Returns the leader and a follower of a cluster that lists the service billing."""
    key = "cluster.applications" if kind == "exec" else "cluster.locks"
    cluster = make_cluster(3, options={**CALM, "raft.election_timeout": "2s", "raft.heartbeat_interval": "400ms",
                                       key: "billing"}).formed()
    return leader_of(cluster), cluster.others(leader_of(cluster))[0]


def run(stack, node, kind, **more):
    return stack.enter_context(contextlib.closing(Unit(node, "billing", kind=kind, **more))).runs()


def record(node, kind):
    """Returns the record of the only service, or an empty one."""
    answer = node.status() if kind == "exec" else node.ok("locks")
    rows = answer["applications"] if kind == "exec" else answer["locks"] + answer["free_locks"]
    return rows[0].get("record", {}) if rows else {}


def checked(database):
    return "--check", f"test -e {database} || {{ echo {OUTPUT} >&2; exit 7; }}", "--check-interval", "100ms"


def failures(node):
    return [change for change in node.ok("history", "--lock", "m")["changes"] if change["cause"] != "acquired"]


def printed(node, *command):
    return " ".join(node.run(*command, text=True).stdout.split())


def assert_shown(node, kind, cause, *words):
    """The cause is in `status` and `history --all`, as text and as JSON."""
    await_problem(node, CODES[kind], "billing", "critical")
    assert cause.items() <= (record(node, kind).get("cause") or {}).items()
    assert [word for word in words if word not in printed(node, "status")] == []
    found, = wait_until(lambda: past(node, CODES[kind], "billing"), 30, "the history has the outage")
    assert cause.items() <= found["cause"].items()
    assert [word for word in words if word not in printed(node, "history", "--all")] == []


@pytest.mark.slow
@needs_nobody
@KINDS
def test_only_privileged_users_see_the_output_of_a_check(make_cluster, stack, tmp_path, kind):
    leader, follower = listing(make_cluster, kind)
    (database := tmp_path / "database").touch()
    run(stack, leader, kind, options=[*checked(database), "--check-start", "1s"])
    wait_until(lambda: record(leader, kind).get("state", "up") == "up", 30, "the check has passed")
    database.unlink()
    assert_shown(follower, kind, {"code": "check_exit", "status": 7, "output": OUTPUT},
                 f"its check fails on n{leader.id}: exit 7", f'"{OUTPUT}"')

    problem = follower.run("health", "--plugin", text=True).stdout.splitlines()[1]
    assert (problem.count("exit 7"), problem.count(OUTPUT)) == (1, 1), problem

    commands = [["status"], ["health"], ["locks"], ["history"], ["history", "--all"],
                ["history", "--lock", "billing"]]
    paths = ["/v1/status", "/v1/overview", "/v1/history", "/v1/history?lock=billing", "/metrics",
             "/health", "/health/lock/billing"]
    for node in (leader, follower):
        public = [node.get(path).text for path in paths]
        for command in [*commands, *(["--json", *each] for each in commands)]:
            result = node.run(*command, text=True, prefix=as_nobody())
            public.append(result.stdout + result.stderr)
        assert [text for text in public if OUTPUT in text] == []
        assert "exit 7" in node.get("/v1/status").text


@pytest.mark.slow
@KINDS
def test_the_exit_status_of_a_program_is_shown(make_cluster, stack, tmp_path, kind):
    leader, follower = listing(make_cluster, kind)
    (works := tmp_path / "works").touch()
    run(stack, leader, kind, script=f"while test -e {works}; do sleep 0.05; done; exit 3")
    works.unlink()
    assert_shown(follower, kind, {"code": "exit", "status": 3}, f"its program ended on n{leader.id}: exit 3")


@pytest.mark.slow
def test_the_problem_of_an_application_begins_with_its_cause_and_has_it_once(make_cluster, stack, tmp_path):
    leader, follower = listing(make_cluster, "exec")
    (database := tmp_path / "database").touch()
    run(stack, leader, "exec", options=[*checked(database), "--check-start", "1s"])
    wait_until(lambda: record(leader, "exec").get("state") == "up", 30, "the check has passed")
    database.unlink()
    await_problem(follower, "application_down", "billing", "critical")
    cause = f"its check fails on n{leader.id}: exit 7"
    first, problem = follower.run("health", "--plugin", text=True).stdout.splitlines()[:2]
    assert first.startswith(f"RAFTD CRITICAL - the application billing is down: {cause}. ")
    assert f'Output: "{OUTPUT}"' in problem
    assert (problem.count(cause), problem.count(OUTPUT)) == (1, 1) and "Find the cause" not in problem


@pytest.mark.slow
def test_a_quick_failover_shows_its_cause_until_a_later_outage_without_any_instance(make_cluster, stack):
    leader, follower = listing(make_cluster, "exec")
    first = run(stack, leader, "exec", script="ulimit -c 0; exec sleep 1d")
    second = stack.enter_context(contextlib.closing(Unit(follower, "billing")))
    wait_until(lambda: record(leader, "exec").get("standbys"), 30, "it has a standby")
    os.kill(first.job.commands()[0].pid, signal.SIGSEGV)
    second.runs()
    assert "restart billing on each standby" in await_problem(follower, "application_no_standby", "billing")["advice"]
    for node in leader.cluster:
        words = f". Last failure: its program was killed on n{leader.id}: signal {signal.SIGSEGV:d}"
        wait_until(lambda node=node: words in printed(node, "status"), 10, "status has the signal")
    wait_until(lambda: record(follower, "exec")["failures"] == 0, 30, "the new instance has lasted")

    first.stop()
    second.stop()
    for node in leader.cluster:
        found = await_problem(node, "application_down", "billing", "critical")
        assert "billing runs nowhere: no instance is connected. It stopped " in found["summary"]
        assert "failed" not in found["summary"]
        assert "systemctl status" in found["advice"] and "roll back" not in found["advice"]


@needs_nobody
def test_privileged_users_see_which_file_cannot_be_started(make_cluster, stack):
    leader, follower = listing(make_cluster, "exec")
    assert stack.enter_context(Exec(leader, "/nowhere/app", options=["--name", "billing"])).wait(30) == 127
    wait_until(lambda: 'No such file or directory, "/nowhere/app"' in printed(follower, "status"), 30, "it is named")
    assert "/nowhere/app" not in follower.get("/v1/status").text
    assert "/nowhere/app" not in follower.run("status", text=True, prefix=as_nobody()).stdout


@pytest.mark.slow
def test_maintain_says_why_the_service_that_it_waits_for_is_down(make_cluster, stack, tmp_path):
    leader, follower = listing(make_cluster, "lock")
    (database := tmp_path / "database").touch()
    run(stack, leader, "lock", options=checked(database))
    wait_until(lambda: record(leader, "lock").get("state") == "up", 30, "the check has passed")
    stack.enter_context(contextlib.closing(Unit(follower, "billing", kind="lock", options=checked(database))))
    wait_until(lambda: record(leader, "lock")["standbys"], 30, "it has a standby")
    database.unlink()
    await_problem(follower, "lock_down", "billing", "critical")
    command = maintain(leader, "--", "true")
    stack.callback(command.kill)
    command.says(f"yet on n{follower.id}. The service is down: its check fails on n").says(f'exit 7, "{OUTPUT}"')


@pytest.mark.slow
@needs_namespaces
@needs_cgroups
def test_the_result_of_a_unit_is_shown(hosts):
    host = hosts[0]
    host.write("unit = db.service\n")
    (host.dir / "broken").write_text("ActiveState=failed\nResult=exit-code\nExecMainStatus=2\n")
    host.serve()
    words = "its unit db.service failed on n1: exit 2"
    change = wait_until(lambda: failures(host.node), 30, "the holder has failed")[0]
    assert (change["cause"], change["reason"]) == ("died", words)
    assert {"code": "unit_failed", "unit": "db.service", "result": "exit-code"}.items() <= change["failure"].items()
    wait_until(lambda: past(host.node, "lock_down", "m"), 40, "the history has the outage", poll_s=0.2)
    for text in (printed(host.node, "status"), printed(host.node, "history", "--all")):
        assert words in text and "the holder died" not in text


@needs_namespaces
@needs_cgroups
def test_the_journal_explains_a_unit_that_has_no_exit_status(hosts):
    host = hosts[0]
    host.write("unit = db.service\n")
    (host.dir / "broken").touch()
    (host.dir / "journal").write_text('{"PRIORITY": "3", "MESSAGE": "db.service: No such user"}\n'
                                      '{"PRIORITY": "3", "MESSAGE": "db.service: Failed at step USER spawning test"}\n')
    host.serve()
    wait_until(lambda: "db.service: No such user" in
               [change["failure"].get("output") for change in failures(host.node)], 30, "the history quotes it")
    assert "No such user" not in host.node.get("/v1/history?lock=m").text


@pytest.mark.slow
@needs_namespaces
@needs_cgroups
def test_a_mistake_in_the_lock_file_is_shown(hosts):
    host = hosts[0]
    host.write("unit = db.service\n")
    first = host.serve()
    wait_until(lambda: record(host.node, "lock").get("state") == "up", 30, "the service is up")
    first.process.terminate()
    first.wait()
    host.write("unit = db.service\nchekc = true\n")
    assert host.serve().wait() == FAILED  # after the restart by its unit, it waits outside the queue
    host.clean_up()
    host.serve()
    found, = wait_until(lambda: past(host.node, "lock_down", "m"), 40, "the history has the outage", poll_s=0.2)
    assert found["cause"]["code"] == "unready"
    for text in (printed(host.node, "status"), printed(host.node, "history", "--all")):
        assert "chekc" in text
    assert "chekc" not in host.node.get("/v1/status").text


@pytest.mark.slow
@needs_namespaces
@needs_cgroups
def test_a_mistake_in_the_lock_file_replaces_the_failure_of_a_unit(hosts):
    host = hosts[0]
    host.write("unit = db.service\n")
    (host.dir / "broken").write_text("ActiveState=failed\nResult=exit-code\nExecMainStatus=2\n")
    first = host.serve()
    await_problem(host.node, "lock_down", "m", "critical")
    first.process.terminate()
    first.wait()
    host.write("unit = db.service\nchekc = true\n")
    assert host.serve().wait() == FAILED
    host.clean_up()
    host.serve()
    wait_until(lambda: "chekc" in printed(host.node, "status"), 10, "status has the mistake")
    assert "chekc" in record(host.node, "lock")["cause"]["output"]
    assert "chekc" in printed(host.node, "history", "--all")
    assert "chekc" not in host.node.get("/v1/status").text + host.node.get("/v1/history").text


@pytest.mark.slow
@needs_namespaces
@needs_cgroups
def test_the_problem_of_a_lock_begins_with_the_crash_of_its_unit(hosts):
    host = hosts[0]
    host.write("unit = db.service\ncheck = false\n")
    (host.dir / "broken").write_text("ActiveState=failed\nResult=exit-code\nExecMainStatus=1\n")
    host.serve()
    wait_until(lambda: failures(host.node), 30, "the first start has failed")
    (host.dir / "broken").unlink()
    (host.dir / "properties.db.service").unlink()
    wait_until(lambda: "on n1 is starting; its check fails" in printed(host.node, "health"), 30, "it is down")
    (host.dir / "properties.db.service").write_text(
        "ActiveState=activating\nSubState=auto-restart\nResult=exit-code\nExecMainStatus=2\n")
    wait_until(lambda: "the lock m is down: its unit db.service failed on n1: exit 2" in printed(host.node, "health"),
               15, "the cause comes first")
    (host.dir / "properties.db.service").unlink()  # so that the unit can be stopped


@pytest.mark.slow
@KINDS
def test_the_history_has_each_later_cause_of_an_outage_once(make_cluster, stack, tmp_path, kind):
    def statuses():
        return [each["cause"].get("status") for each in follower.ok("history", "--all")["failures"]]

    leader, follower = listing(make_cluster, kind)
    (status := tmp_path / "status").write_text("3")
    unit = stack.enter_context(contextlib.closing(Unit(leader, "billing", f"exit $(cat {status})", kind=kind)))
    await_problem(follower, CODES[kind], "billing", "critical")
    for value in (78, 5):
        (new := tmp_path / "new").write_text(str(value))
        new.replace(status)
        wait_until(lambda value=value: value in statuses(), 20, f"the history has exit {value}")
    starts = len(unit.starts())
    wait_until(lambda: len(unit.starts()) > starts + 1, 30, "it has failed again")
    assert [each for each in statuses() if each != 3] == [78, 5]


@pytest.mark.slow
def test_the_views_follow_the_repair_of_a_program_that_has_crashed(make_cluster, stack, tmp_path):
    def says(words):
        wait_until(lambda: words in printed(leader, "health"), 15, f"health says that it {words}")

    leader, _ = listing(make_cluster, "exec")
    options = ["--name", "billing", *checked(database := tmp_path / "database")]
    for _ in range(2):
        assert stack.enter_context(Exec(leader, "sh", "-c", "exit 3", options=options)).wait(30) == 3
    says(f"has not been restarted on n{leader.id}, where it failed")
    stack.enter_context(Exec(leader, "sleep", "1d", options=options))
    says(f"its check fails on n{leader.id}: exit 7. It is starting on n{leader.id}")
    database.touch()
    says(f"has run for less than 10s on n{leader.id}")
    wait_until(lambda: record(leader, "exec")["state"] == "up", 30, "it is up")
    assert record(leader, "exec")["cause"]["status"] == 3
    assert "exit 7" not in str(leader.ok("history", "--all")["failures"])


@pytest.mark.slow
@KINDS
def test_an_earlier_failure_is_not_the_cause_of_a_later_outage(make_cluster, stack, tmp_path, kind):
    leader, follower = listing(make_cluster, kind)
    (works := tmp_path / "works").touch()
    with contextlib.ExitStack() as running:
        run(running, leader, kind, script=f"while test -e {works}; do sleep 0.05; done; exit 3")
        works.unlink()
        await_problem(follower, CODES[kind], "billing", "critical")
        works.touch()
        for node in (leader, follower):
            wait_until(lambda: record(node, kind).get("state") == "up", 60, "it is up again")
        wait_until(lambda: CODES[kind] not in str(follower.status()["problems"]), 30, "the problem has ended")
        assert record(follower, kind)["cause"]["status"] == 3
    await_problem(follower, CODES[kind], "billing", "critical")
    assert (record(follower, kind).get("cause") or {}).get("status") != 3


@needs_nobody
@pytest.mark.parametrize("option, public", [("--ready", "--ready fails"), ("--attach", "--attach gets no answer")])
def test_the_reason_of_a_standby_has_a_public_form(node, start, option, public):
    def reasons(**how):
        return [host.get("why") for row in node.ok("locks", **how)["free_locks"] for host in row.get("unready", [])]

    start(node, option, f"sh -c 'echo {OUTPUT} >&2; exit 7'")
    wait_until(lambda: any(OUTPUT in why for why in reasons()), 30, "root sees the output")
    assert reasons(prefix=as_nobody()) == [public]
    assert OUTPUT not in node.get("/v1/overview").text


def test_a_reason_without_a_public_form_is_private(node):
    """`public_why` is optional in the protocol."""
    as_contestant(node, "note-lock", "m", node.ok("add-lease", "--ttl", "10m")["lease"], note_flags=SERVICE,
                  value=OUTPUT)
    wait_until(lambda: OUTPUT in node.run("--json", "locks", text=True).stdout, 30, "root sees the reason")
    assert OUTPUT not in node.get("/v1/overview").text


@pytest.mark.smoke
def test_the_history_of_a_lock_keeps_the_cause_through_a_restart(trio, start):
    assert start(trio[1], command=("sh", "-c", "exit 3")).wait(30) == 3
    assert start(trio[2], command=("sh", "-c", "kill -USR1 $$")).wait(30) == 128 + signal.SIGUSR1
    check = r"printf 'one\n\377two\033\n'; exit 7"
    start(trio[1], "--check", check, "--check-start", "0s", "--check-failures", "1", "--check-interval", "100ms")
    expected = ["its program ended on n1: exit 3", f"its program was killed on n2: signal {signal.SIGUSR1:d}",
                "its check fails on n1: exit 7"]
    for node in trio:
        wait_until(lambda node=node: [each["reason"] for each in failures(node)][:3] == expected, 30, "it has them")
    before = failures(trio[3])[:3]
    assert before[2]["failure"]["output"] == "?two?"
    assert "two" not in trio[3].get("/v1/history?lock=m").text
    trio[3].stop()
    trio[3].start()
    trio.leader()
    assert failures(trio[3])[:3] == before


@pytest.mark.parametrize("number, code", [(signal.SIGKILL, "raftctl_died"), (signal.SIGSTOP, "raftctl_hangs")])
def test_raftd_gives_the_cause_if_exec_cannot(make_cluster, stack, number, code):
    leader, follower = listing(make_cluster, "exec")
    job = stack.enter_context(Exec(leader, "sleep", "1d", options=["--name", "billing"]))
    wait_until(job.commands, 30, "the program runs")
    job.signal(number)
    wait_until(lambda: (record(follower, "exec").get("cause") or {}).get("code") == code, 40, "it has the cause")


@KINDS
def test_all_members_show_the_label(make_cluster, stack, kind):
    leader, follower = listing(make_cluster, kind)
    run(stack, leader, kind, options=["--label", "1.2 β"])
    for node in (leader, follower):
        wait_until(lambda node=node: record(node, kind).get("label") == "1.2 β", 30, "it has the label")


def test_the_environment_sets_the_label_and_a_long_one_is_refused(make_cluster, stack):
    leader, _ = listing(make_cluster, "exec")
    stack.enter_context(Exec(leader, "sleep", "1d", options=["--name", "billing"], env={"RAFTCTL_LABEL": "v2"}))
    wait_until(lambda: record(leader, "exec").get("label") == "v2", 30, "it has the label")
    job = stack.enter_context(Exec(leader, "true", options=["--label", "x" * 64]))
    assert job.wait(30) == FAILED and "--label has 64 bytes, and the limit is 63" in job.err


@pytest.mark.upgrade
def test_the_previous_release_shares_the_facts(make_cluster, start, old, tmp_path):
    cluster = make_cluster(3, options=CALM).formed()
    change_to(cluster[3], old)
    script = f"until test -e {tmp_path}/end; do sleep 0.05; done; exit 3"
    holding(start(cluster[1], "--label", "v1", command=("sh", "-c", script)))
    waiting(start(cluster[3], "--label", "v2"))
    (tmp_path / "end").touch()

    def await_failure(node, what):
        change, = wait_until(lambda: failures(node), 30, what)
        assert (change["cause"], change["failure"]["status"]) == ("died", 3)

    await_failure(cluster[3], "the previous release has seen the failure")
    await_failure(cluster[2], "this version has seen the failure")
    change_to(cluster[2], old)
    await_failure(cluster[2], "the previous release has read the file")
