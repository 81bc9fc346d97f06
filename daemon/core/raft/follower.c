/* The follower's side of replication (thesis 3.5). */
#include "base/minmax.h"
#include "core/raft/internal.h"

static struct raft_msg *new_append_reply(struct raft *r, const struct raft_msg *m)
{
    struct raft_msg *reply = effects_begin_message(r, RAFT_MSG_APPEND_REPLY, m->from);

    reply->seq = m->seq;
    reply->stamp = m->stamp;
    reply->session = m->session;
    return reply;
}

/* Rejects an AppendEntries. The reply gives a deposed leader the current term, and gives the
 * current leader the index to try next. */
void follower_refuse_append(struct raft *r, const struct raft_msg *m)
{
    struct raft_msg *reply = new_append_reply(r, m);

    reply->reject = true;
    reply->index = m->index;
    reply->hint = rlog_last_possible_match(&r->log, m->index, m->log_term);
    reply->hint = max_u64(reply->hint, r->log.base.index);
    reply->log_term = rlog_term(&r->log, reply->hint);
    effects_send(r, !save_hard_is_durable(r));
}

/* Appends the entries of `m`, after truncating any that conflict with them. Returns false if the
 * logs have diverged in a way that Raft rules out, or if a membership entry cannot be decoded. */
static bool append_entries(struct raft *r, const struct raft_msg *m)
{
    const struct raft_log_point *base = &r->log.base;
    uint64_t chain = m->chain;

    for (uint32_t i = 0; i < m->entries_count; i++) {
        const struct raft_entry *e = &m->entries[i];
        if (e->index <= base->index) { /* trimmed, so only the chain can be compared */
            chain = raft_next_chain_hash(chain, e);
            if (e->index == base->index && chain != base->chain_hash) {
                return false;
            }
            continue;
        }
        if (e->index <= r->log.last) {
            if (rlog_term(&r->log, e->index) == e->term) {
                continue; /* a repeated entry */
            }
            if (e->index <= r->commit) {
                return false;
            }
            raft_log_truncate(r, e->index);
        }
        if (raft_log_append(r, e)) {
            return false;
        }
    }
    return true;
}

static bool entries_are_valid(const struct raft_msg *m)
{
    raft_term term = m->log_term;

    for (uint32_t i = 0; i < m->entries_count; i++) {
        const struct raft_entry *e = &m->entries[i];
        if (e->index != m->index + 1 + i || e->term < term || e->term > m->term) {
            return false;
        }
        term = e->term;
    }
    return true;
}

bool follower_accept_leader(struct raft *r, const struct raft_msg *m)
{
    if (r->state == RAFT_LEADER) { /* two leaders in one term */
        r->fx->has_log_diverged = true;
        return false;
    }
    if (r->state != RAFT_FOLLOWER || r->leader != m->from) {
        role_follow(r, r->term, m->from, "@ leads this term", m->from);
    }
    loyalty_on_leader_heard(r, m);
    timing_leader_heard(r);
    r->vote_pending_until = 0;
    r->pre_vote_rounds = 0;
    r->removed = false; /* a leader has contacted this node, so it takes part again (trap 9) */
    loyalty_set_staggered_timer(r);
    return true;
}

void follower_on_append(struct raft *r, const struct raft_msg *m)
{
    if (!entries_are_valid(m) || !follower_accept_leader(r, m)) {
        return;
    }
    /* Trimmed entries were committed, so the log of every leader agrees with them. */
    bool forgotten = m->index < r->log.base.index;
    if (!forgotten && !rlog_has_entry(&r->log, m->index, m->log_term)) {
        follower_refuse_append(r, m);
        return;
    }
    if ((!forgotten && rlog_chain_hash_at(&r->log, m->index) != m->chain) ||
        !append_entries(r, m)) {
        r->fx->has_log_diverged = true; /* nothing is acknowledged; the caller stops */
        return;
    }
    raft_index acked = m->index + m->entries_count; /* only what was compared (trap 14) */
    raft_index commit = min_u64(m->commit, acked);  /* (trap 15) */
    if (commit > r->commit) {                       /* all of it is in this log, or was trimmed */
        raft_set_commit(r, commit);
    }
    struct raft_msg *reply = new_append_reply(r, m);
    reply->index = acked;
    effects_send(r, acked > r->durable_index || !save_hard_is_durable(r));
}
