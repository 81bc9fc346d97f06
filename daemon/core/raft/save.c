/* Hands the caller what has to become durable, and records when it is durable. */
#include "core/raft/internal.h"

void save_set_hard_dirty(struct raft *r)
{
    r->is_hard_state_dirty = true;
}

bool save_hard_is_durable(const struct raft *r)
{
    return !r->is_hard_state_dirty && r->saves_done >= r->hard_state_save_number;
}

bool save_is_writing_hard_state(const struct raft *r)
{
    return !r->is_hard_state_dirty && r->saves_done < r->hard_state_save_number;
}

bool raft_save_blocks_messages(const struct raft *r)
{
    return r->is_hard_state_dirty || r->first_unsaved <= r->log.last || r->has_unsaved_log_reset;
}

void raft_request_disk_probe(struct raft *r)
{
    r->disk_probe_wanted = true;
}

bool raft_save_wanted(const struct raft *r)
{
    return raft_save_blocks_messages(r) || compaction_save_wanted(r) || r->disk_probe_wanted;
}

static void add_unsaved_entries(struct raft *r, uint64_t bytes_max, struct raft_save *save)
{
    uint32_t left = (uint32_t)(r->log.last - r->first_unsaved + 1);

    save->first_index = r->first_unsaved;
    save->entries = mem_alloc(left * sizeof *save->entries);
    save->entries_count = rlog_read(&r->log, r->first_unsaved, left, bytes_max, save->entries);
    save->last_index = save->entries[save->entries_count - 1].index;
    save->last_term = save->entries[save->entries_count - 1].term;
    r->first_unsaved = save->last_index + 1;
}

bool raft_take_next_save(struct raft *r, uint64_t bytes_max, struct raft_save *save)
{
    rd_assert(r->saves_done == r->saves_started); /* one at a time */
    if (!raft_save_wanted(r)) {
        return false;
    }
    if (r->now >= r->refuse_votes_until) { /* leases of the earlier run have expired */
        r->restart_no_vote_ms = r->config.election_timeout_ms;
    }
    *save = (struct raft_save){.cluster = r->cluster,
                               .has_new_hard_state = r->is_hard_state_dirty,
                               .term = r->term,
                               .vote = r->vote,
                               .restart_no_vote_ms = r->restart_no_vote_ms};
    r->saves_started++;
    r->disk_probe_wanted = false;
    timing_on_save_started(r);
    if (r->is_hard_state_dirty) {
        r->is_hard_state_dirty = false;
        r->hard_state_save_number = r->saves_started;
    }
    compaction_fill_save(r, save);
    if (r->first_unsaved <= r->log.last) {
        add_unsaved_entries(r, bytes_max, save);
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

    rd_assert(r->saves_done < r->saves_started);
    r->saves_done++;
    timing_save_finished(r);
    /* Entries that were replaced since they were handed out are not durable (trap 13). If
     * entries have to be written again, an earlier save does not count for them, because the
     * next save may hold only a part. */
    if (rlog_has_entry(&r->log, index, event->persisted.entry_term)) {
        index = index < r->first_unsaved ? index : r->first_unsaved - 1;
        if (index > r->durable_index) {
            r->durable_index = index;
            rlog_evict(&r->log, r->durable_index, r->config.cache_bytes_max);
        }
    }
}
