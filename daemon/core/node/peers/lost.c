#include <inttypes.h>

#include "core/node/internal.h"

enum {
    /* A member that is removed in the usual way follows our own leader for up to 10 election
     * timeouts. A lost one may follow a deposed leader for one. */
    REMOVED_TIMEOUTS = 12,
    LOST_TIMEOUTS = 2,
};

bool lost_by_recovery(const struct node *n, const struct raft_tombstone *gone)
{
    const struct raft_membership *m = raft_membership_committed(n->raft);
    uint32_t together = 0;

    for (uint32_t i = 0; i < m->tombstones_count; i++) {
        together += m->tombstones[i].removal_index == gone->removal_index;
    }
    return together > 1;
}

/* Returns the row of this id, or else the row whose last dial is the oldest. */
static struct lost_member *find_row_or_oldest(struct lost_members *l, raft_id id)
{
    struct lost_member *oldest = l->rows;

    for (struct lost_member *row = l->rows; row < l->rows + RAFT_MEMBERS_MAX; row++) {
        if (row->id == id) {
            return row;
        }
        oldest = row->last_dial_at < oldest->last_dial_at ? row : oldest;
    }
    return oldest;
}

bool lost_record_dial(struct node *n, raft_id id, const struct peer_refusal *ours)
{
    struct lost_member *row = find_row_or_oldest(&n->lost_members, id);
    const mono_ms timeouts = ours->removed_by_recovery ? LOST_TIMEOUTS : REMOVED_TIMEOUTS;
    const mono_ms proof_ms =
        2 * (mono_ms)PEER_CALL_MS + timeouts * known_election_timeouts(n).longest;
    const bool goes_on = row->id == id &&
                         row->dialer.process_nonce == ours->removed_dialer.process_nonce &&
                         row->dialer.claims_membership && ours->removed_dialer.claims_membership &&
                         n->now < row->last_dial_at + PEER_SLOW_CALL_MS;
    const mono_ms first = goes_on ? row->first_dial_at : n->now;

    *row = (struct lost_member){.id = id,
                                .dialer = ours->removed_dialer,
                                .removed_by_recovery = ours->removed_by_recovery,
                                .has_leader = n->now >= first + proof_ms,
                                .first_dial_at = first,
                                .last_dial_at = n->now};
    return row->has_leader;
}

/* Returns true if this row describes a lost member that is running without a leader. */
static bool runs_without_leader(const struct node *n, const struct lost_member *row)
{
    return row->removed_by_recovery && !row->has_leader &&
           n->now < row->last_dial_at + PEER_SLOW_CALL_MS;
}

/* ---- A lost member may dial only some members, so each reports the ids as a finding, like " 1 3"
 * ---- */

void lost_report_running_members(struct node *n)
{
    struct buf ids = BUF_INIT;

    for (uint32_t i = 0; i < RAFT_MEMBERS_MAX && n->lost_members.rows[i].id; i++) {
        if (runs_without_leader(n, &n->lost_members.rows[i]) &&
            ids.size + sizeof " 4294967295" < PEER_DETAIL_SIZE) {
            buf_printf(&ids, " %" PRIu32, n->lost_members.rows[i].id);
        }
    }
    node_set_finding(n, PROBLEM_LOST_MEMBERS_RUN, ids.size ? buf_str(&ids) : NULL);
    buf_done(&ids);
}

/* Returns the lowest id in `list` that is above `after` and below `lowest`, or else `lowest`. */
static uint64_t lowest_id_in_list(const char *list, uint64_t after, uint64_t lowest)
{
    while (*list) {
        uint64_t id = 0;

        for (list++; *list >= '0' && *list <= '9'; list++) {
            id = id * 10 + (uint64_t)(*list - '0');
        }
        lowest = id > after && id < lowest ? id : lowest;
    }
    return lowest;
}

/* Returns the lowest id above `after` that any member reports as lost and running, or 0. Findings
 * of members that are down are outdated, and are skipped. */
static raft_id next_reported_id(const struct node *n, raft_id after)
{
    const struct peer_finding *f;
    uint64_t lowest = UINT64_MAX;

    for (uint32_t at = 0; (f = node_next_finding(n, &at));) {
        const struct node_peer *by = known_find_peer(n, f->found_by);

        if (f->code == PROBLEM_LOST_MEMBERS_RUN &&
            (f->found_by == n->config.raft.id || (by && by->is_link_up))) {
            lowest = lowest_id_in_list(f->detail, after, lowest);
        }
    }
    return lowest <= UINT32_MAX ? (raft_id)lowest : 0;
}

uint32_t node_running_lost_members(const struct node *n, raft_id ids[RAFT_MEMBERS_MAX])
{
    uint32_t count = 0;

    for (raft_id id = 0; count < RAFT_MEMBERS_MAX && (id = next_reported_id(n, id)) != 0;) {
        ids[count++] = id;
    }
    return count;
}
