"""Applications on Debian's Go client and on python3-etcd3 work while the nodes restart or are killed.

The applications are go_client/ and python_client.py, which also make the checks. pytest -s shows their counts.
"""
import contextlib
import functools
import json
import os
import pathlib
import select
import subprocess
import sys

import go
import pytest
from harness import SEED, SLOWDOWN, WITH_PARENT, wait_until
from needs import needs_namespaces
from shaped import slow_loopback

HERE = pathlib.Path(__file__).parent
ENV = {**os.environ, "no_proxy": "*", "no_grpc_proxy": "*", "RAFTD_TEST_SEED": str(SEED)}
PATIENCE_S = 300 * SLOWDOWN


class Application:
    def __init__(self, cluster, name, *command):
        self.name, self.log = name, cluster.dir / f"{name}.log"
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen([*WITH_PARENT, *command], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                            stderr=log, env=ENV, bufsize=0)

    def ask(self, what):
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.write(f"{what}\n".encode())

    def counts(self):
        is_ready = select.select([self.process.stdout], [], [], PATIENCE_S)[0]
        line = is_ready and self.process.stdout.readline()
        assert line, f"{self.name} {'has failed' if is_ready else 'hangs'}:\n{self.log.read_text()[-4000:]}"
        return json.loads(line)

    def close(self):
        with self.process:
            self.process.kill()


def start(node):
    """With so many keys, a start on a busy machine takes longer than the harness waits."""
    node.start(wait=False)
    wait_until(lambda: not node.is_running() or node.ctl("leader").code != 3, 60, f"n{node.id} answers", 0.1)


def restart(node):
    node.stop()
    start(node)


def kill_as_leader(node):
    if node.cluster.leader() is not node:
        node.ok("transfer", node.id)
    node.kill()
    node.cluster.leader()
    start(node)


DISTURB = {"restarts": restart, "kills": kill_as_leader}


@pytest.mark.parametrize("mode", DISTURB)
def test_applications(make_cluster, request, mode):
    """Each node has its turn, so every stream of the clients is hit."""
    def run(what, meanwhile=lambda: None):
        for application in applications:
            application.ask(what)
        meanwhile()
        for application in applications:
            application.counts()

    program = go.build(HERE / "go_client")
    # On a slow machine, the jobs write so long that the default history would lose the start of the quiet watches.
    cluster = make_cluster(3, api=True, options={"storage.history_bytes": "256M"}).formed()
    endpoints = ",".join(node.api for node in cluster)
    subprocess.run([program, "fill", endpoints], env=ENV, timeout=PATIENCE_S, check=True)
    applications = [Application(cluster, "go", program, mode, endpoints),
                    Application(cluster, "python", sys.executable, HERE / "python_client.py", mode, endpoints)]
    for application in applications:
        request.addfinalizer(application.close)

    run("work")
    for node in cluster:
        run("read", functools.partial(DISTURB[mode], node))
        cluster.leader()
        run("work")
    for application in applications:
        application.process.stdin.close()
    for application in applications:
        counts = application.counts()
        print(application.name, counts)
        assert mode == "kills" or counts["failed calls"] == 0


@pytest.mark.slow
@needs_namespaces
def test_go_keeps_its_lease_during_a_large_read_on_a_slow_link(make_cluster):
    program = go.build(HERE / "go_client")
    with slow_loopback() as slow_down:
        node = make_cluster(1, api=True).formed()[1]
        subprocess.run([program, "fill-large", node.api], env=ENV, timeout=PATIENCE_S, check=True)
        slow_down(10)
        subprocess.run([program, "read-slowly", node.api], env=ENV, timeout=PATIENCE_S, check=True)
