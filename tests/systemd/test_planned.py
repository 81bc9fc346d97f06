"""Planned work on hosts with systemd, beside all kinds of applications.

A cluster of three is formed by the manual, and its /metrics are scraped. It carries a service with a mount and an
address under raftd-lock@, `raftctl exec`, a sidecar of the leader, a job of `raftctl once`, the stand-in for LavinMQ,
and Debian's Patroni. The clients of these applications and the kernel give the verdict. A failure names the rules that
were violated:

  1  Two instances never run, and nothing confirmed is lost.
  2  An application that need not move sees no error. Another one moves at most once for each member that goes.
  3  The command ends, or says what it waits for. If nothing is in its way, it succeeds.
  4  Afterwards the views agree with the clients, and the cluster becomes healthy again. A planned step that succeeds
     raises no critical problem.
  5  If a service has not answered for 15 s after a fault that raftd can see, each member lists a critical problem that
     names it, or that says that the member has no leader. No critical problem outlives its cause by 15 s.

Each round prints the number of moves and the longest pause of each application that has moved. `-rP` shows that."""
import contextlib
import re
from collections.abc import Callable
from typing import NamedTuple

import images
import pytest
from harness import SEED
from hosts import Hosts
from planned import campaigns, crossing, kinds, reader, recovery, rounds, services, truth, upgrade
from planned.cluster import Cluster, form_without_tls

WITH_PATRONI = ["systemd-sysv", "dbus", "iproute2", "procps", "postgresql", "patroni", "python3-etcd",
                "openssh-client", "openssh-server"]

pytestmark = pytest.mark.time_limit(1800)


class Stage(NamedTuple):
    """The hosts of a round, and what runs on them."""
    hosts: int = 3
    kinds_on: Callable[[Hosts], list[kinds.Kind]] = kinds.all_kinds
    form: Callable[[Hosts], None] = form_without_tls
    has_patroni: bool = True
    previous: bool = False

    @contextlib.contextmanager
    def running(self):
        with images.booted(self.hosts, WITH_PATRONI if self.has_patroni else images.IN_HOSTS, self.previous) as hosts:
            cluster = Cluster(hosts, self.kinds_on(hosts), self.form)
            with cluster.running():
                yield cluster


def save_journals(cluster, name, seconds):
    for host in (x for x in cluster.hosts if x.init):
        text = host.run("journalctl", "-o", "short-precise", "--since", f"-{seconds + 10:.0f}s", check=False)
        (host.root.parent / re.sub(r"\W+", "-", f"{name} {host}")).write_text(text)


@pytest.fixture
def play(reused):
    """Plays a round on the cluster of the previous one, if that has the same stage and is still of use."""
    def play(stage, case):
        cluster = reused.get(stage, stage.running)
        round_ = case.prepare(cluster)
        result = rounds.play(cluster, round_)
        print(f"{round_}: {result}")
        if result.violations:
            save_journals(cluster, case, result.seconds)
            pytest.fail(f"{round_}: {result}", pytrace=False)
        if not result.is_restored:
            reused.close()
    return play


def each(cases):
    return pytest.mark.parametrize("case", list(cases), ids=str)


@each(campaigns.core())
def test_core(play, case):
    """A few cells of the matrix, without Patroni."""
    play(Stage(kinds_on=kinds.without_patroni, has_patroni=False), case)


@pytest.mark.soak
@each(campaigns.matrix())
def test_matrix(play, case):
    """Each planned step on the leader, on the holder, and on the member that is neither. The holder has the lock, and
    leads LavinMQ and Patroni. Further rows stop, kill, freeze and break the service under the lock, `exec` and the
    sidecar. Others have trouble beside a step, such as a slow stop, a broken link or a busy mount."""
    play(Stage(hosts=4), case)


@pytest.mark.soak
@each(campaigns.operator(SEED, 30))
def test_operator(play, case):
    """Random steps, often two at once, and some interrupted. The trouble beside them is a slow start, a busy mount, a
    dead voter, a maintenance by hand or a broken upgrade. The seed gives the steps, but not their timing."""
    play(Stage(hosts=4), case)


@pytest.mark.soak
@pytest.mark.parametrize("databases", [2, 3])
def test_reboots_with_patroni(play, databases):
    """Patroni is alone, because the waits for other applications could hide a loss."""
    play(Stage(kinds_on=lambda hosts: [kinds.Patroni(hosts[:databases])]), campaigns.ROLLING_REBOOT)


@pytest.mark.soak
def test_upgrade_and_way_back(play):
    for package in (images.package(), images.previous_package()):
        play(Stage(previous=True), upgrade.to(package))


def kinds_on_members(hosts):
    return kinds.all_kinds(hosts[:3])


@pytest.mark.soak
@each(recovery.CASES)
def test_recovery(play, case):
    """The steps of docs/recovery.md, as they are written, each after the loss that it is for. The cluster has TLS, and
    a client keeps using raftd-api.socket. Patroni's primary changes after the backup, and before the quorum is lost.
    Rule 2 holds only for backups."""
    play(Stage(recovery.HOSTS, kinds_on_members, reader.form), case)


@pytest.mark.soak
@each(crossing.CASES)
def test_crossing(play, case):
    """Crosses each section of docs/recovery.md with three facts: which host is lost, whether the leader of Patroni and
    LavinMQ has changed since raftd's data, and whether a replica lags. The environment of Patroni's unit sets a
    namespace."""
    play(Stage(kinds_on=crossing.applications, form=reader.form), case)


@pytest.mark.soak
@each(truth.CASES)
def test_truth(play, case):
    """Other services: `exec --name --check`, a named sidecar, a lock with a unit and a check, and a listed lock of an
    etcd client. They get each trouble on one, two and all hosts, beside two healthy services. Each member's list of
    problems is polled all the time."""
    play(Stage(kinds_on=services.all_services, has_patroni=False), case)
