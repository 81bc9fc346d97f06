#!/usr/bin/python3
"""firewall_rounds.py - put a living leader behind a firewall that makes it look dead.

usage: firewall_rounds.py [--rounds N] [--seed S]

Three nodes run in network namespaces. In each round, nftables answers the leader's packets with a TCP reset or with
ICMP: those to it, those from it, or both, for one follower or for all. `ss --kill` ends the established connections,
which ICMP alone would not. A round counts only if these are gone and the firewall has refused a packet.
Clients ask each node for claims, read and write all the time. Checks:
  - no two claims overlap, and fences only grow
  - no read returns less than what was acknowledged or read before it was sent
  - one broken link changes no term
  - a holder of `raftctl lock` that is frozen or cut off keeps its lock until its TTL has passed
  - at least one election is early, because otherwise no false hint has occurred.
An election is early if the new leader accepts a write within 0.8 election timeouts, which only a hint allows.
Refusing only the packets from the leader gives no hint: a follower's dial then gets no answer.
Needs root, nftables and cgroup2. Exit status: 0 if all checks passed, 1 if one failed.
The build under test is RAFTD_BUILD (default: build/).
"""
import argparse
import collections
import concurrent.futures
import contextlib
import itertools
import json
import random
import shutil
import sys
import threading
import time
from typing import NamedTuple

import lib_path  # noqa: F401
import cgroups
from admin_socket import AdminSocket
from campaign import run_campaign, say
from contestant import WORK, Contestant
from harness import ELECTION_TIMEOUT_S, SLOWDOWN, Cluster, wait_until
from load import percentiles
from shaped import Wires, can_make_namespaces
from whole import checks, clients
from whole.history import History

REFUSALS = {"reset": "reject with tcp reset", "ICMP": "reject with icmp port-unreachable"}
DIRECTIONS = {"to": ["input"], "from": ["output"], "to and from": ["input", "output"]}  # the leader; its hooks
PEER_FIELD = {"input": "saddr", "output": "daddr"}
PACE_S = 0.002  # between two requests for a claim
LINK_AGE_S = 0.07  # the end of a younger link gives no hint
REQUEST_TIMEOUT_MS = 20  # so that a node that cannot answer is soon asked again
TTL_S = 2 * SLOWDOWN
HOLDER_EVERY = 22  # rounds


class Fault(NamedTuple):
    to_all: bool
    direction: str
    refusal: str

    def __str__(self):
        return f"{self.refusal}, {self.direction} the leader, {'all followers' if self.to_all else 'one follower'}"


FAULTS = [Fault(*each) for each in itertools.product((True, False), DIRECTIONS, REFUSALS)]
HOLDER_FAULTS = [("frozen",), ("cut off",), ("frozen", "cut off")]


def why_unavailable():
    if not can_make_namespaces():
        return "needs root, to make network namespaces"
    return cgroups.why_unavailable() if shutil.which("nft") else "needs the package nftables"


class Firewall:
    """The rules are in the namespace of `node`, and concern its traffic with `peers`."""

    def __init__(self, wires, node, peers, direction, refusal):
        self.wires, self.node, self.peers = wires, node, peers
        hosts = ", ".join(map(wires.host, peers))
        self.chains = "".join(f"chain {hook} {{ type filter hook {hook} priority 0; tcp flags rst accept; "
                              f"ip {PEER_FIELD[hook]} {{ {hosts} }} ip protocol tcp counter {REFUSALS[refusal]}; }}; "
                              for hook in DIRECTIONS[direction])
        self.before = self.connections()
        self.began = None

    def connections(self, *options):
        """For each peer, its established connections with the node. The options of ss reach all peers at once."""
        def of(peer):
            listed = self.wires.inside(peer, "ss", "-4Htn", *options, "state", "established", "dst",
                                       self.wires.host(self.node))
            return {tuple(line.split()[2:4]) for line in listed.splitlines()}
        with concurrent.futures.ThreadPoolExecutor() as pool:
            return list(pool.map(of, self.peers))

    def __enter__(self):
        self.began = time.monotonic()
        self.wires.inside(self.node, "nft", f"table ip wall {{ {self.chains} }}")
        self.connections("--kill")
        return self

    def has_landed(self):
        listed = json.loads(self.wires.inside(self.node, "nft", "--json", "list", "table", "ip", "wall"))
        refused = sum(part["counter"]["packets"] for each in listed["nftables"] if "rule" in each
                      for part in each["rule"]["expr"] if "counter" in part)
        return refused and all(before and not before & now for before, now in zip(self.before, self.connections()))

    def __exit__(self, *_):
        self.wires.inside(self.node, "nft", "delete", "table", "ip", "wall")


class Register:
    """One key, which a client of each node writes and another one reads."""

    def __init__(self, stopping):
        self.stopping = stopping
        self.lock = threading.Lock()
        self.revision = 0  # the highest in any answer
        self.first_write = {}  # term -> when its first write was acknowledged
        self.reads = self.writes = 0
        self.outdated = None, 0  # a leader behind the firewall, and its term
        self.asked_outdated = 0  # reads that were sent to it after its successor's first write
        self.violations = []

    def write(self, client, _):
        client.send(("put", {"key": "k", "value": "v", "timeout_ms": 10 * REQUEST_TIMEOUT_MS}))
        code, _, answer = client.reply()
        if not code:
            with self.lock:
                self.revision = max(self.revision, answer["revision"])
                self.first_write.setdefault(answer["term"], time.monotonic())
                self.writes += 1

    def read(self, client, node):
        with self.lock:
            known = self.revision
            old, term = self.outdated
            self.asked_outdated += node is old and self.written_after(term) is not None
        client.send(("get", {"key": "k", "timeout_ms": REQUEST_TIMEOUT_MS}))
        code, _, answer = client.reply()
        if not code:
            with self.lock:
                if answer["mod_revision"] < known:
                    self.violations.append(f"a stale read: n{node.id} returned revision {answer['mod_revision']} "
                                           f"after another answer had {known}")
                self.revision = max(self.revision, answer["mod_revision"])
                self.reads += 1

    def written_after(self, term):
        """When the first write of a later term was acknowledged, or None."""
        return min((at for later, at in list(self.first_write.items()) if later > term), default=None)

    def repeat(self, request, node):
        try:
            with AdminSocket(node.sock) as client:
                while not self.stopping.wait(2 * PACE_S):
                    request(client, node)
        except Exception as error:
            self.violations.append(f"a client of n{node.id}: {error!r}")


class FirewallRounds:
    def __init__(self, cluster, wires, seed, tell):
        self.cluster, self.wires, self.tell = cluster, wires, tell
        self.random = random.Random(seed)
        self.stopping = threading.Event()
        self.history = History()
        self.register = Register(self.stopping)
        self.waiting = []  # contestants that may never get their lock
        self.landed = collections.Counter()
        self.early = collections.defaultdict(list)  # Fault -> ms until the new leader's first write
        self.missed = 0
        self.kept = []  # ms from the start of a holder until its successor ran

    def check(self):
        checks.claims(self.history)
        checks.fences(self.history)
        assert not self.register.violations, "\n".join(self.register.violations[:3])
        assert not any(each.works() for each in self.waiting), "a living holder lost its lock before its TTL"

    def until(self, predicate, what):
        return wait_until(lambda: self.check() or predicate(), 30, what)

    def whole(self):
        """Waits until all links are up and all nodes follow one leader. Returns it and its term."""
        def agreed():
            states = [node.get("/v1/status").obj for node in self.cluster]
            same = len({(state["term"], (state["leader"] or {}).get("id")) for state in states}) == 1
            linked = all(member["connected"] for state in states for member in state["members"])
            return same and linked and next((state for state in states if state["is_leader"]), None)
        state = self.until(agreed, "all nodes are linked and follow one leader")
        return self.cluster[state["leader"]["id"]], state["term"]

    def one_round(self, fault):
        leader, term = self.whole()
        time.sleep(LINK_AGE_S)
        peers = self.random.sample(self.cluster.others(leader), 2 if fault.to_all else 1)
        self.register.outdated = leader, term
        with Firewall(self.wires, leader, peers, fault.direction, fault.refusal) as firewall:
            if fault.to_all:
                took = self.until(lambda: self.register.written_after(term), f"{fault}: a write") - firewall.began
                landed = firewall.has_landed()
                self.until(lambda: self.history.claims[-1].fence > term, f"{fault}: a new claim")
            else:
                end = time.monotonic() + self.random.uniform(0.5, 2) * ELECTION_TIMEOUT_S
                time.sleep(ELECTION_TIMEOUT_S / 4)
                landed = firewall.has_landed()
                time.sleep(max(0, end - time.monotonic()))
        self.register.outdated = None, 0
        assert fault.to_all or self.whole() == (leader, term), f"{fault}: n{leader.id} of term {term} was deposed"
        if not landed:
            self.missed += 1
            return False
        self.landed[fault] += 1
        if fault.to_all and took < 0.8 * ELECTION_TIMEOUT_S:
            self.early[fault].append(1000 * took)
        return True

    def line_up(self, stack, node, name, ttl):
        """A holder at this node, and a candidate that waits at another one. Each has its own control group."""
        def contestant(at):
            words = at.command("lock", name, "--ttl", ttl, "--", *WORK, as_json=False)
            return stack.enter_context(Contestant(stack.enter_context(cgroups.Group()), words))
        holder = contestant(node)
        assert holder.works(30), f"the lock {name} is not acquired"
        successor = contestant(self.random.choice(self.cluster.others(node)))
        self.until(lambda: len(node.ok("list", f"{name}/")["kvs"]) == 2, f"a candidate waits for {name}")
        return holder, successor

    def holder_round(self):
        """The lease is not older than the holder's process, so it lasts at least one TTL from its start."""
        number = len(self.kept)
        faults = HOLDER_FAULTS[number % len(HOLDER_FAULTS)]
        leader, _ = self.whole()
        node = self.cluster.others(leader)[0] if number % 2 else leader
        with contextlib.ExitStack() as stack:
            holder, successor = self.line_up(stack, node, f"short-{number}", f"{TTL_S:g}s")
            if "frozen" in faults:
                holder.group.freeze()
            if "cut off" in faults:
                stack.enter_context(Firewall(self.wires, node, self.cluster.others(node), "to and from", "reset"))
            assert successor.works(30), f"a holder that is {' and '.join(faults)} is not replaced"
            took = time.monotonic() - holder.started
        assert took >= TTL_S, f"a holder that is {' and '.join(faults)} lost its lock after {took:.3f} s"
        self.kept.append(1000 * took)

    def start_clients(self, stack):
        self.cluster[1].ok("put", "k", "v")
        setting = clients.Setting(self.history, lambda: self.cluster.nodes, self.random, patience_s=30, pace_s=PACE_S)
        stack.enter_context(clients.running([clients.Claimant(setting, slot) for slot, _ in enumerate(self.cluster)]))
        threads = [threading.Thread(target=self.register.repeat, args=(request, node), daemon=True)
                   for node in self.cluster for request in (self.register.read, self.register.write)]
        for thread in threads:
            thread.start()
            stack.callback(thread.join, 60)
        stack.callback(self.stopping.set)
        for node in self.cluster:
            self.waiting.append(self.line_up(stack, node, f"running-{node.id}", "60s")[1])
            frozen, successor = self.line_up(stack, node, f"frozen-{node.id}", "24h")
            frozen.group.freeze()
            self.waiting.append(successor)

    def run(self, rounds, faults):
        with contextlib.ExitStack() as stack:
            self.start_clients(stack)
            self.until(lambda: self.history.claims, "a first claim")
            for number, fault in zip(range(rounds), itertools.cycle(faults)):
                assert any(self.one_round(fault) for _ in range(5)), f"{fault}: the fault did not land in 5 attempts"
                if (number + 1) % HOLDER_EVERY == 0:
                    self.holder_round()
                    self.tell(f"{number + 1} rounds, {sum(map(len, self.early.values()))} early elections")
            self.check()
        return self

    def summary(self):
        early = [ms for times in self.early.values() for ms in times]
        assert early, "no election was early: the firewall gave no false hint, so the rounds prove nothing"
        rows = [f"{str(fault):48}{count:4} rounds, " +
                (f"{len(self.early[fault])} early elections" if fault.to_all else "no election")
                for fault, count in self.landed.items()]
        gaps = [b.began - a.ended for a, b in checks.successions(self.history.claims, lambda claim: claim.ended)]
        return "\n".join([
            *rows,
            f"{self.landed.total()} rounds, and {self.missed} more whose fault did not land",
            f"{len(early)} elected a new leader early; its first write after: {percentiles(early)}",
            f"{self.history.counts['claims', 'valid']} claims of {len(gaps) + 1} leaders in turn, 0 overlaps; "
            f"shortest time between two claims: {1000 * min(gaps):.0f} ms",
            f"{self.register.writes} writes, {self.register.reads} reads, 0 stale; {self.register.asked_outdated} reads"
            " were sent to an old leader after its successor's first write",
            f"{len(self.waiting)} holders, half of them frozen, kept their locks through all rounds",
            f"{len(self.kept)} frozen or cut-off holders with a TTL of {TTL_S:g} s were replaced" +
            (f", the earliest {min(self.kept):.0f} ms after its start" if self.kept else "")])


def run_rounds(cluster, rounds, seed, faults=FAULTS, tell=lambda text: None):
    with Wires(cluster, mbit=1000) as wires:
        for node in cluster:
            wires.inside(node, "sysctl", "-w", "net.ipv4.icmp_ratemask=0")  # each refused packet gets its answer
        cluster.formed()
        return FirewallRounds(cluster, wires, seed, tell).run(rounds, faults)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=200)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30))
    options = parser.parse_args()
    if reason := why_unavailable():
        sys.exit(f"firewall_rounds: {reason}")
    cluster = Cluster(3, name="firewall")
    return run_campaign("firewall_rounds", cluster, lambda: run_rounds(cluster, options.rounds, options.seed, tell=say),
                        f"--rounds {options.rounds} --seed {options.seed}")


if __name__ == "__main__":
    sys.exit(main())
