"""What thousands of `raftctl lock` cost the raftd of their host, and whether they keep their locks at its restart."""
import contextlib
import os
import pathlib
import subprocess
import time
from collections.abc import Sequence
from typing import Any

import cgroups
import harness
from api_cost import cpu_seconds, resident_mib
from contestant import WORK
from harness import wait_until

TTL_S = 10  # the default
BATCH = 50  # start at once
NICE = ["nice", "-n", "15"]  # the unit of raftd has Nice=-15
HEAD = (f"{'sidecars':>8}{'MiB before':>12}{'MiB':>8}{'% of a core':>13}{'ms until all are back':>23}"
        f"{'CPU ms for that':>17}{'lost':>6}")


def row(cluster: Any, count: int, prefix: list[str], sidecars: list[subprocess.Popen[bytes]]) -> str:
    node = cluster.others(cluster.formed().leader())[0]
    before = resident_mib([node])
    with (node.dir / "lines").open("ab") as lines:  # each holder adds one byte
        for number in range(count):
            words = node.command("lock", f"l{number}", "--", *WORK, as_json=False)
            sidecars.append(subprocess.Popen([*prefix, *NICE, *words], stdin=subprocess.DEVNULL, stdout=lines,
                                             stderr=subprocess.DEVNULL))
            if len(sidecars) % BATCH == 0 or len(sidecars) == count:
                wait_until(lambda: os.fstat(lines.fileno()).st_size == len(sidecars), 60, "each holds its lock")
    cpu_s = -cpu_seconds(node)
    time.sleep(TTL_S)
    cpu_s, mib = cpu_s + cpu_seconds(node), resident_mib([node])
    node.stop()
    began = time.monotonic()
    node.start()
    wait_until(lambda: int(node.clients()) >= sum(each.poll() is None for each in sidecars), 60,
               "all have connected again")
    back_s, back_cpu_s = time.monotonic() - began, cpu_seconds(node)
    time.sleep(TTL_S + 2)
    lost = sum(each.poll() is not None for each in sidecars)
    return (f"{count:>8}{before:>12.1f}{mib:>8.1f}{100 * cpu_s / TTL_S:>13.1f}{1000 * back_s:>23.0f}"
            f"{1000 * back_cpu_s:>17.0f}{lost:>6}")


def report(build: pathlib.Path, numbers: Sequence[int]) -> None:
    print(HEAD)
    for count in numbers:
        sidecars: list[subprocess.Popen[bytes]] = []
        cluster: Any = harness.Cluster(3, name="sidecars")
        with cluster, contextlib.ExitStack() as stack:
            # One control group for all is the most work for raftd.
            prefix = [] if cgroups.why_unavailable() else stack.enter_context(cgroups.Group()).command()
            for node in cluster:
                node.build = build
            try:
                print(row(cluster, count, prefix, sidecars), flush=True)
            finally:
                for each in sidecars:
                    each.terminate()
                for each in sidecars:
                    each.wait(60)
