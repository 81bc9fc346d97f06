/* reload.h - the file of raftd-lock@NAME after the start: its changes, reloads, and mistakes.
 *
 * A reload applies all changes or none. The column `key` of ctl_options says which ones a
 * contestant can take. A host outside the line has no place to lose, so it takes all: raftctl
 * executes itself again. docs/design/supervisor.md has the reasons. Threads: one. */
#ifndef RAFTD_SUPERVISOR_RELOAD_H
#define RAFTD_SUPERVISOR_RELOAD_H

#include <poll.h>

#include "supervisor/reader.h"
#include "supervisor/service.h"

enum { RELOAD_FDS = 2 };

struct reload_owner {
    reader_try_fn *try_file;
    void (*tune)(void *arg); /* the invocation has new values */
    void *arg;
};

struct reload {              /* begins as zeros */
    struct service *service; /* NULL: it is not open */
    struct invocation *inv;  /* that runs */
    struct reload_owner owner;
    const char *path;
    char **environment; /* these two are from the start */
    sigset_t mask;

    int listener, client; /* -1: none */
    uint64_t number;      /* of that client's question */
    int answered;         /* the previous client, until raftd has stored the changes; -1: none */
    struct subprocess reader;
    mono_ms reader_at;             /* a new one may start then */
    uint64_t applied, seen;        /* stamps of the file */
    struct buf texts, older_texts; /* of `inv`, after a reload */

    char mistake[READER_WHY_SIZE]; /* that has prevented the start; "": none has */
    struct resource refusal;       /* is unfit, with that reason */
    bool starts_again;
};

enum reload_order {
    RELOAD_NOTHING,
    RELOAD_APPLY, /* the invocation and the owner's plan have changed */
    RELOAD_LEAVE, /* the loop has to end. Only in PHASE_OUTSIDE */
};

void reload_remember_start(struct reload *r); /* before the environment changes */
/* Before the file is read. */
void reload_open(struct reload *r, struct service *service, struct invocation *inv,
                 const struct reload_owner *owner);
/* The start has failed with `e`. False: raftctl has to exit, so that `systemctl start` fails. True:
 * systemd has repeated that start, and raftctl has to run with only `refusal`. */
bool reload_has_failed_before(struct reload *r, const struct ctl_error *e);
void reload_listen(struct reload *r);

mono_ms reload_poll(const struct reload *r,
                    struct pollfd *p); /* fills in RELOAD_FDS; when is due */
enum reload_order reload_turn(struct reload *r, const struct resource_context *c);
/* With the result of the loop, which it returns, unless raftctl starts again. */
int reload_finish(struct reload *r, int code, struct ctl_error *e);

/* The number of keys of this kind that differ. `names` may be NULL. */
uint32_t reload_list_changes(const struct invocation *a, const struct invocation *b,
                             enum option_key kind, struct buf *names);

#endif
