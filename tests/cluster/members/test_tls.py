"""Mutual TLS between members: refusals with their messages, and the change of every certificate."""
import os
import re
import shutil
import ssl
import subprocess
import time

import pytest
from certs import Certs, redate, without
from cost import MEMORY_FACTOR
from far_behind import bench, write_until
from harness import CALM, EXIT_CONFIG, EXIT_IO, RAFTD, SLOWDOWN, wait_until
from load import Load
from peer import HELLO, PROTOCOL, RAFT, REFUSAL, cluster_id, connect, frame, hello, message, receive, store_of
from problems import await_problem
from views import SHORT


@pytest.fixture(name="certs")
def _certs(tmp_path):
    return Certs(tmp_path / "certs")


@pytest.fixture(name="secure")
def _secure(make_cluster, certs):
    """Three nodes that formed a cluster with TLS."""
    cluster = make_cluster(3, options=CALM)
    certs.use(cluster)
    return cluster.formed()


def said(node, mark, pattern, seconds=10):
    """The line of the log that matches. There has to be exactly one."""
    def lines():
        return [x for x in node.logged_since(mark).splitlines() if re.search(pattern, x)]
    found = wait_until(lines, seconds, f"n{node.id} says {pattern!r}; it says:\n{node.logged_since(mark)}")
    assert len(found) == 1, found
    print(f"n{node.id}: {found[0]}")
    return found[0]


# ---- The same as without TLS ----

@pytest.mark.smoke
def test_form_write_hand_over_restart(secure):
    leader = secure.leader()
    secure[1].ok("put", "k", "v")
    for node in secure:
        status = node.status()["tls"]
        assert 88 * 86400 < status["cert_expires_in_s"] <= 90 * 86400
        assert status["ca_expires_in_s"] > 3600 * 86400
        assert re.fullmatch(r"20\d\d-\d\d-\d\dT\d\d:\d\d:\d\dZ", status["cert_not_after"])
        assert "raftd_tls_certificate_expiry_timestamp_seconds 1" in node.get("/metrics").text
    assert re.search("tls       on, certificate expires in (89|90) days, CA", leader.run("status", text=True).stdout)
    assert leader.ok("step-down")["from"] == leader.id
    for node in secure:
        node.restart()
    secure.settled()
    assert secure[2].ok("get", "k")["value"] == "v"
    secure.linked(seconds=15)


@pytest.mark.slow
def test_a_new_node_gets_a_snapshot(make_cluster, certs):
    cluster = make_cluster(3, options=SHORT)
    certs.use(cluster)
    cluster.formed()
    bench(cluster[1], "--clients", "8", "--size", "16384", "--duration", "1s", "--keep")
    write_until(cluster[1], 1000)
    wait_until(lambda: cluster.leader().status()["first_index"] > 100, 15, "the log is trimmed")
    node = cluster.add_node(start=False)
    certs.use([node])
    node.start()
    assert cluster[1].ok("add-server", 4, node.address, timeout="60s")["role"] == "voter"
    assert "installed a snapshot" in node.log_text()
    cluster.settled()


@pytest.mark.slow
def test_large_values_through_every_member(secure):
    value = b"x" * (1 << 20)
    for i in range(12):
        secure[1 + i % 3].ok("put", f"k{i}", "-", stdin=value)
    secure.settled()
    assert len(secure[2].ok("get", "k7")["value"]) == 1 << 20


# ---- Connections to a member ----

def shake(node, context):
    """Do a handshake. Returns what the other side sends after it, or the error."""
    with connect(node) as plain:
        try:
            with context.wrap_socket(plain) as s:
                return s.recv(65536)
        except (ssl.SSLError, ConnectionResetError) as error:
            return error


def foreign(tmp_path):
    """Another CA with the same names. Only its signatures differ."""
    other = Certs(tmp_path / "other", ids="1")
    shutil.copy(other.path("ca.crt"), other.path("own.crt"))
    return other


def with_ours(other, certs):
    """A TLS context with a certificate of the other CA, which trusts our CA."""
    shutil.copy(certs.path("ca.crt"), other.path("ca.crt"))
    return other.client(1)


def expired(certs):
    certs.make("4", "--days", "-1")
    return certs.client(4)


DIALLERS = {
    "no_certificate": (lambda certs, path: certs.client(), "shows no certificate"),
    "wrong_ca": (lambda certs, path: with_ours(foreign(path), certs),
                 "shows a certificate that is not signed by a CA in tls.ca"),
    "expired": (lambda certs, path: expired(certs), "shows a certificate that has expired"),
    "tls_1_2": (lambda certs, path: certs.client(2, newest=ssl.TLSVersion.TLSv1_2), "speaks no TLS 1.3"),
    "no_alpn": (lambda certs, path: certs.client(2, alpn=None), "speaks TLS, but not raftd/1"),
    "other_alpn": (lambda certs, path: certs.client(2, alpn="h2"), "speaks TLS, but not raftd/1"),
    "they_refuse_us": (lambda certs, path: foreign(path).client(1),
                       "refuses our certificate: the CA that signed it is not in tls.ca there"),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", DIALLERS)
def test_a_dialler_is_refused(secure, certs, tmp_path, name):
    make, words = DIALLERS[name]
    context = make(certs, tmp_path)
    leader = secure.leader()
    before, mark = leader.status(), leader.log_mark()
    for _ in range(5):
        assert isinstance(shake(leader, context), ssl.SSLError) or name == "no_alpn"
    said(leader, mark, f'net: inbound connection refused .*why="{words}"')
    assert leader.status()["term"] == before["term"]
    assert leader.status()["commit_index"] == before["commit_index"]


def test_plain_frames_are_refused(secure):
    """The refusal is a plain frame. A heartbeat of a much later term after the hello has no effect."""
    leader = secure.leader()
    before, mark = leader.status(), leader.log_mark()
    other = secure.others(leader)[0]
    with connect(leader) as s:
        s.sendall(hello_of(other) + far_heartbeat(leader, other))
        kind, answer = receive(s)
        assert kind == REFUSAL and b"this node takes TLS only" in answer[2][0]
    said(leader, mark, 'net: inbound connection refused .*why="speaks no TLS; set .tls. there, or take it away here"')
    assert leader.status()["term"] == before["term"]


def hello_of(node):
    """With another address, raftd would drop the messages after it for that reason alone."""
    return hello(node.id, store_of(node), cluster_id(node), incarnation=1 << 40, empty=False,
                 address=node.address.encode())


def far_heartbeat(to, from_node):
    return frame(RAFT, [(1, 3), (2, cluster_id(to)), (3, from_node.id), (4, to.id), (5, to.status()["term"] + 50),
                        (6, 1), (9, 1 << 40), (10, 1), (15, 1)])


def test_a_certificate_is_valid_for_one_id(secure, certs):
    """A valid hello of one member with the certificate of another one, and with a certificate of
    another cluster."""
    leader = secure.leader()
    me, other = [n for n in secure if n is not leader]
    certs.make("5", cluster="elsewhere")
    for shown, words in ((me.id, f"not of raftd://test/{other.id}"),
                         (5, "of raftd://elsewhere/5, not of raftd://test/")):
        before, mark = leader.status(), leader.log_mark()
        greeting = hello_of(other)
        with connect(leader) as plain, certs.client(shown).wrap_socket(plain) as s:
            s.sendall(greeting + far_heartbeat(leader, other))
            kind, answer = receive(s)
            assert kind == REFUSAL and words.encode() in answer[2][0], answer
        said(leader, mark, f"hello refused .*{words}")
        assert leader.status()["term"] == before["term"]
    with connect(leader) as plain, certs.client(me.id).wrap_socket(plain) as s:
        s.sendall(far_heartbeat(leader, me))  # without a hello
        assert receive(s) is None
    assert leader.status()["term"] == before["term"]
    with connect(leader) as plain, certs.client(4).wrap_socket(plain) as s:
        s.sendall(hello(4, b"\x44" * 16))  # a matching hello gets an answer
        assert receive(s)[0] == HELLO


def test_a_thousand_idle_handshakes(secure, certs):
    """A client that stops during its handshake costs little, and takes no member's place."""
    leader = secure.leader()
    rss = leader.status()["process"]["rss_bytes"]
    idle = [connect(leader) for _ in range(1000)]
    for s in idle[::2]:
        try:
            s.sendall(bytes.fromhex("160301"))
        except OSError:
            pass  # raftd has closed it already
    follower = secure.others(leader)[0]
    follower.restart()
    secure.settled()
    status = leader.status()["process"]
    assert status["fds"] < 300 and status["rss_bytes"] < rss + (64 << 20) * MEMORY_FACTOR
    for s in idle:
        s.close()
    assert secure.leader() is leader


# ---- Members with a wrong configuration ----

def wrong_ca(node, certs, tmp_path):
    other = Certs(tmp_path / "other")
    other.use([node])
    return "not signed by a CA in tls.ca", "CA that signed it is not in tls.ca there"


def has_expired(node, certs, tmp_path):
    certs.make(str(node.id), "--days", "-1")
    return "shows a certificate that has expired", "refuses our certificate: it has expired"


def other_node(node, certs, tmp_path):
    """Node 9 listens at the address of node 3."""
    certs.make("9")
    node.options.update({**certs.options(9), "node.id": 9, "cluster.member": []})
    shutil.move(node.data, node.dir / "data-of-3")
    return "shows the certificate of raftd://test/9, not of raftd://test/3", "shows the certificate of .*/9, not of"


def other_cluster(node, certs, tmp_path):
    certs.make(str(node.id), cluster="elsewhere")
    node.options["cluster.name"] = "elsewhere"
    return "shows the certificate of raftd://elsewhere/3, not of raftd://test/3", "shows the certificate of raftd://"


def plain(node, certs, tmp_path):
    without(node)
    return "speaks no TLS; set .tls. there, or take it away here", \
        "this node takes TLS only|speaks TLS; set .tls. here, or take it away there"


@pytest.mark.slow
@pytest.mark.parametrize("spoil", [wrong_ca, has_expired, other_node, other_cluster, plain])
def test_a_member_with_a_wrong_configuration(secure, certs, tmp_path, spoil):
    if secure.leader() is secure[3]:
        secure[3].ok("step-down")
    leader = secure.leader()
    node, rest = secure[3], [secure[1], secure[2]]
    secure.settled()
    node.stop()
    words, theirs = spoil(node, certs, tmp_path)
    marks = {n: n.log_mark() for n in secure}
    before = leader.status()
    node.start()
    for other in rest:
        wait_until(lambda n=other: re.search(words, n.logged_since(marks[n])), 10, f"n{other.id} says {words}")
        trouble = wait_until(lambda n=other: {m["id"]: m for m in n.status()["members"]}[3]["trouble"], 5, "trouble")
        print(f"n{other.id} status: {trouble}")
    wait_until(lambda: re.search(theirs, node.logged_since(marks[node])), 10, f"n3 says {theirs}")
    for i in range(20):
        leader.ok("put", f"k{i}", "v")
    time.sleep(1)
    for n in secure:
        print("\n".join(f"n{n.id}: {x}" for x in n.logged_since(marks[n]).splitlines() if " net: " in x))
        assert len([x for x in n.logged_since(marks[n]).splitlines() if " net: " in x]) < 12
    after = leader.status()
    assert (after["term"], after["membership"]) == (before["term"], before["membership"])
    assert not any(m["connected"] for m in after["members"] if m["id"] == 3)
    assert node.status()["commit_index"] <= before["commit_index"], "a refused member got a write"
    assert node.status()["term"] in (0, before["term"])


def test_a_tls_node_among_plain_ones(trio, certs):
    node = trio[3]
    if trio.leader() is node:
        node.ok("step-down")
    trio.settled()
    node.stop()
    certs.use([node])
    marks = {n: n.log_mark() for n in trio}
    before = trio[1].status()
    node.start()
    for other in (trio[1], trio[2]):
        said(other, marks[other], 'net: inbound connection refused .*'
             'why="speaks TLS; set .tls. here, or take it away there"')
        said(other, marks[other], 'net: no link .*why="refused by .*this node takes TLS only')
        wait_until(lambda n=other: re.search(f'no link peer={n.id} .*speaks no TLS; set .tls. there, or take it away',
                                             node.logged_since(marks[node])), 5, "the line on the other side")
    trio[1].ok("put", "k", "v")
    assert trio[1].status()["term"] == before["term"]
    node.stop()
    without(node)
    node.start()
    trio.settled()
    trio.linked(seconds=15)


@pytest.mark.slow
def test_switched_on_node_by_node(trio, certs):
    """The steps of docs/tls.md. Each write works, and all links are up after each step."""
    def each(change):
        for node in sorted(trio, key=lambda n: n is trio.leader()):
            node.stop()
            change(node)
            node.start()
            trio.settled()
            trio.linked(seconds=15)
            trio[1].ok("put", f"k{node.id}", "v")

    def begin(node):
        certs.use([node])
        node.options["tls.optional"] = "yes"

    each(begin)
    assert re.search("tls       optional, cert", trio[1].run("status", text=True).stdout)
    each(lambda node: node.options.pop("tls.optional"))
    assert trio[1].status()["tls"]["optional"] is False
    with connect(trio[1]) as s:
        s.sendall(hello(2, store_of(trio[2]), cluster_id(trio[1]), incarnation=1 << 40, empty=False))
        assert receive(s)[0] == REFUSAL, "a member without TLS is refused again"


def test_a_reload_does_not_cut_off_members_without_tls(trio, certs):
    def reload(optional):
        node.options["tls.optional"] = optional
        node.write_conf()
        return node.ok("reload")["needs_restart"]

    node = trio[1]
    certs.use([node])
    assert "tls.cert" in reload("no") and node.status()["tls"] is None
    mark = node.log_mark()
    assert reload("yes") == []
    said(node, mark, "all connections use the certificates in force")
    trio.linked(seconds=15)
    assert reload("no") == ["tls.optional"] and node.status()["tls"]["optional"]
    node.ok("put", "k", "v")


def test_a_plain_connection_ends_although_it_reports_an_expired_certificate(make_cluster, certs):
    node = make_cluster(1, options={**CALM, **certs.options(1), "tls.optional": "yes"}).formed()[1]
    with connect(node) as s:
        s.sendall(frame(HELLO, [(2, 4), (3, b"\x44" * 16), (4, 1), (5, 1), (6, PROTOCOL), (7, 1),
                                (26, message([(1, 2), (2, 1)]))]))
        assert receive(s)[0] == HELLO
        node.options["tls.optional"] = "no"
        node.write_conf()
        node.ok("reload")
        said(node, 0, "connection closed: certificates were reloaded peer=4")


def test_adding_a_node_without_tls(secure):
    node = secure.add_node()
    answer = secure[1].ctl("add-server", 4, node.address, timeout="5s")
    assert answer.code == 1 and "speaks no TLS" in answer.message, answer
    assert secure.roles(secure[1]) == {1: "voter", 2: "voter", 3: "voter"}


# ---- Files ----

def broken(certs, what):
    """Damage a file. Returns the option that raftd has to name, and the message."""
    key, cert, ca = certs.path("1.key"), certs.path("1.crt"), certs.path("ca.crt")
    if what == "no_file":
        cert.unlink()
        return "tls.cert", "cannot be read: No such file"
    if what == "no_pem":
        ca.write_text("nothing")
        return "tls.ca", "holds no certificate of a CA"
    if what == "directory":
        key.unlink()
        key.mkdir()
        return "tls.key", "cannot be read: it is not a regular file"
    if what == "other_key":
        shutil.copy(certs.path("2.key"), key)
        return "tls.key", "is not the key of the certificate"
    if what == "readable":
        key.chmod(0o644)
        return "tls.key", "may be read or written by every user; take that away: chmod o-rwx"
    if what == "other_name":
        shutil.copy(certs.path("2.key"), key)
        shutil.copy(certs.path("2.crt"), cert)
        return "tls.cert", "shows the certificate of raftd://test/2, not of raftd://test/1"
    certs.make("2", "--new-ca")
    return "tls.cert", "is not signed by a CA"


@pytest.mark.slow
@pytest.mark.parametrize("what", ["no_file", "no_pem", "directory", "other_key", "readable", "other_name", "other_ca"])
def test_invalid_files(make_cluster, certs, what):
    """raftd names file and line. A reload keeps the old certificates, and a member asks for another start."""
    node = make_cluster(1)[1]
    certs.use([node])
    node.start().ok("wait", "--for", "leader")
    option, words = broken(certs, what)
    answer = node.ctl("reload")
    assert answer.code == 1 and words in answer.message and option in answer.message, answer
    assert re.search(rf"raftd.conf:\d+: {option}: ", answer.message)
    assert node.status()["tls"]["cert_expires_in_s"] > 0
    node.stop()
    mark = node.log_mark()
    node.start(wait=False)
    node.wait_exit(expect=EXIT_IO)
    assert re.search(rf"raftd.conf:\d+: {option}: .*{words}", node.logged_since(mark))
    done = subprocess.run([RAFTD, "-c", node.conf, "--check-config"], capture_output=True, text=True, check=False)
    assert done.returncode == EXIT_CONFIG and words in done.stderr, done


def test_an_expired_certificate_is_not_loaded(secure, certs):
    certs.make("1", "--days", "-1")
    assert "it has expired" in secure[1].ctl("reload").message
    redate(certs.path("1"), 3 * 86400)
    secure[1].ok("reload")
    assert secure[1].status()["tls"]["cert_not_after"] in await_problem(secure[1], "certificate_expires")["summary"]
    secure.linked(seconds=15)


def test_an_expired_authority_is_not_loaded(secure, certs):
    """All members would refuse its certificates, and all links would end."""
    old = certs.path("ca.crt").read_bytes()
    subprocess.run(["openssl", "x509", "-in", certs.path("ca.crt"), "-signkey", certs.path("ca.key"), "-days", "0",
                    "-out", certs.path("old.crt")], check=True, capture_output=True)
    os.replace(certs.path("old.crt"), certs.path("ca.crt"))
    assert "tls.ca: certificate has expired" in secure[1].ctl("reload").message
    assert secure[1].ctl("reload").code != 0
    certs.path("ca.crt").write_bytes(old)
    assert secure[1].ok("reload") == {"changed": [], "needs_restart": []}


@pytest.mark.slow
def test_certificates_that_the_others_refuse_cost_one_link(secure, certs, tmp_path):
    """So the leader stays, and there is time to restore the old files."""
    leader = secure.leader()
    term, mark = leader.status()["term"], leader.log_mark()
    other = Certs(tmp_path / "other")
    old = {name: certs.path(name).read_bytes() for name in (f"{leader.id}.crt", f"{leader.id}.key", "ca.crt")}
    for name in old:
        os.replace(other.path(name), certs.path(name))
    leader.ok("reload")
    said(leader, mark, "net: no link .*is not signed by a CA")
    time.sleep(3 * SLOWDOWN)  # for several renewals
    assert leader.logged_since(mark).count("link dialled again") == 1
    status = leader.status()
    assert (status["is_leader"], status["term"], status["quorum"]["reachable"]) == (True, term, 2)
    for name, content in old.items():
        certs.path(name).write_bytes(content)
    leader.ok("reload")
    secure.linked(seconds=15)
    assert leader.status()["term"] == term


def test_no_expensive_key_exchange(secure):
    """raftd answers a ClientHello before it knows the client."""
    host, port = secure[1].address.rsplit(":", 1)
    done = subprocess.run(["openssl", "s_client", "-connect", f"{host}:{port}", "-tls1_3", "-groups", "ffdhe8192",
                           "-alpn", "raftd/1"], input="", capture_output=True, text=True, timeout=20, check=False)
    assert "Cipher is (NONE)" in done.stdout, done.stdout + done.stderr


# ---- Rotation ----

def reload_all(cluster):
    """Reload one node after the other. Afterwards all connections are new and up."""
    for node in cluster:
        mark = node.log_mark()
        node.ok("reload")
        said(node, mark, "reloaded .*tls=changed")
        said(node, mark, "all connections use the certificates in force")
        cluster.linked(seconds=15)


@pytest.mark.slow
def test_all_certificates_are_changed_under_load(secure, certs):
    old = certs.client(1)
    with Load(lambda: list(secure), 6) as load:
        time.sleep(1)
        certs.make("1,2,3")  # new certificates and keys by the same authority
        reload_all(secure)
        shutil.copy(certs.path("ca.crt"), certs.path("trusted.crt"))
        certs.use(secure, ca="trusted.crt")  # a separate file, as on a real host
        for node in secure:
            node.write_conf()
            assert node.ctl("reload").code == 0
        certs.make("4", "--new-ca")  # trust the old authority and the new one
        shutil.copy(certs.path("bundle.crt"), certs.path("trusted.crt"))
        reload_all(secure)
        certs.make("1,2,3")  # certificates of the new authority
        reload_all(secure)
        shutil.copy(certs.path("ca.crt"), certs.path("trusted.crt"))
        reload_all(secure)  # trust only the new authority
        time.sleep(1)
    count = load.check(secure)
    print(f"{count} writes, the longest silence {load.longest_silence():.0f} ms")
    mark = secure[1].log_mark()
    old.load_verify_locations(certs.path("ca.crt"))
    assert isinstance(shake(secure[1], old), ssl.SSLError)
    said(secure[1], mark, "not signed by a CA in tls.ca")


@pytest.mark.slow
def test_a_node_without_a_new_certificate_loses_its_links(secure, certs):
    """A node has no certificate of the new CA. The others close its links in both directions,
    and do not wait 30 s for it to return."""
    shutil.copy(certs.path("ca.crt"), certs.path("trusted.crt"))
    if secure.leader() is secure[3]:
        secure[3].ok("step-down")
        secure.settled()
    certs.use(secure, ca="trusted.crt")
    for node in secure:
        node.write_conf()
        node.ok("reload")
    certs.make("1,2", "--new-ca")
    shutil.copy(certs.path("ca.crt"), certs.path("trusted.crt"))
    for node in (secure[1], secure[2]):
        node.ok("reload")
    for node in (secure[1], secure[2]):
        wait_until(lambda n=node: not {m["id"]: m for m in n.status()["members"]}[3]["connected"], 20, "no link to n3")
    wait_until(lambda: not any(m["connected"] for m in secure[3].status()["members"] if m["id"] != 3), 90, "n3 is out")
    assert not any("a link does not come back" in secure[i].log_text() for i in (1, 2))
    assert secure[1].ok("put", "k", "v", timeout="20s")["revision"]
