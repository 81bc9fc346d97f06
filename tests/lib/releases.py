"""The earlier releases of tests/upgrade/versions, and nodes that change between them and this build."""
import pathlib
import subprocess
from typing import NamedTuple

import pytest
from harness import BUILD, CALM, ROOT, wait_until

PROTOCOL = 5  # the highest that this raftd speaks


class Version(NamedTuple):
    name: str
    commit: str
    protocol: int

    @property
    def stored(self) -> pathlib.Path:
        """The data that tests/upgrade/record has kept of it."""
        return ROOT / f"tests/upgrade/stored/{self.name}.tar.xz"


def versions():
    lines = (ROOT / "tests/upgrade/versions").read_text().splitlines()
    words = [line.split() for line in lines if line and not line.startswith("#")]
    return [Version(name, commit, int(protocol)) for name, commit, protocol in words]


VERSIONS = versions()
PROTOCOLS = {v.commit: v.protocol for v in VERSIONS}


def build_of(version):
    """The build directory of a release. It is built if it does not exist."""
    done = subprocess.run([ROOT / "tests/upgrade/build", version.name], capture_output=True, text=True, check=False)
    if done.returncode == 77:
        pytest.skip(done.stdout.strip())
    assert done.returncode == 0, done.stderr
    build = pathlib.Path(done.stdout.strip())
    assert (build / "daemon/raftd/raftd").exists()
    return build


def with_each(chosen):
    """Runs a test once with each of these versions as `old`."""
    cases = [pytest.param(v, id=v.name, marks=[pytest.mark.upgrade] + [pytest.mark.older] * (v != VERSIONS[-1]))
             for v in chosen]
    return pytest.mark.parametrize("old", cases, indirect=True)


each_version = with_each(VERSIONS)
first_version = with_each(VERSIONS[:1])  # 0.1.0 has no leases, no journal, and no comments behind values
later_versions = with_each(VERSIONS[1:])
LEVEL_1_FOUNDERS = VERSIONS[:2]  # later releases found a cluster at level 2
second_version = with_each(VERSIONS[1:2])  # 0.2.0 has leases, but no marks and no invitations
third_version = with_each(VERSIONS[2:3])  # 0.3.0 has jobs, but no months and no last success


def founding_level(old: pathlib.Path) -> int:
    return 1 if old.name in {version.commit for version in LEVEL_1_FOUNDERS} else 2


def make_old(nodes, old):
    """Use this build, with options that both versions know."""
    for node in nodes:
        node.build = old
        node.options["http.listen"] = ""


def change_to(node, build):
    """Upgrade as a package and `systemctl restart` do. Returns when the node has caught up."""
    node.stop()
    node.build = build
    node.start()
    cluster = node.cluster
    goal = max(n.status()["commit_index"] for n in cluster.running())
    wait_until(lambda: node.status()["applied_index"] >= goal, 20, f"n{node.id} has caught up")
    wait_until(lambda: all(m["connected"] for n in cluster.running() for m in n.status()["members"]), 20,
               "all links are up")


def upgraded_node(make_cluster, old):
    """The only node of a cluster that the old version has founded, so it is at level 1."""
    cluster = make_cluster(1, options=CALM)
    make_old(cluster, old)
    change_to(cluster.formed()[1], BUILD)
    return cluster.leader()


def protocols(node):
    return {m["id"]: m["protocol"] for m in node.status()["members"]}


def roll(cluster, build):
    """Change one node after the other, the leader last."""
    leader = cluster.leader()
    for node in [*cluster.others(leader), leader]:
        before = cluster.load.count()
        change_to(node, build)
        wait_until(lambda: cluster.load.count() > before + 20, 20, "writes continue")
