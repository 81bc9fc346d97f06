/* Tests of stream_slots.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "core/call/stream_slots.h"

enum { MAX = 10 };

static struct stream_slots seats;
static struct stream_slot taken[4 * MAX];

static int setup(void **unused)
{
    (void)unused;
    seats = (struct stream_slots){.max = MAX};
    return 0;
}

/* As many as it gets. With a `step`, each is for another connection. */
static uint32_t take_all(uint32_t connection, uint32_t step, const char *user, bool is_for_lock)
{
    const uint32_t before = seats.count;

    do {
        taken[seats.count] = stream_slot_make(connection += step, user, 1);
    } while (stream_slots_take(&seats, &taken[seats.count], is_for_lock));
    return seats.count - before;
}

static void small_clients_share_the_limit(void **unused)
{
    (void)unused;
    assert_int_equal(take_all(0, 1, NULL, false), MAX);
    assert_int_equal(take_all(100, 0, "other", false), 0);
}

static void one_connection_gets_all_and_leaves_half(void **unused)
{
    (void)unused;
    assert_int_equal(take_all(1, 0, "app", false), MAX);
    assert_int_equal(take_all(1, 1, "app", false), MAX / 2);
}

static void one_user_gets_all_and_leaves_half(void **unused)
{
    (void)unused;
    assert_int_equal(take_all(0, 1, "greedy", false), MAX);
    assert_int_equal(take_all(100, 1, "modest", false), MAX / 2);
}

static void waiting_for_a_lock_has_seats_of_its_own(void **unused)
{
    (void)unused;
    assert_int_equal(take_all(0, 1, NULL, false), MAX);
    assert_int_equal(take_all(100, 1, NULL, true), MAX);
}

static void one_connection_does_not_get_all_seats_for_locks(void **unused)
{
    (void)unused;
    assert_in_range(take_all(1, 0, NULL, true), MAX + 1, 2 * MAX - 1);
}

static void nothing_remains_of_seats_that_were_left(void **unused)
{
    (void)unused;
    (void)take_all(1, 0, "app", false);
    (void)take_all(1, 1, "app", true);
    while (seats.count > 0) {
        stream_slots_release(&seats, &taken[seats.count - 1]);
    }
    assert_memory_equal(&seats, &(struct stream_slots){.max = MAX}, sizeof seats);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(small_clients_share_the_limit, setup),
        cmocka_unit_test_setup(one_connection_gets_all_and_leaves_half, setup),
        cmocka_unit_test_setup(one_user_gets_all_and_leaves_half, setup),
        cmocka_unit_test_setup(waiting_for_a_lock_has_seats_of_its_own, setup),
        cmocka_unit_test_setup(one_connection_does_not_get_all_seats_for_locks, setup),
        cmocka_unit_test_setup(nothing_remains_of_seats_that_were_left, setup),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
