"""The RPM of scripts/build-release, as a file. tests/systemd/test_rpm_hosts.py installs it."""
import os
import platform
import re
import subprocess

import manual_paths
import pytest
import readme
from harness import ROOT
from release_files import ARCHIVE, VERSION, expect_the_programs_of

RPM = ARCHIVE.with_name(f"raftd-{VERSION}-1.{platform.machine()}.rpm")


def query(*words):
    return subprocess.check_output(["rpm", "-qp", *words, RPM], text=True)


def unpack(directory):
    subprocess.run(["bash", "-o", "pipefail", "-c", 'rpm2archive - <"$0" | tar -xz', RPM], cwd=directory, check=True)


def test_rpmlint_finds_only_what_has_a_reason():
    done = subprocess.run(["rpmlint", "--config", ROOT / "conf/rpm/rpmlint.toml", RPM], capture_output=True, text=True,
                          check=False)
    assert done.returncode == 0 and " 0 errors, 0 warnings" in done.stdout, done.stdout + done.stderr


def test_the_rpm_has_the_programs_of_the_archive():
    expect_the_programs_of(ARCHIVE, RPM, platform.machine())


def test_the_rpm_has_a_checksum_and_the_name_in_the_manual():
    assert f"  {RPM.name}\n" in RPM.with_name("SHA256SUMS").read_text()
    assert set(re.findall(r"raftd-\S+\.rpm", "".join(readme.blocks("docs/installing.md")))) == {
        f"raftd-{VERSION}-1.x86_64.rpm"}


def test_the_rpm_needs_nothing_of_one_distribution():
    assert {line.split()[0] for line in query("--requires").splitlines()} == {
        "/bin/sh", "coreutils", "grep", "sed", "systemd",
        "rpmlib(CompressedFileNames)", "rpmlib(FileDigests)", "rpmlib(PayloadFilesHavePrefix)"}
    assert query("--queryformat", "%{PAYLOADCOMPRESSOR}") == "gzip"


def test_shellcheck_accepts_the_scriptlets():
    for name in ("POSTIN", "PREUN", "POSTUN"):
        script = query("--queryformat", f"%{{{name}}}").replace(". /usr/share/raftd/", ". conf/")
        subprocess.run(["shellcheck", "--shell=sh", "--external-sources", "-"], input=script, text=True, check=True,
                       cwd=ROOT)


def test_units_and_manual_pages_name_files_of_the_rpm(tmp_path):
    unpack(tmp_path)
    texts = subprocess.check_output("zcat -f usr/lib/systemd/system/* usr/share/man/*/*", shell=True, cwd=tmp_path,
                                    text=True)
    paths = set(re.findall(r"/(usr/[\w/]*/(?:raftctl|raftd(?:/[\w.-]*\w)?))(?![\w-])", texts))
    assert {"usr/sbin/raftd", "usr/bin/raftctl", "usr/share/raftd/drbd", "usr/share/doc/raftd/tls.md"} <= paths
    for check in "maintain.d/lavinmq", "maintain.d/patroni", "patroni-check.py":
        assert (tmp_path / "usr/share/raftd" / check).stat().st_mode & 0o111, check
    assert [path for path in paths if not (tmp_path / path).exists()] == []


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can change the root")
@pytest.mark.parametrize("docs", ["--includedocs", "--excludedocs"])
def test_the_line_of_the_manual_installs_what_the_manual_names(tmp_path, docs):
    """On a host that demands signatures."""
    line = readme.line("# installs or upgrades", "docs/installing.md").partition("#")[0].split()
    forced = ["--force-debian"] * ("--force-debian" in subprocess.check_output(["rpm", "--help"], text=True))
    subprocess.run([*line[:-1], *forced, "--define", "_pkgverify_level all", "--root", tmp_path, "--nodeps",
                    "--noscripts", docs, RPM], check=True)
    has_manual = docs == "--includedocs"
    assert manual_paths.faults(tmp_path / "usr", has_manual) == []
    assert (tmp_path / "usr/share/doc/raftd/tls.md").exists() == has_manual


def test_firewalld_reads_the_service_with_the_default_port(tmp_path):
    from firewall.core.io.service import service_reader

    unpack(tmp_path)
    port = re.findall(r"^#listen = 0.0.0.0:(\d+)$", (tmp_path / "usr/share/raftd/raftd.conf").read_text(), re.M)[0]
    assert service_reader("raftd.xml", str(tmp_path / "usr/lib/firewalld/services")).ports == [(port, "tcp")]
