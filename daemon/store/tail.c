#include "store/tail.h"

#include <string.h>

#include "base/check.h"

bool store_tail_supersedes(const struct store_tail *t, raft_index index)
{
    return t->first_index != 0 && t->first_index <= index;
}

const struct raft_entry *store_tail_entry(const struct store_tail *t, raft_index index)
{
    return store_tail_supersedes(t, index) && index - t->first_index < t->count
               ? &t->entries[index - t->first_index]
               : NULL;
}

static void release_entry(struct store_tail *t, const struct raft_entry *entry)
{
    t->bytes -= store_record_entry_size(entry);
    blob_unref(entry->data);
}

static void drop_entries_from(struct store_tail *t, raft_index first)
{
    while (t->count > 0 && t->entries[t->count - 1].index >= first) {
        release_entry(t, &t->entries[--t->count]);
    }
}

/* Drops the tail's entries up to `base`, and records the new base. `first` stays set even if no
 * entry is left, because LMDB may have later entries that were cut. */
static void drop_entries_through(struct store_tail *t, const struct raft_log_point *base)
{
    uint32_t dropped = 0;

    raft_point_done(&t->trim_to);
    t->trim_to = *base;
    (void)blob_ref(base->membership);
    for (; dropped < t->count && t->entries[dropped].index <= base->index; dropped++) {
        release_entry(t, &t->entries[dropped]);
    }
    if (dropped > 0) {
        t->count -= dropped;
        memmove(t->entries, t->entries + dropped, t->count * sizeof *t->entries);
    }
    t->first_index = store_tail_supersedes(t, base->index) ? base->index + 1 : t->first_index;
}

void store_tail_add(struct store_tail *t, const struct store_batch *batch)
{
    rd_assert(!batch->clears_log);
    t->has_changes = true;
    if (batch->has_hard_state) {
        t->has_hard_state = true;
        t->hard_state = store_batch_hard_state(batch);
    }
    if (batch->trim_to) {
        drop_entries_through(t, batch->trim_to);
    }
    if (batch->first_index) {
        drop_entries_from(t, batch->first_index);
        t->first_index =
            store_tail_supersedes(t, batch->first_index) ? t->first_index : batch->first_index;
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
    drop_entries_from(t, 0);
    mem_free(t->entries);
    raft_point_done(&t->trim_to);
    *t = (struct store_tail){0};
}

struct store_batch store_tail_as_batch(const struct store_tail *t)
{
    struct store_batch batch = {.trim_to = t->trim_to.index ? &t->trim_to : NULL,
                                .first_index = t->first_index,
                                .entries = t->entries,
                                .entries_count = t->count};

    if (t->has_hard_state) {
        store_batch_set_hard_state(&batch, t->hard_state);
    }
    return batch;
}
