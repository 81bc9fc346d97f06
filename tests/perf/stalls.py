"""The longest stall that a program under `raftctl exec` outlasts, and its move from a silent host."""
import contextlib
import pathlib
import random
import sys
import time
from collections.abc import Callable

import harness
from exec_jobs import Exec, family
from failover import figures, leader_of
from hand_over import NAME, Silent, frozen, new_cluster
from lan import AddressEvents, Host, make_bridge

sys.path.append(str(harness.ROOT / "tests/campaigns"))
from service_hosts import KEEPALIVED_ADDRESS, keepalived_machine, keepalived_state, write_keepalived_conf  # noqa: E402

TIMEOUT_S = 0.25
TIMING = {"raft.election_timeout": "250ms", "raft.heartbeat_interval": "50ms"}
STALLS = [twentieths / 20 for twentieths in range(12, 0, -1)]  # in T
GOAL_STALL = 0.5
GOAL_MOVE_MS = 300
ADVERT_S = 0.1


# ---- Stalls ----

def outlasts(cluster: harness.Cluster, stall: float, whole_host: bool, rounds: int) -> bool:
    """The random rests spread the rounds over the intervals of heartbeats and renewals."""
    leader = leader_of(cluster)[0]
    with Exec(leader, "sleep", "1d", options=("--name", NAME), program=leader.build / "daemon/raftctl/raftctl") as job:
        job.running()
        pids = [leader.pid, *(family(job.pid) if whole_host else [])]
        for number in range(rounds):
            time.sleep(random.uniform(0.2, 0.6) * TIMEOUT_S)
            with frozen(pids):
                time.sleep(stall * TIMEOUT_S)
            time.sleep((0.8 - stall) * TIMEOUT_S)  # until the claim from before the stall has ended
            if not job.commands():
                print(f"{stall:.2f} T has stopped the program in round {number + 1}", file=sys.stderr, flush=True)
                return False
    return True


def report_stalls(builds: dict[str, pathlib.Path], rounds: int) -> None:
    print(f"\n{f'longest stall, {rounds} rounds':28}{'build':14}{'in T':>6}{'ms':>6}  goal", flush=True)
    for case, whole_host in (("raftd", False), ("all processes", True)):
        for name, build in builds.items():
            with contextlib.ExitStack() as stack:
                cluster = new_cluster(stack, build, TIMING)
                longest = next((stall for stall in STALLS if outlasts(cluster, stall, whole_host, rounds)), 0)
            print(f"{case:28}{name:14.13}{longest:6.2f}{1000 * longest * TIMEOUT_S:6.0f}  {GOAL_STALL}: "
                  f"{'met' if longest >= GOAL_STALL else 'MISSED'}", flush=True)


# ---- A silent host ----

def silence_raftd(build: pathlib.Path) -> float:
    """Each round has a new cluster, because earlier failures delay a move."""
    with contextlib.ExitStack() as stack:
        application = Silent(stack, new_cluster(stack, build, TIMING))
        time.sleep(random.uniform(1.2, 1.4) * TIMEOUT_S)  # a new raftd gives no vote for T
        took = application.end_s(leader_of(application.cluster)[0])
    return took


def keepalived_rounds(stack: contextlib.ExitStack, work: pathlib.Path) -> Callable[[], float]:
    """Returns a round that lasts until another host has the address."""
    def is_settled() -> bool:
        return (all(machine.units[0].log.exists() for machine in machines) and
                sorted(map(keepalived_state, machines)) == ["BACKUP", "BACKUP", "MASTER"])

    def one_round() -> float:
        harness.wait_until(is_settled, 30, "keepalived has one master")
        time.sleep(random.uniform(2, 3) * ADVERT_S)
        master = next(machine for machine in machines if keepalived_state(machine) == "MASTER")
        assert master.units[0].process
        with AddressEvents() as events, frozen(family(master.units[0].process.pid)):
            began = time.monotonic()
            events.settimeout(30)
            while events.read()[::2] != (KEEPALIVED_ADDRESS, True):
                pass
            took = time.monotonic() - began
        time.sleep(2 * ADVERT_S)  # the two masters hear each other
        return took

    stack.enter_context(harness.new_network())
    make_bridge()
    machines = [keepalived_machine(stack.enter_context(Host(number)), work / f"k{number}") for number in (4, 5, 6)]
    for machine in machines:
        write_keepalived_conf(machine.host, work / f"k{machine.host.number}", more=f"version 3\nadvert_int {ADVERT_S}")
        stack.callback(machine.stop)
        machine.start()
    return one_round


def report_silent_host(builds: dict[str, pathlib.Path], work: pathlib.Path, rounds: int) -> None:
    print(f"\n{f'silent host, {rounds} rounds, ms':28}{'p50':>10}{'p90':>9}{'max':>9}  goal", flush=True)
    turns = [[silence_raftd(build) for build in builds.values()] for _ in range(rounds)]
    for name, samples in zip(builds, zip(*turns)):
        verdict = "met" if 1000 * max(samples) <= GOAL_MOVE_MS else "MISSED"
        print(f"{name:28.27}{figures(list(samples))}  max {GOAL_MOVE_MS}: {verdict}", flush=True)
    with contextlib.ExitStack() as stack:
        one_round = keepalived_rounds(stack, work)
        print(f"{f'keepalived, advert_int {ADVERT_S}':28}{figures([one_round() for _ in range(rounds)])}", flush=True)
