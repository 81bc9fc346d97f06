"""All hosts of a cluster under load are replaced, with only invite, join and remove-server."""
import pytest
from harness import SEED, SLOWDOWN, wait_until
from new_hosts import found, grow
from writers import Rounds, Writer


class Load(Rounds):
    """One client writes through each member, for as long as that is a member."""

    def __init__(self, cluster):
        super().__init__(cluster, SEED, 0, print)
        self.writer_of = {}

    def begin(self, node):
        writer = self.writer_of[node.name] = Writer(len(self.writers), node, self.history)
        self.writers.append(writer)
        writer.batch.ask("members")
        writer.start()

    def end(self, node):
        writer = self.writer_of.pop(node.name)
        writer.stopping.set()
        writer.join(40 * SLOWDOWN)
        writer.batch.end()

    def continues(self):
        goal = self.history.count + 20
        wait_until(lambda: self.check_writers() or self.history.count > goal, 30, "writes are acknowledged")


def survives_a_failure(load, members):
    """The cluster says that it tolerates a failure, and loses no write when its leader is killed."""
    def is_tolerant():
        return all(node.ctl("health", "--tolerates", 1).code == 0 for node in members)

    wait_until(is_tolerant, 30, "the cluster tolerates a failure")
    leader = wait_until(lambda: next((n for n in members if n.status()["is_leader"]), None), 30, "a member leads")
    leader.kill()
    load.continues()
    load.check_data(next(node for node in members if node is not leader))
    leader.start()
    wait_until(is_tolerant, 30, "the killed member is back")


@pytest.mark.smoke
@pytest.mark.slow
def test_every_host_is_replaced_under_load(make_cluster):
    first = found(make_cluster(0))
    first.conf.write_text(first.conf.read_text() + "[cluster]\nreplace_voter_after = 1h\n")
    first.ok("reload")
    members = [first, grow(first), grow(first)]
    load = Load(first.cluster)
    try:
        for node in members:
            load.begin(node)
        for old in list(members):
            new = grow(members[-1], "--ca-key", first.tls / "ca.key")
            members.append(new)
            load.begin(new)
            survives_a_failure(load, members)
            new.ok("remove-server", old.name)
            members.remove(old)
            load.end(old)
            old.stop()
            survives_a_failure(load, members)
    finally:
        for node in first.cluster:
            if node.name in load.writer_of:
                load.end(node)
    load.check_writers()
    load.check_states(first.cluster.settled(members))
    for node in members:
        load.check_data(node)
        assert "replace_voter_after = 1h" in node.conf.read_text() and not node.status()["health"]["differences"]
    assert sorted(m["name"] for m in members[0].ok("members")["members"]) == ["web4", "web5", "web6"]
