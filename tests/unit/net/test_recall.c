/* The remembered address of the name "two" is 127.0.0.1, where the member listens. Nothing listens
 * at the other addresses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "fixture.h"

static struct stage s;
static struct address_book book;
static struct host_port name = {.host = "two"};

static int setup(void **state)
{
    struct address_list last = {0};

    (void)state;
    world_init(&s.w);
    s.m = world_open(&s.w, 1);
    s.m->net->config.address_book = &book;
    s.listener = raw_listen(&s.port);
    name.port = s.port;
    assert_int_equal(address_list_resolve(&last, "127.0.0.1", s.port, AI_NUMERICHOST), 0);
    address_book_put(&book, &name, &last);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    stage_done(&s);
    address_book_done(&book);
    return 0;
}

static void dial_name(void)
{
    struct node_link_target target = {.id = 2};

    (void)snprintf(target.address, sizeof target.address, "two:%u", s.port);
    net_set_targets(s.m->net, &target, 1);
}

static bool is_dialed(void)
{
    return poll(&(struct pollfd){.fd = s.listener, .events = POLLIN}, 1, 0) == 1;
}

/* Checks that the connection to the remembered address ends, and that no other one follows. */
static void assert_abandoned(int fd)
{
    raw_until_closed(&s.w, fd, NET_HELLO_MS - 500);
    assert_int_equal(close(fd), 0);
    until(&s.w, trouble_has(&s, "connection refused by 127.0.0.2:"));
    assert_false(is_dialed());
    assert_int_equal(address_book_get(&book, &name).count, 0);
}

static void it_is_not_dialed_if_the_name_has_other_addresses(void **state)
{
    (void)state;
    names_set("two", "127.0.0.2 127.0.0.3");
    dial_name();
    until(&s.w, s.m->fails[2] >= 2);
    names_fail("two", EAI_AGAIN);
    until(&s.w, trouble_has(&s, "resolving two: "));
    assert_false(is_dialed());
}

static void it_is_dialed_after_half_a_second_without_an_answer(void **state)
{
    const mono_ms began = mono_now_ms();

    (void)state;
    names_hang("two");
    dial_name();
    until(&s.w, is_dialed());
    assert_true(mono_now_ms() - began >= 490);
}

static void a_late_answer_ends_the_link(void **state)
{
    (void)state;
    names_hang("two");
    dial_name();
    const int fd = stage_up(&s, 1);
    names_set("two", "127.0.0.2");
    assert_abandoned(fd);
    assert_int_equal(s.m->downs[2], 1);
}

static void a_late_answer_ends_the_wait_for_a_hello(void **state)
{
    (void)state;
    names_hang("two");
    dial_name();
    const int fd = stage_accept(&s);
    names_set("two", "127.0.0.2");
    assert_abandoned(fd);
}

static void a_late_answer_with_the_address_keeps_the_link(void **state)
{
    (void)state;
    names_hang("two");
    dial_name();
    const int fd = stage_up(&s, 1);
    names_set("two", "127.0.0.2 127.0.0.1");
    until(&s.w, !stage_link(&s)->dns_request);
    assert_true(world_is_up(&s.w, 1, 2));
    assert_false(evtimer_pending(&stage_link(&s)->timer, NULL));
    assert_int_equal(address_book_get(&book, &name).count, 1);
    assert_int_equal(close(fd), 0);
}

static void lookups_continue_until_the_name_resolves(void **state)
{
    (void)state;
    names_fail("two", EAI_NONAME);
    dial_name();
    const int fd = stage_up(&s, 1);
    until(&s.w, names_lookups("two") >= 2 && !stage_link(&s)->dns_request);
    assert_true(world_is_up(&s.w, 1, 2));
    names_set("two", "127.0.0.2");
    assert_abandoned(fd);
}

static void the_dial_after_a_lost_link_ends_if_the_name_has_moved(void **state)
{
    (void)state;
    names_set("two", "127.0.0.1");
    dial_name();
    const int lost = stage_up(&s, 1);
    still_ms(&s.w, 2 * NET_BACKOFF_MIN_MS, world_is_up(&s.w, 1, 2));
    names_hang("two");
    assert_int_equal(close(lost), 0);
    const int fd = stage_up(&s, 1);
    names_set("two", "127.0.0.2");
    assert_abandoned(fd);
}

static void a_trial_does_not_dial_it(void **state)
{
    const char *why;

    (void)state;
    names_fail("two", EAI_AGAIN);
    dial_name();
    const int fd = stage_up(&s, 1);
    struct link *l = stage_link(&s);
    link_start_trial(l, &l->ask_trial, &(struct trial_spec){.kind = PEER_TRIAL_ASK, .id = 2});
    until(&s.w, net_trial_result(s.m->net, 2, &why) == NET_TRIAL_UNRESOLVED);
    assert_false(is_dialed());
    assert_int_equal(close(fd), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(it_is_not_dialed_if_the_name_has_other_addresses, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(it_is_dialed_after_half_a_second_without_an_answer, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_late_answer_ends_the_link, setup, teardown),
        cmocka_unit_test_setup_teardown(a_late_answer_ends_the_wait_for_a_hello, setup, teardown),
        cmocka_unit_test_setup_teardown(a_late_answer_with_the_address_keeps_the_link, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(lookups_continue_until_the_name_resolves, setup, teardown),
        cmocka_unit_test_setup_teardown(the_dial_after_a_lost_link_ends_if_the_name_has_moved,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_trial_does_not_dial_it, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
