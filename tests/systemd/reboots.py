"""What several tests need for reboots and upgrades."""
import re

from harness import ROOT
from hosts import Host
from stories import ENABLED

RECORD = "var/lib/raftd-maintain/record"


def upgrade_line() -> str:
    return str(re.findall(r"^ *(raftctl maintain -- systemctl .*)$", (ROOT / "docs/upgrading.md").read_text(), re.M)[0])


SLOW_STOP = "touch /shared/stopping; until [ -e /shared/go ]; do sleep 0.1; done; touch /shared/stopped"
SLOW = f"""[Unit]
After=raftd.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStop=/bin/sh -c '{SLOW_STOP}'
{ENABLED}"""


def start_slow_unit(host: Host) -> None:
    host.unit("slow.service", SLOW)
    host.run("systemctl", "enable", "--runtime", "--now", "slow")
