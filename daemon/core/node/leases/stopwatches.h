/* stopwatches.h - for how long each key lease has surely not been renewed. A new leader takes that
 * time off the TTL, so a lease ends however often the leader changes.
 *
 * Each node keeps them in memory, and starts and clears them when it applies entries:
 *   a leader's first no-op, with the announcement   starts those that do not run
 *   a grant, or a no-op with the ids of leases      clears those of these leases
 *   a no-op with readings                           advances those that show less
 *   any other no-op, or a snapshot                  clears all
 * A leader answers no renewal while its own stopwatch for that lease runs. So each answered renewal
 * was sent before any stopwatch that still runs was started. The no-ops in a stored log of an
 * earlier release may have no payload.
 *
 * Readings are the leader's times, cut to hold on each clock. They serve nodes that restart or get a snapshot.
 * Their no-op is a STOPWATCH_RENEWED with the top bit set in each word, which no id of a lease has.
 * The first word is the leader's applied index. Pairs of an id and milliseconds follow. */
#ifndef RAFTD_CORE_NODE_LEASES_STOPWATCHES_H
#define RAFTD_CORE_NODE_LEASES_STOPWATCHES_H

#include "core/state/state.h"
#include "core/state/timers.h"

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
    struct timers read;    /* `at` is 4 * `clock` - 5 * a logged reading, and may wrap */
    struct timers heard;   /* `at` is `clock` at the last grant or renewal. Only for the views */
    uint64_t read_last;    /* the id of the last logged reading */
    struct raft_entry *restored; /* the no-ops of the log, until the node starts */
    uint32_t restored_count, restored_capacity;
};

void stopwatches_restore(struct node *n, const struct raft_entry *e); /* each entry of the log */
void stopwatches_resume(struct node *n);             /* then, when the state is restored */
void stopwatches_begin(struct node *n, mono_ms gap); /* a turn begins, so long after the last one */
void stopwatches_on_noop(struct node *n, const struct raft_entry *e); /* when it is applied */
void stopwatches_applied(struct node *n);                             /* after each command */
/* Notes a grant or a renewal for node_lease_idle_ms(), if this node hears of all renewals. */
void stopwatches_hear(struct node *n, uint64_t id);
void stopwatches_clear(struct node *n);
/* NULL: it does not run. The result borrows until the next entry is applied. */
const struct stopwatch_start *stopwatch_of(const struct node *n, const struct state_lease *lease);
/* What it shows when `clock` has this value. */
mono_ms stopwatch_shows(const struct node *n, const struct state_lease *lease, mono_ms clock);
uint64_t stopwatches_first_unread(const struct node *n); /* where the last leader stopped */
/* Appends the payload for some leases from this id on, or nothing if none of their stopwatches runs.
 * Returns the id with which to continue; 0: these were the last. */
uint64_t stopwatches_put_readings(const struct node *n, uint64_t from, struct buf *out);

#endif
