"""Stories of outages. Each one runs with an application and with a lock, and demands the same result of both."""
import contextlib
import signal
import threading
import time

import pytest
from exec_jobs import Exec, announce
from harness import CALM, SLOWDOWN, wait_until
from problems import await_end, await_problem, listed, past
from restarted import SOUND, Unit
from sites import stays_true
from timers import clock_at
from timing import require_timed
from views import application, leader_of, metrics

pytestmark = pytest.mark.slow
CRITICAL_S = 10
SLACK_S = 3 * SLOWDOWN
both_timeouts = pytest.mark.parametrize("timeout", ["1s", "2s"])


class Service:
    """The service `billing`, listed in [cluster], on three members."""

    def __init__(self, kind, make_cluster, stack, directory):
        self.kind, self.make_cluster, self.stack, self.dir = kind, make_cluster, stack, directory
        self.word = "application" if kind == "exec" else "lock"
        self.down, self.no_standby = f"{self.word}_down", f"{self.word}_no_standby"
        self.nodes = []

    def form(self, timeout="2s", prepare=lambda node: None):
        """Returns the leader, and then the followers."""
        cluster = self.make_cluster(3, options={**CALM, "raft.election_timeout": timeout,
                                                "raft.heartbeat_interval": "200ms", f"cluster.{self.word}s": "billing"})
        for node in cluster:
            prepare(node)
        leader = leader_of(cluster.formed())
        self.nodes = [leader, *cluster.others(leader)]
        return self.nodes

    def start(self, node, *options, script=SOUND):
        unit = Unit(node, "billing", script=script, options=options, kind=self.kind)
        return self.stack.enter_context(contextlib.closing(unit))

    def start_on(self, nodes, *options):
        """Starts it on the first of these members, and then on the others, which wait."""
        units = [self.start(nodes[0], *options).runs()]
        units += [self.start(node, *options) for node in nodes[1:]]
        wait_until(lambda: self.is_up(nodes[0], standbys=len(nodes) - 1), 30, "it is up, and the others wait")
        return units

    def row(self, node):
        rows = node.status()["applications"] if self.kind == "exec" else node.ok("locks")["locks"]
        return next((row for row in rows if row["name"] == "billing"), {})

    def is_up(self, node, standbys):
        row = self.row(node)
        if self.kind == "exec":
            return row.get("state") == "runs" and len(row["waits_on"]) == standbys
        return row.get("waiting") == standbys and "starting" not in row

    def record(self, node):
        if self.kind == "exec":
            return self.row(node).get("record", {})
        answer = node.ok("locks")
        return next((row.get("record", {}) for row in answer["locks"] + answer["free_locks"]), {})

    def move(self, to):
        to.ok("transfer", to.id, *["--lock", "billing"] * (self.kind == "lock"), timeout="30s")

    def critical(self, node):
        return listed(node, self.down, "billing", "critical")

    def ended(self, node):
        return [problem for problem in past(node, self.down, "billing") if problem["until_ms"]]

    def repair(self, file):
        """Creates the file when each member has recorded the outage. Returns that time."""
        wait_until(lambda: all(past(node, self.down, "billing") for node in self.nodes), 10, "it is in the history")
        (self.dir / file).touch()
        return time.time()


@pytest.fixture(name="service", params=["exec", "lock"])
def _service(request, make_cluster, tmp_path):
    with contextlib.ExitStack() as stack:
        yield Service(request.param, make_cluster, stack, tmp_path)


def check_of(service, interval="200ms"):
    """The check passes while the file `database` exists. Each failure adds its time to the file `failures`."""
    (service.dir / "database").touch()
    return ("--check", f"test -e {service.dir}/database || {{ date +%s.%N >>{service.dir}/failures; "
            "echo Connection refused; exit 7; }", "--check-interval", interval)


def lose_database(service):
    """Returns the time of the first check that has failed."""
    failures = service.dir / "failures"
    (service.dir / "database").unlink()
    return float(wait_until(lambda: failures.exists() and failures.read_text().split(), 30, "a check fails")[0])


def assert_critical_at(service, began, after_s):
    """All members list the outage when it has lasted that long, and date it alike."""
    require_timed()
    seen = [(await_problem(node, service.down, "billing", "critical", seconds=after_s + 10), time.time())
            for node in service.nodes]
    for found, seen_at in seen:
        assert after_s - 0.5 <= seen_at - began <= after_s + SLACK_S
        assert abs(found["since_ms"] / 1000 - began) <= 1.5 * SLOWDOWN


@contextlib.contextmanager
def load_balancer(nodes):
    """Asks each member whether it leads. Such a claim makes the next leader wait."""
    is_over = threading.Event()

    def ask():
        while not is_over.wait(0.1):
            for node in nodes:
                node.get("/health/leader")
    thread = threading.Thread(target=ask)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()


@both_timeouts
@pytest.mark.timed
def test_the_database_goes_down(service, timeout):
    """The followers have just had a report, so they hear of the failure only after the hand-over."""
    nodes = service.form(timeout)
    service.start_on(nodes, *check_of(service, "100ms"), "--check-failures", "1")
    with load_balancer(nodes):
        stays_true(lambda: all(service.is_up(node, standbys=2) for node in nodes), 3, "all members see it up")
        began = lose_database(service)
        assert_critical_at(service, began, CRITICAL_S)
    gauge = 'raftd_application_faulty{application="billing"}' if service.kind == "exec" else \
        'raftd_lock_down{lock="billing"}'
    for node in nodes:
        assert metrics(node)[gauge] == 1
        record = service.record(node)
        assert (record["state"], record["critical"]) == ("down", True) and record["failures"] >= 1
        assert record["cause"]["status"] == 7 and record["cause"]["output"] == "Connection refused"
        assert "exit 7" in service.critical(node)[0]["summary"]
        assert "Connection refused" not in node.get("/v1/overview").text + node.get("/v1/status").text

    repaired = service.repair("database")
    for node in nodes:
        await_end(node, service.down)
        assert service.record(node)["state"] == "up" and metrics(node)[gauge] == 0
        [outage] = wait_until(lambda: service.ended(node), 10, "the history has the outage")
        assert abs(outage["length_ms"] / 1000 - (repaired - began)) <= SLACK_S


@pytest.mark.parametrize("interval_s", [0.2, 6])
@pytest.mark.timed
def test_the_failed_checks_are_a_part_of_the_outage(service, interval_s):
    """raftctl dates the fault half an interval before the first failed check, and the third one ends the instance."""
    service.start_on(service.form(), *check_of(service, f"{interval_s * 1000:.0f}ms"))
    assert_critical_at(service, lose_database(service) - interval_s / 2, max(CRITICAL_S, 2.5 * interval_s))


@both_timeouts
@pytest.mark.timed
def test_the_preferred_host_returns_with_an_instance_that_never_passes_its_check(service, timeout):
    first, preferred, _ = nodes = service.form(timeout)
    check = ("--check", f"test $RAFTD_NODE_ID != {preferred.id} -o -e {service.dir}/repaired",
             "--check-interval", "200ms", *["--prefer", f"n{preferred.id}"] * (service.kind == "lock"))
    healthy = service.start_on([first], *check)[0]
    if service.kind == "exec":
        preferred.options["node.priority"] = "200"
        preferred.write_conf()
        preferred.ok("reload")
    service.start(preferred, *check)
    wait_until(lambda: not healthy.job.commands(), 90, "raftd stops the healthy instance")
    stopped = time.time()
    for node in nodes:
        await_problem(node, service.down, "billing", "critical", seconds=20)
    assert time.time() - stopped <= 20 * SLOWDOWN

    gap_s = service.repair("repaired") - stopped
    for node in nodes:
        [outage] = wait_until(lambda: service.ended(node), 30, "the history has the outage")
        assert abs(outage["length_ms"] / 1000 - gap_s) <= SLACK_S


def test_a_deploy_leaves_a_crashing_version_on_the_only_standby(service):
    """tests/unit/core/scan/test_outages.c lets an hour pass."""
    first, standby, _ = nodes = service.form()
    service.start_on([first])
    broken = service.start(standby, script="exit 3")
    wait_until(lambda: service.is_up(first, standbys=1), 30, "the new version waits")
    with contextlib.suppress(AssertionError):  # the command may report that the move has failed
        service.move(standby)
    wait_until(broken.starts, 30, "the new version has been tried")
    for node in nodes:
        wait_until(lambda: any("has failed on each standby" in p["summary"] for p in listed(node, service.no_standby)),
                   40, "the standby is a warning")
        assert service.record(node)["failed_standbys"] == [standby.id]

    standby.restart()
    wait_until(lambda: service.record(first)["failed_standbys"] == service.record(standby).get("failed_standbys") ==
               [standby.id], 30, "the restart of raftd has repaired nothing")

    broken.stop()
    service.start(standby)
    for node in nodes:
        wait_until(lambda: service.record(node)["standbys"] == [standby.id], 30, "the standby is replaced")
        await_end(node, service.no_standby)


def test_the_history_has_the_cause_of_a_quick_failover(service):
    first, *others = nodes = service.form()
    crash = service.dir / "crash"
    service.start(first, script=f"until rm {crash} 2>/dev/null; do sleep 0.1; done; exit 3").runs()
    service.start(others[0])
    wait_until(lambda: service.is_up(first, standbys=1), 30, "it is up, and another instance waits")
    crash.touch()
    for node in nodes:
        [failure] = wait_until(lambda: node.ok("history", "--all")["failures"], 30, "the history has the failure")
        assert (failure["subject"], failure["cause"]["status"]) == ("billing", 3)
    others[1].restart()
    assert f"billing failed: its program ended on n{first.id}: exit 3" in \
        others[1].run("history", "--all", text=True).stdout


@pytest.mark.no_sanitizer("libfaketime has to be the first library of raftd")
def test_the_clocks_go_back_after_a_failover(service):
    clock = service.dir / "clock"
    clock.write_text("+0")

    def fake(node):
        node.env = {key: value for key, value in clock_at(0).items() if key != "FAKETIME"}
        node.env |= {"FAKETIME_TIMESTAMP_FILE": str(clock), "FAKETIME_NO_CACHE": "1",
                     "FAKETIME_FORCE_MONOTONIC_FIX": "0"}
    nodes = service.form(prepare=fake)
    first = service.start_on(nodes)[0]
    first.job.signal(signal.SIGKILL)
    wait_until(lambda: len(first.starts()) == 2 and service.is_up(nodes[1], standbys=2), 30, "it has failed over")
    stays_true(lambda: not any(map(service.critical, nodes)), 3, "the failover is over")
    (service.dir / "earlier").write_text("-2h")
    (service.dir / "earlier").replace(clock)
    stays_true(lambda: not any(listed(node, severity="critical") for node in nodes), 12, "nothing is critical")
    assert [service.record(node)["state"] for node in nodes] == ["up"] * 3


@pytest.mark.smoke
def test_a_service_is_not_up_after_a_lost_quorum_until_it_is_heard_from(service):
    survivor, *others = nodes = service.form()
    unit = service.start_on([survivor], "--check", "true", *["--ttl", "30s"] * (service.kind == "lock"))[0]
    for node in others:
        node.kill()
    unit.is_stopped.set()
    unit.job.signal(signal.SIGKILL)
    await_problem(survivor, "no_quorum", severity="critical")
    assert service.record(survivor)["state"] in ("unconfirmed", "down")
    for node in others:
        node.start()
    wait_until(lambda: all(node.status()["health"]["told_by"] for node in nodes), 30, "there is a leader again")
    stays_true(lambda: all(service.record(node)["state"] != "up" for node in nodes), 6, "it is not up")


# ---- Views that have to agree ----

def test_an_application_does_not_wait_on_a_member_that_is_off(make_cluster, tmp_path):
    with contextlib.ExitStack() as stack:
        service = Service("exec", make_cluster, stack, tmp_path)
        first, second, third = service.form()
        service.start_on([first, second, third])
        third.kill()
        assert f"n{third.id}" not in application(second, "billing", waits_on=[second.id])["summary"]


def test_a_program_that_fails_at_each_start_keeps_the_cluster_degraded(make_cluster, tmp_path):
    """Its restarted exec waits on the leader during each handover, which is no sign of life."""
    def statuses():
        return {node.status()["health"]["status"] for node in service.nodes}

    with contextlib.ExitStack() as stack:
        service = Service("exec", make_cluster, stack, tmp_path)
        units = [service.start(node, script="exit 3") for node in service.form()]
        wait_until(lambda: len(set(units[0].starts())) == 3 and statuses() == {"degraded"}, 30, "it fails everywhere")
        stays_true(lambda: "healthy" not in statuses(), 10, "no member says healthy")
        assert "exit 3" in await_problem(service.nodes[0], service.down, "billing", "critical")["summary"]


def test_an_unlisted_application_that_loses_its_claim_in_a_stall_is_down(make_cluster):
    cluster = make_cluster(3, options={"raft.election_timeout": "2s"}).formed()
    first = leader_of(cluster)
    with Exec(first, "sleep", "1d", options=["--name", "billing"]) as job:
        wait_until(lambda: all([row.get("record", {}).get("state") for row in node.status()["applications"]] == ["up"]
                               for node in cluster), 30, "all members see it up")
        first.pause()
        job.wait(30)
        first.resume()
    for node in cluster:
        await_problem(node, "application_down", "billing", "critical", seconds=30)


def test_history_and_status_agree_on_a_killed_sidecar(make_cluster, tmp_path):
    with contextlib.ExitStack() as stack:
        first, second, _ = Service("exec", make_cluster, stack, tmp_path).form()
        sidecar = announce(stack, first, "billing")
        announce(stack, second, "billing")
        application(first, "billing", runs_on=first.id, waits_on=[second.id])
        sidecar.close()
        [loss] = application(second, "billing", runs_on=second.id)["losses"]
        assert loss["cause"] == second.ok("history")["changes"][-1]["motive"] == "failed"
