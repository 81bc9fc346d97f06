"""Short runs of kill_sweep.py, error_sweep.py, power_cuts.py and bit_flips.py. scripts/soak runs more."""
import contextlib
import re
import shutil
import signal
import subprocess
import sys

import bit_flips
import power_cuts
import pytest
import sweep
from error_sweep import ErrorSweep
from harness import SEED, Batch, wait_until
from kill_sweep import KillSweep
from needs import needs_strace
from writers import Rounds


@pytest.mark.slow
@needs_strace
@pytest.mark.parametrize("kind, phases, points", [
    pytest.param(KillSweep, ["creation", "bootstrap"], 5, marks=pytest.mark.slow),
    pytest.param(KillSweep, ["truncation", "stop"], 4, marks=pytest.mark.slow),
    (ErrorSweep, ["leads"], 6),
    (ErrorSweep, ["journal", "replay"], 4),
])
def test_sweep(kind, phases, points):
    run = kind(print)
    try:
        print(run.run(phases, points, seed=SEED).summary())
        run.close()
    except BaseException:
        run.keep = True
        run.shut_down()
        run.print_logs(40)
        raise
    assert run.met.total() >= points - 2


class CutShort(sweep.Phase):
    """Ends while strace holds the call with the fault. The victim sees the error only after the sweep has looked."""

    def drive(self, bench):
        bench.put(bench.partner, [10])
        wait_until(lambda: "pwrite64(" in bench.output.read_text(), 20, "strace holds the call")
        bench.victim.signal(signal.SIGSTOP)  # pause() does not know the state of a traced process
        bench.victim.paused = True


@needs_strace
def test_a_fault_that_was_cut_short_does_not_count(monkeypatch):
    monkeypatch.setitem(sweep.PHASES, "short", CutShort())
    monkeypatch.setattr(ErrorSweep, "faults", {"ENOSPC": "error=ENOSPC:delay_enter=60000000"})
    with contextlib.closing(ErrorSweep(print)) as run:
        run.paths["short", "state"] = {"/state/data.mdb"}
        assert not run.try_point(sweep.Point("short", "ENOSPC", "state", "pwrite64", 1, 1))


class Kills(Rounds):
    def one_round(self, number):
        self.cluster[1].kill()
        wait_until(lambda: all(writer.refused for writer in self.writers), 10, "each writer was refused")
        before = [dict(writer.acked) for writer in self.writers]
        self.cluster[1].start()
        wait_until(lambda: all(writer.acked != acked for writer, acked in zip(self.writers, before)), 10,
                   "each writer writes again")


@pytest.mark.smoke
def test_a_writer_that_starts_late_survives_the_first_kill(make_cluster, monkeypatch):
    cluster = make_cluster(1)
    cluster.formed()
    starts = iter([[], ["sh", "-c", 'sleep 0.5; exec "$@"', "sh"]])
    monkeypatch.setattr(cluster[1], "batch", lambda timeout: Batch(cluster[1], timeout, next(starts)))
    Kills(cluster, seed=1, writers=2, say=print).run(1)


needs_disks = pytest.mark.skipif(not power_cuts.can_mount(), reason="no loop devices here, or not root")


def cut_power(*words):
    done = subprocess.run([sys.executable, power_cuts.__file__, "--nodes", "1", *words],
                          check=False, capture_output=True, text=True)
    print(done.stdout, done.stderr)
    return done


@needs_disks
def test_power_cuts():
    assert cut_power("--seed", str(SEED), "--rounds", "3", "--small").returncode == 0


LIE = """
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>
int fdatasync(int fd)
{
    char name[16];
    prctl(PR_GET_NAME, name);
    return strstr(name, THREADS) ? 0 : fsync(fd);
}
"""


@needs_disks
@pytest.mark.parametrize("threads", ["raftd", "raftd-journal"], ids=["all", "journal"])
def test_power_cuts_find_a_sync_that_lies(tmp_path, threads):
    (tmp_path / "lie.c").write_text(LIE.replace("THREADS", f'"{threads}"'))
    subprocess.run(["cc", "-shared", "-fPIC", "-o", "lie.so", "lie.c"], cwd=tmp_path, check=True)
    done = cut_power("--seed", "1", "--rounds", "10", "--preload", tmp_path / "lie.so")
    assert done.returncode == 1 and "power_cuts: FAILED" in done.stdout
    assert "FAILED: could not tell" not in done.stdout
    shutil.rmtree(re.search(r"the cluster is in (.*)", done.stdout).group(1))


@pytest.mark.slow
@pytest.mark.parametrize("killed, cases", [pytest.param(False, 24, marks=pytest.mark.slow),
                                           pytest.param(True, 5, marks=needs_strace)])
def test_bit_flips(make_cluster, killed, cases):
    cluster = make_cluster(1, options=bit_flips.OPTIONS)
    run = bit_flips.run_bit_flips(cluster, range(cases), SEED, print, killed)
    print(run.summary())
    assert run.outcomes.total() == cases
