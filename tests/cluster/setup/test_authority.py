"""The life of a CA: TLS is switched on, the CA changes, and an organisation brings its own."""
import concurrent.futures
import http.client
import re
import ssl
import subprocess
import threading
import time

import pytest
from api_users import line, log_in
from gateway import FAILURES, Client, named
from harness import CALM, RAFTCTL, RAFTD, ROOT, SLOWDOWN, wait_until
from load import Load
from lock_jobs import holding
from peer import REFUSAL, cluster_id, connect, hello, receive, store_of
from timers import DAY, clock_at

CA = "-addext basicConstraints=critical,CA:true -addext keyUsage=critical,keyCertSign,cRLSign"


def sh(cluster, commands, expect=0, env=None):
    """On web1, with an ssh to the other hosts."""
    done = subprocess.run(["bash", "-e", "-o", "pipefail", "-c", f"""etc={cluster.dir}/n1
        raftctl() {{
            case $1 in reload | new-user) ;; *) set -- "$@" --config $etc/raftd.conf ;; esac
            {RAFTCTL} --socket $etc/raftd.sock "$@"
        }}
        ssh() (etc={cluster.dir}/n${{1#web}}; shift; eval "$*")
        {commands.replace("/etc/raftd", "$etc")}"""], cwd=cluster.dir, env=env, capture_output=True, text=True,
                          timeout=120 * SLOWDOWN, check=False)
    assert done.returncode == expect, done.stderr
    return done.stdout + done.stderr


def steps(page, words):
    """The lines of the first example after these words."""
    text = (ROOT / "docs" / page).read_text().partition(words)[2]
    return re.search(r"^```sh\n(.*?)^```$", text, re.M | re.S)[1].splitlines()


def without_tls(cluster):
    """The cluster has no name, and its files are left to raftctl."""
    for node in cluster:
        node.options |= {"node.name": f"web{node.id}", "cluster.name": [] if node.id == 1 else ""}
        node.write_conf()
        node.write_conf = lambda: None
    return cluster.formed()


def reported(cluster, field):
    return {str(member[field]) for node in cluster for member in node.status()["members"]}


def change_secret(cluster, asking):
    def spread(text):
        for node in cluster:
            (node.dir / "users").write_text(text)
            node.ok("reload")
        asking.goes_on()

    said = sh(cluster, steps("api.md", "**To change a secret**")[0])
    old, new = (cluster[1].dir / "users").read_text().splitlines(True)
    spread(old + new)
    asking.secret = said.split()[-1]
    asking.goes_on()
    spread(new)
    assert log_in(cluster[1], "patroni").call("kv/range", named("/service/k")).status == 400


class Asking:
    """An application that reads through each member, with its secret and with a token."""

    def __init__(self, cluster):
        self.cluster, self.secret, self.rounds, self.ends = cluster, "secret", 0, threading.Event()

    def run(self):
        while not self.ends.wait(0.01):
            for node in self.cluster:
                with log_in(node, "patroni", self.secret) as client:
                    client.ok("kv/range", named("/service/k"))
                    token = client.ok("auth/authenticate", {"name": "patroni", "password": self.secret})["token"]
                with Client(node.api, {"Authorization": token}) as client:
                    client.ok("kv/range", named("/service/k"))
            self.rounds += 1

    def goes_on(self):
        goal = self.rounds + 2
        wait_until(lambda: self.rounds >= goal or self.result.done(), 30, "the application goes on")


@pytest.mark.slow
def test_the_first_year_by_the_manual(make_cluster, start):
    cluster = make_cluster(3, api=True, options=CALM)
    for node in cluster:
        node.options["api.users"] = node.dir / "users"
        (node.dir / "users").touch(0o600)
        (node.dir / "users").write_text(line("patroni", "/service/"))
    service = holding(start(without_tls(cluster)[2], "--ttl", f"{3 * SLOWDOWN:g}s"))
    asking, term = Asking(cluster), cluster[1].status()["term"]
    with Load(lambda: list(cluster), 3) as load, concurrent.futures.ThreadPoolExecutor() as pool:
        asking.result = pool.submit(asking.run)
        try:
            authorities = []
            for heading in ("## Switching it on", "## Changing the authority"):
                for step in steps("tls.md", heading):
                    sh(cluster, step)
                    load.goes_on()
                wait_until(lambda: len(reported(cluster, "trusts")) == 1, 30, "all trust one CA")
                authorities.append((cluster[3].dir / "tls/ca.crt").read_text())
                (cluster[1].dir / "tls/ca.key").unlink()
            change_secret(cluster, asking)
            wait_until(lambda: all("all connections use" in node.log_text().rpartition("tls=changed")[2]
                                   for node in cluster), 30, "all connections are new")
        finally:
            asking.ends.set()
    asking.result.result()
    print(f"{load.check(cluster)} writes, {asking.rounds} rounds of reads, silent for {load.longest_silence():.0f} ms")
    assert [client.moved for client in load.clients] == [1] * 3, "a client had to connect again"
    assert cluster[1].ok("holder", "m")["fence"] == service.fence and service.commands()
    assert cluster[1].status()["term"] == term and reported(cluster, "tls") == {"on"}
    assert authorities[0] != authorities[1] and authorities[1].count("BEGIN") == 1
    with connect(cluster[1]) as s:
        s.sendall(hello(2, store_of(cluster[2]), cluster_id(cluster[1]), incarnation=1 << 40, empty=False))
        assert receive(s)[0] == REFUSAL
    cluster[3].restart().ok("put", "k", "v")


def step(cluster, option, *hosts, expect=0, more=""):
    return "".join(sh(cluster, f"raftctl invite web{n} {option} | ssh web{n} raftctl join {more}", expect)
                   for n in hosts)


@pytest.mark.slow
def test_a_step_that_is_too_early_is_refused(make_cluster):
    cluster = without_tls(make_cluster(3, options=CALM))
    assert "Choose it with --name" in sh(cluster, "raftctl new-authority", 2)
    sh(cluster, "raftctl new-authority --name prod")
    assert "web2 (node 2) has no certificate" in step(cluster, "--trust-only", 1, expect=1)
    assert "web2 (node 2) has no certificate" in step(cluster, "--trust-only", 2, expect=1)
    assert "web1 (node 1) has TLS already" in sh(cluster, "ssh web2 raftctl new-authority --name prod", 1)
    assert "is not finished" in sh(cluster, "raftctl new-authority")
    step(cluster, "--renew", 2, 3)
    step(cluster, "--trust-only", 1, 2, 3)

    former_key = sh(cluster, "cat n1/tls/ca.key")
    kept_as = re.search(r"the former key is kept as (.*)", sh(cluster, "raftctl new-authority"))[1]
    assert sh(cluster, f"cat {kept_as}") == former_key
    assert "is not finished" in sh(cluster, "raftctl new-authority")
    assert "invite web2 --trust" in step(cluster, "--renew", 1, expect=1)
    assert "invite NAME --trust" in step(cluster, "--renew", 2, expect=1)
    step(cluster, "--trust", 2)
    cluster[3].kill()
    wait_until(lambda: cluster[1].status()["members"][2]["answers"] is False, 30, "web3 is missed")
    assert "web3 (node 3) does not answer" in step(cluster, "--renew", 1, expect=1)
    step(cluster, "--renew", 1, 2, more="--force")
    assert "web3 (node 3) does not answer" in step(cluster, "--trust-only", 1, expect=1)
    step(cluster, "--trust-only", 1, more="--force")
    assert "is not finished" in sh(cluster, "raftctl new-authority")
    assert "several CAs are trusted by web2" in cluster[1].run("status", text=True).stdout
    step(cluster, "--trust-only", 2, more="--force")
    wait_until(lambda: len(cluster[1].status()["members"][1]["trusts"]) == 1, 30, "web2 has reported its last step")
    assert "is not finished" in sh(cluster, "raftctl new-authority"), "web3 is silent, and still behind"
    step(cluster, "--trust", 3)
    assert "raftd does not run here" in step(cluster, "--renew", 3)
    cluster[3].start().ok("put", "k", "v")

    sh(cluster, "cp n1/tls/ca.key.old1 n2/tls/ca.key")
    for host in ("", "ssh web2"):
        assert "has the CA's key" not in sh(cluster, f"{host} raftctl remove-server web2 --dry-run || true")
    assert "this host has the CA's key" in sh(cluster, "raftctl remove-server web1")


@pytest.mark.no_sanitizer("libfaketime has to be the first library of raftctl")
@pytest.mark.parametrize("clock", [2 * DAY, time.time() + 20_000 * DAY], ids=["1970", "ahead"])
def test_init_with_a_wrong_clock(make_cluster, clock):
    node = make_cluster(1, founding=False, options={"node.name": "web1"})[1]
    node.write_conf()
    node.write_conf = lambda: None
    said = sh(node.cluster, f"raftctl init --name test --advertise {node.address}", env=clock_at(clock))
    assert ("the clock of this host shows 1970" in said) == (clock < time.time())
    node.start().ok("wait", "--for", "leader")
    assert ("not valid yet by its clock" in node.run("health", text=True).stdout) == (clock > time.time())
    step(node.cluster, "--renew", 1)
    assert "cannot make" not in node.run("health", text=True).stdout


# ---- An organisation's authority ----

@pytest.fixture(name="member")
def _member(make_cluster):
    """A root has signed `ours` and `other`. Each of them has signed node 1."""
    node = make_cluster(1, api=True, options=CALM)[1]
    sh(node.cluster, f"""
        new() {{ n=$1 curve=$2; shift 2; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:$curve \
                         -nodes -keyout $n.key -out $n.crt -subj /CN=$n "$@"; }}
        leaf() {{ new $1 $2 -CA $3.crt -CAkey $3.key -addext basicConstraints=CA:false \
                  -addext subjectAltName=URI:raftd://test/1; cat $3.crt >>$1.crt; }}
        new root P-256 {CA}
        for ca in ours other; do new $ca P-256 -CA root.crt -CAkey root.key {CA}; leaf of-$ca P-256 $ca; done
        leaf odd secp256k1 ours
        printf '%s\\n' [ca] default_ca=c [c] database=index default_md=sha256 >crl.conf; touch index
        openssl ca -config crl.conf -gencrl -crldays 1 -keyfile ours.key -cert ours.crt -out ours.crl
        cat ours.crt root.crt >both.crt; cat ours.crt ours.crl >revoking.crt""")
    at = node.cluster.dir
    node.options |= {"tls.cert": at / "of-ours.crt", "tls.key": at / "of-ours.key", "tls.ca": at / "ours.crt",
                     "api.https": "yes", "api.client_ca": at / "ours.crt", "http.show_locks": "no"}
    return node


def context_of(node, authority):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.load_cert_chain(node.cluster.dir / f"of-{authority}.crt", node.cluster.dir / f"of-{authority}.key")
    return context


@pytest.mark.smoke
def test_an_intermediate_admits_only_what_it_has_signed(member):
    def put(authority):
        client = Client(member.api)
        client.connection = http.client.HTTPSConnection(member.api, timeout=30 * SLOWDOWN,
                                                        context=context_of(member, authority))
        client.ok("kv/put", named("k"))

    def dial(authority):
        context = context_of(member, authority)
        context.set_alpn_protocols(["raftd/1"])
        with connect(member) as plain, context.wrap_socket(plain) as s:
            s.sendall(hello(2, b"\x22" * 16))
            assert s.recv(1)

    member.cluster.formed()
    for attempt in (put, dial):
        attempt("ours")
        with pytest.raises(FAILURES):
            attempt("other")


def test_an_intermediate_is_replaced(member):
    """The file has the root and then the CA with the key, as after the first step of a change."""
    sh(member.cluster, "mkdir n1/tls; cp ours.key n1/tls/ca.key; cat root.crt ours.crt >n1/tls/ca.crt")
    member.options["tls.ca"] = member.dir / "tls/ca.crt"
    assert "The key of the new CA is" in sh(member.cluster.formed(), "raftctl new-authority")


def test_doubtful_files_get_a_warning(member):
    at, usual = member.cluster.dir, member.options
    for change, words in (({}, "^$"),
                          ({"tls.ca": at / "both.crt"}, "tls.ca: warning: the file has /CN=ours and .* /CN=root"),
                          ({"api.client_ca": at / "both.crt"}, "api.client_ca: warning: the file has /CN=ours"),
                          ({"api.client_ca": at / "revoking.crt"}, "warning: raftd ignores the revocation list"),
                          ({"tls.cert": at / "odd.crt", "tls.key": at / "odd.key"}, "tls.key: warning: .*secp256k1")):
        member.options = usual | change
        member.write_conf()
        done = subprocess.run([RAFTD, "-c", member.conf, "--check-config"], capture_output=True, text=True, check=True)
        assert re.search(words, done.stderr), done.stderr
