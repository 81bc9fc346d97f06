/* Tests of pace.h: how many bytes may be under way, on links of any speed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/minmax.h"
#include "net/pace.h"

enum { RUN_MS_MAX = 10000 };

/* A link that delivers `rate` bytes a second, with more to send than it can take. */
struct wire {
    struct pace pace;
    struct pace_tcp_info sight;
    double rate;
    uint64_t written, arrived;
    uint32_t ms;                         /* since the beginning */
    uint64_t arrived_at[RUN_MS_MAX + 1]; /* bytes that had arrived by each millisecond */
};

static void wire_open(struct wire *w, double rate, uint32_t trip_us)
{
    *w = (struct wire){.rate = rate, .sight = {.now_us = 1000000, .min_rtt_us = trip_us}};
    pace_init(&w->pace);
}

/* A millisecond passes. An acknowledgement comes one round trip after the byte was written, or
 * later. */
static void wire_pass(struct wire *w)
{
    uint64_t most = (uint64_t)(w->rate / 1000);
    uint64_t left = w->written - w->arrived;
    uint32_t trip_ms = w->sight.min_rtt_us / 1000;

    w->arrived += min_u64(left, most);
    w->ms++;
    assert_true(w->ms <= RUN_MS_MAX);
    w->arrived_at[w->ms] = w->arrived;
    w->sight.now_us += 1000;
    w->sight.acked = w->ms > trip_ms ? w->arrived_at[w->ms - trip_ms] : 0;
    w->sight.unacked_bytes = (size_t)(w->written - w->sight.acked);
}

/* How long the acknowledgement of a byte takes that is written now, in ms; UINT64_MAX: for ever. */
static uint64_t wire_run(struct wire *w, uint32_t ms)
{
    uint32_t end = w->ms + ms;

    while (w->ms < end) {
        size_t allowed = pace_update(&w->pace, &w->sight);
        pace_count_written(&w->pace, allowed);
        pace_set_limited(&w->pace, true);
        w->written += allowed;
        for (uint32_t i = 0; i < w->pace.wait_ms; i++) {
            wire_pass(w);
        }
    }
    return w->rate > 0 ? (uint64_t)((double)w->pace.window_bytes / w->rate * 1000) : UINT64_MAX;
}

static void bytes_under_way_arrive_soon(void **state)
{
    (void)state;
    for (double mbit = 10; mbit <= 10000; mbit *= 2) {
        struct wire w;
        wire_open(&w, mbit * 1e6 / 8, 200);
        uint64_t delay = wire_run(&w, 3000);
        assert_in_range(delay, mbit > 5000 ? 30 : 50, 70);
        assert_true((double)w.sight.acked > 0.9 * 3 * w.rate); /* the link is used almost fully */
    }
}

static void a_long_round_trip_needs_more_bytes_under_way(void **state)
{
    struct wire w;

    (void)state;
    wire_open(&w, 100e6 / 8, 100000);
    assert_in_range(wire_run(&w, 3000), 150, 170);
}

/* The window begins small. Each round trip shows only as much more as may wait on the way. */
static void the_window_grows_faster_on_long_round_trips(void **state)
{
    struct wire w;

    (void)state;
    wire_open(&w, 100e6 / 8, 300000);
    (void)wire_run(&w, 6000);
    assert_true(w.sight.acked > 8000000);
    assert_in_range(wire_run(&w, 3000), 400, 460);
}

static void the_window_follows_the_link(void **state)
{
    struct wire w;

    (void)state;
    wire_open(&w, 1000e6 / 8, 200);
    (void)wire_run(&w, 1000);
    w.rate = 20e6 / 8;
    assert_in_range(wire_run(&w, 3000), 50, 70);
    w.rate = 0; /* the link stops, and is checked less often */
    (void)wire_run(&w, 1000);
    assert_int_equal(w.pace.window_bytes, PACE_WINDOW_MIN);
    w.rate = 1000e6 / 8;
    assert_in_range(wire_run(&w, 1000), 50, 70);
}

/* For small messages the kernel is not asked, and they show nothing of the link. */
static void small_messages_are_not_delayed(void **state)
{
    struct pace p;

    (void)state;
    pace_init(&p);
    assert_int_equal(pace_allowed_bytes(&p, -1), PACE_WINDOW_MIN);
    pace_count_written(&p, 1000);
    pace_set_limited(&p, false);
    assert_int_equal(pace_allowed_bytes(&p, -1), PACE_WINDOW_MIN - 1000);
    assert_int_equal(p.window_bytes, PACE_WINDOW_MIN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bytes_under_way_arrive_soon),
        cmocka_unit_test(a_long_round_trip_needs_more_bytes_under_way),
        cmocka_unit_test(the_window_grows_faster_on_long_round_trips),
        cmocka_unit_test(the_window_follows_the_link),
        cmocka_unit_test(small_messages_are_not_delayed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
