/* etcd's two-way streams, on the engine: requests arrive one by one, for any length of time. */
#include <malloc.h>

#include "../api/fixture.h"
#include "../call/desk.h"

static void note(struct client *c, const void *message, bool is_answer)
{
    struct buf text = BUF_INIT;

    (void)is_answer;
    transcode_out(message, &text);
    c->text[0] = 0; /* only the last one is kept */
    desk_note(c, buf_str(&text));
    buf_done(&text);
}

static void open_stream(struct client *c, const char *path)
{
    desk_start(c, call_new(desk.port, &etcd_find(path)->method, desk_sink(note), c));
}

/* Returns the next message. */
static const char *feed(struct client *c, const ProtobufCMessageDescriptor *type, const char *json)
{
    struct messages in;
    struct buf why = BUF_INIT;
    uint32_t before = c->messages;

    assert_int_equal(read_json(json, type, &in, &why), 0);
    call_feed(c->call, in.items[0], in.pool);
    desk_until(c->messages > before);
    return c->text;
}

static const char *ask_watch(struct client *c, const char *json)
{
    return feed(c, TYPE(watch_request), json);
}

static void watches_come_and_go(void **state)
{
    struct client c;

    desk_open(state, 1, 1);
    open_stream(&c, "watch");
    desk_run(10);
    assert_has(ask_watch(&c, "{'create_request':{'key':'YQ==','watch_id':7}}"), "\"created\":true");
    assert_has(ask_watch(&c, "{'cancel_request':{'watch_id':7}}"), "\"canceled\":true");
    assert_has(ask_watch(&c, "{'create_request':{'key':'Yg==','watch_id':8}}"), "\"created\":true");
    call_half_close(c.call);
    desk_put("a", 0);
    desk_put("b", 0);
    assert_int_equal(c.messages, 4);
    assert_has(c.text, "\"watch_id\":\"8\",\"events\":[{\"kv\":{\"key\":\"Yg==\"");
}

static void a_stream_without_watches_ends_with_its_requests(void **state)
{
    struct client c;

    desk_open(state, 1, 1);
    open_stream(&c, "watch");
    desk_run(10);
    call_half_close(c.call);
    assert_string_equal(desk_answer(&c), "");
}

static void a_long_stream_does_not_grow(void **state)
{
    size_t before = 0;
    struct client c;

    desk_open(state, 1, 1);
    open_stream(&c, "watch");
    (void)ask_watch(&c, "{'create_request':{'key':'YQ=='}}");
    for (int i = 0; i < 3000; i++) {
        before = i == 1000 ? mallinfo2().uordblks : before;
        (void)ask_watch(&c, "{'create_request':{'key':'Yg==','watch_id':7}}");
        (void)ask_watch(&c, "{'cancel_request':{'watch_id':7}}");
    }
    assert_true(c.call->watches_count == 2 && c.call->inputs_count == 0);
    assert_true(mallinfo2().uordblks < before + 2000); /* less than a byte for each watch */
}

/* The patience of each request counts from its own arrival. */
static void an_old_stream_of_keepalives_outlasts_an_election(void **state)
{
    struct client c, granted;

    desk_open(state, 3, 2);
    desk_native(&granted, desk.port, NATIVE_GRANT, NULL, NULL,
                (struct admin_request){.ttl_ms = 12000}, 0);
    (void)desk_answer(&granted);
    open_stream(&c, "lease/keepalive");
    assert_has(feed(&c, TYPE(lease_id), "{'ID':1}"), "\"TTL\":\"12\"");
    desk_run(9000);
    rig_kill(desk.rig, 1);
    assert_has(feed(&c, TYPE(lease_id), "{'ID':1}"), "\"TTL\":\"12\"");
    call_half_close(c.call);
    (void)desk_answer(&c);
}

static void a_stop_cuts_a_stream_that_waits_for_requests(void **state)
{
    struct client c;

    desk_open(state, 1, 1);
    open_stream(&c, "lease/keepalive");
    calls_drain(desk.port);
    assert_int_equal(desk_failure(&c), -RD_ENOT_READY);
    assert_true(c.is_cut);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        desk_test(watches_come_and_go),
        desk_test(a_stream_without_watches_ends_with_its_requests),
        desk_test(a_long_stream_does_not_grow),
        desk_test(an_old_stream_of_keepalives_outlasts_an_election),
        desk_test(a_stop_cuts_a_stream_that_waits_for_requests),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
