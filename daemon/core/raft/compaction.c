/* Moves the beginning of the log. Entries are trimmed once the state on disk includes them, and a
 * snapshot replaces the whole log (thesis 5.1). */
#include <string.h>

#include "base/err.h"
#include "base/minmax.h"
#include "core/raft/internal.h"

/* The most entries that one save removes from the disk. More would delay acknowledgements. */
enum { TRIM_ENTRIES_MAX = 2000 };

/* Returns the number of membership entries in the log up to `index`. */
static uint32_t changes_up_to(const struct raft *r, raft_index index)
{
    uint32_t count = 0;

    while (count < r->changes_count && r->changes[count] <= index) {
        count++;
    }
    return count;
}

void raft_point_get(struct raft *r, raft_index index, struct raft_point *out)
{
    const struct raft_point *base = &r->log.base;
    uint32_t changes = changes_up_to(r, index);

    rd_assert(index >= base->index && index <= r->commit);
    *out = (struct raft_point){
        .index = index, .term = rlog_term(&r->log, index), .chain = rlog_chain(&r->log, index)};
    if (changes == 0) {
        out->membership_index = base->membership_index;
        out->membership = blob_ref(base->membership);
        return;
    }
    struct raft_entry entry;
    rd_assert(rlog_read(&r->log, r->changes[changes - 1], 1, 0, &entry) == 1);
    out->membership_index = entry.index;
    out->membership = entry.data; /* takes over its reference */
}

/* ---- Trimming ---- */

void raft_trim(struct raft *r, raft_index index)
{
    rd_assert(index <= r->commit && index <= r->saved);
    r->trim_to = max_u64(index, r->trim_to);
}

void raft_trim_at_once(struct raft *r, raft_index index)
{
    raft_trim(r, index);
    r->trim_least = max_u64(index, r->trim_least);
}

bool compaction_save_wanted(const struct raft *r)
{
    return r->base_reset || r->trim_to > r->log.base.index;
}

static void trim(struct raft *r)
{
    const raft_index step = min_u64(r->trim_to, r->log.base.index + TRIM_ENTRIES_MAX);
    const raft_index to = max_u64(step, r->trim_least);
    struct raft_point base;

    raft_point_get(r, to, &base);
    uint32_t gone = changes_up_to(r, to);
    rlog_trim(&r->log, &base);
    raft_point_done(&base);
    r->changes_count -= gone;
    if (gone > 0) {
        memmove(r->changes, r->changes + gone, r->changes_count * sizeof *r->changes);
    }
}

void compaction_save_take(struct raft *r, struct raft_save *save)
{
    if (!compaction_save_wanted(r)) {
        return;
    }
    save->base_set = true;
    save->reset = r->base_reset;
    if (!r->base_reset) {
        trim(r);
    }
    r->base_reset = false;
    save->base = r->log.base;
    (void)blob_ref(save->base.membership);
}

/* ---- Replacing the log ---- */

/* Empties the log and makes it begin after `p`. Returns 0, or -RD_ECORRUPT if the membership of `p`
 * cannot be decoded. */
static int reset_log_to_point(struct raft *r, const struct raft_point *p)
{
    struct raft_membership *m = mem_zalloc(sizeof *m);
    const struct blob *data = p->membership;
    int code =
        membership_decode(data ? data->data : NULL, data ? data->size : 0, p->membership_index, m);

    if (code == 0) {
        rlog_reset(&r->log, p);
        r->changes_count = 0;
        r->memberships_count = 0;
        raft_membership_push(r, m);
        r->saved = p->index;
        r->first_unsaved = p->index + 1;
    }
    mem_free(m);
    return code ? -RD_ECORRUPT : 0;
}

int raft_restore_base(struct raft *r, const struct raft_point *base)
{
    rd_assert(r->log.last == 0 && base->index > 0);
    return reset_log_to_point(r, base);
}

int raft_restore_applied(struct raft *r, const struct raft_point *at, bool installed)
{
    int code = 0;

    if (rlog_holds(&r->log, at->index, at->term)) {
        code = rlog_chain(&r->log, at->index) == at->chain ? 0 : -RD_ECORRUPT;
    } else if (installed && at->term <= r->term && at->index > r->log.base.index) {
        /* The process ended after it had stored the snapshot, and before the log was changed to
         * match (trap 42). */
        code = reset_log_to_point(r, at);
        r->base_reset = code == 0;
    } else {
        code = -RD_ECORRUPT;
    }
    if (code == 0) {
        r->applied_before = at->index;
    }
    return code;
}

int compaction_install(struct raft *r, const struct raft_point *p)
{
    if (p->index <= r->commit) {
        return 0; /* an old snapshot: nothing is rewound (trap 39) */
    }
    if (rlog_holds(&r->log, p->index, p->term)) {
        if (rlog_chain(&r->log, p->index) != p->chain) {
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
        r->base_reset = true;
        r->commit = p->index;
    }
    return code;
}
