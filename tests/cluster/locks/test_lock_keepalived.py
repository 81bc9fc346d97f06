"""What raftctl lock has in common with keepalived: several addresses and --notify. Also its warnings."""
import itertools
import os
import pathlib
import signal

import pytest
from exec_jobs import FAILED, comm, processes
from harness import wait_until
from lan import INDEXES, ip
from sites import ADDRESS, QUICK, V4, V6, stays_true

OTHER = "10.1.0.100"
ALL = (V4, V6, OTHER)


# ---- Several addresses ----

def with_three_addresses(site, number):
    site.hosts[number].plug("back", f"back{number}", 2 * INDEXES + number)
    return site.file(number, f"address = {V4}", f"address = {V6}/64%eth{number}", f"address = {OTHER}/24%back")


def until_all_on(site, number):
    for address in ALL:
        site.until_on(number, address)


def test_all_addresses_move_together(site):
    options = {number: with_three_addresses(site, number) for number in (1, 2)}
    first, second = (site.enter(number, *options[number]) for number in (1, 2))
    until_all_on(site, 1)
    first.said(f"holding {OTHER}/24 on back")
    assert "other addresses" not in second.err
    site.node.ok("step-down", "--lock", "m")
    until_all_on(site, 2)
    site.until_line(2, 1)
    second.signal(signal.SIGKILL)
    until_all_on(site, 1)

    ip("link set back2 down")
    site.start(2, *options[2]).said("waiting outside the queue: the interface back has no carrier")
    ip("link set back1 down")
    first.said("waiting outside the queue: the interface back has no carrier")
    site.until_line()
    assert [site.owners(address) for address in ALL] == [([1, 2, 1], None)] * 3
    ip("link set back2 up")
    until_all_on(site, 2)
    numbers = [number for address, number, _ in site.changes if address in ALL]
    assert sum(a != b for a, b in itertools.pairwise(numbers)) == 3, "two hosts had addresses at once"


def test_no_address_is_added_if_one_is_taken(site):
    taken = f"{V6}/64 dev eth3"
    ip(f"address add {taken} nodad", site.hosts[3].inside)
    job = site.start(1, *with_three_addresses(site, 1))
    job.said(f"has {V6} on the network of eth1", 30)
    assert not site.stays(V4) and not site.stays(OTHER)
    ip(f"address del {taken}", site.hosts[3].inside)
    until_all_on(site, 1)


# ---- --notify ----

class Log:
    def __init__(self, site):
        self.path = site.cluster.dir / "roles"
        self.path.touch()

    def until(self, *lines):
        wait_until(lambda: len(self.path.read_text().splitlines()) >= len(lines), 30, f"--notify has got {lines}")
        assert tuple(self.path.read_text().splitlines()) == lines


def test_notify_gets_each_role_in_order(site):
    log, roles = Log(site), []
    script = site.cluster.dir / "my script"
    script.write_text(f'#!/bin/sh\necho "$*" >> {log.path}\n')
    script.chmod(0o755)

    def then(*more):
        roles.extend(f"first INSTANCE m {role}" for role in more)
        log.until(*roles)

    site.set_broken(1)
    job = site.start(1, *site.file(1, f"address = {V4}", f"notify = '{script}' first # it's a comment",
                                   f"ready = {site.script(1)}", "check-interval = 50ms"))
    then("FAULT")
    site.set_broken(1, False)
    then("BACKUP", "MASTER")
    other = site.enter(2, *ADDRESS)
    site.node.ok("step-down", "--lock", "m")
    then("BACKUP")
    site.until_line(2, 1)
    site.set_broken(1)
    then("FAULT")
    site.set_broken(1, False)
    then("BACKUP")
    other.signal(signal.SIGTERM)
    then("MASTER")
    job.signal(signal.SIGKILL)
    then("BACKUP")
    wait_until(lambda: not processes(job), 10, "nothing is left")


@pytest.mark.smoke
def test_master_and_backup_enclose_the_address(site):
    log = Log(site)
    job = site.enter(1, *ADDRESS, "--notify", f"echo $3 $(ip address | grep -c {V4}/) >> {log.path}; exit 3")
    wait_until(lambda: "MASTER" in log.path.read_text(), 30, "it is the master")
    job.signal(signal.SIGTERM)
    assert job.wait() == 0 and log.path.read_text().splitlines()[1:] == ["MASTER 1", "BACKUP 0"]
    assert "--notify for MASTER failed: exit status 3" in job.err


def test_a_notify_that_hangs_delays_no_fail_over_and_skips_old_roles(site):
    log, go = Log(site), site.cluster.dir / "go"
    options = site.file(1, f"address = {V4}", "ttl = 5s", "notify-timeout = 5m",
                        f"notify = echo $3 >> {log.path}; test -p {go} && read x < {go}")
    os.mkfifo(go)
    job = site.enter(1, *options)
    log.until("BACKUP")
    site.enter(2, *site.file(2, f"address = {V4}"))
    site.until_line(1, 2)
    site.node.ok("evict", "m")
    site.until_line(2, 1)
    site.node.ok("step-down", "--lock", "m")
    site.until_line(1, 2)
    stays_true(lambda: site.owners() == ([1, 2, 1], 1), 1, "the script is slow")
    with go.open("w"):
        go.unlink()
    log.until("BACKUP", "MASTER")
    job.signal(signal.SIGTERM)
    assert job.wait() == 0
    log.until("BACKUP", "MASTER", "BACKUP")


def test_notify_keeps_its_order_after_raftctl_was_killed(site):
    log, go = Log(site), site.cluster.dir / "go"
    os.mkfifo(go)
    job = site.enter(1, *site.file(1, f"address = {V4}",
                                   f"notify = test $3 = MASTER && read x < {go}; echo $3 >> {log.path}"))
    with go.open("w"):  # returns when the script for MASTER runs
        job.signal(signal.SIGKILL)
        wait_until(lambda: site.node.ctl("holder", "m").code, 30, "the guardian has released the lock")
        stays_true(lambda: log.path.read_text().split() == ["BACKUP"], 1, "the next script waits")
    log.until("BACKUP", "MASTER", "BACKUP")


def test_an_exit_says_that_it_waits_for_notify(site):
    go = site.cluster.dir / "go"
    os.mkfifo(go)
    job = site.enter(1, *site.file(1, f"address = {V4}", f"notify = test $3 != MASTER || read x < {go}",
                                   "notify-timeout = 0s"))
    with go.open("w") as script:
        job.signal(signal.SIGTERM)
        job.said("for --notify to end", 30)
        print(file=script)
    assert job.wait() == 0


def test_a_daemon_of_notify_is_reaped(site):
    job = site.enter(1, *ADDRESS, "--notify", "test $3 != MASTER || sleep 1d &")
    (daemon,) = wait_until(lambda: [pid for pid in processes(job) if comm(pid) == "sleep"], 30, "it runs")
    os.kill(daemon, signal.SIGKILL)
    wait_until(lambda: not pathlib.Path(f"/proc/{daemon}").exists(), 10, "it is no zombie")


# ---- Before the line ----

def test_contestants_that_differ_get_a_warning(site):
    site.enter(1, *ADDRESS, "--address", V6)
    assert "other addresses" not in site.enter(2, "--address", f"{V6}%eth2", "--address", V4).err
    assert site.enter(3, *ADDRESS).err.count("the holder has other addresses or units than this host") == 1


def test_a_dry_run_takes_nothing_and_runs_nothing(site):
    ran, revision = site.cluster.dir / "ran", site.node.status()["revision"]
    scripts = [f"{key} = touch {ran}" for key in ("check", "ready", "notify")]
    job = site.start(1, "--dry-run", *QUICK, *site.file(1, f"address = {V4}", f"address = {V6}", *scripts))
    assert job.wait() == 0 and job.out.endswith("host1.conf is valid: 2 addresses, 0 units\n")
    for address, says in {f"{V6}%eth7": f"no interface 'eth7' for {V6}", f"{V4}/24": "is given twice",
                          f"{V6}%": "or 10.0.0.100/24%eth0", "10.0.0.1": "or stop keepalived"}.items():
        job = site.start(1, "--dry-run", *site.file(1, f"address = {V4}", f"address = {address}"))
        assert job.wait() == FAILED and "host1.conf:2: " in job.err and says in job.err
    assert not ran.exists() and not site.stays() and site.node.status()["revision"] == revision
