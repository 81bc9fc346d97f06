"""Clusters of Debian's etcd (etcd-server) on loopback, to compare raftd with.

Cluster and Node use the names of harness.py, so that one test can run on both. gateway.py is the client.
"""
import pathlib
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator, Sequence

from gateway import FAILURES, Client, Json
from harness import SLOWDOWN, WITH_PARENT, free_address, free_ports, wait_until


def version() -> tuple[int, ...]:
    """Of the installed etcd, as (3, 4, 23)."""
    return tuple(map(int, subprocess.check_output(["etcd", "--version"], text=True).split()[2].split(".")))


class Node:
    """One etcd. `api` is HOST:PORT for clients."""

    def __init__(self, cluster: "Cluster", node_id: int, peer_port: int, api_port: int) -> None:
        self.cluster = cluster
        self.id = node_id
        self.peer_url = f"{'https' if cluster.peer_tls else 'http'}://{cluster.address}:{peer_port}"
        self.api = f"{cluster.address}:{api_port}"
        self.process: subprocess.Popen[bytes] | None = None
        self.paused = False
        self.joins = False  # it is added to a running cluster

    def start(self, wait: bool = True) -> "Node":
        """etcd answers only when a majority runs. Until then, start nodes with wait=False."""
        assert not self.is_running(), f"etcd n{self.id} runs already"
        command = [*WITH_PARENT, *self.cluster.wrapper, "etcd", f"--name=n{self.id}",
                   f"--data-dir={self.cluster.dir}/n{self.id}",
                   "--initial-cluster=" + ",".join(f"n{node.id}={node.peer_url}" for node in self.cluster),
                   f"--listen-peer-urls={self.peer_url}", f"--initial-advertise-peer-urls={self.peer_url}",
                   f"--listen-client-urls=http://{self.api}", f"--advertise-client-urls=http://{self.api}",
                   *(["--initial-cluster-state=existing"] if self.joins else []),
                   *(["--peer-auto-tls"] if self.cluster.peer_tls else []), *self.cluster.flags]
        with open(self.cluster.dir / f"n{self.id}.log", "ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.paused = False
        if wait:
            self.wait_ready()
        return self

    def wait_ready(self) -> None:
        wait_until(self.status, 60, f"etcd n{self.id} in {self.cluster.dir} answers")

    def status(self) -> Json:
        """The answer to maintenance/status. Empty if the node does not answer."""
        try:
            with Client(self.api, seconds=5) as client:
                answer = client.call("maintenance/status")
        except FAILURES:
            return {}
        return dict(answer.obj) if answer.status == 200 else {}

    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    @property
    def pid(self) -> int:
        assert self.process
        return self.process.pid

    def signal(self, number: int) -> None:
        if self.process:
            self.process.send_signal(number)

    def _end(self, number: int) -> None:
        self.signal(number)
        if self.process:
            self.process.wait(60 * SLOWDOWN)

    def kill(self) -> None:
        self._end(signal.SIGKILL)

    def stop(self) -> None:
        self._end(signal.SIGTERM)

    def restart(self) -> "Node":
        self.stop()
        return self.start()

    def pause(self) -> None:
        self.signal(signal.SIGSTOP)
        self.paused = True

    def resume(self) -> None:
        self.signal(signal.SIGCONT)
        self.paused = False


class Cluster:
    """N nodes with these further flags, not started yet, in a new directory below `base`.

    As a context manager it kills the nodes at the end, and removes the directory unless there was an exception."""

    def __init__(self, count: int, flags: Sequence[str] = (), base: pathlib.Path | None = None,
                 peer_tls: bool = False) -> None:
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="raftd-etcd-", dir=base))
        self.address = free_address()
        self.flags = flags
        self.peer_tls = peer_tls
        self.wrapper: Sequence[str] = ()  # a command that becomes etcd
        ports = free_ports(self.address, 2 * count)
        self.nodes = [Node(self, i + 1, ports[i], ports[count + i]) for i in range(count)]

    def __getitem__(self, node_id: int) -> Node:
        return self.nodes[node_id - 1]

    def __iter__(self) -> Iterator[Node]:
        return iter(self.nodes)

    def __enter__(self) -> "Cluster":
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        for node in self:
            node.kill()
        if kind is None:
            shutil.rmtree(self.dir)

    def add_node(self) -> Node:
        """Returns a new node, which can start after `etcdctl member add`."""
        self.nodes.append(Node(self, max(node.id for node in self) + 1, *free_ports(self.address, 2)))
        self.nodes[-1].joins = True
        return self.nodes[-1]

    def formed(self) -> "Cluster":
        """Start all nodes, and wait until all know the leader."""
        for node in self:
            node.start(wait=False)
        self.leader()
        return self

    def others(self, *nodes: Node) -> list[Node]:
        return [node for node in self if node not in nodes]

    def running(self) -> list[Node]:
        return [node for node in self if node.is_running() and not node.paused]

    def leader(self) -> Node:
        """The node that all running nodes name as their leader."""
        def agreed() -> Node | None:
            states = {node: node.status() for node in self.running()}
            named = {state.get("leader") for state in states.values()}
            return next((node for node, state in states.items() if state and named == {state["header"]["member_id"]}),
                        None)
        return wait_until(agreed, 60, f"the etcd in {self.dir} have one leader")

    def move_leader(self, target: Node) -> None:
        with Client(self.leader().api) as client:
            client.ok("maintenance/transfer-leadership", {"targetID": target.status()["header"]["member_id"]})
