"""Debian's etcdctl, and the two examples of docs/etcd.md that take a lock."""
import contextlib
import json
import os
import re
import select
import subprocess
import sys

import cgroups
import etcd
import go
import pytest
from api_users import line as user_line
from certs import Certs
from harness import CALM, RAFTCTL, ROOT, SLOWDOWN, WITH_PARENT, wait_until
from key_watches import has_watches

ENV = {**os.environ, "ETCDCTL_API": "3", "no_proxy": "*"}
PATIENCE_S = 60 * SLOWDOWN


def command(endpoints, *words):
    return ["etcdctl", f"--endpoints={endpoints}", f"--dial-timeout={PATIENCE_S}s", f"--command-timeout={PATIENCE_S}s",
            *map(str, words)]


def run(endpoints, *words, stdin=""):
    return subprocess.run(command(endpoints, *words), input=stdin, capture_output=True, text=True, env=ENV,
                          timeout=2 * PATIENCE_S, check=False)


def etcdctl(endpoints, *words, stdin=""):
    """The lines of a command that has to succeed. `endpoint health` of 3.4 prints them as errors."""
    done = run(endpoints, *words, stdin=stdin)
    assert done.returncode == 0, done
    return (done.stdout or done.stderr).splitlines()


def refusal(endpoints, *words):
    done = run(endpoints, *words)
    assert done.returncode != 0, done
    return done.stderr


def as_json(endpoints, *words):
    return json.loads("".join(etcdctl(endpoints, "--write-out=json", *words)))


@pytest.fixture(name="start")
def _start():
    with contextlib.ExitStack() as stack:
        def start(words):
            process = stack.enter_context(subprocess.Popen([*WITH_PARENT, *map(str, words)], stdin=subprocess.PIPE,
                                                           stdout=subprocess.PIPE, env=ENV, bufsize=0))
            stack.callback(process.kill)
            return process
        yield start


def has_output(process, seconds):
    return bool(select.select([process.stdout], [], [], seconds)[0])


def lines(process, count):
    def line():
        assert has_output(process, PATIENCE_S), f"{process.args} prints nothing"
        return process.stdout.readline().decode().rstrip("\n")
    return [line() for _ in range(count)]


def until_waiting(node, name, process):
    """The process is the second in the line, and has not taken the lock."""
    wait_until(lambda: len(node.ok("list", f"{name}/")["kvs"]) == 2, 30, "the second client is in the line")
    assert not has_output(process, 0.2)


def test_keys(api_node):
    api = api_node.api
    assert etcdctl(api, "put", "app/a", "1") == ["OK"]
    first = api_node.ok("get", "app/a")["mod_revision"]
    api_node.ok("put", "app/b", "2")
    assert etcdctl(api, "put", "--prev-kv", "app/a", "3") == ["OK", "app/a", "1"]
    assert etcdctl(api, "get", "--prefix", "app/") == ["app/a", "3", "app/b", "2"]
    assert etcdctl(api, "get", "--prefix", "--order=DESCEND", "--limit=1", "--consistency=s", "app/") == ["app/b", "2"]
    assert etcdctl(api, "get", f"--rev={first}", "app/a") == ["app/a", "1"]
    assert "future revision" in refusal(api, "get", f"--rev={first + 100}", "app/a")

    txn = 'value("app/a") = "3"\n\nput app/a 4\n\nget app/a\n\n'
    assert etcdctl(api, "txn", stdin=txn) == ["SUCCESS", "", "OK"]
    assert etcdctl(api, "txn", stdin=txn) == ["FAILURE", "", "app/a", "4"]
    assert etcdctl(api, "del", "--prefix", "app/") == ["2"]
    assert etcdctl(api, "get", "app/a") == []

    assert etcdctl(api, "compaction", first + 1) == [f"compacted revision {first + 1}"]
    assert "has been compacted" in refusal(api, "get", f"--rev={first}", "app/a")
    assert "has been compacted" in refusal(api, "watch", f"--rev={first}", "app/a")


def test_watch(api_node, start):
    api_node.ok("put", "app/a", "1")
    revision = api_node.ok("get", "app/a")["mod_revision"]
    watch = start(command(api_node.api, "watch", "--prefix", "--prev-kv", f"--rev={revision}", "app/"))
    assert lines(watch, 3) == ["PUT", "app/a", "1"]
    api_node.ok("put", "other", "v")
    api_node.ok("del", "app/a")
    assert lines(watch, 5) == ["DELETE", "app/a", "1", "app/a", ""]


@pytest.mark.parametrize("end", ["kill", "stop"])
@pytest.mark.parametrize("last, event", [("put svc/me 2", ["PUT", "svc/me", "2"]),
                                         ("del svc/old", ["DELETE", "svc/old", "1", "svc/old", ""])],
                         ids=["put", "del"])
def test_a_watch_without_events_resumes(make_cluster, start, end, last, event):
    """Go resumes at the revision at which the watch began. So it gets the event of that revision, as from etcd."""
    node = make_cluster(1, api=True, options={**CALM, "storage.history_bytes": "4K"}).formed()[1]
    etcdctl(node.api, "put", "svc/old", "1")
    etcdctl(node.api, *last.split())
    watch = start(command(node.api, "watch", "--prefix", "--prev-kv", "svc/"))
    has_watches(node, 1)
    for _ in range(5):
        etcdctl(node.api, "put", "other", "v" * 1500)
    node.ok("backup", node.dir / "backup")  # it waits for a checkpoint
    getattr(node, end)()
    node.start()
    node.ok("put", "svc/next", "3")
    assert lines(watch, len(event) + 3) == [*event, "PUT", "svc/next", "3"]


@pytest.mark.parametrize("later_writes", [0, 2])
def test_a_transaction_has_the_same_events_after_a_crash(api_node, start, later_writes):
    revision = [api_node.ok("put", key, "1") for key in "abc"][-1]["revision"] + 1
    etcdctl(api_node.api, "txn", stdin="\nput c 2\nput a 2\ndel b\n\n\n")
    for _ in range(later_writes):
        api_node.ok("put", "other", "v")
    api_node.ok("backup", api_node.dir / "backup")  # it waits for a checkpoint
    api_node.kill()
    api_node.start()
    watch = start(command(api_node.api, "watch", "--prev-kv", f"--rev={revision}", "a", "d"))
    for event in (["PUT", "c", "1", "c", "2"], ["PUT", "a", "1", "a", "2"], ["DELETE", "b", "1", "b", ""]):
        assert lines(watch, 5) == event


def test_leases(api_node, start):
    api = api_node.api
    lease = re.fullmatch(r"lease (\w+) granted with TTL\(600s\)", etcdctl(api, "lease", "grant", 600)[0])[1]
    etcdctl(api, "put", f"--lease={lease}", "k", "v")
    assert int(api_node.ok("get", "k")["lease"], 16) == int(lease, 16)
    assert etcdctl(api, "lease", "list") == ["found 1 leases", lease]
    assert etcdctl(api, "lease", "timetolive", "--keys", lease)[0].endswith("attached keys([k])")
    renewed = [f"lease {lease} keepalived with TTL(600)"]
    assert etcdctl(api, "lease", "keep-alive", "--once", lease) == renewed
    assert lines(start(command(api, "lease", "keep-alive", lease)), 1) == renewed
    assert etcdctl(api, "lease", "revoke", lease) == [f"lease {lease} revoked"]
    assert etcdctl(api, "get", "k") == []
    assert etcdctl(api, "lease", "timetolive", lease) == [f"lease {lease} already expired"]
    assert etcdctl(api, "lease", "keep-alive", lease) == [f"lease {lease} expired or revoked."]
    assert "requested lease not found" in refusal(api, "lease", "revoke", lease)


def test_its_lock_and_that_of_raftctl_exclude_each_other(api_node, start):
    def by_etcdctl():
        return start(command(api_node.api, "lock", "mail"))

    first = by_etcdctl()
    assert lines(first, 1) == ["mail/" + api_node.ok("holder", "mail")["lease"]]
    second = start(api_node.command("lock", "mail", "--", "sh", "-c", "echo runs; read line", as_json=False))
    until_waiting(api_node, "mail", second)
    first.terminate()
    assert lines(second, 1) == ["runs"]
    third = by_etcdctl()
    until_waiting(api_node, "mail", third)
    second.stdin.close()
    assert lines(third, 1) == ["mail/" + api_node.ok("holder", "mail")["lease"]]
    changes = api_node.ok("history", "--lock", "mail")["changes"]
    assert [(c["member"], c["cause"]) for c in changes] == [(1, "acquired"), (1, "released"), (1, "died")]


def test_elect(api_node, start):
    first = start(command(api_node.api, "elect", "mail", "a:8025"))
    elected = lines(first, 2)
    observer = start(command(api_node.api, "elect", "--listen", "mail"))
    assert lines(observer, 2) == elected
    assert elected[1] == api_node.ok("holder", "mail")["value"] == "a:8025"
    second = start(command(api_node.api, "elect", "mail", "b:8025"))
    until_waiting(api_node, "mail", second)
    first.terminate()
    elected = lines(second, 2)
    assert lines(observer, 2) == elected
    assert elected[1] == api_node.ok("holder", "mail")["value"] == "b:8025"


def test_members_and_move_leader(make_cluster):
    cluster = make_cluster(3, api=True, options={"raft.election_timeout": "2s"}).formed()
    leader = cluster.leader()
    target = cluster.others(leader)[0]
    urls = [f"http://{node.api}" for node in cluster]
    wait_until(lambda: "".join(etcdctl(target.api, "member", "list")).count(", started, ") == 3
               and all(each.get("clientURLs") for each in as_json(target.api, "member", "list")["members"]), 30,
               "each member has announced its URL")
    members = {each["name"]: each for each in as_json(target.api, "member", "list")["members"]}
    assert [members[f"n{node.id}"]["clientURLs"] for node in cluster] == [[url] for url in urls]

    health = etcdctl(target.api, "endpoint", "health", "--cluster")
    assert sorted(line.partition(": ")[0] for line in health) == sorted(f"{url} is healthy" for url in urls)
    rows = [line.split(", ") for line in etcdctl(target.api, "endpoint", "status", "--cluster")]
    assert {row[0]: (row[2], row[4]) for row in rows} == {
        f"http://{node.api}": ("3.6.0", str(node is leader).lower()) for node in cluster}

    moved = etcdctl(",".join(urls), "move-leader", f"{members[f'n{target.id}']['ID']:x}")
    assert moved[0].startswith("Leadership transferred")
    assert cluster.leader() is target


def test_what_is_left_out_names_the_command_of_raftctl(api_node, tmp_path):
    for words, instead in {
        "member add n2 --peer-urls=http://127.0.0.1:1": "add-server",
        "member remove 1": "remove-server",
        "member promote 1": "promote",
        "member update 1 --peer-urls=http://127.0.0.1:1": "set-address",
        f"snapshot save {tmp_path}/snapshot": "backup",
        "endpoint hashkv": "status",
        "user add app:secret": "new-user",
        "role list": "new-user",
        "auth enable": "new-user",
    }.items():
        assert f"raftctl {instead}" in refusal(api_node.api, *words.split()), words
    assert etcdctl(api_node.api, "alarm", "list") == []
    assert etcdctl(api_node.api, "defrag")[0].startswith("Finished defragmenting")


def test_users(make_cluster, tmp_path, start):
    users = tmp_path / "users"
    users.touch(0o600)
    users.write_text(user_line("root") + user_line("app", "app/"))
    api = make_cluster(1, api=True, options={**CALM, "api.users": users}).formed()[1].api
    app = "--user=app:secret"
    assert "user name is empty" in refusal(api, "get", "app/k")
    assert "authentication failed" in refusal(api, "--user=app:wrong", "get", "app/k")
    assert etcdctl(api, "--user=root:secret", "put", "other", "v") == etcdctl(api, app, "put", "app/k", "v") == ["OK"]
    assert lines(start(command(api, app, "watch", "--rev=1", "app/k")), 3) == ["PUT", "app/k", "v"]
    assert etcdctl(api, app, "lock", "app/mail", "echo", "runs") == ["runs"]
    for words in ("get other", "put other v", "watch other", "lock mail", "move-leader 1"):
        assert "permission denied" in refusal(api, app, *words.split()), words
    assert "is healthy" in etcdctl(api, app, "endpoint", "health")[-1]


@pytest.mark.parametrize("with_client_ca", [False, True], ids=["server", "both"])
def test_tls(make_cluster, tmp_path, with_client_ca):
    members, clients = Certs(tmp_path / "members", ids="1"), Certs(tmp_path / "clients", "apps", ids="1")
    cluster = make_cluster(1, api=True, options={**CALM, **members.options(1), "api.https": "yes"})
    members.make("1", "--host", cluster.address)
    if with_client_ca:
        cluster.options["api.client_ca"] = clients.path("ca.crt")
    node = cluster.formed()[1]
    url, trust = f"https://{node.api}", f"--cacert={members.path('ca.crt')}"

    def showing(certs):
        return [f"--cert={certs.path('1.crt')}", f"--key={certs.path('1.key')}"]

    for shown in ([], showing(members)) if with_client_ca else ():
        refusal(url, trust, *shown, "--command-timeout=500ms", "put", "k", "refused")
    options = [trust, *(showing(clients) if with_client_ca else [])]
    value = "v" * 1_000_000
    assert etcdctl(url, *options, "put", "k", stdin=value) == ["OK"]
    assert etcdctl(url, *options, "get", "k") == ["k", value]
    assert node.ok("get", "k")["version"] == 1


def test_unix_socket(make_cluster):
    cluster = make_cluster(1, options=CALM)
    path = cluster[1].dir / "api.sock"
    cluster.options = {**CALM, "api.listen": f"unix:{path}"}
    cluster.formed()
    assert etcdctl(f"unix://{path}", "put", "k", "v") == ["OK"]
    assert etcdctl(f"unix://{path}", "lock", "mail", "echo", "runs") == ["runs"]


def test_lease_cgroup(make_cluster, start):
    """The TTL of the lock is longer than the test waits."""
    if reason := cgroups.why_unavailable():
        pytest.skip(reason)
    with cgroups.Group() as group:
        node = make_cluster(1, api=True, options={**CALM, "api.lease_cgroup": group.path}).formed()[1]
        lock = command(node.api, "lock", "--ttl=3600", "mail")
        lines(start(group.command(*lock)), 1)
        second = start(lock)
        until_waiting(node, "mail", second)
        group.kill()
        assert lines(second, 1) == ["mail/" + node.ok("holder", "mail")["lease"]]


# ---- The examples ----

def test_keys_move_from_etcd(single):
    """By the commands of docs/migrating.md."""
    page = (ROOT / "docs/migrating.md").read_text()
    block, = re.findall(r"^```sh\n(etcdctl [^`]*raftctl import.*?)^```$", page, re.M | re.S)
    with etcd.Cluster(1) as old:
        api = old[1].start().api
        etcdctl(api, "put", "empty", "")
        subprocess.run([*command(api, "put"), b"binary\xff"], input=b"\0\xff\n", env=ENV, check=True,
                       timeout=PATIENCE_S)
        lease = etcdctl(api, "lease", "grant", 600)[0].split()[1]
        etcdctl(api, "put", "leader", "a", "--lease", lease)
        for option in ("--keys-only", "--limit=1"):
            part, = etcdctl(api, "get", "--prefix", "", "-w", "json", option)
            assert option.split("=")[0] in single[1].ctl("import", stdin=part.encode()).message
        script = block.replace("old.example:2379", api).replace("raftctl", f"{RAFTCTL} -s {single[1].sock}")
        done = subprocess.run(["sh", "-ec", script], cwd=single.dir, env=ENV, capture_output=True, text=True,
                              timeout=PATIENCE_S, check=True)
    assert "skipped 1 key with a lease or of a lock: leader." in done.stderr
    assert single[1].run("list").stdout == b"binary\\xff\t\\x00\\xff\\n\nempty\t\n"


GO_MAIN = """package main

import (
    "context"
    "errors"
    "fmt"
    "os"

    clientv3 "go.etcd.io/etcd/client/v3"
    "go.etcd.io/etcd/client/v3/concurrency"
)

func main() {
    client, err := clientv3.New(clientv3.Config{Endpoints: os.Args[1:]})
    if err == nil {
        err = withLock(context.Background(), client, func(fence int64, _ <-chan struct{}) error {
            fmt.Println(fence)
            _, err := fmt.Scanln()
            return err
        })
    }
    if err != nil {
        panic(err)
    }
}
"""
PYTHON_MAIN = """
import sys, time, etcd3
with_lock(etcd3.client(*sys.argv[1].split(":")), lambda fence, lease: print(fence, flush=True) or input())
"""


@pytest.mark.parametrize("language", ["go", "python"])
def test_the_example_gets_the_lock_and_its_fence(api_node, start, tmp_path, language):
    block, = re.findall(rf"^```{language}\n(.*?)^```$", (ROOT / "docs/etcd.md").read_text(), re.M | re.S)
    if language == "go":
        (source := tmp_path / "with_lock").mkdir()
        (source / "main.go").write_text(GO_MAIN + block)
        program = [go.build(source)]
    else:
        program = [sys.executable, "-c", block + PYTHON_MAIN]

    first = start(api_node.command("lock", "mail", "--", "sh", "-c", "echo runs; read line", as_json=False))
    lines(first, 1)
    example = start([*program, api_node.api])
    until_waiting(api_node, "mail", example)
    first.stdin.close()
    fence, = lines(example, 1)
    assert int(fence) == api_node.ok("holder", "mail")["fence"]
    example.stdin.write(b"\n")
    assert example.wait(PATIENCE_S) == 0
    assert api_node.ok("leases")["leases"] == []
