"""A line of a lock's file does what it seems to do, or --dry-run and the start say what is wrong."""
import json
import os
import subprocess

import pytest
from exec_jobs import FAILED, Exec, comm
from harness import RAFTCTL, wait_until
from lan import ip
from sites import V4, V6

SCRIPTS = {"c.sh": '#!/bin/sh\necho "$@" >> "$0.ran"\n', "my check": "#!/bin/sh\n", "bare.sh": "true\n"}

DOUBTFUL = {
    'check = "@/c.sh a" && "@/c.sh b"': "there is no program '@/c.sh a'",
    'check = "@/c.sh a" ; why': "there is no program '@/c.sh a'",
    "check = @/none.sh": "there is no program '@/none.sh'",
    "ready = @/c.sh >/dev/null 2>&1 && no-such-tool x": "there is no program 'no-such-tool'",
    "check = @/plain.sh": "is not executable. Run: chmod +x",
    "check = @": "is not a regular file",
    "check = ./c.sh": "systemd will not find './c.sh'",
    "check = c.sh": "systemd will not find 'c.sh'",
    'check = "@/c.sh a': "/bin/sh cannot parse it",
    "check = @/c.sh it's": "/bin/sh cannot parse it",
    "check = @/c.sh &&": "/bin/sh cannot parse it",
    "check = @/c.sh#why": "there is no program '@/c.sh#why'",
    "check = @/c.sh ; some reason": "there is no program 'some'",
    "check = @/c.sh\u00a0a": "no-break space",
    "check = @/c.sh \u201ca b\u201d": "curly quote",
    "notify = if true; then @/c.sh; fi": "where the arguments belong",
    'value = "10.0.0.1:80': "is read with its quotes; put one pair of other quotes",
    "value = pg://h/?token=secret #main": "value: is read with its comment sign; put",
    "prefer = web1, web2": "Name one member",
    "value = http://{{ host }}:80": "has a placeholder",
    "attach = @/c.sh move": "gets two such words",
    "wait-timeout = 2s": "a standby exits",
}

SOUND = ["@/c.sh", '"@/c.sh a"', '"@/my check"', "'@/my check' a\t# it's fine", "@/bare.sh", "@/c.sh a && @/c.sh b",
         "@/c.sh >/dev/null 2>&1", "2>/dev/null @/c.sh", "test ! -e /x || ! echo no; exit 0", "[ -e /x ]",
         ": ; cd @ && ./c.sh",
         "true || { @/c.sh; sleep 1; }", "if true; then (@/c.sh); else false; fi", "f() { true; }; f",
         'test "$(echo "a # b" | cat)" = x', "test `echo a b` = x", "$HOME/x", "for i in a b; do echo $i; done",
         "case x in a|b) true;; *) false;; esac", "env A=1 timeout -k 1 2 @/c.sh", "sh -c 'exit 0'", "echo http://x/#a",
         "PATH=@ c.sh", "test $((1 + 2)) = 3", "echo 'caf\u00e9 \u2013 x'"]


@pytest.fixture(name="place")
def _place(tmp_path):
    for name, text in SCRIPTS.items():
        (tmp_path / name).write_bytes(text.encode())
        (tmp_path / name).chmod(0o755)
    (tmp_path / "plain.sh").write_text("#!/bin/sh\n")
    return tmp_path


def write(place, *lines):
    file = place / "m.conf"
    file.touch(0o644)
    file.write_text("".join(line.replace("@", str(place)).replace(f"${place}", "$@") + "\n" for line in lines))
    return file


def dry_run(place, *lines, options=(), socket="/no/raftd"):
    done = subprocess.run([RAFTCTL, "-s", socket, "lock", "m", "-c", write(place, *lines), "--dry-run", *options],
                          cwd=place, env={**os.environ, "PATH": f"{place}:{os.environ['PATH']}"}, capture_output=True,
                          text=True, timeout=60, check=False)
    assert done.returncode == 0 and not (place / "c.sh.ran").exists(), done.stderr
    return done


@pytest.mark.parametrize("line", DOUBTFUL)
def test_a_line_that_cannot_work_gets_a_warning(place, line):
    done = dry_run(place, line, "" if line.startswith("notify") else "notify = true")
    assert f"warning: {place}/m.conf:1: {line.split()[0]}: " in done.stderr
    assert DOUBTFUL[line].replace("@", str(place)) in done.stderr
    assert "is valid, but may not work as it is written (1 warning): 0 addresses" in done.stdout


def test_a_line_that_works_gets_none(place):
    for script in SOUND:
        done = dry_run(place, f"check = {script}", 'notify = @/c.sh "$@" | cat')
        assert done.stdout == f"{place}/m.conf is valid: 0 addresses, 0 units\n", done.stderr


@pytest.mark.smoke
def test_the_file_is_shown_as_it_was_understood(place):
    lines = ("TTL: '5s' ; why", "notify = @/c.sh\t# why", 'check = "@/none a"', "force = no")
    assert dry_run(place, *lines, options=("--grace", "1s")).stderr.splitlines()[2:7] == [
        "  line 1   ttl = 5s", "  line 4   force = no", f'  line 2   notify = {place}/c.sh "$@"',
        "  option   grace = 1s", f"  line 3   check = {place}/none a"]
    answer = json.loads(dry_run(place, *lines, options=("--json",)).stdout)
    assert (answer["valid"], answer["addresses"], answer["units"], len(answer["warnings"])) == (True, 0, 0, 1)
    assert answer["keys"][1] == {"key": "ttl", "value": "5s", "line": 1}


def test_prefer_is_compared_with_the_members(make_cluster, place):
    node = make_cluster(1).formed()[1]
    for member, is_known in {"n1": True, "1": True, "wbe1": False, "7": False}.items():
        done = dry_run(place, "notify = true", f"prefer = {member}", socket=node.sock)
        assert ("is valid:" in done.stdout) == is_known != ("Name one of: n1 (id 1)" in done.stderr)
    assert "prefer = n1 is not checked" in dry_run(place, "notify = true", "prefer = n1").stderr


@pytest.mark.parametrize("rest", ["\t# why", " # it gets $3", " >/dev/null\t#why"])
def test_notify_gets_its_arguments_before_a_comment(make_cluster, place, rest):
    ran = place / "c.sh.ran"
    with Exec(make_cluster(1).formed()[1], options=("--config", write(place, f"notify = @/c.sh{rest}")), lock="m"):
        wait_until(lambda: ran.exists() and ran.read_text(), 30, "the script has run")
        assert ran.read_text().startswith("INSTANCE m ")


def test_the_start_warns_and_goes_on(make_cluster, place):
    with Exec(make_cluster(1).formed()[1], options=("--config", write(place, "notify = @/plain.sh")), lock="m") as job:
        job.said("the lock is acquired", 30)
        assert f"m.conf:1: notify: {place}/plain.sh is not executable" in job.err


@pytest.mark.parametrize("address", [f"{V4}/24", f"{V4}/32", f"{V6}/64"])
def test_keepalived_may_still_have_the_address(site, address):
    ip(f"address add {address} dev eth1", site.hosts[1].inside)
    job = site.start(1, "--dry-run", *site.file(1, f"address = {address}%eth1"))
    assert job.wait() == 0 and "Stop and disable keepalived" in job.err and "(1 warning): 1 address" in job.out
    job = site.start(1, "--dry-run", *site.file(1, f"address = {address}%eth1", "address = 10.0.0.7%eth7"))
    assert job.wait() == FAILED and "host1.conf:2: " in job.err


@pytest.mark.parametrize(("place", "status"), [(1, 0), (2, FAILED)])
def test_only_a_keepalived_in_this_network_explains_the_first_address(site, tmp_path, place, status):
    (tmp_path / "keepalived").symlink_to("/bin/cat")
    with subprocess.Popen([*site.hosts[place].inside, tmp_path / "keepalived"], stdin=subprocess.PIPE) as daemon:
        wait_until(lambda: comm(daemon.pid) == "keepalived", 30, "it runs")
        assert site.start(1, "--dry-run", *site.file(1, "address = 10.0.0.1")).wait() == status
