"""A host that was removed still has its certificate and the cluster id."""
import pytest
from certs import Certs
from harness import Cluster, wait_until
from offline import reset
from peer import HELLO, RAFT, REFUSAL, cluster_id, frame, greeted, hello, receive, send, store_of

APPEND, VOTE = 5, 3
NEVER_REMOVED = 4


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


@pytest.mark.parametrize("tls", ["on", "optional", "off"])
def test_the_claim_to_be_added_again_counts_only_without_tls(tmp_path, tls):
    with Cluster(3, name="forged") as cluster:
        certs = Certs(tmp_path)
        if tls != "off":
            certs.use(cluster.nodes)
            for node in cluster.nodes:
                node.options["tls.optional"] = "yes" if tls == "optional" else "no"
        cluster.formed().linked()
        leader = cluster.leader()
        gone, alone = cluster.others(leader)
        leader.ok("remove-server", gone.id, "--force")
        gone.stop()
        cluster.settled(among=[leader, alone])
        ours, store = cluster_id(alone), b"\xab" * 16
        leader.kill()

        def is_heard(sender, kind):
            far = alone.status()["term"] + 50
            said = {"empty": False, "address": gone.address.encode()}
            claim = hello(sender, store, ours, session=1000, **said,
                          bindings=[(sender, store), (alone.id, store_of(alone))])
            s, answer, _ = greeted(alone, claim, None if tls == "off" else certs.client(sender))
            with s:
                assert answer == HELLO
                head = [(2, ours), (3, sender), (4, alone.id), (5, far), (6, 1)]
                send(s, frame(RAFT, [(1, kind), *head]))
                send(s, hello(sender, store, b"\x01" * 16, **said))
                while receive(s)[0] != REFUSAL:
                    pass
            return alone.status()["term"] >= far

        wait_until(lambda: is_heard(NEVER_REMOVED, VOTE), 30, "the node is long enough without a leader")
        assert is_heard(gone.id, APPEND) == (tls == "off")


@pytest.mark.parametrize("tls", [False, True], ids=["plain", "tls"])
def test_a_voter_that_missed_that_an_id_was_added_again_elects_it(tmp_path, tls):
    with Cluster(4, name="again") as cluster:
        if tls:
            Certs(tmp_path).use(cluster.nodes)
        cluster.formed().linked()
        stays = cluster.leader()
        away, back, leaves = cluster.others(stays)
        stays.ok("remove-server", back.id, "--force")
        cluster.agree_on({node.id: "voter" for node in (stays, away, leaves)})
        away.stop()
        back.stop()
        assert reset(back, "--force").code == 0
        back.options["cluster.member"] = []
        back.start()
        stays.ok("add-server", back.id, back.address, timeout="30s")
        stays.ok("remove-server", leaves.id, "--force", timeout="30s")
        cluster.settled([stays, back])
        leaves.stop()
        stays.kill()
        away.start()
        if tls:
            advice = f"n{back.id} was removed and is ignored"
            wait_until(lambda: advice in away.run("health", text=True).stdout, 30, "health asks for add-server")
            away.ctl("add-server", back.id, back.address, timeout="30s")
        assert cluster.leader(seconds=30) is back
        away.ok("put", "k", "v", timeout="30s")
