"""The four rules of planned work. Each function returns the violations of one. Only the fourth asks raftd."""
from collections.abc import Iterator

from hosts import Host, wait_until
from planned.alarms import Look
from planned.cluster import Cluster
from planned.kinds import Kind
from planned.terminal import Act, Outcome

REASONS = ("raftctl: ", "nothing was changed", "not all of its locks have moved")  # the last two are of `drain`


def safety(cluster: Cluster) -> Iterator[str]:
    """1. Two copies never run, and nothing confirmed is lost."""
    twice = cluster.shared / "twice"
    yield from (f"a second copy has started: {line}" for line in twice.read_text().splitlines())
    twice.write_text("")
    for name, kind in cluster.kinds.items():
        yield from (f"{name}: {text}" for text in kind.record.take_violations())


def losses(cluster: Cluster) -> Iterator[str]:
    """The second half of rule 1. It needs applications that answer."""
    for name, kind in cluster.kinds.items():
        if lost := kind.lost():
            kind.record.rows.difference_update(lost)
            yield f"{name}: {len(lost)} confirmed rows are lost"


def allowed_moves(name: str, place: Host, acts: list[Act]) -> int:
    """An application that one step moves may arrive on the member of another step."""
    if not any(name in act.step.anywhere or (name in act.step.here and act.host == place) for act in acts):
        return 0
    return sum(max(act.step.anywhere.count(name), act.step.here.count(name)) for act in acts)


def calm(kind: Kind, place: Host, acts: list[Act]) -> Iterator[str]:
    """2. An application that need not move sees no error. Another one moves at most once for each member that goes."""
    allowed, moves = allowed_moves(kind.name, place, acts), kind.record.moves()
    if len(moves) > allowed:
        yield f"{kind.name} has moved from {place} to {', '.join(moves)}; allowed moves: {allowed}"
    stopped = [act.host.name for act in acts if kind.name in act.step.here]
    errors = [error for error in kind.record.errors if error.host not in stopped]
    if errors and not allowed:
        yield f"{kind.name} need not move, and has an error on {errors[0].host}: {errors[0].text}"


def ending(act: Act, outcome: Outcome, may_fail: bool) -> Iterator[str]:
    """3. The command ends, or says what it waits for. If nothing is in its way, it succeeds."""
    if outcome.status is None:
        is_right = may_fail and "waiting" in outcome.output and not outcome.was_interrupted
    else:
        reasons = [*act.step.refusals, *(REASONS if may_fail else ())]
        says_why = outcome.status > 0 and any(reason in outcome.output for reason in reasons)
        is_right = outcome.status == 0 or outcome.was_interrupted or says_why
    if not is_right:
        yield f"{act} has not succeeded" + (", and does not say why" if may_fail else "")


def effect(cluster: Cluster, act: Act) -> Iterator[str]:
    """The second half of rule 3, for a step that has succeeded alone."""
    for name in {*act.step.clears} & {*cluster.kinds}:
        if cluster.kinds[name].place() == act.host:
            yield f"{act.step.name} has succeeded, but {name} is still on {act.host}"


def disagreements(cluster: Cluster, host: Host) -> list[str]:
    kinds = cluster.kinds.values()
    views = host.run("sh", "-c", "; printf '\\0'; ".join(kind.view for kind in kinds), check=False).split("\0")
    return [f"{kind.name} is on {kind.record.host}, but `{kind.view}` on {host} prints {view.strip()!r}"
            for kind, view in zip(kinds, views, strict=True) if kind.shown() not in view]


def views(cluster: Cluster) -> Iterator[str]:
    """4. Afterwards the views agree with the clients."""
    for host in {*cluster.roles()} - cluster.off:
        try:
            wait_until(lambda: not disagreements(cluster, host), 15, "the views agree")
        except AssertionError:
            yield from disagreements(cluster, host)


def false_alarms(looks: list[Look]) -> Iterator[str]:
    """A part of rule 4: a planned step that succeeds raises nothing critical. A spare host is rightly no member."""
    found = {(look.host, x.code, x.subject): x.summary for look in looks for x in look.critical
             if x.code != "not_member"}
    yield from (f"{host} has listed the critical problem {code}: {summary}"
                for (host, code, _), summary in found.items())


def sockets(cluster: Cluster) -> Iterator[str]:
    """Another part of rule 4: raftd-api.socket holds the port again, for the next restart."""
    for host in cluster.members:
        if (state := host.show("ActiveState", "raftd-api.socket")) != "active":
            yield f"raftd-api.socket is {state} on {host}"
