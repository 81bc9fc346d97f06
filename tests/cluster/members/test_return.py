"""A link can outlive what it needs. `health`, `maintain` and `--check-config` judge the next connection."""
import os
import shutil
import subprocess

import pytest
from certs import Certs
from harness import CALM, EXIT_CONFIG, RAFTD, wait_until
from maintenance import add_check, is_untouched, maintain
from problems import await_end, await_problem
from timers import clock_at

AT_ONCE = ("--wait-timeout", "0")


def health_says(node, words):
    """The exit status that comes with these words."""
    def look():
        done = node.run("health", "--tolerates", "1", text=True)
        return words in done.stdout and done

    return wait_until(look, 30, f"health says '{words}'").returncode


def stays(node, words):
    maintain(node, *AT_ONCE, "--", "touch", node.dir / "ran").ends(124, words)
    assert is_untouched(node) and not (node.dir / "ran").exists()


def set_clock(node, offset):
    (node.dir / "draft").write_text(offset)
    (node.dir / "draft").rename(node.dir / "clock")


@pytest.mark.slow
@pytest.mark.no_sanitizer("libfaketime has to be the first library of raftd")
@pytest.mark.problem("tls_refused")
def test_certificates_that_a_clock_refuses(make_cluster, tmp_path):
    cluster, certs = make_cluster(3, options=CALM), Certs(tmp_path / "certs", ids="1,2")
    certs.make("3", "--days", "400")
    certs.use(cluster)
    for node in cluster:
        set_clock(node, "+0")
        node.env = {key: value for key, value in clock_at(0).items() if key != "FAKETIME"}
        node.env |= {"FAKETIME_TIMESTAMP_FILE": str(node.dir / "clock"), "FAKETIME_NO_CACHE": "1",
                     "FAKETIME_FORCE_MONOTONIC_FIX": "0"}
    one, _, three = cluster.formed()
    assert health_says(one, "healthy") == 0

    for offset, words in (("-2d", "its certificate is not valid yet"), ("+100d", "its clock refuses the certificate")):
        set_clock(three, offset)
        assert health_says(one, f"n3 cannot make a new connection: {words}") == 1
    stays(one, "cannot connect again to n3")
    assert "Correct the clock of n3" in await_problem(one, "tls_refused", "n3")["advice"]
    set_clock(three, "+0")
    await_end(one, "tls_refused")

    for node in cluster:
        set_clock(node, "+500d")
    assert health_says(one, "no member can make a new connection: on each, its certificate has expired") == 1
    assert {member["tls_fault"] for member in one.status()["members"]} == {"expired"}
    stays(one, "it has expired")

    certs.dir = shutil.copytree(certs.dir, tmp_path / "renewed")  # raftd would load a successor in the old place
    certs.make("1,2,3", "--days", "900")
    certs.use(cluster)
    for node in cluster:
        node.write_conf()
    one.ok("reload")
    assert health_says(one, "; n2 cannot make a new connection") == 1
    assert "n1" not in one.run("health", text=True).stdout
    three.ok("put", "k", "v")
    assert "dialled again" not in one.log_text(), "the links that are left must stay"
    for node in cluster:
        node.ok("reload")
    assert health_says(one, "healthy") == 0
    maintain(one, "--", "true").ends()


@pytest.mark.smoke
def test_files_with_which_a_member_would_not_return(make_cluster, tmp_path):
    cluster = make_cluster(3, options=CALM)
    Certs(tmp_path / "certs", ids="1,2,3").use(cluster)
    one = cluster.formed()[1]
    assert health_says(one, "healthy") == 0
    usual, port = one.options, one.address.split(":")[1]
    for change, words in ((Certs(tmp_path / "other", ids="1").options(1), "is not signed by a CA"),
                          (dict.fromkeys(usual, ""), "takes TLS only"),
                          ({"node.data_dir": cluster[2].data}, "is not the directory"),
                          ({"http.listen": cluster[2].http}, "http.listen: cannot listen"),
                          ({"admin.socket": tmp_path / "none/sock"}, "admin.socket: cannot listen"),
                          ({"node.listen": f"{cluster.address}:1", "node.advertise": one.address}, "members dial"),
                          ({"node.listen": f"192.0.2.1:{port}", "node.advertise": one.address}, "node.listen: cannot")):
        one.options = usual | change
        one.write_conf()
        stays(one, words)
    one.options = usual
    one.write_conf()
    maintain(one, "--", "true").ends()
    assert "link down" not in "".join(node.log_text() for node in cluster)


@pytest.mark.slow
def test_a_firewall_that_keeps_only_the_old_connections(make_cluster, own_network):
    if not shutil.which("nft"):
        pytest.skip("nft is missing")
    cluster = make_cluster(3, options=CALM).formed()
    assert health_says(cluster[1], "healthy") == 0
    subprocess.run(["nft", "table ip wall { chain input { type filter hook input priority 0; "
                    f"tcp dport {cluster[1].address.split(':')[1]} tcp flags == syn reject with tcp reset; }}; }}"],
                   check=True)
    stays(cluster[2], "cannot connect again to n1: connection refused")
    stays(cluster[1], "cannot connect again to this node")
    assert "a link works, but could not be made again" in cluster[3].log_text()


# ---- raftd --check-config ----

def check(node):
    node.write_conf()
    return subprocess.run([RAFTD, "-c", node.conf, "--check-config"], capture_output=True, text=True, check=False)


@pytest.mark.skipif(os.geteuid() != 0, reason="it needs root")
def test_root_checks_with_the_rights_of_the_service(make_cluster, users):
    node = make_cluster(1, api=True)[1]
    node.cluster.dir.chmod(0o755)
    node.options["api.users"] = shutil.copy(users, node.dir)
    node.data.mkdir()
    shutil.chown(node.data, "nobody")
    done = check(node)
    assert (done.returncode, done.stdout) == (EXIT_CONFIG, "") and "raftd runs as the user 65534" in done.stderr
    shutil.chown(node.options["api.users"], "nobody")
    assert check(node).returncode == 0
    (node.data / "log").mkdir()
    assert "log cannot be written" in check(node).stderr


def test_users_hide_the_locks(make_cluster, users):
    node = make_cluster(1, api=True, options={"api.users": users})[1]
    assert "api.users: warning: this hides the locks" in check(node).stderr
    node.options["http.show_locks"] = "no"
    assert check(node).stderr == ""


@pytest.mark.parametrize("work, question", [(("--", "true"), "it would start again"),
                                            (("--reboot",), "a lock is paused")], ids=["command", "reboot"])
def test_a_check_without_an_answer_has_not_passed(make_cluster, work, question):
    """maintain runs the standing checks just before it asks raftd these questions."""
    one = make_cluster(3, options=CALM).formed()[1]
    assert health_says(one, "healthy") == 0
    add_check(one, f"kill -STOP {one.pid}")
    try:
        maintain(one, *AT_ONCE, "--timeout", "2s", *work).ends(124, f"has not said whether {question}")
    finally:
        one.resume()
    assert is_untouched(one)
