"""What several tests take from docs/cluster.md."""
import re

from harness import ROOT
from hosts import Host, wait_until

BLOCK = re.compile(r"^(?:<!-- test: ([^\n]*) -->\n)?```(console[^\n]*)\n(.*?)^```$", re.M | re.S)


def await_health(host: Host) -> None:
    wait_until(lambda: host.run("raftctl", "health", check=False).startswith("healthy: "), 60, "the cluster is healthy")


def open_without_tls(host: Host) -> None:
    """The line of docs/cluster.md that lets other hosts reach a new node."""
    host.shell(re.findall(r"^web2# (sed .*open = yes.*)$", (ROOT / "docs/cluster.md").read_text(), re.M)[0])
