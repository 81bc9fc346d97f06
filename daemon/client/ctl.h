/* ctl.h - the settings of one run of raftctl. Threads: one. */
#ifndef RAFTD_CLIENT_CTL_H
#define RAFTD_CLIENT_CTL_H

#include <signal.h>
#include <stdint.h>

#include "base/mono.h"

#ifndef CTL_SOCKET_DEFAULT /* meson.build defines it for an installation below a prefix */
#define CTL_SOCKET_DEFAULT "/run/raftd/raftd.sock"
#endif

enum {
    CTL_TIMEOUT_DEFAULT_MS = 10000,
    CTL_TIMEOUT_MAX_MS = 24 * 3600 * 1000,
    /* raftctl waits this much longer than the timeout in the request, because raftd's own answer at
     * the timeout says more. */
    CTL_GRACE_MS = 500,
};

struct client;
struct command;

struct ctl {
    const char *socket_path; /* borrowed */
    uint64_t timeout_ms;
    /* the deadline of --wait-timeout, which also limits requests and checks; 0 if none */
    uint64_t wait_deadline;
    bool prints_json;
    bool quiet;                          /* no notes on stderr, only results and errors */
    bool stdout_carries_backup;          /* stdout is for a backup, so JSON goes to stderr */
    bool is_batch_mode;                  /* stdin holds commands, so no command may read it */
    bool allows_old_raftd;               /* skips command_check_raftd_version() */
    uint64_t last_warning_hash;          /* a hash of the last warning of raftd that was printed */
    struct client *client;               /* owned; NULL: not connected */
    const struct command *command_table; /* borrowed: the table of all commands */
};

/* Returns the set of the signals in `numbers`, a list that ends with 0. */
static inline sigset_t ctl_signal_set(const int *numbers)
{
    sigset_t set;
    (void)sigemptyset(&set);
    for (; *numbers; numbers++) {
        (void)sigaddset(&set, *numbers);
    }
    return set;
}

/* Returns the time `ms` from now, on mono_now_ms()'s clock. */
static inline uint64_t ctl_deadline_in(uint64_t ms)
{
    return mono_now_ms() + ms;
}

#endif
