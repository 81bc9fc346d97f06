"""raftctl maintain on three hosts at once, with Debian's Redis under a lock."""
import contextlib
import itertools
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import threading
import time

import images
import installer
import members
import pytest
from admin_socket import AdminSocket
from hosts import Host, Hosts, wait_until
from reboots import RECORD, upgrade_line
from recipe_page import recipe
from release_files import VERSION
from releases import PREVIOUS
from stories import ENABLED
from units import LOCK, NO_EXPIRY, await_holder, free_the_units, others, own_gaps_ms, redis

pytestmark = pytest.mark.soak

ROUNDS = 3


class Writers:
    """One client on each host writes while the `with` block runs. A host is down from the end of that connection until
    the next one. No write may fail, and no two hosts may be down together."""

    def __init__(self, hosts: Hosts) -> None:
        self.writes = 0
        self.failures: list[object] = []
        self.downs: list[tuple[float, float, str]] = []
        self.ends = threading.Event()
        self.threads = [threading.Thread(target=self.write, args=(host,), daemon=True) for host in hosts]

    def __enter__(self) -> "Writers":
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, error: object, *_details: object) -> None:
        self.ends.set()
        for thread in self.threads:
            thread.join(60)
        if not error:
            assert self.writes and not self.failures, f"{self.writes} writes, and these failed: {self.failures[:5]}"
            for one, following in itertools.pairwise(sorted(self.downs)):
                assert one[1] < following[0], f"two hosts were down together: {one} and {following}"

    def write(self, host: Host) -> None:
        lost_at = 0.0
        while not self.ends.wait(0.02):
            path = pathlib.Path(f"/proc/{host.init or 'none'}/root/run/raftd/raftd.sock")
            with contextlib.suppress(OSError), AdminSocket(path, 60) as client:
                self.downs += [(lost_at, time.monotonic(), host.name)] if lost_at else []
                lost_at = 0.0
                while not self.ends.wait(0.005):
                    client.send(("put", {"key": f"load/{host.name}", "value": "v", "timeout_ms": 30000}))
                    code, message, _ = client.reply()
                    self.writes += 1
                    self.failures += [(host, code, message)] if code else []
            lost_at = lost_at or time.monotonic()

    def __str__(self) -> str:
        return f"{self.writes} writes to raftd, none failed; {len(self.downs)} stops, never two together"


def start_everywhere(hosts: Hosts, command: str) -> None:
    """As a unit, which the shutdown ends like any other."""
    for process in [subprocess.Popen(host.command("systemd-run", "--quiet", "--collect", "--unit=raftd-by-hand", "sh",
                                                  "-c", command), stdin=subprocess.DEVNULL) for host in hosts]:
        assert process.wait(60) == 0, f"{command} has started"


def boot_each(hosts: Hosts) -> None:
    """The firmware: starts each of these hosts again when it has shut down."""
    left = list(hosts)
    while left:
        host = wait_until(lambda: [x for x in left if not os.path.exists(f"/proc/{x.init}")], 120,
                          f"one of {left} reboots")[0]
        host.init = ""
        host.end()
        host.boot()
        left.remove(host)


def await_end(hosts: Hosts) -> None:
    for host in hosts:
        wait_until(lambda: not (host.root / RECORD).exists() and host.show("MainPID", "raftd-maintain") == "0", 120,
                   f"the maintenance of {host} has ended")
    assert not hosts[0].ctl("list", "raftd-maintenance")["kvs"], "the permit was returned"


def await_failed_check(host: Host, output: str = "") -> None:
    wait_until(lambda: re.search(f"--check fails.*{output}", host.run("journalctl", "-b", "-u", "raftd-maintain")), 60,
               f"the check of this boot fails {output}")


def test_time_of_reboots(hosts):
    with redis(hosts, NO_EXPIRY) as (_, observer), Writers(hosts) as writers:
        for _round in range(ROUNDS):
            start_everywhere(hosts, "exec raftctl maintain --reboot")
            boot_each(hosts)
            await_end(hosts)
    assert len(writers.downs) == ROUNDS * len(hosts), writers.downs
    own = own_gaps_ms(hosts, await_holder(hosts))
    free_the_units(hosts)
    longest, usual = max(observer.gaps_ms), statistics.median_low(own)
    print(f"longest gap {longest} ms, {longest - usual} ms more than the median of the units' own stop and start, "
          f"{own}; {ROUNDS} x 3 reboots: {writers}; Redis: {observer}")


def test_reboot_timer(hosts):
    """The recipe for nightly reboots. Only the hosts that need a reboot get one. Then web1 is rebooted by hand."""
    boot = hosts[0].init
    for host in hosts:
        host.shell(recipe("reboots"))
    for host in hosts[1:]:
        host.run("touch", "/run/reboot-required")
    with Writers(hosts):
        for host in hosts:
            host.shell("""mkdir -p /run/systemd/system/raftd-reboot.timer.d; cd /run/systemd/system/raftd-reboot.timer.d
                printf '[Timer]\\nOnActiveSec=2\\nAccuracySec=1ms\\n' >now.conf
                systemctl daemon-reload; systemctl restart raftd-reboot.timer""")
        boot_each(hosts[1:])
        await_end(hosts)
        assert hosts[0].init == boot and hosts[0].show("ConditionTimestampMonotonic", "raftd-reboot") != "0", \
            "web1 stays"
        hosts[0].unit("broken.service", f"[Service]\nExecStart=/bin/false\n{ENABLED}")
        hosts[0].run("systemctl", "enable", "broken")
        hosts[0].shell(recipe("reboots-try"))
        boot_each(hosts[:1])
        await_failed_check(hosts[0], "degraded")
        assert (hosts[0].root / RECORD).exists(), "the maintenance goes on while a unit has failed"
        assert re.search(f"maintenance.*{hosts[0]}|{hosts[0]}.*maintenance", hosts[1].shell("raftctl status")), \
            "the status names the member"
        hosts[0].shell("systemctl disable broken; rm /etc/systemd/system/broken.service; systemctl reset-failed")
        await_end(hosts)
    for host in hosts:
        host.shell("systemctl disable --now raftd-reboot.timer; rm -r /etc/systemd/system/raftd-reboot.service.d\n"
                   "systemctl daemon-reload")


def test_scheduled_shutdown(hosts):
    """The power fails before the shutdown."""
    with redis(hosts, NO_EXPIRY) as (holder, _):
        said = holder.shell("raftctl maintain --check 'test -e /root/well' -- shutdown -r +60")
        assert "after the boot" in said, said
        holder.end()
        said = others(hosts, holder)[0].fails("raftctl maintain --wait-timeout 1s -- true")
        assert f"{holder} is in maintenance" in said, said
        holder.boot()
        await_failed_check(holder)
        holder.run("touch", "/root/well")
        await_end(hosts)
        holder.run("rm", "/root/well")
    free_the_units(hosts)


@pytest.mark.hosts(previous=True, set_up=None)
def test_upgrade_of_the_previous_release(hosts):
    """The package prints the line of the manual."""
    line = upgrade_line()
    installer.install_on_each(hosts)
    members.form(hosts)
    for host in hosts:
        shutil.copy(images.package(), host.root / "root/raftd.deb")
    with redis(hosts, NO_EXPIRY), Writers(hosts):
        locks = {host: host.show("MainPID", LOCK) for host in hosts}
        for host in hosts:
            assert line in host.install(), "the package prints the line of the manual"
            assert host.ctl("status")["version"] == PREVIOUS.name, "the old raftd still runs"
        start_everywhere(hosts, f"{line} && touch /run/upgraded")
        for host in hosts:
            wait_until(lambda: host.run("ls", "/run/upgraded", check=False), 120, f"{host} is upgraded")
        await_end(hosts)
    versions = {host.ctl("status")["version"] for host in hosts}
    assert versions == {VERSION} and all(host.show("MainPID", LOCK) != locks[host] for host in hosts), versions
