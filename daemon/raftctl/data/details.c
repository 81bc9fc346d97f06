#include "raftctl/data/callers.h"
#include "raftctl/data/commands.h"

#define NEW_NUMBERS                                                                                \
    "The new revision and term are derived from the clock. If the clock is correct, they exceed "  \
    "all earlier ones, even those of lost data, so no fencing token is used twice.\n\n"            \
    "The revision counts 100,000 per second since 2026, which keeps it within the 14 digits that " \
    "APISIX needs. If the data has a longer revision or was last written by 0.9.0 or earlier, "    \
    "the revision counts microseconds since 1970 (16 digits). Use --revision short only if no "    \
    "client has seen a fencing token of 16 digits."

const char backup_details[] =
    "The backup contains all writes that were acknowledged before the command began, and restore "
    "creates a new cluster from it. FILE is created or replaced, with mode 0600, only when the "
    "backup is complete, verified and on disk. --timeout applies to each piece, not to the whole "
    "backup.\n\n"
    "With --keep, FILE is a directory, which is created if necessary, and the backup is named "
    "after the UTC time and the cluster. raftd-backup.timer does this every day. Once the backup "
    "is on disk, all but the cluster's N newest backups are removed. Backups with a later date "
    "are kept and not counted. If the disk is full, those backups are removed before the new one "
    "is written, but the newest intact one always stays. So the disk needs room for N backups, and "
    "for at least two. If a backup with --keep fails or has no result after 15 minutes, raftd "
    "reports the problem backup_failed until the next success or --forget.\n\n"
    "If FILE is -, the backup is verified in memory and written to standard output. All other "
    "output, even with --json, goes to standard error. If standard output is a file that other "
    "users can access, its mode becomes 0600.\n\n"
    "A member that has lost its files makes a backup even without a leader. Because that backup "
    "may lack writes, the exit status is 1, and --keep removes no older backup.";

const char restore_details[] =
    "The command fills an empty or missing data directory from FILE (- for standard input). The "
    "new cluster has a new id, and this node is its only voter. Start raftd, then add the other "
    "nodes with empty data, using invite or add-server.\n\n"
    "The node takes its id and address from its configuration or, with only --data-dir, from the "
    "node that made the backup. It also takes that node's id if neither the configuration nor the "
    "certificate has one. " CALLERS_DETAILS "\n\n"
    "Restored keys may name an earlier leader of an application, so the command refuses with "
    "status 6 if FILE has a leased key that belongs to no lock, or a LavinMQ or DRBD record. Stop "
    "the applications as raftd-recovery(7) describes, and give "
    "--applications-stopped.\n\n" NEW_NUMBERS;

const char check_details[] =
    "Stop raftd before you check its data directory. The command reads the identity, the term and "
    "vote, each log entry with its checksum and chain, and the state with its digest, and changes "
    "nothing. It exits with 0 if everything is intact. If something is damaged or has another "
    "version's format, it says what and exits with 1. When you compare nodes, the newest has the "
    "highest last_term, and then the highest last_index.\n\n"
    "With FILE (- for standard input), the command verifies that backup instead, as restore does.";

const char recover_details[] =
    "Use this if a majority of the voters will never return. Stop raftd on the survivor with the "
    "newest data (see check), and run the command only there. Without --force, it just prints "
    "what it would do.\n\n"
    "In --members, list all nodes that still have their data, because all others are removed "
    "permanently. If some or all members have moved, add their new addresses, as in "
    "3@10.0.1.3:7400. All entries in this node's log become committed.\n\n"
    "Keys with a lease come back and may name an earlier leader, so the command lists the first "
    "ten. Stop Patroni and LavinMQ first, and start them as raftd-recovery(7) "
    "describes.\n\n" NEW_NUMBERS;

const char reset_details[] =
    "The command creates an empty store in the data directory, so that the node can join a "
    "cluster through invite or add-server. It stops raftd if the node was removed or is in no "
    "cluster; otherwise, stop raftd yourself. Unless the node was removed or you give --force, "
    "the command refuses with status 6. If it is interrupted, raftd refuses the directory until "
    "you repeat the command.";
