/* The leader's list of followers: the members, and removed members that have not learned of their
 * removal yet. */
#include <string.h>

#include "base/minmax.h"
#include "core/raft/internal.h"

/* A removed member gets the log for at most this many election timeouts. */
enum { REMOVAL_NOTICE_TIMEOUTS = 10 };

struct progress *peers_find(const struct raft *r, raft_id id)
{
    for (uint32_t i = 0; i < r->peers_count; i++) {
        if (r->peers[i].id == id) {
            return &r->peers[i];
        }
    }
    return NULL;
}

/* ---- The list ---- */

/* Adds a follower. The newest entry is sent to it first, because a refusal then shows how much it
 * lacks. */
static void peer_add(struct raft *r, const struct raft_member *m)
{
    r->peers = mem_grow(r->peers, r->peers_count, &r->peers_capacity, sizeof *r->peers);
    progress_init(&r->peers[r->peers_count++], m, r->log.last, r->config.inflight_msgs_max, r->now);
}

static void peer_drop(struct raft *r, struct progress *p)
{
    progress_done(p);
    *p = r->peers[--r->peers_count];
}

/* Flags a follower as removed. It keeps getting the log for a limited time, until it learns of its
 * removal. */
static void peer_set_removed(const struct raft *r, struct progress *p)
{
    p->removal_index = membership_in_force(r)->index;
    p->removal_notice_deadline =
        r->now + REMOVAL_NOTICE_TIMEOUTS * (mono_ms)r->config.election_timeout_ms;
}

void peers_sync_with_membership(struct raft *r)
{
    const struct raft_membership *m = membership_in_force(r);

    for (uint32_t i = r->peers_count; i > 0; i--) {
        struct progress *p = &r->peers[i - 1];
        const struct raft_member *member = membership_find(m, p->id);
        if (member && member->added_at_index != p->member_session) {
            /* removed and added again: its earlier progress does not count (trap 12) */
            peer_drop(r, p);
        } else if (member) {
            memcpy(p->address, member->address, sizeof p->address);
        } else if (!p->removal_index) {
            peer_set_removed(r, p);
        }
    }
    for (uint32_t i = 0; i < m->members_count; i++) {
        if (m->members[i].id != r->config.id && !peers_find(r, m->members[i].id) &&
            !membership_is_invitation(&m->members[i].store_id)) {
            peer_add(r, &m->members[i]);
        }
    }
}

void peers_drop_removed(struct raft *r)
{
    for (uint32_t i = r->peers_count; i > 0; i--) {
        struct progress *p = &r->peers[i - 1];
        bool knows = p->removal_sent_seq && p->ack_seq >= p->removal_sent_seq;
        if (p->removal_index && (knows || r->now >= p->removal_notice_deadline)) {
            peer_drop(r, p);
        }
    }
}

void peers_free(struct raft *r)
{
    for (uint32_t i = 0; i < r->peers_count; i++) {
        progress_done(&r->peers[i]);
    }
    mem_free(r->peers);
    r->peers = NULL;
    r->peers_count = r->peers_capacity = 0;
}

/* ---- Answers ---- */

struct progress *peers_record_reply(struct raft *r, const struct raft_msg *m)
{
    struct progress *p = r->state == RAFT_LEADER ? peers_find(r, m->from) : NULL;

    /* Ignore unknown senders (trap 21), members that were added again since (trap 12), and sequence
     * numbers that were not sent in this term (rule 126). */
    if (!p || m->session != p->member_session ||
        !is_reply_after_seq(r, m, r->vote_round_start_seq) || m->stamp > r->now ||
        (!m->reject && m->index > r->log.last)) {
        return NULL;
    }
    p->last_reply_at = r->now;
    p->unanswered_heartbeats = 0;
    p->ack_seq = max_u64(m->seq, p->ack_seq);
    p->acked_sent_at = mono_later(m->stamp, p->acked_sent_at);
    p->round_trip_ms = r->now - p->acked_sent_at;
    return p;
}

bool raft_get_peer_view(const struct raft *r, raft_id id, struct raft_peer_view *out)
{
    if (r->state != RAFT_LEADER) {
        return false;
    }
    if (id == r->config.id) {
        *out = (struct raft_peer_view){.match = r->durable_index, .last_reply_at = r->now};
        return true;
    }
    const struct progress *p = peers_find(r, id);
    if (p) {
        *out = (struct raft_peer_view){.match = p->match, .last_reply_at = p->last_reply_at};
    }
    return p;
}

bool raft_removed_peer_at(const struct raft *r, uint32_t number, raft_id *id, const char **address)
{
    for (uint32_t i = 0; i < r->peers_count; i++) {
        if (r->peers[i].removal_index && number-- == 0) {
            *id = r->peers[i].id;
            *address = r->peers[i].address;
            return true;
        }
    }
    return false;
}
