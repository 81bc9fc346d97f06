#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/err.h"
#include "core/native/request.h"

static struct blob *blob_of(const char *text)
{
    return blob_copy(text, strlen(text));
}

static void requests_for_keys(void **state)
{
    struct admin_request none = {0};
    struct admin_request key = {.key = blob_of("k")};
    struct admin_request empty = {.key = blob_of("")};
    struct admin_request both = {.key = blob_of("k"), .value = blob_of("")};
    struct admin_request at_most = {.key = blob_new(STATE_KEY_MAX)};
    struct admin_request longer = {.key = blob_new(STATE_KEY_MAX + 1)};

    (void)state;
    assert_null(native_check_key(&key));
    assert_null(native_check_key(&at_most));
    assert_null(native_check_prefix(&none));
    assert_null(native_check_prefix(&at_most));
    assert_null(native_check_put(&both));
    assert_string_equal(native_check_key(&none), "a key is required: 1 to 4096 bytes");
    assert_string_equal(native_check_key(&empty), "a key is required: 1 to 4096 bytes");
    assert_string_equal(native_check_key(&longer), "a key is required: 1 to 4096 bytes");
    assert_string_equal(native_check_prefix(&longer), "a prefix has at most 4096 bytes");
    assert_string_equal(native_check_put(&none), "a key is required: 1 to 4096 bytes");
    assert_string_equal(native_check_put(&key), "put needs a value; it may be empty");
    admin_request_done(&key);
    admin_request_done(&empty);
    admin_request_done(&both);
    admin_request_done(&at_most);
    admin_request_done(&longer);
}

static void leases_and_watches_have_limits(void **state)
{
    static const struct {
        const char *(*check)(const struct admin_request *r);
        struct admin_request last_right, first_wrong;
    } rows[] = {
        {native_check_ttl, {.ttl_ms = 9000000000000}, {.ttl_ms = 9000000000001}},
        {native_check_ttl, {.ttl_ms = 1}, {.ttl_ms = 1, .lease = 1}},
        {native_check_lease, {.lease = INT64_MAX}, {.lease = INT64_MAX + 1ULL}},
        {native_check_start_revision,
         {.start_after = INT64_MAX},
         {.start_after = INT64_MAX + 1ULL}},
        {native_check_watch,
         {.is_prefix_watch = true},
         {.is_prefix_watch = true, .start_after = UINT64_MAX}},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_null(rows[i].check(&rows[i].last_right));
        assert_non_null(rows[i].check(&rows[i].first_wrong));
    }
    assert_non_null(strstr(native_check_put(&rows[0].last_right), "put-leased"));
}

static void txn_of(const struct admin_request *r, enum state_op_type type, struct buf *bytes,
                   struct state_txn *txn)
{
    assert_int_equal(native_encode_write_txn(r, type, NULL, bytes), 0);
    assert_int_equal(state_txn_decode(bytes->data, bytes->size, txn), 0);
    assert_int_equal(txn->ops_count, 1);
    assert_int_equal(txn->else_count, 0);
    assert_int_equal(txn->ops[0].type, type);
}

static void put_with_conditions(void **state)
{
    struct admin_request r = {.key = blob_of("k"),
                              .value = blob_of("value"),
                              .has_if_revision = true,
                              .if_revision = 9,
                              .has_fence = true,
                              .fence = 7};
    struct buf bytes = BUF_INIT;
    struct state_txn txn;

    (void)state;
    txn_of(&r, STATE_OP_PUT, &bytes, &txn);
    assert_int_equal(txn.compares_count, 2);
    assert_int_equal(txn.compares[0].type, STATE_COMPARE_MOD_REVISION);
    assert_int_equal(txn.compares[0].operand, 9);
    assert_int_equal(txn.compares[0].key_size, 1);
    assert_int_equal(txn.compares[1].type, STATE_COMPARE_TERM);
    assert_int_equal(txn.compares[1].operand, 7);
    assert_int_equal(txn.ops[0].value_size, 5);
    assert_memory_equal(txn.ops[0].value, "value", 5);
    admin_request_done(&r);
    buf_done(&bytes);
}

static void put_and_del_without_conditions(void **state)
{
    struct admin_request put = {.key = blob_of("k"), .value = blob_of("")};
    struct admin_request del = {.key = blob_of("gone")};
    struct buf bytes = BUF_INIT;
    struct state_txn txn;

    (void)state;
    txn_of(&put, STATE_OP_PUT, &bytes, &txn);
    assert_int_equal(txn.compares_count, 0);
    assert_int_equal(txn.ops[0].value_size, 0);
    txn_of(&del, STATE_OP_DELETE, &bytes, &txn);
    assert_int_equal(txn.compares_count, 0);
    assert_int_equal(txn.ops[0].key_size, 4);
    assert_memory_equal(txn.ops[0].key, "gone", 4);
    admin_request_done(&put);
    admin_request_done(&del);
    buf_done(&bytes);
}

static void requests_for_locks(void **state)
{
    static const size_t sizes[] = {0, 1, STATE_NAME_MAX, STATE_NAME_MAX + 1};

    (void)state;
    assert_non_null(native_check_lock_name(&(struct admin_request){0}));
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        struct admin_request del = {.key = blob_of("k"), .fence_lock_name = blob_new(sizes[i])};
        struct admin_request contestant = {.key = del.fence_lock_name};
        bool fits = i == 1 || i == 2;

        assert_non_null(native_check_key(&del));
        assert_non_null(native_check_candidate(&contestant));
        del.has_fence = true;
        contestant.lease = 1;
        assert_int_equal(!native_check_key(&del), fits);
        assert_int_equal(!native_check_candidate(&contestant), fits);
        admin_request_done(&del);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_for_keys),   cmocka_unit_test(leases_and_watches_have_limits),
        cmocka_unit_test(put_with_conditions), cmocka_unit_test(put_and_del_without_conditions),
        cmocka_unit_test(requests_for_locks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
