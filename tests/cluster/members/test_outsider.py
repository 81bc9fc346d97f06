"""A host that was removed still has its certificate and the cluster id."""
import pytest
from certs import Certs
from harness import Cluster
from peer import HELLO, RAFT, REFUSAL, cluster_id, frame, greeted, hello, receive, send, store_of

APPEND, VOTE = 5, 3


@pytest.mark.smoke
def test_a_removed_host_with_a_new_store_changes_no_term(tmp_path):
    with Cluster(3, name="outsider") as cluster:
        certs = Certs(tmp_path)
        certs.use(cluster.nodes)
        cluster.formed().linked()
        leader = cluster.leader()
        gone, follower = cluster.others(leader)
        leader.ok("remove-server", gone.id, "--force")
        gone.stop()
        ours, store = cluster_id(leader), b"\xab" * 16
        bindings = [(gone.id, store), (leader.id, store_of(leader)), (follower.id, store_of(follower))]
        cluster.settled(among=[leader, follower])
        far = leader.status()["term"] + 50
        for node in (leader, follower):
            s, kind, _ = greeted(node, hello(gone.id, store, ours, empty=False, bindings=bindings),
                                 certs.client(gone.id))
            with s:
                assert kind == HELLO
                head = [(2, ours), (3, gone.id), (4, node.id), (5, far), (6, 1)]
                send(s, frame(RAFT, [(1, APPEND), *head]))
                send(s, frame(RAFT, [(1, VOTE), *head, (9, 1000), (10, far - 1), (15, 1)]))
                # The refusal of this hello shows that raftd has read the messages before it.
                send(s, hello(gone.id, store, b"\x01" * 16, empty=False))
                while receive(s)[0] != REFUSAL:
                    pass
            leader.ok("put", "k", "v")
            assert node.status()["term"] < far
