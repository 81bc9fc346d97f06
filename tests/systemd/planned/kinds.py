"""The kinds of applications: how each is set up, and how it is observed. The set-up follows the manual and the examples
of the package under test, so the previous release gets its own advice."""
import json
import pathlib
import re
import shutil

import databases
import lavinmq
import units
from applications import leader_app
from harness import ROOT, SLOWDOWN
from hosts import Host, Hosts
from planned import clients
from planned.clients import Client, Writer, to_server
from planned.record import Record
from stories import ENABLED

SERVER = "/usr/bin/python3 /shared/server.py"
DOCUMENTS = "usr/share/doc/raftd"
SECRET = "only-for-this-test"


def write(host: Host, files: dict[str, str]) -> None:
    """A relative name is that of a unit or a drop-in."""
    for name, text in files.items():
        path = host.root / pathlib.Path("/etc/systemd/system", name).relative_to("/")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)


def etcd_page(host: Host) -> str:
    return (host.root / DOCUMENTS / "etcd.md").read_text()


def follow_page(host: Host, application: str) -> None:
    """Runs the commands that write the application's drop-in."""
    for block in re.findall(r"^```sh\n(.*?)^```$", etcd_page(host), re.M | re.S):
        if f"/{application}.service.d" in block:
            host.shell(block)


class Kind:
    name: str
    unit: str
    view = ""             # a command that prints where raftd sees the application
    queue = ""            # the prefix of its keys, of which each host has one
    needs_its_member = True
    follows_leader = False  # so [cluster] applications lists the name of its unit

    def __init__(self, hosts: Hosts) -> None:
        self.hosts = hosts
        self.record = Record()

    def install(self, host: Host) -> None:
        raise NotImplementedError

    def clients(self) -> list[Client]:
        raise NotImplementedError

    def has_standbys(self, hosts: Hosts) -> bool:
        """Could each of these hosts take over?"""
        if self.queue:
            return len((hosts[0].ctl("list", self.queue, check=False) or {}).get("kvs", [])) == len(hosts)
        return all(host.show("ActiveState", self.unit) == "active" for host in hosts)

    def lost(self) -> set[int]:
        """The confirmed rows that the application no longer has."""
        return set()

    def place(self) -> Host:
        return next(host for host in self.hosts if host.name == self.record.host)

    def shown(self) -> str:
        """What the view has to contain."""
        return self.record.host


class Server(Kind):
    """Its program is server.py."""
    port: int


class Store(Server):
    """A container has no block device, so a directory that the hosts share is the disk."""
    name, unit, view, queue = "store", "raftd-lock@store", "raftctl holder store | cut -f1", "store/"
    port, MOUNT = 7001, "/srv/store"

    def install(self, host: Host) -> None:
        (host.shared / "disk").mkdir(exist_ok=True)
        units.write_file(host, self.name, f"address = {units.ADDRESS}/24\nvalue = {host}\n"
                                          "unit = srv-store.mount\nunit = store.service\n"
                                          f"check = bash -c ': </dev/tcp/127.0.0.1/{self.port}'\n")
        write(host, {"srv-store.mount": f"[Mount]\nWhat=/shared/disk\nWhere={self.MOUNT}\nOptions=bind\n",
                     "store.service": f"[Service]\nExecStart={SERVER} store {self.port}\n"})

    def clients(self) -> list[Client]:
        return [Writer(self.record, to_server(units.ADDRESS, self.port)),
                clients.one_host_has(self.record, self.hosts, "mountinfo", f" {self.MOUNT} "),
                clients.one_host_has(self.record, self.hosts, "net/fib_trie", f" {units.ADDRESS}\n")]

    def lost(self) -> set[int]:
        return {*self.record.rows} - {*map(int, (self.hosts[0].shared / "disk/rows").read_text().split())}


class Exec(Server):
    name, unit, view = "exec", "leader-app.service", "raftctl leader"
    port, follows_leader = 7002, True

    def install(self, host: Host) -> None:
        write(host, {self.unit: leader_app(host, f"{SERVER} exec {self.port}")})

    def clients(self) -> list[Client]:
        return [Writer(self.record, to_server(host.address, self.port)) for host in self.hosts]

    def shown(self) -> str:
        return f"{self.place().address}:7400"


class Sidecar(Exec):
    name, unit = "sidecar", "sidecar.service"
    port = 7003

    def install(self, host: Host) -> None:
        write(host, {self.unit: "[Unit]\nStartLimitIntervalSec=0\n[Service]\nRestart=always\nRestartSec=1\n"
                                "Environment=RAFTD_APPLICATION=%N\n"
                                f"User=nobody\nExecStart={SERVER} sidecar {self.port}\n{ENABLED}"})

    def has_standbys(self, hosts: Hosts) -> bool:
        """The unit is active before the program has announced itself."""
        return all(host.run("ss", "-Hltn", f"sport = {self.port}") for host in hosts)


class Job(Kind):
    name, unit, view = "job", "job.timer", "raftctl once job"
    PERIOD_S = 5
    SCRIPT = f"""exec 9>>/shared/job.lock
        flock -n 9 || echo "job on $(hostname)" >>/shared/twice
        run="$(hostname) $(($1 / {PERIOD_S}))"
        echo "begins $run" >>/shared/job.log; sleep 1; echo "ends $run" >>/shared/job.log\n"""

    def install(self, host: Host) -> None:
        command = f"raftctl once job --every {self.PERIOD_S}s -- sh /usr/local/bin/job $$(date +%%s)"
        write(host, {"/usr/local/bin/job": self.SCRIPT,
                     "job.service": f"[Unit]\nStartLimitIntervalSec=0\n[Service]\nExecStart=sh -c 'exec {command}'\n",
                     self.unit: f"[Timer]\nOnCalendar=*:*:0/{self.PERIOD_S}\nAccuracySec=10ms\n{ENABLED}"})

    def clients(self) -> list[Client]:
        return [clients.job_runs(self.record, self.hosts[0].shared / "job.log")]


class Broker(Kind):
    name, unit, view, queue = "lavinmq", "lavinmq.service", "raftctl holder lavinmq/leader", "lavinmq/leader/"
    DATA = "/var/lib/lavinmq"
    CLOSE_S = 3  # LavinMQ closes its clients and queues before it resigns

    def install(self, host: Host) -> None:
        shutil.copy(ROOT / "tests/lib/lavinmq.py", host.shared)
        order = "After=raftd.service" if "**Add `After=raftd.service`**" in etcd_page(host) else ""
        arguments = f"{host.number} {host.address}:5679 lavinmq:{SECRET}@127.0.0.1:2379 {host.number}"
        host.edit(("#lease_cgroup = ", "lease_cgroup = "))
        write(host, {"raftd.service.d/lavinmq.conf": f"[Service]\nWatchdogSec={3 * SLOWDOWN:g}\n",
                     "/etc/lavinmq/lavinmq.ini": f"[clustering]\nadvertised_uri = tcp://{host.address}:5679\n",
                     self.unit: f"[Unit]\n{order}\nStartLimitIntervalSec=0\n[Service]\nRestart=always\nRestartSec=1\n"
                                f"ExecStart=/usr/bin/python3 /shared/lavinmq.py {arguments}\nStandardError=journal\n"
                                f"ExecStop=sleep {self.CLOSE_S}\nEnvironment=LAVINMQ_DATADIR={self.DATA}\n"
                                f"StandardOutput=append:/shared/lavinmq-{host}.log\n{ENABLED}"})
        if not (host.root / self.DATA[1:] / ".clustering_id").exists():  # its time tells the age of the data
            write(host, {f"{self.DATA}/.clustering_id": str(host.number)})
        follow_page(host, "lavinmq")

    def clients(self) -> list[Client]:
        return [clients.broker_events(self.record, host) for host in self.hosts]

    def has_standbys(self, hosts: Hosts) -> bool:
        return super().has_standbys(hosts) and self.record.followers == len(hosts) - 1

    def lost(self) -> set[int]:
        confirmed = {*self.record.rows}
        return confirmed - {*map(int, (self.place().root / self.DATA[1:] / lavinmq.MESSAGES).read_text().split())}

    def shown(self) -> str:
        return f"tcp://{self.place().address}:5679"


class Patroni(Kind):
    name, unit, view = "patroni", "patroni.service", f"raftctl get {databases.LEADER_KEY}"
    needs_its_member = False
    SETTINGS = databases.SETTINGS
    SCHEMA = """create table rows (n bigint);
        create function put(n bigint) returns text language plpgsql as 'begin
            if pg_is_in_recovery() then return null; end if;
            insert into rows values (n); return pg_postmaster_start_time(); end';"""

    def configuration(self, host: Host) -> dict[str, object]:
        return {
            "scope": "test", "name": host.name, "watchdog": {"mode": "off"},
            "etcd3": {"hosts": [f"10.0.0.{n}:2379" for n in (1, 2, 3)], "username": "patroni", "password": SECRET},
            "restapi": {"listen": "0.0.0.0:8008", "connect_address": f"{host.address}:8008"},
            "bootstrap": {"dcs": self.SETTINGS, "initdb": ["no-sync", {"locale": "C"}, {"wal-segsize": "1"}],
                          "post_init": "psql -f /etc/patroni/schema.sql -d"},
            "postgresql": {
                "listen": "0.0.0.0:5432", "connect_address": f"{host.address}:5432", "use_pg_rewind": True,
                "data_dir": "/var/lib/postgresql/patroni", "basebackup": ["no-sync", {"checkpoint": "fast"}],
                "bin_dir": f"/{next(host.root.glob('usr/lib/postgresql/*/bin')).relative_to(host.root)}",
                "pg_hba": [f"host {database} all all trust" for database in ("all", "replication")],
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}}}}

    def install(self, host: Host) -> None:
        write(host, {"/etc/patroni/config.yml": json.dumps(self.configuration(host)),
                     "/etc/patroni/schema.sql": self.SCHEMA})
        follow_page(host, "patroni")

    def clients(self) -> list[Client]:
        return [Writer(self.record, clients.ToPostgresql(host)) for host in self.hosts]

    def sql(self, text: str, check: bool = True) -> list[str]:
        return self.place().run("psql", "-h", "127.0.0.1", "-U", "postgres", "-XAtc", text, check=check).split()

    def has_standbys(self, hosts: Hosts) -> bool:
        return self.sql("select state from pg_stat_replication", check=False) == ["streaming"] * (len(hosts) - 1)

    def lost(self) -> set[int]:
        return {*self.record.rows} - {*map(int, self.sql("select n from rows"))}


SERVERS: dict[str, type[Server]] = {kind.name: kind for kind in (Store, Exec, Sidecar)}


def without_patroni(hosts: Hosts) -> list[Kind]:
    """A fourth host is a member only for a while, so it has no copy of replicated data."""
    return [Store(hosts), Exec(hosts), Sidecar(hosts), Job(hosts), Broker(hosts[:3])]


def all_kinds(hosts: Hosts) -> list[Kind]:
    return [*without_patroni(hosts), Patroni(hosts[:3])]
