"""The README's lines form a cluster, and `invite` changes it. They run on web1, and reach the other hosts by ssh."""
import time

import readme
from hosts import Host, Hosts, Load, expect, told, wait_until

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


def formation(hosts: Hosts) -> str:
    """web1 and web2 are as the package left them. On web3, an empty raftd may run."""
    began = time.monotonic()
    form(hosts)
    took = time.monotonic() - began
    for host in hosts:
        tls = host.ctl("status")["tls"]
        expect(tls["cert_expires_in_s"] > 3600 * 86400 and not tls.get("optional"), tls)
    hosts[1].ctl("put", "k", "v")
    expect(hosts[2].ctl("get", "k")["value"] == "v", "another node reads the written value")
    hosts[2].run("systemctl", "start", "raftd-wait-online")
    return f"three lines, three voters with mutual TLS after {took:.1f} s"


def as_user(name: str, command: str) -> str:
    return f"setpriv --reuid={name} --regid=$(id -g {name}) --init-groups {command}"


def check_files(host: Host) -> None:
    modes = host.modes("/etc/raftd/raftd.conf", f"{TLS}/ca.crt", f"{TLS}/node.crt", f"{TLS}/node.key", "/var/lib/raftd")
    expect(modes == ["root:root 644"] * 3 + ["root:raftd 640", "raftd:raftd 700"], f"{host.name}: {modes}")
    strangers = host.run("find", "/var/lib/raftd", "!", "-user", "raftd")
    expect(not strangers, f"raftd does not own {strangers}")
    writable = host.shell(as_user("raftd", "find /etc/raftd -writable"))
    expect(not writable, f"raftd can write {writable}")
    expect("Permission denied" in host.fails(as_user("nobody", f"cat {TLS}/node.key")), "node.key is secret")


def permissions(hosts: Hosts) -> str:
    """Only root can read the CA's key. Another user may ask for the leader, but not write."""
    for host in hosts:
        check_files(host)
    expect([host for host in hosts if (host.root / TLS[1:] / "ca.key").exists()] == hosts[:1], "only web1 has ca.key")
    expect(hosts[0].modes(f"{TLS}/ca.key") == ["root:root 600"], hosts[0].modes(f"{TLS}/ca.key"))
    expect("Permission denied" in hosts[0].fails(as_user("raftd", f"cat {TLS}/ca.key")), "raftd cannot read ca.key")
    expect("ca.key" in hosts[0].fails(as_user("raftd", "raftctl invite web4 10.0.0.4")), "only root can invite")
    expect(hosts[0].shell(as_user("nobody", "raftctl leader")), "every user may ask for the leader")
    expect("permission" in hosts[0].fails(as_user("nobody", "raftctl put k x")), "another user may not write")

    host = hosts[1]
    host.run("chown", "root:root", f"{TLS}/node.key")
    host.fails("systemctl reload raftd")
    expect(f"{TLS}/node.key cannot be read: Permission denied" in host.journal(), host.journal()[-1000:])
    host.run("chown", "root:raftd", f"{TLS}/node.key")
    return "ca.key is root:root 600 and only on web1, node.key is root:raftd 640"


def growth(hosts: Hosts) -> str:
    """web5 is reached as a user with sudo, whose umask is strict."""
    web1, web5 = hosts[0], hosts[4]
    web5.shell("useradd --create-home admin; cp -r /root/.ssh /home/admin; chown -R admin /home/admin/.ssh")
    (web5.root / "etc/sudoers.d/admin").write_text("Defaults umask=077\nadmin ALL=(ALL) NOPASSWD: ALL\n")
    with Load(hosts[:2]) as load:
        web1.shell(readme.line("invite web3").replace("web3 10.0.0.3", "web4 10.0.0.4").replace("web3", "web4"))
        with_sudo = readme.line("sudo raftctl join", "docs/cluster.md")
        web1.shell("raftctl invite web5 10.0.0.5 | " + with_sudo.replace("web2", "admin@web5"))
        await_voters(hosts[:5])
    for host in hosts[3:5]:
        check_files(host)
    return f"five voters: {told(load)}"


def replacement(hosts: Hosts) -> str:
    """web2 loses its power while it leads."""
    web1, web2 = hosts[:2]
    if web1.ctl("leader")["leader"]["id"] != web2.id():
        web1.ctl("transfer", web2.id())
    with Load([web1, hosts[2]]) as load:
        web2.end()
        web1.shell("raftctl invite web6 10.0.0.6 --replace web2 | ssh web6 'raftctl join && systemctl start raftd'")
        await_voters([web1, *hosts[2:]])
    return f"web6 for the dead leader web2: {told(load)}"


def renewal(hosts: Hosts) -> str:
    """web3 gets a new certificate, and uses it without a restart. So does web1, without ssh."""
    web1, web3 = hosts[0], hosts[2]
    done = "all connections use the certificates in force"
    with Load([web1, web3]) as load:
        for host, line in zip((web3, web1), readme.block("invite web1 --renew", "docs/tls.md"), strict=True):
            files = [host.root / TLS[1:] / name for name in ("node.crt", "node.key")]
            old, pid, renewals = [x.read_text() for x in files], host.show("MainPID"), host.journal().count(done)
            web1.shell(line.replace("web2", "web3"))
            expect(all(x.read_text() not in old for x in files), "the certificate and the key are new")
            wait_until(lambda: host.journal().count(done) > renewals, 30, "all connections are new")
            expect(host.show("MainPID") == pid, "raftd was not restarted")
            check_files(host)
        await_voters([web1, *hosts[2:]])
    return f"web3 and web1, without a restart: {told(load)}"


def shrinking(hosts: Hosts) -> str:
    with Load(hosts[:1]) as load:
        hosts[0].ctl("remove-server", "web4")
        await_voters([hosts[0], hosts[2], *hosts[4:]])
    return f"web4 is removed: {told(load)}"
