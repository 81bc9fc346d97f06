"""Loopback is no permission: neither another local user nor a web page may use the ports by default."""
import contextlib
import os
import socket
import subprocess

import pytest
from gateway import Client, named
from grpc_client import Connection, field
from harness import CALM, EXIT_CONFIG, RAFTD, SLOWDOWN, wait_until
from needs import needs_namespaces

NOBODY = 65534
APP = 5001
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can change its user")


def connect_as(uid, address):
    """A connection whose socket belongs to that user."""
    host, port = address.rsplit(":", 1)
    client = socket.socket(socket.AF_INET6 if host[0] == "[" else socket.AF_INET)
    os.fchown(client.fileno(), uid, -1)
    client.settimeout(20 * SLOWDOWN)
    client.connect((host.strip("[]"), int(port)))
    return client


def call_as(uid, node, path, body=b"", method="POST"):
    with Client(node.api) as client:
        client.connection.sock = connect_as(uid, node.api)
        return client.call(path, body, method)


def may_put(uid, node):
    answer = call_as(uid, node, "/v1/keys/k", b"v", "PUT")
    assert answer.status in (200, 403), answer.text
    return answer.status == 200


def check_config(node, *options):
    node.write_conf()
    words = [word for option in options for word in ("-o", option)]
    return subprocess.run([RAFTD, "-c", node.conf, "--check-config", *words], capture_output=True, text=True,
                          check=False)


@pytest.fixture(name="idle")
def _idle(make_cluster):
    """A node that is not started, and whose file has only the settings that the test names."""
    cluster = make_cluster(1, api=True, options=CALM)
    cluster.accepts_risks = False
    return cluster[1]


# ---- The configuration ----

def test_a_tcp_address_has_to_say_who_may_use_it(idle):
    refused = check_config(idle)
    assert refused.returncode == EXIT_CONFIG
    assert all(words in refused.stderr for words in (idle.api, "every local user", "allow = USER", "open = yes"))
    idle.start(wait=False).wait_exit(30, expect=EXIT_CONFIG)
    for option in ("api.allow=root", "api.open=yes"):
        accepted = check_config(idle, option)
        assert (accepted.returncode, accepted.stderr) == (0, "")


def test_secrets_cross_the_network_as_plain_text_only_by_choice(idle, users):
    idle.options.update({"api.users": users, "http.show_locks": "no"})
    assert check_config(idle).returncode == 0
    idle.options["api.listen"] = f"0.0.0.0:{idle.api_port}"
    refused = check_config(idle)
    assert refused.returncode == EXIT_CONFIG and "https = yes" in refused.stderr and "https = no" in refused.stderr
    accepted = check_config(idle, "api.https=no")
    assert (accepted.returncode, accepted.stderr) == (0, "")


def test_an_unknown_account_gets_a_warning(idle):
    checked = check_config(idle, "api.allow=root, 4711, postgress")
    assert checked.returncode == 0 and checked.stderr.count("warning") == 1 and '"postgress"' in checked.stderr


def test_a_reload_fails_while_a_restriction_is_not_in_force(idle):
    idle.options["api.open"] = "yes"
    idle.start()
    idle.options = {"api.open": "yes", "storage.map_size": "2G"}
    idle.write_conf()
    assert idle.ok("reload")["needs_restart"] == ["storage.map_size"]
    idle.options = {"api.allow": "root"}
    idle.write_conf()
    answer = idle.ctl("reload")
    assert answer.code == 1 and answer.obj["needs_restart"] == ["api.allow", "api.open"]


# ---- [api] allow ----

@needs_root
@pytest.mark.smoke
@pytest.mark.parametrize("allow", ["daemon, 5001", "5001 1"])
def test_only_the_listed_accounts_use_the_port(idle, allow):
    idle.options["api.allow"] = allow
    idle.cluster.formed()
    idle.ok("put", "secret", "of root")
    assert [may_put(uid, idle) for uid in (0, 1, APP, 2, NOBODY, 5002)] == [True] * 3 + [False] * 3
    for path, body, method in (("kv/range", named("secret"), "POST"), ("lease/revoke", {"ID": 1}, "POST"),
                               ("watch", {"create_request": named("secret")}, "POST"), ("/v1/keys/secret", b"", "GET"),
                               ("/v2/keys/secret", b"", "GET"), ("/metrics", b"", "GET")):
        answer = call_as(NOBODY, idle, path, body, method)
        assert answer.status == 403 and "allow in [api]" in answer.text, path
    assert call_as(NOBODY, idle, "/health", method="GET").status == 200
    with Connection(connect_as(NOBODY, idle.api)) as stranger, Connection(connect_as(1, idle.api)) as listed:
        assert stranger.call("KV/Range", field(1, b"secret")).code == 7
        assert b"of root" in listed.call("KV/Range", field(1, b"secret"))
    assert idle.log_text().count(f"uid={NOBODY}") == 1


@needs_root
@pytest.mark.parametrize("host", ["[::1]", "localhost"])
def test_the_owner_is_found_on_each_loopback_address(own_network, idle, host):
    idle.api = f"{host}:{idle.api_port}"
    idle.options["api.allow"] = APP
    idle.cluster.formed()
    assert may_put(APP, idle) and not may_put(NOBODY, idle)


@needs_root
def test_a_client_that_has_closed_its_socket_is_not_taken_for_root(idle):
    idle.options["api.allow"] = "root"
    idle.cluster.formed()
    idle.pause()
    with connect_as(NOBODY, idle.api) as client:
        client.sendall(b"PUT /v1/keys/k HTTP/1.1\r\nContent-Length: 1\r\n\r\nv")
        port = client.getsockname()[1]
    wait_until(lambda: subprocess.check_output(["ss", "-Htn", "state", "fin-wait-2", f"sport = {port}"]), 10, "its end")
    idle.resume()
    wait_until(lambda: "the account of a client is unknown" in idle.log_text(), 30, "raftd refuses it")
    idle.ok("put", "later", "v")
    assert idle.ctl("get", "k").code != 0


@needs_root
@needs_namespaces
def test_accounts_and_groups_change_while_raftd_runs(idle, tmp_path):
    passwd, group = tmp_path / "passwd", tmp_path / "group"
    passwd.write_text("root:x:0:0::/:/bin/sh\n")
    group.write_text("operators:x:50:ann\n")
    idle.options.update({"api.allow": "app", "admin.group": "operators"})
    idle.wrapper = ["unshare", "--mount", "sh", "-c",
                    'mount --bind "$0" /etc/passwd && mount --bind "$1" /etc/group && shift && exec "$@"',
                    passwd, group]
    idle.start(wait=False).wrapped = False
    idle.wait_ready()
    idle.cluster.settled()
    assert not may_put(APP, idle)

    passwd.write_text(f"app:x:{APP}:1::/:\nann:x:5002:1::/:\nbob:x:5003:50::/:\neve:x:5004:1::/:\n")
    wait_until(lambda: may_put(APP, idle), 30, "the new account is admitted", poll_s=0.3)
    assert [may_put(uid, idle) for uid in (5002, 5003, 5004)] == [True, True, False]

    passwd.write_text("ann:x:5002:1::/:\n")  # a directory that is down knows no account
    group.write_text("operators:x:50:\n")
    wait_until(lambda: not may_put(5002, idle), 30, "the former member of the group is refused", poll_s=0.3)
    assert may_put(APP, idle)

    passwd.write_text(f"other:x:{APP}:1::/:\n")
    wait_until(lambda: not may_put(APP, idle), 30, "the next owner of the uid is refused", poll_s=0.3)


# ---- The members' port on loopback ----

@needs_root
@pytest.mark.parametrize("is_open", [False, True])
def test_another_user_cannot_act_as_a_member(make_cluster, is_open):
    def is_kept(uid):
        with connect_as(uid, node.address) as client:
            node.ok("put", "k", "v")  # raftd has accepted the connection by now
            client.setblocking(False)
            with contextlib.suppress(BlockingIOError):
                return client.recv(1) != b""
            return True

    node = make_cluster(1, options={"node.open": "yes"} if is_open else {}).formed()[1]
    assert is_kept(0)
    assert is_kept(NOBODY) == is_open


# ---- The header Host ----

def status_with(host, address, path):
    with Client(address, {"Host": host}) as client:
        return client.call(path, method="GET").status


def test_a_foreign_host_name_is_refused_on_loopback(make_cluster):
    node = make_cluster(1, api=True, options={"api.allow": "root"}).formed()[1]
    for address, path in ((node.http, "/v1/status"), (node.api, "/v1/keys")):
        for host in ("attacker.example", "attacker.example:80", "localhost.attacker.example", "127.0.0.1.example",
                     "notlocalhost", f"{socket.gethostname()}.attacker.example"):
            assert status_with(host, address, path) == 421, host
        for host in (address, "localhost", "LOCALHOST.:7480", "a.localhost", "[::1]:1", "10.0.0.9", "n1", "",
                     socket.gethostname()):
            assert status_with(host, address, path) == 200, host
    with Client(node.api, {"Host": "attacker.example"}) as client:
        assert "Host: localhost" in client.call("kv/put", named("k")).text
    assert node.get("/v1/status", {"Host": "attacker.example"}).status == 200  # no page reaches a Unix socket


@needs_namespaces
def test_the_names_in_etc_hosts_are_accepted(make_cluster, tmp_path):
    (tmp_path / "hosts").write_text("127.0.1.1 web1.example.org web1\n10.0.0.2 web2.example.org\n")
    node = make_cluster(1)[1]
    node.wrapper = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', tmp_path / "hosts"]
    node.start(wait=False).wrapped = False
    node.wait_ready()
    hosts = ("web1.example.org:7480", "web1", "web2.example.org")
    assert [status_with(host, node.http, "/v1/status") for host in hosts] == [200, 200, 421]


def test_each_host_name_is_accepted_by_a_port_that_is_open_or_has_users(own_network, make_cluster, users):
    for options in ({"api.open": "yes"}, {"api.users": users}):
        node = make_cluster(1, api=True, options=options)[1]
        node.options["http.listen"] = "0.0.0.0:" + node.http.rsplit(":", 1)[1]
        node.cluster.formed()
        assert status_with("proxy.example", node.api, "/version") == 200
        assert status_with("proxy.example", node.http, "/v1/status") == 200
