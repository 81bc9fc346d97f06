"""A bad version and its roll-back go through `raftctl maintain`. The verdict comes from what the programs write."""
import contextlib
import json
import os
import signal
import subprocess
import sys

import pytest
import shipped
from exec_jobs import Exec, announce, list_applications, told_of
from harness import RAFTCTL, wait_until
from maintenance import USUAL_PROOF, Command, add_check, holder, is_untouched, line, maintain
from views import leader_of

# As Restart=always. SIGHUP is `systemctl restart`, which has ended when the file `restart` is gone.
UNIT = """trap : HUP
while :; do
    "$@" &
    wait $!
    if [ -e restart ]; then kill $!; wait; rm restart; else sleep 1; fi
done"""
DEPLOY = """cd "$0" && echo $1 >new && mv new version && basename "$PWD" >>../turns && touch restart
while [ -e restart ]; do kill -HUP $(cat pid); sleep 0.5; done"""
PROGRAM = 'read v <version; echo $RAFTD_NODE_ID $v >>../starts; [ $v = good ] && exec sleep 1d; exit 1'
CHECKED = ("--check", "grep -qx good version", "--check-start", "7s", "--check-interval", "200ms", "--", "sh", "-c",
           "read v <version; echo $RAFTD_NODE_ID $v >>../starts; exec sleep 1d")
SIDECAR = """import os, pathlib, sys, time
from sidecar import Sidecar
version = pathlib.Path("version").read_text().strip()
def work(fence):
    with open("../starts", "a") as starts:
        starts.write(f"{pathlib.Path.cwd().name} {version}\\n")
    version == "good" or os._exit(1)
Sidecar(sys.argv[1], on_gain=work, name=sys.argv[2]).start()
time.sleep(1 if version == "worse" else 86400)"""


class Service:
    """A `bad` version dies when it gets work. A `worse` sidecar also dies while it waits.

    Of the kind `checked`, it stays alive and never passes its check, for longer than the proof of `maintain`.
    """

    def __init__(self, cluster, name, kind):
        self.dir, self.name, self.kind, self.units = cluster.dir / name, name, kind, []
        self.dir.mkdir()
        (self.dir / "starts").touch()

    def words(self, node):
        if self.kind == "sidecar":
            return sys.executable, "-Bc", SIDECAR, node.http, self.name
        if self.kind == "checked":
            return RAFTCTL, "-s", node.sock, "exec", "--name", self.name, *CHECKED
        how = ["lock", self.name, "--ttl", "1m"] if self.kind == "lock" else ["exec", "--name", self.name]
        return RAFTCTL, "-s", node.sock, *how, "--", "sh", "-c", PROGRAM

    def start(self, node, version="good"):
        home, before = self.dir / str(node.id), told_of(node)["applications"] or 0
        home.mkdir()
        (home / "version").write_text(f"{version}\n")
        with (home / "log").open("w") as log:
            self.units.append(subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", "sh", "-c", UNIT, "sh", *self.words(node)], cwd=home, stderr=log,
                env={**os.environ, "PYTHONPATH": str(shipped.example())}, start_new_session=True))
        (home / "pid").write_text(str(self.units[-1].pid))
        wait_until(lambda: (node.id, version) in self.starts() or node.id in line(node)
                   or (told_of(node)["applications"] or 0) > before, 30, f"it is on n{node.id}")

    def close(self):
        for unit in self.units:
            os.killpg(unit.pid, signal.SIGKILL)
            unit.wait()

    def deploy(self, node, version, *options):
        return maintain(node, *options, "--", "sh", "-c", DEPLOY, self.dir / str(node.id), version, proof=USUAL_PROOF)

    def starts(self):
        return [(int(row.split()[0]), row.split()[1]) for row in (self.dir / "starts").read_text().splitlines()]

    def turns(self):
        return [int(word) for word in (self.dir / "turns").read_text().split()]


@pytest.fixture(name="nodes")
def _nodes(trio):
    """The leader comes first."""
    leader = leader_of(trio)
    return leader, *trio.others(leader)


@pytest.fixture(name="service")
def _service(trio):
    """Starts a service. A sidecar has to be listed, and so do the applications that were started before it."""
    names = []
    with contextlib.ExitStack() as stack:
        def start(nodes, name="web", kind="exec", version="good"):
            names.append(name)
            if kind == "sidecar":
                list_applications(trio, ", ".join(names))
            made = stack.enter_context(contextlib.closing(Service(trio, name, kind)))
            for node in nodes:
                made.start(node, version)
            wait_until(made.starts, 30, f"{name} has started")
            return made
        yield start


def statuses(commands):
    wait_until(lambda: all(each.process.poll() is not None for each in commands), 180, "all commands have ended")
    return [each.process.returncode for each in commands]


def roll_back(web, order, sound):
    """Each command begins when the one before it waits or works. No broken copy may get work."""
    wait_until(lambda: web.starts()[-1] == (sound.id, "good"), 30, "the last sound copy runs")
    assert sound.id not in web.turns() and is_untouched(sound)
    before = len(web.starts())
    commands = [web.deploy(node, "good").says("\n") for node in order]
    assert statuses(commands) == [0, 0, 0], [each.text for each in commands]
    assert {version for _, version in web.starts()[before:]} == {"good"}
    assert len(web.turns()) == 5 and web.turns()[2] != sound.id


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["exec", "sidecar"])
@pytest.mark.parametrize("order", [
    "012", "210", *(pytest.param(order, marks=pytest.mark.soak) for order in ("021", "102", "120", "201"))])
def test_a_bad_version_and_its_roll_back_in_each_order(nodes, service, kind, order):
    web, turns = service(nodes, kind=kind), [nodes[int(place)] for place in order]
    for node, status in zip(turns, (0, 0, 125)):
        web.deploy(node, "bad").ends(status)
    roll_back(web, [turns[int(place)] for place in order], turns[2])


@pytest.mark.slow
@pytest.mark.parametrize("kind, version, has_second", [
    ("exec", "bad", False), ("sidecar", "bad", False), ("sidecar", "worse", False), ("exec", "bad", True),
    ("sidecar", "bad", True), ("lock", "bad", False), ("checked", "bad", False)])
def test_a_bad_version_on_all_hosts_at_once(nodes, service, kind, version, has_second):
    if has_second:
        service(nodes, "mail")
    web = service(nodes, kind=kind)
    commands = [web.deploy(node, version) for node in nodes]
    assert sorted(statuses(commands)) == [0, 0, 125], [each.text for each in commands]
    sound = nodes[statuses(commands).index(125)]
    roll_back(web, [sound, *sound.cluster.others(sound)], sound)


@pytest.mark.slow
def test_the_sound_host_takes_over_after_the_first_start_that_fails_its_check(nodes, service):
    sound = nodes[0]
    service(nodes, "mail")
    web = service(nodes, kind="checked")
    for node in nodes[1:]:
        web.deploy(node, "bad").ends()
    refused = web.deploy(sound, "bad").ends(125, "to pass its check. If it does not, this member takes over")
    assert "so this member leads again. Cause: its check fails on n" in refused.text
    wait_until(lambda: web.starts()[-1] == (sound.id, "good"), 30, "the sound copy runs")
    assert len({node for node, version in web.starts() if version == "bad"}) == 1
    assert [change["motive"] for change in nodes[1].ok("history")["changes"]][-2:] == ["maintain"] * 2


@pytest.mark.slow
def test_a_version_that_is_bad_on_all_hosts_is_rolled_back(nodes, service):
    web = service(nodes, version="bad")
    wait_until(lambda: len(set(web.starts())) == 3, 60, "it has failed on each host")
    commands = [web.deploy(node, "good") for node in nodes]
    assert statuses(commands) == [0, 0, 0], [each.text for each in commands]
    wait_until(lambda: web.starts()[-1][1] == "good", 30, "it runs")


@pytest.mark.slow
@pytest.mark.parametrize("awaits_return", [False, True])
def test_a_roll_back_after_the_last_command_was_killed(nodes, service, awaits_return):
    """The sound host is left drained, with the permit. The command may have taken the leadership back."""
    def has_returned():
        return web.starts().count((sound.id, "good")) > 1
    web, sound = service(nodes), nodes[0]
    for node in nodes[1:]:
        web.deploy(node, "bad").ends()
    last = web.deploy(sound, "bad").says("has to last")
    wait_until(lambda: has_returned() or not awaits_return, 60, "the sound copy runs again")
    last.kill()
    wait_until(lambda: web.starts()[-1][1] == "bad" or has_returned(), 30, "a copy is started")
    commands = [web.deploy(node, "good") for node in nodes]
    assert statuses(commands) == [0, 0, 0], [each.text for each in commands]
    assert web.turns()[2] != sound.id


@pytest.mark.slow
def test_the_verdict_names_an_application_without_a_sound_standby(nodes, service):
    def is_named():
        return "; the application web has failed on each standby: n" in nodes[0].status()["health"]["summary"]
    web = service(nodes)
    assert not is_named()
    for node, status in zip(reversed(nodes), (0, 0, 125)):
        web.deploy(node, "bad").ends(status)
    wait_until(is_named, 30, "the verdict names it")
    web.deploy(nodes[1], "good").ends()
    wait_until(lambda: not is_named(), 30, "one standby is repaired")


def dry_run(node, *words):
    command = Command(node, *words, "--dry-run", "--json")
    statuses([command])
    return {each["name"]: each["reaction"] for each in json.loads(command.text)["obstacles"]}


@pytest.mark.smoke
def test_the_only_copy_waits_for_a_standby(nodes, service):
    leader, _, other = nodes
    service(nodes, "mail")
    web = service([leader])
    assert dry_run(leader, "maintain") == {"application": "wait"} and not dry_run(other, "maintain")
    for words in ["maintain", "--force"], ["drain"]:
        assert dry_run(leader, *words) == {"application": "warn"}
    for words in ["demote", leader.id], ["remove-server", leader.id]:
        assert dry_run(leader, *words, "--force") == {"outage": "refuse"}
        assert dry_run(leader, *words, "--stop-services") == {"application": "warn"}
    command = maintain(leader, "--", "true").says("waiting: web would run nowhere")
    assert is_untouched(leader)
    web.start(other)
    command.ends()
    wait_until(lambda: web.starts() == [(leader.id, "good"), (other.id, "good")], 30, "it has moved once")


@pytest.mark.parametrize("kind", ["exec", "sidecar"])
def test_each_step_warns_of_the_only_copy_also_if_its_member_does_not_lead(nodes, service, kind):
    only, other, _ = nodes
    service([only], kind=kind)
    other.ok("transfer", other.id, "--stop-services")
    wait_until(lambda: [row["waits_on"] for row in only.status()["applications"]] == [[only.id]], 30, "it waits")
    for words in ["maintain"], ["drain"], ["demote", only.id], ["remove-server", only.id]:
        assert dry_run(only, *words) == {"last_copy": "warn"}
    assert not dry_run(other, "maintain")
    assert f"would run nowhere without n{only.id}" in Command(other, "remove-server", only.id).ends().text


def test_a_removal_says_that_a_sidecar_stops_whose_standbys_have_just_gone(nodes):
    list_applications(nodes[0].cluster, "web")
    with contextlib.ExitStack() as stack:
        streams = [announce(stack, node, "web") for node in nodes]
        for stream in streams[1:]:
            stream.close()
        wait_until(lambda: not nodes[0].status()["applications"][0]["waits_on"], 30, "the standbys have gone")
        Command(nodes[0], "remove-server", nodes[0].id, "--dry-run").ends(1, "would refuse: web would have nowhere")


def test_a_removal_names_each_application_that_may_stop(nodes, service):
    def warning():
        return Command(nodes[0], "remove-server", nodes[0].id, "--dry-run", "--stop-services").ends().text

    first, second = service(nodes[:1], "first"), service(nodes[:1], "second")
    assert "first and second would run nowhere" in warning()
    first.start(nodes[1])
    second.start(nodes[2])
    assert "first or second would run nowhere" in warning()


@pytest.mark.parametrize("standby", ["none", "sound", "dead"])
def test_a_step_down_warns_before_it_stops_the_only_copy(nodes, standby):
    with contextlib.ExitStack() as stack:
        job = stack.enter_context(Exec(nodes[0], "sh", "-c", "trap '' TERM; echo deaf >&2; sleep 1d",
                                       options=["--name", "web", "--grace", "1h"]))
        job.said("deaf")
        if standby != "none":
            stack.enter_context(Exec(nodes[1], "sleep", "1d", options=["--name", "web"]))
            wait_until(lambda: told_of(nodes[1])["exec"], 30, "the standby waits")
        if standby == "dead":
            nodes[1].kill()
            wait_until(lambda: not told_of(nodes[1])["connected"], 30, "the leader has lost it")
        command = Command(nodes[0], "step-down").says("waiting until the program")
        assert job.commands() and ("Missing there: web." in command.text) == (standby != "sound")
        command.kill()


def test_an_application_that_fails_only_on_the_leader_keeps_no_follower(nodes, service):
    web = service(nodes)
    mail = service(nodes[:1], "mail", version="bad")
    wait_until(lambda: len(mail.starts()) > 2, 30, "it keeps failing")
    maintain(nodes[1], "--wait-timeout", "10s", "--", "true").ends()
    assert len(web.starts()) == 1


def test_each_application_has_to_be_back(nodes, service):
    service(nodes, "mail")
    web = service(nodes[:1])
    with Exec(nodes[1], "sleep", "1d", options=["--name", "web"]) as job:
        wait_until(lambda: told_of(nodes[1])["applications"] == 2, 30, "both wait")
        command = maintain(nodes[1], "--", "sh", "-c", f"kill {job.pid}; while kill -0 {job.pid}; do sleep 0.1; done")
        job.wait(60)
    command.says("web ran here before")
    assert holder(nodes[1]) == nodes[1].id
    web.start(nodes[1])
    command.ends()


@pytest.mark.parametrize("lock", ["m", pytest.param(None, marks=pytest.mark.slow)])
def test_the_limit_ends_the_wait_for_a_slow_stop_but_not_the_stop(nodes, lock, tmp_path):
    leader, other, _ = nodes
    options = ["--grace", "1h", *(["--ttl", "1h"] if lock else ["--name", "web"])]
    with Exec(leader, "sh", "-c", f"trap '' TERM; touch {tmp_path}/runs; sleep 1d", options=options, lock=lock) as job:
        wait_until((tmp_path / "runs").exists, 30, "the trap is set")
        with Exec(other, "sleep", "1d", options=options, lock=lock):
            wait_until(lambda: other.id in line(leader) or told_of(other)["exec"], 30, "the standby is there")
            maintain(leader, "--wait-timeout", "3s", "--", "true").ends(124)
            assert is_untouched(leader) and job.commands()


@pytest.mark.slow
@pytest.mark.timed
def test_a_short_limit_leaves_time_for_the_proof(nodes, service):
    service(nodes)
    maintain(nodes[0], "--wait-timeout", "4s", "--", "true", proof=USUAL_PROOF).ends()


@pytest.mark.slow
@pytest.mark.timed
def test_two_voters_keep_their_checks_and_the_last_good_version(make_cluster):
    pair = make_cluster(2).formed()
    first = leader_of(pair)
    second, = pair.others(first)
    with contextlib.closing(Service(pair, "web", "exec")) as web:
        for node in (first, second):
            web.start(node)
        web.deploy(second, "bad").ends(125, "use --few-voters")
        check = add_check(second, "echo not in sync; exit 1")
        web.deploy(second, "bad", "--few-voters", "--wait-timeout", "1s").ends(124, "not in sync")
        check.unlink()
        web.deploy(second, "bad", "--few-voters").ends()
        web.deploy(first, "bad", "--few-voters").ends(125)
        wait_until(lambda: web.starts()[-1] == (first.id, "good"), 30, "the good version runs")
        assert web.turns() == [second.id]
