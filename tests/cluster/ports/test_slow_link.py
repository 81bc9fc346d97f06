"""On a slow link, a large answer of gRPC does not hold up the other calls of its connection.

The tests count the bytes that arrive before an answer, so they need no fast machine."""
import socket

import large_state
import pytest
from certs import Certs
from grpc_client import END_STREAM, Connection, field
from harness import CALM
from needs import needs_namespaces
from shaped import slow_loopback

pytestmark = needs_namespaces

KEYS, VALUE_BYTES = 90, 200_000
LARGE = {
    "range": ("KV/Range", large_state.span(0, KEYS), END_STREAM),
    "watch": ("Watch/Watch", field(1, large_state.span(0, KEYS) + field(3, 1))),
}


def connect(node, certs):
    """The small buffer bounds what has arrived, but was not counted yet."""
    s = socket.socket()
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    s.connect((node.cluster.address, node.api_port))
    return Connection(certs.client(alpn="h2").wrap_socket(s) if certs else s)


@pytest.mark.smoke
@pytest.mark.parametrize("kind, tls", [("range", False), ("range", True), ("watch", False)])
def test_small_calls_overtake_a_large_answer(make_cluster, tmp_path, kind, tls):
    certs = Certs(tmp_path / "certs", ids="1") if tls else None
    with slow_loopback() as slow_down:
        node = make_cluster(1, api=True, options=CALM).formed()[1]
        large_state.put(node.api, range(KEYS), VALUE_BYTES)
        if certs:
            node.options.update({**certs.options(1), "api.https": "yes"})
            node.restart()
        with connect(node, certs) as c:
            c.ok("Lease/LeaseGrant", field(1, 600) + field(2, 7))
            slow_down(10)
            large = c.received[c.open(*LARGE[kind])]
            while len(large) < 1_000_000:
                c.read_frame()
            for method, request in (("KV/Range", field(1, b"k")), ("Lease/LeaseKeepAlive", field(1, 7))):
                ahead = []
                while len(ahead) < 3:  # a node that stands still lets more arrive
                    before = len(large)
                    c.ok(method, request)
                    ahead.append(len(large) - before)
                    assert len(large) < KEYS * VALUE_BYTES, f"{method} has waited for the large answer"
                assert min(ahead) < 400_000
