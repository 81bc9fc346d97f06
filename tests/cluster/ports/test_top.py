"""`raftctl top` in a real terminal, and `history` and `locks`. The unit tests cover the layout."""
import os
import re
import shlex
import shutil
import signal

import pytest
from harness import RAFTCTL, wait_until
from inject import has_ended
from needs import needs_program
from nobody import as_nobody
from tmux import Terminal

LIVE = (r"^health ", r"^q quit .*\n\Z")
COLOUR = re.compile(r"\x1b\[(\d+;)*[34][0-7][;m]")


@pytest.fixture
def terminal(make_cluster):
    made = Terminal(make_cluster(0).dir, 80, 24)
    yield made
    made.close()


@pytest.fixture
def node(single):
    return single[1]


def top(node, program=None):
    return shlex.join(map(str, node.command("top", as_json=False, program=program)))


def hold(node, locks):
    """Take locks, all with one lease."""
    lease = node.ok("add-lease", "--ttl", "600s")["lease"]
    with node.batch() as batch:
        for name, value in locks.items():
            assert "error" not in batch.ask(shlex.join(["put", f"{name}/{lease}", value, "--lease", lease]))
    return lease


def left_with(terminal, status):
    terminal.shows("ready>$", without="q quit")
    terminal.enter("echo status=$?")
    terminal.shows(f"status={status}$")
    assert [terminal.value(name) for name in ("alternate_on", "cursor_flag", "keypad_cursor_flag")] == ["0", "1", "0"]


# ---- The cluster ----

@pytest.mark.parametrize("size", [(80, 24), (200, 50)], ids=["80x24", "200x50"])
def test_a_hand_over_and_a_loss_of_quorum(brisk, terminal, size):
    node = brisk[1]
    brisk.linked()
    lease = hold(node, {"mailer": "host-a"})
    terminal.resize(*size)
    terminal.enter(top(node))
    terminal.shows(r"^health +healthy: 3 voters", r"^\* +n1 +1 ", "LAG +CONTACT +ANSWERS +DISK +VERSION",
                   r"^mailer +held +\S+ +host-a ", rf"^{lease} +10m00s +1 +mailer +host-a",
                   rf"^-- Locks.{{{size[0] - 9}}}-$")

    def handed_over():
        target = brisk.others(brisk.leader())[0]
        return node.ctl("transfer", target.id).code == 0 and target
    new = wait_until(handed_over, 60, "a hand-over").id
    terminal.shows(rf"\d\d:\d\d:\d\d +\d+ +n{new} .*hand")
    assert re.search(rf"\d\d:\d\d:\d\d +\d+ +{new} .*hand", node.run("history", text=True).stdout)
    wait_until(lambda: re.search(r"leader +n{0} .* n{0} +{0} +leader ".format(brisk.leader().id), terminal.text(),
                                 re.S), 30, "the screen names the leader")

    brisk[2].kill()
    terminal.shows("^health +degraded", r" n2 .* NO, for ")
    brisk[3].kill()
    terminal.shows("^health +NO QUORUM", "the cluster has no quorum: 1 of 3", "^leader +none", "^mailer ",
                   r":\d\d +\d+ +none ")
    assert "may be out of date" in node.run("locks", text=True).stderr
    brisk[2].start()
    brisk[3].start()
    terminal.shows("^health +healthy", without="NO, for")
    terminal.press("q")
    left_with(terminal, 0)


def test_raftd_is_absent_unconfigured_restarts_and_hangs(make_cluster, terminal):
    node = make_cluster(1, founding=False)[1]
    terminal.enter(top(node))
    terminal.shows("^NO DATA +no raftd at")
    node.start()
    terminal.shows("^health +unconfigured", "Members: 0")
    node.ok("bootstrap")
    terminal.shows(r"^leader +n1 .* lease \d")
    node.kill()
    terminal.shows("^OLD DATA", " n1 +1 +leader", without="health ")
    node.start()
    terminal.shows(*LIVE, without="OLD DATA")
    node.pause()
    terminal.shows("^OLD DATA", "hangs")
    node.resume()
    terminal.shows(*LIVE, without="OLD DATA")
    node.pause()
    terminal.shows("^OLD DATA")
    terminal.press("q")
    left_with(terminal, 0)


def test_rates(node, terminal):
    def shows_load():
        node.ok("put", "k", "v")
        node.ok("get", "k")
        return re.search(r"load +(?!0 )[\d.]+ writes/s, (?!0 )[\d.]+ reads/s", terminal.text())
    terminal.enter(top(node))
    terminal.shows("^load +0 writes/s, 0 reads/s")
    wait_until(shows_load, 30, "rates above 0")


def test_a_user_without_rights(make_cluster, terminal):
    prefix = as_nobody()
    if prefix is None:
        pytest.skip("needs root or sudo without a password, to become another user")
    node = make_cluster(1, options={"http.show_locks": "no"}).formed()[1]
    node.dir.chmod(0o755)
    program = shutil.copy(RAFTCTL, node.dir)
    hold(node, {"mailer": "host-a"})
    terminal.enter(f"{shlex.join(prefix)} {top(node, program)}")
    terminal.shows(*LIVE, " n1 +1 +leader", "Leases: this user may not see them")
    assert "only to root" in node.run("locks", prefix=prefix, program=program, text=True).stderr
    assert node.run("history", prefix=prefix, program=program).returncode == 0
    assert node.run("history", "--lock", "mailer", prefix=prefix, program=program).returncode != 0


# ---- The terminal ----

@pytest.mark.smoke
@needs_program("tmux")
def test_keys_and_sizes(node, terminal):
    hold(node, {f"job{i}": f"host{41 - i}" for i in range(1, 41)})
    terminal.enter(f"LINES=10 COLUMNS=30 {top(node)}")
    terminal.shows(*LIVE, r"Locks: 1-\d+ of 40, by state", "LEASE\njob1 ")
    for keys, pattern in [("Down Down Down Up Enter", r"^lock +job2$[\s\S]*host39 .* was free"),
                          ("Escape", "Members"), ("End", "-40 of 40"),
                          ("Escape", "Locks: 1-"), ("s s s", "by holder.*\n.*\njob40 "),
                          ("r", "reversed.*\n.*\njob1 "), ("?", "^Keys"), ("Escape", "Members"),
                          ("Tab Right", r"\[2 locks\]"), ("C-Up NPage NPage", r"Locks: [12]\d-3\d of 40"),
                          ("Left BTab", r"\[0 all\]")]:
        terminal.press(*keys.split())
        terminal.shows(pattern)
    for size, pattern in [((20, 3), r"\Ahealth "), ((2, 1), r"\A\.\.$"), ((120, 70), "Locks: 40, ")]:
        terminal.resize(*size)
        terminal.shows(pattern)
    terminal.tmux("send-keys", "-R")  # tmux clears the screen, and top does not know it
    terminal.press("C-l")
    terminal.shows(*LIVE)


@pytest.mark.parametrize("env, name, coloured", [
    ("", "日本é", True), ("LC_ALL=C NO_COLOR=1", "???", False), ("LC_ALL=xx_XX.UTF-8 TERM=too-new", "日本é", True),
    ("TERM=vt100", "日本é", False)], ids=["usual", "plain", "unknown", "vt100"])
def test_locales_colours_and_control_characters(node, terminal, env, name, coloured):
    hold(node, {"日本é": "a\x1b[2Jb\x9bc"})
    terminal.enter(f"env {env} {top(node)}")
    terminal.shows(*LIVE, "^" + re.escape(name) + r" +held +\S+ +" + re.escape(r"a\x1b[2Jb\xc2\x9bc"))
    assert bool(COLOUR.search(terminal.text(styles=True))) == coloured


def test_signals_restore_the_terminal(node, terminal):
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        terminal.enter(top(node))
        terminal.shows(*LIVE)
        if number == signal.SIGINT:
            terminal.press("C-c")
        else:
            os.kill(terminal.job(), number)
        left_with(terminal, 128 + number)


def test_job_control(node, terminal):
    terminal.enter(top(node))
    terminal.shows(*LIVE)
    pid = terminal.job()
    terminal.press("C-z")
    left_with(terminal, 128 + signal.SIGTSTP)
    terminal.resize(100, 30)
    terminal.enter("fg")
    terminal.shows(*LIVE, "^-- Members.{90}$")
    terminal.press("Right")
    terminal.shows(r"\[1 members\]")
    terminal.press("C-z")
    terminal.shows("ready>$", without="q quit")
    terminal.enter("bg; wait %1; kill %1")
    wait_until(lambda: has_ended(pid), 30, "kill ends a top in the background")


def test_it_ends_with_its_terminal_even_without_sighup(node, terminal):
    # LeakSanitizer stops the process at its exit, and hangs if the terminal's SIGCONT arrives just then.
    terminal.enter(f"env --ignore-signal=HUP LSAN_OPTIONS=detect_leaks=0 {top(node)}")
    terminal.shows(*LIVE)
    pid = terminal.job()
    terminal.close()
    wait_until(lambda: has_ended(pid), 30, "top ends")


@pytest.mark.parametrize("env", ["TERM=dumb", "-u TERM"])
def test_a_simple_terminal_gets_one_snapshot(node, terminal, env):
    terminal.resize(80, 40)
    terminal.enter(f"env {env} {top(node)}")
    terminal.shows("top prints one snapshot", "^-- History")
    left_with(terminal, 0)


# ---- Without a terminal ----

def test_a_pipe_gets_one_snapshot_and_no_claim(node):
    text = node.run("top", text=True).stdout
    assert "0 writes/s" in text and "-- Members: 1" in text and "\x1b" not in text
    status = node.ok("top")["status"]
    assert status["state"] == "leader" and not status.get("is_leader")
    node.stop()
    assert node.run("top").returncode == 3


def test_locks(node):
    assert node.run("locks", text=True).stderr == "no locks\n"
    node.ok("remove-lease", "--force", hold(node, {"over": "host-a"}))
    assert re.fullmatch(r"LOCK .*\nover +- .* free\n", node.run("locks", text=True).stdout)
    lease = hold(node, {"mailer": "host-a"})
    assert re.fullmatch(rf"LOCK .*\nmailer +host-a +\d+ +0 +10m00s +{lease} +\S+ +\S+ +- +held\nover .* free\n",
                        node.run("locks", text=True).stdout)
    assert [lock["name"] for lock in node.ok("locks")["locks"]] == ["mailer"]
    assert re.fullmatch(r"TIME +MEMBER +HOLDER +FENCE +GAP +REASON\n.* host-a .* free\n",
                        node.run("history", "--lock", "mailer", text=True).stdout)
    assert "no holder of the lock 'mail'" in node.run("history", "--lock", "mail", text=True).stderr
    names = sorted(f"job{i}" for i in range(210))
    hold(node, dict.fromkeys(names, "host-b"))
    every = node.ok("locks")
    assert "next" not in every and [lock["name"] for lock in every["free_locks"]] == ["over"]
    assert ([lock["name"] for lock in every["locks"]], every["locks_count"]) == (names + ["mailer"], 211)
