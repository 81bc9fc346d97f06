"""Each section of docs/recovery.md, crossed with what has happened to Patroni and LavinMQ. Each cell has new hosts.

web1 leads both applications first. Then web3 does, and web2 is its synchronous standby. So each confirmed row and
message is on two hosts, and none may be lost with one host."""
import itertools
import shutil
from collections.abc import Callable
from typing import NamedTuple

import databases
import lavinmq
from hosts import Host, Hosts, on_each, wait_until
from planned import kinds, recovery
from planned.campaigns import Case, bring
from planned.cluster import Cluster
from planned.reader import DATA, reader_of
from planned.rounds import Result, Trial
from recovery_page import without

LOST = {"none lost": None, "leader lost": 3, "standby lost": 2}  # the number of that host
PORTS = (5432, 5679)  # of the replication
MISSED = 10  # rows and messages


class Facts(NamedTuple):
    lost: int | None
    has_changed: bool  # the leader, since the data with which raftd goes on
    lags: bool         # web1


class SynchronousPatroni(kinds.Patroni):
    """It has a namespace of its own, which only the environment of its unit names."""
    SETTINGS = {**databases.SETTINGS, "synchronous_mode": True}
    NAMESPACE = "/service/own"  # below the prefix of its user
    view = f"raftctl get {NAMESPACE}/test/leader"

    def install(self, host: Host) -> None:
        """Debian's unit reads this file."""
        super().install(host)
        kinds.write(host, {"/etc/patroni_env.conf": f"PATRONI_NAMESPACE={self.NAMESPACE}\n"})

    def configuration(self, host: Host) -> dict[str, object]:
        """At first, only web3 can be the synchronous standby. Only web1 can make the database."""
        text = super().configuration(host)
        text["tags"] = {"nosync": host.number != 3}
        return {key: value for key, value in text.items() if key != "bootstrap" or host.number == 1}

    def await_standby(self, host: Host) -> None:
        key = f"{self.NAMESPACE}/test/sync"
        wait_until(lambda: host.name in host.run("raftctl", "get", key, check=False).partition("sync_standby")[2], 40,
                   f"{host} is the synchronous standby")


def applications(hosts: Hosts) -> list[kinds.Kind]:
    return [kinds.Broker(hosts), SynchronousPatroni(hosts)]


# ---- Before the loss ----

def move_broker(cluster: Cluster, host: Host) -> None:
    bring(cluster, "lavinmq", host, lambda old: old.run("systemctl", "restart", "lavinmq"))


def change_leader(cluster: Cluster) -> None:
    _, web2, web3 = cluster.members
    patroni = cluster.kinds["patroni"]
    assert isinstance(patroni, SynchronousPatroni)
    patroni.await_standby(web3)
    recovery.make_primary(cluster, web3)
    web2.shell("sed -i 's/\"nosync\": true/\"nosync\": false/' /etc/patroni/config.yml; systemctl reload patroni")
    move_broker(cluster, web3)
    patroni.await_standby(web2)


def await_writes(cluster: Cluster) -> None:
    before = {kind: len(kind.record.rows) for kind in cluster.kinds.values()}
    wait_until(lambda: all(len(kind.record.rows) >= count + MISSED for kind, count in before.items()), 60,
               "both applications confirm further writes")


def let_lag(cluster: Cluster) -> None:
    """web1 can replicate again after a boot, or when the page has stopped its Patroni."""
    web1 = cluster.members[0]
    rules = [f"ip rule %s ipproto tcp dport {port} prohibit" for port in PORTS]
    web1.unit("patroni.service.d/lag.conf",
              "[Service]\n" + "".join(f"ExecStopPost=-+{rule % 'del'}\n" for rule in rules))
    web1.shell(f"systemctl stop lavinmq; {'; '.join(rule % 'add' for rule in rules)}; systemctl start lavinmq")
    cluster.members[2].run("pkill", "-f", f"^postgres: .*walsender .* {web1.address}")


def prepare(cluster: Cluster, facts: Facts, save: Callable[[Cluster], None]) -> None:
    """`save` keeps the data with which raftd will go on."""
    move_broker(cluster, cluster.members[0])
    for step in (save, change_leader) if facts.has_changed else (change_leader, save):
        step(cluster)
    cluster.await_standbys()
    if facts.lags:
        let_lag(cluster)
    await_writes(cluster)


# ---- The sections. Each gets the host that is lost, if there is one ----

def rebuild(cluster: Cluster, lost: Hosts) -> None:
    """The host returns with an empty disk for raftd and the applications. The others go on meanwhile."""
    host, = lost
    recovery.cut_power(cluster, lost)
    for path in (DATA, "/var/lib/postgresql/patroni"):
        shutil.rmtree(host.root / path[1:])
    (host.root / kinds.Broker.DATA[1:] / lavinmq.MESSAGES).unlink()
    cluster.members[0].shell("".join(f"ip rule del ipproto tcp dport {port} prohibit || true;" for port in PORTS))
    cluster.await_service(60)
    cluster.power_on(lost)
    reader_of(cluster).rebuild(host, cluster.members[0])


def save_from_memory(cluster: Cluster, lost: Hosts) -> None:
    recovery.cut_power(cluster, lost)
    on_each(cluster.survivors(), recovery.delete_files)
    wait_until(lambda: "files_lost" in str(cluster.members[0].ctl("status")), 30, "raftd notices the loss")
    reader = reader_of(cluster)
    reader.back_up_from_memory()
    reader.restore()


def lose_quorum(cluster: Cluster, lost: Hosts) -> None:
    """Only web1 has raftd's data, which lacks the writes since its copy."""
    web1, *others = cluster.members
    recovery.pause_raftd(web1)
    recovery.cut_power(cluster, lost)
    on_each([host for host in others if host not in lost], recovery.lose_data)
    recovery.put_copy_back(web1)
    web1.shell("systemctl kill -s KILL raftd")
    reader = reader_of(cluster)
    reader.recover("Quorum lost for good", edit=lambda block: without(block, 2).replace("on web3", "on web2, web3"))
    for host in cluster.survivors()[1:]:
        reader.rebuild(host, web1)
    reader.start_applications()


def second_cluster(keeps_new: bool) -> Callable[[Cluster, Hosts], None]:
    """The host has lost only raftd's data, and founds the second cluster."""
    def follow(cluster: Cluster, lost: Hosts) -> None:
        recovery.found_second_cluster(cluster, *lost)
        reader_of(cluster).keep_cluster(lost if keeps_new else [x for x in cluster.members if x not in lost])
    return follow


def after_loss(follow: Callable[[Cluster], None]) -> Callable[[Cluster, Hosts], None]:
    def lose_and_follow(cluster: Cluster, lost: Hosts) -> None:
        recovery.cut_power(cluster, lost)
        follow(cluster)
    return lose_and_follow


def copy_on(count: int) -> Callable[[Cluster], None]:
    return lambda cluster: on_each(cluster.members[:count], recovery.copy_data)


class Section(NamedTuple):
    title: str
    follow: Callable[[Cluster, Hosts], None]
    save: Callable[[Cluster], None] | None = None  # None: raftd goes on with its present data, or with none
    needs_loss: bool = False


SECTIONS = [
    Section("Rebuilding a node", rebuild, needs_loss=True),
    Section("Lost or damaged files", save_from_memory),
    Section("Quorum lost for good", lose_quorum, copy_on(1)),
    Section("Two clusters, the earlier one stays", second_cluster(False), needs_loss=True),
    Section("Two clusters, the new one stays", second_cluster(True), needs_loss=True),
    Section("All members went back to snapshots", after_loss(recovery.go_back_to_copies), copy_on(3)),
    Section("All nodes have new addresses", after_loss(lambda x: recovery.move_to_network(x, "10.0.0.", "10.0.1."))),
    Section("Restore from a backup", after_loss(lambda x: reader_of(x).restore()), recovery.make_backups),
]


def observe(cluster: Cluster, section: Section, facts: Facts, result: Result) -> None:
    prepare(cluster, facts, section.save or (lambda _: None))
    for kind in cluster.kinds.values():
        kind.record.begin()
    with result.under(3):
        section.follow(cluster, [host for host in cluster.members if host.number == facts.lost])
        cluster.await_service(60)
        losses = {name: len(kind.lost()) for name, kind in cluster.kinds.items()}
        pause_s = max(kind.record.gap_s for kind in cluster.kinds.values())
        result.details = [f"lost rows: {losses}; the longest pause: {pause_s:.0f} s"]
        result.add(1, (f"{name}: {count} confirmed rows are lost" for name, count in losses.items() if count))
    with result.under(4):
        assert result.details, "the applications do not answer"
        for kind in cluster.kinds.values():
            wait_until(lambda: kind.has_standbys(cluster.survivors()), 60, f"{kind.name} has its standbys")


def case(section: Section, column: str, has_changed: bool, lags: bool) -> Case:
    facts = Facts(LOST[column], has_changed, lags)
    row = section.title + ", new leader" * has_changed + ", a replica lags" * lags
    trial = Trial(row, lambda cluster, result: observe(cluster, section, facts, result), is_last=True)
    return Case(row, column, lambda _: trial)


CASES = [case(section, column, has_changed, lags)
         for section, has_changed, lags, column in itertools.product(SECTIONS, (False, True), (False, True), LOST)
         if (section.save or not has_changed) and (LOST[column] or not section.needs_loss)]
