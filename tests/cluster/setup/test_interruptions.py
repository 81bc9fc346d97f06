"""A script is interrupted, and runs its command again. The result has to equal that of one whole run.

raftctl is killed before and after each request, and at each write that it makes durable. test_setup.py does that for
the files of `init` and `join`, and storage/test_recovery.py for `reset`, `restore` and `recover`."""
import contextlib
import shutil
import subprocess

import pytest
from exec_jobs import Exec
from harness import CALM, free_address, wait_until
from inject import kills_at_each, strace_works, was_killed
from lock_jobs import LONG, holding, waiting
from new_hosts import SECONDS, found, grow, host, invite, run, works

pytestmark = [pytest.mark.skipif(not strace_works(), reason="needs strace"),
              pytest.mark.no_sanitizer("runs under strace")]

CALLS = ["sendto", "recvfrom", "fsync"]
SPELLINGS = {"id": lambda row: row["id"], "name": lambda row: row["name"], "address": lambda row: row["address"],
             "host": lambda row: row["address"].partition(":")[0]}
each_spelling = pytest.mark.parametrize("spell", SPELLINGS.values(), ids=SPELLINGS)


def one_spelling_in_ci(usual):
    """CI runs the case with this spelling, and scripts/soak runs the others."""
    return pytest.mark.parametrize("spell", [
        pytest.param(spell, id=name, marks=[] if name == usual else pytest.mark.soak)
        for name, spell in SPELLINGS.items()])


def sweep(cluster, story, gone_is_missing=False):
    """The story is a generator. It yields a function that runs the command with a prefix, and then the result."""
    def play(prefix):
        with contextlib.closing(story()) as steps:
            command = next(steps)
            first = command(prefix)
            again = command(()) if prefix else first
            assert again.returncode in ((0, 7) if prefix and gone_is_missing else (0,)), (prefix, again)
            return steps.send(again)

    trace, whole, kills = cluster.dir / "trace", play(()), 0
    for prefix in kills_at_each(CALLS, trace):
        assert play(prefix) == whole, prefix
        kills += was_killed(trace)
    assert kills > 1
    return whole


def on(node, *words):
    command = node.command(*words, timeout="30s", as_json=False)
    return lambda prefix: subprocess.run([*prefix, *command], capture_output=True, timeout=SECONDS, check=False)


def discard(node):
    """Each data directory reserves much disk space."""
    if node.process:
        node.kill()
    shutil.rmtree(node.data, ignore_errors=True)


def apart(node):
    """Gives a node an IP address of its own."""
    node.address = f"{free_address()}:{node.address.rpartition(':')[2]}"
    return node


def newcomer(cluster):
    return apart(cluster.add_node(start=False)).start()


def member(cluster, *options):
    node = newcomer(cluster)
    cluster[1].ok("add-server", node.address, *options, timeout="30s")
    return node


def roles(asked, **nodes):
    """The role of each member at one of these nodes by its key, and the roles of the others."""
    keys = {node.address: key for key, node in nodes.items()}
    asked.ok("list")
    return sorted((keys.get(m["address"], "other"), "invited" if m["invited"] else m["role"])
                  for m in asked.ok("members")["members"])


def row_of(asked, node):
    return next(m for m in asked.ok("members")["members"] if m["address"] == node.address)


def dismiss(asked, node):
    asked.ok("remove-server", node.address, timeout="30s")
    discard(node)


@contextlib.contextmanager
def lock_on(holder, standby):
    """Yields a function that says whether the standby holds the lock."""
    with Exec(holder, "sleep", "1d", options=LONG, lock="m") as first:
        holding(first)
        with Exec(standby, "sleep", "1d", options=LONG, lock="m") as second:
            waiting(second)
            yield lambda: bool(holding(second))
    for lease in standby.ok("leases")["leases"]:
        standby.ctl("remove-lease", "--force", lease["lease"])


@pytest.fixture(name="two")
def _two(make_cluster):
    return make_cluster(2, options=CALM).formed()


OTHERS = [("other", "voter")] * 2


@pytest.mark.smoke
def test_bootstrap(make_cluster):
    cluster = make_cluster(0, founding=False)
    node = cluster.add_node(start=False)

    def story():
        yield on(node.start(), "bootstrap")
        result = roles(node)
        discard(node)
        yield result

    assert sweep(cluster, story) == [("other", "voter")]


@pytest.mark.parametrize("has_id", [False, True])
@pytest.mark.parametrize("options", [(), ("--learner",)])
def test_add_server(two, has_id, options):
    def story():
        new = newcomer(two)
        yield on(two[1], "add-server", *([new.id] * has_id), new.address, *options)
        result = roles(two[1], new=new)
        dismiss(two[1], new)
        yield result

    assert sweep(two, story) == [("new", "learner" if options else "voter"), *OTHERS]


@each_spelling
@pytest.mark.parametrize(("command", "opposite", "role"),
                         [("promote", "demote", "voter"), ("demote", "promote", "learner")])
def test_a_new_role(two, spell, command, opposite, role):
    node = member(two)

    def story():
        two[1].ok(opposite, node.id, timeout="30s")
        yield on(two[1], command, spell(row_of(two[1], node)))
        yield roles(two[1], node=node)

    assert sweep(two, story) == [("node", role), *OTHERS]


@each_spelling
def test_transfer(two, spell):
    node = member(two)

    def story():
        two[1].ok("transfer", 1, timeout="30s")
        yield on(two[2], "transfer", spell(row_of(two[2], node)))
        two[2].ok("list")
        yield two[2].status()["leader"]["id"]

    assert sweep(two, story) == node.id


@each_spelling
def test_set_address(two, spell):
    """The member is down, so the cluster does not correct the address by itself."""
    node = member(two, "--learner")
    word, before = spell(row_of(two[1], node)), node.address
    node.kill()
    apart(node)

    def story():
        two[1].ok("set-address", node.id, before, "-q")
        yield on(two[1], "set-address", word, node.address, "-q")
        yield roles(two[1], node=node)

    assert sweep(two, story) == [("node", "learner"), *OTHERS]


@pytest.mark.slow
@one_spelling_in_ci("name")
def test_remove_server(two, spell):
    def story():
        old = member(two)
        yield on(two[1], "remove-server", spell(row_of(two[1], old)))
        discard(old)
        yield roles(two[1], old=old)

    assert sweep(two, story, gone_is_missing=spell is not SPELLINGS["id"]) == OTHERS


@pytest.mark.slow
@pytest.mark.soak
def test_remove_server_of_a_holder(two):
    def story():
        old = member(two)
        with lock_on(old, two[2]) as has_moved:
            yield on(two[1], "remove-server", old.id)
            result = roles(two[1], old=old), has_moved()
        discard(old)
        yield result

    assert sweep(two, story) == (OTHERS, True)


@pytest.mark.slow
def test_a_leader_removes_itself(make_cluster):
    two = make_cluster(2, options={"raft.election_timeout": "1s"}).formed()  # each hand-over waits for a claim

    def story():
        old = member(two)
        old.ok("transfer", old.id, timeout="30s")
        yield on(old, "remove-server", f"n{old.id}")
        result = roles(two[1], old=old)
        discard(old)
        yield result

    assert sweep(two, story, gone_is_missing=True) == OTHERS


@pytest.mark.slow
@one_spelling_in_ci("id")
def test_replace_server(two, spell):
    last = [member(two)]

    def story():
        old, new = last.pop(), newcomer(two)
        last.append(new)
        word = spell(row_of(two[1], old))
        discard(old)
        yield on(two[1], "replace-server", word, new.address)
        yield roles(two[1], old=old, new=new)

    assert sweep(two, story, gone_is_missing=spell is not SPELLINGS["id"]) == [("new", "voter"), *OTHERS]


@pytest.mark.slow
@pytest.mark.soak
def test_replace_server_of_a_holder(two):
    last = [member(two)]

    def story():
        old, new = last.pop(), newcomer(two)
        last.append(new)
        with lock_on(old, two[2]) as has_moved, Exec(two[1], "sleep", "1d", options=LONG, lock="m") as second_standby:
            waiting(second_standby)
            yield on(two[1], "replace-server", old.id, new.id, new.address)
            result = roles(two[1], old=old, new=new), has_moved()
        discard(old)
        yield result

    assert sweep(two, story) == ([("new", "voter"), *OTHERS], True)


@pytest.mark.slow
@pytest.mark.parametrize("is_dead", [pytest.param(False, marks=pytest.mark.soak), True])
def test_replace_server_by_a_learner(two, is_dead):
    two[1].ok("raise-level", 2, timeout="30s")
    new = member(two, "--learner")

    def story():
        old = member(two)
        if is_dead:
            discard(old)
        yield on(two[1], "replace-server", old.id, new.id)
        result = roles(two[1], old=old, new=new)
        discard(old)
        two[1].ok("demote", new.id, timeout="30s")
        yield result

    assert sweep(two, story) == [("new", "voter"), *OTHERS]


@pytest.mark.slow
@pytest.mark.soak
def test_replace_server_of_a_learner(two):
    last = [member(two, "--learner")]

    def story():
        old, new = last.pop(), newcomer(two)
        last.append(new)
        yield on(two[1], "replace-server", old.id, new.address)
        discard(old)
        yield roles(two[1], old=old, new=new), row_of(two[1], new)["auto_promote"]

    assert sweep(two, story) == ([("new", "learner"), *OTHERS], False)


def starts(first, node):
    node.start()
    wait_until(lambda: row_of(first, node)["role"] == "voter", 30, "it votes")


def test_invite(make_cluster):
    first = found(make_cluster(0))

    def story():
        new = host(first.cluster)
        done = yield lambda prefix: run(first, "invite", new.name, new.address, prefix=prefix)
        works(new, "join", line=done.stdout)
        starts(first, new)
        result = roles(first, new=new)
        dismiss(first, new)
        yield result

    assert sweep(first.cluster, story) == [("new", "voter"), ("other", "voter")]


@pytest.mark.slow
def test_join(make_cluster):
    first = found(make_cluster(0))

    def story():
        new = host(first.cluster)
        line = invite(first, new)
        yield lambda prefix: run(new, "join", line=line, prefix=prefix)
        starts(first, new)
        result = roles(first, new=new)
        dismiss(first, new)
        yield result

    assert sweep(first.cluster, story) == [("new", "voter"), ("other", "voter")]


@pytest.mark.slow
@one_spelling_in_ci("address")
def test_invite_in_place_of_a_member(make_cluster, spell):
    """The host is installed again, with its name and its address. The old member is an invitation that is open,
    because the command watches a voter for two election timeouts, with a request every 50 ms."""
    first = found(make_cluster(0))
    grow(first)
    node = apart(host(first.cluster))

    def story():
        invite(first, node)
        word = spell(row_of(first, node))
        yield lambda prefix: run(first, "invite", node.name, node.address, "--replace", word, prefix=prefix)
        yield roles(first, node=node)

    assert sweep(first.cluster, story) == [("node", "invited"), *OTHERS]


@pytest.mark.slow
@pytest.mark.soak
def test_invite_in_place_of_a_learner(make_cluster):
    """A repeat may find that the learner is removed, and that nothing is invited yet."""
    first = found(make_cluster(0))
    node = apart(host(first.cluster))

    def story():
        works(first, "invite", "old", node.address, "--learner")
        yield lambda prefix: run(first, "invite", node.name, node.address, "--replace", "old", prefix=prefix)
        result = row_of(first, node)["auto_promote"], first.ok("list")["kvs"]
        first.ok("remove-server", node.name, timeout="30s")
        yield result

    assert sweep(first.cluster, story) == (False, [])
