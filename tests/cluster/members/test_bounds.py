"""The costs that other processes can cause on a node. raftd closes or refuses their connections, they cost little,
and the cluster keeps working. The figures are printed (pytest -s).

lengths of frames            here, on the peer port (plain, TLS; before and after a hello) and the admin socket
random, cut, changed bytes   here; a proxy changes the traffic between members
submessage bombs             here; the allocator's cap in tests/unit/core/wire/test_arena.c
idle and slow connections    here; the limit of 256 on the admin socket in test_access.py, HTTP in
                             test_http_limits.py
no descriptor is left        here, for each of the ports
another uid changes things   test_access.py: test_data_and_changes_need_permission (with the log line),
                             test_refusals_do_not_flood_the_log
certificates                 test_tls.py: test_a_dialler_is_refused, test_a_member_with_a_wrong_configuration: none,
                             another CA, expired, another node, another cluster
absurd numbers of a member   here; the rule in tests/golden/rule-an-absurd-term.txt

test_peer_port.py has unknown processes that send a hello. test_api_bounds.py has the [api] port.
"""
import concurrent.futures
import os
import random
import resource
import socket
import struct
import threading
import time
import uuid

import pytest
from certs import Certs
from cost import MIB, Cost, cpu_share
from harness import CALM, SEED, SLOWDOWN, Cluster, Node, timeout_for, wait_until
from load import Load
from peer import (CHANGE, FORWARD, HELLO, HELLO_S, PROGRESS, PROGRESS_ASK, RAFT, closed_at_once, cluster_id, connect,
                  frame, frame_head, greeted, hello, is_closed, message, raw_frame, send, store_of, varint)
from proxy import behind_proxies
from raw_sockets import cut, flip, has_ended, insert
from views import unmoved

pytestmark = pytest.mark.usefixtures("many_descriptors")

HELLO_MAX = 4096
FRAME_MAX = 8 * MIB
ADMIN_MAX = 2 * MIB + 64 * 1024
STRANGERS_MAX = 64
AHEAD_MAX = (1 << 40) - 1  # RAFT_AHEAD_MAX


class Impostor:
    """One of three members is stopped, and the test takes its place with a valid identity."""

    def __init__(self, cluster, certs=None):
        self.cluster = cluster
        self.leader = cluster.leader()
        self.gone = cluster.others(self.leader)[0]
        self.store = store_of(self.gone)
        self.id = cluster_id(self.leader)
        self.stores = {n.id: store_of(n) for n in cluster}
        self.tls = certs.client(self.gone.id) if certs else None
        self.gone.stop()

    def returns(self):
        """The real member starts again."""
        self.gone.start()
        self.cluster.settled()
        self.cluster.linked()

    def said(self, **options):
        """With another address it would count as a copy: a node would refuse it, or drop its messages."""
        return hello(self.gone.id, self.store, cluster=self.id, empty=False, address=self.gone.address.encode(),
                     **options)

    def connect(self, node=None):
        s, kind, answer = greeted(node or self.leader, self.said(), self.tls)
        assert kind == HELLO and answer.get(1) == [self.id], "the leader does not accept the impostor as the member"
        return s


class Standing:
    """A cluster that many tests share. It is made for the first of them, and made anew after a
    failed test."""

    def __init__(self, directory, tls, proxied):
        self.cluster = Cluster(3, name=directory.name, options=CALM)
        self.certs = Certs(directory) if tls else None
        if tls:
            self.certs.use(self.cluster.nodes)
        self.proxies = behind_proxies(self.cluster) if proxied else {}
        self.cluster.formed().linked()

    def close(self):
        try:
            self.cluster.close()
        finally:
            for proxy in self.proxies.values():
                proxy.close()


@pytest.fixture(scope="module", name="standing")
def _standing(tmp_path_factory):
    made = {}
    yield made, tmp_path_factory.mktemp("certs")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(Standing.close, made.values()))


@pytest.fixture(name="stand")
def _stand(standing, request):
    """stand(kind): the shared cluster of that kind."""
    made, directory = standing
    used = set()

    def stand(kind):
        if kind not in made:
            made[kind] = Standing(directory / kind, "tls" in kind, "proxied" in kind)
        used.add(kind)
        return made[kind]
    yield stand
    for kind in used:
        if getattr(request.node, "failed_before", False):
            one = made.pop(kind)
            one.cluster.keep = True
            one.cluster.print_logs()
            one.close()


@pytest.fixture(name="steady")
def _steady(stand):
    yield from unmoved(stand("plain").cluster)


@pytest.fixture(params=["plain", "tls"])
def impostor(stand, request):
    """At the end the leader has to be the same, and the real member comes back."""
    one = stand(request.param)
    made = Impostor(one.cluster, one.certs)
    term = made.leader.status()["term"]
    yield made
    assert made.leader.status()["term"] == term and made.leader.status()["is_leader"], "an election was forced"
    made.returns()


def admin_connect(node):
    s = socket.socket(socket.AF_UNIX)
    s.settimeout(10 * SLOWDOWN)
    wait_until(lambda: s.connect_ex(str(node.sock)) == 0, 10, "raftd accepts connections")
    return s


class PacedLoad(Load):
    """Each write stays in memory. Without a pause, those of a fast machine would exceed the bound of Cost."""

    def acknowledged(self, now):
        super().acknowledged(now)
        time.sleep(0.005)


def writers(nodes):
    return PacedLoad(lambda: nodes, len(nodes), name=f"w{uuid.uuid4().hex[:8]}-")


# ---- Lengths of frames ----

BAD_LENGTHS = (0, 3, 1 << 31, (1 << 32) - 1)


@pytest.mark.slow
def test_lengths_on_the_peer_port(impostor):
    leader = impostor.leader
    with Cost([leader]):
        for _ in range(5):
            for length in (*BAD_LENGTHS, HELLO_MAX - 4 + 1, FRAME_MAX - 4 + 1):
                closed_at_once(lambda: connect(leader, impostor.tls), frame_head(length))
            for length in (*BAD_LENGTHS, FRAME_MAX - 4 + 1):
                closed_at_once(impostor.connect, frame_head(length))


@pytest.mark.smoke
def test_lengths_on_the_admin_socket(steady):
    node = steady[1]
    with Cost([node]):
        for _ in range(5):
            for length in (0, 3, ADMIN_MAX - 4 + 1, 1 << 31, (1 << 32) - 1):
                closed_at_once(lambda: admin_connect(node), struct.pack("<IBBH", length, 1, 0, 0))


def drip(s, pieces, pause, cost):
    for piece in pieces:
        send(s, piece)
        time.sleep(pause)
    cost.sample()


def test_the_longest_frame_comes_slowly(impostor):
    """Memory grows only with the bytes that arrive. Links and writes of other members continue. The
    cost is at most one frame."""
    leader = impostor.leader
    with writers([leader]) as load:
        with Cost([leader], memory=3 * MIB, space=6 * MIB) as cost, impostor.connect() as s:
            drip(s, [frame_head(FRAME_MAX - 4, 100), *[bytes(64 * 1024)] * 15], 0.05, cost)
            load.goes_on()
        with Cost([leader], memory=2 * FRAME_MAX + 4 * MIB, space=64 * MIB) as cost:
            with impostor.connect() as s:
                drip(s, [frame_head(FRAME_MAX - 4, 100), *[bytes(64 * 1024)] * 127], 0, cost)
                load.goes_on()
                send(s, bytes(64 * 1024 - 8))
                assert is_closed(s)  # not a valid envelope
    load.check([leader])


# ---- Random and changed bytes ----

def test_random_bytes(steady):
    rng = random.Random(SEED)
    with Cost(steady.nodes):
        for i in range(150):
            for node in steady:
                with admin_connect(node) if i % 3 == 0 else connect(node) as s:
                    data = rng.randbytes(rng.randrange(1, 4000))
                    send(s, data if i % 2 else frame_head(8 + len(data) % 4000, 8) + data)
                    if i % 5:
                        s.shutdown(socket.SHUT_WR)


def struck(proxy, change, seconds):
    """Wait until the connection with the changed bytes is closed."""
    proxy.strike(change)
    assert proxy.hit.wait(20 * SLOWDOWN), "no data passed the proxy"
    assert proxy.struck.closed.wait(seconds * SLOWDOWN), "raftd does not notice the changed bytes"


def test_a_changed_value_is_never_stored(stand):
    """One bit of a value changes on the way to a follower, and on the way to the leader. The
    messages stay valid, so only the checksum shows the change."""
    cluster, proxies = stand("proxied-plain").cluster, stand("proxied-plain").proxies
    cluster.linked()
    leader = cluster.leader()
    for i, to in enumerate([*cluster.others(leader), leader]):
        via = leader if to is not leader else cluster.others(leader)[0]
        value = f"value-{i}-" + "x" * 50

        def change(data, value=value.encode()):
            at = data.find(value)
            return None if at < 0 else data[:at + 20] + b"y" + data[at + 21:]
        proxies[to.id].strike(change, keeps_frames=True)
        via.ok("put", f"k{i}", value, timeout="60s")
        assert proxies[to.id].hit.wait(20 * SLOWDOWN), "it passes the proxy"
        assert proxies[to.id].struck.closed.wait(10 * SLOWDOWN), "a changed value was stored"
        wait_until(lambda n=to: "a checksum is wrong" in n.log_text(), 5, "the change is logged")
        cluster.settled()
        for node in cluster:
            assert node.ok("get", f"k{i}")["value"] == value


# A TLS record cannot be read before it is complete. If its length was changed, the connection is closed after 10 s.
NOTICED_S = {"proxied-plain": 10, "proxied-tls": 15}


@pytest.mark.slow
@pytest.mark.parametrize("kind", NOTICED_S)
def test_changed_bytes(stand, kind):
    cluster, proxies = stand(kind).cluster, stand(kind).proxies
    rng = random.Random(SEED)
    with writers(cluster.nodes) as load:
        for change in (flip, cut, insert, flip) * 4:
            for proxy in proxies.values():
                struck(proxy, lambda data, c=change: c(rng, data) if rng.random() < 0.5 else None, NOTICED_S[kind])
        cluster.linked()
    load.check(cluster.nodes)
    cluster.settled()


# ---- Small messages with very many empty submessages ----

@pytest.mark.slow
def test_submessage_bombs(impostor):
    leader = impostor.leader
    rows = b"\x08\x01" + b"\x22\x00" * 32600  # field of a Progress
    bombs = {
        "before the hello": (None, raw_frame(message([(HELLO, b"\x72\x00" * 2000)]))),
        "rows": (impostor, raw_frame(message([(PROGRESS, rows)]))),
        "bindings": (impostor, raw_frame(message([(HELLO, b"\x72\x00" * 2000)]))),
        "unknown fields": (impostor, raw_frame(message([(PROGRESS, b"\xf8\x3f\x01" * 21000)]))),
        "entries": (impostor, frame(RAFT, [(16, bytes(65000))])),
    }
    with Cost([leader]) as cost:
        for sender, bomb in bombs.values():
            for _ in range(10):
                closed_at_once(sender.connect if sender else lambda: connect(leader, impostor.tls), bomb)
                cost.sample()
        for _ in range(10):
            closed_at_once(lambda: admin_connect(leader), admin_request(b"\xf8\x3f\x01" * 21000))
            cost.sample()


# ---- Connections that are idle or slow ----

class Crowd(threading.Thread):
    """Connections without a hello. As soon as one is closed, another one takes its place, so that
    no place stays free."""

    def __init__(self, node):
        super().__init__(daemon=True)
        self.node = node
        self.count = 0
        self.stopping = threading.Event()

    def run(self):
        held = []
        while not self.stopping.wait(0.002):
            try:
                held.append(connect(self.node))
                self.count += 1
            except OSError:
                pass
            if len(held) > 2 * STRANGERS_MAX:
                held.pop(0).close()
        for s in held:
            s.close()

    def __enter__(self):
        self.start()
        wait_until(lambda: self.count > 2 * STRANGERS_MAX, 10, "all places are taken")
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.join(timeout_for(10))


def test_a_thousand_idle_connections(steady):
    """The 65th connection closes the oldest one. They take places from each other, not from
    members."""
    leader = steady.leader()
    with Cost([leader]) as cost, writers([leader]) as load:
        idle = [connect(leader) for _ in range(1000)]
        cost.sample()
        load.goes_on()
        assert leader.status()["process"]["fds"] < 300
        for s in idle:
            s.close()
    load.check([leader])
    quiet = cpu_share([leader], 0.5)
    idle = [connect(leader) for _ in range(1000)]
    share = cpu_share([leader], 2)
    print(f"\nCPU {100 * quiet:.1f} % alone, {100 * share:.1f} % with 1000 idle connections", end="")
    assert share < 0.1 * SLOWDOWN + quiet
    for s in idle:
        s.close()


def test_a_member_gets_in_through_a_crowd(steady):
    leader = steady.leader()
    follower = steady.others(leader)[0]
    follower.stop()
    with Cost([leader]), Crowd(leader):
        follower.start()
        steady.settled()
        steady.linked()


@pytest.mark.timed
def test_slow_hellos(steady):
    """Slow connections take nearly all places. Each is closed after 3 s, whether it sends nothing,
    stops after a few bytes, or sends a byte each 100 ms."""
    leader = steady.leader()
    with Cost([leader]), writers([leader]) as load:
        began = time.monotonic()
        slow = [connect(leader) for _ in range(STRANGERS_MAX - 4)]
        for i in range(6):
            send(slow[i], hello(777)[:i])
        for i, byte in enumerate(hello(777)[:40]):
            for s in slow[6:]:
                s.setblocking(True)
                send(s, bytes([byte]))
            time.sleep(0.1)
            ended = has_ended(slow[i % len(slow)])
            assert not ended or time.monotonic() - began >= HELLO_S - 0.1, "too early"
            if time.monotonic() - began > HELLO_S + 0.5 * SLOWDOWN:
                break
        # They close within 3 s of the start, not of the last byte: a byte does not extend the time.
        wait_until(lambda: all(has_ended(s) for s in slow), 1, "all of them are closed")
        for s in slow:
            s.close()
    load.check([leader])


def test_slow_frames_of_a_member(impostor):
    """A member may send slowly, because it takes only its own place. The connection is closed when
    the real member comes back."""
    with Cost([impostor.leader]), impostor.connect() as s:
        for byte in frame_head(FRAME_MAX - 4, 100):
            send(s, bytes([byte]))
            time.sleep(0.1)
        impostor.leader.ok("put", "k", "v")
        impostor.returns()
        assert is_closed(s)
        impostor.gone.stop()


def test_slow_requests_on_the_admin_socket(steady):
    leader = steady.leader()
    with Cost([leader]), writers([leader]) as load:
        slow = [admin_connect(leader) for _ in range(200)]
        for byte in struct.pack("<IBBH", ADMIN_MAX - 4, 1, 0, 100) + b"\x08\x01":
            for s in slow:
                send(s, bytes([byte]))
            time.sleep(0.05)
        assert leader.ctl("is-leader").code == 0
        for s in slow:
            s.close()
    load.check([leader])


# ---- No descriptor is left ----

def admin_request(envelope):
    return struct.pack("<IBBH", 4 + len(envelope), 1, 0, len(envelope)) + envelope


PORTS = {  # how to connect, the source of the log lines, a request that is answered
    "peer": (connect, "net", hello(777)),
    "admin": (admin_connect, "admin", admin_request(b"\x08\x01\x12\x06leader")),
    "http": (Node.connect_http, "http", b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n"),
}


@pytest.mark.parametrize("port", PORTS)
def test_descriptors_run_out(steady, port):
    """Connections to one port take all descriptors. Then they close and open in turn, so that
    sometimes one is free."""
    dial, room, question = PORTS[port]
    leader = steady.leader()
    other = steady.others(leader)[0]
    term, mark = leader.status()["term"], leader.log_mark()
    soft, hard = resource.prlimit(leader.pid, resource.RLIMIT_NOFILE)
    assert soft == hard, "raftd uses the hard limit"
    with Cost([leader]):
        used = [int(n) for n in os.listdir(f"/proc/{leader.pid}/fd")]
        free = sorted(set(range(len(used) + 8)) - set(used))  # an earlier test may have left gaps
        resource.prlimit(leader.pid, resource.RLIMIT_NOFILE, (free[7], hard))
        held = [dial(leader) for _ in range(40)]
        wait_until(lambda: f" {room}: cannot accept" in leader.logged_since(mark), 5, "no descriptor is left")
        stopping = threading.Event()

        def come_and_go():
            while not stopping.wait(0.1):
                held.pop(0).close()
                held.append(dial(leader))
        worker = threading.Thread(target=come_and_go, daemon=True)
        worker.start()
        share = cpu_share([leader], 2)
        other.ok("put", "k", port)  # existing links still work
        stopping.set()
        worker.join(timeout_for(20))
        assert other.status()["leader"]["id"] == leader.id and other.status()["term"] == term
        for s in held:
            s.close()
        with dial(leader) as s:
            s.settimeout(10 * SLOWDOWN)
            send(s, question)
            assert s.recv(1000), "the request has no answer"
        resource.prlimit(leader.pid, resource.RLIMIT_NOFILE, (soft, hard))
    assert leader.ok("get", "k")["value"] == port
    lines = [x for x in leader.logged_since(mark).splitlines() if "accept" in x]
    print(f"\n{port}: CPU {100 * share:.1f} % of a core meanwhile, {len(lines)} lines", end="")
    assert share < 0.2 * SLOWDOWN, "raftd uses the processor without work"
    assert 1 <= len(lines) <= 2 and "raise LimitNOFILE" in lines[0]


# ---- Absurd numbers from a member ----

def absurd_raft(impostor, to, term, number):
    """Each Raft message with absurd numbers. Two lies are left out, because they can have an
    effect: a leader of the present term, which Raft excludes (the node would stop with 79), and a
    vote in this term (the node would remember it and tell the member)."""
    for kind in range(1, 14):
        for t in (0, term, term + AHEAD_MAX + 1, 1 << 62, (1 << 62) + 1, (1 << 63) - 1):
            if kind in (5, 11) and t == term:
                continue
            fields = [(1, kind), (2, impostor.id), (3, impostor.gone.id), (4, to.id), (5, t), (6, number), (7, number),
                      (8, number), (9, number - 1), (10, number if kind < 5 else 0), (12, number), (13, number),
                      (15, 1)]
            fields += [(14, 1)] if kind == 4 else []
            fields += [(20, 3600000)] if kind in (9, 13) else []
            fields += [(21, number)] if kind in (11, 12) else []
            yield frame(RAFT, fields, b"x" if kind == 11 else b"")


def absurd_others(impostor, term, number):
    txn = b"\x01" + struct.pack("<HHH", 0, 1, 0) + b"\x01\x01\x00p" + struct.pack("<I", 1) + b"v"
    yield frame(FORWARD, [(1, impostor.gone.id), (2, number), (3, number), (4, number), (5, number)], txn)
    yield frame(4, [(1, number), (2, number), (6, number), (7, number), (8, number), (9, number)])
    yield frame(PROGRESS_ASK, [(1, number)])
    row = message([(1, 1), (2, number), (3, 1), (4, number)])
    yield frame(PROGRESS, [(1, number), (2, number), (3, number), (4, row)])
    for kind in range(2, 6):
        for t in (term, number):
            yield frame(CHANGE, [(1, number), (2, number), (3, kind), (4, (1 << 32) - 1), (6, t)])
    yield frame(9, [(1, number), (2, number), (3, 6), (4, 1001), (5, number), (11, number)])
    if number > AHEAD_MAX:
        # Promises that this node is said to have made. Lower ones could be true, and it would stop with 79.
        for field in ((4, number),), ((4, term), (5, number)), ((4, number), (6, number)):
            yield impostor.said(bindings=[(i, store, *field) for i, store in impostor.stores.items()])


def refused_raft(impostor, to, term):
    """Messages that break a rule of peer.proto. The connection is closed."""
    head = [(2, impostor.id), (3, impostor.gone.id), (4, to.id)]
    for number in (1 << 63, (1 << 64) - 1):
        for field in (5, 6, 7, 8, 9, 10, 12, 13):
            yield frame(RAFT, [(1, 6), *head, (field, number)])
        yield frame(RAFT, [(1, 11), *head, (5, term), (21, number)], b"x")
        yield frame(PROGRESS_ASK, [(1, number)])
    yield frame(RAFT, [(1, 9), *head, (5, term), (20, (1 << 32) - 1)])
    yield frame(RAFT, [(1, 14), *head, (5, term)])
    yield frame(RAFT, [(1, 11), *head, (5, term)])  # an empty piece
    for sizes, count in ((varint((1 << 32) - 1), 1), (b"\x00" * 4097, 4097), (b"\x00", (1 << 32) - 1)):
        yield frame(RAFT, [(1, 5), *head, (5, term), (16, sizes), (17, varint(term)), (18, b"\x03"),
                           (19, varint(count))])
    yield frame(RAFT, [(1, 5), *head, (5, term), (9, (1 << 63) - 1), (16, b"\x00"), (17, varint(term)), (18, b"\x03"),
                       (19, b"\x01")])
    yield frame(FORWARD, [(1, impostor.gone.id), (2, 1), (3, (1 << 63) - 1), (4, 1)], b"x")


@pytest.mark.parametrize("impostor", ["plain"], indirect=True)
def test_absurd_numbers(impostor):
    """The numbers have no effect: term and leader stay, and the real member can come back."""
    nodes = impostor.cluster.running()
    term = impostor.leader.status()["term"]
    with writers([impostor.leader]) as load, Cost(nodes, memory=8 * MIB) as cost:
        for node in nodes:
            mark = node.log_mark()
            with impostor.connect(node) as s:
                for number in (10 ** 6, AHEAD_MAX + 10 ** 6, 1 << 62, (1 << 63) - 1):
                    for data in (*absurd_raft(impostor, node, term, number), *absurd_others(impostor, term, number)):
                        s.sendall(data)  # the connection stays open
                    cost.sample()
                send(s, frame(PROGRESS_ASK, [(1, 7)]))
                wait_until(lambda n=node: n.logged_since(mark).count("impossible terms or indexes") == 1, 5,
                           "this is logged once")
                for data in [frame(RAFT, [(1, 7), (2, impostor.id), (3, impostor.gone.id), (4, node.id), (5, term),
                                          (6, i)]) for i in range(5000)]:
                    s.sendall(data)
            for data in refused_raft(impostor, node, term):
                closed_at_once(lambda: impostor.connect(node), data)
            assert node.status()["term"] == term
    load.check([impostor.leader])
    assert impostor.leader.ctl("get", "p").error == "not_found"


def test_the_highest_term_that_is_accepted(brisk):
    """The term causes only an election, and enough terms are left."""
    impostor = Impostor(brisk)
    term = impostor.leader.status()["term"]
    with impostor.connect() as s:
        send(s, frame(RAFT, [(1, 6), (2, impostor.id), (3, impostor.gone.id), (4, impostor.leader.id),
                             (5, term + AHEAD_MAX), (6, 1), (8, 1)]))
        wait_until(lambda: impostor.leader.status()["term"] >= term + AHEAD_MAX, 5, "the term is accepted")
    leader = impostor.cluster.leader()
    leader.ok("put", "k", "v")
    assert leader.status()["term"] < term + AHEAD_MAX + 20

    fourth = impostor.cluster.add_node()  # its term and indexes begin at 0
    assert leader.ok("replace-server", impostor.gone.id, fourth.id, fourth.address)["added"] == fourth.id
    assert impostor.cluster.settled()
