/* Opens the new rows, frees the keys of the old state, and reads the rows into a new state.
 *
 * The old rows are gone, so there is no way back. Until the end, the old state remains the node's
 * state, without the keys of the clients (state_free_some()). */
#include <inttypes.h>
#include <stdio.h>

#include "core/node/internal.h"
#include "core/state/stream.h"

enum { SHED_KEYS = 16384 }; /* keys freed in one turn, which takes a few milliseconds */

bool node_keys_are_loaded(const struct node *n)
{
    return !state_is_being_freed(n->state);
}

void snapshot_load_begin(struct node *n, const struct state_position *position)
{
    n->snapshot_load.position = position;
    n->snapshot_load.next_step_at = n->now;
}

/* Frees a large state gradually. If another is still being freed, this one is freed at once: turns
 * free keys faster than snapshot pieces bring them, so it is still small. */
void snapshot_load_discard_state(struct node *n, struct state *state)
{
    if (n->snapshot_load.state_being_freed || !state || state_free_some(state, SHED_KEYS)) {
        state_free(state);
    } else {
        n->snapshot_load.state_being_freed = state;
    }
}

static void close_reader(struct node *n)
{
    if (n->snapshot_load.reader) {
        n->snapshots_out.source.close(n->snapshots_out.source.arg, n->snapshot_load.reader);
        n->snapshot_load.reader = NULL;
    }
}

static void schedule_source_retry(struct node *n)
{
    n->snapshot_load.next_step_at = n->now + n->config.raft.heartbeat_ms;
}

/* Stops the process because the stored snapshot cannot be read back. The next start reads the same
 * rows, and says what to do if they are still damaged. */
static void stop_node_on_load_error(struct node *n)
{
    char why[NODE_FATAL_SIZE];

    (void)snprintf(why, sizeof why,
                   "the snapshot as of entry %" PRIu64 " was written to disk, but cannot be read "
                   "back: check the disk, and start raftd again",
                   n->snapshot_load.position->log_point.index);
    output_fatal_error(n, -RD_ECORRUPT, why);
    snapshot_load_close(n);
}

static void open_reader(struct node *n)
{
    struct snapshot_load *l = &n->snapshot_load;
    struct state_position found = {0};

    l->reader =
        n->snapshots_out.source.open(n->snapshots_out.source.arg, n->config.raft.id, &found);
    raft_point_done(&found.log_point); /* the digest shows whether these are the right rows */
    if (l->reader) {
        l->state = state_new();
    } else {
        schedule_source_retry(n);
    }
}

static int load_row(void *state, const void *key, size_t key_size, const void *value,
                    size_t value_size)
{
    return state_load_row(state, key, key_size, value, value_size);
}

static void read_piece(struct node *n)
{
    struct snapshot_load *l = &n->snapshot_load;
    const struct state_position *position = l->position;
    struct buf *piece = &n->scratch;

    piece->size = 0;
    const int more = n->snapshots_out.source.read(n->snapshots_out.source.arg, l->reader,
                                                  n->config.snapshot_piece_bytes, piece);
    if (more == -RD_ENOT_READY) { /* the source has closed these rows: begin again */
        close_reader(n);
        snapshot_load_discard_state(n, l->state);
        l->state = NULL;
        schedule_source_retry(n);
    } else if (more < 0 ||
               (piece->size > 0 && stream_each_row(piece->data, piece->size, load_row, l->state)) ||
               (more == 0 &&
                state_finish_load(l->state, position->log_point.index, position->log_point.term,
                                  position->revision, position->digest))) {
        stop_node_on_load_error(n);
    } else if (more == 0) {
        close_reader(n);
        l->is_complete = true;
    } else if (piece->size == 0) {
        l->next_step_at = UINT64_MAX;
    }
}

void snapshot_load_turn(struct node *n)
{
    struct snapshot_load *l = &n->snapshot_load;

    if (l->state_being_freed) {
        struct state *unneeded = l->state_being_freed;

        l->state_being_freed = NULL;
        snapshot_load_discard_state(n, unneeded);
    }
    if (!l->position || l->state_being_freed || !n->snapshots_out.source.open ||
        (!l->reader && n->now < l->next_step_at)) {
        return;
    }
    l->next_step_at = n->now;
    if (!l->reader) {
        open_reader(n);
    } else if (state_free_some(n->state, SHED_KEYS)) {
        read_piece(n);
    }
}

struct state *snapshot_load_take_state(struct node *n)
{
    struct state *state = n->snapshot_load.is_complete ? n->snapshot_load.state : NULL;

    if (state) {
        n->snapshot_load =
            (struct snapshot_load){.state_being_freed = n->snapshot_load.state_being_freed};
    }
    return state;
}

mono_ms snapshot_load_deadline(const struct node *n)
{
    return n->snapshot_load.state_being_freed ? n->now
           : n->snapshot_load.position && n->snapshots_out.source.open
               ? n->snapshot_load.next_step_at
               : UINT64_MAX;
}

void snapshot_load_close(struct node *n)
{
    close_reader(n);
    n->snapshot_load.position = NULL;
}

void snapshot_load_free(struct node *n)
{
    state_free(n->snapshot_load.state);
    state_free(n->snapshot_load.state_being_freed);
}
