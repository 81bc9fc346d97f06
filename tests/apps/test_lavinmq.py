"""Each scenario of lavinmq_rounds.py once on raftd. scripts/soak runs many rounds, and etcd beside them."""
import contextlib
import hashlib
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

import lavinmq
from harness import Cluster
from lavinmq_rounds import SCENARIOS, describe, run_rounds

OK = b"HTTP/1.1 200 OK\r\n"
CHUNKED = OK + b"Transfer-Encoding: chunked\r\n\r\n"
EMPTY = b"Content-Length: 2\r\n\r\n{}"


def violations(scenarios, user="", options=None):
    """The scenarios mostly wait for leases, so several run at the same time."""
    def run(scenario):
        outcome = run_rounds(Cluster(3, name="lavinmq", api=True, options=options), scenario, 1, seed=1, user=user)
        print(f"{scenario}: {describe([outcome])}")
        return [f"{scenario}: {text}" for text in outcome.violations]
    with ThreadPoolExecutor(4) as threads:
        return sum(threads.map(run, scenarios), [])


def test_every_scenario():
    assert not violations(reversed(SCENARIOS))


def test_a_user_with_a_prefix_can_make_every_call(tmp_path):
    users = tmp_path / "users"
    users.write_text(f"broker sha256:{hashlib.sha256(b'secret').hexdigest()} lavinmq/\n")
    users.chmod(0o600)
    assert not violations(["stop", "kill", "pause", "roll"], "broker:secret", {"api.users": users})


@pytest.mark.parametrize("answers", [
    pytest.param(b"HTTP/1.0 200 OK\r\n" + EMPTY, id="HTTP 1.0"),
    pytest.param(OK + EMPTY.lower(), id="header in lower case"),
    pytest.param(OK + b"\r\n{}", id="no length"),
    pytest.param(CHUNKED + b"2\r\n{}\r\n2\r\n{}\r\n0\r\n\r\n", id="two values"),
    pytest.param(CHUNKED + b"2\r\n{}\r\n0\r\nName: value\r\n\r\n" + OK + EMPTY, id="answer after a trailer"),
])
def test_the_client_misreads_what_lavinmq_misreads(answers):
    client, server = socket.socketpair()
    with server, contextlib.closing(lavinmq.Connection("host:2379", client)) as connection:
        server.sendall(answers)
        server.shutdown(socket.SHUT_WR)
        with pytest.raises(lavinmq.Misread):
            for _ in range(answers.count(b"HTTP/")):
                connection.call(lavinmq.read_key("k"))
