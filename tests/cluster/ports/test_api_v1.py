"""raftd's own paths on the [api] port: keys, leases, errors, users and limits."""
import functools
import json
import socket
import subprocess
import urllib.request

import pytest
from api_port import examples_of_the_manual, is_cut, until_metric
from api_users import line, log_in
from api_v1 import ask, error, new_lease, ok, send, status_of
from gateway import Client, Stream
from harness import CALM, SLOWDOWN, WITH_PARENT, wait_until


@pytest.mark.smoke
def test_keys_have_the_json_of_raftctl(api_node):
    client = Client(api_node.api)
    put = ok(client, "PUT keys/a/b%20c+d", b"\xff\0")
    assert put.keys() == api_node.ok("put", "a/z", "v").keys()
    assert ok(client, "PUT keys//t?ttl=1h").keys() == api_node.ok("put", "t", "v", "--ttl", "1h").keys()
    for path, words in {"keys/a/b%20c+d": ["get", "a/b c+d"], "keys//t?stale": ["get", "/t"], "keys": ["list"],
                        "keys?prefix=a/b+c%2B": ["list", "a/b c+"],
                        "keys?prefix=a/&limit=1&keys_only": ["list", "a/", "--limit", 1, "--keys-only"],
                        "keys?from=a/z&stale": ["list", "--from", "a/z"]}.items():
        assert ok(client, f"GET {path}") == api_node.ok(*words), path
    assert [ask(client, f"GET keys/{key}?raw").text for key in ("a/z", "/t")] == ["v", ""]
    assert ask(client, "HEAD keys/a/z?raw").headers["Content-Length"] == "1"
    refused = api_node.ctl("put", "t", "", "--if-revision", 0)
    assert ask(client, "PUT keys/t?if_revision=0").obj == {"error": {"code": refused.error, "message": refused.message}}
    assert ok(client, f"DELETE keys/a/b%20c+d?if_revision={put['revision']}&fence={put['term']}")["deleted"] == 1
    assert ok(client, "DELETE keys/t").keys() == api_node.ok("del", "a/z").keys()


def test_leases_have_the_json_of_raftctl(api_node):
    def timeless(lease):
        assert 0 < lease.pop("remaining_ms") <= lease["ttl_ms"]
        return lease

    client = Client(api_node.api)
    assert ok(client, "GET leases") == {"leases": [], "more_after": None}
    first, second = sorted((new_lease(client), new_lease(client)), key=lambda text: int(text, 16))
    assert ok(client, f"PUT keys/k?lease={second}")["lease"] == second
    expected = timeless(api_node.ok("renew-lease", second))
    assert [timeless(ok(client, f"{verb} leases/{second}")) for verb in ("GET", "POST")] == [expected] * 2
    assert [lease["lease"] for lease in ok(client, "GET leases")["leases"]] == [first, second]
    assert [*map(timeless, ok(client, f"GET leases?after={first}")["leases"])] == [expected]
    assert ok(client, "GET leases?after=7fffffffffffffff")["leases"] == []
    assert ok(client, f"DELETE leases/{second}").keys() == api_node.ok("remove-lease", first).keys()
    assert ask(client, "GET keys/k").status == 404
    assert ok(client, "POST leases?ttl=1ms")["ttl_ms"] == api_node.ok("add-lease", "--ttl", "1ms")["ttl_ms"]


ERRORS = {
    (400, "invalid"): [
        "GET keys/", "PUT keys/k?if_revison=1", "PUT keys/k?%ff%22", "PUT keys/k?ttl=x" + "%c3%a4" * 30,
        "PUT keys/k?lock=a", "PUT keys/k?lock=&fence=1", "PUT keys/k?lease=", "DELETE keys/k?ttl=1s", "GET changes",
        "GET changes?key=", "POST leases", "POST leases/", "GET leases/0", "POST locks/", "POST locks/a?watch",
        "POST locks/" + "n" * 464, "DELETE locks/a"],
    (404, "not_found"): ["GET keys/k", "GET keys/k?raw", "GET locks/a", "GET locks/a?watch=no", "GET keysk"],
    (404, "lease_not_found"): ["GET leases/7", "POST leases/7", "DELETE leases/7", "PUT keys/k?lease=7",
                               "POST locks/a?lease=7"],
    (405, "invalid"): ["POST keys/k", "DELETE keys", "PUT locks/a", "PATCH keys/k"],
    (409, "conflict"): ["PUT keys/k?if_revision=9&ttl=1h", "DELETE keys/k?if_revision=9"],
    (409, "stale_fence"): ["PUT keys/k?fence=99", "PUT keys/k?lock=a&fence=0", "DELETE keys/k?lock=a&fence=1"],
    (413, "too_large"): ["PUT keys/" + "k" * 4097, "GET keys?from=" + "k" * 4097],
}


def test_refusals_change_nothing(api_node):
    client = Client(api_node.api)
    for expected, requests in ERRORS.items():
        for request in requests:
            assert error(ask(client, request)) == expected, request
    assert ask(client, "PUT locks/a").headers["Allow"] == "POST, GET, DELETE"
    assert {ask(client, f"HEAD {path}").status for path in ("changes?key=k", "locks/a?watch")} == {400}
    for header in ({"Origin": "null"}, {"Sec-Fetch-Site": "none"}, {"User-Agent": "Mozilla/5.0"}):
        for request in ("GET keys", "POST locks/a", "GET changes?prefix="):
            assert error(ask(Client(api_node.api, header), request)) == (403, "permission_denied")
    assert (ok(client, "GET keys")["kvs"], ok(client, "GET leases")["leases"]) == ([], [])


def test_conditions_in_headers(api_node):
    def given(header, request, body=b""):
        with Client(api_node.api, dict([header.split(": ")])) as own:
            return ask(own, request, body)

    client = Client(api_node.api)
    first = given("If-None-Match: *", "PUT keys/k", b"one")
    ok(client, "PUT keys/other")
    etag = f'"{first.obj["revision"]}"'
    reads = [ask(client, request) for request in ("GET keys/k", "GET keys/k?raw&stale", "HEAD keys/k")]
    assert {answer.headers["ETag"] for answer in (first, *reads)} == {etag}
    for request in ("PUT keys/k", "PUT keys/k?ttl=1h", "DELETE keys/k"):
        for header in ("If-None-Match: *", 'if-match: "999"'):
            assert error(given(header, request)) == (412, "conflict"), (header, request)
    assert error(given(f"If-Match: {etag}", "PUT keys/new")) == (412, "conflict")
    assert error(given(f"If-Match: {etag}", "PUT keys/k?fence=99")) == (409, "stale_fence")
    assert error(given(f"If-Match: {etag}", "PUT keys/k?if_revision=0")) == (412, "conflict")
    assert given('If-Match: "999"', "GET keys/k?raw").text == given("Range: bytes=1-", "GET keys/k?raw").text == "one"
    second = given(f"If-Match: {etag}", "PUT keys/k", b"two")
    assert [given(f"If-Match: {tag}", "DELETE keys/k").status for tag in (etag, second.headers["ETag"])] == [412, 200]
    assert given("Content-Encoding: identity", "PUT keys/k").status == 200


CONDITIONS = [  # NOW is the revision of the key. Does it hold if the key exists, and if it does not?
    ("If-Match: *", True, False), ("If-Match: NOW", True, False), ('If-Match: "1", "x,y",\t"NOW"', True, False),
    ('If-Match: "999"\r\nIf-Match: "NOW"', True, False), ('If-Match: "998", "999"', False, False),
    ('If-Match: W/"NOW"', False, False), ('If-Match: "x,NOW,*,y"', False, False), ('If-Match: "0"', False, False),
    ("If-Match:", False, False), ('If-Match: ""', False, False), ('If-Match: "', False, False),
    (f'If-Match: "{"2" * 30}"', False, False), ('If-None-Match: "999", "x", W/', True, True),
    ('If-None-Match: "999", W/"NOW"', False, True), ('If-None-Match: "*"', False, True),
    ('If-Match: *\r\nIf-None-Match: "999"', True, False), ("If-Match: *\r\nIf-None-Match: *", False, False)]


def test_lists_of_tags_are_conditions(make_cluster):
    cluster = make_cluster(3, api=True, options=CALM).formed()
    client, follower = Client(cluster.leader().api), cluster.others(cluster.leader())[0]
    for method in ("PUT", "DELETE"):
        for header, *outcomes in CONDITIONS:
            for exists, holds in zip((True, False), outcomes):
                now = ok(client, "PUT keys/k", b"old")["revision"]
                if not exists:
                    ok(client, "DELETE keys/k")
                before = ok(client, "GET keys")
                status = status_of(follower, f"{method} /v1/keys/k", header.replace("NOW", str(now)))
                assert status == (200 if holds else 412), (method, header, exists)
                assert (ok(client, "GET keys") != before) == (holds and (exists or method == "PUT"))


def test_a_write_ignores_headers_that_change_nothing(api_node):
    date, client = "Thu, 01 Jan 1970 00:00:00 GMT", Client(api_node.api)
    for header in ("Content-Encoding: UTF-8", "Content-Encoding: identity, binary", "content-encoding: \xff",
                   f"If-Modified-Since: {date}", f"If-Unmodified-Since: {date}", 'If-Range: "9"', "Range: bytes=2-3",
                   'If-None-Match: "x"', "Content-Range: bytes 0-1/2", "X-HTTP-Method-Override: OWN"):
        assert status_of(api_node, "PUT /v1/keys/k", header.replace("OWN", "put"), "ab") == 200, header
        assert ask(client, "GET keys/k?raw").text == "ab"
        assert status_of(api_node, "DELETE /v1/keys/k", header.replace("OWN", "DELETE"), "") == 200, header
        assert status_of(api_node, "POST /v3/kv/put", header.replace("OWN", "POST"), '{"key":"aw=="}') == 200, header
    assert status_of(api_node, "DELETE /v1/keys/k", "Content-Encoding: gzip", "") == 200


NOT_HONOURED = [
    'If-Match : "9"', 'If: (["9"])', "Content-Encoding: gzip", "content-encoding: UTF-8, X-GZIP",
    "Content-Encoding: identity\r\nContent-Encoding: br", "X-HTTP-Method-Override: PATCH", "Content-Length: 1"]


def test_a_write_refuses_what_it_would_ignore(api_node):
    status = functools.partial(status_of, api_node)
    client = Client(api_node.api)
    lease = ok(client, "POST locks/k?ttl=1h")["lease"]
    ok(client, "PUT keys/k")
    before = ok(client, "GET keys")
    of_keys = ["PUT /v1/keys/k", "DELETE /v1/keys/k"]
    others = ["POST /v1/leases?ttl=1h", f"POST /v1/leases/{lease}", f"DELETE /v1/leases/{lease}", "POST /v1/locks/b",
              f"DELETE /v1/locks/k?lease={lease}", "POST /v3/kv/put", "POST /v3/kv/deleterange", "POST /v3/kv/txn"]
    for request in of_keys + others:
        body = '{"key":"aw=="}' if "/v3/" in request else "{}"
        for header in NOT_HONOURED + ["If-None-Match: *", 'If-Match: "2"', "If-Match: *"] * (request in others):
            assert status(request, header, body) == 400, (request, header)
    for part in ("2-3/4", "0-1/4", "0-1/*"):
        assert status("PUT /v1/keys/k", f"Content-Range: bytes {part}", "ab") == 400, part
    assert status("PUT /v1/keys/k", "If-Match: " + ", ".join(f'"{n}"' for n in range(1, 10))) == 400
    for coding in ("gzip, chunked", "identity"):
        assert status("PUT /v1/keys/k", f"Transfer-Encoding: {coding}", "1\r\nv\r\n0\r\n\r\n") == 400, coding
    assert status("PUT /v1/keys/k#1?if_revision=0", "Host: localhost") == 400
    assert {status("DELETE /v1/keys/k", "Host: localhost", body) for body in (
        "if_revision=9", '{"if_revision":9}', "a=b&lock=m&c", '{"a": 1, "fence" : 9}', '; name="if_revision"')} == {400}
    for body in ("a=b", '{"reason":"lock"}', "unlock=1&lock_id=2&lease=3", "a=lock"):
        assert status("DELETE /v1/keys/none", "Host: localhost", body) == 200, body
    assert ok(client, "GET keys") == before and len(ok(client, "GET leases")["leases"]) == 1
    assert status("DELETE /v1/keys/k", "Host: localhost", "{}") == 200


def test_limits(make_cluster):
    options = {**CALM, "api.max_streams": 1, "storage.state_max_bytes": "3M"}
    node = make_cluster(1, api=True, options=options).formed()[1]
    client, largest = Client(node.api), bytes(1 << 20)
    for request in ("PUT keys/k", "POST locks/a"):
        for body in (largest + b"x", largest * 3):
            client.ok("maintenance/status")
            assert error(ask(client, request, body)) == (413, "too_large")
    ok(client, "PUT keys/" + "k" * 4096, largest)
    ok(client, f"POST locks/{'n' * 463}?ttl=9000000000s&wait=9000000000s", largest)
    assert error(ask(client, "GET keys")) == (413, "too_large")
    for request in ("PUT keys/k", "POST locks/a"):
        assert error(ask(client, request, largest)) == (507, "no_space")
    assert error(ask(client, "GET changes?key=k&after=9223372036854775807")) == (410, "future_revision")
    with Stream(send(Client(node.api), "GET changes?key=k")) as stream:
        assert stream.head().status == 200
        assert error(ask(client, "GET changes?key=k")) == (429, "not_ready")
        with send(Client(node.api), f"POST locks/{'n' * 463}?wait=1h"):  # waiting for a lock has room of its own
            wait_until(lambda: len(ok(client, "GET leases")["leases"]) == 2, 30, "a client waits")
            assert error(ask(client, "POST locks/a")) == (429, "not_ready")
            assert len(ok(client, "GET leases")["leases"]) == 2


def test_a_stream_ends_with_its_client(api_node):
    """This client still takes heartbeats, so raftd cannot learn of its end by a write that fails."""
    for path in ("changes?key=k", "locks/a?watch"):
        with Stream(send(Client(api_node.api), f"GET {path}")) as stream:
            assert stream.head().status == 200
            stream.client.connection.sock.shutdown(socket.SHUT_WR)
            until_metric(api_node, "streams", 0)


def test_examples_of_the_manual(api_node):
    put, get, watch = examples_of_the_manual(api_node, "v1")
    with subprocess.Popen([*WITH_PARENT, *watch], stdout=subprocess.PIPE) as watcher:
        assert watcher.stdout.readline() == b": hb\n"
        subprocess.check_output(put)
        assert json.loads(subprocess.check_output(get))["value"] == "bar"
        assert b"event: put\n" in watcher.stdout
        watcher.terminate()


def test_usual_clients(guarded):
    def curl(*words, stdin=b""):
        return subprocess.run(["curl", "-sS", "--noproxy", "*", "-u", "root:secret", *words], input=stdin, check=True,
                              stdout=subprocess.PIPE, timeout=60 * SLOWDOWN).stdout

    url, value = f"http://{guarded.api}/v1", bytes(range(256)) * 4096
    curl("-fT-", f"{url}/keys/\u00e4", stdin=value)  # in chunks, after 100 Continue
    assert json.loads(curl("-XPUT", "--data-binary", "@-", f"{url}/keys/k", stdin=value * 3))["error"]["code"]
    for option in ("--http1.0", "--http2", "-HConnection: keep-alive"):  # each without a Content-Length
        curl("-fXPOST", option, f"{url}/leases?ttl=1h")
    login = urllib.request.HTTPBasicAuthHandler()  # sends the secret only after a 401
    login.add_password("raftd", url, "root", "secret")
    with urllib.request.build_opener(urllib.request.ProxyHandler({}), login).open(f"{url}/keys/%c3%a4?raw") as answer:
        assert answer.read() == value


def test_credentials(guarded):
    token = Client(guarded.api).ok("auth/authenticate", {"name": "app", "password": "secret"})["token"]
    for scheme in ("Bearer", "bearer"):
        client = Client(guarded.api, {"Authorization": f"{scheme} {token}"})
        client.ok("maintenance/status")
        assert [ask(client, f"PUT keys/{key}").status for key in ("app/k", "k")] == [200, 403]
    for client in (Client(guarded.api), log_in(guarded, "app", "wrong"),
                   *(Client(guarded.api, {"Authorization": f"Bearer {wrong}"}) for wrong in ("", token[:-1]))):
        for request in ("GET keys", "PUT keys/app/k", "GET changes?key=app/k", "GET leases", "POST locks/app"):
            assert error(ask(client, request)) == (401, "permission_denied")


def test_a_prefix_confines_its_user(guarded):
    app = log_in(guarded, "app")
    other, own = ok(log_in(guarded, "root"), "POST locks/x?ttl=1h"), ok(app, "POST locks/app?ttl=1h")
    for request in ("GET keys/app", "PUT keys/x", "DELETE keys/x", "GET keys", "GET keys?prefix=app",
                    "GET changes?prefix=", "GET changes?key=x&after=1", "POST locks/apple", "GET locks/x",
                    "GET locks/x?watch", f"DELETE locks/x?lease={other['lease']}",
                    f"PUT keys/app/k?lock=x&fence={other['fence']}",
                    *(f"{verb} leases/{other['lease']}" for verb in ("GET", "POST", "DELETE"))):
        assert error(ask(app, request)) == (403, "permission_denied"), request
    assert [len(ok(app, f"GET keys?prefix=app/&from={first}")["kvs"]) for first in "ax"] == [1, 0]
    assert [lease["lease"] for lease in ok(app, "GET leases")["leases"]] == [own["lease"]]
    ok(app, f"PUT keys/app/k?lock=app&fence={own['fence']}")
    assert [ask(app, f"{verb} leases/{own['lease']}").status for verb in ("POST", "DELETE") * 2] == [200, 200, 404, 404]


def test_a_removed_user_leaves_no_contestant(guarded, users):
    root = log_in(guarded, "root")
    ok(root, "POST locks/app?ttl=1h")
    waiter = Stream(send(log_in(guarded, "app"), "POST locks/app?ttl=1h&wait=1h"))
    until_metric(guarded, "streams", 1)
    users.write_text(line("root"))
    guarded.ok("reload")
    assert is_cut(waiter)
    until_metric(guarded, "streams", 0)
    assert len(ok(root, "GET leases")["leases"]) == 1
