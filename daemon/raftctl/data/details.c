#include "raftctl/data/callers.h"
#include "raftctl/data/commands.h"

#define NEW_NUMBERS                                                                                \
    "The revision and the term continue with numbers from the clock. If the clock is correct, "    \
    "they are above all earlier ones, also those of lost data. So no fence is used twice.\n\n"     \
    "The revision is the time since 2026, with 100,000 for each second. It has at most 14 "        \
    "digits, "                                                                                     \
    "as APISIX needs. If the data has a longer revision, or was last written by 0.9.0 or "         \
    "earlier, "                                                                                    \
    "the revision is the microseconds since 1970, which have 16 digits."

const char backup_details[] =
    "The copy has all writes that were acknowledged before the command began. FILE gets its "
    "name only when it is complete, verified and on disk. An existing FILE is replaced. "
    "--timeout applies to each piece, not to the whole backup. restore makes a new cluster "
    "from FILE.\n\n"
    "A member that has lost its files makes a backup even without a leader. That backup may lack "
    "writes, so the exit status is 1, and it replaces no backup of --keep.\n\n"
    "If FILE is -, the backup is verified in memory, and then goes to standard output. All other "
    "output goes to standard error, also with --json. FILE has the mode 0600. So has a file on "
    "standard output, unless its mode already excludes other users.\n\n"
    "With --keep, FILE is a directory, which is made if it is missing. The backup is named after "
    "the time in UTC and the cluster. When it is on disk, all but the N newest backups of that "
    "cluster are removed. A backup with a later date stays, and does not count. If the disk is "
    "full, the old backups are removed first, but never the newest one that is intact. "
    "raftd-backup.timer does this every day.\n\n"
    "raftd learns the result of each backup with --keep. After a failure, or 15 minutes without a "
    "result, it lists the problem backup_failed until the next success, or until --forget.";

const char restore_details[] =
    "If FILE is -, the backup is read from standard input. The data directory must be empty or not "
    "exist. The new cluster has a new id, and this node as its only voter. The node has the id and "
    "address of its configuration. With --data-dir alone, it has those of the node that made the "
    "backup. It also gets that id if neither the configuration nor the certificate has one. Start "
    "raftd, then add the other nodes with empty data, by invite or "
    "add-server. " CALLERS_DETAILS "\n\n" NEW_NUMBERS "\n\n"
    "Old keys may name an earlier leader of an application. So the exit status is 6 if FILE has a "
    "key with a lease that belongs to no lock, or a record of LavinMQ or DRBD. Stop the "
    "applications as raftd-recovery(7) says, and give --applications-stopped.";

const char check_details[] =
    "Reads the identity, the term and vote, each log entry with its checksum and chain, and "
    "the state with its digest. No raftd may use the data directory. Changes nothing. The exit "
    "status is 0 if all of it is intact. It is 1 if something is damaged, or if the data has the "
    "format of another version; the output says what. Of several nodes, the newest is the one with "
    "the higher last_term, then the higher last_index.\n\n"
    "With FILE, it verifies that backup instead, as restore does. If FILE is -, the backup is read "
    "from standard input.";

const char recover_details[] =
    "Use this if a majority of the voters is lost and will not return. No raftd may use the data "
    "directory. Run the command on one node: the survivor with the newest data (see check). List "
    "all nodes that still have their data. All entries in this node's log become committed, and "
    "the members that are not listed are removed permanently. If a member has moved, list "
    "it with its new address, as in 3@10.0.1.3:7400. This also helps if all members have "
    "moved. Without --force nothing is changed, and the command prints what it would "
    "do.\n\n" NEW_NUMBERS "\n\n"
    "Keys with a lease come back, and may name an earlier leader. The command names the first ten. "
    "Stop Patroni and LavinMQ first, and start them as raftd-recovery(7) says.";

const char reset_details[] =
    "Makes a new, empty store in the data directory, so that the node can join a cluster with "
    "invite or add-server. If the node's raftd was removed from its cluster, or is in none, the "
    "command stops it first. Any other raftd has to be stopped. The exit status is 6 unless the "
    "node was removed, or --force is given. If the command was interrupted, raftd refuses the "
    "directory until the command is run again.";
