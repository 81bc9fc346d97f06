#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "../../lib/scale.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "core/node/internal.h"
#include "core/scan/lock_scan.h"
#include "core/state/txn.h"
#include "raftd/show/lock_list.h"

static const struct leader_history no_leaders;

static struct node *node;
static struct state *s;
static struct buf json;

static int setup(void **state)
{
    (void)state;
    node = node_new(&(struct node_config){.raft = {.id = 1,
                                                   .election_timeout_ms = 3,
                                                   .heartbeat_ms = 1,
                                                   .append_entries_max = 1,
                                                   .inflight_msgs_max = 1},
                                          .apply_entries_max = 1},
                    NULL, NULL);
    s = node->state;
    lock_history_catch_up(node->lock_history, s, 0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    node_free(node);
    buf_done(&json);
    return 0;
}

static void apply(struct state_op op)
{
    struct blob *txn = state_txn_encode_single(NULL, &op);
    const struct state_command command = {
        .time_ms = 5, .quota_bytes = 1 << 30, .txn = txn->data, .txn_size = txn->size};
    struct buf entry = BUF_INIT;
    struct state_result result;

    state_command_encode(&command, &entry);
    state_apply(s, state_applied_index(s) + 1, 1, entry.data, entry.size, &result, NULL, NULL);
    assert_int_equal(result.code, 0);
    lock_history_on_entry(node->lock_history, s, &command, 6);
    buf_done(&entry);
    blob_unref(txn);
}

/* Puts the key, with the lease in hex after it if it ends with a slash. */
static void put(const char *name, uint64_t lease, const char *value)
{
    struct buf key = BUF_INIT;

    buf_put_str(&key, name);
    if (key.data[key.size - 1] == '/') {
        buf_printf(&key, "%llx", (unsigned long long)lease);
    }
    if (lease && !state_find_lease(s, lease)) {
        apply((struct state_op){.type = STATE_OP_GRANT, .lease = lease, .ttl_s = 9});
    }
    apply((struct state_op){.type = STATE_OP_PUT,
                            .key = key.data,
                            .key_size = (uint16_t)key.size,
                            .value = (const uint8_t *)value,
                            .value_size = (uint32_t)strlen(value),
                            .lease = lease});
    buf_done(&key);
}

static void put_note(const char *name, uint64_t lease, uint32_t flags, const char *why,
                     const char *units)
{
    struct buf memory = BUF_INIT;
    struct state_txn txn;

    if (!state_find_lease(s, lease)) {
        apply((struct state_op){.type = STATE_OP_GRANT, .lease = lease, .ttl_s = 9});
    }
    state_txn_init(&txn);
    status_record_put(s,
                      &(struct status_record){.lease = lease,
                                              .flags = flags,
                                              .member = (uint32_t)lease,
                                              .public_why = cursor_over(why, strcspn(why, ",")),
                                              .lock_name = cursor_over(name, strlen(name)),
                                              .why_not_working = cursor_over(why, strlen(why)),
                                              .unit_names = cursor_over(units, strlen(units))},
                      &memory, &txn);
    apply(txn.ops[0]);
    buf_done(&memory);
}

/* With ' for ". */
static const char *lock_list(enum lock_list_access access)
{
    json.size = 0;
    assert_true(
        lock_list_put(&json, &(struct lock_list_context){node, access, 5, 0, &no_leaders, true}) <=
        LOCK_LIST_STEPS_MAX + LOCK_LIST_KEYS_MAX + 2 * LOCK_LIST_ROWS_MAX + LOCK_HISTORY_NAMES);
    for (size_t i = 0; i < json.size; i++) {
        json.data[i] = json.data[i] == '"' ? '\'' : json.data[i];
    }
    return buf_str(&json);
}

#define MORE                                                                                       \
    "'member':null,'since_ms':5,'waiting_members':[null],'standbys':1,"                            \
    "'changes':[{'at_ms':5,'held':true,'member':null,'cause':'acquired'}]"
#define NO_JOBS ",'jobs':[],'jobs_count':0,'jobs_failed':0"
#define NONE_FREE "'free_locks':[],'free_locks_count':0"

static void test_each_access(void **state)
{
    (void)state;
    put("db/", 0xb0, "first");
    put("db/", 0xa, "second");
    assert_string_equal(
        lock_list(LOCK_LIST_ALL),
        "'locks':[{'name':'db','value':'first','fence':2,'lease':'b0','ttl_ms':9000,"
        "'waiting':1," MORE "}],'locks_count':1,'locks_partial':false," NONE_FREE ",'leases':["
        "{'lease':'a','ttl_ms':9000,'keys':1},{'lease':'b0','ttl_ms':9000,'keys':1}],"
        "'leases_count':2" NO_JOBS);
    assert_string_equal(
        lock_list(LOCK_LIST_LOCKS),
        "'locks':[{'name':'db','value':'first','fence':2,'ttl_ms':9000,'waiting':1," MORE "}],"
        "'locks_count':1,'locks_partial':false," NONE_FREE
        ",'leases':null,'leases_count':2" NO_JOBS);
    assert_string_equal(lock_list(LOCK_LIST_NOTHING),
                        "'locks':null,'locks_count':null,"
                        "'locks_partial':false,'free_locks':null,'free_locks_count':null,'leases':"
                        "null,'leases_count':2" NO_JOBS);
}

static void test_other_keys_are_never_shown(void **state)
{
    (void)state;
    put("db/secret", 0, "secret");
    put("secret/0", 0, "secret");
    put("secret/b", 0xa, "secret");
    put("secret/0a", 0xa, "secret");
    put("secret/a", 0x1a, "secret");
    put("a", 0xa, "secret");
    put("db/b/", 0xa, "inner");
    put("db/", 0xa, "outer");
    assert_null(strstr(lock_list(LOCK_LIST_ALL), "secret"));
    assert_non_null(strstr(lock_list(LOCK_LIST_LOCKS),
                           "[{'name':'db','value':'outer','fence':9,'ttl_ms':9000,'waiting':0,"));
    assert_non_null(strstr(lock_list(LOCK_LIST_LOCKS), "},{'name':'db/b','value':'inner'"));
}

static void test_a_value_is_cut_between_characters(void **state)
{
    char value[200];

    (void)state;
    (void)snprintf(value, sizeof value, "%*s\xe2\x82\xac", LOCK_HISTORY_VALUE_MAX - 2, "end");
    put("db/", 1, value);
    assert_non_null(strstr(lock_list(LOCK_LIST_LOCKS), " end','fence'"));
    assert_non_null(strstr(lock_list(LOCK_LIST_LOCKS), "'value_cut':true"));
    put("db/", 1, value + 1);
    assert_null(strstr(lock_list(LOCK_LIST_LOCKS), "value_cut"));
}

/* An even number, and always more than a list or a survey visits. */
static unsigned many(void)
{
    return max_u32(scaled(100000), LOCK_LIST_STEPS_MAX + 2000);
}

static void test_many_leases(void **state)
{
    const unsigned count = many();
    char name[32], expected[512];

    (void)state;
    for (unsigned lease = 1; lease <= count; lease++) {
        (void)snprintf(name, sizeof name, "%u/", lease % 2 * lease);
        put(name, lease, "v");
    }
    (void)snprintf(expected, sizeof expected, "'locks_count':%u,'locks_partial':false",
                   count / 2 + 1);
    assert_non_null(strstr(lock_list(LOCK_LIST_ALL), expected));
    (void)snprintf(expected, sizeof expected,
                   "[{'name':'0','value':'v','fence':3,"
                   "'ttl_ms':9000,'waiting':%u,'member':null,'since_ms':5,"
                   "'waiting_members':[null,null,null,null,null,null,null,null],",
                   count / 2 - 1);
    assert_non_null(strstr(lock_list(LOCK_LIST_LOCKS), expected));
    assert_non_null(strstr(lock_list(LOCK_LIST_LOCKS), "},{'name':'1','value':'v'"));
    assert_true(json.size < LOCK_LIST_BYTES_MAX);
}

static void test_no_lock_is_lost_among_many_leases(void **state)
{
    const unsigned count = many();
    char name[32], expected[512];

    (void)state;
    for (unsigned lease = 1; lease <= count; lease++) {
        (void)snprintf(name, sizeof name, "jobs/n%u", lease);
        put(name, lease, "v");
    }
    put("jobs/", count + 2, "first");
    put("jobs/", count + 1, "second");
    (void)snprintf(expected, sizeof expected,
                   "[{'name':'jobs','value':'first','fence':%u,'ttl_ms':9000,"
                   "'waiting':1," MORE "}],'locks_count':1,'locks_partial':false",
                   count + 2);
    assert_non_null(strstr(lock_list(LOCK_LIST_LOCKS), expected));
}

static void test_pages_continue_at_the_next_name(void **state)
{
    char name[32];

    (void)state;
    for (unsigned i = 0; i <= LOCK_LIST_ROWS_MAX; i++) {
        (void)snprintf(name, sizeof name, "%03u/", i);
        put(name, 1, "v");
    }
    assert_null(strstr(lock_list(LOCK_LIST_LOCKS), "next"));
    struct jw j = jw_begin(&json);
    lock_list_put_page(&j,
                       &(struct lock_list_context){node, LOCK_LIST_LOCKS, 5, 0, &no_leaders, true},
                       cursor_over(NULL, 0));
    assert_non_null(strstr(buf_str(&json), "\"next\":\"100\""));
    json.size = 0;
    lock_list_put_page(&j,
                       &(struct lock_list_context){node, LOCK_LIST_LOCKS, 5, 0, &no_leaders, true},
                       cursor_over("100", 3));
    assert_non_null(strstr(buf_str(&json), "[{\"name\":\"100\""));
    assert_null(strstr(buf_str(&json), "next"));
}

static void test_a_page_also_has_the_time_by_this_node(void **state)
{
    (void)state;
    put("m/", 1, "v");
    assert_null(strstr(lock_list(LOCK_LIST_LOCKS), "seen_ms"));
    struct jw j = jw_begin(&json);
    lock_list_put_page(&j,
                       &(struct lock_list_context){node, LOCK_LIST_LOCKS, 5, 0, &no_leaders, true},
                       cursor_over(NULL, 0));
    assert_non_null(strstr(buf_str(&json), "\"since_ms\":5,\"seen_ms\":6"));
}

static void test_one_lease_with_many_long_names(void **state)
{
    char name[STATE_KEY_MAX];

    (void)state;
    for (unsigned i = 0; i <= LOCK_LIST_KEYS_MAX; i++) {
        (void)snprintf(name, sizeof name, "z%400u/", i);
        put(name, 1, "");
    }
    put("db/", 2, "v");
    assert_non_null(strstr(lock_list(LOCK_LIST_ALL),
                           "'locks_partial':false," NONE_FREE
                           ",'leases':[{'lease':'1','ttl_ms':9000,'keys':null}"));
    assert_non_null(strstr(lock_list(LOCK_LIST_LOCKS), "[{'name':'db','value':'v'"));
    assert_true(json.size < LOCK_LIST_BYTES_MAX + 1000);
}

static void test_locks_in_trouble_are_among_the_first_100(void **state)
{
    char name[32];

    (void)state;
    for (unsigned i = 0; i < 3 * LOCK_HISTORY_NAMES; i++) {
        (void)snprintf(name, sizeof name, "%03u/", i);
        put(name, 1, "v");
    }
    for (unsigned lease = 2; lease < 10; lease++) {
        put("gone/", lease, "v");
        put("zzz/", lease, "v");
    }
    put("zzz/", 10, "v");
    for (unsigned lease = 2; lease < 10; lease++) {
        apply((struct state_op){.type = STATE_OP_REVOKE, .lease = lease});
    }
    const char *list = lock_list(LOCK_LIST_LOCKS);
    assert_non_null(strstr(list, "{'name':'098'"));
    assert_null(strstr(list, "{'name':'099'"));
    assert_non_null(strstr(strstr(list, "{'name':'zzz'"),
                           "'flapping':true,'recent_holders':9,'recent_failures':8"));
    assert_non_null(strstr(list, "'free_locks':[{'name':'gone','since_ms':5,'cause':'expired','"
                                 "previous':null,'abandoned':true"));
}

static void test_only_a_service_is_abandoned_by_hosts_that_are_out(void **state)
{
    (void)state;
    put_note("a", 1, CANDIDATE_OUTSIDE | CANDIDATE_DRAINED, "", "");
    put_note("b", 2, CANDIDATE_OUTSIDE | CANDIDATE_SERVICE, "exit status 1, \"secret\"", "");
    assert_non_null(strstr(
        lock_list(LOCK_LIST_LOCKS),
        "'free_locks':[{'name':'b','since_ms':null,'cause':null,'previous':null,'abandoned':true,'"
        "all_out':true,'service':true,"
        "'unready':[{'member':2,'state':'out','place':null,'why':'exit status 1'}],'changes':[]},"
        "{'name':'a','since_ms':null,'cause':null,'previous':null,'abandoned':false,'all_out':true,"
        "'unready':[{'member':1,'state':'drained','place':null}],'changes':[]}]"));
    assert_non_null(strstr(lock_list(LOCK_LIST_ALL), "secret"));
    assert_null(strstr(lock_list(LOCK_LIST_NOTHING), "exit"));
}

static void test_the_units_are_those_of_the_holder_or_else_of_any_host(void **state)
{
    (void)state;
    put_note("a", 1, CANDIDATE_OUTSIDE, "", "");
    put_note("a", 2, CANDIDATE_OUTSIDE, "", " a.mount  b.service");
    assert_non_null(strstr(lock_list(LOCK_LIST_LOCKS), "'units':['a.mount','b.service']"));
    put("a/", 3, "v");
    assert_null(strstr(lock_list(LOCK_LIST_LOCKS), "units"));
    put_note("a", 3, CANDIDATE_STOPPING, "it has failed", "c.service");
    assert_non_null(strstr(lock_list(LOCK_LIST_LOCKS), "'units':['c.service']"));
    assert_non_null(strstr(lock_list(LOCK_LIST_LOCKS), "'stopping':true,'why':'it has failed'"));
    assert_null(strstr(lock_list(LOCK_LIST_NOTHING), "units"));
}

static void test_many_notes(void **state)
{
    const unsigned count = many();
    char name[32];

    (void)state;
    put("zzz/", 1, "v");
    put_note("zzz", 1, CANDIDATE_STUCK, "busy", "");
    for (unsigned i = 0; i < 2 * LOCK_LIST_ROWS_MAX; i++) {
        (void)snprintf(name, sizeof name, "held%u/", i);
        put(name, 1, "v");
    }
    for (unsigned lease = 2; lease <= count; lease++) {
        (void)snprintf(name, sizeof name, "%u", lease % 2 * lease);
        put_note(name, lease, CANDIDATE_OUTSIDE | CANDIDATE_SERVICE, "no carrier", "");
    }
    assert_non_null(strstr(lock_list(LOCK_LIST_LOCKS), "'stuck':true,'why':'busy'"));
    assert_non_null(strstr(lock_list(LOCK_LIST_LOCKS), "'abandoned':true"));
    assert_true(json.size < LOCK_LIST_BYTES_MAX);
    struct lock_hosts hosts;
    lock_hosts_read(node, 0, cursor_over("0", 1), &hosts);
    assert_int_equal(hosts.scan_cost, LOCK_HOSTS_MAX);
    assert_int_equal(hosts.unready_count, LOCK_UNREADY_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_each_access, setup, teardown),
        cmocka_unit_test_setup_teardown(test_other_keys_are_never_shown, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_value_is_cut_between_characters, setup, teardown),
        cmocka_unit_test_setup_teardown(test_many_leases, setup, teardown),
        cmocka_unit_test_setup_teardown(test_no_lock_is_lost_among_many_leases, setup, teardown),
        cmocka_unit_test_setup_teardown(test_pages_continue_at_the_next_name, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_page_also_has_the_time_by_this_node, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_one_lease_with_many_long_names, setup, teardown),
        cmocka_unit_test_setup_teardown(test_locks_in_trouble_are_among_the_first_100, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_only_a_service_is_abandoned_by_hosts_that_are_out,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_units_are_those_of_the_holder_or_else_of_any_host,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_many_notes, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
