"""A program under `raftctl exec` on some of the members. It comes late, is stopped, fails at each start, and is
repaired. These events are not undone, so the leadership has to find a host on which the program can run."""
import contextlib
import os
import pathlib
import random
import uuid
from collections.abc import Callable, Iterator

from copies import Copies
from exec_jobs import Scanner
from exec_rounds import SAME_NODE_S
from harness import Node, wait_until

from .hosts import RECOVERY_S, Hosts
from .supervised import Keeper, evidence

BROKEN = 3   # the exit status of the program on a broken host
PROGRAM = f'until [ -e "$0" ]; do sleep 0.1; done; exit {BROKEN}'
STAY_S = 60  # of each broken host, before the leadership tries another one on which the program has failed
ACTIVE_SHARE = 0.75  # of the events that can hit the host of the latest copy
EVENTS = ("came late", "was stopped", "failed", "was repaired")


def defect(node: Node) -> pathlib.Path:
    """The program fails while this file exists."""
    return node.dir / "broken"


class Applications:
    def __init__(self, hosts: Hosts) -> None:
        self.hosts, self.mark = hosts, uuid.uuid4().hex
        self.copies = Copies(hosts.cluster.dir / "application", SAME_NODE_S)
        self.keepers: dict[Node, Keeper] = {}

    def start(self, node: Node) -> None:
        command = self.copies.command(node.id, "sh", "-c", PROGRAM, str(defect(node)))
        self.keepers[node] = Keeper(self.hosts, node, None, command, self.mark, own_status=BROKEN)
        self.keepers[node].start()

    def stop(self, node: Node) -> None:
        """With SIGTERM, as a service manager does."""
        keeper = self.keepers.pop(node)

        def has_ended() -> bool:
            keeper.stop()  # again, because a start may be under way
            return not keeper.is_alive()
        try:
            wait_until(has_ended, RECOVERY_S, f"{keeper.name} ends on SIGTERM")
        finally:
            keeper.retire()

    def follow(self, nodes: list[Node]) -> None:
        """The application ends on all other nodes. A new member does not get it."""
        for node in [node for node in self.keepers if node not in nodes]:
            self.keepers.pop(node).retire()

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        try:
            for node in self.hosts.members:
                defect(node).unlink(missing_ok=True)
                if node.id not in self.hosts.layout.bare_nodes:
                    self.start(node)
            yield
        finally:
            self.follow([])
        wait_until(lambda: Scanner({self.mark}).scan() == ([], []), 10, "no application and no guardian is left")

    # ---- Events ----

    def working(self) -> list[Node]:
        return [node for node in self.keepers if not defect(node).exists()]

    def choices(self) -> dict[str, tuple[Callable[[Node], None], list[Node]]]:
        """Each event, and the nodes on which it can happen."""
        broken = [node for node in self.keepers if node not in self.working()]
        bare = [node for node in self.hosts.members if node not in self.keepers]
        return dict(zip(EVENTS, ((self.start, bare), (self.stop, self.working()),
                                 (lambda node: defect(node).touch(), self.working()),
                                 (lambda node: defect(node).unlink(), broken))))

    def cause(self, event: str, node: Node) -> None:
        self.hosts.history.note(f"the application {event} on n{node.id}")
        self.hosts.history.count("application", event)
        self.choices()[event][0](node)

    def change(self, chance: random.Random) -> None:
        event, nodes = chance.choice([(event, nodes) for event, (_, nodes) in self.choices().items() if nodes])
        active = [node for node in nodes for start in self.copies.starts()[-1:] if start.host == node.id]
        self.cause(event, chance.choice(active if active and chance.random() < ACTIVE_SHARE else nodes))

    def provide(self, node: Node) -> None:
        if node not in self.working():
            self.cause("was repaired" if node in self.keepers else "came late", node)

    # ---- Checks ----

    def runs(self) -> bool:
        """Beside the leader. A program on a broken host is about to end."""
        leader = self.hosts.leader()[0]
        return any(node is leader and start.host == node.id and os.path.exists(f"/proc/{start.pid}")
                   for node in self.working() for start in self.copies.starts()[-1:])

    def wait_for_program(self) -> None:
        """One host with a working program is enough."""
        members, leader = self.hosts.members, self.hosts.leader()[0]
        if not self.working():
            self.provide(next(node for node in members if node is not leader))
        names = " or ".join(f"n{node.id}" for node in self.working())
        try:
            wait_until(self.runs, STAY_S * len(self.keepers) + RECOVERY_S, f"the application runs on {names}")
        except AssertionError as error:
            leader, status = self.hosts.leader()
            lines = [f"n{leader.id} leads, and says: {status.get('application')}" if leader else "no node leads",
                     *(f"the last start: {start}" for start in self.copies.starts()[-1:]),
                     *(keeper.last_words() for keeper in self.keepers.values())]
            raise AssertionError("\n    ".join([str(error), *lines])) from None

    def findings(self) -> list[str]:
        return evidence(self.hosts, "the application", self.copies)
