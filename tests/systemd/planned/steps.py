"""The planned steps, as an operator types them, and the applications that each one may move."""
from typing import NamedTuple

import reboots
from harness import SLOWDOWN
from planned.kinds import SERVERS

Kinds = tuple[str, ...]

OF_THE_LEADER = ("exec", "sidecar")
ASKED = ("store", *OF_THE_LEADER)  # raftd can move these
ALL = (*ASKED, "lavinmq", "patroni")

MAINTAIN = f"raftctl maintain --wait-timeout {15 * SLOWDOWN:g}s"
STOP_BROKER = "systemctl stop 'lavinmq*'"  # it knows only its own member
BROKER_STAYS = ("lavinmq/leader: cannot move", "lavinmq/leader: a candidate still waits here")
STOP_RAFTD = "systemctl --quiet disable --now raftd-api.socket raftd"
RUNS_NEW_FILES = ("sh -c 'for unit in raftd raftd-lock@store; do "
                  "readlink /proc/$(systemctl show -P MainPID $unit)/exe | grep -v deleted || exit; done'")


class Step(NamedTuple):
    name: str
    lines: tuple[str, ...]    # {host} is the member, {other} is another one, and {new} is the spare host, web4
    here: Kinds = ()          # each may move once, if it is on this member
    anywhere: Kinds = ()      # each may move once, wherever it is
    clears: Kinds = ()        # each has left this member if the step succeeds
    refusals: tuple[str, ...] = ()  # words of each failure that the manual announces
    reboots: bool = False
    stops: bool = False       # the quorum cannot count on this member, for a while or for good
    is_blind: bool = False    # it stops the member, and does not ask whether the cluster can spare it
    is_fault: bool = False    # so it may raise a critical problem

    @property
    def needs_spare(self) -> bool:
        return any("{new}" in line for line in self.lines)


MAINTAIN_REBOOT = Step("maintain --reboot", (f"{MAINTAIN} --reboot",), ALL, clears=ASKED, reboots=True, stops=True)
REMOVAL = Step("remove-server", (STOP_BROKER, "raftctl remove-server {host}", STOP_RAFTD), (*ASKED, "lavinmq"),
               clears=ASKED, stops=True)
RESTART_OF_A_SCRIPT = Step("step-down, restart", ("raftctl step-down --if-leader", "systemctl restart raftd",
                                                  "raftctl wait --for caught-up"),
                           OF_THE_LEADER, clears=OF_THE_LEADER, stops=True, is_blind=True)

STEPS = [
    Step("step-down", ("raftctl step-down",), anywhere=OF_THE_LEADER, clears=OF_THE_LEADER),
    Step("transfer", ("raftctl transfer {other}",), anywhere=OF_THE_LEADER, clears=OF_THE_LEADER),
    Step("step-down --lock", ("raftctl step-down --lock store",), anywhere=("store",)),
    Step("transfer --lock", ("raftctl transfer {other} --lock store",), anywhere=("store",), clears=("store",)),
    Step("restart", ("systemctl restart raftd",), OF_THE_LEADER, stops=True, is_blind=True),
    RESTART_OF_A_SCRIPT,
    Step("reboot", ("systemctl reboot",), ALL, anywhere=("job",), reboots=True, stops=True, is_blind=True),
    Step("drain", ("raftctl drain", "raftctl undrain"), ASKED, clears=("store",), refusals=BROKER_STAYS),
    Step("maintain", (MAINTAIN, "raftctl undrain"), ASKED, clears=ASKED, stops=True),
    Step("maintain -- CMD", (f"{MAINTAIN} -- systemctl restart raftd raftd-lock@store",), ASKED, clears=ASKED,
         stops=True),
    MAINTAIN_REBOOT,
    Step("pause, resume", ("raftctl pause store", "sleep 3", "raftctl resume store")),
    Step("add-server", ("raftctl add-server {new}",)),
    Step("promote", ("raftctl add-server {new} --learner", "sleep 2", "raftctl promote web4")),
    Step("demote", ("raftctl demote {host}",), OF_THE_LEADER, clears=OF_THE_LEADER, stops=True),
    REMOVAL,
    Step("replace-server", (STOP_BROKER, "raftctl replace-server {host} {new}", STOP_RAFTD),
         (*ASKED, "lavinmq"), clears=ASKED, stops=True),
]

# These run on all members at once, so each one waits for the turns of the others.
ROLLING_REBOOT = MAINTAIN_REBOOT._replace(lines=("raftctl maintain --reboot",))
UPGRADE = Step("upgrade", (reboots.upgrade_line(), RUNS_NEW_FILES), ASKED, stops=True)


# ---- Faults. They are typed like steps, and an application under a lock survives each of them ----

def companions_of(name: str) -> Kinds:
    """The applications of the leader can only move together."""
    return OF_THE_LEADER if name in OF_THE_LEADER else (name,)


def stop(*names: str) -> Step:
    line = f"systemctl stop {' '.join(SERVERS[name].unit for name in names)}"
    return Step(f"stop {', '.join(names)}", (line,), companions_of(names[0]), clears=names)


def signal_to(name: str, signal: str) -> Step:
    """To the main process of the unit, which is raftctl unless the application is a sidecar."""
    line = f"systemctl kill --kill-who=main --signal={signal} {SERVERS[name].unit}"
    return Step(f"SIG{signal} to {name}", (line,), companions_of(name), is_fault=True)


def breakage(name: str) -> Step:
    """Beside the sidecar, `exec` first starts once more on the same host, which its clients see as a move."""
    moves = companions_of(name) + (name,) * (name == "exec")
    return Step(f"break {name}", (f"touch /run/broken-{name}",), moves, clears=(name,), is_fault=True)


def broken_upgrade(name: str) -> Step:
    line = f"{MAINTAIN} -- sh -c 'touch /run/broken-{name}; systemctl restart {SERVERS[name].unit}'"
    return Step(f"upgrade {name}", (line,), ASKED, stops=True, is_fault=True)


CRASH = Step("SIGKILL to raftd", ("systemctl kill --signal=KILL raftd",), OF_THE_LEADER, is_fault=True)
IDLE = Step("no step", (f"sleep {12 * SLOWDOWN:g}",))  # a leader gives way for a broken link after a few seconds
