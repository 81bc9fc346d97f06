"""A tool writes raftd.conf from a template, which has no id."""
import json
import os
import re
import shutil
import subprocess
import tarfile

import pytest
from harness import RAFTD, ROOT
from new_hosts import SECONDS, TIMING, found, host, init_words, invite, run, unchanged, works

EXIT_CONFIG = 78
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


def template(node, tls=True, more=TIMING):
    files = f"[tls]\ncert = {node.tls}/node.crt\nkey = {node.tls}/node.key\nca = {node.tls}/ca.crt\n"
    return (f"[node]\nname = {node.name}\nadvertise = {node.address} #ours\nlisten = {node.address}\n"
            f"data_dir = {node.data}\n[cluster]\nname = prod\n[admin]\nsocket = {node.sock}\ngroup =\n"
            f"[http]\nlisten = {node.http}\n{more}{files if tls else ''}")


def templated(cluster):
    node = host(cluster)
    node.conf.write_text(template(node))
    return node


def stamp(node):
    return node.conf.read_bytes(), node.conf.stat().st_ino, node.conf.stat().st_mtime_ns


def check(conf, *words, **options):
    return subprocess.run([RAFTD, "-c", conf, "--check-config", *words], capture_output=True, text=True,
                          timeout=SECONDS, check=False, **options)


def check_draft(tmp_path, text):
    """As Ansible's `validate` does."""
    (tmp_path / "source").write_text(text)
    return check(tmp_path / "source")


def own_id(node):
    return node.status()["node"]["id"]


def drop_id(node):
    node.options["node.id"] = []
    node.write_conf()


@pytest.fixture(name="first")
def _first(make_cluster):
    return found(make_cluster(0))


# ---- init and join ----

@pytest.mark.smoke
def test_a_template_before_init_and_join(make_cluster):
    cluster = make_cluster(0)
    first, second = templated(cluster), templated(cluster)
    before = stamp(first), stamp(second)
    assert re.search("node.id is missing.*raftctl init", check(first.conf).stderr)
    made = json.loads(works(first, *init_words(first), "--json"))
    first.start().ok("wait", "--for", "leader")
    assert own_id(first) == made["id"]
    line = invite(first, second)
    assert json.loads(works(second, "join", "--json", line=line))["changed"]
    assert not json.loads(works(second, "join", "--json", line=line))["changed"]
    second.start().ok("wait", "--for", "voter")
    unchanged(first, *init_words(first), says="Nothing was changed", status=0)
    unchanged(second, "join", line=line, says="Nothing was changed", status=0)
    assert json.loads(works(second, "join", "--json", line=works(first, "invite", second.name, "--renew")))["reloaded"]
    assert (stamp(first), stamp(second)) == before


def test_a_template_after_join(first, tmp_path):
    second = host(first.cluster)
    made = json.loads(works(second, "join", "--json", line=invite(first, second)))
    for node in (first, second):
        done = check_draft(tmp_path, template(node))
        assert (done.returncode, done.stderr) == (0, "")
        node.conf.write_text(template(node))
    assert first.ok("reload") == {"changed": [], "needs_restart": []}
    second.start().ok("wait", "--for", "voter")
    assert own_id(second) == made["id"]
    first.restart().ok("put", "a", "1", timeout="30s")


def test_the_default_of_listen_is_not_written(make_cluster):
    node = host(make_cluster(0))
    address = f"{node.cluster.address}:7400"
    node.conf.write_text(template(node).replace(f"listen = {node.address}\n", "").replace(node.address, address))
    before = stamp(node)
    works(node, "init", "--name", "prod", "--advertise", address, "--force")
    assert stamp(node) == before


def test_join_names_what_the_template_lacks(first):
    node = host(first.cluster)
    node.conf.write_text(template(node, more=""))
    done = run(node, "join", line=invite(first, node))
    assert done.returncode == 0 and "add them to its template: [raft] election_timeout = " in done.stderr
    assert "\nid =" not in node.conf.read_text()


@pytest.mark.parametrize("loss", ["reset", "rebuilt"])
def test_a_host_comes_back_with_another_id(first, loss):
    node = templated(first.cluster)
    before = stamp(node)
    works(node, "join", line=invite(first, node, "--learner"))
    node.start().ok("wait", "--for", "caught-up")
    old = own_id(node)
    node.stop()
    first.ok("remove-server", old)
    if loss == "reset":
        works(node, "reset", "--force")
    else:
        shutil.rmtree(node.data)
        shutil.rmtree(node.tls)
    works(node, "join", line=invite(first, node))
    node.start().ok("wait", "--for", "voter")
    assert own_id(node) != old and stamp(node) == before


# ---- The id of the data ----

def test_without_tls_the_data_has_the_id(make_cluster, tmp_path):
    node = make_cluster(0).add_node(41)
    node.ok("bootstrap")
    node.ok("put", "a", "1")
    drop_id(node)
    assert node.ok("reload")["needs_restart"] == [] and check(node.conf).returncode == 0
    node.kill()
    assert own_id(node.start()) == 41
    node.ok("wait", "--for", "leader")
    node.ok("backup", tmp_path / "backup")
    node.stop()
    works(node, "reset", "--force")
    assert own_id(node.start()) == 41
    node.stop()
    shutil.rmtree(node.data)
    assert "node.id is missing" in check(node.conf).stderr
    works(node, "restore", tmp_path / "backup")
    assert own_id(node.start()) == 41 and node.run("get", "a").stdout == b"1"


@pytest.mark.parametrize("stored", sorted((ROOT / "tests/upgrade/stored").iterdir()), ids=lambda path: path.name)
def test_data_of_an_earlier_release_has_the_id(tmp_path, stored):
    with tarfile.open(stored) as archive:
        archive.extractall(tmp_path)
    logs = list(tmp_path.rglob("log/data.mdb"))
    assert logs
    for log in logs:
        done = check("/dev/null", "-o", f"node.data_dir={log.parent.parent}", "--dump-config")
        assert re.search(r"# Source: computed\nid = [1-9]", done.stdout), done.stderr


@pytest.mark.parametrize("size", [100, 8192])
def test_a_damaged_log_leaves_the_id_of_the_state(make_cluster, size):
    node = make_cluster(0).add_node(41)
    node.stop()
    drop_id(node)
    os.truncate(node.data / "log/data.mdb", size)
    done = check(node.conf, "--dump-config")
    assert "\nid = 41\n" in done.stdout and done.stderr == ""


@needs_root
def test_a_user_who_may_not_read_the_data(make_cluster):
    node = make_cluster(0).add_node(41)
    for path in (node.cluster.dir, node.dir):
        path.chmod(0o755)
    words = [f"/proc/self/fd/{(program := os.open(RAFTD, os.O_RDONLY))}", "-c", node.conf, "--check-config"]

    def said():
        return subprocess.run(words, capture_output=True, text=True, timeout=SECONDS, check=False, pass_fds=[program],
                              user=65534, group=65534, extra_groups=[])
    done = said()
    assert done.returncode == 0 and "the id was not compared with the data" in done.stderr
    drop_id(node)
    done = said()
    os.close(program)
    assert done.returncode == EXIT_CONFIG and f"this user may not read it from {node.data}" in done.stderr


# ---- --check-config ----

def test_the_check_refuses_another_id(make_cluster):
    node = make_cluster(0).add_node(41)
    assert check(node.conf, "-o", "node.id=7").returncode == 0, "a node in no cluster takes any id"
    node.ok("bootstrap")
    node.ok("put", "a", "1")
    for step in (lambda: None, node.kill, node.start, node.stop):
        step()
        done = check(node.conf, "-o", "node.id=7")
        assert done.returncode == EXIT_CONFIG and f"it is 7, but {node.data} has the data of node 41" in done.stderr
        assert check(node.conf).returncode == 0


def test_the_check_refuses_a_founder_at_another_address(make_cluster):
    node = make_cluster(0).add_node(41)
    done = check(node.conf, "-o", "cluster.member=41@127.0.0.1:1")
    assert done.returncode == EXIT_CONFIG and "make them the same" in done.stderr


def test_the_check_knows_what_a_template_has_lost(first, tmp_path):
    done = check_draft(tmp_path, template(first, tls=False))
    assert done.returncode == 0 and f"there is no [tls], but this node has the certificate {first.tls}" in done.stderr
    done = check_draft(tmp_path, template(first).replace("name = prod", "name = test"))
    assert done.returncode == EXIT_CONFIG and "the certificate of raftd://prod/" in done.stderr
    done = check_draft(tmp_path, template(first).replace(str(first.data), str(tmp_path / "empty")))
    assert done.returncode == 0 and "empty has no data" in done.stderr


@needs_root
def test_a_draft_is_compared_with_the_installed_file(first, tmp_path):
    """The operator's certificates may be anywhere."""
    if subprocess.run(["unshare", "--mount", "true"], check=False).returncode:
        pytest.skip("needs a mount namespace")
    first.tls = first.tls.rename(first.dir / "pki")
    first.conf.write_text(template(first))
    (tmp_path / "source").write_text(template(first, tls=False))
    install = f'mount -t tmpfs tmpfs /etc && mkdir /etc/raftd && cp {first.conf} /etc/raftd && exec "$@"'
    done = subprocess.run(["unshare", "--mount", "sh", "-c", install, "sh", RAFTD, "--check-config", "-c",
                           tmp_path / "source"], capture_output=True, text=True, timeout=SECONDS, check=False)
    assert done.returncode == 0 and f"this node has the certificate {first.tls}" in done.stderr


def test_maintain_checks_the_template(trio):
    node = trio[1]
    trio.linked()
    drop_id(node)
    assert "would not start again" not in dry_run(node)
    node.options["cluster.name"] = "other"
    assert re.search("would not start again.*cluster.name: it is other.*only the name test", dry_run(node))


def dry_run(node):
    node.write_conf()
    done = node.run("maintain", "--dry-run", "--", "true")
    return " ".join((done.stdout + done.stderr).decode().split())


# ---- An address that `listen` cannot serve ----

def test_maintain_refuses_a_listen_that_the_members_miss(trio):
    node = trio[1]
    node.options["node.advertise"] = node.address
    node.options["node.listen"] = f"[::1]:{node.address.split(':')[1]}"
    assert f"::1 does not serve {node.address}" in dry_run(node)


def test_init_warns_of_a_listen_of_another_family(make_cluster):
    node = host(make_cluster(0), "[node]\nlisten = 192.0.2.1:7400\n")
    done = run(node, "init", "--name", "prod", "--advertise", "fd00::1", "--force")
    assert done.returncode == 0 and "listen = 192.0.2.1:7400 does not serve" in done.stderr
    node = host(node.cluster, "")
    works(node, "init", "--name", "prod", "--advertise", "fd00::1", "--force")
    assert "listen = [::]:7400" in node.conf.read_text() and check(node.conf).stderr == ""
