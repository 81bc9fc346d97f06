"""compose.yaml and the health check of the image, without a container engine (tests/release has one).

Each service gets what an engine gives it: its variables and no others, an address, the names of the services, its
volume and /run/raftd. raftd is its first process."""
import contextlib
import os
import pathlib
import signal
import subprocess

import pytest
import yaml
from harness import RAFTCTL, RAFTD, ROOT, SLOWDOWN, WITH_PARENT, new_network, wait_until
from lan import Host, make_bridge
from needs import needs_namespaces

SERVICES = yaml.safe_load((ROOT / "compose.yaml").read_text())["services"]
MOUNTS = """
mount --bind "$1/../hosts" /etc/hosts && mount -t tmpfs tmpfs /var/lib && mount -t tmpfs tmpfs /run &&
mkdir /var/lib/raftd /run/raftd && mount --bind "$1/data" /var/lib/raftd && mount --bind "$1/run" /run/raftd &&
{ ! [ -d /etc/raftd ] || mount -t tmpfs tmpfs /etc/raftd; } && shift && exec env -i "$@"
"""


class Container:
    def __init__(self, name, directory):
        self.name, self.dir = name, directory / name
        for part in ("data", "run"):
            (self.dir / part).mkdir(parents=True)
        self.env = {**os.environ, "PATH": f"{RAFTCTL.parent}:{os.environ['PATH']}",
                    "RAFTCTL_SOCKET": str(self.dir / "run/raftd.sock")}

    @contextlib.contextmanager
    def running(self, host):
        variables = [f"{name}={value}" for name, value in SERVICES[self.name]["environment"].items()]
        with subprocess.Popen([*WITH_PARENT, *host.inside, "unshare", "--mount", "--pid", "--fork", "--kill-child",
                               "sh", "-c", MOUNTS, "sh", self.dir, *variables, RAFTD]) as outer:
            try:
                wait_until(lambda: self.run("raftctl", "leader").returncode != 3, 10, f"{self.name} answers")
                yield
                os.kill(int(pathlib.Path(f"/proc/{outer.pid}/task/{outer.pid}/children").read_text()), signal.SIGTERM)
                assert outer.wait(30 * SLOWDOWN) == 0
            finally:
                outer.kill()

    def run(self, *words):
        return subprocess.run(words, env=self.env, capture_output=True, text=True, check=False, timeout=60)

    def is_healthy(self):
        return self.run(ROOT / "conf/container-health").returncode == 0


@contextlib.contextmanager
def network(directory, first):
    """One host for each service, from the address 10.0.0.FIRST on."""
    with new_network(), contextlib.ExitStack() as stack:
        make_bridge()
        hosts = [stack.enter_context(Host(first + i)) for i in range(len(SERVICES))]
        (directory / "hosts").write_text("".join(f"{host.address} {name}\n" for host, name in zip(hosts, SERVICES)))
        yield stack, hosts


@pytest.mark.smoke
def test_ports_are_only_on_loopback():
    assert all(port.startswith("127.0.0.1:") for service in SERVICES.values() for port in service["ports"])


@pytest.mark.slow
@pytest.mark.no_sanitizer("raftd gets no options for the sanitizers, and has no /proc of its own")
@needs_namespaces
def test_three_nodes_form_a_cluster_and_come_back_with_other_addresses(tmp_path):
    containers = [Container(name, tmp_path) for name in SERVICES]
    first = containers[0]
    assert not first.is_healthy()
    with network(tmp_path, 1) as (stack, hosts):
        stack.enter_context(first.running(hosts[0]))
        assert first.is_healthy(), "it waits for its peers"
        for container, host in zip(containers[1:], hosts[1:]):
            stack.enter_context(container.running(host))
        wait_until(lambda: first.run("raftctl", "health").returncode == 0, 20, "the cluster is healthy")
        assert first.run("raftctl", "put", "k", "kept").returncode == 0
    with network(tmp_path, 11) as (stack, hosts):
        for container, host in zip(containers, hosts):
            stack.enter_context(container.running(host))
        for container in containers:
            wait_until(container.is_healthy, 20, f"{container.name} is healthy")
            wait_until(lambda: container.run("raftctl", "get", "k").stdout.strip() == "kept", 20, "the key is there")
