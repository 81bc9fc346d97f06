"""A backup of a virtual machine freezes its file systems. raftd answers meanwhile, and no program stops."""
import contextlib
import http.client
import json
import os
import pathlib
import re
import signal
import socket
import struct

import pytest
from admin_socket import AdminSocket, ask_together
from api_port import capable
from certs import Certs
from example_sidecars import Shell
from exec_jobs import Exec
from gateway import b64
from grpc_client import END_STREAM, Connection, field
from hanging_disk import page_out
from harness import CALM, ROOT, SLOWDOWN, wait_until
from inject import Attached
from needs import needs_program, needs_strace
from openapi import Port
from timing import Stopwatch

pytestmark = [pytest.mark.parametrize("small_disks", ["ext4"], indirect=True), needs_program("fsfreeze")]

TIMEOUT_S = 2 * SLOWDOWN
TTL_S = 4 * TIMEOUT_S  # the shortest one
WAIT_S = 10 * SLOWDOWN

STOP_PROGRAMS = {"drain", "step-down", "prepare-shutdown"}  # that is their purpose
WAIT_FOR_THE_DISK = {"undrain"}  # they are answered after the thaw
ARGUMENTS = {"log-level": {"text": "debug"}, "put": {"key": "other", "value": "v"}, "add-lease": {"ttl_ms": 60_000},
             "holder": {"key": "service"}, "lock-state": {"key": "service"}, "lock-history": {"key": "service"},
             "watch-lock-state": {"key": "service"}, "watch-holder": {"key": "service"}}
BODIES = {"watch": {"create_request": {"key": b64("other")}}, "election/observe": {"name": b64("service")},
          "lock/lock": {"name": b64("free")}, "maintenance/transfer-leadership": {"targetID": 1}}
MESSAGES = {"Maintenance/MoveLeader": field(1, 1), "KV/Range": field(1, b"other"), "KV/Put": field(1, b"other")}


def move_to(node, data, conf):
    node.data, node.log_path = data.at / "data", data.at / "raftd.log"
    node.conf, node.sock = conf.at / "raftd.conf", conf.at / "s"


# ---- All that a client can ask, from raftd's own tables ----

def ask_admin_socket(node):
    with AdminSocket(node.sock, 10) as admin:
        admin.send(("?", {}))
        commands = set(admin.reply()[1].partition("this raftd knows ")[2].split(", "))
    assert commands >= {"status", "reload", "backup", *STOP_PROGRAMS, *WAIT_FOR_THE_DISK, *ARGUMENTS}
    for command in sorted(commands - STOP_PROGRAMS):
        with AdminSocket(node.sock, 10) as admin:
            admin.send((command, {"key": "other", "timeout_ms": 200, **ARGUMENTS.get(command, {})}))
            if command not in WAIT_FOR_THE_DISK:
                admin.reply()


def request(address, verb, path, body=None, headers=None):
    """The status of the answer. The connection then ends, and with it a stream."""
    with contextlib.closing(http.client.HTTPConnection(address, timeout=WAIT_S)) as connection:
        connection.request(verb, path, body, headers or {})
        return connection.getresponse().status


def ask_documented_paths(address, reads):
    with contextlib.closing(Port(address)) as port:
        operations = list(port.operations.values())
    assert len(operations) > 10
    for verb, path, _ in operations:
        if (verb == "GET") == reads:
            request(address, verb, re.sub(r"{\w+}", "service" if reads else "other", path))


def ask_probes(address):
    paths = re.findall(r'{"(/\w+)", (?:true|false), put_', (ROOT / "daemon/ports/api/probes.c").read_text())
    assert "/metrics" in paths
    for path in paths:
        request(address, "GET", path)


def ask_calls_of_etcd(address):
    """Each call in JSON and in gRPC. The hand-over names node 1, which already leads."""
    table = (ROOT / "daemon/core/etcd/methods.c").read_text()
    prefixes = dict(re.findall(r'#define (\w+) "(/.*)"', table))
    rows = re.findall(r'(?m)^    (?:{|LEFT_OUT\()(?:"([\w/-]+)"|NULL), (\w+) "([\w/]+)"', table)
    assert len(rows) == len(re.findall(r"(?m)^    (?:{|LEFT_OUT\()\S+, [A-Z]", table)) > 30
    for path, prefix, name in rows:
        if path:
            request(address, "POST", f"/v3/{path}", json.dumps(BODIES.get(path, {"key": b64("other")})))
        with Connection(address, seconds=10) as grpc:
            grpc.open(prefixes[prefix] + name, MESSAGES.get(name, b""), END_STREAM)
            grpc.ok("Maintenance/Status")  # some calls have no answer, so this one shows that the loop runs


def ask_dns(address):
    host, port = address.rsplit(":", 1)
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(WAIT_S)
        for name in ("raftd", "leader.raftd", "lock.raftd", "service.lock.raftd", "other.raftd"):
            labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
            for kind in (1, 2, 6, 16, 28, 33, 255):  # A, NS, SOA, TXT, AAAA, SRV, ANY
                client.sendto(struct.pack(">6H", 7, 0, 1, 0, 0, 0) + labels + struct.pack(">BHH", 0, kind, 1),
                              (host, int(port)))
                assert client.recv(512)[:2] == b"\0\7"


def ask_views(node):
    """These write nothing."""
    assert request(node.http, "GET", "/metrics") == 200
    assert request(node.http, "GET", "/", headers={"Accept": "text/html"}) == 200
    node.signal(signal.SIGHUP)
    assert node.ok("reload")["needs_restart"] == []
    ask_documented_paths(node.http, reads=True)
    ask_dns(node.http)
    ask_probes(node.api)
    ask_documented_paths(node.api, reads=True)
    for view in ("status", "health", "members", "locks", "history", "leases", "list"):
        assert node.ctl(view).code in (0, 1), view  # `health` may report the disk


def ask_everything(node):
    ask_views(node)
    ask_documented_paths(node.http, reads=False)
    ask_documented_paths(node.api, reads=False)
    ask_calls_of_etcd(node.api)
    ask_admin_socket(node)


# ---- The tests ----

@contextlib.contextmanager
def watched(node, disks, calls):
    """Freezes the disks of a node for longer than any claim lasts, and records the calls of its loop thread."""
    kinds = "%file,%fstat,%fstatfs,write,writev,pread64"
    with Attached(node, None, calls, kinds, thread="raftd"), disks[0].frozen(), disks[1].frozen():
        frozen = Stopwatch()
        yield
        wait_until(lambda: request(node.http, "GET", "/metrics") and frozen.has_passed(TTL_S + 1), 60,
                   "each claim from before the freeze has expired or was renewed", poll_s=0.2)


def files_in(calls):
    """Without those that the kernel has in memory. The data of a call is left out, because it may look like a path."""
    text = re.sub(r"(?:write|writev|pread64)\((\d+<[^>]*>).*", r"\1", calls.read_text())
    paths = set(re.findall(r'[<"](/[^>"]*)[>"]', re.sub(r"AT_FDCWD<.*?>", "", text)))
    assert "/proc/self/statm" in paths
    return {path for path in paths if not path.startswith(("/proc/", "/sys/fs/cgroup"))}


@needs_strace
@pytest.mark.slow
@pytest.mark.parametrize(("leader_id", "ask", "options"), [(1, ask_everything, {"storage.stall_timeout": "10m"}),
                                                           (2, ask_views, {})], ids=["leader", "follower"])
@pytest.mark.timed
def test_no_program_stops_whatever_is_asked(small_disks, make_cluster, tmp_path, leader_id, ask, options):
    """A write that waits is a disk that hangs: a leader hands over after stall_timeout, and a follower is behind."""
    data, conf = disks = small_disks(2)
    cluster = make_cluster(3, api=True, options={"raft.election_timeout": f"{int(1000 * TIMEOUT_S)}ms",
                                                 "admin.group": "root", **options})
    node, leader = cluster[1], cluster[leader_id]
    move_to(node, data, conf)
    Certs(conf.at / "tls", ids="1,2,3").use(cluster)
    node.options["dns.listen"] = node.http
    capable(cluster)
    node.ok("transfer", leader_id)
    with (Exec(leader, "sleep", "1d") as leading,
          Exec(node, "sleep", "1d", lock="service", options=["--ttl", f"{int(1000 * TTL_S)}ms"]) as holding,
          contextlib.closing(Shell(f"http://{leader.http}")) as sidecar):
        wait_until(sidecar.runs, 30, "the sidecar runs its program")
        before = leading.running(seconds=30), holding.running(seconds=30), sidecar.said
        wait_until(lambda: node.get("/health/lock/service").status == 200, 30, "the holder has reported its start")
        cluster.settled()
        with watched(node, disks, tmp_path / "calls"):
            ask(node)
        cluster.settled()
        assert (leading.commands(), holding.commands(), sidecar.said) == before
    assert files_in(tmp_path / "calls") == set()  # a read would wait for a disk that hangs


@pytest.fixture
def alone(small_disks, make_cluster):
    """One node, and the disk with all of its files."""
    disk, = small_disks(1)
    cluster = make_cluster(1, options=CALM)
    move_to(cluster[1], disk, disk)
    return cluster.formed()[1], disk


@pytest.mark.smoke
def test_metrics_and_a_backup_need_no_write(alone, tmp_path):
    node, disk = alone
    revision = node.ok("put", "k", "v")["revision"]
    node.ok("backup", tmp_path / "before")  # the state on disk has the key from now on
    with disk.frozen():
        assert node.get("/metrics").status == 200
        assert node.ok("backup", tmp_path / "during")["revision"] == revision
    # A thread that waits in a write to a map may block the allocations of the others.
    assert not re.findall(r".* rw.s .*", pathlib.Path(f"/proc/{node.pid}/maps").read_text())


def test_a_frozen_leader_sends_a_snapshot(small_disks, make_cluster):
    disk, = small_disks(1)
    cluster = make_cluster(3, options={**CALM, "storage.log_keep_entries": 10, "storage.stall_timeout": "10m"})
    leader, away = cluster[1], cluster[3]
    leader.data = disk.at / "data"
    cluster.formed()
    leader.ok("transfer", leader.id)
    away.stop()
    last = cluster.settled()[0]["last_index"]
    ask_together(leader.sock, [("put", {"key": f"k{i}", "value": "v" * 1000}) for i in range(600)])
    wait_until(lambda: leader.status()["first_index"] > last + 1, 30, "the log has lost what the follower needs")
    digest = cluster.settled()[0]["digest"]
    with disk.frozen():
        away.start()
        wait_until(lambda: away.status()["digest"] == digest, 30, "the follower has the leader's state")
        assert away.status()["leader"]["id"] == leader.id  # otherwise a successor has sent it


def bytes_from_disk(path):
    return int(re.search(r"(?m)^read_bytes: (\d+)", path.read_text())[1])


@pytest.mark.skipif(not os.path.exists("/proc/self/io"), reason="this kernel does not count the reads of a thread")
def test_the_loop_thread_does_not_read_a_backup_from_the_disk(alone, tmp_path):
    node, _ = alone
    for key in range(20):
        node.ok("put", key, "-", stdin=bytes(200_000))
    node.ok("backup", tmp_path / "from-memory")
    page_out(node.pid, "state/data.mdb")
    with open(node.data / "state/data.mdb", "rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    counts = [pathlib.Path(f"/proc/{node.pid}/{name}") for name in ("io", f"task/{node.pid}/io")]
    before = [bytes_from_disk(each) for each in counts]
    node.ok("backup", tmp_path / "from-disk")
    by_all, by_the_loop = (bytes_from_disk(each) - was for each, was in zip(counts, before))
    assert by_all - by_the_loop > 2_000_000


def test_lines_of_the_log_arrive_after_the_thaw(alone):
    node, disk = alone
    levels = ["debug", "notice", "info"]
    with disk.frozen():
        for level in levels:
            node.ok("log-level", level)
    wait_until(lambda: re.findall(r"log level set level=(\w+)", node.log_text()) == levels, 10, "all lines, in order")


def test_a_stop_goes_on_although_the_socket_cannot_be_removed(alone):
    node, disk = alone
    with AdminSocket(node.sock, 10) as admin, disk.frozen():
        admin.send(("leader", {}))
        admin.reply()
        node.signal(signal.SIGTERM)
        with pytest.raises(ConnectionError):  # the loop has ended the connection
            admin.reply()
    node.wait_exit(30, expect=0)
    assert not node.sock.exists()
