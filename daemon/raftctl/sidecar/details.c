#include "raftctl/sidecar/details.h"

const char exec_details[] =
    "Waits until this node may act as leader, then runs CMD without a shell, as flock(1) "
    "does. Its environment has RAFTD_FENCE, RAFTD_TERM, RAFTD_NODE_ID and RAFTD_CLUSTER_ID. A "
    "service that CMD writes to should refuse a fence that is lower than the highest it has "
    "seen. Prefer `raftctl lock`, whose command continues when the leader changes.\n\nWhen "
    "this node no longer leads, CMD and all processes that it has started get "
    "SIGTERM, and SIGKILL after --grace, but never later than the end of the lease. The lease "
    "ends 0.8 of the election timeout (400ms by default) after raftd last confirmed it. "
    "Leadership also counts as lost if raftd does not answer, or if SIGSTOP keeps raftctl "
    "from asking. If raftctl is killed, CMD is killed at once. Processes that CMD leaves "
    "behind when it ends are ended in the same way.\n\nThe signals HUP, INT, QUIT, USR1, "
    "USR2, ALRM, TERM and WINCH are passed on to CMD. If ^Z stops CMD, raftctl keeps the "
    "lease. Without a terminal, TSTP is passed on as STOP, and CONT as it is. This user has "
    "to be allowed to signal CMD, so sudo does not work. If CMD is missing at the start, "
    "raftctl prints a warning and looks for it again when this node leads.\n\nThe exit status "
    "is that of CMD, or 128+N if signal N ended it. It is 75 if leadership was lost; 124 if "
    "--wait-timeout passed and another node leads; 125 if it passed and none is known to "
    "lead, if raftctl failed, or if its command line is bad (2 could be the status of CMD); "
    "126 if CMD cannot be run; 127 if it is not found.";

const char follow_details[] =
    "A hook gets the state as JSON on standard input, and in the variables RAFTD_EVENT "
    "(start, change), RAFTD_STATE, RAFTD_IS_LEADER (1, 0), RAFTD_LEADER_ID, "
    "RAFTD_LEADER_ADDRESS, RAFTD_LEADER_URI, RAFTD_TERM and RAFTD_FENCE. A variable is "
    "empty if its value is unknown. Hooks run again when one of these values differs. "
    "RAFTD_STATE is `unreachable` if raftd has stopped, or has not answered for 3s (or "
    "--timeout).\n\nHooks run one at a time. If the state changes several times while they "
    "run, they run again only for the newest state. A hook that failed runs again after 1s, "
    "2s, 4s and so on up to 30s, so running it twice must do no harm. In a directory, files "
    "are skipped if their names begin with a dot, have characters other than letters, "
    "digits, - _ and ., or were left by a package manager. After TERM, INT or HUP raftctl "
    "waits at most 5s for the hook that runs, and ends.\n\nA hook may run late, so it does "
    "not prove that this node still leads. Use `raftctl exec` for a program that must never "
    "run on two nodes. With --json, raftctl prints a line for each hook that has ended. The "
    "output of hooks goes to standard output, too.";

const char lock_details[] =
    "Waits for the lock NAME, then runs CMD as exec does, with the same signals and exit "
    "statuses: 75 if the lock was lost, 124 if --wait-timeout passed and another client holds "
    "it, 125 if raftd never said so. The environment of CMD also has RAFTD_LOCK and "
    "RAFTD_LEASE. RAFTD_FENCE is higher for each new holder. An election is a lock with a "
    "--value.\n\nraftctl renews a lease with --ttl (default 10s). CMD goes on while the "
    "cluster elects a leader or raftd restarts, for at least 0.4 of the TTL. Without a "
    "renewal, CMD is ended before the lease is. The lowest sound TTL is 3s.\n\nThe next "
    "holder starts as soon as no process of CMD is left, also if raftctl or its whole control "
    "group "
    "was killed. It waits for the TTL if raftctl is frozen or cut off, or if the host fails.";
