"""Reports all that the role has to know of a host."""
import glob
import json
import os
import platform
import shutil
import stat
from typing import Any, Iterator, List, Optional

from ansible.module_utils.basic import AnsibleModule
from ansible_collections.raftd.cluster.plugins.module_utils.host import (LOCK_HEAD, LOCKS, MAINTAIN_RECORD, TURN_FLAG,
                                                                         UNITS, Json, names_in, raftctl, read, service)

DOCUMENTATION = """
module: look
short_description: Report raftd's state on a host, for the role raftd
description: Sets the fact C(raftd_look), and changes nothing.
options:
  needs: {description: The programs and the units that the host has to have, type: dict, default: {}}
"""

GATES = ("/etc/systemd/system.attached", "/usr/local/lib/systemd/system")


def succeeds(module: Any, *words: str) -> bool:
    return bool(module.get_bin_path(words[0])) and module.run_command(list(words))[0] == 0


def package_kinds(module: Any) -> List[str]:
    """Returns the kinds of package that the host can take, the best one first. It keeps the kind that it has."""
    if os.path.exists("/usr/local/share/raftd/files"):
        return ["archive"]
    if os.path.exists("/usr/sbin/raftd"):
        return ["deb" if succeeds(module, "dpkg-query", "-S", "/usr/sbin/raftd") else "rpm"]
    has_rpm = ["rpm"] if module.get_bin_path("rpm") else []
    return ["deb", "archive", *has_rpm] if os.path.exists("/etc/debian_version") else [*has_rpm, "archive"]


def failed_here(status: Json) -> List[str]:
    """Returns the applications whose copy on this host has failed, and does no work."""
    own = status.get("node", {}).get("id")
    return [each["name"] for each in status.get("applications", []) if (each["down"] or each["runs_on"] != own)
            and any(loss["member"] == own and loss["cause"] == "failed" for loss in each["losses"])]


def gated_units(lock: str) -> List[str]:
    """Returns the units that may start on this host only while it holds the lock."""
    return [name[:-len(".d")] for place in GATES for name in names_in(place)
            if os.path.exists(f"{place}/{name}/zz-raftd-lock@{lock}.conf")]


def exposed_files(lock: Json) -> List[str]:
    """Returns the files of the lock that all users can read."""
    paths = (lock["file"], lock["next"], f"{lock['file']}.before-raftd-role")
    return [path for path in paths if os.path.exists(path) and os.stat(path).st_mode & stat.S_IROTH]


def warn_of_settings(module: Any, path: str) -> None:
    """systemd ignores a setting that it does not understand, and says so only in the journal."""
    said = module.run_command(["systemd-analyze", "verify", "--man=no", path])[2]
    for line in (line for line in said.splitlines() if line.startswith(f"{path}:")):
        module.warn(f"systemd ignores a part of the key service: {line}")


def own_services(module: Any, status: Json) -> Iterator[Json]:
    """Yields the applications and locks that the role has set up here."""
    locks = [name[:-len(".next")] for name in names_in(LOCKS) if name.endswith(".next")]
    for each in [*(service("application", name) for name in names_in("/opt")), *(service("lock", x) for x in locks)]:
        coming = read(each["next"]) or ""
        if "raftctl exec --name" in coming or coming.startswith(LOCK_HEAD):
            states = [succeeds(module, "systemctl", question, each["unit"]) for question in ("is-enabled", "is-active")]
            if each["kind"] == "application" and read(each["file"]) != coming:
                warn_of_settings(module, each["next"])
            yield {**each, "is_enabled": any(states), "runs": all(states),
                   "is_stale": read(each["file"]) not in (None, coming),
                   "is_foreign": "Ansible managed" not in (read(each["file"]) or "Ansible managed"),
                   "drop_ins": sorted(glob.glob(f"{UNITS}/{each['unit']}.d/raftd-role-*.conf")),
                   "exposed": exposed_files(each) if each["kind"] == "lock" else [],
                   "gated": gated_units(each["name"]) if each["kind"] == "lock" else [],
                   "has_failed": each["kind"] == "application" and each["name"] in failed_here(status)}


def lacks(module: Any, needs: Json) -> Iterator[str]:
    """Yields the programs and units that the host lacks. A barrier comes with raftd."""
    for program in needs.get("programs", []):
        if not shutil.which(program):
            yield f"program {program}"
    for unit in needs.get("units", []):
        if not unit.startswith("raftd-") and not succeeds(module, "systemctl", "cat", unit):
            yield f"unit {unit}"


def installed_version(module: Any) -> Optional[str]:
    """Uses --version, which every release has, so that the role also recognizes a release that it has to refuse."""
    program = module.get_bin_path("raftctl")
    words = module.run_command([program, "--version"])[1].split() if program else []
    return str(words[1]) if len(words) > 1 else None


def is_in_maintenance() -> bool:
    """Returns true if the host is in a maintenance that is not an interrupted turn of the role. It reads raftctl's
    record, because raftd may be stopped during a maintenance. A corrupt record counts as the operator's."""
    record = read(MAINTAIN_RECORD)
    try:
        return record is not None and (bool(json.loads(record).get("by_hand")) or not os.path.exists(TURN_FLAG))
    except ValueError:
        return True


def main() -> None:
    module = AnsibleModule({"needs": {"type": "dict", "default": {}}}, supports_check_mode=True)
    versions = raftctl(module, "version") or {}
    status = raftctl(module, "status") if versions.get("raftd") else None
    module.exit_json(ansible_facts={"raftd_look": {
        "processor": platform.machine(), "package_kinds": package_kinds(module),
        "installed": installed_version(module), "running": versions.get("raftd"),
        "is_prepared": os.path.exists("/etc/raftd/tls/node.crt") and not os.path.exists("/etc/raftd/tls/UNFINISHED"),
        "has_ca_key": os.path.exists("/etc/raftd/tls/ca.key"), "is_in_maintenance": is_in_maintenance(),
        "status": status, "services": list(own_services(module, status or {})),
        "lacks": sorted(lacks(module, module.params["needs"]))}})


if __name__ == "__main__":
    main()
