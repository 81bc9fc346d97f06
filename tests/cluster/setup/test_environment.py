"""A node without a configuration file: settings from variables, and from a pipe."""
import os
import subprocess

import pytest
from harness import EXIT_CONFIG, RAFTD, Cluster


def raftd(*words, stdin="", **variables):
    return subprocess.run([RAFTD, *words], input=stdin, env={**os.environ, **variables}, capture_output=True,
                          text=True, check=False, timeout=60)


def test_check_and_dump_without_a_file():
    done = raftd("-c", "/dev/null", "--check-config", RAFTD_NODE_ID="3", RAFTD_NODE_DATADIR="/d")
    assert (done.returncode, done.stderr) == (
        0, "RAFTD_NODE_DATADIR: warning: unknown variable, ignored; did you mean RAFTD_NODE_DATA_DIR?\n")
    dumped = raftd("-c", "/dev/null", "--dump-config", RAFTD_NODE_ID="3").stdout
    assert "# Source: RAFTD_NODE_ID\nid = 3\n" in dumped
    assert "\nid = 3\n" in raftd("-c", "/dev/stdin", "--dump-config", stdin=dumped, RAFTD_NODE_ID="4").stdout


def test_a_missing_certificate_names_its_variable():
    files = {f"RAFTD_TLS_{key}": "/nonexistent" for key in ("CERT", "KEY", "CA")}
    done = raftd("-c", "/dev/null", "--check-config", RAFTD_NODE_ID="1", RAFTD_CLUSTER_NAME="c", **files)
    assert done.returncode == EXIT_CONFIG and done.stderr.startswith("RAFTD_TLS_"), done.stderr


@pytest.mark.smoke
def test_a_reload_keeps_the_variables_and_the_text_of_a_pipe():
    with Cluster(1) as cluster:
        node = cluster[1]
        pipe = node.dir / "pipe"
        os.mkfifo(pipe)
        node.options["node.uri"] = "amqp://piped"
        node.extra = ["-c", pipe]
        node.env = {"RAFTD_STORAGE_STALL_TIMEOUT": "7s", "RAFTD_NODE_URI": "amqp://ignored"}
        node.start(wait=False)
        pipe.write_text(node.conf.read_text())
        node.wait_ready()
        assert node.ok("reload") == {"changed": [], "needs_restart": []}
        cluster.leader()
        assert "amqp://piped" in node.run("leader").stdout.decode()
