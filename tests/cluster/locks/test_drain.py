"""raftctl drain and undrain."""
import json
import signal
import subprocess

import pytest
from api_v1 import send
from gateway import Client
from harness import AFTER_WRITES, CALM, RAFTCTL, SLOWDOWN, wait_until
from inject import Attached
from lock_jobs import LONG, holding, until_file, waiting
from needs import needs_strace
from nobody import as_nobody
from offline import recover, reset, restored
from service_manager import Manager
from viewing import STUCK, noted
from views import metrics


@pytest.fixture(name="pair")
def _pair(make_cluster):
    return make_cluster(2, options=CALM).formed().nodes


def drain(node, *options, timeout="30s"):
    """The exit status, and the state of each lock."""
    answer = node.ctl("drain", *options, timeout=timeout)
    assert answer.obj["status"] == answer.code
    return answer.code, {name: row["state"] for name, row in answer.obj["locks"].items()}


def is_drained(node):
    return node.status()["node"]["drained"]


def once(node, *command, program=RAFTCTL):
    return [program, "-s", node.sock, "once", "job", "--every", "1000h", "--", *command]


# ---- The flag ----

def test_the_flag_is_shown_and_survives_a_crash(make_cluster, tmp_path):
    def shown():
        status = [line for line in manager.lines() if line.startswith("STATUS=")][-1]
        return {is_drained(node), "drained" in status, "\ndrained " in node.run("status", text=True).stdout,
                "\ndrained " in node.run("top", text=True).stdout, metrics(node)["raftd_drained"] == 1}

    cluster, manager = make_cluster(1), Manager(str(tmp_path / "notify"))
    node = cluster[1]
    node.env = {"NOTIFY_SOCKET": str(tmp_path / "notify")}
    with manager.socket:
        cluster.formed()
        for command, expected, logged in (("drain", True, "is drained"), ("undrain", False, "no longer drained")):
            manager.read()
            assert node.ok(command)["drained"] == node.ok(command)["drained"] == expected
            assert shown() == {expected} and node.log_text().count(logged) == 1
            node.kill()
            node.start()
            cluster.leader()
            assert shown() == {expected}


def test_it_needs_rights(node):
    assert {node.ctl(command, prefix=as_nobody()).code for command in ("drain", "undrain")} == {8}
    assert not is_drained(node)


def test_without_a_quorum_it_needs_force(make_cluster):
    a, b = make_cluster(2).formed().nodes
    b.kill()
    wait_until(lambda: a.ctl("list", timeout="300ms").code, 30, "the leader's lease for reads has ended")
    assert a.ctl("drain", timeout="300ms").code in (4, 5) and not is_drained(a)
    forced = a.ctl("drain", "--force", timeout=AFTER_WRITES)  # the flag has to be durable in this time
    assert forced.code in (4, 5) and "is drained, but may still hold locks" in forced.message and is_drained(a)
    a.ok("undrain")
    assert not is_drained(a)


def test_only_a_leader_is_told_about_the_leadership(make_cluster):
    cluster = make_cluster(3, options=CALM).formed()
    leader = cluster.leader()
    assert "leadership" not in cluster.others(leader)[0].run("drain", text=True).stderr
    assert "leadership" in leader.run("drain", text=True).stderr
    wait_until(lambda: cluster.leader() is cluster.others(leader)[1], 20, "the voter that is not drained leads")


def test_it_warns_if_the_quorum_needs_this_member(make_cluster):
    def warns(node):
        done = node.run("drain", "--json", "-q", text=True)
        assert done.returncode == 0 and json.loads(done.stdout).get("needed", False) == bool(done.stderr)
        return "the quorum needs this member" in done.stderr

    cluster = make_cluster(4, options=CALM).formed()
    leader = cluster.leader()
    voter, dead, learner = (node for node in cluster.nodes if node is not leader)
    leader.ok("demote", learner.id)
    cluster.settled()
    wait_until(lambda: not any(node.ctl("health").code for node in cluster.nodes), 30, "it is healthy")
    assert not any(map(warns, cluster.nodes))
    dead.kill()
    wait_until(lambda: voter.ctl("health", "--tolerates", 1).code, 30, "the loss is known")
    assert warns(leader) and warns(voter) and not warns(learner)


def test_a_flag_that_cannot_be_saved_is_in_force(node):
    file = node.data / "log/drained"
    file.mkdir()
    failed = node.ctl("drain")
    assert failed.error == "no_space" and "a restart may undo it" in failed.message and is_drained(node)
    file.rmdir()
    node.ok("drain")
    assert file.read_bytes()[:1] == b"1"


@needs_strace
@pytest.mark.parametrize("call", ["fdatasync", "fsync"])
def test_the_answer_waits_for_the_file_and_its_directory(node, call):
    with Attached(node, f"{call}:error=EIO", paths=[node.data / ("log" if call == "fsync" else "log/drained")]):
        assert "a restart may undo it" in node.ctl("drain").message


def test_only_recover_keeps_the_flag(node, tmp_path):
    node.ok("drain")
    node.ok("backup", tmp_path / "backup")
    copy, _ = restored(node.cluster, tmp_path / "backup")
    assert not (copy.data / "log/drained").exists()
    node.stop()
    assert recover(node, 1).code == 0 and (node.data / "log/drained").read_bytes()[:1] == b"1"
    assert reset(node, "--force").code == 0 and not (node.data / "log/drained").exists()


# ---- Locks ----

def test_all_holders_stop_at_the_same_time_and_the_lines_are_left(pair, start, tmp_path):
    a, b = pair
    names = {"x": "y", "y": "x"}  # each program ends only after the other has got SIGTERM
    for name, other in names.items():
        script = f"trap 'touch {tmp_path}/{name}; {until_file(tmp_path / other)}; exit' TERM; " \
                 f"touch {tmp_path}/{name}.runs; {until_file(tmp_path / 'never')}"
        start(a, name=name, command=("sh", "-c", script))
        wait_until((tmp_path / f"{name}.runs").exists, 30, "the trap is set")
    local = waiting(start(a, name="x"))
    standbys = [waiting(start(b, name=name)) for name in names]
    holding(start(b, name="z"))
    waiting(start(a, name="z"))
    assert drain(a) == (0, {"x": "moved", "y": "moved", "z": "left"})
    assert all(job.commands() for job in standbys) and not local.commands()
    assert [(lock["member"], lock["waiting"]) for lock in a.ok("locks")["locks"]] == [(2, 0)] * 3
    assert drain(a) == (0, {})
    a.ok("undrain")
    wait_until(lambda: all(lock["waiting"] for lock in a.ok("locks")["locks"] if lock["name"] != "y"), 30,
               "the candidates enter again")
    assert {lock["member"] for lock in a.ok("locks")["locks"]} == {2}


@pytest.mark.smoke
def test_a_lock_without_a_standby_needs_force(pair, start):
    a, b = pair
    holders = {name: holding(start(a, name=name)) for name in ("alone", "beside", "fine", b"\xff")}
    waiting(start(a, name="beside"))
    waiting(start(b, name="fine"))
    refused = a.run("drain", text=True)
    assert refused.returncode == 1 and not is_drained(a)
    assert [line.partition(":")[0] for line in refused.stdout.splitlines()[:-1]] == ["alone", "beside", r"\xff"]
    assert "is on the same member" in refused.stdout and "nothing was changed" in refused.stdout
    assert not any(lock.get("stopping") for lock in a.ok("locks")["locks"])
    assert drain(a, "--force") == (0, {"alone": "left", "beside": "left", "fine": "moved", r"\xff": "left"})
    assert not any(job.commands() for job in holders.values())


def test_a_frozen_standby_does_not_count(pair, start):
    a, b = pair
    holder = holding(start(a))
    waiting(start(b)).signal(signal.SIGSTOP)
    assert drain(a) == (1, {"m": "held"}) and holder.commands() and not is_drained(a)


def test_it_does_not_wait_for_a_stuck_holder(pair, start):
    a, b = pair
    noted(a, "m", STUCK, "data.mount is active")
    waiting(start(b))
    wait_until(lambda: a.status()["stuck_locks"], 30, "it is stuck")
    refused = a.run("drain", text=True)
    assert refused.returncode == 1 and not is_drained(a)
    assert refused.stdout.startswith("m: cannot move: its holder is stuck: data.mount is active\n")
    assert drain(a, "--force", timeout=AFTER_WRITES) == (1, {"m": "held"}) and is_drained(a)


def test_a_stuck_holder_is_evicted_only_by_force(api_node):
    noted(api_node, "m", STUCK, "data.mount is active")
    refused = api_node.ctl("evict", "m", "--no-wait")
    assert refused.code == 6 and "would continue beside the next holder" in refused.message
    assert send(Client(api_node.api), "POST evictions/m").receive().status == 409
    assert "evicted" not in api_node.ok("holder", "m")
    api_node.ok("evict", "m", "--no-wait", "--force")
    assert api_node.ok("holder", "m")["evicted"]


def test_a_transfer_can_follow_undrain_at_once(pair, start):
    a, b = pair
    holding(start(a))
    waiting(start(b))
    drained = b.run("drain", text=True)
    assert drained.returncode == 0 and "Stop it" not in drained.stderr
    wait_until(lambda: b.ok("locks")["locks"][0].get("unready"), 30, "the candidate is outside the queue")
    b.ok("undrain")
    a.ok("transfer", b.id, "--lock", "m", timeout="30s")


def test_a_timeout_says_what_remains(pair, start, tmp_path):
    a, b = pair
    script = f"trap '' TERM; touch {tmp_path}/runs; {until_file(tmp_path / 'end')}"
    start(a, command=("sh", "-c", script))
    wait_until((tmp_path / "runs").exists, 30, "the trap is set")
    waiting(start(b, *LONG, "--check", f"test -e {tmp_path}/ready", "--check-interval", "100ms"))
    assert drain(a, timeout=AFTER_WRITES) == (5, {"m": "stopping"}) and is_drained(a)
    with subprocess.Popen(a.command("drain", as_json=False), stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          text=True) as again:
        for phase, file in (("its holder is stopping", "end"), ("its next holder is starting on n2", "ready")):
            line = again.stderr.readline()
            (tmp_path / file).touch()
            assert line == f"m: {phase} ...\n"
        assert again.stdout.readline() == "m: moved to n2\n" and again.wait() == 0


def test_the_answer_has_the_fence_of_a_holder_that_is_starting(pair, start):
    a, b = pair
    holding(start(a))
    successor = waiting(start(b, *LONG, "--check", "false", "--check-start", "1h"))
    row = a.ctl("drain", timeout=f"{8 * SLOWDOWN:g}s").obj["locks"]["m"]
    assert row["fences"] == {"n2": holding(successor).fence}


def test_other_clients_are_named_on_each_page(api_node):
    with Client(api_node.api) as client:
        for number in range(101):
            client.ok(f"/v1/locks/{number}?ttl=1h")
    expected = (1, {str(number): "held" for number in range(101)})
    assert drain(api_node) == expected and not is_drained(api_node)
    assert drain(api_node, "--force", timeout=AFTER_WRITES) == expected and is_drained(api_node)


# ---- Jobs ----

@pytest.mark.timed
def test_a_running_job_ends_and_the_next_is_left_to_the_others(pair, tmp_path):
    a = pair[0]
    timeout = f"{500 * SLOWDOWN:.0f}ms"  # each request of drain has to be answered in this time, too
    with subprocess.Popen(once(a, "sh", "-c", until_file(tmp_path / "end"))) as job:
        try:
            wait_until(lambda: a.ctl("once", "job").obj.get("state") == "running", 30, "the job runs")
            assert drain(a, timeout=timeout) == drain(a, "--force", timeout=timeout) == (5, {"job": "job"})
        finally:
            (tmp_path / "end").touch()
        assert drain(a)[0] == 0 and job.wait() == 0
    a.ok("once", "job", "--forget")
    assert [subprocess.check_output(once(node, "echo", "ran"), stderr=subprocess.STDOUT) for node in pair] == \
        [b"", b"ran\n"]
