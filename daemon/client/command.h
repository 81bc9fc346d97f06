/* command.h - what raftctl knows about a command, and how a command is found in a table.
 *
 * A plain command is one request and one answer: `fill_request` makes the request, `render_answer`
 * prints the answer for people. The other commands have a function `run` that does everything. A
 * table ends with a row without a name. main() gives the table to the parser and to `struct ctl`,
 * so that commands that use other commands find them there. Threads: any. */
#ifndef RAFTD_CLIENT_COMMAND_H
#define RAFTD_CLIENT_COMMAND_H

#include <jansson.h>
#include <stdint.h>

#include "base/buf.h"
#include "client/ctl.h"
#include "client/error.h"
#include "client/options.h"
#include "core/wire/admin.h"

/* Copies the command's arguments and options into the request. The caller sets the request's id and
 * timeout, and its command if that is still empty. Returns 0, or a negative code with `e` filled
 * in. */
typedef int fill_fn(const struct invocation *inv, struct admin_request *req, struct ctl_error *e);

/* The answer to a command, with the command line that asked for it. */
struct command_result {
    const struct ctl *ctl;
    const struct invocation *inv;
    const json_t *answer;
};

/* Appends the answer as human-readable text. It cannot fail: fields that an older or newer raftd
 * does not send are left out. */
typedef void render_fn(const struct command_result *r, struct buf *out);

/* Sends as many requests as the command needs, and appends one JSON answer. Returns 0, or a
 * negative code with `e` filled in. */
typedef int call_fn(struct ctl *ctl, const struct invocation *inv, struct buf *answer,
                    struct ctl_error *e);

/* Runs the whole command, including its output. Returns the exit status, or a negative code with
 * `e` filled in. */
typedef int run_fn(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e);

enum command_permission { /* which users raftd allows; only for help and errors, because raftd decides */
                          NEEDS_NOTHING,
                          NEEDS_OPERATOR,
};

struct help_term { /* a row of a list in help, such as an exit status */
    const char *word, *meaning;
};

struct command {
    const char *name;
    const char *help_heading; /* in help, above this command and the next ones that have none */
    char args_usage[32];      /* as shown in help; see command_arg_limits() */
    bool takes_lock_name;     /* its argument NAME is that of a lock */
    enum option_id options[OPT_COUNT];  /* those besides the global ones, up to OPT_END */
    enum option_id required_options[3]; /* those that must be given, up to OPT_END */
    enum command_permission permission;
    const char
        *unprivileged_alternative; /* what a user without that permission can try; NULL: nothing */
    /* For a command that changes something: the advice to print if no answer came, so that the
     * outcome is unknown. NULL for a read-only command. */
    const char *advice_if_unanswered;
    bool is_audited;       /* each use leaves an audit record, with the user, on all members */
    bool reports_progress; /* replies before the last one report progress */
    bool
        runs_until_signal; /* a signal is its normal end: SIGHUP, SIGINT and SIGTERM stay blocked */
    bool is_barred_from_batch; /* not allowed as a line of `batch`, like all commands with `run` */
    int usage_exit_status;     /* exit status for a bad command line; 0: the usual 2 */
    const char *help;          /* one line */
    const char *details;
    const struct help_term
        *help_terms;       /* a list that continues `details`, up to a row of NULLs; NULL: none */
    const char *examples;  /* whole lines */
    fill_fn *fill_request; /* NULL if the request has no arguments */
    render_fn *render_answer;
    call_fn *fetch_answer;      /* NULL if the command sends a single request */
    call_fn *fetch_with_prefix; /* replaces `fetch_answer` with --prefix */
    /* Returns the exit status, or a negative code, for a well-formed answer. If this is NULL, the
     * exit status is 0. */
    int (*exit_status_of_answer)(const json_t *answer, struct ctl_error *e);
    /* Adds notes on stderr after the answer was printed. Not called in a batch. May be NULL. */
    void (*print_notes)(struct ctl *ctl, const struct invocation *inv, const json_t *answer);
    run_fn *run;            /* NULL for a plain command */
    run_fn *run_with_watch; /* replaces `run` with --watch */
    run_fn *run_dry;        /* replaces `run`, or a plain command, with --dry-run */
};

struct command_arg_limits {
    uint32_t min, max;
    /* Points to "-- CMD..." in `args_usage`, or is NULL if there is none. The last argument and all
     * words after it are then another program's command line. */
    const char *program_usage;
};
/* Returns the minimum and maximum number of arguments of a command. Each word of
 * `command->args_usage` is an argument, and a word in brackets is optional. */
struct command_arg_limits command_arg_limits(const struct command *command);

/* NULL if not found */
const struct command *command_find(const struct command *table, const char *name);
/* global options do not count */
bool command_takes_option(const struct command *command, enum option_id option);
bool command_requires_option(const struct command *command, enum option_id option);
/* Returns the command that the user probably meant by the unknown `name`, or NULL. `next` is the
 * following word of the command line, or NULL. */
const char *command_suggest_similar(const struct command *table, const char *name,
                                    const char *next);

#endif
