"""Before `maintain` touches a host, the installed programs have to accept raftd.conf and the services there."""
import os
import pwd
import shutil

import pytest
from exec_jobs import Exec
from harness import BUILD, RAFTCTL, RAFTD, wait_until
from maintenance import Command, environment, is_untouched, maintain

AT_ONCE = ("--wait-timeout", "0")
REFUSED = 125
USER = pwd.getpwuid(os.getuid()).pw_name


def show_unit(node, *words, pid=0, state="active", more=""):
    """Lets the node's systemctl show this unit after an unrelated one."""
    environment(node)
    start = f"{{ path={words[0]} ; argv[]={' '.join(map(str, words))} ; flags= ; start_time=[n/a] ; pid=0 }}"
    (node.dir / "fakes/services").write_text(
        "ExecStartEx={ path=/bin/false ; argv[]=/bin/false ; flags= ; pid=0 }\nId=other.service\nActiveState=active\n\n"
        f"MainPID={pid}\nExecStartEx={start}\nUser={USER}\nId=app.service\nActiveState={state}\n{more}\n")


def is_refused(node, words):
    """--force is for clusters with fewer than three voters, so it must not override the refusal."""
    refusal = maintain(node, "--force", *AT_ONCE, "--", "true").ends(REFUSED, words)
    assert "would not start" in refusal.text and is_untouched(node)
    return maintain(node, "--force", "--dry-run").ends(1, "would refuse: ")


def goes(node, *words):
    return maintain(node, "--force", *words, "--", "true").ends(0, "this member is back")


def install(program, place):
    """Replaces the file, as a package manager does."""
    place.parent.mkdir(parents=True, exist_ok=True)
    os.replace(shutil.copy(program, f"{place}.new"), place)


@pytest.mark.smoke
def test_a_lock_file_is_checked_if_its_unit_runs(node, tmp_path):
    file = tmp_path / "web.conf"
    file.write_text("notify = true\nttl = soon\n")
    words = (RAFTCTL, "-s", node.sock, "lock", "web", "--config", file)
    show_unit(node, *words, more="NeedDaemonReload=yes")
    assert "daemon-reload" in is_refused(node, f"app.service again: {file}:2").text
    goes(node, "--stop-services")
    show_unit(node, *words, state="inactive")
    goes(node)
    show_unit(node, *words)
    file.write_text("notify = true\n")
    goes(node)


@pytest.mark.parametrize("command", [("exec", "--name", "app"), ("lock", "app")], ids=lambda words: words[0])
def test_a_running_program_is_checked_with_the_variables_of_its_unit(node, tmp_path, command):
    """The line for sh is one word, which systemctl does not show."""
    words = (RAFTCTL, "-s", node.sock, *command, "--", "sh", "-c", "sleep 1d; systemctl start app")
    running = Command(node, *words[3:], variables={"RAFTCTL_UNSUPERVISED": "yes"})
    try:
        wait_until(lambda: os.readlink(f"/proc/{running.process.pid}/exe") == str(RAFTCTL.resolve()), 30, "it runs")
        (tmp_path / "a.env").write_text("# RAFTCTL_UNSUPERVISED=no\nOTHER='a\nb'\n RAFTCTL_UNSUPERVISED = \"yes\" \n")
        (tmp_path / "no.conf").write_text("RAFTCTL_UNSUPERVISED=no\n")
        override = 'Environment="A=b c" RAFTCTL_UNSUPERVISED=yes'
        for more, is_accepted in (("", False), (override, True),
                                  (f"EnvironmentFiles={tmp_path}/*.env (ignore_errors=no)", True),
                                  (f"{override}\nEnvironmentFiles={tmp_path}/no.conf (ignore_errors=no)", False)):
            show_unit(node, *words, pid=running.process.pid, more=more)
            answer = maintain(node, "--force", "--dry-run").ends(0 if is_accepted else 1)
            assert ("'systemctl start'" in answer.text) != is_accepted, answer.text
    finally:
        running.kill()


def test_raftd_is_checked_with_the_variables_of_its_unit(node):
    words = (RAFTD, "-c", node.conf)
    show_unit(node, *words, pid=node.process.pid, more="Environment=RAFTD_API_LISTEN=127.0.0.1:2379")
    is_refused(node, "RAFTD_API_OPEN=yes")
    show_unit(node, *words, pid=node.process.pid, more="Environment=RAFTD_API_LISTEN=127.0.0.1:2379 RAFTD_API_OPEN=yes")
    goes(node)


@pytest.mark.parametrize(("text", "more", "refusal"), [
    (b"RAFTD_LOG_LEVEL=loud\n", "", "RAFTD_LOG_LEVEL"),
    (b"RAFTD_LOG_LEVEL=loud\n", "AmbientCapabilities=cap_net_bind_service", "RAFTD_LOG_LEVEL"),
    (b"OWNER=O'Neill\nRAFTD_LOG_LEVEL=loud\n", "", "RAFTD_LOG_LEVEL"),
    (b"OWNER=Ren\xe9\n", "", "raftd.env is not UTF-8"),
    (None, "", "raftd.env is missing")], ids=["value", "port-53", "apostrophe", "latin-1", "missing"])
def test_a_mistake_in_the_environment_file_of_raftd_is_found(node, tmp_path, text, more, refusal):
    file = tmp_path / "raftd.env"
    if text:
        file.write_bytes(text)
    show_unit(node, RAFTD, "-c", node.conf, pid=node.process.pid,
              more=f"EnvironmentFiles={file} (ignore_errors=no)\n{more}")
    is_refused(node, refusal)
    file.write_bytes(b"# Ren\xe9\nRAFTD_LOG_LEVEL='info'\n")
    maintain(node, "--force", "--dry-run").ends()


@pytest.mark.parametrize("line", ["RAFTD_DNS_LISTEN=192.0.2.1:5353", "RAFTD_DNS_LISTN={address}"])
def test_a_changed_variable_that_raftd_cannot_check_keeps_maintain_waiting(trio, tmp_path, line):
    """The installed raftd accepts both lines. But this host does not have the address, and the name is misspelt."""
    node, file = trio.others(trio.leader())[0], tmp_path / "raftd.env"
    address = f"{trio.address}:{trio.new_ports(1)[0]}"
    node.env = {"RAFTD_DNS_LISTEN": address}
    node.restart()
    show_unit(node, RAFTD, "-c", node.conf, pid=node.process.pid, more=f"EnvironmentFiles={file} (ignore_errors=no)")
    file.write_text(f"RAFTD_DNS_LISTEN={address}\nRAFTD_LOG_LEVEL=debug\n")
    maintain(node, "--", "true").ends(0, "this member is back")
    file.write_text(line.format(address=address) + "\n")
    wait_until(lambda: "RAFTD_DNS_LISTEN has changed" in maintain(node, "--dry-run").ends(1).text, 30, "it would wait")


def test_an_optional_environment_file_may_be_missing(node, tmp_path):
    show_unit(node, RAFTD, "-c", node.conf, pid=node.process.pid,
              more=f"EnvironmentFiles={tmp_path}/raftd.env (ignore_errors=yes)")
    maintain(node, "--force", "--dry-run").ends()


@pytest.mark.skipif(os.getuid() != 0, reason="needs root")
def test_the_program_of_another_user_does_not_run_as_root(node, tmp_path):
    show_unit(node, "/proc/self/cwd/raftd", more=f"User=nobody\nWorkingDirectory={tmp_path}")
    tmp_path.chmod(0o755)
    (tmp_path / "raftd").write_text(
        '#!/bin/sh\necho "no warning: the user is $(id -un), '
        'and the variable ${RAFTCTL_MAINTAIN_DIR-is unset}"\nexit 78\n')
    (tmp_path / "raftd").chmod(0o755)
    is_refused(node, "the user is nobody, and the variable is unset")


@pytest.mark.upgrade
def test_the_installed_raftd_is_asked_while_the_previous_release_runs(make_cluster, old, tmp_path):
    """There is no systemd, so the file of the running process is checked."""
    cluster = make_cluster(1, api=True)
    node, program = cluster[1], RAFTD.relative_to(BUILD)
    for each in program, RAFTCTL.relative_to(BUILD):
        install(old / each, tmp_path / each)
    node.build = tmp_path
    cluster.formed()
    accepted = node.conf.read_text()
    node.conf.write_text("".join(line for line in accepted.splitlines(True) if not line.startswith(("open", "allow"))))
    goes(node)
    install(RAFTD, tmp_path / program)
    is_refused(node, "open = yes")
    node.conf.write_text(accepted)
    goes(node)


@pytest.mark.upgrade
def test_the_way_back_is_open(node, old):
    """The installed raftctl is that of the previous release."""
    installed = old / RAFTCTL.relative_to(BUILD)
    with Exec(node, "sleep", "1d") as job:
        job.running()
        show_unit(node, installed, "-s", node.sock, "exec", "sleep", "1d")
        maintain(node, "--force", "--dry-run").ends()
