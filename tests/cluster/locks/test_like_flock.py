"""A command under `raftctl lock` or `exec` behaves as under flock(1). In the tables, $L is each of the three."""
import os
import re
import signal
import subprocess
import sys
import uuid

import pytest
from exec_jobs import FAILED, LOST, MARK, WAITED, Scanner, comm
from harness import RAFTCTL, SLOWDOWN, Cluster, timeout_for, process_state, wait_until
from terminal import Terminal

PROGRAMS = {
    "idle": "#!/bin/sh\necho ready; exec sleep 1d\n",
    "ask": '#!/bin/sh\necho ready; read x </dev/tty; echo "got $x"\n',
    "later": "#!/bin/sh\necho ready; read x <pipe; exec ./ask\n",
    "fifo": '#!/bin/sh\necho ready; read x <pipe; echo "got $x"\n',
    "pager": '#!/bin/sh\nread x; echo "paged $x"; read x </dev/tty; echo "key $x" >pipe; cat\n',
    "scattered": "#!/bin/sh\ntrap '' TERM HUP; setsid sh -c 'sleep 1d & echo ready; wait' & wait\n",
    "plain": 'echo "no #! and $1"\n',
    "signals": f"#!{sys.executable} -uS\nfrom signal import *\nwanted = {{SIGINT, SIGTERM, SIGWINCH}}\n"
               "pthread_sigmask(SIG_BLOCK, wanted)\nprint('ready')\nwhile True: print(sigwait(wanted).name)\n",
}
SIGNALS = "grep -E '^Sig(Blk|Ign)' /proc/self/status"

# The output and the exit status of these scripts are compared.
SCRIPTS = {
    "statuses": "for n in 0 1 75 130 255; do $L sh -c \"exit $n\"; echo $?; done",
    "death by a signal": "for n in INT TERM KILL PIPE; do $L sh -c \"kill -$n \\$\\$\"; echo $?; done",
    "arguments": "$L printf '<%s>' '' 'a b' -- --help '*'",
    "input is left for the next command": "printf 'a\\nb\\n' | { $L sh -c 'read x; echo $x'; cat; }",
    "a reader that leaves": "{ $L yes; echo $? >status; } | head -1; cat status",
    "open descriptors": "$L sh -c 'ls /proc/$$/fd; echo three >&3; cat <&9' 3>&1 4<idle 9<plain",
    "closed descriptors": "$L sh -c 'for n in 0 1 2; do test -e /proc/$$/fd/$n; (echo $?) >>list; done' <&- >&- 2>&-;"
                          "cat list; rm list",
    "process substitution": "bash -c '$L cat <(echo text)'",
    "signals": f"$L {SIGNALS}",
    "ignored signals": f"env --ignore-signal=HUP,INT,PIPE,TSTP,TTOU,CHLD $L {SIGNALS}",
    "blocked signals": f"env --block-signal=TERM,USR1,TTIN,CHLD $L {SIGNALS}",
    "a background job": f"echo x | {{ $L sh -c \"cat; {SIGNALS}\" & wait; }}",
    "nohup": f"nohup $L {SIGNALS}",
    "umask, limits, priority, directory": "umask 027; ulimit -n 32; cd /; nice $L sh -c 'umask; ulimit -a; nice; pwd'",
    "environment": "env -i PATH=$PATH A='b  c' EMPTY= $L env | grep -v ^RAFTD_",
    "a script without #!": "$L ./plain x; PATH=:$PATH $L plain y",
    "PATH": "mkdir -p a; : >a/plain; PATH=a:.:$PATH $L plain z",
}

# What is typed into an interactive shell, and what the terminal then shows, in turns. [N] is the prompt with $?.
DIALOGUES = {
    "^C": ["$L ./idle\n", "ready", "\x03", r"\[130\]"],
    "^C ends a bash script": ["bash -c '$L ./idle; exit 7'\n", "ready", "\x03", r"\[130\]"],
    "^C ends a dash script": ["dash -c '$L ./idle; exit 7'\n", "ready", "\x03", r"\[130\]"],
    "^C ends a loop": ["for i in 1 2; do $L ./idle; done\n", "ready", "\x03", r"\[130\]"],
    "^C in a pipeline": ["$L ./idle | cat\n", "ready", "\x03", r"\[130\]"],
    "^\\": ["ulimit -c 0; $L ./idle\n", "ready", "\x1c", r"Quit[^[]*\[131\]"],
    "^D": ["$L ./ask\n", "ready", "\x04", r"got \s+\[0\]"],
    "^Z, fg": ["$L ./later\n", "ready", "\x1a", r"Stopped.*\s+\[148\]", "(echo >pipe &); fg\n", "ready",
               "x\n", r"got x\s+\[0\]"],
    "^Z, bg": ["$L ./fifo\n", "ready", "\x1a", r"Stopped.*\s+\[148\]", "bg; echo x >pipe; wait\n", "got x"],
    "^Z in a script": ["sh -c '$L ./later; exit 7'\n", "ready", "\x1a", r"Stopped.*\s+\[148\]",
                       "(echo >pipe &); fg\n", "ready", "x\n", r"got x\s+\[7\]"],
    "a background job reads": ["$L ./ask & until jobs >list; grep -q Stop list; do sleep 0.01; done; fg\n", "ready",
                               "x\n", r"got x\s+\[0\]"],
    "kill %1": ["$L ./idle &\n", "ready", "kill %1; wait $!\n", r"\[143\]"],
    "/dev/tty in a pipeline": ["$L ./ask | tee log\n", "ready", "x\n", r"got x\s+\[0\]"],
    "/dev/tty without input": ["echo | $L ./ask\n", "ready", "x\n", r"got x\s+\[0\]"],
    "/dev/tty in a substitution": ['echo "<$($L sh -c "./ask >&2; echo y")>"\n', "ready", "x\n", r"got x\s+<y>"],
    "a pager": ["$L ./fifo | ./pager\n", "paged ready", "q\n", r"got key q\s+\[0\]"],
    "a shell inside": ["PS1=inner: $L dash -i\n", r"\ninner:", "exit 3\n", r"\[3\]"],
    "^Z without a shell": ["exec $L ./ask\n", "ready", "\x1a", r"\^Z", "x\n", "got x"],
}
SHELLS = {"bash": ["bash", "--norc", "--noediting", "-i"], "dash": ["dash", "-i"]}


@pytest.fixture(name="node", scope="module")
def _node():
    cluster = Cluster(1, name="like-flock", options={"raft.election_timeout": "30s"})  # so a TTL is 2 minutes
    try:
        yield cluster.formed()[1]
    finally:
        cluster.close()


class Place:
    """A directory with the programs, and an environment whose processes can be found."""

    def __init__(self, node, path):
        self.node, self.path, self.mark = node, path, uuid.uuid4().hex
        self.tools = {"flock": f"flock --shared --close {path}/lock", "exec": f"raftctl -q -s {node.sock} exec --",
                      "lock": f"raftctl -q -s {node.sock} lock {self.mark} --"}
        os.mkfifo(path / "pipe")
        for name, text in PROGRAMS.items():
            (path / name).write_text(text)
            (path / name).chmod(0o755)

    def popen(self, tool):
        return {"cwd": self.path, "env": {
            **os.environ, "PATH": f"{RAFTCTL.parent}:{os.environ['PATH']}", "RAFTCTL_SOCKET": str(self.node.sock),
            "L": self.tools[tool], "M": self.mark, MARK: self.mark, "PS1": "[$?] ", "LC_ALL": "C", "HISTFILE": "",
            "ENV": "", "TERM": "dumb"}}

    def run(self, script, tool="lock"):
        done = subprocess.run(["sh", "-c", script], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              start_new_session=True, timeout=timeout_for(20), check=False, **self.popen(tool))
        return done.returncode, done.stdout, done.stderr

    def terminal(self, *command, tool="lock"):
        return Terminal("env", "--default-signal", *command, **self.popen(tool))

    def processes(self):
        commands, others = Scanner({self.mark}).scan()
        return [command.pid for command in commands], others

    def commands_end(self):
        wait_until(lambda: not self.processes()[0], 10, "no process of the command is left")


@pytest.fixture(name="place")
def _place(node, tmp_path):
    return Place(node, tmp_path)


@pytest.fixture(name="hasty")
def _hasty(make_cluster, tmp_path):
    """A place whose node grants short leases."""
    return Place(make_cluster(1).formed()[1], tmp_path)


def talk(terminal, *turns):
    for typed, shown in zip(turns[::2], turns[1::2]):
        terminal.type(typed)
        terminal.shows(shown)


@pytest.mark.parametrize("script", SCRIPTS.values(), ids=SCRIPTS)
def test_scripts(place, script):
    expected = place.run(script, "flock")
    assert expected[0] == 0 and expected[1] and not expected[2]
    assert place.run(script, "lock") == expected
    assert place.run(script, "exec") == expected
    with place.terminal("sh", "-c", '(eval "$0") </dev/null >out 2>&1; echo "status $?"', script) as terminal:
        terminal.shows("status 0")
    assert (place.path / "out").read_text() == expected[1]


@pytest.mark.parametrize("turns", DIALOGUES.values(), ids=DIALOGUES)
def test_dialogues(place, turns):
    for shell, tool in [("bash", "flock"), ("bash", "lock"), ("bash", "exec"), ("dash", "flock"), ("dash", "lock")]:
        print(shell, tool)
        with place.terminal(*SHELLS[shell], tool=tool) as terminal:
            talk(terminal, "", r"\[0\]", *turns)
            if tool == "lock":
                wait_until(lambda: place.node.ctl("holder", place.mark).code == 7, 10, "the lock is released")


@pytest.mark.parametrize("tool", ["flock", "lock", "exec"])
@pytest.mark.parametrize("line", ["$L ./idle", "exec $L ./idle", "$L ./idle &"])
def test_a_hang_up_ends_the_command(place, tool, line):
    with place.terminal(*SHELLS["bash"], tool=tool) as terminal:
        talk(terminal, f"{line}\n", "ready")
        wait_until(lambda: process_state(terminal.process.pid) == "S", 10, "the shell has noted its job")
        os.kill(terminal.process.pid, signal.SIGHUP)
        terminal.hang_up()
        wait_until(lambda: place.processes() == ([], []), 10, "all processes have ended")
    assert place.node.ctl("holder", place.mark).code == 7


# ---- What the lock adds ----

@pytest.mark.smoke
def test_each_signal_arrives_once(place):
    """SIGWINCH takes the way of a second copy, and so arrives after it."""
    with place.terminal("sh", "-c", "exec $L ./signals") as terminal:
        terminal.shows("ready")
        front = terminal.process.pid
        helpers = {comm(pid): pid for pid in place.processes()[1]}
        assert set(helpers) == {"raftctl", "exec-keeper", "exec-guard"}
        for name, send in [("INT", lambda: terminal.type("\x03")), ("INT", lambda: os.kill(front, signal.SIGINT)),
                           ("TERM", lambda: os.killpg(front, signal.SIGTERM)),
                           ("TERM", lambda: os.kill(front, signal.SIGTERM)),
                           ("TERM", lambda: [os.kill(helpers[each], signal.SIGTERM) for each in sorted(helpers)])]:
            send()
            terminal.shows(f"SIG{name}")
            os.kill(front, signal.SIGWINCH)
            assert terminal.shows(r"SIG\w+\s")[0].strip() == "SIGWINCH"


@pytest.mark.timed
def test_a_stopped_job_keeps_the_lock_unless_all_of_it_is_stopped(hasty):
    with hasty.terminal(*SHELLS["bash"]) as terminal:
        talk(terminal, f"raftctl lock $M --ttl {2 * SLOWDOWN:g}s -- ./scattered\n", "ready", "\x1a", "Stopped")
        assert hasty.run(f"raftctl lock $M --wait-timeout {2.2 * SLOWDOWN:g}s true")[0] == WAITED
        commands, helpers = hasty.processes()
        assert sorted(map(process_state, commands)) == ["S", "S", "T"]
        os.killpg(next(pid for pid in helpers if comm(pid) == "raftctl"), signal.SIGSTOP)
        assert hasty.run("$L true")[0] == 0
        assert not hasty.processes()[0], "the next holder has started"
        talk(terminal, "fg\n", rf"is lost.*\s+\[{LOST}\]")


@pytest.mark.parametrize("victim", ["job", "raftctl", "exec-keeper", "exec-guard"])
def test_no_process_outlives_a_kill_on_a_terminal(place, victim):
    """The rest of the pipeline is in the same process group, and has to stay."""
    with place.terminal(*SHELLS["bash"]) as terminal:
        talk(terminal, "raftctl lock $M --ttl 1h -- ./scattered | sh -c 'cat; echo the $0' end\n", "ready")
        helpers = {comm(pid): pid for pid in place.processes()[1]}
        os.kill(helpers.get(victim, -helpers["raftctl"]), signal.SIGKILL)
        place.commands_end()
        assert place.run("raftctl lock $M -- true")[0] == 0, "the lock is released"
        if victim != "job":
            terminal.shows("the end")


def test_a_script_gets_its_terminal_back_from_a_killed_shell(place):
    with place.terminal("sh", "-c", "$L dash -i; ./ask") as terminal:
        talk(terminal, "kill -9 $$\n", "ready", "x\n", "got x")


def test_a_lock_inside_itself_is_refused(place):
    for script in ("$L $L true", "$L raftctl lock other -- raftctl exec -- $L true",
                   "$L raftctl lock $M --wait-timeout 0 true"):
        status, _, err = place.run(script)
        assert status == FAILED and re.search(f"under the lock {place.mark} already", err), err
    assert place.run("held=$($L printenv RAFTD_HELD) && RAFTD_HELD=$held $L true")[0] == 0


def test_text_of_other_users_does_not_control_the_terminal(place):
    text = "a\x1b\x9b\u202eb"
    script = ('raftctl put "$0" "$0"; raftctl lock $M --value "$0" -- sh -c "$1" "$0"; echo "the end"',
              text, 'raftctl get "$0"; raftctl --json get "$0"; raftctl list; raftctl holder $M; raftctl locks;'
              'raftctl get "$0$0"; RAFTD_HELD= raftctl lock $M --wait-timeout 0 true')
    with place.terminal("env", "LC_ALL=C.UTF-8", "sh", "-c", *script) as terminal:
        terminal.shows(r"\(a\?+b\) holds[\s\S]*the end")
    assert not re.search("[\x1b\x9b\u202e]", terminal.seen), terminal.seen
    assert place.node.run("get", text).stdout == text.encode()
