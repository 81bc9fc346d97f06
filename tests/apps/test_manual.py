"""The manual pages and the completions. They contain all commands and options, and the programs
accept them."""
import email.utils
import os
import pathlib
import re
import subprocess
import sys
import tempfile

import pytest

import shipped
from harness import BUILD, RAFTCTL, RAFTD, ROOT

CONF = BUILD / "conf"
HERE = pathlib.Path(__file__).parent
SCRATCH = tempfile.TemporaryDirectory(prefix="raftd-manual-")
PAGES = ["raftctl.1", "raftd.conf.5", "raftd-api.7", "raftd-http.7", "raftd-recovery.7", "raftd.8"]


def run(*words, **options):
    return subprocess.run([*map(str, words)], capture_output=True, text=True, check=False, timeout=300,
                          stdin=subprocess.DEVNULL, **options)


def page(name):
    """The text of a page, without the control characters of bold letters."""
    done = run("mandoc", "-Tascii", "-O", "width=100", CONF / name)
    assert done.returncode == 0, done.stderr
    return re.sub(".\b", "", done.stdout)


def heads(text, indent=5):
    """The first words of all entries in a page's lists."""
    return set(re.findall(rf"^ {{{indent}}}(\S+)", text, re.M))


def raftctl_help(*words):
    done = run(RAFTCTL, "help", *words)
    assert done.returncode == 0
    return done.stdout


def commands():
    listed = raftctl_help().partition("\nUsage: ")[2].partition("\nOptions ")[0]
    found = re.findall(r"^  ([a-z]\S*)", listed, re.M)
    assert "status" in found and "help" in found
    return found


def options_in(text):
    return set(re.findall(r"^ {2,6}(?:-\w, )?(--[a-z-]+)", text, re.M))


@pytest.mark.parametrize("name", PAGES)
def test_mandoc_finds_no_mistake(name):
    lines = run("mandoc", "-Tlint", CONF / name).stdout.splitlines()
    # Other pages may not be installed here. The next test checks that they exist.
    assert [x for x in lines if "referenced manual not found" not in x] == []


@pytest.mark.parametrize("name", PAGES)
def test_pages_name_pages_and_files_that_exist(name):
    text = (CONF / name).read_text()
    for other, section in re.findall(r"^\.Xr (raft\S+) (\d)", text, re.M):
        assert f"{other}.{section}" in PAGES
    for path in re.findall(r"share/doc/raftd/(\S+)", text):
        assert shipped.doc(path).exists(), path


@pytest.mark.parametrize("name", PAGES)
def test_pages_have_the_date_of_the_release(name):
    signed = re.search(r"^ -- .*>  (.*)", (ROOT / "debian/changelog").read_text(), re.M)[1]
    day = email.utils.parsedate_to_datetime(signed)
    assert (CONF / name).read_text().startswith(f".Dd {day:%B} {day.day}, {day.year}\n")


def test_the_recovery_page_holds_the_steps():
    """The same steps as in the tests (test_recovery_page.py)."""
    text = page("raftd-recovery.7").partition("\nCOMMANDS\n")[0]
    blocks = re.findall(r"^```sh\n(.*?)^```", (ROOT / "docs/recovery.md").read_text(), re.S | re.M)
    steps = [line for block in blocks for line in block.splitlines()]
    assert len(steps) > 30
    shown = [line.strip() for line in text.splitlines()]
    assert [line for line in shown if line in steps] == steps


def test_the_recovery_page_has_only_what_a_manual_page_can_show():
    """daemon/manual/markdown.c would join the rows of a table or a list into one paragraph, and drop a subheading."""
    assert re.findall(r"^(?:\||[-*] |\d+\. |###).*", (ROOT / "docs/recovery.md").read_text(), re.M) == []


def test_each_guarantee_has_tests_that_exist():
    text = (ROOT / "docs/reliability.md").read_text()
    guarantees = (ROOT / "README.md").read_text().partition("## What it guarantees")[2].partition("\n## ")[0]
    promises = re.findall(r"^- \*\*(.*?)\.?\*\*", guarantees, re.M)
    assert len(promises) > 5 and all(f"| **{promise}** |" in text for promise in promises)
    table = text.partition("| promise |")[2].partition("\n\n")[0]
    cells = " ".join(row.split("|")[2] for row in table.splitlines()[2:])
    names = re.findall(r"`(.*?)`", cells)
    campaigns = run(sys.executable, "-m", "pytest", "--co", "-q", "-pno:cacheprovider", ROOT / "tests/campaigns").stdout
    assert len(names) > 20
    for name in names:
        file, _, test = name.partition("::")
        assert f"[{name}" in campaigns or (ROOT / file).exists(), name
        assert not test or f"def {test}(" in (ROOT / file).read_text(), name


def test_every_option_of_the_configuration(tmp_path):
    conf = tmp_path / "raftd.conf"
    conf.write_text("[node]\nid = 1\n")
    dumped = run(RAFTD, "-c", conf, "--dump-config").stdout
    text = page("raftd.conf.5")
    sections = re.split(r"^\[(\w+)\]$", dumped, flags=re.M)[1:]
    assert len(sections) == 2 * 10
    for section, keys in zip(sections[::2], sections[1::2]):
        described = text.partition(f"Section [{section}]\n")[2].partition("   Section [")[0]
        missing = set(re.findall(r"^(\w+) =", keys, re.M)) - heads(described)
        assert not missing, (section, missing)
        for key in re.findall(r"^(\w+) =", keys, re.M):
            assert f"RAFTD_{section}_{key}.".upper() in described


def test_every_command_and_its_options():
    text = page("raftctl.1").partition("\nCOMMANDS\n")[2].partition("\nHANDING OVER\n")[0]
    entries = dict(re.findall(r"^     (\S+)(.*?)(?=^     \S|\Z)", text, re.M | re.S))
    for command in commands():
        own = raftctl_help(command).partition("\nOptions:\n")[2].partition("\nOptions of every")[0]
        missing = options_in(own) - set(re.findall(r"--[a-z-]+", entries[command]))
        assert not missing, (command, missing)


def test_an_option_has_the_meaning_that_its_command_gives_it():
    own = "take --address even if another host answers for it"
    assert own in " ".join(raftctl_help("lock").split()) and own in " ".join(page("raftctl.1").split())


@pytest.mark.parametrize("name, program", [("raftctl.1", RAFTCTL), ("raftd.8", RAFTD)])
def test_every_option_of_a_program(name, program):
    text = page(name)
    shown = options_in(run(program, "--help").stdout)
    assert shown >= {"--help", "--version"}
    missing = shown - set(re.findall(r"--[a-z-]+", text))
    assert not missing


def test_the_reference_for_browsers_is_current():
    done = run(ROOT / "scripts/reference", "--check")
    assert done.returncode == 0, done.stderr


def test_every_problem():
    codes = set(re.findall(r'X\(\w+, "(\w+)"', (ROOT / "daemon/core/health/problem_codes.h").read_text()))
    assert len(codes) > 30 and heads(page("raftd-http.7")) >= codes
    done = run(ROOT / "scripts/symptoms", "--check")
    assert done.returncode == 0, done.stderr
    for choices in re.findall(r'code(?:=~|!~|", )"(.*?)"', shipped.doc("prometheus/raftd.rules.yml").read_text()):
        for pattern in choices.split("|"):
            assert any(re.fullmatch(pattern, code) for code in codes), f"an alert has the unknown code {pattern}"


def test_every_metric_and_path(single):
    node = single[1]
    entries = heads(page("raftd-http.7"))
    served = set(re.findall(r"^# TYPE (\S+)", node.get("/metrics").text, re.M))
    assert served and not served - entries, served - entries
    paths = set(re.findall(r"/[\w/.]+", node.get("/none").text.partition("there are")[2]))
    assert "/v1/leader" in paths and not paths - entries, paths - entries


# ---- Completions ----

BASH = r"""
compopt() { :; }
. "$1"; shift
COMP_WORDS=("$@"); COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
_raftctl
printf '%s\n' "${COMPREPLY[@]}"
"""


WITH_RAFTCTL = {**os.environ, "PATH": f"{RAFTCTL.parent}:{os.environ['PATH']}", "RAFTCTL_SOCKET": "/none"}


def bash(*words, env=None):
    done = run("bash", "-c", BASH, "bash", CONF / "raftctl", "raftctl", *words, cwd=CONF, env=env or WITH_RAFTCTL)
    return set(done.stdout.split())


def zsh(*words, env=None):
    done = run("zsh", "-f", HERE / "complete.zsh", CONF, f"{SCRATCH.name}/zcompdump", " ".join(["raftctl", *words]),
               cwd=CONF, env=env or WITH_RAFTCTL)
    assert done.returncode == 0 and done.stderr == "", done
    return set(done.stdout.split())


def fish(*words, env=None):
    line = " ".join(["raftctl", *words])
    done = run("fish", "--no-config", "-c", f"source {CONF}/raftctl.fish; complete -C '{line}'", cwd=CONF,
               env=env or WITH_RAFTCTL)
    assert done.returncode == 0 and done.stderr == "", done
    return {x.split("\t")[0] for x in done.stdout.splitlines()}


HEAVY = pytest.mark.heavy
SHELLS = pytest.mark.parametrize("complete", [bash, pytest.param(zsh, marks=HEAVY), pytest.param(fish, marks=HEAVY)])


@pytest.mark.parametrize("words", [["bash", "-n", "raftctl"], ["shellcheck", "raftctl"],
                                   pytest.param(["zsh", "-n", "_raftctl"], marks=HEAVY),
                                   pytest.param(["fish", "--no-execute", "raftctl.fish"], marks=HEAVY)],
                         ids=lambda x: x[0])
def test_shells_accept_the_completions(words):
    done = run(*words, cwd=CONF)
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")


@SHELLS
def test_completions(complete):
    assert complete("") >= set(commands())
    assert complete("--timeout", "2s", "") >= set(commands()), "after options, too"
    assert complete("is-l") == {"is-leader"}
    assert complete("wait", "--for", "") == {"has-leader", "leader", "voter", "caught-up"}
    assert complete("--timeout", "2s", "log-level", "") == {"error", "warning", "notice", "info", "debug"}
    assert complete("recover", "--revision", "") == {"short"}
    assert complete("raise-level", "") == {"2", "3"}
    assert complete("put", "k", "--if") == {"--if-revision"}
    assert "--if-revision" not in complete("get", "k", "--")
    assert "--stale" not in complete("put", "get", "--"), "get is a key here"
    assert "raftctl.1" in complete("backup", "raftctl."), "files"
    assert complete("lock", "mail", "--va") == {"--value"}
    assert "raftctl.1" in complete("lock", "mail", "--", "raftctl."), "the command under a lock"
    for command in commands():
        own = options_in(raftctl_help(command)) - {"--version", "--help"}
        assert not own - complete(command, "--"), command


def test_bash_makes_an_equals_sign_a_word():
    assert bash("wait", "--for", "=", "") == {"has-leader", "leader", "voter", "caught-up"}
    assert bash("wait", "--for", "=") == {"has-leader", "leader", "voter", "caught-up"}
    assert bash("--timeout", "=", "2s", "is-l") == {"is-leader"}
    assert bash("wait", "--for", "=", "leader", "--tim") == {"--timeout"}


@SHELLS
def test_member_ids_come_from_raftd(complete, trio):
    """From the raftd that the command would use. If there is none, the completion is empty and
    returns at once."""
    env = {**WITH_RAFTCTL, "RAFTCTL_SOCKET": str(trio[1].sock)}
    for command in ("remove-server", "promote", "demote", "transfer", "replace-server"):
        assert complete(command, "", env=env) == {"1", "2", "3"}, command
    assert complete("-s", "/none", "transfer", "", env=env) == set()
    assert complete("transfer", "") == set()
    assert complete("-s", str(trio[2].sock), "transfer", "", env=env) == {"1", "2", "3"}
    for sock, ids in (trio[2].sock, {"1", "2", "3"}), ("/none", set()):
        one_word = ["--socket", "=", str(sock)] if complete is bash else [f"--socket={sock}"]
        assert complete(*one_word, "transfer", "", env=env) == ids, one_word
