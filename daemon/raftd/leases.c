/* The commands for key leases: add-lease, renew-lease, remove-lease, leases. */
#include "base/err.h"
#include "raftd/internal.h"
#include "raftd/requests.h"

void server_lease_draw(struct server *s, struct admin_request *r)
{
    r->lease = prng_range(&s->lease_ids, 1, STATE_LEASE_ID_DRAWN);
    r->ttl_ms = node_lease_ttl_s(s->node, r->ttl_ms) * 1000;
}

static uint64_t open_slot(struct server *s, enum metrics_request counts_as,
                          server_answer_fn *answer, struct admin_call *call,
                          const struct admin_request *r)
{
    uint64_t token = server_slot_open(s, counts_as, answer, call);
    struct slot *slot = server_slot_find(s, token);

    slot->lease = r->lease;
    slot->ttl_ms = r->ttl_ms;
    slot->start = r->after + 1;
    return token;
}

static void reply_lease(struct server *s, struct slot *slot, const struct peer_lease *lease)
{
    char why[NODE_MESSAGE_SIZE];

    if (lease->ttl_s == 0) {
        report_no_lease(lease->id, why, sizeof why);
        server_reply_error(s, slot, -RD_ENO_LEASE, 0, why);
        return;
    }
    report_lease(&s->json, node_state(s->node), lease);
    server_reply(s, slot, &s->json);
}

/* ---- Requests that begin with a linearizable read ---- */

/* The node has ended its turn, so it gets the second request in the next one. */
static void answer_read(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    (void)answer;
    slot->answer = slot->next;
    server_inbox_push(s, INBOX_CONTINUE)->token = admin_call_get(slot->call);
}

void server_read_then(struct server *s, uint64_t token, server_answer_fn *next, mono_ms deadline)
{
    struct slot *slot = server_slot_find(s, token);

    slot->last = slot->answer;
    slot->next = next;
    slot->answer = answer_read;
    slot->deadline = deadline;
    node_read(s->node, token, deadline);
}

static void write_at_level_2(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    (void)answer;
    if (state_level(node_state(s->node)) < 2) {
        reply_lease(s, slot, &(struct peer_lease){.id = slot->lease});
        return;
    }
    slot->answer = slot->last;
    node_write(s->node, admin_call_get(slot->call), blob_take(&slot->txn), slot->deadline);
}

/* Level 1 has no leases, and a wrong id must not raise the level. But this node may lag. */
void server_lease_write(struct server *s, uint64_t token, struct blob *txn, mono_ms deadline)
{
    if (state_level(node_state(s->node)) > 1) {
        node_write(s->node, token, txn, deadline);
        return;
    }
    server_slot_find(s, token)->txn = txn;
    server_read_then(s, token, write_at_level_2, deadline);
}

/* ---- One lease ---- */

static void answer_added(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    const struct peer_lease lease = {
        .id = slot->lease, .ttl_s = slot->ttl_ms / 1000, .remaining_ms = slot->ttl_ms};

    (void)answer;
    reply_lease(s, slot, &lease);
}

static void run_add(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;

    server_lease_draw(s, r);
    const struct state_op grant = request_grant(r);
    node_write(s->node, open_slot(s, METRICS_WRITE, answer_added, call, r),
               state_txn_of(NULL, &grant), s->now + r->timeout_ms);
}

static void answer_time(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    reply_lease(s, slot, answer->leases->items);
}

static void run_renew(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;

    node_renew_lease(s->node, open_slot(s, METRICS_READ, answer_time, call, r), r->lease,
                     s->now + r->timeout_ms);
}

static void answer_removed(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    report_revoked(&s->json, slot->lease, &answer->result);
    server_reply(s, slot, &s->json);
}

static void run_remove(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;
    const struct state_op revoke = {
        .type = STATE_OP_REVOKE, .flags = STATE_IN_PARTS, .lease = r->lease};

    server_lease_write(s, open_slot(s, METRICS_WRITE, answer_removed, call, r),
                       state_txn_of(NULL, &revoke), s->now + r->timeout_ms);
}

/* ---- The list: a linearizable read finds the leases, then the leader reports their times ---- */

static void answer_page(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    report_leases(&s->json, node_state(s->node), answer->leases->items, answer->leases->count);
    server_reply(s, slot, &s->json);
}

static void ask_times(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    const struct state *state = node_state(s->node);
    uint64_t ids[PEER_LEASES_MAX] = {slot->lease};
    uint32_t count = slot->lease ? 1 : report_leases_from(state, slot->start, ids);

    (void)answer;
    if (count == 0) {
        report_leases(&s->json, state, NULL, 0);
        server_reply(s, slot, &s->json);
        return;
    }
    slot->answer = slot->last;
    node_time_leases(s->node, admin_call_get(slot->call), ids, count, slot->deadline);
}

static void run_list(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;

    server_read_then(s, open_slot(s, METRICS_READ, r->lease ? answer_time : answer_page, call, r),
                     ask_times, s->now + r->timeout_ms);
}

const struct admin_command server_lease_commands[] = {
    {"leases", ADMIN_CHANGE, ADMIN_ONCE, request_check_after, run_list},
    {"add-lease", ADMIN_CHANGE, ADMIN_ONCE, request_check_ttl, run_add},
    {"renew-lease", ADMIN_CHANGE, ADMIN_ONCE, request_check_lease, run_renew},
    {"remove-lease", ADMIN_CHANGE, ADMIN_ONCE, request_check_lease, run_remove},
    {0},
};
