#include "../../ports/api/fixture.h"
#include "core/etcd/compile.h"
#include "core/state/walk.h"

#define A "'key':'YQ=='"
#define B "'key':'Yg=='"
#define A_TO_B A ",'range_end':'Yg=='"
#define GET(fields) "{'request_range':{" fields "}}"
#define PUT(fields) "{'request_put':{" fields "}}"
#define DELETE(fields) "{'request_delete_range':{" fields "}}"
#define NESTED(txn) "{'request_txn':" txn "}"
#define TXN(then, otherwise) "{'success':[" then "],'failure':[" otherwise "]}"
#define DO(ops) TXN(ops, "")
#define IF(fields) "{'compare':[{" fields "}]}"

/* Returns only the flags. */
static struct compiled_txn_info check_as(const struct user *user, const char *text,
                                         enum etcd_failure expected)
{
    struct buf why = BUF_INIT, txn = BUF_INIT;
    struct state_txn_effects survey;
    struct parsed_messages in;
    struct compiled_txn_info out;

    assert_int_equal(read_json(text, TYPE(txn_request), &in, &why), 0);
    struct state *empty = state_new();
    const struct compile_input setting = {
        .user = user, .state = empty, .pool = &in.pool, .encoded_txn = &txn};
    enum etcd_failure failure = compile_txn(in.items[0], &setting, &out);
    state_free(empty);
    if (failure != expected) {
        fail_msg("%d instead of %d for %.200s", (int)failure, (int)expected, text);
    }
    if (!failure) {
        assert_int_equal(state_txn_inspect(txn.data, txn.size, &survey), 0);
        assert_int_equal(survey.writes, out.writes);
    }
    buf_done(&txn);
    pool_done(&in.pool);
    return out;
}

static struct compiled_txn_info check(const char *text, enum etcd_failure expected)
{
    return check_as(NULL, text, expected);
}

static void the_first_mistake_is_reported(void **state)
{
    (void)state;
    check(IF(""), ETCD_NO_KEY);
    check(DO("{}"), ETCD_KEY_NOT_FOUND);
    check(DO(PUT(A ",'value':'YQ==','ignore_value':true")), ETCD_VALUE_PROVIDED);
    check(DO(PUT(A ",'lease':1,'ignore_lease':true")), ETCD_LEASE_PROVIDED);
    check(DO("{}," NESTED(IF(""))), ETCD_KEY_NOT_FOUND);
    check(DO(NESTED(IF("")) ",{}"), ETCD_NO_KEY);
    check(TXN(PUT(A) "," PUT(A), GET("")), ETCD_NO_KEY);
}

static void a_key_is_written_once_on_each_path(void **state)
{
    (void)state;
    check(TXN("", PUT(A) "," PUT(A)), ETCD_DUPLICATE_KEY);
    check(DO(PUT(A) "," DELETE(A_TO_B)), ETCD_DUPLICATE_KEY);
    check(DO(NESTED(DO(PUT(A))) "," NESTED(TXN("", PUT(A)))), ETCD_DUPLICATE_KEY);
    check(TXN(NESTED(TXN(PUT(A), PUT(A))), PUT(A)), ETCD_OK);
    check(DO(DELETE(A) "," DELETE(A_TO_B) "," PUT(B) "," GET(B)), ETCD_OK);
}

static void check_limit(const char *pattern, unsigned count, enum etcd_failure above)
{
    struct buf b = BUF_INIT;

    check(repeated(&b, pattern, count), ETCD_OK);
    check(repeated(&b, pattern, count + 1), above);
    buf_done(&b);
}

static void the_limits_are_those_of_the_state(void **state)
{
    struct buf b = BUF_INIT;

    (void)state;
    check_limit(DO(PUT("'key':'<YWFh>'")), STATE_KEY_MAX / 3, ETCD_KEY_TOO_LONG);
    check_limit(DO(PUT(A ",'value':'<YWFh>AA'")), STATE_VALUE_MAX / 3, ETCD_TOO_LARGE);
    check_limit(IF(A "<},{" A ">"), STATE_OPS_MAX - 1, ETCD_TOO_MANY_OPS);
    check_limit(DO(GET(A) "<," GET(A) ">"), STATE_OPS_MAX - 1, ETCD_TOO_MANY_OPS);
    check_limit(TXN("", GET(A) "<," GET(A) ">"), STATE_OPS_MAX - 1, ETCD_TOO_MANY_OPS);
    check_limit("<" DO(NESTED(">{}<")) ">", STATE_DEPTH_MAX - 1, ETCD_TOO_LARGE);
    /* In 16 bits, this size would be 2. */
    check(repeated(&b, DO(PUT("'key':'<YWFh>'")), 65538 / 3), ETCD_KEY_TOO_LONG);
    buf_done(&b);
}

/* The range is from "r" to "s". */
static void a_delete_around_the_permit_also_fits_at_the_limit(void **state)
{
    static const char pattern[] = DO(DELETE("'key':'cg==','range_end':'cw=='") "<," GET(A) ">");
    struct buf b = BUF_INIT;

    (void)state;
    assert_true(check(repeated(&b, pattern, STATE_OPS_MAX - 2), ETCD_OK).skips_permit_key);
    assert_true(check(repeated(&b, pattern, STATE_OPS_MAX - 1), ETCD_OK).needs_current_state);
    check(repeated(&b, pattern, STATE_OPS_MAX), ETCD_TOO_MANY_OPS);
    buf_done(&b);
}

static void the_prefix_holds_in_each_part(void **state)
{
    const struct user user = {.key_prefix = "a"};
    struct buf b = BUF_INIT;

    (void)state;
    check_as(&user, TXN(PUT(A), DELETE(A_TO_B)), ETCD_OK);
    check_as(&user, IF(B), ETCD_DENIED);
    check_as(&user, DO(GET(B)), ETCD_DENIED);
    check_as(&user, DO(DELETE(A ",'range_end':'AA=='")), ETCD_DENIED);
    check_as(&user, TXN("", NESTED(TXN("", PUT(B)))), ETCD_DENIED);
    /* The first of these begins at "b" when it is shortened. */
    check_as(&user, repeated(&b, DO(GET("'key':'Yf//<////>','range_end':'Yg=='")), 200), ETCD_OK);
    check_as(&user, repeated(&b, DO(GET("'key':'YP//<////>','range_end':'Yg=='")), 200),
             ETCD_DENIED);
    check_as(&user, repeated(&b, DO(GET(A ",'range_end':'YgAA<AAAA>'")), 200), ETCD_DENIED);
    buf_done(&b);
}

static void the_flags_say_how_it_runs(void **state)
{
    (void)state;
    assert_true(check(DO(GET(A ",'serializable':true")), ETCD_OK).is_serializable);
    assert_false(check(TXN(GET(A ",'serializable':true"), GET(A)), ETCD_OK).is_serializable);
    assert_false(check(IF(A), ETCD_OK).is_serializable);
    /* The key is "a/f". */
    assert_true(check(IF("'key':'YS9m','target':'LEASE','lease':15"), ETCD_OK).compares_lock_lease);
    assert_false(
        check(IF("'key':'YS9m','target':'LEASE','lease':14"), ETCD_OK).compares_lock_lease);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_mistake_is_reported),
        cmocka_unit_test(a_key_is_written_once_on_each_path),
        cmocka_unit_test(the_limits_are_those_of_the_state),
        cmocka_unit_test(a_delete_around_the_permit_also_fits_at_the_limit),
        cmocka_unit_test(the_prefix_holds_in_each_part),
        cmocka_unit_test(the_flags_say_how_it_runs),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
