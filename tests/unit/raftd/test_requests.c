/* What a request needs, and what it becomes for the node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/err.h"
#include "raftd/commands/requests.h"

/* ---- Checks ---- */

struct refused {
    const char *(*check)(const struct admin_request *request);
    struct admin_request request;
    const char *why; /* a part of it */
};

static const struct refused refused[] = {
    {request_check_add_server, {.address = "a:1"}, "member_id: the id of a node is required"},
    {request_check_add_server,
     {.member_id = 4},
     "address: the address that the other members dial"},
    {request_check_add_server,
     {.member_id = 4, .address = "10.0.0.4"},
     "HOST:PORT as in 10.0.0.4:7400"},
    {request_check_add_server, {.member_id = 4, .address = "10.0.0.4:0"}, "HOST:PORT"},
    {request_check_add_server, {.member_id = 4, .address = "10.0.0.4:65536"}, "HOST:PORT"},
    {request_check_add_server, {.member_id = 4, .address = "a b:1"}, "HOST:PORT"},
    {request_check_add_server,
     {.member_id = 4, .address = "0.0.0.0:7400"},
     "[::] are only for listening"},
    {request_check_add_server, {.member_id = 4, .address = "[::]:7400"}, "are only for listening"},
    {request_check_add_server,
     {.member_id = 4, .address = "[0:0::0]:7400"},
     "are only for listening"},
    {request_check_member, {.force = true}, "member_id"},
    {request_check_member, {.force = true}, "member_id"},
    {request_check_member, {.force = true}, "member_id"},
    {request_check_set_address, {.member_id = 5}, "address"},
    {request_check_set_address, {.address = "a:1"}, "member_id"},
    {request_check_replace,
     {.member_id = 5, .address = "a:1"},
     "replaces: the id of the member that"},
    {request_check_replace, {.replaced_member_id = 3, .address = "a:1"}, "member_id"},
    {request_check_replace, {.replaced_member_id = 3, .member_id = 5}, "address"},
    {request_check_replace,
     {.replaced_member_id = 3, .member_id = 5, .address = "[::]:1"},
     "only for listening"},
    {request_check_replace,
     {.replaced_member_id = 3, .member_id = 3, .address = "a:1"},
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

static void levels(void **state)
{
    struct admin_request good = {.text_argument = "debug"}, bad = {.text_argument = "loud"};

    (void)state;
    assert_null(request_check_log_level(&good));
    assert_non_null(strstr(request_check_log_level(&bad), "notice"));
}

/* ---- Changes ---- */

/* A change gets only what it uses. */
static void a_change_ignores_the_rest(void **state)
{
    const struct admin_request all = {.member_id = 5,
                                      .replaced_member_id = 3,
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
        request_to_peer_change(&all, PEER_CHANGE_PROMOTE, cases[i].uses, &got);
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
    assert_null(request_check_add_server(&r));
    request_to_peer_change(&r, PEER_CHANGE_ADD, REQUEST_ADDRESS, &change);
    assert_string_equal(change.address, r.address);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(wrong_requests),
        cmocka_unit_test(levels),
        cmocka_unit_test(a_change_ignores_the_rest),
        cmocka_unit_test(the_longest_address),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
