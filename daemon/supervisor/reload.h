/* reload.h - the lock file of raftd-lock@NAME after the start: its changes, reloads, and errors.
 *
 * A reload applies all changes or none. The column `key` of ctl_options says which changes a
 * candidate can apply. A host outside the queue has no place to lose, so it applies all of them:
 * raftctl executes itself again. docs/design/supervisor.md has the reasons. Threads: one. */
#ifndef RAFTD_SUPERVISOR_RELOAD_H
#define RAFTD_SUPERVISOR_RELOAD_H

#include <poll.h>

#include "supervisor/lock_file_reader.h"
#include "supervisor/service.h"

enum { RELOAD_FDS = 2 };

struct reload_owner {
    reader_try_fn *try_file;
    void (*apply_options)(void *arg); /* called when the invocation has new values */
    void *arg;
};

struct lock_reload {         /* starts as all zeros */
    struct service *service; /* NULL before reload_open() */
    struct invocation *inv;  /* the options in use */
    struct reload_owner owner;
    const char *path;
    char **environment; /* this and `mask` are as at the start of raftctl */
    sigset_t mask;

    int listener, client; /* -1 if none */
    uint64_t number;      /* identifies the client's request */
    int answered;         /* the previous client, until raftd has stored the changes; -1 if none */
    struct subprocess reader;
    mono_ms reader_at;             /* the earliest start of a new reader */
    uint64_t applied, seen;        /* hashes of the file */
    struct buf texts, older_texts; /* the strings of `inv` after a reload */

    /* the error in the file that has prevented the start; "" if none */
    char file_error[READER_WHY_SIZE];
    struct resource refusal; /* a resource that is always unfit, with that error as its reason */
    bool will_reexec;
};

enum reload_action {
    RELOAD_NOTHING,
    RELOAD_APPLY, /* the invocation and the owner's plan have changed */
    RELOAD_LEAVE, /* the loop has to end. Only in PHASE_OUTSIDE */
};

void reload_remember_start(struct lock_reload *r); /* call before changing the environment */
/* Initializes the handling of reloads. Call it before the lock file is read, so that no change of
 * the file is missed. */
void reload_open(struct lock_reload *r, struct service *service, struct invocation *inv,
                 const struct reload_owner *owner);
/* Records that the start has failed with `e`. Returns false for a first failure: raftctl has to
 * exit, so that `systemctl start` fails. Returns true if systemd has just repeated that start:
 * raftctl then has to run with `refusal` as its only resource. */
bool reload_has_failed_before(struct lock_reload *r, const struct ctl_error *e);
void reload_listen(struct lock_reload *r);

mono_ms reload_poll(const struct lock_reload *r,
                    struct pollfd *p); /* fills RELOAD_FDS entries; returns the next due time */
enum reload_action reload_turn(struct lock_reload *r, const struct resource_context *c);
/* Executes raftctl again if a reload has asked for that. Otherwise returns `code`, the result of
 * the loop. */
int reload_finish(struct lock_reload *r, int code, struct ctl_error *e);

/* Returns the number of keys of this kind that differ between `a` and `b`, and appends their names
 * to `names` unless it is NULL. */
uint32_t reload_list_changes(const struct invocation *a, const struct invocation *b,
                             enum option_key kind, struct buf *names);

#endif
