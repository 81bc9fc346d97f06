#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/err.h"
#include "core/native/lock.h"
#include "core/node/locks/lock_queue.h"

static void apply(struct state *s, struct blob *txn)
{
    struct buf entry = BUF_INIT;
    struct state_result result;

    state_command_encode(
        &(struct state_command){.quota_bytes = 1 << 30, .txn = txn->data, .txn_size = txn->size},
        &entry);
    state_apply(s, state_applied_index(s) + 1, 1, entry.data, entry.size, &result, NULL, NULL);
    assert_int_equal(result.code, 0);
    buf_done(&entry);
    blob_unref(txn);
}

static int setup(void **state)
{
    *state = state_new();
    apply(*state, state_txn_encode_single(
                      NULL, &(struct state_op){.type = STATE_OP_GRANT, .lease = 1, .ttl_s = 9}));
    return 0;
}

static int teardown(void **state)
{
    state_free(*state);
    return 0;
}

static void hold(struct state *s, const char *name)
{
    char key[64];
    int size = snprintf(key, sizeof key, "%s/1", name);

    apply(s, state_txn_encode_single(NULL, &(struct state_op){.type = STATE_OP_PUT,
                                                              .key = (const uint8_t *)key,
                                                              .key_size = (uint16_t)size,
                                                              .lease = 1}));
}

static const char *found(const struct state *s, const char *folded)
{
    static char name[64];
    struct state_lock_queue line;
    int code = lock_find_by_host_name(s, folded, &line);

    if (code) {
        return err_name(code);
    }
    (void)snprintf(name, sizeof name, "%.*s", line.name_size, line.holder.key);
    return name;
}

static void test_capitals_and_slashes(void **state)
{
    static const char *const names[] = {"MAIL",   "Mail", "mailer", "mAin",
                                        "web/EU", "a/b",  "a.b",    "x/y/z"};

    assert_string_equal(found(*state, "mail"), "not_found");
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        hold(*state, names[i]);
    }
    assert_string_equal(found(*state, "mail"), "Mail");
    assert_string_equal(found(*state, "main"), "mAin");
    assert_string_equal(found(*state, "web.eu"), "web/EU");
    assert_string_equal(found(*state, "a.b"), "a.b");
    assert_string_equal(found(*state, "a/b"), "a/b");
    assert_string_equal(found(*state, "x.y/z"), "x/y/z");
    assert_string_equal(found(*state, "mai"), "not_found");
    assert_string_equal(found(*state, "web"), "not_found");
    assert_string_equal(found(*state, "a.b.1"), "not_found");
    hold(*state, "mail");
    assert_string_equal(found(*state, "mail"), "mail");
}

/* Only locks that differ in nothing but capitals can make the search long. */
static void test_the_search_is_bounded(void **state)
{
    char name[32] = "";

    for (unsigned i = 0; i < 2 * LOCK_NAME_STEPS_MAX; i++) {
        (void)snprintf(name, sizeof name, "job/%u", i);
        hold(*state, name);
        for (unsigned bit = 0; bit < 12; bit++) {
            name[bit] = i >> bit & 1U ? 'A' : 'a';
        }
        hold(*state, name);
    }
    assert_string_equal(found(*state, "job.4000"), "job/4000");
    assert_string_equal(found(*state, "job.5000"), "not_found");
    assert_string_equal(found(*state, "aaaaaaaaaaaa"), "aaaaaaaaaaaa");
    assert_string_equal(found(*state, "aaaaaaaaaaaab"), "too_large");
}

static void test_the_ends_of_names(void **state)
{
    static const char *const names[] = {"db", "db/EU", "db/EU/x.y", "db-us", "z.last"};
    char name[32];

    assert_false(lock_name_may_end_with(*state, "eu"));
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        hold(*state, names[i]);
    }
    while (state_lock_queue_count(*state) < LOCK_NAME_SCAN_MAX) {
        (void)snprintf(name, sizeof name, "job/%u", (unsigned)state_lock_queue_count(*state));
        hold(*state, name);
    }
    assert_true(lock_name_may_end_with(*state, "eu"));
    assert_true(lock_name_may_end_with(*state, "y"));
    assert_true(lock_name_may_end_with(*state, "eu.x.y"));
    assert_true(lock_name_may_end_with(*state, "last"));
    assert_false(lock_name_may_end_with(*state, "u"));
    assert_false(lock_name_may_end_with(*state, "us"));
    assert_false(lock_name_may_end_with(*state, "x"));
    assert_false(lock_name_may_end_with(*state, "db"));
    assert_false(lock_name_may_end_with(*state, "a.db.eu"));
    hold(*state, "one-more");
    assert_true(lock_name_may_end_with(*state, "us"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_capitals_and_slashes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_search_is_bounded, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_ends_of_names, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
