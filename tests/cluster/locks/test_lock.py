"""raftctl lock, holder, and writes under a lock. test_exec.py has what lock shares with exec."""
import contextlib
import json
import os
import re
import select
import shutil
import signal
import subprocess
from unittest.mock import ANY

import cgroups
import lock_rounds
import pytest
from exec_jobs import FAILED, LOST, NOT_FOUND, NOT_RUNNABLE, STUBBORN, WAITED, Scanner, comm, give_up, run as run_exec
from gateway import Client, b64
from harness import CALM, RAFTCTL, SEED, Conversation, wait_until
from lock_jobs import LONG, ONCE, finish, holding, leases, run, waiting
from nobody import as_nobody
from proxy import behind_proxies, isolated
from releases import leader_at_level_1, use_build
from views import metrics

ON_N1 = {"member": 1, "member_name": "n1", "since_ms": ANY}


def under(fence):
    return "--lock", "m", "--fence", fence


# ---- One node ----

def test_each_end_of_the_command_releases_the_lock(node):
    for script, status in {"exit 0": 0, "exit 3": 3, "kill -9 $$": 137, "sleep 1d & exit 4": 4}.items():
        assert run(node, "sh", "-c", script)[0] == status
    assert run(node, "no-such-program")[0] == NOT_FOUND
    assert run(node, "/etc/passwd")[0] == NOT_RUNNABLE
    assert run(node, "true", name="n" * 463, options=ONCE)[0] == 0
    assert not leases(node) and node.status()["keys"] == 0


def make_mistakes(node):
    for name, options, says in [("", (), "0 bytes"), ("n" * 464, (), "464 bytes"), ("m", ("--ttl", "5"), "unit"),
                                ("--", (), "missing before --")]:
        status, _, err = run(node, "true", name=name, options=options)
        assert status == FAILED and says in err, err
    assert run(node)[0] == FAILED
    assert node.ctl("holder", "m").code == 7
    assert node.ctl("put", "k", "v", "--lock", "m").code == 2
    assert node.ctl("del", "--prefix", "k", *under(1)).code == 2
    for words in (["put", "k", "v"], ["put", "k", "v", "--ttl=1h"], ["put", "k", "v", "--lease=4d"], ["del", "k"]):
        assert node.ctl(*words, *under(node.status()["term"])).error == "stale_fence"


def test_mistakes_and_questions_change_nothing(node):
    make_mistakes(node)
    assert node.status()["revision"] == 1


def test_mistakes_and_questions_keep_level_1(make_cluster):
    node = leader_at_level_1(make_cluster)
    make_mistakes(node)
    assert node.status()["level"] == 1


def test_the_environment(node):
    script = 'echo $RAFTD_FENCE $RAFTD_LEASE $RAFTD_TERM $RAFTD_NODE_ID $RAFTD_CLUSTER_ID; "$@" "$RAFTD_LOCK"'
    code, out, _ = run(node, "sh", "-c", script, "sh", *node.command("holder"), name="a # b")
    words, holder, status = out.split(), json.loads(out.partition("\n")[2]), node.status()
    assert code == 0
    assert holder == {"name": "a # b", "value": os.uname().nodename, "fence": int(words[0]), "lease": words[1], **ON_N1}
    assert words[2:5] == [str(status["term"]), "1", status["cluster"]["id"]]


def test_a_contestant_that_gives_up_leaves_the_line(node, start):
    first = holding(start(node, *LONG, "--value", "a\tb"))
    (lease,) = leases(node)
    assert re.fullmatch(rf"a\\tb\tfence {first.fence}, lease {lease}\ton n1 since [-\d]+ [:\d]+\n",
                        node.run("holder", "m", text=True).stdout)
    status, out, err = run(node, "echo", "ran", options=LONG + ONCE)
    assert (status, out) == (WAITED, "") and f"n1 (a?b) holds m with fence {first.fence}" in err
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        job = waiting(start(node))
        job.signal(number)
        assert job.wait() == -number
    wait_until(lambda: leases(node) == [lease], 10, "only the holder has a lease")
    assert give_up(node, 200, *LONG, lock="m")[0] == WAITED
    wait_until(lambda: node.status()["keys"] == 1, 10, "only the holder has a key")


def test_a_lease_that_is_left_behind_is_named(node, start):
    jobs = [holding(start(node)), waiting(start(node))]
    left = leases(node)
    node.kill()
    for job in jobs:
        job.signal(signal.SIGTERM)
    assert run(node, "true", options=(*ONCE, "--timeout", "200ms"))[0] == FAILED, "124 would mean that it is held"
    assert [job.wait() for job in jobs] == [128 + signal.SIGTERM, -signal.SIGTERM]
    assert all(f"until lease {lease} expires" in jobs[0].err + jobs[1].err for lease in left)


def test_a_killed_raftctl_leaves_the_line(node, start):
    first, second, third = holding(start(node, command=STUBBORN), 3), waiting(start(node)), waiting(start(node))
    os.killpg(second.pid, signal.SIGKILL)
    wait_until(lambda: len(leases(node)) == 2, 30, "the candidate has left the line")
    lease = node.ok("holder", "m")["lease"]
    os.killpg(first.pid, signal.SIGKILL)
    holding(third)
    assert not first.commands()
    wait_until(lambda: not any(Scanner({first.mark, second.mark}).scan()), 30, "the guardians have ended")
    assert f'removing a lease lease={lease} lock=m why="raftctl has died' in node.log_text()


def test_the_guardian_releases_after_its_last_report(node, start):
    first, second = holding(start(node)), waiting(start(node))
    first.signal(signal.SIGSTOP)
    (command,) = first.commands()
    os.kill(command.pid, signal.SIGKILL)
    first.gone()
    assert node.ok("holder", "m")["fence"] == first.fence
    first.signal(signal.SIGKILL)
    holding(second)


def test_the_guardian_waits_for_a_process_that_it_cannot_kill(node, start):
    if os.getuid() != 0:
        pytest.skip("needs root, to run a process as another user")
    first = holding(start(node, prefix=("setpriv", "--bounding-set=-kill"),
                          command=("sh", "-c", "setpriv --reuid=65534 sleep 1d & wait")), 2)
    second = waiting(start(node))
    wait_until(lambda: "sleep" in [comm(each.pid) for each in first.commands()], 30, "the user has changed")
    first.signal(signal.SIGKILL)
    wait_until(lambda: len(first.commands()) == 1, 30, "the shell was killed")
    second.signal(signal.SIGKILL)
    wait_until(lambda: len(leases(node)) < 2, 30, "a guardian has had the time to release")
    assert node.ok("holder", "m")["fence"] == first.fence
    os.kill(first.commands()[0].pid, signal.SIGKILL)
    wait_until(lambda: not leases(node), 30, "the lock is released")


def test_a_late_guardian_spares_a_later_lease_with_its_id(api_node, start):
    job = holding(start(api_node))
    lease, guardian = api_node.ok("holder", "m")["lease"], job.guardian
    api_node.sock.rename(api_node.dir / "away")
    job.signal(signal.SIGKILL)
    with Client(api_node.api) as client:
        client.ok("lease/revoke", {"ID": str(int(lease, 16))})
        client.ok("lease/grant", {"ID": str(int(lease, 16)), "TTL": 3600})
        fence = client.ok(f"/v1/locks/m?lease={lease}")["fence"]
    (api_node.dir / "away").rename(api_node.sock)
    wait_until(lambda: not Scanner.environment(guardian), 30, "the guardian has ended")
    assert "removing a lease" in api_node.log_text() and api_node.ok("holder", "m")["fence"] == fence


@pytest.fixture(name="unit")
def _unit():
    if why := cgroups.why_unavailable():
        pytest.skip(why)
    with contextlib.ExitStack() as stack:
        yield lambda parent=None: stack.enter_context(cgroups.Group(parent))


def test_an_empty_group_releases_the_lock_unless_a_process_has_left_it(node, unit, start):
    def tied():
        return int(metrics(node)["raftd_cgroup_leases"])

    def kill(group):
        group.freeze()  # so that no guardian acts
        group.kill()
        group.wait_for("populated 0")

    home, other, last, elsewhere = unit(), unit(), unit(), unit()
    first = holding(start(node, prefix=home.command(), command=unit(home).command("sleep", "1d")))
    detached = ("setsid", "--fork", "--wait", "sh", "-c", "sleep 1d & wait")  # it outlives its guardian
    second = waiting(start(node, prefix=other.command(), command=detached))
    kill(home)
    holding(second, 3)
    assert not first.commands()
    wait_until(lambda: tied() == 1, 30, "raftd watches the group of the next holder")
    elsewhere.add(next(each.pid for each in second.commands() if each.pid != each.group))
    wait_until(lambda: tied() == 0, 30, "raftctl has taken its group back")
    third = waiting(start(node, prefix=last.command()))
    kill(other)
    second.wait()
    kill(last)
    wait_until(lambda: len(leases(node)) < 2, 30, "raftd has seen the later kill")
    assert node.ok("holder", "m")["fence"] == second.fence and second.commands() and not third.commands()


def test_other_keys_and_nested_names_do_not_count(node, start):
    node.ok("put", "m/config", "v")
    node.ok("put", "m/4d", "v", "--ttl", "1h")
    holding(start(node, name="m/index"))
    assert node.ctl("holder", "m").error == "not_found"
    assert run(node, "true", options=ONCE)[0] == 0


@pytest.mark.parametrize("eviction", ["remove-lease {}", "del m/{}", "put m/{} detached"])
def test_an_evicted_holder_is_killed_without_its_grace_time(node, start, eviction):
    first, second = holding(start(node, command=STUBBORN), 3), waiting(start(node))
    node.ok(*eviction.format(node.ok("holder", "m")["lease"]).split(), "--force")
    first.gone()
    assert first.wait() == LOST and "was removed" in first.err and "sh was killed" in first.err
    assert holding(second).fence > first.fence


def test_a_contestant_whose_lease_is_gone_enters_again(node, start):
    first, second, third = holding(start(node)), waiting(start(node, *LONG, "--value", "2")), waiting(start(node))
    node.ok("remove-lease", next(kv["lease"] for kv in node.ok("list")["kvs"] if kv["value"] == "2"))
    finish(first)
    finish(holding(third))
    assert holding(second).fence > third.fence


@pytest.mark.smoke
def test_writes_under_a_lock(node, start):
    first, second = holding(start(node)), waiting(start(node))
    lease = node.ok("holder", "m")["lease"]
    next_fence = max(kv["create_revision"] for kv in node.ok("list", "m/")["kvs"])
    for fence in (next_fence, 2**64 - 1):
        assert node.ctl("put", "k", "v", *under(fence)).error == "stale_fence"
    node.ok("put", "k", "", *under(first.fence))
    assert node.ctl("put", "k", "v", "--if-revision", 0, *under(first.fence)).error == "conflict"
    assert node.ctl("put", "k", "v", "--lease", "4d", *under(first.fence)).error == "lease_not_found"
    assert node.ok("put", "timed", "v", "--ttl", "1h", *under(first.fence))["lease"] != lease
    node.ok("put", "own", "v", "--lease", lease, *under(first.fence))
    finish(first)
    assert holding(second).fence == next_fence and node.ctl("get", "own").error == "not_found"
    with node.batch() as batch:
        assert batch.ask("holder m")["fence"] == next_fence
        for line in (f"del k --lock m --fence {first.fence}", "del k --fence 99"):
            assert batch.ask(line)["error"]["code"] == "stale_fence"
        assert batch.ask(f"del k --lock m --fence {next_fence}")["deleted"] == 1
        for line in ("holder m --watch", "lock m -- true"):
            assert "batch" in batch.ask(line)["error"]["message"]


def test_the_fence_of_a_lock_is_not_taken_for_a_term(node):
    put = ("sh", "-c", '"$@" --fence $RAFTD_FENCE', "sh", *node.command("put", "k", "v"))
    status, out, _ = run(node, *put)
    assert status == 2 and "add --lock" in out
    assert run(node, *put, "--lock", "m")[0] == 0
    assert run(node, *node.command("exec", "--", *put))[0] == 0


def test_children_end_when_raftctl_and_its_guardian_are_killed(node, start):
    job = holding(start(node, command=("sh", "-c", "sleep 1d & wait")), 2)
    guardian = job.guardian
    job.signal(signal.SIGSTOP)
    os.kill(guardian, signal.SIGKILL)
    job.signal(signal.SIGKILL)
    job.gone(10)


def test_a_full_quota_refuses_only_contestants_with_long_values(make_cluster, start):
    node = make_cluster(1, options={**CALM, "storage.state_max_bytes": "4K"}).formed()[1]
    first, second = holding(start(node)), waiting(start(node))
    assert b"no_space" in node.run("batch", stdin=b"add-lease --ttl 1h\n" * 160).stdout
    assert run(node, "true", name="other")[0] == 0
    before = leases(node)
    status, out, _ = run(node, "true", options=(*LONG, *ONCE, "--json", "--value", "v" * 4097))
    assert status == FAILED and "no_space" in out
    patient = start(node, *LONG, "--value", "v" * 4097)
    patient.said("waiting for raftd", 30)
    patient.signal(signal.SIGTERM)
    assert patient.wait() == -signal.SIGTERM
    wait_until(lambda: leases(node) == before, 10, "the lease of the refused key is removed")
    node.restart()
    finish(first)
    holding(second)


def test_locks_need_rights(node):
    if not (prefix := as_nobody()):
        pytest.skip("needs root or sudo without a password, to become another user")
    program = shutil.copy(RAFTCTL, node.dir)
    for status, *words in [(FAILED, "lock", "m", "true"), (8, "holder", "m"), (8, "holder", "m", "--watch"),
                           (8, "put", "k", "v", *under(1)), (8, "del", "k", *under(1))]:
        done = subprocess.run([*prefix, *node.command(*words, program=program)], capture_output=True, timeout=60,
                              check=False)
        assert done.returncode == status and b"permission_denied" in done.stdout, done


@pytest.mark.upgrade
def test_the_guardian_releases_at_the_previous_release(make_cluster, old, start):
    cluster = make_cluster(1, options=CALM)
    use_build(cluster, old)
    node = cluster.formed()[1]
    first, second = holding(start(node)), waiting(start(node))
    first.signal(signal.SIGKILL)
    holding(second)


def test_a_restore_ends_the_holder(node, start):
    job = holding(start(node))
    node.ok("backup", node.dir / "backup")
    node.stop()
    node.data.rename(node.dir / "before")
    node.ok("restore", node.dir / "backup", "--data-dir", node.data)
    node.start()
    assert job.wait(30) == LOST and "another cluster" in job.err


def test_clients_of_etcd_are_in_the_same_line(api_node, start):
    first = holding(start(api_node))
    with Client(api_node.api) as client:
        client.ok("lease/grant", {"ID": 77, "TTL": 3600})
        client.send("election/campaign", {"name": b64("m"), "lease": 77, "value": b64("etcd")})
        wait_until(lambda: api_node.ctl("get", "m/4d").code == 0, 10, "the campaign has its key")
        third = waiting(start(api_node))
        assert not select.select([client.connection.sock], [], [], 0)[0]
        finish(first)
        won = client.receive().obj["leader"]
        assert api_node.ok("holder", "m") == {"name": "m", "value": "etcd", "lease": "4d", "fence": int(won["rev"]),
                                              **ON_N1}
        assert not third.commands()
        client.ok("election/resign", {"leader": won})
    assert holding(third).fence > int(won["rev"])


def test_a_key_that_lost_its_lease_has_lost_its_place(api_node):
    with Client(api_node.api) as first, Client(api_node.api) as second:
        lease = first.ok("/v1/locks/m?ttl=1h")["lease"]
        second.send("/v1/locks/m?ttl=1h&wait=10m")
        wait_until(lambda: api_node.status()["keys"] == 2, 10, "the second client is in the line")
        api_node.ok("put", f"m/{lease}", "a new value, without --lease", "--force")
        fence = second.receive().obj["fence"]
        assert first.call(f"/v1/locks/m?lease={lease}&wait=0s").status == 409
    assert api_node.ok("holder", "m")["fence"] == fence


# ---- Three nodes ----

@pytest.mark.slow
def test_holder_and_line_outlast_restarts_and_elections(brisk, start):
    line = [holding(start(brisk[1])), *(waiting(start(brisk[i])) for i in (3, 1, 2))]
    before = line[0].commands()
    with Conversation(brisk[2], ["holder", "m", "--watch"], "60s") as watch:
        assert watch.line(30)["fence"] == line[0].fence
        for node in brisk:
            node.restart()
            brisk.settled()
        brisk.kill()
        brisk.formed()
        assert line[0].commands() == before
        while line:
            finish(line.pop(0))
            assert watch.line(30)["fence"] == (holding(line[0]).fence if line else None)
            assert not any(job.commands() for job in line[1:])


def test_the_guardian_outlasts_a_restart_and_an_election(brisk, start):
    first, second = holding(start(brisk[1])), waiting(start(brisk[2]))
    brisk.kill()
    first.signal(signal.SIGKILL)
    first.gone()
    brisk.formed()
    holding(second)


def test_without_a_quorum_the_command_ends_and_the_next_one_waits(brisk, start):
    first = holding(start(brisk[1], "--ttl", f"{2 * lock_rounds.TTL_S:g}s"))
    brisk[2].kill()
    brisk[3].kill()
    second = start(brisk[1])
    second.said("waiting for raftd", 30)
    assert first.wait(30) == LOST and not first.commands() and not second.commands()
    assert brisk[1].ctl("holder", "m", timeout="200ms").code in (4, 5)
    for lock in ("m", None):
        assert run_exec(brisk[1], "true", options=("--wait-timeout", "200ms"), lock=lock)[0] == FAILED
    brisk[2].start()
    assert holding(second).fence > first.fence


@pytest.mark.slow
def test_all_clients_notice_changes_after_an_isolation(make_cluster, start, request):
    cluster = make_cluster(3)
    proxies = behind_proxies(cluster)
    for proxy in proxies.values():
        request.addfinalizer(proxy.close)
    node = cluster.formed()[1]
    first, second = holding(start(node)), waiting(start(node))
    with Conversation(node, ["holder", "m", "--watch"], "60s") as watch:
        lease = watch.line(30)["lease"]
        wait_until(lambda: node.status()["key_watches"] == 3, 10, "all clients watch")
        os.set_blocking(watch.process.stderr.fileno(), False)
        with isolated(proxies, node.id):
            wait_until(lambda: b"no quorum" in (watch.process.stderr.read() or b""), 30, "raftd ends the streams")
            cluster[2].ok("remove-lease", "--force", lease)
        assert first.wait(30) == LOST
        assert watch.line(30)["fence"] == holding(second).fence


@pytest.mark.slow
@pytest.mark.timed
def test_lock_rounds(make_cluster):
    """scripts/soak runs more."""
    print(lock_rounds.Rounds(make_cluster(3), seed=SEED).run(6).summary())
