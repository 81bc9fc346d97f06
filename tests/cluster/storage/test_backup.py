"""raftctl backup, online, and raftctl restore, offline."""
import fcntl
import gzip
import itertools
import json
import os
import pathlib
import pty
import re
import select
import signal
import socket
import string
import struct
import subprocess
import threading

import pytest
import shipped
from cost import MEMORY_FACTOR
from harness import RAFTCTL, SLOWDOWN, process_state, wait_until
from nobody import as_nobody
from offline import assert_from_the_clock, data_of, numbers_now, restored
from timing import Stopwatch
from views import leads


class Load:
    """Writes over one connection, as fast as the answers arrive, until it is stopped."""

    def __init__(self, node):
        self.node = node
        self.acknowledged = {}
        self.stopping = False
        self.thread = threading.Thread(target=self.run)

    def run(self):
        number = 0
        with self.node.batch() as batch:
            while not self.stopping:
                number += 1
                if "revision" in batch.ask(f"put load/{number} {number}"):
                    self.acknowledged[f"load/{number}"] = str(number)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stopping = True
        self.thread.join()


@pytest.mark.parametrize("from_leader", [True, False])
def test_a_backup_under_load_holds_what_was_acknowledged(trio, from_leader):
    leader = trio.leader()
    source = leader if from_leader else trio.others(leader)[0]
    writer = trio.others(leader, source)[0]
    file = trio.dir / "backup"
    with Load(writer) as load:
        wait_until(lambda: len(load.acknowledged) > 200, 200, "writes are acknowledged")
        before = dict(load.acknowledged)
        answer = source.ok("backup", file)
        after = len(load.acknowledged)
        wait_until(lambda: len(load.acknowledged) > after, 20, "writes continue")
    assert answer["revision"] >= len(before) and answer["bytes"] == file.stat().st_size
    assert file.stat().st_mode & 0o7777 == 0o600
    assert sorted(p.name for p in trio.dir.iterdir()) == ["backup", "n1", "n2", "n3"]
    since = numbers_now()
    node, made = restored(trio, file)
    assert made["index"] == answer["index"]
    assert_from_the_clock(made, since)
    assert made["bytes"] == answer["bytes"]
    node.start()
    leads(node)
    found = data_of(node)
    assert before.items() <= found.items()
    assert set(found.values()) <= {str(i) for i in range(1, len(load.acknowledged) + 2)}


@pytest.mark.slow
def test_a_restored_cluster_goes_on(brisk):
    leader = brisk.leader()
    for i in range(50):
        leader.ok("put", f"k{i}", f"v{i}")
    leader.ok("del", "k7")
    leader.ok("put", "binary", "-", stdin=b"\x00\xff\n")
    want = leader.ok("list")
    status = leader.status()
    file = brisk.dir / "backup"
    brisk[2].ok("backup", file)
    node, made = restored(brisk, file)
    check = node.ok("check", "--data-dir", node.data)
    assert check["cluster_id"] == made["cluster_id"] != status["cluster"]["id"]
    assert check["members"] == [{"id": 4, "role": "voter", "address": node.address,
                                 "store_id": check["store_id"]}]
    assert check["role"] == "voter" and check["revision"] == made["revision"]
    assert check["base_index"] == check["last_index"] == made["index"]
    node.start()
    mine = leads(node)
    assert mine["fence"] > made["term"] > status["fence"]
    assert mine["revision"] == made["revision"] > want["revision"]
    found = node.ok("list")
    assert found["kvs"] == want["kvs"], "keys, values, and the revisions they were changed at"
    written = node.ok("put", "new", "1")
    assert written["revision"] == made["revision"] + 1 and written["term"] > made["term"]
    # The restored cluster can grow.
    for number in (5, 6):
        more = brisk.add_node(number, start=False)
        more.options["cluster.name"] = ""
        more.start()
        assert node.ok("add-server", number, more.address, timeout="30s")["role"] == "voter"
    states = brisk.settled(brisk.nodes[3:])
    assert len({s["digest"]["value"] for s in states}) == 1
    for other in brisk.nodes[3:]:
        assert data_of(other) == data_of(node)
        assert other.ok("put", f"by/{other.id}", "x")["revision"] > made["revision"]
    node.restart()
    brisk.settled(brisk.nodes[3:])
    # The original cluster is not affected.
    assert brisk[1].ok("put", "still", "here")["revision"] == want["revision"] + 1


@pytest.mark.smoke
def test_the_node_and_its_address_are_as_in_the_backup(trio):
    file = trio.dir / "backup"
    trio[2].ok("put", "k", "v")
    trio[2].ok("backup", file)
    for node in trio:
        node.kill()
    target = trio.dir / "new"
    target.mkdir(mode=0o700)
    answer = trio[2].ok("restore", file, "--data-dir", target)
    assert answer["id"] == 2 and answer["address"] == trio[2].address
    again = trio[2].ctl("restore", file, "--data-dir", target)
    assert again.code == 1 and again.error == "not_empty" and str(target) in again.message
    trio[2].data = target
    trio[2].start()
    leads(trio[2])
    assert data_of(trio[2]) == {"k": "v"}
    answer = trio[1].ctl("restore", file, "--data-dir", trio.dir / "other", "--id", "9")
    assert answer.code == 2 and "node 9 is not in the backup's membership" in answer.message
    assert not (trio.dir / "other").exists()
    answer = trio[1].ctl("restore", file, "--data-dir", trio.dir / "other", "--address", "0.0.0.0:1")
    assert answer.code == 2 and "'0.0.0.0:1' is an address to listen on" in answer.message


def test_a_damaged_backup_is_refused(single):
    node = single[1]
    for i in range(20):
        node.ok("put", f"k{i}", "x" * 100)
    file = single.dir / "backup"
    node.ok("backup", file)
    sound = file.read_bytes()
    target = single.dir / "new"

    def refused(data, words):
        file.write_bytes(data)
        answer = node.ctl("restore", file, "--data-dir", target)
        assert answer.code == 1 and answer.error == "invalid", answer
        assert words in answer.message and str(file) in answer.message, answer
        assert not target.exists()

    for size in (0, 5, 15):
        refused(sound[:size], "is not a backup of raftd")
    for size in (16, 17, 300, len(sound) - 1):
        refused(sound[:size], f"ends too early, at byte {size}")
    for at in range(40, len(sound), 97):
        flipped = bytearray(sound)
        flipped[at] ^= 4
        refused(flipped, str(file))
    refused(sound + b"x", "ends too early")
    refused(b"root:x:0:0:root:/root:/bin/bash\n", "is not a backup of raftd")
    refused(sound[:12] + b"\4\0\0\0" + sound[16:], "has the format 4, and this raftctl reads formats up to 3")
    answer = node.ctl("restore", single.dir / "none", "--data-dir", target)
    assert answer.code == 1 and "No such file" in answer.message
    file.write_bytes(sound)
    assert node.ctl("restore", file, "--data-dir", target).code == 0


def test_restore_takes_only_an_empty_directory(single):
    node = single[1]
    file = single.dir / "backup"
    node.ok("put", "k", "v")
    node.ok("backup", file)
    in_use = node.ctl("restore", file, "--data-dir", node.data)
    assert in_use.code == 1 and "another process uses the data directory" in in_use.message
    node.stop()
    before = {p: p.stat().st_mtime_ns for p in node.data.rglob("data.mdb")}
    answer = node.ctl("restore", file, "--data-dir", node.data)
    assert answer.code == 1 and answer.error == "not_empty"
    assert before == {p: p.stat().st_mtime_ns for p in node.data.rglob("data.mdb")}
    answer = node.ctl("restore", file, "--data-dir", single.dir)  # files that no restore has made
    assert answer.code == 1 and not (single.dir / "log").exists()
    answer = node.ctl("restore", file, "--data-dir", file)
    assert answer.code == 1 and "Not a directory" in answer.message
    answer = node.ctl("restore", file, "--data-dir", single.dir / "no" / "parent")
    assert answer.code == 1 and not (single.dir / "no").exists()
    node.start()
    assert node.ok("get", "k")["value"] == "v"


# ---- Pipes ----

def test_a_backup_goes_through_a_pipe(single):
    node, target = single[1], single.dir / "new"
    node.ok("put", "k", "-", stdin=b"\0\xff" * 100_000)
    node.ok("backup", single.dir / "b")
    done = node.run("backup", "-", "--json")
    data = done.stdout
    assert json.loads(done.stderr)["bytes"] == len(data) and data[:16] == (single.dir / "b").read_bytes()[:16]
    assert node.ok("check", "-", stdin=data)["keys"] == node.ok("check", single.dir / "b")["keys"] == 1
    for wrong, words in ((b"", "it is empty"), (data[:-1], "ends too early"), (data[:70_000], "ends too early"),
                         (gzip.compress(data), "it is compressed")):
        checked = node.ctl("check", "-", stdin=wrong)
        refused = node.ctl("restore", "-", "--data-dir", target, stdin=wrong)
        assert checked.code == refused.code == 1 and checked.obj == {"ok": False, "problem": refused.message}
        assert refused.message.startswith("standard input ") and words in refused.message and not target.exists()
    assert "No such file" in node.ctl("check", target).message
    want = data_of(node)
    node.stop()
    node.ok("restore", "-", "--data-dir", target, stdin=data)
    node.data = target
    leads(node.start())
    assert data_of(node) == want


def test_a_pipe_that_fails(single):
    node = single[1]
    reader, closed = os.pipe()
    os.close(reader)
    ours, terminal = pty.openpty()
    full = os.open("/dev/full", os.O_WRONLY)
    for words, files, status, said in ((["backup", "-"], {"stdout": closed}, 1, "Broken pipe"),
                                       (["backup", "-"], {"stdout": full}, 1, "No space left"),
                                       (["backup", "-"], {"stdout": terminal}, 2, "is a terminal"),
                                       (["check", "-"], {"stdin": terminal}, 2, "is a terminal")):
        done = subprocess.run(node.command(*words, as_json=False), stderr=subprocess.PIPE, text=True, check=False,
                              timeout=60, **files)
        assert done.returncode == status and said in done.stderr, done
    for fd in (closed, ours, terminal, full):
        os.close(fd)
    node.stop()
    for words, status in (([], 3), (["--unknown"], 2), (["--keep", 1], 2)):
        done = node.run("backup", "-", "--json", *words)
        assert (done.returncode, done.stdout) == (status, b"") and "error" in json.loads(done.stderr)


# ---- Dated backups ----

def test_old_backups_go_after_a_new_one(single):
    node, where = single[1], single.dir / "b[1]"
    first = pathlib.Path(node.ok("backup", where, "--keep", 3)["file"])
    cluster = node.status()["cluster"]["id"][:8]
    assert re.fullmatch(rf"raftd-\d{{8}}T\d{{6}}Z-{cluster}\.backup", first.name) and first.parent == where
    assert (where.stat().st_mode & 0o777, first.stat().st_mode & 0o777) == (0o700, 0o600)
    first.unlink()
    ours = [f"raftd-{year}0101T000000Z-{cluster}.backup" for year in (2001, 2002, 2003, 2999)]
    others = {"notes", ours[0] + ".gz", "raftd-20000101T000000Z-0123abcd.backup"}
    for name in (*ours, *others, "raftd-unfinished.abcdef.tmp"):
        (where / name).touch()
    node.stop()
    assert node.ctl("backup", where, "--keep", 1).code == 3 and set(os.listdir(where)) == {*ours, *others}
    leads(node.start())
    for keep, stay in ((3, ours[1:]), (1, ours[3:])):
        done = node.run("--json", "backup", where, "--keep", keep, text=True)
        assert f"{ours[3]} is dated later" in done.stderr
        new = pathlib.Path(json.loads(done.stdout)["file"])
        assert set(os.listdir(where)) == {new.name, *stay, *others} and node.ok("check", new)["ok"]
    other_backup = os.open(where, os.O_RDONLY)
    fcntl.flock(other_backup, fcntl.LOCK_EX)
    assert "another backup" in node.ctl("backup", where, "--keep", 1).message
    os.close(other_backup)
    assert "--keep" in node.ctl("backup", where).message


@pytest.mark.parametrize("newest", ["good", "damaged"])
def test_a_full_disk_gets_room_by_keep(single, small_disks, newest):
    def fill_and_back_up(keep):
        disk.fill()
        return node.ctl("backup", where, "--keep", keep)

    node, disk = single[1], small_disks(1)[0]
    where = disk.at / "backups"
    node.ok("put", "large", "x" * 50000)
    first = pathlib.Path(node.ok("backup", where, "--keep", 9)["file"])
    ours = [where / f"raftd-{year}0101T000000Z-{first.name[-15:]}" for year in range(2001, 2006)]
    foreign = where / "raftd-20000101T000000Z-0123abcd.backup"
    content = first.read_bytes()
    first.unlink()
    for file in (foreign, *ours):
        file.write_bytes(content)
    if newest == "damaged":
        ours[4].write_bytes(content[:-1])
    good = ours[4 if newest == "good" else 3]

    refused = fill_and_back_up(6)
    assert refused.error == "no_space" and {*where.iterdir()} == {foreign, *ours}
    made = fill_and_back_up(4)
    assert made.code == 0 and made.obj["removed"] == 2, made
    new = pathlib.Path(made.obj["file"])
    assert {*where.iterdir()} == {foreign, *(ours[2:] if newest == "good" else ours[1:4]), new}
    assert node.ok("check", new)["ok"]
    assert "Lower --keep" in refused.message and "no older backup could be removed" in refused.message

    new.unlink()
    for key in range(8):  # the next backup is larger than all old ones together
        node.ok("put", key, "x" * 50000)
    refused = fill_and_back_up(1)
    assert refused.error == "no_space" and "2 older backups were removed" in refused.message
    assert {*where.iterdir()} == {foreign, good}


@pytest.mark.parametrize("is_full", [False, True])
def test_corrupt_backups_go_before_an_intact_one(single, small_disks, is_full):
    node, disk = single[1], small_disks(1)[0]
    where = disk.at / "backups"
    node.ok("put", "large", "x" * 50000)
    first = pathlib.Path(node.ok("backup", where, "--keep", 2)["file"])
    intact, *corrupt = (where / f"raftd-{year}0101T000000Z-{first.name[-15:]}" for year in range(2001, 2005))
    first.rename(intact)
    for file in corrupt:
        file.write_bytes(intact.read_bytes()[:-1])
    if is_full:
        disk.fill()
    made = node.ok("backup", where, "--keep", 2)
    assert {*where.iterdir()} == {intact, pathlib.Path(made["file"])} and made["removed"] == 3


def test_the_commands_of_the_timer(single):
    unit = shipped.unit("raftd-backup.service").read_text()
    env = dict(x.split("=") for x in re.search(r"^Environment=(.*)", unit, re.M)[1].split())
    assert env["BACKUP_DIR"] == "/var/lib/" + re.search(r"^StateDirectory=(.*)", unit, re.M)[1]
    env["BACKUP_DIR"] = single.dir / "dated"
    for words in re.findall(r"^ExecStart\w*=\S+ (.*)", unit, re.M):
        single[1].ok(*(string.Template(word).substitute(env) for word in words.split()))
    assert len(os.listdir(env["BACKUP_DIR"])) == 1


# ---- Failures online ----

def test_no_backup_is_left_when_it_fails(brisk):
    leader = brisk.leader()
    one, other = brisk.others(leader)
    leader.ok("put", "k", "v")
    where = brisk.dir / "backups"
    where.mkdir()
    file = where / "b"
    one.ok("backup", file)
    kept = file.read_bytes()
    other.kill()
    leader.kill()  # last, or the other two could elect a leader
    answer = one.ctl("backup", file, timeout="1s")
    assert answer.code in (4, 5) and answer.error in ("no_leader", "no_quorum", "timeout")
    assert one.ctl("backup", where / "new", timeout="1s").code in (4, 5)
    assert os.listdir(where) == ["b"] and file.read_bytes() == kept
    one.kill()
    assert one.ctl("backup", where / "new").code == 3
    assert os.listdir(where) == ["b"]


def test_a_backup_waits_only_for_what_is_missing(single):
    """With any time-out, an entry that the message calls missing was missing."""
    node = single[1]
    for i in range(30):
        node.ok("put", "k", i)
        answer = node.ctl("backup", single.dir / "b", timeout="1ms")
        message = answer.obj.get("error", {}).get("message", "")
        missing = re.search(r"entry (\d+) is not in the state on disk yet, only up to (\d+)", message)
        assert not missing or int(missing[1]) > int(missing[2]), answer


def test_a_terminal_shows_progress_while_no_data_arrives(single):
    node = single[1]
    node.ok("put", "k", "v")
    ours, its = pty.openpty()
    os.kill(node.pid, signal.SIGSTOP)
    try:
        with subprocess.Popen([RAFTCTL, "-s", node.sock, "--timeout", "60s", "backup", single.dir / "b"],
                              stdout=subprocess.PIPE, stderr=its) as backup:
            os.close(its)
            told = b""
            while told.count(b"backup: ") < 2:
                assert select.select([ours], [], [], 30)[0], told
                told += os.read(ours, 4096)
            os.kill(node.pid, signal.SIGCONT)
            assert b"1 key, as of entry" in backup.communicate(timeout=60)[0]
    finally:
        os.kill(node.pid, signal.SIGCONT)
        os.close(ours)
    assert backup.returncode == 0


def test_a_file_needs_a_name(single):
    for words in (["backup", ""], ["restore", "", "--data-dir", single.dir / "r"]):
        answer = single[1].ctl(*words)
        assert answer.code == 2 and answer.message == "the name of the FILE is empty"
    assert not (single.dir / "r").exists()


def test_a_refused_backup_names_no_option_it_lacks(brisk):
    leader = brisk.leader()
    one, other = brisk.others(leader)
    other.kill()
    leader.kill()  # last, or the other two could elect a leader
    wait_until(lambda: not one.status()["leader"], 10, "it knows that its leader is gone")
    answer = one.ctl("backup", brisk.dir / "b", timeout="1s")
    assert answer.code == 4 and "get and list with --stale" in answer.message


def test_a_user_without_permission_gets_no_backup(single):
    prefix = as_nobody()
    if not prefix:
        pytest.skip("needs root or sudo")
    single.dir.chmod(0o777)
    single[1].dir.chmod(0o755)
    file = single.dir / "stolen"
    answer = single[1].ctl("backup", file, prefix=prefix)
    assert answer.code == 8 and answer.error == "permission_denied"
    assert not list(single.dir.glob("stolen*"))


def rss(node):
    with open(f"/proc/{node.pid}/status", encoding="ascii") as status:
        return next(int(line.split()[1]) * 1024 for line in status if line.startswith("VmRSS:"))


def fill(node, mebibytes):
    value = "x" * (512 * 1024)
    with node.batch() as batch:
        for i in range(2 * mebibytes):
            assert "revision" in batch.ask(f"put big/{i:04} {value}")


def ask_and_not_read(node):
    """A client that asks for a backup (PROTOCOL.md: id 1, command) and reads nothing of it."""
    client = socket.socket(socket.AF_UNIX)
    client.connect(str(node.sock))
    header = b"\x08\x01\x12\x06backup"
    client.sendall(struct.pack("<IBBH", 4 + len(header), 1, 0, len(header)) + header)
    return client


def read_all(client):
    """Close the sending side, and read the rest of the answer."""
    client.shutdown(socket.SHUT_WR)
    pieces = []
    while True:
        piece = client.recv(1 << 16)
        if not piece:
            client.close()
            return b"".join(pieces)
        pieces.append(piece)


@pytest.mark.slow
def test_a_client_that_stops_reading_costs_nothing(make_cluster):
    """The node needs no more memory and sends its heartbeats. The client can continue to read
    later."""
    timeout_s = 2 * SLOWDOWN
    cluster = make_cluster(3, options={"raft.election_timeout": f"{1000 * timeout_s:.0f}ms"}).formed()
    leader = cluster.leader()
    fill(leader, 40)
    cluster.settled()
    term = leader.status()["term"]
    before = rss(leader)
    client = ask_and_not_read(leader)
    stopwatch = Stopwatch()
    written = 0
    while not stopwatch.has_passed(2 * timeout_s):
        leader.ok("put", "meanwhile", str(written))
        written += 1
    assert rss(leader) - before < (8 << 20) * MEMORY_FACTOR  # a sanitizer keeps freed memory for a while
    assert leader.status()["is_leader"] and leader.status()["term"] == term
    answer = read_all(client)
    assert len(answer) > 40 << 20 and re.search(rb'{"index":\d+,"revision":\d+,"bytes":\d+}$', answer)


def begin_backup(node, file, **popen):
    """Starts `raftctl backup`, and stops it by SIGSTOP after its request and before it reads the
    answer."""
    wait_until(lambda: not node.clients(), 10, "the connections of earlier clients are closed")
    node.pause()
    process = subprocess.Popen(node.command("backup", file, as_json=False), stdout=subprocess.PIPE, **popen)
    wait_until(lambda: node.clients() and process_state(process.pid) == "S", 20, "raftctl waits for the answer")
    assert list(file.parent.glob(f"{file.name}.*.tmp")), "raftctl has created its file"
    process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, process.pid, os.WSTOPPED)
    node.resume()
    return process


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL])
def test_a_client_that_goes_away(single, number):
    node = single[1]
    fill(node, 20)
    readers = f"/proc/{node.pid}/fd"
    before = len(os.listdir(readers))
    with begin_backup(node, single.dir / "b") as process:
        process.send_signal(number)
        process.send_signal(signal.SIGCONT)
        assert process.wait(20) == -number
    if number != signal.SIGKILL:
        assert not list(single.dir.glob("b.*.tmp"))
    wait_until(lambda: len(os.listdir(readers)) <= before, 10, "its connection is closed")
    assert node.ok("backup", single.dir / "again")["revision"] == 41
    # Four backups at once are the limit. Those of ended clients do not count.
    for _ in range(5):
        assert node.ctl("backup", single.dir / "again").code == 0


def test_a_client_that_ends_while_it_opens_files(single):
    """A signal arrives at each open(). The last open() creates the temporary file, which must not
    stay."""
    node = single[1]
    fill(node, 1)
    made = False
    for number in itertools.count(1):
        trace = single.dir / "trace"
        done = subprocess.run(["strace", "-f", "-o", trace, "-e", "trace=openat", "-e",
                               f"inject=openat:signal=TERM:when={number}",
                               *node.command("backup", single.dir / "b")], capture_output=True, check=False,
                              env={**os.environ, "ASAN_OPTIONS": "detect_leaks=0"})  # not under strace
        assert not list(single.dir.glob("b.*.tmp")), f"the signal came at open number {number}"
        if done.returncode == 0:
            break
        assert done.returncode == -signal.SIGTERM, done
        made = made or ".tmp" in trace.read_text()
    assert made and (single.dir / "b").exists()


def test_a_stop_ends_a_backup(single):
    node = single[1]
    fill(node, 20)
    with begin_backup(node, single.dir / "b", stderr=subprocess.PIPE) as process:
        node.signal(signal.SIGTERM)
        node.wait_exit(20, expect=0)
        process.send_signal(signal.SIGCONT)
        error = process.stderr.read().decode()
        assert process.wait(20) != 0
    assert not list(single.dir.glob("b*"))
    assert "stop" in error or "closed the connection" in error, error


@pytest.mark.slow
def test_four_backups_at_once_and_a_silent_client_loses_its_place(single):
    """A fifth backup is refused. A client that reads nothing is disconnected, so another backup can
    start."""
    node = single[1]
    fill(node, 20)
    clients = [ask_and_not_read(node) for _ in range(4)]
    refused = wait_until(lambda: a if (a := node.ctl("backup", single.dir / "fifth")).code else None, 10,
                         "four backups are running")
    assert refused.code == 1 and refused.error == "not_ready" and "4 backups" in refused.message
    wait_until(lambda: node.ctl("backup", single.dir / "fifth").code == 0, 45, "another backup can start")
    for client in clients:
        assert b"the client reads the backup too slowly" in read_all(client)
    assert sorted(p.name for p in single.dir.iterdir()) == ["fifth", "n1"]


def test_two_restores_of_one_backup_share_no_number(single):
    node = single[1]
    node.ok("backup", node.dir / "backup")
    seen = []
    for name in "ab":
        node.stop()
        node.data.rename(node.dir / name)
        node.ok("restore", node.dir / "backup", "--data-dir", node.data)
        leads(node.start())
        seen += [node.ok("put", "k", "v") for _ in range(2)]
    assert seen[2]["revision"] > seen[1]["revision"] and seen[2]["term"] > seen[1]["term"]


def test_restore_with_given_numbers(single):
    node = single[1]
    put = node.ok("put", "k", "v")
    node.ok("backup", node.dir / "backup")
    words = ["restore", node.dir / "backup", "--data-dir", node.dir / "new"]
    for name in ("revision", "term"):
        assert f"the new {name}, {put[name]}, is not above" in node.ctl(*words, f"--{name}", put[name]).message
    assert not (node.dir / "new").exists()
    made = node.ok(*words, "--revision", 500, "--term", 70)
    assert (made["revision"], made["term"]) == (500, 70)
