"""One run: a cluster, clients that record a history, rounds of two faults, and the verdict."""
import collections
import concurrent.futures
import contextlib
import dataclasses
import pathlib
import random
import shutil
import threading
import time
import traceback
from collections.abc import Callable, Iterable

from harness import SEED, wait_until
from inject import strace_works
from shaped import can_make_namespaces

from . import clients
from .applications import Applications
from .checks import judge
from .entrances import ENTRANCES, Socket
from .faults import FAULTS, Scene
from .history import History, now
from .hosts import RECOVERY_S, Hosts, Layout, Programs
from .plan import VOTERS, Plan, Round
from .supervised import Supervised

CALM_S = 0.2  # before each round, and after the last
ENOUGH = {clients.READS: 50, clients.WRITES: 50, clients.EVENTS: 100, clients.HOLDS: 1}  # on each entrance
Counts = collections.Counter[tuple[str, str]]


def why_unavailable() -> str | None:
    if not can_make_namespaces():
        return "needs root, to make network namespaces"
    if not shutil.which("nft"):
        return "needs the package nftables"
    return None if strace_works() else "needs strace, and the right to trace"


@dataclasses.dataclass
class Result:
    found: dict[str, str] = dataclasses.field(default_factory=dict)  # the checks that failed, with their evidence
    lacks: list[str] = dataclasses.field(default_factory=list)       # why the run does not count
    counts: Counts = dataclasses.field(default_factory=collections.Counter)
    kept: pathlib.Path | None = None
    seconds: float = 0


def shortages(counts: Counts) -> list[str]:
    few = [f"only {counts[kind.name, what]} {what} by {kind.name}" for kind in ENTRANCES
           for what, least in ENOUGH.items() if counts[kind.name, what] < least]
    return few if counts["claims", "valid"] else [*few, "no claim"]


class Run:
    def __init__(self, layout: Layout, programs: Programs, seed: int = SEED) -> None:
        self.seeds = random.Random(seed)
        self.hosts = Hosts(layout, programs)
        self.supervised = Supervised(self.hosts)
        self.applications = Applications(self.hosts)
        self.result = Result()
        # A raftd ends with the thread that started it, so these threads outlive the cluster.
        self.threads = concurrent.futures.ThreadPoolExecutor(2)

    def cause(self, scene: Scene) -> bool:
        try:
            return FAULTS[scene.name](scene)
        except BaseException:
            scene.ready.abort()
            raise
        finally:
            scene.ended = now()
            scene.note([], "ends")

    def change_application(self, faults: Round) -> None:
        """At some moment of the first fault."""
        chance = random.Random(sum(fault.seed for fault in faults))
        time.sleep(chance.uniform(0, faults[0].seconds))
        self.applications.change(chance)

    def one_round(self, faults: Round) -> None:
        hosts, ready = self.hosts, threading.Barrier(2)
        scenes = [Scene(hosts, self.supervised, *fault, ready) for fault in faults]
        futures = [self.threads.submit(self.cause, scene) for scene in scenes]
        try:
            self.change_application(faults)
        finally:
            errors = [error for future in futures if (error := future.exception())]
        if errors:
            raise min(errors, key=lambda error: isinstance(error, threading.BrokenBarrierError))
        for scene, future in zip(scenes, futures):
            if future.result():
                hosts.history.count("faults", scene.name)
            else:
                self.result.lacks.append(f"{scene.name} did not land")
        hosts.history.count("rounds", "all")
        hosts.history.count("rounds", "together", max(s.began for s in scenes) < min(s.ended for s in scenes))
        hosts.wait_for_write(hosts.members)
        self.supervised.follow(hosts.members)
        self.applications.follow(hosts.members)
        hosts.retire_removed()

    def finish_watches(self, setting: clients.Setting, watchers: list[clients.Watcher]) -> None:
        """Each watch has to get a last change."""
        writer = clients.Writer(setting, Socket)
        last = self.hosts.until(writer.mark_end, "a last write")
        writer.disconnect()
        try:
            wait_until(lambda: all(each.watch.upto >= last or each.bug for each in watchers), RECOVERY_S, "")
        except AssertionError:
            late = min((each.watch for each in watchers), key=lambda watch: watch.upto)
            self.result.found["watches"] = f"{late} stays at revision {late.upto}, and the cluster is at {last}"

    def record(self, prefix: str, rounds: Iterable[Round], calm_s: float = CALM_S, value_size: int = 0) -> History:
        """A new history. At its end all faults are undone, and the cluster has recovered."""
        hosts = self.hosts
        self.result.counts += hosts.history.counts
        history = hosts.history = hosts.history.successor(prefix, hosts.wait_for_write(hosts.members))
        setting = clients.Setting(history, lambda: hosts.serving, self.seeds, hosts.patience_s, value_size,
                                  large_share=hosts.layout.large_share)
        watchers = [clients.Watcher(setting, kind) for kind in ENTRANCES]
        with clients.running([*watchers]):
            with clients.running(clients.workers(setting, max(VOTERS) + 1)), self.supervised.running(), \
                    self.applications.running():
                for faults in rounds:
                    time.sleep(calm_s)
                    self.one_round(faults)
                for node in hosts.members:
                    hosts.wait_for_write([node])
                self.supervised.wait_for_holders()
                self.applications.wait_for_program()
                time.sleep(calm_s)
                with contextlib.suppress(AssertionError):  # a lease that is left may block the locks for two TTLs
                    wait_until(lambda: not shortages(history.counts), 6, "enough operations")
            self.finish_watches(setting, watchers)
        hosts.wait_for_agreement()
        self.result.lacks += shortages(history.counts)
        return history

    def judge_copies(self) -> dict[str, str]:
        """As checks.judge()."""
        lines = self.supervised.findings() + self.applications.findings()
        return {"copies": "\n    ".join(lines)} if lines else {}

    def conclude(self) -> None:
        cluster, result = self.hosts.cluster, self.result
        self.hosts.close()
        self.threads.shutdown()
        result.found |= judge(self.hosts.history) | self.judge_copies()
        result.counts += self.hosts.history.counts
        result.counts["cluster", "leaderships"] = len(cluster.leaders_by_term())
        result.counts["cluster", "snapshots"] = sum(node.log_text().count("installed a snapshot") for node in cluster)
        try:
            cluster.check()
        except AssertionError as error:
            result.found["processes"] = str(error)
        if result.found:
            self.hosts.history.save(cluster.dir / "history.txt")
            cluster.keep, result.kept = True, cluster.dir
        cluster.remove()

    def perform(self, story: Callable[[], object]) -> Result:
        began = now()
        try:
            self.hosts.form()
            story()
        except AssertionError as error:
            self.result.found["recovery"] = str(error)
        except Exception:
            self.result.found["the campaign itself"] = traceback.format_exc()
        except KeyboardInterrupt:
            self.hosts.close()
            self.hosts.cluster.remove()
            raise
        self.conclude()
        self.result.seconds = now() - began
        return self.result


def attack(plan: Plan, programs: Programs = Programs()) -> Result:
    run = Run(plan.layout, programs, sum(fault.seed for faults in plan.rounds for fault in faults))
    return run.perform(lambda: run.record("keys/", plan.rounds))
