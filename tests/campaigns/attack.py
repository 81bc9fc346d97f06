#!/usr/bin/python3
"""attack.py - attack a whole cluster with two faults at a time, and check all that its clients were told.

usage: attack.py [--runs N] [--fault NAME] [--mixed] [--seed S] [--jobs N]
       attack.py --removed-rules [--seed S] [--jobs N]
       attack.py --minutes N [--seed S]

A run starts three or five nodes in network namespaces. Half of the runs have TLS between the nodes, and a quarter have
some nodes of the previous release. In half of the runs that fill no disk, 6 in 100 values have 100 to 500 KB. Four
rounds of two faults follow: partitions, also between followers only, links that drop only large packets, resets,
kills, freezes, slow, hung and full disks, changes of members, hand-overs, restarts, and kills and freezes of raftctl.
The seed decides the faults, but not the timing of the processes.

Clients on the socket, /v1/, etcd's JSON and gRPC read, write, hold locks and watch. Others ask
each node whether it leads. On each member, `raftctl lock` of the build under test runs a short job and a service, and
is started again whenever it ends. Some members also have an application under `raftctl exec`. In each round it comes
late, is stopped, begins to fail at each start, or is repaired on one member. The checks:
  linearizable  one order of all reads and writes explains each answer, and agrees with the clock
  holders       two clients are never entitled to one lock
  copies        two copies of a program never run at once, by a file lock, and each later copy has a higher fence
  claims        two nodes are never entitled to act as leader
  fences        each later holder and leader has a higher fence
  watches       each watch gets each change once and in order, however often it resumes
  states        nodes have equal digests at the same index
  recovery      after the faults, each member takes writes and catches up without help. The service runs, and each
                member runs the job again. The application runs, even if it works on only one member.
  processes     no raftd ends unless it is asked to, and no term has two leaders. raftctl ends only with its
                program, with 75, or by a fault
A run does not count if a fault has no proof that it landed, or if an entrance has too few operations. The next seed
then takes its place. A run that fails keeps its history and logs, and prints its evidence.

--fault NAME     each round has this fault
--mixed          each run has nodes of the previous release
--removed-rules  builds a raftd whose rules can be removed one at a time. Without its rule, each check has to fail
--minutes N      one cluster with the same clients and checks, under kills and hand-overs. Memory, descriptors and
                 disk have to level off. That takes about three minutes, so give at least 10

Needs root, nftables and strace. Exit status: 0 if all checks passed, 1 if one failed or if most runs did not count,
77 if it cannot run here. The build under test is RAFTD_BUILD (default: build/).
"""
import argparse
import collections
import concurrent.futures
import itertools
import multiprocessing
import pathlib
import random
import sys
import time

import lib_path  # noqa: F401
from campaign import say
from harness import die_with_parent
from releases import PREVIOUS, NoHistory, build_of
from whole import clients, rules
from whole.applications import EVENTS
from whole.endurance import endure
from whole.entrances import ENTRANCES
from whole.faults import FAULTS
from whole.hosts import Programs
from whole.plan import CHANGES, MIXED_SHARE, draw
from whole.run import Counts, Result, attack, why_unavailable

COLUMNS = (clients.READS, clients.WRITES, clients.UNSURE, clients.HOLDS, clients.EVENTS, clients.RESUMED,
           clients.RESTARTED)


def previous_release() -> pathlib.Path | None:
    say(f"building {PREVIOUS.name}, unless it exists")
    try:
        return build_of(PREVIOUS)
    except NoHistory as reason:
        say(f"no run has mixed versions: {reason}")
        return None


def processes(jobs: int) -> concurrent.futures.Executor:
    return concurrent.futures.ProcessPoolExecutor(jobs, multiprocessing.get_context("fork"), die_with_parent)


def tell_failure(result: Result, options: str) -> None:
    for check, evidence in result.found.items():
        say(f"  {check}: {evidence}")
    say(f"  the history and the logs: {result.kept}\n  repeat: tests/campaigns/attack.py {options}")


def tell_totals(counts: Counts) -> None:
    say(f"{counts['rounds', 'all']:,} rounds, {counts['rounds', 'together']:,} of them with both faults at one moment. "
        "Faults that landed:")
    say("\n".join(f"  {name:16}{counts['faults', name]:7,}" for name in FAULTS if counts["faults", name]))
    say(f"{'':8}" + "".join(f"{column:>12}" for column in COLUMNS))
    for kind in ENTRANCES:
        say(f"{kind.name:8}" + "".join(f"{counts[kind.name, column]:12,}" for column in COLUMNS))
    say(f"{counts['claims', 'valid']:,} claims to lead, {counts['cluster', 'leaderships']:,} leaderships, "
        f"{counts['cluster', 'snapshots']:,} snapshots installed")
    say(f"{counts['raftctl', 'starts']:,} programs started by raftctl lock, {counts['raftctl', 'lost']:,} locks lost")
    say("the application " + ", ".join(f"{event} {counts['application', event]:,} times" for event in EVENTS))
    errors = [f"{code} {count:,}" for (group, code), count in counts.most_common() if group == "errors"]
    say(f"errors: {', '.join(errors)}")


def many_runs(runs: int, first_seed: int, jobs: int, fault: str | None, is_mixed: bool) -> bool:
    programs, seeds = Programs(old=previous_release()), itertools.count(first_seed)
    if is_mixed and not programs.old:
        return False
    mixed_share = 1 if is_mixed else MIXED_SHARE if programs.old else 0
    options = (f" --fault '{fault}'" if fault else "") + (" --mixed" if is_mixed else "")
    began, passed, failed, void = time.monotonic(), 0, [], 0
    counts: Counts = collections.Counter()
    pending = {}
    with processes(min(jobs, runs) or 1) as pool:
        while True:
            while len(pending) < min(jobs, runs - passed - len(failed)) and void < passed + 5:
                plan = draw(seed := next(seeds), mixed_share, always=fault)
                pending[pool.submit(attack, plan, programs)] = seed, plan
            if not pending:
                break
            future = next(concurrent.futures.as_completed(pending))
            (seed, plan), result = pending.pop(future), future.result()
            verdict = f"does not count ({', '.join(result.lacks)})" if result.lacks else "ok"
            say(f"seed {seed}: {'FAILED' if result.found else verdict}, {result.seconds:.0f} s; {plan}")
            if result.found:
                failed.append(seed)
                tell_failure(result, f"--seed {seed} --runs 1{options}")
            elif result.lacks:
                void += 1
            else:
                passed += 1
                counts += result.counts
    say("The totals of the runs that passed:")
    tell_totals(counts)
    say(f"{passed} runs passed, {len(failed)} failed{f' (seeds {failed})' if failed else ''}, {void} did not count; "
        f"{(time.monotonic() - began) / 60:.1f} min")
    return passed == runs


def removed_rules(seed: int, jobs: int) -> bool:
    say("building a raftd with all mutants")
    program, began = rules.build(), time.monotonic()
    with processes(jobs) as pool:
        control = pool.submit(attack, draw(seed, 0), Programs(mutants=program))
        futures = [pool.submit(rules.refute, rule, program, seed) for rule in rules.RULES]
        say(f"with all rules: {'FAILED' if control.result().found else 'each check passes'}")
        if control.result().found:
            tell_failure(control.result(), f"--removed-rules --seed {seed}")
        for future in futures:
            say(future.result()[1])
    found = sum(future.result()[0] for future in futures)
    say(f"{found} of {len(futures)} removed rules made their check fail; {(time.monotonic() - began) / 60:.1f} min")
    return found == len(futures) and not control.result().found


def one_long_run(minutes: float, seed: int) -> bool:
    result = endure(seed, minutes, say)
    tell_totals(result.counts)
    if result.found:
        tell_failure(result, f"--minutes {minutes:g} --seed {seed}")
    for lack, count in collections.Counter(result.lacks).items():
        say(f"{count} times: {lack}")
    say(f"{result.seconds / 60:.1f} min")
    return not result.found and len(result.lacks) <= result.counts["rounds", "all"] // 20


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, usage=argparse.SUPPRESS,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--runs", type=int, default=20, metavar="N", help="that count (default: 20)")
    mode.add_argument("--removed-rules", action="store_true")
    mode.add_argument("--minutes", type=float, metavar="N")
    parser.add_argument("--fault", choices=[name for name in FAULTS if name not in CHANGES], metavar="NAME")
    parser.add_argument("--mixed", action="store_true")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30), metavar="S",
                        help="of the first run (default: random)")
    parser.add_argument("--jobs", type=int, default=2, metavar="N", help="runs at the same time (default: 2)")
    options = parser.parse_args()
    if reason := why_unavailable():
        say(f"attack: {reason}")
        return 77
    say(f"attack: seed {options.seed}")
    try:
        if options.removed_rules:
            is_ok = removed_rules(options.seed, options.jobs)
        elif options.minutes is not None:
            is_ok = one_long_run(options.minutes, options.seed)
        else:
            is_ok = many_runs(options.runs, options.seed, options.jobs, options.fault, options.mixed)
    except KeyboardInterrupt:
        return 130
    say(f"attack: {'ok' if is_ok else 'FAILED'}")
    return 0 if is_ok else 1


if __name__ == "__main__":
    sys.exit(main())
