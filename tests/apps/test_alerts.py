"""The shipped alerts, with the metrics of real clusters in the situations that they report."""
import pathlib
import re
import signal
import subprocess

import pytest
import shipped
from certs import Certs
from exec_jobs import Exec
from harness import CALM, wait_until
from problems import await_problem
from proxy import behind_proxies
from small_disk import disk_state, put_data_on
from viewing import SERVICE, STARTS, STUCK, noted

RULES = shipped.doc("prometheus/raftd.rules.yml")
SAMPLE = re.compile(r"^([a-z0-9_]+)(?:\{(.*)\})? (\S+)$", re.M)
MINUTES = 20  # how long each state lasts: longer than any range of the rules, and any `for` but one


def scrape(nodes):
    """Series -> value, as Prometheus would collect them: only `up` for a node that does not answer."""
    found = {}
    for node in nodes:
        labels = f'job="raftd",instance="n{node.id}"'
        answers = node.is_running() and not node.paused
        found[f"up{{{labels}}}"] = "1" if answers else "0"
        for name, more, value in SAMPLE.findall(node.get("/metrics").text) if answers else []:
            if name == "raftd_log_commit_p99_seconds":
                value = "0.001"  # the disk below the tests may be slow
            found[f"{name}{{{labels}{',' if more else ''}{more}}}"] = value
    return found


def firing(tmp_path, before, after, minute=2 * MINUTES - 6, step="30s"):
    """The alerts that fire after the first metrics were true for MINUTES, and then the second ones
    for as long. A longer step stretches these times."""
    lines = ["rule_files:", f"  - {RULES}", f"evaluation_interval: {step}", "tests:", f"  - interval: {step}",
             "    input_series:"]
    for series in sorted({**before, **after}):
        values = [f"{state[series]}x{2 * MINUTES - 1}" if series in state else f"stale _x{2 * MINUTES - 2}"
                  for state in (before, after)]
        lines += [f"      - series: '{series}'", f"        values: '{' '.join(values)}'"]
    lines += ["    promql_expr_test:",
              "      - expr: count by (alertname) (ALERTS{alertstate=\"firing\"})",
              f"        eval_time: {minute}m"]
    test = tmp_path / "situation.yml"
    test.write_text("\n".join(lines) + "\n")
    done = subprocess.run(["promtool", "test", "rules", test], capture_output=True, text=True, timeout=60, check=False)
    said = done.stdout + done.stderr
    assert done.returncode == 0 or "got:" in said, said
    return set(re.findall(r'alertname=\\?"(\w+)', said))


def all_judge(nodes, status):
    wait_until(lambda: {n.status()["health"]["status"] for n in nodes} == {status}, 15, f"all say {status}")


def test_a_healthy_cluster_fires_nothing(trio, tmp_path):
    all_judge(trio, "healthy")
    metrics = scrape(trio)
    assert firing(tmp_path, metrics, metrics) == set()


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_a_frozen_member(brisk, tmp_path, role):
    all_judge(brisk, "healthy")
    before = scrape(brisk)
    leader = brisk.leader()
    frozen = leader if role == "leader" else brisk.others(leader)[0]
    frozen.pause()
    all_judge(brisk.others(frozen), "degraded")
    brisk.leader()
    assert firing(tmp_path, before, scrape(brisk)) == {
        "RaftdDown", "RaftdDegraded", "RaftdMemberSilent", "RaftdToleratesNoFailure"}


def test_a_missing_link(make_cluster, tmp_path):
    cluster = make_cluster(3)
    proxies = behind_proxies(cluster)
    try:
        first, second = cluster.others(cluster.formed().leader())
        all_judge(cluster, "healthy")
        before = scrape(cluster)
        proxies[second.id].cut(first.id)
        all_judge(cluster, "degraded")
        assert firing(tmp_path, before, scrape(cluster)) == {
            "RaftdDegraded", "RaftdLinkMissing", "RaftdToleratesNoFailure"}
    finally:
        for proxy in proxies.values():
            proxy.close()


def test_an_application_that_has_failed(trio, tmp_path):
    all_judge(trio, "healthy")
    before = scrape(trio)
    trio.leader().run("exec", "--name", "mail", "--", "false")
    all_judge(trio, "degraded")
    named = {series: value for series, value in scrape(trio).items() if "raftd_application_down" not in series}
    assert firing(tmp_path, before, named) == {"RaftdDegraded", "RaftdApplicationDown", "RaftdApplicationFailed",
                                               "RaftdCriticalProblem"}


def test_a_lost_quorum(brisk, tmp_path):
    all_judge(brisk, "healthy")
    before = scrape(brisk)
    left, *others = brisk
    for node in others:
        node.pause()
    all_judge([left], "no_quorum")
    found = firing(tmp_path, before, scrape(brisk))
    assert found == {"RaftdDown", "RaftdNoLeader", "RaftdNoQuorum", "RaftdMemberSilent", "RaftdToleratesNoFailure"}


def test_a_removed_leader(brisk, tmp_path):
    all_judge(brisk, "healthy")
    before = scrape(brisk)
    leader = brisk.leader()
    leader.ok("remove-server", leader.id)
    all_judge(brisk.others(leader), "fragile")
    brisk.leader(brisk.others(leader))
    wait_until(lambda: leader.status()["state"] == "removed", 5, "it is removed")
    wait_until(lambda: "\nraftd_handovers_total 1\n" in leader.get("/metrics").text, 5, "its hand-over is over")
    assert firing(tmp_path, before, scrape(brisk)) == {"RaftdRemovedNodeRuns"}


def test_a_full_disk(small_disks, make_cluster, tmp_path):
    """The alert fires when only the reserve is left, before any write is refused."""
    disk = small_disks(1)[0]
    cluster = make_cluster(3)
    small = put_data_on(cluster[1], disk)
    cluster.formed()
    all_judge(cluster, "healthy")
    before = scrape(cluster)
    disk.fill()
    all_judge(cluster, "degraded")
    assert disk_state(small) == "low" and "puts are refused" not in small.log_text()
    for node in cluster:
        assert {m["id"]: m["disk"] for m in node.status()["members"]} == {1: "low", 2: "ok", 3: "ok"}
    assert firing(tmp_path, before, scrape(cluster)) == {"RaftdDegraded", "RaftdDiskLow", "RaftdToleratesNoFailure"}


def test_locks(make_cluster, tmp_path):
    node = make_cluster(1, options=CALM).formed()[1]
    node.run("lock", "job", "--", "true")
    node.run("lock", "service", "--", "true")
    before = scrape([node])
    assert firing(tmp_path, before, before) == set()
    for _ in range(6):
        node.run("lock", "service", "--", "false")
    with Exec(node, "sleep", "1d", lock="service") as job:
        job.running(1, 30)
        job.signal(signal.SIGTERM)
        job.wait()
    after = scrape([node])
    assert firing(tmp_path, before, after, minute=MINUTES + 5) == {"RaftdLockFlaps", "RaftdLockWithoutHolder"}


def test_services(make_cluster, tmp_path):
    node = make_cluster(1, options=CALM).formed()[1]
    before = scrape([node])
    noted(node, "alone", SERVICE | STUCK, "db.service does not stop")
    noted(node, "failing", STARTS, "the check fails")
    noted(node, "never-held", SERVICE, "no carrier", outside=True)
    noted(node, "alone", SERVICE | STUCK, "data.mount is active", outside=True)
    wait_until(lambda: all(node.status()[f"{state}_locks"] for state in ("abandoned", "stuck", "leftover")), 10,
               "all have a note")
    assert firing(tmp_path, before, scrape([node])) == {
        "RaftdLockWithoutStandby", "RaftdLockStuck", "RaftdLockLeftover", "RaftdLockWithoutHolder",
        "RaftdLockNotReady", "RaftdCriticalProblem", "RaftdDegraded"}


def test_a_member_that_stays_drained(make_cluster, tmp_path):
    node = make_cluster(1, options=CALM).formed()[1]
    node.ok("drain")
    drained = scrape([node])
    assert firing(tmp_path, drained, drained) == set()
    assert firing(tmp_path, drained, drained, minute=250, step="5m") == {"RaftdMemberDrained"}


def test_a_lock_that_stays_paused(make_cluster, tmp_path):
    node = make_cluster(1, options=CALM).formed()[1]
    with Exec(node, "sleep", "1d", lock="m"):
        wait_until(lambda: node.ctl("holder", "m").code == 0, 30, "the lock is held")
        node.ok("pause", "m")
        paused = scrape([node])
    wait_until(lambda: node.ok("locks")["free_locks"], 30, "the lock is free")
    down = scrape([node])
    assert firing(tmp_path, down, down, minute=70, step="5m") == {"RaftdLockDown"}
    assert firing(tmp_path, paused, paused) == set()
    assert firing(tmp_path, paused, paused, minute=250, step="5m") == {"RaftdLockPaused"}


# Situations that take long to cause. Instead, this metric of a healthy cluster gets this value.
CHANGED = {
    "RaftdNobodyClaims": ("raftd_is_leader", 0),
    "RaftdLeaderChangesOften": ("raftd_leader_changes_total", 100),
    "RaftdHandOverFails": ("raftd_handovers_failed_total", 1),
    "RaftdMemberLags": ("raftd_member_lag_entries", 20000),
    "RaftdMembershipPending": ("raftd_membership_pending", 1),
    "RaftdMaintenanceUnfinished": ("raftd_maintenance_seconds", 3601),
    "RaftdDiskStalled": ("raftd_disk_stalls_total", 1),
    "RaftdStateNearQuota": ("raftd_state_used_bytes", 1 << 50),
    "RaftdSlowDisk": ("raftd_log_commit_p99_seconds", 0.2),
    "RaftdRefusesHTTP": ("raftd_http_refused_total", 1),
    "RaftdCertificateExpires": ("raftd_tls_certificate_expiry_timestamp_seconds", 13 * 86400),  # now is 1970
    "RaftdAuthorityExpires": ("raftd_tls_ca_expiry_timestamp_seconds", 29 * 86400),
}


def test_a_failed_job(make_cluster, tmp_path):
    """Also among more jobs than have series, after a restart, and if the names are hidden."""
    node = make_cluster(1).formed()[1]
    node.run("once", "z", "--every", "1s", "--", "true")
    success = node.ok("once", "z")["last_success_ms"]
    for i in range(256):
        node.run("once", f"job{i}", "--every", "1h", "--", "true")
    before = scrape([node])
    wait_until(lambda: node.run("once", "z", "--every", "1s", "--value", 'db"2', "--", "false").returncode, 30, "a run")
    node.stop()
    node.start()
    node.cluster.settled()
    failed = scrape([node])
    labels = '{job="raftd",instance="n1",name="z"'
    assert float(failed[f"raftd_job_last_success_timestamp_seconds{labels}}}"]) == success / 1000
    assert float(failed[f"raftd_job_last_run_timestamp_seconds{labels}}}"]) >= success / 1000
    assert f'raftd_job_last_run_info{labels},state="failed",host="db\\"2"}}' in failed
    assert sum(series.startswith("raftd_job_failures") for series in failed) == 256
    assert len(node.get("/v1/overview").obj["jobs"]) == 20
    node.stop()
    node.options["http.show_locks"] = "no"
    node.start()
    node.cluster.settled()
    hidden = scrape([node])
    assert not any(series.startswith("raftd_job_") for series in hidden) and not node.get("/v1/overview").obj["jobs"]

    def few(metrics):
        return {series: value for series, value in metrics.items() if 'name="job' not in series}

    usual = firing(tmp_path, few(before), few(before))
    for after in (failed, hidden):
        assert firing(tmp_path, few(before), few(after)) - usual == {"RaftdJobFailed"}


def test_one_metric_fires_one_alert(make_cluster, tmp_path):
    cluster = make_cluster(3, options=CALM)
    Certs(tmp_path / "certs").use(cluster)
    cluster.formed()
    all_judge(cluster, "healthy")
    healthy = scrape(cluster)
    healthy |= {series: str(-365 * 86400) for series in healthy if re.match(r"raftd_tls_\w+_start_", series)}
    for alert, (metric, value) in CHANGED.items():
        changed = {series: str(value) for series in healthy if series.partition("{")[0] == metric}
        assert changed, metric
        assert firing(tmp_path, healthy, {**healthy, **changed}) == {alert}
    gone = {series: "0" for series in healthy if series.startswith("up{")}
    assert firing(tmp_path, healthy, gone) == {"RaftdDown", "RaftdAllDown"}


def test_a_problem_without_an_earlier_alert(make_cluster, tmp_path):
    """Two hidden locks that are down have one series, and so one alert."""
    cluster = make_cluster(3, options={**CALM, "http.show_locks": "no"})
    cluster[1].options["storage.state_max_bytes"] = "100M"
    cluster.formed()
    await_problem(cluster[1], "settings_differ")
    warned = scrape(cluster)
    assert firing(tmp_path, warned, warned) == {"RaftdWarning"}
    for name in ("db", "mail"):
        noted(cluster[1], name, SERVICE, "no carrier", outside=True)
    for name in ("db", "mail"):
        await_problem(cluster[1], "lock_down", name, "critical")
    assert re.findall(r"^raftd_problem{.*critical.*", cluster[1].get("/metrics").text, re.M) == [
        'raftd_problem{code="lock_down",subject="",severity="critical"} 1']
    assert firing(tmp_path, warned, scrape(cluster)) == {
        "RaftdWarning", "RaftdCriticalProblem", "RaftdLockWithoutHolder", "RaftdDegraded"}


def test_each_alert_has_a_test():
    text = pathlib.Path(__file__).read_text()
    assert [x for x in re.findall(r"alert: (\w+)", RULES.read_text()) if f'"{x}"' not in text] == []
