"""What kill_sweep.py and error_sweep.py share: a run in phases, and every persistence call in it.

One node, the victim, is tested. It makes its store, forms a cluster, votes, appends, leads, replaces a tail of
its log that no other node has, trims, flushes, catches up after a long absence, starts and stops. It makes
its journal, commits it to LMDB, bypasses it, and replays it.
First each phase runs while strace records which calls touch files of the data directory, by which thread.
Then the phase runs once for each of these calls, with a fault at that call, and the result is checked. A run
may not reach its call, because threads combine their work differently each time, and the number of writes of
a commit depends on the free pages. Then the run is tried again. Calls that are never reached are reported,
and the sweep fails if there are too many.
"""
import argparse
import collections
import contextlib
import functools
import itertools
import math
import pathlib
import random
import shutil
import subprocess
import tempfile
import time
from typing import NamedTuple

from campaign import run_campaign, say
from harness import SLOWDOWN, Cluster, wait_until
from inject import NO_LEAK_CHECK, Attached, Injected, calls_on, left_in_a_call
from journal_file import JOURNAL, NO_SPACE, crash_after, wait_for_lmdb

KINDS = ("fdatasync,fsync,sync_file_range,pwrite64,pwritev,pwritev2,write,writev,rename,renameat,"
         "renameat2,link,linkat,unlink,unlinkat,rmdir,mkdir,mkdirat,ftruncate,truncate,fallocate,"
         "copy_file_range,sendfile")
OPTIONS = {"raft.heartbeat_interval": "50ms", "raft.election_timeout": "300ms",
           "storage.log_keep_entries": 20, "storage.log_keep_bytes": "64K", "log.level": "info"}
AWAY_ENTRIES = 500  # more than twice the 200 that a leader keeps for the victim
KEYS_MAX = 2500
CLIENTS = 8
TAIL_ENTRIES = 4
MAY_FAIL = ("/LOCK", "fallocate(")  # for people to read only, and space that is allocated ahead
# The node works without these files. Their own tests, such as test_overview.py and test_names.py, have their faults.
HISTORIES = ("/log/leaders", "/log/history", "/log/names", "/log/copies", "/log/addresses", "/log/problems")
TRIES = 3
UNMET_SHARE = 0.5  # of the calls of a phase: if more are not reached, the sweep proves too little
FEW_UNMET = 2  # of a sample, which is too small for a share: a flush may have come before the stop


class Violation(AssertionError):
    pass


class Bench:
    """The cluster, the part of each node, and the acknowledged writes."""

    def __init__(self, directory, nodes=3, founding=True):
        self.cluster = Cluster(nodes, founding=founding, options=OPTIONS, name="sweep")
        self.victim = self.cluster[1]
        self.victim.env |= NO_LEAK_CHECK
        self.partner = self.cluster[2] if nodes > 1 else None
        self.third = self.cluster[3] if nodes > 2 else None
        self.output = directory / "strace.out"
        self.acked = {}
        self.stored = 0  # an index that the victim has acknowledged before it was killed
        self.keys = itertools.count(1)
        self.used_up = False  # it was made for one run only

    def alive(self):
        return self.victim.is_running()

    def wait(self, predicate, what, seconds=20):
        """Wait until the predicate is true or the victim has ended."""
        wait_until(lambda: not self.alive() or predicate(), seconds, what)

    def victim_shows(self, field):
        """A field of the victim's status. None if the victim does not answer."""
        return (self.victim.ctl("status").obj or {}).get(field)

    def put(self, node, sizes):
        """Write one value after the other while `node` answers, and remember the acknowledged ones."""
        with node.batch(timeout="5s") as batch:
            for size in sizes:
                key = f"k{next(self.keys)}"
                try:
                    batch.send(f"put {key} {key}{'v' * size} --if-revision 0")
                    answer = batch.line(20)
                except BrokenPipeError:
                    answer = None
                if answer is None or "error" in answer:
                    if node is not self.victim:
                        raise Violation(f"n{node.id} refused a write: {answer}")
                    return
                self.acked[key] = len(key) + size

    def pour(self, node, count):
        """Write many small values, several at once."""
        with contextlib.ExitStack() as stack:
            batches = [stack.enter_context(node.batch(timeout="20s")) for _ in range(CLIENTS)]
            for _ in range(0, count, CLIENTS):
                keys = [f"k{next(self.keys)}" for _ in batches]
                for batch, key in zip(batches, keys):
                    batch.send(f"put {key} {key} --if-revision 0")
                for batch, key in zip(batches, keys):
                    answer = batch.line(20)
                    if answer is None or "error" in answer:
                        raise Violation(f"n{node.id} refused a write: {answer}")
                    self.acked[key] = len(key)

    def make_lead(self, node):
        def leads():
            leader = self.cluster.leader()
            return leader is node or (node.ctl("transfer", node.id).code == 0 and False)
        wait_until(leads, 20, f"n{node.id} leads")

    def as_partner_knows(self):
        """(index that the victim has acknowledged, status of the partner). The index is None if the
        partner does not lead."""
        if not self.partner or not self.partner.is_running():
            return None, None
        state = self.partner.status()
        if not state["is_leader"]:
            return None, state
        return next(m["match_index"] for m in state["members"] if m["id"] == self.victim.id), state

    def caught_up(self):
        def same():
            match, state = self.as_partner_knows()
            return match is not None and match == state["last_index"]
        self.wait(same, "the victim has everything")

    def start_held(self):
        """Start the victim while the others are paused, so that no message reaches it. See
        release()."""
        for node in self.cluster.others(self.victim):
            node.pause()
        self.victim.start()

    def release(self):
        for node in self.cluster.nodes:
            if node.paused:
                node.resume()

    def state_file(self):
        path = self.victim.data / "state/data.mdb"
        return path.stat().st_mtime_ns, path.stat().st_size

    def flushed(self, before):
        self.wait(lambda: self.state_file() != before, "the state was flushed")

    def check_data(self):
        """Each acknowledged write is there once, on the victim as on all others (equal digests)."""
        found = {kv["key"]: kv for kv in self.victim.ok("list", "k", timeout="30s")["kvs"]}
        lost = [k for k, size in self.acked.items() if k not in found or len(found[k]["value"]) != size]
        if lost:
            raise Violation(f"{len(lost)} acknowledged writes are gone: {lost[:5]}")
        if any(kv["version"] != 1 for kv in found.values()):
            raise Violation("a write was applied twice")
        if len(found) > KEYS_MAX:
            self.forget(found)

    def forget(self, keys):
        """Delete these keys, because one reply cannot hold more."""
        with self.cluster.leader().batch() as batch:
            for key in keys:
                assert "revision" in batch.ask(f"del {key}")
        self.acked.clear()
        self.cluster.settled()


# ---- The phases ----

class Phase:
    """prepare() leaves the victim running (attached) or not started. drive() does what is recorded,
    and returns early if the victim ends."""
    attached = True  # False: the victim is started under strace, and only its first thread is traced
    fresh = None  # arguments of Bench: each run gets a new cluster
    trusted = True  # the store exists already, so its directory has to be sound at any time
    commits = True  # False: it does not wait for LMDB, so a commit of the log falls into it only by chance

    def prepare(self, bench):
        bench.make_lead(bench.partner)

    def drive(self, bench):
        raise NotImplementedError

    def evidence(self, bench, logged):
        """After a run without a fault: did the phase do what it is meant to do?"""
        return True


class Creation(Phase):
    """An empty directory becomes a store, and the node waits for the others."""
    attached = trusted = False
    fresh = {}

    def prepare(self, bench):
        pass

    def drive(self, bench):
        bench.victim.start(wait=False)
        bench.victim.wait_ready_or_ended()


class Formation(Phase):
    """The victim has the lowest id, so it creates the cluster id and writes the first entry."""
    commits = False
    fresh = {}

    def prepare(self, bench):
        bench.victim.start()

    def drive(self, bench):
        for node in (bench.partner, bench.third):
            node.start()
        bench.wait(lambda: bench.victim_shows("commit_index"), "it formed")

    def evidence(self, bench, logged):
        return "membership committed index=1 " in logged


class Bootstrap(Phase):
    """The victim becomes a cluster of one."""
    commits = False
    fresh = {"nodes": 1, "founding": False}

    def prepare(self, bench):
        bench.victim.start()

    def drive(self, bench):
        if bench.victim.ctl("bootstrap", timeout="5s").code == 0:
            bench.put(bench.victim, [10, 10])


class Start(Phase):
    """The victim opens an existing store."""
    attached = False

    def prepare(self, bench):
        super().prepare(bench)
        bench.victim.stop()

    def drive(self, bench):
        bench.victim.start(wait=False)
        bench.victim.wait_ready_or_ended()


class NewJournal(Start):
    """The victim opens a store without a journal, as after an upgrade."""

    def prepare(self, bench: Bench) -> None:
        super().prepare(bench)
        (bench.victim.data / JOURNAL).unlink()


class Replay(Start):
    """The victim starts after SIGKILL. Only its journal has the last entries."""

    def prepare(self, bench: Bench) -> None:
        bench.make_lead(bench.partner)
        with crash_after(bench.victim):
            bench.put(bench.partner, [10, 20000, 1500, 10])
            bench.victim.cluster.settled([bench.victim], 30)
            bench.stored = bench.as_partner_knows()[0] or 0

    def evidence(self, bench: Bench, logged: str) -> bool:
        return "replayed the journal" in logged


class Votes(Phase):
    """The victim votes for itself, and then for the partner. The third node does not answer, so the
    partner needs this vote."""
    commits = False

    def prepare(self, bench):
        super().prepare(bench)
        bench.third.pause()

    def drive(self, bench):
        for target in (bench.victim, bench.partner):
            bench.wait(lambda t=target: bench.partner.ctl("transfer", t.id, timeout="1s").code == 0,
                       f"n{target.id} leads")

    def evidence(self, bench, logged):
        return " raft: " in logged and "state=leader" in logged


class Appends(Phase):
    """The victim appends entries of all sizes, one after the other."""
    commits = False

    def drive(self, bench):
        bench.put(bench.partner, [10, 100, 1500, 10, 20000, 10])
        bench.caught_up()


class Leads(Phase):
    """The victim leads and acknowledges writes to a client."""
    commits = False

    def prepare(self, bench):
        bench.make_lead(bench.victim)

    def drive(self, bench):
        def has_stored_all() -> bool:
            state = bench.victim.ctl("status").obj or {}
            return any(m["id"] == bench.victim.id and m["match_index"] == state["last_index"]
                       for m in state.get("members", []))

        bench.put(bench.victim, [10, 3000, 10, 10])
        bench.wait(has_stored_all, "the victim has stored its entries")  # the others commit without its disk


class Commits(Votes):
    """LMDB gets votes from the journal, and then entries."""
    commits = True

    def drive(self, bench: Bench) -> None:
        super().drive(bench)
        wait_for_lmdb(bench.victim)
        if bench.alive():
            bench.put(bench.victim, [10, 20000, 1500])
            wait_for_lmdb(bench.victim)


class Direct(Phase):
    """A batch bypasses the journal, because it almost fills the victim's map. The partner is the only voter,
    because after an election the entry could be sent twice."""
    fresh = {"nodes": 2}

    def prepare(self, bench: Bench) -> None:
        bench.victim.options["storage.map_size"] = "1M"
        bench.cluster.formed()
        del bench.victim.options["storage.map_size"]
        wait_until(lambda: bench.partner.ctl("demote", bench.victim.id, "--force").code == 0, 30, "it is a learner")
        bench.cluster.settled()

    def drive(self, bench: Bench) -> None:
        bench.put(bench.partner, [10, 890_000])
        bench.caught_up()

    def evidence(self, bench: Bench, logged: str) -> bool:
        return b"v" * 100 not in (bench.victim.data / JOURNAL).read_bytes()


class Truncation(Phase):
    """The victim was a leader, was stopped, and has a tail of its log that no other node has. It is
    replaced."""

    def prepare(self, bench):
        others = bench.cluster.others(bench.victim)
        while not self.leave_tail(bench, others):
            bench.victim.resume()
            leader = bench.cluster.leader()
            for i in range(TAIL_ENTRIES):
                leader.ok("del", f"tail{i}")
            bench.cluster.settled()
        if bench.cluster.leader(among=others) is not bench.partner:
            bench.partner.ok("transfer", bench.partner.id)
        bench.put(bench.partner, [10, 10, 10])

    @staticmethod
    def leave_tail(bench, others):
        """False if the victim lost its leadership before it had the whole tail, as on a busy
        machine."""
        bench.make_lead(bench.victim)
        goal = bench.victim.status()["last_index"] + TAIL_ENTRIES
        with contextlib.ExitStack() as stack:
            batches = [stack.enter_context(bench.victim.batch(timeout="1s")) for _ in range(TAIL_ENTRIES)]
            for batch in batches:
                batch.ask("members")  # so it is connected
            for node in others:
                node.kill()  # a node that is only paused would get the entries later
            for i, batch in enumerate(batches):
                batch.send(f"put tail{i} {'t' * 500}")

            def state():
                status = bench.victim.status()
                return status if status["last_index"] == goal or status["state"] != "leader" else None
            last = wait_until(state, 20, "it has a tail, or does not lead any more")["last_index"]
            bench.victim.pause()
        for node in others:
            node.start()
        return last == goal

    def drive(self, bench):
        bench.victim.resume()
        bench.caught_up()
        wait_for_lmdb(bench.victim)

    def evidence(self, bench, logged):
        return not bench.partner.ok("list", "tail")["kvs"]


class Trim(Phase):
    """Many entries are written, and the log keeps a few (storage.log_keep_entries)."""

    def drive(self, bench):
        before = bench.state_file()
        first = bench.victim_shows("first_index")
        bench.pour(bench.partner, 5 * CLIENTS)
        bench.flushed(before)
        bench.put(bench.partner, [10, 10])
        bench.caught_up()
        bench.wait(lambda: (bench.victim_shows("first_index") or 0) > (first or 0), "the log is trimmed")
        wait_for_lmdb(bench.victim)


class Flush(Phase):
    """The state is flushed twice."""
    commits = False

    def drive(self, bench):
        for sizes in ([10, 10, 5000], [10]):
            before = bench.state_file()
            bench.put(bench.partner, sizes)
            bench.flushed(before)


class Away(Phase):
    """The victim was away while the others wrote and trimmed their logs, so it gets a snapshot."""

    def prepare(self, bench):
        super().prepare(bench)
        last = bench.victim.status()["last_index"]
        bench.victim.stop()
        bench.pour(bench.partner, AWAY_ENTRIES)
        enough = last + AWAY_ENTRIES // 2  # else the others may still have its next entry
        wait_until(lambda: all(n.status()["first_index"] > enough for n in (bench.partner, bench.third)), 10,
                   "the log is trimmed")
        bench.start_held()

    def drive(self, bench):
        bench.release()
        bench.wait(lambda: bench.cluster.leader(among=[bench.partner, bench.third]), "the others go on")
        bench.wait(lambda: bench.victim_shows("applied_index") == bench.partner.status()["applied_index"],
                   "it has caught up")

    def evidence(self, bench, logged):
        return "installed a snapshot" in logged


class Stop(Phase):
    """The victim is stopped by SIGTERM, with something left to flush."""

    def prepare(self, bench):
        super().prepare(bench)
        before = bench.state_file()
        bench.put(bench.partner, [10])
        bench.flushed(before)
        bench.put(bench.partner, [10, 10])
        bench.caught_up()

    def drive(self, bench):
        bench.victim.signal(15)
        bench.victim.process.wait(20 * SLOWDOWN)


PHASES = {"creation": Creation(), "formation": Formation(), "bootstrap": Bootstrap(), "start": Start(),
          "journal": NewJournal(), "replay": Replay(), "votes": Votes(), "appends": Appends(), "leads": Leads(),
          "commits": Commits(), "direct": Direct(), "truncation": Truncation(),
          "trim": Trim(), "flush": Flush(), "away": Away(), "stop": Stop()}


# ---- The sweep ----

class Point(NamedTuple):
    phase: str
    fault: str
    lane: str  # journal, log, state, or all except the journal: the scope in which calls are counted
    kind: str
    number: int
    total: int  # the number of these calls in the first run

    def __str__(self):
        return f"{self.phase}: {self.fault} at {self.kind} {self.number} of {self.total} on {self.lane}"

    @property
    def name(self):
        return f"{self.fault}:{self.lane}:{self.kind}:{self.number}"


def lane_of(words, attached):
    if JOURNAL in words:
        return "journal"
    return "all" if not attached else "state" if "/data/state" in words else "log"


def paths_in(words, data):
    """The paths in one call without the data directory: those of descriptors, and names."""
    at = words.find(data)
    while at >= 0:
        end = min((i for i in (words.find(c, at) for c in '>",') if i >= 0), default=len(words))
        yield words[at + len(data):end]
        at = words.find(data, end)


class Sweep:
    faults = {}  # name -> what strace injects

    def __init__(self, say):
        self.say = say
        self.keep = False
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="raftd-sweep-"))
        self.bench = None
        self.paths = {}  # (phase, lane) -> what its calls touched
        self.met = collections.Counter()     # (phase, fault, kind)
        self.unmet = collections.Counter()   # phase -> calls of the first run that were not made again
        self.unharmed = 0  # calls that may fail
        self.replays = 0  # faults after which the journal had entries that LMDB did not have
        self.log_mark = 0
        self.term_before = None

    # ---- The cluster ----

    def bench_for(self, phase):
        if phase.fresh is not None or self.bench is None or self.bench.used_up:
            self.close_bench()
            self.bench = Bench(self.dir, **(phase.fresh or {}))
            self.bench.used_up = phase.fresh is not None
            if phase.fresh is None:
                self.bench.cluster.formed()
        return self.bench

    def close_bench(self):
        if self.bench:
            bench, self.bench = self.bench, None
            bench.cluster.close()

    def close(self):
        self.close_bench()
        shutil.rmtree(self.dir, ignore_errors=True)

    def shut_down(self):
        if self.bench:
            self.bench.cluster.keep = self.keep
            self.bench.cluster.shut_down()

    def print_logs(self, lines):
        if self.bench:
            self.bench.cluster.print_logs(lines)

    def remove(self):
        if self.bench:
            self.bench.cluster.remove()
        shutil.rmtree(self.dir, ignore_errors=True)

    # ---- Which calls there are ----

    def drive(self, phase, inject, kinds=KINDS, paths=()):
        bench = self.bench_for(phase)
        phase.prepare(bench)
        self.log_mark = bench.victim.log_mark()
        running = bench.partner and bench.partner.is_running() and not bench.partner.paused
        self.term_before = bench.partner.status()["term"] if running else None
        how = Attached if phase.attached else functools.partial(Injected, all_threads=False)
        with how(bench.victim, inject, bench.output, kinds,
                 [str(bench.victim.data) + path for path in paths]):
            phase.drive(bench)

    def look(self, name):
        """Run a phase without a fault. Returns its points."""
        phase = PHASES[name]
        self.drive(phase, None)
        data = self.bench.victim.data
        counts = collections.Counter()
        calls = list(calls_on(self.bench.output, data))
        savers = {thread for thread, kind, words in calls if kind == "fsync" and "/log/history" in words}
        for thread, kind, words in calls:
            lane = lane_of(words, phase.attached)
            is_optional = thread in savers or any(file in words for file in HISTORIES)  # a saver also syncs log/
            if (phase.commits or lane != "log") and not is_optional:
                counts[thread, lane, kind] += 1
                self.paths.setdefault((name, lane), set()).update(paths_in(words, str(data)))
        self.calm()
        if not counts or not phase.evidence(self.bench, self.bench.victim.logged_since(self.log_mark)):
            raise Violation(f"could not tell: phase {name} did not do what it is meant to do")
        most = collections.Counter()
        for (_, lane, kind), count in counts.items():
            most[lane, kind] = max(most[lane, kind], count)
        self.say(f"{name}: {sum(most.values())} calls: " + ", ".join(
            f"{count} {kind} on {lane}" for (lane, kind), count in sorted(most.items())))
        return [Point(name, fault, lane, kind, number, count) for fault in self.faults
                for (lane, kind), count in sorted(most.items()) for number in range(1, count + 1)]

    # ---- One fault for each call ----

    def statuses(self, point):
        """The exit statuses with which the victim may end."""
        raise NotImplementedError

    def fault_line(self):
        """The line of strace for the call with the fault, or None."""
        for line in self.bench.output.read_text(errors="replace").splitlines():
            if "(INJECTED)" in line or "= ?" in line or "killed by SIGKILL" in line:
                return line
        return None

    def may_fail(self, point: Point, line: str) -> bool:
        """A node that has no space for its journal starts without it."""
        victim = self.bench.victim
        if (point.fault, point.lane) == ("ENOSPC", "journal") and not PHASES[point.phase].attached:
            if NO_SPACE not in victim.logged_since(self.log_mark) or (victim.data / JOURNAL).exists():
                raise Violation(f"it does not start without a journal after {line}")
            return True
        return any(words in line for words in MAY_FAIL)

    def happened(self, point):
        """Did the fault reach the victim? Then the victim has ended with the right status."""
        victim, line = self.bench.victim, self.fault_line()
        if line and self.may_fail(point, line) and victim.is_running():
            self.unharmed += 1
            return True
        if line and victim.process:
            try:
                victim.process.wait(10 * SLOWDOWN)
            except subprocess.TimeoutExpired:
                raise Violation(f"it goes on after {line}") from None
        cut_short = left_in_a_call(self.bench.output)
        if victim.is_running():
            if cut_short:
                victim.kill()  # else it may end at any later moment
            return False
        status = victim.wait_exit(1)
        if status in self.statuses(point):
            victim.may_exit_with.add(status)
            return True
        if cut_short:
            victim.may_exit_with.add(status)
            return False
        if status != 0 or line:
            raise Violation(f"it ended with {status} after {line}")
        return False

    def judge(self, point):
        """Check what the victim left on disk."""
        answer = self.bench.victim.ctl("check", "--data-dir", self.bench.victim.data)
        if answer.code != 0:
            if PHASES[point.phase].trusted or answer.code != 1:
                raise Violation(f"check says {answer}")
            return
        self.replays += answer.obj["journal_entries"] > 0
        match = max(self.bench.as_partner_knows()[0] or 0, self.bench.stored)
        if answer.obj["last_index"] < match:
            raise Violation(f"entry {match} was acknowledged, the log ends with {answer.obj}")
        if isinstance(PHASES[point.phase], Votes):
            led = [t for t, nodes in self.bench.cluster.leaders_by_term().items()
                   if t > self.term_before and self.bench.partner.id in nodes]
            promised = (answer.obj["term"], answer.obj["vote"])
            if led and promised[0] <= max(led) and promised != (max(led), self.bench.partner.id):
                raise Violation(f"its vote elected the leader of term {max(led)}: it has {promised}")

    def calm(self):
        """Wait until all nodes run and agree, and check the acknowledged writes."""
        bench = self.bench
        bench.release()
        if bench.victim.is_running() and bench.victim.wrapped:
            bench.victim.stop()
        for node in bench.cluster:
            if not node.is_running():
                if node.process:
                    node.wait_exit(1)
                node.start(wait=False)
        for node in bench.cluster:
            node.wait_ready()
        if not bench.partner and bench.victim.status()["state"] == "unconfigured":
            if bench.acked:
                raise Violation("the cluster and its acknowledged writes are gone")
            bench.victim.ok("bootstrap")
        bench.cluster.settled(seconds=30)
        bench.check_data()

    def try_point(self, point):
        """Run the phase with this fault. True if the fault happened."""
        phase = PHASES[point.phase]
        self.drive(phase, f"{point.kind}:{self.faults[point.fault]}:when={point.number}", point.kind,
                   sorted(self.paths[point.phase, point.lane]))
        met = self.happened(point)
        if met and not self.bench.victim.is_running():
            self.judge(point)
        self.calm()
        return met

    def meet(self, point, tries=TRIES):
        began = time.monotonic()
        try:
            met = any(self.try_point(point) for _ in range(tries))
        except AssertionError as error:
            raise Violation(f"{point}: {error}\nthis one only: --phase {point.phase} --only "
                            f"{point.name}") from error
        if met:
            self.met[point.phase, point.fault, point.kind] += 1
        elif point.number <= point.total:
            self.unmet[point.phase] += 1
        self.say(f"{point}: {'ok' if met else 'was not made this time'} ({time.monotonic() - began:.1f} s)")
        return met

    def meet_all(self, name):
        """Test each call of a phase. A call that no run makes any more ends its row."""
        for last in (p for p in self.look(name) if p.number == p.total):
            for number in itertools.count(1):
                if not self.meet(last._replace(number=number), TRIES if number <= last.total else 1):
                    self.unmet[name] += max(0, last.total - number)
                    break

    def run(self, phases, limit=None, seed=0, only=None):
        """`limit`: only this many points, chosen by the seed."""
        if limit or only:
            points = [p for name in phases for p in self.look(name) if only in (None, p.name)]
            if not points:
                raise Violation(f"could not tell: there is no {only}")
            for point in sorted(random.Random(seed).sample(points, min(limit or 1, len(points))),
                                key=lambda p: list(PHASES).index(p.phase)):
                self.meet(point)
            if self.unmet.total() > (0 if only else FEW_UNMET):
                raise Violation(f"could not tell: {self.unmet.total()} calls were not made again")
        else:
            self.run_all(phases)
        self.close_bench()
        return self

    def run_all(self, phases):
        for name in phases:
            self.meet_all(name)
        for name in phases:
            met = sum(count for (phase, *_), count in self.met.items() if phase == name)
            if self.unmet[name] > UNMET_SHARE * (met + self.unmet[name]):
                raise Violation(f"could not tell: in {name} {self.unmet[name]} calls were not made again")

    def meet_share(self, points, percent, chance):
        """Test this share of the points. Another point takes the place of a call that is not made again."""
        wanted, unmet = math.ceil(len(points) * percent / 100), 0
        for point in chance.sample(points, len(points)):
            if self.meet(point):
                wanted -= 1
            else:
                unmet += 1
            if unmet > UNMET_SHARE * len(points):
                raise Violation(f"could not tell: in {point.phase} {unmet} calls were not made again")
            if not wanted:
                return

    def run_share(self, phases, percent, seed):
        """Each fault happens in each phase at least once."""
        chance = random.Random(seed)
        for name in phases:
            points = self.look(name)
            for fault in self.faults:
                self.meet_share([point for point in points if point.fault == fault], percent, chance)
        self.close_bench()
        return self

    def summary(self):
        lines = []
        for fault in self.faults:
            kinds = sorted({kind for _, f, kind in self.met if f == fault})
            lines.append(f"{fault:12}" + "".join(f"{kind:>11}" for kind in kinds))
            for phase in PHASES:
                counts = [self.met[phase, fault, kind] for kind in kinds]
                if any(counts):
                    lines.append(f"  {phase:10}" + "".join(f"{count or '':>11}" for count in counts))
        lines.append(f"{sum(self.met.values())} calls met, all ok ({self.unharmed} of them may fail); "
                     f"{self.unmet.total()} that a phase made when it was looked at it did not make again")
        lines.append(f"after {self.replays} faults the journal had entries that LMDB did not have")
        return "\n".join(lines)


def main(name, kind):
    parser = argparse.ArgumentParser(description=f"{name}.py: see its first lines, and sweep.py")
    parser.add_argument("--phase", action="append", choices=PHASES, help="only this one (repeatable)")
    parser.add_argument("--points", type=int, default=None, help="only so many, chosen by the seed")
    parser.add_argument("--percent", type=int, metavar="P",
                        help="only this share of the calls of each phase, chosen by the seed")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--only", default=None, help="this point, as a failure names it")
    options = parser.parse_args()
    if options.percent is not None and (not 0 < options.percent <= 100 or options.points or options.only):
        parser.error(f"--percent {options.percent}: give a number from 1 to 100, and neither --points nor --only")
    sweep, phases = kind(say), options.phase or PHASES
    if options.percent:
        return run_campaign(name, sweep, lambda: sweep.run_share(phases, options.percent, options.seed))
    return run_campaign(name, sweep, lambda: sweep.run(phases, options.points, options.seed, options.only))
