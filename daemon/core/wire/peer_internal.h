/* peer_internal.h - shared by the files of the peer codec. */
#ifndef RAFTD_CORE_WIRE_PEER_INTERNAL_H
#define RAFTD_CORE_WIRE_PEER_INTERNAL_H

#include "core/wire/field.h"
#include "core/wire/peer.h"
#include "peer.pb-c.h"

/* This value of an enum is sent as it is. */
#define SAME(ours, theirs) static_assert((int)(ours) == (int)(theirs), #ours)

/* Copies the fields that a message and its body in the envelope have in common, in either direction.
 * FIELDS(X) has X(name) for each. */
#define COPY_FIELD(name) target->name = source->name;
#define COPY_FIELDS(FIELDS, to, from)                                                              \
    do {                                                                                           \
        typeof(to) target = (to);                                                                  \
        typeof(from) source = (from);                                                              \
        FIELDS(COPY_FIELD)                                                                         \
    } while (0)

/* Begins a frame with this body in its envelope, as field_pack() does. peer_end() ends it. */
static inline size_t peer_begin(Raftd__Peer__Envelope__BodyCase kind, ProtobufCMessage *body,
                                size_t payload_size, struct buf *out)
{
    Raftd__Peer__Envelope e = RAFTD__PEER__ENVELOPE__INIT;

    e.body_case = kind;
    e.hello = (void *)body; /* all bodies are pointers in one union */
    e.sum_presence_case = RAFTD__PEER__ENVELOPE__SUM_PRESENCE_SUM;
    return field_pack(&e.base, payload_size, out);
}

/* The numbers are the same on both sides. A number from a newer raftd may be unknown here. */
static inline enum peer_disk peer_disk_unpack(Raftd__Peer__Disk disk)
{
    return (uint32_t)disk < PEER_DISK_COUNT ? (enum peer_disk)disk : PEER_DISK_UNKNOWN;
}

/* Does what frame_end() does, and sets the checksum. */
void peer_end(struct buf *out, size_t at);
/* 0: the checksum is right, or there is none. Or -RD_ECORRUPT. */
int peer_sum_check(const struct frame *frame, const Raftd__Peer__Envelope *e);

void peer_hello_encode(const struct peer_hello *hello, struct buf *out);
int peer_hello_decode(const Raftd__Peer__Hello *m, const struct frame *frame, struct peer_msg *out);
void peer_change_encode(const struct peer_change *c, struct buf *out);
int peer_change_decode(const Raftd__Peer__Change *m, const struct frame *frame,
                       struct peer_msg *out);
void peer_change_reply_encode(const struct peer_change_reply *r, struct buf *out);
int peer_change_reply_decode(const Raftd__Peer__ChangeReply *m, const struct frame *frame,
                             struct peer_msg *out);
void peer_leases_encode(const struct peer_leases *l, struct buf *out);
int peer_leases_decode(const Raftd__Peer__Leases *m, const struct frame *frame,
                       struct peer_msg *out);
void peer_raft_encode(const struct raft_msg *msg, struct buf *out);
int peer_raft_decode(const Raftd__Peer__Raft *m, const struct frame *frame, struct peer_msg *out);

/* peer_row.c. The message borrows the names; mem_free() frees it. NULL: there is no row, or it needs
 * more than the bytes in `room`, which it uses up. */
Raftd__Peer__Row *peer_row_encode(const struct blob *row, size_t *room);
/* Adds the facts for which there is room to that message, which may be NULL. Call it after all rows
 * are encoded, because the placement needs the rows, and only the views need the facts. */
void peer_row_add_facts(Raftd__Peer__Row *message, const struct blob *row, size_t *room);
struct blob *peer_row_decode(const Raftd__Peer__Row *m); /* one reference; NULL for NULL */

/* peer_problems.c, in the same way. They always fit. NULL: there is nothing to tell. */
Raftd__Peer__Problems *peer_problems_encode(const struct peer_problems *p, size_t *room);
struct peer_problems peer_problems_decode(const Raftd__Peer__Problems *m);

#endif
