/* The engine of a host, driven as in raftd/turn.c. Each request of a call to the node becomes an
 * operation of the model, and its answer passes the checks of client.c. An outage has no model. */
#include "contestants.h"
#include "outage.h"

#include "base/check.h"
#include "core/state/internal_keys.h"

static struct attempt *attempt_of(const struct sim_host *h, uint64_t token)
{
    struct attempt *a = h->sim->contest->attempts;

    while (a->host != h || a->token != token) {
        a++;
        rd_assert(a < h->sim->contest->attempts + SIM_ATTEMPTS);
    }
    return a;
}

/* ---- Life ---- */

static mono_ms steps_take_no_time(void)
{
    return 0;
}

static uint64_t draw_lease(void *host)
{
    const struct sim_host *h = host;

    if (h->sim->outage) {
        return ++h->sim->outage->leases;
    }
    return attempt_of(h, h->calls->running_call->token)->lease;
}

void engine_start(struct sim *s, struct sim_host *h)
{
    if (s->contest || s->outage) {
        h->calls = mem_alloc(sizeof *h->calls);
        calls_init(h->calls, &(struct calls_config){.node = h->node,
                                                    .id = h->id,
                                                    .election_timeout_ms = h->timeout_ms,
                                                    .clock = steps_take_no_time,
                                                    .random_lease_id = draw_lease,
                                                    .arg = h});
        (void)calls_add_frontend(h->calls, &(struct frontend){.long_call_slots.max = SIM_ATTEMPTS,
                                                              .watch_slots.max = 100});
    }
}

void engine_stop(struct sim *s, struct sim_host *h)
{
    if (!h->calls) {
        return;
    }
    calls_done(h->calls);
    mem_free(h->calls);
    h->calls = NULL;
    if (s->outage) {
        return;
    }
    for (struct attempt *a = s->contest->attempts; a < s->contest->attempts + SIM_ATTEMPTS; a++) {
        a->host = a->host == h ? NULL : a->host;
    }
}

void engine_drain(struct sim_host *h)
{
    if (h->calls) {
        calls_begin_shutdown(h->calls->frontends);
    }
}

bool engine_is_drained(const struct sim *s, const struct sim_host *h)
{
    bool is_drained = engine_due(h) > host_clock(s, h);

    for (uint32_t i = 0; h->calls && s->contest && i < SIM_ATTEMPTS; i++) {
        const struct attempt *a = &s->contest->attempts[i];

        is_drained = is_drained && (a->host != h || a->is_over);
    }
    return is_drained || host_clock(s, h) >= h->retire_deadline;
}

/* ---- Requests to the node ---- */

static enum sim_op_kind kind_of_write(const struct attempt *a, const struct state_txn *txn)
{
    if (txn->ops_count != 1) {
        return txn->ops_count ? SIM_OP_CAMPAIGN : SIM_OP_RAISE;
    }
    if (txn->ops[0].type == STATE_OP_REVOKE) {
        return SIM_OP_REVOKE;
    }
    return a->resigns ? SIM_OP_RESIGN : a->is_over ? SIM_OP_LEAVE : SIM_OP_GIVE_UP;
}

/* The model finds the number of the operation in the first compare, and in each value. It has
 * none of the internal keys: an outage tests them. */
static void mark(struct sim *s, struct attempt *a)
{
    static struct state_txn txn;
    struct blob *plain = a->call->txn;
    struct sim_op *op = &s->ops[a->op];

    rd_assert(state_txn_decode(plain->data, plain->size, &txn) == 0);
    op->kind = kind_of_write(a, &txn);
    if (op->kind == SIM_OP_CAMPAIGN) {
        const struct state_op *last = &txn.ops[--txn.ops_count];

        rd_assert(is_internal_key(last->key, last->key_size));
    }
    txn.compares[txn.compares_count++] = txn.compares[0];
    txn.compares[0] = owners_mark(s, op);
    for (struct state_op *o = txn.ops; o < txn.ops + txn.ops_count; o++) {
        if (o->type == STATE_OP_PUT) {
            o->value = (const uint8_t *)&a->op;
            o->value_size = sizeof a->op;
        }
    }
    a->call->txn = state_txn_to_blob(&txn);
    blob_unref(plain);
}

static void open_op(struct sim *s, struct attempt *a)
{
    static const enum sim_op_kind kinds[] = {
        [ASK_READ] = SIM_OP_GET, [ASK_RENEW] = SIM_OP_RENEW, [ASK_CONFIRM] = SIM_OP_TIME};
    struct sim_op *op = owners_op(s, a->host, kinds[a->call->node_request], a->lease);

    a->op = s->ops_count - 1;
    a->is_confirmed = false;
    op->deadline = a->call->deadline;
    op->expect = a->resigns ? a->fence : a->entry;
    if (a->call->node_request == ASK_WRITE) {
        mark(s, a);
    }
    if (op->kind == SIM_OP_RENEW) {
        expiry_keepalive(a->host, a->lease);
    }
    if (op->kind == SIM_OP_RENEW || op->kind == SIM_OP_CAMPAIGN) {
        a->renewed_at = host_clock(s, a->host);
    }
    a->entry = op->kind == SIM_OP_CAMPAIGN ? a->op : a->entry;
    owners_trace(s, op);
}

void engine_ask(struct sim *s, struct sim_host *h)
{
    if (!h->calls) {
        return;
    }
    calls_begin_turn(h->calls, host_clock(s, h));
    for (struct call *call = TAILQ_FIRST(&h->calls->node_request_queue); call && !s->outage;
         call = TAILQ_NEXT(call, link)) {
        open_op(s, attempt_of(h, call->token));
    }
    calls_submit_requests(h->calls);
}

void engine_answer(struct sim *s, struct sim_host *h, struct node_answer *answer)
{
    if (s->outage) {
        calls_deliver_answer(h->calls, answer);
        return;
    }
    struct attempt *a = attempt_of(h, answer->token);
    struct node_answer for_model = *answer;

    for_model.token = a->op + 1;
    client_answer(s, h, &for_model);
    a->code = answer->code;
    a->is_confirmed = !answer->code && answer->leases && answer->leases->items[0].remaining_ms > 0;
    calls_deliver_answer(h->calls, answer);
}

/* ---- Steps ---- */

static void follow(struct sim *s, struct attempt *a)
{
    const struct call *call = a->host->calls->slots[a->token >> 32U].call;
    bool awaits_answer = call && call->node_request && !call->queue;

    if (a->op != SIM_NEVER && !s->ops[a->op].answered && !awaits_answer) {
        client_give_up(s, &s->ops[a->op]);
    }
    if (call) {
        contestant_check_call(s, a);
    } else {
        contestant_check_end(s, a);
        a->host = NULL;
    }
}

static void run_without_model(struct sim_host *h)
{
    uint64_t token;

    while (watch_take_ready(state_watches(node_state(h->node)), &token)) {
        calls_wake_for_watch(h->calls, token);
    }
    calls_run_ready_steps(h->calls);
}

void engine_run(struct sim *s, struct sim_host *h)
{
    if (!h->calls) {
        return;
    }
    if (s->outage) {
        if (s->outage->subscriber.sim) {
            subscriber_act(s, h);
        }
        run_without_model(h);
        return;
    }
    calls_run_ready_steps(h->calls);
    for (struct attempt *a = s->contest->attempts; a < s->contest->attempts + SIM_ATTEMPTS; a++) {
        if (a->host == h) {
            follow(s, a);
        }
    }
}

mono_ms engine_due(const struct sim_host *h)
{
    return h->calls ? calls_next_due_time(h->calls) : UINT64_MAX;
}
