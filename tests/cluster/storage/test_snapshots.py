"""Logs stay short. A member that needs entries from before their start gets a snapshot."""
import pytest
from cost import shorten_quarantine
from endless import Endless
from far_behind import bench, longest_log, run_far_behind, write_until
from harness import CALM, wait_until
from proxy import behind_proxies
from views import SHORT, installed


@pytest.fixture(name="proxied")
def _proxied(make_cluster):
    """Three members, and the proxy in front of each one."""
    cluster = make_cluster(3, options=SHORT)
    proxies = behind_proxies(cluster)
    try:
        yield cluster.formed(), proxies
    finally:
        cluster.shut_down()
        for proxy in proxies.values():
            proxy.close()


def fill_with_large_rows(node):
    for i in range(16):
        assert node.ctl("put", f"large/{i}", "-", stdin=b"v" * 1000000).code == 0


def fill(node, value_bytes):
    """Write a thousand keys that stay."""
    bench(node, "--clients", "8", "--size", value_bytes, "--duration", "100ms", "--keep")


def leave_behind(node, stay):
    """Kill the node. The others write until their logs begin after its last entry."""
    node.kill()
    had = longest_log(stay)
    write_until(stay[0], had + 1300)
    wait_until(lambda: min(n.status()["first_index"] for n in stay) > had + 1, 20, "the logs are trimmed")


def start_until_sent(node, others):
    """Start the node, and wait until one of the others sends it a snapshot."""
    marks = [n.log_mark() for n in others]
    node.start()

    def is_sent():
        return any(f"the node needs to={node.id} " in n.logged_since(m) for n, m in zip(others, marks))
    wait_until(is_sent, 20, "a leader sends a snapshot")


@pytest.mark.slow
def test_endless_overwrites(make_cluster):
    cluster = make_cluster(3, options={"storage.log_keep_entries": "1000"})
    shorten_quarantine(*cluster)
    cluster.formed()
    # Memory grows until the entries kept in it fill 8 MiB.
    Endless(cluster, 30000, 32, 128, 6, margin=20 << 20, tell=lambda text: None).run()

    def short():
        return all(s["last_index"] - s["first_index"] < 1100 for s in cluster.settled())
    wait_until(short, 15, "the logs are trimmed")


@pytest.mark.slow
def test_away_for_long_and_new(make_cluster):
    run_far_behind(make_cluster(3, options={**SHORT, **CALM}), 3000, 8, 3)


@pytest.mark.slow
def test_a_restart_after_trimming(brisk):
    """On disk are only the base, the rows and the rest of the log. Membership, term and data have
    to be there."""
    for node in brisk:
        node.options.update(SHORT)
        node.restart()
    before = brisk.settled()[0]
    write_until(brisk[1], 3000)
    wait_until(lambda: min(n.status()["first_index"] for n in brisk) > before["last_index"], 15, "the logs are trimmed")
    states = brisk.settled()
    brisk[1].ok("put", "k", "v")
    digest = brisk.settled()[0]["digest"]["value"]
    brisk.kill()
    brisk.start()
    after = brisk.settled()
    assert {s["digest"]["value"] for s in after} == {digest}
    assert after[0]["membership"] == states[0]["membership"]
    assert brisk[2].ok("get", "k")["value"] == "v"


@pytest.mark.smoke
def test_several_receivers_at_once(make_cluster):
    cluster = make_cluster(1, options=SHORT).formed()
    first = cluster[1]
    fill(first, "16384")
    write_until(first, 1500)
    wait_until(lambda: first.status()["first_index"] > 100, 15, "the log is trimmed")
    fresh = [cluster.add_node() for _ in range(4)]
    for node in fresh:
        first.ok("add-server", node.id, node.address, "--learner", "--no-wait")
    for node in fresh:
        node.ok("wait", "--for", "caught-up", timeout="30s")
    assert all(installed(n) == 1 for n in fresh), [installed(n) for n in fresh]
    for node in fresh:
        assert first.ok("promote", node.id)["role"] == "voter"
    cluster.agree_on({n: "voter" for n in range(1, 6)})


@pytest.mark.slow
def test_killed_while_it_receives(proxied):
    """A receiver is killed again and again during a snapshot. In the end it has the right data."""
    cluster, proxies = proxied
    leader = cluster.leader()
    victim, other = cluster.others(leader)
    fill_with_large_rows(leader)

    def logged(text):
        return (leader.log_text() + other.log_text()).count(text)
    leave_behind(victim, [leader, other])
    proxies[victim.id].mbit = 1  # so the snapshot would take two minutes
    for kills in range(3):
        start_until_sent(victim, [leader, other])
        victim.kill()
        wait_until(lambda: logged("a snapshot ended before the receiver had all of it") > kills, 30, "it is logged")
    proxies[victim.id].mbit = None
    victim.start()
    wait_until(lambda: logged("the receiver has installed the snapshot"), 60, "the end of the snapshot is logged")
    assert len({s["digest"]["value"] for s in cluster.settled(seconds=30)}) == 1
    assert installed(victim) > 0
    victim.stop()
    assert other.ok("check", "--data-dir", str(victim.data))["ok"]


def test_paused_while_it_receives(make_cluster):
    """The leader gives up a receiver that is stopped for long, and sends it another snapshot later."""
    cluster = make_cluster(3, options=SHORT).formed()
    leader = cluster.leader()
    victim, other = cluster.others(leader)
    fill(leader, "65536")
    leave_behind(victim, [leader, other])
    start_until_sent(victim, [leader, other])
    victim.pause()
    write_until(other, other.status()["commit_index"] + 2000)  # the others do not wait for the receiver
    victim.resume()
    states = cluster.settled(seconds=30)
    assert len({s["digest"]["value"] for s in states}) == 1
    assert installed(victim) in (1, 2)  # the first one may have been complete


@pytest.mark.slow
def test_large_rows_over_a_slow_link(proxied):
    """Each row takes half a second, and the leader's other messages wait behind it."""
    cluster, proxies = proxied
    leader = cluster.leader()
    victim, other = cluster.others(leader)
    fill_with_large_rows(leader)
    leave_behind(victim, [leader, other])
    marks = [n.log_mark() for n in (leader, other)]
    proxies[victim.id].mbit = 20
    victim.start()
    wait_until(lambda: installed(victim), 60, "the snapshot is installed")
    told = "".join(n.logged_since(m) for n, m in zip((leader, other), marks))
    assert told.count("sending a snapshot") == 1, told
    proxies[victim.id].mbit = None
    assert len({s["digest"]["value"] for s in cluster.settled(seconds=30)}) == 1


def test_stopped_while_it_sends(make_cluster):
    """No member can take over, so the node still leads and reads its rows when it closes its store."""
    cluster = make_cluster(1, options=SHORT).formed()
    first = cluster[1]
    fill(first, "131072")
    write_until(first, 1500)
    wait_until(lambda: first.status()["first_index"] > 100, 15, "the log is trimmed")
    learner = cluster.add_node()
    mark = first.log_mark()
    first.ok("add-server", learner.id, learner.address, "--learner", "--no-wait")
    wait_until(lambda: f"the node needs to={learner.id} " in first.logged_since(mark), 20, "a snapshot begins")
    learner.pause()
    first.stop()
    learner.resume()
    first.start()
    states = cluster.settled(seconds=30)
    assert len({s["digest"]["value"] for s in states}) == 1
