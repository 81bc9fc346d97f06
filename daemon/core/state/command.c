#include "core/state/command.h"

#include "base/err.h"

/* Layout, little-endian: u8 version, u8 kind, u32 node, u64 incarnation, u64 seq, u64 floor,
 * u64 time_ms, u64 quota, the transaction (txn.c). */
enum { COMMAND_VERSION = 1, COMMAND_KIND_TXN = 1 };

static_assert(STATE_COMMAND_HEADER_SIZE == 1 + 1 + 4 + 5 * 8, "as documented above");

void state_command_encode(const struct state_command *c, struct buf *out)
{
    buf_reserve(out, STATE_COMMAND_HEADER_SIZE + c->txn_size);
    buf_put_u8(out, COMMAND_VERSION);
    buf_put_u8(out, COMMAND_KIND_TXN);
    buf_put_u32(out, c->request_id.origin_node);
    buf_put_u64(out, c->request_id.incarnation);
    buf_put_u64(out, c->request_id.seq);
    buf_put_u64(out, c->request_id.lowest_pending_seq);
    buf_put_u64(out, c->time_ms);
    buf_put_u64(out, c->quota_bytes);
    buf_put(out, c->txn, c->txn_size);
}

int state_command_decode(const void *data, size_t size, struct state_command *c)
{
    struct cursor at = cursor_over(data, size);
    struct state_command found;
    uint8_t version = cursor_u8(&at);
    uint8_t kind = cursor_u8(&at);

    found.request_id.origin_node = cursor_u32(&at);
    found.request_id.incarnation = cursor_u64(&at);
    found.request_id.seq = cursor_u64(&at);
    found.request_id.lowest_pending_seq = cursor_u64(&at);
    found.time_ms = cursor_u64(&at);
    found.quota_bytes = cursor_u64(&at);
    if (at.has_overrun || version != COMMAND_VERSION || kind != COMMAND_KIND_TXN) {
        return -RD_EINVALID;
    }
    found.txn = at.data;
    found.txn_size = at.left;
    *c = found;
    return 0;
}
