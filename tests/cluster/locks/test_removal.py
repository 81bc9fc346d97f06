"""The commands that take a member out first move its locks."""
import contextlib
import json
import signal
import subprocess
import threading

import pytest
from admin_socket import relayed
from exec_jobs import LOST, Exec
from gateway import Client
from harness import AFTER_WRITES, CALM, wait_until
from lock_jobs import LONG, holding, leases, until_file, waiting
from maintenance import Command
from new_hosts import found, grow, host, run
from nobody import as_nobody


@pytest.fixture(name="three")
def _three(make_cluster):
    """The leader comes first."""
    cluster = make_cluster(3, options=CALM).formed()
    leader = cluster.leader()
    return [leader, *(node for node in cluster.nodes if node is not leader)]


def lines(node):
    """The members in each line, from the holder on."""
    node.ok("list")
    return {lock["name"]: [lock["member"], *lock["waiting_members"]] for lock in node.ok("locks")["locks"]}


def remove(node, *words, timeout="30s"):
    """The state of each lock, and the text on stderr."""
    done = node.run("remove-server", "--json", *words, timeout=timeout, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    answer = json.loads(done.stdout)
    assert len(answer.get("warnings", [])) == done.stderr.count("raftctl: ")
    return {name: row["state"] for name, row in answer.get("locks", {}).items()}, done.stderr


def begin_removal(node, member):
    return subprocess.Popen(node.command("remove-server", member.id, as_json=False), stderr=subprocess.PIPE, text=True)


def age_ms(node, lease):
    return next(each["ttl_ms"] - each["remaining_ms"] for each in node.ok("leases")["leases"] if each["lease"] == lease)


def slow_holder(start, node, directory):
    """After SIGTERM it runs until the file `end` exists."""
    script = f"trap '' TERM; touch {directory}/runs; {until_file(directory / 'end')}"
    job = start(node, command=("sh", "-c", script))
    wait_until((directory / "runs").exists, 30, "the trap is set")
    return job


@pytest.mark.parametrize(("removed", "asked"), [(1, 0), (1, 1), (1, 2), (0, 0), (0, 1)])
def test_the_locks_move_first_and_the_lines_are_left(three, start, removed, asked):
    old = three[removed]
    a, b = (node for node in three if node is not old)
    holder = holding(start(old))
    waiting(start(old))
    standby = waiting(start(a))
    waiting(start(b))
    holding(start(a, name="other"))
    waiting(start(old, name="other"))
    waiting(start(b, name="other"))
    states, said = remove(three[asked], f"n{old.id}")
    assert lines(a) == {"m": [a.id, b.id], "other": [a.id, b.id]}
    assert states == {"m": "moved", "other": "left"} and f"m: moved to n{a.id}\n" in said
    assert said.count("raftctl:") == 1 and "2 voters are left, and no failure is tolerated" in said
    assert standby.has_program() and holder.wait() == LOST


@pytest.mark.smoke
def test_it_warns_before_it_acts(three, start):
    a, b, c = three
    alone = holding(start(c, name="alone"))
    for name, first, second in (("moves", c, a), ("stays", b, c), ("apart", a, b)):
        holding(start(first, name=name))
        waiting(start(second, name=name))
    warnings = remove(a, c.id, "--stop-services")[1].partition("taking the locks")[0]
    assert [line.split(": ")[2:4] for line in warnings.replace(". ", ": ").splitlines()[1:]] == \
        [["alone", "cannot move"], ["moves", "loses its last standby"], ["stays", "loses its last standby"]]
    assert alone.wait() == LOST and lines(a) == {"apart": [a.id, b.id], "moves": [a.id], "stays": [b.id]}


@pytest.mark.parametrize("is_paused", [False, True])
def test_it_refuses_to_stop_a_lock_that_cannot_move(three, start, is_paused):
    a, b, c = three
    alone = holding(start(c, name="alone"))
    holding(start(c, name="moves"))
    for name in ["moves", *["alone"] * is_paused]:
        waiting(start(b, name=name))
    if is_paused:
        a.ok("pause", "alone")
    before = lines(a)
    for force in [], ["--force"]:
        refused = a.ctl("remove-server", c.id, *force)
        assert (refused.code, refused.error) == (6, "would_stop_service"), refused
        assert refused.message.startswith("alone") and "--stop-services" in refused.message
        Command(a, "remove-server", c.id, "--dry-run", *force).ends(1, "would refuse: alone")
    assert lines(a) == before and alone.commands()
    Command(a, "remove-server", c.id, "--dry-run", "--stop-services").ends()
    remove(a, c.id, "--stop-services")
    assert alone.wait() == LOST


def test_it_refuses_if_the_standby_goes_during_the_move(three, start):
    a, b, c = three
    holding(start(c))
    standby = waiting(start(b))

    def end_standby(data):
        if b"drain-member" in data and standby.process.poll() is None:
            standby.signal(signal.SIGTERM)
            wait_until(lambda: lines(a) == {"m": [c.id]}, 30, "the standby has gone")

    with relayed(a.sock, end_standby) as path:
        Command(a, "-s", path, "remove-server", c.id, "--timeout", "30s").ends(6, "m would have nowhere to run")
    assert lines(a) == {"m": [c.id]} and len(a.status()["members"]) == 3


def leading_service(leader):
    job = Exec(leader, "sleep", "1d", options=("--name", "web"))
    job.running(seconds=30)
    return job


@pytest.mark.parametrize("command", ["transfer", "demote", "remove-server"])
def test_the_leadership_does_not_go_to_a_voter_without_the_service(three, command):
    a, b, c = three
    words = (command, b.id if command == "transfer" else a.id)
    with leading_service(a) as job:
        wait_until(lambda: c.status()["applications"], 30, "a follower knows of it")
        refused = c.ctl(*words, *["--force"] * (command != "transfer"))
        assert (refused.code, refused.error) == (6, "would_stop_service"), refused
        assert refused.message.startswith("web would have nowhere to run") and job.commands()
        c.ok(*words, "--stop-services", timeout="30s")
        assert job.wait() == LOST


def test_a_transfer_needs_the_service_on_its_target(three):
    a, b, c = three
    with leading_service(a), Exec(b, "sleep", "1d", options=("--name", "web")) as standby:
        assert a.ctl("transfer", c.id).code == 6
        a.ok("transfer", b.id, timeout="30s")
        standby.running(seconds=30)


@pytest.mark.parametrize("kind", ["lock", "exec"])
def test_a_replacement_is_repeated_when_the_new_member_has_the_service(three, start, kind):
    a, b, _ = three
    new = a.cluster.add_node()
    with contextlib.ExitStack() as stack:
        def begin(node):
            return start(node) if kind == "lock" else stack.enter_context(
                Exec(node, "sleep", "1d", options=("--name", "m")))

        old = begin(a)
        old.running(seconds=30)
        words = ("replace-server", a.id, new.address)
        Command(b, *words, "--dry-run").ends(0, "unless the new node has a standby")
        Command(b, *words, "--timeout", "5s").ends(6, f"n{new.id} has been added")
        assert len(a.status()["members"]) == 4 and old.commands()
        successor = begin(new)
        b.ok(*words, timeout="30s")
        successor.running(seconds=30)


def test_it_warns_of_the_only_copy_of_a_free_lock(three, start):
    a, b, c = three
    c.ok("drain")
    start(c)
    wait_until(lambda: any(lock.get("unready") for lock in a.ok("locks")["free_locks"]), 30, "it is outside")
    assert "only instance" not in Command(a, "remove-server", b.id, "--dry-run").ends().text
    assert "m: loses its only instance" in remove(a, c.id)[1]


def test_it_warns_of_an_application_with_one_lease(three):
    """As Patroni, whose primary has two keys on its lease."""
    def put(lease, *keys):
        for key in keys:
            a.ok("put", key, "v", "--lease", lease)

    a, _, c = three
    put(a.ok("add-lease", "--ttl", "2m")["lease"], "/db/leader", "/db/members/one")
    a.ok("put", "cache/old", "v", "--ttl", "1h")
    Command(a, "remove-server", c.id, "--dry-run").ends(0, "only one client has keys with a lease under '/db/")
    put(a.ok("add-lease", "--ttl", "2m")["lease"], "/db/members/two")
    assert "one client" not in remove(a, c.id)[1]


def test_it_warns_of_a_last_standby_on_a_dead_member(three, start):
    a, _, c = three
    holding(start(a))
    waiting(start(c))
    c.kill()
    wait_until(lambda: a.ok("locks")["locks"][0].get("unready"), 30, "the standby is unavailable")
    assert "m: loses its last standby" in remove(a, c.id)[1]


def test_the_member_is_drained_for_as_long_as_the_command_runs(three, start, tmp_path):
    a, b, c = three
    slow_holder(start, c, tmp_path)
    waiting(start(b))
    before = set(leases(a))
    with begin_removal(a, c) as command:
        try:
            assert "m: its holder is stopping ...\n" in command.stderr
            (mark,) = set(leases(a)) - before
            wait_until(lambda: age_ms(a, mark) > 1000, 30, "the lease of the mark gets older")
            wait_until(lambda: age_ms(a, mark) < 1000, 30, "it is renewed")
            command.terminate()
            assert f"n{c.id} stays a member" in command.stderr.read()
            assert command.wait() == -signal.SIGTERM
            assert mark not in leases(a)
        finally:
            command.kill()


def test_no_contestant_or_job_gets_in_until_the_command_ends(three, start, tmp_path):
    a, b, c = three
    slow_holder(start, c, tmp_path)
    waiting(start(b))
    with begin_removal(a, c) as command:
        try:
            assert "m: its holder is stopping ...\n" in command.stderr
            c.ok("list")
            late = start(c, name="late")
            late.said("drained", 30)
            assert c.run("once", "job", "--every", "1000h", "--", "echo", "ran").stdout == b""
        finally:
            command.kill()
    holding(late)


@contextlib.contextmanager
def slow_hand_over(leader, asked, directory):
    """The removal of the leader waits for its exec until the block ends."""
    script = f"trap 'touch {directory}/stops' TERM; touch {directory}/leads; {until_file(directory / 'go')}"
    with Exec(leader, "sh", "-c", script, options=("--grace", "100s")):
        wait_until((directory / "leads").exists, 30, "the trap is set")
        command = Command(asked, "remove-server", leader.id, "--timeout", "5m")
        try:
            wait_until((directory / "stops").exists, 30, "the hand-over has begun")
            yield command
            (directory / "go").touch()
            command.ends()
        finally:
            command.kill()


def outlast_the_drain(node):
    """This lease is younger than that of the drain, and has the same TTL."""
    lease = node.ok("add-lease", "--ttl", "10s")["lease"]
    wait_until(lambda: lease not in leases(node), 60, "the lease has expired")


def runs_a_job(node):
    return node.run("once", "job", "--every", "1000h", "--", "echo", "ran").stdout != b""


@pytest.mark.slow
@pytest.mark.parametrize("asked", [0, 1])
def test_a_leader_stays_drained_through_its_hand_over_while_raftctl_is_stopped(three, start, tmp_path, asked):
    a, b, _ = three
    holding(start(a))
    waiting(start(b))
    with slow_hand_over(a, three[asked], tmp_path) as command:
        command.process.send_signal(signal.SIGSTOP)
        outlast_the_drain(a)
        preferred = start(a, *LONG, "--prefer", f"n{a.id}")
        wait_until(lambda: "drained" in preferred.err or a.id in lines(a)["m"], 30, "it has tried to enter")
        assert (lines(a), runs_a_job(a)) == ({"m": [b.id]}, False)
        command.process.send_signal(signal.SIGCONT)


def test_a_leader_without_locks_starts_no_job_during_its_hand_over(three, tmp_path):
    with slow_hand_over(three[0], three[1], tmp_path):
        assert not runs_a_job(three[0])


@pytest.mark.parametrize("order", ["remove-server", "replace-server"])
def test_a_lock_that_comes_after_the_last_look_is_moved(three, start, order):
    """raftctl stands still just before its order, and the drain ends."""
    a, b, c = three
    holding(start(a))
    waiting(start(c))
    newcomer = [a.cluster.add_node().address] if order == "replace-server" else []
    stalls, goes_on = threading.Event(), threading.Event()

    def delay(data):
        if order.encode() in data:
            stalls.set()
            goes_on.wait(60)

    with relayed(a.sock, delay) as path:
        command = Command(a, "-s", path, order, c.id, *newcomer, "--json", "--timeout", "60s")
        wait_until(stalls.is_set, 60, "the order is on its way")
        a.ok("remove-lease", min(a.ok("leases")["leases"], key=lambda each: each["ttl_ms"])["lease"])
        holding(start(c, name="late"))
        waiting(start(b, name="late"))
        goes_on.set()
        command.ends()
    assert lines(a) == {"late": [b.id], "m": [a.id]}


def test_the_drain_outlasts_a_removal_that_may_still_happen(three, start):
    a, _, c = three
    holding(start(a))
    waiting(start(c))
    with relayed(a.sock, lambda data: b"remove-server" in data) as path:
        Command(a, "-s", path, "remove-server", c.id, "--timeout", AFTER_WRITES).ends(5)
    assert not runs_a_job(c)


@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP])
def test_a_removal_that_is_refused_moves_nothing(make_cluster, start, fault):
    cluster = make_cluster(3, options={"raft.election_timeout": "2s"}).formed()
    a = cluster.leader()
    b, c = (node for node in cluster.nodes if node is not a)
    holder = holding(start(b))
    waiting(start(a))
    before = leases(a)
    assert a.ctl("remove-server", b.id, prefix=as_nobody()).code == 8
    c.process.send_signal(fault)
    try:
        assert a.ctl("remove-server", b.id, timeout="30s").code == 6
        assert lines(a) == {"m": [b.id, a.id]} and holder.commands() and leases(a) == before
    finally:
        c.kill()


def test_the_last_voter_keeps_its_locks(node, start):
    holder = holding(start(node))
    assert node.ctl("remove-server", node.id, "--force").code and holder.commands()


def test_holders_that_do_not_leave_prevent_no_removal(make_cluster, start, tmp_path):
    a, b, c = make_cluster(3, options=CALM, api=True).formed().nodes
    slow_holder(start, c, tmp_path)
    with Client(c.api) as client:
        client.ok("/v1/locks/http?ttl=1h")
    for name in ("m", "http"):
        waiting(start(b, name=name))
    states, said = remove(a, c.id, timeout="3s")
    assert states == {"m": "stopping", "http": "held"}
    assert "m: its holder is stopping. The removal waits no longer" in said


def test_it_does_not_wait_for_a_member_that_fails_meanwhile(three, start, tmp_path):
    a, b, c = three
    slow_holder(start, c, tmp_path)
    waiting(start(b))
    with begin_removal(a, c) as command:
        assert "m: its holder is stopping ...\n" in command.stderr
        c.kill()
        assert "m: cannot move: its member does not answer" in command.stderr.read() and command.wait() == 0


def test_replace_server_moves_the_locks_when_the_new_member_votes(three, start):
    a, b, c = three
    holding(start(c))
    waiting(start(b))
    new = a.cluster.add_node(start=False)
    assert a.ctl("replace-server", c.id, new.id, new.address, timeout="30s").error == "unreachable"
    assert lines(a) == {"m": [c.id, b.id]}
    new.start()
    done = a.ok("replace-server", f"n{c.id}", new.id, new.address, timeout="30s")
    assert lines(a) == {"m": [b.id]} and (done["added"], done["removed"]) == (new.id, c.id)


def test_the_contestants_of_a_dead_member_leave_their_lines(make_cluster, start):
    a = found(make_cluster(0))
    b, c = grow(a), grow(a)
    ids = [node.status()["node"]["id"] for node in (a, b, c)]
    holding(start(c, name="held"))
    holding(start(a))
    waiting(start(c))
    waiting(start(b))
    c.kill()
    new = host(a.cluster)
    done = run(a, "invite", new.name, new.address, "--replace", c.name)
    assert done.returncode == 0 and lines(a) == {"held": ids[2:], "m": ids[:2]}
    assert "held: cannot move: its member does not answer" in done.stderr.partition(" is removed")[0]


def test_a_removed_node_keeps_its_gates_and_names_them(three):
    remove(three[0], three[2].id)
    wait_until(lambda: three[2].status()["state"] == "removed", 30, "it knows of its removal")
    command = three[2].command("lock", "web", "--free-units", as_json=False)
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 125 and "delete their files zz-raftd-*@web.conf" in done.stderr
