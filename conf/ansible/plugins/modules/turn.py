"""Runs a script under `raftctl maintain`. Ansible shows nothing while a task runs, so no wait may be long."""
import contextlib
import json
import os
import subprocess
import tempfile
import time
from typing import Any, Dict, Iterator, List, Optional, Set, Tuple

from ansible.module_utils.basic import AnsibleModule
from ansible_collections.raftd.cluster.plugins.module_utils.host import (MAINTAIN_DIR, MAINTAIN_RECORD, TURN_FLAG, Json,
                                                                         raftctl)

DOCUMENTATION = """
module: turn
short_description: Run a script in this host's turn, for the role raftd
description: Waits while other hosts of this run take their turns. Otherwise it soon fails, and says what it waits for.
options:
  script: {description: The shell script, type: str, required: true}
  others: {description: The ids of the members that take a turn in this run, type: list, elements: int, default: []}
  patience: {description: The seconds for which it waits while none of them has a turn, type: int, default: 20}
  force: {description: Do not wait until the cluster can spare this host, type: bool, default: false}
"""

EXIT_TIMEOUT = 124
MOVES_S = 900 + 90 + 60  # for the units of the locks to stop, then the applications, and to test the next instances
TURN_S = MOVES_S + 360  # a member that keeps the permit for longer has failed in its turn


def holder(module: Any) -> Optional[int]:
    """Returns the member that has the permit."""
    return ((raftctl(module, "status") or {}).get("maintenance") or {}).get("member")


def attempt(module: Any, command: List[str]) -> Tuple[int, str, Set[Optional[int]]]:
    """Returns the exit status, the output, and the members that have had the permit meanwhile."""
    holders = set()
    with tempfile.TemporaryFile("w+") as output:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        while process.poll() is None:
            holders.add(holder(module))
            time.sleep(0.5)
        output.seek(0)
        return process.returncode, output.read(), holders


def overrides(module: Any, node: Json) -> List[str]:
    """Two voters cannot keep their quorum, but can still test each other. A single voter has no standby to wait for."""
    voters = sum(member["role"] == "voter" for member in node.get("members", []))
    if voters == 2 and not module.params["force"]:
        return ["--few-voters"]
    return ["--force"] if voters < 3 or module.params["force"] else []


@contextlib.contextmanager
def flagged_as_turn() -> Iterator[None]:
    """Flags the maintenance as the role's own for as long as it is open. A later run then finishes it, although the
    role leaves a host alone in any other maintenance."""
    os.makedirs(MAINTAIN_DIR, 0o755, exist_ok=True)
    with open(TURN_FLAG, "w", encoding="utf-8") as flag:
        os.fsync(flag.fileno())
    yield
    if not os.path.exists(MAINTAIN_RECORD):
        with contextlib.suppress(FileNotFoundError):
            os.remove(TURN_FLAG)


def take_turn(module: Any, node: Json, script: List[str]) -> Tuple[int, str]:
    """--wait-timeout also ends the wait for a service that stops slowly, so the attempt after that gets more time.
    After Ctrl-C, the turn of the earlier run continues. raftctl refuses a second one with the code `conflict`."""
    limit, options = module.params["patience"], overrides(module, node)
    first_seen: Dict[Optional[int], float] = {}
    patient_until = time.monotonic() + module.params["patience"]
    while True:
        command = ["raftctl", "maintain", f"--wait-timeout={limit}s", *options, "--", *script]
        with flagged_as_turn():
            status, output, holders = attempt(module, command)
        limit = module.params["patience"] + (MOVES_S if node["node"]["id"] in holders else 0)
        busy = [each for each in holders if each in module.params["others"]
                and first_seen.setdefault(each, time.monotonic()) + TURN_S > time.monotonic()]
        if busy:
            patient_until = time.monotonic() + module.params["patience"]
        waits = status == EXIT_TIMEOUT and busy
        follows = status and output.startswith("raftctl: maintain: conflict:") and time.monotonic() < patient_until
        if not waits and not follows:
            return status, output


def main() -> None:
    module = AnsibleModule({"script": {"required": True}, "others": {"type": "list", "elements": "int", "default": []},
                            "patience": {"type": "int", "default": 20}, "force": {"type": "bool", "default": False}},
                           supports_check_mode=True)
    node, script = raftctl(module, "status") or {}, ["sh", "-ec", module.params["script"]]
    if module.check_mode and node.get("role"):
        options = overrides(module, node)
        answer = module.run_command(["raftctl", "--json", "maintain", "--dry-run", *options, "--", "true"])[1]
        for obstacle in json.loads(answer).get("obstacles", []):
            module.warn(f"{node['node']['name']} cannot take its turn now: {obstacle['message']}")
    if not module.check_mode:  # a node without a role is no member, and needs no turn
        status, output = take_turn(module, node, script) if node.get("role") else attempt(module, script)[:2]
        if status:
            module.fail_json(msg=(output.strip().splitlines() or [f"exit status {status}"])[-1], stdout=output)
    module.exit_json(changed=True)


if __name__ == "__main__":
    main()
