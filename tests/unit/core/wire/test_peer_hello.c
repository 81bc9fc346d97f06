/* Hellos. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "core/wire/field.h"
#include "peer.pb-c.h"
#include "samples.h"

static struct peer_hello *small_hello(struct peer_hello *h)
{
    memset(h, 0, sizeof *h);
    memset(&h->cluster, 0xcc, sizeof h->cluster);
    memset(&h->store, 0x55, sizeof h->store);
    h->id = 1;
    h->incarnation = 300;
    h->process = 0x0123456789abcdef;
    h->protocol_min = 1;
    h->protocol_max = 1;
    h->empty = true;
    (void)snprintf(h->name, sizeof h->name, "n1");
    (void)snprintf(h->uri, sizeof h->uri, "u");
    (void)snprintf(h->address, sizeof h->address, "h:1");
    (void)snprintf(h->version, sizeof h->version, "0.1.0");
    (void)snprintf(h->cluster_name, sizeof h->cluster_name, "c");
    (void)snprintf(h->founder_list, sizeof h->founder_list, "1@h:1");
    h->bindings_count = 1;
    h->store_bindings[0].id = 2;
    memset(&h->store_bindings[0].store, 0x22, sizeof h->store_bindings[0].store);
    return h;
}

/* A binding with what the sender remembers of the other member. */
static void test_golden_memory(void **arg)
{
    struct peer_hello h;

    (void)arg;
    small_hello(&h);
    h.name[0] = h.uri[0] = h.address[0] = h.version[0] = h.cluster_name[0] = h.founder_list[0] = 0;
    h.store_bindings[0].promises = (struct peer_promises){.process_nonce = 0x1122334455667788,
                                                          .term = 300,
                                                          .acked_index = 7,
                                                          .acked_log_term = 299,
                                                          .voted_for_us = true};
    assert_golden(&(struct peer_msg){.type = PEER_HELLO, .hello = &h},
                  "68000000 01 00 6400"
                  "0a62"
                  "0a10 cccccccccccccccccccccccccccccccc"
                  "1001"
                  "1a10 55555555555555555555555555555555"
                  "20ac02 2801 3001 3801"
                  "7227 0802 1210 22222222222222222222222222222222"
                  "19 8877665544332211 20ac02 2807 30ab02 3801"
                  "8101 efcdab8967452301");
}

static void test_golden_hello(void **arg)
{
    struct peer_hello h;

    (void)arg;
    assert_golden(&(struct peer_msg){.type = PEER_HELLO, .hello = small_hello(&h)},
                  "72000000 01 00 6e00"
                  "0a6c"
                  "0a10 cccccccccccccccccccccccccccccccc"
                  "1001"
                  "1a10 55555555555555555555555555555555"
                  "20ac02 2801 3001 3801"
                  "4202 6e31 4a01 75 5203 683a31 5a05 302e312e30 6201 63 6a05 3140683a31"
                  "7214 0802 1210 22222222222222222222222222222222"
                  "8101 efcdab8967452301");
}

static void test_golden_api_url(void **arg)
{
    struct peer_hello h = {
        .id = 1, .store = {{0x55}}, .protocol_min = 1, .protocol_max = 4, .api_url = "http://h:1"};

    (void)arg;
    assert_golden(&(struct peer_msg){.type = PEER_HELLO, .hello = &h},
                  "2b000000 01 00 2700"
                  "0a25 1001 1a10 55000000000000000000000000000000 2801 3004"
                  "ba010a 687474703a2f2f683a31");
}

/* ---- Hello: limits ---- */

static void fill_text(char *text, size_t size)
{
    memset(text, 'x', size - 1);
    text[size - 1] = 0;
}

static void largest_hello(struct peer_hello *h)
{
    small_hello(h);
    h->id = UINT32_MAX;
    h->incarnation = INT64_MAX;
    h->process = UINT64_MAX;
    h->session = INT64_MAX;
    h->disk_low = h->is_copy = true;
    h->disk = PEER_DISK_STALLED;
    h->election_timeout_ms = UINT32_MAX;
    h->protocol_max = UINT16_MAX;
    h->protocol_min = UINT16_MAX;
    fill_text(h->name, sizeof h->name);
    fill_text(h->uri, sizeof h->uri);
    fill_text(h->api_url, sizeof h->api_url);
    h->connection_test = PEER_TRIAL_ANSWER;
    h->dialled = h->heartbeat_ms = h->users = h->applications = UINT32_MAX;
    h->state_max_bytes = UINT64_MAX;
    h->tls = (struct peer_tls){PEER_TLS_ON, PEER_TLS_EARLY,    1ULL << 41, 1ULL << 41,
                               1,           {1, 2, 3, 4, 5, 6}};
    fill_text(h->address, sizeof h->address);
    fill_text(h->version, sizeof h->version);
    fill_text(h->cluster_name, sizeof h->cluster_name);
    fill_text(h->founder_list, sizeof h->founder_list);
    h->bindings_count = 0;
}

static void test_largest_hellos_fit(void **arg)
{
    struct peer_hello h;
    struct peer_msg msg = {.type = PEER_HELLO, .hello = &h}, out;
    struct buf b = BUF_INIT;

    (void)arg;
    largest_hello(&h); /* forming: nine founders, no bindings */
    peer_encode(&msg, &b);
    assert_true(b.size <= FRAME_HELLO_MAX);
    struct frame f = sample_frame(&b, 0);
    assert_int_equal(peer_decode(&f, &out), 0);
    assert_peer_equal(&msg, &out);
    peer_msg_done(&out);

    h.bindings_count = RAFT_MEMBERS_MAX; /* a member: its list does not fit, and does not count */
    for (uint32_t i = 0; i < h.bindings_count; i++) {
        h.store_bindings[i].id = UINT32_MAX - i;
        h.store_bindings[i].store = h.store;
        h.store_bindings[i].promises = (struct peer_promises){.process_nonce = UINT64_MAX,
                                                              .term = INT64_MAX,
                                                              .acked_index = INT64_MAX,
                                                              .acked_log_term = INT64_MAX,
                                                              .voted_for_us = true};
    }
    h.moved_count = PEER_FOUND_MAX;
    for (uint32_t i = 0; i < h.moved_count; i++) {
        h.moved_members[i].id = UINT32_MAX - i;
        fill_text(h.moved_members[i].address, sizeof h.moved_members[i].address);
    }
    b.size = 0;
    peer_encode(&msg, &b);
    assert_true(b.size <= FRAME_HELLO_MAX);
    f = sample_frame(&b, 0);
    assert_int_equal(peer_decode(&f, &out), 0);
    assert_string_equal(out.hello->founder_list, "");
    h.founder_list[0] = h.api_url[0] = 0;
    h.state_max_bytes = h.heartbeat_ms = h.users = h.applications = 0;
    assert_peer_equal(&msg, &out);
    peer_msg_done(&out);

    (void)snprintf(h.founder_list, sizeof h.founder_list, "1@h:1 2@h:2"); /* this one fits */
    assert_round_trip(&msg, &b);

    struct peer_hello longest = h; /* with these, too, the last of `found` does not fit */
    longest.membership_index = INT64_MAX;
    longest.survivor = UINT32_MAX;
    b.size = 0;
    peer_encode(&(struct peer_msg){.type = PEER_HELLO, .hello = &longest}, &b);
    f = sample_frame(&b, 0);
    assert_int_equal(peer_decode(&f, &out), 0);
    assert_true(out.hello->is_copy && out.hello->moved_count == PEER_FOUND_MAX - 1);
    peer_msg_done(&out);

    fill_text(h.founder_list, sizeof h.founder_list); /* the list is left out before the URL */
    fill_text(h.api_url, sizeof h.api_url);
    b.size = h.moved_count = 0;
    peer_encode(&msg, &b);
    f = sample_frame(&b, 0);
    assert_int_equal(peer_decode(&f, &out), 0);
    h.founder_list[0] = 0;
    assert_peer_equal(&msg, &out);
    peer_msg_done(&out);
    buf_done(&b);
}

/* The names of members that the sender does not reach stay, and so does its own URL. */
static void test_names_that_do_not_fit_are_left_out(void **arg)
{
    struct peer_hello h;
    struct peer_msg msg = {.type = PEER_HELLO, .hello = &h}, out;
    struct buf b = BUF_INIT;
    uint32_t omitted = 0;

    (void)arg;
    largest_hello(&h);
    h.founder_list[0] = 0;
    h.bindings_count = RAFT_MEMBERS_MAX;
    for (uint32_t i = 0; i < h.bindings_count; i++) {
        h.store_bindings[i] =
            (struct peer_store_binding){.id = UINT32_MAX - i,
                                        .store = h.store,
                                        .name = {.member_session = INT64_MAX - i, .incarnation = i},
                                        .is_linked = i % 2};
        fill_text(h.store_bindings[i].name.text, PEER_NAME_SIZE);
    }
    peer_encode(&msg, &b);
    assert_in_range(b.size, FRAME_HELLO_MAX - 100, FRAME_HELLO_MAX);
    struct frame f = sample_frame(&b, 0);
    assert_int_equal(peer_decode(&f, &out), 0);
    for (uint32_t i = 0; i < h.bindings_count; i++) {
        if (h.store_bindings[i].is_linked && !out.hello->store_bindings[i].name.text[0]) {
            h.store_bindings[i].name = (struct peer_name){0};
            omitted++;
        }
    }
    assert_true(omitted > 0);
    assert_peer_equal(&msg, &out);
    peer_msg_done(&out);
    buf_done(&b);
}

/* A hello above 4 KiB is refused, although frames of 8 MiB are allowed. */
static void test_hello_above_its_limit(void **arg)
{
    struct peer_hello h;
    struct buf b = BUF_INIT, padded = BUF_INIT, wrapped = BUF_INIT;
    struct peer_msg out;

    (void)arg;
    peer_encode(&(struct peer_msg){.type = PEER_HELLO, .hello = small_hello(&h)}, &b);
    struct frame f = sample_unsummed(&b);
    for (int more = 0; more < 2; more++) {
        size_t size = FRAME_HELLO_MAX - f.total_size - 4 + (size_t)more;
        padded.size = 0;
        buf_put(&padded, f.header, f.header_size);
        buf_put(&padded, (const uint8_t[]){0xfa, 0x3f}, 2); /* an unknown field */
        buf_put_u8(&padded, (uint8_t)(size | 0x80));
        buf_put_u8(&padded, (uint8_t)(size >> 7));
        buf_reserve(&padded, size);
        memset(padded.data + padded.size, 'x', size);
        padded.size += size;
        struct frame g = sample_wrap(&wrapped, padded.data, padded.size, NULL, 0);
        assert_int_equal(g.total_size, FRAME_HELLO_MAX + more);
        int err = peer_decode(&g, &out);
        assert_int_equal(err, more ? -RD_EPROTOCOL : 0);
        if (err == 0) {
            peer_msg_done(&out);
        }
    }
    buf_done(&b);
    buf_done(&padded);
    buf_done(&wrapped);
}

static void test_text_is_repaired(void **arg)
{
    struct peer_hello h;
    struct peer_msg msg = {.type = PEER_HELLO, .hello = small_hello(&h)}, out;
    struct buf b = BUF_INIT;

    (void)arg;
    (void)snprintf(h.name, sizeof h.name, "\xe9t\xe9"); /* Latin-1 */
    peer_encode(&msg, &b);
    struct frame f = sample_frame(&b, 0);
    assert_int_equal(peer_decode(&f, &out), 0);
    assert_string_equal(out.hello->name, "?t?");
    peer_msg_done(&out);
    assert_string_equal(h.name, "\xe9t\xe9"); /* the caller's text is unchanged */
    buf_done(&b);
}

/* ---- Fields: a valid hello with one thing changed ---- */

static uint8_t some_bytes[PEER_MEMBER_LIST_SIZE];
static uint8_t zero_bytes[16];
static Raftd__Peer__Hello hello;
static Raftd__Peer__Binding bindings[RAFT_MEMBERS_MAX + 1];
static Raftd__Peer__Found found[PEER_FOUND_MAX + 1];
static size_t payload_size;

static void fill(void)
{
    static Raftd__Peer__Binding *binding_pointers[RAFT_MEMBERS_MAX + 1];
    static Raftd__Peer__Found *found_pointers[PEER_FOUND_MAX + 1];

    memset(some_bytes, 'x', sizeof some_bytes);
    payload_size = 0;
    raftd__peer__hello__init(&hello);
    hello.cluster = hello.store = field_wrap_bytes(some_bytes, 16);
    hello.id = 1;
    hello.process = 5;
    hello.protocol_min = hello.protocol_max = 1;
    hello.name = hello.uri = hello.api_url = hello.address = field_wrap_bytes(some_bytes, 5);
    hello.version = hello.cluster_name = hello.member_list = field_wrap_bytes(some_bytes, 5);
    hello.n_bindings = 2;
    hello.bindings = binding_pointers;
    for (uint32_t i = 0; i <= RAFT_MEMBERS_MAX; i++) {
        raftd__peer__binding__init(&bindings[i]);
        bindings[i].id = i + 1;
        bindings[i].store = field_wrap_bytes(some_bytes, 16);
        binding_pointers[i] = &bindings[i];
    }
    hello.n_found = 2;
    hello.found = found_pointers;
    for (uint32_t i = 0; i <= PEER_FOUND_MAX; i++) {
        raftd__peer__found__init(&found[i]);
        found[i].id = i + 1;
        found[i].address = field_wrap_bytes(some_bytes, 5);
        found_pointers[i] = &found[i];
    }
}

static int decode(void)
{
    Raftd__Peer__Envelope e;

    raftd__peer__envelope__init(&e);
    e.body_case = RAFTD__PEER__ENVELOPE__BODY_HELLO;
    e.hello = &hello;
    return sample_decode_body(&e.base, payload_size);
}

static void test_numbers_and_ids(void **arg)
{
    (void)arg;
    ACCEPTS("unchanged", (void)0);
    REFUSES("payload", payload_size = 1);
    ACCEPTS("no cluster", hello.cluster.len = 0);
    REFUSES("cluster of 15", hello.cluster.len = 15);
    REFUSES("cluster of 17", hello.cluster.len = 17);
    REFUSES("cluster of zeros", hello.cluster.data = zero_bytes);
    REFUSES("id 0", hello.id = 0);
    REFUSES("no store", hello.store.len = 0);
    REFUSES("store of zeros", hello.store.data = zero_bytes);
    REFUSES("incarnation 2^63", hello.incarnation = 1ULL << 63);
    ACCEPTS("any process", hello.process = UINT64_MAX);
    ACCEPTS("process not told", hello.process = 0);
    REFUSES("protocol 0", hello.protocol_min = 0);
    REFUSES("protocol min above max", hello.protocol_min = 3);
    REFUSES("protocol 65536", hello.protocol_max = 65536);
}

#define LIMIT(field, size)                                                                         \
    ACCEPTS(#field " at its limit", hello.field.len = (size) - 1);                                 \
    REFUSES(#field " above its limit", hello.field.len = (size))

static void test_text(void **arg)
{
    (void)arg;
    REFUSES("NUL in text", hello.name = field_wrap_bytes("a\0b", 3));
    REFUSES("Latin-1", hello.uri = field_wrap_bytes("\xe9", 1));
    REFUSES("surrogate", hello.version = field_wrap_bytes("\xed\xa0\x80", 3));
    LIMIT(name, PEER_NAME_SIZE);
    LIMIT(uri, PEER_URI_SIZE);
    LIMIT(api_url, PEER_URL_SIZE);
    LIMIT(address, RAFT_ADDRESS_SIZE);
    LIMIT(version, PEER_VERSION_SIZE);
    LIMIT(cluster_name, PEER_NAME_SIZE);
    LIMIT(member_list, PEER_MEMBER_LIST_SIZE);
}

static void test_bindings_and_found(void **arg)
{
    (void)arg;
    ACCEPTS("31 bindings", hello.n_bindings = 31);
    REFUSES("32 bindings", hello.n_bindings = 32);
    REFUSES("binding of id 0", bindings[1].id = 0);
    REFUSES("id bound twice", bindings[1].id = bindings[0].id);
    REFUSES("binding store of 3", bindings[1].store.len = 3);
    ACCEPTS("binding without store", bindings[1].store.len = 0);
    REFUSES("remembered term 2^63", bindings[1].seen_term = 1ULL << 63);
    REFUSES("remembered index 2^63", bindings[1].seen_index = 1ULL << 63);
    REFUSES("remembered log above its term", bindings[1].seen_log_term = 1);
    ACCEPTS("any remembered process", bindings[1].seen_process = UINT64_MAX);
    ACCEPTS("name of 64", bindings[1].name = field_wrap_bytes(some_bytes, 64));
    REFUSES("name of 65", bindings[1].name = field_wrap_bytes(some_bytes, 65));
    REFUSES("NUL in a name", bindings[1].name = field_wrap_bytes("a\0b", 3));
    REFUSES("name of session 2^63", bindings[1].name_session = 1ULL << 63);
    REFUSES("name of incarnation 2^63", bindings[1].name_incarnation = 1ULL << 63);
    ACCEPTS("3 found", hello.n_found = 3);
    REFUSES("4 found", hello.n_found = 4);
    REFUSES("id 0 found", found[1].id = 0);
    REFUSES("id found twice", found[1].id = found[0].id);
    REFUSES("found without address", found[1].address.len = 0);
    REFUSES("found at an address above its limit", found[1].address.len = RAFT_ADDRESS_SIZE);
}

static void test_encode_asserts_the_limits(void **arg)
{
    struct peer_hello h;
    struct peer_msg msg = {.type = PEER_HELLO, .hello = small_hello(&h)};

    (void)arg;
    assert_false(sample_encode_fails(&msg));
    memset(h.version, 'v', sizeof h.version); /* no NUL */
    assert_true(sample_encode_fails(&msg));
    small_hello(&h);
    h.bindings_count = RAFT_MEMBERS_MAX + 1;
    assert_true(sample_encode_fails(&msg));
    small_hello(&h);
    h.id = 0;
    assert_true(sample_encode_fails(&msg));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_golden_hello),
        cmocka_unit_test(test_golden_memory),
        cmocka_unit_test(test_golden_api_url),
        cmocka_unit_test(test_largest_hellos_fit),
        cmocka_unit_test(test_names_that_do_not_fit_are_left_out),
        cmocka_unit_test(test_hello_above_its_limit),
        cmocka_unit_test(test_text_is_repaired),
        cmocka_unit_test(test_numbers_and_ids),
        cmocka_unit_test(test_text),
        cmocka_unit_test(test_bindings_and_found),
        cmocka_unit_test(test_encode_asserts_the_limits),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
