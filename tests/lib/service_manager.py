"""What systemd does for a service: it passes a listening socket, and reads notifications."""
import socket
import subprocess
import time

from harness import RAFTD, WITH_PARENT, wait_until


def start_on(node, listener):
    """Start raftd as systemd does with raftd-api.socket."""
    node.write_conf()
    script = 'LISTEN_PID=$$ LISTEN_FDS=1 LISTEN_FDNAMES=api exec "$@" 3<&0 </dev/null'
    with open(node.log_path, "ab") as log:
        node.process = subprocess.Popen([*WITH_PARENT, "sh", "-c", script, "sh", RAFTD, "-c", node.conf],
                                        stdin=listener, stdout=log, stderr=log, preexec_fn=node.prepare)


class Manager:
    """The other end of NOTIFY_SOCKET."""

    def __init__(self, path):
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(path)
        self.socket.setblocking(False)
        self.seen = []

    def read(self):
        while True:
            try:
                text = self.socket.recv(4096).decode()
            except BlockingIOError:
                return self.seen
            self.seen += [(time.monotonic(), line) for line in text.splitlines()]

    def forget(self):
        self.read().clear()

    def lines(self):
        return [line for _, line in self.read()]

    def wait(self, predicate, what, seconds=10):
        return wait_until(lambda: next((x for x in self.lines() if predicate(x)), None), seconds, what)
