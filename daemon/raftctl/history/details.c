#include "raftctl/history/commands.h"

const char history_details[] =
    "The command lists the changes that this node has seen, oldest first and in local time, even "
    "without a quorum. GAP is the time between the heartbeats of two leaders.\n\n"
    "--all adds each problem with its duration and cause, each service failure, and each admin "
    "command, such as `step-down` or `maintain`, with its user, member and result. Only "
    "privileged users see user names and the output of failed checks. --since omits whatever "
    "ended earlier, even with --json.\n\n"
    "With --lock, each row shows the lock's new holder, or none, and GAP is the time without a "
    "holder. A GAP that begins with <= is an upper limit, which includes the TTL of an expired "
    "lease and any time without a leader. REASON says why the previous holder left. With --json, "
    "`cause` is one of these words:";

const char report_details[] =
    "Run this as root. It writes this host's status, history, settings and a day of its journals "
    "into a new file with mode 0600, and prints the file's name. If raftd is down or hangs, or "
    "there is no journal, it writes the rest, says what is missing, and still exits with 0.\n\n"
    "The report hides `uri` and the values of keys and locks. The journals contain whatever your "
    "scripts have printed, so read the file before you send it.";
