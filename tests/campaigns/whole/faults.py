"""The faults. Each one is a function that causes it, undoes it, and returns whether it has proof that it landed.

Two of them run at the same time, each in a thread. Nothing else repairs the cluster."""
import contextlib
import itertools
import json
import math
import os
import random
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from harness import BUILD, Node, process_state
from journal_file import JOURNAL, THREADS, at_syncs

from .history import now
from .hosts import PEER_PORT, Hosts
from .supervised import JOB, LOCK_TTL_S, SERVICE, Supervised

LEADER_SHARE = 0.65  # of the victims
PROOF_S = 3          # a fault stays so much longer if it has not landed, because the other one may have been in its way
BALLAST = "b" * (128 << 10)
Link = tuple[Node, Node]  # from, to


class Scene:
    """What one fault has to work with."""

    def __init__(self, hosts: Hosts, supervised: Supervised, name: str, seed: int, delay_s: float, seconds: float,
                 ready: threading.Barrier) -> None:
        self.hosts, self.name, self.delay_s, self.seconds, self.ready = hosts, name, delay_s, seconds, ready
        self.supervised = supervised
        self.random = random.Random(seed)
        self.table = f"fault{seed}"
        self.began, self.ended = math.inf, math.inf

    def begin(self) -> None:
        """Waits until both faults are prepared, and then for the moment of this one."""
        self.ready.wait()
        time.sleep(self.delay_s)
        self.began = now()

    def note(self, nodes: Iterable[Node], detail: str = "") -> None:
        self.hosts.history.note(f"{self.name}: {' '.join(f'n{node.id}' for node in nodes)} {detail}".rstrip())

    def victims(self, leader_share: float = LEADER_SHARE) -> list[Node]:
        """The members, in the order in which they are to be chosen."""
        nodes = self.random.sample(self.hosts.members, len(self.hosts.members))
        first = self.hosts.leader()[0] if self.random.random() < leader_share else None
        return sorted(nodes, key=lambda node: node is not first)

    @contextlib.contextmanager
    def victim(self) -> Iterator[Node]:
        self.begin()
        with self.hosts.taking(self.victims()) as (node,):
            self.note([node])
            yield node

    def repeat(self, attempt: Callable[[], Any], pause_s: float) -> bool:
        """For the time of the fault. True if one attempt has succeeded."""
        landed = False
        while True:
            landed = bool(attempt()) or landed
            if now() > self.began + self.seconds + (0 if landed else PROOF_S):
                return landed
            time.sleep(self.random.uniform(0, 2 * pause_s))

    def hold(self, proof: Callable[[], Any]) -> bool:
        time.sleep(self.seconds)
        return self.repeat(proof, 0.05)

    def inside(self, node: Node, *words: str) -> str:
        return subprocess.check_output([*self.hosts.lan[node].inside, *words], text=True)

    def address(self, node: Node) -> str:
        return self.hosts.lan[node].address


# ---- The network. Clients still reach each node ----

def between(some: list[Node], others: list[Node]) -> list[Link]:
    return [*itertools.product(some, others), *itertools.product(others, some)]


def reset_connections(scene: Scene, node: Node, *selection: str) -> bool:
    """True if there were connections, and they are gone."""
    def listed(*options: str) -> set[tuple[str, ...]]:
        lines = scene.inside(node, "ss", "-4Htn", *options, "state", "established", *selection).splitlines()
        return {tuple(line.split()[2:4]) for line in lines}
    killed = listed("--kill")
    return bool(killed) and not killed & listed()


@contextlib.contextmanager
def firewall(scene: Scene, links: list[Link], match: str = "", verdict: str = "drop") -> Iterator[Callable[[], int]]:
    """The receiver of each link filters its packets. Yields a function that counts them."""
    senders = {to: [scene.address(one) for one, other in links if other is to] for _, to in links}
    scene.note([], " ".join(f"n{one.id}>n{other.id}" for one, other in links))

    def packets() -> int:
        tables = (json.loads(scene.inside(node, "nft", "--json", "list", "table", "ip", scene.table))
                  for node in senders)
        return next((count for table in tables for each in table["nftables"] if "rule" in each
                     for part in each["rule"]["expr"] if (count := part.get("counter", {}).get("packets"))), 0)
    with contextlib.ExitStack() as stack:
        for node, addresses in senders.items():
            scene.inside(node, "nft", f"table ip {scene.table} {{ chain input {{ type filter hook input priority 0; "
                         f"ip saddr {{ {', '.join(addresses)} }} {match} counter {verdict}; }}; }}")
            stack.callback(scene.inside, node, "nft", "delete", "table", "ip", scene.table)
        yield packets


def partition(shape: Callable[[list[Node], random.Random], list[Link]], leader_share: float = LEADER_SHARE,
              match: str = "") -> Callable[[Scene], bool]:
    def fault(scene: Scene) -> bool:
        scene.begin()
        with firewall(scene, shape(scene.victims(leader_share), scene.random), match) as packets:
            return scene.hold(packets)
    return fault


def alone(nodes: list[Node], _: random.Random) -> list[Link]:
    return between(nodes[:1], nodes[1:])


def halves(nodes: list[Node], _: random.Random) -> list[Link]:
    return between(nodes[:len(nodes) // 2], nodes[len(nodes) // 2:])


def bridge(nodes: list[Node], chance: random.Random) -> list[Link]:
    """Two halves, and one node that reaches both."""
    return halves(nodes[:-1], chance)


def two_followers(nodes: list[Node], _: random.Random) -> list[Link]:
    return between(nodes[1:2], nodes[2:3])


def star(nodes: list[Node], _: random.Random) -> list[Link]:
    """The followers reach only the leader."""
    return list(itertools.permutations(nodes[1:], 2))


def bare_majority(nodes: list[Node], _: random.Random) -> list[Link]:
    """The leader needs each follower that it reaches. The followers reach each other."""
    return between(nodes[:1], nodes[len(nodes) // 2 + 1:])


def one_way(nodes: list[Node], chance: random.Random) -> list[Link]:
    """A node only sends, or only receives. Each node sends on the connections that it has dialled."""
    sides = [nodes[:1], nodes[1:]]
    chance.shuffle(sides)
    return list(itertools.product(*sides))


def large_packets(scene: Scene) -> bool:
    """Heartbeats and acknowledgements pass, so the links seem to work."""
    shape = scene.random.choice([alone, halves, lambda nodes, _: list(itertools.permutations(nodes, 2))])
    return partition(shape, match=f"ip length > {scene.random.choice([160, 200, 300])}")(scene)


def refuse(scene: Scene) -> bool:
    """The leader lives, but its port answers as if it were dead. So the others elect early."""
    scene.begin()
    node, *others = scene.victims(1)
    with firewall(scene, between([node], others), f"tcp dport {PEER_PORT}", "reject with tcp reset") as packets:
        reset_connections(scene, node, f"( sport = :{PEER_PORT} or dport = :{PEER_PORT} )")
        return scene.hold(packets)


def reset(scene: Scene) -> bool:
    """All connections of one node after the other, also those of clients."""
    def once() -> bool:
        node = scene.victims()[0]
        scene.note([node])
        return reset_connections(scene, node)
    scene.begin()
    return scene.repeat(once, 0.15)


# ---- Processes ----

def crash(scene: Scene, nodes: list[Node], seconds: float) -> bool:
    for node in nodes:
        node.signal(signal.SIGKILL)
    for node in nodes:
        if (status := node.kill()) != -signal.SIGKILL:
            scene.hosts.cluster.complaints.append(f"n{node.id} ended with {status}")
    time.sleep(seconds)
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        node.wait_ready()
    return all(node.exits[-1].status == -signal.SIGKILL for node in nodes)


def kill(scene: Scene) -> bool:
    with scene.victim() as node:
        return crash(scene, [node], scene.random.choice([0, scene.seconds, scene.seconds]))


def kill_all(scene: Scene) -> bool:
    """All that the other fault leaves."""
    scene.begin()
    with scene.hosts.taking(scene.hosts.members, len(scene.hosts.members)) as nodes:
        scene.note(nodes)
        return crash(scene, nodes, 0.1)


def freeze(scene: Scene) -> bool:
    with scene.victim() as node:
        node.pause()
        try:
            return scene.hold(lambda: process_state(node.pid) == "T")
        finally:
            node.resume()


def hand_over(scene: Scene) -> bool:
    def once() -> bool:
        done = scene.hosts.ask(scene.random.choice(scene.hosts.members), "step-down")
        scene.note([], str(done))
        return bool(done and done["to"] != done["from"])
    scene.begin()
    return scene.repeat(once, 0.2)


def rolling_restart(scene: Scene) -> bool:
    scene.begin()
    statuses = []
    for node in scene.victims():
        with scene.hosts.taking([node]):
            scene.note([node])
            statuses.append(node.stop())
            node.start()
        time.sleep(scene.random.uniform(0, 0.2))
    return set(statuses) == {0}


def not_the_last_of_a_version(scene: Scene) -> list[Node]:
    nodes = scene.victims()
    return [node for node in nodes if any(other.build == node.build for other in nodes if other is not node)]


def other_version(scene: Scene) -> bool:
    """One node is upgraded or taken back. Both releases run before and after that."""
    hosts = scene.hosts

    def version(node: Node) -> str:
        return str(hosts.until(lambda: hosts.status(node), f"n{node.id} answers")["version"])
    scene.begin()
    with hosts.taking(not_the_last_of_a_version(scene)) as (node,):
        before = version(node)
        scene.note([node], "is taken back" if node.build == BUILD else "is upgraded")
        node.stop()
        node.build = hosts.programs.old if node.build == BUILD else BUILD
        node.start()
        return version(node) != before


# ---- raftctl lock. Its guardian is spared: without both, only a service manager would end the program ----

def kill_raftctl(scene: Scene) -> bool:
    def once() -> bool:
        keeper = scene.supervised.holder(scene.random.choice([JOB, SERVICE]))
        if not (job := keeper.job) or job.process.poll() is not None:
            return False
        scene.note([keeper.node], keeper.lock)
        keeper.killed.add(job.pid)
        job.process.kill()
        return bool(job.process.wait() == -signal.SIGKILL)
    scene.begin()
    return scene.repeat(once, 0.3)


def freeze_raftctl(scene: Scene) -> bool:
    """Half of the freezes outlast the lease. In half of them the program is frozen, too."""
    seconds = scene.seconds + scene.random.choice([0, LOCK_TTL_S])
    with_program = scene.random.random() < 0.5

    def once() -> bool:
        keeper = scene.supervised.holder(SERVICE)
        if not (job := keeper.job):
            return False
        with contextlib.ExitStack() as thaw, contextlib.suppress(ProcessLookupError, FileNotFoundError):
            program = [each.pid for each in job.commands() if os.getsid(each.pid) == job.pid] if with_program else []
            scene.note([keeper.node], f"{SERVICE}, with {len(program)} processes of the program, for {seconds:.1f} s")
            for pid in (job.pid, *program):
                thaw.enter_context(stopped(pid))
            time.sleep(seconds)
            return bool(process_state(job.pid) == "T")
        return False
    scene.begin()
    return scene.repeat(once, 0.05)


@contextlib.contextmanager
def stopped(pid: int) -> Iterator[None]:
    """The process may be killed meanwhile, so it is not named by its id."""
    process = os.pidfd_open(pid)
    try:
        signal.pidfd_send_signal(process, signal.SIGSTOP)
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(process, signal.SIGCONT)
        os.close(process)


# ---- Disks ----

def has_traced(node: Node, sign: str) -> bool:
    return sign in (node.dir / f"{THREADS[JOURNAL]}.strace").read_text()


def delayed_syncs(scene: Scene, delay: str, sign: str) -> bool:
    """`sign` is in the output of strace when a sync was delayed."""
    with scene.victim() as node, at_syncs(node, f"delay_enter={delay}", JOURNAL):
        return scene.hold(lambda: has_traced(node, sign))


def slow_disk(scene: Scene) -> bool:
    return delayed_syncs(scene, f"{scene.random.randrange(20, 200)}ms", "(DELAYED)")


def hung_disk(scene: Scene) -> bool:
    return delayed_syncs(scene, "1000s", "fdatasync(")


def full_disk(scene: Scene) -> bool:
    """Large values use up what the node has reserved."""
    hosts = scene.hosts
    with scene.victim() as node:
        hosts.disks[node].fill()
        try:
            for number in range(24):
                if now() < scene.began + scene.seconds:
                    hosts.ask(node, "put", key=f"ballast/{number % 8}", value=BALLAST)
            return scene.hold(lambda: (status := hosts.status(node)) and status["disk"]["state"] in ("low", "stalled"))
        finally:
            hosts.disks[node].empty()


# ---- Members. A command is repeated through any member, as an operator would ----

def command(scene: Scene, name: str, **request: Any) -> Any:
    return scene.hosts.ask(scene.random.choice(scene.hosts.members), name, patience=2, **request)


def change_to(scene: Scene, voters: list[Node], attempt: Callable[[], Any]) -> bool:
    """It has landed when a leader shows these voters. If none ever does, the cluster has not recovered."""
    hosts = scene.hosts

    def shown() -> bool:
        attempt()
        return hosts.shows(hosts.leader()[1], voters)
    scene.note(voters, "are to be the voters")
    hosts.until(shown, f"{scene.name}: the voters are {[node.id for node in voters]}")
    hosts.members = voters
    return True


def add(scene: Scene) -> bool:
    new = scene.hosts.newcomer().start()
    scene.begin()
    return change_to(scene, [*scene.hosts.members, new],
                     lambda: command(scene, "add-server", member_id=new.id, address=new.address))


def remove(scene: Scene) -> bool:
    scene.begin()
    old = not_the_last_of_a_version(scene)[0]
    return change_to(scene, [node for node in scene.hosts.members if node is not old],
                     lambda: command(scene, "remove-server", member_id=old.id))


def replace(scene: Scene) -> bool:
    new = scene.hosts.newcomer().start()
    scene.begin()
    old = not_the_last_of_a_version(scene)[0]
    return change_to(scene, [*(node for node in scene.hosts.members if node is not old), new],
                     lambda: command(scene, "replace-server", member_id=new.id, address=new.address, replaces=old.id))


def invite(scene: Scene) -> bool:
    """After the invitation the node only starts. The cluster has to do the rest."""
    new = scene.hosts.newcomer()
    scene.begin()
    scene.hosts.until(lambda: command(scene, "invite", member_id=new.id, address=new.address, text=f"n{new.id}"),
                      f"n{new.id} is invited")
    new.start()
    return change_to(scene, [*scene.hosts.members, new], lambda: None)


def hung_change(scene: Scene) -> bool:
    """A voter is demoted while the disk of another one hangs, and is promoted again. Of three voters, the leader has
    to refuse that."""
    hosts, voters = scene.hosts, scene.hosts.members
    with scene.victim() as sick, at_syncs(sick, "delay_enter=1000s", JOURNAL):
        other = scene.random.choice([node for node in voters if node is not sick])
        landed = scene.repeat(lambda: has_traced(sick, "fdatasync("), 0.05)
        for _ in range(3 if landed else 0):
            scene.note([other], f"is to be demoted: {command(scene, 'demote', member_id=other.id)}")
        time.sleep(4 * hosts.layout.election_timeout_ms / 1000)  # a leader goes on for 3 T after the last question
        if any((status := hosts.status(node)) and status["quorum"]["voters"] == 2 for node in voters):
            hosts.cluster.complaints.append(f"n{other.id} was demoted, so writes need the hung disk of n{sick.id}")
    return change_to(scene, voters, lambda: command(scene, "promote", member_id=other.id)) and landed


FAULTS: dict[str, Callable[[Scene], bool]] = {
    "leader alone": partition(alone, leader_share=1), "halves": partition(halves), "bridge": partition(bridge),
    "two followers": partition(two_followers, leader_share=1), "star": partition(star, leader_share=1),
    "bare majority": partition(bare_majority, leader_share=1),
    "one-way": partition(one_way, match=f"tcp dport {PEER_PORT}"), "refused port": refuse, "resets": reset,
    "large packets": large_packets,
    "kill": kill, "kill all": kill_all, "freeze": freeze, "hand-over": hand_over, "rolling restart": rolling_restart,
    "raftctl killed": kill_raftctl, "raftctl frozen": freeze_raftctl,
    "slow disk": slow_disk, "hung disk": hung_disk, "full disk": full_disk,
    "add": add, "remove": remove, "replace": replace, "invite": invite, "hung change": hung_change,
    "other version": other_version}
