/* The snapshot that this node receives.
 *
 * Pieces after a missing one are held. The rows are collected in memory and checked as a whole.
 * The state thread writes them in one transaction, and only then the log starts again after the
 * snapshot. Until then this node's own data is unchanged, so an incomplete snapshot can be
 * dropped at any time (traps 39 to 42). */
#include "base/minmax.h"
#include "core/node/internal.h"
#include "core/state/saved.h"
#include "core/state/stream.h"

static bool is_from(const struct snapshot_receive *in, const struct raft_msg *m)
{
    return in->phase != NODE_INCOMING_NONE && in->last.from == m->from && in->last.term == m->term;
}

static bool is_of(const struct snapshot_receive *in, const struct raft_msg *m)
{
    return is_from(in, m) && in->last.index == m->index && in->last.log_term == m->log_term;
}

static void snapshot_receive_drop(struct node *n)
{
    struct snapshot_receive *in = &n->incoming;

    rd_assert(in->phase != NODE_INCOMING_WRITING);
    for (uint32_t i = 0; i < in->held_count; i++) {
        blob_unref(in->held[i].data);
    }
    state_free(in->state);
    state_rows_done(&in->rows);
    buf_done(&in->history);
    raft_point_done(&in->mark.at);
    *in = (struct snapshot_receive){0};
}

static int take_row(void *arg, const void *key, size_t key_size, const void *value,
                    size_t value_size)
{
    struct snapshot_receive *in = arg;

    if (key_size == 1 && *(const uint8_t *)key == STREAM_HISTORY) {
        buf_put(&in->history, value, value_size);
        return in->history.size <= STREAM_HISTORY_MAX ? 0 : -RD_ECORRUPT;
    }
    int code = state_load_row(in->state, key, key_size, value, value_size);
    if (code == 0) {
        state_rows_put(&in->rows, key, key_size, value, value_size);
    }
    return code;
}

/* Check it before it is stored: a damaged membership would stop the node at each start. */
static bool is_membership(const struct stream_head *head)
{
    struct raft_membership *m = mem_zalloc(sizeof *m);
    int code =
        membership_decode(head->membership, head->membership_size, head->membership_index, m);

    mem_free(m);
    return code == 0;
}

static int take_head(struct snapshot_receive *in, const struct blob *data)
{
    const struct raft_msg *m = &in->last;
    struct stream_head head;
    int code = stream_get_head(data->data, data->size, &head);

    if (code || head.index != m->index || head.term != m->log_term || head.chain != m->chain ||
        !is_membership(&head)) {
        return -RD_ECORRUPT;
    }
    in->state = state_new();
    in->mark = (struct node_mark){
        .at = {.index = head.index,
               .term = head.term,
               .chain = head.chain,
               .membership_index = head.membership_index,
               .membership =
                   head.membership_size ? blob_copy(head.membership, head.membership_size) : NULL},
        .revision = head.revision,
        .digest = head.digest,
        .installed = true};
    return 0;
}

/* The snapshot is sound without it. */
static void take_history(struct snapshot_receive *in)
{
    saved_take(in->state, in->history.data, in->history.size, true);
    buf_done(&in->history);
}

static int take_piece(struct snapshot_receive *in, const struct node_piece *p)
{
    const struct blob *data = p->data;
    int code = p->offset == 0 ? take_head(in, data)
               : p->done      ? stream_check_tail(data->data, data->size, in->received)
                              : stream_each_row(data->data, data->size, take_row, in);

    in->received += data->size;
    if (code == 0 && p->done) {
        code = state_load_done(in->state, in->mark.at.index, in->mark.at.term, in->mark.revision,
                               in->mark.digest);
        in->phase = NODE_INCOMING_WHOLE;
    }
    if (code == 0 && p->done) {
        take_history(in);
    }
    return code;
}

/* A piece before this one is missing. If there is no space, the leader sends it again. */
static void hold_piece(struct snapshot_receive *in, const struct node_piece *p)
{
    for (uint32_t i = 0; i < in->held_count; i++) {
        if (in->held[i].offset == p->offset) {
            return;
        }
    }
    if (in->held_count < NODE_PIECES_MAX) {
        in->held[in->held_count] = *p;
        (void)blob_ref(in->held[in->held_count++].data);
    }
}

/* The next piece, if it is held; takes its reference. */
static bool held_next(struct snapshot_receive *in, struct node_piece *out)
{
    for (uint32_t i = 0; i < in->held_count; i++) {
        if (in->held[i].offset == in->received) {
            *out = in->held[i];
            in->held[i] = in->held[--in->held_count];
            return true;
        }
    }
    return false;
}

static int take_all(struct snapshot_receive *in, const struct node_piece *first)
{
    struct node_piece next;
    int code = take_piece(in, first);

    while (code == 0 && in->phase == NODE_INCOMING_RECEIVING && held_next(in, &next)) {
        code = take_piece(in, &next);
        blob_unref(next.data);
    }
    return code;
}

static uint64_t held_to(const struct snapshot_receive *in)
{
    uint64_t end = 0;

    for (uint32_t i = 0; i < in->held_count; i++) {
        uint64_t to = in->held[i].offset + in->held[i].data->size;
        end = max_u64(to, end);
    }
    return end;
}

static void answer(struct node *n, const struct raft_msg *m, bool reject)
{
    const struct snapshot_receive *in = &n->incoming;

    core_step(n, &(struct raft_event){.type = RAFT_EV_PIECE_TAKEN,
                                      .snapshot = {.message = m,
                                                   .offset = in->received,
                                                   .held = held_to(in),
                                                   .reject = reject}});
}

/* Keeps the message without its data, for the answer when the snapshot is installed. */
static void remember(struct snapshot_receive *in, const struct raft_msg *m)
{
    in->last = *m;
    in->last.data = NULL;
    in->last.entries = NULL;
    in->last.entries_count = 0;
}

/* Two attempts for one snapshot have the same rows, but their histories may end at different
 * places. */
static bool is_of_another_attempt(const struct snapshot_receive *in, const struct node_piece *p)
{
    return in->phase == NODE_INCOMING_RECEIVING && p->offset < in->received &&
           (p->done || p->offset + p->data->size > in->received);
}

void snapshot_receive_take(struct node *n, const struct raft_msg *m)
{
    const struct node_piece piece = {.offset = m->offset, .done = m->done, .data = m->data};
    struct snapshot_receive *in = &n->incoming;
    int code = 0;

    if (is_of(in, m) && is_of_another_attempt(in, &piece)) {
        snapshot_receive_drop(n);
    }
    if (!is_of(in, m)) {
        /* its sender has given it up */
        bool is_older = is_from(in, m) && m->index < in->last.index;
        if (is_older || in->phase == NODE_INCOMING_WRITING) {
            return; /* its sender will ask again */
        }
        snapshot_receive_drop(n);
        in->phase = NODE_INCOMING_RECEIVING;
    }
    remember(in, m);
    if (in->phase == NODE_INCOMING_RECEIVING && m->offset == in->received) {
        code = take_all(in, &piece);
    } else if (in->phase == NODE_INCOMING_RECEIVING && m->offset > in->received) {
        hold_piece(in, &piece);
    }
    answer(n, m, code != 0);
    if (code) {
        snapshot_receive_drop(n);
    }
}

bool snapshot_receive_is_whole(const struct node *n)
{
    return n->incoming.phase == NODE_INCOMING_WHOLE;
}

bool snapshot_receive_is_written(const struct node *n)
{
    return n->incoming.phase == NODE_INCOMING_WRITING;
}

/* Drop it if the log has reached its index meanwhile, or if there is a new term. */
void snapshot_receive_turn(struct node *n)
{
    struct snapshot_receive *in = &n->incoming;

    if (in->phase != NODE_INCOMING_RECEIVING && in->phase != NODE_INCOMING_WHOLE) {
        return;
    }
    const struct raft_view view = view_of(n);
    if (view.term != in->last.term || view.commit >= in->last.index) {
        snapshot_receive_drop(n);
    }
}

void snapshot_receive_checkpoint(struct node *n, struct node_checkpoint *checkpoint)
{
    struct snapshot_receive *in = &n->incoming;

    rd_assert(in->phase == NODE_INCOMING_WHOLE);
    in->phase = NODE_INCOMING_WRITING;
    state_rows_done(&checkpoint->rows);
    checkpoint->rows = in->rows;
    in->rows = (struct state_rows){0};
    checkpoint->anew = true;
    checkpoint->level = state_level(in->state);
    checkpoint->mark = in->mark; /* the reference stays here */
    (void)blob_ref(checkpoint->mark.at.membership);
}

/* The rows on disk are now those of the snapshot. */
void snapshot_receive_written(struct node *n)
{
    struct snapshot_receive *in = &n->incoming;

    state_succeed(in->state, n->state);
    n->state = in->state;
    in->state = NULL;
    stopwatches_clear(n); /* the snapshot does not show renewals */
    writes_installed(n, in->mark.at.index);
    trim_forget(n);
    in->phase = NODE_INCOMING_RECEIVING; /* so that snapshot_receive_drop() accepts it */
    core_step(n, &(struct raft_event){.type = RAFT_EV_INSTALLED,
                                      .snapshot = {.message = &in->last, .point = &in->mark.at}});
    snapshot_receive_drop(n);
    /* The removal of this node is part of the snapshot, and perhaps its last writes are, too. */
    if (node_is_removed(n)) {
        writes_removed(n, false);
        reads_removed(n);
    }
}

/* It did not fit. This node's own data is unchanged. */
void snapshot_receive_failed(struct node *n)
{
    n->incoming.phase = NODE_INCOMING_RECEIVING;
    answer(n, &n->incoming.last, true);
    snapshot_receive_drop(n);
}

void snapshot_receive_free(struct node *n)
{
    n->incoming.phase = NODE_INCOMING_NONE;
    snapshot_receive_drop(n);
}
