"""How an application gets its name, which names count, and which clients may announce one."""
import contextlib
import http.client
import json
import os
import shutil
import signal
import subprocess
import sys

import pytest
from admin_socket import ERRORS, AdminSocket
from exec_jobs import Exec, on_sigterm
from harness import CALM, RAFTD, wait_until
from needs import needs_root
from nobody import as_nobody
from views import leader_of

STREAM = "/v1/watch?application"
BAD_NAMES = ["", "a,b", "a/b", "n" * 256]


@pytest.fixture(name="stack")
def _stack(make_cluster):
    with contextlib.ExitStack() as stack:
        yield stack


def named(stack, node, name, *command, **rest):
    return stack.enter_context(Exec(node, *(command or ("sleep", "1d")), options=["--name", name], **rest))


def announce(stack, node, query="", headers=None):
    """The code of the refusal, or None if the stream is open."""
    connection = stack.enter_context(contextlib.closing(http.client.HTTPConnection(node.http, timeout=20)))
    connection.request("GET", STREAM + query, headers=headers or {})
    answer = stack.enter_context(connection.getresponse())
    return None if answer.status == 200 else json.load(answer)["error"]["code"]


def counts(node, number):
    def told():
        return {m["id"]: m["applications"] for m in leader_of(node.cluster).ok("members")["members"]}
    wait_until(lambda: told()[node.id] == number, 20, f"{number} copies count on n{node.id}")


def expect(node, names):
    node.options["cluster.applications"] = names
    node.write_conf()
    assert node.ok("reload")["changed"] == ["cluster.applications"]


# ---- Names ----

@pytest.mark.smoke
def test_a_wrong_name_is_refused_at_each_entrance(node, stack):
    for name in BAD_NAMES:
        assert named(stack, node, name).wait() == 125
    for name in [*BAD_NAMES, "a%00b", "%C3%A4"]:
        assert announce(stack, node, f"&name={name}") == "invalid"
    client = stack.enter_context(AdminSocket(node.sock))
    for name in [*BAD_NAMES, "a\0b"]:
        client.send(("hold", {"key": name}))
        assert ERRORS[client.reply()[0]] == "invalid"
    counts(node, 0)
    for name in ["n" * 255, r"web\x2dapp@1.2:a_B"]:
        assert named(stack, node, name, "true").wait() == 0
        assert not announce(stack, node, f"&name={name}")


def test_exec_says_that_a_job_needs_no_name(node, stack):
    def warns(*words):
        return "needs no --name" in node.run("exec", *words, text=True).stderr

    assert warns("--name", "a", "--", "true")
    assert not warns("--name", "a", "--", "false")
    assert not warns("--", "true") and not warns("--name", "a", "--wait-timeout", "9s", "--", "true")
    job = named(stack, node, "a", "sh", "-c", on_sigterm("exit 0", "echo trapped >&2"))
    job.said("trapped")
    job.signal(signal.SIGTERM)
    assert job.wait() == 0 and "--name" not in job.err


def test_exec_says_that_a_failure_moves_the_leadership_only_with_a_name(node, stack):
    def warns(*command, options=()):
        job = stack.enter_context(Exec(node, *command, options=options))
        job.wait()
        return job.err.count("the leadership moves only for a program with a --name")

    assert warns("false") == 1
    assert warns("sleep", "1d", options=["--check", "false", "--check-start", "0s", "--check-interval", "50ms"]) == 1
    assert not warns("true")
    for options in ["--name", "a"], ["--wait-timeout", "1h"], ["--quiet"]:
        assert not warns("false", options=options), options


@needs_root
def test_an_exec_that_gets_no_grace_is_told_to_list_its_name(make_cluster, stack):
    cluster = make_cluster(2, options={**CALM, "cluster.applications": "billing"}).formed()
    leader = leader_of(cluster)
    for node in leader, *cluster.others(leader):
        named(stack, node, "billing")
        counts(node, 1)
    job = stack.enter_context(Exec(leader, "sh", "-c", "trap '' TERM; echo trapped >&2; sleep 1d",
                                   options=["--name", "mail", "--grace", "1h"], prefix=as_nobody()))
    job.said("trapped")
    leader.ok("step-down")
    job.said("its time by listing its --name in [cluster] applications")
    assert job.wait() and "needs no --name" not in job.err


def test_a_name_above_the_limit_waits_for_room(node, stack):
    assert [announce(stack, node, f"&name=s{i}") for i in range(13)] == [None] * 12 + ["too_large"]
    assert not announce(stack, node, "&name=s0")
    jobs = [named(stack, node, f"e{i}") for i in range(4)]
    counts(node, 4)
    late = named(stack, node, "late")
    late.said("too many names")
    assert not late.commands()
    jobs[0].signal(signal.SIGTERM)
    late.running()


# ---- The setting ----

def test_only_the_names_of_the_setting_count(make_cluster, stack):
    node = make_cluster(1, options={**CALM, "cluster.applications": "billing, mail"}).formed()[1]
    billing, other = named(stack, node, "billing"), named(stack, node, "other")
    bare = stack.enter_context(Exec(node, "sleep", "1d"))
    assert not any(announce(stack, node, query) for query in ("", "&name=mail", "&name=another"))
    other.said("the leadership does not follow other. Add that name to [cluster] applications")
    for job in (other, bare):
        job.running()
    counts(node, 2)
    assert "applications" not in billing.err + bare.err
    expect(node, "none")
    counts(node, 0)
    billing.said("[cluster] applications")
    expect(node, "")
    counts(node, 2)
    assert [row["name"] for row in node.status()["applications"]] == ["billing", "other"]
    assert other.err.count("[cluster] applications") == 1


def test_the_setting_is_checked(make_cluster):
    def status(names):
        node.options["cluster.applications"] = names
        node.write_conf()
        return subprocess.run([RAFTD, "-c", node.conf, "--check-config"], capture_output=True, check=False).returncode

    node = make_cluster(1)[1]
    most = ", ".join(letter * 40 for letter in "abcdefghijklmnop")
    for names in ("", "None", "a,b", "a b,", '"a, b"', "a, b # two", r"a\x2db", most):
        assert status(names) == 0, names
    for names in (",", "a/b", "a, a", "none, a", "n" * 256, most + ", q"):
        assert status(names) == 78, names


def test_members_compare_the_setting(make_cluster):
    def differences():
        return first.status()["health"]["differences"]

    first, second = make_cluster(2).formed()
    expect(second, "billing, mail")
    assert "cluster.applications" in wait_until(differences, 10, "one member lacks it")[0]
    expect(first, "mail, billing")
    assert not differences()
    expect(first, "mail")
    assert differences()


# ---- Browsers and proxies ----

def test_a_browser_or_a_proxy_announces_nothing(node, stack):
    expect(node, "billing")
    for header in ("Origin: null", "Sec-Fetch-Site: cross-site", "User-Agent: Mozilla/5.0", "Via: 1.1 proxy",
                   "Forwarded: for=192.0.2.1", "x-forwarded-for: 192.0.2.1", "X-Forwarded-Host: example.org",
                   "X-Forwarded-Proto: https", "X-Real-IP: 192.0.2.1"):
        headers = dict([header.split(": ")])
        assert announce(stack, node, "&name=billing", headers) == "permission_denied", header
        assert not announce(stack, node, "=false", headers)
    counts(node, 0)


CLIENTS = {"curl": ["curl", "-sN"],
           "urllib": [sys.executable, "-c", "import sys, urllib.request as r; r.urlopen(sys.argv[1]).read()"],
           "fetch": ["node", "-e", "fetch(process.argv[1]).then(answer => answer.text())"]}


@pytest.mark.parametrize("client", CLIENTS)
def test_the_client_of_a_program_announces_it(node, stack, client):
    if not shutil.which(CLIENTS[client][0]):
        pytest.skip(f"needs {CLIENTS[client][0]}")
    expect(node, "billing")
    process = subprocess.Popen([*CLIENTS[client], f"http://{node.http}{STREAM}&name=billing"],
                               stdout=subprocess.DEVNULL, env={**os.environ, "no_proxy": "*"})
    stack.callback(stack.enter_context(process).kill)
    counts(node, 1)


# ---- Signals ----

def test_a_reload_ends_no_standby_and_does_not_reach_its_later_program(make_cluster, stack):
    node = make_cluster(1, options=CALM)[1]
    node.write_conf()
    job = named(stack, node, "billing")
    job.said("raftd")
    for number in (signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2, signal.SIGALRM):
        job.signal(number)
    node.start()
    job.running()
    job.signal(signal.SIGUSR2)
    assert job.wait() == 128 + signal.SIGUSR2


def test_a_stop_or_a_closed_terminal_ends_a_standby(make_cluster, stack):
    node = make_cluster(1, options=CALM)[1]
    node.write_conf()
    job = named(stack, node, "billing")
    job.said("raftd")
    job.signal(signal.SIGTERM)
    assert job.wait() == -signal.SIGTERM

    outer, inner = os.openpty()
    job = named(stack, node, "billing", prefix=["setsid", "--ctty"], stdin=inner, start_new_session=False)
    job.said("raftd")
    os.close(inner)
    os.close(outer)
    assert job.wait() == -signal.SIGHUP
