#include "store/shape.h"

struct store_hard_state store_batch_hard_state(const struct store_batch *batch)
{
    return (struct store_hard_state){batch->cluster, batch->term, batch->vote, batch->loyal_ms};
}

void store_batch_set_hard_state(struct store_batch *batch, struct store_hard_state hard)
{
    batch->has_hard_state = true;
    batch->cluster = hard.cluster;
    batch->term = hard.term;
    batch->vote = hard.vote;
    batch->loyal_ms = hard.loyal_ms;
}

static const char *check_term_and_vote(const struct store_hard_state *saved,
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
    if ((batch->first_index == 0) != (batch->entries_count == 0)) {
        return "a batch has a first index without entries, or entries without one";
    }
    if (batch->first_index &&
        (batch->first_index <= shape->base_index || batch->first_index > shape->last_index + 1)) {
        return "a batch leaves a gap in the log";
    }
    for (uint32_t i = 0; i < batch->entries_count; i++) {
        if (batch->entries[i].index != batch->first_index + i) {
            return "a batch leaves a gap in the log";
        }
        if (batch->entries[i].term > shape->hard_state.term) {
            return "a batch has an entry above the saved term";
        }
    }
    return NULL;
}

const char *store_shape_advance(struct store_log_shape *shape, const struct store_batch *batch)
{
    struct store_log_shape next = *shape;

    if (batch->has_hard_state) {
        next.hard_state = store_batch_hard_state(batch);
    }
    if (batch->trim_to) {
        next.base_index = batch->trim_to->index;
        next.last_index = batch->clears_log || next.base_index > next.last_index ? next.base_index
                                                                                 : next.last_index;
    }
    const char *why = check_term_and_vote(&shape->hard_state, &next.hard_state);
    why = why ? why : check_entries(&next, batch);
    if (!why) {
        next.last_index =
            batch->first_index ? batch->first_index + batch->entries_count - 1 : next.last_index;
        *shape = next;
    }
    return why;
}
