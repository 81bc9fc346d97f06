/* What the handlers share. */
#include "base/err.h"
#include "base/jw.h"
#include "core/call/access.h"
#include "core/call/calls.h"
#include "core/native/handlers.h"

struct native *native_of(const struct call *call)
{
    return call->own;
}

struct admin_request *native_request(const struct call *call)
{
    return &native_of(call)->request;
}

void native_draw_lease(struct call *call)
{
    struct admin_request *r = native_request(call);

    if (r->ttl_ms) {
        r->lease = call->lease = call_draw_lease(call);
        call->grants = true;
        r->ttl_ms = node_lease_ttl_s(call->calls->config.node, r->ttl_ms) * 1000;
    }
}

void native_reply(struct call *call)
{
    const struct buf *text = &call->calls->text;

    if (call->sink->fits(call->client, text->size)) {
        call_reply(call, text);
    } else {
        call_fail(call, -RD_ETOO_MANY, "too many large answers are unread: try again");
    }
}

/* ---- Writes ---- */

bool native_record_release(struct call *call, const struct state_kv *kv)
{
    uint16_t prefix_size = state_candidate_prefix(kv);
    struct state_kv ahead;

    if (prefix_size && !state_candidate_before(call_state(call), kv->key, kv->key_size, &ahead)) {
        native_of(call)->released = blob_copy(kv->key, prefix_size - 1U);
    }
    return native_of(call)->released != NULL;
}

void native_reply_released(struct call *call)
{
    const struct blob *name = native_of(call)->released;

    if (name) {
        struct jw j = jw_reopen(&call->calls->text);

        jw_bytes(&j, "released", name->data, name->size);
        jw_object_end(&j);
    }
    native_reply(call);
}

static void write_after_read(struct call *call)
{
    if (native_of(call)->refuses(call)) {
        (void)call_failed(call);
    } else {
        native_of(call)->write(call);
    }
}

void native_write_unless(struct call *call, native_refusal_fn *refuses, call_step *write)
{
    native_of(call)->refuses = refuses;
    native_of(call)->write = write;
    if (refuses(call)) {
        call_read(call, write_after_read);
    } else {
        write(call);
    }
}

/* Returns true, and sets the call's error to "no such lease", if the cluster is at level 1. That
 * level has no leases, and a wrong id must not raise the level. */
bool native_lacks_leases(struct call *call)
{
    if (state_level(call_state(call)) > 1) {
        return false;
    }
    call->code = -RD_ENO_LEASE;
    refusal_no_lease(call->lease, call->why, sizeof call->why);
    return true;
}

/* ---- Streams ---- */

void native_send_heartbeat(struct call *call, uint64_t revision)
{
    struct native *own = native_of(call);

    own->last_sent = revision ? revision : own->last_sent;
    call_send(call, &(struct native_news){.topic = NATIVE_NEWS_NOTHING, .revision = revision});
}

void native_wait_for_changes(struct call *call, uint64_t revision, call_step *next)
{
    struct native *own = native_of(call);

    if (own->options.beat_ms && call->calls->now >= own->beat_at) {
        own->beat_at = call->calls->now + own->options.beat_ms;
        native_send_heartbeat(call, revision);
    }
    call_sleep(call, own->options.beat_ms ? own->beat_at : UINT64_MAX, next);
}
