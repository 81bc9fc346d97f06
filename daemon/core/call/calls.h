/* calls.h - the engine: starts calls, passes their requests to the node, and gives each of them its
 * share of the turn. Pure. Threads: that of the node. */
#ifndef RAFTD_CORE_CALL_CALLS_H
#define RAFTD_CORE_CALL_CALLS_H

#include "core/call/call.h"
#include "core/node/node.h"

/* Each lane gets this much of each half of a turn. A step may process 100,000 keys or a megabyte,
 * so the number of steps alone would not protect the heartbeats. */
enum { SHARE_STEPS = 256, SHARE_MS = 5 };

struct turn_budget { /* a budget of steps and time; all zeros is an unused one */
    uint32_t steps_used;
    uint32_t extra_steps_allowed; /* steps that it may take beyond SHARE_STEPS */
    mono_ms ends_at;
};
/* Charges one step to a share of the turn. Returns false if its steps or its time are used up. */
bool turn_budget_take_step(const struct call_engine *calls, struct turn_budget *share);
/* Returns how many of a front end's lanes may run in this turn. */
enum call_priority_lane frontend_active_lanes(const struct frontend *e);

void calls_init(struct call_engine *calls, const struct calls_config *config);
/* Adds a front end that is a copy of `model`, and returns it. It lives as long as the engine. */
struct frontend *calls_add_frontend(struct call_engine *calls, const struct frontend *model);
/* Prepares a front end for the stop of the process. Its held calls are stopped or cut, and the
 * others finish. */
void calls_begin_shutdown(struct frontend *frontend);
void calls_done(
    struct call_engine *calls); /* Cuts all open calls, and frees the engine's memory. */
/* Returns the error for a request that is still open when raftd stops. `may_change` says that its
 * change may still happen. */
const struct call_error *calls_shutdown_error(bool may_change);
/* Sets whether this member is drained, and wakes the streams of lock candidates. */
void calls_set_member_drained(struct call_engine *calls, bool is_drained);
/* Runs `visit` for each open call. It may end the call. This is meant for rare events. */
void calls_each(struct call_engine *calls, call_step *visit);
/* Replaces the user of each call with the result of `find`. If `find` returns NULL, that user's
 * calls are cut. */
void calls_replace_users(struct call_engine *calls,
                         const struct user *(*find)(const void *arg, const struct user *user),
                         const void *arg);

/* Begins a turn of the engine. Each turn uses the following functions in the order of their
 * declarations, the first three within the node's turn. */
void calls_begin_turn(struct call_engine *calls, mono_ms now);
/* Runs the first step of a call, which may end it. The call is postponed if the node lacks its
 * keys. */
void calls_start_call(struct call *call);
void calls_submit_requests(struct call_engine *calls);
/* Returns true if the token of an answer or a watch belongs to a call. */
bool calls_owns_token(uint64_t token);
/* Returns the call that an answer with this token is for. */
const struct call *calls_find(const struct call_engine *calls, uint64_t token);
/* Delivers the node's answer to its call, and resumes the call. Takes ownership of the answer's
 * `found` and `leases`. */
void calls_deliver_answer(struct call_engine *calls, struct node_answer *answer);
/* Wakes the call that owns a ready watch. Call it with the token of each such watch. */
void calls_wake_for_watch(struct call_engine *calls, uint64_t token);
void calls_run_ready_steps(struct call_engine *calls);
/* Runs the steps of call_set_checkpoint_step(), because the state is being written. After a crash
 * the history begins at that state's revision, so a stream can be sure to resume only if its client
 * knows that revision. */
void calls_on_checkpoint(struct call_engine *calls);
/* Returns when the engine next has work to do, or UINT64_MAX if no time is set. */
mono_ms calls_next_due_time(struct call_engine *calls);

/* These two functions handle a call whose client has left. calls_mark_client_left() may be called
 * from callbacks, and the sink's cut() follows. calls_detach_client() is for after
 * calls_run_ready_steps(), and the sink is not used again. */
void calls_mark_client_left(struct call *call);
void calls_detach_client(struct call *call);

/* The following functions write the sentences for refusals that the node or the state reports only
 * with numbers. */
/* Writes a sentence that explains the error in an answer. The text is never empty. */
void refusal_explain(const struct node_answer *answer, char *text, size_t text_size);
void refusal_no_lease(uint64_t id, char *text, size_t text_size);

#endif
