"""A proxy between members that changes the traffic or slows it down. The proxy has the node's
address in the membership, so every connection to the node goes through it."""
import contextlib
import socket
import threading
import time
from collections.abc import Iterator

from peer import HELLO, ID, parse

BUSY_S = 0.3  # heartbeats, and the answers to them, come more often
BUSY_PIECES = 10
QUEUE_BYTES = 128 * 1024  # the kernel keeps no more than this for a slow link


class Pair:
    """One connection, and its continuation to the node."""

    def __init__(self, outer, inner):
        self.outer, self.inner = outer, inner
        self.closed = threading.Event()
        self.hello = b""  # the first piece from the node that has connected

    def is_from(self, node_id: int | None) -> bool:
        if not node_id or not self.hello:
            return False
        envelope = self.hello[8:8 + int.from_bytes(self.hello[6:8], "little")]
        return parse(parse(envelope)[HELLO][0])[ID] == [node_id]

    def close(self):
        for s in (self.outer, self.inner):
            try:
                s.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass
        self.closed.set()


class Proxy:
    """Listens on a new port of the cluster's address, and forwards to the node."""

    def __init__(self, node):
        self.target = (node.cluster.address, int(node.address.rsplit(":", 1)[1]))
        self.port = node.cluster.new_ports(1)[0]
        self.address = f"{node.cluster.address}:{self.port}"
        self.lock = threading.Lock()
        self.change = None  # bytes -> other bytes, or None to leave this piece unchanged
        self.keeps_frames = False
        self.struck = None  # the Pair with the changed piece
        self.hit = threading.Event()
        self.mbit = None  # the rate in each direction, for all connections together; None: no limit
        self.free_at = {True: 0.0, False: 0.0}
        self.is_cut = False  # a connection is closed as soon as it carries data
        self.cut_from = None  # the same, only for connections from the node with this id; needs links without TLS
        self.pairs = []
        self.listener = socket.create_server((node.cluster.address, self.port))
        self.listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, QUEUE_BYTES)
        threading.Thread(target=self.accept, daemon=True).start()

    def cut(self, node_id: int) -> None:
        """Ends the connections from this node, and refuses new ones."""
        self.cut_from = node_id
        for pair in [x for x in self.pairs if x.is_from(node_id)]:
            pair.close()

    def strike(self, change, keeps_frames=False):
        """Change the next piece for which change() does not return None. Unless each frame stays complete, only in a
        stream that continues, because raftd notices an incomplete frame only when more bytes arrive."""
        with self.lock:
            self.struck = None
            self.hit.clear()
            self.change, self.keeps_frames = change, keeps_frames

    def accept(self):
        while True:
            try:
                outer, _ = self.listener.accept()
            except OSError:
                return
            try:
                inner = socket.create_connection(self.target)
            except OSError:
                outer.close()
                continue
            for end in (outer, inner):  # before cut() can close them
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            pair = Pair(outer, inner)
            self.pairs = [pair, *(p for p in self.pairs if not p.closed.is_set())]  # frees their descriptors
            for a, b in ((outer, inner), (inner, outer)):
                threading.Thread(target=self.pump, args=(a, b, pair), daemon=True).start()

    def pass_on(self, data, pair, busy):
        with self.lock:
            changed = self.change(data) if self.change and (busy or self.keeps_frames) else None
            if changed is None:
                return data
            self.change = None
            self.struck = pair
            self.hit.set()
            return changed

    def pace(self, size, inwards):
        """Wait until this many bytes have passed the slow link."""
        with self.lock:
            begin = max(self.free_at[inwards], time.monotonic())
            self.free_at[inwards] = begin + size * 8 / (self.mbit * 1e6)
            wait = self.free_at[inwards] - time.monotonic()
        time.sleep(max(wait, 0))

    def pump(self, a, b, pair):
        pieces, last = 0, time.monotonic()
        try:
            while (data := a.recv(65536)) and not self.is_cut:
                if a is pair.outer:
                    pair.hello = pair.hello or data
                if pair.is_from(self.cut_from):
                    break
                if self.mbit:
                    self.pace(len(data), b is pair.inner)
                now = time.monotonic()
                pieces, last = pieces + 1 if now - last < BUSY_S else 0, now
                b.sendall(self.pass_on(data, pair, pieces > BUSY_PIECES))
        except OSError:
            pass
        pair.close()

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)  # close() alone would leave accept() waiting and the port in use
        self.listener.close()
        for pair in self.pairs:
            pair.close()
            pair.outer.close()
            pair.inner.close()


def behind_proxies(cluster):
    """Gives each node of a cluster that has not started yet a proxy. The other members know the
    node by the address of its proxy."""
    proxies = {}
    for node in cluster:
        proxies[node.id] = Proxy(node)
        node.options["node.listen"] = node.address
        node.options["node.advertise"] = proxies[node.id].address
    cluster.member_list[:] = [f"{i}@{p.address}" for i, p in proxies.items()]
    return proxies


@contextlib.contextmanager
def isolated(proxies: dict[int, Proxy], node_id: int) -> Iterator[None]:
    """This node and the others cannot reach each other."""
    for i, proxy in proxies.items():
        proxy.is_cut, proxy.cut_from = i == node_id, node_id
    try:
        yield
    finally:
        for proxy in proxies.values():
            proxy.is_cut, proxy.cut_from = False, None
