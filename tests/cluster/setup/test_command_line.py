"""The start of raftd: messages for a bad command line, and missing standard descriptors."""
import fcntl
import os
import pathlib
import re
import signal
import subprocess

import pytest
from admin_socket import AdminSocket
from harness import EXIT_CONFIG, EXIT_USAGE, RAFTCTL, RAFTD, timeout_for, wait_until

GOOD = """[node]
id = 1
listen = 127.0.0.1:17400
data_dir = {dir}/data
[admin]
socket = {dir}/raftd.sock
"""


@pytest.fixture
def conf(tmp_path):
    path = tmp_path / "raftd.conf"
    path.write_text(GOOD.format(dir=tmp_path))
    return path


def raftd(*words):
    return subprocess.run([RAFTD, *map(str, words)], capture_output=True, text=True, check=False,
                          timeout=60, stdin=subprocess.DEVNULL)


@pytest.mark.parametrize("words", [["--frobnicate"], ["-x"], ["-c"], ["--check-config=1"], ["extra"],
                                   ["-o", "bogus"]])
def test_messages_begin_with_the_name(words):
    """They do not begin with the path of the program."""
    done = raftd(*words)
    assert done.returncode == EXIT_USAGE
    assert done.stderr.startswith("raftd: ") and "/raftd" not in done.stderr


@pytest.mark.parametrize("option", ["bogus", "node.id", "=1", "node=1", "nodeid=1.5", "", "."])
def test_an_invalid_override(conf, option):
    done = raftd("-c", conf, "-o", option, "--check-config")
    assert done.returncode == EXIT_USAGE and done.stdout == ""
    assert f"raftd: -o {option}: expected SECTION.KEY=VALUE" in done.stderr


@pytest.mark.parametrize("words", [("-o", "uri=amqp://u:secret@h"), ("node.uri=amqp://u:secret@h",)])
def test_a_usage_error_repeats_no_password(conf, words):
    done = raftd("-c", conf, "--check-config", *words)
    assert done.returncode == EXIT_USAGE and "uri" in done.stderr and "secret" not in done.stderr


@pytest.mark.parametrize("word", [
    "amqp://u:hunter2@h", "amqp://u:hunter2@h?x=1", "u:hunter2@tcp(h)/db", "PASSWORD=hunter2",
    "--uri=amqp://u:hunter2@h", "--user=root:hunter2", "https://h/?key=hunter2", "raftd_invite_1hunter2",
    f"amqp://u:hunter2{'x' * 5000}@h"], ids=lambda word: word[:30])
def test_a_stray_argument_repeats_no_password(tmp_path, word):
    raftctl = [RAFTCTL, "--socket", tmp_path / "none"]
    for words in ([RAFTD, word], [RAFTD, "-o", word], [*raftctl, word], [*raftctl, "status", word],
                  [*raftctl, "--json", "is-leader", word], [*raftctl, "help", word], [*raftctl, "maintain", word],
                  [*raftctl, "status", f"--timeout={word}"], [*raftctl, "add-server", "4", word]):
        done = subprocess.run(words, capture_output=True, text=True, check=False, timeout=60)
        assert done.returncode and "hunter2" not in done.stdout + done.stderr, words


@pytest.mark.parametrize("option", ["node.id=x", "node.idd=1", "nodee.id=1", "node.id="])
def test_override_with_a_bad_value(conf, option):
    done = raftd("-c", conf, "-o", option, "--check-config")
    assert done.returncode == EXIT_CONFIG and option in done.stderr


def run_closed(closed, *command, timeout=60):
    """Run the program with these descriptors closed."""
    redirects = " ".join(f"{fd}>&-" for fd in closed)
    return subprocess.run(["sh", "-c", f'exec "$@" {redirects}', "sh", *map(str, command)],
                          capture_output=True, timeout=timeout, check=False)


def test_no_standard_output(conf):
    for words in (["--help"], ["--version"], ["-c", conf, "--check-config"], ["-c", conf, "--dump-config"]):
        assert run_closed([1], RAFTD, *words).returncode == 81, words


def descriptor(pid, fd):
    return os.readlink(f"/proc/{pid}/fd/{fd}")


@pytest.mark.parametrize("closed", [[0], [2], [1, 2], [0, 1, 2]])
def test_daemon_without_standard_descriptors(make_cluster, closed):
    """Sockets and databases would get the free numbers. Log lines must not be written into them."""
    node = make_cluster(1)[1]
    node.write_conf()
    command = ["sh", "-c", 'exec "$@" ' + " ".join(f"{fd}>&-" for fd in closed), "sh", RAFTD,
               "-c", node.conf]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                          stderr=subprocess.DEVNULL) as process:
        try:
            wait_until(lambda: node.ctl("is-leader").code == 0, 10, "it leads")
            assert [descriptor(process.pid, fd) for fd in (0, 1, 2)] == ["/dev/null"] * 3
        finally:
            process.terminate()
        assert process.wait(20) == 0


@pytest.mark.skipif(os.geteuid() != 0, reason="only root makes a process the first of a namespace")
@pytest.mark.parametrize("line,status", [("wait --for has-leader", 128 + signal.SIGTERM),
                                         ("exec true", 128 + signal.SIGTERM), ("follow --hook /bin/true", 0)])
def test_signals_end_the_first_process_of_a_container(make_cluster, line, status):
    """The kernel ignores signals to this process, unless it has a handler for them."""
    node = make_cluster(1)[1]
    command = node.command(*line.split(), timeout="60s", as_json=False)
    with subprocess.Popen(["unshare", "--pid", "--fork", "--kill-child", *command], stderr=subprocess.PIPE) as outer:
        children = pathlib.Path(f"/proc/{outer.pid}/task/{outer.pid}/children")
        first = int(wait_until(children.read_text, 10, "raftd runs"))
        state = pathlib.Path(f"/proc/{first}/status")
        wait_until(lambda: int(re.search(r"SigCgt:\t(\w+)", state.read_text())[1], 16) >> signal.SIGTERM - 1 & 1, 10,
                   "raftd has a handler")
        os.kill(first, signal.SIGTERM)
        assert outer.wait(timeout_for(10)) == status


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT, signal.SIGHUP])
def test_a_signal_during_the_start_of_follow_is_a_normal_stop(make_cluster, tmp_path, number):
    """A full pipe holds raftctl at its note about the empty directory, before its loop begins."""
    (tmp_path / "hooks").mkdir()
    command = make_cluster(1)[1].command("follow", "--hook", str(tmp_path / "hooks"), as_json=False)
    notes, stderr = os.pipe()
    os.write(stderr, bytes(fcntl.fcntl(stderr, fcntl.F_GETPIPE_SZ)))
    with subprocess.Popen(command, stderr=stderr) as process, open(notes, "rb") as pipe:
        os.close(stderr)
        waits_in = pathlib.Path(f"/proc/{process.pid}/syscall")
        wait_until(lambda: waits_in.read_text().split()[1:2] == ["0x2"], 10, "raftctl writes its note")
        process.send_signal(number)
        pipe.read()
        assert process.wait(timeout_for(10)) == 0


@pytest.mark.smoke
def test_version(single):
    node = single[1]
    version = node.status()["version"]
    assert node.run("version", text=True).stdout == f"raftctl {version}\nraftd {version}\n"
    assert node.ok("version") == {"raftctl": version, "raftd": version}
    node.stop()
    done = node.run("version", text=True)
    assert (done.returncode, done.stdout) == (0, f"raftctl {version}\n") and str(node.sock) in done.stderr
    assert node.ok("version") == {"raftctl": version, "raftd": None}


def test_raftd_flags_an_unknown_command(node):
    """raftctl decides by this field that raftd is too old for a command."""
    with AdminSocket(node.sock) as client:
        client.send(("no-such", {}))
        assert client.reply()[2] == {"unknown": True}
