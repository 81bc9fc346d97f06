/* The changed rows of the state, until the caller has stored them. */
#include "node/internal.h"

#include "base/err.h"

/* ---- Restart ---- */

int node_restore_row(struct node *n, const void *key, size_t key_size, const void *value,
                     size_t value_size)
{
    return state_load_row(n->state, key, key_size, value, value_size);
}

int node_restore_applied(struct node *n, const struct node_mark *mark)
{
    int code =
        state_load_done(n->state, mark->at.index, mark->at.term, mark->revision, mark->digest);

    if (code == 0) {
        code = raft_restore_applied(n->raft, &mark->at, mark->installed);
    }
    n->flush.flushed = code ? 0 : mark->at.index;
    return code;
}

void node_restore_anew(struct node *n)
{
    state_free(n->state);
    n->state = state_new();
    n->flush.flushed = 0;
}

/* ---- Flushing ---- */

enum { ROWS_BYTES = 64 * 1024 * 1024 }; /* above this size, older versions of a row are dropped */

struct state_rows *flush_rows(struct node *n)
{
    /* Many changes of the same keys on a slow disk must not fill the memory. */
    if (n->flush.rows.bytes.size > n->flush.rows_limit) {
        state_rows_compact(&n->flush.rows);
        n->flush.rows_limit =
            2 * n->flush.rows.bytes.size > ROWS_BYTES ? 2 * n->flush.rows.bytes.size : ROWS_BYTES;
    }
    return n->config.keeps_rows ? &n->flush.rows : NULL;
}

bool node_flush_is_urgent(const struct node *n)
{
    return incoming_is_whole(n);
}

uint64_t node_flush_bytes(const struct node *n)
{
    return n->flush.rows.bytes.size;
}

raft_index node_flushed_to(const struct node *n)
{
    return n->flush.flushed;
}

static void swap_rows(struct state_rows *a, struct state_rows *b)
{
    struct state_rows kept = *a;

    *a = *b;
    *b = kept;
}

bool node_flush_wanted(const struct node *n)
{
    struct raft_view view;
    raft_index applied = state_index(n->state);

    raft_view_get(n->raft, &view);
    if (!n->config.keeps_rows || n->flush.under_way) {
        return false;
    }
    if (incoming_is_whole(n)) { /* its term has to be durable first */
        return view.hard_saved;
    }
    /* A state that is ahead of the log on disk could not be restored. */
    return applied != n->flush.flushed && view.saved >= applied;
}

const struct node_flush *node_flush_take(struct node *n)
{
    raft_index applied = state_index(n->state);

    rd_assert(node_flush_wanted(n));
    n->flush.under_way = true;
    if (incoming_is_whole(n)) {
        incoming_flush(n, &n->flush.hand);
        return &n->flush.hand;
    }
    n->flush.rows_limit = ROWS_BYTES;
    n->flush.hand.level = state_level(n->state);
    n->flush.hand.anew = n->flush.flushed == 0;
    swap_rows(&n->flush.hand.rows, &n->flush.rows);
    n->flush.hand.mark =
        (struct node_mark){.revision = state_revision(n->state), .digest = state_digest(n->state)};
    raft_point_get(n->raft, applied, &n->flush.hand.mark.at);
    return &n->flush.hand;
}

static void flush_done(struct node *n)
{
    raft_point_done(&n->flush.hand.mark.at);
    state_rows_clear(&n->flush.hand.rows);
}

void node_flushed(struct node *n)
{
    rd_assert(n->flush.under_way);
    n->flush.under_way = false;
    n->flush.flushed = n->flush.hand.mark.at.index;
    if (incoming_is_written(n)) {
        state_rows_clear(&n->flush.rows); /* of the state before the snapshot */
        incoming_written(n);
    }
    flush_done(n);
}

void node_flush_failed(struct node *n)
{
    struct state_rows *rows = &n->flush.hand.rows;

    rd_assert(n->flush.under_way);
    n->flush.under_way = false;
    if (incoming_is_written(n)) {
        incoming_failed(n);
    } else {
        state_rows_append(rows, &n->flush.rows);
        state_rows_compact(rows);
        swap_rows(rows, &n->flush.rows);
    }
    flush_done(n);
}

void flush_free(struct node *n)
{
    state_rows_done(&n->flush.rows);
    state_rows_done(&n->flush.hand.rows);
    raft_point_done(&n->flush.hand.mark.at);
}
