#include "core/health/audit_log.h"

#include <string.h>

#include "core/health/records.h"

enum { SKEW_MS = 1000 }; /* a smaller difference between two clocks may be message delay */

static_assert((sizeof(struct audit_record) + 32) * AUDIT_LOG_MAX <= AUDIT_LOG_BYTES_MAX,
              "all audit records fit");

const struct audit_record *audit_log_find(const struct audit_log *o, uint64_t id)
{
    for (const struct audit_record *item = o->items; item < o->items + o->count; item++) {
        if (item->id == id) {
            return item;
        }
    }
    return NULL;
}

bool audit_log_has_open_command(const struct audit_log *o, uint32_t member, uint32_t pid)
{
    for (const struct audit_record *item = o->items; item < o->items + o->count; item++) {
        if (item->member == member && item->pid == pid && !item->has_ended) {
            return true;
        }
    }
    return false;
}

static bool sorts_before(const struct audit_record *a, const struct audit_record *b)
{
    return a->sequence_number != b->sequence_number ? a->sequence_number < b->sequence_number
                                                    : a->id < b->id;
}

/* Inserts an audit record in sorted position, and returns it. Returns NULL if the set is full of
 * later records. */
static const struct audit_record *insert_record(struct audit_log *o,
                                                const struct audit_record *audit)
{
    if (o->count == AUDIT_LOG_MAX) {
        if (sorts_before(audit, &o->items[0])) {
            return NULL;
        }
        memmove(o->items, o->items + 1, --o->count * sizeof *o->items);
    }
    struct audit_record *place = o->items + o->count++;
    for (; place > o->items && sorts_before(audit, place - 1); place--) {
        *place = place[-1];
    }
    *place = *audit;
    o->edit_count++;
    return place;
}

/* Adds an audit record, or copies its result into the known record with the same id. Returns the
 * stored record, or NULL if nothing has changed. */
static const struct audit_record *merge_record(struct audit_log *o,
                                               const struct audit_record *audit)
{
    const struct audit_record *found = audit_log_find(o, audit->id);

    if (!found) {
        return insert_record(o, audit);
    }
    if (found->has_ended || !audit->has_ended) {
        return NULL;
    }
    struct audit_record *known = &o->items[found - o->items];
    known->has_ended = true;
    known->took_ms = audit->took_ms;
    known->exit_status = audit->exit_status;
    memcpy(known->error, audit->error, sizeof known->error);
    o->edit_count++;
    return known;
}

const struct audit_record *audit_log_record(struct audit_log *o, struct audit_record audit)
{
    audit.sequence_number = o->count ? o->items[o->count - 1].sequence_number + 1 : 1;
    return merge_record(o, &audit);
}

/* ---- Encoding: the clock, and then each audit record ---- */

void audit_log_encode(const struct audit_log *o, uint64_t wall_ms, struct buf *out)
{
    buf_put_u64(out, wall_ms);
    for (const struct audit_record *item = o->items; item < o->items + o->count; item++) {
        const size_t at = records_begin(out);

        buf_put_u64(out, item->id);
        buf_put_u64(out, item->sequence_number);
        buf_put_u64(out, item->at_ms);
        buf_put_u64(out, item->took_ms);
        buf_put_u32(out, item->member);
        buf_put_u32(out, item->uid);
        buf_put_u32(out, item->pid);
        buf_put_u8(out, item->contains_lock_name);
        buf_put_u8(out, item->has_ended);
        buf_put_u8(out, item->exit_status);
        records_put_text(out, item->member_name);
        records_put_text(out, item->user);
        records_put_text(out, item->command);
        records_put_text(out, item->arguments);
        records_put_text(out, item->error);
        records_end(out, at);
    }
    records_end_series(out);
}

static bool decode_record(struct cursor *in, struct audit_record *item)
{
    item->id = cursor_u64(in);
    item->sequence_number = cursor_u64(in);
    item->at_ms = cursor_u64(in);
    item->took_ms = cursor_u64(in);
    item->member = cursor_u32(in);
    item->uid = cursor_u32(in);
    item->pid = cursor_u32(in);
    item->contains_lock_name = cursor_u8(in);
    item->has_ended = cursor_u8(in);
    item->exit_status = cursor_u8(in);
    records_read_text(in, item->member_name, sizeof item->member_name);
    records_read_text(in, item->user, sizeof item->user);
    records_read_text(in, item->command, sizeof item->command);
    records_read_text(in, item->arguments, sizeof item->arguments);
    records_read_text(in, item->error, sizeof item->error);
    return !in->has_overrun && item->sequence_number <= INT64_MAX && item->took_ms <= INT64_MAX;
}

/* Converts a time from the sender's clock to this node's clock, given a reading of each. */
static uint64_t to_own_clock(uint64_t at_ms, uint64_t theirs_ms, uint64_t ours_ms)
{
    const bool agree = theirs_ms <= ours_ms + SKEW_MS && ours_ms <= theirs_ms + SKEW_MS;
    const uint64_t own_ms = agree ? at_ms : at_ms - theirs_ms + ours_ms;

    return own_ms <= INT64_MAX ? own_ms : 0;
}

void audit_log_merge(struct audit_log *o, struct cursor *in, uint64_t wall_ms,
                     audit_log_change_fn *news, void *arg)
{
    const uint64_t theirs_ms = cursor_u64(in);
    struct cursor record;
    struct audit_record audit;

    while (records_next(in, &record)) {
        if (!decode_record(&record, &audit)) {
            continue;
        }
        audit.at_ms = to_own_clock(audit.at_ms, theirs_ms, wall_ms);
        const struct audit_record *taken = merge_record(o, &audit);
        if (taken && news) {
            news(arg, taken);
        }
    }
}
