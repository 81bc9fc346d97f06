#include "store/shape.h"

struct store_hard_state store_batch_hard(const struct store_batch *batch)
{
    return (struct store_hard_state){batch->cluster, batch->term, batch->vote, batch->loyal_ms};
}

void store_batch_set_hard(struct store_batch *batch, struct store_hard_state hard)
{
    batch->hard_set = true;
    batch->cluster = hard.cluster;
    batch->term = hard.term;
    batch->vote = hard.vote;
    batch->loyal_ms = hard.loyal_ms;
}

static const char *check_hard(const struct store_hard_state *saved,
                              const struct store_hard_state *next)
{
    if (next->term < saved->term) {
        return "a batch lowers the term";
    }
    bool keeps_vote = next->term > saved->term || saved->vote == 0 || next->vote == saved->vote;
    return keeps_vote ? NULL : "a batch changes the vote within a term";
}

static const char *check_entries(const struct store_log_shape *shape,
                                 const struct store_batch *batch)
{
    if ((batch->first == 0) != (batch->entries_count == 0)) {
        return "a batch has a first index without entries, or entries without one";
    }
    if (batch->first && (batch->first <= shape->base || batch->first > shape->last + 1)) {
        return "a batch leaves a gap in the log";
    }
    for (uint32_t i = 0; i < batch->entries_count; i++) {
        if (batch->entries[i].index != batch->first + i) {
            return "a batch leaves a gap in the log";
        }
        if (batch->entries[i].term > shape->hard.term) {
            return "a batch has an entry above the saved term";
        }
    }
    return NULL;
}

const char *store_shape_advance(struct store_log_shape *shape, const struct store_batch *batch)
{
    struct store_log_shape next = *shape;

    if (batch->hard_set) {
        next.hard = store_batch_hard(batch);
    }
    if (batch->base) {
        next.base = batch->base->index;
        next.last = batch->reset || next.base > next.last ? next.base : next.last;
    }
    const char *why = check_hard(&shape->hard, &next.hard);
    why = why ? why : check_entries(&next, batch);
    if (!why) {
        next.last = batch->first ? batch->first + batch->entries_count - 1 : next.last;
        *shape = next;
    }
    return why;
}
