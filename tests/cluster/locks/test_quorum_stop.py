"""A voter whose stop would end the quorum first lets the supervised programs stop."""
import contextlib
import signal

import pytest
from exec_jobs import LOST, Exec, on_sigterm, told_of
from harness import wait_until
from lock_jobs import holding, until_file, waiting
from views import leader_of

# No shutdown_transfer_timeout, which CALM sets.
DEFAULT_STOP = {"raft.election_timeout": "3s", "raft.heartbeat_interval": "200ms"}
WAITS = "waiting for the programs of the cluster"


@pytest.fixture(name="stack")
def _stack(make_cluster):
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture(name="nodes")
def _nodes(make_cluster):
    """The leader and its two followers."""
    cluster = make_cluster(3, options=DEFAULT_STOP).formed()
    cluster.linked()
    return leader_of(cluster), *cluster.others(leader_of(cluster))


def saves_until(path):
    return "sh", "-c", on_sigterm(f"echo saves >&2; {until_file(path)}; echo saved >&2; exit", "echo runs >&2")


def finish_saving(job, needed, path):
    job.said("saves\n", 30)
    wait_until(lambda: WAITS in needed.log_text(), 30, "the voter waits")
    assert needed.ok("put", "k", "v"), "it still serves"
    path.touch()
    assert job.wait() == LOST and "saved" in job.err
    needed.wait_exit(30, expect=0)


@pytest.mark.smoke
def test_a_shutdown_lets_a_holder_save(nodes, start, tmp_path):
    leader, first, needed = nodes
    holder = start(leader, command=saves_until(tmp_path / "go"))
    holder.said("runs\n", 30)
    standby = waiting(start(leader))
    first.stop()
    needed.ok("prepare-shutdown")
    needed.signal(signal.SIGTERM)
    finish_saving(holder, needed, tmp_path / "go")
    assert "the cluster is shutting down" in holder.err and not standby.commands()
    first.start()
    holding(standby)


def test_a_restart_stops_only_the_programs_under_exec(nodes, stack, start, tmp_path):
    leader, first, needed = nodes
    holder = holding(start(leader))
    app = stack.enter_context(Exec(leader, *saves_until(tmp_path / "go"), options=("--name", "app")))
    app.said("runs\n", 30)
    first.stop()
    needed.signal(signal.SIGTERM)
    finish_saving(app, needed, tmp_path / "go")
    needed.start()
    assert leader.ok("holder", "m")["fence"] == holder.fence and holder.commands()


def test_an_exec_starts_only_when_the_quorum_is_sure_to_stay(nodes, stack, tmp_path):
    leader, first, needed = nodes
    app = stack.enter_context(Exec(leader, *saves_until(tmp_path / "go"), options=("--name", "app")))
    app.said("runs\n", 30)
    first.stop()
    needed.signal(signal.SIGTERM)
    app.said("saves\n", 30)
    late = stack.enter_context(Exec(leader, "sleep", "1d", options=("--name", "mail")))
    late.said("waiting until", 30)
    assert not late.commands()
    first.start()
    needed.wait_exit(30, expect=0)
    late.running(seconds=30)


def test_no_standby_starts_on_a_host_that_shuts_down(nodes, stack, start):
    leader, going, staying = nodes
    app = stack.enter_context(Exec(leader, "sleep", "1d", options=("--name", "app")))
    app.running(seconds=30)
    holder = holding(start(leader))
    standbys = {}
    for node in (going, staying):
        standbys[node] = waiting(start(node)), stack.enter_context(Exec(node, "sleep", "1d", options=("--name", "app")))
        wait_until(lambda node=node: told_of(node)["exec"], 30, "the leader knows of the standby")
    going.ok("prepare-shutdown")
    standbys[going][0].said("is shutting down", 30)
    for job in (holder, app):
        job.signal(signal.SIGTERM)
    for job in standbys[staying]:
        job.running(seconds=30)
    assert not any(job.commands() for job in standbys[going])
    assert start(going, name="job", command=("true",)).wait() == 0, "a job of the shutdown still gets a free lock"
