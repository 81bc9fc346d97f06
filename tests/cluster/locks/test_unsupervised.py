"""`lock` and `exec` refuse a command whose work they could not stop. No test here runs the real programs."""
import os
import shlex
import subprocess

import pytest
from exec_jobs import FAILED, Exec
from harness import RAFTCTL
from needs import needs_namespaces
from nobody import as_nobody

OVERRIDE = "add --unsupervised or set RAFTCTL_UNSUPERVISED=yes"
SERVICE = ("--check", "true")
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")

ALWAYS_REFUSED = [
    "systemctl start s", "/bin/systemctl --user -q start s", "systemctl -M box start s", "systemctl enable --now s",
    "service s start", "invoke-rc.d s start", "/etc/init.d/s start", "supervisorctl -c x.conf start s",
    "virsh -c qemu:///system start vm", "systemd-run app", "systemd-run -u app --wait app",
    "docker run --rm db", "docker -H unix:///x container run db", "docker start -a db", "docker compose -f x.yml up",
    "docker-compose --file x.yml up", "podman run db", "nerdctl run db",
    "env A=1 nice -n 5 timeout -k 1 1h docker run db", "setpriv --reuid 7 --init-groups docker run db",
    "flock /x -c 'docker run db'", "sudo -u other systemctl start s", "su - app -c 'podman run db'",
    "sh -c 'cd /; docker run db'", "bash -euo pipefail -c 'A=1 exec docker run db >log'",
    "sh -c 'systemctl start s; sleep 1d'", "sh -c 'id=$(docker run -d db); docker wait $id'",
    "sh -c 'if true; then systemctl start s; fi'", "sh -c 'systemctl stop other; systemctl start s'",
    """sh -c 'sh -c "systemctl start s"'"""]
ALWAYS_ACCEPTED = [
    "systemctl try-restart y", "systemctl reload y", "systemctl status start", "systemctl enable y",
    "docker pull db", "docker compose pull", "docker logs run",
    "echo docker run", "app --engine docker run",
    "nice app docker run", "setpriv --reuid=7 app", "ssh -N -L 80:db:80 host", "ssh -R 80:db:80 host sleep 1d",
    "sh -c 'echo systemctl start s # docker run'", "sh -c 'command -v sudo'", "sh script docker run",
    "sh -c 'systemd-run ./upload; ./rebuild'", "sh -c 'ssh host prepare; exec app'", "sh -c 'app || sudo alarm'",
    "sh -c 'sudo prepare && app'", "sudo systemctl reload y", "sudo sh -c 'cd /; systemctl reload y'",
    "sh -c 'cat <<END\nsystemctl start s\nEND'", "sh -c ''", "sh -c", "env", "sudo", "systemctl"]
ONLY_FOR_JOBS = ["ssh -p 22 host app", "docker exec db app", "kubectl -n x exec pod -- app",
                 "systemctl restart y", "service y restart", "docker restart db", "sudo systemctl restart y",
                 "sh -c 'systemctl restart y; exec sleep 1d'",
                 "sh -c 'systemctl stop y; backup; systemctl start y'", "sh -c 'docker stop db; docker start -a db'"]
ONLY_FOR_ROOT = ["sudo -u other app", "sudo app", "doas -u other app", "pkexec app", "su other -c app",
                 "nice sudo -n app", "sh -c 'cd /; sudo app 2>&1 | logger'", "sh -c 'prepare; exec sudo app'",
                 "sh -c 'while true; do sudo app; sleep 1; done'"]


def is_refused(line, *options, prefix=(), env=None):
    done = subprocess.run([*prefix, RAFTCTL, "-s", "/no/raftd", "--timeout", "1ms", "lock", "m", "--dry-run", *options,
                           "--", *shlex.split(line)], env={**os.environ, **(env or {})}, capture_output=True, text=True,
                          timeout=60, check=False)
    assert (done.returncode, OVERRIDE in done.stderr) in ((0, False), (FAILED, True)), (line, done.stderr)
    assert done.returncode or not done.stderr, (line, done.stderr)
    return done.returncode != 0


@pytest.fixture(name="stand_ins")
def _stand_ins(tmp_path):
    """The environment in which these programs only exit with 3."""
    for name in ("systemctl", "docker"):
        (tmp_path / name).write_text("#!/bin/sh\nexit 3\n")
        (tmp_path / name).chmod(0o755)
    return {"PATH": f"{tmp_path}:{os.environ['PATH']}"}


@pytest.mark.smoke
@pytest.mark.parametrize("lock", ["m", None])
@pytest.mark.parametrize("command", [("systemctl", "start", "s"), ("docker", "run", "db")], ids=" ".join)
def test_the_start_is_refused_without_an_override(make_cluster, stand_ins, lock, command):
    node = make_cluster(1).formed()[1]
    with Exec(node, *command, lock=lock, env=stand_ins) as job:
        assert job.wait() == FAILED and f"'{command[0]} {command[1]}'" in job.err and OVERRIDE in job.err
    for options, env in ((["--unsupervised"], {}), ([], {"RAFTCTL_UNSUPERVISED": "yes"})):
        with Exec(node, *command, lock=lock, options=options, env={**stand_ins, **env}) as job:
            assert job.wait() == 3 and "cannot stop" not in job.err


def test_once_runs_any_command(make_cluster, stand_ins, monkeypatch):
    monkeypatch.setenv("PATH", stand_ins["PATH"])
    assert make_cluster(1).formed()[1].run("once", "d", "--every", "1h", "--", "docker", "run", "db").returncode == 3


def test_a_command_that_hands_its_work_to_a_daemon_is_refused():
    assert [line for line in ALWAYS_REFUSED if not is_refused(line)] == []
    assert is_refused("docker run db", env={"RAFTCTL_UNSUPERVISED": "no"})


def test_other_commands_are_accepted():
    prefix = as_nobody() if os.geteuid() == 0 else ()
    assert [line for line in ALWAYS_ACCEPTED if is_refused(line, *SERVICE, prefix=prefix)] == []


def test_some_commands_are_refused_only_for_a_service():
    assert [line for line in ONLY_FOR_JOBS if is_refused(line) or not is_refused(line, *SERVICE)] == []


@needs_root
def test_only_root_may_change_the_user(make_cluster):
    assert [line for line in ONLY_FOR_ROOT if is_refused(line) or not is_refused(line, prefix=as_nobody())] == []
    with Exec(make_cluster(1).formed()[1], "sudo", "-u", "other", "app", prefix=as_nobody()) as job:
        assert job.wait() == FAILED and "setpriv" in job.err


@needs_namespaces
def test_a_service_may_not_leave_its_control_group():
    def host(directory):
        return ["unshare", "-m", "sh", "-c", f'mount -t tmpfs none /run && mkdir -p {directory} && exec "$@"', "sh"]

    for line in ("su app -c app", "runuser -l app -c app", "systemd-run --scope app"):
        assert is_refused(line, *SERVICE, prefix=host("/run/systemd/system")), line
        assert not is_refused(line, prefix=host("/run/systemd/system")), line
        assert not is_refused(line, *SERVICE, prefix=host("/run/other")), line
    for line in ("runuser -u app -- app -l", "sudo -u app app"):
        assert not is_refused(line, *SERVICE, prefix=host("/run/systemd/system")), line
