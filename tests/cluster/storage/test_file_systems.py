"""File systems on which allocated blocks are no reserve. Real ones, mounted by the test."""
import subprocess

import pytest
from harness import EXIT_DISK_FULL, RAFTD
from small_disk import disk_state, put_data_on

VALUE = "v" * 100_000


def on(kind):
    return pytest.mark.parametrize("small_disks", [kind], indirect=True)


def node_with_a_key(disk, make_cluster):
    cluster = make_cluster(1)
    node = put_data_on(cluster[1], disk)
    cluster.formed()
    node.ok("put", "k", VALUE)
    return node


def stop_and_copy(node):
    """As docs/recovery.md advises."""
    node.stop()
    subprocess.run(["cp", "-a", node.data, f"{node.data}.before"], check=True)


def assert_is_refused_as_full(node, backup):
    mark = node.log_mark()
    node.start(wait=False).wait_exit(20, expect=EXIT_DISK_FULL)
    assert "free space on this file system" in node.logged_since(mark)
    for words in (["recover", "--data-dir", node.data, "--members", "1", "--force"],
                  ["restore", backup, "--data-dir", f"{node.data}.restored"]):
        answer = node.ctl(*words)
        assert answer.error == "no_space" and "free space on this file system" in answer.message, answer
    assert node.ok("check", "--data-dir", node.data)["ok"]


@pytest.mark.smoke
@on("xfs")
def test_the_reserve_holds_after_a_copy(small_disks, make_cluster):
    disk = small_disks(1)[0]
    node = node_with_a_key(disk, make_cluster)
    stop_and_copy(node)
    node.start()
    disk.fill()
    with node.batch() as batch:
        answers = (batch.ask(f"put k{i} {VALUE}") for i in range(400))
        assert next(a for a in answers if "error" in a)["error"]["code"] == "no_space"
    assert disk_state(node) == "low" and node.ok("del", "k0")["deleted"] == 1
    node.restart()
    assert node.ok("get", "k")["value"] == VALUE


@on("btrfs")
def test_a_full_disk_is_not_reported_as_damaged(small_disks, make_cluster, tmp_path):
    disk = small_disks(1)[0]
    node = node_with_a_key(disk, make_cluster)
    node.ok("backup", tmp_path / "backup")
    stop_and_copy(node)
    disk.fill()
    assert_is_refused_as_full(node, tmp_path / "backup")
    disk.empty()
    assert node.start().ok("get", "k")["value"] == VALUE


@on("ramfs")
def test_a_file_system_without_a_size(small_disks, make_cluster):
    node = node_with_a_key(small_disks(1)[0], make_cluster)
    assert disk_state(node) == "ok" and node.status()["disk"]["free_bytes"] is None


def test_a_data_directory_in_memory_is_reported(make_cluster):
    node = make_cluster(1)[1]
    node.data = "/dev/shm/raftd-data-that-is-never-made"
    node.write_conf()
    done = subprocess.run([RAFTD, "-c", node.conf, "--check-config"], capture_output=True, text=True, check=True)
    assert "a reboot loses all data" in done.stderr
