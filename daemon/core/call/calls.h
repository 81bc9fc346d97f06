/* calls.h - the engine: starts calls, passes their requests to the node, and gives each of them its
 * share of the turn. Pure. Threads: that of the node. */
#ifndef RAFTD_CORE_CALL_CALLS_H
#define RAFTD_CORE_CALL_CALLS_H

#include "core/call/call.h"
#include "core/node/node.h"

/* Each lane gets this much of each half of a turn. A step may take 100,000 keys or a megabyte, so
 * the number of steps alone would not protect the heartbeats. */
enum { SHARE_STEPS = 256, SHARE_MS = 5 };

struct share { /* all zeros: unused */
    uint32_t steps;
    uint32_t more_steps; /* that it may take beyond SHARE_STEPS */
    mono_ms until;
};
bool share_take(const struct calls *calls, struct share *share); /* false: it is used up */
enum lane entrance_lanes(const struct entrance *e); /* how many of them get a share of this turn */

void calls_init(struct calls *calls, const struct calls_config *config);
/* A copy of `model`, which lives as long as the engine. */
struct entrance *calls_add_entrance(struct calls *calls, const struct entrance *model);
/* The process stops soon: held calls of this entrance are stopped or cut, the others finish. */
void calls_drain(struct entrance *entrance);
void calls_done(struct calls *calls);                         /* cuts all calls */
const struct call_error *calls_stop_error(bool may_change);   /* for a request that is still open */
void calls_set_drained(struct calls *calls, bool is_drained); /* wakes the streams of contestants */
void calls_each(struct calls *calls, call_step *visit); /* for rare events. It may end the call */
/* `find` returns the user that replaces this one. If that is NULL, the user's calls are cut. */
void calls_replace_users(struct calls *calls,
                         const struct user *(*find)(const void *arg, const struct user *user),
                         const void *arg);

/* The turn, in this order. The first three are within that of the node. */
void calls_begin(struct calls *calls, mono_ms now);
void calls_start(struct call *call); /* runs its first step, which may end it, or postpones it */
void calls_ask(struct calls *calls);
bool calls_own(uint64_t token); /* of an answer or a watch */
const struct call *calls_find(const struct calls *calls, uint64_t token); /* of an answer */
void calls_answer(struct calls *calls, struct node_answer *answer); /* takes `found` and `leases` */
void calls_wake(struct calls *calls, uint64_t token);               /* for each ready watch */
void calls_run(struct calls *calls);
/* The state is being written. After a crash the history begins with its revision, so a stream
 * resumes for certain only if its client knows that one. */
void calls_checkpoint(struct calls *calls);
mono_ms calls_due(struct calls *calls); /* UINT64_MAX: no time is set */

/* The client has left. The first one may be called from callbacks, and the sink's cut() follows.
 * The second one is for after calls_run(), and the sink is not used again. */
void calls_abandon(struct call *call);
void calls_drop(struct call *call);

/* The sentences for refusals that the node or the state reports only with numbers. */
void refusal_explain(const struct node_answer *answer, char *text, size_t text_size); /* never "" */
void refusal_no_lease(uint64_t id, char *text, size_t text_size);

#endif
