/* The request `forget-lock`. A fencing token is a revision of the whole state, so forgetting a lock
 * cannot lower its next token. */
#include <inttypes.h>
#include <stdio.h>

#include "base/err.h"
#include "core/native/handlers.h"
#include "core/native/lock.h"
#include "core/state/forgotten.h"
#include "core/state/runs.h"
#include "core/state/status_record.h"

static bool copy_first_record_member(void *member, const struct status_record *n)
{
    *(uint32_t *)member = n->member;
    return false;
}

static void refuse_lock_in_use(struct call *call, const char *what, uint32_t member)
{
    struct buf place = BUF_INIT;

    if (member) {
        buf_printf(&place, " on %s", node_label(call->calls->config.node, member).text);
    }
    (void)snprintf(call->why, sizeof call->why,
                   "the lock still has %s%s. First stop its candidates on all hosts, as by "
                   "systemctl disable --now raftd-lock@NAME",
                   what, buf_str(&place));
    buf_done(&place);
    call_fail(call, -RD_ECONFLICT, call->why);
}

/* Refuses the call and returns true if the lock still has a holder, or a candidate outside its
 * queue. */
static bool refuse_if_in_use(struct call *call)
{
    const struct state *state = call_state(call);
    const struct cursor name = native_lock_name(call);
    const struct state_kv holder = lock_holder(state, native_request(call)->key);
    uint32_t outsider = 0;

    status_record_each(state, name, copy_first_record_member, &outsider);
    if (holder.lease) {
        refuse_lock_in_use(call, "a holder", lock_read_flags(state, name, holder.lease).member);
    } else if (outsider) {
        refuse_lock_in_use(call, "a candidate outside its queue", outsider);
    }
    return holder.lease || outsider;
}

static void reply_forgotten(struct call *call, bool had_run)
{
    const struct cursor name = native_lock_name(call);

    if (call->code == -RD_ECONFLICT) {
        call_fail(call, call->code, "a run of the job has begun meanwhile: first stop its timers");
    } else if (!call_end_if_failed(call)) {
        struct jw json = jw_begin_object(call_text_buffer(call));

        jw_str_or_base64(&json, "name", name.data, name.left);
        jw_bool_if_true(&json, "had_run", had_run);
        jw_object_end(&json);
        native_reply(call);
    }
}

static void reply_for_lock(struct call *call)
{
    reply_forgotten(call, false);
}

static void reply_for_job(struct call *call)
{
    reply_forgotten(call, true);
}

static void forget_lock_if_unused(struct call *call)
{
    const struct state *state = call_state(call);
    const struct cursor name = native_lock_name(call);
    const struct job_run_record run = runs_find_last_run(state, name.data, name.left);
    struct buf memory = BUF_INIT;
    struct state_txn txn;

    if (native_refuse_if_paused(call, -RD_ECONFLICT, "so it is not forgotten") ||
        refuse_if_in_use(call)) {
        return;
    }
    if (!run.revision &&
        !lock_history_find(node_lock_history(call->calls->config.node), name.data, name.left)) {
        call_fail(call, -RD_ENOT_FOUND,
                  "this member knows no such lock. If another member shows it, forget it there");
        return;
    }
    state_txn_init(&txn);
    forgotten_add_to_txn(state, name, &memory, &txn);
    struct blob *encoded = run.revision ? runs_encode_record_txn(&run, STATE_OP_DELETE, &txn)
                                        : state_txn_to_blob(&txn);
    buf_done(&memory);
    call_write(call, encoded, run.revision ? reply_for_job : reply_for_lock);
}

void native_forget_lock(struct call *call)
{
    call_read(call, forget_lock_if_unused);
}
