"""usage: candidate.py HOST:PORT NAME TTL_S

Campaigns in etcd's JSON protocol, prints a line when it has won, and renews its lease until it is killed.
It does not use gateway.py, whose imports would take most of the benchmark's time.
"""
import base64
import json
import socket
import sys
import threading
import time


def call(path: str, **fields: object) -> bytes:
    host, port = sys.argv[1].split(":")
    body = json.dumps(fields)
    with socket.create_connection((host.encode(), int(port))) as connection:
        connection.sendall(f"POST /v3/{path} HTTP/1.0\r\nHost: {sys.argv[1]}\r\n"
                           f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
        head, _, answer = connection.makefile("rb").read().partition(b"\r\n\r\n")
    assert head.split()[1] == b"200", answer
    return answer


def renew() -> None:
    while True:
        time.sleep(int(sys.argv[3]) / 3)
        call("lease/keepalive", ID=lease)


lease = json.loads(call("lease/grant", TTL=sys.argv[3]))["ID"]
threading.Thread(target=renew, daemon=True).start()
call("election/campaign", name=base64.b64encode(sys.argv[2].encode()).decode(), lease=lease)
print(flush=True)
threading.Event().wait()
