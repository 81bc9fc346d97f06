"""From Debian's keepalived to raftd, by the files and the steps of docs/migrating.md."""
import contextlib
import http.client
import itertools
import re
import threading
import time
from collections.abc import Iterator

from harness import ROOT, SLOWDOWN
from hosts import Host, Hosts, expect, wait_until
from observer import enter_network
from units import await_holder, await_status, has_address, write_file

ADDRESS, LOCK = "10.0.0.100", "raftd-lock@web"
NOTIFY = "etc/keepalived/notify.sh"

Answers = list[tuple[float, str]]  # when, and the name of the host


def example(name: str) -> str:
    page = (ROOT / "docs/migrating.md").read_text()
    found: list[str] = re.findall(rf"^<!-- example: {name} -->\n```\w*\n(.*?)^```$", page, re.M | re.S)
    expect(len(found) == 1, f"docs/migrating.md has one example with the name {name}")
    return found[0]


@contextlib.contextmanager
def client(beside: Host) -> Iterator[Answers]:
    """Asks the floating address, each time with a new connection."""
    answers: Answers = []
    ends = threading.Event()

    def ask() -> None:
        enter_network(f"/proc/{beside.init}/ns/net")
        while not ends.wait(0.02):
            with contextlib.suppress(OSError, http.client.HTTPException), \
                    contextlib.closing(http.client.HTTPConnection(ADDRESS, timeout=0.25 * SLOWDOWN)) as connection:
                connection.request("GET", "/")
                name = connection.getresponse().read().decode()
                answers.append((time.monotonic(), name))

    thread = threading.Thread(target=ask, daemon=True)
    thread.start()
    try:
        yield answers
    finally:
        ends.set()
        thread.join()


def await_answer(answers: Answers, host: Host) -> None:
    count = len(answers)
    wait_until(lambda: len(answers) > count and answers[-1][1] == host.name, 70, f"{host} answers the client")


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


def from_keepalived(hosts: Hosts) -> str:
    master = hosts[0]
    master.ctl("forget", "web", check=False)  # its failures in earlier tests would lengthen the wait of `prefer`
    for host in hosts:
        host.shell("rm -f /etc/systemd/system.attached/*.d/zz-raftd-*@web.conf; systemctl daemon-reload")  # of units.py
        start_keepalived(host, host == master)
    with client(hosts[2]) as answers:
        await_answer(answers, master)
        for host in reversed(hosts):
            expect(owners(hosts) == [master], f"before the steps on {host}, the address is on {owners(hosts)}")
            write_file(host, "web", example("keepalived"))
            host.shell(example("switch"))
            if host != master:
                await_status(host, f"has {ADDRESS} on the network", LOCK)
        wait_until(lambda: await_holder(hosts, "web") == master, 70, "the preferred host holds the lock")
        await_answer(answers, master)
    expect(roles(master)[-1] == "INSTANCE web MASTER", roles(master))
    after = []
    for host in hosts:
        host.reboot()
        expect(host.show("ActiveState", "keepalived") == "inactive", f"keepalived is back on {host}")
        wait_until(lambda: owners(hosts) == [await_holder(hosts, "web")], 70, "only the holder has the address")
        wait_until(lambda: hosts[2].run("curl", "-sm1", ADDRESS, check=False), 30, "the address serves")
        after.append(owners(hosts))
    for host in hosts:
        host.run("systemctl", "disable", "--now", LOCK, "nginx")
    gap = max(b[0] - a[0] for a, b in itertools.pairwise(answers))
    order = [name for name, _ in itertools.groupby(name for _, name in answers)]
    return f"{len(answers)} answers from {', '.join(order)}, longest gap {1000 * gap:.0f} ms; " \
           f"after each reboot the address is on {after}"


def check_starts_nginx(hosts: Hosts) -> str:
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
    expect(all(before) and masters() == before, f"each host keeps its nginx: {before}, {masters()}")
    said = re.findall(r"the check has started nginx.*", holder.journal(LOCK))
    expect(said, "the journal says what the check has started")
    for host in hosts:
        host.run("systemctl", "stop", LOCK)
    wait_until(lambda: not any(masters()), 30, "nginx ends with the unit of the lock")
    return f"'{said[-1]}'"


TESTS = [from_keepalived, check_starts_nginx]
