/* Clients that own key leases. They share a few ids, so these are granted again and again. They do
 * not wait for answers. A lease is abandoned if no request happens to renew it. */
#include "sim.h"

#include <string.h>

#include "base/check.h"

void owners_setup(struct sim *s)
{
    sim_push(s, SIM_EV_OWNER, sim_dice(s, sim_timeouts(s, 4)), 0);
}

uint64_t owners_ttl_max_s(const struct sim *s)
{
    return 1 + s->knobs.timeout_ms / 250;
}

/* ---- Requests ---- */

/* A compare that always holds has the number of the operation. */
struct state_compare owners_mark(const struct sim *s, const struct sim_op *op)
{
    return (struct state_compare){.type = STATE_COMPARE_TERM,
                                  .relation = STATE_NOT_EQUAL,
                                  .operand = SIM_TERMS_MAX + (uint64_t)(op - s->ops)};
}

/* Most grants also put a key. */
static struct blob *encode(struct sim *s, const struct sim_op *op)
{
    static struct state_txn txn;
    uint64_t number = (uint64_t)(op - s->ops);
    uint64_t first_key = sim_dice(s, 2) ? SIM_KEYS : 0;
    const char *key = model_keys[first_key + sim_dice(s, SIM_PLAIN_KEYS - first_key)];
    struct buf out = BUF_INIT;

    state_txn_init(&txn);
    txn.compares[txn.compares_count++] = owners_mark(s, op);
    if (op->kind == SIM_OP_REVOKE) {
        txn.ops[txn.ops_count++] =
            (struct state_op){.type = STATE_OP_REVOKE, .flags = STATE_IN_PARTS, .lease = op->lease};
    } else if (op->kind == SIM_OP_GRANT) {
        txn.ops[txn.ops_count++] = (struct state_op){.type = STATE_OP_GRANT,
                                                     .lease = op->lease,
                                                     .ttl_s = 1 + sim_dice(s, owners_ttl_max_s(s))};
    }
    if (op->kind == SIM_OP_ATTACH || (op->kind == SIM_OP_GRANT && sim_dice(s, 4))) {
        txn.ops[txn.ops_count++] = (struct state_op){.type = STATE_OP_PUT,
                                                     .key = (const uint8_t *)key,
                                                     .key_size = (uint16_t)strlen(key),
                                                     .value = (const uint8_t *)&number,
                                                     .value_size = sizeof number,
                                                     .lease = op->lease};
    }
    rd_assert(state_txn_encode(&txn, &out) == 0);
    struct blob *blob = blob_copy(out.data, out.size);
    buf_done(&out);
    return blob;
}

void owners_keep_reply(struct sim_host *h, raft_id from, const struct peer_leases *m)
{
    if (m->is_reply && !h->late_reply) {
        h->late_reply = mem_dup(m, peer_leases_size(m->count));
        h->late_reply_from = from;
    }
}

/* Each process numbers its requests from 1. So the first reply to an earlier process looks like the
 * answer to the first request of this one. */
static void give_late_reply(struct sim_host *h)
{
    if (h->late_reply && h->late_reply->requester_process != h->process) {
        node_on_message(h->node, h->late_reply_from,
                        &(struct peer_msg){.type = PEER_LEASES, .leases = h->late_reply});
        h->late_reply = NULL;
    }
}

struct sim_op *owners_op(struct sim *s, struct sim_host *h, enum sim_op_kind kind, uint64_t id)
{
    struct sim_op *op = client_op(s, h, kind, SIM_BY_OWNER);

    op->lease = id;
    op->sent_at = s->now;
    op->committed = s->commits_count;
    return op;
}

void owners_trace(struct sim *s, const struct sim_op *op)
{
    sim_trace(s, &s->hosts[op->host], "is asked: operation %llu, kind %d, lease %llu",
              (unsigned long long)(op - s->ops), (int)op->kind, (unsigned long long)op->lease);
}

/* Within a turn. */
static void ask(struct sim *s, struct sim_host *h, enum sim_op_kind kind, uint64_t id)
{
    static const uint64_t all[SIM_LEASE_IDS] = {1, 2, 3};
    struct sim_op *op = owners_op(s, h, kind, id);
    uint64_t token = s->ops_count;
    uint64_t patience_ms = (sim_timeouts(s, 4) + 8 * sim_slowness(s)) / 1000;

    op->deadline = host_clock(s, h) + 1 + sim_dice(s, patience_ms);
    owners_trace(s, op);
    if (sim_dice(s, 20) == 0) {
        sim_push(s, SIM_EV_CANCEL, s->now + sim_dice(s, sim_timeouts(s, 1)), 0)->number = token - 1;
    }
    if (kind == SIM_OP_RENEW) {
        expiry_keepalive(h, id);
        node_renew_lease(h->node, token, id, op->deadline);
        give_late_reply(h);
    } else if (kind == SIM_OP_TIME) {
        node_query_lease_times(h->node, token, all, SIM_LEASE_IDS, op->deadline);
        give_late_reply(h);
    } else if (kind == SIM_OP_GRANT && sim_dice(s, 2)) {
        node_write(h->node, token, encode(s, op), op->deadline);
    } else {
        node_transact(h->node, token, encode(s, op), op->deadline);
    }
}

/* ---- What to ask, and when ---- */

/* Mostly a member. NULL: none takes requests of level 2. */
struct sim_host *owners_pick_host(struct sim *s)
{
    uint64_t start = sim_dice(s, s->knobs.hosts);

    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        struct sim_host *h = &s->hosts[(start + i) % s->knobs.hosts];
        bool is_member = members_now(s) && members_has(members_now(s), h);

        if (host_is_up(h) && h->paused_until <= s->now && !h->retiring &&
            (is_member || sim_dice(s, 10) == 0)) {
            return h;
        }
    }
    return NULL;
}

/* The next request reaches the leader just before the lease expires, or just after that. */
static void wait_for_last_moment(struct sim *s, uint64_t id)
{
    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        const struct sim_host *h = &s->hosts[i];
        const struct sim_expiry *x = &h->expiry;

        if (!host_is_up(h) || x->term == 0) {
            continue;
        }
        mono_ms ran = x->ran + host_clock(s, h) - x->turn_at;
        double left = ((double)x->timers[id].earliest + 2 - (double)ran) * 1000 / h->rate -
                      (double)sim_dice(s, s->knobs.delay_max + 3000);
        if (left > 0) {
            sim_push(s, SIM_EV_OWNER, s->now + (sim_us)left, 0)->number = id;
        }
    }
}

static void act_at_last_moment(struct sim *s, struct sim_host *h, uint64_t id)
{
    if (sim_dice(s, 5)) {
        ask(s, h, SIM_OP_RENEW, id);
    } else { /* the leader's revocation may come after both */
        ask(s, h, SIM_OP_REVOKE, id);
        ask(s, h, SIM_OP_GRANT, id);
    }
}

static void act(struct sim *s, struct sim_host *h, uint64_t id)
{
    bool exists = grants_at(s, id, s->commits_count);
    uint64_t dice = sim_dice(s, 20);

    if (s->needs_lease || sim_dice(s, 20) < (exists ? 1 : 14)) {
        ask(s, h, SIM_OP_GRANT, id);
    } else if (dice < 8) {
        ask(s, h, SIM_OP_RENEW, id);
    } else if (dice < 10) { /* both go to the leader in one message */
        ask(s, h, SIM_OP_TIME, 0);
        ask(s, h, SIM_OP_RENEW, id);
    } else if (dice < 16) {
        ask(s, h, SIM_OP_TIME, 0);
        wait_for_last_moment(s, id);
    } else if (dice < 19) {
        ask(s, h, SIM_OP_ATTACH, id);
    } else { /* a last write */
        ask(s, h, SIM_OP_ATTACH, id);
        ask(s, h, SIM_OP_REVOKE, id);
    }
}

void owner_act(struct sim *s, uint64_t expiring)
{
    bool rests = s->recovering && !(s->needs_lease && s->leases_count == 0);
    struct sim_host *h = rests || s->open_count > SIM_OPEN_MAX / 2 ? NULL : owners_pick_host(s);

    if (!expiring) {
        sim_push(s, SIM_EV_OWNER, s->now + 1 + sim_dice(s, sim_timeouts(s, 2)), 0);
    }
    if (!h) {
        return;
    }
    host_begin(s, h);
    if (expiring) {
        act_at_last_moment(s, h, expiring);
    } else { /* low ids are used more often, so their leases live longer */
        act(s, h, 1 + sim_dice(s, 1 + sim_dice(s, SIM_LEASE_IDS)));
    }
    host_end(s, h);
}
