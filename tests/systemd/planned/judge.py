"""Rule 5: each list of each member is held against what the clients see at that moment."""
import dataclasses
import math
import time
from collections.abc import Iterator

from hosts import Host
from planned.alarms import Look, Problem
from planned.cluster import Cluster
from planned.services import Service

LIMIT_S = 15
GAP_S = 1    # between two answers. A shorter one may be due to the pace of the clients
MOVE_S = 5   # the gap that a sound service may have when it moves for the sake of another one
ABOUT_THE_LEADER = ("no_quorum", "no_leader", "member_cut_off", "member_behind")


def is_about_leader(problem: Problem, look: Look) -> bool:
    """Does it say that this member has no usable leader? It then stands for all services."""
    return problem.code in ABOUT_THE_LEADER and problem.member in (None, look.id)


@dataclasses.dataclass
class Cell:
    """One service in one round."""
    service: Service
    has_trouble: bool = False
    excused_until: float = 0  # it is stopped or starts, and has not failed. Nothing critical may name it
    is_stopped: bool = False  # so a warning has to name it
    unwell_at: float = -math.inf
    unnamed_s: float = 0      # the longest time without an answer, and without a problem that names it
    outlasted_s: float = 0    # the longest time for which a critical problem has outlasted its cause
    doubts: list[tuple[Look, float]] = dataclasses.field(default_factory=list)  # such lists, each with that time
    codes: set[str] = dataclasses.field(default_factory=set)

    def __str__(self) -> str:
        return (f"{self.service.name:8}{self.service.way:20} no answer {self.service.record.gap_s:4.1f} s, unnamed "
                f"{self.unnamed_s:4.1f} s, false alarm {self.outlasted_s:4.1f} s  {' '.join(sorted(self.codes))}"
                ).rstrip()


class Judge:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.cells = {name: Cell(kind) for name, kind in cluster.kinds.items() if isinstance(kind, Service)}
        self.faulty_at = -math.inf  # when a host was last off
        self.unled_at = -math.inf   # when the cluster may last have lacked a leader
        self.first_seen: dict[tuple[Host, str, str | None], float] = {}
        self.witnesses: set[Host] = set()
        self.wrong: dict[tuple[Host, str], str] = {}

    def __call__(self, look: Look) -> None:
        now = time.monotonic()
        self.witnesses.add(look.host)
        off = [host for host in self.cluster.members if host in self.cluster.off or not host.init]
        self.faulty_at = now if off else self.faulty_at
        self.unled_at = max(now if len(off) > 1 else self.unled_at, look.started)
        for cell in self.cells.values():
            self.judge_outage(cell, look)
            self.settle_doubts(cell, now)
        for problem in look.critical:
            self.judge_alarm(problem, look)

    def judge_outage(self, cell: Cell, look: Look) -> None:
        """A raftd counts only its own time."""
        service = cell.service
        silent_s = look.asked - service.record.answered
        owed_s = look.asked - max(service.record.answered, cell.excused_until)
        if owed_s > (GAP_S if cell.has_trouble else MOVE_S):
            cell.unwell_at = look.asked
        may_stand_in = not look.consequences or service.name in look.consequences
        named = [x for x in look.problems if x.subject == service.name or (may_stand_in and is_about_leader(x, look))]
        codes = {x.code for x in named if x.is_critical or (cell.is_stopped and x.subject == service.name)}
        cell.codes |= codes
        wrong_s = min(silent_s if cell.is_stopped else owed_s, look.asked - look.started)
        if not codes and wrong_s > GAP_S:
            cell.doubts.append((look, wrong_s))

    def settle_doubts(self, cell: Cell, now: float) -> None:
        """A check may see the end of an outage before the next client does. So a list counts as wrong only if the
        clients get no answer within their usual gap after it."""
        name, answered = cell.service.name, cell.service.record.answered
        cell.doubts = [(look, wrong_s) for look, wrong_s in cell.doubts if look.asked > answered]
        for look, wrong_s in (doubt for doubt in cell.doubts if now - doubt[0].asked > GAP_S):
            cell.unnamed_s = max(cell.unnamed_s, wrong_s)
            if wrong_s > LIMIT_S:
                self.wrong[look.host, name] = (f"{name} has not answered for {wrong_s:.1f} s, and {look.host} lists "
                                               f"only {[x.code for x in look.problems]}")

    def judge_alarm(self, problem: Problem, look: Look) -> None:
        cell = self.cells.get(problem.subject or "")
        stopped = [each.unwell_at for name, each in self.cells.items() if name in look.consequences]
        cause = (max(cell.unwell_at, self.unled_at) if cell else
                 max([self.unled_at, *stopped]) if is_about_leader(problem, look) else self.faulty_at)
        seen = self.first_seen.setdefault((look.host, problem.code, problem.subject), look.asked)
        if cell:
            cell.outlasted_s = max(cell.outlasted_s, look.asked - max(cause, seen))
        if look.asked - cause > LIMIT_S:
            self.wrong[look.host, problem.code] = f"a false alarm on {look.host}: {problem.code}: {problem.summary}"

    def violations(self) -> Iterator[str]:
        yield from self.wrong.values()
        yield from (f"{host} has given no list" for host in self.cluster.members if host not in self.witnesses)
