/* The leader's side of replication (thesis 3.5, 3.6): append, send, count the answers, commit. */
#include "base/minmax.h"
#include "core/raft/internal.h"

/* A new commit index waits this long for an append that carries it. */
enum { COMMIT_NOTICE_DELAY_MS = 5 };

/* ---- The log ---- */

void replication_append(struct raft *r, enum raft_entry_type type, struct blob *data)
{
    struct raft_entry entry = {
        .index = r->log.last + 1, .term = r->term, .type = type, .data = data};

    if (r->commit == r->log.last) {
        r->commit_advanced_at = r->now; /* no entry was waiting for a commit */
    }
    rd_assert(raft_log_append(r, &entry) == 0);
    if (type == RAFT_ENTRY_MEMBERSHIP) { /* in force at once (thesis 4.1) */
        peers_sync_with_membership(r);
    }
}

static uint64_t voter_match_index(const struct raft *r, raft_id voter, mono_ms now)
{
    (void)now;
    const struct progress *p = peers_find(r, voter);

    if (voter == r->config.id) {
        return r->durable_index; /* our own entries count when our disk has them (trap 47) */
    }
    return p ? p->match : 0;
}

void replication_advance_commit(struct raft *r)
{
    raft_index reached = quorum_reached_value(r, voter_match_index, r->now);

    /* Only entries of the leader's own term are committed by counting (thesis 3.6.2, trap 16). */
    if (reached <= r->commit || rlog_term(&r->log, reached) != r->term) {
        return;
    }
    raft_set_commit(r, reached);
    r->commit_advanced_at = r->now;
    if (r->commit_notice_deadline == UINT64_MAX) {
        r->commit_notice_deadline = r->now + COMMIT_NOTICE_DELAY_MS;
    }
}

/* ---- Sending ---- */

static void record_commit_sent(const struct raft *r, struct progress *p, raft_index commit)
{
    p->commit_sent = commit;
    if (p->removal_index && p->removal_sent_seq == 0 && p->match >= p->removal_index &&
        commit >= p->removal_index) {
        p->removal_sent_seq = r->seq;
    }
}

static struct raft_msg *new_append_message(struct raft *r, struct progress *p, raft_index prev)
{
    struct raft_msg *m = effects_begin_message(r, RAFT_MSG_APPEND, p->id);

    m->seq = ++r->seq;
    m->stamp = r->now;
    m->session = p->member_session;
    m->index = prev;
    m->log_term = rlog_term(&r->log, prev);
    m->chain = rlog_chain_hash_at(&r->log, prev);
    m->commit = r->commit;
    m->hint = r->durable_index;
    record_commit_sent(r, p, r->commit);
    return m;
}

/* Sends a heartbeat that refers to an entry that the follower has, so that it is accepted even if
 * it overtakes an append. If that entry was trimmed here, the heartbeat refers to no entry. */
static void send_heartbeat(struct raft *r, struct progress *p)
{
    raft_index prev = p->match >= r->log.base.index ? p->match : 0;
    struct raft_msg *m = new_append_message(r, p, prev);

    m->commit = min_u64(r->commit, prev);
    record_commit_sent(r, p, m->commit);
    p->needs_commit_for_read = p->needs_commit_for_read && m->commit < r->commit;
    effects_send(r, false);
}

/* Asks followers with overdue acknowledgements whether they got their entries. Resending would only
 * slow down a slow link or disk further. So the leader sends an empty append that refers to the
 * last entry sent and is delivered after it. A refusal shows that entries were lost, and an
 * acknowledgement covers all of them. */
static void probe_overdue_peers(struct raft *r)
{
    for (uint32_t i = 0; i < r->peers_count; i++) {
        struct progress *p = &r->peers[i];
        if (p->window_count && p->next > r->log.base.index &&
            r->now >= p->progressed_at + r->config.heartbeat_ms) {
            new_append_message(r, p, p->next - 1)->keep_order = true;
            effects_send(r, false);
        }
    }
}

void replication_heartbeat_round(struct raft *r)
{
    for (uint32_t i = 0; i < r->peers_count; i++) {
        send_heartbeat(r, &r->peers[i]);
    }
    r->read_round_wanted = false;
    r->lease_renewal_wanted = false;
    r->last_heartbeat_round_at = r->now;
}

/* Sends the regular heartbeat. An extra round for a read does not postpone it. */
void replication_periodic_heartbeat(struct raft *r)
{
    r->heartbeat_deadline = r->now + r->config.heartbeat_ms;
    replication_heartbeat_round(r);
    probe_overdue_peers(r);
    for (uint32_t i = 0; i < r->peers_count; i++) {
        r->peers[i].unanswered_heartbeats++;
    }
}

/* Returns the last index that may be sent to this member. A voter that the pending change demotes
 * or removes gets the change only when it is committed, because its vote may be needed until then.
 * With the change in its log, it would refuse candidates with a shorter log, and would not stand
 * itself, although thesis 4.2.2 allows that. A learner's vote may be needed too, if one voter has
 * its promotion. So a learner gets only committed entries until this term has a commit (rule
 * 109). */
static raft_index last_sendable_index(const struct raft *r, const struct progress *p)
{
    const struct raft_membership *m = membership_in_force(r);
    bool pending = m->index > r->commit && r->memberships_count > 1;

    if (pending && membership_is_voter(m - 1, p->id) && !membership_is_voter(m, p->id)) {
        return m->index - 1;
    }
    return r->commit < r->term_start_index && !membership_is_voter(m, p->id) ? r->commit
                                                                             : r->log.last;
}

static bool may_send_entries(const struct raft *r, const struct progress *p)
{
    if (p->state == PROGRESS_SNAPSHOT || p->next > last_sendable_index(r, p)) {
        return false;
    }
    if (p->state == PROGRESS_PROBE) {
        return p->window_count == 0;
    }
    return p->window_count < r->config.inflight_msgs_max &&
           (p->window_count == 0 || p->window_bytes < r->config.inflight_bytes_max);
}

static void send_entries(struct raft *r, struct progress *p)
{
    struct raft_msg *m = new_append_message(r, p, p->next - 1);
    raft_index left = last_sendable_index(r, p) - p->next + 1;
    uint32_t count_max = (uint32_t)min_u64(left, r->config.append_entries_max);
    uint32_t bytes = 0;

    m->entries = mem_alloc(count_max * sizeof *m->entries);
    m->entries_count =
        rlog_read(&r->log, p->next, count_max, r->config.append_bytes_max, m->entries);
    for (uint32_t i = 0; i < m->entries_count; i++) {
        bytes += entry_size(&m->entries[i]);
    }
    progress_record_sent(p, p->next + m->entries_count - 1, bytes, r->config.inflight_msgs_max,
                         r->now);
    effects_send(r, false);
}

/* Returns true if a heartbeat would give the follower a new commit index. It cannot if the last
 * entry that the follower is known to have was trimmed here. */
static bool has_new_commit_index(const struct raft *r, const struct progress *p)
{
    raft_index known = min_u64(r->commit, p->match);

    return p->match >= r->log.base.index && p->commit_sent < known;
}

void replication_send(struct raft *r)
{
    bool notice_due = r->now >= r->commit_notice_deadline;
    bool waiting = false;

    for (uint32_t i = 0; i < r->peers_count; i++) {
        struct progress *p = &r->peers[i];
        if (p->next <= r->log.base.index && p->state != PROGRESS_SNAPSHOT) {
            progress_set_needs_snapshot(p);
        }
        while (may_send_entries(r, p)) {
            send_entries(r, p);
        }
        if (has_new_commit_index(r, p)) {
            if (notice_due || p->needs_commit_for_read ||
                p->commit_sent < p->awaited_commit_index) {
                send_heartbeat(r, p);
            } else {
                waiting = true;
            }
        }
    }
    if (!waiting) {
        r->commit_notice_deadline = UINT64_MAX;
    } else if (r->commit_notice_deadline == UINT64_MAX) {
        r->commit_notice_deadline = r->now + COMMIT_NOTICE_DELAY_MS;
    }
}

/* ---- Answers ---- */

static void on_rejected(struct raft *r, struct progress *p, const struct raft_msg *m)
{
    if (m->index <= p->match || m->index >= p->next || p->state == PROGRESS_SNAPSHOT ||
        m->seq < p->probe_first_seq) {
        return; /* a late or repeated refusal (trap 18) */
    }
    raft_index agree = rlog_last_possible_match(&r->log, m->hint, m->log_term);

    agree = agree < m->index ? agree : m->index - 1;
    progress_probe_from(p, max_u64(agree, p->match) + 1);
    p->probe_first_seq = r->seq + 1;
}

void replication_after_reply(struct raft *r, struct progress *p)
{
    if (p->state == PROGRESS_SNAPSHOT && p->match >= r->log.base.index) {
        progress_start_probing(p); /* the follower can continue with entries */
    }
    progress_advance_catch_up(p, r->log.last, r->now);
    read_answer_confirmed(r);
}

void replication_on_reply(struct raft *r, const struct raft_msg *m)
{
    struct progress *p = peers_record_reply(r, m);

    if (!p) {
        return;
    }
    if (m->reject) {
        p->removal_sent_seq = 0; /* the follower did not accept the message about its removal */
        on_rejected(r, p, m);
    } else if (progress_record_ack(p, m->index, r->config.inflight_msgs_max, r->now)) {
        mono_ms sent = mono_later(m->stamp, r->leader_since);
        p->append_latency_ms = timing_update_estimate(p->append_latency_ms, r->now - sent);
        replication_advance_commit(r);
    }
    replication_after_reply(r, p);
}
