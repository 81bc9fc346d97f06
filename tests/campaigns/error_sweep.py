#!/usr/bin/python3
"""error_sweep.py - let every single persistence call of a node fail once with EIO or ENOSPC.

usage: error_sweep.py [--phase NAME]... [--points N | --percent P] [--seed S] [--only FAULT:LANE:CALL:NUMBER]

sweep.py describes the phases and how a fault is placed. The call fails once. A second try would succeed
and would hide the loss. Checks for each call:
  - the node ends with status 81 (EIO) or 80 (ENOSPC), after one line of level error that names the path.
    Some calls may fail without an effect: those on LOCK (its pid is only for people to read), and those that
    allocate space ahead. If a start finds no space for the journal, the node runs without it
  - no reply that depended on the call was sent: the checks of kill_sweep.py hold here, too
  - the other nodes keep working.
Prints the number of errors for each call and phase. Exit status: 0 if all checks passed, 1 if one
failed. The build under test is RAFTD_BUILD (default: build/).
"""
import sys

import lib_path  # noqa: F401
from harness import EXIT_DISK_FULL, EXIT_IO
from sweep import Sweep, Violation, main


class ErrorSweep(Sweep):
    faults = {"EIO": "error=EIO", "ENOSPC": "error=ENOSPC"}

    def statuses(self, point):
        return {EXIT_IO} if point.fault == "EIO" else {EXIT_DISK_FULL}

    def judge(self, point):
        lines = [x for x in self.bench.victim.logged_since(self.log_mark).splitlines()
                 if " error " in x and "code=no_quorum" not in x]  # a leader that was paused may log that first
        if len(lines) != 1 or str(self.bench.victim.data) not in lines[0]:
            raise Violation(f"expected one clear line, found{lines}")
        super().judge(point)


if __name__ == "__main__":
    sys.exit(main("error_sweep", ErrorSweep))
