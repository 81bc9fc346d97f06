"""A client of etcd's v3 JSON protocol, for etcd and for the [api] port of raftd."""
import base64
import http.client
import json
from typing import Any

from harness import SLOWDOWN, HTTPAnswer

Json = dict[str, Any]
FAILURES = (OSError, http.client.HTTPException)  # the server is away or silent, or it cut the answer


def b64(data: str | bytes) -> str:
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


class Client:
    """One connection to HOST:PORT that stays open. After one of FAILURES, the next request opens a new one.

    A path without a leading slash is below /v3/. A body of bytes is sent as it is."""

    def __init__(self, address: str, headers: dict[str, str] | None = None, seconds: float = 30) -> None:
        self.address, self.headers, self.seconds = address, headers or {}, seconds
        self.connection = http.client.HTTPConnection(address, timeout=seconds * SLOWDOWN)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.connection.close()

    def send(self, path: str, body: Json | bytes = b"", method: str = "POST") -> None:
        """Send a request, and do not wait for its answer."""
        try:
            self.connection.request(method, path if path.startswith("/") else f"/v3/{path}",
                                    body if isinstance(body, bytes) else json.dumps(body).encode(), self.headers)
        except FAILURES:
            self.close()
            raise

    def receive(self) -> HTTPAnswer:
        try:
            response = self.connection.getresponse()
            return HTTPAnswer(response.status, dict(response.getheaders()), response.read().decode())
        except FAILURES:
            self.close()
            raise

    def call(self, path: str, body: Json | bytes = b"", method: str = "POST") -> HTTPAnswer:
        self.send(path, body, method)
        return self.receive()

    def ok(self, path: str, body: Json | bytes = b"") -> Any:
        """A call that has to succeed. Returns its JSON."""
        answer = self.call(path, body)
        assert answer.status == 200, f"{path} on {self.address}: {answer.status} {answer.text}"
        return answer.obj

    def stream(self, path: str, body: Json | bytes) -> "Stream":
        """Open a stream on a connection of its own."""
        client = Client(self.address, self.headers, self.seconds)
        client.send(path, body)
        return Stream(client)


class Stream:
    """The messages of one answer."""

    def __init__(self, client: Client) -> None:
        self.client = client
        self.response: http.client.HTTPResponse | None = None
        self.pending = b""

    def __enter__(self) -> "Stream":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.client.close()

    def head(self) -> http.client.HTTPResponse:
        """Wait for status and headers. etcd sends them only with the first message."""
        self.response = self.response or self.client.connection.getresponse()
        return self.response

    def next(self) -> Any:
        """The next message, with "result" or "error"; None after a proper end. If the server cut the stream,
        raises http.client.IncompleteRead or ConnectionError. After a TimeoutError the stream is unusable."""
        while b"\n" not in self.pending and (piece := self.head().read1()):
            self.pending += piece
        line, _, self.pending = self.pending.partition(b"\n")
        return json.loads(line) if line else None


def named(key: str, **fields: Any) -> Json:
    """A request for this key."""
    return {"key": b64(key), **fields}


def failure(answer: HTTPAnswer) -> tuple[int, str]:
    """The status and the text of an error, without "etcdserver: "."""
    assert answer.status != 200, answer.text[:200]
    error = answer.obj["error"]
    return answer.status, (error if isinstance(error, str) else error["message"]).removeprefix("etcdserver: ")


def watching(client: Client, key: str, **fields: Any) -> Stream:
    """A watch that the server has created."""
    stream = client.stream("watch", {"create_request": named(key, **fields)})
    assert stream.next()["result"]["created"]
    return stream
