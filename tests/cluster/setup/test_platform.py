"""Hosts whose libraries or kernel lack what raftd needs."""
import subprocess

import pytest
from certs import BROKEN_OPENSSL, Certs
from harness import EXIT_CONFIG, RAFTCTL, RAFTD, SLOWDOWN


def run(*words, **env):
    return subprocess.run(words, env=env, capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL,
                          timeout=60 * SLOWDOWN)


@pytest.fixture(params=BROKEN_OPENSSL)
def broken(request, tmp_path):
    path = tmp_path / "openssl.cnf"
    path.write_text(BROKEN_OPENSSL[request.param])
    return str(path)


@pytest.mark.smoke
def test_a_broken_openssl_cnf_is_named(make_cluster, tmp_path, broken):
    node = make_cluster(1)[1]
    Certs(tmp_path / "certs", ids="1").use([node])
    node.write_conf()
    for words, status in (([RAFTD], EXIT_CONFIG), ([RAFTD, "--check-config"], EXIT_CONFIG),
                          ([RAFTCTL, "init", "--name", "test", "--advertise", "127.0.0.1"], 1),
                          ([RAFTCTL, "invite", "web2", "127.0.0.2"], 1), ([RAFTCTL, "join"], 1)):
        done = run(*words, "--config", node.conf, OPENSSL_CONF=broken)
        assert done.returncode == status and broken in done.stderr and "OPENSSL_CONF" in done.stderr, done
    assert not node.data.exists()


def test_a_node_without_tls_needs_no_openssl_cnf(make_cluster, broken):
    cluster = make_cluster(1)
    cluster[1].env["OPENSSL_CONF"] = broken
    cluster.formed()[1].ok("put", "k", "v")


def test_a_new_user_needs_no_openssl_cnf(broken):
    done = run(RAFTCTL, "new-user", "ann", OPENSSL_CONF=broken)
    assert done.returncode == 0 and done.stdout.startswith("ann sha256:"), done


def test_users_need_hashes(make_cluster, tmp_path):
    node = make_cluster(1, api=True)[1]
    (tmp_path / "openssl.cnf").write_text(BROKEN_OPENSSL["FIPS without its provider"])
    (tmp_path / "users").touch(0o600)
    node.options["api.users"] = tmp_path / "users"
    node.write_conf()
    done = run(RAFTD, "-c", node.conf, OPENSSL_CONF=str(tmp_path / "openssl.cnf"))
    assert done.returncode == EXIT_CONFIG and "offers no SHA-256" in done.stderr, done


@pytest.mark.no_sanitizer("its runtime has to be the first library")
def test_the_next_format_of_lmdb_is_refused_before_a_write(make_cluster, tmp_path):
    node = make_cluster(1)[1]
    node.write_conf()
    source = 'char *mdb_version(int *a, int *b, int *c) { *a = 0; *b = 9; *c = 70; return "LMDB 0.9.70"; }'
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-o", tmp_path / "next.so", "-"], input=source.encode(),
                   check=True)
    done = run(RAFTD, "-c", node.conf, LD_PRELOAD=str(tmp_path / "next.so"))
    assert done.returncode == EXIT_CONFIG and "LMDB 0.9.70" in done.stderr, done
    assert not node.data.exists()


@pytest.mark.no_sanitizer("LeakSanitizer does not work under strace")
def test_a_kernel_without_the_list_of_children_is_named_before_the_wait(single):
    strace = ["strace", "-o", "/dev/null", "-P", "/proc/thread-self/children", "-e", "inject=%file:error=ENOENT"]
    done = run(*strace, *single[1].command("lock", "x", "--", "true", as_json=False), PATH="/usr/bin:/bin")
    assert done.returncode == 125 and "CONFIG_PROC_CHILDREN" in done.stderr, done


@pytest.mark.no_sanitizer("LeakSanitizer does not work under strace")
def test_the_guardian_closes_descriptors_without_close_range(single):
    strace = ["strace", "-f", "-o", "/dev/null", "-e", "trace=close_range", "-e", "inject=close_range:error=ENOSYS"]
    guardian_lets_go = "for i in $(seq 200); do [ -e /proc/$PPID/fd/99 ] || exit 0; sleep 0.05; done; exit 1"
    lock = single[1].command("lock", "x", "--", "sh", "-c", guardian_lets_go, as_json=False)
    done = run("bash", "-c", 'exec "$@" 99</dev/null', "bash", *strace, *lock, PATH="/usr/bin:/bin")
    assert done.returncode == 0, done
