"""Founders that lost their data form a new cluster, while a member of the earlier one is left."""
import re
import shutil

import pytest
from harness import Node, wait_until


def health(node: Node) -> str:
    return node.run("health").stdout.decode()


@pytest.mark.smoke
def test_both_clusters_report_the_conflict_until_it_ends(brisk):
    founders = list(brisk)
    survivor = brisk.add_node()
    brisk.leader(among=founders).ok("add-server", survivor.id, survivor.address, timeout="30s")
    survivor.ok("put", "k", "old")
    brisk.settled()
    brisk.kill()
    for node in founders:
        shutil.rmtree(node.data)
        node.log_path.unlink()  # the new cluster uses the terms again
        node.start()
    leader = brisk.leader(among=founders)
    added = brisk.add_node()
    leader.ok("add-server", added.id, added.address, timeout="30s")
    survivor.log_path.unlink()
    survivor.start()
    for node in (*founders, added):
        wait_until(lambda: re.search(rf"two clusters: n(ode )?{survivor.id} is in an earlier", health(node)), 10,
                   f"node {node.id} reports the survivor")
        assert health(node).startswith("degraded") and "raftd-recovery" in health(node)
    wait_until(lambda: "two clusters" in health(survivor) and "raftd-recovery" in health(survivor), 10,
               "the survivor reports the new cluster")
    print(health(leader), health(survivor))

    survivor.stop()
    done = survivor.run("recover", "--members", survivor.id, "--force", "--data-dir", survivor.data, text=True)
    assert done.returncode == 0, done.stderr
    survivor.start()
    wait_until(lambda: survivor.ctl("get", "k").code == 0, 15, "the survivor serves its data")
    for node in brisk:
        wait_until(lambda: "two clusters" not in health(node), 15, f"the report of node {node.id} ends")
    survivor.stop()
    survivor.log_path.unlink()
