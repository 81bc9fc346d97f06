/* remains.h - single revisions from before the history: the last one of each part of a summary.
 *
 * etcd's Go client resumes a watch that has had no event at the revision at which it began, and not
 * after it. If that revision changed a watched key, the watch needs it for as long as it is quiet.
 *
 * A revision is here with all its changes in their order, or not at all. But a version may be
 * unknown: `before` as in change.h, and `after` if it has only the key (version 0).
 *
 * Threads: that of the history. Ownership: as in the history. Only for this directory. */
#ifndef RAFTD_CORE_STATE_REMAINS_H
#define RAFTD_CORE_STATE_REMAINS_H

#include "core/state/change.h"

enum {
    REMAINS_BYTES_MAX =
        128 << 10,             /* keys, previous values, and STATE_CHANGE_COST for each change */
    REMAINS_CHANGES_MAX = 128, /* of one revision */
};

struct kept_revisions {
    struct change *changes; /* oldest first */
    uint32_t count, capacity;
};

void remains_done(struct kept_revisions *r);
void remains_drop_from_revision(struct kept_revisions *r,
                                uint64_t revision); /* drops this revision and all later ones */
/* takes over the change's references */
void remains_add_change(struct kept_revisions *r, const struct change *change);
/* Returns the index in `r->changes` of the first change with this revision or a later one, or
 * `r->count` if there is none. */
uint32_t remains_seek_revision(const struct kept_revisions *r, uint64_t revision);

#endif
