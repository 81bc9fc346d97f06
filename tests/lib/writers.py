"""Rounds of a failure, while clients write through all nodes, each over one `raftctl batch`. The checks:
  - no acknowledged write is missing, through whichever node it is read
  - no two writes have the same revision
  - no term has two leaders, by the nodes' answers and by their logs
  - nodes have equal digests at the same index.
"""
import random
import statistics
import threading
import time

from harness import SLOWDOWN, wait_until

KEYS_PER_WRITER = 16


class Violation(AssertionError):
    pass


class Writer(threading.Thread):
    """Writes its own keys through one node, one after the other: key -> counter."""

    def __init__(self, number, node, history):
        super().__init__(daemon=True)
        self.number = number
        self.history = history
        self.batch = node.batch(timeout="5s")
        self.stopping = threading.Event()
        self.acked = {}      # key -> the last counter that was acknowledged
        self.attempted = {}  # key -> the last counter that was sent
        self.unknown = 0
        self.refused = 0
        self.failure = None

    def run(self):
        counter = 0
        try:
            while not self.stopping.is_set():
                counter += 1
                self.write(f"w{self.number}/{counter % KEYS_PER_WRITER}", counter)
        except Exception as error:
            self.failure = error

    def write(self, key, counter):
        self.attempted[key] = counter
        answer = self.batch.ask(f"put {key} {counter}", seconds=30)
        if "revision" in answer:
            self.acked[key] = counter
            self.history.acknowledged(answer)
            return
        if answer["error"]["code"] == "unknown_outcome":
            self.unknown += 1
        else:
            self.refused += 1
        time.sleep(0.01)  # its node is down, or there is no leader


class History:
    """All answers that the writers got."""

    def __init__(self):
        self.lock = threading.Condition()
        self.count = 0
        self.revisions = set()
        self.first_in_term = {}  # term -> when its first write was acknowledged

    def acknowledged(self, answer):
        now = time.monotonic()
        with self.lock:
            self.count += 1
            if answer["revision"] in self.revisions:
                raise Violation(f"revision {answer['revision']} was acknowledged twice")
            self.revisions.add(answer["revision"])
            if answer["term"] not in self.first_in_term:
                self.first_in_term[answer["term"]] = now
                self.lock.notify_all()

    def wait_for_term_above(self, term, seconds):
        """The time at which the first write of a later term was acknowledged, or None."""
        end = time.monotonic() + seconds
        with self.lock:
            while True:
                later = [at for t, at in self.first_in_term.items() if t > term]
                if later:
                    return min(later)
                left = end - time.monotonic()
                if left <= 0:
                    return None
                self.lock.wait(left)


class Rounds:
    def __init__(self, cluster, seed, writers, say):
        self.cluster = cluster
        self.random = random.Random(seed)
        self.say = say
        self.history = History()
        nodes = list(cluster)
        self.writers = [Writer(i, nodes[i % len(nodes)], self.history) for i in range(writers)]
        self.digests = {}  # index -> (value, node)
        self.leaders = {}  # term -> node
        self.gaps = []

    def members(self):
        """The nodes that have to agree at the end and have to have all data."""
        return list(self.cluster)

    # ---- Checks ----

    def check_states(self, states):
        for state in states:
            node, digest = state["node"]["id"], state["digest"]
            value, other = self.digests.setdefault(digest["index"], (digest["value"], node))
            if value != digest["value"]:
                raise Violation(f"at index {digest['index']} the digest of node {node} is "
                                f"{digest['value']}, that of node {other} {value}")
            if state["is_leader"]:
                leader = self.leaders.setdefault(state["term"], node)
                if leader != node:
                    raise Violation(f"in term {state['term']} nodes {leader} and {node} lead")

    def check_data(self, node):
        """Read through the node. Each key has to hold its last acknowledged value, or one that was
        sent later."""
        acked = {key: n for w in self.writers for key, n in dict(w.acked).items()}
        answer = node.ctl("list", "w", timeout="10s")
        if answer.code != 0:
            raise Violation(f"node {node.id} did not answer a read within 10 s: {answer}")
        attempted = {key: n for w in self.writers for key, n in dict(w.attempted).items()}
        found = {kv["key"]: int(kv["value"]) for kv in answer.obj["kvs"]}
        for key, counter in acked.items():
            if found.get(key, -1) < counter:
                raise Violation(f"write {counter} of {key} was acknowledged, node {node.id} reads "
                                f"{found.get(key)}")
        for key, counter in found.items():
            if counter > attempted.get(key, -1):
                raise Violation(f"node {node.id} reads {counter} of {key}, which no client wrote")

    def check_writers(self):
        for writer in self.writers:
            if writer.failure:
                raise writer.failure

    # ---- The run ----

    def one_round(self, number):
        """Ends a leadership, and adds the time until the next write to `gaps`."""
        raise NotImplementedError

    def run(self, rounds):
        for writer in self.writers:
            writer.batch.ask("members")  # so it is connected: a batch ends if it finds no raftd at its start
            writer.start()
        wait_until(lambda: self.history.count > 0, 10, "the first write is acknowledged")
        try:
            for number in range(1, rounds + 1):
                self.one_round(number)
        finally:
            for writer in self.writers:
                writer.stopping.set()
            for writer in self.writers:
                writer.join(40 * SLOWDOWN)
        self.check_writers()
        self.check_states(self.cluster.settled(self.members()))
        for node in self.members():
            self.check_data(node)
        leaders = self.cluster.leaders_by_term()
        if len(leaders) <= len(self.gaps):
            raise Violation(f"the logs show {len(leaders)} leaderships over {len(self.gaps)} kills")
        for term, nodes in leaders.items():
            if len(nodes) > 1:
                raise Violation(f"term {term} has several leaders: {sorted(nodes)}")
        for writer in self.writers:
            writer.batch.end()

    def summary(self):
        unknown = sum(w.unknown for w in self.writers)
        refused = sum(w.refused for w in self.writers)
        return (f"{len(self.gaps)} rounds: {self.history.count} writes acknowledged, {unknown} of "
                f"unknown outcome, {refused} refused, {len(self.cluster.leaders_by_term())} leaderships\n"
                f"from SIGKILL to the next acknowledged write: {distribution(self.gaps)}")


def distribution(seconds):
    """min, median, p90, p99, max in milliseconds."""
    ordered = sorted(1000 * s for s in seconds)

    def at(share):
        return ordered[min(len(ordered) - 1, int(share * len(ordered)))]
    return (f"min {ordered[0]:.0f} ms, median {statistics.median(ordered):.0f} ms, "
            f"p90 {at(0.9):.0f} ms, p99 {at(0.99):.0f} ms, max {ordered[-1]:.0f} ms")
