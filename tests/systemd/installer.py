"""Installations of the package, and what they have to leave on a host."""
import contextlib
from collections.abc import Iterator

from harness import SLOWDOWN
from hosts import Host, Hosts, on_each


def force_debian(host: Host) -> str:
    """Debian 12's rpm installs nothing without this option, and other ones do not have it."""
    return "--force-debian" if "--force-debian" in host.run("rpm", "--help") else ""


def expect_needrestart_to_spare(host: Host, *names: str) -> None:
    """The programs of these units were replaced."""
    before = [host.show("MainPID", name) for name in names]
    said = host.shell("needrestart -r a -l")
    assert [host.show("MainPID", name) for name in names] == before, f"needrestart has restarted them: {said}"
    assert all(f"systemctl restart {name}.service" in said.partition("deferred")[2] for name in names), said


NOT_ENABLED = ("raftd-follow", "raftd-api.socket", "raftd-backup.timer", "raftd-reboot.timer", "raftd-lock@db")


def expect_first_installation(host: Host, said: str) -> None:
    assert "raftctl init" in said and "raftctl join" in said, said
    if SLOWDOWN != 1:
        host.edit(("#election_timeout = 500ms", f"election_timeout = {500 * SLOWDOWN:.0f}ms"))


def install(host: Host) -> None:
    expect_first_installation(host, host.install())


def expect_only_raftd_enabled(host: Host) -> None:
    assert host.run("systemctl", "is-active", "raftd", check=False) == "inactive\n", "raftd is not started"
    assert host.run("systemctl", "is-enabled", "raftd") == "enabled\n", "raftd is enabled"
    for unit in NOT_ENABLED:
        assert "disabled" in host.run("systemctl", "is-enabled", unit, check=False), f"{unit} is disabled"


@contextlib.contextmanager
def usr_local_from_fstab(host: Host, options: str = "bind") -> Iterator[None]:
    """At a boot, /usr/local is empty when systemd reads the units."""
    host.shell(f"""mv /usr/local /srv/local; mkdir /usr/local
        echo '/srv/local /usr/local none {options}' >>/etc/fstab; systemctl daemon-reload; mount /usr/local""")
    yield
    host.shell("""sed -i '\\|^/srv/local |d' /etc/fstab; systemctl daemon-reload
        umount --lazy /usr/local; mv -T /srv/local /usr/local""")


def install_on_each(hosts: Hosts) -> None:
    on_each(hosts, install)


def install_anew(hosts: Hosts) -> None:
    on_each(hosts, lambda host: host.run("dpkg", "--purge", "raftd"))
    install_on_each(hosts)
