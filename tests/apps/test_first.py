"""The scripts that name the host which has to start first. A directory stands for each host, and a script for ssh.
`scripts/test-planned recovery` runs them on hosts, with Patroni."""
import json
import os
import pathlib
import shutil
import socket
import subprocess
import tempfile

import pytest

import shipped
from databases import LEADER_KEY, eventually, programs
from harness import RAFTCTL, as_nobody, free_address, free_ports

SSH = """#!/bin/sh
[ -d "$HOSTS/$1" ] || { echo "ssh: connect to host $1: No route to host" >&2; exit 255; }
cd "$HOSTS/$1" && PATH=$PWD:$PATH exec sh -c "$2"
"""


def executable(path, text):
    path.write_text(text)
    path.chmod(0o755)


@pytest.fixture(name="hosts")
def _hosts():
    with tempfile.TemporaryDirectory(prefix="raftd-first-") as name:
        pathlib.Path(name).chmod(0o777)
        executable(pathlib.Path(name, "ssh"), SSH)
        yield pathlib.Path(name)


def run(script, node, hosts, names):
    env = {**os.environ, "PATH": f"{RAFTCTL.parent}:{os.environ['PATH']}", "RAFTCTL_SOCKET": str(node.sock),
           "SSH": str(hosts / "ssh"), "HOSTS": str(hosts), "PATRONICTL_CONFIG_FILE": "config.yml",
           "LAVINMQ_CONFIGURATION_DIRECTORY": "."}
    (hosts / "lavinmq.ini").write_text("[clustering]\netcd_prefix = mq\n")
    return subprocess.run([shipped.share(script), *names], env=env, cwd=hosts, capture_output=True, text=True,
                          check=False, timeout=120)


def keys(node):
    return {key["key"]: key["value"] for key in node.ok("list")["kvs"]}


def assert_refuses(script, node, hosts, names, words):
    before, done = keys(node), run(script, node, hosts, names)
    assert (done.returncode, done.stdout) == (1, "") and words in done.stderr, done
    assert keys(node) == before


@pytest.mark.parametrize("script", ["patroni-first.py", "lavinmq-first.sh"])
def test_usage_and_a_host_that_does_not_answer(single, hosts, script):
    assert run(script, single[1], hosts, []).returncode == 2
    assert run(script, single[1], hosts, ["--help"]).stdout.startswith(f"usage: {script} HOST...")
    assert_refuses(script, single[1], hosts, "x", "If that host is lost for good, leave it out")


# ---- Patroni ----

class Postgres:
    """One PostgreSQL without Patroni. It listens only in its directory."""

    def __init__(self, hosts, name):
        self.dir, self.data = hosts / name, hosts / name / "data"
        self.dir.mkdir()
        self.dir.chmod(0o777)
        address = free_address()
        self.rest = address, free_ports(address, 1)[0]
        (self.dir / "config.yml").write_text(json.dumps({
            "scope": "test", "name": name, "restapi": {"listen": "%s:%d" % self.rest},
            "postgresql": {"data_dir": str(self.data), "bin_dir": str(programs())}}))

    def run(self, program, *words, check=True):
        return subprocess.run([*(as_nobody() if os.geteuid() == 0 else []), programs() / program, *words], cwd="/",
                              capture_output=True, text=True, check=check, timeout=120).stdout.strip()

    def start(self):
        self.run("pg_ctl", "start", "-D", self.data, "-l", self.dir / "log", "-o",
                 f"-c listen_addresses= -k {self.dir} -c fsync=off -c shared_buffers=8MB")
        return self

    def stop(self, mode="fast"):
        self.run("pg_ctl", "stop", "-D", self.data, "-m", mode, check=False)

    def sql(self, text):
        return self.run("psql", "-h", self.dir, "-U", "postgres", "-XAtc", text)

    def follow(self, primary):
        self.run("pg_basebackup", "-h", primary.dir, "-U", "postgres", "-D", self.data, "-RN", "-c", "fast")
        return self.start()

    def promote(self):
        self.run("pg_ctl", "promote", "-D", self.data)

    def commit(self, *replicas, rows=1):
        self.sql(f"insert into rows select generate_series(1, {rows})")
        count = self.sql("select count(*) from rows")
        eventually(lambda: all(x.sql("select count(*) from rows") == count for x in replicas), "they replicate")


@pytest.fixture(name="trio")
def _trio(hosts):
    """The primary a, and its replicas b and c."""
    a, b, c = trio = [Postgres(hosts, name) for name in "abc"]
    try:
        a.run("initdb", "-N", "-U", "postgres", "--wal-segsize=1", "--locale=C", a.data)
        (a.data / "postgresql.auto.conf").write_text("wal_keep_size = 100MB\n")
        a.start().sql("create table rows (n int)")
        a.commit(b.follow(a), c.follow(a))
        yield trio
    finally:
        for each in trio:
            each.stop("immediate")


def first_of(node, hosts, names):
    done = run("patroni-first.py", node, hosts, names)
    assert done.returncode == 0 and done.stdout.startswith(f"{keys(node)[LEADER_KEY]} has to start first: "), done
    return done.stdout[0]


@pytest.mark.parametrize("mode", ["fast", "immediate"])
def test_the_host_with_all_commits_starts_first(single, hosts, trio, mode):
    """a was the primary, and lags. The last commit is some files before the end of the WAL."""
    node, (a, b, c) = single[1], trio
    a.stop(mode)
    c.promote()
    b.sql(f"alter system set primary_conninfo = 'host={c.dir} user=postgres'")
    b.sql("select pg_reload_conf()")
    c.commit(b, rows=50000)
    b.stop(mode)
    c.commit()
    for _ in range(3):
        c.sql("select pg_switch_wal()")
        c.sql("checkpoint")
    c.stop(mode)
    for key, value in (("leader", "a"), ("sync", '{"leader": "a", "sync_standby": "c"}'), ("failover", "{}")):
        node.ok("put", f"/service/test/{key}", value)
    assert [first_of(node, hosts, names) for names in ("abc", "cba", "a", "ab")] == [*"ccab"]
    assert keys(node) == {LEADER_KEY: "b", "/service/test/sync": '{"leader": "b", "sync_standby": null}'}
    shutil.rmtree(c.data)
    assert_refuses("patroni-first.py", node, hosts, "cab", "has no database. Mount its disk")
    node.ok("put", "/service/test/config", '{"pause": true, "ttl": 20}')
    assert first_of(node, hosts, "ab") == "b" and keys(node)["/service/test/config"] == '{"ttl": 20}'


def test_a_replica_that_was_promoted_too_early(single, hosts, trio):
    """Its timeline is higher. Until it commits, the old primary has all rows."""
    a, b, c = trio
    b.stop()
    a.commit(c)
    a.stop()
    c.stop()
    b.start().promote()
    b.stop()
    assert first_of(single[1], hosts, "bca") == "a"
    assert "b has left that history" in run("patroni-first.py", single[1], hosts, "ab").stdout
    a.start().sql("alter system set wal_keep_size = 0")
    a.sql("select pg_reload_conf()")
    for _ in range(4):  # its last commit is recycled
        a.sql("select pg_switch_wal()")
        a.sql("checkpoint")
    a.stop()
    assert "last commit" not in run("patroni-first.py", single[1], hosts, "a").stderr
    assert first_of(single[1], hosts, "ba") == "a"
    b.start().commit()
    b.stop()
    assert_refuses("patroni-first.py", single[1], hosts, "abc", "No host is known to have all commits")


def test_two_replicas_that_were_promoted_at_one_position(single, hosts, trio):
    a, b, c = trio
    a.stop()
    for replica, rows in ((b, 1), (c, 100)):
        replica.promote()
        replica.commit(rows=rows)
        replica.stop()
    assert_refuses("patroni-first.py", single[1], hosts, "bc", "No host is known to have all commits")


def test_a_primary_that_has_crashed_with_a_commit_of_its_own(single, hosts, trio):
    """It has not started since, so nothing has rewound it. Only the operator knows if that commit was confirmed."""
    a, b, c = trio
    b.stop()
    c.stop()
    a.commit()
    a.stop("immediate")
    b.start().promote()
    b.commit()
    b.stop()
    assert_refuses("patroni-first.py", single[1], hosts, "abc", "b has the latest commit")
    assert first_of(single[1], hosts, "cb") == "b"


def test_a_file_of_a_timeline_that_a_rewind_has_left(single, hosts, trio):
    a, b, _ = trio
    a.stop()
    b.stop()
    shutil.copy2(next((b.data / "pg_wal").glob("00000001*")), b.data / "pg_wal/000000020000000000000003")
    assert first_of(single[1], hosts, "ba") == "a"


def test_a_replica_that_has_outlived_its_patroni_is_stopped(single, hosts, trio):
    trio[0].stop()
    assert first_of(single[1], hosts, "bca") == "a"
    assert not any((replica.data / "postmaster.pid").exists() for replica in trio)


def test_nothing_changes_while_a_patroni_runs(single, hosts, trio):
    node, (a, b, _) = single[1], trio
    b.stop()
    assert_refuses("patroni-first.py", node, hosts, "ba", "on a: PostgreSQL still runs without Patroni")
    with socket.create_server(b.rest):
        assert_refuses("patroni-first.py", node, hosts, "b", "on b: Patroni still runs")
    node.ok("put", "/service/test/config", '{"ttl": 1}')
    node.ok("put", "/service/test/members/a", "{}")
    assert_refuses("patroni-first.py", node, hosts, "b", "Patroni still runs on a")
    shutil.rmtree(b.data)
    b.run("initdb", "-N", b.data)
    a.stop()
    assert_refuses("patroni-first.py", node, hosts, "ab", "different databases")


# ---- LavinMQ ----

def led(at):
    return f"{at}.0 h lavinmq[1]: [lmq.launcher] Finished startup in 0.1s\n"


def began(at, leader):
    return (f"{at}.0 h lavinmq[1]: [lmq.clustering.controller] Leader: tcp://{leader}:5679\n"
            f"{at}.1 h lavinmq[1]: [lmq.clustering.client] Waiting for list of files\n")


def followed(at, leader):
    return began(at, leader) + f"{at}.2 h lavinmq[1]: [lmq.clustering.client] Fully synchronised in 0.1 seconds\n"


def broker(hosts, name, journal, last_message=20, journal_begins=1, state="inactive", made=1):
    host = hosts / name
    (host / "data/vhost/queue").mkdir(parents=True)
    (host / "data/.clustering_id").write_text(f"id{name}")
    os.utime(host / "data/.clustering_id", (made, made))
    (host / "data/vhost/queue/msgs.0000000001").touch()
    os.utime(host / "data/vhost/queue/msgs.0000000001", (last_message, last_message))
    (host / "lavinmq.ini").write_text(f"[main]\ndata_dir = data\n[clustering]\nadvertised_uri = tcp://{name}:5679\n")
    (host / "journal").write_text(journal)
    executable(host / "systemctl", f"#!/bin/sh\necho {state}\n")
    executable(host / "journalctl", f'#!/bin/sh\ncase "$*" in *lavinmq*) ;; *) echo {journal_begins}.0 boot;; esac\n'
                                    "cat journal\n")


@pytest.mark.parametrize("brokers, outcome", [
    pytest.param([(led(10),), (followed(11, "a") + led(20),), (followed(11, "a") + followed(21, "b") + led(30),)],
                 "c", id="each stop has elected the next one"),
    pytest.param([(led(10) + followed(21, "b"), 101), (followed(11, "a") + led(20), 90)], "b", id="the last leader"),
    pytest.param([(led(10) + followed(21, "c"), 50), (followed(21, "c"), 99)], "b", id="it is lost, and a lags"),
    pytest.param([(led(10),), (followed(21, "c"), 99)], "b", id="a has never followed it"),
    pytest.param([(followed(21, "c") + began(90, "c"), 101), (followed(21, "c"), 99)], "b", id="a has half a copy"),
    pytest.param([(led(10) + followed(21, "b"),), ("", 90, 25)], "b", id="the leader's journal was rotated"),
    pytest.param([(led(10), 0, 1, "inactive", 200), (followed(11, "a"),)], "b", id="the leader has a new disk"),
    pytest.param([(led(10), 900), (led(50), 60)], "two nodes have led at once", id="two leaders"),
    pytest.param([("",)], "a", id="only one host"),
    pytest.param([("",), ("",)], "No journal says which node has led last", id="no journal"),
    pytest.param([(led(10),), ("", 100, 50)], "The journal of b is too short", id="a short journal"),
    pytest.param([(followed(21, "c") + began(90, "c"),), (led(10),)], "has a whole copy", id="no whole copy"),
    pytest.param([(led(10),), ("", 100, 1, "activating")], "LavinMQ still runs", id="it runs")])
def test_the_last_leader_of_lavinmq_or_its_best_follower_starts_first(single, hosts, brokers, outcome):
    node, names = single[1], "abc"[:len(brokers)]
    node.ok("put", "mq/isr", "ida,idc")
    for name, facts in zip(names, brokers):
        broker(hosts, name, *facts)
    for order in (names, names[::-1]):
        if outcome in names:
            done = run("lavinmq-first.sh", node, hosts, order)
            assert done.stdout.startswith(f"{outcome} has to start first: "), done
            assert keys(node) == {"mq/isr": f"id{outcome}"}
        else:
            assert_refuses("lavinmq-first.sh", node, hosts, order, outcome)


def test_nothing_changes_while_another_lavinmq_is_in_the_election(single, hosts):
    broker(hosts, "a", led(10))
    executable(hosts / "sleep", "#!/bin/sh\n")
    single[1].ok("put", "mq/leader/2", "tcp://b:5679")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", f"{hosts}:{os.environ['PATH']}")
        assert_refuses("lavinmq-first.sh", single[1], hosts, "a", "tcp://b:5679")
