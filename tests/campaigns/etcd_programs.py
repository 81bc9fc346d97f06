#!/usr/bin/python3
"""etcd_programs.py - Traefik, CoreDNS, Vault and Kubernetes' API server on three nodes, through restarts and kills.

usage: etcd_programs.py [--rounds N] [--programs DIR]

Each round restarts all nodes, one after the other. Meanwhile clients ask CoreDNS for a name, and write to Kubernetes
and to two servers of Vault. Then the clients pause, and each node is killed and started as often.
Checks: no request fails, each program sees a change after each restart, and none of them loses a watch. Vault keeps
its active server, and each secret, whose names need keys above 480 bytes.
The programs are in DIR/bin (default: conda-forge/ in the build directory). If they are missing, micromamba installs
them from conda-forge. They use only loopback, and as root they get a network namespace that has nothing else.
Exit status: 0 if all checks passed, 1 if one failed, 77 if the programs cannot be installed.
The build under test is RAFTD_BUILD (default: build/).
"""
import argparse
import base64
import contextlib
import http.client
import json
import pathlib
import re
import secrets
import shutil
import socket
import ssl
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import lib_path  # noqa: F401
from campaign import run_campaign, say
from certs import Certs
from harness import BUILD, SLOWDOWN, WITH_PARENT, Cluster, new_network, wait_until
from shaped import can_make_namespaces

PACKAGES = {"traefik": "traefik", "coredns": "coredns", "kube-apiserver": "kubernetes-server",
            "vault": "vault"}  # by program
SKIPPED = 77
PATIENCE_S = 60 * SLOWDOWN


def install(directory: pathlib.Path) -> str | None:
    """Returns the reason if the programs are still missing."""
    if all((directory / "bin" / name).exists() for name in PACKAGES):
        return None
    if not shutil.which("micromamba"):
        return f"they are not in {directory}/bin, and there is no micromamba to install them"
    say(f"installing {', '.join(PACKAGES.values())} from conda-forge in {directory}")
    done = subprocess.run(["micromamba", "create", "--yes", "--quiet", "--prefix", directory, "--override-channels",
                           "--channel", "conda-forge", *PACKAGES.values()], capture_output=True, text=True, check=False)
    return f"micromamba failed: {done.stderr.strip()[-500:]}" if done.returncode else None


class Program:
    """One program that uses the cluster, and has a port of its own."""
    name: str

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.host, self.port = cluster.address, cluster.new_ports(1)[0]
        self.urls = [f"http://{node.api}" for node in cluster]
        self.log = cluster.dir / f"{self.name}-{self.port}.log"
        self.requests = 0

    @contextlib.contextmanager
    def running(self, directory: pathlib.Path) -> Iterator[None]:
        def is_up() -> bool:
            assert process.poll() is None, f"{self.name} has ended:\n{self.log.read_text()[-3000:]}"
            with contextlib.suppress(OSError):
                return self.is_ready()
            return False

        with open(self.log, "wb") as log, subprocess.Popen(
                [*WITH_PARENT, directory / "bin" / self.name, *self.configure()], cwd=self.cluster.dir,
                env={"PATH": "/usr/bin:/bin"}, stdin=subprocess.DEVNULL, stdout=log, stderr=log) as process:
            try:
                wait_until(is_up, 180, f"{self.name} is ready; see {self.log}", 0.2)
                self.begin()
                yield
            finally:
                process.kill()

    def put(self, key: str, value: str) -> None:
        self.cluster[1].ok("put", key, value)

    def configure(self) -> list[str]:
        """Writes its files and first keys, and returns its arguments."""
        raise NotImplementedError

    def is_ready(self) -> bool:
        raise NotImplementedError

    def begin(self) -> None:
        """Runs once, before the first restart."""

    def request(self) -> None:
        """Runs all the time, and has to succeed."""
        assert self.is_ready(), f"a request to {self.name} has failed; see {self.log}"

    def see_change(self, number: int) -> None:
        raise NotImplementedError

    def end(self) -> None:
        """The last checks."""


class Traefik(Program):
    """Watches a prefix, which is quiet while a node restarts."""
    name = "traefik"

    def configure(self) -> list[str]:
        self.put("traefik/http/routers/test/service", "noop@internal")
        self.route(0)
        return ["--global.checknewversion=false", "--global.sendanonymoususage=false", "--log.nocolor",
                f"--entrypoints.web.address={self.host}:{self.port}", "--providers.providersthrottleduration=100ms",
                "--providers.etcd.endpoints=" + ",".join(node.api for node in self.cluster)]

    def route(self, number: int) -> None:
        self.put("traefik/http/routers/test/rule", f"Path(`/0`) || Path(`/{number}`)")

    def has_route(self, number: int) -> bool:
        with contextlib.closing(http.client.HTTPConnection(self.host, self.port, timeout=PATIENCE_S)) as connection:
            connection.request("GET", f"/{number}")
            return connection.getresponse().status == 418  # the answer of noop@internal

    def is_ready(self) -> bool:
        return self.has_route(0)

    def see_change(self, number: int) -> None:
        assert not self.has_route(number)
        self.route(number)
        wait_until(lambda: self.has_route(number), 30, f"Traefik has route {number}")

    def end(self) -> None:
        """After a lost watch, Traefik logs an error and begins again."""
        errors = re.findall(r".* ERR .*", self.log.read_text())
        assert not errors, errors


class CoreDNS(Program):
    """Reads for each query. It has no cache, and forwards nothing."""
    name = "coredns"

    def configure(self) -> list[str]:
        self.put("/skydns/test/fixed", '{"host": "127.0.0.1"}')
        (self.cluster.dir / "Corefile").write_text(
            f"test:{self.port} {{\n bind {self.host}\n errors\n etcd {{\n  endpoint {' '.join(self.urls)}\n }}\n}}\n")
        return ["-conf", "Corefile"]

    def resolve(self, name: bytes) -> str | None:
        """The address of NAME.test, which is the end of an answer with one record."""
        with socket.socket(type=socket.SOCK_DGRAM) as client:
            client.settimeout(PATIENCE_S)
            client.connect((self.host, self.port))
            header = struct.pack("!6H", 1, 0, 1, 0, 0, 0)  # one question
            client.send(header + bytes([len(name)]) + name + b"\4test\0" + struct.pack("!2H", 1, 1))
            answer = client.recv(512)
        return socket.inet_ntoa(answer[-4:]) if answer[6:8] == b"\0\1" else None

    def is_ready(self) -> bool:
        return self.resolve(b"fixed") == "127.0.0.1"

    def see_change(self, number: int) -> None:
        address = f"127.1.{number // 256 % 256}.{number % 256}"
        self.put("/skydns/test/moving", json.dumps({"host": address}))
        assert self.resolve(b"moving") == address


class Kubernetes(Program):
    """Has a watch for each kind of object. Most of them never get an event."""
    name = "kube-apiserver"
    OBJECTS = "/api/v1/namespaces/default/"
    SECRETS = 24  # of 900 kB each

    def configure(self) -> list[str]:
        certs = Certs(self.cluster.dir / "kubernetes", ids="1")
        certs.make("1", "--host", self.host)
        self.trust = ssl.create_default_context(cafile=certs.path("ca.crt"))
        self.token = secrets.token_hex()
        certs.path("tokens").write_text(f"{self.token},test,1,system:masters\n")
        return [f"--etcd-servers={','.join(self.urls)}", f"--bind-address={self.host}", f"--secure-port={self.port}",
                f"--advertise-address={self.host}", "--endpoint-reconciler-type=none",
                f"--tls-cert-file={certs.path('1.crt')}", f"--tls-private-key-file={certs.path('1.key')}",
                f"--token-auth-file={certs.path('tokens')}", "--authorization-mode=RBAC",
                "--service-account-issuer=test", f"--service-account-key-file={certs.path('1.crt')}",
                f"--service-account-signing-key-file={certs.path('1.key')}", "--service-cluster-ip-range=10.0.0.0/24"]

    def open(self, path: str, body: Any = None) -> http.client.HTTPResponse:
        connection = http.client.HTTPSConnection(self.host, self.port, timeout=PATIENCE_S, context=self.trust)
        connection.request("POST" if body else "GET", path, body and json.dumps(body), {
            "Authorization": f"Bearer {self.token}", "Content-Type": "application/json", "Connection": "close"})
        return connection.getresponse()

    def call(self, path: str, body: Any = None) -> Any:
        with self.open(self.OBJECTS + path, body) as answer:
            assert answer.status in (200, 201), f"Kubernetes, {path}: {answer.status} {answer.read()[:500]!r}"
            return json.load(answer)

    def is_ready(self) -> bool:
        with self.open("/readyz") as ready, self.open(self.OBJECTS.rstrip("/")) as namespace:
            return ready.status == namespace.status == 200

    def cache_starts(self) -> list[str]:
        """A cache starts again when it has lost its watch."""
        with self.open("/metrics") as answer:
            return re.findall(r"^apiserver_watch_cache_initializations_total.*", answer.read().decode(), re.M)

    def begin(self) -> None:
        for number in range(self.SECRETS):
            self.call("secrets", {"metadata": {"name": f"s{number}"},
                                  "data": {"k": base64.b64encode(bytes(900_000)).decode()}})
        self.starts = self.cache_starts()
        assert self.starts, "Kubernetes has no metric for the starts of its caches"
        self.busy, self.quiet = (self.open(f"{self.OBJECTS}{kind}?watch=1&resourceVersion=0&timeoutSeconds=1000000")
                                 for kind in ("configmaps", "serviceaccounts"))

    def create(self, kind: str, name: str, watch: http.client.HTTPResponse) -> None:
        self.call(kind, {"metadata": {"name": name}})
        event = json.loads(watch.readline() or "{}")
        assert event.get("type") == "ADDED" and event["object"]["metadata"]["name"] == name, f"{name}: {event}"

    def request(self) -> None:
        self.create("configmaps", f"c{self.requests}", self.busy)

    def see_change(self, number: int) -> None:
        self.create("serviceaccounts", f"a{number}", self.quiet)
        assert len(self.call("serviceaccounts")["items"]) == number

    def end(self) -> None:
        assert len(self.call("secrets")["items"]) == self.SECRETS
        page = self.call("configmaps?limit=20")
        count = len(page["items"])
        while token := page["metadata"].get("continue"):
            page = self.call(f"configmaps?limit=20&continue={token}")
            count += len(page["items"])
        assert count == self.requests, f"the pages have {count} of {self.requests} objects"
        again = set(self.starts) - set(self.cache_starts())
        assert not again, f"these caches have lost their watch: {again}"


class Vault(Program):
    """The active server holds a lock. With `active`, this is a standby, which passes its requests on."""
    name = "vault"
    SECRETS = "secret/data/acme/prod/eu/team/shop/api/db/"

    def __init__(self, cluster: Cluster, active: "Vault | None" = None) -> None:
        super().__init__(cluster)
        self.active = active
        self.token = self.unseal_key = ""
        self.names: list[str] = []

    def configure(self) -> list[str]:
        own, forwarding = f"{self.host}:{self.port}", f"{self.host}:{self.cluster.new_ports(1)[0]}"
        path = self.log.with_suffix(".json")
        path.write_text(json.dumps({
            "storage": {"etcd": {"address": ",".join(self.urls), "ha_enabled": "true"}}, "disable_mlock": True,
            "listener": {"tcp": {"address": own, "cluster_address": forwarding, "tls_disable": True}},
            "api_addr": f"http://{own}", "cluster_addr": f"https://{forwarding}"}))
        return ["server", f"-config={path}"]

    def ask(self, path: str, body: Any = None) -> tuple[int, Any]:
        with contextlib.closing(http.client.HTTPConnection(self.host, self.port, timeout=PATIENCE_S)) as connection:
            connection.request("POST" if body else "GET", f"/v1/{path}", body and json.dumps(body),
                               {"X-Vault-Token": self.token})
            answer = connection.getresponse()
            text = answer.read()
            return answer.status, json.loads(text) if text.startswith(b"{") else text

    def call(self, path: str, body: Any = None) -> Any:
        status, answer = self.ask(path, body)
        assert status in (200, 204), f"Vault, {path}: {status} {answer}; see {self.log}"
        return answer

    def is_ready(self) -> bool:
        return self.ask("sys/seal-status")[0] == 200

    def begin(self) -> None:
        if self.active:
            self.token, self.unseal_key = self.active.token, self.active.unseal_key
        else:
            made = self.call("sys/init", {"secret_shares": 1, "secret_threshold": 1})
            self.token, self.unseal_key = made["root_token"], made["keys"][0]
        self.call("sys/unseal", {"key": self.unseal_key})
        wait_until(lambda: self.ask("sys/mounts")[0] == 200, 60, "Vault serves requests", 0.2)
        if not self.active:
            self.call("sys/mounts/secret", {"type": "kv", "options": {"version": "2"}})
        wait_until(lambda: self.ask("secret/config")[0] == 200, 60, "Vault has its engine", 0.2)
        self.store("first")  # its key raises the level, and for that all members have to be up
        self.leader = self.call("sys/leader")

    def store(self, name: str) -> None:
        name = f"{self.port}/{name}"
        self.call(self.SECRETS + name, {"data": {"password": name}})
        self.names.append(name)

    def request(self) -> None:
        self.store(f"admin{self.requests}")

    def see_change(self, number: int) -> None:
        self.store(f"change{number}")

    def end(self) -> None:
        for name in self.names:
            assert self.call(self.SECRETS + name)["data"]["data"] == {"password": name}
        leader = self.call("sys/leader")
        assert leader["is_self"] == (not self.active) and leader == self.leader, f"{self.leader}, and now {leader}"
        assert self.cluster[1].status()["level"] == 3, "no key was long"


class Rounds:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        vault = Vault(cluster)
        self.programs = [Traefik(cluster), CoreDNS(cluster), Kubernetes(cluster), vault, Vault(cluster, vault)]
        self.stopping = threading.Event()
        self.restarts = 0

    def keep_asking(self, program: Program) -> None:
        while not self.stopping.wait(0.01):
            program.request()
            program.requests += 1

    def restart_all(self, clients: list[Future[None]], kills: bool = False) -> None:
        for node in self.cluster:
            if kills:
                time.sleep(1.5)  # until a checkpoint has the last changes, so that the log does not repeat them
                node.kill()
                node.start()
            else:
                node.restart()
            self.cluster.leader()
            self.restarts += 1
            time.sleep(1.5)  # Go connects again after a second, and the node then gets calls
            for client in filter(Future.done, clients):
                client.result()
            for program in self.programs:
                program.see_change(self.restarts)

    def run(self, directory: pathlib.Path, rounds: int) -> "Rounds":
        self.cluster.formed()
        with contextlib.ExitStack() as stack:
            for program in self.programs:
                stack.enter_context(program.running(directory))
            with ThreadPoolExecutor(len(self.programs)) as pool:
                clients = [pool.submit(self.keep_asking, program) for program in self.programs]
                try:
                    for number in range(1, rounds + 1):
                        self.restart_all(clients)
                        say(f"round {number}: each program saw a change after each restart")
                finally:
                    self.stopping.set()
            for number in range(1, rounds + 1):
                self.restart_all(clients, kills=True)
                say(f"round {number} of kills: each program saw a change after each one")
            for program in self.programs:
                program.end()
        return self

    def summary(self) -> str:
        requests = ", ".join(f"{program.requests} to {program.name}" for program in self.programs)
        return f"{self.restarts // 2} restarts and as many kills; requests: {requests}; 0 failed, 0 watches lost"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--programs", type=pathlib.Path, default=BUILD / "conda-forge", metavar="DIR")
    options = parser.parse_args()
    directory = options.programs.resolve()
    if reason := install(directory):
        say(f"etcd_programs: skipped, because it needs {', '.join(PACKAGES)}: {reason}")
        return SKIPPED
    with new_network() if can_make_namespaces() else contextlib.nullcontext():
        cluster = Cluster(3, name="programs", api=True)
        return run_campaign("etcd_programs", cluster, lambda: Rounds(cluster).run(directory, options.rounds))


if __name__ == "__main__":
    sys.exit(main())
