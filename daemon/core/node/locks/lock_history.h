/* lock_history.h - the holders of locks, as one node saw them change.
 *
 * The history is shown to people. It also determines the delay of a preferred member, and the time
 * that an address has to arrive. Each held lock has a record, which says since when it is held. At
 * most LOCK_HISTORY_NAMES records also have a log of their changes, and stay when their lock is
 * free. docs/design/holders.md has the reasons for the rules.
 *
 * Times are on the wall clock, but ages do not change when that clock is set. Threads: that of the
 * state. Ownership: all zeros is an empty history. Records are borrowed until the next call that
 * changes the history. */
#ifndef RAFTD_CORE_NODE_LOCKS_LOCK_HISTORY_H
#define RAFTD_CORE_NODE_LOCKS_LOCK_HISTORY_H

#include "base/minmax.h"
#include "core/node/locks/lock_end.h"
#include "core/node/types.h"
#include "core/state/state.h"
#include "core/state/tree.h"

enum {
    LOCK_HISTORY_NAMES = 256,
    LOCK_HISTORY_LATEST = 16,        /* logs reserved for the locks that lost a holder last */
    LOCK_HISTORY_CHANGES = 128,      /* per lock; a further change replaces the oldest one */
    LOCK_HISTORY_VALUE_MAX = 100,    /* bytes; a longer value is cut */
    LOCK_HISTORY_SEARCH_STEP = 1024, /* locks in one call of lock_history_catch_up() */
};
#define LOCK_HISTORY_NO_GAP UINT64_MAX

/* The cause of a change is why the previous holder left (enum lock_end), or one of these. */
enum {
    LOCK_CAUSE_ACQUIRED = LOCK_END_EVICTED + 1, /* the lock was free */
    LOCK_CAUSE_UNSEEN, /* the change was not observed, and happened at `at_ms` or earlier */
    LOCK_CAUSES = LOCK_END_ATTACH_TIMEOUT + 1,
};

static inline bool lock_cause_is_end(unsigned cause)
{
    return cause != LOCK_CAUSE_ACQUIRED && cause != LOCK_CAUSE_UNSEEN;
}

struct lock_change {
    uint64_t at_ms;
    uint64_t fence; /* fencing token of the new holder; 0 if there is none */
    uint64_t
        free_before_ms; /* how long the lock was free before this holder, or LOCK_HISTORY_NO_GAP */
    uint64_t expired_ttl_ms; /* the previous holder's TTL, if it expired and may have run; else 0 */
    raft_term term;          /* term of the log entry */
    /* What the previous holder reported about its failure, or NULL. The log owns it. */
    struct instance_facts *failure;
    /* These four are not stored: */
    uint64_t local_wall_ms; /* `at_ms` by this node's present clock; 0 if not known yet */
    uint64_t revision;      /* revision of the entry, the same on all members; 0 if unknown */
    bool was_service;       /* the previous holder had a lock file */
    bool
        holder_reported_stops; /* the previous holder could distinguish a stop from the end of its work */
    raft_id member;            /* the member of the holder; 0 if unknown */
    raft_id previous_member; /* the member of the previous holder */
    uint8_t cause;
    bool is_evicted; /* the holder was evicted while it waited, so it does not run */
    bool was_killed; /* the previous holder needed SIGKILL in a planned move */
    bool is_value_cut;
    uint8_t value_size;
    uint8_t value[LOCK_HISTORY_VALUE_MAX];
};

/* Returns true if this change is the lease expiry of a client that was first in the queue but never
 * ran. The change before it then has no holder. */
static inline bool lock_change_is_unused_expiry(const struct lock_change *change)
{
    return change->cause == LOCK_END_EXPIRED && !change->expired_ttl_ms;
}

/* Returns true if the holder's lease has expired without a report that its work had run. */
static inline bool lock_change_is_unreported_expiry(const struct lock_change *change)
{
    return change->cause == LOCK_END_EXPIRED && !change->failure;
}

/* Estimates the time, on this node's clock, of a change that this process has not seen. A time far
 * in the future means that the clock has since been set back, so the change counts as old. */
static inline uint64_t lock_change_guess_time(const struct lock_change *change, uint64_t now_ms)
{
    enum { SKEW_MS = 60000 }; /* allowed difference between two members' clocks */

    return change->at_ms > now_ms + SKEW_MS ? 1 : max_u64(min_u64(change->at_ms, now_ms), 1);
}

/* Returns the time since a change. `now_ms` is the wall clock. */
static inline uint64_t lock_change_age_ms(const struct lock_change *change, uint64_t now_ms)
{
    const uint64_t at_ms =
        change->local_wall_ms ? change->local_wall_ms : lock_change_guess_time(change, now_ms);

    return now_ms - min_u64(at_ms, now_ms);
}

struct lock_log {
    struct lock_change *changes; /* the oldest first; at least one */
    uint32_t count, capacity;
    uint64_t first_seen_ms; /* since when the name is known */
    bool is_truncated;      /* older changes were dropped */
    bool may_lack_changes;  /* the lock is free, and may have had holders that were not seen */
    bool is_abandoned;      /* the lock is free, and seems to be that of a service */
    uint64_t holder_count,
        failure_count;           /* counts of new and of failed holders since this process began */
    uint32_t unreported_changes; /* number of newest changes that lock_news.h has not handled */
    mono_ms rate_limit_until;    /* the rate limit of lock_news.h for this lock */
};

struct lock_record {
    RB_ENTRY(lock_record) link;
    struct lock_log *log;   /* may be NULL */
    uint64_t fence, lease;  /* the holder's; 0 if the lock is free */
    uint64_t changed_at_ms; /* time of the last change */
    uint64_t
        change_seen_at_ms;  /* the same by this node's clock; 0 if this process has not seen it */
    uint64_t busy_since_ms; /* when the lock last ceased to be free */
    uint64_t ttl_ms;
    raft_id member;
    uint8_t cause;             /* cause of the last change */
    bool holder_reports_stops; /* the holder distinguishes a stop from the end of its work */
    bool is_service;           /* the holder has a lock file */
    bool had_waiter;           /* a candidate has waited since `busy_since_ms` */
    uint16_t name_size;
    uint8_t name[];
};

RB_HEAD(lock_records, lock_record);

struct lock_search { /* finds locks that were acquired while the history was not following */
    bool is_running;
    size_t next_name_size;
    uint8_t next_name[STATE_SHORT_KEY_MAX]; /* the lowest name not yet visited */
};

struct lock_history {
    struct lock_records records;
    struct lock_record
        *records_with_log[LOCK_HISTORY_NAMES]; /* the records with a log, sorted by name */
    uint32_t log_count;
    uint64_t revision; /* the history has all changes up to this revision */
    bool is_current;   /* it was compared with the state, and has seen each entry since */
    struct lock_search held_lock_search;
    uint64_t clock_offset; /* the wall clock minus the monotonic clock; 0: not known */
    bool has_local_times;  /* each change has its `local_wall_ms` */
    uint64_t edit_count;   /* grows whenever a log changes */
    uint64_t
        unreported_changes; /* changes that lock_news.h cannot report, because no log has them */
    uint64_t cached_min_keep_score,
        score_cache_expiry_ms; /* cached lowest score of a droppable log, and its expiry */
};

void lock_history_done(struct lock_history *h);

/* Shifts the local times in the history if the wall clock was set, so that ages stay correct. Call
 * it in each turn. */
void lock_history_on_clock_step(struct lock_history *h, mono_ms now, uint64_t now_ms);
/* Brings the history up to date with a state whose entries it has not seen, as after a start or a
 * snapshot. Does nothing while the state is older than the history. Call it in each turn, because
 * many locks take several calls. After that it costs nothing. */
void lock_history_catch_up(struct lock_history *h, const struct state *state, uint64_t now_ms);
/* Records the changes of holders that an entry has caused. Call it right after state_apply().
 * `now_ms` is 0 if an earlier process may have applied the entry. */
void lock_history_on_entry(struct lock_history *h, const struct state *state,
                           const struct state_command *command, uint64_t now_ms);

/* Returns the record of the lock with this name, or NULL if there is none. */
const struct lock_record *lock_history_find(const struct lock_history *h, const void *name,
                                            size_t name_size);
/* Returns the record of the lock that `holder` holds, or NULL if the history does not have that key
 * as the holder. */
const struct lock_record *lock_history_find_by_holder(const struct lock_history *h,
                                                      const struct state_kv *holder);
/* Returns the last change of a held lock, reconstructed from its record. If `holder` is NULL, the
 * value is empty and marked as cut. */
struct lock_change lock_history_last_change(const struct lock_record *r,
                                            const struct state_kv *holder);
/* Adds a copy of a record that lock_history_file.h has decoded, and takes ownership of its log.
 * There must be space for the log (asserted). Returns false if the name exists already. */
bool lock_history_restore(struct lock_history *h, const struct lock_record *record,
                          const void *name);

/* Returns how many bytes of a holder's value may be shown to every local user. They end before any
 * password. */
size_t lock_history_shown_value_size(const struct state_kv *kv);

#endif
