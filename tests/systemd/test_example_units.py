"""The installed examples and the [api] port, on a cluster of three hosts."""
import base64
import concurrent.futures
import json
import re

import pytest
from applications import install_leader_app, install_lock_app
from harness import ROOT
from hosts import Host, Hosts, wait_until

pytestmark = pytest.mark.soak


def test_hooks(hosts):
    """raftd-follow.service runs a hook, which keeps a file on the host of the leader."""
    hook = 'if [ "$RAFTD_IS_LEADER" = 1 ]; then touch /run/leads; else rm -f /run/leads; fi'
    for host in hosts:
        path = host.root / "etc/raftd/hooks.d/50-leads"
        path.parent.mkdir(exist_ok=True)
        path.write_text(f"#!/bin/sh\n{hook}\n")
        path.chmod(0o755)
        host.run("systemctl", "start", "raftd-follow")

    def where() -> Hosts:
        return [host for host in hosts if host.run("ls", "/run/leads", check=False) == "/run/leads\n"]

    for step_down in (False, True, True):
        if step_down:
            hosts[0].ctl("step-down")
            hosts[0].ctl("wait", "--for", "has-leader")
        leader_id = hosts[0].ctl("leader")["leader"]["id"]
        wait_until(lambda: [host.id() for host in where()] == [leader_id], 15, "the file follows the leader")
    for host in hosts:
        host.run("systemctl", "stop", "raftd-follow")


def test_application(hosts):
    """The installed example starts a program again that ends with exit status 2, as after a panic of Go."""
    leader_id = hosts[0].ctl("leader")["leader"]["id"]
    host = next(x for x in hosts if x.id() == leader_id)
    install_leader_app(host, "/bin/sh -c 'exit 2'")
    host.run("systemctl", "start", "--no-block", "leader-app")  # systemd may see the exit first (its issue 28304)
    wait_until(lambda: int(host.run("systemctl", "show", "--value", "-p", "NRestarts", "leader-app")) >= 2, 15,
               "the program is started again")
    host.run("systemctl", "stop", "leader-app")


CURIOUS_APP = """#!/bin/sh
{ raftctl put k x; raftctl evict app; cat /etc/raftd/tls/node.key; } >/tmp/tried.new 2>&1
mv /tmp/tried.new /tmp/tried
exec sleep infinity
"""


def set_socket_mode(hosts: Hosts, old: str, new: str) -> None:
    for host in hosts:
        host.edit((old, new))
        host.run("systemctl", "restart", "raftd")
        host.ctl("wait", "--for", "caught-up")


def test_rights_of_an_app(hosts):
    """The installed units and examples connect, even if only the group may use the socket. With either mode, their
    applications cannot write a key, evict a holder, or read the node's key."""
    for modes in (("#mode = 0666", "mode = 0660"), ("mode = 0660", "#mode = 0666")):
        set_socket_mode(hosts, *modes)
        leader_id = hosts[0].ctl("leader")["leader"]["id"]
        host = next(x for x in hosts if x.id() == leader_id)
        host.run("systemctl", "restart", "raftd-wait-online", "raftd-backup")
        (host.root / "usr/local/bin/curious-app").write_text(CURIOUS_APP)
        (host.root / "usr/local/bin/curious-app").chmod(0o755)
        install_lock_app(host, "/usr/local/bin/curious-app")
        install_leader_app(host, "/usr/local/bin/curious-app")
        for unit in ("lock-app", "leader-app"):
            host.run("systemctl", "start", unit)
            said = wait_until(lambda: host.run("cat", "/tmp/tried", check=False), 30, f"{unit} has run its application")
            host.shell(f"systemctl stop {unit}; rm /tmp/tried")
            assert ["permission" in line.lower() for line in said.splitlines()] == [True] * 3, said


def test_lock(hosts):
    """The installed example survives a restart of raftd. If both stop, as at a shutdown, it releases its lock."""
    def copies() -> list[str]:
        return [host.run("pidof", "locked-app", check=False) for host in hosts]

    for host in hosts:
        host.run("cp", "/bin/sleep", "/usr/local/bin/locked-app")
        install_lock_app(host, "/usr/local/bin/locked-app", "infinity")
        host.run("systemctl", "start", "lock-app")
        wait_until(lambda: copies()[0], 30, "the first host runs the application")
    before = copies()
    status = hosts[0].run("cat", f"/proc/{before[0].strip()}/status")
    rights = {words[0]: set(words[1:]) for words in map(str.split, status.splitlines())}
    assert rights["Uid:"] | rights["Gid:"] | rights["Groups:"] == {"65534"} and rights["CapPrm:"] == {"0" * 16}, status
    hosts[0].run("systemctl", "restart", "raftd")
    hosts[0].ctl("holder", "app")
    assert copies() == [before[0], "", ""], "the same process still runs, and no other"
    hosts[0].unit("down.target", "[Unit]\nConflicts=raftd.service lock-app.service\nAfter=raftd.service\n")
    hosts[0].run("systemctl", "start", "down.target")
    wait_until(lambda: any(copies()[1:]), 30, "another host runs the application")
    assert sum(map(bool, copies())) == 1, copies()
    hosts[0].run("systemctl", "start", "raftd")
    for host in hosts:
        host.run("systemctl", "stop", "lock-app")


STAMPED_APP = """#!/bin/sh
touch /tmp/started
exec sleep infinity
"""
# `systemctl kill` signals one process after the other, so the guardian might release the lock before its turn.
KILLS = {"raftctl": 'kill -KILL "$(systemctl show -P MainPID "$0")"',
         "unit": 'echo 1 >"/sys/fs/cgroup/system.slice/$0/cgroup.kill"'}


def contend(host: Host, place: int) -> None:
    """Start the installed example, with a TTL that cannot help. It gets this place in the line."""
    (host.root / "usr/local/bin/stamped-app").write_text(STAMPED_APP)
    (host.root / "usr/local/bin/stamped-app").chmod(0o755)
    host.run("rm", "-f", "/tmp/started")
    install_lock_app(host, "/usr/local/bin/stamped-app")
    host.run("systemctl", "start", "lock-app")
    wait_until(lambda: len(host.ctl("list", "app/")["kvs"]) == place, 30, f"{host.name} is in the line")


def has_started(host: Host) -> bool:
    return bool(host.run("ls", "/tmp/started", check=False))


def fail_over(holder: Host, unit: str, victim: str, successor: Host) -> None:
    contend(successor, 2)
    assert not has_started(successor), "the successor waits"
    holder.run("sh", "-c", KILLS[victim], unit)
    wait_until(lambda: has_started(successor), 30, "the successor runs its application")
    for host, name in ((holder, unit), (successor, "lock-app")):
        host.run("systemctl", "stop", name)


def test_killed_under_a_lock(hosts):
    """The lock moves without its TTL if raftctl is killed, or its whole unit."""
    holder = hosts[2]
    for victim in [*KILLS] * 3:
        contend(holder, 1)
        wait_until(lambda: has_started(holder), 30, "the holder runs its application")
        fail_over(holder, "lock-app.service", victim, hosts[0])
    assert "no process is left in the control group of its holder" in holder.journal(), holder.journal()[-1000:]


ETCD_CLIENT = r"""#!/bin/bash
post() {
    exec 3<>/dev/tcp/127.0.0.1/2379
    printf 'POST /v3/%s HTTP/1.1\r\nHost: 127.0.0.1:2379\r\nContent-Length: %s\r\n\r\n%s' "$1" ${#2} "$2" >&3
    read -r _ status _ <&3
    test "$status" = 200
}
post lease/grant '{"ID":77,"TTL":3600}' && post election/campaign '{"name":"YXBw","lease":77}' && exec sleep infinity
"""


def test_lease_cgroup(hosts):
    """A client of etcd's API wins the election `app`, with the same lease id each time. Then its unit is killed."""
    host = hosts[2]
    before = host.conf().read_text()
    host.edit(("#listen = 127.0.0.1:2379",
               "listen = 127.0.0.1:2379\nallow = nobody\nlease_cgroup = system.slice/client.service"))
    host.run("systemctl", "restart", "raftd")
    host.ctl("wait", "--for", "has-leader")
    (host.root / "usr/local/bin/client").write_text(ETCD_CLIENT)
    host.unit("client.service", "[Service]\nUser=nobody\nExecStart=/bin/bash /usr/local/bin/client\n")
    for _ in range(3):
        host.run("systemctl", "start", "client")
        wait_until(lambda: "lease 4d" in host.run("raftctl", "holder", "app", check=False), 30, "the client has won")
        fail_over(host, "client.service", "unit", hosts[0])
    host.conf().write_text(before)
    host.run("systemctl", "restart", "raftd")


def api_put(host: Host, credentials: str, key: str) -> str:
    """The HTTP status, or "" if the connection was closed without one. A refused connection fails the test."""
    body = json.dumps({"key": base64.b64encode(key.encode()).decode()})
    request = (f"POST /v3/kv/put HTTP/1.1\r\nHost: 127.0.0.1:2379\r\nContent-Length: {len(body)}\r\n"
               f"Authorization: Basic {base64.b64encode(credentials.encode()).decode()}\r\n\r\n{body}")
    client = 'exec 3<>/dev/tcp/127.0.0.1/2379 || exit; env printf %s "$1" >&3; read -r _ status _ <&3; echo "$status"'
    return host.run("bash", "-c", client, "bash", request).strip()


def test_api(hosts):
    """The commands of docs/api.md. With the socket unit, a restart refuses no connection."""
    host = hosts[2]
    blocks = re.findall(r"^```sh\n(.*?)^```$", (ROOT / "docs/api.md").read_text(), re.M | re.S)
    make_user, hold_port = (next(x for x in blocks if word in x) for word in ("new-user", "raftd-api.socket"))
    user = "patroni:" + host.run("sh", "-e", "-c", f"exec 2>&1; {make_user}").split()[-1]
    host.edit(("#listen = 127.0.0.1:2379", "listen = 127.0.0.1:2379"), ("#users = ", "users = "))
    host.run("systemctl", "restart", "raftd")
    host.run("sh", "-e", "-c", hold_port)
    wait_until(lambda: api_put(host, user, "/service/a") == "200", 30, "the user writes a key")
    assert api_put(host, user, "/other") == "403", "the user is confined to its prefix"
    assert api_put(host, "patroni:wrong", "/service/a") == "400", "a wrong secret is refused"
    host.run("systemctl", "reload", "raftd")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for _ in range(5):
            restart = pool.submit(host.run, "systemctl", "restart", "raftd")
            while not restart.done():
                api_put(host, user, "/service/a")
            restart.result()
    host.run("systemctl", "stop", "raftd")
    assert api_put(host, user, "/service/b") == "200", "a connection starts raftd, and waits for it"
