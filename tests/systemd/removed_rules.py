"""The tests in units.py have to notice if a rule of docs/design/supervisor.md is removed."""
import contextlib
import pathlib
import shutil
from collections.abc import Callable, Iterator
from typing import NamedTuple

import units
from harness import ROOT
from hosts import Hosts, expect, sh


class Change(NamedTuple):
    file: str  # in daemon/
    old: str
    new: str


CHANGES = {
    "U1": Change("supervisor/units/drop_in.c", "gate_text_render(t, s, &text);",
                 'gate_text_render(t, s, &text); text.size = 0; buf_put_str(&text, "[Unit]\\n");'),
    "U5": Change("supervisor/units/units.c", "return unit_manager_kill_units(&((const struct units *)units)->task);",
                 "return !units;"),
    "U7": Change("supervisor/rules/lock.c", " && !settings->resources[i].survives_cgroup", " && settings"),
}


def build_raftctl(tree: pathlib.Path, file: str, old: str, new: str) -> pathlib.Path:
    """In a copy of the sources, with one change."""
    if not tree.exists():
        shutil.copytree(ROOT, tree, symlinks=True, ignore=lambda folder, names: [
            x for x in names if folder == str(ROOT) and x.startswith("build")])
        sh("meson", "setup", "--prefix=/usr", "build", cwd=tree)
    source = tree / "daemon" / file
    text = source.read_text()
    expect(text.count(old) == 1, f"{file} has {old!r} once")
    try:
        source.write_text(text.replace(old, new))
        sh("meson", "compile", "-C", "build", "raftctl", cwd=tree, timeout=1200)
        return next(x for x in (tree / "build").rglob("raftctl") if x.is_file())
    finally:
        source.write_text(text)


def end_contestants(hosts: Hosts) -> None:
    """The next test starts them anew."""
    for host in hosts:
        host.shell(f"systemctl stop {units.LOCK} {units.REDIS}; rm -f /etc/raftd/locks/db.conf")
    while locks := hosts[0].ctl("locks")["locks"]:
        hosts[0].ctl("remove-lease", "--force", locks[0]["lease"])


@contextlib.contextmanager
def changed_raftctl(hosts: Hosts, rule: str) -> Iterator[None]:
    program = build_raftctl(hosts[0].root.parent / "sources", *CHANGES[rule])
    for host in hosts:
        (host.root / "usr/bin/raftctl").rename(host.root / "root/raftctl")
        shutil.copy(program, host.root / "usr/bin/raftctl")
    yield
    for host in hosts:
        (host.root / "root/raftctl").rename(host.root / "usr/bin/raftctl")


def failure_of(test: Callable[[Hosts], str], hosts: Hosts, *reasons: str) -> str:
    """It has to fail for a reason that the rule is about."""
    end_contestants(hosts)
    try:
        said = test(hosts)
    except AssertionError as error:
        expect(any(reason in str(error) for reason in reasons), error)
        end_contestants(hosts)
        return f"{test.__name__} fails: {error}"
    raise AssertionError(f"{test.__name__} passes: {said}")


def without_gates(hosts: Hosts) -> str:
    """U1: the drop-in has no conditions. By U2, Redis may be killed before its first write."""
    with changed_raftctl(hosts, "U1"):
        return failure_of(units.starts_on_a_standby, hosts, "two hosts accept writes", "has started Redis")


def without_the_guardian(hosts: Hosts) -> str:
    """U5: the guardian kills nothing."""
    with changed_raftctl(hosts, "U5"):
        return failure_of(units.raftctl_frozen, hosts, "two hosts accept writes")


def with_a_named_group(hosts: Hosts) -> str:
    """U7: raftctl names its control group to raftd."""
    with changed_raftctl(hosts, "U7"):
        return failure_of(units.unit_killed_unnoticed, hosts, "two hosts accept writes")


def without_the_clean_up(hosts: Hosts) -> str:
    """U8: the template has no ExecStopPost=."""
    with contextlib.ExitStack() as stack:
        for host in hosts:
            stack.enter_context(units.drop_in(host, "raftd-lock@.service", "[Service]\nExecStopPost=\n"))
        said = failure_of(units.unit_killed, hosts, "another host")
    return said


TESTS: list[Callable[[Hosts], str]] = [without_gates, without_the_guardian, with_a_named_group, without_the_clean_up]
