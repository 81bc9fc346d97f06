"""Requests to raftd's own paths on the [api] port, and their streams."""
import itertools

from api_port import exchange
from gateway import Client, Stream
from harness import wait_until

NDJSON = {"Accept": "application/x-ndjson"}


def send(client, request, body=b""):
    """`request` is "VERB PATH", with a path below /v1/."""
    verb, path = request.split()
    client.send(f"/v1/{path}", body, verb)
    return client


def ask(client, request, body=b""):
    return send(client, request, body).receive()


def ok(client, request, body=b""):
    answer = ask(client, request, body)
    assert (answer.status, answer.headers["Content-Type"]) == (200, "application/json"), (request, answer)
    return answer.obj


def error(answer):
    assert answer.status != 200 and answer.obj["error"]["message"], answer
    return answer.status, answer.obj["error"]["code"]


def new_lease(client):
    return ok(client, "POST leases?ttl=1h")["lease"]


def status_of(node, request, headers, body="v"):
    length = "" if "Transfer-Encoding" in headers else f"Content-Length: {len(body)}\r\n"
    text = f"{request} HTTP/1.1\r\nConnection: close\r\n{length}{headers}\r\n\r\n{body}"
    return int(exchange(node, text.encode("latin-1")).split()[1])


def blocks(node, path, last_id=""):
    """The blocks of a stream of Server-Sent Events, each with its fields. A comment has the name ""."""
    with Stream(send(Client(node.api, {"Last-Event-ID": last_id}), f"GET {path}")) as stream:
        answer, fields = stream.head(), {}
        assert answer.getheader("Content-Type") == "text/event-stream", answer.read()
        for text in answer:
            if text == b"\n":
                yield fields
                fields = {}
            else:
                name, _, fields[name] = text.decode().removesuffix("\n").partition(": ")


def events(stream, count):
    return list(itertools.islice((block for block in stream if "data" in block), count))


def contestants(node):
    return len(node.ok("list", "a/")["kvs"])


def waiting(node, query="ttl=1h"):
    """A client that is in the line of the lock `a`."""
    before = contestants(node)
    client = send(Client(node.api), f"POST locks/a?wait=1h&{query}")
    wait_until(lambda: contestants(node) > before, 30, "the client is in the line")
    return client
