/* When two states count as one. Sequence numbers and measured durations differ on each path, so
 * they are left out. Without `timed`, so are nearly all times.
 *
 * Each byte of the core's structs counts, unless its field is listed here. So a new field can
 * make a search too large, which fails. It cannot hide states. */
#include <string.h>

#include "explore.h"

struct mask { /* the bits of a struct that count */
    uint32_t count, at[sizeof(struct raft) / 8];
    uint64_t bits[sizeof(struct raft) / 8];
};
static struct mask of_core, of_transfer, of_peer, of_read, of_message;

static void mask_set(struct mask *m, const void *pattern, size_t size)
{
    for (uint32_t at = 0; at < size; at += 8) {
        memcpy(&m->bits[m->count], (const char *)pattern + at, 8);
        m->at[m->count] = at;
        m->count += m->bits[m->count] != 0;
    }
}

#if __has_builtin(__builtin_clear_padding)
#define CLEAR_PADDING __builtin_clear_padding
#else
#define CLEAR_PADDING (void)/* that may split equal states */
#endif

/* clang-format off */
#define X(field) memset(&s.field, 0, sizeof s.field);
#define MASK(mask, type, fields) \
    { struct type s; memset(&s, 0xff, sizeof s); CLEAR_PADDING(&s); fields mask_set(&mask, &s, sizeof s); }

void fingerprint_init(void)
{
    MASK(of_core, raft,
        /* Constant, or it follows from the log and the disk: */
        X(config) X(prng) X(mesh) X(fx) X(log.base.membership) X(log.cached_entries) X(log.ring_capacity)
        X(log.ring_head) X(log.cached_count) X(log.cached_bytes) X(log.term_ranges) X(log.ranges_count)
        X(log.ranges_capacity) X(memberships) X(memberships_count) X(memberships_capacity) X(membership_indexes)
        X(membership_index_capacity) X(peers_capacity) X(reads_capacity) X(applied_at_restart) X(term_start_index)
        /* The functions below count it, where it matters: */
        X(state) X(leader) X(vote) X(commit) X(votes) X(votes_count) X(pre_vote_rounds) X(peers) X(reads)
        X(transfer) X(seq) X(vote_round_start_seq) X(leader_contact.heard_at) X(leader_contact.leader) X(gone_leader) X(refuse_votes_until)
        X(vote_pending_until) X(election_deadline) X(heartbeat_deadline) X(claim_issued_until) X(claim_held_until)
        X(claims_given) X(claims_received) X(earlier_claims_end)
        /* Left out: */
        X(now) X(initial_seq) X(saves_started) X(saves_done) X(hard_state_save_number) X(takeover_timeout_ms) X(timing)
        X(leader_contact.term) X(led_until) X(failed_transfer_target) X(transfer_failed_at)
        X(leader_since) X(commit_advanced_at) X(commit_notice_deadline) X(next_read_round_at) X(last_heartbeat_round_at))
    MASK(of_transfer, transfer_state, X(timeout_now_seq) X(deadline) X(waits_until) X(claims_end_at) X(holder_stop_began_at) X(holder_stop_deadline))
    MASK(of_peer, progress,
        X(address) X(state) X(next) X(probe_prev_index) X(probe_first_seq) X(commit_sent) X(ack_seq) X(acked_sent_at)
        X(last_reply_at) X(link_down_seq) X(caught_up_as_of) X(removal_sent_seq) X(window_count)
        /* Left out: */
        X(round_trip_ms) X(unanswered_heartbeats) X(progressed_at) X(append_latency_ms) X(catch_up_end_index) X(catch_up_began_at) X(catch_up_start_index)
        X(last_catch_up_ms) X(last_catch_up_entries) X(removal_notice_deadline) X(inflight_window) X(window_head) X(window_bytes))
    MASK(of_read, pending_read, X(token) X(request_sent_at) X(required_ack_seq))
    MASK(of_message, raft_msg, X(cluster) X(seq) X(stamp) X(hint) X(hold_ms) X(entries) X(data))
}
/* clang-format on */

static uint64_t mix(uint64_t hash, uint64_t value)
{
    hash = (hash ^ value) * 0x9e3779b97f4a7c15U;
    return (hash ^ hash >> 29) + 0x632be59bd9b4e019U;
}

static uint64_t mix_all(const uint64_t *values, size_t count)
{
    return count ? mix(mix_all(values, count - 1), values[count - 1]) : 1;
}
#define MIX(...) mix_all((const uint64_t[]){__VA_ARGS__}, sizeof((uint64_t[]){__VA_ARGS__}) / 8)

static uint64_t masked(const struct mask *m, const void *data)
{
    uint64_t hash = 1, word;

    for (uint32_t i = 0; i < m->count; i++) {
        memcpy(&word, (const char *)data + m->at[i], 8);
        hash = mix(hash, word & m->bits[i]);
    }
    return hash;
}

static uint64_t age(mono_ms at, mono_ms most)
{
    return options[O_timed] && at ? min_u64(w.g.now - at, most) : most;
}

static uint64_t until(mono_ms at)
{
    return options[O_timed] && at > w.g.now ? at - w.g.now : 0;
}

static uint64_t hash_message(const struct raft_msg *m)
{
    return MIX(masked(&of_message, m), m->reject ? m->hint : 0, until(w.g.now + m->hold_ms),
               age(m->stamp, T),
               m->entries_count ? m->entries[m->entries_count - 1].chain_hash : 0);
}

/* Whether it answers matters only while a change or a hand-over can still come. */
static uint64_t hash_peer(const struct raft *r, const struct progress *p)
{
    const struct raft_membership *m = membership_in_force(r);
    const bool may_move = w.left[O_transfers] || w.left[O_stalls] || r->transfer.phase;
    bool may_change = false;

    for (uint32_t i = O_adds; i <= O_dismissals; i++) {
        may_change |=
            w.left[i] || (options[O_adds] && membership_voter_count(m) < m->members_count);
    }
    return MIX(masked(&of_peer, p), p->state == PROGRESS_PROBE ? p->probe_prev_index : p->match,
               p->state == PROGRESS_SNAPSHOT, p->removal_sent_seq != 0, age(p->acked_sent_at, T),
               may_move && progress_heard_within(p, 3 * r->config.heartbeat_ms + 1, w.g.now),
               may_change && progress_heard_within(p, T, w.g.now),
               may_change && !membership_is_voter(m, p->id) && w.g.now < p->caught_up_as_of + T,
               r->reads_count && p->ack_seq >= r->reads->required_ack_seq);
}

/* Equal messages that wait for the disk count once. */
static uint64_t hash_slow_disk(const host *h)
{
    const struct raft_entry *last = vdisk_entry(&h->disk, vdisk_last(&h->disk));
    uint64_t hashes[NUMBERS_MAX], sum = 0;

    rd_assert(h->parked_count <= NUMBERS_MAX);
    for (uint32_t i = 0; i < h->parked_count; i++) {
        uint32_t first = 0;

        hashes[i] = mix(hash_message(&h->parked[i].msg), h->parked[i].after - h->done);
        while (hashes[first] != hashes[i]) {
            first++;
        }
        sum += first == i ? hashes[i] : 0;
    }
    return MIX(sum, h->saves_count, h->raft->state, save_hard_is_durable(h->raft),
               h->disk.base.index, last ? last->chain_hash : 0);
}

static uint64_t hash_times(const host *h)
{
    const struct raft *r = h->raft;

    return MIX(
        age(r->leader_contact.heard_at, 2 * T), r->leader_contact.leader, r->gone_leader,
        until(r->refuse_votes_until), until(r->vote_pending_until),
        until(LEADS(h) ? r->heartbeat_deadline : r->election_deadline),
        until(r->claim_issued_until), until(r->claim_held_until), until(claims_allowed_from(r)),
        options[O_releases] ? MIX(until(r->claims_given.expires_at), until(r->earlier_claims_end))
                            : 0,
        until(w.of[h->id].claim_until));
}

/* `idle` is for a host that awaits no answer. It leaves out what its next timeout or resend
 * replaces. The choice of a vote matters only if a request can come twice. */
static void hash_host(const host *h)
{
    const struct raft *r = h->raft;
    const bool asks_twice =
        options[O_late] || options[O_repeats] || options[O_slow] || options[O_wide];
    uint64_t busy =
        MIX(r->state, r->leader, r->state == RAFT_PRE_CANDIDATE && r->pre_vote_rounds % 2);
    uint64_t idle = MIX(
        masked(&of_core, r), LEADS(h), asks_twice ? r->vote : r->vote != 0,
        LEADS(h) || options[O_trims] ? r->commit : 0, options[O_reads] ? r->leader : 0, h->disks,
        h->disk.term, h->disk.vote == r->vote, h->state.index,
        w.of[h->id].is_slow ? hash_slow_disk(h) : 0, h->piece.type ? hash_message(&h->piece) : 0);

    for (uint32_t i = 0; i < r->votes_count && !LEADS(h); i++) {
        busy += MIX(r->votes[i].id, r->votes[i].granted);
    }
    for (const struct progress *p = r->peers; p < r->peers + r->peers_count; p++) {
        idle += hash_peer(r, p);
        busy += MIX(p->id, p->state, p->next, p->window_count, p->commit_sent);
    }
    for (const struct pending_read *x = r->reads; x < r->reads + r->reads_count; x++) {
        idle = MIX(idle, masked(&of_read, x), x->from ? 0 : x->token);
    }
    if (r->transfer.phase) {
        idle = MIX(idle, masked(&of_transfer, &r->transfer), !r->transfer.timeout_now_seq,
                   !r->transfer.holder_stop_deadline, until(transfer_deadline(r)),
                   until(r->transfer.claims_end_at));
    }
    w.of[h->id].idle = options[O_timed] ? MIX(idle, busy, hash_times(h)) : idle;
    w.of[h->id].busy = busy;
    w.of[h->id].hashed_at = w.g.now;
}

uint64_t fingerprint_without(raft_id down)
{
    uint64_t hash = mix(down, w.chain[w.commit]);

    EACH (h) {
        if (w.of[h->id].hashed_at != w.g.now) {
            hash_host(h);
        }
        hash = mix(hash, h->id == down ? 0 : w.of[h->id].idle);
    }
    return hash;
}

/* Of a sequence number, only its place among those that its issuer remembers counts. */
static uint64_t hash_queued(const struct raft_msg *m)
{
    const raft_id issuer = msgs_is_reply(m->type) ? m->to : m->from;
    const struct raft *r = w.g.cores[issuer].raft;
    const struct progress *p = peers_find(r, m->from + m->to - issuer);
    uint64_t place = 0;

    for (const struct raft_msg *x = w.g.queue; x < m && !IS_HELD(m); x++) {
        place += !IS_HELD(x) && x->from == m->from && x->to == m->to;
    }
    return MIX(hash_message(m), place, w.of[issuer].busy,
               is_reply_after_seq(r, m, r->vote_round_start_seq), p && m->seq >= p->probe_first_seq,
               r->reads_count && m->seq >= r->reads->required_ack_seq,
               r->state == RAFT_CANDIDATE ? w.leader_of[r->term] : 0);
}

uint64_t fingerprint(void)
{
    uint64_t hash = fingerprint_without(0);

    for (uint32_t i = 0; i < BUDGETS; i++) {
        hash = hash * (ANY + 2) + w.left[i];
    }
    for (uint32_t i = 0; i < w.g.queue_count; i++) {
        hash += hash_queued(&w.g.queue[i]);
    }
    return mix(hash, 0);
}
