"""Long tests of the release archives, for scripts/soak on amd64. They build the archives."""
import shlex
import subprocess

import pytest

from harness import BUILD, ROOT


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


def test_both_processors_agree_on_the_state(make_cluster, arm64):
    cluster = make_cluster(3)
    cluster[1].build = cluster[2].build = arm64
    cluster.formed()
    for node in cluster:
        if cluster.leader() is not node:
            cluster.leader().ok("transfer", node.id)
        node.ok("put", f"schlüssel/{node.id}", "ÿ" * 5000)
        node.ok("put", f"leased/{node.id}", "v", "--ttl", "10m")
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


def test_another_tree_gives_the_same_bytes(archive, tmp_path):
    tree = tmp_path / "tree"
    tree.mkdir()
    subprocess.run(["bash", "-c", '. "$0"/scripts/common && copy_tree "$1" --exclude=./.git', ROOT, tree],
                   check=True)
    assert build(tree, "arm64", tmp_path / "out").read_bytes() == archive.read_bytes()
