/* lock_scan.h - collects the state of the locks and their hosts, from the lock history and the
 * candidates' status records (core/state/status_record.h).
 *
 * Threads: that of the state. Ownership: results borrow from the node until its state changes. */
#ifndef RAFTD_CORE_SCAN_LOCK_SCAN_H
#define RAFTD_CORE_SCAN_LOCK_SCAN_H

#include "core/node/locks/lock_history.h"
#include "core/node/node.h"
#include "core/state/status_record.h"

enum {
    LOCK_HOSTS_MAX = 32,          /* status records and waiting candidates that are read per lock */
    LOCK_UNREADY_MAX = 8,         /* per lock */
    LOCK_SCAN_RECORDS_MAX = 4000, /* status records searched for locks without a log */
    LOCK_SCAN_MAX = 2 * LOCK_HISTORY_NAMES,
};

struct lock_unready_host {
    const char *state; /* a word for programs */
    uint32_t member;
    uint32_t queue_position;       /* position in the queue: 1 is next, 0 is outside */
    struct cursor why, public_why; /* as in struct status_record */
};

struct lock_mismatched_waiter { /* a candidate with other addresses or units than the holder */
    uint64_t lease;
    uint32_t member, queue_position;
};

struct lock_hosts {
    struct state_lock_queue queue;
    bool is_service, has_host_outside_queue;
    bool has_stuck_former_holder; /* a host outside the queue cannot stop its work */
    bool lacks_standby;           /* only set for a service that is held and not paused */
    uint32_t standby_count;       /* number of waiting candidates that could take over */
    uint32_t preferred_member;    /* member of a standby that will ask for the lock; 0 if none */
    uint32_t scan_cost;           /* the amount of work that the reading took */
    struct cursor
        systemd_units; /* the holder's units, or else those of the first host that names any */
    struct lock_standby {
        uint64_t lease;
        uint32_t member;
    } able_standbys[LOCK_HOSTS_MAX]; /* the standbys */
    uint32_t unready_count;
    struct lock_unready_host unready_hosts[LOCK_UNREADY_MAX];
    /* a host that is out for another reason than a failed run, or zeros */
    struct lock_unready_host unfit_host;
    uint32_t mismatched_count;
    struct lock_mismatched_waiter mismatched_waiters[LOCK_UNREADY_MAX];
};

void lock_hosts_read(const struct node *node, mono_ms now, struct cursor name,
                     struct lock_hosts *out);

struct lock_facts {
    struct cursor name;
    const struct lock_record *record; /* NULL if the lock has no log */
    uint64_t waiter_count, past_holder_count, failure_count;
    bool is_held, is_abandoned, is_flapping, is_stuck, is_paused, lacks_standby;
    bool has_stuck_former_holder; /* as in struct lock_hosts */
    bool is_down; /* as in struct lock_candidate_state, or the outage of its service is critical */
    bool is_starting;       /* as in struct lock_candidate_state, but not in a pause */
    bool is_moving;         /* its holder is evicted, stopping or starting */
    bool are_all_hosts_out; /* it is free, and a host waits outside the queue */
};

/* Locks that are or recently were held, have status records or are paused, sorted by name. */
struct lock_scan {
    uint32_t count, scan_cost;
    uint64_t abandoned_count, flapping_count, stuck_count, stuck_former_holder_count, paused_count,
        no_standby_count;
    struct lock_facts locks[LOCK_SCAN_MAX];
};

/* Collects the facts of all locks that the views show. `now_ms` is the wall clock. */
void lock_scan_all(const struct node *node, mono_ms now, uint64_t now_ms, struct lock_scan *out);
/* Adds the locks in `listed` that lock_scan_all() has left out. The result borrows their
 * names. */
void lock_scan_add_configured(const struct node *node, mono_ms now, uint64_t now_ms,
                              const struct application_list *listed, struct lock_scan *scan);
/* Returns the facts of one lock, even if lock_scan_all() would leave it out. The result borrows
 * `name`. */
struct lock_facts lock_scan_one(const struct node *node, mono_ms now, uint64_t now_ms,
                                struct cursor name);

#endif
