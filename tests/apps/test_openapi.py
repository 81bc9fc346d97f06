"""/v1/openapi.json of both ports is valid OpenAPI, and says neither less nor more than real answers do."""
import contextlib
import hashlib
import pathlib
import struct
import subprocess

import jsonschema
import pytest
import yaml
from certs import Certs
from exec_jobs import Exec
from gateway import Client, b64
from harness import CALM, WITH_PARENT, new_network, wait_until
from maintenance import KEY
from openapi import Mismatch, Port
from proxy import behind_proxies
from shaped import can_make_namespaces
from viewing import (DOUBTFUL, FAILING, FOLLOWS_LEADER, PAUSABLE, PAUSED, PROVEN, SERVICE, STARTS, STUCK, TRIED,
                     as_contestant, noted)

SPECIFICATION = pathlib.Path("/usr/share/openapi-specification/schemas/v3.0/schema.yaml")
NDJSON = {"Accept": "application/x-ndjson"}
BINARY = b"\xff/a"
LARGEST = bytes(1 << 20)
WATCHERS = STREAMS = 2


@pytest.fixture(name="users")
def _users(tmp_path):
    path = tmp_path / "users"
    path.touch(0o600)
    path.write_text(f"root sha256:{hashlib.sha256(b'secret').hexdigest()}\n")
    return path


def test_the_documents(make_cluster, users):
    """A node serves them before it is in a cluster, and to a client without credentials."""
    node = make_cluster(1, founding=False, api=True, options={"api.users": users})[1].start()
    api, http = Port(node.api), Port(node.http)
    for port in (api, http):
        jsonschema.validate(port.document, yaml.safe_load(SPECIFICATION.read_text()))
        assert len(port.operations) == sum(map(len, port.document["paths"].values())), "each id is unique"
        assert port.ask("getOpenApi", headers={"User-Agent": "Mozilla/5.0", "Sec-Fetch-Site": "none"}) == port.document
        assert Client(port.address).call("/v1/openapi.json", method="HEAD").status == 200
        assert Client(port.address).call("/v1/openapi.json").status == 405
    assert api.document["paths"].keys() & http.document["paths"].keys() == {"/v1/openapi.json"}
    status = http.ask("getStatus")
    for wrong in ({**status, "new": 1}, {**status, "term": None}, {**status, "term": "1"}, {**status, "node": {}}):
        with pytest.raises(Mismatch):
            http.check({"$ref": "#/components/schemas/Status"}, wrong, "status")


def least(operation):
    """The parameters without which a request is invalid."""
    values = {"key": "k", "name": "n", "id": "7", "lease": "7", "ttl": "1h"}
    return {p["name"]: values[p["name"]] for p in operation["parameters"]
            if p.get("required") or p["name"] == "key"}


def calls(api):
    return {name: operation for name, (_, _, operation) in api.operations.items() if "security" not in operation}


def refusals_of_each_call(api):
    for name, operation in calls(api).items():
        given = least(operation)
        api.ask(name, 400, **given, misspelt=1)
        api.ask(name, 401, headers={"Authorization": "Bearer wrong"}, **given)
        api.ask(name, 403, headers={"Origin": "null"}, **given)
        for p in operation["parameters"]:
            if p.get("required") and p["in"] == "query":
                api.ask(name, 400, **{other: given[other] for other in given if other != p["name"]})
            if p["name"] in ("key", "name", "prefix"):
                api.ask(name, 413, **{p["name"]: "k" * 4097, **{k: given[k] for k in given.keys() & {"lease"}}})
            if p["name"] == "id":
                api.ask(name, 404, id="7")


def keys_and_leases(api, node):
    streams = [api.ask("watchKeys", headers=headers, prefix="") for headers in (NDJSON, {})]
    assert next(streams[0])["event"] == "hb"
    lease = api.ask("grantLease", ttl="1h")["lease"]
    put = api.ask("putKey", body=BINARY, key=BINARY, lease=lease, if_revision=0)
    api.ask("putKey", body=b"text", key="/a/b", ttl="1h", fence=put["term"], headers={"If-None-Match": "*"})
    api.ask("putKey", body=b"text", key="/a/b")
    assert api.ask("getKey", key="/a/b", raw=True, stale=True) == b"text"
    assert api.ask("getKey", key="/a/b", raw=False)["key"] == "/a/b"
    api.ask("putKey", key=BINARY + b"2")
    for given in ({}, {"limit": 1, "keys_only": True}, {"prefix": b"\xff", "limit": 1, "stale": True}):
        api.ask("listKeys", **given)
    api.ask("putKey", key="/a/c", lease=lease)
    assert api.ask("listKeys", limit=1, **{"from": "/a"})["next"] == "/a/c"
    api.ask("listLeases", after="1")
    for name in ("getLease", "renewLease", "revokeLease"):
        api.ask(name, id=lease)
    api.ask("getKey", 404, key="none")
    api.ask("putKey", 404, key="k", lease=lease)
    for name in ("putKey", "deleteKey"):
        api.ask(name, 409, key="k", if_revision=9)
        api.ask(name, 409, key="k", lock="none", fence=1)
        for header in ({"If-Match": '"999"'}, {"If-None-Match": "*"}):
            api.ask(name, 412, key="/a/b", headers=header)
    last = api.ask("deleteKey", key="/a/b")["revision"]
    for stream in streams:
        assert any(line["event"] == "delete" and line["revision"] == last for line in stream)
    for name, given in (("watchKeys", {"key": "k"}), ("getLock", {"name": "n", "watch": True})):
        api.ask(name, 429, **given)
    with contextlib.ExitStack() as stack:  # waiting for a lock has room of its own
        blocker = stack.enter_context(Client(node.api, api.headers))
        blocker.ok("kv/put", {"key": b64("n/other")})
        for _ in range(STREAMS):
            stack.enter_context(Client(node.api, api.headers)).send("lock/lock", {"name": b64("n")})
        wait_until(lambda: len(node.ok("list", "n/")["kvs"]) == STREAMS + 1, 30, "they wait")
        api.ask("acquireLock", 429, name="n")
    wait_until(lambda: len(node.ok("list", "n/")["kvs"]) == 1, 30, "they have left")
    node.ok("del", "n/other")
    end_streams(api, node)
    api.ask("watchKeys", 410, key="k", headers={"Last-Event-ID": "999"})
    Client(node.api, api.headers).ok("kv/compaction", {"revision": last})
    api.ask("watchKeys", 410, key="k", after=1)
    api.ask("listKeys", revision=last)
    api.ask("listKeys", 410, revision=1)


def end_streams(api, node):
    api.close()
    wait_until(lambda: "\nraftd_api_streams 0\n" in node.get("/metrics").text, 10, "the streams have ended")


def locks(api, http, node):
    for headers in (NDJSON, {}):
        stream = api.ask("getLock", headers=headers, name=BINARY, watch=True)
        assert next(stream)["lease"] is None
        won = api.ask("acquireLock", body=BINARY * 50, name=BINARY, ttl="1h")
        assert any(line.get("lease") == won["lease"] for line in stream)
        end_streams(api, node)
        api.ask("acquireLock", 409, name=BINARY, wait="1ms")
        api.ask("evictHolder", 409, name=BINARY, fence=1)
        api.ask("evictHolder", name=BINARY)
        api.ask("renewLease", 404, id=won["lease"])
        api.ask("getLock", name=BINARY)
        http.ask("getOverview")
        api.ask("revokeLease", id=won["lease"])
    http.ask("getHistory", lock=BINARY)
    for name in ("getLock", "evictHolder"):
        api.ask(name, 404, name="none")
    api.ask("acquireLock", 404, name="n", lease="7")
    lease = api.ask("grantLease", ttl="1h")["lease"]
    for _ in range(65):  # it flaps, and its history is cut
        api.ask("acquireLock", name="a/b", lease=lease)
        api.ask("releaseLock", name="a/b", lease=lease)
    api.ask("acquireLock", name="a/b", lease=lease)
    http.ask("getHistory", lock="a/b")
    http.ask("checkLock", name="a/b")
    assert api.ask("deleteKey", key=f"a/b/{lease}", force=True)["released"] == "a/b"
    api.ask("acquireLock", name="a/b", lease=lease)
    api.ask("putKey", 409, key=f"a/b/{lease}", force=False)
    api.ask("releaseLock", name="a/b", lease=lease, force=True)
    api.ask("acquireLock", name="kept", lease=lease)
    api.ask("acquireLock", name="expired", ttl="1h", wait="1m")
    assert "gap_max_ms" in http.ask("getHistory", lock="expired")["changes"][-1]


@contextlib.contextmanager
def contestant(node, *words):
    with subprocess.Popen([*WITH_PARENT, *node.command("lock", "moved", "--ttl", "1h", *words)],
                          stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.kill()


def a_move(api, http, node, tmp_path):
    def until(field, value):
        wait_until(lambda: any(lock["name"] == "moved" and lock.get(field) == value
                               for lock in http.ask("getOverview")["locks"]), 30, f"{field} is {value}")
        api.ask("getLock", name="moved")

    runs, may_end = tmp_path / "runs", tmp_path / "may-end"
    script = f"trap '' TERM; touch {runs}; until test -e {may_end}; do sleep 0.02; done"
    with contestant(node, "--grace", "30s", "--", "sh", "-c", script):
        wait_until(runs.exists, 30, "the holder runs")
        runs.unlink()
        with contestant(node, "--check", "false", "--check-start", "1h", "--", "sh", "-c", f"touch {runs}; sleep 1d"):
            until("waiting", 1)
            node.ok("step-down", "--lock", "moved", "--no-wait")
            until("stopping", True)
            may_end.touch()
            until("starting", True)
            wait_until(runs.exists, 30, "the successor has a guardian, which frees the lock after the kill")
    with contestant(node, "--grace", "0s", "--", "sh", "-c", f"trap '' TERM; touch {may_end}.not; sleep 1d"):
        wait_until(may_end.with_suffix(".not").exists, 30, "a holder ignores SIGTERM")
        with contestant(node, "--", "true"):
            until("waiting", 1)
            assert node.ok("step-down", "--lock", "moved", "--no-wait")
            wait_until(lambda: any(change.get("killed") for change in http.ask("getHistory", lock="moved")["changes"]),
                       30, "the history has the kill")
            # A successor that is killed before it has a guardian keeps the lock for its TTL.
            wait_until(lambda: node.ctl("holder", "moved").code, 30, "the successor has released the lock")


def failed_holders(http, node):
    """Each kind of value in a cause. The numbers are those of enum cause_code."""
    for code, unit, result in [(4, b"", b""), (5, b"", b""), (9, b"", b""), (11, b"a.service", b"exit-code")]:
        texts = b"".join(bytes([len(text)]) + text for text in (unit, result, b"", b""))
        as_contestant(node, "remove-lease", "failed", noted(node, "failed", SERVICE), reason=1,
                      facts=struct.pack("<BBIIBI", 5, 2, 0, 0, code, 2) + texts)
    assert sum("failure" in change for change in http.ask("getHistory", lock="failed")["changes"]) == 4
    wait_until(lambda: any("cause" in problem for problem in http.ask("getHistory")["past_problems"]), 40,
               "the history has the outage", poll_s=0.5)
    assert node.run("forget", "failed").returncode == 0


def a_service(api, http, node):
    noted(node, "service", SERVICE | STUCK, "it does not stop", units="a.service")
    noted(node, "service", SERVICE | DOUBTFUL | PROVEN, "its check fails")
    with Exec(node, options=("--attach", "echo elsewhere; : $1"), lock="service"):
        wait_until(lambda: any("differing" in lock for lock in http.ask("getOverview")["locks"]), 30, "it differs")
    noted(node, "service", SERVICE | STUCK, "it does not stop", outside=True)
    with Exec(node, "sleep", "1d", lock="liked"):
        wait_until(lambda: node.ctl("holder", "liked").code == 0, 30, "the lock has a holder")
        with Exec(node, "true", options=("--prefer", str(node.id)), lock="liked"):
            wait_until(lambda: any("preferred" in lock for lock in http.ask("getOverview")["locks"]), 30, "it waits")
    noted(node, "out", SERVICE, outside=True, units="a.service")
    wait_until(lambda: any(lock.get("all_out") for lock in http.ask("getOverview")["free_locks"]), 30, "it is out")
    assert api.ask("getLock", name="service")["stuck"]
    noted(node, "failing", STARTS | TRIED | FAILING | FOLLOWS_LEADER, "its check fails")
    wait_until(lambda: api.ask("getLock", name="failing").get("failing"), 30, "it is the last resort")
    runs, may_end = node.dir / "runs", node.dir / "may-end"
    script = f"trap '' TERM; touch {runs}; until test -e {may_end}; do sleep 0.02; done"
    with contestant(node, "--grace", "30s", "--", "sh", "-c", script):
        wait_until(runs.exists, 30, "the holder runs")
        node.ok("pause", "moved")
        assert api.ask("getLock", name="moved")["paused"]["member"] == node.id
        assert any("paused" in lock for lock in http.ask("getOverview")["locks"])
        node.ctl("pause", "moved", "--stop", timeout="300ms")
        wait_until(lambda: "last" in api.ask("getLock", name="moved")["paused"], 30, "the holder has to stop")
        may_end.touch()
        node.ok("pause", "moved", "--stop")
    assert any("paused" in lock for lock in http.ask("getOverview")["free_locks"])
    assert http.ask("getHistory", lock="moved")["paused"]["member"] is None
    node.ok("resume", "moved")


def a_paused_service_that_is_down(api, http, node):
    lease = noted(node, "down", PAUSABLE | PAUSED, "a.service has stopped")
    node.ok("pause", "down")
    assert api.ask("getLock", name="down")["down"] and http.ask("getHistory", lock="down")["down"]
    assert any("down" in lock for lock in http.ask("getOverview")["locks"])
    api.ask("revokeLease", 409, id=lease)
    api.ask("releaseLock", 409, name="down", lease=lease)
    api.ask("revokeLease", id=lease, force=True)
    assert any("down" in lock for lock in http.ask("getOverview")["free_locks"])


def a_full_quota(api):
    api.ask("putKey", body=LARGEST, key="large")
    api.ask("putKey", 507, body=LARGEST, key="larger")
    api.ask("acquireLock", 507, body=LARGEST, name="larger")


def views(http):
    for name in ("getIndex", "checkLive", "checkReady", "checkLeader", "checkLeaderAlias", "checkPrimary", "getOpenApi",
                 "getStatus", "getMembers", "getOverview", "getHistory", "getMetrics"):
        http.ask(name)
    http.ask("getIndex", headers={"Accept": "text/html"})
    assert http.ask("checkReady", verbose=False) == b"ok\n" != http.ask("checkReady", verbose=True)
    etag = http.ask("getLeader")["etag"]
    http.ask("getLeader", 304, after=etag, wait="1ms")
    http.ask("getLeader", 304, headers={"If-None-Match": f'"{etag}"'})
    http.ask("getLeader", 400, wait="1")
    http.ask("getHistory", 400, lock="")
    http.ask("checkLock", 400, name="")
    for headers in (NDJSON, {}):
        assert "etag" in next(stream := http.ask("watchLeader", headers=headers, overview=False))
        assert "counts" in next(http.ask("watchLeader", headers=headers, overview=True))
        assert not headers or {"event": "hb"} in stream
    http.ask("watchLeader", 503)
    http.ask("getLeader", 503, after="*", wait="1s")
    http.close()


def a_node_without_a_cluster(api, http):
    for name, operation in calls(api).items():
        api.ask(name, 503, **least(operation))
    for name, (_, _, operation) in http.operations.items():
        if name.startswith("check") and name != "checkLive" or name == "getLeader":
            http.ask(name, 503, **least(operation))
    for name in ("getStatus", "getMembers", "getOverview", "getHistory"):
        http.ask(name)
    http.ask("getHistory", 403, lock="n")
    http.ask("watchLeader", 400, application=True, name="a b")
    http.ask("watchLeader", 403, headers={"Origin": "null"}, application=True, name="a")


def a_link_that_has_just_gone_down(http, cluster):
    proxies = behind_proxies(cluster)
    try:
        leader = cluster.formed().leader()
        first, second = cluster.others(leader)
        wait_until(lambda: leader.run("health").returncode == 0, 30, "the cluster is healthy")
        proxies[second.id].cut(first.id)
        http.address = leader.http
        wait_until(lambda: http.ask("getStatus")["health"].get("unsettled"), 30, "the leader knows of the link")
    finally:
        for proxy in proxies.values():
            proxy.close()


def an_application_that_has_failed(http, cluster):
    leader = cluster.formed().leader()
    http.address = leader.http
    with Exec(leader, "sleep", "1d", options=["--check", "false", "--check-start", "1h", "--name", "mail"]):
        wait_until(lambda: http.ask("getStatus")["health"].get("service_starting"), 30, "the service starts")
    leader.run("exec", "--name", "mail", "--", "false")
    http.ask("getStatus")
    with Exec(leader, "sleep", "1d", options=["--name", "mail"]) as job:
        wait_until(lambda: "proving_ms" in http.ask("getStatus")["health"], 30, "the new copy has to last")
        with Exec(cluster.others(leader)[0], "sleep", "1d", options=["--name", "mail", "--label", "v1"]):
            wait_until(lambda: http.ask("getStatus")["applications"][0]["waits_on"], 30, "a standby waits")
            wait_until(lambda: http.ask("getStatus")["applications"][0]["record"]["standby_labels"], 30, "its label")
            job.process.kill()
            wait_until(lambda: http.ask("getHistory")["changes"][-1]["application"], 30, "it moves")


def a_node_that_has_just_started(http, cluster):
    first, second = cluster.formed()
    first.stop()
    second.pause()
    http.address = first.start().http
    assert http.ask("getStatus")["health"]["starting"]


def a_swap(http, cluster):
    leader = cluster.formed().leader()
    voter = cluster.others(leader)[0]
    leader.ok("add-server", cluster.add_node().address, "--learner", timeout="30s")
    voter.kill()
    http.address = leader.http
    wait_until(lambda: any("replaced_by" in each for each in http.ask("getStatus")["members"]), 60, "the spare votes")


def a_sidecar_on_another_host(http, make_cluster):
    if not can_make_namespaces():
        return
    with new_network():
        subprocess.run(["ip", "address", "add", "192.0.2.1/32", "dev", "lo"], check=True)
        http.address = "192.0.2.1:7480"
        make_cluster(1, options={"http.listen": http.address}).formed()
        http.ask("watchLeader", 403, application=True)


def test_answers_have_what_the_documents_say(make_cluster, users, tmp_path):
    cluster = make_cluster(1, api=True, options={
        "api.users": users, "api.max_streams": STREAMS, "api.lease_cgroup": "none.slice/none.service",
        "http.max_watchers": WATCHERS, "storage.state_max_bytes": "2M", "node.uri": "http://example.org"})
    node, other = cluster[1], cluster.add_node(start=False)
    node.options["http.show_locks"], other.options["http.show_locks"] = "yes", "no"
    Certs(tmp_path / "certs", ids="1,2").use(cluster)
    other.start()
    api, http = Port(other.api), Port(other.http)
    api.headers = {"Authorization": "Basic " + b64("root:secret")}
    a_node_without_a_cluster(api, http)

    node.start()
    wait_until(lambda: node.status()["is_leader"], 30, "it leads")
    node.ok("add-server", other.id, other.address, "--learner")
    wait_until(lambda: other.get("/replica").status == 200, 30, "it follows")
    for name in ("checkFollower", "checkReplica", "getStatus", "getLeader"):
        http.ask(name)

    api.address, http.address = node.api, node.http
    token = Client(node.api).ok("auth/authenticate", {"name": "root", "password": "secret"})["token"]
    api.headers = {"Authorization": f"Bearer {token}"}
    api.ask("acquireLock", name="expired", ttl="1s")
    api.ask("getOpenApi")
    refusals_of_each_call(api)
    keys_and_leases(api, node)
    a_move(api, http, node, tmp_path)
    locks(api, http, node)
    node.run("once", "\udcff", "--every", "1h", "--value", "\udcff", "--", "false")
    node.run("once", "job", "--every", "1h", "--", "true")
    failed_holders(http, node)
    a_service(api, http, node)
    a_paused_service_that_is_down(api, http, node)
    views(http)
    node.ok("put", KEY, f"member=1 store={node.status()['node']['store_id']} since_ms=1")
    http.ask("getStatus")
    a_full_quota(api)

    node.stop()
    (node.data / "log/locks").unlink()
    node.options["storage.state_max_bytes"] = "512K"  # so far below the state that no reserve is left
    node.start()
    assert api.ask("getLock", name="kept")["since_bound"]
    api.ask("grantLease", 507, ttl="1h")
    other.options["node.name"] = "n1"
    other.restart()
    wait_until(lambda: api.ask("getLock", name="kept").get("has_namesake"), 30, "two members have one name")
    http.ask("getOverview")
    node.ok("remove-server", other.id, timeout="30s")
    assert http.ask("getOverview")["former_names"] == http.ask("getHistory", lock="kept")["former_names"] == {"2": "n1"}
    a_link_that_has_just_gone_down(http, make_cluster(3, options=CALM))
    a_node_that_has_just_started(http, make_cluster(2, options=CALM))
    an_application_that_has_failed(http, make_cluster(3, options=CALM))
    a_swap(http, make_cluster(3, options={**CALM, "cluster.replace_voter_after": "1s"}))
    a_sidecar_on_another_host(http, make_cluster)
    assert (api.unseen(), http.unseen()) == (set(), set())
