#include "../core/call/desk.h"
#include "raftd/server/shared_read.h"

struct waiter {
    bool is_answered, has_doubt;
    uint64_t read; /* the last one that had succeeded then */
};

static struct shared_read shared_read;

static void note(void *server, void *client, const char *doubt)
{
    struct waiter *w = client;

    (void)server;
    assert_false(w->is_answered);
    *w = (struct waiter){
        .is_answered = true, .has_doubt = doubt != NULL, .read = shared_read.last_succeeded_seq};
}

static void take(void)
{
    shared_read_start(&shared_read);
}

static void turn(void)
{
    shared_read_answer(&shared_read);
}

static void open_follower(void **state)
{
    desk_open(state, 3, 2);
    shared_read_init(&shared_read, desk.socket, NULL);
    desk.take = take;
    desk.turn = turn;
    desk_run(1);
}

static void test_clients_share_only_a_read_that_begins_after_them(void **state)
{
    struct waiter early = {0}, late[3 * SHARED_READ_ANSWERS_MAX] = {0};
    const size_t count = sizeof late / sizeof *late;

    open_follower(state);
    shared_read_add_waiter(&shared_read, note, &early);
    take();
    for (size_t i = 0; i < count; i++) {
        shared_read_add_waiter(&shared_read, note, &late[i]);
    }
    desk_until(late[0].is_answered);
    assert_false(late[count - 1].is_answered);
    desk_until(late[count - 1].is_answered);
    assert_true(early.is_answered && !early.has_doubt && !late[count - 1].has_doubt);
    assert_int_equal(late[0].read, 2);
    assert_int_equal(shared_read.last_begun_seq, 2);
    assert_int_equal(shared_read_due(&shared_read), UINT64_MAX);
}

static void test_a_client_waits_only_for_its_patience(void **state)
{
    struct waiter w = {0};

    open_follower(state);
    desk.take = NULL; /* no read ends */
    shared_read_add_waiter(&shared_read, note, &w);
    desk_run(SHARED_READ_TIMEOUT_MS - 2);
    assert_false(w.is_answered);
    desk_run(3);
    assert_true(w.has_doubt);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        desk_test(test_clients_share_only_a_read_that_begins_after_them),
        desk_test(test_a_client_waits_only_for_its_patience),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
