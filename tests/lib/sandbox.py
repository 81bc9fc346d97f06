"""Namespaces for the mounts, the network and the processes of a test. All that runs in them ends with them."""
import contextlib
import pathlib
import subprocess
from collections.abc import Iterator

from harness import WITH_PARENT


class Sandbox:
    def __init__(self, init: str) -> None:
        self.init = init

    def attempt(self, *words: object, given: bytes = b"",
                is_online: bool = False) -> subprocess.CompletedProcess[bytes]:
        """With `is_online`, the command has the network of this system."""
        enter = ["nsenter", "-t", self.init, "--mount", "--pid", *([] if is_online else ["--net"]), "--"]
        return subprocess.run([*enter, *map(str, words)], input=given, capture_output=True, check=False)

    def run(self, *words: object, given: str = "", is_online: bool = False) -> str:
        done = self.attempt(*words, given=given.encode(), is_online=is_online)
        assert done.returncode == 0, done
        return done.stdout.decode()


@contextlib.contextmanager
def new_sandbox() -> Iterator[Sandbox]:
    """It needs root. /run is empty there. bash is the first process, and reaps orphans."""
    start = "mount -t tmpfs -o mode=755 tmpfs /run; ip link set lo up; echo ready; read -r"
    with subprocess.Popen([*WITH_PARENT, "unshare", "--mount", "--net", "--pid", "--kill-child", "--mount-proc", "bash",
                           "-ec", start], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout and process.stdout.readline(), "cannot make the namespaces"
        yield Sandbox(pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().strip())
