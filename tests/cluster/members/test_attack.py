"""The checks of attack.py on histories that are made by hand, and one short run. scripts/soak runs more."""
import itertools
import random
import shutil

import pytest
from exec_jobs import Exec
from harness import SEED
from whole import applications
from whole.checks import CHECKS, judge
from whole.endurance import growth
from whole.entrances import ENTRANCES
from whole.faults import FAULTS
from whole.history import ABSENT, CHANGED, CONFLICT, FOUND, REFUSED, UNKNOWN, Answer, Change, History, Op, Tenure, Watch
from whole.hosts import Layout, Programs
from whole.plan import MIXED_SHARE, Plan, draw, round_of
from whole.rules import RULES, weave
from whole.run import Run, attack, why_unavailable
from whole.supervised import SERVICE


def put(began, value, revision=None, outcome=CHANGED, expected=None, key="k", took=1):
    return Op("c", "put", key, value, expected, began, began + took, Answer(outcome, revision))


def delete(began, revision=None, outcome=CHANGED):
    return Op("c", "delete", "k", None, None, began, began + 1, Answer(outcome, revision))


def get(began, value=None, mod_revision=0, revision=None, took=1):
    answer = Answer(FOUND if value else ABSENT, revision, value, mod_revision)
    return Op("c", "get", "k", None, None, began, began + took, answer)


def watched(*changes, after=0, upto=99):
    return Watch("w", after, upto, [Change(revision, "k", value) for revision, value in changes])


def history_of(*records):
    return History(ops=[each for each in records if isinstance(each, Op)],
                   watches=[each for each in records if isinstance(each, Watch)])


A, B = put(0, "a", 1), put(2, "b", 2)
SAW_A = watched((1, "a"))
GOOD = {
    "a read during a write": [A, put(2, "b", 2, took=9), get(3, "a", 1), get(5, "b", 2)],
    "an unknown write that is applied much later": [A, put(2, "b", outcome=UNKNOWN), get(4, "a", 1), get(9, "b", 2)],
    "an unknown write that is never applied": [A, put(2, "b", outcome=UNKNOWN), get(9, "a", 1), SAW_A],
    "an unknown delete that a watch saw": [A, delete(2, outcome=UNKNOWN), get(4), watched((1, "a"), (2, None))],
    "an unknown delete that no watch covers": [A, delete(2, outcome=UNKNOWN), get(4), put(6, "c", 3, expected=0),
                                               watched((1, "a"), upto=1), watched((3, "c"), after=2)],
    "a conflict with a write at the same time": [A, put(2, "c", outcome=CONFLICT, expected=1), put(2.5, "b", 2),
                                                 watched((1, "a"), (2, "b"))],
    "a new key after a delete": [A, delete(2, 2), delete(4, 2, ABSENT), put(6, "b", 3, expected=0),
                                 watched((1, "a"), (2, None), (3, "b"))],
}
BAD = {
    "a stale read": ("stale", A, B, get(4, "a", 1)),
    "reads that go back": ("stale", A, put(2, "b", outcome=UNKNOWN), get(4, "b", 2), get(6, "a", 1)),
    "a read that is stale by another key": ("stale", A, put(2, "b", 2, took=9), put(3, "x", 3, key="other"),
                                            get(5, "a", 1)),
    "a read with an old revision": ("began after", A, B, get(4, "a", 1, revision=1)),
    "a read with the value of another revision": ("its own revision", A, B, get(4, "a", 1, revision=2)),
    "a read of the future": ("began after", get(0, "a", 1), put(2, "a", 1)),
    "a lost write": ("began after", A, get(2), put(4, "b", 2), watched((1, "a"), (2, "b"))),
    "a lost write beside an unknown delete": ("began after", A, delete(1, outcome=UNKNOWN), get(4), put(6, "b", 2),
                                              watched((1, "a"), (2, "b"))),
    "writes against the clock": ("began after", put(0, "a", 2), put(2, "b", 1)),
    "one revision twice": ("two different changes", A, put(2, "b", 1)),
    "one delete acknowledged twice": ("one revision", A, delete(2, 2), delete(2, 2)),
    "a write that is applied twice": ("twice", A, get(2, "a", 2)),
    "a refused write that is applied": ("denies", put(0, "a", outcome=REFUSED), get(2, "a", 1)),
    "a value that no client wrote": ("no client", get(0, "a", 1)),
    "a delete that no client sent": ("no client", A, watched((1, "a"), (2, None))),
    "a compare that is ignored": ("did not allow", A, B, put(4, "c", 3, expected=1),
                                  watched((1, "a"), (2, "b"), (3, "c"))),
    "a conflict without a cause": ("its own revision", A, put(2, "b", 1, CONFLICT, expected=1), SAW_A),
    "a delete of nothing that counts": ("did not allow", delete(0, 1), watched((1, None))),
}


@pytest.mark.parametrize("name", GOOD)
def test_a_correct_history_passes(name):
    assert judge(history_of(*GOOD[name])) == {}


@pytest.mark.parametrize("name", BAD)
def test_a_history_that_is_not_linearizable(name):
    words, *records = BAD[name]
    assert words in judge(history_of(*records))["linearizable"]


@pytest.mark.smoke
def test_each_history_of_one_store_passes():
    """Each operation takes effect at one moment, anywhere in its time. The watch ends early."""
    for seed in range(30):
        chance, ops, changes, last = random.Random(seed), [], [], Change(0, "k", None)
        for moment in range(200):
            current = last.revision if last.value else 0
            op = chance.choice([get(0, last.value, current), delete(0), put(0, f"v{moment}"),
                                put(0, f"v{moment}", expected=chance.choice([0, current, 1]))])
            if op.expected not in (None, current) or op.kind == "delete" and not last.value:
                op.answer = Answer(CONFLICT if op.value else ABSENT, chance.choice([None, last.revision]))
            elif op.kind != "get":
                changes.append(last := Change(last.revision + 1, "k", op.value))
                op.answer = Answer(CHANGED, last.revision)
            op.began, op.ended = moment - chance.uniform(0, 3), moment + chance.uniform(0, 3)
            if op.kind != "get" and chance.random() < 0.2:
                op.answer, op.ended = Answer(UNKNOWN), op.began
            ops.append(op)
        assert judge(History(ops=ops, watches=[Watch("w", 0, 40, changes[:40])])) == {}, seed


@pytest.mark.parametrize("events", [[1], [2], [1, 1, 2], [2, 1], [1, 2, 2]], ids=str)
def test_a_watch_that_skips_repeats_or_reorders(events):
    assert set(judge(history_of(A, B, watched(*((n, " ab"[n]) for n in events))))) == {"watches"}


@pytest.mark.parametrize("field, check", [("holds", "holders"), ("claims", "claims")])
def test_tenures(field, check):
    def failed(*later):
        return set(judge(History(**{field: [Tenure("x", "a", 7, 0, 10), *(Tenure(*each) for each in later)]})))
    assert failed(("x", "b", 8, 10, 12), ("y", "c", 1, 5, 6), ("x", "a", 7, 1, 2)) == set()
    assert failed(("x", "b", 6, 5, 4)) == set(), "that answer came too late to act on it"
    assert failed(("x", "b", 8, 9, 12)) == failed(("x", "a", 7, 1, 2), ("x", "b", 8, 3, 4)) == {check}
    assert failed(("x", "b", 7, 11, 12)) == failed(("x", "b", 9, 11, 12), ("x", "a", 8, 13, 14)) == {"fences"}


def test_a_tenure_outlasts_its_history():
    later = History(holds=[Tenure("x", "a", 6, 0, 1), Tenure("x", "b", 7, 2, 10)]).successor("next/", 0)
    later.holds.append(Tenure("x", "c", 7, 9, 12))
    assert set(judge(later)) == {"holders", "fences"}


def test_states():
    assert judge(History(digests={(5, "aa", 1), (5, "aa", 2), (6, "bb", 3)})) == {}
    assert set(judge(History(digests={(5, "aa", 1), (5, "ab", 2), (6, "bb", 3)}))) == {"states"}


def test_growth():
    assert growth([{"fills": min(n, 20), "peaks": 90 if n % 7 == 0 else 30} for n in range(80)]) == []
    assert len(growth([{"leaks": 30 + n / 4} for n in range(80)])) == 1


def test_each_check_has_a_rule_to_remove():
    assert {rule.check for rule in RULES} == {check.__name__ for check in CHECKS} | {"copies", "recovery", "processes"}
    assert {rule.mutant for rule in RULES} <= {row["name"] for row in weave.mutants()}


def test_seeds_repeat_and_reach_each_fault():
    plans = [draw(seed, MIXED_SHARE) for seed in range(100)]
    assert plans == [draw(seed, MIXED_SHARE) for seed in range(100)]
    assert {fault.name for plan in plans for fault in itertools.chain(*plan.rounds)} == set(FAULTS)


@pytest.mark.slow
@pytest.mark.timed
def test_one_short_run():
    if reason := why_unavailable():
        pytest.skip(reason)
    chance, pairs = random.Random(SEED), [("leader alone", "kill"), ("replace", "freeze"), ("raftctl killed", "halves")]
    result = attack(Plan(Layout(election_timeout_ms=300), [round_of(chance, *pair) for pair in pairs]))
    assert not result.found, "\n".join([*result.found.values(), f"the history and the logs: {result.kept}"])
    assert all(result.counts["faults", name] for name in itertools.chain(*pairs)), result.lacks
    assert all(result.counts[kind.name, "writes"] and result.counts[kind.name, "events"] for kind in ENTRANCES)
    assert result.counts["raftctl", "starts"] > 3
    assert sum(result.counts["application", event] for event in applications.EVENTS) >= len(pairs)


@pytest.mark.timed
def test_an_application_that_runs_nowhere_fails_the_run(monkeypatch: pytest.MonkeyPatch) -> None:
    """The leadership does not follow an application to a drained member."""
    if reason := why_unavailable():
        pytest.skip(reason)
    run = Run(Layout(election_timeout_ms=300, bare_nodes=(1, 2, 3)), Programs())

    def story() -> None:
        with run.applications.running():
            run.applications.wait_for_program()
            (active,) = run.applications.working()
            drained = next(node for node in run.hosts.members if node is not active)
            assert drained.ctl("drain").code == 0
            run.applications.cause("failed", active)
            run.applications.cause("came late", drained)
            monkeypatch.setattr(applications, "STAY_S", 0)
            monkeypatch.setattr(applications, "RECOVERY_S", 2)
            run.applications.wait_for_program()
    result = run.perform(story)
    assert set(result.found) == {"recovery"} and "the application runs on n" in result.found["recovery"], result.found
    assert result.counts["application", "failed"] == 1
    shutil.rmtree(run.hosts.cluster.dir)


@pytest.mark.timed
def test_a_copy_under_another_lock_fails_the_run() -> None:
    if reason := why_unavailable():
        pytest.skip(reason)
    run = Run(Layout(election_timeout_ms=300), Programs())

    def story() -> None:
        with run.supervised.running():
            run.supervised.wait_for_holders()
            with Exec(run.hosts.members[0], *run.supervised.copies[SERVICE].command(1, "true"), lock="other") as job:
                assert job.wait() == 0
    result = run.perform(story)
    assert set(result.found) == {"copies"} and "two copies: n1 with fence" in result.found["copies"], result.found
    shutil.rmtree(run.hosts.cluster.dir)
