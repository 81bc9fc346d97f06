"""Asks raftd's programs, also those of a package that is not installed yet, whether they accept the configuration."""
import ctypes
import json
import os
import pwd
import shlex
import shutil
import subprocess
import tempfile
from typing import Any, Iterator, List

from ansible.module_utils.basic import AnsibleModule
from ansible_collections.raftd.cluster.plugins.module_utils.host import Json

DOCUMENTATION = """
module: validate
short_description: Check files and command lines with raftd's programs, for the role raftd
description: Fails with the messages of the programs that refuse, and changes nothing.
options:
  checks:
    description: Each has a C(name) and a C(command), in which C(%s) is a file with the text of C(file).
    type: list
    elements: dict
    default: []
  package: {description: Use the programs of this file. They also have to accept what runs on the host, type: path}
  kind: {description: The kind of that file, choices: [deb, rpm, archive]}
"""

# For each kind, a script that unpacks the file $1 into the current directory.
UNPACK = {"deb": 'dpkg-deb -x "$1" .', "archive": 'tar -xzf "$1"',
          "rpm": 'rpm2archive - <"$1" | tar -xz || rpm2cpio "$1" | cpio -id'}
CHECK = {"name": {"required": True}, "command": {"required": True}, "file": {"no_log": True},
         "is_privileged": {"type": "bool", "default": True}}
OVERRIDES = {"RAFTCTL_UNSUPERVISED=yes": "unsupervised: true", "RAFTCTL_BARRIER=none": "barrier: none",
             "RAFTCTL_BARRIER=UNIT": "barrier: UNIT"}
BEFORE_UPGRADE = (" Apply the corrected inventory with --tags raftd_services, and then run the role again. Until the "
                  "upgrade, use only settings that the installed release knows.")
CLONE_NEWNS = 0x20000


def overlay_programs(module: Any, directory: str) -> None:
    """Mounts the package's programs over the installed ones, in a mount namespace that only this process and its
    children see. `maintain` then checks each unit as it will after the installation. Raises an error on a failure."""
    def run(*words: str) -> None:
        subprocess.run(words, cwd=directory, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    run("sh", "-c", UNPACK[module.params["kind"]], "sh", module.params["package"])
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS):
        raise OSError(ctypes.get_errno(), "cannot create a mount namespace")
    run("mount", "--make-rslave", "/")
    for name, place in (("raftd", "sbin"), ("raftctl", "bin")):
        found = [f"{path}/{name}" for path, _, names in os.walk(directory)
                 if path.endswith(f"/{place}") and name in names]
        if not found:
            raise OSError(f"the package has no {name}")
        run("mount", "--bind", found[0], shutil.which(name) or name)
        run(name, "--version")


def refusals_of_units(module: Any) -> List[str]:
    """A unit that restarts by itself runs the new programs with its present files, before any turn."""
    output = module.run_command(["raftctl", "--json", "maintain", "--dry-run", "--", "true"])[1]
    return [each["message"].replace("the installed ", "the new ", 1)
            for each in json.loads(output or "{}").get("obstacles", []) if each["name"] == "refused_start"]


def become_unprivileged() -> None:
    nobody = pwd.getpwnam("nobody")
    os.setgroups([])
    os.setgid(nobody.pw_gid)
    os.setuid(nobody.pw_uid)


def refusals_of_checks(module: Any, checks: List[Json]) -> Iterator[str]:
    for check in checks:
        with tempfile.NamedTemporaryFile("w", encoding="utf-8", dir=module.tmpdir) as file:
            file.write(check["file"] or "")
            file.flush()
            words = [file.name if word == "%s" and check["file"] else word for word in shlex.split(check["command"])]
            done = subprocess.run(words, cwd="/", check=False, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE,
                                  preexec_fn=None if check["is_privileged"] or os.geteuid() else become_unprivileged)
        if done.returncode:
            lines = done.stderr.decode(errors="replace").replace(f"{file.name}:", "line ").splitlines()
            yield f"{check['name']} is refused: {'; '.join(line for line in lines if 'warning: ' not in line)}"


def explain(refusals: List[str]) -> str:
    """Joins the programs' messages, and names each override as the inventory does."""
    text = ". Also, ".join(refusals)
    for variable, key in OVERRIDES.items():
        text = text.replace(variable, f"'{key}' in the inventory")
    return f"{text}."


def validate_package(module: Any) -> None:
    with tempfile.TemporaryDirectory(dir=os.path.dirname(module.params["package"])) as directory:
        try:
            overlay_programs(module, directory)
        except (OSError, subprocess.CalledProcessError) as error:
            module.warn(f"The package cannot be tested before its installation: {error}. Its programs will check the "
                        "configuration before anything is restarted.")
            return
        planned, present = [*refusals_of_checks(module, module.params["checks"])], refusals_of_units(module)
    if planned or present:
        module.fail_json(msg=f"The package was not installed, because {explain(planned or present)}"
                             f"{BEFORE_UPGRADE if present else ''}")


def main() -> None:
    module = AnsibleModule({"checks": {"type": "list", "elements": "dict", "options": CHECK, "default": []},
                            "package": {"type": "path"}, "kind": {"choices": list(UNPACK)}},
                           required_together=[("package", "kind")], supports_check_mode=True)
    if module.params["package"]:
        validate_package(module)
    else:
        refusals = [*refusals_of_checks(module, module.params["checks"])]
        if refusals:
            module.fail_json(msg=f"Correct the inventory, because {explain(refusals)}")
    module.exit_json(changed=False)


if __name__ == "__main__":
    main()
