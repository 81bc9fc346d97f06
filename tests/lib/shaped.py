"""Slow links. Each node of a cluster has its own network namespace. Wires join each two nodes, and
Uplinks join each node with a router. Each direction of a link has a rate in Mbit/s and a queue of
limited length, as in a router, which all connections of the link share. TCP is the kernel's."""
import contextlib
import itertools
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from types import SimpleNamespace

from harness import WITH_PARENT, enter_network, new_network

PORT = 7000
PLAIN_PORT = 9000
PIECE = b"x" * 65536


def can_make_namespaces():
    """Root may do that on most machines."""
    return subprocess.run(["unshare", "--net", "ip", "link", "set", "lo", "up"], check=False,
                          capture_output=True).returncode == 0


def hold_namespace() -> subprocess.Popen[bytes]:
    """A process in a new network namespace, which exists as long as a process is in it."""
    holder = subprocess.Popen([*WITH_PARENT, "unshare", "--net", "sh", "-c",
                               "ip link set lo up && echo && exec sleep infinity"], stdout=subprocess.PIPE)
    assert holder.stdout and holder.stdout.readline() == b"\n", "no namespace"
    return holder


@contextlib.contextmanager
def slow_loopback() -> Iterator[Callable[[int], None]]:
    """As new_network(). Yields a function that limits its loopback to a rate in Mbit/s, with a queue of 100 ms."""
    def slow_down(mbit: int) -> None:
        subprocess.run(["tc", "qdisc", "replace", "dev", "lo", "root", "tbf", "rate", f"{mbit}mbit", "burst", "16kb",
                        "latency", "100ms"], check=True)

    with new_network():
        subprocess.run(["ip", "link", "set", "lo", "mtu", "1500", "gso_max_segs", "1"], check=True)
        yield slow_down


class Wires:
    """Moves the nodes of a cluster that has not started yet into network namespaces. close() ends
    the namespaces. `buffer_ms`: the time that the data in a full queue takes to pass. `congestion`:
    TCP's congestion control; None: the system's default."""

    def __init__(self, cluster, mbit, buffer_ms=100, congestion="cubic"):
        self.mbit = mbit
        self.buffer_ms = buffer_ms
        self.congestion = congestion
        self.holders = {}
        for node in cluster:
            self.add(node)
        self.join_all(cluster)
        cluster.member_list[:] = [f"{node.id}@{node.address}" for node in cluster]

    @staticmethod
    def host(node):
        return f"10.77.0.{node.id}"

    def inside(self, node, *words):
        """Runs a command in the node's namespace, and returns its output."""
        return subprocess.check_output(["nsenter", f"--net=/proc/{self.holders[node.id].pid}/ns/net", *map(str, words)],
                                       text=True)

    def add(self, node):
        holder = hold_namespace()
        self.holders[node.id] = holder
        self.inside(node, "ip", "address", "add", f"{self.host(node)}/32", "dev", "lo")
        node.network = holder.pid
        node.address = f"{self.host(node)}:{PORT}"
        node.http = f"{self.host(node)}:{PORT + 1}"

    def join_all(self, cluster):
        for a, b in itertools.combinations(cluster, 2):
            self.join(a, b)

    def join(self, a, b):
        self.inside(a, "ip", "link", "add", f"to{b.id}", "type", "veth", "peer", "name", f"to{a.id}", "netns",
                    self.holders[b.id].pid)
        for one, other in ((a, b), (b, a)):
            wire = f"to{other.id}"
            self.inside(one, "ip", "link", "set", wire, "gso_max_segs", 1, "up")
            self.add_route(one, f"{self.host(other)}/32", "dev", wire)
            self.set_rate(one, other, self.mbit)

    def add_route(self, node, to, *way):
        self.inside(node, "ip", "route", "add", to, *way, "src", self.host(node),
                    *(["congctl", self.congestion] if self.congestion else []))

    def set_rate(self, one, other, mbit):
        """Set the rate of the direction from one node to the other."""
        limit = int(mbit * 1e6 / 8 * self.buffer_ms / 1000)
        self.inside(one, "tc", "qdisc", "replace", "dev", f"to{other.id}", "root", "tbf", "rate", f"{mbit}mbit",
                    "burst", "16kb", "limit", max(limit, 16384))

    def sent(self, one, other):
        """The bytes that one node has sent to the other."""
        path = f"/sys/class/net/to{other.id}/statistics/tx_bytes"
        done = subprocess.run(["nsenter", f"--net=/proc/{self.holders[one.id].pid}/ns/net", "unshare", "--mount", "sh",
                               "-c", f"mount -t sysfs none /sys && cat {path}"], check=True, capture_output=True)
        return int(done.stdout)

    def plain_streams(self, one, others, seconds):
        """The rate of plain TCP without other traffic: one stream from one node to each of the
        others at the same time. Returns the mean in bytes per second."""
        got = []
        threads = [threading.Thread(target=lambda other=other: got.append(self.plain_stream(one, other, seconds)))
                   for other in others]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        return sum(got) / len(others)

    def plain_stream(self, one, other, seconds):
        ready = threading.Event()
        got = []

        def receive():
            enter_network(self.holders[other.id].pid)
            with socket.create_server((self.host(other), PLAIN_PORT)) as listener:
                ready.set()
                with listener.accept()[0] as s:
                    size, began = 0, time.monotonic()
                    while piece := s.recv(1 << 20):
                        size += len(piece)
                    got.append(size / (time.monotonic() - began))

        def send():
            enter_network(self.holders[one.id].pid)
            with socket.create_connection((self.host(other), PLAIN_PORT)) as s:
                end = time.monotonic() + seconds
                while time.monotonic() < end:
                    s.sendall(PIECE)

        threads = [threading.Thread(target=receive), threading.Thread(target=send)]
        threads[0].start()
        ready.wait(10)
        threads[1].start()
        for thread in threads:
            thread.join()
        return got[0]

    def close(self):
        for holder in self.holders.values():
            holder.kill()
            holder.wait()
            holder.stdout.close()
        self.holders = {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


class Uplinks(Wires):
    """All that a node sends shares one wire, and so does all that it receives."""

    def join_all(self, cluster):
        router = SimpleNamespace(id=254)
        self.add(router)
        self.inside(router, "sysctl", "-w", "net.ipv4.ip_forward=1")
        for node in cluster:
            self.join(node, router)
            self.add_route(node, "10.77.0.0/24", "via", self.host(router))
