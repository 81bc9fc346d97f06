"""A gate as raftctl 0.4.0 wrote it, and the copy that an upgrade has to make."""
import pathlib

ATTACHED = "etc/systemd/system.attached"
LOCAL = "usr/local/lib/systemd/system"
UNIT = r"my\x2dapp@a\x2db.service"
LOCK = "old-db"
PATH = f"{LOCAL}/{UNIT}.d/zz-raftd-lock.conf"
COPY = f"{ATTACHED}/{UNIT}.d/zz-raftd-lock@{LOCK}.conf"
HELD = f"/run/raftd-lock/{LOCK}/held"
TEXT = f"[Unit]\nConditionPathExists={HELD}\n[Service]\nExecCondition=+test -e {HELD}\nEnvironmentFile=-{HELD}\n"
# Each name and place that the gate of a unit can have.
ALL = [PATH, *(f"{place}/{UNIT}.d/zz-raftd-{kind}@{LOCK}.conf"
               for place in (ATTACHED, LOCAL) for kind in ("lock", "with"))]


def write(root: pathlib.Path, path: str = PATH, text: str = TEXT) -> None:
    (root / path).parent.mkdir(parents=True, exist_ok=True)
    (root / path).write_text(text)
