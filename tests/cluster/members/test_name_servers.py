"""Members that are known by name. Each test has a network of its own, with name servers that it scripts."""
import contextlib
import os
import socket
import struct
import subprocess
import threading
from collections.abc import Iterator
from typing import Any, NamedTuple

import pytest
from harness import new_network, wait_until
from needs import needs_program

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can make namespaces")

A, AAAA = 1, 28
SERVFAIL, NXDOMAIN, REFUSED = 2, 3, 5
RIGHT, WRONG = "127.0.0.1", "127.0.0.99"
DEBIANS_HOSTS = "127.0.0.1\tlocalhost\n127.0.1.1\thost.lan\thost\n\n# IPv6\n::1     localhost ip6-localhost\n"


class Server(NamedTuple):
    """Knows the names under members.test."""
    address: str | None = None
    code: int = 0
    delay_s: float = 0
    drops: tuple[int, ...] = ()  # types of queries

    def answer(self, query: bytes) -> bytes | None:
        question = query[12:query.index(0, 12) + 5]
        kind = int.from_bytes(question[-4:-2], "big")
        code = self.code or (0 if b"\7members\4test\0" in question.lower() else NXDOMAIN)
        record = b""
        if self.address and not code and kind == (AAAA if ":" in self.address else A):
            data = socket.inet_pton(socket.AF_INET6 if kind == AAAA else socket.AF_INET, self.address)
            record = struct.pack("!HHHIH", 0xc00c, kind, 1, 0, len(data)) + data
        header = query[:2] + struct.pack("!5H", 0x8180 | code, 1, bool(record), 0, 0)
        return None if kind in self.drops else header + question + record


SILENT = Server(drops=(A, AAAA))
CLOSED = None


@contextlib.contextmanager
def serving(server: Server, address: str) -> Iterator[None]:
    def run() -> None:
        while not ended.is_set():
            with contextlib.suppress(TimeoutError):
                query, client = udp.recvfrom(512)
                if answer := server.answer(query):
                    replies.append(threading.Timer(server.delay_s, udp.sendto, [answer, client]))
                    replies[-1].start()

    ended = threading.Event()
    replies: list[threading.Timer] = []
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.bind((address, 53))
        udp.settimeout(0.05)
        thread = threading.Thread(target=run)
        thread.start()
        try:
            yield
        finally:
            ended.set()
            thread.join()
            for reply in replies:
                reply.cancel()
                reply.join()


@contextlib.contextmanager
def named(make_cluster: Any, servers: list[Server | None], domain: str = ".members.test", search: str = "",
          hosts: str = "", listen: str = RIGHT) -> Iterator[Any]:
    """Three nodes, not started yet."""
    with new_network(), contextlib.ExitStack() as stack:
        cluster = make_cluster(3)
        addresses = [f"127.0.53.{number}" for number, _ in enumerate(servers, 1)]
        for server, address in zip(servers, addresses):
            if server:
                stack.enter_context(serving(server, address))
        lines = "".join(f"nameserver {address}\n" for address in addresses)
        files = {"resolv.conf": f"{lines}search {search or '.'}\n",
                 "hosts": DEBIANS_HOSTS + hosts, "nsswitch.conf": "hosts: files dns\n"}
        for name, text in files.items():
            (cluster.dir / name).write_text(text)
        mounts = "".join(f"mount --bind {cluster.dir / name} /etc/{name} && " for name in files)
        for node in cluster:
            node.wrapper = ["unshare", "--mount", "--fork", "--kill-child", "sh", "-c", mounts + 'exec "$@"', "sh"]
            node.options = {"node.listen": f"{listen}:740{node.id}",
                            "node.advertise": f"n{node.id}{domain}:740{node.id}"}
        cluster.member_list[:] = [f"{node.id}@{node.options['node.advertise']}" for node in cluster]
        yield cluster


def getent(cluster: Any) -> str:
    """The address that glibc finds for node 2, or nothing."""
    name = cluster[2].options["node.advertise"].split(":")[0]
    return subprocess.run([*cluster[1].wrapper, "getent", "ahosts", name], capture_output=True, text=True, check=False,
                          env={**os.environ, "RES_OPTIONS": "timeout:1"}).stdout.partition(" ")[0]


SLOW_RIGHT = Server(RIGHT, delay_s=0.05)
CASES: dict[str, tuple[list[Server | None], str, dict[str, str]]] = {  # the servers, what glibc finds, other settings
    "the first is slower": ([SLOW_RIGHT, Server(WRONG)], RIGHT, {}),
    "the first is very slow": ([Server(RIGHT, delay_s=0.7), Server(WRONG)], RIGHT, {}),
    "the second denies": ([SLOW_RIGHT, Server(code=NXDOMAIN)], RIGHT, {}),
    "the second is silent": ([SLOW_RIGHT, SILENT], RIGHT, {}),
    "the first is silent": ([SILENT, Server(RIGHT)], RIGHT, {}),
    "the first is closed": ([CLOSED, Server(RIGHT)], RIGHT, {}),
    "the first fails": ([Server(code=SERVFAIL), SLOW_RIGHT, Server(WRONG)], RIGHT, {}),
    "the first refuses": ([Server(code=REFUSED), SLOW_RIGHT, Server(WRONG)], RIGHT, {}),
    "the first denies at once": ([Server(code=NXDOMAIN), SLOW_RIGHT], "", {"search": "lan"}),
    "the first denies late": ([Server(code=NXDOMAIN, delay_s=0.05), Server(RIGHT)], "", {}),
    "the first has no address": ([Server(), SLOW_RIGHT], "", {}),
    "search domains": ([SLOW_RIGHT, Server(WRONG)], RIGHT, {"domain": "", "search": "lan members.test"}),
    "only AAAA": ([Server("::1", delay_s=0.05), Server(WRONG)], "::1", {"listen": "[::1]"}),
    "AAAA is dropped": ([Server(RIGHT, drops=(AAAA,))], RIGHT, {}),
    "A is dropped": ([Server("::1", drops=(A,))], "", {"listen": "[::1]"}),
    "hosts": ([Server(WRONG)], RIGHT, {"hosts": "".join(f"{RIGHT}\tn{i}.members.test\tn{i}\n" for i in (1, 2, 3))}),
}


@pytest.mark.slow
@pytest.mark.parametrize("case", CASES)
def test_members_find_each_other(make_cluster, case):
    servers, of_glibc, settings = CASES[case]
    with named(make_cluster, servers, **settings) as cluster:
        cluster.start()
        assert getent(cluster) == of_glibc
        cluster.leader()


@pytest.mark.smoke
@needs_program("ip")
def test_a_changed_resolv_conf_is_read_while_queries_wait(make_cluster):
    with named(make_cluster, [SILENT]) as cluster, serving(Server(RIGHT), "127.0.53.9"):
        cluster.start()
        wait_until(lambda: all("resolving n" in node.log_text() for node in cluster), 20, "no name server answers")
        (cluster.dir / "resolv.conf").write_text("nameserver 127.0.53.9\n")
        cluster.leader()
