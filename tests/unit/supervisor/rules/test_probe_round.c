#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "supervisor/rules/probe_round.h"

static const struct mac one_mac = {{2, 1}}, other_mac = {{2, 2}};

static enum probe_round_result round_with(struct probe_round *h, uint32_t answers)
{
    for (uint32_t i = 0; i < answers; i++) {
        probe_round_add_reply(h, PROBE_REPLY_ANSWER, one_mac);
    }
    return probe_round_end(h);
}

static void only_the_numbers_of_a_table_are_no_host(void **state)
{
    (void)state;
    for (uint32_t answers = 0; answers < 12; answers++) {
        const bool is_table = answers == 1 || answers == 5;
        struct probe_round h = {0};

        assert_int_equal(round_with(&h, 0), PROBE_ROUND_NO_HOST);
        assert_int_equal(round_with(&h, 1), PROBE_ROUND_UNCLEAR);
        assert_true(h.has_unicast_probes && !h.sends_ping);
        assert_int_equal(round_with(&h, answers),
                         is_table || !answers ? PROBE_ROUND_NO_HOST : PROBE_ROUND_HOST);
        assert_int_equal(h.sends_ping, is_table);
    }
}

static void a_table_does_not_hide_a_host(void **state)
{
    struct probe_round h = {0};

    (void)state;
    probe_round_add_reply(&h, PROBE_REPLY_OWN, other_mac);
    assert_int_equal(round_with(&h, 0), PROBE_ROUND_UNCLEAR);
    assert_true(h.sends_ping);
    probe_round_add_reply(&h, PROBE_REPLY_OWN, other_mac);
    assert_int_equal(round_with(&h, 0), PROBE_ROUND_NO_HOST);
    assert_int_equal(round_with(&h, 1), PROBE_ROUND_UNCLEAR);
    probe_round_add_reply(&h, PROBE_REPLY_PROOF, other_mac);
    assert_int_equal(round_with(&h, 5), PROBE_ROUND_HOST);
    assert_memory_equal(&h.responder, &other_mac, sizeof other_mac);
    probe_round_add_reply(&h, PROBE_REPLY_ANSWER, other_mac);
    assert_int_equal(round_with(&h, 0), PROBE_ROUND_HOST);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_numbers_of_a_table_are_no_host),
        cmocka_unit_test(a_table_does_not_hide_a_host),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
