"""The time of one read: directly after another one, and after a pause in which the leader's read lease expires."""
import contextlib
import pathlib
import statistics
import time

from admin_socket import AdminSocket
from delay import behind_delays
from failover import leader_of, raftd_cluster, start_all

PAUSE_S = 0.03
SLOW_LINK_MS = 25
ROUNDS = 20


def read_ms(client: AdminSocket, pause_s: float) -> float:
    time.sleep(pause_s)
    began = time.monotonic()
    client.send(("get", {"key": "raftd-bench/key"}))
    code, text, _ = client.reply()
    if code:
        raise SystemExit(f"bench: get: {text}")
    return 1000 * (time.monotonic() - began)


def connect(stack: contextlib.ExitStack, build: pathlib.Path, delay_ms: int) -> dict[str, AdminSocket]:
    """To the leader and to a follower of a new cluster."""
    cluster = stack.enter_context(raftd_cluster(build, 3))
    for proxy in behind_delays(cluster, delay_ms).values() if delay_ms else ():
        stack.callback(proxy.close)
    start_all([cluster])
    leader = leader_of(cluster)[0]
    return {"leader": stack.enter_context(AdminSocket(leader.sock)),
            "follower": stack.enter_context(AdminSocket(cluster.others(leader)[0].sock))}


def report(builds: dict[str, pathlib.Path]) -> None:
    """The builds take turns, so that other load on the machine hits all alike."""
    print(f"\n{'one read, median in ms':48}" + "".join(f"{name:>16.15}" for name in builds))
    for links, delay_ms in (("loopback", 0), (f"links of {SLOW_LINK_MS} ms", SLOW_LINK_MS)):
        with contextlib.ExitStack() as stack:
            clusters = [connect(stack, build, delay_ms) for build in builds.values()]
            for role in ("leader", "follower"):
                rounds = [[(read_ms(each[role], PAUSE_S), read_ms(each[role], 0)) for each in clusters]
                          for _ in range(ROUNDS)]
                for kind, when in enumerate(("after a pause", "after a read")):
                    medians = (statistics.median(pair[kind] for pair in pairs) for pairs in zip(*rounds))
                    print(f"{f'{links}, on the {role}, {when}':48}" + "".join(f"{ms:>16.3f}" for ms in medians))
