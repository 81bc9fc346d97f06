"""The hosts have the RPM. They run Debian, so a package without files stands for what RHEL and SUSE provide."""
import re
import shutil
from collections.abc import Callable

import gate_files
import images
import installer
import members
import pytest
import readme
import units
from harness import ROOT
from hosts import Host, Load

PAGE = "docs/installing.md"
BASE = ("Name: base\nVersion: 1\nRelease: 1\nSummary: x\nLicense: MIT\nBuildArch: noarch\n"
        "Provides: /bin/sh coreutils grep sed systemd\n%description\n%files\n")
KEPT = "cd /etc/raftd; stat -c '%n %U:%G %a' . $(find . -mindepth 1 | sort); sha256sum raftd.conf tls/*"
ZONE = "/etc/firewalld/zones/members.xml"


def rpm(host: Host, command: str) -> str:
    """A scriptlet that fails is only a warning for rpm."""
    said = host.shell("cd /root; umask 077; " + command.replace("rpm", f"rpm {installer.force_debian(host)}", 1))
    assert "warning" not in said and "error" not in said, said
    return said


def from_the_manual(host: Host, words: str) -> str:
    return rpm(host, readme.line(words, PAGE).replace("x86_64", host.run("uname", "-m").strip()))


def install(host: Host) -> str:
    return from_the_manual(host, "rpm -U --nosignature raftd")


def prepare_rpm(host: Host) -> None:
    host.shell("mkdir -p /etc/rpm; echo '%_dbpath /var/lib/rpm' >/etc/rpm/macros")
    (host.root / "root/base.spec").write_text(BASE)
    host.shell("HOME=/root rpmbuild -bb --define '_rpmdir /root' /root/base.spec")
    rpm(host, "rpm -U noarch/base-*")
    host.shell("echo '%_pkgverify_level all' >>/etc/rpm/macros")  # from now on, rpm demands signatures


def build_later_version(host: Host) -> str:
    """From the files that this host has installed."""
    shutil.copy(ROOT / "conf/rpm/raftd.spec", host.root / "root")
    host.shell("""cd /root; mkdir tree; rpm -ql raftd | tar -c --no-recursion -T - | tar -x -C tree
        HOME=/root rpmbuild -bb --define 'raftd_version 99' --define 'raftd_tree /root/tree' \\
            --define '_rpmdir /shared' --define '_rpmfilename later.rpm' raftd.spec""")
    return "/shared/later.rpm"


def install_and_form(hosts):
    for host in hosts:
        shutil.copy(images.release_files()["rpm"], host.root / "root")
        prepare_rpm(host)
        installer.expect_first_installation(host, install(host))
        installer.expect_only_raftd_enabled(host)
        assert host.modes("/etc/raftd", "/etc/raftd/locks") == ["root:root 755"] * 2, "the modes of the directories"
    assert len({host.id() for host in hosts}) == len(hosts), "ids differ"
    members.form(hosts)


pytestmark = [pytest.mark.soak, pytest.mark.hosts(set_up=install_and_form)]


def test_installation(hosts):
    hosts[1].reboot()
    members.await_voters(hosts)
    for host in hosts:
        members.check_files(host)
        host.run("rpm", "--verify", "raftd")
    hosts[0].run("systemctl", "start", "raftd-backup")


def test_under_a_lock(hosts):
    units.step_downs(hosts)
    units.free_the_units(hosts)


def enable_a_lock(hosts):
    for host in hosts:
        units.write_file(host, "kept", "address = 10.0.0.109/24\n")
        host.run("systemctl", "enable", "--now", "raftd-lock@kept")


def change_version(host: Host, change: Callable[[], str]) -> str:
    def state() -> list[str]:
        return [host.shell(KEPT), host.show("MainPID"), host.show("MainPID", "raftd-lock@kept"),
                host.shell("find /etc/systemd/system -name 'raftd*' | sort")]

    before, version = state(), host.run("rpm", "-q", "raftd")
    said = change()
    assert host.run("rpm", "-q", "raftd") != version, "another version is installed"
    assert state() == before, f"{before} has become {state()}"
    assert "raftctl maintain" in said and "keep their locks" in said and "raftctl init" not in said, said
    return said


def test_upgrade(hosts):
    """The operator has changed a mode, and has disabled raftd on one host."""
    later = build_later_version(hosts[0])
    hosts[0].shell("chgrp raftd /etc/raftd; chmod 750 /etc/raftd; systemctl disable raftd")
    enable_a_lock(hosts)
    with Load(hosts[:1]):
        for host in hosts:
            said = change_version(host, lambda: rpm(host, f"rpm -U --nosignature {later}"))
        installer.expect_needrestart_to_spare(hosts[0], "raftd", "raftd-lock@kept")
        pid = hosts[1].show("MainPID")
        hosts[1].shell(re.findall(r"^  (raftctl maintain .*)", said, re.M)[0])
        assert hosts[1].show("MainPID") != pid, "maintain restarts raftd"
        for host in hosts:
            change_version(host, lambda: from_the_manual(host, "--oldpackage"))
    hosts[0].run("systemctl", "enable", "raftd")


def test_removal(hosts):
    """The host holds a lock, and has the CA's key. The new installation has no documentation."""
    host = hosts[0]
    host.ctl("put", "kept", "v")
    enable_a_lock(hosts)
    for other in hosts[1:]:
        other.run("systemctl", "disable", "--now", "raftd-lock@kept")
    units.await_holder([host], "kept")
    gate_files.write(host.root)
    gate_files.write(host.root, ZONE[1:], '<zone>\n  <service name="raftd"/>\n</zone>\n')
    before, files = host.shell(KEPT), host.run("rpm", "-ql", "raftd").splitlines()
    said = from_the_manual(host, "rpm -e")
    assert all(words in said for words in (gate_files.PATH, ZONE, "raftd-lock@kept.service", "are kept")), said
    assert not host.run("pidof", "raftd", "raftctl", check=False), "raftd and the lock have stopped"
    assert "10.0.0.109" not in host.run("ip", "address"), "the address of the lock is gone"
    left = [file for file in files if (host.root / file[1:]).exists()]
    assert not left and not host.run("find", "/etc/systemd/system", "-name", "raftd*", "-type", "l"), left
    assert host.shell(KEPT) == before and (host.root / "var/lib/raftd/log/data.mdb").exists(), "keys and data stay"

    host.run("rm", "-r", ZONE, f"/{gate_files.ATTACHED}/{gate_files.UNIT}.d")
    said = rpm(host, "rpm -U --nosignature --excludedocs raftd-*.rpm")
    assert "are kept" in said and host.shell(KEPT) == before, said
    assert (host.root / "usr/share/licenses/raftd/libraries/glibc.copyright").exists(), "the licences are no docs"
    installer.expect_only_raftd_enabled(host)
    host.run("systemctl", "start", "raftd")
    members.await_voters(hosts)
    assert host.ctl("get", "kept")["value"] == "v", "the value is still there"


def test_on_an_old_kernel(hosts):
    host = hosts[0]
    said = host.shell("setarch --uname-2.6 rpm -U --nosignature --replacepkgs "
                      f"{installer.force_debian(host)} /root/raftd-*.rpm")
    assert "runs Linux 2.6" in said and "5.8 or later" in said, said


def test_from_rpm_to_deb(hosts):
    """The Debian package continues with the data."""
    for host in hosts:
        from_the_manual(host, "rpm -e")
        host.install()
        host.shell("systemctl enable --now raftd")
        members.await_voters(hosts)
