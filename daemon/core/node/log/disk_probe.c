#include "core/node/internal.h"

/* Returns when the next probe is due, or UINT64_MAX. A low disk is not probed, because it keeps its
 * reserve for real batches and is reported anyway. */
mono_ms disk_probe_deadline(const struct node *n)
{
    if (n->config.disk_probe_interval_ms == 0 || n->batch_write.under_way || n->disk.space.low ||
        n->disk.is_log_lost || !self_member(n)) {
        return UINT64_MAX;
    }
    return mono_later(n->batch_write.ended_at, n->started_at) + n->config.disk_probe_interval_ms;
}

void disk_probe_turn(struct node *n)
{
    n->batch_write.is_disk_probe = n->batch_write.is_disk_probe && n->batch_write.under_way;
    if (n->now >= disk_probe_deadline(n) && !raft_save_wanted(n->raft)) {
        n->batch_write.is_disk_probe = true;
        raft_request_disk_probe(n->raft);
    }
}

/* Returns true if the loss of the log should count as a stalled disk. A leader is exempt while the
 * other voters cannot write without it, because no successor could be elected, and it still serves
 * reads, and so backups. */
static bool lost_log_counts_as_stall(const struct node *n, const struct raft_view *view)
{
    return n->disk.is_log_lost && (view->state != RAFT_LEADER || !node_is_unwritable(n, n->now));
}

/* Passes changes of the stall to the core. A leader ignores a stall of only a probe: if the disks
 * of all members hang, as on shared storage, no successor could be elected, and this leader can
 * still renew leases. */
void disk_probe_report_stall(struct node *n)
{
    const struct raft_view view = core_view(n);

    bool is_harmless = view.state == RAFT_LEADER && n->batch_write.is_disk_probe &&
                       !raft_save_blocks_messages(n->raft);
    bool stalled = (n->disk.is_stalled && !is_harmless) || lost_log_counts_as_stall(n, &view);
    if (stalled != view.disk_stalled) {
        contact_update_core_disks(n);
        core_step(n, &(struct raft_event){.type = RAFT_EV_DISK, .disk = {.stalled = stalled}});
        handover_track_raft_transfer(n);
    }
}
