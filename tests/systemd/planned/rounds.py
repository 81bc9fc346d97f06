"""One round: its steps, the verdict on them, and the way back to three healthy voters."""
import concurrent.futures
import contextlib
import dataclasses
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

import members
from hosts import Host
from planned import troubles, verdict
from planned.alarms import Look
from planned.cluster import Cluster
from planned.terminal import Act, Outcome, perform


class Round(NamedTuple):
    acts: list[Act]
    trouble: troubles.Trouble = troubles.NONE
    may_fail: bool = False  # something may be in the way of a command
    in_turn: bool = False   # each step begins when the previous one has ended

    def __str__(self) -> str:
        return " + ".join(map(str, self.acts)) + (f", with {self.trouble.name}" if self.trouble.name else "")


class Story(NamedTuple):
    """A loss, and the manual's way back. Nothing else repairs the cluster."""
    title: str
    tell: Callable[[Cluster], None]

    def __str__(self) -> str:
        return self.title


class Trial(NamedTuple):
    """A round that gives its own verdict."""
    title: str
    observe: Callable[[Cluster, "Result"], None]
    is_last: bool = False  # on these hosts

    def __str__(self) -> str:
        return self.title


@dataclasses.dataclass
class Result:
    violations: list[tuple[int, str]] = dataclasses.field(default_factory=list)  # each with the number of its rule
    outcomes: list[Outcome] = dataclasses.field(default_factory=list)
    moves: list[str] = dataclasses.field(default_factory=list)
    details: list[str] = dataclasses.field(default_factory=list)  # a line for each service, in place of the moves
    is_restored: bool = False
    seconds: float = 0

    def add(self, rule: int, texts: Iterable[str]) -> None:
        with self.under(rule):
            self.violations += [(rule, text) for text in texts]

    @contextlib.contextmanager
    def under(self, rule: int) -> Iterator[None]:
        """A wait or a command that fails in the block violates this rule."""
        try:
            yield
        except (AssertionError, subprocess.TimeoutExpired) as error:
            self.violations.append((rule, str(error)))

    @property
    def mark(self) -> str:
        return "FAILED " + ",".join(sorted({str(rule) for rule, _ in self.violations})) if self.violations else "ok"

    def __str__(self) -> str:
        statuses = ",".join(str(outcome.status) for outcome in self.outcomes)
        exits = f"exit {statuses}; " if statuses else ""
        moves = "" if self.details else ", ".join(self.moves) or "no move"
        return "\n".join([f"{self.seconds:4.0f} s  {self.mark}  {exits}{moves}".rstrip(),
                          *(f"      {line}" for line in self.details),
                          *(f"      said: {outcome}" for outcome in self.outcomes if outcome.status != 0),
                          *(f"      rule {rule}: {text}" for rule, text in self.violations)])


def perform_all(cluster: Cluster, round_: Round, result: Result) -> None:
    with concurrent.futures.ThreadPoolExecutor(1 if round_.in_turn else len(round_.acts)) as pool:
        futures = [pool.submit(perform, cluster, act, len(round_.acts)) for act in round_.acts]
        for act, future in zip(round_.acts, futures):
            with result.under(3):
                result.outcomes.append(future.result())
                result.add(3, verdict.ending(act, future.result(), round_.may_fail))


def moves_of(cluster: Cluster) -> list[str]:
    return [f"{name} {len(moves)}x {kind.record.gap_s:.1f} s" for name, kind in cluster.kinds.items()
            if (moves := kind.record.moves())]


def judge_moves(cluster: Cluster, round_: Round, places: dict[str, Host], result: Result) -> None:
    for name, kind in cluster.kinds.items():
        if name not in round_.trouble.restless:
            result.add(2, verdict.calm(kind, places[name], round_.acts))
    result.moves = moves_of(cluster)


def disturb(cluster: Cluster, round_: Round, result: Result) -> None:
    idle = [host for host in cluster.members if all(act.host != host for act in round_.acts)]
    own_acts = round_.trouble.acts(cluster, idle)
    if any(act.step.needs_spare for act in round_.acts):
        cluster.spares[0].shell(f"systemctl start {cluster.units(cluster.spares[0])}")
    with round_.trouble.during(cluster, idle):
        places = {name: kind.place() for name, kind in cluster.kinds.items()}
        for kind in cluster.kinds.values():
            kind.record.begin()
        perform_all(cluster, round_, result)
    if any(outcome.status != 0 for outcome in result.outcomes):
        cluster.end_work()
    with result.under(2):
        cluster.await_service()
        result.add(1, verdict.losses(cluster))  # the cluster may be beyond repair afterwards
    judge_moves(cluster, round_._replace(acts=round_.acts + own_acts), places, result)
    if len(round_.acts) == 1 and not round_.may_fail and [x.status for x in result.outcomes] == [0]:
        result.add(3, verdict.effect(cluster, round_.acts[0]))
    result.add(4, verdict.views(cluster))


def play_round(cluster: Cluster, round_: Round, result: Result) -> None:
    looks: list[Look] = []
    with cluster.alarms.passed_to(looks.append), result.under(2):
        disturb(cluster, round_, result)
    has_fault = round_.trouble.is_fault or any(act.step.is_fault for act in round_.acts)
    if not has_fault and all(outcome.status == 0 for outcome in result.outcomes):
        result.add(4, verdict.false_alarms(looks))
    with result.under(4):
        cluster.restore()
        result.is_restored = not cluster.has_unsteady_voter()
        result.add(1, verdict.losses(cluster))


def play_story(cluster: Cluster, story: Story, result: Result) -> None:
    for kind in cluster.kinds.values():
        kind.record.begin()
    with result.under(3):
        story.tell(cluster)
        with result.under(4):
            cluster.await_service()
            result.add(1, verdict.losses(cluster))
            cluster.await_standbys()
            members.await_voters(cluster.members)
            result.add(4, verdict.views(cluster))
            result.add(4, verdict.sockets(cluster))
            result.is_restored = True
    result.moves = moves_of(cluster)


def play_trial(cluster: Cluster, trial: Trial, result: Result) -> None:
    for kind in cluster.kinds.values():
        kind.record.begin()
    with result.under(4):
        trial.observe(cluster, result)
        if not trial.is_last:
            cluster.restore()
            result.is_restored = True


def play(cluster: Cluster, round_: Round | Story | Trial) -> Result:
    result, began = Result(), time.monotonic()
    if isinstance(round_, Story):
        play_story(cluster, round_, result)
    elif isinstance(round_, Trial):
        play_trial(cluster, round_, result)
    else:
        play_round(cluster, round_, result)
    result.add(1, verdict.safety(cluster))
    result.seconds = time.monotonic() - began
    return result
