#include "raftctl/history/commands.h"

const char history_details[] =
    "The changes that this node has seen, oldest first, in local time. GAP is the "
    "time between the heartbeats of two leaders. Works without a quorum.\n\nWith "
    "--all, it also has each problem with its length and its cause, each failure of a "
    "service, and each admin command, such as "
    "`step-down` or "
    "`maintain`, with its user, its member and its result. Only privileged users see the "
    "users, and the output of a failed check. --since leaves out all that ended earlier, also "
    "with --json.\n\nWith --lock, each row is a new holder of that lock, or none. GAP is the time "
    "without a "
    "holder. If it begins with <=, it is an upper limit that includes the TTL of "
    "an expired lease, and a time without a leader. REASON says why the previous holder left. "
    "With --json, `cause` has the word on the left:";

const char report_details[] =
    "Writes this host's views, its history, its settings and a day of its journals into a new "
    "file with the mode 0600, and prints the file's name. Run it as root. If raftd is down or "
    "hangs, or the host has no journal, it writes the rest, and says what is missing. The "
    "exit "
    "status is then still 0.\n\nIt hides `uri`, and the values of keys and locks. The "
    "journals "
    "have what your scripts have printed, so read the file before you send it.";
