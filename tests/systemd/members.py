"""The README's lines form a cluster. They run on web1, and reach the other hosts by ssh."""
import installer
import readme
from hosts import Host, Hosts, wait_until

TLS = "/etc/raftd/tls"


def await_voters(voters: Hosts) -> None:
    """Each of these hosts sees exactly these voters, by name, and has a link to all."""
    wanted = sorted((host.id(), host.name, f"{host.address}:7400", "voter", True) for host in voters)
    for host in voters:
        wait_until(lambda: wanted == sorted((m["id"], m.get("name"), m["address"], m["role"], m["connected"])
                                            for m in host.ctl("status")["members"]),
                   60, f"{host.name} sees the voters {wanted}")


def make_steady(hosts: Hosts) -> None:
    """Earlier tests have crashed hosts, and `maintain` would wait for those unsteady voters. The members tell each
    other of the crashes, so all have to be down at once to forget them."""
    for verb in ("stop", "start"):
        for host in hosts:
            host.run("systemctl", verb, "raftd")
    await_voters(hosts)


def form(hosts: Hosts) -> None:
    for line in readme.block("raftctl init"):
        hosts[0].shell(line)
    await_voters(hosts)


def install_and_form(hosts: Hosts) -> None:
    """Each host gets the package, and the first three form a cluster."""
    installer.install_on_each(hosts)
    # On this host a system call that the filter forbids kills raftd, because an error could go unnoticed.
    hosts[2].unit("raftd.service.d/kill.conf", "[Service]\nSystemCallErrorNumber=\n")
    form(hosts[:3])


def as_user(name: str, command: str) -> str:
    return f"setpriv --reuid={name} --regid=$(id -g {name}) --init-groups {command}"


def check_files(host: Host) -> None:
    modes = host.modes("/etc/raftd/raftd.conf", f"{TLS}/ca.crt", f"{TLS}/node.crt", f"{TLS}/node.key", "/var/lib/raftd")
    assert modes == ["root:root 644"] * 3 + ["root:raftd 640", "raftd:raftd 700"], f"{host.name}: {modes}"
    strangers = host.run("find", "/var/lib/raftd", "!", "-user", "raftd")
    assert not strangers, f"raftd does not own {strangers}"
    writable = host.shell(as_user("raftd", "find /etc/raftd -writable"))
    assert not writable, f"raftd can write {writable}"
    assert "Permission denied" in host.fails(as_user("nobody", f"cat {TLS}/node.key")), "node.key is secret"
