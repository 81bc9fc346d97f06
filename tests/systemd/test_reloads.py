"""A change of a lock's file, and a file with a mistake."""
import re

import units
from harness import ROOT
from hosts import Host, wait_until
from stories import LOCK, NAME, await_status, holder_of, service, status, story

FILE = "unit = app\ncheck = true\n"
APP = {"app.service": service()}


def identity(host: Host) -> tuple[str, str, int]:
    return host.show("MainPID", LOCK), host.show("MainPID", "app"), holder_of(host)["fence"]


def test_example_of_a_reload(hosts):
    manual = (ROOT / "docs/lock-operations.md").read_text()
    example = re.findall(r"<!-- example: reload -->\n```sh\n(.*?)```", manual, re.S)[0].replace("db", NAME)
    with story(hosts, FILE, APP) as pair:
        before = [identity(host) for host in pair]
        for host in pair:
            host.shell(example)
        wait_until(lambda: all("changed check-interval" in x.journal(LOCK) for x in pair), 10, "the journal has it")
        holder = pair[0]
        units.write_file(holder, NAME, FILE + "chek = false\n")
        await_status(holder, "has changed since it was read")
        holder.fails(f"systemctl reload {LOCK}")
        await_status(holder, f"^holding .* has changed nothing: .*{NAME}.conf:3: ")
        units.write_file(holder, NAME, "unit = app\nttl = 20s\n")
        holder.fails(f"systemctl reload {LOCK}")
        await_status(holder, "a change of ttl needs systemctl restart")
        units.write_file(holder, NAME, FILE)
        holder.run("systemctl", "reload", LOCK)
        await_status(holder, f"^{units.HOLDING}$")
        assert [identity(host) for host in pair] == before, before


def test_mended_file(hosts):
    with story(hosts, FILE, APP) as (holder, standby):
        units.write_file(standby, NAME, FILE.replace("check", "chek"))
        standby.fails(f"systemctl restart {LOCK}")
        await_status(standby, f"^waiting outside the queue: .*{NAME}.conf:2: ")
        wait_until(lambda: f"{NAME}.conf:2: " in holder.shell("raftctl locks"), 10, "raftctl locks has the reason")
        process = standby.show("MainPID", LOCK)
        standby.fails(f"systemctl reload {LOCK}")
        units.write_file(standby, NAME, FILE.replace("app", "ap"))
        await_status(standby, "ap.service is not installed")
        units.write_file(standby, NAME, FILE)
        standby.run("systemctl", "reload", LOCK)
        await_status(standby, "^waiting: ")
        assert standby.show("MainPID", LOCK) == process, status(standby)
