"""web1 and web2 have the release archive, and web3 has the package."""
import shutil

import gate_files
import images
import installer
import members
import pytest
import readme
import units
from hosts import Host, Load, wait_until


def install(host: Host) -> str:
    arch = host.run("dpkg", "--print-architecture").strip()
    return host.shell("cd /root\n" + readme.line("tar -xzf", "docs/installing.md").replace("amd64", arch))


def install_and_form(hosts):
    installer.install(hosts[2])
    for host in hosts[:2]:
        shutil.copy(images.release_files()["archive"], host.root / "root")
        said = install(host)
        assert "raftctl init" in said and host.run("systemctl", "is-enabled", "raftd") == "enabled\n", said
    members.form(hosts)


pytestmark = [pytest.mark.soak, pytest.mark.hosts(set_up=install_and_form)]


def test_beside_the_package(hosts):
    hosts[1].reboot()
    members.await_voters(hosts)
    for host in hosts:
        members.check_files(host)
    hosts[0].run("systemctl", "start", "raftd-backup")
    assert "fence " in hosts[1].shell("raftctl lock web -- sh -c 'echo fence $RAFTD_FENCE'"), "a program gets a lock"


def test_upgrade(hosts):
    host = hosts[1]
    before = host.conf().read_text(), host.show("MainPID")
    with Load(hosts[:1]):
        said = install(host)
        assert "still runs" in said and before == (host.conf().read_text(), host.show("MainPID")), said
        installer.expect_needrestart_to_spare(host, "raftd")
        host.shell("systemctl restart raftd && raftctl wait --for caught-up")


def test_template(hosts):
    """Redis moves between hosts of both kinds."""
    units.step_downs(hosts)
    units.free_the_units(hosts)


def test_at_boot(hosts):
    """The enabled units start although /usr/local is a slow mount, for which the boot does not wait."""
    host = hosts[1]
    enabled = ["raftd.service", "raftd-lock@boot.service", "raftd-backup.timer", "raftd-wait-online.service"]
    units.write_file(host, "boot", "address = 10.0.0.109/24\n")
    host.run("systemctl", "enable", *enabled)
    host.unit("slow-disk.service", "[Unit]\nDefaultDependencies=no\n[Service]\nType=oneshot\nExecStart=/bin/sleep 3\n")
    with installer.usr_local_from_fstab(host, "bind,nofail,x-systemd.requires=slow-disk.service"):
        install(host)
        host.reboot()
        for unit in enabled:
            wait_until(lambda: host.show("ActiveState", unit) == "active", 30, f"{unit} starts at boot")
            assert host.run("systemctl", "is-enabled", unit) == "enabled\n", f"{unit} is enabled"
        assert host.show("NRestarts") == "0", "raftd starts after the mount"
    links = host.run("find", "/etc/systemd", "-lname", "/usr/local/*")
    assert links == "", links
    host.shell("rm /etc/systemd/system/slow-disk.service")
    members.await_voters(hosts)


def test_overrides(hosts):
    """The operator changes a unit of the archive as one of a package."""
    host, unit = hosts[1], "raftd-follow.service"
    for command, state in (("enable", "enabled"), ("disable", "disabled"), ("mask", "masked"), ("unmask", "disabled")):
        host.run("systemctl", command, unit)
        assert host.run("systemctl", "is-enabled", unit, check=False) == f"{state}\n", f"{unit} is {state}"
    host.shell(f"SYSTEMD_EDITOR='sed -i s/^Description=.*/Description=mine/' script -ec 'systemctl edit --full {unit}' "
               "/dev/null")
    install(host)
    assert host.show("Description", unit) == "mine", "an upgrade keeps the operator's unit"
    host.run("systemctl", "revert", unit)
    assert host.show("FragmentPath", unit) == f"/{gate_files.ATTACHED}/{unit}", host.show("FragmentPath", unit)


def test_removal(hosts):
    """The package takes over the data that the archive has left."""
    host = hosts[1]
    host.run("raftd-uninstall")
    left = host.shell("pidof raftd || true; find /usr/local /etc/systemd -name '*raft*'")
    assert left == "" and "raftd-archive" not in host.run("ls", "/etc/needrestart/conf.d"), left
    said = host.install()
    assert "warning" not in said and "/etc/" not in host.show("FragmentPath"), said
    host.run("systemctl", "start", "raftd")
    members.await_voters(hosts)
