"""`raftctl health --plugin`, the check for Nagios, Icinga and Checkmk."""
import re

import pytest
from harness import wait_until
from nobody import as_nobody
from viewing import SERVICE, STUCK, noted

WORDS = ["OK", "WARNING", "CRITICAL", "UNKNOWN"]


def check(node, *words, **options):
    """(exit status, output). The two always agree, and only the first line may have performance data."""
    done = node.run("health", "--plugin", *words, text=True, **options)
    assert done.stdout.startswith(f"RAFTD {WORDS[done.returncode]} - ") and done.stderr == "", done
    assert re.fullmatch(r"[^|\n]+( \|( \w+=\d+)+)?\n[^|]*", done.stdout), done
    return done.returncode, done.stdout


def comes(node, status, pattern, **options):
    def matches():
        code, text = check(node, **options)
        return code == status and re.search(pattern, text) and text
    return wait_until(matches, 60, f"{WORDS[status]} with {pattern}", poll_s=0.2)


@pytest.mark.smoke
def test_one_dead_voter_warns_and_no_quorum_is_critical(brisk):
    one, two, three = brisk
    assert comes(one, 0, "") == ("RAFTD OK - healthy: 3 voters, tolerates 1 failure"
                                 " | tolerates=1 voters=3 reachable=3 critical=0 warnings=0\n")
    three.kill()
    comes(one, 1, r"^[^\n]*n3.* reachable=2 critical=0 warnings=1\nwarning +n3 ")
    assert [problem["subject"] for problem in one.ctl("health").obj["problems"]] == ["n3"]
    assert check(three)[0] == 2 and "no raftd at" in check(three)[1]
    two.kill()
    comes(one, 2, "reachable=1")


@pytest.mark.timed
def test_a_raftd_that_hangs_is_critical_within_the_limit_of_nrpe(single):
    node = single[1]
    comes(node, 0, "tolerates=0")
    assert check(node, "--tolerates", 1)[0] == 1
    node.pause()
    assert check(node, prefix=["timeout", "10"])[0] == 2
    node.resume()


@pytest.mark.parametrize("words", [["--tolerates", "many"], ["--json"], ["--warning=1"], ["a|b=1"]], ids=str)
def test_a_wrong_command_line_is_unknown(single, words):
    assert check(single[1], *words)[0] == 3
    assert single[1].run(*words, "--plugin", "health").returncode == (2 if words == ["a|b=1"] else 3)


@pytest.mark.parametrize("shows, name", [("yes", r"db\?x=1"), ("no", "")])
def test_a_user_without_rights(make_cluster, shows, name):
    if not (nobody := as_nobody()):
        pytest.skip("only root can change the user")
    node = make_cluster(1, options={"http.show_locks": shows}).formed()[1]
    noted(node, "db|x=1", SERVICE | STUCK, 'it does not stop: "secret"')
    text = comes(node, 2, f"{name}.*(stuck|cannot stop)", prefix=nobody)
    assert "secret" not in text and ("x=1" in text) == bool(name)
    node.sock.chmod(0o600)
    assert check(node, prefix=nobody)[0] == 3
