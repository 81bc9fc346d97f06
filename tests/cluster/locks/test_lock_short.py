"""A TTL below 3 s, and the filter that silences its addresses."""
import contextlib
import errno
import os
import signal
import socket
import subprocess
import time

import pytest
from address_hosts import V4, V6, Lan
from exec_jobs import FAILED, Exec
from harness import CALM, DEFAULT_TIMING, wait_until
from lan import ip
from lock_jobs import holding, leases, waiting
from needs import needs_program
from timing import Stopwatch
from views import metrics

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="a BPF filter needs root")

SHORT = ("--ttl", "2s")
BOTH = (*SHORT, "--address", V6)
SILENCE_S = 2.04  # the filter begins a tenth of that TTL after the last put, whose linger time is 2.25 s
DELAYS = "raftd_lock_renewal_delay_seconds"


@pytest.fixture(name="lan")
def _lan(make_cluster, request):
    """With CALM, raftd raises the TTL to 20 s, so a busy machine costs no lock. raftctl still uses the filter."""
    node = make_cluster(1, options=getattr(request, "param", CALM)).formed()[1]
    with contextlib.ExitStack() as stack:
        yield Lan(stack, node)


def tc(host, words):
    return subprocess.check_output([*host.inside, "tc", *words.split()], text=True)


def filters(host, interface=None):
    return tc(host, f"filter show dev {interface or host.interface} egress").count("raftctl")


def answers(address, patience):
    """Does a host refuse a connection to a closed port? Its kernel answers, so a late process cannot look silent."""
    with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET) as client:
        client.settimeout(patience)
        return client.connect_ex((address, 7)) == errno.ECONNREFUSED


def last_answer(node, address, since):
    """A stopwatch from a time at which the filter had not begun yet, as late as the test can see it."""
    while True:
        asked_at = Stopwatch()
        if not answers(address, 0.2) or not node.ok("leases")["leases"]:
            return since
        since = asked_at


def signs_of_life(group, lan, address, fault):
    """Ends a new holder, and returns what its host still answers after the end of the lease. Returns None if the test
    was too late for that, because the host may answer again when the filter has ended.

    The test keeps the address on the host, as a kernel does that is late."""
    prefix = f"{address}/{24 if address == V4 else 64} dev eth1"
    holding(lan.lock(lan.a, address, *SHORT, prefix=group.command()))
    asked_at = Stopwatch()
    wait_until(lambda: answers(address, 0.2), 30, "the holder answers")
    group.kill() if fault == "kill" else group.freeze()
    lan.a.ip(f"address replace {prefix} valid_lft 60 preferred_lft 0" + (" nodad" if address == V6 else ""))
    silence = last_answer(lan.node, address, since=asked_at)
    wait_until(lambda: not lan.node.ok("leases")["leases"], 30, "the lease has ended")
    signs = ["a packet"] * answers(address, 0.1)
    ip(f"neighbour flush to {address} dev lan")
    signs += ["its MAC address"] * (answers(address, 0.1) or "lladdr" in ip(f"neighbour show {address}"))
    is_late = silence.has_passed(SILENCE_S)
    wait_until(lambda: answers(address, 0.2), 30, "the forgotten filter does nothing")
    group.kill()
    group.wait_for("populated 0")
    group.freeze(False)
    lan.a.ip(f"address del {prefix}")
    return None if signs and is_late else signs


@pytest.mark.no_sanitizer("raftctl has to renew a TTL of 2 s")
@pytest.mark.parametrize("lan", [DEFAULT_TIMING], ids=["2s"], indirect=True)
@pytest.mark.parametrize("address", [V4, V6])
@pytest.mark.parametrize("fault", ["kill", "freeze"])
@pytest.mark.timed
def test_the_kernel_silences_the_address_of_a_holder_without_processes(group, lan, address, fault):
    """The host has a second interface. Only silence passes: a trial that was too late proves nothing."""
    ip(f"link add port9 up master lan type veth peer name second netns {lan.a.holder.pid}")
    lan.a.ip("link set second up")
    trials = (signs_of_life(group, lan, address, fault) for _ in range(5))
    assert next((signs for signs in trials if signs is not None), "each trial was too late") == []


@pytest.mark.smoke
@needs_program("tc")
def test_it_moves_and_leaves_no_filter(lan):
    first, second = lan.pair(V4, *BOTH)
    assert (filters(lan.a), filters(lan.b)) == (2, 0)
    lan.node.ok("step-down", "--lock", "m")
    first.wait()
    assert (filters(lan.a), filters(lan.b)) == (0, 2)
    third = waiting(lan.lock(lan.a, V4, *BOTH))
    second.signal(signal.SIGKILL)
    holding(third)
    assert filters(lan.b) == 0 and lan.stays(V4) == lan.stays(V6) == [lan.a, lan.b, lan.a]


def test_the_filter_returns_covers_new_interfaces_and_keeps_those_of_others(lan):
    tc(lan.a, "qdisc add dev eth1 clsact")
    subprocess.run([*lan.a.inside, "tc", "filter", "add", "dev", "eth1", "egress", "bpf", "bytecode", "1,6 0 0 0"],
                   check=True)
    job = holding(lan.lock(lan.a, V4, *SHORT))
    tc(lan.a, "filter del dev eth1 egress prio 1")
    lan.a.ip("link add new type veth peer name other")
    wait_until(lambda: filters(lan.a) == filters(lan.a, "new") == 1, 30, "each interface has the filter")
    job.signal(signal.SIGTERM)
    job.wait()
    assert filters(lan.a) == filters(lan.a, "new") == 0 and "bytecode" in tc(lan.a, "filter show dev eth1 egress")


def test_the_next_holder_on_the_same_host_waits_for_the_kernel(group, lan):
    """The lease ends while the address still has most of its lifetime."""
    holding(lan.lock(lan.a, V4, *SHORT, prefix=group.command()))
    (lease,) = leases(lan.node)
    second = waiting(lan.lock(lan.a, V4, *SHORT))
    group.freeze()
    lan.node.ok("remove-lease", "--force", lease)
    holding(second)
    wait_until(lambda: answers(V4, 0.2), 30, "the new holder answers")
    group.kill()


def test_it_is_refused_if_the_filter_cannot_work(lan):
    def refusal(*options, prefix=()):
        job = lan.lock(lan.a, V4, *SHORT, *options, prefix=prefix)
        assert job.wait() == FAILED and "--ttl 3s or more" in job.err
        return job.err

    revision = lan.node.status()["revision"]
    assert "--force does not work" in refusal("--force")
    if os.path.exists("/proc/self/ns/time"):
        assert "another clock" in refusal(prefix=("unshare", "--time", "--boottime=9", "--fork"))
    tc(lan.a, "qdisc add dev eth1 ingress")
    assert "to eth1: " in refusal() and not tc(lan.a, "filter show dev eth1 ingress")
    assert lan.node.status()["revision"] == revision


def test_it_needs_cap_bpf_which_the_program_does_not_inherit(lan):
    def run(host, capabilities):
        host.inside += ["setpriv", "--securebits=+noroot", f"--inh-caps={capabilities}",
                        f"--ambient-caps={capabilities}"]
        job = lan.lock(host, V4, *SHORT, command=("grep", "CapEff", "/proc/self/status"))
        job.wait()
        return job

    assert "needs the capability CAP_BPF" in run(lan.a, "+net_admin,+net_raw").err
    assert int(run(lan.b, "+net_admin,+net_raw,+bpf").out.split()[1], 16) == 0


@pytest.mark.timed
def test_a_raised_ttl_gets_a_note_and_a_late_renewal_shows_in_the_metric(make_cluster):
    def slower_than(seconds):
        now = metrics(node)
        return now[f"{DELAYS}_count"] - now[f'{DELAYS}_bucket{{le="{seconds}"}}']

    node = make_cluster(1, options={"raft.election_timeout": "1s"}).formed()[1]
    with Exec(node, "sleep", "1d", options=("--ttl", "1s"), lock="m") as job:
        holding(job).said("the TTL is 4.0s instead of 1.0s", 30)
        assert "election_timeout" in job.err
        wait_until(lambda: metrics(node)[f"{DELAYS}_count"], 30, "a renewal is counted")
        job.signal(signal.SIGSTOP)
        time.sleep(1.2)
        job.signal(signal.SIGCONT)
        wait_until(lambda: slower_than(0.1), 30, "the late renewal is counted")
        assert not slower_than(4) and job.commands()


def test_only_raftctl_and_its_guardian_have_the_priority_of_the_unit(make_cluster):
    node = make_cluster(1).formed()[1]
    as_in_the_unit = ("nice", "-n", "-5", "chrt", "--reset-on-fork", "--other", "0")
    with Exec(node, "sleep", "1d", lock="m", prefix=as_in_the_unit) as job:
        pids = holding(job).pid, job.guardian, job.commands()[0].pid
        raised = os.getpriority(os.PRIO_PROCESS, 0) - 5
        assert [os.getpriority(os.PRIO_PROCESS, pid) for pid in pids] == [raised, raised, max(raised, 0)]
