"""What a reader copies from the manual is safe: the files of locks, and the sidecars of docs/leader-discovery.md."""
import contextlib
import os
import re
import signal
import subprocess

import pytest
import readme
from harness import ROOT, WITH_PARENT, new_network, wait_until
from lan import ip
from needs import needs_cgroups, needs_namespaces

# A block of settings without a section, or the text that a recipe writes into a lock's file.
LOCK_FILE = re.compile(r"^```ini\n([a-z-]+ = .*?)^```$|^cat >/etc/raftd/locks/\w+\.conf <<'?END'?\n(.*?)^END$",
                       re.M | re.S)
LOCK_FILES = {f"{page.name}:{text.count(chr(10), 0, found.start()) + 1}": found[1] or found[2]
              for page in [ROOT / "README.md", *sorted(ROOT.glob("docs/*.md"))]
              for text in [page.read_text()] for found in LOCK_FILE.finditer(text)}
PROGRAMS = ("redis-cli", "pg_isready", "nginx", "curl", "notify.sh", "provider", "drbd")


def dry_run(host, text):
    """Each mount is on a block device, and each program exists. A few lines without a service get one.
    `reset-after` is left out, because a container refuses it."""
    text = re.sub("reset-after = .*", "", text)
    text = re.sub(r"\$\(systemd-escape .*\)", "raftd-reserve@dev-sdb.service", text)
    text = re.sub(r"prefer = web\d", "prefer = n1", text)
    text = re.sub(rf"(?:/etc/\w+/|/usr/share/raftd/|(?<=[={{] ))(?=(?:{'|'.join(PROGRAMS)})\b)", f"{host.dir}/", text)
    if not re.search("^(unit|address) = ", text, re.M):
        text += "unit = db.service\n"
    for name in PROGRAMS:
        (host.dir / name).touch(0o755)
    (host.dir / "properties").write_text("What=/dev/sdb\n")
    host.env["RAFTCTL_SOCKET"] = str(host.node.sock)
    with new_network():
        ip("link add name eth0 up type veth peer name switch; link set switch up; address add 10.0.0.1/24 dev eth0")
        return host.dry_run(text)


@needs_namespaces
@needs_cgroups
def test_no_file_of_a_lock_gets_a_warning(hosts):
    assert len(LOCK_FILES) > 10
    assert "without a barrier" in dry_run(hosts[0], "unit = var-lib-redis.mount\nunit = redis-server.service\n").stderr
    runs = {place: dry_run(hosts[0], text) for place, text in LOCK_FILES.items()}
    faults = [f"{place}: {done.stderr}" for place, done in runs.items() if done.returncode or "warning" in done.stderr]
    assert not faults, "\n".join(faults)


@pytest.fixture(name="sidecars")
def _sidecars(make_cluster, tmp_path):
    """Runs the example with these words beside each of three nodes, again and again. ./act notes its fence."""
    cluster = make_cluster(3).formed()

    def start(words):
        for node in cluster:
            directory = tmp_path / str(node.id)
            directory.mkdir()
            (directory / "act").write_text(f'#!/bin/sh\necho {node.id} "$1" >>../actions\n')
            (directory / "act").chmod(0o755)
            lines = "\n".join(readme.block(words, "docs/leader-discovery.md")).replace("127.0.0.1:7480", node.http)
            command = [*WITH_PARENT, "sh", "-c", f"while sleep 0.1; do {lines}\ndone"]
            shell = stack.enter_context(subprocess.Popen(command, cwd=directory, start_new_session=True))
            stack.callback(os.killpg, shell.pid, signal.SIGKILL)
        return cluster

    (tmp_path / "actions").touch()
    with contextlib.ExitStack() as stack:
        yield start


def test_a_sidecar_that_asks_stops_beside_a_frozen_raftd(sidecars, tmp_path):
    def actions():
        return [tuple(map(int, line.split())) for line in (tmp_path / "actions").read_text().splitlines()]

    cluster = sidecars("./act")
    frozen = cluster[wait_until(actions, 60, "a sidecar acts")[-1][0]]
    frozen.pause()
    before = len(actions())
    wait_until(lambda: sum(node != frozen.id for node, _ in actions()[before:]) >= 5, 60, "another sidecar acts")
    frozen.resume()
    fences = [fence for _, fence in actions()]
    assert fences == sorted(fences) and len(set(actions())) == len(set(fences)) > 1


def test_a_sidecar_with_a_flag_does_not(sidecars, tmp_path):
    def flags():
        return [int(flag.parent.name) for flag in tmp_path.glob("*/leading")]

    cluster = sidecars("touch leading")
    frozen = cluster[wait_until(flags, 60, "a host has the flag")[0]]
    frozen.pause()
    wait_until(lambda: len(flags()) == 2, 60, "two hosts have the flag")
    frozen.resume()
