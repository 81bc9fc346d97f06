/* The snapshot that this node receives.
 *
 * Pieces after a missing one are held. The rows are staged on disk in parts, and checked as a
 * whole. One transaction then makes them the rows of the state, and only after that the log starts
 * again after the snapshot. Until that transaction this node's own data is unchanged, so an
 * incomplete snapshot can be dropped at any time (traps 39 to 42).
 *
 * Beside a small state, the new one is built in memory as the rows arrive. Beside a large one,
 * snapshot_load.c builds it from the disk, after that transaction. */
#include "base/minmax.h"
#include "core/node/internal.h"
#include "core/state/audit.h"
#include "core/state/saved_history.h"
#include "core/state/stream.h"

enum {
    ROW_COST = 96, /* overhead in bytes of a row on its way to disk */
    SUMMARY_BYTES = 1 << 20,
};

static bool is_same_sender(const struct snapshot_receive *in, const struct raft_msg *m)
{
    return in->phase != NODE_INCOMING_NONE && in->last_piece_msg.from == m->from &&
           in->last_piece_msg.term == m->term;
}

static bool is_same_snapshot(const struct snapshot_receive *in, const struct raft_msg *m)
{
    return is_same_sender(in, m) && in->last_piece_msg.index == m->index &&
           in->last_piece_msg.log_term == m->log_term;
}

static void snapshot_receive_drop(struct node *n)
{
    struct snapshot_receive *in = &n->snapshot_in;

    rd_assert(!snapshot_receive_is_installing(n));
    for (uint32_t i = 0; i < in->early_count; i++) {
        blob_unref(in->early_pieces[i].data);
    }
    saved_restore_free(in->history_restore);
    snapshot_load_discard_state(n, in->state);
    audit_free(in->row_checker);
    state_rows_done(&in->rows);
    buf_done(&in->history);
    raft_point_done(&in->position.log_point);
    *in = (struct snapshot_receive){0};
}

static int store_received_row(void *arg, const void *key, size_t key_size, const void *value,
                              size_t value_size)
{
    struct snapshot_receive *in = arg;

    if (key_size == 1 && *(const uint8_t *)key == STREAM_HISTORY) {
        buf_put(&in->history, value, value_size);
        return in->history.size <= STREAM_HISTORY_MAX ? 0 : -RD_ECORRUPT;
    }
    if (in->row_checker) {
        audit_count_row(in->row_checker, key, key_size, value, value_size, false);
    }
    const int code = !in->row_checker ? state_load_row(in->state, key, key_size, value, value_size)
                     : audit_has_invalid_row(in->row_checker) ? -RD_ECORRUPT
                                                              : 0;
    if (code == 0) {
        state_rows_put(&in->rows, key, key_size, value, value_size);
    }
    return code;
}

/* Returns true if the snapshot's membership can be decoded. This is checked before it is stored,
 * because a damaged membership would stop the node at each start. */
static bool has_valid_membership(const struct stream_head *head)
{
    struct raft_membership *m = mem_zalloc(sizeof *m);
    int code =
        membership_decode(head->membership, head->membership_size, head->membership_index, m);

    mem_free(m);
    return code == 0;
}

static bool has_large_state(const struct node *n)
{
    return n->config.snapshot_stage_bytes && n->snapshots_out.source.open &&
           state_bytes(n->state) > n->config.snapshot_stage_bytes;
}

static int process_header_piece(struct node *n, const struct blob *data)
{
    struct snapshot_receive *in = &n->snapshot_in;
    const struct raft_msg *m = &in->last_piece_msg;
    struct stream_head head;
    int code = stream_parse_head(data->data, data->size, &head);

    if (code || head.index != m->index || head.term != m->log_term || head.chain_hash != m->chain ||
        !has_valid_membership(&head)) {
        return -RD_ECORRUPT;
    }
    if (has_large_state(n)) {
        in->row_checker = audit_new();
    } else {
        in->state = state_new();
    }
    in->position = (struct state_position){
        .log_point = {.index = head.index,
                      .term = head.term,
                      .chain_hash = head.chain_hash,
                      .membership_index = head.membership_index,
                      .membership = head.membership_size
                                        ? blob_copy(head.membership, head.membership_size)
                                        : NULL},
        .revision = head.revision,
        .digest = head.digest,
        .is_from_snapshot = true};
    return 0;
}

/* Reads the next part of the sender's history. Each turn reads only a part, because the history may
 * have several 100,000 changes. */
static void continue_history_restore(struct node *n)
{
    struct snapshot_receive *in = &n->snapshot_in;
    const size_t bytes = n->config.snapshot_stage_bytes ? n->config.snapshot_piece_bytes : SIZE_MAX;

    if (in->history_restore && saved_restore_step(in->history_restore, bytes)) {
        saved_restore_free(in->history_restore);
        in->history_restore = NULL;
    }
}

/* Starts to read the sender's history into the new state. The snapshot is valid even if that
 * fails. */
static void begin_history_restore(struct node *n)
{
    struct snapshot_receive *in = &n->snapshot_in;

    in->history_restore = saved_restore_begin(in->state, in->history.data, in->history.size, true);
    continue_history_restore(n);
}

static int check_digest(struct snapshot_receive *in)
{
    const struct state_position *position = &in->position;

    if (in->row_checker) {
        return audit_matches_digest(in->row_checker, position->revision, position->digest)
                   ? 0
                   : -RD_ECORRUPT;
    }
    return state_finish_load(in->state, position->log_point.index, position->log_point.term,
                             position->revision, position->digest);
}

static int process_piece(struct node *n, const struct snapshot_piece *p)
{
    struct snapshot_receive *in = &n->snapshot_in;
    const struct blob *data = p->data;
    int code = p->offset == 0 ? process_header_piece(n, data)
               : p->is_last   ? stream_check_tail(data->data, data->size, in->received_bytes)
                              : stream_each_row(data->data, data->size, store_received_row, in);

    in->received_bytes += data->size;
    if (code == 0 && p->is_last) {
        code = check_digest(in);
        in->phase = NODE_INCOMING_WHOLE;
    }
    if (code == 0 && p->is_last && in->state) {
        begin_history_restore(n);
    }
    return code;
}

/* Keeps a piece that arrived before an earlier one. If there is no space for it, the leader sends
 * it again. */
static void buffer_early_piece(struct snapshot_receive *in, const struct snapshot_piece *p)
{
    for (uint32_t i = 0; i < in->early_count; i++) {
        if (in->early_pieces[i].offset == p->offset) {
            return;
        }
    }
    if (in->early_count < NODE_PIECES_MAX) {
        in->early_pieces[in->early_count] = *p;
        (void)blob_ref(in->early_pieces[in->early_count++].data);
    }
}

/* Moves the next piece, with its reference, from the held ones to `out`. Returns false if it is not
 * held. */
static bool pop_next_early_piece(struct snapshot_receive *in, struct snapshot_piece *out)
{
    for (uint32_t i = 0; i < in->early_count; i++) {
        if (in->early_pieces[i].offset == in->received_bytes) {
            *out = in->early_pieces[i];
            in->early_pieces[i] = in->early_pieces[--in->early_count];
            return true;
        }
    }
    return false;
}

static int process_consecutive_pieces(struct node *n, const struct snapshot_piece *first)
{
    struct snapshot_receive *in = &n->snapshot_in;
    struct snapshot_piece next;
    int code = process_piece(n, first);

    while (code == 0 && in->phase == NODE_INCOMING_RECEIVING && pop_next_early_piece(in, &next)) {
        code = process_piece(n, &next);
        blob_unref(next.data);
    }
    return code;
}

static uint64_t early_pieces_end(const struct snapshot_receive *in)
{
    uint64_t end = 0;

    for (uint32_t i = 0; i < in->early_count; i++) {
        uint64_t to = in->early_pieces[i].offset + in->early_pieces[i].data->size;
        end = max_u64(to, end);
    }
    return end;
}

static void answer_piece(struct node *n, const struct raft_msg *m, bool reject)
{
    struct snapshot_receive *in = &n->snapshot_in;

    in->answer_pending = false;
    core_step(n, &(struct raft_event){.type = RAFT_EV_PIECE_TAKEN,
                                      .snapshot = {.message = m,
                                                   .offset = in->received_bytes,
                                                   .buffered_end = early_pieces_end(in),
                                                   .reject = reject}});
}

/* Keeps the message without its data, for the answer when the snapshot is installed. */
static void remember_last_piece(struct snapshot_receive *in, const struct raft_msg *m)
{
    in->last_piece_msg = *m;
    in->last_piece_msg.data = NULL;
    in->last_piece_msg.entries = NULL;
    in->last_piece_msg.entries_count = 0;
}

/* Returns true if the piece belongs to another attempt to send the same snapshot. Two attempts have
 * the same rows, but their histories may end at different places. */
static bool is_of_another_attempt(const struct snapshot_receive *in, const struct snapshot_piece *p)
{
    return in->phase == NODE_INCOMING_RECEIVING && p->offset < in->received_bytes &&
           (p->is_last || p->offset + p->data->size > in->received_bytes);
}

void snapshot_receive_on_piece(struct node *n, const struct raft_msg *m)
{
    const struct snapshot_piece piece = {.offset = m->offset, .is_last = m->done, .data = m->data};
    struct snapshot_receive *in = &n->snapshot_in;
    int code = 0;

    if (is_same_snapshot(in, m) && is_of_another_attempt(in, &piece)) {
        snapshot_receive_drop(n);
    }
    if (!is_same_snapshot(in, m)) {
        /* the sender has given up that older snapshot */
        bool is_older = is_same_sender(in, m) && m->index < in->last_piece_msg.index;
        if (is_older || snapshot_receive_is_installing(n)) {
            return; /* the sender will ask again */
        }
        snapshot_receive_drop(n);
        in->phase = NODE_INCOMING_RECEIVING;
    }
    remember_last_piece(in, m);
    if (in->phase == NODE_INCOMING_RECEIVING && m->offset == in->received_bytes) {
        code = process_consecutive_pieces(n, &piece);
    } else if (in->phase == NODE_INCOMING_RECEIVING && m->offset > in->received_bytes) {
        buffer_early_piece(in, &piece);
    }
    /* Withhold the answer so that the sender stops at the end of its window. Any answer would move
     * that window, or make the sender repeat a piece. */
    if (code == 0 && snapshot_receive_should_stage(n)) {
        in->answer_pending = true;
        return;
    }
    answer_piece(n, m, code != 0);
    if (code) {
        snapshot_receive_drop(n);
    }
}

bool snapshot_receive_is_complete(const struct node *n)
{
    return n->snapshot_in.phase == NODE_INCOMING_WHOLE;
}

bool snapshot_receive_should_stage(const struct node *n)
{
    const struct snapshot_receive *in = &n->snapshot_in;

    return in->phase == NODE_INCOMING_RECEIVING && n->config.snapshot_stage_bytes &&
           in->rows.bytes.size + (uint64_t)in->rows.count * ROW_COST >=
               n->config.snapshot_stage_bytes;
}

bool snapshot_receive_is_installing(const struct node *n)
{
    return n->snapshot_in.phase == NODE_INCOMING_WRITING ||
           n->snapshot_in.phase == NODE_INCOMING_LOADING;
}

static bool can_send_delayed_answer(const struct node *n)
{
    return n->snapshot_in.answer_pending && !snapshot_receive_should_stage(n);
}

mono_ms snapshot_receive_deadline(const struct node *n)
{
    return can_send_delayed_answer(n) || n->snapshot_in.history_restore ? n->now : UINT64_MAX;
}

/* Sends a withheld answer once the disk has caught up. Drops the snapshot if the log has reached
 * its index meanwhile, or if there is a new term. */
void snapshot_receive_turn(struct node *n)
{
    struct snapshot_receive *in = &n->snapshot_in;

    continue_history_restore(n);
    if (in->phase != NODE_INCOMING_RECEIVING && in->phase != NODE_INCOMING_WHOLE) {
        return;
    }
    const struct raft_view view = core_view(n);
    if (view.term != in->last_piece_msg.term || view.commit >= in->last_piece_msg.index) {
        snapshot_receive_drop(n);
    } else if (can_send_delayed_answer(n)) {
        answer_piece(n, &in->last_piece_msg, false);
    }
}

void snapshot_receive_fill_checkpoint(struct node *n, struct node_checkpoint *checkpoint)
{
    struct snapshot_receive *in = &n->snapshot_in;

    checkpoint->rows = in->rows;
    in->rows = (struct state_rows){0};
    checkpoint->replaces_all = !in->has_staged_parts;
    if (in->phase == NODE_INCOMING_RECEIVING) {
        checkpoint->is_staged_part = in->has_staged_parts = true;
        return;
    }
    rd_assert(in->phase == NODE_INCOMING_WHOLE);
    in->phase = NODE_INCOMING_WRITING;
    checkpoint->activates_staged_rows = in->has_staged_parts;
    checkpoint->state_level =
        in->row_checker ? audit_state_level(in->row_checker) : state_level(in->state);
    if (in->state && !in->history_restore) {
        saved_encode_for_checkpoint(in->state, &checkpoint->history_summary);
    } else { /* the sender's history begins with its summary, and any prefix of it can be used */
        buf_put(&checkpoint->history_summary, in->history.data,
                min_u64(in->history.size, SUMMARY_BYTES));
    }
    checkpoint->position = in->position; /* the reference stays here */
    (void)blob_ref(checkpoint->position.log_point.membership);
}

void snapshot_receive_written(struct node *n)
{
    n->snapshot_in.phase = NODE_INCOMING_LOADING;
    if (!n->snapshot_in.state) {
        snapshot_load_begin(n, &n->snapshot_in.position);
    }
}

raft_index snapshot_receive_install(struct node *n)
{
    struct snapshot_receive *in = &n->snapshot_in;
    const raft_index index = in->position.log_point.index;

    if (in->phase == NODE_INCOMING_LOADING && !in->state &&
        (in->state = snapshot_load_take_state(n)) != NULL) {
        begin_history_restore(n);
    }
    if (in->phase != NODE_INCOMING_LOADING || !in->state || in->history_restore) {
        return 0;
    }
    state_replace(in->state, n->state);
    n->state = in->state;
    in->state = NULL;
    stopwatches_clear(n); /* the snapshot does not show renewals */
    writes_on_snapshot_installed(n, in->position.log_point.index);
    trim_reset_counts(n);
    in->phase = NODE_INCOMING_RECEIVING; /* so that snapshot_receive_drop() accepts it */
    core_step(n, &(struct raft_event){.type = RAFT_EV_INSTALLED,
                                      .snapshot = {.message = &in->last_piece_msg,
                                                   .point = &in->position.log_point}});
    snapshot_receive_drop(n);
    /* The removal of this node is part of the snapshot, and perhaps its last writes are, too. */
    if (node_is_removed(n)) {
        writes_on_node_removed(n, false);
        reads_on_node_removed(n);
    }
    return index;
}

/* Rejects the snapshot, which did not fit on the disk. This node's own data is unchanged. */
void snapshot_receive_write_failed(struct node *n)
{
    n->snapshot_in.phase = NODE_INCOMING_RECEIVING;
    answer_piece(n, &n->snapshot_in.last_piece_msg, true);
    snapshot_receive_drop(n);
}

void snapshot_receive_stop(struct node *n)
{
    snapshot_load_close(n);
    if (n->snapshot_in.phase == NODE_INCOMING_RECEIVING) {
        snapshot_receive_drop(n);
    }
}

void snapshot_receive_free(struct node *n)
{
    n->snapshot_in.phase = NODE_INCOMING_NONE;
    snapshot_receive_drop(n);
}
