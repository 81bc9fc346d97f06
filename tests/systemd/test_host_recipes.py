"""The recipes of docs/recipes.md. test_companions.py and test_reboots.py run two more of them, and
tests/apps/test_recipes.py runs the one for a cloud.

The hosts are containers with systemd, and Debian's nginx and PostgreSQL. The timer of the job does not wait for the
night, the test itself overwrites the index that is repaired, and the two services that are kept apart only sleep."""
import re

import pytest
import stories
import units
from hosts import Host, Hosts, wait_until
from recipe_page import recipe
from shared_database import db_recipe, postgresql_story, sql
from stories import NAME, await_run, holder_of, runs

pytestmark = pytest.mark.soak

DUMP = "var/backups/postgresql/all.sql"


def give_up(host: Host, name: str) -> None:
    host.shell(f"systemctl disable --now raftd-lock@{name}\n"
               f"rm -f /etc/raftd/locks/{name}.conf {units.GATES}/*.d/zz-raftd-*@{name}.conf; systemctl daemon-reload")


def test_proxy(hosts):
    """The nginx of web3 also plays both servers of the application."""
    def answer() -> str:
        return hosts[2].shell("timeout 2 " + recipe("proxy-ask").strip() + " || true").strip()

    servers, app = ("10.0.0.11/24", "10.0.0.12/24"), hosts[2]
    (app.root / "etc/nginx/conf.d/app.conf").write_text("server { listen 8080; return 200 $server_addr; }\n")
    for address in servers:
        app.run("ip", "address", "add", address, "dev", "host0")
    for count, host in enumerate(hosts, 1):
        host.shell(recipe("proxy"))
        assert units.await_holder(hosts[:count], "web") == hosts[0], "the first host holds the lock"
    assert answer() == hosts[0].name, answer()
    hosts[0].run("systemctl", "stop", "nginx")
    wait_until(lambda: answer() == hosts[1].name, 30, "the next host answers")
    wait_until(lambda: hosts[0].run("curl", "-sm1", "10.0.0.100", check=False) == "10.0.0.11", 30, "a server answers")
    hosts[0].run("systemctl", "start", "nginx")
    assert units.await_holder(hosts, "web") == hosts[1], "the lock stays"
    for host in hosts:
        give_up(host, "web")
        host.shell("systemctl disable --now nginx; cd /etc/nginx; rm -f conf.d/proxy.conf conf.d/app.conf\n"
                   "ln -s /etc/nginx/sites-available/default sites-enabled")
    for address in reversed(servers):
        app.run("ip", "address", "delete", address, "dev", "host0")


def test_job_follows_the_data(hosts):
    def has_dump(host: Host, table: str) -> bool:
        return (host.root / DUMP).exists() and f"CREATE TABLE public.{table} " in (host.root / DUMP).read_text()

    with postgresql_story(hosts) as (first, second):
        for host, holder in ((second, first), (first, second)):
            host.shell(db_recipe("job"))
            assert units.await_holder([first, second], NAME) == holder, "the lock moves once"
        assert "1 timers listed" in second.shell(recipe("job-try")) and has_dump(second, "t"), "the holder dumps"
        assert "0 timers listed" in first.shell(recipe("job-try")) and not (first.root / DUMP).exists(), "no dump"
        sql(second, "create table later (n int)")
        with units.drop_in(first, "dump.timer", "[Timer]\nOnActiveSec=100ms\nAccuracySec=1ms\n"):
            stories.step_down([first, second])
            wait_until(lambda: has_dump(first, "later"), 30, "the timer of the next holder starts the job")
        assert not runs(second, "dump.timer") and not has_dump(second, "later"), "the timer has left the old holder"
    for host in (first, second):
        host.shell("rm -r /var/backups/postgresql /etc/systemd/system/dump.*; systemctl daemon-reload")


def test_repair_of_an_index(hosts):
    with postgresql_story(hosts) as (holder, standby):
        sql(holder, "create database app")
        index = holder.shell("cd /; runuser -u postgres -- psql app -XAtqc checkpoint -c \"select current_setting("
                             "'data_directory') || '/' || pg_relation_filepath('pg_class_oid_index')\"").strip()
        holder.shell(f"dd if=/dev/zero of={index} bs=8k count=1 conv=notrunc; systemctl restart 'postgresql@*'")
        damage = holder.fails("cd /; runuser -u postgres -- psql app -c 'select 1'")
        assert "pg_class_oid_index" in damage, damage
        assert units.await_holder([holder, standby], NAME) == holder, "the check does not see the damage"
        fence = holder_of(holder)["fence"]
        assert f"paused on {holder}" in standby.shell(db_recipe("repair-pause")), "the command names the holder"
        said = holder.shell(recipe("repair") + recipe("repair-try"))
        assert "(1 row)" in said and not (holder.root / "var/backups/before-repair/postmaster.pid").exists(), said
        resumed = standby.shell(db_recipe("repair-resume"))
        assert f"runs on {holder}, fence {fence};" in resumed, resumed
        holder.run("rm", "-r", "/var/backups/before-repair")


def test_locks_apart(hosts):
    """The last steps show the limit that the page names: both services can be on the standby."""
    homes, spare = {"search": hosts[0], "reports": hosts[1]}, hosts[2]

    def places() -> list[Hosts]:
        return [[host for host in hosts if runs(host, name)] for name in homes]

    for name, home in homes.items():
        for pair in ([home], [home, spare]):
            pair[-1].unit(f"{name}.service", "[Service]\nExecStart=/bin/sleep infinity\n")
            pair[-1].shell(recipe({"search": "apart-search", "reports": "apart-reports"}[name]))
            assert units.await_holder(pair, name) == home, f"{home} holds {name}"
    said = hosts[0].shell(recipe("apart-try"))
    assert re.search(f"^search +{spare} ", said, re.M) and re.search(f"^reports +{hosts[1]} ", said, re.M), said
    wait_until(lambda: places() == [[hosts[0]], [hosts[1]]], 70, "search returns to its host")
    for name, home in homes.items():
        give_up(home, name)
    await_run(spare, *homes)
    for name, home in homes.items():
        give_up(spare, name)
        spare.ctl("forget", name)
        for host in (home, spare):
            host.shell(f"rm /etc/systemd/system/{name}.service; systemctl daemon-reload")
