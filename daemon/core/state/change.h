/* change.h - one change of one key, as the history and its remains keep it.
 *
 * Threads: that of the history. Ownership: a change has a reference to each of its items. Only for
 * this directory. */
#ifndef RAFTD_CORE_STATE_CHANGE_H
#define RAFTD_CORE_STATE_CHANGE_H

#include "core/state/kv.h"
#include "core/state/summary.h"

/* In a revision that was rebuilt from the rows, the earlier versions are not known. Then a put has
 * no `before`, and a delete has one with only the key (version 0). */
struct change {
    uint64_t revision;
    struct kv_item *before; /* NULL: the key was created */
    struct kv_item *after;  /* NULL: the key was deleted */
};

const struct kv_item *change_key(const struct change *change); /* an item with its key */
struct kv_item *change_unknown(const uint8_t *key,
                               uint16_t key_size); /* a version; one reference */
void change_summarize(const struct change *change, struct summary *summary);
void change_done(const struct change *change);

#endif
