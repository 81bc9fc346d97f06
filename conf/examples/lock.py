#!/usr/bin/python3
"""lock.py NAME - works only while it holds a lock. Standard library only. See api.md.

RAFTD_API is raftd's [api] listen. Exit status 75: the lock was lost, start the program again.
"""
import http.client
import json
import os
import signal
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Any

TTL_S, MARGIN_S = 10, 2


def now() -> float:
    return time.clock_gettime(time.CLOCK_BOOTTIME)  # is never set, and runs while the machine sleeps


def call(verb: str, path: str, body: str = "", timeout: float = 2) -> tuple[int, Any]:
    """The status and the JSON of the answer, or 0 and the reason why there is none."""
    connection = http.client.HTTPConnection(os.environ.get("RAFTD_API", "127.0.0.1:2379"), timeout=timeout)
    try:
        connection.request(verb, f"/v1/{path}", body.encode())
        answer = connection.getresponse()
        return answer.status, json.load(answer)
    except (OSError, ValueError, http.client.HTTPException) as error:
        return 0, error
    finally:
        connection.close()


class Lock:
    def __init__(self, name: str) -> None:
        """Waits for the lock."""
        while True:
            status, answer = call("POST", f"locks/{name}?ttl={TTL_S}s&wait=1h", os.uname().nodename, 3610)
            if status == 200:
                break
            print(f"waiting for {name}: {answer}", file=sys.stderr)
            time.sleep(1)
        self.lease, self.fence, self.deadline = answer["lease"], answer["fence"], 0.0
        self.key = f"{answer['name']}/{self.lease}"

    def begin(self) -> None:
        self.renew()  # the age of the answer is not known
        self.exit_if_lost()
        threading.Thread(target=self.keep, daemon=True).start()

    def renew(self) -> None:
        sent = now()  # the lease counts from here, not from the answer
        status, answer = call("POST", f"leases/{self.lease}")
        if status in (200, 404):  # the lease may outlive the key of the lock
            self.deadline = sent + TTL_S - MARGIN_S if self.key in answer.get("keys", []) else 0

    def keep(self) -> None:
        while True:
            time.sleep(1)
            self.renew()

    def exit_if_lost(self) -> None:
        if now() >= self.deadline:
            os._exit(75)  # ends all threads at once. Even a message could block


def work(name: str, fence: int, stop: threading.Event) -> None:
    """Replace this with your work. Pass the fence on with each write."""
    while not stop.is_set():
        call("PUT", f"keys/{name}/worker?lock={name}&fence={fence}", str(os.getpid()))
        stop.wait(1)


def main(name: str) -> None:
    lock, stop = Lock(name), threading.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: stop.set())
    lock.begin()
    worker = ThreadPoolExecutor().submit(work, name, lock.fence, stop)
    while not wait([worker], 0.1).done:  # this loop makes no request, so it cannot hang
        lock.exit_if_lost()
    call("DELETE", f"leases/{lock.lease}")  # only after the work has ended
    worker.result()


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: lock.py NAME")
    main(sys.argv[1])
