/* Encodes and decodes the keepalives of key leases, and the leader's replies. The items are in the
 * frame's payload, and not in its envelope. */
#include "base/check.h"
#include "base/err.h"
#include "core/wire/peer_internal.h"

enum { ITEM_SIZE = 4 * 8 + 1, KEEP = 1, ENDING = 2, EVICTED = 4, OUTDATED = 8, BINDS = 16 };

static bool lease_item_is_valid(const struct peer_leases *l, const struct peer_lease *item)
{
    return item->ttl_s <= STATE_TTL_MAX_S && item->remaining_ms <= item->ttl_s * 1000 &&
           (item == l->items || item[-1].seq <= item->seq);
}

void peer_leases_encode(const struct peer_leases *l, struct buf *out)
{
    Raftd__Peer__Leases m = RAFTD__PEER__LEASES__INIT;

    rd_assert(l->count > 0 && l->count <= PEER_LEASES_MAX);
    m.process = l->requester_process;
    m.reply = l->is_reply;
    size_t at = peer_frame_begin(RAFTD__PEER__ENVELOPE__BODY_LEASES, &m.base,
                                 (size_t)l->count * ITEM_SIZE, out);
    for (const struct peer_lease *item = l->items; item < l->items + l->count; item++) {
        rd_assert(lease_item_is_valid(l, item));
        buf_put_u64(out, item->seq);
        buf_put_u64(out, item->id);
        buf_put_u64(out, item->ttl_s);
        buf_put_u64(out, item->remaining_ms);
        buf_put_u8(out,
                   (uint8_t)((item->renews ? KEEP : 0) | (item->is_being_revoked ? ENDING : 0) |
                             (item->is_evicted ? EVICTED : 0) |
                             (item->predates_data_loss ? OUTDATED : 0) |
                             (item->must_hold_after_failover ? BINDS : 0)));
    }
    peer_frame_end(out, at);
}

static bool decode_lease_item(struct cursor *c, struct peer_leases *l)
{
    struct peer_lease *item = &l->items[l->count++];

    item->seq = cursor_u64(c);
    item->id = cursor_u64(c);
    item->ttl_s = cursor_u64(c);
    item->remaining_ms = cursor_u64(c);
    uint8_t flags = cursor_u8(c);
    item->renews = flags & KEEP;
    item->must_hold_after_failover = flags & BINDS;
    item->is_being_revoked = flags & ENDING;
    item->is_evicted = flags & EVICTED;
    item->predates_data_loss = flags & OUTDATED;
    return lease_item_is_valid(l, item);
}

int peer_leases_decode(const Raftd__Peer__Leases *m, const struct frame *frame,
                       struct peer_msg *out)
{
    struct cursor c = cursor_over(frame->payload, frame->payload_size);
    size_t count = frame->payload_size / ITEM_SIZE;

    if (count == 0 || count > PEER_LEASES_MAX || frame->payload_size % ITEM_SIZE) {
        return -RD_EPROTOCOL;
    }
    struct peer_leases *l = mem_zalloc(peer_leases_size((uint32_t)count));
    l->requester_process = m->process;
    l->is_reply = m->reply != 0;
    while (l->count < count) {
        if (!decode_lease_item(&c, l)) {
            mem_free(l);
            return -RD_EPROTOCOL;
        }
    }
    *out = (struct peer_msg){.type = PEER_LEASES, .leases = l};
    return 0;
}
