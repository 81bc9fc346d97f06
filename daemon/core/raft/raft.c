/* The public interface of the core: creation and restart, the dispatch of events and messages, and
 * the view. */
#include "core/raft/raft.h"
#include "base/err.h"
#include "base/minmax.h"
#include "core/raft/internal.h"

struct raft *raft_new(const struct raft_config *config, raft_load_cb *load, void *load_arg)
{
    struct raft *r = mem_zalloc(sizeof *r);

    rd_assert(config->id != 0 && config->election_timeout_ms >= 3 * config->heartbeat_ms);
    rd_assert(config->heartbeat_ms > 0 && config->append_entries_max > 0);
    rd_assert(config->inflight_msgs_max > 0);
    r->config = *config;
    r->min_election_timeout_ms = config->election_timeout_ms;
    r->timing.had_leader = true; /* no term without a leader is known */
    r->first_unsaved = 1;
    r->election_deadline = UINT64_MAX;
    r->commit_notice_deadline = UINT64_MAX;
    prng_seed(&r->prng, config->seed);
    r->seq = r->initial_seq = prng_next(&r->prng) >> 8; /* rule 127 */
    rlog_init(&r->log, load, load_arg);
    return r;
}

void raft_free(struct raft *r)
{
    if (!r) {
        return;
    }
    peers_free(r);
    rlog_done(&r->log);
    mem_free(r->memberships);
    mem_free(r->membership_indexes);
    mem_free(r->reads);
    mem_free(r);
}

/* ---- Restart ---- */

void raft_restore_hard_state(struct raft *r, const struct uuid *cluster, raft_term term,
                             raft_id vote, uint32_t loyal_ms)
{
    rd_assert(r->log.last == 0 && r->term == 0);
    r->cluster = *cluster;
    r->term = term;
    r->vote = vote;
    r->restart_no_vote_ms = loyal_ms;
}

int raft_restore_entry(struct raft *r, const struct raft_entry *entry)
{
    int rc = raft_log_append(r, entry);

    if (rc) {
        return rc;
    }
    r->durable_index = r->log.last;
    r->first_unsaved = r->log.last + 1;
    rlog_evict(&r->log, r->durable_index, r->config.cache_bytes_max);
    return 0;
}

/* Returns true if this node was always the only voter, as far as the log shows, so that no other
 * node can have a valid lease or claim. All memberships of the log are in memory, because there is
 * no commit index yet. Of the trimmed ones only the last is known, and a learner in it may have
 * been a voter before. */
static bool was_always_only_voter(const struct raft *r)
{
    for (uint32_t i = 0; i < r->memberships_count; i++) {
        const struct raft_membership *m = &r->memberships[i];
        bool forgotten = m->index <= r->log.base.index;
        if (membership_voter_count(m) != 1 || !membership_is_voter(m, r->config.id) ||
            m->tombstones_count > 0 || (forgotten && m->members_count > 1)) {
            return false;
        }
    }
    return raft_is_voter(r);
}

void raft_start(struct raft *r, mono_ms now)
{
    bool configured = uuid_is_set(&r->cluster);

    rd_assert(r->term >= rlog_last_term(&r->log));
    r->now = now;
    r->state = configured ? RAFT_FOLLOWER : RAFT_UNCONFIGURED;
    /* A node that has a term may have granted a lease just before this restart (trap 52). An
     * empty log does not rule that out, because heartbeats are acknowledged without entries. */
    uint32_t timeout = r->config.election_timeout_ms;
    if (r->term > 0 && r->restart_no_vote_ms < timeout) {
        save_set_hard_dirty(r); /* before anything is acknowledged with the longer timeout */
    }
    r->restart_no_vote_ms = max_u32(r->restart_no_vote_ms, timeout);
    r->refuse_votes_until = r->term > 0 ? now + r->restart_no_vote_ms : 0;
    role_timer_reset(r);
    if (was_always_only_voter(r)) {
        r->election_deadline = now; /* a single voter waits for no other node */
        /* A successor has to wait for the claims that this node made before the restart. */
        raft_record_issued_claim(r, now + (mono_ms)r->restart_no_vote_ms * 8 / 10);
    }
    raft_index base = r->log.base.index;
    raft_set_commit(r, max_u64(r->applied_at_restart, base));
}

/* ---- Messages ---- */

typedef void message_handler(struct raft *r, const struct raft_msg *m);

static const struct message_handlers {
    message_handler *handle;
    /* handles messages of an earlier term; an answer gives the sender our term */
    message_handler *handle_stale_term;
    /* handled in any term, because the message's term may be only proposed, or already over */
    bool accepts_any_term;
} message_table[RAFT_MSG_TYPE_COUNT] = {
    [RAFT_MSG_PRE_VOTE] = {election_on_pre_vote, NULL, true},
    [RAFT_MSG_PRE_VOTE_REPLY] = {election_on_reply, NULL, true},
    [RAFT_MSG_VOTE] = {election_on_vote, NULL, true},
    [RAFT_MSG_VOTE_REPLY] = {election_on_reply, election_on_late_vote, false},
    [RAFT_MSG_APPEND] = {follower_on_append, follower_refuse_append, false},
    [RAFT_MSG_APPEND_REPLY] = {replication_on_reply, NULL, false},
    [RAFT_MSG_READ_INDEX] = {read_on_request, read_on_request, false},
    [RAFT_MSG_READ_INDEX_REPLY] = {read_on_reply, NULL, false},
    [RAFT_MSG_TIMEOUT_NOW] = {transfer_on_timeout_now, NULL, false},
    [RAFT_MSG_TIMEOUT_NOW_REPLY] = {transfer_on_reply, NULL, false},
    [RAFT_MSG_SNAPSHOT] = {snapshot_on_piece, snapshot_refuse, false},
    [RAFT_MSG_SNAPSHOT_REPLY] = {snapshot_on_reply, NULL, false},
    [RAFT_MSG_CLAIMS_LEFT] = {claims_on_shortened, NULL, true},
};

/* Returns true if `m` is of a type that only a leader sends. */
static bool is_leader_message(const struct raft_msg *m)
{
    return m->type == RAFT_MSG_APPEND || m->type == RAFT_MSG_SNAPSHOT;
}

/* Returns true if this node may adopt the higher term of `m`. Nodes outside the membership must not
 * raise the term (trap 9). A leader may, even if it is unknown here: it may have been added after
 * our last entry, or our last entry may be its removal, which may never be committed. */
static bool may_raise_term(const struct raft *r, const struct raft_msg *m)
{
    return is_leader_message(m) || membership_find(membership_in_force(r), m->from);
}

static bool is_plausible_term_or_index(uint64_t ours, uint64_t theirs)
{
    return theirs <= RAFT_NUMBER_MAX &&
           (ours == 0 || theirs <= ours || theirs - ours <= RAFT_AHEAD_MAX);
}

bool raft_msg_is_plausible(const struct raft *r, const struct raft_msg *m)
{
    raft_index last = r->log.last;

    return is_plausible_term_or_index(r->term, m->term) &&
           is_plausible_term_or_index(r->term, m->log_term) &&
           is_plausible_term_or_index(last, m->index) &&
           is_plausible_term_or_index(last, m->commit) && is_plausible_term_or_index(last, m->hint);
}

bool raft_is_reply_to_us(const struct raft *r, const struct raft_msg *answer)
{
    return is_reply_after_seq(r, answer, r->initial_seq);
}

static void on_message(struct raft *r, const struct raft_msg *m)
{
    if (!raft_msg_is_plausible(r, m)) {
        return;
    }
    if (!uuid_is_set(&r->cluster) || !uuid_equal(&m->cluster, &r->cluster) ||
        m->to != r->config.id || m->from == r->config.id || m->from == 0 || m->type <= 0 ||
        m->type >= RAFT_MSG_TYPE_COUNT) {
        return;
    }
    const struct message_handlers *row = &message_table[m->type];
    if (row->accepts_any_term) {
        row->handle(r, m);
        return;
    }
    if (m->term > r->term) {
        if (!may_raise_term(r, m)) {
            return;
        }
        role_follow(r, m->term, is_leader_message(m) ? m->from : 0, "a message of term # came",
                    m->term);
    }
    if (m->term < r->term) {
        if (row->handle_stale_term) {
            row->handle_stale_term(r, m);
        }
        return;
    }
    row->handle(r, m);
}

/* ---- Events ---- */

static int on_tick(struct raft *r, const struct raft_event *e)
{
    (void)e;
    if (r->state == RAFT_LEADER) {
        leader_tick(r);
    } else {
        election_tick(r);
    }
    return 0;
}

static int on_message_event(struct raft *r, const struct raft_event *e)
{
    if (!e->message) {
        return -RD_EINVALID;
    }
    on_message(r, e->message);
    return 0;
}

static int on_propose(struct raft *r, const struct raft_event *e)
{
    if (!e->propose.data || e->propose.data->size > RAFT_PAYLOAD_MAX) {
        return -RD_EINVALID;
    }
    if (r->state != RAFT_LEADER || r->transfer.phase >= TRANSFER_HOLD) {
        r->fx->propose_code = r->state == RAFT_LEADER ? -RD_ETRANSFER : -RD_ENOT_LEADER;
        return 0;
    }
    replication_append(r, e->propose.is_noop ? RAFT_ENTRY_NOOP : RAFT_ENTRY_COMMAND,
                       e->propose.data);
    for (uint32_t i = 0; i < r->peers_count; i++) {
        if (e->propose.commit_awaited_by_all || r->peers[i].id == e->propose.commit_awaited_by) {
            r->peers[i].awaited_commit_index = r->log.last;
        }
    }
    r->fx->propose_code = 0;
    r->fx->propose_index = r->log.last;
    r->fx->propose_term = r->term;
    return 0;
}

static int on_read(struct raft *r, const struct raft_event *e)
{
    read_request(r, e->read.token);
    return 0;
}

static int on_persisted(struct raft *r, const struct raft_event *e)
{
    if (r->saves_done == r->saves_started) {
        return -RD_EINVALID;
    }
    save_on_persisted(r, e);
    /* The requests for votes wait for the node's own vote and for entries, but not for trimming. */
    bool has_promises = e->persisted.index > 0 || r->saves_done == r->hard_state_save_number;
    if (r->state == RAFT_CANDIDATE && save_hard_is_durable(r) && has_promises) {
        election_own_vote_saved(r);
    }
    if (r->state == RAFT_LEADER) {
        replication_advance_commit(r);
    }
    return 0;
}

/* Restarts the timers after the process was paused, because all knowledge of other nodes is
 * outdated. A leader gives its followers time to answer, and a follower gives its leader time (trap
 * 33). */
static int on_process_paused(struct raft *r, const struct raft_event *e)
{
    (void)e;
    timing_reset_after_pause(r);
    if (r->state == RAFT_LEADER) {
        r->leader_since = r->commit_advanced_at = r->now;
        r->heartbeat_deadline = r->now;
    } else {
        role_timer_reset(r);
    }
    return 0;
}

static int on_disk_stall_changed(struct raft *r, const struct raft_event *e)
{
    r->disk_stalled = e->disk.stalled;
    if (r->state != RAFT_LEADER) {
        role_timer_reset(r);
    }
    if (!r->disk_stalled || r->state == RAFT_FOLLOWER || r->state == RAFT_UNCONFIGURED) {
        return 0;
    }
    static const char why[] = "disk: a log commit is overdue, # entries wait for it";
    uint64_t waiting = r->log.last - r->durable_index;
    if (r->state != RAFT_LEADER || !transfer_start_urgent(r, why, waiting)) {
        role_follow(r, r->term, 0, why, waiting);
    }
    return 0;
}

static int on_link_down(struct raft *r, const struct raft_event *e)
{
    struct progress *p = r->state == RAFT_LEADER ? peers_find(r, e->peer) : NULL;

    if (p) {
        progress_start_probing(p);
        p->link_down_seq = r->seq + 1; /* answers to earlier messages do not count */
    } else if (r->state != RAFT_LEADER && e->peer == r->leader) {
        read_fail_all(r, -RD_ENOT_READY); /* the request may be lost: the caller asks again */
    }
    return 0;
}

static int on_peer_gone(struct raft *r, const struct raft_event *e)
{
    loyalty_on_peer_gone(r, e->peer);
    return 0;
}

static int on_create_cluster(struct raft *r, const struct raft_event *e)
{
    const struct raft_membership *m = e->founding.membership;
    const struct raft_member *self = m ? membership_find(m, r->config.id) : NULL;

    if (r->log.last != 0 || !self || self->role != RAFT_VOTER ||
        !uuid_equal(&self->store_id, &r->config.store_id) || !uuid_is_set(e->founding.cluster)) {
        return -RD_EINVALID;
    }
    struct raft_entry entry = {.index = 1, .type = RAFT_ENTRY_MEMBERSHIP};
    r->cluster = *e->founding.cluster;
    /* A new term, so that no other node can have an entry with the same term. */
    role_follow(r, r->term + 1, 0, "founded a cluster of # members", m->members_count);
    r->vote = r->config.id;
    entry.term = r->term;
    entry.data = membership_encode(m);
    rd_assert(raft_log_append(r, &entry) == 0);
    blob_unref(entry.data);
    if (e->founding.command) {
        replication_append(r, RAFT_ENTRY_COMMAND, e->founding.command);
    }
    /* The others must learn of the cluster before they can vote. */
    bool alone = membership_voter_count(m) == 1;
    r->election_deadline = r->now + (alone ? 0 : r->config.election_timeout_ms / 5);
    return 0;
}

static int on_join_cluster(struct raft *r, const struct raft_event *e)
{
    if (r->log.last != 0 || !uuid_is_set(e->founding.cluster)) {
        return -RD_EINVALID;
    }
    if (uuid_equal(&r->cluster, e->founding.cluster)) {
        return 0;
    }
    r->cluster = *e->founding.cluster;
    save_set_hard_dirty(r);
    role_follow(r, r->term, 0, "joined a cluster", 0);
    return 0;
}

static int on_membership_change(struct raft *r, const struct raft_event *e)
{
    const struct raft_change *c = e->change;
    bool is_valid = c && c->kind > 0 && c->kind < RAFT_CHANGE_COUNT && c->id != 0 &&
                    (c->kind != RAFT_CHANGE_ADD || (uuid_is_set(&c->store_id) && c->address[0])) &&
                    (c->kind != RAFT_CHANGE_ACCEPT_INVITE || uuid_is_set(&c->store_id));

    if (!is_valid) {
        return -RD_EINVALID;
    }
    change_request(r, c);
    return 0;
}

static int on_transfer(struct raft *r, const struct raft_event *e)
{
    transfer_request(r, &e->transfer);
    return 0;
}

static int on_removed(struct raft *r, const struct raft_event *e)
{
    (void)e;
    if (r->state == RAFT_LEADER) {
        return 0; /* a majority follows this leader, so it is a member */
    }
    r->removed = true;
    if (r->state != RAFT_UNCONFIGURED) {
        role_follow(r, r->term, 0, "removed from the cluster", 0);
    }
    return 0;
}

static int on_claims_released(struct raft *r, const struct raft_event *e)
{
    (void)e;
    claims_announce_release(r);
    return 0;
}

static int on_shutdown_begun(struct raft *r, const struct raft_event *e)
{
    (void)e;
    r->is_shutting_down = true;
    if (r->state == RAFT_PRE_CANDIDATE || r->state == RAFT_CANDIDATE) {
        role_follow(r, r->term, 0, "about to stop", 0);
    }
    return 0;
}

static int on_snapshot_send(struct raft *r, const struct raft_event *e)
{
    snapshot_send(r, e->piece);
    return 0;
}

static int on_snapshot_piece_handled(struct raft *r, const struct raft_event *e)
{
    snapshot_answer_piece(r, e);
    return 0;
}

static int on_snapshot_installed(struct raft *r, const struct raft_event *e)
{
    snapshot_installed(r, e->snapshot.message, e->snapshot.point);
    return 0;
}

static int on_flush(struct raft *r, const struct raft_event *e)
{
    (void)e;
    if (r->state == RAFT_LEADER) {
        leader_send_pending(r);
    }
    return 0;
}

typedef int event_handler(struct raft *r, const struct raft_event *e);

static event_handler *const event_table[RAFT_EV_COUNT] = {
    [RAFT_EV_TICK] = on_tick,
    [RAFT_EV_MESSAGE] = on_message_event,
    [RAFT_EV_PROPOSE] = on_propose,
    [RAFT_EV_READ] = on_read,
    [RAFT_EV_PERSISTED] = on_persisted,
    [RAFT_EV_PAUSED] = on_process_paused,
    [RAFT_EV_DISK] = on_disk_stall_changed,
    [RAFT_EV_LINK_DOWN] = on_link_down,
    [RAFT_EV_FOUND] = on_create_cluster,
    [RAFT_EV_ADOPT] = on_join_cluster,
    [RAFT_EV_CHANGE] = on_membership_change,
    [RAFT_EV_TRANSFER] = on_transfer,
    [RAFT_EV_REMOVED] = on_removed,
    [RAFT_EV_CLAIMS_RELEASED] = on_claims_released,
    [RAFT_EV_RETIRE] = on_shutdown_begun,
    [RAFT_EV_SNAPSHOT_SEND] = on_snapshot_send,
    [RAFT_EV_PIECE_TAKEN] = on_snapshot_piece_handled,
    [RAFT_EV_INSTALLED] = on_snapshot_installed,
    [RAFT_EV_FLUSH] = on_flush,
    [RAFT_EV_GONE] = on_peer_gone,
};

int raft_step(struct raft *r, mono_ms now, const struct raft_event *event, struct raft_effects *fx)
{
    if (event->type <= 0 || event->type >= RAFT_EV_COUNT) {
        return -RD_EINVALID;
    }
    rd_assert(!r->fx); /* the core is never called during a step (trap 49) */
    r->now = mono_later(now, r->now);
    r->fx = fx;
    transfer_end_expired_wait(r);
    int rc = event_table[event->type](r, event);
    r->fx = NULL;
    return rc;
}

mono_ms raft_deadline(const struct raft *r)
{
    if (r->state == RAFT_LEADER) {
        return leader_deadline(r);
    }
    return election_may_campaign(r) ? r->election_deadline : UINT64_MAX;
}

/* ---- View ---- */

void raft_view_get(const struct raft *r, struct raft_view *out)
{
    *out = (struct raft_view){
        .state = r->state,
        .cluster = r->cluster,
        .term = r->term,
        .vote = r->vote,
        .leader = r->leader,
        .leader_has_committed = r->leader && rlog_term(&r->log, r->commit) == r->term,
        .leader_contact = r->leader_contact.heard_at,
        .gone_leader = r->gone_leader,
        .commit = r->commit,
        .base_index = r->log.base.index,
        .last_index = r->log.last,
        .last_term = rlog_last_term(&r->log),
        .last_chain_hash = r->log.last_chain_hash,
        .durable_index = r->durable_index,
        .is_hard_state_durable = save_hard_is_durable(r),
        .disk_stalled = r->disk_stalled,
        .removed = r->removed,
        .change_pending = membership_in_force(r)->index > r->commit,
        .transfer_target = r->transfer.phase ? r->transfer.target : 0,
        .transfer_phase = r->transfer.phase,
        .transfer_stops_programs =
            r->transfer.phase >=
            (r->transfer.holder_stop_began_at ? TRANSFER_CATCH_UP : TRANSFER_STOP),
        .program_stop_limit_ms = r->transfer.phase == TRANSFER_STOP
                                     ? (uint32_t)min_u64(r->transfer.holder_stop_deadline -
                                                             r->transfer.holder_stop_began_at,
                                                         UINT32_MAX)
                                     : 0,
        .claims_allowed_at = claims_allowed_from(r),
        .claims_handed_over_by =
            r->now < r->claims_received.expires_at ? r->claims_received.peer : 0,
        .votes_are_slow = timing_votes_are_slow(r),
        .save_ms = r->timing.save_ms,
        .vote_reply_ms = r->timing.vote_reply_ms,
        .takeover_timeout_ms = r->takeover_timeout_ms,
    };
}

struct uuid raft_cluster(const struct raft *r)
{
    return r->cluster;
}

raft_term raft_term_at(const struct raft *r, raft_index index)
{
    return index < r->log.base.index ? 0 : rlog_term(&r->log, index);
}

uint32_t raft_read_entries(struct raft *r, raft_index first, uint32_t count_max, uint64_t bytes_max,
                           struct raft_entry *out)
{
    return rlog_read(&r->log, first, count_max, bytes_max, out);
}
