/* history.h - the latest changes of keys, for watches and for reads at an earlier revision.
 *
 * The history is not replicated, so each node has a different part of it (saved_history.h keeps it
 * across a restart). It has all changes from the revision `oldest` on. Changes are numbered in the
 * order in which they happened. Only for this directory.
 *
 * Threads: one history, one thread. Ownership: a change has a reference to each of its items. */
#ifndef RAFTD_CORE_STATE_HISTORY_H
#define RAFTD_CORE_STATE_HISTORY_H

#include "core/state/change.h"
#include "core/state/remains.h"

struct history {
    struct change *ring;
    uint64_t capacity; /* a power of two, or 0 */
    uint64_t first_change,
        end_change; /* numbers of the first change, and of the next one to come */
    uint64_t oldest_revision, newest_revision; /* revisions; 0 while the state is at level 1 */
    uint64_t compacted_revision; /* a client has asked to forget the revisions before this one */
    uint64_t bytes;
    struct change_summary dropped_key_ranges; /* summary of the changes before `oldest` */
    /* summary of those before `newest_revision`, for a state that is rebuilt from its rows */
    struct change_summary earlier_key_ranges;
    uint64_t
        first_unsummarized; /* the number of the first change that `earlier_key_ranges` lacks */
    struct kept_revisions
        kept_old_revisions; /* collects dropped changes, until history_select_remains() thins them out */
    uint64_t bytes_since_pruning; /* bytes dropped since the remains were last thinned out */
};

/* Empties the history and frees its memory. The history then begins with this revision. */
void history_reset(struct history *h, uint64_t revision);
/* Replaces the history's summaries with `summary`, and takes ownership of it. The summary has to
 * cover at least all changes before `oldest`; the changes in the history are added to it later. */
void history_set_summary(struct history *h, struct change_summary summary);
/* takes over the change's references */
void history_add(struct history *h, const struct change *change);
void history_drop_before(struct history *h,
                         uint64_t revision); /* `revision` is at most `newest_revision` */
/* Drops the oldest revisions until the history fits into `bytes_max`, but never drops the newest
 * revision. */
void history_trim(struct history *h, uint64_t bytes_max);
/* Frees up to `count` changes, including those of the newest revision, and returns how many it has
 * freed. After the first call, the history has no valid revision, and can only be used for
 * watch_set_move_to_state(). */
uint32_t history_free_some(struct history *h, uint32_t count);
const struct change *history_change_at(const struct history *h, uint64_t number);
/* Returns the number of the first change with this revision or a later one, or `h->end_change` if
 * there is none. */
uint64_t history_seek_revision(const struct history *h, uint64_t revision);

/* Returns a summary that covers all known changes before `revision`, including those that are still
 * in the history. The caller frees the result. */
struct change_summary history_summarize_before(const struct history *h, uint64_t revision);
/* Returns the revisions before `oldest` that should be kept for idle watches (see remains.h), given
 * this summary of the changes before `oldest`. The largest previous values and revisions are left
 * out to meet the limits of remains.h. The caller frees the result. */
struct kept_revisions history_select_remains(const struct history *h,
                                             const struct change_summary *summary, uint64_t oldest);

#endif
