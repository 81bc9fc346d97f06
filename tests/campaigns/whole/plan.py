"""The cluster and the faults of one run. They follow from its seed; the timing of processes and clients does not."""
import random
from typing import NamedTuple

from .faults import FAULTS
from .hosts import Layout

ROUNDS = 4
MIXED_SHARE = 0.25
TLS_SHARE = 0.5
LARGE_SHARES = (0, 0.06)  # of the values. A small disk has no space for large ones
# The short one gives more elections. The long one gives a leader that is cut off more time to do harm.
ELECTION_TIMEOUTS_MS = (150, 150, 400)
VOTERS = range(3, 7)
# A round has at most one of these. The number is what it adds to the voters.
CHANGES = {"add": 1, "invite": 1, "remove": -1, "replace": 0, "hung change": 0, "other version": 0}


class Fault(NamedTuple):
    name: str
    seed: int
    delay_s: float
    seconds: float


Round = tuple[Fault, Fault]


class Plan(NamedTuple):
    layout: Layout
    rounds: list[Round]

    def __str__(self) -> str:
        old = f", {len(self.layout.old_nodes)} of the previous release" if self.layout.old_nodes else ""
        faults = ", ".join(f"{first.name} + {second.name}" for first, second in self.rounds)
        tls = ", TLS" if self.layout.tls else ""
        large = ", large values" if self.layout.large_share else ""
        return f"{self.layout.nodes} nodes{old}{tls}{large}, T {self.layout.election_timeout_ms} ms: {faults}"


def round_of(chance: random.Random, first: str, second: str) -> Round:
    """The second fault comes almost with the first, or while the cluster deals with it. A change is brief."""
    delay_s = chance.random() * chance.choice([0.02] if first in CHANGES else [0.02, 0.2, 0.5])
    return (Fault(first, chance.randrange(1 << 30), 0, chance.uniform(0.6, 1.3)),
            Fault(second, chance.randrange(1 << 30), delay_s, chance.uniform(0.4, 1.0)))


def draw(seed: int, mixed_share: float, names: tuple[str, ...] = tuple(FAULTS), always: str | None = None) -> Plan:
    chance = random.Random(seed)
    nodes = voters = chance.choice([3, 3, 5])
    is_mixed = chance.random() < mixed_share
    old_nodes = tuple(chance.sample(range(1, nodes + 1), chance.randrange(1, nodes))) if is_mixed else ()
    usable = [name for name in names if is_mixed or name != "other version"]
    rounds = []
    for number in range(ROUNDS):
        possible = [name for name in usable if voters + CHANGES.get(name, 0) in VOTERS]
        first = "other version" if is_mixed and number == 1 else chance.choice(possible)
        second = chance.choice([name for name in possible if name not in CHANGES or first not in CHANGES])
        second = always or second
        voters += CHANGES.get(first, 0) + CHANGES.get(second, 0)
        rounds.append(round_of(chance, first, second))
    fills = any(fault.name == "full disk" for pair in rounds for fault in pair)
    timeout_ms, tls = chance.choice(ELECTION_TIMEOUTS_MS), chance.random() < TLS_SHARE
    large_share = 0 if fills else chance.choice(LARGE_SHARES)
    bare_nodes = tuple(chance.sample(range(1, nodes + 1), chance.randrange(nodes)))
    return Plan(Layout(nodes, timeout_ms, old_nodes, small_disks=fills, tls=tls, large_share=large_share,
                       bare_nodes=bare_nodes), rounds)
