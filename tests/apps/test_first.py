"""The scripts that name the host which has to start first. A directory stands for each host, and a script for ssh.
tests/systemd/test_planned.py runs them on hosts, with Patroni."""
import json
import os
import pathlib
import shlex
import shutil
import socket
import subprocess
import sys
import tempfile

import pytest

import shipped
from databases import LEADER_KEY, eventually, oldest_python, programs
from harness import RAFTCTL, free_address, free_ports
from nobody import as_nobody

SSH = """#!/bin/sh
[ -d "$HOSTS/$1" ] || { echo "ssh: connect to host $1: No route to host" >&2; exit 255; }
cd "$HOSTS/$1" && PATH=$PWD:$PATH exec sh -c "$2"
"""
SYSTEMCTL = """#!/bin/sh
case $2 in --value) sed -n "s/^$4=//p" "$(dirname "$0")/unit" ;; *) cat "$(dirname "$0")/unit" ;; esac
"""
INITIALIZE = "/service/test/initialize"


def executable(path, text):
    path.write_text(text)
    path.chmod(0o755)


def set_unit(host, **properties):
    """Sets what `systemctl show` prints on this host."""
    executable(host / "systemctl", SYSTEMCTL)
    (host / "unit").write_text("".join(f"{x}={y}\n" for x, y in {"ActiveState": "inactive", **properties}.items()))


@pytest.fixture(name="hosts")
def _hosts():
    with tempfile.TemporaryDirectory(prefix="raftd-first-") as name:
        pathlib.Path(name).chmod(0o777)
        executable(pathlib.Path(name, "ssh"), SSH)
        yield pathlib.Path(name)


def run(script, node, hosts, names, *python, **variables):
    env = {**os.environ, "PATH": f"{RAFTCTL.parent}:{os.environ['PATH']}", "RAFTCTL_SOCKET": str(node.sock),
           "SSH": str(hosts / "ssh"), "HOSTS": str(hosts), "PATRONICTL_CONFIG_FILE": "config.yml",
           "LAVINMQ_CONFIGURATION_DIRECTORY": ".", **variables}
    return subprocess.run([*python, shipped.share(script), *names], env=env, cwd=hosts, capture_output=True, text=True,
                          check=False, timeout=120)


def keys(node):
    return {key["key"]: key["value"] for key in node.ok("list")["kvs"]}


def assert_refuses(script, node, hosts, names, words):
    before, done = keys(node), run(script, node, hosts, names)
    assert (done.returncode, done.stdout) == (1, "") and words in done.stderr, done
    assert keys(node) == before
    return done.stderr


def run_advice(node, refusal):
    """Runs the command in the last line of a refusal."""
    program, *words = shlex.split(refusal.splitlines()[-1])
    assert program == "raftctl"
    node.ok(*words)


@pytest.mark.parametrize("script", ["patroni-first.py", "lavinmq-first.sh"])
def test_usage_and_a_host_that_does_not_answer(single, hosts, script):
    assert run(script, single[1], hosts, []).returncode == 2
    assert run(script, single[1], hosts, ["--help"]).stdout.startswith(f"usage: {script} HOST...")
    assert_refuses(script, single[1], hosts, "x", "If that host is lost for good, leave it out")


# ---- Patroni ----

@pytest.mark.parametrize("script, word", [("patroni-first.py", "--state"), ("patroni-check.py", "before")])
def test_only_the_configuration_needs_pyyaml(script, word):
    """With -I and -S, Python finds only its standard library. `--state` is what runs on each host."""
    usage, failed = (subprocess.run([sys.executable, "-I", "-S", shipped.share(script), each], capture_output=True,
                                    text=True, check=False) for each in ("--help", word))
    assert (usage.returncode, usage.stderr) == (0, "") and script in usage.stdout
    assert failed.returncode == 1 and "python3-yaml" in failed.stderr and "Traceback" not in failed.stderr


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
        set_unit(self.dir)

    def configure(self, **settings):
        file = self.dir / "config.yml"
        file.write_text(json.dumps({**json.loads(file.read_text()), **settings}))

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
def _trio(single, hosts):
    """The primary a, and its replicas b and c."""
    a, b, c = trio = [Postgres(hosts, name) for name in "abc"]
    try:
        a.run("initdb", "-N", "-U", "postgres", "--wal-segsize=1", "--locale=C", a.data)
        (a.data / "postgresql.auto.conf").write_text("wal_keep_size = 100MB\n")
        a.start().sql("create table rows (n int)")
        a.commit(b.follow(a), c.follow(a))
        single[1].ok("put", INITIALIZE, a.sql("select system_identifier from pg_control_system()"))
        yield trio
    finally:
        for each in trio:
            each.stop("immediate")


def first_of(node, hosts, names, prefix="/service/test/", **variables):
    done = run("patroni-first.py", node, hosts, names, **variables)
    assert done.returncode == 0 and done.stdout.startswith(f"{keys(node).get(prefix + 'leader')} has to start "), done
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
    assert keys(node) == {LEADER_KEY: "b", "/service/test/sync": '{"leader": "b", "sync_standby": null}',
                          INITIALIZE: keys(node)[INITIALIZE]}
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


def test_the_key_initialize_confirms_the_prefix(single, hosts, trio):
    def move_keys(*prefixes):
        for key in keys(node):
            node.ok("del", key)
        for prefix in prefixes:
            node.ok("put", f"{prefix}initialize", system)

    node, (a, b, _) = single[1], trio
    system = keys(node)[INITIALIZE]
    a.stop()
    for prefix in ("/own/test/", "/service/test/2/"):  # no setting that the script can see names these
        move_keys(prefix, "/service/standby/")
        assert first_of(node, hosts, "a", prefix) == "a" and LEADER_KEY not in keys(node)

    move_keys("/service/test/", "/own/test/")
    assert_refuses("patroni-first.py", node, hosts, "a", "has keys below /own/test/ and /service/test/")
    assert first_of(node, hosts, "a", "/own/test/", PATRONI_NAMESPACE="own") == "a" and LEADER_KEY not in keys(node)

    (a.dir / "variables").write_text('# PATRONI_NAME=old\nPATRONI_NAMESPACE="/own/"\n')
    set_unit(a.dir, Environment='"OTHER=x y" PATRONI_NAMESPACE=overridden PATRONI_NAME=a1',
             EnvironmentFiles=f"{a.dir}/variables (ignore_errors=yes)")
    a.configure(citus={"group": 0, "database": "citus"})
    move_keys("/service/test/0/", "/own/test/0/", "/own/test/1/")
    assert run("patroni-first.py", node, hosts, "a").returncode == 0
    assert {key: value for key, value in keys(node).items() if value != system} == {"/own/test/0/leader": "a1"}
    assert_refuses("patroni-first.py", node, hosts, "ab", "a uses /own/test/0/, b uses /service/test/")

    b.configure(namespace="new")
    assert_refuses("patroni-first.py", node, hosts, "bb", "the same name in Patroni")
    move_keys("/old/test/")
    run_advice(node, assert_refuses("patroni-first.py", node, hosts, "b", "This database has keys below /old/test/"))
    assert first_of(node, hosts, "b", "/new/test/", PATRONI_NAMESPACE="new") == "b"
    node.ok("put", "/new/test/initialize", "1")
    assert_refuses("patroni-first.py", node, hosts, "b", f"names the database 1, but these hosts have {system}")


def test_wal_files_of_zeros_and_a_wal_that_cannot_be_read(single, hosts, trio):
    """Without a file's name, pg_waldump opens the first one that the directory lists. So there are many of zeros."""
    node, (a, b, c) = single[1], trio
    b.stop()
    c.stop()
    a.commit(rows=30000)
    a.stop()
    used = sorted((a.data / "pg_wal").glob("00000001" + "?" * 16))
    for number in range(1, 200):
        with open(used[-1].with_name(f"{int(used[-1].name, 16) + number:024X}"), "ab") as file:
            file.truncate(1 << 20)
    for file in used:  # some file systems list the oldest entry first, others the newest
        file.rename(file.with_suffix(".moved")).rename(file)
    used[0].with_name(f"{int(used[-1].name, 16) + 200:024X}").write_bytes(bytes(1 << 20))
    assert first_of(node, hosts, "ba") == "a"
    for file in used[1:]:
        file.write_bytes(bytes(1 << 20))
    assert "leave" not in assert_refuses("patroni-first.py", node, hosts, "ba", "pg_waldump: error: ")


def test_patroni_first_runs_on_the_oldest_python(single, hosts, trio):
    python = oldest_python()
    executable(hosts / "ssh", SSH.replace('"$2"', f'"$(echo "$2" | sed s,/usr/bin/python3,{python},)"'))
    trio[0].stop()
    done = run("patroni-first.py", single[1], hosts, "ba", python)
    assert done.returncode == 0 and keys(single[1])[LEADER_KEY] == "a", done


# ---- LavinMQ ----

LED = "[lmq.launcher] Finished startup in 0.1s\n"
BEGAN = ("[lmq.clustering.controller] Leader: tcp://c:5679\n"
         "[lmq.clustering.client] Waiting for list of files\n")
FOLLOWED = BEGAN + "[lmq.clustering.client] Fully synchronised in 0.1 seconds\n"
FILE, NEXT_FILE, DEFINITIONS = "queue/msgs.0000000001", "queue/msgs.0000000002", "definitions.amqp"
REFUSAL = "No host is known to have all messages"


def messages(count, begin=0):
    """A message file has a version, and then the messages. Each of these ends with a zero, as an empty body does."""
    return b"\4\0\0\0" + b"".join(b"message %d\0" % number for number in range(begin, begin + count))


def broker(hosts, name, files, journal=FOLLOWED, written=20):
    host = hosts / name
    for path, content in files.items():
        file = host / "data/vhost" / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content)
        os.utime(file, (written, written))
    (host / "data/.clustering_id").write_text(f"id{name}")
    os.utime(host / "data/.clustering_id", (1, 1))
    (host / "lavinmq.ini").write_text("[main]\ndata_dir = data\n[clustering]\nport = 5680\netcd_prefix = mq\n")
    (host / "journal").write_text("1.0 boot\n" + "".join(f"10.0 {line}\n" for line in journal.splitlines()))
    executable(host / "journalctl", '#!/bin/sh\ncat "$(dirname "$0")/journal"\n')
    set_unit(host)


@pytest.mark.parametrize("brokers, outcome", [
    pytest.param([({FILE: messages(1000)},), ({FILE: messages(400)}, FOLLOWED, 99)], "a", id="b stalled, wrote last"),
    pytest.param([({FILE: messages(4)}, LED), ({FILE: messages(9)}, "")], "b", id="a has an outdated journal"),
    pytest.param([({FILE: messages(4) + bytes(99999)},), ({FILE: messages(5)},)], "b", id="a crash has left zeros"),
    pytest.param([({FILE: messages(9)},), ({NEXT_FILE: messages(1, 9)},)], "b", id="b has consumed a file"),
    pytest.param([({FILE: messages(9)},), ({FILE: messages(9)},)], "a", id="both have all, and a is in sync"),
    pytest.param([({FILE: messages(9)}, BEGAN), ({FILE: messages(9)},)], "b", id="a has half a copy"),
    pytest.param([({FILE: messages(9)}, BEGAN), ({FILE: messages(4)},)], REFUSAL, id="half a copy has more"),
    pytest.param([({FILE: messages(9), DEFINITIONS: b"+q"},), ({DEFINITIONS: b"+q-q"},)], "b", id="a deleted queue"),
    pytest.param([({DEFINITIONS: b"+p"},), ({FILE: messages(1), DEFINITIONS: b"+p+q"},)], "b", id="a new queue"),
    pytest.param([({FILE: messages(9)}, LED), ({FILE: messages(4) + b"other" * 99}, LED)], REFUSAL, id="two leaders"),
    pytest.param([({FILE: messages(9), f"other-{FILE}": messages(1)},),
                  ({FILE: messages(8), f"other-{FILE}": messages(2)},)], REFUSAL, id="each is behind in one queue"),
    pytest.param([({FILE: messages(1)}, BEGAN)], "a", id="only one host")])
def test_the_lavinmq_with_all_messages_starts_first(single, hosts, brokers, outcome):
    node, names = single[1], "abc"[:len(brokers)]
    for name, facts in zip(names, brokers):
        broker(hosts, name, *facts)
    for order in (names, names[::-1]):
        node.ok("put", "mq/isr", "ida,idc")
        if outcome in names:
            done = run("lavinmq-first.sh", node, hosts, order)
            assert done.stdout.startswith(f"{outcome} has to start first: "), done
            assert keys(node) == {"mq/isr": f"id{outcome}"}
        else:
            assert_refuses("lavinmq-first.sh", node, hosts, order, outcome)


@pytest.mark.parametrize("unit", [
    {"ExecStart": "{ path=/bin/lavinmq ; argv[]=/bin/lavinmq -D real --clustering-etcd-prefix=own ; pid=0 }"},
    {"Environment": '"OTHER=x y" LAVINMQ_DATADIR=real LAVINMQ_CLUSTERING_ETCD_PREFIX=own'},
    {"EnvironmentFiles": "variables (ignore_errors=no)"}], ids=lambda unit: next(iter(unit)))
def test_the_unit_of_lavinmq_overrides_its_ini_file(single, hosts, unit):
    node = single[1]
    for name, count in (("a", 1), ("b", 2)):
        broker(hosts, name, {FILE: messages(count)})
        (hosts / name / "data").rename(hosts / name / "real")
        broker(hosts, name, {FILE: messages(9 - count)})
        (hosts / name / "variables").write_text('LAVINMQ_DATADIR="real"\nLAVINMQ_CLUSTERING_ETCD_PREFIX=own')
        set_unit(hosts / name, **unit)
    node.ok("put", "own/isr", "ida")
    assert run("lavinmq-first.sh", node, hosts, "ab").returncode == 0 and keys(node) == {"own/isr": "idb"}


def test_the_key_isr_confirms_the_prefix(single, hosts):
    node = single[1]
    broker(hosts, "a", {FILE: messages(1)})
    run_advice(node, assert_refuses("lavinmq-first.sh", node, hosts, "a", "raftd has no key mq/isr"))
    assert run("lavinmq-first.sh", node, hosts, "a").returncode == 0 and keys(node) == {"mq/isr": "ida"}
    assert_refuses("lavinmq-first.sh", node, hosts, "aa", "the same .clustering_id")
    node.ok("put", "own/isr", "idb,ida")
    assert_refuses("lavinmq-first.sh", node, hosts, "a", "own/isr lists the node of a")
    assert run("lavinmq-first.sh", node, hosts, "a", LAVINMQ_CLUSTERING_ETCD_PREFIX="own").returncode == 0
    assert keys(node)["own/isr"] == "ida"
    set_unit(hosts / "a", ActiveState="activating")
    assert_refuses("lavinmq-first.sh", node, hosts, "a", "LavinMQ still runs")


def test_nothing_changes_while_another_lavinmq_is_in_the_election(single, hosts):
    broker(hosts, "a", {FILE: messages(1)})
    single[1].ok("put", "mq/isr", "idb")
    executable(hosts / "sleep", "#!/bin/sh\n")
    single[1].ok("put", "mq/leader/2", "tcp://b:5679")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", f"{hosts}:{os.environ['PATH']}")
        assert_refuses("lavinmq-first.sh", single[1], hosts, "a", "tcp://b:5679")
