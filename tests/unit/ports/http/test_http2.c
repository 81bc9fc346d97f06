/* Connections of HTTP/2, with a session that sends back what it gets. */
#include "fixture.h"

#define PREFACE "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

static struct echo {
    struct http_conn *conn; /* NULL: it is closed */
    struct buf queue;
    size_t taken, filler; /* bytes that it got; that it sends after its queue */
    bool is_busy, ends;
} echo;

static void *on_open(void *user, struct http_conn *c)
{
    echo = (struct echo){.conn = c};
    return user;
}

static void on_read(void *session, const uint8_t *data, size_t size)
{
    assert_ptr_equal(session, &echo);
    buf_put(&echo.queue, data, size);
    echo.taken += size;
}

static bool on_write(void *session, struct buf *out, size_t room)
{
    (void)session;
    buf_put(out, echo.queue.data, echo.queue.size);
    for (buf_done(&echo.queue); echo.filler > 0 && out->size < room; echo.filler--) {
        buf_put_u8(out, '.');
    }
    return !echo.ends || echo.filler > 0;
}

static bool is_idle(const void *session)
{
    (void)session;
    return !echo.is_busy;
}

static void on_closed(void *session)
{
    (void)session;
    assert_non_null(echo.conn);
    echo.conn = NULL;
    buf_done(&echo.queue);
}

static int setup(void **state)
{
    static const struct http2_handler handler = {on_open, on_read, on_write, is_idle, on_closed};
    int code = fixture_setup(state);
    struct fixture *f = *state;

    f->monitor->server->config.http2 = &handler;
    f->monitor->server->config.http2_arg = &echo;
    return code;
}

static struct client open_session(struct fixture *f)
{
    struct client c = client_open(f);

    client_send(&c, PREFACE);
    client_until(&c, PREFACE);
    return c;
}

static void test_the_preface_may_come_late_and_in_parts(void **state)
{
    struct fixture *f = *state;
    struct client c = client_open(f);

    fixture_pass(f, HTTP_REQUEST_MS / 2);
    for (const char *p = PREFACE; *p; p++) {
        client_write(&c, p, 1);
        fixture_settle(f);
    }
    client_until(&c, PREFACE);
    assert_int_equal(echo.taken, strlen(PREFACE));
    fixture_pass(f, 2 * (mono_ms)MONITOR_IDLE_MS);
    client_expect_silence(&c);
    client_close(&c);
    fixture_settle(f);
    assert_null(echo.conn);
}

static void test_only_the_first_bytes_choose(void **state)
{
    struct client c = client_open(*state);
    struct answer a;

    client_send(&c, "P");
    client_send(&c, "UT /livez HTTP/1.1\r\n\r\n" PREFACE);
    client_answer(&c, false, &a);
    assert_int_equal(a.status, 405);
    client_answer(&c, false, &a);
    assert_int_equal(a.status, 400);
    client_close(&c);
}

static void test_a_paused_session_gets_nothing(void **state)
{
    struct client c = open_session(*state);

    http2_set_read_paused(echo.conn, true);
    client_send(&c, "ping");
    client_expect_silence(&c);
    http2_set_read_paused(echo.conn, false);
    client_until(&c, "ping");
    client_close(&c);
}

static void test_a_client_that_reads_nothing(void **state)
{
    struct fixture *f = *state;
    struct client c = open_session(f);

    echo.filler = SIZE_MAX;
    http2_schedule_write(echo.conn);
    fixture_pass(f, HTTP_STALL_MS / 2);
    for (int i = 0; http_conn_unsent_bytes(echo.conn) < HTTP_UNREAD_MAX; i++) {
        assert_true(i < 1000);
        http2_schedule_write(echo.conn);
        fixture_turn(f);
    }
    assert_int_equal(http_conn_unsent_bytes(echo.conn), HTTP_UNREAD_MAX);
    client_write(&c, "ping", 4);
    fixture_turn(f);
    assert_int_equal(echo.taken, strlen(PREFACE));
    fixture_pass(f, 2 * (mono_ms)HTTP_STALL_MS);
    assert_null(echo.conn);
    assert_int_equal(fixture_stats(f).slow_readers_dropped, 1);
    client_close(&c);
}

static void test_the_last_bytes_arrive_although_the_client_sends(void **state)
{
    enum { SIZE = 500000 };
    struct fixture *f = *state;
    struct client c = open_session(f);

    http_server_drain(f->monitor->server);
    fixture_pass(f, 2 * (mono_ms)HTTP_CROWDED_MS);
    echo.filler = SIZE;
    echo.ends = true;
    http2_schedule_write(echo.conn);
    for (int i = 0; !c.has_ended; i++) {
        assert_true(i < 1000);
        client_write(&c, "ping", echo.conn ? 0 : 4);
        client_settle(&c);
    }
    assert_int_equal(c.in.size, SIZE);
    client_close(&c);
}

static void test_only_an_idle_guest_makes_room(void **state)
{
    struct fixture *f = *state;
    struct client c = open_session(f);

    f->monitor->server->config.connections_max = 0;
    client_expect_silence(&c);
    client_close(&c);
    fixture_settle(f);

    f->monitor->server->config.overflow_max = 4;
    struct client guest = open_session(f);
    assert_false(http_try_promote_overflow(echo.conn, false));
    f->monitor->server->config.overflow_max = 3; /* then none is for a further session */
    echo.is_busy = true;
    c = client_open(f);
    client_send(&c, PREFACE);
    client_until(&c, "too many connections");
    client_close(&c);

    echo.is_busy = false;
    fixture_pass(f, 1000);
    c = open_session(f);
    client_expect_end(&guest);
    client_close(&guest);
    client_close(&c);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, fixture_teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_the_preface_may_come_late_and_in_parts),
        TEST(test_only_the_first_bytes_choose),
        TEST(test_a_paused_session_gets_nothing),
        TEST(test_a_client_that_reads_nothing),
        TEST(test_the_last_bytes_arrive_although_the_client_sends),
        TEST(test_only_an_idle_guest_makes_room),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
