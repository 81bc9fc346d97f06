"""The parts of attack.py. Each file uses only those before it:

history       what the clients asked and were told
linearizable  the check of reads and writes
checks        all checks of a history
entrances     one connection, in each protocol
clients       the threads that make a history
hosts         the nodes, with their network and disks
supervised    programs under `raftctl lock`, and their checks
applications  a program under `raftctl exec` on some members, its events and its checks
faults        what is done to them, and the proof that it happened
plan          the faults of one run, from its seed
run           one run
endurance     one cluster for a long time
rules         builds with one rule removed
"""
