"""What a node shows of itself: its role, health, metrics and log."""
from harness import wait_until

SHORT = {"storage.log_keep_entries": "100"}


def leads(node):
    return wait_until(lambda: node.status() if node.status()["is_leader"] else None, 15,
                      f"n{node.id} leads")


def verdict(node):
    """Exit status and output line of `raftctl health`."""
    done = node.run("health", text=True)
    return done.returncode, done.stdout.rstrip("\n")


def all_say(nodes, code, start, seconds=10):
    """Wait until each of the nodes gives this verdict. Returns their lines."""
    def same():
        found = [verdict(n) for n in nodes]
        return found if all(c == code and line.startswith(start) for c, line in found) else None
    return [line for _, line in wait_until(same, seconds, f"all say {start!r}")]


def all_agree(nodes, code, line):
    """Waits for exactly this verdict. After slow commits, a disk counts as slow for 10 s."""
    wait_until(lambda: {verdict(n) for n in nodes} == {(code, line)}, 30, f"all say {line!r}")


def healthy(nodes):
    all_agree(nodes, 0, "healthy: 3 voters, tolerates 1 failure")


def metrics(node):
    samples = (line.rsplit(" ", 1) for line in node.get("/metrics").text.splitlines()
               if not line.startswith("#"))
    return {name: float(value) for name, value in samples}


def application(node, name, **fields):
    """Waits until the status has a row of this application with these fields, and returns it."""
    wanted = {"name": name, **fields}
    return wait_until(lambda: next((r for r in node.status()["applications"] if wanted.items() <= r.items()), None),
                      20, f"n{node.id} shows {wanted}")


def is_gone(node, key):
    return node.ctl("get", key).error == "not_found"


def sample(node, metric, name="m"):
    return metrics(node).get(f'raftd_lock_{metric}{{lock="{name}"}}')


def leader_of(cluster):
    """Does not ask by `status`, because its answer is a claim."""
    def known():
        told = [node.ctl("leader") for node in cluster.running()]
        ids = {a.obj["leader"]["id"] for a in told if a.code == 0}
        return cluster[ids.pop()] if len(ids) == 1 and all(a.code == 0 for a in told) else None
    return wait_until(known, 20, "one leader is known")


def installed(node):
    return node.log_text().count("installed a snapshot")


def unmoved(cluster):
    """For a fixture: at the end, the cluster has the same leader and term as at the start, and it
    works."""
    leader = cluster.leader()
    before = leader.status()
    yield cluster
    assert cluster.leader() is leader
    assert leader.status()["term"] == before["term"], "an election was forced"
    cluster[1].ok("put", "after", "v")
    cluster.settled()
    cluster.linked()
