/* /v1/keys and /v1/changes. */
#include <inttypes.h>
#include <stdio.h>

#include "api/methods.h"
#include "api/v1.h"
#include "base/check.h"
#include "base/err.h"
#include "native/lock.h"
#include "native/report.h"

static bool may_use_keys(struct call *call)
{
    uint8_t end[STATE_KEY_MAX];
    const struct span keys = request_span(call->v1->request.key, call->v1->request.prefix, end);

    return v1_may_use(call, &keys);
}

/* ---- Reads ---- */

static void read_then(struct call *call, bool needs_leader, call_step *next)
{
    if (may_use_keys(call)) {
        (needs_leader ? call_read : call_yield)(call, next);
    }
}

static void reply_key(struct call *call)
{
    const struct blob *key = call->v1->request.key;
    struct state_kv kv;

    if (v1_failed(call)) {
        return;
    }
    if (!state_get(call_state(call), key->data, key->size, &kv)) {
        v1_fail(call, -RD_ENOT_FOUND, "there is no such key");
        return;
    }
    if (call->v1->is_raw) {
        buf_put(v1_body(call), kv.value, kv.value_size);
    } else {
        report_get(v1_body(call), &kv);
    }
    v1_reply(call);
}

void v1_get(struct call *call)
{
    read_then(call, !call->v1->request.stale, reply_key);
}

static void reply_list(struct call *call)
{
    const struct admin_request *r = &call->v1->request;
    const struct report_listed listed = report_listed_of(r->key, r->from, r->limit, r->keys_only);

    if (v1_failed(call)) {
        return;
    }
    if (report_list(v1_body(call), call_state(call), &listed)) {
        v1_fail(call, -RD_ETOO_LARGE,
                "the list does not fit into one answer (7 MiB): give prefix, limit or keys_only");
    } else {
        v1_reply(call);
    }
}

void v1_list(struct call *call)
{
    call->v1->request.prefix = true;
    read_then(call, !call->v1->request.stale, reply_list);
}

/* ---- Writes: a put if the request has a value, else a delete ---- */

static bool is_stale(struct call *call)
{
    struct call_v1 *v1 = call->v1;

    return v1->request.lock &&
           !lock_admits(call_state(call), &v1->request, v1->why, sizeof v1->why);
}

static void written(struct call *call)
{
    const struct admin_request *r = &call->v1->request;

    call->code = call->code == -RD_ECONFLICT && is_stale(call) ? -RD_ESTALE_FENCE : call->code;
    if (v1_failed(call)) {
        return;
    }
    if (r->lease) {
        report_put_leased(v1_body(call), call_state(call), r->lease, &call->result);
    } else {
        (r->value ? report_put : report_del)(v1_body(call), &call->result);
    }
    v1_reply(call);
}

static void write_now(struct call *call)
{
    const struct admin_request *r = &call->v1->request;
    struct buf txn = BUF_INIT;

    call->code = call->code == 0 && is_stale(call) ? -RD_ESTALE_FENCE : call->code;
    if (!v1_failed(call)) {
        rd_assert(
            request_txn(r, r->value ? STATE_OP_PUT : STATE_OP_DELETE, call_state(call), &txn) == 0);
        call_write(call, blob_copy(txn.data, txn.size), written);
        buf_done(&txn);
    }
}

void v1_write(struct call *call)
{
    const struct blob *lock = call->v1->request.lock;

    if (!may_use_keys(call) ||
        (lock && !api_contest_begin(call, call_bytes(lock->data, lock->size)))) {
        return;
    }
    v1_draw_lease(call);
    if (is_stale(call)) { /* this node may not know the holder yet */
        call_read(call, write_now);
    } else {
        write_now(call);
    }
}

/* ---- Changes ---- */

/* Only the last event of a revision has an id, so a client that resumes misses none. */
static void send_pending(struct call *call, uint64_t complete)
{
    struct call_v1 *v1 = call->v1;

    if (v1->pending.size > 0) {
        v1_send(call, v1->event, v1->revision <= complete ? v1->revision : 0, &v1->pending);
    }
}

static void take_event(struct call *call, const struct watch_event *event)
{
    struct call_v1 *v1 = call->v1;
    struct jw json = jw_begin(&v1->pending);

    send_pending(call, event->kv.mod_revision - 1);
    report_event(&json, event);
    v1->event = event->deleted ? "delete" : "put";
    v1->revision = event->kv.mod_revision;
}

static void refuse_compacted(struct call *call)
{
    char why[NODE_MESSAGE_SIZE];

    (void)snprintf(why, sizeof why,
                   "the stream needs revision %" PRIu64 ", but the history of this node begins at "
                   "%" PRIu64 ": list the keys again, and ask for the changes after that list",
                   watch_revision(call->watches->open) + 1, state_history(call_state(call)).oldest);
    call->calls->stats.watches_cancelled++;
    v1_fail(call, -RD_ECOMPACTED, why);
}

static void follow(struct call *call);

static void rest(struct call *call)
{
    uint64_t complete = watch_revision(call->watches->open);
    bool ends = call->calls->is_draining;

    send_pending(call, complete);
    call->v1->due = ends ? 0 : call->v1->due;
    v1_beat(call, complete);
    if (ends) {
        call_end(call, API_OK);
    } else {
        call_sleep(call, call->v1->due - call->calls->now, follow);
    }
}

static void follow(struct call *call)
{
    uint64_t budget = API_STEP_CHANGES;
    struct watch_event event;
    enum watch_found found;

    call->calls->has_resumers |= call->calls->is_draining;
    do {
        if (call_blocks(call, follow)) {
            return;
        }
        found = watch_read(call->watches->open, &budget, &event);
        if (found == WATCH_EVENT) {
            take_event(call, &event);
        }
    } while (found == WATCH_EVENT);
    if (found == WATCH_LATER) {
        call_yield(call, follow);
    } else {
        (found == WATCH_CANCELLED ? refuse_compacted : rest)(call);
    }
}

static void begin_changes(struct call *call)
{
    const struct admin_request *r = &call->v1->request;
    uint8_t end[STATE_KEY_MAX];
    const struct watch_wish wish = {.span = request_span(r->key, r->prefix, end),
                                    .start = r->after_set ? r->after + 1 : 0,
                                    .token = call->token};

    if (v1_failed(call)) {
        return;
    }
    call_add_watch(call)->open = watch_open(state_watches(call_state(call)), &wish);
    if (call->watches->open) {
        call->stop = follow;
        follow(call);
    } else {
        call_end(call, API_TOO_MANY);
    }
}

void v1_changes(struct call *call)
{
    read_then(call, !call->v1->request.after_set, begin_changes);
}
