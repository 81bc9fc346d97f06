"""A pipe or a socket as the stderr of a process, whose reader may stop."""
import fcntl
import os
import socket


class Reader:
    """The other end of that stderr. It reads only when asked to."""

    def __init__(self, kind):
        if kind == "pipe":
            self.fd, self.write_fd = os.pipe()
            fcntl.fcntl(self.write_fd, fcntl.F_SETPIPE_SZ, 4096)
        else:
            ends = socket.socketpair()
            ends[1].setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
            self.fd, self.write_fd = (x.detach() for x in ends)
        os.set_blocking(self.fd, False)

    def fill(self):
        """Write until no line fits. The writes do not block, and the process's descriptor stays blocking:
        O_NONBLOCK belongs to an open file, so a pipe is opened again, and a socket gets a flag for
        each send."""
        line = b"another program beside it\n"
        try:
            if os.readlink(f"/proc/self/fd/{self.write_fd}").startswith("pipe:"):
                with open(f"/proc/self/fd/{self.write_fd}", "wb", buffering=0,
                          opener=lambda path, flags: os.open(path, flags | os.O_NONBLOCK)) as pipe:
                    while pipe.write(line):
                        pass
            else:
                with socket.socket(fileno=os.dup(self.write_fd)) as sender:
                    while sender.send(line, socket.MSG_DONTWAIT):
                        pass
        except BlockingIOError:
            pass

    def read(self):
        text = b""
        while True:
            try:
                text += os.read(self.fd, 65536)
            except BlockingIOError:
                return text.decode()

    def close(self):
        os.close(self.fd)
        os.close(self.write_fd)
