"""The load of `raftctl bench` on etcd, for comparison.

The load comes from h2load, which sends etcd's own gRPC requests and needs less of the processor than etcd's
clients. Debian has both programs: etcd-server and nghttp2-client.
"""
import pathlib
import shutil
import subprocess

from gateway import Client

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
    message = field(1, b"raftd-bench/key")
    if op == "put":
        message += field(2, b"x" * size)
    return {"put": "Put", "get": "Range"}[op], b"\0" + len(message).to_bytes(4, "big") + message


def revision(address: str) -> int:
    with Client(address) as client:
        return int(client.ok("maintenance/status")["header"]["revision"])


def load(work: pathlib.Path, address: str, op: str, clients: int, size: int, seconds: float) -> dict[str, int]:
    """As `raftctl bench --json`: ops_per_s, p50_us, p99_us, max_us, errors."""
    method, message = request(op, size)
    data, log = work / "request", work / "h2load.log"
    data.write_bytes(message)
    log.unlink(missing_ok=True)
    connections = min(clients, CONNECTIONS_MAX)
    before = revision(address)
    subprocess.run(["h2load", "-D", str(seconds), "-c", str(connections), "-m", str(clients // connections),
                    "-H", "content-type: application/grpc", "-H", "te: trailers", "-d", str(data),
                    f"--log-file={log}", f"http://{address}/etcdserverpb.KV/{method}"],
                   check=True, stdout=subprocess.DEVNULL)
    after = revision(address)
    times = sorted(int(line.split()[2]) for line in log.read_text().splitlines())
    # gRPC reports errors with HTTP status 200; etcd counts what it has written.
    errors = max(0, len(times) - (after - before)) if op == "put" else 0
    return {"ops_per_s": int(len(times) / seconds), "p50_us": times[len(times) // 2],
            "p99_us": times[len(times) * 99 // 100], "max_us": times[-1], "errors": errors}
