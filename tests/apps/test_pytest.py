"""What conftest.py does for each test: its time limit, and a machine without an installed raftd."""
import os
import re
import shutil
import subprocess
import sys

import pytest
from harness import ROOT

HANGS = """
import subprocess, time, pytest

@pytest.fixture
def slow_clean_up():
    yield
    time.sleep(1000)

@pytest.mark.time_limit(1)
def test_hangs(slow_clean_up):
    with subprocess.Popen(["setpriv", "--pdeathsig", "KILL", "sleep", "1000"]):
        time.sleep(1000)

def test_follows():
    pass
"""
GATE = "/etc/systemd/system.attached/db.service.d/zz-raftd-lock@m.conf"


def run(directory, text, *options, prefix=()):
    (directory / "test_it.py").write_text(text)
    shutil.copy(ROOT / "tests/conftest.py", directory)
    return subprocess.run([*prefix, sys.executable, "-m", "pytest", "-c", ROOT / "tests/pytest.ini", *options, "-p",
                           "no:cacheprovider", directory], capture_output=True, text=True, check=False)


def test_a_test_that_hangs_fails_with_its_name(tmp_path):
    said = run(tmp_path, HANGS).stdout
    assert "::test_hangs has not ended within " in said and "1 failed, 1 passed, 1 error" in said, said


def test_a_test_that_hangs_outside_the_main_thread_fails_with_its_name(tmp_path):
    said = run(tmp_path, HANGS + "import threading\nthreading.main_thread = lambda: None\n", "-n1").stdout
    assert re.search("crashed while running .*::test_hangs", said) and "1 failed, 1 passed" in said, said


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can mount")
def test_a_gate_of_this_machine_is_hidden_only_from_the_tests(tmp_path):
    script = f"""mount -t tmpfs tmpfs /etc/systemd && mount --make-shared /etc/systemd && install -D /dev/null {GATE} &&
                 "$@" && test -e {GATE}"""
    done = run(tmp_path, f"import os\ndef test_it():\n    assert not os.path.exists('{GATE}')\n",
               "-n1", prefix=["unshare", "--mount", "sh", "-c", script, "sh"])
    assert done.returncode == 0, done
