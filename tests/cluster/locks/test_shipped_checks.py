"""The standing checks for LavinMQ and Patroni are active after an installation. tests/apps runs them with both."""
import contextlib
import http.server
import json
import ssl
import subprocess
import threading

import pytest
import shipped
from maintenance import add_check, environment, install_shipped_checks, is_untouched

PATRONI = {"yaml": 'name: a\nscope: "15-main"  # of Debian\nnamespace: /postgresql-common/\nrestapi:\n  scope: other\n'
                   "  listen: 127.0.0.1:1\n",
           "json": json.dumps({"name": "a", "scope": "15-main", "namespace": "postgresql-common",
                               "restapi": {"listen": "127.0.0.1:1"}})}


@pytest.fixture(name="host")
def _host(node, tmp_path):
    """Returns a function that runs the installed `maintain`, and returns its stdout and its stderr."""
    raftctl = install_shipped_checks(tmp_path / "usr")
    (tmp_path / "patroni.yml").touch()
    variables = {**environment(node), "LAVINMQ_CONFIGURATION_DIRECTORY": str(tmp_path),
                 "PATRONICTL_CONFIG_FILE": str(tmp_path / "patroni.yml")}

    def maintain(*words):
        done = subprocess.run([raftctl, "-s", node.sock, "maintain", *words], env=variables, text=True, check=False,
                              capture_output=True)
        return done.stdout, done.stderr
    return maintain


def objection(host):
    report, notes = host("--dry-run", "--json")
    assert report, notes
    obstacles = json.loads(report)["obstacles"]
    return "".join(obstacle["message"] for obstacle in obstacles if obstacle["name"] == "check")


def configure_lavinmq(directory, enabled="true"):
    (directory / "lavinmq.ini").write_text(f"[main]\ndata_dir = {directory}\n[mqtt]\nenabled = false\n"
                                           f"[clustering]\nenabled={enabled}\netcd_prefix = mq")
    (directory / ".clustering_id").write_text("a")


@pytest.mark.smoke
def test_the_only_node_of_lavinmq_that_is_in_sync_does_not_go(trio, tmp_path):
    node = trio[1]
    raftctl = install_shipped_checks(tmp_path / "usr")
    configure_lavinmq(tmp_path)
    node.ok("put", "mq/isr", "a")
    done = subprocess.run([raftctl, "-s", node.sock, "maintain", "--wait-timeout", "0", "--", "true"], text=True,
                          env={**environment(node), "LAVINMQ_CONFIGURATION_DIRECTORY": str(tmp_path)}, check=False,
                          capture_output=True)
    assert done.returncode == 124 and "is the only one that runs and is in sync" in done.stderr and is_untouched(node)


def test_the_check_of_lavinmq_needs_a_configuration_and_keys(node, host, tmp_path):
    configure_lavinmq(tmp_path)
    assert not objection(host)
    node.ok("put", "mq/isr", "a")
    assert "the only one" in objection(host)
    configure_lavinmq(tmp_path, "false")
    assert not objection(host)


@pytest.mark.parametrize("form", PATRONI)
def test_the_check_of_patroni_applies_also_while_patroni_is_stopped(node, host, tmp_path, form):
    node.ok("put", "/postgresql-common/15-main2/config", "{}")
    assert not objection(host)
    (tmp_path / "patroni.yml").write_text(PATRONI[form])
    assert not objection(host)
    node.ok("put", "/postgresql-common/15-main/config", "{}")
    assert "maintain.d/patroni fails" in objection(host)


@pytest.mark.parametrize("text", ["scope: pg\n", "postgresql:\n  data_dir: /srv/pg\n"])
def test_the_environment_of_patroni_may_set_its_namespace_and_scope(node, host, tmp_path, text):
    (tmp_path / "patroni.yml").write_text(text)
    assert not objection(host)
    node.ok("put", "/own/pg/initialize", "1")
    assert "maintain.d/patroni fails" in objection(host)


def test_the_unit_of_lavinmq_may_set_its_prefix(node, host, tmp_path):
    configure_lavinmq(tmp_path)
    node.ok("put", "other/isr", "ab,b")
    assert not objection(host)
    node.ok("put", "own/isr", "b,a")
    assert "the only one" in objection(host)


@contextlib.contextmanager
def running(node, name, *words, **variables):
    """Runs a program of this name on the node's host."""
    program = node.dir / name
    program.write_text("#!/usr/bin/python3\nprint(flush=True)\nopen(0).read()\n")
    program.chmod(0o755)
    with subprocess.Popen([program, *words], env=variables, cwd=node.dir, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        (node.dir / "proc").mkdir(exist_ok=True)
        (node.dir / f"proc/{process.pid}").symlink_to(f"/proc/{process.pid}")
        yield


def test_lavinmq_ignores_the_case_of_true(node, host, tmp_path):
    configure_lavinmq(tmp_path, "True")
    node.ok("put", "mq/isr", "a")
    assert "the only one" in objection(host)


@pytest.mark.parametrize("words, variables", [
    (["--clustering", "--data-dir=mq", "--clustering-etcd-prefix", "own"], {}),
    (["--clustering", "-c", "mq/other.ini"], {}),
    ([], {"LAVINMQ_CLUSTERING": "true", "STATE_DIRECTORY": "mq"})], ids=["options", "file", "environment"])
def test_the_check_of_lavinmq_applies_if_it_runs(node, host, tmp_path, words, variables):
    (tmp_path / "lavinmq.ini").write_text("[clustering]\nenabled = false\n")
    (node.dir / "mq").mkdir()
    (node.dir / "mq/other.ini").write_text(f"[main]\ndata_dir = {node.dir}/mq\n")
    with running(node, "lavinmq", *words, **variables):
        assert not objection(host)
        node.ok("put", "own/isr", "a")
        assert ".clustering_id is missing" in objection(host)
        (node.dir / "mq/.clustering_id").write_text("a")
        assert "the only one" in objection(host)
        node.ok("put", "own/isr", "b")
        assert not objection(host)


@pytest.fixture(name="patroni_api")
def _patroni_api(tmp_path):
    """The address of a lone primary `a`, whose certificate is from the plain CA in ca.crt."""
    class Api(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.end_headers()
            members = [{"name": "a", "api_url": f"https://{address}/a"}]
            self.wfile.write(json.dumps({"role": "primary", "members": members}).encode())

    key = "-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes"
    subprocess.run(f"""openssl req -x509 {key} -subj /CN=ca -keyout ca.key -out ca.crt &&
        openssl req {key} -subj /CN=a -keyout a.key -out a.csr && echo subjectAltName=IP:127.0.0.1 >names &&
        openssl x509 -req -in a.csr -CA ca.crt -CAkey ca.key -set_serial 1 -extfile names -out a.crt""",
                   shell=True, cwd=tmp_path, check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "a.crt", tmp_path / "a.key")
    with http.server.HTTPServer(("127.0.0.1", 0), Api) as server:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        address = f"127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield address
        server.shutdown()


@pytest.mark.parametrize("has_file", [True, False])
def test_the_check_of_patroni_applies_if_it_runs(node, host, tmp_path, patroni_api, has_file):
    pytest.importorskip("yaml")
    text = json.dumps({"scope": "pg", "restapi": {"listen": patroni_api, "certfile": "a.crt"}})
    if has_file:
        (tmp_path / "patroni.yml").write_text(text)
    with running(node, "patroni", *[tmp_path / "patroni.yml"] * has_file, PATRONI_NAME="a",
                 PATRONI_CTL_CACERT=str(tmp_path / "ca.crt"), PATRONI_CONFIGURATION="" if has_file else text):
        node.ok("put", "/service/other/config", "{}")
        assert not objection(host)
        node.ok("put", "/service/pg/config", "{}")
        assert "a is the primary, and no replica" in objection(host)


def test_the_check_of_patroni_says_what_it_lacks(node, host):
    pytest.importorskip("yaml")
    node.ok("put", "/service/pg/config", "{}")
    with running(node, "patroni", PATRONI_SCOPE="pg"):
        assert "neither restapi.connect_address nor restapi.listen" in objection(host)


def test_the_check_of_patroni_trusts_a_plain_ca(tmp_path, patroni_api):
    """The check runs with the default flags of Python 3.13."""
    pytest.importorskip("yaml")
    strict = """import runpy, ssl, sys
def create(create=ssl.create_default_context, **settings):
    tls = create(**settings)
    tls.verify_flags |= ssl.VERIFY_X509_STRICT | ssl.VERIFY_X509_PARTIAL_CHAIN
    return tls
ssl.create_default_context = create
runpy.run_path(sys.argv.pop(1), run_name="__main__")"""
    (tmp_path / "patroni.yml").write_text(json.dumps({
        "name": "a", "restapi": {"listen": patroni_api, "certfile": "a.crt", "cafile": str(tmp_path / "ca.crt")}}))
    done = subprocess.run(["/usr/bin/python3", "-c", strict, shipped.share("patroni-check.py"), "after"], text=True,
                          env={"PATRONICTL_CONFIG_FILE": tmp_path / "patroni.yml"}, capture_output=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")


def test_a_mistake_in_the_file_of_patroni_does_not_disable_the_check(node, host, tmp_path):
    node.ok("put", "/service/pg/config", "{}")
    (tmp_path / "patroni.yml").write_text("scope: pg\n", encoding="utf-8-sig")
    assert "maintain.d/patroni fails" in objection(host)
    (tmp_path / "patroni.yml").unlink()
    assert "is not a file" in objection(host)


def test_a_file_of_the_same_name_replaces_a_shipped_check(node, host, tmp_path):
    configure_lavinmq(tmp_path)
    node.ok("put", "mq/isr", "a")
    own = add_check(node, "echo its own; exit 1")
    own = own.rename(own.with_name("zebra"))
    assert "the only one" in objection(host), "the checks run in the order of their names"
    own = own.rename(own.with_name("lavinmq"))
    assert "its own" in objection(host)
    own.unlink()
    own.symlink_to("/dev/null")
    assert not objection(host)


@pytest.mark.parametrize("is_configured", [False, True])
def test_a_check_that_does_not_apply_needs_only_sh(node, tmp_path, is_configured):
    programs = install_shipped_checks(tmp_path / "usr").parent
    (tmp_path / "patroni.yml").touch()
    if is_configured:
        configure_lavinmq(tmp_path)
        (tmp_path / "patroni.yml").write_text(PATRONI["yaml"])
    for check in (tmp_path / "usr/share/raftd/maintain.d").iterdir():
        done = subprocess.run([check, "before"], capture_output=True, check=False, env={
            "PATH": str(programs) if is_configured else "/none", "RAFTCTL_SOCKET": str(node.sock),
            "RAFTD_TEST_PROC": "/none",
            "LAVINMQ_CONFIGURATION_DIRECTORY": str(tmp_path), "LAVINMQ_DATADIR": str(tmp_path),
            "PATRONICTL_CONFIG_FILE": str(tmp_path / "patroni.yml")})
        assert (done.returncode, done.stdout, done.stderr) == (0, b"", b""), check


def test_checks_that_do_not_apply_do_not_hide_the_warning_about_other_applications(node, host):
    node.ok("put", "app/member", "v", "--ttl", "100s")
    assert "no check says whether its data is in sync" in "".join(host("--force"))
