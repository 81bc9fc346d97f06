"""Real `raftctl lock` processes on each member, which are started again whenever they end.

An operator may override a lock with `--force`, and two copies may then run. The attack deletes only its own
keys and leases, and no other client uses these locks. So no overlap is excused."""
import contextlib
import functools
import os
import signal
import time
import uuid
from collections.abc import Iterator

from copies import Copies
from exec_jobs import LOST, Scanner
from exec_rounds import Loop
from harness import SLOWDOWN, Node, wait_until
from unit import RESTART_S

from .entrances import TTL_S
from .history import now
from .hosts import Hosts

LOCK_TTL_S = TTL_S * SLOWDOWN
JOB, SERVICE = "job", "service"
# The job ends by itself, so its lock moves all the time. The service runs until it is killed. Both have children.
COMMANDS = {JOB: "setsid sleep 0.15 & sleep 0.15 & sleep 0.1", SERVICE: "trap '' TERM; sleep 1d & sleep 1d"}
EVIDENCE_S = 3 * LOCK_TTL_S  # before and after a violation


class Keeper(Loop):
    """One lock on one node, or `raftctl exec` if there is no lock. The program may end with `own_status`."""

    def __init__(self, hosts: Hosts, node: Node, lock: str | None, command: list[str], mark: str,
                 own_status: int | None = None) -> None:
        options = ["--ttl", f"{LOCK_TTL_S:g}s"] if lock else ["--name", "app"]
        super().__init__(node, mark, command, [*options, "--grace", "2s"], lock)  # the service ignores SIGTERM
        self.hosts, self.lock, self.own_status = hosts, lock, own_status
        self.name = f"raftctl {f'lock {lock}' if lock else 'exec'} on n{node.id}"
        self.killed: set[int] = set()  # process ids
        self.surprises: list[str] = []  # exit status, description

    def tell(self, what: str) -> str:
        """Puts the end of the latest raftctl into the history, with the last lines of its output."""
        output = self.job.err_path.read_bytes()
        self.hosts.cluster.check_text(self.name, output)
        lines = output.decode(errors="replace").splitlines()[-3:]
        text = " | ".join([f"{self.name} {what}", *lines])
        self.hosts.history.note(text)
        return text

    def judge(self, status: int) -> None:
        if status == 0 and self.lock == JOB:
            self.hosts.cluster.check_text(self.name, self.job.err_path.read_bytes())
            return
        text = self.tell(f"ended with {status}")
        self.hosts.history.count("raftctl", "lost", status == LOST and self.lock is not None)
        if status not in (LOST, self.own_status) and not (status == -signal.SIGKILL and self.job.pid in self.killed):
            self.surprises.append(text)
        self.stopping.wait(RESTART_S)

    def last_words(self) -> str:
        lines = self.job.err.splitlines()[-2:] if self.job else []
        return f"{self.name} said last: {' | '.join(lines) or 'nothing'}"

    def retire(self) -> None:
        self.kill()
        if self.failure:
            raise self.failure
        if self.job:
            self.tell("is stopped for good")
        self.hosts.cluster.complaints += self.surprises[:3]


def evidence(hosts: Hosts, name: str, copies: Copies) -> list[str]:
    """Of the first violation, if there is one: the faults and the ends of raftctl around it."""
    for finding in copies.findings()[:1]:
        at = now() - (time.time() - finding.start.at)
        notes = [note for note in hosts.history.notes if abs(float(note.split()[0]) - at) < EVIDENCE_S]
        lines = sorted([*notes, f"{at:.4f} -- THE START: {finding.start}"], key=lambda line: float(line.split()[0]))
        return [f"{name}: {finding.text}", *lines, f"all starts: {copies.log}"]
    return []


class Supervised:
    def __init__(self, hosts: Hosts) -> None:
        self.hosts, self.mark = hosts, uuid.uuid4().hex
        self.copies = {lock: Copies(hosts.cluster.dir / lock) for lock in COMMANDS}
        self.keepers: dict[tuple[Node, str], Keeper] = {}

    def follow(self, nodes: list[Node]) -> None:
        """From now on raftctl runs on exactly these nodes."""
        for node, lock in [key for key in self.keepers if key[0] not in nodes]:
            self.keepers.pop((node, lock)).retire()
        for node in nodes:
            for lock, copies in self.copies.items():
                if (node, lock) not in self.keepers:
                    command = copies.command(node.id, "sh", "-c", COMMANDS[lock])
                    self.keepers[node, lock] = Keeper(self.hosts, node, lock, command, self.mark)
                    self.keepers[node, lock].start()

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        before = self.count()
        try:
            self.follow(self.hosts.members)
            yield
        finally:
            for keeper in self.keepers.values():
                keeper.stopping.set()
            self.follow([])
            self.hosts.history.count("raftctl", "starts", self.count() - before)
        wait_until(lambda: Scanner({self.mark}).scan() == ([], []), 10, "no program and no guardian is left")

    def count(self) -> int:
        return sum(len(copies.starts()) for copies in self.copies.values())

    def holder(self, lock: str) -> Keeper:
        """The keeper that started the latest copy. If that one is retired, any keeper of the lock."""
        hosts = [start.host for start in self.copies[lock].starts()[-1:]]
        return max((each for each in self.keepers.values() if each.lock == lock), key=lambda k: k.node.id in hosts)

    # ---- Checks ----

    def has_service(self) -> bool:
        answer = self.hosts.members[0].ctl("holder", SERVICE, timeout="1s")
        return answer.code == 0 and any(start.fence == answer.obj["fence"] and os.path.exists(f"/proc/{start.pid}")
                                        for start in self.copies[SERVICE].starts()[-1:])

    def has_run_job(self, node: Node, known: int) -> bool:
        return any(start.host == node.id for start in self.copies[JOB].starts()[known:])

    def wait_for_holders(self) -> None:
        """Each member has to get its turn at the job, so no raftctl may be stuck."""
        known = len(self.copies[JOB].starts())
        try:
            self.hosts.until(self.has_service, f"the holder of the lock {SERVICE} runs its program")
            for node in self.hosts.members:
                self.hosts.until(functools.partial(self.has_run_job, node, known), f"n{node.id} runs the {JOB} again")
        except AssertionError as error:
            lines = [f"the last start of the {lock}: {start}" for lock, copies in self.copies.items()
                     for start in copies.starts()[-1:]]
            lines += [each.last_words() for each in self.keepers.values()]
            raise AssertionError("\n    ".join([str(error), *lines])) from None

    def findings(self) -> list[str]:
        return [line for lock, copies in self.copies.items() for line in evidence(self.hosts, f"lock {lock}", copies)]
