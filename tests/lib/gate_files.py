"""The places of raftd's units and gates, for the tests of installation and removal."""
import pathlib

ATTACHED = "etc/systemd/system.attached"
LOCAL = "usr/local/lib/systemd/system"
UNIT = r"my\x2dapp@a\x2db.service"
# Each name and place that the gate of a unit can have.
ALL = [f"{place}/{UNIT}.d/zz-raftd-{kind}@db.conf" for place in (ATTACHED, LOCAL) for kind in ("lock", "with")]
PATH = ALL[0]


def write(root: pathlib.Path, path: str = PATH, text: str = "[Unit]\n") -> None:
    (root / path).parent.mkdir(parents=True, exist_ok=True)
    (root / path).write_text(text)
