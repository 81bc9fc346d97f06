/* The leader role: how it starts, what it does in each turn, and how it ends when the leader loses
 * the majority (thesis 6.2) or commits nothing. */
#include "core/raft/internal.h"

/* The most heartbeat rounds for reads per R, so that readers do not fill a slow link with them. */
enum { ROUNDS_PER_R = 5 };

void leader_start(struct raft *r)
{
    rd_assert(save_hard_is_durable(r) && r->peers_count == 0);
    r->leader_since = r->commit_advanced_at = r->now;
    r->heartbeat_deadline = r->now + r->config.heartbeat_ms;
    r->commit_notice_deadline = UINT64_MAX;
    r->read_round_wanted = r->lease_renewal_wanted = false;
    r->term_start_index = r->log.last + 1;
    struct blob *payload =
        r->config.first_noop_payload ? blob_copy(&r->config.first_noop_payload, 1) : NULL;
    replication_append(r, RAFT_ENTRY_NOOP, payload);
    blob_unref(payload);
    peers_sync_with_membership(r);
    leader_send_pending(r);
}

void leader_send_pending(struct raft *r)
{
    change_auto_promote(r);
    peers_drop_removed(r);
    if (r->now >= r->heartbeat_deadline) {
        replication_periodic_heartbeat(r);
    } else if (r->now >= read_next_heartbeat_at(r)) {
        r->next_read_round_at =
            r->now + loyalty_short_no_vote_ms(r->min_election_timeout_ms) / ROUNDS_PER_R;
        replication_heartbeat_round(r);
    } else if (r->now >= lease_renewal_due(r)) {
        replication_heartbeat_round(r);
    }
    if (r->reads_count > 0 && membership_voter_count(membership_in_force(r)) == 1) {
        read_answer_confirmed(r); /* otherwise only a follower's reply does this */
    }
    replication_send(r);
    transfer_advance(r);
}

/* ---- Time ---- */

/* Returns the time from which the follower's silence counts: its last answer or, before the first
 * one, the earliest time at which an answer could have come. */
static mono_ms follower_silent_since(const struct raft *r, const struct progress *p)
{
    return p->last_reply_at > r->leader_since ? p->last_reply_at
                                              : r->leader_since + r->timing.vote_reply_ms;
}

static uint64_t voter_last_contact(const struct raft *r, raft_id voter, mono_ms now)
{
    const struct progress *p = peers_find(r, voter);

    if (voter == r->config.id) {
        return now;
    }
    return p ? follower_silent_since(r, p) : 0;
}

static mono_ms quorum_deadline(const struct raft *r)
{
    return quorum_reached_value(r, voter_last_contact, r->now) + r->config.election_timeout_ms;
}

/* Hands over or steps down because a majority answers but does not store entries, as when its disks
 * hang or large messages are lost. Another leader may be able to commit without these nodes, so the
 * other voters stand first. */
static void resign_after_stall(struct raft *r)
{
    static const char why[] = "nothing was committed for # ms, though a majority answers";
    mono_ms waited = r->now - r->commit_advanced_at;

    if (r->transfer.phase == TRANSFER_NONE && !transfer_start_urgent(r, why, waited)) {
        transfer_step_down(r, why);
    }
}

mono_ms leader_deadline(const struct raft *r)
{
    mono_ms deadline = mono_earlier(r->heartbeat_deadline, r->commit_notice_deadline);

    deadline = mono_earlier(deadline, read_next_heartbeat_at(r));
    deadline = mono_earlier(deadline, lease_renewal_due(r));
    deadline = mono_earlier(deadline, transfer_deadline(r));
    if (r->transfer.phase == TRANSFER_NONE) {
        deadline = mono_earlier(deadline, stall_deadline(r));
    }
    return mono_earlier(deadline, quorum_deadline(r));
}

void leader_tick(struct raft *r)
{
    if (r->now >= quorum_deadline(r)) { /* check-quorum (thesis 6.2) */
        mono_ms silent = r->now - quorum_reached_value(r, voter_last_contact, r->now);
        role_follow(r, r->term, 0, "no majority heard for # ms", silent);
        return;
    }
    if (r->now >= r->heartbeat_deadline) {
        replication_periodic_heartbeat(r);
    }
    transfer_tick(r);
    if (r->state == RAFT_LEADER && stall_timed_out(r)) {
        resign_after_stall(r);
    }
}
