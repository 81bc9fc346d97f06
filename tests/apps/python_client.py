"""An application on python3-etcd3, for test_grpc_clients.py.

usage: python_client.py restarts|kills ENDPOINT,...

Input, output and exit status are those of go_client. This library repeats no call and resumes no stream, and it has
no election and no STM. So the program does that itself, as its users have to.
"""
import functools
import json
import os
import sys
import threading
import time
import traceback
from collections.abc import Callable
from typing import Any, NoReturn

import etcd3
import grpc
from etcd3 import etcdrpc

LEASES, TTL_S, WATCHES, TXN_KEYS = 300, 60, 2000, 100
WRITES_AHEAD = 3 * WATCHES  # then the writer waits for the watches, as in go_client/streams.go
SMALL_KEYS, PAGE_KEYS, LARGE_KEYS = 150_000, 5_000, 40
WITH_KILLS = sys.argv[1] == "kills"

hosts, _, last_port = sys.argv[2].rpartition(":")
etcd = etcd3.client(f"ipv4:{hosts}", last_port, grpc_options=[("grpc.max_receive_message_length", -1)])
txn = etcd.transactions
counts = {"failed calls": 0, "cut streams": 0}
jobs: list[threading.Thread] = []
stopping = threading.Event()


def fail(error: BaseException | None) -> NoReturn:
    traceback.print_exception(error)
    os._exit(1)


def is_unavailable(error: Exception) -> bool:
    return isinstance(error, etcd3.exceptions.ConnectionFailedError) or (
        isinstance(error, grpc.RpcError) and error.code() == grpc.StatusCode.UNAVAILABLE)


def insist(call: Callable[[], Any], is_stream: bool = False) -> Any:
    """Repeats a stream that was cut, and a call that a kill has failed."""
    while True:
        try:
            return call()
        except Exception as error:
            if not (is_unavailable(error) and (WITH_KILLS or is_stream)):
                raise
            counts["cut streams" if is_stream else "failed calls"] += 1
            time.sleep(0.01)


def until(holds: Callable[[], bool]) -> None:
    while not holds():
        time.sleep(0.05)


def repeat(name: str, pause_s: float, one_round: Callable[[], object]) -> None:
    def run() -> None:
        while not stopping.wait(pause_s):
            one_round()
            counts[name] += 1

    counts[name] = 0
    jobs.append(threading.Thread(target=run, name=name))
    jobs[-1].start()


def read(start: str, end: str, **fields: int) -> Any:
    """The library's own calls ignore `limit` and `revision`."""
    request = etcdrpc.RangeRequest(key=start.encode(), range_end=end.encode(), **fields)
    return insist(lambda: etcd.kvstub.Range(request))


def read_prefix(prefix: str) -> Any:
    return insist(lambda: etcd.get_prefix_response(prefix)).kvs


def read_pages() -> None:
    seen, start, revision, more = 0, "small/", 0, True
    while more:
        page = read(start, "small0", limit=PAGE_KEYS, revision=revision)
        assert (page.count, len(page.kvs)) == (SMALL_KEYS - seen, PAGE_KEYS)
        assert (page.kvs[0].key, page.kvs[-1].key) == (b"small/%06d" % seen, b"small/%06d" % (seen + PAGE_KEYS - 1))
        seen += PAGE_KEYS
        start, revision, more = page.kvs[-1].key.decode() + "\0", revision or page.header.revision, page.more
    assert seen == SMALL_KEYS


def read_large() -> None:
    assert [kv.value == b"%04d " % i * 100_000 for i, kv in enumerate(read_prefix("large/"))] == [True] * LARGE_KEYS
    try:
        read_pages()
    except grpc.RpcError as error:
        if not (WITH_KILLS and error.details().endswith("required revision has been compacted")):
            raise
        read_pages()  # the history of a killed member may begin after the revision of the first page


def keep_leases() -> list[int]:
    """Each round is one stream, which the client half-closes after its last request."""
    def renew() -> None:
        answers = etcd.leasestub.LeaseKeepAlive(etcdrpc.LeaseKeepAliveRequest(ID=each) for each in ids)
        assert [(answer.ID, answer.TTL) for answer in answers] == [(each, TTL_S) for each in ids]

    ids = [etcd.lease(TTL_S).id for _ in range(LEASES)]
    repeat("300 leases", 0.5, lambda: insist(renew, is_stream=True))
    return ids


class Watches:
    """Watches on one stream. After a cut, each resumes behind its last event. Its versions must be consecutive.

    They use the stub, because the library's own call makes one round trip for each watch."""

    def __init__(self) -> None:
        self.keys = [f"py/watched/{i:04}".encode() for i in range(WATCHES)]
        self.written = 0
        for _ in range(WATCHES // TXN_KEYS):
            self.write()
        quiet = etcd.put("py/quiet/key", "").header.revision
        # The key or prefix of each watch, with the last version and revision that it has seen.
        self.seen = {kv.key: (1, kv.mod_revision) for kv in read_prefix("py/watched/")}
        self.seen |= {key: (1, quiet) for key in [b"py/quiet/key", *([] if WITH_KILLS else [b"py/quiet/"])]}
        threading.Thread(target=insist, args=(self.follow, True)).start()
        repeat("writes to watched keys", 0.2, self.write)
        repeat("2,000 watches", 0.2, self.catch_up)

    def write(self) -> None:
        keys = self.keys[self.written % WATCHES:][:TXN_KEYS]
        insist(lambda: etcd.transaction([], [txn.put(key, "v") for key in keys], []))
        self.written += TXN_KEYS
        if self.written % WRITES_AHEAD == 0:
            self.catch_up()

    def follow(self) -> NoReturn:
        requests = [etcdrpc.WatchRequest(create_request=etcdrpc.WatchCreateRequest(
            key=key, range_end=key[:-1] + b"0" if key.endswith(b"/") else b"", start_revision=revision + 1))
            for key, (_, revision) in self.seen.items()]
        uncreated, keys = iter(list(self.seen)), {}
        for answer in etcdrpc.WatchStub(etcd.channel).Watch(iter(requests)):
            assert not answer.canceled, answer
            if answer.created:
                keys[answer.watch_id] = next(uncreated)
            key = keys[answer.watch_id]
            for event in answer.events:
                assert event.kv.version == self.seen[key][0] + 1, f"{event} after {self.seen[key]}"
                self.seen[key] = (event.kv.version, event.kv.mod_revision)
        raise AssertionError("the stream of the watches has ended")

    def catch_up(self) -> None:
        for kv in read_prefix("py/watched/"):
            until(lambda: self.seen[kv.key][0] >= kv.version)

    def last_check(self) -> None:
        self.catch_up()
        etcd.put("py/quiet/key", "")
        for key in self.seen.keys() - self.keys:
            until(lambda: self.seen[key][0] == 2)


def watch_once() -> None:
    """The library's own stream, which has no watch between the rounds."""
    def watch() -> Any:
        answer = etcd.watch_once_response("py/once", start_revision=revision)
        if isinstance(answer, Exception):
            raise answer
        return answer

    revision = insist(lambda: etcd.put("py/once", "")).header.revision
    assert insist(watch, is_stream=True).events[0].mod_revision == revision


def take_turns(leases: list[int]) -> None:
    """A lock with the keys of raftctl lock. Only one thread may hold it, each with a higher fence than the last."""
    held, fences = threading.Lock(), [0]

    def turn(lease: int) -> None:
        key = f"py/lock/{lease:x}"
        insist(lambda: etcd.put(key, "", lease))
        while (holder := min(read_prefix("py/lock/"), key=lambda kv: kv.create_revision)).lease != lease:
            time.sleep(0.01)
        assert held.acquire(blocking=False), "the lock is held twice"
        assert holder.create_revision > fences[-1]
        fences.append(holder.create_revision)
        time.sleep(0.01)
        held.release()
        insist(lambda: etcd.delete(key))

    for number, lease in enumerate(leases, 1):
        repeat(f"lock {number}", 0.05, functools.partial(turn, lease))


def increment() -> None:
    """Compare and swap. The value counts the writes, and so does the version."""
    value, meta = insist(lambda: etcd.get("py/counter"))
    assert int(value) == meta.version
    insist(lambda: etcd.replace("py/counter", value, str(meta.version + 1)))


def until_all_jobs_work() -> None:
    before = dict(counts)
    for job in jobs:
        print(time.strftime("%T"), "waiting for", job.name, file=sys.stderr)
        until(lambda: counts[job.name] >= before[job.name] + 2)


def main() -> None:
    threading.excepthook = lambda raised: fail(raised.exc_value)
    sys.excepthook = lambda _, error, __: fail(error)
    take_turns(keep_leases()[:2])
    watches = Watches()
    repeat("one watch at a time", 0.1, watch_once)
    etcd.put("py/counter", "1")
    for number in (1, 2):
        repeat(f"compare and swap {number}", 0.1, increment)

    for line in sys.stdin:
        {"read": read_large, "work": until_all_jobs_work}[line.strip()]()
        print(json.dumps(counts), flush=True)
    stopping.set()
    for job in jobs:
        job.join()
    watches.last_check()
    print(json.dumps(counts), flush=True)
    os._exit(0)  # the library's thread for watches never ends


if __name__ == "__main__":
    main()
