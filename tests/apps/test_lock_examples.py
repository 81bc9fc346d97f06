"""The commands of docs/locks.md and docs/lock-operations.md, and the locks over HTTP of docs/api.md. Only addresses and
names are replaced."""
import contextlib
import http.server
import json
import os
import queue
import re
import signal
import subprocess
import threading
import time
import types
from concurrent.futures import ThreadPoolExecutor

import pytest
import shipped
from harness import BUILD, CALM, RAFTCTL, RAFTD, ROOT, SLOWDOWN, WITH_PARENT, new_network, wait_until
from lan import ip
from maintenance import SHORT_PROOF
from needs import needs_cgroups, needs_namespaces
from shaped import can_make_namespaces

OPERATIONS = "docs/lock-operations.md"


def example(name, page="docs/locks.md", language="sh"):
    """The block of commands below the line `<!-- example: NAME -->`."""
    found = re.findall(rf"^<!-- example: {name} -->\n```{language}\n(.*?)^```$", (ROOT / page).read_text(),
                       re.M | re.S)
    assert len(found) == 1, f"{page} has {len(found)} examples with the name {name}, instead of one"
    return found[0]


LOCK = example("lock")
ENABLE = example("enable")
KEEPALIVED = example("keepalived", "docs/migrating.md", "ini")
HEALTH, DIG, HOLDER = example("find").splitlines()
ADDRESS = example("address")
MOVE = example("move", OPERATIONS)
EMPTY = example("empty", "docs/maintenance.md")
REBOOT = example("reboot", "docs/maintenance.md")
RELEASE = example("release", "docs/maintenance.md").replace("web2", "n3")
UNDRAIN = example("undrain", "docs/maintenance.md")
PREFER = example("prefer", OPERATIONS)
EVICT = example("evict", OPERATIONS)
CHECK = example("check")
WATCH = example("watch", "docs/symptoms.md")
ONCE = example("once")
FENCED_PUT = example("fenced-put")
CURL = example("curl", "docs/api.md")
EXAMPLES = example("programs", "docs/api.md")
MOVE, PREFER = MOVE.replace("transfer web", "transfer n"), PREFER.replace("web1", "n1")  # the names of the tests' nodes


@pytest.fixture(name="shell")
def _shell(tmp_path):
    """Starts commands as on the host of a node. `ports` replaces more text."""
    started = []

    def start(node, commands, ports=None):
        env = {**os.environ, "PATH": f"{RAFTCTL.parent}:{tmp_path}:{os.environ['PATH']}", "RAFTCTL_SOCKET": node.sock,
               "RAFTCTL_MAINTAIN_DIR": tmp_path / f"maintain-{node.id}", "RAFTCTL_MAINTAIN_PROOF": SHORT_PROOF,
               "RAFTD_API": node.api, "no_proxy": "*", "TMPDIR": tmp_path, "GOCACHE": BUILD / "go-cache"}
        for documented, here in {"127.0.0.1:2379": node.api, **(ports or {})}.items():
            commands = commands.replace(documented, here)
        started.append(subprocess.Popen([*WITH_PARENT, "sh", "-ec", commands], cwd=tmp_path, env=env, text=True,
                                        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, start_new_session=True))
        return started[-1]

    (tmp_path / "conf").symlink_to(shipped.doc())
    programs = {"server": FENCED_PUT + "exec sleep 600", "nightly": "echo ran", "systemctl": 'echo systemctl "$@"'}
    for name, text in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh -e\n{text}\n")
        (tmp_path / name).chmod(0o755)
    yield start
    for process in started:
        with process, contextlib.suppress(ProcessLookupError):
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)


def output(process):
    text = process.communicate(timeout=600)[0]
    assert process.returncode == 0, process.args
    return text


def statuses(processes):
    return {process.wait(30 * SLOWDOWN) for process in processes.values()}


def until_leases(node, count):
    wait_until(lambda: len(node.ok("leases")["leases"]) == count, 30, f"{count} clients hold or wait", 0.1)


def built_examples(shell, node):
    builds, _, commands = zip(*(text.rpartition(" && ") for text in EXAMPLES.splitlines()))
    output(shell(node, "\n".join(builds)))
    return commands


def until_started(node, copies):
    wait_until(lambda: node.ctl("get", "jobs/7").obj.get("version") == copies, 30, f"copy {copies} writes")


@pytest.mark.parametrize("page", ["docs/locks.md", "docs/lock-units.md", OPERATIONS])
def test_each_example_of_locks_has_a_name(page):
    unnamed = re.findall(r"(?<! -->\n)^```sh\n(.*)", (ROOT / page).read_text(), re.M)
    assert not unnamed, "put `<!-- example: NAME -->` above the block, and run it in a test of this file"


def test_a_bug_report(single, shell, tmp_path):
    """tests/cluster/problems/test_report.py looks at its content."""
    for name, text in {"journalctl": "", "raftd": f'exec {RAFTD} -c {single[1].conf} "$@"'}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    name = output(shell(single[1], example("report", "docs/symptoms.md"))).strip()
    assert "data_dir" in (tmp_path / name).read_text()


def test_finding_and_evicting(make_cluster, shell):
    cluster = make_cluster(1, options=CALM)
    port, = cluster.new_ports(1)
    cluster.options = {**CALM, "dns.listen": f"{cluster.address}:{port}"}
    node = cluster.formed()[1]
    ports = {"127.0.0.1:7480": node.http, "7453 @127.0.0.1": f"{port} @{cluster.address}"}
    holder = shell(node, "exec " + LOCK)
    until_started(node, 1)
    assert output(shell(node, HOLDER)) == "10.0.0.1:8080\n"
    assert output(shell(node, DIG, ports)) == "10.0.0.1\n"
    assert shell(node, HEALTH, ports).wait(30 * SLOWDOWN) == 0
    assert output(shell(node, EVICT)).endswith("; the lock is free\n")
    assert holder.wait(30 * SLOWDOWN) == 75
    assert shell(node, HEALTH, ports).wait(30 * SLOWDOWN) == 22
    assert "evicted" in output(shell(node, WATCH))


def test_moving(trio, shell):
    def holder():
        return one.ok("holder", "web")["member"]

    def enter(node, place):
        copies[node] = shell(node, "exec " + LOCK)
        wait_until(lambda: len(one.ok("list", "web/")["kvs"]) == place, 30, f"n{node.id} is in the queue")

    (one, two, three), copies = trio, {}
    for place, node in enumerate(trio, 1):
        enter(node, place)
    until_started(one, 1)
    output(shell(two, MOVE))
    assert (holder(), statuses({node: copies[node] for node in (one, two)})) == (3, {75})

    emptying = shell(three, "exec 2>&1 " + EMPTY)
    assert emptying.stdout.readline().startswith("waiting: web: cannot move") and holder() == 3

    enter(two, 2)
    assert (output(emptying).splitlines()[-1], holder()) == ("this member is in maintenance until raftctl undrain", 2)
    output(shell(three, UNDRAIN))
    assert not three.status()["node"]["drained"]

    assert output(shell(three, REBOOT)).splitlines()[0] == "systemctl reboot"
    assert "no longer has the permit" in output(shell(two, RELEASE))

    one.kill()
    wait_until(lambda: three.ctl("health").obj["status"] == "degraded", 30, "the loss is known")
    assert "the quorum needs this member" in shell(three, "exec 2>&1 " + EMPTY).stdout.readline()


def test_preferring(api_node, shell):
    """tests/cluster waits for the move itself."""
    holder = shell(api_node, "exec 2>&1 " + PREFER)
    until_started(api_node, 1)
    holder.terminate()
    assert "--prefer" not in holder.communicate()[0]


def test_pausing_and_forgetting(api_node, shell):
    holder = shell(api_node, "exec raftctl lock db -- sleep 600")
    wait_until(lambda: api_node.ctl("holder", "db").code == 0, 30, "the lock is held")
    said = output(shell(api_node, example("pause", OPERATIONS)))
    assert re.search(r"db is paused on n1.*\nsystemctl stop redis-server\ndb runs on n1", said), said
    holder.terminate()
    holder.wait(30 * SLOWDOWN)
    output(shell(api_node, example("forget", OPERATIONS)))
    assert api_node.ctl("forget", "db").code == 7


def test_the_script_of_attach(api_node, shell, tmp_path):
    scripts = {"provider": example("attach"),
               "cloud": "#!/bin/sh\ncase $1 in show-ip) cat routed;; assign-ip) echo $3 >routed;; esac\n"}
    for name, text in {**scripts, "routed": "another"}.items():
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    output(shell(api_node, "raftctl lock web --attach provider -- sh -c "
                           "'until test $(provider where) = here; do sleep 0.05; done'"))
    assert (tmp_path / "routed").read_text() == os.uname().nodename + "\n"


@pytest.mark.parametrize(("commands", "address"), [
    (ADDRESS, "10.0.0.100/24"),
    (example("bgp").replace("type dummy", "type bridge"), "192.0.2.10/32")], ids=["subnet", "bgp"])
def test_floating_address(api_node, shell, commands, address):
    """Not each kernel has dummy interfaces."""
    if not can_make_namespaces():
        pytest.skip("needs root, to make a network namespace")
    with new_network():
        ip("link add name eth0 up type veth peer name switch; link set switch up; address add 10.0.0.1/24 dev eth0")
        holder = shell(api_node, commands.replace("raftctl lock", "exec raftctl lock"))
        until_started(api_node, 1)
        assert address in output(shell(api_node, "ip address"))
        holder.terminate()
        holder.wait(30 * SLOWDOWN)
        assert address not in output(shell(api_node, "ip address"))


@pytest.mark.parametrize("row", [None, "notify = case"])
def test_a_file_in_place_of_keepalived(api_node, shell, tmp_path, row):
    """`row` replaces a line of the file by that of the table below it."""
    if not can_make_namespaces():
        pytest.skip("needs root, to make a network namespace")
    text, path, log = KEEPALIVED + "address = fd00::100/64%eth0\n", tmp_path / "db.conf", tmp_path / "log"
    if row:
        text = re.sub("notify = .*", re.search(f"`({row}.*?)`", (ROOT / "docs/migrating.md").read_text())[1], text)
    path.touch(0o644)
    path.write_text(re.sub("/etc/(keepalived/)?", f"{tmp_path}/", text).replace("web1", "n1"))
    for name in ("curl", "notify.sh", "up.sh", "down.sh"):
        (tmp_path / name).write_text(f'#!/bin/sh\necho {name} "$@" >> {log}\n')
        (tmp_path / name).chmod(0o755)
    with new_network():
        ip("link add name eth0 up type veth peer name switch; link set switch up; address add 10.0.0.1/24 dev eth0")
        assert "is valid: 2 addresses" in output(shell(api_node, ENABLE, {"/etc/raftd/locks": str(tmp_path)}))
        assert not log.exists()
        holder = shell(api_node, f"exec raftctl lock db --config {path}")
        wanted = {"up.sh" if row else "notify.sh INSTANCE db MASTER", "curl -fsS --noproxy 127.0.0.1 http://127.0.0.1/"}
        wait_until(lambda: log.exists() and wanted <= set(log.read_text().splitlines()), 30, "it is the master")
        assert {"10.0.0.100/24", "fd00::100/64"} <= set(output(shell(api_node, "ip address")).split())
        holder.terminate()
        assert holder.wait(30 * SLOWDOWN) == 0
    assert re.findall(r".*\.sh.*", log.read_text())[-1] == ("down.sh" if row else "notify.sh INSTANCE db BACKUP")


@needs_namespaces
@needs_cgroups
def test_a_file_in_place_of_pacemaker(hosts):
    """systemctl is a stand-in, which has each unit. So the name of the mount is compared with the line for fstab."""
    text, host = example("pacemaker", "docs/migrating.md", "ini"), hosts[0]
    directory, = re.findall(r"^/dev/\S+ +/(\S+)", (ROOT / "docs/migrating.md").read_text(), re.M)
    assert f"unit = {directory.replace('/', '-')}.mount\n" in text
    (host.dir / "db.conf").touch(0o644)
    (host.dir / "db.conf").write_text(text.replace("web1", "n1").replace("redis-cli", f"{host.dir}/redis-cli"))
    (host.dir / "redis-cli").touch(0o755)
    commands = example("pacemaker-check", "docs/migrating.md").replace("/etc/raftd/locks", str(host.dir))
    env = {**os.environ, **host.env, "PATH": f"{RAFTCTL.parent}:{host.env['PATH']}", "RAFTCTL_SOCKET": host.node.sock}
    with new_network():
        ip("link add name eth0 up type veth peer name switch; link set switch up; address add 10.0.0.1/24 dev eth0")
        done = subprocess.run([*host.inside, "sh", "-ec", commands], env=env, text=True, capture_output=True,
                              timeout=30 * SLOWDOWN, check=False)
    assert done.returncode == 0 and "db.conf is valid: 1 address, 3 units" in done.stdout, done
    assert "is not checked" not in done.stderr and not host.orders()


def test_check(api_node, shell):
    with stand_in("web", None) as server:
        shell(api_node, "exec " + CHECK, {"127.0.0.1:8080": server.api})
        assert server.requests.get(timeout=30 * SLOWDOWN) == "GET /"


def test_once(trio, shell):
    runs = sum(output(shell(node, ONCE)) == "ran\n" for node in trio)
    assert runs == 1 or (runs == 2 and time.gmtime().tm_hour in (23, 0))  # a period may have ended


def test_a_job_with_a_process_substitution(single, shell, tmp_path):
    output(shell(single[1], example("dump"), {"pg_dumpall": "seq 300000"}))
    assert subprocess.check_output(["xz", "-dc", tmp_path / "dump.xz"]).endswith(b"\n300000\n")


def test_a_line_of_cron_in_place_of_flock(trio, shell):
    command = example("cron", "docs/migrating.md", "").partition(" root ")[2]
    runs = sum(output(shell(node, command, {"/usr/local/bin/report": "./nightly"})) == "ran\n" for node in trio)
    assert runs == 1 or (runs == 2 and time.gmtime().tm_hour in (23, 0))


def test_a_step_in_the_background(single, shell, tmp_path):
    """The upload ends only after the script has."""
    script = "echo $$ >script.pid\n" + example("background", "docs/migrating.md")
    upload = "while [ -e /proc/$(cat script.pid) ]; do sleep 0.05; done; echo uploaded"
    for name, text in {"script": script, "upload": upload, "rebuild-index": ""}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    assert output(shell(single[1], "raftctl -q lock web -- ./script")) == "uploaded\n"


def scripts_of(name, node, shell, tmp_path):
    """The scripts of these lines of a lock's file, as raftctl reads them."""
    (tmp_path / "web.conf").touch(0o644)
    (tmp_path / "web.conf").write_text(example(name, "docs/migrating.md", "ini"))
    answer = json.loads(output(shell(node, "raftctl lock web --config web.conf --dry-run --json -- true")))
    assert not answer["warnings"]
    return [key["value"] for key in answer["keys"]]


@pytest.mark.parametrize(("text", "status"), [(None, 0), ("", 0), ("0\n", 0), ("10\n", 1), ("-1", 1)])
def test_a_check_in_place_of_track_file(single, shell, tmp_path, text, status):
    if text is not None:
        (tmp_path / "web.fault").write_text(text)
    scripts = scripts_of("track_file", single[1], shell, tmp_path)
    assert [shell(single[1], script, {"/run/": ""}).wait(30 * SLOWDOWN) for script in scripts] == [status] * 2


def test_a_check_in_place_of_track_process(single, shell, tmp_path):
    name = f"nginx{os.getpid()}"
    script, = scripts_of("track_process", single[1], shell, tmp_path)
    (tmp_path / name).symlink_to("/bin/sleep")
    for count, status in enumerate((1, 1, 0)):
        wait_until(lambda: int(output(shell(single[1], f"pgrep -cx {name} || true"))) == count, 30, f"{count} run")
        assert shell(single[1], script, {"nginx": name}).wait(30 * SLOWDOWN) == status
        shell(single[1], f"exec ./{name} 600")


def test_lock_by_curl(api_node, shell):
    first = shell(api_node, "exec " + LOCK.replace("web", "mail"))
    until_started(api_node, 1)
    second = shell(api_node, CURL)
    until_leases(api_node, 2)
    assert api_node.ctl("get", "jobs/8").code == 7
    first.terminate()
    output(second)
    assert (api_node.ok("get", "jobs/8")["value"], api_node.ctl("holder", "mail").code) == ("done", 7)


@pytest.mark.heavy
def test_examples_through_a_fail_over(api_brisk, shell):
    def start(node):
        return {command.split()[-1]: shell(node, "exec " + command) for command in commands}

    def until_working(processes):
        for name, process in processes.items():
            wait_until(lambda: asked.ctl("get", f"{name}/worker").obj.get("value") == str(process.pid), 60,
                       f"the process of {name} works", 0.1)

    def terminate(processes):
        for process in processes.values():
            process.terminate()
        return statuses(processes)

    commands = built_examples(shell, api_brisk[1])
    hanging = api_brisk.leader()
    asked, other = api_brisk.others(hanging)
    first = start(hanging)
    until_working(first)
    second, impatient = start(other), start(asked)
    until_leases(asked, 9)
    terminate(impatient)
    until_leases(asked, 6)

    hanging.pause()
    assert statuses(first) == {75}
    until_working(second)
    assert terminate(second) == {0}
    assert asked.ok("leases")["leases"] == []

    for remove in (lambda name, lease: ["remove-lease", lease], lambda name, lease: ["del", f"{name}/{lease}"]):
        robbed = start(other)
        until_working(robbed)
        for name in robbed:
            lease = asked.ok("holder", name)["lease"]
            asked.ok("put", f"other/{name}/{lease}", "v", "--lease", lease)  # it is not the key of the lock
            asked.ok(*remove(name, lease), "--force")
        assert statuses(robbed) == {75}


class Asked(http.server.BaseHTTPRequestHandler):
    """In place of raftd: the test sees each request, and chooses its answer."""

    def answer(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.put(f"{self.command} {self.path}")
        status, body = self.server.answer(self.command, self.path)
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body, separators=(",", ":")).encode())

    do_GET = do_POST = do_PUT = do_DELETE = answer


@contextlib.contextmanager
def stand_in(name, renew):
    """Grants the lock with lease 4d and fence 7. `renew` returns the status of a renewal."""
    def answer(verb, path):
        if (verb, path) == ("POST", "/v1/leases/4d"):
            return (200, {"ttl_ms": 10000, "keys": [f"{name}/4d"]}) if renew() == 200 else (503, {"error": {}})
        return 200, {"name": name, "lease": "4d", "fence": 7}

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Asked) as server:
        server.requests, server.answer = queue.Queue(), answer
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield types.SimpleNamespace(id=0, sock="", api=f"127.0.0.1:{server.server_port}", requests=server.requests)
        finally:
            server.shutdown()


@pytest.mark.heavy
def test_the_examples_use_no_proxy(shell):
    """Go uses no proxy for a loopback address anyway. Linux also connects 0.0.0.0 to 127.0.0.1."""
    with stand_in("", lambda: 200) as proxy:
        for command in [*("exec " + each for each in built_examples(shell, proxy)), CURL]:
            with stand_in(command.split()[-1], lambda: 200) as node:
                node.api = node.api.replace("127.0.0.1", "0.0.0.0")
                process = shell(node, f"unset no_proxy NO_PROXY; export http_proxy=http://{proxy.api}\n{command}")
                wait_until(lambda n=node: len(n.requests.queue) >= 3 or proxy.requests.queue, 30, "it asks")
                process.terminate()
                process.wait(30 * SLOWDOWN)
                assert not proxy.requests.queue, command


@pytest.mark.heavy
def test_the_order_of_the_requests_of_the_examples(shell):
    """Rules 2, 3, 5 and 6. The test above has rule 4, and the end of the lease."""
    def writes_until_sigterm(command, renew, is_time, terminated):
        with stand_in(command.split()[-1], renew) as node:
            process, seen = shell(node, "exec " + command), []
            while not is_time(seen):
                seen.append(node.requests.get(timeout=30 * SLOWDOWN))
            process.terminate()
            terminated.set()
            assert process.wait(30 * SLOWDOWN) == 0
        seen += node.requests.queue
        assert seen[1] == renewal and not writes(seen[seen.index("DELETE /v1/leases/4d"):])
        return writes(seen)

    def writes(seen):
        return {request for request in seen if request.startswith("PUT")}

    def check(command):
        name, answers, terminated = command.split()[-1], iter([200, 503]), threading.Event()
        writes_until_sigterm(command, lambda: terminated.wait(30 * SLOWDOWN) and 200, lambda seen: renewal in seen,
                             terminated)
        assert writes_until_sigterm(command, lambda: next(answers, 200),
                                    lambda seen: seen.count(renewal) > 2 and writes(seen),
                                    terminated) == {f"PUT /v1/keys/{name}/worker?lock={name}&fence=7"}

    renewal = "POST /v1/leases/4d"
    with ThreadPoolExecutor() as pool:
        list(pool.map(check, built_examples(shell, types.SimpleNamespace(id=0, sock="", api=""))))
