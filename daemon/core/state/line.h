/* line.h - the index of contestants: for each name, its keys NAME/LEASE in the order of their
 * creation. It is derived from the keys, so it is neither stored nor part of the digest. Other keys
 * take no memory in it. Only for this directory.
 *
 * Threads: one set, one thread. Ownership: the set borrows the items of a map (kv.h). */
#ifndef RAFTD_CORE_STATE_LINE_H
#define RAFTD_CORE_STATE_LINE_H

#include "core/state/state.h"
#include "core/state/tree.h"

struct kv_item;

RB_HEAD(line_tree, line);

struct line_set { /* all zeros: empty */
    struct line_tree tree;
    uint64_t count;
};

struct line_head { /* all zeros: there is no such line */
    const struct kv_item *first;
    uint64_t length;
};

uint16_t line_prefix_size(const struct kv_item *item); /* state_contestant_prefix(); NULL: 0 */

void line_set_done(struct line_set *set);
/* Both ignore NULL, and a key that is no contestant. */
void line_add(struct line_set *set, const struct kv_item *item);
void line_remove(struct line_set *set, const struct kv_item *item);

/* The line with this name or, if there is none, with the next higher one. */
struct line_head line_from(const struct line_set *set, const void *name, size_t name_size);
/* The contestant right before or after this one, which is in the set. NULL: there is none. */
const struct kv_item *line_neighbour(const struct line_set *set, const struct kv_item *item,
                                     bool is_ahead);

#endif
