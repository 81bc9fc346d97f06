/* Snapshots for followers that need trimmed entries (thesis 5.3). The core decides which
 * follower needs one, and what a complete one means. The caller moves the bytes. */
#include "core/raft/internal.h"

/* Entries are kept for a member for this many election timeouts after its last answer. Answers
 * are late on a slow link, and a member that has nearly caught up would need one snapshot after
 * another. */
enum { KEPT_TIMEOUTS = 10 };

/* ---- The leader's side ---- */

bool raft_next_snapshot_receiver(const struct raft *r, uint32_t number, raft_id *id)
{
    for (uint32_t i = 0; i < r->peers_count; i++) {
        const struct progress *p = &r->peers[i];
        bool answers = progress_heard_within(p, r->config.election_timeout_ms, r->now);
        if (p->state == PROGRESS_SNAPSHOT && answers && number-- == 0) {
            *id = p->id;
            return true;
        }
    }
    return false;
}

bool raft_peer_needs_snapshot(const struct raft *r, raft_id id)
{
    const struct progress *p = peers_find(r, id);

    return p && p->state == PROGRESS_SNAPSHOT;
}

raft_index raft_entries_needed_after(const struct raft *r)
{
    mono_ms kept_ms = KEPT_TIMEOUTS * (mono_ms)r->config.election_timeout_ms;
    raft_index needed = UINT64_MAX;

    for (uint32_t i = 0; i < r->peers_count; i++) {
        const struct progress *p = &r->peers[i];
        bool answers = progress_heard_within(p, kept_ms, r->now);
        raft_index needs = p->state == PROGRESS_SNAPSHOT ? p->snapshot_index : p->match;
        /* any snapshot will do for this follower */
        bool waits = p->state == PROGRESS_SNAPSHOT && p->snapshot_index == 0;
        if (answers && !waits && needs < needed) {
            needed = needs;
        }
    }
    return needed;
}

void snapshot_send(struct raft *r, const struct raft_snapshot_piece *piece)
{
    struct progress *p = r->state == RAFT_LEADER ? peers_find(r, piece->to) : NULL;

    r->fx->sent_piece_seq = 0;
    if (!p || p->state != PROGRESS_SNAPSHOT) {
        return;
    }
    struct raft_msg *m = effects_begin_message(r, RAFT_MSG_SNAPSHOT, p->id);
    m->seq = ++r->seq;
    m->stamp = r->now;
    m->session = p->member_session;
    m->index = piece->index;
    m->log_term = piece->term;
    m->chain = piece->chain_hash;
    m->commit = r->commit;
    m->offset = piece->offset;
    m->done = piece->is_last;
    m->data = blob_ref(piece->data);
    p->snapshot_index = piece->index;
    r->fx->sent_piece_seq = m->seq;
    effects_send(r, false);
}

void snapshot_on_reply(struct raft *r, const struct raft_msg *m)
{
    struct progress *p = peers_record_reply(r, m);

    if (!p) {
        return;
    }
    if (m->reject || !m->done) {
        r->fx->snapshot_msg = m;
    } else if (progress_record_ack(p, m->index, r->config.inflight_msgs_max, r->now)) {
        replication_advance_commit(r); /* the follower has exactly what was sent (trap 41) */
    }
    replication_after_reply(r, p);
}

/* ---- The receiver's side ---- */

static struct raft_msg *new_snapshot_reply(struct raft *r, const struct raft_msg *m)
{
    struct raft_msg *reply = effects_begin_message(r, RAFT_MSG_SNAPSHOT_REPLY, m->from);

    reply->seq = m->seq;
    reply->stamp = m->stamp;
    reply->session = m->session;
    reply->index = m->index;
    return reply;
}

static void reply_snapshot_complete(struct raft *r, const struct raft_msg *m)
{
    new_snapshot_reply(r, m)->done = true;
    effects_send(r, r->has_unsaved_log_reset || m->index > r->durable_index ||
                        !save_hard_is_durable(r));
}

void snapshot_refuse(struct raft *r, const struct raft_msg *m)
{
    new_snapshot_reply(r, m)->reject = true;
    effects_send(r, !save_hard_is_durable(r));
}

void snapshot_on_piece(struct raft *r, const struct raft_msg *m)
{
    if (m->index == 0 || m->log_term > m->term || !follower_accept_leader(r, m)) {
        return; /* not a valid snapshot */
    }
    bool has_entry = rlog_has_entry(&r->log, m->index, m->log_term);
    /* A different entry can be committed here if `raftctl recover` was run on older data than
     * ours. */
    bool is_committed = m->index >= r->log.base.index && m->index <= r->commit;
    if (has_entry ? rlog_chain_hash_at(&r->log, m->index) != m->chain : is_committed) {
        r->fx->has_log_diverged = true;
        return;
    }
    if (!has_entry && m->index > r->commit) {
        r->fx->snapshot_msg = m; /* the caller handles it, then sends RAFT_EV_PIECE_TAKEN */
        return;
    }
    if (m->index > r->commit) {
        raft_set_commit(r, m->index);
    }
    reply_snapshot_complete(r, m);
}

void snapshot_answer_piece(struct raft *r, const struct raft_event *event)
{
    const struct raft_msg *m = event->snapshot.message;

    if (m->term != r->term) {
        return;
    }
    struct raft_msg *answer = new_snapshot_reply(r, m);
    answer->offset = event->snapshot.offset;
    answer->hint = event->snapshot.buffered_end;
    answer->reject = event->snapshot.reject;
    effects_send(r, !save_hard_is_durable(r));
}

void snapshot_installed(struct raft *r, const struct raft_msg *m, const struct raft_log_point *p)
{
    if (compaction_install_snapshot(r, p)) {
        r->fx->has_log_diverged = true;
    } else if (m->term == r->term) {
        reply_snapshot_complete(r, m);
    }
}
