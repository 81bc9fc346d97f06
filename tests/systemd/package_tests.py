"""What the package does when it is installed, removed and purged."""
import contextlib
import re
from collections.abc import Iterator

import gate_files
import manual_paths
import members
from harness import ROOT, SLOWDOWN
from hosts import READY_MS_MAX, Host, Hosts, expect
from releases import PREVIOUS

NOT_ENABLED = ("raftd-follow", "raftd-api.socket", "raftd-backup.timer", "raftd-reboot.timer", "raftd-lock@db")


def expect_first_installation(host: Host, said: str) -> None:
    expect("raftctl init" in said and "raftctl join" in said, said)
    if SLOWDOWN != 1:
        host.edit(("#election_timeout = 500ms", f"election_timeout = {500 * SLOWDOWN:.0f}ms"))


def install(host: Host) -> None:
    expect_first_installation(host, host.install())


def forget_raftd(host: Host) -> None:
    """The earlier tests have left keys, and the units of an example."""
    host.shell("dpkg --purge raftd; userdel raftd; rm -rf /etc/raftd")


def expect_only_raftd_enabled(host: Host) -> None:
    expect(host.run("systemctl", "is-active", "raftd", check=False) == "inactive\n", "raftd is not started")
    expect(host.run("systemctl", "is-enabled", "raftd") == "enabled\n", "raftd is enabled")
    for unit in NOT_ENABLED:
        expect("disabled" in host.run("systemctl", "is-enabled", unit, check=False), f"{unit} is disabled")


def installation(hosts: Hosts) -> str:
    """The package starts nothing, and no two hosts have the same id."""
    for host in hosts:
        install(host)
        expect_only_raftd_enabled(host)
        for shell in ("bash-completion/completions/raftctl", "zsh/vendor-completions/_raftctl",
                      "fish/vendor_completions.d/raftctl.fish"):
            expect((host.root / "usr/share" / shell).exists(), shell)
        expect((host.root / "usr/lib/firewalld/services/raftd.xml").exists(), "firewalld finds its file")
    faults = manual_paths.faults(hosts[0].root / "usr")
    expect(not faults, faults)
    expect(len({host.id() for host in hosts}) == len(hosts), "ids differ")
    return "ids " + " ".join(str(host.id()) for host in hosts)


def first_start(hosts: Hosts) -> str:
    """With the installed configuration, as after a reboot, raftd starts and is `unconfigured`."""
    host = hosts[2]
    # On this host a system call that the filter forbids kills raftd, because an error could go unnoticed.
    host.unit("raftd.service.d/kill.conf", "[Service]\nSystemCallErrorNumber=\n")
    ms = host.ms_of("systemctl", "start", "raftd")
    expect(host.ctl("status")["state"] == "unconfigured", host.ctl("status"))
    expect("unconfigured" in host.show("StatusText"), host.show("StatusText"))
    expect(host.modes("/var/lib/raftd", "/run/raftd") == ["raftd:raftd 700", "raftd:raftd 755"], "the directories")
    warnings = host.run("journalctl", "-u", "raftd", "-p", "warning", "-o", "cat")
    expect(warnings == "", warnings)
    limits = host.run("sh", "-c", f"cat /proc/{host.show('MainPID')}/limits")
    expect(re.search(r"^Max core file size +0 +0 ", limits, re.M), limits)
    expect(ms < READY_MS_MAX, ms)
    # As a container that has mounted the directory.
    host.run("sh", "-ec", "mkdir /run/mounted; mount --bind /run/raftd /run/mounted; systemctl stop raftd; "
             "systemctl start raftd; raftctl -s /run/mounted/raftd.sock status; umount /run/mounted")
    return f"unconfigured, ready after {ms} ms"


@contextlib.contextmanager
def usr_local_from_fstab(host: Host, options: str = "bind") -> Iterator[None]:
    """At a boot, /usr/local is empty when systemd reads the units."""
    host.shell(f"""mv /usr/local /srv/local; mkdir /usr/local
        echo '/srv/local /usr/local none {options}' >>/etc/fstab; systemctl daemon-reload; mount /usr/local""")
    yield
    host.shell("""sed -i '\\|^/srv/local |d' /etc/fstab; systemctl daemon-reload
        umount --lazy /usr/local; mv -T /srv/local /usr/local""")


def other_root(hosts: Hosts) -> str:
    """The scripts of the package name the gates below DPKG_ROOT, and warn of units that override theirs."""
    host, root = hosts[2], hosts[2].root / "srv/root"
    script = "DPKG_ROOT=/srv/root DPKG_MAINTSCRIPT_PACKAGE=raftd DPKG_MAINTSCRIPT_NAME={0} /var/lib/dpkg/info/raftd.{0}"
    gate_files.write(root, f"{gate_files.ATTACHED}/raftd.service", "")
    host.shell("cp -r --parents /usr/share/raftd /usr/lib/sysusers.d/raftd.conf /srv/root")
    said = host.shell(script.format("postinst") + f" configure {PREVIOUS.name}")
    expect("override" in said and f"/{gate_files.ATTACHED}/raftd.service" in said, said)
    for path in gate_files.ALL:
        gate_files.write(root, path)
    said = host.shell(script.format("prerm") + " remove")
    expect(all(f"  /srv/root/{path}\n" in said for path in gate_files.ALL), said)
    host.run("rm", "-r", "/srv/root")
    return f"{len(gate_files.ALL)} gates were named"


def removal(hosts: Hosts) -> str:
    """A purge deletes configuration and data. It keeps keys, backups and the files of the operator."""
    mounted = hosts[3]
    mounted.run("systemctl", "stop", "raftd")
    mounted.run("mount", "-t", "tmpfs", "tmpfs", "/var/lib/raftd")
    mounted.run("systemctl", "start", "raftd")
    expect((mounted.run("sh", "-c", "ls /var/lib/raftd")), "raftd makes new data on the mounted file system")
    mounted.run("dpkg", "--purge", "raftd")
    expect(mounted.run("sh", "-c", "ls -A /var/lib/raftd") == "", "only its files are deleted")

    host = hosts[2]
    (host.root / "etc/raftd/tls/clients.crt").touch()
    host.run("dpkg", "--remove", "raftd")
    expect(host.run("pidof", "raftd", check=False) == "" and host.conf().exists(), "it stops, files stay")
    expect(host.run("ss", "-Hltn", "sport = 2379") == "", "the [api] port is free")
    expect(host.run("systemctl", "is-active", "raftd-backup.timer", check=False) != "active\n", "the timer stops")
    expect((host.root / "var/lib/raftd/log/data.mdb").exists(), "the data is kept")
    said = host.run("dpkg", "--purge", "raftd")
    expect(not host.conf().exists() and not (host.root / "var/lib/raftd").exists(),
           "configuration and data are deleted")
    expect(host.run("ls", "/etc/raftd/tls") == "clients.crt\n", "other files of the operator are kept")
    expect("raftd-backups" in said and host.run("ls", "/var/lib/raftd-backups"), "the backups are kept")

    key = hosts[0].run("cat", "/etc/raftd/tls/ca.key")
    said = hosts[0].run("dpkg", "--purge", "raftd")
    aside = "".join(re.findall(r"/etc/raftd/tls\.purged-[\w-]+", said))
    expect("CA" in said and hosts[0].run("cat", f"{aside}/ca.key") == key, said)
    expect(hosts[0].modes(aside, f"{aside}/ca.key") == ["root:root 700", "root:root 600"], "only root can read it")
    return f"removed, then purged; ca.key is in {aside}"


def install_anew(hosts: Hosts) -> None:
    for host in hosts:
        host.run("dpkg", "--purge", "raftd")
        install(host)


def new_installation(hosts: Hosts) -> str:
    """After a purge, the README's lines form a new cluster. A member that was purged comes back in its own place."""
    for host in hosts[4:]:
        host.run("systemctl", "stop", "raftd")
    hosts[1].boot()
    install_anew(hosts[:3])
    members.form(hosts[:3])
    install_anew(hosts[2:3])
    hosts[0].shell("raftctl invite web3 10.0.0.3 --replace web3 | ssh web3 'raftctl join && systemctl start raftd'")
    members.await_voters(hosts[:3])
    return "a new cluster on purged hosts; a purged member replaced itself"


def without_tls(hosts: Hosts) -> str:
    """The `member` lines of raftd.conf(5) form a cluster, and `add-server` adds a host."""
    lines = "".join(re.findall(r"^member = .*\n", (ROOT / "conf/man/raftd.conf.5.in").read_text(), re.M))
    install_anew(hosts[:4])
    for host in hosts[:4]:
        host.edit((f"\nid = {host.id()}\n", f"\nid = {host.number}\n"),
                  ("#listen = 0.0.0.0:7400", f"listen = {host.address}:7400\nopen = yes"),
                  ("#name = prod", "name = prod"),
                  ("#member = 1@10.0.0.1:7400\n", lines if host.number <= 3 else ""))
        host.run("systemctl", "start", "raftd")
    hosts[0].ctl("wait", "--for", "has-leader")
    hosts[0].ctl("add-server", 4, f"{hosts[3].address}:7400")
    members.await_voters(hosts[:4])
    hosts[3].run("systemctl", "stop", "raftd")  # or it would call the other hosts, and prevent their next `init`
    return "three voters by a list, a fourth by add-server"
