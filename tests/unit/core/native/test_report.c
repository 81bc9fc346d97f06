#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/err.h"
#include "core/call/calls.h"
#include "core/native/report.h"
#include "expected_json.h"

static void expect(struct buf *out, const char *text)
{
    assert_string_equal(buf_str(out), text);
    buf_done(out);
}

static void expect_file(struct buf *out, const char *file)
{
    assert_json_matches_file(buf_str(out), file);
    buf_done(out);
}

static void test_get(void **state)
{
    struct state_kv kv = {.key = (const uint8_t *)"k",
                          .key_size = 1,
                          .value = (const uint8_t *)"v\n",
                          .value_size = 2,
                          .create_revision = 3,
                          .mod_revision = 5,
                          .version = 2};
    struct buf out = BUF_INIT;

    (void)state;
    native_report_get(&out, &kv);
    expect(&out, "{\"key\":\"k\",\"value\":\"v\\n\",\"create_revision\":3,\"mod_revision\":5,"
                 "\"version\":2}");
    kv.value = (const uint8_t *)"\xff\x00";
    native_report_get(&out, &kv);
    expect(&out, "{\"key\":\"k\",\"value_base64\":\"/wA=\",\"create_revision\":3,"
                 "\"mod_revision\":5,\"version\":2}");
}

static void put(struct state *s, uint64_t index, const char *key, const void *value, size_t size)
{
    struct state_txn txn = {.ops_count = 1};
    struct buf bytes = BUF_INIT;
    struct buf entry = BUF_INIT;
    struct state_result result;

    txn.ops[0] = (struct state_op){.type = STATE_OP_PUT,
                                   .key = (const uint8_t *)key,
                                   .key_size = (uint16_t)strlen(key),
                                   .value = value,
                                   .value_size = (uint32_t)size};
    assert_int_equal(state_txn_encode(&txn, &bytes), 0);
    const struct state_command command = {.request_id = {.origin_node = 1,
                                                         .incarnation = 1,
                                                         .seq = index,
                                                         .lowest_pending_seq = index},
                                          .quota_bytes = UINT32_MAX,
                                          .txn = bytes.data,
                                          .txn_size = bytes.size};
    state_command_encode(&command, &entry);
    state_apply(s, index, 1, entry.data, entry.size, &result, NULL, NULL);
    assert_int_equal(result.code, 0);
    buf_done(&bytes);
    buf_done(&entry);
}

static void test_list(void **state)
{
    struct state *s = state_new();
    struct buf out = BUF_INIT;

    (void)state;
    assert_int_equal(native_report_list(&out, s, &(struct admin_request){.limit = 0}), 0);
    expect(&out, "{\"revision\":0,\"kvs\":[],\"more\":false}");
    put(s, 1, "a", "1", 1);
    put(s, 2, "ab", "2", 1);
    put(s, 3, "b", "3", 1);
    struct admin_request r = {.key = blob_copy("a", 1)};
    assert_int_equal(native_report_list(&out, s, &r), 0);
    admin_request_done(&r);
    expect_file(&out, "core/native/expected/list-prefix.json");
    assert_int_equal(native_report_list(&out, s, &(struct admin_request){.limit = 1}), 0);
    expect_file(&out, "core/native/expected/list-limit.json");
    r = (struct admin_request){.start_key = blob_copy("aa", 2), .keys_only = true};
    assert_int_equal(native_report_list(&out, s, &r), 0);
    admin_request_done(&r);
    expect_file(&out, "core/native/expected/list-keys-only.json");
    assert_int_equal(native_report_list(&out, s, &(struct admin_request){.limit = 3}), 0);
    assert_non_null(strstr(buf_str(&out), "\"more\":false"));
    buf_done(&out);
    state_free(s);
}

static void test_a_list_above_the_limit_is_refused(void **state)
{
    static char value[STATE_VALUE_MAX];
    struct state *s = state_new();
    struct buf out = BUF_INIT;
    char key[8];

    (void)state;
    memset(value, 'x', sizeof value);
    buf_put_str(&out, "before");
    for (uint32_t i = 0; i < 8; i++) {
        (void)snprintf(key, sizeof key, "k%u", i);
        put(s, i + 1, key, value, sizeof value);
    }
    assert_int_equal(native_report_list(&out, s, &(struct admin_request){.limit = 0}),
                     -RD_ETOO_LARGE);
    expect(&out, "before");
    assert_int_equal(native_report_list(&out, s, &(struct admin_request){.limit = 6}), 0);
    buf_done(&out);
    state_free(s);
}

static void test_refusals_have_words_and_numbers(void **state)
{
    static const struct {
        int code;
        uint64_t actual, quota;
        const char *text;
    } cases[] = {{-RD_ECONFLICT, 0, 0, "the key does not exist"},
                 {-RD_ECONFLICT, 12, 0, "the key's mod_revision is 12"},
                 {-RD_ESTALE_FENCE, 9, 0, "the term is 9 now"},
                 {-RD_ENO_SPACE, 3000, 2048,
                  "the state would have 3000 bytes, storage.state_max_bytes of the leader is 2048; "
                  "deletes still work"},
                 {-RD_ENO_SPACE, 3000, 0,
                  "the state would have 3000 bytes, more than storage.state_max_bytes of the "
                  "leader; deletes still work"},
                 {-RD_ENO_QUORUM, 0, 0, "a majority is out of reach"}};
    char text[160];

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct node_answer a = {.code = cases[i].code,
                                .result = {.actual = cases[i].actual},
                                .leader_quota_bytes = cases[i].quota};
        refusal_explain(&a, text, sizeof text);
        assert_string_equal(text, cases[i].text);
        a.result.code = a.code; /* the state's code alone says the same */
        a.code = 0;
        refusal_explain(&a, text, sizeof text);
        assert_string_equal(text, cases[i].text);
    }
    struct node_answer worded = {.code = -RD_ENO_QUORUM, .message = "1 of 3 voters answers"};
    refusal_explain(&worded, text, sizeof text);
    assert_string_equal(text, "1 of 3 voters answers");
}

static void test_results_of_writes(void **state)
{
    const struct state_result r = {.revision = 12, .index = 40, .term = 7, .deleted = 1};
    struct buf out = BUF_INIT;

    (void)state;
    native_report_put(&out, NULL, 0, 0, &r);
    expect(&out, "{\"revision\":12,\"index\":40,\"term\":7}");
    native_report_del(&out, &r);
    expect(&out, "{\"deleted\":1,\"revision\":12,\"index\":40}");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_get),
        cmocka_unit_test(test_list),
        cmocka_unit_test(test_a_list_above_the_limit_is_refused),
        cmocka_unit_test(test_refusals_have_words_and_numbers),
        cmocka_unit_test(test_results_of_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
