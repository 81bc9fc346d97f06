#!/usr/bin/python3
"""page_rounds.py - how soon the page shows an event, and what pages cost a node.

usage: page_rounds.py [--rounds N] [--seconds S] [--shots DIR]

Three nodes have the default timing, and headless Chromium shows the page of one. Each time counts from the signal or
command until the page has the text. The CPU time of the leader is measured for S seconds with no page, with one, and
with 99 more streams. --shots saves screenshots. Exit status 1 if the page misses an event or has an error, or if there
is an election while pages are idle. The build under test is RAFTD_BUILD (default: build/).
"""
import argparse
import collections
import contextlib
import pathlib
import statistics
import time
from collections.abc import Callable

import lib_path  # noqa: F401
from browser import Browser
from cost import cpu_share
from harness import Cluster, Node, wait_until
from viewing import contend, viewers


class Rounds:
    def __init__(self, cluster: Cluster, browser: Browser, shots: pathlib.Path | None) -> None:
        self.cluster, self.browser, self.shots = cluster, browser, shots
        self.times: dict[str, list[float]] = collections.defaultdict(list)

    def shoot(self, name: str, width: int = 1200, scheme: str = "light") -> None:
        if self.shots:
            self.browser.emulate(width, 4000, scheme)
            self.browser.emulate(width, self.browser.run("return document.body.scrollHeight") + 20, scheme)
            self.browser.driver.save_screenshot(str(self.shots / f"{name}.png"))

    def measure(self, name: str, act: Callable[[], object], selector: str, pattern: str) -> None:
        began = time.monotonic()
        act()
        self.browser.shows(selector, pattern)
        self.times[name].append(1000 * (time.monotonic() - began))

    def heal(self, leader: Node) -> None:
        for node in self.cluster:
            if not node.is_running():
                node.start()
        wait_until(lambda: self.cluster.leader() is leader or leader.ctl("transfer", leader.id).code == 0, 30,
                   f"n{leader.id} leads")
        self.cluster.leader()
        self.cluster.linked()
        self.browser.shows("#leader", f"n{leader.id}")
        self.browser.shows("#verdict", "Healthy")

    def round(self) -> None:
        own, second, third = self.cluster
        self.heal(own)
        self.measure("hand-over", lambda: own.ok("transfer", second.id), "#leader", "n2")
        self.measure("leader killed", second.kill, "#verdict", "^(?!Healthy)")
        self.heal(second)
        self.measure("follower killed", third.kill, "#verdict", "^(?!Healthy)")
        self.measure("quorum lost", second.kill, "#verdict", "No quorum")
        self.browser.shows("#leader", "None")
        self.shoot("no-quorum")
        self.heal(third)
        self.measure("own node hangs", own.pause, "#lost", "n1")
        self.measure("own node resumes", own.resume, "#link", "live")
        self.measure("own node killed", own.kill, "#lost", "n1")
        self.shoot("lost-node")
        self.measure("own node starts", own.start, "#link", "live")

    def run(self, rounds: int) -> None:
        for name, host in (("billing", "app-1"), ("billing", "app-2"), ("mail-queue", "app-3"), ("reports", "app-2")):
            contend(self.cluster[1], name, host)
        with self.browser.visit(f"http://{self.cluster[1].http}/", requests_fail=True):
            for _ in range(rounds):
                self.round()
            self.heal(self.cluster[1])
            self.cluster[1].ok("bench", "--clients", "1", "--duration", "5s")
            self.shoot("light")
            self.shoot("dark", scheme="dark")
            self.shoot("phone", width=390)
        for name, times in self.times.items():
            print(f"{name:18} median {statistics.median(times):4.0f} ms, longest {max(times):4.0f} ms")

    def cost(self, seconds: float) -> None:
        leader = self.cluster.leader()
        term = leader.status()["term"]
        print(f"no page            {cpu_share([leader], seconds):.2%} of a core")
        with self.browser.visit(f"http://{leader.http}/"):
            print(f"1 page             {cpu_share([leader], seconds):.2%} of a core")
            with viewers(leader, 99):
                print(f"100 pages          {cpu_share([leader], seconds):.2%} of a core")
        assert leader.status()["term"] == term, "there was an election"
        print("no election")


def main() -> None:
    parser = argparse.ArgumentParser(description="page_rounds.py: see its first lines")
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--seconds", type=float, default=30)
    parser.add_argument("--shots", type=pathlib.Path)
    options = parser.parse_args()
    with contextlib.closing(Browser()) as browser, Cluster(3, name="page") as cluster:
        rounds = Rounds(cluster.formed(), browser, options.shots)
        rounds.run(options.rounds)
        rounds.cost(options.seconds)


if __name__ == "__main__":
    main()
