/* Users with a prefix, and the leases of other users: raftd's own calls and those of etcd. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "../../../lib/transcode.h"
#include "../../ports/api/fixture.h"
#include "../call/desk.h"

enum { HOUR_MS = 3600000 };

static const struct user users[] = {{.name = "a", .key_prefix = "a/"},
                                    {.name = "b", .key_prefix = "b/"},
                                    {.name = "part of b", .key_prefix = "b/part/"},
                                    {.name = "root"}};
static const struct user *const A = users, *const B = users + 1, *const PART = users + 2,
                                *const ROOT = users + 3;

static struct client client;

static void note(struct client *c, const void *message, bool is_answer)
{
    struct buf text = BUF_INIT;

    (void)is_answer;
    transcode_out(message, &text);
    desk_note(c, buf_str(&text));
    buf_done(&text);
}

static void open_desk(void **state)
{
    desk_open(state, 3, 2);
    desk.port->users = users;
    desk.port->users_count = sizeof users / sizeof *users;
}

static void start_as(const struct user *user, struct call *call)
{
    call->user = user;
    desk_start(&client, call);
}

static void start_native(const struct user *user, enum native_op op, const char *key,
                         struct admin_request r)
{
    r.key = key ? blob_copy(key, strlen(key)) : NULL;
    r.value = blob_copy("v", 1);
    start_as(user, native_call_new(desk.port, &native_methods[op], &r, &(struct native_options){0},
                                   desk_sink(note), &client));
}

static int native(const struct user *user, enum native_op op, const char *key, uint64_t lease)
{
    start_native(user, op, key, (struct admin_request){.lease = lease});
    return desk_failure(&client);
}

/* The request is `head`, the id of the lease, and `tail`. */
static int etcd(const struct user *user, const char *path, const char *head, uint64_t lease,
                const char *tail)
{
    const struct etcd_method *m = etcd_find_http_method(path);
    struct call *call = call_new(desk.port, &m->handler, desk_sink(note), &client);
    struct buf why = BUF_INIT;
    struct parsed_messages in;
    char json[256];

    (void)snprintf(json, sizeof json, "%s%" PRIu64 "%s", head, lease, tail);
    assert_int_equal(read_json(json, m->request_type, &in, &why), 0);
    call_add_request(call, in.items[0], in.pool);
    call_half_close(call);
    start_as(user, call);
    return desk_failure(&client);
}

static uint64_t lease_of(const struct user *user, const char *key)
{
    start_native(user, NATIVE_GRANT, NULL, (struct admin_request){.ttl_ms = HOUR_MS});
    uint64_t lease = strtoull(desk_answer(&client) + strlen("{\"lease\":\""), NULL, 16);

    assert_true(lease > 0 && lease < STATE_LEASE_ID_RANDOM_LIMIT);
    assert_int_equal(key ? native(user, NATIVE_PUT, key, lease) : 0, 0);
    return lease;
}

static void expect_listed(uint64_t lease, bool is_listed)
{
    char id[32];

    assert_int_equal(native(B, NATIVE_LEASES, NULL, 0), 0);
    (void)snprintf(id, sizeof id, "\"%" PRIx64 "\"", lease);
    assert_int_equal(strstr(client.text, id) != NULL, is_listed);
    assert_int_equal(etcd(B, "lease/leases", "{'unknown':", 0, "}"), 0);
    (void)snprintf(id, sizeof id, "\"ID\":\"%" PRIu64 "\"", lease);
    assert_int_equal(strstr(client.text, id) != NULL, is_listed);
}

/* Each way in which user b can use a lease. "Yi9r" is b/k, and "Yi9l" is b/e. */
static void expect_use(uint64_t lease, int code)
{
    static const char *const requests[][3] = {
        {"lease/keepalive", "{'ID':", "}"},
        {"lease/timetolive", "{'ID':", "}"},
        {"kv/put", "{'key':'Yi9r','lease':", "}"},
        {"kv/txn",
         "{'failure':[{'request_txn':{'success':[{'request_put':{'key':'Yi9r','lease':", "}}]}}]}"},
        {"lock/lock", "{'name':'Yi9l','lease':", "}"},
        {"election/campaign", "{'name':'Yi9l','lease':", "}"},
    };

    assert_int_equal(native(B, NATIVE_LEASES, NULL, lease), code);
    assert_int_equal(native(B, NATIVE_RENEW, NULL, lease), code);
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        assert_int_equal(etcd(B, requests[i][0], requests[i][1], lease, requests[i][2]), code);
    }
    assert_int_equal(
        etcd(B, "election/proclaim", "{'leader':{'key':'Yi9r','rev':1,'lease':", lease, "}}"),
        code ? code : -RD_ECONFLICT);
    assert_int_equal(native(B, NATIVE_PUT, "b/k", lease), code);
    assert_int_equal(native(B, NATIVE_LOCK, "b/l", lease), code);
    assert_int_equal(native(B, NATIVE_REVOKE, NULL, lease), code);
    assert_int_equal(etcd(B, "lease/revoke", "{'ID':", lease, "}"), code ? code : -RD_ENO_LEASE);
}

static void the_keys_of_a_lease_decide(void **state)
{
    static const char *const others[] = {"a/k", "b", "b0", "c/k"};

    open_desk(state);
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        uint64_t alone = lease_of(NULL, others[i]), shared = lease_of(B, "b/own");

        expect_listed(alone, false);
        expect_use(alone, -RD_EPERMISSION);
        desk_put(others[i], shared);
        expect_listed(shared, false);
        expect_use(shared, -RD_EPERMISSION);
    }
    uint64_t lease = lease_of(ROOT, "b/given");
    expect_listed(lease, true);
    expect_use(lease, 0);
}

static void a_lease_without_keys_belongs_to_its_user(void **state)
{
    open_desk(state);
    const uint64_t others[] = {lease_of(A, NULL), lease_of(ROOT, NULL)}, own = lease_of(B, NULL);

    for (size_t i = 0; i < 2; i++) {
        expect_listed(others[i], false);
        expect_use(others[i], -RD_EPERMISSION);
    }
    assert_int_equal(native(PART, NATIVE_RENEW, NULL, own), -RD_EPERMISSION);
    assert_int_equal(native(ROOT, NATIVE_RENEW, NULL, own), 0);
    expect_listed(own, true);
    expect_use(own, 0);
    expect_use(lease_of(PART, NULL), 0);
}

static void a_lease_without_an_owner_is_used_by_its_id(void **state)
{
    open_desk(state);
    assert_int_equal(etcd(B, "lease/grant", "{'TTL':3600,'ID':", 77, "}"), 0);
    const uint64_t leases[] = {77, lease_of(NULL, NULL)};

    for (size_t i = 0; i < 2; i++) {
        expect_listed(leases[i], false);
        expect_use(leases[i], 0);
    }
}

static void an_id_that_is_taken_is_drawn_again(void **state)
{
    open_desk(state);
    uint64_t first = lease_of(B, NULL);

    desk.last_lease = 0;
    assert_int_not_equal(lease_of(B, NULL), first);
}

static void a_follower_that_lags_attaches_no_key(void **state)
{
    open_desk(state);
    starved = 2;
    desk.rig->drop = drop_appends;
    (void)grant(desk.rig, 7);
    (void)succeeds(desk.rig, submit(desk.rig, 1, put_of("a/7", 7)));
    start_native(B, NATIVE_PUT, "b/k", (struct admin_request){.lease = 7});
    desk.rig->drop = NULL;
    assert_int_equal(desk_failure(&client), -RD_EPERMISSION);
}

/* The key of the eviction is outside every prefix. */
static void a_user_evicts_and_releases_only_its_own_locks(void **state)
{
    open_desk(state);
    uint64_t lease = lease_of(A, NULL);

    assert_int_equal(native(A, NATIVE_LOCK, "a/m", lease), 0);
    assert_int_equal(native(B, NATIVE_EVICT, "a/m", 0), -RD_EPERMISSION);
    assert_int_equal(native(A, NATIVE_RENEW, NULL, lease), 0);
    assert_int_equal(native(A, NATIVE_EVICT, "a/m", 0), 0);
    assert_int_equal(native(A, NATIVE_RENEW, NULL, lease), -RD_ENO_LEASE);
    assert_int_equal(native(A, NATIVE_REVOKE, NULL, lease), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        desk_test(the_keys_of_a_lease_decide),
        desk_test(a_lease_without_keys_belongs_to_its_user),
        desk_test(a_lease_without_an_owner_is_used_by_its_id),
        desk_test(an_id_that_is_taken_is_drawn_again),
        desk_test(a_follower_that_lags_attaches_no_key),
        desk_test(a_user_evicts_and_releases_only_its_own_locks),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
