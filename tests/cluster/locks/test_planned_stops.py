"""How much time a program gets to stop by default, and what the command that moves it says."""
import contextlib
import signal

import pytest
from exec_jobs import LOST, Exec, on_sigterm, told_of
from gateway import Client
from harness import CALM, wait_until
from lock_jobs import holding, until_file, waiting
from maintenance import Command
from needs import needs_root
from nobody import as_nobody
from views import leader_of

# No shutdown_transfer_timeout, which CALM sets.
DEFAULT_STOP = {"raft.election_timeout": "2s", "raft.heartbeat_interval": "200ms"}
KILLED = "was killed with SIGKILL"
TTL = ("--ttl", "1h")


@pytest.fixture(name="stack")
def _stack(make_cluster):
    with contextlib.ExitStack() as stack:
        yield stack


def saves(seconds):
    """A program that needs this time to save its data after SIGTERM."""
    return "sh", "-c", on_sigterm(f"sleep {seconds}; echo saved >&2; exit", "echo runs >&2")


DEAF = "sh", "-c", "trap '' TERM INT; echo runs >&2; exec sleep 1d"


def runs(job):
    job.said("runs\n", 30)
    return job


def move_lock(node, how):
    words = {"step-down": ("step-down", "--lock", "m"), "drain": ("drain",), "pause": ("pause", "m", "--stop")}[how]
    done = node.run(*words, text=True)
    assert done.returncode == 0, done
    return done.stderr


# ---- Locks ----

@pytest.mark.parametrize("how", [pytest.param("step-down", marks=pytest.mark.smoke), "drain", "pause"])
def test_a_move_of_a_lock_lets_the_program_save(trio, start, how):
    old = runs(start(trio[1], *TTL, command=saves(3)))
    waiting(start(trio[2]))
    assert KILLED not in move_lock(trio[1], how)
    assert old.wait() == LOST and "saved" in old.err and "was stopped within" in old.err


@pytest.mark.parametrize("how", ["step-down", "drain", "pause"])
def test_a_move_of_a_lock_reports_sigkill(trio, start, how):
    old = runs(start(trio[1], *TTL, "--grace", "200ms", command=DEAF))
    waiting(start(trio[2]))
    assert KILLED in move_lock(trio[1 if how == "drain" else 3], how)
    assert old.wait() == LOST
    assert any(change.get("killed") for change in trio[1].ok("history", "--lock", "m")["changes"])


@pytest.mark.smoke
def test_a_failed_check_keeps_its_short_time(node, start, tmp_path):
    job = runs(start(node, *TTL, "--check", f"echo >>{tmp_path}/checks; test ! -e {tmp_path}/broken",
                     "--check-interval", "50ms", command=DEAF))
    wait_until(lambda: not node.ok("holder", "m").get("starting"), 30, "the check has passed")
    (tmp_path / "broken").touch()
    assert job.wait(20) == LOST and "was killed within" in job.err


def test_a_lost_claim_ends_a_planned_stop(node, start):
    old = runs(start(node, *TTL, command=DEAF))
    waiting(start(node))
    node.ok("step-down", "--lock", "m", "--no-wait")
    node.ok("remove-lease", node.ok("holder", "m")["lease"], "--force")
    assert old.wait() == LOST and "was killed within" in old.err


def test_a_program_behind_a_wrapper_saves_after_sigterm(node, start):
    """The wrapper ends at once. Its child ignores the second SIGTERM, which that end causes."""
    child = "sleep 1d & trap \"trap '' TERM; sleep 3; echo saved >&2; exit\" TERM; echo runs >&2; wait"
    job = runs(start(node, *TTL, command=("sh", "-c", 'sh -c "$0"; :', child)))
    job.signal(signal.SIGTERM)
    assert job.wait(20) == 128 + signal.SIGTERM and "saved" in job.err


def test_a_second_interrupt_kills_the_program(node, start):
    script = "trap 'echo asked >&2' TERM; trap 'echo interrupted >&2' INT; echo runs >&2; while :; do sleep 0.05; done"
    old = runs(start(node, *TTL, command=("sh", "-c", script)))
    new = waiting(start(node))
    node.ok("step-down", "--lock", "m", "--no-wait")
    old.said("asked")
    old.signal(signal.SIGINT)
    old.said("interrupted")
    old.signal(signal.SIGINT)
    assert old.wait() == LOST and "was killed within" in old.err
    holding(new)


@pytest.mark.parametrize("how", ["step-down", "sigterm"])
def test_a_lock_is_released_after_its_notify_script(node, start, tmp_path, how):
    log = tmp_path / "log"
    log.touch()
    stops = f"test $3 = BACKUP && grep -q MASTER {log} && {{ {until_file(tmp_path / 'go')}; }}; echo $3 >>{log}"
    old = holding(start(node, *TTL, "--notify", stops))
    wait_until(lambda: "MASTER" in log.read_text(), 30, "the script has started the service")
    new = waiting(start(node, command=("sh", "-c", f"echo next >>{log}; sleep 1d")))
    if how == "step-down":
        node.ok("step-down", "--lock", "m", "--no-wait")
    else:
        old.signal(signal.SIGTERM)
    old.said("for --notify to end")
    assert not new.commands()
    (tmp_path / "go").touch()
    wait_until(lambda: "next" in log.read_text(), 30, "the next holder runs")
    assert log.read_text().split()[-3:] == ["MASTER", "BACKUP", "next"]


def test_a_notify_script_delays_a_move_only_until_its_timeout(node, start):
    old = holding(start(node, *TTL, "--notify", "sleep 1d; : $1", "--notify-timeout", "200ms"))
    waiting(start(node))
    node.ok("step-down", "--lock", "m")
    assert old.wait() == LOST and "--notify for BACKUP was ended after 200ms" in old.err


# ---- The leadership ----

def stand_by(stack, node):
    job = stack.enter_context(Exec(node, "sleep", "1d", options=("--name", "app")))
    wait_until(lambda: told_of(node)["exec"], 30, "the leader knows of the standby")
    return job


@pytest.mark.parametrize("how", ["step-down", "stop"])
def test_a_hand_over_lets_the_program_save(make_cluster, stack, how):
    cluster = make_cluster(3, options=DEFAULT_STOP).formed()
    leader = leader_of(cluster)
    old = runs(stack.enter_context(Exec(leader, *saves(6), options=("--name", "app"))))
    new = stand_by(stack, cluster.others(leader)[0])
    if how == "stop":
        leader.stop()
    else:
        assert "killed" not in leader.ok("step-down")
    assert old.wait() == LOST and "saved" in old.err
    new.running()


@pytest.mark.parametrize("how", ["step-down", "demote", "timeout"])
def test_a_hand_over_reports_sigkill(make_cluster, stack, how):
    cluster = make_cluster(3, options={**CALM, **DEFAULT_STOP}).formed()
    leader = leader_of(cluster)
    heir = cluster.others(leader)[0]
    grace = () if how == "timeout" else ("--grace", "200ms")
    old = runs(stack.enter_context(Exec(leader, *DEAF, options=("--name", "app", *grace))))
    stand_by(stack, heir)
    words = {"demote": ("demote", leader.id), "timeout": ("step-down", "--timeout", "8s")}.get(how, (how,))
    Command(heir, *words).ends(0, KILLED)
    assert old.wait() == LOST


@needs_root
def test_an_unprivileged_application_saves_beside_a_privileged_one(make_cluster, stack):
    cluster = make_cluster(3, options={**DEFAULT_STOP, "cluster.applications": "app, mail"}).formed()
    leader = leader_of(cluster)
    stand_by(stack, leader).running()
    mail = runs(stack.enter_context(Exec(leader, *saves(4), options=("--name", "mail"), prefix=as_nobody())))
    stand_by(stack, cluster.others(leader)[0])
    assert "killed" not in leader.ok("step-down")
    assert mail.wait() == LOST and "saved" in mail.err


@needs_root
@pytest.mark.parametrize("listed, gets_grace", [("mail", True), ("", True), ("app", False)],
                         ids=["it is an application", "there is no application", "another one is"])
def test_the_grace_of_an_unprivileged_program_at_a_stop(make_cluster, stack, listed, gets_grace):
    leader = leader_of(make_cluster(3, options={**DEFAULT_STOP, "cluster.applications": listed}).formed())
    job = runs(stack.enter_context(Exec(leader, *saves(6 if gets_grace else 600), options=("--name", "mail"),
                                        prefix=as_nobody())))
    leader.stop()
    assert job.wait() == LOST and ("saved" in job.err) == gets_grace


def test_a_second_signal_ends_a_stop_at_once(make_cluster, stack):
    node = make_cluster(1, options=DEFAULT_STOP).formed()[1]
    job = runs(stack.enter_context(Exec(node, *DEAF)))
    node.signal(signal.SIGINT)
    wait_until(lambda: "waiting for the programs of the cluster" in node.log_text(), 10, "raftd waits")
    wait_until(lambda: node.signal(signal.SIGINT) or job.process.poll() == LOST, 10, "the program is killed")
    node.kill()


def test_a_stop_without_a_successor_is_short_once_the_program_has_ended(make_cluster, stack):
    cluster = make_cluster(3, options=DEFAULT_STOP).formed()
    leader = leader_of(cluster)
    job = runs(stack.enter_context(Exec(leader, *saves(0))))
    for other in cluster.others(leader):
        other.pause()
    leader.stop(seconds=15)  # the wait for a program would take 90 s
    assert job.wait() == LOST
    for other in cluster.others(leader):
        other.resume()


def test_move_leader_of_etcd_does_not_pin_the_leadership(api_trio, stack):
    leader = leader_of(api_trio)
    heir, bare = api_trio.others(leader)
    old = runs(stack.enter_context(Exec(leader, *saves(0), options=("--name", "app"))))
    new = stand_by(stack, heir)
    api_trio.linked()
    Client(leader.api).ok("maintenance/transfer-leadership", {"targetID": bare.id})
    assert old.wait() == LOST
    new.running(seconds=30)
