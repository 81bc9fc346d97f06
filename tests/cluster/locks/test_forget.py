"""`raftctl forget`. tests/unit/core/node/test_lock_history.c has the rules of the history."""
import pytest
from admin_socket import ask_together
from harness import CALM, wait_until
from viewing import SERVICE, contend, noted
from views import SHORT


def shows(node, name="m"):
    return [f'lock="{name}"' in node.get("/metrics").text,
            any(row["name"] == name for row in node.get("/v1/overview").obj["free_locks"]),
            bool(node.get(f"/v1/history?lock={name}").obj["changes"])]


def use(node):
    """Returns the fence."""
    lease = contend(node, "m", "v")
    fence = node.ok("holder", "m")["fence"]
    node.ok("remove-lease", "--force", lease)
    return fence


@pytest.mark.smoke
@pytest.mark.parametrize("missed", [0, 300])
def test_all_members_forget_also_one_that_was_down(make_cluster, missed):
    cluster = make_cluster(3, options={**CALM, **SHORT}).formed()
    node, away = cluster.others(cluster.leader())
    fence = use(node)
    cluster.settled()
    assert all(all(shows(member)) for member in cluster)
    away.stop()
    assert node.run("forget", "m", text=True).stdout == "the lock m is forgotten\n"
    assert not any(shows(node)) and node.run("forget", "m").returncode == 7
    assert not any(code for code, _, _ in ask_together(node.sock, [("put", {"key": "k", "value": "v"})] * missed))
    away.start()
    cluster.settled()
    node.kill()
    node.start()
    cluster.settled()
    wait_until(lambda: not any(any(shows(member)) for member in cluster), 10, "no member shows the lock")
    assert use(away) > fence and all(shows(away))


def test_a_lock_that_is_wanted_stays(node):
    assert node.run("forget", "m").returncode == 7
    for outside, why in ((False, "a holder on n1"), (True, "outside its queue on n1")):
        lease = noted(node, "m", SERVICE, "no disk" if outside else "", outside=outside)
        if outside:
            wait_until(lambda: node.ok("locks")["free_locks"][0].get("unready"), 10, "the note is written")
        assert why in node.run("forget", "m", text=True).stderr
        assert node.ctl("forget", "m").error == "conflict" and all(shows(node)[::2])
        node.ok("remove-lease", "--force", lease)
    assert node.ok("forget", "m") == {"name": "m"}


def test_the_record_of_a_job_goes_too_and_keys_stay(node):
    node.ok("put", "job/data", "v")
    assert node.run("once", "job", "--every", "24h", "--", "false", text=True).returncode == 1
    assert node.ok("forget", "job") == {"name": "job", "had_run": True}
    assert node.run("once", "job").returncode == 7 and '"job"' not in node.get("/metrics").text
    assert [kv["key"] for kv in node.ok("list")["kvs"]] == ["job/data"]
