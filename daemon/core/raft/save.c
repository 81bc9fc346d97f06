/* Hands the caller what has to become durable, and records when it is durable. */
#include "core/raft/internal.h"

void save_set_hard_dirty(struct raft *r)
{
    r->hard_dirty = true;
}

bool save_hard_is_durable(const struct raft *r)
{
    return !r->hard_dirty && r->saves_done >= r->hard_taken;
}

bool save_hard_is_under_way(const struct raft *r)
{
    return !r->hard_dirty && r->saves_done < r->hard_taken;
}

bool raft_save_blocks_messages(const struct raft *r)
{
    return r->hard_dirty || r->first_unsaved <= r->log.last || r->base_reset;
}

void raft_save_probe(struct raft *r)
{
    r->probe_wanted = true;
}

bool raft_save_wanted(const struct raft *r)
{
    return raft_save_blocks_messages(r) || compaction_save_wanted(r) || r->probe_wanted;
}

static void take_entries(struct raft *r, uint64_t bytes_max, struct raft_save *save)
{
    uint32_t left = (uint32_t)(r->log.last - r->first_unsaved + 1);

    save->first = r->first_unsaved;
    save->entries = mem_alloc(left * sizeof *save->entries);
    save->entries_count = rlog_read(&r->log, r->first_unsaved, left, bytes_max, save->entries);
    save->last = save->entries[save->entries_count - 1].index;
    save->last_term = save->entries[save->entries_count - 1].term;
    r->first_unsaved = save->last + 1;
}

bool raft_save_take(struct raft *r, uint64_t bytes_max, struct raft_save *save)
{
    rd_assert(r->saves_done == r->saves_taken); /* one at a time */
    if (!raft_save_wanted(r)) {
        return false;
    }
    if (r->now >= r->refuse_until) { /* leases of the earlier run have expired */
        r->loyal_ms = r->config.election_timeout_ms;
    }
    *save = (struct raft_save){.cluster = r->cluster,
                               .hard_set = r->hard_dirty,
                               .term = r->term,
                               .vote = r->vote,
                               .loyal_ms = r->loyal_ms};
    r->saves_taken++;
    r->probe_wanted = false;
    timing_save_taken(r);
    if (r->hard_dirty) {
        r->hard_dirty = false;
        r->hard_taken = r->saves_taken;
    }
    compaction_save_take(r, save);
    if (r->first_unsaved <= r->log.last) {
        take_entries(r, bytes_max, save);
    }
    return true;
}

void raft_save_done(struct raft_save *save)
{
    for (uint32_t i = 0; i < save->entries_count; i++) {
        blob_unref(save->entries[i].data);
    }
    mem_free(save->entries);
    blob_unref(save->base.membership);
    *save = (struct raft_save){0};
}

void save_on_persisted(struct raft *r, const struct raft_event *event)
{
    raft_index index = event->persisted.index;

    rd_assert(r->saves_done < r->saves_taken);
    r->saves_done++;
    timing_save_finished(r);
    /* Entries that were replaced since they were handed out are not durable (trap 13). If
     * entries have to be written again, an earlier save does not count for them, because the
     * next save may hold only a part. */
    if (rlog_holds(&r->log, index, event->persisted.entry_term)) {
        index = index < r->first_unsaved ? index : r->first_unsaved - 1;
        if (index > r->saved) {
            r->saved = index;
            rlog_evict(&r->log, r->saved, r->config.cache_bytes_max);
        }
    }
}
