/* change.h - one change of one key, as the history (history.h) and its remains (remains.h) store
 * it.
 *
 * Threads: that of the history. Ownership: a change has a reference to each of its items. Only for
 * this directory. */
#ifndef RAFTD_CORE_STATE_CHANGE_H
#define RAFTD_CORE_STATE_CHANGE_H

#include "core/state/kv.h"
#include "core/state/summary.h"

/* One put or delete of a key. In a revision that was rebuilt from the rows, the earlier versions
 * are not known: a put then has no `before`, and the `before` of a delete has only the key (version
 * 0). */
struct change {
    uint64_t revision;
    struct kv_item *before; /* NULL: the key was created */
    struct kv_item *after;  /* NULL: the key was deleted */
};

/* returns an item that has the changed key */
const struct kv_item *change_key_item(const struct change *change);
struct kv_item *
change_new_key_only_item(const uint8_t *key,
                         uint16_t key_size); /* returns a key-only item; one reference */
void change_summarize(const struct change *change, struct change_summary *summary);
void change_done(const struct change *change);

#endif
