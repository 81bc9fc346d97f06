"""How long clients of etcd's JSON protocol wait. Each function returns its samples, in seconds.

A client of the member `acting` causes a change, and a client of the member `waiting` waits for it.
"""
import concurrent.futures
import time

from gateway import Client, b64
from harness import wait_until

TTL_S = 2  # the shortest that raftd and etcd grant with their defaults


def watch(acting: str, waiting: str) -> list[float]:
    """From sending a put to its event."""
    key, samples = {"key": b64("raftd-bench/watched")}, []
    with Client(acting) as writer, Client(waiting).stream("watch", {"create_request": key}) as stream:
        assert stream.next()["result"]["created"]
        for _ in range(200):
            began = time.monotonic()
            writer.send("kv/put", key)
            assert stream.next()["result"]["events"]
            samples.append(time.monotonic() - began)
            writer.receive()
    return samples


def succession(acting: str, waiting: str, last_call: str) -> float:
    """From the holder's last call for its lease until the campaign of its successor returns."""
    with Client(acting) as holder, Client(waiting) as successor:
        lease, next_lease = (holder.ok("lease/grant", {"TTL": ttl})["ID"] for ttl in (TTL_S, 600))
        name = f"raftd-bench/{lease}"
        holder.ok("election/campaign", {"name": b64(name), "lease": lease})
        successor.send("election/campaign", {"name": b64(name), "lease": next_lease})
        both = {"key": b64(name + "/"), "range_end": b64(name + "0")}
        wait_until(lambda: int(holder.ok("kv/range", both)["count"]) == 2, TTL_S, "the successor waits")
        time.sleep(0.15)  # etcd needs up to 100 ms to start the successor's watch
        began = time.monotonic()
        holder.send(last_call, {"ID": lease})
        assert successor.receive().status == 200
        return time.monotonic() - began


def after_revocation(acting: str, waiting: str) -> list[float]:
    return [succession(acting, waiting, "lease/revoke") for _ in range(20)]


def after_death(acting: str, waiting: str) -> list[float]:
    """The holder renews its lease for the last time. The samples are the time beyond the TTL."""
    def one(number: int) -> float:
        time.sleep(number * 0.225)  # spreads the deaths evenly between etcd's scans, which are 500 ms apart
        return succession(acting, waiting, "lease/keepalive") - TTL_S
    with concurrent.futures.ThreadPoolExecutor(20) as pool:
        return list(pool.map(one, range(20)))
