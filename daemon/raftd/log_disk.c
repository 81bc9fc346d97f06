/* The log's disk, as the loop thread sees it: the batch under way, commits that hang, and free
 * space. */
#include "base/err.h"
#include "base/log.h"
#include "raftd/internal.h"

/* Reports the size of the log to the node, and logs a warning when the log becomes nearly full,
 * because a leader refuses writes then. */
static void check_log_size(struct server *s)
{
    uint64_t used = store_log_bytes(s->store);
    uint64_t limit = s->config->map_size;
    bool full = used > limit / 100 * NODE_LOG_FULL_PERCENT;

    node_set_log_use(s->node, used, limit);
    if (full && !s->log_full) {
        log_warning("raftd", "the log fills storage.map_size: a leader refuses writes",
                    LOG_U64("percent", used / (limit / 100)), LOG_U64("log_bytes", used),
                    LOG_U64("map_size", limit),
                    LOG_STR("do", "raise storage.map_size on every node, one after the other"));
    }
    s->log_full = full;
}

/* Logs that the disk has become low, or has space again. Other processes may use up the space, and
 * the operator should learn of it before anything fails. */
static void log_space_change(const struct server *s, const struct store_space *space)
{
    const uint64_t free_bytes = space->is_low ? space->free_bytes : store_disk_free(s->store);

    if (s->disk_space == SERVER_SPACE_ENOUGH) {
        log_notice("raftd", "the disk has space again", LOG_STR("path", space->path),
                   LOG_U64("free_bytes", free_bytes),
                   LOG_U64("log_reserve_bytes", space->log_reserved_bytes),
                   LOG_U64("state_reserve_bytes", space->state_reserved_bytes));
        return;
    }
    log_warning(
        "raftd",
        space->is_low ? "the disk is low: puts are refused while no other voter has space"
                      : "the disk is low: only raftd's reserve is left",
        LOG_STR("path", space->path), LOG_U64("free_bytes", free_bytes),
        LOG_U64("log_reserve_bytes", space->log_reserved_bytes),
        LOG_U64("state_reserve_bytes", space->state_reserved_bytes),
        LOG_U64("wanted_bytes", space->wanted_reserve_bytes),
        LOG_STR("do",
                "free space on this file system, or enlarge it; then raftd continues by itself"));
}

/* Classifies the free space on the disk. The file system is usually asked only as often as the
 * problems are scanned. */
static enum server_disk_space classify_free_space(const struct server *s,
                                                  const struct store_space *space)
{
    const uint64_t refill_bytes =
        space->wanted_reserve_bytes / 2; /* the amount that is reserved next */

    if (space->is_low) {
        return SERVER_SPACE_NONE;
    }
    if (s->disk_space != SERVER_SPACE_NONE && s->now < s->problems.next_scan_at) {
        return s->disk_space;
    }
    return store_disk_free(s->store) < refill_bytes ? SERVER_SPACE_RESERVE : SERVER_SPACE_ENOUGH;
}

void raftd_disk_space_turn(struct server *s)
{
    struct store_space space;

    store_space_get(s->store, &space);
    node_set_space(s->node,
                   &(struct node_disk_space){.low = space.is_low,
                                             .path = space.path,
                                             .free_bytes = space.free_bytes,
                                             .reserve_bytes = space.log_reserved_bytes +
                                                              space.state_reserved_bytes,
                                             .log_reserve_bytes = space.log_reserved_bytes,
                                             .log_emergency_bytes = space.log_emergency_bytes,
                                             .journal_only_bytes = space.journal_only_bytes});
    const enum server_disk_space level = classify_free_space(s, &space);
    if (level != s->disk_space) {
        s->disk_space = level;
        log_space_change(s, &space);
    }
}

int raftd_finish_log_write(struct server *s)
{
    uint64_t seq = 0;

    if (!s->has_store_completion) {
        return 0;
    }
    s->has_store_completion = false;
    int code = store_take_completed_batch(s->store, &seq);
    if (code) {
        log_error("raftd", "the log could not be written", LOG_ERR(code));
        return code;
    }
    check_log_size(s); /* a trim frees space only when it has reached LMDB */
    if (seq == 0) {
        return 0;
    }
    s->batch_in_flight = false;
    server_record_commit_time(s, s->now - s->batch_started_at);
    stall_record_commit(&s->recent_commit_times, s->now - s->batch_started_at);
    server_files_report_if_lost(s);
    node_persisted(s->node, seq);
    if (s->is_disk_stalled) {
        s->is_disk_stalled = false;
        log_notice("raftd", "the log disk works again",
                   LOG_U64("outstanding_ms", s->now - s->batch_started_at));
        node_set_disk_stalled(s->node, false);
    }
    return 0;
}

mono_ms raftd_disk_stall_due(const struct server *s)
{
    return s->batch_in_flight && !s->is_disk_stalled
               ? s->batch_started_at +
                     stall_limit_ms(&s->recent_commit_times, s->config->stall_timeout_ms)
               : UINT64_MAX;
}

void raftd_disk_stall_turn(struct server *s)
{
    mono_ms at = raftd_disk_stall_due(s);

    if (s->now < at) {
        return;
    }
    /* The timer fires at `at`. If the turn comes much later, the whole process was paused,
     * including its other threads, and the delay says nothing about the disk. */
    if (s->now > at + s->config->election_timeout_ms) {
        s->batch_started_at = s->now;
        return;
    }
    s->is_disk_stalled = true;
    s->counts.disk_stalls++;
    log_warning("raftd", "the log disk hangs: a commit is outstanding",
                LOG_U64("outstanding_ms", s->now - s->batch_started_at),
                LOG_U64("stall_timeout_ms", s->config->stall_timeout_ms));
    node_set_disk_stalled(s->node, true);
}

void raftd_batch_submit(struct server *s, const struct node_batch *batch)
{
    if (!batch || batch->seq == s->batch_seq) {
        return;
    }
    const struct raft_save *save = &batch->save;
    store_submit(s->store, &(struct store_batch){.seq = batch->seq,
                                                 .has_hard_state = save->has_new_hard_state,
                                                 .cluster = save->cluster,
                                                 .term = save->term,
                                                 .vote = save->vote,
                                                 .loyal_ms = save->restart_no_vote_ms,
                                                 .trim_to = save->has_new_base ? &save->base : NULL,
                                                 .clears_log = save->discards_whole_log,
                                                 .first_index = save->first_index,
                                                 .entries = save->entries,
                                                 .entries_count = save->entries_count});
    s->batch_seq = batch->seq;
    s->batch_in_flight = true;
    s->batch_started_at = s->now;
}
