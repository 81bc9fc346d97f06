/* addon.h - work that accompanies the program of a holder, such as its check.
 *
 * exec.c calls the add-ons in the order of their list. Each function may be NULL. raftctl renews
 * nothing during a call, so only `won` and `ended` may wait. The holder's connection belongs to the
 * holder: an add-on that talks to raftd opens its own. The command line is overwritten after `won`
 * (spawn_rename()), so an add-on copies the texts of its options. Threads: one. */
#ifndef RAFTD_RAFTCTL_SIDECAR_ADDON_H
#define RAFTD_RAFTCTL_SIDECAR_ADDON_H

#include "raftctl/process/job.h"
#include "raftctl/sidecar/holder.h"

enum {
    ADDONS_MAX = 4,
    ADDON_SKIP = 1, /* from `won`: the program is not started, and raftctl exits with 0 */
    ADDON_WAIT = 2, /* from `vet`: call it again, at `due` or before */
};

struct addon;

struct addon_kind {
    /* While raftctl waits for a lock, several times a second. If it returns a reason why this host
     * could not do the work, raftctl stays out of the line. NULL: it could. */
    const char *(*why_unfit)(struct addon *a);
    /* The lock is acquired, and no `won` has been called. raftctl renews the lease between the calls.
     * Returns 0, ADDON_WAIT, or an error. */
    int (*vet)(struct addon *a, struct holder *h, struct ctl_error *e);
    /* The program is about to start, and its environment is set. It is not started after
     * deadline_term_at(). `how` has no argv. Returns 0, ADDON_SKIP, or an error. */
    int (*won)(struct addon *a, struct holder *h, const struct spawn *how, struct ctl_error *e);
    /* While a process of the program exists: after each answer of raftd, which may have changed
     * h->deadline, when `fd` is readable, at `due`, and at other times. After an error the program is
     * stopped with its whole grace, and raftctl exits with e->status, or 75 if that is 0. */
    int (*turn)(struct addon *a, struct holder *h, const struct job *j, struct ctl_error *e);
    /* Before the release, if `won` has returned 0. No process of the program is left; j->group is 0
     * if none was started. `result` is raftctl's exit status, or the code of the error in `e`. Returns
     * it, or another one. */
    int (*ended)(struct addon *a, struct holder *h, const struct job *j, int result,
                 struct ctl_error *e);
    /* Instead of `ended`, in the guardian, if raftctl has died (spawn.h). The guardian's copy of the
     * memory may be from just before `won`. */
    void (*orphaned)(struct addon *a);
};

struct
    addon { /* the first field of the add-on's own state. It may change the last three at any time */
    const struct addon_kind *kind;
    struct addon *next;
    uint32_t linger_ms; /* for how long its work can outlast all processes */
    int fd;             /* -1: none */
    uint64_t due;       /* 0: never */
    bool is_starting;   /* the program does not count as running yet */
};

#endif
