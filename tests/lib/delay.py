"""Links with a delay: messages between two members arrive later and unchanged."""
import collections
import threading
import time

from proxy import Proxy


class Delay(Proxy):
    """A proxy that forwards each piece this many milliseconds after it arrived."""

    def __init__(self, node, delay_ms):
        self.delay_s = delay_ms / 1000
        super().__init__(node)

    def deliver(self, b, pieces, more, pair):
        while True:
            more.acquire()
            due, data = pieces.popleft()
            if data is None:
                break
            time.sleep(max(0, due - time.monotonic()))
            try:
                b.sendall(data)
            except OSError:
                break
        pair.close()

    def pump(self, a, b, pair):
        pieces, more = collections.deque(), threading.Semaphore(0)
        threading.Thread(target=self.deliver, args=(b, pieces, more, pair), daemon=True).start()
        data = True
        while data:
            try:
                data = a.recv(65536) or None
            except OSError:
                data = None
            pieces.append((time.monotonic() + self.delay_s, data))
            more.release()


def behind_delays(cluster, delay_ms):
    """Gives each node of a cluster that has not started yet a delaying proxy. The other members
    know the node by the address of its proxy."""
    delays = {}
    for node in cluster:
        delays[node.id] = Delay(node, delay_ms)
        node.options["node.listen"] = node.address
        node.options["node.advertise"] = delays[node.id].address
    cluster.member_list[:] = [f"{i}@{d.address}" for i, d in delays.items()]
    return delays
