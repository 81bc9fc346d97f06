#include <inttypes.h>
#include <stdio.h>

#include "base/minmax.h"
#include "core/node/internal.h"

#define ADVICE "raise raft.election_timeout (%" PRIu32 " ms)"

void slowness_record_reply(struct node *n, const struct raft_msg *m)
{
    struct node_peer *peer = known_find_peer(n, m->from);
    bool is_answer = m->type == RAFT_MSG_APPEND_REPLY || m->type == RAFT_MSG_PRE_VOTE_REPLY ||
                     m->type == RAFT_MSG_VOTE_REPLY;

    if (!peer || !is_answer || !raft_is_reply_to_us(n->raft, m) || m->stamp > n->now) {
        return;
    }
    struct peer_round_trips *s = &peer->round_trips;
    uint64_t took_ms = n->now - m->stamp;

    if (m->stamp >= s->measured_at) {
        s->previous_ms = s->last_ms;
        s->last_ms = took_ms;
        s->measured_at = n->now;
    }
    s->last_ms = min_u64(s->last_ms, took_ms);
    s->vote_ms = m->type == RAFT_MSG_VOTE_REPLY ? took_ms : s->vote_ms;
}

/* Returns the member's recent round-trip time, or UINT64_MAX if it has been silent for too long to
 * know. */
static uint64_t member_round_trip_ms(const struct node *n, raft_id id, bool of_votes, mono_ms now)
{
    const struct node_peer *peer = known_find_peer(n, id);

    if (id == n->config.raft.id) {
        return 0;
    }
    if (!peer || !peer->is_link_up || !peer->last_heard_at) {
        return UINT64_MAX;
    }
    const struct peer_round_trips *s = &peer->round_trips;
    uint64_t vote_ms = of_votes && peer->hello.disk == PEER_DISK_SLOW ? s->vote_ms : 0;
    uint64_t ms = max_u64(min_u64(s->last_ms, s->previous_ms), vote_ms);

    return now < peer->last_heard_at + 2 * (n->config.raft.election_timeout_ms + ms) ? ms
                                                                                     : UINT64_MAX;
}

/* Returns the time within which the fastest majority answers, or UINT64_MAX if no majority
 * answers. */
static uint64_t majority_round_trip_ms(const struct node *n, bool of_votes, mono_ms now)
{
    const struct raft_membership *m = raft_membership(n->raft);
    uint64_t times[RAFT_MEMBERS_MAX];
    uint64_t best = UINT64_MAX;

    for (uint32_t i = 0; i < m->members_count; i++) {
        bool votes = m->members[i].role == RAFT_VOTER;
        times[i] = votes ? member_round_trip_ms(n, m->members[i].id, of_votes, now) : UINT64_MAX;
    }
    for (uint32_t i = 0; i < m->members_count; i++) {
        uint32_t as_fast = 0;
        for (uint32_t k = 0; k < m->members_count; k++) {
            as_fast += times[k] <= times[i];
        }
        best = as_fast >= membership_quorum(m) && times[i] < best ? times[i] : best;
    }
    return best;
}

/* Writes an explanation and returns true if the majority answers too slowly for a lease. A lease
 * has to last until the next heartbeat is answered. It lasts 0.8 election timeouts, and delays
 * vary. */
bool slowness_explain_answers(const struct node *n, mono_ms now, char *text, size_t size)
{
    uint32_t timeout_ms = known_election_timeouts(n).shortest;
    uint64_t ms = majority_round_trip_ms(n, false, now);

    if (ms == 0 || ms == UINT64_MAX ||
        ms + n->config.raft.heartbeat_ms < (uint64_t)timeout_ms * 7 / 10) {
        return false;
    }
    (void)snprintf(text, size,
                   "an answer of the majority takes %" PRIu64 " ms, too long for a lease: " ADVICE,
                   ms, timeout_ms);
    return true;
}

bool slowness_explain_votes(const struct node *n, mono_ms now, char *text, size_t size)
{
    uint32_t timeout_ms = n->config.raft.election_timeout_ms;
    uint64_t ms = majority_round_trip_ms(n, true, now);
    const struct raft_view view = core_view(n);

    if (!view.votes_are_slow || ms == UINT64_MAX) {
        return false;
    }
    ms = min_u64(ms, view.vote_reply_ms);
    if (2 * (uint64_t)view.save_ms + ms <= timeout_ms) {
        return false;
    }
    (void)snprintf(text, size, "a commit takes %" PRIu32 " ms, an answer %" PRIu64 " ms: " ADVICE,
                   view.save_ms, ms, timeout_ms);
    return true;
}
