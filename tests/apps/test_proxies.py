"""Both HTTP ports behind nginx and HAProxy: with a bare proxy_pass, and with the lines of docs/api.md."""
import contextlib
import http.client
import json
import re
import shutil
import socket
import subprocess

import pytest
from certs import Certs
from gateway import Client, Stream, b64, named, watching
from harness import CALM, ROOT, WITH_PARENT, wait_until

NDJSON = {"Accept": "application/x-ndjson"}
NGINX = """daemon off; master_process off; pid nginx.pid; events {}
http {
    access_log off; client_body_temp_path body; proxy_temp_path proxy;
    fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
    %s
}"""


def accepts(address):
    host, port = address.split(":")
    with socket.socket() as s:
        return s.connect_ex((host, int(port))) == 0


@contextlib.contextmanager
def proxy(program, node, text):
    """Runs the program with this configuration, at a free port instead of 10.0.0.9:2379. Yields that address."""
    port = node.cluster.new_ports(1)[0]
    address, directory = f"{node.cluster.address}:{port}", node.dir / f"{program}-{port}"
    directory.mkdir()
    text, conf = text.replace("10.0.0.9:2379", address), directory / "conf"
    conf.write_text(NGINX % text if program == "nginx" else text)
    words = ["-p", directory, "-e", "stderr", "-c", conf] if program == "nginx" else ["-db", "-f", conf]
    with subprocess.Popen([*WITH_PARENT, shutil.which(program) or f"/usr/sbin/{program}", *words]) as process:
        try:
            wait_until(lambda: process.poll() is not None or accepts(address), 30, f"{program} listens")
            assert process.poll() is None, text
            yield address
        finally:
            process.kill()


def bare_nginx(node, upstream):
    return proxy("nginx", node, f"server {{ listen 10.0.0.9:2379; location / {{ proxy_pass http://{upstream}; }} }}")


def documented(program, node, certs):
    """The page's configuration. The node stands for all members."""
    text, secure = re.findall(rf"^```{program}\n(.*?)^```$", (ROOT / "docs/api.md").read_text(), re.M | re.S)
    if certs:
        text, count = re.subn(rf"^ *{secure.split()[0]} .*\n", secure, text, flags=re.M)
        assert count == 1
        text = text.replace("/etc/raftd/tls", str(certs.dir)).replace("raftd.example.org", "localhost")
    return proxy(program, node, re.sub(r"10\.0\.0\.[123]:2379", node.api, text))


def get(address, path):
    client = Client(address, NDJSON, seconds=10)
    client.send(path, method="GET")
    return Stream(client)


def news(stream):
    return next(line for line in iter(stream.next, None) if line.get("event") != "hb")


def check_streams_and_their_end(node, address, stop):
    """Each stream of the [api] port delivers at once. Those of etcd are cut when raftd ends: after a proper end,
    LavinMQ would not ask again."""
    client = Client(address, seconds=10)
    watch, changes, holder = watching(client, "s"), get(address, "/v1/changes?key=s"), get(address, "/v1/locks/e?watch")
    assert news(holder)["lease"] is None and changes.head().status == 200
    client.ok("kv/put", named("s"))
    assert watch.next()["result"]["events"] and news(changes)["event"] == "put"
    client.ok("lease/grant", {"ID": 1, "TTL": 3600})
    assert client.ok("lease/keepalive", {"ID": 1})["result"]["TTL"] == "3600"
    client.ok("election/campaign", {"name": b64("e"), "lease": 1, "value": b64("v")})
    observer = client.stream("election/observe", {"name": b64("e")})
    assert observer.next()["result"]["kv"]["value"] == b64("v") and news(holder)["value"] == "v"
    getattr(node, stop)()
    for stream in (watch, observer):
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            stream.next()


@pytest.mark.parametrize("stop", ["stop", "kill"])
def test_streams_pass_a_bare_proxy_pass(api_node, stop):
    with bare_nginx(api_node, api_node.http) as address:
        for path in ("/v1/watch", "/v1/watch?overview"):
            with get(address, path) as stream:
                assert news(stream), path
    with bare_nginx(api_node, api_node.api) as address:
        check_streams_and_their_end(api_node, address, stop)


@pytest.mark.parametrize("https", [False, True], ids=["http", "https"])
@pytest.mark.parametrize("program", ["haproxy", "nginx"])
def test_the_lines_of_the_page(make_cluster, tmp_path, program, https):
    def contestants():
        return len(node.ok("list", "a/")["kvs"])

    certs = Certs(tmp_path / "certs", ids="1") if https else None
    options = {**CALM, **certs.options(1), "api.https": "yes"} if https else CALM
    node = make_cluster(1, api=True, options=options).formed()[1]
    node.ok("add-lease", "--ttl", "1h")  # level 2, without which /health fails
    with documented(program, node, certs) as address, Client(address) as client:
        assert client.call("/v1/keys//service//a", b"v", "PUT").status == 200
        assert node.ok("get", "/service//a")["value"] == "v"
        client.ok("kv/put", named("large", value=b64(bytes(1 << 20))))

        held, leaving = client.ok("/v1/locks/a?ttl=1h"), [Client(address) for _ in range(4)]
        for count, waiter in enumerate([*leaving, client], 2):
            waiter.send("/v1/locks/a?ttl=1h&wait=1h")
            wait_until(lambda: contestants() == count, 30, "the client waits")
        for waiter in leaving:
            waiter.close()
        wait_until(lambda: contestants() == 2, 30, "four clients have left the line")
        node.ok("remove-lease", "--force", held["lease"])
        assert client.receive().obj["fence"] > held["fence"]

        check_streams_and_their_end(node, address, "stop")


def test_a_long_poll_waits_on_every_member(make_cluster):
    """HAProxy sends each request to the next member."""
    cluster = make_cluster(3, options=CALM).formed()
    text = ("defaults\n mode http\n timeout connect 5s\n timeout client 60s\n timeout server 60s\n"
            "listen raftd\n bind 10.0.0.9:2379\n balance roundrobin\n"
            + "".join(f" server n{node.id} {node.http}\n" for node in cluster))
    leader = cluster.leader()
    wait_until(lambda: leader.get("/health/leader").status == 200, 20, "the leader may act")
    with proxy("haproxy", leader, text) as address:
        def ask(query=""):
            with contextlib.closing(http.client.HTTPConnection(address, timeout=30)) as connection:
                connection.request("GET", f"/v1/leader?{query}")
                response = connection.getresponse()
                return response.status, json.loads(response.read() or "null")

        etags = {told["node"]: told["etag"] for _, told in (ask() for _ in cluster)}
        assert len(etags) == 3
        for etag in etags.values():
            assert [ask(f"wait=50ms&after={etag}")[0] for _ in cluster] == [304] * 3
        for query, name in (("wait=30s", "wait"), (f"wait=30s&etag={etags[1]}", "etag"), ("wait=30s&after=7", "after")):
            status, told = ask(query)
            assert status == 400 and told["error"]["message"].startswith(name), query
        successor = leader.ok("step-down")["to"]
        cluster.leader()
        for etag in etags.values():
            assert [ask(f"wait=30s&after={etag}")[1]["leader"]["id"] for _ in cluster] == [successor] * 3
