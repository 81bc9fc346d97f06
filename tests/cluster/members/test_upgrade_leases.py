"""The previous release follows a leader that logs the age of its leases, and then becomes the leader itself."""

import pytest
from harness import ELECTION_TIMEOUT_S, wait_until
from releases import use_build
from timing import Stopwatch
from views import is_gone


@pytest.mark.smoke
@pytest.mark.upgrade
def test_the_previous_release_ends_no_lease_early(make_cluster, old):
    cluster = make_cluster(3)
    use_build([cluster[3]], old)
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
    renewed = Stopwatch()
    cluster[2].ok("renew-lease", lease)
    lead(cluster[1])
    cluster[3].kill()
    cluster[3].start()
    cluster.linked()
    lead(cluster[3])
    wait_until(lambda: is_gone(cluster[3], "k"), 10 * ttl_s, "the lease ends")
    assert renewed.has_passed(ttl_s)
    cluster.settled()
