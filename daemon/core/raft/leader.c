/* The leader role: how it starts, what it does in each turn, and how it ends when the leader loses
 * the majority (thesis 6.2) or commits nothing. */
#include "core/raft/internal.h"

/* The most heartbeat rounds for reads per R, so that readers do not fill a slow link with them. */
enum { ROUNDS_PER_R = 5 };

void leader_start(struct raft *r)
{
    rd_assert(save_hard_is_durable(r) && r->peers_count == 0);
    r->leader_since = r->commit_moved = r->now;
    r->heartbeat_deadline = r->now + r->config.heartbeat_ms;
    r->commit_notice_deadline = UINT64_MAX;
    r->round_wanted = r->renewal_wanted = false;
    r->term_start = r->log.last + 1;
    struct blob *payload = r->config.announcement ? blob_copy(&r->config.announcement, 1) : NULL;
    replication_append(r, RAFT_ENTRY_NOOP, payload);
    blob_unref(payload);
    peers_sync(r);
    leader_flush(r);
}

void leader_flush(struct raft *r)
{
    change_auto_promote(r);
    peers_drop_removed(r);
    if (r->now >= r->heartbeat_deadline) {
        replication_heartbeat(r);
    } else if (r->now >= read_round_due(r)) {
        r->round_after = r->now + loyalty_short_ms(r->lease_base_ms) / ROUNDS_PER_R;
        replication_round(r);
    } else if (r->now >= lease_renewal_due(r)) {
        replication_round(r);
    }
    if (r->reads_count > 0 && membership_voters(raft_in_force(r)) == 1) {
        read_check_round(r); /* otherwise only a follower's reply does this */
    }
    replication_send(r);
    transfer_advance(r);
}

/* ---- Time ---- */

/* Returns the time from which the follower's silence counts: its last answer or, before the first
 * one, the earliest time at which an answer could have come. */
static mono_ms silence_start(const struct raft *r, const struct progress *p)
{
    return p->contact > r->leader_since ? p->contact : r->leader_since + r->timing.reply_ms;
}

static uint64_t value_contact(const struct raft *r, raft_id voter, mono_ms now)
{
    const struct progress *p = peers_find(r, voter);

    if (voter == r->config.id) {
        return now;
    }
    return p ? silence_start(r, p) : 0;
}

static mono_ms quorum_deadline(const struct raft *r)
{
    return quorum_reached(r, value_contact, r->now) + r->config.election_timeout_ms;
}

/* Hands over or steps down because a majority answers but does not store entries, as when its disks
 * hang or large messages are lost. Another leader may be able to commit without these nodes, so the
 * other voters stand first. */
static void resign_after_stall(struct raft *r)
{
    static const char why[] = "nothing was committed for # ms, though a majority answers";
    mono_ms waited = r->now - r->commit_moved;

    if (r->transfer.phase == TRANSFER_NONE && !transfer_start_urgent(r, why, waited)) {
        transfer_step_down(r, why);
    }
}

mono_ms leader_deadline(const struct raft *r)
{
    mono_ms deadline = mono_earlier(r->heartbeat_deadline, r->commit_notice_deadline);

    deadline = mono_earlier(deadline, read_round_due(r));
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
        mono_ms silent = r->now - quorum_reached(r, value_contact, r->now);
        role_follow(r, r->term, 0, "no majority heard for # ms", silent);
        return;
    }
    if (r->now >= r->heartbeat_deadline) {
        replication_heartbeat(r);
    }
    transfer_tick(r);
    if (r->state == RAFT_LEADER && stall_timed_out(r)) {
        resign_after_stall(r);
    }
}
