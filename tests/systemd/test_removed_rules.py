"""The scenarios of units.py have to notice if a rule of docs/design/supervisor.md is removed."""
import pathlib
import shutil
from typing import NamedTuple

import images
import pytest
import units
from harness import ROOT
from hosts import Hosts, sh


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


@pytest.fixture(scope="module")
def sources(tmp_path_factory):
    if images.RELEASE != images.OWN_RELEASE:
        pytest.skip("the hosts have another release than the system that builds raftctl")
    tree = tmp_path_factory.mktemp("removed-rules") / "sources"
    shutil.copytree(ROOT, tree, symlinks=True, ignore=lambda folder, names: [
        x for x in names if folder == str(ROOT) and x.startswith(("build", ".git"))])
    sh("meson", "setup", "--prefix=/usr", "build", cwd=tree)
    return tree


def change_raftctl(hosts: Hosts, sources: pathlib.Path, change: Change) -> None:
    source = sources / "daemon" / change.file
    text = source.read_text()
    try:
        source.write_text(text.replace(change.old, change.new))
        sh("meson", "compile", "-C", "build", "raftctl", cwd=sources, timeout=800)
    finally:
        source.write_text(text)
    for host in hosts:
        (host.root / "usr/bin/raftctl").unlink()
        shutil.copy(sources / "build/daemon/raftctl/raftctl", host.root / "usr/bin/raftctl")


@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES)
def test_the_rule_is_in_the_sources(change):
    assert (ROOT / "daemon" / change.file).read_text().count(change.old) == 1


@pytest.mark.soak
@pytest.mark.hosts
def test_without_gates(sources, hosts):
    """U1: the drop-in has no conditions. By U2, Redis may be killed before its first write."""
    change_raftctl(hosts, sources, CHANGES["U1"])
    with pytest.raises(AssertionError, match="two hosts accept writes|has started Redis"):
        units.starts_on_a_standby(hosts)


@pytest.mark.soak
@pytest.mark.hosts
def test_without_the_guardian(sources, hosts):
    """U5: the guardian kills nothing."""
    change_raftctl(hosts, sources, CHANGES["U5"])
    with pytest.raises(AssertionError, match="two hosts accept writes"):
        units.raftctl_frozen(hosts)


@pytest.mark.soak
@pytest.mark.hosts
def test_with_a_named_group(sources, hosts):
    """U7: raftctl names its control group to raftd."""
    change_raftctl(hosts, sources, CHANGES["U7"])
    with pytest.raises(AssertionError, match="two hosts accept writes"):
        units.unit_killed_unnoticed(hosts)


@pytest.mark.soak
@pytest.mark.hosts
def test_without_the_clean_up(hosts):
    """U8: the template has no ExecStopPost=."""
    for host in hosts:
        host.unit("raftd-lock@.service.d/test.conf", "[Service]\nExecStopPost=\n")
    with pytest.raises(AssertionError, match="another host"):
        units.unit_killed(hosts)
