"""The sidecars of conf/examples."""
import importlib.util
import os
import pathlib
import re
import subprocess
import tempfile
import threading
import time

import shipped
from harness import BUILD, WITH_PARENT, timeout_for

EXAMPLES = shipped.example()


def load_sidecar():
    spec = importlib.util.spec_from_file_location("sidecar", EXAMPLES / "sidecar.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module.Sidecar


class Program:
    """A sidecar as a process. `said` has all that it has printed."""

    def __init__(self, command, env):
        self.process = subprocess.Popen([*WITH_PARENT, *command], env={**os.environ, **env}, stdout=subprocess.PIPE,
                                        stderr=subprocess.STDOUT)
        self.said = ""
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self):
        for line in self.process.stdout:
            self.said += line.decode()

    def close(self):
        self.process.terminate()
        self.process.wait(timeout_for(20))
        self.reader.join(timeout_for(20))
        self.process.stdout.close()


class Shell(Program):
    """sidecar.sh with a command that runs until it is stopped."""

    def __init__(self, address, path=os.environ["PATH"]):
        super().__init__(["sh", EXAMPLES / "sidecar.sh", "sleep", "86400"], {"PATH": path, "RAFTD_URL": address})

    def runs(self):
        last = re.findall(r"sidecar: (started|stopped)", self.said)
        return bool(last) and last[-1] == "started"


class Python(Program):
    def __init__(self, address):
        super().__init__([EXAMPLES / "sidecar.py"], {"RAFTD_HTTP": address.removeprefix("http://")})

    def runs(self):
        return re.findall(r"^(gain|lose)", self.said, re.M)[-1:] == ["gain"]


class Go(Program):
    """A copy of sidecar.go with this address."""

    def __init__(self, address):
        self.directory = tempfile.TemporaryDirectory()
        source = pathlib.Path(self.directory.name, "sidecar.go")
        source.write_text((EXAMPLES / source.name).read_text().replace("http://127.0.0.1:7480", address))
        subprocess.run(["go", "build", source.name], cwd=source.parent, check=True,
                       env={"GOCACHE": str(BUILD / "go-cache"), **os.environ})
        super().__init__([source.with_suffix("")], {})

    def runs(self):
        """Does it act once more?"""
        before = self.said.count("acting")
        time.sleep(0.3)
        return self.said.count("acting") > before

    def close(self):
        super().close()
        self.directory.cleanup()
