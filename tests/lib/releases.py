"""Helpers for tests of earlier releases.

The data of every release in tests/upgrade/versions has to open, so tests use the archives in tests/upgrade/stored.
Only the previous release has to work beside this version, so it is the only one whose programs the tests run.
"""
import pathlib
import subprocess
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from harness import CALM, ROOT, Cluster, Node, wait_until

STORED = ROOT / "tests/upgrade/stored"
STORED_MEMBERS = {number: f"127.0.0.1:{7400 + number}" for number in (1, 2, 3)}  # of each recorded cluster


class Release(NamedTuple):
    name: str
    commit: str


RELEASES = [Release(*line.split()) for line in (ROOT / "tests/upgrade/versions").read_text().splitlines()
            if line and not line.startswith("#")]
PREVIOUS = RELEASES[-1]


class NoHistory(Exception):
    """The source tree is not a complete git clone, so an earlier release cannot be built."""


def build_of(release: Release) -> pathlib.Path:
    """Returns the build directory of a release, and builds the release first if necessary."""
    done = subprocess.run([ROOT / "tests/upgrade/build", release.name], capture_output=True, text=True, check=False)
    if done.returncode == 77:
        raise NoHistory(done.stdout.strip())
    assert done.returncode == 0, done.stderr
    return pathlib.Path(done.stdout.strip())


# ---- Stored data ----

def unpack(name: str, directory: pathlib.Path) -> None:
    """Extracts an archive of tests/upgrade/stored, such as "0.1.0" or "0.1.0-cluster"."""
    subprocess.run(["tar", "--no-same-owner", "-C", directory, "-xf", STORED / f"{name}.tar.xz"], check=True)


def use_stored_addresses(cluster: Cluster) -> None:
    """Gives three nodes the member addresses of the recorded clusters. These addresses are fixed, so the caller has to
    be in a network namespace of its own."""
    for node in cluster:
        node.address = STORED_MEMBERS[node.id]
    cluster.member_list[:] = [f"{node.id}@{node.address}" for node in cluster]


def node_at_level_1(make_cluster: Callable[..., Cluster], **options: Any) -> Node:
    """Returns a node, not yet started, with the data of a one-node cluster of 0.1.0. This version founds clusters at
    level 2, so stored data is the only way to get level 1. The data has about 100 keys."""
    cluster = make_cluster(1, **{"options": CALM, **options})
    unpack("0.1.0", cluster.dir)
    (cluster.dir / "stopped").rename(cluster[1].data)
    return cluster[1]


def leader_at_level_1(make_cluster: Callable[..., Cluster]) -> Node:
    """Starts node_at_level_1(), and returns it when it has become the leader."""
    return node_at_level_1(make_cluster).cluster.formed()[1]


# ---- Programs of the previous release ----

def use_build(nodes: Iterable[Node], build: pathlib.Path) -> None:
    """Makes these nodes run the programs of this build from their next start."""
    for node in nodes:
        node.build = build


def change_to(node: Node, build: pathlib.Path) -> None:
    """Upgrade as a package and `systemctl restart` do. Returns when the node has caught up."""
    node.stop()
    node.build = build
    node.start()
    cluster = node.cluster
    goal = max(n.status()["commit_index"] for n in cluster.running())
    wait_until(lambda: node.status()["applied_index"] >= goal, 20, f"n{node.id} has caught up")
    wait_until(lambda: all(m["connected"] for n in cluster.running() for m in n.status()["members"]), 20,
               "all links are up")


def roll(cluster: Any, build: pathlib.Path) -> None:
    """Change one node after the other, the leader last, while the Load in `cluster.load` keeps writing."""
    leader = cluster.leader()
    for node in [*cluster.others(leader), leader]:
        before = cluster.load.count()
        change_to(node, build)
        wait_until(lambda: cluster.load.count() > before + 20, 20, "writes continue")
