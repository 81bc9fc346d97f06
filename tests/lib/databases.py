"""Debian's PostgreSQL under Debian's Patroni, on loopback. If the tests run as root, both run as `nobody`."""
import contextlib
import fcntl
import json
import os
import pathlib
import secrets
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Callable, Iterator

from gateway import FAILURES, Client, Json
from harness import SLOWDOWN, Found, free_address, free_ports, wait_until
from nobody import as_nobody

LEADER_KEY = "/service/test/leader"
SECONDS = 180  # for any step
POLL_S = 0.5  # each question starts a program or keeps Patroni busy
SETTINGS = {"ttl": 20, "loop_wait": 2, "retry_timeout": 9,  # Patroni 4 accepts no shorter ttl
            "postgresql": {"parameters": {"fsync": "off", "shared_buffers": "8MB", "autovacuum": "off"}}}


def programs() -> pathlib.Path:
    """The directory of the newest PostgreSQL."""
    return max(pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb")).parent


def oldest_python() -> pathlib.Path:
    """Returns Python 3.9 with PyYAML, as RHEL 9 has it. micromamba installs conda-forge's build once."""
    prefix = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "raftd/python-3.9")
    prefix.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{prefix}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (prefix / "complete").exists():
            assert shutil.which("micromamba"), "this test needs micromamba, which installs Python 3.9"
            shutil.rmtree(prefix, ignore_errors=True)
            subprocess.run(["micromamba", "create", "--yes", "--quiet", "--prefix", prefix, "--override-channels",
                            "--channel", "conda-forge", "python=3.9", "pyyaml"], check=True, timeout=600)
            (prefix / "complete").touch()
    return prefix / "bin/python3.9"


def eventually(predicate: Callable[[], Found | None], what: str) -> Found:
    return wait_until(predicate, SECONDS, what, POLL_S)


class Database:
    """One Patroni with its PostgreSQL."""

    def __init__(self, group: "Databases", name: str, rest_port: int, sql_port: int) -> None:
        self.group, self.name = group, name
        self.rest, self.sql_address = f"{group.address}:{rest_port}", f"{group.address}:{sql_port}"
        self.data, self.conf, self.log = (group.dir / f"{name}{suffix}" for suffix in ("", ".yml", ".log"))
        self.process: subprocess.Popen[bytes] | None = None

    def configuration(self) -> Json:
        users = {"superuser": "postgres", "replication": "replicator"}
        return {
            "scope": "test", "name": self.name, "etcd3": self.group.etcd3, "watchdog": {"mode": "off"},
            "restapi": {"listen": self.rest, "connect_address": self.rest,
                        "authentication": {"username": "test", "password": self.group.password}},
            "bootstrap": {"dcs": SETTINGS, "initdb": ["no-sync", {"locale": "C"}, {"wal-segsize": "1"}]},
            "postgresql": {
                "listen": self.sql_address, "connect_address": self.sql_address, "data_dir": str(self.data),
                "bin_dir": str(programs()), "pgpass": f"{self.data}.pgpass",
                "basebackup": ["no-sync", {"checkpoint": "fast"}], "parameters": {"unix_socket_directories": ""},
                "pg_hba": [f"host {database} all 127.0.0.0/8 md5" for database in ("all", "replication")],
                "authentication": {role: {"username": user, "password": self.group.password}
                                   for role, user in users.items()}}}

    def start(self) -> None:
        """If the tests are killed, Patroni gets SIGTERM and stops its PostgreSQL."""
        self.conf.write_text(json.dumps(self.configuration()))
        self.conf.chmod(0o644)
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([*self.group.as_user, "setpriv", "--pdeathsig", "TERM", "patroni",
                                             self.conf], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            cwd=self.group.dir, env=self.group.env)

    def end_patroni(self, number: int) -> None:
        if self.process:
            self.process.send_signal(number)
            self.process.wait(SECONDS * SLOWDOWN)
            self.process = None

    def kill(self) -> None:
        """Kill Patroni, then PostgreSQL. SIGQUIT ends PostgreSQL like a crash, but frees its shared memory."""
        self.end_patroni(signal.SIGKILL)
        pid_file = self.data / "postmaster.pid"
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            os.kill(abs(int(pid_file.read_text().split()[0])), signal.SIGQUIT)  # negative during initdb
            wait_until(lambda: not pid_file.exists(), SECONDS, f"the PostgreSQL of {self.name} ends")

    def get(self, path: str) -> Json:
        """Ask Patroni. Empty unless the status is 200."""
        assert self.process and self.process.poll() is None, f"the Patroni of {self.name} has ended"
        with contextlib.suppress(*FAILURES), Client(self.rest) as client:
            answer = client.call(path, method="GET")
            if answer.status == 200:
                return dict(answer.obj)
        return {}

    def sql(self, statement: str) -> str:
        """What psql prints. Empty after an error."""
        return subprocess.run([programs() / "psql", "-XAtc", statement, f"postgresql://postgres@{self.sql_address}"],
                              env={"PGPASSWORD": self.group.password}, capture_output=True, text=True,
                              timeout=SECONDS * SLOWDOWN, check=False).stdout.strip()

    def patronictl(self, *words: str) -> None:
        subprocess.run(["patronictl", "-c", self.conf, *words], env=self.group.env, timeout=SECONDS * SLOWDOWN,
                       check=True)


class Databases:
    """A Patroni cluster with this `etcd3:` section, not started yet. As a context manager it kills all at the end."""

    def __init__(self, count: int, etcd3: Json) -> None:
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="raftd-patroni-"))
        self.as_user = as_nobody() if os.geteuid() == 0 else []
        if self.as_user:
            shutil.chown(self.dir, "nobody")
        self.env = {"PATH": "/usr/bin:/bin", "HOME": str(self.dir), "LC_ALL": "C.UTF-8"}
        self.etcd3 = etcd3
        self.address = free_address()
        self.password = secrets.token_hex()
        self.tables = 0
        ports = free_ports(self.address, 2 * count)
        self.all = [Database(self, f"pg{i + 1}", ports[i], ports[count + i]) for i in range(count)]

    def __iter__(self) -> Iterator[Database]:
        """Those that run."""
        return (database for database in self.all if database.process)

    def __enter__(self) -> "Databases":
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        for database in self.all:
            database.kill()
        if kind is None:
            shutil.rmtree(self.dir)
            return
        for log in sorted(self.dir.glob("*.log")):
            print(f"---- the end of {log}", *log.read_text().splitlines()[-60:], sep="\n")

    def start(self) -> Database:
        """Start all at once, so that they compete to initialise the cluster. Returns the primary."""
        for database in self.all:
            database.start()
        return self.primary()

    def primary(self) -> Database:
        """Wait until there is one primary, and all others replicate a write from it."""
        def only() -> Database | None:
            others = [database for database in self if not database.get("/replica")]
            return others[0] if len(others) == 1 and others[0].get("/primary") else None
        primary = eventually(only, "one primary, and all others are replicas")
        self.tables += 1
        eventually(lambda: primary.sql(f"create table t{self.tables} as select 1"), f"{primary.name} accepts a write")
        everything = "select * from " + ", ".join(f"t{i + 1}" for i in range(self.tables))
        eventually(lambda: all(database.sql(everything) for database in self), "all have every write")
        return primary

    def switch_over(self) -> Database:
        """Make a replica the primary, and return it."""
        old = self.primary()
        new = next(database for database in self if database is not old)
        eventually(lambda: any(member["name"] == new.name and member.get("lag") == 0
                               for member in old.get("/cluster").get("members", [])), f"{new.name} reports no lag")
        old.patronictl("switchover", "--candidate", new.name, "--force")
        eventually(lambda: new.get("/primary"), f"{new.name} is the primary")
        assert self.primary() is new
        return new
