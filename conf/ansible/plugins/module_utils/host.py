"""What the modules of the role share. They run on hosts with Python 3.6 or later.

A module has no #! line, because Ansible would ignore ansible_python_interpreter if that line named python3."""
import json
import os
from typing import Any, Dict, List, Optional

Json = Dict[str, Any]

UNITS = "/etc/systemd/system"
LOCKS = "/etc/raftd/locks"
LOCK_HEAD = "# Ansible managed, by the role raftd.\n"
MAINTAIN_DIR = os.environ.get("RAFTCTL_MAINTAIN_DIR") or "/var/lib/raftd-maintain"
MAINTAIN_RECORD = f"{MAINTAIN_DIR}/record"  # raftctl keeps this file until the host's maintenance has ended
TURN_FLAG = f"{MAINTAIN_DIR}/ansible-turn"  # exists if the role has begun that maintenance


def read(path: str) -> Optional[str]:
    try:
        with open(path, encoding="utf-8", errors="replace") as file:
            return file.read()
    except OSError:
        return None


def service(kind: str, name: str) -> Json:
    """The role writes the file `next`. A host takes it in its turn, by a copy to `file`."""
    if kind == "lock":
        unit, file, coming = f"raftd-lock@{name}.service", f"{LOCKS}/{name}.conf", f"{LOCKS}/{name}.next"
    else:
        unit, file, coming = f"{name}.service", f"{UNITS}/{name}.service", f"/opt/{name}/{name}.service"
    return {"kind": kind, "name": name, "unit": unit, "file": file, "next": coming}


def names_in(directory: str) -> List[str]:
    return sorted(os.listdir(directory)) if os.path.isdir(directory) else []


def raftctl(module: Any, *words: str) -> Optional[Json]:
    """Returns None if raftctl is missing or fails."""
    program = module.get_bin_path("raftctl")
    status, output, _ = module.run_command([program, "--json", *words]) if program else (1, "", "")
    return None if status else json.loads(output)
