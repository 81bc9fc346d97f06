#include "core/native/handlers.h"

#define STREAM (METHOD_LEVEL_2 | METHOD_STREAM | METHOD_HELD)

const struct method native_methods[NATIVE_OPS] = {
    [NATIVE_GET] = {native_get, CALL_READ, 0},
    [NATIVE_LIST] = {native_list, CALL_READ, 0},
    [NATIVE_PUT] = {native_put, CALL_WRITE, 0},
    [NATIVE_DELETE] = {native_delete, CALL_WRITE, 0},
    [NATIVE_WATCH] = {native_watch, CALL_UNCOUNTED, STREAM},
    [NATIVE_GRANT] = {native_add_lease, CALL_WRITE, 0},
    [NATIVE_LEASES] = {native_leases, CALL_READ, 0},
    [NATIVE_RENEW] = {native_renew, CALL_READ, METHOD_URGENT},
    [NATIVE_REVOKE] = {native_revoke, CALL_WRITE, METHOD_URGENT},
    [NATIVE_LOCK] = {native_lock, CALL_WRITE, METHOD_LEVEL_2 | METHOD_HELD},
    [NATIVE_UNLOCK] = {native_unlock, CALL_WRITE, METHOD_URGENT},
    [NATIVE_ENTER] = {native_enter, CALL_WRITE, 0},
    [NATIVE_HOLD] = {native_hold, CALL_READ, METHOD_URGENT},
    [NATIVE_NOTE] = {native_note, CALL_READ, 0},
    [NATIVE_HOLDER] = {native_holder, CALL_READ, 0},
    [NATIVE_WATCH_HOLDER] = {native_watch_holder, CALL_UNCOUNTED, STREAM},
    [NATIVE_EVICT] = {native_evict, CALL_WRITE, 0},
    [NATIVE_MOVE] = {native_move, CALL_WRITE, 0},
    [NATIVE_DRAIN] = {native_drain, CALL_WRITE, 0},
    [NATIVE_DRAIN_MEMBER] = {native_drain_member, CALL_WRITE, 0},
    [NATIVE_FORGET_LOCK] = {native_forget_lock, CALL_WRITE, 0},
    [NATIVE_PAUSE] = {native_pause, CALL_WRITE, 0},
    [NATIVE_RESUME] = {native_resume, CALL_WRITE, 0},
    [NATIVE_LAST_RUN] = {native_last_run, CALL_READ, 0},
    [NATIVE_BEGIN_RUN] = {native_begin_run, CALL_WRITE, 0},
    [NATIVE_END_RUN] = {native_end_run, CALL_WRITE, METHOD_URGENT},
    [NATIVE_FORGET_RUN] = {native_forget_run, CALL_WRITE, 0},
};

static void done(struct call *call)
{
    admin_request_done(native_request(call));
    mem_free(native_of(call)->memory);
    blob_unref(native_of(call)->released);
}

struct call *native_call(struct frontend *frontend, const struct method *method,
                         struct admin_request *request, const struct native_options *options,
                         const struct sink *sink, void *client)
{
    struct call *call = call_new(frontend, method, sink, client);
    struct native *own = call_alloc_state(call, sizeof *own, done);

    own->request = admin_request_take(request);
    own->options = *options;
    call->lease = request->lease;
    call->timeout_ms = request->timeout_ms;
    return call;
}
