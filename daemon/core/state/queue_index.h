/* queue_index.h - the index of lock queues: for each lock name, the keys NAME/LEASE of its
 * candidates in the order of their creation. It is derived from the keys, so it is neither stored
 * nor part of the digest. Other keys take no memory in it. Only for this directory.
 *
 * Threads: one set, one thread. Ownership: the set borrows the items of a map (kv.h). */
#ifndef RAFTD_CORE_STATE_QUEUE_INDEX_H
#define RAFTD_CORE_STATE_QUEUE_INDEX_H

#include "core/state/state.h"
#include "core/state/tree.h"

struct kv_item;

RB_HEAD(queue_tree, indexed_queue);

struct queue_index { /* all zeros: empty */
    struct queue_tree tree;
    uint64_t count;
};

struct queue_index_head { /* all zeros if there is no such queue */
    const struct kv_item *first_candidate;
    uint64_t length;
};

/* state_candidate_prefix_size() of the item; 0 for NULL */
uint16_t candidate_prefix_size(const struct kv_item *item);

void queue_index_done(struct queue_index *set);
/* These two functions add a key to its lock's queue, or remove it. They ignore NULL, and a key that
 * is not a lock candidate's. */
void queue_index_add(struct queue_index *set, const struct kv_item *item);
void queue_index_remove(struct queue_index *set, const struct kv_item *item);

/* Returns the first candidate and the length of the queue with this name or, if there is none, with
 * the next higher name. */
struct queue_index_head queue_index_lower_bound(const struct queue_index *set, const void *name,
                                                size_t name_size);
/* Returns the candidate directly before (`is_ahead`) or after `item` in its queue, or NULL if there
 * is none. `item` has to be in the set. */
const struct kv_item *queue_index_neighbour(const struct queue_index *set,
                                            const struct kv_item *item, bool is_ahead);

#endif
