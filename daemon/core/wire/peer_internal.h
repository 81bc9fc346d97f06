/* peer_internal.h - shared by the files of the peer codec. */
#ifndef RAFTD_CORE_WIRE_PEER_INTERNAL_H
#define RAFTD_CORE_WIRE_PEER_INTERNAL_H

#include "core/wire/field.h"
#include "core/wire/peer.h"
#include "peer.pb-c.h"

/* Asserts that a value of our enum equals the protobuf value, so that it can be sent without
 * conversion. */
#define ASSERT_SAME_VALUE(ours, theirs) static_assert((int)(ours) == (int)(theirs), #ours)

/* COPY_FIELDS copies the fields that have the same name in our struct and in its protobuf message,
 * in either direction. FIELDS(X) has X(name) for each of them. */
#define COPY_FIELD(name) target->name = source->name;
#define COPY_FIELDS(FIELDS, to, from)                                                              \
    do {                                                                                           \
        typeof(to) target = (to);                                                                  \
        typeof(from) source = (from);                                                              \
        FIELDS(COPY_FIELD)                                                                         \
    } while (0)

/* Starts a peer frame: appends its head and an envelope with `body`, and reserves `payload_size`
 * bytes. Returns the position to pass to peer_frame_end() after the payload. */
static inline size_t peer_frame_begin(Raftd__Peer__Envelope__BodyCase kind, ProtobufCMessage *body,
                                      size_t payload_size, struct buf *out)
{
    Raftd__Peer__Envelope e = RAFTD__PEER__ENVELOPE__INIT;

    e.body_case = kind;
    e.hello = (void *)body; /* all bodies are pointers in one union */
    e.sum_presence_case = RAFTD__PEER__ENVELOPE__SUM_PRESENCE_SUM;
    return field_pack_frame_header(&e.base, payload_size, out);
}

/* Converts a disk state from its protobuf value, which has the same number. A value from a newer
 * raftd becomes PEER_DISK_UNKNOWN. */
static inline enum peer_disk peer_disk_unpack(Raftd__Peer__Disk disk)
{
    return (uint32_t)disk < PEER_DISK_COUNT ? (enum peer_disk)disk : PEER_DISK_UNKNOWN;
}

/* Completes the frame that starts at position `at` of `out`, by setting its length and checksum. */
void peer_frame_end(struct buf *out, size_t at);
/* Verifies the checksum of a peer frame. Returns 0 if it is correct or absent, and otherwise
 * -RD_ECORRUPT. */
int peer_checksum_verify(const struct frame *frame, const Raftd__Peer__Envelope *e);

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

/* Builds the protobuf message for a member's instance list, and subtracts its size from
 * `*bytes_left`. Returns NULL if `row` is NULL or the message does not fit. The message borrows the
 * names from `row`; free it with mem_free(). */
Raftd__Peer__Row *peer_instances_encode(const struct blob *row, size_t *bytes_left);
/* Adds to an encoded instance list, which may be NULL, the facts of those instances that fit into
 * `*bytes_left`. Call it after all lists are encoded, because the choice of the leader needs the
 * lists, whereas the facts are only displayed. */
void peer_instances_add_facts(Raftd__Peer__Row *message, const struct blob *row,
                              size_t *bytes_left);
/* Decodes a member's instance list into a blob, of which the caller gets one reference. Returns
 * NULL if `m` is NULL. */
struct blob *peer_instances_decode(const Raftd__Peer__Row *m);

/* Builds the protobuf message for a member's findings, problem start times and service records, and
 * subtracts its size from `*bytes_left`, where it always fits. Returns NULL if there is nothing
 * to send. Free the message with mem_free(). */
Raftd__Peer__Problems *peer_problems_encode(const struct peer_problems *p, size_t *bytes_left);
struct peer_problems peer_problems_decode(const Raftd__Peer__Problems *m);

#endif
