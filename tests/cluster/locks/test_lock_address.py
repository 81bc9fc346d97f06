"""raftctl lock --address. Two hosts and a client are network namespaces on one bridge, and share one raftd."""
import contextlib
import ctypes
import os
import re
import resource
import signal
import subprocess
import sys
import time

import pytest
from address_hosts import V4, V6
from exec_jobs import FAILED, LOST
from harness import wait_until
from lan import ip
from lock_jobs import LONG, ONCE, holding, waiting
from needs import needs_namespaces, needs_strace

pytestmark = needs_namespaces

SHORT = ("--ttl", "3s")
BINDS = ("import os, socket, sys; socket.socket(socket.AF_INET6 if ':' in sys.argv[1] else socket.AF_INET)"
         ".bind((sys.argv[1], 80)); print('bound', flush=True); os.execlp('sleep', 'sleep', '1d')")


def ipv6_routes(host):
    return subprocess.check_output([*host.inside, "ip", "-6", "route"])


def misdirect(address):
    ip(f"neighbour replace {address} dev lan lladdr 02:00:00:00:00:99 nud stale")


@pytest.mark.parametrize("address", [V4, V6])
def test_it_moves_with_the_lock(lan, address):
    ends = [lambda job: job.signal(signal.SIGTERM), lambda job: job.signal(signal.SIGKILL),
            lambda job: os.kill(job.commands()[0].pid, signal.SIGKILL),
            lambda job: os.kill(job.guardian, signal.SIGKILL),
            lambda job: lan.node.ok("evict", "m"), lambda job: lan.node.ok("step-down", "--lock", "m")]
    hosts, routes = [lan.a, lan.b] * 3 + [lan.a], ipv6_routes(lan.a)
    misdirect(address)
    job = lan.lock(lan.a, address, command=(sys.executable, "-S", "-c", BINDS, address))
    wait_until(lambda: job.out, 30, "the program has bound the address")
    assert lan.node.ok("holder", "m")["value"] == address
    for end, host in zip(ends, hosts[1:]):
        following = waiting(lan.lock(host, address))
        end(job)
        last, job = job, holding(following)
        lan.until_neighbour_is(address, host)
    assert last.wait() == LOST and "raftctl: lock: the lock with fence" in last.err
    misdirect(address)  # as if the announcement had been lost
    lan.until_neighbour_is(address, lan.a)
    assert lan.stays(address) == hosts
    assert ipv6_routes(lan.a) == routes and "src fd09::1 " in lan.a.ip("route get fd09::9")


def test_without_a_command_and_beside_a_waiting_place(lan):
    job = lan.lock(lan.a, f"{V4}/24", "--interface", "eth1", "--value", "v", command=())
    job.said(f"holding {V4}/24 on eth1", 30)
    waiting(lan.lock(lan.a, V4)).signal(signal.SIGKILL)
    wait_until(lambda: len(lan.node.ok("leases")["leases"]) == 1, 30, "its guardian has left the line")
    rival = lan.lock(lan.a, V4, name="other")
    assert rival.wait() == LOST and "one lock for each address" in rival.err
    assert lan.a.has(V4) and lan.node.ok("holder", "m")["value"] == "v"
    job.signal(signal.SIGTERM)
    assert job.wait() == 0 and not lan.a.has(V4) and lan.stays(V4) == [lan.a]


def test_raftd_waits_for_the_kernel_after_a_kill_of_all(group, lan):
    _, second = lan.pair(V4, prefix=group.command())
    group.kill()
    holding(second)
    assert lan.stays(V4) == [lan.a, lan.b]


@pytest.mark.timed
def test_a_frozen_holder_loses_it_in_time_and_for_good(group, lan):
    """With a slowdown, raftd raises the TTL, and the address has more time to end."""
    first, second = lan.pair(V6, *SHORT, prefix=group.command())
    group.freeze()
    holding(second)
    group.freeze(False)
    assert first.wait() == LOST and lan.stays(V6) == [lan.a, lan.b]


def test_a_failed_removal_delays_the_release(lan):
    first, second = lan.pair(V4)
    resource.prlimit(first.pid, resource.RLIMIT_NOFILE, (5, 5))  # no new socket
    first.signal(signal.SIGTERM)
    holding(second)
    assert lan.stays(V4) == [lan.a, lan.b] and "could not remove" in first.err


@contextlib.contextmanager
def cannot_end(pid):
    """The parent of a traced process learns of its end only after the tracer has waited for it."""
    ptrace_seize = 0x4206
    assert ctypes.CDLL(None).ptrace(ptrace_seize, pid, None, None) == 0
    try:
        yield
    finally:
        os.kill(pid, signal.SIGKILL)
        while os.WIFSTOPPED(os.waitpid(pid, 0)[1]):
            pass


@needs_strace
def test_a_removed_lease_takes_it_before_the_program_ends(lan):
    job = holding(lan.lock(lan.a, V4))
    with cannot_end(job.commands()[0].pid):
        lan.node.ok("remove-lease", "--force", lan.node.ok("holder", "m")["lease"])
        wait_until(lambda: not job.commands(), 30, "the program is killed")
        assert not lan.a.has(V4) and job.process.poll() is None


def test_it_outlasts_raftd_and_comes_back_but_needs_a_carrier(lan):
    first, second = lan.pair(V4)
    lan.node.stop()
    puts = lan.read_log().count(V4)
    wait_until(lambda: lan.read_log().count(V4) >= puts + 2, 30, "it is refreshed without raftd")
    lan.node.start()
    assert lan.stays(V4) == [lan.a]
    lan.a.ip(f"address del {V4}/24 dev eth1")
    wait_until(lambda: lan.a.has(V4), 30, "it is back")
    ip("link set port2 down")
    second.said("waiting outside the queue: the interface eth2 has no carrier", 30)
    lan.a.ip("link set eth1 down")
    assert first.wait(30) == LOST and "eth1 is down" in first.err
    assert not lan.in_lines()
    ip("link set port2 up")
    holding(second)
    assert lan.stays(V4) == [lan.a, lan.a, lan.b]


@pytest.mark.smoke
def test_in_a_subnet_of_its_own(lan):
    jobs = [holding(lan.lock(lan.a, each, "--interface", "eth1", name=each[:2]))
            for each in ("10.8.0.1/24", "fd08::1/64")]
    assert "dev eth1" in lan.a.ip("route get fd08::2")
    lan.a.ip("address add 10.8.0.2/24 dev eth1")
    jobs[0].signal(signal.SIGTERM)
    jobs[0].wait()
    assert lan.a.has("10.8.0.2") and not lan.a.has("10.8.0.1")


def sources(host):
    return {re.search(r"src (\S+)", host.ip(f"route get {each}"))[1] for each in ("10.9.0.9", "192.0.2.200")}


def restore_own_address(host):
    host.ip("address add 10.9.0.1/24 dev eth1")
    host.ip("route replace default via 10.9.0.9")


def test_it_is_not_the_source_after_a_flush(lan):
    job = holding(lan.lock(lan.a, V4))
    lan.a.ip("address flush dev eth1")
    wait_until(lambda: "10.9.0.0/24" in lan.a.ip("route"), 30, "it is back, and can answer its clients")
    restore_own_address(lan.a)
    assert sources(lan.a) == {"10.9.0.1"}
    wait_until(lambda: re.findall(rf"{V4}/\d+", lan.a.ip("address")) == [f"{V4}/24"], 30, "it has its prefix again")
    assert sources(lan.a) == {"10.9.0.1"}
    lan.a.ip("address flush dev eth1")
    wait_until(lambda: lan.a.has(V4), 30, "it is back")
    job.signal(signal.SIGTERM)
    job.wait()
    assert not lan.a.has(V4) and not lan.a.ip("route")


def test_it_makes_way_for_an_address_that_the_host_gets_later(lan):
    lan.a.ip("address flush dev eth1")
    holding(lan.lock(lan.a, f"{V4}/24", *LONG, "--interface", "eth1"))
    restore_own_address(lan.a)
    wait_until(lambda: f"{V4}/24 scope global secondary" in lan.a.ip("address"), 30, "it is the second one")
    assert sources(lan.a) == {"10.9.0.1"}


def test_the_program_inherits_only_other_capabilities(lan):
    three = "+net_admin,+net_raw,+net_bind_service"
    prefix = ["setpriv", "--securebits=+noroot", f"--inh-caps={three}", f"--ambient-caps={three}"]
    lan.a.inside += prefix
    job = lan.lock(lan.a, V4, command=("grep", "CapEff", "/proc/self/status"))
    assert job.wait() == 0 and int(job.out.split()[1], 16) == 1 << 10, job.err


def test_an_address_of_another_host(lan):
    shared = holding(lan.lock(lan.a, V4, name="shared"))
    lan.b.ip(f"address add {V4}/24 dev eth2")
    refused = [lan.lock(lan.a, address, *SHORT, "--wait-timeout", "1s", name=address)
               for address in ("10.9.0.2", "fd09::2")]
    lan.b.ip(f"address add {V6}/64 dev eth2 nodad")
    patient = lan.lock(lan.a, V6)
    patient.said("waiting up to", 30)
    lan.b.ip(f"address del {V6}/64 dev eth2")  # as a previous holder does
    holding(patient)
    holding(lan.lock(lan.a, "10.9.0.9", "--force", name="forced"))
    for job in refused:
        assert job.wait(30) == FAILED and f"outside the queue: another host (MAC {lan.b.mac})" in job.err
    assert "10.9.0.2/" not in lan.read_log() and lan.in_lines() == 3
    shared.said(f"(MAC {lan.b.mac}) has {V4}, too", 30)
    assert lan.a.has(V4) and ", too" not in patient.err


@pytest.mark.parametrize("address, settings", [(V4, "/24"), (V6, "/64 nodad")])
def test_it_waits_outside_the_line_while_another_host_has_the_address(lan, address, settings):
    lan.b.ip(f"address add {address}{settings} dev eth2")
    job = lan.lock(lan.a, address)
    job.said(f"waiting outside the queue: another host (MAC {lan.b.mac})", 30)
    wait_until(lambda: not lan.in_lines(), 30, "it has left the line")
    assert "another host answered for the address" in lan.node.run("history", "--lock", "m").stdout.decode()
    lan.b.ip(f"address del {address}{settings.split()[0]} dev eth2")
    holding(job)
    assert lan.stays(address) == [lan.b, lan.a]


@pytest.mark.parametrize("options, says", [(("--interface", "late0"), "no interface 'late0'"),
                                           ((), "no interface has a subnet")])
def test_it_waits_for_an_interface_that_comes_later(lan, options, says):
    job = lan.lock(lan.a, "10.5.0.100/24", *LONG, *options)
    job.said("waiting outside the queue", 30)
    assert says in job.err and not lan.in_lines()
    lan.a.ip("link add late0 up type veth peer name late1")
    lan.a.ip("link set late1 up")
    lan.a.ip("address add 10.5.0.1/24 dev late0")
    holding(job)
    assert "10.5.0.100/24" in lan.a.ip("address show late0")


def test_it_waits_while_the_host_has_the_address_in_another_way(lan):
    lan.a.ip(f"address add {V4}/24 dev eth1")
    job = lan.lock(lan.a, V4)
    job.said("configured on eth1 already", 30)
    lan.a.ip(f"address del {V4}/24 dev eth1")
    holding(job)


def test_a_standby_leaves_the_line_when_its_host_gets_the_address(lan):
    _, second = lan.pair(V4)
    lan.b.ip(f"address add {V4}/24 dev eth2")
    second.said("outside the queue: --address: " + V4 + " is configured on eth2", 30)


@pytest.mark.slow
def test_a_standby_probes_however_long_it_has_waited(lan):
    first, second = lan.pair(V4)
    time.sleep(6)
    first.signal(signal.SIGSTOP)  # it does not learn of the loss, and the kernel keeps its address for 2 s
    lan.node.ok("remove-lease", "--force", lan.node.ok("holder", "m")["lease"])
    holding(second)
    assert lan.stays(V4) == [lan.a, lan.b]


def test_refusals_come_before_the_line(lan):
    def refusal(*options):
        job = lan.lock(lan.a, *options)
        assert job.wait() == FAILED
        return job.err

    revision = lan.node.status()["revision"]
    assert "use --ttl 3s or more" in refusal(V4, "--ttl", "2s", "--force")
    assert "is not an IP address" in refusal("10.9.0.100:80")
    assert "not the address of a host" in refusal("10.9.0.255")
    assert "not the address of a host" in refusal("224.0.0.1") and "of a host" in refusal("10.1.1.0/24")
    assert "no interface" in refusal(V4, "--interface", "longer-than-any-name")
    assert "no interface 'eth7'" in refusal(V4, "--interface", "eth7", *ONCE)
    assert "no interface has a subnet" in refusal("10.1.1.1/24", *ONCE)
    assert "configured on eth1 already" in refusal("10.9.0.1", *ONCE) and "already" in refusal("fd09::1/64", *ONCE)
    lan.a.ip("address add 10.9.0.7/24 dev lo")
    assert "several interfaces" in refusal(V4)
    inside = lan.a.inside
    for missing in ("net_admin", "net_raw"):
        lan.a.inside = [*inside, "setpriv", f"--bounding-set=-{missing}"]
        assert "AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW" in refusal(V6)
    assert lan.node.status()["revision"] == revision
