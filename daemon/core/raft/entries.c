/* Keeps the log, the memberships in it and the commit index consistent with each other. */
#include <string.h>

#include "base/minmax.h"
#include "core/raft/internal.h"

/* ---- Membership in force: the newest in the log, committed or not (thesis 4.1) ---- */

const struct raft_membership *membership_in_force(const struct raft *r)
{
    static const struct raft_membership none;

    return r->memberships_count ? &r->memberships[r->memberships_count - 1] : &none;
}

const struct raft_membership *raft_membership(const struct raft *r)
{
    return membership_in_force(r);
}

const struct raft_membership *raft_membership_committed(const struct raft *r)
{
    static const struct raft_membership none;
    bool committed = r->memberships_count && r->memberships[0].index <= r->commit;

    return committed ? &r->memberships[0] : &none;
}

/* Returns true if this node is a voter in the membership in force. The store id must match as well
 * as the node id, because an incomplete log may still name an earlier store that had the same node
 * id (trap 12). */
bool raft_is_voter(const struct raft *r)
{
    const struct raft_member *self = membership_find(membership_in_force(r), r->config.id);

    return self && self->role == RAFT_VOTER && uuid_equal(&self->store_id, &r->config.store_id);
}

/* ---- Changing the log ---- */

void raft_membership_push(struct raft *r, const struct raft_membership *m)
{
    r->memberships = mem_grow(r->memberships, r->memberships_count, &r->memberships_capacity,
                              sizeof *r->memberships);
    r->memberships[r->memberships_count++] = *m;
}

static void push_membership_index(struct raft *r, raft_index index)
{
    r->membership_indexes = mem_grow(r->membership_indexes, r->membership_index_count,
                                     &r->membership_index_capacity, sizeof *r->membership_indexes);
    r->membership_indexes[r->membership_index_count++] = index;
}

static int record_membership_entry(struct raft *r, const struct raft_entry *entry)
{
    struct raft_membership *m = mem_zalloc(sizeof *m);
    const struct blob *data = entry->data;
    int rc = membership_decode(data ? data->data : NULL, data ? data->size : 0, entry->index, m);

    if (rc == 0) {
        raft_membership_push(r, m);
        push_membership_index(r, entry->index);
    }
    mem_free(m);
    return rc ? -RD_ECORRUPT : 0;
}

int raft_log_append(struct raft *r, const struct raft_entry *entry)
{
    if (entry->type == RAFT_ENTRY_MEMBERSHIP) {
        int rc = record_membership_entry(r, entry);
        if (rc) {
            return rc;
        }
    }
    rlog_append(&r->log, entry);
    return 0;
}

void raft_log_truncate(struct raft *r, raft_index from)
{
    /* Committed entries must never be lost: the process stops instead (trap 17). */
    rd_assert(from > r->commit);
    while (r->memberships_count && r->memberships[r->memberships_count - 1].index >= from) {
        r->memberships_count--;
    }
    while (r->membership_index_count &&
           r->membership_indexes[r->membership_index_count - 1] >= from) {
        r->membership_index_count--;
    }
    rlog_truncate(&r->log, from);
    r->first_unsaved = min_u64(r->first_unsaved, from);
    r->durable_index = min_u64(r->durable_index, from - 1);
}

void raft_set_commit(struct raft *r, raft_index commit)
{
    rd_assert(commit >= r->commit && commit <= r->log.last);
    r->commit = commit;
    uint32_t superseded = 0;
    while (superseded + 1 < r->memberships_count &&
           r->memberships[superseded + 1].index <= commit) {
        superseded++;
    }
    if (superseded) {
        r->memberships_count -= superseded;
        memmove(r->memberships, r->memberships + superseded,
                r->memberships_count * sizeof *r->memberships);
    }
}
