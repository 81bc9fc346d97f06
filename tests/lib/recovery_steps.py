"""Runs the shell blocks of docs/recovery.md on the nodes of a test."""
import os
import re
import subprocess

from harness import RAFTCTL
from new_hosts import SECONDS
from recovery_page import status_of, steps, with_ids


def run_command(node, command, line=""):
    """As it is written, but with the directories, ids and addresses of the test, and without systemctl and ssh."""
    cluster = node.cluster
    if remote := re.fullmatch(r"(?:(.*) \| )?ssh web(\d) '?(.*?)'?", command):
        line = run_command(node, remote[1]) if remote[1] else ""
        for part in remote[3].split(" && "):
            run_command(cluster[int(remote[2])], part, line)
        return ""
    if command.startswith("systemctl "):
        if command in ("systemctl start raftd", "systemctl enable --now raftd"):
            node.start()
        elif command == "systemctl stop raftd-api.socket raftd" and node.is_running():
            node.stop(seconds=20)
        return ""
    command = with_ids(command, lambda number: id_of(cluster[number]))
    command = re.sub(r"10\.0\.0\.(\d)(:7400)?", lambda m: cluster[int(m[1])].address, command)
    command = re.sub(r"raftctl (check$|restore|recover|reset|invite|join)", rf"\g<0> --config {node.conf}", command)
    command = command.replace("/var/lib/raftd", str(node.data)).replace("/var/backups", str(cluster.dir))
    env = {**os.environ, "RAFTCTL_SOCKET": str(node.sock), "PATH": f"{RAFTCTL.parent}:{os.environ['PATH']}"}
    done = subprocess.run(["bash", "-o", "pipefail", "-c", command], env=env, input=line, check=False,
                          capture_output=True, text=True, timeout=SECONDS)
    assert done.returncode == status_of(command), f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


def id_of(node):
    return re.search(r"^id = (\d+)", node.conf.read_text(), re.M)[1]


def run(cluster, *texts):
    """Returns the output of each command."""
    return [run_command(cluster[number], command) for text in texts for number, command in steps(text)]
