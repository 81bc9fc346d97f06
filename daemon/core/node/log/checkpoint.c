/* Keeps the changed rows of the state until the caller has stored them. */
#include "core/node/internal.h"

#include "base/minmax.h"
#include "core/state/saved_history.h"

/* ---- Restart ---- */

int node_restore_row(struct node *n, const void *key, size_t key_size, const void *value,
                     size_t value_size)
{
    return state_load_row(n->state, key, key_size, value, value_size);
}

int node_restore_applied(struct node *n, const struct state_position *position)
{
    int code = state_finish_load(n->state, position->log_point.index, position->log_point.term,
                                 position->revision, position->digest);

    code = code ? code
                : raft_restore_applied(n->raft, &position->log_point, position->is_from_snapshot);
    n->checkpoint.index = code ? 0 : position->log_point.index;
    return code;
}

void node_restore_empty_state(struct node *n)
{
    state_free(n->state);
    n->state = state_new();
    n->checkpoint.index = 0;
}

static struct saved_history_owner own_cluster_and_store(const struct node *n)
{
    const struct raft_view view = core_view(n);

    return (struct saved_history_owner){.cluster_id = view.cluster,
                                        .store_id = n->config.raft.store_id};
}

void node_restore_history_summary(struct node *n, const void *data, size_t size)
{
    saved_history_restore(n->state, data, size, true); /* it may have come with a snapshot */
}

const char *node_restore_history(struct node *n, const void *data, size_t size)
{
    const struct saved_history_owner owner = own_cluster_and_store(n);

    return saved_history_load(n->state, &owner, data, size);
}

void node_save_history(const struct node *n, size_t size_max, struct buf *out)
{
    const struct saved_history_owner owner = own_cluster_and_store(n);

    saved_history_encode(n->state, &owner, size_max, out);
}

/* ---- Checkpointing ---- */

enum { ROWS_BYTES = 2 * 1024 * 1024 }; /* above this size, older versions of a row are dropped */

struct state_rows *checkpoint_changed_rows(struct node *n)
{
    /* Many changes of the same keys must not fill the memory. */
    if (n->checkpoint.changed_rows.bytes.size > n->checkpoint.compact_above_bytes) {
        state_rows_deduplicate(&n->checkpoint.changed_rows);
        n->checkpoint.compact_above_bytes =
            max_u64(2 * n->checkpoint.changed_rows.bytes.size, ROWS_BYTES);
    }
    return n->config.persists_state ? &n->checkpoint.changed_rows : NULL;
}

static bool has_snapshot_rows(const struct node *n)
{
    return snapshot_receive_is_complete(n) || snapshot_receive_should_stage(n);
}

/* Returns true if the disk has staged rows of a snapshot that was dropped. */
static bool has_abandoned_staged_rows(const struct node *n)
{
    return n->checkpoint.has_staged_rows && !n->snapshot_in.has_staged_parts;
}

bool node_checkpoint_is_urgent(const struct node *n)
{
    return has_snapshot_rows(n) || has_abandoned_staged_rows(n);
}

uint64_t node_unsaved_state_bytes(const struct node *n)
{
    return n->checkpoint.changed_rows.bytes.size;
}

raft_index node_checkpoint_index(const struct node *n)
{
    return n->checkpoint.index;
}

static void swap_rows(struct state_rows *a, struct state_rows *b)
{
    struct state_rows kept = *a;

    *a = *b;
    *b = kept;
}

bool node_checkpoint_wanted(const struct node *n)
{
    raft_index applied = state_applied_index(n->state);
    const struct raft_view view = core_view(n);

    if (!n->config.persists_state || n->checkpoint.under_way || snapshot_receive_is_installing(n)) {
        return false;
    }
    if (has_snapshot_rows(n)) { /* the snapshot's term has to be durable first */
        return view.is_hard_state_durable;
    }
    if (has_abandoned_staged_rows(n)) {
        return true;
    }
    /* A state that is ahead of the log on disk could not be restored. */
    return applied != n->checkpoint.index && view.durable_index >= applied;
}

struct state_position node_applied_position(struct node *n)
{
    struct state_position position = {.revision = state_revision(n->state),
                                      .digest = state_digest(n->state)};

    raft_get_log_point(n->raft, state_applied_index(n->state), &position.log_point);
    return position;
}

const struct node_checkpoint *node_checkpoint_take(struct node *n)
{
    struct node_checkpoint *current = &n->checkpoint.current;

    rd_assert(node_checkpoint_wanted(n));
    n->checkpoint.under_way = true;
    *current = (struct node_checkpoint){.history_summary = current->history_summary};
    current->history_summary.size = 0;
    if (has_snapshot_rows(n)) {
        snapshot_receive_fill_checkpoint(n, current);
        n->checkpoint.has_staged_rows |= current->is_staged_part;
    } else if (has_abandoned_staged_rows(n)) {
        current->is_staged_part = current->replaces_all = true;
    } else {
        saved_encode_for_checkpoint(n->state, &current->history_summary);
        n->checkpoint.compact_above_bytes = ROWS_BYTES;
        current->state_level = state_level(n->state);
        current->replaces_all = n->checkpoint.index == 0;
        swap_rows(&current->rows, &n->checkpoint.changed_rows);
        current->position = node_applied_position(n);
    }
    return current;
}

/* Frees the finished checkpoint. Its row buffer is not reused, because it may be as large as the
 * whole state. */
static void checkpoint_done(struct node *n)
{
    raft_point_done(&n->checkpoint.current.position.log_point);
    state_rows_done(&n->checkpoint.current.rows);
}

void checkpoint_turn(struct node *n)
{
    const raft_index installed = snapshot_receive_install(n);

    n->checkpoint.index = installed ? installed : n->checkpoint.index;
}

void node_checkpointed(struct node *n)
{
    struct checkpoint *c = &n->checkpoint;

    rd_assert(c->under_way);
    c->under_way = false;
    if (c->current.is_staged_part) {
        c->has_staged_rows = c->current.rows.count > 0;
    } else if (snapshot_receive_is_installing(n)) {
        c->has_staged_rows &= !c->current.activates_staged_rows;
        state_rows_done(&c->changed_rows); /* these belong to the state before the snapshot */
        snapshot_receive_written(n);
    } else {
        c->index = c->current.position.log_point.index;
    }
    checkpoint_done(n);
    checkpoint_turn(n);
}

void node_checkpoint_failed(struct node *n)
{
    struct state_rows *rows = &n->checkpoint.current.rows;

    rd_assert(n->checkpoint.under_way);
    n->checkpoint.under_way = false;
    /* There is one checkpoint at a time, so if the current snapshot has parts, this part belongs to
     * it. */
    if (n->checkpoint.current.is_staged_part ? n->snapshot_in.has_staged_parts
                                             : snapshot_receive_is_installing(n)) {
        snapshot_receive_write_failed(n);
    } else if (!n->checkpoint.current.is_staged_part) {
        state_rows_append(rows, &n->checkpoint.changed_rows);
        state_rows_deduplicate(rows);
        swap_rows(rows, &n->checkpoint.changed_rows);
    }
    checkpoint_done(n);
}

void checkpoint_free(struct node *n)
{
    state_rows_done(&n->checkpoint.changed_rows);
    state_rows_done(&n->checkpoint.current.rows);
    buf_done(&n->checkpoint.current.history_summary);
    raft_point_done(&n->checkpoint.current.position.log_point);
}
