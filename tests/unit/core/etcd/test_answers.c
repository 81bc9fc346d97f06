/* A sink may take the scratch pool, and encode the answer after the state has changed. */
#include "../../../lib/transcode.h"
#include "ask.h"

#define A "'key':'YQ=='"
#define ALL "'key':'AA==','range_end':'AA=='"

static struct {
    struct pool pool;
    ProtobufCMessage *message;
    struct buf json; /* when it was sent */
} later;

static void keep(struct client *c, const void *message, bool is_answer)
{
    size_t size = ((const ProtobufCMessage *)message)->descriptor->sizeof_message;

    (void)c;
    (void)is_answer;
    pool_done(&later.pool);
    later.json.size = 0;
    later.pool = pool_move_out(&desk.calls.scratch);
    later.message = memcpy(pool_alloc(&later.pool, size), message, size);
    transcode_out(message, &later.json);
}

static void open_desk(void **state)
{
    desk_open(state, 1, 1);
    (void)ask("lease/grant", "{'ID':1,'TTL':60}");
    desk_put("a", 1);
}

/* Other keys of the same size take the memory of those that were freed. */
static void stays_the_same(const char *part)
{
    struct buf json = BUF_INIT;

    (void)ask("kv/deleterange", "{" ALL "}");
    for (char key[] = "b"; key[0] < 'm'; key[0]++) {
        desk_put(key, 0);
        node_compact_history(desk.calls.config.node,
                             state_revision(node_state(desk.calls.config.node)));
    }
    transcode_out(later.message, &json);
    assert_string_equal(buf_str(&json), buf_str(&later.json));
    assert_has(buf_str(&json), part);
    buf_done(&json);
    buf_done(&later.json);
    pool_done(&later.pool);
}

static void check(void **state, const char *path, const char *json, const char *part)
{
    struct client c;

    open_desk(state);
    desk_start(&c, call_of(&c, path, json, keep));
    (void)desk_answer(&c);
    stays_the_same(part);
}

static void a_range_outlives_its_keys(void **state)
{
    check(state, "kv/range", "{" ALL "}", "\"value\":\"dg==\"");
}

static void previous_values_outlive_the_history(void **state)
{
    check(state, "kv/deleterange", "{" A ",'prev_kv':true}", "\"value\":\"dg==\"");
}

static void the_keys_of_a_lease_outlive_it(void **state)
{
    check(state, "lease/timetolive", "{'ID':1,'keys':true}", "\"keys\":[\"YQ==\"]");
}

static void a_campaign_outlives_its_call(void **state)
{
    check(state, "election/campaign", "{'name':'bg==','lease':1}", "\"key\":\"bi8x\"");
}

static void the_event_of_a_delete_outlives_the_history(void **state)
{
    struct client c;

    open_desk(state);
    (void)ask("kv/deleterange", "{" A "}");
    desk_start(&c, call_of(&c, "watch", "{'create_request':{" A ",'start_revision':3}}", keep));
    desk_until(c.messages == 2);
    stays_the_same("\"type\":\"DELETE\",\"kv\":{\"key\":\"YQ==\"");
}

/* Some clients of gRPC repeat a call after code 8. */
static void a_write_whose_answer_does_not_fit_says_that_it_was_applied(void **state)
{
    const struct call_error error = etcd_failure_to_error(ETCD_APPLIED_TOO_LARGE);
    const struct etcd_method *put = etcd_find_http_method("kv/put");
    struct client c;

    open_desk(state);
    desk_start(&c, call_of(&c, "kv/put", "{" A "}", note_json));
    c.is_full = true;
    assert_int_equal(etcd_status_for_client(put, c.call, &error).code, CODE_EXHAUSTED);
    c.call->is_duplex = true;
    assert_int_equal(etcd_status_for_client(put, c.call, &error).code, CODE_OUT_OF_RANGE);
    assert_int_equal(desk_failure(&c), error.code);
    assert_string_equal(c.why, error.why);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        desk_test(a_range_outlives_its_keys),
        desk_test(previous_values_outlive_the_history),
        desk_test(the_keys_of_a_lease_outlive_it),
        desk_test(a_campaign_outlives_its_call),
        desk_test(the_event_of_a_delete_outlives_the_history),
        desk_test(a_write_whose_answer_does_not_fit_says_that_it_was_applied),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
