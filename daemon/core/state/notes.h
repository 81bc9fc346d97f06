/* notes.h - what a contestant says about itself, also while it is outside the line of its lock.
 *
 * A note is an internal key (own.h), and ends with its lease. It may influence which
 * contestant is next, but never whether one holds the lock. Threads: that of the state. Ownership:
 * a note that was found borrows from the state until that changes. */
#ifndef RAFTD_CORE_STATE_NOTES_H
#define RAFTD_CORE_STATE_NOTES_H

#include "base/instance.h"
#include "core/state/state.h"

enum note_flag {                    /* the numbers are stored, and in the admin protocol */
                 NOTE_AWARE = 1,    /* the client understands `drained` */
                 NOTE_SERVICE = 2,  /* its lock should have a standby */
                 NOTE_STARTS = 4,   /* as a holder, it is starting unless it sends `runs` */
                 NOTE_DOUBTFUL = 8, /* its check fails while it waits */
                 NOTE_PROVEN = 16,  /* its check has passed while it waited */
                 NOTE_STUCK = 32,   /* it cannot stop its work. A holder then keeps the lock */
                 NOTE_OUTSIDE = 64, /* raftd sets this one and the next two */
                 NOTE_PREFERRED = 128,
                 NOTE_DRAINED = 256,
                 NOTE_STOPPING = 512,  /* as a holder, it stops its work, asked or not */
                 NOTE_PAUSABLE = 1024, /* the client understands `paused` */
                 NOTE_PAUSED =
                     2048, /* a holder has paused. Outside, raftd sets it: the pause is why */
                 NOTE_CONSULTS = 4096, /* it confirms a choice only after a new test of its host */
                 NOTE_TRIED = 8192,    /* its check has failed while it held the lock */
                 NOTE_FAILING = 16384, /* a tried holder keeps the lock as the last resort */
                 NOTE_FAILED = 32768,  /* a holder stops because its work has failed, */
                 NOTE_CHECK_FAILED = 65536,    /* and its check has found that */
                 NOTE_FOLLOWS_LEADER = 131072, /* the lock belongs on the member that leads */
                 NOTE_ABILITIES = NOTE_AWARE | NOTE_PAUSABLE, /* these alone make no note */
                 NOTE_OF_CLIENT = 63 | NOTE_STOPPING | NOTE_PAUSABLE | NOTE_PAUSED | NOTE_CONSULTS |
                                  NOTE_TRIED | NOTE_FAILING | NOTE_FAILED | NOTE_CHECK_FAILED |
                                  NOTE_FOLLOWS_LEADER,
};

enum { NOTE_WHY_MAX = 240, NOTE_UNITS_MAX = 1000 }; /* bytes */

struct note {
    uint64_t lease;
    uint32_t flags; /* 0: there is no note */
    uint32_t member;
    uint64_t setup;     /* a hash of its addresses and units; 0: it has none */
    uint64_t confirmed; /* with NOTE_CONSULTS, the last choice that it has confirmed; 0: none */
    struct cursor name;
    struct cursor why; /* it does not work, or could not: printable UTF-8 */
    /* `why` may quote a script, so unprivileged users get this text instead. It may be missing. */
    struct cursor public_why;
    struct cursor units; /* their names, with blanks between: printable UTF-8 */
    struct cursor parts; /* what `setup` is a hash of, in the same form. It may be missing */
    struct cursor facts; /* of its instance, encoded. They may be missing */
};

struct note notes_find(const struct state *s, struct cursor name, uint64_t lease);

static inline struct instance_facts notes_facts(const struct note *n)
{
    return instance_decode(n->facts);
}

/* Do they have the same addresses and units, and the units in the same order? */
bool notes_are_alike(const struct note *a, const struct note *b);

/* The key of that note, for a watch. It borrows from `memory`, which is empty. */
struct span notes_span(struct cursor name, uint64_t lease, struct buf *memory);

/* Those of one lock, or with an empty name those of all locks, one lock after the other. It ends
 * when `cb` returns false. */
void notes_each(const struct state *s, struct cursor name,
                bool (*cb)(void *arg, const struct note *n), void *arg);

/* Adds the put of the note, unless the state has it already. It borrows from `memory`, which is
 * empty. */
void notes_put(const struct state *s, const struct note *n, struct buf *memory,
               struct state_txn *txn);

#endif
