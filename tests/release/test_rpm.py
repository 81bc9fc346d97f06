"""The RPM of scripts/build-release, as a file. tests/systemd/rpm_tests.py installs it."""
import platform
import re
import subprocess

import readme
from harness import ROOT
from release_files import ARCHIVE, VERSION, expect_the_programs_of

RPM = ARCHIVE.with_name(f"raftd-{VERSION}-1.{platform.machine()}.rpm")


def query(*words):
    return subprocess.check_output(["rpm", "-qp", *words, RPM], text=True)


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
    subprocess.run(["bash", "-o", "pipefail", "-c", 'rpm2archive - <"$0" | tar -xz', RPM], cwd=tmp_path, check=True)
    texts = subprocess.check_output("zcat -f usr/lib/systemd/system/* usr/share/man/*/*", shell=True, cwd=tmp_path,
                                    text=True)
    paths = set(re.findall(r"/(usr/[\w/]*/(?:raftctl|raftd(?:/[\w.-]*\w)?))(?![\w-])", texts))
    assert {"usr/sbin/raftd", "usr/bin/raftctl", "usr/share/raftd/drbd", "usr/share/doc/raftd/tls.md"} <= paths
    for check in "maintain.d/lavinmq", "maintain.d/patroni", "patroni-check.py":
        assert (tmp_path / "usr/share/raftd" / check).stat().st_mode & 0o111, check
    assert [path for path in paths if not (tmp_path / path).exists()] == []


def test_firewalld_reads_the_service_with_the_default_port():
    from firewall.core.io.service import service_reader

    port = re.findall(r"^#listen = 0.0.0.0:(\d+)$", (ROOT / "conf/raftd.conf").read_text(), re.M)[0]
    assert service_reader("raftd.xml", str(ROOT / "conf/firewalld")).ports == [(port, "tcp")]
    assert "/usr/lib/firewalld/services/raftd.xml" in query("--list").splitlines()
