"""[http] https = yes: HTTPS gives the same answers as HTTP, and other connections cost little."""
import contextlib
import http.client
import json
import os
import random
import re
import shutil
import socket
import ssl
import subprocess

import pytest
from certs import Certs, secured
from cost import HAS_SANITIZER, anonymous_bytes, descriptors
from example_sidecars import Python, Shell
from harness import CALM, EXIT_CONFIG, RAFTD, SEED, SLOWDOWN, wait_until
from load import Load
from needs import needs_program
from raw_sockets import reset
from timing import Stopwatch
from views import metrics

SHAKE_S = 5  # the time limit of a handshake
REQUEST_S = 10  # the time limit of a request, and of a client that does not read its answer
IDLE = 300
SILENT = 100
PATHS = ("/livez", "/readyz", "/readyz?verbose", "/health/leader", "/leader", "/primary", "/health/follower",
         "/replica", "/v1/leader", "/v1/status", "/v1/members", "/metrics", "/nothing")


def claiming(cluster, path):
    """Form the cluster, and wait until its leader may act."""
    cluster.certs = secured(cluster, path)
    cluster.formed()
    leader = cluster.leader()
    wait_until(lambda: leader.get("/health/leader").status == 200, 10, "the leader may act")
    return cluster


@pytest.fixture(name="secure")
def _secure(make_cluster, tmp_path):
    return claiming(make_cluster(3, options=CALM), tmp_path)


@pytest.fixture(name="one")
def _one(make_cluster, tmp_path):
    return claiming(make_cluster(1, options=CALM), tmp_path)[1]


# ---- Clients ----

def trusting(node, ca="ca.crt"):
    return ssl.create_default_context(cafile=node.cluster.certs.path(ca))


def shaken(node, context=None):
    return (context or trusting(node)).wrap_socket(node.connect_http(), server_hostname=node.http.rsplit(":", 1)[0])


def ask(node, path, headers=None, context=None):
    """One request over a new connection: status, headers, body as text."""
    host, port = node.http.rsplit(":", 1)
    connection = http.client.HTTPSConnection(host, int(port), timeout=20 * SLOWDOWN,
                                             context=context or trusting(node))
    try:
        connection.request("GET", path, headers=headers or {})
        response = connection.getresponse()
        return response.status, dict(response.getheaders()), response.read().decode()
    finally:
        connection.close()


def curl(node, path, *words, scheme="https", ca="ca.crt", host=None):
    address, port = node.http.rsplit(":", 1)
    done = subprocess.run(["curl", "-sS", "--max-time", str(int(20 * SLOWDOWN)),
                           "--cacert", node.cluster.certs.path(ca),
                           "--connect-to", f"::{address}:{port}", "-w", "\n%{http_code}", *words,
                           f"{scheme}://{host or address}:{port}{path}"],
                          capture_output=True, text=True, check=False)
    body, _, status = done.stdout.rpartition("\n")
    return done.returncode, int(status or 0), body


class Stream:
    """Server-Sent Events of /v1/watch over TLS."""

    def __init__(self, node, context=None):
        self.sock = shaken(node, context)
        self.sock.sendall(b"GET /v1/watch HTTP/1.0\r\n\r\n")  # so there are no chunks
        self.lines = self.sock.makefile("rb")

    def event(self):
        """The next event: its name and its data."""
        name = None
        while True:
            line = self.lines.readline()
            assert line, "the stream has ended"
            key, _, value = line.decode().strip().partition(": ")
            if key == "event":
                name = value
            elif key == "data":
                return name, json.loads(value)

    def state(self):
        while (event := self.event())[0] != "state":
            pass
        return event[1]

    def close(self):
        self.lines.close()
        self.sock.close()


def client_hello():
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(incoming, outgoing, server_hostname="x")
    with pytest.raises(ssl.SSLWantReadError):
        client.do_handshake()
    return outgoing.read()


def watchers(node):
    return metrics(node)["raftd_http_watchers"]


# ---- The same as by HTTP ----

@pytest.mark.smoke
@needs_program("curl")
def test_every_path_as_by_the_unix_socket(one):
    for path in PATHS:
        code, status, body = curl(one, path)
        plain = one.get(path)
        assert (code, status) == (0, plain.status), path
        if path not in ("/metrics", "/v1/leader", "/v1/status", "/v1/members"):
            assert body == plain.text or "may act for" in body, path
    assert {*json.loads(curl(one, "/v1/status")[2])} == {*one.status()}
    status = one.status()
    assert status["tls"]["https"] is True
    assert status["node"]["http"] == [one.http, f"unix:{one.http_sock}"]
    assert f"http      https://{one.http}, unix:" in one.run("status", text=True).stdout
    assert re.search(r"raftd: ready .*\btls=on https=yes\b", one.log_text())
    assert curl(one, "/livez", host="localhost")[:2] == (0, 200)
    status, headers, _ = ask(one, "/v1/leader")
    assert status == 200 and headers["Cache-Control"] == "no-store"


def test_other_clients_are_refused(one):
    stranger = Certs(one.dir / "other", ids="1")
    one.cluster.certs.path("wrong.crt").write_bytes(stranger.path("ca.crt").read_bytes())
    mark = one.log_mark()
    assert curl(one, "/livez", ca="wrong.crt")[0] == 60
    assert curl(one, "/livez", "--tls-max", "1.2")[0] == 35
    assert curl(one, "/livez", host="elsewhere.example")[0] == 60, "the certificate has another name"
    for _ in range(5):
        code, status, body = curl(one, "/livez", scheme="http")
        assert (code, status) == (0, 400) and body.startswith("this port speaks HTTPS")
    lines = [x for x in one.logged_since(mark).splitlines() if "HTTPS connection refused" in x]
    assert [re.search('why="([^";]*)', x)[1] for x in lines] == [
        "refuses our certificate: it does not know the CA", "speaks no TLS 1.3", "speaks no TLS"], lines
    assert "write https:// there, or set https = no here" in lines[2]
    assert metrics(one)["raftd_http_tls_refused_total"] == 7
    assert curl(one, "/livez")[:2] == (0, 200)


@pytest.mark.slow
def test_waiting_for_another_leader(secure):
    leader = secure.leader()
    stream = Stream(leader)
    first = stream.state()
    assert first["is_leader"] and stream.event() == ("hb", {})
    etag = json.loads(ask(leader, "/v1/leader")[2])["etag"]
    stopwatch = Stopwatch()
    assert ask(leader, f"/v1/leader?wait=300ms&after={etag}")[0] == 304
    assert stopwatch.has_passed(0.299), "raftd counts whole milliseconds"
    with shaken(leader) as s:
        s.sendall(f"GET /v1/leader?wait=60s&after={etag} HTTP/1.0\r\n\r\n".encode())
        wait_until(lambda: watchers(leader) == 2, 10, "the request waits")
        to = leader.ok("step-down")["to"]
        told = s.makefile("rb").read().decode()
    assert told.startswith("HTTP/1.") and etag not in told
    states = [stream.state()]
    while (states[-1]["leader"] or {}).get("id") != to:
        states.append(stream.state())
    assert not states[-1]["is_leader"] and states[-1]["fence"] > first["fence"]
    secure[to].ok("transfer", leader.id)
    while not states[-1]["is_leader"]:
        states.append(stream.state())
    stream.close()


def test_clients_that_leave(one):
    etag = one.get("/v1/leader").obj["etag"]
    for request in (b"GET /v1/watch HTTP/1.1\r\n\r\n",
                    f"GET /v1/leader?wait=10m&after={etag} HTTP/1.1\r\n\r\n".encode()):
        for leave in (socket.socket.close, reset, lambda s: s.shutdown(socket.SHUT_WR)):
            s = shaken(one)
            s.sendall(request)
            wait_until(lambda: watchers(one) == 1, 10, "the request waits")
            leave(s)
            wait_until(lambda: watchers(one) == 0, 5, "the client has left")
            s.close()
    wait_until(lambda: metrics(one)["raftd_http_connections"] == 1, 5, "all clients have left")


@pytest.fixture(name="sidecars")
def _sidecars(tmp_path, monkeypatch):
    """Starts sidecar.py and sidecar.sh, which trust one CA. On a busy machine, a new curl needs more time for
    TLS than the 2 s that sidecar.sh gives it. So its curl gets a second limit, which replaces the first."""
    patient = tmp_path / "curl"
    patient.write_text(f'#!/bin/sh\nexec {shutil.which("curl")} "$@" --max-time {20 * SLOWDOWN:g}\n')
    patient.chmod(0o755)

    def start(url, certs):
        for name in ("SSL_CERT_FILE", "CURL_CA_BUNDLE"):
            monkeypatch.setenv(name, str(certs.path("ca.crt")))
        return [stack.enter_context(contextlib.closing(sidecar))
                for sidecar in (Python(url), Shell(url, path=f"{tmp_path}:{os.environ['PATH']}"))]
    with contextlib.ExitStack() as stack:
        yield start


def test_sidecars(make_cluster, tmp_path, sidecars):
    """A claim has to outlast the request of sidecar.sh."""
    cluster = claiming(make_cluster(1, options={**CALM, "raft.election_timeout": f"{5 * SLOWDOWN:.0f}s"}), tmp_path)
    fence = cluster[1].get("/v1/leader").obj["fence"]
    python, shell = sidecars(f"https://{cluster[1].http}", cluster.certs)
    wait_until(lambda: f"gain {fence}\n" in python.said, 30, "the Python sidecar calls its application")
    wait_until(lambda: f"started, fence {fence}\n" in shell.said, 30, "the shell sidecar acts")


def test_sidecars_without_the_authority(one, tmp_path, sidecars):
    """They say why the connection fails."""
    other = Certs(tmp_path / "other", ids="1")
    python, shell = sidecars(f"https://{one.http}", other)
    plain = sidecars(f"http://{one.http}", other)
    wait_until(lambda: "certificate verify failed" in python.said, 30, "the Python sidecar refuses it")
    wait_until(lambda: "certificate" in shell.said, 30, "the shell sidecar refuses it")
    wait_until(lambda: all("this port speaks HTTPS" in sidecar.said for sidecar in plain), 30, "both ask for https://")


# ---- Certificates ----

def shown(node, context=None):
    """The certificate that a new connection gets."""
    with shaken(node, context) as s:
        return s.getpeercert(binary_form=True)


def test_a_reload_under_open_streams(one):
    certs = one.cluster.certs
    old, stream = shown(one), Stream(one)
    stream.state()
    certs.make("1", *certs.hosts)
    assert shown(one) == old, "new files have no effect before a reload"
    one.ok("reload")
    fresh = shown(one)
    assert fresh != old
    assert stream.event()[0] == "hb"
    certs.path("1.key").rename(certs.path("kept.key"))
    certs.path("1.key").write_text("nonsense\n")
    certs.path("1.key").chmod(0o600)
    assert one.ctl("reload").code != 0
    assert shown(one) == fresh, "an invalid key changes nothing"
    certs.path("kept.key").rename(certs.path("1.key"))
    certs.make("1", *certs.hosts, "--new-ca")
    one.options.update(certs.options(1, "bundle.crt"))
    one.write_conf()
    one.ok("reload")
    assert shown(one, trusting(one, "ca.crt")) not in (old, fresh)
    with pytest.raises(ssl.SSLCertVerificationError):
        shown(one, trusting(one, "ca-old.crt"))
    assert stream.event()[0] == "hb", "open streams continue"
    stream.close()


def test_without_tls_it_is_refused(make_cluster, tmp_path):
    node = make_cluster(1)[1]
    node.options["http.https"] = "yes"
    node.write_conf()
    line = node.conf.read_text().splitlines().index("https = yes") + 1
    done = subprocess.run([RAFTD, "-c", node.conf, "--check-config"], capture_output=True, text=True, check=False)
    assert done.returncode == EXIT_CONFIG
    assert f"{node.conf}:{line}: http.https is yes, but [tls] has no certificate" in done.stderr
    secured(node.cluster, tmp_path)
    node.options["http.https"] = "maybe"
    node.start(wait=False)
    node.wait_exit(expect=EXIT_CONFIG)
    assert '"maybe" is neither; write yes or no' in node.log_tail()


@pytest.mark.parametrize("https", ["yes", "no"])
def test_a_name_that_some_clients_refuse_is_named(make_cluster, tmp_path, https):
    node = make_cluster(1)[1]
    Certs(tmp_path, "my cluster", "1").use([node])
    node.options |= {"cluster.name": "my cluster", "http.https": https}
    node.write_conf()
    done = subprocess.run([RAFTD, "-c", node.conf, "--check-config"], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (0, f"{node.conf}: valid\n")
    assert ('warning: cluster.name is "my cluster"' in done.stderr) is (https == "yes")
    assert bool(done.stderr) is (https == "yes")


# ---- Clients that attack the leader ----

def say_nonsense(node):
    source, hello = random.Random(SEED), client_hello()
    for i in range(300):
        data = bytearray(hello if i % 3 else source.randbytes(source.randrange(4000)))
        if i % 3:
            for _ in range(source.randrange(1, 5)):
                data[source.randrange(len(data))] = source.randrange(256)
        s = node.connect_http()
        try:
            s.sendall(data)
            if i % 2:
                s.shutdown(socket.SHUT_WR)
        except ConnectionError:
            pass
        if i % 5:
            reset(s)
        else:
            s.close()


def stalled_reader(node):
    """A client that asks for more data than all buffers hold, and reads only the first byte."""
    host, port = node.http.rsplit(":", 1)
    s = trusting(node).wrap_socket(socket.socket(), server_hostname=host)
    s.settimeout(10 * SLOWDOWN)
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)  # later, the kernel would drop what it has agreed to take
    s.connect((host, int(port)))
    s.sendall(b"GET /metrics HTTP/1.1\r\n\r\n" * 300)
    assert s.recv(1) == b"H"
    return s


@pytest.mark.slow
def test_slow_clients_cost_little(secure):
    """300 clients send nothing after their handshake, 100 send nothing or half a hello, one reads
    nothing, and some send nonsense. One client writes and another one asks. The leader still leads,
    and all slow clients are disconnected."""
    leader = secure.leader()
    term, fds, memory = leader.status()["term"], descriptors(leader), anonymous_bytes(leader)
    context, half = trusting(leader), client_hello()[:100]
    late = []  # on a busy machine a good client may be disconnected like the others, and asks again
    with Load(lambda: [leader], 1) as load:
        crowd = [shaken(leader, context) for _ in range(IDLE)]
        each = (anonymous_bytes(leader) - memory) // IDLE
        stalled = stalled_reader(leader)
        stopwatch = Stopwatch()
        silent = [leader.connect_http() for _ in range(SILENT)]
        for s in silent[::2]:
            s.sendall(half)

        def answered():
            asked = Stopwatch()
            try:
                answer = ask(leader, "/v1/leader", context=context)
            except OSError as error:
                late.append(error)
                assert asked.has_passed(SHAKE_S - 0.1), "the client is disconnected too early"
                return False
            assert json.loads(answer[2])["is_leader"]
            return True

        def counted(name):
            wait_until(answered, 2 * SHAKE_S, "a good client gets an answer")
            return metrics(leader)[name]
        wait_until(lambda: SILENT <= counted("raftd_http_tls_refused_total") <= SILENT + len(late),
                   SHAKE_S + 10, "all slow handshakes are refused")
        assert stopwatch.has_passed(SHAKE_S - 0.1), "too early"
        say_nonsense(leader)
        assert wait_until(lambda: counted("raftd_http_slow_readers_total"), REQUEST_S + 10,
                          "a client that reads nothing is disconnected") == 1
        wait_until(lambda: metrics(leader)["raftd_http_connections"] == 1, REQUEST_S + 10,
                   "a client that asks nothing is disconnected")
    load.check([leader])
    status = leader.status()
    assert status["is_leader"] and status["term"] == term, "an election was forced"
    for s in (*crowd, *silent, stalled):
        s.close()
    wait_until(lambda: descriptors(leader) <= fds, 15, "their descriptors are closed")
    print(f"\n{IDLE} idle: {each} bytes each; "
          f"anonymous memory {(anonymous_bytes(leader) - memory) // 1024:+d} KiB after")
    assert each < 64 * 1024 or HAS_SANITIZER
