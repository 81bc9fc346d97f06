"""The history of a lock, its lines in the log and its metrics.

tests/unit/core/node/test_lock_history.c has the rules."""
import signal
import subprocess

import pytest
from harness import CALM, wait_until
from lock_jobs import finish, holding, run, waiting
from viewing import DOUBTFUL, PROVEN, SERVICE, STARTS, STUCK, as_contestant, contend, noted
from views import SHORT, installed, sample

FILE = "log/locks"


def history(node, name="m"):
    return node.get(f"/v1/history?lock={name}").obj


def shown(node, count, name="m"):
    wait_until(lambda: len(history(node, name)["changes"]) >= count, 20, f"n{node.id} has {count} changes")
    return [(change["member"], change["cause"]) for change in history(node, name)["changes"]]


def lines(node):
    return [line for line in node.log_text().splitlines() if " lock=m " in line and "cause=" in line]


@pytest.mark.smoke
def test_all_members_agree_on_a_service_that_loses_its_holders(make_cluster, start):
    cluster = make_cluster(3, options=CALM).formed()
    first = holding(start(cluster[1]))
    second = waiting(start(cluster[2]))
    third = waiting(start(cluster[3]))
    row = cluster[3].ok("locks")["locks"][0]
    assert (row["member"], row["waiting_members"]) == (1, [2, 3])
    assert row["since_ms"] == cluster[2].ok("holder", "m")["since_ms"]
    assert (sample(cluster[3], "held"), sample(cluster[3], "waiting")) == (1, 2)
    first.signal(signal.SIGKILL)
    holding(second)
    cluster[1].ok("step-down", "--lock", "m")
    finish(holding(third))
    for node in cluster:
        assert shown(node, 4) == [(1, "acquired"), (2, "died"), (3, "moved"), (None, "released")]
        assert history(node)["changes"] == history(cluster[1])["changes"]
        assert [sample(node, m) for m in ("held", "abandoned", "changes_total", "failures_total")] == [0, 1, 3, 1]
        assert len(lines(node)) == 4 and 'why="its raftctl was killed on n1"' in lines(node)[1]
    node = cluster[1]
    assert node.get("/v1/overview").obj["free_locks"][0]["abandoned"] and node.ok("locks")["locks"] == []
    wait_until(lambda: "the lock m was stopped on all hosts" in node.run("status", text=True).stdout, 40,
               "status lists it", poll_s=0.2)
    node.ok("health")
    assert run(node, "true")[0] == 0
    wait_until(lambda: sample(node, "abandoned") == 0, 10, "a plain release ends the alert")


def test_the_hosts_of_a_service(make_cluster):
    one, two, three = make_cluster(3, options=CALM).formed()
    why = 'exit status 1, "secret"'

    def shows(field, **expected):
        def row():
            rows = one.ok("locks")[field]
            return rows and {key: rows[0].get(key) for key in expected} == expected
        wait_until(row, 10, f"{field} has {expected}")

    for _ in range(2):  # an old and a new lease
        noted(three, "m", SERVICE, why, outside=True)
    out = {"member": 3, "state": "out", "place": None, "why": why}
    shows("free_locks", abandoned=True, since_ms=None, unready=[out])
    assert sample(one, "abandoned") == 1 and "secret" not in one.get("/v1/overview").text
    assert f"m: n3 is out: {why}\n" in one.run("locks", text=True).stderr

    noted(one, "m", SERVICE | STARTS)
    shows("locks", standbys=0, no_standby=True, starting=True)
    health = one.get("/health/lock/m")
    assert health.status == 200 and "but the holder is starting, fence " in health.text
    assert sample(one, "no_standby") == one.status()["no_standby_locks"] == 1

    noted(two, "m", SERVICE | DOUBTFUL)  # its check may pass only on a holder
    shows("locks", standbys=1, no_standby=None, unready=[{"member": 2, "state": "doubtful", "place": 1}, out])
    noted(three, "m", SERVICE | PROVEN)
    shows("locks", standbys=1, waiting=2, unready=[{"member": 2, "state": "unfit", "place": 1}])

    noted(one, "a", STUCK, why)
    shows("locks", stuck=True, why=why)
    assert sample(one, "stuck", "a") == 1 and "secret" not in one.get("/v1/overview").text
    assert one.get("/health/lock/a").status == 503 and one.run("holder", "a", text=True).stdout.endswith(", stuck\n")


def test_jobs_are_not_abandoned(node):
    assert run(node, "true", name="job")[0] == 0
    with subprocess.Popen(node.command("once", "nightly", "--every", "24h") + ["--", "sh", "-c", "echo; exec sleep 60"],
                          stdout=subprocess.PIPE) as once:
        assert once.stdout.readline()
        once.terminate()
    assert "after a stop" in history(node, "nightly")["changes"][-1]["reason"]
    for name in ("job", "nightly"):
        assert (sample(node, "held", name), sample(node, "abandoned", name)) == (0, 0)


def test_a_crash_a_stop_and_a_lost_file(node):
    first, second = contend(node, "m", "first"), contend(node, "m", "second")
    node.ok("remove-lease", "--force", first)
    before = history(node)["changes"]
    wait_until(lambda: (node.data / FILE).exists() and b"second" in (node.data / FILE).read_bytes(), 10,
               "the second change is saved")
    for end in (node.kill, node.stop):
        end()
        assert node.start().ok("holder", "m")["since_ms"] == before[1]["at_ms"]
        assert history(node)["changes"] == before
        assert len(lines(node)) == 2 and sample(node, "changes_total") == 0
    node.stop()
    (node.data / FILE).write_bytes(b"\1\0" * 500000)
    holder = node.start().ok("holder", "m")
    assert holder["lease"] == second and holder["since_bound"] and holder["since_ms"] >= before[1]["at_ms"]
    assert shown(node, 1) == [(None, "unseen")]


def test_a_power_cut(make_cluster):
    node = make_cluster(1).formed()[1]
    for value, ttl in (("holder", "5s"), ("standby", "7s")):
        as_contestant(node, "enter-lock", "m", node.ok("add-lease", "--ttl", ttl)["lease"], value=value)
    node.kill()
    contend(node.start(), "m", "next")
    wait_until(lambda: history(node)["changes"][-1]["value"] == "next", 60, "the old leases expire")
    changes = history(node)["changes"]
    assert changes[-1]["gap_ms"] is None and "gap_max_ms" not in changes[-1]
    assert [change["value"] for change in changes] == ["holder", None, "next"]
    assert [change.get("lost_ms", 0) for change in changes] == [0, None, 0], "the host was off for an unknown time"


def test_a_restored_cluster_knows_only_a_bound(node):
    contend(node, "m", "first")
    node.ok("backup", node.dir / "backup")
    node.stop()
    old = (node.data / FILE).read_bytes()
    node.data = node.dir / "restored"
    node.ok("restore", node.dir / "backup", "--data-dir", node.data)
    (node.data / FILE).write_bytes(old)
    holder = node.start().ok("holder", "m")
    assert holder["since_bound"] and holder["evicted"]
    node.ok("remove-lease", "--force", holder["lease"])
    assert shown(node, 2) == [(None, "unseen"), (None, "evicted")]


def test_a_snapshot(make_cluster):
    cluster = make_cluster(3, options=SHORT).formed()
    leader = cluster.leader()
    absent = cluster.others(leader)[0]
    first, _ = contend(leader, "m", "first"), contend(leader, "m", "second")
    cluster.settled()
    absent.stop()
    leader.ok("remove-lease", "--force", first)

    def write():
        leader.run("bench", "--clients", "128", "--duration", "100ms")
        return all(node.status()["first_index"] > 20 for node in cluster.others(absent))
    wait_until(write, 60, "the logs are cut")
    absent.start()
    assert shown(absent, 2) == [(None, "acquired"), (None, "unseen")] and installed(absent)
    assert history(absent)["changes"][1]["value"] == "second"


def test_odd_names_in_the_metrics(node):
    lease = node.ok("add-lease", "--ttl", "10m")["lease"]
    for name in (b'a"\\\n%\xc3\xa9', b"\xff"):
        subprocess.run([*node.command("put", "--lease", lease), name + b"/" + lease.encode(), "v"], check=True,
                       capture_output=True, timeout=60)
    assert sample(node, "held", r'a\"\\%0A%25é') == sample(node, "held", "%FF") == 1
    assert history(node, "%FF")["name_base64"] == node.ok("locks")["locks"][1]["name_base64"] == "/w=="
    assert history(node, "unknown")["changes"] == [] and node.get("/v1/history?lock=").status == 400
