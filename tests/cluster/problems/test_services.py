"""The problems of applications, locks and jobs: each is raised, its advice is followed, and it ends."""
import contextlib

import pytest
from exec_jobs import Exec, announce, open_stream
from harness import CALM, wait_until
from lock_jobs import finish, holding, waiting
from needs import needs_root
from nobody import as_nobody
from problems import await_end, await_problem, codes, listed
from restarted import Unit
from sites import stays_true
from timers import clock_at
from views import application, leader_of, metrics, verdict

pytestmark = pytest.mark.slow
QUICK = {**CALM, "raft.election_timeout": "2s", "raft.heartbeat_interval": "400ms"}


@pytest.fixture(name="stack")
def _stack(make_cluster):
    with contextlib.ExitStack() as stack:
        yield stack


def trio_of(make_cluster, **options):
    """The leader, and then the two followers."""
    cluster = make_cluster(3, options={**QUICK, **options}).formed()
    return [leader_of(cluster), *cluster.others(leader_of(cluster))]


def unit(stack, node, name, **more):
    return stack.enter_context(contextlib.closing(Unit(node, name, **more)))


def checks(database):
    return "--check", f"test -e {database}", "--check-interval", "100ms"


def is_quiet(nodes):
    return not any(listed(node, severity="critical") for node in nodes)


def until_app(node, predicate, what):
    wait_until(lambda: any(map(predicate, node.status()["applications"])), 30, what)


def until_it_runs(node, standbys):
    until_app(node, lambda a: a["state"] == "runs" and len(a["waits_on"]) == standbys, "it runs, and the others wait")


# ---- Applications ----

@pytest.mark.smoke
@pytest.mark.problem("application_down")
def test_an_application_whose_database_is_down(make_cluster, stack, tmp_path):
    """Each new copy has a minute to pass its check."""
    nodes, database = trio_of(make_cluster), tmp_path / "database"
    database.touch()
    for node in nodes:
        unit(stack, node, "billing", options=checks(database))
    until_it_runs(nodes[0], 2)
    database.unlink()
    until_app(nodes[2], lambda a: a["starting"] and a["losses"], "a second copy is starting")
    wait_until(lambda: all(node.status()["health"]["status"] == "degraded" for node in nodes) and
               nodes[2].status()["applications"][0]["state"] == "starting", 30, "the cluster is degraded")
    found = [await_problem(node, "application_down", "billing", "critical") for node in nodes]
    assert "its check fails on n" in found[0]["summary"] and found[0]["age_ms"] >= 10000
    assert metrics(nodes[1])['raftd_application_faulty{application="billing"}'] == 1

    nodes[0].ok("step-down", timeout="30s")  # neither a move nor a restart begins the time again
    nodes[1].restart()
    for node in nodes:
        assert await_problem(node, "application_down", "billing", "critical")["since_ms"] < found[0]["since_ms"] + 5000
    database.touch()
    for node in nodes:
        await_end(node, "application_down")


def test_a_slow_first_start_and_a_slow_planned_move_are_no_outage(make_cluster, stack, tmp_path):
    nodes, database = trio_of(make_cluster), tmp_path / "database"
    for node in nodes:
        unit(stack, node, "billing", options=checks(database))
    until_app(nodes[0], lambda a: a["starting"] and len(a["waits_on"]) == 2, "it is starting")
    stays_true(lambda: is_quiet(nodes), 6, "nothing is critical")
    nodes[0].ok("step-down", timeout="30s")
    stays_true(lambda: is_quiet(nodes), 12, "nothing is critical")


def test_a_slow_start_after_the_death_of_the_leader_is_an_outage(make_cluster, stack, tmp_path):
    nodes, database = trio_of(make_cluster), tmp_path / "database"
    database.touch()
    for node in nodes:
        unit(stack, node, "billing", options=("--check", f"test -e {database} -a $RAFTD_NODE_ID = {nodes[0].id}",
                                              "--check-interval", "100ms"))
        until_it_runs(nodes[0], nodes.index(node))  # or the leadership may go to a copy that is there first
    nodes[0].kill()
    for node in nodes[1:]:
        await_problem(node, "application_down", "billing", "critical")


@pytest.mark.problem("application_no_standby", "application_stopped")
def test_the_units_of_the_standbys_end_and_then_the_last_one(make_cluster, stack):
    nodes = trio_of(make_cluster)
    first, *standbys = [unit(stack, node, "billing") for node in nodes]
    until_it_runs(nodes[0], 2)
    assert not any(map(codes, nodes))
    for standby in standbys:
        standby.stop()
    wait_until(lambda: verdict(nodes[1]) == (0, "healthy: 3 voters, tolerates 1 failure; the application billing has "
                                                "no standby"), 30, "health warns")
    again = unit(stack, nodes[1], "billing")
    await_end(nodes[2], "application_no_standby")

    again.stop()
    first.stop()
    assert await_problem(nodes[2], "application_stopped", "billing")["severity"] == "warning"
    assert verdict(nodes[0])[0] == 0
    unit(stack, nodes[0], "billing")
    await_end(nodes[2], "application_stopped")


def test_a_listed_application_has_to_run_and_needs_a_standby(make_cluster, stack):
    nodes = trio_of(make_cluster, **{"cluster.applications": "billing"})
    first = announce(stack, nodes[0], "billing")  # a new cluster excuses a service until its first start
    until_app(nodes[1], lambda a: a.get("record", {}).get("state") == "up", "it is up")
    first.close()
    await_problem(nodes[1], "application_down", "billing", "critical")
    announce(stack, nodes[0], "billing")
    await_problem(nodes[1], "application_no_standby", "billing")
    assert codes(nodes[1]) == ["application_no_standby"]


@needs_root
@pytest.mark.problem("application_unlisted")
def test_programs_have_no_failover_until_the_advised_line_is_added(make_cluster, stack):
    """The line has to name web, too, which is an application only as long as there is no list."""
    leader, standby, third = nodes = trio_of(make_cluster)
    billing, unnamed = {}, {}
    for node in leader, standby:
        unit(stack, node, "web")
        until_it_runs(leader, nodes.index(node))
        billing[node] = stack.enter_context(Exec(node, "sleep", "1d", options=["--name", "billing"],
                                                 prefix=as_nobody()))
        open_stream(stack, node, "mail")
        unnamed[node] = open_stream(stack, node)
    stack.enter_context(Exec(leader, "sleep", "1d", prefix=as_nobody())).running()  # a job causes no warning
    billing[leader].said("the leadership does not follow billing")
    hosts = ", ".join(sorted(f"n{node.id}" for node in (leader, standby)))
    summaries = {f"the leadership does not follow {what} on {hosts}, because [cluster] applications does not list it"
                 for what in ("billing", "mail", "a sidecar without a name")}
    wait_until(lambda: {problem["summary"] for problem in listed(third, severity="warning")} == summaries, 30,
               "each program has its warning")
    assert verdict(third)[0] == 0
    advice = {problem["subject"]: problem["advice"] for problem in listed(third, "application_unlisted")}
    line, = {text.partition("in each raftd.conf, and reload: ")[2] for text in advice.values()}

    assert "?application&name=sidecar" in advice[None]
    for node, stream in unnamed.items():
        stream.close()
        open_stream(stack, node, "sidecar")
    for node in nodes:
        node.conf.write_text(node.conf.read_text().replace("[cluster]\n", f"[cluster]\n{line}\n"))
        node.ok("reload")
    for name in "web", "billing", "mail", "sidecar":
        application(third, name, runs_on=leader.id, waits_on=[standby.id])
    wait_until(lambda: not any(map(codes, nodes)), 30, "the lists are empty")
    billing[leader].process.kill()
    billing[standby].running(seconds=30)


def test_services_on_one_member_get_no_warning(make_cluster, stack, start, tmp_path):
    (tmp_path / "m.conf").write_text("")
    (tmp_path / "m.conf").chmod(0o644)
    one = make_cluster(1, options={**QUICK, "cluster.applications": "billing", "cluster.locks": "m"}).formed()[1]
    unit(stack, one, "billing").runs()
    holding(start(one, "--config", tmp_path / "m.conf"))
    without_list = make_cluster(1, options=QUICK).formed()[1]
    open_stream(stack, without_list, "mail")
    wait_until(lambda: not codes(one), 30, "the services are up")
    stays_true(lambda: not any(map(codes, [one, without_list])), 7, "the lists are empty")


# ---- Locks ----

@pytest.mark.problem("lock_down")
def test_a_lock_whose_database_is_down(make_cluster, start, tmp_path):
    nodes, database = trio_of(make_cluster, **{"http.show_locks": "no"}), tmp_path / "database"
    database.touch()
    holding(start(nodes[0], *checks(database)))
    wait_until(lambda: "starting" not in nodes[0].ok("holder", "m"), 30, "the check has passed")
    waiting(start(nodes[1], *checks(database)))
    database.unlink()
    found = await_problem(nodes[2], "lock_down", "m", "critical")
    assert "its holder on n" in found["summary"] and "its check fails on n" in found["summary"]
    code, line = verdict(nodes[2])
    assert code == 1 and line.startswith("degraded: 3 voters, tolerates 1 failure; the service of the lock m is down")

    public = nodes[2].get("/v1/status").obj
    critical = [(p["code"], p["subject"]) for p in public["problems"] if p["severity"] == "critical"]
    assert critical == [("lock_down", None)]
    assert "lock m" not in str(public) and "lock m" not in nodes[2].get("/v1/overview").text
    database.touch()
    await_end(nodes[2], "lock_down")


def test_a_lock_is_down_while_the_host_of_its_holder_is_off(make_cluster, start):
    nodes = trio_of(make_cluster)
    holder = holding(start(nodes[1], "--check", "true", "--ttl", "1h"))
    waiting(start(nodes[2], "--check", "true", "--ttl", "1h"))
    wait_until(lambda: "starting" not in nodes[0].ok("holder", "m"), 30, "the check has passed")
    nodes[1].kill()
    holder.process.kill()
    assert "keeps the lock until its lease expires" in await_problem(nodes[2], "lock_down", "m", "critical")["summary"]


@pytest.mark.problem("lock_no_standby", "lock_paused", "lock_stopped")
def test_a_lock_loses_its_standby_is_paused_and_is_stopped(make_cluster, start):
    nodes = trio_of(make_cluster)
    holder = holding(start(nodes[0], "--check", "true"))
    standby = waiting(start(nodes[1], "--check", "true"))
    standby.process.terminate()
    await_problem(nodes[2], "lock_no_standby", "m")
    standby = waiting(start(nodes[1], "--check", "true"))
    await_end(nodes[2], "lock_no_standby")

    nodes[0].ok("pause", "m")
    assert "raftctl resume m" in await_problem(nodes[2], "lock_paused", "m")["advice"]
    nodes[0].ok("resume", "m")
    await_end(nodes[2], "lock_paused")

    for job in standby, holder:
        job.process.terminate()
        job.wait()
    assert "raftctl forget m" in await_problem(nodes[2], "lock_stopped", "m", "warning")["advice"]
    nodes[0].ok("forget", "m")
    wait_until(lambda: not any(map(codes, nodes)), 30, "the lists are empty")


def test_a_listed_lock_has_to_be_held(make_cluster, start):
    nodes = trio_of(make_cluster, **{"cluster.locks": "app/leader"})
    gauge = 'raftd_lock_down{lock="app/leader"}'
    await_problem(nodes[1], "lock_down", "app/leader", "warning")  # a new cluster excuses it until its first start
    assert metrics(nodes[1])[gauge] == 1
    first = holding(start(nodes[0], name="app/leader"))
    await_end(nodes[1], "lock_down")
    assert metrics(nodes[1])[gauge] == 0
    finish(first)
    await_problem(nodes[1], "lock_down", "app/leader", "critical")
    code, line = verdict(nodes[1])
    assert code == 1 and line.startswith("degraded: 3 voters, tolerates 1 failure; the service of the lock app/leader "
                                         "is down: it has no holder, and no host waits for it")
    holding(start(nodes[0], name="app/leader"))
    await_problem(nodes[1], "lock_no_standby", "app/leader")
    assert verdict(nodes[1])[0] == 0

    nodes[2].options["cluster.locks"] = ""
    nodes[2].write_conf()
    nodes[2].ok("reload")
    assert await_problem(nodes[0], "settings_differ")["summary"].startswith("cluster.locks has to be the same")


@pytest.mark.problem("lock_flaps")
@pytest.mark.no_sanitizer("libfaketime has to be the first library of raftd")
def test_a_lock_flaps_until_ten_minutes_after_the_repair(make_cluster, tmp_path):
    """The clock of raftd is set forward in place of the wait."""
    cluster, clock = make_cluster(1, options=QUICK), tmp_path / "clock"
    clock.write_text("+0")
    node = cluster[1]
    node.env = {key: value for key, value in clock_at(0).items() if key != "FAKETIME"}
    node.env |= {"FAKETIME_TIMESTAMP_FILE": str(clock), "FAKETIME_NO_CACHE": "1", "FAKETIME_FORCE_MONOTONIC_FIX": "0"}
    cluster.formed()
    for _ in range(5):
        assert node.run("lock", "m", "--", "false").returncode == 1
    await_problem(node, "lock_flaps", "m")
    assert node.run("lock", "m", "--", "true").returncode == 0
    (tmp_path / "later").write_text("+11m")
    (tmp_path / "later").replace(clock)
    await_end(node, "lock_flaps")


# ---- Jobs ----

@pytest.mark.problem("job_failed")
def test_a_job_fails(make_cluster):
    nodes = trio_of(make_cluster)
    for name in "nightly", "removed":
        assert nodes[0].run("once", name, "--every", "24h", "--", "false").returncode == 1
        assert await_problem(nodes[1], "job_failed", name)["summary"].startswith(f"the job {name} has failed on ")
    assert verdict(nodes[1])[0] == 0 and verdict(nodes[1])[1].endswith("; 1 more problem")
    assert nodes[0].run("once", "nightly", "--every", "24h", "--retry", "--", "true").returncode == 0
    nodes[0].ok("once", "removed", "--forget")
    await_end(nodes[1], "job_failed")
