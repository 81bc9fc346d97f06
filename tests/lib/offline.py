"""The commands of raftctl on data directories and backups, and data to try them on."""
import re
import time

from harness import Node

REBUILD_NODE = "rebuild this node: raftctl remove-server, reset --force, add-server; see raftd-recovery(7)"
SHORT_SINCE_MS = 1767225600000  # 2026-01-01 00:00 UTC
SMALL_LOG = {"storage.log_keep_entries": 5, "storage.log_keep_bytes": "4K"}


def numbers_now():
    """The revision and the term that restore and recover take from the clock."""
    ms = time.time_ns() // 1_000_000
    return {"revision": (ms - SHORT_SINCE_MS) * 100, "term": ms // 10}


def assert_from_the_clock(answer, since):
    assert all(since[name] <= answer[name] <= now for name, now in numbers_now().items()), answer


def data_of(node, *words):
    return {kv["key"]: kv.get("value", kv.get("value_base64")) for kv in node.ok("list", *words)["kvs"]}


def restored(cluster, file, node_id=None):
    """A node outside the cluster, with data restored from the file. It is not started."""
    node = Node(cluster, node_id or len(cluster.nodes) + 1)
    node.options["cluster.member"] = []
    node.options["cluster.name"] = ""
    cluster.nodes.append(node)
    answer = node.ok("restore", file, "--data-dir", node.data, "--id", node.id, "--address", node.address,
                     "--applications-stopped")
    return node, answer


def check(node, data_dir=None):
    return node.ok("check", "--data-dir", data_dir or node.data)


def recover(node, *ids, force=True):
    words = ["recover", "--data-dir", node.data, "--members", ", ".join(str(i) for i in ids)]
    return node.ctl(*words, *(["--force"] if force else []))


def reset(node, *words):
    return node.ctl("reset", "--data-dir", node.data, *words)


def write(node, count, prefix):
    """Returns the acknowledged writes: key -> value."""
    done = {}
    with node.batch() as batch:
        for i in range(count):
            assert "revision" in batch.ask(f"put {prefix}/{i} {i}")
            done[f"{prefix}/{i}"] = str(i)
    return done


def damage(file, needle):
    data = bytearray(file.read_bytes())
    places = [m.start() for m in re.finditer(re.escape(needle), data)]
    assert places, f"{needle} is in {file}"
    for at in places:
        data[at] ^= 1
    file.write_bytes(data)


def blank(file):
    """Destroy the meta pages. The other pages are intact, but LMDB cannot find them."""
    file.write_bytes(b"\0" * 8192 + file.read_bytes()[8192:])
