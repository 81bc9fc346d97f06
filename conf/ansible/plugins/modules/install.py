"""Installs a package of raftd, also an older one. That restarts nothing."""
import re
from typing import List

from ansible.module_utils.basic import AnsibleModule

DOCUMENTATION = """
module: install
short_description: Install a package of raftd, for the role raftd
description: Does nothing if the host has the version of that file.
options:
  path: {description: The file on the host, type: path, required: true}
  kind: {description: The kind of that file, choices: [deb, rpm, archive], required: true}
  oldest: {description: The oldest release that may be installed, type: str, required: true}
"""

APT = "apt-get install -y --allow-downgrades -o DPkg::Lock::Timeout=120"
RPM_VERSION = "--qf '%{VERSION}-%{RELEASE}'"
# For each kind, three scripts for the file $1: its version, the installed version, and the installation.
# raftd's RPM is not signed, so a host that demands signatures needs --nosignature.
SCRIPTS = {
    "deb": ('dpkg-deb -f "$1" Version', "dpkg-query -W -f '${db:Status-Abbrev}${Version}' raftd | sed -n 's/^.i //p'",
            f'{APT} -s "$1" >/dev/null 2>&1 || apt-get update; DEBIAN_FRONTEND=noninteractive {APT} "$1"'),
    "rpm": (f'rpm -qp --nosignature {RPM_VERSION} "$1"', f"rpm -q {RPM_VERSION} raftd",
            'rpm -U --nosignature --oldpackage "$1"'),
    "archive": ("""tar -tzf "$1" | sed -n '1s/^raftd-\\(.*\\)-linux-.*/\\1/p'""",
                "/usr/local/sbin/raftd --version | cut -d ' ' -f 2",
                'set -e; d=$(mktemp -d); trap \'rm -rf "$d"\' EXIT; tar -C "$d" -xzf "$1"; sh "$d"/*/install')}


def numbers(version: str) -> List[int]:
    return [int(number) for number in re.findall(r"\d+", version)]


def main() -> None:
    module = AnsibleModule({"path": {"type": "path", "required": True}, "oldest": {"required": True},
                            "kind": {"choices": list(SCRIPTS), "required": True}}, supports_check_mode=True)
    path, kind, oldest = (module.params[key] for key in ("path", "kind", "oldest"))
    offered, installed, install = (["sh", "-c", script, "sh", path] for script in SCRIPTS[kind])
    status, version, error = module.run_command(offered, expand_user_and_vars=False)
    if status or not version.strip():
        module.fail_json(msg=f"The file of raftd_package is no {kind} of raftd. {error}")
    if numbers(version) < numbers(oldest):
        module.fail_json(msg=f"The file of raftd_package is raftd {version.strip()}, but the role installs only "
                             f"{oldest} or later. To go back further, follow upgrading.md.")
    changed = version.strip() != module.run_command(installed, expand_user_and_vars=False)[1].strip()
    if changed and not module.check_mode:
        module.run_command(install, expand_user_and_vars=False, check_rc=True)
    module.exit_json(changed=changed)


if __name__ == "__main__":
    main()
