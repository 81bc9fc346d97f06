"""Checks that an installation has each file that the manual names, in a form that works."""
import gzip
import pathlib
import re

from harness import ROOT

PAGES = [ROOT / "README.md", *(x for x in ROOT.glob("docs/*.md") if x.name not in ("README.md", "rules.md"))]
INSTALLED = r"/usr(?:/local)?/(share/(?:doc/)?raftd(?:/[\w./@-]*\w)?)"
IN_CONF = r"(?<![\w./])conf/([\w./@-]*\w)"


def named_paths(prefix: pathlib.Path) -> set[str]:
    """Relative to the prefix. A directory in conf/ stands for all of its files."""
    man_pages = [gzip.decompress(x.read_bytes()) if x.suffix == ".gz" else x.read_bytes()
                 for x in prefix.glob("share/man/man*/raft*")]
    text = b"\n".join([*(page.read_bytes() for page in PAGES), *man_pages]).decode()
    paths = {*re.findall(INSTALLED, text)}
    for name in re.findall(IN_CONF, text):
        paths |= {f"share/doc/raftd/{file.relative_to(ROOT / 'conf')}"
                  for file in (ROOT / "conf" / name, *(ROOT / "conf" / name).rglob("*"))
                  if "__pycache__" not in file.parts}
    return paths


def fault_of(file: pathlib.Path) -> str:
    if not file.exists():
        return "is missing"
    start = file.read_bytes()[:2] if file.is_file() else b""
    if start == b"\x1f\x8b" and not file.name.startswith("changelog"):
        return "is compressed"
    # Ansible reads its modules, and does not execute their files.
    if start == b"#!" and "plugins" not in file.parts and file.stat().st_mode & 0o555 != 0o555:
        return "is not executable"
    return ""


def faults(prefix: pathlib.Path, has_manual: bool = True) -> list[str]:
    """Each named directory is checked with all that is in it."""
    named = {prefix / path for path in named_paths(prefix) if has_manual or not path.endswith(".md")}
    assert {prefix / "share/raftd/drbd", prefix / "share/doc/raftd/ansible/plugins/filter/plan.py"} <= named
    files = named | {file for path in named for file in path.rglob("*")}
    return [f"{file.relative_to(prefix)} {fault}" for file in sorted(files) if (fault := fault_of(file))]
