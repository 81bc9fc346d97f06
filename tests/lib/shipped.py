"""The examples, scripts and units as `meson install` ships them. Tests use these files instead of those in conf/.

The build under test is installed once, below its own directory, and again whenever one of its files has changed.
"""
import fcntl
import functools
import json
import pathlib
import shutil
import subprocess

from harness import BUILD

DESTINATION = BUILD / "shipped"


def run(*words: object) -> None:
    done = subprocess.run([*map(str, words)], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def describe(sources: list[pathlib.Path]) -> str:
    """Returns a text that changes when one of these files, or a file in one of these directories, changes."""
    files = sorted(file for source in sources for file in (source, *source.rglob("*"))
                   if file.is_file() and "__pycache__" not in file.parts)
    return "".join(f"{file} {file.stat().st_ctime_ns}\n" for file in files)


@functools.cache
def prefix() -> pathlib.Path:
    listing, stamp = BUILD / "meson-info/intro-installed.json", DESTINATION / "stamp"
    with open(BUILD / "shipped.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # the workers of pytest share the installation
        sources = [listing, *map(pathlib.Path, json.loads(listing.read_text()))]
        # A build of only raftd and raftctl lacks the manual pages.
        if unbuilt := [x.relative_to(BUILD) for x in sources if x.is_relative_to(BUILD) and not x.exists()]:
            run("ninja", "-C", BUILD, *unbuilt)
        state = describe(sources)
        if not stamp.exists() or stamp.read_text() != state:
            shutil.rmtree(DESTINATION, ignore_errors=True)
            run("meson", "install", "-C", BUILD, "--no-rebuild", "--destdir", DESTINATION)
            stamp.write_text(state)
        return next(DESTINATION.rglob("bin/raftctl")).parents[1]


def share(name: str = "") -> pathlib.Path:
    return prefix() / "share/raftd" / name


def doc(name: str = "") -> pathlib.Path:
    """The file that the manual calls conf/NAME."""
    return prefix() / "share/doc/raftd" / name


def example(name: str = "") -> pathlib.Path:
    return doc("examples") / name


def unit(name: str = "") -> pathlib.Path:
    return prefix() / "lib/systemd/system" / name
