"""The usual scripts of keepalived under raftctl lock: checks that start daemons or search for processes."""
import os
import pathlib
import shutil
import signal
import subprocess
import uuid

import pytest
from exec_jobs import FAILED, Exec, comm, processes
from harness import RAFTCTL, wait_until
from lock_jobs import LONG, finish, holding
from sites import V4

OFTEN = ("check-interval = 50ms", "check-timeout = 1h")


class Daemon:
    """A copy of sleep with a name of its own, and a count of the runs of a script."""

    def __init__(self, directory):
        self.name = f"d{uuid.uuid4().hex[:12]}"
        self.path, self.runs = directory / self.name, directory / "runs"
        shutil.copy(shutil.which("sleep"), self.path)
        self.runs.touch()

    def check(self, start):
        return f"echo >> {self.runs}; ps -C {self.name} || {{ {start.replace('DAEMON', f'{self.path} 1d')} }}"

    def pids(self, job):
        return [pid for pid in processes(job) if comm(pid) == self.name]

    def await_runs(self, count=4):
        wanted = self.runs.stat().st_size + count
        wait_until(lambda: self.runs.stat().st_size >= wanted, 30, "more checks have run")

    def stays(self, job):
        pid = wait_until(lambda: self.pids(job), 30, "the daemon runs")[0]
        self.await_runs()
        assert pid in self.pids(job)
        return pid


@pytest.fixture
def daemon(tmp_path):
    return Daemon(tmp_path)


def contend(site, *lines):
    return site.enter(1, *site.file(1, f"address = {V4}", *lines))


# ---- A script that starts a daemon ----

@pytest.mark.smoke
def test_a_daemon_outlasts_moves_and_is_started_again(site, daemon):
    job = contend(site, *OFTEN, f"check = {daemon.check('setsid -f DAEMON;')}")
    site.until_on(1)
    pid = daemon.stays(job)
    job.said(f"the check has started {daemon.name}, which keeps running")
    site.enter(2, *site.file(2, f"address = {V4}"))
    for line in ((2, 1), (1, 2)):
        site.node.ok("step-down", "--lock", "m")
        site.until_line(*line)
        site.until_on(line[0])
        daemon.await_runs()
        assert pid in daemon.pids(job)
        for each in daemon.pids(job):
            os.kill(each, signal.SIGKILL)
        wait_until(lambda: not pathlib.Path(f"/proc/{pid}").exists(), 30, "it is no zombie")  # noqa: B023
        pid = daemon.stays(job)


@pytest.mark.parametrize("key, start, timeout", [("ready", "setsid -f DAEMON;", "1h"),
                                                 ("check", "nohup DAEMON &", "1h"),
                                                 ("check", "setsid -f DAEMON; sleep 1d;", "500ms")])
def test_other_ways_to_start_a_daemon(site, daemon, key, start, timeout):
    """On a standby, because --ready runs only there."""
    site.enter(2, *site.file(2, f"address = {V4}"))
    job = contend(site, OFTEN[0], f"check-timeout = {timeout}", f"{key} = {daemon.check(start)}")
    daemon.stays(job)
    wait_until(lambda: "sleep" not in map(comm, processes(job)), 30, "the check that hangs is killed")


def test_a_daemon_may_write_after_the_end_of_raftctl(site, daemon, tmp_path):
    go, done = tmp_path / "go", tmp_path / "done"
    start = f"setsid -f sh -c 'DAEMON & until [ -e {go} ]; do sleep 0.02; done; seq 100000 && touch {done}';"
    job = contend(site, *OFTEN, f"check = {daemon.check(start)}")
    daemon.stays(job)
    job.signal(signal.SIGTERM)
    assert job.wait() == 0
    go.touch()
    wait_until(done.exists, 30, "the daemon has written more than a pipe holds")


def test_leftovers_do_not_pile_up(site, daemon):
    job = contend(site, *OFTEN, f"check = echo >> {daemon.runs}; {daemon.path} 1d & (sleep 1d; true) & true")
    job.said(f"the check has started {daemon.name}, which raftctl has killed, because many", 30)
    job.said("a subshell, which raftctl has killed")
    daemon.await_runs(20)
    assert len(daemon.pids(job)) <= 2 * 8 + 1, "of the standby, of the holder, and of the check that runs"
    wait_until(lambda: [*map(comm, processes(job))].count("sleep") <= 1, 30, "the subshells are killed")


def test_no_daemon_stays_beside_a_program(node, start, daemon):
    check = daemon.check("setsid -f DAEMON; sleep 0.2;")
    job = holding(start(node, *LONG, "--check-interval", "50ms", "--check", check))
    job.said(f"the check has started {daemon.name}, which raftctl has killed", 30)
    daemon.await_runs()
    finish(job)
    assert job.err.count(f"has started {daemon.name}") == 1
    wait_until(lambda: not processes(job), 10, "nothing is left")


# ---- A script that searches for a process ----

@pytest.mark.parametrize("search", ["pgrep -f {}", "pkill -0 -f {} || exit 1"])
def test_a_search_does_not_find_the_shell_of_the_check(site, daemon, search):
    job = site.start(1, *site.file(1, f"address = {V4}", *OFTEN, f"ready = {search.format(daemon.name)}"))
    job.said("--ready fails: exit status 1")


FINDS = ["pgrep -f webd", "/usr/bin/pgrep -fl 'web' >/dev/null 2>&1", "pkill -0 -f webd", "pgrep --full -u root webd",
         "ps aux | grep -v grep | grep -q webd", "ps -ef|grep '[w]ebd'", 'test "$(ps -eo args | grep -ci WEBD)" -gt 1',
         "n=`ps -ef | grep webd | grep -v grep | wc -l`; [ $n -gt 0 ]", "test -n `pgrep -f webd`",
         "pgrep -f webd 2>/dev/null", "ps aux 2>&1 | grep '[w]ebd'"]
STOPS = ["pidof webd || killall keepalived", "pidof webd || systemctl stop keepalived.service",
         "pidof webd || /etc/init.d/keepalived stop"]
FINDS_GREP = ["ps aux | grep -q nginx", "ps aux | grep webd | grep -v raftctl", "ps -ef | grep nginx >/dev/null"]
HARMLESS = ["ps aux | grep '[n]ginx'", "ps aux | grep nginx | grep -v grep", "ps aux | grep -v grep | grep nginx",
            "test $(ps aux | grep -c nginx) -gt 1", "test $(ps aux | grep nginx | wc -l) -gt 1",
            "pgrep webd", "pgrep -f /usr/sbin/webd", "pgrep -f '^webd'", "pgrep -xf webd", "ps -e | grep webd",
            "ps -fC webd | grep webd", "ps ax | grep webd | grep master",
            "killall -0 webd", "true # pgrep -f webd", "ps aux >/dev/null; grep webd /dev/null", "pgrep -f '('",
            "killall -0 keepalived", "echo stop keepalived", "cat /dev/zero /bin/sh /", "pgrep -u nobody -f webd",
            r'ps aux | grep "web\.py"', 'pgrep -f "web${SUFFIX}"', "test -n '$(pgrep -f webd)'",
            "pgrep -Af webd", "pgrep -P 1 -f webd", "pgrep -F /run/webd.pid -f webd", "ps aux | grep webd >>/log",
            "pidof webd || { systemctl stop keepalived; exit 1; }", "case $1 in stop) pkill -f webd ;; esac"]
OVERRIDE = "add --unsupervised or set RAFTCTL_UNSUPERVISED=yes"


def dry_run(*words):
    return subprocess.run([RAFTCTL, "-s", "/no/raftd", "--timeout", "1ms", "lock", "--dry-run", *words],
                          capture_output=True, text=True, timeout=60, check=False)


@pytest.mark.parametrize("in_script", [False, True])
def test_a_dry_run_refuses_checks_that_always_pass(tmp_path, in_script):
    file, script = tmp_path / "lock.conf", tmp_path / "alive.sh"
    file.touch(0o644)
    script.touch(0o755)
    for line in FINDS + FINDS_GREP + STOPS + HARMLESS:
        script.write_text(f"#!/bin/sh\n# it's a check\n{line}\n")
        file.write_text(f"notify = true\ncheck = {script if in_script else line}\n")
        done = dry_run("webd", "--config", file)
        assert done.returncode == (0 if line in HARMLESS else FAILED), (line, done.stderr)
        assert (f"{file}:2: check: " in done.stderr and OVERRIDE in done.stderr) == (line not in HARMLESS), line
        assert ("finds raftctl's own: raftctl lock webd" in done.stderr) == (line in FINDS), line
        assert ("its own grep" in done.stderr) == (line in FINDS_GREP), line
        assert ("stops keepalived" in done.stderr) == (line in STOPS), line


def test_a_dry_run_refuses_a_check_in_the_background():
    lacks_operator = subprocess.run(["/bin/sh", "-c", "false &>/dev/null"], check=False).returncode == 0
    for line, is_refused in (("false &", True), ("pidof webd || sleep 1 & # start it", True),
                             ("false &>/dev/null || exit 1", lacks_operator), ("sleep 1 & false", False),
                             ("false || exit 1; sleep 1 &", False), ("sleep 1 &>/dev/null; false", False),
                             ("false 2>&1", False), ("test a = '&'", False)):
        for key in ("--check", "--ready"):
            done = dry_run("m", key, line, "--", "true")
            assert done.returncode == (FAILED if is_refused else 0), (line, done.stderr)
            assert ("in the background" in done.stderr) == is_refused, line


def test_the_data_file_of_a_check_is_not_read(node, tmp_path):
    """It may be on a disk that hangs. The time of its last access would show a read."""
    probe = tmp_path / "probe"
    probe.write_text("\n")
    os.utime(probe, (1, 2))
    done = node.run("lock", "m", "--dry-run", "--check", f"echo >>{probe} && sync {probe}", "--", "true", text=True)
    assert (done.returncode, probe.stat().st_atime) == (0, 1), done.stderr


@pytest.mark.parametrize("lock", ["m", None])
def test_the_start_refuses_a_search_that_finds_raftctl(node, lock):
    check = ("--check", "pgrep -f other")
    with Exec(node, "sh", "-c", "exit 3", lock=lock, options=check) as job:
        assert job.wait() == FAILED and "--check: it searches command lines" in job.err
    with Exec(node, "sh", "-c", "exit 3", lock=lock, options=check, env={"RAFTCTL_UNSUPERVISED": "yes"}) as job:
        assert job.wait() == 3 and "searches" not in job.err


# ---- notify-timeout ----

def test_notify_is_ended_after_its_timeout(site):
    job = contend(site, "notify = test $3 != MASTER || sleep 1d", "notify-timeout = 200ms")
    job.said("--notify for MASTER was ended after 200ms", 20)
    job = site.start(2, *site.file(2, f"address = {V4}", "notify-timeout = 1m"))
    assert job.wait() == FAILED and "host2.conf:2: " in job.err and "no effect without" in job.err


@pytest.mark.slow
def test_notify_may_run_for_longer_than_30_s(site, tmp_path):
    log = tmp_path / "log"
    log.touch()
    job = contend(site, f"notify = echo $3 >> {log}; if grep -q MASTER {log}; then "
                        f"case $3 in MASTER) sleep 33 ;; *) sleep 7 ;; esac; echo done >> {log}; fi",
                  "notify-timeout = 5m")
    wait_until(lambda: "done" in log.read_text(), 60, "the script has ended by itself")
    job.signal(signal.SIGTERM)
    assert job.wait(60) == 0 and log.read_text().split()[-4:] == ["MASTER", "done", "BACKUP", "done"]


# ---- The warnings at a start ----

@pytest.mark.skipif(not os.access("/dev/fuse", os.W_OK), reason="it mounts a file system without a server")
def test_a_script_on_a_mount_that_hangs_does_not_prevent_the_start(node, start, tmp_path):
    dead = tmp_path / "dead"
    dead.mkdir()
    options = "fd=9,rootmode=40000,user_id=0,group_id=0"
    mount = f'exec 9<>/dev/fuse && mount -i -t fuse -o {options} none {dead} && exec "$@"'
    job = start(node, *LONG, "--notify", f"{dead}/notify", prefix=("unshare", "--mount", "sh", "-c", mount, "sh"))
    wait_until(lambda: "sleep" in (comm(each.pid) for each in job.commands()), 30, "the program runs")
