#include "core/native/handlers.h"

#define STREAM (METHOD_LEVEL_2 | METHOD_STREAM | METHOD_HELD)

const struct method native_methods[NATIVE_OPS] = {
    [NATIVE_GET] = {native_get, CALL_READ, 0},
    [NATIVE_LIST] = {native_list, CALL_READ, 0},
    [NATIVE_PUT] = {native_put, CALL_WRITE, 0},
    [NATIVE_DELETE] = {native_delete, CALL_WRITE, 0},
    [NATIVE_WATCH] = {native_watch, CALL_UNCOUNTED, STREAM},
    [NATIVE_GRANT] = {native_add_lease, CALL_WRITE, 0},
    [NATIVE_LEASES] = {native_list_leases, CALL_READ, 0},
    [NATIVE_RENEW] = {native_renew_lease, CALL_READ, METHOD_URGENT},
    [NATIVE_REVOKE] = {native_revoke_lease, CALL_WRITE, METHOD_URGENT},
    [NATIVE_LOCK] = {native_lock, CALL_WRITE, METHOD_LEVEL_2 | METHOD_HELD},
    [NATIVE_UNLOCK] = {native_unlock, CALL_WRITE, METHOD_URGENT},
    [NATIVE_ENTER] = {native_enter_lock_queue, CALL_WRITE, 0},
    [NATIVE_HOLD] = {native_renew_candidate, CALL_READ, METHOD_URGENT},
    [NATIVE_NOTE] = {native_renew_outside_queue, CALL_READ, 0},
    [NATIVE_HOLDER] = {native_get_holder, CALL_READ, 0},
    [NATIVE_WATCH_HOLDER] = {native_watch_holder, CALL_UNCOUNTED, STREAM},
    [NATIVE_EVICT] = {native_evict_holder, CALL_WRITE, 0},
    [NATIVE_MOVE] = {native_move_lock, CALL_WRITE, 0},
    [NATIVE_DRAIN] = {native_move_lock_for_drain, CALL_WRITE, 0},
    [NATIVE_DRAIN_MEMBER] = {native_drain_member, CALL_WRITE, 0},
    [NATIVE_FORGET_LOCK] = {native_forget_lock, CALL_WRITE, 0},
    [NATIVE_PAUSE] = {native_pause_lock, CALL_WRITE, 0},
    [NATIVE_RESUME] = {native_resume_lock, CALL_WRITE, 0},
    [NATIVE_LAST_RUN] = {native_get_last_run, CALL_READ, 0},
    [NATIVE_BEGIN_RUN] = {native_begin_run, CALL_WRITE, 0},
    [NATIVE_END_RUN] = {native_end_run, CALL_WRITE, METHOD_URGENT},
    [NATIVE_FORGET_RUN] = {native_forget_run, CALL_WRITE, 0},
};

static void free_native_state(struct call *call)
{
    admin_request_done(native_request(call));
    mem_free(native_state(call)->handler_memory);
    blob_unref(native_state(call)->released_lock_name);
}

struct call *native_call_new(struct frontend *frontend, const struct method *method,
                             struct admin_request *request, const struct native_options *options,
                             const struct call_transport *sink, void *client)
{
    struct call *call = call_new(frontend, method, sink, client);
    struct native_call_state *own = call_alloc_state(call, sizeof *own, free_native_state);

    own->request = admin_request_move(request);
    own->options = *options;
    call->lease = request->lease;
    call->timeout_ms = request->timeout_ms;
    return call;
}
