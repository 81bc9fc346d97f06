#!/usr/bin/python3
"""Runs a script under `raftctl maintain`. Ansible shows nothing while a task runs, so no wait may be long."""
import json
import subprocess
import tempfile
import time
from typing import Any, Dict, List, Optional, Set, Tuple

from ansible.module_utils.basic import AnsibleModule
from ansible_collections.raftd.cluster.plugins.module_utils.host import raftctl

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
TURN_S = 300  # a member that keeps the permit for longer has failed in its turn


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


def take_turn(module: Any, command: List[str]) -> Tuple[int, str]:
    """After Ctrl-C, the turn of the earlier run goes on. raftctl refuses a second one with the code `conflict`."""
    first_seen: Dict[Optional[int], float] = {}
    patient_until = time.monotonic() + module.params["patience"]
    while True:
        status, output, holders = attempt(module, command)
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
    is_small = sum(member["role"] == "voter" for member in node.get("members", [])) < 3
    options = [f"--wait-timeout={module.params['patience']}s", *["--force"] * (module.params["force"] or is_small)]
    if module.check_mode and node.get("role"):
        answer = module.run_command(["raftctl", "--json", "maintain", "--dry-run", *options, "--", "true"])[1]
        for obstacle in json.loads(answer).get("obstacles", []):
            module.warn(f"{node['node']['name']} cannot take its turn now: {obstacle['message']}")
    if not module.check_mode:  # a node without a role is no member, and needs no turn
        maintain = ["raftctl", "maintain", *options, "--"] if node.get("role") else []
        status, output = take_turn(module, [*maintain, *script])
        if status:
            module.fail_json(msg=(output.strip().splitlines() or [f"exit status {status}"])[-1], stdout=output)
    module.exit_json(changed=True)


if __name__ == "__main__":
    main()
