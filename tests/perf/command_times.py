"""Times each command of raftctl as a whole process, in turns with its equivalent in etcdctl."""
import collections
import contextlib
import json
import pathlib
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from typing import Any

import etcd
import harness
import large_state
from gateway import FAILURES, Client, b64
from harness import wait_until

USUAL_KEYS = [0, 100_000]
VALUE_BYTES = 1024
LAST_KEY = "last"
POLL_S = 0.002
REST_S = 0.5  # after a command that leaves work behind, so that the next command does not pay for it
ETCD_SETTLES_S = 6  # etcd refuses a new member until all voters have been connected for 5 s
CLAIM_S = 1  # a leader's status is a claim, and a step-down waits until it has expired
REPEATS = 5  # of each quick command in a round
TIMING = {"raft.election_timeout": "1s", "raft.heartbeat_interval": "100ms"}  # the defaults of etcd

VOTES = "start a server, and add it until it votes"
SERVES = "the same, until it answers with the last key"
REMOVE, BACKUP, STEP_DOWN = "`remove-server`", "`backup`", "`step-down`"
QUICK = {"`lock x -- true`": {"raftd": ["lock", "x", "--", "true"], "etcd": ["lock", "x", "--", "true"]},
         "`put`": {"raftd": ["put", "k", "v"], "etcd": ["put", "k", "v"]},
         "`get`": {"raftd": ["get", "k"], "etcd": ["get", "k"]},
         "`members`": {"raftd": ["members"], "etcd": ["member", "list"]},
         "`status`": {"raftd": ["status"], "etcd": ["endpoint", "status"]},
         "`health`": {"raftd": ["health"], "etcd": ["endpoint", "health"]}}
ROWS = [VOTES, SERVES, REMOVE, BACKUP, *QUICK, STEP_DOWN]

Times = dict[str, list[float]]  # the milliseconds of each run, by row


def run(command: Sequence[Any], may_fail: bool = False) -> subprocess.CompletedProcess[bytes]:
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    if done.returncode and not may_fail:
        sys.exit(f"bench: {' '.join(map(str, command))} exited with {done.returncode}: "
                 f"{(done.stderr or done.stdout).decode()}")
    return done


def has_last_key(node: Any) -> bool:
    """Returns true if the node has the key in its own state."""
    with contextlib.suppress(*FAILURES), Client(node.api) as client:
        answer = client.call("kv/range", {"key": b64(LAST_KEY), "serializable": True})
        return answer.status == 200 and "kvs" in answer.obj
    return False


class Raftd:
    """The commands for a cluster of raftd. Each is sent to the leader."""
    name = "raftd"

    def __init__(self, build: pathlib.Path) -> None:
        self.build = build
        self.cluster: Any = harness.Cluster(3, name="commands", api=True, options={**TIMING, "storage.map_size": []})
        for node in self.cluster:
            node.build = build

    def command(self, leader: Any, *words: object) -> list[Any]:
        return list(leader.command(*words, as_json=False))

    def new_node(self) -> Any:
        node = self.cluster.add_node(start=False)
        node.build = self.build
        return node

    def add(self, leader: Any, node: Any) -> None:
        node.start(wait=False)
        wait_until(node.sock.exists, 10, f"n{node.id} has opened its socket", POLL_S)
        run(self.command(leader, "add-server", node.id, node.address))

    def removal(self, leader: Any, node: Any) -> list[Any]:
        return self.command(leader, "remove-server", node.id)

    def discard(self, node: Any) -> None:
        node.kill()
        shutil.rmtree(node.data)

    def backup(self, leader: Any, file: pathlib.Path) -> list[Any]:
        return self.command(leader, "backup", file)

    def step_down(self, leader: Any) -> list[Any]:
        return self.command(leader, "step-down")


class Etcd:
    """The same commands for a cluster of etcd."""
    name = "etcd"

    def __init__(self) -> None:
        self.cluster: Any = etcd.Cluster(3)

    def command(self, leader: Any, *words: object) -> list[Any]:
        return ["etcdctl", f"--endpoints={leader.api}", *map(str, words)]

    def new_node(self) -> Any:
        return self.cluster.add_node()

    def add(self, leader: Any, node: Any) -> None:
        added = run(self.command(leader, "member", "add", f"n{node.id}", "--learner", f"--peer-urls={node.peer_url}",
                                 "--write-out=json"))
        node.start(wait=False)
        promotion = self.command(leader, "member", "promote", f"{json.loads(added.stdout)['member']['ID']:x}")
        wait_until(lambda: run(promotion, may_fail=True).returncode == 0, 120, f"etcd promotes n{node.id}", POLL_S)

    @staticmethod
    def member_id(node: Any) -> str:
        return f"{int(node.status()['header']['member_id']):x}"

    def removal(self, leader: Any, node: Any) -> list[Any]:
        return self.command(leader, "member", "remove", self.member_id(node))

    def discard(self, node: Any) -> None:
        node.kill()
        self.cluster.nodes.remove(node)
        shutil.rmtree(self.cluster.dir / f"n{node.id}")

    def backup(self, leader: Any, file: pathlib.Path) -> list[Any]:
        return self.command(leader, "snapshot", "save", file)

    def step_down(self, leader: Any) -> list[Any]:
        return self.command(leader, "move-leader", self.member_id(self.cluster.others(leader)[0]))


Program = Raftd | Etcd


def ms_since(began: float) -> float:
    return 1000 * (time.perf_counter() - began)


def timed(command: Sequence[Any]) -> float:
    began = time.perf_counter()
    run(command)
    return ms_since(began)


def one_round(program: Program) -> Iterator[tuple[str, float]]:
    """Yields the row and the milliseconds of each command. The cluster has three voters before and after."""
    leader = program.cluster.leader()
    for _ in range(REPEATS):
        for row, words in QUICK.items():
            yield row, timed(program.command(leader, *words[program.name]))
    file = program.cluster.dir / "backup"
    yield BACKUP, timed(program.backup(leader, file))
    file.unlink()
    time.sleep(REST_S)

    node = program.new_node()
    began = time.perf_counter()
    program.add(leader, node)
    yield VOTES, ms_since(began)
    wait_until(lambda: has_last_key(node), 120, f"n{node.id} of {program.name} has the last key", POLL_S)
    yield SERVES, ms_since(began)
    time.sleep(2 * REST_S)
    yield REMOVE, timed(program.removal(leader, node))
    program.discard(node)
    time.sleep(CLAIM_S)

    yield STEP_DOWN, timed(program.step_down(leader))
    time.sleep(REST_S)


def measure(programs: list[Program], keys: int, rounds: int) -> list[Times]:
    """Returns the times of each program."""
    times: list[Times] = [collections.defaultdict(list) for _ in programs]
    with contextlib.ExitStack() as stack:
        for program in programs:
            leader = stack.enter_context(program.cluster).formed().leader()
            large_state.put(leader.api, range(keys), VALUE_BYTES)
            run(program.command(leader, "put", LAST_KEY, "v"))
        time.sleep(ETCD_SETTLES_S)
        for number in range(rounds):
            print(f"{keys} keys: round {number + 1} of {rounds}", file=sys.stderr, flush=True)
            for turn in range(number, number + len(programs)):  # no program is always the first
                for row, ms in one_round(programs[turn % len(programs)]):
                    times[turn % len(programs)][row].append(ms)
    return times


def cells(row: str, times: list[Times]) -> list[str]:
    """The median of the first program, and for each other one its median and the ratio of that to the first."""
    def text(ms: float) -> str:
        return f"{ms:.1f}" if ms < 10 else f"{ms:,.0f}"
    first, *others = (statistics.median(own[row]) for own in times)
    return [text(first), *(cell for ms in others for cell in (text(ms), f"{ms / first:.1f}"))]


def report(build: pathlib.Path, against: list[pathlib.Path], sizes: list[int], rounds: int, with_etcd: bool) -> None:
    """Prints a Markdown table, with a group of columns for each number of keys."""
    builds = [build, *(other.resolve() for other in against)]
    results = [measure([*map(Raftd, builds), *([Etcd()] if with_etcd else [])], keys, rounds) for keys in sizes]
    others = [*(other.name for other in against), *(["etcd"] if with_etcd else [])]
    heads = ["command"]
    for keys in sizes:
        heads += [f"{f'{keys:,} keys' if keys else 'empty'}: raftd, ms",
                  *(head for name in others for head in (f"{name}, ms", "ratio"))]
    print(f"| {' | '.join(heads)} |\n{'|---' * len(heads)}|")
    for row in ROWS:
        print(f"| {' | '.join([row, *(cell for times in results for cell in cells(row, times))])} |")
