"""Debian's PostgreSQL under a lock, as docs/recipes.md sets it up."""
import contextlib
import re
from collections.abc import Iterator

import stories
import units
from hosts import Host, Hosts, wait_until
from recipe_page import recipe
from stories import NAME


def sql(host: Host, text: str) -> str:
    return host.run("setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "env", "-C", "/", "psql",
                    "-XAtqc", text, check=False).strip()


def db_recipe(name: str) -> str:
    """A container has no block device and cannot reset, so a directory that the hosts share is the disk. tests/vm runs
    the lines that are left out."""
    text = re.sub(r"(?m)^.*(mkfs|sg3-utils|raftd-reserve|reset-after|Type=ext4).*\n", "", recipe(name))
    text = re.sub(r"\bdb\b", NAME, text).replace("Options=_netdev", "Options=bind")
    return text.replace("mount /dev/", "mount --bind /dev/").replace("/dev/disk/by-id/DISK", "/shared/disk")


@contextlib.contextmanager
def postgresql_story(hosts: Hosts) -> Iterator[tuple[Host, Host]]:
    """Debian's own units, as docs/recipes.md sets them up. The file names only the wrapper."""
    pair = hosts[:2]
    pair[0].shell("rm -rf /shared/disk; mkdir /shared/disk")
    try:
        for host in pair:
            host.shell(db_recipe("db-install"))
        pair[0].shell(db_recipe("db-copy"))
        for count, host in enumerate(pair, 1):
            host.shell(db_recipe("db-lock").replace("\ngrace = ", "\nttl = 5s\ngrace = "))
            assert units.await_holder(pair[:count], NAME) == pair[0], "the first host holds the lock"
        sql(pair[0], "create table t (n int)")
        yield pair[0], pair[1]
    finally:
        for host in reversed(pair):
            stories.clean_up(host, {"var-lib-postgresql.mount": ""})
            host.shell("cd /etc/postgresql/*/main; rm -f conf.d/listen.conf; sed -i '/ 10.0.0.0.24 /d' pg_hba.conf")


def add_row(hosts: Hosts, host: Host, rows: int) -> None:
    wait_until(lambda: sql(host, "insert into t values (1); select count(*) from t") == str(rows), 30,
               f"{host} has {rows} rows")
    assert [x for x in hosts if x.run("pidof", "postgres", check=False)] == [host], f"only {host} has a server"
