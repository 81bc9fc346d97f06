"""Many sidecars on one host: what the defaults carry, and what still works at the limit."""
import contextlib
import subprocess
import sys

import cgroups
import pytest
from admin_socket import ERRORS, AdminSocket, frame
from grpc_client import Connection
from harness import CALM, wait_until
from problems import await_end, await_problem
from views import metrics

pytestmark = pytest.mark.usefixtures("many_descriptors")

LIMIT = 8
NO_ROOM = f"no room for another sidecar, because {LIMIT} are connected: stop some, or raise [admin] max_sidecars"
# Each of 2,000 processes sends the request, and sleeps.
FORKS = """
import os, signal, socket, sys
for _ in range(2000):
    if os.fork() == 0:
        client = socket.socket(socket.AF_UNIX)
        client.connect(sys.argv[1])
        client.sendall(bytes.fromhex(sys.argv[2]))
        signal.pause()
"""


@pytest.fixture(name="stack")
def _stack():
    with contextlib.ExitStack() as stack:
        yield stack


def connect(stack, node, count):
    return [stack.enter_context(AdminSocket(node.sock)) for _ in range(count)]


def ask_all(clients, requests):
    """All send before the first one reads. Returns the results."""
    for client, request in zip(clients, requests):
        client.send(request)
    replies = [client.reply() for client in clients]
    assert {reply[:2] for reply in replies} == {(0, "")}
    return [reply[2] for reply in replies]


def renew(clients, locks):
    """What `raftctl lock` sends on each new connection."""
    assert all(answer["holds"] for answer in ask_all(clients, [("hold-lock", lock) for lock in locks]))
    ask_all(clients, [("watch-holder", lock) for lock in locks])


def hold_locks(clients):
    leases = ask_all(clients, [("add-lease", {"ttl_ms": 3_600_000, "yields": True})] * len(clients))
    locks = [{"key": f"l{number}", "lease": int(each["lease"], 16)} for number, each in enumerate(leases)]
    ask_all(clients, [("enter-lock", {**lock, "value": "v"}) for lock in locks])
    renew(clients, locks)
    return locks


def follow(clients):
    ask_all(clients, [("watch", {})] * len(clients))


def refusal(node, command, **fields):
    with AdminSocket(node.sock) as client:
        client.send((command, fields))
        code, why, _ = client.reply()
    assert code and ERRORS[code] == "too_large"
    return why


def reached(node):
    """The limits that the status, the metrics and the log agree on."""
    limits = {limit["name"]: limit["reached"] for limit in node.status()["admin_limits"]}
    for name, is_reached in limits.items():
        assert metrics(node)[f'raftd_admin_limit_reached{{limit="{name}"}}'] == is_reached
        assert node.log_text().count(f"limit={name} ") == is_reached
        assert (f"reached for {name}: " in node.run("status", text=True).stdout) == is_reached
    return [name for name in limits if limits[name]]


def alone(node):
    wait_until(lambda: node.clients() == 0, 20, "earlier clients are gone")
    return node


def small_node(make_cluster):
    return alone(make_cluster(1, options={**CALM, "admin.max_sidecars": str(LIMIT)}).formed()[1])


def node_with_descriptors(make_cluster, soft_and_hard, api=False):
    cluster = make_cluster(1, api=api)
    cluster[1].wrapper = ["prlimit", f"--nofile={soft_and_hard}"]
    node = cluster[1].start()
    node.wrapped = False  # prlimit has become raftd
    cluster.settled()
    return alone(node)


@pytest.mark.smoke
def test_the_defaults_carry_2000_through_a_restart(make_cluster, stack):
    node = node_with_descriptors(make_cluster, "1024:")
    with contextlib.ExitStack() as first:
        locks = hold_locks(connect(first, node, 2000))
        assert node.ctl("health").error is None and reached(node) == []
        node.restart()
        node.wrapped = False
    node.pause()  # all of them wait in the backlog
    clients = connect(stack, node, 2000)
    node.resume()
    renew(clients, locks)


@pytest.mark.slow
def test_the_leases_of_2000_end_with_their_control_group(single, stack):
    if why := cgroups.why_unavailable():
        pytest.skip(why)
    node, group = single[1], stack.enter_context(cgroups.Group())
    request = frame(1, "add-lease", {"ttl_ms": 3_600_000, "cgroup": f"/{group.path}"})
    subprocess.run(group.command(sys.executable, "-S", "-c", FORKS, node.sock, request.hex()), check=True)
    wait_until(lambda: metrics(node)["raftd_cgroup_leases"] == 2000, 30, "each lease is tied to the group")
    group.kill()
    wait_until(lambda: node.status()["key_leases"] == 0, 30, "all leases have ended")


def test_commands_work_at_the_limit(make_cluster, stack, tmp_path):
    cluster = make_cluster(3, options={"admin.max_sidecars": str(LIMIT), **CALM}).formed()
    node = cluster.leader()
    for member in (node, cluster.others(node)[0]):
        holder = stack.enter_context(subprocess.Popen(member.command("lock", "db", "--", "sleep", "infinity")))
        stack.callback(holder.terminate)
        wait_until(lambda: node.ctl("holder", "db").code == 0, 20, "the lock is held")
    wait_until(lambda: node.ok("locks")["locks"][0]["waiting"], 20, "the second one waits")
    wait_until(lambda: node.clients() == 1, 20, "only the holder is connected")
    follow(connect(stack, node, LIMIT - 1))
    for command in ("watch", "hold", "watch-key", "watch-holder", "watch-lock-state"):
        assert NO_ROOM in refusal(node, command, key="k")
    assert reached(node) == ["sidecars"]
    for words in (("health",), ("put", "k", "v"), ("wait", "--for", "leader"), ("backup", str(tmp_path / "backup")),
                  ("wait", "--for", "has-leader", "--lock", "db"), ("top",), ("step-down", "--lock", "db"),
                  ("step-down",), ("drain",), ("undrain",)):
        node.ok(*words)


@pytest.mark.parametrize("words", [("lock", "db"), ("exec",)], ids=lambda words: words[0])
def test_a_refused_sidecar_says_why_and_waits_for_room(make_cluster, stack, tmp_path, words):
    node, said = small_node(make_cluster), tmp_path / "said"
    with contextlib.ExitStack() as others, said.open("w") as stderr:
        follow(connect(others, node, LIMIT))
        late = stack.enter_context(subprocess.Popen(node.command(*words, "--", "true", as_json=False), stderr=stderr))
        stack.callback(late.kill)
        wait_until(lambda: NO_ROOM in said.read_text(), 20, "it says why it waits")
        assert late.poll() is None and reached(node) == ["sidecars"] and "closed a connection" not in node.log_text()
    wait_until(lambda: late.poll() == 0, 20, "its program has run")


def test_holders_return_although_others_were_faster(make_cluster, stack):
    node = small_node(make_cluster)
    locks = hold_locks(connect(stack, node, LIMIT))
    node.restart()
    follow(connect(stack, alone(node), LIMIT))
    renew(connect(stack, node, LIMIT), locks)


def test_idle_connections_leave_room_for_commands(make_cluster, stack):
    node = small_node(make_cluster)
    connect(stack, node, LIMIT + 300)
    node.ok("put", "k", "v")
    assert reached(node) == ["commands"]


def test_few_descriptors_lower_the_limit(make_cluster, stack):
    node = node_with_descriptors(make_cluster, 4096)
    follow(connect(stack, node, 896))
    assert "896 are connected: stop some, or raise LimitNOFILE" in refusal(node, "watch")
    assert reached(node) == ["sidecars"]


def test_the_api_port_and_sidecars_share_the_descriptors(make_cluster, stack):
    """Of 2,048 descriptors, 1,792 are for both, and 224 of those for the guests of the port."""
    node = node_with_descriptors(make_cluster, 2048, api=True)
    with contextlib.ExitStack() as sidecars:
        follow(connect(sidecars, node, 448))
        assert node.status()["api_limits"][0]["value"] <= 1568 - (448 - 256)
    assert alone(node).status()["api_limits"][0]["value"] == 1568
    for _ in range(1500):
        stack.enter_context(Connection(node.api))
    connect(stack, node, 300)
    assert "raise LimitNOFILE" in refusal(node, "watch")
    node.ok("put", "k", "v")


@pytest.mark.slow
@pytest.mark.problem("limit_reached")
def test_a_refusal_is_a_problem_for_a_minute(make_cluster):
    node = small_node(make_cluster)
    with contextlib.ExitStack() as sidecars:
        follow(connect(sidecars, node, LIMIT))
        refusal(node, "watch")
        assert await_problem(node, "limit_reached", "n1")["summary"].endswith("at its limit for sidecars")
    await_end(node, "limit_reached", seconds=90)
