#!/usr/bin/python3
"""spare_rounds.py - three voters and a spare under load. In each round, a voter is killed and returns as the spare.

The rounds kill a follower and the leader in turns. No write may be lost, and the application may restart only when its
own host is killed. A round fails if the cluster tolerates a failure again later than 5 s after the set time.
"""
import argparse
import contextlib
import math
import sys
import time

import lib_path  # noqa: F401
from campaign import run_campaign, say
from exec_jobs import Exec
from harness import Cluster, Node, wait_until
from load import Load

LATE_S = 5


def tolerates_a_failure(node: Node, spare: Node) -> bool:
    return Cluster.roles(node)[spare.id] == "voter" and node.run("health", "--tolerates", "1").returncode == 0


class Spares:
    """The cluster has to have three voters and the setting replace_voter_after."""

    def __init__(self, cluster: Cluster, stack: contextlib.ExitStack) -> None:
        self.cluster, self.stack = cluster, stack
        self.seconds: list[float] = []  # of each round
        self.writes = 0
        self.spare = cluster.add_node()
        cluster[1].ok("add-server", self.spare.address, "--learner", timeout="30s")
        self.instances = {node: self.start_instance(node) for node in cluster}

    def start_instance(self, node: Node) -> Exec:
        instance = self.stack.enter_context(Exec(node, "sleep", "1d", options=("--name", "billing")))
        wait_until(lambda: "waiting until" in instance.err or instance.commands(), 30, "it waits or runs")
        return instance

    def active(self) -> tuple[Node, int]:
        leader = self.cluster.leader(seconds=30)
        return leader, self.instances[leader].running(seconds=30)[0].pid

    def lose_voter(self, victim: Node) -> None:
        leader, _ = active = self.active()
        began = time.monotonic()
        victim.kill()
        self.instances[victim].__exit__()
        active = self.active() if victim is leader else active
        wait_until(lambda: tolerates_a_failure(active[0], self.spare), 60, "the spare votes")
        self.seconds.append(time.monotonic() - began)
        victim.start()
        roles = {node.id: "learner" if node is victim else "voter" for node in self.cluster}
        wait_until(lambda: Cluster.roles(victim) == roles, 60, "it has returned as the spare")
        self.spare, self.instances[victim] = victim, self.start_instance(victim)
        assert self.active() == active, "the application has restarted"

    def play_round(self, number: int) -> None:
        """No client writes through the victim, because the outcome of its last write would be unknown."""
        leader = self.active()[0]
        victim = leader if number % 2 else self.cluster.others(leader, self.spare)[0]
        with Load(lambda: self.cluster.others(victim), 2, f"round{number}-") as load:
            load.goes_on()
            self.lose_voter(victim)
            load.goes_on()
        self.writes += load.check([self.active()[0]])

    def summary(self) -> str:
        return (f"{self.writes} writes, none lost. A failure was tolerated again after "
                + ", ".join(f"{each:.1f} s" for each in self.seconds))


def run_rounds(cluster: Cluster, rounds: int, limit_s: float = math.inf) -> Spares:
    with contextlib.ExitStack() as stack:
        spares = Spares(cluster.formed(), stack)
        for number in range(rounds):
            spares.play_round(number)
            assert spares.seconds[-1] < limit_s, spares.summary()
        return spares


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=4, choices=range(1, 5),
                        help="after more rounds, a host may count as flapping")
    parser.add_argument("--after", type=int, default=5, metavar="SECONDS", help="replace_voter_after (default: 5)")
    options = parser.parse_args()
    say(f"spare_rounds: {options.rounds} rounds, replace_voter_after = {options.after}s")
    cluster = Cluster(3, name="spares", options={"cluster.replace_voter_after": f"{options.after}s"})
    limit_s = options.after + LATE_S
    return int(run_campaign("spare_rounds", cluster, lambda: run_rounds(cluster, options.rounds, limit_s),
                            f"--rounds {options.rounds} --after {options.after}"))


if __name__ == "__main__":
    sys.exit(main())
