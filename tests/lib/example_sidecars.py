"""The sidecars of conf/examples."""
import importlib.util
import os
import re
import subprocess
import threading

from harness import ROOT, SLOWDOWN, WITH_PARENT

EXAMPLES = ROOT / "conf/examples"


def load_sidecar():
    spec = importlib.util.spec_from_file_location("sidecar", EXAMPLES / "sidecar.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module.Sidecar


class Shell:
    """sidecar.sh with a command that runs until it is stopped."""

    def __init__(self, address, path=os.environ["PATH"]):
        self.process = subprocess.Popen(
            [*WITH_PARENT, "sh", EXAMPLES / "sidecar.sh", "sleep", "86400"],
            env={**os.environ, "PATH": path, "RAFTD_URL": address}, stderr=subprocess.PIPE)
        self.said = ""
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self):
        for line in self.process.stderr:
            self.said += line.decode()

    def runs(self):
        last = re.findall(r"sidecar: (started|stopped)", self.said)
        return bool(last) and last[-1] == "started"

    def close(self):
        self.process.terminate()
        self.process.wait(20 * SLOWDOWN)
        self.reader.join(20 * SLOWDOWN)
        self.process.stderr.close()
