"""Debian's Patroni, PostgreSQL and vip-manager run on the [api] port, unmodified."""
import contextlib
import hashlib
import http.server
import json
import os
import re
import signal
import ssl
import subprocess
import threading

import pytest

import etcd
import shipped
from databases import LEADER_KEY, Databases, eventually, oldest_python
from gateway import Client, b64
from harness import ROOT, WITH_PARENT
from maintenance import add_check, boot, maintain
from proxy import behind_proxies, isolated

USER, SECRET = "patroni", "0123456789abcdef0123456789abcdef01234567"
VIP = "10.77.1.1"


@pytest.fixture
def guarded(make_cluster):
    """Three nodes with one user, which may use only Patroni's keys."""
    cluster = make_cluster(3, api=True)
    users = cluster.options["api.users"] = cluster.dir / "users"
    users.touch(0o600)
    users.write_text(f"{USER} sha256:{hashlib.sha256(SECRET.encode()).hexdigest()} /service/\n")
    return cluster.formed()


def hosts(cluster):
    return {"hosts": [node.api for node in cluster]}


def login(cluster):
    return {**hosts(cluster), "username": USER, "password": SECRET}


def ask(cluster, call, request):
    """Retries, because a loaded machine can cause an election at any time."""
    with Client(cluster.running()[-1].api, {"Authorization": "Basic " + b64(f"{USER}:{SECRET}")}) as client:
        return eventually(lambda: (answer := client.call(call, request)).status == 200 and answer.obj, call)


def leader_key(cluster):
    return ask(cluster, "kv/range", {"key": b64(LEADER_KEY)})["kvs"][0]


def started(database):
    """Changes if Patroni demotes the primary, even for a moment, because that restarts PostgreSQL."""
    return eventually(lambda: database.sql("select pg_postmaster_start_time()"), f"{database.name} answers")


def wait_for_renewal(cluster, lease):
    left = []

    def has_grown():
        left.append(int(ask(cluster, "lease/timetolive", {"ID": lease}).get("TTL", 0)))
        return left[-1] > min(left)
    eventually(has_grown, "the primary renews its lease")


def wait_for_watches(databases, mark):
    """Change the configuration. Each Patroni learns that from its watch, and stores it in a file."""
    databases.all[0].patronictl("edit-config", "--set", f"mark={mark}", "--force", "--quiet")
    eventually(lambda: all(mark in (database.data / "patroni.dynamic.json").read_text() for database in databases),
               f"each Patroni sees a change after: {mark}")


def faults(cluster):
    """Causes one fault after the other, and yields their names."""
    killed = cluster.leader()
    killed.kill()
    yield "leader killed"
    killed.start()
    eventually(lambda: cluster.leader().ctl("step-down").code == 0, "the leader hands over")
    yield "leader handed over"
    for node in cluster:
        node.restart()
        yield f"n{node.id} restarted"


def test_the_primary_changes_only_on_request_or_when_it_dies(guarded):
    with Databases(3, login(guarded)) as databases:
        databases.start()
        primary = databases.switch_over()
        key, since = leader_key(guarded), started(primary)
        assert key["value"] == b64(primary.name)
        for fault in faults(guarded):
            guarded.leader()
            wait_for_watches(databases, fault)
            wait_for_renewal(guarded, key["lease"])
            assert (databases.primary(), leader_key(guarded), started(primary)) == (primary, key, since), fault

        primary.kill()
        assert b64(databases.primary().name) == leader_key(guarded)["value"]


def test_the_primary_outlasts_the_removal_of_each_member(guarded):
    """Each removed raftd is left running. Patroni is configured with only those three."""
    with Databases(2, login(guarded)) as databases:
        primary = databases.start()
        key, since = leader_key(guarded), started(primary)
        for old in list(guarded):
            new = guarded.add_node()
            eventually(lambda: old.ctl("add-server", new.id, new.address).code == 0, "the new node votes")
            eventually(lambda: new.ctl("remove-server", old.id).code == 0, "the old node is removed")
            for _ in range(2):
                wait_for_renewal(guarded, key["lease"])
            assert (databases.primary(), leader_key(guarded), started(primary)) == (primary, key, since), old.id


def test_the_primary_goes_only_when_its_rebooted_replica_streams(api_trio):
    def allow_replication(word):
        assert primary.sql(f"alter role replicator {word}")

    with Databases(2, hosts(api_trio)) as databases:
        primary = databases.start()
        replica = next(database for database in databases if database is not primary)
        first, second, _ = api_trio
        for node, database in ((first, replica), (second, primary)):
            add_check(node, f"RAFTD_TEST_PROC=/none PATRONICTL_CONFIG_FILE={database.conf} "
                            f"{shipped.share('maintain.d/patroni')} $1")
        maintain(first, "--reboot").ends()
        waiting = maintain(second, "--reboot")
        replica.end_patroni(signal.SIGTERM)
        assert primary.sql("create table confirmed as select 1")
        allow_replication("nologin")
        booted = boot(first).says("is missing, or has not been renewed")
        replica.start()
        eventually(lambda: "does not stream yet" in booted.text, "the key has lasted, and the check fails")
        maintain(second, "--dry-run").ends(1, "no replica streams")
        assert waiting.process.poll() is None
        allow_replication("login")
        booted.ends(0, "this member is back")
        waiting.ends()
        primary.end_patroni(signal.SIGTERM)
        assert databases.primary().sql("select * from confirmed") == "1"


def test_patroni_starts_on_a_member_that_is_cut_off(make_cluster):
    cluster = make_cluster(3, api=True)
    proxies = behind_proxies(cluster)
    node = cluster.formed().others(cluster.leader())[0]
    with isolated(proxies, node.id), Databases(1, {"hosts": [node.api]}) as databases:
        databases.start()


@contextlib.contextmanager
def vip_manager(database, node):
    """It manages the address on a bridge without ports, which has the name of the database. It gets as many endpoints
    as in the manual."""
    count = re.search(r"--dcs-endpoints=(\S+)", (ROOT / "docs/etcd.md").read_text())[1].count("http://")
    endpoints = ",".join(f"http://{each.api}" for each in node.cluster.nodes[:count])
    subprocess.run(["ip", "link", "add", database.name, "up", "type", "bridge"], check=True)
    subprocess.run(["ip", "address", "add", f"10.77.0.{node.id}/32", "dev", database.name], check=True)
    with subprocess.Popen([*WITH_PARENT, "vip-manager", f"--ip={VIP}", "--netmask=32", f"--interface={database.name}",
                           f"--trigger-key={LEADER_KEY}", f"--trigger-value={database.name}", "--dcs-type=etcd",
                           f"--dcs-endpoints={endpoints}", f"--etcd-user={USER}",
                           f"--etcd-password={SECRET}"]) as process:
        try:
            yield
        finally:
            process.kill()


def wait_for_address(database):
    def holders():
        links = json.loads(subprocess.check_output(["ip", "-json", "address"]))
        return [link["ifname"] for link in links if any(found["local"] == VIP for found in link["addr_info"])]
    eventually(lambda: holders() == [database.name], f"only {database.name} has the address")


def test_vip_manager_follows_the_primary(own_network, guarded):
    with Databases(2, login(guarded)) as databases, contextlib.ExitStack() as managers:
        for database, node in zip(databases.all, guarded):
            managers.enter_context(vip_manager(database, node))
        wait_for_address(databases.start())
        eventually(lambda: guarded[2].ctl("remove-server", 1).code == 0, "the first endpoint is removed")
        primary = databases.switch_over()
        wait_for_address(primary)
        primary.kill()
        wait_for_address(databases.primary())


def test_patroni_moves_from_etcd_while_postgresql_runs(api_trio):
    """The procedure of docs/etcd.md."""
    with etcd.Cluster(1) as old, Databases(2, hosts(old.formed())) as databases:
        primary = databases.start()
        since = [started(database) for database in databases]
        primary.patronictl("pause", "--wait")
        eventually(lambda: all("pause" in (database.data / "patroni.dynamic.json").read_text()
                               for database in databases), "each Patroni has stored the pause")
        databases.etcd3 = hosts(api_trio)
        for database in sorted(databases, key=lambda database: database is not primary):
            database.end_patroni(signal.SIGTERM)
            database.start()
            eventually(lambda: database.get("/config").get("pause") and primary.get("/leader"),
                       f"{database.name} uses raftd")
        old[1].kill()
        primary.patronictl("resume", "--wait")
        assert databases.primary() is primary
        assert [started(database) for database in databases] == since
        databases.switch_over()


def test_in_synchronous_mode_the_primary_goes_only_beside_a_synchronous_standby(api_trio):
    def check():
        return subprocess.run([shipped.share("patroni-check.py"), "before"], capture_output=True, text=True,
                              env={**os.environ, "PATRONICTL_CONFIG_FILE": primary.conf}, check=False)

    def tag(nosync):
        replica.conf.write_text(json.dumps({**replica.configuration(), "tags": {"nosync": nosync}}))
        replica.process.send_signal(signal.SIGHUP)

    with Databases(2, hosts(api_trio)) as databases:
        primary = databases.start()
        replica = next(database for database in databases if database is not primary)
        tag(True)
        eventually(lambda: replica.get("/patroni").get("tags"), "the replica has its tag")
        primary.patronictl("edit-config", "--set", "synchronous_mode=true", "--force", "--quiet")
        eventually(lambda: "no synchronous standby could take over" in check().stderr, "the check refuses")
        tag(False)
        eventually(lambda: check().returncode == 0, "the check passes")
        primary.end_patroni(signal.SIGTERM)
        assert databases.primary() is replica


def as_primary(*replicas, role="primary", **fields):
    return {"role": role, "replication": [{"application_name": x, "state": "streaming"} for x in replicas], **fields}


def as_replica(**fields):
    return {"role": "replica", "state": "running", **fields}


SYNCHRONOUS = {"synchronous_mode": True}
STRICT = {**SYNCHRONOUS, "synchronous_mode_strict": True}


@pytest.fixture(name="check")
def _check(tmp_path):
    """Returns a function that runs the check on the member a, against a mock of Patroni's API with TLS."""
    class Api(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps(answers[self.path]).encode())

    def check(members, settings, *python, trusts=True, name="a"):
        answers.update({f"/{each}": member for each, member in members.items()})
        answers["/config"] = settings
        answers["/cluster"] = {"members": [{"name": each, "api_url": f"https://{address}/{each}"} for each in members]}
        config = {"name": name, "restapi": {"listen": address, "certfile": "any"},
                  "ctl": {"cacert": str(tmp_path / "ca.crt")} if trusts else {}}
        (tmp_path / "config.yml").write_text(json.dumps(config))
        return subprocess.run([*python, shipped.share("patroni-check.py"), "before"], capture_output=True,
                              env={**os.environ, "PATRONICTL_CONFIG_FILE": tmp_path / "config.yml"}, text=True,
                              check=False)

    answers = {}
    subprocess.run([ROOT / "tests/lib/make-certs", tmp_path, "--cluster", "c", "--ids", "1"], check=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "1.crt", tmp_path / "1.key")
    with http.server.HTTPServer(("127.0.0.1", 0), Api) as server:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        address = f"127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield check
        server.shutdown()


@pytest.mark.parametrize("members, settings, words", [
    ({"a": as_primary("b"), "b": as_replica()}, {}, ""),
    ({"a": as_primary("b", pause=True), "b": as_replica()}, {}, "is paused"),
    ({"a": as_primary(), "b": as_replica()}, {}, "no replica"),
    ({"a": as_primary("b"), "b": as_replica(watchdog_failed=True)}, {"synchronous_mode": "off"}, "no replica"),
    ({"a": as_primary("b"), "b": as_replica()}, {"synchronous_mode": "quorum"}, "no synchronous standby"),
    ({"a": as_primary("b"), "b": as_replica(quorum_standby=True)}, {"synchronous_mode": "quorum"}, ""),
    ({"a": as_primary("b", role="standby_leader"), "b": as_replica()}, SYNCHRONOUS, ""),
    ({"a": as_replica(), "b": as_primary("a", role="standby_leader")}, STRICT, ""),
    ({"a": as_replica(sync_standby=True), "b": as_primary("a")}, SYNCHRONOUS, ""),
    ({"a": as_replica(sync_standby=True), "b": as_primary("a")}, STRICT, "commits would hang"),
    ({"a": as_replica(sync_standby=True), "b": as_primary("a"), "c": as_replica()}, STRICT, "commits would hang"),
    ({"a": as_replica(sync_standby=True), "b": as_primary("a", "c"), "c": as_replica()}, STRICT, ""),
    ({"a": as_primary("b"), "b": as_replica(sync_standby=True)}, STRICT, "commits would hang"),
    ({"a": as_primary("b", "c"), "b": as_replica(sync_standby=True), "c": as_replica()}, STRICT, ""),
    ({"renamed": as_primary(), "b": as_replica()}, {}, "Patroni's members are renamed, b")])
def test_the_standing_check_asks_each_member(check, members, settings, words):
    done = check(members, settings)
    assert done.returncode == bool(words) and words in done.stderr


def test_the_standing_check_verifies_the_certificate(check):
    done = check({"a": as_primary("b"), "b": as_replica()}, {}, trusts=False)
    assert done.returncode and "CERTIFICATE_VERIFY_FAILED" in done.stderr


def test_the_standing_check_finds_its_member_by_the_address(check):
    assert "patroni is the primary" in check({"patroni": as_primary(), "b": as_replica()}, {}, name=None).stderr
    assert "has no name" in check({"a": as_primary(), "b": as_replica()}, {}, name=None).stderr


def test_the_standing_check_names_a_member_that_does_not_answer(check):
    assert "b does not answer at https://" in check({"a": as_primary("b"), "b": 0}, {}).stderr


def test_the_standing_check_runs_on_the_oldest_python(check):
    done = check({"a": as_primary("b"), "b": as_replica()}, {}, oldest_python())
    assert (done.returncode, done.stderr) == (0, "")
