/* Samples of the peer messages and fields that came with level 2. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "../../../lib/chance.h"
#include "samples.h"

struct peer_leases *sample_leases(struct prng *p)
{
    uint32_t count = prng_chance(p, 10000) ? PEER_LEASES_MAX : (uint32_t)prng_range(p, 1, 8);
    struct peer_leases *l = mem_zalloc(peer_leases_size(count));
    uint64_t seq = sample_number(p) + 1;

    l->requester_process = prng_next(p);
    l->is_reply = prng_chance(p, 500000);
    l->count = count;
    for (struct peer_lease *item = l->items; item < l->items + count; item++) {
        seq += prng_range(p, 0, 2);
        item->seq = seq;
        item->id = sample_number(p);
        item->renews = prng_chance(p, 500000);
        item->must_hold_after_failover = prng_chance(p, 500000);
        item->is_being_revoked = prng_chance(p, 500000);
        item->ttl_s = sample_number(p) % (STATE_TTL_MAX_S + 1);
        item->remaining_ms = prng_range(p, 0, item->ttl_s * 1000 + 1);
    }
    return l;
}

void assert_leases_equal(const struct peer_leases *a, const struct peer_leases *b)
{
    assert_int_equal(a->requester_process, b->requester_process);
    assert_int_equal(a->is_reply, b->is_reply);
    assert_int_equal(a->count, b->count);
    for (uint32_t i = 0; i < a->count; i++) {
        assert_int_equal(a->items[i].seq, b->items[i].seq);
        assert_int_equal(a->items[i].id, b->items[i].id);
        assert_int_equal(a->items[i].renews, b->items[i].renews);
        assert_int_equal(a->items[i].must_hold_after_failover,
                         b->items[i].must_hold_after_failover);
        assert_int_equal(a->items[i].is_being_revoked, b->items[i].is_being_revoked);
        assert_int_equal(a->items[i].ttl_s, b->items[i].ttl_s);
        assert_int_equal(a->items[i].remaining_ms, b->items[i].remaining_ms);
    }
}
