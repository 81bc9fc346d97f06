"""A real Prometheus with the shipped rules, and a real Icinga with the lines of docs/monitoring.md."""
import contextlib
import grp
import json
import os
import pwd
import re
import signal
import subprocess
import urllib.parse
import urllib.request

import pytest
import shipped
from exec_jobs import Exec
from harness import RAFTCTL, ROOT, WITH_PARENT, wait_until

ICINGA = """
object CheckerComponent "checker" { }
object PerfdataWriter "results" {
  service_temp_path = "DIR/temp"
  service_perfdata_path = "DIR/result"
  host_temp_path = "DIR/host-temp"
  host_perfdata_path = "DIR/host"
  service_format_template = "$service.state$\\t$service.perfdata$\\t$service.output$"
  rotation_interval = 1s
}
object Host "web1" { check_command = "raftd"; enable_active_checks = false; vars.raftd = true }
template Service "often" default { check_interval = 1s; retry_interval = 1s }
"""


@pytest.fixture(name="webs")
def _webs(make_cluster):
    cluster = make_cluster(3)
    for node in cluster:
        node.options["node.name"] = f"web{node.id}"
    return cluster.formed()


@contextlib.contextmanager
def running(log, *words, env=None):
    with open(log, "wb") as out, subprocess.Popen([*WITH_PARENT, *map(str, words)], stdin=subprocess.DEVNULL, env=env,
                                                  stdout=out, stderr=out, start_new_session=True) as process:
        try:
            yield
        finally:
            os.killpg(process.pid, signal.SIGKILL)


@contextlib.contextmanager
def billing_fails(nodes):
    """Its program runs, but its database is down, so it never passes its check."""
    with contextlib.ExitStack() as stack:
        for node in nodes:
            stack.enter_context(Exec(node, "sleep", "1d",
                                     options=["--name", "billing", "--check", "false", "--check-start", "1s"]))
        yield


@contextlib.contextmanager
def prometheus(cluster, directory):
    """Yields a function that asks its API."""
    address = f"{cluster.address}:{cluster.new_ports(1)[0]}"
    (directory / "prometheus.yml").write_text(json.dumps({
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": [str(shipped.doc("prometheus/raftd.rules.yml"))],
        "scrape_configs": [{"job_name": "raftd", "static_configs": [{"targets": [node.http for node in cluster]}]}]}))
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def ask(path, **query):
        with direct.open(f"http://{address}/api/v1/{path}?{urllib.parse.urlencode(query)}", timeout=30) as answer:
            return json.load(answer)["data"]

    def has_scraped():
        with contextlib.suppress(OSError):
            return len(ask("query", query="instance:raftd_node_info:last")["result"]) == len(cluster.nodes)

    with running(directory / "prometheus.log", "prometheus", f"--config.file={directory}/prometheus.yml",
                 f"--storage.tsdb.path={directory}/data", f"--web.listen-address={address}"):
        wait_until(has_scraped, 60, "Prometheus knows the name of each node", poll_s=0.5)
        yield ask


def test_prometheus_names_a_dead_host_and_an_application(webs, tmp_path):
    """The warnings of a dead host fire after a minute. That of the tolerance is still pending then."""
    one, two, three = webs
    wanted = {
        "RaftdCriticalProblem": ("firing", "critical", "raftd has the critical problem application_down: billing"),
        "RaftdDown": ("firing", "warning", f"raftd on web3 at {three.http} does not answer"),
        "RaftdMemberSilent": ("firing", "warning", "raftd member web3 does not answer"),
        "RaftdDegraded": ("firing", "warning", "raftd works, but it has a problem with billing, web3"),
        "RaftdToleratesNoFailure": ("pending", "warning",
                                    "raftd loses its quorum if one more voter fails, because of web3")}
    with prometheus(webs, tmp_path) as ask:
        def alerts():
            return {alert["labels"]["alertname"]:
                    (alert["state"], alert["labels"]["severity"], alert["annotations"]["summary"])
                    for alert in ask("alerts")["alerts"]}

        assert not alerts().keys() & wanted.keys()
        three.kill()
        with billing_fails([one, two]):
            with contextlib.suppress(AssertionError):  # the comparison below says more
                wait_until(lambda: wanted.items() <= alerts().items(), 120, "the alerts", poll_s=1)
            assert {name: alerts().get(name) for name in wanted} == wanted
        assert {rule["health"] for rule in ask("rules")["groups"][0]["rules"]} == {"ok"}

        board = json.loads(shipped.doc("grafana/raftd.json").read_text())
        panels = {panel["title"]: [series["metric"] for target in panel["targets"] for series in
                                   ask("query", query=re.sub(r"\$__\w+", "1m", target["expr"].replace("$job", "raftd")))
                                   ["result"]] for panel in board["panels"]}
        assert {"code": "member_silent", "subject": "web3"} in panels["Problems"]
        assert {series["member"] for series in panels["Lag of members"]} >= {"web1", "web2"}
        assert [series["member"] for series in panels["Leader"]] in (["web1"], ["web2"])


def test_icinga_names_a_dead_host_and_an_application(webs, tmp_path):
    one, two, three = webs
    lines = re.search(r"<!-- example: icinga -->\n```\w*\n(.*?)```", (ROOT / "docs/monitoring.md").read_text(), re.S)[1]
    (tmp_path / "icinga2.conf").write_text(ICINGA.replace("DIR", str(tmp_path)) +
                                           lines.replace("/usr/bin/raftctl", str(RAFTCTL)))
    settings = {"RunAsUser": pwd.getpwuid(os.getuid()).pw_name, "RunAsGroup": grp.getgrgid(os.getgid()).gr_name,
                **dict.fromkeys("ConfigDir DataDir LogDir CacheDir SpoolDir InitRunDir ZonesDir".split(), tmp_path)}

    def shows(pattern):
        return wait_until(lambda: any(re.search(pattern, file.read_text(), re.M) for file in tmp_path.glob("result.*")),
                          60, f"Icinga has the result {pattern}", poll_s=0.2)

    with running(tmp_path / "icinga2.log", "/usr/sbin/icinga2", "daemon", "-c", tmp_path / "icinga2.conf",
                 *(f"-DConfiguration.{key}={value}" for key, value in settings.items()),
                 env={**os.environ, "RAFTCTL_SOCKET": str(one.sock)}):
        shows(r"^OK\ttolerates=1 voters=3 reachable=3 critical=0 warnings=0\tRAFTD OK - healthy")
        three.kill()
        shows(r"^WARNING\t.*reachable=2 critical=0 warnings=1\tRAFTD WARNING - web3")
        with billing_fails([one, two]):
            shows(r"^CRITICAL\t.*critical=1 .*\tRAFTD CRITICAL - .*billing")
