"""Random requests of etcd's protocol, and random ways to write them in JSON. differential.py sends them.

In a request, a field of bytes is bytes, a number is int, and an enum is its name.
"""
import base64
import json
import random
from typing import Any

from gateway import Json, b64

# With a holder for each name there are at most 12 keys. Up to that number, etcd's sort keeps the order of ties.
KEYS = [b"\0", b"a", b"a\0", b"a/1", b"ab", b"b", b"e/1", b"k" * 4096, b"\xfb\xff\xbe", b"\xff"]
NAMES = [b"e", b"lock/\xff"]
ENDS = [*KEYS, b"a0", b"c", b"e0", b"\xff\xff", *[b"\0"] * 5]
VALUES = [b"", b"0", b"1", b"10", b"\0", b"\xff\xfe\xfd", b'"\\\n', bytes(range(256))]
INT64_MAX = 2**63 - 1
LEASES = [1, 2, 0xabc, 2**53 + 1, INT64_MAX]
TTLS = [100_000, 2**32, 9_000_000_000]  # no lease expires during a run
ENUMS = {"result": ["EQUAL", "GREATER", "LESS", "NOT_EQUAL"], "target": ["VERSION", "CREATE", "MOD", "VALUE", "LEASE"],
         "sort_order": ["NONE", "ASCEND", "DESCEND"], "sort_target": ["KEY", "VERSION", "CREATE", "MOD", "VALUE"],
         "filters": ["NOPUT", "NODELETE"]}
COMPARED = dict(zip(ENUMS["target"], ["version", "create_revision", "mod_revision", "value", "lease"]))
UNKNOWN_CANCEL = {"cancel_request": {"watch_id": 9}}  # gets no answer
BAD_RANGES = [b"{", b"[]", b"7", b'"key"', b"{key:1}", b'{"key":"YQ==",}', b'{"key":7}', b'{"key":"*"}', b'{"key":"Y"}',
              b'{"key":{}}', *(b'{"key":"YQ==",%s}' % field for field in [
                  b'"limit":1.5', b'"limit":""', b'"limit":"x"', b'"limit":true', b'"limit":[1]', b'"limit":01',
                  b'"limit":9223372036854775808', b'"limit":"-9223372036854775809"', b'"keys_only":1',
                  b'"keys_only":"true"', b'"sort_order":true', b'"x":tru', b'"x":"\\q"'])]


class Spelling:
    """Writes a request. With `any_base64`, the same seed gives the same text except for the fields of bytes."""

    def __init__(self, seed: int, any_base64: bool) -> None:
        self.random = random.Random(seed)
        self.any_base64 = any_base64

    def text(self, request: Json) -> bytes:
        text = json.dumps(self.value("", request), separators=self.random.choice([(",", ":"), (" ,\r\n", "\t: ")]))
        escapes = self.random.choice([{}, {}, {ord("/"): "\\/", ord("Y"): "\\u0059", ord("y"): "\\u0079"}])
        return text.translate(escapes).replace("KE\\u0059", "KEY").encode()  # etcd reads no escapes in enums

    def name(self, field: str) -> str:
        first, *others = field.split("_")
        return self.random.choice([field, first + "".join(word.title() for word in others)])

    def value(self, field: str, value: Any) -> Any:
        if isinstance(value, dict):
            fields = [(self.name(name), self.value(name, inner)) for name, inner in value.items()]
            if self.random.random() < 0.05:
                fields.append(("unknown", self.random.choice([None, -1.5e30, "é", [{"key": []}]])))
            return dict(self.random.sample(fields, len(fields)))
        if isinstance(value, list):
            return [self.value(field, inner) for inner in value]
        if isinstance(value, bytes):
            text = self.random.choice([b64(value), base64.urlsafe_b64encode(value).decode()])
            text = self.random.choice([text, text.rstrip("=")])
            return text if self.any_base64 else b64(value)
        if isinstance(value, str):
            return self.random.choice([value, ENUMS[field].index(value)])
        return value if value is None or isinstance(value, bool) else self.random.choice([value, str(value)])


class Requests(random.Random):
    """Draws requests. The caller keeps `revision`, `compacted` and `kvs` current, so that many requests hit."""

    revision = 1
    compacted = 0
    kvs: dict[bytes, Json] = {}

    def chance(self, probability: float) -> bool:
        return self.random() < probability

    def some(self, probability: float, **fields: Any) -> Json:
        """Each field with this probability. A few of them are null."""
        return {name: None if self.chance(0.03) else value for name, value in fields.items()
                if self.chance(probability)}

    def flags(self, probability: float, *names: str) -> Json:
        return self.some(probability, **{name: self.chance(0.8) for name in names})

    def key(self) -> bytes:
        return b"" if self.chance(0.005) else self.choice(KEYS)

    def span(self, wide: float) -> Json:
        if not self.chance(wide):
            return {"key": self.key(), **self.some(0.05, range_end=b"")}
        return {"key": min(self.key(), self.key()), "range_end": self.choice(ENDS)}

    def lease(self) -> int:
        return self.choice([-1, 0, 0, 99, 99] if self.chance(0.1) else LEASES)

    def some_revision(self) -> int:
        if self.chance(0.7):
            return max(1, self.revision - self.randrange(20))
        return self.choice([-2, 0, 1, self.compacted - 1, self.compacted, self.compacted + 1, self.revision,
                            self.revision + 1, INT64_MAX])

    def range(self, past: float = 0.3) -> Json:
        bounds = {f"{end}_{kind}_revision": self.some_revision() for end in ("min", "max")
                  for kind in ("mod", "create")}
        return {**self.span(0.8), **self.some(past, revision=self.some_revision()), **self.some(0.1, **bounds),
                **self.some(0.4, limit=self.choice([-1, 0, 1, 1, 2, 3, 5, 2**32 + 1]),
                            sort_order=self.choice(ENUMS["sort_order"]), sort_target=self.choice(ENUMS["sort_target"])),
                **self.flags(0.15, "serializable", "keys_only", "count_only")}

    def put(self) -> Json:
        flags = {**self.flags(0.08, "ignore_value", "ignore_lease"), **self.flags(0.5, "prev_kv")}
        keeps_value = flags.get("ignore_value")
        return {"key": self.key(), **flags, **self.some(0.8 if keeps_value else 0.25, lease=self.lease()),
                **self.some(0.2 if keeps_value else 0.95, value=self.choice(VALUES))}

    def delete(self) -> Json:
        return {**self.span(0.25), **self.flags(0.5, "prev_kv")}

    def compare(self) -> Json:
        span, target = self.span(0.2), self.choice(ENUMS["target"])
        field = COMPARED[self.choice(ENUMS["target"]) if self.chance(0.05) else target]
        found = self.kvs.get(span["key"], {})
        if field == "value":
            operand: bytes | int = self.choice([base64.b64decode(found.get(field, "")), self.choice(VALUES)])
        else:
            operand = min(INT64_MAX, int(found.get(field, 0)) + self.choice([-1, 0, 0, 0, 1]))
        return {**span, **self.some(0.95, target=target, **{field: operand}),
                **self.some(0.7, result=self.choice(ENUMS["result"]))}

    def operation(self, depth: int, writes: bool) -> Json:
        kinds = {"request_range": (3, lambda: self.range(0.05 if writes else 0.3)),
                 "request_put": (4 * writes, self.put), "request_delete_range": (writes, self.delete),
                 "request_txn": (2 * (depth < 4), lambda: self.branches(depth + 1, writes))}
        kind, = self.choices(list(kinds), [weight for weight, _ in kinds.values()])
        return {} if self.chance(0.002) else {kind: kinds[kind][1]()}

    def branches(self, depth: int, writes: bool) -> Json:
        lists = {name: [self.operation(depth, writes) for _ in range(self.randrange(4))]
                 for name in ("success", "failure")}
        return self.some(0.9, compare=[self.compare() for _ in range(self.randrange(3))], **lists)

    def txn(self) -> Json:
        return self.branches(1, self.chance(0.8))

    def deep_txn(self) -> Json:
        """Eight levels."""
        txn = self.branches(8, True)
        for _ in range(7):
            txn = {"success": [{"request_txn": txn}]}
        return txn

    def long_txn(self) -> Json:
        """A list at its limit, or one element above."""
        name = self.choice(["compare", "success", "failure"])
        element = self.compare() if name == "compare" else {"request_range": self.span(0)}
        return {name: [element] * self.choice([128, 129])}

    def grant(self) -> Json:
        return {"ID": self.choice([*LEASES, *LEASES, -1]), "TTL": self.choice([*TTLS, *TTLS, TTLS[-1] + 1])}

    def revoke(self) -> Json:
        return self.some(0.95, ID=self.lease())

    def timetolive(self) -> Json:
        return {"ID": self.lease(), **self.flags(0.8, "keys")}

    def name(self) -> Json:
        return {"name": self.choice(NAMES)}

    def holder(self, name: bytes) -> bytes | None:
        keys = [key for key in self.kvs if key.startswith(name + b"/")]
        return min(keys, key=lambda key: int(self.kvs[key]["create_revision"]), default=None)

    def leader_key(self, name: bytes) -> Json:
        """What the holder got from its campaign. Without a holder, the key is an arbitrary one."""
        key = self.holder(name) or self.key()
        found = self.kvs.get(key, {})
        return {"name": name, "key": key, "rev": int(found.get("create_revision", 1)),
                "lease": int(found.get("lease", 0)) or self.choice(LEASES)}

    def resign(self) -> Json:
        wrong = self.some(0.1, rev=self.choice([0, self.some_revision()]), key=self.key())
        return self.some(0.95, leader={**self.leader_key(self.choice(NAMES)), **wrong})

    def proclaim(self) -> Json:
        return {**self.resign(), **self.some(0.9, value=self.choice(VALUES))}

    def unlock(self) -> Json:
        return self.some(0.95, key=self.holder(self.choice(NAMES)) or self.key())

    def create_watch(self) -> Json:
        start = self.compacted if self.chance(0.2) else min(self.some_revision(), self.revision + 3)
        return {"create_request": {
            **self.span(0.7), **self.some(0.6, start_revision=start), **self.flags(0.5, "prev_kv"),
            **self.flags(0.1, "fragment", "progress_notify"),
            **self.some(0.3, filters=self.choices(ENUMS["filters"], k=self.randrange(3)))}}

    def watch(self) -> list[Json]:
        """The requests of one stream. Their answers do not depend on how fast the server sends old events."""
        plain = [{"create_request": {"key": b"a", "watch_id": self.randrange(3)}} for _ in range(3)]
        cancel = {"cancel_request": {"watch_id": plain[0]["create_request"]["watch_id"]}}
        if self.chance(0.6):
            return [self.create_watch()]
        return self.choice([[self.create_watch(), self.create_watch()], plain, [*plain[:2], cancel],
                            [plain[0], UNKNOWN_CANCEL, {"progress_request": {}}]])
