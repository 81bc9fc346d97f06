"""The commands of docs/locks.md and the examples that it names. Only the address of the port is replaced."""
import contextlib
import http.server
import json
import os
import queue
import re
import signal
import subprocess
import threading
import types
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import BUILD, RAFTCTL, ROOT, SLOWDOWN, WITH_PARENT, wait_until

LOCK, HOLDER, EVICT, FENCED_PUT, CURL, EXAMPLES, TIMER = re.findall(
    r"^```sh\n(.*?)^```$", (ROOT / "docs/locks.md").read_text(), re.M | re.S)


@pytest.fixture(name="shell")
def _shell(tmp_path):
    """Starts commands as on the host of a node."""
    started = []

    def start(node, commands):
        env = {**os.environ, "PATH": f"{RAFTCTL.parent}:{os.environ['PATH']}", "RAFTCTL_SOCKET": node.sock,
               "RAFTD_API": node.api, "no_proxy": "*", "TMPDIR": tmp_path, "GOCACHE": BUILD / "go-cache"}
        started.append(subprocess.Popen([*WITH_PARENT, "sh", "-ec", commands.replace("127.0.0.1:2379", node.api)],
                                        cwd=tmp_path, env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                        text=True, start_new_session=True))
        return started[-1]

    (tmp_path / "conf").symlink_to(ROOT / "conf")
    for name, text in {"scheduler": FENCED_PUT + "exec sleep 600", "nightly": "echo ran"}.items():
        (tmp_path / name).write_text(f"#!/bin/sh -e\n{text}\n")
        (tmp_path / name).chmod(0o755)
    yield start
    for process in started:
        with process, contextlib.suppress(ProcessLookupError):
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)


def output(process):
    text = process.communicate(timeout=600)[0]
    assert process.returncode == 0, process.args
    return text


def statuses(processes):
    return {process.wait(30 * SLOWDOWN) for process in processes.values()}


def until_leases(node, count):
    wait_until(lambda: len(node.ok("leases")["leases"]) == count, 30, f"{count} clients hold or wait", 0.1)


def built_examples(shell, node):
    builds, _, commands = zip(*(text.rpartition(" && ") for text in EXAMPLES.splitlines()))
    output(shell(node, "\n".join(builds)))
    return commands


def test_evict(api_node, shell):
    holder = shell(api_node, "exec " + LOCK)
    wait_until(lambda: api_node.ctl("get", "jobs/7").code == 0, 30, "the copy writes")
    assert output(shell(api_node, EVICT)).endswith("; the lock is free\n")
    assert holder.wait(30 * SLOWDOWN) == 75


def test_commands(api_trio, shell):
    one, two, three = api_trio
    first = shell(one, "exec " + LOCK)
    wait_until(lambda: three.ctl("get", "jobs/7").code == 0, 30, "the first copy writes")
    assert output(shell(three, HOLDER)) == "10.0.0.1:8025\n"
    second = shell(two, "exec " + LOCK)
    until_leases(three, 2)
    third = shell(three, CURL)
    until_leases(three, 3)
    assert three.ok("get", "jobs/7")["version"] == 1
    first.terminate()
    wait_until(lambda: three.ok("get", "jobs/7")["version"] == 2, 30, "the second copy writes")
    assert three.ctl("get", "jobs/8").code == 7
    second.terminate()
    output(third)
    assert (three.ok("get", "jobs/8")["value"], three.ctl("holder", "mail").code) == ("done", 7)
    runs = sum("ran" in output(shell(node, TIMER)) for node in api_trio)
    assert runs == len(three.ok("list", "nightly/")["kvs"]) > 0  # a day may have ended
    one.kill()
    assert shell(one, TIMER).wait(60 * SLOWDOWN) == 1, "the job ran nowhere"


def test_examples_through_a_fail_over(api_trio, shell):
    def start(node):
        return {command.split()[-1]: shell(node, "exec " + command) for command in commands}

    def until_working(processes):
        for name, process in processes.items():
            wait_until(lambda: asked.ctl("get", f"{name}/worker").obj.get("value") == str(process.pid), 60,
                       f"the process of {name} works", 0.1)

    def terminate(processes):
        for process in processes.values():
            process.terminate()
        return statuses(processes)

    commands = built_examples(shell, api_trio[1])
    hanging = api_trio.leader()
    asked, other = api_trio.others(hanging)
    first = start(hanging)
    until_working(first)
    second, impatient = start(other), start(asked)
    until_leases(asked, 9)
    terminate(impatient)
    until_leases(asked, 6)

    hanging.pause()
    assert statuses(first) == {75}
    until_working(second)
    assert terminate(second) == {0}
    assert asked.ok("leases")["leases"] == []

    for remove in (lambda name, lease: ["remove-lease", lease], lambda name, lease: ["del", f"{name}/{lease}"]):
        robbed = start(other)
        until_working(robbed)
        for name in robbed:
            lease = asked.ok("holder", name)["lease"]
            asked.ok("put", f"other/{name}/{lease}", "v", "--lease", lease)  # it is not the key of the lock
            asked.ok(*remove(name, lease))
        assert statuses(robbed) == {75}


class Asked(http.server.BaseHTTPRequestHandler):
    """In place of raftd: the test sees each request, and chooses its answer."""

    def answer(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.put(f"{self.command} {self.path}")
        status, body = self.server.answer(self.command, self.path)
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body, separators=(",", ":")).encode())

    do_POST = do_PUT = do_DELETE = answer


@contextlib.contextmanager
def stand_in(name, renew):
    """Grants the lock with lease 4d and fence 7. `renew` returns the status of a renewal."""
    def answer(verb, path):
        if (verb, path) == ("POST", "/v1/leases/4d"):
            return (200, {"ttl_ms": 10000, "keys": [f"{name}/4d"]}) if renew() == 200 else (503, {"error": {}})
        return 200, {"name": name, "lease": "4d", "fence": 7}

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Asked) as server:
        server.requests, server.answer = queue.Queue(), answer
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield types.SimpleNamespace(sock="", api=f"127.0.0.1:{server.server_port}", requests=server.requests)
        finally:
            server.shutdown()


def test_the_order_of_the_requests_of_the_examples(shell):
    """Rules 2, 3, 5 and 6. The test above has rule 4, and the end of the lease."""
    def writes_until_sigterm(command, renew, is_time, terminated):
        with stand_in(command.split()[-1], renew) as node:
            process, seen = shell(node, "exec " + command), []
            while not is_time(seen):
                seen.append(node.requests.get(timeout=30 * SLOWDOWN))
            process.terminate()
            terminated.set()
            assert process.wait(30 * SLOWDOWN) == 0
        seen += node.requests.queue
        assert seen[1] == renewal and not writes(seen[seen.index("DELETE /v1/leases/4d"):])
        return writes(seen)

    def writes(seen):
        return {request for request in seen if request.startswith("PUT")}

    def check(command):
        name, answers, terminated = command.split()[-1], iter([200, 503]), threading.Event()
        writes_until_sigterm(command, lambda: terminated.wait(30 * SLOWDOWN) and 200, lambda seen: renewal in seen,
                             terminated)
        assert writes_until_sigterm(command, lambda: next(answers, 200),
                                    lambda seen: seen.count(renewal) > 2 and writes(seen),
                                    terminated) == {f"PUT /v1/keys/{name}/worker?lock={name}&fence=7"}

    renewal = "POST /v1/leases/4d"
    with ThreadPoolExecutor() as pool:
        list(pool.map(check, built_examples(shell, types.SimpleNamespace(sock="", api=""))))
