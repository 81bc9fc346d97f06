/* The commands for locks: holder, enter-lock, hold-lock. A contestant leaves by remove-lease. */
#include "base/err.h"
#include "native/lock.h"
#include "raftd/internal.h"
#include "raftd/requests.h"

static uint64_t open_slot(struct server *s, enum metrics_request counts_as,
                          server_answer_fn *answer, struct admin_call *call,
                          struct admin_request *r)
{
    uint64_t token = server_slot_open(s, counts_as, answer, call);
    struct slot *slot = server_slot_find(s, token);

    slot->key = blob_take(&r->key);
    slot->lease = r->lease;
    return token;
}

static void answer_holder(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    const struct state_kv holder = lock_holder(node_state(s->node), slot->key);

    (void)answer;
    if (!holder.lease) {
        server_reply_error(s, slot, -RD_ENOT_FOUND, 0, lock_is_free);
        return;
    }
    lock_report(&s->json, slot->key, &holder);
    server_reply(s, slot, &s->json);
}

static void run_holder(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;

    node_read(s->node, open_slot(s, METRICS_READ, answer_holder, call, r), s->now + r->timeout_ms);
}

static void answer_entered(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    report_put(&s->json, &answer->result);
    server_reply(s, slot, &s->json);
}

static void run_enter(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;
    struct contest c;

    lock_init(&c, r->key, r->lease);
    struct blob *txn = r->value ? contest_enter(&c, r->value->data, r->value->size, 0)
                                : contest_enter(&c, NULL, 0, 0);
    server_lease_write(s, open_slot(s, METRICS_WRITE, answer_entered, call, r), txn,
                       s->now + r->timeout_ms);
}

static void answer_hold(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    const struct state *state = node_state(s->node);
    const struct state_kv holder = lock_holder(state, slot->key);
    uint64_t ttl_s = answer->leases->items->ttl_s;
    struct jw j = jw_begin(&s->json);
    char cluster[UUID_TEXT_SIZE];
    struct raft_view view;

    if (ttl_s == 0 || !lock_has_contestant(state, slot->key, slot->lease)) {
        server_reply_error(s, slot, -RD_ENO_LEASE, 0, lock_is_gone);
        return;
    }
    raft_view_get(node_raft(s->node), &view);
    uuid_text(&view.cluster, cluster);
    jw_object(&j, NULL);
    lock_put_fields(&j, slot->key, &holder);
    jw_bool(&j, "holds", holder.lease == slot->lease);
    jw_u64(&j, "lease_remaining_ms", ttl_s * 1000);
    jw_u64(&j, "term", view.term);
    jw_u64(&j, "node", s->config->node_id);
    jw_str(&j, "cluster_id", cluster);
    jw_object_end(&j);
    server_reply(s, slot, &s->json);
}

static void renew(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    (void)answer;
    slot->answer = slot->last;
    node_renew_lease(s->node, admin_call_get(slot->call), slot->lease, slot->deadline);
}

/* The read comes first. A node that cannot apply entries would never see that its client has won,
 * so it must not keep that client in the line. */
static void run_hold(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;

    server_read_then(s, open_slot(s, METRICS_READ, answer_hold, call, r), renew,
                     s->now + r->timeout_ms);
}

const struct admin_command server_lock_commands[] = {
    {"holder", ADMIN_CHANGE, ADMIN_ONCE, request_check_name, run_holder},
    {"enter-lock", ADMIN_CHANGE, ADMIN_ONCE, request_check_contestant, run_enter},
    {"hold-lock", ADMIN_CHANGE, ADMIN_ONCE, request_check_contestant, run_hold},
    {0},
};
