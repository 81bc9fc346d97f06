"""/metrics, and the rules and dashboard that use it, checked by promtool."""
import json
import re
import shutil
import subprocess
import textwrap
import time

import pytest
import shipped
from harness import ROOT, wait_until

PROMETHEUS = shipped.doc("prometheus")
NAME = re.compile(r"\b(?:raftd|process)_[a-z0-9_]+\b")


def promtool(*words, stdin=None):
    done = subprocess.run(["promtool", *map(str, words)], input=stdin, text=True,
                          capture_output=True, timeout=300, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


def names_served(node):
    return set(re.findall(r"^# TYPE (\S+)", node.get("/metrics").text, re.MULTILINE))


@pytest.mark.parametrize("state", ["unconfigured", "leading"])
def test_metrics_pass_the_check(make_cluster, state):
    node = make_cluster(1, founding=state == "leading")[1].start()
    if state == "leading":
        wait_until(lambda: node.get("/health/leader").status == 200, 10, "it leads")
    assert promtool("check", "metrics", stdin=node.get("/metrics").text) == ""


@pytest.mark.parametrize("form", [str, lambda bound: str(float(bound))], ids=["as_served", "as_in_prometheus_3"])
def test_the_queries_for_choosing_a_ttl(single, tmp_path, form):
    """With each bound that docs/locks.md offers, its query counts the renewals that are later than that bound."""
    name, page = "raftd_lock_renewal_delay_seconds", (ROOT / "docs/locks.md").read_text()
    shown = re.search(r"<!-- example: delays -->\n```promql\n(.*?)```", page, re.S)[1]
    queries = [shown] + [shown.replace('le="1.2"', label).replace("1.2 s", f"{bound} s")
                         for label, bound in re.findall(r'`(le=~?"([\d.]+)[^`]*)`', page)]
    assert len(set(queries)) == 5
    bounds = re.findall(name + r'_bucket{le="([\d.]+)"}', single[1].get("/metrics").text)

    # After an hour, each bucket gets one renewal, and one more is later than all bounds.
    counts = {f'{name}_bucket{{le="{form(bound)}"}}': count for count, bound in enumerate(bounds, 1)}
    series = [{"series": key, "values": f"0 {count}x166"}
              for key, count in {**counts, f"{name}_count": len(bounds) + 1}.items()]
    tests = []
    for query in queries:
        later = len(bounds) - bounds.index(re.search(r"more than (\S+) s late", query)[1])
        tests.append({"expr": f"round({query})", "eval_time": "167h",
                      "exp_samples": [{"labels": "{}", "value": later}]})
    path = tmp_path / "queries.yml"
    path.write_text(json.dumps({"evaluation_interval": "1h",
                                "tests": [{"interval": "1h", "input_series": series, "promql_expr_test": tests}]}))
    assert "SUCCESS" in promtool("test", "rules", path)


SET_CLOCK = """#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t id, struct timespec *t)
{
    long code = syscall(SYS_clock_gettime, id, t);
    if (code == 0 && id == CLOCK_REALTIME && access(getenv("CLOCK_IS_SET"), F_OK) == 0) {
        t->tv_sec += 3600;
    }
    return (int)code;
}
"""


def test_start_time_is_constant_until_the_clock_is_set(make_cluster, tmp_path):
    """Prometheus takes each change of the start time for a restart."""
    (tmp_path / "clock.c").write_text(SET_CLOCK)
    subprocess.run(["cc", "-shared", "-fPIC", "-o", "clock.so", "clock.c"], cwd=tmp_path, check=True)
    node = make_cluster(1)[1]
    node.env = {"LD_PRELOAD": str(tmp_path / "clock.so"), "CLOCK_IS_SET": str(tmp_path / "set")}

    def told():
        seen = set()
        for _ in range(50):
            seen.add(re.search(r"^process_start_time_seconds (\S+)$", node.get("/metrics").text, re.MULTILINE).group(1))
            time.sleep(0.01)
        assert len(seen) == 1, seen
        return float(seen.pop())

    before = time.time()
    node.start()
    after = time.time()
    first = told()
    assert before - 1 <= first <= after + 1
    (tmp_path / "set").touch()
    assert abs(told() - first - 3600) < 1


def test_rules_pass_the_check():
    assert "SUCCESS" in promtool("check", "rules", PROMETHEUS / "raftd.rules.yml")


@pytest.mark.parametrize("name", ["raftd.rules.test.yml", "raftd.hours.test.yml"])
def test_alerts_fire_when_they_should(name, tmp_path):
    shutil.copy(PROMETHEUS / "raftd.rules.yml", tmp_path)
    assert "SUCCESS" in promtool("test", "rules", shutil.copy(ROOT / "conf/prometheus" / name, tmp_path))


def test_each_alert_has_a_description():
    alerts = (PROMETHEUS / "raftd.rules.yml").read_text().split("- alert: ")[1:]
    assert [alert.split()[0] for alert in alerts if "description: " not in alert] == []


def test_the_rules_of_the_manual_pass_the_check(tmp_path):
    rules = re.findall(r"^<!-- example: rule -->\n```yaml\n(.*?)^```", (ROOT / "docs/monitoring.md").read_text(),
                       re.M | re.S)
    own = tmp_path / "own.yml"
    own.write_text("groups:\n- name: own\n  rules:\n" + textwrap.indent("".join(rules), "  "))
    assert "SUCCESS: 1 rules found" in promtool("check", "rules", own)


def test_rules_and_dashboard_name_metrics_that_exist(make_cluster):
    served = names_served(make_cluster(1)[1].start())
    rules = (PROMETHEUS / "raftd.rules.yml").read_text()
    board = json.loads(shipped.doc("grafana/raftd.json").read_text())
    asked = [t["expr"] for p in board["panels"] for t in p["targets"]]
    for expression in [rules, *asked]:  # the texts of the alerts have queries, too
        names = set(NAME.findall(expression))
        assert names <= served | {"raftd"}, f"{names - served} in {expression[:200]}"
    assert len(asked) > 20
