/* Transitions to follower and candidate, and the cleanup when a leader steps down. The election
 * itself is in election.c. */
#include "core/raft/internal.h"

/* ---- The election timer ---- */

void role_timer_set(struct raft *r, uint32_t low, uint32_t high)
{
    r->election_deadline = r->now + prng_range(&r->prng, low, high);
}

void role_timer_set_randomized(struct raft *r, uint32_t time)
{
    role_timer_set(r, time, 2 * time);
    /* A node that refuses votes does not vote for itself either (trap 52). */
    if (r->refuse_votes_until > r->now + time) {
        r->election_deadline += r->refuse_votes_until - (r->now + time);
    }
}

void role_timer_reset(struct raft *r)
{
    role_timer_set_randomized(r, r->config.election_timeout_ms);
}

/* ---- Follower ---- */

/* Ends a running handover because this node stops leading. It has succeeded if TimeoutNow was sent,
 * and has failed otherwise. */
static void end_handover(struct raft *r)
{
    static const struct raft_reason none;
    struct raft_reason why = {.text = "leadership was lost before @ was told",
                              .text_arguments = {r->transfer.target}};

    if (r->transfer.phase == TRANSFER_SENT) {
        effects_transfer_ended(r, 0, &none);
    } else if (r->transfer.phase) {
        effects_transfer_ended(r, -RD_ETRANSFER_FAILED, &why);
    }
    r->transfer.phase = TRANSFER_NONE;
}

static void stop_leading(struct raft *r)
{
    /* Claims made under our lease may outlive our leadership. Until they expire, this node refuses
     * votes, as do the nodes that acknowledged the lease. Its own election timeout counts, because
     * the lease may have been longer than the shortest timeout known now allows. */
    mono_ms end = lease_end(r, r->config.election_timeout_ms, r->now);

    end_handover(r);
    r->refuse_votes_until = mono_later(r->refuse_votes_until, end);
    peers_free(r);
    r->commit_notice_deadline = UINT64_MAX;
    r->led_until = r->now;
}

/* Moves to a new term and clears the vote, because each term has its own vote (trap 26). */
static void enter_term(struct raft *r, raft_term term)
{
    timing_term_began(r);
    r->term = term;
    r->vote = 0;
    r->vote_pending_until = 0;
    save_set_hard_dirty(r);
}

void role_follow(struct raft *r, raft_term term, raft_id leader, const char *reason,
                 uint64_t number)
{
    rd_assert(term >= r->term);
    bool was_active = r->state != RAFT_FOLLOWER;

    if (r->state == RAFT_LEADER) {
        stop_leading(r);
    }
    if (term > r->term) {
        enter_term(r, term);
    }
    if (was_active || r->leader != leader) {
        effects_set_role_reason(r, was_active ? reason : NULL, number);
    }
    read_fail_all(r, -RD_ENOT_LEADER);
    r->state = RAFT_FOLLOWER;
    r->leader = leader;
    r->votes_count = 0;
    if (was_active) {
        role_timer_reset(r);
    }
}

/* ---- Candidate ---- */

void role_ask_vote(struct raft *r, const struct raft_member *member, enum raft_msg_type type,
                   raft_term term, bool transfer)
{
    if (member->role != RAFT_VOTER || member->id == r->config.id) {
        return;
    }
    struct raft_msg *ask = effects_begin_message(r, type, member->id);
    ask->term = term;
    ask->seq = ++r->seq;
    ask->stamp = r->now;
    ask->session = member->added_at_index;
    ask->index = r->log.last;
    ask->log_term = rlog_last_term(&r->log);
    ask->transfer = transfer;
    /* A new term must be durable before others see it. A pre-vote promises nothing. */
    effects_send(r, type == RAFT_MSG_VOTE && !save_hard_is_durable(r));
}

void role_ask_votes(struct raft *r, enum raft_msg_type type, raft_term term, bool transfer)
{
    const struct raft_membership *m = membership_in_force(r);

    r->vote_round_start_seq = r->seq;
    for (uint32_t i = 0; i < m->members_count; i++) {
        role_ask_vote(r, &m->members[i], type, term, transfer);
    }
}

void role_become_candidate(struct raft *r, bool transfer)
{
    r->state = RAFT_CANDIDATE;
    r->leader = 0; /* a candidate follows no leader (trap 23) */
    enter_term(r, r->term + 1);
    r->vote = r->config.id;
    r->votes_count = 0; /* its own vote counts when it is durable */
    uint32_t time = timing_start_vote_timeout(r);
    role_timer_set(r, time, time + time / 2);
    role_ask_votes(r, RAFT_MSG_VOTE, r->term, transfer);
}

void role_campaign_now(struct raft *r, const char *reason, uint64_t number)
{
    role_follow(r, r->term, 0, reason, number);
    role_become_candidate(r, true); /* only this campaign ignores the lease (traps 35, 50) */
    effects_set_role_reason(r, reason, number);
}
