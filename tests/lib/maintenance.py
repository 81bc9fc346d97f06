"""`raftctl maintain` in the tests. Each node has a record of its own, and a systemctl that does nothing."""
import json
import os
import pathlib
import shutil
import signal
import subprocess

import shipped
from harness import RAFTCTL, timeout_for, wait_until

KEY = "raftd-maintenance"
SHORT_PROOF = "200ms"  # for which a next copy has to last
USUAL_PROOF = ""  # 5 s, for a test whose next copy fails or ends
FAKES = {"systemctl": "case $* in is-system-running) cat {dir}/system;; *SoftReboots*) cat {dir}/soft-reboots;; "
                      '*ExecStartEx*) cat {dir}/services;; show*) cat {dir}/unit;; '
                      '*) echo "$@" >>{dir}/calls;; esac',
         "busctl": "cat {dir}/logind",
         "lslocks": 'test -e {dir}/lock-frontend && /usr/bin/lslocks "$@" | grep -F {dir}'}


def environment(node, proof: str = SHORT_PROOF) -> dict[str, str]:
    fakes = node.dir / "fakes"
    if not fakes.exists():
        fakes.mkdir()
        for name, text in FAKES.items():
            (fakes / name).write_text(f"#!/bin/sh\n{text.format(dir=fakes)}\n")
            (fakes / name).chmod(0o755)
    return {**os.environ, "PATH": f"{fakes}:{os.environ['PATH']}", "RAFTCTL_MAINTAIN_DIR": str(record(node).parent),
            "RAFTCTL_MAINTAIN_CHECKS": str(node.dir / "checks"), "RAFTCTL_MAINTAIN_PROOF": proof,
            "RAFTD_TEST_PROC": str(node.dir / "proc")}  # the processes of other tests are not on this node's host


def record(node) -> pathlib.Path:
    return node.dir / "maintain/record"


def holder(node) -> int | None:
    """The member that has the permit."""
    node.ctl("get", KEY)
    return (node.status()["maintenance"] or {}).get("member")


def is_drained(node) -> bool:
    return node.status()["node"]["drained"]


def line(node) -> list[int]:
    node.ctl("get", KEY)
    return [member for lock in node.ok("locks")["locks"] for member in (lock.get("member"), *lock["waiting_members"])]


def is_untouched(node) -> bool:
    return not is_drained(node) and not record(node).exists() and holder(node) != node.id


def add_check(node, script: str) -> pathlib.Path:
    check = pathlib.Path(environment(node)["RAFTCTL_MAINTAIN_CHECKS"], "check")
    check.parent.mkdir()
    check.write_text(f"#!/bin/sh\n{script}\n")
    check.chmod(0o755)
    return check


def install_shipped_checks(prefix: pathlib.Path) -> pathlib.Path:
    """Copies raftctl and the checks to their places below the prefix. Returns the path of raftctl."""
    shutil.copytree(shipped.share(), prefix / "share/raftd")
    (prefix / "bin").mkdir()
    shutil.copy(RAFTCTL, prefix / "bin")
    return prefix / "bin/raftctl"


class Command:
    """One raftctl on the host of a node."""
    count = 0

    def __init__(self, node, *words, proof: str = SHORT_PROOF, variables: dict[str, str] | None = None):
        Command.count += 1
        self.path = node.dir / f"maintain{Command.count}.out"
        with self.path.open("w") as out:
            self.process = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", RAFTCTL, "-s", node.sock, *map(str, words)],
                env={**environment(node, proof), **(variables or {})}, stdin=subprocess.DEVNULL, stdout=out, stderr=out,
                start_new_session=True)

    @property
    def text(self) -> str:
        return self.path.read_text()

    def says(self, words: str) -> "Command":
        wait_until(lambda: self.process.poll() is not None or words in self.text, 60, f"{self.path} has {words!r}")
        assert words in self.text, self.text
        return self

    def ends(self, status: int = 0, words: str = "") -> "Command":
        wait_until(lambda: self.process.poll() is not None, 60, f"the command of {self.path} has ended")
        assert self.process.returncode == status and words in self.text, (self.process.returncode, self.text)
        return self

    def kill(self) -> None:
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait(timeout_for(10))


def maintain(node, *words, proof: str = SHORT_PROOF) -> Command:
    return Command(node, "maintain", *words, proof=proof)


def boot(node) -> Command:
    """What raftd-maintain.service does in the next boot."""
    record(node).write_text(json.dumps({**json.loads(record(node).read_text()), "boot_id": "an earlier one"}))
    return maintain(node, "--clean-up")
