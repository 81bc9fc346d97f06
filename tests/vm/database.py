"""PostgreSQL on two of three guests, by docs/recipes.md, with a client that writes to each of the two."""
import concurrent.futures
import contextlib
import itertools
import pathlib
import re
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import disks
from guests import Guest
from hosts import wait_until
from recipe_page import recipe

FILE = "/etc/raftd/locks/db.conf"
MOUNT = "/var/lib/postgresql"
PATIENCE_S = 400
FLUSHES = 15  # the field of a disk's file `stat`

# Emulation is slow. No line of the recipes is replaced by these.
SLOW_RAFTD = "election_timeout = 2s\\nheartbeat_interval = 400ms"
SLOW_LOCK = "ttl = 15s\ncheck-interval = 10s\ncheck-timeout = 15s\ncheck-failures = 2\ncheck-start = 3m\n"

PLAIN_DRBD = """cat >/etc/systemd/system/raftd-drbd@.service <<'END'
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=drbdadm primary %i
ExecStop=drbdadm secondary %i
END
sed -i '/fencing\\|fence-peer/d' /etc/drbd.d/db.res; drbdadm adjust db
"""


class Storage(NamedTuple):
    name: str
    disks: tuple[int, int]  # of web1 and web2
    install: tuple[str, ...]  # these three name examples of the recipes
    copy: str
    lock: str
    barrier: str          # the lines of that example that shut out the old holder
    substitute: str = ""  # commands that a host needs without them


SCSI = Storage("scsi", (1, 1), ("db-install",), "db-copy", "db-lock", r"unit = .*raftd-reserve.*\n")
DRBD = Storage("drbd", (1, 2), ("db-install", "drbd-install"), "drbd-copy", "drbd-lock", r"ready = .*\n", PLAIN_DRBD)


def on_each(guests: list[Guest], work: Callable[[Guest], object]) -> None:
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(work, guests))


def in_session(guest: Guest, work: Callable[[Any], None]) -> None:
    """Ends at the first error. It uses the network that is never cut, so an old holder can still confirm a commit."""
    import psycopg2  # type: ignore[import]  # the program installs it after its start
    with contextlib.suppress(psycopg2.Error), contextlib.closing(psycopg2.connect(
            host=guest.back_address, user="postgres", sslmode="disable", connect_timeout=20, keepalives_idle=2,
            keepalives_interval=2, keepalives_count=120)) as connection:
        connection.autocommit = True
        work(connection.cursor())


class Database:
    def __init__(self, guests: list[Guest], storage: Storage) -> None:
        self.guests, self.pair, self.voter, self.storage = guests, guests[:2], guests[2], storage
        self.numbers = itertools.count(1)
        self.confirmed: set[int] = set()
        self.sent_at = dict.fromkeys(self.pair, 0.0)  # the last row that each host has confirmed

    # ---- The set-up ----

    def example(self, name: str) -> str:
        """Its commands get the time limits that an emulated host needs."""
        text = re.sub("(?m)^raftctl", f"raftctl --timeout {PATIENCE_S}s", recipe(name))
        text = re.sub("(?m)^pg_isready", f"pg_isready --timeout {PATIENCE_S}", text)
        return re.sub(r"DISK(\d?)", lambda found: disks.name_of(int(found[1] or 1)), text)

    def form_cluster(self) -> None:
        on_each(self.guests, lambda guest: guest.shell(
            f"sed -i -e 's/^id = .*/id = {guest.number}/' -e '/^\\[node]/a advertise = {guest.address}:7400' "
            "-e '/^\\[node]/a open = yes' -e '/^\\[cluster]/a name = guests' "
            f"-e '/^\\[raft]/a {SLOW_RAFTD}' /etc/raftd/raftd.conf; systemctl restart raftd; sync"))
        self.voter.shell("raftctl bootstrap" + "".join(f"; raftctl --timeout 1m add-server {x.number} {x.address}:7400"
                                                       for x in self.pair))

    def install(self, guest: Guest) -> None:
        guest.shell("systemctl enable postgresql")  # as its package does
        for name in self.storage.install:
            guest.shell(self.example(name))
        guest.shell("cd /etc/postgresql/*/main; echo 'host all all 10.1.0.254/32 trust' >>pg_hba.conf\n"
                    "printf 'shared_buffers = 16MB\\nmax_wal_size = 48MB\\nmin_wal_size = 32MB\\n' >conf.d/small.conf")

    def set_up(self, has_barrier: bool) -> None:
        lock = self.example(self.storage.lock).replace("\ngrace = ", f"\n{SLOW_LOCK}grace = ")
        self.form_cluster()
        on_each(self.pair, self.install)
        self.pair[0].shell(self.example(self.storage.copy))
        for guest in self.pair:
            guest.shell(lock if has_barrier else
                        self.storage.substitute + re.sub(self.storage.barrier, "barrier = none\n", lock))
            guest.shell("sync")
            wait_until(lambda: self.sql(self.pair[0], "create table if not exists rows (n bigint); select 1"),
                       PATIENCE_S, "PostgreSQL runs on the first host")

    # ---- Clients ----

    def sql(self, guest: Guest, text: str) -> list[int]:
        """Nothing after an error."""
        def ask(cursor: Any) -> None:
            cursor.execute(text)
            numbers.extend(row[0] for row in cursor)

        numbers: list[int] = []
        time.sleep(1)
        in_session(guest, ask)
        return numbers

    def write(self, guest: Guest, ends: threading.Event) -> None:
        def insert(cursor: Any) -> None:
            while not ends.wait(0.1):
                number, sent_at = next(self.numbers), time.monotonic()
                cursor.execute("insert into rows values (%s)", [number])
                self.confirmed.add(number)
                self.sent_at[guest] = sent_at

        while not ends.wait(2):
            in_session(guest, insert)

    @contextlib.contextmanager
    def clients(self) -> Iterator[None]:
        ends = threading.Event()
        for guest in self.pair:
            threading.Thread(target=self.write, args=(guest, ends), daemon=True).start()
        try:
            yield
        finally:
            ends.set()

    def await_writes(self, *guests: Guest) -> Guest:
        """Returns the one of these hosts that confirms new rows."""
        since = time.monotonic() + 2
        return wait_until(lambda: [guest for guest in guests if self.sent_at[guest] > since], PATIENCE_S,
                          f"one of {guests} confirms rows")[0]

    def check_rows(self, guest: Guest) -> None:
        confirmed = self.confirmed.copy()
        rows = wait_until(lambda: self.sql(guest, "select n from rows"), PATIENCE_S, f"{guest} has the table")
        lost = confirmed - {*rows}
        assert not lost, f"{len(lost)} of {len(confirmed)} confirmed rows are lost"

    # ---- Disks ----

    def disk_of(self, guest: Guest) -> str:
        return disks.in_sysfs(self.storage.disks[guest.number - 1])

    def check_flushes(self, holder: Guest) -> None:
        """The disk has a write cache, so a commit without a flush would not outlast a loss of its power."""
        def count() -> int:
            return int(holder.shell(f"cat {self.disk_of(holder)}/stat").split()[FLUSHES])

        before = count()
        self.await_writes(holder)
        assert count() > before, f"{holder} confirms rows, and sends no flushes"

    # ---- raftd's views ----

    def await_view(self, pattern: str, command: str = "raftctl locks") -> str:
        def look() -> re.Match[str] | None:
            time.sleep(2)
            return re.search(pattern, self.voter.attempt(command)[1])
        return wait_until(look, PATIENCE_S, f"`{command}` shows {pattern}")[0]

    def settle(self) -> tuple[Guest, Guest]:
        """Returns the holder, and the standby that could take over."""
        for guest in self.pair:
            guest.await_boot()
        self.await_view(r'^(?!.*"(starting|stopping)":true).*"standbys":1', "raftctl --json locks")
        holder = self.await_writes(*self.pair)
        self.check_rows(holder)
        self.check_flushes(holder)
        return holder, next(guest for guest in self.pair if guest != holder)

    def check_disks(self, directory: pathlib.Path) -> None:
        """When the guests have ended. DRBD has its own data behind the file system."""
        for disk in {*self.storage.disks}:
            disks.check_file_system(disks.file_of(directory, disk))
