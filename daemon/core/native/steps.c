/* What the handlers share. */
#include "base/err.h"
#include "base/jw.h"
#include "core/call/access.h"
#include "core/call/calls.h"
#include "core/native/handlers.h"

struct native_call_state *native_state(const struct call *call)
{
    return call->handler_state;
}

struct admin_request *native_request(const struct call *call)
{
    return &native_state(call)->request;
}

void native_assign_new_lease_id(struct call *call)
{
    struct admin_request *r = native_request(call);

    if (r->ttl_ms) {
        r->lease = call->lease = call_random_lease_id(call);
        call->write_grants_lease = true;
        r->ttl_ms = node_round_lease_ttl_s(call->calls->config.node, r->ttl_ms) * 1000;
    }
}

void native_reply(struct call *call)
{
    const struct buf *text = &call->calls->shared_text_buffer;

    if (call->sink->has_space_for_answer(call->client, text->size)) {
        call_reply(call, text);
    } else {
        call_fail(call, -RD_ETOO_MANY, "too many large answers are unread: try again");
    }
}

/* ---- Writes ---- */

bool native_record_released_lock(struct call *call, const struct state_kv *kv)
{
    uint16_t prefix_size = state_candidate_prefix_size(kv);
    struct state_kv ahead;

    if (prefix_size && !state_candidate_before(call_state(call), kv->key, kv->key_size, &ahead)) {
        native_state(call)->released_lock_name = blob_copy(kv->key, prefix_size - 1U);
    }
    return native_state(call)->released_lock_name != NULL;
}

void native_reply_with_release(struct call *call)
{
    const struct blob *name = native_state(call)->released_lock_name;

    if (name) {
        struct jw j = jw_reopen_object(&call->calls->shared_text_buffer);

        jw_str_or_base64(&j, "released", name->data, name->size);
        jw_object_end(&j);
    }
    native_reply(call);
}

static void write_after_read(struct call *call)
{
    if (native_state(call)->check_refuses_write(call)) {
        (void)call_end_if_failed(call);
    } else {
        native_state(call)->write_step(call);
    }
}

void native_write_unless_refused(struct call *call, native_refusal_fn *refuses, call_step *write)
{
    native_state(call)->check_refuses_write = refuses;
    native_state(call)->write_step = write;
    if (refuses(call)) {
        call_read(call, write_after_read);
    } else {
        write(call);
    }
}

/* Returns true, and sets the call's error to "no such lease", if the cluster is at level 1. That
 * level has no leases, and a wrong id must not raise the level. */
bool native_leases_unsupported(struct call *call)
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
    struct native_call_state *own = native_state(call);

    own->last_sent = revision ? revision : own->last_sent;
    call_send(call,
              &(struct native_stream_update){.kind = NATIVE_NEWS_NOTHING, .revision = revision});
}

void native_wait_for_changes(struct call *call, uint64_t revision, call_step *next)
{
    struct native_call_state *own = native_state(call);

    if (own->options.heartbeat_ms && call->calls->now >= own->next_heartbeat_at) {
        own->next_heartbeat_at = call->calls->now + own->options.heartbeat_ms;
        native_send_heartbeat(call, revision);
    }
    call_sleep(call, own->options.heartbeat_ms ? own->next_heartbeat_at : UINT64_MAX, next);
}
