/* history.h - the latest changes of keys, for watches and for reads at an earlier revision.
 *
 * It is not replicated, so each node has a different part (saved.h keeps it over a stop). It has all changes
 * from the revision `oldest` on. Changes are numbered in the order in which they happened. Only for
 * this directory.
 *
 * Threads: one history, one thread. Ownership: a change has a reference to each of its items. */
#ifndef RAFTD_CORE_STATE_HISTORY_H
#define RAFTD_CORE_STATE_HISTORY_H

#include "core/state/change.h"
#include "core/state/remains.h"

struct history {
    struct change *ring;
    uint64_t capacity;       /* a power of two, or 0 */
    uint64_t first, end;     /* numbers of the first change, and of the next one to come */
    uint64_t oldest, newest; /* revisions; 0: the state is at level 1 */
    uint64_t compacted;      /* a client has asked to forget the revisions before this one */
    uint64_t bytes;
    struct summary dropped; /* the changes before `oldest` */
    struct summary earlier; /* those before `newest`, for a state that is rebuilt from its rows */
    uint64_t noted;         /* the number of the first change that `earlier` lacks */
    struct remains remains; /* all that leaves the history goes here, until the next selection */
    uint64_t unselected;    /* the bytes that have left since the last one */
};

/* Empties it and frees its memory. It then begins with this revision. */
void history_reset(struct history *h, uint64_t revision);
/* Takes a summary of at least all changes before `oldest`. No change of the history is in it yet. */
void history_set_summary(struct history *h, struct summary summary);
void history_add(struct history *h, const struct change *change); /* takes its references */
void history_drop_before(struct history *h, uint64_t revision);   /* at most the newest one */
/* Drops the oldest revisions until the rest fits, but never the newest one. */
void history_trim(struct history *h, uint64_t bytes_max);
/* Frees up to `count` changes, also those of the newest revision, and returns their number. From the
 * first call on, the history has no revision, and is only good for watch_set_move(). */
uint32_t history_shed(struct history *h, uint32_t count);
const struct change *history_at(const struct history *h, uint64_t number);
/* The number of the first change with this revision or a later one; `end` if there is none. */
uint64_t history_seek(const struct history *h, uint64_t revision);

/* What would remain if the history began at `oldest`, and had this summary. It is within both limits
 * of remains.h: the largest previous values and the largest revisions are left out. */
struct remains history_remains(const struct history *h, const struct summary *summary,
                               uint64_t oldest);

#endif
