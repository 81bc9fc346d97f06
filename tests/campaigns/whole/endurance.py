"""One cluster with TLS under kills and hand-overs for a long time. Memory, descriptors and disk have to level off.

The history is made and checked in pieces of about ten seconds, so it needs little memory. A kill resets what a process
has leaked, so the first node is never killed. The limits of the log and of the changes for watches are the defaults."""
import itertools
import random
import statistics
from collections.abc import Callable

from cost import MIB, anonymous_bytes, descriptors
from harness import Node

from .checks import judge
from .clients import KEYS
from .history import now
from .hosts import Layout, Programs
from .plan import round_of
from .run import Result, Run

VALUE_SIZE = 1000  # so that what raftd keeps reaches its limits in about three minutes
REPORT_S = 60
Sample = dict[str, float]


def disk_bytes(node: Node) -> int:
    """The sizes of the files. They leave out the space that is only reserved, which would hide their growth."""
    return sum(path.stat().st_size for path in node.data.rglob("*") if path.suffix == ".mdb" or path.name == "journal")


def sample(nodes: list[Node]) -> Sample:
    return {"n1 memory MiB": anonymous_bytes(nodes[0]) / MIB, "n1 descriptors": descriptors(nodes[0]),
            **{f"n{node.id} disk MiB": disk_bytes(node) / MIB for node in nodes}}


def quarters(samples: list[Sample]) -> dict[str, list[float]]:
    """The median of each figure in each quarter of the time."""
    bounds = list(itertools.pairwise(len(samples) * number // 4 for number in range(5)))
    return {name: [statistics.median(each[name] for each in samples[begin:end]) for begin, end in bounds]
            for name in samples[0]}


def growth(samples: list[Sample]) -> list[str]:
    """The first quarter is for filling. From the second to the last one, a figure may grow by a tenth and by 2."""
    return [f"{name} grew from {second:.1f} in the second quarter to {last:.1f} in the last"
            for name, (_, second, _, last) in quarters(samples).items() if last > 1.1 * second + 2]


def endure(seed: int, minutes: float, tell: Callable[[str], None]) -> Result:
    run, chance = Run(Layout(short_log=False, tls=True), Programs(), seed), random.Random(seed)
    hosts, result = run.hosts, run.result
    samples: list[Sample] = []

    def piece(prefix: str) -> None:
        rounds = [round_of(chance, *chance.sample(["kill", "hand-over"], 2)) for _ in range(4)]
        result.found |= judge(run.record(prefix, rounds, calm_s=1, value_size=VALUE_SIZE))
        result.found |= run.judge_copies()
        for key in range(KEYS):
            hosts.until(lambda: hosts.ask(hosts.members[0], "del", key=f"{prefix}{key}"), "the keys are deleted")
        samples.append(sample(hosts.members))

    def story() -> None:
        hosts.taken.add(hosts.members[0])
        began = told = now()
        while not result.found and (now() < began + 60 * minutes or len(samples) < 4):
            piece(f"keys{len(samples)}/")
            if now() > told + REPORT_S:
                told = now()
                tell(f"{(told - began) / 60:3.0f} min: " + ", ".join(f"{n} {v:.1f}" for n, v in samples[-1].items()))
        if result.found:
            return
        tell("the median in each quarter of the time:")
        for name, medians in quarters(samples).items():
            tell(f"  {name:16}" + "".join(f"{median:8.1f}" for median in medians))
        if grown := growth(samples):
            result.found["growth"] = "\n    ".join(grown)
    return run.perform(story)
