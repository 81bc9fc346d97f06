"""Memory that a node no longer needs goes back to the system."""
import contextlib

import large_state
import pytest
from cost import MIB, Peaks, anonymous_bytes, peak_bytes, peaks_of_command, resident_bytes
from grpc_client import Connection, field
from harness import CALM, wait_until
from views import SHORT, installed

pytestmark = pytest.mark.no_sanitizer("a sanitizer has its own allocator")

KEYS, VALUE_BYTES = 60_000, 1000
DATA = KEYS * VALUE_BYTES
ENTRIES = 8 * MIB  # the latest entries of the log, which stay in memory
MAPPED = 32 * MIB  # 16 MiB of each file that is being read
SLACK = 10 * MIB
OPTIONS = {**CALM, **SHORT, "storage.history_bytes": "1M"}


def comes_down_to(node, most):
    with contextlib.suppress(AssertionError):
        wait_until(lambda: resident_bytes(node) <= most, 40, "the memory goes back")
    assert resident_bytes(node) // MIB <= most // MIB


@pytest.fixture(name="node")
def single_node(make_cluster):
    return make_cluster(1, api=True, options=OPTIONS).formed()[1]


@pytest.mark.parametrize("value_bytes", [VALUE_BYTES, 100 * VALUE_BYTES])
def test_a_snapshot_leaves_nothing_behind(make_cluster, value_bytes):
    cluster = make_cluster(3, api=True, options=OPTIONS).formed()
    leader = cluster.leader()
    late, other = cluster.others(leader)
    empty = resident_bytes(other)
    large_state.put(leader.api, range(DATA // value_bytes), value_bytes)
    cluster.settled(seconds=60)
    late.kill()
    had = leader.status()["last_index"]
    large_state.put_often(leader.api, 1500)
    wait_until(lambda: leader.status()["first_index"] > had + 1, 30, "the log is trimmed")
    late.start(wait=False)
    wait_until(lambda: installed(late), 60, "the snapshot is installed")
    comes_down_to(other, empty + DATA * 6 // 5 + ENTRIES + SLACK)
    for node in (late, leader):
        comes_down_to(node, resident_bytes(other) * 6 // 5)


def test_a_follower_catches_up_within_the_advised_memory(make_cluster):
    """The log has 50 MiB of changes to 0.5 MiB of data. The manual advises 1.5 times the data plus 50 MiB."""
    keys = 500
    cluster = make_cluster(3, api=True, options={**CALM, "storage.map_size": []}).formed()
    leader = cluster.leader()
    late = cluster.others(leader)[0]
    cluster.settled()
    late.stop()
    large_state.put(leader.api, (n % keys for n in range(50 * MIB // VALUE_BYTES)), VALUE_BYTES)
    late.start(wait=False)
    with Peaks(late.pid, is_new=True) as peaks:
        wait_until(lambda: late.log_text().count("raftd: ready") == 2, 30, "it has started")
        cluster.settled(seconds=60)
    assert not installed(late)
    assert peaks.anonymous <= keys * VALUE_BYTES * 3 // 2 + 50 * MIB


def test_the_daily_check_of_the_files_leaves_nothing_behind(make_cluster):
    """With few processors, glibc has fewer heaps than raftd has threads, and gives them to new threads in turn."""
    cluster = make_cluster(1, options=CALM)
    node = cluster[1]
    node.env |= {"RAFTD_TEST_SCRUB_MS": "50", "MALLOC_ARENA_MAX": "12"}
    cluster.formed()

    def checks():
        return node.log_text().count("they are intact")

    def memory_after(count):
        wait_until(lambda: checks() >= count, 60, "the files are checked")
        return anonymous_bytes(node)
    first = memory_after(1)
    assert memory_after(checks() + 8) < first + MIB


@pytest.mark.smoke
def test_a_deletion(node):
    empty = resident_bytes(node)
    large_state.put(node.api, range(KEYS), VALUE_BYTES)
    large_state.delete_all(node.api, KEYS)
    comes_down_to(node, empty + ENTRIES + 2 * SLACK)


def test_the_peaks_of_the_commands_that_copy_the_data(node, tmp_path):
    """A backup is verified beside a raftd that has the same data, so it must not load that data."""
    large_state.put(node.api, range(KEYS), VALUE_BYTES)
    file, restored = tmp_path / "backup", tmp_path / "restored"
    for words, most in ((["backup", file], 2 * SLACK), (["check", file], 2 * SLACK),
                        (["restore", file, "--data-dir", restored, "--force"], DATA * 6 // 5 + 4 * SLACK)):
        assert peaks_of_command(node.command(*words, timeout="60s")).resident // MIB <= most // MIB, words[0]
    assert node.ok("check", file)["keys"] == KEYS
    assert node.ok("check", "--data-dir", restored)["ok"]


def test_a_start_and_a_backup(node, tmp_path):
    most = resident_bytes(node) + DATA * 6 // 5 + ENTRIES + SLACK
    large_state.put(node.api, range(KEYS), VALUE_BYTES)
    node.restart()
    assert peak_bytes(node) // MIB <= (most + MAPPED) // MIB
    comes_down_to(node, most)
    with Peaks(node.pid) as peaks:
        node.ok("backup", tmp_path / "backup", timeout="60s")
    assert peaks.resident // MIB <= (most + MAPPED) // MIB
    comes_down_to(node, most)


def test_a_burst_of_large_writes_and_reads(node):
    empty = resident_bytes(node)
    large_state.put(node.api, [0, 1, 2, 3] * 100, 200_000)
    large_state.read_all(node.api, 4, 100)
    comes_down_to(node, empty + ENTRIES + SLACK)


@pytest.mark.usefixtures("many_descriptors")
def test_a_crowd_that_has_left(node):
    empty = resident_bytes(node)
    with contextlib.ExitStack() as stack:
        for _ in range(2000):
            client = stack.enter_context(Connection(node.api))
            client.next(client.open("Watch/Watch", field(1, field(1, b"k"))))
        assert resident_bytes(node) > empty + 2 * SLACK
    comes_down_to(node, empty + SLACK)
