"""A variable that has no effect gets a warning."""
import os
import subprocess

import pytest
from harness import RAFTCTL, RAFTD


def run(*words: object, **variables: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run([str(word) for word in words], env={**os.environ, **variables}, text=True,
                          capture_output=True, timeout=30, check=False)


@pytest.mark.smoke
def test_the_file_hides_a_variable(tmp_path):
    conf = tmp_path / "raftd.conf"
    conf.write_text(f"[node]\nid = 1\ndata_dir = {tmp_path}/data\n[admin]\nsocket = {tmp_path}/a\n")
    for words in ((RAFTD, "-c", conf, "--check-config"), (RAFTCTL, "invite", "b", "127.0.0.2", "--config", conf)):
        same = run(*words, RAFTD_ADMIN_SOCKET=f"{tmp_path}/a")
        other = run(*words, RAFTD_ADMIN_SOCKET=f"{tmp_path}/b")
        assert f"RAFTD_ADMIN_SOCKET: warning: admin.socket: the variable is ignored, because {conf}:5" in other.stderr
        assert "warning" not in same.stderr
        assert (other.returncode, other.stdout) == (same.returncode, same.stdout)
