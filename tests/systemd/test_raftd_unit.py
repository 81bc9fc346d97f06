"""The units of raftd on a cluster of three hosts: starts, stops, reloads, failures and backups."""
import subprocess
import time

import members
import pytest
import readme
from hosts import Host, Load, wait_until

pytestmark = pytest.mark.soak

WATCHDOG_S = 10


def test_reboot(hosts):
    """The host that made the cluster is a member again after a reboot."""
    with Load(hosts[1:]):
        hosts[0].reboot()
        hosts[0].ctl("wait", "--for", "caught-up")
    wait_until(lambda: hosts[0].run("raftctl", "health", check=False).startswith("healthy: 3 voters"), 30, "healthy")


NEEDS_A_LEADER = """[Unit]
Requires=raftd-wait-online.service
After=raftd-wait-online.service
[Service]
ExecStart=/bin/sleep infinity
"""


def test_late_address(hosts):
    """A host gets its address after its services were started. A unit that requires a leader waits for it."""
    host = hosts[2]
    host.unit("needs.service", NEEDS_A_LEADER)
    before = host.conf().read_text()
    host.edit(("\nlisten = 0.0.0.0:7400", f"\nlisten = {host.address}:7400"))
    host.run("systemctl", "stop", "raftd-wait-online", "raftd")
    host.run("ip", "address", "del", f"{host.address}/24", "dev", "host0")
    host.run("systemctl", "start", "--no-block", "raftd", "needs")
    wait_until(lambda: int(host.show("NRestarts")) >= 3, 20, "systemd starts raftd again and again")
    state = host.run("systemctl", "is-active", "raftd-wait-online", check=False)
    assert state == "activating\n", f"raftd-wait-online is {state}"
    host.run("ip", "address", "add", f"{host.address}/24", "dev", "host0")
    wait_until(lambda: host.run("systemctl", "is-active", "needs", check=False) == "active\n", 30, "it is started")
    host.conf().write_text(before)
    host.run("systemctl", "stop", "needs")
    host.run("systemctl", "reset-failed", "raftd")


def test_late_key(hosts):
    """An agent writes the key of a member after raftd was started."""
    host, key = hosts[2], "/etc/raftd/tls/node.key"
    host.shell(f"systemctl stop raftd; mv {key} {key}.late; systemctl start --no-block raftd")
    wait_until(lambda: int(host.show("NRestarts")) >= 3, 20, "systemd starts raftd again and again")
    wait_until(lambda: f"{key} cannot be read" in host.show("StatusText"), 20, "systemctl status names the file")
    host.run("mv", f"{key}.late", key)
    wait_until(lambda: host.show("ActiveState") == "active", 30, "raftd is started")
    host.ctl("wait", "--for", "caught-up")
    host.run("systemctl", "reset-failed", "raftd")


def test_without_a_quorum(hosts):
    """The start is complete without the other members."""
    for host in hosts:
        host.run("systemctl", "stop", "raftd")
    for _ in range(5):
        hosts[0].run("systemctl", "start", "raftd")
        assert not hosts[0].ctl("status")["leader"], "no leader without a quorum"
        hosts[0].run("systemctl", "stop", "raftd")
    for host in hosts:
        host.run("systemctl", "start", "raftd")
    hosts[0].ctl("wait", "--for", "has-leader")


def test_reload(hosts):
    host = hosts[1]
    good = host.conf().read_text()
    host.conf().write_text(good.replace("#uri = amqp://10.0.0.1:5672", "uri = amqp://here").replace(
        "#log_keep_entries = 10000", "log_keep_entries = 5"))
    host.run("systemctl", "reload", "raftd")
    for words in ("reloaded changed=node.uri", "keys=storage.log_keep_entries"):
        wait_until(lambda: words in host.journal(), 30, f"the journal has {words}")
    host.conf().write_text(good + "[frob]\n")
    assert "failed" in host.fails("systemctl reload raftd"), "a bad file is refused"
    assert host.show("ActiveState") == "active", "the service keeps running"
    host.conf().write_text(good)
    host.run("systemctl", "reload", "raftd")


def test_upgrade(hosts):
    """An upgrade keeps the process and the configuration."""
    before = [(host.show("MainPID"), host.conf().read_text()) for host in hosts]
    for host in hosts:
        host.install()
    assert before == [(host.show("MainPID"), host.conf().read_text()) for host in hosts], "all is as before"


def test_restart_of_the_leader(hosts):
    """No request through the other hosts fails. Units that require raftd-wait-online keep running."""
    for host in hosts:
        host.unit("needs.service", NEEDS_A_LEADER)
        host.run("systemctl", "start", "needs")
    pids = [host.run("systemctl", "show", "--value", "-p", "MainPID", "needs") for host in hosts]
    for _ in range(3):
        leader_id = hosts[0].ctl("leader")["leader"]["id"]
        leader = next(host for host in hosts if host.id() == leader_id)
        with Load([host for host in hosts if host is not leader]):
            leader.run("systemctl", "restart", "raftd")
        assert hosts[0].ctl("leader")["leader"]["id"] != leader_id, "another node leads"
        leader.ctl("wait", "--for", "caught-up")
    assert pids == [host.run("systemctl", "show", "--value", "-p", "MainPID", "needs") for host in hosts], \
        "a restart of raftd restarts no other unit"


def test_crash(hosts):
    """systemd starts raftd again after each crash."""
    host = hosts[2]
    host.run("systemctl", "reset-failed", "raftd")
    for number in range(1, 8):
        host.kill("KILL")
        wait_until(lambda: host.show("NRestarts") == str(number) and host.show("ActiveState") == "active", 10,
                   f"restart {number}")
    host.ctl("wait", "--for", "caught-up")


def test_watchdog(hosts):
    """systemd ends and restarts a raftd that hangs."""
    host = hosts[1]
    host.run("systemctl", "reset-failed", "raftd")
    host.kill("STOP")
    wait_until(lambda: host.show("NRestarts") == "1" and host.show("ActiveState") == "active", 2 * WATCHDOG_S + 5,
               "the watchdog restarts raftd")
    assert "Watchdog timeout" in host.run("journalctl", "-u", "raftd", "-o", "cat"), "the journal names the watchdog"
    host.ctl("wait", "--for", "caught-up")


def fails_once(host: Host, status: int) -> None:
    subprocess.run(host.command("systemctl", "restart", "raftd"), capture_output=True, check=False, timeout=60)
    time.sleep(3)
    found = (host.show("ActiveState"), host.show("ExecMainStatus"), host.show("NRestarts"))
    assert found == ("failed", str(status), "0"), found
    assert "refused" in host.fails(": </dev/tcp/127.0.0.1/2379"), "a client of raftd-api.socket starts raftd again"


def test_no_restart(hosts):
    """No restart after a bad command line (64), a bad configuration (78) or damaged data (79), also with the socket."""
    host = hosts[2]
    without_api = host.conf().read_text()
    host.conf().write_text(without_api.replace("#listen = 127.0.0.1:2379", "listen = 127.0.0.1:2379\nallow = root"))
    host.shell("systemctl stop raftd; systemctl enable --now raftd-api.socket")
    host.run("systemctl", "reset-failed", "raftd")
    drop_in = "raftd.service.d/bad.conf"
    host.unit(drop_in, "[Service]\nExecStart=\nExecStart=/usr/sbin/raftd --frobnicate\n")
    fails_once(host, 64)
    host.unit(drop_in, "")
    good = host.conf().read_text()
    host.conf().write_text(good + "[frob]\nx = 1\n")
    fails_once(host, 78)
    host.conf().write_text(good)
    host.run("systemctl", "start", "raftd")
    host.run("systemctl", "stop", "raftd")
    data = host.root / "var/lib/raftd/log/data.mdb"
    kept = data.read_bytes()
    data.write_bytes(kept[:16] + bytes([kept[16] ^ 1]) + kept[17:4096] + bytes(4096) + kept[8192:])
    fails_once(host, 79)
    data.write_bytes(kept)
    host.run("systemctl", "start", "raftd")
    host.ctl("wait", "--for", "caught-up")
    assert host.show("ActiveState", "raftd-api.socket") == "active", "the socket starts with raftd"
    host.conf().write_text(without_api)
    host.shell("systemctl disable --now raftd-api.socket; systemctl restart raftd; raftctl wait --for caught-up")


def test_backup_timer(hosts):
    """The manual's line enables the timer. Its service writes a backup that only root and raftd can read."""
    host = hosts[2]
    host.shell(readme.line("--now raftd-backup.timer", "docs/recovery.md"))
    assert "raftd-backup.service" in host.run("systemctl", "list-timers"), "the timer waits"
    host.unit("raftd-backup.timer.d/now.conf", "[Timer]\nOnActiveSec=0\nRandomizedDelaySec=0\nAccuracySec=1ms\n")
    host.run("systemctl", "restart", "raftd-backup.timer")
    directory = "/var/lib/raftd-backups"
    file = wait_until(lambda: list((host.root / directory[1:]).glob("raftd-*.backup")), 30, "a backup")[0]
    wait_until(lambda: host.run("systemctl", "is-active", "raftd-backup", check=False) == "inactive\n", 30,
               "the service succeeds")
    modes = host.modes(directory, f"{directory}/{file.name}")
    assert modes == ["raftd:raftd 700", "raftd:raftd 600"], modes
    host.run("raftctl", "check", f"{directory}/{file.name}")


def test_environment_file(hosts):
    """The unit also has the drop-in that the manual shows for port 53."""
    members.make_steady(hosts)
    host = hosts[1]
    file, pid = host.root / "etc/default/raftd", host.show("MainPID")
    host.unit("raftd.service.d/variables.conf", "[Service]\nEnvironmentFile=/etc/default/raftd\n"
              "CapabilityBoundingSet=CAP_NET_BIND_SERVICE\nAmbientCapabilities=CAP_NET_BIND_SERVICE\n")
    for text, reason in (("", "is missing"), ("RAFTD_LOG_LEVEL=loud\n", "RAFTD_LOG_LEVEL"),
                         ("RAFTD_NODE_DATA_DIR=/srv/raftd\n", "RAFTD_NODE_DATA_DIR has changed")):
        if text:
            file.write_text(text)
        said = host.fails("raftctl maintain --wait-timeout 3s -- systemctl restart raftd")
        assert reason in said and host.show("MainPID") == pid, said
    file.write_text("RAFTD_LOG_LEVEL=info\n")
    host.shell("raftctl maintain -- systemctl restart raftd")
    assert host.show("MainPID") != pid, "maintain restarts raftd"
    host.shell("rm /etc/default/raftd /etc/systemd/system/raftd.service.d/variables.conf; systemctl daemon-reload")
