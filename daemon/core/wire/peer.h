/* peer.h - messages between members as bytes (proto/peer.proto).
 *
 * Limits are checked before memory is allocated. An envelope that needs more than 64 KiB + 16
 * times its size to unpack is refused (arena.h).
 *
 * Threads:   any.
 * Ownership: peer_decode() copies what it keeps. */
#ifndef RAFTD_CORE_WIRE_PEER_H
#define RAFTD_CORE_WIRE_PEER_H

#include "core/node/types.h"
#include "core/wire/frame.h"

enum {
    PEER_HOLD_MS_MAX = 3600000,                     /* hold_ms of Raft messages */
    PEER_ENTRIES_MAX = 4096,                        /* entries in one append */
    PEER_PAYLOAD_MAX = FRAME_PEER_MAX - 128 * 1024, /* payload of one append */
    PEER_IS_PART = 1,                               /* see peer_decode() */
};

/* Appends one frame. The message has to be within the limits that peer_decode() checks
 * (asserted). Only text may be invalid UTF-8, cut in the middle of a character, say: it is
 * repaired. If a hello with bindings does not fit FRAME_HELLO_MAX, it is sent without its member
 * list, because a node with a membership ignores its list. */
void peer_encode(const struct peer_msg *msg, struct buf *out);

/* Appends a frame whose payload is a piece of a longer frame. */
void peer_encode_part(const uint8_t *piece, size_t size, struct buf *out);

/* Returns
 *   0              the caller owns the message (peer_msg_done())
 *   PEER_IS_PART   the payload is the next piece of a longer frame; nothing to free
 *   -RD_ECORRUPT   the checksum is wrong; nothing to free
 *   -RD_EPROTOCOL  a field is invalid; nothing to free
 * The caller decides whether the frame needs a checksum (is_summed).
 *
 * Every field is checked: types, counts, ids in 1..2^32-1, sizes, numbers below 2^63, error
 * numbers, text (UTF-8 without NUL). Entries get consecutive indexes after the previous index.
 * Their terms never decrease, and are between the previous term and the message's. The chain of
 * entries is not sent, because the core computes it. The content of a transaction is not checked
 * (see state_txn_decode()).
 *
 * A newer raftd may send values that this one does not know. An unknown error number becomes
 * -RD_EPROTOCOL in a refusal and -RD_EINVALID in a ChangeReply, and its sentence is kept. The
 * hint in the reply to a TimeoutNow may be an unknown reason (enum raft_decline). A refusal has
 * a cluster and an index only with -RD_EREMOVED. */
int peer_decode(const struct frame *frame, struct peer_msg *out);

#endif
