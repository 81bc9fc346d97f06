/* The rows of applications, in a question for the leader's report and in that report. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/wire/peer_internal.h"
#include "samples.h"

static void test_round_trip(void **arg)
{
    struct prng p = sample_prng();
    struct buf b = BUF_INIT;
    struct peer_msg msg;

    (void)arg;
    for (int i = 0; i < 100; i++) {
        sample_peer(&p, i % 2 ? PEER_PROGRESS : PEER_PROGRESS_ASK, &msg);
        assert_round_trip(&msg, &b);
        peer_msg_done(&msg);
    }
    buf_done(&b);
}

/* ---- Limits ---- */

enum { KIND_EXEC = 1, KIND_SIDECAR = 3, KIND_NAMED = 4 };

/* The number of cells that are kept of a row with so many equal ones. */
static uint32_t kept(size_t count, uint32_t kind, uint32_t number, char letter, size_t name_size)
{
    Raftd__Peer__Cell cell = RAFTD__PEER__CELL__INIT, *cells[INSTANCE_LIST_MAX + 1];
    Raftd__Peer__Row m = RAFTD__PEER__ROW__INIT;
    uint8_t name[APPLICATION_NAME_SIZE];

    memset(name, letter, sizeof name);
    cell.kind = kind;
    cell.number = number;
    cell.name = (ProtobufCBinaryData){name_size, name};
    cell.cause = HANDOVER_REASONS;
    for (m.cells = cells; m.n_cells < count; m.n_cells++) {
        cells[m.n_cells] = &cell;
    }
    struct blob *row = peer_instances_decode(&m);
    const uint32_t found = instance_list_count(row);
    assert_non_null(row);
    assert_true(!found || instance_list_entry(row, 0)->status.end_cause == HANDOVER_REASON_STOPPED);
    blob_unref(row);
    return found;
}

static void test_cells_beyond_the_limits_are_left_out(void **arg)
{
    (void)arg;
    assert_int_equal(kept(INSTANCE_LIST_MAX + 1, KIND_SIDECAR, 0, 0, 0), INSTANCE_LIST_MAX);
    assert_int_equal(kept(1, KIND_SIDECAR, 1, 0, 0), 0);
    assert_int_equal(kept(1, KIND_SIDECAR, 0, 'a', 1), 0);
    assert_int_equal(kept(1, KIND_EXEC, 0, 0, 0), 0);
    assert_int_equal(kept(1, KIND_NAMED, 0, 'a', APPLICATION_NAME_SIZE - 1), 1);
    assert_int_equal(kept(1, KIND_NAMED, 0, 'a', APPLICATION_NAME_SIZE), 0);
    assert_int_equal(kept(1, KIND_NAMED, 0, 'a', 0), 0);
    assert_int_equal(kept(1, KIND_NAMED, 1, 'a', 1), 0);
    assert_int_equal(kept(1, KIND_NAMED, 0, '\n', 1), 0);
    assert_int_equal(kept(1, KIND_NAMED, 0, '\0', 1), 0);
    assert_int_equal(kept(1, KIND_NAMED + 1, 0, 0, 0), 0);
}

/* ---- The size of a frame ---- */

static struct blob *row_of(uint32_t count, size_t name_size)
{
    struct application_entry row[INSTANCE_LIST_MAX];

    for (uint32_t i = 0; i < count; i++) {
        row[i] = (struct application_entry){.status = {0, APPLICATION_NEVER, APPLICATION_NEVER,
                                                       .failed_ms_ago = APPLICATION_NEVER}};
        memset(row[i].key.name, 'a', name_size);
    }
    return blob_copy(row, count * sizeof *row);
}

static struct peer_msg report_with(struct blob *row)
{
    struct peer_progress *p = mem_zalloc(sizeof *p);

    p->seq = 1;
    p->members_count = RAFT_MEMBERS_MAX;
    for (uint32_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        p->members[i].id = i + 1;
        p->members[i].instance_list = blob_ref(row);
    }
    return (struct peer_msg){.type = PEER_PROGRESS, .progress = p};
}

static void enlarge(struct peer_progress *p, uint32_t at)
{
    p->members[at].id = UINT32_MAX - at;
    p->members[at].match = p->members[at].last_reply_ms_ago = p->members[at].silent_ms = INT64_MAX;
    p->members[at].links = (struct peer_missing_links){
        .is_reported = true, .membership_index = INT64_MAX, .count = PEER_LINKS_MAX};
    memset(p->members[at].links.ids, 0xff, sizeof p->members[at].links.ids);
    p->members[at].host = (struct peer_host){true, true, true, true, ~0U, ~0U, ~0U, ~0U};
    p->members[at].verdict = (struct peer_verdict){VOTER_BETTER, ~0U, ~0U};
}

static void test_rows_that_do_not_fit_leave_the_counts(void **arg)
{
    struct blob *row = row_of(APPLICATION_NAMES_MAX, APPLICATION_NAME_SIZE - 1);
    struct peer_msg msg = report_with(row), out;
    struct buf b = BUF_INIT;

    (void)arg;
    for (uint32_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        enlarge(msg.progress, i);
    }
    peer_encode(&msg, &b);
    const struct frame f = sample_frame(&b, 0);
    assert_int_equal(peer_decode(&f, &out), 0);
    assert_non_null(out.progress->members[RAFT_VOTERS_MAX - 1].instance_list);
    assert_null(out.progress->members[RAFT_MEMBERS_MAX - 1].instance_list);
    for (uint32_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        blob_unref(out.progress->members[i].instance_list
                       ? NULL
                       : blob_take(&msg.progress->members[i].instance_list));
    }
    assert_peer_equal(&msg, &out);
    peer_msg_done(&out);
    peer_msg_done(&msg);
    assert_int_equal(row->refs, 1);
    blob_unref(row);
    buf_done(&b);
}

static void test_facts_take_only_the_room_that_the_rows_leave(void **arg)
{
    struct blob *row = row_of(APPLICATION_NAMES_MAX, 8);
    struct application_entry *entries = (void *)row->data;
    struct peer_msg msg = report_with(row), out;
    struct buf b = BUF_INIT;

    (void)arg;
    for (uint32_t i = 0; i < APPLICATION_NAMES_MAX; i++) {
        entries[i].facts.cause.code = CAUSE_CHECK_EXIT;
        memset(entries[i].facts.cause.last_output_line, 'x', CAUSE_OUTPUT_SIZE - 1);
    }
    for (uint32_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        enlarge(msg.progress, i);
    }
    peer_encode(&msg, &b);
    const struct frame f = sample_frame(&b, 0);
    assert_int_equal(peer_decode(&f, &out), 0);
    assert_row_equal(out.progress->members[0].instance_list, row);
    const struct blob *last = out.progress->members[RAFT_MEMBERS_MAX - 1].instance_list;
    assert_int_equal(instance_list_count(last), APPLICATION_NAMES_MAX);
    assert_int_equal(instance_list_entry(last, 0)->facts.cause.code, CAUSE_NONE);
    peer_msg_done(&out);
    peer_msg_done(&msg);
    blob_unref(row);
    buf_done(&b);
}

static void test_the_longest_row_fits_a_question(void **arg)
{
    struct blob *row = row_of(INSTANCE_LIST_MAX, APPLICATION_NAME_SIZE - 1);
    struct peer_msg msg = {.type = PEER_PROGRESS_ASK,
                           .progress_ask = {.seq = 1, .instance_list = blob_ref(row)}};
    struct buf b = BUF_INIT;

    (void)arg;
    assert_round_trip(&msg, &b);
    peer_msg_done(&msg);
    assert_int_equal(row->refs, 1);
    blob_unref(row);
    buf_done(&b);
}

/* Short cells need the most memory for each byte, and arena.h limits that. */
static void test_many_short_cells_are_unpacked(void **arg)
{
    struct buf b = BUF_INIT;

    (void)arg;
    for (uint32_t count = 0; count <= INSTANCE_LIST_MAX; count++) {
        struct blob *row = row_of(count, 0);
        struct peer_msg msg = report_with(row);

        blob_unref(row);
        assert_round_trip(&msg, &b);
        peer_msg_done(&msg);
    }
    buf_done(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_round_trip),
        cmocka_unit_test(test_cells_beyond_the_limits_are_left_out),
        cmocka_unit_test(test_rows_that_do_not_fit_leave_the_counts),
        cmocka_unit_test(test_facts_take_only_the_room_that_the_rows_leave),
        cmocka_unit_test(test_the_longest_row_fits_a_question),
        cmocka_unit_test(test_many_short_cells_are_unpacked),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
