/* Encodes and decodes requests to change the membership or the leader, and their replies. The same
 * checks apply in both directions: this node asserts that it never sends what it would refuse. */
#include "base/check.h"
#include "base/err.h"
#include "core/wire/peer_internal.h"

ASSERT_SAME_VALUE(PEER_CHANGE_ADD, RAFTD__PEER__CHANGE_KIND__ADD);
ASSERT_SAME_VALUE(PEER_CHANGE_PROMOTE, RAFTD__PEER__CHANGE_KIND__PROMOTE);
ASSERT_SAME_VALUE(PEER_CHANGE_DEMOTE, RAFTD__PEER__CHANGE_KIND__DEMOTE);
ASSERT_SAME_VALUE(PEER_CHANGE_REMOVE, RAFTD__PEER__CHANGE_KIND__REMOVE);
ASSERT_SAME_VALUE(PEER_CHANGE_TRANSFER, RAFTD__PEER__CHANGE_KIND__TRANSFER);
ASSERT_SAME_VALUE(PEER_CHANGE_ADDRESS, RAFTD__PEER__CHANGE_KIND__ADDRESS);
ASSERT_SAME_VALUE(PEER_CHANGE_INVITE, RAFTD__PEER__CHANGE_KIND__INVITE);
ASSERT_SAME_VALUE(PEER_CHANGE_DIALLING, RAFTD__PEER__CHANGE_STEP__DIALLING);
ASSERT_SAME_VALUE(PEER_CHANGE_COMMITTING, RAFTD__PEER__CHANGE_STEP__COMMITTING);
ASSERT_SAME_VALUE(PEER_CHANGE_CATCHING_UP, RAFTD__PEER__CHANGE_STEP__CATCHING_UP);
ASSERT_SAME_VALUE(PEER_CHANGE_HANDING_OVER, RAFTD__PEER__CHANGE_STEP__HANDING_OVER);
ASSERT_SAME_VALUE(PEER_CHANGE_DONE, RAFTD__PEER__CHANGE_STEP__DONE);
ASSERT_SAME_VALUE(PEER_CHANGE_REFUSED, RAFTD__PEER__CHANGE_STEP__REFUSED);
ASSERT_SAME_VALUE(0, RAFTD__PEER__ROLE__NO_MEMBER);
ASSERT_SAME_VALUE(RAFT_LEARNER, RAFTD__PEER__ROLE__LEARNER);
ASSERT_SAME_VALUE(RAFT_VOTER, RAFTD__PEER__ROLE__VOTER);
#undef ASSERT_SAME_VALUE

/* ---- The change ---- */

#define CHANGE_FIELDS(X)                                                                           \
    X(incarnation)                                                                                 \
    X(seq)                                                                                         \
    X(id) X(replaces) X(term) X(learner) X(no_wait) X(force) X(grace_ms) X(no_pin)

static bool change_is_valid(const Raftd__Peer__Change *m)
{
    int kind = (int)m->kind; /* any value may arrive, so compare it as a number */

    return field_fits_int64(m->incarnation) && m->seq > 0 && field_fits_int64(m->seq) &&
           kind >= PEER_CHANGE_ADD && kind <= PEER_CHANGE_INVITE &&
           (m->id != 0 || kind == PEER_CHANGE_TRANSFER) && field_fits_int64(m->term) &&
           field_text_fits(&m->address, RAFT_ADDRESS_SIZE) &&
           field_text_fits(&m->name, PEER_NAME_SIZE) &&
           (m->address.len > 0) == (kind == PEER_CHANGE_ADD || kind >= PEER_CHANGE_ADDRESS);
}

void peer_change_encode(const struct peer_change *c, struct buf *out)
{
    Raftd__Peer__Change m = RAFTD__PEER__CHANGE__INIT;
    struct peer_change copy = *c;

    COPY_FIELDS(CHANGE_FIELDS, &m, c);
    m.timeout_ms = c->timeout_ms;
    m.kind = (Raftd__Peer__ChangeKind)c->kind;
    m.address = field_repaired_text(copy.address, sizeof copy.address);
    m.name = field_repaired_text(copy.name, sizeof copy.name);
    rd_assert(change_is_valid(&m));
    peer_frame_end(out, peer_frame_begin(RAFTD__PEER__ENVELOPE__BODY_CHANGE, &m.base, 0, out));
}

int peer_change_decode(const Raftd__Peer__Change *m, const struct frame *frame,
                       struct peer_msg *out)
{
    if (frame->payload_size > 0 || !change_is_valid(m)) {
        return -RD_EPROTOCOL;
    }
    struct peer_change *c = mem_zalloc(sizeof *c);
    COPY_FIELDS(CHANGE_FIELDS, c, m);
    c->timeout_ms = m->timeout_ms;
    c->kind = (enum peer_change_kind)m->kind;
    field_copy_text(&m->address, c->address);
    field_copy_text(&m->name, c->name);
    *out = (struct peer_msg){.type = PEER_CHANGE, .change = c};
    return 0;
}

/* ---- The reply ---- */

#define REPLY_FIELDS(X)                                                                            \
    X(incarnation)                                                                                 \
    X(seq)                                                                                         \
    X(index) X(match) X(last) X(from) X(to) X(term) X(gap_ms) X(stopping) X(lacks_tls) X(killed)

static bool reply_is_valid(const Raftd__Peer__ChangeReply *m)
{
    int step = (int)m->step;
    int role = (int)m->role;

    return field_fits_int64(m->incarnation) && m->seq > 0 && field_fits_int64(m->seq) &&
           step >= PEER_CHANGE_DIALLING && step <= PEER_CHANGE_REFUSED &&
           (m->code != 0) == (step == PEER_CHANGE_REFUSED) && field_fits_int64(m->index) &&
           role >= RAFTD__PEER__ROLE__NO_MEMBER && role <= RAFT_VOTER &&
           field_fits_int64(m->match) && field_fits_int64(m->last) && field_fits_int64(m->term) &&
           field_text_fits(&m->why, PEER_WHY_SIZE);
}

void peer_change_reply_encode(const struct peer_change_reply *r, struct buf *out)
{
    Raftd__Peer__ChangeReply m = RAFTD__PEER__CHANGE_REPLY__INIT;
    struct peer_change_reply copy = *r;

    rd_assert(r->code <= 0 && field_is_error_code((uint32_t)-r->code));
    COPY_FIELDS(REPLY_FIELDS, &m, r);
    m.step = (Raftd__Peer__ChangeStep)r->step;
    m.code = (uint32_t)-r->code;
    m.role = (Raftd__Peer__Role)r->role;
    m.why = field_repaired_text(copy.why, sizeof copy.why);
    rd_assert(reply_is_valid(&m));
    peer_frame_end(out,
                   peer_frame_begin(RAFTD__PEER__ENVELOPE__BODY_CHANGE_REPLY, &m.base, 0, out));
}

int peer_change_reply_decode(const Raftd__Peer__ChangeReply *m, const struct frame *frame,
                             struct peer_msg *out)
{
    if (frame->payload_size > 0 || !reply_is_valid(m)) {
        return -RD_EPROTOCOL;
    }
    struct peer_change_reply *r = mem_zalloc(sizeof *r);
    COPY_FIELDS(REPLY_FIELDS, r, m);
    r->step = (enum peer_change_step)m->step;
    /* A newer leader may send an unknown error number. Its message still says what is wrong. */
    r->code = field_is_error_code(m->code) ? -(int)m->code : -RD_EINVALID;
    r->role = (enum raft_role)m->role;
    field_copy_text(&m->why, r->why);
    *out = (struct peer_msg){.type = PEER_CHANGE_REPLY, .change_reply = r};
    return 0;
}
