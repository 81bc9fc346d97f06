/* span_index.h - a set of spans that finds those which contain a key.
 *
 * A search takes O(log n + k) if the spans are single keys or prefixes. Only for this directory.
 * Threads: one index, one thread. Ownership: the index borrows the spans. */
#ifndef RAFTD_CORE_STATE_SPAN_INDEX_H
#define RAFTD_CORE_STATE_SPAN_INDEX_H

#include "core/state/span.h"

struct span_list { /* ranges are sorted by key, then by end */
    struct span_row *rows;
    uint32_t count, capacity;
    /* the number of rows at the beginning whose `previous_wider_row` is up to date */
    uint32_t linked_row_count;
};

struct span_index { /* all zeros: empty */
    struct span_list single_keys, ranges;
};

void span_index_done(struct span_index *index);
/* Returns the span in the index that equals `span`, or NULL. */
struct key_span *span_index_find(struct span_index *index, struct key_span span);
/* the index must have no equal span */
void span_index_add(struct span_index *index, struct key_span *span);
void span_index_remove(struct span_index *index, struct key_span *span);

/* Calls cb for each span that contains the key. cb must not change the index. */
typedef void span_cb(void *arg, struct key_span *span);
void span_index_each_containing(struct span_index *index, const uint8_t *key, uint16_t key_size,
                                span_cb *cb, void *arg);

#endif
