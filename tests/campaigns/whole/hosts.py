"""The nodes of one run. Each has a network namespace. A bridge joins them with each other and with the clients."""
import contextlib
import pathlib
import shutil
import threading
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import lan
from certs import Certs
from harness import BUILD, SLOWDOWN, Cluster, Node, new_network, wait_until
from small_disk import SmallDisk, put_data_on

from .entrances import FAILURES, Socket
from .history import History

PEER_PORT, API_PORT = 7400, 2379
RECOVERY_S = 20


class Programs(NamedTuple):
    old: pathlib.Path | None = None      # the build of the previous release
    mutants: pathlib.Path | None = None  # a raftd in place of that of the build under test
    mutant: int = 0                      # its rule that is removed


class Layout(NamedTuple):
    nodes: int = 3
    election_timeout_ms: int = 150
    old_nodes: tuple[int, ...] = ()  # begin with the previous release
    small_disks: bool = False        # file systems in memory, which can be filled
    short_log: bool = True           # so that a node which was away for a second needs a snapshot
    tls: bool = False                # between the members
    large_share: float = 0           # of the values that clients write
    bare_nodes: tuple[int, ...] = ()  # begin without the application

    def options(self) -> dict[str, str]:
        timeout = int(self.election_timeout_ms * SLOWDOWN)
        return {"raft.election_timeout": f"{timeout}ms", "raft.heartbeat_interval": f"{timeout // 5}ms",
                "raft.shutdown_transfer_timeout": f"{3 * timeout}ms", "storage.stall_timeout": f"{3 * timeout}ms",
                "api.open": "yes", **({"storage.log_keep_entries": "20"} if self.short_log else {})}


class Hosts:
    def __init__(self, layout: Layout, programs: Programs) -> None:
        self.layout, self.programs = layout, programs
        self.patience_s = 2.5 * layout.election_timeout_ms / 1000  # of a client
        self.cluster = Cluster(layout.nodes, name="attack", api=True, options=layout.options())
        self.certs = Certs(self.cluster.dir / "tls", ids="") if layout.tls else None
        self.history = History()
        self.members: list[Node] = list(self.cluster)  # the voters, once a change that is under way has ended
        self.serving: list[Node] = list(self.cluster)  # also those that join, or were just removed
        self.lan: dict[Node, lan.Host] = {}
        self.disks: dict[Node, SmallDisk] = {}
        self.taken: set[Node] = set()  # by a fault
        self.freed = threading.Condition()
        self.stack = contextlib.ExitStack()

    # ---- The beginning and the end ----

    def place(self, node: Node) -> None:
        host = self.lan[node] = self.stack.enter_context(lan.Host(node.id))
        node.network = host.holder.pid
        node.address, node.api = f"{host.address}:{PEER_PORT}", f"{host.address}:{API_PORT}"
        node.program, node.env = self.programs.mutants, {"RAFT_MUTANT": str(self.programs.mutant)}
        node.build = self.programs.old if node.id in self.layout.old_nodes else BUILD
        if self.certs:
            self.certs.make(str(node.id))
            self.certs.use([node])
        if self.layout.small_disks:
            self.disks[node] = SmallDisk(node.dir, "tmpfs")
            self.stack.callback(self.disks[node].unmount)
            put_data_on(node, self.disks[node])

    def form(self) -> None:
        """From now on until close(), this thread and those that it starts use the namespace of the bridge."""
        self.stack.enter_context(new_network())
        lan.make_bridge()
        for node in self.cluster:
            self.place(node)
        self.cluster.member_list[:] = [f"{node.id}@{node.address}" for node in self.cluster]
        self.cluster.start()
        self.until(lambda: all((self.status(node) or {}).get("level") == 2 for node in self.members),
                   "the cluster forms")
        self.cluster.has_led = True

    def newcomer(self) -> Node:
        """A node without data, which is not started yet."""
        node: Node = self.cluster.add_node(start=False)
        self.place(node)
        self.serving = [*self.serving, node]
        return node

    def retire_removed(self) -> None:
        removed, self.serving = [node for node in self.serving if node not in self.members], list(self.members)
        for node in removed:
            node.stop()

    def close(self) -> None:
        """Only the logs and configurations remain."""
        self.cluster.complaints += [f"n{node.id} has ended unasked" for node in self.cluster
                                    if node.process and not node.is_running()]
        self.cluster.shut_down()
        self.stack.close()
        for node in self.cluster:
            shutil.rmtree(node.data, ignore_errors=True)

    # ---- Asking ----

    def ask(self, node: Node, command: str, patience: float = 1, **request: Any) -> Any:
        """The result, or None after any failure."""
        with contextlib.suppress(*FAILURES), contextlib.closing(Socket(node, patience * self.patience_s)) as entrance:
            return entrance.ask(command, **request)
        return None

    def status(self, node: Node) -> Any:
        status = None if node.paused else self.ask(node, "status")
        if status and status["digest"]["index"]:
            self.history.digests.add((status["digest"]["index"], status["digest"]["value"], node.id))
        return status

    def leader(self) -> tuple[Node | None, Any]:
        """The node that leads in the highest term, and its status."""
        leaders = [(node, status) for node in self.serving if (status := self.status(node))
                   if status["state"] == "leader"]
        return max(leaders, key=lambda each: each[1]["term"], default=(None, None))

    def until(self, predicate: Callable[[], Any], what: str) -> Any:
        def checked() -> Any:
            with self.freed:
                for node in self.serving:
                    assert node in self.taken or not node.process or node.is_running(), f"n{node.id} has ended"
            return predicate()
        return wait_until(checked, RECOVERY_S, what)

    # ---- Recovery ----

    def shows(self, status: Any, voters: list[Node]) -> bool:
        return bool(status and not status["membership"]["pending"] and
                    {each["id"]: each["role"] for each in status["members"]} == {node.id: "voter" for node in voters})

    def wait_for_write(self, nodes: list[Node]) -> int:
        """Through any of these nodes. Returns its revision."""
        def written() -> Any:
            return next(filter(None, (self.ask(node, "put", key="alive", value="") for node in nodes)), None)
        return int(self.until(written, f"a write through {' or '.join(f'n{node.id}' for node in nodes)}")["revision"])

    def wait_for_agreement(self) -> None:
        """The members follow one leader, and have applied the same entries. So their digests can be compared."""
        facts: dict[int, object] = {}

        def agreed() -> bool:
            for node in self.members:
                status = self.status(node)
                facts[node.id] = self.shows(status, self.members) and status["leader"] and (
                    status["leader"]["id"], status["term"], status["commit_index"], status["digest"]["index"])
            return all(facts.values()) and len(set(facts.values())) == 1
        try:
            self.until(agreed, "all members agree")
        except AssertionError as error:
            raise AssertionError(f"{error}\n    leader, term, committed and applied of each: {facts}") from None

    # ---- For faults ----

    @contextlib.contextmanager
    def taking(self, choice: list[Node], most: int = 1) -> Iterator[list[Node]]:
        """The first nodes of the choice whose process and disk no other fault uses. Waits until there is one."""
        with self.freed:
            nodes = self.freed.wait_for(lambda: [node for node in choice if node not in self.taken][:most])
            self.taken.update(nodes)
        try:
            yield nodes
        finally:
            with self.freed:
                self.taken.difference_update(nodes)
                self.freed.notify_all()
