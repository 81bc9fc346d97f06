"""Requests of etcd's protocol on the [api] port: as bytes, and as candidates of an election."""
import http.client
import json
import re
import shlex
import socket

import pytest
from gateway import Client, b64, named
from harness import ROOT, SLOWDOWN, wait_until
from views import metrics


def dial(node):
    return socket.create_connection((node.cluster.address, node.api_port), timeout=60 * SLOWDOWN)


def request(path, body, headers="", version="1.1"):
    text = json.dumps(body)
    return (f"POST /v3/{path} HTTP/{version}\r\nHost: localhost\r\n{headers}"
            f"Content-Length: {len(text)}\r\n\r\n{text}").encode()


def exchange(node, data):
    """All bytes that the node sends until it closes the connection."""
    with dial(node) as s:
        s.sendall(data)
        return s.makefile("rb").read()


def until_metric(node, name, value):
    wait_until(lambda: metrics(node)[f"raftd_api_{name}"] == value, 60, f"raftd_api_{name} is {value}")


def capable(cluster):
    """Form the cluster, and wait for level 2, to which the port raises it. Before that, its health checks fail."""
    cluster.formed()
    wait_until(lambda: all(node.status()["level"] >= 2 for node in cluster), 30, "all nodes are at level 2")
    cluster.settled()
    return cluster


def grant(client, *ids):
    for lease in ids:
        client.ok("lease/grant", {"ID": lease, "TTL": 3600})


def stored(client, key):
    return client.ok("kv/range", named(key)).get("kvs", [{}])[0]


def contestant(client, lease, path="election/campaign"):
    """A connection whose request for the name "e" has put its key."""
    before = stored(client, f"e/{lease:x}")
    own = Client(client.address, client.headers)
    own.send(path, {"name": b64("e"), "lease": lease, "value": b64(f"v{lease}")})
    wait_until(lambda: stored(client, f"e/{lease:x}") != before, 30, "the candidate has its key")
    return own


def is_cut(stream):
    with pytest.raises((http.client.IncompleteRead, ConnectionError)):
        stream.next()
    return True


def examples_of_the_manual(node, version):
    lines = re.findall(rf"^curl .*/{version}/.*", (ROOT / "conf/man/raftd-api.7.in").read_text(), re.M)
    return [[*shlex.split(line.replace("\\-", "-").replace("\\(aq", "'").replace("127.0.0.1:2379", node.api)),
             "--noproxy", "*", "-sm", "120"] for line in lines]
