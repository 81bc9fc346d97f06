/* Raft messages. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "base/err.h"
#include "core/wire/field.h"
#include "peer.pb-c.h"
#include "samples.h"

static void round_trip(const struct raft_msg *raft, struct buf *b)
{
    assert_round_trip(&(struct peer_msg){.type = PEER_RAFT, .raft = *raft}, b);
}

static void test_every_type(void **arg)
{
    struct prng p = sample_prng();
    struct buf b = BUF_INIT;

    (void)arg;
    for (int round = 0; round < 400; round++) {
        for (int type = RAFT_MSG_PRE_VOTE; type < RAFT_MSG_TYPE_COUNT; type++) {
            struct raft_msg m;
            sample_raft(&p, (enum raft_msg_type)type, 0, &m);
            round_trip(&m, &b);
            raft_msg_done(&m);
        }
    }
    buf_done(&b);
}

static void test_appends_of_every_size(void **arg)
{
    static const uint32_t counts[] = {1, 2, 3, 63, 64, 65, 1024, PEER_ENTRIES_MAX};
    struct prng p = sample_prng();
    struct buf b = BUF_INIT;

    (void)arg;
    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++) {
        struct raft_msg m;
        sample_raft(&p, RAFT_MSG_APPEND, counts[i], &m);
        round_trip(&m, &b);
        raft_msg_done(&m);
    }
    buf_done(&b);
}

static void entries_set(struct raft_msg *m, uint32_t count, raft_term first, size_t size)
{
    m->entries = mem_zalloc(count * sizeof *m->entries);
    m->entries_count = count;
    for (uint32_t i = 0; i < count; i++) {
        m->entries[i] = (struct raft_entry){.index = m->index + 1 + i,
                                            .term = first + i,
                                            .type = i % 2 ? RAFT_ENTRY_COMMAND : RAFT_ENTRY_NOOP};
        if (size > 0) {
            m->entries[i].data = blob_new(size);
            memset(m->entries[i].data->data, (int)i, size);
        }
    }
}

/* The largest envelope: 4,096 entries, each a run of its own, and the highest numbers. */
static void test_largest_envelope(void **arg)
{
    const uint64_t top = INT64_MAX;
    struct buf b = BUF_INIT;
    struct raft_msg m = {
        .type = RAFT_MSG_APPEND,
        .from = UINT32_MAX,
        .to = UINT32_MAX,
        .term = top,
        .seq = top,
        .stamp = top,
        .session = top,
        .index = top - PEER_ENTRIES_MAX,
        .log_term = top - PEER_ENTRIES_MAX,
        .chain = UINT64_MAX,
        .commit = top,
        .hint = top,
        .reject = true,
        .transfer = true,
    };

    (void)arg;
    memset(&m.cluster, 0xff, sizeof m.cluster);
    entries_set(&m, PEER_ENTRIES_MAX, top - PEER_ENTRIES_MAX + 1, 1900);
    round_trip(&m, &b);
    struct frame f = sample_frame(&b, 0);
    assert_true(f.header_size > 50000);
    assert_int_equal(f.payload_size, PEER_ENTRIES_MAX * 1900);
    raft_msg_done(&m);
    buf_done(&b);
}

static void test_largest_payloads(void **arg)
{
    struct buf b = BUF_INIT;
    struct raft_msg m = {.type = RAFT_MSG_APPEND, .from = 1, .to = 2, .term = 100};

    (void)arg;
    entries_set(&m, 5, 1, RAFT_PAYLOAD_MAX);
    round_trip(&m, &b);
    assert_true(b.size <= FRAME_PEER_MAX);
    raft_msg_done(&m);
    buf_done(&b);
}

static void test_golden_append(void **arg)
{
    struct buf b = BUF_INIT;
    struct raft_entry entries[3] = {
        {.index = 41, .term = 6, .type = RAFT_ENTRY_COMMAND, .data = blob_copy("ab", 2)},
        {.index = 42, .term = 7, .type = RAFT_ENTRY_NOOP},
        {.index = 43, .term = 7, .type = RAFT_ENTRY_COMMAND, .data = blob_copy("c", 1)},
    };
    struct peer_msg m = {.type = PEER_RAFT,
                         .raft = {.type = RAFT_MSG_APPEND,
                                  .from = 1,
                                  .to = 2,
                                  .term = 7,
                                  .seq = 300,
                                  .stamp = 1000,
                                  .session = 2,
                                  .index = 40,
                                  .log_term = 6,
                                  .chain = 0x0123456789abcdef,
                                  .commit = 39,
                                  .entries = entries,
                                  .entries_count = 3}};

    (void)arg;
    memset(&m.raft.cluster, 0xcc, sizeof m.raft.cluster);
    peer_encode(&m, &b);
    (void)sample_unsummed(&b);
    assert_bytes(&b, "52000000 01 00 4b00"
                     "1249"
                     "0805 1210 cccccccccccccccccccccccccccccccc 1801 2002"
                     "2807 30ac02 38e807 4002 4828 5006 59 efcdab8967452301 6027"
                     "820103 020001 8a0103 060707 920103 030103 9a0103 010101"
                     "6162 63");
    blob_unref(entries[0].data);
    blob_unref(entries[2].data);
    buf_done(&b);
}

static void test_golden_append_reply(void **arg)
{
    struct buf b = BUF_INIT;
    struct peer_msg m = {.type = PEER_RAFT,
                         .raft = {.type = RAFT_MSG_APPEND_REPLY,
                                  .from = 2,
                                  .to = 1,
                                  .term = 7,
                                  .seq = 300,
                                  .stamp = 1000,
                                  .session = 1,
                                  .index = 40,
                                  .log_term = 5,
                                  .hint = 33,
                                  .reject = true,
                                  .transfer = true}};

    (void)arg;
    peer_encode(&m, &b);
    (void)sample_unsummed(&b);
    assert_bytes(&b, "20000000 01 00 1c00"
                     "121a 0806 1802 2001 2807 30ac02 38e807 4001 4828 5005 6821 7001 7801");
    buf_done(&b);
}

static void test_golden_timeout_now(void **arg)
{
    struct peer_msg m = {.type = PEER_RAFT,
                         .raft = {.type = RAFT_MSG_TIMEOUT_NOW,
                                  .from = 1,
                                  .to = 2,
                                  .term = 7,
                                  .seq = 300,
                                  .index = 40,
                                  .log_term = 7,
                                  .hold_ms = 800}};

    (void)arg;
    assert_golden(&m, "19000000 01 00 1500"
                      "1213 0809 1801 2002 2807 30ac02 4828 5007 a001a006");
    m.raft = (struct raft_msg){.type = RAFT_MSG_TIMEOUT_NOW_REPLY,
                               .from = 2,
                               .to = 1,
                               .term = 7,
                               .seq = 300,
                               .index = 39,
                               .log_term = 7,
                               .hint = RAFT_DECLINE_SHORT_LOG,
                               .reject = true};
    assert_golden(&m, "19000000 01 00 1500"
                      "1213 080a 1802 2001 2807 30ac02 4827 5007 6802 7001");
}

static void test_golden_claims_left(void **arg)
{
    struct peer_msg m = {.type = PEER_RAFT,
                         .raft = {.type = RAFT_MSG_CLAIMS_LEFT,
                                  .from = 1,
                                  .to = 2,
                                  .term = 7,
                                  .seq = 300,
                                  .hold_ms = 20}};

    (void)arg;
    assert_golden(&m, "14000000 01 00 1000"
                      "120e 080d 1801 2002 2807 30ac02 a00114");
}

/* A newer raftd may refuse for an unknown reason. */
static void test_unknown_decline_is_a_number(void **arg)
{
    struct raft_msg m = {.type = RAFT_MSG_TIMEOUT_NOW_REPLY,
                         .from = 2,
                         .to = 1,
                         .term = 7,
                         .hint = RAFT_DECLINE_COUNT + 1000,
                         .reject = true};
    struct buf b = BUF_INIT;

    (void)arg;
    round_trip(&m, &b);
    buf_done(&b);
}

/* ---- Fields: a valid append of five entries with one thing changed ---- */

enum { CASE_ENTRIES = 5 };
#define OVER (1ULL << 63)
#define TYPE(name) RAFTD__PEER__RAFT_TYPE__##name

static Raftd__Peer__Raft raft;
static uint32_t sizes[PEER_ENTRIES_MAX + 1];
static uint64_t terms[CASE_ENTRIES];
static Raftd__Peer__EntryType types[CASE_ENTRIES];
static uint32_t counts[CASE_ENTRIES];
static size_t payload_size;

static void set_runs(size_t count)
{
    raft.n_run_terms = raft.n_run_types = raft.n_run_counts = count;
}

static void fill(void)
{
    raftd__peer__raft__init(&raft);
    raft.type = TYPE(APPEND);
    raft.from = 1;
    raft.to = 2;
    raft.term = 10;
    raft.index = 40;
    raft.log_term = 5;
    memset(sizes, 0, sizeof sizes);
    for (size_t i = 0; i < CASE_ENTRIES; i++) {
        sizes[i] = 10;
        terms[i] = 5 + i;
        types[i] = RAFTD__PEER__ENTRY_TYPE__COMMAND;
        counts[i] = 1;
    }
    raft.entry_sizes = sizes;
    raft.run_terms = terms;
    raft.run_types = types;
    raft.run_counts = counts;
    raft.n_entry_sizes = CASE_ENTRIES;
    set_runs(CASE_ENTRIES);
    payload_size = CASE_ENTRIES * 10;
}

static int decode(void)
{
    Raftd__Peer__Envelope e;

    raftd__peer__envelope__init(&e);
    e.body_case = RAFTD__PEER__ENVELOPE__BODY_RAFT;
    e.raft = &raft;
    return sample_decode_body(&e.base, payload_size);
}

static void no_entries(void)
{
    raft.n_entry_sizes = 0;
    payload_size = 0;
    set_runs(0);
}

/* Entries after the fifth are empty and belong to the last run. */
static void set_entries(uint32_t count)
{
    raft.n_entry_sizes = count;
    counts[CASE_ENTRIES - 1] = count - CASE_ENTRIES + 1;
}

/* Each entry is within its limit, all together are one byte too long. */
static void too_many_bytes(void)
{
    for (size_t i = 0; i < CASE_ENTRIES; i++) {
        sizes[i] = RAFT_PAYLOAD_MAX;
    }
    sizes[CASE_ENTRIES] = PEER_PAYLOAD_MAX - CASE_ENTRIES * RAFT_PAYLOAD_MAX + 1;
    set_entries(CASE_ENTRIES + 1);
    payload_size = PEER_PAYLOAD_MAX + 1;
}

static void hold(Raftd__Peer__RaftType type, uint32_t hold_ms)
{
    no_entries();
    raft.type = type;
    raft.hold_ms = hold_ms;
}

static void piece(Raftd__Peer__RaftType type, uint64_t offset, size_t size)
{
    no_entries();
    raft.type = type;
    raft.offset = offset;
    raft.done = true;
    payload_size = size;
}

static void test_fields_of_every_message(void **arg)
{
    (void)arg;
    ACCEPTS("unchanged", (void)0);
    REFUSES("type 0", raft.type = TYPE(RAFT_UNSPECIFIED));
    REFUSES("type 14", raft.type = (Raftd__Peer__RaftType)RAFT_MSG_TYPE_COUNT);
    REFUSES("type -1", raft.type = (Raftd__Peer__RaftType)-1);
    REFUSES("a vote with entries", raft.type = TYPE(VOTE));
    REFUSES("from 0", raft.from = 0);
    REFUSES("to 0", raft.to = 0);
    REFUSES("cluster of 5 bytes", raft.cluster = field_wrap_bytes("short", 5));
    REFUSES("term 2^63", raft.term = OVER);
    REFUSES("seq 2^63", raft.seq = OVER);
    REFUSES("stamp 2^63", raft.stamp = OVER);
    REFUSES("session 2^63", raft.session = OVER);
    REFUSES("index 2^63", raft.index = OVER);
    REFUSES("log term 2^63", raft.log_term = OVER);
    REFUSES("commit 2^63", raft.commit = OVER);
    REFUSES("hint 2^63", raft.hint = OVER);
}

static void test_hold(void **arg)
{
    (void)arg;
    REFUSES("an append with hold_ms", raft.hold_ms = 1);
    ACCEPTS("TimeoutNow, an hour", hold(TYPE(TIMEOUT_NOW), PEER_HOLD_MS_MAX));
    REFUSES("TimeoutNow, above an hour", hold(TYPE(TIMEOUT_NOW), PEER_HOLD_MS_MAX + 1));
    REFUSES("TimeoutNow, 2^32 - 1 ms", hold(TYPE(TIMEOUT_NOW), UINT32_MAX));
    ACCEPTS("TimeoutNow's reply", hold(TYPE(TIMEOUT_NOW_REPLY), 0));
    REFUSES("TimeoutNow's reply with hold_ms", hold(TYPE(TIMEOUT_NOW_REPLY), PEER_HOLD_MS_MAX));
    REFUSES("TimeoutNow with entries", raft.type = TYPE(TIMEOUT_NOW));
    ACCEPTS("a vote with hold_ms", hold(TYPE(VOTE_REPLY), PEER_HOLD_MS_MAX));
    REFUSES("a pre-vote with hold_ms", hold(TYPE(PRE_VOTE_REPLY), 1));
    ACCEPTS("claims for another hour", hold(TYPE(CLAIMS_LEFT), PEER_HOLD_MS_MAX));
    ACCEPTS("no claims any more", hold(TYPE(CLAIMS_LEFT), 0));
    REFUSES("claims for more than an hour", hold(TYPE(CLAIMS_LEFT), PEER_HOLD_MS_MAX + 1));
    REFUSES("claims with entries", raft.type = TYPE(CLAIMS_LEFT));
    REFUSES("claims with a payload", hold(TYPE(CLAIMS_LEFT), PEER_HOLD_MS_MAX); payload_size = 1);
}

static void test_pieces_of_snapshots(void **arg)
{
    (void)arg;
    REFUSES("an append with an offset", raft.offset = 1);
    REFUSES("an append that is done", raft.done = true);
    ACCEPTS("a piece of a snapshot, the largest",
            piece(TYPE(SNAPSHOT), INT64_MAX, PEER_PAYLOAD_MAX));
    REFUSES("a piece at 2^63", piece(TYPE(SNAPSHOT), OVER, PEER_PAYLOAD_MAX));
    REFUSES("an empty piece", piece(TYPE(SNAPSHOT), INT64_MAX, 0));
    REFUSES("a piece above the limit", piece(TYPE(SNAPSHOT), INT64_MAX, PEER_PAYLOAD_MAX + 1));
    REFUSES("a piece with entries", raft.type = TYPE(SNAPSHOT));
    ACCEPTS("a piece's reply", piece(TYPE(SNAPSHOT_REPLY), INT64_MAX, 0));
    REFUSES("a piece's reply with a payload", piece(TYPE(SNAPSHOT_REPLY), INT64_MAX, 1));
    REFUSES("a piece's reply at 2^63", piece(TYPE(SNAPSHOT_REPLY), OVER, 0));
}

static void test_entries(void **arg)
{
    (void)arg;
    ACCEPTS("any chain", raft.chain = UINT64_MAX);
    ACCEPTS("last index 2^63 - 1", raft.index = INT64_MAX - CASE_ENTRIES);
    REFUSES("last index 2^63", raft.index = INT64_MAX - CASE_ENTRIES + 1);
    REFUSES("payload too short", payload_size--);
    REFUSES("payload too long", payload_size++);
    ACCEPTS("entry at its limit", sizes[1] = RAFT_PAYLOAD_MAX;
            payload_size = 10 * (CASE_ENTRIES - 1) + RAFT_PAYLOAD_MAX);
    REFUSES("entry above its limit", sizes[1] = RAFT_PAYLOAD_MAX + 1;
            payload_size = 10 * (CASE_ENTRIES - 1) + RAFT_PAYLOAD_MAX + 1);
    REFUSES("sizes that wrap", sizes[0] = UINT32_MAX; sizes[1] = 21);
    REFUSES("all payloads above the limit", too_many_bytes());
    REFUSES("runs without entries", raft.n_entry_sizes = 0; payload_size = 0);
    REFUSES("entries without runs", set_runs(0));
    ACCEPTS("heartbeat", no_entries());
    ACCEPTS("4096 entries", set_entries(PEER_ENTRIES_MAX));
    REFUSES("4097 entries", set_entries(PEER_ENTRIES_MAX + 1));
    REFUSES("a term missing", raft.n_run_terms--);
    REFUSES("a type missing", raft.n_run_types--);
    REFUSES("a count missing", raft.n_run_counts--);
    REFUSES("an empty run", counts[1] = 0; counts[2] = 2);
    REFUSES("runs longer than entries", counts[1] = 2);
    REFUSES("runs shorter than entries", set_runs(4));
    REFUSES("run counts that wrap", counts[0] = UINT32_MAX; counts[1] = 3);
    ACCEPTS("one run", set_runs(1); counts[0] = 5);
    REFUSES("entry type 0", types[2] = RAFTD__PEER__ENTRY_TYPE__ENTRY_UNSPECIFIED);
    REFUSES("entry type 4", types[2] = (Raftd__Peer__EntryType)4);
    REFUSES("entry term below prev", terms[0] = 4);
    REFUSES("entry term 0", raft.log_term = 0; terms[0] = 0);
    REFUSES("entry term falls", terms[3] = 5);
    REFUSES("entry term above the leader's", terms[4] = 11);
    ACCEPTS("entry term equals the leader's", terms[4] = 10);
}

/* Other messages must not have a payload either. */
static void test_payload_without_entries(void **arg)
{
    struct prng p = sample_prng();
    struct buf b = BUF_INIT, longer = BUF_INIT;
    struct raft_msg m;
    struct peer_msg out;

    (void)arg;
    for (int type = RAFT_MSG_PRE_VOTE; type < RAFT_MSG_TYPE_COUNT; type++) {
        sample_raft(&p, (enum raft_msg_type)type, 0, &m);
        round_trip(&m, &b);
        struct frame f = sample_unsummed(&b);
        if (type != RAFT_MSG_SNAPSHOT) { /* its payload may have any size */
            struct frame g = sample_wrap(&longer, f.header, f.header_size, "x", 1);
            assert_int_equal(peer_decode(&g, &out), -RD_EPROTOCOL);
        }
        raft_msg_done(&m);
    }
    buf_done(&b);
    buf_done(&longer);
}

/* proto3 allows repeated numbers to be unpacked, too. */
static void test_unpacked_numbers(void **arg)
{
    struct buf b = BUF_INIT, envelope = BUF_INIT;
    struct peer_msg out;

    (void)arg;
    sample_hex("1219 0805 1801 2002 2807 8001 01 8001 01 8801 07 9001 03 9801 02", &envelope);
    envelope.data[1] = (uint8_t)(envelope.size - 2);
    struct frame f = sample_wrap(&b, envelope.data, envelope.size, "ab", 2);
    assert_int_equal(peer_decode(&f, &out), 0);
    assert_int_equal(out.raft.entries_count, 2);
    assert_int_equal(out.raft.entries[1].index, 2);
    assert_int_equal(out.raft.entries[1].term, 7);
    assert_memory_equal(out.raft.entries[1].data->data, "b", 1);
    peer_msg_done(&out);
    buf_done(&b);
    buf_done(&envelope);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_type),
        cmocka_unit_test(test_appends_of_every_size),
        cmocka_unit_test(test_largest_envelope),
        cmocka_unit_test(test_largest_payloads),
        cmocka_unit_test(test_golden_append),
        cmocka_unit_test(test_golden_append_reply),
        cmocka_unit_test(test_golden_timeout_now),
        cmocka_unit_test(test_golden_claims_left),
        cmocka_unit_test(test_unknown_decline_is_a_number),
        cmocka_unit_test(test_fields_of_every_message),
        cmocka_unit_test(test_hold),
        cmocka_unit_test(test_pieces_of_snapshots),
        cmocka_unit_test(test_entries),
        cmocka_unit_test(test_payload_without_entries),
        cmocka_unit_test(test_unpacked_numbers),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
