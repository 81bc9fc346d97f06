"""raftd knows the result of the last `backup --keep`."""
import re
import string
import subprocess
import time

import pytest
import shipped
from admin_socket import AdminSocket
from harness import wait_until
from nobody import as_nobody
from problems import await_end, await_problem, codes


def last_success(node):
    found = re.search(r"^raftd_backup_last_success_timestamp_seconds (\d+)$", node.get("/metrics").text, re.M)
    return found and int(found[1])


def fail(node):
    assert node.ctl("backup", node.conf / "backups", "--keep", 2).code


def note(node, text, **fields):
    with AdminSocket(node.sock) as admin:
        admin.send(("note-backup", {"text": text, **fields}))
        return admin.reply()[0]


@pytest.mark.smoke
@pytest.mark.problem("backup_failed")
def test_a_failure_is_a_warning_until_a_backup_succeeds(trio):
    node, other = trio.others(trio.leader())
    assert last_success(node) is None
    fail(node)
    problem = await_problem(other, "backup_failed", f"n{node.id}", "warning")
    assert "Not a directory" in problem["summary"] and other.status()["health"]["status"] == "healthy"
    other.ok("backup", trio.dir / "elsewhere", "--keep", 2)
    node.ok("backup", trio.dir / "single.backup")
    node.restart()
    assert await_problem(node, "backup_failed")["summary"] == problem["summary"] and last_success(node) is None

    before = int(time.time())
    node.ok("backup", trio.dir / "backups", "--keep", 2)
    await_end(other, "backup_failed")
    succeeded = last_success(node)
    assert before <= succeeded <= time.time()
    fail(node)
    assert last_success(node.restart()) == succeeded

    assert "raftctl backup --forget" in await_problem(node, "backup_failed")["advice"]
    assert node.ctl("backup", "--forget", trio.dir).code == node.ctl("backup").code == 2
    node.ok("backup", "--forget")
    await_end(node, "backup_failed")
    assert last_success(node.restart()) is None


def test_a_file_that_cannot_be_written_and_an_empty_name(single):
    node = single[1]
    no_room = ["sh", "-c", 'trap "" XFSZ; ulimit -f 0; exec "$@"', "sh"]
    for directory, prefix, words in ((single.dir / "backups", no_room, "too large"), ("", (), "is empty")):
        assert node.ctl("backup", directory, "--keep", 2, prefix=prefix).code
        wait_until(lambda w=words: w in await_problem(node, "backup_failed")["summary"], 30, "the reason is shown")


def test_the_unit_reports_a_backup_without_a_quorum(make_cluster):
    cluster = make_cluster(2).formed()
    cluster[2].kill()
    wait_until(lambda: not cluster[1].status()["leader"], 30, "there is no leader")
    unit = shipped.unit("raftd-backup.service").read_text()
    for may_fail, line in re.findall(r"^ExecStart\w*=(-?)\S+ (.*) --timeout \w+$", unit, re.M):
        words = string.Template(line).substitute(BACKUP_DIR=cluster.dir / "backups", BACKUP_KEEP=2).split()
        if cluster[1].ctl(*words, timeout="300ms").code and not may_fail:
            break
    assert "no leader" in await_problem(cluster[1], "backup_failed")["summary"]


def test_a_backup_that_never_ends(single):
    node = single[1]
    node.pause()  # so raftctl is killed before it has a result
    with subprocess.Popen(node.command("backup", single.dir / "backups", "--keep", 2, timeout="1h")) as backup:
        wait_until(lambda: (single.dir / "backups").exists(), 30, "the backup has begun")
        backup.kill()
    node.resume()
    memo = node.data / "log/backup"
    wait_until(lambda: memo.exists() and any(memo.read_bytes()), 30, "raftd knows of the beginning")
    assert not codes(node)
    assert note(node, "begun", timeout_ms=1000) == note(node, "begun", timeout_ms=3600_000) == 0
    assert "hangs or was killed" in await_problem(node.restart(), "backup_failed")["summary"]


def test_bad_reports_and_a_corrupt_memo(single):
    node = single[1]
    assert note(node, "done") and note(node, "failed")
    assert note(node, "failed", value=b"\x1b[2J\xff\0" + b"x" * 5000) == 0
    assert await_problem(node, "backup_failed")["summary"].endswith("failed: ?[2J?")
    node.stop()
    memo = node.data / "log/backup"
    memo.write_bytes(b"\1" + memo.read_bytes()[1:])
    assert last_success(node.start()) is None and "the result of the last backup is forgotten" in node.log_text()


@pytest.mark.skipif(not as_nobody(), reason="this user cannot become another one")
def test_a_user_without_rights_changes_nothing(single):
    node = single[1]
    node.ok("backup", single.dir / "backups", "--keep", 2)
    before = wait_until(lambda: last_success(node), 30, "the success is known")
    assert node.ctl("backup", single.dir / "backups", "--keep", 2, prefix=as_nobody()).code
    assert node.ctl("backup", "--forget", prefix=as_nobody()).error == "permission_denied"
    assert last_success(node) == before and not codes(node)
