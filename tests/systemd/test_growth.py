"""`invite` changes a cluster under load. The lines run on web1, and reach the other hosts by ssh."""
import pytest
import readme
from hosts import Load, wait_until
from members import TLS, await_voters, check_files, install_and_form

pytestmark = pytest.mark.soak


def invite(web1, host):
    web1.shell(readme.line("invite web3").replace("10.0.0.3", host.address).replace("web3", host.name))


def five_voters(hosts):
    install_and_form(hosts)
    for host in hosts[3:5]:
        invite(hosts[0], host)
    await_voters(hosts[:5])


@pytest.mark.hosts(count=5)
def test_growth(hosts):
    """web5 is reached as a user with sudo, whose umask is strict."""
    web1, web5 = hosts[0], hosts[4]
    web5.shell("useradd --create-home admin; cp -r /root/.ssh /home/admin; chown -R admin /home/admin/.ssh")
    (web5.root / "etc/sudoers.d/admin").write_text("Defaults umask=077\nadmin ALL=(ALL) NOPASSWD: ALL\n")
    with Load(hosts[:2]):
        invite(web1, hosts[3])
        with_sudo = readme.line("sudo raftctl join", "docs/cluster.md")
        web1.shell("raftctl invite web5 10.0.0.5 | " + with_sudo.replace("web2", "admin@web5"))
        await_voters(hosts)
    for host in hosts[3:]:
        check_files(host)


@pytest.mark.hosts(count=6, set_up=five_voters)
def test_replacement(hosts):
    """web2 loses its power while it leads."""
    web1, web2 = hosts[:2]
    if web1.ctl("leader")["leader"]["id"] != web2.id():
        web1.ctl("transfer", web2.id())
    with Load([web1, hosts[2]]):
        web2.end()
        web1.shell("raftctl invite web6 10.0.0.6 --replace web2 | ssh web6 'raftctl join && systemctl start raftd'")
        await_voters([web1, *hosts[2:]])


def test_renewal(hosts):
    """web3 gets a new certificate, and uses it without a restart. So does web1, without ssh."""
    web1, web3 = hosts[0], hosts[2]
    done = "all connections use the certificates in force"
    with Load([web1, web3]):
        for host, line in zip((web3, web1), readme.block("invite web1 --renew", "docs/tls.md"), strict=True):
            files = [host.root / TLS[1:] / name for name in ("node.crt", "node.key")]
            old, pid, renewals = [x.read_text() for x in files], host.show("MainPID"), host.journal().count(done)
            web1.shell(line.replace("web2", "web3"))
            assert all(x.read_text() not in old for x in files), "the certificate and the key are new"
            wait_until(lambda: host.journal().count(done) > renewals, 30, "all connections are new")
            assert host.show("MainPID") == pid, "raftd was not restarted"
            check_files(host)
        await_voters(hosts)


@pytest.mark.hosts(count=5, set_up=five_voters)
def test_shrinking(hosts):
    with Load(hosts[:1]):
        hosts[0].ctl("remove-server", "web4")
        await_voters([*hosts[:3], hosts[4]])
