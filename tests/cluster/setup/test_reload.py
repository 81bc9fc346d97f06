"""Reload of every option, by SIGHUP and by `raftctl reload`: what takes effect, and when a reload is possible.

test_tls.py reloads the files of [tls].
"""
import re
import signal
import socket
import subprocess
import threading
import time

import pytest
from certs import Certs
from harness import RAFTD, wait_until
from inject import Attached, start_held
from needs import needs_strace

# Another valid value for each key.
OTHER = {
    "node.id": 7, "node.name": "other", "node.data_dir": "/var/lib/other", "node.listen": "127.0.0.1:17400",
    "node.advertise": "127.0.0.1:17401", "node.uri": "amqp://other", "cluster.name": "other",
    "node.priority": 200, "cluster.applications": "billing", "node.site": "east", "cluster.locks": "db",
    "cluster.replace_voter_after": "1m",
    "cluster.member": "1@{address}", "raft.heartbeat_interval": "90ms", "raft.election_timeout": "6s",
    "raft.shutdown_transfer_timeout": "4s", "storage.map_size": "2G", "storage.log_keep_entries": 7,
    "storage.log_keep_bytes": "1M", "storage.stall_timeout": "9s", "storage.state_max_bytes": "1M",
    "storage.history_bytes": "1M",
    "admin.socket": "/run/raftd/other.sock", "admin.mode": "0600", "admin.group": "daemon",
    "admin.max_sidecars": "100",
    "http.listen": "127.0.0.1:17403", "http.max_watchers": 3, "http.https": "yes", "http.show_locks": "no",
    "api.listen": "127.0.0.1:17404", "api.advertise": "http://other:2379", "api.https": "yes",
    "api.client_ca": "/etc/other.ca", "api.users": "/etc/other.users", "api.open": "yes", "api.max_streams": 3,
    "node.open": "yes", "api.allow": "nobody", "api.lease_cgroup": "system.slice/other.service",
    "dns.listen": "127.0.0.1:17405",
    "tls.cert": "other.crt", "tls.key": "other.key", "tls.ca": "other.ca",
    "tls.optional": "yes", "log.level": "debug", "log.format": "json",
}


@pytest.fixture(name="node")
def _node(make_cluster, tmp_path):
    """A cluster of one node with TLS and without a member list, so that no key in its file depends
    on another."""
    cluster = make_cluster(1)
    cluster.member_list = []
    node = cluster[1]
    certs = Certs(tmp_path / "certs", ids="1")
    certs.use([node])
    for name, copy in ("1.crt", "other.crt"), ("1.key", "other.key"), ("ca.crt", "other.ca"):
        certs.path(copy).write_bytes(certs.path(name).read_bytes())
        certs.path(copy).chmod(0o600)
    node.start()
    node.ok("bootstrap")
    node.ok("wait", "--for", "leader")
    return node


def reloaded(node, options, status=0):
    """Reload the file with these options. Returns the answer."""
    usual = dict(node.options)
    node.options.update(options)
    node.write_conf()
    node.options = usual
    answer = node.ctl("reload")
    assert answer.code == status and not answer.error, answer
    return answer.obj


def all_keys(node):
    dumped = subprocess.run([RAFTD, "-c", node.conf, "--dump-config"], capture_output=True, text=True, check=True)
    keys, section = [], None
    for line in dumped.stdout.splitlines():
        section = line[1:-1] if line.startswith("[") else section
        if re.match(r"\w+ =", line):
            keys.append(f"{section}.{line.split()[0]}")
    return keys


def test_every_option(node):
    """The answer lists each changed key alone, under the right one of its two heads. The way back
    works, too. Keys that need a restart change nothing."""
    taken = {"node.uri", "raft.shutdown_transfer_timeout", "storage.stall_timeout", "log.level", "tls.cert", "tls.key",
             "tls.ca", "tls.optional", "api.lease_cgroup", "cluster.applications", "node.priority",
             "node.site", "cluster.locks", "cluster.replace_voter_after", "node.open"}
    of_access = re.compile(r"listen|https|show_locks|api\.(allow|open|users|client_ca)|admin\.(mode|group)")
    follows = {"node.listen": {"node.advertise"}, "api.client_ca": {"http.show_locks"},
               "api.users": {"http.show_locks"}}
    assert set(all_keys(node)) == set(OTHER), "OTHER has every option"
    before = node.status()
    for key, value in OTHER.items():
        if key in node.options and key.startswith("tls."):  # the value is a file
            value = node.options[key].parent / value
        elif key == "cluster.member":
            value = value.format(address=node.address)
        options = {key: value}
        if key == "api.client_ca":  # it is valid only with HTTPS
            options["api.https"] = "yes"
        elif key == "api.listen":
            options["api.open"] = "yes"
        mark = node.log_mark()
        told = reloaded(node, options, status=1 if of_access.search(key) else 0)
        head, other = ("changed", "needs_restart") if key in taken else ("needs_restart", "changed")
        assert key in told[head] and told[other] == [], (key, told)
        # If the default of a key is another key, both change.
        assert set(told[head]) - set(options) <= follows.get(key, set()), (key, told)
        if key in taken:
            assert f"reloaded changed={key} " in node.logged_since(mark)
            assert reloaded(node, {})["changed"] == [key], "the old value is reloaded"
        else:
            assert "reloaded changed=nothing " in node.logged_since(mark)
            keys = ",".join(told[head])
            assert re.search(rf"need a restart keys={re.escape(keys)}$", node.logged_since(mark), re.M)
            assert reloaded(node, {}) == {"changed": [], "needs_restart": []}
    after = node.status()
    for field in ("cluster", "node", "state", "role", "term", "membership"):
        assert after[field] == before[field], field


@pytest.mark.smoke
def test_what_takes_effect(node):
    options = {"node.uri": "amqp://new", "log.level": "error"}
    reloaded(node, options)
    assert node.ok("leader")["leader"]["uri"] == "amqp://new"
    mark = node.log_mark()
    assert reloaded(node, options)["changed"] == []
    assert node.logged_since(mark) == "", "at level error a reload logs nothing"
    node.ok("log-level", "info")
    assert reloaded(node, options)["changed"] == ["log.level"], "the reload replaces the level set by raftctl"


def test_the_text_output_and_the_log_of_a_reload(single):
    node = single[1]
    good = node.conf.read_text()
    done = node.run("reload", text=True)
    assert (done.returncode, done.stdout) == (0, "") and "nothing has changed" in done.stderr
    node.conf.write_text(good + "[storage]\nlog_keep_entries = 7\n")
    done = node.run("reload", text=True)
    assert (done.returncode, done.stdout) == (0, "needs a restart: storage.log_keep_entries\n")
    assert "nothing of it can change while raftd runs" in done.stderr
    node.conf.write_text(good + "[log]\nlevel = debug\n[storage]\nlog_keep_entries = 7\nstall_timeout = 9s\n")
    mark = node.log_mark()
    done = node.run("reload", text=True)
    assert (done.returncode, done.stdout) == \
        (0, "changed: storage.stall_timeout, log.level\nneeds a restart: storage.log_keep_entries\n")
    assert "need a restart keys=storage.log_keep_entries" in node.logged_since(mark)


@pytest.mark.parametrize("how", ["raftctl", "SIGHUP"])
def test_one_mistake_refuses_the_whole_file(single, how):
    """Valid lines have no effect either. The message names each mistake."""
    node = single[1]
    good = node.conf.read_text()
    lines = len(good.splitlines())
    node.conf.write_text(good + "[log]\nlevel = debug\n[frob]\n[raft]\nheartbeat_interval = 1\n")
    mark = node.log_mark()
    if how == "raftctl":
        refused = node.ctl("reload")
        assert refused.code == 1 and refused.error == "invalid"
        assert f"{node.conf}:{lines + 3}: " in refused.message and f"{node.conf}:{lines + 5}: " in refused.message
    else:
        node.signal(signal.SIGHUP)
    line = wait_until(lambda: re.search(r"^.*reload refused.*$", node.logged_since(mark), re.M), 5, "it is logged")[0]
    assert f"{node.conf}:{lines + 3}: " in line and f"{node.conf}:{lines + 5}: " in line, "in one line"
    node.conf.unlink()
    assert str(node.conf) in node.ctl("reload").message, "a missing file is a mistake, too"
    node.ok("put", "k", "v")
    node.conf.write_text(good)
    assert node.ok("reload") == {"changed": [], "needs_restart": []}, "nothing of the refused file had taken effect"


def test_options_of_the_command_line_stay(make_cluster):
    cluster = make_cluster(1)
    node = cluster[1]
    node.extra = ["-o", "node.uri=amqp://line"]
    cluster.formed()
    assert reloaded(node, {"node.uri": "amqp://file"}) == {"changed": [], "needs_restart": []}
    assert node.ok("leader")["leader"]["uri"] == "amqp://line"


def test_many_at_once(single):
    """Reloads run one after the other, so only one of them reports the change."""
    node = single[1]
    node.options["storage.stall_timeout"] = "9s"
    node.write_conf()
    told = []
    threads = [threading.Thread(target=lambda: told.append(node.ok("reload"))) for _ in range(8)]
    for thread in threads:
        thread.start()
        node.signal(signal.SIGHUP)
    for thread in threads:
        thread.join()
    assert len(told) == 8 and sum(bool(x["changed"]) for x in told) <= 1
    assert node.log_text().count("reloaded changed=storage.stall_timeout") == 1


def test_while_the_cluster_forms(make_cluster):
    node = make_cluster(3)[1].start()
    assert node.status()["state"] == "forming"
    assert reloaded(node, {"node.uri": "amqp://early"})["changed"] == ["node.uri"]
    assert node.status()["node"]["uri"] == "amqp://early" and node.status()["state"] == "forming"


@needs_strace
def test_before_it_is_ready(single):
    """The file is changed after raftd has read it, and SIGHUP follows. A long start must not lose
    the change."""
    node = single[1]
    node.stop()

    def change():
        wait_until(lambda: has_read_its_file(node), 20, "raftd opens its data")
        node.conf.write_text(node.conf.read_text() + "[log]\nlevel = debug\n")
        node.signal(signal.SIGHUP)
    mark = start_held(node, "flock", change)
    node.wait_ready()
    assert "reloaded changed=log.level" in node.logged_since(mark)
    node.stop()


def has_read_its_file(node):
    """True if raftd opens its data, which it does after it has read its file."""
    done = subprocess.run(["readlink", *[f"/proc/{node.pid}/fd/{n}" for n in range(3, 12)]], capture_output=True,
                          text=True, check=False)
    return str(node.data) in done.stdout


def test_while_it_stops(make_cluster, tmp_path):
    """The stop continues. systemd has been asked for as much time as the earlier reload allowed."""
    cluster = make_cluster(1)
    node = cluster[1]
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(tmp_path / "notify"))
        node.env = {"NOTIFY_SOCKET": str(tmp_path / "notify")}
        cluster.formed()
        assert reloaded(node, {"raft.shutdown_transfer_timeout": "10m"})["changed"] == \
            ["raft.shutdown_transfer_timeout"]
        with node.watch():
            node.signal(signal.SIGTERM)
            for _ in range(20):
                node.signal(signal.SIGHUP)
                time.sleep(0.001)
        node.wait_exit(10, expect=0)
        manager.setblocking(False)
        told = []
        while "STOPPING=1" not in told:
            told += manager.recv(4096).decode().splitlines()
        told += manager.recv(4096).decode().splitlines()
    assert "EXTEND_TIMEOUT_USEC=620000000" in told, told


# ---- What `status` says of the file ----

def test_status_shows_the_changes_that_need_a_restart(node):
    assert node.status()["config"] == {"loads": True, "needs_restart": []}
    assert "\nconfig " not in node.run("status").stdout.decode()
    node.options |= {"node.uri": "amqp://other", "storage.map_size": "2G", "log.format": "json"}
    node.write_conf()
    waiting = {"loads": True, "needs_restart": ["storage.map_size", "log.format"]}
    assert node.status()["config"] == node.get("/v1/status").obj["config"] == waiting
    assert "need a restart: storage.map_size, log.format\n" in node.run("status").stdout.decode()
    assert node.ok("reload")["needs_restart"] == node.status()["config"]["needs_restart"]
    for text in (node.conf.read_text().replace(f"id = {node.id}\n", "id = 55\n"), "nonsense\n"):
        node.conf.write_text(text)
        assert node.status()["config"] == {"loads": False, "needs_restart": []}
    assert "cannot load its file now" in node.run("status").stdout.decode()
    assert node.restart().status()["config"] == {"loads": True, "needs_restart": []}


@needs_strace
def test_status_answers_while_the_file_hangs(node):
    with Attached(node, "openat:delay_enter=600s", thread="raftd-conf"):
        assert node.status()["config"] == {"loads": None, "needs_restart": []}
        assert "could not read its file in time" in node.run("status").stdout.decode()
    wait_until(lambda: node.status()["config"]["loads"], 10, "the file is read again")
