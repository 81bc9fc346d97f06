"""What is done to the cluster: each campaign is a list of cases, and each case prepares one round."""
import random
import re
import signal
from collections.abc import Callable, Iterator
from typing import NamedTuple

import units
from hosts import Host, Hosts, wait_until
from planned import steps, troubles
from planned.cluster import Cluster
from planned.rounds import Round, Story, Trial
from planned.steps import ASKED, OF_THE_LEADER, STEPS, Step
from planned.terminal import Act, Interruption

ROLES = ("leader", "holder", "neither")
SEVERAL = "several"  # the column of a step on several members in turn
CORE = (("restart, a slow stop", "leader"), ("maintain --reboot", "holder"), ("stop sidecar", "leader"),
        ("break exec, a program that dies", "leader"))
SIGNALS = (signal.SIGINT, signal.SIGHUP, signal.SIGKILL)


class Case(NamedTuple):
    row: str
    column: str
    prepare: Callable[[Cluster], Round | Story | Trial]

    def __str__(self) -> str:
        """Returns a name that `pytest -k` accepts."""
        return re.sub(r"\W+", "-", f"{self.row} {self.column}").strip("-")


def on_all(step: Step, members: Hosts) -> list[Act]:
    return [Act(step, host, host) for host in members]


# ---- The matrix ----

def bring(cluster: Cluster, name: str, host: Host, push: Callable[[Host], object]) -> None:
    """`push` gets the host of the application, and moves the application away from there."""
    kind = cluster.kinds[name]
    for _ in range(2 * len(cluster.members)):
        if kind.place() == host:
            return
        old = kind.place()
        push(old)
        wait_until(lambda: kind.place() != old, 30, f"{name} leaves {old}")
        wait_until(lambda: kind.has_standbys(cluster.members), 30, f"{name} has its standbys")
    assert kind.place() == host, f"{name} does not come to {host}"


def arrange(cluster: Cluster) -> dict[str, Host]:
    """The holder has the lock, and leads LavinMQ and Patroni. Patroni moves slowly, so the others come to it."""
    holder = cluster.kinds.get("patroni", cluster.kinds["lavinmq"]).place()
    leader, neither = sorted(units.others(cluster.members, holder), key=lambda x: x != cluster.kinds["exec"].place())
    places = [kind.place() for kind in cluster.kinds.values() if kind.name != "job"]
    bring(cluster, "lavinmq", holder, lambda old: old.run("systemctl", "restart", "lavinmq"))
    bring(cluster, "store", holder, lambda old: old.ctl("transfer", holder.name, "--lock", "store"))
    bring(cluster, "exec", leader, lambda old: old.ctl("transfer", leader.name))
    if places != [kind.place() for kind in cluster.kinds.values() if kind.name != "job"]:
        cluster.await_standbys()
    return dict(zip(ROLES, (leader, holder, neither)))


def row_of(step: Step, trouble: troubles.Trouble) -> str:
    return ", ".join(filter(None, (step.name, trouble.name)))


def cell(step: Step, role: str, trouble: troubles.Trouble = troubles.NONE) -> Case:
    def prepare(cluster: Cluster) -> Round:
        hosts = arrange(cluster)
        has_it = hosts["holder" if "store" in step.anywhere else "leader"]
        other = next(host for host in reversed(hosts.values()) if host not in (hosts[role], has_it))
        return Round([Act(step, hosts[role], other)], trouble, trouble.is_in_the_way)
    return Case(row_of(step, trouble), role, prepare)


def in_turn(step: Step, roles: tuple[str, ...], trouble: troubles.Trouble = troubles.NONE) -> Case:
    def prepare(cluster: Cluster) -> Round:
        hosts = arrange(cluster)
        return Round(on_all(step, [hosts[role] for role in roles]), trouble, trouble.is_in_the_way, in_turn=True)
    return Case(row_of(step, trouble), SEVERAL, prepare)


def faults_of(name: str) -> Iterator[Case]:
    """The same faults for the service under a lock and for the applications of the leader."""
    active = "holder" if name == "store" else "leader"
    yield from (cell(steps.stop(name), role) for role in (active, "neither"))
    yield cell(steps.signal_to(name, "KILL"), active)
    if name != "sidecar":  # its stream stays open, and its requests for claims do not name it
        yield cell(steps.signal_to(name, "STOP"), active, troubles.frozen(name))
    yield cell(steps.breakage(name), active, troubles.dying(name))
    yield in_turn(steps.breakage(name), ("neither", active), troubles.dying(name))
    yield in_turn(steps.broken_upgrade(name), ROLES, troubles.broken_everywhere(name))


def beside(trouble: troubles.Trouble, role: str, *names: str) -> list[Case]:
    named = {step.name: step for step in STEPS}
    return [cell(named[name], role, trouble) for name in names]


def troubled() -> Iterator[Case]:
    for name in ASKED:
        yield from faults_of(name)
    yield from (cell(steps.CRASH, role) for role in ("leader", "neither"))
    yield in_turn(steps.RESTART_OF_A_SCRIPT, ROLES)
    yield from beside(troubles.SLOW_STOP, "holder", "step-down --lock")
    yield from beside(troubles.SLOW_STOP, "leader", "step-down", "transfer", "restart", "reboot", "maintain", "demote",
                      "remove-server")
    yield from beside(troubles.SLOW_START, "leader", "maintain")
    for name in OF_THE_LEADER:
        yield from beside(troubles.voter_without(name), "leader", "step-down", "restart", "maintain")
    for step in (steps.IDLE, steps.stop(*OF_THE_LEADER), steps.stop("exec")):
        yield cell(step, "leader", troubles.BROKEN_LINK)
    for role in ROLES:
        yield from beside(troubles.SLOW_UNIT, role, "reboot")
    yield from beside(troubles.BY_HAND, "leader", "step-down", "transfer", "pause, resume")


def matrix() -> list[Case]:
    """The last row is the removal of a holder that cannot stop."""
    return [*(cell(step, role) for step in STEPS for role in ROLES), *troubled(),
            cell(steps.REMOVAL, "holder", troubles.BUSY_MOUNT)]


def core() -> list[Case]:
    return [case for case in matrix() if (case.row, case.column) in CORE]


# ---- The random operator ----

def go_together(one: Step, other: Step) -> bool:
    """There is one spare host. And raftd cannot guard the quorum against a step that does not ask it."""
    return not ((one.needs_spare and other.needs_spare) or (one.is_blind and other.stops)
                or (other.is_blind and one.stops))


def draw_steps(chance: random.Random, trouble: troubles.Trouble) -> list[Step]:
    possible = [step for step in STEPS if not (step.is_blind and trouble == troubles.DEAD_VOTER)]
    first = chance.choice(possible)
    second = chance.choice([step for step in possible if go_together(first, step)])
    return [first, second] if chance.random() < 0.6 else [first]


def draw_interruption(chance: random.Random, step: Step) -> Interruption | None:
    """Most commands end within a second, and `maintain` takes many."""
    after_s = round(10 ** chance.uniform(-1.5, 1), 2)
    interruption = Interruption(after_s, chance.choice(SIGNALS)) if chance.random() < 0.25 else None
    return None if step.is_blind else interruption  # only raftctl is interrupted


def draw_round(chance: random.Random) -> tuple[int, Callable[[Cluster], Round]]:
    """Returns the number of its steps, too. Nothing that is drawn depends on the state of the cluster."""
    if chance.random() < 0.04:
        name = chance.choice(("store", "exec"))
        step, broken = steps.broken_upgrade(name), troubles.broken_everywhere(name)
        return 3, lambda cluster: Round(on_all(step, cluster.members), broken, True)
    trouble = chance.choice(troubles.BESIDE_STEPS) if chance.random() < 0.3 else troubles.NONE
    drawn = [(step, at, (at + chance.randint(1, 2)) % 3, draw_interruption(chance, step))
             for step, at in zip(draw_steps(chance, trouble), chance.sample(range(3), 2))]
    may_fail = len(drawn) > 1 or trouble != troubles.NONE or any(cut for *_, cut in drawn)
    return len(drawn), lambda cluster: Round([Act(step, cluster.members[at], cluster.members[other], cut)
                                              for step, at, other, cut in drawn], trouble, may_fail)


def operator(seed: int, count: int) -> Iterator[Case]:
    chance, done = random.Random(seed), 0
    while done < count:
        size, prepare = draw_round(chance)
        yield Case(f"step {done + 1}", "", prepare)
        done += size


# ---- All members at once ----

ROLLING_REBOOT = Case("rolling reboot", "", lambda cluster: Round(on_all(steps.ROLLING_REBOOT, cluster.members)))
