/* Collects the effects of a step in growing arrays, which the caller empties. */
#include <inttypes.h>

#include "core/raft/internal.h"

void raft_msg_done(struct raft_msg *m)
{
    for (uint32_t i = 0; i < m->entries_count; i++) {
        blob_unref(m->entries[i].data);
    }
    mem_free(m->entries);
    blob_unref(m->data);
    m->entries = NULL;
    m->entries_count = 0;
    m->data = NULL;
}

void effects_clear(struct raft_effects *fx)
{
    for (uint32_t i = 0; i < fx->msgs_count; i++) {
        raft_msg_done(&fx->msgs[i].msg);
    }
    fx->msgs_count = 0;
    fx->reads_count = 0;
    fx->propose_code = 0;
    fx->propose_index = 0;
    fx->propose_term = 0;
    fx->request_error = 0;
    fx->refusal.text = NULL;
    fx->change_index = 0;
    fx->transfer_target = 0;
    fx->transfer_ended = false;
    fx->has_log_diverged = false;
    fx->snapshot_msg = NULL;
    fx->role_change_reason.text = NULL;
}

void effects_done(struct raft_effects *fx)
{
    effects_clear(fx);
    mem_free(fx->msgs);
    mem_free(fx->reads);
    *fx = (struct raft_effects){0};
}

struct raft_msg *effects_begin_message(struct raft *r, enum raft_msg_type type, raft_id to)
{
    struct raft_effects *fx = r->fx;

    fx->msgs = mem_grow(fx->msgs, fx->msgs_count, &fx->msgs_capacity, sizeof *fx->msgs);
    struct raft_outgoing_msg *out = &fx->msgs[fx->msgs_count];
    *out = (struct raft_outgoing_msg){
        .msg = {
            .type = type, .cluster = r->cluster, .from = r->config.id, .to = to, .term = r->term}};
    return &out->msg;
}

void effects_send(struct raft *r, bool after_save)
{
    r->fx->msgs[r->fx->msgs_count].after_save = after_save;
    r->fx->msgs_count++;
}

void effects_add_read_result(struct raft *r, uint64_t token, int code, raft_index index)
{
    struct raft_effects *fx = r->fx;

    fx->reads = mem_grow(fx->reads, fx->reads_count, &fx->reads_capacity, sizeof *fx->reads);
    fx->reads[fx->reads_count++] =
        (struct raft_read_result){.token = token, .code = code, .index = index};
}

static void put_node_id_text(const void *arg, raft_id id, struct buf *out)
{
    (void)arg;
    buf_printf(out, "node %" PRIu32, id);
}

void raft_reason_format(const struct raft_reason *reason, struct buf *out)
{
    raft_reason_format_named(reason, put_node_id_text, NULL, out);
}

void raft_reason_format_named(const struct raft_reason *reason, raft_put_node_fn *put_node,
                              const void *arg, struct buf *out)
{
    uint32_t next = 0;

    for (const char *p = reason->text; p && *p; p++) {
        if (*p == '#' && next < RAFT_REASON_NUMBERS) {
            buf_printf(out, "%" PRIu64, reason->text_arguments[next++]);
        } else if (*p == '@' && next < RAFT_REASON_NUMBERS) {
            put_node(arg, (raft_id)reason->text_arguments[next++], out);
        } else {
            buf_put_u8(out, (uint8_t)*p);
        }
    }
}

void effects_set_role_reason(struct raft *r, const char *reason, uint64_t number)
{
    if (reason) {
        r->fx->role_change_reason =
            (struct raft_reason){.text = reason, .text_arguments = {number}};
    }
}

void effects_set_request_result(struct raft *r, int code, const struct raft_reason *why)
{
    r->fx->request_error = code;
    r->fx->refusal = *why;
}

void effects_transfer_ended(struct raft *r, int code, const struct raft_reason *why)
{
    r->fx->transfer_ended = true;
    r->fx->transfer_code = code;
    r->fx->transfer_why = *why;
}
