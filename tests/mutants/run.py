#!/usr/bin/python3
"""run.py - check that the tests find every mutant of the .toml files.

usage: run.py BUILD [--seeds N] [--jobs N] [--only PART_OF_A_NAME]

First build the programs with all mutants, in the build directory BUILD:
meson compile -C BUILD sim-mutants golden-mutants unit-mutants. The script switches on one mutant
after the other. The simulator has to find it within N seeds (default 2000), or a golden trace or a
unit test has to if its row says so. Without a mutant, the first 100 seeds and these tests have to pass.
Prints one line for each mutant. Exit status 1 if one was not found.
"""
import argparse
import functools
import os
import pathlib
import re
import subprocess
import sys
import time

from weave import mutants

TRACES = pathlib.Path(__file__).resolve().parents[1] / "golden"
FOUND = re.compile(r"^FAILED seed (\d+)", re.M)
STORY = re.compile(r"^ *[\d.]+ ms .*", re.M)


def simulate(build, number, options):
    """Run the simulator with one mutant: (the seed that found it or None, the message)."""
    seeds = options.seeds if number else 100
    limit = ["timeout", str(100 + seeds // 4)]  # a mutant that loops for ever counts as not found
    sim = [*limit, f"{build}/tests/mutants/sim-mutants", "--seeds", f"1..{seeds}"]
    done = subprocess.run([*sim, "--failures", "1", "--jobs", str(options.jobs)], check=False,
                          env={**os.environ, "RAFT_MUTANT": str(number)}, capture_output=True, text=True)
    found = FOUND.search(done.stderr)
    story = STORY.search(done.stderr) or re.search(r"^.*assert.*$", done.stderr, re.M)
    return f"seed {found[1]}" if found else None, story[0].strip() if story else ""


def compare(build, number, _):
    """Run all golden traces with one mutant until one differs: (its name or None, the message)."""
    for trace in sorted(TRACES.glob("*.txt")):
        done = subprocess.run([f"{build}/tests/mutants/golden-mutants", trace], check=False,
                              env={**os.environ, "RAFT_MUTANT": str(number)}, capture_output=True,
                              text=True)
        if done.returncode:
            return trace.stem, " ".join(done.stderr.split())
    return None, ""


def run_unit(name: str, build: str, number: int, _: argparse.Namespace) -> tuple[str | None, str]:
    """Run one program of unit tests with one mutant: (its name or None, the test that failed)."""
    done = subprocess.run([f"{build}/tests/mutants/{name.replace('/', '-')}-mutants"], check=False,
                          env={**os.environ, "RAFT_MUTANT": str(number)}, capture_output=True, text=True)
    failed = re.search(r"FAILED +\] (\w+)", done.stdout)
    return name if done.returncode else None, failed[1] if failed else " ".join(done.stderr.split())


UNITS = {row["by"] for row in mutants() if "/" in row.get("by", "")}
SEEKERS = {"sim": simulate, "golden": compare} | {name: functools.partial(run_unit, name) for name in UNITS}


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("build")
    parser.add_argument("--seeds", type=int, default=2000)
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    parser.add_argument("--only", default="")
    options = parser.parse_args()
    began = time.monotonic()
    passed = failed = 0
    for name, seek in SEEKERS.items():
        by, story = seek(options.build, 0, options)
        if by:
            print(f"FAILED: without a mutant {name} fails: {by}: {story}")
            return 1
    for row in mutants():
        if options.only not in row["name"] or row.get("by") == "attack":
            continue
        name = row.get("by", "sim")
        by, story = SEEKERS[name](options.build, row["number"], options)
        if by:
            passed += 1
            print(f"found by {by}: {row['name']}: {story[:120]}", flush=True)
        else:
            failed += 1
            print(f"NOT FOUND by {name}: {row['name']} ({row['file']}), RAFT_MUTANT={row['number']}",
                  flush=True)
    print(f"{passed} mutants found, {failed} not, {time.monotonic() - began:.0f} s")
    return 1 if failed or not passed else 0


if __name__ == "__main__":
    sys.exit(main())
