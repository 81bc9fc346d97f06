/* /v1/locks. */
#include "api/methods.h"
#include "api/v1.h"
#include "base/err.h"
#include "native/lock.h"
#include "native/report.h"

enum { TTL_DEFAULT_MS = 10000, RENEWALS_PER_TTL = 4, AGAIN_MS = 50 };

static bool begin(struct call *call)
{
    const struct blob *name = call->v1->request.key;

    return api_contest_begin(call, call_bytes(name->data, name->size));
}

static struct state_kv holder_of(const struct call *call)
{
    return lock_holder(call_state(call), call->v1->request.key);
}

/* ---- A contestant ---- */

/* The client learns the id of a new lease only if it wins. Until then the call renews it. */
static bool owns_lease(const struct call *call)
{
    return call->v1->request.ttl_ms != 0;
}

static void look(struct call *call);

static void revoke_then(struct call *call, call_step *next)
{
    const struct state_op revoke = {.type = STATE_OP_REVOKE, .lease = call->lease};

    call->stop = NULL;
    call_write(call, state_txn_of(NULL, &revoke), next);
}

static void undo(struct call *call);

static void undone(struct call *call)
{
    if (call->code && call->code != -RD_ENO_LEASE && call->code != -RD_EREMOVED) {
        call_sleep(call, API_RETRY_MS, undo);
    } else {
        call_end(call, API_OK);
    }
}

/* A lease that no client knows would hold the lock for a whole TTL. */
static void undo(struct call *call)
{
    revoke_then(call, undone);
}

static void refuse_held(struct call *call)
{
    const struct state_kv holder = holder_of(call);
    struct jw json =
        exchange_v1_error(call->client, -RD_ECONFLICT,
                          "another client holds the lock: ask again, or give a longer wait");

    jw_object(&json, "holder");
    lock_put_fields(&json, call->v1->request.key, &holder);
    jw_object_end(&json);
    jw_object_end(&json);
    v1_reply(call);
}

static void gave_up(struct call *call)
{
    if (call->code == -RD_ECONFLICT) {
        look(call);
    } else if (!v1_failed(call)) {
        call->undo = NULL;
        refuse_held(call);
    }
}

/* Before the answer, so that the client's next attempt does not wait behind this one. */
static void give_up(struct call *call)
{
    if (owns_lease(call)) {
        revoke_then(call, gave_up);
    } else {
        call_write(call, contest_give_up(call->contest), gave_up);
    }
}

static void refuse_stopping(struct call *call)
{
    v1_fail(call, -RD_ENOT_READY, "this raftd is stopping: ask again");
}

static void stop(struct call *call)
{
    revoke_then(call, refuse_stopping);
}

static void reply_won(struct call *call)
{
    const struct state_kv holder = holder_of(call);
    struct jw json = jw_begin(v1_body(call));

    call->undo = NULL;
    jw_object(&json, NULL);
    lock_put_fields(&json, call->v1->request.key, &holder);
    jw_u64(&json, "ttl_ms", call->time.ttl_s * 1000);
    jw_u64(&json, "remaining_ms", call->time.remaining_ms);
    jw_object_end(&json);
    call_end(call, API_OK);
}

static mono_ms wait_ends(const struct call *call)
{
    return call->began + call->v1->wait_ms;
}

/* As in election.c, a contestant wins only if the leader confirms that its lease has time left. */
static void asked(struct call *call)
{
    if (call->code && call->calls->now >= wait_ends(call)) {
        (void)v1_failed(call);
    } else if (call->code || call->time.remaining_ms == 0) {
        call->v1->due = owns_lease(call) ? 0 : UINT64_MAX;
        call->sink->hold(call->client);
        call_sleep(call, AGAIN_MS, look);
    } else if (contest_look(call->contest, call_state(call)) == CONTEST_HOLDS) {
        reply_won(call);
    } else {
        call_yield(call, look);
    }
}

static void plan_renewal(struct call *call)
{
    call->v1->due = owns_lease(call)
                        ? call->calls->now + call->v1->request.ttl_ms / RENEWALS_PER_TTL
                        : UINT64_MAX;
}

static void look(struct call *call)
{
    int standing = contest_look(call->contest, call_state(call));
    mono_ms now = call->calls->now;

    if (standing < 0) {
        v1_fail(call, standing, lock_is_gone);
    } else if (standing == CONTEST_WAITS && now >= wait_ends(call)) {
        give_up(call);
    } else if (standing == CONTEST_HOLDS || now >= call->v1->due) {
        plan_renewal(call);
        call_ask(call, owns_lease(call) ? ASK_RENEW : ASK_TIME, now + call_patience(call), asked);
    } else if (api_contest_watch(call)) {
        call->sink->hold(call->client);
        call_sleep(call, mono_earlier(wait_ends(call), call->v1->due) - now, look);
    }
}

/* If raftd stops, a client with a lease of its own keeps its place, and asks again. */
static void entered(struct call *call)
{
    if (call->code && call->code != -RD_EUNKNOWN_OUTCOME) {
        call->undo = NULL;
    }
    if (!v1_failed(call)) {
        contest_entered(call->contest, call->found);
        call->leave = owns_lease(call) ? NULL : api_contest_leave;
        call->stop = owns_lease(call) ? stop : NULL;
        look(call);
    }
}

void v1_lock(struct call *call)
{
    struct admin_request *r = &call->v1->request;

    r->ttl_ms = r->ttl_ms || r->lease ? r->ttl_ms : TTL_DEFAULT_MS;
    v1_draw_lease(call);
    plan_renewal(call);
    if (begin(call) && api_contest_watch(call)) {
        call->undo = owns_lease(call) ? undo : NULL;
        call_write(call,
                   contest_enter(call->contest, r->value->data, r->value->size, r->ttl_ms / 1000),
                   entered);
        blob_unref(blob_take(&r->value));
    }
}

static void unlocked(struct call *call)
{
    call->code = call->code == -RD_ECONFLICT ? 0 : call->code;
    if (!v1_failed(call)) {
        report_del(v1_body(call), &call->result);
        v1_reply(call);
    }
}

void v1_unlock(struct call *call)
{
    if (begin(call)) {
        call_write(call, contest_resign(call->contest), unlocked);
    }
}

/* ---- An observer ---- */

static void reply_holder(struct call *call)
{
    const struct state_kv holder = holder_of(call);

    if (call->code == 0 && !holder.lease) {
        v1_fail(call, -RD_ENOT_FOUND, lock_is_free);
    } else if (!v1_failed(call)) {
        lock_report(v1_body(call), call->v1->request.key, &holder);
        v1_reply(call);
    }
}

void v1_holder(struct call *call)
{
    if (begin(call)) {
        call_read(call, reply_holder);
    }
}

static void follow(struct call *call)
{
    if (v1_failed(call) || call_blocks(call, follow) || !api_contest_watch(call)) {
        return;
    }
    const struct state_kv holder = holder_of(call);
    if (call->holder_mark != lock_mark(&holder)) {
        call->holder_mark = lock_mark(&holder);
        lock_report(v1_body(call), call->v1->request.key, &holder);
        v1_send(call, "holder", 0, v1_body(call));
    }
    v1_beat(call, 0);
    call_sleep(call, call->v1->due - call->calls->now, follow);
}

void v1_watch_holder(struct call *call)
{
    call->v1->due = call->calls->now + V1_BEAT_MS;
    if (begin(call)) {
        call_read(call, follow);
    }
}
