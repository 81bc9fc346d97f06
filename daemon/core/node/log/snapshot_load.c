/* Opens the new rows, frees the keys of the old state, and reads the rows into a new state.
 *
 * The old rows are gone, so there is no way back. Until the end, the old state remains the node's
 * state, without the keys of the clients (state_free_some()). */
#include <inttypes.h>
#include <stdio.h>

#include "core/node/internal.h"
#include "core/state/stream.h"

enum { SHED_KEYS = 16384 }; /* keys freed in one turn, which takes a few milliseconds */

bool node_has_keys(const struct node *n)
{
    return !state_is_being_freed(n->state);
}

void snapshot_load_begin(struct node *n, const struct state_position *position)
{
    n->load.position = position;
    n->load.due = n->now;
}

/* Frees a large state gradually. If another is still being freed, this one is freed at once: turns
 * free keys faster than snapshot pieces bring them, so it is still small. */
void snapshot_load_discard(struct node *n, struct state *state)
{
    if (n->load.unneeded || !state || state_free_some(state, SHED_KEYS)) {
        state_free(state);
    } else {
        n->load.unneeded = state;
    }
}

static void close_reader(struct node *n)
{
    if (n->load.reader) {
        n->snapshots_out.source.close(n->snapshots_out.source.arg, n->load.reader);
        n->load.reader = NULL;
    }
}

static void wait_for_source(struct node *n)
{
    n->load.due = n->now + n->config.raft.heartbeat_ms;
}

/* Stops the process because the stored snapshot cannot be read back. The next start reads the same
 * rows, and says what to do if they are still damaged. */
static void fail_load(struct node *n)
{
    char why[NODE_FATAL_SIZE];

    (void)snprintf(why, sizeof why,
                   "the snapshot as of entry %" PRIu64 " was written to disk, but cannot be read "
                   "back: check the disk, and start raftd again",
                   n->load.position->at.index);
    output_fail(n, -RD_ECORRUPT, why);
    snapshot_load_close(n);
}

static void open_reader(struct node *n)
{
    struct snapshot_load *l = &n->load;
    struct state_position found = {0};

    l->reader =
        n->snapshots_out.source.open(n->snapshots_out.source.arg, n->config.raft.id, &found);
    raft_point_done(&found.at); /* the digest shows whether these are the right rows */
    if (l->reader) {
        l->state = state_new();
    } else {
        wait_for_source(n);
    }
}

static int load_row(void *state, const void *key, size_t key_size, const void *value,
                    size_t value_size)
{
    return state_load_row(state, key, key_size, value, value_size);
}

static void read_piece(struct node *n)
{
    struct snapshot_load *l = &n->load;
    const struct state_position *position = l->position;
    struct buf *piece = &n->scratch;

    piece->size = 0;
    const int more = n->snapshots_out.source.read(n->snapshots_out.source.arg, l->reader,
                                                  n->config.piece_bytes_max, piece);
    if (more == -RD_ENOT_READY) { /* the source has closed these rows: begin again */
        close_reader(n);
        snapshot_load_discard(n, l->state);
        l->state = NULL;
        wait_for_source(n);
    } else if (more < 0 ||
               (piece->size > 0 && stream_each_row(piece->data, piece->size, load_row, l->state)) ||
               (more == 0 && state_load_done(l->state, position->at.index, position->at.term,
                                             position->revision, position->digest))) {
        fail_load(n);
    } else if (more == 0) {
        close_reader(n);
        l->is_complete = true;
    } else if (piece->size == 0) {
        l->due = UINT64_MAX;
    }
}

void snapshot_load_turn(struct node *n)
{
    struct snapshot_load *l = &n->load;

    if (l->unneeded) {
        struct state *unneeded = l->unneeded;

        l->unneeded = NULL;
        snapshot_load_discard(n, unneeded);
    }
    if (!l->position || l->unneeded || !n->snapshots_out.source.open ||
        (!l->reader && n->now < l->due)) {
        return;
    }
    l->due = n->now;
    if (!l->reader) {
        open_reader(n);
    } else if (state_free_some(n->state, SHED_KEYS)) {
        read_piece(n);
    }
}

struct state *snapshot_load_take(struct node *n)
{
    struct state *state = n->load.is_complete ? n->load.state : NULL;

    if (state) {
        n->load = (struct snapshot_load){.unneeded = n->load.unneeded};
    }
    return state;
}

mono_ms snapshot_load_deadline(const struct node *n)
{
    return n->load.unneeded                                   ? n->now
           : n->load.position && n->snapshots_out.source.open ? n->load.due
                                                              : UINT64_MAX;
}

void snapshot_load_close(struct node *n)
{
    close_reader(n);
    n->load.position = NULL;
}

void snapshot_load_free(struct node *n)
{
    state_free(n->load.state);
    state_free(n->load.unneeded);
}
