/* The file has the size of the body, the body, and a checksum that includes format and cluster. The
 * body has the revision, and then each record with its changes.
 *
 * A second frame of the same form follows if holders have reported failures. For each failure it
 * has: u16 the number of the record, u8 the number of later changes, u16 size, the facts. */
#include "core/node/locks/lock_history_file.h"

#include <string.h>

#include "base/crc.h"
#include "base/mem.h"

enum {
    FORMAT = 0x903,
    FRAME_BYTES = 4 + 8 + 4,
    RECORD_BYTES = 2 + 4 * 8 + 2,
    CHANGE_BYTES = 5 * 8 + 2 * 4 + 4,
    FAILURE_BYTES = 2 + 1 + 2,
};
enum { IS_CUT = 1, HAS_HOLE = 2, IS_ABANDONED = 4, SAYS_WHY = 8, HAD_WAITER = 16 };
enum { IS_VALUE_CUT = 1, WAS_KILLED = 2 }; /* the flags of a change */

static_assert(FRAME_BYTES + LOCK_HISTORY_NAMES * (RECORD_BYTES + STATE_SHORT_KEY_MAX +
                                                  CHANGE_BYTES + LOCK_HISTORY_VALUE_MAX) <=
                  LOCK_HISTORY_FILE_MAX,
              "one change of each lock fits");

static uint32_t frame_checksum(const struct uuid *cluster, const void *data, size_t size)
{
    return crc32c(crc32c(FORMAT, cluster, sizeof *cluster), data, size);
}

/* ---- Writing ---- */

static uint32_t first_change_to_save(const struct lock_log *log, uint32_t most)
{
    return log->count > most ? log->count - most : 0;
}

static size_t encoded_size(const struct lock_history *h, uint32_t most)
{
    size_t size = FRAME_BYTES;

    for (uint32_t i = 0; i < h->log_count; i++) {
        const struct lock_log *log = h->records_with_log[i]->log;

        size += (size_t)RECORD_BYTES + h->records_with_log[i]->name_size;
        for (uint32_t k = first_change_to_save(log, most); k < log->count; k++) {
            size += (size_t)CHANGE_BYTES + log->changes[k].value_size;
        }
    }
    return size;
}

static void encode_change(const struct lock_change *c, struct buf *out)
{
    buf_put_u64(out, c->at_ms);
    buf_put_u64(out, c->fence);
    buf_put_u64(out, c->free_before_ms);
    buf_put_u64(out, c->expired_ttl_ms);
    buf_put_u64(out, c->term);
    buf_put_u32(out, c->member);
    buf_put_u32(out, c->previous_member);
    buf_put_u8(out, c->cause);
    buf_put_u8(out, c->is_evicted);
    buf_put_u8(out,
               (uint8_t)((c->is_value_cut ? IS_VALUE_CUT : 0) | (c->was_killed ? WAS_KILLED : 0)));
    buf_put_u8(out, c->value_size);
    buf_put(out, c->value, c->value_size);
}

static void encode_record(const struct lock_record *r, uint32_t most, struct buf *out)
{
    const struct lock_log *log = r->log;
    uint32_t first = first_change_to_save(log, most);

    buf_put_u16(out, r->name_size);
    buf_put(out, r->name, r->name_size);
    buf_put_u64(out, r->lease);
    buf_put_u64(out, r->busy_since_ms);
    buf_put_u64(out, r->ttl_ms);
    buf_put_u64(out, log->first_seen_ms);
    buf_put_u8(
        out,
        (uint8_t)((log->is_truncated || first ? IS_CUT : 0) |
                  (log->may_lack_changes ? HAS_HOLE : 0) | (log->is_abandoned ? IS_ABANDONED : 0) |
                  (r->holder_reports_stops ? SAYS_WHY : 0) | (r->had_waiter ? HAD_WAITER : 0)));
    buf_put_u8(out, (uint8_t)(log->count - first));
    for (uint32_t i = first; i < log->count; i++) {
        encode_change(&log->changes[i], out);
    }
}

/* Appends the failures that holders reported in the newest `most` changes of each lock. If they
 * need more than `room` bytes, the oldest ones are left out. */
static void encode_failures(const struct lock_history *h, uint32_t most, size_t room,
                            struct buf *out)
{
    struct buf facts = BUF_INIT;

    for (uint32_t later = 0; later < most; later++) {
        for (uint32_t i = 0; i < h->log_count; i++) {
            const struct lock_log *log = h->records_with_log[i]->log;

            if (later >= log->count || !log->changes[log->count - 1 - later].failure) {
                continue;
            }
            facts.size = 0;
            instance_encode(log->changes[log->count - 1 - later].failure, &facts);
            if (out->size + FAILURE_BYTES + facts.size <= room) {
                buf_put_u16(out, (uint16_t)i);
                buf_put_u8(out, (uint8_t)later);
                buf_put_u16(out, (uint16_t)facts.size);
                buf_put(out, facts.data, facts.size);
            }
        }
    }
    buf_done(&facts);
}

void lock_history_encode(const struct lock_history *h, const struct uuid *cluster, struct buf *out)
{
    uint32_t most = LOCK_HISTORY_CHANGES;
    size_t start = out->size;
    struct buf failures = BUF_INIT;

    while (encoded_size(h, most) > LOCK_HISTORY_FILE_MAX) {
        most /= 2;
    }
    buf_put_u32(out, (uint32_t)(encoded_size(h, most) - 2 * sizeof(uint32_t)));
    buf_put_u64(out, h->revision);
    for (uint32_t i = 0; i < h->log_count; i++) {
        encode_record(h->records_with_log[i], most, out);
    }
    buf_put_u32(out, frame_checksum(cluster, out->data + start, out->size - start));

    const size_t room = LOCK_HISTORY_FILE_MAX - (out->size - start);
    encode_failures(h, most, room > FRAME_BYTES ? room - FRAME_BYTES : 0, &failures);
    if (failures.size) {
        buf_put_u32(out, (uint32_t)failures.size);
        buf_put(out, failures.data, failures.size);
        buf_put_u32(out, frame_checksum(cluster, out->data + start, out->size - start));
    }
    buf_done(&failures);
}

/* ---- Reading ---- */

static void decode_change(struct cursor *in, struct lock_change *c)
{
    c->at_ms = cursor_u64(in);
    c->fence = cursor_u64(in);
    c->free_before_ms = cursor_u64(in);
    c->expired_ttl_ms = cursor_u64(in);
    c->term = cursor_u64(in);
    c->member = cursor_u32(in);
    c->previous_member = cursor_u32(in);
    c->cause = cursor_u8(in);
    c->is_evicted = cursor_u8(in);
    const uint8_t flags = cursor_u8(in);
    c->is_value_cut = flags & IS_VALUE_CUT;
    c->was_killed = flags & WAS_KILLED;
    c->value_size = cursor_u8(in);
    const uint8_t *value = cursor_bytes(in, c->value_size);

    in->has_overrun |= c->cause >= LOCK_CAUSES || c->value_size > sizeof c->value;
    if (!in->has_overrun) {
        memcpy(c->value, value, c->value_size);
    }
}

static bool decode_record(struct lock_history *h, struct cursor *in)
{
    struct lock_record r = {.name_size = cursor_u16(in)};
    const uint8_t *name = cursor_bytes(in, r.name_size);
    struct lock_log log = {0};

    r.lease = cursor_u64(in);
    r.busy_since_ms = cursor_u64(in);
    r.ttl_ms = cursor_u64(in);
    log.first_seen_ms = cursor_u64(in);
    unsigned flags = cursor_u8(in);
    log.count = log.capacity = cursor_u8(in);
    if (in->has_overrun || r.name_size >= STATE_SHORT_KEY_MAX || log.count == 0 ||
        log.count > LOCK_HISTORY_CHANGES || h->log_count == LOCK_HISTORY_NAMES) {
        return false;
    }
    log.changes = mem_zalloc(log.count * sizeof *log.changes);
    for (uint32_t i = 0; i < log.count; i++) {
        decode_change(in, &log.changes[i]);
    }
    const struct lock_change *last = &log.changes[log.count - 1];

    log.is_truncated = flags & IS_CUT;
    log.may_lack_changes = flags & HAS_HOLE;
    log.is_abandoned = flags & IS_ABANDONED;
    r.holder_reports_stops = flags & SAYS_WHY;
    r.had_waiter = flags & HAD_WAITER;
    r.fence = last->fence;
    r.changed_at_ms = last->at_ms;
    r.member = last->member;
    r.cause = last->cause;
    r.log = mem_dup(&log, sizeof log);
    return lock_history_restore(h, &r, name) && !in->has_overrun;
}

static void decode_failures(struct lock_history *h, struct cursor in)
{
    while (in.left > 0) {
        const uint32_t record = cursor_u16(&in);
        const uint32_t later = cursor_u8(&in);
        const size_t size = cursor_u16(&in);
        const uint8_t *bytes = cursor_bytes(&in, size);

        if (in.has_overrun || record >= h->log_count ||
            later >= h->records_with_log[record]->log->count) {
            return;
        }
        const struct lock_log *log = h->records_with_log[record]->log;
        const struct instance_facts facts = instance_decode(cursor_over(bytes, size));
        struct lock_change *change = &log->changes[log->count - 1 - later];

        if (facts.cause.code && !change->failure) {
            change->failure = mem_dup(&facts, sizeof facts);
        }
    }
}

/* Returns a cursor over the body of the next frame of `file`. The cursor is bad if the frame is
 * damaged. The checksum covers all bytes from `start` on, so the second frame cannot be a leftover
 * of an older file. */
static struct cursor decode_frame(struct cursor *file, const struct uuid *cluster,
                                  const uint8_t *start)
{
    const size_t size = cursor_u32(file);
    const uint8_t *body = cursor_bytes(file, size);
    const uint32_t stored = cursor_u32(file);

    if (file->has_overrun ||
        stored != frame_checksum(cluster, start, (size_t)(body - start) + size)) {
        return (struct cursor){.has_overrun = true};
    }
    return cursor_over(body, size);
}

bool lock_history_decode(struct lock_history *h, const struct uuid *cluster, const void *data,
                         size_t size)
{
    struct cursor all = cursor_over(data, size);
    struct cursor body = decode_frame(&all, cluster, data);

    if (body.has_overrun) {
        return false;
    }
    h->revision = cursor_u64(&body);
    while (!body.has_overrun && body.left > 0) {
        body.has_overrun = !decode_record(h, &body);
    }
    if (body.has_overrun) {
        lock_history_done(h);
    } else {
        decode_failures(h, decode_frame(&all, cluster, data));
    }
    return !body.has_overrun;
}
