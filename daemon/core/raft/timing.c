/* Adaptive timeouts for elections. If disks and links are fast, one election timeout is enough. A
 * vote needs a disk commit on the candidate, another on the voter, and a round trip. So the timeout
 * follows recent measurements of these, and doubles with each further term without a leader. */
#include "base/minmax.h"
#include "core/raft/internal.h"

/* The longest timeout for votes and handovers, unless the election timeout is longer. */
enum { TIMEOUT_MS_MAX = 30000, DOUBLED_MAX = 16 };
enum { YIELDED_ROUNDS = 4 }; /* rounds of other nodes' pre-votes for which a node yields */

/* Returns the updated estimate of a duration. A longer measurement counts at once and a shorter one
 * gradually, because one fast commit proves little. */
uint32_t timing_update_estimate(uint32_t known_ms, mono_ms took)
{
    uint32_t ms = (uint32_t)min_u64(took, TIMEOUT_MS_MAX);

    return ms >= known_ms ? ms : (known_ms * 3 + ms) / 4;
}

void timing_on_save_started(struct raft *r)
{
    r->timing.save_began = r->now;
}

/* Measures the save that has just finished, unless the disk is stalled: a commit that hung says
 * nothing about the next ones. */
void timing_save_finished(struct raft *r)
{
    if (!r->disk_stalled) {
        r->timing.save_ms =
            timing_update_estimate(r->timing.save_ms, r->now - r->timing.save_began);
    }
}

/* Records when the vote requests leave, which is when this node's own vote is durable. */
void timing_votes_requested(struct raft *r)
{
    r->timing.votes_requested_at = r->now;
}

void timing_reset_after_pause(struct raft *r)
{
    r->timing.save_began = r->timing.votes_requested_at = r->now;
}

/* Measures how long the reply `m` took. Replies are ignored once there is a leader, because they
 * were not needed, and come from a node that was paused or is the slowest. */
void timing_reply_received(struct raft *r, const struct raft_msg *m)
{
    struct election_timing *p = &r->timing;
    mono_ms asked = mono_later(m->stamp, p->votes_requested_at);

    if (r->leader || m->stamp == 0 || asked > r->now || !is_reply_after_seq(r, m, r->initial_seq)) {
        return;
    }
    p->vote_reply_ms = timing_update_estimate(p->vote_reply_ms, r->now - asked);
    if (m->type == RAFT_MSG_PRE_VOTE_REPLY) {
        p->pre_vote_reply_ms = timing_update_estimate(p->pre_vote_reply_ms, r->now - asked);
    }
}

static void reset_yielding(struct election_timing *p)
{
    p->yields_until = 0;
    p->has_stopped_yielding = false;
}

void timing_term_began(struct raft *r)
{
    struct election_timing *p = &r->timing;

    p->leaderless_terms = p->had_leader ? 0 : p->leaderless_terms + 1;
    p->had_leader = false;
    reset_yielding(p);
}

void timing_leader_heard(struct raft *r)
{
    r->timing.had_leader = true;
    reset_yielding(&r->timing);
}

static mono_ms vote_duration(const struct raft *r)
{
    /* a commit may have to wait for the one before */
    return (mono_ms)r->timing.save_ms * 2 + r->timing.vote_reply_ms;
}

bool timing_votes_are_slow(const struct raft *r)
{
    return vote_duration(r) > r->config.election_timeout_ms;
}

mono_ms timing_pre_vote_wait(const struct raft *r)
{
    return (mono_ms)r->timing.pre_vote_reply_ms * 3 / 2;
}

/* Adds the time of a save to timing_pre_vote_wait(). The candidate's disk is assumed to be as fast
 * as this node's. */
mono_ms timing_vote_request_wait(const struct raft *r)
{
    return timing_pre_vote_wait(r) + (mono_ms)r->timing.save_ms * 3 / 2;
}

/* Returns the milliseconds for which this node delays its own campaign in favor of another
 * candidate. */
mono_ms timing_yield_delay_ms(const struct raft *r)
{
    return r->config.election_timeout_ms / 4 + timing_vote_request_wait(r);
}

/* Returns true if this node still yields to other pre-candidates. Another candidate may be unable
 * to win and keep asking, so this node yields only for a few rounds, and then runs one whole round
 * of its own. */
bool timing_should_yield_to_rival(struct raft *r)
{
    struct election_timing *p = &r->timing;

    if (p->yields_until == 0) {
        mono_ms round = r->config.election_timeout_ms + timing_vote_request_wait(r);
        p->yields_until = r->now + YIELDED_ROUNDS * round;
    }
    return r->now < p->yields_until;
}

void timing_pre_vote_began(struct raft *r)
{
    struct election_timing *p = &r->timing;

    if (p->has_stopped_yielding) {
        reset_yielding(p);
    }
    p->has_stopped_yielding = p->yields_until && r->now >= p->yields_until;
}

mono_ms timing_replication_wait(const struct raft *r)
{
    return timing_clamp_timeout(r, vote_duration(r) * 3 / 2);
}

/* Returns the milliseconds to allow for an election. The time grows after terms without a
 * leader. */
static mono_ms vote_timeout(const struct raft *r)
{
    const struct election_timing *p = &r->timing;

    /* One term without a leader is an ordinary split vote. */
    uint32_t doubled = p->leaderless_terms > 1 ? p->leaderless_terms - 1 : 0;
    return timing_clamp_timeout(r, timing_replication_wait(r) << min_u64(doubled, DOUBLED_MAX));
}

mono_ms timing_clamp_timeout(const struct raft *r, mono_ms time)
{
    mono_ms timeout = r->config.election_timeout_ms;

    time = min_u64(time, TIMEOUT_MS_MAX);
    return max_u64(time, timeout);
}

/* Returns the time to allow for the vote that this node has just requested or granted. If that
 * exceeds the election timeout, the node supports no other candidate meanwhile, because a new term
 * would end this election. */
uint32_t timing_start_vote_timeout(struct raft *r)
{
    uint32_t time = (uint32_t)vote_timeout(r);

    r->vote_pending_until = time > r->config.election_timeout_ms ? r->now + time : 0;
    return time;
}
