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

struct reload_callbacks {
    reader_try_fn *validate_file;
    void (*apply_options)(void *arg); /* called when the invocation has new values */
    void *arg;
};

struct lock_reload {               /* starts as all zeros */
    struct service *service;       /* NULL before reload_open() */
    struct invocation *invocation; /* the options in use */
    struct reload_callbacks callbacks;
    const char *path;
    char **environment; /* this and `original_signal_mask` are as at the start of raftctl */
    sigset_t original_signal_mask;

    int listener, client_fd; /* -1 if none */
    uint64_t request_id;     /* identifies the client's request */
    int answered_client_fd; /* the previous client, until raftd has stored the changes; -1 if none */
    struct subprocess reader;
    mono_ms next_reader_start_at;                       /* the earliest start of a new reader */
    uint64_t applied_file_hash, seen_file_hash;         /* hashes of the file */
    struct buf option_strings, previous_option_strings; /* the strings of `inv` after a reload */

    /* the error in the file that has prevented the start; "" if none */
    char file_error[READER_WHY_SIZE];
    struct resource
        file_error_resource; /* a resource that is always unfit, with that error as its reason */
    bool will_reexec;
};

enum reload_action {
    RELOAD_NOTHING,
    RELOAD_APPLY, /* the invocation and the owner's plan have changed */
    RELOAD_LEAVE, /* the loop has to end. Only in PHASE_OUTSIDE */
};

void reload_save_environment(struct lock_reload *r); /* call before changing the environment */
/* Initializes the handling of reloads. Call it before the lock file is read, so that no change of
 * the file is missed. */
void reload_open(struct lock_reload *r, struct service *service, struct invocation *inv,
                 const struct reload_callbacks *owner);
/* Records that the start has failed with `e`. Returns false for a first failure: raftctl has to
 * exit, so that `systemctl start` fails. Returns true if systemd has just repeated that start:
 * raftctl then has to run with `file_error_resource` as its only resource. */
bool reload_is_repeated_failure(struct lock_reload *r, const struct ctl_error *e);
void reload_listen(struct lock_reload *r);

mono_ms
reload_fill_pollfds(const struct lock_reload *r,
                    struct pollfd *p); /* fills RELOAD_FDS entries; returns the next due time */
enum reload_action reload_handle_events(struct lock_reload *r, const struct resource_context *c);
/* Executes raftctl again if a reload has asked for that. Otherwise returns `code`, the result of
 * the loop. */
int reload_reexec_if_requested(struct lock_reload *r, int code, struct ctl_error *e);

/* Returns the number of keys of this kind that differ between `a` and `b`, and appends their names
 * to `names` unless it is NULL. */
uint32_t reload_list_changes(const struct invocation *a, const struct invocation *b,
                             enum option_reload_mode kind, struct buf *names);

#endif
