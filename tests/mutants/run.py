#!/usr/bin/python3
"""run.py - check that the tests find every mutant of the .toml files.

usage: run.py BUILD [--seeds N] [--jobs N] [--only PART_OF_A_NAME] [--changed] [--list]

First build the programs with all mutants, in the build directory BUILD:
meson compile -C BUILD sim-mutants golden-mutants explore-mutants. Each run of a program switches on one mutant.
The simulator has to find it within N seeds (default 2000), or a golden trace has to if its row says so.
A row's `seed` is tried first: give it to a mutant that few seeds find.
Without a mutant, the first 100 seeds and the traces have to pass.
Prints one line for each mutant. Exit status 1 if one was not found.

--jobs N    use N cores (default: all)
--changed   only the mutants whose source file or row differs from the commit where HEAD left
            origin/main, or main if there is no origin/main. Changes that are not committed count, too.
            Exit status 77 if git cannot name that commit
--list      print the names of the selected mutants, and run nothing
"""
import argparse
import concurrent.futures
import functools
import os
import pathlib
import re
import resource
import subprocess
import sys
import time
import tomllib

from weave import mutants

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))

from changes import NO_BASE, ROOT, base_commit, changed_files, files_at, text_at  # noqa: E402

TRACES = ROOT / "tests/golden"
FOUND = re.compile(r"^FAILED seed (\d+)", re.M)
KNOWN_SEEDS = {row["number"]: row["seed"] for row in mutants() if "seed" in row}
SEARCHES = {row["number"]: row["search"] for row in mutants() if "search" in row}
STORY = re.compile(r"^ *[\d.]+ ms .*", re.M)


def simulate(mode: list[str], build: str, number: int, options: argparse.Namespace) -> tuple[str | None, str]:
    """Run the simulator with one mutant: (the seed that found it or None, the message)."""
    if (seed := KNOWN_SEEDS.get(number)) and (found := run_seeds(mode, build, number, (seed, seed), options))[0]:
        return found
    return run_seeds(mode, build, number, (1, options.seeds if number else 100), options)


def run_seeds(mode: list[str], build: str, number: int, seeds: tuple[int, int],
              options: argparse.Namespace) -> tuple[str | None, str]:
    first, last = seeds
    limit = ["timeout", str(100 + (last - first) // 4)]  # a mutant that loops for ever counts as not found
    sim = [*limit, f"{build}/tests/mutants/sim-mutants", *mode, "--seeds", f"{first}..{last}"]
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


def search(build: str, number: int, _: argparse.Namespace) -> tuple[str | None, str]:
    """Run the search of one mutant: (its name or None, the violation). The schedule has to be a golden trace that
    passes with the mutant, unless it ends in an assertion."""
    if not number:
        return None, ""  # scripts/test --only explore runs them all
    name, kind = SEARCHES[number]
    run = functools.partial(subprocess.run, check=False, capture_output=True, text=True,
                            env={**os.environ, "RAFT_MUTANT": str(number)})
    trace = run([f"{build}/tests/mutants/explore-mutants", ROOT / "tests/explore/short.txt", name]).stdout
    status = run([f"{build}/tests/mutants/golden-mutants", "/dev/stdin"], input=trace).returncode
    violation = trace.partition("# FAILED ")[2].strip()
    is_found = violation.startswith(f"{kind}:") and status == (os.EX_SOFTWARE if kind == "assertion" else 0)
    return f"the search {name}" if is_found else None, violation


SEEKERS = {"sim": functools.partial(simulate, []), "planned": functools.partial(simulate, ["--planned"]),
           "truth": functools.partial(simulate, ["--truth"]), "golden": compare, "search": search}


def changed(rows):
    """The rows that --changed selects."""
    base = base_commit()
    if not base:
        print(NO_BASE, file=sys.stderr)
        sys.exit(77)
    files = changed_files(base)
    tables = [name for name in files_at(base, "tests/mutants") if name.endswith(".toml")]
    before = {row["name"]: {"by": "sim", **row} for name in tables
              for row in tomllib.loads(text_at(base, name))["mutant"]}

    def is_changed(row):
        old = {**before.get(row["name"], {}), "number": row["number"]}
        return row != old or f"daemon/{row['file']}" in files

    print(f"changes since {base[:8]}", file=sys.stderr)
    return [row for row in rows if is_changed(row)]


def hunt(rows, options):
    """Run the mutants side by side, because most are found by their first seeds. Returns the exit status."""
    began = time.monotonic()
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))  # of the programs that abort
    passed = failed = 0
    rows = sorted(rows, key=lambda row: row["by"] != "sim")  # the longest runs must not come last
    names = sorted({row["by"] for row in rows})
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        options.jobs = max(1, options.jobs // len(rows))
        for name, (by, story) in zip(names, pool.map(lambda name: SEEKERS[name](options.build, 0, options), names)):
            if by:
                print(f"FAILED: without a mutant {name} fails: {by}: {story}")
                return 1
        results = pool.map(lambda row: SEEKERS[row["by"]](options.build, row["number"], options), rows)
        for row, (by, story) in zip(rows, results):
            if by:
                passed += 1
                print(f"found by {by}: {row['name']}: {story[:120]}", flush=True)
            else:
                failed += 1
                print(f"NOT FOUND by {row['by']}: {row['name']} ({row['file']}), RAFT_MUTANT={row['number']}",
                      flush=True)
    print(f"{passed} mutants found, {failed} not, {time.monotonic() - began:.0f} s")
    return 1 if failed else 0


def main():
    parser = argparse.ArgumentParser(description=__doc__, usage=argparse.SUPPRESS,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build")
    parser.add_argument("--seeds", type=int, default=2000)
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    parser.add_argument("--only", default="")
    parser.add_argument("--changed", action="store_true")
    parser.add_argument("--list", action="store_true")
    options = parser.parse_args()
    rows = [{"by": "sim", **row} for row in mutants() if options.only in row["name"] and row.get("by") != "attack"]
    if options.changed:
        rows = changed(rows)
    if options.list:
        for row in rows:
            print(row["name"])
        return 0
    if not rows:
        print("FAILED: no mutant is selected")
        return 1
    return hunt(rows + [{**row, "by": "search"} for row in rows if "search" in row], options)


if __name__ == "__main__":
    sys.exit(main())
