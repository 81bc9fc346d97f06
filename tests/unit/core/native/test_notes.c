/* What a holder says about itself, and what others see of that. */
#include "../call/desk.h"
#include "core/node/locks/lock_queue.h"
#include "core/node/peers/known.h"
#include "core/state/internal_keys.h"
#include "core/state/status_record.h"

#define SAYS(id, ...)                                                                              \
    ((struct admin_request){.lease = (id), .yields_when_asked = true, __VA_ARGS__})
#define NOTHING ((struct admin_request){0})

static struct client c;

static const struct state *state_now(void)
{
    return state_at(desk.rig, desk.id);
}

static struct status_record note_of(uint64_t lease)
{
    return status_record_find(state_now(), cursor_over("a", 1), lease);
}

static const char *ask(enum native_op op, struct admin_request request)
{
    desk_native(&c, desk.port, op, "a", NULL, request, 0);
    return desk_answer(&c);
}

/* The note and the marks are written after the answer. */
static void hold(struct admin_request request)
{
    struct client renewal;

    desk_native(&renewal, desk.socket, NATIVE_HOLD, "a", NULL, request, 0);
    (void)desk_answer(&renewal);
    desk_run(100);
}

/* Lease 1 holds the lock, and lease 2 waits. */
static void open_line(void **state)
{
    desk_open(state, 3, 2);
    for (uint64_t lease = 1; lease <= 2; lease++) {
        struct lock_queue_entry contest;

        lock_queue_init(&contest, "a", 1, lease);
        contest.member = desk.id;
        contest.yields_when_asked = true;
        (void)succeeds(desk.rig,
                       transact(desk.rig, desk.id, lock_queue_enter_txn(&contest, NULL, 0, 3600)));
    }
}

static void a_holder_is_starting_whenever_it_does_not_run(void **state)
{
    open_line(state);
    for (int round = 0; round < 2; round++) {
        hold(SAYS(1, .status_record_flags = CANDIDATE_STARTS, .work_is_running = true));
        assert_null(strstr(ask(NATIVE_HOLDER, NOTHING), "starting"));
        hold(SAYS(1, .status_record_flags = CANDIDATE_STARTS));
        assert_has(ask(NATIVE_HOLDER, NOTHING), "\"starting\":true");

        const uint64_t revision = state_revision(state_now());
        hold(SAYS(1, .status_record_flags = CANDIDATE_STARTS));
        assert_int_equal(state_revision(state_now()), revision);
    }
}

static void no_other_contestant_becomes_starting(void **state)
{
    const struct admin_request requests[] = {
        SAYS(2, .status_record_flags = CANDIDATE_STARTS),
        SAYS(1, .status_record_flags = CANDIDATE_SERVICE),
        SAYS(1, .status_record_flags = CANDIDATE_STARTS | CANDIDATE_STOPPING),
        SAYS(1, .status_record_flags = CANDIDATE_STARTS | CANDIDATE_STUCK)};

    open_line(state);
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        hold(requests[i]);
        assert_false(candidate_flags_find(state_now(), requests[i].lease).is_starting);
    }
}

static void a_holder_that_stops_by_itself_is_not_asked(void **state)
{
    const struct admin_request stops = SAYS(1, .status_record_flags = CANDIDATE_STOPPING);
    struct client observer;

    open_line(state);
    desk_native(&observer, desk.socket, NATIVE_WATCH_HOLDER, "a", NULL, NOTHING, 0);
    desk_until(observer.messages == 1);
    hold(stops);
    assert_int_equal(observer.messages, 2);
    assert_has(ask(NATIVE_HOLDER, NOTHING), "\"stopping\":true");
    assert_null(strstr(ask(NATIVE_HOLD, stops), "stopping"));
    assert_false(candidate_flags_find(state_now(), 1).is_asked_to_yield);

    /* The holder is on this member, but will not stay. */
    assert_has(ask(NATIVE_MOVE, SAYS(2, .member_id = desk.id)),
               "\"to\":{\"name\":\"a\",\"value\":\"\",\"lease\":\"2\"");
    assert_has(ask(NATIVE_HOLD, stops), "\"stopping\":true");
}

static void assert_units(const char *sent, const char *kept)
{
    hold(SAYS(1, .status_record_flags = CANDIDATE_DRAINABLE,
              .unit_names = blob_copy(sent, strlen(sent))));
    assert_int_equal(note_of(1).unit_names.left, strlen(kept));
    assert_true(!kept[0] || memcmp(note_of(1).unit_names.data, kept, strlen(kept)) == 0);
}

static void a_note_keeps_whole_and_printable_units(void **state)
{
    char fits[STATUS_RECORD_UNITS_MAX + 1] = "a.mount ", more[STATUS_RECORD_UNITS_MAX + 3];

    open_line(state);
    assert_units("a.mount b\033.service", "a.mount b?.service");
    memset(fits + strlen(fits), 'x', STATUS_RECORD_UNITS_MAX - strlen(fits));
    assert_units(fits, fits);
    memcpy(more, fits, STATUS_RECORD_UNITS_MAX);
    memcpy(more + STATUS_RECORD_UNITS_MAX, " y", 3);
    assert_units(more, fits);
    more[STATUS_RECORD_UNITS_MAX] = 'x';
    assert_units(more, "a.mount");
    more[strlen("a.mount")] = 'x';
    assert_units(more, "");
}

/* Otherwise an upgrade would write each note again. */
static void a_note_without_units_keeps_its_stored_bytes(void **state)
{
    static const char bytes[] = "\2\0\0\0\3\0\0\0\4\0\0\0\0\0\0\0\1\0a\1w";
    const struct status_record note = {.lease = 1,
                                       .flags = CANDIDATE_SERVICE,
                                       .member = 3,
                                       .setup_hash = 4,
                                       .lock_name = cursor_over("a", 1),
                                       .why_not_working = cursor_over("w", 1)};
    struct buf memory = BUF_INIT;
    struct state_txn txn;

    open_line(state);
    state_txn_init(&txn);
    status_record_put(state_now(), &note, &memory, &txn);
    assert_int_equal(txn.ops[0].value_size, sizeof bytes - 1);
    assert_memory_equal(txn.ops[0].value, bytes, sizeof bytes - 1);
    buf_done(&memory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        desk_test(a_holder_is_starting_whenever_it_does_not_run),
        desk_test(no_other_contestant_becomes_starting),
        desk_test(a_holder_that_stops_by_itself_is_not_asked),
        desk_test(a_note_keeps_whole_and_printable_units),
        desk_test(a_note_without_units_keeps_its_stored_bytes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
