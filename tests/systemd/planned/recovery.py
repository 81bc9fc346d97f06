"""The sections of docs/recovery.md. Each story causes the loss that its section is for, and follows the steps.

The blocks come from the page. A story adds only what the page says in sentences, such as the choice of a node."""
import re
import shutil
import time
from collections.abc import Callable

import members
import readme
from hosts import Host, Hosts, on_each, wait_until
from planned.campaigns import Case, bring
from planned.cluster import RAFTD, Cluster
from planned.reader import DATA, has_data, keep_key, reader_of
from planned.rounds import Story
from recovery_page import ADD, RESET

HOSTS = 5  # as in the example of a lost quorum


# ---- What happens to the hosts ----

def pause_raftd(host: Host) -> None:
    """Returns when all threads of raftd have stopped, so that its files no longer change."""
    pid = host.show("MainPID")
    host.run("systemctl", "kill", "-s", "STOP", "raftd")
    wait_until(lambda: all(state[0] == "T" for state in host.run("ps", "-Lo", "stat=", "-p", pid).split()), 30,
               f"raftd is paused on {host}")


def delete_files(host: Host, signal: str = "CONT") -> None:
    """raftd is paused until it gets the signal, because it could create a file in a directory that is being deleted."""
    pause_raftd(host)
    host.shell(f"find {DATA} -mindepth 1 -delete; systemctl kill -s {signal} raftd")


def lose_data(host: Host) -> None:
    """systemd and the socket's client start raftd again."""
    delete_files(host, "KILL")
    wait_until(lambda: has_data(host), 30, f"raftd has made an empty store on {host}")


def cut_power(cluster: Cluster, hosts: Hosts) -> None:
    cluster.off.update(hosts)
    on_each(hosts, Host.end)


def copy_data(host: Host) -> None:
    """As a snapshot of the disk. raftd stands still for that moment."""
    pause_raftd(host)
    host.shell(f"cp -a --sparse=always {DATA} {DATA}.copy; systemctl kill -s CONT raftd")


def put_copy_back(host: Host) -> None:
    shutil.rmtree(host.root / DATA[1:])
    (host.root / f"{DATA[1:]}.copy").rename(host.root / DATA[1:])


def reinstall(cluster: Cluster, host: Host) -> None:
    """Nothing of raftd is left, and the applications are set up but stopped. A client starts an empty raftd."""
    host.shell(f"systemctl stop {cluster.units(host)}; systemctl stop {RAFTD}")
    host.shell(f"dpkg --purge raftd; rm -rf /etc/raftd {DATA}")
    cluster.install(host)
    wait_until(lambda: host.show("ActiveState") == "active", 30, f"a client starts raftd on {host}")


def init_line(host: Host) -> str:
    return readme.block("raftctl init")[0].replace("10.0.0.1", host.address)


def make_primary(cluster: Cluster, host: Host) -> None:
    """patronictl needs the variables of Patroni's unit."""
    line = ("env $(cat /etc/patroni_env.conf 2>/dev/null) "
            f"patronictl -c /etc/patroni/config.yml switchover --candidate {host} --force")
    bring(cluster, "patroni", host, lambda _: wait_until(
        lambda: "Successfully" in host.run("sh", "-c", line, check=False), 30, f"Patroni switches over to {host}"))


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
    reader_of(cluster).rebuild(web3, web1)


def lost_disk_without_the_key(cluster: Cluster) -> None:
    gather_on(cluster, cluster.members[2])
    lose_data(cluster.members[2])
    reader_of(cluster).type(RESET, ADD)


def reinstalled_host(cluster: Cluster) -> None:
    """A playbook sets web1 up again, with its applications and the README's first line."""
    web1, web2, _ = cluster.members
    reinstall(cluster, web1)
    web1.shell(f"systemctl start {cluster.units(web1)}")
    said = web1.fails(init_line(web1))
    assert "--replace" in said, f"init is refused, but does not name invite --replace: {said}"
    reader_of(cluster).invite(web1, web2)


def lost_quorum(cluster: Cluster) -> None:
    """The two that are left have missed the last writes, and with them a change of Patroni's primary."""
    web1, web2, web3 = cluster.members
    reader = reader_of(cluster)
    for host in cluster.spares:
        reader.invite(host, web1)
    members.await_voters(cluster.hosts)
    make_primary(cluster, web1)
    for host in (web1, web2):
        host.shell(f"systemctl stop {RAFTD}")
    outdate_primary(cluster, web2)
    before = fence(web3)
    cut_power(cluster, cluster.spares)
    lose_data(web3)
    on_each([web1, web2], lambda host: host.run("systemctl", "start", "raftd"))

    reader.recover("Quorum lost for good")
    reader.rebuild(web3, web1)
    reader.start_applications()
    for host in cluster.spares:
        shutil.rmtree(host.root / DATA[1:])
        cluster.power_on([host])
        reader.rebuild(host, web1)
    members.await_voters(cluster.hosts)
    expect_higher_fence(web1, before)
    for host in cluster.spares:
        web1.ctl("remove-server", host.name)
        host.shell(f"systemctl stop {RAFTD}; raftctl reset --force")


def found_second_cluster(cluster: Cluster, host: Host) -> None:
    """Its applications are stopped: nothing could keep them from running twice."""
    reinstall(cluster, host)
    host.shell(init_line(host).replace(" && ", " --force && "))
    wait_until(lambda: "two clusters" in host.run("raftctl", "health", check=False), 30, "health says `two clusters`")


def earlier_cluster_stays(cluster: Cluster) -> None:
    found_second_cluster(cluster, cluster.members[2])
    reader_of(cluster).keep_cluster(cluster.members[:2])


def new_cluster_stays(cluster: Cluster) -> None:
    found_second_cluster(cluster, cluster.members[2])
    reader_of(cluster).keep_cluster(cluster.members[2:])


def go_back_to_copies(cluster: Cluster) -> None:
    """Only raftd's data goes back, so that each lost row counts."""
    reader, hosts = reader_of(cluster), cluster.survivors()
    cut_power(cluster, hosts)
    on_each(hosts, put_copy_back)
    reader.boot(hosts)
    reader.recover("All members went back to snapshots")
    reader.start_applications()


def snapshots(cluster: Cluster) -> None:
    for host in cluster.members:
        copy_data(host)
    cluster.await_standbys()
    gather_on(cluster, next(host for host in cluster.members if host != cluster.kinds["store"].place()))
    before = fence(cluster.members[0])
    go_back_to_copies(cluster)
    expect_higher_fence(cluster.members[0], before)


def move_to_network(cluster: Cluster, old: str, new: str) -> None:
    """Only raftd's port moves, because the applications' own settings have the old addresses."""
    def readdress() -> None:
        for host in cluster.survivors():
            host.run("ip", "address", "replace", f"{new}{host.number}/24", "dev", "host0")
            host.conf().write_text(re.sub(rf"^(advertise = ){re.escape(old)}", rf"\g<1>{new}", host.conf().read_text(),
                                          flags=re.M))
    reader = reader_of(cluster)
    reader.recover("All nodes have new addresses", readdress, lambda block: block.replace("10.0.1.", new))
    reader.start_applications()
    addresses = [member["address"] for member in cluster.members[0].ctl("status")["members"]]
    assert all(address.startswith(new) for address in addresses), f"the members have the addresses {addresses}"


def new_addresses(cluster: Cluster) -> None:
    for old, new in (("10.0.0.", "10.0.1."), ("10.0.1.", "10.0.0.")):
        move_to_network(cluster, old, new)
        cluster.await_standbys()
    on_each(cluster.members, lambda host: host.shell(f"ip address del 10.0.1.{host.number}/24 dev host0"))


def make_backups(cluster: Cluster) -> None:
    reader = reader_of(cluster)
    reader.type(*reader.blocks("Making backups"))


def backups(cluster: Cluster) -> None:
    make_backups(cluster)
    for host in cluster.members:
        assert host.show("ActiveState", "raftd-backup.timer") == "active", f"the timer runs on {host}"
        host.shell("systemctl start raftd-backup; raftctl check $(ls /var/lib/raftd-backups/*.backup | tail -n 1)")
    disturbed = [name for name, kind in cluster.kinds.items() if kind.record.moves() or kind.record.errors]
    assert not disturbed, f"a backup has disturbed {disturbed}"


def restore(cluster: Cluster, on_new_hosts: bool = False) -> None:
    """Patroni's primary changes after the backup."""
    def reinstall_all() -> None:
        on_each(cluster.members, lambda host: reinstall(cluster, host))
        reader.type(reader.blocks("Restore from a backup")[-1])
        keep_key(web1)

    reader, (web1, _, web3) = reader_of(cluster), cluster.members
    make_primary(cluster, web1)
    web1.ctl("put", "day", "of the backup")
    make_backups(cluster)
    web1.ctl("put", "day", "later")
    outdate_primary(cluster, web3)
    before = fence(web1)
    reader.restore(reinstall_all if on_new_hosts else None)
    assert all(host.ctl("get", "day")["value"] == "of the backup" for host in cluster.members), "old data is served"
    expect_higher_fence(web1, before)


STORIES: list[tuple[str, str, Callable[[Cluster], None]]] = [
    ("Making backups", "by the timer, to a file and to a pipe", backups),
    ("Rebuilding a node", "a lost disk", lost_disk),
    ("Rebuilding a node", "without the CA's key", lost_disk_without_the_key),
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
    return Case(section, title, lambda _: Story(title, tell))


CASES = [case(*story) for story in STORIES]
