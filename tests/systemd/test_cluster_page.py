"""The commands of docs/cluster.md, docs/systemd.md and the README run as they are written, and print what they show."""
import re
import subprocess

import members
import pytest
import readme
from cluster_page import BLOCK, await_health, open_without_tls
from harness import ROOT
from hosts import Host, Hosts, on_each, wait_until
from installer import install_anew, install_on_each


def web3_dies(hosts: Hosts) -> None:
    await_health(hosts[0])
    hosts[2].run("systemctl", "stop", "raftd")
    wait_until(lambda: int(hosts[0].ctl("status")["quorum"]["reachable"]) == 2, 30, "web3 is missed")


def web4_moves(hosts: Hosts) -> None:
    hosts[3].shell("ip address del 10.0.0.4/24 dev host0; ip address add 10.0.0.14/24 dev host0")
    hosts[3].run("systemctl", "restart", "raftd")


EVENTS = {"web3 dies": web3_dies, "web4 moves": web4_moves}


def type_in(host: Host, command: str, shown: str) -> None:
    """Any number may differ, and `...` is any text. Of a command that succeeds, the page shows only standard output."""
    done = subprocess.run(host.command("bash", "-o", "pipefail", "-c", command), capture_output=True, text=True,
                          check=False, timeout=180, stdin=subprocess.DEVNULL)
    is_refused = shown.startswith("raftctl: ")
    printed = done.stderr.strip().rpartition("\n")[2] if is_refused else done.stdout.strip()
    pattern = re.sub(r"\d+(ms)?", r"\\d+(?:ms|\\.\\ds)?", ".*".join(map(re.escape, shown.strip().split("..."))))
    assert bool(done.returncode) == is_refused and re.fullmatch(pattern, printed, re.S), \
        f"{host.name}# {command}: {done.returncode} {done.stdout} {done.stderr}"


def follow(hosts: Hosts, kind: str, page: str = "docs/cluster.md") -> None:
    """Runs the blocks of one kind."""
    count = 0
    for event, its_kind, text in BLOCK.findall((ROOT / page).read_text()):
        if its_kind != kind:
            continue
        if event:
            EVENTS[event](hosts)
        for number, command, shown in re.findall(r"^web(\d)# (.*)\n((?:(?!web\d# ).*\n)*)", text, re.M):
            if command == "raftctl step-down":  # a busy machine may have caused an election
                hosts[0].ctl("transfer", "web1")
            type_in(hosts[int(number) - 1], command, shown)
            count += 1
    assert count, f"{page} has no commands in a block of the kind {kind}"


@pytest.mark.hosts(count=4, set_up=install_on_each)
def test_page_with_tls(hosts):
    """An empty raftd runs on each host, as after a boot. The page begins with the README's lines."""
    for host in hosts:
        host.run("systemctl", "start", "raftd")
    page = (ROOT / "docs/cluster.md").read_text()
    assert all(f"web1# {line}\n" in page for line in readme.block("raftctl init")), "the README has the same lines"
    idle = hosts[1].show("MainPID")
    hosts[1].fails("raftctl init --name prod --advertise 10.0.0.2 --ca-key /etc/hostname")
    assert hosts[1].show("MainPID") == idle, "a command that is refused stops nothing"
    follow(hosts, "console tls")
    members.await_voters([*hosts[:2], hosts[3]])


@pytest.mark.hosts(count=4)
def test_readme_transcript(hosts):
    """Only web1 and web2 have a sidecar, so web2 is the successor of web1."""
    for host in hosts:
        host.list_applications("app")
    on_each(hosts[:3], lambda host: host.ctl("reload"))
    for host in hosts[:2]:
        host.shell("systemd-run -q -u announcer -p Restart=always -p StandardOutput=null "
                   + readme.line("watch?application", "docs/leader-discovery.md"))
    wait_until(lambda: [m["applications"] for m in hosts[0].ctl("members")["members"]].count(1) == 2, 30,
               "both have a sidecar")
    follow(hosts, "console", "README.md")
    members.await_voters(hosts[:3])
    on_each(hosts[:3], lambda host: host.shell(readme.line("raftctl maintain")))
    for host in hosts[:2]:
        host.run("systemctl", "stop", "announcer")


@pytest.mark.hosts(count=4, set_up=install_on_each)
def test_page_without_tls(hosts):
    """After the pages, web2, which has no `advertise`, leads while web4 is added. web4 is then removed and reset."""
    web1, web2, web3, web4 = hosts
    follow(hosts, "console")
    follow(hosts, "console", "docs/maintenance.md")
    await_health(web1)

    install_anew([web3])
    open_without_tls(web3)
    web3.run("systemctl", "start", "raftd")
    web1.ctl("replace-server", "web4", web3.address)
    install_anew([web4])
    open_without_tls(web4)
    web4.shell("ip address flush dev host0; ip address add 10.0.0.4/24 dev host0")
    web4.edit(("#listen = 127.0.0.1:2379", "listen = 127.0.0.1:2379\nallow = root"))
    web4.shell("systemctl enable --now raftd-api.socket; systemctl start raftd")
    web1.ctl("transfer", web2.name)
    web1.shell("raftctl add-server 10.0.0.4 --learner && raftctl promote web4 && raftctl remove-server web4")
    wait_until(lambda: bool(web4.ctl("status")["state"] == "removed"), 30, "web4 knows of its removal")
    web4.shell("raftctl reset")
    assert web4.show("ActiveState") == "inactive", "reset stops the removed node"
    web4.shell("curl -s 127.0.0.1:2379/version")
    assert web4.ctl("status")["state"] == "unconfigured", "a client starts an empty node"
    members.await_voters(hosts[:3])


def test_other_directories(hosts):
    """web1 moves its data and its admin socket, as docs/systemd.md says."""
    web1, page = hosts[0], "docs/systemd.md"
    await_health(web1)
    web1.ctl("put", "k", "v")
    web1.shell("\n".join(["raftctl maintain", *readme.block("mv -T", page), "raftctl undrain"]))
    assert web1.shell("ls /srv/raftd/log") and not web1.shell("ls /var/lib/raftd"), "the data has moved"
    await_health(web1)

    variable = readme.line("Environment=RAFTCTL_SOCKET", page)
    for directory, more in (("/etc/systemd/system/raftd.service.d", readme.line("ReadWritePaths=/srv/sock", page)),
                            (readme.line("raftd-.service.d", page), "")):
        (web1.root / directory[1:]).mkdir(exist_ok=True)
        (web1.root / directory[1:] / "socket.conf").write_text(f"[Service]\n{variable}\n{more}\n")
    web1.shell("""install -d -o raftd /srv/sockets
        sed -i '/^\\[admin]/a socket = /srv/sockets/raftd.sock' /etc/raftd/raftd.conf
        systemctl daemon-reload; systemctl restart raftd; systemctl restart raftd-wait-online raftd-backup""")
    web1.shell("\n".join(readme.block("systemctl reload", page)))
    assert web1.shell("raftctl -s /srv/sockets/raftd.sock get --stale k").strip() == "v", "the data is whole"
    for unit in ("raftd-step-down", "raftd-lock@db"):
        assert "/srv/sockets" in web1.run("systemctl", "show", "-P", "Environment", unit), f"{unit} knows the socket"
