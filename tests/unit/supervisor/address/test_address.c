#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <poll.h>
#include <unistd.h>

#include "base/mono.h"
#include "supervisor/address/cidr.h"
#include "supervisor/address/deadline_send.h"
#include "supervisor/rules/lifetime.h"
#include "supervisor/rules/vacancy.h"

/* ---- Addresses ---- */

static struct cidr parsed(const char *text)
{
    struct cidr c;

    assert_true(cidr_parse(text, &c));
    return c;
}

static void reads_the_usual_spellings(void **state)
{
    static const char *const bad[] = {"",           "/24",         "10.0.0",      "10.0.0.1/",
                                      "10.0.0.1/0", "10.0.0.1/33", "fd00::1/129", "10.0.0.1:80",
                                      "[]",         "host",        "10.0.0.1/8/8"};
    struct cidr c = parsed("[FD00:0::1]/64");

    (void)state;
    assert_string_equal(cidr_text(&c).text, "fd00::1");
    assert_int_equal(c.prefix, 64);
    assert_int_equal(parsed("10.0.0.1").prefix, 0);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_false(cidr_parse(bad[i], &c));
    }
}

static void knows_subnets_and_hosts(void **state)
{
    static const struct {
        const char *text;
        bool is_inside, is_for_host;
    } cases[] = {{"10.0.1.255/22", true, true}, {"10.0.3.255/22", true, false},
                 {"10.0.4.0/24", false, false}, {"10.0.0.0/31", true, true},
                 {"10.0.0.255/32", true, true}, {"224.0.0.1/32", false, false},
                 {"0.0.0.0/32", false, false},  {"a00::1/64", false, true},
                 {"ff02::1/64", false, false},  {"::ffff:10.0.0.1/128", false, false}};
    const struct cidr subnet = parsed("10.0.2.7/22");

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct cidr c = parsed(cases[i].text);

        assert_int_equal(cidr_contains(&subnet, &c), cases[i].is_inside);
        assert_int_equal(cidr_is_usable_host_address(&c), cases[i].is_for_host);
    }
}

/* ---- Lifetimes ---- */

/* Renewals take `answer_ms`, and end after `count`. The address is never absent before its end,
 * which is as late as the kernel allows. */
static void live(uint64_t ttl_ms, uint64_t answer_ms, uint32_t count)
{
    struct address_lifetime l = lifetime_for_ttl(ttl_ms);
    uint64_t asked_at = 100000, now = asked_at + answer_ms, ends_at = asked_at + ttl_ms;
    enum lifetime_action step;

    while ((step = lifetime_next_action(&l, ends_at, now)) != LIFETIME_REMOVE) {
        uint64_t answer_at = count ? asked_at + ttl_ms / 4 + answer_ms : UINT64_MAX;

        if (step == LIFETIME_PUT) {
            assert_true(!l.last_refresh_at ||
                        now + 250 <= l.last_refresh_at + 1000ULL * l.kernel_lifetime_s);
            assert_true(now + 1000ULL * l.kernel_lifetime_s + LIFETIME_LATE_MS < ends_at);
            (void)lifetime_record_refresh(&l, !l.last_refresh_at, now);
        }
        assert_in_range(lifetime_next_action_at(&l, ends_at, now), now + 1, ends_at);
        now = mono_earlier(lifetime_next_action_at(&l, ends_at, now), answer_at);
        if (now == answer_at) {
            asked_at += ttl_ms / 4;
            ends_at = asked_at + ttl_ms;
            count--;
        }
    }
    assert_int_equal(count, 0);
    assert_in_range(ends_at - now, LIFETIME_LATE_MS, LIFETIME_LATE_MS + 100);
}

static void lasts_while_renewals_come_and_ends_before_the_lease(void **state)
{
    (void)state;
    for (uint64_t ttl_ms = 3000; ttl_ms <= 20000; ttl_ms += 1000) {
        for (uint64_t answer_ms = 0; answer_ms <= 650; answer_ms += 13) {
            live(ttl_ms, answer_ms, 0);
            live(ttl_ms, answer_ms, 20);
        }
    }
}

/* Renewals come until `lost_at`. The filter is silent from the removal until the kernel has done
 * it, too. */
static void with_a_filter_it_lasts_until_a_tenth_is_left(void **state)
{
    (void)state;
    for (uint64_t ttl_ms = 1000; ttl_ms <= 4000; ttl_ms += 1000) {
        for (uint64_t lost_at = 100000; lost_at < 103000; lost_at += 37) {
            struct address_lifetime l = {.kernel_lifetime_s = 1, .filter_margin_ms = ttl_ms / 10};
            uint64_t now = 100000, ends_at = now + ttl_ms;
            enum lifetime_action step;

            for (; (step = lifetime_next_action(&l, ends_at, now)) != LIFETIME_REMOVE; now++) {
                ends_at = now <= lost_at && now % l.filter_margin_ms == 0 ? now + ttl_ms : ends_at;
                if (step == LIFETIME_PUT) {
                    assert_true(now < ends_at - 2 * l.filter_margin_ms);
                    (void)lifetime_record_refresh(&l, !l.last_refresh_at, now);
                }
                assert_true(l.last_refresh_at + lifetime_linger_ms(&l) <=
                            lifetime_gone_by(&l, ends_at));
                assert_true(l.last_refresh_at + lifetime_linger_ms(&l) <=
                            lifetime_gone_by(&l, now));
            }
            assert_in_range(ends_at - now, l.filter_margin_ms, l.filter_margin_ms + 1);
        }
    }
}

static void with_a_short_ttl_a_hand_over_probes_three_times(void **state)
{
    struct vacancy v = vacancy_begin(true, true, 1000);

    (void)state;
    for (uint64_t now = 1000; now < 1015; now++) {
        assert_int_equal(vacancy_step(&v, false, now), now % 5 ? VACANCY_WAIT : VACANCY_PROBE);
    }
    assert_int_equal(vacancy_step(&v, false, 1015), VACANCY_FREE);
}

static void is_not_put_after_a_pause(void **state)
{
    struct address_lifetime l = lifetime_for_ttl(10000);

    (void)state;
    (void)lifetime_record_refresh(&l, true, 1000);
    assert_int_equal(lifetime_next_action(&l, 11000, 7700), LIFETIME_PUT);
    assert_int_equal(lifetime_next_action(&l, 11000, 7750), LIFETIME_REMOVE);
    l.last_refresh_at = 0;
    assert_int_equal(lifetime_next_action(&l, 11000, 7750), LIFETIME_WAIT);
    assert_int_equal(lifetime_next_action_at(&l, 11000, 7750), UINT64_MAX);
    assert_int_equal(lifetime_next_action(&l, 0, 1), LIFETIME_WAIT);
}

static void announcements_become_rare(void **state)
{
    struct address_lifetime l = lifetime_for_ttl(10000);
    uint32_t count = 0;

    (void)state;
    for (uint64_t now = 1000; now < 61000; now = lifetime_next_action_at(&l, 100000, now)) {
        count += lifetime_record_refresh(&l, now == 1000, now);
        assert_true(now != 1050 || count == 2);
    }
    assert_int_equal(count, 13);
}

/* ---- A pause between the look at the clock and the system call ---- */

static uint64_t paused_until;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
mono_ms __real_mono_now_ms(void);
mono_ms __wrap_mono_now_ms(void);

mono_ms __wrap_mono_now_ms(void)
{
    while (__real_mono_now_ms() < paused_until) {
        (void)poll(NULL, 0, 1);
    }
    return paused_until ? 0 : __real_mono_now_ms();
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static void a_late_message_is_not_sent(void **state)
{
    char byte = 'x';
    struct iovec body = {&byte, 1};
    const struct msghdr message = {.msg_iov = &body, .msg_iovlen = 1};
    uint64_t now = mono_now_ms();
    int ends[2];

    (void)state;
    assert_int_equal(socketpair(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK, 0, ends), 0);
    assert_int_equal(send_before_deadline(ends[0], &message, now), -ETIME);
    paused_until = now + 200;
    assert_int_equal(send_before_deadline(ends[0], &message, now + 10), -ETIME);
    paused_until = 0;
    assert_int_equal(read(ends[1], &byte, 1), -1);
    assert_int_equal(send_before_deadline(ends[0], &message, now + 3600000), 0);
    assert_int_equal(read(ends[1], &byte, 1), 1);
    (void)close(ends[0]);
    (void)close(ends[1]);
}

/* ---- Other hosts ---- */

enum { WON_AT = 100000 };

/* Another host answers for `answers_ms`. Returns the time until the verdict. */
static uint64_t vetted(bool is_hand_over, uint64_t answers_ms, enum vacancy_step verdict)
{
    struct vacancy v = vacancy_begin(is_hand_over, false, WON_AT);
    uint64_t now = WON_AT;
    enum vacancy_step step = vacancy_step(&v, false, now);

    while (step == VACANCY_PROBE || step == VACANCY_WAIT) {
        bool is_answered = step == VACANCY_PROBE && now < WON_AT + answers_ms;

        step = vacancy_step(&v, is_answered, ++now);
    }
    assert_int_equal(step, verdict);
    return now - WON_AT;
}

static void only_a_lasting_answer_refuses_the_address(void **state)
{
    const struct address_lifetime longest = lifetime_for_ttl(60000);
    struct vacancy paused = vacancy_begin(false, false, WON_AT);

    (void)state;
    assert_int_equal(vetted(false, 0, VACANCY_FREE), 210);
    assert_int_equal(vetted(true, 0, VACANCY_FREE), 5);
    assert_true(vetted(false, lifetime_linger_ms(&longest), VACANCY_FREE) > 3250);
    (void)vetted(false, 60000, VACANCY_TAKEN);
    (void)vetted(true, 60000, VACANCY_TAKEN);
    assert_int_equal(vacancy_step(&paused, false, WON_AT), VACANCY_PROBE);
    assert_int_equal(vacancy_step(&paused, true, WON_AT + 60000), VACANCY_PROBE);
}

static uint64_t shunned_ms(uint64_t answers_ms)
{
    struct vacancy v = vacancy_begin(false, false, WON_AT);
    uint64_t now = WON_AT;

    assert_false(vacancy_is_backing_off(&v, true, now));
    vacancy_start_backoff(&v, now);
    while (vacancy_is_backing_off(&v, now <= WON_AT + answers_ms, now)) {
        now++;
    }
    assert_false(vacancy_is_backing_off(&v, true, now + 1));
    return now - WON_AT;
}

static void a_taken_address_is_shunned_for_a_while(void **state)
{
    (void)state;
    assert_int_equal(shunned_ms(3000), 4000);
    assert_int_equal(shunned_ms(60000), 10000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_the_usual_spellings),
        cmocka_unit_test(knows_subnets_and_hosts),
        cmocka_unit_test(lasts_while_renewals_come_and_ends_before_the_lease),
        cmocka_unit_test(with_a_filter_it_lasts_until_a_tenth_is_left),
        cmocka_unit_test(with_a_short_ttl_a_hand_over_probes_three_times),
        cmocka_unit_test(is_not_put_after_a_pause),
        cmocka_unit_test(announcements_become_rare),
        cmocka_unit_test(only_a_lasting_answer_refuses_the_address),
        cmocka_unit_test(a_taken_address_is_shunned_for_a_while),
        cmocka_unit_test(a_late_message_is_not_sent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
