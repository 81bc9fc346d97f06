"""/metrics, and the rules and dashboard that use it, checked by promtool."""
import json
import re
import subprocess
import time

import pytest
from harness import ROOT, wait_until

PROMETHEUS = ROOT / "conf/prometheus"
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
def test_alerts_fire_when_they_should(name):
    assert "SUCCESS" in promtool("test", "rules", PROMETHEUS / name)


def test_rules_and_dashboard_name_metrics_that_exist(make_cluster):
    served = names_served(make_cluster(1)[1].start())
    rules = (PROMETHEUS / "raftd.rules.yml").read_text()
    board = json.loads((ROOT / "conf/grafana/raftd.json").read_text())
    asked = [t["expr"] for p in board["panels"] for t in p["targets"]]
    for expression in [*re.findall(r"expr: (.*)", rules), *asked]:
        names = set(NAME.findall(expression))
        assert names <= served | {"raftd"}, f"{names - served} in {expression}"
    assert len(asked) > 20
