"""The problems of a member that has too little memory for its data."""
import pathlib

import large_state
import pytest
from harness import CALM, wait_until
from needs import needs_namespaces
from problems import await_end, await_problem, codes
from proxy import behind_proxies
from views import SHORT

MIB = 1 << 20


@needs_namespaces
@pytest.mark.problem("memory_low")
@pytest.mark.parametrize("file, hierarchy, unlimited", [
    ("memory.max", "0::", "max"), pytest.param("memory.high", "0::", "max", marks=pytest.mark.slow),
    ("memory/memory.limit_in_bytes", ":memory:", "9223372036854771712")])
def test_data_near_the_limit_of_the_control_group(make_cluster, tmp_path, file, hierarchy, unlimited):
    """A directory stands in for the control groups, so the kernel enforces nothing. The topmost group has the limit."""
    if hierarchy not in pathlib.Path("/proc/self/cgroup").read_text():
        pytest.skip("this system lacks that version of control groups")
    limit = tmp_path / file
    limit.parent.mkdir(exist_ok=True)
    limit.write_text(f"{40 * MIB}\n")
    cluster = make_cluster(1, api=True, options=CALM)
    node = cluster[1]
    node.wrapper = ["unshare", "--mount", "--fork", "--kill-child", "sh", "-c",
                    'mount --bind "$0" /sys/fs/cgroup && exec "$@"', tmp_path]
    cluster.formed()
    assert "memory_low" not in codes(node)
    large_state.put(node.api, range(200), 50_000)
    problem = await_problem(node, "memory_low", "n1", "warning")
    assert problem["summary"].endswith("MiB of memory, and its control group allows 40 MiB")
    limit.write_text(f"{unlimited}\n")
    await_end(node, "memory_low")


@pytest.mark.smoke
@pytest.mark.problem("snapshot_interrupted")
def test_a_voter_that_dies_during_each_snapshot(make_cluster):
    cluster = make_cluster(3, api=True, options=SHORT)
    proxies = behind_proxies(cluster)
    victim = cluster.others(cluster.formed().leader())[0]
    had = victim.status()["last_index"]
    victim.stop()
    large_state.put(cluster.leader().api, range(1000), 8000)
    large_state.put_often(cluster.leader().api, 1500)
    wait_until(lambda: all(node.status()["first_index"] > had + 10 for node in cluster.running()), 30,
               "the logs are trimmed")
    proxies[victim.id].mbit = 1

    def attempts():
        return sum(node.log_text().count("sending a snapshot") for node in cluster)

    def dies_again():
        before = attempts()
        victim.start()
        wait_until(lambda: attempts() > before, 40, "a snapshot begins")
        victim.kill()
        return "snapshot_interrupted" in codes(cluster.leader())

    wait_until(dies_again, 90, "the leader lists the deaths")
    for node in cluster.running():
        assert "died" in await_problem(node, "snapshot_interrupted", f"n{victim.id}", "warning")["summary"]
        advice = await_problem(node, "member_silent", f"n{victim.id}")["advice"]
        assert "lacks memory" in advice and "network" not in advice
    proxies[victim.id].mbit = 1000
    victim.start()
    cluster.settled(seconds=60)
    await_end(cluster.leader(), "snapshot_interrupted")
