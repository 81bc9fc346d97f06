"""`raftctl exec` as under a unit that restarts it."""
import threading

from exec_jobs import Exec
from harness import wait_until

SOUND, BROKEN = "exec sleep 1d", "exit 1"


class Unit:
    """Runs `raftctl exec`, and restarts it as systemd would. Each start of the program adds its node to a file."""

    def __init__(self, node, name, script=SOUND, options=(), kind="exec"):
        self.node, self.log, self.job = node, node.cluster.dir / f"{name}.starts", None
        self.command = ("sh", "-c", f"echo $RAFTD_NODE_ID >>{self.log}; {script}")
        self.options = [*["--name", name] * (kind == "exec"), *options]
        self.lock = name if kind == "lock" else None
        self.log.touch()
        self.is_stopped = threading.Event()
        self.thread = threading.Thread(target=self.supervise)
        self.thread.start()

    def supervise(self):
        while not self.is_stopped.is_set():
            with Exec(self.node, *self.command, options=self.options, lock=self.lock) as self.job:
                while self.job.process.poll() is None and not self.is_stopped.wait(0.05):
                    pass
                self.job.process.terminate()
                self.job.process.wait()
            self.is_stopped.wait(1)

    def stop(self):
        self.is_stopped.set()
        self.thread.join()

    close = stop

    def starts(self):
        return [int(word) for word in self.log.read_text().split()]

    def runs(self, seconds=30):
        wait_until(lambda: self.job and self.job.commands() and self.starts()[-1:] == [self.node.id], seconds,
                   f"{self.log.stem} runs on n{self.node.id}")
        return self
