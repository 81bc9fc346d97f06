/* status_record.h - status records: what a lock candidate reports about itself, even while it is
 * outside the queue of its lock.
 *
 * A status record is an internal key (internal_keys.h), and ends with the candidate's lease. It may
 * influence which candidate is next, but never whether a candidate holds the lock. Threads: that of
 * the state. Ownership: a record that was found borrows from the state until the state changes. */
#ifndef RAFTD_CORE_STATE_STATUS_RECORD_H
#define RAFTD_CORE_STATE_STATUS_RECORD_H

#include "base/instance.h"
#include "core/state/state.h"

enum status_record_flag { /* the numbers are stored, and in the admin protocol */
                          CANDIDATE_DRAINABLE = 1, /* the client understands `drained` */
                          CANDIDATE_SERVICE = 2,   /* its lock should have a standby */
                          CANDIDATE_STARTS =
                              4, /* as a holder, it is starting unless it sends `runs` */
                          CANDIDATE_UNCONFIRMED = 8, /* its check fails while it waits */
                          CANDIDATE_PROVEN = 16,     /* its check has passed while it waited */
                          CANDIDATE_STUCK =
                              32, /* it cannot stop its work. A holder then keeps the lock */
                          /* it is outside the queue; raftd sets this flag and the next two */
                          CANDIDATE_OUTSIDE = 64,
                          CANDIDATE_PREFERRED = 128,
                          CANDIDATE_DRAINED = 256,
                          CANDIDATE_STOPPING =
                              512, /* as a holder, it stops its work, asked or not */
                          CANDIDATE_PAUSABLE = 1024, /* the client understands `paused` */
                          CANDIDATE_PAUSED =
                              2048, /* the holder has paused, or (set by raftd) a pause keeps it outside */
                          CANDIDATE_RETESTS =
                              4096, /* it confirms a choice only after a new test of its host */
                          CANDIDATE_TRIED = 8192, /* its check has failed while it held the lock */
                          /* a holder whose check has failed keeps the lock as the last resort */
                          CANDIDATE_FAILING = 16384,
                          CANDIDATE_FAILED =
                              32768, /* the holder stops because its work has failed */
                          CANDIDATE_CHECK_FAILED = 65536, /* its check has detected that failure */
                          CANDIDATE_FOLLOWS_LEADER =
                              131072, /* the lock belongs on the member that leads */
                          /* these flags alone create no record */
                          CANDIDATE_ABILITIES = CANDIDATE_DRAINABLE | CANDIDATE_PAUSABLE,
                          CANDIDATE_CLIENT_FLAGS =
                              63 | CANDIDATE_STOPPING | CANDIDATE_PAUSABLE | CANDIDATE_PAUSED |
                              CANDIDATE_RETESTS | CANDIDATE_TRIED | CANDIDATE_FAILING |
                              CANDIDATE_FAILED | CANDIDATE_CHECK_FAILED | CANDIDATE_FOLLOWS_LEADER,
};

enum { STATUS_RECORD_WHY_MAX = 240, STATUS_RECORD_UNITS_MAX = 1000 }; /* bytes */

struct status_record {
    uint64_t lease;
    uint32_t flags; /* enum status_record_flag; 0 if there is no record */
    uint32_t member;
    uint64_t setup_hash; /* a hash of its addresses and units; 0: it has none */
    uint64_t
        confirmed_choice; /* with CANDIDATE_RETESTS, the last choice that it has confirmed; 0: none */
    struct cursor lock_name;
    struct cursor why_not_working; /* why it does not or could not work: printable UTF-8 */
    /* `why_not_working` may quote a script, so unprivileged users get this text instead. It may be
     * missing. */
    struct cursor public_why;
    struct cursor
        unit_names; /* the names of its systemd units, separated by blanks: printable UTF-8 */
    struct cursor
        setup_description; /* the text that `setup_hash` is a hash of, in the same form; may be empty */
    struct cursor instance_facts; /* its encoded `struct instance_facts`; may be empty */
};

struct status_record status_record_find(const struct state *s, struct cursor name, uint64_t lease);

static inline struct instance_facts status_record_facts(const struct status_record *n)
{
    return instance_decode(n->instance_facts);
}

/* Returns true if the two candidates have the same addresses and units, with the units in the same
 * order. */
bool status_record_same_setup(const struct status_record *a, const struct status_record *b);

/* Returns the key of a candidate's status record as a span, for a watch. The span borrows from
 * `memory`, which must be empty. */
struct key_span status_record_key_span(struct cursor name, uint64_t lease, struct buf *memory);

/* Calls `cb` for each status record of the lock `name`, until `cb` returns false. An empty name
 * selects the records of all locks, grouped by lock. */
void status_record_each(const struct state *s, struct cursor name,
                        bool (*cb)(void *arg, const struct status_record *n), void *arg);

/* Adds a put of the status record to `txn`, unless the state already has an identical record. The
 * operation borrows from `memory`, which must be empty. */
void status_record_put(const struct state *s, const struct status_record *n, struct buf *memory,
                       struct state_txn *txn);

#endif
