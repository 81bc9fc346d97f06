"""The revision after restore and recover suits clients that write numbers with 14 digits, as APISIX does."""
import datetime
import json
import shutil

import pytest
from gateway import Client, b64, named
from releases import unpack
from timers import clock_at

COMMANDS = pytest.mark.parametrize("command", ["restore", "recover"])
SHORT = ("--revision", "short")
LONG = ("--revision", 1790000000000000)


@pytest.fixture(name="node")
def _node(make_cluster):
    """It is stopped, and has a backup."""
    node = make_cluster(1, api=True).formed()[1]
    node.ok("put", "route", "old")
    node.ok("backup", node.dir / "backup")
    node.stop()
    return node


def words_of(node, command):
    """For a restore, this also deletes the data."""
    if command == "recover":
        return ["recover", "--data-dir", node.data, "--members", node.id, "--force"]
    shutil.rmtree(node.data, ignore_errors=True)
    return ["restore", node.dir / "backup", "--data-dir", node.data, "--applications-stopped"]


def resume(node, command, *options):
    node.ok(*words_of(node, command), *options)
    node.start().ok("wait", "--for", "leader")


def as_cjson(text, number):
    """The body of a request. Lua's cjson writes each number in this way."""
    return text.replace("KEY", b64("route")).replace("NUMBER", f"{float(number):.14g}").encode()


def put_unrounded(client):
    """Writes the key until its revision, and the next one, do not end with 00. Returns that revision."""
    while (revision := int(client.ok("kv/put", named("route"))["header"]["revision"])) % 100 in (0, 99):
        pass
    return revision


def compares(client):
    body = '{"compare":[{"key":"KEY","target":"MOD","result":"EQUAL","mod_revision":NUMBER}]}'
    answer = client.call("kv/txn", as_cjson(body, put_unrounded(client)))
    return answer.obj.get("succeeded", False)


def watches(client):
    """Is the next change the first one that arrives? The later ones end the wait of a watch that begins too late."""
    revision = put_unrounded(client)
    body = as_cjson('{"create_request":{"key":"KEY","start_revision":NUMBER}}', revision + 1)
    with client.stream("watch", body) as stream:
        if "result" not in stream.next():
            return False
        for _ in range(100):
            client.ok("kv/put", named("route"))
        events = stream.next()["result"].get("events")
        return bool(events) and int(events[0]["kv"]["mod_revision"]) == revision + 1


@pytest.mark.smoke
@COMMANDS
@pytest.mark.parametrize("options", [(), LONG], ids=["default", "long"])
def test_a_client_with_14_digits_works_by_default(node, command, options):
    resume(node, command, *options)
    with Client(node.api) as client:
        assert (compares(client), watches(client)) == (not options, not options)


@COMMANDS
@pytest.mark.parametrize("second", ["restore", "recover"])
def test_fences_grow_through_two_commands(node, command, second):
    fences = []
    for step in (command, second):
        resume(node, step)
        with Client(node.api) as client:
            name = b64(f"lock{len(fences)}")
            lease = client.ok("lease/grant", {"TTL": 3600})["ID"]
            fences.append(int(client.ok("election/campaign", {"name": name, "lease": lease})["leader"]["rev"]))
            last = put_unrounded(client)
        fences.append(last)
        node.stop()
    assert fences == sorted(set(fences)) and fences[-1] < 10 ** 14


@COMMANDS
def test_data_with_16_digits_keeps_them(node, command):
    resume(node, "recover", *LONG)
    revision = node.ok("backup", node.dir / "backup")["revision"]
    node.stop()
    answer = node.ctl(*words_of(node, command), *SHORT)
    assert answer.code == 1 and f"cannot lower the revision of the data, {revision}," in answer.message
    done = node.run("--json", *words_of(node, command), text=True)
    assert json.loads(done.stdout)["revision"] > revision and "APISIX" not in done.stderr


@COMMANDS
@pytest.mark.no_sanitizer("libfaketime has to be the first library of raftctl")
def test_a_wrong_clock_is_refused(node, command):
    def at(year):
        clock = clock_at(datetime.datetime(year, 7, 1, tzinfo=datetime.timezone.utc).timestamp())
        return node.ctl(*words_of(node, command), prefix=["env", *(f"{k}={v}" for k, v in clock.items())])
    assert "counts from 2026, but the clock is earlier" in at(2025).message
    assert "leaves too little room" in at(2055).message
    assert 8 * 10 ** 13 < at(2053).obj["revision"] < 9 * 10 ** 13
    if command == "recover":
        assert "is not above that of the data" in at(2052).message


def test_other_values_are_numbers(node):
    for value, says in (("long", "is not a number"), (0, "is below the minimum, 1")):
        answer = node.ctl(*words_of(node, "recover"), "--revision", value)
        assert answer.code == 2 and f"--revision: '{value}' {says}" in answer.message


def says_apisix(node, *words):
    done = node.run(*words, text=True)
    return "APISIX" in done.stdout + done.stderr


@COMMANDS
@pytest.mark.parametrize("release", ["0.1.0", "0.9.0"])
@pytest.mark.parametrize("options", [(), SHORT], ids=["default", "short"])
def test_data_of_an_earlier_release_gets_16_digits(make_cluster, command, release, options):
    node = make_cluster(1)[1]
    node.dir.mkdir(exist_ok=True)
    unpack(release, node.dir)
    (node.dir / "stopped").rename(node.data)
    words = words_of(node, command)
    assert says_apisix(node, *(word for word in words if word != "--force"), *options) == (not options)
    assert (node.ok(*words_of(node, command), *options)["revision"] < 10 ** 14) == bool(options)


def test_new_data_needs_no_advice(node):
    assert not says_apisix(node, *words_of(node, "recover")[:-1]) and not says_apisix(node, *words_of(node, "restore"))
