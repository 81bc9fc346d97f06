"""From Debian's keepalived to raftd, by the files and the steps of docs/migrating.md."""
import contextlib
import http.client
import re
import threading
from collections.abc import Iterator

import pytest
from harness import ROOT, SLOWDOWN
from hosts import Host, Hosts, wait_until
from observer import enter_network
from units import await_holder, await_status, has_address, write_file

pytestmark = pytest.mark.soak

ADDRESS, LOCK = "10.0.0.100", "raftd-lock@web"
NOTIFY = "etc/keepalived/notify.sh"
Answers = list[str]  # the names of the hosts


def example(name: str) -> str:
    page = (ROOT / "docs/migrating.md").read_text()
    found: list[str] = re.findall(rf"^<!-- example: {name} -->\n```\w*\n(.*?)^```$", page, re.M | re.S)
    assert len(found) == 1, f"docs/migrating.md has one example with the name {name}"
    return found[0]


@contextlib.contextmanager
def client(beside: Host) -> Iterator[Answers]:
    """Asks the virtual IP, each time with a new connection."""
    answers: Answers = []
    ends = threading.Event()

    def ask() -> None:
        enter_network(f"/proc/{beside.init}/ns/net")
        while not ends.wait(0.02):
            with contextlib.suppress(OSError, http.client.HTTPException), \
                    contextlib.closing(http.client.HTTPConnection(ADDRESS, timeout=0.25 * SLOWDOWN)) as connection:
                connection.request("GET", "/")
                answers.append(connection.getresponse().read().decode())

    thread = threading.Thread(target=ask, daemon=True)
    thread.start()
    try:
        yield answers
    finally:
        ends.set()
        thread.join()


def await_answer(answers: Answers, host: Host) -> None:
    count = len(answers)
    wait_until(lambda: len(answers) > count and answers[-1] == host.name, 70, f"{host} answers the client")


def owners(hosts: Hosts) -> Hosts:
    return [host for host in hosts if has_address(host, ADDRESS)]


def roles(host: Host) -> list[str]:
    return host.run("cat", "/run/roles", check=False).splitlines()


def start_keepalived(host: Host, is_master: bool) -> None:
    text = example("keepalived.conf").replace("eth0", "host0")
    (host.root / "etc/keepalived/keepalived.conf").write_text(
        text if is_master else text.replace("MASTER", "BACKUP").replace("priority 150", "priority 100"))
    (host.root / NOTIFY).write_text('#!/bin/sh\necho "$1 $2 $3" >>/run/roles\n')
    (host.root / NOTIFY).chmod(0o755)
    (host.root / "var/www/html/index.html").write_text(host.name)
    host.run("systemctl", "enable", "--now", "nginx", "keepalived")
    role = "MASTER" if is_master else "BACKUP"
    wait_until(lambda: roles(host)[-1:] == [f"INSTANCE web {role}"], 30, f"keepalived on {host} is {role}")


def test_from_keepalived(hosts):
    master = hosts[0]
    for host in hosts:
        start_keepalived(host, host == master)
    with client(hosts[2]) as answers:
        await_answer(answers, master)
        for host in reversed(hosts):
            assert owners(hosts) == [master], f"before the steps on {host}, the address is on {owners(hosts)}"
            write_file(host, "web", example("keepalived"))
            host.shell(example("switch"))
            if host != master:
                await_status(host, f"has {ADDRESS} on the network", LOCK)
        wait_until(lambda: await_holder(hosts, "web") == master, 70, "the preferred host holds the lock")
        await_answer(answers, master)
    assert roles(master)[-1] == "INSTANCE web MASTER", roles(master)
    for host in hosts:
        host.reboot()
        assert host.show("ActiveState", "keepalived") == "inactive", f"keepalived is back on {host}"
        wait_until(lambda: owners(hosts) == [await_holder(hosts, "web")], 70, "only the holder has the address")
        wait_until(lambda: hosts[2].run("curl", "-sm1", ADDRESS, check=False), 30, "the address serves")
    for host in hosts:
        host.run("systemctl", "disable", "--now", LOCK, "nginx")


def test_check_starts_nginx(hosts):
    """The usual script of keepalived. Its sleep outlasts the check's time limit."""
    def masters() -> list[str]:
        return [host.run("pgrep", "-f", "^nginx: master", check=False) for host in hosts]

    for host in hosts:
        write_file(host, "web", f"address = {ADDRESS}/24\ncheck = pidof nginx || {{ nginx; sleep 2; pidof nginx; }}\n")
        host.run("systemctl", "start", LOCK)
    holder = await_holder(hosts, "web")
    before = masters()
    holder.run("raftctl", "step-down", "--lock", "web")
    wait_until(lambda: await_holder(hosts, "web") != holder, 30, "the lock moves")
    assert all(before) and masters() == before, f"each host keeps its nginx: {before}, {masters()}"
    said = re.findall(r"the check has started nginx.*", holder.journal(LOCK))
    assert said, "the journal says what the check has started"
    for host in hosts:
        host.run("systemctl", "stop", LOCK)
    wait_until(lambda: not any(masters()), 30, "nginx ends with the unit of the lock")
