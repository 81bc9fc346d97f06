/* Finds the planned work that is under way: a maintenance, the setup of a new cluster, or the
 * arrival of a member. problem_add() and members.c then raise no alarm for what that work
 * explains. */
#include <string.h>

#include "base/crc.h"
#include "core/scan/scan_context.h"

enum {
    /* The permit does not expire, and a host may never return from its reboot. So the usual
     * warnings appear after this time. */
    MAINTENANCE_MS = 15 * 60 * 1000,
    SETUP_MS = 5 * 60 * 1000, /* for the first start of the services of a new cluster */
};

/* Returns the key for the start time of a condition that is not a problem. Members of different
 * releases compare these keys. */
static uint64_t condition_key(const char *condition, raft_id member)
{
    return hash64(member, condition, strlen(condition));
}

/* Returns the member that is in maintenance, or 0. A maintenance that has failed explains nothing.
 * A follower learns that the permit was returned before it learns that the member is undrained, so
 * a maintenance lasts until the leader's report is newer than its end. */
static raft_id track_member_in_maintenance(const struct scan_context *l)
{
    struct scan_planned_work *planned = &l->scan->planned_work;
    struct permit permit = {};
    const raft_id holder = node_maintenance_member(l->node, &permit);
    const raft_id permitted = permit.has_failed ? 0 : holder;

    if (permitted) {
        planned->member_in_maintenance = permitted;
        planned->maintenance_ended_at = 0;
    } else if (!planned->maintenance_ended_at) {
        planned->maintenance_ended_at = l->in->now;
    }
    if (!permitted && l->members->age_ms <= l->in->now - planned->maintenance_ended_at) {
        planned->member_in_maintenance = 0;
    }
    return planned->member_in_maintenance;
}

static void record_maintenance(const struct scan_context *l, struct problem_context *out)
{
    const raft_id member = track_member_in_maintenance(l);

    /* Without a leader, the absence of that member may be the reason why there is none. */
    if (member && !l->problems->lacks_leader_report) {
        out->maintenance_age_ms = start_times_record(
            l->problems->start_times, condition_key("maintenance", member), 0, false);
        out->member_in_maintenance = out->maintenance_age_ms < MAINTENANCE_MS ? member : 0;
    }
}

/* Returns true if the cluster was formed less than SETUP_MS ago. The founders know when it began,
 * and members that join or restart learn that from the leader. */
static bool is_new_cluster(const struct scan_context *l)
{
    struct scan_planned_work *planned = &l->scan->planned_work;
    const uint64_t key = condition_key("formation", 0);
    const bool has_just_formed = !planned->has_seen_formation && node_witnessed_formation(l->node);
    uint64_t age_ms;

    planned->has_seen_formation |= has_just_formed;
    if ((!start_times_find(l->problems->start_times, key, &age_ms) && !has_just_formed) ||
        age_ms >= SETUP_MS) {
        return false;
    }
    (void)start_times_record(l->problems->start_times, key, 0, false);
    return true;
}

void planned_begin_scan(const struct scan_context *l)
{
    struct scan_planned_work *planned = &l->scan->planned_work;
    const raft_index membership = raft_membership(node_raft(l->node))->index;

    if (planned->membership_index != membership) {
        planned->membership_index = membership;
        planned->membership_seen_at = l->in->now;
    }
    record_maintenance(l, &l->problems->context);
    l->problems->context.is_new_cluster = is_new_cluster(l);
}
