"""raftctl init and join: the whole path, each wrong step, and interruptions."""
import fcntl
import json
import os
import pty
import shutil
import signal
import socket
import ssl
import subprocess
import termios
import time

import pytest
import shipped
from harness import RAFTCTL, RAFTD, Conversation, timeout_for, wait_until
from inject import kills_at_each, strace_works, was_killed
from new_hosts import SECONDS, TIMING, found, grow, host, init_words, invite, run, tree, unchanged, works
from timers import clock_at


def becomes_voter(node):
    node.start().ok("wait", "--for", "voter")
    return node


@pytest.fixture(name="first")
def _first(make_cluster):
    return found(make_cluster(0))


# ---- The whole path ----

@pytest.mark.smoke
def test_three_nodes_and_a_renewal(first):
    assert first.ok("put", "a", "1", "--ttl", "1m")["revision"] == 2  # level 2, as after bootstrap
    second, third = grow(first), grow(first)
    wait_until(lambda: third.run("health").returncode == 0, 20, "the cluster is healthy")
    assert third.run("get", "a").stdout == b"1" and third.status()["tls"]
    assert TIMING in third.conf.read_text() and "member" not in first.conf.read_text()
    assert not (second.tls / "ca.key").exists()
    assert {p.name: p.stat().st_mode & 0o777 for p in first.tls.iterdir()} == {
        "ca.key": 0o600, "node.key": 0o600, "ca.crt": 0o644, "node.crt": 0o644}

    pid, ca = second.pid, tree(second)[second.tls / "ca.crt"]
    answer = json.loads(works(second, "join", "--json", line=works(first, "invite", "web2", "--renew", "--days", "40")))
    assert answer["reloaded"] and second.status()["tls"]["cert_expires_in_s"] <= 40 * 86400
    assert (second.pid, tree(second)[second.tls / "ca.crt"]) == (pid, ca)
    assert (second.tls / "node.key").read_text().count("BEGIN") == 1
    assert b"prepared by raftctl" in ssl.PEM_cert_to_DER_cert((second.tls / "node.crt").read_text())


SHARED = "[cluster]\napplications = billing, mail\nlocks = db\nreplace_voter_after = 1h\n"


def add_settings(node, text):
    node.conf.write_text(node.conf.read_text() + text)
    node.ok("reload")


def test_join_writes_the_settings_that_have_to_be_equal(first):
    add_settings(first, SHARED)
    second = grow(first)
    assert all(line in second.conf.read_text() for line in SHARED.splitlines())
    assert not first.status()["health"]["differences"]

    first.conf.write_text(first.conf.read_text() + "[api]\nusers = /etc/raftd/users\n")
    third = host(first.cluster)
    third.conf.write_text(third.conf.read_text() + "[cluster]\napplications = mail billing\nlocks = vip\n")
    done = run(third, "join", line=invite(first, third))
    assert done.returncode == 0 and "Copy /etc/raftd/users" in done.stderr and "users" not in third.conf.read_text()
    assert "locks stays vip, but the cluster has db" in done.stderr and "applications stays" not in done.stderr


def test_join_raises_a_shorter_election_timeout(first):
    node = host(first.cluster)
    node.conf.write_text(node.conf.read_text() + "[raft]\nelection_timeout = 350ms\n")
    done = run(node, "join", line=invite(first, node))
    assert done.returncode == 0 and "350ms would shorten" in done.stderr, done
    assert TIMING.splitlines()[1] in becomes_voter(node).conf.read_text()
    assert not first.status()["health"]["differences"]


@pytest.mark.upgrade
@pytest.mark.parametrize("old_command", ["invite", "join"])
def test_an_invitation_works_with_the_previous_release(first, old, old_command):
    def raftctl(command):
        return (old if command == old_command else first.build) / "daemon/raftctl/raftctl"

    add_settings(first, SHARED)
    node = host(first.cluster)
    if old_command == "join":
        node.build = old
    line = subprocess.run([raftctl("invite"), "invite", node.name, node.address, "--config", first.conf],
                          stdout=subprocess.PIPE, timeout=SECONDS, check=True).stdout
    subprocess.run([raftctl("join"), "join", "--config", node.conf], input=line, timeout=SECONDS, check=True)
    assert TIMING in becomes_voter(node).conf.read_text()


def test_init_can_be_repeated(first):
    same = {"says": r"already \S+ \(node \d+\) of the cluster prod.*Nothing was changed.\n\n", "status": 0}
    unchanged(first, *init_words(first), **same)
    grow(first)
    unchanged(first, *init_words(first), "--host", "LocalHost., ::1", **same)
    unchanged(first, *init_words(first), "--host", "localhost,x.example", says="not valid for x.example.*--renew")
    first.stop()
    unchanged(first, *init_words(first), **same)
    (first.tls / "ca.key").unlink()
    unchanged(first, *init_words(first), **same)
    answer = json.loads(works(first, *init_words(first), "--json"))
    assert (answer["changed"], answer["ca_key"]) == (False, None)
    shutil.rmtree(first.tls)
    unchanged(first, *init_words(first), says="of a cluster already")


def test_config_wins_over_the_variable_of_the_socket_with_a_warning(first):
    node = host(first.cluster)
    r = run(first, "invite", node.name, node.address, env={**os.environ, "RAFTCTL_SOCKET": "/nowhere"})
    assert r.returncode == 0 and r.stderr.count("RAFTCTL_SOCKET: warning: the variable is ignored") == 1


def test_invite_and_join_can_be_repeated(first):
    node = host(first.cluster)
    same = {"says": "Nothing was changed", "status": 0}
    works(node, "join", line=invite(first, node))
    unchanged(node, "join", line=invite(first, node), **same)
    becomes_voter(node)
    first.ok("put", "k", "v")
    index = first.ok("members")["index"]
    for words in ([], ["--replace", "gone"], ["--replace", node.name]):
        unchanged(node, "join", line=invite(first, node, *words), **same)
    unchanged(first, "invite", node.name, node.address, "--learner", says="as a voter.*raftctl demote")
    node.kill()  # no majority is left
    unchanged(node, "join", line=invite(first, node, "--timeout", "500ms"), **same)
    becomes_voter(node)
    assert first.ok("members")["index"] == index


def test_a_line_for_a_member_gives_no_other_host_its_place(first):
    node, other = grow(first, "--learner"), host(first.cluster)
    line = invite(first, node, "--learner")
    unchanged(other, "join", "--force", line=line, says="a host has joined with this invitation.*--replace")
    node.kill()
    shutil.rmtree(node.data)
    unchanged(node, "join", line=line, says="has lost its data.*--replace")


def test_a_missing_file_is_made_with_places_of_its_own(make_cluster):
    node = host(make_cluster(0))
    node.conf = node.dir / "it's #1" / "raftd.conf"
    answer = json.loads(works(node, "init", "--json", "--name", "prod", "--advertise", "127.0.0.2:7402",
                              "--ca-key", node.dir / "key"))
    assert (answer["data_dir"], answer["socket"]) == (f"{node.conf.parent}/data", f"{node.conf.parent}/raftd.sock")
    assert (node.dir / "key").exists() and not (node.conf.parent / "tls/ca.key").exists()
    dump = subprocess.run(["sh", "-c", f"{RAFTD.parent}/{answer['start']} --dump-config"], capture_output=True,
                          text=True, check=True).stdout
    assert "\nlisten = 127.0.0.2:7402\n" in dump and "\nlisten = 127.0.0.2:7482\n" in dump
    node.conf = node.dir / ("d" * 100) / "raftd.conf"
    unchanged(node, *init_words(node), says="the limit is 107.*set socket in")


def test_the_operators_file_is_kept(make_cluster):
    node = host(make_cluster(0))
    own = f"[node]\ndata_dir = {node.data}\nlisten = {node.address}\n[api]\nhttps = yes # needs [tls]"
    before = ("\ufeff" + shipped.share("raftd.conf").read_text() + own).replace("\n", "\r\n").encode()
    target = node.dir / "target.conf"
    target.write_bytes(before)
    target.chmod(0o640)
    node.conf.unlink()
    node.conf.symlink_to(target.name)
    answer = json.loads(works(node, "init", "--json", "--name", "prod", "--advertise", node.cluster.address))
    assert (answer["id"], answer["address"]) == (1, node.address)
    after = target.read_bytes()
    assert node.conf.is_symlink() and target.stat().st_mode & 0o777 == 0o640
    lines = iter(after.split(b"\r\n"))
    assert all(line in lines for line in before.split(b"\r\n")) and after.count(b"\n") == after.count(b"\r\n")
    assert b"#name = prod\r\nname = prod\r\n" in after
    subprocess.run([RAFTD, "-c", node.conf, "--check-config"], capture_output=True, check=True)


@pytest.mark.parametrize("words, says", [(["health"], "healthy: 3 voters"), (["put", "k", "v"], "revision"),
                                         (["list"], "kvs"), (["members"], "voter"), (["leader"], "fence")],
                         ids=["health", "put", "list", "members", "leader"])
def test_a_command_right_after_the_first_start_waits_for_the_leader(first, words, says):
    """The members stand still until the command has reached the new node."""
    second, node = grow(first), host(first.cluster)
    works(node, "join", line=invite(first, node))
    for member in (first, second):
        member.pause()
    with Conversation(node.start(), words, "1m") as command:
        try:
            wait_until(lambda: command.process.poll() is not None or node.clients(), 10, "the command is connected")
        finally:
            for member in (first, second):
                member.resume()
        assert says in json.dumps(command.line(60), separators=(",", ":"))
        assert command.process.wait(10) == 0


def test_an_invited_node_that_no_leader_calls_is_unconfigured_in_the_end(first):
    node = host(first.cluster)
    works(node, "join", line=invite(first, node))
    first.stop()
    assert node.start().ctl("put", "k", "v", timeout="200ms").error == "unconfigured"
    assert node.ctl("health", timeout="200ms").obj["status"] == "not_member"
    wait_until(lambda: node.ask("status")["process"]["uptime_ms"] > 5100, 30, "a leader would have called")
    assert node.ctl("put", "k", "v", timeout="1h").error == "unconfigured"


def test_an_empty_node_does_not_wait(make_cluster):
    node = make_cluster(1, founding=False)[1].start()
    assert node.ctl("health", timeout="1h").obj["status"] == "not_member"
    assert node.ctl("put", "k", "v", timeout="1h").error == "unconfigured"


# ---- Wrong steps ----

def founds_nothing(node):
    done = node.start().run("bootstrap", text=True)
    assert done.returncode == 1 and "founds no second one" in done.stderr
    assert f"waits for the leader to connect to {node.address}" in node.run("health", timeout="200ms", text=True).stdout
    node.stop()


def test_wrong_steps_of_init(first):
    unchanged(first, *init_words(first, "test"), says="of a cluster already.*raftctl invite(?!.*reset)")
    first.stop()
    unchanged(first, *init_words(first, "test"), says="of a cluster already(?!.*reset)")
    shutil.rmtree(first.data)
    unchanged(first, *init_words(first), says="lost its data, invite it again")
    founds_nothing(first)

    node = host(first.cluster)
    for text, says in [
            ("[cluster]\nname = test\n", r"\[cluster\] name \(line 2\) is 'test', but the command has 'prod'"),
            ("[node]\nadvertise = 192.0.2.1:1\nlisten = 0.0.0.0:1\n", r"\] advertise .*\] listen .*Delete or"),
            (f"[cluster]\nmember = 1@{node.address}\n", "no member lines"),
            ("[tls]\ncert = /own.crt\n", r"\[tls\] cert \(line 2\)"),
            ("[node]\n\n\nnaem = a\n", "raftd.conf:4: unknown key"),
            ("[node]\ndata_dir = relative\n", "Write the whole path"),
            (f"[node]\ndata_dir = {first.tls}\n", "holds other files")]:
        node.conf.write_text(text)
        unchanged(node, *init_words(node), says=says)
    node.conf.write_text("")
    unchanged(node, *init_words(node), says="RAFTD_CLUSTER_NAME", prefix=["env", "RAFTD_CLUSTER_NAME=test"])
    unchanged(node, *init_words(node), "--ca-key", first.tls / "ca.key", says="does not overwrite")
    unchanged(node, *init_words(node), "--ca-key", node.tls / "node.key", says="elsewhere", status=2)
    unchanged(node, *init_words(node, "a#b"), says="cannot be the name", status=2)
    unchanged(node, "init", "--name", "a", "--advertise", "0.0.0.0", says="to listen on", status=2)
    lock = os.open(node.dir, os.O_RDONLY)
    fcntl.flock(lock, fcntl.LOCK_EX)
    unchanged(node, *init_words(node), says="another raftctl init or join")
    os.close(lock)
    works(node, *init_words(node))
    unchanged(node, *init_words(node), says="Nothing was changed.\n\nStart raftd", status=0)
    unchanged(node, *init_words(node, "test"), says="of a cluster already")
    unchanged(node, "init", "--name", "prod", "--advertise", "127.0.0.9", says="correct advertise.*restart.*--renew")


@pytest.mark.slow
def test_wrong_lines(first):
    node, other = host(first.cluster), host(first.cluster)
    line = invite(first, node, "--days", "1")
    unchanged(node, "join", says="input is empty. If raftctl invite has failed")
    unchanged(node, "join", line=line[:500], says="cut")
    for words in (["join", line], [line], ["join", f"--line={line}"], ["join", line[20:]]):
        unchanged(node, *words, says="is a secret", status=2)
    unchanged(node, "join", line=works(first, "invite", "web1", "--renew"), says="without --renew")

    works(node, "join", line=line)
    unchanged(node, "join", line=line, says="Nothing was changed.\n\nStart raftd", status=0)
    unchanged(node, *init_words(node), says="If it has run raftctl join, start it")
    withdrawn = invite(first, other)
    unchanged(node, "join", line=withdrawn, says="still open.*remove-server")
    first.ok("remove-server", other.name)
    unchanged(other, "join", "--force", line=withdrawn, says="was withdrawn.*raftctl invite")

    assert f"let the firewall pass {node.address};" in first.run("status", text=True).stdout
    becomes_voter(node)
    unchanged(node, "join", line=invite(first, node, "--host", "b.example"), says="--renew --host b.example")
    unchanged(node, "join", line=withdrawn, says="of the same cluster.*Run join on that host")
    unchanged(node, "join", line=works(first, "invite", "web1", "--renew"), says="but this host is web2")
    unchanged(other, "join", "--force", line=line, says="a host has joined with this invitation")
    works(node, "join", line=works(first, "invite", "web2", "--renew", "--host", "a.example"))
    unchanged(node, "join", line=works(first, "invite", "web2", "--renew"), says="--host a.example")

    line = invite(first, other)
    first.kill()
    node.kill()
    unchanged(node, "join", line=line, says="Run join on that host$")
    unchanged(other, "join", line=line, says="no member of cluster prod.*--force")
    works(other, "join", "--force", line=line)


@pytest.mark.no_sanitizer("libfaketime has to be the first library of raftctl")
def test_a_wrong_clock(first):
    node = host(first.cluster)
    line = invite(first, node, "--days", "1")
    for days in (3, -3):
        unchanged(node, "join", "--force", line=line, env=clock_at(time.time() + days * 86400), says="clock")


@pytest.mark.slow
def test_a_host_that_ran_raftd_or_was_a_member(first, make_cluster):
    node = host(first.cluster)
    node.conf.write_text(f"{node.conf.read_text()}[node]\nid = 1\ndata_dir = {node.data}\nlisten = {node.address}\n"
                         f"[admin]\nsocket = {node.sock}\n")
    line = invite(first, node, "--learner")
    node.start()
    unchanged(node, "join", line=line, says="in no cluster. Stop it")
    unchanged(node, *init_words(node), says="in no cluster. Stop it")
    node.stop()
    works(node, "join", line=line)
    node.start().ok("wait", "--for", "caught-up")

    first.ok("remove-server", node.name)
    wait_until(lambda: node.status()["state"] == "removed", 20, "it knows of its removal")
    node.stop()
    node.name = "renamed"
    line = invite(first, node, "--learner")
    unchanged(node, "join", line=line, says="was removed.*run `raftctl reset --data-dir")
    node.ok("reset", "--data-dir", node.data)
    works(node, "join", line=line)
    node.start().ok("wait", "--for", "caught-up")
    node.kill()
    shutil.rmtree(node.data)  # a lost disk
    unchanged(node, "join", line=line, says="has lost its data.*--replace")
    unchanged(node, "join", line=works(first, "invite", node.name, "--renew"), says="no data of a member.*--replace")
    first.ok("remove-server", node.name)
    works(node, "join", line=invite(first, node))

    stranger = found(make_cluster(0), "test")
    stranger.name = "stranger"
    line, key = invite(first, stranger, "--learner"), (stranger.tls / "ca.key").read_bytes()
    unchanged(stranger, "join", line=line, says=r"of another cluster \(test\).*stop raftd and run `raftctl reset")
    stranger.stop()
    stranger.ok("reset", "--force", "--data-dir", stranger.data)
    works(stranger, "join", line=line)
    assert (stranger.tls / "ca.key.old1").read_bytes() == key and not (stranger.tls / "ca.key").exists()
    stranger.start().ok("wait", "--for", "caught-up")


def test_the_key_of_a_member_is_kept_while_its_disk_is_missing(first):
    node, other = grow(first, "--learner"), host(first.cluster)
    node.kill()
    shutil.rmtree(node.data)
    line = invite(first, other)
    unchanged(node, "join", line=line, says="is still a member.*--replace")
    first.kill()
    unchanged(node, "join", "--force", line=line, says="key of node.*no member has answered.*is mounted")


def test_files_that_differ_from_the_line_are_replaced_before_the_first_start(first):
    node = host(first.cluster, "")
    works(node, "join", line=invite(first, node), prefix=["env", "RAFTD_HTTP_LISTEN=none"])
    node.conf.write_text(f"{node.conf.read_text()}[http]\nlisten = {node.http}\n")
    line, certificate = invite(first, node, "--host", "a.example"), (node.tls / "node.crt").read_bytes()
    authorities = (node.tls / "ca.crt").read_bytes() * 2
    (node.tls / "ca.crt").write_bytes(authorities)
    assert "ca.crt.old1\n" in run(node, "join", line=line).stderr
    assert (node.tls / "node.crt").read_bytes() != certificate
    assert (node.tls / "ca.crt.old1").read_bytes() == authorities
    (node.tls / "node.key").unlink()
    works(node, "join", line=line)
    becomes_voter(node)


def test_a_dead_learner_is_not_replaced_by_a_voter(first):
    node = grow(first, "--learner")
    node.kill()
    for _ in range(2):
        assert json.loads(invite(first, node, "--replace", node.name, "--force", "--json"))["learner"]
    assert [m["auto_promote"] for m in first.status()["members"] if m["invited"]] == [False]
    assert first.ok("list")["kvs"] == []


def test_a_damaged_key_of_an_earlier_node_is_replaced(first):
    node = host(first.cluster)
    works(node, "join", line=invite(first, node))
    first.ok("remove-server", node.name)
    founds_nothing(node)
    (node.tls / "node.key").write_text("")
    works(node, "join", line=invite(first, node))


def test_a_renewal_keeps_an_authority_in_the_file_of_the_certificate(first):
    line, cert = works(first, "invite", "web1", "--renew"), first.tls / "node.crt"
    cert.write_text(cert.read_text() + (first.tls / "ca.crt").read_text())
    first.conf.write_text(first.conf.read_text().replace("ca.crt", "node.crt"))
    unchanged(first, "join", line=line, says="a file of their own")


def test_variables_mean_the_same_as_to_raftd(make_cluster):
    node = host(make_cluster(0))
    data = f"{node.dir}/disk # 2"
    answer = json.loads(works(node, *init_words(node), "--json",
                              prefix=["env", f"RAFTD_NODE_DATA_DIR={data}", "RAFTD_ADMIN_SOCKET="]))
    assert (answer["data_dir"], answer["socket"]) == (data, str(node.sock))
    assert node.start().ok("wait", "--for", "leader") and os.listdir(data)  # without the variable


def test_a_name_gets_both_families(make_cluster):
    node = host(make_cluster(0))
    works(node, "init", "--name", "prod", "--advertise", socket.gethostname())
    assert ("listen = [::]:7400" in node.conf.read_text()) == os.path.exists("/proc/net/if_inet6")


# ---- A terminal ----

def test_a_terminal_shows_nothing_and_is_restored(first):
    node = host(first.cluster)
    line = invite(first, node).strip().encode()
    for typed, status in ((line[:100] + b"\x03", -signal.SIGINT), (b"x\x7f" + b" " * 5000 + line + b"\r", 0)):
        ours, theirs = pty.openpty()
        before = termios.tcgetattr(theirs)
        with subprocess.Popen(["setsid", "--ctty", "env", "--default-signal=INT", RAFTCTL, "join", "-c", node.conf],
                              stdin=theirs, stdout=theirs, stderr=theirs) as join:
            shown = os.read(ours, 4096)
            assert b"Paste the invitation" in shown
            with open(ours, "wb", closefd=False) as keyboard:
                keyboard.write(typed)
            assert join.wait(SECONDS) == status
        assert line[20:60] not in os.read(ours, 65536) and termios.tcgetattr(theirs) == before
        os.close(ours)
        os.close(theirs)


# ---- Interruptions ----

# Each change is followed by an fsync. The variable names more calls for a longer run, with commas between them.
STEPS = os.environ.get("RAFTD_SETUP_CALLS", "fsync").split(",")


def interrupted(node, *words, undo, **options):
    """Yields after each run that was killed, each time one step later."""
    if not strace_works():
        pytest.skip("needs strace")
    trace, syncs = node.cluster.dir / "trace", 0
    for prefix in kills_at_each(STEPS, trace):
        undo()
        run(node, *words, prefix=prefix, **options)
        if was_killed(trace):
            syncs += "trace=fsync" in prefix
            yield
    assert syncs >= 3


def clear(node, text):
    shutil.rmtree(node.dir)
    node.dir.mkdir(0o700)
    node.conf.write_text(text)


def is_complete(node, *more):
    subprocess.run([RAFTD, "-c", node.conf, "--check-config"], capture_output=True, check=True)
    assert {p.name for p in node.tls.iterdir()} == {"ca.crt", "node.crt", "node.key", *more}
    assert {p.name for p in node.dir.iterdir()} <= {"raftd.conf", "tls", "data", "raftd.log", "raftd.sock"}


@pytest.mark.slow
@pytest.mark.no_sanitizer("runs under strace")
def test_init_is_completed_after_a_kill_at_each_step(make_cluster):
    node = host(make_cluster(0))
    text, key = node.conf.read_text(), node.tls / "ca.key"
    for _ in interrupted(node, *init_words(node), undo=lambda: clear(node, text)):
        before = key.read_bytes() if key.exists() else None
        made = json.loads(works(node, *init_words(node), "--json"))
        is_complete(node, "ca.key")
        assert before in (None, key.read_bytes())
        assert f"\nid = {made['id']}\n" in node.conf.read_text() and node.ok("check", "--data-dir", node.data)
    node.start().ok("wait", "--for", "leader")


def test_a_missing_key_is_retried_only_after_the_first_start(make_cluster):
    """init writes data, but the node has not run yet."""
    node = host(make_cluster(0))
    works(node, *init_words(node))
    for status in (78, 81):
        away = (node.tls / "node.key").rename(node.tls / "away")
        node.start(wait=False).wait_exit(expect=status)
        away.rename(node.tls / "node.key")
        node.start().ok("wait", "--for", "leader")
        node.stop()


def test_raftd_does_not_start_before_the_last_step(make_cluster):
    """Or the mark would stay, and after a lost disk init would found a second cluster."""
    node = host(make_cluster(0))
    works(node, *init_words(node))
    (node.tls / "UNFINISHED").touch()
    done = subprocess.run([RAFTD, "-c", node.conf], capture_output=True, text=True, timeout=timeout_for(10),
                          check=False)
    assert done.returncode == 78 and "was interrupted. Repeat that command" in done.stderr
    works(node, *init_words(node))
    node.start().ok("wait", "--for", "leader")


def test_init_does_not_complete_a_join(first):
    """The first host has lost its data, and still has the CA's key."""
    node = host(first.cluster)
    line = invite(first, node)
    node.tls.mkdir()
    for name in ("ca.crt", "ca.key"):
        shutil.copy(first.tls / name, node.tls)
    (node.tls / ".node.key.raftctl-new").mkdir()
    assert "cannot write" in run(node, "join", line=line).stderr
    (node.tls / ".node.key.raftctl-new").rmdir()
    unchanged(node, *init_words(node), says="raftctl join was interrupted")
    works(node, "join", line=line)


@pytest.mark.slow
@pytest.mark.no_sanitizer("runs under strace")
def test_join_and_a_renewal_are_completed_after_a_kill_at_each_step(first):
    node = host(first.cluster)
    text, line = node.conf.read_text(), invite(first, node)
    for _ in interrupted(node, "join", line=line, undo=lambda: clear(node, text)):
        works(node, "join", line=line)
        is_complete(node)
    becomes_voter(node).kill()
    line = works(first, "invite", node.name, "--renew")
    old = {path: path.read_bytes() for path in node.tls.iterdir()}
    for _ in interrupted(node, "join", line=line, undo=lambda: [p.write_bytes(b) for p, b in old.items()]):
        subprocess.run([RAFTD, "-c", node.conf, "--check-config"], capture_output=True, check=True)
        works(node, "join", line=line)
        is_complete(node)


# ---- The usual paths ----

HOST = r"""
set -eu
cd "$1"
mount -t tmpfs -o mode=755 none /var/lib
mount -t tmpfs -o mode=755 none /run
mount --bind etc /etc
hostname web1
ip link set lo up
ip address add 192.0.2.1/32 dev lo
fails() { if "$@" 2>&1; then exit 1; fi; }
nobody="setpriv --reuid=65534 --regid=65534 --clear-groups"
PATH=/run/bin:$PATH
mkdir /run/bin
cp "$2" "$3" /run/bin
umask 077
fails $nobody raftctl init --name prod --advertise web1
raftctl init --name prod --advertise web1
stat -c '%n %U:%G %a' /etc/raftd /etc/raftd/raftd.conf /etc/raftd/tls /etc/raftd/tls/* /var/lib/raftd /run/raftd
test -z "$(find /var/lib/raftd ! -user raftd)"
grep listen /etc/raftd/raftd.conf
setpriv --reuid=raftd --regid=raftd --clear-groups raftd &
raftctl wait --for leader --timeout 60s
raftctl invite web2 192.0.2.2:7402 > /run/line
fails raftctl join < /run/line | grep -q 'not an address of this host.*remove-server'
fails raftd -o node.listen=127.0.0.1:1
install -d -o nobody /run/own
fails $nobody raftctl join -c /run/own/raftd.conf < /run/line
test -z "$(ls -A /run/own)"
$nobody raftctl join -c /run/own/raftd.conf --force < /run/line
stat -c '%n %U %a' /run/own/tls/node.key /run/own/data
install -d -m 755 /run/shared
install -d -o nobody -g users /run/shared/data
raftctl join -c /run/shared/raftd.conf --force < /run/line
stat -c '%n %U %a' /run/shared/tls/node.key
chown raftd /etc/raftd/tls
rm /etc/raftd/tls/node.key
setpriv --reuid=raftd ln -s ca.key /etc/raftd/tls/node.key
raftctl invite web1 --renew | fails raftctl join
"""


@pytest.mark.no_sanitizer("LeakSanitizer does not work after a change of the user")
def test_owners_and_modes_on_a_host_with_the_user_raftd(tmp_path):
    private = ["unshare", "--mount", "--net", "--uts", "--pid", "--fork", "--kill-child"]
    if os.geteuid() or subprocess.run([*private, "true"], capture_output=True, check=False).returncode:
        pytest.skip("needs root and namespaces")
    etc = tmp_path / "etc"
    etc.mkdir()
    for name, text in {"passwd": "root:x:0:0:::\nraftd:x:7400:7401:::\nnobody:x:65534:65534:::\n",
                       "group": "root:x:0:\nraftd:x:7401:\nusers:x:65534:\n", "hosts": "127.0.1.1 web1\n",
                       "nsswitch.conf": "hosts: files\n"}.items():
        (etc / name).write_text(text)
    subprocess.run(["chmod", "-R", "a+rX", etc], check=True)
    done = subprocess.run([*private, "sh", "-c", HOST, "sh", tmp_path, RAFTCTL, RAFTD], capture_output=True, text=True,
                          timeout=SECONDS, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    for expected in ("may not write /etc/raftd/raftd.conf: run the command as root", "runuser -u raftd -- raftd\n",
                     "/etc/raftd root:root 755", "raftd.conf root:root 644", "tls root:root 755",
                     "ca.key root:root 600", "ca.crt root:root 644", "node.key root:raftd 640",
                     "/var/lib/raftd raftd:raftd 700", "/run/raftd raftd:raftd 755",
                     "listen = [::]:7400" if os.path.exists("/proc/net/if_inet6") else "listen = 0.0.0.0:7400",
                     "not an address of this host", "chown -R 7400:7401 /var/lib/raftd/",
                     "own/tls/node.key nobody 600", "own/data nobody 700", "shared/tls/node.key nobody 600",
                     "root does not follow it"):
        assert expected in done.stdout
