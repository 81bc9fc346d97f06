#!/usr/bin/python3
"""check_perf.py - `etcdctl check perf` on three nodes. It takes 60 s, and judges the throughput and latency of puts.

usage: check_perf.py [--load s|m|l|xl]

Exit status: 0 if etcdctl says PASS, otherwise 1. The build under test is RAFTD_BUILD (default: build/).
"""
import argparse
import subprocess
import sys

import lib_path  # noqa: F401
from campaign import run_campaign
from harness import Cluster


class Check:
    def __init__(self, cluster: Cluster, load: str) -> None:
        endpoints = ",".join(node.api for node in cluster.formed())
        done = subprocess.run(["etcdctl", f"--endpoints={endpoints}", "check", "perf", f"--load={load}"],
                              env={"PATH": "/usr/local/bin:/usr/bin:/bin"}, capture_output=True, text=True, check=False)
        self.verdicts = [line for line in done.stdout.splitlines() if line.startswith(("PASS", "FAIL"))]
        assert done.returncode == 0 and self.verdicts[-1:] == ["PASS"], f"{self.summary()}\n{done.stderr[-1000:]}"

    def summary(self) -> str:
        return "\n".join(self.verdicts)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--load", choices=["s", "m", "l", "xl"], default="s", help="etcdctl's size of the load")
    load = parser.parse_args().load
    cluster = Cluster(3, name="check-perf", api=True)
    return run_campaign("check_perf", cluster, lambda: Check(cluster, load))


if __name__ == "__main__":
    sys.exit(main())
