"""A command in a message can be pasted into a shell, whatever names it contains."""
import re
import subprocess

import pytest
from exec_jobs import Exec
from harness import CALM, RAFTCTL, wait_until
from problems import await_problem
from viewing import SERVICE, noted

NAMES = ["db; touch FILE", "$(touch FILE)", "it's; touch FILE; '", "a\ntouch FILE", "100% \\ sure", "--help"]


def pasted(text, pattern, directory):
    """Gives the command in the text to bash. Returns the arguments that the program would get."""
    command = re.search(pattern, text, re.M)
    assert command, text
    stand_ins = "".join(f"{name}() {{ printf '%s\\0' \"$@\"; }}; " for name in ("raftctl", "chmod"))
    done = subprocess.run(["bash", "-c", stand_ins + command[1]], cwd=directory, capture_output=True, text=True,
                          timeout=60, check=False)
    assert not (directory / "FILE").exists() and not done.stderr, (command[1], done.stderr)
    return done.stdout.split("\0")[:-1]


def pause(node, name):
    noted(node, name, SERVICE, outside=True)
    wait_until(lambda: node.status()["abandoned_locks"], 30, "the lock has a note")
    return node.run("pause", "--stop", "--", name, text=True).stdout


@pytest.mark.parametrize("name", [pytest.param(NAMES[0], marks=pytest.mark.smoke), *NAMES[1:]])
def test_the_commands_for_a_paused_lock(make_cluster, tmp_path, name):
    cluster = make_cluster(2, options=CALM).formed()
    node, = cluster.others(cluster.leader())
    resume = ["resume", *(["--"] if name[0] == "-" else []), name]
    said = pause(node, name)
    await_problem(node, "lock_paused")
    assert pasted(node.run("status", text=True).stdout, r"run (raftctl resume .*)\.$", tmp_path) == resume
    assert pasted(said, r"with (raftctl resume .*)$", tmp_path) == resume
    assert pasted(node.run("locks", text=True).stderr, r"(raftctl resume .*) ends that", tmp_path) == resume
    history = node.run("history", "--lock", name, text=True).stderr
    assert pasted(history, r"(raftctl resume .*) ends that", tmp_path) == resume


@pytest.mark.smoke
def test_the_commands_for_a_job_and_a_standby(make_cluster, tmp_path):
    node, name = make_cluster(1).formed()[1], NAMES[0]
    node.run("once", name, "--every", "1h", "--", "false")
    advice = await_problem(node, "job_failed")["advice"]
    assert pasted(advice, r"run (raftctl once .*)\.$", tmp_path) == ["once", name, "--forget"]
    pause(node, name)
    with Exec(node, "true", lock=name) as job:
        job.said("ends that", 30)
        assert pasted(job.err, r"(raftctl resume .*) ends that", tmp_path) == ["resume", name]


def test_the_command_for_a_file(tmp_path):
    file = tmp_path / NAMES[2]
    file.touch()
    file.chmod(0o666)
    done = subprocess.run([RAFTCTL, "lock", "m", "--config", file, "--dry-run"], capture_output=True, text=True,
                          timeout=60, check=False)
    assert pasted(done.stderr, r"Run: (chmod .*)$", tmp_path) == ["go-w", str(file)]
