"""Which clients the [api] port accepts, and which keys they can use."""
import concurrent.futures
import ctypes
import http.client
import os
import re
import socket
import stat
import subprocess

import pytest
from api_port import grant, is_cut, stored, until_metric
from api_users import line, log_in
from certs import Certs
from gateway import FAILURES, Client, b64, failure, named, watching
from harness import CALM, EXIT_CONFIG, RAFTD, SLOWDOWN, UnixHTTPConnection, wait_until
from service_manager import start_on
from shaped import can_make_namespaces
from views import metrics

CLONE_NEWNET = 0x40000000


def does_not_start(node, why):
    node.wait_exit(30, expect=EXIT_CONFIG)
    assert why in node.log_text()


# ---- Users ----

@pytest.mark.smoke
def test_credentials(guarded):
    stranger = Client(guarded.api)
    paths = """kv/range kv/put kv/deleterange kv/txn kv/compaction watch lease/grant lease/revoke lease/keepalive
        lease/timetolive lease/leases kv/lease/revoke election/campaign election/proclaim election/resign
        election/leader election/observe lock/lock lock/unlock maintenance/status /v3beta/kv/put""".split()
    for path in paths:
        assert failure(stranger.call(path, named("k"))) == (400, "user name is empty"), path
    assert "user name is empty" in stranger.call("/v2/keys/k", method="GET").text
    assert stranger.ok("cluster/member/list")["members"]
    assert {stranger.call(path, method="GET").status for path in ("/version", "/health", "/livez")} == {200}
    for answer in (log_in(guarded, "root", "wrong").call("kv/put"), log_in(guarded, "other").call("kv/put"),
                   stranger.call("auth/authenticate", {"name": "root"})):
        assert failure(answer) == (400, "authentication failed, invalid user ID or password")
    assert metrics(guarded)["raftd_api_denied_total"] == len(paths) + 4


def test_the_metrics_need_a_user(make_cluster, users):
    def scrape(client):
        return client.call("/metrics", method="GET")

    node = make_cluster(1, api=True, options={"api.users": users, "http.show_locks": "yes"}).formed()[1]
    node.run("once", "private", "--every", "1h", "--", "true")
    assert scrape(Client(node.api)).status == scrape(log_in(node, "root", "wrong")).status == 401
    assert 'name="private"' in scrape(log_in(node, "root")).text
    confined = scrape(log_in(node, "app"))
    assert "raftd_api_connections" in confined.text and "private" not in confined.text
    browser = log_in(node, "root")
    browser.headers["User-Agent"] = "Mozilla/5.0"
    assert scrape(browser).status == 403
    wait_until(lambda: Client(node.api).call("/readyz", method="GET").status == 200, 30, "a stranger sees it ready")
    assert log_in(node, "app").ok("auth/status")["enabled"] is True


@pytest.mark.parametrize("prefix, words", [("/service/*", "write /service/\n"), ("*", "leave it out"),
                                           ("/{{scope}}/", "has a placeholder")])
def test_a_prefix_that_is_a_pattern_gets_a_warning(guarded, users, prefix, words):
    made = guarded.run("new-user", "patroni", prefix, text=True)
    assert made.returncode == 0 and words in made.stderr
    users.write_text(made.stdout)
    checked = subprocess.run([RAFTD, "-c", guarded.conf, "--check-config"], capture_output=True, text=True, check=True)
    assert f"{users}: warning: the prefix {prefix} of patroni" in checked.stderr and words in checked.stderr
    guarded.ok("reload")
    wait_until(lambda: f"the prefix {prefix} of patroni" in guarded.log_text(), 30, "the log has the warning")


def test_a_wrong_secret_is_logged(guarded):
    stranger = Client(guarded.api)
    stranger.call("kv/put")
    for _ in range(3):
        log_in(guarded, "root", "hunter2").call("/v1/keys", method="GET")
        stranger.call("auth/authenticate", {"name": "app", "password": "hunter2"})
        Client(guarded.api, {"Authorization": "hunter2"}).call("kv/put")
    guarded.stop()
    logged = re.findall(r"wrong secret or token user=(\S+) address=127.0.0.1:", guarded.log_text())
    assert [name.strip('"') for name in logged] == ["root", "app", "(unknown)"]
    assert "hunter2" not in guarded.log_text()


def test_a_token_is_valid_on_every_member_of_its_cluster(make_cluster, users, guarded):
    cluster = make_cluster(2, api=True, options={"api.users": users}).formed()
    token = Client(cluster[1].api).ok("auth/authenticate", {"name": "app", "password": "secret"})["token"]
    for node in cluster:
        Client(node.api, {"Authorization": token}).ok("maintenance/status")
    for node, wrong in ((guarded, token), (cluster[1], token[:-1]), (cluster[1], token.replace("app", "root"))):
        assert failure(Client(node.api, {"Authorization": wrong}).call("kv/put")) == (401, "invalid auth token")


def test_a_prefix_confines_its_user(guarded):
    root, app = log_in(guarded, "root"), log_in(guarded, "app")
    grant(app, 1, 2)
    root.ok("kv/put", named("other", lease=1))
    calls = [("lease/revoke", {"ID": 1}), ("lease/timetolive", {"ID": 1, "keys": True}), ("kv/put", named("app")),
             ("kv/compaction", {"revision": 2}), ("lock/unlock", named("other")), ("watch", {"create_request": {}})]
    calls += [(f"election/{call}", {"leader": named("other", rev=2)}) for call in ("proclaim", "resign")]
    calls += [(path, {"name": b64("apple")})
              for path in ("lock/lock", "election/campaign", "election/leader", "election/observe")]
    for keys in (named("other"), named("app/", range_end=b64("\0")), named("app/", range_end=b64("app0\0")),
                 named("app", range_end=b64("app0"))):
        calls += [("kv/range", keys), ("kv/deleterange", keys), ("watch", {"create_request": keys}),
                  ("kv/txn", {"compare": [keys]}),
                  ("kv/txn", {"failure": [{"request_txn": {"success": [{"request_range": keys}]}}]})]
    for path, body in calls:
        assert failure(app.call(path, body))[1] == "permission denied", (path, body)
    assert app.call("/v2/keys/other", method="GET").status == 403
    assert stored(root, "other")["version"] == "1"
    app.ok("lock/lock", {"name": b64("app/e"), "lease": 2})
    assert app.ok("kv/range", named("app/", range_end=b64("app0")))["count"] == "1"
    app.ok("lease/revoke", {"ID": 2})


def test_the_leases_of_another_user(guarded, users):
    """tests/unit/core/etcd/test_access.c has all calls."""
    root, app = log_in(guarded, "root"), log_in(guarded, "app")
    leases = [root.ok("lease/grant", {"TTL": 3600})["ID"] for _ in range(2)]
    root.ok("kv/put", named("other", lease=leases[0]))
    for _ in range(2):
        assert "leases" not in app.ok("lease/leases")
        for lease in leases:
            for path, body in (("lease/keepalive", {"ID": lease}), ("kv/put", named("app/k", lease=lease))):
                assert failure(app.call(path, body)) == (403, "permission denied")
        users.write_text(line("new", "new/") + line("app", "app/") + line("root"))
        guarded.ok("reload")


def test_reload(guarded, users):
    root, app = log_in(guarded, "root"), log_in(guarded, "app")
    kept, changed = watching(root, "app/k"), watching(app, "app/k")
    users.write_text("root secret\n")
    assert guarded.ctl("reload").code != 0
    app.ok("kv/range", named("app/k"))
    users.write_text(line("app", "app/", "new") + line("root"))
    guarded.ok("reload")
    assert app.call("kv/put", named("app/k")).status == 400
    log_in(guarded, "app", "new").ok("kv/put", named("app/k"))
    assert is_cut(changed) and kept.next()["result"]["events"]

    users.write_text("")
    guarded.options["api.users"] = ""  # this needs a restart
    guarded.write_conf()
    guarded.ctl("reload")
    assert failure(Client(guarded.api).call("kv/put", named("k"))) == (400, "user name is empty")


def test_a_file_that_all_can_read_is_refused(make_cluster, users):
    users.chmod(0o644)
    does_not_start(make_cluster(1, api=True, options={"api.users": users})[1].start(wait=False), "chmod o-rwx")


def test_browsers_are_refused(api_node):
    for headers in ({"Origin": "null"}, {"sec-fetch-site": "same-origin"}):
        for method in ("POST", "OPTIONS"):
            answer = Client(api_node.api, headers).call("kv/put", named("k"), method)
            assert answer.status == 403 and "access-control" not in str(answer.headers).lower()
    assert Client(api_node.api, {"User-Agent": "Mozilla/5.0"}).call("/v2/keys/k", method="GET").status == 403
    assert not stored(Client(api_node.api), "k")


# ---- Sockets ----

def test_a_unix_socket(make_cluster):
    node = make_cluster(1, api=True, options=CALM)[1]
    path = node.dir / "api.sock"
    node.options.update({"api.listen": f"unix:{path}", "admin.group": "nogroup" if os.geteuid() == 0 else ""})
    node.cluster.formed()
    assert (stat.S_IMODE(path.stat().st_mode), path.group()) == (0o660, node.options["admin.group"] or node.dir.group())
    client = Client(node.api)
    client.connection = UnixHTTPConnection(path, 30 * SLOWDOWN)
    client.ok("kv/put", named("k"))
    node.stop()
    assert not path.exists()


def test_beyond_loopback(make_cluster, users):
    if not can_make_namespaces():
        pytest.skip("this user cannot make a network namespace")

    def in_a_namespace():
        assert ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0 and os.system("ip link set lo up") == 0
        node = make_cluster(1, api=True, options={**CALM, "api.allow": "root"})[1]
        node.cluster.accepts_risks = False
        with socket.create_server(("0.0.0.0", node.api_port)) as listener:
            start_on(node, listener)
            does_not_start(node, "other hosts could write through a socket")
        node.cluster.options = {**CALM, "api.listen": f"0.0.0.0:{node.api_port}"}
        does_not_start(node.start(wait=False), "other hosts could read and change all keys")
        for options in ({"api.open": "yes"}, {"api.users": users, "api.https": "no"}):
            node.options = options
            log_in(node.start(), "root").ok("kv/put", named("k"))
            node.stop()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:  # the namespace belongs to one thread
        pool.submit(in_a_namespace).result()


# ---- HTTPS ----

def secure_client(node, context):
    client = Client(node.api)
    client.connection = http.client.HTTPSConnection(node.api, timeout=30 * SLOWDOWN, context=context)
    return client


def test_https(make_cluster, tmp_path):
    certs = Certs(tmp_path / "certs", ids="1")
    node = make_cluster(1, api=True, options={**CALM, **certs.options(1), "api.https": "yes",
                                              "raft.shutdown_transfer_timeout": "5m"}).formed()[1]
    assert "this port speaks HTTPS" in Client(node.api).call("/health", method="GET").text
    client, waiting = (secure_client(node, certs.client(alpn="http/1.1")) for _ in range(2))
    assert client.ok("cluster/member/list")["members"][0]["clientURLs"] == [f"https://{node.api}"]
    grant(client, 1, 2)
    client.ok("lock/lock", {"name": b64("e"), "lease": 1})
    waiting.send("lock/lock", {"name": b64("e"), "lease": 2})
    wait_until(lambda: stored(client, "e/2"), 30, "the candidate waits")
    waiting.close()
    wait_until(lambda: not stored(client, "e/2"), 30, "the candidate has left")
    client.ok("kv/put", named("k", value=b64("v" * 1000)))

    # This write waits for 20 ms, so the stop usually comes before its answer.
    requests = metrics(node)["raftd_api_requests_total"]
    client.send("kv/txn", {"compare": [named("e/1", target="LEASE", lease=1)],
                           "success": [{"request_put": named("k", prev_kv=True)}]})
    until_metric(node, "requests_total", requests + 1)
    node.process.terminate()
    assert b64("v" * 1000) in client.receive().text
    node.wait_exit(30, expect=0)


def test_client_certificates(make_cluster, tmp_path):
    members, clients = Certs(tmp_path / "members", ids="1"), Certs(tmp_path / "clients", "apps", ids="1")
    node = make_cluster(1, api=True, options={**CALM, **members.options(1), "api.https": "yes",
                                              "api.client_ca": clients.path("ca.crt")}).formed()[1]
    for refused in (2, 4):
        for context in (members.client(alpn=None), members.client(1, alpn=None)):
            with pytest.raises(FAILURES):
                secure_client(node, context).call("kv/put", named("k"))
        until_metric(node, "tls_refused_total", refused)
        assert not stored(secure_client(node, clients.client(1, members.path("ca.crt"), alpn=None)), "k")
        node.ok("reload")


def test_a_reload_names_its_files_and_closes_what_they_refuse(make_cluster, tmp_path):
    members, old, new = (Certs(tmp_path / name, ids="1") for name in ("members", "old", "new"))
    trusted = tmp_path / "clients.crt"
    trusted.write_text(old.path("ca.crt").read_text() + new.path("ca.crt").read_text())
    node = make_cluster(1, api=True, options={**CALM, **members.options(1), "api.https": "yes",
                                              "api.client_ca": trusted}).formed()[1]
    removed, waiter, kept = (secure_client(node, certs.client(1, members.path("ca.crt"), alpn=None))
                             for certs in (old, old, new))
    kept.ok("/v1/locks/m?ttl=1h")
    waiter.send("/v1/locks/m?ttl=1h&wait=1h")
    until_metric(node, "streams", 1)
    assert node.ok("reload")["changed"] == []
    removed.ok("kv/put", named("k"))

    trusted.write_text(new.path("ca.crt").read_text())
    changed = node.ok("reload")["changed"]
    with pytest.raises(FAILURES):
        removed.call("kv/put", named("k"))
    until_metric(node, "streams", 0)
    assert changed == ["api.client_ca"] and stored(kept, "k")["version"] == "1"

    members.make("1")
    assert node.ok("reload")["changed"] == ["tls.cert", "tls.key"]
    members.path("ca.crt").write_text(members.path("ca.crt").read_text() + new.path("ca.crt").read_text())
    assert node.ok("reload")["changed"] == ["tls.ca"]
    kept.ok("kv/put", named("k"))
