"""web1 and web2 have the release archive, and web3 has the package."""
import members
import package_tests
import readme
import units
from hosts import Host, Hosts, Load, expect, told


def install(host: Host) -> str:
    arch = host.run("dpkg", "--print-architecture").strip()
    return host.shell("cd /root\n" + readme.line("tar -xzf").replace("amd64", arch))


def beside_the_package(hosts: Hosts) -> str:
    """The earlier tests have left keys, and the units of an example."""
    for host in hosts:
        host.shell("dpkg --purge raftd; userdel raftd; rm -rf /etc/raftd /etc/systemd/system/raftd-leader.*")
    package_tests.install(hosts[2])
    for host in hosts[:2]:
        said = install(host)
        expect("raftctl init" in said and host.run("systemctl", "is-enabled", "raftd") == "enabled\n", said)
    members.form(hosts)
    hosts[1].reboot()
    members.await_voters(hosts)
    for host in hosts:
        members.check_files(host)
    hosts[0].run("systemctl", "start", "raftd-backup")
    expect("fence " in hosts[1].shell("raftctl lock web -- sh -c 'echo fence $RAFTD_FENCE'"), "a program gets a lock")
    return "the README's lines, a reboot, a backup and a lock"


def archive_upgrade(hosts: Hosts) -> str:
    host = hosts[1]
    before = host.conf().read_text(), host.show("MainPID")
    with Load(hosts[:1]) as load:
        said = install(host)
        expect("still runs" in said and before == (host.conf().read_text(), host.show("MainPID")), said)
        host.shell("systemctl restart raftd && raftctl wait --for caught-up")
    return told(load)


def archive_template(hosts: Hosts) -> str:
    """Redis moves between hosts of both kinds."""
    said = units.step_downs(hosts)
    units.free_the_units(hosts)
    return said


def archive_removal(hosts: Hosts) -> str:
    """The package takes over the data that the archive has left."""
    host = hosts[1]
    host.run("raftd-uninstall")
    left = host.shell("pidof raftd || true; find /usr/local /etc/systemd -name '*raft*'")
    expect(left == "", left)
    host.install()
    host.run("systemctl", "start", "raftd")
    members.await_voters(hosts)
    return "no file is left; the package continues with the data"
