/* The summary of changes (summary.h), against a list of all changes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "../../../lib/chance.h"
#include "base/prng.h"
#include "core/state/saved_history.h"
#include "core/state/summary.h"

enum { SEEDS = 12, CHANGES = 4000, KEY_MAX = SUMMARY_KEY_SIZE + 8, BUSY_KEYS = 50000 };

struct key {
    uint8_t bytes[KEY_MAX];
    uint16_t size;
};

/* Few letters, so that keys are often prefixes of each other, or differ only after the cut. */
static struct key draw_key(struct prng *p)
{
    static const uint8_t letters[] = {0, 1, 'a', 'b', 0xfe, 0xff};
    static const uint16_t stems[] = {0, 0, 6, 13, 29, SUMMARY_KEY_SIZE - 3};
    uint16_t stem = stems[prng_range(p, 0, sizeof stems / sizeof *stems)];
    struct key key = {.size = (uint16_t)(stem + prng_range(p, 1, 7))};

    memset(key.bytes, 'a', stem);
    for (uint16_t i = stem; i < key.size; i++) {
        key.bytes[i] = letters[prng_range(p, 0, sizeof letters)];
    }
    return key;
}

/* The key with the number n has changed in revision n + 1. */
static void check_span(const struct change_summary *s, const struct key *keys, uint32_t count,
                       const struct key_span *span)
{
    while (count > 0 && !span_has_key(span, keys[count - 1].bytes, keys[count - 1].size)) {
        count--;
    }
    assert_false(summary_is_unchanged_since(s, span, count));
}

static void check_spans(const struct change_summary *s, const struct key *keys, uint32_t count,
                        struct prng *p)
{
    const struct key a = prng_chance(p, 500000) ? keys[prng_range(p, 0, count)] : draw_key(p);
    struct key b = draw_key(p);
    uint8_t end[STATE_KEY_MAX];
    const struct key_span prefix = span_of_prefix(a.bytes, a.size, end);

    check_span(s, keys, count, &prefix);
    check_span(s, keys, count, &(struct key_span){.key = a.bytes, .key_size = a.size});
    check_span(s, keys, count, &(struct key_span){a.bytes, b.bytes, a.size, b.size});
    b = a;
    b.bytes[b.size++] = (uint8_t)prng_range(p, 0, 2);
    check_span(s, keys, count, &(struct key_span){a.bytes, b.bytes, a.size, b.size});
}

static void save_and_load(struct change_summary *s)
{
    struct buf bytes = BUF_INIT;

    summary_encode(s, &bytes);
    summary_done(s);
    struct cursor in = cursor_over(bytes.data, bytes.size);
    *s = summary_decode(&in);
    assert_true(!in.has_overrun && in.left == 0 && bytes.size + 8 <= SAVED_SUMMARY_MAX);
    buf_done(&bytes);
}

static void no_change_is_hidden(void **unused)
{
    static struct key keys[CHANGES];

    (void)unused;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct change_summary s = {.since_revision = 1};
        struct prng p;
        uint32_t merges = 0;

        prng_seed(&p, seed);
        for (uint32_t count = 1; count <= CHANGES; count++) {
            uint32_t before = s.parts_count;

            keys[count - 1] = draw_key(&p);
            summary_record_change(&s, keys[count - 1].bytes, keys[count - 1].size, count);
            merges += s.parts_count < before;
            if (prng_chance(&p, 100000)) {
                check_spans(&s, keys, count, &p);
            }
            if (prng_chance(&p, 5000)) {
                save_and_load(&s);
            }
        }
        assert_true(merges > 0);
        summary_done(&s);
    }
}

static void note(struct change_summary *s, const char *key, uint64_t revision)
{
    summary_record_change(s, (const uint8_t *)key, strlen(key), revision);
}

static bool is_quiet(const struct change_summary *s, const char *prefix, uint64_t revision)
{
    uint8_t end[STATE_KEY_MAX];
    const struct key_span span =
        span_of_prefix((const uint8_t *)prefix, (uint16_t)strlen(prefix), end);

    return summary_is_unchanged_since(s, &span, revision);
}

static void quiet_prefixes_stay_apart_from_busy_ones(void **unused)
{
    struct change_summary s = {.since_revision = 1};
    struct prng p;
    char key[KEY_MAX];

    (void)unused;
    prng_seed(&p, 1);
    for (unsigned i = 0; i < BUSY_KEYS; i++) {
        (void)snprintf(key, sizeof key, "/app/config/%u", i);
        note(&s, key, 1);
    }
    for (unsigned i = 0; i < BUSY_KEYS; i++) {
        (void)snprintf(key, sizeof key, "/app/cache/%x", (unsigned)prng_range(&p, 0, UINT32_MAX));
        note(&s, key, 2 + i);
        (void)snprintf(key, sizeof key, "/app/jobs/%08u", i);
        note(&s, key, 2 + i);
    }
    note(&s, "/app/config", 2 + BUSY_KEYS);
    note(&s, "/app/config0", 2 + BUSY_KEYS);
    assert_true(is_quiet(&s, "/app/config/", 2) && is_quiet(&s, "/app/empty/", 1));
    assert_false(is_quiet(&s, "/app/config/", 1) || is_quiet(&s, "/app/jobs/", 1 + BUSY_KEYS));
    summary_done(&s);
}

static void each_byte_before_the_cut_counts(void **unused)
{
    (void)unused;
    for (size_t size = 1; size <= SUMMARY_KEY_SIZE; size++) {
        struct change_summary s = {.since_revision = 1};
        char key[KEY_MAX] = {0};

        note(&s, memset(key, 'b', size), 1);
        for (size_t i = 0; i < size; i++) {
            key[i] = 'a';
            assert_true(is_quiet(&s, key, 1));
            key[i] = 'b';
        }
        assert_false(is_quiet(&s, key, 1));
        summary_done(&s);
    }
}

static void parts_that_overlap_or_are_out_of_order_are_refused(void **unused)
{
    static const char *const pairs[][2] = {{"b", "a"}, {"a", "a"}, {"a", "ab"}};

    (void)unused;
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        struct buf bytes = BUF_INIT;

        buf_put_u64(&bytes, 1);
        buf_put_u16(&bytes, 2);
        for (size_t k = 0; k < 2; k++) {
            buf_put_u8(&bytes, (uint8_t)strlen(pairs[i][k]));
            buf_put_str(&bytes, pairs[i][k]);
            buf_put_u64(&bytes, 1);
        }
        struct cursor in = cursor_over(bytes.data, bytes.size);
        struct change_summary s = summary_decode(&in);

        assert_true(in.has_overrun);
        summary_done(&s);
        buf_done(&bytes);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_change_is_hidden),
        cmocka_unit_test(quiet_prefixes_stay_apart_from_busy_ones),
        cmocka_unit_test(each_byte_before_the_cut_counts),
        cmocka_unit_test(parts_that_overlap_or_are_out_of_order_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
