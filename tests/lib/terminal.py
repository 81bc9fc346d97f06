"""A program that leads a session with a terminal of its own."""
import contextlib
import os
import pathlib
import re
import signal
import subprocess

from harness import wait_until


class Terminal:
    def __init__(self, *command, **popen):
        self.fd, inner = os.openpty()
        os.set_blocking(self.fd, False)
        self.process = subprocess.Popen(["setsid", "--ctty", *command], stdin=inner, stdout=inner, stderr=inner,
                                        **popen)
        os.close(inner)
        self.seen = ""
        self.passed = 0

    def shows(self, pattern):
        """Wait for this pattern behind the previous one, and return the match."""
        def look():
            with contextlib.suppress(OSError):
                self.seen += os.read(self.fd, 65536).decode()
            return re.compile(pattern).search(self.seen, self.passed)
        try:
            found = wait_until(look, 10, f"the terminal shows {pattern!r}", 0.002)
        except AssertionError as error:
            raise AssertionError(f"{error}; it shows {self.seen!r}") from None
        self.passed = found.end()
        return found

    def type(self, text):
        os.write(self.fd, text.encode())

    def hang_up(self):
        if self.fd is not None:
            os.close(self.fd)
        self.fd = None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for path in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if os.getsid(int(path.name)) == self.process.pid:
                    os.kill(int(path.name), signal.SIGKILL)
        self.hang_up()
        self.process.wait()
