"""raftctl lock --reload, and a file with a mistake. The hosts are those of test_lock_units.py."""
import contextlib
import json
import os
import signal
import socket

import pytest
from exec_jobs import FAILED
from harness import wait_until
from needs import needs_cgroups, needs_namespaces

pytestmark = [needs_namespaces, needs_cgroups]

FILE = "unit = db.service\nttl = 1h\n"


def pair(hosts, text=FILE):
    for host in hosts:
        host.write(text)
    first = hosts[0].serve()
    first.said("the lock is acquired with fence", 30)
    second = hosts[1].serve()
    second.said("waiting until the lock is acquired", 30)
    return first, second


def apply(host, text):
    host.write(text)
    done = host.reload()
    assert done.returncode == 0, done.stderr
    return done.stdout


def refuse(host, text):
    host.write(text)
    done = host.reload()
    assert done.returncode == FAILED and "has changed nothing" in done.stderr, done
    return done.stderr


def fence(host):
    return host.node.ok("holder", "m")["fence"]


def places(host):
    return [key["create_revision"] for key in host.node.ok("list", "m/")["kvs"]]


def await_in_locks(host, words, is_there=True):
    wait_until(lambda: (words in json.dumps(host.node.ok("locks"))) == is_there, 30, f"locks: {words}, {is_there}")


def await_state(host, state):
    wait_until(lambda: host.node.ctl("is-leader", "--lock", "m").obj["state"] == state, 30, f"the lock is {state}")


def await_lines(path, lines):
    wait_until(lambda: path.exists() and path.read_text().splitlines()[-len(lines):] == lines, 30, f"{path}: {lines}")


def stay_outside(host):
    assert host.serve().wait() == FAILED
    host.clean_up()
    job = host.serve()
    job.said("waiting outside the queue", 30)
    return job


def test_a_reload_warns_and_applies(hosts):
    first, _ = pair(hosts)
    said = apply(hosts[0], FILE + "notify = /no/such.sh\nprefer = wbe1\n")
    assert "changed notify, prefer" in said and "m.conf:3: notify: there is no program '/no/such.sh'" in said
    assert "m.conf:4: prefer: no member has the name or id 'wbe1'" in said
    first.said("there is no program '/no/such.sh'", 30)
    assert "Warning" not in apply(hosts[0], FILE)


@pytest.mark.smoke
def test_a_check_is_added_changed_and_removed_while_the_service_runs(hosts):
    a, b = hosts
    pair(hosts)
    before, log = (fence(a), places(a), a.orders()), a.dir / "checks"
    for word in ("one", "two"):
        assert "check" in apply(a, FILE + f"check = echo {word} >> {log}\ncheck-interval = 20ms\n")
        await_lines(log, [word] * 3)
    assert "changed check, check-interval" in apply(a, FILE)
    wait_until(lambda: not a.processes("exec-check"), 30, "the checker ends")
    assert "no key has changed" in apply(a, FILE.replace("1h", "60m # the same"))
    assert (fence(a), places(a), a.orders()) == before and a.runs() and not b.runs()


def test_a_new_check_of_a_service_that_has_passed_gets_no_time_to_start(hosts):
    a, b = hosts
    times = "check-interval = 20ms\ncheck-start = 1h\n"
    pair(hosts, FILE + times + "check = true\n")
    await_state(a, "held")
    apply(a, FILE + times + "check = false\n")
    b.until_it_runs()


def test_a_start_that_waits_for_a_wrong_check_ends_with_the_right_one(hosts):
    a = hosts[0]
    pair(hosts, FILE + "check = false\ncheck-start = 1h\n")
    before = fence(a)
    await_state(a, "starting")
    apply(a, FILE + "check = true\ncheck-start = 1h\n")
    await_state(a, "held")
    assert fence(a) == before


@pytest.mark.parametrize("line, words", [
    ("chek = true", "m.conf:4: "), ("check-failures = 2", "no effect without a check"),
    ("wait-timeout = 1s", "a change of wait-timeout needs systemctl restart"),
    ("unit = data.mount", "a change of unit needs systemctl restart raftd-lock@m, which moves the lock if this host "
                          "holds it. The change of value waits"), ("address = x", "First mend this: ")],
    ids=["key", "no-check", "wait-timeout", "unit", "address"])
def test_a_mistake_or_a_fixed_key_changes_nothing(hosts, line, words):
    pair(hosts)
    before = places(hosts[0])
    for host in hosts:
        assert words in refuse(host, f"{FILE}value = new\n{line}\n")
        assert "no key has changed" in apply(host, FILE)
    assert places(hosts[0]) == before


def test_a_new_value_keeps_the_fence_and_the_place_also_if_raftd_was_down(hosts):
    a, b = hosts
    pair(hosts)
    a.until_it_runs()
    before = fence(a), places(a)
    a.node.kill()
    apply(a, FILE + "value = of-a\n")
    apply(b, FILE + "value = of-b\n")
    a.node.start()
    wait_until(lambda: b"of-a" in a.node.run("holder", "m").stdout, 30, "the holder has the new value")
    await_state(a, "held")
    assert (fence(a), places(a)) == before
    a.node.ok("step-down", "--lock", "m")
    wait_until(lambda: a.node.ok("holder", "m")["value"] == "of-b", 30, "the standby has the new value")


@pytest.mark.parametrize("line", ["value = new", "ready = true"])
def test_a_reload_ends_when_raftd_has_stored_the_change(hosts, line):
    b = hosts[1]
    pair(hosts)
    b.node.pause()
    b.write(FILE + line + "\n")
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as client, contextlib.chdir(b.dir / "run/raftd-lock/m"):
        client.connect("reload")
        assert b"changed" in client.recv(2000)
        with pytest.raises(BlockingIOError):
            client.recv(1, socket.MSG_DONTWAIT)
        b.node.resume()
        client.settimeout(30)
        assert client.recv(1) == b""
    assert sorted(key["version"] for key in b.node.ok("list", "m/")["kvs"]) == [1, 2]


def test_a_reload_works_while_raftd_hangs(hosts):
    pair(hosts)
    hosts[1].node.pause()
    assert "changed ready" in apply(hosts[1], FILE + "ready = true\n")
    hosts[1].node.resume()


def test_the_next_stop_has_the_new_grace_and_a_reload_works_during_it(hosts):
    a, b = hosts
    pair(hosts, FILE + "grace = 1h\n")
    for host in hosts:
        (host.dir / "deaf").touch()
    a.until_it_runs()
    apply(a, FILE + "grace = 100ms\n")
    a.node.ok("step-down", "--lock", "m")
    assert b.runs() and not a.runs()
    a.node.ok("step-down", "--lock", "m", "--no-wait")
    wait_until(lambda: "stop db.service" in b.orders(), 30, "the stop begins")
    assert "changed value" in apply(b, FILE + "grace = 1h\nvalue = new\n")
    (b.service / "cgroup.kill").write_text("1")
    a.until_it_runs()


def test_ready_takes_a_standby_out_and_back(hosts):
    a, b = hosts
    pair(hosts)
    before = places(a)
    log = b.dir / "ready"
    apply(b, FILE + f"ready = echo yes >> {log}\ncheck-interval = 20ms\n")
    await_lines(log, ["yes"] * 3)
    assert places(a) == before
    apply(b, FILE + "ready = false\n")
    wait_until(lambda: len(places(a)) == 1, 30, "the standby leaves the line")
    apply(b, FILE)
    wait_until(lambda: len(places(a)) == 2, 30, "the standby is back")


def test_a_move_learns_why_ready_has_refused_it(hosts):
    """The run is slow, so the move looks seldom. The next run would pass, and would be due at once."""
    a, b = hosts
    pair(hosts)
    log = b.dir / "moves"
    apply(b, FILE + f'ready = test -z "$RAFTD_PLANNED_MOVE" || ! echo run >> {log} || ! sleep 0.8\n'
          "check-interval = 1ms\ncheck-timeout = 30s\n")
    assert "--ready fails" in a.node.run("step-down", "--lock", "m", timeout="20s", text=True).stderr
    assert log.read_text() == "run\n"
    wait_until(lambda: len(places(a)) == 2, 30, "the standby is back")


def test_a_later_run_of_ready_does_not_confirm_a_move(hosts):
    """raftctl stands still from the run for the move until two other runs have passed."""
    a, b = hosts
    pair(hosts)
    before, raftctl, runs = fence(a), b.process("raftctl"), b.dir / "runs"
    script = b.dir / "ready.sh"
    script.write_text(f"""if [ -n "$RAFTD_PLANNED_MOVE" ]; then kill -STOP {raftctl}; : > {runs}; exit 1; fi
        if [ -e {runs} ]; then echo >> {runs}; [ "$(wc -l < {runs})" -lt 3 ] || kill -CONT {raftctl}; fi""")
    apply(b, FILE + f"ready = sh {script}\ncheck-interval = 1ms\ncheck-timeout = 30s\n")
    assert a.node.run("step-down", "--lock", "m").returncode == 1
    assert runs.exists() and fence(a) == before


def test_the_next_role_and_the_clean_up_have_the_new_notify(hosts):
    a = hosts[0]
    log = a.dir / "roles"
    a.write(f"notify = echo old $3 >> {log}\n")
    a.serve()
    await_lines(log, ["old MASTER"])
    apply(a, f"notify = echo new $3 >> {log}\n")
    wait_until(lambda: b"echo new" in (a.dir / "run/raftd-lock/m/record").read_bytes(), 30, "the record has it")
    os.kill(a.process("raftctl"), signal.SIGTERM)
    await_lines(log, ["old MASTER", "new BACKUP"])


def test_the_status_says_that_the_file_has_changed(hosts):
    a = hosts[0]
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind("")
        systemd.setblocking(False)
        said = [b""]

        def status():
            with contextlib.suppress(BlockingIOError):
                while True:
                    said.append(systemd.recv(2000))
            return said[-1].decode()

        a.write(FILE)
        a.serve({"NOTIFY_SOCKET": "@" + systemd.getsockname()[1:].decode()})
        wait_until(lambda: "holding" in status(), 30, "it holds")
        for end in (lambda: a.write(FILE), a.reload):
            a.write(FILE + "# a comment\n")
            wait_until(lambda: "m.conf has changed since it was read" in status(), 30, "the status has the change")
            end()
            wait_until(lambda: ";" not in status(), 30, "the status has no remark")


@pytest.mark.parametrize("text, words", [(FILE + "chek = secret\n", "m.conf:3: "), (None, "m.conf does not exist"),
                                         ("address = x\n", "is not an IP address")], ids=["key", "file", "address"])
def test_a_host_with_a_bad_file_is_out_until_that_is_mended(hosts, text, words):
    a = hosts[0]
    if text:
        a.write(text)
    job = stay_outside(a)
    await_in_locks(a, words)
    assert "secret" not in job.err
    assert "m.conf:1: " in refuse(a, "ttl = soon\n")
    await_in_locks(a, "soon")
    a.write(FILE)
    a.until_it_runs()
    await_in_locks(a, "soon", False)
    assert job.process.poll() is None


def test_a_host_with_a_bad_file_kills_what_a_holder_has_left(hosts):
    a = hosts[0]
    job = stay_outside(a)
    (a.dir / "run/raftd-lock/m/groups").write_text(a.env["GROUP"] + "\n")
    assert a.start_stray().wait(30) == -signal.SIGKILL
    job.signal(signal.SIGTERM)
    assert job.wait() == -signal.SIGTERM
    assert a.serve().wait() == FAILED  # as systemctl restart


def test_a_reload_waits_for_a_raftctl_that_starts_again_by_itself(hosts):
    a = hosts[0]
    job = stay_outside(a)
    await_in_locks(a, "does not exist")
    a.node.pause()  # so that it takes a second to leave
    try:
        a.write(FILE)
        job.said("starts again", 30)
        done = a.reload()
    finally:
        a.node.resume()
    assert "no key has changed" in done.stdout, done.stderr


def test_a_host_outside_the_line_takes_another_unit(hosts):
    a = hosts[0]
    a.write("unit = data.mount\nready = false\n")
    a.serve().said("--ready fails", 30)
    assert "starts again" in apply(a, FILE)
    assert "no key has changed" in apply(a, FILE)
    a.until_it_runs()


def test_a_reload_that_has_timed_out_is_not_applied_later(hosts):
    a = hosts[0]
    first, _ = pair(hosts)
    a.write(FILE + "value = new\n")
    first.signal(signal.SIGSTOP)
    assert "has not read the file within 100ms" in a.reload("--timeout", "100ms").stderr
    first.signal(signal.SIGCONT)
    os.kill(a.process("exec-file"), signal.SIGKILL)
    assert "changed value" in a.reload().stdout


@pytest.mark.parametrize("is_outside", [False, True])
def test_a_reload_is_dropped_if_its_client_gives_up_at_the_last_moment(hosts, is_outside):
    """A client that no longer reads looks like one that waits, until raftctl answers."""
    a = hosts[0]
    a.write("unit = data.mount\nready = false\n" if is_outside else FILE)
    job = a.serve()
    job.said("--ready fails", 30) if is_outside else a.until_it_runs()
    a.write(FILE + "value = new\n")
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as client, contextlib.chdir(a.dir / "run/raftd-lock/m"):
        client.shutdown(socket.SHUT_RD)
        client.connect("reload")
        job.said("the last reload is dropped", 30)
    assert ("starts again" if is_outside else "changed value") in a.reload().stdout


def test_a_raftctl_without_the_socket_is_left_alone(hosts):
    a = hosts[0]
    job = a.lock()
    a.until_it_runs()
    done = a.reload()
    assert done.returncode == FAILED and "needs systemctl restart raftd-lock@m" in done.stderr
    assert "Leave out --ttl" in a.reload("--ttl", "5s").stderr
    assert a.runs() and job.process.poll() is None


def test_a_daemon_of_notify_is_no_zombie_after_a_reload(hosts):
    a = hosts[0]
    text = FILE + "notify = test $3 != MASTER || setsid -f tail -f /dev/null\n"
    pair(hosts, text)
    (daemon,) = wait_until(lambda: a.processes("tail"), 30, "the daemon runs")
    assert "changed notify-timeout" in apply(a, text + "notify-timeout = 0s\n")
    wait_until(lambda: not a.processes("exec-notify"), 30, "its parent has ended")
    os.kill(daemon, signal.SIGKILL)
    wait_until(lambda: not os.path.exists(f"/proc/{daemon}"), 30, "it is reaped")


def test_the_times_of_attach_are_reloaded_and_its_script_is_not(hosts):
    a, _ = hosts
    log = a.dir / "calls"
    attach = f"attach = echo $1 >> {log}; echo elsewhere\n"
    pair(hosts, FILE + attach + "attach-timeout = 1h\n")
    await_in_locks(a, "the provider routes the address elsewhere")
    assert "a change of attach needs systemctl restart" in refuse(a, FILE)
    assert "changed attach-timeout" in apply(a, FILE + attach + "attach-timeout = 1s\n")
    hosts[1].until_it_runs()
