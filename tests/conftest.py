"""Fixtures of tests/cluster and tests/apps. See lib/harness.py."""
import os
import re
import resource
import signal

import pytest

import harness
import small_disk


@pytest.hookimpl(tryfirst=True, hookwrapper=True)
def pytest_runtest_makereport(item):
    outcome = yield
    if outcome.get_result().failed:
        item.failed_before = True


def pytest_configure():
    # A background run ignores these signals, and its children would inherit that.
    for number, usual in {signal.SIGINT: signal.default_int_handler, signal.SIGHUP: signal.SIG_DFL,
                          signal.SIGQUIT: signal.SIG_DFL}.items():
        if signal.getsignal(number) is signal.SIG_IGN:
            signal.signal(number, usual)
    for program in (harness.RAFTD, harness.RAFTCTL):
        if not program.exists():
            pytest.exit(f"{program} does not exist: build first, or set RAFTD_BUILD", 2)


@pytest.fixture
def make_cluster(request):
    """Makes clusters for one test. At the end of the test they are shut down and checked. If the
    test failed, their logs are printed and their directories are kept."""
    made = []

    def make(count, **options):
        name = re.sub(r"\W+", "-", request.node.name.removeprefix("test_"))
        cluster = harness.Cluster(count, name=name, **options)
        made.append(cluster)
        return cluster

    yield make
    failures = []
    for cluster in made:
        cluster.keep = getattr(request.node, "failed_before", False)
        try:
            cluster.close()
        except AssertionError as error:
            failures.append(str(error))
        if cluster.keep:
            cluster.print_logs()
    assert not failures, "\n".join(failures)


@pytest.fixture
def trio(make_cluster):
    """Three nodes that formed a cluster."""
    return make_cluster(3).formed()


@pytest.fixture
def calm(make_cluster):
    """Three nodes that stand for election only after a long silence."""
    return make_cluster(3, options=harness.CALM).formed()


@pytest.fixture
def single(make_cluster):
    """One node that formed a cluster of its own."""
    return make_cluster(1).formed()


@pytest.fixture
def api_trio(make_cluster):
    """Three nodes that answer on their [api] ports."""
    return make_cluster(3, api=True).formed()


@pytest.fixture
def api_node(make_cluster):
    """The only node of a cluster, with an [api] port."""
    return make_cluster(1, api=True, options=harness.CALM).formed()[1]


def unmoved(cluster):
    """For a fixture: at the end, the cluster has the same leader and term as at the start, and it
    works."""
    leader = cluster.leader()
    before = leader.status()
    yield cluster
    assert cluster.leader() is leader
    assert leader.status()["term"] == before["term"], "an election was forced"
    cluster[1].ok("put", "after", "v")
    cluster.settled()
    cluster.linked()


@pytest.fixture
def steady(calm):
    yield from unmoved(calm)


@pytest.fixture
def many_descriptors():
    """Raise the limit of open descriptors, for many clients."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    yield
    resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


@pytest.fixture(params=small_disk.USUAL_KINDS)
def small_disks(request, tmp_path):
    """Makes small file systems. They are unmounted after the cluster on them has ended."""
    if os.geteuid() != 0:
        pytest.skip("only root can mount")
    made = []

    def make(count):
        for i in range(count):
            made.append(small_disk.SmallDisk(tmp_path / f"d{i}", request.param))
        return made

    yield make
    for disk in made:
        disk.unmount()
