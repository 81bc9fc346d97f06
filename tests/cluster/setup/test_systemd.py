"""The messages of raftd to systemd: READY, STATUS, WATCHDOG, STOPPING."""
import json
import pathlib
import re
import shutil
import signal
import subprocess
import time
import uuid

import pytest
from certs import Certs
from harness import EXIT_CONFIG, EXIT_IO, RAFTD, wait_until
from inject import Attached, Injected, start_held
from needs import needs_strace
from service_manager import Manager


@pytest.fixture(params=["path", "abstract"])
def manager(request, tmp_path):
    name = f"\0raftd-test-{uuid.uuid4()}" if request.param == "abstract" else str(tmp_path / "notify")
    made = Manager(name)
    made.name = name.replace("\0", "@")
    yield made
    made.socket.close()


@pytest.mark.smoke
def test_life_of_a_service(make_cluster, manager):
    cluster = make_cluster(1)
    node = cluster[1]
    node.env = {"NOTIFY_SOCKET": manager.name}
    node.start()
    manager.wait(lambda x: x == "READY=1", "READY")
    assert node.ctl("leader").code in (0, 4), "raftd answers after READY"
    cluster.settled()
    manager.wait(lambda x: x.startswith("STATUS=n1: leader, term"), "STATUS shows the leader")
    node.stop()
    lines = manager.lines()
    assert lines.count("READY=1") == 1 and lines.count("STOPPING=1") == 1
    assert lines.index("READY=1") < lines.index("STOPPING=1")
    assert not any(x.startswith("WATCHDOG") for x in lines), "no watchdog was requested"


def test_ready_without_quorum(make_cluster, manager):
    """READY means that raftd answers, not that there is a quorum."""
    node = make_cluster(3)[1]
    node.env = {"NOTIFY_SOCKET": manager.name}
    node.start()
    manager.wait(lambda x: x == "READY=1", "READY")
    manager.wait(lambda x: x.startswith("STATUS=n1: forming") and "node 2" in x, "STATUS says what is missing")


def test_no_ready_when_it_cannot_start(make_cluster, manager):
    node = make_cluster(1)[1]
    node.env = {"NOTIFY_SOCKET": manager.name}
    node.data.write_text("no directory")
    node.start(wait=False)
    status = node.wait_exit()
    node.may_exit_with.add(status)
    assert status in (78, 81) and "READY=1" not in manager.lines()


@pytest.mark.parametrize("manager", ["path"], indirect=True)
def test_a_member_is_started_again_until_an_agent_has_written_its_files(make_cluster, manager, tmp_path):
    """The unit repeats a start after status 81, and never after 78."""
    certs, users = Certs(tmp_path / "certs", ids="1,2"), tmp_path / "users"
    cert, key, ca, clients = (certs.path(name) for name in ("1.crt", "1.key", "ca.crt", "clients.crt"))
    shutil.copy(ca, clients)
    users.touch(0o600)
    options = {**certs.options(1), "api.users": users, "api.https": "yes", "api.client_ca": clients}
    node = make_cluster(1, api=True, options=options)[1]
    node.env = {"NOTIFY_SOCKET": manager.name}

    away = key.rename(tmp_path / "away")
    node.start(wait=False).wait_exit(expect=EXIT_CONFIG)  # a first start
    away.rename(key)
    node.start().ok("put", "k", "v")
    node.stop()

    for path, content, words in ((key, None, "cannot be read"), (cert, None, "cannot be read"),
                                 (ca, b"", "holds no certificate"), (clients, None, "cannot be read"),
                                 (users, None, ""), (cert, cert.read_bytes()[:300], "holds no certificate"),
                                 (key, certs.path("2.key").read_bytes(), "is not the key")):
        path.rename(away)
        if content is not None:
            path.touch(0o600)
            path.write_bytes(content)
        mark = node.log_mark()
        node.start(wait=False).wait_exit(expect=EXIT_IO)
        said = f"{path} {words}".strip()
        assert said in node.logged_since(mark) and "waiting for that file" in node.logged_since(mark)
        manager.wait(lambda x, said=said: x.startswith("STATUS=waiting for a file") and said in x, said)
        check = subprocess.run([RAFTD, "-c", node.conf, "--check-config"], capture_output=True, text=True, check=False)
        assert check.returncode == EXIT_CONFIG and said in check.stderr and "waiting" not in check.stderr
        away.rename(path)
    node.start().ok("get", "k")


@pytest.mark.timed
def test_watchdog_stops_when_the_loop_hangs(make_cluster, manager):
    cluster = make_cluster(1)
    node = cluster[1]
    node.env = {"NOTIFY_SOCKET": manager.name, "WATCHDOG_USEC": "3000000"}
    node.start()
    cluster.settled()

    def pings():
        return [at for at, line in manager.read() if line == "WATCHDOG=1"]

    wait_until(lambda: len(pings()) >= 4, 20, "the watchdog is fed")
    at = pings()
    assert max(b - a for a, b in zip(at, at[1:])) < 3, "each ping is in time"
    assert len(at) < 20, "not every turn sends a ping"
    node.pause()
    count = len(pings())
    time.sleep(2)  # longer than the interval of the pings
    assert len(pings()) == count
    node.resume()
    wait_until(lambda: len(pings()) > count, 10, "it is fed again")


@needs_strace
@pytest.mark.timed
def test_watchdog_stops_when_only_the_loop_hangs(make_cluster, manager):
    """The disk threads still run. They must not feed the watchdog."""
    cluster = make_cluster(1)
    node = cluster[1]
    node.env = {"NOTIFY_SOCKET": manager.name, "WATCHDOG_USEC": "400000"}
    node.start()
    cluster.settled()

    def last_ping():
        return max(at for at, line in manager.read() if line == "WATCHDOG=1")

    with Attached(node, "epoll_wait,epoll_pwait,epoll_pwait2:delay_enter=30000000"):
        wait_until(lambda: time.monotonic() > last_ping() + 1, 10, "a hung loop feeds no watchdog")
        hung = time.monotonic()
    wait_until(lambda: last_ping() > hung, 20, "it is fed again")


FAST_CLOCK = """#define _GNU_SOURCE
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t id, struct timespec *t)
{
    static _Atomic long long readings;
    long code = syscall(SYS_clock_gettime, id, t);
    if (code == 0 && id == CLOCK_BOOTTIME) {
        long long ns = t->tv_sec * 1000000000LL + t->tv_nsec + ++readings * 20000000;
        t->tv_sec = ns / 1000000000;
        t->tv_nsec = ns % 1000000000;
    }
    return (int)code;
}
"""


@pytest.mark.slow
def test_a_long_log_asks_for_more_time(single, manager, tmp_path):
    """Each reading moves the clock of the process by 20 ms, so 2,000 entries take 40 s on any machine."""
    (tmp_path / "fast.c").write_text(FAST_CLOCK)
    subprocess.run(["cc", "-shared", "-fPIC", "-o", "fast.so", "fast.c"], cwd=tmp_path, check=True)
    node = single[1]
    batch = "".join(f"put k {i}\n" for i in range(2000))
    assert node.run("batch", stdin=batch.encode()).returncode == 0
    node.stop()
    node.env = {"NOTIFY_SOCKET": manager.name, "WATCHDOG_USEC": "400000", "LD_PRELOAD": str(tmp_path / "fast.so")}
    mark = node.log_mark()
    node.start(wait=False)
    time.sleep(1)  # the manager is busy, and its queue gets full
    manager.wait(lambda x: x == "READY=1", "READY is not lost")
    node.kill()  # with this clock the process is of no further use
    lines = manager.lines()
    lines = lines[:lines.index("READY=1")]
    assert "EXTEND_TIMEOUT_USEC=30000000" in lines, lines
    assert any(re.fullmatch(r"STATUS=[a-z ]+: \d+ of \d+ [A-Za-z]+", x) for x in lines), lines
    assert "WATCHDOG=1" not in lines, "a ping would start the watchdog before the loop runs"
    assert re.search(r'the start takes long doing="verifying the log" done=\d+ of=200\d unit=entries since_ms=',
                     node.logged_since(mark))
    node.env = {}
    node.start()
    single.settled()


def test_a_watchdog_of_another_process_gets_no_pings(make_cluster, manager):
    node = make_cluster(1)[1]
    node.env = {"NOTIFY_SOCKET": manager.name, "WATCHDOG_USEC": "100000", "WATCHDOG_PID": "1"}
    node.start()
    time.sleep(0.5)
    assert "WATCHDOG=1" not in manager.lines()


def test_journal_gets_priorities(make_cluster):
    """If JOURNAL_STREAM names raftd's stderr, lines begin with <N> and have no time."""
    cluster = make_cluster(1)
    node = cluster[1]
    node.log_path.touch()
    stat = node.log_path.stat()
    node.env = {"JOURNAL_STREAM": f"{stat.st_dev}:{stat.st_ino}"}
    node.start()
    node.ok("wait", "--for", "leader")
    assert all(line[0] == "<" and line[2] == ">" for line in node.log_text().splitlines())


def test_json_log(make_cluster):
    cluster = make_cluster(1, options={"log.format": "json"})
    cluster.formed()
    cluster[1].stop()
    lines = [json.loads(line) for line in cluster[1].log_text().splitlines()]
    assert {"time", "level", "room", "message"} <= lines[0].keys()
    assert any(x["message"] == "ready" for x in lines)


def has_handler(node, number):
    """Does raftd have a handler for this signal yet?"""
    try:
        text = pathlib.Path(f"/proc/{node.pid}/status").read_text()
    except OSError:
        return False
    facts = dict(line.split(":", 1) for line in text.splitlines())
    return facts["Name"].strip() == "raftd" and int(facts["SigCgt"], 16) >> (number - 1) & 1


@needs_strace
def test_stop_while_a_slow_disk_is_read(single):
    """Each access takes 1 s, so the whole start would take a minute."""
    node = single[1]
    with single.leader().batch() as batch:
        for i in range(200):
            batch.send(f"put key{i:050} {'v' * 1000}")
        for _ in range(200):
            batch.line(20)
    node.stop()
    mark = node.log_mark()
    with Injected(node, "pread64:delay_exit=1000000"):
        node.start(wait=False)
        wait_until(lambda: "the start takes long" in node.logged_since(mark), 20, "raftd logs its progress")
        node.signal(signal.SIGTERM)
        node.wait_exit(10, expect=0)
    assert "raftd: ready" not in node.logged_since(mark)
    node.start()
    single.settled()


@needs_strace
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_stop_before_the_log_is_verified(single, manager, number):
    """A long start can be stopped cleanly, without READY."""
    node = single[1]
    node.stop()
    node.env = {"NOTIFY_SOCKET": manager.name}

    def stop():
        wait_until(lambda: has_handler(node, number), 20, "raftd has its handlers")
        node.signal(number)
    mark = start_held(node, "flock", stop, undo=manager.forget)
    node.wait_exit(10, expect=0)
    text = node.logged_since(mark)
    assert text.count("stopping") == 1 and "exit=0" in text and "raftd: ready" not in text
    lines = manager.lines()
    assert lines.count("STOPPING=1") == 1 and "READY=1" not in lines
    node.env = {}
    node.start()
    single.settled()


@pytest.mark.slow
def test_stop_at_any_moment_of_the_start(single):
    node = single[1]
    for i in range(25):
        node.stop()
        node.start(wait=False)
        wait_until(lambda: has_handler(node, signal.SIGTERM), 5, "raftd has its handlers")
        time.sleep(0.002 * i)  # at another moment each time
        node.signal(signal.SIGTERM)
        node.wait_exit(10, expect=0)
        if i % 8 == 0:
            node.start()
            single.settled()
        else:
            node.start(wait=False)
            node.wait_ready()
