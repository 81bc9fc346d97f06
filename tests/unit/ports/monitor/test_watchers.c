#include "fixture.h"

#include <linux/sockios.h>
#include <poll.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#define POLL "GET /v1/leader?after=000000000000abcd&wait=5s HTTP/1.1\r\n\r\n"
#define WATCH "GET /v1/watch HTTP/1.1\r\n\r\n"
#define WATCH_LINES "GET /v1/watch HTTP/1.1\r\nAccept: application/x-ndjson\r\n\r\n"
#define VIEW "GET /v1/watch?overview HTTP/1.1\r\n\r\n"
#define BEAT "event: hb\ndata: {}\n\n"

static void change(struct fixture *f)
{
    f->state.etag++;
}

static struct client watcher(struct fixture *f, const char *request)
{
    struct client c = client_open(f);

    client_send(&c, request);
    fixture_settle(f);
    return c;
}

static void test_poll_is_answered_at_the_change(void **state)
{
    struct fixture *f = *state;
    struct client c = watcher(f, POLL);
    struct answer a;

    assert_true(monitor_has_watchers(f->monitor));
    fixture_pass(f, 4000);
    client_expect_silence(&c);
    change(f);
    client_answer(&c, false, &a);
    assert_int_equal(a.status, 200);
    assert_string_equal(answer_header(&a, "ETag"), "\"000000000000abce\"");
    assert_string_equal(a.body, LEADER_JSON "\n");
    assert_false(monitor_has_watchers(f->monitor));
    client_send(&c, "GET /livez HTTP/1.1\r\n\r\n"); /* the connection stays open */
    client_answer(&c, false, &a);
    assert_int_equal(a.status, 200);
    client_close(&c);
}

static void test_poll_without_a_change(void **state)
{
    struct fixture *f = *state;
    struct client c = watcher(f, POLL "GET /livez HTTP/1.1\r\n\r\n");
    mono_ms until = f->now + 5000;
    struct answer a;

    fixture_pass(f, 4900);
    client_expect_silence(&c);
    f->now = until - 1;
    client_expect_silence(&c);
    f->now = until;
    client_answer(&c, false, &a);
    assert_int_equal(a.status, 304);
    client_answer(&c, false, &a); /* the answer to the request after it */
    assert_string_equal(a.body, "ok\n");
    client_close(&c);
}

/* Longer than any other deadline of a connection. */
static void test_the_longest_poll(void **state)
{
    struct fixture *f = *state;
    struct client c = watcher(f, "GET /v1/leader?after=000000000000abcd&wait=10m HTTP/1.1\r\n\r\n");
    struct answer a;

    fixture_pass(f, MONITOR_WAIT_MAX_MS - HTTP_SWEEP_MS);
    client_expect_silence(&c);
    fixture_pass(f, HTTP_SWEEP_MS);
    client_answer(&c, false, &a);
    assert_int_equal(a.status, 304);
    client_close(&c);
}

static void test_stream(void **state)
{
    struct fixture *f = *state;
    struct client c = watcher(f, WATCH);

    client_until(&c, "HTTP/1.1 200 OK\r\n");
    client_until(&c, "Content-Type: text/event-stream\r\n");
    client_until(&c, "\r\n\r\n");
    client_until(&c, "event: state\nid: 000000000000abcd\ndata: " LEADER_JSON "\n\n\r\n");
    client_expect_silence(&c);
    f->now += BEAT_MS - 1;
    client_expect_silence(&c);
    f->now += 1;
    client_until(&c, "\r\n" BEAT);
    client_until(&c, "\r\n");
    change(f);
    client_until(&c, "event: state\nid: 000000000000abce\ndata: " LEADER_JSON "\n\n\r\n");
    client_expect_silence(&c);
    client_close(&c);
}

static void test_stream_of_lines(void **state)
{
    struct fixture *f = *state;
    struct client c = watcher(f, WATCH_LINES);

    client_until(&c, "Content-Type: application/x-ndjson\r\n");
    client_until(&c, "\r\n" LEADER_JSON "\n\r\n");
    fixture_pass(f, BEAT_MS);
    client_until(&c, "\r\n{\"event\":\"hb\"}\n\r\n");
    change(f);
    client_until(&c, "\r\n" LEADER_JSON "\n\r\n");
    client_close(&c);
}

/* HTTP/1.0 has no chunks, and HEAD has no stream. */
static void test_streams_of_old_clients_and_without_a_body(void **state)
{
    struct fixture *f = *state;
    struct client c = watcher(f, "GET /v1/watch HTTP/1.0\r\n\r\n");
    struct answer a;

    client_until(&c, "\r\n\r\nevent: state\nid: 000000000000abcd\ndata: " LEADER_JSON "\n\n");
    fixture_pass(f, BEAT_MS);
    client_settle(&c);
    assert_string_equal((char *)c.in.data, BEAT);
    client_close(&c);
    c = client_open(f);
    client_ask(&c, "HEAD", "/v1/watch", &a);
    assert_int_equal(a.status, 200);
    assert_string_equal(answer_header(&a, "Content-Type"), "text/event-stream");
    client_close(&c);
}

static void test_limit_of_watchers(void **state)
{
    struct fixture *f = *state;
    struct client some[WATCHERS_MAX];
    struct answer a;

    for (size_t i = 0; i < WATCHERS_MAX; i++) {
        some[i] = watcher(f, i % 2 ? WATCH : POLL);
    }
    assert_int_equal(fixture_stats(f).watchers, WATCHERS_MAX);
    struct client c = client_open(f);
    client_get(&c, "/v1/watch", &a);
    assert_int_equal(a.status, 503);
    assert_non_null(strstr(a.body, "4 clients wait or stream"));
    client_get(&c, "/v1/leader?after=000000000000abcd&wait=1s", &a);
    assert_int_equal(a.status, 503);
    assert_int_equal(fixture_stats(f).refused, 2);
    client_get(&c, "/v1/leader?after=0000000000000001&wait=1s", &a); /* it does not wait */
    assert_int_equal(a.status, 200);
    client_close(&some[0]);
    client_close(&some[1]);
    fixture_settle(f);
    assert_int_equal(fixture_stats(f).watchers, WATCHERS_MAX - 2);
    client_send(&c, WATCH);
    client_until(&c, "event: state");
    client_close(&c);
    client_close(&some[2]);
    client_close(&some[3]);
}

/* How each kind of watcher gets a change. There are no others. */
static void test_claims_are_counted(void **state)
{
    static const char *const requests[] = {WATCH, WATCH_LINES, POLL};
    struct fixture *f = *state;

    for (size_t i = 0; i < sizeof requests / sizeof requests[0]; i++) {
        f->state = (struct monitor_state){.etag = 0xabcd, .is_leader_known = true};
        struct client c = watcher(f, requests[i]);
        f->claims = 0;
        f->state.is_leader = true;
        change(f);
        fixture_settle(f);
        assert_int_equal(f->claims, 1);
        fixture_pass(f, 3 * BEAT_MS); /* a heartbeat makes no claim */
        assert_int_equal(f->claims, 1);
        f->state.is_leader = false;
        change(f);
        fixture_settle(f);
        assert_int_equal(f->claims, 1);
        client_close(&c);
        fixture_settle(f);
    }
    f->state.is_leader = true;
    struct client late = watcher(f, WATCH);
    assert_int_equal(f->claims, 2); /* the beginning of a stream is a claim, too */
    client_close(&late);
}

/* A client that leaves too much unread is disconnected. The others are not affected. */
static void test_slow_reader(void **state)
{
    struct fixture *f = *state;
    struct client slow = watcher(f, WATCH);
    struct client quick = watcher(f, WATCH);
    uint32_t told = 0;

    f->leader_size = 4096;
    while (fixture_stats(f).watchers == 2) {
        change(f);
        fixture_turn(f);
        client_settle(&quick);
        assert_true(++told < 100);
    }
    assert_int_equal(fixture_stats(f).slow_readers_dropped, 1);
    assert_false(quick.has_ended);
    client_expect_end(&slow);
    client_close(&slow);
    client_close(&quick);
}

/* TCP delays its acknowledgements, and each one makes space in the socket. */
static bool awaits_acknowledgement(const struct http_conn *conn)
{
    int queued = 0, unsent = 0;

    return ioctl(conn->fd, SIOCOUTQ, &queued) == 0 && ioctl(conn->fd, SIOCOUTQNSD, &unsent) == 0 &&
           queued > unsent;
}

/* On a busy machine the kernel may take a while to see that there is space again. */
static bool stays_unread(struct fixture *f, const struct http_conn *conn)
{
    for (int i = 0; i < 30 && http_conn_unsent_bytes(conn) > 0; i++) {
        i = awaits_acknowledgement(conn) ? 0 : i;
        (void)poll(NULL, 0, 1);
        fixture_settle(f);
    }
    return http_conn_unsent_bytes(conn) > 0;
}

/* Sends states until the client has left one unread. */
static void fill(struct fixture *f)
{
    const struct http_conn *conn = TAILQ_FIRST(&f->monitor->server->conns);

    f->leader_size = 16 << 10;
    while (!stays_unread(f, conn)) {
        change(f);
        fixture_settle(f);
    }
}

/* The client leaves little unread, but for long. */
static void test_stalled_reader(void **state)
{
    struct fixture *f = *state;
    struct client c = watcher(f, WATCH);

    f->monitor->next_heartbeat_at = UINT64_MAX - 1; /* a heartbeat would count as unread, too */
    fixture_pass(f, 2 * HTTP_STALL_MS);
    assert_int_equal(fixture_stats(f).watchers, 1); /* there was nothing to read */
    fill(f);
    fixture_pass(f, HTTP_STALL_MS - HTTP_SWEEP_MS);
    client_settle(&c);
    client_settle(&c); /* it has read everything, so its time begins again */
    fill(f);
    fixture_pass(f, HTTP_STALL_MS - HTTP_SWEEP_MS);
    assert_int_equal(fixture_stats(f).watchers, 1);
    fixture_pass(f, 2 * HTTP_SWEEP_MS);
    assert_int_equal(fixture_stats(f).watchers, 0);
    assert_int_equal(fixture_stats(f).slow_readers_dropped, 1);
    client_close(&c);
}

static void test_a_client_that_has_closed_its_side_has_left(void **state)
{
    static const char *const requests[] = {POLL, WATCH, WATCH_LINES};
    struct fixture *f = *state;

    for (size_t i = 0; i < sizeof requests / sizeof requests[0]; i++) {
        struct client c = watcher(f, requests[i]);
        assert_int_equal(fixture_stats(f).watchers, 1);
        client_half_close(&c);
        fixture_settle(f);
        assert_int_equal(fixture_stats(f).watchers, 0);
        client_close(&c);
    }
}

static void test_viewers_share_each_overview(void **state)
{
    struct fixture *f = *state;
    struct client a = watcher(f, VIEW);
    struct client b = watcher(f, VIEW);

    client_until(&a, "event: overview\ndata: [1]\n\n");
    assert_true(monitor_due(f->monitor) <= f->now + MONITOR_VIEW_BEAT_MS);
    f->now += MONITOR_VIEW_BEAT_MS;
    client_until(&a, BEAT);
    change(f);
    f->now += MONITOR_VIEW_MIN_MS;
    fixture_turn(f);
    assert_int_equal(f->overviews, 2);
    f->now += MONITOR_VIEW_MIN_MS;
    client_until(&a, "data: [3]\n\n");
    client_until(&b, "data: [3]\n\n");
    f->now += MONITOR_VIEW_MS;
    client_until(&b, "data: [4]\n\n");
    assert_int_equal(f->overviews, 4);
    assert_int_equal(f->claims, 0);
    client_close(&a);
    client_close(&b);
}

static void test_viewers_have_their_own_limit(void **state)
{
    struct fixture *f = *state;
    struct client viewers[WATCHERS_MAX + 1];

    for (int i = 0; i <= WATCHERS_MAX; i++) {
        viewers[i] = watcher(f, VIEW);
        client_until(&viewers[i], i < WATCHERS_MAX ? "event: overview" : "poll /v1/overview");
    }
    struct client c = watcher(f, WATCH);
    client_until(&c, "event: state");
    client_close(&c);
    for (int i = 0; i <= WATCHERS_MAX; i++) {
        client_close(&viewers[i]);
    }
    while (f->monitor->overview_streams.count > 0) {
        fixture_turn(f);
    }
    c = watcher(f, "GET /v1/watch?overview HTTP/1.1\r\nAccept: application/x-ndjson\r\n\r\n");
    client_until(&c, "\r\n[5]\n\r\n");
    client_close(&c);
}

static void test_a_slow_viewer_misses_overviews(void **state)
{
    struct fixture *f = *state;
    struct client c = watcher(f, VIEW);

    f->leader_size = 1 << 20;
    for (int i = 0; i < 100; i++) {
        change(f);
        f->now += MONITOR_VIEW_MIN_MS;
        fixture_turn(f);
    }
    assert_in_range(f->overviews, 2, 20);
    client_close(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_poll_is_answered_at_the_change, fixture_setup,
                                        fixture_teardown),
        cmocka_unit_test_setup_teardown(test_poll_without_a_change, fixture_setup,
                                        fixture_teardown),
        cmocka_unit_test_setup_teardown(test_the_longest_poll, fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(test_stream, fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(test_stream_of_lines, fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(test_streams_of_old_clients_and_without_a_body,
                                        fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(test_limit_of_watchers, fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(test_claims_are_counted, fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(test_slow_reader, fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(test_stalled_reader, fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(test_a_client_that_has_closed_its_side_has_left,
                                        fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(test_viewers_share_each_overview, fixture_setup,
                                        fixture_teardown),
        cmocka_unit_test_setup_teardown(test_viewers_have_their_own_limit, fixture_setup,
                                        fixture_teardown),
        cmocka_unit_test_setup_teardown(test_a_slow_viewer_misses_overviews, fixture_setup,
                                        fixture_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
