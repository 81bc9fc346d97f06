/* The value: u8 phase, u8 changed_clock, u32 member, u32 status, u64 id, fence, every_ms, began_ms,
 * took_ms, fired, counts_at, waits and ahead, u8 size, the host, u64 earlier_success_ms, u32
 * earlier_failures. Records stored by 0.3.0 lack the last two. Later versions may append fields.
 * Its size does not change during a run, so the quota never refuses the end. */
#include "core/state/runs.h"

#include "core/state/lock_keys.h"

static void encode(const struct run_record *r, struct buf *out)
{
    buf_put_u8(out, (uint8_t)r->phase);
    buf_put_u8(out, r->times.changed_clock);
    buf_put_u32(out, r->member);
    buf_put_u32(out, r->status);
    buf_put_u64(out, r->id);
    buf_put_u64(out, r->fence);
    buf_put_u64(out, r->every_ms);
    buf_put_u64(out, r->began_ms);
    buf_put_u64(out, r->took_ms);
    buf_put_u64(out, r->times.fired);
    buf_put_u64(out, r->times.counts_at);
    buf_put_u64(out, r->times.skew_seen_at);
    buf_put_u64(out, r->times.ahead_clock_at);
    buf_put_u8(out, r->host_size);
    buf_put(out, r->host, r->host_size);
    buf_put_u64(out, r->earlier_success_ms);
    buf_put_u32(out, r->earlier_failures);
}

static struct run_record decode(const struct kv_item *item)
{
    struct cursor at = cursor_over(kv_value(item), item->value_size);
    const struct cursor name = lock_key_name(LOCK_KEY_RUN, item);
    struct run_record r = {
        .name = name.data, .name_size = (uint16_t)name.left, .revision = item->mod_revision};

    r.phase = (enum run_phase)cursor_u8(&at);
    r.times.changed_clock = cursor_u8(&at) != 0;
    r.member = cursor_u32(&at);
    r.status = cursor_u32(&at);
    r.id = cursor_u64(&at);
    r.fence = cursor_u64(&at);
    r.every_ms = cursor_u64(&at);
    r.began_ms = cursor_u64(&at);
    r.took_ms = cursor_u64(&at);
    r.times.fired = cursor_u64(&at);
    r.times.counts_at = cursor_u64(&at);
    r.times.skew_seen_at = cursor_u64(&at);
    r.times.ahead_clock_at = cursor_u64(&at);
    r.host_size = cursor_u8(&at);
    r.host = cursor_bytes(&at, r.host_size);
    r.host_size = at.bad ? 0 : r.host_size;
    r.earlier_success_ms = cursor_u64(&at);
    r.earlier_failures = cursor_u32(&at);
    return r;
}

struct run_record runs_find(const struct state *s, const void *name, size_t name_size)
{
    const struct kv_item *item = lock_key_find(s, LOCK_KEY_RUN, cursor_over(name, name_size));

    return item ? decode(item)
                : (struct run_record){.name = name, .name_size = (uint16_t)name_size};
}

void runs_each(const struct state *s, bool (*cb)(void *arg, const struct run_record *r), void *arg)
{
    for (struct kv_item *item = NULL; (item = lock_key_next(s, LOCK_KEY_RUN, item));) {
        const struct run_record r = decode(item);

        if (!cb(arg, &r)) {
            return;
        }
    }
}

struct blob *runs_txn(const struct run_record *r, enum state_op_type type, struct state_txn *txn)
{
    struct buf memory = BUF_INIT;
    const uint16_t key_size =
        lock_key_build(LOCK_KEY_RUN, cursor_over(r->name, r->name_size), &memory).key_size;

    encode(r, &memory);
    lock_key_change(&memory, key_size, r->revision, type, txn);
    struct blob *encoded = state_txn_blob(txn);
    buf_done(&memory);
    return encoded;
}
