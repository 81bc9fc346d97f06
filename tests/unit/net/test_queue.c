#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "base/minmax.h"
#include "fixture.h"

/* What the socket gets. Takes `size` bytes at a time until the queue is empty. */
static uint64_t drain(struct queue *q, size_t step, struct buf *out)
{
    struct iovec iov[QUEUE_IOV_MAX];
    uint64_t frames = 0;
    int count;

    while ((count = queue_fill_iov(q, SIZE_MAX, iov)) > 0) {
        size_t left = step;
        for (int i = 0; i < count && left; i++) {
            size_t take = min_u64(iov[i].iov_len, left);
            buf_put(out, iov[i].iov_base, take);
            left -= take;
        }
        frames += queue_remove_written(q, step - left);
    }
    return frames;
}

/* The sequence numbers of the frames in `bytes`. */
static uint32_t sequence(const struct buf *bytes, uint64_t *seqs, uint32_t max)
{
    uint32_t count = 0;
    struct frame frame;
    struct peer_msg msg;

    for (size_t at = 0; at < bytes->size; at += frame.total_size) {
        assert_int_equal(
            frame_parse(bytes->data + at, bytes->size - at, FRAME_PEER_MAX, &frame, NULL), 1);
        assert_int_equal(peer_decode(&frame, &msg), 0);
        assert_true(count < max);
        seqs[count++] = msg.raft.seq;
        peer_msg_done(&msg);
    }
    return count;
}

static void put_bulk(struct queue *q, uint64_t seq, uint32_t size, uint64_t max, bool expected)
{
    struct peer_msg msg = append(1, 2, seq, 1, size);

    assert_int_equal(queue_put(q, &msg, max), expected);
    peer_msg_done(&msg);
}

static void put_urgent(struct queue *q, uint64_t seq)
{
    struct peer_msg msg = heartbeat(1, 2, seq);

    assert_true(queue_put(q, &msg, UINT32_MAX));
}

static void lanes(void **state)
{
    struct peer_msg msg = heartbeat(1, 2, 1);

    (void)state;
    assert_int_equal(queue_choose_lane(&msg), QUEUE_URGENT);
    msg.raft.keep_order = true;
    assert_int_equal(queue_choose_lane(&msg), QUEUE_BULK);
    msg.raft.keep_order = false;
    msg.raft.entries_count = 1;
    assert_int_equal(queue_choose_lane(&msg), QUEUE_BULK);
    msg.type = PEER_FORWARD;
    assert_int_equal(queue_choose_lane(&msg), QUEUE_BULK);
    msg.type = PEER_FORWARD_REPLY;
    assert_int_equal(queue_choose_lane(&msg), QUEUE_BULK);
    msg.type = PEER_HELLO;
    assert_int_equal(queue_choose_lane(&msg), QUEUE_URGENT);
    msg.type = PEER_REFUSAL;
    assert_int_equal(queue_choose_lane(&msg), QUEUE_URGENT);
    msg.type = PEER_PROGRESS_ASK;
    assert_int_equal(queue_choose_lane(&msg), QUEUE_URGENT);
    msg.type = PEER_PROGRESS;
    assert_int_equal(queue_choose_lane(&msg), QUEUE_URGENT);
    msg.type = PEER_CHANGE;
    assert_int_equal(queue_choose_lane(&msg), QUEUE_URGENT);
    msg.type = PEER_CHANGE_REPLY;
    assert_int_equal(queue_choose_lane(&msg), QUEUE_URGENT);
    msg.type = PEER_LEASES;
    assert_int_equal(queue_choose_lane(&msg), QUEUE_URGENT);
}

static void empty_has_nothing_to_write(void **state)
{
    struct queue q;
    struct iovec iov[QUEUE_IOV_MAX];

    (void)state;
    queue_init(&q);
    assert_int_equal(queue_fill_iov(&q, SIZE_MAX, iov), 0);
    assert_int_equal(queue_remove_written(&q, 0), 0);
    queue_done(&q);
}

static void urgent_goes_first(void **state)
{
    struct queue q;
    struct buf out = BUF_INIT;
    uint64_t seqs[8];

    (void)state;
    queue_init(&q);
    put_bulk(&q, 1, 100, UINT32_MAX, true);
    put_bulk(&q, 2, 100, UINT32_MAX, true);
    put_urgent(&q, 3);
    put_urgent(&q, 4);
    assert_int_equal(drain(&q, SIZE_MAX, &out), 4);
    assert_int_equal(sequence(&out, seqs, 8), 4);
    assert_memory_equal(seqs, ((uint64_t[]){3, 4, 1, 2}), 4 * sizeof *seqs);
    assert_int_equal(queue_bytes(&q), 0);
    buf_done(&out);
    queue_done(&q);
}

static void a_partly_written_frame_is_finished_first(void **state)
{
    struct queue q;
    struct buf out = BUF_INIT;
    struct iovec iov[QUEUE_IOV_MAX];
    uint64_t seqs[8];

    (void)state;
    queue_init(&q);
    put_bulk(&q, 1, 1000, UINT32_MAX, true);
    put_bulk(&q, 2, 1000, UINT32_MAX, true);
    assert_int_equal(queue_fill_iov(&q, SIZE_MAX, iov), 1);
    buf_put(&out, iov[0].iov_base, 10);
    assert_int_equal(queue_remove_written(&q, 10), 0);
    put_urgent(&q, 3);
    assert_int_equal(queue_fill_iov(&q, SIZE_MAX, iov), 3);
    assert_int_equal(drain(&q, SIZE_MAX, &out), 3);
    assert_int_equal(sequence(&out, seqs, 8), 3);
    assert_memory_equal(seqs, ((uint64_t[]){1, 3, 2}), 3 * sizeof *seqs);
    buf_done(&out);
    queue_done(&q);
}

/* The kinds of the frames in `bytes`: 'p' for a part, 'm' for a message. */
static void kinds_of(const struct buf *bytes, char *kinds)
{
    struct frame frame;
    struct peer_msg msg;

    for (size_t at = 0; at < bytes->size; at += frame.total_size) {
        assert_int_equal(
            frame_parse(bytes->data + at, bytes->size - at, FRAME_PEER_MAX, &frame, NULL), 1);
        int code = peer_decode(&frame, &msg);
        assert_in_range(code, 0, PEER_IS_PART);
        assert_true(code == 0 || frame.payload_size <= QUEUE_PART_SIZE);
        *kinds++ = code ? 'p' : 'm';
        if (code == 0) {
            peer_msg_done(&msg);
        }
    }
    *kinds = 0;
}

/* An urgent frame waits for one part, not for a megabyte. */
static void a_long_frame_leaves_in_parts(void **state)
{
    struct queue q;
    struct buf out = BUF_INIT;
    struct iovec iov[QUEUE_IOV_MAX];
    char kinds[16];

    (void)state;
    queue_init(&q);
    put_bulk(&q, 1, 4 * QUEUE_PART_SIZE, UINT32_MAX, true);
    put_bulk(&q, 2, 1000, UINT32_MAX, true);
    put_bulk(&q, 3, 4 * QUEUE_PART_SIZE, 5 * QUEUE_PART_SIZE, false); /* all parts or none */
    assert_true(queue_fill_iov(&q, SIZE_MAX, iov) > 0);
    buf_put(&out, iov[0].iov_base, 10);
    assert_int_equal(queue_remove_written(&q, 10), 0);
    put_urgent(&q, 4);
    assert_int_equal(drain(&q, SIZE_MAX, &out), 7);
    kinds_of(&out, kinds);
    assert_string_equal(kinds, "pmppppm");
    buf_done(&out);
    queue_done(&q);
}

static size_t size_of(const struct iovec *iov, int count)
{
    size_t size = 0;

    for (int i = 0; i < count; i++) {
        size += iov[i].iov_len;
    }
    return size;
}

static void the_bulk_has_its_limit(void **state)
{
    struct queue q;
    struct iovec iov[QUEUE_IOV_MAX];

    (void)state;
    queue_init(&q);
    put_bulk(&q, 1, 200000, UINT32_MAX, true);
    assert_int_equal(queue_fill_iov(&q, 0, iov), 0);
    assert_int_equal(size_of(iov, queue_fill_iov(&q, 50000, iov)), 50000);
    put_urgent(&q, 2);
    size_t urgent = size_of(iov, queue_fill_iov(&q, 0, iov));
    assert_in_range(urgent, 1, 200);
    assert_int_equal(size_of(iov, queue_fill_iov(&q, 50000, iov)), urgent + 50000);
    assert_int_equal(queue_remove_written(&q, urgent + 10), 1);
    /* After a frame that is partly written: some of that is sent, whatever the limit. */
    put_urgent(&q, 3);
    assert_in_range(size_of(iov, queue_fill_iov(&q, 0, iov)), QUEUE_PART_SIZE, 2 * QUEUE_PART_SIZE);
    queue_done(&q);
}

/* However the socket divides the stream, the frames are complete and each lane is in order. */
static void any_cut_keeps_the_frames(void **state)
{
    (void)state;
    for (size_t step = 1; step < 400; step = step * 3 / 2 + 1) {
        struct queue q;
        struct buf out = BUF_INIT;
        struct iovec iov[QUEUE_IOV_MAX];
        uint64_t seqs[64];
        uint64_t last[2] = {0, 0};

        queue_init(&q);
        uint64_t frames = 0;
        for (uint64_t seq = 1; seq <= 40; seq++) {
            if (seq % 3) {
                put_bulk(&q, seq, 50, UINT32_MAX, true);
            } else {
                put_urgent(&q, seq);
            }
            assert_true(queue_fill_iov(&q, SIZE_MAX, iov) > 0);
            size_t n = min_u64(iov[0].iov_len, step);
            buf_put(&out, iov[0].iov_base, n);
            frames += queue_remove_written(&q, n);
        }
        frames += drain(&q, step, &out);
        assert_int_equal(frames, 40);
        assert_int_equal(sequence(&out, seqs, 64), 40);
        for (int i = 0; i < 40; i++) {
            uint64_t *before = &last[seqs[i] % 3 == 0];
            assert_true(seqs[i] > *before);
            *before = seqs[i];
        }
        buf_done(&out);
        queue_done(&q);
    }
}

static void many_blocks_leave_in_several_writes(void **state)
{
    struct queue q;
    struct buf out = BUF_INIT;
    struct iovec iov[QUEUE_IOV_MAX];
    static uint64_t seqs[700];

    (void)state;
    queue_init(&q);
    for (uint64_t seq = 1; seq <= 600; seq++) {
        put_bulk(&q, seq, QUEUE_PART_SIZE, UINT32_MAX, true);
    }
    assert_int_equal(queue_fill_iov(&q, SIZE_MAX, iov), QUEUE_IOV_MAX);
    assert_int_equal(drain(&q, SIZE_MAX, &out), 600);
    assert_int_equal(sequence(&out, seqs, 700), 600);
    buf_done(&out);
    queue_done(&q);
}

static void limit(void **state)
{
    struct queue q;

    (void)state;
    queue_init(&q);
    /* An empty queue takes any frame, or it would never leave. */
    put_bulk(&q, 1, 100000, 1000, true);
    put_bulk(&q, 2, 10, 1000, false);
    put_urgent(&q, 3); /* fits the reserve of the urgent lane */
    size_t before = queue_bytes(&q);
    put_bulk(&q, 4, 1000, before + 500, false); /* the size is only known after encoding */
    assert_int_equal(queue_bytes(&q), before);
    put_bulk(&q, 5, 100, before + 500, true);
    assert_true(queue_bytes(&q) > before);
    queue_done(&q);
}

static void urgent_reserve_ends(void **state)
{
    struct queue q;
    struct peer_msg msg = heartbeat(1, 2, 1);
    struct buf frame = BUF_INIT;
    uint32_t put = 0;

    (void)state;
    queue_init(&q);
    put_bulk(&q, 1, 1000, 1000, true);
    while (queue_put(&q, &msg, 1000)) {
        put++;
        assert_true(put < QUEUE_URGENT_RESERVE);
    }
    assert_true(queue_bytes(&q) <= 1000 + QUEUE_URGENT_RESERVE);
    assert_true(queue_bytes(&q) > QUEUE_URGENT_RESERVE / 2);
    peer_encode(&msg, &frame);
    assert_false(queue_put_frame(&q, &frame, 1000));
    assert_true(queue_put_frame(&q, &frame, 100000));
    buf_done(&frame);
    queue_done(&q);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lanes),
        cmocka_unit_test(empty_has_nothing_to_write),
        cmocka_unit_test(urgent_goes_first),
        cmocka_unit_test(a_partly_written_frame_is_finished_first),
        cmocka_unit_test(a_long_frame_leaves_in_parts),
        cmocka_unit_test(the_bulk_has_its_limit),
        cmocka_unit_test(any_cut_keeps_the_frames),
        cmocka_unit_test(many_blocks_leave_in_several_writes),
        cmocka_unit_test(limit),
        cmocka_unit_test(urgent_reserve_ends),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
