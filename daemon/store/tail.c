#include "store/tail.h"

#include <string.h>

#include "base/check.h"

bool store_tail_supersedes(const struct store_tail *t, raft_index index)
{
    return t->first != 0 && t->first <= index;
}

const struct raft_entry *store_tail_entry(const struct store_tail *t, raft_index index)
{
    return store_tail_supersedes(t, index) && index - t->first < t->count
               ? &t->entries[index - t->first]
               : NULL;
}

static void release(struct store_tail *t, const struct raft_entry *entry)
{
    t->bytes -= store_record_entry_size(entry);
    blob_unref(entry->data);
}

static void cut_from(struct store_tail *t, raft_index first)
{
    while (t->count > 0 && t->entries[t->count - 1].index >= first) {
        release(t, &t->entries[--t->count]);
    }
}

/* Drops the tail's entries up to `base`, and records the new base. `first` stays set even if no
 * entry is left, because LMDB may have later entries that were cut. */
static void trim(struct store_tail *t, const struct raft_point *base)
{
    uint32_t dropped = 0;

    raft_point_done(&t->base);
    t->base = *base;
    (void)blob_ref(base->membership);
    for (; dropped < t->count && t->entries[dropped].index <= base->index; dropped++) {
        release(t, &t->entries[dropped]);
    }
    if (dropped > 0) {
        t->count -= dropped;
        memmove(t->entries, t->entries + dropped, t->count * sizeof *t->entries);
    }
    t->first = store_tail_supersedes(t, base->index) ? base->index + 1 : t->first;
}

void store_tail_add(struct store_tail *t, const struct store_batch *batch)
{
    rd_assert(!batch->reset);
    t->has_changes = true;
    if (batch->hard_set) {
        t->hard_set = true;
        t->hard = store_batch_hard(batch);
    }
    if (batch->base) {
        trim(t, batch->base);
    }
    if (batch->first) {
        cut_from(t, batch->first);
        t->first = store_tail_supersedes(t, batch->first) ? t->first : batch->first;
    }
    for (uint32_t i = 0; i < batch->entries_count; i++) {
        t->entries = mem_grow(t->entries, t->count, &t->capacity, sizeof *t->entries);
        t->entries[t->count++] = batch->entries[i];
        t->bytes += store_record_entry_size(&batch->entries[i]);
        (void)blob_ref(batch->entries[i].data);
    }
}

void store_tail_done(struct store_tail *t)
{
    cut_from(t, 0);
    mem_free(t->entries);
    raft_point_done(&t->base);
    *t = (struct store_tail){0};
}

struct store_batch store_tail_batch(const struct store_tail *t)
{
    struct store_batch batch = {.base = t->base.index ? &t->base : NULL,
                                .first = t->first,
                                .entries = t->entries,
                                .entries_count = t->count};

    if (t->hard_set) {
        store_batch_set_hard(&batch, t->hard);
    }
    return batch;
}
