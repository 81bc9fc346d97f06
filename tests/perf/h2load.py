"""The load of `raftctl bench` in etcd's protocols, gRPC and JSON.

The load comes from h2load, which needs less of the processor than etcd's clients.
Debian has both programs: etcd-server and nghttp2-client.
"""
import json
import pathlib
import shutil
import subprocess

from gateway import Client, b64

KEY = b"raftd-bench/key"
CONNECTIONS_MAX = 8  # as `raftctl bench`
NEEDED = {"etcd": "etcd-server", "h2load": "nghttp2-client"}


def missing() -> list[str]:
    """The Debian packages that are not installed."""
    return [package for program, package in NEEDED.items() if not shutil.which(program)]


def field(number: int, data: bytes) -> bytes:
    """A protobuf field of bytes, at most 16 KiB."""
    size = len(data)
    return bytes([number << 3 | 2]) + (bytes([size]) if size < 128 else bytes([size & 127 | 128, size >> 7])) + data


def request(op: str, size: int) -> tuple[str, bytes]:
    """Method and gRPC message of a put or a linearizable get."""
    message = field(1, KEY)
    if op == "put":
        message += field(2, b"x" * size)
    return {"put": "Put", "get": "Range"}[op], b"\0" + len(message).to_bytes(4, "big") + message


def revision(address: str) -> int:
    with Client(address) as client:
        return int(client.ok("maintenance/status")["header"]["revision"])


def percentiles(times_us: list[int]) -> dict[str, int]:
    times = sorted(times_us)
    return {"p50_us": times[len(times) // 2], "p99_us": times[len(times) * 99 // 100], "max_us": times[-1]}


def run(work: pathlib.Path, address: str, op: str, body: bytes, seconds: float, words: list[str]) -> dict[str, int]:
    """As `raftctl bench --json`: ops, ops_per_s, p50_us, p99_us, max_us, errors."""
    data, log = work / "request", work / "h2load.log"
    data.write_bytes(body)
    log.unlink(missing_ok=True)
    before = revision(address)
    subprocess.run(["h2load", "-D", str(seconds), "-d", str(data), f"--log-file={log}", *words], check=True,
                   stdout=subprocess.DEVNULL)
    rows = [line.split() for line in log.read_text().splitlines()]
    # gRPC reports errors with HTTP status 200; the revision counts what was written.
    good = revision(address) - before if op == "put" else sum(row[1] == "200" for row in rows)
    return {"ops": len(rows), "ops_per_s": int(len(rows) / seconds), **percentiles([int(row[2]) for row in rows]),
            "errors": max(0, len(rows) - good)}


def load_grpc(work: pathlib.Path, address: str, op: str, clients: int, size: int, seconds: float) -> dict[str, int]:
    method, message = request(op, size)
    connections = min(clients, CONNECTIONS_MAX)
    return run(work, address, op, message, seconds,
               ["-c", str(connections), "-m", str(clients // connections), "-H", "content-type: application/grpc",
                "-H", "te: trailers", f"http://{address}/etcdserverpb.KV/{method}"])


def load_json(work: pathlib.Path, address: str, op: str, clients: int, size: int, seconds: float) -> dict[str, int]:
    """Each client has one HTTP/1.1 connection."""
    call, fields = ("put", {"value": b64(b"x" * size)}) if op == "put" else ("range", {})
    return run(work, address, op, json.dumps({"key": b64(KEY), **fields}).encode(), seconds,
               ["--h1", "-c", str(clients), f"http://{address}/v3/kv/{call}"])
