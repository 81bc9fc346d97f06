"""Three members and spare hosts, with their applications and clients. Only the set-up here relies on raftd's views."""
import contextlib
import hashlib
import pathlib
import re
import shutil
import threading
import time
from collections.abc import Callable, Iterator

import cluster_page
import installer
import observer
from hosts import Host, Hosts, on_each, sh, wait_until
from planned import clients
from planned.alarms import Alarms
from planned.kinds import DOCUMENTS, SECRET, Job, Kind, write

TICK_S = 0.1
USERS = {"patroni": "/service/", "lavinmq": "lavinmq/", "queue": "queue"}
RAFTD = "raftd-api.socket raftd"


def open_api_port(host: Host) -> None:
    """As docs/api.md says, for a local client with one endpoint, and for clients on other hosts."""
    digest = hashlib.sha256(SECRET.encode()).hexdigest()
    host.run("install", "-m", "0640", "-g", "raftd", "/dev/null", "/etc/raftd/users")
    write(host, {"/etc/raftd/users": "".join(f"{name} sha256:{digest} {prefix}\n" for name, prefix in USERS.items()),
                 "raftd-api.socket.d/own.conf": f"[Socket]\nListenStream={host.address}:2379\n"})
    host.edit(("#listen = 127.0.0.1:2379", f"listen = {host.address}:2379\nhttps = no"), ("#users = ", "users = "))


def as_new_node(host: Host) -> str:
    """The arguments of `add-server` that name this host."""
    return f"{host.id()} {host.address}:7400"


def form_without_tls(hosts: Hosts) -> None:
    """Follows the installed manual. Without TLS, `add-server` needs no certificate from elsewhere."""
    blocks = cluster_page.BLOCK.findall((hosts[0].root / DOCUMENTS / "cluster.md").read_text())
    text = next(text for _, _, text in blocks if "raftctl bootstrap" in text)
    for number, command in re.findall(r"^web(\d)# (.*)$", text, re.M):
        hosts[int(number) - 1].shell(command)
    for spare in hosts[3:]:
        cluster_page.open_without_tls(spare)


class Cluster:
    def __init__(self, hosts: Hosts, kinds: list[Kind], form: Callable[[Hosts], None]) -> None:
        self.form = form  # makes a cluster of the first three hosts
        self.hosts, self.members, self.spares = hosts, hosts[:3], hosts[3:]
        self.kinds = {kind.name: kind for kind in kinds}
        self.shared = hosts[0].shared
        self.boots = dict.fromkeys(hosts, 0)  # that are complete
        self.off: set[Host] = set()           # the firmware leaves these alone
        self.alarms = Alarms()
        self.ends = threading.Event()
        self.crashes: list[BaseException] = []  # of the threads

    def survivors(self) -> Hosts:
        return [host for host in self.members if host not in self.off]

    def power_on(self, hosts: Hosts) -> None:
        on_each(hosts, Host.boot)
        self.off.difference_update(hosts)

    def units(self, host: Host, only_of_members: bool = False) -> str:
        return " ".join(kind.unit for kind in self.kinds.values()
                        if host in kind.hosts and (kind.needs_its_member or not only_of_members))

    def install(self, host: Host) -> None:
        installer.install(host)
        open_api_port(host)
        if names := [kind.unit.removesuffix(".service") for kind in self.kinds.values() if kind.follows_leader]:
            host.list_applications(*names)
        for kind in self.kinds.values():
            if host in kind.hosts:
                kind.install(host)
        host.shell("systemctl daemon-reload; systemctl enable --now raftd-api.socket")

    def set_up(self) -> None:
        self.shared.chmod(0o777)
        (self.shared / "twice").touch()
        (self.shared / "twice").chmod(0o666)
        shutil.copy(pathlib.Path(__file__).with_name("server.py"), self.shared)
        sh("ip", "-n", self.hosts[0].namespace, "address", "replace", "10.0.0.254/24", "dev", "raftd-test")
        on_each(self.hosts, self.install)
        self.form(self.hosts)
        for host in self.spares:
            host.run("systemctl", "start", "raftd")
        on_each([x for x in self.members if self.units(x)],
                lambda host: host.shell(f"systemctl enable --now {self.units(host)}"))

    # ---- Threads ----

    def repeat(self, work: Callable[[], None], network: str) -> None:
        try:
            observer.enter_network(network)
            while not self.ends.wait(TICK_S):
                work()
        except Exception as error:
            self.crashes.append(error)

    def firmware(self, host: Host) -> Callable[[], None]:
        def boot_if_down() -> None:
            if host not in self.off and host.process and host.process.poll() is not None:
                host.end()
                host.boot()
                self.boots[host] += 1
        return boot_if_down

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        self.set_up()
        works = [client for kind in self.kinds.values() for client in kind.clients()]
        works += [clients.scraper(self.hosts), clients.api_user(self.members), *map(self.firmware, self.hosts)]
        works += self.alarms.clients(self.hosts)
        network = f"/run/netns/{self.hosts[0].namespace}"
        threads = [threading.Thread(target=self.repeat, args=(work, network), daemon=True) for work in works]
        for thread in threads:
            thread.start()
        try:
            self.await_standbys()
            yield
        finally:
            self.ends.set()
            for thread in threads:
                thread.join(120)

    # ---- Waiting ----

    def silent(self, since: float) -> list[str]:
        assert not self.crashes, f"a thread of the test has failed: {self.crashes!r}"
        return [name for name, kind in self.kinds.items() if kind.record.sent < since]

    def await_service(self, seconds: float = 40) -> None:
        """Each application confirms a new request."""
        since = time.monotonic()
        try:
            wait_until(lambda: not self.silent(since), seconds, "all applications answer")
        except AssertionError as error:
            raise AssertionError(f"no answer from {self.silent(since)}") from error

    def await_no_alarm(self) -> None:
        """No member lists a critical problem."""
        since = time.monotonic()
        try:
            wait_until(lambda: self.alarms.are_over(self.members, since), 15, "nothing is critical")
        except AssertionError as error:
            left = {host: [x.summary for x in look.critical] for host, look in self.alarms.last.items()}
            raise AssertionError(f"critical problems are left: {left}") from error

    def await_standbys(self) -> None:
        self.await_service()
        for kind in self.kinds.values():
            hosts = [host for host in self.members if host in kind.hosts]
            wait_until(lambda: kind.has_standbys(hosts), 40, f"{kind.name} has its standbys")
        cluster_page.await_health(self.members[0])

    def roles(self) -> dict[Host, str]:
        """The members, as the leader knows them."""
        def ask() -> dict[Host, str]:
            for host in (x for x in self.hosts if x not in self.off and x.init):
                status = host.ctl("status", check=False) or {}
                if status.get("state") == "leader":
                    roles = {member["id"]: member["role"] for member in status["members"]}
                    return {x: roles[x.id()] for x in self.hosts if x.id() in roles}
            return {}
        return wait_until(ask, 30, "a member leads")

    def has_unsteady_voter(self) -> bool:
        """No step undoes that, and a later `maintain` would wait for the voter. So the next round needs new hosts."""
        problems = self.members[0].ctl("status").get("problems", [])
        return any(problem["code"] == "voter_unsteady" for problem in problems)

    # ---- Back to three voters ----

    def empty(self, host: Host) -> None:
        """A host that is no member gets an empty raftd, as docs/cluster.md says."""
        host.shell(f"systemctl stop {self.units(host, only_of_members=True)}; systemctl stop {RAFTD}\n"
                   f"raftctl reset --force; systemctl enable --now {RAFTD}")

    def mend_members(self) -> bool:
        """Returns whether there was nothing to do. An interrupted change may go on meanwhile, so a command can fail."""
        roles = self.roles()
        helper = next(host for host in self.members if roles.get(host) == "voter")
        for host in self.members:
            if host not in roles:
                self.empty(host)
                helper.ctl("add-server", *as_new_node(host).split(), check=False)
            elif roles[host] != "voter":
                helper.ctl("promote", host.id(), check=False)
        for host in {*self.spares} & {*roles}:
            helper.ctl("remove-server", host.id(), check=False)
        return roles == dict.fromkeys(self.members, "voter")

    def end_work(self) -> None:
        """What an operator does after a command that has failed."""
        on_each([*self.roles()], lambda host: host.shell("raftctl resume store || true; raftctl undrain || true"))

    def repair_standbys(self) -> None:
        """Restarts each waiting instance that has failed, as `status` advises. Otherwise raftd would not move a working
        application to that host in a later round."""
        for application in self.members[0].ctl("status").get("applications", []):
            failed = (application.get("record") or {}).get("failed_standbys", [])
            for host in (x for x in self.members if x.id() in failed):
                host.run("systemctl", "restart", application["name"])

    def restore(self) -> None:
        """Undoes all that steps can leave."""
        wait_until(self.mend_members, 60, "the first three hosts are the voters")
        for host in self.spares:
            if host.show("ActiveState", Job.unit) == "active":
                self.empty(host)
        on_each([x for x in self.members if self.units(x)],
                lambda host: host.shell(f"raftctl undrain || true; systemctl start {self.units(host)}"))
        self.await_standbys()
        self.repair_standbys()
        self.await_standbys()
        self.await_no_alarm()
