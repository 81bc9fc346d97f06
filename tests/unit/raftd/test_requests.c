/* What a request needs, and what it becomes for the node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/err.h"
#include "raftd/requests.h"

static struct blob *blob_of(const char *text)
{
    return blob_copy(text, strlen(text));
}

/* ---- Checks ---- */

struct refused {
    const char *(*check)(const struct admin_request *request);
    struct admin_request request;
    const char *why; /* a part of it */
};

static const struct refused refused[] = {
    {request_check_add, {.address = "a:1"}, "member_id: the id of a node is required"},
    {request_check_add, {.member_id = 4}, "address: the address that the other members dial"},
    {request_check_add, {.member_id = 4, .address = "10.0.0.4"}, "HOST:PORT as in 10.0.0.4:7400"},
    {request_check_add, {.member_id = 4, .address = "10.0.0.4:0"}, "HOST:PORT"},
    {request_check_add, {.member_id = 4, .address = "10.0.0.4:65536"}, "HOST:PORT"},
    {request_check_add, {.member_id = 4, .address = "a b:1"}, "HOST:PORT"},
    {request_check_add, {.member_id = 4, .address = "0.0.0.0:7400"}, "[::] are only for listening"},
    {request_check_add, {.member_id = 4, .address = "[::]:7400"}, "are only for listening"},
    {request_check_add, {.member_id = 4, .address = "[0:0::0]:7400"}, "are only for listening"},
    {request_check_member, {.force = true}, "member_id"},
    {request_check_member, {.force = true}, "member_id"},
    {request_check_member, {.force = true}, "member_id"},
    {request_check_moved, {.member_id = 5}, "address"},
    {request_check_moved, {.address = "a:1"}, "member_id"},
    {request_check_replace,
     {.member_id = 5, .address = "a:1"},
     "replaces: the id of the member that"},
    {request_check_replace, {.replaces = 3, .address = "a:1"}, "member_id"},
    {request_check_replace, {.replaces = 3, .member_id = 5}, "address"},
    {request_check_replace,
     {.replaces = 3, .member_id = 5, .address = "[::]:1"},
     "only for listening"},
    {request_check_replace,
     {.replaces = 3, .member_id = 3, .address = "a:1"},
     "cannot replace itself; give another id in member_id, or remove-server this one"},
    {request_check_member, {.no_wait = true}, "member_id"},
};

static void wrong_requests(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        const char *why = refused[i].check(&refused[i].request);
        if (!why || !strstr(why, refused[i].why)) {
            fail_msg("case %zu: %s", i, why ? why : "accepted");
        }
    }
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
    assert_null(request_check_key(&key));
    assert_null(request_check_key(&at_most));
    assert_null(request_check_prefix(&none));
    assert_null(request_check_prefix(&at_most));
    assert_null(request_check_put(&both));
    assert_string_equal(request_check_key(&none), "a key is required: 1 to 480 bytes");
    assert_string_equal(request_check_key(&empty), "a key is required: 1 to 480 bytes");
    assert_string_equal(request_check_key(&longer), "a key is required: 1 to 480 bytes");
    assert_string_equal(request_check_prefix(&longer), "a prefix has at most 480 bytes");
    assert_string_equal(request_check_put(&none), "a key is required: 1 to 480 bytes");
    assert_string_equal(request_check_put(&key), "put needs a value; it may be empty");
    admin_request_done(&key);
    admin_request_done(&empty);
    admin_request_done(&both);
    admin_request_done(&at_most);
    admin_request_done(&longer);
}

static void levels(void **state)
{
    struct admin_request good = {.text = "debug"}, bad = {.text = "loud"};

    (void)state;
    assert_null(request_check_level(&good));
    assert_non_null(strstr(request_check_level(&bad), "notice"));
}

/* ---- Transactions ---- */

static void txn_of(const struct admin_request *r, enum state_op_type type, struct buf *bytes,
                   struct state_txn *txn)
{
    assert_int_equal(request_txn(r, type, NULL, bytes), 0);
    assert_int_equal(state_txn_decode(bytes->data, bytes->size, txn), 0);
    assert_int_equal(txn->ops_count, 1);
    assert_int_equal(txn->else_count, 0);
    assert_int_equal(txn->ops[0].type, type);
}

static void leases_and_watches_have_limits(void **state)
{
    static const struct {
        const char *(*check)(const struct admin_request *r);
        struct admin_request last_right, first_wrong;
    } rows[] = {
        {request_check_ttl, {.ttl_ms = 9000000000000}, {.ttl_ms = 9000000000001}},
        {request_check_ttl, {.ttl_ms = 1}, {.ttl_ms = 1, .lease = 1}},
        {request_check_lease, {.lease = INT64_MAX}, {.lease = INT64_MAX + 1ULL}},
        {request_check_after, {.after = INT64_MAX}, {.after = INT64_MAX + 1ULL}},
        {request_check_watch, {.prefix = true}, {.prefix = true, .after = UINT64_MAX}},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_null(rows[i].check(&rows[i].last_right));
        assert_non_null(rows[i].check(&rows[i].first_wrong));
    }
    assert_non_null(strstr(request_check_put(&rows[0].last_right), "put-leased"));
}

static void put_with_conditions(void **state)
{
    struct admin_request r = {.key = blob_of("k"),
                              .value = blob_of("value"),
                              .if_revision_set = true,
                              .if_revision = 9,
                              .fence_set = true,
                              .fence = 7};
    struct buf bytes = BUF_INIT;
    struct state_txn txn;

    (void)state;
    txn_of(&r, STATE_OP_PUT, &bytes, &txn);
    assert_int_equal(txn.compares_count, 2);
    assert_int_equal(txn.compares[0].type, STATE_COMPARE_MOD_REVISION);
    assert_int_equal(txn.compares[0].number, 9);
    assert_int_equal(txn.compares[0].key_size, 1);
    assert_int_equal(txn.compares[1].type, STATE_COMPARE_TERM);
    assert_int_equal(txn.compares[1].number, 7);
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

/* ---- Changes ---- */

/* A change gets only what it uses. */
static void a_change_ignores_the_rest(void **state)
{
    const struct admin_request all = {.member_id = 5,
                                      .replaces = 3,
                                      .address = "[fd00::5]:7400",
                                      .learner = true,
                                      .no_wait = true,
                                      .force = true};
    static const struct {
        unsigned uses;
        struct peer_change change;
    } cases[] = {
        {0, {0}},
        {REQUEST_MEMBER, {.id = 5}},
        {REQUEST_ADDRESS, {.address = "[fd00::5]:7400"}},
        {REQUEST_REPLACES, {.replaces = 3}},
        {REQUEST_LEARNER, {.learner = true}},
        {REQUEST_NO_WAIT, {.no_wait = true}},
        {REQUEST_FORCE, {.force = true}},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct peer_change *wanted = &cases[i].change;
        struct peer_change got;
        request_change(&all, PEER_CHANGE_PROMOTE, cases[i].uses, &got);
        assert_int_equal(got.kind, PEER_CHANGE_PROMOTE);
        assert_int_equal(got.id, wanted->id);
        assert_int_equal(got.replaces, wanted->replaces);
        assert_int_equal(got.learner, wanted->learner);
        assert_int_equal(got.no_wait, wanted->no_wait);
        assert_int_equal(got.force, wanted->force);
        assert_string_equal(got.address, wanted->address);
        assert_int_equal(got.incarnation | got.seq | got.term, 0);
    }
}

static void the_longest_address(void **state)
{
    struct admin_request r = {.member_id = 4};
    struct peer_change change;

    (void)state;
    memset(r.address, 'h', 255);
    memcpy(r.address + 255, ":65535", 7);
    assert_null(request_check_add(&r));
    request_change(&r, PEER_CHANGE_ADD, REQUEST_ADDRESS, &change);
    assert_string_equal(change.address, r.address);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(wrong_requests),
        cmocka_unit_test(requests_for_keys),
        cmocka_unit_test(levels),
        cmocka_unit_test(leases_and_watches_have_limits),
        cmocka_unit_test(put_with_conditions),
        cmocka_unit_test(put_and_del_without_conditions),
        cmocka_unit_test(a_change_ignores_the_rest),
        cmocka_unit_test(the_longest_address),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
