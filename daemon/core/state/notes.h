/* notes.h - status records: what a lock candidate reports about itself, even while it is outside
 * the queue of its lock.
 *
 * A status record is an internal key (own.h), and ends with the candidate's lease. It may influence
 * which candidate is next, but never whether a candidate holds the lock. Threads: that of the
 * state. Ownership: a record that was found borrows from the state until the state changes. */
#ifndef RAFTD_CORE_STATE_NOTES_H
#define RAFTD_CORE_STATE_NOTES_H

#include "base/instance.h"
#include "core/state/state.h"

enum note_flag {                    /* the numbers are stored, and in the admin protocol */
                 NOTE_AWARE = 1,    /* the client understands `drained` */
                 NOTE_SERVICE = 2,  /* its lock should have a standby */
                 NOTE_STARTS = 4,   /* as a holder, it is starting unless it sends `runs` */
                 CANDIDATE_UNCONFIRMED = 8, /* its check fails while it waits */
                 NOTE_PROVEN = 16,  /* its check has passed while it waited */
                 NOTE_STUCK = 32,   /* it cannot stop its work. A holder then keeps the lock */
                 /* it is outside the queue; raftd sets this flag and the next two */
                 NOTE_OUTSIDE = 64,
                 NOTE_PREFERRED = 128,
                 NOTE_DRAINED = 256,
                 NOTE_STOPPING = 512,  /* as a holder, it stops its work, asked or not */
                 NOTE_PAUSABLE = 1024, /* the client understands `paused` */
                 NOTE_PAUSED =
                     2048, /* the holder has paused, or (set by raftd) a pause keeps it outside */
                 NOTE_CONSULTS = 4096, /* it confirms a choice only after a new test of its host */
                 NOTE_TRIED = 8192,    /* its check has failed while it held the lock */
                 /* a holder whose check has failed keeps the lock as the last resort */
                 NOTE_FAILING = 16384,
                 NOTE_FAILED = 32768,          /* the holder stops because its work has failed */
                 NOTE_CHECK_FAILED = 65536,    /* its check has detected that failure */
                 NOTE_FOLLOWS_LEADER = 131072, /* the lock belongs on the member that leads */
                 /* these flags alone create no record */
                 NOTE_ABILITIES = NOTE_AWARE | NOTE_PAUSABLE,
                 NOTE_OF_CLIENT = 63 | NOTE_STOPPING | NOTE_PAUSABLE | NOTE_PAUSED | NOTE_CONSULTS |
                                  NOTE_TRIED | NOTE_FAILING | NOTE_FAILED | NOTE_CHECK_FAILED |
                                  NOTE_FOLLOWS_LEADER,
};

enum { NOTE_WHY_MAX = 240, NOTE_UNITS_MAX = 1000 }; /* bytes */

struct note {
    uint64_t lease;
    uint32_t flags; /* enum note_flag; 0 if there is no record */
    uint32_t member;
    uint64_t setup;     /* a hash of its addresses and units; 0: it has none */
    uint64_t confirmed; /* with NOTE_CONSULTS, the last choice that it has confirmed; 0: none */
    struct cursor name;
    struct cursor why; /* why it does not or could not work: printable UTF-8 */
    /* `why` may quote a script, so unprivileged users get this text instead. It may be missing. */
    struct cursor public_why;
    struct cursor units; /* the names of its systemd units, separated by blanks: printable UTF-8 */
    struct cursor parts; /* the text that `setup` is a hash of, in the same form; may be empty */
    struct cursor facts; /* its encoded `struct instance_facts`; may be empty */
};

struct note notes_find(const struct state *s, struct cursor name, uint64_t lease);

static inline struct instance_facts notes_facts(const struct note *n)
{
    return instance_decode(n->facts);
}

/* Returns true if the two candidates have the same addresses and units, with the units in the same
 * order. */
bool notes_are_alike(const struct note *a, const struct note *b);

/* Returns the key of a candidate's status record as a span, for a watch. The span borrows from
 * `memory`, which must be empty. */
struct span notes_span(struct cursor name, uint64_t lease, struct buf *memory);

/* Calls `cb` for each status record of the lock `name`, until `cb` returns false. An empty name
 * selects the records of all locks, grouped by lock. */
void notes_each(const struct state *s, struct cursor name,
                bool (*cb)(void *arg, const struct note *n), void *arg);

/* Adds a put of the status record to `txn`, unless the state already has an identical record. The
 * operation borrows from `memory`, which must be empty. */
void notes_put(const struct state *s, const struct note *n, struct buf *memory,
               struct state_txn *txn);

#endif
