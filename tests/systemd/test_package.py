"""What the package does when it is installed, removed and purged."""
import re

import gate_files
import manual_paths
import members
import pytest
from harness import ROOT
from installer import expect_only_raftd_enabled, install_anew, install_on_each
from members import TLS, as_user, check_files
from releases import PREVIOUS


@pytest.mark.hosts(set_up=install_on_each)
def test_installation(hosts):
    """The package starts nothing, and no two hosts have the same id."""
    for host in hosts:
        expect_only_raftd_enabled(host)
        for shell in ("bash-completion/completions/raftctl", "zsh/vendor-completions/_raftctl",
                      "fish/vendor_completions.d/raftctl.fish"):
            assert (host.root / "usr/share" / shell).exists(), shell
        assert (host.root / "usr/lib/firewalld/services/raftd.xml").exists(), "firewalld finds its file"
    faults = manual_paths.faults(hosts[0].root / "usr")
    assert not faults, faults
    assert len({host.id() for host in hosts}) == len(hosts), "ids differ"


@pytest.mark.hosts(set_up=install_on_each)
def test_formation(hosts):
    """web1 and web2 are as the package left them. On web3, an empty raftd runs."""
    hosts[2].run("systemctl", "start", "raftd")
    members.form(hosts)
    for host in hosts:
        tls = host.ctl("status")["tls"]
        assert tls["cert_expires_in_s"] > 3600 * 86400 and not tls.get("optional"), tls
    hosts[1].ctl("put", "k", "v")
    assert hosts[2].ctl("get", "k")["value"] == "v", "another node reads the written value"
    hosts[2].run("systemctl", "start", "raftd-wait-online")


@pytest.mark.soak
@pytest.mark.hosts(set_up=install_on_each)
def test_first_start(hosts):
    """With the installed configuration, as after a reboot, raftd starts and is `unconfigured`."""
    host = hosts[2]
    # On this host a system call that the filter forbids kills raftd, because an error could go unnoticed.
    host.unit("raftd.service.d/kill.conf", "[Service]\nSystemCallErrorNumber=\n")
    host.run("systemctl", "start", "raftd")
    assert host.ctl("status")["state"] == "unconfigured", host.ctl("status")
    assert "unconfigured" in host.show("StatusText"), host.show("StatusText")
    assert host.modes("/var/lib/raftd", "/run/raftd") == ["raftd:raftd 700", "raftd:raftd 755"], "the directories"
    warnings = host.run("journalctl", "-u", "raftd", "-p", "warning", "-o", "cat")
    assert warnings == "", warnings
    limits = host.run("sh", "-c", f"cat /proc/{host.show('MainPID')}/limits")
    assert re.search(r"^Max core file size +0 +0 ", limits, re.M), limits
    # As a container that has mounted the directory.
    host.run("sh", "-ec", "mkdir /run/mounted; mount --bind /run/raftd /run/mounted; systemctl stop raftd; "
             "systemctl start raftd; raftctl -s /run/mounted/raftd.sock status; umount /run/mounted")


@pytest.mark.soak
@pytest.mark.hosts(count=4, set_up=install_on_each)
def test_without_tls(hosts):
    """The `member` lines of raftd.conf(5) form a cluster, and `add-server` adds a host."""
    lines = "".join(re.findall(r"^member = .*\n", (ROOT / "conf/man/raftd.conf.5.in").read_text(), re.M))
    for host in hosts:
        host.edit((f"\nid = {host.id()}\n", f"\nid = {host.number}\n"),
                  ("#listen = 0.0.0.0:7400", f"listen = {host.address}:7400\nopen = yes"),
                  ("#name = prod", "name = prod"),
                  ("#member = 1@10.0.0.1:7400\n", lines if host.number <= 3 else ""))
        host.run("systemctl", "start", "raftd")
    hosts[0].ctl("wait", "--for", "has-leader")
    hosts[0].ctl("add-server", 4, f"{hosts[3].address}:7400")
    members.await_voters(hosts)


@pytest.mark.soak
def test_permissions(hosts):
    """Only root can read the CA's key. Another user may ask for the leader, but not write."""
    for host in hosts:
        check_files(host)
    assert [host for host in hosts if (host.root / TLS[1:] / "ca.key").exists()] == hosts[:1], "only web1 has ca.key"
    assert hosts[0].modes(f"{TLS}/ca.key") == ["root:root 600"], hosts[0].modes(f"{TLS}/ca.key")
    assert "Permission denied" in hosts[0].fails(as_user("raftd", f"cat {TLS}/ca.key")), "raftd cannot read ca.key"
    assert "ca.key" in hosts[0].fails(as_user("raftd", "raftctl invite web4 10.0.0.4")), "only root can invite"
    assert hosts[0].shell(as_user("nobody", "raftctl leader")), "every user may ask for the leader"
    assert "permission" in hosts[0].fails(as_user("nobody", "raftctl put k x")), "another user may not write"

    host = hosts[1]
    host.run("chown", "root:root", f"{TLS}/node.key")
    host.fails("systemctl reload raftd")
    assert f"{TLS}/node.key cannot be read: Permission denied" in host.journal(), host.journal()[-1000:]
    host.run("chown", "root:raftd", f"{TLS}/node.key")


@pytest.mark.soak
def test_other_root(hosts):
    """The scripts of the package name the gates below DPKG_ROOT, and warn of units that override theirs."""
    host, root = hosts[2], hosts[2].root / "srv/root"
    script = "DPKG_ROOT=/srv/root DPKG_MAINTSCRIPT_PACKAGE=raftd DPKG_MAINTSCRIPT_NAME={0} /var/lib/dpkg/info/raftd.{0}"
    gate_files.write(root, f"{gate_files.ATTACHED}/raftd.service", "")
    host.shell("cp -r --parents /usr/share/raftd /usr/lib/sysusers.d/raftd.conf /srv/root")
    said = host.shell(script.format("postinst") + f" configure {PREVIOUS.name}")
    assert "override" in said and f"/{gate_files.ATTACHED}/raftd.service" in said, said
    for path in gate_files.ALL:
        gate_files.write(root, path)
    said = host.shell(script.format("prerm") + " remove")
    assert all(f"  /srv/root/{path}\n" in said for path in gate_files.ALL), said
    host.run("rm", "-r", "/srv/root")


@pytest.mark.soak
@pytest.mark.hosts
def test_removal(hosts):
    """A purge deletes configuration and data. It keeps keys, backups and the files of the operator."""
    host = hosts[2]
    host.edit(("#listen = 127.0.0.1:2379", "listen = 127.0.0.1:2379\nallow = root"))
    host.shell("""systemctl stop raftd; systemctl enable --now raftd-api.socket raftd-backup.timer
        systemctl start raftd; raftctl wait --for caught-up; systemctl start raftd-backup""")

    mounted = hosts[1]
    mounted.run("systemctl", "stop", "raftd")
    mounted.run("mount", "-t", "tmpfs", "tmpfs", "/var/lib/raftd")
    mounted.run("systemctl", "start", "raftd")
    assert mounted.run("sh", "-c", "ls /var/lib/raftd"), "raftd makes new data on the mounted file system"
    mounted.run("dpkg", "--purge", "raftd")
    assert mounted.run("sh", "-c", "ls -A /var/lib/raftd") == "", "only its files are deleted"

    (host.root / "etc/raftd/tls/clients.crt").touch()
    host.run("dpkg", "--remove", "raftd")
    assert host.run("pidof", "raftd", check=False) == "" and host.conf().exists(), "it stops, files stay"
    assert host.run("ss", "-Hltn", "sport = 2379") == "", "the [api] port is free"
    assert host.run("systemctl", "is-active", "raftd-backup.timer", check=False) != "active\n", "the timer stops"
    assert (host.root / "var/lib/raftd/log/data.mdb").exists(), "the data is kept"
    said = host.run("dpkg", "--purge", "raftd")
    assert not host.conf().exists() and not (host.root / "var/lib/raftd").exists(), \
        "configuration and data are deleted"
    assert host.run("ls", "/etc/raftd/tls") == "clients.crt\n", "other files of the operator are kept"
    assert "raftd-backups" in said and host.run("ls", "/var/lib/raftd-backups"), "the backups are kept"

    key = hosts[0].run("cat", "/etc/raftd/tls/ca.key")
    said = hosts[0].run("dpkg", "--purge", "raftd")
    aside = "".join(re.findall(r"/etc/raftd/tls\.purged-[\w-]+", said))
    assert "CA" in said and hosts[0].run("cat", f"{aside}/ca.key") == key, said
    assert hosts[0].modes(aside, f"{aside}/ca.key") == ["root:root 700", "root:root 600"], "only root can read it"


@pytest.mark.soak
def test_new_installation(hosts):
    """After a purge, the README's lines form a new cluster. A member that was purged comes back in its own place."""
    install_anew(hosts)
    members.form(hosts)
    install_anew(hosts[2:3])
    hosts[0].shell("raftctl invite web3 10.0.0.3 --replace web3 | ssh web3 'raftctl join && systemctl start raftd'")
    members.await_voters(hosts)
