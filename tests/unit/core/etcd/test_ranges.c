/* Reads of ranges: long bounds, limits, and revisions that this node does not have yet. */
#include <inttypes.h>
#include <stdio.h>

#include "ask.h"

/* In base64, <YWFh> is 480 times "a", and <////> 480 times the highest byte. */
#define TO_THE_END ",'range_end':'AA=='}"

static const char *ask_long(const char *path, const char *pattern)
{
    struct buf b = BUF_INIT;
    const char *answer = ask(path, repeated(&b, pattern, STATE_SHORT_KEY_MAX / 3));

    buf_done(&b);
    return answer;
}

static int count_of(const char *pattern)
{
    const char *answer = ask_long("kv/range", pattern), *count = strstr(answer, "\"count\":\"");

    assert_has(answer, "header");
    return count ? count[strlen("\"count\":\"")] - '0' : 0;
}

static void put_long_keys(void **state)
{
    desk_open(state, 1, 1);
    desk_put("a", 0);
    desk_put("b", 0);
    assert_has(ask_long("kv/put", "{'key':'<YWFh>'}"), "header");
    assert_has(ask_long("kv/put", "{'key':'<////>'}"), "header");
}

static void bounds_may_be_longer_than_keys(void **state)
{
    put_long_keys(state);
    assert_int_equal(count_of("{'key':'<YWFh>'" TO_THE_END), 3);
    assert_int_equal(count_of("{'key':'<YWFh>AA=='" TO_THE_END), 2);
    assert_int_equal(count_of("{'key':'<YWFh><YWFh>'" TO_THE_END), 2);
    assert_int_equal(count_of("{'key':'<////>AA=='" TO_THE_END), 0);
    assert_int_equal(count_of("{'key':'YQ==','range_end':'<YWFh>'}"), 1);
    assert_int_equal(count_of("{'key':'YQ==','range_end':'<YWFh><YWFh>'}"), 2);
    assert_int_equal(count_of("{'key':'<YWFh>AA==','range_end':'<YWFh>AAAA'}"), 0);
}

static void a_long_key_does_not_exist(void **state)
{
    put_long_keys(state);
    assert_int_equal(count_of("{'key':'<YWFh>AA=='}"), 0);
    assert_has(ask_long("kv/txn", "{'compare':[{'key':'<YWFh>AA==','version':0}]}"), "succeeded");
    assert_null(strstr(ask_long("kv/deleterange", "{'key':'<YWFh>AA=='}"), "deleted"));
    assert_has(ask_long("kv/deleterange", "{'key':'<YWFh>AA=='" TO_THE_END), "\"deleted\":\"2\"");
}

/* 4,096 times "a" is the longest key, and 4,097 bytes are the bound right after it. */
static void bounds_may_be_longer_than_long_keys(void **state)
{
#define A_4095 "<YWFh><YWFh><YWFh><YWFh><YWFh><YWFh><YWFh><YWFh>" A_255
#define A_255 A_51 A_51 A_51 A_51 A_51
#define A_51 "YWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFh"
    put_long_keys(state);
    assert_has(ask_long("kv/put", "{'key':'" A_4095 "YQ=='}"), "header");
    assert_has(ask_long("kv/put", "{'key':'" A_4095 "YQA='}"), "the key is too long");
    assert_int_equal(count_of("{'count_only':true,'key':'" A_4095 "YQ=='" TO_THE_END), 3);
    assert_int_equal(count_of("{'count_only':true,'key':'" A_4095 "YQA='" TO_THE_END), 2);
    assert_int_equal(
        count_of("{'count_only':true,'key':'<YWFh>AA==','range_end':'" A_4095 "YQAA'}"), 1);
}

/* The node has not applied the put when it compiles the delete. */
static void a_delete_finds_the_first_long_key(void **state)
{
    struct buf b = BUF_INIT;
    uint8_t key[STATE_SHORT_KEY_MAX + 3];

    desk_open(state, 1, 1);
    memset(key, 'a', sizeof key);
    const struct state_op put = {.type = STATE_OP_PUT, .key = key, .key_size = sizeof key};
    (void)submit(desk.rig, 1, state_txn_encode_single(NULL, &put));
    assert_int_equal(state_level(state_at(desk.rig, 1)), 2);
    assert_has(ask("kv/deleterange", repeated(&b, "{'key':'<YWFh>'}", sizeof key / 3)),
               "\"deleted\":\"1\"");
    buf_done(&b);
}

/* It begins below the internal keys, so it is cut in two. */
static void a_delete_with_a_long_bound_is_cut(void **state)
{
    put_long_keys(state);
    assert_has(ask_long("kv/txn", "{'success':[{'request_delete_range':{'key':'<AAAA>AA==',"
                                  "'range_end':'<YWFh><YWFh>'}}]}"),
               "\"deleted\":\"2\"");
}

static void a_read_of_too_many_keys_says_what_to_do(void **state)
{
    struct buf b = BUF_INIT;

    desk_open(state, 1, 1);
    repeat_op(desk.rig, (struct state_op){.type = STATE_OP_PUT}, 1000);
    assert_has(ask("kv/txn", repeated(&b,
                                      "{'success':[<{'request_range':{'key':'AA=='" TO_THE_END
                                      "},>{'request_range':{'key':'YQ=='}}]}",
                                      101)),
               "with \"limit\"");
    buf_done(&b);
}

static const char *ask_at(uint64_t revision)
{
    char json[80];

    (void)snprintf(json, sizeof json, "{'key':'YQ==','serializable':true,'revision':%" PRIu64 "}",
                   revision);
    return ask("kv/range", json);
}

static void a_serializable_read_waits_for_its_revision(void **state)
{
    desk_open(state, 3, 2);
    rig_cut(desk.rig, 2, true);
    uint64_t revision = succeeds(desk.rig, submit(desk.rig, 1, put_of("a", 0)))->result.revision;
    assert_null(strstr(ask_at(revision - 1), "kvs"));
    rig_cut(desk.rig, 2, false);
    assert_true(state_revision(state_at(desk.rig, 2)) < revision);
    assert_has(ask_at(revision), "\"kvs\":[{\"key\":\"YQ==\"");
    assert_has(ask_at(revision + 1), "future revision");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        desk_test(bounds_may_be_longer_than_keys),
        desk_test(a_long_key_does_not_exist),
        desk_test(bounds_may_be_longer_than_long_keys),
        desk_test(a_delete_finds_the_first_long_key),
        desk_test(a_delete_with_a_long_bound_is_cut),
        desk_test(a_read_of_too_many_keys_says_what_to_do),
        desk_test(a_serializable_read_waits_for_its_revision),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
