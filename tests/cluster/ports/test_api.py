"""The [api] port: what test_differential.py cannot compare. These are the bytes of answers, calls that wait, and the
habits of HTTP clients."""
import http.client
import json
import re
import socket
import subprocess

import pytest
from api_port import contestant, dial, examples_of_the_manual, exchange, grant, request, stored, until_metric
from gateway import Client, b64, failure, named, watching
from harness import CALM, WITH_PARENT, wait_until
from inject import CALL, Attached
from needs import needs_strace
from views import metrics

NO_LEASE = (500, "requested lease not found")


# ---- Shapes ----

@pytest.mark.smoke
def test_bytes_of_answers(api_node):
    status, close = api_node.status(), "Connection: close\r\n"
    cluster_id = int(api_node.get("/v1/leader").obj["cluster_id"].replace("-", "")[:16], 16)
    header = f'"header":{{"cluster_id":"{cluster_id}","member_id":"1","revision":"2","raft_term":"{status["term"]}"}}'
    no_key = '"etcdserver: key is not provided"'
    for path, body, line, text in (
            ("kv/put", named("foo", value="YmFy"), "200 OK", f"{{{header}}}"),
            ("kv/range", named("foo"), "200 OK", f'{{{header},"kvs":[{{"key":"Zm9v","create_revision":"2",'
             '"mod_revision":"2","version":"1","value":"YmFy"}],"count":"1"}'),
            ("kv/put", {}, "400 Bad Request", f'{{"error":{no_key},"message":{no_key},"code":3}}'),
            ("watch", {"create_request": named("k" * 4097)}, "400 Bad Request", '{"error":{"grpc_code":3,'
             '"http_code":400,"message":"raftd: the key is too long: the limit is 4096 bytes",'
             '"http_status":"Bad Request"}}\n')):
        head, got = exchange(api_node, request(path, body, close)).decode().split("\r\n\r\n")
        assert got == text and head.startswith(f"HTTP/1.1 {line}\r\n")
        assert f"Content-Length: {len(text)}" in head.split("\r\n") and "Trailer" not in head
    message = f'{{"result":{{{header},"ID":"7"}}}}\n'
    head, got = exchange(api_node, request("lease/keepalive", {"ID": 7}, close)).decode().split("\r\n\r\n", 1)
    assert "Transfer-Encoding: chunked" in head.split("\r\n") and got == f"{len(message):x}\r\n{message}\r\n0\r\n\r\n"
    assert api_node.ok("get", "foo")["value"] == "bar"


def test_paths(api_node):
    client = Client(api_node.api)
    version = client.call("/version", b"{}", "GET").obj
    assert version.pop("raftd") and version == {"etcdserver": "3.6.0", "etcdcluster": "3.6.0"}
    assert client.call("/health", method="GET").text == '{"health":"true"}'
    assert list(client.ok("maintenance/alarm")) == list(client.ok("maintenance/defragment")) == ["header"]
    assert client.ok("/v3beta/kv/lease/leases") == client.ok("lease/leases")
    assert client.call("kv/range", method="GET").headers["Allow"] == "POST"
    for path, status in {"/health": 405, "kv/range/": 404, "/": 404, "/metrics": 405, "auth/authenticate": 412}.items():
        assert client.call(path).status == status, path
    for path in ("cluster/member/add", "maintenance/snapshot", "auth/user/add"):
        status, text = failure(client.call(path))
        assert status == 501 and "use raftctl" in text
    seen = metrics(api_node)
    assert (seen["raftd_api_requests_total"], seen["raftd_api_connections"]) == (15, 1)


def test_the_probes_of_etcd(make_cluster):
    cluster = make_cluster(2, api=True).formed()
    client = Client(cluster[1].api)
    wait_until(lambda: client.call("/readyz?exclude=data_corruption", method="GET").text == "ok\n", 30, "it is ready")
    assert "[+] leader ok" in client.call("/readyz?verbose", method="GET").text
    scraped = client.call("/metrics", method="GET")
    assert scraped.headers["Content-Type"] == cluster[1].get("/metrics").headers["Content-Type"]
    assert "\nraftd_api_connections 1\n" in scraped.text
    assert list(client.ok("auth/status")) == ["header"]  # JSON leaves out what is false
    cluster[2].kill()
    wait_until(lambda: client.call("/readyz", method="GET").status == 503, 30, "it is not ready")
    assert client.call("/livez", method="GET").text == "ok\n"


def test_there_is_no_websocket(api_node):
    client = Client(api_node.api, {"Connection": "Upgrade", "Upgrade": "websocket"})
    status, text = failure(client.call("watch", method="GET"))
    assert status == 405 and "no WebSocket" in text


def test_v2_reads_one_key(api_node):
    client = Client(api_node.api)
    path = "/v2/keys/a%20b/leader?quorum=true&recursive=false"
    answer = client.call(path, method="GET")
    assert answer.status == 404
    assert answer.obj == {"errorCode": 100, "message": "Key not found", "cause": "/a b/leader", "index": 1}
    for value in ("one", 't"wo'):
        client.ok("kv/put", named("/a b/leader", value=b64(value)))
    answer = client.call(path, method="GET")
    assert answer.headers["X-Etcd-Index"] == "3" and answer.obj == {
        "action": "get", "node": {"key": "/a b/leader", "value": 't"wo', "modifiedIndex": 3, "createdIndex": 2}}
    assert client.call(path, b"value=x", "PUT").status == 405
    assert client.call(path + "&wait=true", method="GET").status == 400
    assert client.call("/v2/keys/%ff%00", method="GET").obj["errorCode"] == 100


def test_examples_of_the_manual(api_node):
    put, get, watch = examples_of_the_manual(api_node, "v3")
    with subprocess.Popen([*WITH_PARENT, *watch], stdout=subprocess.PIPE) as watcher:
        assert json.loads(watcher.stdout.readline())["result"]["created"]
        subprocess.check_output(put)
        found = json.loads(subprocess.check_output(get))["kvs"][0]
        assert json.loads(watcher.stdout.readline())["result"]["events"] == [{"kv": found}]
        watcher.terminate()


# ---- Elections and locks ----

def test_members_and_an_election_through_all_of_them(make_cluster):
    cluster = make_cluster(3, api=True, options=CALM)
    cluster[3].options["api.advertise"] = "http://three.example:2379"
    cluster.formed().linked()
    assert cluster[1].status()["node"]["api"][0] == cluster[1].api
    assert "for clients" not in cluster[1].run("status", text=True).stdout
    assert "  for clients http://three.example:2379\n" in cluster[3].run("status", text=True).stdout
    clients = [Client(node.api) for node in cluster]
    listed = clients[0].ok("cluster/member/list")
    assert "revision" not in listed["header"]
    assert [(m["ID"], m["name"], m.get("clientURLs")) for m in listed["members"]] == [
        ("1", "n1", [f"http://{cluster[1].api}"]), ("2", "n2", [f"http://{cluster[2].api}"]),
        ("3", "n3", ["http://three.example:2379"])]
    assert {client.ok("maintenance/status")["leader"] for client in clients} == {str(cluster.leader().id)}
    target = str(cluster.leader().id % 3 + 1)
    clients[0].ok("maintenance/transfer-leadership", {"targetID": target})
    assert clients[int(target) - 1].ok("maintenance/status")["leader"] == target

    grant(clients[0], 30, 20, 10)
    observer = clients[2].stream("election/observe", {"name": b64("e")})
    first, second, third = map(contestant, clients, (30, 20, 10))
    holder = first.receive().obj["leader"]
    assert holder == {"name": b64("e"), "key": b64("e/1e"), "rev": "2", "lease": "30"}
    assert observer.next()["result"]["kv"]["value"] == b64("v30")
    clients[1].ok("election/proclaim", {"leader": holder, "value": b64("news")})
    resigned = clients[2].ok("election/resign", {"leader": holder})
    assert second.receive().obj["header"]["revision"] == resigned["header"]["revision"]
    revoked = clients[0].ok("lease/revoke", {"ID": 20})
    assert third.receive().obj["header"]["revision"] == revoked["header"]["revision"]
    assert [observer.next()["result"]["kv"]["value"] for _ in range(3)] == [b64("news"), b64("v20"), b64("v10")]


@pytest.mark.parametrize("path", ["election/campaign", "lock/lock"])
def test_contestants_that_do_not_win(api_node, path):
    client = Client(api_node.api)
    grant(client, 1, 2, 3, 4, 5, 6)
    holder, leaving, revoked, deleted, first_try, _last, second_try = (
        contestant(client, lease, path) for lease in (1, 2, 3, 4, 5, 6, 5))
    assert holder.receive().status == 200
    leaving.close()
    first_try.close()
    client.ok("lease/revoke", {"ID": 3})
    client.ok("kv/deleterange", named("e/4"))
    assert failure(revoked.receive()) == failure(deleted.receive()) == NO_LEASE
    until_metric(api_node, "streams", 2)
    assert not stored(client, "e/2") and stored(client, "e/5")
    client.ok("lock/unlock", named("e/1"))
    assert b64("e/5") in second_try.receive().text


def test_a_lock_passes_on_when_its_lease_expires(make_cluster):
    client = Client(make_cluster(1, api=True).formed()[1].api)

    def held_briefly():
        lease = client.ok("lease/grant", {"TTL": 1})["ID"]
        return client.call("lock/lock", {"name": b64("e"), "lease": lease}).obj.get("key")
    first = wait_until(held_briefly, 60, "a lock with a short lease")
    second = client.ok("lock/lock", {"name": b64("e")})["key"]
    assert "kvs" not in client.ok("kv/range", {"key": first})
    lease = client.ok("kv/range", {"key": second})["kvs"][0]["lease"]
    assert client.ok("lease/timetolive", {"ID": lease})["grantedTTL"] == "60"


# ---- Habits of HTTP clients ----

def test_forms_of_bodies(api_node):
    body = json.dumps(named("k", value=b64("v" * 100000))).encode()
    with dial(api_node) as s, s.makefile("rb") as answer:
        s.sendall(request("kv/put", json.loads(body), "Expect: 100-continue\r\n").removesuffix(body))
        assert answer.readline() + answer.readline() == b"HTTP/1.1 100 Continue\r\n\r\n"
        s.sendall(body)
        assert answer.readline() == b"HTTP/1.1 200 OK\r\n"
    client = Client(api_node.api)
    client.connection.request("POST", "/v3/kv/put", (body[at:at + 100] for at in range(0, len(body), 100)))
    assert client.receive().status == 200 and stored(client, "k")["version"] == "2"
    for header in (b"", b"Connection: keep-alive\r\n"):  # curl -X POST sends no length
        with dial(api_node) as s:
            s.sendall(b"POST /v3/lease/leases HTTP/1.1\r\nHost: localhost\r\n" + header + b"\r\n")
            assert s.recv(12) == b"HTTP/1.1 200"


@pytest.mark.parametrize("header", ["", "Connection: Keep-Alive\r\n"], ids=["close", "keep-alive"])
def test_a_stream_of_http_1_0_ends_with_its_connection(api_node, header):
    with dial(api_node) as s:
        s.sendall(request("lease/keepalive", {"ID": 7}, header, "1.0"))
        answer = http.client.HTTPResponse(s)
        answer.begin()
        assert json.loads(answer.read())["result"]["ID"] == "7"


def test_pipelined_requests_are_answered_in_order(api_node):
    requests = [request("lease/keepalive" if i % 2 else "lease/timetolive", {"ID": i}) for i in range(1, 300)]
    with dial(api_node) as s:
        s.sendall(b"".join(requests))
        s.shutdown(socket.SHUT_WR)
        assert list(map(int, re.findall(rb'"ID":"(\d+)"', s.makefile("rb").read()))) == list(range(1, 300))


@needs_strace
def test_a_request_costs_one_read_and_one_write(api_node, tmp_path):
    def ask(path):
        s.sendall(request(path, named("k")))
        assert s.recv(4096).startswith(b"HTTP/1.1 200")

    with dial(api_node) as s:
        ask("kv/put")
        with Attached(api_node, None, tmp_path / "calls", "%net,%desc"):
            for path in ("kv/put", "kv/range") * 11:
                ask(path)
    lines = (tmp_path / "calls").read_text().splitlines()
    kinds = [CALL.match(line).group(2) for line in lines if "<socket:" in line and CALL.match(line)]
    assert kinds[kinds.index("recvfrom"):][:40] == ["recvfrom", "sendto"] * 20


def test_a_request_is_carried_out_after_its_client_has_left(api_node):
    api_node.pause()
    with dial(api_node) as s:
        s.sendall(request("kv/put", named("k")))
    api_node.resume()
    assert watching(Client(api_node.api), "k", start_revision=2).next()["result"]["events"]


def test_checks_of_haproxy(api_node):
    for check in (b"OPTIONS /", b"OPTIONS /health", b"HEAD /health", b"GET /health"):
        assert exchange(api_node, check + b" HTTP/1.0\r\n\r\n").startswith(b"HTTP/1.0 200 "), check


def test_clients_of_other_protocols_are_refused_and_logged_once(api_node):
    for _ in range(3):
        with api_node.connect_http() as s:
            s.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0")
            assert s.recv(12) == b"HTTP/1.1 400"
        assert exchange(api_node, b"\x16\x03\x01").startswith(b"HTTP/1.1 400")
    api_node.stop()
    assert api_node.log_text().count("speaks TLS on a port without TLS") == 1
    assert api_node.log_text().count("gRPC") == 1
