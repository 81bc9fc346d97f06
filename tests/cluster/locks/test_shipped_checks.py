"""The standing checks for LavinMQ and Patroni are active after an installation. tests/apps runs them with both."""
import json
import subprocess

import pytest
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
            "LAVINMQ_CONFIGURATION_DIRECTORY": str(tmp_path), "LAVINMQ_DATADIR": str(tmp_path),
            "PATRONICTL_CONFIG_FILE": str(tmp_path / "patroni.yml")})
        assert (done.returncode, done.stdout, done.stderr) == (0, b"", b""), check


def test_checks_that_do_not_apply_do_not_hide_the_warning_about_other_applications(node, host):
    node.ok("put", "app/member", "v", "--ttl", "100s")
    assert "no check says whether its data is in sync" in "".join(host("--force"))
