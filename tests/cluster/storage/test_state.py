"""The state on disk is written later than the log. After a restart, the log completes it."""
import re
import subprocess
import sys

import pytest
from harness import EXIT_DATA, wait_until
from journal_file import JOURNAL, LOG, STATE
from offline import SMALL_LOG, damage

# Keeps a read transaction open in each directory, as mdb_dump does while its output is blocked.
LMDB_TOOL = """
import ctypes, sys
lmdb = ctypes.CDLL("liblmdb.so.0")
RDONLY = 0x20000
for path in sys.argv[1:]:
    env, txn = ctypes.c_void_p(), ctypes.c_void_p()
    assert lmdb.mdb_env_create(ctypes.byref(env)) == 0
    assert lmdb.mdb_env_open(env, path.encode(), RDONLY, 0o600) == 0
    assert lmdb.mdb_txn_begin(env, None, RDONLY, ctypes.byref(txn)) == 0
print("reading", flush=True)
sys.stdin.read()
"""


def began_with(node):
    """(applied index, last index) at the last start."""
    found = re.findall(r"raftd: ready .*last_index=(\d+) applied_index=(\d+)", node.log_text())
    last, applied = map(int, found[-1])
    return applied, last


@pytest.mark.slow
def test_a_clean_stop_leaves_nothing_to_replay(brisk):
    for i in range(50):
        brisk[1].ok("put", f"k{i}", str(i))
    states = brisk.settled()
    digest = states[0]["digest"]["value"]
    for node in brisk:
        node.stop()
    node = brisk[2].start()  # alone, it does not learn what is committed
    applied, last = began_with(node)
    assert applied > 50 and applied <= last
    state = node.status()
    assert (state["applied_index"], state["commit_index"]) == (applied, applied)
    assert state["digest"]["value"] == digest and state["leader"] is None
    assert node.ok("get", "k49", "--stale")["value"] == "49"
    brisk[1].start()
    brisk[3].start()
    assert {s["digest"]["value"] for s in brisk.settled()} == {digest}


@pytest.mark.slow
def test_after_a_kill_the_log_completes_the_state(brisk):
    brisk[1].ok("put", "early", "1")

    def flushed():
        victim = brisk.others(brisk.leader())[0]
        victim.kill()
        victim.start()
        return began_with(victim)[0] > 0
    wait_until(flushed, 20, "the state was flushed in time")
    for i in range(200):
        brisk[1].ok("put", f"late{i}", str(i))
    digest = brisk.settled()[0]["digest"]["value"]
    brisk.kill()
    brisk.start()
    assert {s["digest"]["value"] for s in brisk.settled()} == {digest}
    assert brisk[3].ok("get", "late199")["value"] == "199"


@pytest.mark.smoke
def test_damaged_rows_are_rebuilt_from_the_log(trio):
    marker = "a-value-that-can-be-found-in-the-file"
    trio[1].ok("put", "k", marker)
    digest = trio.settled()[0]["digest"]["value"]
    victim = trio.others(trio.leader())[0]
    victim.stop()
    damage(victim.data / STATE, marker.encode())
    mark = victim.log_mark()
    victim.start()
    assert "rebuilding it from the log" in victim.logged_since(mark)
    assert {s["digest"]["value"] for s in trio.settled()} == {digest}
    victim.stop()
    mark = victim.log_mark()
    victim.start()
    assert "rebuilding it" not in victim.logged_since(mark), "the rebuilt rows are on disk"
    assert began_with(victim)[0] > 0
    trio.settled()


def test_a_log_that_ends_before_its_state_is_refused(trio):
    """An older log/ is beside a newer state/. The missing entries may have been acknowledged."""
    victim = trio.others(trio.leader())[0]
    victim.stop()
    older = {name: (victim.data / name).read_bytes() for name in (LOG, JOURNAL)}
    victim.start()
    for i in range(5):
        trio[1].ok("put", f"k{i}", "v")
    trio.settled()
    victim.stop()
    for name, words in ((LOG, "data.mdb is an older copy"), (JOURNAL, "entries are lost")):
        (victim.data / name).write_bytes(older[name])
        victim.start(wait=False)
        victim.wait_exit(10, expect=EXIT_DATA)
        assert words in victim.log_text()


def test_such_a_log_is_refused_with_a_damaged_entry_too(trio):
    """The state contains the damaged entry, but the entries after it are missing."""
    marker = b"a-value-that-can-be-found-in-the-file"
    trio[1].ok("put", "k", marker.decode())
    trio.settled()
    victim = trio.others(trio.leader())[0]
    victim.stop()
    older = (victim.data / "log" / "data.mdb").read_bytes()
    assert marker in older
    victim.start()
    for i in range(5):
        trio[1].ok("put", f"k{i}", "v")
    trio.settled()
    victim.stop()
    (victim.data / "log" / "data.mdb").write_bytes(older.replace(marker, marker.upper()))
    (victim.data / JOURNAL).unlink()  # it would show that data.mdb is older, before an entry is read
    victim.start(wait=False)
    victim.wait_exit(10, expect=EXIT_DATA)
    assert "the log begins after that" not in victim.log_text()


def test_the_files_do_not_grow_after_an_lmdb_tool_was_killed(make_cluster):
    node = make_cluster(1, options=SMALL_LOG).formed()[1]
    node.stop()
    with subprocess.Popen([sys.executable, "-c", LMDB_TOOL, node.data / "log", node.data / "state"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as tool:
        assert tool.stdout.readline() == b"reading\n"
        node.start()
        tool.kill()
    with node.batch() as batch:
        for _ in range(20):
            assert "revision" in batch.ask(f"put k {'v' * (1 << 20)}")
            node.ok("backup", node.dir / "backup")  # it waits for a checkpoint
            (node.dir / "backup").unlink()
    sizes = {name: (node.data / name).stat().st_size for name in (LOG, STATE)}
    assert max(sizes.values()) < 12 << 20, sizes
