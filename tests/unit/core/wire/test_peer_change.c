/* Changes of the membership or the leader, and the replies. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "core/wire/field.h"
#include "peer.pb-c.h"
#include "samples.h"

#define OVER (1ULL << 63)

/* ---- Golden bytes ---- */

static void test_golden_change(void **arg)
{
    struct peer_change c = {.incarnation = 3,
                            .seq = 500,
                            .kind = PEER_CHANGE_ADD,
                            .id = 5,
                            .replaces = 2,
                            .term = 7,
                            .learner = true,
                            .no_wait = true,
                            .force = true,
                            .address = "h:1"};

    (void)arg;
    assert_golden(&(struct peer_msg){.type = PEER_CHANGE, .change = &c},
                  "1e000000 01 00 1a00"
                  "4218 0803 10f403 1801 2005 2802 3007 3801 4001 4801 5203 683a31");
    c = (struct peer_change){.seq = 1, .kind = PEER_CHANGE_TRANSFER, .term = 7};
    assert_golden(&(struct peer_msg){.type = PEER_CHANGE, .change = &c}, "0c000000 01 00 0800"
                                                                         "4206 1001 1805 3007");
}

static void test_golden_change_reply(void **arg)
{
    struct peer_change_reply r = {.incarnation = 3,
                                  .seq = 500,
                                  .step = PEER_CHANGE_DONE,
                                  .index = 40,
                                  .role = RAFT_VOTER,
                                  .match = 39,
                                  .last = 41,
                                  .from = 1,
                                  .to = 2,
                                  .term = 8,
                                  .gap_ms = 300};

    (void)arg;
    assert_golden(&(struct peer_msg){.type = PEER_CHANGE_REPLY, .change_reply = &r},
                  "1e000000 01 00 1a00"
                  "4a18 0803 10f403 1805 2828 3002 3827 4029 4801 5002 5808 60ac02");
    r = (struct peer_change_reply){
        .seq = 1, .step = PEER_CHANGE_REFUSED, .code = -RD_ENOT_CAUGHT_UP, .why = "no"};
    assert_golden(&(struct peer_msg){.type = PEER_CHANGE_REPLY, .change_reply = &r},
                  "11000000 01 00 0d00"
                  "4a0b 1001 1806 20f407 6a02 6e6f");
}

/* ---- Fields: a valid message with one thing changed ---- */

static uint8_t some_bytes[RAFT_ADDRESS_SIZE];
static Raftd__Peer__Change change;
static Raftd__Peer__ChangeReply reply;
static size_t payload_size;
static bool is_reply; /* the test is about the reply */

static void fill(void)
{
    memset(some_bytes, 'x', sizeof some_bytes);
    payload_size = 0;
    raftd__peer__change__init(&change);
    change.seq = 1;
    change.kind = RAFTD__PEER__CHANGE_KIND__ADD;
    change.id = 5;
    change.address = field_wrap_bytes(some_bytes, 5);
    raftd__peer__change_reply__init(&reply);
    reply.seq = 1;
    reply.step = RAFTD__PEER__CHANGE_STEP__DONE;
    reply.role = RAFTD__PEER__ROLE__VOTER;
}

static int decode(void)
{
    Raftd__Peer__Envelope e;

    raftd__peer__envelope__init(&e);
    if (is_reply) {
        e.body_case = RAFTD__PEER__ENVELOPE__BODY_CHANGE_REPLY;
        e.change_reply = &reply;
    } else {
        e.body_case = RAFTD__PEER__ENVELOPE__BODY_CHANGE;
        e.change = &change;
    }
    return sample_decode_body(&e.base, payload_size);
}

/* A change of another kind than ADD, without an address. */
static void be(Raftd__Peer__ChangeKind kind, uint32_t id)
{
    change.kind = kind;
    change.id = id;
    change.address.len = 0;
}

static void test_change_fields(void **arg)
{
    (void)arg;
    is_reply = false;
    ACCEPTS("unchanged", (void)0);
    REFUSES("payload", payload_size = 1);
    REFUSES("incarnation 2^63", change.incarnation = OVER);
    REFUSES("seq 0", change.seq = 0);
    REFUSES("seq 2^63", change.seq = OVER);
    REFUSES("term 2^63", change.term = OVER);
    ACCEPTS("highest numbers", change.incarnation = change.seq = change.term = INT64_MAX;
            change.id = change.replaces = UINT32_MAX);
    REFUSES("kind 0", change.kind = RAFTD__PEER__CHANGE_KIND__CHANGE_UNSPECIFIED);
    REFUSES("kind 8", change.kind = (Raftd__Peer__ChangeKind)8);
    REFUSES("kind -1", change.kind = (Raftd__Peer__ChangeKind)-1);
    REFUSES("add id 0", change.id = 0);
    REFUSES("add without address", change.address.len = 0);
    ACCEPTS("address at its limit", change.address.len = RAFT_ADDRESS_SIZE - 1);
    REFUSES("address above its limit", change.address.len = RAFT_ADDRESS_SIZE);
    REFUSES("address with NUL", change.address = field_wrap_bytes("a\0b", 3));
    REFUSES("address in Latin-1", change.address = field_wrap_bytes("\xe9", 1));
    ACCEPTS("promote", be(RAFTD__PEER__CHANGE_KIND__PROMOTE, 5));
    ACCEPTS("demote", be(RAFTD__PEER__CHANGE_KIND__DEMOTE, 5));
    ACCEPTS("remove", be(RAFTD__PEER__CHANGE_KIND__REMOVE, 5));
    ACCEPTS("transfer", be(RAFTD__PEER__CHANGE_KIND__TRANSFER, 5));
    REFUSES("promote id 0", be(RAFTD__PEER__CHANGE_KIND__PROMOTE, 0));
    REFUSES("demote id 0", be(RAFTD__PEER__CHANGE_KIND__DEMOTE, 0));
    REFUSES("remove id 0", be(RAFTD__PEER__CHANGE_KIND__REMOVE, 0));
    ACCEPTS("transfer to the best voter", be(RAFTD__PEER__CHANGE_KIND__TRANSFER, 0));
    REFUSES("remove with an address", change.kind = RAFTD__PEER__CHANGE_KIND__REMOVE);
    REFUSES("transfer with an address", change.kind = RAFTD__PEER__CHANGE_KIND__TRANSFER);
}

static void test_change_reply_fields(void **arg)
{
    (void)arg;
    is_reply = true;
    ACCEPTS("unchanged", (void)0);
    REFUSES("payload", payload_size = 1);
    REFUSES("incarnation 2^63", reply.incarnation = OVER);
    REFUSES("seq 0", reply.seq = 0);
    REFUSES("seq 2^63", reply.seq = OVER);
    REFUSES("index 2^63", reply.index = OVER);
    REFUSES("match 2^63", reply.match = OVER);
    REFUSES("last 2^63", reply.last = OVER);
    REFUSES("term 2^63", reply.term = OVER);
    ACCEPTS("highest numbers", reply.incarnation = reply.seq = reply.index = reply.match =
                                   reply.last = reply.term = INT64_MAX;
            reply.from = reply.to = reply.gap_ms = UINT32_MAX);
    REFUSES("step 0", reply.step = RAFTD__PEER__CHANGE_STEP__STEP_UNSPECIFIED);
    ACCEPTS("step 1", reply.step = RAFTD__PEER__CHANGE_STEP__DIALLING);
    REFUSES("step 7", reply.step = (Raftd__Peer__ChangeStep)7);
    REFUSES("step -1", reply.step = (Raftd__Peer__ChangeStep)-1);
    ACCEPTS("no member", reply.role = RAFTD__PEER__ROLE__NO_MEMBER);
    REFUSES("role 3", reply.role = (Raftd__Peer__Role)3);
    REFUSES("role -1", reply.role = (Raftd__Peer__Role)-1);
    REFUSES("done with a code", reply.code = RD_EINVALID);
    REFUSES("refused without a code", reply.step = RAFTD__PEER__CHANGE_STEP__REFUSED);
    ACCEPTS("refused", reply.step = RAFTD__PEER__CHANGE_STEP__REFUSED;
            reply.code = RD_EUNREACHABLE);
    ACCEPTS("refused with an unknown number", reply.step = RAFTD__PEER__CHANGE_STEP__REFUSED;
            reply.code = 10000);
    ACCEPTS("sentence at its limit", reply.why = field_wrap_bytes(some_bytes, PEER_WHY_SIZE - 1));
    REFUSES("sentence above its limit", reply.why = field_wrap_bytes(some_bytes, PEER_WHY_SIZE));
    REFUSES("sentence in Latin-1", reply.why = field_wrap_bytes("\xe9", 1));
}

/* A newer raftd may send an unknown error number. Its sentence is kept. */
static void test_reply_with_an_unknown_number(void **arg)
{
    struct peer_msg out;

    (void)arg;
    assert_int_equal(sample_decode_hex("4a0b 1001 1806 20904e 6a02 6e6f", &out), 0); /* 10000 */
    assert_int_equal(out.change_reply->code, -RD_EINVALID);
    assert_string_equal(out.change_reply->why, "no");
    peer_msg_done(&out);
}

static void test_text_is_repaired(void **arg)
{
    struct peer_change_reply r = {.seq = 1, .step = PEER_CHANGE_REFUSED, .code = -RD_EUNREACHABLE};
    struct peer_change c = {.seq = 1, .kind = PEER_CHANGE_ADD, .id = 5};
    struct buf b = BUF_INIT;
    struct peer_msg out;

    (void)arg;
    memset(r.why, 'w', sizeof r.why - 1);
    r.why[sizeof r.why - 2] = '\xc3'; /* cut by a printf in the middle of a character */
    peer_encode(&(struct peer_msg){.type = PEER_CHANGE_REPLY, .change_reply = &r}, &b);
    struct frame f = sample_frame(&b, 0);
    assert_int_equal(peer_decode(&f, &out), 0);
    assert_int_equal(strlen(out.change_reply->why), sizeof r.why - 2);
    peer_msg_done(&out);
    (void)snprintf(c.address, sizeof c.address, "\xe9:1"); /* Latin-1 */
    b.size = 0;
    peer_encode(&(struct peer_msg){.type = PEER_CHANGE, .change = &c}, &b);
    f = sample_frame(&b, 0);
    assert_int_equal(peer_decode(&f, &out), 0);
    assert_string_equal(out.change->address, "?:1");
    peer_msg_done(&out);
    buf_done(&b);
}

/* ---- Assertions of the encoder ---- */

static void test_encode_asserts_the_change(void **arg)
{
    struct peer_change c = {.seq = 1, .kind = PEER_CHANGE_ADD, .id = 5, .address = "h:1"};
    struct peer_msg msg = {.type = PEER_CHANGE, .change = &c};

    (void)arg;
    assert_false(sample_encode_fails(&msg));
    c.seq = 0;
    assert_true(sample_encode_fails(&msg));
    c.seq = 1;
    c.kind = PEER_CHANGE_REMOVE; /* with an address */
    assert_true(sample_encode_fails(&msg));
    c.address[0] = 0;
    assert_false(sample_encode_fails(&msg));
    c.id = 0;
    assert_true(sample_encode_fails(&msg));
    c.kind = PEER_CHANGE_TRANSFER;
    assert_false(sample_encode_fails(&msg));
    memset(c.address, 'a', sizeof c.address); /* no NUL */
    assert_true(sample_encode_fails(&msg));
}

static void test_encode_asserts_the_reply(void **arg)
{
    struct peer_change_reply r = {
        .seq = 1, .step = PEER_CHANGE_REFUSED, .code = -RD_EUNREACHABLE, .why = "no"};
    struct peer_msg msg = {.type = PEER_CHANGE_REPLY, .change_reply = &r};

    (void)arg;
    assert_false(sample_encode_fails(&msg));
    r.step = PEER_CHANGE_DONE; /* with a code */
    assert_true(sample_encode_fails(&msg));
    r.code = 0;
    assert_false(sample_encode_fails(&msg));
    r.step = PEER_CHANGE_REFUSED;
    assert_true(sample_encode_fails(&msg));
    r.code = RD_EUNREACHABLE; /* not negated */
    assert_true(sample_encode_fails(&msg));
    r.code = -5;
    assert_true(sample_encode_fails(&msg));
    r.code = -RD_EUNREACHABLE;
    r.role = (enum raft_role)(RAFT_VOTER + 1);
    assert_true(sample_encode_fails(&msg));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_golden_change),
        cmocka_unit_test(test_golden_change_reply),
        cmocka_unit_test(test_change_fields),
        cmocka_unit_test(test_change_reply_fields),
        cmocka_unit_test(test_reply_with_an_unknown_number),
        cmocka_unit_test(test_text_is_repaired),
        cmocka_unit_test(test_encode_asserts_the_change),
        cmocka_unit_test(test_encode_asserts_the_reply),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
