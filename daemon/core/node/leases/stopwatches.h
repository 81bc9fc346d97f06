/* stopwatches.h - a lease's *stopwatch* shows for how long the lease has certainly not been
 * renewed. A new leader takes that time off the TTL, so a lease ends however often the leader
 * changes.
 *
 * Each node keeps the stopwatches in memory, and updates them when it applies entries:
 * - A leader's first no-op, with the announcement, starts those that do not run.
 * - A grant, or a no-op with the ids of leases, clears the stopwatches of these leases.
 * - A no-op with readings advances those that show less.
 * - Any other no-op, or a snapshot, clears all.
 *
 * A leader answers no renewal while its own stopwatch for that lease runs. So each answered renewal
 * was sent before any stopwatch that still runs was started. The no-ops in a stored log of an
 * earlier release may have no payload.
 *
 * Readings are the leader's times, reduced so that they hold on every clock. They serve nodes that
 * restart or get a snapshot. Their no-op is a STOPWATCH_RENEWED with the top bit set in each word,
 * which no lease id has. The first word is the leader's applied index. Pairs of an id and
 * milliseconds follow. */
#ifndef RAFTD_CORE_NODE_LEASES_STOPWATCHES_H
#define RAFTD_CORE_NODE_LEASES_STOPWATCHES_H

#include "core/state/state.h"
#include "core/state/timers.h"

struct node;

enum stopwatch_noop_kind { /* the first byte of a no-op's payload; it is stored */
                           STOPWATCH_START = 1,
                           STOPWATCH_RENEWED = 2, /* the ids follow, each as u64 */
                           STOPWATCH_GIVEN_UP = 3,
};

struct stopwatch_start {
    raft_index index;       /* of the announcement */
    mono_ms clock_at_start; /* on `clock` */
};

/* A lease's stopwatch began with the first announcement after its grant and its last logged
 * renewal. It is looked up on demand, so an announcement needs no work for each lease. */
struct stopwatches {
    mono_ms time_with_leader_ms;    /* runs only while this node knows a leader */
    struct stopwatch_start *starts; /* by ascending index */
    uint32_t count, capacity;
    struct timers renewal_indexes; /* `clock_at_start` is the index of the last logged renewal */
    struct timers
        logged_idle_times; /* `clock_at_start` is 4 * `clock` - 5 * a logged reading, and may wrap */
    struct timers
        last_renewal_times; /* `clock_at_start` is `clock` at the last grant or renewal. Only for the views */
    uint64_t last_logged_lease_id;     /* the id of the last logged reading */
    struct raft_entry *restored_noops; /* the no-ops of the log, until the node starts */
    uint32_t restored_count, restored_capacity;
};

/* Keeps a stored no-op for stopwatches_replay_noops(). Call it for each entry of the restored
 * log. */
void stopwatches_keep_stored_noop(struct node *n, const struct raft_entry *e);
/* Replays the restored no-ops, once the state is restored. */
void stopwatches_replay_noops(struct node *n);
/* Advances the stopwatches' clock. Called when a turn begins, `gap` ms after the last one. */
void stopwatches_advance_clock(struct node *n, mono_ms gap);
/* Starts, advances or clears stopwatches, as the applied no-op `e` says. */
void stopwatches_on_noop(struct node *n, const struct raft_entry *e);
/* Clears the stopwatches of the leases that the last applied command has changed. */
void stopwatches_on_entry_applied(struct node *n);
/* Records a grant or a renewal for node_lease_idle_ms(), if this node hears of all renewals. */
void stopwatches_record_renewal(struct node *n, uint64_t id);
void stopwatches_clear(struct node *n);
/* Returns the start of the lease's stopwatch, or NULL if it is not running. The result is valid
 * until the next entry is applied. */
const struct stopwatch_start *stopwatch_find_running(const struct node *n,
                                                     const struct state_lease *lease);
/* Returns the idle time that the lease's stopwatch shows when the stopwatches' clock is at
 * `clock`. */
mono_ms stopwatch_idle_ms(const struct node *n, const struct state_lease *lease, mono_ms clock);
/* Returns the lease id at which a new leader continues the readings of the last leader, or 0 to
 * begin with the first. */
uint64_t stopwatches_next_id_to_log(const struct node *n);
/* Appends a no-op payload with the readings of some leases from the id `from` on, or nothing if
 * none of their stopwatches runs. Returns the id with which to continue, or 0 after the last
 * lease. */
uint64_t stopwatches_encode_readings(const struct node *n, uint64_t from, struct buf *out);

#endif
