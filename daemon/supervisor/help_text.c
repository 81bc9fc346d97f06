#include "supervisor/help_text.h"

#include "core/node/locks/lock_words.h"

#define ABOUT_DESCENDANTS                                                                          \
    "If a job exits by itself with 0, raftctl waits for the processes that are left in its "       \
    "session, and then stops the detached ones. In all other cases, it stops the processes that "  \
    "CMD leaves behind. A service has to stay in the foreground: if it exits with 0 and leaves "   \
    "processes, raftctl fails with 125, or with 75 if CMD has run for 10s. A service is a named "  \
    "exec, or a lock with a check, an address or a lock file.\n\n"
#define ABOUT_SIGNALS                                                                              \
    "The signals HUP, INT, QUIT, USR1, USR2, ALRM, TERM and WINCH are passed on to CMD. If ^Z "    \
    "stops CMD, raftctl keeps running. Without a terminal, TSTP is passed on as STOP, and CONT "   \
    "as it is. A CMD whose work raftctl could not stop is refused. If raftctl is "                 \
    "killed, CMD is killed at once.\n\n" ABOUT_DESCENDANTS
#define ABOUT_CHECKS                                                                               \
    "If --check fails, CMD is stopped and the exit status is 75. By default a frozen CMD gets "    \
    "SIGTERM within 8s, and SIGKILL after 2s of --grace. /bin/sh runs the check with the "         \
    "environment of CMD and RAFTD_COMMAND_PID. If the check fails, the last line of its output "   \
    "is shown. With CMD or a unit, processes that the check leaves behind are killed. Checks are " \
    "more "                                                                                        \
    "frequent until the first success, and end when raftctl passes SIGTERM on."
#define ABOUT_STATUSES                                                                             \
    "The exit status is that of CMD, or 128+N if signal N ended it, or one of these:"
#define HOST_TROUBLE                                                                               \
    "Also if raftctl's guardian process was killed, or the host lacked memory or processes."
#define OWN_FAILURE                                                                                \
    "Also if raftctl lacks a right, or its command line is wrong (2 could be the status of CMD)."

const char exec_details[] =
    "Waits until this node may act as leader, then runs CMD without a shell, as flock(1) does. "
    "Its environment has RAFTD_FENCE, RAFTD_TERM, RAFTD_NODE_ID and RAFTD_CLUSTER_ID. A service "
    "that CMD writes to should refuse a fence that is lower than the highest it has seen. "
    "Under `raftctl lock`, a command continues when the leader changes. If CMD fails or is "
    "stopped, the leadership moves to a voter on which an exec waits. An exec with --wait-timeout "
    "moves nothing.\n\n"
    "With --name, CMD is a service: the leadership also moves if it exits with 0. A second exec "
    "with this name and user on one host waits until the first has ended. NAME may be any name "
    "that is valid for a systemd unit. If [cluster] applications is set, only its names move the "
    "leadership. While a named exec waits, it ignores USR1, USR2 and ALRM, and without a terminal "
    "also HUP. So `systemctl reload` on a standby does not end its exec.\n\n"
    "Before a planned handover, CMD gets SIGTERM and has 90s to end, or the time of --grace. When "
    "this node no longer leads, CMD and all processes that it has started get SIGTERM, and SIGKILL "
    "after --grace, but never later than the end of the claim. The claim ends 0.8 of the election "
    "timeout (400ms by default) after raftd last confirmed it. Leadership also counts as lost if "
    "raftd or the majority of the voters does not answer, or if SIGSTOP keeps raftctl from asking. "
    "CMD then has little time: see --grace. If CMD is missing at the start, raftctl prints a "
    "warning and looks for it again when this node leads.\n\n" ABOUT_SIGNALS ABOUT_CHECKS
    "\n\n" ABOUT_STATUSES;

const struct help_term exec_statuses[] = {
    {"75", "Leadership was moved or lost, or --check failed. " HOST_TROUBLE},
    {"124", "--wait-timeout passed while another node leads."},
    {"125", "--wait-timeout passed, and no node is known to lead. " OWN_FAILURE},
    {"126", "CMD cannot be run."},
    {"127", "CMD was not found."},
    {0},
};

const char follow_details[] =
    "A hook gets the state as JSON on standard input, and in the variables RAFTD_EVENT "
    "(start, change), RAFTD_STATE, RAFTD_IS_LEADER (1, 0), RAFTD_LEADER_ID, "
    "RAFTD_LEADER_ADDRESS, RAFTD_LEADER_URI, RAFTD_TERM and RAFTD_FENCE. A variable is "
    "empty if its value is unknown. Hooks run again when one of these values differs. "
    "RAFTD_STATE is `unreachable` if raftd has stopped, or has not answered for 3s (or "
    "--timeout).\n\nWith --lock, hooks follow the holder of that lock. They get RAFTD_EVENT, "
    "RAFTD_LOCK, RAFTD_IS_LEADER (1 if it is held through this node), and the holder's "
    "RAFTD_VALUE, RAFTD_FENCE, "
    "RAFTD_MEMBER (its id) and RAFTD_MEMBER_NAME.\n\nHooks run one at a time. If the state changes "
    "several times while they "
    "run, they run again only for the newest state. A hook that failed runs again after 1s, "
    "2s, 4s and so on up to 30s, so running it twice must do no harm. In a directory, files "
    "are skipped if their names begin with a dot, have characters other than letters, "
    "digits, - _ and ., or were left by a package manager. After TERM, INT or HUP raftctl "
    "waits at most 5s for the hook that runs, and ends.\n\nA hook may run late, so it does "
    "not prove that this node still leads. Use `raftctl exec` for a program that must never "
    "run on two nodes. With --json, raftctl prints a line for each hook that has ended. The "
    "output of hooks goes to standard output, too.\n\nWith --lock, RAFTD_STATE is one of these:";

#define STATE(symbol, word, meaning) {word, meaning},
const struct help_term follow_states[] = {
    HOLDER_STATES(STATE){"unreachable", "raftd has stopped, or does not answer"}, {0}};
#undef STATE

const char lock_details[] =
    "Run this on each host. One host holds the lock NAME and runs CMD, without a shell. The "
    "others wait in its queue. CMD gets RAFTD_LOCK, RAFTD_LEASE, RAFTD_NODE_ID, RAFTD_CLUSTER_ID "
    "and "
    "RAFTD_FENCE, a number that is higher for each new holder. An election is a lock with a "
    "--value.\n\n"
    "The holder renews a lease of --ttl. CMD keeps running while the cluster elects a leader or "
    "raftd "
    "restarts, for at least 0.4 of the TTL. Without a renewal, CMD gets SIGTERM and SIGKILL "
    "before the lease ends. With a TTL of 1s or 2s, raftctl renews more often, and CMD keeps "
    "running for "
    "0.7 of the TTL. 1s needs an election_timeout of 200ms. With --address, these two TTLs need "
    "CAP_BPF.\n\n"
    "The next holder starts as soon as no process of CMD is left, also if raftctl or its whole "
    "control group was killed. With --address, the kill of the whole group costs about 3s, "
    "except under raftd-lock@.service. The next holder waits for the TTL if raftctl is frozen or "
    "cut off, or if the host fails.\n\n"
    "After step-down --lock or transfer --lock, CMD gets SIGTERM, and SIGKILL after 90s or the "
    "whole --grace, even if that is longer than the TTL. Then raftctl releases the lock and exits "
    "with 75. Start it again to return to the queue.\n\n" ABOUT_CHECKS "\n\n"
    "With --address, the host has that IPv4 or IPv6 address from before the start of CMD until "
    "after its end. Without CMD, raftctl holds the address until it gets a signal, and exits "
    "with 0. The kernel removes or silences the address before the lease ends, even if all "
    "processes are killed or frozen. This needs CAP_NET_ADMIN and CAP_NET_RAW. raftctl waits "
    "outside the queue while the interface has no carrier, or another host answers for the "
    "address. Without CMD and --unit, the check also runs on the hosts that wait, and a host whose "
    "check passes gets the lock first.\n\n"
    "In a cloud, --attach names a script that asks the provider where the address is, and moves "
    "it. The holder repeats the move until the address has arrived. A host whose script gets no "
    "answer waits outside the queue, unless it has the address.\n\n"
    "For systemd's units, write the options into a file, as in `unit = billing.service`, and "
    "enable raftd-lock@NAME.service. With --config and no CMD, raftctl returns to the queue "
    "instead of exiting with 75. `systemctl reload` applies a changed file.\n\n" ABOUT_SIGNALS
    "raftctl(1) has more, under RUNNING UNDER A LOCK and SERVICES UNDER A LOCK.\n\n" ABOUT_STATUSES;

const struct help_term lock_statuses[] = {
    {"75", "The lock was lost or moved, or --check failed. " HOST_TROUBLE},
    {"124", "--wait-timeout passed while another client holds the lock."},
    {"125", "--wait-timeout passed, and raftd has named no other holder. " OWN_FAILURE},
    {"126", "CMD cannot be run."},
    {"127", "CMD was not found."},
    {0},
};

const char once_details[] =
    "Give cron or a timer the same command on each host. In each period of --every, the first "
    "host runs CMD while it holds the lock NAME, and exits with its status. The others exit "
    "with 0 at once, and print nothing. The start is recorded before CMD runs, so a run counts "
    "even if it fails or its host dies.\n\n"
    "With --retry, only a run with status 0 counts. The other hosts wait for its end, and after "
    "a failure the next one runs CMD. Each call runs CMD at most once. CMD must be safe to "
    "repeat: a host may die after the work, and before its end is recorded.\n\n"
    "Periods count from 00:00 UTC on 1 January 1970, and whole weeks from a Monday. --every month "
    "follows the calendar in UTC, while 30d and 31d skip some months. If the last run was "
    "monthly and a due call has a fixed period, or the reverse, the call fails for at least 31 "
    "days, or until --forget. Each host "
    "uses its own clock. The times of the timers may vary by 30s. So if a timer fires in the last "
    "30s of a period that has had its run, the call counts for the next period. And a call within "
    "60s after the call that ran the job does nothing, even if a new period has begun in between. "
    "With periods below 2m, a quarter and a half of the period replace the 30s and the 60s.\n\n"
    "Set a daily timer in UTC if daylight saving time would move it across 00:00 UTC. Otherwise "
    "the timer does not fire in one period each year, and fires twice in another one. Set a "
    "monthly timer in UTC, too, or on a day from the 2nd to the 27th.\n\n"
    "If a host's clock is more than a period and a minute behind the time of the last run, that "
    "host prints a warning. It runs CMD only after no host has run it for a whole period. A clock "
    "that jumps ahead causes one "
    "extra run, and if it then jumps back, a period may have no run.\n\n"
    "If the job is due while an earlier run or another client holds the lock, raftctl waits for "
    "it. Each wait ends after one period (at least 30s), or after a shorter --wait-timeout. The "
    "exit status is then 124, or 0 if the run of this period is still going. Even with "
    "--wait-timeout 0, raftctl waits 0.25s, or up to 2s in a slow cluster, because a faster host "
    "may be about to record its start. With "
    "--retry, give "
    "--wait-timeout 0 if the timer fires many times in a period.\n\n"
    "Without CMD, once shows the last run of NAME: its host, time and status. Without NAME, it "
    "shows all jobs. The record of a job stays until "
    "--forget deletes it.\n\n"
    "If CMD exits with 0, the run lasts until the processes that are left in its session have "
    "ended. Detached processes are then stopped.\n\n" ABOUT_STATUSES;

const struct help_term once_statuses[] = {
    {"0", "Another call has the run of this period, so CMD was not started."},
    {"7", "Without CMD: no run of NAME is recorded."},
    {"75", "The lock was lost, which stops CMD. The run counts as a failure."},
    {"124", "The job is due, but its lock was still held when the wait ended."},
    {"125", "raftd or a quorum was missing for --timeout. " OWN_FAILURE},
    {"126", "CMD cannot be run. The run is recorded, but does not count."},
    {"127", "CMD was not found. The run is recorded, but does not count."},
    {0},
};
