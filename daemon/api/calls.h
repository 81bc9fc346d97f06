/* calls.h - starts calls, and gives each of them its share of the turn. For this directory only. */
#ifndef RAFTD_API_CALLS_H
#define RAFTD_API_CALLS_H

#include "api/call.h"

/* Each lane gets this much of each half of a turn. A step may take 100,000 keys or a megabyte, so
 * the number of steps alone would not protect the heartbeats. */
enum { SHARE_STEPS = 256, SHARE_MS = 5 };

struct share { /* all zeros: unused */
    uint32_t steps;
    mono_ms until;
};
bool share_take(struct share *share);             /* false: it is used up */
enum lane calls_lanes(const struct calls *calls); /* how many of them get a share of this turn */

void calls_init(struct calls *calls, struct node *node, const struct api_config *config);
void calls_done(struct calls *calls); /* cuts all calls */
void calls_set_users(struct calls *calls, struct users *users);
/* The user with these credentials, which may be NULL. */
enum api_failure calls_identify(const struct calls *calls, const struct method *method,
                                const char *credentials, const struct user **out);
void calls_start(struct call *call);

/* The turn, in this order. The first two are within that of the node. */
void calls_begin(struct calls *calls, mono_ms now);
void calls_ask(struct calls *calls);
void calls_answer(struct calls *calls, struct node_answer *answer);
void calls_wake(struct calls *calls, uint64_t token);
void calls_run(struct calls *calls);
void calls_checkpointing(struct calls *calls);
mono_ms calls_due(struct calls *calls);

#endif
