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

/* Appends the message to `out` as one frame. Asserts that it is within the limits that
 * peer_decode() checks, except that text with invalid UTF-8, such as a truncated character, is
 * repaired. If a hello with bindings exceeds FRAME_HELLO_MAX, it is sent without its member list,
 * because a node that has a membership ignores that list. */
void peer_encode(const struct peer_msg *msg, struct buf *out);

/* Appends a frame whose payload is a piece of a longer frame. */
void peer_encode_fragment(const uint8_t *piece, size_t size, struct buf *out);

/* Decodes and validates a frame from another member. Returns:
 * - 0 on success. The caller owns the message, and frees it with peer_msg_done().
 * - PEER_IS_PART if the payload is the next piece of a longer frame.
 * - -RD_ECORRUPT if the checksum is wrong.
 * - -RD_EPROTOCOL if a field is invalid.
 * In the last three cases there is nothing to free. The caller decides whether the frame must have
 * a checksum (`has_checksum`).
 *
 * Every field is checked: types, counts, ids in 1..2^32-1, sizes, numbers below 2^63, error
 * numbers, and text (UTF-8 without NUL). Entries get consecutive indexes after the previous index.
 * Their terms never decrease, and lie between the previous term and that of the message. The hash
 * chain of the entries is not sent, because the core computes it. The content of a transaction is
 * not checked (see state_txn_decode()).
 *
 * A newer raftd may send values that this version does not know. An unknown error number becomes
 * -RD_EPROTOCOL in a refusal and -RD_EINVALID in a ChangeReply, and its message is kept. The hint
 * in the reply to a TimeoutNow may be an unknown reason (enum raft_transfer_decline). A refusal
 * has a cluster and an index only with -RD_EREMOVED. */
int peer_decode(const struct frame *frame, struct peer_msg *out);

#endif
