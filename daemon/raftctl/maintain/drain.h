/* drain.h - takes the locks from a member: for `drain` from this one, and before a removal from
 * any. Threads: one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_DRAIN_H
#define RAFTD_RAFTCTL_MAINTAIN_DRAIN_H

#include "client/command.h"
#include "core/health/maintenance.h"

enum { DRAIN_LOOK_MS = 100 };    /* between two looks */
enum { DRAIN_NOTICE_MS = 3000 }; /* a contestant has learnt by then that its member has changed */

struct drain {
    struct ctl *ctl;
    const struct invocation *inv;
    uint64_t member;
    bool is_set;  /* the member is drained. Until then a look only checks */
    json_t *seen; /* the rows of all looks, by the name of the lock as people see it */
    json_t *rows; /* those of the last look, with `state` and `message` */
    json_t *list; /* the answer to `locks` in the last look */
    int status;   /* the highest of the rows */
    enum maintenance_locks outlook; /* the worst of the rows */
    mono_ms noticed_at;

    bool is_removal;      /* the member is drained by a mark, and the caller prints the rows */
    const char *obstacle; /* why no holder can be asked; NULL: they can */
    uint64_t lease;       /* of that mark; 0: none */
    mono_ms renew_at;
};

struct drain drain_begin(struct ctl *ctl, const struct invocation *inv);
void drain_done(struct drain *d);

/* Takes the key of the request. The caller owns the answer. NULL: see the error. */
json_t *drain_ask(struct drain *d, struct admin_request req, struct ctl_error *e);
/* The others return 0, or a negative code and the error. */
int drain_order(struct drain *d, struct admin_request req, struct ctl_error *e);
int drain_keep_lease(struct drain *d, struct ctl_error *e); /* adds it, or renews it if it is due */
int drain_list(struct drain *d, struct ctl_error *e);       /* only sets `list` */
/* Reads all locks, and asks the member's holders to step down. It waits for no program, so all
 * stop in parallel. */
int drain_look(struct drain *d, struct ctl_error *e);
bool drain_waits_in(const struct drain *d, const json_t *lock); /* a row of `list` */

#endif
