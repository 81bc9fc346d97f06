"""raftctl invite: its certificates, what it refuses, and what the members say about its lines."""
import concurrent.futures
import json
import os
import ssl
import subprocess

import pytest
from admin_socket import AdminSocket, relayed
from harness import RAFTCTL, SLOWDOWN, wait_until
from maintenance import Command, maintain
from new_hosts import found
from problems import past, watched
from timers import faked

TIMEOUT = f"election_timeout = {int(400 * SLOWDOWN) + 1}ms"
EC = "ec -pkeyopt ec_paramgen_curve:P-256"
CA = "-addext basicConstraints=critical,CA:true -addext keyUsage=critical,keyCertSign"


def sh(commands, cwd, expect=0):
    done = subprocess.run(["bash", "-e", "-o", "pipefail", "-c", commands], cwd=cwd, capture_output=True, text=True,
                          timeout=120 * SLOWDOWN, check=False)
    assert done.returncode == expect, done.stderr
    return done


def host(cluster, **settings):
    """A host whose configuration is left to init and join."""
    node = cluster.add_node(start=False)
    node.name = f"web{node.id}"
    node.tls = node.dir / "tls"
    node.conf.write_text(f"[node]\nname = {node.name}\ndata_dir = {node.data}\nlisten = {node.address}\n"
                         f"[admin]\nsocket = {node.sock}\ngroup =\n[storage]\nmap_size = 1G\n"
                         f"[http]\nlisten = {node.http}\n"
                         + "".join(f"[{section}]\n{lines}\n" for section, lines in settings.items()))
    node.write_conf = lambda: None
    return node


def run(node, *words, **options):
    return node.run(*words, "--config", node.conf, text=True, **options)


def works(node, *words, **options):
    done = run(node, *words, **options)
    assert done.returncode == 0, done.stderr
    return done


def members(node):
    return {m["name"]: m for m in node.ok("members")["members"]}


def refused(node, *words, status=1, **options):
    """The message of a command that fails, and changes no member."""
    before = node.ok("members")["index"]
    done = run(node, *words, **options)
    assert (done.returncode, done.stdout) == (status, ""), done.stderr
    assert node.ok("members")["index"] == before
    return done.stderr


def start_as_voter(node, inviter):
    node.start()
    wait_until(lambda: node.status()["role"] == members(inviter)[node.name]["role"] == "voter", 20, "it is a voter")
    node.cluster.settled()
    node.id = node.status()["node"]["id"]
    return node


def grow(inviter, *words):
    node = host(inviter.cluster)
    works(node, "join", stdin=works(inviter, "invite", node.name, node.address, *words).stdout.encode())
    return start_as_voter(node, inviter)


def join_fails(node, line, **options):
    done = run(node, "join", stdin=line.encode(), **options)
    assert done.returncode == 1 and not (node.tls / "node.key").exists(), done.stderr
    return done.stderr


@pytest.fixture(name="first")
def _first(make_cluster):
    node = host(make_cluster(0), raft=TIMEOUT)
    works(node, "init", "--name", "prod", "--advertise", node.address)
    node.start().ok("wait", "--for", "leader")
    return node


@pytest.mark.timed
def test_a_join_raises_no_problem(first):
    with watched([first], poll_s=0) as seen:
        second = grow(first)
        with watched([second], poll_s=0) as seen_by_follower:
            third = grow(first)
    assert not seen and not seen_by_follower
    assert not past(first) and not past(second) and not past(third)


def test_the_certificate_suits_strict_clients(first):
    node = host(first.cluster, http="https = yes")
    done = works(first, "invite", node.name, node.address, "--host", "a.example,fd00::2", "--days", "30", "--json")
    assert f"for web2, {first.cluster.address}, a.example, fd00::2, localhost, 127.0.0.1, ::1" in done.stderr
    assert "secret" in done.stderr and json.loads(done.stdout)["id"] == members(first)["web2"]["id"]
    works(node, "join", stdin=done.stdout.encode())
    assert TIMEOUT in node.conf.read_text() and "heartbeat_interval" not in node.conf.read_text()
    start_as_voter(node, first)
    assert 29 * 86400 < node.status()["tls"]["cert_expires_in_s"] <= 30 * 86400
    for tls in (first.tls, node.tls):
        sh("openssl verify -x509_strict -purpose sslserver -CAfile ca.crt node.crt", tls)
    context = ssl.create_default_context(cafile=first.tls / "ca.crt")
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    for name in ("web2", "a.example", first.cluster.address):
        context.wrap_socket(node.connect_http(), server_hostname=name).close()


def test_commands_take_names_without_a_first_letter(first):
    for name in ("2b", "10-0-0-2.example", "_db"):
        use_name(first, host(first.cluster, raft=TIMEOUT), name)


def use_name(first, node, name):
    """The host joins with this name, gets each command that takes a member, and is removed."""
    node.conf.write_text(node.conf.read_text().replace(node.name, name))
    node.name = name
    works(node, "join", stdin=works(first, "invite", name, node.address, program=RAFTCTL).stdout.encode())
    start_as_voter(node, first)
    assert f"DNS:{name}," in sh("openssl x509 -in node.crt -noout -ext subjectAltName", node.tls).stdout
    assert first.run("lock", "--prefer", name, "job", "--", "true").returncode == 0
    first.ok("transfer", name)
    assert node.status()["leader"]["name"] == name
    first.ok("transfer", first.name)
    for words in (["set-address", node.address], ["demote"], ["promote"], ["demote"]):
        first.ok(words[0], name, *words[1:])
    works(node, "join", stdin=works(first, "invite", name, "--renew").stdout.encode())
    first.ok("remove-server", name)
    assert list(members(first)) == [first.name]
    node.stop()


@pytest.mark.parametrize("name, warning", [("10.0.0.1", "looks like an address"), ("42", "looks like an id"),
                                           ("o'hare", "cannot be written into an invitation"), ("1a", None)])
def test_init_warns_of_a_name_that_invite_refuses(make_cluster, name, warning):
    node = host(make_cluster(0))
    node.conf.write_text(node.conf.read_text().replace(node.name, name))
    said = works(node, "init", "--name", "prod", "--advertise", node.address).stderr
    assert f"the name of this node, '{name}', {warning}" in said if warning else "the name of this node" not in said


def test_mistakes_change_nothing(first, single):
    free = host(first.cluster).address
    for words, status, expected in [
            *(([name, free], 2, "looks like an id") for name in ("2", "0", "1.5", "123456789012")),
            *(([name, free], 2, "looks like an address") for name in ("10.0.0.2", "10.1.2", "::2", "[::2]", "2b:7400")),
            (["w" * 65, free], 2, "at most 64 bytes"),
            (["web2"], 2, "add --renew"),
            (["web2", "a b"], 2, "is not HOST[:PORT]"),
            (["web2", "0.0.0.0"], 2, "an address to listen on"),
            (["web2", free, "--host", "a:80"], 2, "without a port"),
            (["web1", free, "--renew"], 2, "takes no address"),
            (["web1", free], 1, "--renew"),
            (["web2", first.address], 1, "--replace"),
            (["web2", free, "--replace", "web1"], 1, "is this node"),
            (["web2", "192.0.2.2"], 1, "uses loopback"),
            (["web9", "--renew"], 7, "raftctl members"),
            (["web2", free, "--ca-key", first.dir / "none"], 7, "where raftctl init ran"),
            (["web2", free, "--ca-key", first.tls / "node.key"], 1, "is not the key of a CA"),
            (["web2", free, "--ca-key", first.tls / "ca.crt"], 1, "no private key")]:
        assert expected in refused(first, "invite", *words, status=status)
    assert "add-server" in refused(single[1], "invite", "web2", free)
    done = single[1].run("invite", "web2", free, "--config", first.conf, text=True)
    assert done.returncode == 1 and "does not run with" in done.stderr


def test_an_open_invitation_gets_another_line(first):
    node, other = host(first.cluster), host(first.cluster)
    reader, writer = os.pipe()
    os.close(reader)
    command = first.command("invite", node.name, node.address, "--config", first.conf, as_json=False)
    done = subprocess.run(command, stdout=writer, stderr=subprocess.PIPE, text=True, check=False)
    os.close(writer)
    assert done.returncode == 1 and "stays open" in done.stderr and "remove-server web2" in done.stderr
    invited = members(first)["web2"]

    assert "withdraw" in refused(first, "invite", node.name, other.address)
    assert "withdraw" in refused(first, "invite", other.name, node.address)
    assert "without --renew" in refused(first, "invite", node.name, "--renew")
    assert "without --learner" in refused(first, "invite", node.name, node.address, "--learner")
    saved = first.dir / "line"
    with open(saved, "wb") as out:
        saved.chmod(0o644)
        subprocess.run(command, stdout=out, check=True)
    assert saved.stat().st_mode & 0o777 == 0o600
    assert members(first)["web2"]["id"] == invited["id"] and invited["invited"]

    works(first, "invite", node.name, node.address, "--replace", invited["id"])
    assert members(first)["web2"]["id"] != invited["id"]
    assert "was withdrawn" in join_fails(node, saved.read_text())


def test_one_of_two_invitations_with_the_same_name_succeeds(first):
    grow(first)
    for name in ("a", "b", "c", "d"):
        addresses = [host(first.cluster).address for _ in range(2)]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            runs = [pool.submit(run, first, "invite", name, address) for address in addresses]
        assert sorted(done.result().returncode for done in runs) == [0, 1]
        assert [m["name"] for m in first.ok("members")["members"]].count(name) == 1


def test_replace_server_says_how_to_make_room(make_cluster):
    cluster = make_cluster(9).formed()
    leader = cluster.leader()
    old, new = cluster.others(leader)[0], cluster.add_node()
    replace = ("replace-server", old.id, new.id, new.address)
    answer = leader.ctl(*replace, timeout="30s")
    advice = f"run raftctl remove-server {old.id}, and then raftctl add-server {new.id} {new.address}"
    assert answer.error == "too_large" and answer.message.endswith(advice), answer
    leader.ok("demote", old.id)
    with AdminSocket(leader.sock) as connection:
        for number in range(100, 122):
            connection.send(("invite", {"member_id": number, "address": f"{cluster.address}:{number}",
                                        "learner": True, "timeout_ms": 20000}))
            while "role" not in (reply := connection.reply())[2]:
                assert reply[0] == 0, reply
    assert "remove one of them first" in leader.ctl("add-server", new.id, new.address, timeout="30s").message
    assert leader.ctl(*replace, timeout="30s").message.endswith(f"{advice} --learner")
    leader.ok("remove-server", old.id)
    leader.ok("add-server", new.id, new.address, "--learner", timeout="30s")


@pytest.mark.slow
def test_nothing_is_removed_if_the_new_voter_would_be_the_tenth(first):
    node = host(first.cluster)
    works(first, "invite", node.name, node.address)
    for _ in range(8):
        grow(first)
    assert "Demote a voter first" in refused(first, "invite", "new", node.address, "--replace", node.name)
    works(first, "invite", "new", node.address, "--replace", node.name, "--learner")


@pytest.mark.smoke
def test_a_dead_member_is_replaced(first):
    second, third = grow(first), grow(first)
    key = ("--ca-key", first.tls / "ca.key")
    node = host(first.cluster)
    node.name = "web1"
    replace = ("invite", "web1", node.address, *key, "--replace")

    first.ok("transfer", "web3")
    assert "answers at" in refused(second, *replace, "web1")
    first.ok("transfer", "web1")
    first.kill()
    assert "key is not in" in refused(second, "invite", "web4", node.address, "--replace", "web1")
    assert "Did you mean web1" in refused(second, "invite", "web4", node.address, *key, "--replace", "wep1", status=7)
    assert "is removed" in works(second, *replace, "web1").stderr
    invited = members(second)["web1"]["id"]
    works(third, *replace, first.id)
    line = works(second, *replace, "web1").stdout
    assert members(second)["web1"]["id"] == invited
    third.pause()  # one member that answers is enough
    node.conf.write_text(node.conf.read_text().replace("name = web4\n", ""))
    works(node, "join", stdin=line.encode())
    done = run(second, "invite", "web5", first.address, *key, timeout="500ms")
    assert done.returncode in (4, 5) and "needs a majority" in done.stderr
    works(second, "invite", "web3", "--renew", *key)
    third.resume()
    start_as_voter(node, second)
    assert len(members(second)) == 3


def test_no_member_answers(first):
    node = host(first.cluster)
    line = works(first, "invite", node.name, node.address).stdout
    first.pause()
    said = join_fails(node, line, timeout="300ms")
    assert f"{first.address} does not answer" in said and "firewall" in said
    first.resume()
    first.stop()
    assert f"connection refused by {first.address}" in join_fails(node, line)

    (first.tls / "node.key").unlink()  # raftd cannot start, and the renewal does not need it
    works(first, "join", stdin=works(first, "invite", "web1", "--renew").stdout.encode())
    first.start()
    works(node, "join", stdin=line.encode())


@pytest.mark.slow
def test_own_authorities(first):
    sh(f"""openssl req -x509 -newkey rsa:2048 -nodes -keyout rsa.key -out rsa.crt -days 40 -subj /CN=rsa {CA}
           openssl req -x509 -newkey ed25519 -nodes -keyout ed.key -out ed.crt -days 50 -subj /CN=ed {CA}
           openssl req -x509 -newkey {EC} -nodes -keyout mid.key -out mid.crt -days 60 -subj /CN=mid {CA} \
               -CA rsa.crt -CAkey rsa.key
           openssl req -new -newkey {EC} -nodes -keyout old.key -out old.csr -subj /CN=old {CA}
           printf '%s\\n' [old] database=index serial=serial new_certs_dir=. policy=any copy_extensions=copy \
               [any] commonName=supplied >old.conf; touch index
           openssl ca -batch -notext -config old.conf -name old -selfsign -keyfile old.key -in old.csr -out old.crt \
               -md sha256 -rand_serial -startdate 20200101000000Z -enddate 20200102000000Z
           openssl pkey -in ed.key -aes128 -passout pass:secret -out locked.key
           cat mid.key mid.crt >both.pem
           cat rsa.crt ed.crt old.crt >>ca.crt""", first.tls)
    renew = ("invite", "web1", "--renew", "--ca-key")
    for key, expected in [("locked.key", "password"), ("old.key", "to 2020-01-02, and the clock"),
                          ("mid.key", "is not the key of")]:
        assert expected in refused(first, *renew, first.tls / key)
    # The last key finds its certificate in node.crt.
    for key, days in [("rsa.key", 40), ("ed.key", 50), ("both.pem", 40), ("mid.key", 40)]:
        line = works(first, *renew, "/dev/stdin", stdin=(first.tls / key).read_bytes()).stdout
        works(first, "join", stdin=line.encode())
        assert (days - 1) * 86400 < first.status()["tls"]["cert_expires_in_s"] <= days * 86400
        sh("openssl verify -x509_strict -CAfile ca.crt -untrusted node.crt node.crt", first.tls)
    node = host(first.cluster)
    line = works(first, "invite", node.name, node.address, "--ca-key", first.tls / "mid.key", "--learner").stdout
    works(node, "join", stdin=line.encode())
    node.start()
    wait_until(lambda: node.status()["role"] == "learner", 20, "it is a member")
    assert not members(first)[node.name]["auto_promote"]
    for each in (node, first):  # the root leaves the file
        line = works(first, "invite", each.name, "--trust-only", "--ca-key", first.tls / "mid.key").stdout
        works(each, "join", stdin=line.encode())
        assert (each.tls / "ca.crt").read_text() == (first.tls / "mid.crt").read_text()
    node.restart().ok("put", "k", "v")
    sh("cp ed.crt ca.crt", first.tls)
    assert "members would refuse" in refused(first, *renew, first.tls / "both.pem")


@pytest.mark.slow
def test_add_server_prints_the_line_that_invites_the_host(make_cluster):
    first = found(make_cluster(0))
    node = first.cluster.add_node(start=False)
    rest = f"{node.address} | ssh {node.address.rpartition(':')[0]} 'raftctl join && systemctl enable --now raftd'"
    for _ in ("stopped", "running"):
        for words in ([node.address], [node.id, node.address]):
            answer = first.ctl("add-server", *words, timeout="5s")
            assert answer.code and answer.message.endswith(f"raftctl invite NAME {rest}"), answer
            assert "set [tls]" not in answer.message
        if not node.is_running():
            node.start()
    assert f"{node.address} --learner | ssh" in first.ctl("add-server", node.address, "--learner").message


def test_the_json_says_whether_the_cluster_has_changed(first):
    second, node = grow(first), host(first.cluster)
    invite = ("invite", node.name, node.address, "--json")
    assert [json.loads(works(first, *invite).stdout)["changed"] for _ in range(2)] == [True, False]
    assert json.loads(works(first, "invite", "other", node.address, "--replace", node.name, "--json").stdout)["changed"]
    for words in ([second.address], [second.address, "--replace", second.name], ["--renew"]):
        answer = json.loads(works(first, "invite", second.name, *words, "--json").stdout)
        assert (answer["changed"], answer["silent"]) == (False, False)


def test_the_json_of_a_renewal_says_whether_a_file_has_changed(first):
    for option, changes in (("--renew", [True, False]), ("--trust", [False]), ("--trust-only", [False])):
        line = works(first, "invite", first.name, option).stdout.encode()
        assert [json.loads(works(first, "join", "--json", stdin=line).stdout)["changed"] for _ in changes] == changes


@pytest.mark.parametrize("is_repeated", [True, False])
def test_the_role_of_a_removed_learner_is_kept_for_the_repeat(first, is_repeated):
    """The first run loses its connection between the removal and the invitation."""
    node = host(first.cluster)
    replace = ("invite", node.name, node.address, "--replace", "old", "--json")
    works(first, "invite", "old", node.address, "--learner")
    with relayed(first.sock, lambda data: b"\x06invite" in data) as path:
        assert run(first, "-s", path, *replace, timeout="2s").returncode
    assert list(members(first)) == [first.name]
    if not is_repeated:  # what it has left must not affect the replacement of a voter
        works(first, "invite", "old", node.address)
    assert json.loads(works(first, *replace).stdout)["learner"] == is_repeated
    assert members(first)[node.name]["auto_promote"] != is_repeated
    assert first.ok("list")["kvs"] == []


def await_silence(observer, node):
    wait_until(lambda: {m["id"]: m["answers"] for m in observer.status()["members"]}[node.id] is False, 20, "silence")


def test_the_invitation_of_a_silent_member_advises_to_replace_it(first):
    _, node = grow(first), grow(first)
    node.kill()
    await_silence(first, node)
    assert f"add --replace {node.name}" in works(first, "invite", node.name, node.address, "--quiet").stderr
    answer = json.loads(works(first, "invite", node.name, node.address, "--json").stdout)
    assert (answer["changed"], answer["silent"]) == (False, True)


@pytest.mark.parametrize("has_permit", [False, True])
def test_a_member_that_returns_is_not_replaced(first, has_permit):
    _, node = grow(first), grow(first)
    if has_permit:
        maintain(node).ends()
    node.kill()
    command = Command(first, "invite", "new", host(first.cluster).address, "--replace", node.name, "-c", first.conf)
    command.says("may be rebooting" if has_permit else "may be restarting")
    node.start()
    command.ends(1, "answers at")
    assert members(first)[node.name]["role"] == "voter"


def test_a_namesake_that_returns_is_no_longer_silent(first):
    _, node = grow(first), grow(first)
    node.kill()
    await_silence(first, node)
    command = Command(first, "invite", node.name, node.address, "--replace", node.name, "-c", first.conf)
    command.says("may be restarting")
    node.start()
    assert "does not answer;" not in command.ends(0, "is a member already").text


@pytest.mark.slow
@pytest.mark.no_sanitizer("libfaketime has to be the first library of raftctl")
@pytest.mark.parametrize("clock, words", [("+0 i0.2", []), ("+0", ["--force"])])
def test_a_member_that_has_died_in_its_maintenance_is_replaced(first, clock, words):
    """The five minutes pass by 0.2 s at each look at the clock. A fast clock would also shorten the time of a write."""
    _, node = grow(first), grow(first)
    maintain(node).ends()
    node.kill()
    line = ["invite", node.name, node.address, "--replace", node.name]
    assert "in maintenance" in refused(first, *line, status=5, timeout="2s")
    done = subprocess.run([RAFTCTL, *line, *words, "-c", first.conf], env=faked(clock), capture_output=True,
                          text=True, timeout=120 * SLOWDOWN, check=False)
    assert done.returncode == 0 and members(first)[node.name]["invited"], done.stderr
