"""A few rounds of haproxy_rounds.py (scripts/soak runs more), and the default check of
HAProxy."""
import pytest
from harness import wait_until
from haproxy_rounds import HAProxy, run_rounds


@pytest.mark.timed
def test_connections_go_to_the_leader_only(make_cluster):
    print(run_rounds(make_cluster(3), step_downs=3, kills=2, tell=print).summary())


@pytest.mark.parametrize("path", ["", " /livez", " /health/leader", " /health/follower"])
def test_health_checks_by_the_default_method(trio, path):
    """`option httpchk` sends OPTIONS / by HTTP/1.0; with a path, OPTIONS PATH."""
    leader = trio.leader()
    leads = {"": (200, 200), " /livez": (200, 200), " /health/leader": (200, 503),
             " /health/follower": (503, 200)}[path]
    wanted = {node.id: leads[node is not leader] for node in trio}
    wait_until(lambda: all(node.get("/readyz").status == 200 for node in trio), 20, "all are ready")
    with HAProxy(trio, [(node, trio.new_ports(1)[0]) for node in trio], f"option httpchk{path}") as haproxy:
        wait_until(haproxy.stats.exists, 10, "HAProxy runs")
        wait_until(lambda: None not in haproxy.checks().values(), 10, "HAProxy has asked all")
        wait_until(lambda: haproxy.checks() == wanted, 10, f"they answer {wanted}")
