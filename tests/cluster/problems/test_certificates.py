"""Certificates that expire, files that are not loaded, and the successor that raftd loads by itself."""
import os
import re
import shutil
import socket
import ssl

import pytest
from certs import Certs, redate
from harness import CALM, wait_until
from new_hosts import found, grow, works
from problems import await_end, await_problem, codes
from releases import use_build
from views import metrics

HOUR, DAY = 3600, 86400
LOADED = "loaded the new certificate"


@pytest.fixture(name="certs")
def _certs(tmp_path):
    return Certs(tmp_path / "certs", ids="1")


def alone(make_cluster, certs, left_s, options=None):
    redate(certs.path("1"), left_s)
    return make_cluster(1, api=True, options={**CALM, **certs.options(1), **(options or {})}).formed()[1]


def days_left(node):
    return node.status()["tls"]["cert_expires_in_s"] // DAY


def await_words(node, code, words):
    wait_until(lambda: words in await_problem(node, code)["summary"], 30, f"{code} says '{words}'")


def shown_at(address, context):
    """The certificate of an HTTPS port. A refusal of the client comes with the first answer."""
    host, port = address.split(":")
    with context.wrap_socket(socket.create_connection((host, int(port)), timeout=10)) as connection:
        connection.sendall(b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n")
        if not connection.recv(1):
            raise ConnectionError
        return ssl.DER_cert_to_PEM_cert(connection.getpeercert(binary_form=True))


@pytest.mark.smoke
@pytest.mark.problem("certificate_expires", "certificate_last_day")
def test_a_renewal_by_invite(make_cluster):
    first = found(make_cluster(0, founding=False))
    second = grow(first)
    redate(second.tls / "node", 13 * DAY, signer=first.tls / "ca")
    second.ok("reload")
    problem = await_problem(first, "certificate_expires", "web2", "warning")
    assert second.status()["tls"]["cert_not_after"] in problem["summary"]
    assert "raftctl invite web2 --renew" in problem["advice"] and "raftctl join" in problem["advice"]
    works(second, "join", line=works(first, "invite", "web2", "--renew"))
    await_end(first, "certificate_expires")

    redate(second.tls / "node", HOUR, signer=first.tls / "ca")
    second.ok("reload")
    problem = await_problem(first, "certificate_last_day", "web2", "critical")
    assert "raftctl invite web2 --renew" in problem["advice"] and "certificate_expires" not in codes(first)
    wait_until(lambda: first.status()["health"]["status"] == "degraded", 20, "the members are linked again")
    works(second, "join", line=works(first, "invite", "web2", "--renew"))
    await_end(first, "certificate_last_day")


def test_the_thresholds_scale_with_the_lifetime(make_cluster, certs):
    """An agent issues certificates for one day from a CA for one week, and does not reload raftd."""
    def issue(hours_left):
        redate(certs.path("1"), hours_left * HOUR, age_s=(24 - hours_left) * HOUR)

    redate(certs.path("ca"), 5 * DAY, age_s=2 * DAY)
    issue(5)
    node = make_cluster(1, options={**CALM, **certs.options(1)}).formed()[1]
    await_problem(node, "certificate_expires", "n1", "warning")
    assert codes(node) == ["certificate_expires"]
    issue(8)
    wait_until(lambda: not codes(node), 30, "no problem is left")
    assert re.search(r"certificate expires in [78]h\d\dm, ", node.run("status", text=True).stdout)
    seen = metrics(node)
    for name, days in (("certificate", 1), ("ca", 7)):
        start, end = (seen[f"raftd_tls_{name}_{date}_timestamp_seconds"] for date in ("start", "expiry"))
        assert end - start == pytest.approx(days * DAY, abs=2)


@pytest.mark.upgrade
def test_the_thresholds_also_scale_for_members_of_the_previous_release(make_cluster, old, tmp_path):
    certs = Certs(tmp_path / "certs", ids="1,2,3")
    redate(certs.path("2"), 8 * HOUR, age_s=16 * HOUR)
    redate(certs.path("3"), 5 * DAY)
    cluster = make_cluster(3, options=CALM)
    certs.use(cluster)
    use_build([cluster[2], cluster[3]], old)
    cluster.formed()
    cluster.linked()
    for node in cluster:
        await_problem(node, "certificate_expires", "n3")
        wait_until(lambda node=node: codes(node) == ["certificate_expires"], 30, "only n3 needs a renewal")


@pytest.mark.problem("authority_expires")
def test_a_change_of_the_authority(make_cluster):
    node = found(make_cluster(0, founding=False))
    redate(node.tls / "ca", 29 * DAY)
    node.ok("reload")
    problem = await_problem(node, "authority_expires", "web1", "warning")
    assert node.status()["tls"]["ca_not_after"] in problem["summary"] and "new-authority" in problem["advice"]
    works(node, "new-authority")
    for step in ("--trust", "--renew", "--trust-only"):
        assert step in problem["advice"]
        works(node, "join", line=works(node, "invite", "web1", step))
    await_end(node, "authority_expires")


@pytest.mark.slow
@pytest.mark.problem("certificate_not_loaded")
def test_an_agent_renews_the_files_and_does_not_reload(make_cluster, certs):
    node = alone(make_cluster, certs, 5 * DAY)
    await_problem(node, "certificate_expires")
    certs.make("1")
    assert "raftctl reload" in await_problem(node, "certificate_not_loaded", "n1", "warning")["advice"]
    assert "--renew" not in node.run("status", text=True).stdout and days_left(node) == 4

    for path, words in ((certs.path("1.key"), "1.key cannot be read"), (certs.path("ca.crt"), "ca.crt cannot be read")):
        away = path.rename(certs.path("away"))
        await_words(node, "certificate_not_loaded", words)
        away.rename(path)
    node.ok("reload")
    wait_until(lambda: not codes(node), 30, "no problem is left")
    assert days_left(node) > 80


def test_the_successor_is_loaded_in_time_on_all_ports(make_cluster, tmp_path):
    """The agent switches a link to a new directory, in which both files of CAs are new, too."""
    old, clients, strangers = (Certs(tmp_path / name, ids="1,2,3") for name in ("old", "clients", "strangers"))
    redate(old.path("1"), HOUR)
    shutil.copy(clients.path("ca.crt"), old.path("clients.crt"))
    shutil.copytree(old.dir, tmp_path / "new")
    new, live = Certs(tmp_path / "new", ids="1"), tmp_path / "live"
    for name in ("ca.crt", "clients.crt"):
        new.path(name).write_text(new.path(name).read_text() + strangers.path("ca.crt").read_text())
    live.symlink_to(old.dir)
    cluster = make_cluster(3, api=True, options=CALM)
    old.use(cluster)
    node = cluster[1]
    node.options = {option: live / path.name for option, path in node.options.items()}
    node.options |= {"http.https": "yes", "api.https": "yes", "api.client_ca": live / "clients.crt"}
    cluster.formed()

    (tmp_path / "next").symlink_to(new.dir)
    (tmp_path / "next").rename(live)
    wait_until(lambda: days_left(node) > 80, 30, "the new certificate is loaded")
    await_end(cluster[2], "certificate_last_day")
    for address in (node.http, node.api):
        assert shown_at(address, clients.client(1, old.path("ca.crt"), alpn=None)) == new.path("1.crt").read_text()
    for context in (old.client(alpn=None), strangers.client(1, old.path("ca.crt"), alpn=None)):
        with pytest.raises(OSError):
            shown_at(node.api, context)
    wait_until(lambda: "all connections use the certificates in force" in node.log_text(), 30, "the links are new")
    cluster.linked()
    assert node.log_text().count(LOADED) == 1
    assert node.ok("reload")["changed"] == ["tls.ca", "api.client_ca"]


@pytest.mark.slow
def test_files_that_raftd_does_not_load_by_itself(make_cluster, certs, tmp_path):
    certs.make("1", "--host", "192.0.2.1")
    other = Certs(tmp_path / "other", ids="1")
    shutil.copytree(certs.dir, tmp_path / "next")
    successor = Certs(tmp_path / "next", ids="1,2")
    certs.path("both.crt").write_text(certs.path("ca.crt").read_text() + other.path("ca.crt").read_text())
    node = alone(make_cluster, certs, HOUR, {"tls.ca": certs.path("both.crt"), "http.https": "yes"})

    def offer(source, name="1", size=None):
        certs.path("1.key").write_bytes(source.path(f"{name}.key").read_bytes())
        certs.path("1.crt").write_bytes(source.path(f"{name}.crt").read_bytes()[:size])

    offer(other)
    await_words(node, "certificate_last_day", "The new certificate is of another CA")
    offer(successor)
    await_words(node, "certificate_last_day", "lacks host names of the old one")
    successor.make("1,2", "--host", "192.0.2.1")
    offer(successor, size=300)
    await_words(node, "certificate_not_loaded", "holds no certificate")
    offer(successor, "2")
    await_words(node, "certificate_not_loaded", "raftd://test/2")
    certs.path("1.crt").write_bytes(successor.path("1.crt").read_bytes())
    await_words(node, "certificate_not_loaded", "is not the key of the certificate")
    redate(successor.path("1"), 90 * DAY, age_s=-DAY)
    offer(successor)
    await_words(node, "certificate_not_loaded", "is not valid yet")
    certs.path("1.crt").unlink()
    os.mkfifo(certs.path("1.crt"))
    await_words(node, "certificate_not_loaded", "not a regular file")
    certs.path("1.crt").unlink()
    assert days_left(node) == 0 and LOADED not in node.log_text()

    redate(successor.path("1"), 90 * DAY)
    offer(successor)
    wait_until(lambda: not codes(node), 30, "no problem is left")
    assert days_left(node) > 80


def test_a_certificate_that_has_expired_is_replaced(make_cluster, certs):
    node = alone(make_cluster, certs, -HOUR)
    certs.make("1")
    wait_until(lambda: days_left(node) > 80, 30, "the new certificate is loaded")
    wait_until(lambda: not codes(node), 30, "no problem is left")
