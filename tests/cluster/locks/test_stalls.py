"""raftctl gets no processor time. It keeps its claim if it can, and otherwise names the cause."""
import contextlib
import os
import signal
import subprocess

import pytest
from cgroups import cpu_quota
from exec_jobs import LOST, Exec, claims_expire

PRIORITY = ("nice", "-n", "-40", "nice", "-n", "5", "chrt", "--reset-on-fork", "--other", "0")  # -15, as the units
needs_priority = pytest.mark.skipif(bool(subprocess.run(["nice", "-n", "-40", "true"], capture_output=True,
                                                        check=False).stderr), reason="needs CAP_SYS_NICE")


@pytest.fixture(name="node")
def _node(make_cluster):
    return make_cluster(1, options={"raft.election_timeout": "2s"}).formed()[1]


@pytest.fixture(name="half_a_core")
def _half_a_core():
    with contextlib.ExitStack() as stack:
        try:
            prefix = stack.enter_context(cpu_quota(50, weight=1000))
        except OSError as error:
            pytest.skip(f"no control group with a CPU quota can be made: {error}")
        yield prefix


def said_after_a_stall(node, **how):
    with Exec(node, "sleep", "1d", **how) as job:
        job.running()
        job.signal(signal.SIGSTOP)
        job.gone(30)
        job.signal(signal.SIGCONT)
        assert job.wait() == LOST
        assert "raftctl itself got no processor time for " in job.err
        return job.err


@pytest.mark.smoke
@pytest.mark.parametrize("how", [{}, {"lock": "m", "options": ("--ttl", "8s")}], ids=["exec", "lock"])
def test_a_stall_is_not_blamed_on_raftd(node, how):
    assert "give raftctl Nice=-15" in said_after_a_stall(node, **how) or os.nice(0) <= -15


@pytest.mark.slow
@pytest.mark.parametrize("with_raftctl", [False, True], ids=["raftd", "host"])
@pytest.mark.timed
def test_a_stall_of_half_an_election_timeout_stops_nothing(make_cluster, with_raftctl):
    cluster = make_cluster(3, options={"raft.election_timeout": "8s", "raft.heartbeat_interval": "2600ms"}).formed()
    leader = cluster.leader()
    with Exec(leader, "sleep", "1d") as job:
        before = job.running(seconds=30)
        pids = [leader.pid, *([job.pid, job.guardian] if with_raftctl else [])]
        for number, seconds in ((signal.SIGCONT, 1), (signal.SIGSTOP, 4), (signal.SIGCONT, 2)):
            for pid in pids:
                os.kill(pid, number)
            claims_expire(seconds)
        assert job.commands() == before, job.err


@needs_priority
def test_the_quota_is_named(node, half_a_core):
    said = said_after_a_stall(node, prefix=(*half_a_core, *PRIORITY))
    assert "its control group has a CPU quota. If that repeats, raise CPUQuota=" in said


@needs_priority
@pytest.mark.parametrize("text, has_quota", [("50000 100000", True), ("max 100000", False)])
def test_the_quota_of_a_container(node, text, has_quota):
    """Its own group of cgroup2 is the top of /sys/fs/cgroup."""
    mount = f'mount -t tmpfs none /sys/fs/cgroup && echo {text} >/sys/fs/cgroup/cpu.max && exec "$@"'
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode:
        pytest.skip("needs a mount namespace")
    said = said_after_a_stall(node, prefix=("unshare", "--mount", "sh", "-c", mount, "sh", *PRIORITY))
    assert ("raise CPUQuota=" if has_quota else "or [raft] election_timeout") in said


@needs_priority
@pytest.mark.slow
@pytest.mark.no_sanitizer("raftctl has to be as fast as it is for users")
@pytest.mark.timed
def test_busy_workers_under_a_quota(make_cluster, half_a_core):
    """With the default election timeout, and the settings of leader-app.service. Other tests can stall
    raftctl, too, so it has three trials. Without those settings, each one has several kills."""
    node = make_cluster(1, options={"raft.election_timeout": "500ms", "raft.heartbeat_interval": "100ms"}).formed()[1]
    os.setpriority(os.PRIO_PROCESS, node.pid, -15)
    workers = "for i in $(seq 16); do while :; do :; done & done; wait"
    for _ in range(3):
        with Exec(node, "sh", "-c", workers, prefix=(*half_a_core, *PRIORITY)) as job:
            try:
                job.process.wait(20)
            except subprocess.TimeoutExpired:
                assert job.running(17)
                return
    pytest.fail(job.err)
