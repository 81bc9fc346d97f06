"""A lease ends as soon as no process is left in the control group of its client. Each TTL is an hour."""
import contextlib
import http.client
import json
import multiprocessing
import os
import socket
import subprocess

import cgroups
import pytest
from admin_socket import AdminSocket
from certs import Certs
from gateway import Client
from harness import CALM, EXIT_CONFIG, RAFTD, SLOWDOWN, UnixHTTPConnection, free_ports, wait_until

HOUR_S = 3600
MOVED = "has left its control group"


@pytest.fixture
def new_group():
    if reason := cgroups.why_unavailable():
        pytest.skip(reason)
    with contextlib.ExitStack() as stack:
        yield lambda parent=None: stack.enter_context(cgroups.Group(parent))
    for child in multiprocessing.active_children():
        child.join()


class Tenant:
    """A process in a group. It runs the generator `work` up to each yield, and keeps its connections open."""

    def __init__(self, group, work):
        self.group = group
        self.pipe, other = multiprocessing.Pipe()
        self.process = multiprocessing.get_context("fork").Process(target=self.serve, args=(other, work), daemon=True)
        self.process.start()
        other.close()
        self.lease = self.step()

    def serve(self, pipe, work):
        self.group.add(os.getpid())
        while pipe.recv():
            pipe.send(next(work))

    def step(self):
        self.pipe.send(True)
        assert self.pipe.poll(60 * SLOWDOWN)
        return self.pipe.recv()

    def kill(self):
        self.process.kill()
        self.process.join()


def ask(admin, command, **fields):
    admin.send((command, fields))
    code, message, result = admin.reply()
    assert code == 0, message
    return result


def contestant(node, path, name=None):
    """Each further step renews the lease on a new connection."""
    admin = AdminSocket(node.sock)
    lease = int(ask(admin, "add-lease", ttl_ms=HOUR_S * 1000, cgroup=path)["lease"], 16)
    if name:
        ask(admin, "enter-lock", key=name, lease=lease, cgroup=path)
    yield lease
    while True:
        admin = AdminSocket(node.sock)
        yield ask(admin, "renew-lease", lease=lease, cgroup=path)


def named(node, group, name=None):
    return Tenant(group, contestant(node, f"/{group.path}", name))


def exists(node, lease):
    return f"{lease:x}" in [each["lease"] for each in node.ok("leases")["leases"]]


def until_revoked(node, *tenants):
    for tenant in tenants:
        wait_until(lambda tenant=tenant: not exists(node, tenant.lease), 30, f"lease {tenant.lease:x} is revoked")


def until_logged(node, text, count=1):
    wait_until(lambda: node.log_text().count(text) >= count, 30, f"the log has '{text}'")


def let_raftd_look(node, new_group):
    """raftd has seen the ends of earlier groups when it has seen the end of a later one."""
    last = named(node, new_group())
    last.kill()
    until_revoked(node, last)


def test_the_end_of_a_group_moves_its_lock(brisk, new_group):
    leader = brisk.leader()
    node = brisk.others(leader)[0]
    holder, waiter, third, fourth = (named(node, new_group(), "db") for _ in range(4))
    waiter.group.kill()
    until_revoked(node, waiter)
    until_logged(node, "removed a waiting candidate")
    node.ok("evict", "--no-wait", "db")
    holder.group.remove()
    holder.group.make()  # as for a restarted unit
    restarted = named(node, holder.group)
    until_revoked(node, holder)
    until_logged(node, f"of its holder lease={holder.lease:x} cgroup=/{holder.group.path} lock=db")
    assert "\nraftd_cgroup_revocations_total 2\n" in node.get("/metrics").text

    node.restart()
    brisk.settled()
    third.step()
    third.step()
    (leader if brisk.leader() is node else brisk.leader()).kill()
    third.group.kill()
    wait_until(lambda: node.ctl("holder", "db").obj.get("lease") == f"{fourth.lease:x}", 30, "the lock has moved")
    assert exists(node, restarted.lease)
    brisk.kill()


@pytest.mark.smoke
def test_a_unit_with_raftctl_lock_is_killed(single, new_group):
    node, unit = single[1], new_group()
    with subprocess.Popen(unit.command(*node.command("lock", "--ttl", "1h", "db", "--", "sleep", HOUR_S))):
        try:
            wait_until(lambda: len(unit.pids()) >= 3 and node.ctl("holder", "db").obj.get("lease"), 30, "it runs")
        finally:
            unit.kill()
    until_logged(node, "released a lock")
    assert node.ok("leases")["leases"] == []


def test_what_is_no_proof(api_node, new_group):
    node = api_node
    frozen, parent, moved, shared = (named(node, new_group()) for _ in range(4))
    frozen.group.freeze()
    child = Tenant(new_group(parent.group), iter([None]))
    parent.kill()
    new_group().add(moved.process.pid)
    node.ok("renew-lease", f"{shared.lease:x}")
    shared.kill()
    other = new_group()
    bystander = Tenant(other, iter([None]))
    liars = [Tenant(group, contestant(node, path.format(group.path, other.path)))
             for path in ("/{1}", "/{1}/../{0}", "/{0}/..", "{0}", "/", "/{0}\0", "/missing")
             for group in [new_group()]]
    until_logged(node, MOVED)
    for tenant in (moved, bystander, *liars):
        tenant.kill()
    let_raftd_look(node, new_group)
    kept = [exists(node, tenant.lease) for tenant in (frozen, parent, moved, shared, *liars)]
    assert all(kept), kept
    child.kill()
    until_revoked(node, parent)


def granting(connection, is_v1=False, lease=None):
    """With `lease`, it only renews. Each further step renews on the same connection."""
    client = Client("localhost:1")
    client.connection = connection
    if not lease:
        lease = (int(client.ok("/v1/leases?ttl=1h")["lease"], 16) if is_v1
                 else int(client.ok("lease/grant", {"TTL": HOUR_S})["ID"]))
        yield lease
    while True:
        client.ok(*([f"/v1/leases/{lease:x}"] if is_v1 else ["lease/keepalive", {"ID": lease}]))
        yield lease


def putting(connection):
    connection.request("PUT", "/v1/keys/nightly?ttl=1h", "done")
    yield int(json.load(connection.getresponse())["lease"], 16)


def has_ipv6():
    with contextlib.suppress(OSError), socket.create_server(("::1", 0), family=socket.AF_INET6):
        return True
    return False


@pytest.mark.parametrize("https", [False, True])
def test_lease_cgroup(make_cluster, new_group, tmp_path, https):
    listed, unlisted = new_group(), new_group()
    certs = Certs(tmp_path / "certs", ids="1") if https else None
    secure = {**certs.options(1), "api.https": "yes"} if https else {}
    cluster = make_cluster(1, api=True, options={**CALM, **secure, "api.lease_cgroup": listed.path})
    node, host = cluster[1], cluster.address
    ends = [(host, node.api_port)]
    node.options["api.listen"] = [node.api, f"unix:{node.dir}/api.sock"]
    if has_ipv6():
        six, mapped = free_ports(host, 2)
        node.options |= {"api.open": "yes"}
        node.options["api.listen"] += [f"[::1]:{six}", f"[::ffff:{host}]:{mapped}"]
        ends += [("::1", six), (host, mapped), (f"::ffff:{host}", node.api_port)]
    cluster.formed()

    def connect(end=ends[0]):
        if https:
            return http.client.HTTPSConnection(*end, context=certs.client(alpn="http/1.1"))
        return http.client.HTTPConnection(*end)

    stranger = Tenant(unlisted, granting(connect()))
    stranger.kill()
    writer = Tenant(listed, putting(connect()))
    writer.kill()
    for number, connection in enumerate([*map(connect, ends), UnixHTTPConnection(node.dir / "api.sock", 60)]):
        tenant = Tenant(listed, granting(connection, is_v1=number % 2))
        tenant.step()
        assert node.status()["lease_cgroups"] == [{"path": f"/{listed.path}", "leases": 1, "trouble": None}]
        listed.kill()
        until_revoked(node, tenant)
    assert exists(node, stranger.lease) and exists(node, writer.lease)

    renewer = Tenant(new_group(listed), granting(connect(), lease=stranger.lease))
    renewer.kill()
    until_revoked(node, renewer)

    moved = Tenant(listed, granting(connect()))
    unlisted.add(moved.process.pid)
    until_logged(node, MOVED)
    moved.step()
    moved.kill()
    let_raftd_look(node, new_group)
    assert exists(node, moved.lease)

    dropped, added = Tenant(listed, granting(connect())), Tenant(unlisted, granting(connect()))
    node.options["api.lease_cgroup"] = unlisted.directory
    node.write_conf()
    assert node.ok("reload")["changed"] == ["api.lease_cgroup"]
    added.step()
    dropped.kill()
    added.kill()
    until_revoked(node, added)
    assert exists(node, dropped.lease)


def test_raftd_says_why_a_group_has_no_effect(make_cluster, new_group):
    own, good, threaded = new_group(), new_group(), new_group(new_group())
    (threaded.directory / "cgroup.type").write_text("threaded")
    reasons = {own.path: "raftd itself runs in the group", threaded.path: "the group is threaded",
               r"system.slice/no\x2dsuch.service": "the group does not exist now"}
    node = make_cluster(1, api=True, options={"api.lease_cgroup": [good.path, *reasons]})[1].start()
    own.add(node.process.pid)
    shown = node.run("status", text=True).stdout
    checked = subprocess.run(own.command(RAFTD, "-c", node.conf, "--check-config"), capture_output=True, text=True,
                             check=True).stderr
    node.stop()
    assert f"cgroup    /{good.path}, leases 0\n" in shown and f"/{good.path} " not in checked
    for path, reason in reasons.items():
        assert f"/{path}, leases 0; no effect: {reason}" in shown
        assert f"warning: api.lease_cgroup: /{path} has no effect: {reason}" in checked


@pytest.mark.parametrize("group", ["system.slice/patroni.service",
                                   "system.slice/system-patroni.slice/patroni@17.service"])
def test_lease_cgroup_is_refused_for_patroni(make_cluster, group):
    node = make_cluster(1, api=True, options={"api.lease_cgroup": group})[1]
    node.write_conf()
    done = subprocess.run([RAFTD, "-c", node.conf, "--check-config"], capture_output=True, text=True, check=False)
    assert done.returncode == EXIT_CONFIG and "two primaries" in done.stderr, done.stderr
