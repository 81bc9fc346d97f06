"""Certificates for tests: made by tests/lib/make-certs, and given to nodes as options."""
import _ssl
import ctypes
import ssl
import subprocess
import tempfile
import time

from harness import ROOT

BEGIN = "openssl_conf = init\n[init]\n"
BROKEN_OPENSSL = {
    "a missing provider": "config_diagnostics = 1\n" + BEGIN + "providers = p\n[p]\nabsent = a\n[a]\nactivate = 1\n",
    "FIPS without its provider": BEGIN + "alg_section = a\n[a]\ndefault_properties = fips=yes\n",
}
ALPN = "raftd/1"
clear_errors = ctypes.CDLL(getattr(_ssl, "__file__", None)).ERR_clear_error  # _ssl may be built into Python


class Socket(ssl.SSLSocket):
    """Python 3.13 leaves the error of one connection in OpenSSL's queue, and then raises it on a healthy one.

    See https://github.com/python/cpython/issues/148594."""

    def read(self, *arguments):
        clear_errors()
        return super().read(*arguments)

    def send(self, *arguments):
        clear_errors()
        return super().send(*arguments)


ssl.SSLContext.sslsocket_class = Socket


class Certs:
    """A directory with a CA and the certificates of nodes, for one cluster name."""

    def __init__(self, directory, cluster="test", ids="1,2,3,4"):
        self.dir = directory
        self.cluster = cluster
        self.make(ids)

    def make(self, ids, *words, cluster=None):
        done = subprocess.run([ROOT / "tests/lib/make-certs", self.dir, "--cluster", cluster or self.cluster,
                               "--ids", ids, *words], capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr

    def path(self, name):
        return self.dir / name

    def options(self, node_id, ca="ca.crt"):
        return {"tls.cert": self.path(f"{node_id}.crt"), "tls.key": self.path(f"{node_id}.key"),
                "tls.ca": self.path(ca)}

    def use(self, nodes, ca="ca.crt"):
        for node in nodes:
            node.options.update(self.options(node.id, ca))

    def client(self, node_id=None, ca="ca.crt", alpn=ALPN, newest=ssl.TLSVersion.TLSv1_3):
        """A TLS context with the certificate of this node. It checks the server's CA, not
        its name."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.load_verify_locations(self.path(ca))
        context.maximum_version = newest
        if alpn:
            context.set_alpn_protocols([alpn])
        if node_id:
            context.load_cert_chain(self.path(f"{node_id}.crt"), self.path(f"{node_id}.key"))
        return context


def redate(stem, left_s, age_s=90 * 86400, signer=None):
    """Signs STEM.crt again, so that it has this age, and expires in this time. The usual signer is `ca` beside it."""
    signer = signer or stem.with_name("ca")
    start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + s)) for s in (-age_s, left_s))
    with tempfile.TemporaryDirectory() as work:
        subprocess.run(["bash", "-ec", rf"""touch index
            printf '%s\n' [a] database=index serial=serial new_certs_dir=. policy=any copy_extensions=copy >conf
            echo [any] >>conf
            openssl x509 -x509toreq -copy_extensions copy -in "$0.crt" -key "$0.key" -out csr
            openssl ca -batch -notext -config conf -name a -md sha256 -rand_serial -preserveDN -in csr -out "$0.new" \
                -cert "$1.crt" -keyfile "$1.key" {"-selfsign" * (stem == signer)} -startdate {start} -enddate {end}
            mv "$0.new" "$0.crt" """, stem, signer], cwd=work, check=True, capture_output=True)


def without(node):
    """Use no [tls] from the next start on."""
    for key in ("tls.cert", "tls.key", "tls.ca"):
        node.options.pop(key, None)


def secured(cluster, path):
    certs = Certs(path / "certs", ids="1,2,3")
    certs.hosts = ("--host", cluster.address)
    certs.make("1,2,3", *certs.hosts)
    certs.use(cluster)
    for node in cluster:
        node.options["http.https"] = "yes"
    return certs
