/* The commands for keys: put, get, del, list. */
#include "base/err.h"
#include "native/lock.h"
#include "raftd/internal.h"
#include "raftd/requests.h"

/* ---- Writes ---- */

static void write_now(struct server *s, struct slot *slot, const struct admin_request *r)
{
    uint64_t token = admin_call_get(slot->call);
    int code =
        request_txn(r, r->value ? STATE_OP_PUT : STATE_OP_DELETE, node_state(s->node), &s->txn);

    if (code) {
        server_reply_error(
            s, slot, code, 0,
            "key <= 480 bytes, value <= 1 MiB, request <= 1.5 MiB: nothing was written");
        return;
    }
    struct blob *txn = blob_copy(s->txn.data, s->txn.size);
    if (r->value && r->lease && !r->ttl_ms) {
        server_lease_write(s, token, txn, slot->deadline);
    } else {
        node_write(s->node, token, txn, slot->deadline);
    }
}

static void write_if_admitted(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    char why[NODE_MESSAGE_SIZE];

    (void)answer;
    if (lock_admits(node_state(s->node), slot->locked, why, sizeof why)) {
        slot->answer = slot->last ? slot->last : slot->answer;
        write_now(s, slot, slot->locked);
    } else if (slot->last) {
        server_reply_error(s, slot, -RD_ESTALE_FENCE, 0, why);
    } else { /* this node may not know the holder yet */
        server_read_then(s, admin_call_get(slot->call), write_if_admitted, slot->deadline);
    }
}

/* A put if the request has a value, else a delete. */
static void ask_write(struct server *s, struct admin_call *call, struct admin_request *r,
                      server_answer_fn *answer)
{
    struct slot *slot = server_slot_find(s, server_slot_open(s, METRICS_WRITE, answer, call));

    slot->lease = r->lease;
    slot->deadline = s->now + r->timeout_ms;
    if (r->lock) {
        slot->locked = admin_request_take(r);
        write_if_admitted(s, slot, NULL);
    } else {
        write_now(s, slot, r);
    }
}

static void answer_put(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    report_put(&s->json, &answer->result);
    server_reply(s, slot, &s->json);
}

static void answer_leased(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    report_put_leased(&s->json, node_state(s->node), slot->lease, &answer->result);
    server_reply(s, slot, &s->json);
}

static void run_put(void *server, struct admin_call *call, struct admin_request *r)
{
    if (r->ttl_ms) {
        server_lease_draw(server, r);
    }
    ask_write(server, call, r, r->lease ? answer_leased : answer_put);
}

static void answer_del(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    report_del(&s->json, &answer->result);
    server_reply(s, slot, &s->json);
}

static void run_del(void *server, struct admin_call *call, struct admin_request *r)
{
    blob_unref(blob_take(&r->value));
    ask_write(server, call, r, answer_del);
}

/* ---- Reads ---- */

static void ask_read(struct server *s, struct admin_call *call, struct admin_request *r,
                     server_answer_fn *answer)
{
    uint64_t token = server_slot_open(s, METRICS_READ, answer, call);
    struct slot *slot = server_slot_find(s, token);

    slot->key = blob_take(&r->key);
    slot->from = blob_take(&r->from);
    slot->limit = r->limit;
    slot->keys_only = r->keys_only;
    if (r->stale) {
        server_query(s, token);
    } else {
        node_read(s->node, token, s->now + r->timeout_ms);
    }
}

static void answer_get(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    struct state_kv kv;

    (void)answer;
    if (!state_get(node_state(s->node), slot->key->data, slot->key->size, &kv)) {
        server_reply_error(s, slot, -RD_ENOT_FOUND, 0, "there is no such key");
        return;
    }
    report_get(&s->json, &kv);
    server_reply(s, slot, &s->json);
}

static void run_get(void *server, struct admin_call *call, struct admin_request *r)
{
    ask_read(server, call, r, answer_get);
}

static void answer_list(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    const struct report_listed listed =
        report_listed_of(slot->key, slot->from, slot->limit, slot->keys_only);

    (void)answer;
    if (report_list(&s->json, node_state(s->node), &listed)) {
        server_reply_error(s, slot, -RD_ETOO_LARGE, 0,
                           "the list does not fit into one reply (7 MiB): give a prefix, --limit "
                           "or --keys-only");
        return;
    }
    server_reply(s, slot, &s->json);
}

static void run_list(void *server, struct admin_call *call, struct admin_request *r)
{
    ask_read(server, call, r, answer_list);
}

/* ---- The table ---- */

static const char needs_lock[] = "lock: the name of a lock is required";

static const char *check_put_locked(const struct admin_request *r)
{
    return r->lock ? request_check_write(r) : needs_lock;
}

static const char *check_del_locked(const struct admin_request *r)
{
    return r->lock ? request_check_key(r) : needs_lock;
}

/* Writes with a lease or a lock have names of their own, because an earlier raftd ignores unknown
 * fields. It would store a key that never ends, or take the fence for a term. */
const struct admin_command server_key_commands[] = {
    {"put", ADMIN_CHANGE, ADMIN_ONCE, request_check_put, run_put},
    {"put-leased", ADMIN_CHANGE, ADMIN_ONCE, request_check_put_leased, run_put},
    {"put-locked", ADMIN_CHANGE, ADMIN_ONCE, check_put_locked, run_put},
    {"del-locked", ADMIN_CHANGE, ADMIN_ONCE, check_del_locked, run_del},
    {"get", ADMIN_CHANGE, ADMIN_ONCE, request_check_key, run_get},
    {"del", ADMIN_CHANGE, ADMIN_ONCE, request_check_key, run_del},
    {"list", ADMIN_CHANGE, ADMIN_ONCE, request_check_prefix, run_list},
    {0},
};
