"""raftctl pause and resume, with commands. tests/systemd/test_pauses.py has the units."""
import json
import signal
import subprocess

import pytest
from exec_jobs import LOST
from gateway import Client
from harness import AFTER_WRITES, CALM, wait_until
from lock_jobs import LONG, holding, until_file, waiting
from nobody import as_nobody
from offline import recover, restored
from viewing import SERVICE, contend, noted
from views import metrics, sample

OUTSIDE = "waiting outside the queue: the lock is paused on n1. raftctl resume m ends that"


@pytest.fixture(name="pair")
def _pair(make_cluster):
    cluster = make_cluster(2, options=CALM).formed()
    cluster.linked()
    return cluster.nodes


def said(node, *words):
    done = node.run(*words, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def refusal(node, *words, code=1):
    answer = node.ctl(*words)
    assert answer.code == code, answer.message
    return answer.message


def pause_of(node):
    answer = node.ok("locks")
    return [lock.get("paused") for lock in answer["locks"] + answer["free_locks"]]


@pytest.mark.smoke
def test_a_pause_from_its_start_to_its_end(pair, start, tmp_path):
    a, b = pair
    works, checked = tmp_path / "works", tmp_path / "checked"
    works.touch()
    options = (*LONG, "--check", f"touch {checked}; test -e {works}", "--check-interval", "20ms",
               "--check-failures", "1", "--check-start", "1h")
    holder = holding(start(a, *options))
    standby = waiting(start(b))
    wait_until(lambda: "starting" not in a.ok("holder", "m"), 30, "the check has passed")
    for node in (b, a):
        assert said(node, "pause", "m") == "m is paused on n1: it does not move, and its units and check are not " \
                                           "watched. End this with raftctl resume m\n"
    works.unlink()
    standby.said(OUTSIDE)
    for words in (("step-down", "--lock", "m"), ("transfer", "n2", "--lock", "m")):
        assert "the lock is paused on n1, so the holder keeps the lock" in refusal(a, *words)
    assert "the lock is paused on n1" in a.ctl("drain", timeout="30s").obj["locks"]["m"]["message"]
    state = a.ok("is-leader", "--lock", "m")
    assert state["state"] == "held" and state["paused"]["member"] == 1 and a.get("/health/lock/m").status == 200
    shown = b.run("locks", text=True)
    assert shown.stdout.endswith(" PAUSED\n") and shown.stderr.startswith("m: paused on n1")
    assert all("the lock m is paused" in said(b, view) for view in ("top", "status"))
    assert "the lock is paused on n1" in b.run("history", "--lock", "m", text=True).stderr
    assert sample(b, "paused") == metrics(b)["raftd_locks_paused"] == 1

    checked.unlink()
    assert "until the holder on n1 runs. The pause has ended" in b.ctl("resume", "m", timeout=AFTER_WRITES).message
    wait_until(checked.exists, 30, "the check runs again, and its failure is excused")
    works.touch()
    assert said(b, "resume", "m") == f"m runs on n1, fence {holder.fence}; 1 standby\n"
    works.unlink()
    assert holder.wait() == LOST
    holding(standby)


def test_only_the_same_member_takes_the_lock_again(pair, start):
    a, b = pair
    holder, standby = holding(start(a)), waiting(start(b))
    standby.signal(signal.SIGSTOP)
    a.ok("pause", "m")
    assert a.ok("evict", "m")["next"] is None and holder.wait() == LOST
    standby.signal(signal.SIGCONT)
    standby.said(OUTSIDE)
    assert "it has no holder now" in said(a, "pause", "m") and not a.status()["abandoned_locks"]
    assert "is paused on n1" in refusal(a, "step-down", "--lock", "m", code=7)
    again = holding(start(a))
    a.ok("pause", "m")
    again.signal(signal.SIGKILL)
    wait_until(lambda: not b.ok("locks")["locks"], 30, "the lock is free")  # resume fails if it still meets the holder
    assert not standby.commands()
    assert b.ok("resume", "m")["member"] == 2


def test_a_pause_without_its_holder_is_down(pair, start):
    a, b = pair
    holder = holding(start(a))
    b.ok("pause", "m")
    assert "down" not in b.ok("holder", "m")
    holder.signal(signal.SIGTERM)
    wait_until(lambda: [lock for lock in b.ok("locks")["free_locks"] if lock.get("down")], 30, "the lock is down")
    shown = said(b, "top")
    assert "PAUSED,down" in shown and sample(b, "down") == 1 and b.ok("history", "--lock", "m")["down"]
    assert "m: the service is down: the lock has no holder" in b.run("locks", text=True).stderr
    b.ok("pause", "m", "--stop")
    assert "down" not in b.ok("locks")["free_locks"][0] and sample(b, "down") == 0


def test_a_pause_does_not_make_a_failing_check_pass(pair, start):
    a, _ = pair
    holding(start(a, *LONG, "--check", "false", "--check-start", "1h"))
    a.ok("pause", "m")
    assert a.ok("is-leader", "--lock", "m")["state"] == "starting"
    assert a.run("locks", text=True).stdout.endswith(" PAUSED,starting\n")


def test_stop_waits_for_the_holder_and_keeps_all_out(pair, start, tmp_path):
    a, b = pair
    script = f"trap '{until_file(tmp_path / 'may-end')}; exit' TERM; touch {tmp_path}/runs; " \
             f"{until_file(tmp_path / 'never')}"
    holder = start(a, command=("sh", "-c", script))
    wait_until((tmp_path / "runs").exists, 30, "the trap is set")
    standby = waiting(start(b))
    assert "until the holder on n1 has stopped. The lock is paused" in \
        b.ctl("pause", "m", "--stop", timeout=AFTER_WRITES).message
    (tmp_path / "may-end").touch()
    assert said(b, "pause", "m", "--stop").startswith("m is paused and stopped: no host runs it")
    assert holder.wait() == LOST and "the lock is paused and stopped" in holder.err and not standby.commands()
    resumed = b.run("resume", "m", text=True)
    assert resumed.stdout.startswith("m runs on n2") and "no candidate could take the lock on n1" in resumed.stderr


def test_after_a_stop_the_last_holder_goes_first(pair, start):
    a, b = pair
    holder, standby = holding(start(a)), waiting(start(b))
    a.ok("pause", "m", "--stop")
    assert holder.wait() == LOST and "last held on n1" in b.run("locks", text=True).stderr
    again = start(a)
    wait_until(lambda: b.ok("pause", "m", "--stop")["outside"] == 2, 30, "both wait outside")
    again.signal(signal.SIGSTOP)
    with subprocess.Popen(b.command("resume", "m", "--timeout", "30s"), stdout=subprocess.PIPE, text=True) as resume:
        try:
            wait_until(lambda: (pause_of(b)[0] or {}).get("member") == 1, 10, "the pause is tied to n1")
        finally:
            again.signal(signal.SIGCONT)
        assert json.loads(resume.communicate(timeout=60)[0]).get("member") == 1
    repeated = b.run("resume", "m", text=True)
    assert repeated.returncode == 0 and "the lock is not paused" in repeated.stderr and not standby.commands()


def test_the_last_holder_goes_first_if_its_member_has_just_returned(make_cluster, start):
    """A follower's report on the other members is up to one election timeout old."""
    leader, node, returning = make_cluster(3, options=CALM).formed().nodes
    leader.ok("transfer", leader.id, timeout="30s")
    holder = holding(start(returning))
    standby = waiting(start(node))
    for _ in range(6):  # the new link may bring a report by chance
        leader.ok("pause", "m", "--stop", timeout="30s")
        holder.wait()
        returning.kill()
        wait_until(lambda: not node.status()["members"][2]["answers"], 30, "the report has the loss")
        returning.start()
        holder = start(returning)
        wait_until(lambda: leader.ok("pause", "m", "--stop")["outside"] == 2, 30, "both wait outside")
        assert node.ok("resume", "m", timeout="30s")["member"] == returning.id and not standby.commands()


def test_resume_says_that_the_service_has_failed_first(pair, start, tmp_path):
    a, b = pair
    works = tmp_path / "works"
    works.touch()
    holding(start(a, *LONG, "--check", f"test -e {works}", "--check-interval", "20ms", "--check-failures", "1",
                  "--check-start", "1s"))
    waiting(start(b))
    a.ok("pause", "m")
    works.unlink()
    resumed = b.run("resume", "m", text=True)
    assert resumed.returncode == 1 and "has failed on n1, so it now runs on n2" in resumed.stderr
    assert not any(pause_of(b))


def test_refusals(single, start):
    node = single[1]
    for command in ("pause", "resume"):
        assert "there is no such lock" in refusal(node, command, "m", code=7)
        assert node.ctl(command).code == 2 and "1 to 463" in refusal(node, command, "")
        assert node.ctl(command, "m", prefix=as_nobody()).code == 8
    noted(node, "out", SERVICE, outside=True)
    wait_until(lambda: node.status()["abandoned_locks"], 30, "it has a note")
    assert "--stop" in refusal(node, "pause", "out")
    holding(start(node))
    lease = contend(node, "m", "another client")
    assert f"(lease {lease}" in refusal(node, "pause", "m") and not any(pause_of(node))
    node.ok("pause", "out", "--stop")
    assert not node.status()["abandoned_locks"]


def test_clients_that_cannot_wait_outside_are_refused(make_cluster, start):
    node = make_cluster(1, api=True).formed()[1]
    holding(start(node))
    node.ok("pause", "m", "--stop")
    with Client(node.api) as client:
        refused = client.call("/v1/locks/m?ttl=1h")
    assert refused.status == 409 and "paused and stopped" in refused.text and not node.ok("locks")["locks"]


def test_it_outlasts_its_member(trio, start):
    holder, standby = holding(start(trio[1])), waiting(start(trio[2]))
    trio[2].ok("pause", "m")
    removal = trio[2].run("remove-server", "n1", "--stop-services", text=True)
    assert "the lock is paused on n1, so the service stops" in removal.stderr
    assert holder.wait() == LOST and not standby.commands() and pause_of(trio[2])[0]["member"] == 1
    assert trio[2].ok("resume", "m")["member"] == 2


@pytest.mark.timed
def test_without_a_quorum_the_holder_stops_and_resume_fails(make_cluster, start):
    a, b = make_cluster(2).formed()
    holder = holding(start(a, "--ttl", "3s"))
    a.ok("pause", "m")
    b.kill()
    assert holder.wait(30) == LOST
    assert a.ctl("resume", "m", timeout="300ms").code in (4, 5) and pause_of(a)[0]["member"] == 1


def test_restore_and_recover_keep_the_record(node, start, tmp_path):
    name = "n" * 463
    holder = holding(start(node, name=name))
    node.ok("pause", name, "--stop")
    assert holder.wait() == LOST and node.ok("list", "")["kvs"] == []
    node.ok("backup", tmp_path / "backup")
    node.stop()
    assert recover(node, 1).code == 0
    for each in (node, restored(node.cluster, tmp_path / "backup")[0]):
        each.start()
        wait_until(lambda: each.ctl("list").code == 0, 30, "it leads")  # noqa: B023
        assert "paused and stopped" in each.run("locks", text=True).stderr
        assert "no host wants the lock" in said(each, "resume", name) and not any(pause_of(each))
        each.stop()


def test_a_pause_is_no_visible_key_and_is_part_of_a_backup(node, start, tmp_path):
    holder = holding(start(node))
    node.ok("pause", "m", "--stop")
    assert holder.wait() == LOST
    assert node.ok("list", "")["kvs"] == []
    node.ok("backup", tmp_path / "backup")
    copy, _ = restored(node.cluster, tmp_path / "backup")
    node.stop()
    copy.start()
    wait_until(lambda: any(pause_of(copy)), 30, "the backup has the record")
