#include "core/call/passing.h"

#include "core/node/locks/contest.h"
#include "core/state/own.h"

void passing_read_waiting(const struct call *call, struct lock_line *line)
{
    struct state_kv next = line->holder;

    line->count = 0;
    while ((line->has_more = state_behind(call_state(call), next.key, next.key_size, &next)) &&
           line->count < LOCK_WAITING_MAX) {
        line->waiting[line->count++] = next;
    }
}

/* Another lock with the same lease has made no promise. */
bool passing_yields(const struct call *call, const struct state_kv *contestant)
{
    const struct own_contestant c = own_contestant(call_state(call), contestant->lease);

    return c.yields && own_is_named_by(&c, contestant->key, contestant->key_size);
}

/* Another client would fail without its key, or even take the lock for its own. An evicted one may
 * have held the lock in lost entries. */
bool passing_is_allowed(const struct call *call, const struct state_kv *contestant)
{
    return passing_yields(call, contestant) && !own_is_evicted(call_state(call), contestant->lease);
}

const char *passing_member_trouble(const struct call *call, raft_id id)
{
    struct node_health health;

    if (own_leaving_lease(call_state(call), id)) {
        return "is on a member that is being removed";
    }
    node_health_get(call->calls->config.node, call->calls->now, &health);
    for (uint32_t i = 0; i < health.count; i++) {
        const struct node_member_health *m = &health.members[i];

        if (m->id == id && m->answers) {
            return m->ability == RAFT_STALLED   ? "is on a member whose disk hangs"
                   : raft_can_write(m->ability) ? NULL
                                                : "is on a member that is far behind";
        }
    }
    return "is on a member that does not answer";
}

void passing_refresh(struct call *call, call_step *next)
{
    const mono_ms limit = call->calls->now + call->calls->config.election_timeout_ms;

    call_ask(call, ASK_PROGRESS, mono_earlier(limit, call_deadline(call)), next);
}

void passing_begin(const struct lock_line *line, struct state_txn *txn)
{
    state_txn_init(txn);
    contest_require(&line->holder, txn);
}

void passing_add(const struct state_kv *passed, struct state_txn *txn)
{
    txn->compares[txn->compares_count++] =
        (struct state_compare){.type = STATE_COMPARE_MOD_REVISION,
                               .key = passed->key,
                               .key_size = passed->key_size,
                               .number = passed->mod_revision};
    txn->ops[txn->ops_count++] = (struct state_op){
        .type = STATE_OP_DELETE, .key = passed->key, .key_size = passed->key_size};
}

/* ---- Before a release ---- */

/* A node that is cut off takes all members for lost, and its release would wait for the passing. */
static bool is_in_touch(const struct call *call, struct node_health *health)
{
    node_health_get(call->calls->config.node, call->calls->now, health);
    return !call->calls->is_behind && health->tally.reachable >= health->need;
}

static bool has_just_lost(const struct call *call, raft_id id)
{
    return node_has_just_lost(call->calls->config.node, id, call->calls->now);
}

/* The last entries of a lost member may not be applied here yet. An ordinary release does not read,
 * and one without a leader would wait anyway. */
void passing_catch_up(struct call *call, call_step *next)
{
    const mono_ms limit = call->calls->now + call->calls->config.election_timeout_ms;
    struct node_health health;
    const bool may_read = is_in_touch(call, &health);
    bool may_lag = call->calls->leaderless_since != 0;

    for (uint32_t i = 0; i < health.count; i++) {
        may_lag = may_lag || has_just_lost(call, health.members[i].id);
    }
    if (may_read && may_lag) {
        call_ask(call, ASK_READ, mono_earlier(limit, call_deadline(call)), next);
    } else {
        next(call);
    }
}

static bool is_stranded(const struct call *call, const struct state_kv *contestant)
{
    const raft_id member = own_contestant(call_state(call), contestant->lease).member;

    return passing_is_allowed(call, contestant) &&
           (passing_member_trouble(call, member) || has_just_lost(call, member));
}

/* The last one is passed, too: it would block each contestant that enters within its TTL. */
static struct blob *stranded_txn(const struct call *call, struct cursor name)
{
    struct lock_line line = {.holder = state_line(call_state(call), name.data, name.left).first};
    struct node_health health;
    struct state_txn txn;

    if (line.holder.lease != call->lease || !is_in_touch(call, &health)) {
        return NULL;
    }
    passing_read_waiting(call, &line);
    passing_begin(&line, &txn);
    for (uint32_t i = 0; i < line.count && is_stranded(call, &line.waiting[i]); i++) {
        passing_add(&line.waiting[i], &txn);
    }
    return txn.ops_count ? state_txn_blob(&txn) : NULL;
}

void passing_stranded(struct call *call, struct cursor name, call_step *next)
{
    struct blob *txn = stranded_txn(call, name);

    if (txn) {
        call_write(call, txn, next);
    } else {
        next(call);
    }
}
