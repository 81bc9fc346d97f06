"""A lock with small units that one test writes for itself, on two hosts."""
import contextlib
import os
import re
import shlex
import typing
from collections.abc import Iterator

import units
from hosts import Host, Hosts, wait_until

NAME = "story"
LOCK = f"raftd-lock@{NAME}"
DRY_RUN = f"raftctl lock {NAME} --config /etc/raftd/locks/{NAME}.conf --dry-run"
ENABLED = "[Install]\nWantedBy=multi-user.target\n"
# Runs a command, or for ever, and notes if another host does so at the same time.
ONLY = """#!/bin/sh
name=$1
shift
[ $# -gt 0 ] || set -- sleep infinity
echo "$(hostname) $name" >>/shared/starts
flock -nE 99 "/shared/$name.lock" "$@"
status=$?
[ $status != 99 ] || echo "$name" >>/shared/twice
exit $status
"""


def service(unit: str = "", more: str = "", command: str = "") -> str:
    """A service that must never run on two hosts."""
    return f"[Unit]\n{unit}\n[Service]\nExecStart=/shared/only %N {command}\n{more}\n"


def lines(host: Host, name: str) -> list[str]:
    """Of a file that all hosts share."""
    file = host.shared / name
    return file.read_text().splitlines() if file.exists() else []


def runs(host: Host, unit: str) -> bool:
    return host.show("ActiveState", unit) not in ("inactive", "failed")


def await_run(host: Host, *names: str) -> None:
    wait_until(lambda: all(host.show("ActiveState", x) == "active" for x in names), 30, f"{host} runs {names}")


def status(host: Host) -> str:
    return units.status(host, LOCK)


def await_status(host: Host, pattern: str) -> str:
    return units.await_status(host, pattern, LOCK)


def holder_of(host: Host) -> typing.Any:
    return host.ctl("holder", NAME, check=False)


def state_of(host: Host) -> str:
    return str(host.ctl("is-leader", "--lock", NAME, check=False)["state"])


def await_move(old: Host, new: Host, seconds: float = 30) -> None:
    wait_until(lambda: re.fullmatch(units.HOLDING, status(new)), seconds, f"the lock moves from {old} to {new}")


def step_down(hosts: Hosts) -> Host:
    units.await_holder(hosts, NAME).ctl("step-down", "--lock", NAME)
    return units.await_holder(hosts, NAME)


def last_cause(host: Host) -> str:
    return str(host.shell(f"raftctl history --lock {NAME}").splitlines()[-1])


def prepare(host: Host, file: str, files: dict[str, str]) -> None:
    units.write_file(host, NAME, file)
    for name, text in files.items():
        path = host.root / "etc/systemd/system" / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(text)
    enabled = [name for name, text in files.items() if "[Install]" in text]
    host.shell(f"systemctl enable {LOCK} {' '.join(enabled)}")


def clean_up(host: Host, files: dict[str, str]) -> None:
    names = " ".join(f"'{name.replace('@.', '@*.')}'" for name in files if "/" not in name)
    host.shell(f"""systemctl stop {LOCK}; systemctl stop {names} || true; systemctl reset-failed
        cd /etc/systemd/system; rm -f {shlex.join(files)} /etc/raftd/locks/{NAME}.conf *.wants/{LOCK}.service
        find . -xtype l -delete; rm -f {units.GATES}/*.d/zz-raftd-*@{NAME}.conf; systemctl daemon-reload""")


@contextlib.contextmanager
def story(hosts: Hosts, file: str, files: dict[str, str]) -> Iterator[tuple[Host, Host]]:
    """`files` are below /etc/systemd/system. Gives the holder and the standby."""
    pair, only = hosts[:2], hosts[0].shared / "only"
    for old in hosts[0].shared.iterdir():
        if old.is_file():
            old.unlink()
    only.write_text(ONLY)
    os.chmod(only, 0o755)
    try:
        for host in pair:
            prepare(host, file, files)
        for count, host in enumerate(pair, 1):
            host.run("systemctl", "start", LOCK)
            assert units.await_holder(pair[:count], NAME) == pair[0], "the first host holds the lock"
        yield pair[0], pair[1]
        assert not lines(hosts[0], "twice"), f"two hosts have run {lines(hosts[0], 'twice')}"
    finally:
        for host in reversed(pair):
            clean_up(host, files)


def forget_a_shell(host: Host, where: str) -> str:
    host.run("systemd-run", "--unit=forgotten", "--collect", "--service-type=exec", "--", "sh", "-c",
             f"trap '' TERM; cd {where} && exec sleep infinity")
    wait_until(lambda: host.run("pgrep", "-xf", "sleep infinity", check=False), 30, "the shell is there")
    return host.show("MainPID", "forgotten")
