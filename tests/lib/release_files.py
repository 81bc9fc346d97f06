"""The files of scripts/build-release."""
import hashlib
import pathlib
import re
import subprocess
import tarfile

from harness import ROOT

ARCH = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
VERSION = re.findall(r"^  version: '(.*)'", (ROOT / "meson.build").read_text(), re.M)[0]
NAME = f"raftd-{VERSION}-linux-{ARCH}"
ARCHIVE = ROOT / f"build/release/{NAME}.tar.gz"


def expect_the_programs_of(archive: pathlib.Path, rpm: pathlib.Path, processor: str) -> None:
    said = subprocess.check_output(["rpm", "-qp", "--queryformat", r"%{ARCH}\n[%{FILENAMES} %{FILEDIGESTS}\n]", rpm],
                                   text=True).splitlines()
    assert said[0] == processor
    with tarfile.open(archive) as files:
        for path in ("sbin/raftd", "bin/raftctl"):
            program = files.extractfile(f"{archive.name.removesuffix('.tar.gz')}/{path}")
            assert program and f"/usr/{path} {hashlib.sha256(program.read()).hexdigest()}" in said
