/* Applies committed entries to the state. */
#include <inttypes.h>
#include <stdio.h>

#include "base/minmax.h"
#include "core/node/internal.h"

/* Applies a membership entry. The requests of a removed member are forgotten, because a new data
 * directory with this id counts its processes from 1 again. */
static void apply_membership(struct node *n, const struct raft_entry *e)
{
    struct raft_membership *m = mem_zalloc(sizeof *m);

    rd_assert(e->data && membership_decode(e->data->data, e->data->size, e->index, m) == 0);
    for (uint32_t i = 0; i < m->tombstones_count; i++) {
        const struct raft_tombstone *gone = &m->tombstones[i];
        if (gone->removal_index != e->index) {
            continue;
        }
        state_forget_requests(n->state, gone->id, checkpoint_changed_rows(n));
        if (gone->id == n->config.raft.id &&
            uuid_equal(&gone->store_id, &n->config.raft.store_id)) {
            writes_on_node_removed(n, true);
            reads_on_node_removed(n);
        }
    }
    spares_on_applied_membership(n, m);
    mem_free(m);
}

/* Stops the process because the entry holds a command of a later version. Skipping it would make
 * this node's state differ from the others'. */
static void fail_on_unknown_command(struct node *n, raft_index index)
{
    char why[NODE_FATAL_SIZE];

    (void)snprintf(why, sizeof why,
                   "entry %" PRIu64 " is a command that this raftd does not know: use the version "
                   "that wrote it, or a later one",
                   index);
    output_fatal_error(n, -RD_EFORMAT, why);
}

/* Applies a command entry to the state, and returns the number of keys that it examined. */
static uint32_t apply_command(struct node *n, const struct raft_entry *e)
{
    struct state_command command;
    struct state_result result;

    rd_assert(e->data);
    if (state_command_decode(e->data->data, e->data->size, &command) ||
        state_txn_version(command.txn, command.txn_size) == 0) {
        fail_on_unknown_command(n, e->index);
        return 0;
    }
    struct node_write_slot *own = writes_find(n, e->index, &command.request_id);
    state_apply(n->state, e->index, e->term, e->data->data, e->data->size, &result,
                checkpoint_changed_rows(n), own ? own->op_results : NULL);
    lock_history_on_entry(n->lock_history, n->state, &command,
                          e->index > n->view_at_start.last_index ? n->wall_ms : 0);
    stopwatches_on_entry_applied(n);
    leases_on_entry_applied(n);
    keepalives_on_entry_applied(n);
    proposals_applied(n, e, &command, &result);
    uint64_t quota = quota_learn_from_entry(n, e->term, &command);
    if (own) {
        writes_complete(n, own, &result, result.is_duplicate ? 0 : quota);
    }
    return state_examined_key_count(n->state);
}

static uint32_t apply_entry(struct node *n, const struct raft_entry *e)
{
    if (e->type == RAFT_ENTRY_COMMAND) {
        return apply_command(n, e);
    }
    state_skip_entry(n->state, e->index, e->term);
    if (e->type == RAFT_ENTRY_MEMBERSHIP) {
        apply_membership(n, e);
    } else {
        stopwatches_on_noop(n, e);
    }
    return 0;
}

/* Returns the last index that may be applied now. A checkpoint needs all applied entries to be
 * durable here, which never happens by itself while a follower catches up, because it gets entries
 * that are already committed. So a follower with many unsaved rows waits for its own disk. */
static raft_index last_applicable_index(const struct node *n)
{
    enum { UNSAVED_BYTES = 4 * 1024 * 1024 };
    const struct raft_view view = core_view(n);

    return view.leader != n->config.raft.id && node_unsaved_state_bytes(n) >= UNSAVED_BYTES
               ? min_u64(view.commit, view.durable_index)
               : view.commit;
}

/* Returns true if committed entries wait to be applied. Nothing is applied while a snapshot
 * replaces the state. */
bool apply_has_pending_entries(const struct node *n)
{
    return state_applied_index(n->state) < last_applicable_index(n) &&
           !snapshot_receive_is_installing(n);
}

void apply_turn(struct node *n)
{
    enum { APPLY_ENTRIES = 64, APPLY_BYTES = 8 * 1024 * 1024 }; /* limits of one read */
    struct raft_entry entries[APPLY_ENTRIES];
    uint32_t left = n->config.apply_entries_max;
    uint32_t keys = 0; /* a few entries with many keys also fill a turn */

    lock_history_on_clock_step(n->lock_history, n->now, n->wall_ms);
    lock_history_catch_up(n->lock_history, n->state, n->wall_ms);
    while (left > 0 && keys < STATE_DELETES_MAX && n->out.fatal == 0 &&
           apply_has_pending_entries(n)) {
        raft_index behind = last_applicable_index(n) - state_applied_index(n->state);
        uint32_t count = (uint32_t)min_u64(behind, APPLY_ENTRIES);
        count = min_u32(count, left);
        count = raft_read_entries(n->raft, state_applied_index(n->state) + 1, count, APPLY_BYTES,
                                  entries);
        for (uint32_t i = 0; i < count; i++) {
            if (keys < STATE_DELETES_MAX && n->out.fatal == 0) {
                keys += apply_entry(n, &entries[i]);
                trim_count_applied_entry(n, &entries[i]);
            }
            blob_unref(entries[i].data);
        }
        left -= count;
    }
}

void apply_free(struct node *n)
{
    lock_history_done(n->lock_history);
    mem_free(n->lock_history);
}

struct lock_history *node_lock_history(const struct node *n)
{
    return n->lock_history;
}

void node_compact_history(struct node *n, uint64_t revision)
{
    state_compact_history(n->state, revision);
}
