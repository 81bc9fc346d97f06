"""The installed examples and the [api] port, on a cluster of three hosts."""
import base64
import concurrent.futures
import json
import re

from harness import ROOT
from hosts import Host, Hosts, expect, wait_until


def hooks(hosts: Hosts) -> str:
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
    return "a hook followed the leader"


def leader_app(host: Host, program: str, options: str = "", user: str = "nobody", group: str = "nogroup") -> str:
    """The installed example, as a user would edit it. That of 0.9.0 has User= instead of setpriv."""
    text = (host.root / "usr/share/doc/raftd/examples/leader-app.service").read_text()
    for old, new in (("--reuid=app --regid=app", f"--reuid={user} --regid={group}"), ("User=app", f"User={user}"),
                     ("-x /usr/bin/app", f"-x {program.split()[0]}"), ("%N -- ", f"%N {options} -- "),
                     ("/usr/bin/app", program)):
        text = text.replace(old, new)
    return text


def install_leader_app(host: Host, program: str, options: str = "") -> None:
    host.unit("leader-app.service", leader_app(host, program, options))


def application(hosts: Hosts) -> str:
    """The installed example starts a program again that ends with exit status 2, as after a panic of Go."""
    leader_id = hosts[0].ctl("leader")["leader"]["id"]
    host = next(x for x in hosts if x.id() == leader_id)
    install_leader_app(host, "/bin/sh -c 'exit 2'")
    host.run("systemctl", "start", "--no-block", "leader-app")  # systemd may see the exit first (its issue 28304)
    wait_until(lambda: int(host.run("systemctl", "show", "--value", "-p", "NRestarts", "leader-app")) >= 2, 15,
               "the program is started again")
    host.run("systemctl", "stop", "leader-app")
    return "exit status 2: started again"


def install_lock_app(host: Host, program: str, argument: str = "") -> None:
    """The installed example. With this TTL, only a release lets the next copy start."""
    text = (host.root / "usr/share/doc/raftd/examples/lock-app.service").read_text()
    host.unit("lock-app.service", text.replace("--reuid=app --regid=app", "--reuid=nobody --regid=nogroup")
              .replace("-- setpriv $AS_APP /usr/bin/app", f"--ttl 1h -- setpriv $AS_APP {program} {argument}")
              .replace("/usr/bin/app", program))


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


def rights_of_an_app(hosts: Hosts) -> str:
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
            expect(["permission" in line.lower() for line in said.splitlines()] == [True] * 3, said)
    return "with the modes 0660 and 0666, the units connect, and put, evict and node.key are refused"


def lock(hosts: Hosts) -> str:
    """The installed example outlasts a restart of raftd. If both stop, as at a shutdown, it releases its lock."""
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
    expect(rights["Uid:"] | rights["Gid:"] | rights["Groups:"] == {"65534"} and rights["CapPrm:"] == {"0" * 16}, status)
    hosts[0].run("systemctl", "restart", "raftd")
    hosts[0].ctl("holder", "app")
    expect(copies() == [before[0], "", ""], "the same process still runs, and no other")
    hosts[0].unit("down.target", "[Unit]\nConflicts=raftd.service lock-app.service\nAfter=raftd.service\n")
    hosts[0].run("systemctl", "start", "down.target")
    wait_until(lambda: any(copies()[1:]), 30, "another host runs the application")
    expect(sum(map(bool, copies())) == 1, copies())
    hosts[0].run("systemctl", "start", "raftd")
    for host in hosts:
        host.run("systemctl", "stop", "lock-app")
    return "outlasted a restart of raftd, and moved when both stopped"


STAMPED_APP = """#!/bin/sh
date +%s%N >/tmp/started
exec sleep infinity
"""

# `systemctl kill` signals one process after the other, so the guardian might release the lock before its turn.
KILLS = {"raftctl": 'pid=$(systemctl show -P MainPID "$0"); date +%s%N; kill -KILL "$pid"',
         "unit": 'date +%s%N; echo 1 >"/sys/fs/cgroup/system.slice/$0/cgroup.kill"'}


def contend(host: Host, place: int) -> None:
    """Start the installed example, with a TTL that cannot help. It gets this place in the line."""
    (host.root / "usr/local/bin/stamped-app").write_text(STAMPED_APP)
    (host.root / "usr/local/bin/stamped-app").chmod(0o755)
    host.run("rm", "-f", "/tmp/started")
    install_lock_app(host, "/usr/local/bin/stamped-app")
    host.run("systemctl", "start", "lock-app")
    wait_until(lambda: len(host.ctl("list", "app/")["kvs"]) == place, 30, f"{host.name} is in the line")


def started_ns(host: Host) -> int:
    return int(host.run("cat", "/tmp/started", check=False) or 0)


def fail_over_ms(holder: Host, unit: str, victim: str, successor: Host) -> int:
    """From SIGKILL until the application of the successor runs. The containers share one clock."""
    contend(successor, 2)
    expect(not started_ns(successor), "the successor waits")
    killed_ns = int(holder.run("sh", "-c", KILLS[victim], unit))
    took_ns = wait_until(lambda: started_ns(successor), 30, "the successor runs its application") - killed_ns
    for host, name in ((holder, unit), (successor, "lock-app")):
        host.run("systemctl", "stop", name)
    return round(took_ns / 1e6)


def killed_under_a_lock(hosts: Hosts) -> str:
    """The lock moves without its TTL if raftctl is killed, or its whole unit."""
    holder = hosts[2]
    ms: dict[str, list[int]] = {victim: [] for victim in KILLS}
    for victim in [*KILLS] * 3:
        contend(holder, 1)
        wait_until(lambda: started_ns(holder), 30, "the holder runs its application")
        ms[victim].append(fail_over_ms(holder, "lock-app.service", victim, hosts[0]))
    expect("no process is left in the control group of its holder" in holder.journal(), holder.journal()[-1000:])
    return f"the next holder ran {ms['raftctl']} ms after a kill of raftctl, {ms['unit']} ms after one of its unit"


ETCD_CLIENT = r"""#!/bin/bash
post() {
    exec 3<>/dev/tcp/127.0.0.1/2379
    printf 'POST /v3/%s HTTP/1.1\r\nHost: 127.0.0.1:2379\r\nContent-Length: %s\r\n\r\n%s' "$1" ${#2} "$2" >&3
    read -r _ status _ <&3
    test "$status" = 200
}
post lease/grant '{"ID":77,"TTL":3600}' && post election/campaign '{"name":"YXBw","lease":77}' && exec sleep infinity
"""


def lease_cgroup(hosts: Hosts) -> str:
    """A client of etcd's API wins the election `app`, with the same lease id each time. Then its unit is killed."""
    host = hosts[2]
    before = host.conf().read_text()
    host.edit(("#listen = 127.0.0.1:2379",
               "listen = 127.0.0.1:2379\nallow = nobody\nlease_cgroup = system.slice/client.service"))
    host.run("systemctl", "restart", "raftd")
    host.ctl("wait", "--for", "has-leader")
    (host.root / "usr/local/bin/client").write_text(ETCD_CLIENT)
    host.unit("client.service", "[Service]\nUser=nobody\nExecStart=/bin/bash /usr/local/bin/client\n")
    ms = []
    for _ in range(3):
        host.run("systemctl", "start", "client")
        wait_until(lambda: "lease 4d" in host.run("raftctl", "holder", "app", check=False), 30, "the client has won")
        ms.append(fail_over_ms(host, "client.service", "unit", hosts[0]))
    host.conf().write_text(before)
    host.run("systemctl", "restart", "raftd")
    return f"the next holder ran {ms} ms after a kill of the client's unit"


def api_put(host: Host, credentials: str, key: str) -> str:
    """The HTTP status, or "" if the connection was closed without one. A refused connection fails the test."""
    body = json.dumps({"key": base64.b64encode(key.encode()).decode()})
    request = (f"POST /v3/kv/put HTTP/1.1\r\nHost: 127.0.0.1:2379\r\nContent-Length: {len(body)}\r\n"
               f"Authorization: Basic {base64.b64encode(credentials.encode()).decode()}\r\n\r\n{body}")
    client = 'exec 3<>/dev/tcp/127.0.0.1/2379 || exit; env printf %s "$1" >&3; read -r _ status _ <&3; echo "$status"'
    return host.run("bash", "-c", client, "bash", request).strip()


def api(hosts: Hosts) -> str:
    """The commands of docs/api.md. With the socket unit, a restart refuses no connection."""
    host = hosts[2]
    blocks = re.findall(r"^```sh\n(.*?)^```$", (ROOT / "docs/api.md").read_text(), re.M | re.S)
    make_user, hold_port = (next(x for x in blocks if word in x) for word in ("new-user", "raftd-api.socket"))
    user = "patroni:" + host.run("sh", "-e", "-c", f"exec 2>&1; {make_user}").split()[-1]
    host.edit(("#listen = 127.0.0.1:2379", "listen = 127.0.0.1:2379"), ("#users = ", "users = "))
    host.run("systemctl", "restart", "raftd")
    host.run("sh", "-e", "-c", hold_port)
    wait_until(lambda: api_put(host, user, "/service/a") == "200", 30, "the user writes a key")
    expect(api_put(host, user, "/other") == "403", "the user is confined to its prefix")
    expect(api_put(host, "patroni:wrong", "/service/a") == "400", "a wrong secret is refused")
    host.run("systemctl", "reload", "raftd")
    statuses = []
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for _ in range(5):
            restart = pool.submit(host.run, "systemctl", "restart", "raftd")
            while not restart.done():
                statuses.append(api_put(host, user, "/service/a"))
            restart.result()
    host.run("systemctl", "stop", "raftd")
    expect(api_put(host, user, "/service/b") == "200", "a connection starts raftd, and waits for it")
    return f"five restarts: {len(statuses)} connections, 0 refused, {statuses.count('200')} puts succeeded"
