#!/usr/bin/python3
"""kill_sweep.py - send SIGKILL at every single persistence call of a node, and check what is on its disk.

usage: kill_sweep.py [--phase NAME]... [--points N | --percent P] [--seed S] [--only FAULT:LANE:CALL:NUMBER]

sweep.py describes the phases and how a fault is placed. Checks after each kill:
  - `raftctl check` finds the directory sound (while the store is being made, it may find it unfinished)
  - the log holds every entry that the node has acknowledged to the leader, and the node remembers the vote
    that elected the leader
  - after a start the node is a member as before, all acknowledged writes are there, and digests are equal.
Prints the number of kills for each call and phase. Exit status: 0 if all checks passed, 1 if one
failed. The build under test is RAFTD_BUILD (default: build/).
"""
import signal
import sys

import lib_path  # noqa: F401
from sweep import Sweep, main


class KillSweep(Sweep):
    faults = {"KILL": "signal=KILL"}

    def statuses(self, point):
        return {-signal.SIGKILL}


if __name__ == "__main__":
    sys.exit(main("kill_sweep", KillSweep))
