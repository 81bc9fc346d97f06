"""Clients find the holder of a lock: by health checks, by DNS, and by raftctl."""
import re
import subprocess

from harness import CALM, wait_until
from test_http import metrics
from test_lock import LONG, _start, finish, holding, waiting  # noqa: F401 (a fixture)


def with_dns(cluster):
    """UDP has ports of its own, so each node uses the number of its [http] port."""
    for node in cluster:
        node.options["dns.listen"] = node.http
    return cluster.formed()


def dig(node, name, kind="A"):
    """The status, and the data of the answer's records."""
    host, port = node.http.split(":")
    words = ["dig", "-r", f"@{host}", "-p", port, "+noall", "+comments", "+answer", "+tries=1", "+time=20", name, kind]
    text = subprocess.run(words, check=True, capture_output=True, text=True).stdout
    return " ".join([*re.findall(r"status: (\w+)", text), *re.findall(r"^\S+\s+0\s+IN\s+\w+\s+(.*)", text, re.M)])


def health(node, name="m"):
    answer = node.get(f"/health/lock/{name}")
    return f"{answer.status} {answer.text.rstrip()}"


def test_all_members_name_the_holder_until_they_are_out_of_touch(make_cluster, start):
    cluster = with_dns(make_cluster(3, options=CALM))
    leader = cluster.leader()
    one, other = cluster.others(leader)
    assert (health(one), dig(one, "m.lock.raftd")) == ("503 the lock has no holder", "NXDOMAIN")
    first = holding(start(one, *LONG, "--value", "10.0.0.1:8025"))
    second = waiting(start(other))
    assert health(one) == f"200 held through this node, fence {first.fence}"
    assert health(other) == health(leader) == f"503 held through node {one.id}"
    for node in cluster:
        assert dig(node, "M.Lock.raftd") == "NOERROR 10.0.0.1"
        assert dig(node, "leader.raftd", "SRV") == f"NOERROR 0 0 {leader.address.split(':')[1]} leader.raftd."
    finish(first)
    assert health(one) == f"503 held through node {other.id}"
    assert dig(one, "m.lock.raftd") == f"NOERROR {cluster.address}"
    assert holding(second) and health(other).startswith("200")
    leader.pause()
    one.pause()
    assert health(other).startswith("503 this node is out of touch: ")
    assert dig(other, "m.lock.raftd") == "SERVFAIL"
    assert metrics(other)["raftd_dns_failures_total"] == 1
    leader.resume()
    one.resume()
    wait_until(lambda: health(other).startswith("200"), 30, "the node is in touch again")
