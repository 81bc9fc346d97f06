"""The sections of docs/recovery.md. Each story causes the loss that its section is for, and follows the steps.

The blocks come from the page. A story adds only what the page says in sentences, such as the choice of a node."""
import re
import shutil
import time
from collections.abc import Callable

import members
import readme
from harness import SLOWDOWN
from hosts import Host, Hosts, allow_ssh, expect, on_each, wait_until
from planned.campaigns import Case, bring, is_chosen
from planned.cluster import RAFTD, Cluster
from planned.rounds import Story
from planned.terminal import type_line
from recovery_page import ADD, INVITE, RESET, blocks, exchanged, status_of, steps, with_ids

HOSTS = 5  # as in the example of a lost quorum
LINE_S = 150 + 30 * SLOWDOWN  # systemd may have to kill an application
CA_KEY = "etc/raftd/tls/ca.key"
DATA = "/var/lib/raftd"

Outputs = dict[Host, str]


# ---- The operator ----

def in_order(cluster: Cluster, block: str) -> list[tuple[int, str]]:
    """The page says at its top that Patroni's primary stops last."""
    last = cluster.kinds["patroni"].place().number if "stop $APPLICATIONS" in block else None
    return sorted(steps(block), key=lambda step: step[0] == last)


def type_block(cluster: Cluster, block: str) -> Outputs:
    """Returns what the block has printed on each of its hosts."""
    outputs: Outputs = {}
    for number, command in in_order(cluster, block):
        host = cluster.hosts[number - 1]
        line = with_ids(command, lambda n: cluster.hosts[n - 1].id())
        shell = ["env", f"APPLICATIONS={cluster.units(host)}", "SCOPE=test", "bash", "-o", "pipefail", "-c"]
        outcome = type_line(host, line, LINE_S, shell=shell)
        expect(outcome.status == status_of(line), f"on {host}: {outcome}")
        outputs[host] = outputs.get(host, "") + outcome.output
    return outputs


def keep_key(founder: Host) -> None:
    """As docs/tls.md asks."""
    shutil.copy(founder.root / CA_KEY, founder.shared)


def form(hosts: Hosts) -> None:
    """By the README, with TLS."""
    allow_ssh(hosts)
    members.form(hosts[:3])
    keep_key(hosts[0])


def invite(cluster: Cluster, host: Host, member: Host) -> None:
    """The page's web3 is `host`, and its web1 is `member`."""
    block = exchanged(INVITE, 3, host.number)
    block = exchanged(block, steps(block)[0][0], member.number)
    key = member.root / CA_KEY
    if not key.exists() or key.read_text() != (cluster.shared / "ca.key").read_text():
        block = block.replace(" | ", " --ca-key /shared/ca.key | ")
    type_block(cluster, block)


def has_data(host: Host) -> bool:
    return any((host.root / DATA[1:]).glob("*/*"))


def rebuild(cluster: Cluster, host: Host, member: Host) -> None:
    """If the data directory is empty, the operator only stops raftd."""
    block = exchanged(RESET, 3, host.number)
    type_block(cluster, block if has_data(host) else block.partition("raftctl reset")[0])
    invite(cluster, host, member)


def newest(checks: Outputs) -> Host:
    def position(host: Host) -> list[int]:
        return [*map(int, re.findall(r"^newest +last_term (\d+), last_index (\d+)", checks[host], re.M)[0])]
    return max(checks, key=position)


def type_on_newest(cluster: Cluster, checks: Outputs, *texts: str) -> None:
    """The page's web1 has the newest data."""
    for block in texts:
        type_block(cluster, exchanged(block, 1, newest(checks).number))


def start_applications(cluster: Cluster) -> Host:
    """The page's web2 has led last. The stand-in for LavinMQ has no messages to lose, so this checks that its last
    leader leads again. Returns Patroni's primary."""
    in_sync, find_primary, promote, start = blocks("After recover or restore")
    broker = cluster.kinds["lavinmq"]
    leader, since = broker.place(), time.monotonic()
    type_block(cluster, exchanged(in_sync, 2, leader.number))
    lines = type_block(cluster, find_primary)
    primary = max(lines, key=lambda host: lines[host])
    type_block(cluster, exchanged(promote, 2, primary.number))
    type_block(cluster, start)
    wait_until(lambda: broker.record.sent > since, 40, "LavinMQ has a leader")
    expect(broker.place() == leader, f"LavinMQ's last leader was {leader}, but {broker.place()} leads")
    return primary


# ---- What happens to the hosts ----

def lose_data(host: Host) -> None:
    """systemd and the socket's client start raftd again."""
    host.shell(f"systemctl kill -s STOP raftd; find {DATA} -mindepth 1 -delete; systemctl kill -s KILL raftd")
    wait_until(lambda: has_data(host), 30, f"raftd has made an empty store on {host}")


def cut_power(cluster: Cluster, hosts: Hosts) -> None:
    cluster.off.update(hosts)
    on_each(hosts, Host.end)


def power_on(cluster: Cluster, hosts: Hosts) -> None:
    on_each(hosts, Host.boot)
    cluster.off.difference_update(hosts)


def reinstall(cluster: Cluster, host: Host) -> None:
    """Nothing of raftd is left, and the applications are set up but stopped. A client starts an empty raftd."""
    host.shell(f"systemctl stop {cluster.units(host)}; systemctl stop {RAFTD}")
    host.shell(f"dpkg --purge raftd; rm -rf /etc/raftd {DATA}")
    cluster.install(host)
    wait_until(lambda: host.show("ActiveState") == "active", 30, f"a client starts raftd on {host}")


def init_line(host: Host) -> str:
    return readme.block("raftctl init")[0].replace("10.0.0.1", host.address)


def make_primary(cluster: Cluster, host: Host) -> None:
    bring(cluster, "patroni", host, lambda _: wait_until(
        lambda: "Successfully" in host.run("patronictl", "-c", "/etc/patroni/config.yml", "switchover", "--candidate",
                                           host, "--force", check=False), 30, f"Patroni switches over to {host}"))


def await_row(cluster: Cluster) -> None:
    since = time.monotonic()
    wait_until(lambda: cluster.kinds["patroni"].record.sent > since, 30, "Patroni commits a row")


def outdate_primary(cluster: Cluster, successor: Host) -> None:
    """Afterwards the present primary lacks committed rows, so they are lost if it becomes the primary again."""
    old = cluster.kinds["patroni"].place()
    make_primary(cluster, successor)
    old.run("systemctl", "stop", "patroni")
    await_row(cluster)


def fence(host: Host) -> int:
    return int(wait_until(lambda: (host.ctl("holder", "store", check=False) or {}).get("fence"), 40,
                          "the lock has a holder"))


def expect_higher_fence(host: Host, before: int) -> None:
    wait_until(lambda: fence(host) > before, 40, f"the lock's fence is above {before}")


# ---- The stories ----

def gather_on(cluster: Cluster, host: Host) -> None:
    """The host leads raftd and LavinMQ, and holds the lock."""
    bring(cluster, "lavinmq", host, lambda old: old.run("systemctl", "restart", "lavinmq"))
    bring(cluster, "store", host, lambda old: old.ctl("transfer", host.name, "--lock", "store"))
    bring(cluster, "exec", host, lambda old: old.ctl("transfer", host.name))


def lost_disk(cluster: Cluster) -> None:
    web1, _, web3 = cluster.members
    gather_on(cluster, web3)
    lose_data(web3)
    rebuild(cluster, web3, web1)


def lost_disk_without_the_key(cluster: Cluster) -> None:
    gather_on(cluster, cluster.members[2])
    lose_data(cluster.members[2])
    type_block(cluster, RESET)
    type_block(cluster, ADD)


def reinstalled_host(cluster: Cluster) -> None:
    """A playbook sets web1 up again, with its applications and the README's first line."""
    web1, web2, _ = cluster.members
    reinstall(cluster, web1)
    web1.shell(f"systemctl start {cluster.units(web1)}")
    said = web1.fails(init_line(web1))
    expect("--replace" in said, f"init is refused, but does not name invite --replace: {said}")
    invite(cluster, web1, web2)


def lost_quorum(cluster: Cluster) -> None:
    """The two that are left have missed the last writes, and with them a change of Patroni's primary."""
    web1, web2, web3 = cluster.members
    stop_lost, check, *recover = blocks("Quorum lost for good")
    for host in cluster.spares:
        invite(cluster, host, web1)
    members.await_voters(cluster.hosts)
    make_primary(cluster, web1)
    for host in (web1, web2):
        host.shell(f"systemctl stop {RAFTD}")
    outdate_primary(cluster, web2)
    before = fence(web3)
    cut_power(cluster, cluster.spares)
    lose_data(web3)
    on_each([web1, web2], lambda host: host.run("systemctl", "start", "raftd"))

    type_block(cluster, stop_lost)
    type_on_newest(cluster, type_block(cluster, check), *recover)
    rebuild(cluster, web3, web1)
    start_applications(cluster)
    for host in cluster.spares:
        shutil.rmtree(host.root / DATA[1:])
    power_on(cluster, cluster.spares)
    for host in cluster.spares:
        rebuild(cluster, host, web1)
    members.await_voters(cluster.hosts)
    expect_higher_fence(web1, before)
    for host in cluster.spares:
        web1.ctl("remove-server", host.name)
        host.shell(f"systemctl stop {RAFTD}; raftctl reset --force")


def found_second_cluster(cluster: Cluster) -> None:
    """On web3. Its applications are stopped: nothing could keep them from running twice."""
    web3 = cluster.members[2]
    reinstall(cluster, web3)
    web3.shell(init_line(web3).replace(" && ", " --force && "))
    wait_until(lambda: "two clusters" in web3.run("raftctl", "health", check=False), 30, "health says `two clusters`")
    type_block(cluster, *blocks("Two clusters"))


def earlier_cluster_stays(cluster: Cluster) -> None:
    found_second_cluster(cluster)
    rebuild(cluster, cluster.members[2], cluster.members[0])
    start_applications(cluster)


def new_cluster_stays(cluster: Cluster) -> None:
    *earlier, web3 = cluster.members
    found_second_cluster(cluster)
    keep_key(web3)
    for host in earlier:
        type_block(cluster, exchanged(RESET, 3, host.number))
    for host in earlier:
        invite(cluster, host, web3)
    start_applications(cluster)


def snapshots(cluster: Cluster) -> None:
    """Only raftd's data goes back, so that each lost row counts. The applications start at the boot. Patroni's primary
    is on the first host of the page's lists."""
    stop, check, *recover = blocks("All members went back to snapshots")
    make_primary(cluster, cluster.members[0])
    for host in cluster.members:
        host.shell(f"systemctl stop {RAFTD}; cp -a {DATA} {DATA}.snapshot; systemctl start raftd")
        members.await_voters(cluster.members)
    cluster.await_standbys()
    gather_on(cluster, next(host for host in cluster.members if host != cluster.kinds["store"].place()))
    before = fence(cluster.members[0])
    cut_power(cluster, cluster.members)
    for host in cluster.members:
        shutil.rmtree(host.root / DATA[1:])
        (host.root / f"{DATA[1:]}.snapshot").rename(host.root / DATA[1:])
    power_on(cluster, cluster.members)
    await_row(cluster)

    type_block(cluster, stop)
    type_on_newest(cluster, type_block(cluster, check), *recover)
    expect(start_applications(cluster) == cluster.members[0], "Patroni has failed over while the hosts were stopped")
    expect_higher_fence(cluster.members[0], before)


def new_addresses(cluster: Cluster) -> None:
    """Only raftd's port moves, because the applications' own settings have the old addresses. The same steps bring it
    back."""
    check, *recover = blocks("All nodes have new addresses")
    for old, new in (("10.0.0.", "10.0.1."), ("10.0.1.", "10.0.0.")):
        checks = type_block(cluster, check)
        for host in cluster.members:
            host.run("ip", "address", "replace", f"{new}{host.number}/24", "dev", "host0")
            host.conf().write_text(re.sub(rf"^(advertise = ){re.escape(old)}", rf"\g<1>{new}", host.conf().read_text(),
                                          flags=re.M))
        type_on_newest(cluster, checks, *(block.replace("10.0.1.", new) for block in recover))
        start_applications(cluster)
        cluster.await_standbys()
        addresses = [member["address"] for member in cluster.members[0].ctl("status")["members"]]
        expect(all(address.startswith(new) for address in addresses), f"the members have the addresses {addresses}")
    on_each(cluster.members, lambda host: host.shell(f"ip address del 10.0.1.{host.number}/24 dev host0"))


def make_backups(cluster: Cluster) -> None:
    for block in blocks("Making backups"):
        type_block(cluster, block)


def backups(cluster: Cluster) -> None:
    make_backups(cluster)
    for host in cluster.members:
        expect(host.show("ActiveState", "raftd-backup.timer") == "active", f"the timer runs on {host}")
        host.shell("systemctl start raftd-backup; raftctl check $(ls /var/lib/raftd-backups/*.backup | tail -n 1)")
    disturbed = [name for name, kind in cluster.kinds.items() if kind.record.moves() or kind.record.errors]
    expect(not disturbed, f"a backup has disturbed {disturbed}")


def restore(cluster: Cluster, on_new_hosts: bool = False) -> None:
    """Patroni's primary changes after the backup."""
    web1, web2, web3 = cluster.members
    stop, move, restore_backup, found = blocks("Restore from a backup")
    make_primary(cluster, web1)
    web1.ctl("put", "day", "of the backup")
    make_backups(cluster)
    web1.ctl("put", "day", "later")
    outdate_primary(cluster, web3)
    before = fence(web1)

    type_block(cluster, stop)
    if on_new_hosts:
        on_each(cluster.members, lambda host: reinstall(cluster, host))
        type_block(cluster, found)
        keep_key(web1)
    else:
        type_block(cluster, move)
    type_block(cluster, restore_backup)
    for host in (web2, web3):
        invite(cluster, host, web1)
    start_applications(cluster)
    expect(all(host.ctl("get", "day")["value"] == "of the backup" for host in cluster.members), "old data is served")
    expect_higher_fence(web1, before)


STORIES: list[tuple[str, str, Callable[[Cluster], None]]] = [
    ("Making backups", "by the timer, to a file and to a pipe", backups),
    ("Rebuilding a node", "a lost disk", lost_disk),
    ("Rebuilding a node", "without the authority's key", lost_disk_without_the_key),
    ("Rebuilding a node", "a reinstalled host", reinstalled_host),
    ("Restore from a backup", "on the same hosts", restore),
    ("Restore from a backup", "on new hosts", lambda cluster: restore(cluster, on_new_hosts=True)),
    ("Quorum lost for good", "two of five are left", lost_quorum),
    ("Two clusters", "the earlier one stays", earlier_cluster_stays),
    ("Two clusters", "the new one stays", new_cluster_stays),
    ("All members went back to snapshots", "after a power cut", snapshots),
    ("All nodes have new addresses", "there and back", new_addresses),
]


def case(section: str, title: str, tell: Callable[[Cluster], None]) -> Case:
    return Case(section, "", lambda _: Story(title, tell))


def cases(patterns: list[str]) -> list[Case]:
    """A pattern matches a section, or `SECTION, TITLE`."""
    return [case(section, title, tell) for section, title, tell in STORIES
            if is_chosen(section, patterns) or is_chosen(f"{section}, {title}", patterns)]
