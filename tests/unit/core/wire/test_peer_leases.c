/* Messages about key leases, and the members that keep a cluster at level 1. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "samples.h"

static void test_golden_leases(void **arg)
{
    struct peer_msg msg = {.type = PEER_LEASES, .leases = mem_zalloc(peer_leases_size(2))};
    struct peer_leases *l = msg.leases;

    (void)arg;
    *l = (struct peer_leases){.requester_process = 0x8807060504030201, .count = 1};
    l->items[0] = (struct peer_lease){.seq = 500, .id = 7, .renews = true};
    assert_golden(&msg, "30000000 01 00 0b00 5a09 09 0102030405060788"
                        "f401000000000000 0700000000000000 0000000000000000 0000000000000000 01");
    l->is_reply = true;
    l->count = 2;
    l->items[0].ttl_s = 2;
    l->items[0].remaining_ms = 2000;
    l->items[1] =
        (struct peer_lease){.seq = 501, .id = INT64_MAX, .is_being_revoked = true, .ttl_s = 9};
    assert_golden(&msg, "53000000 01 00 0d00 5a0b 09 0102030405060788 1001"
                        "f401000000000000 0700000000000000 0200000000000000 d007000000000000 01"
                        "f501000000000000 ffffffffffffff7f 0900000000000000 0000000000000000 02");
    peer_msg_done(&msg);
}

/* ---- Fields: a valid message with one thing changed ---- */

static struct peer_lease last; /* the items before it are valid */
static uint8_t flags;
static uint32_t count, missing_bytes;

static const struct peer_lease valid = {.seq = 5, .id = 7, .ttl_s = 2, .remaining_ms = 2000};

static void fill(void)
{
    last = valid;
    flags = 0;
    count = 2;
    missing_bytes = 0;
}

static int decode(void)
{
    struct buf items = BUF_INIT, b = BUF_INIT;
    struct peer_msg out;

    for (uint32_t i = 1; i <= count; i++) {
        const struct peer_lease *item = i == count ? &last : &valid;
        buf_put_u64(&items, item->seq);
        buf_put_u64(&items, item->id);
        buf_put_u64(&items, item->ttl_s);
        buf_put_u64(&items, item->remaining_ms);
        buf_put_u8(&items, flags);
    }
    struct frame f = sample_wrap(&b, "\x5a\x00", 2, items.data, items.size - missing_bytes);
    int code = peer_decode(&f, &out);
    if (code == 0) {
        assert_int_equal(out.leases->count, count);
        assert_false(out.leases->items[0].renews || out.leases->items[0].is_being_revoked);
        peer_msg_done(&out);
    }
    buf_done(&items);
    buf_done(&b);
    return code;
}

static void test_leases_fields(void **arg)
{
    (void)arg;
    ACCEPTS("unchanged", (void)0);
    REFUSES("no items", count = 0);
    ACCEPTS("1024 items", count = 1024);
    REFUSES("1025 items", count = 1025);
    REFUSES("a short item", missing_bytes = 1);
    REFUSES("a byte after an item", missing_bytes = 32);
    ACCEPTS("the highest TTL", last.ttl_s = STATE_TTL_MAX_S);
    REFUSES("a higher TTL", last.ttl_s = STATE_TTL_MAX_S + 1);
    REFUSES("more time than the TTL", last.remaining_ms++);
    ACCEPTS("ascending seq", last.seq++);
    REFUSES("descending seq", last.seq--);
    ACCEPTS("an id that no lease can have", last.id = UINT64_MAX);
    ACCEPTS("flags of a later version", flags = 0xfc);
}

static void test_encode_asserts_the_items(void **arg)
{
    struct peer_msg msg = {.type = PEER_LEASES, .leases = mem_zalloc(peer_leases_size(1025))};

    (void)arg;
    assert_true(sample_encode_fails(&msg));
    msg.leases->count = 1025;
    assert_true(sample_encode_fails(&msg));
    msg.leases->count = 1024;
    assert_false(sample_encode_fails(&msg));
    msg.leases->items[1023].remaining_ms = 1;
    assert_true(sample_encode_fails(&msg));
    peer_msg_done(&msg);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_golden_leases),
        cmocka_unit_test(test_leases_fields),
        cmocka_unit_test(test_encode_asserts_the_items),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
