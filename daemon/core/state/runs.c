/* The value: u8 phase, u8 follows_clock_jump, u32 member, u32 status, u64 id, fence, period_ms,
 * started_at_ms, duration_ms, timer_fired_at, time_in_period, skew_seen_at and
 * fast_clock_last_time, u8 size, the host, u64 last_success_at_ms, u32 earlier_failures. Records
 * stored by 0.3.0 lack the last two. A run with a time zone adds u64 local_time_in_period. Later versions may append fields. Its size does not change
 * during a run, so the quota never refuses the end. */
#include "core/state/runs.h"

#include "core/state/lock_keys.h"

static void encode_run_record(const struct job_run_record *r, struct buf *out)
{
    buf_put_u8(out, (uint8_t)r->phase);
    buf_put_u8(out, r->times.follows_clock_jump);
    buf_put_u32(out, r->member);
    buf_put_u32(out, r->exit_status);
    buf_put_u64(out, r->id);
    buf_put_u64(out, r->fence);
    buf_put_u64(out, r->period_ms);
    buf_put_u64(out, r->started_at_ms);
    buf_put_u64(out, r->duration_ms);
    buf_put_u64(out, r->times.timer_fired_at);
    buf_put_u64(out, r->times.time_in_period);
    buf_put_u64(out, r->times.skew_seen_at);
    buf_put_u64(out, r->times.fast_clock_last_time);
    buf_put_u8(out, r->host_size);
    buf_put(out, r->host, r->host_size);
    buf_put_u64(out, r->last_success_at_ms);
    buf_put_u32(out, r->earlier_failures);
    if (r->times.local_time_in_period) {
        buf_put_u64(out, r->times.local_time_in_period);
    }
}

static struct job_run_record decode_run_record(const struct kv_item *item)
{
    struct cursor at = cursor_over(kv_value(item), item->value_size);
    const struct cursor name = lock_key_lock_name(LOCK_KEY_RUN, item);
    struct job_run_record r = {
        .job_name = name.data, .name_size = (uint16_t)name.left, .revision = item->mod_revision};

    r.phase = (enum job_run_phase)cursor_u8(&at);
    r.times.follows_clock_jump = cursor_u8(&at) != 0;
    r.member = cursor_u32(&at);
    r.exit_status = cursor_u32(&at);
    r.id = cursor_u64(&at);
    r.fence = cursor_u64(&at);
    r.period_ms = cursor_u64(&at);
    r.started_at_ms = cursor_u64(&at);
    r.duration_ms = cursor_u64(&at);
    r.times.timer_fired_at = cursor_u64(&at);
    r.times.time_in_period = cursor_u64(&at);
    r.times.skew_seen_at = cursor_u64(&at);
    r.times.fast_clock_last_time = cursor_u64(&at);
    r.host_size = cursor_u8(&at);
    r.host = cursor_bytes(&at, r.host_size);
    r.host_size = at.has_overrun ? 0 : r.host_size;
    r.last_success_at_ms = cursor_u64(&at);
    r.earlier_failures = cursor_u32(&at);
    r.times.local_time_in_period = cursor_u64(&at);
    return r;
}

struct job_run_record runs_find_last_run(const struct state *s, const void *name, size_t name_size)
{
    const struct kv_item *item = lock_key_find(s, LOCK_KEY_RUN, cursor_over(name, name_size));

    return item ? decode_run_record(item)
                : (struct job_run_record){.job_name = name, .name_size = (uint16_t)name_size};
}

void runs_each(const struct state *s, bool (*cb)(void *arg, const struct job_run_record *r),
               void *arg)
{
    for (struct kv_item *item = NULL; (item = lock_key_next(s, LOCK_KEY_RUN, item));) {
        const struct job_run_record r = decode_run_record(item);

        if (!cb(arg, &r)) {
            return;
        }
    }
}

struct blob *runs_encode_record_txn(const struct job_run_record *r, enum state_op_type type,
                                    struct state_txn *txn)
{
    struct buf memory = BUF_INIT;
    const uint16_t key_size =
        lock_key_build(LOCK_KEY_RUN, cursor_over(r->job_name, r->name_size), &memory).key_size;

    encode_run_record(r, &memory);
    lock_key_add_guarded_op(&memory, key_size, r->revision, type, txn);
    struct blob *encoded = state_txn_to_blob(txn);
    buf_done(&memory);
    return encoded;
}
