/* Tests of tail.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "../../lib/chance.h"
#include "base/minmax.h"
#include "fixture.h"
#include "store/tail.h"

enum { STEPS = 200, STORIES = 100 };

struct naive_log { /* stands for LMDB */
    raft_term term;
    raft_index base, last;
    uint64_t chains[STEPS * FIXTURE_STORY_ENTRIES + 1];
};

static void commit(struct naive_log *log, struct store_tail *tail)
{
    const struct store_batch batch = store_tail_as_batch(tail);

    log->term = batch.has_hard_state ? batch.term : log->term;
    log->base = batch.trim_to ? batch.trim_to->index : log->base;
    log->last = max_u64(log->last, log->base);
    if (batch.first_index) {
        assert_in_range(batch.first_index, log->base + 1, log->last + 1);
        log->last = batch.first_index - 1;
    }
    for (uint32_t i = 0; i < batch.entries_count; i++) {
        log->chains[++log->last] = batch.entries[i].chain_hash;
    }
    store_tail_done(tail);
    assert_false(tail->has_changes);
}

static void assert_entries(const struct fixture_story *story, const struct naive_log *log,
                           const struct store_tail *tail)
{
    uint64_t bytes = 0;

    for (raft_index i = story->base.index + 1; i <= story->log.count; i++) {
        const struct raft_entry *want = &story->log.entries[i - 1];

        if (store_tail_supersedes(tail, i)) {
            fixture_assert_entry(&story->log, i, store_tail_entry(tail, i));
            bytes += store_record_entry_size(want);
        } else {
            assert_int_equal(log->chains[i], want->chain_hash);
            assert_true(!want->data || want->data->refs == 1);
        }
    }
    assert_int_equal(tail->bytes, bytes);
    assert_null(store_tail_entry(tail, story->base.index));
    assert_null(store_tail_entry(tail, story->log.count + 1));
}

static void run_story(uint64_t seed)
{
    struct fixture_story story = {0};
    struct naive_log log = {0};
    struct store_tail tail = {0};

    prng_seed(&story.prng, seed);
    for (int step = 0; step < STEPS; step++) {
        const struct store_batch batch = fixture_story_next(&story, 20);

        store_tail_add(&tail, &batch);
        assert_true(tail.has_changes);
        if (prng_chance(&story.prng, 200000)) {
            commit(&log, &tail);
            assert_int_equal(log.term, story.term);
            assert_int_equal(log.base, story.base.index);
            assert_int_equal(log.last, story.log.count);
        }
        assert_entries(&story, &log, &tail);
    }
    store_tail_done(&tail);
    fixture_story_done(&story);
}

static void a_tail_has_the_effect_of_its_batches(void **state)
{
    uint64_t seed = fixture_seed();

    (void)state;
    for (uint64_t i = 0; i < STORIES; i++) {
        run_story(seed + i);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_tail_has_the_effect_of_its_batches)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
