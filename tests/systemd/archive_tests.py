"""web1 and web2 have the release archive, and web3 has the package."""
import gate_files
import installations
import members
import package_tests
import readme
import units
from hosts import Host, Hosts, Load, expect, told, wait_until


def install(host: Host) -> str:
    arch = host.run("dpkg", "--print-architecture").strip()
    return host.shell("cd /root\n" + readme.line("tar -xzf", "docs/installing.md").replace("amd64", arch))


def beside_the_package(hosts: Hosts) -> str:
    for host in hosts:
        package_tests.forget_raftd(host)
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
    return "the manual's lines, a reboot, a backup and a lock"


def archive_upgrade(hosts: Hosts) -> str:
    host = hosts[1]
    before = host.conf().read_text(), host.show("MainPID")
    with Load(hosts[:1]) as load:
        said = install(host)
        expect("still runs" in said and before == (host.conf().read_text(), host.show("MainPID")), said)
        installations.expect_needrestart_to_spare(host, "raftd")
        host.shell("systemctl restart raftd && raftctl wait --for caught-up")
    return told(load)


def archive_template(hosts: Hosts) -> str:
    """Redis moves between hosts of both kinds."""
    said = units.step_downs(hosts)
    units.free_the_units(hosts)
    return said


def archive_at_boot(hosts: Hosts) -> str:
    """The enabled units start although /usr/local is a slow mount, for which the boot does not wait."""
    host = hosts[1]
    enabled = ["raftd.service", "raftd-lock@boot.service", "raftd-backup.timer", "raftd-wait-online.service"]
    units.write_file(host, "boot", "address = 10.0.0.109/24\n")
    host.run("systemctl", "enable", *enabled)
    host.unit("slow-disk.service", "[Unit]\nDefaultDependencies=no\n[Service]\nType=oneshot\nExecStart=/bin/sleep 3\n")
    with package_tests.usr_local_from_fstab(host, "bind,nofail,x-systemd.requires=slow-disk.service"):
        install(host)
        host.reboot()
        for unit in enabled:
            wait_until(lambda: host.show("ActiveState", unit) == "active", 30, f"{unit} starts at boot")
            expect(host.run("systemctl", "is-enabled", unit) == "enabled\n", f"{unit} is enabled")
        expect(host.show("NRestarts") == "0", "raftd starts after the mount")
    links = host.run("find", "/etc/systemd", "-lname", "/usr/local/*")
    expect(links == "", links)
    host.shell("rm /etc/systemd/system/slow-disk.service")
    members.await_voters(hosts)
    return ", ".join(enabled) + " start with /usr/local from fstab"


def archive_overrides(hosts: Hosts) -> str:
    """The operator changes a unit of the archive as one of a package."""
    host, unit = hosts[1], "raftd-follow.service"
    for command, state in (("enable", "enabled"), ("disable", "disabled"), ("mask", "masked"), ("unmask", "disabled")):
        host.run("systemctl", command, unit)
        expect(host.run("systemctl", "is-enabled", unit, check=False) == f"{state}\n", f"{unit} is {state}")
    host.shell(f"SYSTEMD_EDITOR='sed -i s/^Description=.*/Description=mine/' script -ec 'systemctl edit --full {unit}' "
               "/dev/null")
    install(host)
    expect(host.show("Description", unit) == "mine", "an upgrade keeps the operator's unit")
    host.run("systemctl", "revert", unit)
    expect(host.show("FragmentPath", unit) == f"/{gate_files.ATTACHED}/{unit}", host.show("FragmentPath", unit))
    return "enable, disable, mask, unmask, edit --full and revert"


def archive_removal(hosts: Hosts) -> str:
    """The package takes over the data that the archive has left."""
    host = hosts[1]
    host.run("raftd-uninstall")
    left = host.shell("pidof raftd || true; find /usr/local /etc/systemd -name '*raft*'")
    expect(left == "" and "raftd-archive" not in host.run("ls", "/etc/needrestart/conf.d"), left)
    said = host.install()
    expect("warning" not in said and "/etc/" not in host.show("FragmentPath"), said)
    host.run("systemctl", "start", "raftd")
    members.await_voters(hosts)
    return "no file is left; the package continues with the data"
