#!/usr/bin/python3
"""Send the same random requests to three raftd and to Debian's etcd, and compare the answers.

Each request goes to a random member. Status and JSON have to be equal, the order of fields included, except for
the ids of cluster and member, the term, and the table Difference. Nothing here depends on time: no lease expires,
and no candidate waits.

Over gRPC, the client converts the same JSON with etcd's definitions. Answers, codes and texts have to be equal.
"""
import argparse
import base64
import collections
import contextlib
import copy
import enum
import functools
import itertools
import json
import random
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

import lib_path  # noqa: F401
import etcd
import gateway
import grpc_gateway
from campaign import run_campaign, say
from gateway import FAILURES, Json, b64
from harness import CALM, Cluster, HTTPAnswer
from random_requests import BAD_RANGES, LEASES, NAMES, TTLS, UNKNOWN_CANCEL, VALUES, Requests, Spelling

Client = gateway.Client | grpc_gateway.Client
Stream = gateway.Stream | grpc_gateway.Stream
PROTOCOLS: dict[str, Callable[[str], Client]] = {"json": gateway.Client, "grpc": grpc_gateway.Client}


class Difference(enum.Enum):
    """Where raftd differs from etcd on purpose, and how the test deals with it. A run counts each use."""
    BASE64 = "raftd also reads URL-safe and unpadded base64. etcd gets the standard form."
    BAD_JSON = "The texts for bad JSON differ. Status and code are compared."
    SORT = "With a sort_target and no sort_order, etcd applies the limit before it sorts. etcd gets ASCEND."
    PAST_IN_WRITE = "raftd refuses to read an earlier revision in a transaction that writes. etcd is not asked."
    PUT_AND_DELETE = "raftd always refuses to put and delete one key; etcd misses some cases, so it is not asked."
    COMPACTION = "A compaction concerns one raftd. All members get the request."
    ASK_AGAIN = "If a holder campaigns or locks again, raftd always puts its key again. etcd gets that put first."
    ONE_REVISION = "In JSON, raftd sends one message for each revision of a watch. Other messages are split."
    OLDEST_EVENTS = "etcd loses deletes and prev_kv of the compacted revision. These are not compared."
    CANCEL_HEADER = "If a watch is too old, only raftd has a revision in the header. It is not compared."
    WIDE_COMPARE = "A compare of a range around raftd's own keys can count as two of the 128. etcd is not asked."
    MARK = "The end of a lease that has been in a line takes a revision. If it has no keys, both get one first."
    # These concern only requests that make no sense.
    NEGATIVE_LEASE = "raftd refuses a negative lease id in a grant, and in a put that does not run. etcd is not asked."
    NEGATIVE_REVISION = "raftd reads a negative revision as 0 in a transaction, and as 1 in a watch. etcd gets that."
    NO_FENCE = "raftd refuses a proclaim with rev 0, with which etcd would create the key. etcd is not asked."
    TWO_FAULTS = "A request with two faults can get the error of the other one: see FAULT_ORDER."


RARE = {Difference.WIDE_COMPARE, Difference.MARK}  # a short run may not meet them
ONLY_IN_JSON = {Difference.BASE64, Difference.BAD_JSON}
ALL_KEYS = {"key": b64(b"\0"), "range_end": b64(b"\0")}
OWN_KEY = b"\0raftd/"
ALIASES = {"lease/revoke", "lease/timetolive", "lease/leases"}  # also below kv/
STREAM_BODY_MAX = 512  # etcd reads this much at once, and may drop the rest when it begins to answer
STREAMS_MAX = 4
NO_KEY, NO_LEASE = "etcdserver: key not found", "etcdserver: requested lease not found"
FUTURE = "etcdserver: mvcc: required revision is a future revision"
FAULT_ORDER = {("kv/put", NO_KEY, NO_LEASE), ("kv/txn", FUTURE, NO_KEY), ("kv/txn", FUTURE, NO_LEASE)}  # raftd, etcd


def objects(value: Any) -> Iterator[Json]:
    """All objects in a request or an answer, at any depth."""
    if isinstance(value, dict):
        yield value
        value = list(value.values())
    if isinstance(value, list):
        for inner in value:
            yield from objects(inner)


def parts(value: Any, name: str) -> list[Json]:
    return [found[name] for found in objects(value) if name in found]


def covers(span: Json, key: bytes) -> bool:
    end = span.get("range_end") or span["key"] + b"\0"
    return bool(span["key"] <= key and (end == b"\0" or key < end))


def puts_and_deletes(txn: Json) -> bool:
    """True if one key is put and deleted on paths that can both run."""
    return any(covers(delete, put["key"])
               for operations in parts(txn, "success") + parts(txn, "failure")
               for one, other in itertools.permutations(operations or [], 2)
               for put in parts(one, "request_put") for delete in parts(other, "request_delete_range"))


def writes(txn: Json) -> bool:
    return bool(parts(txn, "request_put") or parts(txn, "request_delete_range"))


def as_of_3_4(answer: HTTPAnswer) -> tuple[int, Json]:
    """Status and JSON. The etcd 3.5 of Debian 13 leaves out the field "error", and has status 400 for code 9."""
    body = answer.obj
    if list(body) != ["code", "message"]:
        return answer.status, body
    return (412 if body["code"] == 9 else answer.status,
            {"error": body["message"], "message": body["message"], "code": body["code"]})


def is_negative(fields: Json, name: str) -> bool:
    return (fields.get(name) or 0) < 0


def revision_of(event: Json) -> int:
    return int(event["kv"]["mod_revision"])


class Watches:
    """One stream, and the messages that it has sent for each watch id."""

    def __init__(self, stream: Stream) -> None:
        self.stream = stream
        self.messages: dict[str, list[Json]] = collections.defaultdict(list)
        self.created: list[str] = []  # the id for each create_request
        self.replies = 0
        self.reached: dict[str, int] = collections.defaultdict(int)

    def read(self) -> None:
        message = self.stream.next()
        assert message and "result" in message, f"a watch ended with {message} after {dict(self.messages)}"
        result = message["result"]
        watch = result.get("watch_id", "0")
        self.messages[watch].append(result)
        if "created" in result:
            self.created.append(watch)
        if "events" in result:
            self.reached[watch] = revision_of(result["events"][-1])
        elif "compact_revision" not in result:
            self.replies += 1

    def read_to(self, watch: str, revision: int) -> None:
        """Read until the watch has sent this revision or was cancelled."""
        while self.reached[watch] < revision and not parts(self.messages[watch], "canceled"):
            self.read()


class Run:
    def __init__(self, members: list[Client], reference: Client, seed: int) -> None:
        self.members, self.reference = members, reference
        self.is_json = isinstance(reference, gateway.Client)
        self.draw = Requests(seed)
        self.began = time.monotonic()
        self.sent: collections.Counter[str] = collections.Counter()
        self.errors: collections.Counter[str] = collections.Counter()
        self.differences: collections.Counter[Difference] = collections.Counter()
        self.events = 0
        self.open: list[tuple[list[Json], Watches, Watches]] = []
        self.doing = ""
        self.marked: set[int] = set()  # leases that have been in a line

    # ---- Comparing ----

    def comparable(self, answer: Any) -> str:
        """The answer without what differs between two etcd, too: ids, terms, the order of sets, the time left."""
        answer = json.loads(json.dumps(answer))
        for found in objects(answer):
            found.update({name: found[name].isdigit() for name in ("cluster_id", "member_id", "raft_term")
                          if name in found})
            found.update({name: sorted(found[name], key=str) for name in ("leases", "keys") if name in found})
            if "grantedTTL" in found:
                found["TTL"] = 0 <= int(found["grantedTTL"]) - int(found["TTL"]) <= time.monotonic() - self.began + 1
        return json.dumps(answer)

    def same(self, ours: Any, theirs: Any) -> None:
        ours, theirs = self.comparable(ours), self.comparable(theirs)
        assert ours == theirs, f"the answers differ\nraftd: {ours}\netcd:  {theirs}"

    def differs(self, difference: Difference, applies: object = True) -> bool:
        self.differences[difference] += bool(applies)
        return bool(applies)

    def only_raftd_refuses(self, call: str, request: Json, answer: Json) -> bool:
        error = answer.get("message", "")
        if call == "kv/txn" and error.endswith("has been compacted") and writes(request):
            return self.differs(Difference.PAST_IN_WRITE, any(0 < (read.get("revision") or 0) < self.draw.revision
                                                              for read in parts(request, "request_range")))
        if error.endswith("duplicate key given in txn request"):
            return self.differs(Difference.PUT_AND_DELETE, puts_and_deletes(request))
        if error.endswith("too many operations in txn request"):
            compares = request.get("compare") or []
            return self.differs(Difference.WIDE_COMPARE, len(compares) == 128 and covers(compares[0], OWN_KEY))
        if error == "election: not leader":
            return self.differs(Difference.NO_FENCE, not request["leader"]["rev"])
        if call == "kv/txn" and error == NO_LEASE:
            return self.differs(Difference.NEGATIVE_LEASE,
                                any(is_negative(put, "lease") for put in parts(request, "request_put")))
        return self.differs(Difference.NEGATIVE_LEASE, call == "lease/grant" and request["ID"] < 0 and error)

    def for_etcd(self, request: Json) -> Json:
        request = copy.deepcopy(request)
        for read in [request, *parts(request, "request_range")]:
            if self.differs(Difference.SORT, read.get("limit") and read.get("sort_target") not in (None, "KEY")
                            and read.get("sort_order") in (None, "NONE")):
                read["sort_order"] = "ASCEND"
        for kind, field, instead in [("request_range", "revision", 0), ("create_request", "start_revision", 1)]:
            for part in parts(request, kind):
                if self.differs(Difference.NEGATIVE_REVISION, is_negative(part, field)):
                    part[field] = instead
        return request

    # ---- Sending ----

    def member(self, current: bool) -> Client:
        """A random member. If `current`, it has applied all writes, so that it may answer from its own state."""
        member = self.draw.choice(self.members)
        if current:
            member.ok("kv/range", {"key": b64("none")})
        return member

    def bodies(self, requests: list[Json]) -> tuple[bytes, bytes]:
        """For raftd and for etcd."""
        seed = self.draw.getrandbits(32)
        any_base64 = self.differs(Difference.BASE64, self.draw.chance(0.2) and self.is_json)
        return (b"".join(map(Spelling(seed, any_base64).text, requests)),
                b"".join(map(Spelling(seed, False).text, map(self.for_etcd, requests))))

    def begin(self, call: str, body: bytes) -> str:
        """Count a request, and return one of its paths."""
        self.sent[call] += 1
        path = self.draw.choice(["/v3/", "/v3beta/"]) + ("kv/" if call in ALIASES and self.draw.chance(0.5) else "")
        self.doing = f"{path}{call} {body!r}"
        return path + call

    def ask(self, call: str, request: Json, member: Client | None = None) -> Json:
        """Send one request to both, and return their answer."""
        member = member or self.member(any(parts(request, "serializable")))
        our_body, their_body = self.bodies([request])
        path = self.begin(call, our_body)
        ours = member.call(path, our_body)
        answer: Json = ours.obj
        if not self.only_raftd_refuses(call, request, answer):
            status, theirs = as_of_3_4(self.reference.call(path, their_body))
            errors = (call, answer.get("message"), theirs.get("message"))
            if not self.differs(Difference.TWO_FAULTS, errors in FAULT_ORDER):
                self.same((ours.status, answer), (status, theirs))
                self.errors.update(parts(answer, "message"))
        if ours.status == 200 and int(answer["header"]["revision"]) > self.draw.revision:
            self.learn_keys()
        return answer

    def learn_keys(self) -> None:
        state = self.reference.ok("kv/range", ALL_KEYS)
        self.draw.revision = int(state["header"]["revision"])
        self.draw.kvs = {base64.b64decode(kv["key"]): kv for kv in state.get("kvs", [])}
        self.marked |= {int(kv["lease"]) for key, kv in self.draw.kvs.items()
                        if "lease" in kv and key.endswith(b"/%x" % int(kv["lease"]))}

    def streams(self, call: str, draw: Callable[[], list[Json]]) -> tuple[list[Json], Stream, Stream]:
        while True:
            requests = draw()
            ours, theirs = self.bodies(requests)
            if len(requests) == 1 or len(theirs) <= STREAM_BODY_MAX:
                path = self.begin(call, ours)
                return requests, self.member(True).stream(path, ours), self.reference.stream(path, theirs)

    # ---- Steps ----

    def plain(self, call: str, draw: Callable[[], Json]) -> None:
        self.ask(call, draw())

    def revoke(self) -> Json:
        request = self.draw.revoke()
        without_keys = self.marked - {int(kv.get("lease", 0)) for kv in self.draw.kvs.values()}
        if self.differs(Difference.MARK, request.get("ID") in without_keys):
            for side in (self.members[0], self.reference):
                side.ok("kv/put", {"key": b64("marked"), "lease": request["ID"]})
        self.marked.discard(request.get("ID", 0))
        return request

    def all_keys(self) -> None:
        self.ask("kv/range", {"key": b"\0", "range_end": b"\0"})

    def bad_json(self) -> None:
        body = self.draw.choice([b"", *BAD_RANGES])
        path = self.begin("kv/range", body)
        ours = self.member(False).call(path, body)
        answers = (ours.status, ours.obj), as_of_3_4(self.reference.call(path, body))
        hidden = {"error": "", "message": ""} if self.differs(Difference.BAD_JSON, body) else {}
        self.same(*([status, list(error), error | hidden] for status, error in answers))

    def compact(self) -> None:
        self.finish_watches(0)
        request = {"revision": self.draw.some_revision(), **self.draw.flags(0.3, "physical")}
        member = self.member(True)
        if self.differs(Difference.COMPACTION, "header" in self.ask("kv/compaction", request, member)):
            self.draw.compacted = request["revision"]
            for other in self.members:
                if other is not member:
                    other.ok("kv/range", ALL_KEYS)
                    other.ok("kv/compaction", request)

    def drawn_lease(self) -> None:
        """raftd draws the id, and etcd gets the same one."""
        request = {"TTL": self.draw.choice(TTLS)}
        body, _ = self.bodies([request])
        ours = self.member(False).ok(self.begin("lease/grant", body), body)
        self.same(ours, self.reference.ok("lease/grant", {**request, "ID": ours["ID"]}))
        self.ask("kv/put", {**self.draw.put(), "lease": int(ours["ID"])})
        self.ask("lease/revoke", {"ID": int(ours["ID"])})

    def keep_alive(self) -> None:
        _, ours, theirs = self.streams(
            "lease/keepalive", lambda: [{"ID": self.draw.lease()} for _ in range(self.draw.randint(1, 3))])
        with ours, theirs:
            self.same(*([isinstance(stream, gateway.Stream) and stream.head().status, *iter(stream.next, None)]
                        for stream in (ours, theirs)))

    def contest(self) -> None:
        """Campaign or lock. If the name has a holder, that holder asks again, because others would wait."""
        name = self.draw.choice(NAMES)
        holder = self.draw.holder(name)
        lease = int(holder.rpartition(b"/")[2], 16) if holder else self.draw.choice(LEASES)
        call, fields = self.draw.choice([("lock/lock", {}), ("election/campaign", {"value": self.draw.choice(VALUES)})])
        if holder and self.differs(Difference.ASK_AGAIN):
            self.ask("lease/grant", {"ID": lease, "TTL": TTLS[0]})
            self.reference.ok("kv/put", {"key": b64(holder), "value": b64(fields.get("value", b"")), "lease": lease})
        self.ask(call, {"name": name, "lease": lease, **fields})

    def observe(self) -> None:
        name = self.draw.choice(NAMES)
        if not self.draw.holder(name):
            return
        _, ours, theirs = self.streams("election/observe", lambda: [{"name": name}])
        with ours, theirs:
            self.same(ours.next(), theirs.next())
            request = {"leader": self.draw.leader_key(name), "value": self.draw.choice(VALUES)}
            if "header" in self.ask("election/proclaim", request):
                self.same(ours.next(), theirs.next())

    def watch(self) -> None:
        """Open a stream, which stays open during the next steps."""
        self.finish_watches(STREAMS_MAX - 1)
        requests, *streams = self.streams("watch", self.draw.watch)
        ours, theirs = map(Watches, streams)
        self.open.append((requests, ours, theirs))
        for side in (ours, theirs):
            while side.replies < len(requests) - requests.count(UNKNOWN_CANCEL):
                side.read()
        self.same(ours.created, theirs.created)

    def finish_watches(self, keep: int) -> None:
        while len(self.open) > keep:
            requests, ours, theirs = self.open.pop(0)
            with ours.stream, theirs.stream:
                ends = {watch: self.last_event(create)
                        for watch, create in zip(theirs.created, parts(requests, "create_request"))}
                self.doing = f"the end of the watches {requests}"
                for side, watch in itertools.product((theirs, ours), ends):
                    side.read_to(watch, ends[watch])
            for watch in sorted({*ours.messages, *theirs.messages}):
                end = ends.get(watch) or self.draw.revision
                messages = self.up_to(end, ours.messages[watch] if self.is_json else self.split(ours.messages[watch]))
                self.same(messages, self.up_to(end, self.split(theirs.messages[watch])))
                self.events += sum(map(len, parts(messages, "events")))

    def last_event(self, create: Json) -> int:
        """Cause an event for this watch, and return its revision. 0: the watch has nothing more to send."""
        key, filters, start = create["key"] or b"\0", create.get("filters") or [], create.get("start_revision") or 0
        self.ask("kv/put", {"key": key})
        while self.draw.revision < start:
            self.ask("kv/put", {"key": key})
        if "NOPUT" in filters:
            self.ask("kv/deleterange", {"key": key})
        is_silent = len(set(filters)) == 2 and (start == 0 or max(start, 1) >= self.draw.compacted)
        return 0 if is_silent else self.draw.revision

    def split(self, messages: list[Json]) -> list[Json]:
        result = []
        for message in messages:
            pieces = [{**message, "header": {**message["header"], "revision": str(revision)}, "events": list(events)}
                      for revision, events in itertools.groupby(message.get("events", []), revision_of)] or [message]
            self.differs(Difference.ONE_REVISION, pieces != [message])
            result += pieces
        return result

    def up_to(self, end: int, messages: list[Json]) -> list[Json]:
        """What is compared of the messages of one watch."""
        for message in messages:
            if "compact_revision" in message:
                self.differs(Difference.CANCEL_HEADER, message["header"].pop("revision", None))
            revision = revision_of(message["events"][0]) if "events" in message else -1
            if self.differs(Difference.OLDEST_EVENTS, revision == self.draw.compacted):
                message["events"] = [{"kv": event["kv"]} for event in message["events"] if "type" not in event]
            if revision > end:
                message["events"] = []
        return [message for message in messages if message.get("events") != []]

    def steps(self) -> list[tuple[float, Callable[[], None]]]:
        """Each with its weight."""
        draw = self.draw
        plain = [(18, "kv/range", draw.range), (16, "kv/put", draw.put), (3, "kv/deleterange", draw.delete),
                 (30, "kv/txn", draw.txn), (0.5, "kv/txn", draw.deep_txn), (0.5, "kv/txn", draw.long_txn),
                 (4, "lease/grant", draw.grant), (1, "lease/revoke", self.revoke), (1, "lease/leases", dict),
                 (2, "lease/timetolive", draw.timetolive), (1, "election/leader", draw.name),
                 (2, "election/proclaim", draw.proclaim), (1, "election/resign", draw.resign),
                 (1, "lock/unlock", draw.unlock)]
        return [*((weight, functools.partial(self.plain, call, request)) for weight, call, request in plain),
                (2, self.all_keys), (self.is_json, self.bad_json), (0.7, self.compact), (0.3, self.drawn_lease),
                (1, self.keep_alive), (3, self.contest), (0.7, self.observe), (4, self.watch)]

    def send(self, count: int) -> None:
        weights, steps = zip(*self.steps())
        try:
            while self.sent.total() < count:
                self.draw.choices(steps, weights)[0]()
            self.finish_watches(0)
            self.all_keys()
        except (AssertionError, *FAILURES) as error:
            raise AssertionError(f"request {self.sent.total()}, at revision {self.draw.revision}, compacted "
                                 f"{self.draw.compacted}: {self.doing}\n{type(error).__name__}: {error}") from error

    def summary(self) -> str:
        tables = {"requests": self.sent, "equal errors": self.errors,
                  "deliberate differences": {kind.value: count for kind, count in self.differences.items()}}
        lines = [line for title, table in tables.items()
                 for line in [f"{title}:", *(f"{table[name]:8} {name}" for name in sorted(table))]]
        return "\n".join([*lines, f"{self.sent.total()} requests, {self.draw.revision} revisions, "
                                  f"{self.events} events of watches: no other difference"])


def compare(cluster: Cluster, protocol: str, count: int, seed: int) -> Run:
    """The cluster is new, and has api=True."""
    say(f"differential: {count} requests in {protocol}, etcd {'.'.join(map(str, etcd.version()))}, seed {seed}")
    with etcd.Cluster(1, base=cluster.dir) as reference, contextlib.ExitStack() as stack:
        *members, other = (stack.enter_context(PROTOCOLS[protocol](node.api))
                           for node in [*cluster.formed(), *reference.formed()])
        run = Run(members, other, seed)
        run.send(count)
    return run


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--protocol", choices=list(PROTOCOLS), default="json")
    parser.add_argument("--requests", type=int, default=100_000)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32), help="default: random")
    options = parser.parse_args()
    cluster = Cluster(3, options=CALM, name="differential", api=True)
    return run_campaign("differential", cluster,
                        lambda: compare(cluster, options.protocol, options.requests, options.seed),
                        f"--protocol {options.protocol} --requests {options.requests} --seed {options.seed}")


if __name__ == "__main__":
    sys.exit(main())
