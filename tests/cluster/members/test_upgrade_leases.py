"""Earlier releases follow a leader that logs its stopwatches, and then lead."""
import time

import pytest
from harness import BUILD, ELECTION_TIMEOUT_S, wait_until
from releases import later_versions, make_old
from views import is_gone


@pytest.mark.smoke
@later_versions
def test_an_earlier_release_skips_readings_and_ends_no_lease_early(make_cluster, old):
    cluster = make_cluster(3)
    make_old(cluster, BUILD)
    make_old([cluster[3]], old)
    cluster.formed().linked()
    ttl_s = max(4, round(8 * ELECTION_TIMEOUT_S))

    def lead(node):
        if cluster.leader() is not node:
            cluster.leader().ok("transfer", node.id)
        wait_until(lambda: cluster.leader() is node, 20, f"n{node.id} leads")

    lead(cluster[1])
    lease = cluster[1].ok("put", "k", "v", "--ttl", f"{ttl_s}s")["lease"]
    lead(cluster[2])
    first = cluster[2].status()["commit_index"]
    wait_until(lambda: cluster[3].status()["applied_index"] >= first + 4, 20, "the old member applies readings")
    renewed = time.monotonic()
    cluster[2].ok("renew-lease", lease)
    lead(cluster[1])
    cluster[3].kill()
    cluster[3].start()
    cluster.linked()
    lead(cluster[3])
    wait_until(lambda: is_gone(cluster[3], "k"), 10 * ttl_s, "the lease ends")
    assert time.monotonic() - renewed >= ttl_s
    cluster.settled()
