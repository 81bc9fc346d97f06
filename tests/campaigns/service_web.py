"""The web server of service_rounds.py. It answers each request with its host and its process id.

usage: service_web.py HOST STARTED

STARTED is the time of day at which its command began. It prints how long it took from then until it listened.
"""
import os
import socket
import sys
import time

ANSWER = f"HTTP/1.0 200 OK\r\n\r\n{sys.argv[1]} {os.getpid()}\n".encode()

listener = socket.create_server(("", 8080), family=socket.AF_INET6, dualstack_ipv6=True, backlog=1024)
listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_DEFER_ACCEPT, 60)  # a silent client blocks nothing
print(f"listening after {time.time() - float(sys.argv[2].replace(',', '.')):.6f} s", flush=True)
while True:
    try:
        with listener.accept()[0] as client:
            client.recv(4096, socket.MSG_DONTWAIT)
            client.send(ANSWER)
    except OSError:
        pass
