#!/usr/bin/python3
"""haproxy_rounds.py - HAProxy in front of three nodes, with conf/examples/haproxy.cfg.

usage: haproxy_rounds.py [--step-downs N] [--kills N]

Beside each raftd runs a service that answers with the node's id. Clients connect to HAProxy all the time,
while leaders hand over (step-down) and are killed (SIGKILL, then started again). Checks: connections go to
the leader only, or to its predecessor for as long as HAProxy's checks take to notice the change; sessions
with a former leader are closed. Reports how long after a change the first connection reached the new
leader. Exit status: 0 if all checks passed, 1 if one failed.
The build under test is RAFTD_BUILD (default: build/).
"""
import argparse
import contextlib
import csv
import re
import socket
import subprocess
import sys
import threading
import time

import lib_path  # noqa: F401
import shipped
from campaign import run_campaign, say
from harness import SLOWDOWN, Cluster, wait_until
from load import percentiles

NOTICE_S = 2.5  # inter + fastinter + two times timeout check, and time to be scheduled


class Service(threading.Thread):
    """Sends its node's id to each client, and keeps the session open."""

    def __init__(self, node, address, port):
        super().__init__(daemon=True)
        self.node = node
        self.listener = socket.create_server((address, port), backlog=64)
        self.sessions = []

    def run(self):
        while True:
            try:
                session, _ = self.listener.accept()
            except OSError:
                return
            self.sessions.append(session)
            with contextlib.suppress(OSError):  # HAProxy may have closed it
                session.sendall(b"%d\n" % self.node.id)

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        for session in self.sessions:
            session.close()


class HAProxy:
    """Runs HAProxy with the installed haproxy.cfg, or with the file `example`, on the addresses of a
    test. `check` replaces the health check of that file."""

    def __init__(self, cluster, services, check=None, example=None):
        self.port = cluster.new_ports(1)[0]
        self.address = cluster.address
        text = (example or shipped.example("haproxy.cfg")).read_text()
        text = re.sub(r"^ *(log|option tcplog).*\n", "", text, flags=re.MULTILINE)
        text = re.sub(r"bind :\d+", f"bind {self.address}:{self.port}", text)
        for node, port in services:
            text, count = re.subn(rf"server n{node.id} \S+", f"server n{node.id} "
                                  f"{self.address}:{port} port {node.http.rsplit(':', 1)[1]}", text)
            assert count == 1, text
        if check:
            text = re.sub(r"^ *http-check.*\n", "", text, flags=re.MULTILINE)
            text, count = re.subn("option httpchk.*", check, text)
            assert count == 1, text
        self.stats = cluster.dir / "haproxy.sock"
        text = text.replace("global\n", f"global\n    stats socket {self.stats}\n")
        self.conf = cluster.dir / "haproxy.cfg"
        self.conf.write_text(text)
        self.process = None

    def __enter__(self):
        check = subprocess.run(["haproxy", "-c", "-f", self.conf], capture_output=True, text=True,
                               check=False)
        assert check.returncode == 0, check.stderr
        self.process = subprocess.Popen(["haproxy", "-db", "-f", self.conf],
                                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait(20)

    def checks(self):
        """By node: the status of its last answer. None before the first answer."""
        with socket.socket(socket.AF_UNIX) as stats:
            stats.connect(str(self.stats))
            stats.sendall(b"show stat\n")
            rows = csv.DictReader(stats.makefile())
            return {int(row["svname"][1:]): int(row["check_code"] or 0) or None for row in rows
                    if row["svname"] and re.fullmatch(r"n\d", row["svname"])}

    def connect(self):
        """A session, and the id of the node that serves it. (None, None): no node serves."""
        try:
            session = socket.create_connection((self.address, self.port), timeout=5)
            told = session.recv(16)
        except OSError:
            return None, None
        if not told:
            session.close()
            return None, None
        return session, int(told)


class Rounds:
    def __init__(self, cluster, haproxy, tell):
        self.cluster, self.haproxy, self.say = cluster, haproxy, tell
        self.connections = self.late = self.refused = 0
        self.took = []  # ms, from the change to the first connection to the new leader

    def connect(self, leader, former=None, until=0):
        """The node that serves one new connection."""
        session, served = self.haproxy.connect()
        if session is None:
            self.refused += 1
            return None
        session.close()
        self.connections += 1
        if served == leader.id:
            return served
        assert former and served == former.id and time.monotonic() < until, \
            f"a connection to n{served}; n{leader.id} leads, before it {former and former.id}"
        self.late += 1
        return served

    def reach(self, leader):
        wait_until(lambda: self.connect(leader) == leader.id, 15, "the leader is served")

    def change(self, how):
        former = self.cluster.leader()
        self.reach(former)
        kept, _ = self.haproxy.connect()
        began = time.monotonic()
        how(former)
        leader = self.cluster.leader(among=self.cluster.others(former))
        until = time.monotonic() + NOTICE_S * SLOWDOWN
        wait_until(lambda: self.connect(leader, former, until) == leader.id, 10,
                   "HAProxy finds the new leader")
        self.took.append(1000 * (time.monotonic() - began))
        # HAProxy checks each node by itself, so it may find the new leader before it drops the former one.
        kept.settimeout(max(until - time.monotonic(), 0.001))
        assert kept.recv(1) == b"", "the session with the former leader is cut"
        kept.close()
        for _ in range(10):
            assert self.connect(leader) == leader.id
        return former

    def step_down(self):
        self.change(lambda node: node.ok("step-down"))

    def kill(self):
        self.change(lambda node: node.kill()).start()

    def settle(self, leader):
        """Until HAProxy has asked each server, it takes all of them for healthy."""
        def served_by_it():
            session, served = self.haproxy.connect()
            if session:
                session.close()
            return served == leader.id
        wait_until(lambda: all(served_by_it() for _ in range(10)), 15, "HAProxy has asked all")

    def run(self, step_downs, kills):
        self.settle(self.cluster.leader())
        for number in range(step_downs):
            self.step_down()
            self.say(f"step-down {number + 1}: {self.took[-1]:.0f} ms")
        for number in range(kills):
            self.kill()
            self.say(f"kill {number + 1}: {self.took[-1]:.0f} ms")
        self.step_downs = step_downs
        return self

    def summary(self):
        return (f"{self.step_downs} step-downs, {len(self.took) - self.step_downs} leaders killed: "
                f"{self.connections} connections, {self.connections - self.late} to the leader, "
                f"{self.late} to the one before it while HAProxy had not noticed, 0 to others; "
                f"{self.refused} refused\nfrom a step-down to the first connection to the new "
                f"leader: {percentiles(self.took[:self.step_downs])}\nfrom a SIGKILL: "
                f"{percentiles(self.took[self.step_downs:])}")


def run_rounds(cluster, step_downs, kills, tell=lambda text: None):
    cluster.formed()
    services = [(node, cluster.new_ports(1)[0]) for node in cluster]
    threads = [Service(node, cluster.address, port) for node, port in services]
    for thread in threads:
        thread.start()
    try:
        with HAProxy(cluster, services) as haproxy:
            return Rounds(cluster, haproxy, tell).run(step_downs, kills)
    finally:
        for thread in threads:
            thread.close()


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--step-downs", type=int, default=20)
    parser.add_argument("--kills", type=int, default=20)
    options = parser.parse_args()
    cluster = Cluster(3, name="haproxy")
    return run_campaign("haproxy_rounds", cluster, lambda: run_rounds(
        cluster, options.step_downs, options.kills, say))


if __name__ == "__main__":
    sys.exit(main())
