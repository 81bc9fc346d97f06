#!/usr/bin/python3
"""power_cuts.py - cut the power of all nodes at once, again and again, and check that no write is lost.

usage: power_cuts.py [--rounds N] [--nodes N] [--writers N] [--seed S] [--small] [--preload LIBRARY]

Needs root: the data directory of each node is on its own ext4, in a file (a loop device). Clients write
through all nodes all the time. In each round all raftd are frozen, at a random moment or right after one of
a node's calls (a write that is not synced yet, a sync before the meta page ...). The files are copied then,
and the copies do not contain what was written and not synced. The nodes continue with the copies. Checks:
  - it was a real cut: the file system wrote nothing while it was copied, and a control is lost in each copy.
    The control is written without a sync, before the round's writes are acknowledged. A cut that does not lose
    its control could not show a loss, and is repeated: another process has called sync(), for example
  - `raftctl check` finds each directory sound.
No acknowledged write is missing, no revision is given twice, no term has two leaders,
and digests are equal. Exit status: 0 if all checks passed, 1 if one failed. With --preload raftd runs with
this library. The checks have to notice an fdatasync() that does nothing. The build under test is RAFTD_BUILD
(default: build/). With --small the disks have 32 MiB. So a journal has 1 MiB, and its pages are reused often.
"""
import argparse
import collections
import contextlib
import os
import pathlib
import random
import re
import signal
import subprocess
import sys
import time

import lib_path  # noqa: F401
from campaign import run_campaign, say
from harness import SLOWDOWN, Cluster, wait_until
from inject import Attached
from journal_file import JOURNAL, LOG, STATE
from writers import Rounds, Violation

IMAGE_SIZE = 1 << 30  # sparse
SMALL_IMAGE_SIZE = 32 << 20
SMALL_OPTIONS = {"storage.log_keep_entries": 1000}
COULD_NOT_TELL_MAX = 10  # cuts that have to be repeated
IN_FLIGHT, WRITES, FLUSHES = 8, 4, 15  # fields of /sys/dev/block/*/stat
CALLS = {  # -> the most calls before a cut. LMDB commits only about once a second
    (JOURNAL, "pwrite64"): 100, (JOURNAL, "fdatasync"): 100,
    (LOG, "pwrite64"): 4, (LOG, "writev"): 2, (LOG, "fdatasync"): 2,
    (STATE, "pwrite64"): 3, (STATE, "writev"): 1, (STATE, "fdatasync"): 1,
}
MOMENTS = [None, None, None, *CALLS]  # None: a random one
ALONE = "RAFTD_POWER_CUTS_ALONE"  # set: the process runs in its own mount namespace, which ends with it


def call(*words):
    done = subprocess.run(list(map(str, words)), check=False, capture_output=True, text=True)
    if done.returncode != 0:
        raise OSError(f"{' '.join(map(str, words))}: {done.stderr.strip()}")


def can_mount():
    """Is this user root, and are there mount namespaces and loop devices?"""
    works = [subprocess.run(words, check=False, capture_output=True).returncode == 0
             for words in (["unshare", "--mount", "true"], ["losetup", "--find"])]
    return os.geteuid() == 0 and all(works)


class Disk:
    """A file system for the data of one node."""

    def __init__(self, node, size):
        self.image = node.dir / "disk.img"
        self.root = node.dir / "disk"
        self.root.mkdir()
        with open(self.image, "wb") as f:
            f.truncate(size)
        call("mkfs.ext4", "-q", "-F", "-b", 4096, "-E", "lazy_itable_init=0,lazy_journal_init=0", self.image)
        self.mounted = False
        self.mount()
        self.control = self.root / "control"
        self.control.write_bytes(b"0".ljust(4096))
        call("sync", "-f", self.root)  # not sync(), which could store the control of another run
        node.data = self.root / "data"

    def mount(self):
        # commit: the interval in seconds at which the journal of ext4 is written without a sync.
        call("mount", "-o", "loop,noatime,commit=300", self.image, self.root)
        self.mounted = True

    def unmount(self):
        if self.mounted:
            wait_until(self.try_unmount, 10, f"{self.root} is unmounted")
            self.mounted = False

    def try_unmount(self):
        with contextlib.suppress(OSError):
            call("umount", self.root)
            return True
        return False

    def write_control(self, number):
        """Write in place, without a sync."""
        with open(self.control, "r+b", buffering=0) as f:
            f.write(str(number).encode())

    def read_control(self):
        return int(self.control.read_bytes().split()[0])

    def writes(self):
        device = os.stat(self.root).st_dev
        stat = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text().split()
        return None if stat[IN_FLIGHT] != "0" else (stat[WRITES], stat[FLUSHES])

    def copy(self):
        """Copy the file as it is at one moment, in which nothing is written."""
        def copied():
            before = self.writes()
            call("cp", "--sparse=always", self.image, f"{self.image}.cut")
            return before is not None and before == self.writes()
        wait_until(copied, 10, f"{self.image} was copied while nothing was written")

    def cut(self):
        """Continue with the copy."""
        self.unmount()
        os.replace(f"{self.image}.cut", self.image)
        self.mount()


class Frozen:
    """True if all threads of a node are stopped, and none has run since the last call."""

    def __init__(self, node):
        self.tasks = pathlib.Path(f"/proc/{node.pid}/task")
        self.last = None

    def __call__(self):
        texts = [status.read_text() for status in self.tasks.glob("*/status")]
        now = [re.findall(r"^(?:State|\w+_ctxt_switches):\s+(\w+)", text, re.M) for text in texts]
        same = now == self.last and all(state in ("T", "t") for state, *_ in now)
        self.last = now
        return same


class PowerCuts(Rounds):
    def __init__(self, cluster, disks, seed, writers, say):
        super().__init__(cluster, seed, writers, say)
        self.disks = disks
        self.told = collections.Counter()  # call -> cuts at this call
        self.cuts = 0
        self.replays = 0  # cuts after which a journal had entries that LMDB did not have
        self.could_not_tell = 0

    def stop_at(self, file, kind, node, stack):
        """Stop the node at a call. strace stays until the stack ends, because it holds the threads
        there."""
        inject = f"{kind}:signal=STOP:when={self.random.randint(1, CALLS[file, kind])}"
        attached = Attached(node, inject, node.dir / "strace.out", kind, [node.data / file])
        with contextlib.ExitStack() as mine:
            mine.enter_context(attached)
            try:
                wait_until(lambda: "stopped by SIGSTOP" in (node.dir / "strace.out").read_text(), 3,
                           "it stops at the call")
            except AssertionError:
                return None  # the node did not make the call in time
            stack.push(mine.pop_all())
            return f"{kind} of {file}"

    def freeze(self, moment):
        """Freeze all nodes, one of them right after a call if it makes that call soon."""
        with contextlib.ExitStack() as stack:
            kind = moment and self.stop_at(*moment, self.random.choice(self.cluster.nodes), stack)
            for node in self.cluster:
                node.signal(signal.SIGSTOP)
                node.paused = True
            for node in self.cluster:
                wait_until(Frozen(node), 10, f"all threads of n{node.id} are stopped")
            for disk in self.disks:
                disk.copy()
            for node in self.cluster:
                node.kill()
        return kind

    def one_round(self, number):
        while not self.cut(number):
            self.could_not_tell += 1
            if self.could_not_tell > COULD_NOT_TELL_MAX:
                raise Violation(f"could not tell: the control was not lost in {self.could_not_tell} cuts")

    def cut(self, number):
        """Cut the power once. Returns whether the control was lost."""
        self.cuts += 1
        before = self.history.count
        for disk in self.disks:
            disk.write_control(self.cuts)
        wait_until(lambda: self.history.count > before, 10, "writes are acknowledged")
        time.sleep(self.random.uniform(0, 0.4))
        term = max(self.history.first_in_term)
        acknowledged = self.history.count - before
        kind = self.freeze(self.random.choice(MOMENTS))
        cut_at = time.monotonic()
        for disk in self.disks:
            disk.cut()
        lost = [disk.read_control() < self.cuts for disk in self.disks]
        in_journals = sum(node.ok("check", "--data-dir", node.data)["journal_entries"] for node in self.cluster)
        for node in self.cluster:
            node.start(wait=False)
        for node in self.cluster:
            node.wait_ready()
        at = self.history.wait_for_term_above(term, 20 * SLOWDOWN)
        if at is None:
            raise Violation("no write was acknowledged after the power cut")
        self.check_states(n.status() for n in self.cluster)
        self.check_data(self.random.choice(self.cluster.nodes))
        self.check_writers()
        self.gaps.append(max(0.0, at - cut_at))
        if all(lost):
            self.told[kind or "a random moment"] += 1
            self.replays += in_journals > 0
        self.say(f"round {number}: cut at {kind or 'a random moment'}, {acknowledged} writes after the "
                 f"control, which is {'lost' if all(lost) else 'NOT lost: could not tell'}")
        return all(lost)

    def summary(self):
        at = "\n".join(f"  at {kind:28} {count}" for kind, count in sorted(self.told.items()))
        return (f"{super().summary()}\n{sum(self.told.values())} power cuts of {len(self.disks)} disks in which "
                f"the control was lost ({self.could_not_tell} could not tell):\n{at}\n"
                f"after {self.replays} of them a journal had entries that LMDB did not have")


def run_power_cuts(cluster, size, rounds, seed, writers, say):
    disks = []
    try:
        for node in cluster:
            disks.append(Disk(node, size))
        cluster.formed()
        run = PowerCuts(cluster, disks, seed, writers, say)
        try:
            run.run(rounds)
        finally:
            for writer in run.writers:
                writer.batch.__exit__()
            cluster.shut_down()
        return run
    finally:
        for node in cluster:
            if node.is_running():
                node.kill()
        for disk in disks:
            disk.unmount()


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--writers", type=int, default=6)
    parser.add_argument("--seed", type=int, default=None, help="of the moments (default: random)")
    parser.add_argument("--small", action="store_true", help="disks on which a journal has 1 MiB")
    parser.add_argument("--preload", default=None, help="LD_PRELOAD of each raftd")
    options = parser.parse_args()
    if not can_mount():
        say("power_cuts: could not tell: this user or this machine can mount no file (loop devices)")
        return 1
    if ALONE not in os.environ:  # no mount is left, whatever happens
        os.execvpe("unshare", ["unshare", "--mount", sys.executable, *sys.argv], {**os.environ, ALONE: "1"})
    seed = random.randrange(1 << 32) if options.seed is None else options.seed
    say(f"power_cuts: {options.rounds} rounds, {options.nodes} nodes, {options.writers} writers, seed {seed}")
    size, settings = (SMALL_IMAGE_SIZE, SMALL_OPTIONS) if options.small else (IMAGE_SIZE, {})
    cluster = Cluster(options.nodes, options=settings, name="power-cuts")
    for node in cluster:
        node.env = {"LD_PRELOAD": options.preload} if options.preload else {}
    return run_campaign(
        "power_cuts", cluster,
        lambda: run_power_cuts(cluster, size, options.rounds, seed, options.writers, say),
        f"--rounds {options.rounds} --nodes {options.nodes} --writers {options.writers} --seed {seed}"
        f"{' --small' if options.small else ''}")


if __name__ == "__main__":
    sys.exit(main())
