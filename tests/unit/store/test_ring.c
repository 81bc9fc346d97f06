/* Tests of ring.h, on a small file in memory. Each batch has one entry and a new term. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "base/crc.h"
#include "fixture.h"
#include "store/ring.h"

enum {
    PAGES = 4,
    BLOCK = STORE_RING_BLOCK,
    PAGE = STORE_RING_PAGE,
    ONE_PAGE = 3888, /* the largest payload that fits */
    TWO_PAGES = ONE_PAGE + 1,
    ALL_BLOCKS = 0xffff,
};

/* ThreadSanitizer is 50 times slower, and there is only one thread. It gets a sample of the
 * cases. */
#ifdef __SANITIZE_THREAD__
enum { STRIDE = 51 };
#else
enum { STRIDE = 1 };
#endif

static uint8_t file[PAGES * PAGE];
static const struct store_ring ring = {{.bytes = {0x51, 0x52}}, file, PAGES};
static struct fixture_log entries;
static struct store_journal_position next;
static struct store_replay lmdb; /* where a replay begins */

static void commit(void)
{
    lmdb = (struct store_replay){
        .position = next,
        .log_shape = {.hard_state.term = entries.count, .last_index = entries.count}};
}

static int setup(void **state)
{
    (void)state;
    memset(file, 0, sizeof file);
    entries = (struct fixture_log){0};
    next = (struct store_journal_position){.journal_pages = PAGES, .next_batch = STORE_RING_GAP};
    commit();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    fixture_log_done(&entries);
    return 0;
}

static struct buf encode(size_t payload_size)
{
    struct buf pages = BUF_INIT;

    fixture_log_add(&entries, entries.count + 1, payload_size, next.next_batch);
    const struct store_batch batch = fixture_batch(&entries, 1, entries.count);
    store_ring_encode(&ring.store_id, next.next_batch, &batch, &pages);
    assert_int_equal(pages.size, payload_size > ONE_PAGE ? 2 * PAGE : PAGE);
    return pages;
}

/* `blocks` has a bit for each block that reaches the file. */
static void put_blocks(const struct buf *pages, unsigned blocks)
{
    for (size_t i = 0; i < pages->size / BLOCK; i++) {
        if (blocks >> i & 1) {
            memcpy(file + (next.next_page * PAGE + i * BLOCK) % sizeof file,
                   pages->data + i * BLOCK, BLOCK);
        }
    }
}

static void write_torn(unsigned blocks)
{
    struct buf pages = encode(ONE_PAGE);

    put_blocks(&pages, blocks);
    fixture_log_cut(&entries, entries.count);
    buf_done(&pages);
}

static void write_batch(size_t payload_size)
{
    struct buf pages = encode(payload_size);

    put_blocks(&pages, ALL_BLOCKS);
    next.last_batch_in_lmdb = next.next_batch++;
    next.next_page = (next.next_page + (uint32_t)(pages.size / PAGE)) % PAGES;
    buf_done(&pages);
}

static void write_committed(int batches)
{
    for (int i = 0; i < batches; i++) {
        write_batch(10);
    }
    commit();
}

static struct store_replay assert_replays_to(raft_index last)
{
    struct store_replay r = lmdb;

    assert_null(store_ring_replay(&ring, &r));
    assert_int_equal(r.log_shape.last_index, last);
    assert_int_equal(r.log_shape.hard_state.term, last);
    assert_int_equal(r.tail.count, last - lmdb.log_shape.last_index);
    assert_int_equal(r.position.next_batch, lmdb.position.next_batch + r.tail.count);
    for (raft_index i = lmdb.log_shape.last_index + 1; i <= last; i++) {
        fixture_assert_entry(&entries, i, store_tail_entry(&r.tail, i));
    }
    store_tail_done(&r.tail);
    return r;
}

/* Returns the offset of the damage. */
static uint64_t assert_refused(const char *words)
{
    struct store_replay r = lmdb;
    const char *why = store_ring_replay(&ring, &r);

    store_tail_done(&r.tail);
    assert_non_null(why);
    assert_string_equal(strstr(why, words) ? words : why, words);
    return r.bad_block_offset;
}

/* ---- Sound files ---- */

static void the_size_is_a_part_of_the_file_system(void **state)
{
    (void)state;
    assert_int_equal(store_ring_size_in_pages(0), 256);
    assert_int_equal(store_ring_size_in_pages(100 << 20), 800);
    assert_int_equal(store_ring_size_in_pages(UINT64_MAX), 1024);
}

/* These bytes must never change. */
static void the_bytes_of_a_batch_are_fixed(void **state)
{
    static const char first_block[] =
        "0faf6feb000008000807060504030201"                                         /* head */
        "01000000"                                                                 /* flags */
        "96107392030000000500000000000000c1000000000000000000000000000000f4010000" /* hs */
        "090000000000000001000000"                                        /* first, count */
        "1b000000b756c9430103000005000000000000007700000000000000616263"; /* entry */
    const struct raft_entry entry = {.index = 9,
                                     .term = 5,
                                     .chain_hash = 0x77,
                                     .type = RAFT_ENTRY_COMMAND,
                                     .data = blob_copy("abc", 3)};
    struct store_batch batch = {.first_index = 9, .entries = &entry, .entries_count = 1};
    struct buf page = BUF_INIT, hex = BUF_INIT;

    (void)state;
    store_batch_set_hard_state(&batch, (struct store_hard_state){{.bytes = {0xc1}}, 5, 3, 500});
    store_ring_encode(&ring.store_id, 0x0102030405060708, &batch, &page);
    buf_put_hex(&hex, page.data, strlen(first_block) / 2);
    assert_string_equal(buf_str(&hex), first_block);
    assert_int_equal(crc32c(0, page.data, page.size), 0x589a4de9);
    blob_unref(entry.data);
    buf_done(&page);
    buf_done(&hex);
}

static void a_full_ring_is_replayed_from_each_page(void **state)
{
    (void)state;
    for (int lap = 0; lap < PAGES; lap++) {
        assert_true(assert_replays_to(entries.count).is_intact);
        write_batch(0);
        write_batch(TWO_PAGES);
        assert_int_equal(assert_replays_to(entries.count).position.next_page, next.next_page);
        write_batch(ONE_PAGE);
        assert_int_equal(assert_replays_to(entries.count).position.next_page, next.next_page);
        write_committed(1);
    }
}

static void tear_in_every_way(size_t payload_size)
{
    uint8_t before[sizeof file];

    write_batch(10);
    memcpy(before, file, sizeof file);
    struct buf pages = encode(payload_size);
    unsigned all = (1U << pages.size / BLOCK) - 1;
    for (unsigned blocks = 0; blocks <= all; blocks += STRIDE) {
        memcpy(file, before, sizeof file);
        put_blocks(&pages, blocks);
        assert_true(assert_replays_to(entries.count - (blocks != all)).is_intact);
    }
    buf_done(&pages);
}

static void a_torn_batch_on_zeros_is_the_end(void **state)
{
    (void)state;
    tear_in_every_way(ONE_PAGE);
}

static void a_torn_batch_that_wraps_over_older_ones_is_the_end(void **state)
{
    (void)state;
    write_committed(2 * PAGES - 2);
    tear_in_every_way(TWO_PAGES);
}

static void the_torn_batches_of_two_runs_do_not_mix(void **state)
{
    (void)state;
    for (unsigned blocks = 1; blocks < 0xff; blocks++) {
        for (int run = 0; run < 2; run++) {
            write_torn(run ? ~blocks : blocks);
            next.next_batch = assert_replays_to(0).position.next_batch + STORE_RING_GAP;
            commit();
        }
    }
}

/* ---- Damage ---- */

/* Page 0 is in LMDB, pages 1 and 2 are needed, and the next batch is expected on page 3. */
static void every_flipped_bit_is_refused_or_harmless(void **state)
{
    (void)state;
    write_committed(1);
    write_batch(10);
    write_batch(10);
    for (size_t bit = 0; bit < sizeof file * 8; bit += STRIDE) {
        size_t at = bit / 8;

        file[at] ^= (uint8_t)(1U << bit % 8);
        if (at >= PAGE && at < 3 * PAGE + BLOCK) {
            assert_int_equal(assert_refused("checksum"), at / BLOCK * BLOCK);
        } else {
            assert_false(assert_replays_to(3).is_intact);
        }
        file[at] ^= (uint8_t)(1U << bit % 8);
    }
}

static void a_lost_block_before_a_later_batch_is_no_end(void **state)
{
    uint8_t before[sizeof file];

    (void)state;
    write_batch(TWO_PAGES);
    write_torn(1U << 5);
    memcpy(before, file, sizeof file);
    for (size_t at = 0; at < 2 * PAGE; at += BLOCK) {
        memcpy(file, before, sizeof file);
        memset(file + at, 0, BLOCK);
        assert_int_equal(assert_refused("a write was lost"), 2 * PAGE + 5 * BLOCK);
    }
}

static void a_block_in_the_wrong_place_is_refused(void **state)
{
    (void)state;
    write_batch(10);
    memcpy(file + 3 * BLOCK, file + 2 * BLOCK, BLOCK);
    assert_int_equal(assert_refused("wrong place"), 3 * BLOCK);
    memcpy(file, file + 2 * BLOCK, BLOCK);
    assert_int_equal(assert_refused("wrong place"), 0);
}

static void the_file_of_another_store_is_refused(void **state)
{
    const struct store_ring other = {{.bytes = {1}}, file, PAGES};

    (void)state;
    write_batch(10);
    assert_non_null(store_ring_replay(&other, &lmdb));
}

static void an_older_lmdb_is_refused_after_one_lap(void **state)
{
    (void)state;
    for (int i = 0; i <= PAGES; i++) {
        (void)assert_replays_to(entries.count);
        write_batch(10);
    }
    (void)assert_refused("data.mdb is an older copy");
}

static void an_older_file_is_refused(void **state)
{
    (void)state;
    write_committed(2);
    memset(file + PAGE, 0, PAGE);
    (void)assert_refused("older copy than data.mdb");
}

static void an_unneeded_file_has_only_earlier_batches(void **state)
{
    struct store_replay without_position = {0};

    (void)state;
    assert_null(store_ring_check_no_replay(&ring, &without_position));
    write_committed(1);
    assert_non_null(store_ring_check_no_replay(&ring, &without_position));
    assert_null(store_ring_check_no_replay(&ring, &lmdb));
    write_torn(1U << 3);
    assert_non_null(store_ring_check_no_replay(&ring, &lmdb));
}

static void a_batch_that_breaks_a_promise_is_damage(void **state)
{
    static const struct {
        struct store_log_shape before;
        const char *words;
    } cases[] = {
        {{.hard_state.term = 3, .last_index = 1}, "lowers the term"},
        {{.hard_state = {.term = 2, .vote = 2}, .last_index = 1}, "changes the vote"},
        {{.last_index = 0}, "gap"},
        {{.base_index = 2, .last_index = 2}, "gap"},
    };

    (void)state;
    write_committed(1);
    write_batch(10);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        lmdb.log_shape = cases[i].before;
        assert_int_equal(assert_refused(cases[i].words), PAGE);
    }
}

#define WITH_FILE(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_FILE(the_size_is_a_part_of_the_file_system),
        WITH_FILE(the_bytes_of_a_batch_are_fixed),
        WITH_FILE(a_full_ring_is_replayed_from_each_page),
        WITH_FILE(a_torn_batch_on_zeros_is_the_end),
        WITH_FILE(a_torn_batch_that_wraps_over_older_ones_is_the_end),
        WITH_FILE(the_torn_batches_of_two_runs_do_not_mix),
        WITH_FILE(every_flipped_bit_is_refused_or_harmless),
        WITH_FILE(a_lost_block_before_a_later_batch_is_no_end),
        WITH_FILE(a_block_in_the_wrong_place_is_refused),
        WITH_FILE(the_file_of_another_store_is_refused),
        WITH_FILE(an_older_lmdb_is_refused_after_one_lap),
        WITH_FILE(an_older_file_is_refused),
        WITH_FILE(an_unneeded_file_has_only_earlier_batches),
        WITH_FILE(a_batch_that_breaks_a_promise_is_damage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
