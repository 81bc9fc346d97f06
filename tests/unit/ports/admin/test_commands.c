/* How the command of a request is found, refused and run. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/err.h"
#include "fixture.h"

static void each_request_reaches_its_command(void **state)
{
    static const char *const names[] = {"status", "leader", "hold", "release", "reload"};
    struct fixture *f = *state;
    struct client c = client_open(f);

    f->answer_at_once = true;
    for (uint32_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        client_ask(f, &c, i, names[i]);
        client_expect(f, &c, i, 0, NULL, 0);
        assert_string_equal(f->asked[i].command, names[i]);
    }
    client_close(&c);
}

static void a_request_has_a_timeout(void **state)
{
    static const struct {
        uint32_t asked, gets;
    } cases[] = {{0, ADMIN_TIMEOUT_DEFAULT_MS}, {1234, 1234}, {UINT32_MAX, ADMIN_TIMEOUT_MAX_MS}};
    struct fixture *f = *state;
    struct client c = client_open(f);

    f->answer_at_once = true;
    for (uint32_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        client_put(&c, &(struct admin_request){
                           .id = i, .command = "status", .timeout_ms = cases[i].asked});
        client_send(f, &c);
        client_expect(f, &c, i, 0, NULL, 0);
        assert_int_equal(f->asked[i].timeout_ms, cases[i].gets);
    }
    client_close(&c);
}

static void progress_comes_before_the_answer(void **state)
{
    static const char *const told[] = {"{\"progress\":{\"step\":\"dialling\"}}",
                                       "{\"progress\":{\"step\":\"committing\"}}"};
    struct fixture *f = *state;
    struct client c = client_open(f);

    client_ask(f, &c, 7, "reload");
    fixture_wait_asked(f, 1);
    for (size_t i = 0; i < 2; i++) {
        assert_true(admin_answer_more(f->asked[0].call, told[i], strlen(told[i])));
        struct admin_reply reply = client_reply(f, &c);
        assert_int_equal(reply.id, 7);
        assert_true(reply.has_more_replies);
        assert_int_equal(reply.json->size, strlen(told[i]));
        assert_memory_equal(reply.json->data, told[i], reply.json->size);
        admin_reply_done(&reply);
    }
    fixture_answer(f, 0, -RD_EUNREACHABLE, "node 5 at [fd00::5]:7400 does not answer", NULL, 0);
    struct admin_reply last = client_reply(f, &c);
    assert_int_equal(last.code, -RD_EUNREACHABLE);
    assert_false(last.has_more_replies);
    admin_reply_done(&last);
    client_close(&c);
}

static void a_client_may_leave_while_it_waits(void **state)
{
    struct fixture *f = *state;
    struct client c = client_open(f);

    client_ask(f, &c, 1, "reload");
    fixture_wait_asked(f, 1);
    client_close(&c);
    fixture_wait_number(f, &f->cancelled, 1);
}

/* ---- Refusals ---- */

static void an_unknown_command_names_the_known(void **state)
{
    struct fixture *f = *state;
    struct client c = client_open(f);
    char why[512];

    client_ask(f, &c, 8, "evict");
    client_expect(f, &c, 8, -RD_EINVALID, why, sizeof why);
    assert_string_equal(why, "unknown command 'evict': this raftd knows status, leader, hold, "
                             "release, watch, put, reload, forgotten");
    client_ask(f, &c, 9, "x\x01\x1b[2J");
    client_expect(f, &c, 9, -RD_EINVALID, why, sizeof why);
    assert_non_null(strstr(why, "'x??[2J'"));
    client_ask(f, &c, 10, "");
    client_expect(f, &c, 10, -RD_EINVALID, why, sizeof why);
    assert_int_equal(f->asked_count, 0);
    client_close(&c);
}

static void a_wrong_request_is_refused(void **state)
{
    struct fixture *f = *state;
    struct client c = client_open(f);
    char why[256];

    client_ask(f, &c, 9, "put");
    client_expect(f, &c, 9, -RD_EINVALID, why, sizeof why);
    assert_string_equal(why, "put needs a value");
    assert_int_equal(f->asked_count, 0);
    client_close(&c);
}

/* credentials_allow() decides; this test shows that it is asked for each command. */
static void a_user_without_rights_may_only_ask(void **state)
{
    static const char *const refused[] = {"put", "reload", "forgotten"};
    struct fixture *f = *state;
    uid_t uid = geteuid() ? geteuid() : 4242;
    struct client c = client_open_stranger(f, uid);
    char why[256];
    char number[16];

    (void)snprintf(number, sizeof number, "%u", (unsigned)uid);
    f->answer_at_once = true;
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        client_ask(f, &c, i, refused[i]);
        client_expect(f, &c, i, -RD_EPERMISSION, why, sizeof why);
        assert_non_null(strstr(why, "this command needs root"));
        assert_non_null(strstr(why, number));
    }
    assert_int_equal(f->asked_count, 0);
    client_ask(f, &c, 99, "leader");
    client_expect(f, &c, 99, 0, NULL, 0);
    client_close(&c);
}

static void a_command_without_a_permission_is_refused(void **state)
{
    struct fixture *f = *state;
    struct client c = client_open(f);

    client_ask(f, &c, 1, "forgotten");
    client_expect(f, &c, 1, -RD_EPERMISSION, NULL, 0);
    assert_int_equal(f->asked_count, 0);
    client_close(&c);
}

static void refusals_do_not_flood_the_log(void **state)
{
    enum { ASKED = 10 * ADMIN_LOG_LINES_MAX };
    struct fixture *f = *state;
    struct client c = client_open_stranger(f, 4242);
    mono_ms begun = mono_now_ms();

    f->admin->log_rate_limit.log_window_start = begun;
    for (uint32_t i = 0; i < ASKED; i++) {
        client_ask(f, &c, i, "reload");
        client_expect(f, &c, i, -RD_EPERMISSION, NULL, 0);
    }
    /* One window of lines for each second that this took, the rest only counted. */
    uint64_t windows = (mono_now_ms() - begun) / 1000 + 1;
    assert_true(f->admin->log_rate_limit.lines_logged <= ADMIN_LOG_LINES_MAX);
    assert_true(windows > 1 ||
                f->admin->log_rate_limit.lines_suppressed == ASKED - ADMIN_LOG_LINES_MAX);
    client_close(&c);
}

static void watches_are_limited(void **state)
{
    struct fixture *f = *state;
    struct client c = client_open(f);

    for (uint32_t i = 0; i < ADMIN_WATCHES_MAX; i++) {
        client_ask(f, &c, i, "watch");
    }
    fixture_wait_asked(f, ADMIN_WATCHES_MAX);
    client_ask(f, &c, 77, "watch");
    client_expect(f, &c, 77, -RD_ETOO_LARGE, NULL, 0);
    client_close(&c);
    fixture_wait_number(f, &f->cancelled, ADMIN_WATCHES_MAX);
}

#define SOCKET_TEST(t) cmocka_unit_test_setup_teardown(t, fixture_setup, fixture_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        SOCKET_TEST(each_request_reaches_its_command),
        SOCKET_TEST(a_request_has_a_timeout),
        SOCKET_TEST(progress_comes_before_the_answer),
        SOCKET_TEST(a_client_may_leave_while_it_waits),
        SOCKET_TEST(an_unknown_command_names_the_known),
        SOCKET_TEST(a_wrong_request_is_refused),
        SOCKET_TEST(a_user_without_rights_may_only_ask),
        SOCKET_TEST(a_command_without_a_permission_is_refused),
        SOCKET_TEST(refusals_do_not_flood_the_log),
        SOCKET_TEST(watches_are_limited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
