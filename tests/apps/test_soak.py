"""scripts/soak in a tree of its own, in which each build and each part is a stand-in."""
import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess

import pytest

from error_sweep import ErrorSweep
from harness import ROOT, wait_until
from sweep import Point, Violation

COMMON = """
need_packages() { :; }
build_in() { echo "the compiler's message" >>"$2"; ! [ -e broken ]; }
"""
# Notes its call. The first rule whose text is in the call says what it does then.
STAND_IN = """#!/usr/bin/python3
import os, pathlib, signal, subprocess, sys
call = " ".join([os.path.basename(sys.argv[0]), *sys.argv[1:]])
with open("calls", "a") as calls:
    print(call, file=calls)
print("output of", call, "with policy", os.sched_getscheduler(0), flush=True)
rules = [line.split(": ") for line in pathlib.Path("rules").read_text().splitlines()]
action = next((action for text, action in rules if text in call), "0")
if action != "0" and os.path.exists("failures"):
    os.makedirs("build/test-logs", exist_ok=True)
    with open("build/test-logs/step.log" if call.startswith("test ") else "/dev/stdout", "w") as log:
        log.write(pathlib.Path("failures").read_text())
if action == "edit":
    pathlib.Path("daemon/main.c").write_text("edited")
elif action == "hang":
    stray = subprocess.Popen(["tail", "-f", "/dev/null"], start_new_session=True, stdout=subprocess.DEVNULL,
                             stderr=subprocess.DEVNULL)
    try:
        with open("pids", "a") as pids:
            print(os.getpid(), stray.pid, file=pids)
        stray.wait()
    except KeyboardInterrupt:
        with open("cleaned", "a") as cleaned:
            print(call, file=cleaned)
else:
    sys.exit(int(action))
"""
PROGRAMS = ("scripts/fuzz", "scripts/build-sim", "build-sim/tests/sim/sim", "tests/campaigns/exec_rounds.py",
            "tests/campaigns/lock_rounds.py", "tests/campaigns/endless.py", "scripts/test")
CAMPAIGNS = ("--only", "exec", "--only", "lock", "--only", "endless", "--rounds", "8", "--seed", "5")
EXEC, LOCK = (f"{name}_rounds.py --seed 5 --rounds 8" for name in ("exec", "lock"))
ENDLESS = "endless.py --writes 80000"
OPEN, MENDED = "not mended", "passed after a change"


class Tree:
    def __init__(self, root):
        self.root = root
        self.started = []
        for name in PROGRAMS:
            self.write(name, STAND_IN).chmod(0o755)
        for name in ("daemon/main.c", "tests/fuzz/fuzz_a.c", "tests/fuzz/fuzz_b.c", "tests/explore/long.txt", "rules"):
            self.write(name, "")
        self.write("scripts/common", COMMON)
        self.soak = shutil.copy(ROOT / "scripts/soak", root / "scripts")

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def lines(self, name):
        path = self.root / name
        return path.read_text().splitlines() if path.exists() else []

    def start(self, *words, rules=()):
        self.write("rules", "\n".join(rules))
        self.write("calls", "")
        self.started.append(subprocess.Popen([self.soak, *words], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                             text=True, process_group=0))
        return self.started[-1]

    def run(self, *words, rules=()):
        return finish(self.start(*words, rules=rules))

    def hanging(self, count):
        """Waits until this many stand-ins hang. Returns the ids of their processes."""
        wait_until(lambda: len(self.lines("pids")) == count, 60, f"{count} parts hang")
        return " ".join(self.lines("pids")).split()


def finish(process):
    out, err = process.communicate(timeout=60)
    print(out, err)
    return subprocess.CompletedProcess(process.args, process.returncode, out, err)


def ending(done):
    return done.returncode, done.stdout.splitlines()[-1]


def named(done):
    return dict(re.findall(r"^failed in \S+: (.*) \((.*)\)$", done.stdout, re.M))


@pytest.fixture
def tree(tmp_path):
    made = Tree(tmp_path)
    yield made
    for process in made.started:
        process.terminate()
        process.wait(60)


def test_continue_repeats_only_what_has_not_passed(tree):
    done = tree.run(*CAMPAIGNS, rules=["exec: 1", "endless: 77"])
    assert ending(done) == (1, "1 passed, 1 failed, 1 skipped")
    assert tree.lines("calls") == [EXEC, LOCK, ENDLESS] and f"output of {LOCK}" in done.stdout
    assert [line.split()[0] for line in tree.run("--continue", "--list").stdout.splitlines()] == [
        "exec-rounds", "endless"]

    done = tree.run("--continue")
    assert ending(done) == (1, "2 passed, 1 failed, 0 skipped")
    assert tree.lines("calls") == [EXEC, ENDLESS]
    assert named(done) == {f"/usr/bin/python3 tests/campaigns/{EXEC}": OPEN}
    assert re.search(r"\ds +waits +exec-rounds +FAILED", done.stdout)
    assert sum(line.startswith("output of") for line in tree.lines("build/soak-logs/exec-rounds.log")) == 2

    tree.write("daemon/main.c", "mended")
    for calls in ([EXEC], []):
        assert tree.run("--continue").returncode == 0
        assert tree.lines("calls") == calls


def test_each_test_that_has_failed_once_is_named(tree):
    tree.write("build/test-logs/earlier.log", "FAILED tests/test_old.py::test_old\n")
    tree.write("failures", "[gw1] [ 5%] FAILED a.py::test_a[x - y] \nFAILED a.py::test_a[x - y] - assert [1]\n"
                           "[gw1] [ 6%] PASSED a.py::test_good \nERROR b.py\n")
    tree.run("--only", "stalled", rules=["stalled: 1"])
    tree.write("failures", " 3/12 raftd:unit / store/ring   FAIL   0.1s\n[  FAILED  ] test_wrap\n")
    tree.run("--continue", rules=["stalled: 1"])
    tests = ["a.py::test_a[x - y]", "b.py", "store/ring", "test_wrap"]
    for words in (["--continue"], ["--only", "stalled"]):
        done = tree.run(*words)
        assert (done.returncode, named(done)) == (1, dict.fromkeys(tests, OPEN))

    tree.write("daemon/main.c", "mended")
    assert tree.run("--continue", rules=["stalled: 77"]).returncode == 1
    done = tree.run("--continue")
    assert (done.returncode, named(done)) == (0, dict.fromkeys(tests, MENDED))
    assert not named(tree.run("--only", "stalled"))


def test_a_new_run_repeats_the_seeds_that_have_failed(tree):
    dense, bad = ("--only", "sim-dense", "--seeds", "10", "--seed"), ["1000000..: 1"]
    tree.write("failures", "FAILED seed 1000003: two leaders\n")
    tree.run(*dense, "0", rules=bad)
    done = tree.run(*CAMPAIGNS)
    assert (done.returncode, named(done)) == (0, {"seed 1000003": OPEN})
    tree.write("daemon/main.c", "changed")
    assert tree.run(*dense, "1", rules=bad).returncode == 1
    assert tree.lines("build/soak-logs/sim-dense.log").count(*tree.lines("failures")) == 2
    tree.write("daemon/main.c", "mended")
    assert tree.run(*dense, "2").returncode == 0


def test_an_interruption_keeps_the_failures_so_far(tree):
    tree.write("failures", "[gw1] [ 5%] FAILED a.py::test_a \n")
    process = tree.start("--only", "stalled", rules=["stalled: hang"])
    tree.hanging(1)
    process.terminate()
    finish(process)
    done = tree.run("--continue")
    assert (done.returncode, named(done)) == (1, {"a.py::test_a": OPEN})


def test_a_change_after_the_build_mends_nothing(tree):
    tree.run(*CAMPAIGNS, rules=["lock: 1"])
    assert tree.run("--continue", rules=["lock: edit"]).returncode == 1


def test_a_new_run_takes_no_result_of_the_last_one(tree):
    for _ in range(2):
        tree.run(*CAMPAIGNS)
        assert tree.lines("calls") == [EXEC, LOCK, ENDLESS]


@pytest.mark.parametrize("send", [os.kill, os.killpg], ids=["process", "group"])
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL], ids=lambda number: number.name)
def test_an_interruption_ends_both_lanes_and_loses_only_their_pieces(tree, send, number):
    last_seeds = "sim --seeds 1001..1500"
    process = tree.start(*CAMPAIGNS, "--only", "sim-fixed", "--seeds", "1500",
                         rules=["lock: hang", f"{last_seeds}: hang"])
    pids = tree.hanging(2)
    send(process.pid, number)
    done = finish(process)
    if number != signal.SIGKILL:
        assert ending(done) == (128 + number, "interrupted. To run the rest: scripts/soak --continue")
    assert not done.stderr
    assert not [pid for pid in pids if pathlib.Path("/proc", pid).exists()]
    assert sorted(tree.lines("cleaned")) == [LOCK, last_seeds]

    assert ending(tree.run("--continue")) == (0, "5 passed, 0 failed, 0 skipped")
    assert sorted(tree.lines("calls")) == ["build-sim", ENDLESS, LOCK, last_seeds]


def test_the_lane_alone_waits_for_the_idle_lane(tree):
    process = tree.start(*CAMPAIGNS, "--only", "sim-build", rules=["build-sim: hang"])
    stray = tree.hanging(1)[1]
    wait_until(lambda: any("lock-rounds" in line for line in tree.lines("build/soak-logs/record.jsonl")), 60,
               "the lane `waits` has ended")
    os.kill(int(stray), signal.SIGKILL)
    out = finish(process).stdout
    assert out.index("== sim-build passed") < out.index("== endless:")
    assert tree.lines("build/soak-logs/sim-build.log")[-1].endswith(f"policy {os.SCHED_IDLE}")


def test_a_second_run_waits_for_the_first(tree):
    first = tree.start(*CAMPAIGNS, rules=["lock: hang"])
    tree.hanging(1)
    second = tree.start("--continue")
    assert "waiting until it has ended" in second.stdout.readline()
    first.kill()
    assert ending(finish(second)) == (0, "3 passed, 0 failed, 0 skipped")
    assert tree.lines("calls") == [LOCK, ENDLESS]


def test_results_of_earlier_sources_are_named(tree):
    tree.run(*CAMPAIGNS, "--only", "sim-fixed", "--seeds", "1500", rules=["lock: 1", "1001..: 1"])
    tree.write("daemon/main.c", "mended")
    done = tree.run("--continue")
    assert ending(done) == (0, "5 passed, 0 failed, 0 skipped; 3 passed only with earlier sources")
    assert "passed with earlier sources: exec-rounds, sim-fixed (1 of 2 pieces), endless." in done.stdout
    assert done.stdout.index("The sources have changed") < done.stdout.index("building")
    assert re.search(r"lock-rounds +passed; an earlier attempt failed: see \S+\n", done.stdout)


def test_no_result_counts_for_sources_that_changed_after_the_build(tree):
    assert ending(tree.run(*CAMPAIGNS, rules=["lock: edit"])) == (
        0, "3 passed, 0 failed, 0 skipped; 3 passed only with earlier sources")


def test_output_and_caches_are_no_sources(tree):
    tree.run(*CAMPAIGNS)
    for name in ("nohup.out", "tests/lib/__pycache__/harness.pyc", "daemon/.main.c.swp"):
        tree.write(name, "new")
    assert ending(tree.run("--continue")) == (0, "3 passed, 0 failed, 0 skipped")


def test_a_result_that_a_crash_cut_short_does_not_count(tree):
    tree.run(*CAMPAIGNS)
    record = tree.root / "build/soak-logs/record.jsonl"
    record.write_bytes(record.read_bytes()[:-10] + bytes(10))
    assert ending(tree.run("--continue")) == (0, "3 passed, 0 failed, 0 skipped")
    assert tree.lines("calls") == [ENDLESS]

    record.write_text("")
    done = tree.run("--continue")
    assert done.returncode == 1 and "record.jsonl is corrupt" in done.stderr


def test_nothing_runs_with_the_program_of_an_earlier_build(tree):
    tree.write("broken", "")
    done = tree.run("--only", "sim", "--seeds", "10")
    assert ending(done) == (1, "the compiler's message") and "the build failed" in done.stderr
    assert not tree.lines("calls")

    (tree.root / "broken").unlink()
    assert ending(tree.run("--continue", rules=["build-sim: 1"])) == (1, "0 passed, 8 failed, 0 skipped")
    assert tree.lines("calls") == ["build-sim"]


def test_the_pieces_add_up_to_the_sizes(tree):
    listed = tree.run("--list", "--rounds", "0", "--seeds", "2001", "--fuzz", "250", "--seed", "2").stdout
    new = ["3000000..3000999", "3001000..3001999", "3002000..3002000"]
    truth = ["3000000..3000499"]
    assert re.findall(r"--seeds (\S+)", listed) == ["1..1000", "1001..2000", "2001..2001", *new * 5, *truth]
    assert re.findall(r"--seeds (\S+) --truth", listed) == truth
    assert re.findall(r"--seeds (\S+) --dense", listed) == re.findall(r"--seeds (\S+) --planned", listed) == new
    assert re.findall(r"--seeds (\S+) --rollouts", listed) == re.findall(r"--seeds (\S+) --swaps", listed) == new
    assert re.findall(r"--target (\w) --seconds (\d+)", listed) == [
        ("a", "200"), ("a", "50"), ("b", "200"), ("b", "50")]
    assert not tree.lines("calls") and not (tree.root / "build").exists()


def test_the_default_run_has_each_campaign_and_each_fuzz_target():
    def listed(*words):
        return subprocess.check_output([ROOT / "scripts/soak", "--list", *words], text=True, timeout=60)

    small, long = listed(), listed("--rounds", "200")
    assert re.findall(r"^\S+", small, re.M) == re.findall(r"^\S+", long, re.M)
    programs = {path.name for path in ROOT.glob("tests/campaigns/*.py") if f"usage: {path.name}" in path.read_text()}
    assert programs - {"service_web.py"} <= set(re.findall(r"tests/campaigns/(\S+)", small))
    refusal = subprocess.run([ROOT / "scripts/fuzz", "--target"], capture_output=True, text=True, check=False).stderr
    assert set(re.findall(r"--target (\S+)", small)) == set(refusal.partition("one of:")[2].split())


class DrySweep(ErrorSweep):
    """The name of a phase is its number of calls. A run reaches only the first 30."""

    def look(self, name):
        return [Point(name, fault, "log", "write", number, int(name))
                for fault in self.faults for number in range(1, int(name) + 1)]

    def meet(self, point):
        self.met[point.phase, point.fault] += point.number <= 30
        return point.number <= 30


def test_a_small_sweep_has_each_fault_in_each_phase():
    with contextlib.closing(DrySweep(print)) as sweep:
        assert sweep.run_share(["1", "60"], percent=10, seed=1).met == {
            ("1", "EIO"): 1, ("1", "ENOSPC"): 1, ("60", "EIO"): 6, ("60", "ENOSPC"): 6}
        with pytest.raises(Violation, match="in 400 201 calls were not made again"):
            sweep.run_share(["400"], percent=10, seed=1)


@pytest.mark.parametrize("words, message", [
    (["--rounds", "-1"], "--rounds: needs a number, not '-1'"),
    (["--fuzz", "1m"], "--fuzz: needs a number, not '1m'"),
    (["--seed"], "--seed: expected one argument"),
    (["--only", ""], "--only: needs the name of a part"),
    (["--only", "sim", "--only", "lock_rounds"], "--only lock_rounds: no such part"),
    (["--only", "attack-long", "--rounds", "33"], "--only attack-long: no such part"),
    (["--rounds", "0", "--seeds", "0", "--fuzz", "0"], "nothing to run"),
    (["--cont"], "unrecognized arguments: --cont"),
    (["--continue"], "there is no run to continue"),
    (["--continue", "--seed", "0"], "Leave out --seed")])
def test_a_bad_option_is_refused_before_anything_runs(tree, words, message):
    done = tree.run(*words)
    assert (done.returncode, done.stdout) == (1, "") and message in done.stderr
    assert not (tree.root / "build").exists()
