#include "supervisor/help_text.h"

#include "core/node/locks/lock_words.h"

#define ABOUT_DESCENDANTS                                                                          \
    "If a job exits by itself with 0, raftctl waits for its background processes. When none of "   \
    "them has used processor time for 10s, it stops those that have left the job's session. A "    \
    "service (a named exec, or a lock with a check, an address or a lock file) must stay in the "  \
    "foreground. If it exits with 0 and its processes still run 2s later, raftctl stops them and " \
    "fails with 125, or with 75 if CMD has run for 10s. If CMD fails or is stopped, raftctl "      \
    "stops whatever it leaves behind.\n\n"
#define ABOUT_SIGNALS                                                                              \
    "raftctl forwards HUP, INT, QUIT, USR1, USR2, ALRM, TERM and WINCH to CMD, and keeps running " \
    "if ^Z stops CMD. Without a terminal, it also forwards CONT, and forwards TSTP as STOP. If "   \
    "raftctl is killed, CMD is killed at once. raftctl refuses a CMD whose work it could not "     \
    "stop.\n\n" ABOUT_DESCENDANTS
#define ABOUT_CHECKS                                                                               \
    "If --check fails, raftctl shows the last line of its output, stops CMD and exits with 75. "   \
    "By default, a frozen CMD gets SIGTERM within 8s, and SIGKILL after a --grace of 2s. The "     \
    "check runs in /bin/sh with the environment of CMD plus RAFTD_COMMAND_PID. With CMD or a "     \
    "unit, processes that it leaves behind are killed. Checks run more often until the first "     \
    "success, and end when raftctl forwards SIGTERM."
#define ABOUT_STATUSES                                                                             \
    "The exit status is that of CMD, or 128+N if signal N ended it, or one of these:"
#define HOST_TROUBLE                                                                               \
    "Or raftctl's guardian process was killed, or the host ran out of memory or processes."
#define OWN_FAILURE                                                                                \
    "Or raftctl lacks a permission, or its command line is wrong (2 could come from CMD)."

const char exec_details[] =
    "Run this on each host. It waits until this node may act as leader, and then runs CMD without "
    "a shell, as flock(1) does. To keep a command running when the leader changes, use `raftctl "
    "lock` instead.\n\n"
    "CMD is an application if its --name is in [cluster] applications, or if there is no such list "
    "and a privileged user runs it with --name. When an application ends, even with 0, the "
    "leadership moves to a voter on which it waits. Any other program, and any exec with "
    "--wait-timeout, never moves or holds the leadership.\n\n"
    "CMD gets RAFTD_FENCE (the fencing token), RAFTD_TERM, RAFTD_NODE_ID and RAFTD_CLUSTER_ID. "
    "Any storage that CMD writes to should reject a token lower than the highest it has seen. If "
    "CMD is missing at startup, raftctl warns, and looks for it again when this node leads.\n\n"
    "NAME can be any valid systemd unit name. A second exec with the same name, user and host "
    "waits until the first has ended. While a named exec waits, it ignores USR1, USR2, ALRM and, "
    "without a terminal, HUP, so that it survives `systemctl reload` on a standby.\n\n"
    "Before a planned handover, CMD gets SIGTERM and has 90s or its --grace to exit. An "
    "unprivileged user's program that is not an application gets that time only in a cluster "
    "without applications. If the leadership is lost, CMD and all its descendants get SIGTERM, and "
    "SIGKILL after --grace or "
    "when this node's claim to lead expires, whichever comes first. The claim expires 0.8 "
    "election timeouts (400ms by default) after raftd last confirmed it. The leadership also "
    "counts as lost if raftd or a majority of the voters does not answer, or if SIGSTOP has "
    "stopped raftctl. CMD then has little time (see --grace).\n\n" ABOUT_SIGNALS ABOUT_CHECKS
    "\n\n" ABOUT_STATUSES;

const struct help_term exec_statuses[] = {
    {"75", "Leadership was moved or lost, or --check failed. " HOST_TROUBLE},
    {"124", "--wait-timeout expired while another node leads."},
    {"125", "--wait-timeout expired, and no leader is known. " OWN_FAILURE},
    {"126", "CMD cannot be run."},
    {"127", "CMD was not found."},
    {0},
};

const char follow_details[] =
    "Each hook gets the state as JSON on standard input, and in the variables RAFTD_EVENT (start, "
    "change), RAFTD_STATE, RAFTD_IS_LEADER (1, 0), RAFTD_LEADER_ID, RAFTD_LEADER_ADDRESS, "
    "RAFTD_LEADER_URI, RAFTD_TERM and RAFTD_FENCE. Unknown values are empty, and the hooks run "
    "again whenever a value changes. RAFTD_STATE is `unreachable` if raftd has stopped, or has "
    "not answered for 3s (or --timeout).\n\n"
    "A hook may run late, so it does not prove that this node still leads. Use `raftctl exec` for "
    "a program that must never run on two nodes.\n\n"
    "Hooks run one at a time. If the state changes several times meanwhile, they run again only "
    "for the newest state. A failed hook is retried after 1s, 2s, 4s and so on up to 30s, so it "
    "must be safe to repeat. In a directory, raftctl skips hidden files, files left by a package "
    "manager, and names with characters other than letters, digits, dots, - and _.\n\n"
    "The output of hooks goes to standard output, where --json adds a line for each finished "
    "hook. raftctl runs until it gets TERM, INT or HUP, and then waits at most 5s for a running "
    "hook.\n\n"
    "With --lock, hooks follow that lock's holder. They get RAFTD_EVENT, RAFTD_LOCK, "
    "RAFTD_IS_LEADER (1 if the lock is held through this node), and the holder's RAFTD_VALUE, "
    "RAFTD_FENCE, RAFTD_MEMBER (its id) and RAFTD_MEMBER_NAME. RAFTD_STATE is then one of these:";

#define STATE(symbol, word, meaning) {word, meaning},
const struct help_term follow_states[] = {
    HOLDER_STATES(STATE){"unreachable", "raftd has stopped, or does not answer"}, {0}};
#undef STATE

const char lock_details[] =
    "Run this on each host. One host holds the lock NAME and runs CMD without a shell, while the "
    "others wait in the queue. CMD gets RAFTD_LOCK, RAFTD_LEASE, RAFTD_NODE_ID, RAFTD_CLUSTER_ID "
    "and RAFTD_FENCE, a fencing token that grows with each holder. For an election, add "
    "--value.\n\n"
    "The holder keeps renewing a lease of --ttl. While the cluster elects a leader or raftd "
    "restarts, CMD keeps running for at least 0.4 of the TTL. If no renewal succeeds, CMD gets "
    "SIGTERM and SIGKILL before the lease expires. With a TTL of 1s or 2s, raftctl renews more "
    "often, so CMD keeps running for 0.7 of the TTL, but --address needs CAP_BPF. A TTL of 1s "
    "needs an election_timeout of 200ms.\n\n"
    "The next holder starts as soon as no process of CMD is left, even if raftctl or its whole "
    "control group was killed. With --address, killing the group adds about 3s, except under "
    "raftd-lock@.service. If raftctl is frozen or cut off, or the host fails, the next holder "
    "waits for the TTL.\n\n"
    "After step-down --lock or transfer --lock, CMD gets SIGTERM, and SIGKILL after 90s or its "
    "--grace, even if that exceeds the TTL. raftctl then releases the lock and exits with 75. "
    "Start it again to rejoin the queue.\n\n" ABOUT_CHECKS "\n\n"
    "--address adds a virtual IP (IPv4 or IPv6) before CMD starts, and removes it after CMD ends. "
    "This needs CAP_NET_ADMIN and CAP_NET_RAW. Even if all processes are killed or frozen, the "
    "kernel removes or silences the address before the lease expires. A host waits outside the "
    "queue while its interface has no carrier, or another host answers for the address. Without "
    "CMD, raftctl holds the address until it gets a signal, and exits with 0. Without CMD and "
    "--unit, the check also runs on standbys, and those that pass get the lock first.\n\n"
    "In a cloud, the --attach script asks the provider where the address is, and moves it. The "
    "holder repeats the move until the address arrives. A host whose script gets no answer waits "
    "outside the queue, unless it has the address.\n\n"
    "To run systemd units, write the options into a file, as in `unit = billing.service`, and "
    "enable raftd-lock@NAME.service. `systemctl reload` applies changes to that file. With "
    "--config and no CMD, raftctl rejoins the queue instead of exiting with 75.\n\n" ABOUT_SIGNALS
    "See also RUNNING UNDER A LOCK and SERVICES UNDER A LOCK in raftctl(1).\n\n" ABOUT_STATUSES;

const struct help_term lock_statuses[] = {
    {"75", "The lock was lost or moved, or --check failed. " HOST_TROUBLE},
    {"124", "--wait-timeout expired while another client holds the lock."},
    {"125", "--wait-timeout expired, and raftd has reported no other holder. " OWN_FAILURE},
    {"126", "CMD cannot be run."},
    {"127", "CMD was not found."},
    {0},
};

const char once_details[] =
    "Run the same command from cron or a timer on each host. In each period of --every, the first "
    "host takes the lock NAME, runs CMD and exits with its status. The others exit with 0 at once "
    "and print nothing. The start is recorded before CMD runs, so a run counts even if it fails "
    "or its host dies.\n\n"
    "With --retry, only a run that exits with 0 counts. The other hosts wait for the result, and "
    "the next one runs CMD if it failed. Each call runs CMD at most once. CMD must be safe to "
    "repeat, because a host may die before its success is recorded.\n\n"
    "Without CMD, the command shows the host, time and status of the last run of NAME, or of all "
    "jobs. That record stays until you delete it with --forget.\n\n"
    "Whole days, weeks and months count in the caller's time zone, as cron does. Other periods "
    "count in UTC. Periods count from 00:00 on 1 January 1970, and whole weeks from a Monday. "
    "--every month follows the calendar, whereas 30d and 31d skip some months. If you switch "
    "between month and a fixed period, due calls fail until you use --forget, or for at least 31 "
    "days after the last run.\n\n"
    "Each host uses its own clock, and timers may be up to 30s apart. To allow for that, a call "
    "in the last 30s of a period that has had its run counts for the next period. A call within "
    "60s of the one that ran the job does nothing, even in a new period. For periods below 2m, "
    "these margins are a quarter and a half of the period.\n\n"
    "If the timer is in another zone than its host, such as UTC, set TZ to that zone for raftctl. "
    "Hosts in different zones run the job once for each date.\n\n"
    "A host whose clock is more than a period plus a minute behind the last run prints a warning, "
    "and runs CMD only after no host has run it for a whole period. A clock that jumps ahead "
    "causes one extra run, and a period may be skipped if it jumps back.\n\n"
    "If the job is due while an earlier run or another client holds the lock, raftctl waits for "
    "up to one period (at least 30s, and 28 days for a month), or for a shorter --wait-timeout. It "
    "then exits with 124, or with 0 if this period's run is still in progress. With --retry, give "
    "--wait-timeout 0 if the timer fires many times per period. Even then raftctl waits 0.25s, or "
    "up to 2s in a slow cluster, because a faster host may be about to record its start.\n\n"
    "If CMD exits with 0, the run lasts until its background processes have ended. When none of "
    "them has used processor time for 10s, those that have left its session are "
    "stopped.\n\n" ABOUT_STATUSES;

const struct help_term once_statuses[] = {
    {"0", "Another call has started this period's run, so CMD was skipped."},
    {"7", "Without CMD: no run of NAME is recorded."},
    {"75", "The lock was lost, which stops CMD. The run counts as a failure."},
    {"124", "The job is due, but its lock was still held when the wait ended."},
    {"125", "raftd or the quorum was unavailable for --timeout. " OWN_FAILURE},
    {"126", "CMD cannot be run. The run is recorded, but does not count."},
    {"127", "CMD was not found. The run is recorded, but does not count."},
    {0},
};
