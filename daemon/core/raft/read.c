/* Linearizable reads, by lease or by a round of heartbeats that begins after the read arrived
 * (thesis 6.4). */
#include <string.h>

#include "base/err.h"
#include "base/minmax.h"
#include "core/raft/internal.h"

/* The most reads that wait for a round. Beyond that, the oldest one has to be retried. */
enum { READS_MAX = 4096 };

static void answer_read(struct raft *r, const struct pending_read *read, int code)
{
    if (read->from == 0) {
        effects_add_read_result(r, read->token, code, read->index);
        return;
    }
    struct raft_msg *reply = effects_begin_message(r, RAFT_MSG_READ_INDEX_REPLY, read->from);
    reply->seq = read->token;
    reply->stamp = read->request_sent_at;
    reply->session = read->member_session;
    reply->reject = code != 0;
    reply->index = code ? 0 : read->index;
    effects_send(r, !save_hard_is_durable(r));
    struct progress *p = r->state == RAFT_LEADER ? peers_find(r, read->from) : NULL;
    if (p && code == 0) {
        p->needs_commit_for_read = true;
    }
}

static void reads_drop_first(struct raft *r, uint32_t count)
{
    r->reads_count -= count;
    memmove(r->reads, r->reads + count, r->reads_count * sizeof *r->reads);
}

static void reads_add(struct raft *r, const struct pending_read *read)
{
    if (r->reads_count == READS_MAX) {
        answer_read(r, &r->reads[0], -RD_ENOT_READY);
        reads_drop_first(r, 1);
    }
    r->reads = mem_grow(r->reads, r->reads_count, &r->reads_capacity, sizeof *r->reads);
    r->reads[r->reads_count++] = *read;
}

void read_fail_all(struct raft *r, int code)
{
    for (uint32_t i = 0; i < r->reads_count; i++) {
        if (r->reads[i].from == 0) {
            answer_read(r, &r->reads[i], code);
        }
    }
    r->reads_count = 0;
}

static uint64_t voter_acked_seq(const struct raft *r, raft_id voter, mono_ms now)
{
    (void)now;
    const struct progress *p = peers_find(r, voter);

    return p ? p->ack_seq : UINT64_MAX;
}

/* Answers the reads whose round of heartbeats a majority has acknowledged. If an earlier round has
 * brought a lease, answers all reads. */
void read_answer_confirmed(struct raft *r)
{
    if (r->reads_count == 0) {
        return;
    }
    bool has_lease = raft_read_lease_remaining(r, r->now) > 0;
    uint64_t reached = has_lease ? UINT64_MAX : quorum_reached_value(r, voter_acked_seq, r->now);
    uint32_t done = 0;

    while (done < r->reads_count && r->reads[done].required_ack_seq <= reached) {
        answer_read(r, &r->reads[done], 0);
        done++;
    }
    reads_drop_first(r, done);
}

static uint64_t voter_reply_speed(const struct raft *r, raft_id voter, mono_ms now)
{
    (void)now;
    const struct progress *p = peers_find(r, voter);

    return UINT64_MAX - (p ? p->round_trip_ms : 0);
}

/* Returns true if the read lease should be renewed now, so that steady readers never wait. Each
 * round wakes all followers, so it begins only when a quarter of the lease plus two round trips are
 * left. */
static bool should_renew_read_lease(const struct raft *r, uint32_t lease)
{
    mono_ms round_trip = UINT64_MAX - quorum_reached_value(r, voter_reply_speed, r->now);

    return r->now >= r->next_read_round_at && lease <= lease_read_length_ms(r) / 4 + 2 * round_trip;
}

static void handle_read_as_leader(struct raft *r, struct pending_read *read)
{
    /* Until an entry of our own term is committed, our commit index may be lower than what was
     * acknowledged before. Our no-op comes after all of that (trap 38). */
    read->index = max_u64(r->commit, r->term_start_index);
    uint32_t lease = raft_read_lease_remaining(r, r->now);
    if (lease > 0) {
        answer_read(r, read, 0);
        r->read_round_wanted |= should_renew_read_lease(r, lease);
        return;
    }
    read->required_ack_seq = r->seq + 1; /* only messages sent from now on count */
    reads_add(r, read);
    r->read_round_wanted = true;
}

mono_ms read_next_heartbeat_at(const struct raft *r)
{
    return r->read_round_wanted ? r->next_read_round_at : UINT64_MAX;
}

void read_request(struct raft *r, uint64_t token)
{
    struct pending_read read = {.token = token};

    if (r->state == RAFT_LEADER) {
        handle_read_as_leader(r, &read);
        return;
    }
    if (r->leader == 0) {
        answer_read(r, &read, -RD_ENO_LEADER);
        return;
    }
    struct raft_msg *ask = effects_begin_message(r, RAFT_MSG_READ_INDEX, r->leader);
    ask->seq = read.required_ack_seq = ++r->seq;
    ask->stamp = read.request_sent_at = r->now;
    effects_send(r, !save_hard_is_durable(r));
    reads_add(r, &read);
}

void read_on_request(struct raft *r, const struct raft_msg *m)
{
    struct pending_read read = {.from = m->from,
                                .token = m->seq,
                                .member_session = m->session,
                                .request_sent_at = m->stamp};

    if (r->state == RAFT_LEADER && m->term == r->term) {
        handle_read_as_leader(r, &read);
    } else {
        answer_read(r, &read, -RD_ENOT_LEADER);
    }
}

void read_on_reply(struct raft *r, const struct raft_msg *m)
{
    if (r->state != RAFT_FOLLOWER || m->from != r->leader) {
        return;
    }
    for (uint32_t i = 0; i < r->reads_count; i++) {
        if (r->reads[i].required_ack_seq == m->seq && r->reads[i].request_sent_at == m->stamp) {
            struct pending_read read = r->reads[i];
            read.index = m->index;
            r->reads_count--;
            memmove(&r->reads[i], &r->reads[i + 1], (r->reads_count - i) * sizeof *r->reads);
            answer_read(r, &read, m->reject ? -RD_ENOT_LEADER : 0);
            return;
        }
    }
}
