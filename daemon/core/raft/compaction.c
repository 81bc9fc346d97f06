/* Moves the beginning of the log. Entries are trimmed once the state on disk includes them, and a
 * snapshot replaces the whole log (thesis 5.1). */
#include <string.h>

#include "base/err.h"
#include "base/minmax.h"
#include "core/raft/internal.h"

/* The most entries that one save removes from the disk. More would delay acknowledgements. */
enum { TRIM_ENTRIES_MAX = 2000 };

/* Returns the number of membership entries in the log up to `index`. */
static uint32_t count_memberships_up_to(const struct raft *r, raft_index index)
{
    uint32_t count = 0;

    while (count < r->membership_index_count && r->membership_indexes[count] <= index) {
        count++;
    }
    return count;
}

void raft_get_log_point(struct raft *r, raft_index index, struct raft_log_point *out)
{
    const struct raft_log_point *base = &r->log.base;
    uint32_t changes = count_memberships_up_to(r, index);

    rd_assert(index >= base->index && index <= r->commit);
    *out = (struct raft_log_point){.index = index,
                                   .term = rlog_term(&r->log, index),
                                   .chain_hash = rlog_chain_hash_at(&r->log, index)};
    if (changes == 0) {
        out->membership_index = base->membership_index;
        out->membership = blob_ref(base->membership);
        return;
    }
    struct raft_entry entry;
    rd_assert(rlog_read(&r->log, r->membership_indexes[changes - 1], 1, 0, &entry) == 1);
    out->membership_index = entry.index;
    out->membership = entry.data; /* takes over its reference */
}

/* ---- Trimming ---- */

void raft_trim(struct raft *r, raft_index index)
{
    rd_assert(index <= r->commit && index <= r->durable_index);
    r->trim_to = max_u64(index, r->trim_to);
}

void raft_trim_at_once(struct raft *r, raft_index index)
{
    raft_trim(r, index);
    r->trim_min_index = max_u64(index, r->trim_min_index);
}

bool compaction_save_wanted(const struct raft *r)
{
    return r->has_unsaved_log_reset || r->trim_to > r->log.base.index;
}

static void trim_log_prefix(struct raft *r)
{
    const raft_index step = min_u64(r->trim_to, r->log.base.index + TRIM_ENTRIES_MAX);
    const raft_index to = max_u64(step, r->trim_min_index);
    struct raft_log_point base;

    raft_get_log_point(r, to, &base);
    uint32_t gone = count_memberships_up_to(r, to);
    rlog_trim(&r->log, &base);
    raft_point_done(&base);
    r->membership_index_count -= gone;
    if (gone > 0) {
        memmove(r->membership_indexes, r->membership_indexes + gone,
                r->membership_index_count * sizeof *r->membership_indexes);
    }
}

void compaction_fill_save(struct raft *r, struct raft_save *save)
{
    if (!compaction_save_wanted(r)) {
        return;
    }
    save->has_new_base = true;
    save->discards_whole_log = r->has_unsaved_log_reset;
    if (!r->has_unsaved_log_reset) {
        trim_log_prefix(r);
    }
    r->has_unsaved_log_reset = false;
    save->base = r->log.base;
    (void)blob_ref(save->base.membership);
}

/* ---- Replacing the log ---- */

/* Empties the log and makes it begin after `p`. Returns 0, or -RD_ECORRUPT if the membership of `p`
 * cannot be decoded. */
static int reset_log_to_point(struct raft *r, const struct raft_log_point *p)
{
    struct raft_membership *m = mem_zalloc(sizeof *m);
    const struct blob *data = p->membership;
    int code =
        membership_decode(data ? data->data : NULL, data ? data->size : 0, p->membership_index, m);

    if (code == 0) {
        rlog_reset(&r->log, p);
        r->membership_index_count = 0;
        r->memberships_count = 0;
        raft_membership_push(r, m);
        r->durable_index = p->index;
        r->first_unsaved = p->index + 1;
    }
    mem_free(m);
    return code ? -RD_ECORRUPT : 0;
}

int raft_restore_log_base(struct raft *r, const struct raft_log_point *base)
{
    rd_assert(r->log.last == 0 && base->index > 0);
    return reset_log_to_point(r, base);
}

int raft_restore_applied(struct raft *r, const struct raft_log_point *at, bool installed)
{
    int code = 0;

    if (rlog_has_entry(&r->log, at->index, at->term)) {
        code = rlog_chain_hash_at(&r->log, at->index) == at->chain_hash ? 0 : -RD_ECORRUPT;
    } else if (installed && at->term <= r->term && at->index > r->log.base.index) {
        /* The process ended after it had stored the snapshot, and before the log was changed to
         * match (trap 42). */
        code = reset_log_to_point(r, at);
        r->has_unsaved_log_reset = code == 0;
    } else {
        code = -RD_ECORRUPT;
    }
    if (code == 0) {
        r->applied_at_restart = at->index;
    }
    return code;
}

int compaction_install_snapshot(struct raft *r, const struct raft_log_point *p)
{
    if (p->index <= r->commit) {
        return 0; /* an old snapshot: nothing is rewound (trap 39) */
    }
    if (rlog_has_entry(&r->log, p->index, p->term)) {
        if (rlog_chain_hash_at(&r->log, p->index) != p->chain_hash) {
            return -RD_ECORRUPT;
        }
        raft_set_commit(r, p->index); /* the entries after it stay */
        return 0;
    }
    if (r->state == RAFT_LEADER) { /* a leader always has everything that was committed */
        return -RD_ECORRUPT;
    }
    int code = reset_log_to_point(r, p);
    if (code == 0) {
        r->has_unsaved_log_reset = true;
        r->commit = p->index;
    }
    return code;
}
