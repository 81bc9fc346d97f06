"""Writes to the Redis of each host in turn, from inside its network, so that it also reaches a host that is cut off."""
import contextlib
import ctypes
import socket
import threading
import time

from hosts import Host, Hosts, wait_until

CLONE_NEWNET = 0x40000000


def enter_network(path: str) -> None:
    """Only this thread."""
    with open(path) as namespace:
        if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), "setns")


def connect(host: Host, port: int) -> socket.socket:
    """To the loopback address of the host."""
    enter_network(f"/proc/{host.init or 'none'}/ns/net")
    try:
        return socket.create_connection(("127.0.0.1", port), timeout=5)
    finally:
        enter_network("/proc/self/ns/net")  # the network of a host has to end with it


class Observer:
    """Observes while the `with` block runs, and fails if two hosts have accepted writes at the same time.

    A connection stays open, so it stands for one process. If it accepts a write before and after another one does, the
    two processes have run together. So a slow observer cannot mistake a move for that."""

    def __init__(self, hosts: Hosts) -> None:
        self.hosts = hosts
        self.connections: dict[Host, socket.socket] = {}
        self.copies: list[tuple[Host, socket.socket]] = []  # in the order of their first writes
        self.gaps_ms: list[int] = []  # without a write, before each copy but the first
        self.writes = 0
        self.written_at = 0.0
        self.together = ""
        self.ends = threading.Event()
        self.thread = threading.Thread(target=self.observe, daemon=True)

    def __enter__(self) -> "Observer":
        self.thread.start()
        self.await_write()
        return self

    def __exit__(self, error: object, *_details: object) -> None:
        try:
            if not error:
                self.await_write()
        finally:
            self.ends.set()
            self.thread.join()
            for connection in self.connections.values():
                connection.close()
        assert not self.together, self.together

    def await_write(self) -> Host:
        """Waits for more than a round of writes, and returns the host that has accepted the last one."""
        wanted = self.writes + len(self.hosts)
        wait_until(lambda: self.writes > wanted, 30, "a host accepts writes")
        return self.copies[-1][0]

    def await_move(self, old: Host) -> Host:
        wait_until(lambda: self.copies[-1][0] != old, 30, f"another host than {old} accepts writes")
        return self.await_write()

    def accepts(self, host: Host) -> bool:
        with contextlib.suppress(OSError):
            if host not in self.connections:
                self.connections[host] = connect(host, 6379)
            self.connections[host].sendall(b"SET observer 1\r\n")
            answer = self.connections[host].recv(1000)
            if answer:
                return answer == b"+OK\r\n"
        if host in self.connections:
            self.connections.pop(host).close()
        return False

    def count(self, host: Host) -> None:
        copy, now = (host, self.connections[host]), time.monotonic()
        if copy in self.copies[:-1]:
            self.together = f"two hosts accept writes: {host} and {self.copies[-1][0]}"
        elif copy not in self.copies:
            self.gaps_ms += [round(1000 * (now - self.written_at))] if self.copies else []
            self.copies.append(copy)
        self.written_at = now
        self.writes += 1

    def observe(self) -> None:
        while not self.ends.wait(0.005):
            for host in filter(self.accepts, self.hosts):
                self.count(host)

    def __str__(self) -> str:
        return f"{self.writes} writes, never on two hosts" + (f", none for {self.gaps_ms} ms" if self.gaps_ms else "")
