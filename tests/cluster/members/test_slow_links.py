"""Large values on slow links end no leadership, fail no write, and are sent once. slow_links.py
measures the rates."""
import itertools

import pytest
from harness import CALM, wait_until
from needs import needs_namespaces
from shaped import Wires
from slow_links import Writers, come_back

pytestmark = needs_namespaces

MBIT = 20  # eight writes of 1 MB take 3.4 s
# The load of the machine causes no election, and a leader that repeats late entries does so soon.
OPTIONS = {**CALM, "raft.heartbeat_interval": "50ms"}


@pytest.fixture(name="slow")
def _slow(make_cluster):
    cluster = make_cluster(3, options=OPTIONS)
    with Wires(cluster, MBIT) as wires:
        cluster.wires = wires
        yield cluster.formed()
        cluster.shut_down()  # before close() ends its network


@pytest.mark.smoke
@pytest.mark.slow
@pytest.mark.parametrize("via", ["leader", "follower"])
def test_eight_writers_of_a_megabyte(slow, via):
    leader = slow.leader()
    term = leader.status()["term"]
    with Writers(leader if via == "leader" else slow.others(leader)[0], 8, 1000000) as writers:
        wait_until(lambda: len(writers.done) >= 8 or writers.failed, 60, "writes are acknowledged")
    assert not writers.failed
    assert {s["term"] for s in slow.settled()} == {term}
    sent = {(a.id, b.id): slow.wires.sent(a, b) for a, b in itertools.permutations(slow, 2)}
    assert max(sent.values()) < 1.2e6 * len(writers.done), f"some entries were sent twice: {sent}"


@pytest.mark.slow
def test_a_member_comes_back_while_clients_write(slow):
    assert come_back(slow, 12, MBIT * 1e6 / 8)
