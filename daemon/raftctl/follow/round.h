/* round.h - a round runs all hooks of --hook once for one state, one after the other. Hooks that
 * failed run again later.
 *
 * No function blocks. Problems of a hook are reported on stderr. Threads: one. */
#ifndef RAFTD_RAFTCTL_FOLLOW_ROUND_H
#define RAFTD_RAFTCTL_FOLLOW_ROUND_H

#include <jansson.h>
#include <stdint.h>

#include "client/error.h"
#include "raftctl/follow/hook.h"
#include "raftctl/follow/hook_list.h"

struct hook_round {
    const char *hooks_path;      /* --hook, borrowed */
    uint64_t hook_timeout_ms;    /* of each hook; 0: none */
    bool prints_json;            /* print a line on stdout for each hook that has ended */
    json_t *last_reported_state; /* the state that the hooks got last; NULL if none yet */
    const char *event_name;
    bool is_in_progress;           /* hooks run, or are about to */
    bool is_stopping;              /* no further hook is started */
    struct hook_list hooks_to_run; /* of this round; list.paths[at] runs, or is the next */
    uint32_t current_hook_index;
    struct runner hook_runner;
    struct hook_list failed_hooks; /* those of the list that failed */
    bool hook_scan_failed;         /* the list could not be made */
    uint64_t retry_at;             /* when the failed hooks run again; UINT64_MAX: never */
    uint64_t retry_delay_ms;       /* the current delay before that retry */
};

/* Initializes an idle round for the hooks at `path`. The caller sets `hook_timeout_ms` and
 * `prints_json` afterwards. */
void round_init(struct hook_round *r, const char *path);
void round_done(struct hook_round *r); /* only when no hook runs */

/* Starts a round of the hooks for a new state, and takes a reference to `state`. The previous round
 * must have ended. */
void round_begin(struct hook_round *r, json_t *state);

/* Starts, finishes and retries hooks as they become due. Returns 0, or a negative code if standard
 * output cannot be written. */
int round_step(struct hook_round *r, struct ctl_error *e);

/* Stops the round: no further hook is started, and the running one gets at most `ms` more. */
void round_stop(struct hook_round *r, uint64_t ms);

/* Returns the time at which round_step() has to be called next. It also has to be called when a
 * child ends. */
uint64_t round_next_step_at(const struct hook_round *r);

#endif
