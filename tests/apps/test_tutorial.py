"""Types the commands of docs/tutorial.md into three terminals, and waits for the output that the page shows."""
import contextlib
import os
import pathlib
import pty
import re
import signal
import subprocess
import threading

import pytest
from harness import ROOT, wait_until

PAGE = (ROOT / "docs/tutorial.md").read_text()
STEPS = re.findall(r"^```console (\w)\n(.*?)^```$|^Press Ctrl-C in (\w)", PAGE, re.M | re.S)


class Shell:
    def __init__(self):
        screen, output = pty.openpty()
        self.process = subprocess.Popen(["bash"], stdin=subprocess.PIPE, stdout=output, stderr=output, cwd=ROOT,
                                        env={**os.environ, "NO_COLOR": "1"}, text=True, start_new_session=True)
        os.close(output)
        self.text, self.seen = "", 0
        threading.Thread(target=self.read, args=[screen], daemon=True).start()

    def read(self, screen):
        with contextlib.suppress(OSError), open(screen, errors="replace") as lines:
            for line in lines:
                self.text += line

    def type(self, command):
        print(command, file=self.process.stdin, flush=True)

    def interrupt(self):
        """Sends SIGINT to the command that runs, and waits for its end."""
        children = pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children")
        os.kill(int(children.read_text()), signal.SIGINT)
        wait_until(lambda: not children.read_text(), 60, "the command has ended")

    def expect(self, line):
        """Numbers and blanks may differ, and ... is any text."""
        pattern = re.sub(r"(?:\\ )+", r"\\s+", re.escape(line.strip()).replace(r"\.\.\.", ".*"))
        wanted = re.compile(re.sub(r"\d+", r"[\\d.]+", re.sub(r"(?<=\d)ms", "m?s", pattern)))
        try:
            self.seen = wait_until(lambda: wanted.search(self.text, self.seen), 60, line).end()
        finally:
            print(self.text[self.seen:])

    def close(self):
        with self.process:
            os.killpg(self.process.pid, signal.SIGKILL)


@pytest.mark.timed
def test_the_tutorial(make_cluster):
    directory = str(make_cluster(0).dir)
    assert len(STEPS) == PAGE.count("```") // 2 + PAGE.count("Ctrl-C")
    with contextlib.ExitStack() as stack:
        stack.callback(subprocess.run, [ROOT / "scripts/dev-cluster", "stop", "--dir", directory], timeout=60)
        shells = {name: stack.enter_context(contextlib.closing(Shell())) for name in "ABC"}
        for name, block, interrupted in STEPS:
            if interrupted:
                shells[interrupted].interrupt()
            for line in block.replace("/tmp/tour", directory).splitlines():
                if line.startswith(("$ raftctl locks", "$ raftctl history")):
                    shells[name].type("raftctl get hello")  # a reader is slower than the node's copy
                if line.startswith("$ "):
                    shells[name].type(line[2:])
                elif line.strip(" ."):
                    shells[name].expect(line)
