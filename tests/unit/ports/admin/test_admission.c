/* The room for sidecars, for guests, and for users without rights. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/err.h"
#include "fixture.h"

/* Only a guest without an open call makes room for the next one. */
static void test_connections_are_bounded(void **state)
{
    enum { ALL = SIDECARS_MAX + ADMIN_OVERFLOW_MAX, IDLE = ALL - 7 };
    struct fixture *f = *state;
    struct client clients[ALL];
    char why[ADMIN_REFUSAL_SIZE];

    for (uint32_t i = 0; i < ALL; i++) {
        clients[i] = client_open(f);
        client_ask(f, &clients[i], 1, "status");
        fixture_wait_asked(f, i + 1);
    }
    struct client late = client_open(f);
    client_expect(f, &late, 0, -RD_ETOO_LARGE, why, sizeof why);
    assert_non_null(strstr(why, "256"));
    client_expect_end(f, &late);
    client_close(&late);
    fixture_answer(f, IDLE, 0, NULL, "{}", 2);
    client_expect(f, &clients[IDLE], 1, 0, NULL, 0);
    f->answer_at_once = true;
    late = client_open(f);
    client_ask(f, &late, 1, "status");
    client_expect(f, &late, 1, 0, NULL, 0);
    client_expect(f, &clients[IDLE], 0, -RD_ETOO_LARGE, NULL, 0);
    fixture_wait_number(f, &f->admin->conns_count, ALL);
    client_close(&late);
    for (uint32_t i = 0; i < ALL; i++) {
        client_close(&clients[i]);
    }
    fixture_wait_number(f, &f->admin->conns_count, 0);
}

/* One user without rights leaves room for the next, and all of them leave room for the operator. */
static void test_users_without_rights_share_connections(void **state)
{
    enum { OWN = SIDECARS_MAX / 2 + ADMIN_OVERFLOW_PER_UID };
    struct fixture *f = *state;
    struct client clients[OWN];
    char why[ADMIN_REFUSAL_SIZE];

    for (uint32_t i = 0; i < OWN; i++) {
        clients[i] = client_open_stranger(f, 65534);
        fixture_wait_number(f, &f->admin->conns_count, i + 1);
    }
    struct client late = client_open_stranger(f, 65534);
    client_expect(f, &late, 0, -RD_ETOO_LARGE, why, sizeof why);
    assert_non_null(strstr(why, "64"));
    client_close(&late);
    client_ask(f, &clients[OWN - 1], 1, "watch");
    client_expect(f, &clients[OWN - 1], 0, -RD_ETOO_LARGE, why, sizeof why);
    assert_non_null(strstr(why, "of this user, because 64 are connected"));
    if (geteuid() == 0) {
        late = client_open_stranger(f, 12345);
        client_ask(f, &late, 1, "watch");
        fixture_wait_asked(f, 1);
        client_close(&late);
    }
    for (uint32_t i = 0; i < OWN; i++) {
        client_close(&clients[i]);
    }
}

static void test_unread_replies_of_users_without_rights_are_bounded(void **state)
{
    enum { SIZE = 4 << 20, CLIENTS = ADMIN_ASK_UNREAD_MAX / SIZE + 1 };
    struct fixture *f = *state;
    struct client clients[CLIENTS];
    void *json = mem_zalloc(SIZE);

    for (uint32_t i = 0; i < CLIENTS; i++) {
        clients[i] = client_open_stranger(f, 65534);
        client_ask(f, &clients[i], 1, "status");
        fixture_wait_asked(f, i + 1);
        fixture_answer(f, i, 0, NULL, json, SIZE);
        fixture_turn(f);
    }
    assert_in_range(f->admin->conns_count, 1, CLIENTS - 1);
    for (uint32_t i = 0; i < CLIENTS; i++) {
        client_close(&clients[i]);
    }
    fixture_wait_number(f, &f->admin->conns_count, 0);
    assert_int_equal(f->admin->unread_reply_bytes, 0);
    mem_free(json);
}

#define SOCKET_TEST(t) cmocka_unit_test_setup_teardown(t, fixture_setup, fixture_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        SOCKET_TEST(test_connections_are_bounded),
        SOCKET_TEST(test_users_without_rights_share_connections),
        SOCKET_TEST(test_unread_replies_of_users_without_rights_are_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
