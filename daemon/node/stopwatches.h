/* stopwatches.h - for how long each key lease has surely not been renewed. A new leader takes that
 * time off the TTL, so a lease ends however often the leader changes.
 *
 * Each node keeps them in memory, and starts and clears them when it applies entries:
 *   a leader's first no-op, with the announcement   starts those that do not run
 *   a grant, or a no-op with the ids of leases      clears those of these leases
 *   any other no-op, or a snapshot                  clears all
 * A leader answers no renewal while its own stopwatch for that lease runs. So each answered renewal
 * was sent before any stopwatch that still runs was started. Earlier versions skip a no-op's payload,
 * and their own no-ops have none. */
#ifndef RAFTD_NODE_STOPWATCHES_H
#define RAFTD_NODE_STOPWATCHES_H

#include "node/timers.h"
#include "state/state.h"

struct node;

enum stopwatch_note { /* the first byte of a no-op's payload; it is stored */
                      STOPWATCH_START = 1,
                      STOPWATCH_RENEWED = 2, /* the ids follow, each as u64 */
                      STOPWATCH_GIVEN_UP = 3,
};

struct stopwatch_start {
    raft_index index; /* of the announcement */
    mono_ms at;       /* on `clock` */
};

/* The stopwatch of a lease began with the first announcement after its grant and its last logged
 * renewal. So an announcement takes no time for each lease. */
struct stopwatches {
    mono_ms clock;                  /* runs only while this node knows a leader */
    struct stopwatch_start *starts; /* by ascending index */
    uint32_t count, capacity;
    struct timers renewed; /* `at` is the index of the last logged renewal */
};

void stopwatches_begin(struct node *n, mono_ms gap); /* a turn begins, so long after the last one */
void stopwatches_on_noop(struct node *n, const struct raft_entry *e); /* when it is applied */
void stopwatches_applied(struct node *n);                             /* after each command */
void stopwatches_clear(struct node *n);
/* NULL: it does not run. The result borrows until the next entry is applied. */
const struct stopwatch_start *stopwatch_of(const struct node *n, const struct state_lease *lease);

#endif
