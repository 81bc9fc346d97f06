/* What a leader knows of a follower: probing, the window, catch-up rounds, late answers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/raft/internal.h"

enum { WINDOW = 4 };

static const struct raft_member peer = {.id = 2, .role = RAFT_VOTER, .added_at_index = 1};

static void an_answer_at_the_probe_starts_the_pipeline(void **state)
{
    (void)state;
    struct progress p;

    progress_init(&p, &peer, 11, WINDOW, 100);
    /* the answer to a heartbeat proves less than the probe */
    assert_true(progress_record_ack(&p, 5, WINDOW, 101));
    assert_int_equal(p.state, PROGRESS_PROBE);
    assert_int_equal(p.match, 5);
    assert_true(progress_record_ack(&p, 10, WINDOW, 102));
    assert_int_equal(p.state, PROGRESS_REPLICATE);
    assert_int_equal(p.next, 11);
    assert_int_equal(p.progressed_at, 102);
    progress_done(&p);
}

static void the_window_counts_unacknowledged_messages(void **state)
{
    (void)state;
    struct progress p;

    progress_init(&p, &peer, 1, WINDOW, 0);
    (void)progress_record_ack(&p, 0, WINDOW, 0);
    for (raft_index i = 1; i <= WINDOW; i++) {
        progress_record_sent(&p, i * 10, 100, WINDOW, 0);
    }
    assert_int_equal(p.window_bytes, 400);
    assert_int_equal(p.next, 41);
    assert_true(progress_record_ack(&p, 25, WINDOW, 1)); /* frees 10 and 20, not 30 */
    assert_int_equal(p.window_count, 2);
    assert_int_equal(p.window_bytes, 200);
    progress_record_sent(&p, 50, 7, WINDOW, 0); /* wraps */
    progress_record_sent(&p, 60, 7, WINDOW, 0);
    assert_int_equal(p.window_count, 4);
    assert_true(progress_record_ack(&p, 60, WINDOW, 2));
    assert_int_equal(p.window_count, 0);
    assert_int_equal(p.window_bytes, 0);
    progress_done(&p);
}

static void match_never_goes_back(void **state)
{
    (void)state;
    struct progress p;

    progress_init(&p, &peer, 1, WINDOW, 0);
    assert_true(progress_record_ack(&p, 30, WINDOW, 5));
    assert_false(progress_record_ack(&p, 20, WINDOW, 6));
    assert_int_equal(p.match, 30);
    assert_int_equal(p.progressed_at, 5);
    assert_int_equal(p.next, 31);
    progress_done(&p);
}

static void probing_empties_the_window(void **state)
{
    (void)state;
    struct progress p;

    progress_init(&p, &peer, 1, WINDOW, 0);
    (void)progress_record_ack(&p, 8, WINDOW, 0);
    progress_record_sent(&p, 20, 100, WINDOW, 0);
    progress_start_probing(&p);
    assert_int_equal(p.state, PROGRESS_PROBE);
    assert_int_equal(p.next, 9);
    assert_int_equal(p.window_count, 0);
    assert_int_equal(p.window_bytes, 0);
    progress_done(&p);
}

/* A catch-up round (thesis 4.2.1) ends when the follower has everything that existed when it
 * began. */
static void a_round_counts_from_its_beginning(void **state)
{
    (void)state;
    struct progress p;

    progress_init(&p, &peer, 11, WINDOW, 100); /* the leader has ten entries */
    (void)progress_record_ack(&p, 9, WINDOW, 150);
    progress_advance_catch_up(&p, 20, 150);
    assert_int_equal(p.caught_up_as_of, 0); /* not yet */
    (void)progress_record_ack(&p, 10, WINDOW, 200);
    progress_advance_catch_up(&p, 30, 200); /* now it has thirty */
    assert_int_equal(p.caught_up_as_of, 100);
    (void)progress_record_ack(&p, 29, WINDOW, 300);
    progress_advance_catch_up(&p, 40, 300);
    assert_int_equal(p.caught_up_as_of, 100); /* the second round has not ended */
    (void)progress_record_ack(&p, 40, WINDOW, 350);
    progress_advance_catch_up(&p, 40, 350);
    assert_int_equal(p.caught_up_as_of, 200);
    progress_advance_catch_up(&p, 40, 360); /* without writes each answer ends a round */
    assert_int_equal(p.caught_up_as_of, 350);
    progress_done(&p);
}

/* Entries may be sent again, but `match` stays. */
static void probing_does_not_undo_a_round(void **state)
{
    (void)state;
    struct progress p;

    progress_init(&p, &peer, 11, WINDOW, 100);
    (void)progress_record_ack(&p, 10, WINDOW, 200);
    progress_advance_catch_up(&p, 12, 200);
    progress_start_probing(&p);
    assert_int_equal(p.caught_up_as_of, 100);
    progress_advance_catch_up(&p, 12, 250); /* an answer without new entries */
    assert_int_equal(p.caught_up_as_of, 100);
    (void)progress_record_ack(&p, 12, WINDOW, 260);
    progress_advance_catch_up(&p, 12, 260);
    assert_int_equal(p.caught_up_as_of, 200);
    progress_done(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_answer_at_the_probe_starts_the_pipeline),
        cmocka_unit_test(the_window_counts_unacknowledged_messages),
        cmocka_unit_test(match_never_goes_back),
        cmocka_unit_test(probing_empties_the_window),
        cmocka_unit_test(a_round_counts_from_its_beginning),
        cmocka_unit_test(probing_does_not_undo_a_round),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
