#include <malloc.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "../../../lib/chance.h"
#include "base/prng.h"
#include "build.h"
#include "core/state/kv.h"

#define GOLDEN_KV_DIGEST 0x109ae30a0d243829U

static struct kv_item *put(struct kv_map *m, const char *key, const char *value, uint64_t revision)
{
    struct state_op op = op_put(key, value);

    return map_put(m, &op, revision);
}

static void put_keeps_revisions_and_version(void **unused)
{
    struct kv_map m;

    (void)unused;
    kv_map_init(&m);
    struct kv_item *item = put(&m, "k", "one", 5);
    assert_int_equal(item->create_revision, 5);
    assert_int_equal(item->mod_revision, 5);
    assert_int_equal(item->version, 1);
    item = put(&m, "k", "a longer value than before", 9);
    assert_ptr_equal(kv_find(&m, "k", 1), item);
    assert_int_equal(item->create_revision, 5);
    assert_int_equal(item->mod_revision, 9);
    assert_int_equal(item->version, 2);
    assert_memory_equal(kv_value(item), "a longer value than before", item->value_size);
    kv_map_done(&m);
}

static void count_bytes_and_digest_return_to_zero(void **unused)
{
    struct kv_map m;

    (void)unused;
    kv_map_init(&m);
    put(&m, "key", "12345", 1);
    assert_int_equal(m.count, 1);
    assert_int_equal(m.bytes, STATE_KEY_COST + 3 + 5);
    uint64_t digest = m.digest;
    put(&m, "other", "", 2);
    assert_int_equal(m.bytes, 2 * STATE_KEY_COST + 3 + 5 + 5);
    map_remove(&m, kv_find(&m, "other", 5));
    assert_true(m.digest == digest);
    map_remove(&m, kv_find(&m, "key", 3));
    assert_int_equal(m.count, 0);
    assert_int_equal(m.bytes, 0);
    assert_true(m.digest == 0);
    assert_null(kv_find(&m, "key", 3));
    kv_map_done(&m);
}

static void digest_sees_every_field(void **unused)
{
    static const struct state_kv base = {.key = (const uint8_t *)"k",
                                         .key_size = 1,
                                         .value = (const uint8_t *)"v",
                                         .value_size = 1,
                                         .create_revision = 1,
                                         .mod_revision = 2,
                                         .version = 2};
    uint64_t seen[7];

    (void)unused;
    for (int i = 0; i < 7; i++) {
        struct state_kv kv = base;
        struct kv_map m;

        kv.key = i == 1 ? (const uint8_t *)"K" : kv.key;
        kv.value = i == 2 ? (const uint8_t *)"V" : kv.value;
        kv.value_size = i == 3 ? 0 : 1;
        kv.create_revision += i == 4;
        kv.mod_revision += i == 5;
        kv.version += i == 6;
        kv_map_init(&m);
        assert_int_equal(kv_insert_copy(&m, &kv), 0);
        seen[i] = m.digest;
        kv_map_done(&m);
        for (int earlier = 0; earlier < i; earlier++) {
            assert_true(seen[earlier] != seen[i]);
        }
    }
}

/* The digest is stored on disk, so the digest of these rows must never change. */
static void digest_is_stable(void **unused)
{
    struct kv_map m;

    (void)unused;
    kv_map_init(&m);
    put(&m, "a key", "a value", 1);
    put(&m, "b", "", 2);
    print_message("digest %#llx\n", (unsigned long long)m.digest);
    assert_true(m.digest == GOLDEN_KV_DIGEST);
    kv_map_done(&m);
}

static void restore_refuses_a_second_key(void **unused)
{
    struct state_kv kv = {.key = (const uint8_t *)"k", .key_size = 1, .version = 1};
    struct kv_map m;

    (void)unused;
    kv_map_init(&m);
    assert_int_equal(kv_insert_copy(&m, &kv), 0);
    assert_int_equal(kv_insert_copy(&m, &kv), -RD_ECORRUPT);
    assert_int_equal(m.count, 1);
    kv_map_done(&m);
}

/* Values that shrink, grow or become empty keep their bytes, and free unused memory. */
static void values_fit_their_memory(void **unused)
{
    static const size_t sizes[] = {0, 1, 100, 90, 5, 0, 300, 299, 10, 4000, 1, 0, 0};
    struct kv_map m;
    char value[4001];

    (void)unused;
    kv_map_init(&m);
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        memset(value, (int)('a' + i), sizes[i]);
        value[sizes[i]] = 0;
        struct kv_item *item = put(&m, "k", value, i + 1);
        assert_int_equal(item->value_size, sizes[i]);
        if (sizes[i]) {
            assert_memory_equal(kv_value(item), value, sizes[i]);
        }
        assert_in_range(malloc_usable_size(item) - offsetof(struct kv_item, key), sizes[i] + 1,
                        2 * sizes[i] + 200);
    }
    assert_int_equal(m.bytes, STATE_KEY_COST + 1);
    kv_map_done(&m);
}

static void keys_are_ordered_by_bytes(void **unused)
{
    /* in ascending order: a prefix comes first, bytes are unsigned, and NUL counts */
    static const struct {
        const char *bytes;
        size_t size;
    } keys[] = {{"\0", 1}, {"\0\0", 2}, {"a", 1},    {"a\0", 2},  {"a\0b", 3},   {"ab", 2},
                {"b", 1},  {"\x7f", 1}, {"\x80", 1}, {"\xff", 1}, {"\xff\0", 2}, {"\xff\xff", 2}};
    enum { COUNT = sizeof keys / sizeof *keys };
    struct kv_map m;

    (void)unused;
    kv_map_init(&m);
    for (size_t i = 0; i < COUNT; i++) {
        size_t at = (i * 5) % COUNT;
        struct state_op op = {.key = (const uint8_t *)keys[at].bytes,
                              .key_size = (uint16_t)keys[at].size};
        map_put(&m, &op, i + 1);
    }
    struct kv_item *item = kv_lower_bound(&m, NULL, 0);
    for (size_t i = 0; i < COUNT; i++, item = kv_next(item)) {
        assert_non_null(item);
        assert_int_equal(item->key_size, keys[i].size);
        assert_memory_equal(item->key, keys[i].bytes, keys[i].size);
        assert_ptr_equal(kv_lower_bound(&m, keys[i].bytes, keys[i].size), item);
        assert_ptr_equal(kv_find(&m, keys[i].bytes, keys[i].size), item);
    }
    assert_null(item);
    item = kv_lower_bound(&m, "aa", 2);
    assert_memory_equal(item->key, "ab", 2);
    assert_null(kv_lower_bound(&m, "\xff\xff\0", 3));
    assert_null(kv_find(&m, "aa", 2));
    kv_map_done(&m);
}

static void many_keys_stay_in_order(void **unused)
{
    enum { KEYS = 2000 };
    const uint64_t seed = 0x5eed0002;
    struct kv_map m;
    struct prng p;
    uint64_t count = 0;

    (void)unused;
    print_message("seed %#llx\n", (unsigned long long)seed);
    prng_seed(&p, seed);
    kv_map_init(&m);
    for (uint64_t i = 0; i < 4 * KEYS; i++) {
        char key[16];
        snprintf(key, sizeof key, "key%04u", (unsigned)prng_range(&p, 0, KEYS));
        struct kv_item *item = kv_find(&m, key, strlen(key));
        if (item && prng_chance(&p, 500000)) {
            map_remove(&m, item);
        } else {
            put(&m, key, key, i + 1);
        }
    }
    const struct kv_item *before = NULL;
    for (struct kv_item *item = kv_lower_bound(&m, "", 0); item; item = kv_next(item)) {
        assert_true(!before || memcmp(before->key, item->key, 7) < 0);
        before = item;
        count++;
    }
    assert_in_range(count, KEYS / 4, KEYS);
    assert_int_equal(count, m.count);
    kv_map_done(&m);
    assert_int_equal(m.count, 0);
}

/* ---- What the map derives from its keys, compared with a walk over all of them ---- */

static void check_span(const struct kv_map *m, const struct key_span *span)
{
    struct kv_item *oldest = NULL, *last = NULL;
    uint64_t count = 0;

    for (struct kv_item *item = kv_first_in_span(m, span); item;
         item = kv_next_in_span(item, span)) {
        assert_ptr_equal(kv_previous_in_span(item, span), last);
        oldest = oldest && oldest->create_revision <= item->create_revision ? oldest : item;
        last = item;
        count++;
    }
    assert_int_equal(kv_count_in_span(m, span), count);
    assert_ptr_equal(kv_oldest_in_span(m, span), oldest);
    assert_ptr_equal(kv_last_in_span(m, span), last);
}

static bool is_in_line(const struct kv_item *item, const char *name)
{
    char key[32];
    int size = snprintf(key, sizeof key, "%s/%x", name, (unsigned)item->lease);

    return item->lease && key_compare(key, (size_t)size, item->key, item->key_size) == 0;
}

/* False: the name has no contestant. */
static bool check_line(const struct kv_map *m, const char *name, uint64_t revisions)
{
    const struct queue_index_head head =
        queue_index_lower_bound(&m->lock_queues, name, strlen(name));
    const struct kv_item *ahead = NULL;
    uint64_t length = 0;

    for (uint64_t revision = 1; revision <= revisions; revision++) {
        for (struct kv_item *item = kv_lower_bound(m, NULL, 0); item; item = kv_next(item)) {
            if (item->create_revision == revision && is_in_line(item, name)) {
                assert_ptr_equal(queue_index_neighbour(&m->lock_queues, item, true), ahead);
                assert_true(!ahead || queue_index_neighbour(&m->lock_queues, ahead, false) == item);
                assert_true(ahead || item == head.first_candidate);
                ahead = item;
                length++;
            }
        }
    }
    assert_true(length == 0 || length == head.length);
    return length > 0;
}

static void sums_and_lines_follow_the_keys(void **unused)
{
    enum { NAMES = 5, LEASES = 40, REVISIONS = 30 };
    static const char *const names[NAMES] = {"", "m", "m/1", "m.", "mm"};
    char key[32], end[32];
    struct kv_map m;
    struct prng p;

    (void)unused;
    kv_map_init(&m);
    prng_seed(&p, 1);
    for (unsigned step = 0; step < 6000; step++) {
        unsigned lease = (unsigned)prng_range(&p, 0, LEASES), lines = 0;
        int size = snprintf(key, sizeof key, "%s/%x", names[prng_range(&p, 0, NAMES)], lease);
        struct kv_item *old = kv_find(&m, key, (size_t)size);
        const struct state_kv kv = {
            .key = (uint8_t *)key,
            .key_size = (uint16_t)size,
            .create_revision = old ? old->create_revision : prng_range(&p, 1, REVISIONS),
            .lease = prng_range(&p, 0, 4) ? lease : prng_range(&p, 0, LEASES)};
        bool is_shrinking = step / 1500 % 2; /* so that lines also become empty */

        if (!is_shrinking && (!old || step % 2)) {
            kv_replace(&m, old, kv_item_new(&kv));
        } else if (old) {
            kv_replace(&m, old, NULL);
        }
        kv_unref(old);
        size = snprintf(end, sizeof end, "%s/%x", names[prng_range(&p, 0, NAMES)], step % 17);
        check_span(&m, &(struct key_span){kv.key, (uint8_t *)end, kv.key_size, (uint16_t)size});
        check_span(&m, &(struct key_span){kv.key, (const uint8_t *)"", kv.key_size, step % 2});
        for (unsigned i = 0; step % 16 == 0 && i < NAMES; i++) {
            lines += check_line(&m, names[i], REVISIONS);
        }
        assert_true(step % 16 || lines == m.lock_queues.count);
    }
    kv_map_done(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(put_keeps_revisions_and_version),
        cmocka_unit_test(sums_and_lines_follow_the_keys),
        cmocka_unit_test(count_bytes_and_digest_return_to_zero),
        cmocka_unit_test(digest_sees_every_field),
        cmocka_unit_test(digest_is_stable),
        cmocka_unit_test(restore_refuses_a_second_key),
        cmocka_unit_test(values_fit_their_memory),
        cmocka_unit_test(keys_are_ordered_by_bytes),
        cmocka_unit_test(many_keys_stay_in_order),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
