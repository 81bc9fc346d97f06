"""The suites of scripts/soak, and the share of a sweep that the soak runs."""
import contextlib
import re
import shutil
import subprocess

import pytest

from error_sweep import ErrorSweep
from harness import ROOT
from sweep import Point, Violation

# In place of scripts/test. It fails in the part `vm`.
TEST = """#!/bin/sh
echo "ran $RAFTD_TEST_SEED ${RAFTD_TEST_LOGS##*/} $*"
[ "$2" != vm ]
"""


@pytest.fixture
def soak(tmp_path):
    shutil.copytree(ROOT / "scripts", tmp_path / "scripts")
    (tmp_path / "scripts/test").write_text(TEST)
    return lambda *words: subprocess.run([tmp_path / "scripts/soak", *words], capture_output=True, text=True,
                                         check=False)


def test_a_suite_that_fails_does_not_stop_the_next_one(soak):
    done = soak("--seed", "7", "vm", "sim")
    assert re.findall("^ran (.*)", done.stdout, re.M) == ["7 vm --only vm", "7 sim --only new-seeds --only mutants"]
    assert done.returncode == 1 and done.stderr.endswith("To repeat: scripts/soak --seed 7 vm\n")


def test_each_run_has_a_new_seed(soak):
    assert soak("sim").stdout != soak("sim").stdout


def test_each_long_part_is_in_one_suite_and_each_suite_runs_each_night(soak):
    ran = re.findall(r"^ran \d+ (\S+) (.*)", soak().stdout, re.M)
    refusal = subprocess.run([ROOT / "scripts/test", "--only"], capture_output=True, text=True, check=False).stderr
    described = subprocess.check_output([ROOT / "scripts/test", "--help"], text=True)
    long_parts = {*refusal.partition("one of:")[2].split()} - {*re.findall(r"^  (\S+)  ", described, re.M)}
    assert sorted(part for _, words in ran for part in words.split()[1::2]) == sorted(long_parts)
    assert f"suite: [{', '.join(suite for suite, _ in ran)}]" in (ROOT / ".github/workflows/nightly.yml").read_text()


@pytest.mark.parametrize("words, message", [
    (["sim", "power-cuts"], "there is no suite 'power-cuts'; choose from: sim "),
    (["--seed", "-1"], "--seed needs a number from 1")])
def test_a_bad_word_is_refused_before_anything_runs(soak, words, message):
    done = soak(*words)
    assert (done.returncode, done.stdout) == (1, "") and message in done.stderr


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
