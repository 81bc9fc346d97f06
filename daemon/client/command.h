/* command.h - what raftctl knows about a command, and how a command is found in a table.
 *
 * A plain command is one request and one answer: `fill` makes the request, `render` prints the
 * answer for people. The other commands have a function `run` that does everything. A table ends
 * with a row without a name. main() gives the table to the parser and to `struct ctl`, so that
 * commands that use other commands find them there. Threads: any. */
#ifndef RAFTD_CLIENT_COMMAND_H
#define RAFTD_CLIENT_COMMAND_H

#include <jansson.h>
#include <stdint.h>

#include "base/buf.h"
#include "client/ctl.h"
#include "client/error.h"
#include "client/options.h"
#include "core/wire/admin.h"

/* Put arguments and options into the request. The caller sets its id and timeout, and its command
 * if that is still empty. 0, or a negative code and the error. */
typedef int fill_fn(const struct invocation *inv, struct admin_request *req, struct ctl_error *e);

/* The answer to a command, with the command line that asked for it. */
struct result {
    const struct ctl *ctl;
    const struct invocation *inv;
    const json_t *answer;
};

/* Append the answer as text for people. It cannot fail: fields that an older or newer raftd does
 * not send are left out. */
typedef void render_fn(const struct result *r, struct buf *out);

/* Send many requests, and append one answer. 0, or a negative code and the error. */
typedef int call_fn(struct ctl *ctl, const struct invocation *inv, struct buf *answer,
                    struct ctl_error *e);

/* Run the whole command. Exit status, or a negative code and the error. */
typedef int run_fn(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e);

enum command_needs { /* which users raftd allows; only for help and errors, because raftd decides */
                     NEEDS_NOTHING,
                     NEEDS_OPERATOR,
};

struct term { /* a row of a list in help, such as an exit status */
    const char *word, *meaning;
};

struct command {
    const char *name;
    const char *heading; /* in help, above this command and the next ones that have none */
    char args[32];       /* as shown in help; see command_args() */
    bool names_lock;     /* its argument NAME is that of a lock */
    enum option_id options[OPT_COUNT]; /* of its own, up to OPT_END */
    enum option_id required[3];        /* those that must be given, up to OPT_END */
    enum command_needs needs;
    const char *instead; /* what a user without that permission can try; NULL: nothing */
    /* For a command that changes something: what to do if no answer came, so that the outcome is
     * unknown. NULL: the command only asks. */
    const char *unanswered;
    bool is_order;    /* the history of all members has it, with its user */
    bool progress;    /* replies before the last one report progress */
    bool awaits_stop; /* a signal is its normal end: SIGHUP, SIGINT and SIGTERM stay blocked */
    bool no_batch;    /* not allowed as a line of `batch`, like all commands with `run` */
    int usage_status; /* exit status for a bad command line; 0: the usual 2 */
    const char *help; /* one line */
    const char *details;
    const struct term
        *terms;           /* a list that continues `details`, up to a row of NULLs; NULL: none */
    const char *examples; /* whole lines */
    fill_fn *fill;        /* NULL: the request has no arguments */
    render_fn *render;
    call_fn *call;        /* NULL: it is one request */
    call_fn *call_prefix; /* instead, with --prefix */
    /* Exit status or error for a well-formed answer; NULL: 0. */
    int (*judge)(const json_t *answer, struct ctl_error *e);
    /* Adds notes on stderr after the answer was printed. Not called in a batch. May be NULL. */
    void (*advise)(struct ctl *ctl, const struct invocation *inv, const json_t *answer);
    run_fn *run;       /* NULL: a plain command */
    run_fn *run_watch; /* instead, with --watch */
    run_fn *run_dry;   /* instead of a plain command, with --dry-run */
};

struct command_args {
    uint32_t min, max;
    /* Where `args` has "-- CMD...": the last argument and all that follow are another program's
     * command line. NULL: it has not. */
    const char *rest;
};
/* Each word of `args` is an argument, and one in brackets is optional. */
struct command_args command_args(const struct command *command);

const struct command *command_find(const struct command *table, const char *name); /* NULL: none */
bool command_takes(const struct command *command, enum option_id option);          /* of its own */
bool command_requires(const struct command *command, enum option_id option);
/* The command that was probably meant by an unknown name, or NULL. `next`: the word after it, or
 * NULL. */
const char *command_nearest(const struct command *table, const char *name, const char *next);

#endif
