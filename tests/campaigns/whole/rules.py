"""For each check, a raftd with one rule removed. The rules are mutants of tests/mutants, all in one program."""
import pathlib
import shutil
import subprocess
import sys
from typing import NamedTuple

from harness import BUILD, ROOT

from .hosts import Programs
from .plan import draw
from .run import attack

sys.path.append(str(ROOT / "tests/mutants"))
import weave  # noqa: E402

ATTEMPTS = 20  # most checks fail in the first run, but some need a rare moment


class Rule(NamedTuple):
    check: str               # that has to fail
    mutant: str              # its name
    faults: tuple[str, ...]  # that make the rule matter


RULES = [
    Rule("linearizable", "answer a read before its index is applied", ("kill", "freeze", "halves")),
    Rule("linearizable", "answer a read without a lease or a majority", ("refused port", "freeze")),
    Rule("linearizable", "apply a repeated request again", ("resets", "one-way", "slow disk")),
    Rule("holders", "answer a keepalive and do not renew", ("slow disk",)),
    Rule("copies", "answer a keepalive and do not renew", ("slow disk",)),
    Rule("claims", "claim at once after a hand-over", ("hand-over",)),
    Rule("claims", "a lease outlasts the loyalty of the voters", ("refused port", "kill")),
    Rule("fences", "take the leader's id for the fence of a claim", ("hand-over",)),
    Rule("fences", "take the lease for the fence of a campaign", ("resets",)),
    Rule("watches", "start a watch without the history", ("resets",)),
    Rule("watches", "start a watch one revision early", ("resets",)),
    Rule("states", "only the leader forgets the requests of a removed member", ("replace", "resets")),
    Rule("recovery", "send no entries after a snapshot", ("add", "replace", "slow disk")),
    Rule("processes", "keep the row of a revoked lease", ("rolling restart", "kill")),
]


def build() -> pathlib.Path:
    subprocess.run(["ninja", "-C", BUILD, "tests/mutants/raftd-mutants"], check=True, stdout=subprocess.DEVNULL)
    return BUILD / "tests/mutants/raftd-mutants"


def refute(rule: Rule, program: pathlib.Path, first_seed: int) -> tuple[bool, str]:
    """Whether the check of the rule failed in one of a few runs, and the report."""
    number = next(row["number"] for row in weave.mutants() if row["name"] == rule.mutant)
    others = set()
    for seed in range(first_seed, first_seed + ATTEMPTS):
        result = attack(draw(seed, 0, rule.faults), Programs(mutants=program, mutant=number))
        if result.kept:
            shutil.rmtree(result.kept)
        if evidence := result.found.get(rule.check):
            return True, f'{rule.check} fails in run {seed - first_seed + 1} with "{rule.mutant}": {evidence}'
        others |= set(result.found)
    return False, (f'NOT FOUND: {rule.check} passes {ATTEMPTS} runs with "{rule.mutant}"; '
                   f"other checks that failed: {', '.join(sorted(others)) or 'none'}")
