"""Long tests of the release archives, for scripts/soak on amd64. They build the archives."""
import getpass
import os
import shlex
import shutil
import subprocess

import pytest

from harness import BUILD, ROOT
from release_files import VERSION, expect_the_programs_of

pytestmark = pytest.mark.time_limit(3600)


def build(tree, arch, out):
    subprocess.run([tree / "scripts/build-release", "--arch", arch, "--out", out], check=True)
    return next(out.glob("*.tar.gz"))


@pytest.fixture(scope="module")
def archive(tmp_path_factory):
    return build(ROOT, "arm64", tmp_path_factory.mktemp("archive"))


@pytest.fixture(scope="module")
def arm64(archive, tmp_path_factory):
    """Like a build directory, whose programs run those of the archive under qemu."""
    top = tmp_path_factory.mktemp("arm64")
    subprocess.run(["tar", "-xf", archive, "-C", top, "--strip-components=1"], check=True)
    for name, place in (("raftd", "sbin"), ("raftctl", "bin")):
        program = top / "daemon" / name / name
        program.parent.mkdir(parents=True)
        program.write_text(f'#!/bin/sh\nexec qemu-aarch64 {shlex.quote(str(top / place / name))} "$@"\n')
        program.chmod(0o755)
    return top


@pytest.fixture
def newer_qemu(archive, tmp_path, monkeypatch):
    """That of Debian 13, which is static. That of 12 has no subreapers. Returns the prefix of a command that can start
    arm64's programs: a user namespace has its own binfmt_misc since Linux 6.7. The command is no root there."""
    own = tmp_path / "qemu"
    (own / "lists/partial").mkdir(parents=True)
    apt = ["apt-get", "-q", f"-oDir::State={own}", f"-oDir::Cache={own}", "-oDir::State::status=/dev/null",
           f"-oDir::Etc::SourceList={ROOT}/build/release-arm64/apt/sources.list", "-oDir::Etc::SourceParts=/dev/null",
           "-oAPT::Default-Release=", f"-oAPT::Sandbox::User={getpass.getuser()}", "-oAcquire::Languages=none"]
    for words in (["update"], ["download", "qemu-user"]):
        subprocess.run([*apt, *words], cwd=own, check=True)
    subprocess.run(["dpkg-deb", "-x", next(own.glob("*.deb")), own], check=True)
    monkeypatch.setenv("PATH", f"{own}/usr/bin", prepend=":")
    monkeypatch.setenv("QEMU_CPU", "cortex-a72")  # it is slow with the signed pointers of newer processors
    register = (rf"mount -t binfmt_misc none {own}/lists && "
                rf"printf %s ':arm64:M:18:\xb7\x00::{own}/usr/bin/qemu-aarch64:F' >{own}/lists/register")
    return ["unshare", "--map-root-user", "--mount", "sh", "-c", register + ' && exec "$@"', "sh",
            "unshare", "--map-user=1000", "--map-group=1000"]


def test_the_unit_tests_pass_on_arm64(newer_qemu, tmp_path):
    """Debian has no static cmocka, so they load the shared forms of the archive's libraries. They have a fixed address,
    because qemu may map a file right behind a program that has none, and then calls it [heap] in /proc/self/maps."""
    work = ROOT / "build/release-arm64"
    lib = work / "libraries/usr/lib/aarch64-linux-gnu"
    link = [f"--sysroot={work}/libraries", f"-L{lib}", f"-Wl,-rpath,{lib}", "-Wl,--disable-new-dtags", "-no-pie",
            f"-Wl,--dynamic-linker={lib}/ld-linux-aarch64.so.1"]
    (tmp_path / "shared.ini").write_text(f"[built-in options]\nc_link_args = {link}\n")
    directory = ROOT / "build/unit-arm64"
    shutil.rmtree(directory, ignore_errors=True)
    subprocess.run(["meson", "setup", directory, ROOT, "--cross-file", work / "machine.ini", "--cross-file",
                    tmp_path / "shared.ini", "-Dtests=true", "-Dwerror=true", "-Ddebug=false", "-Db_pie=false"],
                   check=True)
    subprocess.run([*newer_qemu, "meson", "test", "-C", directory, "--no-suite=cluster", "--timeout-multiplier=20",
                    "--print-errorlogs"], check=True, env={**os.environ, "RAFTD_TEST_PERCENT": "100"})


def test_both_processors_agree_on_the_state(make_cluster, arm64):
    # Under qemu, raftd cannot ask the kernel for the user of a connection.
    cluster = make_cluster(3, options={"node.open": "yes", "cluster.name": "mixed"})
    cluster[1].build = cluster[2].build = arm64
    cluster.formed()
    for node in cluster:
        if cluster.leader() is not node:
            cluster.leader().ok("transfer", node.id)
        node.ok("put", f"schlüssel/{node.id}", "ÿ" * 5000)
        node.ok("put", f"leased/{node.id}", "v", "--ttl", "10m")
    cluster.settled()
    cluster[1].kill()
    cluster[1].start()
    assert len({status["digest"]["value"] for status in cluster.settled()}) == 1


def test_arm64_uses_its_crc_instruction(make_cluster, arm64):
    cluster = make_cluster(1)
    node = cluster[1]
    node.build = arm64
    node.env = {"QEMU_LOG": "in_asm", "QEMU_LOG_FILENAME": str(node.dir / "qemu.log")}
    cluster.formed()[1].stop()
    code = subprocess.check_output(["aarch64-linux-gnu-objdump", "-d", "--disassemble=crc32c", arm64 / "sbin/raftd"])
    word = next(line.split()[1] for line in code.splitlines() if b"crc32cx" in line)
    assert word in (node.dir / "qemu.log").read_bytes()


@pytest.mark.parametrize("to_arm64", [True, False])
def test_a_backup_is_restored_on_the_other_processor(make_cluster, arm64, tmp_path, to_arm64):
    old, new = make_cluster(1), make_cluster(1, founding=False)
    old[1].build, new[1].build = (BUILD, arm64) if to_arm64 else (arm64, BUILD)
    old.formed()[1].ok("put", "k", "ÿ" * 5000)
    old[1].ok("backup", tmp_path / "backup")
    new[1].write_conf()
    new[1].ok("restore", tmp_path / "backup", "--config", new[1].conf)
    new.formed()
    assert new[1].ok("get", "k")["value"] == "ÿ" * 5000


def test_the_rpm_for_arm64_has_the_programs_of_its_archive(archive):
    expect_the_programs_of(archive, archive.with_name(f"raftd-{VERSION}-1.aarch64.rpm"), "aarch64")


def test_another_tree_gives_the_same_bytes(archive, tmp_path):
    tree = tmp_path / "tree"
    tree.mkdir()
    subprocess.run(["bash", "-c", '. "$0"/scripts/common && copy_tree "$1" --exclude=./.git', ROOT, tree],
                   check=True)
    subprocess.run(["diff", "--recursive", build(tree, "arm64", tmp_path / "out").parent, archive.parent], check=True)
